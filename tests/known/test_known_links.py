"""Known bugs of links. Each test asserts the right behaviour; see chronik-known-issues(7)."""

import sys

from lib import ROOT
from lib.known import known

sys.path += f'{ROOT}/tests/world', f'{ROOT}/tests/model'
from sequence import Sequence


def fail_over(**setup):
    s = Sequence(seeds=1, fast=True, store=True, **setup)
    s.create()
    s.produce()
    s.register()
    s.follow()
    s.standby_status()
    s.back_up()
    s.interrupt()
    s.recover()
    s.produce(count=3)
    s.register()
    s.promote(force=True)
    s.produce(count=3)
    s.register()
    return s.violation()


def test_a_failover_has_no_other_fault():
    assert fail_over(excused=['misses_a_gap_of_its_source']) == ''


# The bug stays because a forced promotion must work without the source. A longer gap is no cure: the source's gap may
# come from a forced promotion too, and then has the same length.
@known('a mirror cannot know of a gap that its source leaves during an outage')
def test_a_failover_misses_a_gap_of_its_source():
    assert 'an offset is used again' not in fail_over()
