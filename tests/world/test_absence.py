"""A node is down or cut off, while the others go on."""

import time

from membership import settle
from sequence import scene

from lib import copies, messages, until, web
from lib.leaders import create, create_on, partitions

RECORDS, DELETED, RECORD_BYTES = 200, 100, 50000
ROUND_S = 2  # a leader judges its followers so often
RATE = 500000  # bytes a second
AHEAD_BYTES = (1 << 20) + RATE // 4  # a copy's last response is not waited for, and a quarter of a second is lent
COPY_S = ((RECORDS - DELETED) * RECORD_BYTES - AHEAD_BYTES) / RATE


def fall_behind(s):
    """Node 3 is down, and records that it lacks are deleted. Returns the leader."""
    s.create()
    s.produce()
    with copies.connection(s.brokers, 1) as c:
        copies.throttle(c, RATE)
    s.stop_node(which=3)

    for n in range(RECORDS):
        values = [f'{n:{RECORD_BYTES}}']
        s.admin('http').produce('t1', 'k1', values)
        s.live('t1').append('k1', values)
    s.trim(keep=RECORDS - DELETED)
    return s.admin('kafka').leaders('t1')[0]


@scene(nodes=3)
def test_a_node_gets_a_copy_at_the_throttles_rate(s):
    leader = fall_behind(s)
    s.brokers.kill(3 - leader)

    began = time.monotonic()
    s.brokers.start(3)
    s.produce_once(node=leader)
    assert time.monotonic() - began >= COPY_S

    s.restart()
    settle(s)


@scene(nodes=3, options={'shutdown.timeout.ms': 60000})
def test_a_stop_waits_for_the_copy(s):
    leader = fall_behind(s)
    time.sleep(ROUND_S)

    began = time.monotonic()
    s.start_nodes()
    s.brokers.stop('stop', leader)

    assert time.monotonic() - began >= COPY_S
    s.produce_once()


@scene(nodes=3)
def test_a_node_drops_the_topics_that_were_deleted_meanwhile(s):
    topics = [f'topic-{n}' for n in range(10)]
    for undo_ms in '86400000', '0', '86400000':
        for topic in topics:
            create(s.brokers, topic, 4, 3, [('undo.ms', undo_ms)])

        s.brokers.kill(1)
        s.wait(s.flush_metadata, 'the metadata takes no change')
        for topic in topics:
            s.admin('kafka').delete(topic)
        s.start_node()


def listed(s, node):
    return {b['NodeId']: b['Port'] for b in s.client('kafka', node).call('Metadata', 12, Topics=[])['Brokers']}


def keeps_client(s, api, **request):
    """Node 1 responds to this request in any case. Returns whether it takes another one."""
    with copies.connection(s.brokers, 1) as c:
        messages.call(c, api, 0, **request)
        try:
            return bool(messages.call(c, 'ApiVersions', 0))
        except OSError:
            return False


def keeps_client_of(s, topic):
    return keeps_client(s, 'Metadata', Topics=[{'Name': topic}])


def is_alone(s):
    log = s.brokers.log(1)
    return partitions(s.brokers, 1, 't1')[0][0] < 0 and 'node 2 is down' in log and 'node 3 is down' in log


@scene(nodes=3)
def test_a_node_that_is_cut_off_sends_clients_on(s):
    ports = {node: s.brokers.ports[node][0] for node in s.brokers.founders}
    s.create()
    s.commit()
    assert create_on(s.brokers, 'own', [1], 30000) == 0

    s.cut(1, [2, 3])
    until(lambda: is_alone(s) and set(listed(s, 2)) == {2, 3}, 'the nodes do not notice the cut')
    assert listed(s, 1) == ports
    assert keeps_client_of(s, 'own') and not keeps_client_of(s, 't1')
    until(lambda: not keeps_client(s, 'FindCoordinator', Key='group'), 'a client without a coordinator stays')
    assert web.metric(s.brokers.http(1), 'chronik_closed_connections_total{reason="cut_off"}') >= 2

    s.cut(1, [2, 3], 0)
    until(lambda: keeps_client_of(s, 't1'), 'clients are still sent on')
    until(lambda: all(listed(s, node) == ports for node in ports), 'the nodes do not name each other again')


@scene(nodes=3)
def test_clients_stay_when_the_other_nodes_have_ended(s):
    s.create()
    s.brokers.kill(2, 3)
    until(lambda: is_alone(s) and keeps_client_of(s, 't1'), 'clients are sent to nodes that have ended')
