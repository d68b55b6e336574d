"""A cluster refuses a fetch beyond the end, also one that does not wait."""

import time

from sequence import scene

from lib import raw
from lib.leaders import create_on

OFFSET_OUT_OF_RANGE = 1


@scene(nodes=3)
def test_only_a_confirmed_leader_says_out_of_range(s):
    assert create_on(s.brokers, 't', [1, 2, 3], 10000) == 0
    time.sleep(5)
    connections = {node: raw.Connection(s.brokers.address_of(node)) for node in (1, 2, 3)}
    leader = next(node for node, c in connections.items() if c.produce('t', raw.batch([b'a']))[0] == 0)

    for asked in {'wait_ms': 0}, {'wait_ms': 500, 'min_bytes': 0}:
        assert connections[leader].fetch('t', 10, **asked)[0] == OFFSET_OUT_OF_RANGE

    s.cut(leader, list(connections.keys() - {leader}))
    assert connections[leader].fetch('t', 10)[0] != OFFSET_OUT_OF_RANGE
