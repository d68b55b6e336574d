"""One loop over a consumer's records or jobs: when it ends, and how a task waits in it."""

from __future__ import annotations

import asyncio
import operator
import threading
import time
from collections.abc import AsyncIterator, Callable, Iterator
from ctypes import c_int64
from typing import TYPE_CHECKING, Any, TypeVar

from ._calls import Call, Event
from ._guard import Members, running_task
from ._lib import ESHUTDOWN, Error, number

if TYPE_CHECKING:
    from .consumer import Consumer, _Rest

T = TypeVar('T')
UNTIL_END = -2  # where a timeout is asked for: do not wait for new records
_TURN_S = 0.003  # of a task that has a backlog, before its event loop runs the others
_NOTHING: Iterator[Any] = iter(())


class Witnesses:
    """The threads and tasks that know of a consumer's close, because they have called it, or it has ended a loop of theirs."""

    def __init__(self) -> None:
        self._thread, self._tasks = threading.local(), Members[object]()

    def add_caller(self) -> None:
        """A task does not speak for the other tasks of its thread."""
        if task := running_task():
            self._tasks.add(task)
        else:
            self._thread.knows = True

    def has_caller(self) -> bool:
        """Whether the running thread or task knows."""
        return hasattr(self._thread, 'knows') or running_task() in self._tasks.now()


class Reader:
    """A loop without the waiting. Only the polls after the serial `before` can end it."""

    def __init__(
        self, consumer: Consumer, timeout_ms: int | None, open_event: Callable[[Event], _Rest], in_columns: bool = False
    ) -> None:
        self.consumer, self.open_event, self.in_columns = consumer, open_event, in_columns
        self.timeout_ms = None if timeout_ms is None or number(c_int64, timeout_ms) == -1 else timeout_ms
        self.before, self.deadline, self.is_new = 0, 0.0, True
        self.ended = self._begun = self._waits = False

    def step(self) -> Iterator[Any] | Call | None:
        """An iterator to empty, a call to wait for, or None at the end."""
        if self.ended:
            return None
        consumer = self.consumer
        if not self._waits:
            self.before, self.deadline = consumer._serial, time.monotonic() + (self.timeout_ms or 0) / 1000
        self._waits, self._begun = False, self._begun or not consumer._consumer.closed
        try:
            step = consumer._locked(consumer._step, self)
        except Error as error:
            if (
                error.code != ESHUTDOWN
                or self.timeout_ms == UNTIL_END
                or (not self._begun and consumer._witnesses.has_caller())
            ):
                raise
            consumer._witnesses.add_caller()
            step = None
        self._waits, self.ended = isinstance(step, Call), step is None
        return step

    def resume(self) -> None:
        """The program asks for an item. If it has left a wait, records may have come since that wait's poll."""
        if self.timeout_ms != UNTIL_END:
            self.before = self.consumer._serial

    def next_chunk(self) -> Iterator[Any] | None:
        """Blocks the thread."""
        self.resume()
        while isinstance(step := self.step(), Call):
            step.wait()
        return step


class AsyncLoop(AsyncIterator[T]):
    """It goes on after a cancel, which would end a generator. It never waits while it has an item that counts as taken."""

    def __init__(self, reader: Reader, leave: Callable[[], object]) -> None:
        self._reader, self._leave, self._chunk = reader, leave, _NOTHING

    async def __anext__(self) -> T:
        reader, item = self._reader, None
        try:
            if time.monotonic() >= reader.consumer._turn_ends:
                await asyncio.sleep(0)
                reader.consumer._turn_ends = time.monotonic() + _TURN_S
            if (item := next(self._chunk, None)) is None:
                reader.resume()
            while item is None:
                if isinstance(step := reader.step(), Call):
                    await step.wait_async()
                elif step is None:
                    raise StopAsyncIteration
                else:
                    item = next(step, None)
                    self._chunk = (
                        step if operator.length_hint(step) else _NOTHING
                    )  # an empty one may still refer to a job
        except BaseException:
            self._leave()
            raise
        return item  # type: ignore[no-any-return]

    async def aclose(self) -> None:
        """Ends the loop, as dropping it does."""
        self._reader.ended, self._chunk = True, _NOTHING
        self._leave()

    def __del__(self) -> None:
        if not self._reader.ended:
            self._leave()
