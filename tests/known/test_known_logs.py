"""A known bug of chronik_log's sources. The test asserts the right behaviour; see chronik-known-issues(7)."""

import sys

from lib import ROOT
from lib.known import known
from lib.unpacked import unpack

sys.path.append(f'{ROOT}/tests/storage')
from test_log_sources import JUMP, NEW, STORED, append_with


@known('the disk has only the lower 31 bits of the number')
def test_a_log_refuses_a_jump_of_an_old_source(d):
    unpack(STORED, d)
    assert append_with(NEW, f'{d}/0-0/first', [JUMP]) == ['EOUTOFORDER', '10']
