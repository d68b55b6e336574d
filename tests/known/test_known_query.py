"""The known issues of SQL, views and search. Each test asserts the right behaviour."""

from pathlib import Path

import pytest

from lib import Daemon, raw, until, views
from lib.asking import command, fill, sql
from lib.known import known, soon
from lib.secured import ask
from lib.views import KEY, WITH_KEY


@pytest.fixture
def b(d):
    with Daemon(d, *WITH_KEY) as broker:
        yield broker


@known('a computed decimal has no scale')
def test_a_computed_decimal_keeps_its_zeros(b):
    fill(raw.Connection(b.kafka), 't', [{'price': 36.35}])
    result = command(b, '--csv', '--dialect', 'postgres', *WITH_KEY, 'SELECT price * 2 AS x FROM t')
    result.check_returncode()
    assert result.stdout.split() == ['x', '72.70'] or result.stderr


@known('only a strict statement carries the digits through a group')
@pytest.mark.parametrize('query', ['SELECT p FROM t GROUP BY p', 'SELECT p FROM (SELECT DISTINCT p FROM t) x'])
def test_a_grouped_field_keeps_its_zeros(b, query):
    fill(raw.Connection(b.kafka), 't', [b'{"p":10.50}'])
    result = command(b, '--csv', '--dialect', 'postgres', *WITH_KEY, query)
    result.check_returncode()
    assert result.stdout.split() == ['p', '10.50'] or result.stderr


@known('nothing estimates how many rows share a key')
def test_the_order_of_joins_does_not_matter(b):
    """The poor order has 1,500 times as many intermediate rows."""

    def best_ms(joins):
        return min(sql(b, f'SELECT count(*) FROM t a {joins}', KEY).body['execution_time_ms'] for _ in range(3))

    fill(raw.Connection(b.kafka), 't', [{'id': n, 'kind': 0} for n in range(1500)])
    good = best_ms('JOIN t c ON c.id = a.id JOIN t b ON a.kind = b.kind AND c.id + 1 = b.id + 1')
    poor = best_ms('JOIN t b ON a.kind = b.kind JOIN t c ON c.id = a.id AND c.id + 1 = b.id + 1')
    assert poor <= 10 * (good + 1)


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
