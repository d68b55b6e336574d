"""The library, compiled with ASan."""

import fcntl
import os

from lib import ROOT
from lib.bare import run


def asan_library(name):
    """The path of libchronik.so or libchronik.a, or what CNK_ASAN_LIBRARY names. Scripts that run side by side take turns."""
    if library := os.environ.get('CNK_ASAN_LIBRARY'):
        return library
    with open(f'{ROOT}/build/asan.lock', 'w') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        run(
            'make',
            '-s',
            '-j2',
            'WERROR=',
            'VARIANT=asan',
            'build/asan/libchronik.so',
            'build/asan/libchronik.a',
            'build/asan/bin/chronikd',  # the library starts it for a shared directory
            cwd=ROOT,
        )
    return f'{ROOT}/build/asan/{name}'
