"""An unchanged retry with an idempotency key stores each record once, whatever has become of schemas and options. For each set-up."""

import json

import pytest
from curl import curl
from stored import values

from lib import Daemon, raw, secured, security, until
from lib.registry import KEY as KEY_HEADER
from lib.registry import WITH_KEY, Registry, record

STRICT = *WITH_KEY, '--http-idempotency-strict=true'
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


def succeed(b, request, body=None, headers=KEY_HEADER):
    response = secured.ask(b, request, headers, body)
    assert response.status in (200, 201), (request, response)
    return response.body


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


def repeats(again, first, **comparison):
    assert (first.status, again.status) == (200, 200) and 'duplicate' not in first.body, (first, again)
    body = again.body
    assert not comparison or 'cannot be compared' in body.pop('warning')
    assert body == {
        'topic': 't',
        'duplicate': True,
        'partitions': [{**p, 'duplicate': True, **comparison} for p in first.body['partitions']],
    }, (first, again)


def count(b, partitions):
    return sum(len(values(raw.Connection(b.kafka), 't', p)) for p in range(partitions))


def test_another_size_of_batches(d):
    with Daemon(d, *STRICT) as b:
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
    with Daemon(d, *STRICT) as b:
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
    with Daemon(d, *STRICT) as b:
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


def test_another_body_that_a_schema_encodes(d):
    with Daemon(d, *STRICT) as b:
        Registry(b.addresses['http']).add('t-value', '"int"')
        first = post(b, 1, [1])
        repeats(post(b, 1, [1]), first)
        assert post(b, 1, [2]).status == 422 and 'value_schema_id' in first.body


def test_another_body_of_a_user_who_may_only_write(d):
    with Daemon(d, *STRICT, *secured.RIGHTS) as b:
        security.allow(secured.connect(b, 'alice'), 'bob', 'WRITE', 'topic', 't')
        make_topic(b, 1, 1000)
        bob = '-u', 'bob:secret', '-H', 'Idempotency-Key: 1'
        assert [curl(b, '/_topics/t/records', *bob, data=text).status for text in 'aab'] == [200, 200, 422]


def test_a_softly_deleted_key_schema(d):
    with Daemon(d, *STRICT) as b:
        make_topic(b, 8, 1000)
        registry = Registry(b.addresses['http'])
        registry.add('t-key', '"int"')
        assert post(b, 'once', ['x'], 'key=7').status == 200

        registry('DELETE /subjects/t-key')
        assert post(b, 'once', ['x'], 'key=7').body.get('duplicate') and count(b, 8) == 1
        assert post(b, 'other', ['x'], 'key=7').status == 200 and count(b, 8) == 2


@pytest.mark.parametrize(
    'change',
    [('PATCH /admin/topics/t', {'partitions': 11}), ('DELETE /registry/subjects/t-key?permanent=true',)],
    ids=['partitions', 'subject'],
)
def test_a_retry_whose_key_has_moved_is_stored_once(d, change):
    with Daemon(d, *WITH_KEY) as broker:
        succeed(broker, 'POST /admin/topics', {'topic': 't', 'partitions': 8})
        if 'subjects' in change[0]:
            Registry(broker.addresses['http']).add('t-key', '"int"')

        request = 'POST /_topics/t/records?key=7', 'x', {**KEY_HEADER, 'Idempotency-Key': 'once'}
        succeed(broker, *request)
        if 'subjects' in change[0]:
            succeed(broker, 'DELETE /registry/subjects/t-key')
        succeed(broker, *change)
        succeed(broker, *request)
        assert sum(p['end'] for p in succeed(broker, 'GET /admin/topics/t')['partitions']) == 1


def test_added_partitions_move_no_retry_without_keys(d):
    with Daemon(d, *STRICT) as b:
        make_topic(b, 2, 1000)
        lines = ['x' * 400] * 5
        firsts = [post(b, key, lines) for key in range(6)]
        succeed(b, 'PATCH /admin/topics/t', {'partitions': 7})

        for key, first in enumerate(firsts):
            repeats(post(b, key, lines), first)
            assert post(b, key, ['y' * 400] * 5).status == 422
        assert count(b, 7) == 30
