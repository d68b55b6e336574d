"""A round of the release suite: the commands that have passed at this commit, and the time that each has taken."""

import hashlib
import math
import pathlib
import re
import subprocess
import threading
from typing import NamedTuple

from .programs import ROOT

RECORDED = pathlib.Path(ROOT, 'tests/lib/release_seconds.txt')
HEAD = """\
# The wall-clock seconds and the CPU seconds of each command of the release suite, on two processors. The longest start first.
# A round leaves its own table in build/round/seconds.txt. Copy that file here.
"""


class Time(NamedTuple):
    wall_s: float
    cpu_s: float


def times(path):
    """Command → its Time."""
    rows = re.findall(r'(?m)^ *(\d+) +(\d+) (.*)', path.read_text()) if path.exists() else []
    return {name: Time(int(wall_s), int(cpu_s)) for wall_s, cpu_s, name in rows}


def longest_first(programs):
    """A command without a recorded time may be long. Those that run alone keep their order."""
    known = times(RECORDED)
    beside = sorted((p for p in programs if not p.alone), key=lambda p: -known.get(p.name, [math.inf])[0])
    return beside + [p for p in programs if p.alone]


def file_of(folder, program, suffix):
    return pathlib.Path(folder, re.sub(r'\W+', '-', program.name) + f'.{suffix}')


def sources():
    """Names the commit, and any changes that are not committed. Outside a repository it is empty."""

    def git(*words):
        return subprocess.run(['git', *words], cwd=ROOT, capture_output=True, check=False).stdout

    commit = git('rev-parse', '--verify', '-q', 'HEAD').decode().strip()
    added = git('ls-files', '--others', '--exclude-standard', '-z').split(b'\0')[:-1]
    changes = git('diff', '--binary', 'HEAD') + b''.join(added) + git('hash-object', '--', *added)
    return f'{commit} with changes {hashlib.sha256(changes).hexdigest()[:16]}' if commit and changes else commit


class Round:
    """A stamp beside a command's log names the sources with which it has passed."""

    def __init__(self, folder):
        self.folder, self.sources, self.lock = folder, sources(), threading.Lock()
        self.table = pathlib.Path(folder, 'seconds.txt')
        self.times = times(RECORDED) | times(self.table)

    def has_passed(self, program):
        stamp = file_of(self.folder, program, 'passed')
        return bool(self.sources) and stamp.exists() and stamp.read_text() == self.sources

    def record(self, program, took, has_passed):
        """A command that has failed may have ended early. One that saw the sources change has tested no single commit."""
        stamp = file_of(self.folder, program, 'passed')
        stamp.unlink(missing_ok=True)
        if not has_passed:
            return

        if sources() == self.sources:
            stamp.write_text(self.sources)

        with self.lock:
            self.times[program.name] = took
            rows = [f'{wall_s:4.0f} {cpu_s:4.0f} {name}\n' for name, (wall_s, cpu_s) in sorted(self.times.items())]
            self.table.write_text(HEAD + ''.join(rows))
