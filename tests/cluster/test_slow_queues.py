"""Workers join their groups while all disks are slow and busy, and the metrics keep showing their backlog."""

import concurrent.futures
import contextlib
import threading

from lib import NODES, Cluster, until
from lib.leaders import create
from lib.members import http_port
from lib.waiting import NotYet
from lib.web import ask, metric


def test_a_worker_joins_on_slow_disks(d):
    def post(node, path, body=b''):
        return ask(f'127.0.0.1:{http_port(cluster, node)}', f'POST {path}', body=body)[1]

    def take(node, group):
        return post(node, f'/_queues/{group}/take?topic=t&wait=5s').get('jobs')

    def keep_busy(node):
        while not done.is_set():
            post(node, '/_topics/t/records', b'job')

    def backlog(node):
        with contextlib.suppress(NotYet):
            return metric(f'127.0.0.1:{http_port(cluster, node)}', 'chronik_queue_backlog_records{group="q",topic="t"}')

    done = threading.Event()
    with contextlib.ExitStack() as stack:
        options = ['--offsets-topic-num-partitions=1', '--share-coordinator-state-topic-num-partitions=1']
        cluster = stack.enter_context(contextlib.closing(Cluster(d, False, options, disk_faults=True)))
        cluster.start_all()
        create(cluster, 't', 1, 3)
        post(1, '/_topics/t/records', b'job')
        until(lambda: take(1, 'other'))

        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(len(NODES)))
        stack.callback(done.set)
        for node in NODES:
            stack.enter_context(cluster.disk(node, 'slow', seconds=4))
            pool.submit(keep_busy, node)

        for node in NODES:
            (job,) = until(lambda node=node: take(node, 'q'), f'the worker at node {node} gets no job', 120)
            assert post(node, '/_queues/q/ack', [job['receipt']])['acknowledged'] == 1
        until(lambda: any(map(backlog, NODES)), 'no node shows the backlog')
