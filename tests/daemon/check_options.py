"""Options mean the same by every way, and `chronikd config` shows them. tests/diff/test_verdicts.py compares all of them with Kafka."""

import os
import pathlib

from lib import Daemon, clean_env, links, raw, run, security, until
from lib.ctl import ctl
from lib.options import BROKER, INVALID_REQUEST, TOPIC, alter, config_in_image, printed, values
from lib.properties import brokers


def test_a_change_gets_kafkas_verdict_and_form(d):
    with Daemon(d) as b:
        c = raw.Connection(b.kafka)
        for broker in '', '1':
            for key in 'log.retention.ms', 'max.connections.per.ip':
                code, message = alter(c, BROKER, broker, {key: '0'})
                assert code == INVALID_REQUEST and key in message, message
            assert alter(c, BROKER, broker, {'log.cleaner.dedupe.buffer.size': '1048576'})[0] == 0
        assert alter(c, BROKER, '', {'log.retention.ms': '-1'})[0] == 0
        assert ctl(b.kafka, 'config', 'get', '--broker', 'all', 'undo.ms') == '86400000\n'

        assert c.create_topic('t', replication=-1, configs=[('cleanup.policy', 'compact, delete')]) == 0
        assert alter(c, TOPIC, 't', {'preallocate': 'TRUE', 'retention.ms': ' +00 '})[0] == 0
        wanted = {'cleanup.policy': 'compact,delete', 'preallocate': 'true', 'retention.ms': '0'}
        until(lambda: wanted.items() <= values(c, TOPIC, 't').items())


def test_a_harmless_change_is_logged(d):
    with links.other_side(d) as b:
        assert alter(raw.Connection(b.kafka), BROKER, '', {'log.cleaner.dedupe.buffer.size': '0'})[0] == 0
        assert b.says('Kafka refuses this, since log.cleaner.dedupe.buffer.size')


def test_a_start_warns_and_gives_topics_their_defaults(d):
    variables = {
        'KAFKA_LOG_RETENTION_HOURS': '0',
        'KAFKA_LOG_CLEANER_MIN_CLEANABLE_RATIO': '0.9',
        'KAFKA_COMPRESSION_GZIP_LEVEL': '2',
        'KAFKA_COMPRESSION_LZ4_LEVEL': 'high',
    }
    with Daemon(d, env=clean_env(CHRONIK_KAFKA_ENVIRONMENT='true', **variables)) as b:
        assert b.says('KAFKA_LOG_RETENTION_HOURS: Kafka refuses this') and b.says("'high' counts as unset")
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', replication=-1) == 0
        wanted = {'min.cleanable.dirty.ratio': '0.9', 'compression.gzip.level': '2', 'compression.lz4.level': '9'}
        until(lambda: wanted.items() <= values(c, TOPIC, 't').items())
        assert alter(c, BROKER, '', {'message.max.bytes': '5000'})[0] == 0


def test_a_file_means_the_same_in_the_image(d):
    path = pathlib.Path(d, 'server.properties')
    lines = [
        f'authorizer.class.name={security.AUTHORIZER}',
        'log.cleanup.policy=',
        'num.\\',
        '  partitions : 3',
        r'super\u002eusers=User\:a\\b\tü',
        'listeners=PLAINTEXT\\://127.0.0.1\\:1234',
        'a$b=1',
    ]
    for encoding in 'utf-8-sig', 'utf-16', 'latin-1':
        path.write_bytes('\r'.join(lines).encode(encoding))
        result = config_in_image(d, path)
        image, direct = printed(result), printed(run('config', '-d', d, '-c', path))
        assert {key for key in direct if image[key][0] != direct[key][0]} == {'config', 'kafka.environment'}
        assert image['log.cleanup.policy'] == ('', 'server.properties:2: log.cleanup.policy')
        assert image['authorizer.class.name'][0] == security.AUTHORIZER
        assert 'server.properties:7: the property is left out' in result.stderr and 'KAFKA_' not in result.stderr

    result = config_in_image(d, path, 'num.partitions=', 'log.retention.hours=5')
    assert result.returncode == 0 and 'num.partitions is empty' in result.stderr
    assert printed(result)['log.retention.hours'][0] == '5'
    assert 'does not exist' in config_in_image(d, 'no/server.properties').stderr


def test_config_prints_what_is_in_force(d):
    def shown(key, *flags):
        return printed(run('config', '-d', f'{d}/data', *flags))[key][0]

    assert shown('undo.ms') == '86400000' and shown('log.retention.hours') == '168' and shown('sizing') == 'machine'
    assert shown('log.retention.hours', f'--object-store-url=file://{d}/store') == '-1'
    with Daemon(f'{d}/data', '--undo-ms=0', '--node-id=7') as b:
        assert alter(raw.Connection(b.kafka), BROKER, '', {'log.retention.ms': '5000'})[0] == 0
        assert b.stop() == 0
    assert shown('undo.ms') == '0' and shown('undo.ms', '--undo-ms=5') == '5' and shown('node.id') == '7'
    assert shown('log.retention.ms', '--log-retention-ms=1') == '5000' and shown('log.retention.hours') == ''
    os.remove(f'{d}/data/in-force')
    assert shown('undo.ms') == ''


def test_advertised_listeners_count_without_listeners(d):
    with Daemon(d, '--advertised-listeners=PLAINTEXT://proxy.invalid:1234') as b:
        assert 'proxy.invalid:1234' in str(brokers(b.kafka))
    for unusable in 'OTHER://proxy.invalid:1234', 'PLAINTEXT://0.0.0.0:1234':
        result = run('config', '-d', d, '--advertised-listeners', unusable)
        assert result.returncode == 0 and 'advertised.listeners is not used' in result.stderr


def test_an_option_that_another_overrides_warns(d):
    both = 'PLAINTEXT://127.0.0.1:9092,SASL_PLAINTEXT://127.0.0.1:9093'
    (file := pathlib.Path(d, 'server.properties')).write_text(f'listeners={both}\n')
    with Daemon(f'{d}/data', '-c', str(file), '--kafka-port=0') as b:
        assert b.says('server.properties:1: listeners has no effect, since --kafka-port overrides it: leave that out')

    def warnings(*flags, **variables):
        result = run('config', '-d', d, *flags, env=clean_env(**variables))
        assert result.returncode == 0, result.stderr
        return [line for line in result.stderr.splitlines() if 'has no effect' in line]

    for loser, winner, *more in (
        ('--kafka-port=9094', f'--listeners={both}', '--sasl-users=a:b'),
        ('--kafka-protocol=SASL_PLAINTEXT', '--listeners=PLAINTEXT://:9092'),
        ('--log-retention-hours=1', '--log-retention-ms=5'),
        ('--log-retention-minutes=1', '--log-retention-ms=5'),
        ('--log-roll-hours=1', '--log-roll-ms=5'),
        ('--s3-prefix=a', '--object-store-url=s3://bucket/b', '--recover-from=s3://bucket/c'),
        ('--local-storage-path=/srv', '--object-store-backend=s3'),
        ('--cluster-peers=a,b,c', '--cluster-enabled=false'),
        ('--azure-sas-token=secret', '--azure-storage-key=secret'),
    ):
        (line,) = warnings(loser, winner, *more)
        assert f'{loser.split("=")[0]} has no effect, since {winner.split("=")[0]} overrides it: ' in line

    assert not warnings('-c', str(file), '--sasl-users=a:b')
    assert not warnings('--kafka-port=9092', '--listeners=PLAINTEXT://:9092')
    assert not warnings('--object-store-url=s3://bucket/b', S3_BUCKET='of-another-program')
    file.write_text('listeners=PLAINTEXT://127.0.0.1:9092\n')
    assert not warnings('-c', str(file), '--kafka-port=9094')


def test_search_and_sql_point_to_the_tool_that_takes_brokers(d):
    assert 'chronik-ctl takes it' in run('search', 'word', '-b', 'broker.invalid', cwd=d).stderr


def test_the_last_password_of_a_jaas_line_counts(d):
    line = (
        f'org.apache.kafka.common.security.plain.PlainLoginModule required user_a="old" user_a="{security.PASSWORD}";'
    )
    with Daemon(d, '--plain-sasl-jaas-config', line) as b:
        assert security.connect(b.kafka, 'a').create_topic('t') == 0
