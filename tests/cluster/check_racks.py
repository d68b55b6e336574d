"""Replicas stay in different racks when a node comes, for new topics, and when one goes. `rebalance` mends what was placed otherwise."""

import collections
import struct

from lib import OPTIONS, Cluster, raw, until
from lib.leaders import TOPIC_EXISTS, create, create_on
from lib.members import KEY, change, status, whole
from lib.waiting import check_settled

RACKS = {1: 'east', 2: 'north', 3: 'west', 4: 'east'}


def start(cluster, node):
    cluster.options = [*OPTIONS, *KEY, '--broker-rack', RACKS[node]]
    cluster.start(node)


def has_settled(cluster, nodes, counts):
    """counts: the replicas of each node."""
    lists = [p['replicas'] for p in status(cluster, 2)['partitions']]
    check_settled(all(sorted(RACKS[n] for n in its) == ['east', 'north', 'west'] for its in lists), lists)
    check_settled(collections.Counter(n for its in lists for n in its) == counts, lists)
    return whole(cluster, 2, nodes)


def test_racks(folder):
    cluster = Cluster(folder, relayed=False, more=(4,))
    try:
        for n in 1, 2, 3:
            start(cluster, n)
        cluster.start_all()
        create(cluster, 'before', 6, 3)
        start(cluster, 4)
        change(cluster, 2, 'add-node', '4')
        until(
            lambda: has_settled(cluster, [1, 2, 3, 4], {1: 3, 2: 6, 3: 6, 4: 3}), 'node 4 does not get half of its rack'
        )
        metadata = raw.Connection(f'127.0.0.1:{cluster.ports[2][0]}').request(raw.METADATA, 1, struct.pack('>i', 0))
        assert raw.string('east') in metadata and raw.string('north') in metadata

        create(cluster, 'after', 4, 3)
        until(
            lambda: has_settled(cluster, [1, 2, 3, 4], {1: 5, 2: 10, 3: 10, 4: 5}),
            'a new topic does not go to all racks',
        )

        for topic in 'by-hand', 'by-hand-too':
            until(
                lambda topic=topic: create_on(cluster, topic, [1, 4, 2], 30000) in (0, TOPIC_EXISTS),
                f'{topic} is not made',
            )
        change(cluster, 2, 'rebalance')
        until(lambda: has_settled(cluster, [1, 2, 3, 4], {1: 6, 2: 12, 3: 12, 4: 6}), 'two replicas stay in one rack')

        change(cluster, 2, 'remove-node', '1')
        until(lambda: has_settled(cluster, [2, 3, 4], {2: 12, 3: 12, 4: 12}), 'node 1 does not go')
    finally:
        cluster.close()
