"""Partitions with one replica that move from node to node, and the throttle for such copies."""

import contextlib
import os
import struct
import time

from . import messages, raw, until

TOPIC, BATCH_BYTES = 'moves', 200000
INCREMENTAL_ALTER_CONFIGS, BROKER = 44, 4


def connection(cluster, node):
    return contextlib.closing(raw.Connection(cluster.address_of(node), 120))


def replicas(c):
    """(leader, replicas)"""
    return tuple(c.metadata(TOPIC)[1][TOPIC][0][:2])


def reassign(c, node, topic=TOPIC, partitions=1):
    wanted = [{'Name': topic, 'Partitions': [{'PartitionIndex': p, 'Replicas': [node]} for p in range(partitions)]}]
    until(
        lambda: messages.call(c, 'AlterPartitionReassignments', 0, Topics=wanted)['ErrorCode'] == 0,
        'the move is refused',
    )


def throttle(c, rate):
    """For all nodes, in bytes a second."""
    body = (
        struct.pack('>ibhi', 1, BROKER, 0, 1)
        + raw.string('leader.replication.throttled.rate')
        + b'\0'
        + raw.string(str(rate))
        + b'\0'
    )
    until(lambda: c.request(INCREMENTAL_ALTER_CONFIGS, 0, body)[8:10] == b'\0\0', 'the throttle is refused')


def fill(cluster, node, mb):
    """Returns the value that all records have, and their number."""
    value = os.urandom(BATCH_BYTES)
    batch, count = raw.batch([value]), mb * 1000000 // BATCH_BYTES
    with connection(cluster, node) as c:
        until(lambda: c.create_topic(TOPIC) in (0, 36), 'no topic is made')
        until(lambda: c.metadata(TOPIC)[1].get(TOPIC), 'the topic is unknown')
        move(cluster, node)
        for offset in range(count):
            assert c.produce(TOPIC, batch) == (0, offset)
    return value, count


def move(cluster, node):
    """Returns the seconds from the first file of the copy to its last pack. The steps of the membership before and after do not count."""
    packs, seen, changes = cluster.path(node, 'data') + '/packs', set(), []
    seen.update(os.listdir(packs))
    with connection(cluster, node) as c:
        reassign(c, node)

        def is_there():
            if new := {name for name in os.listdir(packs) if name.endswith(('.wal', '.pack'))} - seen:
                seen.update(new)
                changes.append(time.monotonic())
            return replicas(c) == (node, [node]) and c.end_offset(TOPIC)[0] == 0

        until(is_there, 'the partition does not move', 600)
    return changes[-1] - changes[0] if changes else 0


def read_back(cluster, node, value, count):
    offset = 0
    with connection(cluster, node) as c:
        while offset < count:
            error, end, records = c.fetch(TOPIC, offset)
            assert (error, end) == (0, count) and (not records or value in records), (
                f'LOST at {offset}: error {error}, end {end}'
            )
            offset += records.count(value)
