"""For the tests of the bugs in chronik-known-issues(7)."""

import ast
import contextlib
import inspect

import pytest

from .waiting import Failed, until


def known(reason):
    """Marks a test that must fail at its own last `assert`. Any other failure is one of its set-up, and counts."""
    return pytest.mark.xfail(strict=True, raises=AssertionError, reason=reason)


def is_last_assertion(function, frame):
    lines, first = inspect.getsourcelines(function)
    assertions = [node for node in ast.walk(ast.parse(''.join(lines))) if isinstance(node, ast.Assert)]
    begin, end = max(((node.lineno, node.end_lineno) for node in assertions), default=(0, 0))
    return frame.frame.code.raw is function.__code__ and begin <= frame.lineno + 2 - first <= end


@pytest.hookimpl(hookwrapper=True, tryfirst=True)
def pytest_runtest_makereport(item, call):
    report = (yield).get_result()
    is_excused = hasattr(report, 'wasxfail') and call.excinfo and call.excinfo.errisinstance(AssertionError)
    if is_excused and not any(is_last_assertion(item.function, frame) for frame in call.excinfo.traceback):
        report.outcome = 'failed'
        del report.wasxfail


def soon(condition, patience_s=10):
    """As `until`, but returns None if the condition never holds."""
    with contextlib.suppress(Failed):
        return until(condition, 'it does not happen', patience_s)
