"""Programs and servers of the last release share a directory with those of this build."""

import os
import signal
from pathlib import Path

import pytest
from shared_directory import SMALL, program, refusal, restart, server, shared, values

from lib import CHRONIKD, PATIENCE_S, releases

RELEASE = releases.LAST
PATIENCE_MS = int(PATIENCE_S * 1000)
HOLDS = """
member = node.consumer('t', group='g'); next(member.records()); member.commit(); node.backup('backup')
worker = node.worker('w', 't', lock_renew_ms=-1); job = next(worker.jobs()); print('holds'); input()
job.accept(); worker.commit(); print('done')"""


@pytest.fixture(autouse=True)
def in_own_folder(d, monkeypatch):
    monkeypatch.chdir(d)


def old_program(text):
    releases.built(RELEASE)
    library = Path(releases.built(RELEASE, 'libchronik.so'))
    return program(
        text, package=library.parents[2] / 'bindings/python/src', env=os.environ | {'LIBCHRONIK': str(library)}
    )


@pytest.mark.parametrize('how', [signal.SIGTERM, signal.SIGKILL])
def test_a_released_worker_keeps_its_job_through_a_restart_of_this_builds_server(how):
    with shared(**SMALL) as node:
        node.produce('t', b'a')
        with old_program(HOLDS) as old:
            assert old.stdout.readline() == 'holds\n'
            restart(node, how)
            assert old.communicate('\n', timeout=PATIENCE_S)[0] == 'done\n'


def test_a_released_program_shares_queues():
    text = """import threading
stop = threading.Event()
node.queue('new').work(lambda job: (node.queue('old').enqueue(job.record.value), stop.set()), 2, stop)"""

    with shared(**SMALL, share_coordinator_state_topic_num_partitions=1) as node:
        node.queue('new', share_delivery_count_limit=3).enqueue(b'job')
        with old_program(text) as old:
            old.communicate('', timeout=PATIENCE_S)
            assert old.returncode == 0

        assert node.settings('new')['retention.group.share.delivery.count.limit'] == '3'
        assert values(node, 'old') == [b'job']


@pytest.mark.parametrize('how', [signal.SIGTERM, signal.SIGKILL])
@pytest.mark.parametrize('step', [1, -1], ids=['upgrade', 'rollback'])
def test_a_worker_keeps_its_job_while_the_server_changes_its_release(step, how):
    first, second = [releases.built(RELEASE), CHRONIKD][::step]
    os.symlink(first, 'chronikd')

    with shared(shared_program=os.path.abspath('chronikd'), **SMALL) as node:
        node.produce('t', b'a', b'b')
        worker = node.worker('w', 't', lock_renew_ms=-1)
        job = next(worker.jobs(PATIENCE_MS))

        os.remove('chronikd')
        os.symlink(second, 'chronikd')
        restart(node, how)
        assert os.path.samefile(f'/proc/{server()}/exe', second)

        job.accept()
        worker.commit()
        assert next(worker.jobs(PATIENCE_MS)).record.value == b'b'


def test_a_released_server_refuses_an_ordered_queue():
    with shared(shared_program=releases.built(RELEASE), **SMALL) as node:
        old = node.queue('old')
        for name in 'old', 'new':
            assert 'runs Chronik 0.1.6' in str(refusal(node.queue, name, share_order='key'))
        assert 'runs Chronik 0.1.6' in str(refusal(old.retry))
