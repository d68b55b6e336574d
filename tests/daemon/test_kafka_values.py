"""What the broker does with odd values of Kafka's variables, and with the variables of older images. tests/diff/test_verdicts.py has their range."""

import contextlib
import struct

from lib import Cluster, Daemon, clean_env, options, properties, raw, run, until

NOT_ENOUGH_REPLICAS, INVALID_REPLICATION_FACTOR, CORRUPT_MESSAGE, INVALID_RECORD = 19, 38, 2, 87


def image(**variables):
    return {
        **{k: v for k, v in clean_env().items() if not k.startswith('KAFKA_')},
        'CHRONIK_KAFKA_ENVIRONMENT': 'true',
        **variables,
    }


@contextlib.contextmanager
def broker(d, *flags, **variables):
    with Daemon(d, *flags, env=image(**variables)) as b, contextlib.closing(raw.Connection(b.kafka)) as c:
        yield b, c


def shown(d, *flags, **variables):
    r = run('config', '-d', d, *flags, env=image(**variables))
    assert r.returncode == 0, r.stderr
    return dict(line.split('\t')[:2] for line in r.stdout.splitlines())


def serves(c, topic='t', **layout):
    assert (
        c.create_topic(topic, **layout) == 0
        and c.produce(topic, raw.batch([b'x'])) == (0, 0)
        and c.read_all(topic) == [b'x']
    )
    c.commit('g', topic, 1)


def test_one_node_with_the_replication_of_a_cluster(d):
    with broker(d, KAFKA_DEFAULT_REPLICATION_FACTOR='3', KAFKA_MIN_INSYNC_REPLICAS='2') as (b, c):
        assert b.says('default.replication.factor is 3') and b.says('min.insync.replicas is 2')
        assert c.create_topic('default', replication=-1) == INVALID_REPLICATION_FACTOR
        serves(c)


def test_a_topics_own_minimum_holds_otherwise(d):
    with broker(d) as (_, c):
        assert c.create_topic('t', configs=[('min.insync.replicas', '2')]) == 0
        assert c.produce('t', raw.batch([b'x']))[0] == NOT_ENOUGH_REPLICAS


def test_messages_larger_than_requests(d):
    with broker(d, KAFKA_MESSAGE_MAX_BYTES='200000000', KAFKA_SOCKET_REQUEST_MAX_BYTES='3000000') as (b, c):
        assert b.says('is larger than socket.request.max.bytes')
        assert c.create_topic('t') == 0 and c.produce('t', raw.batch([bytes(1_100_000)])) == (0, 0)
        c.socket.sendall(struct.pack('>ihh', 3_000_001, raw.PRODUCE, 3))
        with contextlib.suppress(ConnectionResetError):
            assert c.socket.recv(1) == b''


def test_values_outside_our_ranges(d):
    most = str(2**63 - 1)
    given = {
        'CONNECTIONS_MAX_IDLE_MS': ('-1', '0'),
        'LOG_RETENTION_MS': ('-2', '-1'),
        'OFFSET_METADATA_MAX_BYTES': ('1048576', '32767'),
        'LOG_CLEANER_BACKOFF_MS': (most, most[:-6]),
        'LOG_RETENTION_CHECK_INTERVAL_MS': (most, most[:-6]),
        'OFFSETS_TOPIC_SEGMENT_BYTES': ('1', '14'),
        'DEFAULT_REPLICATION_FACTOR': ('-1', '1'),
        'REPLICA_SELECTOR_CLASS': ('a.B', 'none'),
    }
    variables = {f'KAFKA_{name}': value for name, (value, _) in given.items()}
    got = shown(d, **variables)
    assert all(got[name.lower().replace('_', '.')] == fitted for name, (_, fitted) in given.items()), got
    with broker(d, KAFKA_UNCLEAN_LEADER_ELECTION_ENABLE='true', **variables) as (b, c):
        assert all(b.says(f"{name}: '{value}' counts as") for name, value in variables.items()), b.logged()
        assert b.says('unclean.leader.election.enable has no effect')
        serves(c, replication=-1)
    for refused in (
        {'CHRONIK_LOG_RETENTION_MS': '-2'},
        {'KAFKA_LOG_CLEANER_DELETE_RETENTION_MS': '-1'},
        {'KAFKA_LOG_CLEANUP_POLICY': 'compact, keep'},
    ):
        assert run('config', '-d', d, env=image(**refused)).returncode == 2, refused


def test_a_list_of_policies(d):
    assert shown(d, KAFKA_LOG_CLEANUP_POLICY='delete, compact')['log.cleanup.policy'] == 'compact,delete'
    with broker(d, '--log-cleanup-policy=', KAFKA_LOG_RETENTION_MS='1', KAFKA_LOG_RETENTION_CHECK_INTERVAL_MS='10') as (
        _,
        c,
    ):
        serves(c, 'kept')
        assert c.create_topic('gone', configs=[('cleanup.policy', 'delete')]) == 0 and c.produce(
            'gone', raw.batch([b'x'])
        ) == (0, 0)
        until(lambda: c.end_offset('gone', at=-2) == c.end_offset('gone'), 'nothing expires')
        assert c.read_all('kept') == [b'x']


def test_kafka_2s_authorizer_is_enforced(d):
    with broker(d, KAFKA_AUTHORIZER_CLASS_NAME='kafka.security.auth.SimpleAclAuthorizer') as (_, c):
        assert c.create_topic('t') == 29  # TOPIC_AUTHORIZATION_FAILED


def test_topics_are_made_before_the_node_is_ready(d):
    for topics, separator in (
        ('a:3:1, b:1:1:compact,delete,wide:1:3,bad:x:1,c', ''),
        ('a:5:1;b:1:1;wide:1:3;bad:x:1', ';'),
    ):
        with broker(
            d, '--auto-create-topics-enable=false', KAFKA_CREATE_TOPICS=topics, KAFKA_CREATE_TOPICS_SEPARATOR=separator
        ) as (b, c):
            assert [c.produce('a', raw.batch([b'x']), partition=n)[0] for n in (2, 3)] == [0, 3]
            assert (
                c.produce('b', raw.batch([b'without a key']))[0] in (CORRUPT_MESSAGE, INVALID_RECORD)
                and c.produce('c', raw.batch([b'x']))[0] == 0
            )
            assert (
                "'wide:1:3' is not made" in b.logged()
                and "'bad:x:1' is not made" in b.logged()
                and b.logged().count('is not made') == 2
            )


def test_an_entry_of_create_topics_applies_wholly_or_not_at_all(d):
    topics = (
        'a:1:1:delete --config=retention.ms=-1 --config segment.ms=60000,b:1:1 --config=cleanup.policy=compact,delete,'
        'unknown:1:1:delete --config=no.such=1,flag:1:1:delete --partitions 3,last,'
        '--dashes:1:1,once:1:1 --if-not-exists,next'
    )
    with broker(d, '--auto-create-topics-enable=false', KAFKA_CREATE_TOPICS=topics) as (b, c):
        assert options.values(c, options.TOPIC, 'a').items() >= {'retention.ms': '-1', 'segment.ms': '60000'}.items()
        assert options.values(c, options.TOPIC, 'b')['cleanup.policy'] == 'compact,delete'
        assert [c.produce(topic, raw.batch([b'x']))[0] for topic in ('unknown', 'flag', '3', 'last')] == [3, 3, 3, 0]
        assert [c.produce(topic, raw.batch([b'x']))[0] for topic in ('--dashes', 'once', 'next')] == [0, 0, 0]
        assert "'flag:1:1:delete --partitions 3' is not made" in b.logged() and b.logged().count('is not made') == 2


def test_variables_that_are_meant_for_other_programs_stop_no_start(d):
    variables = {
        'KAFKA_SCHEMA_REGISTRY_URL': 'user:secret@registry:8081',
        'KAFKA_SCHEMA_REGISTRY': 'registry:8081',
        'KAFKA_LOG_LEVEL': 'NOTICE',
        'STORAGE_BACKEND': 'filesystem',
        'COMPRESSION_TYPE': 'brotli',
    }
    with broker(d, **variables) as (b, c):
        serves(c)
        assert all(name in b.logged() for name in variables) and 'secret' not in b.logged()


def test_each_node_of_a_cluster_may_name_the_topics(d):
    options = (
        '--create-topics=wide:3:3,one:1:1',
        '--default-replication-factor=1',
        '--min-insync-replicas=2',
        '--auto-create-topics-enable=false',
    )
    with contextlib.closing(Cluster(d, options=options, relayed=False)) as cluster:
        cluster.start_all()
        with contextlib.ExitStack() as stack:
            nodes = [
                stack.enter_context(contextlib.closing(raw.Connection(cluster.address_of(n)))) for n in cluster.founders
            ]
            for topic, partition in ('wide', 2), ('one', 0):
                until(
                    lambda: any(c.produce(topic, raw.batch([b'x']), partition)[0] == 0 for c in nodes),
                    f'{topic} takes no record',
                )
        assert not any('is not made' in cluster.log(n) for n in cluster.founders), cluster.log(1)


def test_the_advertised_host_of_older_images(d):
    with broker(d, KAFKA_ADVERTISED_HOST_NAME='kafka', KAFKA_ADVERTISED_PORT='19092') as (b, _):
        assert properties.brokers(b.kafka) == {1: 'kafka:19092'} and 'left out' not in b.logged()
    with broker(d, KAFKA_ADVERTISED_HOST_NAME='kafka') as (b, _):
        assert properties.brokers(b.kafka) == {1: b.kafka.replace('127.0.0.1', 'kafka')}
    assert (
        shown(d, KAFKA_ADVERTISED_HOST_NAME='a', KAFKA_ADVERTISED_LISTENERS='PLAINTEXT://b:1')['advertised.addr']
        == 'b:1'
    )
    assert shown(d, KAFKA_ADVERTISED_LISTENERS='PLAINTEXT://b:0')['advertised.addr'] == 'b'
    assert shown(d, KAFKA_ADVERTISED_HOST_NAME='0.0.0.0')['advertised.addr'] == ''


def test_listeners_are_stronger_than_the_port(d):
    with open(f'{d}/server.properties', 'w') as f:
        f.write('port=9092\nlisteners=PLAINTEXT://:19092\n')
    assert shown(f'{d}/data', '-c', f.name)['kafka.port'] == '19092'


def test_a_deployment_of_chronik_stream(d):
    replaced = {
        'SEARCH_PORT': 'http.port',
        'INDEX_PATH': 'data.dir',
        'MAX_INDEX_SIZE': 'search.index.bytes',
        'CONTROLLER_ADDR': 'cluster.peers',
        'CONTROLLER_PORT': 'raft.port',
        'METADATA_STORE': 'data.dir',
        'TIKV_PD_ENDPOINTS': 'cluster.peers',
    }
    variables = {'STORAGE_BACKEND': 'embedded', **dict.fromkeys(replaced, '4321')}
    assert shown(d, **variables) == shown(d)
    for wanted in 'true', 'false':
        with broker(d, CHRONIK_KAFKA_ENVIRONMENT=wanted, **variables) as (b, c):
            for name, option in replaced.items():
                assert any(f'{name} has no effect' in line and option in line for line in b.logged().splitlines()), (
                    b.logged()
                )
            assert 'STORAGE_BACKEND' not in b.logged()
            serves(c, wanted, configs=[('columnar.enabled', 'true')])
            assert b.says(f'topic {wanted}: columnar.enabled has no effect: SQL reads')
