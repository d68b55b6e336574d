"""Nodes with several shards: counts that differ and change, TLS, growing, recovery, and a cluster of an earlier release."""

import contextlib
import shutil
import signal

from spread import Spread, in_sync, restart

from lib import NODES, OPTIONS, Cluster, security, until
from lib.leaders import at_leader, read_all
from lib.members import KEY, change, command, status
from lib.unpacked import SMALL, unpack


@contextlib.contextmanager
def sharded(folder, shards, options=(*OPTIONS, *KEY), **more):
    with contextlib.closing(Cluster(folder, relayed=False, options=options, **more)) as cluster:
        cluster.shards = shards
        yield cluster
        cluster.look()


def test_counts_differ_and_change(folder):
    with sharded(folder, [1, 3, 4]) as cluster:
        cluster.start_all()
        assert [cluster.loops(n) for n in NODES] == [1, 3, 5]
        topic = Spread(cluster)
        for node, count in (1, 6), (2, 1), (3, 2):
            until(lambda node=node: command(cluster, node, 'may-stop').returncode == 0, f'node {node} may not stop')
            cluster.kill(node)
            topic.append()
            until(lambda node=node: command(cluster, node % 3 + 1, 'may-stop').returncode, 'a second node may stop')
            cluster.shards[node - 1] = count
            cluster.start_all()
            in_sync(cluster)
        cluster.kill(*NODES)
        cluster.shards = [2, 4, 1]
        cluster.start_all()
        topic.append()
        for node in NODES:
            cluster.end(node, signal.SIGTERM)


def test_tls_and_a_secret(folder):
    options = [
        *SMALL,
        *security.certificate(folder)[0],
        '--ssl-truststore-location',
        f'{folder}/cert.pem',
        '--kafka-protocol',
        'PLAINTEXT',
        '--security-inter-broker-protocol',
        'SSL',
        '--cluster-secret',
        'known to all three nodes',
    ]
    with sharded(folder, [4, 2, 3], options) as cluster:
        cluster.start_all()
        topic = Spread(cluster)
        restart(cluster, 1)
        cluster.kill(2)
        topic.append()


def test_a_running_single_node_grows(folder):
    with sharded(folder, [4, 1, 3]) as cluster:
        cluster.start(1, alone=True)
        until(lambda: cluster.ready(1), 'the single node does not get ready')
        topic = Spread(cluster, replication=1)
        for node in 2, 3:
            cluster.start(node)
            change(cluster, 1, 'add-node', cluster.peers(1).split(',')[node - 1])
            topic.append()
        until(
            lambda: all(len(p['isr']) == 3 for p in status(cluster, 1)['partitions']),
            'not all partitions get three replicas',
        )
        cluster.kill(1)
        topic.append()
        cluster.start(1, alone=True)
        cluster.start_all()
        assert [cluster.loops(n) for n in NODES] == [5, 1, 3]


def test_two_disks_are_lost(folder):
    with sharded(folder, [4, 3, 2]) as cluster:
        cluster.start_all()
        topic = Spread(cluster)
        in_sync(cluster)
        cluster.kill(3)
        topic.append()  # so node 1 has it all
        cluster.kill(2)
        until(
            lambda: command(cluster, 1, 'recover', '--lost', '2,3', '--yes').returncode == 0, 'the recovery is refused'
        )
        for node in 2, 3:
            shutil.rmtree(cluster.path(node, 'data'))
            cluster.start(node)
            change(cluster, 1, 'replace-node', str(node))
        cluster.start_all()
        in_sync(cluster)
        for p in topic.PARTITIONS:
            assert at_leader(cluster, topic.NAME, p, lambda c, p=p: read_all(c, topic.NAME, p)) == topic.values(p)


def test_a_stored_cluster_without_shards_has_them_at_once(folder):
    """That also holds for a node that joins with an empty disk."""
    unpack('directory-20.txt', folder)
    with sharded(folder, [4], SMALL, more=[4]) as cluster:
        cluster.start_all()
        cluster.start(4)
        change(cluster, 1, 'add-node', '4')
        in_sync(cluster)

        assert [cluster.loops(node) for node in cluster.processes] == [5] * 4
        Spread(cluster).append()
