"""One client in Python against a broker that wants logins, for ci_security: a record goes there and back with each protocol and
mechanism, and a wrong password is refused.

    secure.py confluent|kafka-python|kafka-python-old|aiokafka CA-FILE USER PASSWORD PROTOCOL=ADDRESS…

With `renew` as the client, confluent-kafka sends numbers until something comes on its standard input, and prints how many."""

import asyncio
import select
import sys

MECHANISMS, TIMEOUT = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'], 30


def confluent(topic, ca, user, password, protocol, address, mechanism):
    from confluent_kafka import Consumer, Producer, TopicPartition

    how = {
        'bootstrap.servers': address,
        'security.protocol': protocol,
        'sasl.mechanism': mechanism,
        'sasl.username': user,
        'sasl.password': password,
        'ssl.ca.location': ca,
        'log_level': 0,
    }
    refused = []
    p = Producer(how | {'error_cb': refused.append})
    p.produce(topic, b'there and back', partition=0)
    for _ in range(TIMEOUT * 10):
        if p.flush(0.1) == 0 or refused:
            break
    if refused:
        raise ConnectionError(str(refused[0]))
    c = Consumer(how | {'group.id': topic})
    c.assign([TopicPartition(topic, 0, 0)])
    value = c.poll(TIMEOUT).value()
    c.close()
    return value


def kafka_python(topic, ca, user, password, protocol, address, mechanism, **more):
    from kafka import KafkaConsumer, KafkaProducer, TopicPartition

    how = {
        'bootstrap_servers': address,
        'security_protocol': protocol,
        'sasl_mechanism': mechanism,
        'sasl_plain_username': user,
        'sasl_plain_password': password,
        'ssl_cafile': ca,
        **more,
    }
    # A wrong password may show only when the time is over.
    p = KafkaProducer(**how, max_block_ms=5000 if topic.endswith('-nobody') else TIMEOUT * 1000)
    p.send(topic, b'there and back', partition=0).get(TIMEOUT)
    p.close()
    c = KafkaConsumer(**how, consumer_timeout_ms=TIMEOUT * 1000)
    c.assign([TopicPartition(topic, 0)])
    c.seek_to_beginning()
    value = next(c).value
    c.close()
    return value


async def aio(topic, ca, user, password, protocol, address, mechanism):
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
    from aiokafka.helpers import create_ssl_context

    how = {
        'bootstrap_servers': address,
        'security_protocol': protocol,
        'sasl_mechanism': mechanism,
        'sasl_plain_username': user,
        'sasl_plain_password': password,
        'ssl_context': create_ssl_context(cafile=ca) if protocol.endswith('SSL') else None,
    }
    p = AIOKafkaProducer(**how)
    try:
        await p.start()
        await p.send_and_wait(topic, b'there and back', partition=0)
    finally:
        await p.stop()
    c = AIOKafkaConsumer(**how)
    await c.start()
    try:
        c.assign([TopicPartition(topic, 0)])
        await c.seek_to_beginning()
        return (await asyncio.wait_for(c.getone(), TIMEOUT)).value
    finally:
        await c.stop()


def keep_sending(ca, user, password, door):
    from confluent_kafka import Producer

    p, n = (
        Producer(
            {
                'bootstrap.servers': door.split('=')[1],
                'security.protocol': 'SASL_SSL',
                'sasl.mechanism': 'PLAIN',
                'sasl.username': user,
                'sasl.password': password,
                'ssl.ca.location': ca,
                'enable.idempotence': True,
            }
        ),
        0,
    )
    while not select.select([sys.stdin], [], [], 0.002)[0]:
        p.produce('renewed', str(n), partition=0)
        n += 1
    p.flush(TIMEOUT * 2)
    print(n)


CLIENTS = {
    'confluent': confluent,
    'kafka-python': kafka_python,
    'kafka-python-old': lambda *a: kafka_python(*a, api_version=(0, 10, 0)),  # the first Kafka with these logins
    'aiokafka': lambda *a: asyncio.run(aio(*a)),
}


def main(name, ca, user, password, *doors):
    if name == 'renew':
        return keep_sending(ca, user, password, *doors)
    client = CLIENTS[name]
    for door in doors:
        protocol, address = door.split('=')
        for mechanism in MECHANISMS:
            case = f'{protocol} {mechanism}'
            try:
                value = client(f'{name}-{protocol}-{mechanism}', ca, user, password, protocol, address, mechanism)
                print(f'ok {case}' if value == b'there and back' else f'FAIL {case}: {value}')
            except Exception as e:
                print(f'FAIL {case}: {type(e).__name__}: {e}')
    protocol, address = doors[0].split('=')
    try:
        client(f'{name}-nobody', ca, user, password + '?', protocol, address, 'PLAIN')
        print('FAIL a wrong password: it is taken')
    except Exception as e:
        print(f'ok a wrong password: {type(e).__name__}')


main(*sys.argv[1:])
