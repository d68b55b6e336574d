"""A backup that succeeds can be restored, although its store loses objects or fills up."""

import re
import time

from backup_site import BACKUPS, Site
from sequence import scene

from lib import messages, raw, until

KEEPS = BACKUPS | {'object.store.backup.keep.ms': '7d'}

# ---- lost objects ----


@scene(store=True, options=KEEPS)
def test_each_lost_or_cut_object_is_replaced(s):
    site = Site(s)
    site.back_up(2)
    for lose in site.files.remove, lambda path: site.files.truncate(path, 10):
        for kind in '.pack@', '.wal@', '.checkpoint@', 'identity@', '/lists/':
            lost = site.objects(kind)[-1]
            lose(lost)
            assert not site.try_backup() and site.verify()[0] == 0, lost
            assert lost.endswith(site.problems()['backup-repaired'].split()[-1])
    site.check_restore()


@scene(store=True, options=BACKUPS)
def test_a_loss_is_noticed_after_a_restart(s):
    site = Site(s)
    site.back_up(2)
    site.files.remove(*site.holders(site.b.store, 3))
    site.restart()
    site.back_up()
    site.check_restore()


@scene(store=True, options=BACKUPS, nodes=3)
def test_one_failed_verify_repairs_all_damage(s):
    site = Site(s)
    site.back_up(2)
    for n in 3, 25:
        for path in site.holders(site.b.store, n):
            site.flip(path, n)

    code, said = site.verify()
    assert code != 0 and said.count('backup now') == 3 and len(site.objects('.suspect')) == 6, said
    site.back_up()
    assert not site.objects('.suspect') and all('backup-repaired' in site.problems(node) for node in (1, 2, 3))
    site.check_restore()


@scene(store=True, options=BACKUPS)
def test_a_part_that_the_disk_has_lost_too_is_reported(s):
    site = Site(s)
    site.back_up(2)
    site.files.remove(*site.holders(site.b.store, 3))
    site.flip(*site.holders(site.b.path(1, 'data/packs'), 3), 3)
    site.back_up(3)
    assert 'new backups may lack records' in site.b.log(1) and 'may lack records' in site.verify()[1]

    newest = site.count - 1
    site.files.remove(*site.holders(site.b.store, newest))
    site.flip(*site.holders(site.b.path(1, 'data/wal'), newest), newest)
    assert 'lost in the store, and damaged on the disk' in site.try_backup()


# ---- no intact backup ----


def salvage(site):
    """Returns the lost records, which the restore must name."""
    said = site.restore(accept_loss=True)
    named = {n for a, b in re.findall(r'lost.*offsets (\d+) to (\d+)', said) for n in range(int(a), int(b) + 1)}
    named |= {int(a) + n for count, a in re.findall(r'(\d+) offsets from (\d+)', said) for n in range(int(count))}
    lost = set(range(site.count)) - set(site.read())
    assert lost == named and 'deleted keys' in said and 'Transactions may be split' in said, (lost, said)

    site.back_up()
    return lost


@scene(store=True, options=BACKUPS)
def test_accept_loss_saves_the_intact_records(s):
    site = Site(s)
    site.back_up(2)
    (pack,) = site.holders(site.b.store, 3)
    held = {n for n in range(site.count) if pack in site.holders(site.b.store, n)}
    site.files.remove(pack)
    site.flip(*site.holders(site.b.store, 25), 25)
    assert salvage(site) == held | {25} and len(held) < 25


@scene(store=True, options=BACKUPS)
def test_accept_loss_passes_a_gap_in_the_log(s):
    site = Site(s, count=42)
    site.back_up(4)
    site.files.remove(*site.holders(site.b.store, 43))
    assert salvage(site) == {43}


@scene(store=True, options=BACKUPS)
def test_accept_loss_needs_no_identity(s):
    site = Site(s)
    site.back_up(2)
    for path in site.objects('identity@'):
        site.files.remove(path)
    assert not salvage(site)


@scene(store=True, options=BACKUPS, nodes=3)
def test_accept_loss_takes_records_from_other_replicas(s):
    site = Site(s, count=42)
    site.back_up(4)
    site.files.remove(site.holders(site.b.store, 3)[0])
    site.files.remove(site.holders(site.b.store, 43)[2])
    for path in site.holders(site.b.store, 25):
        site.flip(path, 25)
    assert salvage(site) == {25}


# ---- a full or slow store ----


def trim(site):
    topics = [{'Name': 't', 'Partitions': [{'Offset': site.count - 1}]}]
    messages.call(raw.Connection(site.b.address_of(1)), 'DeleteRecords', 1, Topics=topics, TimeoutMs=30000)
    time.sleep(30)


def overfill(site):
    site.b.store_disk.resize(site.b.store_disk.used + 1_500_000)
    site.write(100)
    assert 'No space' in site.try_backup() and 'backup-store-full' in site.problems()
    assert site.verify()[0] == 0


@scene(store=True, options=BACKUPS)
def test_failed_backups_do_not_keep_the_store_full(s):
    site = Site(s)
    for restarts in False, True:
        site.back_up(2)
        overfill(site)
        stored = site.objects()
        assert site.try_backup() and site.objects() == stored

        trim(site)
        site.write(40)
        if restarts:
            site.restart()
        site.back_up()
        assert not site.problems() and site.verify()[0] == 0


@scene(store=True, options=BACKUPS)
def test_a_full_store_works_after_its_backups_are_deleted(s):
    site = Site(s, count=100)
    site.back_up(2)
    trim(site)
    overfill(site)
    for path in site.objects('/lists/') + site.objects('/parts/'):
        site.files.remove(path)
    site.back_up()
    assert site.verify()[0] == 0


@scene(store=True, options=BACKUPS)
def test_kept_backups_expire_in_a_full_store(s):
    site = Site(s, count=100)
    site.restart(KEEPS)
    site.back_up()
    trim(site)
    site.back_up(2)
    overfill(site)
    assert site.objects('/kept/')

    site.restart({'expiry.grace.ms': 0})
    site.back_up()
    assert not site.objects('/kept/') and site.verify()[0] == 0


@scene(store=True, options=KEEPS)
def test_a_full_store_keeps_the_newest_two_beside_the_kept_backups(s):
    site = Site(s)
    site.back_up()
    site.write(50)
    site.back_up()
    second = [site.objects('/lists/')[-1], *site.holders(site.b.store, 70)]
    trim(site)
    site.back_up()

    overfill(site)
    for _ in range(2):
        assert len(second) > 1 and set(second) <= set(site.objects())
        site.restart()
        assert 'No space' in site.try_backup()

    site.b.store_disk.resize()
    site.back_up()
    assert not set(second) & set(site.objects()) and site.verify()[0] == 0


@scene(store=True, options={'object.store.upload.rate': 100000, 'object.store.backup.ms': 2000})
def test_the_cost_of_small_batches_is_reported(s):
    site = Site(s, count=1)
    c = raw.Connection(site.b.address_of(1))
    for pause_s, is_too_fast in (0.2, False), (0.02, True):
        for _ in range(int(40 / pause_s)):
            assert c.produce('t', raw.batch([bytes(100)]))[0] == 0
            time.sleep(pause_s)
        assert ('backup-throttled' in site.problems()) == is_too_fast

    needed, rate, written, fsyncs, _ = map(int, re.findall(r'\d+', site.problems()['backup-throttled']))
    assert 3 * written < rate == 100 < needed and 4 * fsyncs < needed < 9 * fsyncs
    time.sleep(60)
    until(lambda: not site.problems())
