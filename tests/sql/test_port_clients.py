"""psql, psycopg 2 and 3, asyncpg, SQLAlchemy with pandas, JDBC and postgres_fdw list the topics and query them. Each logs in with SCRAM over TLS."""

import asyncio
import contextlib
import csv
import datetime
import decimal
import io
import os
import subprocess
import sys
import threading
import uuid

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
from port import COLUMNS, PORT, Session, fill_shop
from postgres import Refused, postgres

from lib import PATIENCE_S, ROOT, Daemon, bare, clean_env, until
from lib.asking import ENDLESS, fill, need_sql
from lib.secured import RIGHTS, basic, connect, metric
from lib.security import allow, certificate

need_sql()
subprocess.run([f'{ROOT}/tools/deps', 'install', 'postgresql'], check=True)
sys.path.insert(
    0,
    bare.pypi(
        'psycopg[binary]==3.3.11', 'psycopg2-binary==2.9.13', 'sqlalchemy==2.1.10', 'pandas==3.1.2', 'asyncpg==0.32.0'
    ),
)
UTC, D = datetime.timezone.utc, decimal.Decimal
VALUES = [
    True,
    -5,
    70000,
    -(2**63),
    0.1,
    -1e300,
    D('-12345.6789'),
    D('0.00001'),
    D(10**30),
    D(0),
    "it's a\\b ü",
    '',
    b'\0\xff',
    datetime.date(1999, 12, 31),
    datetime.time(23, 59, 0, 5),
    datetime.datetime(1, 1, 1),
    datetime.datetime(2026, 3, 4, 5, 6, 7, 80, UTC),
    datetime.timedelta(-3, 5, 6),
    None,
]


@contextlib.contextmanager
def shop(d):
    """Gives the broker and bob's URL without its scheme. He may not describe the topic hidden."""
    options, tls = certificate(d)
    with Daemon(f'{d}/data', *PORT, *RIGHTS, *options, '--metrics-open') as b:
        c = connect(b, 'alice', tls)
        fill_shop(c)
        fill(c, 'hidden', [{'n': 1}])
        allow(c, 'bob', 'READ', 'topic', 'orders', 'page-views')
        yield b, f'//{b.addresses["sql"]}/chronik?user=bob&password=secret&sslmode=verify-full&sslrootcert={d}/cert.pem'


@pytest.mark.parametrize('package', [None, 'postgresql=18'], ids=['debian', '18'])
def test_psql(d, package):
    program = bare.conda('psql', package) if package else 'psql'
    with shop(d) as (_, url):

        def psql(*commands):
            r = subprocess.run(
                [program, '-X', '--csv', f'postgresql:{url}', *(f'-c{c}' for c in commands)],
                capture_output=True,
                text=True,
                env=clean_env(),
                timeout=PATIENCE_S,
                check=False,
            )
            return list(csv.reader(io.StringIO(r.stdout))), r.stderr

        assert psql('SELECT paid, sum(total) FROM orders GROUP BY 1 ORDER BY 1') == (
            [['paid', 'sum'], ['f', '7'], ['t', '19.6']],
            '',
        )
        assert (
            'WARNING:  ' in psql('SELECT percentile(total, 0.5) FROM orders')[1]
            and 'ERROR:  no such table: hidden' in psql('SELECT * FROM hidden')[1]
        )
        for command in r'\dt', r'\d', r'\dt public.*':
            rows, errors = psql(command)
            assert [row[:3] for row in rows[1:]] == [
                ['public', 'orders', 'table'],
                ['public', 'page-views', 'table'],
            ], (command, errors)
        for command in r'\d orders', r'\d+ public.ord*':
            rows, errors = psql(command)
            assert [tuple(row[:2]) for row in rows[1:]] == list(COLUMNS.items()) and not errors, (command, errors)
        assert psql(r'\dn')[0][1:] == [['public', 'chronik']] and psql(r'\l')[0][1][0] == 'chronik'
        for command, names in (
            (r'\dt+', ['public'] * 2),
            (r'\l+', ['chronik']),
            (r'\du', ['bob']),
            (r'\df', []),
            (r'\dO', []),
        ):
            rows, errors = psql(command)
            assert [row[0] for row in rows[1:]] == names and not errors, (command, errors)
        assert len(psql(r'\set FETCH_COUNT 700', 'SELECT n FROM "page-views"')[0]) == 3001


def test_postgres_fdw(d):
    """Each statement gives the same rows on foreign tables as on local copies. The database does not sort by bytes."""
    with shop(d) as (b, _), postgres(d, '--locale-provider=icu', '--icu-locale=en') as server:
        host, port = b.addresses['sql'].split(':')
        server.ask(f"""
            CREATE EXTENSION postgres_fdw; CREATE SCHEMA far; CREATE SCHEMA near;
            CREATE SERVER s FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '{host}', port '{port}', sslmode 'require');
            CREATE USER MAPPING FOR tester SERVER s OPTIONS (user 'bob', password 'secret');
            IMPORT FOREIGN SCHEMA public FROM SERVER s INTO far;
            CREATE TABLE near.orders AS TABLE far.orders; CREATE TABLE near."page-views" AS TABLE far."page-views" """)

        def rows(text):
            return [tuple(row) for row in server.ask(text)[1]]

        columns = "FROM information_schema.columns WHERE table_schema = 'far'"
        assert rows(f'SELECT DISTINCT table_name {columns} ORDER BY 1') == [('orders',), ('page-views',)]
        assert rows(
            f"SELECT column_name, data_type {columns} AND table_name = 'orders' ORDER BY ordinal_position"
        ) == list(COLUMNS.items())
        assert rows("SELECT at, total, geo ->> 'city' FROM near.orders WHERE id = 1") == [
            ('2026-01-01 10:00:00+00', '19.5', 'Köln')
        ]

        conditions = [
            "note LIKE 'it%'", "note NOT LIKE 'IT%'", "note ILIKE 'IT%'", "note NOT ILIKE 'IT%'", "note > 'Z'",
            r"note = 'a\b'", "_key IN ('k1', 'k3')", 'id NOT IN (1, 2)', "at > '2026-01-02' AND paid",
            "_timestamp > '2026-01-01 00:00:00.001'", 'total BETWEEN -1 AND 7.5', 'id / 2.0 = 1', "geo ->> 'city' = 'Bonn'",
            'note IS DISTINCT FROM upper(note)', "extract(day FROM at AT TIME ZONE 'UTC') = 2",
            'id = (SELECT max(id) FROM orders)',
        ]  # fmt: skip
        for text in [
            *(f'SELECT id FROM orders WHERE {condition} ORDER BY id' for condition in conditions),
            'SELECT * FROM orders ORDER BY note DESC LIMIT 2 OFFSET 1',
            'SELECT paid, count(*), sum(total) FROM orders GROUP BY 1 HAVING count(*) > 0 ORDER BY 1',
            'SELECT count(*), sum(n) FROM "page-views"',
            'SELECT id, n FROM orders LEFT JOIN "page-views" ON n = id AND paid ORDER BY 1',
            'SELECT id, (SELECT count(*) FROM "page-views" WHERE n < id) FROM orders ORDER BY 1',
            'SELECT (SELECT count(*) FROM "page-views" WHERE n + random() < i) FROM generate_series(1, 2) i',
            "SELECT array_agg(id) FROM (SELECT * FROM orders OFFSET 0) o WHERE note LIKE ANY('{i%}')",
            'ANALYZE orders; SELECT count(*) FROM orders',
        ]:
            assert rows(f'SET search_path = far; {text}') == rows(f'SET search_path = near; {text}') != [], text

        with pytest.raises(Refused, match='sql.columns'):  # PostgreSQL would drop the remainder.
            rows('SELECT id FROM far.orders WHERE id / 2 = 1')
        with pytest.raises(Refused, match='no such table: hidden'):
            rows('CREATE FOREIGN TABLE public.hidden (n bigint) SERVER s; TABLE public.hidden')
        with pytest.raises(Refused, match='only reads'):
            rows('DELETE FROM far.orders')


def test_quote_ident_knows_the_keywords(d):
    with Daemon(f'{d}/data', *PORT) as b, postgres(d) as server:
        quoted = dict(server.ask('SELECT word, quote_ident(word) FROM pg_get_keywords()')[1])
        ours = Session(b).rows(
            f'SELECT w, quote_ident(w) FROM unnest(string_to_array({" ".join(quoted)!r}, chr(32))) w'
        )
        assert dict(ours) == {**quoted, 'escape': '"escape"'}


def test_psycopg2(d):
    import psycopg2

    with shop(d) as (_, url), contextlib.closing(psycopg2.connect(f'postgresql:{url}')) as c:
        cursor = c.cursor()
        for value in VALUES:
            cursor.execute('SELECT %s', [value])
            (got,) = cursor.fetchone()
            assert type(value)(got) == value if isinstance(value, (float, bytes)) else got == value, (value, got)
        cursor.execute(
            'SELECT id, geo, tags FROM orders WHERE note = %s OR id IN %s OR id = ANY(%s)', ('a\\b', (1, 9), [])
        )
        assert cursor.fetchall() == [(1, {'city': 'Köln', 'zip': 50667}, ['a', 'b']), (3, None, None)]
        with c.cursor('named') as named:
            named.execute('SELECT n FROM "page-views"')
            assert [n for (n,) in named] == list(range(3000))


def test_psycopg3(d):
    import psycopg

    with shop(d) as (b, url), psycopg.connect(f'postgresql:{url}') as c:
        for value in VALUES:
            for mark, binary in ('%t', True), ('%b', False), ('%b', True):
                (got,) = c.execute(f'SELECT {mark}', [value], binary=binary).fetchone()
                assert got == value and (type(got) is type(value)), (value, mark, binary, got)
        name = uuid.uuid4()
        assert c.execute('SELECT %b, %b', [name, psycopg.types.json.Jsonb({'a': [1]})]).fetchone() == (name, {'a': [1]})
        for mark in '%t', '%b':
            query = f'SELECT id FROM orders WHERE id = ANY({mark}) AND note = ANY({mark})'
            assert c.execute(query, ([1, 3, None], ['a\\b', 'x", y'])).fetchall() == [(3,)]
        for binary in False, True:
            with c.cursor('named', binary=binary) as named:
                assert [n for (n,) in named.execute('SELECT n FROM "page-views" WHERE n >= %s', [5])] == list(
                    range(5, 3000)
                )
        with c.cursor().copy('COPY (SELECT id, total, note FROM orders) TO STDOUT (FORMAT binary)') as copy:
            copy.set_types(['int8', 'numeric', 'text'])
            assert list(copy.rows()) == [(1, D('19.5'), "it's"), (2, 7, None), (3, D('0.1'), 'a\\b')]
        with c.pipeline():
            cursors = [c.execute('SELECT total FROM orders WHERE id = %s', [n], prepare=True) for n in (1, 2, 3)]
        assert [cursor.fetchone()[0] for cursor in cursors] == [D('19.5'), 7, D('0.1')]
        with contextlib.suppress(psycopg.errors.UndefinedTable), c.transaction():
            c.execute('SELECT * FROM hidden')
        canceler = threading.Thread(
            target=lambda: (until(lambda: metric(b, 'chronik_sql_running', basic('alice'))), c.cancel_safe())
        )
        canceler.start()
        with contextlib.suppress(psycopg.errors.QueryCanceled):
            c.execute(ENDLESS + 'SELECT count(*) FROM c')
        canceler.join()
        c.rollback()
        assert c.execute('SELECT current_user').fetchone() == ('bob',)


def test_asyncpg_and_its_pool(d):
    """It encodes each parameter as the type that the port describes, and asks the catalog about arrays."""
    import asyncpg

    async def ask(url):
        async with asyncpg.create_pool(f'postgresql:{url}', min_size=1, max_size=1) as pool:
            for condition, *values in [
                ('id = $1', 2),
                ('id = $1::int', 2),
                ('total = $1 AND paid = $2', D(7), False),
                ('id = ANY($1::int[])', [2, 9]),
                ('id = ANY($1)', [2]),
                ('at::date = $1', datetime.date(2026, 1, 2)),
                ('at > $1 ORDER BY id LIMIT $2', datetime.datetime(2026, 1, 2, tzinfo=UTC), 1),
                ('id / $1 = 1 AND NOT paid', 2),
                ('_key = ANY($1)', ['k2']),
            ]:
                assert [
                    tuple(row) for row in await pool.fetch(f'SELECT id, total FROM orders WHERE {condition}', *values)
                ] == [(2, 7)], condition
            assert tuple(
                await pool.fetchrow(
                    'SELECT count(*)::int, $1::bytea, $2::interval FROM orders', b'\0\xff', datetime.timedelta(1)
                )
            ) == (3, b'\0\xff', datetime.timedelta(1))
            name = uuid.uuid4()
            assert (
                await pool.fetchval('SELECT $1::uuid WHERE $2::text::uuid = $3', name, name.hex.upper(), name) == name
            )
            async with pool.acquire() as c, c.transaction():
                assert [n async for (n,) in c.cursor('SELECT n FROM "page-views" WHERE n < $1', 120)] == list(
                    range(120)
                )

    with shop(d) as (_, url):
        asyncio.run(ask(url))


def test_sqlalchemy_and_pandas(d):
    import pandas
    import sqlalchemy

    with shop(d) as (_, url):
        for driver in 'psycopg2', 'psycopg':
            engine = sqlalchemy.create_engine(f'postgresql+{driver}:{url}')
            about = sqlalchemy.inspect(engine)
            assert (
                sorted(about.get_table_names()) == sorted(about.get_table_names('public')) == ['orders', 'page-views']
            )
            assert (
                'public' in about.get_schema_names() and about.get_view_names() == [] and not about.has_table('hidden')
            )
            assert [
                (c['name'], c['type'].compile(engine.dialect).lower()) for c in about.get_columns('orders')
            ] == list(COLUMNS.items())
            frame = pandas.read_sql_table('orders', engine, schema='public')
            assert (
                list(frame) == list(COLUMNS)
                and list(frame.total) == [19.5, 7, 0.1]
                and frame.id.dtype == 'int64'
                and frame['at'].dt.day.sum() == 6
            )
            query = sqlalchemy.text('SELECT n FROM "page-views" WHERE n < :most')
            with engine.connect().execution_options(stream_results=True) as c:
                assert [len(part) for part in pandas.read_sql(query, c, params={'most': 2500}, chunksize=1000)] == [
                    1000,
                    1000,
                    500,
                ]
            engine.dispose()


def test_jdbc(d):
    with shop(d) as (_, url):
        said = bare.run(
            'java',
            '-ea',
            '-XX:TieredStopAtLevel=1',
            '-Duser.timezone=Asia/Tokyo',
            '-cp',
            bare.jars(f'{HERE}/jdbc/pom.xml'),
            f'{HERE}/jdbc/Topics.java',
            f'jdbc:postgresql:{url}',
        )
        names = {'bigint': 'int8', 'timestamp with time zone': 'timestamptz', 'boolean': 'bool'}
        assert said.splitlines() == [f'{name} {names.get(kind, kind)}' for name, kind in COLUMNS.items()], said
