"""The library of an earlier release refuses archived logs, and keeps them intact while it writes another stream of their WAL."""

import ctypes
import os
import subprocess
import sys

from lib import BUILD, ROOT, clean_env, releases
from lib.unpacked import unpack

READ = """from chronik_log import *
with Wal('wal', 200_000) as wal:
    for stream in 1, 2:
        assert [r.value for r in Log(wal, stream, Store('store'), 'logs').records()] == [b'archived', b'local']"""


def test_refused_and_kept(d):
    path = releases.built('b7b3d20', 'libchronik.so')
    unpack('archived-logs-17.txt', d)
    c, u64, wal, log = ctypes.CDLL(path), ctypes.c_uint64, ctypes.c_void_p(), ctypes.c_void_p()
    c.chronik_error_name.restype = ctypes.c_char_p
    assert c.chronik_wal_open(f'{d}/wal'.encode(), (u64 * 4)(32, 200_000, 2_000_000), None, ctypes.byref(wal)) == 0
    codes = [c.chronik_log_open(wal, u64(stream), None, ctypes.byref(log)) for stream in (1, 2, 3)]
    assert [code and c.chronik_error_name(code) for code in codes] == [b'ECORRUPT', b'EUNSUPPORTED', 0], codes
    c.chronik_log_close(log)
    assert c.chronik_wal_stream_create(wal, u64(4), None) == 0
    for index in range(1, 200):  # several times the budget
        assert c.chronik_wal_append(wal, u64(4), bytes(40_000), u64(40_000), None, ctypes.byref(u64())) == 0
        assert c.chronik_wal_sync(wal, None) == 0 and c.chronik_wal_trim(wal, u64(4), u64(index), None) == 0
    c.chronik_wal_close(wal)
    subprocess.run(
        [sys.executable, '-Bc', READ],
        cwd=d,
        check=True,
        env=clean_env(LIBCHRONIK=os.path.realpath(f'{BUILD}/libchronik.so'), PYTHONPATH=f'{ROOT}/bindings/python/src'),
    )
