"""A node that stops in order leaves the lists of brokers before it refuses clients, so no admin call waits for it."""

import signal
import time

from sequence import scene

from lib import raw
from lib.leaders import create_on
from lib.messages import call

NODES = {1, 2, 3}
NO_TOPICS, ALL_TOPICS, NAMED_TOPIC = [], None, [{'Name': 't'}]


def listed(c, topics):
    response = call(c, 'Metadata', 12, Topics=topics)
    brokers = {broker['NodeId'] for broker in response['Brokers']}
    assert response['ControllerId'] in brokers
    assert {p['LeaderId'] for topic in response['Topics'] for p in topic['Partitions']} <= brokers | {-1}
    return brokers


def described(c, **more):
    """A node → whether it is fenced"""
    return {b['BrokerId']: b['IsFenced'] for b in call(c, 'DescribeCluster', 2, **more)['Brokers']}


def stop_and_start(s, node):
    others = NODES - {node}
    connections = [raw.Connection(s.brokers.address_of(other)) for other in others]
    s.brokers.processes[node].send_signal(signal.SIGTERM)
    time.sleep(0.05)

    for c in [*connections, raw.Connection(s.brokers.address_of(node))]:
        assert listed(c, NO_TOPICS) == others
        assert described(c) == dict.fromkeys(others, False)
        assert described(c, IncludeFencedBrokers=True) == {n: n == node for n in NODES}
        assert listed(c, ALL_TOPICS) == NODES

    s.brokers.end(node, signal.SIGTERM)
    time.sleep(0.05)
    for c in connections:
        assert listed(c, NO_TOPICS) == listed(c, ALL_TOPICS) == others
        assert listed(c, NAMED_TOPIC) == NODES, "librdkafka's producers need their former coordinator"

    s.brokers.start_all()
    time.sleep(5)
    for c in connections:
        assert listed(c, NO_TOPICS) == listed(c, ALL_TOPICS) == NODES


@scene(nodes=3)
def test_each_node_leaves_the_lists_before_it_goes(s):
    assert create_on(s.brokers, 't', [1, 2, 3], 10000) == 0
    time.sleep(5)
    for node in sorted(NODES):
        stop_and_start(s, node)


@scene(nodes=3)
def test_a_node_that_comes_back_behind_a_partial_cut_is_listed(s):
    s.brokers.end(3, signal.SIGTERM)
    s.cut(1, [3])
    s.brokers.start(3)
    time.sleep(20)

    c = raw.Connection(s.brokers.address_of(1))
    assert listed(c, NO_TOPICS) == listed(c, ALL_TOPICS) == NODES
