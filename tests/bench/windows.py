"""Runs the clients of `sustained`, measures them in windows, and sums windows up."""

import collections
import contextlib
import functools
import glob
import os
import pathlib
import statistics
import subprocess
import tempfile
import time
from typing import Any

import costs
import loads
from servers import Brokers, process_counters

from lib import CACHE, ROOT, RUN_KAFKA, Failed, bare

KAFKA_VERSION = '4.4.0'
IDLE_MIN = 0.1  # of the machine
COMPILER_MAX = 0.1  # of a JVM's CPU
OTHERS_MAX = 0.15  # of the machine, for other programs and for the host


def fetch_kafka() -> None:
    subprocess.run([RUN_KAFKA, '--fetch-only'], env=os.environ | {'KAFKA_VERSION': KAFKA_VERSION}, check=True)


@functools.cache
def client_command(java: bool) -> list[str]:
    if not java:
        wheel = bare.pypi(*pathlib.Path(ROOT, 'tests/clients/confluent-python/requirements.txt').read_text().split())
        (library,) = glob.glob(f'{glob.escape(wheel)}/confluent_kafka.libs/librdkafka*')
        return [loads.compiled('keyed', None, library, f'-Wl,-rpath,{os.path.dirname(library)}')]

    fetch_kafka()
    classes, jars = tempfile.mkdtemp(), f'{CACHE}/kafka/{KAFKA_VERSION}/*'
    subprocess.run(['javac', '-proc:none', '-cp', jars, '-d', classes, f'{ROOT}/tests/bench/Keyed.java'], check=True)
    # With its first compiler alone, the client is warm within seconds.
    return ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', f'{classes}:{jars}', 'Keyed']


class Load(contextlib.AbstractContextManager):
    """A running client with a new topic. The end of its `with` fails unless all records were read back."""

    def __init__(self, brokers: Brokers, mb_s: float, batch_kib: int, tls: bool, java: bool) -> None:
        self.brokers, self.mb_s, self.batch_kib = brokers, mb_s, batch_kib
        self.topic = brokers.new_topic(100)
        argv = [*client_command(java), self.topic, str(batch_kib), str(self.batches_s), *brokers.client_properties(tls)]
        self.process = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.client = self.line().strip()
        self.before = self.counters()

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        with self.process:
            try:
                if not failure and self.ask('end')['verified'] != 1:
                    raise Failed('the acknowledged records were not read back')
            finally:
                self.process.kill()

        if not failure and self.brokers.is_kafka:  # it serves the next row too
            self.brokers.delete_topic(self.topic)

    @property
    def batches_s(self) -> int:
        return max(1, round(self.mb_s * 1e6 / 1024 / self.batch_kib))

    def line(self) -> str:
        assert self.process.stdout
        if not (line := self.process.stdout.readline()):
            raise Failed(f'the client has ended with {self.process.wait()}')
        return line

    def ask(self, command: str) -> loads.Figures:
        print(command, file=self.process.stdin, flush=True)
        return loads.figures(self.line())

    def set_rate(self, mb_s: float) -> None:
        self.mb_s = mb_s
        self.ask(f'rate {self.batches_s}')

    def counters(self) -> dict:
        now, ticks = time.monotonic(), costs.text_of('/proc/stat').split()[1:9]
        machine = [int(n) / os.sysconf('SC_CLK_TCK') for n in ticks]
        client = process_counters([self.process.pid])
        return {
            **self.brokers.counters(),
            'seconds': now,
            'machine_s': sum(machine),
            'idle_s': machine[3] + machine[4],
            'client_s': client['cpu_s'],
            'client_compiler_s': client['compiler_s'],
        }

    def window(self, seconds: float = 0) -> dict:
        """Ends the window when it has this length, and begins the next."""
        time.sleep(max(0, self.before['seconds'] + seconds - time.monotonic()))
        seen = self.ask('window')
        before, self.before = self.before, self.counters()
        spent = {key: max(0, n - before.get(key, 0)) for key, n in self.before.items()}
        rss_mb = sum(costs.status(pid, 'VmRSS') for pid in self.brokers.pids) * 1024 / 1e6
        return spent | seen | {'rss_mb': rss_mb, 'due_bytes': self.batches_s * self.batch_kib * 1024 * spent['seconds']}


def summary(windows: list[dict]) -> dict[str, Any]:
    """Bytes are for each byte produced. Latencies are the median window's. Cores leave out a JVM's compiler."""
    s: collections.Counter = collections.Counter()
    for window in windows:
        s.update(window)
    seconds, produced = s['seconds'], s['bytes'] or float('nan')

    def by(kind: str) -> dict[str, float]:
        return {key[1]: n / produced for key, n in s.most_common() if key[0] == kind and n >= produced / 200}

    behind = s['bytes'] < 0.97 * s['due_bytes'] or windows[-1]['lag_bytes'] > produced / seconds
    compiles = s['compiler_s'] > COMPILER_MAX * s['cpu_s'] or s['client_compiler_s'] > COMPILER_MAX * s['client_s']
    others = 1 - (s['idle_s'] + s['cpu_s'] + s['client_s']) / s['machine_s']
    flags = {
        'SATURATED': behind or s['idle_s'] < IDLE_MIN * s['machine_s'],
        'WARMING': compiles,
        'DISTURBED': others > OTHERS_MAX,
        'EXPIRED': s['expired'],
    }

    found = {
        'mb_s': s['bytes'] / 1e6 / seconds,
        'written': s['write_bytes'] / produced,
        'device': s['device_bytes'] / produced,
        'read': s['read_bytes'] / produced,
        'fsyncs_s': s['syncs'] / seconds,
        'cores': (s['cpu_s'] - s['compiler_s']) / seconds,
        'rss_mb': max(w['rss_mb'] for w in windows),
        'p50_ms': statistics.median(w['p50_ms'] for w in windows),
        'p99_ms': statistics.median(w['p99_ms'] for w in windows),
        'worst_p99_ms': max(w['p99_ms'] for w in windows),
        'compiler_cores': s['compiler_s'] / seconds,
        'client_cores': s['client_s'] / seconds,
        'idle_cores': s['idle_s'] / seconds,
        'read_calls_s': s['syscr'] / seconds,
        'written_by': by('cause') or by('written'),
        'read_by': by('read'),
        'flags': [name for name, holds in flags.items() if holds],
    }
    if s['backlog_bytes']:
        found |= {'drain_mb_s': s['drain_mb_s'] / len(windows), 'times_read': s['read_bytes'] / s['backlog_bytes']}
        found['cpu_s_gb'] = (s['cpu_s'] - s['compiler_s']) / s['backlog_bytes'] * 1e9
    return found
