"""Damage on a node's disk never replaces a better backup."""

import pathlib
import re
import shutil

import pytest

from lib import Daemon, raw, run, until
from lib.registry import WITH_KEY

VALUES = [b'<%02d>' % i + bytes(30000) for i in range(30)]
FIRST = 14  # so many values fill the WAL's first file, but not its second
SMALL = ['--wal-rotation-size', '400000']


class Site:
    def __init__(self, d: str, tiering: str = 'false') -> None:
        self.root, self.data, self.url = pathlib.Path(d), f'{d}/data', f'file://{d}/store'
        self.options = [*WITH_KEY, '--object-store-url', self.url, '--object-store-tiering', tiering]
        self.values = list(VALUES)
        (self.root / 'store').mkdir()

    def fill(self, *options: str) -> pathlib.Path:
        """Returns the pack with the first record, which has left the log and is in the catalog file."""
        with Daemon(self.data, *SMALL, *options) as b:
            c = raw.Connection(b.kafka)
            assert c.create_topic('t') == 0

            # If a second sealed file waited, the first would stay beside its pack, and keep the records.
            assert all(c.produce('t', raw.batch([v]))[0] == 0 for v in VALUES[:FIRST])
            until(lambda: not (self.root / f'data/wal/{1:020}.wal').exists())
            assert all(c.produce('t', raw.batch([v]))[0] == 0 for v in VALUES[FIRST:])

            until((self.root / 'data/packs/catalog').exists)
            assert b.stop() == 0
        return next(p for p in self.root.glob('data/packs/0*.pack') if VALUES[0] in p.read_bytes())

    def go_on(self, says: str = '') -> str:
        """Makes enough backups to replace all earlier ones, and returns the log."""
        with Daemon(self.data, *self.options) as b:
            for _ in range(3):
                self.add(b)
            assert b.stop() == 0 and b.says(says), b.logged()
            return b.logged()

    def add(self, b: Daemon) -> None:
        self.values.append(b'later record %d.' % len(self.values))
        assert raw.Connection(b.kafka).produce('t', raw.batch(self.values[-1:]))[0] == 0
        assert run('backup', 'now', *WITH_KEY, '--http-port', b.addresses['http'].split(':')[1]).returncode == 0

    def is_intact(self) -> bool:
        r = run('backup', 'verify', self.url)
        assert ('all of them intact' if r.returncode == 0 else 'may lack records') in r.stdout, r
        return r.returncode == 0

    def restored(self, at: str = '0s') -> list[bytes]:
        r = run('backup', 'restore', self.url, '--at', at, '--data-dir', f'{self.root}/past')
        assert r.returncode == 0, r
        shutil.copytree(self.root / 'past', self.root / 'read')
        with Daemon(f'{self.root}/read', *self.options) as b:
            return raw.Connection(b.kafka).read_all('t')


def flip(path: pathlib.Path, at: bytes = VALUES[0]) -> None:
    with path.open('r+b') as f:
        f.seek(f.read().index(at))
        f.write(b'!')


def cut(path: pathlib.Path) -> None:
    path.write_bytes(path.read_bytes()[:10000])


@pytest.mark.parametrize(('damage', 'tiering'), [(cut, 'false'), (pathlib.Path.unlink, 'true')])
def test_a_lost_pack_stays_in_the_backup(d, damage, tiering) -> None:
    s = Site(d, tiering)
    pack = s.fill(*s.options)
    damage(pack)
    for _ in range(2):
        s.go_on('the backup keeps packs that this node has lost')
    assert s.is_intact() and s.restored() == s.values

    shutil.copy(s.root / 'past/packs' / pack.name, pack)
    with Daemon(s.data, *s.options) as b:
        assert raw.Connection(b.kafka).read_all('t') == s.values


def test_the_backup_is_held_if_no_catalog_describes_a_lost_pack(d) -> None:
    """A node writes its first catalog file when it is idle, so an early stop leaves none."""
    s = Site(d)
    s.fill(*s.options).unlink()
    (s.root / 'data/packs/catalog').unlink()

    at = re.search('keeps the earlier backup as of (.*) UTC', s.go_on('a pack is missing'))[1]
    assert not s.is_intact() and s.restored(at) == VALUES


@pytest.mark.parametrize('damage', [flip, pathlib.Path.unlink])
def test_the_backup_before_a_repair_is_held(d, damage) -> None:
    s = Site(d)
    damage(s.fill(*s.options))
    assert run('fsck', 'quarantine', '--data-dir', s.data).returncode == 0
    s.go_on('a repair has left packs/')

    shutil.rmtree(s.data)
    assert 'may lack records' in run('backup', 'restore', s.url, '--yes', '--data-dir', s.data).stdout
    at = re.search('keeps the earlier backup as of (.*) UTC', s.go_on('backup.damaged'))[1]
    assert not s.is_intact() and s.restored(at) == VALUES

    with Daemon(s.data, *s.options) as b:
        s.add(b)
        (s.root / 'data/packs/backup.damaged').unlink()
        s.add(b)
    assert s.is_intact() and not list(s.root.glob('store/backup/*/held/*'))
    assert len(list(s.root.glob('store/backup/*/lists/*'))) == 2


@pytest.mark.parametrize('damage', [flip, cut])
def test_damage_before_the_first_backup_is_reported(d, damage) -> None:
    s = Site(d)
    pack = s.fill()
    intact = pack.read_bytes()
    damage(pack)
    s.go_on('new backups may lack records')
    assert not s.is_intact()

    pack.write_bytes(intact)
    s.go_on()
    assert s.is_intact() and s.restored() == s.values


def test_a_damaged_log_replaces_no_backup(d) -> None:
    s = Site(d)
    s.values = []
    with Daemon(s.data, *s.options) as b:
        assert raw.Connection(b.kafka).create_topic('t') == 0
        s.add(b)
        flip(min(s.root.glob('data/wal/*.wal')), s.values[0])
        for _ in range(17):  # Sixteen short parts would be read again, and stored as one.
            s.add(b)
        assert b.stop() == 0

    before = list(s.values)
    assert run('fsck', 'cut', '--data-dir', s.data).returncode == 0
    at = re.search('keeps the earlier backup as of (.*) UTC', s.go_on('wal/damaged'))[1]
    assert not s.is_intact() and s.restored(at) == before
