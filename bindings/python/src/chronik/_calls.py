"""Calls that end with an event. One thread for each node or WAL takes the events, and wakes the threads and event loops that wait."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import os
import sys
import threading
import time
import weakref
from collections.abc import Callable, Iterator
from ctypes import byref, c_char_p, c_void_p
from typing import Any

from ._green import Scheduler, WrongThreadError
from ._guard import Closing, Guard, join
from ._lib import EAGAIN, EBUSY, ESHUTDOWN, Error, check, checked, decode, lib
from ._outcome import mark_not_begun
from ._records import Record, take

ROOM_CALLS, ROOM_RECORDS, ROOM_ANSWERS = range(3)
_ROOM_PATIENCE_S = 30  # only the program can make room for calls and answers


def error_of(event: c_void_p) -> Error | None:
    """The error of an event's call, or of the partition at hand."""
    code = lib.chronik_event_error(event)
    return Error(code, decode(lib.chronik_event_text(event))) if code else None


class Event(Guard, Closing):
    """An event of the library. While only one thread has the object, it may read `pointer` without `use`."""

    def __init__(self, pointer: int | None = None) -> None:
        super().__init__(lib.chronik_event_free, pointer)

    def error(self) -> Error | None:
        """The error of the call, or of the partition at hand."""
        return error_of(self.pointer)

    def check(self) -> Event:
        """Raises the call's error, and then frees the event."""
        if error := self.error():
            self.close()
            raise error
        return self

    def whole(self) -> Event:
        """Raises the error of the first partition that a description lacks."""
        while lib.chronik_event_missing(self.pointer) and lib.chronik_event_next_partition(self.pointer):
            if error := self.error():
                place = f'{decode(lib.chronik_event_topic(self.pointer))}/{lib.chronik_event_partition(self.pointer)}'
                raise Error(error.code, f'{place} is missing: {error}')
        return self

    def records(self) -> Iterator[Record]:
        """Takes the records one by one."""
        return iter(lambda: self.use(take), None)

    def values(self) -> dict[str, str]:
        """The names and values."""
        name, value, found = c_char_p(), c_char_p(), {}
        while lib.chronik_event_next_value(self.pointer, byref(name), byref(value)):
            found[decode(name.value)] = decode(value.value)
        return found


def ask(guard: Guard, function: Any, *arguments: object) -> Event:
    """Calls a function that waits, and gives an event."""
    event = Event()
    guard.checked(function, *arguments, outputs=[event.pointer])
    return event


class EventQueue(Guard):
    """A chronik_queue, which a thread of the package empties."""

    def __init__(self) -> None:
        super().__init__(lib.chronik_queue_free)
        self.scheduler = Scheduler()
        self.fd = -1  # for a greenlet to watch


def new_queue() -> EventQueue:
    """A chronik_queue."""
    guard = EventQueue()
    checked(lib.chronik_queue_new, outputs=[guard.pointer])
    if guard.scheduler.name:
        # A fork closes the library's own descriptor, and gevent would abort the child.
        guard.fd = os.dup(guard.use(lib.chronik_queue_fd))
        weakref.finalize(guard, os.close, guard.fd).atexit = False
    return guard


def next_event(events: EventQueue, timeout_ms: int) -> Event | None:
    """Takes an event from a queue, for its thread."""
    if not events.scheduler.name:
        return _poll(events, timeout_ms)

    while not events.is_forked():
        if (event := _poll(events, 0)) or timeout_ms == 0:
            return event
        events.scheduler.wait_readable(events.fd, timeout_ms)
        timeout_ms = min(timeout_ms, 0)

    while True:  # a greenlet outlives a fork, but `threading` has forgotten it, and fails if it ends
        events.scheduler.sleep(3600)


def _poll(events: Guard, timeout_ms: int) -> Event | None:
    event = Event()
    return event if events.use(lib.chronik_queue_poll, timeout_ms, byref(event.pointer)) == 1 else None


class Call:
    """A call under way. Any number of threads and tasks may wait for it."""

    def __init__(self) -> None:
        self.done = False
        self._event: Event | None = None
        self._wakers: list[Callable[[], object]] = []

    def finish(self, event: Event | None) -> None:
        """None: the node has ended without an answer."""
        self._event, self.done = event, True
        for wake in self._wakers:
            with contextlib.suppress(RuntimeError):  # the waiter's loop is closed
                wake()

    def take(self) -> Event | None:
        """Hands the event over, once the call is done."""
        event, self._event = self._event, None
        return event

    def result(self) -> Event:
        """Hands the event over, or raises the call's error."""
        if not (event := self.take()):
            raise Error(ESHUTDOWN)
        return event.check()

    def wait(self) -> None:
        """Blocks the thread."""
        if sys.is_finalizing():  # other threads no longer run
            raise Error(ESHUTDOWN)
        lock = threading.Lock()
        lock.acquire()
        self._wakers.append(lock.release)
        if not self.done:
            lock.acquire()

    async def wait_async(self, timeout_s: float | None = None) -> None:
        """Suspends the task, until the timeout at most. If the task is cancelled, the call goes on."""
        loop, woken = asyncio.get_running_loop(), asyncio.Event()
        self._wakers.append(lambda: loop.call_soon_threadsafe(woken.set))
        timer = (
            None if timeout_s is None else loop.call_later(timeout_s, woken.set)
        )  # asyncio.wait_for can swallow a cancellation
        try:
            if not self.done:
                await woken.wait()
        finally:
            if timer:
                timer.cancel()


class Calls:
    """A queue, and the thread that empties it. The thread does not refer to the node, so the node can be collected."""

    def __init__(self) -> None:
        self._queue, self._closed = new_queue(), False
        self._queue.use(lib.chronik_queue_no_wait)
        self._pending: dict[int, Call] = {}
        self._heir: dict[str, Calls] = {}  # of a forked child; setdefault needs no lock
        self._numbers = itertools.count(1)
        self._bell = self._queue.scheduler.new_bell()
        self._of_thread = threading.local()
        self._thread = threading.Thread(target=self._run, name='chronik calls', daemon=True)
        self._thread.start()

    def begin(self, guard: Guard, function: Any, *arguments: object) -> Call:
        """Begins a call whose last parameters are a queue and `opaque`."""
        number, call = next(self._numbers), Call()

        def send(events: c_void_p) -> None:
            self._queue.scheduler.check_caller()
            self._pending[number] = call
            self._bell.put(None)
            check(guard.call(function, *arguments, events, number))

        try:
            self._queue.use(send)
        except BaseException:
            self._pending.pop(number, None)
            raise
        return call

    def run_interruptibly(self, guard: Guard, function: Any, *arguments: object) -> Event | None:
        """Makes a long call, and waits outside of C, so that Ctrl-C works and other greenlets run.

        None: the call has not begun, so use its `_sync` form. That waits for room, and explains a refusal."""
        if not self._queue.scheduler.name and threading.current_thread() is not threading.main_thread():
            return None
        if sys.is_finalizing():
            return None

        try:
            call = self.begin(guard, function, *arguments)
        except WrongThreadError:
            return None
        except Error as error:
            if error.code not in (EAGAIN, EBUSY):
                raise
            return None
        call.wait()
        return call.result()

    async def run(
        self, guard: Guard, function: Any, *arguments: object, node: Guard | None = None, room: int = ROOM_CALLS
    ) -> Event:
        """Makes a call, and returns its event or raises its error. With a node, it waits for room there; a loop's calls keep their order."""
        self._queue.check_caller()
        try:
            call = await self._begin_in_turn(guard, function, arguments, node, room)
        except asyncio.CancelledError as cancelled:
            mark_not_begun(cancelled)
            raise
        await call.wait_async()
        return call.result()

    async def _begin_in_turn(
        self, guard: Guard, function: Any, arguments: tuple[object, ...], node: Guard | None, room: int
    ) -> Call:
        async with self._turn():
            deadline = None if room == ROOM_RECORDS else time.monotonic() + _ROOM_PATIENCE_S
            while True:
                try:
                    return self.begin(guard, function, *arguments)
                except Error as error:
                    if error.code != EAGAIN or not node or (deadline and time.monotonic() >= deadline):
                        raise
                await self.begin(node, lib.chronik_node_room, room).wait_async(deadline and deadline - time.monotonic())

    def here(self) -> Calls:
        """These calls, or those that replace them in a forked child. Its threads all get the same."""
        calls = self
        while calls._queue.is_forked():
            if not calls._heir and calls._heir.setdefault('heir', made := Calls()) is not made:
                made.close(wait=False)
            calls = calls._heir['heir']

        if self._closed:
            calls.close(wait=False)
        return calls

    def close(self, wait: bool = True) -> None:
        """Comes after the end of the node or WAL, when the queue has the events of all calls."""
        self._closed = True
        self._bell.put(None)
        if self._queue.is_forked():
            self._queue.close()
        elif wait:
            join(self._thread, 5)

        if heir := self._heir.get('heir'):
            heir.close(wait)

    def _turn(self) -> asyncio.Lock:
        loop = asyncio.get_running_loop()
        if getattr(self._of_thread, 'loop', None) is not loop:
            self._of_thread.loop, self._of_thread.turn = loop, asyncio.Lock()
        turn: asyncio.Lock = self._of_thread.turn
        return turn

    def _run(self) -> None:
        while not self._closed:
            self._bell.get()
            while self._pending and not self._closed:
                self._deliver(100)
                while not self._bell.empty():
                    self._bell.get()
        while self._deliver(0):
            pass
        self._queue.close()
        while self._pending:
            self._pending.popitem()[1].finish(None)

    def _deliver(self, timeout_ms: int) -> bool:
        event = next_event(self._queue, timeout_ms)
        if event and (call := self._pending.pop(lib.chronik_event_opaque(event.pointer), None)):
            call.finish(event)
        return event is not None
