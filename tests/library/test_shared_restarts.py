"""What handles of a shared directory do when its server, or another client, ends."""

import contextlib
import itertools
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from shared_directory import SMALL, attached, holder, program, refusal, restart, server, shared, values

from lib import PATIENCE_S, until
from lib.daemon import Daemon
from lib.embedded import chronik

ENDS = pytest.mark.parametrize('how', [signal.SIGKILL, signal.SIGTERM])
PATIENCE_MS = int(PATIENCE_S * 1000)


@pytest.fixture
def node(d, monkeypatch):
    monkeypatch.chdir(d)
    with shared(**SMALL) as opened:
        yield opened


@pytest.fixture
def guest(node):
    with attached() as opened:
        yield opened


def numbered(numbers):
    return [b'%d' % n for n in numbers]


def take(consumer, count=None):
    return [r.value for r in itertools.islice(consumer.records(chronik.UNTIL_END), count)]


@ENDS
def test_a_consumer_goes_on_at_its_next_record(node, how):
    node.produce('t', *numbered(range(10)))
    consumer = node.consumer('t', max_poll_records=4)

    for first in (0, 3, 6):
        assert take(consumer, 3) == numbered(range(first, first + 3))
        restart(node, how)

    consumer.seek(1)
    consumer.pause()
    restart(node, how)
    assert take(consumer) == []
    consumer.resume()
    assert take(consumer) == numbered(range(1, 10))


@pytest.mark.parametrize('has_polled', [False, True])
def test_a_reader_at_the_end_misses_nothing(node, has_polled):
    node.produce('t', chronik.Record(b'old', time_ms=1))
    consumer = node.consumer('t', offset=chronik.END)
    if has_polled:
        assert take(consumer) == []

    node.produce('t', b'new')
    restart(node)
    assert take(consumer) == [b'new']


def test_a_position_belongs_to_its_topics_id(node):
    node.produce('t', b'a', b'b')
    consumer = node.consumer('t')
    assert take(consumer) == [b'a', b'b']

    node.delete_topic('t')
    node.produce('t', b'c', b'd', b'e')
    restart(node)
    assert take(consumer) == [b'c', b'd', b'e']


def test_a_late_commit_does_not_move_the_group_back(node):
    node.produce('t', b'a', b'b', b'c')
    late = node.consumer('t', group='g', max_poll_interval_ms=1000)
    assert take(late, 1) == [b'a']

    restart(node, signal.SIGTERM)
    with node.consumer('t', group='g') as other:
        assert take(other) == [b'a', b'b', b'c']
        other.commit()

    restart(node, signal.SIGTERM)  # the group is empty then
    assert refusal(late.commit).name == 'EUNKNOWNMEMBER'


def begin_stop():
    pid = server()
    os.kill(pid, signal.SIGTERM)
    until(lambda: 'waits for running jobs' in Path('data/shared.log').read_text(), 'the server does not wait')
    return pid


def test_a_stop_waits_for_running_jobs_and_begins_none(guest):
    guest.produce('t', b'running', b'fetched')
    worker = guest.worker('w', 't', lock_renew_ms=-1)
    running = next(worker.jobs(PATIENCE_MS))
    pid = begin_stop()

    with shared() as second:
        second.produce('t', b'new')
        assert list(second.worker('w', 't').jobs(300)) == []
    assert holder() == pid

    running.accept()
    rest = []
    for job in itertools.islice(worker.jobs(PATIENCE_MS), 2):
        assert holder() != pid
        rest.append((job.record.value, job.deliveries))
        job.accept()
    worker.commit()
    assert rest == [(b'fetched', 1), (b'new', 1)]


def in_a_transaction(node):
    with node.producer('p') as producer:
        producer.start()
        with producer.transaction():
            producer.send('out', b'a')
            yield
            producer.send('out', b'b')
    assert values(node, 'out') == [b'a', b'b']


def with_a_cursor(node):
    parts = node.sql_parts('SELECT * FROM generate_series(1, 100000)')
    next(parts)
    yield
    assert list(parts)


def with_another_node(_):
    with shared() as second:
        yield from in_a_transaction(second)


@pytest.mark.parametrize('handler', [in_a_transaction, with_a_cursor, with_another_node])
def test_a_stop_waits_for_a_job_with_a_producer_or_a_statement(node, handler):
    node.produce('t', b'a')
    worker = node.worker('w', 't', lock_renew_ms=-1)
    job = next(worker.jobs(PATIENCE_MS))

    pid = server()
    with contextlib.contextmanager(handler)(node):
        begin_stop()
    job.accept()
    worker.commit()

    until(lambda: holder() != pid, 'the server goes on')
    assert list(worker.jobs(chronik.UNTIL_END)) == []


def test_a_stop_that_has_waited_in_vain_hands_the_job_over(d, monkeypatch):
    monkeypatch.chdir(d)
    with shared(shutdown_timeout_ms=200, **SMALL) as node, node.producer('idle'):
        node.produce('t', b'a')
        worker = node.worker('w', 't', lock_renew_ms=-1)
        job = next(worker.jobs(PATIENCE_MS))

        restart(node, signal.SIGTERM)
        job.accept()
        worker.commit()
        assert list(worker.jobs(chronik.UNTIL_END)) == []


def test_a_stop_waits_no_longer_than_its_timeout(d, monkeypatch):
    monkeypatch.chdir(d)
    with shared(shutdown_timeout_ms=200, **SMALL), attached() as node:
        node.produce('t', b'a')
        worker = node.worker('w', 't', lock_renew_ms=-1)
        job = next(worker.jobs(PATIENCE_MS))

        restart(node, signal.SIGTERM)
        assert refusal(job.accept).name == 'ERECORDSTATE'
        until(lambda: 'will run again' in Path('data/shared.log').read_text(), 'the server does not tell')


def test_a_server_that_somebody_runs_waits_for_jobs(d):
    with Daemon(d, '--shared', 'serve', '--shutdown-timeout-ms', '600000') as daemon, shared(d) as node:
        node.produce('t', b'a', b'b')
        worker = node.worker('w', 't', lock_renew_ms=-1)
        job = next(worker.jobs(PATIENCE_MS))

        os.kill(holder(d), signal.SIGTERM)
        until(lambda: 'waits for running jobs' in daemon.logged(), 'the server does not wait')
        job.accept()
        until(lambda: holder(d) is None, 'the server goes on')
        daemon.stop()

        daemon.start()
        worker.commit()
        assert next(worker.jobs(PATIENCE_MS)).record.value == b'b'


def test_a_worker_hears_of_lost_locks(guest):
    guest.produce('t', b'a', b'b')
    worker = guest.worker('w', 't')
    jobs = worker.jobs(PATIENCE_MS)
    next(jobs).accept()
    second = next(jobs)

    begin_stop()
    restart(guest, signal.SIGTERM)
    assert refusal(second.accept).name == refusal(worker.commit).name == 'ERECORDSTATE'
    next(j for j in jobs if j.record.value == b'b').accept()
    worker.commit()


@ENDS
def test_no_transaction_spans_two_servers(node, how):
    node.produce('in', b'a', b'b', b'c')
    consumer = node.consumer(group='g')
    consumer.subscribe('in', 0)
    producer = node.producer('p', consumer)
    producer.start()

    with producer.transaction(position=1):
        producer.send('out', *take(consumer, 1))
    producer.send('out', *take(consumer, 1))

    restart(node, how)
    assert refusal(producer.send, 'out', b'x').name == refusal(producer.commit).name == 'EPRODUCERMAPPING'
    assert producer.start() == 1
    with producer.transaction():
        producer.send('out', *take(consumer))
    assert values(node, 'out') == [b'a', b'b', b'c']


def test_a_read_is_not_sent_to_crashing_servers_for_ever(node):
    node.create_topic('t')
    consumer = node.consumer('t')

    with ThreadPoolExecutor() as pool:
        reading = pool.submit(refusal, list, consumer.records(PATIENCE_MS))
        until(lambda: reading.done() or restart(node), 'the read goes on')
    assert reading.result().name == 'ESTORAGE' and '5 times' in str(reading.result())

    node.produce('t', b'a')
    assert take(consumer) == [b'a']


def test_a_cursor_does_not_begin_again(node):
    parts = node.sql_parts('SELECT * FROM generate_series(1, 100000)')
    next(parts)
    restart(node)
    assert refusal(list, parts).name == 'ESTORAGE'


def test_an_orderly_restart_fails_no_write(node):
    over = threading.Event()

    def write(topic):
        for n in itertools.count():
            if over.is_set():
                return n
            node.produce(topic, b'%d' % n, partition=0)

    for topic in 'abc':
        node.create_topic(topic)
    with ThreadPoolExecutor() as pool:
        counts = pool.map(write, 'abc')
        try:
            for _ in range(10):
                restart(node, signal.SIGTERM)
        finally:
            over.set()

    for topic, count in zip('abc', counts):
        assert count > 0 and values(node, topic) == numbered(range(count))


@pytest.mark.parametrize(('is_killed', 'deliveries'), [(True, 2), (False, 1)])
def test_a_clients_end_frees_its_jobs_and_its_transaction(node, is_killed, deliveries):
    node.produce('jobs', b'taken', b'waiting')
    holds = """
worker = node.worker('w', 'jobs', share_record_lock_duration_ms=60000); jobs = worker.jobs(); job = next(jobs)
producer = node.producer('p', transaction_timeout_ms=900000); producer.start(); producer.send('t', b'open')
print('holds')"""

    with program(holds) as other:
        assert other.stdout.readline() == 'holds\n'
        node.produce('t', b'behind')
        if not is_killed:
            other.communicate(timeout=PATIENCE_S)

    assert until(lambda: values(node, 't'), 'the transaction stays open') == [b'behind']
    got = {}
    for job in itertools.islice(node.worker('w', 'jobs').jobs(20000), 2):
        got[job.record.value] = job.deliveries
        job.accept()
    assert got == {b'taken': deliveries, b'waiting': 1}
