"""Examples that go on in the copies of chronik_node_backup."""

import pytest
from session import Session
from tolerances import KNOWN

from examples import example


@pytest.mark.parametrize('seed', [1, 2])
def test_example(d, seed):
    """chronikd makes no such copy, so each restart stays with the library."""
    setup, steps = example('copies', seed)
    steps = [(name, how | {'program': 'library'} if name == 'restart' else how) for name, how in steps]

    with Session(d, KNOWN, **setup) as s:
        s.play(steps)
        assert 'copies' in s.features


@pytest.mark.parametrize('setup', [{'nodes': 3}, {'store': True}], ids=['cluster', 'store'])
def test_a_refusal(d, setup):
    with Session(d, program='library', **setup) as s:
        s.create()
        s.produce()
        s.go_on_in_a_copy()
