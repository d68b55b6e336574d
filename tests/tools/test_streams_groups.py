"""Kafka Streams with group.protocol=streams, and Kafka's tool for its groups: StreamsGroups.java."""

import contextlib
import subprocess

import common
import pytest

from lib import NODES, Cluster, Daemon
from lib.routing import Routed

OPTIONS = [
    '--offsets-topic-num-partitions=1',
    '--transaction-state-log-num-partitions=1',
    '--group-streams-initial-rebalance-delay-ms=200',
]


@contextlib.contextmanager
def application(d, brokers, guarantee, kills):
    argv = [
        *common.java(common.compiled('StreamsGroups', f'{d}/classes')),
        'StreamsGroups',
        brokers,
        f'{d}/state',
        guarantee,
        str(kills),
    ]
    with (
        open(f'{d}/java.log', 'w+') as log,
        common.running(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True) as java,
    ):
        yield java
        said = java.communicate(timeout=600)[0]
        log.seek(0)
        assert java.returncode == 0, (said + log.read())[-5000:]


def test_at_least_once_on_one_node(d):
    with Daemon(f'{d}/broker', *OPTIONS) as broker, application(d, broker.kafka, 'at_least_once', 0):
        pass


def test_exactly_once_while_each_node_is_killed(d):
    with contextlib.closing(Cluster(d, relayed=False, options=OPTIONS)) as cluster:
        cluster.start_all()
        with application(d, ','.join(map(cluster.address_of, NODES)), 'exactly_once_v2', len(NODES)) as java:
            for node in NODES:
                if 'kill\n' not in java.stdout:
                    break  # it has failed
                cluster.kill(node)
                cluster.start_all()
                Routed(cluster.address_of(node)).wait_for_leaders(len(NODES))
                print(file=java.stdin, flush=True)


@pytest.fixture(scope='module', autouse=True)
def prepared():
    common.jars()
