"""The invariants, and the ways in which a call or a step can end."""

from lib.waiting import SLOWNESS, Failed, NotYet, until

PATIENCE_S = 40 * SLOWNESS
INVARIANTS = {
    1: 'acknowledged data stays',
    2: 'a refusal changes nothing',
    3: 'all interfaces agree',
    4: 'transactions are atomic',
    5: 'no id gets a second meaning',
    6: 'readers keep their positions',
    7: 'each job has one state',
    8: 'undo and restarts change nothing',
    9: 'derived data equals its source',
    10: 'revocations and erasures hold',
    11: 'valid work ends',
    12: 'a link tells what the other side lacks',
    13: 'a planned promotion loses nothing',
    14: 'the list of problems is true',
    15: 'things expire on time',
    16: 'resources level off',
    17: 'a scheduled record arrives once, and on time',
    18: 'a cancel in time wins',
    20: 'disk and store use follow the live data',
    21: 'a successful backup can be restored',
    22: 'a node that refuses or stalls lists a problem',
    23: 'each loss is reported',
    24: 'the jobs of a key run in order',
}


class Refused(Exception):
    """The broker says that the call has had no effect."""


class Unknown(Exception):
    """The call may have had its effect."""


class Inapplicable(Exception):
    """The step makes no sense in this state. It has not called the broker."""


class Violation(AssertionError):
    """symptom: a fixed text, by which two failures count as the same."""

    def __init__(self, invariant, symptom, detail=''):
        super().__init__(f'invariant {invariant} ({INVARIANTS[invariant]}): {symptom}: {detail}')
        self.invariant, self.symptom, self.detail = invariant, symptom, detail


def given(condition):
    if not condition:
        raise Inapplicable


def require(holds, invariant, symptom, detail=''):
    if not holds:
        raise Violation(invariant, symptom, detail)


def same(seen, expected, invariant, symptom):
    if seen != expected:
        raise Violation(invariant, symptom, f'\n  seen     {seen}\n  expected {expected}')


def eventually(call, symptom):
    """Repeats the call after NotYet or a broken connection. A wrong result is never tried again."""
    reasons = []

    def once():
        try:
            return [call()]
        except (NotYet, ConnectionError, TimeoutError) as e:
            reasons.append(e)

    try:
        return until(once, patience_s=PATIENCE_S, transient=())[0]
    except Failed as e:
        raise Violation(11, symptom, reasons[-1] if reasons else e) from None
