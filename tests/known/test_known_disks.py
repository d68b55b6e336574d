"""Known bugs on the world's disks. Each test asserts the right behaviour; see chronik-known-issues(7)."""

import contextlib
import sys
import time

from lib import ROOT
from lib.known import known

sys.path += f'{ROOT}/tests/world', f'{ROOT}/tests/model'
import files
from ledger import TOPIC
from outages import resume, starts
from sequence import Sequence
from test_gaps import accept_one_copy_again
from test_lost_data import block_of, tear_last_block, write
from verdicts import Violation, require


def violation(scene, **setup):
    return Sequence(1, scene=f'known.test_known_disks:{scene.__name__}', **setup).violation()


@known('a cursor cannot tell that its offsets were used again')
def test_a_reader_of_the_ledger_notices_an_older_directory():
    s = Sequence(seeds=1, ledger=1)
    s.take_snapshot()
    s.load()
    s.tail()
    s.start_on_snapshot()
    s.load(rounds=12)
    s.tail()
    assert 'skips records silently' not in s.violation()


def accept_one_copy_twice(s):
    accept_one_copy_again(s, times=2, counts=False)


@known('a copy without a store cannot know of a later gap')
def test_an_older_copy_skips_an_earlier_gap():
    found = violation(accept_one_copy_twice, ledger=1)
    assert 'the end offset has gone back' not in found and 'an offset is used again' not in found


def serve_beside_a_torn_block(s):
    tear_last_block(s)
    time.sleep(90)
    require(s.ledger.takes(s.ledger.client()), 11, 'two nodes still wait')


@known('a stream that is newer than the checkpoint begins its wait when the metadata has a leader')
def test_a_new_topic_waits_only_a_minute():
    assert 'still wait' not in violation(serve_beside_a_torn_block, nodes=3, ledger=3)


def lose_the_end_after_a_power_cut(s):
    write(s)
    time.sleep(60)
    last = write(s)
    time.sleep(10)
    s.brokers.kill(1, loss='all')

    path, begin, _ = block_of(s, 1, last)
    files.write(path, bytes(files.size(path) - begin), begin)
    require(not starts(s, 1), 23, 'the log passes for whole')


@known('the mark of how far the log was synced awaits the write-back')
def test_a_lost_end_is_noticed_after_a_power_cut():
    assert 'passes for whole' not in violation(lose_the_end_after_a_power_cut, ledger=1)


def restart_at_once(s):
    """The leader of an idle partition comes back with a damaged record."""
    s.load()
    time.sleep(30)
    node = s.ledger.client().leaders(TOPIC)[0]
    s.brokers.kill(node, loss='none')
    s.brokers.disk(node).sync()

    record = next(iter(s.ledger.logs[0].entries.values())).value
    for path in files.walk(s.brokers.path(node, 'data/wal')):
        if record in files.read(path):
            files.write(path, b'?', files.read(path).index(record))

    s.start_nodes()
    time.sleep(60)
    require(s.ledger.takes(s.ledger.client()), 11, 'a partition stays without a leader')


def restart_at_once_and_then_slowly(s):
    with contextlib.suppress(Violation):
        restart_at_once(s)
    (node,) = [n for n in s.brokers.founders if 'replica-damaged' in s.brokers.log(n)]

    s.brokers.stop('stop', node)
    time.sleep(5)
    resume(s)


@known('the followers of an idle partition wake only if its leader is seen to be gone, or speaks')
def test_an_idle_partition_replaces_a_damaged_leader():
    assert not violation(restart_at_once_and_then_slowly, nodes=3, ledger=3), 'the workaround fails'
    assert 'without a leader' not in violation(restart_at_once, nodes=3, ledger=3)
