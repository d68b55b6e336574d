"""A partition's only replica moves between two backups, and then all nodes are lost. Some backup must have it at every moment."""

import contextlib
import os
import subprocess
import time

from lib import CHRONIKD, OPTIONS, Cluster, Daemon, clean_env, raw, until, web
from lib.leaders import at_leader, create_on
from lib.members import KEY, http_port, metric
from lib.waiting import check_code

CTL = os.path.join(os.path.dirname(CHRONIKD), 'chronik-ctl')
VALUES = [b'first', b'second']


def back_up(cluster, node):
    now = time.time()
    assert web.ask(f'127.0.0.1:{http_port(cluster, node)}', 'POST /admin/backup', {'X-API-Key': KEY[1]})[0] == 202
    until(
        lambda: metric(cluster, node, 'chronik_backup_timestamp_seconds') >= now - 0.001, f'node {node} makes no backup'
    )


def test_a_partition_that_has_moved_is_in_a_backup(d):
    def produce(c):
        check_code(c.produce('t', raw.batch(VALUES))[0])
        return True

    os.mkdir(f'{d}/store')
    cluster = Cluster(
        d,
        relayed=False,
        options=[*OPTIONS, *KEY, '--object-store-url', f'file://{d}/store', '--object-store-backup-ms', '3600000'],
    )
    try:
        cluster.start_all()
        until(lambda: create_on(cluster, 't', [1], 10000) in (0, 36), 'the topic is not made')
        at_leader(cluster, 't', 0, produce)
        for node in 1, 2, 3:
            back_up(cluster, node)
        held = metric(cluster, 1, 'chronik_partitions')
        subprocess.run(
            [CTL, '-b', cluster.address_of(3), 'partition', 'move', 't', '-p', '0', '2', '--wait', '--yes'],
            check=True,
            env=clean_env(),
        )
        until(lambda: metric(cluster, 1, 'chronik_partitions') == held - 1, 'the old replica stays')
        back_up(cluster, 1)
        cluster.kill(1, 2, 3)
    finally:
        cluster.close()
    with (
        Daemon(f'{d}/restored', '--recover-from', f'file://{d}/store') as new,
        contextlib.closing(raw.Connection(new.kafka)) as c,
    ):
        assert c.read_all('t') == VALUES, 'LOST'
