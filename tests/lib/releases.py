"""Earlier releases, built from the repository's history and kept in the tests' cache."""

import os

from .bare import installed, run
from .programs import ROOT

LAST = '5351545a'


def built(commit, name='bin/chronikd'):
    """The path of a file in that commit's build/release. Without the commit, the test is skipped."""
    unpack = 'mkdir "$0" && git -C "$1" archive "$2" | tar -x -C "$0"'
    tree = installed(f'release-{commit}', lambda to: ('sh', '-c', unpack, to, ROOT, commit))

    make = 'make', '-s', f'-j{os.cpu_count()}', 'VARIANT=release', 'WERROR=', 'FLAGS_release=-O0'
    run('flock', f'{tree}.lock', *make, f'build/release/{name}', cwd=tree)
    return f'{tree}/build/release/{name}'
