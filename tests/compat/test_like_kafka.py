"""Behaviour that Apache Kafka's own tests expect, without Java and in seconds."""

import struct
import sys
from pathlib import Path

import pytest

from lib import CHRONIKD, Daemon, options, queues, raw, until
from lib.consumer_groups import ask
from lib.messages import call
from lib.options import BROKER, GROUP, INVALID_REQUEST, TOPIC

INCONSISTENT_GROUP_PROTOCOL, ILLEGAL_SASL_STATE, UNSUPPORTED_VERSION, INVALID_UPDATE_VERSION = 23, 34, 35, 95
UPGRADE, DOWNGRADE = 1, 2
RELEASE = 2
LONG_MAX = float(2**63)


@pytest.fixture
def c(d):
    with Daemon(d) as broker:
        yield raw.Connection(broker.kafka)


def set_feature(c, name, level, change):
    update = {'Feature': name, 'MaxVersionLevel': level, 'UpgradeType': change}
    return call(c, 'UpdateFeatures', 1, TimeoutMs=30000, FeatureUpdates=[update])


def test_metadata_version_is_that_of_kafka_4_4(c):
    response = bytes(c.request(raw.API_VERSIONS, 3, b'\0\2a\2b\0'))
    assert response.count(b'metadata.version' + struct.pack('>hh', 33, 33)) == 2, 'supported and finalized'

    same = set_feature(c, 'metadata.version', 33, UPGRADE)
    assert same['ErrorCode'] == 0 and [result['Feature'] for result in same['Results']] == [b'metadata.version']
    for level, change in (34, UPGRADE), (32, DOWNGRADE), (0, DOWNGRADE):
        assert set_feature(c, 'metadata.version', level, change)['ErrorCode'] == INVALID_UPDATE_VERSION


@pytest.mark.parametrize(
    ('feature', 'api', 'version'),
    [
        ('group.version', 'ConsumerGroupHeartbeat', 1),
        ('share.version', 'ShareGroupHeartbeat', 1),
        ('share.version', 'ShareFetch', 2),
        ('share.version', 'ShareAcknowledge', 2),
        ('streams.version', 'StreamsGroupHeartbeat', 0),
    ],
)
def test_a_protocol_that_is_off_is_refused_before_other_checks(c, feature, api, version):
    assert call(c, api, version)['ErrorCode'] not in (0, UNSUPPORTED_VERSION)
    assert set_feature(c, feature, 0, DOWNGRADE)['ErrorCode'] == 0
    assert call(c, api, version)['ErrorCode'] == UNSUPPORTED_VERSION


@pytest.mark.parametrize(
    ('kind', 'name', 'option'),
    [
        (BROKER, '1', 'leader.replication.throttled.rate'),
        (BROKER, '1', 'follower.replication.throttled.rate'),
        (BROKER, '1', 'replica.alter.log.dirs.io.max.bytes.per.second'),
        (GROUP, 'g', 'streams.task.offset.interval.ms'),
        (TOPIC, 't', 'internal.segment.bytes'),
    ],
)
def test_some_options_are_listed_only_while_they_are_set(c, kind, name, option):
    assert c.create_topic('t') == 0 and option not in options.values(c, kind, name)
    for value in '20000', None:
        assert options.alter(c, kind, name, {option: value}) == (0, '')
        assert options.values(c, kind, name).get(option) == value


def test_a_truststores_type_needs_its_listener(c):
    code, text = options.alter(c, BROKER, '1', {'ssl.truststore.type': 'JKS'})
    assert code == INVALID_REQUEST and 'listener.name.' in text
    assert options.alter(c, BROKER, '1', {'listener.name.a.ssl.truststore.type': 'JKS'}) == (0, '')


def test_the_highest_quotas_mean_no_limit(d):
    def alter(key, value):
        entry = {'Entity': [{'EntityType': 'client-id', 'EntityName': None}], 'Ops': [{'Key': key, 'Value': value}]}
        return call(c, 'AlterClientQuotas', 1, Entries=[entry])['Entries'][0]['ErrorCode']

    with Daemon(d) as broker:
        c = raw.Connection(broker.kafka)
        assert alter('producer_byte_rate', 1.1 * 3000) == 0 and alter('producer_byte_rate', 1.1) == INVALID_REQUEST
        assert alter('producer_byte_rate', LONG_MAX) == alter('request_percentage', sys.float_info.max) == 0
        assert alter('consumer_byte_rate', 2 * LONG_MAX) == alter('request_percentage', float('inf')) == INVALID_REQUEST

        broker.kill()
        broker.start()
        c = raw.Connection(broker.kafka)
        (entry,) = call(c, 'DescribeClientQuotas', 1)['Entries']
        assert [value['Value'] for value in entry['Values']] == [LONG_MAX] * 2
        assert c.create_topic('t') == 0 and c.produce('t', raw.batch([b'x'])) == (0, 0)


def test_transactional_ids_expire_at_the_configured_check(d):
    def ids():
        return [row['TransactionalId'] for row in call(c, 'ListTransactions', 0)['TransactionStates']]

    interval = '--transaction-remove-expired-transaction-cleanup-interval-ms'
    with Daemon(d, '--transactional-id-expiration-ms', '2000', interval, '100') as broker:
        c = raw.Connection(broker.kafka)
        until(lambda: call(c, 'FindCoordinator', 2, Key='x', KeyType=1)['ErrorCode'] == 0)
        until(lambda: call(c, 'InitProducerId', 1, TransactionalId='x', TransactionTimeoutMs=1000)['ErrorCode'] == 0)
        assert ids() == [b'x']
        until(lambda: not ids(), 'the id stays')


def test_failing_records_come_in_halves(d):
    with Daemon(d) as broker:
        queue = queues.Queue(broker.kafka)
        queue.add(3, 5)
        member = queues.Member(queue)
        for size in 8, 8, 8, 4, 1, 1, 1, 1, 4, 1, 1, 1, 1:
            got = until(lambda: member.fetch(MaxWaitMs=100, ShareAcquireMode=0))
            assert len(got) == size and member.ack((min(got), max(got), RELEASE)) == 0


def test_a_refused_join_of_a_consumer_group_has_no_member_id(d):
    with Daemon(d) as broker:
        joins = {'MemberId': 'new', 'RebalanceTimeoutMs': 9000, 'SubscribedTopicNames': ['t'], 'TopicPartitions': []}
        assert ask(broker.kafka, 'g', 'ConsumerGroupHeartbeat', 1, GroupId='g', **joins)['ErrorCode'] == 0

        joins = {'MemberId': 'old', 'SessionTimeoutMs': 9000, 'ProtocolType': 'connect', 'Protocols': [{'Name': 'p'}]}
        refusal = ask(broker.kafka, 'g', 'JoinGroup', 5, GroupId='g', **joins)
        assert (refusal['ErrorCode'], refusal['MemberId']) == (INCONSISTENT_GROUP_PROTOCOL, b'')


def test_api_versions_within_a_login_ends_the_connection(d):
    with Daemon(d, '--kafka-protocol', 'SASL_PLAINTEXT', '--sasl-users', 'ann:secret') as broker:
        c = raw.Connection(broker.kafka)
        assert call(c, 'ApiVersions', 0)['ErrorCode'] == 0
        assert call(c, 'SaslHandshake', 1, Mechanism='PLAIN')['ErrorCode'] == 0
        assert call(c, 'ApiVersions', 0)['ErrorCode'] == ILLEGAL_SASL_STATE
        with pytest.raises(OSError):
            call(c, 'SaslAuthenticate', 1, AuthBytes='\0ann\0secret')


@pytest.mark.parametrize('host', ['localhost', '127.0.0.1'])
@pytest.mark.parametrize('in_file', [True, False])
def test_a_single_node_advertises_the_host_of_its_listener(d, host, in_file):
    listeners, file = f'PLAINTEXT://{host}:0', Path(d, 'server.properties')
    file.write_text(f'listeners={listeners}\n')
    given = ['--config', str(file)] if in_file else ['--listeners', listeners]

    with Daemon(d, command=[CHRONIKD, 'start', '--data-dir', f'{d}/data', '--http-enable=false', *given]) as broker:
        port = broker.kafka.rpartition(':')[2]
        assert raw.Connection(f'127.0.0.1:{port}').metadata()[0] == {1: f'{host}:{port}'}
