"""The 64-bit numbers of a log's sources, in logs that 0.1.5 has stored with 31 bits, and across a rollback.

log-sources-0.1.5.txt has a folder FIRST-FILLER for each case of the test. These calls of append_with have made its logs,
with numbers relative to FIRST. Each log continues the one before.

    first   0.1.5: 0
    back    0.1.6: 0, 5 and JUMP; then 0.1.5: 0 and 15
    again   0.1.6: 0, 25 and JUMP; then 0.1.5: 25"""

import subprocess
import sys
from pathlib import Path

import pytest

from lib import BUILD, PATIENCE_S, ROOT, clean_env, releases
from lib.unpacked import unpack

STORED, NEW = 'log-sources-0.1.5.txt', None
JUMP = 1 << 32
PROGRAM = """
import sys
import chronik
from chronik.log import Log
from chronik.wal import Wal

with Wal(sys.argv[1], file_bytes=200_000, budget_bytes=1_600_000) as wal, Log(wal, 1) as log, Log(wal, 2) as other:
    for number, value in ((word.rstrip('y'), b'y' if word[-1] == 'y' else b'x') for word in sys.argv[3:]):
        try:
            log.append(*[value] * 10, source=(5, int(number)))
        except chronik.Error as error:
            print(error.name)
    wal.sync()
    for _ in range(int(sys.argv[2])):
        other.append(bytes(40_000))
        wal.sync()
        other.trim(chronik.END)
    print(len(list(log.records())))
"""


def append_with(release, directory, numbers, filler=0):
    """Appends ten records from each number on; with a y behind it, other ones. Returns the errors, and then the count of the log's records."""
    library = Path(releases.built(release, 'libchronik.so') if release else f'{BUILD}/libchronik.so').resolve()
    tree = library.parents[2] if release else ROOT

    env = clean_env(LIBCHRONIK=str(library), PYTHONPATH=f'{tree}/bindings/python/src')
    command = sys.executable, '-Bc', PROGRAM, directory, str(filler), *map(str, numbers)
    return subprocess.check_output(command, env=env, text=True, timeout=PATIENCE_S).split()


@pytest.mark.parametrize('filler', [0, 20], ids=['replayed', 'from a checkpoint'])
@pytest.mark.parametrize('first', [0, (3 << 31) - 15])
def test_a_stored_source_goes_on(d, filler, first):
    def append(release, log, *numbers):
        return append_with(release, f'{d}/{first}-{filler}/{log}', [first + n for n in numbers], filler)

    unpack(STORED, d)
    assert append(NEW, 'first', 0, 5, JUMP) == ['EOUTOFORDER', '15']
    assert append(NEW, 'back', 0, 25, JUMP) == ['EOUTOFORDER', '35']
    assert append(NEW, 'again', JUMP, 35) == ['EOUTOFORDER', '45']

    assert append(releases.LAST, 'again', 35, JUMP, 45) == ['EOUTOFORDER', '55']


def test_a_jump_is_no_repeat_of_a_source_without_upper_bits(d):
    unpack(STORED, d)
    assert append_with(NEW, f'{d}/0-0/first', [f'{JUMP}y', 0]) == ['EOUTOFORDER', '10']
