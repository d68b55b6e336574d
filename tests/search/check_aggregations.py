"""Aggregations of searches, against the same counts made here. Ends with `N passed, M failed`."""

import collections
import datetime
import json
import random

from lib import Daemon, raw, web

HOUR = 3600000
START = int(datetime.datetime(2026, 1, 30, tzinfo=datetime.UTC).timestamp() * 1000)


def ask(broker, aggs, query=None, topic='orders'):
    status, answer = web.ask(
        broker, f'POST /{topic}/_search', body={'size': 0, 'aggs': aggs, **({'query': query} if query else {})}
    )
    return answer['aggregations'] if status == 200 else answer['error']['reason']


def fill(broker):
    rng, orders = random.Random(5), []
    c = raw.Connection(broker.kafka)
    c.create_topic('orders')
    for _ in range(40):
        some = [
            {
                'shop': rng.choice(['berlin', 'paris', 'a "b"', 'ü']),
                'cents': rng.choice([rng.randrange(5000), 12.5, -3, 1e3]),
                'made': START + rng.randrange(40 * 24 * HOUR),
                'tags': rng.sample(['new', 'old', 'red'], rng.randrange(4)),
            }
            for _ in range(25)
        ]
        orders += some
        c.produce('orders', raw.batch([json.dumps(o).encode() for o in some]))
    c.produce('orders', raw.batch([b'no JSON', b'{"shop":"berlin",', b'{}']))
    c.close()
    return orders


def terms(counts, size=10):
    rows = sorted(counts.items(), key=lambda x: (-x[1], x[0].encode()))
    return {
        'doc_count_error_upper_bound': 0,
        'sum_other_doc_count': sum(n for _, n in rows[size:]),
        'buckets': [{'key': k, 'doc_count': n} for k, n in rows[:size]],
    }


def test_against_a_count_of_our_own(directory):
    with Daemon(f'{directory}/data') as b:
        orders = fill(b)
        cents = [o['cents'] for o in orders]
        got = ask(
            b,
            {
                'shops': {'terms': {'field': 'shop'}},
                'tags': {'terms': {'field': 'value.tags', 'size': 2}},
                'money': {'stats': {'field': 'cents'}},
                'kinds': {'cardinality': {'field': 'cents'}},
                'n': {'value_count': {'field': 'tags'}},
                'none': {'avg': {'field': 'nothing'}},
            },
        )
        assert got['shops'] == terms(collections.Counter(o['shop'] for o in orders)), got
        assert got['tags'] == terms(collections.Counter(t for o in orders for t in o['tags']), 2), got
        money = got['money']
        assert (money['count'], money['min'], money['max']) == (len(cents), min(cents), max(cents)) and abs(
            money['sum'] - sum(cents)
        ) < 1e-6, got
        assert got['kinds'] == {'value': len(set(cents))} and got['n'] == {
            'value': sum(len(o['tags']) for o in orders)
        }, got
        assert got['none'] == {'value': None}, got

        for interval, step in ('1h', HOUR), ('12h', 12 * HOUR), ('7d', 7 * 24 * HOUR):
            made = collections.Counter(o['made'] // step * step for o in orders)
            rows = ask(b, {'x': {'date_histogram': {'field': 'made', 'fixed_interval': interval}}})['x']['buckets']
            assert [(r['key'], r['doc_count']) for r in rows] == [
                (k, made[k]) for k in range(min(made), max(made) + 1, step)
            ], interval
        months = ask(b, {'x': {'date_histogram': {'field': 'made', 'calendar_interval': 'month'}}})['x']['buckets']
        assert [r['key_as_string'] for r in months] == [f'2026-0{m}-01T00:00:00.000Z' for m in (1, 2, 3)], months
        rows = ask(
            b,
            {
                'x': {
                    'histogram': {'field': 'cents', 'interval': 1000, 'min_doc_count': 1},
                    'aggs': {'s': {'terms': {'field': 'shop', 'order': {'_key': 'desc'}}}},
                }
            },
        )
        found = collections.Counter(int(c // 1000 * 1000) for c in cents)
        assert {r['key']: r['doc_count'] for r in rows['x']['buckets']} == found, rows
        for r in rows['x']['buckets']:
            keys = [s['key'] for s in r['s']['buckets']]
            assert (
                keys == sorted(keys, reverse=True) and sum(s['doc_count'] for s in r['s']['buckets']) == r['doc_count']
            ), r
        got = ask(
            b,
            {
                'r': {
                    'range': {
                        'field': 'cents',
                        'ranges': [{'to': 0}, {'from': 0, 'to': 100.5, 'key': 'small'}, {'from': 100.5}],
                    }
                },
                'f': {'filter': {'term': {'shop.keyword': 'paris'}}, 'aggs': {'m': {'max': {'field': 'cents'}}}},
            },
            {'match': {'tags': 'red'}},
        )
        red = [o for o in orders if 'red' in o['tags']]
        assert [(r['key'], r['doc_count']) for r in got['r']['buckets']] == [
            ('*-0', sum(o['cents'] < 0 for o in red)),
            ('small', sum(0 <= o['cents'] < 100.5 for o in red)),
            ('100.5-*', sum(o['cents'] >= 100.5 for o in red)),
        ], got
        paris = [o['cents'] for o in red if o['shop'] == 'paris']
        assert got['f'] == {'doc_count': len(paris), 'm': {'value': max(paris)}}, got
        assert [r['key'] for r in ask(b, {'p': {'terms': {'field': 'partition'}}})['p']['buckets']] == [0]


def test_documents_have_times_and_addresses(directory):
    events = [
        ('2017-02-06T13:00:00+02:00', '10.0.0.100'),
        ('2017-02-06T12:00:00Z', '10.0.0.5'),
        ('2017-02-06T23:30:00Z', '2001:db8::1'),
    ]
    key = {'X-API-Key': 'a-key-for-this-test'}
    with Daemon(f'{directory}/data', '--admin-api-key', key['X-API-Key']) as b:
        assert (
            web.ask(
                b,
                'PUT /_documents/events',
                key,
                body={'mappings': {'properties': {'ip': {'type': 'ip'}, 'at': {'type': 'date'}}}},
            )[0]
            == 200
        )
        for n, (at, ip) in enumerate(events):
            assert web.ask(b, f'PUT /_documents/events/_doc/e{n}', key, body={'n': n, 'at': at, 'ip': ip})[0] == 201

        def hits(path, **body):
            return web.ask(b, f'POST {path}/events/_search', key, body)[1]['hits']['hits']

        page = hits('/_documents', sort='at', size=1)
        assert page[0]['sort'][0] == 1486378800000 and hits('', sort='at')[0]['sort'][0] == events[0][0], page
        assert [h['_id'] for h in hits('/_documents', sort='at', search_after=page[0]['sort'])] == ['e1', 'e2']
        assert [h['_id'] for h in hits('/_documents', sort='ip', query={'term': {'ip': '10.0.0.0/8'}})] == ['e1', 'e0']
        aggs = {
            'n': {'terms': {'field': 'n'}},
            'days': {'date_histogram': {'field': 'at', 'calendar_interval': 'day', 'time_zone': '+01:00'}},
        }
        for topic, first, day in (
            ('_documents/events', 0, '2017-02-06T00:00:00.000+01:00'),
            ('events', '0', '2017-02-05T23:00:00.000Z'),
        ):
            got = web.ask(b, f'POST /{topic}/_search', key, {'aggs': aggs})[1]['aggregations']
            assert (got['n']['buckets'][0]['key'], got['days']['buckets'][0]['key_as_string']) == (first, day), got


def test_what_is_not_offered_is_named(directory):
    with Daemon(f'{directory}/data') as b:
        c = raw.Connection(b.kafka)
        c.create_topic('orders')
        for n in 0, 35000:
            assert c.produce('orders', raw.batch([b'{"id":%d}' % i for i in range(n, n + 35000)])) == (0, n)
        c.close()
        for aggs, said in (
            ({'x': {'geohash_grid': {'field': 'a'}}}, 'geohash_grid'),
            ({'x': {'terms': {}}}, 'no field'),
            ({'x': {'terms': {'field': 'a', 'script': 1}}}, 'script'),
            ({'x': {'date_histogram': {'field': 'a'}}}, 'interval'),
            ({'x': {'date_histogram': {'field': 'a', 'fixed_interval': '1M'}}}, '1M'),
            ({'x': {'avg': {'field': 'a'}, 'aggs': {}}}, 'no buckets'),
            ([], 'object'),
            ({'x': 3}, 'kind'),
            ({'x': {'terms': {'field': 'a', 'size': 0}}}, 'size'),
            ({'x': {'histogram': {'field': 'id', 'interval': 1}}}, '65536 buckets'),
        ):
            answer = ask(b, aggs)
            assert isinstance(answer, str) and said in answer, (aggs, answer)
        assert ask(b, {}) == {}
        many = ask(b, {'t': {'terms': {'field': 'id'}}, 'c': {'cardinality': {'field': 'id'}}})
        assert many['t']['doc_count_error_upper_bound'] >= 1 and many['t']['sum_other_doc_count'] == 69990, many
        assert abs(many['c']['value'] - 70000) < 1400, many
        assert (
            ask(b, {'x': {'date_histogram': {'field': 'timestamp', 'fixed_interval': '1d'}}})['x']['buckets'][0][
                'doc_count'
            ]
            == 70000
        )
