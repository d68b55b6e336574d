"""After a promotion or a restore, a scheduled record is lost or repeated only if the log says that it may be."""

import random
import time

import pytest
from operations.schedule import await_copies, take_losses
from planner import Planner
from sequence import Sequence, scene
from test_link_status import linked

from lib import until


def plan_until(s, planner, event):
    for thread in planner.threads:
        thread.start()
    time.sleep(2 + random.random())
    event()
    time.sleep(random.random())

    planner.stops = True
    for thread in planner.threads:
        thread.join()


def promote(link, topics, force):
    until(lambda: link.ask('POST', '/promote', body={'topics': topics, 'force': force})['done'], 'no promotion')


def standby(s):
    planner = Planner(s, pause_s=0.05, prefix='due')
    sync = random.choice(('groups', 'retention', 'groups,retention'))
    link = linked(s, s.open_other(defaults=True), s, {'follow': '*', 'sync': sync})
    until(lambda: len(link.status()['partitions']) >= 4, 'the link follows nothing')
    return planner, link


def check_standby(planner, other, is_forced):
    hole = take_losses(other, planner.agenda, lambda: other.brokers.log(1))
    assert is_forced or (hole is None and '[schedule-loss]' not in other.brokers.log(1))
    await_copies(other, planner.agenda)

    other.brokers.stop('kill')
    other.start_nodes()
    await_copies(other, planner.agenda, 300)


@scene(seeds=5, defaults=True)
def test_a_forced_promotion_after_the_source_is_cut_off(s):
    planner, link = standby(s)
    plan_until(s, planner, link.proxy.down)
    promote(link, '*', force=True)
    check_standby(planner, link.owner, is_forced=True)


@scene(seeds=5, defaults=True)
def test_a_forced_promotion_of_one_topic_before_the_other(s):
    """Either topic goes alone only if the operator excludes the other."""
    planner, link = standby(s)
    first, second = random.sample(sorted(planner.partitions), 2)
    plan_until(s, planner, lambda: promote(link, f'{first},!{second}', force=True))
    time.sleep(random.choice((0, 5)))
    promote(link, second, force=True)
    check_standby(planner, link.owner, is_forced=True)


@scene(seeds=3, defaults=True)
def test_a_planned_promotion_loses_and_repeats_nothing(s):
    planner, link = standby(s)
    plan_until(s, planner, lambda: None)
    time.sleep(5)
    promote(link, '*', force=False)
    check_standby(planner, link.owner, is_forced=False)


@pytest.mark.parametrize('fresh', [False, True])
def test_a_restore(fresh):
    with Sequence(ledger=1, store=True) as s:
        for delay in 0, 2, 600:
            s.schedule(key=None, delay=delay)
        s.schedule(delay=600)
        s.drill()
        s.cancel()
        s.schedule(key='k2', delay=600)
        s.await_schedule()
        s.lose_machine(fresh=fresh)
        s.schedule(key='k2', delay=0)
        s.await_schedule()


def test_a_restore_aborts_a_transaction_whose_commit_it_lacks():
    with Sequence(seeds=1, ledger=1, store=True) as s:
        s.schedule()
        s.enqueue_unique(kill_ms=1.5)
        s.cancel_behind_a_transaction(commits=True)
        s.lose_machine()


@pytest.mark.parametrize('nodes', [1, 3])
def test_storms(nodes):
    with Sequence(nodes=nodes) as s:
        s.storm(first='restart', second='slow', third='restart', scheduled=True, seed=1)
        s.storm(first='cut_one_way', second='pause', scheduled=True, lasts=True, seed=2)
        s.storm(first='move', second='lose_disk', third='reset', scheduled=True, seed=3)
