"""Rolling restarts under load: no error reaches an application that has librdkafka's default settings.

    ROUNDS=50 pytest tests/cluster/long_rolling.py

A round restarts all three nodes, each as soon as the one before is ready. No client tries anything again by itself."""

import contextlib
import os
import signal

from lib import client_python

client_python.need()
from clients import Client
from confluent_kafka import Consumer, KafkaException, Producer

from lib import NODES, PATIENCE_S, Cluster, Failed, until
from lib.leaders import create

ROUNDS = int(os.environ.get('ROUNDS', '50'))
PARTITIONS = 6


class Writing(Client):
    """`count` records, numbered from 0, are acknowledged in each partition of its topic."""

    count = 0

    def __init__(self, address, topic, transactional):
        self.topic, self.transactional = topic, transactional
        super().__init__(address, None)

    def told(self, error, _):
        if error:
            self.error = f'REFUSED a record of {self.topic}: {error}'

    def work(self):
        p = Producer(
            {
                'bootstrap.servers': self.address,
                'log_level': 0,
                'enable.idempotence': True,
                **({'transactional.id': self.topic} if self.transactional else {}),
            }
        )
        if self.transactional:
            p.init_transactions()
        while self.going and not self.error:
            if self.transactional:
                p.begin_transaction()
            for n in range(self.count, self.count + 10):
                for partition in range(PARTITIONS):
                    p.produce(self.topic, b'%01000d' % n, partition=partition, on_delivery=self.told)
                p.poll(0.005)
            if self.transactional:
                p.commit_transaction()
            elif p.flush(PATIENCE_S):
                raise Failed(f'STUCK records of {self.topic} are not acknowledged')
            self.count += 10


class Member(Client):
    """The one member of its group. It gets each record once, in order, and commits what it has."""

    def __init__(self, address, topic):
        self.topic, self.counts = topic, [0] * PARTITIONS
        super().__init__(address, None)

    def work(self):
        c = Consumer(
            {
                'bootstrap.servers': self.address,
                'log_level': 0,
                'group.id': self.topic,
                'auto.offset.reset': 'earliest',
                'enable.auto.commit': False,
            }
        )
        c.subscribe([self.topic])
        while self.going:
            messages = c.consume(1000, 0.1)
            for m in messages:
                if m.error():
                    raise KafkaException(m.error())
                if int(m.value()) != self.counts[m.partition()]:
                    raise Failed(
                        f'ORDER {self.topic}-{m.partition()}: record {int(m.value())} instead of {self.counts[m.partition()]}'
                    )
                self.counts[m.partition()] += 1
            for committed in c.commit(asynchronous=False) if messages else ():
                if committed.error:
                    raise KafkaException(committed.error)
        c.close()


def test_no_error_reaches_an_application(folder):
    with contextlib.closing(Cluster(folder, relayed=False, options=[])) as cluster:
        cluster.start_all()
        for topic in 'plain', 'transactional':
            create(cluster, topic, PARTITIONS, 3)
        writers = [Writing(cluster.address, 'plain', False), Writing(cluster.address, 'transactional', True)]
        members = [Member(cluster.address, w.topic) for w in writers]

        def have_read(counts):
            for client in *writers, *members:
                if client.error:
                    raise Failed(client.error)
            return all(min(m.counts) >= count for m, count in zip(members, counts))

        for _ in range(ROUNDS):
            more = [w.count + 1 for w in writers]
            until(lambda more=more: have_read(more), 'no new record comes through')
            for node in NODES:
                cluster.end(node, signal.SIGTERM)
                cluster.start_all()
        for w in writers:
            w.stop()
        until(lambda: have_read([w.count for w in writers]), 'the members do not come to the end')
        for m, w in zip(members, writers):
            m.stop()
            assert m.counts == [w.count] * PARTITIONS, (m.counts, w.count)
        print(f'{ROUNDS * len(NODES)} restarts, {sum(w.count for w in writers) * PARTITIONS} records')
