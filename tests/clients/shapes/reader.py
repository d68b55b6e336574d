"""The readers in Python of ../test_shapes.py, which describes their arguments and output."""

import asyncio
import sys

CLIENT, ADDRESS, LEVEL, *TOPICS = sys.argv[1:]
OPTIONS = {'bootstrap_servers': ADDRESS, 'group_id': LEVEL, 'isolation_level': LEVEL, 'auto_offset_reset': 'earliest'}


def show(topic, offset, key, value):
    print(topic, offset, key.hex(), len(value), flush=True)


def librdkafka():
    from confluent_kafka import Consumer

    consumer = Consumer({name.replace('_', '.'): value for name, value in OPTIONS.items()})
    consumer.subscribe(TOPICS)
    while True:
        m = consumer.poll()
        assert not m.error(), m.error()
        show(m.topic(), m.offset(), m.key(), m.value())


def kafka_python():
    from kafka import KafkaConsumer

    known = {name: value for name, value in OPTIONS.items() if name in KafkaConsumer.DEFAULT_CONFIG}
    for m in KafkaConsumer(*TOPICS, **known):
        show(m.topic, m.offset, m.key, m.value)


async def aiokafka():
    from aiokafka import AIOKafkaConsumer

    async with AIOKafkaConsumer(*TOPICS, **OPTIONS) as consumer:
        async for m in consumer:
            show(m.topic, m.offset, m.key, m.value)


{'librdkafka': librdkafka, 'kafka-python': kafka_python, 'aiokafka': lambda: asyncio.run(aiokafka())}[CLIENT]()
