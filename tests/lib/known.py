"""For the tests of the bugs in chronik-known-issues(7)."""

import contextlib

import pytest

from .waiting import Failed, until


def known(reason):
    """Marks a test that must fail at an assertion."""
    return pytest.mark.xfail(strict=True, raises=AssertionError, reason=reason)


def soon(condition, patience_s=10):
    """As `until`, but returns None if the condition never holds."""
    with contextlib.suppress(Failed):
        return until(condition, 'it does not happen', patience_s)
