"""Iterators that never seem complete when they are not. A generator that an exception has ended would seem so."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Generator, Iterable
from itertools import chain
from typing import Any, TypeVar

T = TypeVar('T')


def _items(chunks: Generator[Iterable[T], None, None], ended: list[bool]) -> Generator[T, None, None]:
    with contextlib.closing(chunks):
        for chunk in chunks:
            yield from chunk
    ended.append(True)


def _check_end(ended: list[bool]) -> None:
    if not ended:
        raise RuntimeError('an exception has ended this iterator before its end: begin a new loop')


class Loop(chain[T]):
    """The items of the chunks. After an exception, such as KeyboardInterrupt, it raises RuntimeError. As a `chain`, it adds no Python code to an item."""

    _generator: Generator[T, None, None]
    _ended: list[bool]

    def __new__(cls, chunks: Generator[Iterable[T], None, None]) -> Loop[T]:
        ended: list[bool] = []
        generator = _items(chunks, ended)
        end: Iterable[Any] = iter(functools.partial(_check_end, ended), None)
        loop = super().__new__(cls, generator, end)
        loop._generator, loop._ended = generator, ended
        return loop

    def close(self) -> None:
        """Ends the loop, as dropping it does."""
        self._ended.append(True)
        self._generator.close()
