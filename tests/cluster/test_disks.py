"""A node's disk hangs, is full, or gives back other bytes than it got: the others serve its clients, and repair it."""

import contextlib
import itertools
import os
import shutil
import signal
import struct
import subprocess
import time

from damage import MARK, damage, files, mark_metadata

from lib import CHRONIKD, NODES, Cluster, raw, until
from lib.ctl import ctl
from lib.leaders import at_leader, create, partitions, read_all
from lib.members import KEY, change, http_port, status, whole
from lib.waiting import check_code
from lib.web import ask

RECORDS = 300  # most of them are in packs then
OPTIONS = ['--wal-rotation-size', '150000', '--wal-budget-bytes', '1MB', '--wal-cache-bytes', '1MiB', *KEY]


def value(n):
    return b'record %05d ' % n * 400


def append(cluster, numbers):
    """As an idempotent producer, so a batch may be sent again."""

    def produced(c, n):
        error, offset = c.produce('t', raw.batch([value(n)], producer=(7, 0, n)))
        check_code(error)
        return offset

    for n in numbers:
        assert at_leader(cluster, 't', 0, lambda c, n=n: produced(c, n)) == n


def check(cluster, count):
    assert at_leader(cluster, 't', 0, lambda c: read_all(c, 't', 0)) == [value(n) for n in range(count)]


def leads(cluster, node):
    until(
        lambda: all(partitions(cluster, n, 't')[0][0] == node and whole(cluster, n, [*NODES]) for n in NODES),
        f'node {node} does not lead',
    )


@contextlib.contextmanager
def filled(folder, count=RECORDS, options=OPTIONS):
    """The cluster, and the partition's nodes, of which the first leads."""
    cluster = Cluster(folder, relayed=False, options=options, disk_faults=True)
    try:
        cluster.start_all()
        create(cluster, 't', 1, 3)
        append(cluster, range(count))
        replicas = partitions(cluster, 1, 't')[0][1]
        leads(cluster, replicas[0])
        for n in NODES if count == RECORDS else ():
            until(
                lambda n=n: any(value(100) in bytes_ for _, bytes_ in files(cluster, n, 'packs')),
                f'node {n} has no packs',
            )
        yield cluster, replicas
    finally:
        cluster.close()


def repaired(cluster, node, count):
    """Its own replica is read in the end: it leads again."""
    until(
        lambda: check(cluster, count) or 'of topic t is repaired' in cluster.log(node), f'node {node} is not repaired'
    )
    leads(cluster, node)
    check(cluster, count)
    assert 'cannot be read' not in cluster.log(node).rpartition('of topic t is repaired')[2], cluster.log(node)


def goes_on_without(folder, fault):
    with filled(folder, 10) as (cluster, (first, *others)):
        with cluster.disk(first, fault):
            append(cluster, range(10, 50))
            check(cluster, 50)
            for n in NODES:
                until(
                    lambda n=n: (
                        {'node_id': first, 'state': fault}.items() <= status(cluster, n)['nodes'][first - 1].items()
                    ),
                    f'node {n} does not say {fault}',
                )
                until(
                    lambda n=n: sorted(partitions(cluster, n, 't')[0][2]) == sorted(others),
                    f'node {n} counts it as in sync',
                )
        leads(cluster, first)
        check(cluster, 50)


def test_a_hung_disk(folder):
    goes_on_without(folder, 'hung')


def test_a_full_disk(folder):
    goes_on_without(folder, 'full')


def test_records_are_deleted_while_two_disks_are_full(folder):
    def refused(c):
        return c.produce('t', raw.batch([bytes(500000)]), timeout_ms=1000)[0] == 56  # KAFKA_STORAGE_ERROR

    def deleted(c):
        answer = c.request(
            21, 0, struct.pack('>i', 1) + raw.string('t') + struct.pack('>iiqi', 1, 0, 5, 5000)
        )  # DeleteRecords
        start, error = struct.unpack_from('>qh', answer, len(answer) - 10)
        check_code(error)
        return start

    def expired(c):
        option = (
            struct.pack('>ib', 1, 2)
            + raw.string('t')
            + struct.pack('>i', 1)
            + raw.string('retention.ms')
            + raw.string('1')
        )
        c.request(33, 0, option + b'\0')  # AlterConfigs
        return c.fetch('t', 9)[0] == 1  # OFFSET_OUT_OF_RANGE

    with filled(folder, 10, ['--wal-rotation-size', '8MB', *KEY]) as (cluster, (first, *others)):
        with cluster.disk(others[0], 'filled'), cluster.disk(others[1], 'filled'):
            until(lambda: at_leader(cluster, 't', 0, lambda c: [refused(c)])[0], 'producers are not refused')
            assert at_leader(cluster, 't', 0, deleted) == 5
            until(lambda: at_leader(cluster, 't', 0, lambda c: [expired(c)])[0], 'a shorter retention deletes nothing')
        leads(cluster, first)
        until(
            lambda: at_leader(cluster, 't', 0, lambda c: c.produce('t', raw.batch([b'more'])))[0] == 0,
            'producers are not served again',
        )


def test_a_trim_finds_the_end_that_a_new_leader_withholds(folder):
    """The new leader commits nothing, since the other survivor has no room for its records."""

    def grow():
        at_leader(cluster, 't', 0, lambda c: check_code(c.produce('t', raw.batch([bytes(500000)]))[0]))

    with filled(folder, 10, ['--wal-rotation-size', '8MB', *KEY]) as (cluster, (first, heir, short)):
        with cluster.disk(short, 'filled'):
            until(lambda: grow() or status(cluster, first)['nodes'][short - 1]['state'] == 'full', 'it has room')
            grow()
            cluster.kill(first)

            trim = cluster.address_of(heir), 'topic', 'trim', 't', '--to', '5', '-y'
            until(lambda: partitions(cluster, heir, 't')[0][0] == heir, 'the partition has no leader')

            # These commands need the true end.
            for words in ('consume', 't'), ('group', 'reset', 'g', '--topic', 't', '--to', 'end', '-y'):
                ctl(cluster.address_of(heir), *words, '--timeout', '4', code=1, words=['t/0'])

            ctl(*trim, code=1, words=['has not confirmed yet', 'free more space there'])
        until(lambda: at_leader(cluster, 't', 0, lambda c: c.fetch('t', 4))[0] == 1, 'the trim takes no effect')


def test_records_stay_readable_while_two_disks_take_no_write(folder):
    def post(node, topic, headers):
        return ask(
            f'127.0.0.1:{http_port(cluster, node)}',
            f'POST /_topics/{topic}/records',
            {'X-API-Key': KEY[1], **headers},
            b'x',
        )

    def stays_readable():
        end = time.monotonic() + 5  # ten election timeouts
        while time.monotonic() < end:
            assert read_all(c, 't', 0) == [value(n) for n in range(10)]
            time.sleep(0.2)

    with filled(folder, 10, ['--shards', '2', *KEY]) as (cluster, (first, second, _)):
        assert post(second, 'other', {'Idempotency-Key': 'first'})[0] == 200
        address = cluster.address_of(first)
        c = raw.Connection(address)
        with cluster.disk(first, 'full'), cluster.disk(second, 'full'):
            assert c.produce('t', raw.batch([value(10)], producer=(7, 0, 10)))[0] == 56  # KAFKA_STORAGE_ERROR

            stays_readable()  # meanwhile the third node learns of both disks, and stands for no election

            cluster.pause(first)
            until(lambda: status(cluster, second)['nodes'][first - 1]['state'] == 'down')
            cluster.resume(first)
            stays_readable()

            ctl(address, 'topic', 'trim', 't', '--to', '5', '-y', code=1, words=['chronik-ctl check'])
            ctl(address, 'config', 'set', 't', 'retention.ms=1h', '-y', code=1, words=['chronik-ctl check'])
            for node, headers in itertools.product(NODES, ({}, {'Idempotency-Key': 'new'})):
                began = time.monotonic()
                code, body = post(node, 't', headers)
                assert code == 503 and 'full' in body['error'] and time.monotonic() - began < 10, (node, headers, body)
            assert 'Enlarge the disk' in status(cluster, second)['problems'][0]['remedy']

        append(cluster, range(10, 20))
        check(cluster, 20)
        ctl(address, 'topic', 'trim', 't', '--to', '5', '-y', words=['deleted 5 offsets'])


def test_the_steps_of_a_trim_share_its_timeout(folder):
    with filled(folder, 1) as (cluster, _):
        cluster.kill(2, 3)
        until(lambda: partitions(cluster, 1, 't')[0][0] < 0)
        argv = 'topic', 'trim', 't', '--to', '1d', '-y', '--timeout', '4'
        ctl(cluster.address_of(1), *argv, code=1, words=['Leader not available'], patience_s=7)


def test_a_damaged_pack(folder):
    with filled(folder) as (cluster, (first, *_)):
        cluster.end(first, signal.SIGTERM)
        damage(cluster, first, value(5))
        cluster.start_all()
        repaired(cluster, first, RECORDS)


def test_packs_that_are_gone(folder):
    with filled(folder) as (cluster, (first, *_)):
        cluster.end(first, signal.SIGTERM)
        for path in [path for path, bytes_ in files(cluster, first, 'packs') if value(100) in bytes_]:
            os.unlink(path)
        cluster.start_all()
        repaired(cluster, first, RECORDS)


def test_a_damaged_log(folder):
    with filled(folder, 10) as (cluster, (first, *_)):
        cluster.kill(first)
        damage(cluster, first, value(2))
        cluster.start_all()
        repaired(cluster, first, 10)


def test_damaged_metadata(folder):
    """The node's partitions stay, and its vote for the metadata counts again. One log file has all, so no checkpoint spares the start that entry."""
    with filled(folder, 10, ['--wal-rotation-size', '16MB', *KEY]) as (cluster, (first, second, _)):
        mark_metadata(cluster)
        cluster.kill(first)
        damage(cluster, first, MARK.encode())
        cluster.start_all()
        until(lambda: 'the metadata is repaired' in cluster.log(first), f'node {first} is not repaired')
        assert 'the metadata is damaged here' in cluster.log(first)
        cluster.kill(first, second)
        cluster.start(first)
        until(lambda: cluster.ready(first), f'node {first} and one other are no majority')
        cluster.start_all()
        leads(cluster, first)
        check(cluster, 10)
        assert cluster.log(first).count('is repaired') == 1


def test_a_new_disk_gets_the_metadata_though_its_history_is_damaged(folder):
    with filled(folder) as (cluster, _):
        mark_metadata(cluster)
        append(cluster, range(RECORDS, 2 * RECORDS))
        for n in 1, 2:
            until(
                lambda n=n: any(value(RECORDS + 50) in bytes_ for _, bytes_ in files(cluster, n, 'packs')),
                f'node {n} has no packs',
            )
        for n in NODES:
            cluster.end(n, signal.SIGTERM)
        for n in 1, 2:
            damage(cluster, n, MARK.encode())
        shutil.rmtree(cluster.path(3, 'data'))
        for n in NODES:
            cluster.start(n)
        until(lambda: cluster.ready(1), 'node 1 does not get ready')
        change(cluster, 1, 'replace-node', '3')
        until(lambda: cluster.ready(3) and whole(cluster, 1, [*NODES]), 'node 3 does not get what it had')
        assert partitions(cluster, 3, MARK)
        until(lambda: any('the metadata is repaired' in cluster.log(n) for n in (1, 2)), 'the leader is not repaired')
        check(cluster, 2 * RECORDS)


def test_a_follower_finds_damage_that_nobody_reads(folder):
    with filled(folder) as (cluster, (_, second, _)):
        cluster.end(second, signal.SIGTERM)
        damage(cluster, second, value(5))
        cluster.options = [*OPTIONS, '--log-scrub-interval-ms', '500']
        cluster.start_all()
        until(lambda: 'is repaired' in cluster.log(second), f'node {second} is not repaired')
        until(
            lambda: any(value(5) in bytes_ for _, bytes_ in files(cluster, second, 'packs')),
            'its packs lack the record',
        )  # they come and go
        assert not any('is repaired' in cluster.log(n) for n in NODES if n != second)


def test_a_log_that_is_older_than_its_packs(folder):
    with filled(folder) as (cluster, (first, *_)):
        wal, older = cluster.path(first, 'data') + '/wal', f'{folder}/older'
        cluster.kill(first)
        shutil.copytree(wal, older)
        cluster.start(first)
        append(cluster, range(RECORDS, 2 * RECORDS))
        until(
            lambda: any(value(RECORDS + 100) in bytes_ for _, bytes_ in files(cluster, first, 'packs')),
            'it makes no packs',
        )
        cluster.kill(first)
        shutil.rmtree(wal)
        os.rename(older, wal)
        cluster.start(first)
        append(cluster, range(2 * RECORDS, 2 * RECORDS + 10))
        until(lambda: 'of topic t is repaired' in cluster.log(first), f'node {first} is not repaired')
        assert 'the WAL is older than the packs' in cluster.log(first)
        repaired(cluster, first, 2 * RECORDS + 10)


def test_what_fsck_has_given_up_comes_back(folder):
    """The leader lacks a record that the damaged follower has, so the third node has to repair both."""
    with filled(folder) as (cluster, (first, second, _)):
        cluster.kill(*NODES)
        damage(cluster, first, value(5))
        fsck = [CHRONIKD, 'fsck', '--data-dir', cluster.path(first, 'data')]
        refused = subprocess.run([*fsck, 'quarantine'], capture_output=True, text=True, check=False)
        assert refused.returncode == 1 and 'belongs to a cluster' in refused.stderr
        for how in 'cut', 'quarantine':
            subprocess.run([*fsck, how, 'anyway'], capture_output=True, check=False)
        assert subprocess.run(fsck, capture_output=True, check=False).returncode == 0
        cluster.options = [*OPTIONS, '--log-scrub-interval-ms', '500']
        cluster.start_all()

        def gap_is_found():
            """Only a leader looks for gaps, so this is done again if an election came between."""
            leads(cluster, first)
            cluster.end(second, signal.SIGTERM)
            repairs = cluster.log(second).count('is repaired')
            damage(cluster, second, value(50))
            cluster.start_all()
            until(lambda: cluster.log(second).count('is repaired') > repairs, f'node {second} is not repaired')
            return status(cluster, first)['damaged_replicas'] or 'is repaired' in cluster.log(first)

        until(gap_is_found, f'node {first} does not find its gap')
        until(lambda: 'is repaired' in cluster.log(first), f'node {first} is not repaired')
        leads(cluster, first)
        check(cluster, RECORDS)


def test_no_replica_goes_while_none_is_whole(folder):
    with filled(folder) as (cluster, _):
        cluster.kill(*NODES)
        for n in NODES:
            damage(cluster, n, value(10 * n))
        cluster.start_all()

        def all_know():
            for n in NODES:
                at_leader(cluster, 't', 0, lambda c, n=n: c.fetch('t', 10 * n))
            return all(status(cluster, n)['damaged_replicas'] == 1 for n in NODES)

        until(all_know, 'not all nodes find their damage')
        append(cluster, range(RECORDS, RECORDS + 10))
        cluster.kill(*NODES)
        for n in NODES:
            assert 'is repaired' not in cluster.log(n)
            assert any(value(10 * (n % 3 + 1)) in bytes_ for _, bytes_ in files(cluster, n, 'packs'))
