"""The known issues of SQL, views and search. Each test asserts the right behaviour."""

import re
import time
from pathlib import Path

import pytest

from lib import Daemon, raw, until, views
from lib.asking import ENDLESS, batch, command, fill, sql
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


@known('all views of a node share one thread')
def test_a_slow_view_does_not_delay_others(b):
    c = raw.Connection(b.kafka)
    for topic in 'a', 'b':
        fill(c, topic, [])
    views.create(b, 'slow', f'SELECT n FROM a WHERE EXISTS ({ENDLESS} SELECT 1 FROM c WHERE i + a.n < 0)')
    views.create(b, 'quick', 'SELECT n FROM b')
    views.send(c, 'b', {'n': 0})
    until(lambda: views.rows(b, 'quick'))

    views.send(c, 'a', {'n': 1})
    for n in range(1, 20):  # The first ones may overtake the slow run.
        views.send(c, 'b', {'n': n})
        deadline = time.monotonic() + 3
        while len(views.rows(b, 'quick')) <= n and time.monotonic() < deadline:
            time.sleep(0.05)
        assert len(views.rows(b, 'quick')) > n


@pytest.mark.skipif(not Path('/proc/self/status').exists(), reason='needs /proc')
@known('views are outside the memory budget')
def test_a_view_stays_within_the_memory_budget(d):
    with Daemon(d, *WITH_KEY, '--memory-bytes', '64MiB') as b:
        c = raw.Connection(b.kafka)
        fill(c, 't', [])
        commonest = 'mode() WITHIN GROUP (ORDER BY repeat(word, 100000))'  # keeps 100 kB for each record
        views.create(b, 'v', f"SELECT {commonest} AS x FROM tumble(t, _timestamp, '1s') GROUP BY window_start")
        c.produce('t', batch([(None, {'word': 'a'}, views.now_ms())] * 1000))
        until(lambda: any(views.shown(b, 'v')[column] for column in ('window_end', 'reason')))

        peak_kib = int(re.search(r'VmHWM:\s*(\d+)', Path(f'/proc/{b.process.pid}/status').read_text('utf-8'))[1])
        assert peak_kib <= 64 * 1024


@known('in a view, latest() works on each partition alone')
def test_latest_in_a_view_has_a_moved_key_once(b):
    c, now = raw.Connection(b.kafka), views.now_ms()
    fill(c, 'orders', [('k', {'state': 'open'}, now - 1), ('k', {'state': 'paid'}, now)], partitions=2, size=1)
    fill(c, 'visits', [{'id': 'k'}])
    views.create(b, 'v', 'SELECT o.state FROM visits s JOIN latest(orders) o ON o._key = s.id')
    assert until(lambda: views.rows(b, 'v')) == [{'state': 'paid'}]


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
