"""One turn of each measurement by the clock. `light` alternates between the sides."""

import base64
import contextlib
import mmap
import os
import re
import select
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

import costs
import loads
from loads import Figures
from sides import Build, Nodes, ask_nats, nats_command, started

from lib import NODES, raw, until

WARM_BYTES = 1 << 30
SLOW_SYNC_S, CALM_S, CALM_WAIT_MAX_S = 0.02, 10, 60
WARM_UP_RECORDS_S = 100000  # A reader at the tail keeps up with this rate.


# ---- a light load ----


@contextlib.contextmanager
def awake() -> Iterator[None]:
    """Keeps the processors from halting, with loops that yield to any other thread. A halted virtual processor can take milliseconds to wake."""
    with contextlib.ExitStack() as stack:
        for processor in os.sched_getaffinity(0):
            loop = stack.enter_context(
                subprocess.Popen([sys.executable, '-c', f'import os\nwhile os.getppid() == {os.getpid()}: pass'])
            )
            stack.callback(loop.kill)
            os.sched_setaffinity(loop.pid, {processor})
            os.sched_setscheduler(loop.pid, os.SCHED_IDLE, os.sched_param(0))
        yield


def latency(build: Build, seconds: int) -> Figures:
    """Each turn has new nodes, because the background work of idle ones would disturb the next side."""
    with started(build, 3) as nodes:
        found = loads.run(loads.light(nodes, seconds, warm_up_s=1))
    return {'p50 ms': found['p50_ms'], 'p99 ms': found['p99_ms']}


def latency_floor(seconds: int) -> Figures:
    """One program for each node, which only writes and syncs the records that are due."""
    with tempfile.TemporaryDirectory() as d:
        writers = [
            subprocess.Popen(
                [
                    loads.compiled('rawdisk'),
                    '--file',
                    f'{d}/{n}',
                    '--kb',
                    '4',
                    '--file-mb',
                    '16',
                    '--seconds',
                    str(seconds),
                    '--rate',
                    str(loads.LIGHT_RECORDS_S),
                ],
                stdout=subprocess.PIPE,
                text=True,
            )
            for n in NODES
        ]
        found = [loads.figures(writer.communicate()[0]) for writer in writers]
    return {f'{p} ms': statistics.median(f[f'{p}_us'] for f in found) / 1000 for p in ('p50', 'p99')}


def syncs_a_second() -> float:
    with tempfile.NamedTemporaryFile() as f:
        argv = [loads.compiled('rawdisk'), '--file', f.name, '--kb', '4', '--file-mb', '16', '--seconds', '1']
        return loads.figures(subprocess.check_output(argv, text=True))['syncs_s']


def first_acknowledgement(build: Build | None) -> Figures:
    """Without a build: of NATS."""
    with tempfile.TemporaryDirectory() as d, open(f'{d}/log', 'w') as log:
        argv = ['t', *build.alone(f'{d}/data'), '--kafka-port', '0'] if build else ['--nats', 't', *nats_command(d)]
        os.sync()
        done = subprocess.run(
            [loads.compiled('firstack'), *argv], stdout=subprocess.PIPE, stderr=log, text=True, timeout=60, check=False
        )
        assert done.returncode == 0, costs.text_of(log.name)
        found = dict(re.findall(r'(\w+)=(\S+)', done.stdout))
        server = os.pidfd_open(int(found['pid']))
        try:
            if build:
                with contextlib.closing(raw.Connection(found['address'])) as c:
                    assert c.read_all('t') == [b'first']
            else:
                stored = ask_nats(int(found['address'].split(':')[1]), 'STREAM.MSG.GET.t', {'seq': 1})
                assert base64.b64decode(stored['message']['data']) == b'first'
        finally:
            signal.pidfd_send_signal(server, signal.SIGKILL)
            select.select([server], [], [])
            os.close(server)
    return {'ms': float(found['first_ack_ms'])}


# ---- full load ----


def level_ground() -> None:
    """Writes the page cache out, and touches a gigabyte. README.md says why."""
    os.sync()
    with mmap.mmap(-1, WARM_BYTES, mmap.MAP_PRIVATE | mmap.MAP_POPULATE):
        pass


def await_calm_disk() -> None:
    """Waits for CALM_S without a slow sync, but no longer than CALM_WAIT_MAX_S. README.md says why."""
    os.sync()
    with tempfile.TemporaryFile() as f:
        began = calm_since = time.monotonic()
        while (now := time.monotonic()) < min(calm_since + CALM_S, began + CALM_WAIT_MAX_S):
            os.pwrite(f.fileno(), b'x', 0)
            os.fdatasync(f.fileno())
            if time.monotonic() - now > SLOW_SYNC_S:
                calm_since = time.monotonic()
            time.sleep(0.005)


def settle(pids: list[int]) -> None:
    """Waits until the servers take under a tenth of a core, so that a turn does not pay for the one before."""

    def rests() -> bool:
        before = sum(map(costs.cpu_ms, pids))
        time.sleep(0.3)
        return sum(map(costs.cpu_ms, pids)) - before < 30

    until(rests, 'the servers do not come to rest')


class Memory:
    """A meter for costs.run: the megabytes of some processes at the end of a phase."""

    def __init__(self, pids: list[int]) -> None:
        self.pids, self.mb = pids, 0.0

    def end(self) -> None:
        self.mb = sum(costs.status(pid, 'RssAnon') for pid in self.pids) * 1024 / 1e6


def cycle(nodes: Nodes, mb: int, producing: str = 'produce') -> Figures:
    """Produces, and reads all from the start."""
    argv = loads.full(nodes, mb)
    level_ground()
    _, output, phases = costs.run(argv, lambda: Memory(nodes.pids))
    found = loads.verified(output)
    return {
        f'{producing}, MB/s': found['produce_mb_s'],
        f'{producing}, CPU s/GB': found['produce_cpu_s_gb'],
        f'{producing}, memory MB': phases['produce'].mb,
        'read from the start, MB/s': found['consume_mb_s'],
        'read from the start, CPU s/GB': found['consume_cpu_s_gb'],
    }


def behind(build: Build, mb: int) -> Figures:
    """A new node warms up with a reader at the tail. So no reader was behind before its first load, and one was just before its second."""
    with started(build, 1) as node:
        loads.run(loads.full(node, max(mb // 4, 1), '--pace', WARM_UP_RECORDS_S, mode='tail'))
        return cycle(node, mb) | cycle(node, mb, 'produce after a reader was behind')


class Bursts:
    """Loads on the same nodes, with a pause before each but the first. Other sides work during the pause."""

    def __init__(self, nodes: Nodes, mb: int, pause_s: float) -> None:
        self.nodes, self.mb, self.pause_s, self.due = nodes, mb, pause_s, 0.0

    def __call__(self) -> Figures:
        time.sleep(max(0, self.due - time.monotonic()))
        found = cycle(self.nodes, self.mb)
        self.due = time.monotonic() + self.pause_s
        return found


def single_requests(nodes: Nodes, seconds: int) -> Figures:
    """128 producers on one node, each with one record under way."""
    found = loads.run(
        [
            loads.compiled('small'),
            '--broker',
            nodes.address,
            '--topic',
            nodes.new_topic(12),
            '--no-create',
            '--seconds',
            seconds,
            '--pid',
            nodes.pids[0],
        ]
    )
    return {'requests/s': found['requests_s'], 'CPU µs each': found['cpu_us'], 'p99 ms': found['p99_us'] / 1000}
