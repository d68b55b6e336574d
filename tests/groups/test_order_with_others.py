#!/usr/bin/env python3
"""share.order=key where it meets other features.

tests/groups/test_order_with_others.py make DIR   fills a directory; tests/unit/dump_directory DIR writes order-35.txt"""

import contextlib
import glob
import os
import re
import sys
import time
from pathlib import Path

import pytest

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), '..'))
from lib import NODES, Cluster, Daemon, deleted, links, main, options, queues, raw, until, web
from lib.clock import Clock
from lib.ctl import ctl
from lib.ctl_repairs import open_transaction
from lib.faults import controlled
from lib.leaders import TOPIC_EXISTS, create_on
from lib.members import change
from lib.messages import call
from lib.ordered import OrderedQueue, answers, exchange, first_jobs
from lib.programs import faulty_disk
from lib.queues import ACCEPT, REJECT, RELEASE, Member, Queue, expires_up_to, log_start
from lib.unpacked import SMALL, unpack

OPTIONS = *queues.OPTIONS, *deleted.UNDO, '--transaction-state-log-num-partitions=1'
QUICK = *OPTIONS, '--log-retention-check-interval-ms=50', '--expiry-grace-ms=0'
SMALL_WAL = '--wal-rotation-size=1MB', '--wal-budget-bytes=64MB'
FILLER = raw.batch([bytes(100_000)])
KEPT = 'retention.group', 'jobs'
POLICY_VIOLATION, RECORD_STATE = 44, 121


@pytest.fixture
def b(d):
    with Daemon(d, *QUICK) as daemon:
        yield daemon


def queue_with(b, *configs, **group_options):
    assert raw.Connection(b.kafka).create_topic('jobs', replication=-1, configs=configs) == 0
    return OrderedQueue(b.kafka, exists=True, **group_options)


def stop_first_key(q):
    """Adds the keys a, b, a and b. Offset 0 stops its key, and the other key is finished."""
    q.add_keys('ab')
    q.add_keys('ab')
    m = Member(q)
    assert first_jobs(m) == [0, 1] and m.ack((0, 0, REJECT)) == 0
    assert exchange(m, [1]) == [3] and exchange(m, [3]) == []
    return m


def check_still_stopped(q):
    """Follows stop_first_key."""
    q.add_keys('ab')
    m = Member(q)
    assert first_jobs(m) == [5] and exchange(m, [5]) == []

    q.configure(share_order_on_failure='skip')
    assert m.take(1) == {2: 1} and exchange(m) == []
    assert exchange(m, [2]) == [4]
    assert [value for _, value, _ in q.letters(1)] == [b'0']


def trim(q, offset):
    topic = {'Name': 'jobs', 'Partitions': [{'PartitionIndex': 0, 'Offset': offset}]}
    trimmed = call(q.c.aside(q.leader()), 'DeleteRecords', 2, Topics=[topic], TimeoutMs=10000)
    assert trimmed['Topics'][0]['Partitions'][0]['ErrorCode'] == 0


def described(b):
    return web.ask(b, 'GET /admin/groups/jobs', deleted.KEY)[1]['partitions'][0]


def files_with(text, pattern):
    def has(path):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):
            return text in Path(path).read_bytes()

    return [path for path in glob.glob(pattern, recursive=True) if has(path)]


# ---- stored data


def level_in(d):
    """The level of the feature `share-groups` in the last record that names it."""
    log = b''.join(Path(path).read_bytes() for path in sorted(glob.glob(f'{d}/wal/*')))
    return int.from_bytes(re.findall(rb'\x0cshare-groups(..)', log, re.DOTALL)[-1], 'little')


def test_only_the_first_order_raises_the_level(d):
    """A later record of the same request, for retention.group, must not lower it."""
    with links.other_side(d, *OPTIONS) as b:
        q = Queue(b.kafka, share_order='none', share_order_on_failure='skip')
        assert options.alter(q.c, options.GROUP, 'jobs', {'share.order': 'key'}, validate_only=True)[0] == 0
        assert level_in(d) == 1

        changes = (options.GROUP, 'share.order', 'key'), (options.TOPIC, *KEPT)
        asked = [
            {'ResourceType': kind, 'ResourceName': 'jobs', 'Configs': [{'Name': name, 'Value': value}]}
            for kind, name, value in changes
        ]
        assert [r['ErrorCode'] for r in call(q.c, 'IncrementalAlterConfigs', 1, Resources=asked)['Responses']] == [0, 0]
        assert level_in(d) == 3


def test_a_cluster_takes_the_option_only_after_its_upgrade(d):
    def set_order(value):
        return options.alter(raw.Connection(cluster.address_of(2)), options.GROUP, 'jobs', {'share.order': value})

    unpack('directory-20.txt', d)
    with contextlib.closing(Cluster(d, relayed=False, options=SMALL)) as cluster:
        cluster.start_all()
        until(lambda: set_order('none')[0] == 0)
        code, message = set_order('key')
        assert code == options.INVALID_CONFIG and 'chronikd cluster upgrade' in message

        change(cluster, 1, 'upgrade')
        until(lambda: set_order('key')[0] == 0)


def make(directory):
    with Daemon(directory, *queues.OPTIONS, '--wal-rotation-size=150000') as b:
        q = OrderedQueue(b.kafka, share_record_lock_duration_ms=2000)
        q.add_keys('abcabc')
        m = Member(q)
        assert m.take(2) == {0: 1, 1: 1} and m.ack((0, 0, REJECT)) == 0
        b.kill()


def test_a_stored_directory_has_a_stopped_job_and_a_running_one(d):
    unpack('order-35.txt', d)
    began = time.monotonic()
    with Daemon(d, *queues.OPTIONS, '--wal-rotation-size=150000') as b:
        q = Queue(b.kafka, exists=True)
        m = Member(q)
        assert first_jobs(m) == [2] and exchange(m, [2]) == [5] and exchange(m, [5]) == []
        assert m.take(1) == {1: 2} and time.monotonic() - began > 1.9
        assert exchange(m, [1]) == [4] and exchange(m, [4]) == []

        q.configure(share_order_on_failure='skip')
        assert m.take(1) == {3: 1}


# ---- new partitions


def grow(c, topic, count, **more):
    """Returns the error code and its message."""
    asked = {'Name': topic, 'Count': count, 'Assignments': None}
    (result,) = call(c, 'CreatePartitions', 2, Topics=[asked], TimeoutMs=30000, **more)['Results']
    return result['ErrorCode'], (result['ErrorMessage'] or b'').decode()


def is_refused(answer, words='in the share group jobs. Drain the queue, unset'):
    return answer[0] == POLICY_VIOLATION and words in answer[1]


def test_partitions_are_added_only_while_the_option_is_unset(b):
    q = OrderedQueue(b.kafka)
    Queue(b.kafka, 'plain')
    assert is_refused(grow(q.c, 'jobs', 2)) and is_refused(grow(q.c, 'jobs', 2, ValidateOnly=True))
    ctl(b.kafka, 'topic', 'alter', 'jobs', '-p', '2', '-y', code=1, words=['and set it again'])
    assert grow(q.c, 'plain', 2) == (0, '')

    assert options.alter(q.c, options.GROUP, 'jobs', {'share.order': None})[0] == 0
    assert grow(q.c, 'jobs', 2) == (0, '')
    q.configure(share_order='key')
    assert is_refused(grow(q.c, 'jobs', 3))


def test_a_group_without_state_guards_the_topic_that_it_keeps(b):
    c = raw.Connection(b.kafka)
    assert options.alter(c, options.GROUP, 'jobs', {'share.order': 'key'})[0] == 0
    assert c.create_topic('kept', replication=-1, configs=[KEPT]) == 0 and c.create_topic('plain', replication=-1) == 0
    assert is_refused(grow(c, 'kept', 2))
    assert grow(c, 'plain', 2) == (0, '')


def test_no_partition_is_added_while_a_groups_state_cannot_be_read(d):
    with contextlib.closing(Cluster(d, False, OPTIONS)) as cluster:
        cluster.start_all()
        until(lambda: create_on(cluster, '__consumer_offsets', [3], 10000) in (0, TOPIC_EXISTS))
        q = OrderedQueue(cluster.address_of(1))
        assert q.c.create_topic('other', replication=-1) == 0
        for node in NODES:
            assert is_refused(grow(raw.Connection(cluster.address_of(node)), 'jobs', 2))

        cluster.kill(3)
        c = raw.Connection(cluster.address_of(1))
        until(lambda: is_refused(grow(c, 'other', 2), 'group jobs, whose state cannot be read'))

        cluster.start_all()
        until(lambda: grow(c, 'other', 2) == (0, ''))


# ---- transactions


def test_transactions_keep_the_order_of_offsets(b):
    q = OrderedQueue(b.kafka, share_isolation_level='read_committed')
    aborted, earlier, later = (open_transaction(b.kafka, name, 'jobs') for name in ('aborted', 'earlier', 'later'))
    q.add_keys('kb')
    m = Member(q)
    assert later() == 0 and aborted(False) == 0
    until(lambda: m.fetch() == {} and q.progress()[0] == 1, 'the aborted job stays')
    assert m.fetch(MaxWaitMs=200) == {}, 'a job passes an open transaction'

    assert earlier() == 0
    assert first_jobs(m) == [1, 4]
    assert exchange(m, [1, 4]) == [2] and exchange(m, [2]) == [3] and exchange(m, [3]) == []
    until(lambda: m.fetch() == {} and q.progress() == (8, 0), 'the markers stay')


def test_a_change_of_the_isolation_drops_an_aborted_job_that_waits(b):
    q = OrderedQueue(b.kafka)
    q.add_keys('k')
    assert open_transaction(b.kafka, 'aborted', 'jobs')(False) == 0
    until(lambda: q.c.end_offset('jobs') == (0, 3))
    q.add_keys('k')
    m = Member(q)
    assert first_jobs(m) == [0]

    q.configure(share_isolation_level='read_committed')
    assert exchange(m) == []
    assert exchange(m, [0]) == [3]


# ---- deleted jobs


def compact(b):
    web.ask(b, 'POST /admin/compaction?nodes=all', deleted.KEY)
    until(lambda: web.ask(b, 'GET /admin/compaction?nodes=all', deleted.KEY)[1]['running'] is False)


def compact_a_stopped_job(b):
    """Returns the queue and its member. Of the stopped key, only offset 4 has a record."""
    q = queue_with(b, ('cleanup.policy', 'compact'))
    m = stop_first_key(q)
    q.add_keys('a')
    q.add_keys('c')
    assert exchange(m) == [5] and exchange(m, [5]) == []
    until(lambda: compact(b) or min(queues.records(q.c.fetch('jobs', 0)[2])) == 3, 'nothing is compacted')
    return q, m


def test_compaction_frees_no_stopped_key(b):
    q, m = compact_a_stopped_job(b)
    assert m.fetch(MaxWaitMs=200) == {}

    q.configure(share_order_on_failure='skip')
    got = first_jobs(m)
    assert (exchange(m, got) if got == [2] else got) == [4], 'the queue may still have its copy of offset 2'
    assert exchange(m, [4]) == [] and q.progress() == (6, 0)


def test_a_new_leader_reports_a_stopped_job_whose_key_is_deleted(b):
    q, _ = compact_a_stopped_job(b)
    b.kill()
    b.start()
    q.connect(b.kafka)
    m = Member(q)
    assert first_jobs(m) == [4] and exchange(m, [4]) == []
    assert q.leader() != b.kafka or b.says('the failed job at offset 0 has been deleted')
    until(lambda: q.progress() == (6, 0), 'the deleted job is not skipped')
    assert q.letters(1)[0][2]['__dlq.errors.offset'] == b'0'


def test_a_stopped_job_holds_the_retention_of_its_group_back(b):
    q = queue_with(b, KEPT, ('retention.ms', '1'))
    m = stop_first_key(q)
    expires_up_to(q.c, 0)

    q.configure(share_order_on_failure='skip')
    assert m.take(1) == {2: 1}
    expires_up_to(q.c, 2)
    assert [value for _, value, _ in q.letters(1)] == [b'0']


def test_a_stopped_job_that_retention_deletes_is_skipped(b):
    q = queue_with(b)
    m = stop_first_key(q)
    assert options.alter(q.c, options.TOPIC, 'jobs', {'retention.ms': '1'})[0] == 0
    until(lambda: log_start(q.c) == 4, 'retention does not run')
    assert options.alter(q.c, options.TOPIC, 'jobs', {'retention.ms': '-1'})[0] == 0

    q.add_keys('ab')
    assert m.take(2) == {4: 1, 5: 1}
    assert [headers['__dlq.errors.offset'] for _, _, headers in q.letters(1)] == [b'0']


def test_a_restored_queue_keeps_its_order_and_its_stopped_job(b):
    q = queue_with(b, KEPT)
    stop_first_key(q)
    deleted.hide(b, 'jobs')
    b.kill()
    b.start()
    deleted.restore(b, 'jobs')

    q.connect(b.kafka)
    assert is_refused(until(lambda: (a := grow(q.c, 'jobs', 2)) and 'Try again' not in a[1] and a))
    check_still_stopped(q)


def test_a_new_topic_of_the_name_has_the_order_but_no_stopped_key(b):
    stop_first_key(queue_with(b, KEPT))
    deleted.hide(b, 'jobs')

    q = Queue(b.kafka)
    OrderedQueue.add_keys(q, 'aa')
    m = Member(q)
    assert first_jobs(m) == [0] and exchange(m, [0]) == [1]


def test_an_erased_job_is_neither_stored_nor_delivered(d, b):
    q = queue_with(b)
    q.add_keys(['erased-key', 'erased-key', 'b'])
    m = Member(q)
    assert first_jobs(m) == [0, 2] and m.ack((0, 0, REJECT), (2, 2, ACCEPT)) == 0
    assert files_with(b'erased-key', f'{d}/**')

    trim(q, 3)
    ctl(b.kafka, 'erase', '--admin-api-key', 'let-me-in')
    q.configure(share_order_on_failure='skip')
    until(lambda: exchange(m) == [] and q.progress() == (3, 0), 'the erased jobs stay')
    assert files_with(b'erased-key', f'{d}/**') == []


def test_a_reset_repeats_the_jobs_in_order(b):
    q = OrderedQueue(b.kafka)
    stop_first_key(q).c.close()
    ctl(b.kafka, 'group', 'reset', 'jobs', '--to', 'start', '-y')

    m = Member(q)
    assert m.take(2) == {0: 1, 1: 1} and exchange(m) == []
    assert exchange(m, [0, 1]) == [2, 3]
    until(lambda: 'failed for good' not in described(b).get('trouble', ''))


# ---- the object store, and links


def store_options(d):
    os.makedirs(f'{d}/store', exist_ok=True)
    return f'--object-store-url=file://{d}/store', '--object-store-local-bytes=1', '--wal-rotation-ms=1000'


def test_keys_are_read_from_the_object_store(d):
    with Daemon(f'{d}/data', *OPTIONS, *store_options(d)) as b:
        q = OrderedQueue(b.kafka)
        stop_first_key(q)
        until(lambda: web.metric(b, 'chronik_store_evicted_bytes_total') > 0, 'the jobs stay on the disk')

        b.kill()
        b.start()
        q.connect(b.kafka)
        check_still_stopped(q)


def test_a_backup_has_the_order_and_the_stopped_job(d):
    with Daemon(f'{d}/data', *OPTIONS, *store_options(d)) as b:
        q = OrderedQueue(b.kafka)
        stop_first_key(q)
        assert b.stop() == 0

    with Daemon(f'{d}/recovered', *OPTIONS, *store_options(d), f'--recover-from=file://{d}/store') as b:
        q.connect(b.kafka)
        m = Member(q)
        q.add_keys('ab')
        end = q.c.end_offset('jobs')[1]
        assert first_jobs(m) == [end - 1] and exchange(m, [end - 1]) == []

        q.configure(share_order_on_failure='skip')
        assert m.take(1) == {2: 1} and exchange(m) == []
        assert exchange(m, [2]) == [end - 2] and exchange(m, [end - 2]) == []
        until(lambda: m.fetch() == {} and q.progress() == (end, 0))


@contextlib.contextmanager
def standby(d, source, **more):
    with Daemon(f'{d}/standby', *queues.OPTIONS, *links.flags('old', source.kafka, follow='jobs', **more)) as b:
        yield b, links.Link(b, 'old')


def order_at(b):
    values = options.values(raw.Connection(b.kafka), options.GROUP, 'jobs')
    return values['share.order'], values['share.order.on.failure']


def test_a_promoted_standby_repeats_jobs_in_order(d):
    with links.other_side(f'{d}/source', *OPTIONS) as source:
        q = OrderedQueue(source.kafka, share_order_on_failure='skip')
        q.add_keys('abab')
        m = Member(q)
        assert first_jobs(m) == [0, 1] and exchange(m, [1]) == [3] and exchange(m, [3]) == []

        with standby(d, source) as (b, link):
            link.caught_up('jobs', {0: 4})
            until(lambda: order_at(b) == ('key', 'skip'), 'the options are not copied')
            source.kill()
            until(lambda: link.command('promote', 'jobs', force=True)['done'])

            m = Member(Queue(b.kafka, exists=True))
            assert first_jobs(m) == [0, 1] and exchange(m, [0, 1]) == [2, 3]


def test_a_standby_gets_the_new_partitions_of_its_source(d):
    with links.other_side(f'{d}/source', *OPTIONS) as source:
        q = queue_with(source, KEPT)
        with standby(d, source, sync='groups,retention') as (b, link):
            until(lambda: order_at(b)[0] == 'key', 'the option is not copied')
            link.set(paused='true')
            q.configure(share_order='none')
            assert grow(q.c, 'jobs', 2) == (0, '')
            q.configure(share_order='key')

            link.set(paused=None)
            assert q.c.produce('jobs', raw.batch([b'job']), 1) == (0, 0)
            link.caught_up('jobs', {1: 1})


# ---- the controls for tests


def test_chaos_repeats_each_job_at_once_and_in_order(d):
    with controlled(d) as broker:
        q = OrderedQueue(broker.kafka[1], share_delivery_count_limit=2, share_redelivery_delay_ms=60000)
        q.add_keys('aab')
        m = Member(q)
        assert first_jobs(m) == [0, 2]
        broker.control('chaos', seed=1)

        assert m.ack(*answers([0])) == RECORD_STATE
        assert m.fetch() == {0: 1}, 'the other job stays locked, and no attempt is used'
        assert m.ack(*answers([0])) == 0 and exchange(m) == [1]
        assert m.ack(*answers([1, 2])) == RECORD_STATE and exchange(m) == [1, 2]
        assert exchange(m, [1, 2]) == []

        broker.control('wait', group='jobs', until='drained')
        repeated = broker.control('report')['redelivered']
        assert {n for r in repeated for n in range(r['first_offset'], r['last_offset'] + 1)} == {0, 1, 2}


def test_a_stopped_key_is_not_drained_and_ends_with_its_test(d):
    with controlled(d) as broker:
        q = OrderedQueue(broker.kafka[1])
        q.epoch = 0
        q.heartbeat()
        m = stop_first_key(q)
        status, said = broker.ask('wait', group='jobs', until='drained', timeout_ms=100)
        assert status == 408 and 'offset 0' in said['error'], said

        broker.control('reset')
        q.add_keys('aa')
        assert first_jobs(m) == [4] and exchange(m, [4]) == [5] and exchange(m, [5]) == []
        broker.control('wait', group='jobs', until='drained')


# ---- disks and clocks


def test_a_full_disk_delivers_nothing_that_it_cannot_record(d):
    with Daemon(f'{d}/data', *OPTIONS, *SMALL_WAL, env=faulty_disk(d)) as b:
        q = OrderedQueue(b.kafka, share_record_lock_duration_ms=1000)
        q.add_keys('aaa')
        assert q.c.create_topic('filler', replication=-1) == 0
        m = Member(q)
        Path(d, 'disk.filled').touch()
        until(lambda: q.c.produce('filler', FILLER, timeout_ms=1000)[0] != 0, 'the disk does not fill')
        assert first_jobs(m) == [0] and exchange(m, [0]) == [1], 'a queue drains while producers are refused'

        Path(d, 'disk.filled').rename(f'{d}/disk.full')
        (answer,) = m.request('ShareFetch', answers([1]), MaxRecords=1, BatchSize=1)['Responses'][0]['Partitions']
        assert answer['AcknowledgeErrorCode'] != 0 and not answer['AcquiredRecords']

        Path(d, 'disk.full').unlink()
        assert m.take(1) == {2: 1}


@pytest.mark.parametrize('days', [3, -3])
def test_a_jump_of_the_clock_frees_no_key(d, days):
    clock = Clock(d)
    with Daemon(f'{d}/data', *OPTIONS, env=clock.env) as b:
        q = OrderedQueue(b.kafka, share_record_lock_duration_ms=2000, share_redelivery_delay_ms=1000)
        q.add_keys('abcabc')
        m = Member(q)
        assert first_jobs(m) == [0, 1, 2] and m.ack((0, 0, REJECT), (1, 1, RELEASE)) == 0
        clock.set(days=days)
        assert m.take(1) == {1: 2} and exchange(m, [1]) == [4] and m.ack((4, 4, RELEASE)) == 0

        b.kill()
        clock.set(days=2 * days)
        began = time.monotonic()
        b.start()
        q.connect(b.kafka)
        m = Member(q)
        assert m.take(1) == {4: 2}
        assert m.take(1) == {2: 2} and time.monotonic() - began > 1.9
        assert exchange(m, [2, 4]) == [5]


def test_no_job_passes_a_damaged_batch(d):
    with Daemon(d, *OPTIONS, *SMALL_WAL) as b:
        q = OrderedQueue(b.kafka)
        assert q.c.create_topic('filler') == 0
        for keys in 'a', ['to be damaged', 'b'], 'bb':
            q.add_keys(keys)
        until(lambda: q.c.produce('filler', FILLER) and files_with(b'to be damaged', f'{d}/packs/*.*'))
        until(lambda: q.c.produce('filler', FILLER) and len(glob.glob(f'{d}/packs/*.pack')) > 2, 'no packs are made')
        assert b.stop() == 0
        for path in map(Path, files_with(b'to be damaged', f'{d}/packs/*.*')):
            path.write_bytes(path.read_bytes().replace(b'to be damaged', b'is now broken'))

        b.start()
        q.connect(b.kafka)
        m = Member(q)
        assert first_jobs(m) == [0] and exchange(m, [0]) == []
        until(lambda: m.fetch() == {} and 'Offset 1 is damaged' in described(b).get('trouble', ''))

        trim(q, 3)
        assert first_jobs(m) == [3] and exchange(m, [3]) == [4]


if __name__ == '__main__':
    sys.exit(make(sys.argv[2]) if sys.argv[1:2] == ['make'] else main(globals()))
