"""Shrunk sequences for the bugs of known_bugs.py. A fix moves its test to test_model_finds.py."""

import contextlib

import pytest
from known_bugs import KNOWN
from session import Session
from verdicts import Violation


@contextlib.contextmanager
def known(bug, symptom):
    """A strict expected failure, of these steps and with this symptom."""
    with pytest.raises(Violation, match=symptom):
        yield
    pytest.xfail(KNOWN[bug])


def test_latest_has_a_key_once_after_partitions_are_added(d):
    with Session(d) as s:
        s.create()
        s.produce()
        s.grow()
        s.produce()
        with known('latest-twice', 'differs from the newest record'):
            s.latest()
