"""Query nodes index and search, and count as no replica."""

import contextlib
import glob
import json
import os
import signal
import types
import urllib.request

from lib import PATIENCE_S, raw, secured, security, until
from lib.leaders import at_leader, create
from lib.members import KEY, command, http_port, metric, status
from lib.roles import Roles
from lib.waiting import check_code

INGEST, BATCH, NOT_LEADER = (1, 2, 3), 100, 6
SEARCHABLE = [('searchable', 'true')]


class Searched(Roles):
    def __init__(self, folder, query_nodes, *options):
        super().__init__(folder, *['ingest'] * 3, *['query'] * query_nodes)
        self.options += options
        self.batches = self.partitions = 0

    def make(self, partitions, replicas, configs=SEARCHABLE):
        self.start_all()
        self.becomes(list(INGEST), self.members)
        self.partitions = partitions
        create(self, 'logs', partitions, replicas, configs)

    def http(self, node, method, path, body=None):
        request = urllib.request.Request(
            f'http://127.0.0.1:{http_port(self, node)}{path}',
            body and json.dumps(body).encode(),
            {'X-API-Key': KEY[1], 'Content-Type': 'application/json'},
            method=method,
        )
        with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
            return json.load(answer)

    def write(self):
        """One more needle in each partition."""

        def attempt(connection, partition):
            check_code(connection.produce('logs', batch, partition)[0])

        batch = raw.batch(
            [b'needle'] + [b'hay %d ' % i * 20 for i in range(1, BATCH)], producer=(7, 0, self.batches * BATCH)
        )
        for p in range(self.partitions):
            at_leader(self, 'logs', p, lambda connection, p=p: attempt(connection, p))
        self.batches += 1

    def count(self, node, path='/logs'):
        """By the first answer that calls itself complete."""

        def attempt():
            answer = self.http(
                node, 'POST', f'{path}/_search', {'query': {'plain': 'needle'}, 'track_total_hits': True}
            )
            return not answer['_shards']['failed'] and not answer['timed_out'] and answer

        return until(attempt, f'node {node} has no complete answer')['hits']['total']['value']

    def all_find(self):
        for n in self.processes:
            assert self.count(n) == self.batches * self.partitions, n

    def total(self, name, nodes):
        return sum(metric(self, n, f'chronik_{name}') for n in nodes)

    def in_sync(self, *nodes):
        """Returns the query node of each partition."""

        def seen(n):
            return [p.get('query_in_sync') and p['query_node'] for p in status(self, n)['partitions']]

        for n in self.processes:
            until(
                lambda n=n: self.ready(n) and set(seen(n)) == set(nodes),
                lambda n=n: f'node {n} sees these query nodes: {seen(n)}',
            )
        return seen(1)

    def spares_ingest(self, action):
        """A node that the machine has starved counts as down for a moment, so it may take another try."""

        def work():
            return [self.total(name, INGEST) for name in ('search_tasks_total', 'fetched_bytes_total')]

        def attempt():
            before = work()
            action()
            return work() == before

        for _ in range(50):
            if attempt():
                return
        raise AssertionError('ingest nodes search, or send records to a search')


def test_query_nodes_take_the_work(d):
    with contextlib.closing(Searched(d, 2)) as c:
        c.make(6, 3)
        owners = c.in_sync(4, 5)
        c.write()
        c.all_find()
        for n in 4, 5:
            until(lambda n=n: c.total('search_index_splits', [n]) >= owners.count(n), f'node {n} does not index')
        assert c.total('search_indexed_bytes_total', INGEST) == 0
        c.spares_ingest(c.all_find)
        with c.connect(4) as connection:
            assert all(
                sorted(replicas) == list(INGEST) and set(isr) <= set(INGEST)
                for _, replicas, isr in connection.metadata('logs')[1]['logs'].values()
            )
            assert (
                connection.fetch('logs', 0, owners.index(4))[0]
                == connection.produce('logs', raw.batch([b'x']), owners.index(4))[0]
                == NOT_LEADER
            )

        c.kill(4)
        c.write()
        until(lambda: c.total('query_replicas_missing', INGEST) == owners.count(4), 'the metrics miss no query replica')
        c.all_find()
        until(
            lambda: command(c, 1, 'may-stop').returncode == 0 and c.total('replicas_missing', INGEST) == 0,
            'a query node counts as a replica',
        )
        until(
            lambda: command(c, 1, 'shrink', '4').returncode == 0 and len(status(c, 1)['nodes']) == 4,
            'a shrink waits for a query node',
        )
        c.kill(5)
        c.start(4)
        c.in_sync(4)
        c.spares_ingest(c.all_find)

        c.end(3, signal.SIGTERM)
        until(
            lambda: [command(c, n, 'may-stop').returncode for n in (1, 4)] == [1, 0], 'may-stop counts a query replica'
        )
        c.write()
        c.all_find()
        until(lambda: c.http(1, 'DELETE', '/logs'), 'the topic stays searchable')
        until(
            lambda: c.total('partitions', [4]) == c.total('search_index_splits', [4]) == 0,
            'the query node keeps its replicas',
        )
        c.all_find()
        c.end(4, signal.SIGTERM)


def test_documents_of_a_compacted_topic(d):
    with contextlib.closing(Searched(d, 1)) as c:
        c.make(1, 1, [*SEARCHABLE, ('cleanup.policy', 'compact')])
        c.in_sync(4)
        for n in c.members:
            until(
                lambda n=n: c.http(n, 'PUT', f'/_documents/logs/_doc/{n}', {'word': 'needle'}), 'no document is taken'
            )
            assert c.count(n, '/_documents/logs') == n
        c.restart(*status(c, 1)['partitions'][0]['replicas'])
        until(lambda: c.http(4, 'DELETE', '/_documents/logs/_doc/1'), 'no document is deleted')
        assert [c.count(n, '/_documents/logs') for n in c.members] == [3] * 4
        c.in_sync(4)
        c.spares_ingest(lambda: c.count(1, '/_documents/logs'))


def test_a_new_query_node_over_a_store(d):
    os.mkdir(f'{d}/store')
    with contextlib.closing(
        Searched(d, 0, f'--object-store-url=file://{d}/store', '--object-store-local-bytes=1', '--wal-rotation-ms=1000')
    ) as c:
        c.make(1, 3)
        until(lambda: c.write() or glob.glob(f'{d}/store/segments/logs/0/*'), 'no records go to the store')
        c.roles[4] = 'query'
        c.add(4)
        c.in_sync(4)
        c.write()
        c.all_find()
        until(lambda: c.total('search_index_splits', [4]) > 0, 'the query node has no index')
        c.spares_ingest(c.all_find)


def test_acls_hold_at_a_query_node(d):
    def broker(node):
        return types.SimpleNamespace(addresses={'http': f'127.0.0.1:{http_port(c, node)}'})

    def is_found_by_the_query_node():
        def tasks():
            return [secured.metric(broker(n), 'chronik_search_tasks_total', secured.basic('alice')) for n in INGEST]

        before = tasks()
        return found(1, 'bob', '/logs') == 3 and tasks() == before

    def found(node, user, path):
        """The number of hits, or the negative status of the refusal."""
        answer = secured.ask(broker(node), f'GET {path}/_count?q=needle', user and secured.basic(user))
        return answer.body['count'] if answer.status == 200 else -answer.status

    with contextlib.closing(Searched(d, 1)) as c:
        c.make(3, 3)
        c.in_sync(4)
        c.write()
        c.kill(*c.members)
        c.options += secured.RIGHTS
        c.start_all()
        for n in c.members:
            until(lambda n=n: found(n, 'alice', '/logs') == 3, f'a super user finds nothing at node {n}')
            assert [found(n, None, '/logs'), found(n, 'bob', '/logs'), found(n, 'bob', '')] == [-401, -403, 0]
        with contextlib.closing(security.connect(c.address_of(1), 'alice')) as connection:
            security.allow(connection, 'bob', 'READ', 'topic', 'logs')
        for n in c.members:
            until(lambda n=n: found(n, 'bob', '/logs') == 3, f'a new right does not hold at node {n}')
        until(is_found_by_the_query_node, 'ingest nodes search')
