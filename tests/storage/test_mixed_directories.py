"""A backup that has lost its manifest, because a node has opened it, is copied over other data."""

import shutil
from pathlib import Path

import pytest

from lib import Daemon, raw, run, until
from lib.embedded import chronik


def contents(data):
    return {path: path.read_bytes() for path in Path(data).glob('*/*')}


def back_up(d):
    """Returns the newest file of the opened backup's log, as the data directory names it."""
    for name in 'data', 'backup':
        shutil.rmtree(f'{d}/{name}', ignore_errors=True)
    with chronik.Node(f'{d}/data') as node:
        node.produce('t', b'old')
        node.backup(f'{d}/backup')

    chronik.Node(f'{d}/backup').close()
    return Path(d, 'data/wal', max(Path(d).glob('backup/wal/*.wal')).name)


def go_on(d, runs):
    for _ in range(runs):
        with chronik.Node(f'{d}/data') as node:
            node.produce('t', b'new')


def mix(d):
    shutil.copytree(f'{d}/backup', f'{d}/data', dirs_exist_ok=True)
    assert 'copied over' in run('fsck', '-d', f'{d}/data').stdout


def test_a_backup_that_replaces_no_file_loses_nothing(d):
    """The node has moved the records of those files into packs."""
    replaced, runs = back_up(d), 2
    go_on(d, runs)
    while min(replaced.parent.glob('*.wal')) <= replaced:
        go_on(d, 1)
        runs += 1
        assert runs < 100

    mix(d)
    with Daemon(f'{d}/data') as b:
        error, end, _ = raw.Connection(b.kafka).fetch('t', 0)
    assert (error, end) == (0, 1 + runs)


def test_an_opened_backup_over_data_is_refused(d):
    def needs_a_replaced_file():
        replaced = back_up(d)
        go_on(d, 3)
        return replaced.exists() and not any(Path(d).glob('data/wal/*.checkpoint'))

    until(needs_a_replaced_file)
    mix(d)

    before = contents(f'{d}/data')
    for repair in 'cut', 'quarantine':
        done = run('fsck', repair, '-d', f'{d}/data')
        assert done.returncode == 1 and 'copied over' in done.stdout and 'remedy' not in done.stdout, done
    with pytest.raises(chronik.Error, match='copied over'):
        chronik.Node(f'{d}/data')
    assert contents(f'{d}/data') == before


def test_a_mix_that_looks_like_a_lost_end_is_named(d):
    """The backup replaces each file of the log, so none is from another history."""
    with chronik.Node(f'{d}/data') as node:
        node.produce('t', b'old')
        node.backup(f'{d}/backup')
        for _ in range(20):
            node.produce('t', b'new')

    chronik.Node(f'{d}/backup').close()
    shutil.copytree(f'{d}/backup', f'{d}/data', dirs_exist_ok=True)
    done = run('fsck', '-d', f'{d}/data')
    assert done.returncode == 1 and 'copied over this directory, do not repair' in done.stdout, done
    assert run('fsck', 'cut', '-d', f'{d}/data').returncode == 0
