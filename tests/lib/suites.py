"""The programs of each suite of tests/run. They are found by their sources, so that a run can build just what it needs."""
import collections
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
# `make check` has five minutes, the build included. These programs take about ten seconds or more each, so they are `make check-slow`.
SLOW = '''test_tier test_node_host test_node_index test_broker_groups test_wal_fsck test_segment_pack test_search_index test_broker_pressure
    test_node_producer test_node_memory sim_cluster sim_compact sim_pace sim_broker sim_kafka daemon/check_bench storage/check_recover storage/check_damage library/check_examples
    lint/check_linters lint/check_headers lint/check_configured test_wal test_log_api replay_fuzz_wal sim_tier cluster/check_absent_node
    test_wal_public test_broker_recovery test_node_search test_query_tasks test_log_archive sim_search cluster/check_directory'''.split()
# These begin first, so that none of them is left to run alone at the end.
LONGEST = SLOW + '''daemon/check_chronikd cluster/check_two_replicas cluster/check_grows lint/check_docs
    cluster/check_racks admin/check_ctl cluster/check_cut_off security/check_security search/check_search'''.split()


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


def changed_files():
    """Those that are not committed. If there are none, those of the last commit."""
    def git(*words):
        return subprocess.run(['git', *words, '-z'], cwd=ROOT, capture_output=True, errors='surrogateescape').stdout.split('\0')[:-1]
    changed = git('diff', '--name-only', 'HEAD') + git('ls-files', '--others', '--exclude-standard') or git('diff', '--name-only', 'HEAD^')
    return [path for path in changed if os.path.isfile(f'{ROOT}/{path}')]


def quick(built, files):
    """The linters for the files, the layers, and the programs that carry the name of a changed module or test."""
    modules = {path.split('/')[1] for path in files if path.startswith('lib/') and not path.endswith('.md')}
    tests = {os.path.basename(path)[:-len('.c')] for path in files if path.startswith('tests/') and path.endswith('.c')}
    programs = [p for p in units(built) + simulations(built)
                if (name := p.name.removeprefix('replay_')) in tests or name.split('_')[1] in modules]
    return programs + scripts('lint/check_layers') + (scripts('lint/check_linters', files) if files else [])


def programs(suite, built, words):
    """The longest come first. words: arguments for each simulation and script."""
    def checks():
        return units(built) + simulations(built, words) + scripts('*/check_*', words)
    found = {
        'check': lambda: [p for p in checks() if p.name not in SLOW],
        'slow': lambda: [p for p in checks() if p.name in SLOW],
        'unit': lambda: units(built) + simulations(built, words),
        'quick': lambda: quick(built, changed_files()),
        'setup': lambda: [s for s in scripts('*/check_*', words) if starts_a_daemon(s)] + embedded(built) * setups.IS_CLUSTER,
        'sim': lambda: simulations(built, words) if words else seeded(built),
        'lint': lambda: scripts('lint/check_*', words),
        'ci': lambda: scripts('*/ci_*', words),
        'long': lambda: scripts('*/long_*', words),
    }[suite]()
    return sorted(found, key=lambda p: LONGEST.index(name) if (name := p.name.split()[0]) in LONGEST else len(LONGEST))
