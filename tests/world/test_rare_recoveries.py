"""Recoveries and removals that meet an open transaction, a move, or a failing disk or store."""

import time

import files
import pytest
from disks import CHANGES
from interfaces.kafka import TRANSACTIONAL_ID
from membership import admit, dismiss, order, settle, start_empty, status
from sequence import Sequence, scene
from verdicts import Refused

from lib import until
from lib.leaders import create_on, partitions
from lib.waiting import NotYet

TIERED = {'object.store.local.bytes': 1, 'wal.rotation.ms': 1000}


def begin_transaction(s):
    """Its record is in a partition that only node 1 has. A plain record follows."""
    assert create_on(s.brokers, 'mine', [1], 10000) == 0
    api = s.client('kafka', 1)
    producer = s.wait(lambda: api.new_producer(TRANSACTIONAL_ID), 'no producer')

    added = [{'Name': 'mine', 'Partitions': [0]}]
    api.transact('AddPartitionsToTxn', 3, producer, prefix='V3AndBelow', Topics=added)
    api.produce('mine', 'k1', ['open'], (*producer, 0), transactional_id=TRANSACTIONAL_ID)
    api.produce('mine', 'k1', ['plain'])
    assert committed(s) == []


def committed(s):
    return [row[3] for row in s.wait(lambda: s.client('kafka', 1).read('mine'), 'no read')]


def move(s, topic, count, nodes):
    moves = [{'PartitionIndex': p, 'Replicas': nodes} for p in range(count)]
    request = {'TimeoutMs': 3000, 'Topics': [{'Name': topic, 'Partitions': moves}]}
    s.wait(lambda: s.client('kafka', 1).call('AlterPartitionReassignments', 0, **request), 'a move is refused')


def lose_two(s):
    time.sleep(1)
    s.brokers.kill(2, 3)
    time.sleep(10)
    s.renew_clients()


def recover(s, **more):
    return s.client('http', 1).ask('POST /admin/recover', lost='2,3', yes='true', **more)


@scene(seeds=3, nodes=3, options={'transaction.state.log.num.partitions': 1})
def test_a_transaction_without_a_coordinator_is_aborted(s):
    begin_transaction(s)
    move(s, '__transaction_state', 1, [2, 3])
    settle(s)
    lose_two(s)

    assert recover(s, empty='true')['aborted'] == 1
    assert committed(s) == ['plain']


@scene(seeds=3, nodes=3)
def test_a_transaction_with_a_coordinator_is_left_to_it(s):
    begin_transaction(s)
    lose_two(s)
    assert recover(s)['aborted'] == 0

    s.wait(lambda: s.client('kafka', 1).new_producer(TRANSACTIONAL_ID), 'no producer')
    until(lambda: committed(s) == ['plain'])


@scene(nodes=3, store=True)
def test_a_recovery_says_that_the_store_admits_the_lost_nodes(s):
    s.create()
    s.produce()
    lose_two(s)

    s.brokers.store_disk.fail(CHANGES)
    with pytest.raises((Refused, NotYet), match='still admits the lost'):
        recover(s)
    s.brokers.store_disk.heal()
    assert recover(s)['complete'] and len(s.client('kafka', 1).read('t1')) == 1


@scene(seeds=2, nodes=3)
def test_a_move_to_a_dead_node_that_is_removed_gets_another_target(s):
    start_empty(s, 4)
    admit(s, 4)
    settle(s)
    assert create_on(s.brokers, 'mine', [1, 2], 10000) == 0
    s.wait(lambda: s.client('kafka', 1).produce('mine', 'k1', ['plain']), 'no write')

    s.brokers.kill(4)
    move(s, 'mine', 1, [1, 4])
    time.sleep(10)
    dismiss(s, 4)
    settle(s)
    assert committed(s) == ['plain'] and len(partitions(s.brokers, 1, 'mine')[0][1]) == 2


def test_a_damaged_preferred_leader_is_repaired():
    with Sequence(ledger=3, nodes=3, seed=1798929869001) as s:
        s.reboot(options={'wal.rotation.size': '500KB'}, seed=704)
        s.spoil_file(which=2, how='zero', seed=504)
        s.spoil_file(which=3, pattern='*', how='zero', stop='stop', seed=557)
        s.load(kb=20, seed=232)
        s.spoil_file(pattern='packs/*.pack', how='flip', stop='stop', cut_after=45, seed=431)
        s.spoil_file(pattern='*', seed=65)
        s.spoil_file(which=3, pattern='packs/*.pack', how='flip', cut_after=2, seed=514)


@scene(nodes=3)
def test_a_removal_names_the_node_that_it_waits_for(s):
    with pytest.raises((Refused, NotYet), match='with this id already'):
        s.client('http', 1).ask('POST /admin/nodes', add=2)

    start_empty(s, 4)
    admit(s, 4)
    settle(s)
    assert create_on(s.brokers, 'mine', [1, 2, 4], 10000) == 0
    s.wait(lambda: s.client('kafka', 1).produce('mine', 'k1', ['plain']), 'no write')

    s.brokers.kill(3)
    time.sleep(15)
    order(s, 'remove', 4)
    until(lambda: 'has to go to node 3, which is down' in str(status(s, 1)), lambda: str(status(s, 1)['nodes']))

    s.start_nodes()
    dismiss(s, 4)
    settle(s)
    assert committed(s) == ['plain']


def segments(s):
    return [path for path in files.walk(s.brokers.store) if '/segments/mine' in path]


def stop_checkpoints(s):
    """Node 1's next start reads all that follows from its log."""
    s.brokers.kill(1)
    s.brokers.changed = {'wal.rotation.ms': 3600_000}
    s.start_nodes()
    s.brokers.changed = {}
    s.renew_clients()


@scene(seeds=3, nodes=3, store=True, options=TIERED)
def test_streams_wait_through_restarts_for_their_metadata(s):
    """Alone, node 1 cannot learn that the topic's creation is committed. It must keep the stream, and its segments."""
    stop_checkpoints(s)
    assert create_on(s.brokers, 'mine', [2, 1], 10000) == 0
    values = [str(n) for n in range(3)]
    for value in values:
        s.wait(lambda: s.client('kafka', 2).produce('mine', 'k1', [value]), 'no write')
        time.sleep(4)
    assert segments(s)
    s.brokers.kill(1, 2, 3)

    for _ in range(3):
        s.brokers.start(1)
        time.sleep(120)
        s.brokers.kill(1)

    s.start_nodes()
    s.renew_clients()
    move(s, 'mine', 1, [1])
    settle(s)
    assert committed(s) == values


@scene(seeds=3, nodes=3, store=True, options=TIERED)
def test_a_repair_of_the_metadata_keeps_the_segments_of_a_sole_replica(s):
    def write(value):
        s.wait(lambda: s.client('kafka', 1).produce('mine', 'k1', [value]), 'no write')
        time.sleep(10)

    assert create_on(s.brokers, 'mine', [1], 10000) == 0
    write('trimmed')
    (trimmed,) = segments(s)
    write('tiered')
    assert len(segments(s)) == 2

    stop_checkpoints(s)
    s.wait(lambda: s.client('kafka', 1).configure('mine', {'retention.ms': '987654321'}), 'no change')
    write('local')
    s.client('kafka', 1).trim('mine', 0, 1)
    time.sleep(10)  # the manifest gets a command
    s.brokers.kill(1)
    for path in files.walk(s.brokers.path(1, 'data') + '/wal'):
        if (position := files.read(path).find(b'987654321')) >= 0:
            files.write(path, b'?', position)

    s.start_nodes()
    s.renew_clients()
    until(lambda: 'the metadata is repaired' in s.brokers.log(1))
    write('new')
    assert committed(s) == ['tiered', 'local', 'new']

    time.sleep(3900)  # a dropped segment stays for an hour
    assert trimmed not in segments(s) and committed(s) == ['tiered', 'local', 'new']
