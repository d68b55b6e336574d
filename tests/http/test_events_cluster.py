"""Streams and polls give each record once, in order, while the nodes of a cluster are killed in turn (N16, N17)."""

import concurrent.futures
import contextlib
import itertools
import threading

import pytest
from curl import curl
from reading import ACCEPT, EventSource, Stream, path_of, places, poll, put, values

from lib import leaders, messages, raw, until
from lib.cluster import NODES, OPTIONS, Cluster
from lib.relay import reserve

PARTITIONS = 3
ORIGIN = 'https://shop.example'


class Nodes(Cluster):
    """They have several shards, and keep their HTTP ports."""

    def __init__(self, folder):
        super().__init__(folder, relayed=False, options=[*OPTIONS, '--http-cors-origins', ORIGIN])
        self.shards = self.shards or ['2', '3', '1']
        for node in NODES:
            self.held[node].append(reserve())

    def http(self, node):
        return f'127.0.0.1:{self.held[node][-1].getsockname()[1]}'

    def start(self, node, **_):
        super().start(node, http_port=self.held[node][-1].getsockname()[1])


def write(cluster, partition, *texts):
    leaders.at_leader(cluster, 't', partition, lambda c: put(c, 't', *texts, partition=partition))


def listen(source, log):
    """Takes records until each partition's last one."""
    while len({r['partition'] for r in log if r['value'] == 'last'}) < PARTITIONS:
        event = source.next()
        assert event and event.type not in ('closed', 'skipped'), event
        if event.type == 'message':
            log.append(event.data)


def poll_any_node(cluster, done, log):
    cursor = 'start'
    for node in itertools.cycle(NODES):
        answer = curl(cluster.http(node), path_of('t', cursor, wait='1s', limit=50))
        assert answer.status in (0, 200, 503), answer
        if answer.status == 200:
            log += answer.body['records']
            cursor = answer.body['next']
        if done.is_set() or len({r['partition'] for r in log if r['value'] == 'last'}) == PARTITIONS:
            return


def test_readers_resume_while_leaders_die(d):
    if not EventSource.is_there():
        pytest.skip('it needs Node 20.18 or later')
    with contextlib.ExitStack() as stack:
        pool, quiet, done = (
            stack.enter_context(concurrent.futures.ThreadPoolExecutor(5)),
            threading.Event(),
            threading.Event(),
        )
        cluster = stack.enter_context(contextlib.closing(Nodes(d)))
        stack.callback(done.set)
        stack.callback(quiet.set)
        cluster.start_all()
        leaders.create(cluster, 't', PARTITIONS, 3)
        sources = [stack.enter_context(EventSource(cluster.http(node), 't', 'end')) for node in NODES]
        for source in sources:
            while (event := source.next()).type != 'position':
                assert event.type == 'error', event
        logs = [[] for _ in range(len(sources) + 1)]
        readers = [pool.submit(listen, source, log) for source, log in zip(sources, logs)] + [
            pool.submit(poll_any_node, cluster, done, logs[-1])
        ]

        def produce():
            for number in itertools.count():
                if quiet.wait(0.02):
                    return
                write(cluster, number % PARTITIONS, *(f'{number}.{i}' for i in range(5)))

        def all_go_on(*among):
            before = [len(log) for log in logs]

            def behind():
                return [
                    i
                    for i in among
                    if not readers[i].done() and len({r['partition'] for r in logs[i][before[i] :]}) < PARTITIONS
                ]

            until(lambda: not behind(), lambda: f'the readers {behind()} stand still; the writer: {writer}')

        writer = pool.submit(produce)
        for node in NODES:
            all_go_on(0, 1, 2, 3)
            cluster.kill(node)
            all_go_on(*(i for i in range(4) if i != node - 1))
            cluster.start_all()
        quiet.set()
        writer.result()
        for partition in range(PARTITIONS):
            write(cluster, partition, 'last')
        for reader in readers:
            reader.result()
        for partition in range(PARTITIONS):
            stored = [
                v.decode()
                for v in leaders.at_leader(cluster, 't', partition, lambda c: leaders.read_all(c, 't', partition))
            ]
            wanted = list(enumerate(stored))[: stored.index('last') + 1]  # a repeated write may have stored another
            for log in logs:
                assert [(r['offset'], r['value']) for r in log if r['partition'] == partition][
                    : len(wanted)
                ] == wanted, 'LOST or repeated records'

        messages.call(raw.Connection(cluster.address_of(1)), 'DeleteTopics', 1, TopicNames=['t'], TimeoutMs=30000)
        for source in sources:
            while source.next().type != 'closed':
                pass


def test_a_partition_without_a_leader_stalls_alone(d):
    with contextlib.closing(Nodes(d)) as cluster:
        cluster.start_all()
        leaders.create(cluster, 't', 3, 1)
        (lost,) = (p for p, (_, replicas, _) in leaders.partitions(cluster, 1, 't').items() if replicas == [3])
        other = (lost + 1) % 3
        write(cluster, lost, 'before')
        with Stream(cluster.http(1), 't', options=()) as s:
            cursor = [s.next(), s.next()][-1].id
            cluster.kill(3)
            write(cluster, other, 'meanwhile')
            events = {event.type: event.data for event in (s.next(), s.next())}
            assert events['message']['value'] == 'meanwhile' and places([events['stalled']]) == [(lost, 1)]
            answer = poll(cluster.http(2), 't', cursor, options=(), wait='5m')
            assert (
                values(answer['records']) == ['meanwhile']
                and places(answer['stalled']) == [(lost, 1)]
                and answer['more']
            )
            assert f'partition {lost}' in poll(cluster.http(2), 't', answer['next'], 503, ())['error']
            with Stream(cluster.http(2), 't', 'end', ()) as late:
                assert f'partition {lost}' in late.ends_with(503)
            cluster.start_all()
            write(cluster, lost, 'after')
            assert s.expect('message').data['value'] == 'after'

        cluster.kill(*NODES)
        cluster.start(1)
        answer = until(
            lambda: (a := curl(cluster.http(1), path_of('t'), *ACCEPT, '-H', f'Origin: {ORIGIN}')).status and a,
            'node 1 does not answer',
        )
        assert answer.status == 200 and b'event: error' in answer.text and b'"status":503' in answer.text, (
            'an EventSource would give up'
        )
        assert answer.headers['access-control-allow-origin'] == ORIGIN
