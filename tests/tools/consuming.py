"""Reads whole topics with confluent-kafka."""

import contextlib

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition

from lib import PATIENCE_S, until


def consumer(address, group='nobody'):
    return contextlib.closing(
        Consumer(
            {
                'bootstrap.servers': address,
                'group.id': group,
                'enable.auto.commit': False,
                'log_level': 0,
                'enable.partition.eof': True,
                'fetch.wait.max.ms': 100,
            }
        )
    )


def read(address, topic):
    """A list of the committed messages for each partition. An unknown topic has no partitions."""

    def at_end():
        for message in c.consume(10000, 0.1):
            if not message.error():
                found[message.partition()].append(message)
            elif message.error().code() == KafkaError._PARTITION_EOF:
                ended.add(message.partition())
        return len(ended) == len(found)

    with consumer(address) as c:
        found, ended = [[] for _ in c.list_topics(topic, PATIENCE_S).topics[topic].partitions], set()
        c.assign([TopicPartition(topic, p, OFFSET_BEGINNING) for p in range(len(found))])
        until(at_end, f'{topic} is not read to its end', transient=())
    return found
