"""A known bug of the packaged library. The test asserts the right behaviour; see chronik-known-issues(7)."""

import os
import subprocess

from lib import PATIENCE_S, ROOT
from lib.known import known


@known("the private libevent does not enter its events into the host's debug map")
def test_a_host_runs_libevent_in_debug_mode(d):
    library = f'{d}/{os.readlink(f"{ROOT}/build/release/libchronik.so")}'
    subprocess.run([f'{ROOT}/tools/package/library', library], capture_output=True, check=True)

    sources = f'-I{ROOT}/include', f'{ROOT}/tests/package/users/locked_base.c', library
    flags = '-levent_pthreads', '-levent_core', '-pthread', f'-Wl,-rpath,{d}'
    subprocess.run(['cc', *sources, *flags, '-o', 'host'], cwd=d, check=True)

    host = subprocess.run(['./host', 'debug-mode'], cwd=d, capture_output=True, timeout=PATIENCE_S, check=False)
    assert host.returncode == 0, host.stderr
