"""A close, a cancel or a timeout never passes for a success, nor for the end of the records."""

import asyncio
import contextlib
import logging
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import PATIENCE_S, raises, run

import chronik
from chronik import UNTIL_END, Log, Machine, Wal, Worker, may_have_happened
from chronik.sql import sql_parts


@pytest.mark.parametrize('way', ['direct', 'gather', 'shield', 'task', 'thread', 'future'])
def test_a_cancelled_write_that_has_begun_may_have_happened(node, host, way):
    async def ask():
        try:
            await {
                'direct': write,
                'gather': lambda: asyncio.gather(write(), write()),
                'shield': lambda: asyncio.shield(write()),
                'task': lambda: asyncio.wait([asyncio.ensure_future(write())]),
                'thread': lambda: asyncio.to_thread(node.produce, 't', b''),
                'future': lambda: asyncio.wrap_future(machine.propose(b'')),
            }[way]()
            await asyncio.Event().wait()
        except asyncio.CancelledError as cancelled:
            return may_have_happened(cancelled)

    async def cancel():
        task = asyncio.ensure_future(ask())
        for _ in range(3):
            await asyncio.sleep(0)
        task.cancel()
        return await task

    def write():
        return node.produce_async('t', b'')

    with Machine(host, 'm', len, len) as machine:
        assert asyncio.run(cancel()) is True


def test_only_a_refusal_proves_that_nothing_was_written(node, host):
    with Machine(host, 'm', int, len) as machine:
        for call, verdict in (
            (lambda: node.produce('t', 'text'), False),
            (lambda: node.produce('t\0', b''), False),
            (lambda: int('x'), True),
            (lambda: machine.propose(b'no number').result(), True),
        ):
            with pytest.raises((TypeError, ValueError)) as caught:
                call()
            assert may_have_happened(caught.value) is verdict
    assert all(
        map(may_have_happened, (TimeoutError(), asyncio.TimeoutError(), asyncio.CancelledError(), KeyboardInterrupt()))
    )


@pytest.mark.parametrize(
    ('ending', 'said'),
    [
        ('with it: pass', 'Error'),
        ('it.close()', 'Error'),
        ('with it: sys.exit(0)', 'Error'),
        ('del it', ''),
        ('with it: 1 / 0', 'ZeroDivisionError'),
        ('try: 1 / 0\n    finally: it.close()', 'ZeroDivisionError'),
    ],
)
def test_a_close_reports_a_failed_sync(ending, said):
    make, write = "Wal('d', 10**6)", 'it.create_stream(1); limit(50000); it.append(1, bytes(100000))'
    assert (
        run(f"""import contextlib, resource, sys
from chronik import *
def limit(size): resource.setrlimit(resource.RLIMIT_FSIZE, (size, resource.getrlimit(resource.RLIMIT_FSIZE)[1]))
sys.unraisablehook = print
it = {make}
with contextlib.suppress(Error): {write}
try:
    {ending}
except Exception as error:
    print(type(error).__name__, end='')
    assert 'is closed, but' in str(error) + str(vars(error).get('__notes__'))
    it.close()
limit(10**9)
{make}.close()""")
        == said
    )


def test_a_close_does_not_complete_a_loop(node):
    async def read(loop):
        return [item async for item in loop]

    node.produce('t', *[b'x'] * 100)
    consumer, worker = node.consumer('t'), Worker(node, 'g', 't')
    cut = [consumer.records(UNTIL_END), worker.jobs(UNTIL_END)]
    endless, not_begun = [consumer.records(60000), iter(worker)], iter(consumer)
    for loop in *cut, *endless:
        next(loop)
    node.close()
    assert [list(loop) for loop in endless] == [[], []]
    for loop in *cut, not_begun, consumer, worker, consumer.batches(0):
        with pytest.raises(chronik.Error, match='is closed', check=lambda error: error.name == 'ESHUTDOWN'):
            list(loop)
    for loop in consumer, worker, consumer.records_async(UNTIL_END), worker.jobs_async(0):
        with raises('ESHUTDOWN'):
            asyncio.run(read(loop))


def test_an_endless_loop_that_races_with_a_close_ends_quietly_once(node):
    async def read():
        return [job async for job in worker]

    async def race():
        task = asyncio.ensure_future(read())
        worker.close()
        return await task

    consumer, worker = node.consumer('t'), Worker(node, 'g', 't')
    consumer.close()
    with ThreadPoolExecutor(1) as pool:
        assert pool.submit(list, consumer).result() == asyncio.run(race()) == []
        assert pool.submit(list, consumer).exception().name == 'ESHUTDOWN'


def test_async_iterators_survive_a_cancel(node):
    async def work():
        loops = aiter(node.consumer('t')), aiter(Worker(node, 'g', 't')), node.consumer('t').batches_async()
        for loop in loops:
            with pytest.raises(asyncio.TimeoutError):
                await asyncio.wait_for(anext(loop), 0.02)
        await node.produce_async('t', b'a')
        record, job, batch = [await anext(loop) for loop in loops]
        assert record.value == job.record.value == batch.values[0] == b'a'

    node.create_topic('t')
    asyncio.run(work())


@pytest.mark.parametrize('timeout_ms', [UNTIL_END, 200])
def test_a_loop_that_is_often_cancelled_gives_each_record_and_ends(node, timeout_ms):
    async def work():
        loop, got = consumer.records_async(timeout_ms), []
        while True:
            task = asyncio.ensure_future(anext(loop, None))
            await asyncio.wait([task], timeout=0.001)
            task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                if not (record := await task):
                    return got
                got.append(record.offset)

    node.produce('t', *[b'x'] * 500)
    consumer = node.consumer('t', max_poll_records=50)
    got = asyncio.run(work())
    late = [] if timeout_ms == UNTIL_END else [r.offset for r in consumer.records(UNTIL_END)]  # on a slow machine
    assert got + late == list(range(500))


def test_a_backlog_lets_other_tasks_run(node):
    async def work(source):
        other = asyncio.get_running_loop().create_future()
        async for item in source:
            if (offset := getattr(item, 'record', item).offset) == 2:
                asyncio.get_running_loop().call_soon(other.set_result, None)
            if other.done():
                return offset
            time.sleep(0.001)  # noqa: ASYNC251

    node.produce('t', *[b'x'] * 200)
    assert asyncio.run(work(node.consumer('t'))) < 10 and asyncio.run(work(Worker(node, 'g', 't'))) < 10


def test_an_interrupted_iterator_does_not_seem_complete(node, monkeypatch):
    def interrupt(*_, **__):
        raise KeyboardInterrupt

    node.produce('t', b'x')
    with Wal('wal', file_bytes=10**6) as wal, Log(wal, 1) as log:
        jobs = Worker(node, 'g', 't').jobs(UNTIL_END)
        loops = (
            node.consumer('t').records(),
            node.consumer('t').batches(),
            log.records(),
            wal.streams(),
            sql_parts(node, 'SELECT 1'),
        )
        with monkeypatch.context() as patch:
            patch.setattr(chronik._guard.Guard, 'check_caller', interrupt)
            for loop in jobs, *loops:
                with pytest.raises(KeyboardInterrupt):
                    next(loop)
        assert len(list(jobs)) == 1
        for loop in loops:
            with pytest.raises(RuntimeError, match='begin a new loop'):
                next(loop)
            loop.close()
            assert list(loop) == []


def test_a_wait_for_a_trim_warns_and_ends_at_one_ctrl_c(monkeypatch):
    class Interrupting(logging.Handler):
        def emit(self, record):
            said.append(record.getMessage())
            signal.setitimer(signal.ITIMER_REAL, 0.02)

    async def fill():
        with Wal('wal', file_bytes=100000, budget_bytes=400000, wait_for_trim=True) as wal:
            wal.create_stream(1)
            while True:
                wal.append(1, bytes(10000))

    said = []
    monkeypatch.setattr(chronik.wal, '_WARN_AFTER_S', 0.05)
    monkeypatch.setattr(logging.getLogger('chronik'), 'handlers', [Interrupting()])
    before = (
        signal.signal(signal.SIGINT, signal.default_int_handler),
        signal.signal(signal.SIGALRM, lambda *_: signal.raise_signal(signal.SIGINT)),
    )
    try:
        with pytest.raises(KeyboardInterrupt):
            asyncio.run(asyncio.wait_for(fill(), PATIENCE_S))
    finally:
        signal.signal(signal.SIGINT, before[0])
        signal.signal(signal.SIGALRM, before[1])
    assert len(said) == 1 and 'wait_for_trim=False' in said[0]
