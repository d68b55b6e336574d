#!/usr/bin/env python3
"""The data directories of a cluster of each format are opened, read and written on, also with a node absent (lib/FORMATS.md lists the formats).

    tests/cluster/check_directory.py            opens tests/formats/directory-N.txt, each of which has all three nodes' as text
    tests/cluster/check_directory.py make DIR   fills new ones, and ends with SIGKILL; tests/unit/dump_directory DIR writes them as text

directory-4.txt: the founding, topics with three replicas, a group's offsets, another leader after a node's death.
directory-6.txt: the same, and node 1 has got another disk after that.
directory-10.txt: the same, founded with level 2 of the feature `cluster`.
directory-11.txt: the same, and a copy has replaced node 2's damaged metadata.
directory-12.txt: the same, with level 3, so that checkpoints have the tags of terms.
directory-13.txt: the same, and nodes 2 and 3 were lost, and replaced after a recovery.
directory-15.txt: the same, with level 4, so that the nodes have registered their listeners.
directory-16.txt: the same, with level 5, and with the state machine of examples/kv.c, which tests/library/test_machine.py reads.
directory-20.txt: the same, with level 6, and with a consumer group in the middle of a hand-over.
directory-34.txt: the same, with level 10, and with the keys of the nodes."""

import contextlib
import functools
import glob
import os
import shutil
import struct
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, '..'))
from damage import MARK, damage, mark_metadata

from lib import NODES, Cluster, main, raw, until
from lib.consumer_groups import Member, describe
from lib.kept import PARTITIONS, append, check
from lib.kv import KvCluster
from lib.leaders import at_leader, partitions
from lib.losses import LEAP
from lib.members import change, command, status, whole
from lib.routing import Routed
from lib.unpacked import FORMATS, RECORDS, SMALL, unpack
from lib.waiting import check_code

DELETE_RECORDS, ALTER_QUOTAS, OUT_OF_RANGE = 21, 49, 1


def recover(cluster):
    until(lambda: whole(cluster, 1, [1, 2, 3]), 'node 1 does not have everything')
    cluster.kill(2, 3)
    until(lambda: command(cluster, 1, 'recover', '--lost', '2,3', '--yes').returncode == 0, 'the recovery is refused')
    for n in (2, 3):
        shutil.rmtree(cluster.path(n, 'data'))
        cluster.start(n)
        change(cluster, 1, 'replace-node', str(n))
    until(
        lambda: cluster.ready(2) and cluster.ready(3) and whole(cluster, 1, [1, 2, 3]),
        'the new nodes do not get everything',
    )


def add_machine(folder):
    """It gets a snapshot, and commands behind it."""
    cluster = KvCluster(folder, relayed=False, options=SMALL)
    try:
        cluster.start_all()
        for n in range(100):
            cluster.hosts[1].send('put', 'early', n)
        for n in range(10):
            cluster.insist(1, 'put', 'late', n)
        for n in NODES:
            until(
                lambda n=n: cluster.kill(n) or cluster.start_all() or 'restored' in cluster.log(n),
                'no snapshot is restored',
            )
    finally:
        cluster.close()


def add_consumer_group(cluster):
    address = Routed(cluster.address_of(1))
    until(lambda: raw.Connection(address).commit('modern', 'kept', 7) is None, 'no offset is committed')
    a = Member(address, 'modern', 'a', SubscribedTopicRegex='k.pt', InstanceId='i', ServerAssignor='range')
    until(lambda: a.partitions() == [0, 1], 'the expression is not resolved')
    assert Member(address, 'modern', 'b', 'kept').partitions() == [] and a.partitions() == [0]


def check_consumer_group(cluster):
    address = Routed(cluster.address_of(1))
    a, b = sorted(describe(address, 'modern')['Members'], key=lambda m: m['MemberId'])
    assert (a['InstanceId'], a['SubscribedTopicRegex'], a['Assignment']['TopicPartitions'][0]['Partitions']) == (
        b'i',
        b'k.pt',
        [0, 1],
    ), a
    a, b = (
        Member(address, 'modern', m['MemberId'], *m['SubscribedTopicNames'], MemberEpoch=m['MemberEpoch'])
        for m in (a, b)
    )
    assert [b.partitions(), a.partitions(), b.partitions()] == [[], [0], [1]]
    assert until(lambda: raw.Connection(address).committed('modern', 'kept')) == 7


def make(folder):
    cluster = Cluster(folder, relayed=False, options=SMALL)
    try:
        cluster.start_all()
        c = raw.Connection(f'127.0.0.1:{cluster.ports[1][0]}')
        c.create_topic('kept', PARTITIONS, replication=-1)
        c.close()
        append(cluster, 0, RECORDS // 2)
        cluster.kill(1)
        append(cluster, RECORDS // 2, RECORDS // 2)
        cluster.start_all()
        check(cluster, RECORDS)
        cluster.kill(1)
        shutil.rmtree(cluster.path(1, 'data'))
        cluster.start(1)
        change(cluster, 2, 'replace-node', '1')
        until(lambda: cluster.ready(1) and whole(cluster, 2, [1, 2, 3]), 'node 1 does not get what it had')
        mark_metadata(cluster)
        cluster.kill(2)
        damage(cluster, 2, MARK.encode())
        cluster.start_all()
        check(cluster, RECORDS)
        recover(cluster)
        cluster.kill(*NODES)
        assert 'the metadata is repaired' in cluster.log(2)
    finally:
        cluster.close()
    add_machine(folder)
    with contextlib.closing(Cluster(folder, relayed=False, options=SMALL)) as cluster:
        cluster.start_all()
        add_consumer_group(cluster)
        cluster.kill(*NODES)
    for n in NODES:
        for what in ('ready', 'log'):
            os.unlink(cluster.path(n, what))


def quota_error(cluster):
    entity = struct.pack('>i', 1) + raw.string('user') + raw.string('bob')
    rate = struct.pack('>i', 1) + raw.string('producer_byte_rate') + struct.pack('>db', 1e6, 0)
    answer = raw.Connection(f'127.0.0.1:{cluster.ports[1][0]}').request(
        ALTER_QUOTAS, 0, struct.pack('>i', 1) + entity + rate + b'\0'
    )
    return struct.unpack_from('>h', answer, 8)[0]


def delete_records(cluster):
    """They stay deleted under the next leader, though nothing has ever expired in this cluster."""

    def delete(c):
        answer = c.request(
            DELETE_RECORDS, 0, struct.pack('>i', 1) + raw.string('kept') + struct.pack('>iiqi', 1, 0, 7, 30000)
        )
        start, error = struct.unpack('>qh', answer[-10:])
        check_code(error, 'DeleteRecords')
        assert start == 7

    at_leader(cluster, 'kept', 0, delete)
    cluster.kill(until(lambda: max(0, partitions(cluster, 1, 'kept')[0][0]), 'nobody leads'))
    until(
        lambda: at_leader(cluster, 'kept', 0, lambda c: c.fetch('kept', 6)[0]) == OUT_OF_RANGE,
        'deleted records are back',
    )


def left_out(text):
    return LEAP * text.endswith(('-13.txt', '-15.txt', '-16.txt', '-20.txt', '-34.txt'))


def trial(text, folder):
    unpack(text, folder)
    cluster = Cluster(folder, relayed=False, options=[*SMALL, '--debug-cluster-keys'])
    try:
        cluster.start_all()
        if text.endswith(('-20.txt', '-34.txt')):
            check_consumer_group(cluster)
        check(cluster, RECORDS)
        append(cluster, RECORDS, 3, left_out=left_out(text))
        until(lambda: quota_error(cluster) == 0, 'no quota is taken')
        assert status(cluster, 1)['upgrade_due'] != text.endswith('-34.txt')
        change(cluster, 1, 'upgrade')
        until(lambda: all(node.get('key') for node in status(cluster, 3)['nodes']), 'the keys are not recorded')
        until(
            lambda: 'nothing has changed' in command(cluster, 2, 'upgrade').stdout, 'a needless upgrade claims a change'
        )
        cluster.kill(*NODES)
        cluster.start_all()
        check(cluster, RECORDS + 3)
        delete_records(cluster)
    finally:
        cluster.close()


def trial_without_a_node(text, folder):
    """The level rises with a majority. The absent node follows when it is back."""
    unpack(text, folder)
    with contextlib.closing(Cluster(folder, relayed=False, options=SMALL)) as cluster:
        absent = 2 + texts.index(text) % 2
        present = [n for n in NODES if n != absent]
        for n in present:
            cluster.start(n)
        until(lambda: all(cluster.ready(n) for n in present), 'the majority does not get ready')

        check(cluster, RECORDS)
        append(cluster, RECORDS, 3, left_out=left_out(text))
        until(lambda: quota_error(cluster) == 0, 'no quota is taken')

        cluster.start_all()
        until(lambda: whole(cluster, absent, list(NODES)), 'the absent node does not catch up')
        check(cluster, RECORDS + 3)


texts = sorted(glob.glob('directory-*.txt', root_dir=FORMATS))
assert texts, 'there are no stored directories'
for stored in texts:
    name = f'test_{stored[:-4].replace("-", "_")}'
    globals()[name] = functools.partial(trial, stored)
    globals()[f'{name}_without_a_node'] = functools.partial(trial_without_a_node, stored)


if __name__ == '__main__':
    sys.exit(make(sys.argv[2]) if sys.argv[1:2] == ['make'] else main(globals()))
