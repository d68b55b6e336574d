"""The audit log names each change and its outcome, whichever port has asked for it."""

import json

import pytest

from lib import Daemon, messages, raw, until
from lib.secured import RIGHTS, ask, basic, connect
from lib.security import allow

KEY = {'X-API-Key': 'key'}
ACL = {'principal': 'User:bob', 'operation': 'READ', 'resource': 'topic', 'name': 't'}
VIEW = 'CREATE MATERIALIZED VIEW v AS SELECT _key FROM t'
OFFSETS = {'create': True, 'offsets': [{'topic': 't', 'partition': 0, 'offset': 1}]}

# A request, its body, and its line: event, action, name, and the `change`.
OVER_HTTP = [
    ('POST /admin/topics', {'topic': 't', 'partitions': 1}, 'changed CreateTopics t partitions=1'),
    ('POST /admin/topics', {'topic': 't'}, 'failed CreateTopics t'),
    ('POST /admin/topics/t/records', {'records': [{'value': 'hush'}]}, 'changed POST /admin/topics/t/records'),
    ('PATCH /admin/topics/t', {'partitions': 2}, 'changed CreatePartitions t partitions=2'),
    (
        'PATCH /admin/topics/t',
        {'config': {'retention.ms': '7200000', 'retention.bytes': None}},
        'changed IncrementalAlterConfigs t set retention.ms=7200000, unset retention.bytes',
    ),
    ('PATCH /admin/topics/t', {'config': {'password': 'hush'}}, 'failed IncrementalAlterConfigs t set password'),
    ('POST /admin/options?log.retention.ms=7200000', None, 'changed IncrementalAlterConfigs 1 set log.retention.ms'),
    ('POST /admin/options?ssl.key.password=hush', None, 'failed POST /admin/options'),
    (
        'POST /admin/users',
        {'user': 'u', 'password': 'hush'},
        'changed AlterUserScramCredentials u set SCRAM-SHA-256, set SCRAM-SHA-512',
    ),
    ('DELETE /admin/users/u', None, 'changed AlterUserScramCredentials u unset SCRAM-SHA-256, unset SCRAM-SHA-512'),
    (
        'PATCH /admin/quotas',
        {'user': 'u', 'producer_byte_rate': 9},
        'changed AlterClientQuotas u set producer_byte_rate=9',
    ),
    ('PATCH /admin/acls', {'add': [ACL]}, 'changed CreateAcls t'),
    ('POST /admin/groups/g/offsets', OFFSETS, f'changed POST /admin/groups/g/offsets {json.dumps(OFFSETS)}'),
    (
        'POST /admin/topics/t/trim',
        {'offsets': [{'partition': 0, 'offset': 1}]},
        'changed DeleteRecords t partition 0 starts at 1',
    ),
    ('POST /_sql', {'query': VIEW}, 'changed CREATE VIEW v'),
    ('POST /_sql', {'query': 'DROP MATERIALIZED VIEW absent'}, 'failed DROP VIEW absent'),
    ('POST /_topics/auto/records', 'hush', 'changed CreateTopics auto partitions=1'),
    ('DELETE /admin/topics/auto', None, 'changed DeleteTopics auto'),
    ('POST /admin/deleted-topics/auto/restore', {}, 'changed RestoreTopic auto'),
    ('DELETE /admin/topics/auto?purge=true', None, 'changed DeleteTopics auto purge'),
    ('DELETE /admin/topics/absent', None, 'failed DELETE /admin/topics/absent'),
    ('DELETE /admin/groups/absent', None, 'failed DELETE /admin/groups/absent'),
    ('DELETE /registry/subjects/absent', None, 'failed DELETE /registry/subjects/absent'),
    ('POST /admin/nodes?remove=77', None, 'failed POST /admin/nodes remove=77'),
]


def node(d):
    return Daemon(
        d,
        *RIGHTS,
        '--admin-api-key',
        'key',
        '--audit-log',
        'log',
        '--num-partitions',
        '1',
        '--offsets-topic-num-partitions',
        '1',
    )


def entries(b):
    return [json.loads(line.split('audit: ')[1]) for line in b.logged().split('\n')[:-1] if 'audit: ' in line]


def expect(b, principal, line):
    def lines():
        own = (e for e in entries(b) if e.get('principal') == principal)
        return [' '.join(e[m] for m in ('event', 'action', 'name', 'change') if m in e) for e in own]

    until(lambda: line in lines(), lambda: f'{line!r} is not in {lines()[-4:]}')


@pytest.mark.parametrize('principal', ['Key:admin', 'User:alice'])
def test_http(d, principal):
    with node(d) as b:
        c = connect(b, 'alice')
        until(lambda: messages.call(c, 'FindCoordinator', 1, Key='g')['ErrorCode'] == 0)
        for request, body, line in OVER_HTTP:
            answer = ask(b, request, KEY if principal == 'Key:admin' else basic('alice'), body)
            assert (answer.status < 300) == line.startswith('changed'), (request, answer)
            expect(b, principal, line)

        assert 'hush' not in str(entries(b))
        assert {e['event'] for e in entries(b) if e.get('name') == 'v'} == {'changed'}, 'the first view logs a retry'
        assert all(e['event'] == 'failed' and e['error'] for e in entries(b) if 'absent' in e.get('name', ''))


@pytest.mark.parametrize('principal', ['Key:admin', 'User:alice'])
def test_a_take_names_its_author(d, principal):
    with node(d) as b:
        assert connect(b, 'alice').create_topic('t', replication=-1) == 0
        login = KEY if principal == 'Key:admin' else basic('alice')
        until(lambda: ask(b, 'POST /_queues/q/take?topic=t&dead.letters=dlq.q', login).status == 200)

        def changes():
            found = [e for e in entries(b) if e['event'] == 'changed' and e.get('name') in ('q', 'dlq.q')]
            return {'CreateTopics', 'IncrementalAlterConfigs'} <= {e['action'] for e in found} and found

        assert {(e.get('principal'), e.get('host')) for e in until(changes)} == {(principal, '127.0.0.1')}


def test_kafka(d):
    with node(d) as b:
        c = connect(b, 'alice')
        assert c.create_topic('t', replication=-1, configs=[('retention.ms', '7200000')]) == 0
        assert c.produce('t', raw.batch([b'x'])) == (0, 0)
        expect(b, 'User:alice', 'changed CreateTopics t partitions=1, set retention.ms=7200000')

        c.metadata('auto')
        expect(b, 'User:alice', 'changed CreateTopics auto partitions=1')

        allow(c, 'bob', 'READ', 'topic', 't')
        expect(b, 'User:alice', 'changed CreateAcls t')
        assert [e['detail'] for e in entries(b) if e.get('name') == 't' and 'detail' in e] == [
            'ALLOW READ to User:bob from *'
        ]

        # The client hears of a timeout, and the topic is deleted all the same.
        answer = messages.call(c, 'DeleteTopics', 1, TopicNames=['t', 'absent'], TimeoutMs=0)
        assert all(topic['ErrorCode'] for topic in answer['Responses'])
        expect(b, 'User:alice', 'changed DeleteTopics t')
        expect(b, 'User:alice', 'failed DeleteTopics absent')
