"""The last release runs a stored cluster whose level nobody has raised. It is upgraded node by node, with no further command."""

import contextlib
import pathlib
import shutil
import signal

import pytest

from lib import client_python

client_python.need()
from applications import Applications

from lib import NODES, kept, reserve, until, web
from lib.leaders import TOPIC_EXISTS, create, create_on, partitions
from lib.losses import LEAP
from lib.members import change, status, whole
from lib.mixed import Mixed
from lib.unpacked import RECORDS, SMALL, unpack


class Racked(Mixed):
    racks = None

    def command(self, node, *more):
        argv, env = super().command(node, *more)
        return [*argv, *(['--broker-rack', self.racks[node]] if self.racks else [])], env


class WithRoles(Mixed):
    def command(self, node, *more):
        argv, env = super().command(node, *more)
        return argv, {**env, 'CHRONIK_ROLE': ('all', 'ingest', 'ingest', 'controller', 'query')[node - 1]}


@contextlib.contextmanager
def stored(folder, text, kind=Mixed, **more):
    unpack(text, folder)
    with contextlib.closing(kind(folder, **more)) as cluster:
        cluster.options = [*SMALL, '--cluster-balance-interval-ms', '100']
        cluster.start_all()
        until(lambda: whole(cluster, 1, list(cluster.founders)))
        assert status(cluster, 1)['upgrade_due'] and not is_raised(cluster, 1)
        yield cluster


def is_raised(cluster, node):
    """From level 8 on, each level has its own form of `identity`."""
    return form_of(cluster, node) > 'chronik-directory=2'


def form_of(cluster, node):
    return pathlib.Path(cluster.path(node, 'data/identity')).read_text().split()[0]


def test_level_6_is_upgraded_and_rolled_back_under_load(d):
    with stored(d, 'directory-20.txt') as cluster:
        applications = Applications(cluster)

        for replace in cluster.upgrade, cluster.roll_back, cluster.upgrade:
            for node in NODES:
                for _ in range(5):
                    applications.await_new_records()
                replace(node)
                until(lambda: all(is_raised(cluster, n) for n in NODES))

        applications.await_new_records()
        applications.finish()
        kept.check(cluster, RECORDS)
        assert {form_of(cluster, n) for n in NODES} == {'chronik-directory=4'}


@pytest.mark.parametrize('balancers', ['this release', 'the last release'])
def test_replicas_that_were_placed_by_hand_stay(d, balancers):
    """Nodes 1 and 2 share a rack. The balancer separates the replicas of a newer topic, so it has seen the others too."""

    def placed(topic):
        return [set(replicas) for _, replicas, _ in partitions(cluster, 1, topic).values()]

    with stored(d, 'directory-20.txt', Racked) as cluster:
        until(lambda: create_on(cluster, 'by-hand', [1, 2], 30000) in (0, TOPIC_EXISTS))
        cluster.upgrade(3)
        create(cluster, 'newer', 6, 2)
        assert {1, 2} in placed('newer')

        cluster.racks = {1: 'a', 2: 'a', 3: 'b'}
        cluster.earlier = set(NODES) if balancers == 'the last release' else set()
        for node in NODES:
            cluster.end(node, signal.SIGTERM)
        cluster.start_all()

        until(lambda: all(len(nodes) == 2 and 3 in nodes for nodes in placed('newer')), 'the balancer moves nothing')
        assert placed('by-hand') == [{1, 2}]


def test_the_raise_needs_no_node_that_is_down(d):
    with stored(d, 'directory-20.txt') as cluster:
        cluster.kill(3)
        cluster.end(2, signal.SIGTERM)
        cluster.earlier.remove(2)
        cluster.start(2)

        until(lambda: cluster.ready(2) and is_raised(cluster, 1))
        kept.append(cluster, RECORDS, 3, left_out=LEAP)
        kept.check(cluster, RECORDS + 3)


def test_a_replaced_node_raises_the_level(d):
    with stored(d, 'directory-20.txt') as cluster:
        cluster.kill(3)
        shutil.rmtree(cluster.path(3, 'data'))
        cluster.earlier.remove(3)
        cluster.start(3)
        change(cluster, 1, 'replace-node', '3')

        until(lambda: cluster.ready(3) and whole(cluster, 3, list(NODES)) and is_raised(cluster, 1))
        kept.check(cluster, RECORDS)


def test_an_observer_asks_for_the_raise(d):
    """The cluster has level 7, and node 5 observes its metadata."""
    with stored(d, 'roles-directory.txt', WithRoles, founders=(1, 2, 3, 4, 5)) as cluster, reserve() as held:
        port = held.getsockname()[1]
        cluster.kill(3)
        until(lambda: not any(status(cluster, n)['nodes'][2]['up'] for n in (1, 2, 4)))

        cluster.end(5, signal.SIGTERM)
        cluster.earlier.remove(5)
        cluster.start(5, http_port=port)
        until(lambda: 'node 3 is down' in web.ask(f'127.0.0.1:{port}', 'GET /ready')[1]['reason'])
        assert not cluster.ready(5)

        cluster.start_all()
        until(lambda: all(is_raised(cluster, n) for n in cluster.founders))
        kept.check(cluster, 5)
