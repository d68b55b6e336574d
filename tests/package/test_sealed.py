"""libchronik-sealed.a: programs in C, Go and Rust build and run on a Debian that has none of Chronik's dependencies.
A host may have its own copies of those libraries."""

import os
import re
import shutil
import subprocess
import tarfile
import tempfile
import zipfile
from pathlib import Path

import pytest

from lib import PATIENCE_S, ROOT, bare, clean_env
from lib.bare import run

USERS = f'{ROOT}/tests/package/users'
TOOLS = 'gcc', 'libc6-dev', 'make', 'cmake', 'pkg-config'
PROGRAMS = os.pathsep.join([os.environ['PATH'], '/usr/local/go/bin', os.path.expanduser('~/.cargo/bin')])
ENV = {name: value for name, value in clean_env(PATH=PROGRAMS).items() if not name.startswith(('MAKE', 'MFLAGS'))}
LICENSES = 'libchronik-sealed.LICENSES'
MODULE = Path(ROOT, 'bindings/go/go.mod').read_text().split()[1]
CMAKE_LISTS = """cmake_minimum_required(VERSION 3.24)
project(hello C)
include(FetchContent)
FetchContent_Declare(Chronik URL /opt/chronik.tar.gz)
FetchContent_MakeAvailable(Chronik)
add_executable(hello hello.c)
target_link_libraries(hello Chronik::sealed)
"""
# An installed library, which only PKG_CONFIG_PATH leads to.
INSTALLED_PC = """libdir=/opt/chronik/lib
Name: chronik
Description: installed
Version: 99
Libs: -L${libdir} -lchronik
Cflags: -I/opt/chronik/include
"""
INSTALLED = 'PKG_CONFIG_PATH=/opt/installed'
STATIC_LIBEVENT = '-l:libevent_pthreads.a -l:libevent_core.a'


class Project(bare.System):
    """A new folder in the bare system, in which commands run. They may borrow this machine's Go or Rust."""

    ENTER = """mount -t proc proc "$0/proc"; mount --rbind /dev "$0/dev"
        [ -z "$1" ] || mount --bind -o ro "$1" "$0/opt/toolchain"
        shift; exec chroot "$0" "$@" """

    def __init__(self, root, files, toolchain=''):
        super().__init__(root)
        self.toolchain, self.folder = toolchain, Path(tempfile.mkdtemp(dir=f'{root}/root'))
        for name, text in files.items():
            (self.folder / name).parent.mkdir(exist_ok=True)
            (self.folder / name).write_text(text)

    def argv(self, user):
        inside = 'env', f'--chdir=/root/{self.folder.name}', f'PATH=/opt/toolchain/bin:{bare.ENV["PATH"]}'
        return 'unshare', '--mount', 'sh', '-ec', self.ENTER, self.root, self.toolchain, *inside


def needed(program):
    """The shared libraries that the program names, apart from those of the C toolchain."""
    return set(re.findall(r'NEEDED +lib(\w+)', run('objdump', '-p', str(program)))) - {'c', 'm', 'gcc_s', 'resolv'}


def exported(*arguments):
    return set(re.findall(r'(?m)^(\S+) [a-zA-Z] ', run('nm', '--format=posix', '--defined-only', *arguments)))


def toolchain(*question):
    if not shutil.which(question[0], path=PROGRAMS):
        pytest.skip(f'{question[0]} is not installed')
    return run(*question, env=ENV).strip()


def first_program(binding):
    return re.search(
        rf'```{binding}.*?\n(.*?)```', Path(ROOT, 'bindings', binding, 'README.md').read_text(), re.DOTALL
    )[1]


@pytest.fixture(scope='module')
def work():
    """It has the tarball as chronik.tar.gz, and unpacked as chronik."""
    with tempfile.TemporaryDirectory(prefix='chronik-sealed-', dir='/var/tmp') as folder:
        run(f'{ROOT}/tools/package/tarball', folder, env=ENV)
        run('sh', '-ec', 'mv chronik-*.tar.gz chronik.tar.gz; tar xf chronik.tar.gz; mv chronik-* chronik', cwd=folder)
        yield folder


@pytest.fixture(scope='module')
def system(work):
    bare.need(mmdebstrap='mmdebstrap')
    for name in 'toolchain', 'installed':
        os.makedirs(f'{work}/system/opt/{name}')
    run('tar', 'xf', bare.system(*TOOLS), '--exclude=./dev/*', '-C', root := f'{work}/system')
    run('cp', '-a', f'{work}/chronik', f'{work}/chronik.tar.gz', f'{root}/opt')
    Path(root, 'opt/installed/chronik.pc').write_text(INSTALLED_PC)

    found = run(
        'find', f'{root}/usr/lib', '-regex', r'.*/lib\(event\|mbed\|snappy\|sqlite\|\(z\|zstd\|lz4\)\.\(a\|so\)$\).*'
    )
    assert not found, 'the system is not bare'
    return root


def test_only_the_api_is_exported(work):
    api = exported('--dynamic', f'{ROOT}/build/release/libchronik.so')
    assert 'chronik_node_open' in api and exported('--extern-only', f'{work}/chronik/lib/libchronik-sealed.a') == api


def test_each_library_has_its_licence(work):
    names = re.findall(r'(?m)^======== ([^/\s]+?)(?:-\d+)? ========$', Path(work, 'chronik/lib', LICENSES).read_text())
    assert (
        ' '.join(names)
        == 'Chronik Unicode libevent zlib1g libzstd liblz4 libsnappy libmbedtls libsqlite3 musl libstdc++'
    )


def test_the_licences_that_notices_refer_to_are_there(work):
    def referred(text):
        return {Path(path).resolve() for path in re.findall(r'/usr/share/common-licenses/[\w.-]*\w', text)}

    sealed = Path(work, 'chronik/lib', LICENSES).read_text()
    assert referred(sealed) and all(path.read_text() in sealed for path in referred(sealed))

    files = {path.name: path.read_text() for path in Path(work, 'chronik/share/licenses').iterdir()}
    assert all(files[path.name] == path.read_text() for path in referred(''.join(files.values())))
    assert 'GNU LESSER GENERAL PUBLIC LICENSE' in files['LGPL-2.1'] and 'tools/package/static' in files['README']


@pytest.mark.parametrize('linker', ['bfd', 'gold'])
def test_a_linker_may_discard_sections(work, d, linker):
    sources = f'-I{work}/chronik/include', f'{USERS}/hello.c', f'{work}/chronik/lib/libchronik-sealed.a'
    run('cc', f'-fuse-ld={linker}', '-Wl,--gc-sections', *sources, '-o', 'hello', cwd=d)
    assert run('./hello', cwd=d) == '1025\n'


def test_cc(system):
    project = Project(system, {'hello.c': Path(USERS, 'hello.c').read_text()})
    assert project('cc -I/opt/chronik/include hello.c /opt/chronik/lib/libchronik-sealed.a; ./a.out') == '1025\n'
    assert not needed(project.folder / 'a.out')


def test_in_a_shared_object(system):
    project = Project(system, {'hello.c': Path(USERS, 'hello.c').read_text()})
    project(
        'cc -shared -fPIC -Wl,-z,defs,-z,text -I/opt/chronik/include hello.c /opt/chronik/lib/*-sealed.a -o hello.so'
    )
    assert project('cc ./hello.so; ./a.out') == '1025\n'


def test_cmake(system):
    project = Project(system, {'hello.c': Path(USERS, 'hello.c').read_text(), 'CMakeLists.txt': CMAKE_LISTS})
    project('cmake -Werror=dev -B out; cmake --build out')
    assert project('out/hello') == '1025\n' and not needed(project.folder / 'out/hello')


def test_go(work, system):
    project = Project(system, {'main.go': first_program('go')}, toolchain('go', 'env', 'GOROOT'))
    run(f'{ROOT}/bindings/go/write-proxy', f'{system}/opt/proxy', f'{work}/chronik.tar.gz')
    with zipfile.ZipFile(next(Path(system, 'opt/proxy').rglob('*.zip'))) as module:
        assert any(name.endswith(LICENSES) for name in module.namelist())

    project(f'go mod init app; GOPROXY=file:///opt/proxy GONOSUMDB={MODULE} go get {MODULE}; go build')
    assert project('./app') == '0 tea\n' and not needed(project.folder / 'app')

    # Go caches the flags of pkg-config for each folder, and the vendored module lies in a new one.
    project('go mod vendor; go build -o vendored')
    assert not needed(project.folder / 'vendored')
    project(f'cp -R . ../other; cd ../other; {INSTALLED} go build -o "$OLDPWD/installed"')
    assert needed(project.folder / 'installed') == {'chronik'}


def test_rust(work, system):
    files = {
        'Cargo.toml': '[package]\nname = "app"\nversion = "0.0.0"\nedition = "2021"\n',
        'src/main.rs': first_program('rust'),
    }
    project = Project(system, files, toolchain('rustc', '--print', 'sysroot'))
    run(f'{ROOT}/bindings/rust/write-crates', f'{system}/opt/crates', f'{work}/chronik.tar.gz', env=ENV)
    with tarfile.open(next(Path(system, 'opt/crates').glob('chronik-sys-*'))) as crate:
        assert any(name.endswith(LICENSES) for name in crate.getnames())

    project('/opt/crates/add-crates; cargo build --offline')
    assert project('target/debug/app') == '0 hello\n' and not needed(project.folder / 'target/debug/app')

    project(f'{INSTALLED} cargo build --offline')
    assert needed(project.folder / 'target/debug/app') == {'chronik'}

    # These ask for a build from source, or for an installed library. The system can give neither.
    for command, words in (
        ('LIBCHRONIK_SYS=pkg-config cargo check', 'Install libchronik'),
        ('LIBCHRONIK_SYS=bundled cargo check', 'cannot run autoconf'),
        ('cargo check --features chronik/bundled', 'cannot run autoconf'),
        ('cargo add --offline chronik --no-default-features; cargo check', 'cannot run autoconf'),
    ):
        with pytest.raises(RuntimeError, match=words):
            project(f'{command} --offline')


@pytest.mark.parametrize(
    ('library', 'own', 'base'),
    [
        ('libchronik-sealed.a', '-Bstatic', 'private libevent'),
        ('libchronik-sealed.a', '-Bdynamic', 'private libevent'),
        ('libchronik.so', '-Bdynamic', 'accepted'),  # The wheel has this file, too.
    ],
)
def test_a_host_with_its_own_libraries(work, d, library, own, base):
    codecs, lib = ('gzip', 'lz4', 'snappy', 'zstd'), f'{work}/chronik/lib'
    libraries = f'-Wl,{own},--whole-archive -lzstd -lsqlite3 -levent_core -Wl,-Bdynamic,--no-whole-archive'.split()
    sources = f'-I{lib}/../include', f'{USERS}/own_libraries.cc', f'{lib}/{library}'
    run('c++', *sources, *libraries, f'-Wl,-rpath,{lib}', '-o', 'host', cwd=d)

    with subprocess.Popen('./host', cwd=d, env=ENV, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as host:
        assert base in host.stdout.readline()
        address = host.stdout.readline().strip()
        for codec in codecs:
            produce = 'kcat', '-P', '-b', address, '-t', 't', '-z', codec
            subprocess.run(produce, input=b'a' * 1000 + b'\n', timeout=PATIENCE_S, check=True)
        assert host.communicate(timeout=PATIENCE_S)[0] == f'{len(codecs)}\n' and host.returncode == 0


@pytest.fixture(scope='module')
def shared_library(tmp_path_factory):
    """The libchronik.so of the tarball and the wheel, under its soname."""
    path = tmp_path_factory.mktemp('lib') / os.readlink(f'{ROOT}/build/release/libchronik.so')
    run(f'{ROOT}/tools/package/library', str(path), env=ENV)
    return path


@pytest.mark.parametrize(
    ('libevent', 'words'),
    [
        ('-levent_pthreads -levent_core', 'accepted'),
        (STATIC_LIBEVENT, 'accepted'),
        (f'{STATIC_LIBEVENT} -Wl,--exclude-libs=ALL', 'make install'),
    ],
    ids=['shared', 'static', 'hidden'],
)
def test_a_base_of_the_host(shared_library, d, libevent, words):
    sources = f'-I{ROOT}/include', f'{USERS}/locked_base.c', str(shared_library)
    run('cc', *sources, *libevent.split(), '-pthread', f'-Wl,-rpath,{shared_library.parent}', '-o', 'host', cwd=d)

    for locks in 'none', 'pthreads', 'debugging', 'custom', 'debug-mode':
        assert words in run('timeout', str(PATIENCE_S), './host', locks, cwd=d, env=ENV), locks
