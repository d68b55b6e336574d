"""Statements that d4f61e93 answers as PostgreSQL does keep their rows, column names and JSON form."""

import json
import os
import random
import re

import pytest
import records
import statements
import truth
from engine import Engine, need_sql
from postgres import Refused, install, postgres

from lib import Daemon, raw, releases
from lib.asking import fill, sql
from lib.runner import SEED

COMMIT = 'd4f61e93'
STATEMENTS, TABLES = int(os.environ.get('CNK_STATEMENTS', '10000')), 4
# The release misreads these, and is right only by chance: DATE '2020-01-01' as a field and its alias, a cast to a time as one to a number,
# a time in words as a text, and a subscript as an alias.
MISREAD = re.compile(r"::|\)\[|\b(DATE|TIME\w*|INTERVAL) '| AS (time|date)|Feb 29")
# These changes are known. They are counted and printed, but do not fail the test.
KNOWN = re.compile(
    '|'.join(  # noqa: FLY002
        [
            r"CAST\('1e1' AS decimal",  # 10 is 10.0
            r'mod\(.*UNION|UNION.*mod\(',  # 1.0 is 1
            r'FROM \(SELECT mod\(',  # likewise; 6cf6dbc2 gives 1
            'more than the 15 digits',  # sorting a computed integer below -2^63 is refused
        ]
    )
)


class Released(statements.Generator):
    """Prefers the forms that the released engine takes."""

    def __init__(self, rng, engine, known):
        super().__init__(rng)
        self.engine, self.known = engine, known

    def takes(self, node):
        shape = re.sub(
            r'\$(\d+)',
            lambda m: 'NULL' if (part := node.parts[int(m[1]) - 1]).kind else '' if part.parts else part.text(0),
            node.spellings[0],
        )
        if shape not in self.known:
            self.known[shape] = any('rows' in self.engine.ask(f'SELECT {shape} {over}') for over in ('', 'OVER ()'))
        return self.known[shape] and not MISREAD.search(node.text(0))

    def form(self, kind, table, scope, depth, windowed=False):
        for _ in range(8):
            if self.takes(node := super().form(kind, table, scope, min(depth, 0), windowed)):
                break
        return node

    def statement(self):
        ordered = self.chance(0.3)
        kinds = self.rng.choices(
            ['int', 'dec', 'text', 'bool', 'tsz', 'day', 'ms'] + ([] if ordered else ['quot', 'real', 'json']),
            k=self.rng.randint(1, 2),
        )
        ours, theirs = statements.texts(self.query(kinds, ['a', 'b'][: len(kinds)], ordered), 'released')
        ours = re.sub(r'(?<!")geo\.\w+', r'"\g<0>"', ours if ordered else re.sub(r' AS [ab]\b', '', ours))
        return self.statement() if MISREAD.search(ours) else truth.Case(ours, theirs, kinds, ordered, 'released')


def shape(case, body):
    """Returns the names and the rows. A fraction counts with the digits that PostgreSQL confirmed.
    7 is not 7.0 here, unless a set operation takes one of two equal rows."""
    rounded = (int, float) if re.search('UNION (?!ALL)|INTERSECT|EXCEPT', case.ours) else float
    rows = [
        json.dumps([round(float(f'{v:.13g}'), 8) + 0.0 if isinstance(v, rounded) else v for v in row.values()])
        for row in body.get('rows', [])
    ]
    return body.get('error'), body.get('columns'), rows if case.ordered else sorted(rows)


def changes(server, generator, old, new):
    """Yields for each statement that the released broker answers rightly whether the answer has changed, and whether that is known."""
    tables = records.tables(generator.rng)
    server.ask(';'.join(records.definitions(tables, 'released')))
    for topic, rows in tables.items():
        content = [(key, value.encode(), ms) for key, value, ms in records.records(None, topic, rows)]
        for broker in old, new:
            fill(raw.Connection(broker.kafka), topic, content, **{'retention.ms': '-1'})
    for case in (generator.statement() for _ in range(STATEMENTS // TABLES)):
        before = sql(old, case.ours, limit=10**6).body
        try:
            if 'error' in before or not truth.same_rows(
                case, [list(row.values()) for row in before['rows']], server.ask(case.theirs)[1]
            ):
                continue
        except Refused:
            continue
        was, now = shape(case, before), shape(case, sql(new, case.ours, limit=10**6).body)
        if was != now:
            print(
                f'{case.ours}\n  was: {was[1]} {[row for row in was[2] if row not in now[2]][:3]}\n  now: {now[0] or now[1]} {[row for row in now[2] if row not in was[2]][:3]}'
            )
        yield was != now, bool(KNOWN.search(f'{case.ours} {now[0]}'))


def test_right_answers_stay(d):
    if not install():
        pytest.skip('PostgreSQL is missing')
    changed, known = [], {}
    with postgres(d) as server, Engine(releases.built(COMMIT, 'sql/prog_sql')) as engine:
        for seed in range(SEED * TABLES, (SEED + 1) * TABLES):
            start = [
                releases.built(COMMIT),
                'start',
                '--data-dir',
                f'{d}/old{seed}',
                '--bind',
                '127.0.0.1',
                '--http-port',
                '0',
            ]
            with Daemon(f'{d}/old{seed}', command=start) as old, Daemon(f'{d}/new{seed}') as new:
                changed += changes(server, Released(random.Random(seed), engine, known), old, new)
    print(
        f'{len(changed)} statements were answered rightly, and {sum(has for has, _ in changed)} of these answers have changed'
    )
    assert len(changed) > STATEMENTS / 10 and all(is_known for has, is_known in changed if has)


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
