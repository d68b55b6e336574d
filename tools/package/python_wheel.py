#!/usr/bin/env python3
"""Makes the wheel chronik-broker: the fixtures of tools/testing, the binding of examples/python, and the tarball's chronikd and library.

    tools/package/python_wheel.py FOLDER     after `tools/package/tarball FOLDER`; writes the wheel there too"""
import base64
import hashlib
import platform
import re
import stat
import sys
import tarfile
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
METADATA = '''Metadata-Version: 2.1
Name: chronik-broker
Version: {version}
Summary: A real Kafka-compatible broker for tests, with fixtures for pytest
License: Apache-2.0
Classifier: Framework :: Pytest
Requires-Python: >=3.10
'''
ENTRY_POINTS = b'''[console_scripts]
chronikd = chronik_broker:_chronikd

[pytest11]
chronik_broker = chronik_broker.fixtures
'''


def programs(tarball: Path) -> dict[str, bytes]:
    files = {}
    with tarfile.open(tarball) as tar:
        for member in tar:
            name = member.name.partition('/')[2]
            if member.isfile() and name.startswith(('bin/', 'lib/lib', 'share/licenses/')) and (file := tar.extractfile(member)):
                files[f'chronik_broker/{name}'] = file.read()
    return files


def sources() -> dict[str, bytes]:
    package = [*ROOT.glob('tools/testing/chronik_broker/*.*'), ROOT / 'tools/testing/supervise']
    return {**{f'chronik_broker/{path.name}': path.read_bytes() for path in package},
            **{path.name: path.read_bytes() for path in ROOT.glob('examples/python/chronik*.py')}}


def tag_of(files: dict[str, bytes]) -> str:
    """It names the newest glibc that a library needs (PEP 600)."""
    minor = max(int(found) for name, data in files.items() if '/lib/' in name for found in re.findall(rb'\0GLIBC_2\.(\d+)', data))
    return f'py3-none-manylinux_2_{minor}_{platform.machine()}'


def record_line(name: str, data: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b'=').decode()
    return f'{name},sha256={digest},{len(data)}\n'


def main(folder: Path) -> None:
    version, = re.findall(r'(?m)^VERSION *:= *(.*)', (ROOT / 'build/config.mk').read_text())
    files = dict(sorted({**programs(folder / f'chronik-{version}-linux-{platform.machine()}.tar.gz'), **sources()}.items()))
    tag, info = tag_of(files), f'chronik_broker-{version}.dist-info'
    files[f'{info}/METADATA'] = METADATA.format(version=version).encode()
    files[f'{info}/WHEEL'] = f'Wheel-Version: 1.0\nGenerator: chronik\nRoot-Is-Purelib: false\nTag: {tag}\n'.encode()
    files[f'{info}/entry_points.txt'] = ENTRY_POINTS
    files[f'{info}/RECORD'] = (''.join(record_line(*file) for file in files.items()) + f'{info}/RECORD,,\n').encode()
    path = folder / f'chronik_broker-{version}-{tag}.whl'
    with zipfile.ZipFile(path, 'w') as wheel:
        for name, data in files.items():
            entry = zipfile.ZipInfo(name)
            entry.external_attr = (stat.S_IFREG | (0o755 if '/bin/' in name else 0o644)) << 16
            wheel.writestr(entry, data, zipfile.ZIP_DEFLATED)
    print(path.name)


if __name__ == '__main__':
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(Path(sys.argv[1]))
