"""The rules of chronik-compose(7), one by one. tests/daemon/test_compose.py runs whole examples."""

import os
import re

from lib import Daemon, clean_env, raw, run

VOTERS = '0@a:9093,1@b:9093,2@[::1]:9193'


def image(**variables):
    return {
        **{k: v for k, v in clean_env().items() if not k.startswith('KAFKA_')},
        'CHRONIK_KAFKA_ENVIRONMENT': 'true',
        **variables,
    }


def options(d, *flags, **variables):
    """The options that these variables give."""
    r = run('config', '-d', d, *flags, env=image(**variables))
    assert r.returncode == 0, r.stderr
    return {
        name: value
        for name, value, origin in (line.split('\t') for line in r.stdout.splitlines())
        if origin in variables
    }


def refused(d, *words, **variables):
    r = run('config', '-d', d, env=image(**variables))
    assert r.returncode == 2 and all(w in r.stderr for w in words), r.stderr


def warnings(d, **variables):
    with Daemon(d, env=image(**variables)) as b:
        return [
            line for line in b.logged().splitlines() if ' warn ' in line and any(name in line for name in variables)
        ]


def make_earlier(d):
    """A single node's directory, with the identity that an earlier release writes."""
    with Daemon(d), open(f'{d}/identity', 'rb') as f:
        text = b''.join(
            line
            for line in f
            if re.match(rb'(chronik-directory|node\.id|directory\.id|cluster\.id|expiring\.since|wal)=', line)
        )
    with open(f'{d}/identity', 'wb') as f:
        f.write(text + b'crc32c=%08x\n' % raw.crc32c(text))


def test_without_the_option_one_warning_names_them(d):
    given = {'KAFKA_LISTENERS': 'SSL://:1', 'KAFKA_CFG_NUM_PARTITIONS': '6', 'KAFKA_SSL_KEY_PASSWORD': 'hush'}
    (line,) = warnings(d, CHRONIK_KAFKA_ENVIRONMENT='false', KAFKA_HEAP_OPTS='-Xmx1G', **given)
    assert (
        all(name in line for name in given)
        and 'kafka.environment' in line
        and 'hush' not in line
        and 'HEAP' not in line
    ), line
    assert options(d, '--kafka-environment=false', ADMIN_PORT='3000', **given) == {}


def test_both_prefixes(d):
    assert options(d, KAFKA_NUM_PARTITIONS='"6"', KAFKA_CFG_LOG_RETENTION_HOURS='-1', KAFKA_BROKER_RACK='') == {
        'num.partitions': '6',
        'log.retention.hours': '-1',
    }
    assert options(d, KAFKA_BROKER_RACK=r'a\:\u0062') == {'broker.rack': 'a:b'}
    assert options(d, KAFKA_NODE_ID='4', KAFKA_CFG_NODE_ID='4') == {'node.id': '4'}
    refused(d, 'KAFKA_NODE_ID', 'KAFKA_CFG_NODE_ID', KAFKA_NODE_ID='4', KAFKA_CFG_NODE_ID='5')
    refused(d, "KAFKA_NUM_PARTITIONS: 'six'", KAFKA_NUM_PARTITIONS='six')


def test_chroniks_own_options_win(d):
    assert options(d, '--num-partitions=2', KAFKA_NUM_PARTITIONS='6') == {}
    assert options(d, CHRONIK_LOG_RETENTION_HOURS='-1', KAFKA_LOG_RETENTION_MS='1') == {'log.retention.hours': '-1'}
    (line,) = warnings(d, CHRONIK_NUM_PARTITIONS='2', KAFKA_NUM_PARTITIONS='6')
    assert line.endswith('KAFKA_NUM_PARTITIONS yields to CHRONIK_NUM_PARTITIONS'), line


def test_variables_for_others_are_no_options(d):
    given = {
        'KAFKA_PORT': 'tcp://127.0.0.1:9092',
        'KAFKA_SERVICE_HOST': '127.0.0.1',
        'KAFKA_PORT_9092_TCP_PORT': '9092',
        'KAFKA_JMX_HOSTNAME': 'localhost',
        'KAFKA_OPTS': '-Dx=y',
        'KAFKA_LOG4J_ROOT_LOGLEVEL': 'WARN',
        'METRICS_PORT': 'tcp://127.0.0.1:80',
    }
    assert options(d, **given) == {} and warnings(d, **given) == []


def test_jmx_and_the_clusters_id_are_named(d):
    told = '\n'.join(warnings(d, KAFKA_JMX_PORT='9101', CLUSTER_ID='AnyClusterOfTheTestsAA'))
    assert 'KAFKA_JMX_PORT has no effect: there is no JMX' in told and 'CLUSTER_ID has no effect' in told, told


def test_those_left_out_are_named(d):
    told = '\n'.join(
        warnings(
            f'{d}/data',
            KAFKA_LOG_DIRS=f'{d}/kafka',
            KAFKA_NUM_REPLICA_FETCHERS='2',
            KAFKA_CFG_ZOOKEEPER_CONNECT='zk:2181',
            KAFKA_OPTS='-Djava.security.auth.login.config=jaas.conf',
        )
    )
    for text in (
        f'records are in {d}/data',
        'left out: KAFKA_NUM_REPLICA_FETCHERS',
        'this is a single node',
        'JAAS file',
    ):
        assert text in told, told
    assert os.listdir(d) == ['data']


def test_chronik_streams_variables(d):
    given = {'ADMIN_PORT': '3000', 'METRICS_PORT': '9093', 'MAX_MESSAGE_SIZE': '10MB', 'COMPRESSION_TYPE': 'snappy'}
    assert options(d, **given) == {
        'http.port': '3000',
        'metrics.port': '9093',
        'message.max.bytes': '10000000',
        'compression.type': 'snappy',
    }
    assert options(d, STORAGE_BACKEND='s3') == options(d, OBJECT_STORE_TYPE='s3') == {'object.store.backend': 's3'}
    assert options(d, STORAGE_BACKEND='s3', OBJECT_STORE_BACKEND='local') == {'object.store.backend': 'local'}
    assert warnings(d, MAX_MESSAGE_SIZE='10MB', COMPRESSION_TYPE='none') == []


def test_guards_hold_or_stop_the_start(d):
    refused(d, 'KAFKA_CFG_PRINCIPAL_BUILDER_CLASS', 'would not hold', KAFKA_CFG_PRINCIPAL_BUILDER_CLASS='a.B')
    for name in 'SASL_PLAINTEXT', 'SASL__PLAINTEXT':
        refused(
            d,
            'would not hold',
            'and leave it out',
            KAFKA_LISTENERS='SASL_PLAINTEXT://:1',
            **{f'KAFKA_LISTENER_NAME_{name}_SCRAM___SHA___256_SASL_SERVER_CALLBACK_HANDLER_CLASS': 'a.B'},
        )
    refused(d, 'without the login', CHRONIK_SASL_USERS='a:b', KAFKA_LISTENERS='PLAINTEXT://:1')
    refused(
        d,
        'CHRONIK_KAFKA_PORT replaces',
        CHRONIK_KAFKA_PORT='3',
        KAFKA_LISTENERS='A://:1,B://:2',
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP='A:SASL_PLAINTEXT,B:SASL_PLAINTEXT',
    )
    refused(d, 'ssl.keystore.location', KAFKA_LISTENERS='PLAINTEXT://:1,SSL://:2')
    assert options(d, '--tls-cert=k.pem', KAFKA_LISTENERS='SSL://:2')['kafka.protocol'] == 'SSL'
    refused(d, 'one password for each user', KAFKA_CLIENT_USERS='a,b', KAFKA_CLIENT_PASSWORDS='c')
    mixed = {'CHRONIK_SASL_USERS': 'a:b', 'KAFKA_LISTENERS': 'PLAINTEXT://:1,SASL_PLAINTEXT://:2'}
    assert options(d, **mixed)['listeners'] == mixed['KAFKA_LISTENERS']
    make_earlier(d)
    refused(d, 'without the login', **mixed)


def test_the_start_scripts_variables(d):
    assert (
        options(d, KAFKA_ADVERTISED_LISTENERS='PLAINTEXT://a:1,SASL_PLAINTEXT://b:2')['listeners']
        == 'PLAINTEXT://:1,SASL_PLAINTEXT://:2'
    )
    tls = {
        'KAFKA_CFG_LISTENERS': 'SSL://:1',
        'KAFKA_TLS_TYPE': 'PEM',
        'KAFKA_SSL_KEYSTORE_FILENAME': 'k.pem',
        'KAFKA_SSL_TRUSTSTORE_FILENAME': 't.pem',
    }
    got = options(d, KAFKA_TLS_CLIENT_AUTH='requested', **tls)
    assert (got['ssl.keystore.location'], got['ssl.client.auth']) == ('/etc/kafka/secrets/k.pem', 'requested'), got
    assert '\nssl.client.auth\trequired\t' in run('config', '-d', d, env=image(**tls)).stdout


def test_one_password_for_the_stores_and_the_key(d):
    got = options(d, KAFKA_CERTIFICATE_PASSWORD='hush')
    assert set(got) == {'ssl.keystore.password', 'ssl.truststore.password', 'ssl.key.password'} and 'hush' not in str(
        got
    ), got
    shown = run(
        'config', '-d', d, env=image(KAFKA_CERTIFICATE_PASSWORD='hush', KAFKA_CFG_SSL_KEY_PASSWORD='own')
    ).stdout
    assert shown.count('KAFKA_CERTIFICATE_PASSWORD') == 2 and 'KAFKA_CFG_SSL_KEY_PASSWORD' in shown, shown


def test_voters_become_peers(d):
    assert options(d, KAFKA_CONTROLLER_QUORUM_VOTERS=VOTERS, KAFKA_NODE_ID='0')['cluster.peers'] == (
        '0@a:9092:9291:9093,1@b:9092:9291:9093,2@[::1]:9092:9291:9193'
    )
    assert options(d, KAFKA_INITIAL_CONTROLLERS='1@a:1:x,2@b:1:y,3@c:1:z')['cluster.peers'].endswith(',3@c:9092:9291:1')
    assert options(d, KAFKA_CONTROLLER_QUORUM_VOTERS='1@a:9093') == {}
    assert (
        options(d, '--cluster-peers=x,y,z', KAFKA_CONTROLLER_QUORUM_VOTERS=VOTERS, KAFKA_ZOOKEEPER_CONNECT='zk') == {}
    )
    for voters, text in (
        ('a:1', 'give ID@host:port'),
        ('1@a:1,2@b:1', 'three nodes at least'),
        ('1@a:1,2@a:2,3@a:3', 'CHRONIK_CLUSTER_PEERS'),
    ):
        refused(d, 'KAFKA_CONTROLLER_QUORUM_VOTERS', text, KAFKA_CONTROLLER_QUORUM_VOTERS=voters)


def test_several_brokers_never_become_single_nodes(d):
    refused(d, 'only a controller', 'remove this container', KAFKA_PROCESS_ROLES='controller')
    refused(
        d,
        'node 4 is no voter',
        KAFKA_PROCESS_ROLES='broker',
        KAFKA_NODE_ID='4',
        KAFKA_CONTROLLER_QUORUM_VOTERS='1@a:9093',
    )
    refused(d, 'CHRONIK_CLUSTER_PEERS', KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS='a:1,b:1,c:1')
    refused(d, 'CHRONIK_CLUSTER_PEERS', KAFKA_ZOOKEEPER_CONNECT='zk', KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR='3')


def test_the_replication_of_the_offsets_has_each_images_default(d):
    for several in (
        {'KAFKA_ZOOKEEPER_CONNECT': 'zk', 'KAFKA_BROKER_ID': '1'},
        {'KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS': 'a:1'},
        {'KAFKA_CFG_ZOOKEEPER_CONNECT': 'zk', 'KAFKA_BROKER_ID': '2'},
    ):
        refused(d, 'CHRONIK_CLUSTER_PEERS', 'CHRONIK_CLUSTER_ENABLED=false', **several)
        assert 'cluster.peers' not in options(d, CHRONIK_CLUSTER_ENABLED='false', **several)
        assert 'cluster.peers' not in options(d, KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR='1', **several)
    for single in (
        {'KAFKA_CFG_NODE_ID': '1'},
        {'KAFKA_CFG_BROKER_ID': '1001'},
        {'ALLOW_PLAINTEXT_LISTENER': 'yes'},
        {'KAFKA_ADVERTISED_HOST_NAME': 'a'},
    ):
        assert 'cluster.peers' not in options(d, KAFKA_ZOOKEEPER_CONNECT='zk', **single)


def test_a_broker_that_has_served_alone_goes_on(d):
    assert warnings(d) == []
    (line,) = warnings(d, KAFKA_ZOOKEEPER_CONNECT='zk')
    assert 'shares no topic with others' in line, line


def test_an_earlier_directory_keeps_its_records(d):
    harmful = {
        'KAFKA_LOG_RETENTION_MS': '1',
        'KAFKA_LOG_RETENTION_MINUTES': '1',
        'KAFKA_LOG_RETENTION_HOURS': '1',
        'KAFKA_LOG_RETENTION_BYTES': '1',
        'KAFKA_LOG_CLEANUP_POLICY': 'compact',
        'KAFKA_OFFSETS_RETENTION_MINUTES': '1',
        'KAFKA_NODE_ID': '2',
    }
    hours, minutes = warnings(f'{d}/new', **harmful)
    assert 'HOURS has no effect' in hours and 'MINUTES has no effect' in minutes
    assert len(options(f'{d}/new', **harmful)) == len(harmful)
    make_earlier(f'{d}/old')
    harmful['KAFKA_CONTROLLER_QUORUM_VOTERS'] = VOTERS
    assert options(f'{d}/old', **harmful) == {}
    for _ in range(2):
        told = ''.join(warnings(f'{d}/old', **harmful))
        assert all(f'{name} is not applied' in told for name in harmful), told
    assert len(options(f'{d}/old', KAFKA_LOG_RETENTION_HOURS='169', KAFKA_LOG_RETENTION_MS='-1')) == 2
    assert options(f'{d}/old', KAFKA_LOG_CLEANUP_POLICY='compact, delete') == {}
    assert options(f'{d}/empty', '--recover-from', f'{d}/store', KAFKA_LOG_RETENTION_MS='1') == {}
