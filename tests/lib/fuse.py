"""Mounts a FUSE file system."""

import contextlib
import os
import subprocess

import pytest

from . import PATIENCE_S, bare, until


@contextlib.contextmanager
def mergerfs(below, above, *options):
    bare.need(mergerfs='mergerfs')
    os.mkdir(below)
    os.mkdir(above)

    with subprocess.Popen(['mergerfs', '-f', '-o', 'minfreespace=100M', *options, below, above]) as process:
        try:
            until(lambda: os.path.ismount(above) or process.poll() is not None, 'mergerfs neither mounts nor ends')
            if not os.path.ismount(above):
                pytest.skip('FUSE cannot be mounted here')
            yield
        finally:
            subprocess.run(['umount', '--lazy', above], capture_output=True, timeout=PATIENCE_S, check=False)
            process.kill()
