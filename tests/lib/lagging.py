"""A topic that node 1 leads, and what it costs that node to bring a follower up to date."""

import contextlib
import glob
import struct

from . import NODES, raw, until
from .leaders import TOPIC_EXISTS, partitions

LEADER, FOLLOWER = 1, 3


def create(cluster, topic, count):
    assignments = b''.join(struct.pack('>ii3i', p, 3, *NODES) for p in range(count))
    body = (
        struct.pack('>i', 1)
        + raw.string(topic)
        + struct.pack('>ihi', -1, -1, count)
        + assignments
        + struct.pack('>ii', 0, 30000)
    )

    def attempt():
        with contextlib.closing(raw.Connection(cluster.address_of(LEADER))) as c:
            return struct.unpack('>h', c.request(raw.CREATE_TOPICS, 0, body)[-2:])[0] in (0, TOPIC_EXISTS)

    until(attempt, f'topic {topic} is not made')
    until(
        lambda: [p[0] for p in partitions(cluster, LEADER, topic).values()] == [LEADER] * count,
        f'node {LEADER} does not lead {topic}',
    )


def in_sync(cluster, topic):
    """The number of partitions in which the follower is in sync."""
    return sum(FOLLOWER in p[2] for p in partitions(cluster, LEADER, topic).values())


def reads(cluster):
    """(calls, bytes) that the leader's threads for reads have read so far, as the kernel counts them."""
    calls = size = 0
    for task in glob.glob(f'/proc/{cluster.processes[LEADER].pid}/task/*'):
        with (
            contextlib.suppress(FileNotFoundError, ProcessLookupError),
            open(f'{task}/comm') as name,
            open(f'{task}/io') as io,
        ):
            if name.read().startswith('chronik-read'):
                counts = dict(line.split(': ') for line in io)
                calls, size = calls + int(counts['syscr']), size + int(counts['rchar'])
    return calls, size
