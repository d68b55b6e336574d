"""tests/run, the hunt and the lists of tests/lib, with made-up programs: what fails, what is built, and which seeds are kept."""

import os
import pathlib
import re
import subprocess
import unittest.mock
from urllib.error import HTTPError, URLError

import pytest

from lib import ROOT, exceptions, linked, rounds, setups, suites, until
from lib.waiting import NotYet


def program(path, text):
    with open(path, 'w') as f:
        f.write(f'#!/bin/sh\n{text}\n')
    os.chmod(path, 0o755)
    return path


def ran(*argv):
    r = subprocess.run(
        argv, capture_output=True, text=True, timeout=120, env={**os.environ, 'CNK_TEST_STRICT': ''}, check=False
    )
    return r.returncode, r.stdout + r.stderr


def pytest_on(d, text):
    """Runs a file of tests as if it stood in a folder of tests/."""
    pathlib.Path(d, 'test_it.py').write_text(f'import os, signal, pytest\nfrom lib import *\n{text}')
    options = f'PYTEST_ADDOPTS=-p conftest -c {ROOT}/tests/pytest.ini -p no:cacheprovider'
    return ran('env', f'PYTHONPATH={ROOT}/tests', options, f'{ROOT}/tests/run', '--script', f'{d}/test_it.py')


def test_a_round_resumes_and_retries_nothing(d):
    good = program(f'{d}/good', f'echo good >>{d}/runs; echo 3 passed, 0 failed')
    bad = program(f'{d}/bad', f'echo bad >>{d}/runs; echo 1 passed, 0 failed; exit 1')
    for _ in range(2):
        code, text = ran(f'{ROOT}/tests/run', '--jobs=1', '--resume', f'{d}/round', '--script', bad, '--script', good)
        assert code == 1 and text.endswith('\n4 passed, 1 failed\n'), text
    assert pathlib.Path(d, 'runs').read_text().split() == ['bad', 'good', 'bad']


def test_a_stamp_holds_only_for_its_sources(d):
    def git(*words):
        subprocess.run(['git', '-c', 'user.name=n', '-c', 'user.email=e', *words], cwd=f'{d}/repo', check=True)

    def outlasts(change):
        rounds.Round(d).record(p, rounds.Time(1, 1), True)
        change()
        return rounds.Round(d).has_passed(p)

    p, source = suites.Program('p', []), pathlib.Path(d, 'repo/source')
    source.parent.mkdir()
    git('init', '-q')
    git('commit', '--allow-empty', '-m', 'first')

    with unittest.mock.patch.object(rounds, 'ROOT', source.parent):
        assert outlasts(lambda: None)
        assert not outlasts(lambda: git('commit', '--allow-empty', '-m', 'second'))
        assert not outlasts(source.touch) and not outlasts(lambda: source.write_text('new'))
        git('add', 'source')
        assert not outlasts(lambda: source.write_text('newer'))

        begun = rounds.Round(d)
        source.write_text('edited during the run')
        begun.record(p, rounds.Time(1, 1), True)
        assert not begun.has_passed(p)


def test_a_round_records_the_times_and_the_longest_start_first(d):
    busy = program(
        f'{d}/busy', "python3 -c 'import time\nwhile time.process_time() < 1: pass'; echo 1 passed, 0 failed"
    )
    waits = program(f'{d}/waits', 'sleep 1; echo 1 passed, 0 failed')
    assert ran(f'{ROOT}/tests/run', '--resume', d, '--script', busy, '--script', waits)[0] == 0

    took = {os.path.basename(name): time for name, time in rounds.times(pathlib.Path(d, 'seconds.txt')).items()}
    assert took['busy'].cpu_s >= 1 and took['waits'].cpu_s == 0 and took['waits'].wall_s >= 1

    pathlib.Path(d, 'table').write_text('1 1 short\n9 1 long\n99 1 alone\n')
    programs = [suites.Program(name, [], alone=name == 'alone') for name in ('alone', 'short', 'long', 'new')]
    with unittest.mock.patch.object(rounds, 'RECORDED', pathlib.Path(d, 'table')):
        assert [p.name for p in rounds.longest_first(programs)] == ['new', 'long', 'short', 'alone']


def test_a_round_repeats_a_program_that_lacked_a_tool(d):
    lacking = program(f'{d}/lacking', f'echo lacking >>{d}/runs; echo helm could not be installed; exit 77')
    for _ in range(2):
        code, text = ran(f'{ROOT}/tests/run', '--resume', f'{d}/round', '--script', lacking)
        assert code == 0 and text.endswith('\n0 passed, 0 failed, 1 skipped\n'), text
    assert pathlib.Path(d, 'runs').read_text().split() == ['lacking', 'lacking']


@pytest.mark.parametrize(
    ('says', 'repeated'),
    [
        ('a.c:7:F:case:test_a:0: Assertion 1 == 2 failed', 'a.c:7:F:case:test_a:0: Assertion 1 == 2 failed'),
        ('FAIL: the page lacks a word', 'the page lacks a word'),
        ('f: invariant does not hold: x', 'f: invariant does not hold: x'),
    ],
)
def test_the_end_repeats_a_failed_assertion(d, says, repeated):
    code, text = ran(
        f'{ROOT}/tests/run', '--script', program(f'{d}/bad', f'echo "{says}"; seq 9; echo 0 passed, 1 failed')
    )
    assert code == 1 and text.endswith(f'bad: {repeated}\n0 passed, 1 failed\n'), text


def test_a_failure_shows_its_values(d):
    code, text = pytest_on(d, 'def test_a(): assert len("abc") == 4\ndef test_b(): return "text"\ndef test_c(d): pass')
    assert code == 1 and 'assert 3 == 4' in text and text.endswith('\n1 passed, 2 failed\n'), text
    assert re.match(r'FAILED \S+: test_a: test_it.py:3: .*assert 3 == 4', text.splitlines()[-3]), text


@pytest.mark.parametrize('error', [AssertionError(), TypeError(), OSError(), HTTPError('', 500, '', {}, None)])
def test_a_wrong_result_ends_a_wait(error):
    with pytest.raises(type(error)):
        until(unittest.mock.Mock(side_effect=[error, True]))


def test_a_wait_outlasts_retriable_errors():
    errors = ConnectionResetError(), URLError(ConnectionRefusedError()), HTTPError('', 503, '', {}, None), NotYet()
    assert until(unittest.mock.Mock(side_effect=[*errors, TypeError(), None, 7]), transient=TypeError) == 7


def test_colour_codes_do_not_hide_the_totals(d):
    code, text = ran(
        f'{ROOT}/tests/run', '--script', program(f'{d}/maven', r"printf '\033[0m\033[0m93 passed, 0 failed\n'")
    )
    assert code == 0 and text.endswith('\n93 passed, 0 failed\n'), text


def test_a_crash_before_a_hang_is_reported(d):
    test = """def test_it(d):
    with Daemon(d, command=['sh', '-c', 'echo ready kafka=x; exec sleep 1000']) as b:
        b.process.send_signal(signal.SIGSEGV)
        b.process.wait()
        signal.raise_signal(signal.SIGTERM)  # as tests/run does when the time is over
        signal.pause()"""
    code, text = pytest_on(d, test)
    assert code == 1 and 'CRASHED by SIGSEGV' in text and 'STUCK here' in text, text


def test_a_change_takes_the_programs_that_link_it(d):
    """Two modules have a fetch.c, as in the library."""
    sources = {
        'lib/a/low/fetch.c': 'int low(void) { return 0; }',
        'lib/a/low/low.h': 'int low(void);',
        'lib/a/low/idle.c': 'int idle;',
        'lib/a/high/fetch.c': '#include "../low/low.h"\nint high(void) { return low(); }',
        'tests/unit/mark_point.c': 'int mark;',
        'tests/unit/test_low.c': 'int low(void); int main(void) { return low(); }',
        'tests/unit/test_high.c': 'int high(void); int main(void) { return high(); }',
    }
    programs = [suites.compiled('b', 'unit', name) for name in ('test_low', 'test_high')]

    def chosen(path):
        return ' '.join(p.name for p in linked.chosen('b', programs, [path]))

    with unittest.mock.patch.object(linked, 'ROOT', d):
        assert chosen('NEWS') == 'test_low test_high', 'without a build, a program is left out'
        for path, text in sources.items():
            for top in d, f'{d}/b/obj':
                os.makedirs(os.path.dirname(f'{top}/{path}'), exist_ok=True)
            with open(f'{d}/{path}', 'w') as f:
                f.write(text)
            if path.endswith('.c'):
                subprocess.run(['cc', '-MMD', '-MP', '-c', '-o', f'b/obj/{path[:-1]}o', path], cwd=d, check=True)
        for path in 'lib/a/low/fetch.c', 'lib/a/low/deleted.c', 'tests/unit/data/x', 'Makefile':
            assert chosen(path) == 'test_low test_high', path
        for path in 'lib/a/high/fetch.c', 'lib/a/low/low.h', 'lib/a/high/web/page.js', 'tests/unit/test_high.c':
            assert chosen(path) == 'test_high', path
        for path in 'lib/a/low/idle.c', 'lib/a/low/README.md', 'NEWS', 'server/ctl/main.c':
            assert not chosen(path), path
        assert linked.untested('b', programs, list(sources)) == ['lib/a/low/idle.c']


def test_each_skip_is_named(d):
    says = 'echo skip test_a: no Java; echo 1 passed, 0 failed, 2 skipped'
    code, text = ran(f'{ROOT}/tests/run', '--script', program(f'{d}/some', says))
    assert code == 0 and re.findall(r'(?m)^SKIPPED \S*some: (.*)', text) == ['no reason given', 'test_a: no Java'], text
    code, text = ran(f'{ROOT}/tests/run', '--script', program(f'{d}/whole', 'echo no Go; exit 77'))
    assert code == 0 and re.search(r'\nSKIPPED \S*whole: no Go\n0 passed, 0 failed, 1 skipped\n$', text), text
    for name in 'some', 'whole':
        code, text = ran('env', 'CNK_TEST_STRICT=1', f'{ROOT}/tests/run', '--script', f'{d}/{name}')
        assert code == 1 and 'no test may be skipped' in text, text
    code, text = ran(
        'env',
        'CNK_TEST_STRICT=1',
        'CNK_TEST_SETUP=cluster',
        f'{ROOT}/tests/run',
        '--script',
        f'{ROOT}/tests/storage/check_cache.py',
    )
    assert code == 0 and 'SKIPPED' not in text and text.endswith(' 0 failed, 1 skipped\n'), text


def test_each_file_of_tests_is_in_a_suite():
    names = 'check', 'slow', 'features', 'sanitized', 'release', 'long'
    run = {suites.script_of(p) for suite in names for p in suites.programs(suite, '')}
    files = [path for path in pathlib.Path(ROOT, 'tests').glob('*/*.py') if path.parent.name != 'lib']
    assert {f'{path.parent.name}/{path.name}' for path in files if '\ndef test_' in path.read_text()} <= run
    assert len({path.name for path in files}) == len(files), 'one pytest cannot import two modules of one name'


def test_each_measured_time_names_a_program(_):
    assert not set(suites.SECONDS) - {p.name for suite in ('check', 'slow') for p in suites.programs(suite, '', ())}
    assert not set(rounds.times(rounds.RECORDED)) - {p.name for p in suites.programs('release', '')}


def test_the_release_suite_runs_what_the_gate_leaves_out():
    def inputs(suite, portion=None):
        found = suites.programs(suite, 'b', portion=portion)
        spans = [(p.argv[0], *map(int, p.argv[2::2])) if suite == 'sim' else (p.name, 0, 1) for p in found]
        return sorted((name, n) for name, first, count in spans for n in range(first, first + count))

    for suite in 'unit', 'sim':
        assert inputs(suite, 'rest') and sorted(inputs(suite, 'short') + inputs(suite, 'rest')) == inputs(suite)


def test_the_gates_path_has_only_declared_programs(d):
    program(f'{d}/undeclared', '')
    env = 'env', f'PATH={d}:{os.environ["PATH"]}'
    assert ran(*env, f'{ROOT}/tools/deps', 'link', f'{d}/bin', 'build', 'check')[0] == 0

    found = set(os.listdir(f'{d}/bin'))
    assert {'cc', 'curl', 'python3'} <= found and not {'undeclared', 'clang', 'pip3'} & found


def test_each_simulation_has_a_range_and_all_of_it_runs(_):
    assert (
        {name for name, first, last in suites.seeds() if last > first}
        == {name for name, _, _ in suites.seeds()}
        == set(suites.stems('sim/sim_*'))
    )
    run = [
        (p.name.split()[0], seed)
        for p in suites.seeded('build/test')
        for seed in range(int(p.argv[2]), int(p.argv[2]) + int(p.argv[4]))
    ]
    assert run == [(name, seed) for name, first, last in suites.seeds() for seed in range(first, last + 1)]


def test_the_hunt_keeps_its_finds(d):
    """One of them names the seed, and one aborts."""
    reaches = '[ $2 -le 112 ] && [ $(($2 + $4)) -gt 112 ] || exit 0'
    program(f'{d}/sim_says', f'{reaches}; echo "seed 112: a record is gone"; exit 1')
    program(f'{d}/sim_aborts', f'{reaches}; echo "f: invariant does not hold: x"; kill -ABRT $$')
    code, text = ran(
        f'{ROOT}/tests/sim/hunt', '--from', '100', '--programs', d, '--keep-in', f'{d}/seeds', 'sim_says', 'sim_aborts'
    )
    assert code == 1 and 'make sim SIM=sim_says SEED=112' in text and re.search(r'\n\d+ passed, 2 failed\n$', text), (
        text
    )
    with open(f'{d}/seeds') as f:
        assert sorted(f) == ['sim_aborts 112 f: invariant does not hold: x\n', 'sim_says 112 a record is gone\n']


def test_the_hunt_draws_the_scenes_of_listed_ranges(d):
    program(f'{d}/sim_wal', '[ $2 -lt 7000000 ] || [ $2 -ge 7100000 ]')
    hunt = f'{ROOT}/tests/sim/hunt', '--minutes', '0.5', '--programs', d, '--keep-in', f'{d}/seeds', 'sim_wal'
    code, text = ran(*hunt)
    assert code == 1 and 'FOUND sim_wal 700' in text, text


def test_the_fuzzers_hunt_until_a_find(d):
    program(f'{d}/fuzz_json', f'echo >>{d}/runs; [ $(wc -l <{d}/runs) -lt 3 ]')
    code, text = ran('env', '-C', d, f'{ROOT}/tests/fuzz/run', '--hunt', d, '1')
    assert code == 1 and text.endswith('\n2 passed, 1 failed\n'), text


def test_a_known_bug_must_fail_at_its_last_assertion(d):
    with open(f'{d}/test_bug.py', 'w') as f:
        f.write("""import pytest
from lib.known import known
def helper(works):
    assert works
@known('a bug')
@pytest.mark.parametrize('failing', ['set-up', 'helper', 'last'])
def test_bug(failing):
    assert failing != 'set-up'
    helper(failing != 'helper')
    assert failing != 'last'
""")
    code, text = ran('env', f'PYTHONPATH={ROOT}/tests', *suites.PYTEST, '-p', 'conftest', f'{d}/test_bug.py')
    assert code == 1 and 'skip test_bug[last]' in text and '0 passed, 2 failed' in text, text


def test_each_exception_names_a_test_and_set_ups(_):
    units = [f'unit/{p.name}' for p in suites.embedded('')]
    for e in exceptions.entries():
        if e.script in units:
            with open(f'{suites.ROOT}/tests/{e.script}.c') as f:
                assert re.search(rf'tcase_add_test\(\w+, {re.escape(e.test)}\)', f.read()), e
        else:
            with open(f'{ROOT}/tests/{e.script}') as f:
                assert e.test == '*' or f'\ndef {e.test}(' in f.read(), e
        assert set(e.setups) <= {*setups.KINDS, 'asan'} - {'single'}, e
