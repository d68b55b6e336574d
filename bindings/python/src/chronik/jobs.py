"""A durable job queue (chronik/jobs.h).

    retries = dict(share_redelivery_delay_ms=10000, errors_deadletterqueue_topic_name='dlq.mails',
                   errors_deadletterqueue_copy_record_enable=True)
    with chronik.Node('data') as node, node.worker('workers', 'mails', **retries) as worker:
        for job in worker:  # or: async for
            sent = send(job.record.value)
            try:
                if sent:
                    job.accept()
                else:
                    job.release()
            except chronik.Error as error:  # ERECORDSTATE: the job has outlasted its lock, and may come again
                print(error)

Without the delay, a short outage uses up a job's five attempts. The job then becomes a dead letter, by default in the topic
dlq.GROUP. A retention that you set also deletes unfinished jobs.
`Node.queue` has safe defaults for all of this.

Threads or tasks may share a worker, and jobs may go to other threads. A job that gets no answer is released when the program has
dropped all jobs of its poll, and goes on. If the worker is closed first, the attempt is excused, 15 times for a job.
Closing the worker or its node costs the jobs in hand no attempt, also after Ctrl-C or sys.exit.
While an Exception is under way it does cost one, so that a job which ends the program cannot do so for ever.
"""

from __future__ import annotations

import atexit
import contextlib
import functools
import logging
import traceback
import weakref
from collections.abc import AsyncIterator, Iterator
from ctypes import c_void_p
from typing import Any, Protocol, TypeVar

from ._callbacks import log
from ._calls import ROOM_RECORDS, Event
from ._guard import Closing, Guard, Members
from ._lib import ERECORDSTATE, Error, declare, lib
from ._outcome import writing
from ._readers import AsyncLoop, Reader
from ._records import Bytes, Given, Record, take
from ._times import UNSET, in_ms
from .consumer import START, Consumer
from .node import Node, _is_failing

FUNCTIONS = [
    'event_deliveries(p)i',
    'consumer_ack(ppqiqp)i',
    'consumer_explain(ppqsp)i',
    'consumer_pass_on(ppqspnpp)i',
    'consumer_pass_on_sync(ppqspnp)i',
]
declare(FUNCTIONS)
_ACCEPT, _RELEASE, _REJECT, _RENEW, _RETURN = 1, 2, 3, 4, 5
_JobT = TypeVar('_JobT', bound='Job')

_SUMMARY_CHARS = 300


def _for_c(reason: str) -> bytes:
    """No character of a reason may keep a job from its answer."""
    return reason.replace('\0', '\\0').encode(errors='backslashreplace')


def _reason_of(error: BaseException) -> str:
    """The exception comes before its traceback, since lists show only a reason's first line."""
    try:
        summary = next(line for line in traceback.format_exception_only(error) if not line.startswith(' '))
        return summary.partition('\n')[0][:_SUMMARY_CHARS] + '\n' + ''.join(traceback.format_exception(error))
    except Exception:  # noqa: BLE001 - formatting runs the exception's own code, such as its __getattr__
        return type(error).__name__


class _Holder(Protocol):
    """The consumer that has a job's lock."""

    _node: Node
    _consumer: Guard


class _Polled(Protocol):
    """The event that has brought a job."""

    pointer: c_void_p


class Job:
    """A `record` that is locked for this worker. `deliveries` is 1 at its first attempt.

    An answer raises ERECORDSTATE if the job has one already, or if its lock has expired. The worker can go on.

    `with job:` accepts the job at the block's end, unless it has an answer. An Exception releases it, and is passed on. Ctrl-C and
    a cancel give it back without costing an attempt. A lost lock is only logged there, and the job may come again.

    If a release or a rejection gives the job up, its dead letter has the `reason`, or the Exception with its traceback."""

    def __init__(self, member: _Holder, event: _Polled, record: Record, deliveries: int) -> None:
        self._member, self._event = member, event
        self.record: Record = record
        self.deliveries: int = deliveries
        self._is_answered = False

    def __enter__(self: _JobT) -> _JobT:
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if self._is_answered:
            return
        if error is None:
            self._accept_unless_lost()
            return

        if isinstance(error, Exception):
            self._explain(_reason_of(error))
        with contextlib.suppress(Error):  # the lock has expired, so the job comes again anyway
            self._ack(_RELEASE if isinstance(error, Exception) else _RETURN)

    def accept(self) -> None:
        """The job is done."""
        self._ack(_ACCEPT)

    def release(self, delay_ms: int = -1, *, delay: float | None = UNSET, reason: object = '') -> None:
        """This attempt has failed. The job comes again after the delay; -1 means the group's. `delay` is in seconds."""
        self._explain(str(reason))
        self._ack(_RELEASE, in_ms(delay, delay_ms, -1))

    def reject(self, *, reason: object = '') -> None:
        """The job goes to the dead letters, if the group has such a topic."""
        self._explain(str(reason))
        self._ack(_REJECT)

    def renew(self) -> None:
        """The lock's time begins anew."""
        self._ack(_RENEW)

    def pass_on(self, topic: str, *records: Record | Bytes) -> None:
        """Produces the job's output, and then accepts the job. A crash may double the output, and never loses it."""
        with writing(records, may_be_empty=True):
            self._call(lib.chronik_consumer_pass_on_sync, topic, Given(records), len(records))
        self._is_answered = True

    async def pass_on_async(self, topic: str, *records: Record | Bytes) -> None:
        """As `pass_on`."""
        arguments = self._event.pointer, self.record.offset, topic, Given(records), len(records)
        with writing(records, may_be_empty=True):
            (
                await self._member._node._run(
                    lib.chronik_consumer_pass_on, *arguments, on=self._member._consumer, room=ROOM_RECORDS
                )
            ).close()
        self._is_answered = True

    def _accept_unless_lost(self) -> None:
        try:
            self.accept()
        except Error as error:
            if error.code != ERECORDSTATE:
                raise
            log(
                logging.WARNING, f'cannot accept the job at offset {self.record.offset} of {self.record.topic}: {error}'
            )

    def _explain(self, reason: str) -> None:
        if reason:
            with contextlib.suppress(Error):  # the answer follows, and reports a lost lock
                self._call(lib.chronik_consumer_explain, _for_c(reason))

    def _ack(self, how: int, delay_ms: int = -1) -> None:
        self._call(lib.chronik_consumer_ack, how, delay_ms)
        self._is_answered |= how != _RENEW

    def _call(self, function: Any, *arguments: object) -> None:
        """The consumer's handle frees its events, so a user of that handle can rely on them."""
        self._member._consumer.checked(function, self._event.pointer, self.record.offset, *arguments)


class _Jobs:
    """The rest of a worker's poll. The event lives until the program has dropped this object and all its jobs."""

    def __init__(self, in_hand: Members[Job], member: Consumer, event: Event) -> None:
        self._in_hand, self._member, self._event = in_hand, weakref.ref(member), event  # the consumer has this object

    def chunk(self, in_columns: bool) -> Iterator[Job] | None:
        return self._event.use(self._take)

    def _take(self, event: c_void_p) -> Iterator[Job] | None:
        if not (member := self._member()) or not (record := take(event)):
            return None
        job = Job(member, self._event, record, lib.chronik_event_deliveries(event))
        self._in_hand.add(job)
        return iter((job,))

    def settle(self) -> None:
        """The library knows of each job that was taken."""

    withdraw = end = settle


def _answer_all(jobs: Members[Job], how: int) -> None:
    for job in jobs.now():
        with contextlib.suppress(Error):  # it has its answer
            job._ack(how)


class Worker(Closing):
    """A member of a share group. chronik_jobs.h(3) has the settings and the errors.

    `for` and `async for` give Jobs until the worker or its node is closed. A lost lock ends no loop: `commit` reports it.
    A close makes a loop with UNTIL_END raise ESHUTDOWN. The iterators go on after a cancel or an exception.
    `offset=END` is the end at the group's first read, so it skips the jobs that come before that."""

    def __init__(self, node: Node, group: str, *topics: str, offset: int = START, **settings: object) -> None:
        self._member = node.consumer(*topics, group=group, offset=offset, group_protocol='share', **settings)
        self._in_hand = Members[Job]()
        self._open = functools.partial(_Jobs, self._in_hand, self._member)
        self._member._release_jobs = functools.partial(_answer_all, self._in_hand, _RELEASE)
        _workers.add(self)

    def commit(self) -> None:
        """Makes the answers durable, as each poll does."""
        self._member.commit()

    async def commit_async(self) -> None:
        """As `commit`."""
        await self._member.commit_async()

    def close(self) -> None:
        """Gives the unfinished jobs back. It does not commit."""
        _answer_all(self._in_hand, _RELEASE if _is_failing() else _RETURN)
        self._member.close()

    def jobs(self, timeout_ms: int | None = None, *, timeout: float | None = UNSET) -> Iterator[Job]:
        """Gives jobs until none has come for so long. None: for ever. UNTIL_END: until none is available. `timeout` is in seconds."""
        return iter(functools.partial(self._next, Reader(self._member, in_ms(timeout, timeout_ms), self._open)), None)

    def jobs_async(self, timeout_ms: int | None = None, *, timeout: float | None = UNSET) -> AsyncIterator[Job]:
        """As `jobs`, for `async for`."""
        return AsyncLoop(Reader(self._member, in_ms(timeout, timeout_ms), self._open), self._leave_loop)

    def __iter__(self) -> Iterator[Job]:
        return self.jobs()

    def __aiter__(self) -> AsyncIterator[Job]:
        return self.jobs_async()

    def _next(self, reader: Reader) -> Job | None:
        job: Job | None = None
        while not job and (chunk := reader.next_chunk()):
            job = next(chunk, None)
        return job

    def _leave_loop(self) -> None:
        """The rest of the poll stays for the next loop. An iterator keeps its worker alive by this method."""


_workers = Members[Closing]()


@atexit.register
def _close_workers() -> None:
    """Later, the interpreter no longer knows why the program ends."""
    for worker in _workers.now():
        worker.close()
