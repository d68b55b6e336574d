"""Views that drop late records, run for long, or need much memory."""

import pytest

from lib import Daemon, raw, until, views
from lib.asking import fill, need_sql, sql
from lib.views import KEY, WITH_KEY

OPTIONS = *WITH_KEY, '--offsets-topic-num-partitions', '1'


def warnings(b, query):
    return ' '.join(sql(b, query, KEY).body['warnings'])


def test_reading_a_view_warns_of_late_records(d):
    query, words = 'SELECT sum(n) FROM v', 'The view v has dropped late records'
    old = {'ms': views.now_ms() - 60000}
    with Daemon(d, *OPTIONS) as b:
        c = raw.Connection(b.kafka)
        fill(c, 't', [old])
        views.create(b, 'v', "SELECT count(*) AS n FROM tumble(t, ms, '1s')")
        until(lambda: views.rows(b, 'v') and warnings(b, query) == '')

        views.send(c, 't', old)
        until(lambda: words in warnings(b, query))
        assert warnings(b, 'SELECT count(*) FROM t') == ''

        # A paused view loads nothing at a start, so the count comes from its group.
        views.sql(b, 'ALTER MATERIALIZED VIEW v PAUSE')
        b.stop()
        b.start()
        until(lambda: words in warnings(b, query))


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
