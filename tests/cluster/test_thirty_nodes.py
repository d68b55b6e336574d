"""More nodes than a Raft group has members: from one list, from short lists, and from a pattern."""

import contextlib

from lib import Cluster, raw, until
from lib.changing import changing
from lib.kept import PARTITIONS, append, check
from lib.leaders import create, create_on
from lib.members import KEY, change, command, status, voters, whole

ALL = list(range(1, 31))
INVALID_REPLICATION_FACTOR, INVALID_REPLICA_ASSIGNMENT = 38, 39


class Racked(Cluster):
    def command(self, node, *more):
        argv, env = super().command(node, *more)
        return [*argv, f'--broker-rack=zone-{node // 11}'], env


def test_thirty_nodes_lose_a_rack(d):
    options = [*KEY, '--wal-rotation-size=2MB', '--cluster-admit=auto', '--cluster-secret=known-to-all-thirty-nodes']
    with contextlib.closing(Racked(d, relayed=False, options=options, founders=ALL)) as c:
        for n in ALL:
            c.start(n)
        c.start_all()
        until(
            lambda: sorted(sum(n // 11 == zone for n in voters(c, 30)) for zone in range(3)) == [1, 2, 2],
            'the voters are not spread',
        )
        create(c, 'wide', 40, 3)
        create(c, 'kept', PARTITIONS, 3)
        append(c, 0, 5)
        until(lambda: len({r for p in status(c, 30)['partitions'] for r in p['isr']}) > 15, 'few nodes have partitions')
        with contextlib.closing(raw.Connection(c.address_of(30))) as connection:
            until(lambda: list(connection.metadata()[0]) == ALL, 'clients are not told of all nodes')
            until(
                lambda: connection.create_topic('sixteen', 1, 16) == INVALID_REPLICATION_FACTOR,
                '16 replicas are not refused',
            )
        until(
            lambda: create_on(c, 'sixteen', ALL[:16], 30000) == INVALID_REPLICA_ASSIGNMENT,
            '16 chosen replicas are not refused',
        )
        until(lambda: whole(c, 1, ALL), 'the cluster does not settle')
        rack = ALL[10:21]
        c.kill(*rack)
        append(c, 5, 5)
        create(c, 'without-a-rack', 3, 3)
        for n in rack:
            c.start(n)
        c.start_all()
        until(lambda: command(c, 11, 'shrink', '29').returncode == 0, 'the cluster does not shrink')
        c.kill(30)
        until(lambda: whole(c, 11, ALL[:29]), 'node 30 stays')
        check(c, 10)


def test_a_list_without_the_leader(d):
    with changing(d) as c:
        leader = until(lambda: max(status(c, 1)['leader_id'], 0), 'no node leads')
        c.members.remove(leader)
        c.start_empty(4)
        change(c, leader, 'add-node', '4')
        c.members = [1, 2, 3, 4]
        c.settled()
        c.restart(4)
