"""node.queue: its defaults, its set-up, and how its work ends."""

import asyncio
import contextlib
import itertools
import os
import signal
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta, timezone

import pytest
from conftest import PATIENCE_S, SMALL, raises, run

import chronik
from chronik import QueueCounts

LOCK_S = 2
OPTIONS = {
    **SMALL,
    'group_share_min_record_lock_duration_ms': 100,
    'group_share_record_lock_duration_ms': LOCK_S * 1000,
    'log_retention_check_interval_ms': 50,
    'share_coordinator_state_topic_num_partitions': 1,
}


@pytest.fixture
def node():
    with chronik.Node('data', **OPTIONS) as opened:
        yield opened


def until(condition):
    deadline = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


def reaches(q, waiting=0, running=0, delayed=0, dead=0):
    until(lambda: q.counts() == QueueCounts(waiting, running, delayed, dead))


@contextlib.contextmanager
def working(q, handler, threads=1):
    stop = threading.Event()
    with ThreadPoolExecutor() as pool:
        work = pool.submit(q.work, handler, threads, stop)
        try:
            yield
        finally:
            stop.set()
            work.result()


def failing(times):
    def fail(_):
        times.append(time.monotonic())
        raise OSError('no luck')

    return fail


def reasons(node, count):
    letters = node.consumer('dlq.q').records(timeout=PATIENCE_S)
    found = {letter.value: dict(letter.headers) for letter in itertools.islice(letters, count)}
    return {value: headers['__dlq.errors.reason'].decode() for value, headers in found.items()}


def test_a_dead_letter_says_why(node):
    def send_mail(job):
        if job.record.value == b'rejected':
            job.reject(reason=KeyError('no address'))
        else:
            raise OSError(f'attempt {job.deliveries} \0 \udcff\nsecond line')

    q = node.queue('q', share_delivery_count_limit=2, share_redelivery_delay_ms=0)
    q.enqueue(b'fails', b'rejected')
    with working(q, send_mail):
        reaches(q, dead=2)

    q.enqueue(b'in a block')
    with node.worker('q', 'q') as worker:
        next(iter(worker)).release(reason='not the last')
        with pytest.raises(ZeroDivisionError), next(iter(worker)):
            _ = 1 / 0
        worker.commit()

    found = reasons(node, 3)
    assert found[b'fails'].startswith('OSError: attempt 2 \\0 \\udcff\nTraceback') and 'in send_mail' in found[b'fails']
    assert found[b'rejected'] == "'no address'" and found[b'in a block'].startswith('ZeroDivisionError')


def test_an_exception_that_cannot_be_formatted_ends_no_worker(node):
    class ResponseError(Exception):
        def __getattr__(self, name):
            raise KeyError(name)

    def call_api(_job):
        raise ResponseError

    q = node.queue('q', share_delivery_count_limit=2, share_redelivery_delay_ms=0)
    q.enqueue(b'first', b'second')
    with working(q, call_api):
        reaches(q, dead=2)
    assert set(reasons(node, 2).values()) == {'ResponseError'}


def test_a_unique_job_is_added_once(node):
    q = node.queue('q')
    assert [q.enqueue(b'job', unique=name) for name in 'aba'] == [0, 1, 0]
    assert asyncio.run(q.enqueue_async(b'job', unique='b')) == 1 and q.counts().waiting == 2

    with pytest.raises(ValueError, match='one job'):
        q.enqueue(b'1', b'2', unique='c')
    with pytest.raises(chronik.Error, match='not empty'):
        q.enqueue(b'job', unique='')


def test_scheduled_jobs(node):
    q, runs = node.queue('q'), []
    q.schedule(b'stays', at=datetime.now(timezone(timedelta(hours=-11))) + timedelta(hours=1))
    q.schedule(b'replaced', delay=timedelta(days=400), id='a')
    asyncio.run(q.schedule_async(b'cancelled', at=time.time() + 3600, id='b'))
    assert q.count_scheduled() == 3 and q.counts() == QueueCounts(0, 0, 0, 0)

    asyncio.run(q.cancel_async('b'))
    began = time.time()
    q.schedule(chronik.Record(b'runs', headers={'h': b'1'}), delay=0.2, id='a')
    with working(q, lambda job: runs.append((job.record, time.time()))):
        until(lambda: runs and q.count_scheduled() == 1)

    ((job, ran),) = runs
    assert (job.value, job.key, job.headers[0]) == (b'runs', b'a', ('h', b'1')) and ran >= began + 0.2


def test_scheduled_jobs_by_id(node):
    q, due = node.queue('q'), datetime.now(timezone.utc).replace(microsecond=0) + timedelta(hours=1)
    assert (q.find_scheduled('7'), list(q.list_scheduled()), q.cancel('7')) == (None, [], False)
    for n in range(120):
        q.schedule(chronik.Record(b'%d' % n, headers={'h': b'1'}), at=due - timedelta(seconds=n), id=str(n))

    job = asyncio.run(q.find_scheduled_async('0'))
    assert (job.record[:3], job.due, job.state) == ((b'0', b'0', [('h', b'1')]), due, 'waiting')
    assert [q.cancel('7'), q.cancel('7'), q.find_scheduled('7')] == [True, False, None]
    assert [int(job.record.value) for job in q.list_scheduled()] == [n for n in reversed(range(120)) if n != 7]


@pytest.mark.parametrize(
    ('time_given', 'kind', 'words'),
    [
        ({}, TypeError, 'either'),
        ({'at': 2e9, 'delay': 1}, TypeError, 'either'),
        ({'at': 'tomorrow'}, TypeError, 'datetime'),
        ({'at': timedelta(hours=1)}, TypeError, 'delay='),
        ({'at': datetime.fromisoformat('2031-01-01T09:00')}, ValueError, 'no time zone'),
        ({'at': 3600}, chronik.Error, 'no delay'),
        ({'at': 2e12}, chronik.Error, 'unit'),
    ],
)
def test_an_unclear_time_is_refused(node, time_given, kind, words):
    with pytest.raises(kind, match=words) as refused:
        node.queue('q').schedule(b'job', **time_given)
    assert not chronik.may_have_happened(refused.value)


def test_a_long_job_runs_once(node):
    q, runs = node.queue('q'), []
    q.enqueue(b'long')
    with working(q, lambda job: runs.append(job.deliveries) or time.sleep(2 * LOCK_S), threads=2):
        until(lambda: len(runs) > 1 or q.counts() == QueueCounts(0, 0, 0, 0))
    assert runs == [1]


def test_a_time_limit_ends_an_attempt_and_the_work_goes_on(node, caplog):
    q, times = node.queue('q', lock_renew_ms=LOCK_S * 1000, share_redelivery_delay_ms=0), []

    def hang_once(job):
        times.append(time.monotonic())
        if job.deliveries == 1:
            until(lambda: not q.counts().running)
            times.append(time.monotonic())

    q.enqueue(b'hangs')
    with working(q, hang_once):
        reaches(q)
    assert len(times) == 3 and times[1] - times[0] > 1.4 * LOCK_S and 'The lock is lost' in caplog.text


def test_a_failed_job_waits_for_ten_seconds(node, caplog):
    q, times = node.queue('q'), []
    q.enqueue(b'fails')
    with working(q, failing(times)):
        reaches(q, delayed=1)
        until(lambda: len(times) == 2)
    assert times[1] - times[0] > 9.99 and 'OSError: no luck' in caplog.text


def test_delays_grow_and_a_dead_job_keeps_its_payload(node):
    q, times = node.queue('q', share_redelivery_delay_ms=4), []
    largest = os.urandom(1048588 - 100)
    q.enqueue(chronik.Record(largest, key=b'key'))
    with working(q, failing(times)):
        reaches(q, dead=1)

    delays_ms = [(later - earlier) * 1000 for earlier, later in itertools.pairwise(times)]
    assert len(times) == 10 and all(ms >= (4 << i) - 1 for i, ms in enumerate(delays_ms)), delays_ms
    (letter,) = node.consumer(q.dead_letters).records(chronik.UNTIL_END)
    assert (letter.key, letter.value) == (b'key', largest)


def test_retention_deletes_only_finished_jobs():
    with chronik.Node('data', **OPTIONS, log_retention_ms=1) as node:
        q = node.queue('q')
        q.enqueue(b'accept', b'reject', b'delay', b'accept')
        for end in 1, 2:
            node.produce('witness', b'expires')
            until(lambda end=end: node.offset('witness', 0, chronik.START) == end)
        assert q.counts().waiting == 4

        answers = {b'accept': id, b'reject': chronik.Job.reject, b'delay': lambda job: job.release(3_600_000)}
        with working(q, lambda job: answers[job.record.value](job)):
            reaches(q, delayed=1, dead=1)
        until(lambda: node.offset('q', 0, chronik.START) >= 2)
        assert node.offset('q', 0, chronik.START) == 2 and node.settings('dlq.q')['retention.ms'] == '-1'


def test_work_spreads_over_the_workers(node):
    q, together = node.queue('q'), threading.Barrier(4, timeout=PATIENCE_S)
    q.enqueue(*[b'job'] * 16)
    with working(q, lambda _: together.wait(), threads=2), working(node.queue('q'), lambda _: together.wait(), 2):
        reaches(q)
    assert not together.broken


@pytest.mark.parametrize('name', ['SIGTERM', 'SIGINT'])
def test_a_signal_repeats_no_finished_job(name):
    """The program then ends as in a power loss."""
    output = run(f"""import contextlib, os, signal, time, chronik
def handle(job):
    if job.record.offset == 20:
        os.kill(os.getpid(), signal.{name})
    time.sleep(0.5 * (job.record.offset >= 20))
    os.write(1, b'%d ' % job.record.offset)
signal.signal(signal.SIGINT, signal.default_int_handler)
q = chronik.Node('data', debug_lossy_disk=True, **{OPTIONS}).queue('q')
q.enqueue(*[b'job'] * 100)
with contextlib.suppress(KeyboardInterrupt):
    q.work(handle, threads=4)
os._exit(0)""")
    runs = [int(offset) for offset in output.split()]
    assert 20 in runs and len(runs) < 100

    with chronik.Node('data', debug_lossy_disk=True, **OPTIONS) as node:
        q = node.queue('q')
        with working(q, lambda job: runs.append(job.record.offset), threads=4):
            reaches(q)
    assert sorted(runs) == list(range(100))


def test_a_queue_that_stalls_behind_delayed_jobs_says_so(node, caplog):
    q = node.queue('q')
    q.enqueue(*[b'later'] * 10_000)
    with chronik.Worker(node, 'q', 'q', share_record_lock_duration_ms=60_000) as worker:
        for job in worker.jobs(chronik.UNTIL_END):
            job.release(3_600_000)

    q.enqueue(b'now')
    with working(q, id):
        until(lambda: 'share group q holds records back: too many delivered ones are delayed' in caplog.text)
        assert q.counts()[:4] == (1, 0, 10_000, 0) and 'New records wait' in q.counts().trouble


def test_counts_right_after_an_open():
    for _ in range(5):
        with chronik.Node('data', **OPTIONS) as node:
            q = node.queue('waiting')
            assert q.counts() == QueueCounts(0, 0, 0, 0)
            q.enqueue(b'job')
            with working(q, id):
                reaches(q)


def test_many_callers_create_one_queue(node):
    with ThreadPoolExecutor(8) as pool:
        assert sorted(pool.map(lambda _: node.queue('q').enqueue(b'job'), range(8))) == list(range(8))


def test_an_unsafe_topic_is_refused(node):
    node.create_topic('q', retention_ms=10**9)
    node.produce('q', b'job')
    with pytest.raises(chronik.Error, match=r'topic q could lose jobs.* retention\.group=q$'):
        node.queue('q')
    node.alter_topic('q', retention_group='q')
    assert node.queue('q').counts().waiting == 1

    node.alter_topic('dlq.q', retention_ms=10**9)
    with pytest.raises(chronik.Error, match=r'topic dlq\.q could lose jobs.* retention\.ms=-1$'):
        node.queue('q')


def test_mistakes_end_the_work(node):
    async def never_awaited(_):
        pass

    for handler in never_awaited, None:
        with pytest.raises(TypeError):
            node.queue('q').work(handler)
    with raises('EINVAL'):
        node.queue('q', lock_renew_ms=-2).work(id)
    with raises('EINVALIDCONFIG'):
        node.queue('q', share_delivery_count_limit='many').work(id, threads=2)


def test_a_generator_finishes_no_job(node):
    q, stop = node.queue('q'), threading.Event()
    q.enqueue(b'job')
    q.work(lambda job: stop.set() or (step for step in [job]), stop=stop)
    assert q.counts().delayed == 1


def test_an_exit_and_a_close_end_the_work(node):
    q = node.queue('q')
    q.enqueue(b'exits')
    with pytest.raises(SystemExit):
        q.work(sys.exit, threads=2)
    assert q.counts().delayed == 1 and signal.getsignal(signal.SIGTERM) == signal.SIG_DFL

    q.enqueue(b'closes')
    q.work(lambda _: node.close(), threads=2)


@pytest.mark.parametrize('first', ['enqueue', 'work'])
def test_deleted_topics_come_back_protected(first):
    with chronik.Node('data', **OPTIONS, log_retention_ms=1) as node:
        q = node.queue('q')
        node.delete_topic('q')
        node.delete_topic('dlq.q')
        if first == 'work':
            with working(q, id):
                until(lambda: len(node.partitions()) == 2)

        q.enqueue(b'job')
        assert node.settings('q')['retention.group'] == 'q'
        with working(q, chronik.Job.reject):
            until(lambda: len(node.partitions()) == 2)
            reaches(q, dead=1)
        assert node.queue('q').counts().dead == 1  # the open checks both topics


@pytest.mark.parametrize('is_async', [False, True])
def test_the_first_job_protects_topics_that_the_broker_has_forgotten(node, is_async):
    q = node.queue('q')
    for topic in 'q', 'dlq.q':
        node.alter_topic(topic, retention_group='default', retention_ms='default')
        node.delete_topic(topic)

    assert (asyncio.run(q.enqueue_async(b'job')) if is_async else q.enqueue(b'job')) == 0
    assert node.settings('q')['retention.group'] == 'q' and node.settings('dlq.q')['retention.ms'] == '-1'


def test_a_crashing_job_spares_its_neighbours():
    output = run(f"""import os, threading, time, chronik
def handle(job):
    time.sleep(0.5 if job.record.value == b'bad' else 0.8)
    if job.record.value == b'bad':
        os._exit(9)
for start in range(12):
    if not os.fork():
        node = chronik.Node('data', **{OPTIONS})
        q = node.queue('q', share_delivery_count_limit=3, share_redelivery_delay_ms=0)
        if start == 0:
            q.enqueue(b'a', b'bad', b'b')
        threading.Thread(target=q.work, args=(handle, 3), daemon=True).start()
        while any(q.counts()[:3]):
            time.sleep(0.05)
        print({{record.value for record in node.consumer('dlq.q').records(chronik.UNTIL_END)}}, flush=True)
        node.close()
        os._exit(0)
    if os.wait()[1] == 0:
        break""")
    assert output == "{b'bad'}\n"


def test_defaults_replace_no_stored_option(node):
    q = node.queue(
        'q', share_delivery_count_limit=2, share_redelivery_delay_ms=0, errors_deadletterqueue_topic_name='dlq.own'
    )
    for dead in 1, 2:
        assert q.dead_letters == 'dlq.own'
        q.enqueue(b'fails')
        with working(q, failing(times := [])):
            reaches(q, dead=dead)
        assert len(times) == 2
        q = node.queue('q')


def test_an_unknown_option_fails_the_open(node):
    with pytest.raises(chronik.Error, match='retries=3'):
        node.queue('q', retries=3)
    assert not node.partitions()
