"""The clients of a storm. Each method of Workload is a thread, which goes on until `stops`, and notes what it is told."""

import contextlib
import itertools
import random
import time

from interfaces import batches
from interfaces.kafka import Kafka, one
from refusals import CODES
from verdicts import Refused, Unknown, require

from lib import raw, security
from lib.waiting import NotYet

PARTITIONS = 2
TIMEOUT_S, PAUSE_S = 3, 0.3


class Client(Kafka):
    """It gives up on a request soon, so that the request may overtake its retry."""

    transactional_id = 'copier'

    def __init__(self, brokers, node=None):
        super().__init__(brokers, node or brokers.founders[0], 'admin')

    def connect(self, node):
        connection = raw.Connection(self.brokers.address_of(node), TIMEOUT_S)
        assert not self.user or security.log_in(connection, self.user) == 0
        return connection

    def fetch(self, topic, partition, position, node=None):
        """Returns committed rows, and the next position."""
        asked = [{'Partition': partition, 'FetchOffset': position, 'PartitionMaxBytes': 1 << 20}]
        node = node or self.leaders(topic)[partition]
        topics = [{'Topic': topic, 'Partitions': asked}]
        response = self.call('Fetch', 11, node, IsolationLevel=1, RackId=f'rack{node}', Topics=topics)
        return batches.decode(response['Responses'][0]['Partitions'][0], position)


class StormClient(Client):
    """Each of its unknown outcomes needs a fault."""

    def __init__(self, s, node=None):
        super().__init__(s.brokers, node)
        self.s = s

    def call(self, *how, **request):
        began = time.monotonic()
        try:
            return super().call(*how, **request)
        except Unknown as e:
            cause = self.brokers.explains(e, began)
            require(cause and self.s.tolerates(cause), 11, "a storm's request fails without a fault", e)
            raise

    def retried(self, call):
        """As real clients do, it asks another node for the metadata after a failure."""
        while True:
            with contextlib.suppress(NotYet, Unknown):
                return call()
            self.node = random.choice(self.brokers.founders)
            pause()


def pause():
    time.sleep(random.random() * PAUSE_S)


class Workload:
    def __init__(self, s):
        number = next(s.numbers)
        self.s, self.input, self.output = s, f'_in{number}', f'_out{number}'  # the model leaves such names out
        self.acknowledged, self.read, self.copied_to = [], [], 0
        self.stops = False
        self.late_starts = 0  # the copier's InitProducerId requests that may still arrive, and fence it

    def produce(self, partition):
        """An idempotent producer."""
        c = StormClient(self.s)
        producer = c.retried(c.new_producer)

        for sequence in itertools.takewhile(lambda _: not self.stops, itertools.count()):
            values = self.s.new_values(1)
            offset = c.retried(lambda: c.produce(self.input, 'k1', values, (*producer, sequence), partition))
            self.acknowledged.append((partition, offset, 'k1', *values))
            pause()

    def consume(self):
        c, position = StormClient(self.s), 0
        while not self.stops:
            rows, position = c.retried(lambda: c.fetch(self.input, 1, position))
            self.read += rows
            pause()

    def copy(self):
        """Copies partition 0 in transactions. After a failure it starts again, from its committed offset.

        It has its transactional id to itself, and no storm outlasts a transaction's timeout."""
        c = StormClient(self.s)
        while True:
            producer = c.retried(lambda: self.start_copier(c))
            position = c.retried(lambda: self.committed(c))
            require(position >= self.copied_to, 4, 'a committed transaction loses its offset', position)
            self.copied_to = position
            if self.stops:
                return

            try:
                with contextlib.suppress(NotYet, Unknown):
                    self.copy_with(c, producer)
            except Refused as e:
                require(e.args[0] in CODES['fenced'] and self.late_starts, 4, 'a valid transaction is refused', e)
                self.s.tolerates('fenced_by_a_late_start')
                self.late_starts -= 1
            pause()

    def start_copier(self, c):
        try:
            return c.new_producer(c.transactional_id)
        except Unknown as e:
            self.late_starts += 'InitProducerId' in e.args
            raise

    def committed(self, c):
        asked = {'GroupId': self.input, 'Topics': [{'Name': self.input, 'PartitionIndexes': [0]}]}
        response = c.call('OffsetFetch', 7, c.coordinator(self.input), RequireStable=True, **asked)
        return max(0, response['Topics'][0]['Partitions'][0]['CommittedOffset'])

    def copy_with(self, c, producer):
        sequence, group = 0, self.input
        while not self.stops:
            pause()
            rows, position = c.fetch(self.input, 0, self.copied_to)
            if not rows:
                continue

            added, values = [{'Name': self.output, 'Partitions': list(range(PARTITIONS))}], [row[3] for row in rows]
            c.transact('AddPartitionsToTxn', 3, producer, prefix='V3AndBelow', Topics=added)
            for p in range(PARTITIONS):
                c.produce(self.output, 'k1', values, (*producer, sequence), p, transactional_id=c.transactional_id)

            offsets = one(self.input, 0, CommittedOffset=position)
            c.transact('AddOffsetsToTxn', 3, producer, GroupId=group)
            c.transact('TxnOffsetCommit', 3, producer, c.coordinator(group), GroupId=group, Topics=offsets)
            c.transact('EndTxn', 4, producer, Committed=True)
            self.copied_to, sequence = position, sequence + len(rows)
