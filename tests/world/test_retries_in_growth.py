"""Requests with an Idempotency-Key to a topic that has grown from one partition to three, while a node is missing."""

import time

from sequence import scene

from lib.leaders import create_on

KEYS = [f'key {n}' for n in range(12)]


def post(s, node, once, key):
    """Returns the batch, with the response's warning. A raw write needs no registry."""
    found = s.client('http', node).ask(
        'POST /_topics/t/records', body='x', headers={'Idempotency-Key': once}, key=key, raw='true'
    )
    return found['partitions'][0] | {'warning': found.get('warning', '')}


def begin(s, owner):
    """Returns the metadata's leader and the two other nodes. The one at the index `owner` has the topic."""
    leader = s.client('kafka', 1).call('Metadata', 12, Topics=[])['ControllerId']
    nodes = leader, *sorted({1, 2, 3} - {leader})
    assert create_on(s.brokers, 't', [nodes[owner]], 10000) == 0
    time.sleep(1)

    for key in KEYS:
        assert not post(s, leader, f'old {key}', key)['warning']
    return nodes


def grow(s, *owners):
    """Returns a record key for each partition."""
    topic = {'Name': 't', 'Count': 3, 'Assignments': [{'BrokerIds': [n]} for n in owners]}
    response = s.client('kafka', owners[0]).call('CreatePartitions', 1, Topics=[topic], TimeoutMs=10000)
    assert response['Results'][0]['ErrorCode'] == 0
    time.sleep(1)
    return {post(s, owners[0], f'new {key}', key)['partition']: key for key in KEYS}


def retry_without_its_leader(s):
    leader, lost, _ = begin(s, owner=1)
    key = grow(s, leader, leader)[1]
    s.brokers.kill(lost)
    return post(s, leader, f'old {key}', key)


def retry_at_a_stale_node(s):
    leader, stale, _ = begin(s, owner=2)
    s.cut(stale, [leader])
    time.sleep(15)

    key = grow(s, leader, leader)[1]
    return post(s, stale, f'new {key}', key)


@scene(nodes=3)
def test_a_request_needs_only_its_own_leaders(s):
    leader, lost, other = begin(s, owner=2)
    keys = grow(s, leader, lost)
    s.brokers.kill(lost)

    began = time.monotonic()
    assert 'may be stored twice' in post(s, other, 'later', keys[1])['warning']
    assert time.monotonic() - began < 3

    for key in keys.values():
        retry = post(s, leader, f'old {key}', key)
        assert (retry['partition'], retry['duplicate'], retry['warning']) == (0, True, '')


@scene(nodes=3)
def test_a_retry_without_its_leader_warns(s):
    assert 'may be stored twice' in retry_without_its_leader(s)['warning']


@scene(nodes=3)
def test_a_retry_at_a_stale_node_warns(s):
    assert 'may be stored twice' in retry_at_a_stale_node(s)['warning']
