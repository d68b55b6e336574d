"""A REPEATABLE READ transaction sees the same records in each statement, or fails."""

import pytest
from port import PORT, Session

from lib import Daemon, messages, raw
from lib.asking import batch, fill, need_sql

BEGIN = 'BEGIN ISOLATION LEVEL REPEATABLE READ'


@pytest.fixture
def shop(d):
    need_sql()
    with Daemon(f'{d}/data', *PORT) as b:
        c, s = raw.Connection(b.kafka), Session(b)
        for topic in 'paid', 'sent':
            fill(c, topic, [{'amount': 1}])
        yield c, s
        s.close()


def add(c, topic):
    assert c.produce(topic, batch([(None, {'amount': 100}, 1)]))[0] == 0


def total(s, topic):
    return int(s.rows(f'SELECT sum(amount) FROM {topic}')[0][0])


def test_all_topics_are_of_one_moment(shop):
    c, s = shop
    s.rows(BEGIN)
    assert total(s, 'paid') == 1

    add(c, 'paid')
    add(c, 'sent')
    fill(c, 'later', [{'amount': 1}])
    assert (total(s, 'paid'), total(s, 'sent'), s.rows('SELECT _offset FROM later')) == (1, 1, [])

    s.rows('COMMIT; BEGIN')
    assert total(s, 'paid') == 101
    add(c, 'paid')
    assert total(s, 'paid') == 201


def test_a_held_cursor_keeps_the_snapshot(shop):
    c, s = shop
    s.rows(f'{BEGIN}; SELECT count(*) FROM sent; DECLARE late CURSOR WITH HOLD FOR SELECT amount FROM paid; COMMIT')
    add(c, 'paid')
    assert len(s.rows('FETCH ALL FROM late')) == 1


def test_a_deleted_record_fails_the_statement(shop):
    c, s = shop
    add(c, 'paid')
    s.rows(BEGIN)
    assert total(s, 'paid') == 101

    topics = [{'Name': 'paid', 'Partitions': [{'PartitionIndex': 0, 'Offset': 1}]}]
    messages.call(c, 'DeleteRecords', 1, Topics=topics, TimeoutMs=30000)
    assert 'deleted meanwhile' in str(s.ask('SELECT sum(amount) FROM paid').error)


def test_an_open_transaction_gets_no_snapshot(shop):
    assert 'End it first' in str(shop[1].ask(f'BEGIN; {BEGIN}').error)
