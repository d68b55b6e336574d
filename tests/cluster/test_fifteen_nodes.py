"""The most founders, and the most replicas: such a cluster bears the loss of seven nodes, two voters among them."""

import contextlib

from lib import OPTIONS, Cluster, until
from lib.kept import PARTITIONS, append, check
from lib.leaders import create, partitions
from lib.members import KEY, change, status, voters, whole

ALL = list(range(1, 16))
SMALL = [*OPTIONS, *KEY, '--offsets-topic-num-partitions', '3']


def replicas(cluster, node):
    return sum(node in p['replicas'] for p in status(cluster, 1)['partitions'] if p['topic'] == 'wide')


def test_founded(folder):
    with contextlib.closing(
        Cluster(
            folder, relayed=False, options=[*SMALL, '--cluster-secret', 'what-all-fifteen-nodes-know'], founders=ALL
        )
    ) as cluster:
        cluster.start_all()
        create(cluster, 'wide', 30, 3)
        create(cluster, 'kept', PARTITIONS, len(ALL))
        append(cluster, 0, 10)
        assert [replicas(cluster, n) for n in ALL] == [6] * len(ALL)
        until(lambda: len(voters(cluster, 1)) == 5, 'all founders keep their votes')
        five = voters(cluster, 1)
        cluster.kill(*five[3:], *[n for n in ALL if n not in five][5:])
        append(cluster, 10, 10)
        create(cluster, 'without-seven', 1, 3)
        cluster.kill(*cluster.processes)
        cluster.start_all()
        check(cluster, 20)


def test_grown(folder):
    with contextlib.closing(Cluster(folder, relayed=False, options=SMALL, more=ALL[3:])) as cluster:
        cluster.start_all()
        create(cluster, 'wide', 30, 3)
        create(cluster, 'kept', PARTITIONS, 3)
        append(cluster, 0, 10)
        for n in ALL[3:]:
            cluster.start(n)
        change(cluster, 1, 'add-node', *map(str, ALL[3:7]))
        until(lambda: whole(cluster, 1, ALL[:7]), 'seven nodes do not come together')
        cluster.kill(*ALL[:7])
        for n in ALL[:6]:  # they have not heard which release node 7 runs, but the cluster's level says it
            cluster.start(n)
        until(lambda: cluster.ready(1), 'node 1 does not get ready')
        change(cluster, 1, 'add-node', '8')
        cluster.start(7)
        until(lambda: whole(cluster, 1, ALL[:8]), 'node 7 does not come back')
        change(cluster, 1, 'add-node', *map(str, ALL[8:]))
        until(lambda: whole(cluster, 1, ALL) and all(replicas(cluster, n) for n in ALL), 'not all get partitions')
        append(cluster, 10, 10)
        gone = partitions(cluster, 1, 'kept')[0][1][0]
        other = 1 + (gone == 1)
        cluster.kill(gone)
        change(cluster, other, 'remove-node', str(gone))
        until(lambda: whole(cluster, other, [n for n in ALL if n != gone]), 'the node does not go')
        check(cluster, 20)
