"""A job queue with safe defaults. chronik-queues(7) lists them.

    def send(job):
        deliver(job.record.value)  # an exception makes the job come again later

    with chronik.Node('data') as node:
        mails = node.queue('mails')
        mails.enqueue(b'to anna')
        mails.schedule(b'remind anna', delay=3600, id='anna')
        mails.work(send, threads=4)  # until SIGTERM or Ctrl-C

A job may take any time. It gets ten attempts with growing delays, and then stays in the topic `dlq.mails` for ever.
Retention deletes only finished jobs. A job that is running at a crash runs again.
During a job's last two attempts, `work` takes no other job. So a job that crashes the process spares its neighbours.
"""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import logging
import os
import signal
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from ctypes import POINTER, Structure, byref, c_char, c_int, c_int32, c_int64, c_size_t, c_void_p, sizeof
from datetime import datetime, timedelta, timezone
from typing import Any, NamedTuple

from ._callbacks import check_plain, finished, log
from ._green import Scheduler
from ._guard import Closing, Guard, join
from ._lib import (
    EAGAIN,
    EBUSY,
    ECONFLICT,
    ERECORDSTATE,
    ESHUTDOWN,
    EUNSUPPORTED,
    Error,
    Failure,
    check,
    checked,
    declare,
    decode,
    lib,
    pairs,
)
from ._outcome import mark_open
from ._records import Bytes, CRecord, Given, Record, record_of
from ._times import due_ms
from .jobs import _ACCEPT, _RELEASE, _RETURN, Job, _for_c, _reason_of, _workers
from .node import Node, _is_failing

FUNCTIONS = [
    'jobqueue_open(psppp)i',
    'jobqueue_free(p)-',
    'jobqueue_dead_letters(p)s',
    'jobqueue_add_sync(ppnpp)i',
    'jobqueue_add_unique_sync(ppsppp)i',
    'jobqueue_repair_sync(pp)i',
    'jobqueue_count_sync(ppp)i',
    'jobqueue_retry_sync(ppnpp)i',
    'jobqueue_skip_sync(ppnpp)i',
    'jobqueue_schedule_sync(ppqsp)i',
    'jobqueue_cancel_sync(psp)i',
    'jobqueue_unschedule_sync(pspp)i',
    'jobqueue_find_scheduled_sync(pspp)i',
    'jobqueue_list_scheduled_sync(psnpp)i',
    'jobqueue_next_page(p)s',
    'jobqueue_scheduled_state(p)i',
    'jobqueue_count_scheduled_sync(ppp)i',
    'worker_new(ppp)i',
    'worker_stop(p)-',
    'worker_free(p)-',
    'worker_explain(pps)-',
    'worker_next_sync(ppiip)i',
    'worker_finish_sync(ppip)i',
]
declare(FUNCTIONS)
_NONE = 0  # CHRONIK_ACK_NONE
_STEP_S, _POLL_MS = 0.05, 250
_PAGE_JOBS = 100
_STATES = {1: 'waiting', 2: 'copying', 3: 'refused'}  # CHRONIK_SCHEDULED_…
_EPOCH = datetime.fromtimestamp(0, timezone.utc)


class _CCounts(Structure):
    _fields_ = [
        ('size', c_size_t),
        ('waiting', c_int64),
        ('running', c_int64),
        ('delayed', c_int64),
        ('dead', c_int64),
        ('trouble', c_char * 1024),
        ('behind', c_int64),
        ('stopped', c_int64),
    ]


class _CAttempt(Structure):
    _fields_ = [
        ('record', POINTER(CRecord)),
        ('partition', c_int32),
        ('deliveries', c_int32),
        ('consumer', c_void_p),
        ('event', c_void_p),
    ]


class QueueCounts(NamedTuple):
    """The jobs of a queue. A delayed job waits for its next attempt, or for its dead letter.

    `dead` counts the dead letters since the last `chronik-ctl group retry`. `trouble` says why a queue stalls.
    In an ordered queue, `behind` counts those of the waiting jobs that wait for an earlier job of their key. A `stopped` job has
    failed for good, and stops its key until `retry` or `skip`."""

    waiting: int
    running: int
    delayed: int
    dead: int
    trouble: str = ''
    behind: int = 0
    stopped: int = 0


class ScheduledJob(NamedTuple):
    """A job that waits until it is `due`. Its record's key is its id.

    `state` is 'waiting', 'copying' on the job's way into the queue, or 'refused' by the queue for the job's size or content."""

    record: Record
    due: datetime
    state: str


class Queue:
    """A topic and a share group with one `name`, and the topic `dead_letters`. `Node.queue` makes one. It needs no closing.

    A new queue stores its attempts, delays and dead-letter topic for all workers. An existing queue takes new
    settings only when `work` starts. But `share_order='key'`, which runs each key's jobs in order, holds at once.
    An unknown setting raises EINVAL. An existing topic whose options could lose jobs raises EINVAL, which names the options to set."""

    def __init__(self, node: Node, name: str, **settings: object) -> None:
        self._node, self._queue = node, Guard(lib.chronik_jobqueue_free)
        node._node.checked(lib.chronik_jobqueue_open, name, pairs(settings), outputs=[self._queue.pointer])
        self.name: str = name
        self.dead_letters: str = decode(lib.chronik_jobqueue_dead_letters(self._queue.pointer))

    def enqueue(self, *jobs: Record | Bytes, unique: str | None = None) -> int:
        """Adds jobs as `Node.produce` does, and returns the first one's offset when all are durable.

        `unique` names a single job. For 24 hours, or until 100,000 newer names have come, a call with the same name adds nothing, and
        returns the first offset. So you can repeat it after any exception."""
        if unique is not None:
            if len(jobs) != 1:
                raise ValueError(f'unique names one job, not {len(jobs)}: enqueue each with its own name')
            first, is_new = c_int64(), c_int32()
            self._call(lib.chronik_jobqueue_add_unique_sync, Given(jobs), unique, outputs=[first, is_new])
            return first.value

        offset = self._node.produce(self.name, *jobs)
        if offset == 0:
            self._repair()
        return offset

    async def enqueue_async(self, *jobs: Record | Bytes, unique: str | None = None) -> int:
        """As `enqueue`."""
        if unique is not None:
            return await asyncio.to_thread(self.enqueue, *jobs, unique=unique)

        offset = await self._node.produce_async(self.name, *jobs)
        if offset == 0:
            await asyncio.to_thread(self._repair)
        return offset

    def schedule(
        self,
        job: Record | Bytes,
        *,
        at: datetime | float | None = None,
        delay: timedelta | float | None = None,
        id: str | None = None,
    ) -> None:
        """Adds a job `at` a time or after a `delay`, up to ten years ahead. It returns when that is durable.

        Numbers are seconds, as in `time.time()`. A datetime needs a time zone. A time in the past is due at once.
        `id` becomes the job's key, and the job replaces a waiting one with that id. Only in an ordered queue may a Record
        have a key of its own, which it keeps."""
        self._call(lib.chronik_jobqueue_schedule_sync, Given([job]), due_ms(at, delay), id)

    async def schedule_async(
        self,
        job: Record | Bytes,
        *,
        at: datetime | float | None = None,
        delay: timedelta | float | None = None,
        id: str | None = None,
    ) -> None:
        """As `schedule`."""
        await asyncio.to_thread(self.schedule, job, at=at, delay=delay, id=id)

    def cancel(self, id: str) -> bool | None:
        """Cancels the scheduled job with this id. Returns True if it has waited, and then it never runs. Returns False if none waits.

        None means that the broker cannot tell: the job is on its way into the queue, a transaction is open in the topic
        NAME.scheduled, or a node runs 0.1.6. A job that was not due yet never runs then either.
        While a scheduling topic of the queue is deleted and can be restored, this call fails, as do lookups, lists and counts."""
        cancelled = c_int()
        try:
            self._call(lib.chronik_jobqueue_unschedule_sync, id, outputs=[cancelled])
        except Error as error:
            if error.code not in (EBUSY, ECONFLICT, EUNSUPPORTED):
                raise
            self._call(lib.chronik_jobqueue_cancel_sync, id)
            return None
        return bool(cancelled.value)

    async def cancel_async(self, id: str) -> bool | None:
        """As `cancel`."""
        return await asyncio.to_thread(self.cancel, id)

    def find_scheduled(self, id: str) -> ScheduledJob | None:
        """Returns the scheduled job with this id, or None if none waits."""
        jobs, _ = self._page(lib.chronik_jobqueue_find_scheduled_sync, id)
        return jobs[0] if jobs else None

    async def find_scheduled_async(self, id: str) -> ScheduledJob | None:
        """As `find_scheduled`."""
        return await asyncio.to_thread(self.find_scheduled, id)

    def list_scheduled(self) -> Iterator[ScheduledJob]:
        """Yields the scheduled jobs by due time. It reads them page by page, so you can stop early, or cancel jobs meanwhile.

        A job that you postpone meanwhile may come again, so such a loop may never end. Loop over `list(q.list_scheduled())` then."""
        after = None
        while True:
            jobs, after = self._page(lib.chronik_jobqueue_list_scheduled_sync, after, _PAGE_JOBS)
            yield from jobs
            if after is None:
                return

    def work(self, handler: Callable[[Job], object], threads: int = 1, stop: threading.Event | None = None) -> None:
        """Calls the handler with each Job. A return accepts the job and an exception releases it, unless the handler has answered it.
        If that was the last attempt, the dead letter has the exception and its traceback.

        It returns after `stop` is set or the node is closed. On the main thread SIGTERM ends it too, unless the program handles that
        signal, and Ctrl-C raises KeyboardInterrupt. It waits for the running jobs first; a second signal does not.
        Failed jobs and outages go to the logger `chronik`. A wrong setting raises an Error. A handler's SystemExit is logged and raised."""
        check_plain('the handler', handler)
        if not callable(handler):
            raise TypeError(f'the handler is a function, not {type(handler).__name__}')
        if threads < 1:
            raise ValueError('work needs at least one thread')

        _Pool(self, handler, stop or threading.Event()).run(threads)

    def counts(self) -> QueueCounts:
        """Counts the unfinished and the dead jobs."""
        found = _CCounts(sizeof(_CCounts))
        self._call(lib.chronik_jobqueue_count_sync, outputs=[found])
        return QueueCounts(
            found.waiting, found.running, found.delayed, found.dead, decode(found.trouble), found.behind, found.stopped
        )

    def retry(self, key: Bytes | None = None) -> int:
        """Runs the stopped job of a key again, with all attempts. Without a key it takes all stopped keys.

        Returns the number of these jobs, when the change is durable. A queue without `share_order='key'` raises EINVAL."""
        return self._change_keys(lib.chronik_jobqueue_retry_sync, key)

    async def retry_async(self, key: Bytes | None = None) -> int:
        """As `retry`."""
        return await asyncio.to_thread(self.retry, key)

    def skip(self, key: Bytes) -> int:
        """Makes a dead letter of the stopped job of a key, so that the key's later jobs run. Returns as `retry` does."""
        return self._change_keys(lib.chronik_jobqueue_skip_sync, key)

    async def skip_async(self, key: Bytes) -> int:
        """As `skip`."""
        return await asyncio.to_thread(self.skip, key)

    def count_scheduled(self) -> int:
        """Counts the scheduled jobs that have not reached the queue. `counts` leaves them out."""
        count = c_int64()
        self._call(lib.chronik_jobqueue_count_scheduled_sync, outputs=[count])
        return count.value

    def _change_keys(self, function: Any, key: Bytes | None) -> int:
        if not isinstance(key, Bytes | None):
            raise TypeError(f'a key is bytes, not {type(key).__name__}: use text.encode()')

        data, count = None if key is None else bytes(key), c_int64()
        self._call(function, data, len(data or b''), outputs=[count])
        return count.value

    def _page(self, function: Any, *arguments: object) -> tuple[list[ScheduledJob], bytes | None]:
        event, found, jobs = c_void_p(), CRecord(sizeof(CRecord)), []
        try:
            self._call(function, *arguments, outputs=[event])
            while (rc := lib.chronik_event_record(event, byref(found))) == 1:
                state = _STATES[lib.chronik_jobqueue_scheduled_state(event)]
                due = _EPOCH + timedelta(milliseconds=found.time_ms)
                jobs.append(ScheduledJob(record_of(found, decode(lib.chronik_event_topic(event)), 0), due, state))

            check(rc)
            return jobs, lib.chronik_jobqueue_next_page(event)
        finally:
            lib.chronik_event_free(event)

    def _repair(self) -> None:
        try:
            self._call(lib.chronik_jobqueue_repair_sync)
        except Error as error:
            mark_open(error)
            raise

    def _call(self, function: Any, *arguments: object, outputs: Sequence[object] = ()) -> None:
        """The node's guard refuses a closed node, and a forked child unless the node is shared."""
        self._node._node.use(lambda _: checked(function, self._queue.pointer, *arguments, outputs=outputs))


class _Loan(Guard):
    """The worker's consumer, which a Job may use until its handler ends."""

    def check_caller(self) -> None:
        super().check_caller()
        if self.closed:
            raise Error(ERECORDSTATE, 'the job is acknowledged already, since its handler has ended')


class _Attempt:
    """Stands for the consumer and the event of a Job."""

    def __init__(self, node: Node, attempt: _CAttempt) -> None:
        self._node, self.pointer = node, c_void_p(attempt.event)
        self._consumer: Guard = _Loan(id, attempt.consumer)


class _Pool(Closing):
    """The threads of one call of `work`. They share a chronik_worker, which outlives the node."""

    def __init__(self, queue: Queue, handler: Callable[[Job], object], stop: threading.Event) -> None:
        self._queue, self._handler, self._stop = queue, handler, stop
        self._ending = False  # no Event, since a signal handler must take no lock
        self._failure: BaseException | None = None
        self._worker = Guard(lib.chronik_worker_free)
        self._running: set[Job] = set()
        self._is_green, self._idle_turn = bool(Scheduler().name), threading.Lock()

    def close(self) -> None:
        """The node closes, or the program ends. The running jobs go back."""
        self._ending = True
        for job in self._running.copy():
            with contextlib.suppress(Error):  # it has its answer
                job._call(lib.chronik_consumer_ack, _RELEASE if _is_failing() else _RETURN, -1)

    def run(self, count: int) -> None:
        try:
            self._queue._call(lib.chronik_worker_new, outputs=[self._worker.pointer])
        except Error as error:
            if error.code != ESHUTDOWN:
                raise
            return
        self._queue._node._children.add(self)
        _workers.add(self)

        threads = [threading.Thread(target=self._thread, name='chronik-work', daemon=True) for _ in range(count)]
        with self._ending_at_sigterm():
            try:
                for thread in threads:
                    thread.start()
                while not self._ends():  # an interrupted join would count its thread as ended
                    time.sleep(_STEP_S)
            finally:
                self._ending = True
                for thread in threads:
                    join(thread)
                self._worker.close()

        if self._failure:
            raise self._failure

    def _ends(self) -> bool:
        return self._ending or self._stop.is_set()

    @contextlib.contextmanager
    def _ending_at_sigterm(self) -> Iterator[None]:
        process = os.getpid()

        def end(*_: object) -> None:
            self._ending = True
            signal.signal(signal.SIGTERM, signal.SIG_DFL)
            if os.getpid() != process:  # a job has forked
                signal.raise_signal(signal.SIGTERM)

        if threading.current_thread() is threading.main_thread() and signal.getsignal(signal.SIGTERM) == signal.SIG_DFL:
            signal.signal(signal.SIGTERM, end)
        try:
            yield
        finally:
            if signal.getsignal(signal.SIGTERM) is end:
                signal.signal(signal.SIGTERM, signal.SIG_DFL)

    def _thread(self) -> None:
        try:
            self._worker.use(self._work)
        except BaseException as failure:  # noqa: BLE001
            self._failure = self._failure or failure
        self._ending = True

    def _work(self, worker: c_void_p) -> None:
        attempt, failure, how = POINTER(_CAttempt)(), Failure(), _NONE
        try:
            while not self._ends():
                code = self._next(worker, attempt, how, failure)
                how = _RELEASE  # if the job cannot be copied
                if code == 1:
                    how = _RETURN if self._ends() else self._run_job(worker, attempt[0])
                elif code == ESHUTDOWN:
                    return
                else:
                    self._report(code, failure)
        finally:
            self._report(lib.chronik_worker_finish_sync(worker, byref(attempt), how, byref(failure)), failure)

    def _next(self, worker: c_void_p, attempt: Any, how: int, failure: Failure) -> int:
        """A greenlet must not wait for jobs in C. So idle ones look in turn, and sleep in between."""
        timeout_ms = 0 if self._is_green else _POLL_MS
        code: int = lib.chronik_worker_next_sync(worker, byref(attempt), how, timeout_ms, byref(failure))
        if not self._is_green:
            return code

        time.sleep(0)
        with contextlib.nullcontext() if code else self._idle_turn:
            while not code and not self._ends():
                code = lib.chronik_worker_next_sync(worker, byref(attempt), _NONE, 0, byref(failure))
                time.sleep(0 if code else _STEP_S)
        return code

    def _report(self, code: int, failure: Failure) -> None:
        if code == EAGAIN:
            log(logging.WARNING, f'queue {self._queue.name}: {decode(failure.text)}')
        else:
            check(code, failure)

    def _run_job(self, worker: c_void_p, found: _CAttempt) -> int:
        """Returns the acknowledgement that the job still needs."""
        name, attempt = self._queue.name, _Attempt(self._queue._node, found)
        job = Job(attempt, attempt, record_of(found.record[0], name, found.partition), found.deliveries)
        self._running.add(job)

        how = _RELEASE
        try:
            if inspect.isgenerator(finished('the handler', self._handler(job))):
                raise TypeError('the handler is a generator, so its work has not run. Remove its `yield`')
            how = _ACCEPT
        except BaseException as failure:  # noqa: BLE001
            line = f'queue {name}: attempt {job.deliveries} of the job at offset {job.record.offset} has failed'
            lib.chronik_worker_explain(worker, byref(found), _for_c(_reason_of(failure)))
            if isinstance(failure, Exception):
                log(logging.WARNING, line, exc_info=True)
            else:
                self._failure, self._ending = failure, True
                log(logging.ERROR, f'{line}, and its {type(failure).__name__} ends the work', exc_info=True)

        self._running.discard(job)
        attempt._consumer.close_and_wait()
        return _NONE if job._is_answered else how
