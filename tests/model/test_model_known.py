"""Shrunk sequences for the bugs of known_bugs.py. A fix moves its test to test_model_finds.py,
or for a link to test_model_links.py."""

import contextlib

import pytest
from known_bugs import KNOWN
from session import Session
from verdicts import Violation


@contextlib.contextmanager
def known(bug, symptom=None):
    """A strict expected failure, of these steps and with this symptom."""
    with pytest.raises(Violation, match=symptom or rf'\[{bug}\]'):
        yield
    pytest.xfail(KNOWN[bug])


def test_a_program_creates_no_topic_by_a_refused_write(d):
    with Session(d, program='library') as s, known('refused-time', 'the topics differ'):
        s.produce(via='library', flaw='timestamp')
