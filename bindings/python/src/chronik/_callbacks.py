"""Runs the program's own code on the package's threads, which have no event loop."""

from __future__ import annotations

import contextlib
import inspect
import logging
import traceback
from types import AsyncGeneratorType, CoroutineType
from typing import TypeVar

T = TypeVar('T')
_logger = logging.getLogger('chronik')


def _refusal(name: str) -> TypeError:
    return TypeError(
        f'{name} must be a plain function, since nothing awaits it. To reach an event loop, use asyncio.run_coroutine_threadsafe in it'
    )


def check_plain(name: str, function: object) -> None:
    """Refuses an `async def`."""
    if any(
        inspect.iscoroutinefunction(f) or inspect.isasyncgenfunction(f) for f in (function, type(function).__call__)
    ):
        raise _refusal(name)


def finished(name: str, result: T) -> T:
    """Refuses the result of a callback that has left its work to a coroutine."""
    if isinstance(result, (CoroutineType, AsyncGeneratorType)):
        if isinstance(result, CoroutineType):
            result.close()
        raise _refusal(name)
    return result


def log(level: int, line: str, exc_info: bool = False) -> None:
    """Logs a line. The exception of a handler or a filter goes to standard error."""
    try:
        _logger.log(level, '%s', line, exc_info=exc_info)
    except BaseException:  # noqa: BLE001
        with contextlib.suppress(Exception):  # standard error may be closed
            traceback.print_exc()
