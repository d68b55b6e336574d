"""The types of columns in every set-up: those of views, and strict statements. test_column_types.py compares with PostgreSQL."""

import pytest

from lib import Daemon, options, raw, until
from lib.asking import batch, fill, need_sql, sql
from lib.tokens import configure
from lib.views import AT_ONCE, KEY, WITH_KEY, create, now_ms

LONG = '1234567.123456789012'
OPTIONS = *WITH_KEY, '--offsets-topic-num-partitions', '1'


def ask(b, query, **more):
    """Returns the rows, and the warnings as one text."""
    body = sql(b, query, KEY, **more).body
    return [tuple(row.values()) for row in body['rows']], ' '.join(body['warnings'])


def stored(b, view, count):
    until(lambda: ask(b, f'SELECT count(*) FROM {view}')[0] == [(count,)], f'{view} lacks rows')
    return [value for (value,) in ask(b, f'SELECT _value FROM {view} ORDER BY _offset')[0]]


def wait_until_strict(c, view):
    """The view's leader runs it, and may learn of a change later than the node that took the statement."""
    for address in c.metadata(view, create=False)[0].values():
        node = c.aside(address)
        until(lambda node=node: 'strict' in options.values(node, options.TOPIC, view)['view.dialect'], 'a node lags')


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
        assert 'x::interval' in ask(b, 'SELECT max(took) FROM plain')[1]
        assert ask(b, 'SELECT max(took::interval) FROM plain') == ([('12 days',)], '')


def test_a_strict_view_keeps_its_types_and_others_warn(d):
    first = f'{{"a":1,"b":"1","price":10.50,"amount":{LONG}}}'.encode()
    select = "SELECT a = b AS same, price || '' AS label, amount FROM t"
    strict = f'{{"same":true,"label":"10.50","amount":{LONG}}}'
    loose = '{"same":0,"label":"10.5","amount":1234567.123456789}'
    with Daemon(f'{d}/data', *OPTIONS) as b:
        c = raw.Connection(b.kafka)
        fill(c, 't', [first], **{'sql.columns': 'b bigint'})
        ask(b, f'CREATE MATERIALIZED VIEW typed AS {select}', strict=True)
        create(b, 'loose', select, AT_ONCE)
        assert stored(b, 'typed', 1) == [strict] and stored(b, 'loose', 1) == [loose]
        for words in '1 does not equal "1"', 'has the type bigint', '10.50 becomes 10.5', 'rounded':
            until(lambda words=words: words in ask(b, 'SHOW VIEWS')[1], f'no warning has: {words}')
        assert 'The view typed' not in ask(b, 'SHOW VIEWS')[1]

        assert configure(c, 2, 't', sql_columns='amount text') == 0
        until(lambda: ask(b, 'SELECT amount FROM t', strict=True)[0] == [(LONG,)])
        ask(b, "ALTER MATERIALIZED VIEW typed SET (grace='1s')")
        ask(b, "ALTER MATERIALIZED VIEW loose SET (strict='true')")
        wait_until_strict(c, 'loose')
        assert c.produce('t', batch([(None, first, now_ms())]))[0] == 0
        assert stored(b, 'typed', 2) == [strict, strict]
        assert stored(b, 'loose', 2) == [loose, strict.replace(LONG, f'"{LONG}"')]

        assert 'strict must be' in sql(b, "ALTER MATERIALIZED VIEW loose SET (strict='yes')", KEY).body['error']
        assert 'true or false' in sql(b, 'SELECT 1', KEY, strict='yes').body['error']


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
