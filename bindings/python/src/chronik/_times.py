"""Lets a call take a time in seconds, as Python's own calls do, beside its parameter in milliseconds."""

from __future__ import annotations

import math
import time
from datetime import datetime, timedelta
from typing import Any, TypeVar

T = TypeVar('T')
UNSET: Any = ...


def in_ms(seconds: float | None, ms: T, default_ms: int | None = None) -> int | T:
    """Returns `ms` if `seconds` is UNSET, and -1 for None."""
    if seconds is UNSET:
        return ms
    if ms != default_ms:
        raise TypeError('give a time in seconds or in milliseconds, but not both')
    if seconds is None:
        return -1
    if seconds < 0:
        raise ValueError('a time in seconds must not be negative')
    return math.ceil(seconds * 1000)


def due_ms(at: datetime | float | None, delay: timedelta | float | None) -> int:
    """Returns a job's due time as Unix time. It rounds up, so that the job is never early."""
    if (at is None) == (delay is None):
        raise TypeError('give either at= or delay=')

    if isinstance(at, datetime):
        if at.utcoffset() is None:
            raise ValueError('the datetime has no time zone: add .astimezone() for local time, or tzinfo=timezone.utc')
        at = at.timestamp()
    if isinstance(delay, timedelta):
        delay = delay.total_seconds()

    if isinstance(at, (int, float)):
        return math.ceil(at * 1000)
    if isinstance(delay, (int, float)):
        return math.ceil((time.time() + delay) * 1000)
    raise TypeError('at= takes a datetime or Unix time in seconds, and delay= takes a timedelta or seconds')
