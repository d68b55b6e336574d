#!/usr/bin/env python3
"""Share groups and their options on three nodes that die, and in a stored directory.

tests/groups/test_share_groups.py make DIR   fills the data directory of share-groups.txt; tests/unit/dump_directory DIR writes it as text"""

import contextlib
import itertools
import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(f'{HERE}/..')
from lib import NODES, OPTIONS, Cluster, Daemon, leaders, main, messages, raw, until
from lib.unpacked import SMALL, unpack
from lib.waiting import check_code

GROUP_OPTIONS, LIMIT = 32, 'share.delivery.count.limit'
UNKNOWN_MEMBER_ID, UNSUPPORTED_VERSION, GROUP_ID_NOT_FOUND = 25, 35, 69
FEW = ['--share-coordinator-state-topic-num-partitions', '3']


def ask(address, api, version, **request):
    with contextlib.closing(raw.Connection(address)) as c:
        return messages.call(c, api, version, **request)


def ask_coordinator(address, api, version, **request):
    found = ask(address, 'FindCoordinator', 3, Key='queue')
    check_code(found['ErrorCode'], found)
    return ask(f'127.0.0.1:{found["Port"]}', api, version, **request)


def set_limit(address, group, value):
    resource = {'ResourceType': GROUP_OPTIONS, 'ResourceName': group, 'Configs': [{'Name': LIMIT, 'Value': value}]}
    return ask(address, 'IncrementalAlterConfigs', 1, Resources=[resource])['Responses'][0]


def limit(address, group):
    resource = {'ResourceType': GROUP_OPTIONS, 'ResourceName': group, 'ConfigurationKeys': [LIMIT]}
    return int(ask(address, 'DescribeConfigs', 4, Resources=[resource])['Results'][0]['Configs'][0]['Value'])


def beat(address, epoch, topic='t'):
    return ask_coordinator(
        address,
        'ShareGroupHeartbeat',
        1,
        GroupId='queue',
        MemberId='m',
        MemberEpoch=epoch,
        SubscribedTopicNames=[topic],
    )


def join(address, partitions, topic='t'):
    """Returns the member's epoch."""

    def assigned():
        answer = beat(address, 0, topic)
        check_code(answer['ErrorCode'], answer)
        return (
            sum(len(t['Partitions']) for t in answer['Assignment']['TopicPartitions']) >= partitions
            and answer['MemberEpoch']
        )

    return until(assigned)


def reset(address, starts):
    topics = [
        {
            'TopicName': 't',
            'Partitions': [{'PartitionIndex': p, 'StartOffset': start} for p, start in enumerate(starts)],
        }
    ]

    def done():
        answer = ask_coordinator(address, 'AlterShareGroupOffsets', 0, GroupId='queue', Topics=topics)
        return answer['ErrorCode'] == 0 and not any(p['ErrorCode'] for p in answer['Responses'][0]['Partitions'])

    until(done)


def offsets(address):
    """Each partition's start and lag, from the first answer without an error."""

    def described():
        (group,) = ask_coordinator(
            address, 'DescribeShareGroupOffsets', 1, Groups=[{'GroupId': 'queue', 'Topics': None}]
        )['Groups']
        partitions = [p for t in group['Topics'] for p in t['Partitions']]
        for x in group, *partitions:
            check_code(x['ErrorCode'], group)
        return [[(p['StartOffset'], p['Lag']) for p in partitions]]

    return until(described)[0]


def test_a_group_outlives_each_node(d):
    with contextlib.closing(Cluster(d, False, [*OPTIONS, *FEW, '--offsets-topic-num-partitions', '1'])) as cluster:
        cluster.start_all()
        leaders.create(cluster, 't', 20, -1)
        until(lambda: leaders.at_leader(cluster, 't', 0, lambda c: c.produce('t', raw.batch([b'x'] * 10)))[0] == 0)
        end = len(leaders.at_leader(cluster, 't', 0, lambda c: leaders.read_all(c, 't', 0)))
        for n in NODES:
            here, other = cluster.address_of(n), cluster.address_of(n % 3 + 1)
            until(lambda here=here, n=n: set_limit(here, 'queue', str(n + 1))['ErrorCode'] == 0)
            reset(here, [n] * 20)
            epoch = join(here, 20)
            cluster.kill(n)
            assert offsets(other) == [(n, end - n)] + [(n, 0)] * 19
            until(
                lambda other=other, epoch=epoch, n=n: (
                    beat(other, epoch)['MemberEpoch'] == epoch and limit(other, 'queue') == n + 1
                )
            )
            until(lambda other=other: beat(other, -1)['ErrorCode'] in (0, UNKNOWN_MEMBER_ID))
            cluster.start(n)
        until(
            lambda: (
                ask_coordinator(other, 'DeleteGroups', 2, GroupsNames=['queue'])['Results'][0]['ErrorCode']
                in (0, GROUP_ID_NOT_FOUND)
            )
        )
        assert offsets(other) == [] and limit(other, 'queue') == 4
        join(other, 20)
        assert offsets(other) == [(-1, -1)] * 20


def test_a_stored_cluster_of_a_low_level_has_them(d):
    unpack('directory-15.txt', d)
    with contextlib.closing(Cluster(d, False, [*SMALL, *FEW])) as cluster:
        cluster.start_all()
        address = cluster.address_of(1)
        until(lambda: set_limit(address, 'kept', '3')['ErrorCode'] == 0)
        join(address, 1, 'kept')


def test_more_partitions_than_one_round_of_orders(d):
    with Daemon(d, *FEW) as b:
        assert raw.Connection(b.kafka).create_topic('t', 4200) == 0
        reset(b.kafka, range(4200))
        assert offsets(b.kafka) == [(p, 0) for p in range(4200)]


def take(c, topic_id, epochs):
    """Returns the first and last offset, and the delivery count, of each range that a fetch of partition 0 acquires."""

    def fetch():
        answer = messages.call(
            c,
            'ShareFetch',
            1,
            GroupId='queue',
            MemberId='m',
            ShareSessionEpoch=next(epochs),
            MaxWaitMs=500,
            MaxBytes=1 << 20,
            MaxRecords=100,
            BatchSize=100,
            Topics=[{'TopicId': topic_id, 'Partitions': [{'PartitionIndex': 0}]}],
        )
        return [tuple(r.values()) for t in answer['Responses'] for r in t['Partitions'][0]['AcquiredRecords']]

    return until(fetch)


def make(d):
    """Offsets 3, 6 and 7 are released; the others from 2 on are accepted or rejected."""
    with Daemon(d, *SMALL, *FEW) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', 2, configs=[('retention.ms', '-1')]) == 0 and c.produce(
            't', raw.batch([b'x'] * 10)
        ) == (0, 0)
        assert set_limit(b.kafka, 'queue', '7')['ErrorCode'] == 0
        reset(b.kafka, [2])
        topic_id, epochs = (
            beat(b.kafka, join(b.kafka, 2))['Assignment']['TopicPartitions'][0]['TopicId'],
            itertools.count(),
        )
        assert take(c, topic_id, epochs) == [(2, 9, 1)]
        batches = [{'FirstOffset': 2, 'LastOffset': 9, 'AcknowledgeTypes': [1, 2, 1, 3, 2, 2, 1, 1]}]
        messages.call(
            c,
            'ShareAcknowledge',
            1,
            GroupId='queue',
            MemberId='m',
            ShareSessionEpoch=-1,
            Topics=[{'TopicId': topic_id, 'Partitions': [{'PartitionIndex': 0, 'AcknowledgementBatches': batches}]}],
        )


def test_a_stored_group_goes_on(d):
    unpack('share-groups.txt', d)
    with Daemon(d, *SMALL) as b:
        assert limit(b.kafka, 'queue') == 7 and offsets(b.kafka) == [(3, 3), (-1, -1)]
        (member,) = ask(b.kafka, 'ShareGroupDescribe', 1, GroupIds=['queue'])['Groups'][0]['Members']
        (topic,) = beat(b.kafka, member['MemberEpoch'])['Assignment']['TopicPartitions']
        assert topic['Partitions'] == [0, 1]
        assert take(raw.Connection(b.kafka), topic['TopicId'], itertools.count()) == [(3, 3, 2), (6, 7, 2)]
        assert beat(b.kafka, -1)['ErrorCode'] == 0
        reset(b.kafka, [1])
        assert offsets(b.kafka)[0] == (1, 9)


if __name__ == '__main__':
    sys.exit(make(sys.argv[2]) if sys.argv[1:2] == ['make'] else main(globals()))
