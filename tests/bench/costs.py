"""What brokers spend in each phase of a client's run: CPU by thread, bytes written and read, syncs and system calls."""

import collections
import contextlib
import glob
import os
import re
import signal
import subprocess
import tempfile
import threading
import urllib.request

THREADS_SHOWN = 6
PATIENCE_S = 900


def text_of(path):
    with open(path) as f:
        return f.read()


def status(pid: int, field: str) -> int:
    """A number of /proc/PID/status. Sizes are in KiB."""
    return int(re.search(rf'^{field}:\s*(\d+)', text_of(f'/proc/{pid}/status'), re.MULTILINE)[1])


def cpu_ms(pid: int) -> float:
    total = 0
    for path in glob.glob(f'/proc/{pid}/task/*/schedstat'):
        with open(path) as f:
            total += int(f.read().split()[0])
    return total / 1e6


class Meter:
    """Counts for some processes together, from its making to end(). `https`: where chronikd's metrics are.
    With `traced`, strace counts all system calls and syncs, which slows the brokers down."""

    def __init__(self, pids, https=(), traced=False):
        self.pids, self.https, self.tracer = pids, https, None
        if traced:
            self.summary = tempfile.NamedTemporaryFile('r')
            self.tracer = subprocess.Popen(
                ['strace', '-fc', '-o', self.summary.name, *(f'-p{pid}' for pid in pids)],
                stderr=subprocess.PIPE,
                text=True,
            )
            for _ in pids:
                if 'attached' not in (line := self.tracer.stderr.readline()):
                    self.tracer.terminate()
                    raise RuntimeError(line)
        self.before = self.counters()

    def counters(self):
        found = collections.Counter()
        for pid in self.pids:
            found.update({name: int(n) for name, n in re.findall(r'(\w+): (\d+)', text_of(f'/proc/{pid}/io'))})
            for task in glob.glob(f'/proc/{pid}/task/*'):
                with contextlib.suppress(OSError):  # it has ended
                    name, fields = text_of(f'{task}/stat').split('(', 1)[1].rsplit(')', 1)
                    found['cpu', name] += sum(map(int, fields.split()[11:13])) / os.sysconf('SC_CLK_TCK')
                    io = dict(re.findall(r'(\w+): (\d+)', text_of(f'{task}/io')))
                    found['written', name] += int(io['write_bytes'])
                    found['read', name] += int(io['read_bytes'])
        for address in self.https:
            with urllib.request.urlopen(f'http://{address}/metrics', timeout=30) as answer:
                found['syncs'] += int(re.search(rb'^chronik_wal_syncs_total (\d+)', answer.read(), re.MULTILINE)[1])
        return found

    def end(self):
        self.spent = self.counters() - self.before
        if self.tracer:
            self.tracer.send_signal(signal.SIGINT)
            self.tracer.communicate()
            with self.summary:
                calls = {
                    row[-1]: int(row[3]) for row in map(str.split, self.summary) if len(row) > 4 and row[3].isdigit()
                }
            self.spent['calls'] = calls.pop('total', 0)
            self.spent.update({('call', name): n for name, n in calls.items()})
            self.spent['syncs'] = sum(calls.get(name, 0) for name in ('fsync', 'fdatasync', 'msync'))
        return self

    def by_thread(self, what, unit):
        rows = [
            f'{key[1].removeprefix("chronik-")} {n / unit:.2f}'
            for key, n in self.spent.most_common()
            if key[0] == what and n >= unit / 200
        ]
        return ', '.join(rows[:THREADS_SHOWN]) or 'none'

    def text(self, payload):
        """payload: the bytes of records that all replicas together have handled."""
        s = self.spent
        calls = f'{s["calls"]} system calls' if self.tracer else f'{s["syscr"] + s["syscw"]} calls of read and write'
        syncs = f'{s["syncs"]} syncs; ' if self.tracer or self.https else ''
        return (
            f'for one byte, {s["write_bytes"] / payload:.2f} written ({self.by_thread("written", payload)}) and {s["read_bytes"] / payload:.2f} read; '
            f'{syncs}{calls}; CPU s: {self.by_thread("cpu", 1)}'
        )


def run(argv, new_meter):
    """Runs a client of clock.h. Returns its exit code, its output, and phase → Meter."""
    phases, meter, output = {}, None, ''
    with subprocess.Popen(
        list(map(str, argv)),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        env={**os.environ, 'BENCH_PHASES': '1'},
    ) as client:
        watchdog = threading.Timer(PATIENCE_S, client.kill)
        watchdog.start()
        try:
            for line in client.stdout:
                if not line.startswith('phase '):
                    output += line
                    continue
                if meter:
                    meter.end()
                meter = None
                if (name := line.split()[1]) != 'end':
                    meter = phases[name] = new_meter()
                print(file=client.stdin, flush=True)
        finally:
            watchdog.cancel()
            if meter:
                meter.end()
    return client.returncode, output, phases
