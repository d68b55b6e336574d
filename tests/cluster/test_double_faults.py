"""A disk is lost, forgets or fills up while something else is wrong too."""

import contextlib
import os
import pathlib
import re
import shutil
import struct

import pytest

from lib import NODES, Cluster, messages, raw, until
from lib.copies import connection
from lib.known import soon
from lib.leaders import TOPIC_EXISTS, at_leader, create, create_on, partitions, read_all
from lib.marked import append, holders
from lib.members import KEY, change, command, whole
from lib.waiting import NotYet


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
        assert re.search(
            'topic t gives up its records at offsets 1 to 1, .* may have been acknowledged', cluster.log(1)
        )


def test_nodes_explain_a_restart_beside_unwritable_disks(d):
    def serves(node):
        with contextlib.suppress(NotYet), contextlib.closing(raw.Connection(cluster.address_of(node))) as c:
            return b'kept' in read_all(c, 't', 0)

    def refusal_naming(node, full):
        done = command(cluster, node, 'may-stop')
        return f'first free disk space on node {full[0]}, node {full[1]}' in done.stdout + done.stderr and done

    with contextlib.closing(Cluster(d, relayed=False, options=KEY, disk_faults=True)) as cluster:
        cluster.start_all()
        create(cluster, 't', 1, 3)
        append(cluster, [b'kept'])
        leader = partitions(cluster, 1, 't')[0][0]
        second, third = (n for n in NODES if n != leader)

        with cluster.disk(leader, 'full'), cluster.disk(second, 'full'):
            assert raw.Connection(cluster.address_of(leader)).produce('t', raw.batch([b'refused']))[0] != 0
            assert serves(leader)
            refusal = until(lambda: refusal_naming(leader, sorted((leader, second))))
            assert refusal.returncode != 0

            cluster.kill(leader)
            cluster.said(third, f'node {leader} is down')
            cluster.start(leader)
            until(
                lambda: re.search(f'topic t without a leader.* free disk space on .*node {second}', cluster.log(third))
            )

        assert read(cluster)[0] == b'kept'
