"""Producers and groups with librdkafka's default settings. None tries anything again by itself, so each error fails the test."""

import time

from clients import Client
from confluent_kafka import Consumer, KafkaException, Producer

from lib import PATIENCE_S, Failed, until
from lib.leaders import create

PARTITIONS = 6


class Writing(Client):
    """`count` records, numbered from 0, are acknowledged in each partition of its topic."""

    count = 0

    def __init__(self, address, topic, transactional, pause_s):
        self.topic, self.transactional, self.pause_s = topic, transactional, pause_s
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
                time.sleep(self.pause_s)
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


class Applications:
    """A producer and a group for each of the topics `plain` and `transactional`."""

    def __init__(self, cluster, pause_s=0):
        for topic in 'plain', 'transactional':
            create(cluster, topic, PARTITIONS, 3)
        self.writers = [Writing(cluster.address, t, t == 'transactional', pause_s) for t in ('plain', 'transactional')]
        self.members = [Member(cluster.address, w.topic) for w in self.writers]

    def have_read(self, counts):
        for client in *self.writers, *self.members:
            if client.error:
                raise Failed(client.error)
        return all(min(m.counts) >= count for m, count in zip(self.members, counts))

    def await_new_records(self):
        more = [w.count + 1 for w in self.writers]
        until(lambda: self.have_read(more), 'no new record comes through')

    def finish(self):
        """Checks that each acknowledged record was read once, and returns their number."""
        for w in self.writers:
            w.stop()
        until(lambda: self.have_read([w.count for w in self.writers]), 'the members do not come to the end')

        for m, w in zip(self.members, self.writers):
            m.stop()
            assert m.counts == [w.count] * PARTITIONS, (m.counts, w.count)
        return sum(w.count for w in self.writers) * PARTITIONS
