"""The commands, catalog tables and functions that DuckDB, Grafana and DBeaver need. These programs do not run here."""

import struct

import pytest
from port import COLUMNS, PORT, Session, bind, describe, execute, fill_shop, parse, refusal

from lib import Daemon, until
from lib.asking import ENDLESS, batch, fill, need_sql
from lib.secured import RIGHTS, connect
from lib.security import allow

TOPICS = ['locked', 'orders', 'page-views']
HEADER, TRAILER = b'PGCOPY\n\xff\r\n\0' + bytes(8), b'\xff\xff'


@pytest.fixture(scope='module')
def broker(tmp_path_factory):
    """bob may read the shop's topics, only describe `locked`, and not see `hidden`."""
    need_sql()
    with Daemon(f'{tmp_path_factory.mktemp("tools")}/data', *PORT, *RIGHTS) as b:
        c = connect(b, 'alice')
        fill_shop(c)
        fill(c, 'hidden', [{'secret': 1}])
        fill(c, 'locked', [{'secret': 1}])
        allow(c, 'bob', 'READ', 'topic', 'orders', 'page-views')
        allow(c, 'bob', 'DESCRIBE', 'topic', 'locked')
        yield b


@pytest.fixture
def s(broker):
    session = Session(broker, 'bob')
    yield session
    session.close()


def values(s, text):
    return [row[0] for row in s.rows(text)]


def copy(select):
    return f'COPY ({select}) TO STDOUT (FORMAT "binary");'


def test_startup_parameters(broker):
    s = Session(broker, 'bob', replication='false', options='--statement-timeout=5min -c application-name=a-b')
    assert s.ask('SELECT x').error
    assert values(s, 'SHOW statement_timeout; SHOW application_name') == ['5min', 'a-b']
    assert 'replication' in refusal(broker, 'bob', replication='database')[1]


@pytest.mark.parametrize(
    ('script', 'name'),
    [
        ('SET application_name = b; SELECT x', 'a'),
        ('SET application_name = b; ROLLBACK', 'a'),
        ('SET application_name = b; BEGIN; ROLLBACK', 'a'),
        ('SET application_name = b; COMMIT; SET application_name = c; SELECT x', 'b'),
        ('BEGIN; SET application_name = b; COMMIT; SELECT x', 'b'),
        ('DISCARD ALL; SELECT x', ''),
    ],
)
def test_a_set_belongs_to_the_implicit_transaction(s, script, name):
    extended = [parse(text) + bind() + execute() for text in script.split(';')]
    for send in lambda: s.ask(script), lambda: s.exchange(*extended):
        s.rows('SET application_name = a')
        send()
        assert values(s, 'SHOW application_name') == [name] == [s.settings['application_name']]


def test_the_isolation_level_lasts_for_its_transaction(s):
    for begin in 'BEGIN TRANSACTION', 'START TRANSACTION':
        a = s.ask(f'{begin} ISOLATION LEVEL REPEATABLE READ READ ONLY; RESET ALL; SHOW transaction_isolation; COMMIT')
        assert a.rows == [('repeatable read',)] and not a.warnings
    assert values(s, 'SHOW transaction_isolation') == ['read committed']


def test_a_search_path_without_topics(s):
    s.rows('SET search_path = pg_catalog')
    assert s.ask('SELECT id FROM orders').error[0] == '42P01'
    assert values(s, 'WITH o AS (SELECT id FROM public.orders) SELECT max(id) FROM o') == ['3']
    assert s.rows("SELECT current_schema(), current_schemas(true), to_regclass('orders')") == [
        ('pg_catalog', '["pg_catalog"]', None)
    ]
    visible = 'SELECT relname FROM pg_class WHERE pg_table_is_visible(oid) ORDER BY 1'
    assert values(s, visible) == [] and values(s, f'RESET search_path; {visible}') == TOPICS
    assert s.ask('SET search_path = other').error[0] == '22023'


def test_digits_are_an_oid(s):
    (oid,) = values(s, "SELECT 'orders'::regclass")
    assert values(s, f"SELECT relname FROM pg_class WHERE oid = '{oid}'::pg_catalog.regclass") == ['orders']


def test_copy(s):
    a = s.ask(copy('SELECT "n", "pad"::VARCHAR, NULL FROM "public"."page-views" WHERE ("n" >= \'1\' AND pad <> \')\')'))
    first, *rest = (struct.pack('>hiqi100si', 3, 8, n, 100, b'x' * 100, -1) for n in range(1, 3000))
    assert (a.kinds, a.tags, a.rows) == ('HcCZ', ['COPY 2999'], [HEADER + first, *rest, TRAILER])

    a = s.exchange(
        parse(copy('SELECT percentile(id, 0.5) FROM orders HAVING percentile(id, 0.5) < 0')),
        bind(),
        describe(),
        execute(rows=1),
    )
    assert (a.kinds, a.rows) == ('12nHcCZ', [HEADER + TRAILER]) and '0 to 100' in a.warnings[0]

    conditions = """ "at" > '2026-01-02 00:00:00+00' AND "paid" = 'true' AND "total" < '0.5' AND "id" IN ('2', '3') """
    assert s.ask(copy(f'SELECT NULL FROM orders WHERE {conditions} AND "_key" = \'k3\' COLLATE "C"')).tags == ['COPY 1']


def test_copy_in_csv_and_in_the_older_syntax(s):
    """polars sends WITH BINARY, and psql's copy command passes its options on."""
    assert s.rows('COPY (SELECT id FROM orders) TO STDOUT WITH BINARY') == s.rows(copy('SELECT id FROM orders'))

    select = """SELECT id AS "a,b", note, '' AS e, geo.city || '"' AS q, 'x\ny' AS l, paid FROM orders WHERE id = 2"""
    names, line = b'"a,b",note,e,q,l,paid\n', b'2,,"","Bonn""","x\ny",f\n'
    for form, lines in {
        'WITH CSV': [line],
        'csv header': [names, line],
        "(HEADER, FORMAT 'csv')": [names, line],
        'WITH (FORMAT csv, HEADER false)': [line],
        "DELIMITER AS ';' CSV HEADER": [b'a,b;note;e;q;l;paid\n', line.replace(b',', b';')],
    }.items():
        a = s.ask(f'COPY ({select}) TO STDOUT {form}')
        assert (a.kinds, a.tags, a.rows) == ('HcCZ', ['COPY 1'], lines), form

    assert s.rows(f'COPY ({select} LIMIT 0) TO STDOUT CSV HEADER') == [names]
    assert s.rows("COPY (SELECT '\\.') TO STDOUT CSV") == [b'"\\."\n']
    lines = s.rows('COPY (SELECT n, pad FROM "page-views") TO STDOUT CSV HEADER')
    assert lines == [b'n,pad\n', *(b'%d,%s\n' % (n, b'x' * 100) for n in range(3000))]


def test_a_copy_that_fails(s):
    for text, state in [
        (copy('SELECT * FROM hidden'), '42P01'),
        (copy('SELECT * FROM locked'), '42501'),
        (copy('DELETE FROM orders'), '42000'),
        (copy(''), '42000'),
        (copy('SELECT (1'), '0A000'),
        *(
            (f'COPY (SELECT 1) TO STDOUT {form}', '0A000')
            for form in (
                '',
                'BINARY HEADER',
                'CSV BINARY',
                '(FORMAT text)',
                '(FORMAT csv',
                "CSV DELIMITER ''",
                "CSV NULL 'x'",
            )
        ),
        ('COPY orders FROM STDIN (FORMAT binary)', '0A000'),
    ]:
        a = s.ask(text)
        assert (a.kinds, a.error[0]) == ('EZ', state), text

    s.send(parse(copy(ENDLESS + 'SELECT i FROM c')), bind(), execute())
    assert s.read(until='H').kinds == '12H'
    s.cancel()
    a = s.exchange()
    assert (a.kinds, a.error[0]) == ('EZ', '57014') and TRAILER not in a.rows
    assert values(s, 'SELECT 1') == ['1']


def test_the_catalog_for_duckdb(s):
    found = s.rows("""
        SELECT relname, attname, typname, attnum, attnotnull AS notnull, relpages, attndims, description, NULL kind
        FROM pg_attribute JOIN pg_class ON attrelid = pg_class.oid JOIN pg_type ON pg_type.oid = atttypid
        LEFT JOIN pg_description ON objoid = attrelid AND objsubid = attnum
        UNION ALL SELECT relname, NULL, NULL, NULL, NULL, NULL, NULL, conkey, contype
        FROM pg_constraint JOIN pg_class ON conrelid = pg_class.oid ORDER BY relname, attnum, kind""")
    assert sorted({row[0] for row in found}) == TOPICS and 'secret' not in {row[1] for row in found}
    assert found[-1] == (
        'page-views',
        'pad',
        'text',
        '6',
        'f',
        '0',
        '0',
        None,
        None,
    )  # with pages, it would ask for ctid


def test_xmin_changes_with_the_columns(broker, s):
    c, alice = connect(broker, 'alice'), Session(broker, 'alice')
    fill(c, 'prices', [{'price': 1}])
    version = "SELECT pg_class.xmin FROM pg_class WHERE relname = 'prices'"
    before = until(lambda: alice.rows(version))

    assert c.produce('prices', batch([(None, {'price': 2}, 0)]))[0] == 0
    assert alice.rows(version) == before
    assert c.produce('prices', batch([(None, {'price': 2.5}, 0)]))[0] == 0
    assert alice.rows(version) != before and s.rows(version) == []


def test_the_catalog_for_grafana(s):
    path = "string_to_array(current_setting('search_path'), ',')"
    schemas = f"""SELECT CASE p[n] WHEN '$user' THEN user ELSE p[n] END
        FROM {path} p, generate_series(array_lower({path}, 1), array_upper({path}, 1)) n"""
    assert values(s, f'SET search_path = "$user", public; {schemas}') == ['bob', 'public']
    tables = f'SELECT quote_ident(table_name) FROM information_schema.tables WHERE table_schema IN ({schemas})'
    assert sorted(values(s, tables)) == ['"page-views"', 'locked', 'orders']

    parts = list(COLUMNS)[:4]
    for table, columns in [
        ('orders', list(COLUMNS)),
        ('public.Orders', list(COLUMNS)),
        ('"page-views"', [*parts, 'n', 'pad']),
        ('locked', [*parts, '_value']),
        ('hidden', []),
    ]:
        text = f"""SELECT quote_ident(column_name) FROM information_schema.columns
            WHERE CASE WHEN array_length(parse_ident('{table}'), 1) < 2 THEN quote_ident(table_name) = '{table}'
            ELSE quote_ident(table_name) = (parse_ident('{table}'))[2] END ORDER BY ordinal_position"""
        assert values(s, text) == columns, table

    assert s.rows(
        """SELECT parse_ident('A."B.""c"'), parse_ident(NULL), quote_ident('a"b'), array_lower(ARRAY[], 1)"""
    ) == [('["a","B.\\"c"]', None, '"a""b"', None)]
    for wrong in "''", "'a.'", "'a b'", "'1'", "'\"a'", 'note':
        assert 'constant name' in s.ask(f'SELECT parse_ident({wrong}) FROM orders').error[1]


def test_the_catalog_for_dbeaver(s):
    tables = 'SELECT relname, c.* FROM pg_class c WHERE pg_get_partkeydef(oid) IS NULL ORDER BY 1'
    assert values(s, tables) == TOPICS
    categories = dict(s.rows('SELECT typname, typcategory FROM pg_type'))
    assert [categories[name] for name in ('int8', 'text', 'bool', 'date', 'interval', 'json', '_text')] == [*'NSBDTUA']
    assert values(s, "SELECT typname FROM pg_type WHERE typoutput LIKE 'float%' ORDER BY 1") == ['float4', 'float8']
    assert s.rows('SELECT rolname, description FROM pg_roles LEFT JOIN pg_shdescription ON objoid = oid') == [
        ('bob', None)
    ]
    assert values(s, 'SELECT pg_tablespace_location(oid) FROM pg_tablespace') == ['']

    for table in 'pg_index', 'pg_trigger', 'pg_proc', 'pg_rewrite', 'pg_policies', 'pg_conversion':
        a = s.ask(
            f'SELECT e.*, unheard_of(e.a) FROM {table} e LEFT JOIN pg_class c ON c.oid = e.b WHERE e.c ORDER BY d'
        )
        assert a.tags == ['SELECT 0'] and a.names == [*s.ask(f'SELECT * FROM {table}').names, 'unheard_of'], a
