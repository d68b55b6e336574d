"""Known bugs on the world's disks. Each test asserts the right behaviour; see chronik-known-issues(7)."""

import sys
import time

from lib import ROOT
from lib.known import known

sys.path += f'{ROOT}/tests/world', f'{ROOT}/tests/model'
import files
from outages import starts
from sequence import Sequence
from test_gaps import accept_one_copy_again
from test_lost_data import block_of, write
from verdicts import require


def violation(scene, **setup):
    return Sequence(1, scene=f'known.test_known_disks:{scene.__name__}', **setup).violation()


def accept_one_copy_twice(s):
    accept_one_copy_again(s, times=2, counts=False)


@known('a copy without a store cannot know of a later gap')
def test_an_older_copy_skips_an_earlier_gap():
    found = violation(accept_one_copy_twice, ledger=1)
    assert 'the end offset has gone back' not in found and 'an offset is used again' not in found


def lose_the_end_after_a_power_cut(s):
    write(s)
    time.sleep(60)
    last = write(s)
    time.sleep(10)
    s.brokers.kill(1, loss='all')

    path, begin, _ = block_of(s, 1, last)
    files.write(path, bytes(files.size(path) - begin), begin)
    require(not starts(s, 1), 23, 'the log passes for whole')


# The bug stays because the node notes in a second file how far its log was synced, and that note may reach the disk 30
# seconds later. To fsync the note with each commit would double the fsyncs, and such a disk could lose the note too.
@known('the mark of how far the log was synced awaits the write-back')
def test_a_lost_end_is_noticed_after_a_power_cut():
    assert 'passes for whole' not in violation(lose_the_end_after_a_power_cut, ledger=1)
