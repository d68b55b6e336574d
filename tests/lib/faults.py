"""Brokers with the controls for tests, on one node or three, for the tests of faults."""

import contextlib
import signal

from . import raw, web
from .cluster import NODES, Cluster
from .daemon import Daemon
from .members import http_port
from .waiting import check_code, until

KEY = 'the-key-of-a-test-0123456789'
OPTIONS = ['--test-controls=true', f'--admin-api-key={KEY}', '--shards=1']


class Controlled:
    """kafka, http: node → its address."""

    def __init__(self, kafka, http, cluster=None, daemon=None):
        self.kafka, self.http, self.cluster, self.daemon = kafka, http, cluster, daemon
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

    def kill(self, *nodes):
        if self.cluster:
            self.cluster.kill(*nodes)
        else:
            self.daemon.stop(signal.SIGKILL)

    def start(self):
        """Starts the nodes that are down. Their addresses may change."""
        if self.cluster:
            self.cluster.start_all()
            self.http = http_of(self.cluster)
        else:
            self.daemon.start()
            self.kafka, self.http = {1: self.daemon.kafka}, {1: self.daemon.addresses['http']}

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


def http_of(cluster):
    return {n: f'127.0.0.1:{http_port(cluster, n)}' for n in NODES}


@contextlib.contextmanager
def controlled(folder, nodes=1, *options):
    if nodes == 1:
        with Daemon(folder, *OPTIONS, *options, '--node-id=1') as broker:
            yield Controlled({1: broker.kafka}, {1: broker.addresses['http']}, daemon=broker)
        return

    with contextlib.closing(Cluster(folder, False, [*OPTIONS, *options])) as cluster:
        cluster.start_all()
        yield Controlled({n: cluster.address_of(n) for n in NODES}, http_of(cluster), cluster)
