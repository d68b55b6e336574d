"""A replaced node copies many small partitions: they share checkpoints, packs and entries of the metadata."""

import contextlib
import pathlib
import re

from lib import raw, until
from lib.changing import Changing
from lib.leaders import at_leader, create, read_all
from lib.members import metric, whole
from lib.waiting import check_code

PARTITIONS = 600
WRITTEN = range(0, PARTITIONS, 20)


def memory_kib(cluster, node, name):
    status = pathlib.Path(f'/proc/{cluster.processes[node].pid}/status').read_text()
    return int(re.search(rf'{name}:\s*(\d+)', status)[1])


def written(cluster, cause):
    return metric(cluster, 3, f'chronik_disk_written_bytes_total{{cause="{cause}"}}')


def value_of(partition):
    return b'partition %d' % partition


def append(c, partition):
    error, _ = c.produce('t', raw.batch([value_of(partition)], producer=(7, 0, 0)), partition)
    check_code(error, 'Produce')
    return True


def test_two_replacements_cost_little(d):
    with contextlib.closing(Changing(d)) as cluster:
        cluster.start_all()
        create(cluster, 't', PARTITIONS, 3)
        until(lambda: whole(cluster, 1, [1, 2, 3]), 'partitions lack a replica')
        for p in WRITTEN:
            at_leader(cluster, 't', p, lambda c, p=p: append(c, p))

        peaks = []
        for _ in range(2):
            cluster.replace(3)
            peaks.append(memory_kib(cluster, 3, 'VmHWM'))

            checkpoints = metric(cluster, 3, 'chronik_wal_checkpoints_total')
            assert 2 <= checkpoints < PARTITIONS / 3
            assert written(cluster, 'checkpoint') > 2 * 100 * PARTITIONS  # the last one and its twin
            assert written(cluster, 'snapshot') < 6000 * PARTITIONS  # a pack has 8 KiB at least

        assert peaks[1] < 2 * peaks[0]  # the second new node takes in the first one's history

        cluster.kill(1)  # every majority needs the copies now
        for p in WRITTEN:
            assert at_leader(cluster, 't', p, lambda c, p=p: read_all(c, 't', p)) == [value_of(p)]
        cluster.look()
