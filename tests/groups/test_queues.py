"""Queues over the wire: sessions, locks, counts, delays and dead letters, with kill -9 and a full disk. For each set-up."""

import base64
import concurrent.futures
import contextlib
import glob
import gzip
import os
import time

import pytest

from lib import Daemon, clean_env, raw, security, until
from lib.messages import call
from lib.programs import faulty_disk
from lib.queues import ACCEPT, OPTIONS, REJECT, RELEASE, RENEW, Member, Queue, batch_of
from lib.routing import TRANSACTION

NOT_LEADER, TIMED_OUT, TOPIC_DENIED, GROUP_DENIED, INVALID_REQUEST, UNKNOWN_TOPIC_ID = 6, 7, 29, 30, 42, 100
RECORD_STATE, NO_SESSION, WRONG_EPOCH, SESSION_LIMIT = 121, 122, 123, 133
SMALL_WAL, FILLER = ['--wal-rotation-size', '1MB', '--wal-budget-bytes', '64MB'], raw.batch([b'x' * 100000])
ENABLED = ('errors.deadletterqueue.group.enable', 'true')


def once(first, end, count=1):
    return dict.fromkeys(range(first, end), count)


def crash(b, q):
    """Waits for the preferred leader, since a later change would end the test's locks."""
    b.kill()
    b.start()
    q.connect(b.kafka)
    until(lambda: (p := q.c.metadata(q.name)[1][q.name][0])[0] == p[1][0], 'the first replica does not lead')


def partition_error(answer):
    return answer['Responses'][0]['Partitions'][0]['ErrorCode']


def test_locks_and_acknowledgements(d):
    with Daemon(d, *OPTIONS) as b:
        q = Queue(b.kafka)
        q.add(4, 4, 4)
        one, two = Member(q), Member(q)
        assert one.take(2) == once(0, 2) and sorted(one.values) == [0, 1, 2, 3], (
            'only batches with acquired records are sent'
        )
        assert until(lambda: two.fetch(1, version=1)) == once(2, 4), 'the count is rounded up to the end of a batch'
        assert two.fetch(100, MaxBytes=0, MaxWaitMs=50) == {}, 'a fetch without room locks records'
        assert until(lambda: two.fetch(100, MaxBytes=1)) == once(4, 8) and two.values[7] == b'7'
        assert one.ack((0, 2, ACCEPT)) == RECORD_STATE, 'all or none'
        for acks in (
            [(1, 0, ACCEPT)],
            [(0, 1)],
            [(0, 0, 1, 1)],
            [(0, 0, 5)],
            [(0, 0, RENEW)],
            [(1, 1, 1), (0, 0, 1)],
            [(-1 << 63, (1 << 63) - 1, 1, 1)],
        ):
            assert one.ack(*acks) == INVALID_REQUEST, acks
        assert one.ack((0, 1, ACCEPT, RELEASE), version=1) == 0 and one.ack((0, 0, ACCEPT)) == 0
        assert two.fetch(0, [(2, 5, ACCEPT), (6, 6, REJECT)]) == {} and two.ack((2, 2, ACCEPT)) == RECORD_STATE
        until(lambda: q.progress() == (1, 6), 'the rejected job is not finished once it has its dead letter')
        crash(b, q)
        last = Member(q)
        assert last.take(6) == {1: 2, **once(7, 12)}, 'DOUBLED or LOST after a kill'
        assert last.ack((1, 1, ACCEPT), (7, 11, ACCEPT)) == 0 and q.progress() == (12, 0)
        a = q.at_coordinator(
            'AlterShareGroupOffsets',
            0,
            GroupId='jobs',
            Topics=[{'TopicName': 'jobs', 'Partitions': [{'StartOffset': 10}]}],
        )
        assert a['ErrorCode'] == 0 and Member(q).take(2) == once(10, 12), 'the leader misses a reset'
        assert b.stop() == 0


def test_sessions(d):
    with (
        Daemon(d, *OPTIONS, '--group-share-max-share-sessions', '2') as b,
        concurrent.futures.ThreadPoolExecutor() as pool,
    ):
        q = Queue(b.kafka)
        q.add(2)
        old, new = Member(q, 'same'), Member(q, 'same')
        assert old.ack() == WRONG_EPOCH and old.ack(ShareSessionEpoch=1) == NO_SESSION
        for wrong in ({'acks': [(0, 0, ACCEPT)]}, {'MemberId': None}, {'GroupId': None}, {'IsRenewAck': True}):
            assert old.request('ShareFetch', **wrong)['ErrorCode'] == INVALID_REQUEST, wrong
        assert old.take(1) == {0: 1} and new.take(1) == {1: 1} and new.ack(ShareSessionEpoch=999) == WRONG_EPOCH
        assert Member(q).request('ShareFetch')['ErrorCode'] == SESSION_LIMIT
        old.c.close()
        assert new.fetch(MaxWaitMs=25000) == {0: 2}, 'a closed connection frees its own locks, and wakes a waiter'
        assert new.ack((1, 1, ACCEPT), ShareSessionEpoch=-1) == 0 and new.ack() == NO_SESSION
        m = Member(q)
        assert m.take(1) == {0: 3}
        waiting = pool.submit(m.fetch, acks=[(0, 0, ACCEPT)], MaxWaitMs=25000, MinBytes=500)
        until(lambda: q.progress() == (2, 0), 'a fetch that waits commits its acknowledgements')
        q.add(1)
        assert not waiting.done()
        q.add(100)
        assert 2 in waiting.result(20)
        q.add(1)
        assert m.fetch(Topics=[], ForgottenTopicsData=[{'TopicId': q.id, 'Partitions': [0]}]) == {} and m.take(1)
        assert call(m.c, 'DeleteTopics', 4, TopicNames=['jobs'], TimeoutMs=30000)['Responses'][0]['ErrorCode'] == 0
        until(lambda: partition_error(m.request('ShareFetch', MaxRecords=1)) == UNKNOWN_TOPIC_ID)


def test_partitions_take_turns(d):
    with Daemon(d, *OPTIONS) as b:
        q = Queue(b.kafka, partitions=12)
        for number in range(4, 12):
            assert q.c.produce('jobs', raw.batch([b'x'] * 50), number)[0] == 0
        leaders = {number: leader for number, (leader, _, _) in q.c.metadata('jobs')[1]['jobs'].items()}
        m, served = Member(q), set()
        for _ in range(40):
            a = m.request(
                'ShareFetch',
                MaxRecords=1,
                ShareAcquireMode=1,
                Topics=[{'TopicId': q.id, 'Partitions': [{'PartitionIndex': n} for n in leaders]}],
            )
            for p in (p for topic in a['Responses'] for p in topic['Partitions']):
                served |= {p['PartitionIndex']} if p['AcquiredRecords'] else set()
                if p['ErrorCode']:
                    assert p['ErrorCode'] == NOT_LEADER and p['CurrentLeader']['LeaderId'] in [
                        -1,
                        *(node['NodeId'] for node in a['NodeEndpoints']),
                    ]
        assert served == {number for number in range(4, 12) if leaders[number] == leaders[0]}


def test_expiry_renewal_and_backoff(d):
    with Daemon(d, *OPTIONS) as b:
        q = Queue(b.kafka, share_redelivery_delay_ms=200)
        q.add(1)
        one, two = Member(q), Member(q)
        assert one.take(1) == {0: 1}
        began = time.monotonic()
        assert one.ack((0, 0, RELEASE)) == 0 and one.take(1) == {0: 2} and time.monotonic() - began >= 0.2
        q.configure(share_renew_acknowledge_enable='false')
        assert one.ack((0, 0, RENEW), IsRenewAck=True) == RECORD_STATE
        q.configure(share_renew_acknowledge_enable='true', share_record_lock_duration_ms=300)
        began = time.monotonic()
        assert (
            one.fetch(0, [(0, 0, RENEW)], IsRenewAck=True, MaxBytes=0) == {}
        )  # the lock begins anew, with the shorter time
        q.configure(share_record_lock_duration_ms=30000)
        assert two.take(1) == {0: 3} and 0.29 + 0.4 <= time.monotonic() - began < 25
        assert one.ack((0, 0, ACCEPT)) == RECORD_STATE
        q.configure(share_redelivery_delay_ms=200000)
        assert two.ack((0, 0, RELEASE)) == 0
        q.add(1)
        crash(b, q)
        assert Member(q).take(1) == {1: 1}, 'a delay outlives a kill'


def test_a_late_acknowledgement(d):
    """Kafka 4.4 gives the same codes."""
    with Daemon(d, *OPTIONS) as b:
        q = Queue(b.kafka, share_record_lock_duration_ms=1000)
        q.add(3)
        late, other = Member(q), Member(q)
        assert late.take(3) == once(0, 3)
        q.configure(share_record_lock_duration_ms=30000)
        assert other.take(3) == once(0, 3, 2)

        assert other.ack((1, 1, ACCEPT)) == 0 and late.ack((1, 1, ACCEPT)) == RECORD_STATE
        assert other.ack((0, 0, ACCEPT)) == 0 and late.ack((0, 0, ACCEPT), (1, 1, RELEASE)) == 0, 'below the start'
        assert late.ack((1, 2, ACCEPT)) == RECORD_STATE and q.progress() == (2, 1)


def test_a_delay_does_not_grow_when_the_clock_goes_back(d):
    library = glob.glob('/usr/lib/*/faketime/libfaketimeMT.so.1')
    if not library:
        pytest.skip('faketime is missing')
    with open(f'{d}/clock', 'w') as f:
        f.write('+3h')
    env = clean_env(LD_PRELOAD=library[0], FAKETIME_TIMESTAMP_FILE=f'{d}/clock', FAKETIME_DONT_FAKE_MONOTONIC='1')
    with Daemon(f'{d}/data', *OPTIONS, env=env) as b:
        q = Queue(b.kafka, share_redelivery_delay_ms=2000)
        q.add(1)
        m = Member(q)
        assert m.take(1) == {0: 1} and m.ack((0, 0, RELEASE)) == 0
        with open(f'{d}/clock', 'w') as f:
            f.write('+0')
        crash(b, q)
        assert Member(q).take(1) == {0: 2}


def test_the_start_is_committed_before_a_delivery(d):
    """Kafka 4.4 loses these records."""
    with Daemon(d, *OPTIONS) as b:
        q = Queue(b.kafka, share_auto_offset_reset='latest')
        q.add(3)
        m = Member(q)
        until(lambda: m.fetch() == {} and q.progress() == (3, 0))
        q.add(2)
        assert m.take(2) == once(3, 5)
        crash(b, q)
        assert Member(q).take(2) == once(3, 5)
        q = Queue(b.kafka, 'recent', share_auto_offset_reset='by_duration:PT1H')
        q.add(2)
        assert Member(q).take(2) == once(0, 2)


def test_a_held_record_stops_no_other(d):
    """Kafka 4.4 stops when the limit on locks has passed it."""
    with Daemon(d, *OPTIONS) as b:
        q = Queue(b.kafka, share_partition_max_record_locks=100)
        q.add(1, 2970)
        holder, m = Member(q), Member(q)
        assert holder.take(1) == {0: 1}
        for first in range(1, 2971, 99):
            assert m.take(99) == once(first, first + 99) and m.fetch() == {}, 'all locks are taken'
            assert m.ack((first, first + 98, ACCEPT)) == 0
        assert q.progress() == (0, 1)


def test_dead_letters_wait_for_their_topic(d):
    """Kafka 4.4 drops them."""
    with Daemon(d, *OPTIONS) as b:
        q = Queue(
            b.kafka, errors_deadletterqueue_topic_name='dlq.jobs', errors_deadletterqueue_copy_record_enable='true'
        )
        q.add(1)
        for batch in (batch_of(b'key', b'value', (b'trace', b'7'), gzip.compress), raw.batch([b'x' * 3000])):
            assert q.c.produce('jobs', batch)[0] == 0
        m = Member(q)
        assert m.take(3) and m.ack((0, 2, REJECT)) == 0 and q.progress() == (0, 3)
        assert q.leader() != b.kafka or b.says('topic dlq.jobs cannot take them: it does not exist')
        crash(b, q)
        m = Member(q)
        assert m.fetch() == {}
        call(m.c, 'DeleteRecords', 2, Topics=[{'Name': 'jobs', 'Partitions': [{'Offset': 1}]}], TimeoutMs=30000)
        assert q.c.create_topic('dlq.jobs', replication=-1, configs=[ENABLED, ('max.message.bytes', '2000')]) == 0
        deleted, whole, large = q.letters(3)
        own = {
            'topic': b'jobs',
            'partition': b'0',
            'offset': b'1',
            'group': b'jobs',
            'delivery.count': b'1',
            'message': b'Offset rejected by client.',
            'topic.id': base64.urlsafe_b64encode(q.id).rstrip(b'='),
        }
        assert whole == (
            b'key',
            b'value',
            {'trace': b'7', **{f'__dlq.errors.{name}': value for name, value in own.items()}},
        )
        for (_, value, headers), reason in ((deleted, b'deleted'), (large, b'max.message.bytes')):
            assert value is None and reason in headers['__dlq.errors.copy.failure']
        assert q.leader() != b.kafka or b.says('the dead letter of offset 2 has no copy of its record')
        until(lambda: q.progress() == (3, 0))
        q.configure(errors_deadletterqueue_topic_name='dlq.closed')
        assert q.c.create_topic('dlq.closed', replication=-1) == 0
        q.add(1)
        assert m.take(1) and m.ack((3, 3, REJECT)) == 0 and (q.leader() != b.kafka or b.says('set its option'))
        q.configure(errors_deadletterqueue_topic_name='')
        until(lambda: q.progress() == (4, 0), 'removing the option archives the record')
        assert q.c.end_offset('dlq.closed') == (0, 0)


def test_a_poison_record_takes_no_neighbour_along(d):
    with Daemon(d, *OPTIONS, '--errors-deadletterqueue-auto-create-topics-enable', 'true') as b:
        q = Queue(b.kafka, errors_deadletterqueue_topic_name='dlq.jobs')
        q.add(10, 10)
        m, accepted, attempts = Member(q), set(), 0
        while len(accepted) < 19 or attempts < 5:
            got = until(m.fetch, 'LOST: a healthy record was given up', transient=())
            assert m.ack(*[(offset, offset, RELEASE if 7 in got else ACCEPT) for offset in got]) == 0
            attempts += 7 in got
            accepted |= set() if 7 in got else set(got)
        until(lambda: q.progress() == (20, 0))
        ((_, value, headers),) = q.letters(1)
        assert (
            value is None and headers['__dlq.errors.offset'] == b'7' and headers['__dlq.errors.delivery.count'] == b'5'
        )


def test_transactions_and_deleted_records(d):
    with Daemon(d, *OPTIONS, '--transaction-state-log-num-partitions', '1') as b:
        q = Queue(b.kafka, share_isolation_level='read_committed')
        m = Member(q)
        until(lambda: m.fetch() == {} and q.progress() == (0, 0))
        q.add(3)
        call(m.c, 'DeleteRecords', 2, Topics=[{'Name': 'jobs', 'Partitions': [{'Offset': 2}]}], TimeoutMs=30000)
        assert q.progress()[1] == 1, 'deleted records count as lag'
        assert m.take(1) == {2: 1} and (q.leader() != b.kafka or b.says('2 offsets below 2 were deleted'))
        c = q.c.aside(q.address.coordinator(q.c, TRANSACTION, 'x'))
        a = until(
            lambda: (
                (a := call(c, 'InitProducerId', 1, TransactionalId='x', TransactionTimeoutMs=600000))['ErrorCode'] == 0
                and a
            )
        )
        who = {'TransactionalId': 'x', 'ProducerId': a['ProducerId'], 'ProducerEpoch': a['ProducerEpoch']}
        add = {
            f'V3AndBelow{name}': value
            for name, value in {**who, 'Topics': [{'Name': 'jobs', 'Partitions': [0]}]}.items()
        }
        for sequence, commits in enumerate((False, True)):
            until(
                lambda: (
                    call(c, 'AddPartitionsToTxn', 1, **add)['ResultsByTopicV3AndBelow'][0]['ResultsByPartition'][0][
                        'PartitionErrorCode'
                    ]
                    == 0
                )
            )
            q.c.request(
                raw.PRODUCE,
                3,
                raw.produce_body(
                    'jobs', raw.batch([b'x'], 16, (a['ProducerId'], a['ProducerEpoch'], sequence)), transaction='x'
                ),
            )
            assert m.fetch() == {}, 'an open or aborted transaction is delivered'
            assert call(c, 'EndTxn', 1, **who, Committed=commits)['ErrorCode'] == 0
        assert m.take(1) == {5: 1} and m.ack((2, 2, ACCEPT), (5, 5, ACCEPT)) == 0
        until(lambda: m.fetch() == {} and q.progress() == (7, 0))


def test_a_full_disk(d):
    with Daemon(f'{d}/data', *OPTIONS, *SMALL_WAL, env=faulty_disk(d)) as b:
        q = Queue(b.kafka)
        q.add(3)
        m = Member(q)
        open(f'{d}/disk.filled', 'w').close()
        until(lambda: q.c.produce('jobs', FILLER, timeout_ms=1000)[0] != 0, 'the disk takes everything')
        assert m.take(3) == once(0, 3)
        assert (error := m.ack((0, 0, ACCEPT))) == 0, f'a queue must drain while producers are refused: {error}'
        os.rename(f'{d}/disk.filled', f'{d}/disk.full')
        assert m.ack((1, 1, ACCEPT)) == TIMED_OUT, 'LOST: an answer without a commit'
        os.unlink(f'{d}/disk.full')
        until(lambda: m.ack((1, 1, ACCEPT)) == 0, 'the change stays, and is committed later')
        crash(b, q)
        assert list(Member(q).take(1)) == [2], 'DOUBLED'


def test_a_disk_that_fills_under_the_first_file(d):
    """The large batch is accepted before the log notices, and must take nothing of the queue's room."""
    with Daemon(f'{d}/data', *OPTIONS, env=faulty_disk(d)) as b:
        q = Queue(b.kafka)
        q.add(30)
        m = Member(q)
        open(f'{d}/disk.filled', 'w').close()
        until(
            lambda: q.c.produce('jobs', raw.batch([b'x' * 200000]), timeout_ms=1000)[0] != 0,
            'the disk takes everything',
        )
        for first in (0, 10, 20):
            assert m.take(10) == once(first, first + 10)
            assert m.ack((first, first + 9, ACCEPT)) == 0


def test_later_records_pass_a_damaged_one(d):
    with Daemon(d, *OPTIONS, *SMALL_WAL) as b:
        q = Queue(b.kafka)
        for value in (b'before', b'to be damaged', b'after'):
            assert q.c.produce('jobs', raw.batch([value]))[0] == 0
        until(lambda: q.c.produce('jobs', FILLER) and len(glob.glob(f'{d}/packs/*.pack')) > 2, 'no packs are made')
        assert b.stop() == 0
        for path in glob.glob(f'{d}/packs/*.*'):
            with open(path, 'r+b') as f:
                if (at := f.read().find(b'to be damaged')) >= 0:
                    os.pwrite(f.fileno(), b'!', at)
        b.start()
        q.connect(b.kafka)
        m = Member(q)
        assert m.take(3) == {0: 1, 2: 1, 3: 1} and m.ack((0, 0, ACCEPT), (2, 3, ACCEPT)) == 0
        assert q.progress()[0] == 1, 'LOST: the damaged record was skipped'


def deny(c, resource):
    acl = {
        'ResourceType': security.RESOURCES[resource],
        'ResourceName': 'jobs',
        'Principal': 'User:*',
        'Host': '*',
        'Operation': security.OPERATIONS['READ'],
        'PermissionType': 2,
    }
    assert call(c, 'CreateAcls', 3, Creations=[acl])['Results'][0]['ErrorCode'] == 0


def test_rights_and_quotas(d):
    with Daemon(
        d, *OPTIONS, '--authorizer-class-name', security.AUTHORIZER, '--allow-everyone-if-no-acl-found', 'true'
    ) as b:
        q = Queue(b.kafka)
        q.add(1, 2000)
        m, c = Member(q), q.c.aside(q.leader())
        assert m.take(1) == {0: 1}
        call(
            c,
            'AlterClientQuotas',
            1,
            Entries=[
                {
                    'Entity': [{'EntityType': 'client-id', 'EntityName': 'slow'}],
                    'Ops': [{'Key': 'consumer_byte_rate', 'Value': 1000}],
                }
            ],
        )
        slow = Member(q, connection=raw.Connection(q.leader(), client_id='slow'))
        assert slow.request('ShareFetch', MaxRecords=1, MaxWaitMs=25000)['ThrottleTimeMs'] > 0
        deny(c, 'topic')
        assert m.ack((0, 0, ACCEPT)) == partition_error(m.request('ShareFetch', MaxRecords=1)) == TOPIC_DENIED
        deny(c, 'group')
        assert m.ack((0, 0, ACCEPT)) == m.request('ShareFetch')['ErrorCode'] == GROUP_DENIED


def test_a_lasting_error_waits(d):
    """Otherwise librdkafka collects thousands of errors in a second, and its program must read them all."""

    def slow_errors(member, **more):
        began = time.monotonic()
        a = member.request('ShareFetch', MaxRecords=1, MaxWaitMs=600000, **more)
        assert time.monotonic() - began >= 0.5
        return a['ErrorCode'] or [p['ErrorCode'] for topic in a['Responses'] for p in topic['Partitions']]

    rights = '--authorizer-class-name', security.AUTHORIZER, '--allow-everyone-if-no-acl-found', 'true'
    with Daemon(d, *OPTIONS, *rights, '--group-share-max-share-sessions', '1') as b:
        q = Queue(b.kafka)
        q.add(1)
        m, c = Member(q), q.c.aside(q.leader())
        assert m.take(1) == {0: 1}
        assert slow_errors(Member(q)) == SESSION_LIMIT

        unknown = q.id[::-1]
        m.request('ShareFetch', MaxRecords=1, MaxWaitMs=600000, Topics=[{'TopicId': unknown, 'Partitions': [{}]}])
        assert slow_errors(m) == [UNKNOWN_TOPIC_ID]
        q.add(1)
        a = m.request('ShareFetch', MaxRecords=1, MaxWaitMs=600000)
        assert any(t['Partitions'][0]['AcquiredRecords'] for t in a['Responses']), 'the other topic goes on'

        deny(c, 'topic')
        m.request('ShareFetch', MaxRecords=1, ForgottenTopicsData=[{'TopicId': unknown, 'Partitions': [0]}])
        assert slow_errors(m) == [TOPIC_DENIED]
        deny(c, 'group')
        assert slow_errors(m) == GROUP_DENIED

        m.c.socket.settimeout(0.05)
        with contextlib.suppress(TimeoutError):  # the connection ends while a refusal waits
            m.request('ShareFetch', MaxWaitMs=500)
        m.c.socket.close()
