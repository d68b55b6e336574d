"""The programs of each suite of tests/run. They are found by their sources, so that a run can build just what it needs."""

import collections
import contextlib
import glob
import os
import re
import shlex
import subprocess

from . import rounds, setups
from .programs import ROOT
from .runner import PYTEST, has_functions

# target: what make builds for it in the chosen variant. None: it is a script. alone: nothing runs beside it.
Program = collections.namedtuple('Program', 'name argv target alone', defaults=(None, False))
SEEDS = f'{ROOT}/tests/sim/seeds'
SEEDS_AT_ONCE = 125  # a longer range is cut up, so that all processors have work until the end
with open(f'{ROOT}/tests/lib/seconds.txt') as table:
    MEASURED = [line.split() for line in table if not line.startswith('#')]
SECONDS = {row[1]: int(row[0]) for row in MEASURED}
SLOW = {row[1] for row in MEASURED if 'slow' in row}


def stems(pattern):
    return sorted(os.path.basename(path)[: -len('.c')] for path in glob.glob(f'{ROOT}/tests/{pattern}.c'))


def compiled(built, folder, name, *words):
    return Program(name, [f'{ROOT}/{built}/{folder}/{name}', *words], f'{built}/{folder}/{name}')


def units(built):
    """test_kafka_schema reads tables that are not part of the repository."""
    names = [
        name for name in stems('unit/test_*') if name != 'test_kafka_schema' or 'CHRONIK_PROTOCOL_TABLES' in os.environ
    ]
    return [
        *(compiled(built, 'unit', name) for name in names),
        *(
            compiled(built, 'fuzz', f'replay_{name}', f'{ROOT}/tests/fuzz/corpus/{name[len("fuzz_") :]}')
            for name in stems('fuzz/fuzz_*')
        ),
    ]


def simulations(built, words=()):
    return [compiled(built, 'sim', name, *words) for name in stems('sim/sim_*')]


def seeds():
    """(simulation, first seed, last seed) for each line of tests/sim/seeds."""
    with open(SEEDS) as f:
        rows = [line.split()[:2] for line in f if line.strip() and not line.startswith('#')]
    return [(name, int(span.split('-')[0]), int(span.split('-')[-1])) for name, span in rows]


def portion_of(first, last, portion):
    middle = (first + last) // 2
    return {None: (first, last), 'short': (first, middle), 'rest': (middle + 1, last)}[portion]


def seeded(built, portion=None):
    ranges = [(name, *portion_of(first, last, portion)) for name, first, last in seeds()]
    return [
        compiled(
            built, 'sim', name, '--from', str(start), '--seeds', str(min(SEEDS_AT_ONCE, last - start + 1))
        )._replace(name=f'{name} {start}-{min(start + SEEDS_AT_ONCE - 1, last)}')
        for name, first, last in ranges
        for start in range(first, last + 1, SEEDS_AT_ONCE)
    ]


def script(path, words=()):
    runner = PYTEST if has_functions(path) else []
    return Program(os.path.relpath(path, f'{ROOT}/tests'), [*runner, path, *words])


def scripts(pattern, words=()):
    return [script(path, words) for path in sorted(glob.glob(f'{ROOT}/tests/{pattern}')) if not path.endswith('~')]


def commands(line):
    """The programs of one line; release.txt describes the form."""
    if braces := re.search(r'\{(.*?)\}', line):
        return [p for word in braces[1].split(',') for p in commands(line.replace(braces[0], word, 1))]

    alone, variables, name, rest = re.fullmatch(r'(alone: )?((?:\w+=\S* )*)(\S+)(.*)', line).groups()
    found = scripts(name.removeprefix('tests/')) if name.startswith('tests/') else [Program(name, [name])]
    assert found, f'{name} does not exist'
    return [
        Program(variables + p.name + rest, ['env', *variables.split(), *p.argv, *shlex.split(rest)], alone=bool(alone))
        for p in found
    ]


def listed(name):
    with open(f'{ROOT}/tests/{name}.txt') as f:
        return [p for line in map(str.strip, f) if line and not line.startswith('#') for p in commands(line)]


def script_of(program):
    """The script that it runs as a whole, and in the plain set-up. A run under ASan counts as such a run."""
    return re.sub(r'^\w+=build/asan/\S+ | --all$', '', program.name)


def product():
    """A new script needs no line in a list."""
    taken = {script_of(p) for name in ('features', 'sanitized', 'release', 'packages') for p in listed(name)}
    return listed('release') + [p for p in scripts('*/test_*.py') + scripts('*/ci_*') if p.name not in taken]


def packages():
    """A pattern in its list may match a script of the gate."""
    taken = {p.name for p in listed('features')}
    return [p for p in listed('packages') if p.name not in taken]


RELEASE_PARTS = {'release': (product, packages), 'product': (product,), 'packages': (packages,)}


def starts_a_daemon(program):
    with open(path := program.argv[-1]) as f:
        return not program.name.startswith('lint/') and has_functions(path) and 'Daemon(' in f.read()


def embedded(built):
    """The unit tests whose node follows the set-up (tests/unit/node_host.h)."""

    def follows(name):
        with open(f'{ROOT}/tests/unit/{name}.c') as f:
            return re.search(r'(?s)node_host\.h.*\bhost_(open|started)\(', f.read())

    return [compiled(built, 'unit', name) for name in stems('unit/test_*') if follows(name)]


def git(*words):
    return subprocess.run(
        ['git', *words, '-z'], cwd=ROOT, capture_output=True, errors='surrogateescape', check=True
    ).stdout.split('\0')[:-1]


def changed_since(commit):
    """Committed or not, and deleted ones too."""
    return git('diff', '--name-only', '--no-renames', commit) + git('ls-files', '--others', '--exclude-standard')


def changed_files():
    """Those that are not committed. If there are none, those of the last commit."""
    with contextlib.suppress(subprocess.CalledProcessError):
        return changed_since('HEAD') or changed_since('HEAD^')
    return []


def quick(built):
    """The layers, the linters for the changed files, and all programs in C. tests/run keeps those that link a changed file."""
    files = [path for path in changed_files() if os.path.isfile(f'{ROOT}/{path}')]
    return (
        units(built)
        + simulations(built)
        + scripts('lint/check_layers')
        + (scripts('lint/check_linters', files) if files else [])
    )


def is_slow(program):
    """Simulations and fuzz corpora give the same result on every machine, so a user's `make check` leaves them out."""
    return program.name in SLOW or program.name.startswith(('sim_', 'replay_'))


def programs(suite, built, words=(), portion=None):
    """The longest come first, but last in `quick`. words: arguments for each simulation.

    portion: 'short' for the part of `unit` or `sim` that the gate runs, and 'rest' for the other part."""
    if suite in RELEASE_PARTS:
        return rounds.longest_first([p for part in RELEASE_PARTS[suite] for p in part()])

    def in_c():
        """A simulation has one thread, so TSan finds nothing there."""
        return units(built) + ([] if built.endswith('/tsan') else simulations(built, words))

    def checks():
        return in_c() + scripts('*/check_*')

    found = {
        'check': lambda: [p for p in checks() if not is_slow(p)],
        'slow': lambda: [p for p in checks() if is_slow(p)],
        'unit': lambda: [p for p in in_c() if portion != ('short' if p.name in SLOW else 'rest')],
        'quick': lambda: quick(built),
        'setup': lambda: [s for s in scripts('*/check_*') if starts_a_daemon(s)] + embedded(built) * setups.IS_CLUSTER,
        'sim': lambda: simulations(built, words) if words else seeded(built, portion),
        'lint': lambda: scripts('lint/check_*'),
        'features': lambda: listed('features'),
        'sanitized': lambda: listed('sanitized'),
        'coverage': lambda: (
            [p for p in checks() if not p.name.startswith('lint/')]
            + [
                p
                for p in listed('features')
                if not re.match('(abi|bench|bindings|clients/run|crash|deploy|(cluster|world)/test)', p.name)
            ]
            + [p for folder in ('world', 'cluster') for p in scripts(f'{folder}/test_*.py')]
        ),
        'long': lambda: [p._replace(alone=True) for p in scripts('*/long_*')],
    }[suite]()
    return sorted(found, key=lambda p: SECONDS.get(p.name.split()[0], 0), reverse=suite != 'quick')
