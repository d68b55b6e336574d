"""A search for documents reads only the keys that are new to the node, and finds the same documents whatever happens to the log."""

import pytest

from lib import Daemon, links, until
from lib.ctl import ctl
from lib.modelled_topic import Topic
from lib.shapes import COMPACT, admin, compact_once
from lib.waiting import PATIENCE_S
from lib.web import metric

OPTIONS = '--admin-api-key', links.KEY, '--log-cleaner-backoff-ms=1d', '--transaction-state-log-num-partitions=1'
INDEXED_BYTES = 5_000_000  # so many are indexed at once
BATCHES = 100
WATCHED = [f'k{n}' for n in range(9)] + ['new', 'aborted', 'open']


def filled(b, count):
    t = Topic(b, 't')
    t.create(COMPACT)
    for first in range(0, count, count // BATCHES):
        t.write(' '.join(f'k{n}' for n in range(first, first + count // BATCHES)), padding=INDEXED_BYTES // count)

    t.alter({'searchable': 'true'})
    until(lambda: admin(b, 'GET /t/_count?q=absent')['_chronik']['bytes'] == 0, 'the topic gets no index', 200)
    return t


def check(t):
    """Compares a count and some hits with the model. Returns the number of records that were read for their keys."""
    newest = {r.key.decode(): r for r in t.visible(read_committed=True)}
    live = {key: r.value.decode() for key, r in newest.items() if r.value}
    before = metric(t.broker, 'chronik_search_keys_read_total')

    assert admin(t.broker, 'GET /_documents/t/_count')['count'] == len(live)
    hits = admin(t.broker, 'POST /_documents/t/_search', {'query': {'ids': {'values': WATCHED}}, 'size': 99})['hits']
    found = sorted((hit['_id'], hit['_source']['value']) for hit in hits['hits'])
    assert found == sorted((key, live[key]) for key in WATCHED if key in live)

    return metric(t.broker, 'chronik_search_keys_read_total') - before


def is_counted_by_the_index(t):
    return admin(t.broker, 'GET /_documents/t/_count')['_chronik']['bytes'] < INDEXED_BYTES / 10


def compact(t):
    """The first round removes replaced records, and the second tombstones."""
    for _ in range(2):
        compact_once(t.broker)
    t.expect_compaction()
    t.check_records()


@pytest.mark.parametrize('count', [1000, 60_000], ids=['map', 'filter'])
def test_documents_follow_the_log(d, count):
    with Daemon(d, *OPTIONS) as b:
        t = filled(b, count)
        assert check(t) >= count and check(t) == 0 and metric(b, 'chronik_search_key_cache_bytes') > 0

        t.write('new')
        assert check(t) == 1
        for keys in f'k{count // 2} k1', 'k0 k1 k1', '-k2 new', 'k2 -k1':
            t.write(keys)
            assert check(t) < count / 5 and check(t) == 0 and is_counted_by_the_index(t)

        # No search sees this tombstone, and the index still has its key.
        t.write('-k5 new')
        compact(t)
        assert check(t) >= count - 9 and check(t) == 0 and is_counted_by_the_index(t)

        t.write('-k6 new')
        check(t)
        compact(t)
        ctl(b.kafka, 'erase', '--admin-api-key', links.KEY, patience_s=PATIENCE_S)
        assert check(t) >= count - 9

        for commit, keys in (False, 'k3 -k4 aborted'), (True, 'k3 -k4 open'):
            t.begin(keys)
            assert check(t) == 0
            t.finish(commit)
            assert check(t) < count / 5

        t.alter({'cleanup.policy': 'compact,delete'})
        t.write('k8')
        t.trim(9)
        assert check(t) >= count - 19 and check(t) == 0


def test_a_new_topic_has_its_own_keys(d):
    with Daemon(d, *OPTIONS) as b:
        for keys in 'k0 k0 k1', 'k1 k2 k2':
            t = Topic(b, 't')
            t.create(COMPACT)
            t.write(keys)
            assert check(t) == 3
            admin(b, 'DELETE /admin/topics/t')


def test_a_partition_outgrows_its_zones_and_its_filter(d):
    with Daemon(d, *OPTIONS) as b:
        t = Topic(b, 't')
        t.create(COMPACT)
        read = 0
        for first in range(0, 100_000, 4000):
            t.write(' '.join([*(f'k{n}' for n in range(first, first + 4000)), f'k{first // 4000}']))
            read += check(t)

        assert read < 8 * t.end
