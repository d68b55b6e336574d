"""A consumer that comes to a flipped bit, in the log and in a pack: it gets all records before it, an error that it raises, and all
records behind it; the log tells of the place once, by name and with the remedy. With kcat."""

import glob
import os
import shutil
import subprocess
import time

import pytest

from lib import Daemon, raw

RECORDS, BAD = 60, 23


def value(n):
    return f'<order {n} of many>'.encode() * 50


def find(directory, wanted):
    """(file, position) of each place where it stands. A pack that is being written does not count: it gets another name, or goes."""
    found = []
    for path in glob.glob(f'{directory}/**', recursive=True):
        if os.path.isfile(path) and not path.endswith('.tmp'):
            with open(path, 'rb') as f:
                at = f.read().find(wanted)
            if at >= 0:
                found.append((path, at))
    return found


def flip(path, at):
    with open(path, 'r+b') as f:
        f.seek(at)
        byte = f.read(1)[0]
        f.seek(at)
        f.write(bytes([byte ^ 1]))
        f.flush()
        os.fsync(f.fileno())


def consume(address, offset):
    """Offsets that kcat got, and what it said."""
    done = subprocess.run(
        [
            'kcat',
            '-b',
            address,
            '-C',
            '-t',
            'orders',
            '-p',
            '0',
            '-o',
            str(offset),
            '-e',
            '-f',
            '%o\n',
        ],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    return [int(n) for n in done.stdout.split()], done.stderr


def produce(address, more, size):
    """The orders, and then so many batches of so many bytes."""
    c = raw.Connection(address)
    assert c.create_topic('orders') == 0 and c.create_topic('more') == 0
    for n in range(RECORDS):
        assert c.produce('orders', raw.batch([value(n)])) == (0, n)
    batch = raw.batch([b'-' * size])
    for _ in range(more):
        assert c.produce('more', batch)[0] == 0
    c.close()


def damage_and_read(b, directory):
    ((path, at),) = find(directory, value(BAD))
    flip(path, at)
    for _ in range(2):
        got, said = consume(b.kafka, 'beginning')
        assert got == list(range(BAD)), (got, said)
        assert 'ERROR' in said, said
    got, said = consume(b.kafka, BAD + 1)
    assert got == list(range(BAD + 1, RECORDS)), (got, said)
    c = raw.Connection(b.kafka)
    assert c.fetch('orders', BAD)[0] == 2, 'CORRUPT_MESSAGE'
    assert b.says('orders'), b.logged()
    # With a store, an upload may meet the damage too. It says so in a line of its own, and does not blame the store.
    lines = [
        line
        for line in b.logged().splitlines()
        if 'orders' in line and 'an upload was damaged, on this disk' not in line
    ]
    assert len(lines) == 1, lines
    for word in ('topic orders, partition 0', f'offsets {BAD} to {BAD}', path, 'chronikd fsck'):
        assert word in lines[0], (word, lines[0])
    assert b.stop() == 0


def test_a_flipped_bit_in_the_log(d):
    if not shutil.which('kcat'):
        pytest.skip('kcat is missing')
    with Daemon(f'{d}/data', '--wal-cache-bytes', '1MiB') as b:
        c = raw.Connection(b.kafka)
        assert (
            c.create_topic('first') == 0 and c.produce('first', raw.batch([bytes(900000)]))[0] == 0
        )  # too large for the first file
        produce(b.kafka, 12, 900000)  # the file is open still, and the orders are in memory no longer
        damage_and_read(b, f'{d}/data/wal')


def test_a_flipped_bit_in_a_pack(d):
    if not shutil.which('kcat'):
        pytest.skip('kcat is missing')
    options = ('--wal-rotation-size', '100000', '--wal-budget-bytes', '1000000')
    with Daemon(f'{d}/data', *options) as b:
        produce(b.kafka, 4, 50000)  # the file with the orders is full, and becomes a pack
        deadline = time.monotonic() + 60
        while not find(f'{d}/data/packs', value(BAD)):
            assert time.monotonic() < deadline, 'there is no pack'
            time.sleep(0.02)
        assert b.stop() == 0
    with Daemon(f'{d}/data', *options) as b:
        damage_and_read(b, f'{d}/data/packs')
