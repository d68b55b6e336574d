"""Partitions with two replicas go on when one of the two is replaced or removed."""

import contextlib
import shutil

from lib import NODES, OPTIONS, Cluster, raw, until, web
from lib.kept import PARTITIONS, append, check
from lib.leaders import TOPIC_EXISTS, at_leader, create, create_on, partitions
from lib.members import KEY, change, command, http_port, voters, whole


def lose_a_disk(cluster):
    """Of a node that has a replica of the first partition. Returns that node, and another."""
    cluster.start_all()
    create(cluster, 'kept', PARTITIONS, 2)
    append(cluster, 0, 20)
    assert any('topic kept gets two replicas' in cluster.log(n) for n in NODES)
    lost = partitions(cluster, 1, 'kept')[0][1][0]
    cluster.kill(lost)
    shutil.rmtree(cluster.path(lost, 'data'))
    return lost, lost % len(NODES) + 1


def test_replaced(folder):
    with contextlib.closing(Cluster(folder, relayed=False, options=[*OPTIONS, *KEY])) as cluster:
        lost, other = lose_a_disk(cluster)
        cluster.start(lost)
        change(cluster, other, 'replace-node', str(lost))
        append(cluster, 20, 5)
        until(
            lambda: cluster.ready(lost) and whole(cluster, other, list(NODES)),
            'the new disk does not get what the old one had',
        )
        cluster.kill(*NODES)
        cluster.start_all()
        check(cluster, 25)


def test_removed(folder):
    with contextlib.closing(Cluster(folder, relayed=False, options=[*OPTIONS, *KEY])) as cluster:
        lost, other = lose_a_disk(cluster)
        change(cluster, other, 'remove-node', str(lost), '--force')
        append(cluster, 20, 5)
        until(lambda: whole(cluster, other, [n for n in NODES if n != lost]), 'the node does not go')
        check(cluster, 25)


def test_the_last_replica_may_not_stop(folder):
    with contextlib.closing(Cluster(folder, relayed=False, options=[*OPTIONS, *KEY])) as cluster:

        def produce(size):
            until(lambda: at_leader(cluster, 'pair', 0, lambda c: c.produce('pair', raw.batch([bytes(size)])))[0] == 0)

        cluster.start_all()
        until(lambda: create_on(cluster, 'lone', [1], 10000) in (0, TOPIC_EXISTS))
        until(lambda: 'may stop; it has the only replica of lone-0,' in command(cluster, 1, 'may-stop').stdout)
        assert 'lone' not in command(cluster, 3, 'may-stop', '--wait').stdout

        until(lambda: create_on(cluster, 'pair', [1, 2], 10000) in (0, TOPIC_EXISTS))
        for _ in range(15):  # the throttle lets a copy's first MiB pass
            produce(100000)
        throttle = 'POST /admin/options?leader.replication.throttled.rate=1000'
        until(lambda: web.ask(f'127.0.0.1:{http_port(cluster, 1)}', throttle, {'X-API-Key': KEY[1]})[0] == 200)

        cluster.kill(2)
        shutil.rmtree(cluster.path(2, 'data'))
        cluster.start(2)
        change(cluster, 1, 'replace-node', '2')
        produce(1)  # node 1 has gone on alone
        until(lambda: len(voters(cluster, 1)) == 3 and partitions(cluster, 1, 'pair')[0][2] == [1])

        refused = command(cluster, 1, 'may-stop')
        assert refused.returncode == 1 and 'pair-0' in refused.stdout + refused.stderr
