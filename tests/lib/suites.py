"""The programs of each suite of tests/run. They are found by their sources, so that a run can build just what it needs."""
import collections
import contextlib
import glob
import os
import re
import subprocess

from . import setups
from .programs import ROOT

# target: what make builds for it in the chosen variant. None: it is a script.
Program = collections.namedtuple('Program', 'name argv target')
SEEDS = f'{ROOT}/tests/sim/seeds'
SEEDS_AT_ONCE = 125  # a longer range is cut up, so that all processors have work until the end
with open(f'{ROOT}/tests/lib/seconds.txt') as table:
    MEASURED = [line.split() for line in table if not line.startswith('#')]
SECONDS = {row[1]: int(row[0]) for row in MEASURED}
SLOW = {row[1] for row in MEASURED if 'slow' in row}


def stems(pattern):
    return sorted(os.path.basename(path)[:-len('.c')] for path in glob.glob(f'{ROOT}/tests/{pattern}.c'))


def compiled(built, folder, name, *words):
    return Program(name, [f'{ROOT}/{built}/{folder}/{name}', *words], f'{built}/{folder}/{name}')


def units(built):
    return [*(compiled(built, 'unit', name) for name in stems('unit/test_*')),
            *(compiled(built, 'fuzz', f'replay_{name}', f'{ROOT}/tests/fuzz/corpus/{name[len("fuzz_"):]}') for name in stems('fuzz/fuzz_*'))]


def simulations(built, words=()):
    return [compiled(built, 'sim', name, *words) for name in stems('sim/sim_*')]


def seeds():
    """(simulation, first seed, last seed) for each line of tests/sim/seeds."""
    with open(SEEDS) as f:
        rows = [line.split()[:2] for line in f if line.strip() and not line.startswith('#')]
    return [(name, int(span.split('-')[0]), int(span.split('-')[-1])) for name, span in rows]


def seeded(built):
    return [compiled(built, 'sim', name, '--from', str(start), '--seeds', str(min(SEEDS_AT_ONCE, last - start + 1)))._replace(name=f'{name} {start}')
            for name, first, last in seeds() for start in range(first, last + 1, SEEDS_AT_ONCE)]


def scripts(pattern, words=()):
    paths = sorted(path for path in glob.glob(f'{ROOT}/tests/{pattern}') if os.path.isfile(path) and os.access(path, os.X_OK))
    return [Program(os.path.relpath(path, f'{ROOT}/tests'), [path, *words], None) for path in paths]


def starts_a_daemon(script):
    with open(script.argv[0]) as f:
        text = f.read()
    return not script.name.startswith('lint/') and 'Daemon(' in text and 'main(globals())' in text


def embedded(built):
    """The unit tests whose node follows the set-up (tests/unit/node_host.h)."""
    def follows(name):
        with open(f'{ROOT}/tests/unit/{name}.c') as f:
            return re.search(r'(?s)node_host\.h.*\bhost_(open|started)\(', f.read())
    return [compiled(built, 'unit', name) for name in stems('unit/test_*') if follows(name)]


def git(*words):
    return subprocess.run(['git', *words, '-z'], cwd=ROOT, capture_output=True, errors='surrogateescape', check=True).stdout.split('\0')[:-1]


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
    return units(built) + simulations(built) + scripts('lint/check_layers') + (scripts('lint/check_linters', files) if files else [])


def programs(suite, built, words):
    """The longest come first, but last in `quick`. words: arguments for each simulation and script."""
    def checks():
        return units(built) + simulations(built, words) + scripts('*/check_*', words)
    found = {
        'check': lambda: [p for p in checks() if p.name not in SLOW],
        'slow': lambda: [p for p in checks() if p.name in SLOW],
        'unit': lambda: units(built) + simulations(built, words),
        'quick': lambda: quick(built),
        'setup': lambda: [s for s in scripts('*/check_*', words) if starts_a_daemon(s)] + embedded(built) * setups.IS_CLUSTER,
        'sim': lambda: simulations(built, words) if words else seeded(built),
        'lint': lambda: scripts('lint/check_*', words),
        'ci': lambda: scripts('*/ci_*', words),
        'long': lambda: scripts('*/long_*', words),
    }[suite]()
    return sorted(found, key=lambda p: SECONDS.get(p.name.split()[0], 0), reverse=suite != 'quick')
