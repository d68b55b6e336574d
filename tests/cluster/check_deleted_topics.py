"""A node was killed, and topics were deleted meanwhile: it drops them when it hears of that, and gets ready."""

import contextlib
import struct

from lib import Cluster, raw, until

TOPICS = [f'topic-{n}' for n in range(10)]


def each(cluster, key, version, body):
    """Any node takes it; the answer ends with the error of the only topic, or with its text, null."""
    c = raw.Connection(f'127.0.0.1:{cluster.ports[2][0]}')
    for topic in TOPICS:

        def done(topic=topic):
            a = c.request(key, version, body(topic))
            at = a.index(topic.encode()) + len(topic)
            return struct.unpack_from('>h', a, at)[0] in (0, 3 if key == raw.DELETE_TOPICS else 36)

        until(done, f'{topic} is not changed')
    c.close()


def trial(cluster):
    cluster.start_all()
    for _ in range(3):
        each(
            cluster,
            raw.CREATE_TOPICS,
            2,
            lambda topic: struct.pack('>i', 1) + raw.string(topic) + struct.pack('>ihiiib', 4, 3, 0, 0, 30000, 0),
        )
        cluster.kill(1)
        each(
            cluster,
            raw.DELETE_TOPICS,
            1,
            lambda topic: struct.pack('>i', 1) + raw.string(topic) + struct.pack('>i', 30000),
        )
        cluster.start(1)
        until(lambda: cluster.ready(1), 'node 1 does not get ready')


def test_a_node_drops_topics_that_were_deleted_meanwhile(d):
    with contextlib.closing(Cluster(d, relayed=False)) as cluster:
        trial(cluster)
