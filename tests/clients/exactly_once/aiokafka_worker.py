"""aiokafka's worker; what a worker does stands in run.

aiokafka does not tell the broker of which generation of the group the offsets are, so a member that has lost a partition has to be
fenced in the older way: each partition has a transactional id of its own, which its new owner takes before it reads the offset."""

import asyncio
import os
import random
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, ConsumerRebalanceListener
from aiokafka.errors import KafkaError

address, name = sys.argv[1:]


class Assignment(ConsumerRebalanceListener):
    changed = False

    def on_partitions_revoked(self, revoked):
        self.changed = True

    def on_partitions_assigned(self, assigned):
        self.changed = True


async def take(consumer, producers):
    """Takes the ids of the partitions that are assigned, and goes back to the offsets that are committed then."""
    for p in producers.values():
        await p.stop()
    producers.clear()
    for tp in consumer.assignment():
        producers[tp] = AIOKafkaProducer(
            bootstrap_servers=address, transactional_id=f'src-{tp.partition}', linger_ms=1, transaction_timeout_ms=10000
        )
        await producers[tp].start()
    for tp in producers:
        consumer.seek(tp, await consumer.committed(tp) or 0)


async def copy(producer, tp, messages):
    """One transaction; false: it has been aborted."""
    await producer.begin_transaction()
    sent = [await producer.send('dst', b'%d' % (2 * int(m.value)), m.value) for m in messages]
    await asyncio.gather(*sent)
    await asyncio.sleep(random.random() / 25)
    if random.random() < 0.1:
        await producer.abort_transaction()
        return False
    await producer.send_offsets_to_transaction({tp: messages[-1].offset + 1}, 'workers')
    await producer.commit_transaction()
    return True


async def step(consumer, assignment, producers):
    if assignment.changed:
        assignment.changed = False
        await take(consumer, producers)
    for tp, messages in (await consumer.getmany(timeout_ms=200, max_records=50)).items():
        if assignment.changed:  # these records are read again
            break
        if not await copy(producers[tp], tp, messages):
            consumer.seek(tp, messages[0].offset)


async def main():
    assignment, producers = Assignment(), {}
    consumer = AIOKafkaConsumer(
        bootstrap_servers=address,
        group_id='workers',
        isolation_level='read_committed',
        enable_auto_commit=False,
        auto_offset_reset='earliest',
        session_timeout_ms=3000,
        heartbeat_interval_ms=300,
        fetch_max_wait_ms=50,
    )
    await consumer.start()
    consumer.subscribe(['src'], listener=assignment)
    try:
        while True:  # a fenced producer may wait for ever instead of telling
            await asyncio.wait_for(step(consumer, assignment, producers), 10)
    except (KafkaError, asyncio.TimeoutError) as e:
        print('ended:', repr(e), file=sys.stderr, flush=True)
        await asyncio.wait_for(consumer.stop(), 2)


try:
    asyncio.run(main())
finally:
    os._exit(1)
