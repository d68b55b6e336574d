"""A refusal must give one of its true reasons."""

# Kafka's error codes, HTTP's statuses, and the C API's errors. chronik-ctl has one exit code for all.
CODES = {
    'denied': {29, 30, 403},
    'missing': {3, 404, 'EUNKNOWNTOPIC', 'ENOTFOUND'},
    'taken': {36, 409, 'ETOPICEXISTS'},
    'name': {17, 400, 'EINVALIDTOPIC'},
    'config': {40, 400, 'EINVALIDCONFIG'},
    'partitions': {37, 400, 'EINVALIDPARTITIONS'},
    'partition': {3, 400, 404, 'EUNKNOWNTOPIC'},
    'timestamp': {32, 400, 'EINVALIDTIMESTAMP'},
    'size': {10, 400, 413},
    'record': {87, 400},
    'offset': {1, 400, 416},
    'policy': {44, 400, 403, 409},
    'order': {44, 400, 'EPOLICY'},
    'fenced': {47, 90},
    'conflict': {409},
    'unknown_table': {400, 404},
    'unsupported': {'EUNSUPPORTED'},
}


class Invalid(frozenset):
    """The reasons for which a call must be refused. It is false."""

    def __bool__(self):
        return False


class Doubtful(str):
    """The validity of a call that may be refused, by this entry of tolerances.py. It is false."""

    def __bool__(self):
        return False


def unless(**reasons):
    """A call's validity: True, or the reasons that hold."""
    holding = [reason for reason, holds in reasons.items() if holds]
    return Invalid(holding) if holding else True


def fits(code, valid, allowed):
    """A call that may succeed or not has no list of reasons, but a denial needs an ACL."""
    if valid is None or isinstance(valid, Doubtful):
        return not allowed or code not in CODES['denied']

    reasons = [*(valid if isinstance(valid, Invalid) else ()), *([] if allowed else ['denied'])]
    return any(code in CODES[reason] for reason in reasons)
