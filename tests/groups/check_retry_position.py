"""The position of `group retry` lasts as long as its dead-letter topic, and one retry moves it at a time."""

import time
from concurrent.futures import ThreadPoolExecutor

from lib import Daemon, options, queues, until
from lib.ctl import ctl, listed
from lib.messages import call
from lib.queues import REJECT, Member, Queue
from lib.routing import GROUP
from lib.waiting import check_code

OPTIONS = *queues.OPTIONS, '--offsets-retention-check-interval-ms=50', '--expiry-grace-ms=0', '--undo-ms=0'
ENABLED = 'errors.deadletterqueue.group.enable'
MONTH_MS = 30 * 86400000


def commit_long_ago(q, group, topic, offset):
    """Version 1 lets the client give the commit's time."""
    partitions = [{'CommittedOffset': offset, 'CommitTimestamp': int(time.time() * 1000) - MONTH_MS}]

    def commit():
        c = q.c.aside(q.address.coordinator(q.c, GROUP, group))
        answer = call(c, 'OffsetCommit', 1, GroupId=group, Topics=[{'Name': topic, 'Partitions': partitions}])
        check_code(answer['Topics'][0]['Partitions'][0]['ErrorCode'], answer)
        return True

    until(commit)


def expires(q, group, topic):
    commit_long_ago(q, group, topic, 1)
    until(lambda: q.c.committed(group, topic) == -1, f'the offset of {group} in {topic} stays')


def test_a_later_retry_sends_no_letter_again(d):
    with Daemon(d, *OPTIONS) as b:
        q = Queue(b.kafka, errors_deadletterqueue_topic_name='dlq.jobs')
        assert q.c.create_topic('dlq.jobs', replication=-1, configs=[(ENABLED, 'true')]) == 0
        q.add(4)
        m = Member(q)
        assert len(m.take(4)) == 4 and m.ack((0, 3, REJECT)) == 0
        q.letters(4)

        commit_long_ago(q, 'jobs.retry', 'dlq.jobs', 3)
        expires(q, 'jobs.retry', 'jobs')
        expires(q, 'readers', 'dlq.jobs')
        assert listed(b.kafka, 'group', 'retry', 'jobs', '-y') == [{'topic': 'jobs', 'partition': 0, 'letters': 1}]


def test_retries_at_once_send_each_letter_once(d):
    with Daemon(d, *OPTIONS) as b, ThreadPoolExecutor(3) as pool:
        q = Queue(
            b.kafka, errors_deadletterqueue_topic_name='dlq.jobs', errors_deadletterqueue_copy_record_enable='true'
        )
        assert q.c.create_topic('dlq.jobs', replication=-1, configs=[(ENABLED, 'true')]) == 0
        q.add(300)
        m = Member(q)
        assert len(m.take(300)) == 300 and m.ack((0, 299, REJECT)) == 0
        q.letters(300)

        list(pool.map(lambda _: ctl(b.kafka, 'group', 'retry', 'jobs', '-y'), range(3)))
        assert q.c.end_offset('jobs') == (0, 600)


def test_the_position_goes_with_its_topic(d):
    with Daemon(d, *OPTIONS) as b:
        q = Queue(b.kafka, errors_deadletterqueue_topic_name='dlq.jobs')
        for topic in 'dlq.jobs', 'dlq.former':
            assert q.c.create_topic(topic, replication=-1, configs=[(ENABLED, 'true')]) == 0
            commit_long_ago(q, 'jobs.retry', topic, 0)

        assert options.alter(q.c, options.TOPIC, 'dlq.jobs', {ENABLED: 'false'})[0] == 0
        expires(q, 'jobs.retry', 'jobs')
        assert [q.c.committed('jobs.retry', topic) for topic in ('dlq.jobs', 'dlq.former')] == [0, 0]

        assert 'jobs.retry' in ctl(b.kafka, 'group', 'list')
        ctl(b.kafka, 'topic', 'delete', 'dlq.jobs', 'dlq.former', '-y')
        until(lambda: 'jobs.retry' not in ctl(b.kafka, 'group', 'list'), 'the group stays')
