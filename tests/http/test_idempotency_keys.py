#!/usr/bin/env python3
"""A partition keeps its idempotency keys when its records leave the WAL, the disk or the node.

tests/http/test_idempotency_keys.py make DIR   fills a directory; tests/unit/dump_directory DIR writes keys-27.txt"""

import contextlib
import json
import os
import shutil
import signal
import struct
import sys
import time

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), '..'))
from curl import curl
from stored import stored

from lib import Cluster, Daemon, copies, main, messages, raw, until
from lib.leaders import TOPIC_EXISTS, at_leader, create_on, partitions
from lib.members import KEY, http_port
from lib.unpacked import unpack
from lib.web import metric

ADMIN = ('-H', f'X-API-Key: {KEY[1]}')
SMALL = ['--wal-rotation-size', '150000', '--wal-rotation-ms', '1000', *KEY]
NAMES = [f'delivery-{n}' for n in range(6)]
FOR_EVER = [('retention.ms', '-1')]


def post(where, name, size=1):
    """Whether it was a duplicate, and its offset. All records have one key, and a timestamp that is years old."""
    line = json.dumps({'key': 'same', 'value': name + ' ' * size, 'timestamp': 1000000000000})
    a = until(
        lambda: (
            (
                a := curl(
                    where, '/_topics/t/records?envelope=true', *ADMIN, '-H', f'Idempotency-Key: {name}', data=line
                )
            ).status
            < 500
            and a
        )
    )
    assert a.status == 200, a
    return a.body.get('duplicate', False), a.body['partitions'][0]['offset']


def fill(where):
    assert [post(where, name, 60000)[1] for name in NAMES] == list(range(len(NAMES)))


def assert_known(where, size=60000):
    assert [post(where, name, size) for name in NAMES] == [(True, n) for n in range(len(NAMES))]


def test_kafka_sees_plain_batches(d):
    with Daemon(d, *KEY) as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic('t', 1, -1, FOR_EVER) == 0 and post(broker, 'a') == (False, 0)
        batch = c.fetch('t', 0)[2]
        assert struct.unpack_from('>qhi', batch, 43) == (-1, -1, -1)
        described = messages.call(c, 'DescribeProducers', 0, Topics=[{'Name': 't', 'PartitionIndexes': [0]}])
        assert described['Topics'][0]['Partitions'][0]['ActiveProducers'] == []
        assert c.produce('t', batch) == (0, 1)  # as a mirroring tool copies it
        assert post(broker, 'a') == (True, 0)
        assert [
            metric(broker, f'chronik_idempotency_{name}') for name in ('keys', 'duplicates_total', 'keys_evicted_total')
        ] == [1, 1, 0]


def test_keys_outlive_compaction_and_restarts(d):
    with Daemon(d, *SMALL, '--debug-lossy-disk') as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic('t', 1, -1, [('cleanup.policy', 'compact')]) == 0
        fill(broker)
        broker.kill()
        broker.start()
        assert_known(broker)
        c = raw.Connection(broker.kafka)
        until(
            lambda: curl(broker, '/admin/compaction', '-X', 'POST', *ADMIN) and b'delivery-0' not in c.fetch('t', 0)[2],
            'nothing is compacted',
        )
        for sig in signal.SIGKILL, signal.SIGTERM:
            assert_known(broker)
            broker.stop(sig)
            broker.start()
        assert_known(broker)
        assert post(broker, 'new') == (False, len(NAMES))


def test_keys_come_back_from_the_store(d):
    store = f'file://{d}/store'
    options = [*SMALL, '--object-store-local-bytes', '1', '--object-store-backup-ms', '100']
    os.mkdir(f'{d}/store')
    with Daemon(f'{d}/data', *options, '--object-store-url', store) as broker:
        assert raw.Connection(broker.kafka).create_topic('t', 1, -1, FOR_EVER) == 0
        fill(broker)
        until(lambda: metric(broker, 'chronik_store_evicted_bytes_total') > 0, 'no records leave the disk')
        now = time.time()
        until(lambda: metric(broker, 'chronik_backup_timestamp_seconds') > now, 'no backup is made')
    shutil.rmtree(f'{d}/data')
    with Daemon(f'{d}/data', *options, '--recover-from', store) as broker:
        assert_known(broker)


def test_keys_move_with_their_partition(d):
    with contextlib.closing(Cluster(d, relayed=False, options=[*SMALL, '--shards', '2', '--log-retention-ms=-1'])) as c:
        c.start_all()
        until(lambda: create_on(c, 't', [1], 30000) in (0, TOPIC_EXISTS), 'the topic is not made')
        fill(f'127.0.0.1:{http_port(c, 3)}')
        with copies.connection(c, 1) as connection:
            copies.reassign(connection, 2, 't')
        until(lambda: all(partitions(c, n, 't')[0][:2] == (2, [2]) for n in c.processes), 'the partition does not move')
        c.kill(1, 2)
        c.start(2)
        until(lambda: c.ready(2), 'node 2 does not get ready')
        for n in 2, 3:
            assert_known(f'127.0.0.1:{http_port(c, n)}')
        assert at_leader(c, 't', 0, lambda k: k.end_offset('t')) == (0, len(NAMES))


def make(directory):
    """Half of the keys are in a checkpoint, and half only in rows of the WAL."""
    broker = Daemon(directory, *SMALL)
    assert raw.Connection(broker.kafka).create_topic('t', 1, -1, FOR_EVER) == 0
    for name in NAMES[:3]:
        post(broker, name)
    broker.stop()
    broker.start()
    for name in NAMES[3:]:
        post(broker, name)
    broker.kill()


def test_a_stored_directory_has_its_keys(d):
    """Expired keys stay in memory until a new one is committed."""
    unpack('keys-27.txt', d)
    with Daemon(d, *SMALL) as broker:
        assert metric(broker, 'chronik_idempotency_keys') == len(NAMES)
        assert [r.value.decode().strip() for r in stored(raw.Connection(broker.kafka), 't')] == NAMES
        assert [post(broker, 'new') for _ in range(2)] == [(False, len(NAMES)), (True, len(NAMES))]


if __name__ == '__main__':
    sys.exit(make(sys.argv[2]) if sys.argv[1:2] == ['make'] else main(globals()))
