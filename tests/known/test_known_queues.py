"""Known bugs of queues. Each test asserts the right behaviour; see chronik-known-issues(7)."""

import pytest

from lib import Daemon, deleted, until
from lib.known import known
from lib.members import KEY
from lib.messages import call
from lib.queues import OPTIONS, Member, Queue

FORGETS = known("only the coordinator's memory knows that the group had the topic")


@pytest.mark.parametrize('restarts', [False, pytest.param(True, marks=FORGETS)])
def test_a_recreated_topic_skips_no_job(d, restarts):
    with Daemon(d, *OPTIONS, *KEY, '--undo-ms=0') as b:
        q = Queue(b.kafka, share_auto_offset_reset='latest')
        q.epoch = 0
        until(q.heartbeat)
        deleted.delete(b, 'jobs')
        until(lambda: q.heartbeat() == 0)

        if restarts:
            b.stop()
            b.start()
            q.connect(b.kafka)

        q.c.create_topic('jobs')
        q.id = call(q.c, 'Metadata', 12, Topics=[{'Name': 'jobs'}])['Topics'][0]['TopicId']
        q.add(1)
        until(q.heartbeat)

        worker = Member(q)
        assert min(until(lambda: q.add(1) or worker.fetch(MaxWaitMs=500))) == 0
