"""Addresses and hosts within a line, and the warnings of results that are not Elasticsearch's. test_elasticsearch.py asks the real one."""

import time

import pytest
from hits import WITH_KEY, get, produce

from lib import Daemon, raw

LINES = [
    'login from 192.0.2.7 failed',
    'open Mail.Example.com:443 by proxy',
    'from 192.0.2.77, and 192-0-2-7',
    "can't pay 1,000.50 to café.fr. GEÇERSİZ",
    'all is well',
]
SEARCHES = [
    ({'term': {'message': '192.0.2.7'}}, [0], []),
    ({'terms': {'message': ['192.0.2.77', 'mail.example.com']}}, [1, 2], []),
    ({'prefix': {'message': '192.0.2.'}}, [0, 2], []),
    ({'wildcard': {'message': 'mail.*.com'}}, [1], []),
    ({'query_string': {'query': 'message:*.example.com'}}, [1], []),
    ({'range': {'message': {'gte': 'mail.a', 'lte': 'mail.z'}}}, [1], []),
    ({'bool': {'must_not': {'term': {'message': '192.0.2.7'}}}}, [1, 2, 3, 4], []),
    *(({'term': {'message': word}}, [3], []) for word in ("can't", '1,000.50', 'café.fr', 'geçersiz')),
    *(({'term': {'message': word}}, [], []) for word in ('example.com', 'mail.example.com:443', '0.2.7')),
    ({'term': {'message.keyword': '192.0.2.7'}}, [], []),
    ({'match': {'message': 'login mail.example.com'}}, [0, 1], []),
    ({'term': {'n': 2}}, [2], []),
    ({'match': {'message': 'example'}}, [1], ['words']),
    ({'match': {'message': '192.0.2.7'}}, [0, 2], ['words']),
    ({'match': {'message': 'well-known'}}, [], ['words']),
    ({'bool': {'must_not': {'term': {'message': 'example'}}}}, [0, 2, 3, 4], ['words']),
    ({'term': {'message': 'all is well'}}, [4], ['whole_values']),
]


@pytest.fixture
def b(d):
    with Daemon(d, *WITH_KEY) as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic('logs') == 0
        produce(c, 'logs', [(int(time.time() * 1000), None, {'n': n, 'message': m}) for n, m in enumerate(LINES)])
        yield broker


def test_hits_and_warnings(b):
    for query, numbers, types in SEARCHES:
        response = get(b, '/_documents/logs/_search', {'query': query, 'sort': 'n'})
        assert [hit['_source']['n'] for hit in response['hits']['hits']] == numbers, query
        assert [w['type'] for w in response['_chronik'].get('warnings', [])] == types, query


def test_records_are_found_and_highlighted(b):
    body = {'query': {'term': {'message': '192.0.2.7'}}, 'highlight': {'fields': {'message': {}}}}
    (hit,) = get(b, '/logs/_search', body)['hits']['hits']
    assert hit['highlight'] == {'message': ['login from <em>192.0.2.7</em> failed']}
