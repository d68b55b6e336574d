"""Several listeners on each node: the addresses that clients are told, and restarts that add a listener or move an address under load."""

import contextlib
import json
import shutil
import signal
import struct
import subprocess
import threading

import pytest

from lib import NODES, raw, until
from lib.members import whole
from lib.properties import Configured, brokers
from lib.unpacked import SMALL, unpack

if not shutil.which('kcat'):
    pytest.skip('kcat is missing', allow_module_level=True)
FIND_COORDINATOR, LISTENER_NOT_FOUND = 10, 72
BOTH = {'IN': 'PLAINTEXT', 'OUT': 'PLAINTEXT'}
INNER = 'inter.broker.listener.name=IN'


def kcat(address, *words):
    return subprocess.run(
        ['kcat', '-b', address, *words], capture_output=True, text=True, check=True, timeout=120
    ).stdout


def told(cluster, node, name):
    """{}: the listener is not served."""
    with contextlib.suppress(OSError, EOFError):
        return brokers(cluster.at(node, name))
    return {}


def agree(cluster, name, nodes=NODES):
    right = {n: cluster.at(n, name) for n in nodes}
    until(lambda: all(told(cluster, n, name) == right for n in nodes), f'clients of {name} are not told {right}')


def restart(cluster, node):
    cluster.end(node, signal.SIGTERM)
    cluster.start_all()


def ask(address, key, version, body):
    with contextlib.closing(raw.Connection(address)) as c:
        return c.request(key, version, body)


@contextlib.contextmanager
def load(cluster, name):
    """kcat writes numbers meanwhile. Afterwards a group reads each of them once, by the listener IN."""
    argv = [
        'kcat',
        '-b',
        ','.join(cluster.at(n, name) for n in NODES),
        '-P',
        '-E',
        '-t',
        'load',
        '-X',
        'enable.idempotence=true',
        '-X',
        'reconnect.backoff.max.ms=200',
        '-X',
        'sticky.partitioning.linger.ms=0',
    ]
    sent, over = [], threading.Event()
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as producer:

        def write():
            while not over.wait(0.005):
                sent.append(f'{len(sent):0200}')
                print(sent[-1], file=producer.stdin, flush=True)

        writer = threading.Thread(target=write)
        writer.start()
        try:
            yield
            over.set()
            writer.join()
            producer.stdin.close()
            assert producer.wait(120) == 0
        finally:
            over.set()
            producer.kill()
    got = kcat(cluster.at(1, 'IN'), '-G', 'readers', '-X', 'auto.offset.reset=earliest', '-e', 'load').split()
    assert sent and sorted(got) == sent, (len(got), len(sent))


def create(address, topic, replicas):
    with contextlib.closing(raw.Connection(address)) as c:
        c.create_topic(topic, 3, replication=replicas)


def check_missing_listeners(cluster):
    """Node 1 alone has IN. Each node has one partition of the topic `single`."""

    def leaders():
        return sorted(
            p['leader'] for p in json.loads(kcat(cluster.at(1, 'IN'), '-LJ', '-t', 'single'))['topics'][0]['partitions']
        )

    def errors():
        answer = ask(cluster.at(1, 'IN'), raw.METADATA, 6, struct.pack('>i', 1) + raw.string('single') + b'\0')
        return sum(struct.pack('>hii', LISTENER_NOT_FOUND, p, -1) in answer for p in range(3))

    until(
        lambda: leaders() == [-1, -1, 1] and errors() == 2,
        'partitions on nodes without the listener do not get LISTENER_NOT_FOUND',
    )


def test_restarts_add_a_listener_and_move_addresses(d):
    with contextlib.closing(Configured(d)) as cluster:
        for n in NODES:
            cluster.listen(n, OUT='PLAINTEXT')
        cluster.start_all()
        agree(cluster, 'OUT')
        create(cluster.at(1, 'OUT'), 'load', 3)
        create(cluster.at(1, 'OUT'), 'single', 1)
        with load(cluster, 'OUT'):
            for n in NODES:
                cluster.listen(n, INNER, **BOTH)
                restart(cluster, n)
                assert told(cluster, n, 'IN')[n] == cluster.at(n, 'IN'), 'the node is ready before it has registered'
                agree(cluster, 'IN', NODES[:n])
                agree(cluster, 'OUT')
                if n == 1:
                    check_missing_listeners(cluster)
            # Node 3 moves all its ports. The others keep their lists, also when they restart.
            old = cluster.ports[3]
            del cluster.named[3, 'OUT'], cluster.named[3, 'IN']
            cluster.listen(3, INNER, **BOTH)
            cluster.ports[3] = [cluster.port(3, name) for name in ('OUT', 'wal', 'raft')]
            restart(cluster, 3)
            cluster.ports[3] = old
            restart(cluster, 1)
            for name in BOTH:
                agree(cluster, name)
            until(lambda: whole(cluster, 1, list(NODES)), 'the node that has moved does not catch up')
        for name in BOTH:
            right = [
                struct.pack('>hi', 0, n) + raw.string('127.0.0.1') + struct.pack('>i', cluster.port(n, name))
                for n in NODES
            ]
            until(
                lambda: ask(cluster.at(2, name), FIND_COORDINATOR, 0, raw.string('readers')) in right,
                f'no coordinator at {name}',
            )


def test_nodes_that_advertise_one_address_warn(d):
    with contextlib.closing(Configured(d)) as cluster:
        for n in NODES:
            cluster.listen(n, f'advertised.listeners=OUT://{cluster.at(min(n, 2), "OUT")}', **BOTH)
        cluster.start_all()
        for n, other in (2, 3), (3, 2):
            cluster.said(n, f'node {other} also advertises 127.0.0.1 port {cluster.port(2, "OUT")}')


def test_an_upgrade_turns_one_listener_into_two(d):
    """The stored cluster knows only OUT. On node 3, IN has a port that the node needs itself."""
    unpack('directory-12.txt', d)
    with contextlib.closing(Configured(d, options=SMALL)) as cluster:
        cluster.named[3, 'IN'] = cluster.ports[3][1]
        for n in NODES:
            cluster.listen(n, INNER, **BOTH)
        cluster.start_all()
        cluster.said(3, 'the listener IN stays closed')
        agree(cluster, 'IN', (1, 2))
        agree(cluster, 'OUT')
