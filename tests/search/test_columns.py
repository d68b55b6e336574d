"""A topic with an index and one without give the same aggregations and sorted pages. Ends with `N passed, M failed`."""

import json

from lib import Daemon, raw, until
from lib.logs import WORDS, records, search

RECORDS, BATCH = 36000, 500
OVER_TIME = {'date_histogram': {'field': 'time', 'fixed_interval': '20s'}, 'aggs': {'s': {'stats': {'field': 'price'}}}}
BODIES = (
    {'sort': {'status': 'desc'}, 'aggs': {'h': {'terms': {'field': 'host', 'size': 500}, 'aggs': {'t': OVER_TIME}}}},
    {
        'sort': [{'level': 'asc'}, {'price': 'desc'}],
        'query': {'range': {'duration_ms': {'gte': 800}}},
        'aggs': {'t': OVER_TIME},
    },
    {
        'sort': {'time': 'asc'},
        'query': {'match': {'message': WORDS[0]}},
        'aggs': {
            'p': {'percentiles': {'field': 'user'}},
            'c': {'cardinality': {'field': 'user'}},
            'e': {'extended_stats': {'field': 'price'}},
        },
    },
    {
        'sort': {'price': 'asc'},
        'aggs': {
            'f': {
                'filters': {
                    'filters': {q: {'query_string': {'query': q}} for q in ('*', f'{WORDS[1]} AND status:>300')}
                },
                'aggs': {
                    'l': {
                        'terms': {'field': 'level', 'order': {'m': 'desc'}},
                        'aggs': {'m': {'avg': {'field': 'price'}}},
                    }
                },
            }
        },
    },
)


def fill(broker):
    values = [json.dumps({**r, 'price': r['user'] % 3000 / 100}).encode() for r in records(RECORDS)]
    c = raw.Connection(broker.kafka)
    assert c.create_topic('indexed', configs=[('searchable', 'true')]) == 0 and c.create_topic('plain') == 0
    for at in range(0, RECORDS, BATCH):
        batch = raw.batch(values[at : at + BATCH])
        assert c.produce('indexed', batch) == (0, at) and c.produce('plain', batch) == (0, at)
    c.close()


def two_pages(broker, topic, body):
    """The answers' content, and the share of the matches that the index counted."""
    first = search(broker.addresses['http'], topic, {**body, 'timeout': '50s'})
    second = search(
        broker.addresses['http'],
        topic,
        {**body, 'timeout': '50s', 'aggs': {}, 'search_after': first['hits']['hits'][-1]['sort']},
    )
    hits = [(hit['_id'], hit['sort'][:-1]) for page in (first, second) for hit in page['hits']['hits']]
    total = first['hits']['total']['value']
    return (total, hits, first['aggregations']), first['_chronik'].get('counted_by_index', 0) / total


def test_columns_answer_as_the_scan_does(directory):
    with Daemon(f'{directory}/data') as b:
        fill(b)
        count = {'size': 0, 'track_total_hits': True, 'query': {'exists': {'field': 'price'}}}
        until(
            lambda: search(b.addresses['http'], 'indexed', count)['_chronik'].get('counted_by_index', 0) > RECORDS / 2,
            'the topic gets no index',
        )
        for body in BODIES:
            (by_index, share), (by_scan, _) = two_pages(b, 'indexed', body), two_pages(b, 'plain', body)
            assert by_index == by_scan and share > 0.4, (body, share)
