"""As check_every_file.py, at many places of each file: every block of the log, and each part of a pack."""

import pathlib
import re

import damage_walk as walk
import pytest

from lib import Daemon, raw, run, until


def places(original, name):
    content = pathlib.Path(original.data, name).read_bytes().rstrip(b'\0')
    if not name.endswith(('.wal', '.pack')):
        return [0] * bool(content)
    if name.startswith('wal/'):  # the header of each block, and its first payload
        pages = [page for page in range(0, len(content), walk.PAGE) if content[page : page + 8].strip(b'.\0')]
        return [page + at for page in pages for at in (9, 70)]

    directory = int.from_bytes(content[-64:-56], 'little') if name.endswith('.pack') else len(content) - 20
    return [0, min(walk.PAGE + 70, directory), directory - 100, directory - 10, directory + 10, len(content) - 1]


@pytest.mark.parametrize('has_packs', [True, False])
def test_only_the_damaged_unit_is_lost_wherever_it_is(d, has_packs):
    original = walk.make(f'{d}/data', has_packs)
    cases = []
    for name in walk.files_of(original.data):
        found = places(original, name)
        cases += [(name, 'flip', at) for at in found]
        cases += [(name, 'zero', at) for at in found[::7]] + [(name, 'truncate', at) for at in found[3::7]]
    walk.walk(original, cases)


def test_the_checkpoint_knows_the_outcomes_of_markers_that_are_lost_with_their_rows(d):
    with Daemon(d, *walk.OPTIONS) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('paid') == c.create_topic('plain') == c.create_topic('long') == 0
        walk.fill_sealed_file(c, d)
        walk.transact(c, 'abort', 'commit', 'abort', 'commit')
        for folder in list(pathlib.Path(d).glob('packs/' + '?' * 16 + '.tmp')):
            folder.rmdir()
        until(lambda: list(pathlib.Path(d).glob('wal/*.checkpoint')), 'no checkpoint is taken')
        assert b.stop() == 0

        (path,) = filter(walk.markers_in, pathlib.Path(d).glob('wal/*.wal'))
        for at in walk.markers_in(path):
            walk.damage(path, 'flip', at // walk.PAGE * walk.PAGE + 9)
        said = run('fsck', 'cut', '-d', d).stdout
        assert re.findall(r'marker at offset (\d+)', said) == ['5', '1'] and 'outcome' not in said, said

        b.start()
        assert walk.committed_of(raw.Connection(b.kafka), 'paid') == ([2, 6], 8)
