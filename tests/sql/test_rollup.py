"""ROLLUP and GROUPING give PostgreSQL's rows."""

import tempfile

import pytest
from same_tables import beside_postgres

COLUMNS = 'item int, state text, county text, year int, price numeric, day date'
SALES = [
    (n % 6, ['CA', 'NY', None][n % 3], ['x', 'y', None, 'z'][n % 4], 2000 + n % 2, n * 1.25, f'2020-0{1 + n % 5}-11')
    for n in range(1, 60)
]
TABLES = {
    'sales': (COLUMNS, SALES),
    'nothing_sold': (COLUMNS, []),
    'items': ('item int, category text, class text', [(n, 'ab'[n % 2], ['p', 'q', None][n % 3]) for n in range(5)]),
}
QUERIES = [
    'SELECT state, count(*), count(state), sum(price), avg(price), min(county) FROM sales GROUP BY ROLLUP (state)',
    'SELECT state, county FROM sales GROUP BY ROLLUP (state, county)',
    'SELECT 7 FROM sales GROUP BY ROLLUP (state)',
    'SELECT DISTINCT state FROM sales GROUP BY ROLLUP (state, county)',
    'SELECT year, state, grouping(year, state), count(*) FROM sales GROUP BY year, ROLLUP (state)',
    'SELECT year, state, county, grouping(county, year, state) FROM sales GROUP BY ROLLUP ((year, state), county)',
    'SELECT state, year, grouping(state), count(*) FROM sales GROUP BY ROLLUP (state, year, state), year',
    'SELECT state, grouping(state), count(*) FROM sales GROUP BY state',
    'SELECT lower(state) AS s, div(year, 3), sum(year), count(DISTINCT county) FROM sales GROUP BY ROLLUP (s, 2)',
    "SELECT coalesce(state, 'all'), year + 1, count(*) / 2 FROM sales GROUP BY ROLLUP (state, year)",
    "SELECT coalesce(state, 'none'), count(*) FROM sales GROUP BY ROLLUP (coalesce(state, 'none'))",
    'SELECT day::date + 1, round(price, 2)::text FROM sales GROUP BY ROLLUP (day::date, round(price, 2))',
    "SELECT 'web' AS channel, state, count(*) FROM sales GROUP BY ROLLUP (1, 2)",
    (
        'SELECT year, array_agg(price ORDER BY price) FILTER (WHERE year = 2000), '
        'percentile_cont(0.5) WITHIN GROUP (ORDER BY price) FROM sales GROUP BY ROLLUP (year)'
    ),
    'SELECT state, county FROM sales GROUP BY ROLLUP (state, county) HAVING count(*) > 5',
    'SELECT state, count(*) FROM sales GROUP BY ROLLUP (state) HAVING state IS NULL',
    'SELECT count(*) FROM sales GROUP BY ROLLUP (state) HAVING count(*) = 0',
    'SELECT count(*) FROM sales WHERE price < 0 GROUP BY ROLLUP (state) HAVING grouping(state) = 1',
    'SELECT * FROM (SELECT state, count(*) AS n FROM sales GROUP BY ROLLUP (state)) r WHERE state IS NULL',
    (
        'SELECT s.item, (SELECT count(*) + count(i.class) FROM items i WHERE i.item = s.item), (SELECT sum(s.item)) '
        'FROM sales s GROUP BY ROLLUP (s.item)'
    ),
    (
        'SELECT (SELECT count(*) FROM sales s WHERE s.item = i.item + 3 GROUP BY ROLLUP (s.year) '
        'HAVING grouping(s.year) = 1) FROM items i'
    ),
    'SELECT item, count(*) FROM sales FULL JOIN items USING (item) GROUP BY ROLLUP (item)',
    'SELECT state, sum(count(*)) OVER w FROM sales GROUP BY ROLLUP (state) WINDOW w AS (PARTITION BY grouping(state))',
    'SELECT state FROM sales GROUP BY ROLLUP (state) UNION SELECT county FROM sales GROUP BY ROLLUP (county) ORDER BY 1',
    'SELECT DISTINCT ON (year) year, sum(price) FROM sales GROUP BY ROLLUP (year, state) ORDER BY year, sum(price)',
    # The shapes of TPC-DS 5, 14, 77 and 80; 18, 22 and 27; 36, 70 and 86; 67.
    (
        "WITH x AS (SELECT 'store' AS channel, 's' || item AS id, price FROM sales UNION ALL "
        "SELECT 'web', 'w' || state, sum(price) FROM sales GROUP BY state) "
        'SELECT channel, id, sum(price) AS price FROM x GROUP BY ROLLUP (channel, id) ORDER BY channel, id, price LIMIT 9'
    ),
    (
        'SELECT category, state, grouping(state) g, avg(CAST(price AS decimal(12, 2))) mean FROM sales s, items i '
        'WHERE s.item = i.item GROUP BY ROLLUP (category, state) ORDER BY mean, category, state, g LIMIT 100'
    ),
    (
        'SELECT sum(price) / sum(year) AS margin, category, class, grouping(category) + grouping(class) AS depth, '
        'rank() OVER (PARTITION BY grouping(category) + grouping(class), CASE WHEN grouping(class) = 0 THEN category END '
        'ORDER BY sum(price) / sum(year)) AS place FROM sales s, items i WHERE s.item = i.item '
        'GROUP BY ROLLUP (category, class) '
        'ORDER BY depth DESC, CASE WHEN grouping(category) + grouping(class) = 0 THEN category END, place LIMIT 100'
    ),
    (
        'SELECT * FROM (SELECT state, county, year, total, rank() OVER (PARTITION BY state ORDER BY total DESC) place FROM '
        '(SELECT state, county, year, sum(coalesce(price * item, 0)) total FROM sales GROUP BY ROLLUP (state, county, year)) a'
        ') b WHERE place <= 3 ORDER BY state, county, year, total LIMIT 100'
    ),
]


@pytest.fixture(scope='module')
def pair():
    with tempfile.TemporaryDirectory() as folder, beside_postgres(folder, TABLES) as it:
        yield it


@pytest.mark.parametrize('query', QUERIES, ids=range(len(QUERIES)))
def test_rows_are_those_of_postgresql(pair, query):
    for topic in 'sales', 'nothing_sold':
        pair.assert_same(query.replace('sales', topic), ordered='LIMIT' in query)


def test_a_total_of_no_rows_is_that_without_group_by(pair):
    query = 'SELECT count(x), total(x), json_group_array(x), json_group_object(x, x), array_agg(x) FROM nothing_sold'
    assert pair.engine.rows(query + ' GROUP BY ROLLUP (x)') == pair.engine.rows(query)


def test_other_forms_are_refused(pair):
    for query, words in (
        ('SELECT county FROM sales GROUP BY ROLLUP (state)', 'county must be in GROUP BY'),
        ('SELECT grouping(county) FROM sales GROUP BY ROLLUP (state)', 'only terms'),
        ('SELECT grouping() FROM sales GROUP BY ROLLUP (state)', '1 to 31'),
        ('SELECT grouping(state) FROM sales', 'with GROUP BY'),
        ('SELECT 1 FROM sales WHERE grouping(state) = 0 GROUP BY ROLLUP (state)', 'HAVING'),
        ('SELECT 1 FROM sales GROUP BY ROLLUP (count(*))', 'aggregate'),
        ('SELECT 1 FROM sales GROUP BY ROLLUP ()', 'syntax error'),
        ('SELECT 1 FROM sales GROUP BY ROLLUP (state), ROLLUP (year)', 'one ROLLUP'),
        ('SELECT 1 FROM sales GROUP BY year, CUBE (state)', 'one ROLLUP'),
        ('SELECT 1 FROM sales GROUP BY GROUPING SETS (state)', 'one ROLLUP'),
    ):
        assert words in pair.engine.ask(query)['error'], query
