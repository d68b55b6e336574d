"""Each field of each request, and each numeric option, gets extreme values, one at a time. The broker goes on, and its data opens again.

Requests come in the order in which clients send them, so that they get past the first checks. A build with UBSan also finds overflows."""

import contextlib
import itertools
import math
import re

import pytest

from lib import Daemon, raw, security, setups, until
from lib.messages import call, schemas
from lib.programs import ROOT

OPTIONS = (
    '--group-initial-rebalance-delay-ms',
    '0',
    '--offsets-topic-num-partitions',
    '1',
    '--transaction-state-log-num-partitions',
    '1',
    '--log-cleaner-backoff-ms',
    '100',
    '--log-retention-check-interval-ms',
    '100',
    '--offsets-retention-check-interval-ms',
    '500',
)
EXTREMES = {
    **{f'int{bits}': [-(2 ** (bits - 1)), -1, 0, 2 ** (bits - 1) - 1] for bits in (8, 16, 32, 64)},
    'bool': [True],
    'uuid': [b''],
    'float64': [math.nan, math.inf, -1, 5e-324, 1e308],
    'bytes': [b'', bytes(70000)],
    'records': [None, b''],
    'string': [None, b'', b'a\0\xff', b'x' * 32767, b'x' * 70000],
}
STORIES = [
    'JoinGroup SyncGroup Heartbeat OffsetCommit OffsetFetch DescribeGroups LeaveGroup OffsetDelete DeleteGroups',
    'InitProducerId AddPartitionsToTxn AddOffsetsToTxn Produce TxnOffsetCommit DescribeTransactions EndTxn',
    'CreateTopics CreatePartitions AlterPartitionReassignments AlterConfigs IncrementalAlterConfigs DeleteRecords DeleteTopics',
    'CreateAcls DescribeAcls DeleteAcls',
    'WriteTxnMarkers DescribeProducers',
    'ConsumerGroupHeartbeat ConsumerGroupDescribe',
]  # each other API is a story of its own
NUMBERS = itertools.count(1)


def usual_values(story, topic_id):
    """By a field's name, or by its parent's name and its own. Each story has its own group, user and producer."""
    n = next(NUMBERS)
    topic = f'topic{n}' if 'CreateTopics' in story else 't'
    values = {
        'Name Topic TopicName TopicNames ResourceName ResourceNameFilter': topic,
        'TopicId': topic_id,
        'ConsumerGroupHeartbeatRequest.MemberId GroupIds GroupId Groups GroupsNames GroupInstanceId TransactionalId TransactionalIds Key CoordinatorKeys EntityName Match': f'n{n}',
        'TimeoutMs timeoutMs SessionTimeoutMs TransactionTimeoutMs MaxBytes PartitionMaxBytes': 10000,
        'ProtocolType': 'consumer',
        'Protocols.Name ProtocolName': 'range',
        'Acks ReplicaId ReplicationFactor': -1,
        'NumPartitions Replicas BrokerIds': 1,
        'Count ResourceType ResourceTypeFilter MaxVersionLevel': 2,
        'ResourcePatternType PatternTypeFilter Operation PermissionType': 3,
        'Configs.Name ConfigurationKeys': 'retention.ms',
        'Configs.Value': '100000',
        'Principal PrincipalFilter': f'User:n{n}',
        'Host HostFilter': '*',
        'EntityType': 'client-id',
        'Ops.Key': 'producer_byte_rate',
        'Ops.Value': 1e9,
        'Markers.ProducerId': 10**9 + n,
        'Deletions.Name': 'nobody',
        'Upsertions.Mechanism Deletions.Mechanism': 1,
        'Iterations': 4096,
        'Salt SaltedPassword': bytes(32),
        'SubscribedTopicNames': 't',
        'Feature': 'transaction.version',
        'ClientSoftwareName ClientSoftwareVersion': 'a',
        'RebalanceTimeoutMs': 100,
    }
    return {name: value for names, value in values.items() for name in names.split()}


def changes_of(struct, version, path=()):
    """Pairs of a field's path and a value. The path of an array ends with '[]', and its value is a length."""
    for f in struct.fields(version):
        yield from (((*path, f.name, '[]'), count) for count in (None, 0, 2) if f.array)
        yield from changes_of(f, version, (*path, f.name))
        yield from (((*path, f.name), value) for value in EXTREMES.get(f.type, ()))


def request_of(struct, version, values, change, path=()):
    request = {}
    for f in struct.fields(version):
        here, default = (*path, f.name), (b'' if f.type == 'string' else 0) if f.array else f.default
        usual = values.get(f'{struct.name}.{f.name}', values.get(f.name.removeprefix('V3AndBelow'), default))
        item = request_of(f, version, values, change, here) if f.members else change.get(here, usual)
        count = change.get((*here, '[]'), 1)
        if here == ('Topics', 'Assignments') and not any(changed[:2] == here for changed in change):
            count = None if struct.members[1].name == 'Count' else 0  # the broker places the partitions
        if (
            here == ('TopicPartitions',)
            and struct.name == 'ConsumerGroupHeartbeatRequest'
            and not any(changed[:1] == here for changed in change)
        ):
            count = 0  # a member joins without partitions
        request[f.name] = item if not f.array else None if count is None else [item] * count
    if struct.name == 'Topics' and request.get('Assignments') and 'NumPartitions' in request:
        request['NumPartitions'] = -1
    return request


def learn(values, answer):
    if answer.get('ErrorCode') == 0:
        values.update(
            {
                name: answer[name]
                for name in ('MemberId', 'GenerationId', 'ProducerId', 'ProducerEpoch')
                if name in answer
            }
        )
        values['GenerationIdOrMemberEpoch'] = values.get('GenerationId', -1)
    if answer.get('ProducerId', -1) >= 0:
        values['Records'] = raw.batch([b'x'], 0x10, (answer['ProducerId'], answer['ProducerEpoch'], 0))


def tell(addresses, story, versions, values, changes):
    """Each node gets each request. A closed connection, or a request that waits, ends the story. Returns the APIs that had no error."""
    served = set()
    with contextlib.suppress(ConnectionError, TimeoutError), contextlib.ExitStack() as stack:
        connections = [
            stack.enter_context(contextlib.closing(raw.Connection(address, timeout=1))) for address in addresses
        ]
        for api in story:
            request = request_of(schemas()[api + 'Request'][2], versions[api], values, changes.get(api, {}))
            for c in connections:
                learn(values, answer := call(c, api, versions[api], **request))
                if not re.search("ErrorCode': [^0]", str(answer)):
                    served.add(api)
    return served


def works(b):
    c = raw.Connection(b.kafka)
    until(lambda: c.produce('t', raw.batch([b'x']))[0] == 0, lambda: b.logged()[-2000:])
    until(lambda: c.commit('last', 't', 1) is None and c.committed('last', 't') == 1)
    assert not re.search('runtime error|passed over', b.logged()), re.findall(
        '.*(?:runtime error|passed over).*', b.logged()
    )
    c.close()


def survives(b):
    works(b)
    b.kill()
    b.start()
    works(b)
    assert b.stop() == 0
    b.start()  # from a checkpoint
    works(b)


def test_fields(d):
    with Daemon(
        d,
        *OPTIONS,
        '--authorizer-class-name',
        security.AUTHORIZER,
        '--super-users',
        'User:ANONYMOUS;User:tester;User:admin',
    ) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', replication=-1) == 0
        works(b)
        until(lambda: call(c, 'FindCoordinator', 1, Key='x', KeyType=1)['ErrorCode'] == 0)
        addresses, topic_id = (
            c.metadata('t')[0].values(),
            call(c, 'Metadata', 12, Topics=[{'Name': 't'}])['Topics'][0]['TopicId'],
        )
        keys = {a['ApiKey']: range(a['MinVersion'], a['MaxVersion'] + 1) for a in call(c, 'ApiVersions', 0)['ApiKeys']}
        offered = {
            name.removesuffix('Request'): keys[key]
            for name, (key, _, _) in schemas().items()
            if name.endswith('Request')
        }
        usual = {
            **{api: versions[-1] for api, versions in offered.items()},
            'AddPartitionsToTxn': 3,
            'DeleteTopics': 5,
            'Produce': 12,
        }
        for story in map(str.split, STORIES):

            def refused():
                return set(story) - tell(addresses, story, usual, usual_values(story, topic_id), {})

            until(lambda: not refused(), lambda: f'with usual values, {refused()} is refused')
        for api, versions in offered.items():
            story, (_, flexible, root) = (
                next((s.split() for s in STORIES if api in s.split()), [api]),
                schemas()[api + 'Request'],
            )
            cases = {
                change: v
                for v in versions
                for change in changes_of(root, v)
                if v in flexible or change[1] != EXTREMES['string'][-1]
            }
            for (path, value), version in cases.items():  # each in the last version that has the field
                tell(addresses, story, {**usual, api: version}, usual_values(story, topic_id), {api: {path: value}})
                assert b.process.poll() is None, f'CRASHED at {api} {version}, {path} = {value!r:.40}'
            print(f'{api}: {len(cases)} cases', flush=True)
        survives(b)


def test_dynamic_options(d):
    with Daemon(d, *OPTIONS) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', replication=-1) == 0
        for resource in {'ResourceType': 2, 'ResourceName': 't'}, {'ResourceType': 4, 'ResourceName': '1'}:
            rows = call(c, 'DescribeConfigs', 4, Resources=[{**resource, 'ConfigurationKeys': None}])['Results'][0][
                'Configs'
            ]
            names = [row['Name'] for row in rows if not row['ReadOnly'] or resource['ResourceName'] == 't']
            assert len(names) > 30
            for name, value in itertools.product(names, (-(2**63), -1, 0, 1, 2**31 - 1, 2**63 - 1, 'inf', '', None)):
                config = {'Name': name, 'Value': str(value), 'ConfigOperation': value is None}  # None deletes it
                call(c, 'IncrementalAlterConfigs', 1, Resources=[{**resource, 'Configs': [config]}])
                c.fetch('t', c.produce('t', raw.batch([b'x']))[1])
        survives(b)


def test_options_of_a_start(d):
    """A start is refused with the option's name, or the node runs until it is stopped."""
    if setups.NAME in ('cluster', 'bystander', 'secure'):
        pytest.skip('some values keep the set-up from starting')
    with open(f'{ROOT}/lib/platform/conf/options.h') as f:
        rows = re.findall(r'"([a-z.]+)", (?:INT|BYTES|MS), "\S*", (\S+), ([^,]+),', f.read())
    assert len(rows) > 50
    for name, low, high in rows:
        limit, _, divisor = (
            high.replace('CNK_INT32_MAX', str(2**31 - 1)).replace('CNK_INT64_MAX', str(2**63 - 1)).partition(' / ')
        )
        for value in int(low), int(limit) // int(divisor or 1):
            try:
                b = Daemon(f'{d}/{name}{value}', '--wal-rotation-size=1MB', f'--{name.replace(".", "-")}={value}')
            except RuntimeError as e:
                assert name in str(e), e
                continue
            with b:
                with (
                    contextlib.suppress(OSError),
                    contextlib.closing(raw.Connection(b.kafka)) as c,
                ):  # some limits keep the client out
                    c.create_topic('t')
                    c.fetch('t', c.produce('t', raw.batch([bytes(20000)], producer=(1, 0, 0)))[1])
                assert b.stop() == 0 and 'runtime error' not in b.logged(), (name, value, b.logged())
