"""A queue on three nodes: each node is killed in turn, all disks fill, and its partition is lost."""

import contextlib

from lib import NODES, OPTIONS, Cluster, Failed, queues, raw, until
from lib.leaders import create_on
from lib.members import KEY, command
from lib.queues import ACCEPT, Member, Queue
from lib.waiting import check_code

EXISTS = 36


@contextlib.contextmanager
def running(d):
    with contextlib.closing(Cluster(d, False, [*OPTIONS, *queues.OPTIONS], disk_faults=True)) as cluster:
        cluster.start_all()
        q = Queue(cluster.address_of(1), share_delivery_count_limit=10)
        q.add(1000)
        yield cluster, q


def accept_some(q, accepted):
    """One try, on new connections. Leaders may change meanwhile."""
    q.c.close()
    q.connect(q.address)
    m = Member(q)
    with contextlib.closing(m.c):
        got = m.take(10)
        if accepted & set(got):
            raise Failed(f'DOUBLED: {got} comes after {accepted}')
        check_code(m.ack(*[(offset, offset, ACCEPT) for offset in sorted(got)]))
    accepted |= set(got)
    return True


def test_each_node_is_killed(d):
    accepted = set()
    with running(d) as (cluster, q):
        for node in NODES:
            until(lambda: accept_some(q, accepted))
            cluster.kill(node)
            q.connect(cluster.address_of(node % len(NODES) + 1))
            until(lambda: accept_some(q, accepted), f'the queue stands still without node {node}')
            cluster.start(node)
            until(lambda node=node: cluster.ready(node))


def test_all_disks_fill(d):
    accepted, filler = set(), raw.batch([b'x' * 200000])
    with running(d) as (cluster, q), contextlib.ExitStack() as stack:
        for node in NODES:
            stack.enter_context(cluster.disk(node, 'filled'))
        until(lambda: q.c.produce('jobs', filler, timeout_ms=2000)[0] != 0, 'the disks take everything')
        for _ in range(3):
            until(lambda: accept_some(q, accepted), 'a queue must drain while producers are refused')


def test_a_recovery_deletes_no_offsets(d):
    """The partition begins anew at offset 2^40."""
    with contextlib.closing(Cluster(d, False, [*OPTIONS, *KEY, *queues.OPTIONS])) as cluster:
        cluster.start_all()
        until(lambda: create_on(cluster, 'jobs', [3], 10000) in (0, EXISTS))
        q = Queue(cluster.address_of(1), exists=True)
        q.add(10)
        until(lambda: accept_some(q, set()))
        cluster.kill(3)
        until(
            lambda: 'begins empty' in command(cluster, 1, 'recover', '--lost', '3', '--empty', '--yes').stdout,
            'the recovery fails',
        )
        q.connect(cluster.address_of(1))
        until(lambda: q.c.produce('jobs', raw.batch([b'new'])) == (0, 1 << 40))
        assert list(until(lambda: Member(q).take(1))) == [1 << 40]
        until(lambda: 'the group had finished all below offset 10,' in cluster.log(1) + cluster.log(2))
        assert 'were deleted before' not in cluster.log(1) + cluster.log(2)
