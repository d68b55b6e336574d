"""The source tarball has every file that git knows."""

import os
import shutil
import subprocess
import tarfile
from pathlib import Path

import pytest

from lib import ROOT


def test_dot_folders_and_more_names_than_fit_a_command_line(d):
    if not shutil.which('git') or not shutil.which('autoconf'):
        pytest.skip('git or autoconf is missing')

    names = {'.github/SECURITY.md', 'configure.ac', 'tools/dist', *(f'many/{n:0200}' for n in range(1000))}
    for name in names:
        Path(d, name).parent.mkdir(exist_ok=True)
        Path(d, name).touch()
    Path(d, 'configure.ac').write_text('AC_INIT([chronik], [1.0])\n')
    shutil.copy(f'{ROOT}/tools/dist', f'{d}/tools/dist')

    for command in ['git', 'init', '-q'], ['git', 'add', '.'], ['tools/dist']:
        subprocess.run(command, cwd=d, env={'PATH': os.environ['PATH']}, check=True, capture_output=True)

    with tarfile.open(f'{d}/chronik-1.0.tar.gz') as tar:
        packed = {entry.name.removeprefix('chronik-1.0/') for entry in tar if entry.isfile()}
    assert packed == {*names, 'configure'}
