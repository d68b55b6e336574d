"""Clients of a cluster, each on a thread of its own; what they see goes into a History."""

import json
import random
import threading
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from history import History

from lib import PATIENCE_S, Failed, until
from lib.client_python import common
from lib.waiting import check_settled

TOPIC, PARTITIONS = 'history', 6
GROUP = 'members'
CODECS = ['none', 'lz4', 'zstd']
AHEAD = 500  # records that a producer sends before their acknowledgements
OLD = (
    KafkaError.ILLEGAL_GENERATION,
    KafkaError.UNKNOWN_MEMBER_ID,
    KafkaError.REBALANCE_IN_PROGRESS,
    KafkaError._NO_OFFSET,
)


def value(producer, number):
    """One of 200 is large."""
    return b'%d:%d:' % (producer, number) + bytes([number % 251]) * (number * 37 % (500 if number % 200 else 300000))


def record_of(text):
    producer, number, _ = text.split(b':', 2)
    record = int(producer), int(number)
    if value(*record) != text:
        raise Failed(f'DAMAGED record {record}: {text[:50]}')
    return record


class Client(threading.Thread):
    """Works until it is stopped; `error` is what has ended it before."""

    def __init__(self, address, history):
        super().__init__(daemon=True)
        self.address, self.history, self.going, self.error = address, history, True, None
        self.start()

    def run(self):
        try:
            self.work()
        except Exception as e:
            self.error = str(e) if isinstance(e, Failed) else f'CLIENT {type(self).__name__}: {type(e).__name__}: {e}'

    def stop(self):
        self.going = False
        self.join(PATIENCE_S)
        if self.is_alive():
            raise Failed(f'STUCK {type(self).__name__} does not end')
        if self.error:
            raise Failed(self.error)


class Producing(Client):
    def __init__(self, number, seed, *args):
        self.number, self.rng, self.acked, self.waiting = number, random.Random(seed), [0] * PARTITIONS, 0
        super().__init__(*args)

    def told(self, record):
        def tell(error, message):
            self.waiting -= 1
            if error:
                self.error = f'REFUSED record {record[1]} of producer {record[0]}: {error}'
                return
            self.history.acked.append(
                (message.partition(), -1 if message.offset() is None else message.offset(), record, time.monotonic())
            )
            self.acked[message.partition()] += 1

        return tell

    def work(self):
        # It never gives up a record, so each one has to be there once.
        p = Producer(
            {
                **common(self.address),
                'enable.idempotence': True,
                'acks': 'all',
                'linger.ms': 2,
                'delivery.timeout.ms': 2000000000,
                'compression.type': CODECS[self.number % len(CODECS)],
            }
        )
        number = 0
        while self.going and not self.error:
            for _ in range(self.rng.randrange(1, 10)):
                record = self.number, number
                self.history.sent.add(record)
                p.produce(
                    TOPIC, value(*record), partition=self.rng.randrange(PARTITIONS), on_delivery=self.told(record)
                )
                self.waiting, number = self.waiting + 1, number + 1
            p.poll(0.01)
            while self.waiting > AHEAD and self.going and not self.error:
                p.poll(0.1)
        if not self.error and p.flush(PATIENCE_S):
            raise Failed(f'STUCK producer {self.number}: {self.waiting} records are not acknowledged')


class Consuming(Client):
    """Keeps what librdkafka says of itself, so that a stall can be told from the cluster's."""

    statistics = '{}'

    def consumer(self, settings):
        def note(text):
            self.statistics = text

        return Consumer(
            {
                **common(self.address),
                'enable.auto.commit': False,
                'fetch.wait.max.ms': 100,
                'statistics.interval.ms': 5000,
                'stats_cb': note,
                **settings,
            }
        )

    def state(self):
        said = json.loads(self.statistics)
        names = 'broker', 'fetch_state', 'next_offset', 'app_offset', 'hi_offset', 'fetchq_cnt'
        partitions = {
            p: [its[n] for n in names]
            for p, its in said.get('topics', {}).get(TOPIC, {}).get('partitions', {}).items()
            if its['desired']
        }
        return f'{time.time() - said.get("time", 0):.0f} s ago it had {said.get("cgrp")}, and as {names}: {partitions}'


class Reading(Consuming):
    """Reads all partitions from their beginnings to their ends."""

    def __init__(self, number, *args):
        self.number, self.at, self.told = number, [0] * PARTITIONS, None
        super().__init__(*args)

    def is_at(self, ends):
        check_settled(
            all((a >= b for a, b in zip(self.at, ends))),
            f'it is at {self.at} of {ends}; its last error: {self.told}; {self.state()}',
        )
        return True

    def work(self):
        c = self.consumer({'group.id': f'reader {self.number}', 'auto.offset.reset': 'error'})
        c.assign([TopicPartition(TOPIC, p, OFFSET_BEGINNING) for p in range(PARTITIONS)])
        seen = self.history.seen[f'reader {self.number}']
        while self.going:
            for m in c.consume(500, 0.1):
                if not m.error():
                    seen.append((m.partition(), m.offset(), record_of(m.value())))
                    self.at[m.partition()] = m.offset() + 1
                elif m.error().code() == KafkaError._AUTO_OFFSET_RESET:
                    raise Failed(f'BACK reader {self.number} at {self.at}: {m.error()}')
                else:
                    self.told = m.error()
        c.close()


class Member(Consuming):
    def __init__(self, number, *args):
        self.number = number
        super().__init__(*args)

    def work(self):
        c = self.consumer(
            {
                'group.id': GROUP,
                'auto.offset.reset': 'earliest',
                'session.timeout.ms': 6000,
                'heartbeat.interval.ms': 500,
            }
        )
        c.subscribe([TOPIC])
        seen = self.history.seen[f'member {self.number}']
        while self.going:
            ends = {}
            for m in c.consume(200, 0.1):
                if not m.error():
                    seen.append((m.partition(), m.offset(), record_of(m.value())))
                    ends[m.partition()] = m.offset() + 1
            while ends and self.going and not self.commit(c, ends):
                time.sleep(0.1)  # no later record may come whose commit would make up for it
        c.close()

    def commit(self, c, ends):
        """False: it has failed, and the partitions are still this member's."""
        try:
            done = c.commit(offsets=[TopicPartition(TOPIC, p, at) for p, at in ends.items()], asynchronous=False)
        except KafkaException as e:
            if e.args[0].code() not in OLD:
                self.history.doubtful |= set(ends.items())
            return e.args[0].code() in (*OLD, KafkaError._ASSIGNMENT_LOST)
        now = time.monotonic()
        for tp in done:
            if tp.error is None:
                self.history.commits.append((tp.partition, tp.offset, now))
            elif tp.error.code() not in OLD:
                self.history.doubtful.add((tp.partition, tp.offset))
        return all(tp.error is None or tp.error.code() in OLD for tp in done)


class Looking(Client):
    """Asks for the partitions' ends and for the group's offsets."""

    def work(self):
        c = Consumer({**common(self.address), 'group.id': GROUP})
        partitions = [TopicPartition(TOPIC, p) for p in range(PARTITIONS)]
        while self.going:
            for tp in partitions:
                asked = time.monotonic()
                try:
                    _, end = c.get_watermark_offsets(tp, 2)
                except KafkaException:  # no leader
                    continue
                self.history.ends.append((tp.partition, end, asked))
            asked = time.monotonic()
            try:
                found = c.committed(partitions, 2)
            except KafkaException:  # no coordinator
                continue
            now = time.monotonic()
            self.history.looks += [(tp.partition, max(-1, tp.offset), asked, now) for tp in found if tp.error is None]
            time.sleep(0.05)
        c.close()


class Churning(Client):
    """Makes topics and deletes some of them; `there` and `gone` are those whose answer said so."""

    def work(self):
        self.there, self.gone, number = set(), set(), 0
        admin = AdminClient(common(self.address))
        while self.going:
            name, number = f'churn-{number}', number + 1
            if not self.done(admin.create_topics([NewTopic(name, 1 + number % 4, 3)], request_timeout=5)[name]):
                continue
            if number % 4 == 0:
                self.there.add(name)
            elif self.done(admin.delete_topics([name], request_timeout=5)[name]):
                self.gone.add(name)
            time.sleep(0.2)

    @staticmethod
    def done(answer):
        try:
            answer.result()
            return True
        except KafkaException:  # nobody knows what has become of it
            return False

    def judge(self):
        now = set(AdminClient(common(self.address)).list_topics(timeout=10).topics)
        return [f'LOST topic {name}, which was made' for name in sorted(self.there - now)] + [
            f'BACK topic {name}, which was deleted' for name in sorted(self.gone & now)
        ]


def leaders(admin, topic):
    found = admin.list_topics(topic, 5).topics[topic].partitions
    return {p: t.leader for p, t in found.items()}


def read_all(address, topic, partitions, level='read_uncommitted'):
    """partition → its messages, up to the end that it has now."""
    c = Consumer(
        {
            **common(address),
            'group.id': 'all',
            'enable.auto.commit': False,
            'auto.offset.reset': 'error',
            'isolation.level': level,
            'enable.partition.eof': True,
            'fetch.wait.max.ms': 50,
        }
    )
    c.assign([TopicPartition(topic, p, OFFSET_BEGINNING) for p in range(partitions)])
    found, ended = {p: [] for p in range(partitions)}, set()

    def read():
        for m in c.consume(1000, 0.2):
            if not m.error():
                found[m.partition()].append(m)
            elif m.error().code() == KafkaError._PARTITION_EOF:
                ended.add(m.partition())
            elif m.error().code() == KafkaError._AUTO_OFFSET_RESET:
                raise Failed(f'BACK a reader of all of {topic}: {m.error()}')
        return len(ended) == partitions

    until(read, f'a reader does not come to the end of {topic}')
    c.close()
    return found


class Clients:
    """All that make a history."""

    def __init__(self, address, seed):
        self.history = History()
        self.producers = [Producing(n, f'{seed} {n}', address, self.history) for n in range(3)]
        self.readers = [Reading(n, address, self.history) for n in range(2)]
        self.churning = Churning(address, self.history)
        self.members = [Member(n, address, self.history) for n in range(2)]
        self.others = [*self.members, Looking(address, self.history), self.churning]

    def look(self):
        for c in (*self.producers, *self.readers, *self.others):
            if c.error:
                raise Failed(c.error)

    def acked(self):
        return [sum(p.acked[n] for p in self.producers) for n in range(PARTITIONS)]

    def committed(self):
        """A commit that has failed may count all the same, and then no member repeats it. It shows in a look."""
        found = [0] * PARTITIONS
        for partition, offset, *_ in [*self.history.commits, *self.history.looks]:
            found[partition] = max(offset, found[partition])
        return found

    def has_committed(self, ends):
        check_settled(
            self.committed() == ends,
            f'it is at {self.committed()} of {ends}; ' + '; '.join(m.state() for m in self.members),
        )
        return True

    def goes_on(self):
        """Each partition acknowledges a new record."""
        began = self.acked()

        def more():
            self.look()
            return all(a > b for a, b in zip(self.acked(), began))

        until(more, 'no new record is acknowledged in some partition, though all nodes are there')

    def stop(self):
        for p in self.producers:
            p.going = False
        for p in self.producers:
            p.stop()
        ends = self.acked()
        for r in self.readers:
            until(lambda: self.look() or r.is_at(ends), f'reader {r.number} does not come to the end')
        until(lambda: self.look() or self.has_committed(ends), 'the group does not come to the end')
        for c in (*self.readers, *self.others):
            c.going = False
        for c in (*self.readers, *self.others):
            c.stop()
