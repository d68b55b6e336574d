"""A data directory on mergerfs, which reports the link count 0 for a file that has lost one of its two names."""

import glob
import os

from lib import Daemon, raw, until
from lib.fuse import mergerfs


def has_left_the_wal(path):
    """Whether this is the last name of a pack's source."""
    try:
        return os.stat(path).st_nlink == 1
    except FileNotFoundError:
        return False


def test_acknowledged_records_stay(d):
    values = [b'%010d' % i * 1000 for i in range(50)]
    batch, batches = raw.batch(values), 120

    # A release build frees only files of more than 4 MiB in steps.
    with mergerfs(f'{d}/below', f'{d}/above'), Daemon(f'{d}/above/data', '--wal-rotation-size', '8MiB') as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic('t', replication=-1) == 0
        for i in range(batches):
            assert c.produce('t', batch) == (0, i * len(values))

        until(
            lambda: sum(map(has_left_the_wal, glob.glob(f'{d}/below/data/packs/*.wal'))) >= 3,
            'the WAL frees no kept files',
        )
        assert broker.stop() == 0
        broker.start()

        is_whole = raw.Connection(broker.kafka).read_all('t') == values * batches
        assert is_whole, broker.logged()
