"""A job queue with safe defaults. chronik-queues(7) lists them.

    def send(job):
        deliver(job.record.value)  # an exception makes the job come again later

    with chronik.Node('data') as node:
        mails = node.queue('mails')
        mails.enqueue(b'to anna')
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
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple, TypeVar

from ._callbacks import check_plain, finished, log
from ._calls import ask
from ._guard import join
from ._lib import EINVAL, ERECORDSTATE, ESHUTDOWN, Error, lib
from ._outcome import mark_open
from ._records import Bytes, Record
from .jobs import Job, Worker
from .node import Node, Partition, _partitions

T = TypeVar('T')
_LETTER_TOPIC = 'errors.deadletterqueue.topic.name'
_ATTEMPTS = 'share.delivery.count.limit'
_STORED = 'retention.group.'  # the prefix of the group's options among the topic's settings
_RETRY_DEFAULTS = {_ATTEMPTS: 10, 'share.redelivery.delay.ms': 10_000, 'share.redelivery.delay.max.ms': 3_600_000}
_WORKER_SETTINGS = {
    'lock.renew.ms': -1,
    'max.poll.interval.ms': 2**31 - 1,
    'max.poll.records': 1,
    'share.auto.offset.reset': 'earliest',
    'share.renew.acknowledge.enable': True,
    'errors.deadletterqueue.copy.record.enable': True,
}
_LETTER_SETTINGS = {
    'cleanup.policy': 'delete',
    'errors.deadletterqueue.group.enable': 'true',
    'retention.bytes': '-1',
    'retention.ms': '-1',
}
_LETTER_HEADERS_BYTES = 128 << 10

# Another caller is creating a topic, or the node has just started.
_TRANSIENT = {
    'ECOORDINATORLOADING',
    'ECOORDINATORUNAVAILABLE',
    'ELEADERUNAVAILABLE',
    'ENOTCOORDINATOR',
    'ESTORAGE',
    'ETIMEDOUT',
    'ETOPICEXISTS',
}
# No retry helps a worker after these.
_FATAL = {
    'EFENCED',
    'EFORKED',
    'EGROUPNOTFOUND',
    'EINVAL',
    'EINVALIDCONFIG',
    'EINVALIDGROUP',
    'EINVALIDREQUEST',
    'EUNSUPPORTED',
    'EUNSUPPORTEDVERSION',
}
_RETRY_S, _STEP_S, _PAUSE_S, _POLL_MS = 30, 0.05, 1, 250


class QueueCounts(NamedTuple):
    """The jobs of a queue. A delayed job waits for its next attempt, or for its dead letter.

    `dead` counts the dead letters since the last `chronik-ctl group retry`. `trouble` says why a queue stalls."""

    waiting: int
    running: int
    delayed: int
    dead: int
    trouble: str = ''


class Queue:
    """A topic and a share group with one `name`, and the topic `dead_letters`. `Node.queue` makes one. It needs no closing.

    `work` stores the given attempts, delays and dead-letter topic for all processes. An unknown setting raises EINVAL.
    An existing topic whose options could lose jobs raises EINVAL, which names the options to set."""

    def __init__(self, node: Node, name: str, **settings: object) -> None:
        given = {key.replace('_', '.'): value for key, value in settings.items()}
        self._node = node
        self._settings: dict[str, Any] = {**_WORKER_SETTINGS, **given}
        self.name: str = name
        if given:  # checks the names, and stores nothing
            _with_retries(lambda: Worker(node, name, name, **self._settings)).close()

        self._job_settings = {'cleanup.policy': 'delete', 'retention.group': name}
        jobs = self._at_open = self._set_up(name, self._job_settings)
        self._settings.setdefault(_LETTER_TOPIC, jobs.get(_STORED + _LETTER_TOPIC) or f'dlq.{name}')
        self.dead_letters: str = str(self._settings[_LETTER_TOPIC])

        self._letter_bytes = min(2 * int(jobs['max.message.bytes']) + _LETTER_HEADERS_BYTES, 2**31 - 1)
        self._set_up(self.dead_letters, _LETTER_SETTINGS, max_message_bytes=self._letter_bytes)

    def enqueue(self, *jobs: Record | Bytes) -> int:
        """Adds jobs as `Node.produce` does, and returns the first one's offset when all are durable."""
        offset = self._node.produce(self.name, *jobs)
        if offset == 0:
            self._protect()
        return offset

    async def enqueue_async(self, *jobs: Record | Bytes) -> int:
        """As `enqueue`."""
        offset = await self._node.produce_async(self.name, *jobs)
        if offset == 0:
            await asyncio.to_thread(self._protect)
        return offset

    def work(self, handler: Callable[[Job], object], threads: int = 1, stop: threading.Event | None = None) -> None:
        """Calls the handler with each Job. A return accepts the job and an exception releases it, unless the handler has answered it.

        It returns after `stop` is set or the node is closed. On the main thread SIGTERM ends it too, unless the program handles that
        signal, and Ctrl-C raises KeyboardInterrupt. It waits for the running jobs first; a second signal does not.
        Failed jobs and outages go to the logger `chronik`. A wrong setting raises an Error."""
        check_plain('the handler', handler)
        if not callable(handler):
            raise TypeError(f'the handler is a function, not {type(handler).__name__}')
        if threads < 1:
            raise ValueError('work needs at least one thread')

        _Pool(self, handler, stop or threading.Event()).run(threads)

    def counts(self) -> QueueCounts:
        """Counts the unfinished and the dead jobs."""
        rows, values = _with_retries(lambda: self._describe_group(self.name))
        figures = {name: int(value) for name, value in values.items() if value.isdigit()}  # not the group's own name
        waiting, locked, delayed, archiving = (
            figures.get(name, 0) for name in ('waiting', 'locked', 'delayed', 'archiving')
        )

        begun = {p.partition for p in rows if p.topic == self.name and p.offset >= 0}
        waiting += sum(p.end - p.start for p in self._node.partitions(self.name) if p.partition not in begun)
        return QueueCounts(waiting, locked, delayed + archiving, self._count_dead(), values.get('trouble', ''))

    def _protect(self) -> None:
        """The broker protects the successor of a deleted topic. But a shared directory that was replaced knows no queue."""
        letters = {**_LETTER_SETTINGS, 'max.message.bytes': self._letter_bytes}
        try:
            if self._node.settings(self.name).get('retention.group') != self.name:
                self._node.alter_topic(self.name, -1, **self._job_settings)
                _with_retries(lambda: self._describe_or_create(self.dead_letters, letters))
                self._node.alter_topic(self.dead_letters, -1, **letters)
        except Error as error:
            mark_open(error)
            raise

    def _count_dead(self) -> int:
        rows, _ = _with_retries(lambda: self._describe_group(f'{self.name}.retry'))
        retried = {p.partition: p.offset for p in rows if p.topic == self.dead_letters and p.offset <= p.end}
        return sum(p.end - max(p.start, retried.get(p.partition, 0)) for p in self._node.partitions(self.dead_letters))

    def _worker_settings(self) -> tuple[dict[str, Any], int]:
        """Returns the settings of a new worker, and the number of attempts. No default replaces a stored option."""
        try:
            found = self._node.settings(self.name)
        except Error:  # the worker reports an outage, and creates a deleted topic
            found = self._at_open

        defaults = {name: value for name, value in _RETRY_DEFAULTS.items() if _STORED + name not in found}
        settings: dict[str, Any] = {**defaults, **self._settings}
        attempts = str(settings.get(_ATTEMPTS, found.get(_STORED + _ATTEMPTS)))
        return settings, int(attempts) if attempts.isdecimal() else 0

    def _describe_group(self, group: str) -> tuple[list[Partition], dict[str, str]]:
        try:
            with ask(self._node._node, lib.chronik_group_describe_sync, group) as event:
                return _partitions(event.whole()), event.values()
        except Error as error:
            if error.name != 'EGROUPNOTFOUND':
                raise
            return [], {}

    def _set_up(self, topic: str, needed: dict[str, str], **initial: object) -> dict[str, str]:
        """Returns the topic's settings."""
        found = _with_retries(lambda: self._describe_or_create(topic, {**needed, **initial}))
        if lacking := [f'{name}={value}' for name, value in needed.items() if found.get(name) != value]:
            raise Error(EINVAL, f'the existing topic {topic} could lose jobs. Alter it to have {", ".join(lacking)}')
        return found

    def _describe_or_create(self, topic: str, settings: dict[str, Any]) -> dict[str, str]:
        try:
            return self._node.settings(topic)
        except Error as error:
            if error.name != 'EUNKNOWNTOPIC':
                raise

        self._node.create_topic(topic, **settings)
        return self._node.settings(topic)


def _with_retries(call: Callable[[], T]) -> T:
    deadline = time.monotonic() + _RETRY_S
    while True:
        try:
            return call()
        except Error as error:
            if error.name not in _TRANSIENT or time.monotonic() > deadline:
                raise
        time.sleep(_STEP_S)


class _Pool:
    """The threads of one call of `work`. Each has a Worker of its own.

    An attempt counts from its poll on. So the threads poll in turn, and one whose job is near its last attempt keeps the turn."""

    def __init__(self, queue: Queue, handler: Callable[[Job], object], stop: threading.Event) -> None:
        self._queue, self._handler, self._stop = queue, handler, stop
        self._ending = False  # no Event, since a signal handler must take no lock
        self._turn = threading.Lock()
        self._failure: BaseException | None = None

    def run(self, count: int) -> None:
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
            self._work_through_outages()
        except BaseException as failure:  # noqa: BLE001
            self._failure = self._failure or failure
        self._ending = True

    def _work_through_outages(self) -> None:
        while not self._ends():
            try:
                self._work()
            except Error as error:
                if error.code == ESHUTDOWN:
                    return
                if error.name in _FATAL:
                    raise
                log(logging.WARNING, f'queue {self._queue.name}: a worker tries again: {error}')
                time.sleep(_PAUSE_S)

    def _work(self) -> None:
        queue = self._queue
        settings, attempts = queue._worker_settings()
        takes_turns = str(settings['max.poll.records']) == '1'  # the rest of a larger poll must not wait

        with Worker(queue._node, queue.name, queue.name, **settings) as worker:
            while not self._ends():
                with contextlib.ExitStack() as turn:
                    if takes_turns:
                        turn.enter_context(self._turn)
                    job = None if self._ends() else next(worker.jobs(_POLL_MS), None)
                    if not job or self._ends():
                        continue

                    if job.deliveries < max(2, attempts - 1):
                        turn.close()
                    self._run_job(worker, job)

    def _run_job(self, worker: Worker, job: Job) -> None:
        answer: Callable[[], None] = job.release
        try:
            if inspect.isgenerator(finished('the handler', self._handler(job))):
                raise TypeError('the handler is a generator, so its work has not run. Remove its `yield`')
            answer = job.accept
        except Exception:  # noqa: BLE001
            line = f'queue {self._queue.name}: attempt {job.deliveries} of the job at offset {job.record.offset} has failed'
            log(logging.WARNING, line, exc_info=True)
        except BaseException as failure:  # noqa: BLE001
            self._failure, self._ending = failure, True  # such as SystemExit

        try:
            answer()
        except Error as error:
            if error.code != ERECORDSTATE:  # the handler has answered, or the commit reports the lost lock
                raise
        worker.commit()
