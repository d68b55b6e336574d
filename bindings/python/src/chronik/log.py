"""A log of records without a broker (chronik/log.h).

with Wal('data') as wal, Log(wal, 7, Store('old')) as log:
    offset = log.append(b'hello')
    wal.sync()
    log.archive()  # moves it to the store
    print(log.read(offset))
"""

from __future__ import annotations

from collections.abc import Generator, Iterator
from ctypes import c_int64, c_void_p

from ._calls import ask
from ._guard import Closing, Guard
from ._lib import Error as Error  # noqa: PLC0414
from ._lib import checked, declare, lib, number
from ._loops import Loop
from ._outcome import writing
from ._records import Bytes, Given, Record, peek
from ._times import UNSET, in_ms
from .consumer import END, START
from .store import Store
from .wal import Wal

FUNCTIONS = [
    'log_open(pQpp)i',
    'log_close(p)-',
    'log_close_sync(pp)i',
    'log_append(ppnppp)i',
    'log_read(pqupp)i',
    'log_find(pqpp)i',
    'log_trim(pqp)i',
    'log_wait(pqipp)i',
    'log_store_set(ppsp)i',
    'log_archive(pqp)i',
]
declare(FUNCTIONS)


class Log(Closing):
    """The log on a stream of a WAL. The stream is made if it is missing. Offsets are numbers, START, END or since(…).

    With a store, `archive` moves old records there, under keys that begin with the prefix."""

    def __init__(self, wal: Wal, stream: int, store: Store | None = None, prefix: str = '') -> None:
        def open_log(pointer: c_void_p) -> None:
            checked(lib.chronik_log_open, pointer, stream, outputs=[self._log.pointer])
            wal._logs.add(self._log)

        self._wal, self._log = wal, Guard(lib.chronik_log_close)
        wal._wal.use(open_log)
        try:
            if store:
                store._set(self, self._log, lib.chronik_log_store_set, prefix)
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        """Does not sync. Waits end with ECANCELED."""
        self._log.close_and_wait()

    def append(self, *records: Record | Bytes, source: tuple[int, int] | None = None) -> int:
        """Appends one batch, and returns its first offset. It is durable after the WAL's next sync.

        `source` is the sender's id and the first record's number. Records that the log has from this sender are left out."""
        given, offset, sender = Given(records), c_int64(), None
        if source:
            source_id, sequence = source
            sender = (c_int64 * 2)(number(c_int64, source_id), number(c_int64, sequence))
        with writing(records, 0):
            self._wal._with_room(
                given.length + 32 * len(records),
                lambda: self._log.checked(lib.chronik_log_append, given, len(records), sender, outputs=[offset]),
            )
        return offset.value

    def read(self, offset: int = START, bytes_max: int = 2**20) -> list[Record]:
        """Durable records, at least one batch of them. The list is empty at the end."""
        with ask(self._log, lib.chronik_log_read, offset, bytes_max) as event:
            return found.records(found.count) if (found := peek(event.pointer, 0)) else list(event.records())

    def records(self, offset: int = START) -> Iterator[Record]:
        """The records from the offset up to the durable end."""
        return Loop(self._chunks(offset))

    def _chunks(self, offset: int) -> Generator[list[Record], None, None]:
        while found := self.read(offset):
            yield found
            offset = found[-1].offset + 1

    def find(self, offset: int = END) -> int:
        """Which number END, START or since(…) is now."""
        found = c_int64()
        self._log.checked(lib.chronik_log_find, offset, outputs=[found])
        return found.value

    def trim(self, offset: int) -> None:
        """The log starts at this offset from now on."""
        self._log.checked(lib.chronik_log_trim, offset)

    async def wait(self, offset: int = END, timeout_ms: int = -1, *, timeout: float | None = UNSET) -> int:
        """Returns the durable end, once it is above the offset. Raises ETIMEDOUT; -1 waits for ever. `timeout` is in seconds."""
        with await self._wal._calls.run(
            self._log, lib.chronik_log_wait, offset, in_ms(timeout, timeout_ms, -1)
        ) as event:
            return int(lib.chronik_event_a(event.pointer))

    def archive(self, offset: int = END) -> None:
        """Moves the batches before the offset to the store, and deletes trimmed segments."""
        self._log.checked(lib.chronik_log_archive, offset)
