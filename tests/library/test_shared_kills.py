"""Kills the server and the clients of a shared directory under load, and freezes them. CNK_TEST_KILLS sets the count."""

import contextlib
import itertools
import os
import random
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from shared_directory import SMALL, end_server, freeze, program, refusal, server, shared, values

from lib import until
from lib.embedded import chronik

KILLS = int(os.environ.get('CNK_TEST_KILLS', '1000'))
WRITER = """
import itertools, time
for n in itertools.count():
    value = b'%d-%d' % ({writer}, n)
    try:
        node.produce('t', value)
        os.write(1, value + b'\\n')
    except chronik.Error as e:
        assert e.name == 'ESTORAGE', e
    time.sleep(0.001)"""


@pytest.fixture(autouse=True)
def in_own_folder(d, monkeypatch):
    monkeypatch.chdir(d)


def test_kills_lose_and_duplicate_nothing():
    """One consumer reads through all of it."""
    draw, followed = random.Random(1), []

    with shared() as node, open('acknowledged', 'ab') as journal, contextlib.ExitStack() as stack:
        node.create_topic('t')
        consumer = node.consumer('t')

        def start(number):
            return stack.enter_context(program(WRITER.format(writer=number), stdout=journal))

        writers = [start(KILLS + i) for i in range(3)]
        for kill in range(KILLS):
            size = os.path.getsize('acknowledged')
            until(lambda size=size: os.path.getsize('acknowledged') > size, 'no writer goes on')
            assert [w.poll() for w in writers] == [None] * 3
            followed += [r.value for r in consumer.records(chronik.UNTIL_END)]

            if draw.random() < 0.9:
                end_server()
            else:
                writers.pop(0).kill()
                writers.append(start(kill))

        stack.close()
        end_server()
        stored = values(node, 't')
        followed += [r.value for r in consumer.records(chronik.UNTIL_END)]

    acknowledged = Path('acknowledged').read_bytes().split()
    print(f'{KILLS} kills: {len(acknowledged)} records acknowledged, {len(stored)} stored')
    assert len(set(stored)) == len(stored) and set(acknowledged) <= set(stored)
    assert followed == stored


@pytest.mark.parametrize('how', [signal.SIGKILL, signal.SIGTERM])
def test_replacements_repeat_no_job(how):
    """Every third server ends just after its start. The longest time without a new job is printed."""
    draw, stop, runs, times = random.Random(1), threading.Event(), [], []

    def handle(job):
        runs.append(job.record.offset)
        times.append(time.monotonic())
        stop.wait(None if job.record.offset == 0 else 0.01)

    with shared() as node, ThreadPoolExecutor() as pool:
        q = node.queue('q', share_delivery_count_limit=10)
        last = q.enqueue(b'long')
        working = pool.submit(q.work, handle, threads=4, stop=stop)
        try:
            for kill in range(KILLS // 10):
                while last < len(runs) + 100:
                    last = q.enqueue(b'short')
                until(lambda count=len(runs): len(runs) > count, 'the queue stalls')  # noqa: B008

                for _ in range(1 + kill % 2):
                    time.sleep(draw.random() / 20)
                    end_server(how)
                    node.partitions()
            until(lambda: len(set(runs)) == last + 1, 'a job is missing')
        finally:
            stop.set()

        working.result()
        assert sorted(runs) == list(range(last + 1)) and q.counts()[:4] == (0, 0, 0, 0)
    print(f'{len(runs)} jobs; the longest pause was {max(b - a for a, b in itertools.pairwise(times)):.2f} s')


def test_a_frozen_program_misses_the_grace_period():
    holds = """
worker = node.worker('w', 't', lock_renew_ms=-1); job = next(worker.jobs()); print('holds'); input()
try: job.accept()
except chronik.Error as e: print(e.name)"""

    with shared(**SMALL) as node:
        node.produce('t', b'a')
        with program(holds) as frozen:
            assert frozen.stdout.readline() == 'holds\n'
            freeze(frozen)
            end_server()

            worker = node.worker('w', 't', lock_renew_ms=-1)
            job = next(worker.jobs(90000))
            until(lambda: 'were silent' in Path('data/shared.log').read_text())
            frozen.send_signal(signal.SIGCONT)
            assert frozen.communicate('\n', timeout=60)[0] == 'ERECORDSTATE\n'

        job.accept()
        worker.commit()


def test_a_stopped_server_is_named():
    with shared() as node, ThreadPoolExecutor() as pool:
        node.produce('t', b'before')
        pid = server()
        os.kill(pid, signal.SIGSTOP)
        try:
            until(lambda: 'T (stopped)' in Path(f'/proc/{pid}/status').read_text())
            opening = pool.submit(refusal, shared)
            errors = [refusal(node.produce, 't', b'open'), opening.result(), refusal(node.produce, 't', b'never')]
        finally:
            os.kill(pid, signal.SIGCONT)

        assert [e.name for e in errors] == ['ESTORAGE', 'ELEADERUNAVAILABLE', 'ELEADERUNAVAILABLE']
        assert all(f'pid {pid}' in str(e) for e in errors)
        assert values(node, 't') in ([b'before'], [b'before', b'open'])


def test_a_frozen_program_loses_its_job_its_partition_and_its_transaction():
    """A program that is idle for even longer keeps its job."""
    holds = """
worker = node.worker('w', 'jobs', lock_renew_ms=-1); job = next(worker.jobs())
member = node.consumer('jobs', group='g'); records = member.records(); next(records)
producer = node.producer('p', transaction_timeout_ms=900000); producer.start(); producer.send('t', b'open')
print('holds'); input()
for call in job.accept, member.commit, producer.commit:
    try: call()
    except chronik.Error as e: print(e.name)
node.produce('t', b'awake')"""

    with shared(**SMALL) as node, shared() as idle:
        node.produce('jobs', b'a')
        patient = idle.worker('other', 'jobs', lock_renew_ms=-1)
        long_job = next(patient.jobs())

        with program(holds) as frozen:
            assert frozen.stdout.readline() == 'holds\n'
            frozen.send_signal(signal.SIGSTOP)
            node.produce('t', b'behind')

            assert next(node.worker('w', 'jobs').jobs(90000)).deliveries == 2
            assert until(lambda: values(node, 't'), 'the transaction stays open') == [b'behind']
            with node.consumer('jobs', group='g') as member:
                assert next(member.records(60000)).value == b'a'
            until(lambda: f'(pid {frozen.pid}) was silent' in Path('data/shared.log').read_text())

            frozen.send_signal(signal.SIGCONT)
            said = frozen.communicate('\n', timeout=60)[0].split()
            assert said == ['ERECORDSTATE', 'EUNKNOWNMEMBER', 'EPRODUCERMAPPING']

        assert values(node, 't') == [b'behind', b'awake']
        long_job.accept()
        patient.commit()
