"""Producing over HTTP on any node of three, while nodes die."""

import concurrent.futures
import contextlib
import random
import socket
import threading

from curl import curl
from keyed_nodes import KEY, Nodes, http, records

from lib import NODES, PATIENCE_S, SEED, leaders, orders, until
from lib.registry import Registry, record

PARTITIONS = 3


def test_retried_webhooks_are_stored_once(d):
    with contextlib.closing(Nodes(d)) as cluster:
        cluster.start_all()
        leaders.create(cluster, 'hooks', PARTITIONS, 3)
        delivered, done = {}, threading.Event()

        def deliver(name, rng):
            answer = curl(
                http(cluster, rng.choice(NODES)),
                '/_topics/hooks/records?idempotency.header=X-Delivery',
                *KEY,
                '-H',
                f'X-Delivery: {name}',
                data=name,
            )
            assert answer.status in (0, 200, 503, 504), answer
            return answer.status == 200 and answer.body

        def send(sender):
            """It delivers each webhook twice, as if the first answer were lost."""
            rng, count = random.Random(SEED + sender), 0
            while not done.is_set():
                name, count = f'{sender}-{count}', count + 1
                first, second = (
                    until(lambda name=name: deliver(name, rng), f'{name} is not taken', transient=()) for _ in range(2)
                )
                place, again = (
                    (a['partitions'][0]['partition'], a['partitions'][0]['offset']) for a in (first, second)
                )
                assert second['duplicate'] and place == again, (first, second)
                delivered[name.encode()] = place

        def progress():
            goal = len(delivered) + 20
            until(lambda: len(delivered) >= goal or any(s.done() for s in senders), 'no webhooks are taken')

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            senders = [pool.submit(send, n) for n in range(4)]
            try:
                for partition in 0, 1:
                    progress()
                    victim = until(
                        lambda partition=partition: max(leaders.partitions(cluster, 1, 'hooks')[partition][0], 0),
                        'no leader',
                    )
                    cluster.kill(victim)
                    progress()
                    cluster.start_all()
            finally:
                done.set()
            for sender in senders:
                sender.result()
        found = [(r.value, (p, r.offset)) for p in range(PARTITIONS) for r in records(cluster, 'hooks', p)]
        assert sorted(found) == sorted(delivered.items())


def test_any_node_makes_topics_and_knows_new_schemas(d):
    with contextlib.closing(Nodes(d)) as cluster:
        cluster.start_all()
        for node in NODES:
            assert curl(http(cluster, node), f'/_topics/new{node}/records', *KEY, data='x').status == 200
            assert [r.value for r in records(cluster, f'new{node}', 0)] == [b'x']
        Registry(http(cluster, 1)).add('first', '"int"')
        for node in NODES:
            schema_id = Registry(http(cluster, node)).add(f't{node}-value', record((f'n{node}', 'int')))
            for other in NODES:
                assert curl(http(cluster, other), f'/_topics/t{node}/records', *KEY, data={f'n{node}': 1}).status == 200
            assert [r.value for r in records(cluster, f't{node}', 0)] == [orders.framed(schema_id, b'\2')] * 3
        cluster.kill(2, 3)
        answer = curl(http(cluster, 1), '/_topics/t1/records', *KEY, data={'n1': 2})
        assert answer.status == 503 and 'nothing is stored' in answer.body['error'], answer


def test_a_node_that_is_behind_finds_a_new_topic(d):
    with contextlib.closing(Nodes(d, '--auto-create-topics-enable=false')) as cluster:
        cluster.start_all()
        assert curl(http(cluster, 3), '/_topics/t/records?raw=true', *KEY, data='x').status == 404
        cluster.pause(3)
        leaders.create(cluster, 't', 1, 2)
        with socket.create_connection(cluster.http[3].getsockname(), 2 * PATIENCE_S) as s, s.makefile('rb') as answer:
            s.sendall(
                b'POST /_topics/t/records?raw=true HTTP/1.1\r\nHost: a\r\nX-API-Key: the-key\r\nContent-Length: 1\r\n\r\nx'
            )
            cluster.resume(3)
            assert answer.readline().split()[1] == b'200'
        assert [r.value for r in records(cluster, 't', 0)] == [b'x']
