"""Programs and servers of the last release share a directory with those of this build."""

import os
import signal
from pathlib import Path

import pytest
from shared_directory import SMALL, holder, program, refusal, restart, server, shared

from lib import CHRONIKD, PATIENCE_S, releases, until

RELEASE = 'b3a3dea3'
PATIENCE_MS = int(PATIENCE_S * 1000)
HOLDS = """
member = node.consumer('t', group='g'); next(member.records()); member.commit(); node.backup('backup')
worker = node.worker('w', 't', lock_renew_ms=-1); job = next(worker.jobs()); print('holds'); input()
try: job.accept()
except chronik.Error as e: print(e.name); next(worker.jobs()).accept()
worker.commit(); print('done')"""


@pytest.fixture(autouse=True)
def in_own_folder(d, monkeypatch):
    monkeypatch.chdir(d)


def old_program(text):
    releases.built(RELEASE)
    library = Path(releases.built(RELEASE, 'libchronik.so'))
    return program(
        text, package=library.parents[2] / 'bindings/python/src', env=os.environ | {'LIBCHRONIK': str(library)}
    )


def begin_stop():
    pid = server()
    os.kill(pid, signal.SIGTERM)
    until(lambda: 'waits for running jobs' in Path('data/shared.log').read_text(), 'the server does not wait')
    return pid


@pytest.mark.parametrize(('is_killed', 'said'), [(False, ['done']), (True, ['ERECORDSTATE', 'done'])])
def test_an_old_worker_at_a_new_server(is_killed, said):
    with shared(**SMALL) as node:
        node.produce('t', b'a')
        with old_program(HOLDS) as old:
            assert old.stdout.readline() == 'holds\n'
            pid = begin_stop()
            if is_killed:
                restart(node)
            assert old.communicate('\n', timeout=PATIENCE_S)[0].split() == said
        until(lambda: holder() != pid, 'the server goes on')


def test_a_stop_waits_for_a_new_worker_if_an_old_program_may_start_the_next_server():
    with shared(**SMALL) as node, old_program("print('open')") as old:
        assert old.stdout.readline() == 'open\n'
        node.produce('t', b'a')
        worker = node.worker('w', 't', lock_renew_ms=-1)
        job = next(worker.jobs(PATIENCE_MS))

        pid = begin_stop()
        job.accept()
        until(lambda: holder() != pid, 'the server goes on')
        worker.commit()


def test_a_new_worker_at_an_old_server():
    with shared(shared_program=releases.built(RELEASE), **SMALL) as node:
        assert refusal(shared, num_partitions=3, shared_options='apply').name == 'EINVAL'
        node.produce('t', b'a', b'b')
        node.backup('backup')
        worker = node.worker('w', 't', lock_renew_ms=-1)
        job = next(worker.jobs(PATIENCE_MS))

        pid = begin_stop()
        job.accept()
        until(lambda: holder() != pid, 'the server goes on')
        worker.commit()
        assert next(worker.jobs(PATIENCE_MS)).record.value == b'b'


@pytest.mark.parametrize(('step', 'how'), [(1, signal.SIGKILL), (-1, signal.SIGKILL), (-1, signal.SIGTERM)])
def test_a_worker_hears_of_a_lock_that_the_other_release_cannot_keep(step, how):
    """Step 1 is an upgrade, and -1 a downgrade."""
    first, second = [releases.built(RELEASE), CHRONIKD][::step]
    os.symlink(first, 'chronikd')

    with shared(shared_program=os.path.abspath('chronikd'), **SMALL) as node:
        node.produce('t', b'a')
        worker = node.worker('w', 't')
        job = next(worker.jobs(PATIENCE_MS))

        os.remove('chronikd')
        os.symlink(second, 'chronikd')
        restart(node, how)
        assert refusal(job.accept).name == 'ERECORDSTATE'
        assert next(worker.jobs(PATIENCE_MS)).deliveries == 2
