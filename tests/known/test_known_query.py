"""The known issues of SQL, views and search. Each test asserts the right behaviour."""

from pathlib import Path

import pytest

from lib import Daemon, raw, until, views
from lib.asking import fill
from lib.known import known, soon
from lib.secured import ask
from lib.views import KEY, WITH_KEY


@pytest.fixture
def b(d):
    with Daemon(d, *WITH_KEY) as broker:
        yield broker


@known('live documents are found in each partition alone')
def test_a_moved_key_is_one_document(b):
    now = views.now_ms()
    records = [('k', {'state': 'open'}, now - 1), ('k', {'state': 'paid'}, now)]
    fill(raw.Connection(b.kafka), 'orders', records, partitions=2, size=1, **{'cleanup.policy': 'compact'})
    assert ask(b, 'GET /_documents/orders/_count', KEY).body['count'] == 1


@known('an index counts tombstones like other records')
def test_a_tombstone_is_no_document(b):
    now = views.now_ms()
    fill(raw.Connection(b.kafka), 't', [('kept', {'n': 1}, now), ('gone', None, now)], searchable='true')
    assert ask(b, 'GET /_documents/t/_count', KEY).body['count'] == 1


@known('only memory knows that the splits have to go')
def test_unwanted_splits_leave_the_store(d):
    """The node's default turns the index off, so that no deletion can precede the stop."""

    def splits():
        return list(Path(d).glob('store/segments/t/0/index/*.index'))

    Path(d, 'store').mkdir()
    options = [f'--object-store-url=file://{d}/store', '--wal-rotation-ms=1000']
    with Daemon(f'{d}/data', *options, '--default-searchable=true') as b:
        c, records = raw.Connection(b.kafka), raw.batch([b'word'.ljust(9000)] * 100)
        fill(c, 't', [])
        for _ in range(100):  # Only large splits are uploaded.
            c.produce('t', records)
        until(splits, 'no split is uploaded')

    with Daemon(f'{d}/data', *options, '--default-searchable=false'):
        assert soon(lambda: not splits())
