"""Which programs in C a changed file can affect. The programs link libchronik.a and libsim.a statically. So the symbols of the objects
tell which objects each program has, and the compiler's *.d files tell their sources and headers."""

import collections
import functools
import glob
import os
import subprocess

from .programs import ROOT

BUILD_FILES = {'Makefile', 'configure.ac', 'config.mk.in'}


def object_of(program):
    """Relative to a variant's obj/."""
    folder, name = program.target.split('/')[-2:]
    return f'tests/{folder}/{name.removeprefix("replay_")}.o'


def files_of_programs(built, programs):
    """A program's name → the files that it is made from. None unless the objects of all of them are built."""
    folder = os.path.join(ROOT, built, 'obj')
    patterns = ('lib/*/*/*.o', 'gen/*/*/*.o', 'tests/sim/*.o')
    archived = [os.path.relpath(path, folder) for pattern in patterns for path in glob.glob(f'{folder}/{pattern}')]
    archived = [name for name in archived if not name.startswith(('tests/sim/sim_', 'tests/sim/prog_'))]
    mains = {'unit': 'tests/unit/mark_point.o', 'fuzz': 'tests/fuzz/replay_main.o'}  # the Makefile links them, too
    own = {p.name: [object_of(p), *filter(None, [mains.get(p.target.split('/')[-2])])] for p in programs}
    objects = sorted({*archived, *(name for names in own.values() for name in names)})
    if not archived or not all(os.path.exists(f'{folder}/{name[:-1]}{ending}') for name in objects for ending in 'od'):
        return None
    homes, needs, in_archive = collections.defaultdict(set), collections.defaultdict(set), set(archived)
    for line in subprocess.run(
        ['nm', '-A', '-P', '-g', *objects], cwd=folder, capture_output=True, text=True, check=True
    ).stdout.splitlines():
        name, symbol, kind = line.split()[:3]
        if kind in 'Uwv':
            needs[name[:-1]].add(symbol)
        elif name[:-1] in in_archive:
            homes[symbol].add(name[:-1])
    calls = {name: {home for symbol in needs[name] for home in homes[symbol]} for name in objects}

    @functools.cache
    def sources(name):
        """Generated code counts as its module's."""
        with open(f'{folder}/{name[:-1]}d') as f:
            words = [word for word in f.read().split() if word != '\\' and not word.endswith(':')]
        return {os.path.normpath(word).replace(f'{built}/gen/', 'lib/') for word in words}

    def files(new):
        reached = set(new)
        while new:
            more = calls[new.pop()] - reached
            reached |= more
            new += more
        return set().union(*map(sources, reached))

    return {name: files(names) for name, names in own.items()}


def affected(made_from, path):
    """The names of the programs. A file that none is made from, such as data or a deleted source, stands for its module or folder."""
    if path in BUILD_FILES:
        return set(made_from)
    if direct := {name for name, files in made_from.items() if path in files}:
        return direct
    parts = path.split('/')
    depth = 3 if parts[0] == 'lib' else 2
    if (
        len(parts) <= depth
        or path.endswith('.md')
        or path.endswith('.c')
        and parts[depth] != 'gen'
        and os.path.exists(f'{ROOT}/{path}')
    ):
        return set()
    module = '/'.join(parts[:depth]) + '/'
    return {name for name, files in made_from.items() if any(file.startswith(module) for file in files)}


def chosen(built, programs, changed):
    """Those that a changed file can affect. All of them if that is unknown."""
    made_from = files_of_programs(built, programs)
    if made_from is None:
        return programs
    names = set().union(*(affected(made_from, path) for path in changed))
    return [p for p in programs if p.name in names]


def untested(built, programs, changed):
    """The changed sources of the library that no program links. Those without code in this build, such as another processor's, do not count."""

    def has_code(path):
        return subprocess.run(
            ['nm', '-g', '--defined-only', os.path.join(ROOT, built, 'obj', f'{path[:-1]}o')],
            capture_output=True,
            check=False,
        ).stdout

    made_from = files_of_programs(built, programs)
    sources = [
        path
        for path in changed
        if path.startswith('lib/') and path.count('/') == 3 and path.endswith('.c') and os.path.exists(f'{ROOT}/{path}')
    ]
    return [path for path in sources if made_from is not None and not affected(made_from, path) and has_code(path)]
