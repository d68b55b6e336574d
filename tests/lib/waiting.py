"""Tests wait for conditions, not for times."""

import http.client
import os
import time
import urllib.error

SLOWNESS = float(os.environ.get('CNK_TEST_SLOWNESS', '1'))  # stretches each time limit, for a slow or busy machine
PATIENCE_S = 90 * SLOWNESS
# Kafka's errors while a topic is not known yet, a leader or coordinator changes, or replicas are missing.
RETRIABLE_CODES = {3, 5, 6, 7, 14, 15, 16, 19, 20, 41, 56, 74, 75, 78, 100}


class Failed(Exception):
    """The test has failed, and waiting longer cannot help."""


class NotYet(AssertionError):
    """The broker has refused a request that a client would send again. Outside `until`, that fails the test."""


def check_code(error, what):
    """Raises unless Kafka's error code is 0."""
    if error:
        raise (NotYet if error in RETRIABLE_CODES else AssertionError)(f'{what}: error {error}')


def is_retriable(e):
    if isinstance(e, urllib.error.HTTPError):
        return e.code == 503
    if isinstance(e, urllib.error.URLError):
        e = e.reason
    return isinstance(e, (NotYet, ConnectionError, TimeoutError, http.client.IncompleteRead))


def until(condition, what='the condition never holds', patience_s=PATIENCE_S, transient=None):
    """Returns the condition's first true value. A failed connection and a retriable refusal mean "not yet".
    Any other exception ends the wait, so a right response cannot hide a wrong one before it.

    what: the failure's text, or a function that gives it.
    transient: further exceptions that mean "not yet". With (), each exception ends the wait."""
    end, why = time.monotonic() + patience_s, ''
    while True:
        try:
            if result := condition():
                return result
        except Exception as e:
            if transient == () or not (is_retriable(e) or isinstance(e, transient or ())):
                raise
            why = f': {e}'

        if time.monotonic() > end:
            raise Failed(f'STUCK {what() if callable(what) else what}{why}')
        time.sleep(0.02)
