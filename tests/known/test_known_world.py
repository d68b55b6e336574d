"""Known bugs as sequences in the world. Each test asserts the right behaviour; see chronik-known-issues(7)."""

import sys

from lib import ROOT
from lib.known import known

sys.path.append(f'{ROOT}/tests/world')
from sequence import Sequence


@known('the coordinator looks for a replacement only among the visible topics')
def test_a_transaction_with_a_replaced_topic_aborts():
    s = Sequence()
    s.create(topic='t2')
    s.produce_in_transaction(topic='t2')
    s.create()
    s.delete()
    s.create()
    s.produce_in_transaction()
    s.restore(replace=True)
    s.delete()
    s.end_transaction()
    assert 'commits in part' not in s.violation()


@known('compaction counts a marker that awaits its removal as a tombstone')
def test_erase_takes_no_marker_for_a_tombstone():
    s = Sequence(seeds=1)
    s.create(config={'cleanup.policy': 'compact'})
    s.produce_in_transaction()
    s.end_transaction(how='abort')
    s.produce()
    s.compact()
    s.erase()
    assert "'kind': 'tombstone'" not in s.violation()
