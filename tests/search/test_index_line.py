"""A new leader copies the index from the old one, though one piece of it takes 13 seconds."""

import contextlib
import random

from lib import Cluster, messages, raw, until
from lib.leaders import at_leader, create, partitions
from lib.members import metric
from lib.relay import Line

PIECE_BYTES, PIECE_S, FAST = 256 << 10, 13, 1e9


def test_a_copy_waits_while_bytes_arrive(d):
    def lead(order):
        wanted = [{'Name': 't', 'Partitions': [{'PartitionIndex': 0, 'Replicas': order}]}]
        with contextlib.closing(raw.Connection(c.address_of(order[1]))) as broker:
            messages.call(broker, 'AlterPartitionReassignments', 0, Topics=wanted)
            messages.call(
                broker, 'ElectLeaders', 1, TopicPartitions=[{'Topic': 't', 'Partitions': [0]}], TimeoutMs=1000
            )
        return partitions(c, order[1], 't')[0][0] == order[0]

    raw.use_crc32c(raw.build_crc32c(d))
    with contextlib.closing(Cluster(d, relayed=True, options=['--wal-rotation-size', '8MB'])) as c:
        line = c.relay.links[1, 2].line = Line(FAST)
        c.start_all()
        create(c, 't', 1, 3, [('searchable', 'true')])
        until(lambda: lead([1, 2, 3]), 'node 1 does not lead')
        for _ in range(10):  # more text than a leader leaves without an index
            batch = raw.batch([random.randbytes(8000).hex(' ', 8).encode() for _ in range(30)])
            until(
                lambda batch=batch: at_leader(c, 't', 0, lambda broker: broker.produce('t', batch))[0] == 0,
                'a record is refused',
            )
        until(lambda: metric(c, 1, 'chronik_search_index_bytes') > PIECE_BYTES, 'node 1 builds no index')
        until(lambda: len(partitions(c, 1, 't')[0][2]) == 3, 'a replica is behind')
        line.bytes_per_s, line.carried = PIECE_BYTES / PIECE_S, 0
        until(lambda: lead([2, 1, 3]), 'node 2 does not lead')
        until(lambda: line.carried > PIECE_BYTES * 1.3, 'no piece is sent')  # beats take their share
        line.bytes_per_s = FAST
        until(lambda: metric(c, 2, 'chronik_search_index_splits') > 0, 'node 2 has no index')
        assert metric(c, 2, 'chronik_search_index_copied_bytes_total') > PIECE_BYTES, 'node 2 has given up the copy'
