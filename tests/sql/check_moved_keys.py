"""Added partitions move keys. Each reader of a key's newest record is right, or warns."""

import json
import random

import pytest

from lib import Daemon, raw, until, views
from lib.asking import batch, fill, sql
from lib.secured import ask
from lib.views import KEY, WITH_KEY
from lib.waiting import check_status

KEYS = [f'order-{n}' for n in range(30)]
NOW = views.now_ms()


@pytest.fixture
def b(d):
    with Daemon(d, *WITH_KEY) as broker:
        yield broker


def send(b, request, body=None):
    response = ask(b, request, KEY, body)
    check_status(response.status, 200, response)
    return response.body


def write(b, value, ms, keys=KEYS):
    for key in keys:
        line = json.dumps({'key': key, 'value': value, 'timestamp': ms})
        send(b, 'POST /_topics/orders/records?envelope=true', line)


def create(b):
    assert raw.Connection(b.kafka).create_topic('orders', 2, -1, [('cleanup.policy', 'compact')]) == 0
    write(b, {'state': 'open'}, NOW)


def grow(b):
    send(b, 'PATCH /admin/topics/orders', {'partitions': 5})
    until(lambda: send(b, 'GET /orders/_count')['_shards']['successful'] == 5)


def select(b, query):
    body = sql(b, query, KEY).body
    return sorted(tuple(row.values()) for row in body['rows']), ' '.join(body['warnings'])


def document_warnings(b):
    return [(w['type'], w['index']) for w in send(b, 'GET /_documents/orders/_count')['_chronik'].get('warnings', [])]


def test_latest_and_documents(b):
    states = 'SELECT state, count(*) FROM latest(orders) GROUP BY state'
    create(b)
    assert select(b, states) == ([('open', 30)], '') and document_warnings(b) == []

    grow(b)
    write(b, {'state': 'paid'}, NOW + 1, KEYS[:20])
    write(b, None, NOW + 1, KEYS[20:])
    rows, warnings = select(b, states)
    assert rows == [('paid', 20)] and 'Keys of orders are in several partitions' in warnings
    assert document_warnings(b) == [('moved_keys', 'orders')]


def test_a_request_for_a_key_warns_of_a_tie(b):
    c = raw.Connection(b.kafka)
    assert c.create_topic('t', 4, -1) == 0
    for partition, ms, value, status, warns in [
        (1, NOW, {}, 200, False),
        (1, NOW, {}, 200, False),
        (2, NOW, {}, 200, True),
        (3, NOW + 1, {}, 200, False),
        (0, NOW + 1, None, 404, True),
    ]:
        assert c.produce('t', batch([('k', value, ms)]), partition)[0] == 0
        until(lambda: send(b, 'GET /t/_count')['_shards']['successful'] == 4)
        response = ask(b, 'GET /t/_doc/k', KEY)
        assert (response.status, 'same timestamp' in str(response.body.get('_chronik'))) == (status, warns)


def test_an_index_keeps_its_keys(b):
    send(b, 'PUT /orders', {'settings': {'number_of_shards': 2}})
    write(b, {'state': 'open'}, NOW, KEYS[:9])
    grow(b)
    write(b, {'state': 'paid'}, NOW + 1, KEYS[:9])
    assert send(b, 'GET /_documents/orders/_count')['count'] == 9 and document_warnings(b) == []


def test_offsets_decide_within_a_partition_and_timestamps_between_them(b):
    rng, c, newest = random.Random(1), raw.Connection(b.kafka), {}
    assert c.create_topic('t', 3, -1) == 0
    for partition in range(3):
        records = [(rng.choice(KEYS), rng.choice([{}, {}, None]), NOW + rng.randrange(4)) for _ in range(50)]
        records.append((f'before-all-moved-keys-{partition}', {}, NOW))
        assert c.produce('t', batch(records), partition)[0] == 0
        for key, last in {key: (ms, partition, n, value) for n, (key, value, ms) in enumerate(records)}.items():
            if key not in newest or last[0] > newest[key][0]:
                newest[key] = last

    live = sorted((key, partition, n) for key, (_, partition, n, value) in newest.items() if value is not None)
    query = 'SELECT _key, _partition, _offset FROM latest(t)'
    assert select(b, query)[0] == live
    assert select(b, f'{query} WHERE _partition = 1')[0] == [row for row in live if row[1] == 1]
    for key in KEYS:
        rows = [row for row in live if row[0] == key]
        assert select(b, f"{query} WHERE _key = '{key}'")[0] == rows
        assert ask(b, f'GET /t/_doc/{key}', KEY).body.get('_id') == (f'{rows[0][1]}-{rows[0][2]}' if rows else None)


def test_latest_in_a_view_has_a_moved_key_once(b):
    c = raw.Connection(b.kafka)
    fill(c, 'orders', [('k', {'state': 'open'}, NOW - 1), ('k', {'state': 'paid'}, NOW)], partitions=2, size=1)
    fill(c, 'visits', [{'id': 'k'}])
    views.create(b, 'v', 'SELECT o.state FROM visits s JOIN latest(orders) o ON o._key = s.id')
    assert until(lambda: views.rows(b, 'v')) == [{'state': 'paid'}]


def test_views_warn(b):
    def warnings_of(view):
        return ' '.join(w for w in sql(b, 'SHOW VIEWS', KEY).body['warnings'] if view in w)

    create(b)
    views.create(b, 'caught_up', 'SELECT _key, state FROM orders')
    until(lambda: len(views.rows(b, 'caught_up')) == 30)
    grow(b)
    write(b, {'state': 'paid'}, NOW + 1)

    views.create(b, 'copied', 'SELECT _key, state FROM orders')
    views.create(b, 'filtered', "SELECT _key, state FROM orders WHERE state = 'open'", "'cleanup.policy'='compact'")
    views.create(b, 'joined', 'SELECT l.state FROM orders o JOIN latest(orders) l ON l._key = o._key')
    for view, words in ('copied', 'last row'), ('filtered', 'last row'), ('joined', 'by timestamp'):
        until(lambda: words in warnings_of(view), f'{view} does not warn')

    until(lambda: len(views.rows(b, 'caught_up')) == 60)
    # A run's warning stays. Only that of a coordinator which is still loading goes away.
    until(lambda: warnings_of('caught_up') == '', lambda: warnings_of('caught_up'))
