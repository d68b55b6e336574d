"""Replicas catch up, partitions move and leaders are elected while clients go on writing and deleting, also on slow and long lines.

tests/sim/cluster_distance.c has the same scenes with bounds on their time."""

import contextlib
import os
import threading

from lib import NODES, Cluster, messages, raw, until
from lib.lagging import FOLLOWER, LEADER, create, in_sync
from lib.leaders import at_leader, partitions, read_all

TOPIC, NEAR = 't', [1, 2]


@contextlib.contextmanager
def started(folder, count, nodes):
    raw.use_crc32c(raw.build_crc32c(folder))
    with contextlib.closing(Cluster(folder, relayed=True, options=['--wal-rotation-size', '8MB'])) as cluster:
        cluster.start_all()
        create(cluster, TOPIC, count)
        move(cluster, count, nodes)
        yield cluster


def connection(cluster):
    return contextlib.closing(raw.Connection(cluster.address_of(LEADER)))


def move(cluster, count, nodes):
    wanted = [{'Name': TOPIC, 'Partitions': [{'PartitionIndex': p, 'Replicas': list(nodes)} for p in range(count)]}]

    def has_ended():
        moving = messages.call(c, 'ListPartitionReassignments', 0, Topics=None)['Topics']
        return not moving and all(
            set(p[1]) == set(p[2]) == set(nodes) for p in partitions(cluster, LEADER, TOPIC).values()
        )

    with connection(cluster) as c:
        until(
            lambda: messages.call(c, 'AlterPartitionReassignments', 0, Topics=wanted)['ErrorCode'] == 0,
            'the move is refused',
        )
        until(has_ended, 'the move does not end')


@contextlib.contextmanager
def repeated(cluster, pause_s, work):
    """Calls work(connection) again and again meanwhile. Gives a list of its results, and begins once one of them is true."""
    done, results = threading.Event(), []

    def run():
        while not done.is_set():
            with contextlib.suppress(OSError), connection(cluster) as c:
                while not done.wait(pause_s):
                    results.append(work(c))

    thread = threading.Thread(target=run)
    thread.start()
    try:
        until(lambda: any(results), 'the load does not begin')
        yield results
    finally:
        done.set()
        thread.join()


def producing(cluster, pause_s, size, together=1):
    request = raw.frame(raw.PRODUCE, 4, raw.produce_body(TOPIC, raw.batch([bytes(size)])))

    def produce(c):
        c.socket.sendall(request * together)
        return [c.answer() for _ in range(together)]

    return repeated(cluster, pause_s, produce)


def deleting(cluster):
    def delete(c):
        answer = messages.call(
            c,
            'DeleteRecords',
            0,
            Topics=[{'Name': TOPIC, 'Partitions': [{'PartitionIndex': 0, 'Offset': -1}]}],
            TimeoutMs=5000,
        )
        return max(0, answer['Topics'][0]['Partitions'][0]['LowWatermark'])

    return repeated(cluster, 0.1, delete)


def test_a_restart_among_deletes(d):
    with started(d, 1, NODES) as cluster, producing(cluster, 0.02, 100), deleting(cluster) as starts:
        cluster.kill(FOLLOWER)
        until(lambda: not in_sync(cluster, TOPIC), 'a dead node stays in sync')
        start = max(starts)
        until(lambda: max(starts) > start + 5, 'nothing is deleted while a node is down')
        cluster.relay.lengthen([FOLLOWER], 0.1)  # so each copy takes longer than the pause between two deletes
        cluster.start(FOLLOWER)
        until(lambda: in_sync(cluster, TOPIC), 'the replica does not catch up')


def test_a_move_over_a_slow_line(d):
    """Four answers of 1 MiB would take 10 s."""
    count, values = 4, [os.urandom(10000) for _ in range(105)]
    with started(d, count, NEAR) as cluster:
        with connection(cluster) as c:
            for p in range(count):
                for value in values:
                    until(lambda: c.produce(TOPIC, raw.batch([value]), p)[0] == 0, 'a record is refused')
        line = cluster.relay.limit(FOLLOWER, 400000)
        with producing(cluster, 0.05, 100):
            move(cluster, count, NODES)
        size = count * sum(map(len, values))
        assert line.carried < 2 * size, f'the line has carried {line.carried} bytes for {size}'


def test_a_busy_partition_moves_to_a_distant_node(d):
    with started(d, 1, NEAR) as cluster, producing(cluster, 0.01, 10, together=20), deleting(cluster):
        cluster.relay.lengthen([FOLLOWER], 0.25)
        move(cluster, 1, NODES)


def test_an_election_over_long_lines(d):
    """A vote takes longer than the longest of the usual timeouts."""
    with started(d, 1, NODES) as cluster:
        until(
            lambda: at_leader(cluster, TOPIC, 0, lambda c: c.produce(TOPIC, raw.batch([b'before'])))[0] == 0,
            'a record is refused',
        )
        cluster.relay.lengthen(NODES, 0.55)
        cluster.kill(LEADER)
        until(
            lambda: at_leader(cluster, TOPIC, 0, lambda c: c.produce(TOPIC, raw.batch([b'after'])))[0] == 0,
            'no leader stays',
            180,
        )
        found = at_leader(cluster, TOPIC, 0, lambda c: read_all(c, TOPIC, 0))
        assert (found[0], found[-1]) == (b'before', b'after'), f'LOST records: {found}'
        assert 'other nodes answer late' in cluster.log(2) + cluster.log(3)
