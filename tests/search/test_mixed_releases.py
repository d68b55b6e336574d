"""This build and the last release serve each other's subqueries in one cluster."""

import contextlib
import json

from lib import NODES, Cluster, raw, releases, until
from lib.leaders import at_leader, create
from lib.members import KEY, http_port, metric
from lib.web import ask

OLD_NODE, PARTITIONS = 3, 12
MAX = {'aggs': {'a': {'max': {'field': 'n'}}}}
SEARCHES = [
    ('t/_search', {'size': 50}),
    ('t/_search?q=mail', {'size': 50}),
    ('t/_search', {'sort': 'n', 'size': 3}),
    ('t/_search', {'size': 0, **MAX}),
    ('t/_search?q=*.com', {'size': 0, **MAX}),
    ('t/_count?q=mail', None),
    ('t/_count?q=*.com', None),
    ('_documents/t/_search?q=mail', {'size': 0, **MAX}),
    ('_documents/t/_count?q=mail', None),
    ('_documents/t/_doc/absent', None),
    ('t/_field_caps?fields=*', None),
]


class Mixed(Cluster):
    def command(self, node, *more):
        argv, env = super().command(node, *more)
        return [releases.built(releases.LAST) if node == OLD_NODE else argv[0], *argv[1:]], env


def search(cluster, node, path, body):
    """Returns the response, with its warnings but without its costs."""
    found = ask(f'127.0.0.1:{http_port(cluster, node)}', f'GET /{path}', {'X-API-Key': KEY[1]}, body)[1]
    assert 'error' not in found, found
    return found | {'took': None, '_chronik': found.get('_chronik', {}).get('warnings')}


def test_each_kind_of_search_is_served(d):
    def scanned():
        return [metric(cluster, node, 'chronik_search_bytes_total') for node in NODES]

    with contextlib.closing(Mixed(d, False, KEY)) as cluster:
        cluster.start_all()
        create(cluster, 't', PARTITIONS, 1)
        for p in range(PARTITIONS):
            values = [json.dumps({'n': n, 'to': 'mail example.com'}).encode() for n in (p, None)]
            batch = raw.batch(values, key=b'%d' % p)
            assert at_leader(cluster, 't', p, lambda c, p=p, batch=batch: c.produce('t', batch, p))[0] == 0

        for path, body in SEARCHES:
            responses = []
            for node in 1, OLD_NODE:
                before = scanned()
                responses.append(search(cluster, node, path, body))
                until(lambda before=before: all(map(float.__lt__, before, scanned())), f'a node refuses {path}', 10)
            assert responses[0] == responses[1], path

        for p in range(PARTITIONS):  # Each release tells of the values that it cannot count.
            body = {'size': 0, 'query': {'term': {'_partition': p}}, 'aggs': {'a': {'sum': {'field': 'to'}}}}
            status, found = ask(f'127.0.0.1:{http_port(cluster, 1)}', 'GET /t/_search', {'X-API-Key': KEY[1]}, body)
            assert status == 400 and "the field 'to'" in found['error']['reason']
