"""Replication between this build and earlier releases."""

import contextlib
import os
import shutil
import signal

import pytest
from mixed import RELEASED, Mixed

from lib import NODES, until
from lib.leaders import TOPIC_EXISTS, at_leader, create_on, partitions, read_all
from lib.marked import append
from lib.members import change, whole


def test_b3a3dea3_skips_parent_terms_disk_sizes_and_relayed_leaders(d):
    values = []

    def write_through(node):
        until(lambda: whole(cluster, node, list(NODES)) and partitions(cluster, node, 't')[0][0] == 1)
        values.append(b'%d' % len(values))
        append(cluster, values[-1:], first=len(values) - 1)

    with contextlib.closing(Mixed(d, release='b3a3dea3')) as cluster:
        cluster.start_all()
        until(lambda: create_on(cluster, 't', list(NODES), 30000) in (0, TOPIC_EXISTS))
        write_through(1)

        # Node 1 comes back with this build. It tells the size of its disk, and names the parent of its term.
        cluster.kill(1)
        shutil.rmtree(cluster.path(1, 'data'))
        cluster.earlier.remove(1)
        cluster.start(1)
        change(cluster, 2, 'replace-node', '1')
        cluster.start_all()
        write_through(2)

        # It asks node 2 about node 3.
        cluster.kill(3)
        cluster.said(1, 'node 3 cannot be reached')
        assert 'node 2 is down' not in cluster.log(1)

        cluster.end(1, signal.SIGTERM)
        cluster.earlier.add(1)
        cluster.start_all()
        write_through(3)

        assert at_leader(cluster, 't', 0, lambda c: read_all(c, 't', 0)) == values
        assert not any('diverged' in cluster.log(n) for n in NODES)


def test_nodes_explain_a_cluster_from_mixed_releases(d):
    advice = 'node 3 runs an earlier release than the cluster needs, so it counts as down. Restart it with this release'
    for attempt in range(10):  # The older node may win the first election.
        os.mkdir(f'{d}/{attempt}')
        with contextlib.closing(Mixed(f'{d}/{attempt}', release=RELEASED)) as cluster:
            cluster.earlier = {3}
            for n in NODES:
                cluster.start(n)
            until(lambda: cluster.ready(3) or all(advice in cluster.log(n) for n in (1, 2)))
            if cluster.ready(3):
                continue

            cluster.kill(3)
            cluster.earlier.clear()
            cluster.start_all()
            until(lambda: whole(cluster, 3, list(NODES)))
            return
    pytest.fail('the older node has won each election')
