"""Fails each disk call of a repair, a restore or a start in turn, and each allocation of the first two.

The command may fail, and then it is run again. In the end the node must hold what it holds after a run without a failure."""

import contextlib
import itertools
import os
import pathlib
import shutil
import subprocess
import tempfile
import time
import zlib

import damage_walk as walk
import pytest

from lib import ROOT, Cluster, Daemon, Failed, clean_env, raw, run, until
from lib.leaders import at_leader, create
from lib.members import KEY, metric

each_kind = pytest.mark.parametrize('kind', ['disk', 'memory'])


@pytest.fixture(scope='module')
def shared():
    with tempfile.TemporaryDirectory(prefix='chronik-test-') as folder:
        source = f'{ROOT}/tests/storage/failed_call.c'
        subprocess.run(
            ['cc', '-D_GNU_SOURCE', '-O1', '-shared', '-fPIC', '-o', f'{folder}/fail.so', source], check=True
        )
        walk.make(f'{folder}/data')
        yield folder


def digest(folder):
    return tuple((name, zlib.crc32(pathlib.Path(folder, name).read_bytes())) for name in walk.files_of(folder))


def contents(data):
    """The offsets and checksums of all batches, and the offsets that a consumer of committed records gets."""
    with Daemon(data, *walk.OPTIONS) as b:
        c = raw.Connection(b.kafka)
        topics = walk.topics_of(b)
        found = {(t, offset, zlib.crc32(batch)) for t in topics for offset, batch in walk.batches_of(c, t).items()}
        committed = walk.committed_of(c, 'paid')[0] if 'paid' in topics else []
    return found | {('committed', offset) for offset in committed}


def undamaged(shared, d):
    return contents(shutil.copytree(f'{shared}/data', f'{d}/undamaged'))


def sweep(shared, d, kind, command, finish):
    """Runs `command` on copies of d/before, and `finish` if that returns false. Returns the contents that all had."""
    work, note = f'{d}/work', pathlib.Path(d, 'note')
    seen, failures, expected = set(), [], None

    for number in itertools.count():
        shutil.rmtree(work, ignore_errors=True)
        shutil.copytree(f'{d}/before', work)
        note.unlink(missing_ok=True)
        env = clean_env(
            LD_PRELOAD=f'{shared}/fail.so', FAILED_KIND=kind, FAILED_NUMBER=str(number), FAILED_NOTE=str(note)
        )

        try:
            is_done = command(work, env)
            if (outcome := (is_done, digest(work))) not in seen:
                seen.add(outcome)
                assert is_done or finish(work, None), 'the second run fails'
                found = contents(f'{work}/data')
                expected = expected or found
                assert found == expected, f'lost: {sorted(expected - found)[:5]}, new: {sorted(found - expected)[:5]}'
        except (AssertionError, OSError, RuntimeError, Failed, subprocess.TimeoutExpired) as failure:
            if not note.exists():
                raise
            failures.append(number)
            print(f'==== call {number}: {str(failure)[:600]}\n{note.read_text()}')

        if number > 0 and not note.exists():
            break

    print(f'{number - 1} calls failed, with {len(seen)} outcomes')
    assert number > 20 and not failures
    return expected


def succeeds(*words, env):
    done = run(*words, env=env, timeout=60)
    assert done.returncode >= 0, f'it has crashed: {done.stderr}'
    return done.returncode == 0


# ---- repairs


def cut(work, env):
    return succeeds('fsck', 'cut', '-d', f'{work}/data', env=env)


def quarantine(work, env):
    return succeeds('fsck', 'quarantine', '-d', f'{work}/data', env=env)


def start(work, env):
    try:
        with Daemon(f'{work}/data', *walk.OPTIONS, env=env) as b:
            assert b.stop() != 'timeout'
    except RuntimeError as refusal:
        assert 'not ready' in str(refusal)


def damage_log(data):
    min(data.glob('wal/*.checkpoint.copy')).unlink()
    for path in data.glob('wal/*.wal'):
        for at in walk.markers_in(path)[-2:]:
            walk.damage(path, 'flip', at + 66)
        if (at := path.read_bytes().find(b'<plain 101>')) >= 0:
            walk.damage(path, 'flip', at)


def tear_catalog(data):
    with open(data / 'packs/catalog', 'ab') as catalog:
        catalog.write(b'torn' * 20)


def damage_packs(data):
    """Only the catalog tells what they held, and its end is torn."""
    for path in sorted(data.glob('packs/*.pack'))[:2]:
        walk.damage(path, 'truncate', path.stat().st_size // 2)
    tear_catalog(data)


def delete_pack(data):
    """Its payloads stay, in a file of their own."""
    min(data.glob('packs/*.wal')).with_suffix('.pack').unlink()


@each_kind
@pytest.mark.parametrize(
    ('damage', 'repair'), [(damage_log, cut), (damage_packs, quarantine), (delete_pack, quarantine)]
)
def test_repair(shared, d, kind, damage, repair):
    damage(shutil.copytree(f'{shared}/data', pathlib.Path(d, 'before/data')))
    assert not succeeds('fsck', '-d', f'{d}/before/data', env=None)
    assert len(sweep(shared, d, kind, repair, repair)) > 20


def test_start_before_a_repair(shared, d):
    delete_pack(shutil.copytree(f'{shared}/data', pathlib.Path(d, 'before/data')))
    assert sweep(shared, d, 'disk', start, quarantine) == undamaged(shared, d)


@pytest.mark.parametrize('starts', [0, 2])
def test_a_torn_catalog_still_describes_a_missing_pack(shared, d, starts):
    data = shutil.copytree(f'{shared}/data', pathlib.Path(d, 'data'))
    delete_pack(data)
    tear_catalog(data)
    for _ in range(starts):
        start(d, None)

    assert quarantine(d, None)
    assert contents(str(data)) == undamaged(shared, d)


def test_a_second_missing_pack_deletes_no_payloads(shared, d):
    data = shutil.copytree(f'{shared}/data', pathlib.Path(d, 'data'))
    packs = [source.with_suffix('.pack') for source in sorted(data.glob('packs/*.wal'))[:2]]
    for pack in packs:
        pack.rename(f'{d}/{pack.name}')
        with Daemon(str(data), *walk.OPTIONS):
            until((data / 'packs/catalog').exists)
    start(d, None)

    for pack in packs:
        os.rename(f'{d}/{pack.name}', pack)
    assert contents(str(data)) == undamaged(shared, d)


def test_a_repair_needs_the_identity(shared, d):
    data = shutil.copytree(f'{shared}/data', pathlib.Path(d, 'data'))
    damage_log(data)
    walk.damage(data / 'identity', 'flip', 30)
    before = digest(data / 'wal')
    assert not cut(d, None) and digest(data / 'wal') == before

    shutil.copy(data / 'identity.copy', data / 'identity')
    assert cut(d, None)


# ---- restores


def restore(work, env):
    return succeeds('backup', 'restore', '--yes', f'{work}/store', '-d', f'{work}/data', env=env)


def restore_again(work, env):
    return os.path.exists(f'{work}/data/identity') or restore(work, env)


@each_kind
@pytest.mark.parametrize('nodes', [(1,), (1, 2, 3)], ids=['single', 'cluster'])
def test_restore(shared, d, kind, nodes):
    """Only one backup has the partition. A part of it is in a pack."""
    options = [
        *walk.OPTIONS,
        *KEY,
        '--object-store-url',
        f'file://{d}/before/store',
        '--object-store-backup-ms=100',
        '--object-store-tiering=false',
    ]
    os.makedirs(f'{d}/before/store')
    with contextlib.closing(Cluster(d, False, options, founders=nodes)) as cluster:
        for node in nodes:
            cluster.start(node, alone=len(nodes) == 1)
        until(lambda: all(map(cluster.ready, nodes)), 'the nodes do not get ready')

        create(cluster, 'plain', 1, 1)
        for n in range(5):
            at_leader(cluster, 'plain', 0, lambda c, n=n: c.produce('plain', raw.batch([b'%d' % n * 280_000])))
        until(lambda: list(pathlib.Path(d).glob('*/packs/*.pack')), 'no pack is made')

        now = time.time()
        until(lambda: all(metric(cluster, n, 'chronik_backup_timestamp_seconds') > now for n in nodes), 'no backup')

    assert len(sweep(shared, d, kind, restore, restore_again)) == 5
