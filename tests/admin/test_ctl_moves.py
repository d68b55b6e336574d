"""chronik-ctl changes a topic's replication factor, moves a partition, and cancels a move. Node 4 only answers queries."""

import contextlib
import os

import pytest

from lib import Cluster, until
from lib.ctl import CTL, ctl, listed
from lib.leaders import partitions


class Racks(Cluster):
    def command(self, node, *more):
        argv, env = super().command(node, *more)
        return [*argv, '--broker-rack', 'aabc'[node - 1], '--node-role', 'query' if node == 4 else 'all'], env


def test_replicas_move_with_their_records(folder):
    def run(command, **more):
        return ctl(cluster.address, *command.split(), **more)

    def replicas():
        return [p['replicas'] for p in listed(cluster.address, 'topic', 'describe', 't')[0]['partitions']]

    with contextlib.closing(Racks(folder, relayed=False, founders=(1, 2, 3, 4))) as cluster:
        cluster.start_all()
        until(lambda: 'query' in run('config get --broker 4 node.role'))
        run('topic create t -p 3 -r 1')
        until(
            lambda: all(4 not in nodes for nodes in replicas()) and not listed(cluster.address, 'partition', 'status')
        )
        run('produce t -K :', given=''.join(f'{i}:{i}\n' for i in range(100)).encode())
        for command, code, word in (
            ('topic alter t -r 2', 2, 'Nothing was changed'),
            ('topic alter t -r 5 -y', 1, 'at most'),
            ('topic alter t -r 1', 0, 'already'),
            ('partition move t 1', 2, '-p 0'),
            ('partition move t -p 0 1,', 2, '2,3,4'),
            ('partition move t -p 0 9 -y', 1, 'broker 9'),
            ('partition move t -p 3 1', 1, 'no partition 3'),
            ('partition move t -p 0 --cancel -y', 1, 'in progress'),
        ):
            run(command, code=code, words=[word])
        for count in 2, 3, 2:
            run(f'topic alter t -r {count} --wait -y')
            until(
                lambda: all(len(nodes) == count and 3 in nodes and 4 not in nodes for nodes in replicas()),
                f'no {count} replicas in both racks',
            )
        run('partition move t -p 0 2 --wait -y')
        until(lambda: replicas()[0] == [2])
        assert sorted(map(int, run('consume t').split())) == list(range(100)), 'LOST'
        assert listed(cluster.address, 'topic', 'list', '-l')[0]['bytes'] > 1000
        cluster.kill(3)
        until(lambda: run('partition move t -p 0 3 -y'))
        until(
            lambda: (
                [(m['partition'], m['adding'], m['removing']) for m in listed(cluster.address, 'partition', 'status')]
                == [(0, [3], [2])]
            )
        )
        run('topic alter t -r 1 -y', code=1, words=['still moving'])
        run('partition move t -p 0 --cancel --wait -y')
        assert listed(cluster.address, 'partition', 'status') == []
        until(lambda: listed(cluster.address, 'topic', 'list', '-l', code=1)[0]['offsets'] is None)


def test_a_move_to_fewer_replicas_waits_for_their_majority(folder):
    def run(command, **more):
        return ctl(','.join(cluster.address_of(n) for n in (1, 2)), *command.split(), **more)

    def moves():
        return [m['partition'] for m in listed(cluster.address_of(1), 'partition', 'status')]

    with contextlib.closing(Cluster(folder, relayed=False)) as cluster:
        cluster.start_all()
        run('topic create t -p 2 -r 3')
        until(
            lambda: all(len(in_sync) == 3 for _, _, in_sync in partitions(cluster, 1, 't').values()),
            'the topic is not in sync',
        )
        cluster.kill(3)
        until(
            lambda: all(3 not in in_sync for _, _, in_sync in partitions(cluster, 1, 't').values()),
            'node 3 stays in sync',
        )
        for partition, nodes in enumerate(['2,3', '3']):
            run(f'partition move t -p {partition} {nodes} -y', words=['node 3 is not up'])
        until(lambda: 'a move waits for node 3' in cluster.log(1) + cluster.log(2), 'the log is silent')
        for partition in 0, 1:
            run(f'produce t -p {partition}', given=b'during\n')
        run('partition move t -p 1 --cancel --wait -y')
        assert moves() == [0]
        cluster.start_all()
        until(lambda: not moves() and partitions(cluster, 1, 't')[0][1] == [2, 3], 'the move does not end')
        assert run('consume t').split() == ['during'] * 2, 'LOST'


@pytest.fixture(scope='module', autouse=True)
def prepared():
    if not os.access(CTL, os.X_OK):
        pytest.skip('chronik-ctl was not built: librdkafka or OpenSSL is missing (librdkafka-dev, libssl-dev)')
