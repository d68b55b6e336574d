"""The 64-bit numbers of a log's sources, across a rollback to a release that compares 31 bits, and the next upgrade."""

import os
import subprocess
import sys

import pytest

from lib import BUILD, PATIENCE_S, ROOT, clean_env, releases

RELEASE = '19a98ec1'
JUMP = 1 << 32
PROGRAM = """
import sys
import chronik
from chronik.log import Log
from chronik.wal import Wal

with Wal(sys.argv[1], file_bytes=200_000, budget_bytes=1_600_000) as wal, Log(wal, 1) as log, Log(wal, 2) as other:
    for number in sys.argv[3:]:
        try:
            log.append(*[b'x'] * 10, source=(5, int(number)))
        except chronik.Error as error:
            print(error.name)
    wal.sync()
    for _ in range(int(sys.argv[2])):
        other.append(bytes(40_000))
        wal.sync()
        other.trim(chronik.END)
    print(len(list(log.records())))
"""


@pytest.mark.parametrize('filler', [0, 20], ids=['replayed', 'from a checkpoint'])
@pytest.mark.parametrize('first', [0, (3 << 31) - 15])
def test_both_releases_go_on_with_a_source(d, filler, first):
    def append(library, *numbers):
        env = clean_env(LIBCHRONIK=os.path.realpath(library), PYTHONPATH=f'{ROOT}/bindings/python/src')
        command = sys.executable, '-Bc', PROGRAM, d, str(filler), *(str(first + n) for n in numbers)
        return subprocess.check_output(command, env=env, text=True, timeout=PATIENCE_S).split()

    old, new = releases.built(RELEASE, 'libchronik.so'), f'{BUILD}/libchronik.so'
    assert append(old, 0) == ['10']
    assert append(new, 0, 5, JUMP) == ['EOUTOFORDER', '15']
    assert append(old, 0, 15) == ['25']
    assert append(new, 0, 25, JUMP) == ['EOUTOFORDER', '35']
    assert append(old, 25) == ['35']
    assert append(new, JUMP, 35) == ['EOUTOFORDER', '45']
