"""Requests with an Idempotency-Key to a topic that has grown from one partition to three, while a node is missing."""

import time

import pytest
from sequence import scene

from lib.leaders import create_on
from lib.waiting import NotYet

KEYS = [f'key {n}' for n in range(12)]


def post(s, node, once, key):
    """Returns the batch. A raw write needs no registry."""
    found = s.client('http', node).ask(
        'POST /_topics/t/records', body='x', headers={'Idempotency-Key': once}, key=key, raw='true'
    )
    return found['partitions'][0]


def begin(s, owner):
    """Returns the metadata's leader and the two other nodes. The one at the index `owner` has the topic."""
    leader = s.client('kafka', 1).call('Metadata', 12, Topics=[])['ControllerId']
    nodes = leader, *sorted({1, 2, 3} - {leader})
    assert create_on(s.brokers, 't', [nodes[owner]], 10000) == 0
    time.sleep(1)

    for key in KEYS:
        post(s, leader, f'old {key}', key)
    return nodes


def grow(s, *owners):
    """Returns a record key for each partition."""
    topic = {'Name': 't', 'Count': 3, 'Assignments': [{'BrokerIds': [n]} for n in owners]}
    response = s.client('kafka', owners[0]).call('CreatePartitions', 1, Topics=[topic], TimeoutMs=10000)
    assert response['Results'][0]['ErrorCode'] == 0
    time.sleep(1)
    return {post(s, owners[0], f'new {key}', key)['partition']: key for key in KEYS}


@scene(nodes=3)
def test_a_retry_waits_for_the_leader_of_its_first_try(s):
    leader, lost, _ = begin(s, owner=1)
    key = grow(s, leader, leader)[1]
    s.brokers.kill(lost)
    with pytest.raises(NotYet, match='503'):
        post(s, leader, f'old {key}', key)

    s.start_nodes()
    retry = s.wait(lambda: post(s, leader, f'old {key}', key), 'a retry stalls')
    assert (retry['partition'], retry['duplicate']) == (0, True)


@scene(nodes=3)
def test_a_stale_node_stores_no_retry(s):
    leader, stale, _ = begin(s, owner=2)
    s.cut(stale, [leader])
    time.sleep(15)

    key = grow(s, leader, leader)[1]
    with pytest.raises(NotYet, match='503'):
        post(s, stale, f'new {key}', key)


@scene(nodes=3)
def test_a_request_needs_only_the_leaders_that_it_could_have_had(s):
    leader, lost, other = begin(s, owner=2)
    keys = grow(s, leader, lost)
    s.brokers.kill(lost)

    assert post(s, other, 'later', keys[1])['partition'] == 1
    for key in keys[0], keys[1]:
        retry = post(s, leader, f'old {key}', key)
        assert (retry['partition'], retry['duplicate']) == (0, True)
