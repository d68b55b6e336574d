"""Threads, event loops, signal handlers and children share objects. stress.py mixes the same things at random."""

import asyncio
import gc
import itertools
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import PATIENCE_S, SHARED, SMALL, plain_only, raises, run

import chronik
from chronik import UNTIL_END, Log, Machine, Node, Store, Wal, Worker, may_have_happened


def test_threads_and_loops_get_each_record_once(node):
    async def on_a_loop():
        return [r.offset async for r in consumer.records_async(UNTIL_END)]

    for _ in range(20):
        node.produce('t', *[b'x'] * 1000)
    consumer = node.consumer('t', fetch_max_bytes=1)
    readers = [lambda: [r.offset for r in consumer.records(UNTIL_END)], lambda: asyncio.run(on_a_loop())] * 2
    with ThreadPoolExecutor(4) as pool:
        assert sorted(itertools.chain(*pool.map(lambda read: read(), readers))) == list(range(20000))


def test_a_reader_with_a_timeout_ends_beside_one_without(node):
    node.create_topic('t')
    for shared, loop in (node.consumer('t'), 'records'), (Worker(node, 'g', 't'), 'jobs'):
        with ThreadPoolExecutor(1) as pool, shared:
            for_ever = pool.submit(list, shared)
            assert [list(getattr(shared, loop)(timeout)) for timeout in (0, 10, UNTIL_END)] == [
                [],
                [],
                [],
            ] and not for_ever.done()
        assert for_ever.result() == []


def test_calls_keep_their_order_while_they_wait_for_room():
    async def send():
        return await asyncio.gather(*(node.produce_async('t', b'x', partition=0) for _ in range(50)))

    with Node('data', calls_records_bytes=1, **SMALL) as node:
        node.create_topic('t')
        assert asyncio.run(send()) == list(range(50))


def test_a_cancelled_call_says_whether_it_may_have_happened():
    async def send(value):
        try:
            await node.produce_async('t', value, partition=0)
        except asyncio.CancelledError as cancelled:
            verdicts[value] = may_have_happened(cancelled)

    async def cancel_all():
        tasks = [asyncio.ensure_future(send(b'%d' % n)) for n in range(200)]
        await asyncio.sleep(0)
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)

    async def time_out():
        with Wal('wal', file_bytes=10**6) as wal, pytest.raises(asyncio.TimeoutError) as caught:
            await asyncio.wait_for(Log(wal, 1).wait(), 0.5)
        return may_have_happened(caught.value)

    verdicts = {}
    with Node('data', calls_records_bytes=1, **SMALL) as node:
        node.create_topic('t')
        asyncio.run(cancel_all())
        node.produce('t', b'last', partition=0)
        stored = {r.value for r in node.consumer('t').records(UNTIL_END)}
    assert (
        False in verdicts.values()
        and all(may == (value in stored) for value, may in verdicts.items())
        and asyncio.run(time_out())
    )


def test_a_dropped_node_releases_its_directory():
    node = Node('data', **SMALL)
    node.produce('t', *[b'x'] * 100)
    cycle = [iter(node.consumer('t')), iter(Worker(node, 'g', 't'))]
    cycle += [next(cycle[0]), next(cycle[0]), next(cycle[1]), cycle]
    del node, cycle
    gc.collect()
    Node('data', **SMALL).close()


def test_a_signal_handler_closes_the_node():
    run("""import itertools, signal, chronik
for n in range(1, 20):
    node = chronik.Node('data', wal_rotation_size='2MB')
    consumer = node.consumer('t')
    signal.signal(signal.SIGALRM, lambda *_: node.close())
    signal.setitimer(signal.ITIMER_REAL, n / 700)
    try:
        while True:
            node.produce('t', *[b'x'] * 20)
            list(itertools.islice(consumer, 20))
    except chronik.Error as error:
        assert error.name == 'ESHUTDOWN', error""")


def test_ctrl_c_leaves_a_consumer_usable():
    run("""import signal, chronik
def interrupt(*_):
    global armed
    if armed:
        armed = False
        raise KeyboardInterrupt
signal.signal(signal.SIGALRM, interrupt)
with chronik.Node('data', wal_rotation_size='2MB') as node:
    node.produce('t', *[b'x'] * 2000)
    consumer = node.consumer('t', max_poll_records=20)
    next(iter(consumer))
    for n in range(1, 200):
        try:
            armed = True
            signal.setitimer(signal.ITIMER_REAL, n / 100000)
            for record in consumer.records(chronik.UNTIL_END): pass
            armed = False
        except KeyboardInterrupt:
            pass
        consumer.seek(0)
    signal.setitimer(signal.ITIMER_REAL, 0)
    assert len(list(consumer.records(chronik.UNTIL_END))) == 2000""")


def test_a_close_ends_the_wait_for_a_trim():
    def fill():
        while True:
            appended.append(wal.append(1, bytes(10000)))

    appended = []
    with ThreadPoolExecutor(1) as pool, Wal('wal', file_bytes=100000, budget_bytes=400000) as wal:
        wal.create_stream(1)
        filling = pool.submit(fill)
        while len(appended) < 100:  # more than the budget holds
            time.sleep(0.05)
            if last := len(appended):
                wal.sync()
                wal.trim(1, last + 1)
    with raises('ESHUTDOWN'):
        filling.result(PATIENCE_S)


@plain_only('chronik_machine_new is refused')
def test_a_machine_refuses_waits_that_cannot_end(node):
    machine = Machine(node, 'm', lambda _: machine.read().result(), len)
    with raises('EINVAL'):
        machine.propose(b'').result()
    locked = Machine(node, 'locked', len, len)
    locked.room().result(PATIENCE_S)
    with locked.lock:
        proposed = locked.propose(b'')
        locked.close()
    assert proposed.exception(PATIENCE_S).name == 'ECANCELED'


@plain_only('chronik_machine_new is refused')
def test_two_machines_close_their_node(node):
    both = threading.Barrier(2)
    machines = [Machine(node, 'm', lambda _: (both.wait(), node.close(), closed.release()), len) for _ in range(2)]
    closed = threading.Semaphore(0)
    machines[0].propose(b'')
    assert closed.acquire(timeout=PATIENCE_S) and closed.acquire(timeout=PATIENCE_S)


def test_a_backend_cannot_call_its_log():
    class Calling:
        def put(self, key, data, only_new):
            log.archive()

        def list(self, prefix, after):
            return []

    with Wal('wal', file_bytes=10**6) as wal, Log(wal, 1, Store(Calling())) as log:
        log.append(b'x')
        wal.sync()
        with pytest.raises(chronik.Error, match='must not call'):
            log.archive()


def test_a_child_of_a_program_with_an_event_loop():
    assert run("""import asyncio, os, chronik
node = chronik.Node('data', wal_rotation_size='2MB')
asyncio.run(node.produce_async('t', b'x'))
if not os.fork():
    try:
        asyncio.run(node.produce_async('t', b'x'))
    except chronik.Error as error:
        print(error.name)
    node.close()
else:
    print(os.wait()[1], asyncio.run(node.produce_async('t', b'x')))""") == ('0 2\n' if SHARED else 'EFORKED\n0 1\n')
