"""Packs the npm package with this build's chronikd, installs it, and installs the pinned tools of the folder npm."""

import os
import platform
import re
import subprocess
import tarfile
import zlib
from pathlib import Path

from lib import CHRONIKD, PATIENCE_S, ROOT, clean_env, manual, versions
from lib.bare import installed

SOURCE, TOOLS = Path(ROOT, 'bindings/node'), Path(ROOT, 'tests/bindings/npm')
DEBIAN_NAME, NPM_NAME = {'x86_64': ('amd64', 'x64'), 'aarch64': ('arm64', 'arm64')}[platform.machine()]
PLATFORM_PACKAGE = f'chronik-broker-linux-{NPM_NAME}'
INSTALL = 'mkdir "$1" && cp "$0"/package*.json "$1" && cd "$1" && npm ci --ignore-scripts --no-audit --no-fund "$2"'


def tools(dev):
    """Returns a node_modules folder. With `dev` it has Jest too, which doubles the time of the install."""
    if versions.CHOSEN:
        return chosen_runners()

    lock = zlib.crc32((TOOLS / 'package-lock.json').read_bytes())
    flag = '--include=dev' if dev else '--omit=dev'
    folder = installed(f'node-tools-{lock}{"-dev" * dev}', lambda to: ('sh', '-c', INSTALL, TOOLS, to, flag))
    return Path(folder, 'node_modules')


def chosen_runners():
    packages = [f'{name}@{versions.CHOSEN[name]}' for name in ('vitest', 'vite', 'jest')]
    npm = 'env', f'PATH={versions.path_with("node", "nodejs")}', 'npm', 'install', '--ignore-scripts', '--no-audit'
    folder = installed('-'.join(packages), lambda to: (*npm, '--prefix', to, *packages, 'kafkajs@2.2.4'))
    return Path(folder, 'node_modules')


def archive(path, files):
    """Writes an archive of programs. `files` has the source of each name."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with tarfile.open(path, 'w:gz', compresslevel=0, dereference=True) as tar:
        for name, source in files.items():
            tar.add(source, name)


def pack(clone):
    """Fills build/package of that folder as `make package` does, and returns it."""
    folder = clone / 'build/package'
    version = re.search(r'\d+\.\d+\.\d+', subprocess.check_output([CHRONIKD, '--version'], text=True))[0]
    top = f'chronik-{version}-linux-{platform.machine()}'
    archive(
        folder / f'{top}.tar.gz', {f'{top}/bin/chronikd': CHRONIKD, f'{top}/share/licenses/chronik': f'{ROOT}/LICENSE'}
    )
    subprocess.run([f'{ROOT}/tools/package/npm', folder], check=True)
    return folder


class Project:
    """An empty project. npm is offline and has an empty cache. Tools are found in the folder above it."""

    def __init__(self, d, modules=None):
        self.path, self.temporary = Path(d, 'project'), Path(d, 'tmp')
        self.path.mkdir()
        self.temporary.mkdir()
        (self.path / 'package.json').write_text('{}')

        self.env = clean_env(
            PATH=versions.path_with('node', 'nodejs'),
            TMPDIR=str(self.temporary),
            NO_COLOR='1',
            npm_config_cache=f'{d}/npm-cache',
            npm_config_offline='true',
            npm_config_ignore_scripts='true',
        )
        self.env.pop('KAFKA_BOOTSTRAP_SERVERS', None)
        if modules:
            Path(d, 'node_modules').symlink_to(modules)
            self.env['PATH'] = os.pathsep.join((f'{modules}/.bin', self.env['PATH']))

    def install(self, packages):
        """Types the manual's command."""
        command = manual.examples('chronik-testing.7', r'Node\.js')[1]
        self.run(command.replace('/path/to/chronik/build/package', str(packages)))
        return self

    def run(self, command, code=0):
        """Returns the output of a shell's command, which must end with that code."""
        done = subprocess.run(
            command,
            shell=True,
            cwd=self.path,
            env=self.env,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=3 * PATIENCE_S,
            check=False,
        )
        assert done.returncode == code, done.stdout
        return done.stdout

    def leftovers(self):
        """Returns the brokers' folders, and the processes that have this project's environment."""
        found = list(self.temporary.glob('chronik-*'))
        for process in Path('/proc').glob('[0-9]*'):
            try:
                words = (process / 'environ').read_bytes() + (process / 'cmdline').read_bytes()
            except OSError:
                continue
            if bytes(self.temporary) in words:
                found.append(process)
        return found
