"""The job queue through Python: its stored policy, its fsyncs, its warnings, and the last release as its server and its client."""

import asyncio
import contextlib
import datetime
import json
import os
import signal
import subprocess
import sys
import threading
import time
import zoneinfo
from concurrent.futures import ThreadPoolExecutor

import pytest
from shared_directory import SMALL, end_server, holder, refusal, shared, values

from lib import PATIENCE_S, ROOT, Cluster, bare, clean_env, manual, until
from lib.clock import Clock
from lib.ctl import ctl
from lib.embedded import chronik
from lib.unpacked import unpack

OPTIONS = {**SMALL, 'share_coordinator_state_topic_num_partitions': 1}
ATTEMPTS = 'retention.group.share.delivery.count.limit'


@pytest.fixture(autouse=True)
def own_folder(d, monkeypatch):
    monkeypatch.chdir(d)


@pytest.fixture(params=[False, True], ids=['plain', 'shared'])
def node(request):
    with chronik.Node('data', shared=request.param, **OPTIONS) as opened:
        yield opened


def work_off(q, count, threads=1, handler=id):
    """Returns the offsets of so many attempts."""
    stop, runs = threading.Event(), []

    def handle(job):
        runs.append(job.record.offset)
        if len(runs) >= count:
            stop.set()
        handler(job)

    watchdog = threading.Timer(PATIENCE_S, stop.set)
    watchdog.start()
    try:
        q.work(handle, threads, stop)
    finally:
        watchdog.cancel()
    return sorted(runs)


def run_program(text, **variables):
    env = clean_env(LIBCHRONIK=os.environ['LIBCHRONIK']) | variables
    subprocess.run([sys.executable, '-Bc', text], env=env, timeout=PATIENCE_S, check=True)


def test_a_plain_worker_gets_the_policy(node):
    q = node.queue('q')
    q.enqueue(b'fails', b'is rejected')
    with node.worker('q', 'q') as worker:
        next(iter(worker)).release()
        next(iter(worker)).reject()
        worker.commit()
    until(lambda: q.counts()[:4] == (0, 0, 1, 1), q.counts)


@pytest.mark.parametrize('limit', [5_000_000, 1_000_000], ids=['raised', 'lowered again'])
def test_a_large_dead_job_keeps_its_payload(node, limit):
    q, job = node.queue('q'), os.urandom(3_000_000)
    node.alter_topic('q', max_message_bytes=5_000_000)
    q.enqueue(job)
    node.alter_topic('q', max_message_bytes=limit)

    with node.worker('q', 'q') as worker:
        taken = next(iter(worker))
        assert q.counts().trouble == ''
        taken.reject()
        worker.commit()
    until(lambda: q.counts()[:4] == (0, 0, 0, 1), q.counts)
    assert values(node, 'dlq.q') == [job] and int(node.settings('dlq.q')['max.message.bytes']) > limit


def test_a_queue_says_that_its_group_is_no_share_group(node, caplog):
    node.queue('q').enqueue(b'job')
    assert 'no worker can join' not in caplog.text
    with node.consumer('q', group='q') as consumer:
        assert len(list(consumer.records(chronik.UNTIL_END))) == 1
        consumer.commit()

    counts = node.queue('q').counts()
    assert counts.waiting == 1 and 'the group q is not a share group' in counts.trouble
    until(lambda: f'queue q: {counts.trouble}' in caplog.text, 'the log is silent')


def test_only_a_worker_replaces_a_stored_option(node):
    """Without the topic, the open cannot see the option. So the metadata leader must keep it."""
    node.queue('q', share_delivery_count_limit=3)
    node.delete_topic('q')
    node.queue('q')
    q = node.queue('q', share_delivery_count_limit=4)
    assert node.settings('q')[ATTEMPTS] == '3'

    q.enqueue(b'job')
    assert work_off(q, 1) == [0] and node.settings('q')[ATTEMPTS] == '4'


@pytest.mark.parametrize(('threads', 'most'), [(1, 1.02), (32, 0.25)])
def test_fsyncs_for_each_job(node, threads, most):
    """The worker's join and its last commit take a few more."""
    q = node.queue('q')
    q.enqueue(*[b''] * 501)
    work_off(q, 1)

    before = int(node.stats()['chronik_wal_syncs_total'])
    assert work_off(q, 500, threads) == list(range(1, 501))
    each = (int(node.stats()['chronik_wal_syncs_total']) - before) / 500
    print(f'{each} fsyncs for each job')
    assert 1 / threads <= each <= most and q.counts()[:4] == (0, 0, 0, 0)


def test_more_threads_than_a_group_has_members(node):
    q, together = node.queue('q'), threading.Barrier(300, timeout=PATIENCE_S)
    q.enqueue(*[b''] * 300)
    assert work_off(q, 300, 300, lambda _: together.wait()) == list(range(300)) and not together.broken


def test_a_handler_passes_its_job_on(node, caplog):
    def pass_on(job):
        jobs.append(job)
        job.renew()
        job.pass_on('out', job.record) if job.record.offset else asyncio.run(job.pass_on_async('out', job.record))

    q, jobs, record = node.queue('q'), [], chronik.Record(b'', b'key', [('a', b'1'), ('', None)])
    q.enqueue(record, record)
    assert work_off(q, 2, 2, pass_on) == [0, 1] and q.counts()[:4] == (0, 0, 0, 0) and 'queue q' not in caplog.text
    assert [r[:3] for r in node.consumer('out').records(chronik.UNTIL_END)] == [record[:3]] * 2
    assert refusal(jobs[0].accept).name == 'ERECORDSTATE'


@pytest.mark.parametrize('kind', [SystemExit, asyncio.CancelledError])
def test_a_job_that_ends_the_work_is_logged(node, caplog, kind):
    def end(_):
        raise kind

    q = node.queue('q')
    q.enqueue(b'job')
    with pytest.raises(kind):
        q.work(end)
    assert f'offset 0 has failed, and its {kind.__name__} ends the work' in caplog.text


def test_a_job_that_a_close_cuts_off_is_logged(node, caplog):
    q = node.queue('q')
    q.enqueue(b'job')
    q.work(lambda _: node.close(), threads=2)
    assert 'queue q: the job at offset 0 may run again' in caplog.text


def test_work_outlasts_its_servers_and_names_each_repeated_job(caplog):
    runs, stop = [], threading.Event()

    def handle(job):
        runs.append(job.record.offset)
        if job.record.value and runs.count(job.record.offset) == 1:
            end_server(signal.SIGKILL)

    with shared(**OPTIONS) as node, ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
        q = node.queue('q', share_redelivery_delay_ms=0)
        stack.callback(stop.set)
        work = pool.submit(q.work, handle, 8, stop)
        for _ in range(3):
            q.enqueue(*[b''] * 20, b'kills', *[b''] * 19)
            until(lambda: work.done() or q.counts()[:4] == (0, 0, 0, 0), q.counts)
        assert node.settings('q')[ATTEMPTS] == '10'

    work.result()
    assert set(runs) == set(range(120)) and 'until its own worker starts' not in caplog.text
    assert all(f'offset {offset} may run again' in caplog.text for offset in runs if runs.count(offset) > 1)


def reasons_of(node, count):
    letters = node.consumer('dlq.q').records(timeout=PATIENCE_S)
    return [dict(next(letters).headers).get('__dlq.errors.reason', b'').decode() for _ in range(count)]


def test_a_long_reason_keeps_whole_characters(node):
    q = node.queue('q')
    q.enqueue(*[b''] * 4)
    work_off(
        q, 4, handler=lambda job: job.reject(reason='x' * job.record.offset + '😀' * 5000 + 'y' * job.record.offset)
    )
    for n, reason in enumerate(reasons_of(node, 4)):
        assert reason.replace('😀', '') == 'x' * n + '\n[...]\n' + 'y' * n and 4088 <= len(reason.encode()) <= 4096


def test_unique_names_outlast_a_killed_server():
    with shared(**OPTIONS) as node:
        q = node.queue('q')
        assert [q.enqueue(b'job', unique=name) for name in 'aba'] == [0, 1, 0]
        end_server(signal.SIGKILL)
        assert q.counts().waiting == 2 and [q.enqueue(b'job', unique=name) for name in 'bc'] == [1, 2]


def test_a_unique_name_expires_while_no_program_runs(d):
    clock = Clock(d)
    text = "import chronik\nwith chronik.Node('data') as node: print(node.queue('q').enqueue(b'job', unique='digest'))"
    env = clock.env | {'PYTHONPATH': f'{ROOT}/bindings/python/src', 'FAKETIME_FORCE_MONOTONIC_FIX': '0'}

    for hours, offset in (0, 0), (23, 0), (25, 1), (50, 2), (800, 3):
        clock.set(hours=hours)
        assert int(subprocess.check_output([sys.executable, '-Bc', text], env=env, timeout=PATIENCE_S)) == offset


def drain(node):
    jobs = []
    with node.worker('q', 'q') as worker:
        for job in worker.jobs(chronik.UNTIL_END):
            with job:
                jobs.append(job.record.value)
        worker.commit()
    return jobs


@pytest.mark.parametrize('is_shared', [False, True], ids=['plain', 'shared'])
def test_a_poll_up_to_the_end_gets_the_jobs_that_were_overdue_at_the_open(is_shared):
    with chronik.Node('data', **OPTIONS) as node:
        node.queue('q').schedule(b'later', delay=3600)
        assert drain(node) == []

    for value in b'a', b'b', b'c', b'd':
        ctl('', '-d', 'data', 'produce', 'q', value, '--in', '0')
        with chronik.Node('data', shared=is_shared, **OPTIONS) as node:
            assert drain(node) == [value]
        until(lambda: holder() is None)


def test_a_poll_up_to_the_end_asks_the_schedulers_of_other_nodes(d):
    with contextlib.closing(Cluster(d, relayed=False)) as cluster:
        cluster.start(2)
        cluster.start(3)
        own = {'node_id': 1, 'bind_addr': '127.0.0.1', 'cluster_peers': cluster.peers(1)}
        with chronik.Node(cluster.path(1, 'data'), **own, **OPTIONS) as node:
            node.queue('q')
            for name in 'abc':
                node.create_topic(name, schedule_target='q')

            with node.worker('q', 'q') as worker:
                for name in 'abc' * 3:
                    node.produce(name, b'due')
                    assert [job.accept() for job in worker.jobs(chronik.UNTIL_END)] == [None]


@pytest.mark.parametrize('is_shared', [False, True], ids=['plain', 'shared'])
def test_a_refused_job_is_trouble_and_ends_no_poll(is_shared):
    """No scheduler runs in an idle directory, so the limit falls while the job waits."""
    with chronik.Node('data', **OPTIONS) as node:
        node.queue('q').schedule(b'later', delay=3600)
    ctl('', '-d', 'data', 'produce', 'q', 'x' * 2000, '--in', '0')
    ctl('', '-d', 'data', 'topic', 'alter', 'q', '-c', 'max.message.bytes=1000')

    with chronik.Node('data', shared=is_shared, **OPTIONS) as node:
        q = node.queue('q')
        with pytest.raises(chronik.Error, match="target's max.message.bytes"):
            q.schedule(bytes(2000), delay=0)
        q.schedule(b'fits', delay=0)
        assert drain(node) == [b'fits'] and 'refuses 1 of the due jobs in q.scheduled' in q.counts().trouble

        node.alter_topic('q', max_message_bytes=9000)
        until(lambda: q.counts().waiting == 1 and not q.counts().trouble)
    until(lambda: holder() is None)


def test_a_poll_up_to_the_end_gives_up_on_a_scheduler_that_rests():
    with chronik.Node('data', **OPTIONS) as node:
        node.queue('q')
    ctl('', '-d', 'data', 'produce', 'q', 'due', '--in', '0')

    with chronik.Node('data', look=True, **OPTIONS) as node:
        assert drain(node) == [] and 'no program has the directory open' in node.queue('q').counts().trouble


def test_a_cancel_fails_while_a_restore_would_bring_the_job_back():
    with shared(**OPTIONS, undo_ms=3_600_000) as node:
        q = node.queue('q')
        q.cancel('a')
        q.schedule(b'job', delay=3600, id='a')

        node.delete_topic('q.scheduled')
        assert 'Restore it and cancel again' in str(refusal(q.cancel, 'a'))
        for call in q.count_scheduled, lambda: q.find_scheduled('a'), lambda: list(q.list_scheduled()):
            assert 'deleted topic q.scheduled' in str(refusal(call))
        ctl('', '-d', 'data', 'schedule', 'cancel', 'q', 'a', '-y', code=1, words=['after the restore'])

        ctl('', '-d', 'data', 'topic', 'restore', 'q.scheduled', '-y')
        assert q.count_scheduled() == 1
        q.cancel('a')
        assert q.count_scheduled() == 0


@pytest.mark.parametrize('is_shared', [False, True], ids=['plain', 'shared'])
def test_a_queue_asks_all_of_its_scheduling_topics(is_shared):
    def put(topic, *ids):
        node.create_topic(topic, partitions=1, schedule_target='q')
        due_ms = int(time.time() * 1000) + 3_600_000
        node.produce(topic, *(chronik.Record(b'job', key=id.encode(), time_ms=due_ms) for id in ids))

    with chronik.Node('data', shared=is_shared, **OPTIONS, undo_ms=3_600_000) as node:
        q, many = node.queue('q'), [f'z{n}' for n in range(250)]
        put('q.later', 'a', 'b', 'c')
        assert q.count_scheduled() == 3 and q.find_scheduled('a').record.topic == 'q.later'
        assert q.cancel('a') is True and q.cancel('a') is False and q.find_scheduled('a') is None

        put('z', *many)
        q.schedule(b'job', delay=3600, id='b')
        assert [job.record.key.decode() for job in q.list_scheduled()] == ['b', 'b', 'c', *many]
        assert q.cancel('b') is True and q.count_scheduled() == 251

        q._call(chronik.queue.lib.chronik_jobqueue_cancel_sync, 'z7')
        assert q.find_scheduled('z7') is None and q.find_scheduled('z8')

        node.delete_topic('q.later')
        for call in q.count_scheduled, lambda: q.find_scheduled('c'), lambda: q.cancel('c'):
            assert 'deleted topic q.later' in str(refusal(call))


def test_the_largest_scheduled_job_reaches_its_queue(node):
    q = node.queue('q')
    q.schedule(b'creates the scheduling topic', delay=3600)
    node.alter_topic('q', max_message_bytes=3_000_000)
    with pytest.raises(chronik.Error, match='max.message.bytes'):
        q.schedule(bytes(2_999_900), delay=0)

    q.schedule(bytes(2_999_400), delay=0)
    assert work_off(q, 1) == [0]


def test_chronik_ctl_lists_and_cancels_in_an_idle_directory_and_runs_nothing():
    def tool(*argv):
        return ctl('', '-d', 'data', *argv)

    with chronik.Node('data', **OPTIONS) as node:
        for name in 'abc':
            node.queue('q').schedule(b'later', delay=3600, id=name)

    tool('produce', 'q', 'due', '--in', '0', '--key', 'd')
    tool('schedule', 'cancel', 'q', 'a', '--yes')
    tool('schedule', 'cancel', 'q', '--offset', '1', '--yes')
    found = json.loads(tool('schedule', 'list', 'q', '--json'))
    assert [record['key'] for record in found['records']] == ['d', 'c'] and 'no program' in found['blocked']
    assert tool('consume', 'q') == ''

    with chronik.Node('data', **OPTIONS) as node:
        assert work_off(node.queue('q'), 1) == [0]


def test_the_manuals_periodic_job(node, monkeypatch):
    """Two workers run the recipe. The first report fails, and its retry schedules a tick again."""
    recipe, _ = manual.examples('chronik-queues.7', 'Periodic jobs')
    stop, ticks, work = threading.Event(), [], chronik.Queue.work
    assert 'PERIOD = 3600' in recipe
    node.queue('reports', share_redelivery_delay_ms=0)
    monkeypatch.setattr(chronik.Queue, 'work', lambda q, handler: work(q, handler, stop=stop))

    def write_report(tick):
        ticks.append((tick, time.time()))
        if len(ticks) == 1:
            raise OSError('no luck')

    with ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
        stack.callback(stop.set)
        names = {'node': node, 'write_report': write_report}
        workers = [pool.submit(exec, recipe.replace('3600', '1'), dict(names)) for _ in range(2)]
        until(lambda: len({tick for tick, _ in ticks}) >= 3 or any(worker.done() for worker in workers))

    assert [worker.result() for worker in workers] == [None, None] and all(ran >= tick for tick, ran in ticks)
    later = [record.key for record in node.consumer('reports').records(chronik.UNTIL_END)]
    assert len(later) <= len(set(later)) + 1, 'only a call that meets its tick may repeat that'
    assert node.queue('reports').count_scheduled() <= 2


def test_the_manuals_daily_job_follows_the_local_time(node):
    _, recipe = manual.examples('chronik-queues.7', 'Periodic jobs')
    names = {'time': time, 'reports': node.queue('reports')}
    exec(recipe, names)  # noqa: S102

    def at(day, hour):
        """Summer time begins on one of March's last seven days."""
        year, zone = time.gmtime().tm_year + 1, zoneinfo.ZoneInfo('Europe/Berlin')
        return int(datetime.datetime(year, 3, day, hour, tzinfo=zone).timestamp())

    for last_tick in at(24, 8), *(at(day, 9) for day in range(24, 31)):
        names['schedule_next'](last_tick)
    ticks = [int(record.value) for record in node.consumer('reports.scheduled').records(chronik.UNTIL_END)]
    assert ticks == [at(day, 9) for day in range(24, 32)]


def test_a_stored_queue_without_a_policy_gets_it_from_its_first_worker():
    """The Python package of 0.1.4 has added one job to the queue."""
    os.mkdir('data')
    unpack('queue-without-policy-0.1.4.txt', 'data')

    with shared(**OPTIONS) as node:
        old = node.queue('old')
        assert ATTEMPTS not in node.settings('old')
        assert work_off(old, 1) == [0] and node.settings('old')[ATTEMPTS] == '10'


def test_greenlets_run_jobs_side_by_side():
    text = f"""from gevent import monkey; monkey.patch_all()
import threading, chronik
with chronik.Node('data', **{OPTIONS}) as node:
    q, stop = node.queue('q'), threading.Event()
    together = threading.Barrier(20, stop.set)
    threading.Timer(0.2, q.enqueue, [b''] * 20).start()
    q.work(lambda _: together.wait(), 500, stop)
    assert q.counts()[:4] == (0, 0, 0, 0)"""
    run_program(text, PYTHONPATH=f'{ROOT}/bindings/python/src:{bare.pypi("gevent==26.9.0", "eventlet==0.41.3")}')


def test_counts_need_no_dead_letter_topic(node):
    q = node.queue('q')
    node.delete_topic('dlq.q')
    q.enqueue(b'job')
    assert q.counts()[:4] == (1, 0, 0, 0)


def test_a_start_that_skips_jobs_is_logged(node, caplog):
    node.queue('q', share_auto_offset_reset='latest')
    until(lambda: 'queue q skips jobs' in caplog.text)


def test_a_long_last_attempt_is_logged(caplog):
    def handle(job):
        if job.record.offset == 0 and job.deliveries == 1:
            raise ValueError('the first attempt fails')
        if job.record.offset == 0:
            q.enqueue(b'waits')
            until(lambda: 'other threads wait' in caplog.text)

    with chronik.Node('data', **OPTIONS) as node:
        q = node.queue('q', share_delivery_count_limit=2, share_redelivery_delay_ms=0)
        q.enqueue(b'long')
        assert work_off(q, 3, threads=2, handler=handle) == [0, 0, 1]
        assert caplog.text.count('other threads wait') == 1
