"""What a cluster says about its replicas is true: their default number, min.insync.replicas, leaders, and full disks."""

import contextlib
import http.client
import json
import subprocess

from configs import BROKER, TOPIC, described

from lib import CHRONIKD, NODES, OPTIONS, Cluster, clean_env, raw, until
from lib.leaders import at_leader, create, create_on, partitions, read_all
from lib.members import KEY, http_port, status

TIMED_OUT, NOT_ENOUGH_REPLICAS = 7, 19


@contextlib.contextmanager
def started(folder, options=OPTIONS, **more):
    with contextlib.closing(Cluster(folder, relayed=False, options=[*options, *KEY], **more)) as cluster:
        cluster.start_all()
        yield cluster


def test_defaults_are_shown(folder):
    with started(folder) as cluster:
        create(cluster, 'three', 1, -1)
        create(cluster, 'one', 1, 1)
        create(cluster, 'chosen', 1, 3, [('min.insync.replicas', '1')])
        assert [described(cluster, n, BROKER, str(n), 'default.replication.factor') for n in NODES] == ['3'] * 3
        for topic, shown in ('three', '2'), ('one', '1'), ('chosen', '1'):
            assert until(lambda topic=topic: described(cluster, 1, TOPIC, topic, 'min.insync.replicas')) == shown
        peers = ['--cluster-peers', cluster.peers(1)]
        for words, shown in (peers, 3), ([*peers, '--default-replication-factor', '1'], 1), ([], 1):
            out = subprocess.run(
                [CHRONIKD, 'config', *words], capture_output=True, text=True, env=clean_env(), cwd=folder, check=False
            ).stdout
            assert f'\ndefault.replication.factor\t{shown}\t' in out, out


def test_a_minimum_above_the_majority(folder):
    def produce(value, sequence=-1, **more):
        data = raw.batch([value], producer=(7, 0, sequence) if sequence >= 0 else (-1, -1, -1))
        return at_leader(cluster, 't', 0, lambda c: c.produce('t', data, **more))

    with started(folder) as cluster:
        create(cluster, 't', 1, 3, [('min.insync.replicas', '3')])
        until(lambda: produce(b'all', 0) == (0, 0), 'three replicas take no record')
        leader, _, third = partitions(cluster, 1, 't')[0][1]
        until(
            lambda: all(partitions(cluster, n, 't')[0][0] == leader for n in NODES), 'the first replica does not lead'
        )

        cluster.pause(third)  # it counts as in sync for two more seconds
        error, _ = produce(b'two', 1)
        assert error in (TIMED_OUT, NOT_ENOUGH_REPLICAS), f'with two copies: error {error}'
        assert produce(b'two', 1)[0] == NOT_ENOUGH_REPLICAS
        cluster.resume(third)
        until(lambda: produce(b'two', 1) == (0, 1), 'the retry is not acknowledged')

        cluster.kill(third)
        until(lambda: third not in partitions(cluster, leader, 't')[0][2], 'the dead node stays in sync')
        assert produce(b'refused')[0] == NOT_ENOUGH_REPLICAS
        assert produce(b'one', acks=1) == (0, 2)
        cluster.start_all()
        until(lambda: produce(b'again', 2) == (0, 3), 'three replicas take no record again')
        found = at_leader(cluster, 't', 0, lambda c: read_all(c, 't', 0))
        assert found == [b'all', b'two', b'one', b'again'], f'LOST or DOUBLED: {found}'


def test_no_leader_without_a_majority(folder):
    def leaders(*nodes):
        return {partitions(cluster, n, 't')[0][0] for n in nodes} | {
            status(cluster, n)['partitions'][0]['leader'] for n in nodes
        }

    with started(folder) as cluster:
        until(lambda: create_on(cluster, 't', [1, 2], 30000) in (0, 36), 'the topic is not made')
        until(lambda: leaders(*NODES) == {1}, 'node 1 does not lead')
        cluster.kill(2)
        until(lambda: leaders(1, 3) == {-1}, 'a leader is named')
        cluster.start(2)
        until(lambda: leaders(*NODES) == {1}, 'node 1 does not lead again')
        cluster.kill(1, 2)
        cluster.start(1)  # it has forgotten that it led
        until(
            lambda: cluster.ready(1) and status(cluster, 3)['nodes'][0]['up'] and leaders(1, 3) == {-1},
            'a leader is named after its restart',
        )


def test_a_full_disk_is_logged(folder):
    def ready(node):
        with contextlib.closing(http.client.HTTPConnection('127.0.0.1', http_port(cluster, node))) as c:
            c.request('GET', '/ready')
            return json.load(c.getresponse())['status']

    def fills():
        at_leader(cluster, 't', 0, lambda c: c.produce('t', raw.batch([b'x' * 10000])))
        return status(cluster, 1)['nodes'][2]['state'] == 'full'

    with started(folder, disk_faults=True) as cluster:
        until(lambda: create_on(cluster, 't', NODES, 30000) in (0, 36), 'the topic is not made')
        with cluster.disk(3, 'filled'):
            until(fills, 'node 3 does not get full')
            cluster.said(3, 'the disk is full')
            until(lambda: ready(3) == 'full', 'node 3 is ready')
        cluster.said(3, 'the disk has room again')
        until(lambda: ready(3) == 'ready', 'node 3 does not get ready')
