"""How the Kafka modules of Testcontainers start an image: Java 1.21, Go 0.38 and Python 4.15. The mapped address is 127.0.0.2."""


def variables(clients, brokers, kraft=True, more=''):
    words = f"""LISTENERS=PLAINTEXT://0.0.0.0:{clients},BROKER://0.0.0.0:{brokers}{',CONTROLLER://0.0.0.0:9094' * kraft}
        LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT{',CONTROLLER:PLAINTEXT' * kraft} INTER_BROKER_LISTENER_NAME=BROKER
        OFFSETS_TOPIC_REPLICATION_FACTOR=1 OFFSETS_TOPIC_NUM_PARTITIONS=1 TRANSACTION_STATE_LOG_REPLICATION_FACTOR=1 TRANSACTION_STATE_LOG_MIN_ISR=1
        LOG_FLUSH_INTERVAL_MESSAGES={2**63 - 1} GROUP_INITIAL_REBALANCE_DELAY_MS=0 {more} """
    words += (
        'NODE_ID=1 PROCESS_ROLES=broker,controller CONTROLLER_LISTENER_NAMES=CONTROLLER CONTROLLER_QUORUM_VOTERS=1@localhost:9094'
        if kraft
        else 'ZOOKEEPER_CONNECT=localhost:2181'
    )
    return ' '.join(f'KAFKA_{word}' for word in words.split())


JAVA = 'export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.2:9092,BROKER://$(hostname):9093; exec /etc/%s/docker/run'
STEPS = """export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.2:9093,BROKER://$(hostname -i):9092
    cd /etc/confluent/docker; source ./bash-config; %s; ./configure; exec ./launch"""
KRAFT = STEPS % 'sed -i /ZOOKEEPER/d configure; echo kafka-storage format >>configure; echo >ensure'
RUNNING = 'Transitioning from RECOVERY to RUNNING'

# The variables, the start script, and the line that the module waits for.
MODULES = {
    'java-apache': (variables(9092, 9093), JAVA % 'kafka', RUNNING),
    'java-confluent': (variables(9092, 9093), JAVA % 'confluent', RUNNING),
    'go': (variables(9093, 9092, more='BROKER_ID=1 REST_BOOTSTRAP_SERVERS=PLAINTEXT://0.0.0.0:9093'), KRAFT, RUNNING),
    'python-kraft': (variables(9093, 9092, more='BROKER_ID=1'), KRAFT, 'Kafka Server started'),
    'python': (
        variables(9093, 9092, False, 'BROKER_ID=1'),
        STEPS % 'zookeeper-server-start',
        '[KafkaServer id=1] started',
    ),
}
