"""The link `calls` on sockets, with and without TLS (E3, E5). Node 1 runs in this process and has no replicas, so it forwards everything."""

import asyncio
import contextlib
import itertools
import os
import random
import shutil
import subprocess
import sys

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, '../../bindings/python/src'))
from lib import BUILD, SEED, Cluster, until
from lib.leaders import at_leader, partitions

os.environ['LIBCHRONIK'] = os.path.realpath(f'{BUILD}/libchronik.so')
import chronik

OTHERS = (2, 3, 4)
VALUES = [random.Random(SEED + n).randbytes(900_000 if n % 3 else 100) for n in range(30)]  # several windows


async def fill_the_window(node):
    return await asyncio.gather(*(node.produce_async('t', value, partition=0) for value in VALUES))


async def produce_and_stop(node):
    produced = asyncio.ensure_future(node.produce_async('t', b'last', partition=0))
    await asyncio.sleep(0)  # the call begins
    node.close()
    assert await produced == len(VALUES)


def forwards(d, **settings):
    """At the end the leader stands still. Its successor is elected while node 1 stops, and has no link yet."""
    settings.update(debug_follower=1, shutdown_timeout_ms=60000)
    options = [f'--{name.replace("_", "-")}={value}' for name, value in settings.items()]
    with contextlib.closing(
        Cluster(d, relayed=False, options=options, host='localhost', founders=(1, *OTHERS))
    ) as cluster:
        for n in OTHERS:
            cluster.start(n)
        with chronik.Node(
            cluster.path(1, 'data'), node_id=1, cluster_peers=cluster.peers(1), bind_addr='127.0.0.1', **settings
        ) as node:
            until(lambda: all(map(cluster.ready, OTHERS)), 'the other nodes do not get ready')
            node.create_topic('t', 1)
            assert asyncio.run(fill_the_window(node)) == list(range(len(VALUES)))
            with node.consumer('t') as consumer:
                assert [r.value for r in itertools.islice(consumer.records(60000), len(VALUES))] == VALUES
            leader = until(lambda: max(partitions(cluster, 2, 't')[0][0], 0), 'the partition has no leader')
            cluster.pause(leader)
            asyncio.run(produce_and_stop(node))
        cluster.kill(leader)
        until(
            lambda: at_leader(cluster, 't', 0, lambda c: c.end_offset('t')) == (0, len(VALUES) + 1),
            'the last record is not there once',
        )


def test_plain(d):
    forwards(d)


def test_tls(d):
    if not shutil.which('openssl'):
        pytest.skip('openssl is missing')
    with open(f'{d}/node.pem', 'w') as pem:
        subprocess.run(
            [
                'openssl',
                'req',
                '-x509',
                '-newkey',
                'rsa:2048',
                '-nodes',
                '-days',
                '2',
                '-subj',
                '/CN=localhost',
                '-addext',
                'subjectAltName=DNS:localhost',
                '-keyout',
                '-',
            ],
            stdout=pem,
            stderr=subprocess.DEVNULL,
            check=True,
        )
    forwards(
        d,
        security_inter_broker_protocol='SSL',
        kafka_protocol='PLAINTEXT',
        ssl_keystore_location=pem.name,
        ssl_truststore_location=pem.name,
    )
