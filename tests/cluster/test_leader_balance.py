"""Each node leads its share of each topic: after one node has become three, and after a rebalance. A new node gets replicas of each topic."""

import collections
import contextlib

from configs import BROKER, described

from lib import NODES, OPTIONS, Cluster, until
from lib.leaders import create, create_on
from lib.members import KEY, change, status, whole


def leads(cluster, prefix):
    found = collections.Counter(p['leader'] for p in status(cluster, 1)['partitions'] if p['topic'].startswith(prefix))
    return [found[n] for n in NODES]


def test_grown(folder):
    with contextlib.closing(Cluster(folder, relayed=False, options=[*OPTIONS, *KEY])) as cluster:
        cluster.start(1, alone=True)
        create(cluster, 'a', 6, 1)
        create(cluster, 'b', 3, 1)
        assert described(cluster, 1, BROKER, '1', 'default.replication.factor') == '1'
        for n in 2, 3:  # one at a time
            cluster.start(n)
            change(cluster, 1, 'add-node', cluster.peers(1).split(',')[n - 1])
            until(lambda n=n: cluster.ready(n), f'node {n} does not get ready')
        assert described(cluster, 1, BROKER, '1', 'default.replication.factor') == '3'
        until(
            lambda: leads(cluster, 'a') == [2] * 3 and leads(cluster, 'b') == [1] * 3,
            lambda: f'they lead {leads(cluster, "")}',
        )


def test_rebalanced(folder):
    with contextlib.closing(Cluster(folder, relayed=False, options=[*OPTIONS, *KEY])) as cluster:
        cluster.start_all()
        for i in range(6):
            until(lambda i=i: create_on(cluster, f't{i}', NODES, 30000) in (0, 36), 'the topic is not made')
        until(lambda: leads(cluster, 't') == [6, 0, 0], 'node 1 does not lead all')
        change(cluster, 1, 'rebalance')
        until(
            lambda: leads(cluster, 't') == [2] * 3 and whole(cluster, 1, [*NODES]),
            lambda: f'they lead {leads(cluster, "t")}',
        )


def test_a_new_node_gets_a_part_of_each_topic(folder):
    with contextlib.closing(Cluster(folder, relayed=False, more=(4,), options=[*OPTIONS, *KEY])) as cluster:
        cluster.start_all()
        for topic in 'abc':
            create(cluster, topic, 4, 3)
        create(cluster, 'd', 12, 1)
        cluster.start(4)
        change(cluster, 1, 'add-node', '4')

        def replicas():
            return collections.Counter((p['topic'], n) for p in status(cluster, 1)['partitions'] for n in p['replicas'])

        until(
            lambda: sum(replicas()[topic, 4] for topic in 'abcd') == 12 and whole(cluster, 1, [*NODES, 4]),
            'node 4 does not get its share',
        )
        assert replicas() == {(topic, n): 3 for topic in 'abcd' for n in (*NODES, 4)}, replicas()
