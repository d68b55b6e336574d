"""The bugs of storage, backups, undo and erasure in chronik-known-issues(7). Each test asserts the right behaviour."""

import contextlib

from lib import NODES, Cluster, raw, run, until
from lib.known import known, soon
from lib.leaders import at_leader, create, create_on, partitions, read_all
from lib.marked import append, holders
from lib.members import KEY
from lib.waiting import NotYet, check_code


@known('an election needs a write on most disks')
def test_records_stay_readable_after_a_restart_beside_unwritable_disks(d):
    def serves(node):
        with contextlib.suppress(NotYet), contextlib.closing(raw.Connection(cluster.address_of(node))) as c:
            return b'kept' in read_all(c, 't', 0)

    with contextlib.closing(Cluster(d, relayed=False, options=KEY, disk_faults=True)) as cluster:
        cluster.start_all()
        create(cluster, 't', 1, 3)
        append(cluster, [b'kept'])
        leader = partitions(cluster, 1, 't')[0][0]
        second, third = (n for n in NODES if n != leader)

        with cluster.disk(leader, 'full'), cluster.disk(second, 'full'):
            assert raw.Connection(cluster.address_of(leader)).produce('t', raw.batch([b'refused']))[0] != 0
            assert serves(leader)
            cluster.kill(leader)
            cluster.said(third, f'node {leader} is down')
            cluster.start(leader)
            assert soon(lambda: serves(third) or serves(second) or cluster.ready(leader) and serves(leader))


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


@known('a node names no leader that it cannot reach itself')
def test_clients_find_a_leader_that_only_one_node_cannot_reach(d):
    with contextlib.closing(Cluster(d, relayed=True)) as cluster:
        cluster.start_all()
        assert create_on(cluster, 't', [1, 2, 3], 30000) == 0
        until(lambda: all(partitions(cluster, n, 't')[0][0] == 1 for n in NODES))

        cluster.relay.set([(1, 2), (2, 1)], shut=True)
        cluster.said(2, 'node 1 is down')
        assert raw.Connection(cluster.address_of(1)).produce('t', raw.batch([b'served']))[0] == 0
        assert soon(lambda: partitions(cluster, 2, 't')[0][0] > 0)
