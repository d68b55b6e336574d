"""Lets a call take a time in seconds, as Python's own calls do, beside its parameter in milliseconds."""

from __future__ import annotations

import math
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
