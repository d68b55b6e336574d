"""Every order of four changes: a node is added, removed or replaced, or a removed id returns."""

import itertools
import random

import pytest
from test_members import with_records

CHANGES = 'add', 'remove', 'replace', 'return'


@pytest.mark.parametrize('changes', [*itertools.permutations(CHANGES), *zip(CHANGES, CHANGES)], ids='_'.join)
def test_order(changes):
    """The cluster first gets the spare nodes and the removed ids that the order needs."""
    chance = random.Random(str(changes))
    with with_records() as s:
        for _ in range(changes.count('remove') + changes.count('return')):
            s.add_node()
        for _ in range(changes.count('return')):
            s.remove_node(which=chance.randint(1, 3))

        for change in changes:
            which = chance.choice((0, 0, 1, 2, 3))  # 0 is the newest node
            if change == 'remove':
                s.remove_node(which=which)
            elif change == 'replace':
                s.replace_node(which=which, address='new')
            else:
                s.add_node(reuses=chance.choice(('id', 'both')) if change == 'return' else None)
            s.produce()
        s.restart()
