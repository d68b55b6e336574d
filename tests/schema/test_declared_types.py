"""The types of a schema hold in SQL as a table's do in PostgreSQL: in sums, in casts, through views, and across versions."""

import json
import struct

import pytest

from lib import Daemon, asking, raw, until, views
from lib.orders import framed, register, string
from lib.registry import record
from lib.views import KEY, WITH_KEY

TIME = {'type': 'int', 'logicalType': 'time-millis'}
DAY = {'type': 'int', 'logicalType': 'date'}
PROTO = """syntax = "proto3";
import "google/protobuf/duration.proto";
import "google/protobuf/wrappers.proto";
message Call { google.protobuf.Duration took = 1; google.protobuf.Int64Value n = 2; int32 tries = 3; }"""
COMPACTED = {'cleanup.policy': 'compact'}


def row(q, big, w, tm, s):
    return raw.varint(q) + raw.varint(big) + struct.pack('<d', w) + raw.varint(tm) + string(s)


@pytest.fixture(scope='module')
def b(tmp_path_factory):
    asking.need_sql()
    with Daemon(f'{tmp_path_factory.mktemp("types")}/data', *WITH_KEY) as broker:
        c = raw.Connection(broker.kafka)
        fields = ('q', 'int'), ('big', 'long'), ('w', 'double'), ('tm', TIME), ('s', 'string')
        schema = register(broker, 'sales-value', json.dumps(record(*fields)))
        rows = row(3, 3, 2.5, 78600000, '2024-03-31T02:30:00+02:00'), row(4, 4, 0.5, 28800000, '2024-03-31T01:00:00Z')
        asking.fill(c, 'sales', [framed(schema, it) for it in rows])

        plain, dated = (register(broker, 'days-value', json.dumps(record(('d', kind)))) for kind in ('int', DAY))
        asking.fill(c, 'days', [framed(it, raw.varint(19000)) for it in (plain, dated)])

        schema = register(broker, 'calls-value', PROTO, 'PROTOBUF')
        asking.fill(c, 'calls', [framed(schema, b'\0\x0a\x02\x08\x09\x12\x02\x08\x07\x18\x03')])
        asking.fill(c, 'declared', [{'q': 3}, {'q': 4}], **{'sql.columns': 'q integer'})
        asking.fill(c, 'accounts', [('a', {'id': 1}, views.now_ms())], **COMPACTED)

        views.create(broker, 'copied', 'SELECT * FROM sales')
        views.create(broker, 'named', 'SELECT q, big, w, tm, s FROM sales')
        until(lambda: len(views.rows(broker, 'copied') + views.rows(broker, 'named')) == 4)
        yield broker


OF_SALES = {
    'sum(q) / 2': 3,
    'sum(q + 2) / count(*)': 5,
    'sum(big) / 2': 3.5,
    'min(q / 2) + min(big / 2)': 2,
    'sum(w::int)': 2,
    'max(round(w))': 2,
    "count(*) FILTER (WHERE tm = '21:50:00')": 1,
    "count(*) FILTER (WHERE tm >= '9:00')": 1,
    'min(s)': '2024-03-31T01:00:00Z',
    '(array_agg(q ORDER BY q))[1] / 2': 1,
}
RIGHT = {
    **{f'SELECT {e} FROM {topic}': value for e, value in OF_SALES.items() for topic in ('sales', 'copied', 'named')},
    'SELECT sum(q) / 2 FROM declared': 3,
    'SELECT sum(n / 2) + sum(tries) / 2 FROM calls': 4,
    'SELECT max(took.seconds) FROM calls': 9,
    "SELECT count(*) FROM days WHERE d = '2022-01-08'": 2,
    'SELECT (ARRAY[3, 5])[1] / 2': 1,
    'SELECT sum((ARRAY[q])[1]) / 2 + sum((ARRAY[big])[1]) / 2 FROM sales': 6.5,
    "SELECT (date_part('minute', TIMESTAMP '2024-01-01 00:15') / 30)::int": 0,
    "SELECT (extract(minute FROM TIMESTAMP '2024-01-01 00:15') / 30)::int": 1,
    'SELECT round(power(3, 2) / 2)': 4,
    'SELECT round(x / 2) FROM (SELECT sqrt(25) AS x) s': 2,
    'SELECT round(sqrt(25)::numeric / 2) + round(sqrt(25.0) / 2)': 6,
}
REFUSED = {
    'SELECT max(took) FROM calls': 'such as took.seconds',
    'SELECT n FROM (SELECT * FROM calls) c ORDER BY took': 'such as took.seconds',
    'SELECT sum(took) FROM calls': 'Name one of its members',
    "SELECT 1 FROM calls WHERE took > INTERVAL '1 second'": 'Name one of its members',
}


@pytest.mark.parametrize('query', RIGHT)
def test_the_right_answer(b, query):
    assert asking.rows(b, query, KEY) == [(RIGHT[query],)]


@pytest.mark.parametrize('query', REFUSED)
def test_a_refusal_names_the_remedy(b, query):
    assert REFUSED[query] in asking.sql(b, query, KEY).body['error']


def test_a_compacted_view_needs_the_key_of_a_compacted_source(b):
    def create(source):
        select = f'SELECT id AS _key FROM {source}'
        return asking.sql(b, f"CREATE MATERIALIZED VIEW ids WITH ('cleanup.policy'='compact') AS {select}", KEY).body

    assert "history('accounts')" in create('accounts')['error']
    assert 'error' not in create('history(accounts)')
