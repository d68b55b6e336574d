"""A replicated state machine (chronik/machine.h).

    state = bytearray()

    def restore(snapshot: bytes) -> None:
        state[:] = snapshot

    with chronik.Node('data') as node, Machine(node, 'text', state.extend, restore) as machine:
        machine.propose(b'hello ').result()
        machine.read().result()  # the state has all that any node had committed
        machine.snapshot(lambda: bytes(state)).result()

Calls return futures; `asyncio.wrap_future` makes one awaitable. A thread of the machine runs `apply` and `restore`, and holds `machine.lock`
meanwhile. Never wait for a future in these two, or with that lock. If one of them raises an exception, the machine ends, and all calls raise it.
They are plain functions: an `async def` is a TypeError.
"""

from __future__ import annotations

import _thread
import ctypes
import itertools
import threading
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from ctypes import byref, c_int32, c_int64, c_size_t, c_void_p
from typing import Any

from ._callbacks import check_plain, finished
from ._calls import error_of, new_queue, next_event
from ._guard import Closing, Guard, join
from ._lib import ECANCELED, EINVAL, ESHUTDOWN, Error, check, declare, keeping_gil, lib, number, pairs
from ._outcome import mark_open
from ._records import Bytes, CRecord
from .node import Node

FUNCTIONS = [
    'machine_new(psqppppp)i',
    'machine_free(p)-',
    'machine_propose(ppnqp)i',
    'machine_read(pp)i',
    'machine_snapshot(pqpnp)i',
    'machine_members(ppnp)i',
    'machine_room(pp)i',
]
declare(FUNCTIONS)
_ROOM, _DONE, _APPLY, _RESTORE, _LEADER = 7, 25, 40, 41, 42

# Each command needs all of these.
_propose, _poll = keeping_gil(lib.chronik_machine_propose), keeping_gil(lib.chronik_queue_poll)
_type, _error = keeping_gil(lib.chronik_event_type), keeping_gil(lib.chronik_event_error)
_a, _opaque = keeping_gil(lib.chronik_event_a), keeping_gil(lib.chronik_event_opaque)
_record, _free = keeping_gil(lib.chronik_event_record), keeping_gil(lib.chronik_event_free)


def _fixed(data: object) -> bytes:
    if not isinstance(data, (bytes, bytearray, memoryview)):
        raise TypeError(f'commands and snapshots are bytes, not {type(data).__name__}: use text.encode()')
    return data if type(data) is bytes else bytes(memoryview(data))  # the library borrows it


_THREAD_PREFIX = 'chronik machine '


class _Condition(_thread.RLock, threading.Condition):  # type: ignore[misc]
    """A Condition that is its own lock, and so costs far less. Futures cannot share one: `wait` locks them in the order of their ids."""

    __init__ = _thread.RLock.__init__
    _waiters: Sequence[object] = ()

    def wait(self, timeout: float | None = None) -> bool:
        self._waiters = self._waiters or []
        return super().wait(timeout)

    def notify_all(self) -> None:
        if self._waiters:
            super().notify_all()


class _Future(Future[int]):
    """It runs from the start, since a call cannot be taken back. It refuses the waits that could never end."""

    def __init__(self, guard: Guard, thread: threading.Thread) -> None:
        self._condition, self._state, self._result, self._exception = _Condition(), 'RUNNING', None, None
        self._waiters = []
        self._done_callbacks: list[object] = []
        self._guard, self._thread = guard, thread

    def result(self, timeout: float | None = None) -> int:
        if self._state == 'FINISHED' and self._result is not None and not self._guard.is_forked():
            return self._result
        self._check_waiter()
        return super().result(timeout)

    def exception(self, timeout: float | None = None) -> BaseException | None:
        self._check_waiter()
        return super().exception(timeout)

    def _check_waiter(self) -> None:
        if self._guard.is_forked():
            self._guard.check_caller()
        if threading.current_thread() is self._thread and not self.done():
            raise Error(EINVAL, "apply, restore and a future's callbacks must not wait for a call of their machine")


class Machine(Closing):
    """The machine of this name, which is made if the cluster lacks it. chronik_machine.h(3) has the settings and the errors.

    `next_offset` is the first command that the state lacks; within `apply`, the one after that command. `leader` is a node's id, or -1,
    and only a hint. `failure` is the exception that has ended the machine. Hold `lock` to read the state."""

    def __init__(
        self,
        node: Node,
        name: str,
        apply: Callable[[bytes], object],
        restore: Callable[[bytes], object],
        next_offset: int = 0,
        **settings: object,
    ) -> None:
        check_plain('apply', apply)
        check_plain('restore', restore)
        self.next_offset, self.leader, self.lock = next_offset, -1, threading.RLock()
        self._failures: list[BaseException] = []  # the first one counts
        self._node, self._apply, self._restore = node, apply, restore
        self._machine, self._queue = Guard(lib.chronik_machine_free), new_queue()
        self._calls: dict[int, tuple[Future[int], object]] = {}  # with the arguments that the library borrows
        self._numbers = itertools.count(1)
        self._thread = threading.Thread(target=self._run, name=f'{_THREAD_PREFIX}{name}', daemon=True)
        node._make(
            self, self._machine, lib.chronik_machine_new, name, next_offset, pairs(settings), self._queue.pointer, None
        )
        self._thread.start()

    @property
    def failure(self) -> BaseException | None:
        """The exception that has ended the machine, or None."""
        return self._failures[0] if self._failures else None

    def propose(self, command: Bytes, expected: int = -1) -> Future[int]:
        """Gives the command's offset, once it is applied here. With `expected`, it gets that offset or ECONFLICT.

        It raises EAGAIN while 64 MiB of commands are under way: see `room`."""
        data = _fixed(command)
        return self._call(_propose, data, len(data), number(c_int64, expected))

    def room(self) -> Future[int]:
        """Is done when `propose` would take a command."""
        return self._call(lib.chronik_machine_room)

    def read(self) -> Future[int]:
        """Is done when the state has every command that was committed before this call."""
        return self._call(lib.chronik_machine_read)

    def snapshot(self, save: Callable[[], Bytes]) -> Future[int]:
        """Stores the state that `save` returns, and deletes older commands. EEXIST means that the stored snapshot is as new."""
        self._machine.check_caller()
        with self.lock:
            next_offset, data = number(c_int64, self.next_offset), _fixed(finished('save', save()))
            return self._call(lib.chronik_machine_snapshot, next_offset, data, len(data))

    def members(self, nodes: Sequence[int]) -> Future[int]:
        """Moves the replicas to these nodes."""
        ids = [number(c_int32, node) for node in nodes]
        return self._call(lib.chronik_machine_members, (c_int32 * len(ids))(*ids), len(ids))

    def close(self) -> None:
        """Calls under way get ECANCELED. It waits for a running `apply`, unless the caller holds `lock` or is a machine's own thread."""
        self._end(Error(ECANCELED, 'the machine is closed'))
        if self._machine.is_forked():
            self._queue.close()
        elif not threading.current_thread().name.startswith(_THREAD_PREFIX) and not self.lock._is_owned():  # type: ignore[attr-defined]
            join(self._thread)

    def _end(self, failure: BaseException) -> None:
        if not self._failures:
            mark_open(failure)  # the commands under way may be committed
            self._failures.append(failure)
        self._machine.close()

    def _call(self, function: Any, *arguments: object) -> Future[int]:
        """The caller has checked the arguments."""
        if self._failures:
            self._machine.check_caller()
            raise self._failures[0]
        future, call = _Future(self._machine, self._thread), next(self._numbers)
        self._calls[call] = future, arguments
        try:
            check(self._machine.use(function, *arguments, call))
        except Error as error:  # after any other exception, the library may have the arguments
            del self._calls[call]
            if self.failure and error.code == ESHUTDOWN:
                raise self.failure from None
            raise
        return future

    def _run(self) -> None:
        goes_on, waiting = True, c_void_p()
        into_waiting = byref(waiting)
        while goes_on and (event := next_event(self._queue, -1)):
            with event:
                goes_on = self._handle(event.pointer, _type(event.pointer))

            # Only this thread has the queue and these events, so they need no guards.
            while goes_on and _poll(self._queue.pointer, 0, into_waiting) == 1:
                kind = _type(waiting)
                try:
                    goes_on = self._handle(waiting, kind)
                finally:
                    (_free if kind == _DONE else lib.chronik_event_free)(waiting)  # another one may be the node's last
        self._queue.close()

    def _handle(self, event: c_void_p, kind: int) -> bool:
        """Returns False after the machine's last event."""
        error, a = error_of(event) if _error(event) else None, _a(event)
        if kind in (_DONE, _ROOM):
            future, _ = self._calls.pop(_opaque(event))
            try:
                if self._failures or error:
                    future.set_exception(self.failure or error)
                else:
                    future.set_result(a)
            except BaseException:  # of the future's callbacks  # noqa: BLE001, S110
                pass
        elif kind == _LEADER:
            self.leader = a
        elif error:
            self._end(error)
            return False
        else:
            self._change_state(event, kind, a)
        return True

    def _change_state(self, event: c_void_p, kind: int, end: int) -> None:
        record, size = CRecord(ctypes.sizeof(CRecord)), c_size_t()
        with self.lock:
            try:
                while kind == _APPLY and not self._failures and _record(event, byref(record)) == 1:
                    self.next_offset = record.offset + 1
                    finished('apply', self._apply(ctypes.string_at(record.value, record.value_len)))
                if self.failure:
                    return
                self.next_offset = end
                if kind == _RESTORE:
                    finished(
                        'restore',
                        self._restore(ctypes.string_at(lib.chronik_event_data(event, 0, byref(size)), size.value)),
                    )
            except BaseException as e:  # it reaches the callers through their futures  # noqa: BLE001
                self._end(e)
