"""A share group without options keeps its failed jobs, and shows them only to those who may read the jobs."""

import pytest

from lib import Daemon, queues, raw, until
from lib.ctl import ctl
from lib.queues import REJECT, RELEASE, Member, Queue
from lib.secured import RIGHTS, change_acl, connect, metric

JOB, TOPIC_DENIED = (b'key', b'value', (b'header', b'text')), 29


def fail_for_good(q, outcome):
    worker = Member(q)
    for _ in range(5 if outcome == RELEASE else 1):
        (offset,) = worker.take(1)
        assert worker.ack((offset, offset, outcome)) == 0


@pytest.mark.parametrize('outcome', [REJECT, RELEASE])
def test_a_failed_job_is_kept_whole(d, outcome):
    with Daemon(d, *queues.OPTIONS, '--auto-create-topics-enable=false') as b:
        q = Queue(b.kafka)
        assert q.c.produce('jobs', queues.batch_of(*JOB))[0] == 0
        fail_for_good(q, outcome)

        ((key, value, headers),) = q.letters(1)
        assert (key, value, headers['header']) == (b'key', b'value', b'text')
        assert '-1' in ctl(b.kafka, 'config', 'get', 'dlq.jobs', 'retention.ms')


def test_a_topic_that_is_created_again_keeps_its_letters(d):
    with Daemon(d, *queues.OPTIONS) as b:
        q = Queue(b.kafka)
        assert q.c.produce('jobs', queues.batch_of(*JOB))[0] == 0
        fail_for_good(q, REJECT)
        q.letters(1)

        ctl(b.kafka, 'topic', 'delete', 'dlq.jobs', '--yes')
        ctl(b.kafka, 'topic', 'create', 'dlq.jobs')
        assert '-1' in ctl(b.kafka, 'config', 'get', 'dlq.jobs', 'retention.ms')
        assert 'true' in ctl(b.kafka, 'config', 'get', 'dlq.jobs', 'errors.deadletterqueue.group.enable')


def test_a_large_job_is_kept_whole(d):
    with Daemon(d, *queues.OPTIONS) as b:
        assert raw.Connection(b.kafka).create_topic('jobs', configs=[('max.message.bytes', '3000000')]) == 0
        q = Queue(b.kafka, exists=True)
        assert q.c.produce('jobs', raw.batch([bytes(2_900_000)]))[0] == 0
        fail_for_good(q, REJECT)
        assert len(q.letters(1)[0][1]) == 2_900_000


def test_an_empty_name_drops_failed_jobs(d):
    with Daemon(d, *queues.OPTIONS) as b:
        q = Queue(b.kafka, errors_deadletterqueue_topic_name='')
        q.add(1)
        fail_for_good(q, REJECT)

        until(lambda: metric(b, 'chronik_queue_dropped_total') == 1)
        assert 'dlq' not in ctl(b.kafka, 'topic', 'list')


def test_groups_that_differ_only_in_illegal_characters_have_their_own_topics(d):
    with Daemon(d, *queues.OPTIONS) as b:
        option = 'errors.deadletterqueue.topic.name'
        shown = {ctl(b.kafka, 'config', 'get', '--group', group, option) for group in ('a b', 'a/b', 'a_b', 'a' * 300)}
        assert len(shown) == 4 and all('dlq.a' in text for text in shown), shown


def test_a_letter_needs_the_right_to_read_its_job(d):
    with Daemon(d, *queues.OPTIONS) as b:
        q = Queue(b.kafka)
        q.add(1)
        fail_for_good(q, REJECT)
        q.letters(1)

    with Daemon(d, *queues.OPTIONS, *RIGHTS) as b:
        change_acl(b, 'add', 'bob', 'READ', 'dlq.jobs')
        until(lambda: connect(b, 'alice').fetch('dlq.jobs', 0)[2])
        assert connect(b, 'bob').fetch('dlq.jobs', 0)[0] == TOPIC_DENIED

        change_acl(b, 'add', 'bob', 'READ', 'jobs')
        assert connect(b, 'bob').fetch('dlq.jobs', 0)[2]
