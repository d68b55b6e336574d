"""Each chosen difference from PostgreSQL warns where it changes the result, and ordinary statements stay quiet.
Both get the same text."""

import contextlib
import json

import pytest
from engine import Engine, need_sql
from port import PORT, SYNC, Session, bind, execute, parse
from postgres import Refused, install, postgres

from lib import Daemon, raw, until
from lib.asking import batch, fill, rows, sql
from lib.views import AT_ONCE, KEY, WITH_KEY

BOTH, POSTGRES, RELEASED = ('postgres', 'released'), ('postgres',), ('released',)
COLUMNS = (
    'id int, part int, due text, minutes int, price numeric, ok boolean, name text, j jsonb, tags text[], nums int[]'
)
ROWS = [
    (1, 1, 'b', 50, 1.5, True, 'Hello', {'n': 9, 'm': 3, 's': 'x', 'at': '2020-01-01T10:00:00Z'}, ['a', '7'], [1, 2]),
    (2, 1, 'a', 40, 2, False, 'ab', {'n': 10, 'm': 4, 's': 'y', 'at': '2020-01-01T11:00:00+05:00'}, [], [3, None]),
    (3, 2, None, 0, 4, None, 'AB', {}, None, None),
]
RECORDS = [dict(zip((column.split()[0] for column in COLUMNS.split(', ')), row)) for row in ROWS]
TABLES = {'t': (COLUMNS, RECORDS), 'u': ('id int, word text', [{'id': n, 'word': 'w'} for n in (2, 1, 9)])}

# The dialects in which the statement warns with these words. In the others it is quiet.
DIFFERENT = [
    (BOTH, 'sql.strict', 'SELECT id FROM t ORDER BY due DESC LIMIT 1'),
    (RELEASED, 'NULLS LAST', 'SELECT id FROM t ORDER BY due'),
    (BOTH, 'NULLS LAST', 'SELECT upper(due) FROM t ORDER BY 1 DESC'),
    (BOTH, 'NULLS LAST', 'SELECT id FROM t ORDER BY id / 2, due DESC'),
    (BOTH, 'NULLS LAST', 'SELECT id FROM t ORDER BY due COLLATE "C" DESC'),
    (BOTH, 'NULLS LAST', f'SELECT id FROM t ORDER BY due DESC{", id DESC" * 40}'),
    (BOTH, 'NULLS LAST', 'SELECT due, count(*) FROM t GROUP BY due ORDER BY due DESC LIMIT 1'),
    (RELEASED, 'NULLS LAST', 'SELECT due, count(*) FROM t GROUP BY due ORDER BY due'),
    (BOTH, 'NULLS LAST', 'SELECT part, count(*) FROM t GROUP BY ROLLUP (part) ORDER BY part DESC'),
    (BOTH, 'NULLS LAST', 'SELECT DISTINCT due FROM t ORDER BY due DESC'),
    (BOTH, 'NULLS LAST', 'SELECT due FROM t UNION SELECT word FROM u ORDER BY 1 DESC'),
    (BOTH, 'NULLS LAST', 'SELECT DISTINCT ON (id / 2) id FROM t ORDER BY id / 2, due DESC'),
    (BOTH, 'NULLS LAST', 'SELECT rank() OVER (ORDER BY due DESC) FROM t ORDER BY id'),
    (BOTH, 'NULLS LAST', "SELECT string_agg(name, '' ORDER BY due DESC) FROM t"),
    (BOTH, 'NULLS LAST', 'SELECT u.id FROM u LEFT JOIN t ON t.id = u.id ORDER BY t.id DESC'),
    (
        BOTH,
        'NULLS LAST',
        'SELECT n FROM generate_series(1, 1001) n ORDER BY n / 2 DESC, nullif(n, 1000) DESC LIMIT 1',
    ),
    (BOTH, 'NULLS LAST', 'SELECT n FROM generate_series(1, 1001) n ORDER BY n % 1000, nullif(n, 1) DESC LIMIT 2'),
    (RELEASED, 'NULLS LAST', 'SELECT due, count(*) FROM t GROUP BY due ORDER BY due LIMIT 1'),
    (POSTGRES, 'div(sum', 'SELECT sum(minutes) / 60 FROM t'),
    (POSTGRES, 'div(sum', 'SELECT (s + 10) / 40 * 40 FROM (SELECT coalesce(sum(minutes), 0) AS s FROM t) a'),
    (POSTGRES, 'div(sum', 'SELECT sum(minutes - id) / 60 FROM t'),
    (BOTH, 'NATURAL', 'SELECT count(*) FROM t NATURAL JOIN u'),
    (BOTH, 'as texts', "SELECT max(j ->> 'n') FROM t"),
    (BOTH, 'as texts', "SELECT id FROM (SELECT id, j #>> '{n}' AS n FROM t) a ORDER BY n NULLS LAST"),
    (BOTH, 'as texts', "SELECT id FROM t ORDER BY j ->> 'at' NULLS LAST"),
    (BOTH, 'as texts', "SELECT count(*) FROM t WHERE j ->> 'n' > '5'"),
    (BOTH, 'as texts', "SELECT count(*) FROM t WHERE j ->> 'n' > j ->> 'm'"),
    (BOTH, 'as texts', "SELECT count(*) FROM t WHERE j ->> 'n' IN ('09', 'x')"),
    (BOTH, 'as texts', "SELECT count(*) FROM t WHERE j ->> 'at' < '2020-01-01 12:00'"),
    (BOTH, 'binds', "SELECT '[5,9]'::jsonb ->> 0 + 1"),
    (BOTH, 'binds', "SELECT j || j -> 'n' FROM t WHERE id = 1"),
    (BOTH, 'by zero', 'SELECT 200 / minutes FROM t'),
    (BOTH, 'by zero', 'SELECT div(price, minutes) FROM t'),
    (BOTH, 'by zero', "SELECT INTERVAL '1 day' / minutes FROM t"),
    (BOTH, 'ln(0)', 'SELECT ln(minutes) FROM t'),
    (BOTH, 'ln(0)', 'SELECT log(2, minutes) FROM t'),
    (BOTH, 'spells', 'SELECT ARRAY[1]::text'),
    (BOTH, 'spells', "SELECT jsonb_build_object('a', 1)::text"),
    (BOTH, 'digits', "SELECT 'A'::bytea::text"),
    (BOTH, 'REAL', 'SELECT CAST(16777217 AS real)'),
    (BOTH, 'dimension', 'SELECT to_json(ARRAY[ARRAY[1]] || ARRAY[2])'),
    (BOTH, 'dimension', 'SELECT ARRAY[ARRAY[1]] @> ARRAY[1]'),
    (BOTH, 'dimension', 'SELECT (ARRAY[ARRAY[1, 2]])[1]'),
    (BOTH, 'dimension', 'SELECT count(*) FROM unnest(ARRAY[ARRAY[1, 2]])'),
    (BOTH, 'rounded', "SELECT x::text FROM jsonb_array_elements('[1, 0.10000000000000000001]') x"),
    (BOTH, 'as texts', """SELECT '{"n":7.0}'::jsonb ->> 'n' = '7'"""),
    (BOTH, 'as texts', "SELECT '[[7.0]]'::jsonb -> 0 ->> 0 IN ('6', '7')"),
    (BOTH, 'as texts', "SELECT '[7.50]'::jsonb ->> 0 = '7.5'"),
    (BOTH, 'as texts', "SELECT n = '7' FROM (SELECT '[7.0]'::jsonb ->> 0 AS n) a"),
    (BOTH, 'NULLS LAST', 'SELECT upper(due) FROM t GROUP BY 1 ORDER BY 1 DESC LIMIT 1'),
    (BOTH, 'NULLS LAST', 'SELECT due FROM (SELECT due FROM t) a GROUP BY 1 ORDER BY 1 DESC LIMIT 1'),
    (BOTH, 'NULLS LAST', 'SELECT t.id FROM u LEFT JOIN t ON t.id = u.id GROUP BY 1 ORDER BY 1 DESC LIMIT 1'),
    (BOTH, 'spelling decided', "SELECT to_json(tags || '{7}') FROM t WHERE id = 2"),
    (BOTH, 'has lists', "SELECT tags || 'x' FROM t"),
    (RELEASED, 'substr()', "SELECT substr('Hello', -2)"),
    (RELEASED, 'LIKE', "SELECT count(*) FROM t WHERE name LIKE 'a%'"),
    (RELEASED, 'true or false', "SELECT 'is ' || ok FROM t ORDER BY id"),
    (RELEASED, 'true or false', 'SELECT name || ok FROM t ORDER BY id'),
    (RELEASED, 'true or false', 'SELECT CAST(id > 1 AS text) FROM t ORDER BY t.id'),
    (RELEASED, 'comma', 'SELECT count(*) FROM t a, t b RIGHT JOIN u ON u.id = b.id'),
    (RELEASED, 'USING', 'SELECT * FROM (SELECT 7 AS a, 1 AS id) a JOIN (SELECT 1 AS id) b USING (id)'),
    (RELEASED, 'inside WITH', 'WITH a AS (SELECT count(*) FROM u), u AS (SELECT 1) SELECT * FROM a'),
    (RELEASED, 'alias', 'SELECT CAST(minutes AS text) FROM (VALUES (9), (10)) a(minutes) ORDER BY minutes'),
]

QUIET = [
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


def outcome(server, engine, dialect, query):
    """Returns whether the result is PostgreSQL's, and the engine's warnings."""
    engine.tell('dialect', dialect)
    ours = engine.ask(query)
    assert 'rows' in ours, (query, ours)
    try:
        theirs = server.ask(query)[1]
    except Refused as refusal:
        assert refusal.args[0].startswith('22'), query  # a value is wrong, and not the statement
        return False, ours['warnings']
    same = len(ours['rows']) == len(theirs) and all(all(map(is_same, *pair)) for pair in zip(ours['rows'], theirs))
    return same, ours['warnings']


def test_a_warning_comes_where_the_result_differs(d):
    if not install():
        pytest.skip('PostgreSQL is missing')
    bugs = []
    with postgres(d) as server, Engine() as engine:
        for name, (columns, records) in TABLES.items():
            server.ask(f"CREATE TABLE {name} AS SELECT * FROM json_to_recordset('{json.dumps(records)}') r({columns})")
            for record in records:
                engine.add(name, json.dumps(record))

        for dialects, words, query in DIFFERENT + [((), '', query) for query in QUIET]:
            for dialect in BOTH:
                same, warnings = outcome(server, engine, dialect, query)
                if same == (dialect in dialects) or (words in warnings if words else bool(warnings)) == same:
                    bugs.append(f'{dialect}: {query}: {engine.ask(query)}')
    assert not bugs, '\n'.join(bugs)


def test_char_warns_of_another_length(_):
    with Engine() as engine:
        warns = ['CHAR' in engine.ask(f"SELECT CAST('äb' AS char({n}))")['warnings'] for n in (1, 2, 3)]
    assert warns == [True, False, True]


def test_inexact_digits_and_extracted_local_times_warn(d):
    hour = "date_trunc('hour', {}) AT TIME ZONE 'Asia/Tokyo'".format
    cases = {
        'round(544105369600000 / 7.0, 2)': '15 digits',
        'trunc(1 / 3.0, 20)': '15 digits',
        "to_char(544105369600000 / 7.0, '99999999999999.99')": '15 digits',
        'round(544105369600000 / 7.0, 1)': None,
        'round(1 / 4.0, 20)': None,
        hour("o ->> 'local'"): 'without an offset',
        hour("o #>> '{local}'"): 'without an offset',
        hour("(o ->> 'local')::timestamp"): None,
        hour("(o ->> 'local')::timestamptz"): None,
        hour("o ->> 'utc'"): None,
        hour("o ->> 'west'"): None,
    }
    with Daemon(d, *WITH_KEY) as b, contextlib.closing(raw.Connection(b.kafka)) as c:
        at = '2026-01-01T10:00:00'
        fill(c, 't', [{'o': {'local': at, 'utc': f'{at}Z', 'west': f'{at}-05:00'}}])
        for value, words in cases.items():
            for strict in False, True:
                body = sql(b, f'SELECT {value} FROM t', KEY, dialect='postgres', strict=strict).body
                assert 'rows' in body, (value, body)
                assert words in str(body['warnings']) if words else not body.get('warnings'), value

        query = "SELECT date_trunc('day', o ->> 'local'), count(*) FROM t GROUP BY date_trunc('day', o ->> 'local')"
        assert rows(b, query, KEY, dialect='postgres') == [('2026-01-01T00:00:00Z', 1)]


def test_arrays_at_each_interface(d):
    with Daemon(f'{d}/data', *PORT, *WITH_KEY) as b, contextlib.closing(raw.Connection(b.kafka)) as c:
        fill(c, 't', RECORDS)
        fill(c, 'old', RECORDS + [{'id': 9}] * 250)

        fill(c, 'deep', [{'a': RECORDS[0]}])
        assert rows(b, "SELECT a.nums @> '{2}' FROM deep", KEY) == [(1,)]
        assert sql(b, 'SELECT a.nums || 9 AS n FROM deep', KEY, format='ndjson').body.strip() == b'{"n":[1,2,9]}'

        # The column keeps its digits, so the sort has a key of its own.
        fill(c, 'prices', [(None, b'{"p":1.50}', 0), (None, b'{}', 0)], **{'retention.ms': '-1'})
        assert 'NULLS LAST' in sql(b, 'SELECT p FROM prices ORDER BY p', KEY).body['warnings'][0]
        assert not sql(b, 'SELECT p FROM prices ORDER BY p', KEY, strict=True).body.get('warnings')

        for ids in '{1,3}', '[1,3]':
            assert rows(b, 'SELECT id FROM t WHERE id = ANY(?)', KEY, params=[ids]) == [(1,), (3,)]

        with contextlib.closing(Session(b, password=KEY['X-API-Key'])) as s:
            s.send(parse("SELECT id FROM t WHERE tags = $1 AND 'a' <> ALL(tags)"), bind(b'{}'), execute(), SYNC)
            assert [int(row[0]) for row in s.read().rows] == [2]

            # The sample shows no lists. Over HTTP the statement begins again.
            query = 'SELECT nums || 9 FROM old WHERE id = 1'
            assert 'has lists' in s.ask(query).warnings[0]
            assert rows(b, query, KEY, typed=True) == [([1, 2, 9],)]

        # A view keeps its released results.
        query = "SELECT tags || ARRAY['x'] AS a, nums || 9 AS b, 1 = ANY(nums) AS c FROM t WHERE id <> 2"
        assert sql(b, f'CREATE MATERIALIZED VIEW v WITH ({AT_ONCE}) AS {query}', KEY).status == 200
        wanted = [('["a","7","x"]', '[1, 2]9', 1), ('[null,"x"]', None, None)]
        until(lambda: rows(b, 'SELECT a, b, c FROM v', KEY) == wanted, 'the view has other rows')
        until(lambda: 'has lists' in str(sql(b, 'SHOW VIEWS', KEY).body), 'the view does not warn')

        query = """SELECT window_start, a[1] AS n
            FROM (SELECT DISTINCT window_start, ARRAY[7, 8] AS a FROM tumble(deep, _timestamp, '1s')) s"""
        assert sql(b, f'CREATE MATERIALIZED VIEW w WITH ({AT_ONCE}) AS {query}', KEY).status == 200
        until(lambda: rows(b, 'SELECT n FROM w', KEY) == [(8,)], 'the view has other rows')
        until(lambda: 'counts from 0' in str(sql(b, 'SHOW VIEWS', KEY).body), 'the view does not warn')

        fill(c, 'long', [b'{"a":[1234567.123456789012],"b":[ [1]]}'])
        for call, words in ('unnest(a)', 'rounded'), ('unnest(b)', 'dimension'), ('b[1]', 'dimension'):
            assert words in str(sql(b, f'SELECT {call} FROM long', KEY).body['warnings']), call


def test_a_strict_view_remembers_its_arrays(d):
    create = f'CREATE MATERIALIZED VIEW v WITH ({AT_ONCE}) AS SELECT nums || 9 AS a FROM t'
    wanted = []
    for nums in [1], None:
        with Daemon(f'{d}/data', *WITH_KEY) as b, contextlib.closing(raw.Connection(b.kafka)) as c:
            if nums:
                fill(c, 't', [{'nums': nums}])
                assert sql(b, create, KEY, strict=True).status == 200
            else:
                assert c.produce('t', batch([(None, b'{}', 0)]), 0)[0] == 0
            wanted.append(((nums or []) + [9],))
            until(lambda b=b: rows(b, 'SELECT a FROM v', KEY, typed=True) == wanted, 'the view has other rows')


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
