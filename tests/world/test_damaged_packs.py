"""Packs that are damaged, or only seem so: repairs, failed reads, and moves of a sole replica."""

import fnmatch
import time

import files
from backup_site import SMALL_FILES, Site, value
from disks import READ
from outages import starts
from sequence import Sequence, scene
from workload import Client

from lib import copies, until
from lib.leaders import create

HEADER_BYTES, TRAILER_BYTES = 4096, 64  # of a pack
MOVES = {'nodes': 3, 'options': SMALL_FILES}


def packs_of(s, node=1, pattern='*.pack'):
    return fnmatch.filter(files.walk(s.brokers.path(node, 'data/packs')), pattern)


def assert_intact(site, node=1):
    assert site.read() == list(range(site.count))
    assert '[data-damaged]' not in site.b.log(node)


# Repairs


@scene(options=SMALL_FILES)
def test_one_run_repairs_a_pack_of_unknown_content(s):
    site = Site(s)
    site.b.stop('stop')
    (path,) = site.holders(site.b.path(1, 'data/packs'), 25)
    kept = [n for n in range(site.count) if value(n) not in files.read(path)]
    files.truncate(path, 0)
    files.remove(site.b.path(1, 'data/packs/catalog'))

    code, said = site.b.fsck(1, 'quarantine')
    assert code == 0 and 'nobody knows what it held' in said and 'lost: ' in said, said
    assert site.b.fsck(1)[0] == 0

    site.b.start_all()
    assert site.read() == kept


def test_a_damaged_key_is_restored_as_fsck_advises():
    with Sequence(ledger=1, nodes=3) as s:
        for how in 'garble', 'truncate', 'flip', 'flip':
            s.spoil_file(pattern='identity.pem', how=how)


def test_a_damaged_identity_is_restored_as_fsck_advises():
    for nodes in 1, 3:
        with Sequence(seeds=1, nodes=nodes, ledger=1) as s:
            s.spoil_file(pattern='identity', how='garble')


# Failed reads


def fail_each_read(s, count, run):
    """Calls `run` for each read that it makes. That one fails, and so do the next ones up to `count`."""
    disk = s.brokers.disk(1)
    for after in range(1000):
        disk.fail(READ, after, count)
        if not run(disk):
            assert after > 5
            return
    raise AssertionError('the reads do not end')


def heal(disk):
    has_struck = disk.strikes > 0
    disk.heal()
    return has_struck


def start_without_a_catalog(s, how, count):
    site = Site(s)

    def start(disk):
        site.b.stop(how)
        files.remove(site.b.path(1, 'data/packs/catalog'))
        starts(s, 1)
        has_struck = heal(disk)

        s.start_nodes()
        assert_intact(site)
        return has_struck

    fail_each_read(s, count, start)


@scene(options=SMALL_FILES)
def test_a_start_reads_a_pack_again(s):
    start_without_a_catalog(s, 'kill', 1)


@scene(options=SMALL_FILES)
def test_a_start_blames_no_pack_for_a_failing_disk(s):
    start_without_a_catalog(s, 'stop', 1000)


@scene(options=SMALL_FILES)
def test_failed_reads_of_the_log_leave_no_partition_offline(s):
    """A start reads the payloads of the entries that found a partition, unless a checkpoint covers them."""
    site, c = Site(s), Client(s.brokers)
    s.wait(lambda: c.commit('g', 't', 0, 1), 'no commit')
    s.wait(lambda: c.new_producer(c.transactional_id), 'no producer')
    data, kept = site.b.path(1, 'data'), site.b.path(1, 'kept')
    site.b.kill(1, loss='none')
    files.copy(data, kept)

    def start(disk):
        files.remove(data)
        files.copy(kept, data)
        starts(s, 1)
        has_struck = heal(disk)

        s.start_nodes()
        assert site.read() == list(range(site.count)) and 'is offline' not in site.b.log(1)
        site.b.stop('stop')
        return has_struck

    for count in 1, 2, 3, 1000:
        fail_each_read(s, count, start)


@scene(options=SMALL_FILES)
def test_a_start_keeps_a_roster_after_a_failed_read(s):
    """The other topic keeps the packs with the compacted records on the disk, so the roster is needed."""
    site, c = Site(s, count=0), Client(s.brokers)
    create(site.b, 'keyed', 1, 1, [('cleanup.policy', 'compact'), ('min.cleanable.dirty.ratio', '0')])
    for n in range(8):
        s.wait(lambda: c.produce('keyed', 'k1', [f'{n}']), 'no record is taken')
        site.write(6)
    rosters = until(lambda: packs_of(s, pattern='*.roster'))

    def start(disk):
        has_started = starts(s, 1)
        has_struck = heal(disk)

        assert packs_of(s, pattern='*.roster') == rosters
        if has_started:
            site.b.kill(1)
        return has_struck

    site.b.stop('stop')
    for count in 1, 2:
        fail_each_read(s, count, start)


@scene(options=SMALL_FILES)
def test_fsck_reads_a_pack_again(s):
    site = Site(s)
    site.b.stop('stop')

    def repair(disk):
        site.b.fsck(1, 'quarantine')
        assert not packs_of(s, pattern='*.damaged')
        return heal(disk)

    fail_each_read(s, 1, repair)


@scene(options=SMALL_FILES)
def test_a_pack_is_deleted_after_a_failed_read(s):
    """A restart closes the packs, so each deletion reads one."""
    site, disk = Site(s, count=0), s.brokers.disk(1)
    for after in range(4):
        site.write(100)
        site.restart()
        time.sleep(5)

        disk.fail(READ, after, 1)
        Client(s.brokers).trim('t', 0, site.count)
        time.sleep(60)
        assert heal(disk) and '[data-damaged]' not in site.b.log(1) and 'packs-failing' not in site.problems()
        assert not site.holders(site.b.path(1, 'data/packs'), site.count - 50)


@scene(options=SMALL_FILES)
def test_a_pack_that_stays_unreadable_is_listed(s):
    site = Site(s)
    site.restart()
    time.sleep(5)

    s.brokers.disk(1).fail(READ)
    Client(s.brokers).trim('t', 0, site.count)
    assert '.pack' in until(lambda: site.problems().get('data-damaged'), 'no damage is listed')


def test_compaction_goes_on_after_a_restart_on_a_disk_that_reads_again():
    with Sequence(ledger=1) as s:
        s.calls_fail(calls='write', after=5)
        s.produce(via='bulk', count=3)
        s.calls_fail(calls='sync', after=2)
        s.latest()
        s.calls_fail(calls='read', count=1000, after=30)
        s.configure(via='http', config={'cleanup.policy': 'compact'})
        s.produce()
        s.compact()


@scene(**MOVES)
def test_a_leader_keeps_its_replica_after_a_failed_read(s):
    site = Site(s, replicas=3)
    leader = leader_of(s)
    follower = leader % 3 + 1
    site.b.stop('stop', follower)
    site.write(50)

    site.b.disk(leader).fail(READ, count=1)
    s.start_nodes()
    time.sleep(30)
    assert site.b.disk(leader).strikes == 1 and 'is repaired' not in site.b.log(leader)
    assert_intact(site, leader)


# Moves


def leader_of(s):
    return s.wait(lambda: Client(s.brokers, min(s.brokers.processes)).leaders('t')[0], 'no leader')


def order_move(s, source):
    with copies.connection(s.brokers, source) as c:
        copies.reassign(c, source % 3 + 1, 't')


def await_move(s, source):
    c = Client(s.brokers)
    until(lambda: c.leaders('t') == [source % 3 + 1], 'the partition does not move')


def move_behind_an_empty_pack(s, spoil):
    """The partition's first pack has only the entries that found it."""
    site = Site(s, count=0, replicas=1)
    source = leader_of(s)
    create(site.b, 'other', 3, 3)
    for _ in range(3):
        s.wait(lambda: Client(s.brokers).produce('other', 'k1', ['x' * 300000]), 'no record is taken')
    first = until(lambda: packs_of(s, source))[0]
    site.write(50)

    site.b.stop('stop', source)
    spoil(first)
    s.start_nodes()
    assert site.read() == list(range(50))

    order_move(s, source)
    await_move(s, source)
    assert site.read() == list(range(50))


@scene(**MOVES)
def test_a_move_passes_a_damaged_trailer(s):
    move_behind_an_empty_pack(s, lambda path: files.write(path, b'?' * TRAILER_BYTES, files.size(path) - TRAILER_BYTES))


@scene(**MOVES)
def test_a_move_passes_a_missing_pack_without_records(s):
    move_behind_an_empty_pack(s, files.remove)


@scene(**MOVES)
def test_a_move_passes_a_damaged_row_block_without_records(s):
    def spoil(path):
        directory = int.from_bytes(files.read(path)[-TRAILER_BYTES:][:8], 'little')
        files.write(path, b'?' * (directory - HEADER_BYTES), HEADER_BYTES)

    move_behind_an_empty_pack(s, spoil)


@scene(**MOVES)
def test_a_move_names_a_damaged_record_and_ends_once_that_is_deleted(s):
    site = Site(s, replicas=1)
    source = leader_of(s)
    site.flip(*site.holders(site.b.path(source, 'data/packs'), 25), 25)

    order_move(s, source)
    cause = until(lambda: site.problems(source).get('data-damaged'), 'no damage is listed')
    assert 'topic t, partition 0, offset 25:' in cause

    c = Client(s.brokers)
    c.trim('t', 0, 25)
    time.sleep(30)
    assert leader_of(s) == source

    c.trim('t', 0, 26)
    await_move(s, source)
    assert [row[1] for row in s.wait(lambda: c.read('t'), 'no records')] == list(range(26, 50))


@scene(**MOVES)
def test_a_move_names_a_damaged_record_in_the_log(s):
    site = Site(s, count=5, replicas=1)
    source = leader_of(s)
    site.flip(*site.holders(site.b.path(source, 'data/wal'), 3), 3)

    order_move(s, source)
    cause = until(lambda: site.problems(source).get('data-damaged'), 'no damage is listed')
    assert 'topic t, partition 0, offset 3:' in cause


@scene(**MOVES)
def test_a_move_names_a_damaged_record_behind_its_snapshot(s):
    """One target is down, so the other one stays a learner."""
    site = Site(s, count=5, replicas=1)
    source = leader_of(s)
    learner, absent = (node for node in (1, 2, 3) if node != source)
    site.b.stop('stop', absent)
    wanted = [{'Name': 't', 'Partitions': [{'PartitionIndex': 0, 'Replicas': [learner, absent]}]}]
    c = Client(s.brokers, source)
    s.wait(lambda: c.call('AlterPartitionReassignments', 0, Topics=wanted), 'the move is refused')
    until(lambda: site.holders(site.b.path(learner, 'data'), 4), 'no snapshot arrives')

    time.sleep(5)
    site.b.stop('stop', learner)
    site.write(50)
    site.flip(*site.holders(site.b.path(source, 'data/packs'), 25), 25)

    site.b.start(learner)
    cause = until(lambda: site.problems(source).get('data-damaged'), 'no damage is listed')
    assert 'topic t, partition 0, offset 25:' in cause
