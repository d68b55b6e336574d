"""librdkafka's share consumers keep each key's order on three nodes, while each node is killed in turn."""

import collections
import concurrent.futures
import contextlib
import itertools
import random
import threading
import time

from lib import NODES, OPTIONS, Cluster, client_python, queues, until
from lib.ordered import OrderedQueue

client_python.need()
from confluent_kafka import AcknowledgeType, KafkaException, Producer, ShareConsumer

KEYS, JOBS_OF_A_KEY, WORKERS, LOCK_S = 20, 15, 4, 3
Run = collections.namedtuple('Run', 'number began ended')


def work(settings, runs, done):
    """Every tenth attempt fails."""
    settings = settings | {'group.id': 'jobs', 'share.acknowledgement.mode': 'explicit'}
    with contextlib.closing(ShareConsumer(settings)) as consumer:
        consumer.subscribe(['jobs'])
        while not done.is_set():
            with contextlib.suppress(KafkaException):
                for job in consumer.poll(0.1):
                    began = time.monotonic()
                    time.sleep(0.005)
                    fails = job.delivery_count() == 1 and random.random() < 0.1
                    if not fails:
                        runs[job.key()].append(Run(int(job.value()), began, time.monotonic()))
                    consumer.acknowledge(job, AcknowledgeType.RELEASE if fails else AcknowledgeType.ACCEPT)


def test_keys_keep_their_order_while_nodes_are_killed(d):
    with contextlib.closing(Cluster(d, False, [*OPTIONS, *queues.OPTIONS])) as cluster:
        cluster.start_all()
        OrderedQueue(cluster.address_of(1), share_record_lock_duration_ms=LOCK_S * 1000, share_delivery_count_limit=10)
        settings = client_python.common(','.join(cluster.address_of(node) for node in NODES))
        producer = Producer(settings | {'enable.idempotence': True, 'compression.type': 'zstd'})
        runs = {b'%d' % key: [] for key in range(KEYS)}

        def have_reached(number):
            assert not [worker.result() for worker in workers if worker.done()]
            return all(of_key and of_key[-1].number >= number for of_key in runs.values())

        done = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(WORKERS) as pool, contextlib.ExitStack() as stack:
            stack.callback(done.set)
            workers = [pool.submit(work, settings, runs, done) for _ in range(WORKERS)]

            for turn, node in enumerate(NODES):
                first, end = turn * JOBS_OF_A_KEY, (turn + 1) * JOBS_OF_A_KEY
                for number in range(first, end):
                    for key in runs:
                        producer.produce('jobs', b'%d' % number, key)
                assert producer.flush(60) == 0

                until(lambda first=first: have_reached(first), 'no job runs', transient=())
                cluster.kill(node)
                until(lambda end=end: have_reached(end - 1), f'the queue stalls without node {node}', transient=())
                cluster.start(node)
                until(lambda node=node: cluster.ready(node))

    for key, of_key in runs.items():
        numbers = [run.number for run in of_key]
        assert numbers == sorted(numbers), f'key {key} is out of order'
        assert set(numbers) == set(range(len(NODES) * JOBS_OF_A_KEY)), f'LOST: jobs of key {key}'
        assert all(a.ended <= b.began for a, b in itertools.pairwise(of_key)), f'runs of key {key} overlap'
