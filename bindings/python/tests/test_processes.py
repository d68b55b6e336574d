"""shared=True: forked children, and loops whose server is killed."""

import asyncio
import itertools
import os
import re
import signal
import threading

import pytest
from conftest import SMALL, raises, run

import chronik
from chronik import UNTIL_END

OPTIONS = {**SMALL, 'share_coordinator_state_topic_num_partitions': 1}
GEVENT = 'from gevent import monkey; monkey.patch_all()'


@pytest.fixture
def node():
    with chronik.Node('data', shared=True, **OPTIONS) as opened:
        yield opened


def kill_server(node):
    """Returns when the next one serves."""
    with raises('EBUSY') as busy:
        chronik.Node('data', shared=False)
    os.kill(int(re.search(r'\(pid (\d+)\)', str(busy.value))[1]), signal.SIGKILL)
    node.stats()


def test_only_the_program_names_listeners(node):
    assert node.address('kafka') is node.address('http') is None
    with chronik.Node('other', shared=True, kafka_enable=True, kafka_port=0, bind_addr='127.0.0.1') as first:
        for shared in True, 'Attach':
            with chronik.Node('other', shared=shared) as second:
                assert second.address() == first.address() is not None
    with chronik.Node('served', shared='serve', bind_addr='127.0.0.1', kafka_port=0, http_port=0) as server:
        assert server.address('kafka') is server.address('http') is None


def test_calls_are_refused_by_name(node):
    with pytest.raises(chronik.Error, match='chronik_machine_new is not offered'):
        chronik.Machine(node, 'm', len, len)
    with pytest.raises(chronik.Error, match='chronik_node_store_set is not offered'):
        chronik.Node('data', chronik.Store('.'), shared=True)


@pytest.mark.parametrize(
    ('in_parent', 'in_child'), [('', ''), (GEVENT, ''), ('', GEVENT)], ids=['threads', 'gevent', 'gevent_with_preload']
)
def test_a_child_and_a_grandchild_use_the_node(in_parent, in_child):
    program = f"""{in_parent}
import asyncio, os, sys, threading, warnings, chronik
warnings.simplefilter('ignore')
sys.stderr = sys.stdout
node = chronik.Node('data', shared=True, **{OPTIONS})
admin, consumer, producer = node.admin(), node.consumer('t'), node.producer('p')
os.chdir('/')

def use():
    counts = []
    node.produce('t', b'x')
    def count():
        counts.append(len(list(node.consumer('t').records(chronik.UNTIL_END))))
    threads = [threading.Thread(target=count) for _ in range(4)]
    [thread.start() for thread in threads]
    [thread.join() for thread in threads]
    assert counts == [asyncio.run(node.produce_async('t', b'x'))] * 4 and admin.nodes() == {{1: 'up'}}

def fork(function):
    if not (pid := os.fork()):
        function()
        node.close()
        sys.stdout.flush()
        os._exit(0)
    assert os.waitpid(pid, 0)[1] == 0

def child():
    {in_child}
    use()
    fork(use)
    for call in lambda: list(consumer), producer.start, lambda: asyncio.run(producer.start_async()):
        try:
            call()
        except chronik.Error as error:
            print(error.name)

use()
fork(child)
fork(int)
print(len(list(consumer.records(chronik.UNTIL_END))))
node.close()
"""
    assert run(program) == 'EFORKED\n' * 3 + '6\n'


def test_children_of_busy_threads_close_the_node():
    program = f"""import multiprocessing, threading, chronik
def write():
    while not over.is_set():
        node.produce('busy', b'x')
def child():
    node.produce('t', b'x')
    node.sql('SELECT 1')
    node.close()
    assert threading.active_count() == 1

with chronik.Node('data', shared=True, **{OPTIONS}) as node:
    over, writer = threading.Event(), threading.Thread(target=write)
    writer.start()
    children = [multiprocessing.get_context('fork').Process(target=child) for _ in range(4)]
    [c.start() for c in children]
    [c.join() for c in children]
    over.set()
    writer.join()
    print([c.exitcode for c in children], node.offset('t', 0))
"""
    assert run(program) == '[0, 0, 0, 0] 4\n'


@pytest.mark.parametrize('way', ['records', 'batches', 'records_async'])
def test_a_loop_gives_each_record_once_through_kills(node, way):
    def take(item):
        offsets = getattr(item, 'offsets', None) or [item.offset]
        got.extend(offsets)
        if kills.intersection(offsets):
            kills.difference_update(offsets)
            kill_server(node)

    async def read():
        async for item in loop:
            take(item)

    node.produce('t', *[b'x'] * 300)
    loop, got, kills = getattr(node.consumer('t', max_poll_records=100), way)(UNTIL_END), [], {0, 150, 299}
    if way == 'records_async':
        asyncio.run(read())
    else:
        list(map(take, loop))
    assert got == list(range(300))


def test_a_commit_after_a_kill_covers_the_taken_records(node):
    node.produce('t', *[b'x'] * 100)
    consumer = node.consumer(group='g')
    consumer.subscribe('t', 0)
    loop = iter(consumer)
    list(itertools.islice(loop, 30))

    kill_server(node)
    consumer.commit()
    assert node.group('g')[0].offset == next(loop).offset == 30


def test_the_next_server_has_loaded_the_groups(node):
    async def commit_often():
        await asyncio.gather(*(consumer.commit_async() for _ in range(2000)))

    node.produce('t', b'x')
    consumer = node.consumer(group='g')
    consumer.subscribe('t', 0)
    next(iter(consumer))
    for _ in range(3):
        asyncio.run(commit_often())
        kill_server(node)
        consumer.commit()


def test_a_member_goes_on_after_a_kill(node):
    node.produce('t', *[b'x'] * 30)
    consumer, got = node.consumer('t', group='g', max_poll_records=10), []
    for record in consumer.records(UNTIL_END):
        got.append(record.offset)
        if len(got) == 15:
            kill_server(node)
        consumer.commit()

    assert got == list(range(30))
    assert node.group('g')[0].offset == 30


def test_a_loop_over_jobs_goes_on_after_a_kill(node, caplog):
    node.produce('t', *[b'x'] * 3)
    got = []
    for job in node.worker('w', 't').jobs(UNTIL_END):
        with job:
            got.append(job.record.offset)
            if got == [0]:
                kill_server(node)
    assert got == [0, 1, 2] and 'cannot accept' not in caplog.text


def test_work_outlives_a_killed_worker_and_a_killed_server(node):
    def handle(job):
        runs.append((job.record.value, job.deliveries))
        kill_server(node)
        stop.set()

    q, runs, stop = node.queue('q', share_redelivery_delay_ms=0), [], threading.Event()
    q.enqueue(b'job')
    run("""import os, chronik
if not os.fork():
    chronik.Node('data', shared=True).queue('q', share_redelivery_delay_ms=0).work(lambda _: os.kill(os.getpid(), 9))
assert os.wait()[1] == 9""")

    q.work(handle, stop=stop)
    assert runs == [(b'job', 2)] and q.counts() == chronik.QueueCounts(0, 0, 0, 0)
