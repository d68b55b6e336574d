"""The steps of steps.h through the Python package, or through Python's sqlite3 if the first argument is `sqlite3`."""

import collections
import functools
import os
import sqlite3
import sys
import threading
import time

import chronik

ROUNDS, FEW, PICKS, BATCH, FIRST_N, PAGE, DAY_S = 4, 100, 2000, 1000, 1_000_000, 100, 86400

with open(sys.argv[-1], 'rb') as f:
    KEYS, VALUES = map(list, zip(*(line.rstrip().split(b' ', 1) for line in f), strict=True))
COUNT = len(VALUES)
PICKED = [(i + 1) * 7919 % COUNT for i in range(PICKS)]
began_s = 0.0


def begin():
    global began_s
    began_s = time.process_time()


def done(step, operations):
    print(step, operations, time.process_time() - began_s)
    begin()


def check_any(value):
    assert value == VALUES[int(value[5:12]) - FIRST_N]


def batches(**more):
    for at in range(0, COUNT, BATCH):
        yield [chronik.Record(VALUES[i], KEYS[i], **more) for i in range(at, min(at + BATCH, COUNT))]


@functools.cache
def node():
    return chronik.Node('node')


class Package:
    def wal(self, name):
        with chronik.Wal(name) as wal:
            wal.create_stream(1)
            begin()
            for value in VALUES:
                wal.append(1, value)
            wal.sync()
            done('append', COUNT)

            for step, places in ('read', range(COUNT)), ('pick', PICKED):
                assert all(wal.read(1, i + 1) == VALUES[i] for i in places)
                done(step, len(places))

            for i in range(1, FEW + 1):
                wal.truncate(1, COUNT - i)
            done('truncate', FEW)

    def log(self, name):
        with chronik.Wal(name) as wal, chronik.Log(wal, 1) as log:
            begin()
            for key, value in zip(KEYS, VALUES, strict=True):
                log.append(chronik.Record(value, key))
            wal.sync()
            done('append', COUNT)

            assert [r.value for r in log.records(0)] == VALUES
            done('read', COUNT)

    def topic(self, name):
        node().create_topic(name, 1)
        producer = node().producer(name)
        producer.start()

        begin()
        for batch in batches():
            node().produce(name, *batch, partition=0)
        done('produce', COUNT)

        with node().consumer(name) as consumer:
            assert [r.value for r in consumer.records(chronik.UNTIL_END)] == VALUES
        done('consume', COUNT)

        assert all(node().sql('SELECT 1').rows[0][0] == 1 for _ in range(FEW))
        done('constant', FEW)
        for i in PICKED[:FEW]:
            assert node().sql(f'SELECT _value FROM {name} WHERE _offset = $1', i).rows[0][0] == VALUES[i].decode()
        done('record', FEW)
        assert [hit.value for hit in node().search(str(FIRST_N + PICKED[0]), name).hits] == [VALUES[PICKED[0]]]
        done('search', COUNT)

        for i in range(FEW):
            assert node().produce(name, chronik.Record(VALUES[i], KEYS[i]), partition=0) == COUNT + i
        done('commit', FEW)
        for i in range(FEW):
            producer.send(name, chronik.Record(VALUES[i], KEYS[i]), partition=0)
            producer.commit()
        done('transaction', FEW)
        producer.close()

    def queue(self, name, **settings):
        queue, stop, finished = node().queue(name, **settings), threading.Event(), []

        def handle(job):
            finished.append(job.record.value)
            if len(finished) == FEW:
                stop.set()

        begin()
        for batch in batches():
            queue.enqueue(*batch)
        done('enqueue', COUNT)
        for i in range(FEW):
            queue.enqueue(chronik.Record(VALUES[i], KEYS[i]))
        done('add', FEW)

        queue.work(handle, stop=stop)
        done('work', len(finished))
        for value in finished:
            check_any(value)

    def ordered(self, name):
        self.queue(name, share_order='key')

    def schedule(self, name):
        queue = node().queue(name)
        queue.schedule(VALUES[0], delay=DAY_S, id=KEYS[0].decode())
        for batch in batches(time_ms=int(time.time() + DAY_S) * 1000):
            node().produce(f'{name}.scheduled', *batch, partition=0)
        assert queue.count_scheduled() == COUNT

        begin()
        for i in PICKED[:FEW]:
            queue.schedule(VALUES[i], delay=DAY_S, id=KEYS[i].decode())
        done('schedule', FEW)
        assert all(queue.find_scheduled(KEYS[i].decode()).record.value == VALUES[i] for i in PICKED[:FEW])
        done('find', FEW)
        assert sorted(job.record.value for job in queue.list_scheduled()) == VALUES
        done('list', COUNT)
        assert all(queue.cancel(KEYS[i].decode()) for i in PICKED[:FEW])
        done('cancel', FEW)

    def machine(self, name):
        applied, under_way = [], collections.deque()
        with chronik.Machine(node(), name, applied.append, applied.append) as machine:
            machine.read().result()
            begin()
            for value in VALUES:
                under_way.append(machine.propose(value))
                if len(under_way) == BATCH:
                    under_way.popleft().result()
            under_way[-1].result()
            done('propose', COUNT)
        assert applied == VALUES


class Sqlite:
    """As sqlite.c."""

    INSERT_MORE = 'INSERT INTO t (key, value) VALUES (:key, :value)'

    def fill(self, name, step, batch):
        self.db = sqlite3.connect(name, isolation_level=None)
        self.db.executescript(
            'PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; CREATE TABLE t (id INTEGER PRIMARY KEY, key, value, due)'
        )

        begin()
        for at in range(0, COUNT, batch):
            self.db.execute('BEGIN')
            for i in range(at, min(at + batch, COUNT)):
                self.db.execute('INSERT INTO t VALUES (?1, ?2, ?3, ?1)', (i, KEYS[i], VALUES[i]))
            self.db.execute('COMMIT')
        done(step, COUNT)

    def scan(self, step):
        assert [value for _, _, value in self.db.execute('SELECT id, key, value FROM t')] == VALUES
        done(step, COUNT)

    def repeat(self, step, text, places=PICKED[:FEW]):
        for i in places:
            cursor = self.db.execute(text, {'i': i, 'key': KEYS[i], 'value': VALUES[i]})
            rows = cursor.fetchall()
            assert rows == [(VALUES[i],)] if cursor.description else cursor.rowcount == 1
        done(step, len(places))

    def wal(self, name):
        self.fill(name, 'append', COUNT)
        self.scan('read')
        self.repeat('pick', 'SELECT value FROM t WHERE id = :i', PICKED)
        self.repeat('truncate', 'DELETE FROM t WHERE id = (SELECT max(id) FROM t)')

    def log(self, name):
        self.fill(name, 'append', COUNT)
        self.scan('read')

    def topic(self, name):
        self.fill(name, 'produce', BATCH)
        self.scan('consume')
        self.repeat('commit', self.INSERT_MORE)
        self.repeat('transaction', self.INSERT_MORE)

    def queue(self, name):
        self.fill(name, 'enqueue', BATCH)
        self.repeat('add', self.INSERT_MORE)
        self.repeat('work', 'DELETE FROM t WHERE id = (SELECT min(id) FROM t) RETURNING value', range(FEW))

    def schedule(self, name):
        self.fill(name, 'fill', BATCH)
        self.db.executescript('CREATE UNIQUE INDEX by_key ON t (key); CREATE INDEX by_due ON t (due)')

        begin()
        self.repeat('schedule', 'REPLACE INTO t (key, value, due) VALUES (:key, :value, :i)')
        self.repeat('find', 'SELECT value FROM t WHERE key = :key')
        page = f'SELECT key, value, due FROM t WHERE due >= ? ORDER BY due LIMIT {PAGE}'
        assert sorted(row[1] for at in range(0, COUNT, PAGE) for row in self.db.execute(page, (at,))) == VALUES
        done('list', COUNT)
        self.repeat('cancel', 'DELETE FROM t WHERE key = :key')


os.chdir(sys.argv[-2])
for number in range(ROUNDS):
    getattr(Sqlite() if sys.argv[1] == 'sqlite3' else Package(), sys.argv[-3])(f't{number}')
