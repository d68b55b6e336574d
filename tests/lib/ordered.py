"""A share group with share.order=key, over the wire. See queues.py."""

import re
import struct
import time
import types

from . import raw
from .queues import ACCEPT, Queue
from .waiting import until


def keyed_batch(keys, first=0, compress=None, attributes=0, producer=(-1, -1, -1)):
    """A record for each key, which may be None. Values count from `first`. compress: gzip's function."""
    body = b''
    for i, key in enumerate(keys):
        key = key.encode() if isinstance(key, str) else key
        value = b'%d' % (first + i)
        record = b'\0\0' + raw.varint(i) + (raw.varint(-1) if key is None else raw.varint(len(key)) + key)
        record += raw.varint(len(value)) + value + b'\0'
        body += raw.varint(len(record)) + record

    ms = int(time.time() * 1000)
    tail = struct.pack('>hiqqqhii', attributes | bool(compress), len(keys) - 1, ms, ms, *producer, len(keys))
    tail += (compress or bytes)(body)
    return struct.pack('>qiibI', 0, len(tail) + 9, -1, 2, raw.crc32c(tail)) + tail


class OrderedQueue(Queue):
    """Its failed jobs come again at once, unless the options say otherwise."""

    def __init__(self, address, name='jobs', **options):
        super().__init__(address, name, **{'share_order': 'key', 'share_redelivery_delay_ms': 0, **options})

    def add_keys(self, keys, compress=None):
        """Produces one batch. A text stands for keys of one letter. A record's value is its offset."""
        end = self.c.end_offset(self.name)[1]
        assert self.c.produce(self.name, keyed_batch(keys, end, compress)) == (0, end)


def answers(offsets, kind=ACCEPT):
    return [(offset, offset, kind) for offset in sorted(offsets)]


def exchange(member, offsets=(), kind=ACCEPT):
    """Acknowledges the offsets, and returns those that the member gets in return. It gets all that are free."""
    got = member.fetch(acks=answers(offsets, kind))
    while more := member.fetch():
        got |= more
    return sorted(got)


def first_jobs(member):
    """Returns the offsets of the member's first jobs, once the queue is loaded."""
    return sorted([*until(lambda: member.fetch(MaxWaitMs=500), 'no job comes', transient=()), *exchange(member)])


def nodes_of(b):
    """Only the node that leads a queue has its metrics and problems."""
    cluster = getattr(b.setup, 'cluster', None)
    return [b, *(node_of(cluster, node) for node in (cluster.processes if cluster else ()))]


def node_of(cluster, node):
    with open(cluster.path(node, 'ready')) as f:
        return types.SimpleNamespace(
            kafka=cluster.address_of(node), addresses={'http': re.search(r'http=(\S+)', f.read())[1]}
        )
