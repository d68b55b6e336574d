"""The build backend (PEP 517). It compiles the library and the programs with the project's Makefile, and packs them with src/.

The C sources are those of the repository around this folder, or those in the folder core/ of an sdist. A wheel that is built here
is for this machine. tools/package/python_wheel.py packs the wheel for other machines, with write_wheel().

    python3 chronik_build.py FOLDER     writes the sdist there"""

import base64
import hashlib
import io
import os
import re
import shlex
import shutil
import stat
import subprocess
import sys
import sysconfig
import tarfile
import tempfile
import zipfile
from collections.abc import Iterable, Mapping
from pathlib import Path

if sys.version_info >= (3, 11):
    import tomllib
else:
    import tomli as tomllib

HERE = Path(__file__).resolve().parents[1]
CORE = HERE / 'core' if (HERE / 'core').is_dir() else HERE.parents[1]
CORE_FILES = (
    'LICENSE',
    'Makefile',
    'config.mk.in',
    'configure.ac',
    'include',
    'lib',
    'pkgconfig',
    'server',
    'tools/deps',
    'tools/package/host_base.c',
    'tools/package/library',
    'tools/package/license_texts',
    'tools/package/notices',
    'tools/package/stand_ins.c',
)
PROJECT = tomllib.loads((HERE / 'pyproject.toml').read_text('utf-8'))['project']
FIELDS = {
    'name': 'Name',
    'description': 'Summary',
    'license': 'License-Expression',
    'requires-python': 'Requires-Python',
}
LIBRARY, DAEMON = 'chronik/_native/libchronik.so', 'chronik/_native/chronikd'
CTL = 'chronik/_native/chronik-ctl'
# Programs may know the daemon and the library by these paths, too. A wheel cannot hold links.
OTHER_DAEMON, OTHER_LIBRARY = 'chronik_broker/bin/chronikd', 'chronik_broker/lib/libchronik.so.0.1'
LICENSES = 'chronik_broker/share/licenses'
BUNDLED = f"""LicenseRef-Bundled-Libraries

The programs and the library in this package contain other libraries, each under its own licence.
The installed folder {LICENSES} has their notices and licences.
"""
WITHOUT_A_COMPILER = 'The wheel of a release, chronik_broker-*.whl, installs without a compiler.'

Files = dict[str, bytes]


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: str | None = None) -> str:
    """Compiles the C sources, writes a wheel for this machine, and returns its name."""
    files = {**_compile(), **_notices()}
    return write_wheel(Path(wheel_directory), files, re.sub(r'\W', '_', sysconfig.get_platform()))


def prepare_metadata_for_build_wheel(metadata_directory: str, config_settings: object = None) -> str:
    """Lets an installer resolve versions before anything is compiled."""
    for name, data in _dist_info().items():
        path = Path(metadata_directory, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)
    return f'{_stem()}.dist-info'


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    """Writes this folder and the C sources into an archive, and returns its name."""
    paths = {
        **_found(HERE, ('README.md', 'backend', 'pyproject.toml', 'src', 'tests')),
        **{f'core/{name}': path for name, path in _found(CORE, CORE_FILES).items()},
    }
    files = {'PKG-INFO': _metadata(), **_license_files(), **{name: path.read_bytes() for name, path in paths.items()}}
    made_s = max(int(path.stat().st_mtime) for path in paths.values())
    with tarfile.open(Path(sdist_directory, f'{_stem()}.tar.gz'), 'w:gz', compresslevel=6) as tar:
        for name, data in files.items():
            entry = tarfile.TarInfo(f'{_stem()}/{name}')
            entry.size, entry.mode, entry.mtime = len(data), 0o755 if data.startswith(b'#!') else 0o644, made_s
            tar.addfile(entry, io.BytesIO(data))
    return f'{_stem()}.tar.gz'


def write_wheel(folder: Path, native: Mapping[str, bytes], platform: str) -> str:
    """Packs src/ with the files in `native`, which include LIBRARY and DAEMON. Returns the wheel's name."""
    tag, info = f'py3-none-{platform}', f'{_stem()}.dist-info'
    files = {
        **{name: path.read_bytes() for name, path in _found(HERE / 'src', ['.']).items()},
        **native,
        **_other_paths(),
        **_dist_info(),
    }
    files[f'{info}/WHEEL'] = f'Wheel-Version: 1.0\nGenerator: chronik\nRoot-Is-Purelib: false\nTag: {tag}\n'.encode()
    files[f'{info}/RECORD'] = (''.join(_record_line(*file) for file in files.items()) + f'{info}/RECORD,,\n').encode()
    with zipfile.ZipFile(folder / f'{_stem()}-{tag}.whl', 'w') as wheel:
        for name, data in files.items():
            entry = zipfile.ZipInfo(name)
            entry.external_attr = (stat.S_IFREG | (0o755 if name in (CTL, DAEMON, OTHER_DAEMON) else 0o644)) << 16
            wheel.writestr(entry, data, zipfile.ZIP_DEFLATED)
    return f'{_stem()}-{tag}.whl'


def version() -> str:
    """Returns the version of the library, which is also that of the package."""
    return str(re.findall(r'AC_INIT\(\[chronik\], \[(.*?)\]', (CORE / 'configure.ac').read_text('utf-8'))[0])


def _compile() -> Files:
    if missing := _run('sh', 'tools/deps', 'print', 'build', 'pip').strip():
        sys.exit(
            f'chronik is compiled from C, and this machine lacks: {missing}\n'
            f'On Debian or Ubuntu, run this and try again:  sudo apt-get install {missing}\n'
            f'Other systems have packages of similar names. {WITHOUT_A_COMPILER}'
        )
    built = CORE / 'build/release'
    _make('lib', 'build/release/bin/chronikd')
    with tempfile.TemporaryDirectory() as work:
        library, daemon = Path(work, 'library'), Path(work, 'daemon')
        _run('strip', '-S', '-o', daemon, built / 'bin/chronikd')
        if sys.platform != 'linux' or subprocess.run([CORE / 'tools/package/library', library], check=False).returncode:
            print(
                "This machine lacks static libraries that fit, so chronik uses the system's shared ones.",
                file=sys.stderr,
            )
            _run(
                'strip',
                '-S',
                '-o',
                library,
                built / ('libchronik.dylib' if sys.platform == 'darwin' else 'libchronik.so'),
            )
        return {LIBRARY: library.read_bytes(), DAEMON: daemon.read_bytes(), **_compile_ctl(Path(work))}


def _compile_ctl(work: Path) -> Files:
    """It needs librdkafka and OpenSSL. Without them, the installed command names the remedy."""
    if not re.search(r'(?m)^CTL_LIBS *:= *\S', (CORE / 'build/config.mk').read_text('utf-8')):
        return {}

    _make('build/release/bin/chronik-ctl')
    _run('strip', '-S', '-o', work / 'ctl', 'build/release/bin/chronik-ctl')
    return {CTL: (work / 'ctl').read_bytes()}


def _notices() -> Files:
    with tempfile.TemporaryDirectory() as work:
        _run('sh', 'tools/package/notices', work)
        return {f'{LICENSES}/{path.name}': path.read_bytes() for path in sorted(Path(work).iterdir())}


def _license_files() -> Files:
    """The texts for the two parts of the key `license` (PEP 639)."""
    return {'LICENSE': (CORE / 'LICENSE').read_bytes(), 'LICENSE.bundled': BUNDLED.encode()}


def _make(*targets: str) -> None:
    _run(shutil.which('gmake') or 'make', '-s', 'VARIANT=release', *targets)


def _run(*argv: str | Path) -> str:
    """Returns the command's output. Its errors go to the installer, which shows them if the build fails."""
    done = subprocess.run(
        argv, cwd=CORE, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, errors='replace', check=False
    )
    if done.returncode:
        sys.exit(f'`{shlex.join(map(str, argv))}` has failed; the cause stands above. {WITHOUT_A_COMPILER}')
    return done.stdout


def _other_paths() -> Files:
    """A script that runs the daemon, and a library without code whose symbols the loader takes from the real one."""
    files = {OTHER_DAEMON: f'#!/bin/sh\nexec "$(dirname "$(readlink -f "$0")")/../../{DAEMON}" "$@"\n'.encode()}
    if sys.platform == 'linux':
        with tempfile.TemporaryDirectory() as work:
            _run(
                'cc',
                '-shared',
                '-nostdlib',
                '-s',
                f'-Wl,-F,$ORIGIN/../../{LIBRARY}',
                '-o',
                f'{work}/filter',
                '-x',
                'c',
                os.devnull,
            )
            files[OTHER_LIBRARY] = Path(work, 'filter').read_bytes()
    return files


def _found(top: Path, names: Iterable[str]) -> dict[str, Path]:
    """The source files with these names, or below them, by their paths from `top`."""
    paths = {
        path.relative_to(top).as_posix(): path
        for name in names
        for path in sorted([top / name, *(top / name).rglob('*')])
        if path.is_file()
    }
    return {name: path for name, path in paths.items() if not re.search(r'(^|/)(\.|__pycache__/)|~$', name)}


def _stem() -> str:
    return f'{PROJECT["name"].replace("-", "_")}-{version()}'


def _metadata() -> bytes:
    if unknown := PROJECT.keys() - {*FIELDS, 'dynamic', 'readme', 'classifiers', 'scripts', 'entry-points'}:
        sys.exit(f'pyproject.toml has keys that {Path(__file__).name} must learn first: {", ".join(sorted(unknown))}')
    lines = [
        'Metadata-Version: 2.4',
        *(f'{field}: {PROJECT[key]}' for key, field in FIELDS.items()),
        f'Version: {version()}',
        *(f'License-File: {name}' for name in _license_files()),
        *(f'Classifier: {classifier}' for classifier in PROJECT['classifiers']),
        'Description-Content-Type: text/markdown',
    ]
    return '\n'.join([*lines, '', (HERE / PROJECT['readme']).read_text('utf-8')]).encode()


def _dist_info() -> Files:
    groups = {'console_scripts': PROJECT['scripts'], **PROJECT['entry-points']}
    points = '\n'.join(
        f'[{group}]\n' + ''.join(f'{name} = {target}\n' for name, target in entries.items())
        for group, entries in groups.items()
    )
    files = {'METADATA': _metadata(), 'entry_points.txt': points.encode()}
    files |= {f'licenses/{name}': text for name, text in _license_files().items()}
    return {f'{_stem()}.dist-info/{name}': data for name, data in files.items()}


def _record_line(name: str, data: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b'=').decode()
    return f'{name},sha256={digest},{len(data)}\n'


if __name__ == '__main__':
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    print(build_sdist(sys.argv[1]))
