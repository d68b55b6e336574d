"""As check_every_file.py, at many places of each file: every block of the log, and each part of a pack."""

import pathlib

import damage_walk as walk
import pytest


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
