"""Disk and store use follow the live data, and a full disk keeps no deleted records."""

import re
import time

import files
from disks import ROOMY
from ledger import KB, MB, PARTITIONS, TOPIC, node_of, numbers_in, problems, trim_ledger
from outages import MINUTE, make_room
from steps import operation
from verdicts import given, require, same

HOUR, DAY = 3600, 86400
LIVE_BYTES_MAX = 48 * MB  # keeps an example quick
WAL_FILES = 5  # the open one, spares and reserves


def bytes_in(top):
    return sum(map(files.size, files.walk(top)))


def listing(top):
    return {path.removeprefix(top): files.size(path) for path in files.walk(top) if files.size(path) > 100 * KB}


def check_packs(s, node):
    """A pack frees its deleted records through a copy of the others, which must fit."""
    packs, disk = s.brokers.path(node, 'data/packs'), s.brokers.disk(node)
    room = disk.capacity - disk.used + bytes_in(f'{packs}/ballast')
    deleted = 0

    for path in files.walk(packs):
        gain = sum(s.ledger.trimmed[number].size for number in numbers_in(path) if number in s.ledger.trimmed)
        deleted += gain if files.size(path) - gain < room else 0

    limit = max(MB / 2, disk.used / 50)
    require(deleted <= limit, 20, 'a full disk keeps deleted records', f'{deleted} bytes in {listing(packs)}')


def check_refusal(s):
    """The ledger has been refused for a minute."""
    full = [node for node, disk in s.brokers.disks.items() if disk.capacity < ROOMY]
    require(full, 11, 'records are refused without a fault', problems(s))
    require(problems(s), 22, 'a node refuses records for a minute, and lists no problem')

    for node in (node for node in full if 'disk-full' in problems(s, node)):
        hidden = s.brokers.disk(node).used - bytes_in(s.brokers.path(node, 'data'))
        require(hidden <= MB, 20, 'a full disk keeps deleted files', f'{hidden} bytes')
        check_packs(s, node)


def write_rounds(s, rounds, size, partitions):
    """As a producer that gives up after a minute."""
    given(not s.ledger.is_refused)
    c = s.ledger.client()

    for _ in range(rounds):
        end, pause = time.monotonic() + MINUTE, 0.1
        while not s.ledger.takes(c, size, range(partitions)):
            if time.monotonic() > end:
                check_refusal(s)
                s.ledger.is_refused = s.tolerates('disk_is_full')
                return
            time.sleep(pause := min(2 * pause, 10))


@operation('ledger', weight=8, rounds=(3, 1, 12), kb=(1, 8, 20), partitions=(PARTITIONS, PARTITIONS, 1, 2))
def load(s, rounds, kb, partitions):
    node_of(s, 1)
    write_rounds(s, rounds, kb * KB, partitions)


@operation('space', weight=8, mb=(6, 20), kb=(40, 16), partitions=(PARTITIONS, PARTITIONS, 2))
def burst(s, mb, kb, partitions):
    given(node_of(s, 1) and sum(entry.size for entry in s.ledger.entries()) < LIVE_BYTES_MAX)
    write_rounds(s, mb * MB // (kb * KB * partitions), kb * KB, partitions)


@operation('ledger', weight=1)
def turn_over(s):
    """Packs keep the WAL files of long records. When these expire, the WAL reuses the files."""
    given(node_of(s, 1) and s.brokers.single and not s.brokers.store and s.brokers.disk(1).capacity == ROOMY)
    given(s.ledger.live_bytes() < LIVE_BYTES_MAX / 4)
    write_rounds(s, 80, 300 * KB, 1)
    trim_ledger(s, 0, 1, 0.5)


@operation('space', weight=4, which=(1, 2, 3), free_mb=(12, 4, 24))
def shrink_disk(s, which, free_mb):
    disk = s.brokers.disk(node_of(s, which))
    given(disk.capacity == ROOMY)
    disk.resize(disk.used + free_mb * MB)


@operation('space', weight=1)
def enlarge_disks(s):
    node_of(s, 1)
    make_room(s)
    s.ledger.await_service()


@operation('ledger', seconds=(2, 20, 70))
def rest(s, seconds):
    given(s.ledger and not s.model.transaction)
    time.sleep(seconds)
    s.client.cache_clear()  # the broker closes idle connections


def check_disk_use(s):
    """A pack is rewritten when less than half of it is live: chronik-sizing(7)."""
    data, used = s.brokers.path(1, 'data'), s.brokers.disk(1).used
    wal = WAL_FILES * max(map(files.size, files.walk(f'{data}/wal')))
    limit = 2 * s.ledger.live_bytes() + wal + MB
    require(used <= limit, 20, 'the disk use exceeds the live data', f'{used} > {limit}: {listing(data)}')


def check_store_use(s, is_swept):
    """A record may be in a segment, and in the half-live packs of two backups."""
    store, keys = s.brokers.store, files.walk(s.brokers.store)
    used, limit = bytes_in(f'{store}/backup'), 4 * s.ledger.live_bytes() + MB
    require(used <= limit, 20, 'the backups exceed the live data', f'{used} > {limit}: {listing(store)}')

    lists = b''.join(files.read(key) for key in keys if '/lists/' in key).decode(errors='replace')
    named = {
        (name, int(position), tag) for name, position, tag in re.findall(r'(?m)^(\S+) (\d+) \d+ \w+ (\w+)$', lists)
    }
    parts = [re.search(r'/parts/(.*)-(\d+)-(\w+)$', key) for key in keys]
    same([p[0] for p in parts if p and (p[1], int(p[2]), p[3]) not in named], [], 20, 'no backup needs a stored part')

    seen = set()
    for key in files.walk(f'{store}/segments/{TOPIC}') if is_swept else ():
        numbers = set(numbers_in(key))
        require(not numbers or numbers - seen - s.ledger.trimmed.keys(), 20, 'no partition needs a segment', key)
        seen |= numbers


@operation('space', weight=1, hours=(6,) * 5 + (9 * 24,))
def trickle(s, hours):
    """A few records come now and then. Segments that a crash or a restore has left go within eight days."""
    given(s.ledger and s.brokers.single and not s.model.all_topics())
    enlarge_disks(s)
    for _ in range(6):
        rest(s, hours * HOUR / 6)
        load(s, 1, 1, PARTITIONS)
    rest(s, 10 * MINUTE)

    s.ledger.audit()
    s.ledger.unsure.clear()
    check_disk_use(s)
    if s.brokers.store:
        check_store_use(s, is_swept=hours * HOUR > 8 * DAY)
