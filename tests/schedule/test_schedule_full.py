"""Scheduled records fill small disks, and most are cancelled. The room comes back, and the others still wait.

Each disk is a tmpfs in a mount namespace of the script's own. Without the right to make one, the tests are skipped."""

import contextlib
import itertools
import os
import shutil
import subprocess

import pytest

from lib import Cluster, leaders, members, raw, scheduled, until
from lib.scheduled import HOUR_MS, Job, now_ms, status

DISK_BYTES, VALUE, STORAGE_ERROR = 100 << 20, os.urandom(25_000).hex().encode(), 56
TOPIC, ADMIN = 'orders.scheduled', {'X-API-Key': members.KEY[1]}
pytestmark = pytest.mark.isolated(flags=['--map-root-user'])


@pytest.mark.parametrize('nodes', [(1,), (1, 2, 3)], ids=['one node', 'three nodes'])
def test_cancelled_records_free_full_disks(d, nodes):
    def write(topic, *jobs):
        leader = leaders.partitions(cluster, 1, topic)[0][0]
        with contextlib.closing(raw.Connection(cluster.address_of(max(leader, 1)))) as c:
            return c.produce(topic, scheduled.batch(jobs), timeout_ms=2000)[0]

    def is_full():
        while True:
            batch = list(itertools.islice(keys, 4))
            if error := write(TOPIC, *(Job(due_ms, VALUE, b'%d' % key) for key in batch)):
                return error == STORAGE_ERROR
            acknowledged.extend(batch)

    def used():
        return [shutil.disk_usage(disk).used for disk in disks]

    raw.use_crc32c(raw.build_crc32c(d))
    with contextlib.ExitStack() as stack:
        cluster = Cluster(d, False, members.KEY, founders=nodes)
        disks = [cluster.path(node, 'data') for node in nodes]
        for disk in disks:
            os.makedirs(disk, exist_ok=True)
            subprocess.run(['mount', '-t', 'tmpfs', '-o', f'size={DISK_BYTES}', 'none', disk], check=True)
            stack.callback(subprocess.run, ['umount', '-l', disk], check=True)
        stack.callback(cluster.close)

        if len(nodes) == 1:
            cluster.start(1, alone=True)
        cluster.start_all()
        leaders.create(cluster, 'orders', 1, len(nodes))
        leaders.create(cluster, TOPIC, 1, len(nodes), [('schedule.target', 'orders')])
        http, keys, due_ms = f'127.0.0.1:{members.http_port(cluster, 1)}', itertools.count(), now_ms() + HOUR_MS

        acknowledged = []
        until(is_full, lambda: f'the disks do not fill: {used()}')
        count = next(keys)
        assert len(acknowledged) * len(VALUE) > DISK_BYTES // 2

        kept = acknowledged[::100]
        until(lambda: write(TOPIC, *(Job(due_ms, None, b'%d' % n) for n in range(count) if n not in kept)) == 0)
        until(lambda: max(used()) < DISK_BYTES * 2 // 3, lambda: f'the room does not come back: {used()}')
        until(lambda: write('orders', Job(now_ms(), VALUE)) == 0, 'writes do not go on')

        cluster.kill(*nodes)
        if len(nodes) == 1:
            cluster.start(1, alone=True)
        cluster.start_all()
        http = f'127.0.0.1:{members.http_port(cluster, 1)}'
        records = until(lambda: status(http, limit=100, headers=ADMIN))['records']
        assert [int(r['key']) for r in records] == kept
