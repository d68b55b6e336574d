"""Known issues of scheduled records."""

import functools
import sys

from lib import ROOT
from lib.known import known

sys.path += f'{ROOT}/tests/world', f'{ROOT}/tests/model'
from agenda import Agenda
from operations.full_disk import fill_with_waiting_records
from operations.schedule import create_topics
from sequence import Sequence


def cancel_one_by_one(**setup):
    s = Sequence(seeds=1, disk=True, **setup)
    s.schedule_on_full_disk(free_mb=24)
    return s.violation()


def test_many_cancels_have_no_other_fault():
    assert cancel_one_by_one(excused=['cancels_use_up_a_full_disk']) == ''


# The bug stays because each cancel is fsynced by itself, which takes 4 KiB of that space. Space returns only in whole
# files, after their remaining records have moved. A small disk may take fewer than a hundred cancels, and these free no
# file if the records are small or scattered. A lower limit on cancels would only refuse them sooner.
@known('separate cancels exhaust the headroom of the log before a pass has freed space')
def test_cancels_use_up_a_full_disk():
    assert 'a full disk takes no cancel' not in cancel_one_by_one()


def cancel_small_records(s):
    """Even the oldest ones free no file before the headroom is used up, so no earlier pass would help."""
    s.api, web = s.admin('kafka'), s.admin('http')
    topic = create_topics(s, Agenda('_bulk')).topic
    offsets = fill_with_waiting_records(s, topic, free_mb=24, batch_records=1000)

    for offset in range(offsets[0], offsets[2]):
        cancel = functools.partial(web.ask, 'POST /admin/topics/{}/schedule/cancel', topic, body={'offset': offset})
        s.wait(cancel, 'a full disk takes no cancel')


@known('a cancel takes more space in the log than a small record frees')
def test_small_records_are_cancelled_on_a_full_disk():
    found = Sequence(1, scene='known.test_known_schedule:cancel_small_records', disk=True).violation()
    assert not found or 'a full disk takes no cancel' in found, found
    assert not found
