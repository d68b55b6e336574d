"""With retention.group, a topic's retention deletes only the records that this share group has finished."""

import struct

import pytest

from lib import Daemon, options, queues, raw, until
from lib.queues import ACCEPT, REJECT, expires_up_to
from lib.registry import KEY, WITH_KEY
from lib.secured import ask

QUICK = *queues.OPTIONS, '--log-retention-check-interval-ms=50'
KEPT = 'retention.group', 'jobs'


@pytest.mark.parametrize('limit', ['retention.ms', 'retention.bytes'])
def test_only_finished_jobs_expire(d, limit):
    with Daemon(d, *QUICK) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('jobs', replication=-1, configs=[KEPT, (limit, '0')]) == 0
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
        assert c.create_topic('jobs', replication=-1, configs=[KEPT]) == 0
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
        assert c.create_topic('jobs', replication=-1, configs=[KEPT]) == 0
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
        assert c.create_topic('jobs', replication=-1, configs=[KEPT, ('retention.ms', '1000')]) == 0
        delete()
        b.kill()
        b.start()
        c = raw.Connection(b.kafka)
        c.metadata('jobs')
        assert kept() == 'jobs'

        for configs, group in (
            ([], 'jobs'),
            ([('retention.group', 'other')], 'other'),
            ([('cleanup.policy', 'compact')], ''),
            ([], ''),
        ):
            delete()
            assert c.create_topic('jobs', replication=-1, configs=configs) == 0 and kept() == group
