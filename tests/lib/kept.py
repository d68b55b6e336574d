"""Numbered records in the topic `kept`: written to each partition's leader, and read back."""

from . import Failed, raw
from .leaders import at_leader, read_all
from .waiting import check_code

PARTITIONS = 2


def value(partition, n):
    return b'record %d of partition %d' % (n, partition)


def produced(connection, partition, n):
    """As an idempotent producer: a leader that leaves the partition, or whose disk is slow, refuses batches that are committed all the same."""
    error, offset = connection.produce('kept', raw.batch([value(partition, n)], producer=(7, 0, n)), partition)
    check_code(error, 'Produce')
    return offset


def append(cluster, first, count, left_out=0):
    for p in range(PARTITIONS):
        for n in range(first, first + count):
            offset = at_leader(cluster, 'kept', p, lambda c, p=p, n=n: produced(c, p, n))
            if offset != left_out + n:
                raise Failed(f'record {n} of partition {p} is at offset {offset}')


def check(cluster, count):
    for p in range(PARTITIONS):
        found = at_leader(cluster, 'kept', p, lambda c, p=p: read_all(c, 'kept', p))
        if found != [value(p, n) for n in range(count)]:
            raise Failed(f'partition {p}: {len(found)} records are there, not {count}, or others')
