"""Statements that the last release answers as PostgreSQL does keep their rows and column names, or get a refusal."""

import json
import os
import random
import re

import pytest
import records
import statements
import truth
from engine import need_sql
from postgres import Refused, install, postgres

from lib import Daemon, raw, releases
from lib.asking import fill, sql
from lib.runner import SEED

STATEMENTS, TABLES = int(os.environ.get('CNK_STATEMENTS', '10000')), 4


def statement(generator):
    """A query with the columns' own names."""
    ordered = generator.chance(0.3)
    kinds = generator.rng.choices(
        ['int', 'dec', 'text', 'bool', 'tsz', 'day', 'ms'] + ([] if ordered else ['quot', 'real', 'json']),
        k=generator.rng.randint(1, 2),
    )
    ours, theirs = statements.texts(generator.query(kinds, ['a', 'b'][: len(kinds)], ordered))
    return truth.Case(ours if ordered else re.sub(r' AS [ab]\b', '', ours), theirs, kinds, ordered)


def rounded(v):
    if isinstance(v, dict):
        return {name: rounded(member) for name, member in v.items()}
    if isinstance(v, list):
        return list(map(rounded, v))
    return round(float(f'{v:.13g}'), 8) + 0.0 if isinstance(v, (int, float)) else v


def shape(case, body):
    """Returns the names and the rows. A fraction counts with the digits that PostgreSQL confirmed."""
    rows = [json.dumps(rounded(list(row.values()))) for row in body.get('rows', [])]
    rows = [re.sub(r'(\.\d*[1-9])0+Z', r'\1Z', row) for row in rows]  # A field keeps its spelling.
    return body.get('error'), body.get('columns'), rows if case.ordered else sorted(rows)


def changes(server, generator, old, new):
    """Yields for each statement that the released broker answers rightly whether the answer has changed."""
    tables = records.tables(generator.rng)
    server.ask(';'.join(records.definitions(tables)))
    for topic, rows in tables.items():
        content = [(key, value.encode(), ms) for key, value, ms in records.records(None, topic, rows)]
        for broker in old, new:
            fill(raw.Connection(broker.kafka), topic, content, **{'retention.ms': '-1'})
    for case in (statement(generator) for _ in range(STATEMENTS // TABLES)):
        before = sql(old, case.ours, limit=10**6, dialect='postgres', strict=True).body
        try:
            if 'error' in before or not truth.same_rows(
                case, [list(row.values()) for row in before['rows']], server.ask(case.theirs)[1]
            ):
                continue
        except Refused:
            continue
        was, now = shape(case, before), shape(case, sql(new, case.ours, limit=10**6).body)
        if now[0]:
            continue
        if was != now:
            print(
                f'{case.ours}\n  was: {was[1]} {[row for row in was[2] if row not in now[2]][:3]}\n  now: {now[0] or now[1]} {[row for row in now[2] if row not in was[2]][:3]}'
            )
        yield was != now


def test_right_answers_stay(d):
    if not install():
        pytest.skip('PostgreSQL is missing')
    changed = []
    with postgres(d) as server:
        for seed in range(SEED * TABLES, (SEED + 1) * TABLES):
            start = [
                releases.built(releases.LAST),
                'start',
                '--data-dir',
                f'{d}/old{seed}',
                '--bind',
                '127.0.0.1',
                '--http-port',
                '0',
            ]
            with Daemon(f'{d}/old{seed}', command=start) as old, Daemon(f'{d}/new{seed}') as new:
                changed += changes(server, statements.Generator(random.Random(seed)), old, new)
    print(f'{len(changed)} statements were answered rightly, and {sum(changed)} of these answers have changed')
    assert len(changed) > STATEMENTS / 10 and not any(changed)


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
