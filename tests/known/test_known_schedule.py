"""Known issues of scheduled records."""

import sys

from lib import ROOT
from lib.known import known

sys.path += f'{ROOT}/tests/world', f'{ROOT}/tests/model'
from sequence import Sequence


def cancel_one_by_one(**setup):
    s = Sequence(seeds=1, disk=True, **setup)
    s.schedule_on_full_disk(free_mb=24)
    return s.violation()


def test_many_cancels_have_no_other_fault():
    assert cancel_one_by_one(excused=['cancels_use_up_a_full_disk']) == ''


@known('separate cancels exhaust the headroom of the log before a pass has freed space')
def test_cancels_use_up_a_full_disk():
    assert 'a full disk takes no cancel' not in cancel_one_by_one()
