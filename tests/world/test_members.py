"""Nodes are added, removed and replaced. The model compares all records after each step."""

import contextlib
import itertools
import time

import kernel
import pytest
from membership import admit, dismiss, order, settle, start_empty, status
from operations.takes import acknowledge
from sequence import Sequence, scene
from verdicts import Refused, Unknown

from lib import copies, kept, until
from lib.leaders import create, create_on, partitions
from lib.waiting import NotYet


def with_records(**setup):
    s = Sequence(**{'seeds': 1, 'nodes': 3} | setup)
    s.create(partitions=2)
    s.produce(count=3)
    s.produce(key='k3')
    s.commit()
    return s


def replace(s, node, **words):
    s.brokers.stop('kill', node)
    start_empty(s, node, address='same')
    order(s, 'replace', node, **words)


def test_nodes_are_replaced_added_and_removed():
    with with_records() as s:
        s.replace_node(which=2)
        s.stop_node(which=3)  # from now on nothing is committed without node 2
        s.produce()
        s.start_node()
        s.add_node()
        s.remove_node(which=3)
        s.restart()
        s.produce()


def test_removed_ids_return_at_other_addresses():
    with with_records() as s:
        s.add_node()
        for which in 0, 3:  # one that no list of a founder names, and one that all lists name
            s.remove_node(which=which)
            s.add_node(reuses='id')
            s.produce()
        s.restart()


@pytest.mark.parametrize('restarts', [False, True])
def test_a_single_node_grows_and_is_outlived(restarts):
    with with_records(nodes=1) as s:
        s.grow_to_cluster(restarts=restarts)
        for which in 1, 2:
            s.stop_node(which=which)
            s.produce()
            s.start_node()


def test_a_new_nodes_clock_deletes_nothing():
    s = with_records(seeds=2)
    s.add_node(ahead_hours=720)
    s.produce(via='http', topic='t2')
    s.correct_clocks()
    s.replace_node(ahead_hours=720)
    s.rebalance()
    assert not s.violation()


@scene(nodes=3)
def test_a_clock_that_is_ahead_holds_no_dead_letter_back(s):
    s.create(partitions=3)
    for key in 'k1', 'k2', 'k3':
        s.produce(key=key)
    s.take()  # it creates the dead-letter topic

    def leaders(topic):
        return {p['leader'] for p in status(s, 1)['partitions'] if p['topic'] == topic}

    s.brokers.set_clock_error(min(leaders('t1') - leaders('dlq.jobs')), 86400)
    time.sleep(1)
    for _ in range(2):
        s.take()
    for _ in range(3):
        s.acknowledge(outcome='reject')


@scene(nodes=3)
def test_a_scheduler_follows_its_own_clock_if_that_is_behind(s):
    s.schedule()
    s.brokers.set_clock_error(*s.admin('kafka').leaders(s.model.agenda.topic), -600)
    s.schedule(key='k2', delay=2)
    s.await_schedule()

    s.correct_clocks()
    s.await_schedule()


@scene(nodes=3)
def test_a_leader_changes_during_an_acknowledgement(s):
    s.create()
    s.produce(count=100)
    s.take(limit=100)

    (leader,) = s.admin('kafka').leaders('t1')
    moved = [{'PartitionIndex': 0, 'Replicas': [*({1, 2, 3} - {leader}), leader]}]
    s.admin('kafka').call('AlterPartitionReassignments', 0, Topics=[{'Name': 't1', 'Partitions': moved}])
    for hosts in itertools.permutations(s.brokers.hosts.values(), 2):  # to the model, this distance is no fault
        kernel.delay(*hosts, kernel.SECOND // 20)

    s.api = s.client('http', leader)
    while not s.tolerated['lock_is_lost']:
        acknowledge(s, 0, 'accept')  # without the checks of a step, so that most of the time passes in the calls
    s.drain()


@scene(nodes=3)
def test_a_node_finds_its_only_partner_at_a_new_address(s):
    s.replace_node(which=2, address='new')
    s.brokers.kill(1, 3)
    s.brokers.start(1)

    s.brokers.said(1, f'node 3 does not answer at 127.0.0.1:{s.brokers.ports[3][2]}')
    until(lambda: s.brokers.ready(1), 'node 1 does not find node 2')


@scene()
def test_new_nodes_find_each_other_before_their_first_checkpoint(s):
    s.grow_to_cluster()
    s.brokers.kill(1, 2, 3)

    for node in 2, 3:
        s.brokers.start(node)
    until(lambda: s.brokers.ready(2) and s.brokers.ready(3), 'the majority elects no leader')


@scene(nodes=3)
def test_nodes_are_added_after_a_removal(s):
    s.create(partitions=2)
    s.produce()
    s.add_node()
    assert any(4 in p['replicas'] for p in status(s, 1)['partitions'])

    dismiss(s, 3)
    settle(s)
    start_empty(s, 5)  # while node 3 still listens
    admit(s, 5)
    settle(s)

    dismiss(s, 4)
    with pytest.raises(Refused, match='2 nodes would be left'):  # node 4 is still leaving
        s.client('http', 1).ask('POST /admin/nodes', remove=5)
    settle(s)

    s.brokers.kill(3, 4)
    s.add_node(reuses='address')
    s.restart()
    assert s.brokers.log(1).count('node 3 has left the cluster') == 1


@scene(nodes=3)
def test_the_majority_of_the_voters_is_removed(s):
    with pytest.raises(Refused, match='needs 3 nodes'):
        s.wait(lambda: s.client('http', 1).ask('POST /admin/nodes', remove=3), 'there is no response')

    for node in 2, 3:
        dismiss(s, node, force='true')
    settle(s)

    s.brokers.kill(2, 3)
    create(s.brokers, 'alone', 1, 1)
    s.brokers.kill(1)
    s.start_nodes()
    settle(s)


@scene(nodes=3)
def test_a_lost_single_replica_shows_and_can_be_deleted(s):
    create(s.brokers, 'single', 3, 1)
    replace(s, 2, **{'accept-loss': 'true'})
    settle(s)
    assert [p['replicas'] for p in status(s, 1)['partitions'] if p['leader'] < 0] == [[2]]

    s.admin('kafka').delete('single')
    until(lambda: not status(s, 1)['partitions'], 'the topic stays')


def replace_during_a_start(s, **words):
    """Until node 3 has caught up, it counts as no copy of the deleted topic."""
    s.create()
    s.produce()
    s.delete()

    s.brokers.kill(2)
    start_empty(s, 2, address='same')
    time.sleep(2)
    s.brokers.kill(3)
    s.brokers.start(3)

    while not s.brokers.ready(2):
        time.sleep(0.005)
        with contextlib.suppress(Refused, NotYet, Unknown):
            s.client('http', 1).ask('POST /admin/nodes', replace=2, **words)

    settle(s)
    s.restore()


@scene(nodes=3, seeds=3)
def test_a_replacement_waits_for_the_copies_of_a_deleted_topic(s):
    replace_during_a_start(s)


@scene(nodes=3, seeds=3)
def test_an_accepted_loss_purges_no_topic_that_has_copies(s):
    replace_during_a_start(s, **{'accept-loss': 'true'})


@scene(nodes=3)
def test_two_replicas_go_on_when_one_is_replaced_or_removed(s):
    b = s.brokers
    create(b, 'kept', kept.PARTITIONS, 2)
    kept.append(b, 0, 20)
    assert any('topic kept gets two replicas' in b.log(n) for n in b.founders)

    lost = partitions(b, 1, 'kept')[0][1][0]
    replace(s, lost)
    kept.append(b, 20, 5)
    settle(s)
    b.stop('kill')
    b.start_all()
    kept.check(b, 25)

    b.kill(lost)
    dismiss(s, lost, force='true')
    kept.append(b, 25, 5)
    settle(s)
    kept.check(b, 30)


@scene(nodes=3)
def test_the_last_replica_may_not_stop(s):
    def may_stop(node):
        return s.client('http', node).ask('GET /admin/may-stop')

    def produce(size):
        s.wait(lambda: s.admin('kafka').produce('pair', 'k1', ['x' * size]), 'the pair takes no record')

    assert create_on(s.brokers, 'lone', [1], 10000) == 0
    until(lambda: may_stop(1)['may_stop'] and may_stop(3)['may_stop'])
    assert 'only replica of lone-0' in may_stop(1)['reason'] and 'lone' not in may_stop(3)['reason']

    assert create_on(s.brokers, 'pair', [1, 2], 10000) == 0
    for _ in range(15):  # the throttle lets a copy's first MiB pass
        produce(100000)
    with copies.connection(s.brokers, 1) as c:
        copies.throttle(c, 1000)

    replace(s, 2)
    produce(1)  # node 1 has gone on alone
    until(lambda: all(n['voter'] for n in status(s, 1)['nodes']) and partitions(s.brokers, 1, 'pair')[0][2] == [1])
    assert not may_stop(1)['may_stop'] and 'pair-0' in may_stop(1)['reason']


def test_a_node_has_caught_up_only_with_the_partitions_that_it_must_copy():
    with Sequence(nodes=3) as s:
        s.produce(via='http')
        s.replace_node(which=0)
        s.stop_node(which=3)
        s.grow(via='http')
        s.start_node()
        s.stop_node(which=2)


@scene(nodes=3)
def test_a_scheduler_follows_the_majority_if_its_clocks_are_behind(s):
    s.schedule()
    for node in {1, 2, 3} - set(s.admin('kafka').leaders(s.model.agenda.topic)):
        s.brokers.set_clock_error(node, -600)

    time.sleep(10)  # the nodes tell each other their clocks
    s.schedule(key='k2', delay=2)
    s.await_schedule()

    s.correct_clocks()
    s.await_schedule()
