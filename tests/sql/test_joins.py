"""An equality join gives PostgreSQL's rows, and its work grows with its input, not with the square of it."""

import tempfile

import pytest
from engine import Engine
from same_tables import beside_postgres, fill

ROWS = 150
GROWTH_MAX = 25  # of the work, for ten times the rows. Small counts are rounded down; a square would give about 100.


def tables(count):
    """The ids of the tables overlap in part. Some are repeated, and one is NULL."""
    columns = 'id int, kind int, name text, price text, n int'

    def rows(first):
        ids = [first + n - (n % 7 == 0) for n in range(count)]
        return [(i, i % 2, f'N{i}', f'{i}.5', n) for n, i in enumerate(ids)] + [(None, 0, None, None, -1)]

    return {name: (columns, rows(first)) for name, first in (('a', 0), ('b', count // 3), ('c', count // 2))}


TABLES = tables(ROWS)
SIDES = [
    '{}',
    '(SELECT id, kind, sum(n) AS n FROM {} GROUP BY 1, 2)',
    '(SELECT id + 1 AS id, kind, n FROM {})',
    '(SELECT id, kind, n FROM {0} WHERE kind = 0 UNION ALL SELECT id + 2, kind, n FROM {0} WHERE kind = 1)',
]
CONDITIONS = ['x.id = y.id', 'x.kind = y.kind AND x.id + 1 = y.id - 1 AND y.n > 3', 'x.id IS NOT DISTINCT FROM y.id']
GROUPED = 'WITH ' + ', '.join(f'g{t} AS (SELECT id, kind, max(n) AS n FROM {t} GROUP BY 1, 2)' for t in 'abc') + ' '
WIDE = ', '.join(f'n AS n{i}' for i in range(130))
JOINS = [
    *(
        f'SELECT x.n, y.n FROM {side.format("a")} x {kind} JOIN {side.format("b")} y ON {condition}'
        for side in SIDES
        for kind in ('INNER', 'LEFT', 'RIGHT', 'FULL')
        for condition in CONDITIONS
    ),
    *(
        f'SELECT x.n, EXISTS (SELECT 1 FROM {side.format("b")} y WHERE {condition}) FROM {side.format("a")} x'
        for side in SIDES
        for condition in CONDITIONS
    ),
    'SELECT a.n, b.n FROM a JOIN b USING (price)',
    'SELECT a.n, b.n FROM a LEFT JOIN b ON lower(a.name) COLLATE NOCASE = b.name',
    "SELECT a.n, y.name = 'n70' FROM a FULL JOIN (SELECT id + 0 AS id, b.name COLLATE NOCASE AS name FROM b) y USING (id)",
    'SELECT a.n, c.n FROM a, c, b WHERE a.id + 1 = b.id AND c.id + 1 = b.n',
    'SELECT a.n, c.n FROM a CROSS JOIN c CROSS JOIN b WHERE a.id = b.id AND c.id = b.n',
    'SELECT a.n, c.n FROM a JOIN b ON a.id + 1 = b.id + 2 RIGHT JOIN c ON c.id + 1 = b.id',
    'SELECT a.n, b.n, c.n FROM a FULL JOIN (b JOIN c ON b.id + 1 = c.id + 2) ON a.id = c.id',
    'SELECT a.n, b.n, c.n FROM a LEFT JOIN (b FULL JOIN c ON b.id = c.id + 2) ON a.id = coalesce(b.id, c.id)',
    'SELECT a.n, c.n FROM a, b FULL JOIN c USING (id) WHERE a.id + 1 = b.id + 2',
    'SELECT a.n, y.n FROM a JOIN (SELECT c.id + 1 AS id, b.n FROM b JOIN c USING (id)) y ON a.id + 2 = y.id',
    'SELECT a.n, b.n FROM a LEFT JOIN b ON a.id + 1 = b.id + 2 WHERE b.kind = 1',
    'SELECT y.n FROM (SELECT id FROM a WHERE n < -1) x RIGHT JOIN b y ON x.id = y.id + 1',
    'SELECT a.n, e FROM a RIGHT JOIN unnest(ARRAY[1, 2, -7]) e ON a.id = e',
    'SELECT a.n, e FROM a LEFT JOIN unnest((SELECT array_agg(id) FROM b)) e ON a.id = e',
    'SELECT a.n, b.n FROM a, unnest(ARRAY[a.id, a.n]) e, b WHERE b.kind = a.kind AND b.id + 1 = e',
    'SELECT a.n, s FROM a FULL JOIN generate_series(1, (SELECT max(id) FROM b)) s ON a.id = s',
    'SELECT a.n, b.n FROM a LEFT JOIN b ON b.id + (SELECT 1) = a.id',
    f'SELECT a.n, y.* FROM a FULL JOIN (SELECT id + 1 AS id, {WIDE} FROM b) y USING (id) WHERE y.n0 < 5',
    'SELECT n FROM a WHERE id + 1 IN (SELECT id FROM b)',
    'SELECT n FROM a WHERE id NOT IN (SELECT id FROM b WHERE n >= 0)',
    'SELECT n FROM a WHERE kind IN (SELECT kind FROM b WHERE b.id + 1 = a.id)',
    'SELECT n FROM a WHERE (id, kind) NOT IN (SELECT id, kind FROM b)',
    'SELECT n, (id, kind) IN (SELECT id, kind FROM b) FROM a',
    'SELECT a.n, b.n FROM a JOIN b USING (id) WHERE (a.id, b.kind) IN (SELECT id, kind FROM c)',
    'SELECT id, (SELECT max(n) FROM b WHERE b.id + 1 = a.id) FROM a GROUP BY id',
    'SELECT n FROM a WHERE NOT EXISTS (SELECT 1 FROM b JOIN c USING (id) WHERE b.id + 1 = a.id)',
    'WITH RECURSIVE r(i) AS (SELECT 0 UNION ALL SELECT a.n FROM a JOIN r ON a.n - 1 = r.i) SELECT i FROM r',
    GROUPED + 'SELECT id, ga.n, gb.n, gc.n FROM ga FULL JOIN gb USING (id) FULL JOIN gc USING (id)',
    GROUPED + 'SELECT x.n, y.n FROM ga x RIGHT JOIN ga y ON x.id = y.n',
    GROUPED + 'SELECT n, (SELECT n FROM gb WHERE gb.id = ga.id) FROM ga',
    # The shape of TPC-DS 78.
    'WITH '
    + ', '.join(
        f'g{t} AS (SELECT d.kind, s.id, s.n AS m, sum(s.n) AS n FROM {t} s LEFT JOIN c r ON r.id = s.id AND r.n = s.n '
        'JOIN a d ON d.n = s.n WHERE r.id IS NULL GROUP BY 1, 2, 3)'
        for t in 'abc'
    )
    + ' SELECT ga.n, gb.n, gc.n FROM ga LEFT JOIN gb ON gb.kind = ga.kind AND gb.id = ga.id AND gb.m = ga.m '
    'LEFT JOIN gc ON gc.kind = ga.kind AND gc.id = ga.id AND gc.m = ga.m '
    'WHERE (coalesce(gb.n, 0) > 0 OR coalesce(gc.n, 0) > 0) AND ga.kind = 1 ORDER BY ga.kind, ga.id, ga.m, ga.n DESC LIMIT 100',
]

# PostgreSQL has no NOCASE, and no FULL JOIN without a plain equality.
SPELLINGS = {
    'x.id IS NOT DISTINCT FROM y.id': 'coalesce(x.id, -99) = coalesce(y.id, -99)',
    'COLLATE NOCASE = b.name': '= lower(b.name)',
    'b.name COLLATE NOCASE': 'lower(b.name)',
}


@pytest.fixture(scope='module')
def pair():
    with tempfile.TemporaryDirectory() as folder, beside_postgres(folder, TABLES) as it:
        yield it


@pytest.fixture(scope='module')
def tenfold():
    with Engine() as engine:
        fill(engine, tables(10 * ROWS))
        yield engine


@pytest.fixture(params=[0, 1], ids=['whole', 'stream'], autouse=True)
def streams(request, pair, tenfold):
    for engine in pair.engine, tenfold:
        engine.tell('streams', request.param)


@pytest.mark.parametrize('query', JOINS, ids=range(len(JOINS)))
def test_a_join_is_right_and_linear(pair, tenfold, query):
    theirs = query
    for spelling in SPELLINGS.items():
        theirs = theirs.replace(*spelling)
    pair.assert_same(query, theirs)

    assert tenfold.ask(query)['work'] <= GROWTH_MAX * pair.engine.ask(query)['work'], query


def test_a_poor_order_of_joins_warns():
    """It has 500 times as many intermediate rows."""

    def ask(joins):
        answer = engine.ask(f'SELECT count(*) FROM t a {joins}')
        return answer['rows'], 'most selective key first' in answer['warnings']

    with Engine() as engine:
        for n in range(500):
            engine.add('t', f'{{"id":{n},"kind":0}}')

        assert ask('JOIN t b ON a.kind = b.kind JOIN t c ON c.id = a.id AND c.id + 1 = b.id + 1') == ([[500]], True)
        assert ask('JOIN t c ON c.id = a.id JOIN t b ON a.kind = b.kind AND c.id + 1 = b.id + 1') == ([[500]], False)
        assert ask('JOIN t b ON a.kind = b.kind') == ([[250000]], False)
        assert not engine.ask(
            'SELECT count(t.id) FROM generate_series(1, 110000) s(n) LEFT JOIN t ON t.id = s.n % 500'
        )['warnings']


def test_a_condition_still_guards_a_key(pair):
    """The cast fails for the rows of the kind 1, which the first equality spares."""
    mixed = '(SELECT kind, CASE kind WHEN 0 THEN id::text ELSE name END AS id FROM b)'
    query = (
        'SELECT x.n FROM a x JOIN {} y ON y.kind = x.kind AND y.id::int IS NOT DISTINCT FROM x.id WHERE x.kind + 0 = 0'
    )
    pair.assert_same(query.format(mixed), query.format('b'))


def test_a_condition_still_guards_a_lookup(pair):
    """The cast fails for the last rows, which the first equality spares."""
    query = 'SELECT a.n, b.n FROM a LEFT JOIN b ON b.id = a.id AND b.id + 0 = {}'
    failing = '(CASE WHEN a.id IS NULL THEN a.kind || a.n ELSE a.id::text END)::int'
    pair.assert_same(query.format(failing), query.format('a.id'))
