"""The types of columns in every set-up, and those of views. test_column_types.py compares with PostgreSQL."""

import pytest

from lib import Daemon, raw, until
from lib.asking import batch, fill, need_sql, sql
from lib.tokens import configure
from lib.views import KEY, WITH_KEY, create, now_ms

LONG = '1234567.123456789012'
OPTIONS = *WITH_KEY, '--offsets-topic-num-partitions', '1'


def ask(b, query, **more):
    """Returns the rows, and the warnings as one text."""
    body = sql(b, query, KEY, **more).body
    return [tuple(row.values()) for row in body['rows']], ' '.join(body['warnings'])


def stored(b, view, count):
    until(lambda: ask(b, f'SELECT count(*) FROM {view}')[0] == [(count,)], f'{view} lacks rows')
    return [value for (value,) in ask(b, f'SELECT _value FROM {view} ORDER BY _offset')[0]]


def test_durations_of_a_view_are_intervals(d):
    jobs = [{'began': '2024-01-01T00:00:00Z', 'ended': f'2024-01-{day}T05:00:00Z'} for day in ('01', '04', '13')]
    with Daemon(f'{d}/data', *OPTIONS) as b:
        c = raw.Connection(b.kafka)
        fill(c, 'jobs', jobs)
        fill(c, 'plain', [{'took': '3 days'}, {'took': '12 days'}])
        create(b, 'waits', 'SELECT ended - began AS took, age(ended, began) AS aged FROM jobs')
        stored(b, 'waits', 3)

        assert ask(b, 'SELECT max(took), max(aged) FROM waits') == ([('12 days 05:00:00',) * 2], '')
        assert ask(b, "SELECT count(*) FROM waits WHERE took > '2 days'") == ([(2,)], '')
        assert ask(b, 'SELECT max(took) FROM plain') == ([('3 days',)], '')
        assert ask(b, 'SELECT max(took::interval) FROM plain') == ([('12 days',)], '')


def test_a_view_keeps_its_types(d):
    first = f'{{"a":1,"b":"1","price":10.50,"amount":{LONG}}}'.encode()
    wanted = f'{{"same":true,"label":"10.50","amount":{LONG}}}'
    with Daemon(f'{d}/data', *OPTIONS) as b:
        c = raw.Connection(b.kafka)
        fill(c, 't', [first], **{'sql.columns': 'b bigint'})
        create(b, 'v', "SELECT a = b AS same, price || '' AS label, amount FROM t")
        assert stored(b, 'v', 1) == [wanted] and ask(b, 'SHOW VIEWS')[1] == ''

        assert configure(c, 2, 't', sql_columns='amount text') == 0
        until(lambda: ask(b, 'SELECT amount FROM t')[0] == [(LONG,)])
        ask(b, "ALTER MATERIALIZED VIEW v SET (grace='1s')")
        assert c.produce('t', batch([(None, first, now_ms())]))[0] == 0
        assert stored(b, 'v', 2) == [wanted] * 2

        assert 'one dialect' in sql(b, "ALTER MATERIALIZED VIEW v SET (strict='false')", KEY).body['error']


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
