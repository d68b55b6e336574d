"""Makes the calls that ksqlDB makes (KsqlCalls.java). ksqlDB itself is not run."""

import contextlib
import subprocess

import common

from lib import PATIENCE_S, Cluster

OPTIONS = [
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users=User:ANONYMOUS',
    'group.initial.rebalance.delay.ms=0',
]


def make_calls(folder, address, nodes):
    java = common.java(common.compiled('KsqlCalls', f'{folder}/classes'))
    subprocess.run([*java, 'KsqlCalls', address, str(nodes), f'{folder}/state'], check=True, timeout=5 * PATIENCE_S)


def test_apache_kafka(d):
    """Shows that the expected answers are Kafka's."""
    with common.broker('kafka', OPTIONS) as broker:
        make_calls(d, broker.kafka, 1)


def test_one_node(d):
    with common.broker('chronikd', OPTIONS) as broker:
        make_calls(d, broker.kafka, 1)


def test_three_nodes(d):
    with contextlib.closing(Cluster(d, relayed=False, options=common.flags(OPTIONS))) as cluster:
        cluster.start_all()
        make_calls(d, cluster.address, 3)
        cluster.look()
