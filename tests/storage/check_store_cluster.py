"""Three nodes with one object store: the records leave their disks, and each of them reads them, also one that has lost its disk."""

import contextlib
import os
import shutil

from lib import NODES, OPTIONS, Cluster, until
from lib.kept import PARTITIONS, append, check
from lib.leaders import create
from lib.members import KEY, change, metric, whole


def stored(cluster, segments):
    """All have let go of what so many segments hold."""
    return all(
        metric(cluster, n, 'chronik_store_segments') >= segments
        and metric(cluster, n, 'chronik_packs_live_bytes') < 100000
        and metric(cluster, n, 'chronik_store_evicted_bytes_total') > 0
        for n in NODES
    )


def trial(cluster):
    cluster.start_all()
    create(cluster, 'kept', PARTITIONS, -1)
    append(cluster, 0, 30)
    until(lambda: stored(cluster, PARTITIONS), 'the records do not leave the disks')
    check(cluster, 30)
    cluster.kill(1)
    append(cluster, 30, 10)
    check(cluster, 40)
    cluster.start_all()
    check(cluster, 40)

    cluster.kill(2)
    shutil.rmtree(cluster.path(2, 'data'))
    cluster.start(2)
    change(cluster, 1, 'replace-node', '2')
    until(lambda: cluster.ready(2) and whole(cluster, 1, [1, 2, 3]), 'node 2 does not get what it had')
    until(
        lambda: metric(cluster, 2, 'chronik_store_segments') >= PARTITIONS, 'node 2 does not know what is in the store'
    )
    cluster.kill(3)  # from now on nothing is committed without node 2
    append(cluster, 40, 10)
    check(cluster, 50)


def test_each_node_reads_from_the_store(d):
    os.mkdir(f'{d}/store')
    options = [
        *OPTIONS,
        *KEY,
        '--offsets-topic-num-partitions',
        '3',
        '--wal-rotation-ms',
        '1000',
        '--object-store-url',
        f'file://{d}/store',
        '--object-store-local-bytes',
        '1',
    ]
    with contextlib.closing(Cluster(d, relayed=False, options=options)) as cluster:
        trial(cluster)
