#!/usr/bin/env python3
"""The steps of continuous integration, and which of them fit into the time there is. .ci/run starts it.

Quick steps always run. A long one starts only if its time limit ends before minute 80, and if it will probably be done by
minute 60. The hash of the tree chooses with which long step a run begins, so another tree leaves out others. Steps that were
left out are named, and counted as skipped.

How long a step takes follows from `seconds`, its time on the reference machine (two processors of a virtual machine, Intel
Xeon, 2 GHz), and from how much slower this machine is: a fixed piece of work tells at the start, and each step that has
ended corrects it. Seeds and rounds (`repeat`) become fewer as the machine gets slower.

A step's log is build/ci/NAME.log. Its totals are those of its last line `N passed, M failed[, K skipped]`; a command without
one counts as one test, and as one skipped if it exits with 77."""
import concurrent.futures
import dataclasses
import glob
import os
import re
import signal
import statistics
import subprocess
import sys
import threading
import time
import zlib
from collections.abc import Callable, Sequence

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
GOAL_S = 60 * 60  # the run should have ended by then
STOP_S = 80 * 60  # the time limit of every long step ends before
LAST_S = 85 * 60  # quick steps are stopped then, whatever their limits
SPARE_S = 300  # a step's time limit is twice what it should take, and this
PIECE_S = 0.45  # one piece of work (work()) on the reference machine, both processors being busy
TOTALS = re.compile(rb'^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?\s*$', re.M)
REASONS = re.compile(rb'^(?:FAILED |.*: Assertion|.*:[EF]:|.*SUMMARY: [A-Za-z]*Sanitizer|.*runtime error).*$', re.M)


@dataclasses.dataclass(frozen=True)
class Step:
    name: str
    seconds: int
    command: str
    quick: bool = False
    wide: bool = True  # keeps all processors busy; other steps run side by side, one for each processor
    steady: bool = False  # takes the same time on a slow machine: it waits for the network or the clock, or does less
    repeat: dict[str, int] = dataclasses.field(default_factory=dict)  # variables: seeds and rounds on the reference machine


@dataclasses.dataclass
class Result:
    passed: int = 0
    failed: int = 0
    skipped: int = 0
    note: str = ''
    log: bytes = b''


BUILD = '''make -j$jobs CC={0} {1} all examples && make -j$jobs CC={0} VARIANT=test {2} tests &&
make -n CC={0} {1} run >/dev/null && {{ make -q CC={0} {1} all examples ||
{{ echo 'a second build makes files that are up to date'; exit 1; }}; }}'''
STEPS = [
    Step('deps', 60, 'apt-get update -q && tools/deps install build check clang ci', quick=True, steady=True),
    # Warnings are errors in every step (Shell), so later steps find what gcc built here.
    Step('gcc', 60, BUILD.format('gcc', '', ''), quick=True),
    Step('clang', 90, BUILD.format('clang', 'B=build/ci-clang', 'B=build/ci-clang-test'), quick=True),
    Step('check', 180, 'make -j$jobs check', quick=True),
    Step('asan', 450, 'WERROR= make -j$jobs check-asan'),
    Step('tsan', 600, 'WERROR= make -j$jobs check-tsan'),
    Step('sim', 550, 'make -j$jobs sim SIM_ARGS="--seeds $SIM_SEEDS"', steady=True, repeat={'SIM_SEEDS': 1000}),
    Step('oracle', 60, 'tests/oracle/run --rounds $ORACLE_ROUNDS', wide=False, repeat={'ORACLE_ROUNDS': 25}),
    Step('clients', 250, 'tests/clients/run --install'),
    Step('exactly-once', 140, 'tests/clients/exactly_once/run --install'),
]
# tests/*/ci_*: each script is a step of its own. Those that are not in this list count as SCRIPT_S seconds.
SCRIPT = 'tests/run --suite ci --only {} --timeout $limit'
SCRIPT_S = 60
SCRIPTS = [
    Step('lint/ci_tidy', 130, SCRIPT, steady=True),
    Step('clients/ci_connect_flink', 90, SCRIPT, wide=False),
    Step('cluster/ci_cluster', 75, SCRIPT, wide=False, steady=True),
    Step('cluster/ci_disks', 90, SCRIPT, wide=False, steady=True),
    Step('cluster/ci_torn', 75, SCRIPT, wide=False, steady=True),
    Step('cluster/ci_unmade', 65, SCRIPT, wide=False, steady=True),
    Step('crash/ci_kill', 180, SCRIPT, wide=False, steady=True, repeat={'CRASH_ROUNDS': 200}),
    Step('crash/ci_soak', 90, SCRIPT, wide=False, steady=True),
    Step('node/ci_page', 100, SCRIPT, wide=False, steady=True),
    Step('node/ci_store', 100, SCRIPT, wide=False),  # nearly all of it builds the server, which later runs have
    Step('node/ci_store_clouds', 150, SCRIPT, wide=False),  # likewise, and so do the next two
    Step('node/ci_store_faults', 150, SCRIPT, wide=False),
    Step('node/ci_tracing', 100, SCRIPT, wide=False),
    Step('package/ci_debs', 120, SCRIPT, wide=False),  # half of it makes a system, which later runs have
    Step('sim/ci_bugs', 700, SCRIPT, wide=False),
    Step('sim/ci_raft', 90, SCRIPT, wide=False, repeat={'RAFT_SEEDS': 2000}),
    Step('tools/ci_security', 400, SCRIPT, wide=False),  # most of it builds clients, which later runs have
]
# Compares what the clients' suites have left, so it comes last.
TABLE = Step('table', 2, 'tests/clients/table', quick=True)


def scripts() -> list[Step]:
    names = sorted(os.path.relpath(p, f'{ROOT}/tests') for p in glob.glob(f'{ROOT}/tests/*/ci_*') if os.access(p, os.X_OK))
    known = {s.name: s for s in SCRIPTS}
    found = [known.get(n) or Step(n, SCRIPT_S, SCRIPT, wide=False) for n in names]
    return [dataclasses.replace(s, command=s.command.format(s.name)) for s in found]


def rotated(steps: Sequence[Step], number: int) -> list[Step]:
    """Begins with the step that covers second `number` of them all: long steps are first more often than short ones."""
    left = number % max(1, sum(s.seconds for s in steps))
    for n, step in enumerate(steps):
        left -= step.seconds
        if left < 0:
            return [*steps[n:], *steps[:n]]
    return list(steps)


def work() -> float:
    """Seconds for one piece of work on every processor at once; zlib lets go of Python's lock."""
    text = b''.join(b'%d %d\n' % (n, n * 2654435761 % 4294967291) for n in range(60000))

    def piece(_: int) -> None:
        for _ in range(4):
            zlib.compress(text, 6)

    cpus = os.cpu_count() or 1
    with concurrent.futures.ThreadPoolExecutor(cpus) as pool:
        began = time.monotonic()
        list(pool.map(piece, range(cpus)))
        return time.monotonic() - began


def measured() -> float:
    """How many times slower than the reference machine this one is now; the median passes over another's short burst."""
    return max(1.0, statistics.median(work() for _ in range(9)) / PIECE_S)


class Shell:
    """Runs steps' commands."""

    def __init__(self, jobs: int, folder: str = f'{ROOT}/build/ci') -> None:
        self.jobs, self.folder, self.children = jobs, folder, set[subprocess.Popen[bytes]]()
        os.makedirs(folder, exist_ok=True)

    def __call__(self, step: Step, limit: int, env: dict[str, str]) -> Result:
        path = f'{self.folder}/{step.name.replace("/", "-")}.log'
        with open(path, 'wb') as log:
            # tests/run ends its programs by itself, before the limit, and tells which.
            child = subprocess.Popen(['bash', '-c', step.command], stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=ROOT,
                                     start_new_session=True, env={**os.environ, **env, 'WERROR': '1', 'jobs': str(self.jobs), 'limit': str(limit - 30)})
            self.children.add(child)
            try:
                code: int | None = child.wait(limit)
            except subprocess.TimeoutExpired:
                code = None
                self.end(child)
            self.children.discard(child)
        with open(path, 'rb') as log_again:
            return judged(code, log_again.read(), limit)

    def end(self, child: 'subprocess.Popen[bytes]') -> None:
        for sig in (signal.SIGTERM, signal.SIGKILL):
            try:
                os.killpg(child.pid, sig)
                child.wait(30)
            except (ProcessLookupError, subprocess.TimeoutExpired):
                pass

    def end_all(self) -> None:
        for child in list(self.children):
            self.end(child)


def judged(code: int | None, log: bytes, limit: int) -> Result:
    """code: None where the step was stopped."""
    found = TOTALS.findall(log)
    if found:
        passed, failed, skipped = (int(n or 0) for n in found[-1])
        r = Result(passed, failed, skipped, log=log)
    elif code == 77:
        r = Result(skipped=1, note=(log.decode('utf-8', 'replace').strip().splitlines() or ['no reason given'])[-1], log=log)
    else:
        r = Result(passed=int(code == 0), log=log)
    if code is None:
        r.note = f'stopped after {limit} s'
    if code not in (0, 77) and not r.failed:
        r.failed = 1
    return r


class Run:
    """One run; clock, speed and the way to run a step are arguments, so that its test needs no time."""

    def __init__(self, execute: Callable[[Step, int, dict[str, str]], Result], clock: Callable[[], float], slowness: float, jobs: int):
        self.execute, self.clock, self.measured, self.jobs = execute, clock, slowness, jobs
        self.began = clock()
        self.took = self.expected = 0.0
        self.total = Result()
        self.summary: list[str] = []
        self.lock = threading.Lock()

    def slowness(self) -> float:
        """The measured one, or that of the steps so far if they were slower; those of the first minute say little."""
        return max(self.measured, self.took / self.expected if self.expected >= 60 else 0)

    def now(self) -> float:
        return self.clock() - self.began

    def needs(self, step: Step) -> float:
        return step.seconds * (1 if step.steady else self.slowness())

    def limit(self, step: Step) -> int:
        return int(2 * step.seconds * self.slowness()) + SPARE_S

    def fits(self, step: Step) -> bool:
        return step.quick or (self.now() + self.needs(step) <= GOAL_S and self.now() + self.limit(step) <= STOP_S)

    def step(self, step: Step) -> None:
        limit = min(self.limit(step), max(30, int(LAST_S - self.now())))
        env = {name: str(max(1, int(count / self.slowness()))) for name, count in step.repeat.items()}
        print(f'==== {step.name}: {" ".join([*(f"{n}={v}" for n, v in env.items()), step.command])}', flush=True)
        env['CNK_TEST_SLOWNESS'] = f'{self.slowness():.1f}'  # tests/run gives its programs so much more time
        began = self.clock()
        r = self.execute(step, limit, env)
        seconds = self.clock() - began
        with self.lock:
            if step.wide and not step.steady and not r.note:
                self.took, self.expected = self.took + seconds, self.expected + step.seconds
            print('\n'.join(r.log.decode('utf-8', 'replace').splitlines()[-150 if r.failed else -15:]))
            self.count(step, r, seconds)

    def count(self, step: Step, r: Result, seconds: float) -> None:
        line = (f'{step.name:<22} {r.passed:6} passed {r.failed:4} failed {r.skipped:4} skipped {seconds:6.0f} s'
                + (f'  ({r.note})' if r.note else ''))
        print(f'---- {line}', flush=True)
        self.summary.append(line)
        if r.failed:
            self.summary += [f'    {m.decode("utf-8", "replace")}' for m in REASONS.findall(r.log)[-20:]]
        self.total.passed += r.passed
        self.total.failed += r.failed
        self.total.skipped += r.skipped

    def leave_out(self, step: Step) -> None:
        with self.lock:
            self.count(step, Result(skipped=1, note=f'left out: it may take {self.limit(step) // 60} minutes, and minute '
                                                    f'{self.now() / 60:.0f} is over'), 0)

    def steps(self, steps: Sequence[Step]) -> None:
        """In their order; those that are not wide run side by side."""
        running: dict[concurrent.futures.Future[None], Step] = {}
        with concurrent.futures.ThreadPoolExecutor(self.jobs) as pool:
            for step in steps:
                while running and (step.wide or len(running) >= self.jobs or any(s.wide for s in running.values())):
                    for done in concurrent.futures.wait(running, return_when=concurrent.futures.FIRST_COMPLETED).done:
                        del running[done]
                        done.result()
                if self.fits(step):
                    running[pool.submit(self.step, step)] = step
                else:
                    self.leave_out(step)
            for last in running:
                last.result()

    def end(self) -> int:
        print('\n' + '\n'.join(self.summary))
        print(f'in all: {self.now():.0f} s; this machine is {self.slowness():.1f} times slower than the reference')
        t = self.total
        print(f'{t.passed} passed, {t.failed} failed' + (f', {t.skipped} skipped' if t.skipped else ''), flush=True)
        return int(t.failed != 0)


def chosen(steps: Sequence[Step], only: str) -> list[Step]:
    """only: names; `slow` means all scripts."""
    words = only.split()
    return [s for s in steps if not words or s.name in words or ('/' in s.name and 'slow' in words)]


def main() -> int:
    os.chdir(ROOT)
    tree = subprocess.run(['git', 'rev-parse', '--verify', '-q', 'HEAD^{tree}'], capture_output=True, text=True).stdout[:10]
    # New seeds for each tree, and the same for the same tree: what fails here fails again elsewhere, and what passes, passes.
    number = int(tree, 16) if tree else int(time.time())
    os.environ.setdefault('CNK_TEST_SEED', str(number))
    slowness = measured()
    print(f'first seed: {os.environ["CNK_TEST_SEED"]}; this machine is {slowness:.1f} times slower than the reference', flush=True)
    shell = Shell(os.cpu_count() or 1)
    run = Run(shell, time.monotonic, slowness, shell.jobs)

    def stop(*_: object) -> None:
        shell.end_all()
        os._exit(130)

    signal.signal(signal.SIGTERM, stop)
    signal.signal(signal.SIGINT, stop)
    quick, long = ([s for s in STEPS + scripts() if s.quick == q] for q in (True, False))
    run.steps(chosen([*quick, *rotated(long, number), TABLE], os.environ.get('CI_ONLY', '')))
    return run.end()


if __name__ == '__main__':
    sys.exit(main())
