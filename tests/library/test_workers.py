"""The job queue in the process, through examples/jobs.c and the Python binding: kills, lost locks, threads, a cluster.
And the attempts of a member on the network, whose broker stops or throttles it."""

import asyncio
import collections
import concurrent.futures
import contextlib
import itertools
import os
import random
import shutil
import signal
import subprocess
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, '../../bindings/python/src'))
import pytest

from lib import BUILD, OPTIONS, PATIENCE_S, SEED, Cluster, Daemon, clean_env, queues, raw, until
from lib.messages import call

os.environ['LIBCHRONIK'] = os.path.realpath(f'{BUILD}/libchronik.so')
from chronik import END, UNTIL_END, Error, Node, Record, lib
from chronik_jobs import Worker
from chronik_producer import Producer

PATIENCE_MS = int(PATIENCE_S * 1000)
SMALL = {flag[2:].replace('-', '_'): value for flag, value in zip(queues.OPTIONS[::2], queues.OPTIONS[1::2])}


def opened(d, **options):
    return Node(f'{d}/data', **SMALL, **options)


def numbers(count):
    return [Record(b'%d' % i, b'%d' % i) for i in range(count)]


def values(node, topic):
    with node.consumer(topic) as consumer:
        return {r.value for r in consumer.records(UNTIL_END)}


def take(worker, count):
    jobs = list(itertools.islice(worker.jobs(PATIENCE_MS), count))
    assert len(jobs) == count, f'LOST: {len(jobs)} of {count} jobs come'
    return jobs


def fails(name, function, *arguments):
    try:
        function(*arguments)
    except Error as e:
        return e.name == name
    return False


def example(d, *options):
    """A kill takes all that was not synced."""
    return [
        f'{BUILD}/examples/jobs',
        f'{d}/data',
        *itertools.chain(*SMALL.items()),
        'debug.lossy.disk',
        'true',
        *options,
    ]


def python(d, code, *arguments, **variables):
    env = clean_env(PYTHONPATH=f'{HERE}/../../bindings/python/src', LIBCHRONIK=os.environ['LIBCHRONIK'], **variables)
    return subprocess.run(
        [sys.executable, '-Bc', code, *arguments],
        cwd=d,
        env=env,
        capture_output=True,
        text=True,
        timeout=PATIENCE_S,
        check=False,
    )


def test_a_job_that_kills_its_worker(d):
    good = [b'flaky', *(r.value for r in numbers(30))]
    jobs, said = b'\n'.join([*good[:9], b'crash', b'invalid', *good[9:]]), b''
    for run in range(6):
        r = subprocess.run(
            example(d, 'num.partitions', '2'),
            input=b'' if run else jobs,
            capture_output=True,
            env=clean_env(),
            timeout=PATIENCE_S,
            check=False,
        )
        assert r.returncode == (-9 if run < 5 else 0), (run, r)
        said += r.stdout
    assert [int(line[-1:]) for line in said.splitlines() if line.startswith(b'crash')] == [1, 2, 3, 4, 5], said
    with opened(d) as node, Worker(node, 'workers', 'jobs') as worker:
        assert not list(worker.jobs(UNTIL_END)) and values(node, 'done') == set(good)
        until(lambda: values(node, 'dlq.jobs') == {b'crash', b'invalid'}, 'the dead letters differ')


def test_a_crash_costs_the_waiting_jobs_nothing(d):
    """Job 3 kills the process. Each other job needs all of its attempts."""
    code = """import os, sys, chronik, chronik_jobs
with chronik.Node('data', **eval(sys.argv[1])) as node, chronik_jobs.Worker(node, 'g', 't', share_delivery_count_limit=2) as worker:
    for job in worker.jobs(chronik.UNTIL_END):
        print(job.record.offset, flush=True)
        if job.record.offset == 3:
            os.kill(os.getpid(), 9)
        job.release() if job.record.offset > 3 else job.accept()"""
    with opened(d) as node:
        node.produce('t', *numbers(20))
    runs = [python(d, code, repr(SMALL)) for _ in range(3)]
    assert [r.returncode for r in runs] == [-9, -9, 0], runs
    begun = collections.Counter(int(offset) for r in runs for offset in r.stdout.split())
    assert [begun[offset] for offset in range(3, 20)] == [2] * 17, begun


def test_waiting_jobs_keep_their_locks(d):
    """Together they take longer than a lock."""
    with opened(d) as node, Worker(node, 'g', 't', share_record_lock_duration_ms=3000) as worker:
        node.produce('t', *numbers(20))
        done = []
        for job in worker.jobs(UNTIL_END):
            time.sleep(0.2)
            job.accept()
            done.append((job.record.offset, job.deliveries))
        worker.commit()
        assert done == [(offset, 1) for offset in range(20)], done


def test_a_job_that_hangs_holds_no_other(d):
    with opened(d) as node:
        node.produce('t', *numbers(5))
        for renews in True, False:
            with (
                Worker(
                    node, f'{renews}', 't', share_record_lock_duration_ms=3000, share_renew_acknowledge_enable=renews
                ) as worker,
                Worker(node, f'{renews}', 't') as other,
            ):
                (hanging,) = take(worker, 1)
                got = {}
                for job in itertools.islice(other.jobs(PATIENCE_MS), 5):
                    got[job.record.offset] = job.deliveries
                    job.accept()
                assert got == {0: 2, 1: 1, 2: 1, 3: 1, 4: 1}, got
                other.commit()
                assert fails('ERECORDSTATE', hanging.accept) and not list(worker.jobs(UNTIL_END))


def test_aborted_jobs_do_not_run(d):
    def run(group, count, **settings):
        with Worker(node, group, 't', **settings) as worker:
            return [job.record.value for job in take(worker, count)]

    with opened(d, transaction_state_log_num_partitions=1) as node, Producer(node, 'shop') as producer:
        producer.start()
        producer.send('t', b'aborted')
        producer.abort()
        node.produce('t', b'plain')
        assert run('default', 1) == [b'plain']
        assert run('dirty', 2, isolation_level='read_uncommitted') == [b'aborted', b'plain']
        producer.send('t', b'open')
        assert run('dirty', 3)[2] == b'open', "a worker replaces the group's option"


def test_kills_lose_no_output(d):
    rng, jobs = random.Random(SEED), numbers(600)
    with opened(d, num_partitions=3) as node:
        node.produce('jobs', *jobs)
    argv = example(d, 'group.share.delivery.count.limit', '10', 'shards')
    for shards in '12121212':
        with subprocess.Popen([*argv, shards], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, env=clean_env()) as p:
            list(itertools.islice(p.stdout, rng.randrange(1, 60)))
            p.kill()
    subprocess.run([*argv, '2'], input=b'', stdout=subprocess.DEVNULL, env=clean_env(), check=True, timeout=PATIENCE_S)
    with opened(d) as node:
        assert values(node, 'done') == {job.value for job in jobs}, 'LOST output'


def test_a_refused_output_accepts_nothing(d):
    with opened(d, shards=1) as node, Worker(node, 'g', 't') as worker:
        node.create_topic('small', 4, max_message_bytes=1000)
        node.produce('t', b'a')
        (job,) = take(worker, 1)
        assert fails('EMESSAGETOOLARGE', job.pass_on, 'small', *numbers(9), b'x' * 2000)
        begin = time.monotonic()
        job.release(300)
        assert take(worker, 1)[0].deliveries == 2 and time.monotonic() - begin >= 0.3


def test_a_lost_lock_fails_only_its_own_job(d):
    with (
        opened(d) as node,
        Worker(node, 'g', 't', share_record_lock_duration_ms=3000) as worker,
        Worker(node, 'g', 't') as other,
    ):
        node.produce('t', *numbers(3))
        late, renewed, stale = take(worker, 3)
        until(lambda: renewed.renew() or list(other.jobs(100)), 'no lock expires')
        assert fails('ERECORDSTATE', late.accept)
        renewed.accept()
        assert fails('ERECORDSTATE', worker.commit)
        other.close()
        again = take(worker, 2)
        assert [(job.record.offset, job.deliveries) for job in again] == [(0, 3), (2, 3)]
        assert fails('ERECORDSTATE', stale.reject)
        for job in again:
            job.accept()
        worker.commit()
    with opened(d) as node, Worker(node, 'g', 't') as worker:
        assert not list(worker.jobs(UNTIL_END))


def test_an_answer_fails_for_a_job_that_another_worker_has_finished(d):
    """The locks end with their leader, so the worker's own clock cannot tell."""

    def finish_all():
        for job in other.jobs(100):
            job.accept()
        other.commit()
        return [p.offset for p in node.group('g')] == [3]

    with contextlib.closing(Cluster(d, False, [*OPTIONS, *queues.OPTIONS, '--debug-follower', '1'])) as cluster:
        cluster.start(2)
        cluster.start(3)
        with (
            opened(d, node_id=1, debug_follower=1, bind_addr='127.0.0.1', cluster_peers=cluster.peers(1)) as node,
            Worker(node, 'g', 't', share_record_lock_duration_ms=60000) as worker,
            Worker(node, 'g', 't') as other,
        ):
            node.create_topic('t', 1)
            node.produce('t', *numbers(3))
            jobs = take(worker, 3)
            leader = until(lambda: raw.Connection(cluster.address_of(3)).metadata('t')[1]['t'][0][0])
            cluster.end(leader, signal.SIGTERM)
            until(finish_all, transient=(Error,))

            for answer in jobs[0].accept, jobs[1].release, jobs[2].renew:
                assert fails('ERECORDSTATE', lambda answer=answer: answer() or worker.commit())


def test_a_queue_outlasts_its_leader(d):
    """Job 0 takes longer than a lock, job 1 kills the leader, and job 2 stays unfinished."""
    runs, stop = collections.Counter(), threading.Event()

    def handle(job):
        runs[job.record.offset] += 1
        if job.record.offset == 0:
            time.sleep(8)
        elif job.record.offset == 2:
            job.release(3_600_000)
            stop.set()
        elif runs[1] == 1:
            cluster.kill(raw.Connection(cluster.address_of(3)).metadata('jobs')[1]['jobs'][0][0])

    options = [*OPTIONS, *queues.OPTIONS, '--debug-follower', '1', '--log-retention-check-interval-ms', '100']
    with contextlib.closing(Cluster(d, False, options)) as cluster:
        cluster.start(2)
        cluster.start(3)
        with opened(d, node_id=1, debug_follower=1, bind_addr='127.0.0.1', cluster_peers=cluster.peers(1)) as node:
            until(lambda: cluster.ready(2) and cluster.ready(3))
            q = node.queue('jobs', share_record_lock_duration_ms=5000)
            node.alter_topic('jobs', retention_ms=1)
            q.enqueue(*numbers(3))
            q.work(handle, stop=stop)

            assert runs == {0: 1, 1: 2, 2: 1} and q.counts().delayed == 1
            until(lambda: node.partitions('jobs')[0].start >= 2, 'finished jobs stay')
            assert node.partitions('jobs')[0].start == 2

            node.delete_topic('jobs')
            node.queue('jobs', share_record_lock_duration_ms=6000)  # another node decides that the option is set
            assert node.settings('jobs')['retention.group.share.record.lock.duration.ms'] == '5000'


def test_gaps_and_unreadable_jobs(d):
    def is_compacted():
        node.produce('t', Record(b'last', b'1'))
        return b'1' not in values(node, 't')

    def read_all():
        for job in worker.jobs(UNTIL_END):
            done.append(job.record.value)
            job.accept()

    with (
        opened(d, log_cleaner_backoff_ms=20) as node,
        Worker(node, 'g', 't', errors_deadletterqueue_topic_name='dlq.t') as worker,
    ):
        node.create_topic(
            't', 1, cleanup_policy='compact', segment_ms=50, max_compaction_lag_ms=50, min_cleanable_dirty_ratio=0
        )
        node.produce('t', *numbers(3))
        until(is_compacted)
        unreadable, done = node.produce('t', Record(b'', b'bad', [('h', b'')] * 2000), Record(b'after', b'after')), []
        assert [fails('ETOOLARGE', read_all) for _ in range(6)] == [True] * 5 + [False]
        assert [value for value in done if value != b'last'] == [b'0', b'2', b'after']
        assert (
            dict(next(node.consumer('dlq.t').records(PATIENCE_MS)).headers)['__dlq.errors.offset'] == b'%d' % unreadable
        )


def test_a_full_disk_fails_the_commit_and_allows_a_stop(d):
    code = """import chronik, chronik_jobs
with chronik.Node('data', shutdown_timeout_ms=100) as node, chronik_jobs.Worker(node, 'g', 't') as worker:
    node.produce('t', b'a', b'b')
    job = next(iter(worker))
    open('disk.full', 'w').close()
    job.accept()
    worker.commit()"""
    subprocess.run(
        ['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', f'{d}/faults.so', f'{HERE}/../lib/disk_faults.c'], check=True
    )
    r = python(d, code, LD_PRELOAD=f'{d}/faults.so', DISK_FAULTS=f'{d}/disk')
    assert r.returncode == 1 and 'The job may come again: offset 0' in r.stderr, r
    with Node(f'{d}/data') as node, Worker(node, 'g', 't') as worker:
        assert [job.deliveries for job in take(worker, 2)] == [2, 2]


def test_threads_share_the_jobs(d):
    def work(_):
        with Worker(node, 'g', 't', max_poll_records=7) as worker:
            done = list(pool.map(lambda job: job.accept() or job.record.value, worker.jobs(UNTIL_END)))
            worker.commit()
            return done

    with opened(d, shards=3) as node, concurrent.futures.ThreadPoolExecutor(8) as pool:
        node.create_topic('t', 4, compression_type='zstd')
        node.produce('t', *numbers(500))
        assert sorted(map(int, itertools.chain(*pool.map(work, range(4))))) == list(range(500))


def test_a_waiting_worker_follows_its_topic(d):
    async def work():
        jobs = aiter(worker)
        for partition, change in (0, lambda: None), (1, lambda: node.alter_topic('t', 2)):
            waiting = asyncio.ensure_future(anext(jobs))
            await asyncio.sleep(0.05)
            change()
            node.produce('t', b'new', partition=partition)
            job = await asyncio.wait_for(waiting, PATIENCE_S)
            await job.pass_on_async('done', b'%s %d' % (job.record.value, job.record.partition))

    with opened(d) as node, Worker(node, 'g', 't', offset=END, max_poll_interval_ms=100) as worker:
        node.produce('t', b'old')
        assert not list(worker.jobs(UNTIL_END))
        until(lambda: node.groups() == {'g': 'Empty'}, 'a worker that does not poll stays')
        asyncio.run(work())
        worker.commit()
        assert values(node, 'done') == {b'new 0', b'new 1'}
        node.delete_topic('t')
        assert not list(worker.jobs(UNTIL_END))
        node.produce('t', b'anew')
        assert take(worker, 1)[0].record.value == b'anew'


def test_a_topic_that_is_made_again_has_only_new_jobs(d):
    with opened(d) as node, Worker(node, 'g', 't', offset=END) as worker:
        assert not list(worker.jobs(UNTIL_END))
        node.produce('t', b'old')
        (held,) = take(worker, 1)
        node.delete_topic('t')
        node.produce('t', *numbers(3))
        held.accept()
        assert [job.record.value for job in take(worker, 3)] == [b'0', b'1', b'2']
        worker.commit()


def test_only_a_failure_of_the_program_uses_an_attempt(d):
    head = 'import sys, chronik, chronik_jobs\nnode = chronik.Node("data", **eval(sys.argv[1]))\nworker = chronik_jobs.Worker(node, "g", "t")\n'
    head += 'job = next(iter(worker))\nprint(job.deliveries)\n'
    orderly = [
        'node.close()',
        'del job; node.close()',
        'with node, worker: raise KeyboardInterrupt',
        'with node: sys.exit(3)',
        'with node, worker: pass',
        'raise KeyboardInterrupt',
    ]
    failures = ['with node, worker: 1 / 0', 'with node: 1 / 0', 'try: 1 / 0\nfinally: node.close()', '1 / 0']
    with opened(d) as node:
        node.produce('t', b'a')
    runs = [python(d, head + end, repr(SMALL)) for end in [*orderly, *failures, '']]
    assert [int(r.stdout) for r in runs] == [1] * len(orderly) + [1, 2, 3, 4, 5], [r.stdout for r in runs]


def free_at_once(node):
    """As a program in C or Rust ends: chronik_node_free, without a stop before it."""
    node._free()


def test_a_clean_end_costs_no_job(d):
    """The loop's job is dropped before the worker closes."""
    for run in range(6):
        with opened(d) as node, Worker(node, 'g', 't') as worker:
            if run == 0:
                node.produce('t', b'a')
            assert [job.deliveries for job in itertools.islice(worker.jobs(UNTIL_END), 1)] == [run + 1], (
                'LOST: a job that never failed'
            )


def test_a_free_without_a_stop_costs_no_job(d):
    """Jobs 1 and 2 go back behind an answer whose sync is under way. The free races with that sync, so there are several rounds."""
    for group in 'abcdefgh':
        node = opened(d, shards=2)
        node.produce(group, *numbers(3))
        worker = Worker(node, group, group)
        done, held = take(worker, 2)
        done.accept()
        held.renew()  # sends both at once
        worker.close()
        free_at_once(node)
        with opened(d, shards=2) as node, Worker(node, group, group) as worker:
            assert [(job.record.offset, job.deliveries) for job in take(worker, 2)] == [(1, 1), (2, 1)]


def test_a_clean_end_costs_no_job_of_another_leader(d):
    """The node leads nothing. The jobs have one attempt, and their locks would outlast a run."""
    options = [*OPTIONS, *queues.OPTIONS, '--group-share-min-delivery-count-limit', '1', '--debug-follower', '1']
    with contextlib.closing(Cluster(d, False, options)) as cluster:
        cluster.start(2)
        cluster.start(3)
        for run in range(3):
            node = opened(
                d,
                node_id=1,
                debug_follower=1,
                bind_addr='127.0.0.1',
                cluster_peers=cluster.peers(1),
                group_share_min_delivery_count_limit=1,
            )
            worker = Worker(node, 'g', 't', share_delivery_count_limit=1, share_record_lock_duration_ms=60000)
            if run == 0:
                node.produce('t', *numbers(2))
            got = [(job.record.offset, job.deliveries) for job in take(worker, 2 if run == 2 else 1)]
            worker.close()
            free_at_once(node)
            assert got == [(0, run + 1), (1, 1)][: len(got)], got


def test_a_dropped_job_comes_again_without_a_poll(d):
    with (
        opened(d) as node,
        Worker(node, 'g', 't', share_record_lock_duration_ms=12000) as worker,
        Worker(node, 'g', 't') as other,
    ):
        node.produce('t', b'a')
        take(worker, 1)
        worker._member._give_back()  # frees the event
        assert take(other, 1)[0].deliveries == 2
        assert [node.stats()[f'chronik_queue_{how}_total'] for how in ('released', 'expired')] == ['1', '0']


def test_a_dropped_job_is_logged(d):
    code = """import chronik, chronik_jobs
with chronik.Node('data') as node, chronik_jobs.Worker(node, 'hopeless', 't') as worker:
    node.produce('t', b'a')
    for job in worker.jobs(chronik.UNTIL_END):
        job.release()"""
    r = python(d, code)
    assert r.returncode == 0 and 'hopeless' in r.stderr, r


def test_dead_letters_outlast_their_jobs(d):
    with opened(d) as node:
        node.create_topic('t', retention_ms=10**6)
        with Worker(node, 't', 't', errors_deadletterqueue_topic_name='dlq.t') as worker:
            assert not list(worker.jobs(UNTIL_END)) and node.settings('dlq.t')['retention.ms'] == '-1'


def test_a_workers_dead_letters_are_never_compacted(d):
    with (
        opened(d, log_cleanup_policy='compact') as node,
        Worker(node, 'g', 't', errors_deadletterqueue_topic_name='dlq.t') as worker,
    ):
        node.produce('t', *numbers(1))
        take(worker, 1)[0].reject()
        worker.commit()
        until(lambda: values(node, 'dlq.t'), 'the letter waits')
        for policy in 'compact', 'default':
            assert fails('EINVALIDCONFIG', lambda policy=policy: node.alter_topic('dlq.t', cleanup_policy=policy))


def test_threads_and_tasks_share_one_worker(d):
    async def work():
        async for job in worker:
            done.append((job.record.offset, job.deliveries))
            job.accept()
            if len(done) == 40:
                worker.close()
            await asyncio.sleep(0)

    async def together():
        await asyncio.wait_for(asyncio.gather(work(), work(), work()), PATIENCE_S)

    with (
        opened(d) as node,
        Worker(node, 'g', 't', max_poll_records=3) as worker,
        concurrent.futures.ThreadPoolExecutor(4) as pool,
    ):
        node.produce('t', *numbers(20))
        parts = pool.map(
            lambda _: [job.accept() or (job.record.offset, job.deliveries) for job in worker.jobs(UNTIL_END)], range(4)
        )
        done = list(itertools.chain(*parts))
        node.produce('t', *numbers(20))
        asyncio.run(together())
        assert sorted(done) == [(offset, 1) for offset in range(40)], done


def test_commits_name_the_fence(d):
    with (
        pytest.raises(Error, match='not everything could be synced'),
        opened(d) as node,
        Worker(node, 'g', 't') as worker,
        node.consumer('t', group='readers') as consumer,
    ):
        node.produce('t', b'a')
        next(consumer.records(PATIENCE_MS))
        (job,) = take(worker, 1)
        shutil.rmtree(f'{d}/data')
        job.accept()
        for commit in worker.commit, consumer.commit:
            try:
                raise AssertionError(commit())
            except Error as e:
                assert 'takes no writes until a restart' in str(e), e


def test_beside_a_member_on_the_network(d):
    with (
        opened(d, kafka_enable=True, kafka_port=0, bind_addr='127.0.0.1') as node,
        Worker(node, 'jobs', 'jobs') as worker,
    ):
        q = queues.Queue(node.address())
        q.add(4)
        member = queues.Member(q)
        assert member.take(2) == {0: 1, 1: 1}
        for job in take(worker, 2):
            job.release()
        assert member.take(2) == {2: 2, 3: 2}


def test_a_close_by_the_broker_uses_no_attempt(d):
    with Daemon(d, *queues.OPTIONS) as b:
        q = queues.Queue(b.kafka, share_delivery_count_limit=2)
        q.add(2)
        for _ in range(2):
            member = queues.Member(q)
            assert member.take(2) == {0: 1, 1: 1}
            assert b.stop() == 0
            b.start()
            q.connect(b.kafka)
        member = queues.Member(q)
        assert member.take(2) == {0: 1, 1: 1}
        with contextlib.suppress(ConnectionError):
            member.c.request(32000, 0, b'')  # the broker closes the connection for an unknown request
        assert queues.Member(q).take(2) == {0: 1, 1: 1}


def test_a_quota_costs_no_attempt(d):
    """The first fetch makes a debt of several locks' time."""
    with Daemon(d, *queues.OPTIONS) as b:
        q = queues.Queue(b.kafka)
        for size in 300000, 30000, 1:
            assert q.c.produce('jobs', raw.batch([b'x' * size]))[0] == 0
        for name, rate in ('slow', 1000), ('brisk', 2500):
            call(
                q.c.aside(q.leader()),
                'AlterClientQuotas',
                1,
                Entries=[
                    {
                        'Entity': [{'EntityType': 'client-id', 'EntityName': name}],
                        'Ops': [{'Key': 'consumer_byte_rate', 'Value': rate}],
                    }
                ],
            )
        slow, brisk = (
            queues.Member(q, connection=raw.Connection(q.leader(), client_id=name)) for name in ('slow', 'brisk')
        )
        assert slow.take(1) == {0: 1}
        assert slow.fetch() == {}, 'the quota does not hold'
        assert slow.ack((0, 0, queues.ACCEPT)) == 0
        began = time.monotonic()
        assert brisk.take(1) == {1: 1} and brisk.take(1) == {2: 1} and time.monotonic() - began >= 2, (
            'the debt is not paid'
        )


def test_a_rolling_restart_uses_no_attempt(d):
    """The jobs have one attempt. Another node leads the first, and the worker's own node the second."""

    def join():
        node = opened(
            d, node_id=1, bind_addr='127.0.0.1', cluster_peers=cluster.peers(1), group_share_min_delivery_count_limit=1
        )
        return node, Worker(node, 'g', 't', share_delivery_count_limit=1, share_record_lock_duration_ms=60000)

    with contextlib.closing(
        Cluster(d, False, [*OPTIONS, *queues.OPTIONS, '--group-share-min-delivery-count-limit', '1'])
    ) as cluster:
        cluster.start(2)
        cluster.start(3)
        node, worker = join()
        with node:
            node.create_topic('t', 3)
            c = until(lambda: raw.Connection(cluster.address_of(3)))
            led_by = until(
                lambda: (
                    len(found := {p[0]: number for number, p in c.metadata('t')[1]['t'].items() if p[0] == p[1][0]})
                    == 3
                    and found
                )
            )
            node.produce('t', b'far', partition=led_by[2])
            held = take(worker, 1)
            cluster.end(2, signal.SIGTERM)
            held += take(worker, 1)
            held[1].accept()
            until(lambda: worker.commit() is None, transient=(Error,))
            cluster.start(2)
            node.produce('t', b'near', partition=led_by[1])
            held += take(worker, 1)
            lib.chronik_node_stop(node._handle(), -1)
            assert lib.chronik_node_wait_stopped(node._handle(), PATIENCE_MS) == 0
        node, worker = join()
        with node:
            held += take(worker, 1)
        assert [(job.record.value, job.deliveries) for job in held] == [
            (b'far', 1),
            (b'far', 2),
            (b'near', 1),
            (b'near', 1),
        ]


def test_the_leaders_are_killed(d):
    def accept_one():
        with contextlib.suppress(Error):  # the job may come again
            for job in itertools.islice(worker.jobs(1000), 1):
                assert job.record.value not in committed, 'DOUBLED'
                job.pass_on('done', job.record)
                worker.commit()
                committed.add(job.record.value)

    committed = set()
    with contextlib.closing(Cluster(d, False, [*OPTIONS, *queues.OPTIONS])) as cluster:
        cluster.start(2)
        cluster.start(3)
        with (
            opened(d, node_id=1, debug_follower=1, bind_addr='127.0.0.1', cluster_peers=cluster.peers(1)) as node,
            Worker(
                node, 'g', 't', max_poll_records=3, share_record_lock_duration_ms=5000, share_delivery_count_limit=10
            ) as worker,
        ):
            node.create_topic('t', 4)
            node.produce('t', *numbers(40))
            for victim, goal in (2, 5), (3, 20):
                until(lambda goal=goal: accept_one() or len(committed) >= goal, transient=())
                cluster.kill(victim)
                until(
                    lambda goal=goal: accept_one() or len(committed) >= goal + 8,
                    f'no jobs without node {victim}',
                    transient=(),
                )
                cluster.start(victim)
                until(lambda victim=victim: cluster.ready(victim))
            until(lambda: accept_one() or len(values(node, 'done')) == 40, 'LOST jobs', transient=())
