"""A copy of the checkout that is configured without parts. It takes the checkout's objects, so only the stand-ins are compiled."""

import contextlib
import os
import re
import shutil
import subprocess
import tempfile

from lib import ROOT

PARTS = ('console', 'http', 'links', 'registry', 'search', 'sql', 'testkit')
SOURCES = 'Makefile configure.ac config.mk.in configure include lib server examples pkgconfig tests'


class Tree:
    def __init__(self, folder, variants):
        self.folder = folder
        built = [
            f'build/{variant}/{name}'
            for variant in variants
            for name in ('flags', 'calls.native', 'gen', 'host', 'obj')
        ]
        names = [name for name in (*SOURCES.split(), 'build/headers', *built) if os.path.exists(f'{ROOT}/{name}')]
        subprocess.run(['cp', '-a', '--parents', *names, folder], cwd=ROOT, check=True)
        self.env = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith(('MAKE', 'CNK_', 'CHRONIK', 'WERROR'))
        }

    def run(self, *argv, **env):
        return subprocess.run(
            argv,
            cwd=self.folder,
            env={**self.env, **env},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )

    def must(self, *argv, **env):
        done = self.run(*argv, **env)
        assert done.returncode == 0, f'{argv}: {done.stdout[-3000:]}{done.stderr[-3000:]}'
        return done.stdout

    def configure(self, parts, *more):
        """Returns the parts that are left out then."""
        self.must('./configure', '--config-cache', *(f'--without-{part}' for part in parts), *more)
        return self.left_out()

    def left_out(self):
        with open(f'{self.folder}/build/config.mk') as f:
            return set(re.search(r'(?m)^WITHOUT *:=(.*)', f.read())[1].split())

    def make(self, variant, *files):
        """Returns the files' paths. With another WERROR than the checkout's, make would compile everything again."""
        strict = self.run('grep', '-q', '-e', '-Werror', f'build/{variant}/flags').returncode == 0
        self.must(
            'make',
            '-s',
            f'VARIANT={variant}',
            *(f'build/{variant}/{name}' for name in files),
            WERROR='1' if strict else '',
        )
        return [f'{self.folder}/build/{variant}/{name}' for name in files]

    def link(self, example, *flags):
        """Links an example with libchronik.a, strips it, and runs it. Returns its bytes and the shared libraries that it names."""
        (archive,) = self.make('release', 'libchronik.a')
        (pc,) = self.make('release', 'chronik.pc')
        private = self.must('sed', '-n', 's/^Libs.private://p', pc).split()
        self.must(
            'cc',
            '-O2',
            '-s',
            '-Iinclude',
            f'examples/{example}.c',
            archive,
            '-Wl,--as-needed',
            *private,
            *flags,
            '-o',
            example,
        )
        self.must(f'./{example}', tempfile.mkdtemp(dir=self.folder))
        return os.path.getsize(f'{self.folder}/{example}'), set(
            re.findall(r'NEEDED +lib([\w+]+)', self.must('objdump', '-p', example))
        )


@contextlib.contextmanager
def copy(*variants):
    folder = tempfile.mkdtemp(prefix='chronik-small-')
    try:
        yield Tree(folder, variants)
    finally:
        shutil.rmtree(folder)
