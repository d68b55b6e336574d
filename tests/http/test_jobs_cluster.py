"""Jobs over HTTP on three nodes with several shards: workers take on one node and acknowledge on another, while nodes are killed."""

import collections
import concurrent.futures
import contextlib
import http.client
import itertools
import random
import signal
import threading
import time

from jobs import Worker, deliveries, send_take

from lib import NODES, OPTIONS, Cluster, queues, raw, until, web
from lib.leaders import partitions
from lib.members import http_port
from lib.queues import Queue
from lib.runner import SEED

PARTITIONS, JOBS = 3, 900


@contextlib.contextmanager
def running(d, shards='2'):
    with contextlib.closing(Cluster(d, False, [*OPTIONS, *queues.OPTIONS, '--shards', shards])) as cluster:
        cluster.start_all()
        yield cluster


def address(cluster, node):
    return f'127.0.0.1:{http_port(cluster, node)}'


def restart(cluster, node):
    cluster.start(node)
    until(lambda: cluster.ready(node))


class Crew:
    """Workers that choose a node for each request. `allowed` jobs may be taken, so the test decides how long the work lasts."""

    def __init__(self, cluster):
        self.addresses = {node: address(cluster, node) for node in NODES}
        self.accepted, self.unsure, self.doubled, self.statuses = (
            collections.Counter(),
            set(),
            [],
            collections.Counter(),
        )
        self.allowed, self.ended, self.lock = 0, False, threading.Lock()

    def post(self, draw, path, body=b''):
        try:
            status, answer = web.ask(
                draw.choice(list(self.addresses.values())), f'POST /_queues/jobs/{path}', body=body
            )
        except (OSError, ValueError, http.client.HTTPException):
            status, answer = 0, {}
        with self.lock:
            self.statuses[status] += 1
        if status != 200:
            time.sleep(0.05)
        return status, answer

    def done(self):
        with self.lock:
            return len(self.unsure | set(self.accepted))

    def acknowledge(self, draw, values):
        """values: by receipt. Sends a receipt again while its outcome is unknown."""
        while values and not self.ended:
            status, answer = self.post(draw, 'ack', list(values))
            failed = (
                {f['receipt']: f['status'] for f in answer.get('failed', [])}
                if 'acknowledged' in answer
                else dict.fromkeys(values, status)
            )
            with self.lock:
                self.accepted.update(value for receipt, value in values.items() if receipt not in failed)
                values = {receipt: values[receipt] for receipt, status in failed.items() if status != 409}
                self.unsure |= set(values.values())

    def work(self, seed):
        draw = random.Random(seed)
        while not self.ended:
            if self.done() >= self.allowed:
                time.sleep(0.01)
                continue
            with self.lock:
                finished = set(self.accepted)
            jobs = self.post(draw, f'take?topic=jobs&wait=200ms&limit={draw.choice((1, 1, 5))}')[1].get('jobs', [])
            self.doubled += [job for job in jobs if job['value'] in finished]
            self.acknowledge(draw, {job['receipt']: job['value'] for job in jobs})


def test_no_job_is_lost_or_comes_after_its_200(d):
    with running(d) as cluster, concurrent.futures.ThreadPoolExecutor(6) as pool:
        q = Queue(
            cluster.address_of(1),
            partitions=PARTITIONS,
            share_record_lock_duration_ms=3000,
            share_delivery_count_limit=10,
        )
        for p in range(PARTITIONS):
            assert q.c.produce('jobs', raw.batch([b'%d' % n for n in range(p, JOBS, PARTITIONS)]), p)[0] == 0
        crew = Crew(cluster)
        workers = [pool.submit(crew.work, SEED * 10 + n) for n in range(6)]
        try:
            for node in NODES:
                crew.allowed += JOBS // 4
                until(
                    lambda: crew.done() >= crew.allowed - JOBS // 6, lambda: f'the queue stands still: {crew.statuses}'
                )
                cluster.kill(node)
                until(
                    lambda: crew.done() >= crew.allowed,
                    lambda node=node: f'the queue stands still without node {node}: {crew.statuses}',
                )
                restart(cluster, node)
                crew.addresses[node] = address(cluster, node)
            crew.allowed = JOBS + 1
            until(lambda: crew.done() == JOBS, lambda: f'LOST: {crew.done()} of {JOBS} jobs are done')
            until(
                lambda: web.ask(address(cluster, 1), 'GET /admin/groups/jobs')[1]['lag'] == 0,
                'unfinished jobs do not come again',
            )
        finally:
            crew.ended = True
        for worker in workers:
            worker.result()
        assert not crew.doubled and set(crew.accepted.values()) == {1}, (
            f'DOUBLED: {crew.doubled} {crew.accepted.most_common(3)}'
        )
        assert set(crew.statuses) <= {0, 200, 409, 503, 504} and len(crew.unsure - set(crew.accepted)) < JOBS // 4, (
            crew.statuses
        )
        assert not any('given up' in cluster.log(node) for node in NODES)
        print(
            f'{len(crew.accepted)} jobs got a 200, and {JOBS - len(crew.accepted)} an unknown outcome; statuses: {dict(crew.statuses)}'
        )


def test_the_end_of_a_node_costs_no_attempt(d):
    """Each job has two attempts. A receipt outlives the node that made it, and a job outlives the leader that locked it."""
    with running(d) as cluster:
        q = Queue(cluster.address_of(1), share_delivery_count_limit=2)
        q.add(5)

        def leader_and_others():
            leader = until(lambda: (n := partitions(cluster, 1, 'jobs')[0][0]) > 0 and n)
            return leader, *(node for node in NODES if node != leader)

        def worker(node):
            return Worker(address(cluster, node))

        leader, maker, other = leader_and_others()
        jobs = worker(maker).gather(1)
        cluster.end(maker, signal.SIGTERM)
        assert until(lambda: (status := worker(other).ack(jobs).status) != 504 and status) in (200, 409)
        restart(cluster, maker)
        for limit, end in ((1, cluster.kill), (4, cluster.kill), (4, lambda node: cluster.end(node, signal.SIGTERM))):
            leader, other, _ = leader_and_others()
            jobs = until(lambda: worker(leader).take(f'wait=1s&limit={limit}'))
            assert min(deliveries(jobs)) == 1, 'DOUBLED or LOST'
            end(leader)
            assert until(lambda: (status := worker(other).ack(jobs).status) != 504 and status) == 409
            restart(cluster, leader)
        left = []
        until(lambda: left.extend(worker(other).take('wait=1s&limit=9')) or len(left) >= 4, 'LOST')
        assert sorted(deliveries(left)) == [1, 2, 3, 4]


def test_a_client_goes_while_its_jobs_are_locked(d):
    """The leader stands still meanwhile. With one shard, an answer to /health shows that the node has seen the earlier events."""
    with running(d, shards='1') as cluster:
        q = Queue(cluster.address_of(1), share_record_lock_duration_ms=60000)
        q.add(2)
        leader = partitions(cluster, 1, 'jobs')[0][0]
        other = address(cluster, leader % len(NODES) + 1)
        assert Worker(other).ack(Worker(other).gather(1)).status == 200
        cluster.pause(leader)
        with send_take(other, 'wait=20s'):
            for _ in range(2):
                web.ask(other, 'GET /health')
        web.ask(other, 'GET /health')
        cluster.resume(leader)
        assert deliveries(until(lambda: Worker(other).take('wait=1s'), 'the job stays locked', patience_s=50)) == {1: 1}


def test_a_change_of_the_metadata_fails_no_acknowledgement_and_no_read(d):
    """A leader refuses calls from a node whose metadata is newer than its own (E2). Each node leads a partition here, and asks for all."""
    with running(d) as cluster, concurrent.futures.ThreadPoolExecutor(1) as pool:
        q = Queue(cluster.address_of(1), partitions=PARTITIONS, share_record_lock_duration_ms=60000)
        for p in range(PARTITIONS):
            assert q.c.produce('jobs', raw.batch([b'job'] * 100), p)[0] == 0
        addresses, ended = [address(cluster, node) for node in NODES], threading.Event()

        def change():
            for n in itertools.takewhile(lambda _: not ended.is_set(), itertools.count()):
                q.configure(share_delivery_count_limit=3 + n % 2)

        jobs = Worker(addresses[0]).gather(100 * PARTITIONS)
        changes = pool.submit(change)
        try:
            statuses = collections.Counter(
                web.ask(where, 'POST /_queues/jobs/ack', body=[job['receipt']])[0]
                for job, where in zip(jobs, itertools.cycle(addresses))
            )
            pages = [web.ask(where, 'GET /_topics/jobs/records?from=start&limit=1000')[1] for where in addresses * 50]
        finally:
            ended.set()
        changes.result()
        assert statuses == {200: 100 * PARTITIONS}, statuses
        assert {len(page['records']) for page in pages} == {100 * PARTITIONS}, [
            page['stalled'] for page in pages if 'stalled' in page
        ]
        until(
            lambda: web.ask(address(cluster, 1), 'GET /admin/groups/jobs')[1]['lag'] == 0,
            'acknowledged jobs are not finished',
        )
