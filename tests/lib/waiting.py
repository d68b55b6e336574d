"""Tests wait for conditions, not for times."""

import http.client
import os
import ssl
import time
import urllib.error

SLOWNESS = float(os.environ.get('CNK_TEST_SLOWNESS', '1'))  # stretches each time limit, for a slow or busy machine
PATIENCE_S = 90 * SLOWNESS
# Kafka's errors while a topic is not known yet, a leader or coordinator changes, or replicas are missing.
RETRIABLE_CODES = {3, 5, 6, 7, 14, 15, 16, 19, 20, 41, 56, 74, 75, 78, 100}
LIBRDKAFKA_CODES = {-195, -187, -185, -180, -166}  # its own, for connections and timeouts
# A key, an item or a file that is not there yet says no more than a false condition.
ABSENT = LookupError, StopIteration, FileNotFoundError


class Failed(Exception):
    """The test has failed, and waiting longer cannot help."""


class NotYet(AssertionError):
    """A client would send its request again, or a change is under way. Outside `until`, that fails the test."""


def check_code(error, what='the response'):
    """Raises unless Kafka's error code is 0."""
    if error:
        raise (NotYet if error in RETRIABLE_CODES else AssertionError)(f'{what}: error {error}')


def accepted(result):
    """The offset of a produce's (error, offset)."""
    check_code(result[0], 'Produce')
    return result[1]


def check_status(status, wanted, response=''):
    """Raises unless the HTTP status is the wanted one. As in Kafka's protocol, an unknown topic is retriable."""
    if status != wanted:
        retriable = status in (404, 503, 504) or 'no such table' in str(response)
        raise (NotYet if retriable else AssertionError)(f'status {status}, not {wanted}: {response}')


def check_settled(holds, state=''):
    """For a state that is reached in steps. If the wait runs out, its failure shows the last state."""
    if not holds:
        raise NotYet(state)


def is_retriable(e):
    if type(e).__name__ == 'KafkaException':
        return e.args[0].code() in RETRIABLE_CODES | LIBRDKAFKA_CODES
    if isinstance(e, urllib.error.HTTPError):
        return e.code == 503
    if isinstance(e, urllib.error.URLError):
        e = e.reason
    return isinstance(e, (NotYet, ConnectionError, ssl.SSLEOFError, TimeoutError, http.client.IncompleteRead, *ABSENT))


def until(condition, what='the condition never holds', patience_s=PATIENCE_S, transient=None):
    """Returns the condition's first true value. A failed connection, a retriable refusal and an absent item mean
    "not yet". Any other exception ends the wait, so a right response cannot hide a failed assertion before it.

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
