"""The application on librdkafka of ../test_resets.py. Arguments: idempotent or transactional, and the broker."""

import sys

from confluent_kafka import Consumer, Producer


def main(mode, address):
    is_transactional = mode == 'transactional'
    common = {'bootstrap.servers': address}
    consumer = Consumer({**common, 'group.id': 'app', 'enable.auto.commit': False})
    producer = Producer(common | ({'transactional.id': 'app'} if is_transactional else {'enable.idempotence': True}))

    if is_transactional:
        producer.init_transactions()
    consumer.subscribe(['in'])

    while True:
        message = consumer.poll()
        assert not message.error(), message.error()

        if is_transactional:
            producer.begin_transaction()
        producer.produce('out', message.value(), message.key())

        if is_transactional:
            positions = consumer.position(consumer.assignment())
            producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata())
            producer.commit_transaction()
        else:
            producer.flush()
            consumer.commit(message, asynchronous=False)


if __name__ == '__main__':
    main(*sys.argv[1:])
