"""Confluent's REST Proxy, version 2, with curl and with its client for Node.js. Kafka's protocol reads the records back."""

import json
import os
import shutil
import subprocess

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
from curl import curl
from stored import stored, values

from lib import PATIENCE_S, Daemon, bare, orders, raw, secured, security, until
from lib.registry import WITH_KEY, Registry, record

KEY = '-H', 'X-API-Key: the-key'


def post(where, path, kind, *records, login=KEY, **members):
    return curl(
        where,
        path,
        *login,
        '-H',
        f'Content-Type: application/vnd.kafka.{kind}.v2+json',
        data={'records': records, **members},
    )


def places(answer):
    assert answer.status == 200 and answer.headers['content-type'] == 'application/vnd.kafka.v2+json', answer
    assert all(o['error_code'] is None and o['error'] is None for o in answer.body['offsets']), answer
    return [(o['partition'], o['offset']) for o in answer.body['offsets']]


def refused(answer, code, words=''):
    assert (
        answer.body['error_code'] == code
        and str(code).startswith(str(answer.status))
        and words in answer.body['message']
    ), answer


def test_binary_and_json(d):
    with Daemon(d, *WITH_KEY, '--rest-proxy-port', '0', '--auto-create-topics-enable=false') as b:
        c, port = raw.Connection(b.kafka), b.addresses['rest-proxy']
        assert c.create_topic('t', 3, replication=-1, configs=[('max.message.bytes', '1000')]) == 0
        assert places(
            post(
                b,
                '/_rest/topics/t',
                'binary',
                {'key': 'AP8=', 'value': '', 'partition': 1},
                {'value': 'YQ==', 'partition': 0},
                {'partition': 1},
            )
        ) == [(1, 0), (0, 0), (1, 1)]
        assert places(
            post(
                port,
                '/topics/t/partitions/2',
                'json',
                {'key': 'a b', 'value': {'n': [1.5, None], 's': '"x" '}},
                {'value': 7, 'partition': 1},
            )
        ) == [(2, 0), (2, 1)]
        once = *KEY, '-H', 'Idempotency-Key: 1'
        assert [
            places(post(port, '/topics/t/partitions/0', 'json', {'value': 'once'}, login=once)) for _ in range(2)
        ] == [[(0, 1)]] * 2

        refused(post(port, '/topics/t', 'binary', {'value': 'YQ=='}, {'value': {'a': 1}}), 422, 'record 2')
        refused(post(port, '/topics/t', 'json', {'vaule': 1}), 422, 'vaule')
        refused(post(port, '/topics/t', 'json', {'value': 1}, value_schema='"int"'), 422, 'avro')
        refused(post(port, '/topics/t', 'json'), 422)
        refused(post(port, '/topics/t', 'yaml', {'value': 1}), 415, 'FORMAT')
        refused(post(port, '/topics/t', 'json', {'value': 1}, login=()), 40101)
        refused(post(port, '/topics/missing', 'json', {'value': 1}), 40401)
        for partition in '3', 'x':
            refused(post(port, f'/topics/t/partitions/{partition}', 'json', {'value': 1}), 40402)
        large = post(port, '/topics/t', 'json', {'value': 1}, {'value': 'x' * 1000})
        assert (
            large.status == 413
            and [(o['offset'], o['error_code']) for o in large.body['offsets']] == [(None, 50002)] * 2
        ), large
        for where, path in (
            (port, '/consumers/g'),
            (port, '/admin/topics'),
            (port, '/_topics/t/records'),
            (b, '/_rest/v3/clusters'),
        ):
            refused(curl(where, path, *KEY), 404, 'offered')
        assert [[r[2:4] for r in stored(c, 't', p)] for p in range(3)] == [
            [(None, b'a'), (None, b'"once"')],
            [(b'\0\xff', b''), (None, None)],
            [(b'"a b"', b'{"n":[1.5,null],"s":"\\"x\\" "}'), (None, b'7')],
        ]

        assert curl(port, '/topics', *KEY).body == ['t']
        refused(curl(port, '/topics/missing', *KEY), 40401)
        topic = until(
            lambda: (
                (t := curl(b, '/_rest/topics/t', *KEY).body) and all(p['leader'] >= 0 for p in t['partitions']) and t
            )
        )
        assert (topic['name'], topic['configs'], [p['partition'] for p in topic['partitions']]) == (
            't',
            {'max.message.bytes': '1000'},
            [0, 1, 2],
        )
        assert all([r['broker'] for r in p['replicas'] if r['leader']] == [p['leader']] for p in topic['partitions']), (
            topic
        )


def test_schemas(d):
    with Daemon(d, *WITH_KEY) as b:
        c, registry = raw.Connection(b.kafka), Registry(b.addresses['http'])
        inner = record(('n', 'int'), name='Inner', namespace='shop')
        schema = json.dumps(
            record(('either', ['null', 'int', 'long', inner]), ('data', 'bytes'), ('note', 'string', 'none'))
        )
        first = post(
            b,
            '/_rest/topics/a',
            'avro',
            {'key': 'k', 'value': {'either': {'long': 1}, 'data': '\0\xff'}},
            key_schema='"string"',
            value_schema=schema,
        ).body
        key_id, value_id = first['key_schema_id'], first['value_schema_id']
        assert [registry(f'GET /subjects/a-{part}/versions/latest')['id'] for part in ('key', 'value')] == [
            key_id,
            value_id,
        ]
        second = post(
            b,
            '/_rest/topics/a',
            'avro',
            {'value': {'either': {'shop.Inner': {'n': 2}}, 'data': '', 'note': 'x'}},
            {'value': None},
            value_schema_id=value_id,
        )
        assert places(second) == [(0, 1), (0, 2)] and (
            second.body['key_schema_id'],
            second.body['value_schema_id'],
        ) == (None, value_id)
        assert (
            post(b, '/_rest/topics/a', 'avro', {'value': {'either': None, 'data': ''}}, value_schema=schema).body[
                'value_schema_id'
            ]
            == value_id
        )

        good = {'value': {'either': None, 'data': ''}}
        refused(
            post(b, '/_rest/topics/a', 'avro', good, {'value': {'either': 1, 'data': ''}}, value_schema_id=value_id),
            42203,
            'record 2',
        )
        refused(
            post(b, '/_rest/topics/a', 'avro', {'value': {'either': None, 'data': '€'}}, value_schema_id=value_id),
            42203,
            'data',
        )
        refused(post(b, '/_rest/topics/a', 'avro', {'key': 'k', **good}, value_schema_id=value_id), 42201)
        refused(post(b, '/_rest/topics/a', 'avro', good), 42202)
        for wrong in {'value_schema': '{"type":"nothing"}'}, {'value_schema': '"int"'}, {'value_schema_id': 99}:
            refused(post(b, '/_rest/topics/a', 'avro', good, **wrong), 42205)
        refused(post(b, '/_rest/topics/a', 'protobuf', good, value_schema_id=value_id), 42205, 'PROTOBUF')
        assert [r[2:4] for r in stored(c, 'a')] == [
            (orders.framed(key_id, b'\2k'), orders.framed(value_id, b'\4\2\4\0\xff\x08none')),
            (None, orders.framed(value_id, b'\6\4\0\2x')),
            (None, None),
            (None, orders.framed(value_id, b'\0\0\x08none')),
        ]

        for kind, text, value, payload in (
            ('protobuf', orders.PROTO, {'text': 'hi'}, b'\0\x0a\2hi'),
            ('jsonschema', '{"type":"object"}', {'a': 1}, b'{"a":1}'),
        ):
            answer = post(b, f'/_rest/topics/{kind}', kind, {'value': value}, value_schema=text)
            assert values(c, kind) == [orders.framed(answer.body['value_schema_id'], payload)]


def test_a_refused_request_registers_nothing(d):
    with Daemon(d, *WITH_KEY, '--auto-create-topics-enable=false') as b:
        c, registry = raw.Connection(b.kafka), Registry(b.addresses['http'])
        assert c.create_topic('t', replication=-1, configs=[('max.message.bytes', '1000')]) == 0
        for path, value, status in (
            ('t', 1, 422),
            ('t', 'x' * 1000, 413),
            ('t/partitions/1', 'x', 404),
            ('missing', 'x', 404),
        ):
            assert (
                post(
                    b,
                    f'/_rest/topics/{path}',
                    'avro',
                    {'key': 1, 'value': value},
                    key_schema='"int"',
                    value_schema='"string"',
                ).status
                == status
            )
            assert registry('GET /subjects') == [], path
        once = *KEY, '-H', 'Idempotency-Key: 1'
        assert [
            places(post(b, '/_rest/topics/t', 'avro', {'value': 'x'}, value_schema='"string"', login=once))
            for _ in range(2)
        ] == [[(0, 0)]] * 2
        refused(
            post(b, '/_rest/topics/t', 'avro', {'key': 1, 'value': 1}, key_schema='"int"', value_schema='"int"'), 42205
        )
        assert registry('GET /subjects') == ['t-value']
        assert places(
            post(b, '/_rest/topics/t', 'avro', {'key': 1, 'value': 'y'}, key_schema='"int"', value_schema='"string"')
        ) == [(0, 1)]
        assert [r[2:4] for r in stored(c, 't')] == [
            (None, orders.framed(1, b'\2x')),
            (orders.framed(2, b'\2'), orders.framed(1, b'\2y')),
        ]


def test_an_anonymous_registration_gets_a_warning(d):
    with Daemon(d) as b:
        first, second = (post(b, '/_rest/topics/t', 'avro', {'value': 1}, value_schema='"int"', login=()) for _ in 'ab')
        assert places(first) + places(second) == [(0, 0), (0, 1)]
        assert 'without authentication' in first.body['warning'] and 'warning' not in second.body


def test_the_dry_run_spends_no_quota_of_partitions(d):
    with Daemon(d, *secured.RIGHTS, '--num-partitions', '100') as b:
        alice, bob = ('-u', 'alice:secret'), ('-u', 'bob:secret')
        security.allow(secured.connect(b, 'alice'), 'bob', 'ALL', 'topic', '*')
        quota = {'user': 'bob', 'controller_mutation_rate': 1}
        assert curl(b, '/admin/quotas', *alice, '-X', 'PATCH', data=quota).status == 200
        assert post(b, '/_rest/topics/a', 'avro', {'value': 1}, value_schema='"int"', login=bob).status == 200
        assert (
            'quota' in post(b, '/_rest/topics/b', 'avro', {'value': 1}, value_schema='"int"', login=bob).body['message']
        )
        assert curl(b, '/registry/subjects', *alice).body == ['a-value']


def test_schemas_and_topics_need_rights(d):
    with Daemon(f'{d}/data', *secured.RIGHTS, '--audit-log', f'{d}/audit') as b:
        c, alice, bob = secured.connect(b, 'alice'), ('-u', 'alice:secret'), ('-u', 'bob:secret')
        security.allow(c, 'bob', 'WRITE', 'topic', 'mine')
        assert (
            c.create_topic('mine', replication=-1, configs=[('retention.ms', '-1')])
            == c.create_topic('theirs', replication=-1)
            == 0
        )
        until(
            lambda: post(b, '/_rest/topics/mine', 'avro', {'value': 1}, value_schema='"int"', login=bob).status == 200
        )
        refused(post(b, '/_rest/topics/theirs', 'avro', {'value': 1}, value_schema='"int"', login=bob), 40301, 'WRITE')
        refused(curl(b, '/_rest/topics/theirs', *bob), 40301)
        assert curl(b, '/registry/subjects', *alice).body == ['mine-value']
        assert (
            curl(b, '/_rest/topics', *bob).body == ['mine']
            and curl(b, '/_rest/topics/mine', *bob).body['configs'] == {}
        )
        assert b.stop() == 0
    with open(f'{d}/audit') as f:
        assert any({'changed', 'User:bob', 'mine-value'} <= set(map(str, json.loads(line).values())) for line in f)


def test_confluents_client(d):
    if not shutil.which('npm'):
        pytest.skip('npm is missing')
    modules = bare.installed(
        'kafka-rest-0.0.5',
        lambda to: (
            'npm',
            'install',
            '--prefix',
            to,
            '--ignore-scripts',
            '--no-audit',
            '--no-fund',
            'kafka-rest@0.0.5',
        ),
    )
    with Daemon(d, *WITH_KEY) as b:
        c = raw.Connection(b.kafka)
        done = subprocess.run(
            ['node', f'{HERE}/kafka_rest.js', f'http://{b.addresses["http"]}/_rest'],
            env={**os.environ, 'NODE_PATH': f'{modules}/node_modules'},
            capture_output=True,
            timeout=4 * PATIENCE_S,
            check=False,
        )
        assert done.returncode == 0, done.stderr.decode()
        *answers, misfit, topics, plain = json.loads(done.stdout)
        assert [[o['offset'] for o in a['offsets']] for a in answers] == [[0, 1], [2], [0], [1]], answers
        assert (misfit['error_code'], sorted(topics), plain['name']) == (42203, ['_schemas', 'plain', 'users'], 'plain')
        assert [r[2:4] for r in stored(c, 'plain')] == [(None, b'one'), (b'k', b'two'), (None, b'three')]
        key_id, value_id = answers[2]['key_schema_id'], answers[2]['value_schema_id']
        assert [r[2:4] for r in stored(c, 'users')] == [
            (orders.framed(key_id, key), orders.framed(value_id, value))
            for key, value in ((b'\2', b'\2\6Ann'), (b'\4', b'\0'))
        ]
