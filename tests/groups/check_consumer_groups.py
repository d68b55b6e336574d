"""Consumer groups (KIP-848) where they differ from Kafka's, or need a restart. tests/diff/Consumers.java has the rest."""

from lib import Daemon, messages, raw, security, until
from lib.consumer_groups import Member, ask, describe

ILLEGAL_GENERATION, UNSUPPORTED_VERSION, INVALID_REQUEST, INVALID_REGULAR_EXPRESSION = 22, 35, 42, 128
ONE = '--offsets-topic-num-partitions=1'


def first_member(broker):
    assert raw.Connection(broker.kafka).create_topic('t', 2, replication=-1) == 0
    a = Member(broker.kafka, 'g', 'a', 't', ServerAssignor='range')
    until(lambda: a.partitions() == [0, 1])
    return a


def test_a_hand_over_outlives_a_kill(d):
    with Daemon(d, ONE) as broker:
        a, b = first_member(broker), Member(broker.kafka, 'g', 'b', 't')
        assert [m.heartbeat()['HeartbeatIntervalMs'] for m in (b, a)] == [100, 1000]
        broker.kill()
        broker.start()
        a.address = b.address = broker.kafka
        assert b.partitions() == [] and describe(broker.kafka, 'g')['GroupState'] == b'Reconciling'
        assert (
            a.partitions() == [0] and b.partitions() == [1] and describe(broker.kafka, 'g')['GroupState'] == b'Stable'
        )


def test_a_member_keeps_its_lowest_partitions(d):
    with Daemon(d, ONE) as broker:
        assert raw.Connection(broker.kafka).create_topic('t', 6, replication=-1) == 0
        members = []
        for name, expected in zip('abc', ([[0, 1, 2, 3, 4, 5]], [[0, 1, 2], [3, 4, 5]], [[0, 1], [3, 4], [2, 5]])):
            members.append(Member(broker.kafka, 'g', name, 't'))
            until(lambda: [m.partitions() for m in members] == expected, lambda: str([m.partitions() for m in members]))


def test_a_former_owner_commits_nothing_in_a_transaction(d):
    with Daemon(d, ONE, '--transaction-state-log-num-partitions=1') as broker:
        a, c = first_member(broker), raw.Connection(broker.kafka)
        epoch = a.fields['MemberEpoch']
        assert Member(broker.kafka, 'g', 'b', 't').partitions() == [] and a.partitions() == a.partitions() == [0]
        until(lambda: messages.call(c, 'FindCoordinator', 1, Key='x', KeyType=1)['ErrorCode'] == 0)
        producer = until(
            lambda: (
                (p := messages.call(c, 'InitProducerId', 1, TransactionalId='x', TransactionTimeoutMs=600000))[
                    'ErrorCode'
                ]
                == 0
                and p
            )
        )

        def commit(partition):
            answer = ask(
                broker.kafka,
                'g',
                'TxnOffsetCommit',
                5,
                **producer,
                TransactionalId='x',
                GroupId='g',
                MemberId='a',
                GenerationIdOrMemberEpoch=epoch,
                Topics=[{'Name': 't', 'Partitions': [{'PartitionIndex': partition}]}],
            )
            return answer['Topics'][0]['Partitions'][0]['ErrorCode']

        until(lambda: commit(0) == 0)
        assert commit(1) == ILLEGAL_GENERATION


def test_expressions_and_limits(d):
    with Daemon(d, ONE) as broker:
        a, c = Member(broker.kafka, 'g', 'a', SubscribedTopicRegex='log-.*'), raw.Connection(broker.kafka)
        assert (
            a.partitions() == []
            and c.create_topic('catalog-1', 2, replication=-1) == c.create_topic('log-1', replication=-1) == 0
        )
        until(lambda: a.partitions() == [0])
        assert a.heartbeat(SubscribedTopicRegex='x' * 1025)['ErrorCode'] == INVALID_REGULAR_EXPRESSION
        assert a.heartbeat(SubscribedTopicNames=[f'topic-{n}' for n in range(10001)])['ErrorCode'] == INVALID_REQUEST
        assert a.partitions() == [0]
        off = {'Feature': 'group.version', 'MaxVersionLevel': 0, 'UpgradeType': 2}
        assert messages.call(c, 'UpdateFeatures', 2, FeatureUpdates=[off])['ErrorCode'] == 0
        until(lambda: a.heartbeat()['ErrorCode'] == UNSUPPORTED_VERSION)


def test_users_with_different_rights_share_an_expression(d):
    def topics(member):
        member.partitions()
        return len(member.fields['TopicPartitions'])

    def settled():
        assert topics(b) <= 1, 'a member gets a topic that it may not describe'
        return (
            topics(a),
            topics(b),
            ask(broker.kafka, 'g', 'ConsumerGroupDescribe', 1, 'alice', GroupIds=['g'])['GroupState'],
        ) == (1, 1, b'Stable')

    with Daemon(
        d,
        ONE,
        '--sasl-users=alice:secret,bob:secret',
        '--super-users=User:alice',
        f'--authorizer-class-name={security.AUTHORIZER}',
    ) as broker:
        c = security.connect(broker.kafka, 'alice')
        assert c.create_topic('log-open', 2, replication=-1) == c.create_topic('log-secret', 2, replication=-1) == 0
        security.allow(c, 'bob', 'READ', 'group', 'g')
        security.allow(c, 'bob', 'READ', 'topic', 'log-open')
        a, b = (
            Member(broker.kafka, 'g', user, user=user, SubscribedTopicRegex='log-.*', ServerAssignor='range')
            for user in ('alice', 'bob')
        )
        until(lambda: topics(a) == 2)
        until(lambda: b.heartbeat()['ErrorCode'] == 0, 'the coordinator does not learn of the ACL')
        until(settled, transient=())
        assert b.heartbeat(MemberEpoch=-1)['ErrorCode'] == 0
        until(lambda: topics(a) == 2, 'the rights of a former member still count')
