"""A node's own events. A thread hands them to the program, and the log lines to `logging`, until the node has stopped."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from typing import NamedTuple

from ._callbacks import check_plain, finished, log
from ._calls import new_queue, next_event
from ._guard import join
from ._lib import Error, decode, lib

_LEVELS = logging.ERROR, logging.WARNING, logging.INFO, logging.DEBUG, logging.DEBUG


class NodeEvent(NamedTuple):
    """Something that has happened to a node. `kind` is 'ready', 'progress', 'failed', 'fenced', 'stopped' or 'log'.

    'fenced' means that a write has failed, and that the node takes no more until it is opened again; `error` says why. A 'log' has a
    `level` of `logging`. A 'progress' tells of a long recovery, which has read `done` of `total` bytes. Ignore other kinds."""

    kind: str
    text: str
    error: Error | None
    level: int
    time_ms: int
    done: int
    total: int


class NodeEvents:
    """The queue and its thread."""

    def __init__(self, listener: Callable[[NodeEvent], object] | None) -> None:
        check_plain('on_event', listener)
        self.queue, self._listener = new_queue(), listener
        self.fenced: Error | None = None
        self.thread = threading.Thread(target=self._run, name='chronik log', daemon=True)

    def close(self, wait: bool = True) -> None:
        """Comes after the node's end. The wait is limited, since the caller may hold a lock that a handler needs."""
        if self.queue.is_forked() or not self.thread.is_alive():
            self.queue.close()
        elif wait:
            join(self.thread, 5)

    def _run(self) -> None:
        while (event := self._next()).kind != 'stopped':
            self._tell(event)
        self.queue.close()
        self._tell(event)

    def _next(self) -> NodeEvent:
        event = next_event(self.queue, -1)
        assert event
        with event:
            p = event.pointer
            return NodeEvent(
                decode(lib.chronik_event_name(p)),
                decode(lib.chronik_event_text(p)),
                event.error(),
                _LEVELS[lib.chronik_event_level(p)],
                lib.chronik_event_time_ms(p),
                lib.chronik_event_a(p),
                lib.chronik_event_b(p),
            )

    def _tell(self, event: NodeEvent) -> None:
        if event.kind == 'fenced':
            self.fenced = event.error
        if event.kind == 'log':
            log(event.level, event.text)
        try:
            if self._listener:
                finished('on_event', self._listener(event))
        except BaseException:  # later events must still arrive  # noqa: BLE001
            log(logging.ERROR, 'on_event has failed', exc_info=True)
