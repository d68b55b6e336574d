"""Views that drop late records, run for long, or need much memory."""

import re
import struct
from pathlib import Path

import pytest

from lib import CHRONIKD, Daemon, raw, until, views
from lib.asking import ENDLESS, batch, fill, need_sql, sql
from lib.unpacked import unpack
from lib.views import KEY, WITH_KEY

OPTIONS = *WITH_KEY, '--offsets-topic-num-partitions', '1'
SMALL = *OPTIONS, '--memory-bytes', '64MiB'
NEEDS_PROC = pytest.mark.skipif(not Path('/proc/self/status').exists(), reason='needs /proc')
SLOW = f'SELECT n FROM a WHERE EXISTS ({ENDLESS} SELECT 1 FROM c WHERE i + a.n < 0)'
HUNGRY = {  # These keep 100, 25 and 25 kB for each record.
    'statement': "SELECT mode() WITHIN GROUP (ORDER BY repeat(word, 100000)) AS x FROM tumble(t, millis(ms), '1s') GROUP BY window_end",
    'output': "SELECT repeat(word, 25000) AS x FROM tumble(t, millis(ms), '1s')",
    'sessions': "SELECT count(*) AS n FROM session(visits, _timestamp, '1h', who) GROUP BY window_end, who",
}


def warnings(b, query):
    return ' '.join(sql(b, query, KEY).body['warnings'])


def test_reading_a_view_warns_of_late_records(d):
    query, words = 'SELECT sum(n) FROM v', 'The view v has dropped late records'
    old = {'ms': views.now_ms() - 60000}
    with Daemon(d, *OPTIONS) as b:
        c = raw.Connection(b.kafka)
        fill(c, 't', [old])
        views.create(b, 'v', "SELECT count(*) AS n FROM tumble(t, ms, '1s') GROUP BY window_end")
        until(lambda: views.rows(b, 'v') and warnings(b, query) == '')

        views.send(c, 't', old)
        until(lambda: words in warnings(b, query))
        assert warnings(b, 'SELECT count(*) FROM t') == ''

        # A paused view loads nothing at a start, so the count comes from its group.
        views.sql(b, 'ALTER MATERIALIZED VIEW v PAUSE')
        b.stop()
        b.start()
        until(lambda: words in warnings(b, query))


@pytest.mark.parametrize('slow_views', [1, 3])
def test_a_slow_view_does_not_delay_others(d, slow_views):
    with Daemon(d, *OPTIONS) as b:
        c = raw.Connection(b.kafka)
        for topic in 'a', 'b':
            fill(c, topic, [])
        for n in range(slow_views):
            views.create(b, f'slow{n}', SLOW)
        views.create(b, 'quick', 'SELECT n FROM b')

        views.send(c, 'a', {'n': 1})
        for n in range(10):  # The first ones may overtake the slow runs, which take a minute each.
            views.send(c, 'b', {'n': n})
            until(lambda n=n: len(views.rows(b, 'quick')) > n, 'the quick view waits', 30)


def test_crashes_count_in_both_slots(d):
    def begun():
        return [count for _, count in struct.iter_unpack('<II', Path(d, 'view-run').read_bytes())]

    with Daemon(d, *OPTIONS) as b:
        c = raw.Connection(b.kafka)
        fill(c, 'a', [])
        for view in 'v', 'w':
            views.create(b, view, SLOW)

        views.send(c, 'a', {'n': 1})
        for crashes in range(3):
            until(lambda crashes=crashes: begun() == [crashes + 1] * 2)
            b.kill()
            b.start()
        assert all('ended 3 times' in views.reason(b, view) for view in 'vw')


def create_hungry(b, *names):
    for topic in 't', 'visits':
        fill(raw.Connection(b.kafka), topic, [])
    for name in names:
        views.create(b, name, HUNGRY[name])


def feed_hungry(b, words, *names):
    c = raw.Connection(b.kafka)
    views.send(c, 't', *[{'word': 'a', 'ms': 1700000000000}] * words)
    for n in range(0, 600, 20) if 'sessions' in names else ():
        visits = [(None, {'who': str(n + i).ljust(25000)}, views.now_ms()) for i in range(20)]
        assert c.produce('visits', batch(visits, packed=True))[0] == 0


def peak_kib(b):
    return int(re.search(r'VmHWM:\s*(\d+)', Path(f'/proc/{b.process.pid}/status').read_text('utf-8'))[1])


@NEEDS_PROC
@pytest.mark.parametrize('view', HUNGRY)
def test_a_view_stays_within_the_memory_budget(d, view):
    with Daemon(d, *SMALL) as b:
        create_hungry(b, view)
        feed_hungry(b, 1000, view)
        assert 'memory.bytes' in views.reason(b, view)
        assert peak_kib(b) <= 64 * 1024 or '/asan/' in CHRONIKD  # ASan keeps freed memory


@NEEDS_PROC
def test_a_windows_rows_borrow_idle_memory(d):
    with Daemon(d, *OPTIONS, '--memory-bytes', '128MiB') as b:
        create_hungry(b, 'output')
        feed_hungry(b, 1300, 'output')  # 31 MiB
        until(lambda: (row := views.shown(b, 'output'))['window_end'] or row['reason'])
        assert views.sql(b, 'SELECT count(*) AS n FROM output') == [{'n': 1300}], views.shown(b, 'output')
        assert peak_kib(b) <= 128 * 1024 or '/asan/' in CHRONIKD


def test_stored_views_keep_their_rows_and_limits(d):
    """0.1.4 has made `v` and the HUNGRY views. The key k of `orders` is open in one partition, and paid in the other."""

    def states_of_a_visit():
        before = len(views.rows(b, 'v'))
        views.send(raw.Connection(b.kafka), 'clicks', {'id': 'k'})
        return until(lambda: [row['state'] for row in views.rows(b, 'v')[before:]])

    select = 'SELECT o.state FROM clicks s JOIN latest(orders) o ON o._key = s.id'
    unpack('view-limits-0.1.4.txt', d)

    with Daemon(d, *SMALL) as b:
        feed_hungry(b, 400, *HUNGRY)
        until(
            lambda: warnings(b, 'SHOW VIEWS').count('share of memory.bytes') == len(HUNGRY),
            lambda: sql(b, 'SHOW VIEWS', KEY).body,
        )
        assert all(row['state'] == 'running' for row in views.sql(b, 'SHOW VIEWS'))

        views.sql(b, f'CREATE OR REPLACE MATERIALIZED VIEW v AS {select}')
        assert states_of_a_visit() == ['open', 'paid'] and 'a row from each' in warnings(b, 'SHOW VIEWS')
        views.sql(b, f'CREATE OR REPLACE MATERIALIZED VIEW v AS {select} WHERE true')
        assert states_of_a_visit() == ['paid']


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
