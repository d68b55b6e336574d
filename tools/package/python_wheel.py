#!/usr/bin/env python3
"""Makes the wheel chronik-broker for other machines: the package of bindings/python, the tarball's chronikd and library, and chronik-ctl.

tools/package/python_wheel.py FOLDER     after `tools/package/tarball FOLDER`; writes the wheel there too"""

import platform
import re
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[2] / 'bindings/python/backend'))
from chronik_build import CTL, DAEMON, LIBRARY, LICENSES, version, write_wheel

# The files of the tarball, and their names in the wheel.
NAMES = {'bin/chronikd': DAEMON, r'lib/libchronik\.so.*': LIBRARY, 'share/licenses/(.*)': rf'{LICENSES}/\1'}


def programs(tarball: Path) -> dict[str, bytes]:
    files = {}
    with tarfile.open(tarball) as tar:
        for member in tar:
            for pattern, name in NAMES.items():
                if (
                    member.isfile()
                    and (found := re.fullmatch(f'[^/]*/{pattern}', member.name))
                    and (file := tar.extractfile(member))
                ):
                    files[found.expand(name)] = file.read()
    return files


def static_ctl() -> dict[str, bytes]:
    """Returns a chronik-ctl that needs no library, and its licences."""
    with tempfile.TemporaryDirectory() as work:
        subprocess.run([Path(__file__).resolve().with_name('static'), work, 'ctl'], check=True)
        licenses = {
            f'{LICENSES}/{path.name}': path.read_bytes() for path in sorted(Path(work, 'share/licenses').iterdir())
        }
        return {CTL: Path(work, 'bin/chronik-ctl').read_bytes(), **licenses}


def platform_of(library: bytes) -> str:
    """It names the newest glibc that the library needs (PEP 600)."""
    minor = max(int(found) for found in re.findall(rb'\0GLIBC_2\.(\d+)', library))
    return f'manylinux_2_{minor}_{platform.machine()}'


def main(folder: Path) -> None:
    files = programs(folder / f'chronik-{version()}-linux-{platform.machine()}.tar.gz') | static_ctl()
    print(write_wheel(folder, files, platform_of(files[LIBRARY])))


if __name__ == '__main__':
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(Path(sys.argv[1]))
