"""A proxy between a broker and its object store that spoils requests, and a trial that kills the broker again and again behind it."""

import collections
import concurrent.futures
import contextlib
import http.client
import http.server
import random
import re
import shutil
import signal
import struct
import threading
import time
import urllib.parse

from . import Daemon, raw, run
from .stores import BACKENDS, until
from .waiting import accepted
from .web import metric

FAULTS = ('delay', 'cut request', 'cut answer', 'repeat', 'refuse', '503', 'lost answer')
PARTITIONS, RECORD_BYTES = 3, 50000
RETRIABLE = (6, 56)  # NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR


class Relay(http.server.BaseHTTPRequestHandler):
    protocol_version = 'HTTP/1.1'
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def handle(self):
        with contextlib.suppress(OSError, http.client.HTTPException):  # the broker has been killed
            super().handle()

    def forward(self, body, whole=True):
        with contextlib.closing(http.client.HTTPConnection(self.server.target, timeout=60)) as c:
            c.request(
                self.command, self.path, body or None, {k: v for k, v in self.headers.items() if k.lower() != 'expect'}
            )
            if not whole:
                return None
            answer = c.getresponse()
            return answer.status, answer.getheaders(), answer.read()

    def relay(self):
        fault = self.server.choose(self)
        self.close_connection = True
        if fault == 'refuse':
            return
        length = int(self.headers.get('content-length', 0))
        body = self.rfile.read(length)
        if fault == 'cut request' or len(body) < length:
            self.forward(body[: length // 2], whole=False)
            return
        if fault == 'delay':
            time.sleep(random.uniform(0.02, 0.3))
        if fault == 'repeat':
            self.forward(body)
        if isinstance(fault, tuple):
            status, headers, content = fault
        else:
            status, headers, content = (503, [], b'later') if fault == '503' else self.forward(body)
        if fault == 'lost answer':
            return
        self.send_response_only(status)
        for name, text in headers:
            if name.lower() not in ('connection', 'content-length', 'transfer-encoding'):
                self.send_header(name, text)
        self.send_header('content-length', str(len(content)))
        self.end_headers()
        self.wfile.write(content[: len(content) // 2] if fault == 'cut answer' else content)
        self.close_connection = fault == 'cut answer'

    do_GET = do_PUT = do_POST = do_DELETE = relay


@contextlib.contextmanager
def proxy(env, variable, choose):
    """Gives the environment that leads through it. choose(request) returns one of FAULTS, an answer (status, headers, body) or None, and may change the request."""

    class Server(http.server.ThreadingHTTPServer):
        request_queue_size = 128

    with Server(('127.0.0.1', 0), Relay) as server:
        server.target, server.choose = urllib.parse.urlsplit(env[variable]).netloc, choose
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield {**env, variable: env[variable].replace(server.target, f'127.0.0.1:{server.server_port}')}
        finally:
            server.shutdown()


def value(partition, offset):
    return random.Random(offset * PARTITIONS + partition).randbytes(RECORD_BYTES)


def read(c, partition, offset):
    """Compares the records of one fetch, and returns the next offset."""
    error, _, records = c.fetch('kept', offset, partition, max_bytes=1 << 20)
    assert error == 0 or error in RETRIABLE, (partition, offset, error)
    at = 0
    while at < len(records):
        base, length = struct.unpack_from('>qi', records, at)
        at += 12 + length
        if length == 49:  # no records: a recovery leaves out offsets
            break
        assert base == offset and records[at - 1 - RECORD_BYTES : at - 1] == value(partition, offset), (
            partition,
            offset,
            base,
        )
        offset += 1
    return offset


def recoveries(data):
    """A recovery counts twice if the store gets its first request twice."""
    with open(f'{data}/identity') as identity:
        return int(re.search(r'^recovered=(\d+)$', identity.read(), re.MULTILINE)[1])


class Trial:
    """Writes 20 times the disk's budget in `lives` lives of the broker. A fifth of its requests to the store are spoiled, by each fault in turn.
    Each life ends by kill -9 during such a request, while a producer and a consumer of old records are at work."""

    def __init__(self, budget, lives, seconds):
        self.budget, self.lives = budget, lives
        self.records = 20 * budget // RECORD_BYTES + 1
        self.began, self.pause = time.monotonic(), seconds / self.records
        self.ends = [0] * PARTITIONS  # acknowledged
        self.faults = collections.Counter()
        self.lock = threading.Lock()
        self.requests = 0
        self.victim = None

    def choose(self, _):
        with self.lock:
            self.requests += 1
            if self.victim and random.random() < 0.3:
                threading.Timer(random.uniform(0, 0.02), self.victim.send, [signal.SIGKILL]).start()
                self.victim = None
            if sum(self.faults.values()) * 5 > self.requests + random.randrange(-5, 5):
                return None
            fault = min(FAULTS, key=self.faults.__getitem__)
            self.faults[fault] += 1
            return fault

    def resume(self, c, left_out=0):
        """The record that was on its way at the kill may be there too."""
        for p, acknowledged in enumerate(self.ends):
            error, end = c.end_offset('kept', p)
            self.ends[p] = end - left_out
            assert error == 0 and self.ends[p] - acknowledged in (0, 1), (p, error, acknowledged, self.ends[p])

    def produce(self, c):
        p = random.randrange(PARTITIONS)
        assert accepted(c.produce('kept', raw.batch([value(p, self.ends[p])]), p)) == self.ends[p]
        self.ends[p] += 1
        time.sleep(max(0, self.began + sum(self.ends) * self.pause - time.monotonic()))

    def consume(self, c):
        with contextlib.suppress(ConnectionError), contextlib.closing(c):
            while True:
                p = random.randrange(PARTITIONS)
                read(c, p, random.randint(0, self.ends[p]))
                time.sleep(max(0.1, 10 * self.pause))

    def live(self, broker, life, pool):
        with contextlib.closing(raw.Connection(broker.kafka, 120)) as c:
            if life == 0:
                assert c.create_topic('kept', PARTITIONS) == 0
            self.resume(c)
            consumer = pool.submit(self.consume, raw.Connection(broker.kafka, 120))
            while sum(self.ends) < self.records * (life + 1) // self.lives:
                self.produce(c)
            with contextlib.suppress(ConnectionError):
                self.victim = broker
                until(lambda: self.produce(c), 'the broker does not use the store')
        assert broker.process.wait(60) == -9, broker.logged()
        consumer.result()

    def read_all(self, broker, left_out=0):
        with contextlib.closing(raw.Connection(broker.kafka, 120)) as c:
            self.resume(c, left_out)
            for p, end in enumerate(self.ends):
                offset = 0
                while offset < end:
                    offset += until(lambda p=p, at=offset: read(c, p, at) - at, broker.logged)

    def run(self, directory, backend):
        emulator, url, variable = BACKENDS[backend]
        data = f'{directory}/data'
        options = (
            '--wal-rotation-size',
            str(max(400000, self.budget // 8)),
            '--object-store-local-bytes',
            str(self.budget),
            '--object-store-backup-ms',
            '1000',
            '--object-store-url',
            url,
        )
        raw.use_crc32c(raw.build_crc32c(directory))
        with (
            emulator(directory) as direct,
            proxy(direct, variable, self.choose) as env,
            concurrent.futures.ThreadPoolExecutor(1) as pool,
        ):
            for life in range(self.lives):
                with Daemon(data, *options, env=env, wait=120) as broker:
                    self.live(broker, life, pool)
            with Daemon(data, *options, env=env, wait=120) as broker:
                until(
                    lambda: (
                        metric(broker, 'chronik_packs_live_bytes') <= 2 * self.budget
                        and metric(broker, 'chronik_store_segments')
                    ),
                    broker.logged,
                    300,
                )
                self.read_all(broker)
                now = time.time()
                until(lambda: metric(broker, 'chronik_backup_timestamp_seconds') > now, broker.logged, 300)
                segments, local = metric(broker, 'chronik_store_segments'), metric(broker, 'chronik_packs_live_bytes')
            r = run('fsck', '--data-dir', data, timeout=300)
            assert r.returncode == 0, (r.stdout, r.stderr)
            shutil.rmtree(data)
            with Daemon(data, *options, '--recover-from', url, env=env, wait=300) as broker:
                self.read_all(broker, left_out=recoveries(data) << 30)
        assert all(self.faults[fault] for fault in FAULTS), self.faults
        print(
            f'{backend}: {sum(self.ends) * RECORD_BYTES / 1e6:.0f} MB read back, also after a recovery; {local / 1e6:.1f} MB in packs, {segments:.0f} '
            f'segments, {self.lives} kills, {sum(self.faults.values())} faults in {self.requests} requests',
            flush=True,
        )
