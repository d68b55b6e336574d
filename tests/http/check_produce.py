"""POST /_topics/T/records with curl. Kafka's protocol reads the records back."""

import time

from curl import curl
from stored import stored, values

from lib import Daemon, raw, typed

LINES = '-H', 'Content-Type: application/x-ndjson'
T = '/_topics/t/records'


def refused(answer, status, *words):
    assert answer.status == status and all(word in answer.body['error'] for word in words), answer


def test_a_body_is_one_record(d):
    with Daemon(d) as b:
        c, api = raw.Connection(b.kafka), curl(b, '/openapi.json').body
        answer = curl(b, T, '-d', '{"id":7}')
        assert (answer.status, answer.body) == (
            200,
            {'topic': 't', 'partitions': [{'partition': 0, 'offset': 0, 'count': 1, 'state': 'stored'}]},
        ), answer
        typed.conforms(
            api,
            api['paths']['/_topics/{topic}/records']['post']['responses']['200']['content']['application/json'][
                'schema'
            ],
            answer.body,
        )
        binary = bytes(range(256)) + b'\r\n\n'
        query = '?key=a%00b&header=source:shop:1&header=empty:&copy.header=X-Signature&copy.header=X-Absent'
        assert curl(b, T + query, '-H', 'x-signature: sha256=AB', data=binary).body['partitions'][0]['offset'] == 1
        assert curl(b, T + '?key=', data=b'').status == 200
        records = stored(c, 't')
        assert [r[2:] for r in records] == [
            (None, b'{"id":7}', []),
            (b'a\0b', binary, [('source', b'shop:1'), ('empty', b''), ('X-Signature', b'sha256=AB')]),
            (b'', b'', []),
        ]
        assert all(abs(r.timestamp / 1000 - time.time()) < 600 for r in records), records


def test_lines_and_envelopes(d):
    with Daemon(d) as b:
        c, now = raw.Connection(b.kafka), int(time.time() * 1000) - 5000
        assert c.create_topic('t', 4, replication=-1) == 0
        assert curl(b, T + '?partition=2', *LINES, data='{"a":1}\r\n\n[2]\n3').body['partitions'] == [
            {'partition': 2, 'offset': 0, 'count': 3, 'state': 'stored'}
        ]
        assert curl(b, T + '?partition=2&raw=true', *LINES, data='plain text\n').status == 200
        assert values(c, 't', 2) == [b'{"a":1}', b'[2]', b'3', b'plain text']
        lines = (
            f'{{"key":7,"value":{{"id": 7.0}},"timestamp":{now},"headers":[["a",null],["b",{{"base64":"AAE="}}]]}}\n'
            '{"key_base64":"/w==","value":null}\n{"value":"text"}\n{"key":null,"value":"","partition":3}'
        )
        assert curl(b, T + '?envelope=true&partition=1&key=k&header=all:1', data=lines).status == 200
        common = [('all', b'1')]
        assert [r[2:] for r in stored(c, 't', 1)] == [
            (b'7', b'{"id": 7.0}', [*common, ('a', None), ('b', b'\0\1')]),
            (b'\xff', None, common),
            (b'k', b'text', common),
        ]
        assert stored(c, 't', 1)[0].timestamp == now and [r[2:4] for r in stored(c, 't', 3)] == [(None, b'')]
        # Kafka's own tests have these hashes of its partitioner.
        for key, murmur in ('21', -973932308), ('foobar', -790332482), ('abc', 479470107):
            assert curl(b, f'{T}?key={key}', data='x').body['partitions'][0]['partition'] == (murmur & 0x7FFFFFFF) % 4


def test_a_mistake_stores_nothing(d):
    with Daemon(d, '--auto-create-topics-enable=false') as b:
        c = raw.Connection(b.kafka)
        assert (
            c.create_topic(
                't', 2, replication=-1, configs=[('max.message.bytes', '1000'), ('cleanup.policy', 'compact')]
            )
            == 0
        )
        good = '{"key":"a","value":1}\n\n'
        for line, status, words in (
            ('{"value":1}', 400, 'needs a key'),
            ('{"key":"a","vaule":1}', 400, 'vaule'),
            ('{"key":"a"}', 400, 'needs a value'),
            ('{"key":"a","value":1,"partition":2}', 400, 'no partition 2'),
            ('{"key":"a","value":', 400, ''),
            (f'{{"key":"a","value":"{"x" * 1000}"}}', 413, 'max.message.bytes'),
            (f'{{"key":"a","value":1,"timestamp":{time.time_ns()}}}', 400, 'milliseconds'),
        ):
            refused(curl(b, T + '?envelope', data=good + line), status, 'line 3: ', words)
        refused(curl(b, T + '?key=a', *LINES, data='{"a":1}{"a":2}'), 400, 'line 1', '--data-binary')
        refused(curl(b, T + '?key=a', *LINES, data='\n'), 400, 'no lines')
        refused(curl(b, T + '?key=a', *LINES, data='1\n' * 100001), 413, '100000')
        for query, words in (
            ('kye=a', "'kye'"),
            ('key=a&key=b', 'once'),
            ('partition=-1', 'whole number'),
            ('raw=yes', 'true or false'),
            ('header=a', 'NAME:VALUE'),
            ('copy.header=authorization', 'credentials'),
            ('idempotency.header=X-Id', 'lacks'),
            ('raw&schema=1', 'not both'),
        ):
            refused(curl(b, f'{T}?{query}', data='x'), 400, words)
        refused(curl(b, T, '-H', 'Idempotency-Key;', data='x'), 400, 'empty')
        refused(curl(b, '/_topics/missing/records', data='x'), 404, 'missing')
        refused(curl(b, '/_topics/a%20b/records', data='x'), 400)
        refused(curl(b, '/_topics/t', data='x'), 404, '/_topics/TOPIC/records')
        assert 'POST' in curl(b, T, '-X', 'PUT', data='x').headers['allow']
        assert values(c, 't', 0) == values(c, 't', 1) == []


def test_a_repeated_key_stores_once(d):
    with Daemon(d) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', 3, replication=-1, configs=[('max.message.bytes', '300')]) == 0
        lines = [b'"%050d"' % i for i in range(20)]
        first = curl(b, T, *LINES, '-H', 'Idempotency-Key: 1', data=b'\n'.join(lines)).body
        assert len(first['partitions']) > 3 and 'duplicate' not in first, first
        again = curl(
            b, T + '?idempotency.header=X-Delivery', *LINES, '-H', 'X-Delivery: 1', data=b'\n'.join(lines)
        ).body
        assert again == {
            **first,
            'duplicate': True,
            'partitions': [{**p, 'duplicate': True} for p in first['partitions']],
        }, again
        other = curl(b, T, '-H', 'Idempotency-Key: 1', data='other')
        refused(other, 409, 'new key')
        assert [(p['state'], p['lines']) for p in other.body['partitions']] == [('not stored', [1])]
        more = curl(b, T, *LINES, '-H', 'Idempotency-Key: 1', data=b'1\n' * 10)
        refused(more, 409, 'new key')
        assert [p['state'] for p in more.body['partitions']] == ['not stored']
        assert sorted(values(c, 't', p) for p in range(3)) == [[], [], lines]
