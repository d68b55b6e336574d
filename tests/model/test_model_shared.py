"""Examples in which the C API's calls go through clients of a shared directory."""

import pytest
from known_bugs import KNOWN
from session import Session

from examples import example


@pytest.mark.parametrize('seed', [1, 2])
def test_example(d, seed):
    setup, steps = example('shared', seed)
    with Session(d, KNOWN, **setup) as s:
        s.play(steps)
        assert s.copied
