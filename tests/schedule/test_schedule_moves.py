"""A target's waiting records move with it to a standby."""

import pytest

from lib import Daemon, links, raw, scheduled, until
from lib.scheduled import AT_ONCE, HOUR_MS, Job, now_ms, send, status, values
from lib.web import ask

TOPIC = 'reminders'


@pytest.fixture
def source(d):
    with links.other_side(f'{d}/source') as broker:
        scheduled.create(raw.Connection(broker.kafka), name=TOPIC)
        yield broker


def standby(d, source, follow, **more):
    return Daemon(f'{d}/standby', *links.flags('main', source.kafka, follow=follow, **more))


def promote(link, topics, **more):
    return ' '.join(until(lambda: (answer := link.command('promote', topics, **more))['done'] and answer)['report'])


def refusal(b, topics, **more):
    request = 'POST /admin/links/main/promote', {'X-API-Key': links.KEY}, {'topics': topics, **more}
    return until(lambda: ask(b, *request)[1].get('error'))


def test_a_promotion_takes_the_waiting_records_along(d, source):
    send(raw.Connection(source.kafka), Job(now_ms() + HOUR_MS, b'waits', b'k'), topic=TOPIC)
    with standby(d, source, f'orders,{TOPIC}', client_id='our-own') as b:
        link, here = links.Link(b, 'main'), raw.Connection(b.kafka)
        until(lambda: status(b, TOPIC)['waiting'] == 1)
        source.kill()

        assert 'Promote its target orders' in refusal(b, TOPIC, force=True)
        assert f'Topic {TOPIC} is promoted' in promote(link, 'orders', force=True)

        send(here, Job(AT_ONCE, b'due', b'k'), topic=TOPIC)
        until(lambda: values(here) == [b'due'])


def test_a_scheduling_topic_without_a_copy_blocks_a_planned_move(d, source):
    with standby(d, source, 'orders') as b:
        link = links.Link(b, 'main')
        link.wait(lambda s: 'lose the waiting records of 1 scheduling topic' in s.get('failover', ''), 'no risk')
        assert f'scheduled:{TOPIC}' in refusal(b, 'orders')

        link.set(follow=f'orders,{TOPIC}')
        link.wait(lambda s: s.get('failover_is_safe'), 'a failover stays unsafe')

        assert f'Topic {TOPIC} still follows' in promote(link, f'orders,!{TOPIC}', force=True)
        link.notes(TOPIC, 'waiting records do not arrive')


def test_after_a_planned_move_nothing_asks_for_a_duplicate(d, source):
    there = raw.Connection(source.kafka)
    send(there, Job(now_ms() + HOUR_MS, b'waits', b'k'), topic=TOPIC)
    with standby(d, source, '*') as b:
        link = links.Link(b, 'main')
        until(lambda: status(b, TOPIC)['waiting'] == 1)
        assert f"'chronik-ctl topic delete {TOPIC}' there" in promote(link, 'orders')

        send(there, Job(AT_ONCE, b'due', b'k'), topic=TOPIC)
        assert "its scheduler's copies" in link.notes('orders') and 'from offset 1 on' in link.notes(TOPIC)
        assert 'send those records again' not in str(link.status())
