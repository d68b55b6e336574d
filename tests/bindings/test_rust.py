"""The Rust crates: their linters, tests and installs, and the example `jobs`.

CNK_PREFIX names an installed library, and CNK_ASAN_LIBRARY a built one with ASan, beside its archive.
Without them, the script runs make. CARGO_TARGET_DIR keeps cargo's results between runs."""

import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest
from asan import asan_library
from kills import check_kills

from lib import ROOT, SEED, clean_env, manual, versions

CRATES, RELEASE = f'{ROOT}/bindings/rust', '5351545a'
PLAIN_ONLY = (
    'machines::',  # chronik_machine_new is refused
    'a_node_uses_a_store_that_may_drop_it',  # chronik_node_store_set is refused
    'a_deleted_directory_fences_the_node',  # a fenced server ends, and the next one recovers
)
PROGRAMS = os.pathsep.join([os.environ['PATH'], os.path.expanduser('~/.cargo/bin')])
README = Path(CRATES, 'README.md').read_text()
FIRST_PROGRAM = re.search(r'```rust,no_run\n(.*?)```', README, re.DOTALL)[1]
INSTALL_FROM_GIT, _, INSTALL_FROM_FILES = re.findall(r'```sh\n(.*?)```', README, re.DOTALL)


def attempt(*argv, cwd, **more):
    env = {name: value for name, value in {**ENV, **more}.items() if value is not None}
    r = subprocess.run(
        argv,
        cwd=cwd,
        env=env,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=1200,
        check=False,
    )
    return r.returncode, r.stdout


def run(*argv, cwd, **more):
    code, output = attempt(*argv, cwd=cwd, **more)
    assert code == 0, f'{argv}: {code}\n{output[-9000:]}'
    return output


def clone():
    """A repository with the files of the working tree."""
    if not os.path.exists(folder := f'{WORK}/clone'):
        os.mkdir(folder)
        run(
            'sh',
            '-ec',
            'git ls-files -z -co --exclude-standard | tar --null --ignore-failed-read -T - -cf - | tar -xf - -C "$0"',
            folder,
            cwd=ROOT,
        )
        run(
            'sh',
            '-ec',
            'git init -q; git -c core.compression=0 add -f .; git -c user.name=test -c user.email=test@test.invalid commit -qm all',
            cwd=folder,
        )
    return folder


def project(d, main_rs, dependency=''):
    """A program outside the checkout."""
    Path(d, 'app/src').mkdir(parents=True)
    Path(d, 'app/Cargo.toml').write_text(
        f'[package]\nname = "app"\nversion = "0.0.0"\nedition = "2021"\n\n[dependencies]\n{dependency}\n'
    )
    Path(d, 'app/src/main.rs').write_text(main_rs)
    return f'{d}/app'


def test_format(_):
    run('cargo', 'fmt', '--check', cwd=CRATES)


def test_clippy(_):
    run('cargo', 'clippy', '--locked', '--all-targets', '--', '-D', 'warnings', cwd=CRATES)


def test_reference(_):
    run('cargo', 'doc', '--locked', '--no-deps', cwd=CRATES, RUSTDOCFLAGS='-D warnings')


def test_units(_):
    output = run('cargo', 'test', '--locked', cwd=CRATES, CNK_TEST_SEED=str(SEED))
    assert 'test stress ... ok' in output and 'Doc-tests chronik\n' in output, output


def test_units_with_shared_nodes(_):
    arguments = '--locked', '--test', 'api', '--test', 'stress', '--', *(f'--skip={name}' for name in PLAIN_ONLY)
    output = run('cargo', 'test', *arguments, cwd=CRATES, CNK_TEST_SEED=str(SEED), CNK_TEST_SHARED='1')
    assert 'test stress ... ok' in output, output


def test_stress_under_asan(d):
    """RUSTC_BOOTSTRAP lets a stable compiler check the Rust side, too."""
    library = asan_library('libchronik.a')
    others = run('pkg-config', '--libs', '--static', 'chronik', cwd=d).split('-lchronik')[1]
    version, folder = run('pkg-config', '--modversion', 'chronik', cwd=d), os.path.dirname(os.path.abspath(library))
    Path(d, 'chronik.pc').write_text(
        f'libdir={folder}\nName: chronik\nDescription: ASan\nVersion: {version}\nLibs: -lchronik -Wl,-rpath,{folder} {others}'
    )
    host = run('rustc', '--print', 'host-tuple', cwd=d).strip()
    run(
        'cargo',
        'test',
        '--locked',
        '--target',
        host,
        '--test',
        'stress',
        cwd=CRATES,
        PKG_CONFIG_PATH=d,
        RUSTC_BOOTSTRAP='1',
        RUSTFLAGS='-Zsanitizer=address',
        CNK_TEST_SEED=str(SEED + 3),
    )


def test_install_from_git(d):
    app, own = project(d, FIRST_PROGRAM), {'CARGO_HOME': f'{WORK}/home', 'LIBCHRONIK_SYS': None}
    added = run('sh', '-ec', INSTALL_FROM_GIT.replace('/path/to/chronik', clone()), cwd=app, **own)
    assert 'warning' not in added + run('cargo', 'build', cwd=app, **own), added
    assert run(f'{TARGET}/debug/app', cwd=app) == '0 hello\n'


def test_install_from_files_builds_a_smaller_library(d):
    """pkg-config finds no library here, and the crates have their own sources."""
    own = {
        'CARGO_HOME': f'{WORK}/home',
        'CARGO_NET_OFFLINE': 'true',
        'LIBCHRONIK_SYS': None,
        'PKG_CONFIG_PATH': None,
        'PKG_CONFIG_LIBDIR': d,
    }
    calls = 'node.sql("SELECT 1", &[])', 'node.search("*", "x")', 'node.request(None, "GET", "/ready", None)'
    ending = (
        ''.join(f'println!("{{:?}}", {call}.unwrap_err().kind());' for call in calls)
        + 'chronik::testing::Broker::start().map(drop)'
    )
    app, (package, add) = project(d, FIRST_PROGRAM.replace('Ok(())', ending)), INSTALL_FROM_FILES.splitlines()
    run(package.split()[0], f'{d}/package', cwd=clone(), CARGO_NET_OFFLINE='true')
    run('sh', '-ec', add.replace('/path/to/project', app).replace('/path/to/package', f'{d}/package'), cwd=d, **own)
    run('cargo', 'add', 'chronik', '--no-default-features', cwd=app, **own)
    before = run('find', 'vendor', '-printf', '%p %T@\n', cwd=app)

    Path(d, 'zstd.h').write_text('#error missing\n')
    code, output = attempt('cargo', 'build', cwd=app, CFLAGS=f'-I{d}', **own)
    assert code != 0 and 'missing: zstd' in output and 'apt install' in output and 'libzstd-dev' in output, output

    run('cargo', 'build', cwd=app, **own)
    assert run(f'{TARGET}/debug/app', cwd=app) == '0 hello\n' + 'Unsupported\n' * len(calls)
    assert run('find', 'vendor', '-printf', '%p %T@\n', cwd=app) == before, 'the build has written into its sources'


def test_the_example_of_the_manual(d):
    application = """fn place_order(servers: &str) {
        let kcat = format!("echo tea | kcat -P -b {servers} -t orders");
        assert!(std::process::Command::new("sh").args(["-c", &kcat]).status().unwrap().success());
    }"""
    (example,) = manual.examples('chronik-testing.7', 'Rust')
    app = project(d, example + application, f'chronik = {{ path = "{CRATES}/chronik" }}')
    assert 'test orders ... ok' in run('cargo', 'test', '--offline', cwd=app)


def test_the_fixture(_):
    output = run('cargo', 'test', '--locked', '--test', 'api', 'controls::', cwd=CRATES)
    assert 'test controls::a_fault_drops_a_request ... ok' in output, output


def test_a_missing_library_is_named(d):
    app = project(d, 'fn main() {}', f'chronik-sys = {{ path = "{CRATES}/chronik-sys", default-features = false }}')
    code, output = attempt('cargo', 'check', '--offline', cwd=app, PKG_CONFIG_PATH=None, PKG_CONFIG_LIBDIR=d)
    assert code != 0 and 'Install libchronik and set PKG_CONFIG_PATH' in output, output


def test_the_last_releases_example_is_killed(d):
    code, example = attempt('git', 'show', f'{RELEASE}:bindings/rust/chronik/examples/jobs.rs', cwd=ROOT)
    if code:
        pytest.skip(f'the history lacks {RELEASE}')

    app = project(d, example, f'chronik = {{ path = "{CRATES}/chronik" }}')
    assert 'warning' not in run('cargo', 'build', '--offline', cwd=app)
    check_kills(f'{TARGET}/debug/app', f'{d}/data', ENV)


@pytest.fixture(scope='module', autouse=True)
def prepared():
    global ENV, TARGET, WORK
    if not shutil.which('cargo', path=PROGRAMS):
        pytest.skip('cargo is not installed')
    with tempfile.TemporaryDirectory(prefix='chronik-test-') as WORK:
        prefix, TARGET = os.environ.get('CNK_PREFIX', WORK), os.environ.get('CARGO_TARGET_DIR', f'{WORK}/target')
        ENV = clean_env(
            PATH=os.pathsep.join([f'{prefix}/bin', versions.path_with('cargo', 'rust', PROGRAMS)]),
            PKG_CONFIG_PATH=f'{prefix}/lib/pkgconfig',
            LIBCHRONIK_SYS='pkg-config',
            CARGO_TARGET_DIR=TARGET,
            CARGO_PROFILE_DEV_DEBUG='line-tables-only',
            CARGO_INCREMENTAL='0',
        )
        ENV = {name: value for name, value in ENV.items() if not name.startswith(('MAKE', 'GIT_', 'LD_LIBRARY_PATH'))}
        assert versions.CHOSEN.get('rust', '') in run('rustc', '--version', cwd=WORK)
        if prefix == WORK:
            run('make', 'install', f'prefix={WORK}', cwd=ROOT)
        yield
