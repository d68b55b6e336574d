"""Runs the steps of continuous integration within the time that there is, and adds up what they say.

The gate always runs. Another step starts only if it will probably end by minute 80; else it is named, and counted as skipped. Its time
follows from its `seconds`, and from how much slower this machine is than the reference: a fixed piece of work tells at the start, and each
step that has ended corrects it. A slow machine changes time limits, and never a step's seeds or rounds.

A step's log is build/ci/NAME.log. Its totals are those of its last line `N passed, M failed[, K skipped]`; a command without
one counts as one test, and as one skipped if it exits with 77. After exit code 75 a step runs once more, alone."""
import concurrent.futures
import dataclasses
import os
import re
import signal
import statistics
import subprocess
import threading
import time
import zlib
from collections.abc import Callable, Sequence

from steps import ROOT, Step

STOP_S = 80 * 60  # a step outside the gate should have ended by then
LAST_S = 86 * 60  # every step is stopped then, whatever its own limit
MAY_RETRY = 75
SPARE_S = 300  # a step's time limit is twice what it should take, and this
PIECE_S = 0.45  # one piece of work (work()) on the reference machine, both processors being busy
TOTALS = re.compile(rb'^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?\s*$', re.M)
REASONS = re.compile(rb'^(?:FAIL|.*: Assertion|.*:[EF]:|.*SUMMARY: [A-Za-z]*Sanitizer|.*runtime error).*$', re.M)


@dataclasses.dataclass
class Result:
    passed: int = 0
    failed: int = 0
    skipped: int = 0
    note: str = ''
    log: bytes = b''
    code: int | None = 0  # None: it was stopped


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

    def __init__(self, folder: str = f'{ROOT}/build/ci') -> None:
        self.folder, self.children = folder, set[subprocess.Popen[bytes]]()
        os.makedirs(folder, exist_ok=True)

    def __call__(self, step: Step, limit: int, env: dict[str, str]) -> Result:
        path = f'{self.folder}/{step.name.replace("/", "-")}.log'
        with open(path, 'wb') as log:
            # tests/run ends its programs by itself, before the limit, and tells which.
            child = subprocess.Popen(['bash', '-c', step.command], stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=ROOT,
                                     start_new_session=True, env={**os.environ, **env, 'WERROR': '1', 'limit': str(limit - 30)})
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
    r.code = code
    if code is None:
        r.note = f'stopped after {limit} s'
    if code not in (0, 77) and not r.failed:
        r.failed = 1
    return r


class Run:
    """One run. The clock, the speed and the way to run a step are arguments, so that its test needs no time.

    ended: hears of each step that has run whether it has passed. timed: the run has to end by minute 86."""

    def __init__(self, execute: Callable[[Step, int, dict[str, str]], Result], clock: Callable[[], float], slowness: float, jobs: int,
                 ended: Callable[[Step, bool], None], timed: bool = True):
        self.execute, self.clock, self.measured, self.jobs, self.ended, self.timed = execute, clock, slowness, jobs, ended, timed
        self.began = clock()
        self.took = self.expected = 0.0
        self.results: dict[Step, tuple[Result, float]] = {}  # with its seconds
        self.flaky: list[str] = []
        self.lock = threading.Lock()

    def slowness(self) -> float:
        """The measured one, or that of the steps so far if they were slower; those of the first minute say little."""
        return max(self.measured, self.took / self.expected if self.expected >= 60 else 0)

    def now(self) -> float:
        return self.clock() - self.began

    def needs(self, step: Step) -> float:
        return step.seconds * (1 if step.steady else self.slowness())

    def fits(self, step: Step) -> bool:
        return step.gate or not self.timed or self.now() + self.needs(step) <= STOP_S

    def step(self, step: Step) -> None:
        limit = int(2 * step.seconds * self.slowness()) + SPARE_S
        if self.timed:
            limit = min(limit, max(60, int(LAST_S - self.now())))
        print(f'==== {step.name}: {step.command}', flush=True)
        began = self.clock()
        r = self.execute(step, limit, {'CNK_TEST_SLOWNESS': f'{self.slowness():.1f}'})  # tests wait so much longer
        seconds = self.clock() - began
        with self.lock:
            if step.wide and not step.steady and not r.note:
                self.took, self.expected = self.took + seconds, self.expected + step.seconds
            print('\n'.join(r.log.decode('utf-8', 'replace').splitlines()[-150 if r.failed else -15:]))
            self.flaky += [line.decode('utf-8', 'replace') for line in re.findall(rb'^FLAKY .*', r.log, re.M)]
            self.ended(step, r.passed > 0 and not r.failed)
            self.count(step, r, seconds)

    def count(self, step: Step, r: Result, seconds: float) -> None:
        self.results[step] = r, seconds
        print(f'---- {self.line(step)}', flush=True)

    def line(self, step: Step) -> str:
        r, seconds = self.results[step]
        return f'{step.name:<26} {r.passed:6} passed {r.failed:4} failed {r.skipped:4} skipped {seconds:6.0f} s' + (f'  ({r.note})' if r.note else '')

    def leave_out(self, step: Step) -> None:
        with self.lock:
            self.count(step, Result(skipped=1, note=f'SKIPPED: it takes {self.needs(step):.0f} s, and minute {self.now() / 60:.0f} is over'), 0)

    def once_more(self, step: Step) -> None:
        """Nothing else runs meanwhile. The failure stands unless the step passes now."""
        first = self.results[step]
        self.step(step)
        r, _ = self.results[step]
        if r.passed and not r.failed:
            self.flaky += [f'FLAKY {step.name}: it passed the second time, alone', *reasons(first[0])]
        elif not r.failed:
            self.results[step] = first

    def steps(self, steps: Sequence[Step]) -> None:
        """In their order; those that are not wide run side by side."""
        running: dict[concurrent.futures.Future[None], Step] = {}

        def wait_for(most: int) -> None:
            """Until at most so many run. A step that may run once more does so now, before others use up its time."""
            while len(running) > most:
                for done in concurrent.futures.wait(running, return_when=concurrent.futures.FIRST_COMPLETED).done:
                    step = running.pop(done)
                    done.result()
                    if self.results[step][0].code == MAY_RETRY:
                        wait_for(0)
                        self.once_more(step)
                        break

        with concurrent.futures.ThreadPoolExecutor(self.jobs) as pool:
            for step in steps:
                wait_for(0 if step.wide or any(s.wide for s in running.values()) else self.jobs - 1)
                if self.fits(step):
                    running[pool.submit(self.step, step)] = step
                else:
                    self.leave_out(step)
            wait_for(0)

    def end(self, remark: str = '') -> int:
        print()
        for step, (r, _) in self.results.items():
            print('\n'.join([self.line(step), *reasons(r)]))
        print(*self.flaky, *filter(None, [remark]), f'in all: {self.now():.0f} s; this machine is {self.slowness():.1f} times slower than the reference', sep='\n')
        passed, failed, skipped = (sum(getattr(r, what) for r, _ in self.results.values()) for what in ('passed', 'failed', 'skipped'))
        print(f'{passed} passed, {failed} failed' + (f', {skipped} skipped' if skipped else ''), flush=True)
        return int(failed != 0)


def reasons(r: Result) -> list[str]:
    return [f'    {m.decode("utf-8", "replace")[:300]}' for m in REASONS.findall(r.log)[-20:]] if r.failed else []
