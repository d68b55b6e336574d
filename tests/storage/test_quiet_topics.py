"""Compaction keeps its deadlines where little is written: on one node, with shards, and on every replica of three."""

import contextlib
import re
import struct
import time
import urllib.request

from lib import NODES, Cluster, Daemon, raw, setups, until
from lib.routing import Routed

OPTIONS = [
    '--log-cleaner-backoff-ms',
    '100',
    '--log-cleanup-policy',
    'compact',
    '--log-cleaner-delete-retention-ms',
    '200',
]
DEADLINES = [('max.compaction.lag.ms', '500'), ('segment.ms', '500'), ('segment.bytes', '100')]


def put(c, topic, key, value):
    body = (
        b'\0\0\0'
        + raw.varint(len(key))
        + key
        + (raw.varint(-1) if value is None else raw.varint(len(value)) + value)
        + b'\0'
    )
    ms = int(time.time() * 1000)
    tail = struct.pack('>hiqqqhii', 0, 0, ms, ms, -1, -1, -1, 1) + raw.varint(len(body)) + body
    assert c.produce(topic, struct.pack('>qiibI', 0, len(tail) + 9, -1, 2, raw.crc32c(tail)) + tail)[0] == 0


def has_only(c, topic, wanted, unwanted):
    records = c.fetch(topic, 0)[2]
    return wanted in records and unwanted not in records


def erases(address):
    """One topic after the other, since a sealed file serves all of them. The long key makes the tombstone fill a segment."""
    c, key = raw.Connection(address), b'customer' * 30
    for name, value in DEADLINES:
        assert c.create_topic(name, replication=-1, configs=[(name, value), ('min.cleanable.dirty.ratio', '0.01')]) == 0
        put(c, name, key, b'an address')
        put(c, name, b'other', b'stays')
        put(c, name, key, None)
        until(lambda: has_only(c, name, b'stays', key), f'a deleted key stays in spite of {name}')


def test_one_node(d):
    with Daemon(d, *OPTIONS, *['--shards', '4'] * (not setups.IS_CLUSTER)) as broker:
        erases(broker.kafka)
        broker.kill()
        broker.start()
        assert all(has_only(raw.Connection(broker.kafka), name, b'stays', b'customer') for name, _ in DEADLINES)


def test_every_replica(d):
    def removed(node):
        with open(cluster.path(node, 'ready')) as f:
            address = re.findall(r'http=(\S+)', f.read())[0]
        with urllib.request.urlopen(f'http://{address}/metrics', timeout=30) as answer:
            return int(re.findall(rb'\nchronik_compacted_records_total (\d+)', answer.read())[0])

    with contextlib.closing(Cluster(d, relayed=False, options=OPTIONS)) as cluster:
        cluster.start_all()
        address = Routed(cluster.address_of(1))
        address.wait_for_leaders(nodes=3)
        erases(address)
        for node in NODES:
            until(lambda: removed(node) == 2 * len(DEADLINES), f'node {node} keeps a deleted key')


def test_a_tiny_deadline_writes_little(d):
    """A new file of the log is filled with 16 MiB of zeros. The first seal needs one, and a slow machine may need a second."""

    def written():
        with open(f'/proc/{broker.process.pid}/io') as f:
            return int(re.findall(r'wchar: (\d+)', f.read())[0])

    with Daemon(d, *OPTIONS) as broker:
        c, costs = raw.Connection(broker.kafka), []
        assert c.create_topic('t', replication=-1, configs=[('max.compaction.lag.ms', '1')]) == 0
        put(c, 't', b'key', b'value 0')
        for n in range(5):
            before = written()
            put(c, 't', b'key', b'value %d' % (n + 1))
            until(lambda: has_only(c, 't', b'value %d' % (n + 1), b'value %d' % n), 'an old value stays')
            costs.append(written() - before)
        print('bytes written for each seal:', costs)
        assert sum(costs) < 40 << 20
