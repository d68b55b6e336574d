"""A node loses its disk, another one comes, and one leaves, by the commands of the manual page; all stays readable, also after a restart."""

import contextlib
import shutil
import signal
import struct

from lib import OPTIONS, Cluster, raw, until
from lib.kept import PARTITIONS, append, check
from lib.leaders import create
from lib.members import KEY, change, status, whole


def trial(cluster):
    cluster.start_all()
    create(cluster, 'kept', PARTITIONS, -1)
    create(cluster, 'single', 3, 1)
    append(cluster, 0, 30)

    cluster.kill(2)
    shutil.rmtree(cluster.path(2, 'data'))
    append(cluster, 30, 10)
    cluster.start(2)
    change(cluster, 1, 'replace-node', '2', '--accept-loss')
    until(lambda: cluster.ready(2) and whole(cluster, 1, [1, 2, 3]), 'node 2 does not get what it had')
    until(
        lambda: all((p['leader'] < 0) == (p['replicas'] == [2]) for p in status(cluster, 1)['partitions']),
        'what is lost does not show',
    )
    cluster.kill(3)  # from now on nothing is committed without node 2
    append(cluster, 40, 10)
    check(cluster, 50)
    cluster.start_all()
    c = raw.Connection(f'127.0.0.1:{cluster.ports[1][0]}')
    delete = struct.pack('>i', 1) + raw.string('single') + struct.pack('>i', 30000)
    until(
        lambda: c.request(raw.DELETE_TOPICS, 1, delete)[-2:] in (b'\0\0', b'\0\3'), 'it cannot be deleted'
    )  # 3: by a try that has failed
    until(lambda: all(p['topic'] != 'single' for p in status(cluster, 1)['partitions']), 'it stays')
    c.close()

    cluster.start(4)
    change(cluster, 1, 'add-node', '4')
    until(lambda: any(4 in p['replicas'] for p in status(cluster, 1)['partitions']), 'node 4 gets nothing')
    append(cluster, 50, 10)
    change(cluster, 1, 'remove-node', '3')
    until(lambda: whole(cluster, 1, [1, 2, 4]), 'node 3 does not go')
    cluster.said(1, 'node 3 has left the cluster')
    cluster.end(3, signal.SIGTERM)
    append(cluster, 60, 10)
    check(cluster, 70)

    cluster.kill(1, 2, 4)
    for n in (1, 2, 4):
        cluster.start(n)
    check(cluster, 70)
    append(cluster, 70, 3)
    check(cluster, 73)
    assert cluster.log(1).count('node 3 has left the cluster') == 1, 'it is said again at a start'


def test_nodes_are_replaced_added_and_removed(d):
    with contextlib.closing(
        Cluster(d, relayed=False, options=[*OPTIONS, *KEY, '--offsets-topic-num-partitions', '3'], more=(4,))
    ) as cluster:
        trial(cluster)
