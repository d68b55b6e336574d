"""A subquery runs once, wherever SQLite puts its loop. Storing it costs no pushdown and no early end."""

import pytest
from engine import PROGRAM, Engine, need_sql, sqlite_sources
from same_tables import fill

ORDERS, SHOPS, DAYS = 20000, 10, 100
TABLES = {
    'orders': ('id int, shop int', [(n, n % SHOPS) for n in range(ORDERS)]),
    'days': ('day int', [(n,) for n in range(1, DAYS + 1)]),
}
GROWTH_MAX = 3  # of the work, from one day to all days. A run for each day would give about 100.
SERIES = 'generate_series(1, {days}) day'
TOPIC = '(SELECT day FROM days WHERE day <= {days}) d'

# Each reads all orders, and gives a row for each shop.
SUBQUERIES = [
    'SELECT DISTINCT shop FROM orders',
    'SELECT shop, count(*) AS n FROM orders GROUP BY shop',
    'SELECT shop FROM orders ORDER BY id DESC LIMIT 10',
    'SELECT shop FROM orders WHERE id % 2 = 0 UNION SELECT shop FROM orders',
    'SELECT shop, rank() OVER (ORDER BY id) AS place FROM orders WHERE id % 2001 = 0',
    'SELECT shop, max(random()) AS r FROM orders GROUP BY shop',
    'WITH RECURSIVE r(shop) AS (SELECT min(shop) FROM orders UNION ALL SELECT shop + 1 FROM r WHERE shop < 9) SELECT * FROM r',
]
# Each counts the pairs of a shop and a day.
CALENDARS = [
    f'SELECT count(*) FROM ({{shops}}) s, {SERIES}',
    f'SELECT count(*) FROM {SERIES}, ({{shops}}) s',
    f'SELECT count(*) FROM ({{shops}}) s, {TOPIC}',
    f'SELECT count(*) FROM {TOPIC} JOIN ({{shops}}) s ON shop < day + 10',
    f'SELECT count(*) FROM {TOPIC} LEFT JOIN ({{shops}}) s ON true WHERE shop >= 0',
    f'WITH s AS ({{shops}}) SELECT count(*) FROM s, {SERIES}',
    f'WITH s AS ({{shops}}), calendar AS (SELECT * FROM s, {SERIES}) SELECT count(*) FROM calendar',
    f'SELECT count(*) FROM (SELECT * FROM ({{shops}}) s, {SERIES} LIMIT 5000) u',
]
# These count in a correlated subquery, where a volatile one draws anew.
LOOKUPS = [
    f'SELECT sum((SELECT count(*) FROM ({{shops}}) s WHERE shop < day + 10)) FROM {TOPIC}',
    f'WITH s AS ({{shops}}) SELECT sum((SELECT count(*) FROM s WHERE shop < day + 10)) FROM {SERIES}',
]

# A stream would first read all values of a field, to learn whether DISTINCT can compare them as they are.
IDS = '(SELECT DISTINCT _offset AS id FROM orders) s'
DRAWN = '(SELECT id, random() AS r FROM orders) s'
ENDLESS = 'WITH RECURSIVE s(n) AS (SELECT 1.0 UNION ALL SELECT {} FROM s)'
# Each gives five rows, and needs only the first records.
EARLY_ENDS = [
    *(f'SELECT * FROM {s} LIMIT 5' for s in (IDS, DRAWN)),
    *(f'SELECT * FROM {s} CROSS JOIN days WHERE id + day > 7 LIMIT 5' for s in (IDS, DRAWN)),
    *(f'SELECT * FROM {s} LEFT JOIN days ON day = id LIMIT 5' for s in (IDS, DRAWN)),
    'WITH s AS (SELECT id, random() AS r FROM orders) SELECT * FROM s WHERE r < 0.5 LIMIT 5',
    f'SELECT * FROM days WHERE day = 1 AND EXISTS (SELECT 1 FROM {IDS} WHERE id > day) UNION ALL SELECT * FROM days LIMIT 5',
    f'{ENDLESS.format("random()")} SELECT (SELECT n FROM s WHERE n < day LIMIT 1) FROM days LIMIT 5',
]
# Before 3.41, SQLite itself stores a subquery in such a join.
SQLITE_3_41 = '2023-02-21'
EARLY_ENDS_OF_COROUTINES = [
    *(f'SELECT * FROM {s}, generate_series(1, 365) LIMIT 5' for s in (IDS, DRAWN)),
    *(f'SELECT * FROM days, {s} WHERE day > 3 LIMIT 5 OFFSET 20' for s in (IDS, DRAWN)),
    *(f'SELECT * FROM {s}, (SELECT max(day) AS last FROM days) m WHERE id > last LIMIT 5' for s in (IDS, DRAWN)),
    *(f'{ENDLESS.format(step)} SELECT * FROM s, days LIMIT 5' for step in ('n + 1', 'random()')),
    'WITH RECURSIVE s(n) AS (SELECT 1.0 UNION ALL SELECT random() FROM s WHERE n < 2) SELECT * FROM days, s LIMIT 5',
    'SELECT * FROM generate_series(1, 1000000000000) n, days WHERE n > day LIMIT 5',
]


@pytest.fixture(scope='module')
def engine():
    need_sql()
    with Engine() as it:
        fill(it, TABLES)
        it.tell('seconds', 20)
        yield it


@pytest.fixture(params=[0, 1], ids=['whole', 'stream'], autouse=True)
def streams(request, engine):
    engine.tell('streams', request.param)


@pytest.mark.parametrize('shops', SUBQUERIES, ids=range(len(SUBQUERIES)))
def test_the_work_does_not_grow_with_the_outer_rows(engine, shops):
    for query in CALENDARS + ([] if 'random' in shops else LOOKUPS):
        one, every = (engine.ask(query.format(shops=shops, days=days)) for days in (1, DAYS))
        assert (one['rows'], every['rows']) == ([[SHOPS]], [[SHOPS * DAYS]]), query
        assert every['work'] <= GROWTH_MAX * one['work'], query
        assert every['records'] <= one['records'] + 4 * DAYS, query


@pytest.mark.parametrize(
    'query',
    [
        'SELECT count(*) FROM {} WHERE place < 50',
        'SELECT count(*) FROM (SELECT * FROM {}) u WHERE place < 50',
        'WITH calendar AS (SELECT * FROM {}) SELECT count(*) FROM calendar WHERE place < 50',
    ],
    ids=range(3),
)
def test_conditions_reach_a_stored_subquery(engine, query):
    answer = engine.ask(query.format('(SELECT DISTINCT _offset AS place FROM orders) s, generate_series(1, 365) day'))
    assert answer['rows'] == [[50 * 365]]
    assert answer['records'] <= 2 * 50


def assert_ends_early(engine, query):
    answer = engine.ask(query)
    assert len(answer.get('rows', ())) == 5, (query, answer)
    assert answer['records'] <= ORDERS / 4, query


@pytest.mark.parametrize('query', EARLY_ENDS, ids=range(len(EARLY_ENDS)))
def test_a_limit_ends_the_scan(engine, query):
    assert_ends_early(engine, query)


@pytest.mark.parametrize('query', EARLY_ENDS_OF_COROUTINES, ids=range(len(EARLY_ENDS_OF_COROUTINES)))
def test_a_limit_ends_the_scan_of_a_join(engine, query):
    if max(sqlite_sources(PROGRAM)) < SQLITE_3_41:
        pytest.skip('this does not apply to SQLite before 3.41')
    assert_ends_early(engine, query)


@pytest.mark.parametrize(
    'query, count',
    [
        ('SELECT id FROM {} WHERE id > 500 LIMIT 7', 7),
        ('SELECT id FROM {} WHERE id = day + 500 OR id < 0 LIMIT 7', 3),
        ('SELECT id FROM {} WHERE random() < 0.1 LIMIT 70', 70),
        ('SELECT id FROM {}, unnest(CASE WHEN id > 500 THEN ARRAY[1] END) LIMIT 7', 7),
        ('SELECT id FROM {} LIMIT 7 OFFSET 500', 7),
        ('SELECT DISTINCT id / 100 FROM {} LIMIT 7', 7),
        ('SELECT id / 100 FROM {} GROUP BY 1 LIMIT 7', 7),
        ('SELECT * FROM (SELECT id FROM {} ORDER BY id DESC LIMIT 7) u WHERE id > 500', 7),
        ('SELECT * FROM (SELECT count(*) OVER () AS n FROM {} LIMIT 7) u WHERE n > 500', 7),
    ],
    ids=range(9),
)
def test_a_limit_cuts_no_row_that_the_result_needs(engine, query, count):
    assert len(engine.rows(query.format(f'{IDS}, generate_series(1, 3) day'))) == count
