"""The weekly sweep deletes segments that no partition lists, and deleted records leave the store: chronik-store(7)."""

import time

import files
from disks import SYNC
from ledger import KB, TOPIC, numbers_in, trim_ledger
from sequence import scene
from space import DAY, HOUR

from lib import until

TIERS_AT_ONCE = {'wal.rotation.size': '500KB', 'object.store.local.bytes': 1}


def segments(s):
    return [key for key in files.walk(f'{s.brokers.store}/segments/{TOPIC}/0') if key.endswith('.segment')]


def check_orphan_goes(s):
    """The power fails before an upload is recorded. Its records are deleted before they are uploaded again."""
    before, disk = segments(s), s.brokers.disk(1)
    s.brokers.store_disk.hang(SYNC)
    for _ in range(40):
        s.ledger.append(s.ledger.client(), 20 * KB, [0])
    time.sleep(5)

    disk.hang(SYNC)
    s.brokers.store_disk.heal()
    (orphan,) = until(lambda: set(segments(s)) - set(before))
    s.brokers.kill(1, loss='all')
    disk.heal()

    s.brokers.changed = {'object.store.local.bytes': '10GB'}
    s.start_nodes()
    trim_ledger(s, 0, 1, 0)
    assert files.exists(orphan)

    time.sleep(9 * DAY)
    s.client.cache_clear()
    assert not segments(s)


@scene(ledger=1, store=True, options=TIERS_AT_ONCE)
def test_an_orphan_goes_with_its_records(s):
    check_orphan_goes(s)


@scene(ledger=1, store=True, options=TIERS_AT_ONCE)
def test_so_does_one_behind_the_last_segment(s):
    s.load(rounds=40, kb=20, partitions=1)
    time.sleep(20)
    assert segments(s)
    check_orphan_goes(s)


@scene(ledger=1, store=True)
def test_segments_go_whose_records_were_deleted_before_their_upload(s):
    s.burst(mb=20, partitions=2)
    s.rest(seconds=20)
    s.trim_ledger(keep=0.5)
    s.reboot(options={'object.store.local.bytes': 1})
    time.sleep(2 * HOUR)
    s.client.cache_clear()

    assert segments(s)
    assert all(set(numbers_in(key)) - s.ledger.trimmed.keys() for key in segments(s))
