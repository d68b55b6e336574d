"""The Go module with the installed library: its linters, tests, installs and examples.

Everything runs in a copy, because Go's cache would otherwise keep the paths of an earlier run's library.
CNK_PREFIX names an installed library, and CNK_ASAN_LIBRARY a built one with ASan. Without them, the script runs make."""

import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest
from asan import asan_library
from kills import check_kills

from lib import CACHE, ROOT, SEED, clean_env, manual, versions

STATICCHECK, RELEASE = 'v0.7.0', '5351545a'
MODULE = Path(ROOT, 'bindings/go/go.mod').read_text().split()[1]
REPOSITORY = MODULE.removesuffix('/bindings/go')
PROGRAMS = os.pathsep.join([os.environ['PATH'], '/usr/local/go/bin'])
ONLINE = {
    k: v
    for k, v in clean_env(PATH=PROGRAMS, GOFLAGS='-buildvcs=false -modcacherw', GOWORK='off').items()
    if not k.startswith(('MAKE', 'GIT_'))
}


def attempt(*argv, cwd, **more):
    r = subprocess.run(
        argv,
        cwd=cwd,
        env={**ENV, **more},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    return r.returncode, r.stdout


def run(*argv, cwd, **more):
    code, output = attempt(*argv, cwd=cwd, **more)
    assert code == 0, f'{argv}: {code}\n{output[:6000]}\n…\n{output[-3000:]}'
    return output


def make_clone(clone):
    """A repository with the files of the working tree that concern Go."""
    naming = attempt('git', 'grep', '-lF', '--untracked', REPOSITORY, cwd=ROOT)
    shutil.copytree(f'{ROOT}/bindings/go', f'{clone}/bindings/go', symlinks=True)
    for name in (
        'LICENSE',
        'include/chronik/node.h',
        'include/chronik/error.h',
        *(naming[1].split() if naming[0] == 0 else []),
    ):
        os.makedirs(os.path.dirname(f'{clone}/{name}'), exist_ok=True)
        shutil.copy(f'{ROOT}/{name}', f'{clone}/{name}')
    run(
        'sh',
        '-ec',
        'git init -q; git add .; git -c user.name=test -c user.email=test@test.invalid commit -qm all',
        cwd=clone,
    )


def readme(language):
    return re.findall(rf'```{language}\n(.*?)```', Path(SOURCE, 'README.md').read_text(), re.DOTALL)


def install(d, commands):
    """Runs the README's commands and programs, in a new module."""
    own = {'CLONE': CLONE, 'GOMODCACHE': f'{d}/modules', 'GIT_CONFIG_GLOBAL': f'{d}/gitconfig'}
    Path(d, 'gitconfig').write_text('[protocol]\nallow = never\n[protocol "file"]\nallow = always\n')
    os.mkdir(app := f'{d}/app')
    for name, text in zip(('main.go', 'main_test.go'), readme('go')[:2], strict=True):
        Path(app, name).write_text(text)
    run('go', 'mod', 'init', 'app', cwd=app)
    run('sh', '-ec', commands, cwd=app, **own)
    assert 'replace' not in Path(app, 'go.mod').read_text()
    assert run('go', 'run', '.', cwd=app, **own) == '0 tea\n'
    assert '--- PASS: TestOrders' in run('go', 'test', '-v', '-vet=off', cwd=app, **own)


def require_the_module(d):
    Path(d, 'go.mod').write_text(f'module app\n\ngo 1.24\n\nrequire {MODULE} v0.0.0\n\nreplace {MODULE} => {SOURCE}\n')


def test_format(_):
    assert not (differences := run('gofmt', '-s', '-d', 'bindings/go', cwd=CLONE)), differences


def test_generated_files(_):
    run('go', 'generate', cwd=SOURCE)
    run('git', 'diff', '--exit-code', cwd=CLONE)


def test_vet(_):
    run('go', 'vet', './...', cwd=SOURCE)


def test_staticcheck(_):
    folder = f'{CACHE}/staticcheck-{STATICCHECK}-{run("go", "env", "GOVERSION", cwd=SOURCE).split()[0]}'
    if not os.path.exists(f'{folder}/staticcheck'):
        subprocess.run(
            ['go', 'install', f'honnef.co/go/tools/cmd/staticcheck@{STATICCHECK}'],
            env={**ONLINE, 'GOBIN': folder},
            check=True,
        )
    run(f'{folder}/staticcheck', './...', cwd=SOURCE)


@pytest.mark.parametrize('shared', ['', '1'], ids=['plain', 'shared'])
def test_units_for_races_and_pointers(_, shared):
    output = run(
        'go',
        'test',
        '-v',
        '-vet=off',
        '-race',
        '-timeout=5m',
        '.',
        f'-seed={SEED}',
        cwd=SOURCE,
        GOEXPERIMENT='cgocheck2',
        CNK_TEST_SHARED=shared,
    )
    assert output.count('--- SKIP') == (output.count('plain only: ') if shared else 0), output
    assert '--- PASS: TestStress' in output, output


def test_units_under_asan(d):
    library = asan_library('libchronik.so')
    folder = os.path.dirname(os.path.abspath(library))
    Path(d, 'chronik.pc').write_text(
        f'Name: chronik\nDescription: ASan\nVersion: 0\nLibs: -L{folder} -lchronik -Wl,-rpath,{folder}\nCflags: -I{ROOT}/include\n'
    )
    with_chronikd = os.pathsep.join([f'{ENV["PKG_CONFIG_PATH"]}/../../bin', PROGRAMS])
    run(
        'go',
        'test',
        '-vet=off',
        '-asan',
        '-timeout=5m',
        '.',
        f'-seed={SEED + 3}',
        cwd=SOURCE,
        PKG_CONFIG_PATH=d,
        PATH=with_chronikd,
    )


def test_go_get_from_git(d):
    install(d, readme('sh')[0])


def test_go_get_from_a_zip(d):
    install(d, readme('sh')[1])


def test_the_example_of_the_manual(d):
    require_the_module(d)
    Path(d, 'app_test.go').write_text(
        f'package app\nimport ("os/exec"; "strings"; "testing"; chronik "{MODULE}"; "{MODULE}/chroniktest")\n'
        + manual.examples('chronik-testing.7', 'Go')[0]
        + """func placeOrder(t *testing.T, servers string) {
            kcat := exec.Command("kcat", "-P", "-b", servers, "-t", "orders")
            kcat.Stdin = strings.NewReader("tea")
            if err := kcat.Run(); err != nil { t.Fatal(err) }
        }"""
    )
    assert '--- PASS: TestOrders' in run('go', 'test', '-v', '-vet=off', cwd=d)


def test_the_fixture(_):
    output = run('go', 'test', '-v', '-vet=off', '-run', 'Broker', '.', cwd=SOURCE)
    assert '--- PASS: TestBrokerServesAWholeRun' in output, output


def test_another_module_path(d):
    shutil.copytree(CLONE, clone := f'{d}/clone', symlinks=True)
    assert attempt('bindings/go/set-module-path', 'chronik', cwd=clone)[0] == 2
    run('bindings/go/set-module-path', 'code.test/Owner/name/bindings/go', cwd=clone)
    assert attempt('git', 'grep', '-F', REPOSITORY.removesuffix('.git'), cwd=clone) == (1, '')
    assert 'https://code.test/Owner/name\n' in Path(clone, 'bindings/go/README.md').read_text()
    assert (
        'code.test/Owner/name/bindings/go/chroniktest'
        in run('go', 'list', '-deps', '-test', './...', cwd=f'{clone}/bindings/go').split()
    )
    run('bindings/go/set-module-path', MODULE, cwd=clone)
    run('git', 'diff', '--exit-code', cwd=clone)


def test_the_example_jobs_is_vendored_and_killed(d):
    require_the_module(d)
    shutil.copy(f'{SOURCE}/examples/jobs/main.go', d)
    run('go', 'mod', 'vendor', cwd=d)
    run('go', 'build', '-mod=vendor', '-o', 'program', cwd=d)

    check_kills(f'{d}/program', f'{d}/data', ENV)


def test_the_examples_of_the_last_release(d):
    code, examples = attempt('git', 'show', f'{RELEASE}:bindings/go/example_test.go', cwd=ROOT)
    if code:
        pytest.skip(f'the history lacks {RELEASE}')

    require_the_module(d)
    Path(d, 'example_test.go').write_text(examples)
    assert run('go', 'test', '-v', '-vet=off', cwd=d).count('--- PASS') == examples.count('// Output:')


@pytest.fixture(scope='module', autouse=True)
def prepared():
    global CLONE, ENV, SOURCE
    if not shutil.which('go', path=PROGRAMS):
        pytest.skip('Go is not installed')
    with tempfile.TemporaryDirectory(prefix='chronik-test-') as work:
        prefix, CLONE = os.environ.get('CNK_PREFIX', work), f'{work}/clone'
        SOURCE = f'{CLONE}/bindings/go'
        ENV = {**ONLINE, 'GOPROXY': 'off', 'PKG_CONFIG_PATH': f'{prefix}/lib/pkgconfig'}
        if versions.CHOSEN:
            ENV |= {'PATH': versions.path_with('go', 'go-nocgo', PROGRAMS), 'GOTOOLCHAIN': 'local'}
            ENV |= {'CGO_ENABLED': '1', 'CC': 'cc'}
            assert f'go{versions.CHOSEN["go-nocgo"]} ' in run('go', 'version', cwd=work)
        if prefix == work:
            run('make', 'install', f'prefix={work}', cwd=ROOT)
        make_clone(CLONE)
        yield
