"""With retention.group, a topic's retention deletes only the records that this share group has finished."""

import struct

import pytest

from lib import Daemon, options, queues, raw, setups, until
from lib.clock import Clock
from lib.queues import ACCEPT, REJECT, expires_up_to
from lib.registry import KEY, WITH_KEY
from lib.secured import ask

QUICK = *queues.OPTIONS, '--log-retention-check-interval-ms=50'
LONG_LOCKS = '--group-share-max-record-lock-duration-ms=1h', '--group-share-record-lock-duration-ms=1h'
KEPT = 'retention.group', 'jobs'


def create_jobs(c, *configs):
    """A new cluster refuses the option until its controller has had a heartbeat from each node."""

    def is_created():
        error = c.create_topic('jobs', replication=-1, configs=[KEPT, *configs])
        assert error == 0 or (setups.IS_CLUSTER and error == options.INVALID_CONFIG), error
        return error == 0

    until(is_created, 'retention.group is refused')


@pytest.mark.parametrize('limit', ['retention.ms', 'retention.bytes'])
def test_only_finished_jobs_expire(d, limit):
    with Daemon(d, *QUICK, *LONG_LOCKS) as b:
        c = raw.Connection(b.kafka)
        create_jobs(c, (limit, '0'))
        assert c.produce('jobs', raw.batch([b'%d' % i for i in range(6)])) == (0, 0)
        expires_up_to(c, 0)

        dead_letters = {
            'errors.deadletterqueue.topic.name': 'dlq.jobs',
            'errors.deadletterqueue.copy.record.enable': 'true',
        }
        q = queues.Queue(b.kafka, exists=True, **dead_letters)
        worker = queues.Member(q)
        worker.take(5)
        assert worker.ack((0, 0, ACCEPT), (1, 1, REJECT), (2, 2, ACCEPT), (4, 4, ACCEPT)) == 0
        expires_up_to(c, 1)

        assert (
            c.create_topic('dlq.jobs', replication=-1, configs=[('errors.deadletterqueue.group.enable', 'true')]) == 0
        )
        assert q.letters(1)[0][1] == b'1'
        expires_up_to(c, 3)
        assert list(worker.take(1)) == [5]

        assert options.alter(c, options.TOPIC, 'jobs', {'retention.group': None})[0] == 0
        until(lambda: queues.log_start(c) == 6, 'the jobs stay without the option')


def test_the_limit_of_the_dead_letters_follows_that_of_the_jobs(d):
    with Daemon(d, *QUICK) as b:
        c, job = raw.Connection(b.kafka), b'x' * 5000
        small = [('errors.deadletterqueue.group.enable', 'true'), ('max.message.bytes', '2000')]
        create_jobs(c)
        assert c.create_topic('dlq.jobs', replication=-1, configs=small) == 0
        assert c.produce('jobs', raw.batch([job])) == (0, 0)

        copies = {'errors_deadletterqueue_topic_name': 'dlq.jobs', 'errors_deadletterqueue_copy_record_enable': 'true'}
        q = queues.Queue(b.kafka, exists=True, **copies)
        worker = queues.Member(q)
        assert worker.take(1) and worker.ack((0, 0, REJECT)) == 0
        assert q.letters(1)[0][1] == job


def test_a_preview_leaves_out_unfinished_jobs(d):
    def expiring():
        return ask(b, 'GET /admin/topics/jobs/expiry?retention.bytes=0', KEY).body['messages']

    with Daemon(d, *QUICK, *WITH_KEY) as b:
        c = raw.Connection(b.kafka)
        create_jobs(c)
        assert c.produce('jobs', raw.batch([b'job'] * 6)) == (0, 0)
        until(lambda: expiring() == 0, 'the preview counts jobs that no worker has seen')

        worker = queues.Member(queues.Queue(b.kafka, exists=True))
        worker.take(5)
        assert worker.ack((0, 1, ACCEPT), (3, 3, ACCEPT)) == 0
        until(lambda: expiring() == 2, 'the preview does not end at the first unfinished job')


def test_a_warning_counts_only_finished_jobs(d):
    def warnings():
        return [line for line in b.logged().splitlines() if 'will delete' in line and 'offsets of topic jobs' in line]

    clock, week = Clock(d), ('retention.ms', '604800000')
    with Daemon(f'{d}/data', *QUICK, *LONG_LOCKS, env=clock.env) as b:
        c = raw.Connection(b.kafka)
        create_jobs(c, week)
        assert c.create_topic('plain', replication=-1, configs=[week]) == 0
        assert c.produce('jobs', raw.batch([b'job'] * 6)) == c.produce('plain', raw.batch([b'x'])) == (0, 0)
        assert b.stop() == 0

        clock.set(days=8)
        b.start()
        until(lambda: 'chronik-ctl topic trim plain' in b.logged(), 'the clock has not jumped')
        worker = queues.Member(queues.Queue(b.kafka, exists=True))
        worker.take(5)
        assert warnings() == []

        assert worker.ack((0, 1, ACCEPT), (3, 3, ACCEPT)) == 0
        assert 'will delete 2 offsets' in until(warnings, 'finished jobs get no warning')[0]
        assert 'topic trim jobs' not in b.logged()


def test_compaction_is_refused(d):
    with Daemon(d) as b:
        c = raw.Connection(b.kafka)
        assert (
            c.create_topic('jobs', replication=-1, configs=[KEPT, ('cleanup.policy', 'compact')])
            == options.INVALID_CONFIG
        )
        create_jobs(c)
        assert 'unfinished jobs' in options.alter(c, options.TOPIC, 'jobs', {'cleanup.policy': 'compact,delete'})[1]


def test_a_deleted_topic_passes_its_protection_on(d):
    def delete():
        assert c.request(20, 1, struct.pack('>i', 1) + raw.string('jobs') + struct.pack('>i', 30000))[-2:] == bytes(2)

    def kept():
        found = until(lambda: options.values(c, options.TOPIC, 'jobs'))
        assert found['retention.ms'] != '1000'
        return found['retention.group']

    with Daemon(d) as b:
        c = raw.Connection(b.kafka)
        create_jobs(c, ('retention.ms', '1000'))
        delete()
        b.kill()
        b.start()
        c = raw.Connection(b.kafka)
        until(lambda: c.metadata('jobs')[1]['jobs'], 'the topic is not auto-created')
        assert kept() == 'jobs'

        for configs, group in (
            ([], 'jobs'),
            ([('retention.group', 'other')], 'other'),
            ([('cleanup.policy', 'compact')], ''),
            ([], ''),
        ):
            delete()
            assert c.create_topic('jobs', replication=-1, configs=configs) == 0 and kept() == group
