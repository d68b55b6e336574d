"""Two services on librdkafka. Its arguments are the bug, `broken` or `correct`, and the broker."""

import contextlib
import sqlite3
import sys

from confluent_kafka import Consumer, KafkaException, Producer

bug, twin, servers = sys.argv[1:]
lacks_idempotence = twin == 'broken' and bug == 'retry_without_idempotence'
dies = twin == 'broken' and bug == 'death_on_redelivery'

ledger = sqlite3.connect(':memory:')
ledger.execute('CREATE TABLE charged (id TEXT PRIMARY KEY)')
INSERT = 'INSERT INTO charged VALUES (?)' if dies else 'INSERT OR IGNORE INTO charged VALUES (?)'

group = {'group.protocol': 'consumer'} if bug == 'death_on_redelivery' else {'heartbeat.interval.ms': 100}
charges = Producer({'bootstrap.servers': servers, 'enable.idempotence': not lacks_idempotence})
orders = Consumer(
    {'bootstrap.servers': servers, 'group.id': 'billing', 'auto.offset.reset': 'earliest'}
    | {'auto.commit.interval.ms': 100, 'enable.auto.offset.store': dies, **group}
)

orders.subscribe(['orders'])
try:
    while True:
        for order in orders.consume(10, 0.1):
            if order.error():
                continue

            if ledger.execute(INSERT, [order.value()]).rowcount:
                charges.produce('charges', order.value())
                charges.flush()
            if not dies:
                with contextlib.suppress(KafkaException):  # It may have lost the partition.
                    orders.store_offsets(order)
finally:
    orders.close()  # So the one that dies commits the redelivered orders, and its group is drained.
