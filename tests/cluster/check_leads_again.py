"""A leader proposes to delete records and to forget a producer, and the next leader cuts that off. When the first one leads again, it does not wait
for those entries."""

import contextlib

from lib import OPTIONS, Cluster, raw, until
from lib.leaders import create, partitions
from lib.members import metric

OFTEN = [
    '--log-retention-check-interval-ms',
    '20',
    '--producer-id-expiration-ms',
    '1',
    '--producer-id-expiration-check-interval-ms',
    '100',
]
KEPT_BYTES = 1000
LOST = 30  # batches, so that the log is shorter afterwards


def leader_of(cluster, node):
    return partitions(cluster, node, 'short')[0][0]


def connect(cluster, node):
    until(lambda: leader_of(cluster, node) == node, f'node {node} does not lead')
    return contextlib.closing(raw.Connection(f'127.0.0.1:{cluster.ports[node][0]}'))


def write_alone(cluster, node):
    """The node takes these until it notices that it is alone. They are more than the topic keeps, and the first record's producer expires meanwhile."""
    batches = [raw.batch([b'x' * 100])] * LOST
    frames = b''.join(raw.frame(raw.PRODUCE, 4, raw.produce_body('short', b, acks=0)) for b in batches)
    others = [pair for pair in cluster.relay.links if node in pair]
    with connect(cluster, node) as c:
        until(
            lambda: c.produce('short', raw.batch([b'first'], producer=(7, 0, 0)))[0] == 0, 'the first record is refused'
        )
        cluster.relay.set(others, shut=True)
        c.socket.sendall(frames)
        until(
            lambda: leader_of(cluster, node) != node and leader_of(cluster, node % 3 + 1) not in (node, -1),
            'no other node takes over',
        )
    cluster.relay.set(others, cut=True)


def test_deletes_again(folder):
    with contextlib.closing(Cluster(folder, relayed=True, options=OPTIONS + OFTEN)) as cluster:
        cluster.start_all()
        create(cluster, 'short', 1, 3, [('retention.bytes', str(KEPT_BYTES))])
        home = until(lambda: partitions(cluster, 1, 'short')[0][1][0], 'node 1 does not know the topic')
        write_alone(cluster, home)
        with connect(cluster, home) as c:
            large = raw.batch([b'x' * KEPT_BYTES], producer=(8, 0, 0))
            until(lambda: c.produce('short', large)[0] == 0, 'a record is refused')
            until(lambda: c.end_offset('short', at=-2)[1] > 0, 'old records stay')
        until(lambda: metric(cluster, home, 'chronik_producers') == 0, 'an idle producer stays')
