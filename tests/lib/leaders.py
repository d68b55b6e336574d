"""Makes topics; who leads a partition, and a question to that node."""

import contextlib
import struct

from . import raw, until
from .waiting import check_code

INIT_PRODUCER_ID = 22
TOPIC_EXISTS = 36


def topics(cluster, node, *names):
    """topic → partition → its leader (-1: none), replicas and those in sync, as the node says; of all topics where none is named."""
    with contextlib.closing(raw.Connection(cluster.address_of(node))) as c:
        return c.metadata(*names)[1]


def partitions(cluster, node, topic):
    return topics(cluster, node, topic)[topic]


def create(cluster, topic, count, replication, configs=()):
    """The metadata's leader may change meanwhile. Then the answer is an error, whether the topic was made or not."""

    def attempt():
        with contextlib.closing(raw.Connection(cluster.address_of(1))) as c:
            error = c.create_topic(topic, count, replication, configs)
        if error != TOPIC_EXISTS:
            check_code(error, 'CreateTopics')
        return True

    until(attempt, f'topic {topic} is not made')


def create_on(cluster, topic, nodes, timeout_ms):
    """One partition on these nodes, asked once. Returns the error."""
    assignment = struct.pack(f'>iii{len(nodes)}i', 1, 0, len(nodes), *nodes)
    body = (
        struct.pack('>i', 1)
        + raw.string(topic)
        + struct.pack('>ih', -1, -1)
        + assignment
        + struct.pack('>ii', 0, timeout_ms)
    )
    with contextlib.closing(raw.Connection(f'127.0.0.1:{cluster.ports[1][0]}')) as c:
        return struct.unpack('>h', c.request(raw.CREATE_TOPICS, 0, body)[-2:])[0]


def new_producer(cluster, node):
    with contextlib.closing(raw.Connection(cluster.address_of(node))) as c:
        _, error, producer, _ = raw.Reader(c.request(INIT_PRODUCER_ID, 0, struct.pack('>hi', -1, 0))).numbers('ihqh')
    check_code(error, f'node {node} refuses a new producer')
    return producer


def read_all(c, topic, partition):
    """A leader that was elected a moment ago serves fetches before it knows all that is committed. It names no end until then."""
    error, _ = c.end_offset(topic, partition)
    check_code(error, 'ListOffsets')
    return c.read_all(topic, partition)


def at_leader(cluster, topic, partition, what):
    def attempt():
        for n in list(cluster.processes):
            leader = partitions(cluster, n, topic).get(partition, (-1,))[0]
            if leader in cluster.processes:
                c = raw.Connection(f'127.0.0.1:{cluster.ports[leader][0]}')
                try:
                    return [what(c)]
                finally:
                    c.close()
        return None

    return until(attempt, f'partition {partition} of {topic} is not served')[0]
