"""A cluster refuses a fetch beyond the end, also one that does not wait."""

import time

from sequence import scene

from lib import raw
from lib.leaders import create_on
from lib.messages import call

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


@scene(nodes=3)
def test_the_records_of_another_partition_do_not_hide_the_error(s):
    for topic in 'busy', 'short':
        assert create_on(s.brokers, topic, [1, 2, 3], 10000) == 0
    time.sleep(30)
    c = raw.Connection(s.brokers.address_of(1))
    assert c.produce('busy', raw.batch([b'a'])) == (0, 0)

    topics = [
        {'Topic': topic, 'Partitions': [{'FetchOffset': offset, 'PartitionMaxBytes': 1000}]}
        for topic, offset in (('busy', 0), ('short', 10))
    ]
    response = call(c, 'Fetch', 11, ReplicaId=-1, MaxWaitMs=500, MinBytes=1, Topics=topics)
    busy, short = (topic['Partitions'][0] for topic in response['Responses'])
    assert busy['Records'] and short['ErrorCode'] == OFFSET_OUT_OF_RANGE
