"""A cluster whose nodes come and go at any address. Each node keeps the list of peers that it was first started with."""

import contextlib
import shutil

from . import NODES, OPTIONS, Cluster, reserve, until
from .kept import PARTITIONS, append, check
from .leaders import create
from .members import KEY, change, status, whole


class Changing(Cluster):
    def __init__(self, folder, founders=NODES):
        super().__init__(folder, relayed=False, options=[*OPTIONS, *KEY], founders=founders)
        self.members, self.records = sorted(founders), 0
        self.lists = dict.fromkeys(founders, self.list_of(founders))

    def list_of(self, nodes):
        return ','.join(f'{n}@127.0.0.1:' + ':'.join(map(str, self.ports[n])) for n in nodes)

    def peers(self, node):
        return self.lists[node]

    def start_empty(self, node):
        """At a new address. The old one stays reserved, and refuses connections."""
        shutil.rmtree(self.path(node, 'data'), ignore_errors=True)
        held = self.held[node, len(self.held)] = [reserve() for _ in range(3)]
        self.ports[node] = [s.getsockname()[1] for s in held]
        self.lists[node] = self.list_of(sorted({*self.members, node}))
        self.start(node)

    def settled(self):
        """All members know each other, and take a record."""

        def agrees(n):
            return (
                self.ready(n)
                and whole(self, n, self.members)
                and all(other['up'] for other in status(self, n)['nodes'])
            )

        for n in self.members:
            until(
                lambda n=n: agrees(n), lambda n=n: f'node {n} does not see just {self.members}: {self.log(n)[-2000:]}'
            )
        if self.records:
            append(self, self.records, 1)
            self.records += 1
            check(self, self.records)

    def add(self, *nodes):
        for n in nodes:
            self.start_empty(n)
        change(self, self.members[0], 'add-node', *map(str, nodes))
        self.members = sorted([*self.members, *nodes])
        self.settled()

    def remove(self, *nodes, options=()):
        """They go on running."""
        self.members = [n for n in self.members if n not in nodes]
        for n in nodes:
            change(self, self.members[0], 'remove-node', str(n), *options)
        self.settled()

    def replace(self, node):
        self.kill(node)
        self.start_empty(node)
        change(self, next(n for n in self.members if n != node), 'replace-node', str(node))
        self.settled()

    def restart(self, *nodes):
        self.kill(*nodes)
        for n in nodes:
            self.start(n)
        self.settled()


@contextlib.contextmanager
def changing(folder):
    """Three nodes with some records."""
    with contextlib.closing(Changing(folder)) as cluster:
        cluster.start_all()
        create(cluster, 'kept', PARTITIONS, 3)
        append(cluster, 0, 5)
        cluster.records = 5
        yield cluster
        cluster.look()
