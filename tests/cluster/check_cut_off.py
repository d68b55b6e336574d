"""A node that reaches no other one tells clients where the others are, and sends them there: it cannot serve them."""

import contextlib
import struct

from lib import NODES, Cluster, raw, until
from lib.leaders import create, create_on, partitions
from lib.members import metric

FIND_COORDINATOR = 10


def connect(cluster, node):
    return contextlib.closing(raw.Connection(f'127.0.0.1:{cluster.ports[node][0]}'))


def metadata(topic):
    return raw.METADATA, 0, struct.pack('>i', 1) + raw.string(topic)


def brokers(cluster, node):
    """As that node lists them."""
    with connect(cluster, node) as c:
        a = c.request(*metadata('shared'))
    at, found = 4, {}
    for _ in range(struct.unpack_from('>i', a)[0]):
        number, length = struct.unpack_from('>ih', a, at)
        (found[number],) = struct.unpack_from('>i', a, at + 6 + length)
        at += 10 + length
    return found


def goes_on(cluster, request):
    """Node 1 answers this in any case. Does it answer the next one, too?"""
    with connect(cluster, 1) as c:
        c.request(*request)
        try:
            return bool(c.request(raw.API_VERSIONS, 0, b''))
        except (OSError, struct.error):
            return False


def begin(cluster):
    """Node 1 alone has `own`."""
    cluster.start_all()
    create(cluster, 'shared', 1, 3)
    until(lambda: create_on(cluster, 'own', [1], 30000) in (0, 36), 'the topic is not made')
    until(lambda: partitions(cluster, 1, 'own')[0][0] == 1, 'node 1 does not lead its own topic')
    with connect(cluster, 1) as c:
        until(lambda: c.request(FIND_COORDINATOR, 0, raw.string('group'))[:2] == b'\0\0', 'there is no coordinator')


def is_alone(cluster):
    return partitions(cluster, 1, 'shared')[0][0] < 0 and all(f'node {n} is down' in cluster.log(1) for n in (2, 3))


def test_clients_are_sent_on(folder):
    with contextlib.closing(Cluster(folder, relayed=True)) as cluster:
        everybody = {n: cluster.ports[n][0] for n in NODES}
        begin(cluster)
        until(lambda: all(brokers(cluster, n) == everybody for n in NODES), 'the nodes do not name each other')
        cluster.relay.set([pair for pair in cluster.relay.links if 1 in pair], shut=True)
        until(lambda: is_alone(cluster), 'node 1 does not notice that it is alone')
        until(lambda: brokers(cluster, 2) == {n: everybody[n] for n in (2, 3)}, 'node 2 names node 1, which is away')
        assert brokers(cluster, 1) == everybody
        assert not goes_on(cluster, metadata('shared'))
        assert goes_on(cluster, metadata('own'))
        until(
            lambda: not goes_on(cluster, (FIND_COORDINATOR, 0, raw.string('group'))),
            'a client without a coordinator stays',
        )
        assert metric(cluster, 1, 'chronik_closed_connections_total{reason="cut_off"}') >= 2
        cluster.relay.heal()
        until(lambda: all(brokers(cluster, n) == everybody for n in NODES), 'the nodes do not name each other again')
        until(lambda: goes_on(cluster, metadata('shared')), 'clients are still sent on')


def test_clients_stay_when_the_others_have_ended(folder):
    with contextlib.closing(Cluster(folder, relayed=False)) as cluster:
        begin(cluster)
        cluster.kill(2, 3)
        until(
            lambda: is_alone(cluster) and goes_on(cluster, metadata('shared')),
            'clients are sent to nodes that have ended',
        )
