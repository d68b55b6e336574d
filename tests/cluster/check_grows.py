"""A single node becomes the first of three while it serves, by chronikd's commands. Its records outlive it."""

import contextlib
import struct

from lib import OPTIONS, Cluster, raw, until
from lib.kept import PARTITIONS, append, check
from lib.members import KEY, change, command, status


def connect(cluster):
    return raw.Connection(f'127.0.0.1:{cluster.ports[1][0]}')


@contextlib.contextmanager
def single(folder):
    """A node with 30 records in each partition."""
    with contextlib.closing(
        Cluster(folder, relayed=False, options=[*OPTIONS, *KEY, '--offsets-topic-num-partitions', '3'])
    ) as cluster:
        cluster.start(1, alone=True)
        until(lambda: cluster.ready(1), 'the single node does not get ready')
        with contextlib.closing(connect(cluster)) as c:
            c.create_topic('kept', PARTITIONS, replication=1)
            until(
                lambda: struct.unpack_from('>h', c.request(10, 0, raw.string('readers')))[0] == 0,
                'there is no coordinator',
            )  # FindCoordinator
        append(cluster, 0, 30)
        yield cluster


def outlives_it(cluster, count):
    def replicated():
        return all(len(p['isr']) == 3 for p in status(cluster, 1)['partitions'])

    append(cluster, count, 20)
    until(replicated, 'not all partitions get three replicas')
    cluster.kill(1)
    check(cluster, count + 20)
    append(cluster, count + 20, 10)
    cluster.start(1, alone=True)  # its command line stays as it was
    cluster.start_all()
    until(replicated, 'the first node does not catch up')
    cluster.kill(2)
    check(cluster, count + 30)


def test_while_it_serves(folder):
    with single(folder) as cluster:
        _, second, third = cluster.peers(1).split(',')
        for word, why in (second, 'no node waits there'), ('2', 'by their hosts'):
            assert why in command(cluster, 1, 'add-node', word).stderr
        with open(f'{cluster.path(1, "data")}/identity') as f:
            assert 'cluster.stage' not in f.read()
        client = connect(cluster)  # keeps its connection
        for n in (2, 3):
            cluster.start(n)
        change(cluster, 1, 'add-node', second)
        until(
            lambda: client.create_topic('meanwhile', 1, replication=-1) in (0, 36),
            'no topic is made while there are two nodes',
        )
        change(cluster, 1, 'add-node', third)
        until(lambda: client.create_topic('later', 1, replication=-1) in (0, 36), 'no topic is made with three nodes')
        outlives_it(cluster, 30)


def test_it_names_the_address_at_which_it_listens(folder):
    """Its way to the other node begins at 127.0.0.1."""
    with contextlib.closing(Cluster(folder, relayed=False, options=[*OPTIONS, *KEY])) as cluster:
        cluster.binds[1] = '127.0.0.2'
        cluster.start(1, alone=True)
        until(lambda: cluster.ready(1), 'the single node does not get ready')
        cluster.start(2)
        until(
            lambda: (
                command(cluster, 1, 'add-node', cluster.peers(1).split(',')[1], '--bind-addr', '127.0.0.2').returncode
                == 0
                or cluster.ready(2)
            ),
            'node 2 is not let in',
        )
        cluster.said(1, 'this is node 1, at 127.0.0.2:')
        until(lambda: cluster.ready(2), 'node 2 does not get ready')
