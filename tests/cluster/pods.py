"""Nodes that are started like the pods of a StatefulSet: all with the same options, and told apart by their host names.

Node N is the host pod-(N-1) at 127.0.0.(10+N). The script gets a network and a hosts file of its own, so the default ports are free."""

import contextlib
import json
import os
import shutil
import subprocess
import tempfile
import threading
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib import CHRONIKD, OPTIONS, PATIENCE_S, Cluster, clean_env, namespaces, raw, until
from lib.leaders import read_all
from lib.members import KEY
from lib.waiting import check_code, check_settled, check_status

SECRET = ['--cluster-secret', 'known-to-all-the-pods']
PATTERN = ['--cluster-peers-pattern', 'pod-{n}']
AUTO = ['--cluster-admit', 'auto']
PARTITIONS = 4
ISOLATED = pytest.mark.isolated(flags=['--map-root-user', '--net'])


def name_hosts():
    """For a file that has the mark ISOLATED."""
    assert namespaces.INSIDE
    subprocess.run(['ip', 'link', 'set', 'lo', 'up'], check=True)
    with tempfile.NamedTemporaryFile('w') as hosts:
        hosts.write('127.0.0.1 localhost\n' + ''.join(f'127.0.0.{11 + n} pod-{n}\n' for n in range(128)))
        hosts.flush()
        subprocess.run(['mount', '--bind', hosts.name, '/etc/hosts'], check=True)


class Pods(Cluster):
    def __init__(self, folder, *options, place=PATTERN, **more):
        super().__init__(folder, relayed=False, options=[*OPTIONS, *KEY, *SECRET, *options], **more)
        self.place, self.acknowledged, self.sent = place, {}, 0

    def ip(self, node):
        return self.binds.get(node, f'127.0.0.{10 + node}')

    def command(self, node, *_):
        return (
            [
                'unshare',
                '--uts',
                'sh',
                '-ec',
                f'hostname pod-{node - 1}; exec "$@"',
                'sh',
                CHRONIKD,
                '--data-dir',
                self.path(node, 'data'),
                '--bind-addr',
                self.ip(node),
                *self.place,
                *self.options,
            ],
            clean_env(**self.preload, DISK_FAULTS=self.path(node, 'disk')),
        )

    def http(self, node, path, method='GET', key=KEY[1], body=None):
        """(status, JSON)"""
        request = urllib.request.Request(
            f'http://{self.ip(node)}:6092{path}',
            body and json.dumps(body).encode(),
            method=method,
            headers={'X-API-Key': key} if key else {},
        )
        try:
            answer = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30)
        except urllib.error.HTTPError as e:
            answer = e
        with answer:
            return answer.status, json.load(answer)

    def status(self, node=1):
        code, body = self.http(node, '/admin/status')
        check_status(code, 200, body)
        return body

    def metric(self, node, name):
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
            f'http://{self.ip(node)}:6092/metrics', timeout=30
        ) as answer:
            return next(
                float(line.split()[1]) for line in answer.read().decode().splitlines() if line.startswith(f'{name} ')
            )

    def probe(self, node):
        code, body = self.http(node, '/ready/caught-up', key=None)
        assert code == (200 if body['status'] == 'ready' else 503), (code, body)
        return body['status']

    def waits(self, node, text):
        until(lambda: text in self.http(node, '/ready')[1]['reason'], f'node {node} does not wait with: {text}')

    def run(self, node, *words):
        return subprocess.run(
            [CHRONIKD, 'cluster', *words, '--bind-addr', self.ip(node), *KEY],
            capture_output=True,
            text=True,
            env=clean_env(),
            timeout=PATIENCE_S,
            check=False,
        )

    def settled(self, *nodes):
        def agrees(n):
            s = self.ready(n) and self.probe(n) == 'ready' and self.status(n)
            return (
                s
                and s['unwell_count'] == 0
                and sorted((m['node_id'], m['up']) for m in s['nodes']) == [(m, True) for m in nodes]
            )

        until(lambda: all(map(agrees, nodes)), f'the nodes {nodes} do not settle')

    def unmount(self, *nodes):
        """They restart with empty directories."""
        self.kill(*nodes)
        for n in nodes:
            shutil.rmtree(self.path(n, 'disk-aside'), ignore_errors=True)
            os.rename(self.path(n, 'data'), self.path(n, 'disk-aside'))
            self.start(n)

    def mount(self, *nodes):
        self.kill(*nodes)
        for n in nodes:
            shutil.rmtree(self.path(n, 'data'))
            os.rename(self.path(n, 'disk-aside'), self.path(n, 'data'))
            self.start(n)

    def connect(self, node):
        return contextlib.closing(raw.Connection(f'{self.ip(node)}:9092', timeout=5))

    def at_leader(self, topic, partition, action):
        def attempt():
            leader = next(
                p['leader'] for p in self.status()['partitions'] if (p['topic'], p['partition']) == (topic, partition)
            )
            check_settled(leader > 0)
            with self.connect(leader) as c:
                return [action(c)]

        return until(attempt, f'{topic}-{partition} is not served')[0]

    def create(self, topic, replicas, partitions=PARTITIONS):
        def attempt():
            with self.connect(1) as c:
                c.create_topic(topic, partitions, replicas)
            return any(p['topic'] == topic for p in self.status()['partitions'])

        until(attempt, f'{topic} is not made')
        self.acknowledged.update({(topic, p): [] for p in range(partitions)})
        self.write()

    def write(self, size=0):
        """One record for each partition."""

        def produce(c, topic, partition):
            self.sent += 1
            value = str(self.sent).encode().ljust(size)
            error, _ = c.produce(topic, raw.batch([value]), partition, timeout_ms=3000)
            check_code(error)
            self.acknowledged[topic, partition].append(value)

        for place in self.acknowledged:
            self.at_leader(*place, lambda c, place=place: produce(c, *place))

    @contextlib.contextmanager
    def writing(self):
        def go_on():
            while not over.wait(0.1):
                self.write()

        over = threading.Event()
        with ThreadPoolExecutor() as pool:
            writer = pool.submit(go_on)
            try:
                yield
            finally:
                over.set()
            writer.result()

    def read_back(self):
        for place, records in self.acknowledged.items():
            values = self.at_leader(*place, lambda c, place=place: read_all(c, *place))
            assert records and [value for value in values if value in records] == records, f'LOST records of {place}'

    def begin(self, count=3):
        nodes = range(1, count + 1)
        for n in nodes:
            if n not in self.processes:
                self.start(n)
        self.settled(*nodes)
        self.create('kept', min(count, 3))


@contextlib.contextmanager
def pods(folder, *options, **more):
    """At the end the cluster takes records, and has all that it has acknowledged."""
    with contextlib.closing(Pods(folder, *options, **more)) as cluster:
        try:
            yield cluster
            cluster.write()
            cluster.read_back()
            cluster.look()
        except Exception:
            for n in cluster.processes:
                print(f'--- node {n}\n{cluster.log(n)[-1500:]}')
            raise
