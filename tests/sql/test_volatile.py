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
    'SELECT random() + count(*) < 1 AS ok FROM t WHERE id < 0 ORDER BY ok',
    'SELECT bool_and((SELECT (floor(random() * 2) + count(*), 0) < (1, 1) FROM two WHERE k > t.id + 1)) FROM t',
]


@pytest.fixture(scope='module')
def engine():
    need_sql()
    with Engine() as it:
        fill(it, TABLES)
        yield it


@pytest.mark.parametrize('query', TRUTHS, ids=range(len(TRUTHS)))
def test_a_row_has_one_value(engine, query):
    assert engine.rows(query) == [(True,)], query
