"""A node's id comes back at another address, while the lists of the other nodes still name the old one."""

from lib import until
from lib.changing import changing


def test_removed_and_added(folder):
    with changing(folder) as cluster:
        cluster.add(4)
        for node in 4, 3:  # one that no list of a founder names, and one that all lists name
            cluster.remove(node)
            cluster.kill(node)
            cluster.add(node)
        cluster.restart(1, 2, 3, 4)


def test_replaced(folder):
    with changing(folder) as cluster:
        cluster.replace(2)
        cluster.kill(1, 3)
        cluster.start(1)  # its only partner is not where its list says
        cluster.said(1, f'node 3 does not answer at 127.0.0.1:{cluster.ports[3][2]}')
        until(lambda: cluster.ready(1), 'node 1 does not find node 2')
