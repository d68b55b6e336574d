"""A data directory on mergerfs, which reports the link count 0 for a file that has lost one of its two names."""

import glob
import os

import pytest

from lib import Daemon, raw, run, until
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


def test_pool_and_branch_keep_each_other_out(d):
    # With a cache, the pool reports a file's old size for a second after a write to the branch.
    with mergerfs(f'{d}/below', f'{d}/above', '-o', 'cache.attr=0'):
        for first, second in ('above', 'below'), ('below', 'above'), ('above', 'below'):
            with Daemon(f'{d}/{first}/data') as broker:
                with pytest.raises(RuntimeError, match='in use by another node'), Daemon(f'{d}/{second}/data'):
                    pass
                broker.kill()


def test_a_second_writer_is_noticed_where_the_pool_hides_its_branches(d):
    errors = []

    def is_refused():
        try:
            errors.append(c.produce('t', raw.batch([b'x']))[0])
        except (OSError, EOFError):
            return True
        return errors[-1] != 0

    with mergerfs(f'{d}/below', f'{d}/above', '-o', 'xattr=nosys'), Daemon(f'{d}/above/data') as first:
        c = raw.Connection(first.kafka)
        assert c.create_topic('t') == 0
        try:
            with Daemon(f'{d}/below/data') as second:
                second.stop()
        except RuntimeError as refusal:  # it has noticed first
            assert 'another process has written to this log' in str(refusal)

        until(is_refused, 'the first node goes on')
        assert first.says('another process has written to this log')
        first.stop()

        done = run('fsck', '-d', f'{d}/below/data')
        if 0 in errors and done.returncode == 0 and 'two processes' not in done.stdout:
            with Daemon(f'{d}/below/data') as again:  # the first node has replaced the second one's file
                assert len(raw.Connection(again.kafka).read_all('t')) >= errors.count(0)
