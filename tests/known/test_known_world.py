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
