"""Statements that SQLite would answer otherwise than PostgreSQL. Each gets PostgreSQL's answer for the same text, or an error."""

import contextlib
import json

import pytest
from engine import Engine, need_sql
from port import PORT, SYNC, Session, bind, execute, parse
from postgres import install, postgres

from lib import Daemon, raw, until
from lib.asking import batch, fill, rows, sql
from lib.views import AT_ONCE, KEY, WITH_KEY

COLUMNS = 'id numeric, part numeric, due text, minutes numeric, price numeric, ok boolean, name text, j jsonb, tags text[], nums int[]'
ROWS = [
    (1, 1, 'b', 50, 1.5, True, 'Hello', {'n': 9, 'm': 3, 's': 'x', 'at': '2020-01-01T10:00:00Z'}, ['a', '7'], [1, 2]),
    (2, 1, 'a', 40, 2, False, 'ab', {'n': 10, 'm': 4, 's': 'y', 'at': '2020-01-01T11:00:00+05:00'}, [], [3, None]),
    (3, 2, None, 0, 4, None, 'AB', {}, None, None),
]
RECORDS = [dict(zip((column.split()[0] for column in COLUMNS.split(', ')), row)) for row in ROWS]
TABLES = {'t': (COLUMNS, RECORDS), 'u': ('id int, word text', [{'id': n, 'word': 'w'} for n in (2, 1, 9)])}

# A statement, and words of its error.
REFUSED = {
    'SELECT count(*) FROM t NATURAL JOIN u': 'NATURAL JOIN would',
    "SELECT '[5,9]'::jsonb ->> 0 + 1": 'Write parentheses',
    "SELECT j || j -> 'n' FROM t WHERE id = 1": 'Write parentheses',
    'SELECT 200 / minutes FROM t': 'by zero',
    'SELECT div(price, minutes) FROM t': 'by zero',
    "SELECT INTERVAL '1 day' / minutes FROM t": 'by zero',
    'SELECT ln(minutes) FROM t': 'ln(0)',
    'SELECT log(2, minutes) FROM t': 'ln(0)',
    'SELECT ARRAY[1]::text': 'json(x)::text',
    "SELECT jsonb_build_object('a', 1)::text": 'json(x)::text',
    "SELECT 'A'::bytea::text": 'decode_utf8',
    'SELECT CAST(16777217 AS real)': 'DOUBLE PRECISION',
    'SELECT to_json(ARRAY[ARRAY[1]] || ARRAY[2])': 'one dimension',
    'SELECT ARRAY[ARRAY[1]] @> ARRAY[1]': 'one dimension',
    'SELECT (ARRAY[ARRAY[1, 2]])[1]': 'one dimension',
    'SELECT count(*) FROM unnest(ARRAY[ARRAY[1, 2]])': 'one dimension',
    "SELECT x::text FROM jsonb_array_elements('[1, 0.10000000000000000001]') x": 'more digits',
    "SELECT to_json(tags || '{7}') FROM t WHERE id = 2": 'ARRAY[1, 2]',
    "SELECT tags || 'x' FROM t": 'has lists',
}

ANSWERED = [
    'SELECT id FROM t ORDER BY due DESC LIMIT 1',
    'SELECT id FROM t ORDER BY due',
    'SELECT upper(due) FROM t ORDER BY 1 DESC',
    'SELECT id FROM t ORDER BY id / 2, due DESC',
    'SELECT id FROM t ORDER BY due COLLATE "C" DESC',
    f'SELECT id FROM t ORDER BY due DESC{", id DESC" * 40}',
    'SELECT due, count(*) FROM t GROUP BY due ORDER BY due DESC LIMIT 1',
    'SELECT due, count(*) FROM t GROUP BY due ORDER BY due',
    'SELECT part, count(*) FROM t GROUP BY ROLLUP (part) ORDER BY part DESC',
    'SELECT DISTINCT due FROM t ORDER BY due DESC',
    'SELECT due FROM t UNION SELECT word FROM u ORDER BY 1 DESC',
    'SELECT DISTINCT ON (id / 2) id FROM t ORDER BY id / 2, due DESC',
    'SELECT rank() OVER (ORDER BY due DESC) FROM t ORDER BY id',
    "SELECT string_agg(name, '' ORDER BY due DESC) FROM t",
    'SELECT u.id FROM u LEFT JOIN t ON t.id = u.id ORDER BY t.id DESC',
    'SELECT n FROM generate_series(1, 1001) n ORDER BY n / 2 DESC, nullif(n, 1000) DESC LIMIT 1',
    'SELECT n FROM generate_series(1, 1001) n ORDER BY n % 1000, nullif(n, 1) DESC LIMIT 2',
    'SELECT due, count(*) FROM t GROUP BY due ORDER BY due LIMIT 1',
    'SELECT sum(minutes) / 60 FROM t',
    'SELECT (s + 10) / 40 * 40 FROM (SELECT coalesce(sum(minutes), 0) AS s FROM t) a',
    'SELECT sum(minutes - id) / 60 FROM t',
    "SELECT max(j ->> 'n') FROM t",
    "SELECT id FROM (SELECT id, j #>> '{n}' AS n FROM t) a ORDER BY n NULLS LAST",
    "SELECT id FROM t ORDER BY j ->> 'at' NULLS LAST",
    "SELECT count(*) FROM t WHERE j ->> 'n' > '5'",
    "SELECT count(*) FROM t WHERE j ->> 'n' > j ->> 'm'",
    "SELECT count(*) FROM t WHERE j ->> 'n' IN ('09', 'x')",
    "SELECT count(*) FROM t WHERE j ->> 'at' < '2020-01-01 12:00'",
    "SELECT '{\"n\":7.0}'::jsonb ->> 'n' = '7'",
    "SELECT '[[7.0]]'::jsonb -> 0 ->> 0 IN ('6', '7')",
    "SELECT '[7.50]'::jsonb ->> 0 = '7.5'",
    "SELECT n = '7' FROM (SELECT '[7.0]'::jsonb ->> 0 AS n) a",
    'SELECT upper(due) FROM t GROUP BY 1 ORDER BY 1 DESC LIMIT 1',
    'SELECT due FROM (SELECT due FROM t) a GROUP BY 1 ORDER BY 1 DESC LIMIT 1',
    'SELECT t.id FROM u LEFT JOIN t ON t.id = u.id GROUP BY 1 ORDER BY 1 DESC LIMIT 1',
    "SELECT substr('Hello', -2)",
    "SELECT count(*) FROM t WHERE name LIKE 'a%'",
    "SELECT 'is ' || ok FROM t ORDER BY id",
    'SELECT name || ok FROM t ORDER BY id',
    'SELECT CAST(id > 1 AS text) FROM t ORDER BY t.id',
    'SELECT count(*) FROM t a, t b RIGHT JOIN u ON u.id = b.id',
    'SELECT * FROM (SELECT 7 AS a, 1 AS id) a JOIN (SELECT 1 AS id) b USING (id)',
    'WITH a AS (SELECT count(*) FROM u), u AS (SELECT 1) SELECT * FROM a',
    'SELECT CAST(minutes AS text) FROM (VALUES (9), (10)) a(minutes) ORDER BY minutes',
    'SELECT minutes FROM t GROUP BY 1 ORDER BY 1 DESC LIMIT 1',
    'SELECT due FROM t WHERE due IS NOT NULL GROUP BY 1 ORDER BY 1 DESC LIMIT 1',
    'SELECT due FROM t WHERE id < 3 GROUP BY 1 ORDER BY 1 DESC LIMIT 1',
    "SELECT (ARRAY[ARRAY[1, 2]])[1][2], '[7.5]'::jsonb ->> 0 IN ('7', '7.5')",
    "SELECT count(*) FROM (SELECT jsonb_array_elements('[[0.10000000000000000001], 0.5]')) a",
    'SELECT id FROM t ORDER BY minutes DESC',
    'SELECT id FROM t ORDER BY due DESC NULLS LAST',
    'SELECT id FROM t WHERE id < 3 ORDER BY due DESC',
    'SELECT id FROM t WHERE id = 3 ORDER BY due DESC',
    'SELECT id FROM t ORDER BY part DESC, due DESC',
    'SELECT due FROM t GROUP BY due HAVING sum(minutes) > 0 ORDER BY due',
    'SELECT id, due FROM t GROUP BY 1, 2 ORDER BY 1, 2',
    'SELECT DISTINCT ON (part) id FROM t ORDER BY part, due DESC',
    'SELECT rank() OVER (PARTITION BY part ORDER BY due DESC) FROM t ORDER BY id',
    "SELECT string_agg(name, '' ORDER BY part, due DESC) FROM t",
    'SELECT n FROM generate_series(1, 1001) n ORDER BY n / 2 DESC, n DESC LIMIT 1',
    'SELECT sum(minutes) / 30, sum(minutes) / 60.0, div(sum(minutes), 60), sum(minutes)::numeric / 60 FROM t',
    'SELECT sum(price) / 2, 1.0 * sum(minutes) / 60, avg(minutes) / 60, sum(minutes::bigint) / 60 FROM t',
    'SELECT count(*) FROM (SELECT id FROM t) a NATURAL JOIN u',
    "SELECT max(j ->> 'm'), max(j ->> 's'), max((j ->> 'n')::int), max((j ->> 'n')::text) FROM t",
    "SELECT count(*) FROM t WHERE j ->> 'n' = '9' OR j ->> 'm' > '3' OR j ->> 'at' >= '2020-01-02'",
    "SELECT '[[5]]'::jsonb -> 0 ->> 0, ('[5]'::jsonb ->> 0)::int + 1",
    'SELECT 200 / nullif(minutes, 0), CASE WHEN minutes > 0 THEN 200 / minutes END FROM t ORDER BY id',
    "SELECT substr('Hello', 2), substr('Hello', 0, 2), substr('lo', -2), right('Hello', 2)",
    "SELECT ok::text, name || due, name = '{}', j = '{}', j @> '{}' FROM t ORDER BY id",
    'SELECT count(*) FROM t a, t b LEFT JOIN u ON u.id = b.id',
    'WITH u AS (SELECT id FROM u) SELECT count(*) FROM u',
    "SELECT tags = '{}', '{a,7}' = tags, nums > '{\"2\"}', tags IN ('{}', '{b}') FROM t ORDER BY id",
    "SELECT 'a' <> ALL(tags), 1 = ANY(nums), id = ANY('{1,3}'), id = ANY('{2}'::int[]) FROM t ORDER BY id",
    'SELECT id = ANY(ARRAY[3] || nums), id = ANY(NULL) FROM t ORDER BY id',
    "SELECT to_json(tags || ARRAY['new']), to_json(nums || 9), to_json(0 || nums) FROM t ORDER BY id",
    "SELECT to_json(tags || due), to_json(ARRAY['a'] || due), to_json(tags || '{b}') FROM t ORDER BY id",
    'SELECT to_json(array_agg(id ORDER BY id) || array_agg(id) FILTER (WHERE id > 9)), to_json(ARRAY[1] || NULL) FROM t',
    "SELECT to_json(coalesce(tags, '{}')), tags @> '{a}', tags @> '{}', nums <@ nums FROM t ORDER BY id",
    "SELECT to_json(coalesce(array_agg(id), '{}')) FROM t WHERE id > 9",
    'SELECT a[1] FROM (SELECT DISTINCT ARRAY[7, 8] AS a FROM t) s',
]


def is_same(ours, theirs):
    """Takes a value of the engine's JSON, and PostgreSQL's text."""
    if ours is None or theirs is None or isinstance(ours, str):
        return ours == theirs
    return ours == json.loads({'t': '1', 'f': '0'}.get(theirs, theirs))


def test_the_answer_is_postgresqls_or_an_error(d):
    if not install():
        pytest.skip('PostgreSQL is missing')
    with postgres(d) as server, Engine() as engine:
        engine.tell('dialect', 'postgres')
        for name, (columns, records) in TABLES.items():
            server.ask(f"CREATE TABLE {name} AS SELECT * FROM json_to_recordset('{json.dumps(records)}') r({columns})")
            for record in records:
                engine.add(name, json.dumps(record))

        for query, words in REFUSED.items():
            assert words in engine.ask(query)['error'], query

        for query in ANSWERED:
            ours, theirs = engine.ask(query), server.ask(query)[1]
            assert not ours['warnings'] and len(ours['rows']) == len(theirs), (query, ours)
            assert all(all(map(is_same, *pair)) for pair in zip(ours['rows'], theirs)), (query, ours, theirs)


def test_long_quotients_and_extracted_local_times(d):
    hour = "date_trunc('hour', {}) AT TIME ZONE 'Asia/Tokyo'".format
    cases = {
        'round(544105369600000 / 7.0, 2)::text': '77729338514285.71',
        "to_char(544105369600000 / 7.0, '99999999999999.99')": ' 77729338514285.71',
        'round(1 / 4.0, 20)': 0.25,
        hour("(o ->> 'local')::timestamp"): '2026-01-01T01:00:00Z',
        hour("(o ->> 'local')::timestamptz"): '2026-01-01T19:00:00',
        hour('o.local'): '2026-01-01T01:00:00Z',
        hour("o ->> 'west'"): '2026-01-02T00:00:00',
    }
    with Daemon(d, *WITH_KEY) as b, contextlib.closing(raw.Connection(b.kafka)) as c:
        at = '2026-01-01T10:00:00'
        fill(c, 't', [{'o': {'local': at, 'west': f'{at}-05:00'}}])
        for value, wanted in cases.items():
            assert rows(b, f'SELECT {value} FROM t', KEY) == [(wanted,)], value

        assert 'more digits' in sql(b, 'SELECT trunc(1 / 3.0, 20)', KEY).body['error']


def test_arrays_at_each_interface(d):
    with Daemon(f'{d}/data', *PORT, *WITH_KEY) as b, contextlib.closing(raw.Connection(b.kafka)) as c:
        fill(c, 't', RECORDS)
        fill(c, 'old', RECORDS + [{'id': 9}] * 250)

        fill(c, 'deep', [{'a': RECORDS[0]}])
        assert rows(b, "SELECT a.nums @> '{2}' FROM deep", KEY) == [(True,)]
        assert sql(b, 'SELECT a.nums || 9 AS n FROM deep', KEY, format='ndjson').body.strip() == b'{"n":[1,2,9]}'

        # The column keeps its digits, so the sort has a key of its own.
        fill(c, 'prices', [(None, b'{"p":1.50}', 0), (None, b'{}', 0)], **{'retention.ms': '-1'})
        assert rows(b, 'SELECT p FROM prices ORDER BY p', KEY) == [(1.5,), (None,)]

        for ids in '{1,3}', '[1,3]':
            assert rows(b, 'SELECT id FROM t WHERE id = ANY(?)', KEY, params=[ids]) == [(1,), (3,)]

        with contextlib.closing(Session(b, password=KEY['X-API-Key'])) as s:
            s.send(parse("SELECT id FROM t WHERE tags = $1 AND 'a' <> ALL(tags)"), bind(b'{}'), execute(), SYNC)
            assert [int(row[0]) for row in s.read().rows] == [2]

            # The sample shows no lists. Over HTTP the statement begins again.
            query = 'SELECT nums || 9 FROM old WHERE id = 1'
            assert 'has lists' in s.ask(query).error[1]
            assert rows(b, query, KEY) == [([1, 2, 9],)]

        query = "SELECT tags || ARRAY['x'] AS a, nums || 9 AS b, 1 = ANY(nums) AS c FROM t WHERE id <> 2"
        assert sql(b, f'CREATE MATERIALIZED VIEW v WITH ({AT_ONCE}) AS {query}', KEY).status == 200
        wanted = [(['a', '7', 'x'], [1, 2, 9], True), (['x'], [9], None)]
        until(lambda: rows(b, 'SELECT a, b, c FROM v', KEY) == wanted, 'the view has other rows')

        query = """SELECT window_start, a[1] AS n
            FROM (SELECT DISTINCT window_start, ARRAY[7, 8] AS a FROM tumble(deep, _timestamp, '1s')) s"""
        assert sql(b, f'CREATE MATERIALIZED VIEW w WITH ({AT_ONCE}) AS {query}', KEY).status == 200
        until(lambda: rows(b, 'SELECT n FROM w', KEY) == [(7,)], 'the view has other rows')

        fill(c, 'long', [b'{"a":[1234567.123456789012],"b":[ [1]]}'])
        for call, words in ('unnest(a)', 'more digits'), ('unnest(b)', 'dimension'), ('b[1]', 'dimension'):
            assert words in sql(b, f'SELECT {call} FROM long', KEY).body['error'], call


def test_a_view_remembers_its_arrays(d):
    create = f'CREATE MATERIALIZED VIEW v WITH ({AT_ONCE}) AS SELECT nums || 9 AS a FROM t'
    wanted = []
    for nums in [1], None:
        with Daemon(f'{d}/data', *WITH_KEY) as b, contextlib.closing(raw.Connection(b.kafka)) as c:
            if nums:
                fill(c, 't', [{'nums': nums}])
                assert sql(b, create, KEY).status == 200
            else:
                assert c.produce('t', batch([(None, b'{}', 0)]), 0)[0] == 0
            wanted.append(((nums or []) + [9],))
            until(lambda b=b: rows(b, 'SELECT a FROM v', KEY) == wanted, 'the view has other rows')


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
