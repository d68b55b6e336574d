"""Remembered subqueries, the index for range joins, and count(DISTINCT) by a hash change no answer, and their work is linear."""

import json
import random
import tempfile

import pytest
from engine import NO_GROUPING, NO_PUSHDOWN, Engine, need_sql
from same_tables import beside_postgres, fill

ROWS = 400
GROWTH_MAX = 40  # of the work, for ten times the rows. A sort gives about 25, and a square about 100.
PLAIN = NO_PUSHDOWN | NO_GROUPING


def tables(count):
    """The values come in no order. Each column has a NULL, and one offer covers all orders."""
    pick = random.Random(count).randrange

    def order(n):
        at = pick(10 * count)
        return (
            n,
            pick(5),
            pick(100) / 4,
            at,
            f'w{at:06}',
            f'2026-01-01T{at // 3600:02}:{at // 60 % 60:02}:{at % 60:02}Z',
        )

    def offer(n):
        low = pick(10 * count)
        return n, pick(5), low, low + pick(40), f'w{low:06}', f'w{low + 30:06}'

    return {
        'orders': (
            'id int, shop int, total numeric, placed int, word text, at timestamptz',
            [*map(order, range(count)), (-1, *[None] * 5)],
        ),
        'offers': (
            'id int, shop int, low int, high int, first text, last text',
            [*map(offer, range(count)), (-1, *[None] * 5), (-2, 0, 0, 10 * count, 'w', 'x')],
        ),
    }


OF_SHOP = 'FROM orders p WHERE p.shop = o.shop'
PAIRS = 'SELECT o.id, f.id FROM orders o LEFT JOIN offers f ON {}'
NEIGHBOURS = 'SELECT o.id, p.id FROM orders o LEFT JOIN orders p ON {}'
LINEAR = [
    f'SELECT id FROM orders o WHERE total > (SELECT avg(total) {OF_SHOP})',
    f'SELECT id, (SELECT count(*) {OF_SHOP} AND p.shop > 2), (SELECT max(word) {OF_SHOP} AND p.shop > 2) FROM orders o',
    f'SELECT id, (SELECT word {OF_SHOP} ORDER BY total, id LIMIT 1) FROM orders o',
    f'SELECT id FROM orders o WHERE NOT EXISTS (SELECT 1 {OF_SHOP} AND p.total + p.id < 0)',
    f'SELECT id, (SELECT sum(total) {OF_SHOP}) FROM (SELECT id, shop + 1 AS shop FROM orders) o',
    f'SELECT id, (SELECT count(*) {OF_SHOP} AND total > (SELECT avg(low) / 999 FROM offers WHERE shop = p.shop)) FROM orders o',
    f'SELECT id, shop, (SELECT min(total) {OF_SHOP}) FROM orders o GROUP BY id, shop',
    f'SELECT id, sum((SELECT min(total) {OF_SHOP})) OVER (ORDER BY id) FROM orders o',
    f'SELECT o.id, (SELECT max(total) {OF_SHOP}) FROM orders o FULL JOIN offers f ON f.id + 1 = o.id + 2',
    PAIRS.format('o.placed BETWEEN f.low AND f.high'),
    PAIRS.format('o.placed > f.low AND o.placed < f.high AND o.shop = f.shop'),
    PAIRS.format('o.word >= f.first AND o.word < f.last'),
    PAIRS.format('f.low <= o.placed + 3 AND o.placed - 3.5 < f.high'),
    'SELECT o.id, f.id FROM offers f CROSS JOIN orders o WHERE o.total > f.shop AND o.placed BETWEEN f.low AND f.high',
    NEIGHBOURS.format('p.placed BETWEEN o.placed - 20 AND o.placed + 20'),
    NEIGHBOURS.format('o.placed * 2 - o.placed + 20 > p.placed AND p.placed > o.placed'),
    NEIGHBOURS.format("p.at > o.at AND p.at <= o.at + INTERVAL '20 seconds'"),
    'SELECT id, (SELECT count(*) FROM offers f WHERE o.placed BETWEEN f.low AND f.high) FROM orders o',
    'SELECT id FROM orders o WHERE EXISTS (SELECT 1 FROM orders p WHERE p.placed > o.placed)',
    'SELECT count(DISTINCT total), count(DISTINCT word), count(DISTINCT at), count(DISTINCT shop) FILTER (WHERE shop > 9) FROM orders',
]
OTHERS = [
    'SELECT shop, count(DISTINCT total), count(DISTINCT total) / 2 FROM orders GROUP BY ROLLUP (shop)',
    'SELECT o.id, f.id FROM orders o RIGHT JOIN offers f ON o.placed BETWEEN f.low AND f.high',
    'SELECT f.shop, count(*), sum(o.total) FROM orders o CROSS JOIN offers f WHERE f.low = o.id GROUP BY f.shop',
    'SELECT id, (SELECT count(*) FROM (SELECT 1 FROM offers f WHERE f.low::int / 9 = o.id GROUP BY shop) g) FROM orders o',
    'SELECT id, (SELECT count(*) FROM offers f WHERE f.low = o.placed GROUP BY shop ORDER BY 1 DESC LIMIT 1) FROM orders o',
    'SELECT o.id, count(p.id), sum(p.id) FROM orders o LEFT JOIN orders p ON p.placed < o.placed GROUP BY o.id',
    'SELECT shop, (SELECT count(*) FROM offers f WHERE f.shop = o.shop AND f.id < 9) FROM orders o GROUP BY shop',
    'SELECT id, (SELECT sum(f.id * o.total) FROM offers f WHERE f.shop = o.shop) FROM orders o',
    'SELECT id, (WITH s AS (SELECT * FROM offers WHERE shop = o.shop) SELECT count(*) FROM s) FROM orders o',
]


@pytest.fixture(scope='module')
def pair():
    with tempfile.TemporaryDirectory() as folder, beside_postgres(folder, tables(ROWS)) as it:
        yield it


@pytest.fixture(scope='module')
def tenfold():
    with Engine() as engine:
        fill(engine, tables(10 * ROWS))
        yield engine


@pytest.fixture(params=[0, 1], ids=['whole', 'stream'])
def engine(request):
    need_sql()
    with Engine() as it:
        it.tell('dialect', 'postgres')
        it.tell('streams', request.param)
        yield it


def outcome(engine, query, off=0):
    """The text tells 1 from 1.0."""
    answer = engine.ask(query, off)
    return repr([answer.get(key) for key in ('rows', 'warnings', 'error')])


@pytest.mark.parametrize('query', LINEAR + OTHERS, ids=range(len(LINEAR + OTHERS)))
def test_the_rows_are_those_of_postgres_in_the_plain_order(pair, query):
    pair.assert_same(query)
    assert outcome(pair.engine, query) == outcome(pair.engine, query, PLAIN)


@pytest.mark.parametrize('query', LINEAR, ids=range(len(LINEAR)))
def test_the_work_is_linear(pair, tenfold, query):
    assert tenfold.ask(query)['work'] <= GROWTH_MAX * max(pair.engine.ask(query)['work'], 4)


@pytest.mark.parametrize('seed', range(4))
def test_odd_values_change_nothing(engine, seed):
    """The odd values come late, when the index and the remembered results are in use."""
    rng = random.Random(seed)
    odd = ['1.0', '-0.0', '2.50', 'null', '9007199254740993', '3.0000000000000000001', '1e300', '"7"', '"x"', '[1]']
    for topic in 'ab':
        for n in range(120):
            values = [
                rng.choice(odd[: 4 + 2 * seed]) if n > 60 and rng.random() < 0.1 else rng.randrange(30) for _ in 'xy'
            ]
            engine.add(topic, '{{"n":{},"x":{},"y":{}}}'.format(n, *values))

    for query in (
        'SELECT (SELECT a.x::text || count(*) FROM b WHERE b.x = a.x), (SELECT a.x FROM b LIMIT 1) FROM a',
        'SELECT (SELECT min(b.y) FROM b WHERE b.n % 7 = a.n % 7 AND b.x > a.x) FROM a',
        'SELECT a.n, b.n FROM a LEFT JOIN b ON a.x BETWEEN b.x AND b.y',
        'SELECT a.n, b.n FROM a LEFT JOIN b ON b.x > a.x - 1 AND b.x < a.x + 1.5',
        'SELECT a.n, b.n FROM a LEFT JOIN b ON b.x::float <= a.y::float AND b.x::float >= a.x::float',
        'SELECT a.n, b.n FROM a LEFT JOIN b ON b.x::text <= a.y::text AND b.y::text > a.y::text',
    ):
        assert outcome(engine, query) == outcome(engine, query, PLAIN), query


def test_an_error_is_neither_lost_nor_gained(engine):
    for n in range(300):
        engine.add('t', json.dumps({'n': n, 'kind': n % 3, 'id': 'x' if n == 299 else str(n)}))

    spared = (
        'SELECT (SELECT count(*) FROM t WHERE CASE WHEN n < 0 THEN kind = o.k END) FROM (SELECT id::int AS k FROM t) o'
    )
    assert engine.rows(spared) == [(0,)] * 300
    spared = 'SELECT count(p.n) FROM t o LEFT JOIN t p ON p.n = o.n + 1 AND p.kind < o.id::int + 0.5'
    assert engine.rows(spared) == [(297,)]

    late = 'SELECT (SELECT n FROM t p WHERE p.kind = o.n / 299 + 0 AND p.n IN (0, 1, 4)) FROM (SELECT n::int FROM t) o'
    assert 'error' in engine.ask(late)
    assert outcome(engine, late) == outcome(engine, late, PLAIN)


def test_draws_and_outer_aggregates_are_not_remembered(engine):
    for n in range(60):
        engine.add('t', json.dumps({'n': n, 'kind': n % 3}))

    assert engine.rows('SELECT count(DISTINCT (SELECT max(random()) FROM t WHERE kind = o.kind)) FROM t o') == [(60,)]
    query = 'SELECT kind, (SELECT sum(o.n - o.n + o.kind) FROM t LIMIT 1) FROM t o GROUP BY kind'
    assert outcome(engine, query) == outcome(engine, query, PLAIN)


def test_little_memory_changes_nothing(engine):
    count, memory = 60000, 4 << 20
    for n in range(count):
        engine.add('t', json.dumps({'n': n, 'half': n % (count // 2) + (0.0 if n % 7 else 0)}))

    def ask(query):
        engine.tell('query', 0, memory, query)
        engine.process.stdin.flush()
        answer = json.loads(engine.process.stdout.readline())
        assert answer['memory'] <= memory + (1 << 20), answer  # the host is asked for whole MiB
        return answer

    distinct = ask('SELECT count(DISTINCT half), count(DISTINCT n::text) FROM t')
    assert distinct['rows'] == [[count // 2, count]] and distinct['scratch'] > 0
    assert ask('SELECT sum((SELECT o.n + 1)) FROM t o')['rows'] == [[count * (count + 1) // 2]]
    near = 'SELECT count(*) FROM (SELECT n FROM t LIMIT 9) o CROSS JOIN t WHERE t.n >= o.n AND t.half <= o.n'
    assert ask(near)['rows'] == [[sum(n + 2 for n in range(9))]]
