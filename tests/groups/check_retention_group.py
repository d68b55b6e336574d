"""With retention.group, a topic's retention deletes only the records that this share group has finished."""

import struct

import pytest

from lib import Daemon, options, queues, raw, setups, until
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
