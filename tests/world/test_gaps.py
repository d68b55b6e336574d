"""No two recoveries share an offset or a leader epoch, also if the second loses the gap of the first."""

import copy

import files
from drills import counters, make_backup, url_of
from mishaps import go_past, repair, shut_down
from mixups import spoil_log
from outages import AFTER
from sequence import Sequence, scene

ADVICE = 'Run each Spark job once without maxOffsetsPerTrigger'


def test_a_repair_in_a_cluster_passes_the_gap_that_it_cuts_off():
    with Sequence(ledger=1, nodes=3, seed=7000004) as s:
        s.load(kb=20, seed=679)
        s.take_snapshot(which=2, seed=575)
        s.load(kb=20, partitions=1, seed=37)
        s.load(kb=8, partitions=2, seed=947)
        s.start_on_snapshot(seed=235)
        s.load(rounds=12, kb=20, partitions=2, seed=407)
        s.spoil_file(which=2, how='truncate', stop='stop', seed=170)


def accept_one_copy_again(s, times=3, **how):
    s.take_snapshot()
    kept = copy.deepcopy(s.ledger.snapshots)
    files.rename(s.brokers.path(1, 'older'), s.brokers.path(1, 'kept'))

    for _ in range(times):
        s.load()
        files.copy(s.brokers.path(1, 'kept'), s.brokers.path(1, 'older'))
        s.ledger.snapshots = copy.deepcopy(kept)
        (s.accept_snapshot if s.brokers.single else s.start_on_snapshot)(**how)

    s.load()
    assert ADVICE in s.brokers.log(1)


@scene(nodes=3, ledger=1, options={'shards': 3})
def test_a_cluster_numbers_the_starts_on_one_snapshot(s):
    accept_one_copy_again(s)


@scene(ledger=1)
def test_a_copy_passes_earlier_gaps_if_its_operator_counts_them(s):
    accept_one_copy_again(s, counts=True)
    assert 'cannot know whether' not in s.brokers.log(1)


def go_on(s, epochs):
    s.renew_clients()
    s.start_nodes()
    go_past(s, epochs)
    s.ledger.write_off(s.ledger.missing())
    s.ledger.await_service()


@scene(ledger=1)
def test_each_repair_of_one_damaged_log_passes_the_one_before(s):
    """The operator puts the damaged log back, and repeats the repair. The power fails during each first try."""
    wal, kept = s.brokers.path(1, 'data/wal'), s.brokers.path(1, 'kept')
    epochs = s.ledger.epochs()
    spoil_log(s, b'<entry ')
    files.copy(wal, kept)

    for cut_after in None, *AFTER:
        repair(s, 1, cut_after)
        go_on(s, epochs)

        epochs = s.ledger.epochs()
        shut_down(s, 1, 'kill')
        for folder in wal, s.brokers.path(1, 'data/packs'):
            files.remove(folder)
        files.copy(kept, wal)


@scene(ledger=1, store=True, options={'object.store.tiering': 'false'})
def test_a_restore_passes_the_repairs_since_its_backup(s):
    """No backup succeeds after them."""
    b, url = s.brokers, url_of(s)
    s.ledger.await_service()
    make_backup(s)
    b.changed = {'object.store.backup.ms': 0}

    for _ in range(2):
        shut_down(s, 1, 'kill')
        s.renew_clients()
        s.start_nodes()
        s.ledger.await_service()

        epochs, first = s.ledger.epochs(), next(s.numbers)
        spoil_log(s, b'<entry %d>' % (first + 1))
        repair(s, 1, None)
        go_on(s, epochs)

    before, epochs = counters(s), s.ledger.epochs()
    b.cut_power(1)
    files.remove(b.path(1, 'data'))
    code, said = b.restore_backup(url)
    assert code == 0, said

    go_on(s, epochs)
    assert all(map(int.__gt__, counters(s), before)) and ADVICE in said
