"""The JSON of Kafka Connect, with its schema beside each payload: decimals and times in SQL, views, searches and the index."""

import base64
import json
import random

import pytest

from lib import Daemon, asking, raw, releases, setups, until, views
from lib.secured import ask
from lib.views import KEY, WITH_KEY

CONNECT, DEBEZIUM = 'org.apache.kafka.connect.data.', 'io.debezium.'
CENTS = {'type': 'bytes', 'name': CONNECT + 'Decimal', 'parameters': {'scale': '2'}}
NO_SCALE = {'type': 'bytes', 'name': CONNECT + 'Decimal'}
DAY = {'type': 'int32', 'name': CONNECT + 'Date'}


def struct(name=None, **fields):
    return {'type': 'struct', 'name': name, 'fields': [{**kind, 'field': field} for field, kind in fields.items()]}


def digits(n):
    return base64.b64encode(n.to_bytes((n.bit_length() + 8) // 8, 'big', signed=True)).decode()


def envelope(schema, payload):
    return json.dumps({'schema': schema, 'payload': payload}, separators=(',', ':'))


ANY_SCALE = struct(DEBEZIUM + 'data.VariableScaleDecimal', scale={'type': 'int32'}, value={'type': 'bytes'})
ORDER = struct(id={'type': 'int32'}, total=CENTS, due=DAY, note={'type': 'string'})

# A type, a stored value, and its decoded JSON.
VALUES = [
    (CENTS, digits(-1205), '-12.05'),
    (CENTS, digits(10**30 + 1), '10000000000000000000000000000.01'),
    (CENTS, 12.5, '12.5'),
    (CENTS, None, 'null'),
    (CENTS, 'no base64!', '"no base64!"'),
    (CENTS, digits(1 << 4200), '"a decimal of over 512 bytes"'),
    (NO_SCALE, '1234', '"a decimal without a scale"'),
    (NO_SCALE, 12.5, '12.5'),
    (ANY_SCALE, {'value': digits(1234), 'scale': 3}, '1.234'),
    (ANY_SCALE, {'value': digits(1234)}, '"a decimal without a scale"'),
    (DAY, 20000, '"2024-10-04"'),
    (DAY, 2**40, str(2**40)),
    ({'type': 'int32', 'name': CONNECT + 'Time'}, 3600001, '"01:00:00.001"'),
    ({'type': 'int64', 'name': CONNECT + 'Timestamp'}, -1, '"1969-12-31T23:59:59.999Z"'),
    ({'type': 'int64', 'name': DEBEZIUM + 'time.MicroTimestamp'}, 1000002, '"1970-01-01T00:00:01.000002"'),
    ({'type': 'array', 'items': DAY}, [0, None, 1], '["1970-01-01",null,"1970-01-02"]'),
    ({'type': 'map', 'keys': {'type': 'string'}, 'values': CENTS}, {'a': digits(1)}, '{"a":0.01}'),
    ({'type': 'map', 'keys': DAY, 'values': CENTS}, [[0, digits(1)]], '[["1970-01-01",0.01]]'),
    (struct(a=DAY, ü=DAY), {'ü': 0, 'x': [1], 'a': 1}, r'{"\u00fc":"1970-01-01","x":[1],"a":"1970-01-02"}'),
]


@pytest.fixture(scope='module')
def b(tmp_path_factory):
    asking.need_sql()
    with Daemon(f'{tmp_path_factory.mktemp("connect")}/data', *WITH_KEY) as broker:
        yield broker


def fill(b, topic, records, **configs):
    """records: (key, value)."""
    c = raw.Connection(b.kafka)
    asking.fill(c, topic, [(key, value.encode(), views.now_ms()) for key, value in records], **configs)
    c.close()


def orders(count, note=lambda: ''):
    for n in range(count):
        yield None, envelope(ORDER, {'id': n, 'total': digits(999 + 6000 * n), 'due': 20000 + n % 9, 'note': note()})


def found(b, topic, query):
    answer = ask(b, f'POST /{topic}/_search', KEY, {'size': 1, 'track_total_hits': True, 'query': query}).body
    return answer['hits']['total']['value'], 'counted_by_index' in answer['_chronik']


def test_each_type_in_keys_and_values(b):
    texts = [envelope(kind, stored) for kind, stored, _ in VALUES]
    fill(b, 'types', zip(texts, texts))

    rows = asking.rows(b, 'SELECT _decoded_key, _decoded_value, _value FROM types ORDER BY _offset', KEY)
    for (key, value, stored), text, (_, _, wanted) in zip(rows, texts, VALUES, strict=True):
        assert key == value == text[: text.index('"payload":')] + f'"payload":{wanted}}}' and stored == text


def test_sql_views_and_searches_agree(b):
    fill(b, 'orders', orders(3))
    query = 'SELECT sum(payload.total), min(payload.due), max(payload.id) / 3 FROM orders WHERE payload.total > 9.98'
    assert asking.rows(b, query, KEY) == [(209.97, '2024-10-04', 0)]

    views.create(b, 'large', 'SELECT payload.total AS total FROM orders WHERE payload.total > 100')
    views.expect(b, 'large', [{'total': 129.99}])

    assert found(b, 'orders', {'range': {'payload.total': {'gt': 60}}})[0] == 2
    assert found(b, 'orders', {'term': {'payload.due': '2024-10-05'}})[0] == 1
    sums = ask(b, 'POST /orders/_search', KEY, {'aggs': {'s': {'sum': {'field': 'payload.total'}}}}).body
    assert sums['aggregations']['s']['value'] == 209.97


def spellings(schema, payload):
    """Producers that write envelopes by hand may sort or indent them."""
    both = {'schema': schema, 'payload': payload}
    for options in {}, {'sort_keys': True}, {'indent': '\t'}, {'sort_keys': True, 'separators': (' ,\r\n', ' : ')}:
        yield json.dumps(both, **options)
        yield f'\n {json.dumps(both, **options)}\n'


def test_order_and_white_space_do_not_matter(b):
    texts = list(spellings(ORDER, {'id': 1, 'total': digits(12050), 'due': 20000, 'note': '"schema"'}))
    plain = json.dumps({'payload': {'id': 2, 'total': 1, 'note': 'schema'}, 'other': {'schema': ORDER}})
    fill(b, 'spelled', [(text, text) for text in texts] + [(None, plain)])

    query = "SELECT payload.total, payload.due, _decoded_key::json #>> '{payload,due}' FROM spelled ORDER BY _offset"
    assert asking.rows(b, query, KEY) == [(120.5, '2024-10-04', '2024-10-04')] * len(texts) + [(1, None, None)]
    assert found(b, 'spelled', {'range': {'payload.total': {'gt': 100}}})[0] == len(texts)
    assert found(b, 'spelled', {'term': {'payload.due': '2024-10-04'}})[0] == len(texts)


def test_uuids_json_and_integers_keep_their_types_in_a_view(b):
    token, names = 'c4ca4238-a0b9-2382-0dcc-509a6f75849b', ['Uuid', 'Json']
    uuid, document = ({'type': 'string', 'name': f'{DEBEZIUM}data.{name}'} for name in names)
    row = struct(id={'type': 'int64'}, token=uuid, doc=document)
    fill(b, 'typed', [(None, envelope(row, {'id': 7, 'token': token, 'doc': '{"b": 1, "a": [2]}'}))])

    select = 'SELECT payload.id AS id, payload.token AS token, payload.doc AS doc FROM typed'
    condition = f"""WHERE token = '{token.upper()}' AND doc = '{{"a":[2],"b":1}}'"""
    views.create(b, 'typed_view', f'SELECT * FROM ({select}) t {condition}')
    views.expect(b, 'typed_view', [{'id': 7, 'token': token, 'doc': {'b': 1, 'a': [2]}}])

    for table in f'({select}) t', 'typed_view':
        assert asking.rows(b, f'SELECT id / 2, doc FROM {table} {condition}', KEY) == [(3, {'b': 1, 'a': [2]})]


def test_debeziums_json_may_be_a_scalar(b):
    row, values = struct(doc={'type': 'string', 'name': DEBEZIUM + 'data.Json'}), [5, '5', 'a', True, [1]]
    fill(b, 'scalars', [(None, envelope(row, {'doc': json.dumps(value)})) for value in values])
    assert asking.rows(b, 'SELECT payload.doc FROM scalars ORDER BY _offset', KEY) == [(value,) for value in values]

    views.create(b, 'scalars_view', 'SELECT payload.doc AS doc FROM scalars')
    views.expect(b, 'scalars_view', [{'doc': value} for value in values])
    assert asking.rows(b, 'SELECT doc FROM scalars_view ORDER BY _offset', KEY) == [(value,) for value in values]


@pytest.mark.parametrize(
    ('name', 'kind', 'stored', 'cause'),
    [
        ('date', DAY, 2146033979, 'out of range'),  # Debezium's infinity
        ('timestamp', {'type': 'int64', 'name': DEBEZIUM + 'time.MicroTimestamp'}, -(2**63), 'out of range'),
        ('time', {'type': 'int64', 'name': DEBEZIUM + 'time.MicroTime'}, 86400 * 10**6, 'out of range'),
        ('decimal', NO_SCALE, '1234', 'without a scale'),
        ('json', {'type': 'string', 'name': DEBEZIUM + 'data.Json'}, '__debezium_unavailable_value', 'unavailable'),
    ],
)
def test_a_value_that_its_type_cannot_hold_is_an_error(b, name, kind, stored, cause):
    fill(b, f'odd_{name}', [(None, envelope(struct(id={'type': 'int32'}, x=kind), {'id': 1, 'x': stored}))])

    error = asking.sql(b, f'SELECT payload.x FROM odd_{name}', KEY).body['error']
    assert 'offset 0' in error and cause in error and f'TRY_CAST(x AS {name})' in error
    assert asking.rows(b, f'SELECT payload.id, TRY_CAST(payload.x AS {name}) FROM odd_{name}', KEY) == [(1, None)]


def test_a_damaged_envelope_is_decoded_or_left_alone(b):
    rng, whole = random.Random(1), [envelope(kind, stored) for kind, stored, _ in VALUES]
    whole += spellings(struct(a=CENTS), {'a': digits(1)})
    cut = [text[:end] for text in whole for end in range(1, len(text), 3)]
    changed = [
        text[:at] + rng.choice('{}[]",:0-n') + text[at + 1 :] for text in whole for at in range(10, len(text), 2)
    ]
    fill(b, 'damaged', ((None, text) for text in cut + changed))

    def is_json(text):
        try:
            return bool(json.loads(text))
        except ValueError:
            return False

    rows = asking.rows(b, 'SELECT _value, _decoded_value FROM damaged', KEY)
    assert len(rows) == len(cut + changed) and all(is_json(stored) == is_json(decoded) for stored, decoded in rows)


@pytest.mark.skipif(setups.NAME != 'single', reason='it starts its own node')
def test_an_index_of_the_last_release_is_made_again(d):
    rng, large = random.Random(1), {'range': {'payload.total': {'gt': 60}}}

    command = [releases.built(releases.LAST), 'start', '-d', d, '--bind=127.0.0.1', '--http-port=0']
    with Daemon(d, *WITH_KEY, command=command) as b:  # Less than 4 MiB would wait a minute for the indexer.
        fill(b, 't', orders(3000, lambda: rng.randbytes(1000).hex()), searchable='true')
        until(lambda: found(b, 't', {'exists': {'field': 'payload.id'}})[1])
        assert b.stop() == 0

    def is_indexed():
        count, by_index = found(b, 't', large)
        assert count == 2999, 'LOST hits'
        return by_index

    with Daemon(d, *WITH_KEY) as b:
        until(is_indexed)
