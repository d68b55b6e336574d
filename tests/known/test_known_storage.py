"""The bugs of lost files and of old copies in chronik-known-issues(7). Each test asserts the right behaviour."""

import contextlib
import shutil
from pathlib import Path

from lib import Cluster, Daemon, copies, raw, run, until
from lib.ctl import ctl
from lib.embedded import chronik
from lib.known import known
from lib.members import KEY


@known('only the roster says that an older section was replaced')
def test_deleted_records_stay_away_without_pack_and_roster(d):
    """Another topic keeps the pack from before the compaction."""

    def is_compacted():
        run('compact', 'now', *KEY, '--http-port', b.addresses['http'].split(':')[1]).check_returncode()
        return ctl(b.kafka, 'consume', 't') == 'kept\n'

    with Daemon(d, *KEY) as b:
        ctl(b.kafka, 'topic', 'create', 't', '-c', 'cleanup.policy=compact', '-c', 'delete.retention.ms=0')
        ctl(b.kafka, 'produce', 'other', 'x' * 30000)
        ctl(b.kafka, 'produce', 't', '-K', ':', 'alice:<deleted>')
        ctl(b.kafka, 'produce', 't', '--json', given=b'{"key":"alice","value":null}\n{"key":"bob","value":"kept"}')
        until(is_compacted)
        b.stop()

        (roster,) = Path(d).glob('packs/*.roster')
        roster.unlink()
        max(Path(d).glob('packs/*.pack')).unlink()
        is_reported = run('fsck', '-d', d).returncode != 0

        b.start()
        assert is_reported or b'<deleted>' not in raw.Connection(b.kafka).fetch('t', 0)[2]


@known('without a catalog, such a source looks like that of an unfinished move')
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
            cluster.kill(2)
        assert source.exists()


@known('a directory that knows no store does not note its log for a later comparison')
def test_no_backup_is_replaced_by_a_snapshot_older_than_its_store(d):
    def write(data, value, *options):
        with Daemon(f'{d}/{data}', *options) as b:
            ctl(b.kafka, 'produce', 't', value)
            b.stop()

    Path(d, 'store').mkdir()
    url = f'file://{d}/store'
    write('data', 'old')
    shutil.copytree(f'{d}/data', f'{d}/snapshot')
    write('data', 'new', '--object-store-url', url)

    for _ in range(4):
        write('snapshot', 'other')
    with contextlib.suppress(RuntimeError):
        write('snapshot', 'other', '--object-store-url', url)

    with Daemon(f'{d}/restored', '--object-store-url', url, '--recover-from', url) as b:
        assert b'new' in raw.Connection(b.kafka).fetch('t', 0)[2]


@known("a backup's first open deletes its manifest")
def test_an_opened_backup_over_data_is_refused(d):
    with chronik.Node(f'{d}/data') as node:
        node.produce('t', b'old')
        node.backup(f'{d}/backup')
    for _ in range(4):
        with chronik.Node(f'{d}/data') as node:
            node.produce('t', b'new')

    chronik.Node(f'{d}/backup').close()
    shutil.copytree(f'{d}/backup', f'{d}/data', dirs_exist_ok=True)
    assert 'copied over' in run('fsck', '-d', f'{d}/data').stdout
