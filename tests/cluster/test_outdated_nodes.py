"""Nodes of a release before 0.1.6 are ignored, and the operator is told what to do."""

import contextlib

import pytest

from lib import NODES, Cluster, kept, reserve, until, web
from lib.leaders import create
from lib.members import KEY, command, status, whole
from lib.outdated import outdate

REMEDY = 'runs a release before 0.1.6, so it counts as down. Upgrade all nodes to 0.1.6 first, or stop them all'


@pytest.fixture
def cluster(d):
    with contextlib.closing(Cluster(d, relayed=True, options=KEY)) as c:
        c.start_all()
        create(c, 'kept', kept.PARTITIONS, 3)
        kept.append(c, 0, 3)
        yield c


def test_a_majority_goes_on_without_an_outdated_node(cluster):
    outdate(cluster, {3})
    for n in 1, 2:
        cluster.said(n, f'node 3 {REMEDY}')
        until(lambda n=n: f'Node 3 {REMEDY}' in command(cluster, n, 'status').stdout)
        assert not status(cluster, n)['nodes'][2]['up']
    kept.append(cluster, 3, 3)

    outdate(cluster, ())
    until(lambda: all(whole(cluster, n, list(NODES)) for n in NODES))
    kept.check(cluster, 6)


def test_a_node_among_outdated_ones_says_why_it_waits(cluster):
    """It must not take them for lost, either."""
    cluster.kill(1)
    outdate(cluster, {2, 3})

    with reserve() as held:
        port = held.getsockname()[1]
        cluster.start(1, http_port=port)
        for probe in 'ready', 'ready/caught-up':
            until(lambda probe=probe: REMEDY in web.ask(f'127.0.0.1:{port}', f'GET /{probe}')[1]['reason'])
        cluster.said(1, '[upgrade-blocked]')
        assert not cluster.ready(1) and 'lost for good' not in cluster.log(1)

        refusal = command(cluster, 1, 'recover', '--lost', '2,3', '--yes', port=port)
        assert refusal.returncode and REMEDY in refusal.stderr, refusal

        outdate(cluster, ())
        cluster.start_all()
        kept.check(cluster, 3)
