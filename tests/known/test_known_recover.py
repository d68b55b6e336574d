"""The bugs of storage, backups, undo and erasure in chronik-known-issues(7). Each test asserts the right behaviour."""

import contextlib

from lib import NODES, Cluster, raw, run, until
from lib.known import known, soon
from lib.leaders import at_leader, create, create_on, partitions, read_all
from lib.marked import append, holders
from lib.members import KEY
from lib.waiting import check_code




@known('only a single node skips offsets after a repair')
def test_a_repair_in_a_cluster_reuses_no_offset(d):
    def produce(value):
        def attempt(c):
            error, offset = c.produce('t', raw.batch([value]))
            check_code(error)
            return offset

        return at_leader(cluster, 't', 0, attempt)

    with contextlib.closing(Cluster(d, relayed=False, options=KEY)) as cluster:
        cluster.start_all()
        assert create_on(cluster, 't', [1], 30000) == create_on(cluster, 'other', [1], 30000) == 0
        produce(b'kept')
        lost = produce(b'<lost>')
        for _ in range(3):
            at_leader(cluster, 'other', 0, lambda c: check_code(c.produce('other', raw.batch([b'later']))[0]))
        cluster.kill(*NODES)

        (path,) = holders(cluster.path(1, 'data'), 'wal/*.wal', b'<lost>')
        with path.open('r+b') as f:
            f.seek(f.read().index(b'<lost>') // 4096 * 4096)
            f.write(b'?' * 4096)
        done = run('fsck', 'cut', 'anyway', '-d', cluster.path(1, 'data'))
        assert done.returncode == 0, done

        cluster.start_all()
        assert produce(b'new') > lost


