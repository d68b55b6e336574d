"""A node's last synced block is damaged, which looks like a write that a power cut has torn."""

import glob
import os
import struct

from lib import Cluster, reserve, until
from lib.kept import PARTITIONS, append, check, value
from lib.leaders import create
from lib.members import metric

PAGE = 4096
LAST = value(PARTITIONS - 1, 12)


def tear(cluster, node):
    """Damages the last record, and wipes the later blocks, which would prove that it was synced."""
    for path in glob.glob(cluster.path(node, 'data/wal/*.wal')):
        with open(path, 'r+b') as f:
            log = f.read()
            if LAST not in log:
                continue
            at, end = log.index(LAST), PAGE
            while end <= at:
                end += struct.unpack_from('<I', log, end + 36)[0]
            f.seek(at)
            f.write(b'?')
            f.seek(end)
            f.write(bytes(len(log) - end))
            return
    raise AssertionError(f'node {node} has not got the last record')


def marked(cluster):
    return os.path.exists(cluster.path(1, 'data/wal/torn'))


def without_the_last_record(cluster):
    """Only node 2 has it then, and only node 2 is down."""
    cluster.start_all()
    create(cluster, 'kept', PARTITIONS, -1)
    append(cluster, 0, 10)
    for n in 2, 1:  # node 3 has its replicas
        cluster.kill(n)
        append(cluster, 12 - n, 1)
        cluster.start_all()
    cluster.kill(3)
    append(cluster, 12, 1)
    cluster.kill(1, 2)
    tear(cluster, 1)
    cluster.start(1)
    cluster.start(3)
    cluster.said(1, 'the last write to the log is incomplete')


def test_the_others_wait_for_the_node_that_has_it(folder):
    cluster = Cluster(folder, relayed=False)
    try:
        without_the_last_record(cluster)
        cluster.kill(1)  # its next start finds nothing torn
        with reserve() as held:
            port = held.getsockname()[1]
            cluster.start(1, http_port=port)
            until(
                lambda: cluster.log(1).count('the last write to the log is incomplete') == 2, 'node 1 has forgotten it'
            )
            until(lambda: metric(cluster, 1, 'chronik_replicas_unsure', port) > 0, 'no metric shows it')
        cluster.start_all()
        check(cluster, 13)
        until(lambda: not marked(cluster), 'node 1 stays unsure')
        assert metric(cluster, 1, 'chronik_replicas_unsure') == 0
        cluster.kill(2)
        append(cluster, 13, 1)
        assert 'some nodes are still down' not in cluster.log(1)
    finally:
        cluster.close()


def test_they_do_not_wait_for_ever(folder):
    cluster = Cluster(folder, relayed=False)
    try:
        without_the_last_record(cluster)
        until(lambda: cluster.ready(1) and cluster.ready(3), 'two of three nodes do not get ready', 300)
        assert 'some nodes are still down' in cluster.log(1), 'they have not waited'
        append(cluster, 12, 2)
        check(cluster, 14)
    finally:
        cluster.close()
