"""A view tells SHOW VIEWS and each SELECT why it may differ from its query. It runs in every set-up."""

import contextlib

import pytest

from lib import Daemon, deleted, options, raw, releases, setups, until
from lib.asking import batch, fill, need_sql, sql
from lib.secured import ask
from lib.views import AT_ONCE, KEY, WITH_KEY, create, expect, now_ms, reason, rows, send, shown

OPTIONS = *WITH_KEY, '--offsets-topic-num-partitions', '1'
START_MS = 1700000000000
ALTER = 'ALTER MATERIALIZED VIEW'
OPEN_ORDERS = "SELECT * FROM orders WHERE state = 'open'"


@contextlib.contextmanager
def broker(d):
    with Daemon(d, *OPTIONS) as b:
        yield b, raw.Connection(b.kafka)
        assert b.stop() == 0, b.logged()


def warnings(b, query):
    status, body, _ = sql(b, query, KEY)
    assert status == 200, body
    return body['warnings']


def told(b, view):
    """The error or the warnings of a SELECT, and the warnings of SHOW VIEWS."""
    listed = (text for text in warnings(b, 'SHOW VIEWS') if text.startswith(f'The view {view} '))
    body = sql(b, f'SELECT count(*) FROM {view}', KEY).body
    return body.get('error') or ' '.join(body['warnings']), ' '.join(listed)


def tells(b, view, in_select, in_show):
    until(lambda: in_select in (said := told(b, view))[0] and in_show in said[1], lambda: told(b, view))


def restart(b):
    b.kill()
    b.start()
    return raw.Connection(b.kafka)


def test_a_field_that_is_gone(d):
    selects = {
        'compared': 'SELECT n FROM t WHERE sale.amount > 5',
        'searched': "SELECT n FROM t WHERE state = 'open'",
        'summed': "SELECT sum(sale.amount) AS n FROM tumble(t, millis(ms), '1s') GROUP BY window_end",
        'joined': 'SELECT t.n, u.name FROM t, latest(u) u',
    }
    fields = {'compared': '"sale.amount" of t', 'searched': '"state" of t', 'summed': '"sale.amount" of t'}
    old = {'n': 10, 'state': 'open', 'sale': {'amount': 10}}
    new = {'n': 10, 'status': 'open', 'sale': {'total': 10}}

    with broker(d) as (b, c):
        fill(c, 't', [old | {'ms': START_MS}])
        fill(c, 'u', [('k', {'name': 'Ann'}, now_ms())])
        for view, select in selects.items():
            create(b, view, select)
            until(lambda view=view: rows(b, view))
            assert told(b, view) == ('', '')

        send(c, 't', *[new | {'ms': START_MS + 1000}] * 3)
        for view, field in fields.items():
            tells(b, view, 'a field that its newest records lack', field)
            assert shown(b, view)['state'] == 'running' and 'of t' not in told(b, view)[0]
        assert told(b, 'joined') == ('', '')

        # One record is too few for a verdict, so the stored one must last.
        b.stop()
        b.start()
        send(c := raw.Connection(b.kafka), 't', new | {'ms': START_MS + 2000})
        expect(b, 'summed', [{'n': 10}, {'n': None}, {'n': None}])
        tells(b, 'summed', 'newest records lack', fields['summed'])

        warnings(b, f'CREATE OR REPLACE MATERIALIZED VIEW searched AS {selects["searched"].replace("state", "status")}')
        until(lambda: told(b, 'searched') == ('', ''), lambda: told(b, 'searched'))
        send(c, 't', old | {'ms': START_MS + 3000})
        until(lambda: told(b, 'compared') == told(b, 'summed') == ('', ''))


def test_an_optional_field_is_not_gone(d):
    with broker(d) as (b, c):
        fill(c, 't', [{'level': 'error', 'code': 1}])
        create(b, 'errors', "SELECT code FROM t WHERE level = 'error'")
        create(b, 'codes', 'SELECT code FROM t')

        count = 1
        for records in [{'level': 'info'}] * 2, [{'level': 'error', 'code': 2}], [{'level': 'info'}] * 8:
            until(lambda count=count: len(rows(b, 'codes')) == count)
            send(c, 't', *records)
            count += len(records)

        assert c.produce('t', batch([('k', None, now_ms())] * 20))[0] == 0
        until(lambda: len(rows(b, 'codes')) == count + 20)
        assert told(b, 'errors') == told(b, 'codes') == ('', '')


def test_each_count_reaches_a_select(d):
    with broker(d) as (b, c):
        fill(c, 't', [{'ms': 1}])
        create(b, 'v', 'SELECT ms FROM t', "unreadable='null'")
        create(
            b,
            'w',
            "SELECT count(*) AS n FROM tumble(t, millis(ms), '1s') GROUP BY window_end",
            f"{AT_ONCE}, unreadable='null'",
        )
        expect(b, 'v', [{'ms': 1}])

        assert c.produce('t', raw.batch([b'{"ms": NaN}']))[0] == 0
        tells(b, 'v', 'unreadable values', 'cannot read: 1')
        tells(b, 'w', 'without a valid time', 'no time')

        warnings(b, f'{ALTER} v PAUSE')
        send(c := restart(b), 't', {'ms': 2}, {'ms': 3})
        trim = {'offsets': [{'partition': 0, 'offset': 3}]}
        until(lambda: ask(b, 'POST /admin/topics/t/trim', KEY, trim).status == 200)
        warnings(b, f'{ALTER} v RESUME')
        tells(b, 'v', 'has left out', 'left out windows or records: 1')


def replace_source(b, topic, view):
    c = raw.Connection(b.kafka)
    deleted.hide(b, topic)
    assert 'was deleted' in reason(b, view)
    fill(c, topic, [])
    assert 'each SELECT' in warnings(b, f'{ALTER} {view} RESUME')[0]


def test_a_source_that_was_created_again(d):
    with broker(d) as (b, c):
        fill(c, 't', [{'n': 1}])
        create(b, 'v', 'SELECT n FROM t')
        expect(b, 'v', [{'n': 1}])

        replace_source(b, 't', 'v')
        tells(b, 'v', 'a source that was deleted', 'a new topic t.')
        restart(b)
        warnings(b, 'CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT n + 1 AS n FROM t')
        tells(b, 'v', 'a source that was deleted', 'a new topic t.')

        warnings(b, f"{ALTER} v SET (start='latest')")
        until(lambda: told(b, 'v') == ('', ''))


def miss_tombstones(b, c):
    """Returns once the view open_orders has three orders, and its query two."""

    def put(key, value):
        assert c.produce('orders', batch([(key, value, now_ms())]))[0] == 0

    def is_compacted():
        ask(b, 'POST /admin/compaction', KEY)
        return not sql(b, "SELECT _offset FROM history(orders) WHERE _key = 'a'", KEY).body['rows']

    fill(c, 'orders', [], **{'cleanup.policy': 'compact'})
    create(b, 'open_orders', OPEN_ORDERS, "'cleanup.policy'='compact'")
    for key in 'ab':
        put(key, {'state': 'open'})
    until(lambda: len(rows(b, 'open_orders')) == 2)

    warnings(b, f'{ALTER} open_orders PAUSE')
    assert options.alter(c, options.TOPIC, 'orders', {'delete.retention.ms': '0'})[0] == 0
    put('a', None)
    put('c', {'state': 'open'})
    until(is_compacted)

    assert options.alter(c, options.TOPIC, 'orders', {'delete.retention.ms': '86400000'})[0] == 0
    warnings(b, f'{ALTER} open_orders RESUME')
    tells(b, 'open_orders', 'missed tombstones', 'may keep deleted keys: orders')


@pytest.mark.skipif(setups.NAME != 'single', reason='it starts the last release on its directory')
def test_the_last_release_keeps_and_shows_the_gaps(d):
    with broker(d) as (b, c):
        miss_tombstones(b, c)
        warnings(b, f"{ALTER} open_orders SET (start='latest')")
        replace_source(b, 'orders', 'open_orders')
        assert c.produce('orders', batch([('d', {'state': 'open'}, now_ms())]))[0] == 0
        until(lambda: c.end_offset('open_orders')[1] == 4)
        assert c.produce('orders', batch([('e', {'status': 'open'}, now_ms())] * 3))[0] == 0
        tells(b, 'open_orders', 'missed tombstones', '"state" of orders')
        before = told(b, 'open_orders')
        assert 'missed tombstones' in before[0] and 'a new topic orders' in before[1]

    start = [releases.built(releases.LAST), 'start', '--data-dir', d, '--bind', '127.0.0.1', '--http-port', '0']
    with Daemon(d, *OPTIONS, command=start) as b:  # It lacks the view's dialect, and so runs nothing (V24).
        assert raw.Connection(b.kafka).produce('orders', batch([('f', {'state': 'open'}, now_ms())]))[0] == 0
        until(lambda: 'release' in str(sql(b, 'SHOW VIEWS', KEY).body), lambda: sql(b, 'SHOW VIEWS', KEY).body)

    with broker(d) as (b, c):
        warnings(b, f'{ALTER} open_orders RESUME')
        until(lambda: 'newest records lack' not in told(b, 'open_orders')[1])
        tells(b, 'open_orders', 'missed tombstones', 'a new topic orders')


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
