"""A single node has the only copy. Each file of its directory is deleted, truncated, zeroed and flipped in turn.

A kind of file that the directory lacks is planted with damaged contents. The library's table names the kinds."""

import pathlib
import shutil

import damage_walk as walk
import pytest

from lib import run
from lib.embedded import chronik


@pytest.fixture(scope='module')
def original(tmp_path_factory):
    return walk.make(f'{tmp_path_factory.mktemp("every")}/data')


def kinds_in(data):
    return {walk.kind_of(name) for name in walk.files_of(data)}


def test_only_the_damaged_unit_is_lost_and_that_is_reported(original):
    names = walk.files_of(original.data)
    assert kinds_in(original.data) >= {kind for kind in walk.kinds() if kind.backups == 'all' and kind.loss}
    assert kinds_in(original.data) >= set(map(walk.kind_of, ['wal/1.used', 'wal/1.checkpoint.copy', 'packs/1.roster']))

    cases = [(name, 'delete', 0) for name in names]
    for name in names:
        if used := walk.used_bytes(original, name):
            cases += [(name, how, used // 2) for how in ('truncate', 'zero', 'flip')]
    walk.walk(original, cases)


def test_no_other_kind_costs_a_record(original):
    lacking = set(walk.kinds()) - kinds_in(original.data) - {walk.kind_of('accept-loss')}  # that one is an order
    names = [kind.path.replace('N', '1'.zfill(16)).replace('*', 'x') for kind in lacking]

    assert {'older', 'halted', 'wal/synced', 'shared.toml'} <= set(names)
    walk.walk(original, [(name, 'plant', 100) for name in sorted(names)])


def test_a_backup_has_the_kinds_that_the_table_says(d, original):
    data = shutil.copytree(original.data, f'{d}/data')
    pathlib.Path(data, 'shared.toml').write_text('num.partitions = 2\n')
    with chronik.Node(data) as node:
        node.backup(f'{d}/copy')

    lasting = kinds_in(data) & kinds_in(original.data)  # the node merges packs meanwhile
    assert kinds_in(f'{d}/copy') >= {kind for kind in lasting if kind.backups}
    assert [kind.path for kind in kinds_in(f'{d}/copy') if not kind.backups] == ['backup.files']
    assert pathlib.Path(d, 'copy/shared.toml').stat().st_mode & 0o77 == 0


def test_fsck_names_marks_and_files_that_no_backup_has(d, original):
    data = shutil.copytree(original.data, f'{d}/data')
    before = run('fsck', '-d', data).stdout.splitlines()
    for name in 'halted', 'packs/1.pack\x1b.old', 'packs/.DS_Store', 'notes.txt':
        pathlib.Path(data, name).touch()

    done = run('fsck', '-d', data)
    assert done.returncode == 0
    assert [line.split(':')[0] for line in done.stdout.splitlines() if line not in before] == [
        'halted',
        'packs/1.pack?.old',
    ]
    assert not [line for line in before if 'no backup has it' in line]
