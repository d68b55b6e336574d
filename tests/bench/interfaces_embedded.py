"""Builds and runs the programs of `interfaces`, which steps/steps.h describes."""

import collections
import os
import re
import shutil
import statistics
import subprocess
import sys
from pathlib import Path

from interfaces_inputs import records, text_of

from lib import BUILD, CACHE, ROOT, clean_env

PROGRAMS = 'C', 'Go', 'Rust', 'Python', 'SQLite', 'sqlite3'
STEPS = f'{ROOT}/tests/bench/steps'
# The records of the small input, and their further options.
INPUTS = {
    'wal': (5000, {}),
    'wal-large': (100, {'padding': 30000}),
    'log': (5000, {}),
    'topic': (15000, {}),
    'queue': (3000, {'keys': 100}),
    'ordered': (3000, {'keys': 100}),
    'schedule': (4000, {}),
    'machine': (3000, {}),
}


class Embedded:
    def __init__(self, folder, seed):
        self.folder, self.seed, self.commands, self.costs = folder, seed, {}, {}

        # pkg-config gets the build's own files, so nothing has to be installed.
        description = re.sub(r'(?m)^libdir=.*', f'libdir={BUILD}', Path(BUILD, 'chronik.pc').read_text())
        Path(folder, 'chronik.pc').write_text(re.sub(r'(?m)^includedir=.*', f'includedir={ROOT}/include', description))
        self.env = clean_env(
            PKG_CONFIG_PATH=folder,
            LIBCHRONIK=os.path.realpath(f'{BUILD}/libchronik.so'),
            LIBCHRONIK_SYS='pkg-config',
            PYTHONPATH=f'{ROOT}/bindings/python/src',
            CARGO_TARGET_DIR=f'{CACHE}/interfaces-rust',
        )

    def run(self, *argv, cwd=None):
        return subprocess.run(argv, stdout=subprocess.PIPE, text=True, env=self.env, cwd=cwd, check=True).stdout

    def build(self, side):
        program = f'{self.folder}/{side}'
        if side in ('Python', 'sqlite3'):
            return [sys.executable, '-B', f'{STEPS}/package.py', side]

        if side == 'Rust':
            self.run('cargo', 'build', '-q', '--release', '--locked', '--example', 'steps', cwd=f'{ROOT}/bindings/rust')
            shutil.copy(f'{self.env["CARGO_TARGET_DIR"]}/release/examples/steps', program)
        elif side == 'Go':  # Go's cache may have the checkout with another library's flags.
            self.run(
                'go',
                'build',
                '-o',
                program,
                './internal/steps',
                cwd=shutil.copytree(f'{ROOT}/bindings/go', f'{program}-module'),
            )
        else:
            source, package = ('library.c', 'chronik') if side == 'C' else ('sqlite.c', 'sqlite3')
            flags = self.run('pkg-config', '--cflags', '--libs', package).split()
            self.run('cc', '-O2', '-o', program, f'{STEPS}/{source}', *flags)
        return [program]

    def run_feature(self, side, feature, scale):
        """Returns each step's seconds for an operation: the median of the rounds behind the first."""
        if side not in self.commands:
            self.commands[side] = self.build(side)
        about, options = INPUTS[feature]
        data, given = Path(self.folder, 'data'), Path(self.folder, 'input')
        given.write_bytes(text_of(records(self.seed, about * scale, **options)))
        data.mkdir()

        rounds = collections.defaultdict(list)
        for line in self.run(*self.commands[side], feature.split('-')[0], data, given).splitlines():
            step, operations, seconds = line.split()
            rounds[step].append(float(seconds) / int(operations))

        shutil.rmtree(data)
        return {step: statistics.median(costs[1:]) for step, costs in rounds.items()}

    def cost(self, side, work, scale):
        feature, step = work.split('.')
        if (side, feature, scale) not in self.costs:
            self.costs[side, feature, scale] = self.run_feature(side, feature, scale)
        return self.costs[side, feature, scale][step]
