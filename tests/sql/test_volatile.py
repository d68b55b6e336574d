"""random() has one value for each row. By chance, a statement here fails less than once in 10^9 runs."""

import pytest
from engine import Engine, need_sql
from same_tables import fill

TABLES = {'t': ('id int, half numeric', [(n, 0.5) for n in range(2000)]), 'two': ('k int', [(0,), (1,)])}
COIN = 'floor(random() * 2)'
DRAWN = '(SELECT id, random() AS r FROM t)'
PICK = '(SELECT k FROM two WHERE k <= t.id ORDER BY random() LIMIT 1)'
ABOUT_HALF = 'count(*) BETWEEN 840 AND 1160'

# Each gives one row, which is true.
TRUTHS = [
    f'SELECT max(r) < 0.5 AND {ABOUT_HALF} FROM {DRAWN} s WHERE r < 0.5',
    f'SELECT bool_and(a = b) FROM (SELECT r AS a, r AS b FROM {DRAWN} s) u',
    f'SELECT max(r) < 0.5 FROM ({DRAWN} UNION ALL {DRAWN}) s WHERE r < 0.5',
    f'SELECT {ABOUT_HALF} FROM (SELECT id, random() AS r FROM t GROUP BY id) s WHERE r < 0.5',
    f'SELECT count(DISTINCT r) <= 2000 FROM two, {DRAWN} s',
    'SELECT count(*) = 2 * count(DISTINCT id) FROM two CROSS JOIN (SELECT id FROM t WHERE random() < 0.5) s',
    f'WITH s AS {DRAWN} SELECT max(r) < 0.1 FROM s WHERE r < 0.1',
    f'WITH s AS NOT MATERIALIZED {DRAWN} SELECT bool_and(a.r = b.r) FROM s a FULL JOIN s b USING (id)',
    'WITH s AS (SELECT random() AS r) SELECT count(DISTINCT (SELECT r FROM s WHERE r < t.id)) = 1 FROM t',
    'WITH RECURSIVE s(r) AS (SELECT 2.0 UNION ALL SELECT random() FROM s) SELECT r < 0.01 FROM s WHERE r < 0.01 LIMIT 1',
    'SELECT max(r) < 0.5 FROM (SELECT random() AS r FROM t WHERE r < 0.5) s',
    'SELECT max(r) < 0.5 FROM (SELECT random() AS r FROM t GROUP BY id HAVING r < 0.5) s',
    'SELECT max(r) < 0.5 FROM (SELECT random() AS r FROM t QUALIFY row_number() OVER (ORDER BY r) < 99) s',
    'SELECT max(r) < 0.5 FROM (SELECT random() AS r FROM t ORDER BY r LIMIT 99) s',
    'SELECT max(r) < 0.5 FROM (SELECT random() AS r FROM t ORDER BY random() LIMIT 99) s',
    'SELECT count(DISTINCT r) = 30 FROM (SELECT floor(random() * 30) AS r FROM t GROUP BY 1) s',
    'SELECT count(DISTINCT r) = 30 FROM (SELECT floor(random() * 30) + 1 AS r FROM t GROUP BY floor(random() * 30)) s',
    'SELECT count(DISTINCT r) = 30 FROM (SELECT DISTINCT ON (r) floor(random() * 30) AS r FROM t) s',
    f'SELECT count(*) = 4 FROM (SELECT {COIN} AS a, {COIN} AS b FROM t GROUP BY 1, 2) s',
    f'SELECT count(*) = 2 FROM (SELECT row_number() OVER (PARTITION BY {COIN}) AS n FROM t) s WHERE n = 1',
    f'SELECT {ABOUT_HALF} FROM t WHERE half > random()',
    f'SELECT {ABOUT_HALF} FROM t WHERE ({COIN}, 1) < (1, 0)',
    f'SELECT bool_and(({COIN}, 0) < (1, 1)) FROM t',
    f'SELECT count(id >= 0 AND {COIN} = 0) = 2000 FROM t',
    f'SELECT count(CASE ({COIN}, 1) WHEN (0, 1) THEN 1 WHEN (1, 1) THEN 1 END) = 2000 FROM t',
    f'SELECT {ABOUT_HALF} FROM two CROSS JOIN t WHERE random() < 0.25',
    f'SELECT {ABOUT_HALF} FROM two LEFT JOIN t ON random() < 0.25',
    f'SELECT {ABOUT_HALF} FROM two JOIN t ON half > 2 * random()',
    f'SELECT bool_and(v) FROM (VALUES {", ".join([f"(({COIN}, 0) < (1, 1))"] * 30)}) s (v)',
    'SELECT count(*) = 1 FROM t WHERE (SELECT id FROM t ORDER BY random() LIMIT 1) = id',
    'SELECT count(*) = 1 FROM t WHERE (id, -id) = (SELECT id, -id FROM t ORDER BY random() LIMIT 1)',
    f'SELECT max(pick) = 0 AND {ABOUT_HALF} FROM (SELECT {PICK} AS pick FROM t WHERE pick = 0) s',
    'SELECT sum(n) = 2 * max(n) FROM (SELECT count(*) AS n FROM t WHERE random() < 0.5 GROUP BY ROLLUP (id)) s',
    f'SELECT count(*) = 3 AND sum(c) = 1 FROM (SELECT {COIN} AS c FROM t GROUP BY ROLLUP (1)) s',
    'SELECT bool_and(a <> b) AND count(DISTINCT a) > 1990 FROM (SELECT random() a, random() b FROM t ORDER BY a, b) s',
    f'SELECT {ABOUT_HALF} FROM t WHERE (SELECT count(*) FROM (VALUES (random()), (t.id + 1)) s (r) WHERE r < 0.5) = 1',
    f'SELECT max(r) < 0.5 AND count(*) BETWEEN 135 AND 265 FROM (VALUES {", ".join(["(random())"] * 400)}) s (r) WHERE r < 0.5',
    'SELECT bool_and((SELECT count(DISTINCT r) FROM (SELECT random() r FROM two WHERE k <= t.id) s, generate_series(1, 9)) <= 2) FROM t',
    'SELECT count(DISTINCT (SELECT r FROM (SELECT random() AS r) s WHERE r < t.id + 1)) > 1990 FROM t',
    'SELECT random() + count(*) < 1 AS ok FROM t WHERE id < 0 ORDER BY ok',
    'SELECT bool_and((SELECT (floor(random() * 2) + count(*), 0) < (1, 1) FROM two WHERE k > t.id + 1)) FROM t',
]

# Each has at most five rows, and other values in each draw.
SAMPLES = [
    'SELECT id AS v FROM t ORDER BY random() LIMIT 5',
    'SELECT random() AS v FROM t WHERE id < 5',
    'SELECT random() AS v',
    'SELECT max(random()) AS v FROM t',
    'SELECT random() AS v FROM two UNION ALL SELECT random() FROM two',
    'SELECT v FROM (SELECT random() AS v FROM t WHERE id < 5) x',
    'SELECT DISTINCT v FROM (SELECT random() AS v FROM t WHERE id < 5) x',
    'SELECT v FROM (VALUES (random()), (random()), (random())) x (v)',
    'SELECT v FROM (VALUES (random())) x (v)',
    'SELECT v FROM unnest(ARRAY[random(), random(), random()]) v',
    'SELECT v FROM generate_series(floor(random() * 1e9)::int, 2000000000, 500000000) v',
    'WITH RECURSIVE w(n, v) AS (SELECT 1, random() UNION ALL SELECT n + 1, random() FROM w WHERE n < 5) SELECT v FROM w',
]
ITEMS = [
    '(VALUES (random()), (random())) s (v)',
    '(VALUES (random())) s (v)',
    'unnest(ARRAY[random(), random()]) s (v)',
]
OF_OUTER_ROW = [
    'SELECT o.id + random() AS v FROM two',
    'SELECT * FROM (SELECT o.id + random() AS v FROM two) x',
    'SELECT v FROM (VALUES (o.id + random()), (o.id + random())) x (v)',
    'WITH RECURSIVE w(n, v) AS (SELECT 1, o.id + random() UNION ALL SELECT 2, o.id + random() FROM w WHERE n < 2) SELECT v FROM w',
]
DAYS = '(SELECT id AS day FROM t WHERE id < 40) d'
HALVES = '(SELECT id AS day FROM t WHERE id < 20 UNION ALL SELECT id FROM t WHERE id BETWEEN 20 AND 39) d'
# Each joins the sample with 40 days.
JOINS = [
    f'{{}}, {DAYS}',
    f'{DAYS}, {{}}',
    f'{DAYS} CROSS JOIN {{}}',
    f'{DAYS} LEFT JOIN {{}} ON v > -day - 1',
    f'{{}} JOIN {DAYS} ON v > -day - 1',
    f'{{}} LEFT JOIN two ON k = 0, {DAYS}',
    f'{DAYS} JOIN ({{}} JOIN two ON k = 0) ON day >= k',
    f'{{}} JOIN {DAYS} ON (v >= 0) = (day >= 0)',
    '{}, generate_series(1, 40) day',
    'generate_series(1, 40) day, {}',
    f'{{}}, {HALVES}',
    f'{HALVES}, {{}}',
    f'{{}} CROSS JOIN {HALVES}',
]
# Each reads the table s of WITH several times.
READERS = [
    'SELECT v, 1 AS day FROM s UNION ALL SELECT v, 2 FROM s',
    'SELECT a.v, 1 AS day FROM s a LEFT JOIN s b USING (v) UNION ALL SELECT b.v, 2 FROM s a LEFT JOIN s b USING (v)',
    'SELECT v, 1 AS day FROM s UNION ALL SELECT v, 2 FROM two LEFT JOIN (SELECT DISTINCT v FROM s) x ON true WHERE k = 0',
    f'SELECT (SELECT max(v) FROM s WHERE v > -day - 1) AS v, day FROM {DAYS}',
]
# Each value must come on each day.
SAME_EACH_DAY = 'SELECT count(*) = count(DISTINCT v) * count(DISTINCT day) AND count(DISTINCT day) > 1 FROM'


@pytest.fixture(scope='module')
def engine():
    need_sql()
    with Engine() as it:
        fill(it, TABLES)
        yield it


@pytest.mark.parametrize('query', TRUTHS, ids=range(len(TRUTHS)))
def test_a_row_has_one_value(engine, query):
    assert engine.rows(query) == [(True,)], query


def over_days(rows):
    """The OFFSET keeps the count out of the join, so that SQLite may merge a UNION ALL into that."""
    return f'{SAME_EACH_DAY} ({rows} OFFSET 0) u'


def readers_of(sample):
    """Yields statements that read the sample several times. Each gives true if it saw one draw."""
    for join in JOINS:
        yield f'{SAME_EACH_DAY} {join.format(f"({sample}) s")}'
        yield over_days(f'SELECT v, day FROM {join.format(f"({sample}) s")}')
        yield f'WITH s AS ({sample}) {SAME_EACH_DAY} {join.format("s")}'
        yield f'WITH s AS ({sample}) ' + over_days(f'SELECT v, day FROM {join.format("s")}')

    for hint in '', 'MATERIALIZED', 'NOT MATERIALIZED':
        yield from (f'WITH s AS {hint} ({sample}) {over_days(reader)}' for reader in READERS)
        yield f'WITH s AS {hint} ({sample}) SELECT count(b.v) = count(*) FROM s a LEFT JOIN s b USING (v)'


def assert_true(engine, queries):
    assert [query for query in queries if engine.rows(query) != [(True,)]] == []


@pytest.mark.parametrize('sample', SAMPLES, ids=range(len(SAMPLES)))
def test_a_sample_is_drawn_once(engine, sample):
    assert_true(engine, readers_of(sample))


@pytest.mark.parametrize('item', ITEMS, ids=range(len(ITEMS)))
def test_values_and_a_list_are_drawn_once(engine, item):
    assert_true(engine, (over_days(f'SELECT v, day FROM {join.format(item)}') for join in JOINS))


@pytest.mark.parametrize('sample', OF_OUTER_ROW, ids=range(len(OF_OUTER_ROW)))
def test_a_correlated_sample_is_drawn_once_for_each_outer_row(engine, sample):
    """The sample has values between o.id and o.id + 1, so an earlier row's sample would show."""
    is_own = 'SELECT min(v) >= o.id AND max(v) < o.id + 1 AND'
    queries = [reader.replace('SELECT count(*) =', f'{is_own} count(*) =') for reader in readers_of(sample)]
    assert_true(engine, (f'SELECT bool_and(({query})) FROM t o WHERE id < 4' for query in queries))
