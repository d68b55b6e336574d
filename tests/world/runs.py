"""Runs one sequence of steps in a new world: a forked child with a directory of its own.

The child writes its state to a file before each step, so a crash has its steps too."""

import ctypes
import gc
import os
import pathlib
import pickle
import pkgutil
import random
import re
import resource
import shutil
import signal
import sys
import tempfile
import traceback

import kernel
import standard
import tolerances
import turns
from backend import WorldSession
from brokers import SPEED
from environment import LIBRARY
from hunting import Run
from steps import script
from verdicts import Violation

from lib import messages

MEMORY_DISK, MEMORY_DISK_BYTES_MIN = '/dev/shm', 1 << 30
CRASH = (
    r'invariant does not hold: .*|the world halts: .*|SUMMARY: .*|runtime error: .*|(?m:^[\w.]+(Error|Failed|NotYet)\b)'
)


def report(s, steps, violation=None):
    found = violation and (violation.invariant, violation.symptom, str(violation.detail))
    hashes = f'sent {kernel.traffic_hash(0):016x} written {kernel.traffic_hash(1):016x}'
    note = f'{kernel.now() / kernel.SECOND:.0f} virtual s, {hashes}'
    pathlib.Path('report').write_bytes(pickle.dumps((steps, found, s.refused, s.tolerated, note)))


def play(steps, excused, seed=0, bug=None, scene=None, **setup):
    kernel.begin(seed)
    standard.replace(seed)
    turns.speed = SPEED if setup.get('fast') else 1
    if bug:
        kernel.plant(bug.encode())

    scene = pkgutil.resolve_name(scene) if isinstance(scene, str) else scene
    s = WorldSession(kernel.ROOT, excused, **setup)
    report(s, [])
    turns.renew_cpu_limit()
    s.begin()

    try:
        for step in steps:
            turns.renew_cpu_limit()
            report(s, [*s.steps, step])
            s.play_step(seed, *step)
        if scene:
            random.seed(seed)
            scene(s)
    except Violation as v:
        report(s, s.steps, v)
    else:
        report(s, s.steps)


def child(folder, setup, steps, excused):
    code = 1
    try:
        os.chdir(folder)
        os.dup2(os.open('errors', os.O_WRONLY | os.O_CREAT), 2)
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        gc.callbacks.clear()  # Hypothesis has one
        gc.freeze()

        play(steps, excused, **setup)
        code = 0
    except Exception:
        traceback.print_exc()
    finally:
        if '/coverage/' in LIBRARY:
            ctypes.CDLL(None).exit(code)  # it writes the counters
        os._exit(code)


def forked(*arguments):
    """Returns the child's exit code."""
    messages.schemas()  # once for all children
    sys.stdout.flush()
    pid = os.fork() or child(*arguments)
    try:
        return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    except KeyboardInterrupt:
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)
        raise


def crash(code, errors):
    if code == -signal.SIGPROF:
        return 11, 'a step exceeds its CPU time', f'{turns.CPU_LIMIT_S} s'

    said = re.search(CRASH, errors)
    return 11, re.sub(r'0x\w+|\b\d+\b', 'N', said[0]) if said else f'exit code {code}', f'\n{errors[:8000]}'


def run(setup, steps, excused=(), log_bytes=2000):
    """setup: the arguments of Brokers, and also `seed`, `bug`, and `scene`, a function or its name."""
    has_room = os.access(MEMORY_DISK, os.W_OK) and shutil.disk_usage(MEMORY_DISK).free > MEMORY_DISK_BYTES_MIN
    with tempfile.TemporaryDirectory(prefix='chronik-world-', dir=MEMORY_DISK if has_room else None) as name:
        folder = pathlib.Path(name)
        code = forked(folder, setup, steps, excused)
        errors = (folder / 'errors').read_text(errors='replace')
        assert (folder / 'report').exists(), errors

        played, found, refused, tolerated, note = pickle.loads((folder / 'report').read_bytes())
        logs = {path.relative_to(folder): path.read_text() for path in sorted(folder.glob('**/node*.log'))}

    found = crash(code, errors) if code else found
    test = script(setup | tolerances.excused_by(tolerated), played, 'Sequence', ())
    output = ''.join(f'{path}:\n{text[-log_bytes:]}\n' for path, text in logs.items()) + test
    return Run(setup, played, found and Violation(*found), output, refused, tolerated, note)
