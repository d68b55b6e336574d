"""A topic with a search index."""

import json
import pathlib

from stored_client import http
from stored_records import FOREVER, alter, send
from stored_site import WRITTEN_MS

from lib import options, until
from lib.scheduled import Job

SINCE = '0.1.0'
LINES = 6
PADDING_BATCHES = 32  # 0.1.0 indexes a partition only once it has 4 MiB. Later releases wait for a minute
MATCHES = {'declined': 2, 'level:error': 3, 'user.id:4': 1, 'decl*': 2, 'nowhere': 0}  # in each turn


def create(site):
    site.client.create('logs', options=FOREVER)


def add(site, turn):
    lines = [
        {'level': 'error' if n % 2 else 'info', 'text': 'card paid' if n % 3 else 'card declined', 'user': {'id': n}}
        for n in range(LINES)
    ]
    send(site, 'logs', [Job(WRITTEN_MS + turn * LINES + n, json.dumps(line).encode()) for n, line in enumerate(lines)])
    if turn == 0:
        for _ in range(PADDING_BATCHES if site.release == '0.1.0' else 0):
            site.client.append('logs', [Job(WRITTEN_MS, b'padding' + b' ' * 150000)])
        alter(site, options.TOPIC, 'logs', {'searchable': 'true'})

    found = observe(site)['search']
    assert {query: found[query]['count'] for query in MATCHES} == {q: n * (turn + 1) for q, n in MATCHES.items()}


def check_packed(site):
    until(lambda: any(pathlib.Path(site.folder).glob('*data/index/*.split')), 'nothing is indexed')


def search(site, query):
    def whole():
        response = http(site, f'GET /logs/_search?q={query}&size=100')
        return not response['_shards']['failed'] and not response['timed_out'] and response['hits']

    hits = until(whole, 'a search lacks partitions')
    return {'count': hits['total']['value'], 'hits': [hit['_id'] for hit in hits['hits']]}


def observe(site):
    return {'search': {query: search(site, query) for query in MATCHES}}
