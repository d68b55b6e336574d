"""The variables of the usual compose files for Apache's, Confluent's and Bitnami's images, with kcat as the client.

A loopback address stands for each container. All containers use the same ports, as they do in Docker."""

import contextlib
import json
import shutil
import socket
import subprocess

import pytest

from lib import CHRONIKD, PATIENCE_S, ROOT, Cluster, clean_env, raw, until

with open(f'{ROOT}/tools/package/Dockerfile') as dockerfile:
    IMAGE = dict(word.split('=') for line in dockerfile if line.startswith('ENV ') for word in line.split()[1:])

APACHE = """
KAFKA_NODE_ID={id}
KAFKA_PROCESS_ROLES=broker,controller
KAFKA_CONTROLLER_QUORUM_VOTERS={voters}
KAFKA_LISTENERS=PLAINTEXT://:{inside},CONTROLLER://:{controller},PLAINTEXT_HOST://:{outside}
KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://{host}:{inside},PLAINTEXT_HOST://{host}:{outside}
KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
KAFKA_INTER_BROKER_LISTENER_NAME=PLAINTEXT
KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR={count}
KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR={count}
KAFKA_TRANSACTION_STATE_LOG_MIN_ISR=1
KAFKA_SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR=1
KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0
KAFKA_NUM_PARTITIONS=3
KAFKA_LOG_DIRS={folder}/kraft-logs
CLUSTER_ID=AnyClusterOfTheTestsAA
"""
CONFLUENT = (
    APACHE
    + """
KAFKA_LISTENERS=PLAINTEXT://{host}:{inside},CONTROLLER://{host}:{controller},PLAINTEXT_HOST://0.0.0.0:{outside}
KAFKA_JMX_PORT=9101
KAFKA_JMX_HOSTNAME=localhost
KAFKA_METRIC_REPORTERS=io.confluent.metrics.reporter.ConfluentMetricsReporter
KAFKA_CONFLUENT_LICENSE_TOPIC_REPLICATION_FACTOR=1
KAFKA_DEFAULT_REPLICATION_FACTOR={count}
"""
)
CONFLUENT_WITH_ZOOKEEPER = """
KAFKA_BROKER_ID={id}
KAFKA_ZOOKEEPER_CONNECT={host}:{controller}
KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://{host}:{inside},PLAINTEXT_HOST://{host}:{outside}
KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
KAFKA_INTER_BROKER_LISTENER_NAME=PLAINTEXT
KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1
KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0
KAFKA_NUM_PARTITIONS=3
"""
BITNAMI = """
KAFKA_CFG_NODE_ID={id}
KAFKA_CFG_PROCESS_ROLES=controller,broker
KAFKA_CFG_CONTROLLER_QUORUM_VOTERS={voters}
KAFKA_KRAFT_CLUSTER_ID=AnyClusterOfTheTestsAA
KAFKA_CFG_LISTENERS=PLAINTEXT://:{inside},CONTROLLER://:{controller}
KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://:{inside}
KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
KAFKA_CFG_INTER_BROKER_LISTENER_NAME=PLAINTEXT
KAFKA_CFG_GROUP_INITIAL_REBALANCE_DELAY_MS=0
KAFKA_CFG_NUM_PARTITIONS=3
ALLOW_PLAINTEXT_LISTENER=yes
"""
BITNAMI_WITH_USERS = (
    BITNAMI
    + """
KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT
KAFKA_CLIENT_USERS=bob,alice
KAFKA_CLIENT_PASSWORDS=other,se:cret
"""
)
APACHE_WITH_USERS = (
    APACHE
    + """
KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:SASL_PLAINTEXT
KAFKA_SASL_ENABLED_MECHANISMS=PLAIN
KAFKA_LISTENER_NAME_PLAINTEXT__HOST_PLAIN_SASL_JAAS_CONFIG=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="se:cret";
"""
)
LOGIN = (
    '-Xsecurity.protocol=SASL_PLAINTEXT',
    '-Xsasl.mechanism=PLAIN',
    '-Xsasl.username=alice',
    '-Xsasl.password=se:cret',
)


class Compose(Cluster):
    def __init__(self, folder, variables, ids):
        super().__init__(folder, False, founders=ids)
        self.variables, self.hosts = variables, {n: f'127.0.0.{n + 10}' for n in ids}
        self.port = {name: self.reserve_everywhere() for name in ('inside', 'outside', 'controller', 'wal')}

    def reserve_everywhere(self):
        while True:
            with contextlib.suppress(OSError):
                port = 0
                for n, host in self.hosts.items():
                    self.held[n].append(s := socket.socket())
                    s.bind((host, port))
                    s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                    port = s.getsockname()[1]
                return port

    def command(self, node, *_):
        voters = ','.join(f'{n}@{host}:{self.port["controller"]}' for n, host in self.hosts.items())
        text = self.variables.format(
            id=node, host=self.hosts[node], voters=voters, count=len(self.hosts), folder=self.folder, **self.port
        )
        env = clean_env(
            CHRONIK_DATA_DIR=self.path(node, 'data'),
            CHRONIK_BIND_ADDR=self.hosts[node],
            CHRONIK_HTTP_PORT='0',
            CHRONIK_WAL_PORT=str(self.port['wal']),
        )
        return [CHRONIKD, 'start'], {**IMAGE, **env, **dict(line.split('=', 1) for line in text.splitlines() if line)}

    def addresses(self, listener):
        return {n: f'{host}:{self.port[listener]}' for n, host in self.hosts.items()}


def kcat(address, *words, given=''):
    return subprocess.run(
        ['kcat', '-b', address, *words], input=given, capture_output=True, text=True, timeout=PATIENCE_S, check=True
    ).stdout


def check_listener(compose, listener, login):
    """Every node names all nodes by this listener's addresses, and every partition takes a record."""
    addresses = compose.addresses(listener)
    for address in addresses.values():
        until(
            lambda a=address: {b['id']: b['name'] for b in json.loads(kcat(a, '-LJ', *login))['brokers']} == addresses,
            f'{address} names other nodes',
        )
    for partition in range(3):
        kcat(
            address,
            '-P',
            '-t',
            't',
            '-p',
            str(partition),
            '-Xenable.idempotence=true',
            *login,
            given=f'{listener}-{partition}\n',
        )
    (topic,) = json.loads(kcat(address, '-LJ', '-t', 't', *login))['topics']
    assert [len(p['replicas']) for p in topic['partitions']] == [len(addresses)] * 3, topic
    if login:
        with contextlib.closing(raw.Connection(address)) as c, contextlib.suppress(ConnectionError, EOFError):
            raise AssertionError(f'served without a login: {c.metadata()}')


def check(d, variables, ids, **logins):
    """logins: kcat's options for each listener. A group reads the records after a restart, which the first of three nodes misses."""
    if not shutil.which('kcat'):
        pytest.skip('kcat is missing')
    with contextlib.closing(Compose(d, variables, ids)) as compose:
        compose.start_all()
        for listener, login in logins.items():
            check_listener(compose, listener, login)
        compose.kill(*ids)
        compose.founders = ids[-2:]
        compose.start_all()
        written = sorted(f'{name}-{partition}' for name in logins for partition in range(3))
        read = kcat(
            compose.addresses(listener)[ids[-1]],
            '-G',
            'g',
            '-Xauto.offset.reset=earliest',
            '-c',
            str(len(written)),
            *login,
            't',
        )
        assert sorted(read.split()) == written, read


def test_apache_one(d):
    check(d, APACHE, (1,), inside=(), outside=())


def test_apache_three(d):
    check(d, APACHE, (1, 2, 3), inside=(), outside=())


def test_apache_three_with_users(d):
    check(d, APACHE_WITH_USERS, (1, 2, 3), inside=(), outside=LOGIN)


def test_confluent_one(d):
    check(d, CONFLUENT, (1,), outside=(), inside=())


def test_confluent_one_with_zookeeper(d):
    check(d, CONFLUENT_WITH_ZOOKEEPER, (1,), inside=(), outside=())


def test_confluent_three(d):
    check(d, CONFLUENT, (1, 2, 3), outside=(), inside=())


def test_bitnami_one(d):
    check(d, BITNAMI, (0,), inside=())


def test_bitnami_one_with_users(d):
    check(d, BITNAMI_WITH_USERS, (0,), inside=LOGIN)


def test_bitnami_three(d):
    check(d, BITNAMI, (2, 1, 0), inside=())
