#!/usr/bin/env python3
"""Streams groups by hand: a stored directory, changes of topics and topologies, and limits.

tests/groups/test_streams_state.py make DIR   fills the data directory of streams-groups.txt; tests/unit/dump_directory DIR writes it as text"""

import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(f'{HERE}/..')
from lib import Daemon, main, messages, raw, until
from lib.consumer_groups import ask
from lib.unpacked import SMALL, unpack

OPTIONS = [*SMALL, '--group-streams-initial-rebalance-delay-ms=0', '--group-streams-num-standby-replicas=1']
INVALID_REQUEST, INVALID_TOPOLOGY = 42, 130
PLAIN = {'SubtopologyId': '0', 'SourceTopics': ['t']}
STATEFUL = {
    **PLAIN,
    'StateChangelogTopics': [{'Name': 'log', 'TopicConfigs': [{'Key': 'cleanup.policy', 'Value': 'compact'}]}],
}


def beat(b, member, epoch, *active, **fields):
    return ask(
        b.kafka,
        'app',
        'StreamsGroupHeartbeat',
        1,
        GroupId='app',
        MemberId=member,
        MemberEpoch=epoch,
        StandbyTasks=[],
        WarmupTasks=[],
        ActiveTasks=[{'SubtopologyId': '0', 'Partitions': active}] if active else [],
        **fields,
    )


def join(b, member, *subtopologies, timeout_ms=300000):
    return beat(
        b,
        member,
        0,
        RebalanceTimeoutMs=timeout_ms,
        ProcessId=member,
        UserEndpoint={'Host': member, 'Port': 1},
        Topology={'Subtopologies': subtopologies},
    )


def tasks(answer):
    return [[p for s in answer[role] for p in s['Partitions']] for role in ('ActiveTasks', 'StandbyTasks')]


def status(answer):
    return b' '.join(s['StatusDetail'] for s in answer['Status']).decode()


def begin(b, topology, **more):
    """Member a gets both tasks. Returns its epoch."""
    assert raw.Connection(b.kafka).create_topic('t', 2) == 0
    until(lambda: tasks(join(b, 'a', topology, **more)) == [[0, 1], []])
    return join(b, 'a', topology, **more)['MemberEpoch']


def make(d):
    """Member a has to give task 1 up, and b waits for it."""
    with Daemon(d, *OPTIONS) as b:
        epoch = begin(b, STATEFUL)
        assert tasks(join(b, 'b', STATEFUL)) == [[], [0]] and tasks(beat(b, 'a', epoch, 0, 1)) == [[0], []]


def test_a_stored_group_goes_on(d):
    unpack('streams-groups.txt', d)
    with Daemon(d, *OPTIONS) as b:
        group = ask(b.kafka, 'app', 'StreamsGroupDescribe', 1, GroupIds=['app'])
        epoch = group['GroupEpoch']
        assert group['GroupState'] == b'Reconciling' and tasks(beat(b, 'b', epoch)) == [[], [0]]
        assert tasks(beat(b, 'a', epoch - 1, 0)) == [[0], [1]]
        answer = join(b, 'b', STATEFUL)
        assert tasks(answer) == [[1], [0]] and answer['MemberEpoch'] == epoch
        assert {
            e['UserEndpoint']['Host']: e['ActivePartitions'][0]['Partitions']
            for e in answer['PartitionsByUserEndpoint']
        } == {b'a': [0], b'b': [1]}


def test_topics_and_topologies_change(d):
    with Daemon(d, *OPTIONS) as b:
        epoch, c = begin(b, STATEFUL), raw.Connection(b.kafka)
        options = messages.call(
            c,
            'DescribeConfigs',
            4,
            Resources=[{'ResourceType': 2, 'ResourceName': 'log', 'ConfigurationKeys': ['cleanup.policy']}],
        )
        assert options['Results'][0]['Configs'][0]['Value'] == b'compact'
        messages.call(
            c, 'CreatePartitions', 3, Topics=[{'Name': 't', 'Count': 3, 'Assignments': None}], TimeoutMs=30000
        )
        assert 'log has 2 partitions, but needs 3' in status(beat(b, 'a', epoch, 0, 1))
        assert join(b, 'b', PLAIN)['ErrorCode'] == INVALID_REQUEST
        beat(b, 'a', -1)
        assert tasks(join(b, 'b', PLAIN)) == [[0, 1, 2], []]
        beat(b, 'b', -1)
        until(
            lambda: (
                'wide cannot be created'
                in status(
                    join(
                        b,
                        'c',
                        {
                            **PLAIN,
                            'StateChangelogTopics': [
                                {'Name': 'wide', 'TopicConfigs': [{'Key': 'no.such', 'Value': ''}]}
                            ],
                        },
                    )
                )
            )
        )


def test_a_member_that_keeps_a_task_is_removed(d):
    with Daemon(d, *OPTIONS) as b:
        epoch = begin(b, PLAIN, timeout_ms=200)
        join(b, 'b', PLAIN)
        beat(b, 'a', epoch, 0, 1)
        until(lambda: tasks(join(b, 'b', PLAIN)) == [[0, 1], []])


def test_limits(d):
    with Daemon(d, *OPTIONS) as b:
        for bad in (
            [PLAIN, {**PLAIN, 'SourceTopics': ['u']}],
            [PLAIN, {**PLAIN, 'SubtopologyId': '1'}],
            [{'SubtopologyId': '0'}],
            [{**PLAIN, 'CopartitionGroups': [{'SourceTopics': [1]}]}],
            [{**PLAIN, 'SourceTopics': [f'{n:0240}' for n in range(4500)]}],
            [{'SubtopologyId': str(n), 'SourceTopics': [str(n)]} for n in range(2001)],
        ):
            assert join(b, 'a', *bad)['ErrorCode'] == INVALID_TOPOLOGY
        assert '100001 tasks' in status(
            join(b, 'a', {'SubtopologyId': '0', 'RepartitionSourceTopics': [{'Name': 'r', 'Partitions': 100001}]})
        )


if __name__ == '__main__':
    sys.exit(make(sys.argv[2]) if sys.argv[1:2] == ['make'] else main(globals()))
