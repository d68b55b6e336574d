"""Elections and replicas, while disks forget or get lost, and networks break."""

import contextlib
import time

import consensus
import pytest
from sequence import Sequence, scene

from lib import raw
from lib.waiting import check_settled

NOT_LEADER = 6


def test_a_diverged_replica_is_repaired_after_many_elections():
    with Sequence(seeds=2, nodes=3) as s:
        s.diverge(elections=40)


def test_a_third_node_names_the_leaders_behind_a_cut():
    with Sequence(seeds=6, nodes=3) as s:
        s.cut_two()


@pytest.mark.parametrize('fault', ['kill', 'isolate'])
def test_a_failover_is_quick(fault):
    with Sequence(seeds=1, nodes=3) as s:
        s.fail_over(fault=fault, within_s=3)


@pytest.mark.parametrize('megabytes', [4, 100])
def test_a_replacement_warns_only_of_a_small_disk(megabytes):
    with Sequence(seeds=1, nodes=3) as s:
        s.replace_disk(megabytes=megabytes)


@pytest.mark.parametrize('first', [None, 'move'])
def test_a_move_outlasts_a_lost_disk(first):
    with Sequence(seeds=1, nodes=3) as s:
        for seed in range(4):
            s.storm(first=first, second='lose_in_move', seed=seed)


@pytest.mark.parametrize('fault', ['kill', 'lose_disk'])
def test_partitions_share_little_memory_without_a_stall(fault):
    with Sequence(seeds=1, nodes=3, options={'memory.bytes': '64MB', 'wal.budget.bytes': '8MB'}) as s:
        s.catch_up(fault=fault)


def replace_sleepers(s, faults, pause_s):
    """Node 3 misses node 1 just long enough to vote. Returns the partitions that node 2 has won from node 1."""
    faults.heal()
    time.sleep(15)
    before = s.client('kafka', 3).leaders('many')
    faults.cut(1, 2)
    time.sleep(25)

    faults.reset(2, 3)  # node 2 then asks for votes more often
    faults.cut_one_way(1, 3)
    time.sleep(pause_s)
    faults.delay(1, 3, 0)

    time.sleep(10)
    return [p for p, leader in enumerate(s.client('kafka', 3).leaders('many')) if (before[p], leader) == (1, 2)]


@scene(seeds=3, nodes=3)
def test_a_sleeping_leader_notices_its_successor_behind_a_cut(s):
    faults = consensus.begin(s)
    s.client('kafka', 1).create('many', 60, {})
    moved = next(filter(None, (replace_sleepers(s, faults, ms / 1000) for ms in range(1000, 2000, 50))))

    with contextlib.closing(raw.Connection(s.brokers.address_of(1))) as c:
        codes = [c.fetch('many', 0, partition=p)[0] for p in moved]
    assert set(codes) == {NOT_LEADER}, codes
    faults.heal()


def start_behind_a_cut(s, faults):
    """Returns a node that cannot reach the metadata's leader, and so does not get ready; and the third node."""
    controller = s.client('kafka', 1).call('Metadata', 12, Topics=[])['ControllerId']
    late, third = {1, 2, 3} - {controller}

    faults.stop(late)  # its checkpoint has the topics, so their replicas start
    s.start_nodes()
    time.sleep(20)

    faults.cut(late, controller)
    time.sleep(3)
    faults.restart(late)
    return late, third


@scene(seeds=2, nodes=3)
def test_a_node_that_is_not_ready_leaves_its_partitions_to_others(s):
    """It wins some elections after its restart, and is the preferred leader of a third of the partitions."""
    faults = consensus.begin(s)
    s.client('kafka', 1).create('many', 60, {})
    time.sleep(2)
    late, third = start_behind_a_cut(s, faults)
    api = s.client('kafka', third)

    def led_by(node):
        partitions = api.call('Metadata', 12, Topics=[{'Name': 'many'}])['Topics'][0]['Partitions']
        return {(p['PartitionIndex'], p['LeaderEpoch']) for p in partitions if p['LeaderId'] == node}

    time.sleep(5)
    assert not led_by(late)
    for partition in range(60):
        api.produce('many', 'k1', ['value'], partition=partition)

    before = led_by(third)
    time.sleep(20)
    assert before <= led_by(third) and not s.brokers.ready(late)

    faults.heal()
    s.wait(lambda: check_settled(len(led_by(late)) == 20), 'a ready node gets no partitions back')
