"""The driver's threads take turns, so a proxy or a timer of the model needs no second form.

One runs at a time, until it waits. Only the main thread runs the world, and meanwhile gives the others their turns."""

import _thread
import signal
from typing import NamedTuple

import kernel

CPU_LIMIT_S, HOUR_S = 60, 3600

waits = {}  # of the other threads, the oldest first
current = None  # the main thread
speed = 1  # the world's seconds in one of the driver's


class Wait(NamedTuple):
    until: int
    socket: object = None
    events: int = 0
    thread: object = None  # whose end it waits for

    def pollfd(self):
        return kernel.Pollfd(self.socket.fd if self.socket else -1, self.events)

    def is_void(self):
        return (self.socket and self.socket.fd < 0) or (self.thread and self.thread.ended)


def deadline(seconds):
    return kernel.NEVER if seconds is None else kernel.now() + int(seconds * speed * kernel.SECOND)


def wait(own):
    if current:
        waits[current] = own
        current.suspend()
        return

    while True:
        pending = [*waits.items(), (None, own)]
        fds = (kernel.Pollfd * len(pending))(*[w.pollfd() for _, w in pending])
        kernel.poll(fds, len(fds), min([0 if w.is_void() else w.until for _, w in pending]))

        for (thread, w), fd in zip(pending, fds):
            if fd.revents or w.until <= kernel.now() or w.is_void():
                if not thread:
                    return
                thread.resume()


def renew_cpu_limit():
    """For each step, and each hour of a sleep. SIGPROF ends a world in which a fiber spins."""
    signal.setitimer(signal.ITIMER_PROF, CPU_LIMIT_S)


def sleep(seconds):
    while seconds > HOUR_S:
        wait(Wait(deadline(HOUR_S)))
        renew_cpu_limit()
        seconds -= HOUR_S
    wait(Wait(deadline(seconds)))


def monotonic():
    return kernel.now() / kernel.SECOND / speed


class Thread:
    """As threading's, but its exception is raised in the main thread."""

    def __init__(self, target, args=(), daemon=None, delay=0):
        self.call, self.delay, self.ended, self.failure = (target, args), delay, False, None
        self.resumed, self.suspended = _thread.allocate_lock(), _thread.allocate_lock()
        self.resumed.acquire()
        self.suspended.acquire()

    def start(self):
        waits[self] = Wait(deadline(self.delay))
        _thread.start_new_thread(self.run, ())

    def join(self, seconds=None):
        wait(Wait(deadline(seconds), thread=self))

    def run(self):
        self.resumed.acquire()
        try:
            self.call[0](*self.call[1])
        except Exception as e:
            self.failure = e

        self.call, self.ended = None, True  # its sockets close within its turn
        self.suspended.release()

    def suspend(self):
        self.suspended.release()
        self.resumed.acquire()

    def resume(self):
        global current
        del waits[self]

        current = self
        self.resumed.release()
        self.suspended.acquire()
        current = None

        if self.failure:
            raise self.failure


def timer(seconds, function):
    return Thread(function, delay=seconds)
