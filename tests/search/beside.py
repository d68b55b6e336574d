"""Gives Elasticsearch and a broker the same documents, and compares their answers."""

import collections
import json
import math

import corpus
import differences
from hits import produce

from lib import raw, until

FIRST_MS = 1_700_000_000_000


def texts_of(types):
    return [field for field, kind in types.items() if kind == 'text']


def mapping(types):
    """As Elasticsearch would choose it, but for addresses and doubles, and for keywords of any length."""
    fields = {
        field: {'type': kind, **({'fields': {'keyword': {'type': 'keyword'}}} if kind == 'text' else {})}
        for field, kind in types.items()
    }
    return {
        '_source': {'excludes': [differences.SPLIT + '*']},
        'properties': {**fields, **{differences.SPLIT + f: {'type': 'text'} for f in texts_of(types)}},
    }


def with_words(document, types):
    return {
        **document,
        **{
            differences.SPLIT + field: list(map(differences.split, corpus.values(document, field)))
            for field in texts_of(types)
        },
    }


def fill_index(es, name, documents, types):
    assert es.ask(f'PUT /{name}', {'settings': {'number_of_replicas': 0}, 'mappings': mapping(types)})[0] == 200
    lines = ''.join('{"index":{}}\n' + json.dumps(with_words(d, types)) + '\n' for d in documents)
    status, answer = es.ask(f'POST /{name}/_bulk?refresh=true', lines.encode())
    assert status == 200 and not answer['errors'], [item for item in answer['items'] if 'error' in item['index']][:3]


def fill_topic(broker, name, documents, options=()):
    c = raw.Connection(broker.kafka)
    assert c.create_topic(name, 3, -1, [('retention.ms', '-1'), *options]) == 0
    for at in range(0, len(documents), 100):
        produce(
            c,
            name,
            [(FIRST_MS + d['n'], None, json.dumps(d, ensure_ascii=False).encode()) for d in documents[at : at + 100]],
            at // 100 % 3,
        )


def wait_for_index(port, name):
    until(
        lambda: 'unindexed_records' not in port.ask(f'GET /{name}/_count?q=n:1')[1]['_chronik'],
        f'{name} gets no index',
        300,
    )


def without_empty_meta(value):
    return json.loads(json.dumps(value), object_hook=lambda o: {k: v for k, v in o.items() if (k, v) != ('meta', {})})


def essence(body, answer):
    """The total, the documents and the buckets."""
    numbers = [hit['_source']['n'] for hit in answer['hits']['hits']]
    return {
        'total': answer['hits'].get('total'),
        'hits': numbers if 'sort' in body else sorted(numbers),
        'aggregations': without_empty_meta(answer.get('aggregations')),
    }


def difference(theirs, ours, path=''):
    """The first place in which two answers differ, or None. Sums of doubles depend on the order of their terms."""
    if isinstance(theirs, dict) and isinstance(ours, dict):
        pairs = [(name, theirs.get(name, 'nothing'), ours.get(name, 'nothing')) for name in {**theirs, **ours}]
    elif isinstance(theirs, list) and isinstance(ours, list):
        pairs = [*zip(range(len(theirs)), theirs, ours), ('length', len(theirs), len(ours))]
    elif (
        theirs == ours
        or float in (type(theirs), type(ours))
        and {type(theirs), type(ours)} <= {int, float}
        and math.isclose(theirs, ours, abs_tol=1e-6)
    ):
        return None
    else:
        return f'{path}: Elasticsearch has {theirs!r:.100}, Chronik {ours!r:.100}'
    return next(filter(None, (difference(a, b, f'{path}/{name}') for name, a, b in pairs)), None)


class Judge:
    """Compares a broker's answers with Elasticsearch's, and counts the outcomes."""

    def __init__(self, es):
        self.es, self.known, self.outcomes, self.wrong = es, {}, collections.Counter(), []

    def theirs(self, index, body):
        """None: Elasticsearch refuses the search."""
        key = index, json.dumps(body)
        if key not in self.known:
            status, answer = self.es.ask(f'POST /{index}/_search', body)
            self.known[key] = essence(body, answer) if status == 200 else None
        return self.known[key]

    def outcome(self, port, topic, index, body):
        if not self.theirs(index, body):
            return 'refused by Elasticsearch', None
        status, answer = port.ask(f'POST /{topic}/_search?timeout=2m', body)
        if status != 200:
            return 'wrong', f'refused: {answer["error"]["reason"]}'
        ours = essence(body, answer)
        rows, place = differences.warned_rows(answer), difference(self.theirs(index, body), ours)
        rewrites = [rewrite for row, rewrite in differences.REWRITES.items() if row in rows]
        if not place:
            return 'same, with a needless warning' if rewrites else 'same', None

        for rewrite in rewrites:
            body = rewrite(body, texts_of(corpus.TYPES[index]))
        theirs = self.theirs(index, body)
        place = difference(differences.as_chronik_writes(theirs) if 'Empty results' in rows else theirs, ours)
        return ('wrong', f'{place}; warnings: {rows}') if place else ('as its warning says', None)

    def compare(self, port, topic, index, body):
        outcome, place = self.outcome(port, topic, index, body)
        self.outcomes[outcome] += 1
        if place:
            self.wrong.append(f'{topic} {json.dumps(body, ensure_ascii=False)}\n    {place}')
