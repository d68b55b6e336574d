"""Brokers with the controls for tests, on one node or three, for the tests of faults."""

import contextlib

from . import raw, web
from .cluster import NODES, Cluster
from .daemon import Daemon
from .members import http_port
from .waiting import check_code, until

KEY = 'the-key-of-a-test-0123456789'
OPTIONS = ['--test-controls=true', f'--admin-api-key={KEY}', '--shards=1']


class Controlled:
    """kafka, http: node → its address."""

    def __init__(self, kafka, http, cluster=None):
        self.kafka, self.http, self.cluster = kafka, http, cluster
        self.first = min(kafka)

    def ask(self, verb, at=None, **body):
        """The status and the response."""
        return web.ask(self.http[at or self.first], f'POST /_test/{verb}', {'X-API-Key': KEY}, body)

    def control(self, verb, at=None, **body):
        status, response = self.ask(verb, at, **body)
        assert status == 200, response
        return response

    def connect(self, node=None, client_id='raw'):
        return raw.Connection(self.kafka[node or self.first], client_id=client_id)

    def create(self, topic, partitions=1):
        """Returns the leaders, once they serve."""
        with contextlib.closing(self.connect()) as c:
            assert c.create_topic(topic, partitions, -1) == 0

            def leaders():
                found = [leader for _, (leader, _, _) in sorted(c.metadata(topic)[1][topic].items())]
                for partition, leader in enumerate(found):
                    with contextlib.closing(self.connect(leader)) as there:
                        check_code(there.end_offset(topic, partition)[0], 'ListOffsets')
                return found

            return until(leaders)


@contextlib.contextmanager
def controlled(folder, nodes=1):
    if nodes == 1:
        with Daemon(folder, *OPTIONS, '--node-id=1') as broker:
            yield Controlled({1: broker.kafka}, {1: broker.addresses['http']})
        return

    with contextlib.closing(Cluster(folder, False, OPTIONS)) as cluster:
        cluster.start_all()
        http = {n: f'127.0.0.1:{http_port(cluster, n)}' for n in NODES}
        yield Controlled({n: cluster.address_of(n) for n in NODES}, http, cluster)
