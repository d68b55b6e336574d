"""Examples in which the C API's calls go through clients of a shared directory."""

import pytest
from session import Session
from tolerances import KNOWN

from examples import example


@pytest.mark.parametrize('seed', [1, 2])
def test_example(d, seed):
    setup, steps = example('shared', seed)
    with Session(d, KNOWN, **setup) as s:
        s.play(steps)
        assert s.copied


def test_a_job_outlasts_the_signal_to_stop(d):
    with Session(d, KNOWN, shared=True) as s:
        s.create()
        for _ in range(3):
            s.produce()
        s.take(limit=1)
        s.stop_during_a_job()
        s.drain()
        assert [r.job for r in s.live('t1').records].count('finished') == 1
