"""confluent-kafka as a member of a consumer group and of a share group. test_groups.py describes its arguments and its output."""

import os
import select
import sys

from confluent_kafka import AcknowledgeType, Consumer, ShareConsumer


def values(messages):
    return [(m, m.value().decode()) for m in messages if not m.error()]


def tell(verb, value):
    os.write(1, f'confluent {verb} {value}\n'.encode())


config = {'bootstrap.servers': sys.argv[1], 'client.id': 'confluent', 'log_level': 2, 'reconnect.backoff.max.ms': 1000}
reader = Consumer(
    {
        **config,
        'group.id': 'readers',
        'group.protocol': 'consumer',
        'auto.offset.reset': 'earliest',
        'auto.commit.interval.ms': 500,
    }
)
worker = ShareConsumer({**config, 'group.id': 'workers', 'share.acknowledgement.mode': 'explicit'})
reader.subscribe(['^even.*'])
worker.subscribe(['events'])
while not select.select([sys.stdin], [], [], 0)[0]:
    for _, value in values(reader.consume(500, 0.1)):
        tell('read', value)
    for message, value in values(worker.poll(0.1)):
        verb, answer = 'accepted', AcknowledgeType.ACCEPT
        if value.startswith('bad'):
            verb, answer = 'rejected', AcknowledgeType.REJECT
        elif value.startswith('retry') and message.delivery_count() == 1:
            verb, answer = 'released', AcknowledgeType.RELEASE
        tell(verb, value)
        worker.acknowledge(message, answer)
reader.close()
worker.close()
