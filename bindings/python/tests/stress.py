"""Threads and event loops share handles, and close, drop, cancel and fork at random.

    stress.py [--no-fork] FIRST_SEED COUNT

A seed fixes each thread's choices, but not their interleaving. A round fails on a crash, a hang, an exception that is no Error, a false
or lost record, a commit of a record that nobody took, and a thread or descriptor that stays."""

import asyncio
import collections
import concurrent.futures
import contextlib
import faulthandler
import gc
import itertools
import logging
import os
import random
import signal
import sys
import tempfile
import threading
import time
import traceback
import warnings
import zlib

import chronik
from chronik import START, UNTIL_END, Admin, Error, Log, Machine, Node, Producer, Record, Store, Wal, Worker
from chronik.sql import sql, sql_async, sql_parts

PATIENCE_S = 120 * float(os.environ.get('CNK_TEST_SLOWNESS', '1'))
SHARED = bool(os.environ.get('CNK_TEST_SHARED'))
OPTIONS = {
    'shared': SHARED,
    'wal_rotation_size': '2MB',
    'group_initial_rebalance_delay_ms': 0,
    'offsets_topic_num_partitions': 1,
    'shutdown_timeout_ms': 500,
    'transaction_state_log_num_partitions': 1,
}
NEVER = {
    'EBUSY': ('Consumer', 'Worker'),
    'EFORKED': ('',),
    'ECORRUPT': ('',),
    'ECORRUPTMESSAGE': ('',),
    'EINTERNAL': ('',),
}  # in these methods
counts = collections.Counter()


def made(number):
    value = b'%d ' % number * (number % 7 + 1)
    return Record(value, None if number % 3 else b'%d' % zlib.crc32(value), [('n', b'%d' % number)] * (number % 2))


def verify(record, topic='t'):
    assert record[:3] == made(int(record.value.split()[0]))[:3] and record.topic == topic, record


class Memory(dict):
    """A store's backend."""

    def put(self, key, data, only_new):
        gc.collect(0)
        self[key] = data

    def get(self, key, position, length):
        if key not in self:
            raise FileNotFoundError(key)
        return self[key][position : position + length], len(self[key])

    def list(self, prefix, after):
        return [
            (key, len(data), 0) for key, data in sorted(self.copy().items()) if key.startswith(prefix) and key > after
        ]

    def remove(self, key):
        self.pop(key, None)


class World:
    """The handles that all threads share. An action's name says which kind it takes from the pool."""

    def __init__(self, folder, rng, may_fork):
        self.folder, self.may_fork, self.numbers = folder, may_fork, itertools.count()
        self.options = {**OPTIONS, 'shards': rng.choice((1, 2)), 'calls_records_bytes': rng.choice((1, 1 << 27))}
        self.node, self.wal = (
            Node(f'{folder}/node', **self.options),
            Wal(f'{folder}/wal', file_bytes=200_000, budget_bytes=10**7, wait_for_trim=False),
        )
        self.store, self.pool = Store(Memory()), {}
        self.acknowledged, self.taken = {}, collections.defaultdict(set)
        self.over, self.is_closing, self.failures = False, False, []
        self.wal.create_stream(99)
        self.node.create_topic('t', 1)
        self.produce(rng, 600)

    def handle(self, rng, kind):
        place = kind, rng.randrange(2)
        if (found := self.pool.get(place)) is None:
            found = self.pool[place] = self.make(kind, f'{kind}{place[1]}', place[1] + 1)
        return found

    def make(self, kind, name, stream):
        if kind == 'Consumer':
            consumer = self.node.consumer(group=name)
            consumer.subscribe('t', 0)
            consumer.name = name
            return consumer
        return {
            'Reader': lambda: self.node.consumer('t'),
            'Worker': lambda: Worker(self.node, name, 't', max_poll_records=5),
            'Producer': lambda: Producer(self.node, name),
            'Machine': lambda: Machine(self.node, name, len, len),
            'Log': lambda: Log(self.wal, stream, self.store),
        }[kind]()

    def batch(self, rng, count=None):
        return [made(next(self.numbers)) for _ in range(count or rng.choice((1, 3, 40)))]

    def got(self, consumer, record):
        verify(record)
        self.taken[consumer.name].add(record.offset)

    # ---- on threads

    def produce(self, rng, count=None):
        records = self.batch(rng, count)
        self.acknowledged.update(enumerate(records, self.node.produce('t', *records, partition=0)))

    def Consumer_read(self, rng):
        consumer, limit = self.handle(rng, 'Consumer'), rng.choice((1, 5, 300))
        for n, record in enumerate(consumer.records(rng.choice((0, 20, UNTIL_END))), 1):
            self.got(consumer, record)
            if rng.random() < 0.02:
                consumer.commit()
            if n == limit:
                break

    def Consumer_read_batches(self, rng):
        consumer = self.handle(rng, 'Consumer')
        for batch in itertools.islice(consumer.batches(0), 2):
            for offset, value, key, headers, _ in zip(*batch[2:], strict=True):
                self.got(consumer, Record(value, key, list(headers), topic=batch.topic, offset=offset))

    def Consumer_commit(self, rng):
        self.handle(rng, 'Consumer').commit()

    def Consumer_pause(self, rng):
        consumer = self.handle(rng, 'Consumer')
        try:
            consumer.pause()
        finally:
            consumer.resume()

    def read_and_seek(self, rng):
        reader = self.handle(rng, 'Reader')
        loop = [reader.records(UNTIL_END)]
        loop.append(loop)  # only the garbage collector ends it
        for record in itertools.islice(loop[0], rng.choice((2, 500))):
            verify(record)
        reader.seek(START)

    def Worker_work(self, rng):
        worker = self.handle(rng, 'Worker')
        for job in itertools.islice(worker.jobs(rng.choice((0, 20, UNTIL_END))), 7):
            verify(job.record)
            self.pool['Job', rng.randrange(2)] = job
            rng.choice((job.accept, job.release, job.renew, lambda: job.pass_on('done', b''), lambda: None))()

    def answer_a_stray_job(self, rng):
        if job := self.pool.pop(('Job', rng.randrange(2)), None):
            job.accept()

    def transact(self, rng):
        producer = self.handle(rng, 'Producer')
        producer.start()
        with producer.transaction():
            producer.send('txn', *self.batch(rng))

    def propose(self, rng):
        machine = self.handle(rng, 'Machine')
        rng.choice(
            (lambda: machine.propose(b'x'), machine.read, lambda: machine.snapshot(lambda: bytes(1000)))
        )().result()

    def use_a_log(self, rng):
        log = self.handle(rng, 'Log')
        offset = log.append(*self.batch(rng))
        self.wal.sync()
        for record in log.read(offset):
            verify(record, '')
        if rng.random() < 0.3:
            log.archive()

    def use_the_wal(self, rng):
        entry = rng.randbytes(50)
        index = self.wal.append(99, entry)
        self.wal.sync()
        assert self.wal.read(99, index) == entry

    def ask(self, rng):
        rng.choice(
            (
                self.node.stats,
                self.node.partitions,
                self.node.address,
                lambda: sql(self.node, 'SELECT 1'),
                lambda: next(sql_parts(self.node, 'SELECT * FROM t')),
                lambda: Admin(self.node).search('7', 't', partial=True),
            )
        )()

    def close_or_drop(self, rng):
        place = rng.choice(('Consumer', 'Reader', 'Worker', 'Producer', 'Machine', 'Log')), rng.randrange(2)
        if (found := self.pool.pop(place, None)) and rng.random() < 0.6:
            found.close()
        gc.collect(rng.choice((0, 1)))

    def fork(self, rng):
        if not self.may_fork or rng.random() < 0.7:
            return
        if not (child := os.fork()):
            try:
                self.as_child()
            except BaseException:
                traceback.print_exc()
                os._exit(1)
            os._exit(0)
        assert (status := os.waitpid(child, 0)[1]) == 0, f'a child has ended with status {status}'

    def as_child(self):
        signal.alarm(int(PATIENCE_S))
        calls = [self.node.stats, lambda: asyncio.run(self.node.produce_async('of-children', b''))]
        while SHARED and calls:
            try:
                calls.pop()()
            except Error as error:
                assert self.is_closing and error.name in ('ESHUTDOWN', 'EFORKED'), error

        calls.append(self.wal.sync)
        for (kind, _), h in self.pool.items():
            calls.append(
                {
                    'Consumer': lambda h=h: list(h),
                    'Reader': lambda h=h: h.seek(0),
                    'Worker': lambda h=h: list(h),
                    'Job': lambda h=h: h.accept(),
                    'Producer': lambda h=h: h.start(),
                    'Machine': lambda h=h: h.snapshot(bytes),
                    'Log': lambda h=h: h.read(),
                }[kind]
            )
        for call in calls:
            try:
                raise AssertionError(f'a child gets {call()}')
            except Error as error:
                assert error.name == 'EFORKED', error
        for closed in *self.pool.values(), self.node, self.wal, self.store:
            getattr(closed, 'close', int)()

    ON_THREADS = (
        produce,
        Consumer_read,
        Consumer_read_batches,
        Consumer_commit,
        Consumer_pause,
        read_and_seek,
        Worker_work,
        answer_a_stray_job,
        transact,
        propose,
        use_a_log,
        use_the_wal,
        ask,
        close_or_drop,
        close_or_drop,
        fork,
    )

    # ---- on event loops

    async def produce_async(self, rng):
        records = self.batch(rng)
        self.acknowledged.update(enumerate(records, await self.node.produce_async('t', *records, partition=0)))

    async def Consumer_read_async(self, rng):
        consumer = self.handle(rng, 'Consumer')
        async for record in consumer:
            self.got(consumer, record)
            if rng.random() < 0.02:
                await consumer.commit_async()

    async def Worker_work_async(self, rng):
        async for job in self.handle(rng, 'Worker'):
            verify(job.record)
            await job.pass_on_async('done', b'')

    async def wait_for_a_log(self, rng):
        await self.wal.flush()
        await self.handle(rng, 'Log').wait()

    async def ask_async(self, rng):
        await rng.choice(
            (
                lambda: sql_async(self.node, 'SELECT count(*) FROM t'),
                self.handle(rng, 'Producer').start_async,
                lambda: asyncio.wrap_future(self.handle(rng, 'Machine').read()),
            )
        )()

    ON_LOOPS = produce_async, Consumer_read_async, Worker_work_async, wait_for_a_log, ask_async

    # ---- the round

    @contextlib.contextmanager
    def judged(self, action):
        try:
            yield
            counts[action.__name__] += 1
        except (asyncio.TimeoutError, asyncio.CancelledError):
            counts['cancelled'] += 1
        except Error as error:
            counts[error.name] += 1
            if action.__name__.startswith(NEVER.get(error.name, ())):
                self.failures.append(traceback.format_exc())
        except BaseException:
            self.failures.append(traceback.format_exc())

    def run_thread(self, rng):
        while not self.over:
            with self.judged(action := rng.choice(self.ON_THREADS)):
                action(self, rng)
            time.sleep(rng.random() / 500)

    def run_loops(self, rng):
        async def task(action):
            with self.judged(action):
                await asyncio.wait_for(action(self, rng), rng.choice((0.0005, 0.005, 0.05)))

        async def loop():
            tasks = [asyncio.ensure_future(task(rng.choice(self.ON_LOOPS))) for _ in range(4)]
            await asyncio.wait(tasks, timeout=rng.choice((0.002, 0.1)))  # the loop may end under its calls

        while not self.over:
            asyncio.run(loop())

    def wait_for_ever(self):
        """Only a close ends these."""
        with self.judged(self.wait_for_ever):
            for record in self.node.consumer('t'):
                verify(record)

    def run(self, rng):
        jobs = [(self.run_thread, random.Random(rng.random())) for _ in range(4)] + [
            (self.run_loops, random.Random(rng.random())) for _ in range(2)
        ]
        with concurrent.futures.ThreadPoolExecutor(10) as threads:
            running = [threads.submit(*job) for job in (*jobs, (self.wait_for_ever,))]
            goal = counts.copy().total() + rng.randrange(50, 1000)
            while counts.copy().total() < goal and not self.failures:
                time.sleep(0.01)
            closing = [self.node.close, self.node.close, self.wal.close, self.store.close]
            rng.shuffle(closing)
            self.is_closing = True
            try:
                list(threads.map(lambda close: close(), closing))
                self.check_directories()
            finally:
                self.over = True
            for future in running:
                future.result()
        assert not self.failures, '\n'.join(self.failures[:3])
        self.check_records()

    def check_directories(self):
        """A close has released them, though the other threads go on."""
        Wal(f'{self.folder}/wal', file_bytes=200_000).close()

    def check_records(self):
        with Node(f'{self.folder}/node', **self.options) as node:
            stored = {r.offset: r[:3] for r in node.consumer('t').records(UNTIL_END)}
            assert all(stored.get(offset) == record[:3] for offset, record in self.acknowledged.items()), (
                'LOST an acknowledged record'
            )
            for group in set(node.groups()) & {'Consumer0', 'Consumer1'}:
                for partition in node.group(group):
                    assert not (skipped := set(range(partition.offset)) - self.taken[group]), (
                        f'LOST: {group} has committed {sorted(skipped)[:9]}'
                    )


def leftovers():
    gc.collect()
    return threading.active_count(), len(os.listdir('/dev/fd'))


def main(first, count, may_fork):
    logging.getLogger('chronik').disabled = True
    warnings.simplefilter('ignore', DeprecationWarning)  # of a fork beside threads
    faulthandler.enable()
    unraisable = []
    sys.unraisablehook = threading.excepthook = lambda what: unraisable.append(
        traceback.format_exception(what.exc_value)
    )
    before = leftovers()
    for seed in range(first, first + count):
        print('seed', seed, flush=True)
        faulthandler.dump_traceback_later(PATIENCE_S, exit=True)
        rng = random.Random(seed)
        sys.setswitchinterval(rng.choice((1e-5, 1e-4, 5e-3)))
        gc.set_threshold(rng.choice((20, 700)))
        with tempfile.TemporaryDirectory(prefix='chronik-stress-') as folder:
            World(folder, rng, may_fork).run(rng)
        while leftovers() != before:  # the watchdog ends this wait
            time.sleep(0.01)
        assert not unraisable and not chronik.store._backends, unraisable
    print(dict(sorted(counts.items())))


if __name__ == '__main__':
    main(int(sys.argv[-2]), int(sys.argv[-1]), '--no-fork' not in sys.argv)
