"""The Kafka services of products, after the compose files that they publish: the settings, volumes, commands, health checks and init jobs.

Options of the JVM and its log are left out, but for one of each kind."""

import typing


class Service(typing.NamedTuple):
    address: str  # where the product's clients connect
    variables: dict
    volumes: tuple = ()  # the first holds the records
    command: tuple = ()
    health: typing.Any = None  # words, or a text for the shell
    files: dict = {}  # noqa: RUF012
    job: dict = {}  # the arguments of a second container, which must end with 0  # noqa: RUF012
    topics: dict = {}  # the records that the job writes to each topic that it makes  # noqa: RUF012
    client: str = ''  # the properties of the product's clients


def options(text, prefix='KAFKA_'):
    return {
        prefix + name.upper().replace('.', '_'): value for name, value in (word.split('=', 1) for word in text.split())
    }


def kraft(node, voter, listeners, advertised, more='', prefix='KAFKA_', sasl=''):
    """One node that is broker and controller. The first listener is the one between brokers."""
    names = [listener.split(':')[0] for listener in listeners.split(',')]
    protocols = ','.join(f'{name}:{"SASL_" * (name == sasl)}PLAINTEXT' for name in names)
    return options(
        f"""node.id={node} process.roles=broker,controller controller.quorum.voters={node}@{voter} controller.listener.names=CONTROLLER
        listeners={listeners} advertised.listeners={advertised} listener.security.protocol.map={protocols} inter.broker.listener.name={names[0]}
        {more}""",
        prefix,
    )


ONE_COPY = (
    'offsets.topic.replication.factor=1 transaction.state.log.replication.factor=1 transaction.state.log.min.isr=1'
)
NO_DELAY = 'group.initial.rebalance.delay.ms=0'
ID = {'CLUSTER_ID': 'AnyClusterOfTheTestsAA'}
LOGS = '/var/lib/kafka/data'


def with_host_port(host, inner='PLAINTEXT', more=''):
    """The layout of Confluent's examples."""
    return ID | kraft(
        1,
        f'{host}:29093',
        f'{inner}://{host}:29092,CONTROLLER://{host}:29093,PLAINTEXT_HOST://0.0.0.0:9092',
        f'{inner}://{host}:29092,PLAINTEXT_HOST://localhost:9092',
        f'{ONE_COPY} {NO_DELAY} jmx.port=9101 jmx.hostname=localhost log.dirs=/tmp/kraft-combined-logs {more}',
        sasl='SASL_PLAINTEXT',
    )


KEEP_AN_ID = f"""id={LOGS}/clusterID
if [ ! -f "$id" ]; then
    /bin/kafka-storage random-uuid >$id
    kafka-storage format --ignore-formatted -t $(cat "$id") -c /etc/kafka/kafka.properties
fi
export CLUSTER_ID=$(cat "$id")
/etc/confluent/docker/run
"""
MAKE_TOPICS = ' && '.join(
    (
        'cub kafka-ready -b kafka0:29092 1 30',
        *(
            f'kafka-topics --create --topic {topic} --partitions {count} --replication-factor 1 --if-not-exists --bootstrap-server kafka0:29092'
            for topic, count in (('users', 3), ('messages', 2))
        ),
        'kafka-console-producer --bootstrap-server kafka0:29092 -topic users </data/message.json',
    )
)
PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
JAAS = f"""KafkaServer {{
    {PLAIN} username="admin" password="one" user_admin="one" user_ann="two";
}};
KafkaClient {{ {PLAIN} user_admin="one"; }};
Client {{ org.apache.zookeeper.server.auth.DigestLoginModule required username="zoo" password="three"; }};
"""

SERVICES = {
    # With Apache's image.
    'akvorado': Service(
        'kafka:9092',
        kraft(
            1,
            'kafka:9093',
            'CLIENT://:9092,CONTROLLER://:9093',
            'CLIENT://kafka:9092',
            f"""{ONE_COPY} delete.topic.enable=true log.dirs={LOGS}
            share.coordinator.state.topic.replication.factor=1 share.coordinator.state.topic.min.isr=1""",
        ),
        (LOGS,),
        health=('/opt/kafka/bin/kafka-topics.sh', '--list', '--bootstrap-server', 'kafka:9092'),
    ),
    'jaeger': Service(
        'localhost:9092',
        ID
        | kraft(
            1,
            'kafka:9094',
            'PLAINTEXT://:9092,CONTROLLER://:9094',
            'PLAINTEXT://localhost:9092',
            f'{ONE_COPY} auto.create.topics.enable=true',
        ),
        (LOGS,),
        health='/opt/kafka/bin/kafka-topics.sh --list --bootstrap-server localhost:9092',
    ),
    'opentelemetry_demo': Service(
        'kafka:9092',
        ID
        | kraft(
            1,
            'kafka:9093',
            'PLAINTEXT://kafka:9092,CONTROLLER://kafka:9093',
            'PLAINTEXT://kafka:9092',
            f"""{NO_DELAY}
            offsets.topic.replication.factor=1 transaction.state.log.replication.factor=1 auto.create.topics.enable=true heap.opts=-Xmx400m
            metadata.log.segment.ms=15000 metadata.max.retention.ms=60000 metadata.log.max.record.bytes.between.snapshots=2800
            opts=-javaagent:/tmp/agent.jar""",
        )
        | {'OTEL_SERVICE_NAME': 'kafka', 'OTEL_EXPORTER_OTLP_ENDPOINT': 'http://localhost:4318'},
        health='nc -z kafka 9092',
    ),
    # With Confluent's image.
    'sentry': Service(
        'kafka:9092',
        ID
        | kraft(
            1001,
            '127.0.0.1:29093',
            'PLAINTEXT://0.0.0.0:29092,INTERNAL://0.0.0.0:9093,EXTERNAL://0.0.0.0:9092,CONTROLLER://0.0.0.0:29093',
            'PLAINTEXT://127.0.0.1:29092,INTERNAL://kafka:9093,EXTERNAL://kafka:9092',
            """offsets.topic.replication.factor=1
            offsets.topic.num.partitions=1 log.retention.hours=3 message.max.bytes=50000000 max.request.size=50000000 log4j.root.loglevel=WARN""",
        ),
        (LOGS, '/var/lib/kafka/log', '/etc/kafka/secrets'),
        health='nc -z localhost 9092',
    ),
    'datahub': Service(
        'broker:29092',
        kraft(
            1,
            'broker:39092',
            'BROKER://broker:29092,EXTERNAL://broker:9092,CONTROLLER://broker:39092',
            'BROKER://broker:29092,EXTERNAL://localhost:9092',
        )
        | {'KAFKA_PROCESS_ROLES': 'controller, broker'},
        (LOGS,),
        ('/bin/bash', '-c', KEEP_AN_ID),
        'kafka-broker-api-versions --bootstrap-server broker:29092 >/dev/null 2>&1',
    ),
    'openmeter': Service(
        'kafka:9092',
        ID
        | options(f"""broker.id=0 process.roles=broker,controller controller.quorum.voters=0@kafka:9093 controller.listener.names=CONTROLLER
            listeners=INTERNAL://kafka:9092,EXTERNAL://0.0.0.0:29092,CONTROLLER://kafka:9093 inter.broker.listener.name=INTERNAL
            advertised.listeners=INTERNAL://kafka:9092,EXTERNAL://localhost:29092 {ONE_COPY} {NO_DELAY} auto.create.topics.enable=false
            listener.security.protocol.map=INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT
            log.message.timestamp.after.max.ms={2**63 - 1}""")
        | {'JMX_PORT': '9997'},
        health='JMX_PORT=9998 kafka-topics --bootstrap-server kafka:9092 --list',
    ),  # as it is meant: the product's own cannot fail
    'cp_all_in_one': Service('broker:29092', with_host_port('broker')),
    'kafbat_ui': Service(
        'kafka0:29092',
        with_host_port('kafka0', more='broker.id=1'),
        job={'command': ('bash', '-c', MAKE_TOPICS), 'files': {'/data/message.json': '{"name":"Ann"}\n'}},
        topics={'users': ['{"name":"Ann"}'], 'messages': []},
    ),
    'kafbat_ui_with_logins': Service(
        'kafka:29092',
        with_host_port(
            'kafka',
            'SASL_PLAINTEXT',
            """broker.id=1 sasl.enabled.mechanisms=PLAIN sasl.mechanism.inter.broker.protocol=PLAIN
            security.protocol=SASL_PLAINTEXT super.users=User:admin,User:ann opts=-Djava.security.auth.login.config=/etc/kafka/jaas/server.conf""",
        ),
        files={'/etc/kafka/jaas/server.conf': JAAS},
        client=f'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={PLAIN} username="ann" password="two";\n',
    ),
    'conduktor': Service(
        'kafka1:19092',
        options(f"""broker.id=1 zookeeper.connect=zoo1:2181 inter.broker.listener.name=INTERNAL {ONE_COPY} jmx.port=9999
            advertised.listeners=INTERNAL://kafka1:19092,EXTERNAL://127.0.0.1:9092,DOCKER://host.docker.internal:29092
            listener.security.protocol.map=INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT,DOCKER:PLAINTEXT
            authorizer.class.name=kafka.security.authorizer.AclAuthorizer allow.everyone.if.no.acl.found=true"""),
    ),
    # With Bitnami's image.
    'thingsboard': Service(
        'kafka:9092',
        options(ONE_COPY)
        | {'ALLOW_PLAINTEXT_LISTENER': 'yes'}
        | kraft(
            0,
            'kafka:9093',
            'PLAINTEXT://:9092,CONTROLLER://:9093',
            'PLAINTEXT://:9092',
            'auto.create.topics.enable=false log.retention.ms=300000 segment.bytes=26214400',
            'KAFKA_CFG_',
        ),
        ('/bitnami',),
    ),
    # With an image of its own.
    'debezium_tutorial': Service(
        'kafka:9092',
        {'ZOOKEEPER_CONNECT': 'zookeeper:2181'}
        | options("""listeners=CLIENT://:9092,EXTERNAL://:9093 inter.broker.listener.name=CLIENT
            advertised.listeners=CLIENT://kafka:9092,EXTERNAL://localhost:9093 listener.security.protocol.map=CLIENT:PLAINTEXT,EXTERNAL:PLAINTEXT"""),
    ),
}
