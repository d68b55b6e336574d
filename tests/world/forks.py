"""Forks the world at each call that can fail. The child gets the fault and ends the script, while the parent waits."""

import collections
import contextlib
import ctypes
import os
import pathlib
import re
import signal
import subprocess
import traceback

import kernel
import turns
from environment import LIBRARY

MEMORY, READ, CHANGE, SOCKET = 1, 2, 4, 8
PASSES, FAILS, LACKS_SPACE, DIES = range(4)
# A power cut at any other call leaves the same disk as one at the next change, with fewer acknowledgements.
FAULTS = {
    'memory': (MEMORY, FAILS),
    'disk': (READ | CHANGE, FAILS),
    'space': (CHANGE, LACKS_SPACE),
    'socket': (SOCKET, FAILS),
    'power-all': (CHANGE, DIES),
    'power-some': (CHANGE, DIES),
}
CHILD_CPU_S = 20

Judge = ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_int, ctypes.POINTER(ctypes.c_size_t), ctypes.c_int)
judge_calls = kernel.function('judge_calls', None, ctypes.c_uint, Judge)


def mapped_range():
    lines = pathlib.Path('/proc/self/maps').read_text().splitlines()
    edges = [int(n, 16) for line in lines if os.path.realpath(LIBRARY) in line for n in line.split()[0].split('-')]
    return range(min(edges), max(edges))


def offsets_of(functions):
    table = subprocess.check_output(['nm', '-Sp', LIBRARY], text=True)
    found = re.findall(rf'^(\w+) (\w+) [tT] (?:{functions})(?:\..*)?$', table, re.MULTILINE)
    return {int(start, 16) + n + 1 for start, size in found for n in range(int(size, 16))}


def source_lines(offsets):
    given = ''.join(f'{offset - 1:x}\n' for offset in offsets)
    lines = subprocess.check_output(['addr2line', '-fp', '-e', LIBRARY], input=given, text=True)
    return re.sub(r' at \S*?/(lib|tests)/| \(discr.*', ' ', lines)


class Forks:
    """depth: a call is left out if so many of its frames are in `seen`; 0 takes all calls.

    within: only the calls below the functions that this pattern names."""

    def __init__(self, faults, depth, within=None):
        self.faults, self.depth, self.within = faults, depth, within and offsets_of(within)
        self.seen, self.counts, self.mapped = set(), collections.Counter(), mapped_range()
        self.fault = None  # a child's

    @contextlib.contextmanager
    def at_each_call(self):
        """The first child has no fault, so a wrong script fails only once."""
        judge = Judge(self.judge)
        if not self.fork('none', ()) and not self.counts['finds']:
            judge_calls(MEMORY | READ | CHANGE | SOCKET, judge)
        try:
            yield
        finally:
            judge_calls(0, Judge())

    def judge(self, kind, addresses, depth):
        try:
            return self.outcome(kind, tuple(a - self.mapped.start for a in addresses[:depth] if a in self.mapped))
        except BaseException:  # ctypes would go on
            traceback.print_exc()
            os._exit(1)

    def outcome(self, kind, stack):
        if self.within is not None and self.within.isdisjoint(stack):
            return PASSES

        self.counts['calls'] += 1
        for fault in self.faults:
            (kinds, outcome), key = FAULTS[fault], (fault, stack[: self.depth])
            if kind & kinds and not (self.depth and key in self.seen):
                self.seen.add(key)
                self.counts[fault] += 1
                if self.fork(fault, stack):
                    return outcome
        return PASSES

    def fork(self, fault, stack):
        """Returns true in the child."""
        turns.renew_cpu_limit()
        saved = {path: path.read_bytes() for path in pathlib.Path().rglob('node*')}
        if (pid := os.fork()) == 0:
            self.fault = fault
            judge_calls(0, Judge())
            os.dup2(os.open('child-errors', os.O_WRONLY | os.O_CREAT | os.O_TRUNC), 2)
            signal.setitimer(signal.ITIMER_PROF, CHILD_CPU_S)
            return True

        if code := os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]):
            self.report(fault, stack, code)
        for path, data in saved.items():  # logs and ready lines are real files, and their writers append
            path.write_bytes(data)
        return False

    def report(self, fault, stack, code):
        errors = pathlib.Path('child-errors').read_text(errors='replace')
        crash = [int(offset, 16) for offset in re.findall(r'libworld\.so\(\+(\w+)\)', errors)]
        said = re.sub(r'.*\[0x\w+\]\n', '', errors)[:4000] + (source_lines(crash) if crash else '')
        logs = [f'{path}:\n{path.read_text()[-1500:]}' for path in sorted(pathlib.Path().rglob('node*.log'))]

        self.counts['finds'] += 1
        print(f'FAIL {fault}, exit code {code}: {said}the call:\n{source_lines(stack)}', *logs, sep='\n', flush=True)
