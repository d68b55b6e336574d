"""Only a crash or a timeout duplicates a dead letter. Slow disks keep the letters under way during each planned event."""

import contextlib
import random
import signal
import time

from membership import settle
from sequence import Sequence, scene
from turns import Thread
from verdicts import Refused, Unknown

from lib import leaders, raw, until
from lib.waiting import NotYet

SYNC_S, LOCK_S = 0.02, 30
INTERRUPTED = NotYet, Refused, Unknown


def take(s, node):
    query = {'topic': 'jobs', 'limit': 1, 'wait': '1s', 'dead.letters': 'dlq.jobs'}
    return s.client('http', node).ask('POST /_queues/q/take', **query)['jobs']


def reject_one(s, node):
    for job in (jobs := take(s, node)):
        s.client('http', node).ask('POST /_queues/q/ack', body=job['receipt'], outcome='reject', reason=job['value'])
    return jobs


def begin(s, count):
    assert leaders.create_on(s.brokers, 'jobs', list(s.brokers.founders), 10000) == 0
    time.sleep(1)
    jobs = [b'%04d' % n for n in range(count)]
    assert raw.Connection(s.brokers.address_of(1)).produce('jobs', raw.batch(jobs)) == (0, 0)

    s.wait(lambda: reject_one(s, 1), 'the queue does not start')
    time.sleep(2)
    return jobs


def slow_down(s):
    for node in s.brokers.founders:
        s.brokers.disk(node).slow(SYNC_S)


def check_letters(s, jobs):
    time.sleep(LOCK_S)  # of a job whose worker got no response
    while reject_one(s, 1):
        pass

    copies = s.admin('kafka').copies('dlq.jobs')
    reasons = {c.value: reason for c in copies if (reason := dict(c.headers).get('__dlq.errors.reason'))}
    assert all(job == reason for job, reason in reasons.items()), reasons
    assert len(reasons) >= len(jobs) * (1 if s.brokers.single else 0.9), len(reasons)  # a new leader has none

    letters = sorted(int(letter.value) for letter in copies)
    assert letters == [int(job) for job in jobs], f'{len(letters)} letters for {len(jobs)} jobs'


def stop_during_rejections(s):
    def terminate():
        time.sleep(random.uniform(0.2, 0.4))
        s.brokers.processes[1].send_signal(signal.SIGTERM)

    jobs = begin(s, 300)
    for _ in range(8):
        slow_down(s)
        Thread(terminate).start()
        with contextlib.suppress(*INTERRUPTED):
            while reject_one(s, 1):
                pass

        assert s.brokers.processes.pop(1).wait() == 0
        s.brokers.start_all()
        s.renew_clients()
        until(lambda: leader(s) == 1, 'the leader does not return')

    check_letters(s, jobs)


def leader(s):
    return leaders.partitions(s.brokers, 1, 'jobs')[0][0]


@scene(seeds=3, options={'shards': 2})
def test_a_stop_waits_for_them(s):
    stop_during_rejections(s)


@scene(seeds=3, nodes=3)
def test_a_leader_that_stops_waits_for_them(s):
    stop_during_rejections(s)


@scene(seeds=2, nodes=3)
def test_a_leader_moves_between_two_batches(s):
    jobs = begin(s, 800)
    slow_down(s)

    for replicas in [2, 1, 3], [3, 1], [1, 2]:
        moves = [{'Name': 'jobs', 'Partitions': [{'PartitionIndex': 0, 'Replicas': replicas}]}]
        s.client('kafka', 1).call('AlterPartitionReassignments', 0, TimeoutMs=5000, Topics=moves)

        while leader(s) != replicas[0]:
            with contextlib.suppress(*INTERRUPTED):
                assert reject_one(s, 1), 'the letters keep the leader from moving'

    settle(s)
    check_letters(s, jobs)


def test_no_failed_job_vanishes():
    with Sequence() as s:
        s.create()
        s.take(limit=1)
        s.produce()
        s.fail_for_good()
