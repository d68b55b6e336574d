"""A program that embeds the source goes on at the standby, and repeats nothing in silence."""

from lib import client_python, links, raw, until
from lib.embedded import Embedded

client_python.need()
from migrating import promote


def test_a_unique_job_is_known_after_a_failover(d):
    with Embedded(f'{d}/old') as source:
        offset = source.queue('q').enqueue(b'job', unique='user-7')
        with links.other_side(f'{d}/new', *links.flags('old', source.kafka, follow='*', sync='retention')) as b:
            link = links.Link(b, 'old')
            link.caught_up('q', {0: 1})
            until(lambda: link.command('promote', '*', force=True)['done'])
            until(lambda: raw.Connection(b.kafka).produce('q', raw.batch([b'later']))[0] == 0)

    with Embedded(f'{d}/new') as standby:
        assert standby.queue('q').enqueue(b'job', unique='user-7') == offset


def test_a_producers_position_blocks_a_planned_move(d):
    with Embedded(f'{d}/old') as source, source.producer('outbox') as producer:
        producer.start()
        with producer.transaction(position=7):
            producer.send('t', b'row 7')

        with links.other_side(f'{d}/new', *links.flags('old', source.kafka, follow='*')) as b:
            link = links.Link(b, 'old')
            link.wait(lambda status: 'repeat records of 1 producer' in status.get('failover', ''), 'it is not counted')
            promote(link, '*', 'The position of the producer outbox is not copied', 'error')

            link.set(accept='producer:outbox,broker:*')
            link.wait(lambda status: status['failover_is_safe'], 'it is still counted')
