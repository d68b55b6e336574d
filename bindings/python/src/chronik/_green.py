"""gevent and eventlet replace threads with greenlets, which take turns on one thread. So the package's threads must not wait in C there."""

from __future__ import annotations

import importlib
import queue
import sys
import threading
from typing import Any


class WrongThreadError(RuntimeError):
    """The call would wait for ever."""


def _patcher() -> str | None:
    """The package that has replaced `threading`."""
    if (gevent := sys.modules.get('gevent.monkey')) and gevent.is_module_patched('threading'):
        return 'gevent'
    if (eventlet := sys.modules.get('eventlet.patcher')) and eventlet.is_monkey_patched('thread'):
        return 'eventlet'
    return None


class Scheduler:
    """Runs the threads that start at this moment. `name` is None for the operating system."""

    def __init__(self) -> None:
        self.name, self._thread = _patcher(), threading.get_native_id()

    def check_caller(self) -> None:
        """Raises a WrongThreadError if those threads could not wake the caller."""
        if (name := _patcher()) != self.name:
            raise WrongThreadError(f'{name} has patched `threading` after this object was opened: patch first')
        if name and threading.get_native_id() != self._thread:
            raise WrongThreadError(
                f'under {name}, make this call in a greenlet of the thread that has opened the object'
            )

    def new_bell(self) -> Any:
        """A queue on which such a thread may wait. Unlike a Condition, it is safe in finalizers."""
        return importlib.import_module(f'{self.name}.queue').Queue() if self.name else queue.SimpleQueue()

    def sleep(self, seconds: float) -> None:
        """Suspends a greenlet."""
        importlib.import_module(str(self.name)).sleep(seconds)

    def wait_readable(self, fd: int, timeout_ms: int) -> None:
        """Lets the other greenlets run meanwhile. A negative timeout is no limit. It may return early."""
        if self.name == 'eventlet' and timeout_ms < 0:
            timeout_ms = 1000  # a forked child shares eventlet's epoll set, and may remove the descriptor from it

        module = importlib.import_module('gevent.select' if self.name == 'gevent' else 'eventlet.green.select')
        module.select([fd], [], [], None if timeout_ms < 0 else timeout_ms / 1000)
