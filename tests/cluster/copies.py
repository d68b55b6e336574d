"""A partition with one replica that moves from node to node: for ci_copies and tests/bench/moves."""
import contextlib
import os
import time

from lib import messages, raw, until

TOPIC, BATCH_BYTES = 'moves', 200000


def connection(cluster, node):
    return contextlib.closing(raw.Connection(cluster.address_of(node), 120))


def replicas(c):
    """(leader, replicas)"""
    return tuple(c.metadata(TOPIC)[1][TOPIC][0][:2])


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
        wanted = [{'Name': TOPIC, 'Partitions': [{'PartitionIndex': 0, 'Replicas': [node]}]}]
        until(lambda: messages.call(c, 'AlterPartitionReassignments', 0, Topics=wanted)['ErrorCode'] == 0, 'the move is refused')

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
            assert (error, end) == (0, count) and (not records or value in records), f'LOST at {offset}: error {error}, end {end}'
            offset += records.count(value)
