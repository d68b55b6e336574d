"""A broker in the process: topics, records and groups."""

from __future__ import annotations

import contextlib
import ctypes
import functools
import os
import sys
import threading
from collections.abc import Callable, Mapping
from ctypes import byref, c_int16, c_int32, c_int64, c_size_t, c_void_p
from typing import TYPE_CHECKING, Any, NamedTuple

from ._calls import ROOM_CALLS, ROOM_RECORDS, Calls, Event, ask
from ._guard import Closing, Guard, Members
from ._lib import ETIMEDOUT, Error, Failure, check, checked, config, decode, directory_name, lib, number, pairs, text
from ._node_events import NodeEvent, NodeEvents
from ._outcome import Syncing, writing
from ._records import Bytes, Given, Record
from ._times import UNSET, in_ms
from .consumer import END, START, Consumer

if TYPE_CHECKING:
    from ._loops import Loop
    from .admin import Admin, Found
    from .jobs import Worker
    from .producer import Producer
    from .queue import Queue
    from .sql import Rows
    from .store import Store

_STEP_MS = 100  # of a wait in C, so that Ctrl-C works


class Partition(NamedTuple):
    """A partition with the offsets of its oldest record (`start`) and after its newest (`end`).

    `offset` is the one that a group has committed, and `time_ms` is the newest record's. -1 means none, or not known."""

    topic: str
    partition: int
    offset: int
    start: int
    end: int
    time_ms: int


class _TopicOptions(ctypes.Structure):
    _fields_ = [
        ('size', c_size_t),
        ('partitions', c_int32),
        ('replication', c_int16),
        ('timeout_ms', c_int32),
        ('settings', c_void_p),
    ]


def _partitions(event: Event) -> list[Partition]:
    rows, p = [], event.pointer
    while lib.chronik_event_next_partition(p):
        rows.append(
            Partition(
                decode(lib.chronik_event_topic(p)),
                lib.chronik_event_partition(p),
                lib.chronik_event_offset(p),
                lib.chronik_event_start_offset(p),
                lib.chronik_event_end_offset(p),
                lib.chronik_event_time_ms(p),
            )
        )
    return rows


def _is_shared(options: c_void_p) -> bool:
    """Whether the broker runs in another process."""
    return decode(lib.chronik_config_get(options, b'shared')).strip().lower() in ('true', 'attach')


def _turn_listeners_off(options: c_void_p) -> None:
    for name in b'kafka.enable', b'http.enable':
        if lib.chronik_config_origin(options, name) == b'default':
            checked(lib.chronik_config_set, options, name, 'false')


def _is_failing() -> bool:
    """Whether an exception is under way, or has ended the program. KeyboardInterrupt, SystemExit and CancelledError do not count."""
    ended_by = getattr(sys, 'last_value', None) if not threading.main_thread().is_alive() else None
    return isinstance(sys.exc_info()[1] or ended_by, Exception)


def _close_node(unsynced: list[Error], node: c_void_p) -> None:
    """The node has logged any failure."""
    try:
        checked(lib.chronik_node_close, node)
    except Error as error:
        if error.name != 'EFORKED':
            unsynced.append(error)


# The nodes whose store calls Python. The reference is strong, because a collection within a callback would close a node on its own thread.
_with_backends: dict[int, Node] = {}


class Node(Syncing):
    """A broker with a data directory of its own, which is made if it is missing.

    One process at a time can open a directory, unless all say `shared=True`: see chronik-shared(7). A shared node also works in a
    forked child.

    The keywords are the options of chronik.toml(5), with `_` for `.`. The node opens no port, unless `kafka_enable` or `http_enable`
    is true. Then it listens on loopback; to admit other machines, see chronik-security(7).
    `store` takes the old records. A thread of the node calls `on_event` with each NodeEvent, and sends the log to the logger
    `chronik`. The constructor returns when the node is ready, so a node of a cluster waits for a majority, unless `wait_ready` is false."""

    _guard: Guard | None = None  # for a constructor that fails early

    def __init__(
        self,
        data_dir: str | os.PathLike[str],
        store: Store | None = None,
        *,
        on_event: Callable[[NodeEvent], object] | None = None,
        wait_ready: bool = True,
        **options: object,
    ) -> None:
        self._children = Members[Closing]()
        self._events = NodeEvents(on_event)
        self._first_calls, self._is_shared = Calls(), False
        self._unsynced = []
        self._guard = self._node = Guard(functools.partial(_close_node, self._unsynced))
        try:
            self._start(store, {'data.dir': directory_name(data_dir)}, options)
            if wait_ready:
                self.wait_ready()
        except BaseException:
            self._free()
            raise

    def _start(self, store: Store | None, *sources: Mapping[str, object]) -> None:
        with config(*sources) as made:
            self._is_shared = self._node.outlives_fork = _is_shared(made)
            if not self._is_shared:  # a server has this default itself, and keeps a port that another program has named
                _turn_listeners_off(made)
            checked(lib.chronik_node_new, made, self._events.queue.pointer, outputs=[self._node.pointer])
        if store:
            store._give_to(self)
        self._node.checked(lib.chronik_node_start)
        self._events.thread.start()

    @property
    def _calls(self) -> Calls:
        return self._first_calls.here() if self._is_shared else self._first_calls

    def wait_ready(self) -> None:
        """Returns when the node serves. Only a node with `wait_ready=False` needs this call."""
        failure = Failure()
        while (code := self._node.use(lib.chronik_node_wait_ready, _STEP_MS, byref(failure))) == ETIMEDOUT:
            failure = Failure()
        check(code, failure)

    def close(self) -> None:
        """Syncs everything, closes all that was made of the node, and releases the directory.

        Loops over records and jobs end, but one with UNTIL_END raises ESHUTDOWN, as do calls that cannot finish. Unanswered jobs lose no
        attempt, unless an exception is under way. Every write that has returned is on the disk.
        In a cluster without a majority, closing can take the whole of `shutdown.timeout.ms`.

        With an object store it makes a last backup, and raises ESTORAGE if that fails. It also raises if the disk has failed.
        While another exception is under way, that one gets a note instead."""
        self._close_and_report(sys.exc_info()[1])

    def _release(self) -> None:
        failing = _is_failing()
        if not self._node.is_forked():
            self._node.check_caller()
        for child in self._children.now() if failing else ():
            if isinstance(child, Consumer) and child._release_jobs:
                child._release_jobs()
        self._close(failing)

    def __del__(self) -> None:
        if self._guard and not self._guard.closed:
            self._close(True, wait=False)

    def _close(self, failing: bool, wait: bool = True) -> None:
        """Each step may be repeated, so threads may close at once, and a close that Ctrl-C has interrupted may be called again."""
        for child in self._children.now():
            if failing or not (isinstance(child, Consumer) and child._release_jobs):  # the stop excuses a worker's jobs
                child.close()
        if not self._node.is_forked():
            self._stop()
        self._free(wait)

    def _stop(self) -> None:
        with contextlib.suppress(Error):  # the handle is closed
            self._node.use(lib.chronik_node_stop, -1)
            self._close_children()
            while self._node.use(lib.chronik_node_wait_stopped, _STEP_MS) == ETIMEDOUT:
                pass

    def _close_children(self) -> None:
        for child in self._children.now():
            child.close()

    def _free(self, wait: bool = True) -> None:
        self._node.close_and_wait()
        self._close_children()  # those that other threads have made meanwhile
        self._first_calls.close(wait)
        self._events.close(wait)
        _with_backends.pop(id(self), None)

    @property
    def fenced(self) -> Error | None:
        """Why the node takes no writes until it is opened again, or None."""
        return self._events.fenced

    def address(self, listener: str = 'kafka') -> str | None:
        """Where 'kafka', 'http' or 'metrics' listens, such as '127.0.0.1:9092'. None: it does not listen."""
        return decode(self._node.use(lib.chronik_node_address, text(listener))) or None

    def produce(self, topic: str, *records: Record | Bytes, partition: int = -1) -> int:
        """Appends the records, and returns the first one's offset once all are synced.

        Without a partition, each record goes to that of its key, and a missing topic is made. With one, the topic must exist.
        Each partition gets all of its records or none. Many records in
        one call are much faster than many calls, but those for one partition must fit the topic's `max_message_bytes`, by default about
        1 MB. After an exception, `may_have_happened` says whether a repeat could double them."""
        offset = c_int64()
        with writing(records, partition):
            self._node.checked(
                lib.chronik_produce_sync, topic, partition, Given(records), len(records), outputs=[offset]
            )
        return offset.value

    async def produce_async(self, topic: str, *records: Record | Bytes, partition: int = -1) -> int:
        """As `produce`. The calls of one event loop that name the same partition keep their order."""
        with (
            writing(records, partition),
            await self._run(
                lib.chronik_produce, topic, partition, Given(records), len(records), room=ROOM_RECORDS
            ) as event,
        ):
            return int(lib.chronik_event_offset(event.pointer))

    def flush(self, link: str, timeout_ms: int | None = 30000, *, timeout: float | None = UNSET) -> None:
        """Waits until the link's target has committed all records that were acknowledged before. A timeout of None or -1 is no limit.
        `timeout` is in seconds.

        After ETIMEDOUT the records stay on the disk, and the link goes on; the text says why it waits. EOFFSETRANGE reports, once, that
        records were dropped or skipped. An interrupted flush goes on until its timeout, and may take that report."""
        timeout_ms = in_ms(timeout, timeout_ms, 30000)
        call = self._calls.begin(self._node, lib.chronik_link_flush, link, -1 if timeout_ms is None else timeout_ms)
        call.wait()
        call.result().close()

    async def flush_async(self, link: str, timeout_ms: int | None = 30000, *, timeout: float | None = UNSET) -> None:
        """As `flush`."""
        timeout_ms = in_ms(timeout, timeout_ms, 30000)
        (await self._run(lib.chronik_link_flush, link, -1 if timeout_ms is None else timeout_ms)).close()

    def consumer(self, *topics: str, group: str | None = None, offset: int = START, **settings: object) -> Consumer:
        """A consumer of all partitions of the topics, or of its share in a group. It begins at `offset`, unless the group has committed one.

        END is the end at the first read, so it skips the records that come before that; see `Consumer.subscribe`.
        The settings are those of chronik_consumer_new, such as `max_poll_records` and `isolation_level`."""
        consumer = Consumer(self, group, settings)
        for topic in topics:
            consumer.subscribe(topic, offset=offset)
        return consumer

    def queue(self, name: str, **settings: object) -> Queue:
        """A job queue with safe defaults, which is created if it is missing. The settings are those of its Workers."""
        from .queue import Queue  # it imports this module

        return Queue(self, name, **settings)

    def worker(self, group: str, *topics: str, offset: int = START, **settings: object) -> Worker:
        """A `Worker`, which takes single jobs from the topics."""
        from .jobs import Worker

        return Worker(self, group, *topics, offset=offset, **settings)

    def producer(self, transactional_id: str, consumer: Consumer | None = None, **settings: object) -> Producer:
        """A `Producer`, which writes in transactions."""
        from .producer import Producer

        return Producer(self, transactional_id, consumer, **settings)

    def admin(self) -> Admin:
        """An `Admin`, for deleted topics, users, ACLs, the cluster's nodes and the HTTP API."""
        from .admin import Admin

        return Admin(self)

    def search(self, query: str | Mapping[str, Any], *topics: str, partial: bool = False) -> Found:
        """Searches the topics, or all, as `Admin.search` does."""
        return self.admin().search(query, *topics, partial=partial)

    async def search_async(self, query: str | Mapping[str, Any], *topics: str, partial: bool = False) -> Found:
        """As `search`."""
        return await self.admin().search_async(query, *topics, partial=partial)

    def sql(self, statement: str, *params: float | str | Bytes | None, timeout: float | None = 30) -> Rows:
        """Runs one statement, as `chronik.sql.sql` does."""
        from .sql import sql

        return sql(self, statement, *params, timeout=timeout)

    async def sql_async(self, statement: str, *params: float | str | Bytes | None, timeout: float | None = 30) -> Rows:
        """As `sql`."""
        from .sql import sql_async

        return await sql_async(self, statement, *params, timeout=timeout)

    def sql_parts(self, statement: str, *params: float | str | Bytes | None, timeout: float | None = 600) -> Loop[Rows]:
        """Gives the rows of a SELECT in parts, as `chronik.sql.sql_parts` does."""
        from .sql import sql_parts

        return sql_parts(self, statement, *params, timeout=timeout)

    def backup(self, path: str | os.PathLike[str]) -> None:
        """Copies the data into a new directory, while the node goes on. `Node(path)` then has all that was acknowledged before the call.

        The directory is whole or missing. An existing path raises EEXIST; a cluster or an object store raises EUNSUPPORTED.
        chronik_admin.h(3) has the other errors. After Ctrl-C, the backup goes on until the node is closed."""
        if event := self._calls.run_interruptibly(self._node, lib.chronik_node_backup, os.fsencode(path)):
            event.close()
        else:
            self._node.checked(lib.chronik_node_backup_sync, os.fsencode(path))

    async def backup_async(self, path: str | os.PathLike[str]) -> None:
        """As `backup`."""
        (await self._run(lib.chronik_node_backup, os.fsencode(path))).close()

    def offset(self, topic: str, partition: int, offset: int = END) -> int:
        """Which number END, START or since(…) is now."""
        found = c_int64()
        self._node.checked(lib.chronik_offset_find_sync, topic, partition, offset, outputs=[found])
        return found.value

    def create_topic(
        self, topic: str, partitions: int = -1, *, replication: int = -1, exist_ok: bool = False, **settings: object
    ) -> None:
        """Makes a topic. -1 means the node's default. The settings are Kafka's: `retention_ms=-1` keeps the records for ever.

        With `exist_ok`, an existing topic is no error. It keeps its own partitions and settings."""
        try:
            self._topic(lib.chronik_topic_create_sync, topic, partitions, replication, settings)
        except Error as error:
            if not exist_ok or error.name != 'ETOPICEXISTS':
                raise

    def alter_topic(self, topic: str, partitions: int = -1, **settings: object) -> None:
        """Adds partitions, and changes settings. The value 'default' takes a setting back."""
        self._topic(lib.chronik_topic_alter_sync, topic, partitions, -1, settings)

    def delete_topic(self, topic: str) -> None:
        """Deletes a topic with all its records."""
        self._node.checked(lib.chronik_topic_delete_sync, topic)

    def partitions(self, topic: str | None = None, partial: bool = False) -> list[Partition]:
        """The partitions of a topic, or of all. A leader that does not answer is an Error; with `partial`, its start and end are -1."""
        with ask(self._node, lib.chronik_topic_describe_sync, topic) as event:
            return _partitions(event if partial else event.whole())

    def settings(self, topic: str) -> dict[str, str]:
        """The settings that are in force for a topic."""
        with ask(self._node, lib.chronik_topic_describe_sync, topic) as event:
            return event.values()

    def groups(self, partial: bool = False) -> dict[str, str]:
        """The groups' names and states. A coordinator that does not answer is an Error; with `partial`, its groups are left out."""
        with ask(self._node, lib.chronik_group_describe_sync, None) as event:
            return (event if partial else event.whole()).values()

    def group(self, group: str, partial: bool = False) -> list[Partition]:
        """The partitions for which the group has committed an offset. `partial` is as for `partitions`."""
        with ask(self._node, lib.chronik_group_describe_sync, group) as event:
            return _partitions(event if partial else event.whole())

    def stats(self) -> dict[str, str]:
        """The figures of chronik_metrics(7)."""
        with ask(self._node, lib.chronik_stats_sync) as event:
            return event.values()

    def _handle(self) -> c_void_p:
        """For calls through `lib`. The caller must keep the node open meanwhile."""
        return self._node.use(lambda pointer: c_void_p(pointer.value))

    def _make(self, child: Closing, guard: Guard, function: Any, *arguments: object) -> None:
        """Makes a child's handle. The node knows the child before its own handle can be freed."""

        def make(node: c_void_p) -> None:
            checked(function, node, *arguments, outputs=[guard.pointer])
            self._children.add(child)

        guard.barred = self._node.barred
        self._node.use(make)

    def _ask_long(self, name: str, *arguments: object, on: Guard | None = None) -> Event:
        """Makes the call chronik_NAME, which may take long, on the node or on a child's handle."""
        guard = on or self._node
        event = self._calls.run_interruptibly(guard, getattr(lib, f'chronik_{name}'), *arguments)
        return event or ask(guard, getattr(lib, f'chronik_{name}_sync'), *arguments)

    async def _run(self, function: Any, *arguments: object, on: Guard | None = None, room: int = ROOM_CALLS) -> Event:
        """Makes a call of the node, or of a child's handle."""
        return await self._calls.run(on or self._node, function, *arguments, node=self._node, room=room)

    def _topic(
        self, function: Any, topic: str, partitions: int, replication: int, settings: Mapping[str, object]
    ) -> None:
        given = pairs(settings)
        options = _TopicOptions(
            ctypes.sizeof(_TopicOptions),
            number(c_int32, partitions),
            number(c_int16, replication),
            30000,
            ctypes.addressof(given),
        )
        self._node.checked(function, topic, byref(options))
