"""Apache Kafka for the tests of links: one broker or three, which a test can kill, optionally with logins, TLS and ACLs.

    kafkas.need()
    with Kafka(d, '3.9', nodes=3, secure=True) as kafka:
        kafka.create('t', 4, {'cleanup.policy': 'compact'})
        kafka.allow('link', 'READ', 'topic', 't')
        properties = kafka.login('SCRAM-SHA-256')
        kafka.kill(kafka.leader('t'))

The test's own clients use `address`, where they need no login and have all rights."""

import base64
import concurrent.futures
import contextlib
import hashlib
import os
import subprocess
import time

from lib import PATIENCE_S, RUN_KAFKA, Daemon, clean_env, raw, reserve, security, tokens, until
from lib.messages import call
from lib.runner import skip
from lib.waiting import check_code

VERSIONS = {'3.9': '3.9.1', '4.4': '4.4.0'}
USERS = ('link', 'other')  # both have security.PASSWORD, and no rights at first
LOGINS = ('PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER', 'certificate')
QUICK_JVM = '-Xms64m -Xmx384m -XX:TieredStopAtLevel=1 -XX:-UseG1GC -XX:+UseSerialGC -XX:-UsePerfData -Xverify:none'
SMALL = {
    'num.network.threads': 1,
    'num.io.threads': 2,
    'background.threads': 2,
    'log.index.size.max.bytes': 1 << 18,
    'log.cleaner.dedupe.buffer.size': 4 << 20,
    'log.cleaner.backoff.ms': 500,
    'log.initial.task.delay.ms': 0,
    'log.retention.check.interval.ms': 1000,
    'group.initial.rebalance.delay.ms': 0,
    'offsets.topic.num.partitions': 2,
    'transaction.state.log.num.partitions': 2,
    'share.coordinator.state.topic.num.partitions': 2,
    'initial.broker.registration.timeout.ms': 600000,
    'auto.leader.rebalance.enable': 'false',
}
TOPIC_ALREADY_EXISTS = 36


def need(*versions):
    """Fetches the jars of these versions, or of all. Without Java or Maven it ends the script as skipped."""
    for version in versions or VERSIONS:
        code = subprocess.run(
            [RUN_KAFKA, '--fetch-only'], env=clean_env(KAFKA_VERSION=VERSIONS[version]), check=False
        ).returncode
        if code == 77:
            skip(f'Java, Maven or the jars of Apache Kafka {version} are missing')
        assert code == 0


class Kafka:
    """Nodes 1 to `nodes`, each a broker and a controller. They keep their ports while they are down.

    properties: a dictionary of further options, or a function that makes one from this object and a node's id.
    jvm: Java's options; '' leaves Kafka's own, for a benchmark. brokers: node → its Daemon."""

    def __init__(self, folder, version='4.4', nodes=1, secure=False, properties=None, jvm=QUICK_JVM):
        self.cluster_id = tokens.b64(b'\x10' + os.urandom(15))
        self.folder, self.nodes = f'{folder}/kafka-{self.cluster_id}', range(1, nodes + 1)
        self.version, self.secure, self.properties, self.jvm = version, secure, properties or {}, jvm
        self.listeners = ['PLAINTEXT', *['SASL_PLAINTEXT', 'SASL_SSL', 'SSL'] * secure]
        self.stack, self.brokers = contextlib.ExitStack(), {}
        self.ports = {
            (node, name): self.stack.enter_context(reserve()).getsockname()[1]
            for node in self.nodes
            for name in (*self.listeners, 'CONTROLLER')
        }
        self.address = self.bootstrap()
        os.makedirs(self.folder)
        try:
            if secure:
                self._make_certificate()
            self.start(*self.nodes)
            if secure:
                self._add_scram_users()
        except BaseException:
            self.stack.close()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stack.close()

    def address_of(self, node, listener='PLAINTEXT'):
        return f'127.0.0.1:{self.ports[node, listener]}'

    def bootstrap(self, listener='PLAINTEXT'):
        return ','.join(self.address_of(node, listener) for node in self.nodes)

    def running(self):
        return [node for node, broker in sorted(self.brokers.items()) if broker.process.poll() is None]

    def start(self, *nodes):
        """Starts them side by side. Returns when each running broker knows the others."""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(self._start, nodes))
        until(
            lambda: all(set(self.running()) <= set(self.metadata(node)[0]) for node in self.running()),
            "Kafka's brokers do not meet",
        )

    def kill(self, node=1):
        self.brokers[node].kill()

    def connect(self, node=None):
        """A wire client, for `with`."""
        return contextlib.closing(raw.Connection(self.address_of(node or self.running()[0]), PATIENCE_S))

    def call(self, api, version, node=None, **request):
        with self.connect(node) as c:
            return call(c, api, version, **request)

    def metadata(self, node=None):
        """As raw.Connection.metadata, of all topics."""
        with self.connect(node) as c:
            return c.metadata(create=False)

    def leader(self, topic, partition=0):
        """Waits until a running broker serves the partition, and returns its id."""

        def serving():
            node = self.metadata()[1][topic][partition][0]
            with self.connect(node) as c:
                return c.end_offset(topic, partition)[0] == 0 and node

        return until(serving, f'{topic}-{partition} has no leader')

    def wait_in_sync(self):
        until(
            lambda: all(
                len(replicas) == len(in_sync)
                for node in self.running()
                for partitions in self.metadata(node)[1].values()
                for _, replicas, in_sync in partitions.values()
            ),
            "Kafka's replicas do not catch up",
        )

    def create(self, topic, partitions=1, configs=None):
        """The topic has a replica on each node. Returns when its last partition is served."""

        def created():
            with self.connect() as c:
                code = c.create_topic(
                    topic, partitions, len(self.nodes), [(k, str(v)) for k, v in (configs or {}).items()]
                )
            if code != TOPIC_ALREADY_EXISTS:
                check_code(code, 'CreateTopics')
            return True

        until(created, f'Kafka does not create {topic}')
        self.leader(topic, partitions - 1)

    def allow(self, user, operation, resource, name='kafka-cluster', prefixed=False):
        """Adds an ACL, with the words of security.OPERATIONS and RESOURCES. It takes effect a moment later."""
        acl = {
            'ResourceType': security.RESOURCES[resource],
            'ResourceName': name,
            'ResourcePatternType': 3 + prefixed,
            'Principal': f'User:{user}',
            'Host': '*',
            'Operation': security.OPERATIONS[operation],
            'PermissionType': 3,
        }
        assert self.call('CreateAcls', 1, Creations=[acl])['Results'][0]['ErrorCode'] == 0

    def login(self, kind='PLAIN', user='link', tls=True):
        """A client's properties for one of LOGINS, in librdkafka's words. The certificate is that of the user `link`."""
        protocol = 'SSL' if kind == 'certificate' else 'SASL_SSL' if tls else 'SASL_PLAINTEXT'
        found = {'bootstrap.servers': self.bootstrap(protocol), 'security.protocol': protocol}
        if tls:
            found['ssl.ca.location'] = f'{self.folder}/cert.pem'
        if kind == 'certificate':
            return {
                **found,
                'ssl.certificate.location': f'{self.folder}/cert.pem',
                'ssl.key.location': f'{self.folder}/key.pem',
            }
        if kind == 'OAUTHBEARER':
            return {
                **found,
                'sasl.mechanism': kind,
                'sasl.oauthbearer.token.endpoint.url': f'file://{self.token_file(user)}',
            }
        return {**found, 'sasl.mechanism': kind, 'sasl.username': user, 'sasl.password': security.PASSWORD}

    def token_file(self, user):
        """Writes an unsigned token, which Kafka's default validator accepts. Returns the file's path."""
        path, now = f'{self.folder}/{user}.token', int(time.time())
        with open(path, 'w') as f:
            f.write(
                tokens.b64({'alg': 'none'}) + '.' + tokens.b64({'sub': user, 'iat': now - 60, 'exp': now + 86400}) + '.'
            )
        return path

    def _start(self, node):
        if node in self.brokers:
            self.brokers[node].start()
            return
        config = '\n'.join(f'{name}={value}' for name, value in self._options(node).items())
        env = clean_env(
            KAFKA_VERSION=VERSIONS[self.version],
            KAFKA_CLUSTER_ID=self.cluster_id,
            KAFKA_CONFIG=config,
            _JAVA_OPTIONS=self.jvm,
        )
        self.brokers[node] = self.stack.enter_context(
            Daemon(
                self.folder,
                command=[RUN_KAFKA, '--data-dir', f'{self.folder}/{node}'],
                env=env,
                port=self.ports[node, 'PLAINTEXT'],
                wait=600,
            )
        )

    def _options(self, node):
        def listeners(*more):
            return ','.join(f'{name}://{self.address_of(node, name)}' for name in (*self.listeners, *more))

        replicated = ('default', 'offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic')
        majority = len(self.nodes) // 2 + 1
        return {
            **(SMALL if self.jvm else {}),
            'node.id': node,
            'listeners': listeners('CONTROLLER'),
            'advertised.listeners': listeners(),
            'controller.quorum.voters': ','.join(f'{n}@{self.address_of(n, "CONTROLLER")}' for n in self.nodes),
            'listener.security.protocol.map': ','.join(
                ['CONTROLLER:PLAINTEXT', *(f'{name}:{name}' for name in self.listeners)]
            ),
            **{f'{name}.replication.factor': len(self.nodes) for name in replicated},
            'min.insync.replicas': majority,
            'transaction.state.log.min.isr': majority,
            **(self._security_options() if self.secure else {}),
            **(self.properties(self, node) if callable(self.properties) else self.properties),
        }

    def _security_options(self):
        modules = {
            'plain': 'plain.PlainLoginModule required '
            + ' '.join(f'user_{user}="{security.PASSWORD}"' for user in USERS),
            'scram-sha-256': 'scram.ScramLoginModule required',
            'scram-sha-512': 'scram.ScramLoginModule required',
            'oauthbearer': 'oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="broker"',
        }
        return {
            'authorizer.class.name': security.AUTHORIZER,
            'super.users': 'User:ANONYMOUS',
            'sasl.enabled.mechanisms': ','.join(modules).upper(),
            'ssl.keystore.type': 'PEM',
            'ssl.keystore.location': f'{self.folder}/both.pem',
            'ssl.truststore.type': 'PEM',
            'ssl.truststore.location': f'{self.folder}/cert.pem',
            'listener.name.ssl.ssl.client.auth': 'required',
            'ssl.principal.mapping.rules': 'RULE:^CN=localhost$/link/',
            **{
                f'listener.name.{listener}.{mechanism}.sasl.jaas.config': f'org.apache.kafka.common.security.{module};'
                for listener in ('sasl_plaintext', 'sasl_ssl')
                for mechanism, module in modules.items()
            },
        }

    def _make_certificate(self):
        security.certificate(self.folder)
        with (
            open(f'{self.folder}/both.pem', 'w') as both,
            open(f'{self.folder}/key.pem') as key,
            open(f'{self.folder}/cert.pem') as cert,
        ):
            both.write(key.read() + cert.read())

    def _add_scram_users(self):
        salt = base64.b64encode(os.urandom(12))
        for mechanism, digest in enumerate(('sha256', 'sha512'), 1):
            salted = hashlib.pbkdf2_hmac(digest, security.PASSWORD.encode(), salt, 4096)
            users = [
                {'Name': user, 'Mechanism': mechanism, 'Iterations': 4096, 'Salt': salt, 'SaltedPassword': salted}
                for user in USERS
            ]
            assert not any(
                result['ErrorCode'] for result in self.call('AlterUserScramCredentials', 0, Upsertions=users)['Results']
            )
