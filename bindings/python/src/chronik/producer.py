"""Each record exactly once (chronik/producer.h).

    with chronik.Node('data') as node, Producer(node, 'outbox') as producer:
        for row in range(producer.start() + 1, len(rows)):
            with producer.transaction(position=row):
                producer.send('orders', rows[row])

With `Producer(node, 'copier', consumer)`, each commit includes the consumer's offsets, and an abort moves the consumer back.
"""

from __future__ import annotations

import contextlib
import threading
from ctypes import c_int64, c_void_p
from typing import Any

from ._calls import ROOM_CALLS, ROOM_RECORDS
from ._guard import Closing, Guard
from ._lib import ECONFLICT, ESHUTDOWN, ETXNSTATE, Error, declare, lib, pairs
from ._outcome import writing
from ._records import Bytes, Given, Record
from .consumer import Consumer
from .node import Node

NO_POSITION, DELETE_POSITION = -1, -2

FUNCTIONS = [
    'produce_at(psiqpnpp)i',
    'produce_at_sync(psiqpnpp)i',
    'producer_new(pspppp)i',
    'producer_free(p)-',
    'producer_start(ppp)i',
    'producer_start_sync(ppp)i',
    'producer_send(psipnpp)i',
    'producer_send_sync(psipnpp)i',
    'producer_commit(pqpp)i',
    'producer_commit_sync(pqp)i',
    'producer_abort(ppp)i',
    'producer_abort_sync(pp)i',
]
declare(FUNCTIONS)


class ConflictError(Error):
    """The partition ends at `end`, which is not the expected offset."""

    def __init__(self, text: str, end: int) -> None:
        super().__init__(ECONFLICT, text)
        self.end: int = end


def produce_at(node: Node, topic: str, partition: int, expected: int, *records: Record | Bytes) -> int:
    """Appends only if the first record gets the offset `expected`, so it may be repeated. Returns the new end, or raises ConflictError."""
    end = c_int64()
    try:
        with writing(records, partition):
            node._node.checked(
                lib.chronik_produce_at_sync, topic, partition, expected, Given(records), len(records), outputs=[end]
            )
    except Error as error:
        if error.code == ECONFLICT:
            raise ConflictError(str(error), end.value) from None
        raise
    return end.value


class Producer(Closing):
    """Writes in transactions. The id names the task across restarts. chronik_producer.h(3) has the settings and the errors."""

    def __init__(self, node: Node, transactional_id: str, consumer: Consumer | None = None, **settings: object) -> None:
        def make(of_consumer: c_void_p | None) -> None:
            node._make(self, self._producer, lib.chronik_producer_new, transactional_id, of_consumer, pairs(settings))

        self._node, self._consumer, self._producer = node, consumer, Guard(lib.chronik_producer_free)
        self._in_block = threading.Lock()
        if not consumer:
            make(None)
        elif consumer._consumer.closed:
            raise Error(ESHUTDOWN, 'the consumer is closed')
        else:
            consumer._stop_peeking()
            consumer._consumer.use(make)

    def close(self) -> None:
        """Aborts an open transaction, after the calls under way."""
        self._producer.close()

    def start(self) -> int:
        """Comes first, and fences earlier producers with this id. Returns the last committed position, or NO_POSITION."""
        position = c_int64()
        self._producer.checked(lib.chronik_producer_start_sync, outputs=[position])
        return position.value

    def send(self, topic: str, *records: Record | Bytes, partition: int = -1) -> int:
        """As Node.produce, within the transaction. The first send begins it."""
        offset = c_int64()
        with writing(records, partition):
            self._producer.checked(
                lib.chronik_producer_send_sync, topic, partition, Given(records), len(records), outputs=[offset]
            )
        return offset.value

    def commit(self, position: int = NO_POSITION) -> None:
        """Commits the sends, with a number of the program's own. After ETXNABORTABLE, abort. After ETIMEDOUT, commit again or start."""
        self._producer.checked(lib.chronik_producer_commit_sync, position)

    def abort(self) -> None:
        """Discards the sends, and moves the consumer back."""
        self._producer.checked(lib.chronik_producer_abort_sync)

    def transaction(self, position: int = NO_POSITION) -> _Transaction:
        """For `with` and `async with`. Commits at the end of the block. After an exception it aborts if it can, and passes the exception on.
        Within the block, another such block and the consumer's own commit raise ETXNSTATE."""
        return _Transaction(self, position)

    async def start_async(self) -> int:
        """As `start`."""
        return await self._await(lib.chronik_producer_start)

    async def send_async(self, topic: str, *records: Record | Bytes, partition: int = -1) -> int:
        """As `send`."""
        with writing(records, partition):
            return await self._await(
                lib.chronik_producer_send, topic, partition, Given(records), len(records), room=ROOM_RECORDS
            )

    async def commit_async(self, position: int = NO_POSITION) -> None:
        """As `commit`. It includes the sends that this event loop has begun, also those that wait for room."""
        await self._await(lib.chronik_producer_commit, position)

    async def abort_async(self) -> None:
        """As `abort`."""
        await self._await(lib.chronik_producer_abort)

    async def _await(self, function: Any, *arguments: object, room: int = ROOM_CALLS) -> int:
        with await self._node._run(function, *arguments, on=self._producer, room=room) as event:
            return int(lib.chronik_event_a(event.pointer))


class _Transaction(contextlib.ContextDecorator):
    """The block of a transaction. The error of an abort is dropped, since the producer's next call reports its state."""

    def __init__(self, producer: Producer, position: int) -> None:
        self._producer, self._position = producer, position

    def __enter__(self) -> None:
        if not self._producer._in_block.acquire(blocking=False):
            raise Error(
                ETXNSTATE, 'a producer has one transaction at a time. Send within the open one, or use another producer'
            )
        if self._producer._consumer:
            self._producer._consumer._in_transaction = True

    def __exit__(self, kind: object, *_: object) -> None:
        committed = False
        try:
            if not kind:
                self._producer.commit(self._position)
                committed = True
        finally:
            with contextlib.closing(self), contextlib.suppress(Error):
                if not committed:
                    self._producer.abort()

    async def __aenter__(self) -> None:
        self.__enter__()

    async def __aexit__(self, kind: object, *_: object) -> None:
        committed = False
        try:
            if not kind:
                await self._producer.commit_async(self._position)
                committed = True
        finally:
            with contextlib.closing(self), contextlib.suppress(Error):
                if not committed:
                    await self._producer.abort_async()

    def close(self) -> None:
        """Lets the next block begin."""
        if self._producer._consumer:
            self._producer._consumer._in_transaction = False
        self._producer._in_block.release()
