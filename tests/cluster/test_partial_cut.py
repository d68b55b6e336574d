"""Only two nodes cannot reach each other."""

import contextlib

from lib import NODES, Cluster, raw, until
from lib.known import soon
from lib.leaders import create_on, partitions


def test_clients_find_a_leader_that_only_one_node_cannot_reach(d):
    with contextlib.closing(Cluster(d, relayed=True)) as cluster:
        cluster.start_all()
        assert create_on(cluster, 't', [1, 2, 3], 30000) == 0
        until(lambda: all(partitions(cluster, n, 't')[0][0] == 1 for n in NODES))

        cluster.relay.set([(1, 2), (2, 1)], shut=True)
        cluster.said(2, 'node 1 is down')
        assert raw.Connection(cluster.address_of(1)).produce('t', raw.batch([b'served']))[0] == 0
        assert soon(lambda: partitions(cluster, 2, 't')[0][0] > 0)
