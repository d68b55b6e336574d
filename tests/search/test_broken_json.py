"""An aggregation that lacks the fields of broken JSON reports a failed shard, with an index and without."""

import random

import pytest

from lib import Daemon, asking, raw, releases, until
from lib.secured import ask
from lib.views import KEY, WITH_KEY

BROKEN = [
    b'{"amount": 100, "level": "error", "note": "cut of',
    b'{"amount": 100, "lev',
    b'{\n  "level": "error", "amount": 100, "user": {"id": 1}\n',
    b'{"level": "error", "amount": 100, "share": NaN}',
]
TEXTS = [b'a line of text', b'{main} has an error', b'[error] no JSON']
QUERIES = [{'match_all': {}}, {'term': {'level': 'error'}}]


def fill(b, topic, odd, count=3, pad=0, **configs):
    rng, c = random.Random(1), raw.Connection(b.kafka)
    sound = [{'level': 'error', 'amount': 1, 'pad': rng.randbytes(pad).hex()} for _ in range(count)]
    asking.fill(c, topic, sound[:1] + odd + sound[1:], **configs)
    c.close()


def total(b, topic, query, field='amount'):
    """Returns the sum, the reasons of the failed shards, and whether the index took part."""
    body = {'size': 0, 'query': query, 'aggs': {'a': {'sum': {'field': field}}}}
    answer = ask(b, f'POST /{topic}/_search', KEY, body).body
    failures = [it['reason']['reason'] for it in answer['_shards'].get('failures', [])]
    return answer['aggregations']['a']['value'], failures, 'counted_by_index' in answer['_chronik']


def is_reported(b, topic, count):
    """Returns whether the index took part."""
    results = [total(b, topic, query) for query in QUERIES]
    for value, failures, _ in results:
        assert value == count and len(failures) == 1 and 'broken JSON' in failures[0], (topic, value, failures)
    return all(by_index for _, _, by_index in results)


@pytest.mark.parametrize('record', BROKEN)
def test_a_scan_reports_it(d, record):
    with Daemon(d, *WITH_KEY) as b:
        fill(b, 't', [record])
        assert not is_reported(b, 't', 3)
        assert total(b, 't', QUERIES[0], 'offset')[:2] == (6, [])


def test_lines_of_text_fail_nothing(d):
    with Daemon(d, *WITH_KEY) as b:
        fill(b, 't', TEXTS)
        assert [total(b, 't', query)[:2] for query in QUERIES] == [(3, [])] * 2


def test_an_index_reports_it(d):
    with Daemon(d, *WITH_KEY) as b:  # Less than 4 MiB would wait a minute for the indexer.
        fill(b, 't', BROKEN[1:2], 3000, 1000, searchable='true')
        until(lambda: is_reported(b, 't', 3000))


def test_an_index_of_the_last_release_does_not_hide_it(d):
    command = [releases.built(releases.LAST), 'start', '-d', d, '--bind=127.0.0.1', '--http-port=0']
    with Daemon(d, *WITH_KEY, command=command) as b:
        fill(b, 't', BROKEN[:1], 3000, 1000, searchable='true')
        until(lambda: total(b, 't', QUERIES[0])[2])
        assert b.stop() == 0

    with Daemon(d, *WITH_KEY) as b:
        until(lambda: is_reported(b, 't', 3000))
