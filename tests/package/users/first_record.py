"""Prints the time from the start of a broker until a consumer in a group has the first record."""

import statistics
import time

from confluent_kafka import Consumer, Producer

from chronik_broker import Broker


def once():
    began = time.monotonic()
    with Broker() as broker:
        ready = time.monotonic()
        producer = Producer({'bootstrap.servers': broker.bootstrap_servers})
        producer.produce('t', b'x')
        assert producer.flush(60) == 0
        consumer = Consumer(
            {'bootstrap.servers': broker.bootstrap_servers, 'group.id': 'g', 'auto.offset.reset': 'earliest'}
        )
        consumer.subscribe(['t'])
        assert consumer.poll(60).value() == b'x'
        read = time.monotonic()
        consumer.close()
        del producer
    return ready - began, read - began


for name, times in zip(('ready', 'first record'), zip(*(once() for _ in range(7)))):
    print(f'{name}: {statistics.median(times):.3f} s ({min(times):.3f} to {max(times):.3f})')
