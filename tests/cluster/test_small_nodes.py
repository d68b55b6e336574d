"""Nodes with little memory or disk space catch up."""

import contextlib
import pathlib
import re
import shutil

import pytest

from lib import Cluster, until
from lib.ctl import ctl
from lib.leaders import create
from lib.marked import append
from lib.members import KEY, change, command, whole


def peak_bytes(process):
    return int(re.search(r'VmHWM:\s*(\d+)', pathlib.Path(f'/proc/{process.pid}/status').read_text())[1]) * 1024


def test_replication_stays_within_the_memory_budget(d):
    budget = 64_000_000
    with contextlib.closing(Cluster(d, False, ['--memory-bytes', str(budget)], founders=range(1, 6))) as cluster:
        cluster.start_all()
        ctl(cluster.address_of(1), 'topic', 'create', 't', '-p', '15', '-r', '5')
        cluster.kill(4, 5)
        for partition in range(15):
            ctl(cluster.address_of(1), 'produce', 't', '-p', str(partition), given=(b'x' * 900_000 + b'\n') * 20)
        assert max(map(peak_bytes, cluster.processes.values())) < budget

        for node in 4, 5:
            cluster.start(node)
        until(lambda: ', 0 of them with a replica missing' in ctl(cluster.address_of(1), 'cluster', 'status'))
        assert max(map(peak_bytes, cluster.processes.values())) < budget


@pytest.mark.parametrize('source', ['packs', 'snapshots'])
def test_older_records_arrive_within_the_memory_budget(d, source):
    budget, small_wal = 64_000_000, ['--wal-rotation-size', '4MB', '--wal-budget-bytes', '16MB']
    with contextlib.closing(Cluster(d, False, [*KEY, *small_wal, '--memory-bytes', str(budget)])) as cluster:
        cluster.start_all()
        create(cluster, 't', 8, 3)
        cluster.kill(3)
        for partition in range(8):
            ctl(cluster.address_of(1), 'produce', 't', '-p', str(partition), given=(b'x' * 900_000 + b'\n') * 20)

        before = {n: peak_bytes(cluster.processes[n]) for n in (1, 2)}
        cluster.options = [*KEY, '--memory-bytes', str(budget)]  # a full WAL would make node 3 wait
        if source == 'snapshots':
            shutil.rmtree(cluster.path(3, 'data'))
            cluster.start(3)
            change(cluster, 1, 'replace-node', '3')
        cluster.start_all()
        until(lambda: whole(cluster, 1, [1, 2, 3]))
        assert all(peak_bytes(cluster.processes[n]) - before[n] < budget / 8 for n in before)
        assert max(map(peak_bytes, cluster.processes.values())) < budget


def test_a_replacement_notices_a_small_disk(d):
    def verdict():
        done = command(cluster, 1, 'replace-node', '3')
        text = done.stdout + done.stderr
        return (done.returncode == 0 or no_space.search(text)) and text

    no_space = re.compile(r'\b(room|space|fit)\b')
    with contextlib.closing(Cluster(d, relayed=False, options=KEY, disk_faults=True)) as cluster:
        cluster.start_all()
        create(cluster, 't', 1, 3)
        append(cluster, [b'x' * 500_000])

        cluster.kill(3)
        shutil.rmtree(cluster.path(3, 'data'))
        pathlib.Path(cluster.path(3, 'disk.used')).write_bytes(bytes(100))  # It reports no free space.
        cluster.start(3)
        assert no_space.search(until(verdict))
