"""The gate's fixed examples. `hunt --from SEED --seeds 1 SLICE` shrinks one that fails."""

import pytest
from known_bugs import KNOWN
from session import Session

from examples import example

SEEDS = {
    'node': (1, 3),
    'derived': (2, 3),
    'store': (1, 2),
    'cluster': (1,),
}


@pytest.mark.parametrize(('name', 'seed'), [(name, seed) for name in SEEDS for seed in SEEDS[name]])
def test_example(d, name, seed):
    setup, steps = example(name, seed)
    with Session(d, KNOWN, **setup) as s:
        s.play(steps)
        assert len(s.steps) > len(steps) / 3
