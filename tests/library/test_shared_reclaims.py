"""Workers and members keep their jobs and partitions when a shared directory's server is replaced."""

import itertools
import shutil
import signal
import socket
from pathlib import Path

import pytest
from shared_directory import (
    SMALL,
    attached,
    end_server,
    freeze,
    holder,
    program,
    refusal,
    restart,
    server,
    shared,
    values,
)

from lib import PATIENCE_S, Daemon, until
from lib.embedded import chronik

ENDS = pytest.mark.parametrize('how', [signal.SIGKILL, signal.SIGTERM])
PATIENCE_MS = int(PATIENCE_S * 1000)
TWO_ATTEMPTS = {'share_delivery_count_limit': 2, 'errors_deadletterqueue_topic_name': 'dlq.t'}


@pytest.fixture(params=[1])
def node(d, monkeypatch, request):
    monkeypatch.chdir(d)
    with shared(shards=request.param, **SMALL) as opened:
        yield opened


def worker_of(node):
    return node.worker('w', 't', max_poll_records=1, lock_renew_ms=-1, **TWO_ATTEMPTS)


def next_job(worker):
    return next(worker.jobs(PATIENCE_MS))


def finish_all(node):
    """Returns the available jobs, each with its delivery count."""
    done = []
    with worker_of(node) as worker:
        for job in worker.jobs(chronik.UNTIL_END):
            done.append((job.record.value, job.deliveries))
            job.accept()
        worker.commit()
    return done


@ENDS
@pytest.mark.parametrize('node', [1, 3], indirect=True)
def test_a_worker_keeps_its_job_and_its_attempts(node, how):
    node.produce('t', b'long')
    worker = worker_of(node)

    for attempt in 1, 2:
        job = next_job(worker)
        assert (job.record.value, job.deliveries) == (b'long', attempt)

        end_server(how)
        restart(node, how)
        node.produce('t', b'new')
        assert finish_all(node) == [(b'new', 1)] and values(node, 'dlq.t') == []
        job.release()
        worker.commit()

    until(lambda: len(values(node, 'dlq.t')) == 1, 'the job has gained an attempt')


@ENDS
def test_unconfirmed_acknowledgements_count_once(node, how):
    node.produce('t', b'accepted', b'released', b'rejected', b'running')
    worker = node.worker('w', 't', **TWO_ATTEMPTS)
    jobs = worker.jobs(PATIENCE_MS)
    accepted = next(jobs)
    accepted.accept()
    next(jobs).release()
    next(jobs).reject()
    running = next(jobs)

    restart(node, how)
    assert until(lambda: finish_all(node)) == [(b'released', 2)]
    until(lambda: values(node, 'dlq.t'))

    restart(node, signal.SIGTERM)
    worker.commit()
    restart(node, how)
    assert refusal(accepted.accept).name == 'ERECORDSTATE'
    running.accept()
    worker.commit()
    assert finish_all(node) == [] and len(values(node, 'dlq.t')) == 1


@pytest.mark.parametrize('wakes', [True, False])
def test_a_job_is_reserved_while_its_program_lives(node, wakes):
    node.produce('t', b'held')
    holds = "w = node.worker('w', 't'); job = next(w.jobs()); print('holds'); input(); job.accept(); w.commit(); print('done')"

    with program(holds) as other:
        assert other.stdout.readline() == 'holds\n'
        freeze(other)
        for how in signal.SIGKILL, signal.SIGTERM, signal.SIGKILL:
            restart(node, how)
            node.produce('t', b'new')
            with worker_of(node) as worker:
                with next_job(worker) as job:
                    assert job.record.value == b'new'
                worker.commit()

        if wakes:
            other.send_signal(signal.SIGCONT)
            assert other.communicate('\n', timeout=PATIENCE_S)[0] == 'done\n'
            assert finish_all(node) == []
        else:
            other.kill()
            assert finish_all(node) == [(b'held', 2)]
    assert 'were silent' not in Path('data/shared.log').read_text()


def test_a_program_that_stops_with_its_server_uses_no_attempt(node):
    node.produce('t', b'held')
    with worker_of(node) as worker:
        next_job(worker).release()
        worker.commit()

    with program("w = node.worker('w', 't'); job = next(w.jobs()); print(job.deliveries)") as other:
        assert other.stdout.readline() == '2\n'
        freeze(other)
        restart(node, signal.SIGTERM)
    assert finish_all(node) == [(b'held', 3)]


def test_a_restored_directory_takes_no_claims(node):
    node.produce('t', b'a')
    worker = worker_of(node)
    job = next_job(worker)

    node.backup('backup')
    shutil.move('data', 'old')
    shutil.move('backup', 'data')
    assert refusal(job.accept).name == 'ERECORDSTATE'
    assert finish_all(node) == [(b'a', 2)]


@ENDS
@pytest.mark.parametrize('node', [1, 3], indirect=True)
def test_a_member_keeps_its_partitions(node, how):
    """After a rebalance, it would go back to its last commit."""
    node.produce('t', *(b'%d' % n for n in range(6)))

    with attached() as guest, guest.consumer('t', group='g') as member:
        for n, record in enumerate(itertools.islice(member.records(PATIENCE_MS), 4)):
            assert record.offset == n
            end_server(how)
            if n % 2:
                member.commit()

    with node.consumer('t', group='g') as successor:
        assert next(successor.records(PATIENCE_MS)).offset == 4


def test_an_open_applies_its_options_beside_a_running_job(node):
    node.produce('t', b'a')
    worker = worker_of(node)
    job = next_job(worker)
    assert 'shared.options=apply' in str(refusal(shared, num_partitions=3))

    with shared(num_partitions=3, shared_options='apply'):
        node.partitions()  # the new server ends with its last client, so the first program must be back by then
    pid, stored = server(), Path('data/shared.toml').read_text()
    shared(num_partitions=3, shared_options='apply', **SMALL).close()
    assert refusal(shared, num_partitions=0, shared_options='apply').name == 'EINVAL'
    assert server() == pid

    with socket.create_server(('127.0.0.1', 0)) as taken:
        listener = {'kafka_enable': True, 'bind_addr': '127.0.0.1', 'kafka_port': taken.getsockname()[1]}
        assert 'in use' in str(refusal(shared, shared_options='apply', **listener))
    assert Path('data/shared.toml').read_text() == stored

    node.create_topic('new')
    assert len(node.partitions('new')) == 3 and finish_all(node) == []
    job.accept()
    worker.commit()


def test_a_job_outlasts_a_server_that_ends_before_its_program_is_back(d, monkeypatch):
    monkeypatch.chdir(d)
    takes = "node.produce('t', b'held'); w = node.worker('w', 't'); job = next(w.jobs()); print('holds'); input()"

    with program(f'{takes}; job.accept(); w.commit(); print(job.deliveries)') as other:
        assert other.stdout.readline() == 'holds\n'
        freeze(other)
        shared(num_partitions=3, shared_options='apply').close()
        until(lambda: holder() is None, 'the server goes on without a client')

        other.send_signal(signal.SIGCONT)
        assert other.communicate('\n', timeout=PATIENCE_S)[0] == '1\n'

    with shared() as node:
        assert finish_all(node) == []


def test_a_server_that_somebody_runs_keeps_its_options_and_takes_claims(d):
    with Daemon(d, '--shared', 'serve') as daemon, shared(d) as node:
        assert refusal(shared, d, num_partitions=3, shared_options='apply').name == 'EINVAL'
        node.produce('t', b'a')
        worker = worker_of(node)
        job = next_job(worker)

        daemon.kill()
        daemon.start()
        assert finish_all(node) == []
        job.accept()
        worker.commit()


def test_an_earlier_worker_does_not_store_its_options_again(node):
    node.queue('q')
    with node.worker('q', 'q', share_delivery_count_limit=2) as earlier:
        assert not list(earlier.jobs(chronik.UNTIL_END))
        with node.worker('q', 'q', share_delivery_count_limit=5) as later:
            assert not list(later.jobs(chronik.UNTIL_END))

        end_server(signal.SIGKILL)
        restart(node, signal.SIGKILL)
        node.produce('q', b'job')
        for attempt in 1, 2, 3:
            job = next_job(earlier)
            assert job.deliveries == attempt
            job.release(0)
