"""Mixed, declared and long values at each interface. PostgreSQL gets the same statements, over tables with the declared types."""

import collections
import contextlib
import csv
import itertools
import json
import os
import tempfile
from pathlib import Path

import pytest
from port import PORT, Session, bind, describe, execute, parse
from postgres import install, postgres

from lib import Daemon, raw, until
from lib.asking import batch, fill, need_sql, sql
from lib.embedded import Embedded
from lib.registry import Registry, record
from lib.unpacked import unpack
from lib.views import AT_ONCE, KEY, WITH_KEY, create, now_ms, rows, shown

LONG = '1234567.123456789012'
OPTIONS = *PORT, *WITH_KEY, '--offsets-topic-num-partitions', '1'
TABLES = {
    'sales': (
        'n bigint, price numeric, ts timestamp, plain timestamp, day date, at timestamptz',
        [
            '{"n":2,"price":36.35,"ts":"2025-06-24T14:36:25","plain":"2025-06-24 14:36:25","day":"2012-01-01","at":"2025-06-24T14:36:25-02:00"}'
        ],
    ),
    'orders': ('id bigint', ['{"id":1}', '{"id":2}', '{"id":3}']),
    'quoted': ('id bigint', ['{"id":"1"}', '{"id":"2"}']),
    'mixed': (
        'id bigint, other bigint, ok boolean, big numeric',
        [
            '{"id":"1","other":1,"ok":true,"big":12345678901234567890123}',
            '{"id":"2","ok":"true","big":"12345678901234567890123"}',
            '{"id":2,"other":5}',
        ],
    ),
    'ledger': (
        'id bigint, price numeric, amount numeric, doc jsonb',
        [
            f'{{"id":1,"price":10.50,"amount":{LONG},"doc":{{"p":1.10,"o":{{"a":{LONG}}}}}}}',
            '{"id":2,"price":-9.00,"amount":0.000000120}',
            '{"id":3,"price":100}',
        ],
    ),
    'events': (
        'id bigint, at timestamptz, said text, took interval, total numeric',
        [
            '{"id":1,"at":"2024-02-03T10:15:00Z","said":"2024-02-03T10:00:00Z","took":"3 days","total":"9"}',
            '{"id":2,"at":"2024-02-03T11:15:00+01:00","said":"2024-02-03T11:00:00+01:00","took":"72:00:00","total":"9.0"}',
            '{"id":3,"took":"12 days"}',
        ],
    ),
}
EQUALITIES = [
    'SELECT o.id FROM orders o LEFT JOIN quoted q ON q.id = o.id WHERE q.id IS NULL',
    'SELECT count(*) FROM orders JOIN mixed USING (id)',
    'SELECT count(*) FROM orders o JOIN (SELECT id FROM quoted GROUP BY id) q ON q.id = o.id',
    'SELECT id FROM orders WHERE id IN (SELECT id FROM mixed)',
    'SELECT id FROM orders WHERE (id, 1) NOT IN (SELECT id, 1 FROM quoted)',
    'SELECT id FROM orders o WHERE EXISTS (SELECT 1 FROM mixed m WHERE m.id = o.id)',
    'SELECT id FROM orders WHERE id = (SELECT max(id) FROM quoted)',
    'SELECT count(*) FROM mixed WHERE id <> other',
    'SELECT count(*) FROM mixed WHERE id IS DISTINCT FROM other',
    'SELECT count(*) FROM mixed WHERE id IN (other, NULL)',
    'SELECT CASE id WHEN other THEN 1 ELSE 0 END AS n FROM mixed',
    'SELECT count(nullif(id, other)) FROM mixed',
    'SELECT count(*) FROM mixed GROUP BY id',
    'SELECT count(*) FROM mixed GROUP BY ok',
    'SELECT count(*) FROM mixed GROUP BY big',
    'SELECT count(*) FROM mixed GROUP BY coalesce(id, other)',
    "SELECT count(*) FROM mixed GROUP BY json_build_object('a', id) ->> 'a'",
    'SELECT DISTINCT id FROM mixed',
    'SELECT DISTINCT ON (id) id FROM mixed',
    'SELECT count(DISTINCT id) FROM mixed',
    'SELECT cardinality(array_agg(DISTINCT id)) FROM mixed',
    'SELECT count(*) OVER (PARTITION BY id) FROM mixed',
    'SELECT id FROM orders UNION SELECT id FROM quoted',
    'SELECT id FROM orders EXCEPT SELECT id FROM quoted',
    'SELECT id FROM orders INTERSECT SELECT id FROM mixed',
    'SELECT id FROM quoted UNION SELECT 1',
    'WITH RECURSIVE r AS (SELECT id FROM orders UNION SELECT q.id FROM quoted q, r) SELECT count(*) FROM r',
]
DECLARED = [
    "SELECT count(*) FROM events WHERE at::text LIKE '2024-02-03 10%'",
    'SELECT count(DISTINCT said) FROM events',
    "SELECT id FROM events WHERE said = '2024-02-03T10:00:00Z'",
    'SELECT count(DISTINCT took) FROM events',
    "SELECT id FROM events WHERE took > '4 days'",
    'SELECT count(DISTINCT total) FROM events',
]
NULLS = [
    'SELECT id FROM events ORDER BY at DESC, id LIMIT 1',
    'SELECT id FROM events ORDER BY at, id LIMIT 1',
    'SELECT id, rank() OVER (ORDER BY at DESC) FROM events',
    "SELECT string_agg(id::text, '' ORDER BY at DESC, id) FROM events",
    'SELECT id FROM events ORDER BY at DESC NULLS LAST, id LIMIT 1',
]
DIGITS_IN_RESULTS = [
    'SELECT price, amount FROM ledger',
    'SELECT price FROM ledger ORDER BY price LIMIT 2',
    'SELECT l.amount FROM (SELECT * FROM ledger) l JOIN orders USING (id)',
    'SELECT coalesce(amount, price), CASE WHEN id < 3 THEN price END AS p FROM ledger',
    'SELECT lag(amount) OVER (ORDER BY id) FROM ledger',
    'SELECT price FROM ledger UNION ALL SELECT amount FROM ledger',
    'SELECT p FROM (SELECT price AS p FROM ledger UNION ALL SELECT id FROM orders) u ORDER BY p LIMIT 5',
    "SELECT doc ->> 'p' AS p, doc -> 'o' ->> 'a' AS a, amount::numeric FROM ledger",
]
DIGITS_IN_TEXTS = [
    "SELECT price || ' EUR' AS label, md5(amount::text), concat(id, price) FROM ledger",
    "SELECT string_agg(price::text, ' ' ORDER BY id) FROM ledger",
    'SELECT price::text FROM ledger GROUP BY 1',
    "SELECT (doc ->> 'p') || '' AS p, to_json(price)::text FROM ledger",
    "SELECT array_to_string(array_agg(price ORDER BY id), ' ') FROM ledger",
]
DIGITS_IF_STRICT = [
    'SELECT DISTINCT price FROM ledger',
    "SELECT p || '' AS p FROM (SELECT price AS p FROM ledger UNION SELECT id FROM orders) u",
    'SELECT price, count(*) FROM ledger GROUP BY price',
]


def as_written(text):
    return json.loads(text, parse_float=str, parse_int=str)


def bag(found):
    return collections.Counter(tuple(None if v in (None, '') else str(v) for v in row) for row in found)


def load(broker, is_declared):
    with contextlib.closing(raw.Connection(broker.kafka)) as c:
        fill(c, 'tick', [(None, {}, 1000)], **{'retention.ms': '-1'})
        for topic, (columns, values) in TABLES.items():
            fill(c, topic, [v.encode() for v in values], **({'sql.columns': columns} if is_declared else {}))


class Interfaces:
    """Each returns the rows and the warnings."""

    def __init__(self, broker):
        self.broker, self.session, self.numbers = broker, Session(broker, 'key', KEY['X-API-Key']), itertools.count()

    def http(self, query, **more):
        answer = sql(self.broker, query, KEY, **more)
        assert answer.status == 200, (query, answer.body)
        return answer

    def json(self, query, **more):
        body = self.http(query, **more).body
        return [list(row.values()) for row in body['rows']], body['warnings']

    def strict(self, query):
        return self.json(query, strict=True)

    def ndjson(self, query):
        _, body, headers = self.http(query, format='ndjson', dialect='postgres')
        return [as_written(line).values() for line in body.splitlines()], headers.get_all('Chronik-Warning')

    def csv(self, query):
        _, body, headers = self.http(query, format='csv', exact=True)
        return [row or [''] for row in csv.reader(body.decode().splitlines()[1:])], headers.get_all('Chronik-Warning')

    def port(self, query):
        answer = self.session.ask(query)
        assert not answer.error, (query, answer.error)
        return answer.rows, answer.warnings

    def view(self, query):
        name = f'v{next(self.numbers)}'
        create(self.broker, name, f"SELECT answer.* FROM ({query}) answer, tumble(tick, _timestamp, '1s') w")
        until(lambda: shown(self.broker, name)['window_end'], f'the view does not run: {query}')

        found = [as_written(value).values() for (value,) in self.json(f'SELECT _value FROM {name}')[0]]
        warnings = self.json('SHOW VIEWS')[1]
        self.http(f'DROP MATERIALIZED VIEW {name}')
        return found, warnings


@contextlib.contextmanager
def interfaces(d, *options, is_declared):
    with Daemon(f'{d}/data', *OPTIONS, *options) as b:
        load(b, is_declared)
        with contextlib.closing((ask := Interfaces(b)).session):
            yield ask


@pytest.fixture(scope='module')
def compare():
    """Gives a check: the rows are PostgreSQL's without a warning, unless a warning has the words of `excuse`."""

    def check(ways, queries, excuse=None):
        wrong = []
        for way, query in itertools.product(ways, queries):
            (found, warnings), wanted = way(query), server.ask(query)[1]
            is_excused = excuse and any(excuse in warning for warning in warnings or ())
            if not is_excused and (bag(found) != bag(wanted) or warnings):
                wrong.append(f'{way.__name__}: {query}: {list(bag(found).elements())} {warnings}, not {wanted}')
        assert not wrong, '\n'.join(wrong)

    if not install():
        pytest.skip('PostgreSQL is missing')
    with tempfile.TemporaryDirectory() as folder, postgres(folder) as server:
        for table, (columns, values) in TABLES.items():
            server.ask(f"CREATE TABLE {table} AS SELECT * FROM json_to_recordset('[{','.join(values)}]') t ({columns})")
        yield check


def test_mixed_equalities_match_or_warn(d, compare):
    with interfaces(d, is_declared=False) as ask:
        compare([ask.json, ask.ndjson, ask.view], EQUALITIES, '1 does not equal')
        compare([ask.port], [f'SELECT count(*) FROM ({query}) q' for query in EQUALITIES], '1 does not equal')
        assert 'own sessions' in ask.json("SELECT count(*) FROM session(mixed, _timestamp, '1m', id)")[1][0]
        compare(
            [ask.json, ask.ndjson, ask.port],
            [
                'SELECT count(*) FROM mixed GROUP BY id::text',
                'SELECT count(*) FROM orders o JOIN mixed m ON m.id::text = o.id::text',
                'SELECT count(*) FROM orders o, quoted q GROUP BY o.id, q.id',
                'SELECT count(*) FROM quoted a JOIN quoted b USING (id)',
                'SELECT count(*) FROM mixed WHERE id = 2',
            ],
        )
        assert ask.json("SELECT count(*) FROM mixed GROUP BY coalesce(other, 'none')")[1] == []


def test_strict_gives_the_results_of_postgres(d, compare):
    with interfaces(d, '--sql-strict', 'true', is_declared=True) as ask:
        compare([ask.json, ask.ndjson, ask.csv, ask.port, ask.view], EQUALITIES + DECLARED + NULLS + DIGITS_IN_TEXTS)
        compare([ask.ndjson, ask.csv, ask.port], DIGITS_IN_RESULTS + DIGITS_IF_STRICT)
        compare([ask.view], DIGITS_IN_RESULTS[:4] + DIGITS_IF_STRICT)
        assert ask.json('SELECT id FROM quoted', strict=False)[0] == [['1'], ['2']]


def test_unused_types_warn(d, compare):
    with interfaces(d, is_declared=True) as ask:
        compare([ask.port], DECLARED)
        compare([ask.json, ask.csv, ask.view], DECLARED, 'strict=true')
        compare([ask.json], ["SELECT id, said FROM events WHERE at > '2024-02-03 10:00' AND total > 5 ORDER BY at, id"])


def test_numbers_keep_their_digits(d, compare):
    with interfaces(d, is_declared=False) as ask:
        compare([ask.ndjson, ask.csv, ask.port], DIGITS_IN_RESULTS + DIGITS_IN_TEXTS)
        compare([ask.json, ask.port], [DIGITS_IF_STRICT[1], "SELECT min(price) || '' FROM ledger"], 'all their digits')
        compare([ask.csv], ['SELECT max(amount) FROM ledger', "SELECT max(doc #>> '{o,a}') FROM ledger"], 'rounded')
        assert ask.json('SELECT price, id || price FROM ledger') == (
            [[10.5, '110.50'], [-9, '2-9.00'], [100, '3100']],
            [],
        )
        found, warnings = ask.csv('SELECT amount FROM ledger GROUP BY amount')
        assert [LONG] in found and 'rounded' in warnings[0]  # the groups compare doubles

        c = raw.Connection(ask.broker.kafka)
        fill(c, 'old', [b'{"n":5.00,"x":1.2345678901234567890123e5}'] + [{'n': 1}] * 300)
        assert ask.port('SELECT n FROM old LIMIT 1') == ([('5',)], [])
        assert ask.csv('SELECT n FROM old LIMIT 1') == ([['5.00']], None)
        assert 'rounded' in ask.json('SELECT x FROM old LIMIT 1')[1][0]


def of_sales(*values):
    return [f'SELECT {value} AS a FROM sales' for value in values]


def check_warned(ways, queries, words):
    silent = [(way.__name__, query) for way in ways for query in queries if words not in str(way(query)[1])]
    assert not silent, str(silent)


def test_times_without_an_offset_warn(d, compare):
    different = of_sales(
        "date_trunc('hour', ts) AT TIME ZONE 'Asia/Tokyo'",
        "day + INTERVAL '1 month'",
        "(day + INTERVAL '1 hour') AT TIME ZONE 'Asia/Tokyo'",
        "ts > '2025-06-24 15:00+02'",
        "date_trunc('hour', ts) BETWEEN '2025-06-24 15:00+02' AND '2026-01-01'",
        "day >= '2012-01-01 10:00'",
        "(max(ts) + INTERVAL '1 day')::text",
        "(SELECT h::text FROM (SELECT date_trunc('hour', ts) AS h FROM sales) s)",
    )
    same = of_sales(
        "(ts > '2025-06-24 14:00Z' AND day >= '2012-01-01' AND at > '2025-06-24 15:00+02')::int",
        "date_trunc('month', day)::text || date_trunc('hour', at)",
        "date_trunc('hour', ts::timestamp)::text || date_trunc('hour', ts::timestamptz)",
        "to_char(ts + INTERVAL '1 day', 'DD') || extract(hour FROM ts)",
    )
    with interfaces(d, is_declared=False) as ask:
        check_warned([ask.json, ask.ndjson], different, 'without an offset')
        check_warned([ask.view], different[:2], 'without an offset')
        compare([ask.port], different)
        compare([ask.json, ask.ndjson], same)


def test_times_as_text_warn(d, compare):
    different = of_sales("ts::text LIKE '2025-06-24 14%'", "ts || '!'", 'concat(n, at)', 'max(ts)::text')
    with interfaces(d, is_declared=False) as ask:
        check_warned([ask.json, ask.view], different, 'kept their T')
        compare([ask.port], different)
        compare([ask.json], of_sales('plain::text', "day || '!'", 'ts::timestamp::text'))
        assert ask.json("SELECT substr(ts, 1, 4) FROM sales WHERE ts LIKE '2025%'") == ([['2025']], [])


def test_computed_decimals_as_text_warn(d, compare):
    different = of_sales(
        "(price * 2) || ' USD'",
        "split_part((price * 2)::text, '.', 2)",
        'concat(sum(price + price))',
        '(n * 1.50)::text',
        'avg(n)::text',
        '(count(*) / 2.0)::text',
        '(SELECT p::text FROM (SELECT coalesce(price * 2, 0) AS p FROM sales) s)',
    )
    same = of_sales(
        "round(price * 2, 2) || ' USD'",
        '(price * 2)::numeric(12, 2)::text',
        'concat(n * 2, n / 2, floor(price * 2), price, coalesce(price, 0.5))',
        'sum(n)::text',
    )
    for is_declared in False, True:
        os.mkdir(f'{d}/{is_declared}')
        with interfaces(f'{d}/{is_declared}', is_declared=is_declared) as ask:
            compare([ask.json, ask.port], different, 'computed decimal')
            compare([ask.view], different[:1], 'computed decimal')
            compare([ask.json, ask.port], same)


def check_quiet(ways, queries):
    warned = [(way.__name__, query, found) for way in ways for query in queries if (found := way(query)[1])]
    assert not warned, str(warned)


def selects(*parts, topic='t'):
    return [f'SELECT {part}' if ' FROM ' in part else f'SELECT {part} FROM {topic}' for part in parts]


def test_a_decimal_keeps_its_zeros_or_csv_warns(d, compare):
    different = selects(
        *('price * 2', 'sum(price + price)', 'round(price * 2, 2)', 'price * 0.2 + 1', 'n * 1.50'),
        'p FROM (SELECT price * n AS p FROM sales) s',
        'price FROM ledger GROUP BY price',
        'price FROM (SELECT DISTINCT price FROM ledger) x',
        'min(price) FROM ledger',
        'l.price * 2 FROM orders o JOIN ledger l ON l.id + 1 IS NOT DISTINCT FROM o.id + 1',
        topic='sales',
    )
    same = selects(
        'price * 3, n * 2, price * price + 1',
        'round(price * 2, 2)::text',
        'price::float * 2',
        'sum(price), max(price)',
        topic='sales',
    )
    with interfaces(d, is_declared=False) as ask:
        compare([ask.csv], different, 'trailing zeros')
        compare([ask.csv], same)
        check_quiet([ask.json], different)


def test_quoted_numbers_that_sort_as_texts_warn(d):
    records = [
        {'a': {'total': '99.50'}, 'zip': '10115', 'low': '5', 'neg': '-1', 'clock': '9:45', 'name': 'x'},
        {'a': {'total': '450.00'}, 'zip': '80331', 'low': '7', 'neg': '-2', 'clock': '10:00', 'name': 'yy'},
    ]
    different = selects(
        *('max(a.total)', 'min(neg)', 'zip > low', "zip > '9'", "low BETWEEN '1' AND '10'", 'greatest(zip, low)'),
        *('rank() OVER (ORDER BY a.total)', 'percentile_disc(0.5) WITHIN GROUP (ORDER BY a.total)'),
        'name FROM t ORDER BY a.total',
        'a.total FROM t GROUP BY 1 ORDER BY 1',
        'DISTINCT a.total FROM t ORDER BY 1',
        "max(x) FROM (SELECT coalesce(a.total, '0') AS x FROM t) s",
        'max(n) FROM changed',
    )
    same = selects(
        *('max(zip), min(low), max(name)', "a.total > 100, zip > '50000', zip = low", 'max(a.total::text)'),
        *('max(a.total::decimal), sum(a.total)', 'max(a.total) FROM declared'),
    )
    with interfaces(d, is_declared=False) as ask, contextlib.closing(raw.Connection(ask.broker.kafka)) as c:
        fill(c, 't', records)
        fill(c, 'declared', records, **{'sql.columns': 'a.total text'})
        fill(c, 'changed', [{'n': 9}, {'n': 100}] + [{'n': '20'}] * 300)

        check_warned([ask.port, ask.strict], different, 'ordered by their bytes')
        check_warned([ask.port, ask.strict], selects('max(clock)'), 'x::time')
        check_quiet([ask.port, ask.strict], same)

        create(ask.broker, 'v', 'SELECT zip > low AS x FROM t', "strict='true'")
        until(lambda: 'ordered by their bytes' in str(ask.json('SHOW VIEWS')[1]))


def test_text_functions_warn_of_a_rewritten_time(d):
    different = selects(
        *("ts LIKE '2025-06-24T14%'", 'substr(at, 1, 10)', "split_part(ts, 'T', 2)", "ts ~ 'T14'", "ts MATCH '24T14'"),
        *('length(max(at))', "left(coalesce(at, 'none'), 13)", 'left(ts, 13) FROM sales GROUP BY ts'),
        'left(x, 13) FROM (SELECT ts AS x FROM sales) s',
        topic='sales',
    )
    same = of_sales(
        *("ts LIKE '2025-06%'", 'substr(ts, 1, 10) || left(ts, 7)', 'left(plain, 13) || length(day)'),
        *('left(ts::text, 13)', "to_char(at, 'HH24')", 'left(iso(at), 13)'),
    )
    with interfaces(d, is_declared=False) as ask:
        check_warned([ask.port, ask.strict], different, 'TRY_CAST(x AS text)')
        check_quiet([ask.port, ask.strict], same)
        check_quiet([ask.ndjson], different)
        assert ask.port('SELECT left(TRY_CAST(at AS text), 13) FROM sales') == ([('2025-06-24T14',)], [])


def test_other_units_than_milliseconds_warn(d):
    ms = now_ms()
    span = {'s': ms // 1000, 'ms': ms, 'us': ms * 1000, 'ns': ms * 10**6, 'quoted': str(ms * 1000), 'took': 5}
    uses = (
        "{} > ago('1h')",
        '_timestamp = {}',
        "{}::bigint BETWEEN ago('1h') AND _timestamp",
        'coalesce({}, _timestamp)',
    )
    different = [use.format(field) for use in uses for field in ('s', 'us', 'ns', 'quoted')]
    different += ['_timestamp - ns', "us + took > ago('1h')", "max(us) > ago('1h')", 'millis(us) IS NULL', 'iso(us)']
    same = [use.format('ms') for use in uses] + ["us / 1000 > ago('1h')", '_timestamp - took', 'ms + took > _timestamp']
    with interfaces(d, is_declared=False) as ask, contextlib.closing(raw.Connection(ask.broker.kafka)) as c:
        fill(c, 't', [span])
        fill(c, 'declared', [span], **{'sql.columns': 's bigint, ms bigint, us bigint, ns numeric'})

        for topic, ways in ('t', [ask.json, ask.port]), ('declared', [ask.strict]):
            check_warned(ways, selects(*different, topic=topic), 'as milliseconds')
            check_quiet(ways, selects(*same, topic=topic))


def test_a_field_without_a_sampled_value_has_a_notice(d):
    old = {'speed': 95, 'ok': True, 'at': '2025-06-24T14:36:25Z', 'a': {'n': 1}, 'name': 'x'}
    different = selects(
        'speed', '*', 'max(speed)', 'speed - a.n', 'ok', 'at', 'a.n', 'x FROM (SELECT speed AS x FROM t) s'
    )
    with interfaces(d, is_declared=False) as ask, contextlib.closing(raw.Connection(ask.broker.kafka)) as c:
        fill(c, 't', [old] + [{'speed': None}] * 300)

        check_warned([ask.port], different, 'was sent as text')
        check_quiet([ask.port], selects('name', 'speed::bigint, speed::text', 'count(speed)', "speed > 5, a ->> 'n'"))
        check_quiet([ask.strict], different)
        assert ask.session.ask('SELECT sum(speed) FROM t').types == ['numeric']


@pytest.mark.skipif(not os.path.exists('/proc/self/schedstat'), reason='needs /proc')
def test_types_are_inferred_in_linear_time(d):
    """Both samples have 100,000 values."""

    def cpu_ns():
        tasks = Path(f'/proc/{ask.broker.process.pid}/task').glob('*/schedstat')
        return sum(int(task.read_text().split()[0]) for task in tasks)

    def cost(topic):
        before = cpu_ns()
        ask.port(f'SELECT 1 FROM {topic} LIMIT 1')
        return cpu_ns() - before

    with interfaces(d, is_declared=False) as ask, contextlib.closing(raw.Connection(ask.broker.kafka)) as c:
        for topic, names in ('narrow', 20), ('wide', 2000):
            members = ','.join(f'"f{n % names:04}":1' for n in range(2000))
            fill(c, topic, [f'{{{members}}}'.encode()] * 50, size=1, packed=True)

        assert min(map(cost, ['wide'] * 3)) <= 5 * min(map(cost, ['narrow'] * 3))


def test_reading_a_paused_view_warns(d):
    queries = ['SELECT count(*) FROM v', 'SELECT id FROM orders WHERE id IN (SELECT id FROM v)']
    with interfaces(d, is_declared=False) as ask:
        create(ask.broker, 'v', 'SELECT id FROM orders')
        until(lambda: rows(ask.broker, 'v'))

        ask.http('ALTER MATERIALIZED VIEW v PAUSE')
        check_warned([ask.json, ask.csv, ask.port], queries, 'The view v is paused')
        assert not ask.port('SELECT column_name FROM information_schema.columns')[1]

        ask.http('ALTER MATERIALIZED VIEW v RESUME')
        assert not ask.port(queries[0])[1]


def test_a_bigint_that_is_divided_as_numeric_warns(d):
    records = [{'id': 0, 'x': 307, 'y': 0.5}, {'id': 1, 'x': 97.5}] + [{'id': 2, 'x': 8, 'y': 0.5}] * 200
    with interfaces(d, is_declared=False) as ask, contextlib.closing(raw.Connection(ask.broker.kafka)) as c:
        fill(c, 'cars', records)
        fill(c, 'declared', records, **{'sql.columns': 'x numeric'})

        different = ['SELECT x FROM cars WHERE id = 0 AND x / 8 <> 38', 'SELECT max(x + 1) / 8 FROM cars']
        check_warned([ask.port], different, 'bigint in the catalog')
        for query in 'SELECT x / 8.0, x / y, id * 2 / 2, x::numeric / 8 FROM cars', 'SELECT x / 8 FROM declared':
            assert not ask.port(query)[1], query


def test_the_calls_in_c(d, compare):
    import chronik_sql  # lib.embedded sets its path

    def call(query):
        found = chronik_sql.sql(node, query)
        return found.rows, found.warnings

    def cursor(query):
        parts = list(chronik_sql.sql_parts(node, query))
        return [row for part in parts for row in part.rows], parts[-1].warnings

    with Embedded(f'{d}/strict', '--sql-strict', 'true') as node:
        load(node, True)
        compare([call, cursor], EQUALITIES + DECLARED + NULLS + DIGITS_IN_TEXTS)
    with Embedded(f'{d}/loose') as node:
        load(node, False)
        compare([call, cursor], EQUALITIES, '1 does not equal')
        found, warnings = call('SELECT price, amount FROM ledger LIMIT 1')
        assert list(found[0]) == [10.5, float(LONG)] and 'rounded' in warnings[0]


def test_schemas_and_samples_give_types(d):
    decimal = {'type': 'bytes', 'logicalType': 'decimal', 'precision': 19, 'scale': 12}
    query = "SELECT length(body) AS n, encode(body, 'hex') AS hex, amount FROM files"
    with interfaces(d, is_declared=False) as ask:
        registry = Registry(ask.broker.addresses['http'], headers=KEY)
        schema = registry.add('files-value', record(('body', 'bytes'), ('amount', decimal)))
        value = b'\0' + schema.to_bytes(4, 'big') + b'\x06abc\x10' + int(LONG.replace('.', '')).to_bytes(8, 'big')
        fill(raw.Connection(ask.broker.kafka), 'files', [value])

        assert ask.port(query) == ([('3', '616263', LONG)], [])
        assert ask.http(query, strict=True, format='csv').body.decode().split()[1] == f'3,616263,{LONG}'
        assert 'has the type bytea' in ask.json(query)[1][0]
        assert 'has the type bytea' in ask.json(f'CREATE MATERIALIZED VIEW loose AS {query}')[1][0]
        create(ask.broker, 'typed', query, "strict='true'")
        until(lambda: rows(ask.broker, 'typed'))
        assert ask.port('SELECT n, hex, amount FROM typed') == ([('3', '616263', LONG)], [])

        assert ask.json(DECLARED[0], strict=True) == ([[2]], [])
        assert 'has the type timestamp' in ask.json(DECLARED[0], dialect='postgres')[1][0]
        for durations in 'SELECT max(took) FROM events', 'SELECT id FROM events ORDER BY took', DECLARED[4]:
            assert 'x::interval' in ask.port(durations)[1][0] and 'x::interval' in ask.json(durations)[1][0]


def test_a_view_has_the_types_of_its_query(d):
    select = """SELECT window_start, avg(b - a) AS took, min(a)::time AS clock, count(*) > 1 AS many, sha256('a') AS hash,
        to_char(min(a), 'YYYY-MM-DD') AS label, count(*)::float AS x FROM tumble(t, a, '1d') GROUP BY 1"""
    names = 'window_start, took, clock, many, hash, label, x'
    with interfaces(d, is_declared=False) as ask:
        c = raw.Connection(ask.broker.kafka)
        fill(c, 't', [])
        create(ask.broker, 'v', select, f"{AT_ONCE}, strict='true'")
        create(ask.broker, 'loose', select)
        assert (
            c.produce('t', batch([(None, {'a': '2024-01-01T10:00:00Z', 'b': '2024-01-04T10:00:00Z'}, now_ms())]))[0]
            == 0
        )
        until(lambda: rows(ask.broker, 'v') and rows(ask.broker, 'loose'))
        assert ask.session.ask('SELECT window_start, took, many FROM loose').types == ['bigint', 'interval', 'bigint']

        wanted, found = ask.session.ask(select), ask.session.ask(f'SELECT {names} FROM v')
        assert found == wanted and found.types[:2] == ['timestamp with time zone', 'interval']
        listed = "SELECT data_type FROM information_schema.columns WHERE table_name = 'v' ORDER BY ordinal_position"
        assert ask.session.rows(listed)[4:6] == [('timestamp with time zone',), ('interval',)]
        assert ask.json('SELECT window_start FROM v') == ([[1704067200000]], [])

        # The older rows stay, so a column that changes its type has none.
        replace = f"CREATE OR REPLACE MATERIALIZED VIEW v WITH ({AT_ONCE}, strict='true') AS "
        ask.http(replace + select.replace('count(*) > 1', 'window_end'))
        found = ask.session.ask('SELECT many, took FROM v')
        assert (found.types, found.rows) == (['boolean', 'interval'], [('f', '3 days')])


def test_a_parameter_beside_whole_numbers_is_a_bigint_and_ranges_warn(d):
    bigint = 20
    with interfaces(d, is_declared=True) as ask:
        s = ask.session
        fill(raw.Connection(ask.broker.kafka), 'goods', [{'price': 15}, {'price': 16}])
        for rest, types, warns in [
            ('goods WHERE price = $1', [], False),
            ('goods WHERE price >= $1', [], True),
            ('goods WHERE price BETWEEN $1 AND 99', [], True),
            ('goods WHERE price >= $1', [bigint], False),
            ('goods WHERE price >= $1::bigint', [], False),
            ('orders WHERE id >= $1', [], False),
        ]:
            assert not s.exchange(parse(f'SELECT count(*) FROM {rest}', types=types), describe('S')).error
            assert s.parameter_oids == [bigint], rest
            for value in bind((15).to_bytes(8, 'big'), formats=[1]), bind(b'15'):
                found = s.exchange(value, execute())
                assert found.rows and ('cut a fraction' in str(found.warnings)) == warns, rest


def test_a_strict_parameter_beside_whole_numbers_may_be_a_fraction(d):
    numeric, bigint = 1700, 20
    with interfaces(d, '--sql-strict=true', is_declared=True) as ask:
        s = ask.session
        fill(raw.Connection(ask.broker.kafka), 'goods', [{'price': 15}, {'price': 16}])
        for rest, *oids in [
            ('orders WHERE id >= $1 AND _offset > $2', bigint, bigint),
            ('goods WHERE price::bigint > $1 AND price + 1 > $2 HAVING max(price) > $3', bigint, numeric, numeric),
            ('goods WHERE price >= $1', numeric),
        ]:
            assert not s.exchange(parse(f'SELECT count(*) FROM {rest}'), describe('S')).error
            assert s.parameter_oids == oids, rest
        assert s.exchange(bind(b'15.5'), execute()).rows == [('1',)]


def test_stored_views_after_a_rollback_to_0_1_3(d):
    """0.1.6 has made three views of t: `typed` is strict, `loose` is not, and `replaced` had a column of intervals.

    Then 0.1.3 paused the first, gave the last a query of texts without its types, and got one record."""

    def add(b):
        assert raw.Connection(b.kafka).produce('t', batch([(None, b'{"n":1.50}', now_ms())]))[0] == 0

    def written(b, view, count):
        until(lambda: len(rows(b, view)) >= count, f'{view} lacks rows')
        return [row['x'] for row in rows(b, view)]

    unpack('view-types-0.1.3.txt', d)
    with Daemon(f'{d}/data', *OPTIONS, '--sql-strict', 'true') as b:
        assert written(b, 'loose', 1) == ['1.5'] and not rows(b, 'typed')
        assert sql(b, 'ALTER MATERIALIZED VIEW typed RESUME', KEY).status == 200
        add(b)
        assert written(b, 'typed', 2) == ['1.50'] * 2 and written(b, 'loose', 2) == ['1.5'] * 2
        assert sql(b, 'SELECT x FROM replaced LIMIT 1', KEY).body['rows'] == [{'x': '5'}]


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
