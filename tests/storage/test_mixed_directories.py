"""A backup that has lost its manifest, because a node has opened it, is copied over other data."""

import shutil
from pathlib import Path

import pytest

from lib import run
from lib.embedded import chronik


def contents(data):
    return {path: path.read_bytes() for path in Path(data).glob('*/*')}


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
