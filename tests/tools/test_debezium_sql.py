"""Debezium copies PostgreSQL's tables with its default settings, as JSON and as Avro. The same queries must give the same rows on
both sides. debezium.sql has the tables, their changes and the queries."""

import contextlib
import datetime
import json
import pathlib
import re
import subprocess
import tempfile
from decimal import Decimal

import capture
import common
import pytest
from capture import Refused, psql

from lib import Daemon, asking, manual, until
from lib.secured import ask
from lib.views import KEY, WITH_KEY

JARS = common.jars('debezium')
STEPS = dict(
    re.findall(r'(?ms)^-- (\w+)\n(.*?)(?=^--|\Z)', pathlib.Path(common.HERE, 'debezium.sql').read_text('utf-8'))
)
QUERIES = [line.rstrip(';') for line in STEPS['queries'].splitlines()]
TABLES = {'orders': 'o', 'customers': 'c', 'rates': 'r'}
ENVELOPES = {'shop': 'payload.', 'avro': '', 'nulls': 'payload.'}  # by the connector's name
DEFAULTS = ['shop', 'avro']
ADD_CONNECTOR, *STATEMENTS = manual.examples('chronik-sql.7', 'Query a table that Debezium copies')

# A query on the field @COLUMN, and the same condition for PostgreSQL.
SEARCHES = [
    ({'range': {'@total': {'gt': 100.5, 'lte': 500}}}, 'total > 100.5 AND total <= 500'),
    ({'term': {'@total': -120.81}}, 'total = -120.81'),
    ({'range': {'@rate': {'lt': -0.5}}}, 'rate < -0.5'),
    ({'range': {'@fine': {'gt': '1.000000000000000240'}}}, 'fine > 1.000000000000000240'),
    ({'range': {'@due': {'lt': '1970-01-01'}}}, "due < '1970-01-01'"),
    ({'range': {'@placed': {'gte': '2026-02-01T12:00:00'}}}, "placed >= '2026-02-01 12:00'"),
    ({'range': {'@packed': {'lt': '1970-01-01T00:00:00Z'}}}, "packed < '1970-01-01'"),
    ({'term': {'@paid': '2026-03-29T01:30:00+05:45'}}, "paid = '2026-03-29 01:30+05:45'"),
]

# The first pattern that matches PostgreSQL's type reads a value of either side. Other values are compared as they are.
READERS = {
    'numeric|integer|bigint': Decimal,
    'real|double': float,
    'timestamp': datetime.datetime.fromisoformat,
    'time': datetime.time.fromisoformat,
    'boolean': lambda value: {'t': True, 'f': False}.get(value, value),
    'json': lambda value: as_texts(value) if isinstance(value, str) else value,
}


def as_texts(text):
    """Reads JSON, and keeps all digits of its numbers."""
    return json.loads(text, parse_float=str, parse_int=str)


def value_of(kind, value):
    if value is not None and kind.endswith('[]'):  # PostgreSQL writes {1,NULL}, and the port [1,null].
        items = re.findall(r'[^][{},"]+', value) if isinstance(value, str) else value
        return [None if item in ('NULL', 'null') else value_of(kind[:-2], item) for item in items]

    reader = next((read for pattern, read in READERS.items() if re.match(pattern, kind)), None)
    return reader(value) if reader and value is not None else value


def avro_options(registry):
    options = {
        '': 'io.apicurio.registry.utils.converter.AvroConverter',
        '.apicurio.registry.as-confluent': 'true',
        '.apicurio.registry.headers.enabled': 'false',
        '.apicurio.registry.schema-resolver': 'ConfluentIds',
        '.schema.registry.url': f'http://{registry}',
    }
    return {f'{part}.converter{name}': value for part in ('key', 'value') for name, value in options.items()}


class Shop:
    """PostgreSQL, the broker, and the worker between them."""

    def __init__(self, port, broker, connect):
        self.port, self.broker, self.connect = port, broker, connect

    def postgres(self, text):
        return psql(self.port, text)

    def at_http(self, query):
        answer = asking.sql(self.broker, query, KEY, loads=as_texts)
        if answer.status != 200:
            raise Refused(answer.body['error'])
        assert not answer.body['truncated'] and not answer.body['warnings'], (query, answer.body['warnings'])
        return [tuple(row.values()) for row in answer.body['rows']]

    def at_port(self, query):
        return psql(self.broker.addresses['sql'].split(':')[1], query, KEY['X-API-Key'])

    def differences(self, theirs, *ours):
        """Asks PostgreSQL one query, and the broker the others through both interfaces."""
        kinds = [kind for _, kind in self.postgres(f'{theirs} \\gdesc')]

        def typed(rows):
            return [[value_of(kind, value) for kind, value in zip(kinds, row, strict=True)] for row in rows]

        wanted, found = typed(self.postgres(theirs)), []
        for query in ours:
            for interface in self.at_http, self.at_port:
                try:
                    rows = typed(interface(query))
                except Refused as refusal:
                    found.append(f'{query}\n  {interface.__name__}: {refusal}')
                    continue

                if rows != wanted:
                    first = next((pair for pair in zip(rows, wanted) if pair[0] != pair[1]), None)
                    found.append(f'{query}\n  {interface.__name__}: {len(rows)} rows for {len(wanted)}, {first}')
        return found

    def wait_for(self, theirs, *ours):
        def has_arrived():
            for name in ENVELOPES:
                capture.check_tasks(self.connect, name)
            return not self.differences(theirs, *ours)

        until(has_arrived, lambda: '\n'.join(self.differences(theirs, *ours)))


@pytest.fixture(scope='module')
def shop():
    asking.need_sql()
    with contextlib.ExitStack() as stack:
        d = stack.enter_context(tempfile.TemporaryDirectory(prefix='chronik-test-'))
        subprocess.run(['javac', '-nowarn', '-cp', JARS, '-d', d, f'{common.HERE}/ConfluentIds.java'], check=True)
        port = stack.enter_context(capture.postgres(d))
        psql(
            port, STEPS['snapshot'] + 'CREATE PUBLICATION dbz_publication FOR ALL TABLES'
        )  # Connectors would race for it.

        broker = stack.enter_context(Daemon(f'{d}/data', '--sql-port=0', '--schema-registry-port=0', *WITH_KEY))
        options = {f'{topic}.storage.replication.factor': 1 for topic in ('config', 'offset', 'status')}
        connectors = {
            'shop': json.loads(re.search(r"(?s)-d '(.*)'", ADD_CONNECTOR)[1]),
            'avro': avro_options(broker.addresses['registry']),
            'nulls': {
                'table.include.list': 'public.full_notes',
                'value.converter': capture.JSON,
                'value.converter.replace.null.with.default': 'false',
            },
        }
        connectors = {name: {**own, 'database.port': port} for name, own in connectors.items()}
        worker = capture.worker(d, f'{JARS}:{d}', {**options, 'bootstrap.servers': broker.kafka}, connectors)
        yield Shop(port, broker, stack.enter_context(worker))


def on_latest(name, query):
    """Spells a query for a connector's topics. Its tables have the aliases o, c or r."""
    query = re.sub(r'\b([ocr])\.(\w+)', rf'\1.{ENVELOPES[name]}after.\2', query)
    return re.sub(r'(FROM|JOIN) (\w+) ([ocr])\b', rf'\1 latest("{name}.public.\2") \3', query)


def on_views(name, query):
    return re.sub(r'(FROM|JOIN) (\w+) ([ocr])\b', rf'\1 {name}_\2 \3', query)


def columns_of(shop, table):
    return [column for column, _ in shop.postgres(f'TABLE {table} \\gdesc')]


def wait_for_tables(shop, spell):
    for table, alias in TABLES.items():
        query = (
            f'SELECT {", ".join(f"{alias}.{c}" for c in columns_of(shop, table))} FROM {table} {alias} ORDER BY 1, 2'
        )
        shop.wait_for(query, *(spell(name, query) for name in DEFAULTS))


def create_views(shop):
    """Creates them anew, so that their old rows have a new column too."""
    for name in DEFAULTS:
        for table in TABLES:
            fields = ', '.join(f'{ENVELOPES[name]}after.{c} AS {c}' for c in columns_of(shop, table))
            shop.at_http(f'DROP MATERIALIZED VIEW IF EXISTS {name}_{table}')
            shop.at_http(
                f"CREATE MATERIALIZED VIEW {name}_{table} WITH ('cleanup.policy'='compact') AS "
                f"""SELECT _key, {fields} FROM "{name}.public.{table}" WHERE {ENVELOPES[name]}op <> 'd'"""
            )


def compare(shop, queries, *spellings):
    found = []
    for spell in spellings:
        wait_for_tables(shop, spell)

    for query in queries:
        found += shop.differences(query, *(spell(name, query) for name in DEFAULTS for spell in spellings))
    assert not found, '\n'.join(found)


def check_searches(shop, name):
    """The topic has only the snapshot."""

    def search(**body):
        body = json.loads(json.dumps(body).replace('@', f'{ENVELOPES[name]}after.'))
        answer = ask(shop.broker, f'POST /{name}.public.orders/_search', KEY, body)
        assert answer.status == 200 and not answer.body['_shards']['failed'], answer.body
        return answer.body

    for query, condition in SEARCHES:
        ((count, total),) = shop.postgres(f'SELECT count(*), sum(total) FROM orders WHERE {condition}')
        found = search(size=0, query=query, aggs={'total': {'sum': {'field': '@total'}}})
        assert found['hits']['total']['value'] == int(count) > 0, (name, query)
        assert found['aggregations']['total']['value'] == float(total), (name, query)


def check_manual(shop):
    query, changes, create = (text.rstrip(';\n') for text in STATEMENTS)
    as_avro = query.replace('payload.', '').replace('shop.', 'avro.')
    assert not shop.differences("SELECT sum(total) FROM orders WHERE due < '2026-01-01'", query, as_avro)

    shop.at_http(create)
    shop.wait_for(*['SELECT id, total, due FROM orders ORDER BY id'] * 2)

    ((total,),) = shop.postgres('SELECT total FROM orders WHERE id = 7')
    shop.postgres('ALTER TABLE orders REPLICA IDENTITY FULL; UPDATE orders SET total = total + 1 WHERE id = 7')
    shop.wait_for(f'SELECT {total}, {total} + 1', changes)


def test_the_same_queries_give_the_same_rows(shop):
    before_the_column = [query for query in QUERIES if 'refund' not in query]
    compare(shop, before_the_column, on_latest)
    for name in DEFAULTS:
        check_searches(shop, name)

    create_views(shop)
    shop.postgres(STEPS['changes'])
    compare(shop, before_the_column, on_latest, on_views)

    shop.postgres(STEPS['column'])
    wait_for_tables(shop, on_latest)
    create_views(shop)
    compare(shop, QUERIES, on_latest, on_views)
    check_manual(shop)


def test_what_debezium_loses_is_in_the_manual_with_its_remedy(shop):
    shop.postgres(STEPS['losses'])
    query, lost = 'SELECT o.state, o.body, o.rate FROM notes o', "SELECT 'new', '__debezium_unavailable_value', NULL"
    shop.wait_for(lost, *(on_latest(name, query) for name in DEFAULTS))

    for name in DEFAULTS:
        for interface in shop.at_http, shop.at_port:
            with pytest.raises(Refused, match='offset 1: .__debezium_unavailable_value'):
                interface(on_latest(name, 'SELECT o.doc ->> 0 FROM notes o'))

    query = 'SELECT o.state, o.body, o.doc ->> 0 FROM full_notes o'
    shop.wait_for(query, on_latest('nulls', query))


@pytest.mark.parametrize('name', DEFAULTS)
def test_a_time_out_of_range_is_an_error(shop, name):
    if not shop.postgres("SELECT 1 FROM pg_tables WHERE tablename = 'limits'"):
        shop.postgres(STEPS['limits'])
    shop.wait_for('SELECT count(*) FROM limits', on_latest(name, 'SELECT count(*) FROM limits o'))

    microseconds = 'SELECT extract(epoch FROM span) * 1000000 FROM limits ORDER BY id'
    assert not shop.differences(microseconds, on_latest(name, 'SELECT o.span FROM limits o ORDER BY o.id'))

    kinds = {'day': 'date', 'at': 'timestamp', 'brief': 'timestamp', 'zoned': 'timestamptz', 'slot': 'time'}
    for column, kind in kinds.items():
        tried = on_latest(name, f'SELECT TRY_CAST(o.{column} AS {kind}) FROM limits o ORDER BY o.id')
        assert not shop.differences(f'SELECT CASE id WHEN 4 THEN {column} END FROM limits ORDER BY id', tried)

        bound = "'10:00'" if kind == 'time' else "'2000-01-01'"
        for interface in shop.at_http, shop.at_port:
            with pytest.raises(Refused, match=rf'offset 0: .*TRY_CAST\(x AS {kind}\)'):
                interface(on_latest(name, f'SELECT o.id FROM limits o WHERE o.{column} > {bound}'))
