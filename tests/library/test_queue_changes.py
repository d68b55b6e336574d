"""A queue warns of a change that hides its letters, keeps its options, or repeats its jobs."""

import subprocess

import pytest
from shared_directory import SMALL

from lib import PATIENCE_S, until
from lib.ctl import CTL, environment
from lib.embedded import chronik
from lib.waiting import check_settled

LETTERS = 'errors.deadletterqueue.topic.name'


@pytest.fixture
def node(d, monkeypatch):
    monkeypatch.chdir(d)
    with chronik.Node('data', shared=True, share_coordinator_state_topic_num_partitions=1, **SMALL) as opened:
        yield opened


def notes(*words):
    """Returns the standard error of chronik-ctl."""
    command = [CTL, *words, '--data-dir', 'data']
    done = subprocess.run(command, env=environment(''), capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    check_settled('stop its members' not in done.stderr, done.stderr)
    assert done.returncode == 0, done.stderr
    return done.stderr


def finish_one(node, how):
    with node.worker('q', 'q') as worker:
        job = next(worker.jobs(int(1000 * PATIENCE_S)))
        how(job)
        worker.commit()
    return job.record.offset


def test_a_new_letter_topic_names_the_old_letters(node, caplog):
    q = node.queue('q')
    q.enqueue(b'job')
    finish_one(node, chronik.Job.reject)
    until(lambda: q.counts().dead == 1)
    assert 'dlq.q' not in notes('config', 'set', '--group', 'q', f'{LETTERS}=dlq.q') + caplog.text

    node.queue('other')
    assert 'letters in dlq.q are not counted' in notes('config', 'set', '--group', 'q', f'{LETTERS}=dlq.other')
    until(lambda: 'letters in dlq.q are not counted' in caplog.text)
    assert node.queue('q').counts().dead == 0
    until(lambda: 'leaves out 1 in dlq.q' in caplog.text)
    assert 'leaves out 1 letter in dlq.q' in notes('group', 'retry', 'q', '--yes')

    notes('config', 'set', '--group', 'q', f'{LETTERS}=dlq.q')
    assert 'leaves out' not in notes('group', 'retry', 'q', '--yes')
    assert (q.counts().waiting, q.counts().dead) == (1, 0)


def test_a_recreated_queue_names_its_old_limit(node, caplog):
    node.queue('q', share_delivery_count_limit=2)
    node.delete_topic('q')
    node.queue('q')

    until(lambda: 'earlier share.delivery.count.limit=2 instead of 10' in caplog.text)
    assert caplog.text.count('is new, but keeps') == 1
    assert node.settings('q')['retention.group.share.delivery.count.limit'] == '2'


def test_deleting_the_group_says_that_jobs_run_again(node, caplog):
    node.queue('q').enqueue(b'job')
    assert finish_one(node, chronik.Job.accept) == 0

    assert 'runs finished jobs again' in until(lambda: notes('group', 'delete', 'q', '--yes'))
    until(lambda: 'the progress of queue q is deleted' in caplog.text)
    assert finish_one(node, chronik.Job.accept) == 0
