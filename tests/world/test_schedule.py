"""Scheduled records in the gate: each of the scheduler's defences, and the planted bug that takes it away."""

import time

import kernel
import pytest
from agenda import Agenda, now_ms
from interfaces.kafka import one
from operations.schedule import agenda_of, await_copies, create_topics, discard
from reference import DUE
from sequence import Sequence, scene
from test_in_turn import in_turn
from test_link_status import linked, promote

from lib import until

HOUR, SYNC_S = 3600, 0.1


def check_found(s, bug, symptom):
    found = s.violation()
    assert symptom in found if bug else not found, found


@pytest.mark.parametrize('bug', [None, 'no-read-back'])
def test_a_cancel_wins_although_the_scheduler_has_not_read_it(bug):
    s = Sequence(seeds=1, bug=bug)
    s.cancel_behind_a_transaction()
    s.await_schedule()
    check_found(s, bug, 'a cancelled record arrives')


@pytest.mark.parametrize('bug', [None, 'trims-beyond'])
def test_records_outlast_a_pass_and_a_kill(bug):
    s = Sequence(seeds=1, bug=bug)
    s.schedule(delay=600)
    s.schedule(key='k2', delay=0)
    s.trim_schedule()
    s.restart()
    check_found(s, bug, 'check_schedule does not settle')  # the list cannot read the trimmed record


def test_power_fails_at_each_step_of_a_claim_and_a_pass():
    in_turn('claim', 'claim_before_days_off', 'schedule_pass', '--fault=power-all', '--depth=0')


def deleted_during_a_claim(s):
    """A slow disk lets the deletions fall between the steps. The target forgets its keys before the restores."""
    agendas, web = [create_topics(s, Agenda(f'_due{n}')) for n in range(6)], s.admin('http')
    s.brokers.disk(1).slow(SYNC_S)
    for n, agenda in enumerate(agendas):
        e = agenda.add('k1', s.new_values(1)[0], 1)
        agenda.acknowledge(e, web.schedule(agenda.target, e.key, e.value, e.due_ms, e.headers, n))
        time.sleep((e.due_ms - now_ms()) / 1000 + (n - 2) * SYNC_S / 2)
        web.delete(agenda.topic)

    s.brokers.disk(1).heal()
    time.sleep(25 * HOUR)
    for topic, topic_id in web.deleted():
        web.restore(topic, topic_id, replace=False, dry_run=False)
    for agenda in agendas:
        await_copies(s, agenda)


@pytest.mark.parametrize('bug', [None, 'no-search'])
def test_a_claim_that_outlasts_its_key_is_not_copied_again(bug):
    setup = {'defaults': True, 'options': {'undo.ms': '2d'}}
    s = Sequence(seeds=1, bug=bug, scene='test_schedule:deleted_during_a_claim', **setup)
    check_found(s, bug, 'a record comes twice')


@scene(clock=True)
def test_a_claim_waits_again_when_the_clock_goes_back(s):
    """A slow disk lets the correction fall between a claim and its copies, with and without a restart."""
    ahead_s = 60
    for n in range(8):
        agenda = create_topics(s, Agenda(f'_due{n}'))
        agenda.lead_ms = ahead_s * 1000
        e = agenda.add('k1', s.new_values(1)[0], ahead_s + 1)
        agenda.acknowledge(e, s.admin('http').schedule(agenda.target, e.key, e.value, e.due_ms, e.headers, n))

        s.brokers.clock.set(seconds=ahead_s)
        s.brokers.disk(1).slow(SYNC_S)
        s.admin('http').ask('GET /admin/topics/{}/schedule', agenda.topic)  # this wakes the scheduler
        time.sleep((e.due_ms - now_ms()) / 1000 - ahead_s + n // 2 * SYNC_S / 2)
        if n % 2:
            s.brokers.kill(1, loss='none')

        s.brokers.clock.set(seconds=0)
        s.brokers.disk(1).heal()
        s.start_nodes()
        time.sleep(15)
        agenda.judge(s.admin('kafka').copies(agenda.target))

        time.sleep(ahead_s)
        await_copies(s, agenda)


def lead(s, topic, partitions, node):
    def is_led():
        return s.agreed('kafka', lambda api: api.leaders(topic)) == [node] * partitions

    replicas = [node, *(n for n in s.brokers.founders if n != node)]
    moves = [{'Name': topic, 'Partitions': [{'PartitionIndex': p, 'Replicas': replicas} for p in range(partitions)]}]
    s.wait(lambda: s.admin('kafka').call('AlterPartitionReassignments', 0, TimeoutMs=5000, Topics=moves), 'no move')
    until(is_led, 'a leader does not move')


def pause_with_a_copy_under_way(s, seconds):
    """The copy stays in the network from node 1 to node 2, until the next leader has sent its own."""
    s.schedule(delay=600)
    agenda = agenda_of(s)
    lead(s, agenda.target, 3, 2)
    lead(s, agenda.topic, 1, 1)

    s.schedule(key='k2', delay=0)
    s.schedule(key='k3', delay=0.2)
    time.sleep(0.1)
    s.brokers.delay(1, 2, kernel.NEVER)
    time.sleep(0.2)
    assert len(s.admin('kafka').copies(agenda.target)) == 1

    s.brokers.pause(1)
    until(lambda: len(s.client('kafka', 2).copies(agenda.target)) == 2, 'no other leader takes the claim over')
    time.sleep(seconds)
    s.brokers.delay(1, 2, 0)
    s.brokers.resume(1)

    time.sleep(12)
    await_copies(s, agenda)


def paused_leader(s):
    for seconds in 0, 30:
        pause_with_a_copy_under_way(s, seconds)
        discard(s, s.model.agenda.topic, s.model.agenda.target)
        s.model.agenda = None


@pytest.mark.parametrize('bug', [None, 'no-key'])
def test_a_paused_leader_resumes_without_duplicates(bug):
    check_found(Sequence(seeds=1, nodes=3, bug=bug, scene='test_schedule:paused_leader'), bug, 'a record comes twice')


def punctual(s):
    """A consumer has each record 100 ms after its time."""
    s.schedule(delay=600)
    agenda = agenda_of(s)
    time.sleep(6)
    for n in range(40):
        s.schedule(key=f'key-{n}', delay=1 + n * n / 1000)

    for entry in agenda.entries[1:]:
        for moment_ms in entry.due_ms - 3, entry.due_ms + 95:
            if now_ms() < moment_ms:
                time.sleep((moment_ms - now_ms()) / 1000)
                began_ms = now_ms()
                agenda.judge(s.admin('kafka').copies(agenda.target))
                assert not agenda.missing(began_ms - 95)
    assert all(entry.place for entry in agenda.entries[1:])


@pytest.mark.parametrize('nodes', [1, 3])
def test_records_are_on_time_without_faults(nodes):
    check_found(Sequence(seeds=1, nodes=nodes, scene='test_schedule:punctual'), None, '')


@scene(defaults=True)
def test_an_empty_scheduler_never_wakes(s):
    """The node has other timers, so it is compared with itself without the topic. A waiting record shows in the count."""

    def wakes_an_hour():
        time.sleep(2 * HOUR)
        before = kernel.wakes(process := s.brokers.processes[1].handle)
        time.sleep(3 * HOUR)
        return (kernel.wakes(process) - before) / 3

    s.schedule(delay=5.5 * HOUR)
    waiting = wakes_an_hour()
    await_copies(s, s.model.agenda, HOUR)
    empty = wakes_an_hour()

    s.admin('kafka').delete(s.model.agenda.topic)
    without = wakes_an_hour()
    assert empty < without + 45 and waiting > without + 200, (waiting, empty, without)


def bounds(s):
    asked = [{'ReplicaId': -1, 'Topics': one(f'{DUE}.scheduled', 0, Timestamp=which)} for which in (-2, -1)]
    return [s.admin('kafka').call('ListOffsets', 1, **a)['Topics'][0]['Partitions'][0]['Offset'] for a in asked]


@scene()
def test_a_mirror_follows_a_pass(s):
    """A pass deletes records that the link has not copied. The mirror goes on, and frees its own dead records."""

    s.schedule(key='k1', delay=600)
    s.schedule(key='k2', delay=600)
    agenda, link = s.model.agenda, linked(s, s.open_other(), s, {'follow': '*', 'sync': 'groups'})
    time.sleep(5)
    link.proxy.down()

    s.cancel()
    s.restart()
    s.schedule(key='k3', delay=600)
    s.schedule(key=None, delay=0)
    s.await_schedule()
    s.trim_schedule()
    link.proxy.up = True
    until(lambda: bounds(link.owner) == bounds(s), 'the mirror does not follow a pass')

    until(lambda: promote(link, '*')[0], 'no promotion')
    await_copies(link.owner, agenda, 600)
    assert '[schedule-loss]' not in link.owner.brokers.log(1)


@scene()
def test_a_mirror_keeps_its_records_until_it_has_the_whole_pass(s):
    """The source's new start comes with the first of several responses."""
    s.schedule(delay=600)
    agenda, web = s.model.agenda, s.admin('http')
    for n in range(8):
        e = agenda.add(None, str(n) * 300000, 600)
        agenda.acknowledge(e, web.schedule(agenda.target, e.key, e.value, e.due_ms, [], n))

    link = linked(s, s.open_other(), s, {'follow': '*', 'sync': 'retention'})
    time.sleep(5)
    link.set({'paused': 'true', 'bytes.per.second': '100000'})
    s.trim_schedule()
    link.set({'paused': 'false'})
    time.sleep(5)

    link.proxy.down()
    assert len(agenda.entries) < bounds(link.owner)[1] < bounds(s)[1]
    until(lambda: link.ask('POST', '/promote', body={'topics': '*', 'force': True})['done'], 'no promotion')
    link.owner.restart()
    assert link.owner.admin('http').ask('GET /admin/topics/{}/schedule', agenda.topic)['waiting'] == len(agenda.entries)


def test_a_storm():
    with Sequence(seeds=1, nodes=3) as s:
        s.storm(first='move', second='pause', third='kill', scheduled=True, lasts=True, seed=1)
