"""A shared directory's server gets wrong frames, and too many, after a login. Another client goes on meanwhile."""

import base64
import contextlib
import ctypes
import itertools
import os
import pathlib
import random
import re
import resource
import signal
import socket
import socketserver
import struct
import threading
import time

import pytest

from lib import BUILD, ROOT, Daemon, raw, until
from lib.embedded import chronik
from lib.waiting import PATIENCE_S

CHALLENGE, WELCOME, REPLY, STATE, HEARTBEAT = 1, 2, 3, 4, 7
HELLO, CALL, REMAKE, TAKEN, FREE_EVENT, FREE_HANDLE = range(32, 38)
CLIENTS_MAX, LOGINS_MAX, CALLS_MAX, OBJECTS_MAX = 1024, 128, 8192, 8192
ROWS = re.findall(r'^ +X\((\w+),', pathlib.Path(ROOT, 'lib/node/client/proxy.h').read_text(), re.MULTILINE)
ERRORS = {
    -int(code): name
    for name, code in re.findall(r'X\((E\w+), (\d+)', pathlib.Path(ROOT, 'include/chronik/error.h').read_text())
} | {0: None}


def number(n):
    n, out = (n << 1) ^ (n >> 63), b''
    while n > 127:
        n, out = n >> 7, out + bytes([n & 127 | 128])
    return out + bytes([n])


def error_in(data):
    length = next(i for i, byte in enumerate(data) if byte < 128) + 1
    n = sum((byte & 127) << 7 * i for i, byte in enumerate(data[:length]))
    return ERRORS[(n >> 1) ^ -(n & 1)]


def sized(data):
    return struct.pack('<i', -1) if data is None else struct.pack('<i', len(data)) + data


def encoded(argument):
    """A list stands for settings; bytes are encoded already."""
    if isinstance(argument, int):
        return number(argument)
    if isinstance(argument, list):
        return bytes([1, len(argument)]) + b''.join(map(encoded, argument))
    return argument if isinstance(argument, bytes) else sized(argument and argument.encode() + b'\0')


def record(value):
    return b'\1' + number(-1) + sized(None) + sized(value) + b'\0'


def frame(kind, identity, body=b''):
    return sized(struct.pack('<BQ', kind, identity) + body)


def call(identity, row, *arguments, on=0):
    return frame(CALL, identity, struct.pack('<HQ', ROWS.index(row), on) + b''.join(map(encoded, arguments)))


class Peer(contextlib.AbstractContextManager):
    def __init__(self, directory, logs_in=True, version=990000):
        self.socket, self.ids = socket.socket(socket.AF_UNIX), itertools.count(10**6)
        self.socket.settimeout(PATIENCE_S)
        self.socket.connect(f'{directory}/shared.socket')
        self.input, self.send = self.socket.makefile('rb'), self.socket.sendall
        name = base64.urlsafe_b64encode(self.receive(CHALLENGE)[1]).decode().rstrip('=')

        if logs_in:
            proof = pathlib.Path(directory, f'shared.login.{name}')
            proof.touch()
            self.send(frame(HELLO, version, sized(b'')))
            self.refusal = error_in(self.receive(WELCOME)[1])
            proof.unlink()

    def __exit__(self, *_):
        self.input.close()
        self.socket.close()

    def receive(self, wanted=REPLY):
        while len(head := self.input.read(13)) == 13:
            length, kind, identity = struct.unpack('<IBQ', head)
            body = self.input.read(length - 9)
            if kind == wanted:
                return identity, body
        raise ConnectionResetError

    def errors(self, count):
        return [error_in(self.receive()[1][1:]) for _ in range(count)]

    def ask(self, *arguments, **target):
        self.send(call(next(self.ids), *arguments, **target))
        return self.errors(1)[0]

    def expect_the_end(self):
        with pytest.raises(ConnectionError):
            self.receive(None)


@pytest.fixture
def server(d):
    """Its bystander must have each of its records stored once, on one connection."""

    def write():
        for last in iter(ends.is_set, None):
            results.append(bystander.ask('PRODUCE', 'bystander', -1, record(b'%d' % len(results))))
            if last:
                return results.append('ended')
            ends.wait(0.05)

    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with Daemon(d, '--shared', 'serve') as broker, Peer(d) as bystander:
        results, ends, writer = [], threading.Event(), threading.Thread(target=write)
        writer.start()
        yield broker
        ends.set()
        writer.join()

        assert results.pop() == 'ended' and not any(results)
        assert raw.Connection(broker.kafka).read_all('bystander') == [b'%d' % i for i in range(len(results))]
        assert broker.stop() == 0


def test_malformed_frames_end_their_connection(d, server):
    for wrong in (
        struct.pack('<I', 8) + bytes(20),
        struct.pack('<I', 256 << 20) + bytes(20),
        frame(CALL, 1, b'\0'),
        call(1, 'TOPIC_DESCRIBE', sized(b'no NUL')),
        call(1, 'PRODUCE', 't', 0, 1 << 60),
        call(1, 'CONSUMER_NEW', None, []) * 2,
    ):
        with Peer(d) as peer:
            peer.send(wrong)
            peer.expect_the_end()

    for wrong in call(1, 'STATS'), frame(HELLO, 0, sized(b'')), struct.pack('<I', 256 << 10) + bytes(20):
        with Peer(d, logs_in=False) as peer:
            peer.send(wrong)
            with pytest.raises(ConnectionError):
                peer.ask('STATS')


def test_a_program_before_0_1_6_is_refused(d, server):
    with Peer(d, version=105) as older, Peer(d, version=106) as oldest:
        assert (older.refusal, oldest.refusal) == ('EUNSUPPORTED', None)
        older.expect_the_end()


class OldServer(socketserver.StreamRequestHandler):
    """Like 0.1.5, it tells no version and lacks the calls of 0.1.6."""

    def handle(self):
        unsupported = number(next(code for code, name in ERRORS.items() if name == 'EUNSUPPORTED'))
        self.wfile.write(frame(CHALLENGE, os.getpid(), bytes(range(16))))

        while len(head := self.rfile.read(13)) == 13:
            length, kind, identity = struct.unpack('<IBQ', head)
            self.rfile.read(length - 9)
            if kind == HELLO:
                self.wfile.write(frame(WELCOME, 0, number(0) + sized(b'\0') + b'\0\0') + frame(HEARTBEAT, 0))
            elif kind == CALL:
                self.wfile.write(frame(REPLY, identity, b'\0' + unsupported + sized(b'\0') + number(-1) * 2))


def test_a_server_before_0_1_6_is_refused(d):
    with socketserver.ThreadingUnixStreamServer(f'{d}/shared.socket', OldServer) as old:
        threading.Thread(target=old.serve_forever).start()
        try:
            with pytest.raises(chronik.Error, match='older than Chronik 0.1.6. Upgrade chronikd') as refused:
                chronik.Node(d, shared='attach').close()
        finally:
            old.shutdown()
    assert refused.value.name == 'EUNSUPPORTED'


def test_unknown_calls_handles_and_frames_leave_the_connection_open(d, server):
    with Peer(d) as peer:
        peer.send(frame(200, 1, b'later') + frame(CALL, 2, struct.pack('<HQ', len(ROWS), 0)))
        _, body = peer.receive()
        assert error_in(body[1:]) == 'EUNSUPPORTED' and b'99.0.0' in body

        peer.send(b''.join(frame(kind, 9) for kind in (STATE, TAKEN, FREE_EVENT, FREE_HANDLE)))
        peer.send(call(3, 'CONSUMER_NEW', None, []))
        assert peer.errors(1) == [None]
        assert peer.ask('PRODUCER_START', on=3) == peer.ask('CONSUMER_POLL', 0, on=4) == 'EINVAL'
        assert peer.ask('CONSUMER_ACK', 3, 0, 1, -1, on=3) == 'ERECORDSTATE'
        assert peer.ask('EVENT_RECORD', 3, on=3) is None  # an earlier server's event has no more jobs


def test_mutated_conversations(d, server):
    """A frame keeps its length, so that the later ones run too."""
    with Peer(d) as peer:
        assert [peer.ask('PRODUCE', 't', -1, record(b'{"a":1}')) for _ in range(3)] == [None] * 3
        peer.send(call(1, 'CONSUMER_NEW', 'g', []) + call(2, 'CONSUMER_SUBSCRIBE', 't', 0, 0, on=1))
        _, state = peer.receive(STATE)

    conversation = [
        call(1, 'CONSUMER_NEW', 'g', ['max.poll.records', '2']),
        frame(STATE, 1, state),
        call(2, 'PRODUCER_NEW', 'p', 1, []),
        call(3, 'CONSUMER_NEW', 'w', ['group.protocol', 'share']),
        call(4, 'CONSUMER_SUBSCRIBE', 't', -1, -2, on=3),
        call(5, 'CONSUMER_POLL', 0, on=1),
        call(6, 'CONSUMER_POLL', 0, on=3),
        call(7, 'PRODUCER_START', on=2),
        call(8, 'SQL_CURSOR_NEW', 'SELECT a FROM t', 0, 0),
        call(9, 'SQL_CURSOR_NEXT', on=8),
        call(10, 'PRODUCE_BATCH', 't', 0, sized(raw.batch([b'x']))),
        call(11, 'FETCH', 't', 0, 0, 0, 1, 1000),
        frame(TAKEN, 5, number(1) + b'\1'),
        call(12, 'EVENT_RECORD', 6, on=3),
        call(13, 'CONSUMER_ACK', 6, 0, 5, -1, on=3),
        call(14, 'CONSUMER_PASS_ON', 6, 0, 't', record(b'x'), on=3),
        call(15, 'PRODUCER_SEND', 't', 0, record(b'x'), on=2),
        call(16, 'PRODUCER_ABORT', on=2),
        call(17, 'EVENT_FREE', 5, on=1),
        frame(FREE_HANDLE, 1),
    ]
    copies, finished = struct.pack('<H', ROWS.index('NODE_BACKUP')), 0

    for rng in map(random.Random, range(300)):
        frames = [bytearray(f) for f in conversation]
        frames.insert(rng.randrange(len(frames)), rng.choice(frames))
        for f in rng.sample(frames, 2):
            f[rng.randrange(4, len(f))] = rng.choice([rng.randrange(18), rng.randrange(256)])

        with Peer(d) as peer, contextlib.suppress(ConnectionError):
            for f in frames:
                if f[13:15] != copies:  # it would write outside of the test's directory
                    peer.send(f + call(777777, 'OFFSET_FIND', 't', 0, -1))
                    while peer.receive()[0] != 777777:
                        pass
            finished += 1
    assert 30 < finished < 300


def test_too_many_clients_and_logins(d, server):
    with contextlib.ExitStack() as peers:
        silent = [peers.enter_context(Peer(d, logs_in=False)) for _ in range(LOGINS_MAX + 1)]
        silent[0].socket.settimeout(10)  # before a login's own time is over
        silent[0].expect_the_end()
        refusals = [peers.enter_context(Peer(d)).refusal for _ in range(CLIENTS_MAX)]
        assert refusals == [None] * (CLIENTS_MAX - 1) + ['EAGAIN']


def test_too_many_handles_and_events(d, server):
    with Peer(d) as peer:
        assert not peer.ask('PRODUCE', 't', -1, record(b'x'))
        handles = range(1, OBJECTS_MAX + 1)
        peer.send(b''.join(call(h, 'CONSUMER_NEW', None, []) for h in handles))
        assert not any(peer.errors(OBJECTS_MAX))
        assert peer.ask('CONSUMER_NEW', None, []) == 'EAGAIN'

        for h in handles:
            peer.send(call(0, 'CONSUMER_SUBSCRIBE', 't', 0, 0, on=h) + call(OBJECTS_MAX + h, 'CONSUMER_POLL', -1, on=h))
        assert not any(peer.errors(2 * OBJECTS_MAX))
        assert peer.ask('CONSUMER_POLL', 0, on=1) == 'EAGAIN'

        peer.send(frame(FREE_HANDLE, 2))
        assert not peer.ask('CONSUMER_POLL', 0, on=1) and not peer.ask('CONSUMER_NEW', None, [])


def test_too_many_calls_wait(d, server):
    with Peer(d) as peer, Peer(d) as other:
        assert not other.ask('PRODUCE', 't', -1, record(b'x'))
        peer.send(call(1, 'FETCH', 't', 0, 1, 600000, 1, 100) * (CALLS_MAX - 1))
        assert not peer.ask('STATS')

        peer.send(call(1, 'FETCH', 't', 0, 1, 600000, 1, 100) + call(2, 'CONSUMER_NEW', None, []))
        assert not other.ask('PRODUCE', 't', 0, record(b'y'))
        answered = [peer.receive()[0] for _ in range(CALLS_MAX + 1)]
        assert answered[0] == 1 and answered.count(2) == 1


def test_a_gigabyte_of_replies_reaches_a_client_that_reads(d, server):
    with Peer(d) as peer:
        assert not peer.ask('PRODUCE', 't', -1, record(bytes(10**6)))
        peer.send(call(1, 'FETCH', 't', 0, 0, 60000, 1, 1) * 1000)
        assert all(len(peer.receive()[1]) > 10**6 for _ in range(1000))


def test_a_client_that_does_not_read_is_dropped(d, server):
    with Peer(d) as peer:
        assert not peer.ask('PRODUCE', 't', -1, record(bytes(10**6)))
        peer.send(call(1, 'FETCH', 't', 0, 0, 60000, 1, 1) * 1000)
        until(lambda: 'does not read its replies' in server.logged(), patience_s=PATIENCE_S + 30)
        peer.expect_the_end()


@contextlib.contextmanager
def library_client(directory):
    lib, node, queue = ctypes.CDLL(f'{BUILD}/libchronik.so'), ctypes.c_void_p(), ctypes.c_void_p()
    settings = (ctypes.c_char_p * 3)(b'shared', b'attach')
    assert lib.chronik_node_open(str(directory).encode(), settings, None, None, ctypes.byref(node)) == 0
    assert lib.chronik_queue_new(None, ctypes.byref(queue)) == 0
    try:
        yield lib, node, queue
    finally:
        lib.chronik_node_free(node)
        lib.chronik_queue_free(queue)


def test_a_client_stops_although_its_calls_hold_up_its_goodbye(d):
    with Daemon(d, '--shared', 'serve') as broker, library_client(d) as (lib, node, queue):
        assert lib.chronik_topic_create_sync(node, b't', None, None) == 0
        options = struct.pack('NiII0N', struct.calcsize('NiII0N'), 600000, 1, 100)
        for _ in range(CALLS_MAX):
            assert lib.chronik_fetch(node, b't', 0, ctypes.c_int64(0), options, queue, None) == 0

        lib.chronik_node_stop(node, 0)
        stopped = lib.chronik_node_wait_stopped(node, 50000)
        broker.kill()
        assert stopped == 0


def test_a_busy_client_notices_a_silent_server(d):
    with Daemon(d, '--shared', 'serve') as broker, library_client(d) as (lib, node, queue):
        event, end = ctypes.c_void_p(), time.monotonic() + 50
        broker.send(signal.SIGSTOP)
        os.waitid(os.P_PID, broker.process.pid, os.WSTOPPED)
        while time.monotonic() < end and not lib.chronik_queue_poll(queue, 400, ctypes.byref(event)):
            assert lib.chronik_topic_create(node, b't', None, queue, None) == 0

        broker.kill()
        assert event and ERRORS[lib.chronik_event_error(event)] == 'ESTORAGE'
        lib.chronik_event_free(event)
