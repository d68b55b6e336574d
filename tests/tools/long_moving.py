"""MirrorMaker 2 moves topics from Kafka 3 to Chronik, and on to Kafka 4."""

import os

from lib import client_python

client_python.need()
from confluent_kafka import TopicPartition
from moving import CLEAN_UP, COMPACTED, DAY_MS, FOR_ONE_NODE, RECIPE, TARGET_OPTION, Move, chronik, kafka

# Kafka 4 refuses each of these.
KAFKA_3_TOPICS = {
    'for-ever': {'retention.ms': '-1', 'message.format.version': '3.0'},
    'compacted': {
        **COMPACTED,
        'retention.ms': '-1',
        'message.downconversion.enable': 'false',
        'segment.bytes': '500000',
    },
}


def fill(side):
    for topic, options in {
        **KAFKA_3_TOPICS,
        'orders': {},
        'stamped': {'message.timestamp.type': 'LogAppendTime'},
        'large': {'max.message.bytes': '3000000'},
    }.items():
        side.create(topic, options)
    side.write('large', [os.urandom(2000000)])
    side.write('orders', ['aborted'] * 10, abort=True)
    side.write('orders', ['after the abort'] * 10)
    side.set(
        'for-ever', 'message.timestamp.before.max.ms', str(DAY_MS)
    )  # a copy with this option would refuse the old records
    for deleted in side.admin.delete_records([TopicPartition('orders', 0, 50)]).values():
        deleted.result()


def test_the_steps_lead_in_and_out(d):
    with chronik(d, TARGET_OPTION) as middle:
        with kafka(d, '3.9.1', 'log.retention.hours=2160') as first:
            fill(first)
            Move(d, first, middle, RECIPE).take_steps()
        assert {len(p.replicas) for topic in middle.topics().values() for p in topic.partitions.values()} == {3}
        middle.create('stored', {})
        middle.create('searched', {**COMPACTED, 'searchable': 'true'})
        with kafka(d, '4.4.0', TARGET_OPTION) as last:
            Move(d, middle, last, RECIPE, FOR_ONE_NODE).take_steps()
            assert [last.options(topic)['retention.ms'] for topic in ('orders', 'for-ever', 'stored')] == [
                str(90 * DAY_MS),
                '-1',
                '-1',
            ]


def test_old_records_outlive_the_default_filter_of_options(d):
    """For a user who has not read the page: only the recipe's addresses and names, and targets that create topics automatically."""
    plain = RECIPE[: RECIPE.index('# Copy only these options')]

    def copy(move):
        with move.mirror_maker():
            move.wait_for_records()
        move.typed(CLEAN_UP)
        move.compare()

    with chronik(d) as middle:
        with kafka(d, '3.9.1') as first:
            for topic, options in KAFKA_3_TOPICS.items():
                first.create(topic, options)
            copy(Move(d, first, middle, plain))
        middle.set('compacted', 'segment.bytes', str(1 << 20))  # the least that Kafka 4 takes
        middle.create('stored', {})
        with kafka(d, '4.4.0') as last:
            copy(Move(d, middle, last, plain, FOR_ONE_NODE))
