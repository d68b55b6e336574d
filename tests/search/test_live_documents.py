"""Which records are documents below /_documents, and what their searches warn of, with an index and without.

CNK_TEST_LINES sets the number of log lines."""

import json
import os
import shutil
from pathlib import Path

import pytest
from hits import KEY, WITH_KEY, get

from lib import CHRONIKD, Daemon, raw, releases, until
from lib.asking import fill
from lib.secured import ask
from lib.unpacked import unpack
from lib.views import now_ms
from lib.web import metric

LINES, BULK_LINES = int(os.environ.get('CNK_TEST_LINES', '2200000')), 20000
PAD = 'x' * 5000  # 1,000 such records are indexed at once


@pytest.fixture
def b(d):
    with Daemon(d, *WITH_KEY) as broker:
        yield broker


def search(b, topic, **body):
    response = get(b, f'/_documents/{topic}/_search?timeout=10m', {'size': 0, 'track_total_hits': True, **body})
    assert response['_shards']['failed'] == 0 and not response['timed_out'], response['_shards']
    return response


def total(b, topic, **body):
    return search(b, topic, **body)['hits']['total']['value']


def warnings(b, topic, **body):
    return [warning['type'] for warning in search(b, topic, **body)['_chronik'].get('warnings', [])]


def fill_indexed(b, topic, records, **options):
    fill(raw.Connection(b.kafka), topic, [(key, value, now_ms()) for key, value in records], **options)
    assert ask(b, f'PATCH /admin/topics/{topic}', KEY, {'config': {'searchable': 'true'}}).status == 200
    until(lambda: get(b, f'/{topic}/_count?q=absent')['_chronik']['bytes'] == 0, f'{topic} gets no index', 200)


def test_logs_without_ids_stay_searchable(b):
    lines = (
        {'@timestamp': f'2026-10-01T10:{n % 60:02}:00Z', 'message': f'disk {n} is full'} for n in range(BULK_LINES)
    )
    bulk = ''.join(f'{{"index":{{}}}}\n{json.dumps(line)}\n' for line in lines).encode()
    ids = [item['index']['_id'] for item in get(b, '/_documents/logs/_bulk', bulk)['items']]
    for _ in range(LINES // BULK_LINES - 1):
        assert not get(b, '/_documents/logs/_bulk?filter_path=errors', bulk)['errors']
    assert total(b, 'logs') == LINES

    for name in ids[7], 'own', 'own':
        assert ask(b, f'PUT /_documents/logs/_doc/{name}', KEY, {'message': 'replaced'}).status in (200, 201)
    assert ask(b, f'DELETE /_documents/logs/_doc/{ids[-1]}', KEY).status == 200

    assert total(b, 'logs', query={'match': {'message': 'disk'}}) == LINES - 2
    hits = search(b, 'logs', query={'match': {'message': 'replaced'}}, size=9)['hits']['hits']
    assert [hit['_id'] for hit in hits] == ['own', ids[7]]


def test_a_moved_key_warns_though_its_place_fits(b):
    """A single key in partition 0 fits some partitioner, so only the recorded growth shows the move."""
    fill(raw.Connection(b.kafka), 'orders', [('k', {'state': 'open'}, now_ms())], **{'cleanup.policy': 'compact'})
    assert warnings(b, 'orders') == []

    assert ask(b, 'PATCH /admin/topics/orders', KEY, {'partitions': 2}).status == 200
    until(lambda: get(b, '/orders/_count')['_shards']['successful'] == 2)
    assert warnings(b, 'orders') == ['moved_keys']


def test_a_key_is_one_document_in_each_partition(b):
    records = [('k', {'state': 'open'}, now_ms() - 1), ('k', {'state': 'paid'}, now_ms())]
    fill(raw.Connection(b.kafka), 'orders', records, partitions=2, size=1, **{'cleanup.policy': 'compact'})
    assert total(b, 'orders') == 2 and warnings(b, 'orders') == ['moved_keys']


def test_a_tombstone_is_no_document(b):
    fill(raw.Connection(b.kafka), 't', [('kept', {'n': 1}, now_ms()), ('gone', None, now_ms())], searchable='true')
    assert get(b, '/_documents/t/_count')['count'] == 1

    fill_indexed(b, 'indexed', [('kept', {'pad': PAD}), ('gone', None)] * 1000)
    assert total(b, 'indexed') == search(b, 'indexed')['_chronik']['counted_by_index'] == 1000
    assert total(b, 'indexed', query={'term': {'_key': 'gone'}}) == 0
    assert get(b, '/indexed/_count')['count'] == 2000


def test_stored_splits(d):
    """Only the splits that may hide tombstones are built again. The last release uses the new ones.

    0.1.4 has indexed both topics: `whole` has 1,000 records with PAD, and `holed` has a tombstone behind each."""

    def counts(b, topic):
        response = search(b, topic)
        return response['hits']['total']['value'], response['_chronik'].get('counted_by_index')

    def start(program):
        return Daemon(
            d, *WITH_KEY, command=[program, 'start', '--data-dir', d, '--bind', '127.0.0.1', '--http-port', '0']
        )

    unpack('splits-0.1.4.txt', d)
    files = set(Path(d, 'index').iterdir())

    with start(CHRONIKD) as b:
        until(lambda: counts(b, 'whole') == (1000, 1000))
        assert total(b, 'holed') == 1000
        until(lambda: counts(b, 'holed') == (1000, 1000), 'the split is not built again', 200)
    assert files & set(Path(d, 'index').iterdir())

    with start(releases.built(releases.LAST)) as b:
        until(lambda: get(b, '/holed/_count?q=example')['_chronik'].get('counted_by_index') == 1000)
        assert metric(b, 'chronik_search_index_damaged_total') == 0


def test_only_records_cause_warnings(b):
    values = [{'@timestamp': '2026-10-01T10:00:00Z', 'm': 'mail.example.com is down', 'to': 'mail', 'pad': PAD}] * 1000
    values[0] = {**values[0], 'm': 'mail from 192.0.2.7'}
    fill(raw.Connection(b.kafka), 'plain', [('shop', value, now_ms()) for value in [*values[:9], None]])
    fill_indexed(b, 'indexed', [('shop', value) for value in [*values, None]])

    for topic in 'plain', 'indexed':
        for field, types in ('@timestamp', []), ('timestamp', ['names_of_fields']):
            since = {'range': {field: {'gte': '2020-01-01'}}}
            assert warnings(b, topic, sort=field, size=1) == types
            assert warnings(b, topic, aggs={'a': {'max': {'field': field}}}) == types
            assert warnings(b, topic, query=since) == warnings(b, topic, query={'bool': {'must_not': since}}) == types

        for types, texts in [
            ([], ['m:down', 'to:mail', 'down', 'm:"is down"', 'NOT m:down', 'm:do*', 'm:192.0.2.7', 'm:"mail from"']),
            (['words'], ['m:mail', 'm:exa*', 'NOT m:com', 'm:"com is"', 'm:is.down']),
            (['several_fields'], ['shop']),
        ]:
            for text in texts:
                assert warnings(b, topic, query={'query_string': {'query': text}}) == types, (topic, text)


def test_splits_in_the_store_know_tombstones_and_joined_words(d):
    Path(d, 'store').mkdir()
    options = [*WITH_KEY, f'--object-store-url=file://{d}/store', '--wal-rotation-ms=1000']
    with Daemon(f'{d}/data', *options) as b:
        values = [{'m': f'{n} mail.example is down', 'pad': 4 * PAD} if n % 2 else None for n in range(9000)]
        fill(raw.Connection(b.kafka), 't', [('k', value, now_ms()) for value in values], size=50, searchable='true')
        until(lambda: list(Path(d).glob('store/segments/t/0/index/*.index')), 'no split is uploaded', 200)
    shutil.rmtree(f'{d}/data/index')

    with Daemon(f'{d}/data', *options) as b:
        until(lambda: total(b, 't') and metric(b, 'chronik_search_index_store_reads_total'))
        assert total(b, 't') == 4500
        for word, types in ('down', []), ('example', ['words']):
            assert search(b, 't', query={'match': {'m': word}})['_chronik']['counted_by_index'] > 1600
            assert warnings(b, 't', query={'match': {'m': word}}) == types


def test_unwanted_splits_leave_the_store(d):
    """The node's default turns the index off, so that no deletion can precede the stop."""

    def splits():
        return list(Path(d).glob('store/segments/t/0/index/*.index'))

    Path(d, 'store').mkdir()
    options = [*WITH_KEY, f'--object-store-url=file://{d}/store', '--wal-rotation-ms=1000']
    with Daemon(f'{d}/data', *options, '--default-searchable=true') as b:
        c, records = raw.Connection(b.kafka), raw.batch([b'word'.ljust(9000)] * 100)
        fill(c, 't', [])
        for _ in range(100):  # Only large splits are uploaded.
            c.produce('t', records)
        until(splits, 'no split is uploaded')

    with Daemon(f'{d}/data', *options, '--default-searchable=false', '--debug-store-orphan-ms=200') as b:
        until(lambda: not splits(), 'the splits stay')
        assert get(b, '/t/_count?q=word&timeout=2m')['count'] == 10000
