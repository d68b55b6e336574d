"""An unchanged retry with an idempotency key stores each record once, whatever has become of schemas and options. For each set-up."""

import json

from curl import curl
from stored import values

from lib import Daemon, raw, until
from lib.registry import WITH_KEY, Registry, record

KEY = '-H', 'X-API-Key: the-key'


def post(b, key, lines, query=''):
    return curl(
        b,
        f'/_topics/t/records?{query}',
        *KEY,
        '-H',
        'Content-Type: application/x-ndjson',
        '-H',
        f'Idempotency-Key: {key}',
        data='\n'.join(map(json.dumps, lines)),
    )


def make_topic(b, partitions, limit):
    assert (
        curl(
            b,
            '/admin/topics',
            *KEY,
            data={'topic': 't', 'partitions': partitions, 'config': {'max.message.bytes': str(limit)}},
        ).status
        == 201
    )


def set_limit(b, limit):
    assert (
        curl(b, '/admin/topics/t', *KEY, '-X', 'PATCH', data={'config': {'max.message.bytes': str(limit)}}).status
        == 200
    )
    until(lambda: curl(b, '/admin/topics/t', *KEY).body['config']['max.message.bytes'] == str(limit))


def repeats(again, first):
    assert (first.status, again.status) == (200, 200) and 'duplicate' not in first.body, (first, again)
    assert again.body == {
        'topic': 't',
        'duplicate': True,
        'partitions': [{**p, 'duplicate': True} for p in first.body['partitions']],
    }, (first, again)


def count(b, partitions):
    return sum(len(values(raw.Connection(b.kafka), 't', p)) for p in range(partitions))


def test_another_size_of_batches(d):
    with Daemon(d, *WITH_KEY) as b:
        make_topic(b, 3, 1000)
        lines = [{'key': str(i), 'value': 'x' * (50 + i % 90)} for i in range(120)]

        def proxied():
            return curl(
                b,
                '/_rest/topics/t',
                *KEY,
                '-H',
                'Content-Type: application/vnd.kafka.json.v2+json',
                '-H',
                'Idempotency-Key: p',
                data={'records': lines},
            )

        first, first_proxied = post(b, 1, lines, 'envelope=true'), proxied()
        assert len(first.body['partitions']) > 9 and first_proxied.status == 200
        for limit in 300, 700, 1700, 1000000, 100:
            set_limit(b, limit)
            repeats(post(b, 1, lines, 'envelope=true'), first)
            assert proxied().body == first_proxied.body, limit
            assert post(b, 1, lines + lines[:1], 'envelope=true').status == 409
        assert post(b, 2, lines, 'envelope=true').status == 413
        assert count(b, 3) == 240


def test_another_schema(d):
    with Daemon(d, *WITH_KEY) as b:
        registry, lines = Registry(b.addresses['http']), [{'p': 'x' * 100}] * 50
        registry('PUT /config', {'compatibility': 'NONE'})
        registry.add('t-value', record(('p', 'string')))
        assert until(lambda: (answer := post(b, 0, [1])).status != 503 and answer).status == 422
        make_topic(b, 2, 1000)
        many, one = post(b, 1, lines), post(b, 2, lines[:1])
        for schema in record(('p', 'string'), ('more', 'string', 'y' * 200)), '"long"':
            registry.add('t-value', schema)
            repeats(post(b, 1, lines), many)
            repeats(post(b, 2, lines[:1]), one)
        assert post(b, 3, lines).status == 422
        other = post(b, 2, lines)
        assert other.status == 409 and 'has stored 1 records' in other.body['error'], other
        assert count(b, 2) == 51


def test_another_schema_of_the_keys(d):
    with Daemon(d, *WITH_KEY) as b:
        make_topic(b, 5, 1000)
        registry, lines = Registry(b.addresses['http']), [{'key': {'n': i}, 'value': 'x'} for i in range(20)]
        registry.add('t-key', record(('n', 'int')))
        until(lambda: post(b, 0, [{'key': 'no record', 'value': 'x', 'partition': 5}], 'envelope=true').status == 422)
        requests = [lines, *([line] for line in lines[:5])]
        firsts = [post(b, n + 1, some, 'envelope=true') for n, some in enumerate(requests)]
        registry.add('t-key', record(('n', 'int'), ('more', 'int', 7)))
        for n, some in enumerate(requests):
            repeats(post(b, n + 1, some, 'envelope=true'), firsts[n])
        assert count(b, 5) == 25
