"""Puts Python's sockets, clocks, threads and UUIDs into the world, as the wrappers do for the library."""

import ctypes
import errno
import gc
import io
import random
import socket
import threading
import time
import uuid
from select import POLLIN, POLLOUT

import kernel
import turns

from lib import raw

HOST = '127.0.0.1'
scratch = ctypes.create_string_buffer(1 << 16)
abandoned = []  # descriptors


class Socket:
    def __init__(self, *_, fd=None, timeout=None):
        self.fd, self.timeout = fd or kernel.socket(), timeout
        self.port, self.unread, self.readers, self.is_closing = 0, b'', 0, False
        self.first_fd = self.fd

    def __hash__(self):
        """A set of sockets must have the same order in each run."""
        return self.first_fd

    def blocking(self, events, call, *arguments):
        until = turns.deadline(self.timeout)
        while self.fd >= 0:
            result = call(self.fd, *arguments)
            if result >= 0 or ctypes.get_errno() != errno.EAGAIN:
                return kernel.checked(result)

            if kernel.now() >= until:
                raise TimeoutError('timed out')
            turns.wait(turns.Wait(until, self, events))
        raise OSError(errno.EBADF, 'the socket is closed')

    def bind(self, address):
        self.port = kernel.bind(self.fd, address[1])

    def accept(self):
        return Socket(fd=self.blocking(POLLIN, kernel.accept)), None

    def sendall(self, data):
        while data:
            data = data[self.blocking(POLLOUT, kernel.send, data, len(data)) :]

    def recv(self, size):
        if not self.unread:
            self.unread = scratch[: self.blocking(POLLIN, kernel.receive, scratch, len(scratch))]

        data, self.unread = self.unread[:size], self.unread[size:]
        return data

    def makefile(self, _):
        self.readers += 1
        return io.BufferedReader(Reader(self))

    def getsockname(self):
        return HOST, self.port

    def fileno(self):
        return self.fd

    def setsockopt(self, *_):
        pass

    def shutdown(self, _):
        if self.fd >= 0:
            kernel.shutdown(self.fd)

    def close(self, *_):
        """As in Python, the descriptor stays open for the socket's files."""
        self.is_closing = True
        if self.fd >= 0 and not self.readers:
            kernel.close(self.fd)
            self.fd = -1

    def __enter__(self):
        return self

    __exit__ = close

    def __del__(self):
        if self.fd >= 0:
            abandoned.append(self.fd)


class Reader(io.RawIOBase):
    def __init__(self, source):
        self.source = source

    def readable(self):
        return True

    def readinto(self, buffer):
        data = self.source.recv(len(buffer))
        buffer[: len(data)] = data
        return len(data)

    def close(self):
        self.source.readers -= not self.closed
        super().close()
        if self.source.is_closing:
            self.source.close()


def close_abandoned():
    """The time and the order in which Python frees objects must not affect a run."""
    gc.collect()
    for fd in sorted(abandoned):
        kernel.close(fd)
    abandoned.clear()


def create_connection(address, timeout=None, _=None):
    s = Socket(timeout=timeout)
    kernel.checked(kernel.connect(s.fd, address[1]))
    return s


def create_server(address, **_):
    s = Socket()
    s.bind(address)
    kernel.checked(kernel.listen(s.fd))
    return s


def replace(seed):
    """For the rest of the real process's life."""
    socket.socket, socket.create_connection, socket.create_server = Socket, create_connection, create_server
    threading.Thread, threading.Timer = turns.Thread, turns.timer
    time.sleep, time.monotonic, time.time = turns.sleep, turns.monotonic, lambda: kernel.wall() / kernel.SECOND
    raw.crc32c = lambda data: kernel.crc32c(bytes(data), len(data))

    entropy = random.Random(seed)
    uuid.uuid4 = lambda: uuid.UUID(int=entropy.getrandbits(128), version=4)
