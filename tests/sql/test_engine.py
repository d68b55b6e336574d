"""lib/sql/engine against ordinary tables of SQLite, with random records and queries; its functions on the largest arguments; its private link."""

import itertools
import json
import random
import re
import sqlite3
import statistics
import subprocess
from collections import Counter

import pytest
from engine import NO_GROUPING, NO_PUSHDOWN, Engine, need_sql

from lib import BUILD, ROOT, SEED

VALUES = [
    None,
    0,
    -0.0,
    1,
    1.0,
    True,
    2,
    2.5,
    -3,
    251,
    2**53 + 1,
    float(2**53),
    -(2**63),
    1e300,
    '1',
    '1.0',
    ' 2',
    '2.5',
    '02',
    '',
    'a',
    'A',
    'a ',
    'a b',
    'a/b',
    'é',
    '"q"',
    'x\ny',
    '-',
    'true',
    '[1]',
    [1],
    {},
    'long prefix 1',
    'long prefix 2',
]
FIELDS = ['a', 'value', '"u.v"']
COLUMNS = [*FIELDS, *FIELDS, '_key', '_partition', '_offset', '_timestamp']
WINDOWS = ['window_start', 'window_end']
TABLES = {
    'plain': 't',
    'newest': 'latest(t)',
    'tumbling': "tumble(t, _timestamp, '10ms')",
    'hopping': "hop(t, _timestamp, '4ms', '10ms')",
    'sessions': "session(t, _timestamp, '6ms', a)",
}
DERIVED = """
    WITH RECURSIVE n(s) AS (SELECT -20 UNION ALL SELECT s + 1 FROM n WHERE s < 50) INSERT INTO starts SELECT s FROM n;
    INSERT INTO newest SELECT * FROM plain p WHERE _value NOTNULL AND _offset = (SELECT max(_offset) FROM plain WHERE _key = p._key AND _partition = p._partition);
    INSERT INTO tumbling SELECT plain.*, s, s + 10 FROM plain, starts WHERE s % 10 = 0 AND _timestamp BETWEEN s AND s + 9;
    INSERT INTO hopping SELECT plain.*, s, s + 10 FROM plain, starts WHERE s % 4 = 0 AND _timestamp BETWEEN s AND s + 9;
    INSERT INTO sessions SELECT *,
        (SELECT max(s) FROM starts WHERE s <= p._timestamp AND NOT EXISTS (SELECT 1 FROM plain WHERE a IS p.a AND _timestamp BETWEEN s - 5 AND s - 1)),
        (SELECT min(s) + 6 FROM starts WHERE s >= p._timestamp AND NOT EXISTS (SELECT 1 FROM plain WHERE a IS p.a AND _timestamp BETWEEN s + 1 AND s + 5))
        FROM plain p"""


def stored(value):
    return json.dumps(value) if isinstance(value, (list, dict)) else value


def literal(value):
    return (
        'NULL'
        if value is None
        else f"'{value}'".replace('\n', "' || char(10) || '")
        if isinstance(value, str)
        else repr(value + 0)
    )


class World:
    """The same records in a topic and in tables, and queries on them."""

    def __init__(self, rng, engine):
        self.rng, self.values, self.db = rng, rng.sample(VALUES, rng.choice((4, 8, 20))), sqlite3.connect(':memory:')
        self.db.executescript('PRAGMA automatic_index = 0; CREATE TABLE starts(s)')
        for name in TABLES:
            windows = '' if name in ('plain', 'newest') else ', window_start INT, window_end INT'
            self.db.execute(
                f'CREATE TABLE {name}(_partition INT, _offset INT, _timestamp INT, _key, _value, {", ".join(FIELDS)}{windows})'
            )
        engine.tell('clear')
        offsets = [itertools.count() for _ in range(3)]
        for _ in range(30):
            fields = rng.choices(self.values, k=3)
            text = json.dumps(
                {'a': fields[0], 'value': fields[1], 'u': {'v': fields[2]}}, ensure_ascii=rng.random() < 0.5
            ).replace('/', rng.choice(('/', '\\/')))
            if rng.random() < 0.15:
                text, fields = rng.choice((None, '', text[:-1], f'[{text}]')), [None] * 3
            partition, ms, key = (
                rng.randrange(3),
                rng.randrange(40),
                rng.choice([None, 'k', *(v for v in self.values if isinstance(v, str))]),
            )
            engine.add('t', text, key, partition, ms)
            self.db.execute(
                'INSERT INTO plain VALUES (?,?,?,?,?,?,?,?)',
                (partition, next(offsets[partition]), ms, key, text, *map(stored, fields)),
            )
        self.db.executescript(DERIVED)

    def constant(self):
        text = literal(stored(self.rng.choice(self.values)) if self.rng.random() < 0.7 else self.rng.randrange(32))
        return self.rng.choice(
            [text] * 9 + [f'CAST({text} AS NUMERIC)', f'CAST({text} AS TEXT)', f'{text} COLLATE NOCASE']
        )

    def condition(self, columns):
        a, b = self.rng.sample(columns, 2)
        x, y, sign = (
            self.constant(),
            self.constant(),
            self.rng.choice(('=', '=', '=', '<', '<=', '>', '>=', '<>', 'IS')),
        )
        return self.rng.choice(
            (
                '1',
                '1',
                f'{a} {sign} {x}',
                f'{a} {sign} {x}',
                f'{x} {sign} {a}',
                f'{a} {sign} {x} AND {b} >= {y}',
                f'({a} = {x} OR {b} = {y})',
                f'{a} IN ({x}, {y})',
                f'{a} BETWEEN {x} AND {y}',
                f'({a}, {b}) {sign} ({x}, {y})',
                f'{a} {sign} {b}',
            )
        )

    def query(self):
        """With <name> for each table."""
        rng = self.rng
        names = rng.choices(['plain', *TABLES], k=2)
        xs, ys = (
            [f'{alias}.{c}' for c in COLUMNS + WINDOWS * (name not in ('plain', 'newest'))]
            for alias, name in zip('xy', names, strict=True)
        )
        (a, b), (c, d) = rng.sample(xs, 2), rng.sample(ys, 2)
        x, y, where, inner = f'<{names[0]}> x', f'<{names[1]}> y', self.condition(xs), self.condition(ys)
        on = rng.choice(
            (
                f'{a} = {c}',
                f'{a} = {c} AND {b} = {d}',
                f'{a} = {c} AND {b} < {d}',
                f'({a} = {c} OR {b} = {d})',
                f'{a} >= {c}',
            )
        )
        join = f'{x} {rng.choice(("", "", "LEFT", "CROSS", "RIGHT", "FULL"))} JOIN {y} ON {on} AND {inner}'
        up, down = rng.choices(('', 'DESC', 'NULLS LAST'), k=2)
        return rng.choice(
            (
                f'SELECT {a}, typeof({a}), {b} FROM {x} WHERE {where}',
                f"SELECT {a}, count(*), max({b}), sum(typeof({a}) = 'real') FROM {x} WHERE {where} GROUP BY 1 ORDER BY 1 {up}",
                f'SELECT {a}, {b}, sum(x._offset) FROM {x} WHERE {where} GROUP BY 1, 2 ORDER BY 1 {up}, 2 {down}',
                f'SELECT count(*) FROM {x} GROUP BY {a} COLLATE NOCASE, {b}',
                f'SELECT DISTINCT {a} FROM {x} WHERE {where} ORDER BY 1 {up}',
                f'SELECT {b}, {d} FROM {join} WHERE {where}',
                f'SELECT {rng.choice((a, b, c, d))}, count(*) FROM {join} GROUP BY 1 ORDER BY 1 {up}',
                f'SELECT {a}, (SELECT count(*) FROM {y} WHERE {on} GROUP BY {d} ORDER BY {d} LIMIT 1) FROM {x} WHERE {where} ORDER BY 1, 2',
                f'SELECT {a} FROM {x} WHERE ({a}, {b}) IN (SELECT {c}, {d} FROM {y} WHERE {inner})',
                f'SELECT {a} FROM {x} WHERE NOT EXISTS (SELECT 1 FROM {y} WHERE {on} AND {inner})',
            )
        )


def test_plain_against_fast(_):
    """In the dialect of stored views, whose values are SQLite's."""
    rng, wrong = random.Random(SEED), []
    with Engine() as engine:
        engine.tell('dialect', 'untyped')
        for _ in range(25):
            world = World(rng, engine)
            for _ in range(80):
                ours = theirs = world.query()
                for name, call in TABLES.items():
                    ours, theirs = ours.replace(f'<{name}>', call), theirs.replace(f'<{name}>', name)
                shape = list if 'ORDER BY' in ours else Counter
                expected = shape(world.db.execute(theirs))
                wrong += [
                    f'off={off} {ours}'
                    for off in (0, NO_PUSHDOWN | NO_GROUPING)
                    if shape(engine.rows(ours, off)) != expected
                ]
            for value in world.values:
                query = f'SELECT _value FROM t WHERE _value MATCH {literal(stored(value))}'
                assert engine.rows(query) == engine.rows(query, NO_PUSHDOWN), query
    assert not wrong, '\n'.join([f'{len(wrong)} differ', *sorted(wrong, key=len)[:20]])


def test_speed_changes_no_typed_answer(_):
    """Pushdown may spare an error. Of equal values, such as 1 and true, a group may show any."""
    rng, wrong, answered = random.Random(SEED), [], 0
    with Engine() as engine:
        for _ in range(25):
            world = World(rng, engine)
            for _ in range(80):
                query = world.query()
                for name, call in TABLES.items():
                    query = query.replace(f'<{name}>', re.sub(r'\bt\b', 'readable(t)', call))
                fast, plain = engine.ask(query), engine.ask(query, NO_PUSHDOWN | NO_GROUPING)
                answered += 'rows' in fast and 'rows' in plain
                if engine.changed_by_skipping(query, fast):
                    wrong.append(f'skipping changes {query}')
                if (
                    'rows' in fast
                    and 'rows' in plain
                    and Counter(map(tuple, fast['rows'])) != Counter(map(tuple, plain['rows']))
                ):
                    wrong.append(query)
    assert not wrong, '\n'.join([f'{len(wrong)} differ', *sorted(wrong, key=len)[:20]])
    assert answered > 500, answered


@pytest.mark.parametrize('dialect', ['released', 'postgres', 'untyped'])
def test_pushdown_changes_no_warning(_, dialect):
    """Without pushdown, a statement also warns of other fields' values in the records that it drops. So only the counts,
    and the warnings about the compared field, must be the same. Skipping in the host changes nothing at all."""
    rng, warned = random.Random(SEED), 0
    with Engine() as engine:
        engine.tell('dialect', dialect)
        for turn in range(20):
            World(rng, engine)
            is_old = turn % 2 == 1  # The sample then lacks the random records.
            for _ in range(200 if is_old else 0):
                engine.add('t', '{"a":"new","value":1,"u":{"v":"new"}}', 'k', 0, 39)

            for text, field, shown in itertools.product(['a', 'a b', 'é', 'none'], FIELDS, ['*', 'value / 2', 'u.v']):
                query = f"SELECT {shown} FROM t WHERE {field} = '{text}'"
                fast, plain = engine.ask(query), engine.ask(query, NO_PUSHDOWN)
                assert not engine.changed_by_skipping(query, fast), query
                if 'not JSON' in plain.get('error', ''):
                    assert 'error' in fast, query
                    warned += 1
                    query = query.replace('FROM t ', 'FROM readable(t) ')
                    fast, plain = engine.ask(query), engine.ask(query, NO_PUSHDOWN)
                if 'error' in fast or 'error' in plain:
                    continue

                wanted = 'not JSON: [0-9]+|No record [^.]*'
                if not is_old and shown == '*':
                    wanted += f'|The field "{field.strip(chr(34))}" [^.]*'
                assert re.findall(wanted, fast['warnings']) == re.findall(wanted, plain['warnings']), query
                warned += 'not JSON' in fast['warnings']

            for condition in "_key = 'a'", "_value MATCH 'a'", "_value MATCH 'b' AND a = 'a'", '_offset > 5':
                query = f'SELECT *, value / 2, u.v FROM t WHERE {condition}'
                assert not engine.changed_by_skipping(query, engine.ask(query)), query
    assert warned > 100, warned


def test_replaced_functions_agree_with_sqlite(_):
    rng, db = random.Random(SEED), sqlite3.connect(':memory:')
    rows = [
        [''.join(rng.choices(letters, k=rng.randrange(most))) for most in (4, 7)]
        for letters in ('aAé%_\\ ', 'a%_', 'aé*?', 'ac[[]]^-*')
        for _ in range(5000)
    ]
    db.execute('CREATE TABLE t(a, b)')
    db.executemany('INSERT INTO t VALUES (?, ?)', rows)
    query = """SELECT a, b, a LIKE b, b LIKE a, a LIKE b ESCAPE '\\', a LIKE b ESCAPE '%', a GLOB b, b GLOB a, 'b' GLOB '[' || b || ']',
               trim(b), trim(b, a), ltrim(b, a), rtrim(b, a), instr(b, a), replace(b, a, 'é') FROM t"""
    with Engine() as engine:
        engine.tell('dialect', 'untyped')
        for a, b in rows:
            engine.add('t', json.dumps({'a': a, 'b': b}))
        for ours, theirs in zip(engine.rows(query), db.execute(query), strict=True):
            assert ours == theirs, (ours, theirs)


def test_numbers_and_percentiles_are_exact(_):
    rng = random.Random(SEED)
    numbers = [round(rng.uniform(-1, 1) * 10.0 ** rng.randrange(-9, 25), rng.randrange(20)) for _ in range(2001)]
    with Engine() as engine:
        for n in numbers:
            engine.add('t', json.dumps({'n': n}))
        assert engine.rows('SELECT n FROM t') == [(n,) for n in numbers]
        assert engine.rows('SELECT percentile(n, 50), percentile(n, 99) FROM t') == [
            (statistics.median(numbers), sorted(numbers)[1980])
        ]


def test_no_function_outlasts_the_deadline(_):
    """One that is quadratic would take hours."""
    lines = subprocess.check_output([f'{BUILD}/sql/prog_functions'], text=True).splitlines()
    assert len(lines) > 100
    for name, calls, seconds in map(str.split, lines):
        assert int(calls) > 0 and float(seconds) < 5, (name, calls, seconds)


def test_a_host_keeps_its_own_sqlite(directory):
    with open(f'{ROOT}/build/config.mk') as f:
        config = {words[0]: words[2:] for words in map(str.split, f) if words}
    archive = f'{BUILD}/libchronik.a'
    for n, libraries in enumerate(
        ([archive, '-lsqlite3'], [*config['SQLITE_ARCHIVE'], archive], ['-static', archive, '-lsqlite3'])
    ):
        built = subprocess.run(
            [
                'cc',
                '-D_GNU_SOURCE',
                '-Iinclude',
                '-Ilib',
                '-Itests',
                'tests/sql/own_sqlite.c',
                '-o',
                f'{directory}/host',
                *libraries,
                *config['LIBS_NEEDED'],
                '-lstdc++',
            ],
            cwd=ROOT,
            capture_output=True,
            text=True,
            check=False,
        )
        assert built.returncode == 0, built.stderr
        subprocess.run([f'{directory}/host', f'{directory}/{n}.db'], check=True)
        assert sqlite3.connect(f'{directory}/{n}.db').execute('SELECT * FROM t').fetchall() == [('7',)]
    assert 'sqlite' not in subprocess.check_output(['objdump', '-Tp', 'libchronik.so'], cwd=BUILD, text=True)


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
