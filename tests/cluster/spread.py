"""A topic with partitions on every shard."""

import signal

from lib import raw, until
from lib.leaders import at_leader, create, read_all
from lib.members import whole
from lib.waiting import accepted


class Spread:
    NAME, PARTITIONS = 'spread', range(12)

    def __init__(self, cluster, replication=3):
        self.cluster, self.count = cluster, 0
        create(cluster, self.NAME, len(self.PARTITIONS), replication)
        self.append()

    def values(self, partition):
        return [b'%d of %d ' % (n, partition) * 500 for n in range(self.count)]

    def append(self):
        """One more record to each partition, which must have all earlier ones."""

        def attempt(c, p):
            assert (
                accepted(c.produce(self.NAME, raw.batch(self.values(p)[-1:], producer=(7, 0, self.count - 1)), p))
                == self.count - 1
            )
            return read_all(c, self.NAME, p)

        self.count += 1
        for p in self.PARTITIONS:
            assert at_leader(self.cluster, self.NAME, p, lambda c, p=p: attempt(c, p)) == self.values(p)


def in_sync(cluster):
    nodes = sorted(cluster.processes)
    until(lambda: all(cluster.ready(n) and whole(cluster, n, nodes) for n in nodes), 'replicas stay behind')


def restart(cluster, node):
    cluster.end(node, signal.SIGTERM)
    cluster.start(node)
    in_sync(cluster)
