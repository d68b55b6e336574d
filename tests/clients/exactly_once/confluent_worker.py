"""confluent-kafka's worker; what a worker does stands in run."""

import random
import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

address, name = sys.argv[1:]
common = {'bootstrap.servers': address, 'broker.address.family': 'v4', 'log_level': 3, 'reconnect.backoff.max.ms': 500}
consumer = Consumer(
    {
        **common,
        'group.id': 'workers',
        'isolation.level': 'read_committed',
        'enable.auto.commit': False,
        'auto.offset.reset': 'earliest',
        'session.timeout.ms': 3000,
        'heartbeat.interval.ms': 300,
        'fetch.wait.max.ms': 50,
    }
)
# librdkafka 2.16 forgets the only broker when that goes away, but not that it was the group's coordinator: without
# metadata.recovery.strategy=none, send_offsets_to_transaction() then waits for ever.
producer = Producer({**common, 'metadata.recovery.strategy': 'none', 'transactional.id': name, 'linger.ms': 1})
batch, member = [], None


def assigned(c, partitions):
    global member
    # Asked for here, it is that of the generation whose records are read from now on.
    member = c.consumer_group_metadata()


def revoked(*_):
    batch.clear()


def again(call, *args):
    """A call that may be repeated until it is through."""
    while True:
        try:
            return call(*args)
        except KafkaException as e:
            if not e.args[0].retriable():
                raise


def copy():
    """One transaction."""
    producer.begin_transaction()
    for m in batch:
        producer.produce('dst', b'%d' % (2 * int(m.value())), m.value())
    time.sleep(random.random() / 25)
    if random.random() < 0.1:
        producer.flush()
        return False
    ends = {m.partition(): m.offset() + 1 for m in batch}
    again(producer.send_offsets_to_transaction, [TopicPartition('src', p, at) for p, at in ends.items()], member)
    again(producer.commit_transaction)
    return True


def abort():
    again(producer.abort_transaction)
    firsts = {m.partition(): m.offset() for m in reversed(batch)}
    for p, at in firsts.items():
        try:
            consumer.seek(TopicPartition('src', p, at))
        except KafkaException as e:  # another member has it now
            print('seek:', e, file=sys.stderr)


producer.init_transactions()
consumer.subscribe(['src'], on_assign=assigned, on_revoke=revoked, on_lost=revoked)
while True:
    batch.clear()
    message = consumer.poll(0.5)
    while message is not None and len(batch) < 50:
        if not message.error():
            batch.append(message)
        message = consumer.poll(0)
    if message is not None and not message.error():
        batch.append(message)
    if not batch:
        continue
    try:
        done = copy()
    except KafkaException as e:
        print('aborted:', e, file=sys.stderr, flush=True)
        if not e.args[0].txn_requires_abort():
            raise
        done = False
    if not done:
        abort()
