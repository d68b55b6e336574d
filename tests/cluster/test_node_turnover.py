"""Nodes are added after others were removed, also at their addresses. A majority of the nodes is removed at once."""

import contextlib

from lib.changing import Changing, changing
from lib.leaders import create
from lib.members import change, command


def test_added_after_a_removal(folder):
    with changing(folder) as cluster:
        cluster.add(4)
        cluster.remove(3)
        cluster.add(5)  # while node 3 still listens
        cluster.kill(3)
        change(cluster, 1, 'remove-node', '4')
        refusal = command(cluster, 1, 'remove-node', '5').stderr  # node 4 is still leaving
        assert '2 nodes would be left' in refusal, refusal
        cluster.members.remove(4)
        cluster.settled()
        cluster.kill(4)
        cluster.add(6, ports=cluster.ports[4])


def test_down_to_one_node(folder):
    """The nodes that leave are the metadata's majority."""
    with contextlib.closing(Changing(folder)) as cluster:
        cluster.start_all()
        assert 'needs 3 nodes' in command(cluster, 1, 'remove-node', '3').stderr
        cluster.remove(2, 3, options=['--force'])
        cluster.kill(2, 3)
        create(cluster, 'alone', 1, 1)
        cluster.restart(1)
