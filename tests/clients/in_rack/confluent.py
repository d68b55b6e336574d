"""confluent.py ADDRESS TOPIC RACK prints each record's partition and offset, for tests/cluster/test_rack_reads.py."""

import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

address, topic, rack = sys.argv[1:]
consumer = Consumer(
    {'bootstrap.servers': address, 'client.rack': rack, 'group.id': 'unused', 'enable.auto.commit': False}
)
consumer.assign(
    [TopicPartition(topic, p, OFFSET_BEGINNING) for p in consumer.list_topics(topic).topics[topic].partitions]
)
while True:
    record = consumer.poll(1)
    if record is not None and not record.error():
        print(record.partition(), record.offset(), flush=True)
