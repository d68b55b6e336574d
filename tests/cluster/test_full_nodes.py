"""Replicas avoid and leave a node whose disk is nearly full, unless all are, or a client has put them there."""

import contextlib

from lib import OPTIONS, Cluster, raw, until
from lib.kept import PARTITIONS, append, check
from lib.leaders import TOPIC_EXISTS, at_leader, create, create_on
from lib.members import status, whole

NODES = [1, 2, 3, 4]


def fill(c, *percents):
    """disk_faults.c reads a disk's use from a file's length."""
    for n, percent in zip(NODES, percents):
        with open(c.path(n, 'disk.used'), 'a') as f:
            f.truncate(percent)
    c.start_all()
    for n in NODES:
        until(
            lambda n=n: [other['free_bytes'] for other in status(c, n)['nodes']] == [(100 - p) << 30 for p in percents],
            'the disks are not measured',
        )


def replicas(c, topic):
    return [n for p in status(c, 1)['partitions'] if p['topic'] == topic for n in p['replicas']]


def test_a_full_disk(d):
    options = [*OPTIONS, '--cluster-balance-interval-ms=500', '--wal-rotation-ms=1000']
    with contextlib.closing(Cluster(d, relayed=False, options=options, disk_faults=True, founders=NODES)) as c:
        fill(c, 93, 92, 91, 92)
        create(c, 'kept', PARTITIONS, 3)
        until(lambda: create_on(c, 'by-hand', [1, 2, 3], 30000) in (0, TOPIC_EXISTS), 'no topic is made by hand')
        at_leader(c, 'by-hand', 0, lambda connection: connection.produce('by-hand', raw.batch([b'x' * 10000])))
        append(c, 0, 5)
        assert 1 in replicas(c, 'kept')
        c.kill(*NODES)
        assert not any('replicas that leave' in c.log(n) for n in NODES)
        fill(c, 93, 40, 40, 40)
        until(lambda: 1 not in replicas(c, 'kept') and whole(c, 1, NODES), 'the full node keeps its replicas')
        create(c, 'later', 4, 2)
        assert 1 not in until(lambda: replicas(c, 'later'), 'node 1 does not know the topic') and replicas(
            c, 'by-hand'
        ) == [1, 2, 3]
        assert any('replicas that leave node 1, since its disk is 93 % full' in c.log(n) for n in NODES)
        check(c, 5)
