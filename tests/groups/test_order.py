"""share.order=key over Kafka's protocol: the rules J11 to J27 of lib/broker/delivery."""

import concurrent.futures
import gzip
import time

import pytest

from lib import Daemon, queues, raw, until
from lib.ctl import ctl
from lib.messages import call
from lib.ordered import OrderedQueue, answers, exchange, first_jobs, keyed_batch, nodes_of
from lib.queues import ACCEPT, REJECT, RELEASE, RENEW, Member
from lib.secured import ask, metric

KEY = {'X-API-Key': 'let-me-in'}
OPTIONS = [*queues.OPTIONS, '--admin-api-key', 'let-me-in']
RECORD_STATE, FINAL = 121, -1


@pytest.fixture
def b(d):
    with Daemon(d, *OPTIONS) as daemon:
        yield daemon


def trouble(b, text):
    def described():
        return ask(b, 'GET /admin/groups/jobs', KEY).body['partitions'][0].get('trouble', '')

    until(lambda: text in described(), described)


def problems(b):
    return {p['code'] for node in nodes_of(b) for p in ask(node, 'GET /admin/status', KEY).body['problems']}


@pytest.mark.parametrize('compress', [None, gzip.compress])
def test_only_the_oldest_job_of_each_key_is_delivered(b, compress):
    q = OrderedQueue(b.kafka)
    q.add_keys('aabab', compress)
    q.add_keys('cab', compress)
    m = Member(q)
    assert first_jobs(m) == [0, 2, 5]
    assert m.values == {0: b'0', 2: b'2', 5: b'5'}, 'the response has no other records'

    assert exchange(m, [2]) == [4]
    assert exchange(m, [0, 4, 5]) == [1, 7]
    assert exchange(m, [1]) == [3]
    assert exchange(m, [3, 7]) == [6]
    assert exchange(m, [6]) == [] and q.progress() == (8, 0)
    assert m.values == {offset: b'%d' % offset for offset in range(8)}


@pytest.mark.parametrize('reset', ['earliest', 'latest', 'by_duration:PT1H'])
def test_a_new_group_begins_after_offset_0(b, reset):
    q = OrderedQueue(b.kafka, share_auto_offset_reset=reset)
    q.add_keys('ab')
    if reset != 'latest':
        trim(q, 2)

    m = Member(q)
    assert not m.fetch(MaxWaitMs=100)
    until(lambda: ask(b, 'GET /admin/groups/jobs', KEY).body['partitions'][0]['offset'] == 2)
    q.add_keys('aab')
    assert first_jobs(m) == [2, 4]


def test_jobs_without_a_key_have_no_order_and_an_empty_key_is_a_key(b):
    q = OrderedQueue(b.kafka)
    q.add_keys([None, '', None, ''])
    m = Member(q)
    assert first_jobs(m) == [0, 1, 2]

    assert exchange(m, [0, 1], REJECT) == []
    assert [headers['__dlq.errors.offset'] for _, _, headers in q.letters(1)] == [b'0']
    trouble(b, 'offset 1 has failed for good')


def test_a_failed_job_stays_first_also_during_its_delay(b):
    q = OrderedQueue(b.kafka, share_redelivery_delay_ms=1500)
    q.add_keys('aab')
    m = Member(q)
    assert first_jobs(m) == [0, 2]

    assert m.ack((0, 0, RELEASE), (2, 2, ACCEPT)) == 0
    assert m.take(1) == {0: 2}
    assert m.fetch(acks=answers([0])) == {1: 1}, 'the job behind it has used no attempt'


def test_a_stopped_key_survives_a_restart_and_holds_up_no_other(d):
    with Daemon(d, *OPTIONS) as b:
        q = OrderedQueue(b.kafka, share_delivery_count_limit=2)
        q.add_keys('abcabc')
        m = Member(q)
        assert first_jobs(m) == [0, 1, 2]
        assert m.ack((0, 0, REJECT), (1, 1, RELEASE), (2, 2, ACCEPT)) == 0
        assert exchange(m) == [1, 5]
        assert m.ack((1, 1, RELEASE), (5, 5, ACCEPT)) == 0 and exchange(m) == []

        trouble(b, '2 jobs have failed for good')
        until(lambda: 'queue-key-stopped' in problems(b))

    with Daemon(d, *OPTIONS) as b:
        q.connect(b.kafka)
        q.add_keys('abc')
        m = Member(q)
        assert first_jobs(m) == [8]
        assert q.progress()[0] == 0

        q.configure(share_order_on_failure='skip')
        assert m.take(2) == {3: 1, 4: 1}
        assert [value for _, value, _ in q.letters(2)] == [b'0', b'1']
        until(lambda: 'queue-key-stopped' not in problems(b))


def test_a_burst_of_one_key_is_passed(b):
    q = OrderedQueue(b.kafka)
    for _ in range(10):
        q.add_keys('a' * 10000)
    q.add_keys('b')
    assert Member(q).take(2) == {0: 1, 100000: 1}


def test_a_full_index_stops_delivery_and_says_why(b):
    q = OrderedQueue(b.kafka)
    q.add_keys('ab')
    m = Member(q)
    assert first_jobs(m) == [0, 1]

    for _ in range(5):
        q.add_keys('ab' * 2500)
    q.add_keys('c')
    assert m.fetch(MaxWaitMs=1000) == {}
    trouble(b, '25,000 jobs stand behind running')
    assert 'queue-blocked' not in problems(b), 'both keys are at work'

    assert m.ack((0, 1, REJECT)) == 0
    until(lambda: 'queue-blocked' in problems(b))

    q.configure(share_order_on_failure='skip')
    assert m.take(2) == {2: 1, 3: 1}
    assert exchange(m, [2, 3]) == [4, 5, 25002]


def test_a_member_leaves_keys_for_those_that_are_between_two_fetches(b):
    q = OrderedQueue(b.kafka)
    members = [Member(q) for _ in range(8)]
    assert not any(m.fetch() for m in members)

    q.add_keys([f'order-{i}' for i in range(400)])
    assert 0 < len(until(lambda: members[0].fetch(MaxWaitMs=500), transient=())) <= 100


def test_waiting_fetches_share_the_keys(b):
    q = OrderedQueue(b.kafka)
    members = [Member(q) for _ in range(4)]
    q.add_keys('z')
    assert members[0].take(1) and members[0].ack((0, 0, ACCEPT)) == 0

    def shares():
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            fetches = [pool.submit(m.fetch, MaxWaitMs=2000) for m in members]
            q.add_keys([f'{i}' for i in range(40)])
            got = [fetch.result() for fetch in fetches]

        for m, jobs in zip(members, got, strict=True):
            assert not jobs or m.ack(*answers(jobs)) == 0
        while rest := members[0].fetch():
            assert members[0].ack(*answers(rest)) == 0
        return [len(jobs) for jobs in got] == [10] * 4

    until(shares, 'four waiting fetches never get equal shares', transient=())


def test_a_slow_member_keeps_its_job_while_it_is_connected(b):
    q = OrderedQueue(b.kafka, share_record_lock_duration_ms=1000)
    q.add_keys('aa')
    slow, other = Member(q), Member(q)
    assert slow.take(1) == {0: 1}

    assert other.fetch(MaxWaitMs=2000) == {}
    assert slow.ack((0, 0, ACCEPT)) == 0
    assert other.take(1) == {1: 1}


def test_a_member_that_never_answers_loses_its_job_and_the_log_says_so(b):
    q = OrderedQueue(b.kafka, share_record_lock_duration_ms=100)
    q.add_keys('aa')
    silent = Member(q)
    assert silent.take(1) == {0: 1}

    assert Member(q).take(1) == {0: 2}
    assert silent.ack((0, 0, ACCEPT)) == RECORD_STATE
    if queues_are_here(b, q):
        assert metric(b, 'chronik_queue_order_doubts_total') >= 1
        until(lambda: 'offset 0 was unlocked without an acknowledgement' in b.logged())


def queues_are_here(b, q):
    return q.leader() == str(b.kafka)


def test_a_lost_connection_frees_no_key_but_a_close_does(b):
    q = OrderedQueue(b.kafka, share_record_lock_duration_ms=2000)
    q.add_keys('aa')
    lost, closing = Member(q), Member(q)
    assert lost.take(1) == {0: 1}

    began = time.monotonic()
    lost.c.close()
    assert closing.take(1) == {0: 2}
    assert time.monotonic() - began > 1.9

    q.configure(share_record_lock_duration_ms=60000)
    assert closing.ack((0, 0, RENEW), IsRenewAck=True) == 0
    closing.epoch = FINAL
    assert closing.ack() == 0
    assert Member(q).take(1) == {0: 3}


def test_a_restarted_node_waits_for_a_running_job(d):
    with Daemon(d, *OPTIONS) as b:
        q = OrderedQueue(b.kafka, share_record_lock_duration_ms=3000)
        q.add_keys('aab')
        running = Member(q)
        assert running.take(1) == {0: 1}
        b.kill()

    began = time.monotonic()
    with Daemon(d, *OPTIONS) as b:
        q.connect(b.kafka)
        m = Member(q)
        assert m.take(1) == {2: 1}, 'other keys go on at once'
        assert m.take(1) == {0: 2}
        assert time.monotonic() - began > 2.9


@pytest.mark.parametrize('end', ['kill', 'connection'])
def test_a_lower_lock_time_takes_nothing_from_a_running_job(d, end):
    with Daemon(d, *OPTIONS) as b:
        q = OrderedQueue(b.kafka, share_record_lock_duration_ms=4000)
        q.add_keys('aa')
        began = time.monotonic()
        running = Member(q)
        assert running.take(1) == {0: 1}

        q.configure(share_record_lock_duration_ms=1000)
        if end == 'connection':
            running.c.close()
            assert Member(q).take(1) == {0: 2} and time.monotonic() - began > 3.9
            return
        b.kill()

    with Daemon(d, *OPTIONS) as b:
        q.connect(b.kafka)
        assert Member(q).take(1) == {0: 2} and time.monotonic() - began > 3.9


def test_a_job_that_runs_when_the_order_begins_outlasts_a_restart(d):
    with Daemon(d, *OPTIONS) as b:
        q = OrderedQueue(b.kafka, share_order='none', share_record_lock_duration_ms=60000)
        q.add_keys('aab')
        running = Member(q)
        assert running.take(1) == {0: 1}

        writes = metric(b, 'chronik_queue_state_writes_total')
        q.configure(share_order='key')
        if queues_are_here(b, q):  # an idle queue would look at its options after 5 seconds
            until(lambda: metric(b, 'chronik_queue_state_writes_total') > writes, 'the lock is not stored', 4)
        else:
            assert running.ack((0, 0, RENEW), IsRenewAck=True) == 0
        b.kill()

    with Daemon(d, *OPTIONS) as b:
        q.connect(b.kafka)
        assert first_jobs(Member(q)) == [2]


def test_the_count_has_the_jobs_that_no_fetch_has_reached(b):
    def behind():
        return ask(b, 'GET /admin/groups/jobs', KEY).body['behind']

    q = OrderedQueue(b.kafka)
    q.add_keys('aaaaabaaa')
    m = Member(q)
    assert m.take(1) == {0: 1} and behind() == 7

    q.add_keys('bcb')
    assert behind() == 9


def test_the_option_may_change_while_jobs_run(b):
    q = OrderedQueue(b.kafka, share_order='none')
    q.add_keys('aaab')
    m = Member(q)
    assert m.take(2) == {0: 1, 1: 1}

    q.configure(share_order='key')
    assert m.ack((0, 0, RELEASE)) == 0
    assert exchange(m) == [3], 'a key waits for its earlier locks'
    assert exchange(m, [1]) == [0]
    assert exchange(m, [0], REJECT) == []

    q.configure(share_order='none')
    assert m.take(1) == {2: 1}
    assert [value for _, value, _ in q.letters(1)] == [b'0']


def trim(q, offset):
    topic = {'Name': 'jobs', 'Partitions': [{'PartitionIndex': 0, 'Offset': offset}]}
    trimmed = call(q.c.aside(q.leader()), 'DeleteRecords', 2, Topics=[topic], TimeoutMs=10000)
    assert trimmed['Topics'][0]['Partitions'][0]['ErrorCode'] == 0


def test_a_deleted_job_stops_its_key_no_longer(b):
    q = OrderedQueue(b.kafka)
    q.add_keys('aaa')
    m = Member(q)
    assert first_jobs(m) == [0] and exchange(m, [0], REJECT) == []

    trim(q, 2)
    assert m.take(1) == {2: 1}
    assert q.letters(1)[0][2]['__dlq.errors.copy.failure'] == b'The record has been deleted.'


def test_deleted_jobs_are_passed(b):
    q = OrderedQueue(b.kafka)
    q.add_keys('aaaa')
    m = Member(q)
    assert first_jobs(m) == [0]

    trim(q, 3)
    assert exchange(m) == [], 'the running job still holds its key'
    assert exchange(m, [0]) == [3]
    if queues_are_here(b, q):
        assert metric(b, 'chronik_queue_order_breaks_total') == 2


def test_a_new_leader_says_that_a_deleted_job_may_still_run(d):
    def retry_b():
        return ask(b, 'POST /admin/groups/jobs/keys/retry', KEY, {'key': 'b'}).status

    with Daemon(d, *OPTIONS) as b:
        q = OrderedQueue(b.kafka, share_record_lock_duration_ms=8000)
        q.add_keys('ab')
        running = Member(q)
        assert first_jobs(running) == [0, 1] and exchange(running, [1], REJECT) == []
        trim(q, 1)
        b.kill()

    with Daemon(d, *OPTIONS) as b:
        q.connect(b.kafka)
        trouble(b, 'The job at offset 0 is deleted, and may still run')
        until(lambda: 'queue-blocked' in problems(b))
        assert retry_b() == 503, 'the stopped job lies beyond the index'

        until(lambda: retry_b() == 200)
        assert Member(q).take(1) == {1: 1}


def test_skipping_needs_a_topic_for_dead_letters(b):
    q = OrderedQueue(b.kafka, errors_deadletterqueue_topic_name='')
    with pytest.raises(AssertionError, match='skip would discard'):
        q.configure(share_order_on_failure='skip')

    q.add_keys('aa')
    m = Member(q)
    assert first_jobs(m) == [0] and exchange(m, [0], REJECT) == []
    trouble(b, 'offset 0 has failed for good')


def test_the_namesake_of_an_ordered_group_gets_no_partitions_before_the_first_worker(b):
    c = raw.Connection(b.kafka)
    assert c.create_topic('orders', 2, replication=-1) == 0
    ctl(b.kafka, 'config', 'set', '--group', 'orders', 'share.order=key')
    ctl(b.kafka, 'topic', 'alter', 'orders', '-p', '5', '--yes', code=1, words=['would move keys'])


def test_keys_of_two_partitioners_are_reported(b):
    q = OrderedQueue(b.kafka, partitions=2)
    assert q.c.produce('jobs', keyed_batch([f'order-{i}' for i in range(30)]))[0] == 0
    assert len(Member(q).take(30)) == 30
    trouble(b, 'No single partitioner')
