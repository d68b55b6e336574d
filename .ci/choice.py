"""Which steps a run takes. The choice depends on the files, on .ci/base and on the notes, and never on chance or the clock.

A step's fingerprint is a hash of its command and of all files that it covers. A step has changed if its fingerprint differs from that
in the commit of .ci/base. build/ci/passed.json notes the fingerprint with which each step has last passed, and its skips.
A step counts as passed only while .ci/skips.txt lists each of them."""
import fcntl
import fnmatch
import functools
import hashlib
import json
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Sequence
from typing import Any

from rules import BUILD_FILES
from steps import Step

Tree = dict[str, str]  # path → its mode and blob
BASE, LIST, SKIPS = '.ci/base', '.ci/steps.py', '.ci/skips.txt'


@functools.cache
def matcher(*patterns: str) -> re.Pattern[str]:
    return re.compile('|'.join(fnmatch.translate(p + below) for p in patterns for below in ('', '/*')) or '(?!)')


def covered(paths: str, tree: Tree) -> list[str]:
    words = set(paths.split())
    given = sorted(p for p in words if not p.startswith('!'))
    any_file, documents = matcher(*given), matcher(*(p for p in given if p.endswith('.md')))
    taken_out = matcher(*sorted(p[1:] for p in words if p.startswith('!')))
    return [path for path in tree if path in words or (documents if path.endswith('.md') else any_file).match(path) and not taken_out.match(path)]


def fingerprint(step: Step, tree: Tree) -> str:
    return hashlib.sha256(json.dumps([step.command, sorted((path, tree[path]) for path in covered(step.paths, tree))]).encode()).hexdigest()


class Checkout:
    def __init__(self, root: str) -> None:
        self.root, self.notes = root, f'{root}/build/ci/passed.json'

    def git(self, *words: str, **env: str) -> str | None:
        try:
            r = subprocess.run(['git', *words], cwd=self.root, capture_output=True, text=True, errors='replace', env={**os.environ, **env})
        except FileNotFoundError:
            return None
        return None if r.returncode else r.stdout

    def tree(self, commit: str) -> Tree | None:
        """None if the clone lacks the commit."""
        listed = self.git('ls-tree', '-r', '-z', '--end-of-options', commit)
        return None if listed is None else {path: blob for blob, path in (row.split('\t', 1) for row in listed.split('\0')[:-1])
                                            if path not in (BASE, SKIPS)}

    def files(self) -> Tree | None:
        """As they are on the disk, committed or not. None without git."""
        index = self.git('rev-parse', '--git-path', 'index')
        if index is None:
            return None
        with tempfile.TemporaryDirectory() as folder:
            shutil.copy2(os.path.join(self.root, index.strip()), f'{folder}/index')
            added = self.git('add', '--all', GIT_INDEX_FILE=f'{folder}/index')
            written = None if added is None else self.git('write-tree', GIT_INDEX_FILE=f'{folder}/index')
        return self.tree(written.strip()) if written else None

    def base(self) -> str:
        try:
            with open(f'{self.root}/{BASE}') as f:
                named = f.read().strip()
            return named if re.fullmatch('[0-9a-f]{7,64}', named) else ''  # a branch would move by itself
        except FileNotFoundError:
            return ''

    def passed(self) -> dict[str, list[str]]:
        """A step's name → its fingerprint, then its skips."""
        try:
            with open(self.notes) as f:
                return {name: noted for name, noted in dict(json.load(f)).items() if isinstance(noted, list)}
        except (FileNotFoundError, ValueError):
            return {}

    def note(self, step: Step, passed_with: Tree | None, skips: Sequence[str] = ()) -> None:
        """passed_with: the files at the run's start, or None if the step has not passed. A step whose files have changed since is not noted."""
        now = self.files()
        os.makedirs(os.path.dirname(self.notes), exist_ok=True)
        with open(f'{self.notes}.lock', 'w') as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # two runs may share a checkout
            notes = {name: noted for name, noted in self.passed().items() if name != step.name}
            if passed_with is not None and now is not None and fingerprint(step, now) == fingerprint(step, passed_with):
                notes[step.name] = [fingerprint(step, now), *skips]
            with open(f'{self.notes}.new', 'w') as f:
                json.dump(notes, f, indent=0)
            os.replace(f'{self.notes}.new', self.notes)

    def commands(self, commit: str) -> set[str]:
        """Those of the commit's own list of steps. None of them if today's rules cannot read that list."""
        scope: dict[str, Any] = {'__name__': Step.__module__, '__file__': f'{self.root}/{LIST}'}
        try:
            exec(self.git('show', f'{commit}:{LIST}') or '', scope)
        except (ImportError, TypeError):
            return set()
        return {step.command for step in scope.get('STEPS', ())}

    def changed(self, steps: Sequence[Step]) -> list[Step]:
        """Those that always run, and those whose command or paths have changed. All of them if the clone lacks the base."""
        now, then = self.files(), self.tree(self.base())
        if now is None or then is None:
            return list(steps)
        passed = self.commands(self.base())
        return [s for s in steps if s.always or s.prepares or s.command not in passed or fingerprint(s, now) != fingerprint(s, then)]

    def narrowed(self, steps: Sequence[Step]) -> list[Step]:
        """Those that may leave out the programs that link no changed file: they have passed at the base, with the same build files."""
        now, then = self.files(), self.tree(self.base())
        if now is None or then is None or any(now.get(path) != then.get(path) for path in BUILD_FILES.split()):
            return []
        passed = self.commands(self.base())
        return [s for s in steps if s.linked and s.command in passed]

    def listed_skips(self) -> tuple[str, ...]:
        try:
            with open(f'{self.root}/{SKIPS}') as f:
                return tuple(filter(None, (re.split(r'(?:^|\s)#', line)[0].strip() for line in f)))
        except FileNotFoundError:
            return ()

    def unlisted_skips(self, steps: Sequence[Step]) -> dict[str, list[str]]:
        """Of their last passes, by the step's name."""
        notes, listed = self.passed(), self.listed_skips()
        return {s.name: skips for s in steps if (skips := [skip for skip in notes.get(s.name, [])[1:] if not skip.startswith(listed)])}

    def open_steps(self, steps: Sequence[Step], tree: Tree | None) -> list[Step]:
        """Those that have not passed with these files."""
        notes, skipping = self.passed(), self.unlisted_skips(steps)
        return [s for s in steps if tree is None or s.name in skipping or notes.get(s.name, [''])[0] != fingerprint(s, tree)]

    def move_base(self, steps: Sequence[Step]) -> str:
        """Moves it to HEAD if every step has passed with the files of that commit. Returns a sentence for the user."""
        head = (self.git('rev-parse', 'HEAD') or '').strip()
        if left := self.open_steps(steps, self.tree(head)):
            return f'{BASE} stays. These steps have not passed with the files of the last commit: {" ".join(s.name for s in left)}'
        with open(f'{self.root}/{BASE}', 'w') as f:
            f.write(f'{head}\n')
        return f'Everything has passed, so {BASE} names {head[:10]} now. Commit that file.'
