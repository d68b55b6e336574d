"""Counts the users of a C handle, so that any thread may close it at any time.

A user enters its name, and then looks at `closed`. A closer sets `closed`, and then looks for names. So they cannot miss each
other, and whoever leaves last frees the handle. There is no lock, because finalizers and signal handlers close handles in the middle
of other code, and because a forked child would inherit a lock that is taken."""

from __future__ import annotations

import asyncio
import contextlib
import os
import sys
import threading
import time
import weakref
from collections.abc import Callable, Sequence
from ctypes import c_void_p
from threading import Thread, current_thread
from typing import Any, Generic, TypeVar

from ._lib import EFORKED, EINVAL, ESHUTDOWN, Error, call, checked

T = TypeVar('T')
CLOSED = 'the object is closed, or its node or WAL is'


class Guard:
    """Owns a handle. The C function that makes the handle writes it to `pointer`."""

    def __init__(
        self, free: Callable[[c_void_p], object], pointer: int | None = None, barred: Sequence[int] = ()
    ) -> None:
        self.pointer, self.closed = c_void_p(pointer), False
        self.barred = barred  # the threads that are within a callback of the handle's store
        self.outlives_fork = False  # a child's first use makes the handle its own
        self._process = os.getpid()
        self._users: dict[object, int] = {}  # the thread of each use
        self._free = {'free': free}  # the one thread that pops it frees

    def is_forked(self) -> bool:
        """Whether the handle belongs to the parent of this process."""
        return self._process != os.getpid()

    def check_caller(self) -> None:
        """Raises an Error where a call would never return."""
        if self._process != os.getpid():
            self._adopt()
        if self.barred and threading.get_ident() in self.barred:
            raise Error(EINVAL, "a store's backend must not call the node or log that uses it")

    def use(self, function: Callable[..., T], *arguments: object) -> T:
        """Calls function(pointer, *arguments). The handle lives until it returns."""
        self.check_caller()
        if self.closed:  # so that late users do not delay the free
            raise Error(ESHUTDOWN, CLOSED)
        name, thread = object(), threading.get_ident()
        try:
            self._users[name] = thread
            if self.closed:
                raise Error(ESHUTDOWN, CLOSED)
            return function(self.pointer, *arguments)
        finally:
            self._users.pop(name, None)
            if self.closed:
                self._free_if_unused()

    def call(self, function: Any, *arguments: object) -> int:
        """Calls a function of the library on the handle, and returns its result."""
        return self.use(lambda pointer: call(function, pointer, *arguments))

    def checked(self, function: Any, *arguments: object, outputs: Sequence[Any] = ()) -> None:
        """Calls a function of the library that takes the handle, the arguments, an error and the outputs."""
        self.use(lambda pointer: checked(function, pointer, *arguments, outputs=outputs))

    def close(self) -> None:
        """Refuses new users, and returns at once. The last user frees the handle."""
        self.closed = True
        self._free_if_unused()

    __del__ = close

    def close_and_wait(self) -> None:
        """Returns when the handle is freed, unless this thread is itself a user."""
        self.close()
        while (self._free or self._users) and not (
            self.is_forked() or sys.is_finalizing() or threading.get_ident() in self._users.copy().values()
        ):
            time.sleep(0.001)
            self._free_if_unused()

    def _adopt(self) -> None:
        """Forgets the parent's users. Threads may do so at once, since none enters its name before `_process` has changed."""
        if not self.outlives_fork:
            raise Error(EFORKED)

        inherited = self._users.copy()
        if self.is_forked():
            for name in inherited:
                self._users.pop(name, None)
            self._process = os.getpid()

    def _free_if_unused(self) -> None:
        """The thread that frees counts as a user, so that others can wait for it."""
        if not self._free or (self._users and not self.is_forked()):
            return
        name = object()
        try:
            self._users[name] = threading.get_ident()
            if free := self._free.pop('free', None):
                free(self.pointer)
        finally:
            self._users.pop(name, None)


class Members(Generic[T]):
    """A weak set that threads may change while another one lists it, which WeakSet does not allow."""

    def __init__(self) -> None:
        self._by_id = weakref.WeakValueDictionary[int, T]()

    def add(self, member: T) -> None:
        """The member stays until nothing else refers to it."""
        self._by_id[id(member)] = member

    def now(self) -> list[T]:
        """The members that are alive."""
        return [member for reference in self._by_id.valuerefs() if (member := reference()) is not None]


def join(thread: Thread, timeout_s: float | None = None) -> None:
    """Waits for a thread of the package, where that can end."""
    # Before Python 3.13, an assertion in `threading` can fail when two threads wait for a third. The third has ended by then.
    with contextlib.suppress(AssertionError):
        if thread.is_alive() and not sys.is_finalizing() and thread is not current_thread():
            thread.join(timeout_s)


def running_task() -> asyncio.Task[Any] | None:
    """The caller's task, if it has one."""
    try:
        return asyncio.current_task()
    except RuntimeError:  # no event loop runs
        return None


class Closing:
    """An object that `with` closes."""

    def close(self) -> None:
        """Any thread may call it, at any time, and more than once."""
        raise NotImplementedError

    def __enter__(self: T) -> T:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def __reduce__(self) -> tuple[Any, ...]:
        raise TypeError(
            f'a {type(self).__name__} cannot be copied or pickled: it belongs to the process that has opened it'
        )
