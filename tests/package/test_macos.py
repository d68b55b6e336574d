"""Chronik compiles without a warning for macOS, and links, for both processors. Nothing that is built here runs."""

import glob
import os
import platform
import re
import struct
import subprocess
import tarfile

import pytest

from lib import CACHE, ROOT

CPU_TYPES = {'amd64': 0x01000007, 'arm64': 0x0100000C}
MH_MAGIC_64, MH_EXECUTE, MH_DYLIB, MH_NOUNDEFS = 0xFEEDFACF, 2, 6, 1
LC_SYMTAB, LC_LOAD_DYLIB, LC_ID_DYLIB, LC_CODE_SIGNATURE, LC_BUILD_VERSION = 0x2, 0xC, 0xD, 0x1D, 0x32
UNDEFINED = 1  # N_UNDF | N_EXT


class MachO:
    def __init__(self, data):
        magic, self.cpu, _, self.kind, count, _, self.flags = struct.unpack_from('<7I', data)
        assert magic == MH_MAGIC_64
        self.data, self.commands, at = data, {}, 32
        for _ in range(count):
            command, size = struct.unpack_from('<2I', data, at)
            self.commands.setdefault(command, []).append(at)
            at += size

    def text(self, at):
        return self.data[at : self.data.index(0, at)].decode()

    def fields(self, command, count):
        return struct.unpack_from(f'<{count}I', self.data, self.commands[command][0] + 8)

    def names(self, command):
        return [self.text(at + struct.unpack_from('<I', self.data, at + 8)[0]) for at in self.commands[command]]

    def imports(self):
        """Each symbol, with the number of the library in which the linker found it."""
        at, count, strings = self.fields(LC_SYMTAB, 3)
        symbols = struct.iter_unpack('<IBBHQ', self.data[at : at + 16 * count])
        return {
            self.text(strings + name): description >> 8
            for name, kind, _, description, _ in symbols
            if kind == UNDEFINED
        }


def needs_only_macos_12(file, arch, kind):
    assert (file.cpu, file.kind) == (CPU_TYPES[arch], kind)
    assert file.fields(LC_BUILD_VERSION, 2) == (1, 12 << 16)
    assert file.names(LC_LOAD_DYLIB) == ['/usr/lib/libSystem.B.dylib']
    assert file.flags & MH_NOUNDEFS and set(file.imports().values()) == {1}
    assert '_kqueue' in file.imports()
    assert arch != 'arm64' or LC_CODE_SIGNATURE in file.commands, 'arm64 runs no unsigned code'


def package(arch, d, *goals, **env):
    subprocess.run(
        ['tools/package/macos', arch, d, 'WERROR=1', *goals],
        check=True,
        env=dict(os.environ, MACOS_CACHE=f'{CACHE}/macos', MACOS_SUITES='bookworm', MACOS_OPTIMIZE='-O0', **env),
    )
    with tarfile.open(f'{d}/chronik-server-darwin-{arch}.tar.gz') as tar:
        assert tar.getmember('./chronik-server').mode & 0o100
        assert {'./licenses/chronik', './licenses/mbedtls', './README.macos'} <= set(tar.getnames())
        notices = b''.join(tar.extractfile(each).read() for each in tar if each.name.startswith('./licenses/'))
        for path in set(re.findall(r'/usr/share/common-licenses/[\w.-]*\w', notices.decode())):
            assert f'./licenses/{os.path.basename(os.path.realpath(path))}' in tar.getnames()
        needs_only_macos_12(MachO(tar.extractfile('./chronik-server').read()), arch, MH_EXECUTE)


def test_arm64_with_the_library_and_its_users(d):
    """chronik-ctl is only compiled, with this machine's headers of librdkafka and OpenSSL."""
    folders = ('librdkafka', 'openssl', f'{platform.machine()}-linux-gnu/openssl')
    for header in (path for folder in folders for path in glob.glob(f'/usr/include/{folder}/*.h')):
        link = os.path.join(d, *header.split('/')[-2:])
        os.makedirs(os.path.dirname(link), exist_ok=True)
        if not os.path.exists(link):
            os.symlink(header, link)
    package(
        'arm64',
        d,
        'lib',
        'examples',
        *(f'build/darwin-arm64/obj/{source[:-2]}.o' for source in glob.glob('server/ctl/*.c')),
        C_INCLUDE_PATH=d,
    )
    path = os.path.realpath('build/darwin-arm64/libchronik.dylib')
    with open(path, 'rb') as f:
        library = MachO(f.read())
    needs_only_macos_12(library, 'arm64', MH_DYLIB)
    assert library.names(LC_ID_DYLIB) == [f'@rpath/{os.path.basename(path)}']


def test_amd64(d):
    package('amd64', d)


def test_the_formula_is_ruby(_):
    said = subprocess.run(['ruby', '-wc', 'tools/package/chronik.rb'], capture_output=True, text=True, check=False)
    assert (said.returncode, said.stderr) == (0, ''), said.stderr


@pytest.fixture(scope='module', autouse=True)
def prepared():
    os.chdir(ROOT)
    if platform.freedesktop_os_release().get('VERSION_CODENAME') != 'bookworm' or subprocess.call(
        ['tools/deps', 'install', 'check', 'macos', 'ruby']
    ):
        pytest.skip('needs Debian 12, and the packages of: tools/deps install check macos ruby')
