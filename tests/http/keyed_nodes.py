"""Three nodes with the admin key, whose HTTP ports stay the same."""

from stored import stored

from lib import NODES, OPTIONS, Cluster, leaders, reserve
from lib.registry import WITH_KEY

KEY = '-H', 'X-API-Key: the-key'


def http(cluster, node):
    """The port of a node that is down stays reserved, so no other program answers there."""
    return f'127.0.0.1:{cluster.http[node].getsockname()[1]}'


class Nodes(Cluster):
    def __init__(self, folder, *options):
        super().__init__(folder, False, [*OPTIONS, *WITH_KEY, *options])
        self.http = {n: reserve() for n in NODES}

    def start(self, node):
        super().start(node, http_port=self.http[node].getsockname()[1])


def records(cluster, topic, partition):
    return leaders.at_leader(cluster, topic, partition, lambda c: stored(c, topic, partition))
