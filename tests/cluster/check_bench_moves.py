"""chronik-bench verifies its records although their partition has moved meanwhile."""

import contextlib
import os
import signal
import subprocess

import pytest

from lib import BENCH, OPTIONS, PATIENCE_S, Cluster, until
from lib.leaders import at_leader, create_on, partitions, read_all
from lib.members import KEY, change


def test_the_partition_moves(folder):
    with contextlib.closing(Cluster(folder, relayed=False, options=[*OPTIONS, *KEY])) as cluster:
        cluster.start_all()
        until(lambda: create_on(cluster, 'moves', [3], 30000) in (0, 36), 'the topic is not made')
        bench = subprocess.Popen(
            [
                BENCH,
                '-b',
                cluster.address,
                '-t',
                'moves',
                '-c',
                '1',
                '--rate-limit',
                '100',
                '-d',
                '0',
                '-w',
                '0',
                '-X',
                'enable.idempotence=true',
            ],
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        try:
            until(lambda: at_leader(cluster, 'moves', 0, lambda c: read_all(c, 'moves', 0)), 'no record comes')
            change(cluster, 1, 'remove-node', '3', '--force')
            until(lambda: partitions(cluster, 1, 'moves')[0][0] in (1, 2), 'the partition stays')
            bench.send_signal(signal.SIGINT)
            said = bench.communicate(timeout=PATIENCE_S)[0]
        finally:
            bench.kill()
        assert bench.returncode == 0 and 'verified: ' in said, said


@pytest.fixture(scope='module', autouse=True)
def prepared():
    if not os.access(BENCH, os.X_OK):
        pytest.skip('chronik-bench was not built')
