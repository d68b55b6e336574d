"""The advice in a refusal gives the rows that PostgreSQL gives for the refused statement."""

import re
import tempfile
from pathlib import Path

import pytest
from same_tables import beside_postgres

from lib import ROOT

FEW = [None, 1, 2, 4]
SPANS = [(f'2020-01-0{a}', f'2020-01-0{b}') for a in (1, 2, 3) for b in (1, 2, 3) if a <= b]
TABLES = {
    't': ('x int, a int, b int', [(x, a, b) for x in FEW for a in FEW for b in FEW]),
    'ranked': ('x int, y int', [(1, 7), (2, 9), (3, 5), (4, None), (None, 6)]),
    'texts': ('x text', [('a,b',), ('a pattern, pattern b',), (',',), (None,)]),
    'prices': ('x text', [('1,234.50',), ('-7.25',), (None,)]),
    'lists': ('x text, list text[]', [(x, v) for x in ('a', None) for v in (None, [], ['a', 'b'], ['b', None, 'c'])]),
    'tags': ('x text[]', [(['a'],), (['a', 'b'],), (['c'],), ([],), (None,)]),
    'zipped': ('a int[], b int[]', [([1, 2, 3], [7, 8]), ([4], None)]),
    'objects': ('x jsonb', [({'a': 'p', 'b': 'q'},), ({'b': 'r'},), ({},), (None,)]),
    'spans': ('start1 date, end1 date, start2 date, end2 date', [a + b for a in SPANS for b in SPANS]),
    'days': ('at date', [('2021-01-31',), ('2021-02-01',), ('2021-03-01',), ('2021-04-01',), (None,)]),
}
SPLIT = "string_to_array(regexp_replace(x, 'pattern', chr(1), 'g'), chr(1))"
DISCRETE = '(array_agg(x ORDER BY x DESC NULLS LAST))[greatest(ceil(p * count(x))::int, 1)]'
EACH_P = 'SELECT p, @ FROM ranked, (VALUES (0), (0.25), (0.3), (0.5), (1)) v (p) GROUP BY p'
NUMBERED = 'SELECT x, row_number() OVER (PARTITION BY x) FROM'

# A statement, the refused part that stands for its @, and the advice that takes that place.
PARTS = [
    *(
        (
            f'WITH u AS (SELECT x AS y FROM ranked WHERE {rows}) SELECT x, @ FROM t',
            f'x {sign} {word} (SELECT y FROM u)',
            f'{test} IN (SELECT x {sign} y FROM u)',
        )
        for rows in ('true', 'false', 'x = 2')
        for sign, word, test in (('>=', 'ALL', 'false NOT'), ('=', 'ALL', 'false NOT'), ('<', 'ANY', 'true'))
    ),
    (
        'SELECT x, list, @ FROM lists',
        'x LIKE ANY (list)',
        'CASE WHEN list IS NOT NULL THEN true IN (SELECT x LIKE p FROM unnest(list) p) END',
    ),
    (EACH_P, 'percentile_disc(p) WITHIN GROUP (ORDER BY x DESC)', DISCRETE),
    (
        'SELECT DISTINCT @ FROM t',
        'mode() WITHIN GROUP (ORDER BY x DESC)',
        '(SELECT x FROM t GROUP BY x ORDER BY count(x) DESC, x DESC LIMIT 1)',
    ),
    ('SELECT x, a, b, @ FROM t', 'x BETWEEN SYMMETRIC a AND b', '(x BETWEEN a AND b OR x BETWEEN b AND a)'),
    ('SELECT a, b, @ FROM t', 'a # b', '(a | b) - (a & b)'),
    ('SELECT @ FROM t', "format('%s%s', a, b)", 'concat(a, b)'),
    ('SELECT @ FROM (SELECT a, b FROM t) x', 'row_to_json(x)', "json_build_object('a', x.a, 'b', x.b)"),
    (
        'SELECT start1, end1, start2, end2, @ FROM spans',
        '(start1, end1) OVERLAPS (start2, end2)',
        '(start1 = start2 OR start1 < end2 AND start2 < end1)',
    ),
    ('SELECT x, @ FROM objects', "x ?| ARRAY['a', 'b']", "x ? 'a' OR x ? 'b'"),
    ('SELECT x, @ FROM objects', "x ?& ARRAY['a', 'b']", "x ? 'a' AND x ? 'b'"),
    ('SELECT @ FROM objects', "jsonb_set(x, '{a}', '1')", "x::jsonb || jsonb_build_object('a', 1)"),
    ('SELECT e.key, e.value FROM objects, @ e', 'jsonb_each(x)', 'json_each(x)'),
    ('SELECT @ FROM texts', "regexp_split_to_array(x, 'pattern')", SPLIT),
    ('SELECT @ FROM texts', "regexp_split_to_table(x, 'pattern')", f'unnest({SPLIT})'),
    ('SELECT e FROM texts, @ e', "regexp_split_to_table(x, 'pattern')", f'unnest({SPLIT})'),
    ('SELECT @ FROM texts', "string_to_table(x, ',')", "unnest(string_to_array(x, ','))"),
    ('SELECT @ FROM prices', "to_number(x, '9,999.99')", "CAST(replace(x, ',', '') AS decimal)"),
    ('SELECT @ FROM texts, (SELECT 5 AS n) v', 'x::char(5)', 'rpad(x, n)'),
    ('SELECT @', "E'a\\nb'", "'a' || char(10) || 'b'"),
    ('SELECT count(o.@) FROM t LEFT JOIN ranked o USING (x)', '*', '_offset'),
    (
        'SELECT x FROM t, (SELECT 17 AS n) v @',
        'ORDER BY x FETCH FIRST 17 ROWS WITH TIES',
        'QUALIFY rank() OVER (ORDER BY x) <= n',
    ),
    (
        'WITH t AS (SELECT x FROM texts) SELECT @',
        "regexp_matches(x, 'pattern') FROM t",
        "regexp_match(x, 'pattern') FROM t WHERE x ~ 'pattern'",
    ),
    (
        'WITH t AS (SELECT a, b FROM zipped) @',
        'SELECT unnest(a), unnest(b) FROM t',
        'SELECT e.value, b[e.key::int + 1] FROM t, json_each(a) e',
    ),
    ('@', 'SELECT generate_series(1, 10)', 'SELECT n FROM generate_series(1, 10) n'),
]

# A refused statement, words of its advice, and the statement that follows the advice, with @ for these words.
STATEMENTS = [
    *((frame.replace('@', refused), advice, frame) for frame, refused, advice in PARTS),
    (
        EACH_P.replace('@', 'percentile_cont(p) WITHIN GROUP (ORDER BY x DESC)'),
        '1 - p',
        EACH_P.replace('@', 'percentile_cont(@) WITHIN GROUP (ORDER BY x)'),
    ),
    (
        "SELECT at, count(*) OVER (ORDER BY at RANGE INTERVAL '1 month' PRECEDING) FROM days",
        "WHERE b.at BETWEEN a.at - INTERVAL '1 month' AND a.at OR coalesce(a.at, b.at) IS NULL",
        'SELECT at, (SELECT count(*) FROM days b @) FROM days a',
    ),
    (
        'SELECT v, n FROM lists, unnest(list) WITH ORDINALITY e (v, n)',
        'key + 1',
        'SELECT value, @ FROM lists, json_each(list)',
    ),
    (
        'SELECT unnest(list[2:3]) FROM lists',
        'key + 1',
        'SELECT value FROM lists, json_each(list) WHERE @ BETWEEN 2 AND 3',
    ),
    ("SELECT x, x && ARRAY['a', 'b'] FROM tags", 'OR in place of AND', "SELECT x, x ? 'a' OR x ? 'b' FROM tags"),
    ('SELECT jsonb_object_keys(x) FROM objects', 'json_each(t.x) e', 'SELECT e.key FROM objects t, @'),
    (
        'SELECT upper(jsonb_array_elements_text(to_jsonb(x))) FROM tags',
        'unnest(t.items) AS item',
        'SELECT upper(item) FROM (SELECT x AS items FROM tags) t, @',
    ),
    (
        'SELECT x, count(*) FROM t GROUP BY CUBE (x)',
        'UNION ALL',
        'SELECT x, count(*) FROM t GROUP BY x @ SELECT NULL, count(*) FROM t',
    ),
    *(
        (
            f'SELECT x FROM t {word} ALL SELECT x FROM ranked',
            'row_number()',
            f'SELECT x FROM ({NUMBERED} t {word} {NUMBERED} ranked) s',
        )
        for word in ('EXCEPT', 'INTERSECT')
    ),
    (
        'SELECT y, n FROM ranked r, LATERAL (SELECT count(*) AS n FROM t WHERE t.x = r.x) s',
        'among the results',
        'SELECT y, (SELECT count(*) FROM t WHERE t.x = r.x) FROM ranked r',
    ),
    ('SELECT make_interval(days => 3)', 'in their order', 'SELECT make_interval(0, 0, 0, 3)'),
    ("SELECT U&'\\0041'", 'chr(n)', 'SELECT @ FROM (SELECT 65 AS n) v'),
    ('SELECT x FROM t FOR UPDATE', 'Leave this out', 'SELECT x FROM t'),
    (
        "SELECT (TIMESTAMPTZ '2020-01-01 12:00Z' AT TIME ZONE '+02:00')::time",
        "INTERVAL '-02:00'",
        "SELECT (TIMESTAMPTZ '2020-01-01 12:00Z' AT TIME ZONE @)::time",
    ),
    (
        'SELECT count(*) BETWEEN 20 AND 200 FROM many TABLESAMPLE BERNOULLI (1)',
        'WHERE random() < 0.01',
        'SELECT count(*) BETWEEN 20 AND 200 FROM many @',
    ),
]
TABLES['many'] = 'x int', [(1,)] * 10_000

# A function that PostgreSQL lacks too, its advice, and the value that its name promises.
FOREIGN = [
    ('arg_max', '(array_agg(x ORDER BY y DESC NULLS LAST))[1]', 'ranked', 2),
    ('arg_min', '(array_agg(x ORDER BY y NULLS LAST))[1]', 'ranked', 3),
    ('collect_set', 'array_agg(DISTINCT x) FILTER (WHERE x IS NOT NULL)', 't', [1, 2, 4]),
    ('contains', 'strpos(text, part) > 0', "(SELECT 'abc' AS text, 'c' AS part)", True),
    ('safe_cast', 'TRY_CAST(x AS decimal)', "(SELECT 'abc' AS x)", None),
    ('date_sub', "x - INTERVAL '1 day'", "(SELECT DATE '2020-03-01' AS x)", '2020-02-29T00:00:00'),
    ('add_months', "x + n * INTERVAL '1 month'", "(SELECT DATE '2020-03-01' AS x, 2 AS n)", '2020-05-01T00:00:00'),
    ('tostartofday', "date_trunc('day', x)", "(SELECT TIMESTAMP '2020-03-01 12:00' AS x)", '2020-03-01T00:00:00'),
]


@pytest.fixture(scope='module')
def pair():
    with tempfile.TemporaryDirectory() as folder, beside_postgres(folder, TABLES) as it:
        yield it


@pytest.mark.parametrize('refused, advice, advised', STATEMENTS, ids=range(len(STATEMENTS)))
def test_advice_gives_the_same_rows(pair, refused, advice, advised):
    assert advice in pair.engine.ask(refused).get('error', ''), refused
    pair.assert_same(advised.replace('@', advice), refused)


def test_advice_for_other_dialects(pair):
    for name, advice, table, value in FOREIGN:
        assert advice in pair.engine.ask(f'SELECT {name}(1)')['error']
        assert pair.engine.rows(f'SELECT {advice} FROM {table}') == [(value,)], name


def test_each_advice_for_a_function_of_postgresql_is_compared(pair):
    known = {name for (name,) in pair.server.ask('SELECT proname FROM pg_proc')[1]}
    compared = set(re.findall(r'(\w+)\(', ' '.join(refused for refused, _, _ in STATEMENTS)))
    rows = re.findall(r'(?m)^    \{"([\w ]+)",', Path(ROOT, 'lib/sql/engine/remedies.c').read_text())
    # PostgreSQL 16 has added date_add().
    names = [set(row.split()) & known - {'date_add'} for row in rows]
    assert rows and not [row for row in names if row and not row & compared]
