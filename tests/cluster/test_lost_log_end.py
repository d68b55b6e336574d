"""Nodes 1 and 3 have acknowledged a record and die. Then node 3 loses the end of its log, and starts with node 2."""

import glob
import os
import shutil
import struct

from lib import Cluster, reserve, until
from lib.kept import PARTITIONS, append, check, value
from lib.leaders import create
from lib.members import metric
from lib.waiting import NotYet

PAGE = 4096
BLOCKS_OF_A_FILE = (2 << 20) // PAGE


def read(path):
    with open(path, 'rb') as f:
        return f.read()


def begin(cluster):
    cluster.start_all()
    create(cluster, 'kept', PARTITIONS, -1)
    append(cluster, 0, 1)
    cluster.kill(1)  # nodes 2 and 3 have their replicas
    append(cluster, 1, 1)
    cluster.start_all()


def block_of(cluster, node, number):
    """The file, the position and the LSN of the block that has this record of partition 0."""
    for path in glob.glob(cluster.path(node, 'data/wal/*.wal')):
        log, pos = read(path), PAGE
        if (at := log.find(value(0, number))) >= 0:
            while (end := pos + struct.unpack_from('<I', log, pos + 36)[0]) <= at:
                pos = end
            return path, pos, struct.unpack_from('<Q', log, pos + 16)[0]
    raise NotYet(f'node {node} has not got record {number}')


def noted_lsn(cluster, node):
    path = cluster.path(node, 'data/wal/synced')
    return struct.unpack_from('<Q', read(path).ljust(16, b'\0'), 8)[0] if os.path.exists(path) else 0


def write_without_node_2(cluster):
    """Ends once both nodes have noted record 3, and so the commit of record 2. So few blocks all lie in the log's last file."""
    cluster.kill(2)
    for number in (2, 3):
        append(cluster, number, 1)
        until(
            lambda: all(noted_lsn(cluster, n) >= block_of(cluster, n, number)[2] for n in (1, 3)),
            'the syncs are not noted',
        )
    cluster.kill(1, 3)
    return 4


def loses_nothing(folder, zeroed):
    cluster = Cluster(folder, relayed=False)
    try:
        begin(cluster)
        count = write_without_node_2(cluster)
        path, pos, _ = block_of(cluster, 3, 2)
        size = os.path.getsize(path)
        os.truncate(path, pos)
        if zeroed:
            os.truncate(path, size)
        cluster.start(2)
        with reserve() as held:
            port = held.getsockname()[1]
            cluster.start(3, http_port=port)
            until(lambda: 'is incomplete or missing' in cluster.log(3), 'LOST: node 3 takes its log for whole')
            until(lambda: metric(cluster, 3, 'chronik_replicas_unsure', port) > 0, 'its replicas are not unsure')
        cluster.start_all()
        check(cluster, count)
        until(lambda: not os.path.exists(cluster.path(3, 'data/wal/torn')), 'node 3 stays unsure')
    finally:
        cluster.close()


def test_a_log_that_was_cut_short_elects_nobody(folder):
    loses_nothing(folder, zeroed=False)


def test_a_log_that_was_zeroed_elects_nobody(folder):
    loses_nothing(folder, zeroed=True)


def test_an_earlier_file_that_was_cut_short_loses_nothing(folder):
    """Node 3 refuses to start, unless a pack has replaced the file. Then it has all records without node 1."""
    cluster = Cluster(folder, relayed=False)
    try:
        begin(cluster)
        cluster.kill(2)
        append(cluster, 2, 1)
        path, pos, _ = block_of(cluster, 3, 2)
        with open(path, 'r+b') as first:
            append(cluster, 3, BLOCKS_OF_A_FILE // PARTITIONS)
            cluster.kill(1, 3)
            first.truncate(pos)
        cluster.start(2)
        cluster.start(3)
        until(
            lambda: cluster.processes[3].poll() is not None or read(cluster.path(3, 'ready')),
            'node 3 neither starts nor ends',
        )
        if cluster.processes[3].poll() is not None:
            assert cluster.processes.pop(3).returncode > 0 and 'cannot start' in cluster.log(3), cluster.log(3)
            cluster.start(1)
        check(cluster, 3 + BLOCKS_OF_A_FILE // PARTITIONS)
    finally:
        cluster.close()


def test_a_node_says_that_it_gives_up_committed_entries(folder):
    """Node 3 gets an older copy of its whole directory, which nothing in it shows."""
    cluster = Cluster(folder, relayed=False)
    data, older = cluster.path(3, 'data'), f'{folder}/older'
    try:
        begin(cluster)
        cluster.pause(3)
        shutil.copytree(data, older)
        cluster.resume(3)
        write_without_node_2(cluster)
        shutil.rmtree(data)
        os.rename(older, data)
        for _ in range(4):  # their terms pass node 1's
            cluster.kill(*list(cluster.processes))
            cluster.start(2)
            cluster.start(3)
            until(lambda: cluster.ready(2) and cluster.ready(3), 'nodes 2 and 3 do not get ready')
            check(cluster, 2)
        cluster.start(1)
        cluster.said(1, 'partition 0 of topic kept gives up')
    finally:
        cluster.close()
