"""client.py KEY URL...: as Client.java, with Elasticsearch's client for Python."""

import json
import sys
import warnings

from elasticsearch import Elasticsearch, helpers

warnings.simplefilter('ignore')
PAYMENT = {'match': {'title': 'payment'}}
CALLS = {
    'ping': lambda c: c.ping(),
    'search': lambda c: c.search(
        index='typed',
        query=PAYMENT,
        sort='n',
        size=3,
        from_=2,
        _source=['n', 'title'],
        filter_path=['hits.total', 'hits.hits._source'],
    ),
    'words': lambda c: c.search(
        index='typed', q='payment', df='title', rest_total_hits_as_int=True, track_total_hits=True, request_cache=False
    )['hits']['total'],
    'typed keys': lambda c: c.search(
        index='typed', size=0, aggs={'a': {'terms': {'field': 'count', 'size': 2}}}, typed_keys=True
    )['aggregations'],
    'count': lambda c: c.count(index=['typed', 'none'], body={'query': PAYMENT}, ignore_unavailable=True)['count'],
    'msearch': lambda c: c.msearch(
        body=[{'index': 'typed'}, {'query': PAYMENT}, {}, {}],
        index='logs',
        rest_total_hits_as_int=True,
        filter_path='responses.hits.total',
    ),
    'create': lambda c: c.indices.create(index='films', mappings={'properties': {'from': {'type': 'ip'}}}),
    'bulk': lambda c: helpers.bulk(
        c, [{'_index': 'films', '_id': name, 'title': name} for name in ('Alien', 'Brazil')], refresh=True
    ),
    'get': lambda c: c.get(index='films', id='Alien', realtime=True, filter_path=['_id', '_type', 'found', '_source']),
    'missing': lambda c: c.get(index='films', id='Casablanca', ignore=404),
    'delete': lambda c: c.indices.delete(index='films')['acknowledged'],
}

for server, url in enumerate(sys.argv[2:]):
    client = Elasticsearch(url, headers={'X-API-Key': sys.argv[1]}, timeout=120)
    for name, call in CALLS.items():
        print(server, name, json.dumps(call(client)), sep='\t')
