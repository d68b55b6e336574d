"""Partitions with two replicas go on when one of the two is replaced or removed."""

import contextlib
import shutil

from lib import NODES, OPTIONS, Cluster, until
from lib.kept import PARTITIONS, append, check
from lib.leaders import create, partitions
from lib.members import KEY, change, whole


def lose_a_disk(cluster):
    """Of a node that has a replica of the first partition. Returns that node, and another."""
    cluster.start_all()
    create(cluster, 'kept', PARTITIONS, 2)
    append(cluster, 0, 20)
    assert any('topic kept gets two replicas' in cluster.log(n) for n in NODES)
    lost = partitions(cluster, 1, 'kept')[0][1][0]
    cluster.kill(lost)
    shutil.rmtree(cluster.path(lost, 'data'))
    return lost, lost % len(NODES) + 1


def test_replaced(folder):
    with contextlib.closing(Cluster(folder, relayed=False, options=[*OPTIONS, *KEY])) as cluster:
        lost, other = lose_a_disk(cluster)
        cluster.start(lost)
        change(cluster, other, 'replace-node', str(lost))
        append(cluster, 20, 5)
        until(
            lambda: cluster.ready(lost) and whole(cluster, other, list(NODES)),
            'the new disk does not get what the old one had',
        )
        cluster.kill(*NODES)
        cluster.start_all()
        check(cluster, 25)


def test_removed(folder):
    with contextlib.closing(Cluster(folder, relayed=False, options=[*OPTIONS, *KEY])) as cluster:
        lost, other = lose_a_disk(cluster)
        change(cluster, other, 'remove-node', str(lost), '--force')
        append(cluster, 20, 5)
        until(lambda: whole(cluster, other, [n for n in NODES if n != lost]), 'the node does not go')
        check(cluster, 25)
