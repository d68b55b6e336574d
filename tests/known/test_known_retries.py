"""Known bugs of idempotency keys. Each test asserts the right behaviour; see chronik-known-issues(7)."""

import sys

import pytest

from lib import ROOT
from lib.known import known

sys.path += f'{ROOT}/tests/world', f'{ROOT}/tests/model'
from sequence import Sequence
from test_retries_in_growth import retry_at_a_stale_node, retry_without_its_leader
from verdicts import require

TWICE = 'a retry is stored again'


def stale(s):
    require(retry_at_a_stale_node(s).get('duplicate'), 1, TWICE)


def leaderless(s):
    require(retry_without_its_leader(s).get('duplicate'), 1, TWICE)


@known('only the partition of the first try knows the key, and a write needs neither its leader nor current metadata')
@pytest.mark.parametrize('scene', ['stale', 'leaderless'])
def test_a_retry_beside_an_outage_is_stored_once(scene):
    assert TWICE not in Sequence(1, scene=f'known.test_known_retries:{scene}', nodes=3).violation()
