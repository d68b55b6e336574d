"""SQL and views on topics whose schemas have several versions: the latest applies, and sql.reader.schema=writer warns."""

import json
import random

import pytest

from lib import Daemon, asking, options, raw, releases, setups, until, views
from lib.orders import framed, register, string
from lib.registry import record
from lib.secured import ask
from lib.views import KEY, WITH_KEY

OPTION = 'sql.reader.schema'
WRITER = OPTION, 'writer'
OLD = record(('cents', 'int'), ('shop', 'string'))
NEW = record(('store', 'string'), ('cents', 'long'), ('currency', 'string', 'EUR'), ('note', ['null', 'string'], None))
NEW['fields'][0]['aliases'] = ['shop']
PAYMENT = raw.varint(10) + string('north')


@pytest.fixture(scope='module')
def b(tmp_path_factory):
    asking.need_sql()
    with Daemon(f'{tmp_path_factory.mktemp("evolution")}/data', *WITH_KEY) as broker:
        yield broker


def add(b, subject, schema):
    return (
        register(b, subject, schema, 'PROTOBUF')
        if isinstance(schema, str)
        else register(b, subject, json.dumps(schema))
    )


def send(b, topic, values, *configs, **more):
    c = raw.Connection(b.kafka)
    c.create_topic(topic, 1, -1, configs)
    assert c.produce(topic, raw.batch(values, **more))[0] == 0
    c.close()


def payments(b, topic, *configs):
    old, new = add(b, f'{topic}-value', OLD), add(b, f'{topic}-value', NEW)
    send(b, topic, [framed(old, PAYMENT), framed(new, string('north') + b'\2' + string('EUR') + b'\0')], *configs)
    return old


def select(b, query, **more):
    status, body, _ = asking.sql(b, query, KEY, **more)
    assert status == 200, body
    return [tuple(row.values()) for row in body['rows']], ' '.join(body.get('warnings', []))


def refusal(b, query):
    return asking.sql(b, query, KEY).body['error']


def set_option(b, topic, value):
    c = raw.Connection(b.kafka)
    assert options.alter(c, options.TOPIC, topic, {OPTION: value})[0] == 0
    until(lambda: options.values(c, options.TOPIC, topic)[OPTION] == value)


def test_defaults_and_aliases_apply(b):
    payments(b, 'pay')
    sums = {
        name: f"SELECT sum(cents) FROM pay WHERE {name} = '{v}'"
        for name, v in [('currency', 'EUR'), ('store', 'north')]
    }
    for query in sums.values():
        assert select(b, query) == ([(11,)], '')
    assert 'no record of pay has the field "shop"' in refusal(b, 'SELECT shop FROM pay')

    set_option(b, 'pay', 'writer')
    for name, query in sums.items():
        rows, warning = select(b, query)
        assert rows == [(1,)] and f'"{name}"' in warning and f'{OPTION}=latest' in warning
    for columns in 'shop', '*', '_decoded_value':
        assert OPTION in select(b, f'SELECT {columns} FROM pay')[1]

    assert select(b, 'SELECT sum(cents), count(note), count(*) FROM pay') == ([(11, 0, 2)], '')
    assert select(b, f'{sums["store"]} AND _offset > 0') == ([(1,)], '')


def found(b, topic, query):
    answer = ask(b, f'POST /{topic}/_search', KEY, {'size': 0, 'track_total_hits': True, 'query': query}).body
    return answer['hits']['total']['value'], 'counted_by_index' in answer['_chronik']


def notes_of(b, topic, **search):
    return ' '.join(ask(b, f'POST /{topic}/_search', KEY, {'size': 0, **search}).body['_chronik'].get('notes', []))


def test_a_search_applies_the_latest_version_to_the_fields_that_it_names(b):
    payments(b, 'searched')
    for term in {'currency.keyword': 'EUR'}, {'store': 'north'}:
        assert found(b, 'searched', {'term': term})[0] == 2 and notes_of(b, 'searched', query={'term': term}) == ''

    set_option(b, 'searched', 'writer')
    assert 'changes the field "currency"' in notes_of(b, 'searched', query={'term': {'currency.keyword': 'EUR'}})
    assert 'changes the field "store"' in notes_of(b, 'searched', aggs={'s': {'terms': {'field': 'store'}}})
    assert notes_of(b, 'searched', query={'plain': 'north'}, aggs={'s': {'sum': {'field': 'cents'}}}) == ''


def test_an_alias_beats_a_reused_name(b):
    second = record(('cents', 'int', 0), ('price', 'int', 0))
    second['fields'][0]['aliases'] = ['price']
    third = {**second, 'fields': [*second['fields'], {'name': 'shop', 'type': 'string', 'default': ''}]}
    ids = [add(b, 'reused-value', schema) for schema in (record(('price', 'int')), second, third)]
    send(b, 'reused', [framed(ids[0], raw.varint(100)), framed(ids[1], raw.varint(200) + raw.varint(2))], WRITER)
    assert 'changes the field "price"' in select(b, 'SELECT price FROM reused')[1]

    set_option(b, 'reused', 'latest')
    assert select(b, 'SELECT cents, price FROM reused') == ([(100, 0), (200, 2)], '')


def test_only_changed_nested_fields_warn(b):
    old, _ = (
        add(b, 'cdc-value', record(('before', ['null', row]), ('after', ['null', 'Order']), name='Envelope'))
        for row in (OLD, NEW)
    )
    send(b, 'cdc', [framed(old, b'\0\2' + PAYMENT)])
    assert select(b, 'SELECT after.currency, before.note FROM cdc') == ([('EUR', None)], '')

    set_option(b, 'cdc', 'writer')
    assert select(b, 'SELECT after.cents FROM cdc') == ([(10,)], '')
    assert 'changes the field "after.shop"' in select(b, 'SELECT after.shop FROM cdc')[1]


def test_an_index_hides_neither_a_default_nor_the_warning(b):
    old, rng = add(b, 'indexed-value', OLD), random.Random(1)
    for _ in range(8):  # less than 4 MiB would wait a minute for the indexer
        send(
            b,
            'indexed',
            [framed(old, b'\2' + string(f'north {rng.randbytes(1000).hex()}'))] * 300,
            ('searchable', 'true'),
        )
    search = {'query': {'match': {'shop': 'north'}}, 'track_total_hits': True, 'size': 0}
    until(lambda: ask(b, 'POST /indexed/_search', KEY, search).body['_chronik'].get('counted_by_index'))
    payments(b, 'indexed')

    query = "SELECT count(*) FROM indexed WHERE currency = 'EUR' AND _offset < 900"
    early = {'bool': {'filter': [{'term': {'currency': 'EUR'}}, {'range': {'offset': {'lt': 900}}}]}}
    assert select(b, query) == ([(900,)], '') and found(b, 'indexed', early) == (900, False)
    assert found(b, 'indexed', {'term': {'cents': 1}}) == (2401, True), 'an unchanged field keeps its index'

    set_option(b, 'indexed', 'writer')
    assert OPTION in select(b, query)[1] and OPTION in notes_of(b, 'indexed', query=early)


def test_keys_and_subjects_by_record_name(b):
    key, value = add(b, 'named-key', OLD), add(b, 'Refund', record(('n', 'int'), name='Refund'))
    add(b, 'named-key', NEW)
    add(b, 'Refund', record(('n', 'double'), name='Refund'))
    send(b, 'named', [framed(value, b'\2')], key=framed(key, PAYMENT))
    assert select(b, "SELECT _decoded_key::json ->> 'store', n / 2 FROM named") == ([('north', 0.5)], '')


def test_a_version_that_cannot_read_a_record_fails_the_statement(b):
    add(b, 'unfit-value', record(('cents', 'string'), ('shop', 'string'), ('due', 'int'), ('bad', 'int', 'x')))
    send(b, 'unfit', [framed(add(b, 'elsewhere', OLD), PAYMENT)])
    assert select(b, 'SELECT shop FROM unfit') == ([('north',)], '')
    for name in 'cents', 'due', 'bad':
        assert f'do not fit the latest version in the field "{name}"' in refusal(b, f'SELECT {name} FROM unfit')

    set_option(b, 'unfit', 'writer')
    assert select(b, 'SELECT cents FROM unfit')[0] == [(10,)]


def test_a_view_keeps_the_option_of_its_creation(b):
    old, query = payments(b, 'sales', WRITER), 'SELECT currency FROM sales WHERE cents = 10'
    views.create(b, 'as_written', query)
    set_option(b, 'sales', 'latest')
    views.create(b, 'resolved', query)

    for count, value in (2, 'latest'), (3, 'writer'):
        set_option(b, 'sales', value)
        for view in 'as_written', 'resolved':
            views.sql(b, f"ALTER MATERIALIZED VIEW {view} SET (grace='{count}s')")
        send(b, 'sales', [framed(old, PAYMENT)])
        views.expect(b, 'as_written', [{'currency': None}] * count)
        views.expect(b, 'resolved', [{'currency': 'EUR'}] * count)
    until(lambda: 'then create the view again' in select(b, 'SHOW VIEWS')[1])

    set_option(b, 'sales', 'latest')
    views.sql(b, f'CREATE OR REPLACE MATERIALIZED VIEW as_written AS {query}')
    send(b, 'sales', [framed(old, PAYMENT)])
    views.expect(b, 'as_written', [{'currency': None}] * 3 + [{'currency': 'EUR'}])
    assert 'older schema' in select(b, 'SHOW VIEWS')[1], 'its first rows still lack the default'

    views.sql(b, 'DROP MATERIALIZED VIEW as_written')
    views.create(b, 'again', query)
    views.expect(b, 'again', [{'currency': 'EUR'}] * 4)
    until(lambda: 'older schema' not in select(b, 'SHOW VIEWS')[1])


def test_windows_find_a_renamed_time(b):
    old, new = add(b, 'timed-value', record(('at', 'long'))), record(('ts', 'long'))
    new['fields'][0]['aliases'] = ['at']
    add(b, 'timed-value', new)
    send(b, 'timed', [framed(old, raw.varint(views.now_ms() - 600000))])
    views.create(b, 'counted', "SELECT count(*) AS n FROM tumble(timed, ts, '1m') GROUP BY window_start")
    views.expect(b, 'counted', [{'n': 1}])


def proto(fields, before=''):
    return f'syntax = "proto3"; {before} message M {{ {fields} }}'


def renamed_avro(*fields):
    sale = record(*((name, kind) for name, kind in zip(fields, ('int', 'string'))), name='Sale')
    schema = record((fields[2], 'long'), (fields[3], ['null', sale]))
    for field, old in zip(sale['fields'] + schema['fields'], OLD_NAMES):
        field['aliases'] = [old] * (field['name'] != old)
    return schema


def renamed_proto(*fields):
    return proto('sint64 {2} = 1; Sale {3} = 2; message Sale {{ sint32 {0} = 1; string {1} = 2; }}'.format(*fields))


OLD_NAMES, NEW_NAMES = ('amount', 'state', 'at', 'sale'), ('sum', 'status_now', 'ms', 'deal')
SALE = b'\x08\x14\x12\4open'
RENAMED = {
    'avro': (renamed_avro, lambda ms: raw.varint(ms) + b'\2\x14' + string('open')),
    'proto': (renamed_proto, lambda ms: b'\0\x08' + raw.varint(ms) + bytes([0x12, len(SALE)]) + SALE),
}


@pytest.mark.parametrize('reader', ['writer', 'latest'])
@pytest.mark.parametrize('kind', RENAMED)
def test_a_view_follows_renamed_fields(b, kind, reader):
    t, (schema, value), start = f'{kind}_{reader}', RENAMED[kind], views.now_ms() // 1000 * 1000 - 60000
    selects = {
        'sums': f"SELECT sum(sale.amount) AS n FROM tumble({t}, at, '1s') GROUP BY window_end",
        'rows': f"SELECT sale.amount AS n FROM {t} WHERE sale.state = 'open'",
        'whole': f'SELECT * FROM {t} WHERE at > 0',
    }
    old = add(b, f'{t}-value', schema(*OLD_NAMES))
    send(b, t, [framed(old, value(start))], (OPTION, reader))
    for view, query in selects.items():
        views.create(b, f'{t}_{view}', query)
        until(lambda view=view: views.rows(b, f'{t}_{view}'))

    new = add(b, f'{t}-value', schema(*NEW_NAMES))
    send(b, t, [framed(new, value(start + ms)) for ms in (1000, 2000, 3000)])
    for view in 'sums', 'rows':
        views.expect(b, f'{t}_{view}', [{'n': 10}] * 4)
    assert select(b, f'SELECT count(*) FROM {t}_sums, {t}_rows') == ([(16,)], '')
    until(lambda: 'newest records lack' in select(b, f'SELECT count(*) FROM {t}_whole')[1])

    send(b, t, [framed(old, value(start + 4000))])
    for view in 'sums', 'rows':
        views.expect(b, f'{t}_{view}', [{'n': 10}] * 5)
    for view in selects:
        views.sql(b, f'DROP MATERIALIZED VIEW {t}_{view}')


PAIR, MESSAGE = record(('a', 'int'), ('b', 'int')), proto('int32 a = 1; int32 b = 2;')
VERSIONS = {
    'swapped': (PAIR, record(('b', 'int'), ('a', 'int')), True),
    'dated': (PAIR, record(('a', {'type': 'int', 'logicalType': 'date'}), ('b', 'int')), True),
    'widened': (PAIR, record(('a', 'long'), ('b', 'int', 1), doc='The same bytes'), False),
    'renumbered': (MESSAGE, proto('int32 a = 2; int32 b = 1;'), True),
    'preceded': (MESSAGE, proto('int32 a = 1; int32 b = 2;', 'message First { int32 b = 1; }'), True),
    'extended': (MESSAGE, proto('int64 a = 1; int32 b = 2; string c = 3;'), False),
}


@pytest.mark.parametrize('t', VERSIONS)
def test_values_without_an_id_warn_of_another_encoding(b, t):
    old, new, warns = VERSIONS[t]
    add(b, t, old)
    send(b, t, [b'\2\4' if old is PAIR else b'\x08\1\x10\2'], ('value.schema', t))
    assert select(b, f'SELECT a, b FROM {t}') == ([(1, 2)], '')

    add(b, t, new)
    rows, warning = select(b, f"SELECT v ->> 'a' AS a, v ->> 'b' AS b FROM (SELECT _decoded_value::json v FROM {t})")
    assert (rows != [('1', '2')]) == ('differ in their encoding' in warning) == warns
    assert ('differ in their encoding' in str(ask(b, f'GET /{t}/_search', KEY).body)) == warns


@pytest.mark.skipif(setups.NAME != 'single', reason='it starts its own node')
def test_the_views_of_the_last_release_keep_their_decoding(d):
    day = {'type': 'int', 'connect.name': 'io.debezium.time.Date'}
    due = {'type': 'int32', 'name': 'org.apache.kafka.connect.data.Date', 'field': 'due'}
    wrapped = json.dumps({'schema': {'type': 'struct', 'fields': [due]}, 'payload': {'due': 1}}).encode()
    selects = {
        'SELECT currency AS x FROM t WHERE cents = 10': (None, 'EUR'),
        'SELECT born AS x FROM people': (1, '1970-01-02'),
        'SELECT payload.due AS x FROM wrapped': (1, '1970-01-02'),
    }

    def add_records(b):
        payments(b, 't')
        send(b, 'people', [framed(add(b, 'people-value', record(('born', day))), b'\2')])
        send(b, 'wrapped', [wrapped])

    command = [releases.built(releases.LAST), 'start', '-d', d, '--bind=127.0.0.1', '--http-port=0']
    with Daemon(d, *WITH_KEY, command=command) as b:
        add_records(b)
        for n, query in enumerate(selects):
            views.create(b, f'old{n}', query)
            until(lambda n=n: views.rows(b, f'old{n}'))
        assert b.stop() == 0

    with Daemon(d, *WITH_KEY) as b:
        add_records(b)
        for n, (query, (pinned, now)) in enumerate(selects.items()):
            views.create(b, f'new{n}', query)
            views.expect(b, f'old{n}', [{'x': pinned}] * 2)
            views.expect(b, f'new{n}', [{'x': now}] * 2)
