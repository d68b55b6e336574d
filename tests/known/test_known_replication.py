"""Known bugs of replication. Each test asserts the right behaviour; see chronik-known-issues(7)."""

import contextlib
import os
import pathlib
import shutil
import struct
import sys

import pytest

from lib import NODES, ROOT, Cluster, messages, until
from lib.copies import connection
from lib.known import known, soon
from lib.leaders import TOPIC_EXISTS, at_leader, create_on, partitions, read_all
from lib.marked import append, holders
from lib.members import KEY, change, whole

sys.path.append(f'{ROOT}/tests/cluster')
from mixed import RELEASED, Mixed


def leader(cluster, node):
    return partitions(cluster, node, 't')[0][0]


def read(cluster):
    return at_leader(cluster, 't', 0, lambda c: read_all(c, 't', 0))


@contextlib.contextmanager
def with_topic(folder, replicas, **more):
    with contextlib.closing(Cluster(folder, relayed=False, options=KEY, **more)) as cluster:
        cluster.start_all()
        until(lambda: create_on(cluster, 't', replicas, 30000) in (0, TOPIC_EXISTS))
        append(cluster, [b'common'])
        until(lambda: all(holders(cluster.path(n, 'data'), 'wal/*.wal', b'common') for n in replicas))
        until(lambda: leader(cluster, replicas[0]) == replicas[0])
        yield cluster


def restart_with(cluster, *nodes):
    cluster.kill(*cluster.processes)
    for n in nodes:
        cluster.start(n)
    until(lambda: all(map(cluster.ready, nodes)))
    read(cluster)


def diverge(cluster):
    """Node 3 acknowledges a record with node 1, forgets it, and acknowledges another with node 2. Returns their terms."""
    data, older, terms = cluster.path(3, 'data'), cluster.path(3, 'older'), []
    cluster.kill(*NODES)
    os.rename(data, older)

    for node, value in (1, b'lost'), (2, b'kept'):
        cluster.kill(*cluster.processes)
        shutil.rmtree(data, ignore_errors=True)
        shutil.copytree(older, data)
        restart_with(cluster, node, 3)
        append(cluster, [value], first=1)
        batch = until(lambda: at_leader(cluster, 't', 0, lambda c: c.fetch('t', 1)[2]))
        terms += struct.unpack_from('>i', batch, 12)
    return terms


def read_node_1(cluster):
    cluster.start_all()
    until(lambda: whole(cluster, 1, list(NODES)) and leader(cluster, 1) == 1)
    return read(cluster)


@known('a replica in a joint configuration does not go on alone')
def test_a_pair_survives_a_loss_during_its_move(d):
    move = [{'Name': 't', 'Partitions': [{'PartitionIndex': 0, 'Replicas': [1]}]}]
    joint = bytes([1, 2, 1, 0]) + struct.pack('<i', 1)  # replica/config.c: two old voters, and one new
    with with_topic(d, [1, 2], disk_faults=True) as cluster:
        with cluster.disk(2, 'hung'), connection(cluster, 1) as c:
            until(
                lambda: (
                    messages.call(c, 'AlterPartitionReassignments', 0, TimeoutMs=2000, Topics=move)['ErrorCode'] == 0
                )
            )
            until(lambda: holders(cluster.path(1, 'data'), 'wal/*.wal', joint))
            cluster.kill(2)
        until(lambda: leader(cluster, 1) == -1)

        shutil.rmtree(cluster.path(2, 'data'))
        cluster.start(2)
        change(cluster, 1, 'replace-node', '2', '--accept-loss')
        cluster.start_all()
        assert soon(lambda: leader(cluster, 1) == 1, 30) and read(cluster) == [b'common']


@known('a replica keeps the tags of 32 terms')
def test_a_diverged_replica_is_noticed_after_many_elections(d):
    for attempt in range(10):  # A split vote gives the records different terms.
        os.mkdir(f'{d}/{attempt}')
        with with_topic(f'{d}/{attempt}', [1, 2, 3]) as cluster:
            lost_term, kept_term = diverge(cluster)
            if lost_term != kept_term:
                continue

            for _ in range(33):
                restart_with(cluster, 2, 3)
            cluster.start(1)
            assert soon(lambda: 'has diverged' in cluster.log(1)) or read_node_1(cluster) == [b'common', b'kept']
            return
    pytest.fail('no term was used twice')


@known('the commit index is written down only once a second')
def test_a_node_reports_the_loss_of_its_last_second(d):
    with with_topic(d, [1, 2, 3]) as cluster:
        data, older = cluster.path(3, 'data'), cluster.path(3, 'older')
        cluster.kill(2)
        cluster.pause(3)
        shutil.copytree(data, older)
        cluster.resume(3)

        # Node 1 dies before it writes its next note.
        note = pathlib.Path(cluster.path(1, 'data/wal/synced'))
        before = until(note.read_bytes)
        append(cluster, [b'lost'], first=1)
        cluster.kill(1, 3)
        note.write_bytes(before)

        shutil.rmtree(data)
        os.rename(older, data)
        restart_with(cluster, 2, 3)
        append(cluster, [b'kept'], first=1)
        assert b'lost' in read_node_1(cluster) or 'topic t gives up' in cluster.log(1)


@known("the first leader founds the cluster at its own release's level")
def test_a_cluster_is_founded_from_mixed_releases(d):
    for attempt in range(10):  # The older node may win the first election.
        os.mkdir(f'{d}/{attempt}')
        with contextlib.closing(Mixed(f'{d}/{attempt}', release=RELEASED)) as cluster:
            cluster.earlier = {3}
            for n in NODES:
                cluster.start(n)
            until(lambda: cluster.ready(1) and cluster.ready(2))
            assert soon(lambda: cluster.ready(3), 20)
