"""The engine beside PostgreSQL, with the same tables."""

import contextlib
import json

from engine import Engine, need_sql
from postgres import install, postgres

from lib.runner import skip


def comparable(value):
    """Fractions have nine digits, and a boolean is a number."""
    if isinstance(value, dict):
        return {name: comparable(value[name]) for name in sorted(value)}
    if isinstance(value, (list, tuple)):
        return [comparable(element) for element in value]
    return round(float(value), 9) if isinstance(value, (int, float)) else value


def fill(engine, tables):
    """tables: for each name, its columns as in CREATE TABLE, and its rows."""
    engine.tell('clear')
    engine.tell('dialect', 'postgres')
    for name, (columns, rows) in tables.items():
        engine.tell('topic', name)
        for record in records_of(columns, rows):
            engine.add(name, json.dumps(record))


def records_of(columns, rows):
    return [dict(zip((column.split()[0] for column in columns.split(',')), row)) for row in rows]


class Pair:
    def __init__(self, engine, server):
        self.engine, self.server = engine, server

    def load(self, tables):
        fill(self.engine, tables)
        for name, (columns, rows) in tables.items():
            records = json.dumps(records_of(columns, rows))
            self.server.ask(
                f'DROP TABLE IF EXISTS {name}; CREATE TABLE {name} ({columns});'
                f'INSERT INTO {name} SELECT * FROM json_populate_recordset(NULL::{name}, $${records}$$)'
            )

    def assert_same(self, ours, theirs=None, ordered=False):
        query = f'SELECT (SELECT json_agg(value) FROM json_each(to_json(whole))) FROM ({theirs or ours}) whole'
        expected = comparable([json.loads(row) for (row,) in self.server.ask(query)[1]])
        rows = comparable(self.engine.rows(ours))
        if not ordered:
            rows, expected = sorted(rows, key=str), sorted(expected, key=str)
        assert rows == expected, f'{ours}\n{rows[:20]}\n{expected[:20]}'


@contextlib.contextmanager
def beside_postgres(folder, tables):
    need_sql()
    if not install():
        skip('PostgreSQL is missing')
    with postgres(folder) as server, Engine() as engine:
        pair = Pair(engine, server)
        pair.load(tables)
        yield pair
