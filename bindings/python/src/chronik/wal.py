"""The write-ahead log alone (chronik/wal.h).

with Wal('data') as wal:
    wal.create_stream(7)
    index = wal.append(7, b'hello')
    wal.sync()  # in asyncio: await wal.flush()
    print(wal.read(7, index))
"""

from __future__ import annotations

import asyncio
import contextlib
import ctypes
import functools
import logging
import os
import sys
import threading
import time
from collections.abc import Callable, Generator, Iterator
from ctypes import byref, c_size_t, c_uint32, c_uint64, c_void_p

from ._callbacks import log
from ._calls import Calls
from ._guard import Guard, Members, running_task
from ._lib import EAGAIN, ECANCELED, EFORKED, EFULL, Error, checked, declare, directory_name, lib, number
from ._loops import Loop
from ._outcome import Syncing
from ._records import Bytes

FUNCTIONS = [
    'wal_open(sppp)i',
    'wal_close(p)-',
    'wal_close_sync(pp)i',
    'wal_stream_create(pQp)i',
    'wal_stream_delete(pQp)i',
    'wal_stream_range(pQppp)i',
    'wal_stream_next(pQpp)i',
    'wal_append(pQpnpp)i',
    'wal_room(pnpp)i',
    'wal_sync(pp)i',
    'wal_flush(ppp)i',
    'wal_read(pQQpnpp)i',
    'wal_trim(pQQp)i',
    'wal_truncate(pQQp)i',
    'wal_fsck(suppp)i',
]
declare(FUNCTIONS)
_NO_WAIT, _SAY_FULL = 1, 2
_WARN_AFTER_S, _GIVE_UP_AFTER_S = 3, 30  # of a wait for a trim


class _Options(ctypes.Structure):
    _fields_ = [
        ('size', c_size_t),
        ('file_bytes', c_uint64),
        ('budget_bytes', c_uint64),
        ('linger_us', c_uint32),
        ('flags', c_uint64),
    ]


def _has_other_threads() -> bool:
    return any(
        thread is not threading.current_thread()
        and thread.is_alive()
        and thread.name not in ('chronik calls', 'chronik log')
        for thread in threading.enumerate()
    )


def _cancel_requests() -> int:
    """From Python 3.11, asyncio.run turns the first Ctrl-C into a cancel, which a call that blocks the event loop must look for."""
    return sum(getattr(task, 'cancelling', int)() for task in asyncio.all_tasks()) if running_task() else 0


def _sync_and_close(unsynced: list[Error], wal: c_void_p) -> None:
    try:
        checked(lib.chronik_wal_close_sync, wal)
    except Error as error:
        if error.code != EFORKED:
            unsynced.append(
                Error(error.code, f'the WAL is closed, but the appends since its last sync may be lost: {error}')
            )
            log(logging.ERROR, str(unsynced[0]))


class Wal(Syncing):
    """Streams of entries that one sync makes durable. One process at a time can open a directory.

    Appends wait for room. When `budget_bytes` is spent, only a trim makes room. They then wait if `wait_for_trim` is true, and else raise
    EFULL. By default they wait up to 30 s if the program has another thread. A wait logs a warning after 3 s.
    Ctrl-C and a close end the wait.
    With `no_wait`, they raise EAGAIN instead of any wait."""

    _guard: Guard | None = None  # for a constructor that fails early

    def __init__(
        self,
        directory: str | os.PathLike[str],
        file_bytes: int = 250_000_000,
        budget_bytes: int = 2**30,
        linger_us: int = 500,
        no_wait: bool = False,
        *,
        wait_for_trim: bool | None = None,
    ) -> None:
        self._no_wait, self._wait_for_trim = no_wait, wait_for_trim
        self._logs, self._calls = Members[Guard](), Calls()
        self._unsynced = []
        self._guard = self._wal = Guard(functools.partial(_sync_and_close, self._unsynced))
        try:
            options = _Options(
                ctypes.sizeof(_Options),
                number(c_uint64, file_bytes),
                number(c_uint64, budget_bytes),
                number(c_uint32, linger_us),
                _NO_WAIT if no_wait else _NO_WAIT | _SAY_FULL,
            )
            checked(
                lib.chronik_wal_open,
                os.fsencode(directory_name(directory)),
                byref(options),
                outputs=[self._wal.pointer],
            )
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        """Closes its logs, syncs, and releases the directory.

        If the sync fails, it releases the directory and raises an Error, unless `sync` or `flush` has raised EFENCED before.
        While another exception is under way, that one gets a note instead."""
        self._close_and_report(sys.exc_info()[1])

    def _release(self) -> None:
        self._close(wait=True)

    def __del__(self) -> None:
        if self._guard:
            self._close(wait=False)

    def _close(self, wait: bool) -> None:
        self._close_logs()
        self._wal.close_and_wait()
        self._close_logs()  # those that other threads have opened meanwhile
        self._calls.close(wait)

    def _close_logs(self) -> None:
        for guard in self._logs.now():
            guard.close_and_wait()

    def create_stream(self, stream: int) -> None:
        """Makes an empty stream. Its id is above 0, and can never be used again once it is deleted."""
        self._wal.checked(lib.chronik_wal_stream_create, stream)

    def delete_stream(self, stream: int) -> None:
        """Deletes a stream with all its entries."""
        self._wal.checked(lib.chronik_wal_stream_delete, stream)

    def streams(self) -> Iterator[int]:
        """The streams' ids, ascending."""
        return Loop(self._streams())

    def _streams(self) -> Generator[list[int], None, None]:
        stream = c_uint64()
        while True:
            try:
                self._wal.checked(lib.chronik_wal_stream_next, stream.value, outputs=[stream])
            except Error as error:
                if error.name == 'ENOTFOUND':
                    return
                raise
            yield [stream.value]

    def indexes(self, stream: int) -> range:
        """The indexes of the entries that the stream holds."""
        first, last = c_uint64(), c_uint64()
        self._wal.checked(lib.chronik_wal_stream_range, stream, outputs=[first, last])
        return range(first.value, last.value + 1)

    def append(self, stream: int, entry: Bytes) -> int:
        """Returns the entry's index, from 1. The entry is durable after the next sync or flush."""
        data, index = entry if type(entry) is bytes else bytes(memoryview(entry)), c_uint64()

        # The first try is cheap, since it neither waits nor explains. A refused append has no effect.
        if self._wal.use(lib.chronik_wal_append, number(c_uint64, stream), data, len(data), None, byref(index)) < 0:
            self._with_room(
                len(data), lambda: self._wal.checked(lib.chronik_wal_append, stream, data, len(data), outputs=[index])
            )
        return index.value

    def sync(self) -> None:
        """Returns when all earlier appends are durable, also those of its logs."""
        with self._noting_a_fence():
            self._wal.checked(lib.chronik_wal_sync)

    async def flush(self) -> None:
        """As `sync`."""
        with self._noting_a_fence():
            (await self._calls.run(self._wal, lib.chronik_wal_flush)).close()

    @contextlib.contextmanager
    def _noting_a_fence(self) -> Iterator[None]:
        """A fenced WAL takes nothing more. So once the program knows of the fence, the close has no loss to report."""
        try:
            yield
        except Error as error:
            if error.name == 'EFENCED':
                self._unsynced = []
            raise

    def read(self, stream: int, index: int) -> bytes:
        """An entry."""
        length = c_size_t(4096)
        while True:
            buffer = ctypes.create_string_buffer(length.value)
            self._wal.checked(lib.chronik_wal_read, stream, index, buffer, len(buffer), outputs=[length])
            if length.value <= len(buffer):
                return buffer.raw[: length.value]

    def trim(self, stream: int, first_index: int) -> None:
        """Deletes the entries before the index. They must be durable."""
        self._wal.checked(lib.chronik_wal_trim, stream, first_index)

    def truncate(self, stream: int, last_index: int) -> None:
        """Deletes the entries after the index, and returns when that is durable. The next append gets `last_index + 1`."""
        self._wal.checked(lib.chronik_wal_truncate, stream, last_index)
        self.sync()

    def _with_room(self, length: int, append: Callable[[], None]) -> None:
        """It waits outside of C, so that a close or Ctrl-C ends the wait."""
        began, cancels = time.monotonic(), None
        warn_at = began + _WARN_AFTER_S
        while True:
            try:
                return self._append_or_raise_full(length, append)
            except Error as error:
                waits = self._wait_for_trim
                if waits is None:
                    waits = _has_other_threads() and time.monotonic() < began + _GIVE_UP_AFTER_S
                if error.code != EFULL or not waits:
                    raise
            cancels = _cancel_requests() if cancels is None else cancels
            if time.monotonic() >= warn_at:
                warn_at = float('inf')
                log(
                    logging.WARNING,
                    'an append waits, because the WAL has spent its budget_bytes. Only a trim by another thread makes room. '
                    'Trim earlier, raise budget_bytes, or open the WAL with wait_for_trim=False to get EFULL',
                )
            time.sleep(0.01)
            if _cancel_requests() > cancels:
                raise asyncio.CancelledError

    def _append_or_raise_full(self, length: int, append: Callable[[], None]) -> None:
        while True:
            try:
                return append()
            except Error as error:
                if error.code != EAGAIN or self._no_wait:
                    raise
            room = self._calls.begin(self._wal, lib.chronik_wal_room, length)
            room.wait()
            if (
                (event := room.take()) and (refusal := event.error()) and refusal.code != ECANCELED
            ):  # the next try reports a close
                raise refusal
