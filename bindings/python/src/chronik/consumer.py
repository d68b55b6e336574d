"""Reads records, alone or in a group.

The library allows one poll of a consumer at a time. So all threads and tasks that read share one poll, and then the records of its
event. A poll that its reader has left goes on, and the next reader takes its records."""

from __future__ import annotations

import contextlib
import functools
import operator
import threading
import time
from collections.abc import AsyncIterator, Callable, Generator, Iterator, Mapping
from ctypes import byref, c_size_t, c_void_p, sizeof
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, TypeVar

from ._calls import Call, Event
from ._guard import CLOSED, Closing, Guard, Members
from ._lib import EBUSY, ECANCELED, EINVAL, ERECORDSTATE, ESHUTDOWN, ETXNSTATE, Error, lib, pairs
from ._loops import Loop
from ._readers import UNTIL_END as UNTIL_END  # noqa: PLC0414
from ._readers import AsyncLoop, Reader, Witnesses
from ._records import Batch, CRecord, Peeked, Record, batch_of, peek, take
from ._times import UNSET, in_ms

if TYPE_CHECKING:
    from .node import Node

T = TypeVar('T')
END, START = -1, -2  # where an offset is asked for
_FETCHED = 18
_POLL_MS_MAX = 250  # a reader with another timeout waits for the poll under way
_PEEK_MIN = 8  # fewer records cross faster one by one
_CHUNK = 256  # records that are made at a time; many more would start the garbage collector
_BATCH = 1000  # records of a Batch


def since(time_ms: int) -> int:
    """The offset of the first record of that time or later. The time is Unix time in ms."""
    if not 0 <= operator.index(time_ms) < 2**62:
        raise OverflowError(f'the time {time_ms} is not within 0 to 2**62 - 1')
    return -(2**63) + time_ms


class _Rest(Protocol):
    """What is left of a poll's event. The consumer's lock protects it."""

    def chunk(self, in_columns: bool) -> Iterator[Any] | None:
        """The next items. Threads may share the iterator without the lock. None: there are no more."""

    def settle(self) -> None:
        """Tells the library how many items the program has taken."""

    def withdraw(self) -> None:
        """Empties the iterator that the readers have. It needs no lock."""

    def end(self) -> None:
        """Gives the remaining items back to the library."""


class _Records:
    """The first record crosses alone, since many loops want no more. The others cross as a copy, which the library does not count as taken."""

    def __init__(self, consumer: Guard, event: Event, may_peek: bool) -> None:
        self._consumer, self._event, self._may_peek = consumer, event, may_peek
        self._after: int | None = None  # the offset behind the last record that has crossed alone
        self._peeked: Peeked | None = None
        self._is_lost = False  # the event has ended with a shared directory's server
        self._told = 0  # the peeked records that the library counts as taken
        self._out: tuple[Iterator[Record], int] = (
            iter(()),
            0,
        )  # the readers' iterator, and the number of records up to its end

    def chunk(self, in_columns: bool) -> Iterator[Record | Batch] | None:
        if self._is_lost:
            return None
        current, handed = self._out
        if self._may_peek and self._after is not None:
            self._event.use(self._peek, self._after)
        if not in_columns:
            return self._records()
        if self._peeked and not operator.length_hint(current):
            batch = self._peeked.batch(_BATCH)
            self._out = current, handed + (len(batch.values) if batch else 0)
        else:
            records = list(self._records() or ())
            batch = batch_of(records) if records else None
            if self._peeked and not batch:  # other threads have just taken them
                return iter(())
        return iter((batch,)) if batch else None

    def _records(self) -> Iterator[Record] | None:
        current, handed = self._out
        if operator.length_hint(current):
            return current
        if self._peeked:
            records = self._peeked.records(_CHUNK)
            self._out = iter(records), handed + len(records)
            return self._out[0] if records else None
        if not (record := self._event.use(take)):
            return None
        self._after = record.offset + 1
        return iter((record,))

    def settle(self) -> None:
        current, handed = self._out
        taken = handed - operator.length_hint(current)
        if taken > self._told:
            self._event.use(self._tell, taken)
        if self._is_lost:  # the partition may be another member's
            self.end()

    def withdraw(self) -> None:
        list(self._out[0])

    def end(self) -> None:
        current, handed = self._out
        self._out = iter(()), 0
        with self._event:
            taken = handed - len(list(current))  # one step, so that no other thread takes a record in between
            if taken > self._told and not self._event.closed:
                self._event.use(self._tell, taken)

    def _peek(self, event: c_void_p, offset: int) -> None:
        self._may_peek = False
        if lib.chronik_event_next_offset(event) - offset >= _PEEK_MIN:
            self._peeked = peek(event, offset)

    def _tell(self, event: c_void_p, taken: int) -> None:
        assert self._peeked
        untold, self._told = taken - self._told, taken
        if taken == self._peeked.count:
            self._is_lost = not lib.chronik_event_data(event, 0, byref(c_size_t()))  # takes all
        else:
            record = byref(CRecord(sizeof(CRecord)))
            self._is_lost = not all(lib.chronik_event_record(event, record) for _ in range(untold))

        if self._is_lost:  # the next server would repeat them
            self._consumer.checked(lib.chronik_consumer_seek, *self._peeked.place_after(taken))


class _Poll(NamedTuple):
    call: Call
    serial: int
    timeout_ms: int


def _free(events: Members[Event], consumer: c_void_p) -> None:
    """A worker gives the jobs of its events back, so it ends before them."""
    lib.chronik_consumer_free(consumer)
    for event in events.now():
        event.close()


class Consumer(Closing):
    """Reads partitions, alone or with the other members of its group, in this process or on the network. `Node.consumer` makes one.

    `for` and `async for` give records until the consumer or its node is closed. Threads and tasks may share a consumer, and each
    record then goes to one of them. Nothing is committed by itself.

    A close makes a loop with UNTIL_END raise ESHUTDOWN. An async iterator goes on after a cancel. A plain iterator that
    has raised an exception, such as KeyboardInterrupt, raises RuntimeError from then on: begin a new loop."""

    def __init__(self, node: Node, group: str | None, settings: Mapping[str, object]) -> None:
        self._node, self._events = node, Members[Event]()
        self._consumer = Guard(functools.partial(_free, self._events))
        self._release_jobs: Callable[[], None] | None = None  # a Worker's consumer has it
        self._in_transaction = self._has_topics = False
        self._group, self._witnesses = group, Witnesses()
        self._turn_ends = 0.0  # when an async loop next lets other tasks run
        self._may_peek = True  # a transaction must learn of each record when the program takes it
        self._lock = threading.RLock()  # for the rest of the members
        self._depth = 0  # above 1, a finalizer or a signal handler has interrupted the lock's holder
        self._rest: _Rest | None = None
        self._poll: _Poll | None = None
        self._serial = 0  # of the last poll that has begun
        self._void = self._empty = self._end = (
            0  # the serials of the last poll that is void, without records, and at the end
        )
        self._wanted_timeout: int | None = None  # for the next poll, whoever begins it
        self._is_interrupted = False  # until a loop has ended for it
        self._has_end = False  # the library remembers the end of a loop with UNTIL_END until that is reached
        node._make(self, self._consumer, lib.chronik_consumer_new, group, pairs(settings))

    def close(self) -> None:
        """Leaves the group, without a commit. Loops over its records end, but one with UNTIL_END raises ESHUTDOWN."""
        self._consumer.close()
        self._witnesses.add_caller()
        if rest := self._rest:
            rest.withdraw()
        self._rest = self._poll = None

    def subscribe(self, topic: str, partition: int = -1, offset: int = START) -> None:
        """Adds one partition of a topic, or all. In a group, "all" means the consumer's share of them.

        END is the end at the next read. For the end at this moment, give `node.offset(topic, partition)`."""
        self._consumer.checked(lib.chronik_consumer_subscribe, topic, partition, offset)
        self._has_topics = True

    def seek(self, offset: int, topic: str | None = None, partition: int = -1) -> None:
        """The next record and the next commit go on from this offset. Without a topic or a partition, it moves all.

        To choose where a new consumer begins, give `offset=` to `Node.consumer` or to `subscribe`."""
        self._locked(self._move, lib.chronik_consumer_seek, topic, partition, offset)

    def pause(self, topic: str | None = None, partition: int = -1) -> None:
        """Gives no records of these partitions until `resume`. Without a topic or a partition, it pauses all."""
        self._locked(self._move, lib.chronik_consumer_pause, topic, partition)

    def resume(self, topic: str | None = None, partition: int = -1) -> None:
        """Ends a pause."""
        self._consumer.checked(lib.chronik_consumer_resume, topic, partition)

    def interrupt(self) -> None:
        """Ends one loop as if its timeout had passed: the one that waits for records now, or else the next that would wait.

        Any thread may call it. The consumer stays open, so the program can still commit. It does not end a loop with UNTIL_END."""
        self._is_interrupted = True
        self._consumer.use(lib.chronik_consumer_interrupt)

    def commit(self) -> None:
        """Stores the group's offsets, up to the last record that the program has got. A loop that is left skips nothing."""
        self._settle()
        self._consumer.checked(lib.chronik_consumer_commit_sync)

    async def commit_async(self) -> None:
        """As `commit`."""
        self._settle()
        (await self._node._run(lib.chronik_consumer_commit, on=self._consumer)).close()

    def records(self, timeout_ms: int | None = None, *, timeout: float | None = UNSET) -> Iterator[Record]:
        """Gives records until none has come for so long. None: for ever. UNTIL_END: up to the end as it is now.

        `timeout` is the same time in seconds."""
        return Loop(self._chunks(Reader(self, in_ms(timeout, timeout_ms), self._open)))

    def records_async(self, timeout_ms: int | None = None, *, timeout: float | None = UNSET) -> AsyncIterator[Record]:
        """As `records`, for `async for`."""
        return AsyncLoop(Reader(self, in_ms(timeout, timeout_ms), self._open), self._leave_loop)

    def batches(self, timeout_ms: int | None = None, *, timeout: float | None = UNSET) -> Iterator[Batch]:
        """As `records`, but faster: gives up to 1,000 records at a time. A commit covers all records of the batches that the program has got."""
        return Loop(self._chunks(Reader(self, in_ms(timeout, timeout_ms), self._open, True)))

    def batches_async(self, timeout_ms: int | None = None, *, timeout: float | None = UNSET) -> AsyncIterator[Batch]:
        """As `batches`, for `async for`."""
        return AsyncLoop(Reader(self, in_ms(timeout, timeout_ms), self._open, True), self._leave_loop)

    def __iter__(self) -> Iterator[Record]:
        return self.records()

    def __aiter__(self) -> AsyncIterator[Record]:
        return self.records_async()

    def _chunks(self, reader: Reader) -> Generator[Iterator[Any], None, None]:
        try:
            while chunk := reader.next_chunk():
                yield chunk
        finally:
            self._leave_loop()

    def _open(self, event: Event) -> _Rest:
        return _Records(self._consumer, event, self._may_peek)

    def _locked(self, function: Callable[..., T], *arguments: object) -> T:
        """This is no context manager, because Ctrl-C could interrupt that with the lock taken."""
        self._consumer.check_caller()
        with self._lock:
            depth = self._depth
            try:
                self._depth = depth + 1
                return function(*arguments)
            finally:
                self._depth = depth

    def _settle(self) -> None:
        if self._in_transaction:
            raise Error(
                ETXNSTATE,
                "an abort could not undo the consumer's commit. Leave it out: the transaction stores the offsets",
            )
        if self._group is None and not self._consumer.closed and not self._consumer.is_forked():
            raise Error(EINVAL, "only a group stores offsets: make the consumer with group='name'")
        if rest := self._rest:
            self._locked(rest.settle)

    def _move(self, function: Any, *arguments: object) -> None:
        self._give_back()
        self._void = self._serial
        try:
            self._consumer.checked(function, *arguments)
        except Error as error:
            if 'not assigned' in str(error):
                raise Error(
                    error.code, f'{error}. To choose where a new consumer begins, use node.consumer(…, offset=)'
                ) from None
            raise

    def _stop_peeking(self) -> None:
        self._may_peek = False
        if not self._release_jobs:
            self._locked(self._give_back)

    def _give_back(self) -> None:
        """The next poll brings the records that the program has not got."""
        rest, self._rest = self._rest, None
        if rest:
            with contextlib.suppress(Error):  # the consumer was closed meanwhile
                rest.end()

    def _begin_loop(self, timeout_ms: int | None) -> None:
        if timeout_ms == UNTIL_END and self._has_end:
            self._give_back()
            self._wanted_timeout = 0  # any other poll makes the library forget the end of a loop that was left

    def _leave_loop(self) -> None:
        """The garbage collector calls it, so it must not wait. If the lock is taken, another reader has a use for the rest."""
        if self._consumer.is_forked() or not self._rest:
            return
        try:
            if self._lock.acquire(blocking=False) and not self._depth:
                self._give_back()
        finally:
            try:
                self._lock.release()
            except RuntimeError:  # another thread has it
                pass

    def _step(self, reader: Reader) -> Iterator[Any] | Call | None:
        """None is the end that the reader has asked for. A close raises ESHUTDOWN."""
        if self._depth > 1:
            raise RuntimeError(
                'a signal handler or a finalizer must not read from a consumer that its thread is reading'
            )
        try:
            if reader.is_new and not self._release_jobs:
                reader.is_new = False
                self._begin_loop(reader.timeout_ms)
            if (poll := self._poll) and poll.call.done:
                self._take(poll, reader.open_event)
            if (rest := self._rest) and not self._consumer.closed and (chunk := rest.chunk(reader.in_columns)):
                return chunk
            self._give_back()
            if self._consumer.closed:
                raise Error(ESHUTDOWN, CLOSED)
            return self._next_poll(reader.timeout_ms, reader.before, reader.deadline)
        except Error as error:
            self._give_back()
            if error.code in (ESHUTDOWN, ECANCELED):
                raise Error(ESHUTDOWN, f'the loop cannot reach its end: {error}') from None
            if error.code == EINVAL and not self._has_topics:
                raise Error(
                    EINVAL,
                    "there is no topic to read: name one, as in node.consumer('topic') or Worker(node, 'group', 'topic')",
                ) from None
            if error.code != EBUSY:
                raise
        except BaseException:
            self._give_back()
            raise
        time.sleep(0.001)  # Ctrl-C has come just as a poll began, and that poll must end first
        return iter(())

    def _next_poll(self, timeout_ms: int | None, before: int, deadline: float) -> Call | None:
        left_ms = (deadline - time.monotonic()) * 1000
        if timeout_ms is not None and (
            self._end > before if timeout_ms == UNTIL_END else self._empty > before and left_ms <= 0
        ):
            return None
        if self._is_interrupted and timeout_ms != UNTIL_END and self._empty > before:
            self._is_interrupted = False
            return None
        if poll := self._poll:
            if timeout_ms == UNTIL_END and poll.timeout_ms != UNTIL_END and self._wanted_timeout is None:
                self._wanted_timeout = UNTIL_END
            return poll.call
        if self._wanted_timeout is not None:
            timeout_ms, self._wanted_timeout = self._wanted_timeout, None
            if timeout_ms == 0:  # its records come again, once the new end is found
                self._void = self._serial + 1
        elif timeout_ms is None or timeout_ms > 0:
            timeout_ms = _POLL_MS_MAX if timeout_ms is None else max(1, min(_POLL_MS_MAX, int(left_ms) + 1))
        self._serial, self._has_end = self._serial + 1, timeout_ms == UNTIL_END
        call = self._node._calls.begin(self._consumer, lib.chronik_consumer_poll, timeout_ms)
        self._poll = _Poll(call, self._serial, timeout_ms)
        return call

    def _goes_on_after(self, error: Error) -> bool:
        """A commit reports a lost lock. A shared directory's next server knows no members, and the next poll joins again."""
        return error.code == ERECORDSTATE or (error.name == 'EUNKNOWNMEMBER' and self._node._is_shared)

    def _take(self, poll: _Poll, open_event: Callable[[Event], _Rest]) -> None:
        self._poll = None
        if not (event := poll.call.take()):
            return
        error = event.error()
        if (
            poll.serial <= self._void
            or (error and self._goes_on_after(error))
            or lib.chronik_event_type(event.check().pointer) != _FETCHED
        ):
            event.close()
        elif lib.chronik_event_topic(event.pointer):
            self._events.add(event)
            self._rest = open_event(event)
        else:
            event.close()
            self._empty, self._has_end = poll.serial, False
            if poll.timeout_ms == UNTIL_END:
                self._end = poll.serial
