"""Each node tells why a view may differ from its query."""

import time

import pytest
from sequence import Sequence, scene

from lib import until


@pytest.mark.parametrize('nodes', [1, 3])
@pytest.mark.parametrize('meanwhile', ['nothing', 'kill', 'longer retention'])
def test_a_paused_view_notices_that_it_has_missed_a_tombstone(nodes, meanwhile):
    with Sequence(seeds=1, nodes=nodes) as s:
        s.overtake_view(keeps_ms=86400000, meanwhile=meanwhile)
        s.overtake_view(meanwhile=meanwhile)


def said(s, node, query):
    return ' '.join(s.client('http', node).sql(query)[1])


@scene()
def test_a_short_pause_after_a_long_silence_misses_no_tombstone(s):
    kafka, http = s.admin('kafka'), s.admin('http')
    kafka.create('t', 1, {'cleanup.policy': 'compact', 'delete.retention.ms': '600000'})
    s.wait(lambda: kafka.produce('t', 'k1', ['a']), 'a topic takes no record')
    http.sql('CREATE MATERIALIZED VIEW v AS SELECT _key, _value AS copy FROM t')

    time.sleep(1200)
    s.brokers.stop('kill')
    s.start_nodes()
    s.wait(lambda: http.sql('ALTER MATERIALIZED VIEW v PAUSE'), 'the node does not answer')
    time.sleep(1)

    for value in 'bc':
        kafka.produce('t', 'k1', [value])
    http.ask('POST /admin/compaction')
    until(lambda: len(kafka.read('t')) == 1)

    http.sql('ALTER MATERIALIZED VIEW v RESUME')
    until(lambda: len(kafka.read('v')) == 2)
    assert not said(s, 1, 'SELECT count(*) FROM v')


@scene(nodes=3)
def test_each_node_tells_why_a_view_waits(s):
    http = s.client('http', 1)
    lone = {'Name': 'lone', 'NumPartitions': -1, 'ReplicationFactor': -1}
    lone['Assignments'] = [{'PartitionIndex': 0, 'BrokerIds': [3]}]
    s.admin('kafka').call('CreateTopics', 5, Topics=[lone], timeoutMs=10000)
    s.wait(lambda: http.sql('CREATE MATERIALIZED VIEW v AS SELECT _value AS copy FROM lone'), 'CREATE fails')
    time.sleep(15)

    s.brokers.kill(3)
    time.sleep(90)
    for node in 1, 2:
        assert "The view v waits, and retries by itself: partition 0 of 'lone'" in said(s, node, 'SHOW VIEWS')
        assert said(s, node, 'SELECT count(*) FROM v').startswith('The view v waits, so it may lack rows')

    s.start_nodes()
    time.sleep(30)
    assert not any(said(s, node, query) for node in (1, 2, 3) for query in ('SHOW VIEWS', 'SELECT count(*) FROM v'))
