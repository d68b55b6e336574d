"""_value of Avro and Protobuf records, and the records that a pushed-down condition cannot read."""

import json
import random

import pytest

from lib import Daemon, asking, raw, setups, until, views
from lib.orders import framed, register, string
from lib.registry import record
from lib.secured import ask
from lib.views import KEY, WITH_KEY
from lib.web import metric

LEVEL = {'type': 'enum', 'name': 'Level', 'symbols': ['INFO', 'WARN']}
LINE = record(('level', LEVEL), ('message', 'string'), ('trace', 'bytes'))
PROTO = 'syntax = "proto3"; message Line { enum Level { INFO = 0; WARN = 1; } Level level = 1; }'
STORED_BYTES = 'Write _decoded_value'


@pytest.fixture(scope='module')
def b(tmp_path_factory):
    asking.need_sql()
    with Daemon(f'{tmp_path_factory.mktemp("encoded")}/data', *WITH_KEY) as broker:
        schema = register(broker, 'logs-value', json.dumps(LINE))
        warn = framed(schema, b'\2' + string('slow') + string('caused by timeout'))
        send(broker, 'logs', [warn] * 3 + [framed(schema, b'\0' + string('done') + string(''))] * 7)
        yield broker


def send(b, topic, values, *configs):
    c = raw.Connection(b.kafka)
    c.create_topic(topic, 1, -1, configs)
    until(lambda: c.produce(topic, raw.batch(values))[0] == 0)
    c.close()


def select(b, query, **more):
    status, body, _ = asking.sql(b, query, KEY, **more)
    assert status == 200, (query, body)
    return [tuple(row.values()) for row in body['rows']], ' '.join(body['warnings'])


def test_match_finds_what_a_search_finds(b):
    for word, count in ('warn', 3), ('done', 7), ('timeout', 3), ('level', 0):
        assert ask(b, 'POST /logs/_count', KEY, {'query': {'match': {'value': word}}}).body['count'] == count
        for query in (
            "SELECT count(*) FROM logs WHERE _value MATCH '{}'",
            "SELECT count(*) FROM logs WHERE match('{}', _value) OR _offset < 0",
            "SELECT count(*) FILTER (WHERE _value MATCH '{}') FROM tumble(logs, _timestamp, '1d')",
            "SELECT count(*) FROM (SELECT * FROM logs) WHERE _value MATCH '{}'",
            "WITH x(v) AS (SELECT _value FROM logs) SELECT count(*) FROM x WHERE v MATCH '{}'",
            "SELECT count(*) / 2 FROM (SELECT _value FROM logs UNION ALL SELECT _value FROM logs) WHERE _value MATCH '{}'",
            "SELECT count(*) FROM (SELECT DISTINCT _value, _offset FROM logs) WHERE _value MATCH '{}'",
            "SELECT count(*) FROM (SELECT 1 FROM logs GROUP BY _value, _offset HAVING _value MATCH '{}')",
            "SELECT count(*) FROM (SELECT _value FROM logs GROUP BY _value, _offset) WHERE _value MATCH '{}'",
        ):
            assert select(b, query.format(word)) == ([(count,)], ''), query

    (value,), *_ = select(b, "SELECT _value FROM logs WHERE _value MATCH 'warn'")[0]
    assert value.endswith('caused by timeout') and value.startswith('\0')


def test_match_sees_the_names_of_protobufs_enums(b):
    schema = register(b, 'protos-value', PROTO, 'PROTOBUF')
    send(b, 'protos', [framed(schema, b'\0\x08\1'), framed(schema, b'\0\x08\0')])
    assert select(b, "SELECT _offset FROM protos WHERE _value MATCH 'warn'") == ([(0,)], '')


def test_patterns_and_json_functions_refuse_the_stored_bytes(b):
    send(b, 'plain', [b'{"level":"WARN"}'])
    send(b, 'framed', [framed(register(b, 'framed-value', '{"type":"object"}', 'JSON'), b'{"level":"WARN"}')])
    for query, count in (
        ("SELECT count(*) FROM {} WHERE _value ILIKE '%warn%'", 1),
        ("SELECT count(*) FROM {} WHERE decode_utf8(_value) ~ 'slow'", 0),
        ("SELECT count(*) FROM (SELECT _value AS v FROM {}) WHERE v GLOB '*WARN*'", 1),
        ("SELECT count(json_extract_string(_value, 'level')) FROM {}", 1),
        ("SELECT count(*) FROM (SELECT _value FROM {0} UNION SELECT _value FROM {0}) WHERE _value MATCH 'warn'", 1),
    ):
        assert 'Write _decoded_value' in asking.sql(b, query.format('logs'), KEY).body['error'], query
        for topic in 'plain', 'framed':
            assert select(b, query.format(topic))[0] == [(count,)], query

    for condition in "hex(_value) LIKE '00%'", 'length(_value) > 0', "_decoded_value LIKE '%level%'":
        assert select(b, f'SELECT count(*) FROM logs WHERE {condition}') == ([(10,)], '')


def test_views_match_the_decoded_record_and_pause_at_patterns(b):
    views.create(b, 'matched', "SELECT _offset AS n FROM logs WHERE _value MATCH 'warn'")
    views.expect(b, 'matched', [{'n': n} for n in range(3)])

    views.create(b, 'liked', "SELECT _offset AS n FROM logs WHERE _value LIKE '%warn%'")
    assert STORED_BYTES in views.reason(b, 'liked')


UNREADABLE = [b'{"level":"error","ratio":NaN}', b'Traceback', b'', framed(9999, b'\2')]


def test_a_view_counts_the_unreadable_records_that_its_condition_drops(b):
    send(b, 'mixed', [b'{"level":"error"}', *UNREADABLE, *[b'{"level":"info"}'] * 300])
    for n, condition in enumerate(("level = 'error'", "level LIKE 'error'", "_value MATCH 'error' AND level > ''")):
        views.create(b, name := f'errors{n}', f'SELECT level FROM mixed WHERE {condition}', "unreadable='null'")
        views.expect(b, name, [{'level': 'error'}])
        until(lambda: views.shown(b, name)['unreadable'] == len(UNREADABLE), condition)


def test_an_equality_meets_unreadable_values_with_an_index_and_without(b):
    rng = random.Random(1)
    for topic, configs in ('scanned', []), ('indexed', [('searchable', 'true')]):
        send(b, topic, [b'{"level":"error"}'], *configs)
        for n in range(8):  # less than 4 MiB would wait a minute for the indexer
            info = json.dumps({'level': 'info', 'more': rng.randbytes(400).hex()}).encode()
            send(b, topic, [info] * 1000)
            send(b, topic, UNREADABLE[n : n + 1] or [b'{}'])

    def records_read(topic):
        before = metric(b, 'chronik_sql_records_total')
        answer = select(b, f"SELECT count(*) FROM readable({topic}) WHERE level = 'error'")
        read = metric(b, 'chronik_sql_records_total') - before
        assert answer == select(b, f"SELECT count(*) FROM readable({topic}) WHERE level LIKE 'error'")
        assert answer[0] == [(1,)]
        assert 'offset 1001' in asking.sql(b, f"SELECT 1 FROM {topic} WHERE level = 'error'", KEY).body['error']
        return read

    records_read('scanned')
    if not setups.IS_CLUSTER:  # There the asked node leads no partition, so it has no index.
        until(lambda: records_read('indexed') < 6000, 'the index skips nothing')


def test_debeziums_days_are_dates(b):
    day = {'type': 'int', 'connect.name': 'io.debezium.time.Date'}
    schema = register(b, 'people-value', json.dumps(record(('born', day))))
    send(b, 'people', [framed(schema, raw.varint(12000))])
    assert select(b, "SELECT born FROM people WHERE born > DATE '2000-01-01'") == ([('2002-11-09',)], '')

    send(b, 'stored', [framed(schema, raw.varint(12000))], ('schema.logical.types', 'standard'))
    assert select(b, "SELECT born, DATE '1970-01-01' + born FROM stored") == ([(12000, '2002-11-09')], '')


def test_a_member_in_the_payload_of_connects_envelope_warns(b):
    send(b, 'wrapped', [b'{"schema":{"type":"struct"},"payload":{"id":7}}'])
    query = 'SELECT _decoded_value::json {} FROM wrapped'

    rows, warning = select(b, query.format("->> 'id'"))
    assert rows == [(None,)] and "x -> 'payload' ->> 'name'" in warning
    assert select(b, query.format("->> 'other'")) == ([(None,)], '')
    assert select(b, query.format("-> 'payload' ->> 'id' = '7'"))[1] == ''
