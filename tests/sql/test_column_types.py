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
DIGITS_IN_GROUPS = [
    'SELECT DISTINCT price FROM ledger',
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


class Refusal(Exception):
    pass


class Interfaces:
    """Each returns the rows and the warnings, or raises a Refusal."""

    def __init__(self, broker):
        self.broker, self.session, self.numbers = broker, Session(broker, 'key', KEY['X-API-Key']), itertools.count()

    def http(self, query, **more):
        answer = sql(self.broker, query, KEY, **more)
        if answer.status != 200:
            raise Refusal(answer.body['error'])
        return answer

    def json(self, query, **more):
        body = self.http(query, **more).body
        return [list(row.values()) for row in body['rows']], body['warnings']

    def ndjson(self, query):
        _, body, headers = self.http(query, format='ndjson')
        return [as_written(line).values() for line in body.splitlines()], headers.get_all('Chronik-Warning')

    def csv(self, query):
        _, body, headers = self.http(query, format='csv', exact=True)
        return [row or [''] for row in csv.reader(body.decode().splitlines()[1:])], headers.get_all('Chronik-Warning')

    def port(self, query):
        answer = self.session.ask(query)
        if answer.error:
            raise Refusal(answer.error[1])
        return answer.rows, answer.warnings

    def view(self, query):
        name = f'v{next(self.numbers)}'
        select = f"SELECT answer.* FROM ({query}) answer, tumble(tick, _timestamp, '1s') w"
        self.http(f'CREATE MATERIALIZED VIEW {name} WITH ({AT_ONCE}) AS {select}')
        until(
            lambda: (row := shown(self.broker, name))['window_end'] or row['reason'], f'the view does not run: {query}'
        )
        reason = shown(self.broker, name)['reason']

        found = [as_written(value).values() for (value,) in self.json(f'SELECT _value FROM {name}')[0]]
        warnings = self.json('SHOW VIEWS')[1]
        self.http(f'DROP MATERIALIZED VIEW {name}')
        if reason:
            raise Refusal(reason)
        return found, warnings


@contextlib.contextmanager
def interfaces(d, is_declared):
    with Daemon(f'{d}/data', *OPTIONS) as b:
        load(b, is_declared)
        with contextlib.closing((ask := Interfaces(b)).session):
            yield ask


@pytest.fixture(scope='module')
def compare():
    """Gives a check: the rows are PostgreSQL's without a warning, unless an error has the words of `refusal`."""

    def check(ways, queries, refusal=None):
        wrong = []
        for way, query in itertools.product(ways, queries):
            try:
                (found, warnings), wanted = way(query), server.ask(query)[1]
            except Refusal as error:
                if not refusal or refusal not in str(error):
                    wrong.append(f'{way.__name__}: {query}: {error}')
                continue

            if bag(found) != bag(wanted) or warnings:
                wrong.append(f'{way.__name__}: {query}: {list(bag(found).elements())} {warnings}, not {wanted}')
        assert not wrong, '\n'.join(wrong)

    if not install():
        pytest.skip('PostgreSQL is missing')
    with tempfile.TemporaryDirectory() as folder, postgres(folder) as server:
        for table, (columns, values) in TABLES.items():
            server.ask(f"CREATE TABLE {table} AS SELECT * FROM json_to_recordset('[{','.join(values)}]') t ({columns})")
        yield check


def test_mixed_equalities_match_or_fail(d, compare):
    with interfaces(d, is_declared=False) as ask:
        compare([ask.json, ask.ndjson, ask.view], EQUALITIES, '1 does not equal')
        compare([ask.port], [f'SELECT count(*) FROM ({query}) q' for query in EQUALITIES], '1 does not equal')
        check_refused([ask.json], ["SELECT count(*) FROM session(mixed, _timestamp, '1m', id)"], 'own sessions')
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


def test_declared_types_give_the_results_of_postgres(d, compare):
    with interfaces(d, is_declared=True) as ask:
        compare([ask.json, ask.ndjson, ask.csv, ask.port, ask.view], EQUALITIES + DECLARED + NULLS + DIGITS_IN_TEXTS)
        compare([ask.ndjson, ask.csv, ask.port], DIGITS_IN_RESULTS + DIGITS_IN_GROUPS)
        compare([ask.view], DIGITS_IN_RESULTS[:4] + DIGITS_IN_GROUPS)


def test_numbers_keep_their_digits(d, compare):
    longest = [f'SELECT {value} FROM ledger' for value in ('max(amount)', "max(doc #>> '{o,a}')", 'sum(amount)')]
    with interfaces(d, is_declared=False) as ask:
        compare([ask.ndjson, ask.csv, ask.port], DIGITS_IN_RESULTS + DIGITS_IN_TEXTS + DIGITS_IN_GROUPS + longest)
        compare([ask.json, ask.port], ["SELECT min(price) || '' FROM ledger"], 'round(x, 2)')
        assert ask.json('SELECT price, id || price FROM ledger') == (
            [[10.5, '110.50'], [-9, '2-9.00'], [100, '3100']],
            [],
        )

        c = raw.Connection(ask.broker.kafka)
        fill(c, 'old', [b'{"n":5.00,"x":1.2345678901234567890123e5}'] + [{'n': 1}] * 300)
        assert ask.port('SELECT n FROM old LIMIT 1') == ([('5',)], [])
        assert ask.csv('SELECT n, x + 1 FROM old LIMIT 1') == ([['5.00', '123457.78901234567890123']], None)


def of_sales(*values):
    return [f'SELECT {value} AS a FROM sales' for value in values]


def complaint(way, query):
    try:
        return f'it gives {way(query)}'
    except Refusal as refusal:
        return str(refusal)


def check_refused(ways, queries, words):
    said = {(way.__name__, query): complaint(way, query) for way in ways for query in queries}
    assert all(words in text for text in said.values()), {
        case: text for case, text in said.items() if words not in text
    }


def test_times_without_an_offset_are_local(d, compare):
    values = of_sales(
        "date_trunc('hour', ts) AT TIME ZONE 'Asia/Tokyo'",
        "day + INTERVAL '1 month'",
        "(day + INTERVAL '1 hour') AT TIME ZONE 'Asia/Tokyo'",
        "ts > '2025-06-24 15:00+02'",
        "date_trunc('hour', ts) BETWEEN '2025-06-24 15:00+02' AND '2026-01-01'",
        "day >= '2012-01-01 10:00'",
        "(max(ts) + INTERVAL '1 day')::text",
        "(SELECT h::text FROM (SELECT date_trunc('hour', ts) AS h FROM sales) s)",
        "(ts > '2025-06-24 14:00Z' AND day >= '2012-01-01' AND at > '2025-06-24 15:00+02')::int",
        "date_trunc('month', day)::text || date_trunc('hour', at)",
        "date_trunc('hour', ts::timestamp)::text || date_trunc('hour', ts::timestamptz)",
        "to_char(ts + INTERVAL '1 day', 'DD') || extract(hour FROM ts)",
    )
    with interfaces(d, is_declared=False) as ask:
        compare([ask.port], values)
        compare([ask.ndjson], [f'SELECT a::text FROM ({query}) q' for query in values])


def test_times_become_postgresqls_texts(d, compare):
    texts = of_sales("ts::text LIKE '2025-06-24 14%'", "ts || '!'", 'concat(n, at)', 'max(ts)::text', "day || '!'")
    with interfaces(d, is_declared=False) as ask:
        compare([ask.port], texts)
        compare([ask.json, ask.view], texts[1:])


def test_computed_decimals_become_text_only_with_their_places(d, compare):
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
            compare([ask.json, ask.port], different, 'round(x, 2)')
            compare([ask.view], different[:1], 'round(x, 2)')
            compare([ask.json, ask.port], same)


def check_quiet(ways, queries):
    warned = [(way.__name__, query, found) for way in ways for query in queries if (found := way(query)[1])]
    assert not warned, str(warned)


def selects(*parts, topic='t'):
    return [f'SELECT {part}' if ' FROM ' in part else f'SELECT {part} FROM {topic}' for part in parts]


def test_a_guessed_type_changes_no_value(d):
    with interfaces(d, is_declared=False) as ask, contextlib.closing(raw.Connection(ask.broker.kafka)) as c:
        fill(c, 'changed', [{'n': 9}, {'n': 100}] + [{'n': '20'}] * 300)
        check_refused([ask.port, ask.json], ['SELECT max(n) FROM changed'], 'different types')

        for way in ask.port, ask.json:
            found = way("SELECT left(at, 13), split_part(ts, 'T', 2) FROM sales WHERE ts LIKE '2025-06-24T14%'")
            assert bag(found[0]) == bag([['2025-06-24T14', '14:36:25']])


def test_other_units_than_milliseconds_are_named(d):
    ms = now_ms()
    span = {'s': ms // 1000, 'ms': ms, 'us': ms * 1000, 'ns': ms * 10**6, 'quoted': str(ms * 1000), 'took': 5}
    uses = (
        "{} > ago('1h')",
        '_timestamp = {}',
        "{} BETWEEN ago('1h') AND _timestamp",
    )
    different = [use.format(field) for use in uses for field in ('s', 'us', 'ns', 'quoted')]
    different += ["max(us) > ago('1h')", 'millis(us) IS NULL', 'iso(us)']
    same = [use.format('ms') for use in uses] + ["us / 1000 > ago('1h')", '_timestamp - took', 'ms + took > _timestamp']
    with interfaces(d, is_declared=False) as ask, contextlib.closing(raw.Connection(ask.broker.kafka)) as c:
        fill(c, 't', [span])
        fill(c, 'declared', [span], **{'sql.columns': 's bigint, ms bigint, us bigint, ns numeric'})

        for topic, ways in ('t', [ask.json, ask.port]), ('declared', [ask.json]):
            check_refused(ways, selects(*different, topic=topic), 'as milliseconds')
            check_quiet(ways, selects(*same, topic=topic))


def test_a_field_without_a_sampled_value_needs_a_type_at_the_port(d):
    old = {'speed': 95, 'ok': True, 'at': '2025-06-24T14:36:25Z', 'a': {'n': 1}, 'name': 'x'}
    different = selects('speed', '*', 'max(speed)', 'speed - a.n', 'ok', 'a.n', 'x FROM (SELECT speed AS x FROM t) s')
    with interfaces(d, is_declared=False) as ask, contextlib.closing(raw.Connection(ask.broker.kafka)) as c:
        fill(c, 't', [old] + [{'speed': None}] * 300)

        check_refused([ask.port], different, 'sql.columns')
        check_quiet(
            [ask.port], selects('name, at', 'speed::bigint, speed::text', 'count(speed)', "speed > 5, a ->> 'n'")
        )
        check_quiet([ask.json], different)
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
        for way, query in itertools.product([ask.json, ask.csv, ask.port], queries):
            assert 'The view v is paused' in str(way(query)[1])
        assert not ask.port('SELECT column_name FROM information_schema.columns')[1]

        ask.http('ALTER MATERIALIZED VIEW v RESUME')
        assert not ask.port(queries[0])[1]


def test_the_calls_in_c(d, compare):
    import chronik_sql  # lib.embedded sets its path

    def call(query):
        found = chronik_sql.sql(node, query)
        return found.rows, found.warnings

    def cursor(query):
        parts = list(chronik_sql.sql_parts(node, query))
        return [row for part in parts for row in part.rows], parts[-1].warnings

    with Embedded(f'{d}/data') as node:
        load(node, True)
        compare([call, cursor], EQUALITIES + DECLARED + NULLS + DIGITS_IN_TEXTS)
        assert [list(row) for row in call('SELECT price, amount FROM ledger LIMIT 1')[0]] == [[10.5, LONG]]


def test_schemas_and_samples_give_types(d):
    decimal = {'type': 'bytes', 'logicalType': 'decimal', 'precision': 19, 'scale': 12}
    query = "SELECT length(body) AS n, encode(body, 'hex') AS hex, amount FROM files"
    with interfaces(d, is_declared=False) as ask:
        registry = Registry(ask.broker.addresses['http'], headers=KEY)
        schema = registry.add('files-value', record(('body', 'bytes'), ('amount', decimal)))
        value = b'\0' + schema.to_bytes(4, 'big') + b'\x06abc\x10' + int(LONG.replace('.', '')).to_bytes(8, 'big')
        fill(raw.Connection(ask.broker.kafka), 'files', [value])

        assert ask.port(query) == ([('3', '616263', LONG)], [])
        assert ask.csv(query) == ([['3', '616263', LONG]], None)
        create(ask.broker, 'v', query)
        until(lambda: rows(ask.broker, 'v'))
        assert ask.port('SELECT n, hex, amount FROM v') == ([('3', '616263', LONG)], [])


def test_a_view_has_the_types_of_its_query(d):
    select = """SELECT window_start, avg(b - a) AS took, min(a)::time AS clock, count(*) > 1 AS many, sha256('a') AS hash,
        to_char(min(a), 'YYYY-MM-DD') AS label, count(*)::float AS x FROM tumble(t, a, '1d') GROUP BY 1"""
    names = 'window_start, took, clock, many, hash, label, x'
    with interfaces(d, is_declared=False) as ask:
        c = raw.Connection(ask.broker.kafka)
        fill(c, 't', [])
        create(ask.broker, 'v', select)
        assert (
            c.produce('t', batch([(None, {'a': '2024-01-01T10:00:00Z', 'b': '2024-01-04T10:00:00Z'}, now_ms())]))[0]
            == 0
        )
        until(lambda: rows(ask.broker, 'v'))

        wanted, found = ask.session.ask(select), ask.session.ask(f'SELECT {names} FROM v')
        assert found == wanted and found.types[:2] == ['timestamp with time zone', 'interval']
        listed = "SELECT data_type FROM information_schema.columns WHERE table_name = 'v' ORDER BY ordinal_position"
        assert ask.session.rows(listed)[4:6] == [('timestamp with time zone',), ('interval',)]
        assert ask.json('SELECT window_start FROM v') == ([[1704067200000]], [])

        # The older rows stay, so a column that changes its type has none.
        replace = f'CREATE OR REPLACE MATERIALIZED VIEW v WITH ({AT_ONCE}) AS '
        ask.http(replace + select.replace('count(*) > 1', 'window_end'))
        found = ask.session.ask('SELECT many, took FROM v')
        assert (found.types, found.rows) == (['boolean', 'interval'], [('f', '3 days')])


def test_a_parameter_beside_whole_numbers_may_be_a_fraction(d):
    numeric, bigint = 1700, 20
    with interfaces(d, is_declared=True) as ask:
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
    with Daemon(f'{d}/data', *OPTIONS) as b:
        assert written(b, 'loose', 1) == ['1.5'] and not rows(b, 'typed')
        assert sql(b, 'ALTER MATERIALIZED VIEW typed RESUME', KEY).status == 200
        add(b)
        assert written(b, 'typed', 2) == ['1.50'] * 2 and written(b, 'loose', 2) == ['1.5'] * 2
        assert sql(b, 'SELECT x FROM replaced LIMIT 1', KEY).body['rows'] == [{'x': '5'}]


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
