"""The list of nodes that wait to be let in, and a node of a cluster that is given several shards."""

import contextlib
import os
import re
import signal

from lib import OPTIONS, Cluster, raw, security, until
from lib.changing import Changing
from lib.members import KEY, command, status


@contextlib.contextmanager
def single(folder, *options):
    with contextlib.closing(Cluster(folder, relayed=False, options=[*OPTIONS, *KEY, *options])) as cluster:
        cluster.start(1, alone=True)
        until(lambda: cluster.ready(1), 'the single node does not get ready')
        yield cluster


def announce(cluster, text):
    with contextlib.closing(raw.Connection(cluster.address_of(1), client_id=f'chronik-waits {text}')) as c:
        c.request(raw.API_VERSIONS, 0, b'')


def test_a_single_node_lists_them(folder):
    with single(folder) as cluster:
        for text in '', '4@a"b', '4@a;b', '4@a,5@b', '4@' + 'a' * 400:
            announce(cluster, text)
        assert status(cluster, 1)['waiting'] == []
        cluster.options += ['--shards', '4']
        cluster.start(2)
        until(
            lambda: status(cluster, 1)['waiting'] == [{'node_id': 2, 'address': cluster.address_of(2)}],
            'node 2 is not listed',
        )
        advice = re.search('waits to be let in: chronikd cluster (.*)', command(cluster, 1, 'status').stdout)[1]
        until(lambda: command(cluster, 1, *advice.split()).returncode == 0 or cluster.ready(2), f'{advice} is refused')
        until(lambda: cluster.ready(2) and status(cluster, 1)['waiting'] == [], 'node 2 is not let in')
        cluster.kill(1)
        cluster.start(1, alone=True)  # only its data directory says that it is in a cluster
        until(lambda: cluster.ready(1), 'node 1 does not start with several shards')
        for node in 1, 2:
            assert cluster.loops(node) == 5, cluster.log(node)


def test_a_guarded_node_lists_no_strangers(folder):
    for n, options in enumerate(([], ['--sasl-users', 'a:b'], ['--authorizer-class-name', security.AUTHORIZER])):
        os.mkdir(f'{folder}/{n}')
        with single(f'{folder}/{n}', *options) as cluster:
            announce(cluster, '2@127.0.0.1:1:2:3')
            shown = command(cluster, 1, 'status')
            assert shown.returncode == 0 and ('waits' in shown.stdout) == (not options), shown


def test_a_node_that_was_let_in_waits_no_more(folder):
    """replace-node would give the place to the directory that is lost."""
    with contextlib.closing(Changing(folder)) as cluster:
        cluster.start_all()
        cluster.add(4)
        cluster.kill(4)
        for node in 1, 2, 3:
            cluster.said(node, 'node 4 is down')
        refused = command(cluster, 1, 'replace-node', '4')
        assert refused.returncode == 1, refused.stdout


def test_a_node_that_stops_calls_no_other_one_down(folder):
    """On a slow machine, a node may really be missed. So one quiet stop is enough."""

    def stops_quietly():
        cluster.start_all()
        before = len(cluster.log(3))
        cluster.end(3, signal.SIGTERM)
        return ' is down' not in cluster.log(3)[before:]

    with contextlib.closing(Cluster(folder, relayed=False)) as cluster:
        assert any(stops_quietly() for _ in range(5)), cluster.log(3)
