"""Kills the server and the clients of a shared directory under load, and stops the server. CNK_TEST_KILLS sets the count."""

import contextlib
import os
import random
import signal
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from shared_directory import end_server, program, refusal, server, shared, values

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
