#!/usr/bin/env python3
"""Scheduled records through kills, pauses, clock jumps, promotions and erasure; with transactions.

tests/schedule/test_schedule_faults.py make DIR   fills a directory; tests/unit/dump_directory DIR writes schedule-33.txt"""

import collections
import contextlib
import datetime
import os
import pathlib
import shutil
import signal
import struct
import sys
import time
import zlib

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), '..'))
import pytest

from lib import (
    NODES,
    Cluster,
    Daemon,
    leaders,
    links,
    main,
    members,
    options,
    raw,
    run,
    scheduled,
    until,
)
from lib.clock import Clock
from lib.messages import call
from lib.record_batches import TRANSACTIONAL
from lib.scheduled import AT_ONCE, HOUR_MS, Job, drained, now_ms, send, status, values
from lib.unpacked import SMALL, unpack
from lib.web import ask, metric

TOPIC, TARGET = 'orders.scheduled', [('schedule.target', 'orders')]
ADMIN = {'X-API-Key': members.KEY[1]}


def http(cluster, node):
    return f'127.0.0.1:{members.http_port(cluster, node)}'


def leader_of(cluster):
    return until(lambda: (n := leaders.partitions(cluster, 1, TOPIC)[0][0]) > 0 and n)


def spread(count, ms):
    start = now_ms() + 300
    return [Job(start + n * ms // count, b'%d' % n, b'key %d' % n if n % 2 else None) for n in range(count)]


def assert_once(copies, jobs):
    assert collections.Counter(r.value for r in copies) == collections.Counter(job.value for job in jobs)
    assert all(r.timestamp >= r.due_ms for r in copies)


# ---- kills and pauses ----


def test_each_record_arrives_once_through_power_cuts(d):
    with Daemon(d, '--debug-lossy-disk', '--shards', '2', *members.KEY) as b:
        c = raw.Connection(b.kafka)
        scheduled.create(c, partitions=3)
        jobs = spread(4000, 4000)
        send(c, *jobs)

        for n in range(10):
            until(
                lambda: status(b, limit=0)['waiting'] == 0 or metric(b, 'chronik_schedule_copied_records_total') > 200
            )
            if n % 3 == 2:
                assert ask(b, f'POST /admin/topics/{TOPIC}/schedule/trim', ADMIN) == (200, {})
            b.kill()
            b.start()

        drained(b)
        assert_once([r for p in range(3) for r in scheduled.read(raw.Connection(b.kafka), 'orders', p)], jobs)
        assert 'schedule-loss' not in b.logged()


@contextlib.contextmanager
def three_nodes(d):
    with contextlib.closing(Cluster(d, False, ['--debug-lossy-disk', *members.KEY])) as cluster:
        cluster.shards = [1, 2, 3]
        cluster.start_all()
        yield cluster
        assert not any('schedule-loss' in cluster.log(n) for n in NODES)


def test_each_record_arrives_once_through_failovers(d):
    with three_nodes(d) as cluster:
        leaders.create(cluster, 'orders', 3, 3)
        leaders.create(cluster, TOPIC, 1, 3, TARGET)
        jobs = spread(6000, 12000)
        leaders.at_leader(cluster, TOPIC, 0, lambda c: send(c, *jobs))

        for fault in 'kill', 'pause', 'stop', 'kill':
            node = leader_of(cluster)
            other = http(cluster, node % 3 + 1)
            before = until(lambda: status(other, limit=0))['waiting']
            until(lambda: status(other, limit=0)['waiting'] <= max(before - 100, 0))

            if fault == 'stop':
                cluster.end(node, signal.SIGTERM)
            else:
                getattr(cluster, fault)(node)
            until(lambda: status(other, limit=0)['waiting'] <= max(before - 500, 0))

            if fault == 'pause':
                cluster.resume(node)
            cluster.start_all()

        drained(http(cluster, 1))
        read = (leaders.at_leader(cluster, 'orders', p, lambda c: scheduled.read(c, 'orders', p)) for p in range(3))
        assert_once([r for copies in read for r in copies], jobs)


@pytest.mark.parametrize('fault', ['kill', 'pause'])
def test_a_claim_whose_copy_is_under_way_is_taken_over(d, fault):
    """The target's only node stands still with the copy in its socket, while the scheduler's leader changes."""
    with three_nodes(d) as cluster:
        leaders.create(cluster, TOPIC, 1, 3, TARGET)
        old = leader_of(cluster)
        holder = old % 3 + 1
        assert leaders.create_on(cluster, 'orders', [holder], 30000) == 0

        c = raw.Connection(cluster.address_of(old))
        send(c, Job(AT_ONCE, b'first'))
        drained(http(cluster, old))

        cluster.pause(holder)
        send(c, Job(AT_ONCE, b'second'))
        until(lambda: [r.kind for r in scheduled.read(c, TOPIC)].count(scheduled.CLAIM) >= 2)
        getattr(cluster, fault)(old)
        cluster.resume(holder)
        drained(http(cluster, holder))

        if fault == 'pause':
            cluster.resume(old)
        cluster.start_all()
        leaders.at_leader(cluster, TOPIC, 0, lambda c: send(c, Job(AT_ONCE, b'third')))
        drained(http(cluster, old))
        assert leaders.at_leader(cluster, 'orders', 0, values) == [b'first', b'second', b'third']


def test_the_clock_jumps_both_ways(d):
    clock = Clock(d)
    with Daemon(f'{d}/data', *members.KEY, env=clock.env) as b:
        c = raw.Connection(b.kafka)
        scheduled.create(c)
        clock.set(hours=-1)
        send(c, Job(now_ms(), b'in an hour'), Job(AT_ONCE, b'at once'), Job(now_ms() + 24 * 30 * HOUR_MS, b'far'))
        drained(b, 2)
        assert values(c) == [b'at once']

        clock.set(days=7, hours=12)  # nothing wakes the scheduler but its own timer
        until(lambda: values(c) == [b'at once', b'in an hour'])
        until(lambda: c.end_offset(TOPIC, at=-2)[1] > 0, 'records that have been dead for a week stay')
        assert status(b)['waiting'] == 1


# ---- what clients may do ----


def test_only_committed_transactions_schedule_and_cancel(d):
    with Daemon(d, *members.KEY) as b:
        c = raw.Connection(b.kafka)
        scheduled.create(c)
        send(c, Job(now_ms() + HOUR_MS, b'stays', b'k'))

        def init():
            call(c, 'FindCoordinator', 1, Key='tx', KeyType=1)
            answer = call(c, 'InitProducerId', 1, TransactionalId='tx', TransactionTimeoutMs=60000)
            return answer['ErrorCode'] == 0 and answer

        for commit, jobs in (
            (False, [Job(AT_ONCE, b'aborted'), Job(AT_ONCE, None, b'k')]),
            (True, [Job(AT_ONCE, b'committed')]),
        ):
            producer = until(init)
            who = {'TransactionalId': 'tx', **{name: producer[name] for name in ('ProducerId', 'ProducerEpoch')}}
            added = {f'V3AndBelow{name}': value for name, value in who.items()}
            call(c, 'AddPartitionsToTxn', 1, **added, V3AndBelowTopics=[{'Name': TOPIC, 'Partitions': [0]}])

            data = scheduled.batch(jobs, TRANSACTIONAL, (who['ProducerId'], who['ProducerEpoch'], 0))
            answer = c.request(raw.PRODUCE, 4, raw.produce_body(TOPIC, data, transaction='tx'))
            assert struct.unpack_from('>h', answer, 14 + len(TOPIC)) == (0,)
            assert status(b)['waiting'] == 1 and values(c) == []
            assert call(c, 'EndTxn', 1, **who, Committed=commit)['ErrorCode'] == 0

        until(lambda: values(c) == [b'committed'])
        drained(b, 1)


def test_an_old_message_set_is_an_ordinary_record(d):
    with Daemon(d, *members.KEY) as b:
        c = raw.Connection(b.kafka)
        scheduled.create(c)
        send(c, Job(now_ms() + HOUR_MS, b'waits'))

        value = scheduled.command(bytes(16), jobs=[(0, 0)])
        body = struct.pack('>bbqii', 1, 0, now_ms(), -1, len(value)) + value
        message = struct.pack('>qiI', 0, len(body) + 4, zlib.crc32(body)) + body
        c.request(raw.PRODUCE, 2, raw.produce_body(TOPIC, message)[2:])
        until(lambda: values(c) == [value])
        drained(b, 1)


def test_an_erasure_names_the_records_that_no_longer_wait(d):
    def erase():
        assert ask(b, 'POST /admin/erase', ADMIN)[0] < 300
        until(lambda: ask(b, 'GET /admin/erase', ADMIN)[1]['state'] == 'done')
        return [remain['kind'] for remain in ask(b, 'GET /admin/erase', ADMIN)[1]['remains']]

    with Daemon(d, *members.KEY) as b:
        c = raw.Connection(b.kafka)
        scheduled.create(c)
        later = now_ms() + HOUR_MS
        send(c, Job(later, b'a secret value', b'k'), Job(later, b'stays'), Job(AT_ONCE, None, b'k'))
        assert erase() == ['scheduled']

        assert ask(b, f'POST /admin/topics/{TOPIC}/schedule/trim', ADMIN) == (200, {})
        assert erase() == [] and files_with(d, b'stays') and not files_with(d, b'a secret value')


def files_with(folder, data):
    return [path for path in pathlib.Path(folder).rglob('*') if path.is_file() and data in path.read_bytes()]


# ---- mirrors ----


@pytest.mark.parametrize('lagging', ['orders', TOPIC])
def test_a_forced_promotion_reports_what_one_mirror_lacks(d, lagging):
    def promote(topic, but):
        until(lambda: link.command('promote', f'{topic},!{but}', force=True)['done'])
        until(lambda: f'Topic {topic} is promoted' in b.logged())

    clock = Clock(d)
    clock.set(minutes=-30)
    with links.other_side(f'{d}/source', env=clock.env) as source:
        there = raw.Connection(source.kafka)
        scheduled.create(there)
        scheduled.create(there, 'payments', name='orders.stray')
        due_ms = now_ms()
        send(there, Job(AT_ONCE, b'both have it'), Job(due_ms, b'one lacks it'), Job(due_ms + HOUR_MS, b'far'))

        with Daemon(f'{d}/standby', *links.flags('main', source.kafka, follow='orders*')) as b:
            link, here = links.Link(b, 'main'), raw.Connection(b.kafka)
            until(lambda: values(here) == [b'both have it'] and status(b)['waiting'] == 2)
            assert 'mirror' in status(b)['blocked']
            assert until(lambda: here.read_all('orders.stray') == [])
            assert options.values(here, options.TOPIC, 'orders.stray')['schedule.target'] == ''

            other = TOPIC if lagging == 'orders' else 'orders'
            promote(lagging, but=other)
            clock.set()
            drained(source, 1)
            link.caught_up(other, {0: there.end_offset(other)[1]})
            promote(other, but=lagging)

            if lagging == 'orders':
                until(lambda: values(here) == [b'both have it', b'one lacks it'])
                assert 'partition 0 of topic orders has lost copies from offset 1 on' in b.logged()
            else:
                until(lambda: values(here) == [b'both have it', b'one lacks it', b'one lacks it'])
            assert 'topic orders.scheduled lacks its records from offset' in b.logged()

            drained(b, 1)
            reports, copies = b.logged().count('[schedule-loss]'), values(here)
            b.kill()
            b.start()
            here = raw.Connection(b.kafka)
            send(here, Job(AT_ONCE, b'later'))
            drained(b, 1)
            assert values(here) == [*copies, b'later'] and b.logged().count('[schedule-loss]') == reports


def test_copies_that_a_recovery_of_the_target_loses_are_sent_again(d):
    """The scheduling topic loses nothing, and keeps its leader."""
    with contextlib.closing(Cluster(d, False, members.KEY)) as cluster:
        cluster.start_all()
        assert leaders.create_on(cluster, 'orders', [3], 30000) == 0
        leaders.create(cluster, TOPIC, 1, 3, TARGET)

        for value, keep_as in (b'kept', 'older'), (b'lost', 'right'):
            leaders.at_leader(cluster, TOPIC, 0, lambda c, value=value: send(c, Job(AT_ONCE, value)))
            drained(http(cluster, 1))
            leaders.create(cluster, keep_as, 1, 3)
            until(lambda: all(members.whole(cluster, n, list(NODES)) for n in (1, 2)))
            time.sleep(0.3)  # a further beat tells the others how much node 3 has
            cluster.end(3, signal.SIGTERM)
            shutil.copytree(cluster.path(3, 'data'), f'{d}/{keep_as}')
            if keep_as == 'older':
                cluster.start_all()

        drained(http(cluster, 1))
        shutil.rmtree(cluster.path(3, 'data'))
        shutil.copytree(f'{d}/older', cluster.path(3, 'data'))
        cluster.start_all()
        cluster.said(3, 'cluster recover --accept-loss')
        until(lambda: members.command(cluster, 3, 'recover', '--accept-loss').returncode == 0)

        until(lambda: leaders.at_leader(cluster, 'orders', 0, values) == [b'kept', b'lost'])
        assert any('orders has lost copies from offset 1 on' in cluster.log(n) for n in NODES)


def test_a_read_only_node_copies_nothing(d):
    os.mkdir(f'{d}/store')
    store = f'--object-store-url=file://{d}/store', *members.KEY
    clock = Clock(d)
    with Daemon(f'{d}/live', *store, '--object-store-backup-ms=100', '--object-store-backup-keep-ms=7d') as b:
        scheduled.create(raw.Connection(b.kafka))
        send(raw.Connection(b.kafka), Job(now_ms() + HOUR_MS, b'x'))
        assert b.stop() == 0

    moment = datetime.datetime.now(datetime.timezone.utc).isoformat(timespec='milliseconds')
    assert run('backup', 'restore', f'{d}/store', '--at', moment, '--data-dir', f'{d}/past').returncode == 0
    clock.set(hours=2)
    with Daemon(f'{d}/past', *store, env=clock.env) as b:
        answer = until(lambda: status(b))
        assert answer['waiting'] == 1 and answer['late_ms'] > 0 and 'read-only' in answer['blocked']
        assert ask(b, f'POST /admin/topics/{TOPIC}/schedule/cancel', ADMIN, {'offset': 0})[0] // 100 == 4
        assert values(raw.Connection(b.kafka)) == [] and 'schedule-' not in b.logged()


def test_a_link_forwards_the_copies_only(d):
    with links.other_side(f'{d}/hq') as hq, Daemon(f'{d}/edge', *links.flags('hq', hq.kafka, forward='orders*')) as b:
        c, there = raw.Connection(b.kafka), raw.Connection(hq.kafka)
        scheduled.create(c)
        send(c, Job(AT_ONCE, b'x'))
        until(lambda: values(there) == [b'x'])
        assert {row['topic'] for row in links.Link(b, 'hq').rows()} == {'orders'}


def make(folder):
    """The log has a pass, a cancel by offset, and a claim. One record waits for the target's limit."""
    with Daemon(folder, *SMALL) as b:
        c = raw.Connection(b.kafka)
        scheduled.create(c, options=[('max.message.bytes', '400'), ('retention.ms', '-1')])
        send(c, Job(AT_ONCE, b'copied'), Job(AT_ONCE, bytes(500), b'large'), Job(now_ms() + HOUR_MS, b'cancelled'))
        drained(b, 2)
        assert ask(b, f'POST /admin/topics/{TOPIC}/schedule/trim', ADMIN)[0] == 200
        assert ask(b, f'POST /admin/topics/{TOPIC}/schedule/cancel', ADMIN, {'offset': 2})[0] == 200
        send(c, Job(AT_ONCE, b'too'))
        drained(b, 1)
        b.kill()


def test_a_stored_directory_has_its_schedule(d):
    unpack('schedule-33.txt', d)
    with Daemon(d, *SMALL) as b:
        c = raw.Connection(b.kafka)
        assert [(r['offset'], r['key'], r['due_ms']) for r in status(b)['records']] == [(1, 'large', 2)]
        assert options.alter(c, options.TOPIC, 'orders', {'max.message.bytes': '9000'})[0] == 0
        until(lambda: values(c) == [b'copied', b'too', bytes(500)])


if __name__ == '__main__':
    sys.exit(make(sys.argv[2]) if sys.argv[1:2] == ['make'] else main(globals()))
