"""Nodes 1 and 3 acknowledge records. Node 3 is put back to an older copy, and takes other records with node 2. Then node 1 returns."""

import contextlib
import glob
import os
import shutil

from lib import OPTIONS, Cluster, raw, until
from lib.leaders import TOPIC_EXISTS, at_leader, create_on, new_producer, partitions, read_all
from lib.members import KEY, change, metric, whole
from lib.waiting import accepted

COMMON = [b'common %d' % n for n in range(3)]
LOST = [b'lost %d' % n for n in range(8)]
KEPT = [b'kept %d' % n for n in range(4)]


def write(cluster, first, values):
    def produce(c, n, value):
        assert accepted(c.produce('t', raw.batch([value], producer=(7, 0, n)), 0)) == n

    for n, value in enumerate(values, first):
        at_leader(cluster, 't', 0, lambda c, n=n, value=value: produce(c, n, value))


def read(cluster):
    return at_leader(cluster, 't', 0, lambda c: read_all(c, 't', 0))


def start(cluster, *nodes):
    for n in nodes:
        cluster.start(n)
    until(lambda: all(map(cluster.ready, nodes)), f'nodes {nodes} do not get ready')


@contextlib.contextmanager
def begun(folder, options=()):
    cluster = Cluster(folder, relayed=False, options=[*OPTIONS, *KEY, '--wal-budget-bytes', '8MB', *options])
    try:
        cluster.start_all()
        until(lambda: create_on(cluster, 't', [1, 2, 3], 30000) in (0, TOPIC_EXISTS), 'the topic is not made')
        write(cluster, 0, COMMON)
        yield cluster
    finally:
        cluster.close()


def copy_node_3(cluster):
    cluster.pause(3)
    shutil.copytree(cluster.path(3, 'data'), f'{cluster.folder}/older')
    cluster.resume(3)


def go_on_from_the_copy(cluster):
    cluster.kill(*list(cluster.processes))
    shutil.rmtree(cluster.path(3, 'data'))
    os.rename(f'{cluster.folder}/older', cluster.path(3, 'data'))
    start(cluster, 2, 3)
    write(cluster, len(COMMON), KEPT)


def write_until_checkpointed(cluster):
    """Node 1 cannot truncate entries that its checkpoint has as committed."""

    def checkpoints():
        return set(glob.glob(cluster.path(1, 'data/wal/*.checkpoint')))

    write(cluster, len(COMMON), LOST)
    before, count = checkpoints(), len(COMMON + LOST)
    while len(checkpoints() - before) < 2:  # the first may have begun earlier
        assert count < 2000, 'node 1 takes no checkpoints'
        write(cluster, count, [b'lost' * 50000])
        count += 1


def node_1_stays(cluster):
    """Starts it. False: it has ended, because its checkpoint has other metadata."""
    cluster.start(1)
    process = cluster.processes.pop(1)
    try:
        until(lambda: process.poll() is not None or cluster.ready(1), 'node 1 neither gets ready nor ends')
    finally:
        if process.poll() is None:
            cluster.processes[1] = process
    if 1 not in cluster.processes:
        assert process.returncode > 0 and 'replace-node 1' in cluster.log(1), cluster.log(1)
    assert read(cluster) == COMMON + KEPT, 'LOST: records that were acknowledged after the restore'
    return 1 in cluster.processes


def check_node_1(cluster):
    """It is the preferred leader, so it comes to serve its own replica."""
    until(lambda: partitions(cluster, 2, 't')[0][0] == 1, 'node 1 does not lead again')
    assert read(cluster) == COMMON + KEPT, 'LOST: node 1 serves other records'


def test_a_term_that_was_used_twice_is_noticed(folder):
    with begun(folder) as cluster:
        copy_node_3(cluster)
        cluster.kill(1, 2, 3)
        start(cluster, 1, 3)
        write_until_checkpointed(cluster)
        go_on_from_the_copy(cluster)
        assert not node_1_stays(cluster), 'node 1 takes its metadata for the same'
        shutil.rmtree(cluster.path(1, 'data'))
        cluster.start(1)
        change(cluster, 2, 'replace-node', '1')
        until(lambda: cluster.ready(1) and whole(cluster, 2, [1, 2, 3]), 'node 1 does not catch up')


def test_a_node_with_higher_terms_is_not_elected(folder):
    with begun(folder) as cluster:
        copy_node_3(cluster)
        for _ in range(2):
            cluster.kill(*list(cluster.processes))
            start(cluster, 1, 3)
            read(cluster)
        write_until_checkpointed(cluster)
        go_on_from_the_copy(cluster)
        assert not node_1_stays(cluster), 'the others have taken the metadata of node 1'


def test_a_node_with_more_metadata_does_not_get_ready(folder):
    """Its commit index is above the leader's, but for other entries."""
    with begun(folder) as cluster:
        cluster.kill(1, 2, 3)
        start(cluster, 1, 3)
        read(cluster)
        copy_node_3(cluster)
        for name in 'abc':
            until(lambda name=name: create_on(cluster, name, [1], 30000) in (0, TOPIC_EXISTS), 'the topic is not made')
        write_until_checkpointed(cluster)
        go_on_from_the_copy(cluster)
        assert not node_1_stays(cluster), 'node 1 serves clients with other metadata'


def store_in(folder):
    os.mkdir(f'{folder}/store')
    return [
        '--object-store-url',
        f'file://{folder}/store',
        '--object-store-local-bytes',
        '1',
        '--wal-rotation-ms',
        '1000',
    ]


def until_evicted(cluster, node):
    until(
        lambda: metric(cluster, node, 'chronik_store_evicted_bytes_total') > 0,
        f'no records leave the disk of node {node}',
    )


def check_copied_anew(folder, stored):
    """An election after the copy makes the metadata differ too. Then the test begins again."""
    for attempt in range(5):
        os.mkdir(f'{folder}/{attempt}')
        with begun(f'{folder}/{attempt}', store_in(f'{folder}/{attempt}') if stored else ()) as cluster:
            if stored:
                until_evicted(cluster, 1)  # the first upload changes the metadata
            cluster.kill(1, 2, 3)
            start(cluster, 1, 3)
            read(cluster)
            for node in (1, 3):
                new_producer(
                    cluster, node
                )  # A node takes a block of producer ids after its start, which changes the metadata.
            copy_node_3(cluster)
            write_until_checkpointed(cluster)
            if stored:
                until_evicted(cluster, 1)
            go_on_from_the_copy(cluster)
            if stored:
                until_evicted(cluster, 2)
            if node_1_stays(cluster):
                cluster.said(1, 'partition 0 of topic t has diverged')
                cluster.said(1, 'partition 0 of topic t is repaired')
                return check_node_1(cluster)
    raise AssertionError('node 1 always ends')


def test_a_partition_is_copied_anew(folder):
    check_copied_anew(folder, stored=False)


def test_a_partition_with_segments_of_both_logs_is_copied_anew(folder):
    check_copied_anew(folder, stored=True)
