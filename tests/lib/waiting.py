"""Tests wait for conditions, not for times."""
import os
import time

SLOWNESS = float(os.environ.get('CNK_TEST_SLOWNESS', '1'))  # of this machine; .ci/run measures it
PATIENCE_S = 90 * SLOWNESS


class Failed(Exception):
    """The test has failed, and waiting longer cannot help."""


def until(condition, what='the condition never holds', patience_s=PATIENCE_S, transient=Exception):
    """Returns the condition's first true value.

    what: the failure's text, or a function that gives it.
    transient: the exceptions that mean "not yet", such as a client's while there is no leader. With (), each one ends the wait."""
    end, why = time.monotonic() + patience_s, ''
    while True:
        try:
            if result := condition():
                return result
        except Failed:
            raise
        except transient as e:
            why = f': {e}'
        if time.monotonic() > end:
            raise Failed(f'STUCK {what() if callable(what) else what}{why}')
        time.sleep(0.02)
