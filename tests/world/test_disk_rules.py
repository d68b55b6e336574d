"""The simulated disk's own rules, and the sequences that have found bugs with it."""

import errno
import time

import files
from backup_site import BACKUPS
from disks import READ, SYNC
from drills import ask_all
from ledger import KB
from sequence import Sequence, scene
from space import bytes_in


@scene(ledger=1)
def test_a_deleted_file_takes_space_until_it_is_closed(s):
    data, disk = s.brokers.path(1, 'data'), s.brokers.disk(1)
    s.load()
    s.brokers.pause(1)
    assert 0 <= disk.used - bytes_in(data) < 100 * KB

    files.remove(data)
    assert disk.used > 100 * KB
    s.brokers.kill(1)
    assert disk.used == 0


def unsynced_write(s, loss, seconds=0):
    """Returns whether a record that has waited so long for its fsync outlasts the crash."""
    disk, count = s.brokers.disk(1), len(s.ledger.entries())
    time.sleep(2)
    disk.hang(SYNC)
    assert not s.ledger.takes(s.ledger.client(), 20 * KB, [0])

    time.sleep(seconds)
    s.brokers.kill(1, loss=loss)
    disk.heal()
    s.start_nodes()
    s.ledger.audit()
    return len(s.ledger.entries()) > count


@scene(ledger=1)
def test_a_crash_takes_only_recent_unsynced_writes(s):
    assert unsynced_write(s, 'none') and unsynced_write(s, 'all', seconds=30) and not unsynced_write(s, 'all')
    assert {unsynced_write(s, 'some') for _ in range(30)} == {False, True}
    assert 'the last write to the log is incomplete' in s.brokers.log(1)


def test_a_backup_after_a_lost_part_can_be_restored():
    with Sequence(seeds=1, ledger=1, store=True) as s:
        s.disk_stalls()
        s.spoil_backup(kind='parts/wal')


@scene(ledger=1, store=True, options=BACKUPS)
def test_failed_reads_do_not_mark_a_backup_as_damaged(s):
    for after in range(12):
        s.load(kb=20)
        time.sleep(5)  # full files become packs

        s.brokers.disk(1).fail(READ, after, 3, errno.EIO)
        ask_all(s, 'POST')
        time.sleep(1)
        s.brokers.disk(1).heal()
    assert 'is damaged' not in s.brokers.log(1)


def test_a_trim_frees_space_during_a_backup():
    options = {'object.store.upload.rate': '50KB', 'object.store.tiering': 'false'}
    with Sequence(seeds=1, ledger=1, store=True, options=options) as s:
        s.burst(mb=20)
        s.rest(seconds=200)
        s.shrink_disk(free_mb=4)
        s.trim_ledger(count=12)
        s.burst(mb=20)


def test_a_trim_within_a_section_frees_space_on_a_roomy_disk():
    """It deletes half of the records, and most of the bytes."""
    with Sequence(seeds=1, ledger=1) as s:
        s.reboot()
        s.burst(mb=20)
        s.burst(kb=16)
        s.trickle()
        s.trim_ledger(count=12, keep=0.5)
        s.trickle()


def test_a_small_trim_frees_space_on_a_full_disk():
    with Sequence(seeds=1, ledger=1) as s:
        s.shrink_disk(free_mb=36)
        s.burst(mb=40)
        s.trim_ledger()
        s.burst()


def test_a_repair_of_sole_replicas_reuses_no_offset():
    with Sequence(seeds=2, ledger=1, nodes=3, seed=2) as s:
        s.spoil_file(which=2, how='zero', stop='stop', seed=57)
        s.spoil_file(which=2, pattern='packs/*.pack', how='zero', stop='stop', seed=828)
        s.spoil_file(which=3, pattern='packs/*.pack', how='zero', seed=685)
        s.spoil_file(how='zero', stop='stop', seed=162)


def test_a_damaged_sole_replica_is_listed_as_damage():
    with Sequence(seeds=2, ledger=1, nodes=3) as s:
        for seed in range(3):
            s.load(rounds=12, kb=8)
            s.spoil_file(how='flip', seed=seed)


def test_a_record_that_a_snapshot_brings_back_is_not_new():
    with Sequence(seeds=1, ledger=1, nodes=3, seed=1) as s:
        s.spoil_file(how='flip')
        s.tail()
        s.take_snapshot()
        s.spoil_file(how='zero')
        s.start_on_snapshot()
        s.tail()


def test_damage_in_records_whose_trim_was_lost_is_repaired():
    with Sequence(seeds=1, ledger=1, nodes=3) as s:
        s.tail()
        s.load()
        s.take_snapshot()
        s.trim_ledger(count=12)
        s.start_on_snapshot()
        s.spoil_file(pattern='packs/*.pack', how='truncate', stop='stop')
        s.tail()


def test_each_node_can_be_damaged_in_turn():
    with Sequence(seeds=1, ledger=3, nodes=3) as s:
        s.spoil_file(pattern='packs/*.pack', how='truncate', stop='stop', seed=375)
        s.spoil_file(which=2, pattern='*', how='flip', stop='stop', seed=139)
        s.spoil_file(pattern='*', how='zero', seed=28)
        s.spoil_file(which=2, pattern='packs/*.pack', how='garble', seed=11)
        s.spoil_file(how='flip', stop='stop', seed=791)
        s.spoil_file(pattern='packs/*.pack', how='zero', stop='stop', seed=273)
        s.spoil_file(which=3, pattern='*', how='zero', stop='stop', seed=830)


@scene()
def test_power_cuts_between_its_runs_do_not_pause_a_view(s):
    s.create()
    s.create_view()
    s.brokers.disk(1).sync()

    for _ in range(100):
        time.sleep(0.1)
        s.brokers.cut_power(1)
        s.start_nodes()

    s.client.cache_clear()
    s.produce()


def test_a_replica_stays_intact_where_no_reader_sees_damage():
    with Sequence(ledger=3, nodes=3) as s:
        s.reboot(how='stop', seed=221)
        s.reboot(seed=984)
        s.spoil_file(pattern='*', seed=808)
        s.spoil_file(which=2, pattern='packs/*.pack', how='garble', seed=788)
        s.spoil_file(pattern='wal/*', how='zero', seed=81)
        s.spoil_file(pattern='*', how='flip', seed=575)
        s.spoil_file(pattern='packs/*.pack', how='garble', seed=419)
        s.spoil_file(which=3, pattern='packs/*.pack', how='zero', seed=73)
        s.spoil_file(pattern='*', how='truncate', seed=426)


def test_a_listed_pack_is_repaired_although_reads_pass_it():
    with Sequence(seeds=1, ledger=1) as s:
        s.reboot(seed=851)
        s.take_snapshot(seed=613)
        s.start_on_snapshot(seed=750)
        s.spoil_file(how='garble', seed=563)
        s.copy_over_data(seed=232)
        s.spoil_file(pattern='wal/*', stop='stop', seed=859)
        s.spoil_file(pattern='packs/*.pack', how='truncate', seed=41)
        s.spoil_file(pattern='*', how='zero', stop='stop', seed=84)
        s.take_snapshot(seed=556)
        s.start_on_snapshot(seed=526)


def test_a_missing_pack_is_repaired_although_reads_pass_it():
    with Sequence(seeds=1, ledger=1) as s:
        s.spoil_file(pattern='wal/*', how='garble', seed=353)
        s.spoil_file(pattern='packs/*.pack', how='zero', seed=351)
        s.spoil_file(seed=136)
        s.spoil_file(pattern='wal/*', how='flip', seed=159)
        s.spoil_file(pattern='packs/*.pack', how='truncate', seed=139)
        s.join_store_on_snapshot(seed=341)
        s.spoil_file(pattern='wal/*', how='garble', seed=340)
        s.spoil_file(pattern='*', seed=827)
