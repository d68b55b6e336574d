"""A single node has the only copy. Each file of its directory is deleted, truncated, zeroed and flipped in turn."""

import damage_walk as walk


def test_only_the_damaged_unit_is_lost_and_that_is_reported(d):
    original = walk.make(f'{d}/data')
    names = walk.files_of(original.data)
    assert {walk.kind_of(name) for name in names} >= set(walk.MADE)

    cases = [(name, 'delete', 0) for name in names]
    for name in names:
        if used := walk.used_bytes(original, name):
            cases += [(name, how, used // 2) for how in ('truncate', 'zero', 'flip')]
    walk.walk(original, cases)
