"""The job queue with share.order=key, through Python: in the process, in a shared directory, and on three nodes."""

import asyncio
import collections
import contextlib
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from shared_directory import SMALL, end_server, program, refusal, shared, values

from lib import PATIENCE_S, Cluster, manual, raw, until
from lib.embedded import chronik

OPTIONS = {**SMALL, 'share_coordinator_state_topic_num_partitions': 1, 'group_share_min_record_lock_duration_ms': 100}
ORDERED = {'share_order': 'key', 'share_redelivery_delay_ms': 0}
ORDER = 'retention.group.share.order'


@pytest.fixture(autouse=True)
def own_folder(d, monkeypatch):
    monkeypatch.chdir(d)


@pytest.fixture(params=[False, True], ids=['plain', 'shared'])
def node(request):
    with chronik.Node('data', shared=request.param, num_partitions=3, **OPTIONS) as opened:
        yield opened


@contextlib.contextmanager
def three_nodes(d):
    """Gives the cluster, and its node 1, which runs in this process and leads nothing."""
    flags = [f'--{name.replace("_", "-")}={value}' for name, value in OPTIONS.items()]
    with contextlib.closing(Cluster(d, False, [*flags, '--debug-follower=1'])) as cluster:
        cluster.start(2)
        cluster.start(3)
        own = {'node_id': 1, 'debug_follower': 1, 'bind_addr': '127.0.0.1', 'cluster_peers': cluster.peers(1)}
        with chronik.Node(cluster.path(1, 'data'), **own, **OPTIONS) as node:
            until(lambda: cluster.ready(2) and cluster.ready(3))
            yield cluster, node


def keyed(keys):
    """A job for each letter."""
    return [chronik.Record(b'', key.encode()) for key in keys]


@contextlib.contextmanager
def working(q, handler, threads=4):
    stop = threading.Event()
    with ThreadPoolExecutor() as pool:
        work = pool.submit(q.work, handler, threads, stop)
        try:
            yield
        finally:
            stop.set()
    work.result()


def reaches(q, **figures):
    wanted = chronik.QueueCounts(0, 0, 0, 0)._replace(**figures)
    until(lambda: q.counts()._replace(trouble='') == wanted, q.counts)


def drain(node):
    """Returns the offsets of the jobs up to the end."""
    offsets = []
    with node.worker('q', 'q') as worker:
        for job in worker.jobs(chronik.UNTIL_END):
            with job:
                offsets.append(job.record.offset)
        worker.commit()
    return offsets


class Witness:
    """A handler that notes each run, and each run that overlaps another of its key."""

    def __init__(self, handler=id):
        self.handler, self.runs, self.overlaps = handler, collections.defaultdict(list), []
        self.locks = collections.defaultdict(threading.Lock)

    def __call__(self, job):
        lock = self.locks[job.record.key]
        if lock.locked():
            self.overlaps.append(job.record.offset)
        with lock:
            self.runs[job.record.key].append(job.record.offset)
            self.handler(job)


def test_32_threads_keep_the_order_through_exceptions(node):
    def handle(job):
        if job.record.offset < 32:
            together.wait()
        time.sleep(0.001)
        if job.record.offset >= 32 and job.record.offset % 7 == 0 and job.deliveries <= 2:
            raise OSError('no luck')

    q, witness = node.queue('q', share_order='key', share_redelivery_delay_ms=2), Witness(handle)
    together = threading.Barrier(32, timeout=PATIENCE_S)
    q.enqueue(*[chronik.Record(b'', b'%d' % (n % 40)) for n in range(800)])
    with working(q, witness, threads=32):
        reaches(q)

    assert not witness.overlaps and not together.broken
    for key in range(40):
        offsets = range(key, 800, 40)
        assert witness.runs[b'%d' % key] == [n for n in offsets for _ in range(3 if n >= 32 and n % 7 == 0 else 1)]


def stop_retry_and_skip(node):
    def handle(job):
        if job.record.offset in broken:
            raise OSError('no luck')

    q, broken, witness = node.queue('q', **ORDERED, share_delivery_count_limit=2), {0, 1, 2}, Witness(handle)
    assert (q.retry(), q.skip(b'a')) == (0, 0)
    q.enqueue(*keyed('abcdabcd'))
    with working(q, witness):
        reaches(q, waiting=3, behind=3, stopped=3)
        assert (q.retry(b'd'), q.skip(b'd'), q.retry(b'')) == (0, 0, 0)

        broken.clear()
        assert q.retry(b'a') == 1
        reaches(q, waiting=2, behind=2, stopped=2)
        assert asyncio.run(q.skip_async(b'b')) == 1
        reaches(q, waiting=1, behind=1, stopped=1, dead=1)
        assert asyncio.run(q.retry_async()) == 1
        reaches(q, dead=1)

    assert witness.runs == {b'a': [0, 0, 0, 4], b'b': [1, 1, 5], b'c': [2, 2, 2, 6], b'd': [3, 7]}
    assert [letter.key for letter in node.consumer('dlq.q').records(chronik.UNTIL_END)] == [b'b']


def test_a_stopped_key_is_retried_or_skipped(node):
    stop_retry_and_skip(node)


def test_another_node_retries_and_skips(d):
    with three_nodes(d) as (_, node):
        stop_retry_and_skip(node)

        node.queue('q').enqueue(*keyed('a' * 20))
        assert drain(node) == list(range(8, 28))


def test_a_key_stays_stopped_in_the_next_run():
    with chronik.Node('data', **OPTIONS) as node:
        q = node.queue('q', **ORDERED)
        q.enqueue(*keyed('abab'))
        with working(q, chronik.Job.reject):
            reaches(q, waiting=2, behind=2, stopped=2)

    with chronik.Node('data', **OPTIONS) as node:
        q = node.queue('q')
        counts = q.counts()
        assert (counts.waiting, counts.delayed, counts.stopped) == (2, 0, 2)
        assert q.skip(b'a') == 1 and drain(node) == [2]
        assert q.retry() == 1 and drain(node) == [1, 3]


def test_wrong_retries_and_skips_are_refused(node):
    assert 'share.order=key' in str(refusal(node.queue('plain').retry))

    q = node.queue('q', **ORDERED)
    assert refusal(q.skip, None).name == 'EINVAL'
    with pytest.raises(TypeError, match='encode'):
        q.retry('a')


def test_a_poll_up_to_the_end_follows_a_key_and_passes_a_delayed_one(node):
    q = node.queue('q', share_order='key')
    for _ in range(30):
        q.enqueue(*keyed('a' * 2000))
    q.enqueue(*keyed('b' * 50))

    with node.worker('q', 'q', max_poll_records=1) as worker:
        next(iter(worker)).release(3_600_000)
        worker.commit()
    assert drain(node) == list(range(60_000, 60_050)) and drain(node) == []
    reaches(q, waiting=59_999, behind=59_999, delayed=1)


def test_threads_rest_while_all_jobs_are_behind():
    def handle(job):
        if job.record.key == b'a':
            job.release(3_600_000)
        elif job.record.key == b'b':
            job.reject()
        else:
            assert measured.wait(PATIENCE_S)

    measured = threading.Event()
    with chronik.Node('data', **OPTIONS) as node:
        q = node.queue('q', **ORDERED)
        q.enqueue(*keyed('abc' * 5))
        with working(q, handle, threads=8):
            reaches(q, waiting=12, behind=12, delayed=1, stopped=1, running=1)
            began = time.process_time()
            time.sleep(1)
            used = time.process_time() - began
            measured.set()
            reaches(q, waiting=8, behind=8, delayed=1, stopped=1)
    assert used < 0.2


# ---- opening


@pytest.mark.parametrize('before', [{}, {'share_order': 'none'}], ids=['unset', 'none'])
def test_an_open_turns_order_on_for_all_workers(node, before):
    node.queue('q', **before).enqueue(*keyed('aaa'))
    node.queue('q', share_order='key', share_order_on_failure='skip')
    assert node.settings('q')[ORDER] == 'key' and node.settings('q')[f'{ORDER}.on.failure'] == 'skip'

    with node.worker('q', 'q') as worker:
        first = next(iter(worker))
        assert first.record.offset == 0 and drain(node) == []

    node.queue('q', share_order='none')
    assert node.settings('q')[ORDER] == 'key', 'only a worker turns order off'


def test_an_open_fails_unless_order_is_stored(node):
    node.queue('old')
    for name in 'old', 'new':
        for wrong in {'share_order': 'keys'}, {'share_order': 'key', 'share_order_on_failure': 'halt'}:
            error = refusal(node.queue, name, **wrong)
            assert error.name == 'EINVALIDCONFIG' and 'cannot store share.order' in str(error)
    assert refusal(node.settings, 'new').name == 'EUNKNOWNTOPIC'

    node.queue('new', share_order='key', share_delivery_count_limit=9999)
    assert node.settings('new')[ORDER] == 'key', 'another wrong setting only warns'


def test_a_unique_job_keeps_its_place_or_is_refused(node):
    q = node.queue('q', **ORDERED)
    assert len(node.partitions('q')) == 1
    assert [q.enqueue(*keyed('a'), unique=name) for name in 'xyx'] == [0, 1, 0]

    wide = node.queue('wide')
    assert len(node.partitions('wide')) == 3 and wide.enqueue(*keyed('a'), unique='x') == 0
    node.queue('wide', **ORDERED)
    error = refusal(wide.enqueue, *keyed('a'), unique='y')
    assert error.name == 'EINVAL' and 'partition 0' in str(error)
    assert wide.enqueue(b'no key', unique='y') == 1


# ---- scheduled jobs


def test_scheduled_jobs_keep_their_keys_and_ids_apart(node):
    node.queue('q')
    q = node.queue('q', **ORDERED)
    q.enqueue(chronik.Record(b'now', b'order-7'))
    for value, id in (b'replaced', 'x'), (b'cancelled', 'y'):
        q.schedule(chronik.Record(value, b'order-7'), delay=3600, id=id)
    assert q.count_scheduled() == 2 and q.find_scheduled('x').record.value == b'replaced'
    assert q.cancel('order-7') is False and q.cancel('y') is True

    for value, id in (b'first', None), (b'second', None), (b'third', 'x'):
        q.schedule(chronik.Record(value, b'order-7', [('h', b'1')]), delay=0, id=id)
    q.schedule(chronik.Record(b'empty key', b''), delay=0)
    q.schedule(b'no key', delay=0, id='z')
    until(lambda: q.count_scheduled() == 0)

    jobs = {r.value: r for r in node.consumer('q').records(chronik.UNTIL_END)}
    of_key = [r for r in jobs.values() if r.key == b'order-7']
    assert [r.value for r in of_key] == [b'now', b'first', b'second', b'third'] and len(jobs) == 6
    assert len({r.partition for r in of_key}) == 1
    assert (jobs[b'empty key'].key, jobs[b'no key'].key) == (b'', b'z')
    assert [name for name, _ in jobs[b'third'].headers] == ['h', 'chronik.schedule.due', 'chronik.schedule.origin']


def test_a_scheduled_job_keeps_its_key_when_it_is_moved():
    with chronik.Node('data', **OPTIONS) as node:
        q = node.queue('q', **ORDERED)
        q.schedule(chronik.Record(b'waits', b'order-7'), delay=3600, id='x')
        q.schedule(b'dead', delay=3600, id='y')
        q.cancel('y')
        assert chronik.Admin(node).request('POST', '/admin/topics/q.scheduled/schedule/trim')[0] == 200
        until(lambda: node.partitions('q.scheduled')[0].start > 0)

    with chronik.Node('data', **OPTIONS) as node:
        q = node.queue('q')
        q.schedule(q.find_scheduled('x').record, delay=0, id='x')
        job = next(node.consumer('q').records(timeout=PATIENCE_S))
        assert (job.key, job.value) == (b'order-7', b'waits')


def test_an_unordered_queue_keeps_no_key_apart(node):
    q = node.queue('q')
    assert refusal(q.schedule, *keyed('a'), delay=0, id='x').name == 'EINVAL'

    job = chronik.Record(b'', headers=[('chronik.schedule.copy.key', b'a')])
    assert refusal(q.schedule, job, delay=0).name == 'EINVALIDRECORD' and q.count_scheduled() == 0


# ---- crashes


def test_a_killed_worker_repeats_only_its_running_job():
    holds = "node.queue('q').work(lambda job: print(job.record.offset) or job.record.offset != 1 or input(), threads=4)"
    with shared(**OPTIONS) as node:
        q, witness = node.queue('q', **ORDERED, share_record_lock_duration_ms=5000), Witness()
        q.enqueue(*keyed('aaaa'))

        with program(holds) as other:
            assert [other.stdout.readline() for _ in range(2)] == ['0\n', '1\n']
            with working(q, witness):
                q.enqueue(*keyed('b'))
                reaches(q, waiting=2, behind=2, running=1)
                assert b'a' not in witness.runs

                killed = time.monotonic()
                other.kill()
                reaches(q)
                assert time.monotonic() - killed > 4.9, 'a process that the handler has started may still run'
        assert witness.runs[b'a'] == [1, 2, 3]


@pytest.mark.parametrize('is_shared', [False, True], ids=['plain', 'shared'])
def test_a_job_keeps_its_key_when_its_node_dies_and_nobody_reclaims_it(is_shared):
    opens = f'N = chronik.Node; chronik.Node = lambda path, shared: N(path, shared={is_shared}, **{OPTIONS})'
    holds = f"q = node.queue('q', share_record_lock_duration_ms=3000, **{ORDERED})\n"
    holds += "q.enqueue(*[chronik.Record(b'', key=b'a')] * 2); q.work(lambda job: print() or input())"

    with program(holds, before=opens) as other:
        assert other.stdout.readline() == '\n'
        other.send_signal(signal.SIGSTOP)
        if is_shared:
            end_server(signal.SIGKILL)

    began, witness = time.monotonic(), Witness()
    with shared(**OPTIONS) if is_shared else chronik.Node('data', **OPTIONS) as node:
        q = node.queue('q')
        with working(q, witness):
            reaches(q)
    assert witness.runs[b'a'] == [0, 1] and time.monotonic() - began > 2.9


def test_the_order_outlasts_killed_servers():
    def handle(job):
        if job.record.offset % 40 == 20 and witness.runs[job.record.key].count(job.record.offset) == 1:
            end_server(signal.SIGKILL)
            q.counts()
        time.sleep(0.002)

    with shared(**OPTIONS) as node:
        # A job whose lock is stored, and that no worker has got, waits for a lock time.
        q, witness = node.queue('q', **ORDERED, share_record_lock_duration_ms=8000), Witness(handle)
        with working(q, witness, threads=8), working(q, witness, threads=8):
            for _ in range(3):
                q.enqueue(*keyed('abcde' * 8))
                reaches(q)

    assert not witness.overlaps
    for n, key in enumerate('abcde'):
        runs = witness.runs[key.encode()]
        assert runs == sorted(runs) and set(runs) == set(range(n, 120, 5))


@pytest.mark.parametrize('how', [signal.SIGKILL, signal.SIGTERM], ids=['killed', 'stopped'])
def test_a_long_job_outlasts_its_leader(d, how):
    """The job runs for more than two lock times under the new leader, while other threads ask for jobs."""

    def handle(job):
        if job.record.offset == 0:
            assert may_end.wait(PATIENCE_S)

    lock_s, may_end, witness = 2, threading.Event(), Witness(handle)
    with three_nodes(d) as (cluster, node):
        q = node.queue('q', **ORDERED, share_record_lock_duration_ms=lock_s * 1000)
        q.enqueue(*keyed('aaa'))

        with working(q, witness), working(q, witness), contextlib.ExitStack() as stack:
            stack.callback(may_end.set)
            until(lambda: witness.runs)
            leader = raw.Connection(cluster.address_of(3)).metadata('q')[1]['q'][0][0]
            cluster.kill(leader) if how == signal.SIGKILL else cluster.end(leader, how)

            until(lambda: q.enqueue(*keyed('b'), unique='b'), transient=chronik.Error)
            until(lambda: b'b' in witness.runs, 'other keys wait')
            time.sleep(2.5 * lock_s)
            may_end.set()
            reaches(q)

    assert witness.runs[b'a'] == [0, 1, 2] and not witness.overlaps


def test_the_manuals_ordered_queue(node, monkeypatch):
    def handle(job):
        steps.append(job.record.value)
        if steps == [b'placed', b'paid'] or job.record.key == b'order-9':
            job.reject()

    example, _, remedies = manual.examples('chronik-queues.7', 'Order by key')
    steps, calls, names = [], [], {'node': node, 'chronik': chronik, 'handle': handle}
    with monkeypatch.context() as patch:
        patch.setattr(chronik.Queue, 'work', lambda q, handler, threads: calls.append((q, handler, threads)))
        exec(example, names)  # noqa: S102

    with working(*calls[0]):
        reaches(names['orders'], waiting=1, behind=1, stopped=1)
        names['orders'].enqueue(chronik.Record(b'wrong', b'order-9'))
        reaches(names['orders'], waiting=1, behind=1, stopped=2)

        exec(remedies, names)  # noqa: S102
        reaches(names['orders'], dead=1)
    assert steps == [b'placed', b'paid', b'wrong', b'paid', b'shipped'] and values(node, 'dlq.orders') == [b'wrong']
