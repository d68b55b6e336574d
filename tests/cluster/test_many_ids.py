"""Over its life, a cluster has more node ids than it can have founders."""

import contextlib

from lib import until
from lib.changing import Changing
from lib.leaders import create
from lib.members import status, voters


def test_more_ids_than_places(folder):
    with contextlib.closing(Changing(folder)) as cluster:
        cluster.start_all()
        for first in 4, 10:
            cluster.add(*range(first, first + 6))
            cluster.remove(*range(first, first + 6))
            cluster.kill(*range(first, first + 6))
        cluster.add(16)  # the fifteenth node that each founder dials
        cluster.restart(1, 16)


def test_founders_fill_all_places(folder):
    """A node that starts knows its 14 fellow founders first."""
    with contextlib.closing(Changing(folder, founders=range(1, 16))) as cluster:
        cluster.start_all()
        create(cluster, 'wide', 10, 3)
        cluster.remove(15)
        cluster.kill(15)
        cluster.add(16)
        until(lambda: any(16 in p['isr'] for p in status(cluster, 1)['partitions']), 'node 16 gets nothing')
        until(lambda: len(voters(cluster, 1)) == 5, 'all founders keep their votes')
        majority = {*voters(cluster, 1)[:3], 16}
        cluster.kill(*cluster.members)
        for n in majority:
            cluster.start(n)
        until(lambda: all(cluster.ready(n) for n in majority), 'node 16 finds no place')
