"""A comparison with a key in JSON, Avro or a binary integer warns, and the form that the warning names matches."""

import json
import re

import pytest

from lib import Daemon, asking, raw, views
from lib.orders import framed, register
from lib.registry import record
from lib.views import KEY, WITH_KEY

IDS = 1, 200, 10001, -5
FIELD = "_decoded_key::json ->> 'id' = x"
STRUCT = {
    'type': 'struct',
    'fields': [{'type': 'int32', 'optional': False, 'field': 'id'}],
    'optional': False,
    'name': 'db.orders.Key',
}
# A topic's keys, their Avro schema, and the advice. The first three are Debezium's, with each converter.
FORMATS = {
    'bare': (lambda n: b'{"id":%d}' % n, None, FIELD),
    'wrapped': (
        lambda n: json.dumps({'schema': STRUCT, 'payload': {'id': n}}, separators=(',', ':')).encode(),
        None,
        "_decoded_key::json -> 'payload' ->> 'id' = x",
    ),
    'avro': (raw.varint, record(('id', 'int'), name='Key', namespace='db.orders'), FIELD),
    'scalar': (raw.varint, 'long', '_decoded_key = x'),
    'quoted': (lambda n: b'"%d"' % n, None, "(_decoded_key::json #>> '{}')::text = x"),
    'longs': (lambda n: n.to_bytes(8, signed=True), None, "_key = decode(lpad(to_hex(x), 16, '0'), 'hex')"),
    'ints': (lambda n: n.to_bytes(4, signed=True), None, "_key = decode(right(lpad(to_hex(x), 16, '0'), 8), 'hex')"),
}


def fill(b, topic, encode, schema=None, ids=IDS):
    c = raw.Connection(b.kafka)
    c.create_topic(topic, 1, -1)
    prefix = framed(register(b, f'{topic}-key', json.dumps(schema)), b'') if schema else b''
    for n in ids:
        event = {'before': None, 'after': {'id': n}, 'source': {'connector': 'postgresql', 'table': topic}, 'op': 'c'}
        assert c.produce(topic, raw.batch([json.dumps(event).encode()], key=prefix + encode(n)))[0] == 0
    c.close()


@pytest.fixture(scope='module')
def b(tmp_path_factory):
    asking.need_sql()
    with Daemon(f'{tmp_path_factory.mktemp("keys")}/data', *WITH_KEY) as broker:
        for topic, (encode, schema, _) in FORMATS.items():
            fill(broker, topic, encode, schema)
        fill(broker, 'payments', lambda n: b'%d' % n)
        yield broker


def count(b, rest, **more):
    status, body, _ = asking.sql(b, f'SELECT count(*) AS n FROM {rest}', KEY, **more)
    assert status == 200, body
    return body['rows'][0]['n'], ' '.join(body.get('warnings', []))


def refusal(b, rest, **more):
    status, body, _ = asking.sql(b, f'SELECT count(*) AS n FROM {rest}', KEY, **more)
    assert status == 400, (rest, body)
    return body['error']


def applied(advice):
    return re.sub(r'\b_', 'o._', re.sub(r'\bx\b', 'p.after.id', advice))


@pytest.mark.parametrize('t', FORMATS)
def test_the_advice_matches(b, t):
    advice = FORMATS[t][2]
    for rest in (
        f'latest({t}) o JOIN payments p ON p.after.id = o._key',
        f'{t} o JOIN payments p ON p.after.id::text = o._key::text',
        f'{t} JOIN payments USING (_key)',
        f"{t} WHERE _key = '1'",
        f'{t} WHERE _key = 1',
        f"{t} WHERE _key = CASE WHEN op = 'c' THEN after.id END",
        f"(SELECT _key AS k FROM {t} GROUP BY 1) AS s WHERE k IN ('1', '200')",
        f'payments WHERE after.id IN (SELECT _key FROM {t})',
        f'(SELECT _key FROM payments INTERSECT SELECT _key FROM {t}) AS s',
    ):
        error = refusal(b, rest)
        assert f'Keys of {t} ' in error and advice in error, rest

    assert count(b, f'latest({t}) o JOIN payments p ON {applied(advice)}') == (len(IDS), '')
    assert count(b, f'latest({t}) o JOIN {t} p ON o._key = p._key WHERE o._key IS NOT NULL') == (len(IDS), '')


def test_keys_of_one_format_match_without_a_warning(b):
    assert count(b, """bare WHERE _key = '{"id":1}'""") == (1, '')
    assert count(b, "bare WHERE _key ->> 'id' = '1'") == (1, '')
    assert count(b, "scalar WHERE _decoded_key = '1'") == (1, '')
    assert count(b, 'bare o JOIN avro p ON o._key = p._decoded_key') == (len(IDS), '')
    assert count(b, "longs WHERE _key <> ''") == (len(IDS), '')
    assert count(b, 'payments WHERE _key = after.id') == (len(IDS), '')


def test_other_names_and_schema_ids_are_refused(b):
    fill(b, 'renamed', lambda n: b'{"order_id":%d}' % n)
    for topic in 'eight', 'bytes':
        fill(b, topic, raw.varint, record(('id', 'int'), name='Key', namespace=topic), ids=[10001])

    for rest in (
        'bare JOIN renamed USING (_key)',
        'avro JOIN scalar USING (_key)',
        'eight JOIN bytes USING (_key)',
        'longs JOIN ints USING (_key)',
        "avro WHERE _decoded_key = '1'",
        """bare WHERE _key = '{"id": 1}'""",
    ):
        assert 'another format' in refusal(b, rest), rest


def test_a_pattern_sees_no_stored_bytes_of_a_key(b):
    assert '_decoded_key' in refusal(b, "avro WHERE lower(_key) LIKE '%id%'")
    assert count(b, "avro WHERE _decoded_key LIKE '%id%'") == (len(IDS), '')


def test_a_view_pauses_at_keys_of_another_format(b):
    join = 'SELECT o.op FROM payments p LEFT JOIN latest(avro) o ON '
    views.create(b, 'unmatched', f'{join} p.after.id = o._key')
    views.create(b, 'matched', f'{join} {applied(FIELD)}')
    assert 'Keys of avro ' in views.reason(b, 'unmatched') and not views.rows(b, 'unmatched')
    views.expect(b, 'matched', [{'op': 'c'}] * len(IDS))

    fill(b, 'later', None, ids=[])
    views.create(b, 'filtered', "SELECT op FROM later WHERE _key = 'one'")
    fill(b, 'later', FORMATS['bare'][0])
    assert 'Keys of later ' in views.reason(b, 'filtered')
