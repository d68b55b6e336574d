"""The lag of groups and the backlog of queues, in the metrics of one node and of three."""

import contextlib
import pathlib
import re
import urllib.request

from lib import PATIENCE_S, Cluster, Daemon, raw, until
from lib.cluster import NODES
from lib.members import http_port
from lib.routing import Routed
from lib.web import ask, metric, url

LAG, BACKLOG = 'chronik_group_lag_records', 'chronik_queue_backlog_records'
OTHER = '(other)', '(other)'


def await_series(nodes, name, expected):
    """Exactly one node has each series."""

    def series():
        found = []
        for node in nodes:
            with urllib.request.urlopen(url(node, '/metrics'), timeout=PATIENCE_S) as response:
                found += re.findall(rf'(?m)^{name}{{group="(.*)",topic="(.*)"}} (\d+)$', response.read().decode())
        return sorted(((g, t), int(n)) for g, t, n in found if (g, t, n) != (*OTHER, '0'))

    until(lambda: series() == sorted(expected.items()), lambda: f'{series()} instead of {expected}')


def fill(c, topic, **more):
    assert c.create_topic(topic, 3, -1, **more) == 0
    for partition in range(3):
        assert c.produce(topic, raw.batch([b'x'] * 10), partition) == (0, 0)


def test_groups_and_queues_without_members(d):
    def nodes():
        return [pathlib.Path(cluster.path(n, 'ready')).read_text().split('http=')[1].split()[0] for n in NODES]

    options = ['--shards', '2', '--offsets-topic-num-partitions', '3']
    with contextlib.closing(Cluster(d, relayed=False, options=options)) as cluster:
        cluster.start_all()
        c = raw.Connection(Routed(cluster.address_of(1)))
        fill(c, 't')
        fill(c, 'u')
        for partition in range(3):
            c.commit('a', 't', 4, partition)
        c.commit('a', 'u', 10)
        c.commit('b', 't', 1, 2)

        (job,) = until(lambda: ask(nodes()[0], 'POST /_queues/q/take?topic=t&wait=10s', body=b'')[1].get('jobs'))
        assert ask(nodes()[0], 'POST /_queues/q/ack', body=[job['receipt']])[0] == 200
        await_series(nodes(), LAG, {('a', 't'): 18, ('a', 'u'): 0, ('b', 't'): 9})
        await_series(nodes(), BACKLOG, {('q', 't'): 29})

        cluster.kill(*NODES)
        cluster.start_all()
        assert raw.Connection(Routed(cluster.address_of(1))).produce('t', raw.batch([b'x'] * 5), 2) == (0, 10)
        await_series(nodes(), LAG, {('a', 't'): 23, ('a', 'u'): 0, ('b', 't'): 14})
        await_series(nodes(), BACKLOG, {('q', 't'): 34})
        until(lambda: sum(metric(node, 'chronik_queue_waiting_records') for node in nodes()) == 34)


def test_a_queue_whose_worker_has_never_started(d):
    options = ['--offsets-topic-num-partitions', '3', '--share-coordinator-state-topic-num-partitions', '1']
    with contextlib.closing(Cluster(d, relayed=False, options=options)) as cluster:
        cluster.start_all()
        nodes = [f'127.0.0.1:{http_port(cluster, n)}' for n in NODES]
        c = raw.Connection(Routed(cluster.address_of(1)))
        for topic in 't', 'u':
            fill(c, topic, configs=[('retention.group', f'of-{topic}')])
        await_series(nodes, BACKLOG, {('of-t', 't'): 30, ('of-u', 'u'): 30})

        (job,) = until(lambda: ask(nodes[0], 'POST /_queues/of-t/take?topic=t&wait=10s', body=b'')[1].get('jobs'))
        assert ask(nodes[0], 'POST /_queues/of-t/ack', body=[job['receipt']])[0] == 200
        await_series(nodes, BACKLOG, {('of-t', 't'): 29, ('of-u', 'u'): 30})
        until(lambda: sum(metric(node, 'chronik_queue_waiting_records') for node in nodes) == 59)


def test_the_largest_lags_have_series(d):
    with Daemon(d, '--metrics-topics-max', '2', '--admin-api-key', 'key') as broker:
        c = raw.Connection(broker.kafka)
        fill(c, 't')
        for group, lag in {'a': 1, 'b"\\': 8, 'c': 2, 'd': 7, 'e': 3, 'f' * 300: 10, 'g\r': 10}.items():
            c.commit(group, 't', 10 - lag)
        await_series([broker], LAG, {(r'b\"\\', 't'): 8, ('d', 't'): 7, OTHER: 26})

        assert ask(broker, 'DELETE /admin/topics/t', {'X-API-Key': 'key'})[0] == 200
        await_series([broker], LAG, {})
