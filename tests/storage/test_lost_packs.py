"""A node loses a pack, and also the files that describe it. No deleted record returns, and no payload is deleted."""

import contextlib
import shutil
from pathlib import Path

import damage_walk as walk
import pytest

from lib import Cluster, Daemon, copies, raw, run, until
from lib.ctl import ctl
from lib.marked import holders


def compact_and_lose_roster(b, d):
    """Returns the compacted pack. Another topic keeps the one from before."""

    def is_compacted():
        walk.compact(b, d)
        return ctl(b.kafka, 'consume', 't') == 'kept\n'

    ctl(b.kafka, 'topic', 'create', 't', '-c', 'cleanup.policy=compact', '-c', 'delete.retention.ms=0')
    ctl(b.kafka, 'produce', 'other', 'x' * 30000)
    ctl(b.kafka, 'produce', 't', '-K', ':', 'alice:<deleted>')
    ctl(b.kafka, 'produce', 't', '--json', given=b'{"key":"alice","value":null}\n{"key":"bob","value":"kept"}')
    until(is_compacted)
    b.stop()

    (roster,) = Path(d).glob('packs/*.roster')
    roster.unlink()
    return max(Path(d).glob('packs/*.pack'))


def test_deleted_records_stay_away_without_pack_and_roster(d):
    with Daemon(d) as b:
        compact_and_lose_roster(b, d).unlink()
        is_reported = run('fsck', '-d', d).returncode != 0

        b.start()
        assert is_reported or b'<deleted>' not in raw.Connection(b.kafka).fetch('t', 0)[2]


@pytest.mark.parametrize('how', ['delete', 'truncate'])
@pytest.mark.parametrize('starts', [0, 2])
def test_a_repair_without_the_roster_brings_back_only_live_records(d, how, starts):
    with Daemon(d) as b:
        pack = compact_and_lose_roster(b, d)
        walk.damage(pack, how, 100)
        for _ in range(starts):
            b.start()
            assert raw.Connection(b.kafka).fetch('t', 0)[0] != 0 and b.says(f'{pack.name} is missing')
            until(Path(d, 'packs/catalog').exists)
            b.stop()

        assert run('fsck', 'quarantine', '-d', d).returncode == 0
        b.start()
        assert ctl(b.kafka, 'consume', 't') == 'kept\n'


def test_a_compacted_pack_that_is_put_back_after_its_repair_counts(d):
    with Daemon(d) as b:
        pack = compact_and_lose_roster(b, d)
        saved = {path: path.read_bytes() for path in (pack, pack.with_suffix('.wal'))}
        walk.damage(pack.with_suffix('.wal'), 'flip', 66)
        assert run('fsck', 'quarantine', '-d', d).returncode == 0

        catalog = Path(d, 'packs/catalog').read_bytes()
        b.options = ['--log-cleaner-enable=false']
        b.start()
        until(lambda: Path(d, 'packs/catalog').read_bytes() != catalog)
        b.stop()

        max(Path(d).glob('packs/*.pack')).unlink()
        for path, content in saved.items():
            path.write_bytes(content)
        b.start()
        assert ctl(b.kafka, 'consume', 't') == 'kept\n'


def test_a_moved_partitions_payloads_outlast_pack_and_catalog(d):
    with contextlib.closing(Cluster(d, relayed=False, options=['--wal-rotation-size', '16MB'])) as cluster:
        cluster.start_all()
        copies.fill(cluster, 1, 30)
        copies.move(cluster, 2)
        cluster.kill(2)

        packs = Path(cluster.path(2, 'data'), 'packs')
        (source,) = packs.glob('*.wal')
        for path in source.with_suffix('.pack'), *packs.glob('catalog*'):
            path.unlink()

        for _ in range(2):
            cluster.start_all()
            cluster.said(2, f'{source.name} has no pack, and is kept')
            cluster.kill(2)
        assert source.exists()

        assert run('fsck', 'quarantine', 'anyway', '-d', packs.parent).returncode == 0
        cluster.start_all()
        assert source.with_suffix('.wal.damaged').exists()


def test_records_in_the_store_keep_no_leftover_source(d):
    Path(d, 'store').mkdir()
    tiered = f'--object-store-url=file://{d}/store', '--object-store-local-bytes=1', '--wal-rotation-ms=1000'
    with Daemon(f'{d}/data', *tiered) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t') == 0
        walk.write(c, 't', 'tiered')
        (log,) = holders(d, 'data/wal/*.wal', b'<t tiered>')
        shutil.copy(log, f'{d}/log')

        for n in range(3):
            walk.write(c, 't', n, size=500_000)
        until(lambda: not log.exists() and not holders(d, 'data/packs/*', b'<t tiered>'))
        b.stop()

        # As after a crash during a pack's deletion, and one during a move.
        Path(d, 'log').rename(f'{d}/data/packs/{100:016x}.wal')
        Path(d, f'data/packs/{101:016x}.wal').write_bytes(b'<t tiered>')
        b.start()
        until(lambda: not holders(d, 'data/packs/*', b'<t tiered>'))
        assert b'<t tiered>' in raw.Connection(b.kafka).fetch('t', 0)[2] and 'has no pack' not in b.logged()
