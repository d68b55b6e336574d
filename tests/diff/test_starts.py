"""Chronik accepts each setting that Kafka's own check accepts, unless refusals.txt has the reason why not."""

import os
import re
import subprocess

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
from lib import CACHE, RUN_KAFKA, clean_env, run

BASE = {
    'process.roles': 'broker,controller',
    'node.id': '1',
    'controller.quorum.voters': '1@localhost:9093',
    'controller.listener.names': 'CONTROLLER',
    'listeners': 'PLAINTEXT://:9092,CONTROLLER://:9093',
}
SECURE = {
    'listeners': 'PLAINTEXT://:9092,SASL_SSL://:9094,CONTROLLER://:9093',
    'ssl.keystore.location': 'key.pem',
    'listener.name.sasl_ssl.ssl.client.auth': 'required',
}
NINE = [f'L{n}' for n in range(9)]

# Values that no type suggests, and options that belong together. Kafka must accept each.
MORE = [
    'log.cleanup.policy=compact, delete',
    'log.cleanup.policy=delete,delete',
    'super.users=admin',
    'num.partitions=+3',
    'authorizer.class.name=kafka.security.auth.SimpleAclAuthorizer',
    'max.connections.per.ip.overrides=localhost:5',
    'max.connections.per.ip=5\tmax.connections.per.ip.overrides=localhost:50',
    'default.replication.factor=3\tmin.insync.replicas=2',
    'replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector',
    'advertised.listeners=PLAINTEXT://:9092',
    'advertised.listeners=PLAINTEXT://my_host:9092',
    'advertised.listeners=PLAINTEXT://[::1]:9092',
    'advertised.listeners=PLAINTEXT://localhost:0',
    'listeners=plaintext://:9092, CONTROLLER://:9093',
    'listeners=PLAINTEXT://:6092,CONTROLLER://:9093',
    'listeners=PLAINTEXT://[::]:9092,CONTROLLER://:9093\tadvertised.listeners=PLAINTEXT://a:1',
    'controller.quorum.voters=1@a:9093,2@b:9093',
    'controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093',
    'controller.quorum.voters=1@a:9093,2@a:9193,3@a:9293',
    'process.roles=controller\tlisteners=CONTROLLER://:9093',
    'process.roles=broker\tnode.id=2\tlisteners=PLAINTEXT://:9092',
    'listeners=CONTROLLER://:9093,'
    + ','.join(f'{name}://:1000{name[1]}' for name in NINE)
    + '\tinter.broker.listener.name=L0'
    '\tlistener.security.protocol.map=' + ','.join(f'{name}:PLAINTEXT' for name in ('CONTROLLER', *NINE)),
    *(
        f'group.{kind}.{setting}'
        for kind in ('consumer', 'share', 'streams')
        for setting in (
            f'min.session.timeout.ms=6000\tgroup.{kind}.session.timeout.ms=6000',
            f'min.heartbeat.interval.ms=1\tgroup.{kind}.heartbeat.interval.ms=1',
            f'max.session.timeout.ms=2147483647\tgroup.{kind}.session.timeout.ms=2147483647',
        )
    ),
    'group.share.min.record.lock.duration.ms=1000\tgroup.share.record.lock.duration.ms=1000',
    'group.share.max.record.lock.duration.ms=3600000\tgroup.share.record.lock.duration.ms=3600000',
    'group.share.max.partition.max.record.locks=10000\tgroup.share.partition.max.record.locks=10000',
]


def accepted_by_kafka():
    if subprocess.run(
        [RUN_KAFKA, '--fetch-only'], stdout=subprocess.DEVNULL, env=clean_env(KAFKA_VERSION='4.4.0'), check=False
    ).returncode:
        pytest.skip('Java, Maven or the jars of Apache Kafka are missing', allow_module_level=True)
    base = '\t'.join(map('='.join, BASE.items()))
    return subprocess.run(
        [
            'java',
            '-XX:TieredStopAtLevel=1',
            '-XX:+UseSerialGC',
            '-Dlog4j2.level=OFF',
            '-cp',
            f'{CACHE}/kafka/4.4.0/*',
            f'{HERE}/Starts.java',
            base,
            *MORE,
        ],
        stdout=subprocess.PIPE,
        text=True,
        check=True,
    ).stdout.splitlines()


def as_variables(d, options):
    variables = {
        'KAFKA_' + key.replace('_', '__').replace('-', '___').replace('.', '_').upper(): value
        for key, value in options.items()
    }
    return run('config', '-d', f'{d}/data', env=clean_env(CHRONIK_KAFKA_ENVIRONMENT='true', **variables))


def as_file(d, options):
    with open(f'{d}/server.properties', 'w') as f:
        f.write('\n'.join(map('='.join, options.items())))
    return run('config', '-d', f'{d}/data', '-c', f'{d}/server.properties')


def trials(d, setting, ours):
    """Chronik's checks of one setting. Options for logins and TLS count only with such a listener."""
    options = dict(pair.split('=', 1) for pair in setting.split('\t'))
    key, value = next(iter(options.items()))
    if re.match(r'(ssl|sasl|security|principal)\.', key):
        if not key.startswith('ssl.keystore.'):  # the tests of TLS have real keystores
            yield as_file(d, {**BASE, **SECURE, **options})
    elif key not in ours and re.fullmatch(r'-?\d+', value) and value not in ('-1', '1'):
        return  # the option is left out, so a few numbers will do
    yield (as_variables if value else as_file)(d, {**BASE, **options})


def test_it_starts_wherever_kafka_starts(d):
    with open(f'{HERE}/refusals.txt') as f:
        rows = [tuple(line.split(' | ')[:2]) for line in f if line.strip() and not line.startswith('#')]
    settings, needed, wrong = accepted_by_kafka(), set(), []
    assert len(settings) > 3000 and set(MORE) <= set(settings), set(MORE) - set(settings)
    ours = {line.split('\t')[0] for line in run('config').stdout.splitlines()}
    for setting in settings:
        for r in trials(d, setting, ours):
            known = {row for row in rows if r.returncode == 2 and re.fullmatch(row[0], setting) and row[1] in r.stderr}
            needed |= known
            if r.returncode and not known:
                wrong.append(f'{setting[:100]}: {r.stderr.strip()}')
    wrong += [f'refusals.txt: not needed any more: {row[0]}' for row in rows if row not in needed]
    assert not wrong, '\n'.join(wrong)
