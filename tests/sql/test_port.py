"""The PostgreSQL port, message by message: queries, types, portals, cursors, settings, cancel, limits and the catalog."""

import concurrent.futures
import random
import struct
import time

import pytest
from port import (
    COLUMNS,
    FIRST_MS,
    PORT,
    SYNC,
    Session,
    bind,
    describe,
    dial,
    execute,
    fill_shop,
    message,
    parse,
    refusal,
    string,
)

from lib import Daemon, raw, until
from lib.asking import ENDLESS, batch, fill, need_sql, rows
from lib.registry import KEY, WITH_KEY, Registry, record
from lib.secured import metric
from lib.tokens import configure

SPINS = ENDLESS + 'SELECT count(*) FROM c'
WIDE = ENDLESS + f"SELECT i, '{'x' * 1000}' FROM c"


def shop(b):
    fill_shop(raw.Connection(b.kafka))
    return Session(b)


def fails(answer, state, *words):
    assert answer.error and answer.error[0] == state and all(w in answer.error[1] for w in words), (
        answer.error or answer
    )
    return True


def test_it_is_off_by_default(d):
    with Daemon(f'{d}/off') as b:
        assert 'sql' not in b.addresses
    with Daemon(f'{d}/disabled', *PORT, '--sql-enable=false') as b:
        assert 'sql.enable' in refusal(b)[1]


def test_columns_have_names_and_types(d):
    with Daemon(f'{d}/data', *PORT) as b:
        s = shop(b)
        a = s.ask('SELECT * FROM orders')
        assert list(zip(a.names, a.types)) == list(COLUMNS.items()) and a.tags == ['SELECT 3'] and not a.warnings, a
        assert a.rows[1] == (
            '0',
            '1',
            '2026-01-01 00:00:00.002+00',
            'k2',
            '2',
            '2026-01-02 10:30:00.25+00',
            '7',
            'f',
            None,
            '{"city": "Bonn", "zip": 53111}',
            '[]',
        )
        for expression, *wanted in [
            ('count(*)', 'count', 'bigint', '3'),
            ('sum(total)', 'sum', 'numeric', '26.6'),
            ('max(id)', 'max', 'bigint', '3'),
            ('min(at)', 'min', 'timestamp with time zone', '2026-01-01 10:00:00+00'),
            ('max(geo.zip) AS Zip', 'zip', 'bigint', '53111'),
            ('max(at) - min(at) AS "Span"', 'Span', 'interval', '1 day 14:00:00'),
            ('max(id) + min(id)', '?column?', 'bigint', '4'),
            ('round(avg(id), 2)', 'round', 'numeric', '2.00'),
            ('min(at)::date', 'min', 'date', '2026-01-01'),
            ('count(*) > 1', '?column?', 'boolean', 't'),
            ('coalesce(max(id), 0)', 'coalesce', 'bigint', '3'),
            ("CASE WHEN true THEN max(id) ELSE 'none' END", 'case', 'text', '3'),
            ('(SELECT max(x) FROM (SELECT total AS x FROM orders))', 'max', 'numeric', '19.5'),
            ("x'00ff'", '?column?', 'bytea', '\\x00ff'),
            ('1::int', 'int4', 'integer', '1'),
            ("trim(' a')", 'btrim', 'text', 'a'),
            ("position('b' IN 'ab')", 'position', 'bigint', '2'),
            ('CASE WHEN false THEN 0 ELSE total END', 'total', 'numeric', '19.5'),
            ('1e-7::float', 'float8', 'double precision', '1e-07'),
            ('NULL', '?column?', 'text', None),
            ("E'a\\\\b\\n'", '?column?', 'text', 'a\\b\n'),
            ('max(public.orders.id)', 'max', 'bigint', '3'),
        ]:
            a = s.ask(f'SELECT {expression} FROM "public"."orders" LIMIT 1')
            assert [*a.names, *a.types, *(a.rows or [()])[0]] == wanted, (expression, a)
        assert fails(s.ask('SELECT t FROM orders o (t)'), '42000', '_partition', 'column 25') and fails(
            s.ask('SELECT 1 LIMIT -1'), '42000', 'LIMIT ALL'
        )
        assert s.rows('SELECT t FROM (SELECT id, at FROM orders) o (t) LIMIT ALL') == [('1',), ('2',), ('3',)]
        assert s.ask('SELECT id, id FROM orders').names == ['id', 'id']
        assert s.ask('SELECT current_timestamp')[1:3] == (['current_timestamp'], ['timestamp with time zone'])
        assert s.rows('SELECT paid, count(*) FROM orders GROUP BY 1 ORDER BY count DESC') == [('t', '2'), ('f', '1')]
        assert s.rows("SELECT id FROM orders WHERE note LIKE 'IT%' OR id > 1 ORDER BY note") == [
            ('3',),
            ('2',),
        ]  # the dialect is postgres
        assert 'Did you mean "total"' in s.ask('SELECT totl FROM orders').error[1]
        assert 'orders' in s.rows('EXPLAIN SELECT * FROM orders')[0][0] and s.rows('SHOW TABLES') == [
            ('orders',),
            ('page-views',),
        ]


def test_a_field_means_what_the_catalog_says(d):
    """The answers are those of PostgreSQL 15 for a table with the catalog's types."""
    with Daemon(f'{d}/data', *PORT) as b:
        s, first = (
            Session(b),
            {
                'day': '2024-01-31',
                'at': '2024-03-31T02:30:00+02:00',
                'wall': '2024-07-01T12:00:00',
                'qty': 3,
                'total': 19.9,
                'wei': 10**20,
            },
        )
        fill(
            raw.Connection(b.kafka),
            't',
            [
                (None, value, FIRST_MS + 22 * i)
                for i, value in enumerate(
                    [{**first, 'note': '2024-01-01'}, {'note': '2024-01-01T00:00:00Z'}, {'note': "it's"}]
                )
            ],
            **{'retention.ms': '-1'},
        )
        for expression, *wanted in [
            ("day = '2024-01-31 12:00'", 'boolean', 't'),
            ("day BETWEEN '2024-01-31 08:00' AND '2024-03-01'", 'boolean', 't'),
            ('at::text', 'text', '2024-03-31 00:30:00+00'),
            ("'at ' || at", 'text', 'at 2024-03-31 00:30:00+00'),
            ('wall', 'timestamp', '2024-07-01 12:00:00'),
            ("wall AT TIME ZONE 'UTC' AT TIME ZONE 'Europe/Berlin'", 'timestamp', '2024-07-01 14:00:00'),
            ('count(DISTINCT note)', 'bigint', '3'),
            ("count(*) FILTER (WHERE note = '2024-01-01')", 'bigint', '1'),
            ("day - DATE '2024-01-01'", 'integer', '30'),
            ("avg(day - DATE '2024-01-01')", 'numeric', '30'),
            ("day + INTERVAL '1 month'", 'timestamp', '2024-02-29 00:00:00'),
            ('qty / 2', 'numeric', '1.5'),
            ('-qty % 2', 'bigint', '-1'),
            ('qty - qty', 'bigint', '0'),
            ('qty * total', 'numeric', '59.7'),
            ('sum(qty)', 'numeric', '3'),
            ('sum(1)', 'bigint', '3'),
            ('wei', 'numeric', str(10**20)),
            ('count(*)::int', 'integer', '3'),
            ('qty::int::bigint', 'bigint', '3'),
            ('length(note)', 'integer', '10'),
            ('left(_timestamp::text, 10)', 'text', '2026-01-01'),
            ('max(_timestamp) - min(_timestamp)', 'interval', '00:00:00.044'),
        ]:
            a = s.ask(f'SELECT {expression} FROM t LIMIT 1')
            assert [*a.types, *(a.rows or [()])[0]] == wanted, (expression, a)
        a = s.ask('SELECT qty FROM t WHERE qty > 0 UNION ALL SELECT total FROM t WHERE qty > 0')
        assert a.types == ['numeric'] and a.rows == [('3',), ('19.9',)], a
        assert s.exchange(
            parse('SELECT qty FROM t WHERE day = $1'), bind(b'2024-01-31T00:00:00.000+01:00'), execute()
        ).rows == [('3',)]
        assert s.ask('SELECT n FROM unnest(ARRAY[1, 2]) n')[2:4] == (['bigint'], [('1',), ('2',)])
        plan = s.rows("EXPLAIN SELECT qty FROM t WHERE note = '1st'")
        assert 'pushed down' in plan[0][0] and 'note' in plan[0][0], plan


def test_a_schema_gives_the_types(d):
    def varint(n):
        return bytes([n & 127 | 128]) + varint(n >> 7) if n > 127 else bytes([n])

    with Daemon(f'{d}/data', *PORT, *WITH_KEY) as b:
        c, s, registry = raw.Connection(b.kafka), Session(b, 'key', KEY['X-API-Key']), Registry(b.addresses['http'])
        avro = registry.add(
            'a-value',
            record(
                ('b', 'bytes'),
                ('s', 'string'),
                ('x', 'double'),
                ('n', ['null', 'long']),
                ('t', {'type': 'long', 'logicalType': 'time-micros'}),
                ('wall', {'type': 'long', 'logicalType': 'local-timestamp-millis'}),
                ('amount', {'type': 'bytes', 'logicalType': 'decimal', 'precision': 9, 'scale': 0}),
                ('o', record(('b', 'bytes'), ('next', ['null', 'Inner']), name='Inner')),
            ),
        )
        proto = registry.add(
            'p-value',
            'syntax = "proto3"; message M { bytes b = 1; string s = 2; double x = 3; optional int64 n = 4; M o = 5; }',
            schemaType='PROTOBUF',
        )
        fill(
            c,
            'a',
            [
                struct.pack('>bi', 0, avro)
                + b'\4\0\xff\x142024-01-01'
                + struct.pack('<d', 7)
                + b'\0'
                + varint(2 * 34200 * 10**6)
                + varint(2 * FIRST_MS)
                + b'\2\7\2\1\0'
            ],
        )
        fill(
            c,
            'p',
            [
                struct.pack('>bib', 0, proto, 0)
                + b'\x0a\2\0\xff\x12\x0a2024-01-01\x19'
                + struct.pack('<d', 7)
                + b'\x2a\3\x0a\1\1'
            ],
        )
        for topic in 'a', 'p':
            a = s.ask(f"SELECT b, b::bytea, length(b), encode(o.b, 'hex'), s, x / 2, n FROM {topic}")
            assert a.types == ['bytea', 'bytea', 'integer', 'text', 'text', 'double precision', 'bigint'], a
            assert a.rows == [('\\x00ff', '\\x00ff', '2', '01', '2024-01-01', '3.5', None)], a
        assert s.rows(
            "SELECT t = '09:30', extract(hour FROM t), wall AT TIME ZONE 'Europe/Berlin', amount / 2 FROM a"
        ) == [('t', '9', '2025-12-31 23:00:00+00', '3.5')]
        assert s.rows(
            "SELECT udt_name FROM information_schema.columns WHERE table_name = 'a' AND ordinal_position > 4 ORDER BY ordinal_position"
        ) == [(name,) for name in ['bytea', 'text', 'float8', 'int8', 'time', 'timestamp', 'numeric', 'json']]


def test_values_that_the_sample_does_not_suggest(d):
    with Daemon(f'{d}/data', *PORT) as b:
        c, s = raw.Connection(b.kafka), Session(b)
        old = {'n': 1.5, 'flag': 5, 'day': '2026-01-01T10:00:00Z', 'id': '7', 'gone': 1}
        fill(c, 't', [old] + [{'n': 9, 'flag': True, 'day': '2026-01-02', 'id': 1}] * 300)
        for column in 'n', 'flag', 'id':
            assert fails(s.ask(f'SELECT {column} FROM t'), '42804', f'"{column}"', 'sql.columns')
        assert s.rows('SELECT day FROM t LIMIT 2') == [(old['day'],), ('2026-01-02',)]
        assert s.rows('SELECT n::numeric, id::bigint FROM t LIMIT 1') == [('1.5', '7')]
        assert s.rows("SELECT count(*), min(day)::text FROM t WHERE day > '2026-01-01 09:00'") == [
            ('301', '2026-01-01T10:00:00Z')
        ]
        assert s.rows('SELECT day::timestamptz FROM t LIMIT 1') == [('2026-01-01 10:00:00+00',)]
        assert s.rows('SELECT n / 2 FROM t LIMIT 2') == [('0.75',), ('4.5',)]
        assert fails(s.ask('SELECT * FROM t WHERE _offset > 0 OR n = 9'), '42000', '"gone"', 'sql.columns')
        fill(c, 'bytes', [b'\xff\x00', b'a\0b', b'plain'])
        a = Session(b).ask('SELECT _value, _value::bytea FROM bytes')
        assert a.rows == [('\\xff00',) * 2, ('\\x610062',) * 2, ('plain', '\\x706c61696e')] and len(a.warnings) == 1, a
        s.rows('SET client_min_messages = error')
        assert not s.ask('SELECT _value FROM bytes').warnings


def test_the_option_declares_columns(d):
    with Daemon(f'{d}/data', *PORT) as b:
        c, s = raw.Connection(b.kafka), Session(b)
        fill(
            c,
            't',
            [
                {'total': '12.5', 'at': FIRST_MS, 'n': 7, 'o': {'p': 1}},
                {'total': '9', 'at': '2026-01-02T00:00:00Z', 'n': 8, 'more': 1},
            ],
            **{'sql.columns': 'at timestamp with time zone, total numeric, n numeric, "not yet" bool, o.p text'},
        )
        a = s.ask('SELECT * FROM t ORDER BY total')
        assert list(zip(a.names, a.types))[4:] == [
            ('at', 'timestamp with time zone'),
            ('total', 'numeric'),
            ('n', 'numeric'),
            ('not yet', 'boolean'),
            ('o.p', 'text'),
        ]
        assert [row[4:] for row in a.rows] == [
            ('2026-01-02 00:00:00+00', '9', '8', None, None),
            ('2026-01-01 00:00:00+00', '12.5', '7', None, '1'),
        ]
        assert s.rows("SELECT n / 2, more FROM t WHERE at < '2026-01-02' AND o.p = '1'") == [('3.5', None)]
        assert s.rows('SELECT total, count(*) FROM t GROUP BY total ORDER BY 1') == [('9', '1'), ('12.5', '1')]
        assert rows(b, 'SELECT total FROM t') == [(12.5,), (9,)]
        assert c.produce('t', batch([(None, {'total': 'n/a'}, int(time.time() * 1000))]))[0] == 0
        assert fails(s.ask('SELECT total FROM t'), '42000', 'sql.columns', 'offset 2', 'TRY_CAST')
        assert s.rows('SELECT TRY_CAST(total AS decimal) FROM t') == [('12.5',), ('9',), (None,)]
        name = 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'
        fill(c, 'u', [{'id': name.upper(), 'plain': name.upper()}], **{'sql.columns': 'id uuid'})
        assert s.ask(f"SELECT id FROM u WHERE id = '{name}'")[2:4] == (['uuid'], [(name,)])
        assert fails(s.ask("SELECT id FROM u UNION ALL SELECT 'x'::text"), '42804', 'uuid')
        assert s.rows("SELECT data_type FROM information_schema.columns WHERE column_name = 'id'") == [('uuid',)]
        assert s.exchange(
            parse('SELECT 1 FROM u WHERE plain = $1', types=[2950]), bind(name.encode()), execute()
        ).rows == [('1',)]
        for wrong in 'a', 'a money', 'a text b text', 'a text, a text', 'a numeric(10, 2)', "'a' text":
            assert configure(c, 2, 't', sql_columns=wrong) == 40, wrong
        assert configure(c, 2, 't', sql_columns='total text') == 0
        until(lambda: s.rows('SELECT total FROM t') == [('12.5',), ('9',), ('n/a',)])


def test_scripts_and_transactions(d):
    with Daemon(f'{d}/data', *PORT) as b:
        s = Session(b)
        assert s.ask(' ; -- nothing').kinds == 'IZ'
        a = s.ask("SELECT ';'; /* ; */ SELECT 2;; SELECT x; SELECT 4")
        assert a.rows == [(';',), ('2',)] and a.kinds == 'TCTCEZ' and s.status == 'I'
        assert len(s.ask('SHOW DateStyle;' * 1000).rows) == 1000
        for text, state, word in [
            ('SELECT FROM', '42601', 'column 8'),
            ('SELECT * FROM nothing', '42P01', 'nothing'),
            ('DELETE FROM t', '25006', 'produce'),
            ('COPY t TO STDOUT', '0A000', '--csv'),
            ('CREATE MATERIALIZED VIEW v AS SELECT 1', '0A000', 'chronik-ctl'),
            ('BEGIN ISOLATION LEVEL SERIALIZABLE', '0A000', 'READ COMMITTED'),
            ('SAVEPOINT a', '25P01', 'BEGIN'),
            ('SET TRANSACTION ISOLATION LEVEL REPEATABLE READ', '0A000', 'READ COMMITTED'),
            ("SET TIME ZONE 'Europe/Berlin'", '22023', 'AT TIME ZONE'),
            ('SET work_mem = 1', '42704', 'SHOW ALL'),
            ('SET statement_timeout = -1', '22023', '30s'),
            ("SET DateStyle = 'German'", '22023', 'to_char'),
        ]:
            assert fails(s.ask(text), state, word) and s.status == 'I'
        assert s.ask('BEGIN READ ONLY; SAVEPOINT a').tags == ['BEGIN', 'SAVEPOINT'] and s.status == 'T'
        assert s.ask('SELECT x').error and fails(s.ask('SELECT 1'), '25P02') and s.status == 'E'
        assert s.rows('ROLLBACK TO a; SELECT 1') == [('1',)] and s.status == 'T'
        assert s.ask('SELECT x').error and s.ask('COMMIT').tags == ['ROLLBACK'] and s.status == 'I'
        assert fails(s.ask("SELECT 'syntax error'::date"), '42000')
        assert (
            fails(s.ask('BEGIN; SAVEPOINT a; SAVEPOINT b; RELEASE a; ROLLBACK TO b'), '3B001', '"b"')
            and s.ask('ROLLBACK').tags
        )
        assert s.ask('SELECT pg_advisory_unlock_all(); CLOSE ALL; UNLISTEN *; DISCARD TEMP; RESET ALL').tags == [
            'SELECT 1',
            'CLOSE CURSOR ALL',
            'UNLISTEN',
            'DISCARD TEMP',
            'RESET',
        ]
        assert fails(s.ask("SELECT set_config('application_name', 'x', false)"), '42000', 'SET')
        begun = s.rows('BEGIN; SELECT now()')
        other = Session(b)
        until(lambda: other.rows('SELECT now()') != begun and other.rows(f"SELECT now() > '{begun[0][0]}'") == [('t',)])
        assert s.rows('SELECT current_timestamp; COMMIT') == begun != s.rows('SELECT now()')
        for script, name in [
            ('BEGIN; SET application_name = a; SAVEPOINT s; SET application_name = b; ROLLBACK TO s; COMMIT', 'a'),
            ("SET application_name = 'A''b'", "A'b"),
            ('BEGIN; SET application_name TO c; ROLLBACK', "A'b"),
            ('BEGIN; SET application_name = d; SET LOCAL application_name = e', 'e'),
            ('COMMIT', 'd'),
            ('DISCARD ALL', ''),
        ]:
            assert (
                s.rows(f"{script}; SHOW application_name; SELECT current_setting('application_name')") == [(name,)] * 2
            )
            assert s.settings['application_name'] == name


def test_the_startup_message(d):
    with Daemon(f'{d}/data', *PORT) as b:
        s = Session(
            b,
            'eve',
            database='shop',
            options='-c statement_timeout=5s --application_name=a\\ b',
            TimeZone='Europe/Berlin',
        )
        assert 'Europe/Berlin' in s.greeting.warnings[0] and s.settings['TimeZone'] == 'UTC' and not s.asked
        assert s.rows(
            'RESET ALL; SHOW statement_timeout; SHOW application_name; SELECT current_user, current_database()'
        ) == [('5s',), ('a b',), ('eve', 'shop')]
        assert (
            Session(b, version=3 << 16 | 2).greeting.kinds[0] == Session(b, **{'_pq_.x': 'y'}).greeting.kinds[0] == 'v'
        )
        assert [
            refusal(b, **how)[0]
            for how in ({'version': 2 << 16}, {'user': ''}, {'client_encoding': 'LATIN1'}, {'replication': 'true'})
        ] == ['0A000', '28000', '22023', '42704']
        for code in 80877103, 80877104:  # TLS, which this node lacks, and GSS
            with dial(b.addresses['sql']) as other:
                other.sendall(message('', struct.pack('>i', code)))
                assert other.recv(9) == b'N'
        with dial(b.addresses['sql']) as other:
            other.sendall(b'GET / HTTP/1.1\r\n\r\n')
            assert b'08P01' in other.makefile('rb').read()


def test_extended_queries(d):
    with Daemon(f'{d}/data', *PORT) as b:
        s = shop(b)
        a = s.exchange(
            parse('SELECT id, total FROM orders WHERE at > $1 AND id = ANY($2)', 'q'),
            describe('S', 'q'),
            bind(b'2026-01-02', b'{1,"2",NULL}', statement='q'),
            execute(),
        )
        assert a.kinds == '1tT2CZ' and a.types == ['bigint', 'numeric'] and a.rows == [('2', '7')], a
        a = s.exchange(
            parse('SELECT $1 + 1, $2', types=(23, 1082)),
            bind(struct.pack('>i', -5), struct.pack('>i', 1), formats=[1], results=[1, 0]),
            describe(),
            execute(),
        )
        assert [v.encode('utf-8', 'surrogateescape') for v in a.rows[0]] == [
            struct.pack('>q', -4),
            b'2000-01-02',
        ] and a.types == ['bigint', 'date']
        assert s.exchange(parse(''), bind(), describe(), execute()).kinds == '12nIZ'
        for state, *messages in [
            ('42P05', parse('SELECT 1', 'q')),
            ('42601', parse('SELECT 1; SELECT 2')),
            ('26000', bind(statement='none')),
            ('34000', execute('none')),
            ('08P01', bind(statement='q')),
            ('22P02', parse('SELECT $1', types=[20]), bind(b'1.5')),
            ('22P03', parse('SELECT $1', types=[20]), bind(b'1', formats=[1])),
            ('22021', parse('SELECT $1'), bind(b'\xff')),
            ('42704', parse('SELECT $1', types=[600]), bind(b'(1,2)')),
            ('08P01', parse('SELECT 1'), bind(results=[0, 0]), execute()),
        ]:
            a = s.exchange(*messages, parse('SELECT 1'), bind(), execute())
            assert fails(a, state) and a.kinds.endswith('EZ') and not a.rows
        assert s.exchange(message('C', b'Sq\0'), message('C', b'Pnone\0'), parse('SELECT 1', 'q')).kinds == '331Z'
        s.send(bind(statement='q'), execute(), message('H'))
        assert s.read('C').rows == [('1',)]


def test_parameters_have_the_type_of_their_cast_or_use(d):
    with Daemon(f'{d}/data', *PORT) as b:
        s = shop(b)
        for rest, *oids in [
            ('id = $1 AND $2 < total AND paid = $3 AND note LIKE $4', 1700, 1700, 16, 25),
            ('at BETWEEN $1 AND $2 OR _timestamp > $3', 1184, 1184, 1184),
            ('id IN ($1, $2) LIMIT $3 OFFSET $4', 1700, 1700, 20, 20),
            ('id = $1::int AND CAST($2 AS date) < at AND $3', 23, 1082, 16),
            ('id = ANY($1) AND id = ANY($2::int[])', 1231, 1007),
            ('id * $1 > 0 AND _offset = $2 AND id::bigint = $3', 1700, 20, 20),
            ('id / $1 > total * $2 AND $3 IS NULL', 1700, 1700, 25),
        ]:
            assert (
                s.exchange(parse(f'SELECT id FROM orders WHERE {rest}'), describe('S')).kinds == '1tTZ'
                and s.parameter_oids == oids
            ), (rest, s.parameter_oids)
        assert s.exchange(parse('SELECT $1::bytea'), bind(b'\\x\xff', formats=[1]), execute()).rows == [('\\x5c78ff',)]


def test_a_prepared_statement_keeps_its_columns(d):
    with Daemon(f'{d}/data', *PORT) as b:
        c, s = raw.Connection(b.kafka), Session(b)
        fill(c, 't', [{'n': 1}])
        assert s.exchange(parse('SELECT n FROM t', 'n'), describe('S', 'n')).types == ['bigint']
        assert s.exchange(parse('SELECT * FROM t', 'all'), bind(statement='all'), describe(), execute()).rows
        assert c.produce('t', batch([(None, {'n': 2.5, 'new': 1}, int(time.time() * 1000))]))[0] == 0
        assert fails(s.exchange(bind(statement='n'), execute()), '42804', '2.5')
        assert fails(s.exchange(bind(statement='all'), execute()), '0A000', 'cached plan')
        a = s.exchange(bind(statement='all'), describe(), execute(), bind(statement='all'), execute())
        assert a.names[4:] == ['n', 'new'] and [row[4:] for row in a.rows] == [('1', None), ('2.5', '1')] * 2


def test_portals_and_cursors(d):
    with Daemon(f'{d}/data', *PORT) as b:
        s, query = shop(b), 'SELECT n, pad FROM "page-views"'
        s.rows('BEGIN')
        assert (
            s.exchange(parse(query), bind(portal='a'), bind(portal='b'), execute('a', 1), execute('b', 2)).kinds
            == '122ssZ'
        )
        assert s.rows('SELECT count(*) FROM orders') == [('3',)]
        a = s.exchange(execute('a', 2000), execute('a', 2000), execute('a'))
        assert (
            [int(row[0]) for row in a.rows] == list(range(1, 3000))
            and a.kinds == 'sCCZ'
            and a.tags == ['SELECT 999', 'SELECT 0']
        )
        a = s.ask(
            f'DECLARE c NO SCROLL CURSOR WITH HOLD FOR {query}; DECLARE "D" BINARY CURSOR FOR SELECT true; FETCH "D"; MOVE 2500 IN c; COMMIT; FETCH FORWARD 2 FROM c'
        )
        assert [row[0] for row in a.rows] == ['\1', '2500', '2501'] and a.tags[2:] == [
            'FETCH 1',
            'MOVE 2500',
            'COMMIT',
            'FETCH 2',
        ], a
        assert (
            fails(s.exchange(execute('b')), '34000')
            and fails(s.ask('FETCH "D"'), '34000')
            and fails(s.ask('FETCH BACKWARD 1 FROM c'), '0A000', 'forward')
        )
        assert fails(s.exchange(parse('FETCH 1 FROM c'), bind(results=[1]), execute()), '0A000', 'formats')
        assert s.ask('FETCH ALL IN c; FETCH c; CLOSE c').tags == ['FETCH 498', 'FETCH 0', 'CLOSE CURSOR']
        assert fails(s.ask('DECLARE e CURSOR FOR SELECT 1'), '25P01') and fails(
            s.ask('DECLARE e CURSOR WITH HOLD FOR SELECT * FROM nothing'), '42P01'
        )
        assert fails(s.ask(''.join(f'DECLARE e{n} CURSOR WITH HOLD FOR SELECT 1;' for n in range(17))), '54000', '16')
        assert s.ask(
            'CLOSE ALL; DECLARE e0 CURSOR WITH HOLD FOR SELECT 1; FETCH e0; SELECT name FROM pg_cursors'
        ).rows == [('1',), ('e0',)]


def test_statements_end_early(d):
    with Daemon(f'{d}/data', *PORT, '--sql-scratch-bytes', '8MiB') as b:
        s = Session(b)

        def runs(count):
            until(lambda: metric(b, 'chronik_sql_running') == count == metric(b, 'chronik_sql_streams '))

        s.send(message('Q', string(SPINS)))
        runs(1)
        s.cancel(s.key[:7] + bytes([s.key[7] ^ 1]))
        runs(1)
        s.cancel()
        assert fails(s.read(), '57014', 'user request')
        s.cancel()  # no statement runs
        assert fails(s.ask(f'SET statement_timeout = 50; {SPINS}'), '57014', 'timeout') and s.rows(
            'RESET statement_timeout; SELECT 1'
        )
        s.send(parse(WIDE), bind(), execute(), SYNC)  # and it does not read
        until(lambda: metric(b, 'chronik_sql_scratch_bytes') > 0)
        s.cancel()
        a = s.read()
        assert fails(a, '57014') and [int(row[0]) for row in a.rows] == list(range(len(a.rows)))
        for text in SPINS, WIDE, f'BEGIN; DECLARE c CURSOR FOR {WIDE}; FETCH c':
            runs(0)
            gone = Session(b)
            gone.send(message('Q', string(text)))
            runs(1)
            gone.close()
        runs(0)
        assert metric(b, 'chronik_sql_port_sessions') == 1 and metric(b, 'chronik_sql_scratch_bytes') == 0
        s.send(message('Q', string(SPINS)))
        stranger = dial(b.addresses['sql'])
        runs(1)
        assert b.stop() == 0 and fails(s.read(), '57P01')
        stranger.close()


def test_limits(d):
    with Daemon(f'{d}/data', *PORT, '--sql-max-connections', '40') as b:
        sessions = [Session(b) for _ in range(40)]
        assert refusal(b)[0] == '53300' and metric(b, 'chronik_sql_port_refused_logins_total') == 1
        with concurrent.futures.ThreadPoolExecutor(40) as pool:  # more than the executor's queue takes
            assert set(
                pool.map(lambda s: s.rows(ENDLESS + 'SELECT count(*) FROM (SELECT i FROM c LIMIT 20000)')[0], sessions)
            ) == {('20000',)}
        assert fails(sessions[0].exchange(*(parse('SELECT 1', f's{n}') for n in range(1025))), '54000', '1024')
        for s, sent, state in zip(
            sessions, (b'Q\x7f\0\0\0', message('Q', b'no end'), message('?')), ('54000', '08P01', '08P01')
        ):
            s.send(sent)
            assert fails(s.read(), state) and s.file.read() == b''
        silent = [dial(b.addresses['sql']) for _ in range(129)]
        assert b'53300' in silent[0].makefile('rb').read() and Session(b).rows('SELECT 1')
    with Daemon(f'{d}/idle', *PORT, '--connections-max-idle-ms', '1000') as b:
        assert fails(Session(b).read(), '57P05', 'connections.max.idle.ms')


def test_messages_in_any_order(d):
    """Each Sync is answered, and closed connections leave nothing behind."""
    texts = [
        'SELECT * FROM "page-views"',
        'SELECT $1',
        'EXPLAIN SELECT 1',
        'SELECT x',
        '',
        'BEGIN',
        'COMMIT',
        'ROLLBACK',
        'ROLLBACK',
        'SHOW ALL',
        'DISCARD ALL',
        'DECLARE a CURSOR WITH HOLD FOR SELECT * FROM "page-views"',
        'DECLARE b CURSOR FOR SELECT $1',
        'FETCH 1500 FROM a',
        'FETCH b',
        'MOVE ALL a',
        'CLOSE a',
        'DEALLOCATE a',
    ]
    r = random.Random(1)

    def name():
        return r.choice(['', '', 'a', 'b'])

    def some_messages():
        statement, portal, text = name(), name(), r.choice(texts)
        all_of_them = [
            message('C', b'S' + string(statement)),
            parse(text, statement),
            describe('S', statement),
            bind(*[b'1'] * text.count('$'), statement=statement, portal=portal, results=r.choice([[], [1]])),
            describe('P', portal),
            execute(portal, r.choice([0, 1, 2000])),
            execute(name()),
            message('C', b'P' + string(name())),
        ]
        return [m for m in all_of_them if r.random() < 0.8]

    with Daemon(f'{d}/data', *PORT) as b:
        s = shop(b)
        for _ in range(600):
            if r.random() < 0.05:
                s.send(*some_messages())
                s.close()
                s = Session(b)
            answer = s.ask(r.choice(texts)) if r.random() < 0.3 else s.exchange(*some_messages())
            assert answer.kinds.endswith('Z') and 'E' not in answer.kinds[:-2], answer.kinds
        s.close()
        until(lambda: metric(b, 'chronik_sql_streams ') == metric(b, 'chronik_sql_port_sessions') == 0)
        assert b.stop() == 0


def test_the_catalog(d):
    with Daemon(f'{d}/data', *PORT) as b:
        s = shop(b)
        assert s.rows('SELECT table_schema, table_name FROM information_schema.tables ORDER BY 2') == [
            ('public', 'orders'),
            ('public', 'page-views'),
        ]
        attributes = 'SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute a'
        for text in [
            "SELECT column_name, data_type FROM information_schema.columns WHERE table_name = 'orders' ORDER BY ordinal_position",
            f"{attributes} WHERE attrelid = 'public.orders'::regclass ORDER BY attnum",
            f"{attributes} JOIN pg_catalog.pg_class c ON c.oid = a.attrelid WHERE c.relname LIKE 'ord_r%' ORDER BY attnum",
        ]:
            assert s.rows(text) == list(COLUMNS.items()), text
        for condition, count in [
            ('true', 17),
            ("c.oid = a.attrelid AND (relname = 'orders' OR attname = 'n')", 12),
            ("c.oid <> a.attrelid AND relname = 'orders'", 6),
            ("c.oid = a.attrelid AND relname IN ('x', 'page-views')", 6),
            ("c.oid = a.attrelid AND relname NOT LIKE 'o%'", 6),
        ]:
            assert s.rows(
                f'SELECT count(DISTINCT (attrelid || attname)) FROM pg_attribute a, pg_class c WHERE {condition}'
            ) == [(str(count),)], condition
        assert s.rows('SELECT unheard_of(x) FROM pg_class JOIN pg_index ON true ORDER BY y') == [] and s.rows(
            'SELECT count(*) FROM pg_index'
        ) == [('0',)]
        assert s.rows('SELECT count(*), count(indrelid) FROM pg_index RIGHT JOIN pg_class ON true') == [('2', '0')]
        assert (
            s.rows('SELECT n FROM generate_series(5, 1, -2) n') == [('5',), ('3',), ('1',)]
            and s.rows('SELECT * FROM generate_series(2, 1)') == []
        )
        assert s.rows(
            "SELECT ARRAY(SELECT id FROM orders), 'public' = ANY(current_schemas(false)), to_regtype('integer'), to_regclass('x')"
        ) == [('[1,2,3]', 't', '23', None)]
        assert fails(s.ask('SELECT unheard_of(oid) FROM pg_class LEFT JOIN pg_index ON true'), '42000', 'unheard_of')
        assert fails(s.ask('SELECT * FROM pg_catalog.pg_locks'), '42P01', 'pg_locks') and fails(
            s.ask('WITH pg_index AS (SELECT 1) SELECT 1 FROM pg_index'), '42000', 'WITH'
        )
        fill(raw.Connection(b.kafka), 'pg_index', [{'n': 1}])
        assert s.rows('SELECT n FROM public.pg_index') == [('1',)]


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
