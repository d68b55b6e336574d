"""A partition that moves is written once, into one pack, which outlives a kill that loses all unsynced data. Small ones move first."""

import contextlib
import glob
import os

from lib import Cluster, copies, raw, until

MB = 30


def test_a_copy_becomes_one_pack(d):
    with contextlib.closing(
        Cluster(d, relayed=False, options=['--debug-lossy-disk', '--wal-rotation-size', '16MB'])
    ) as cluster:
        cluster.start_all()
        value, count = copies.fill(cluster, 1, MB)
        copies.move(cluster, 2)
        cluster.kill(2)
        sizes = sorted(map(os.path.getsize, glob.glob(cluster.path(2, 'data') + '/packs/*')))
        assert MB * 1e6 < sizes[-1] and sum(sizes) < 1.1 * MB * 1e6, sizes
        cluster.start_all()
        with copies.connection(cluster, 2) as c:
            until(lambda: c.end_offset(copies.TOPIC)[0] == 0, 'the partition is not served')
        copies.read_back(cluster, 2, value, count)


def test_small_partitions_move_first(d):
    """A node copies four at a time. Under the throttle, four large ones take 48 s."""
    batches, batch = [60] * 5 + [7, 1], raw.batch([os.urandom(copies.BATCH_BYTES)])

    def arrived(c, node):
        return {
            p
            for p, state in c.metadata('t')[1].get('t', {}).items()
            if tuple(state[:2]) == (node, [node]) and c.end_offset('t', p)[0] == 0
        }

    with contextlib.closing(Cluster(d, relayed=False, options=['--shards', '1'])) as cluster:
        cluster.start_all()
        with copies.connection(cluster, 1) as c:
            until(
                lambda: c.create_topic('t', len(batches)) in (0, 36) and c.metadata('t')[1].get('t'), 'no topic is made'
            )
            copies.reassign(c, 1, 't', len(batches))
            until(lambda: len(arrived(c, 1)) == len(batches), 'the empty partitions do not move')
            assert all(c.produce('t', batch, p)[0] == 0 for p, count in enumerate(batches) for _ in range(count))
        with copies.connection(cluster, 2) as c:
            copies.throttle(c, 10**6)
            copies.reassign(c, 2, 't', len(batches))
            until(lambda: len(arrived(c, 2)) >= 2, 'no partitions move')
            assert arrived(c, 2) == {5, 6}, arrived(c, 2)
            copies.throttle(c, 10**9)
            until(lambda: len(arrived(c, 2)) == len(batches), 'the large partitions do not move')
            assert [c.end_offset('t', p)[1] for p in range(len(batches))] == batches, 'LOST records'
