"""Known bugs with wrong clocks. Each test asserts the right behaviour; see chronik-known-issues(7)."""

import sys

from lib import ROOT
from lib.known import known

sys.path += f'{ROOT}/tests/world', f'{ROOT}/tests/model'
from sequence import Sequence


@known('a jump back that undoes a trusted jump may be the wrong one')
def test_a_tombstone_forgets_a_wrong_date():
    found = Sequence(seeds=1, aging=True, scene='test_aging:keep_a_wrong_date.scene').violation()
    assert not found or 'AssertionError: a tombstone stays' in found, found
    assert not found
