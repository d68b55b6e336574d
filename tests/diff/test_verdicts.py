"""Ordinary and extreme values of every option get Kafka's verdict and Kafka's value: in a file, in the image, as a variable, and at run time.

A start may go on with a warning where Kafka stops. refusals.txt and verdicts.txt have the reason for each other difference."""

import os
import re
import subprocess

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
from lib import CACHE, RUN_KAFKA, Daemon, clean_env, raw, run, until
from lib.options import BROKER, GROUP, TOPIC, alter, config_in_image, printed, rows, values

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


NUMBERS = [
    *map(str, (-(2**63), -3, -2, -1, 0, 1, 2, 10, 1000, 100000, 2**20, 2**31 - 1, 2**31, 2**63 - 1)),
    ' 5000000 ',
    '+05',
    '0x10',
    '1.5',
    '',
]
BOOLEAN, STRING, INT, SHORT, LONG, DOUBLE, LIST = range(1, 8)
VALUES = {
    BOOLEAN: ['false', 'TRUE', ' true ', '1', ''],
    STRING: ['word', '', 'gzip', 'GZIP', ' LogAppendTime ', 'earliest', 'read_committed'],
    INT: NUMBERS,
    SHORT: NUMBERS,
    LONG: NUMBERS,
    DOUBLE: ['0', '1', ' .50 ', '-1', '1e9', 'NaN', 'Infinity', '0x1', ''],
    LIST: ['', ' ', 'word', 'compact, delete', 'delete,delete', 'delete,', '*', '0:1, 1:1'],
}


def table(name):
    with open(f'{HERE}/{name}') as f:
        return [tuple(line.split(' | ')[:2]) for line in f if line.strip() and not line.startswith('#')]


class Differences:
    """Holds the differences of some kinds against verdicts.txt, both ways."""

    def __init__(self, *kinds):
        self.rows = {row for row in table('verdicts.txt') if row[0] in kinds}
        self.needed, self.wrong = set(), []

    def add(self, kind, setting, detail):
        known = {row for row in self.rows if row[0] == kind and re.fullmatch(row[1], setting)}
        self.needed |= known
        if not known:
            self.wrong.append(f'{kind} | {setting[:100]} | {detail[:200]}')

    def check(self):
        wrong = self.wrong + [f'not needed any more: {row}' for row in self.rows - self.needed]
        assert not wrong, '\n'.join(wrong)


@pytest.fixture(autouse=True)
def jars():
    if subprocess.run(
        [RUN_KAFKA, '--fetch-only'], stdout=subprocess.DEVNULL, env=clean_env(KAFKA_VERSION='4.4.0'), check=False
    ).returncode:
        pytest.skip('Java, Maven or the jars of Apache Kafka are missing')


def verdicts_of_kafka():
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


def variable_of(key):
    return 'KAFKA_' + key.replace('_', '__').replace('-', '___').replace('.', '_').upper()


def written(d, options):
    with open(f'{d}/server.properties', 'w') as f:
        f.write('\n'.join(map('='.join, options.items())))
    return f.name


def as_variables(d, options):
    variables = {variable_of(key): value for key, value in options.items()}
    return run('config', '-d', f'{d}/data', env=clean_env(CHRONIK_KAFKA_ENVIRONMENT='true', **variables))


def as_file(d, options):
    return run('config', '-d', f'{d}/data', '-c', os.path.basename(written(d, options)), cwd=d)


def as_secure_file(d, options):
    return as_file(d, {**options, **SECURE})


def in_image(d, options):
    return config_in_image(f'{d}/data', written(d, options))


def ways_of(key, value, accepted, ours):
    """Options for logins and TLS count only with such a listener. An empty variable is unset."""
    secure = re.match(r'(ssl|sasl|security|principal)\.', key)
    if secure and accepted and not key.startswith('ssl.keystore.'):  # the tests of TLS have real keystores
        yield as_secure_file
    if key in ours:
        yield from (as_file, in_image, as_variables) if value else (as_file, in_image)
    elif accepted and (secure or not re.fullmatch(r'-?\d+', value) or value in ('-1', '1')):
        yield as_variables if value else as_file  # the option is left out, so a few numbers will do


def same(ours, kafkas):
    if re.fullmatch(r'-?\d+\.\d+(E\d+)?', kafkas):
        return ours != '' and float(ours) == float(kafkas)
    return ours.lower() == kafkas.lower() or (kafkas == '[hidden]' and ours in ('', '(hidden)'))


def test_at_the_start(d):
    refusals, found = table('refusals.txt'), Differences('no warning', 'another value')
    found.rows |= set(refusals)
    verdicts = [line.split('|', 2) for line in verdicts_of_kafka()]
    accepted = {setting for setting, verdict, _ in verdicts if verdict == 'accepted'}
    assert len(accepted) > 3000 and len(verdicts) > len(accepted) + 1000 and set(MORE) <= accepted, set(MORE) - accepted
    ours = printed(run('config', '-d', f'{d}/data'))

    for setting, _, kafkas in verdicts:
        options = dict(pair.split('=', 1) for pair in setting.split('\t'))
        key, value = next(iter(options.items()))
        for way in ways_of(key, value, setting in accepted, ours):
            r = way(d, {**BASE, **options})
            warns = key in r.stderr or variable_of(key) in r.stderr
            assert r.returncode in (0, 2), (setting, r.stderr)
            if setting not in accepted:
                if r.returncode == 0 and not warns:
                    found.add('no warning', setting, f'{way.__name__}: {kafkas}')
            elif r.returncode:
                known = {row for row in refusals if re.fullmatch(row[0], setting) and row[1] in r.stderr}
                found.needed |= known
                if not known:
                    found.add('stops', setting, f'{way.__name__}: {r.stderr}')
            elif key in ours and not warns and not same(printed(r)[key][0], kafkas):
                found.add('another value', setting, f'{way.__name__}: {printed(r)[key]}, in Kafka {kafkas}')
    found.check()


def in_force_on_topic(c, kind, name, key, value):
    """The options of topic t while the value is set. Kafka's broker learns of a change after the response."""

    def is_set():
        synonyms = (s for row in rows(c, TOPIC, 't').values() for s in row['Synonyms'])
        return any(s['Name'] == key.encode() and s['Source'] == (1 if kind == TOPIC else 2) for s in synonyms)

    assert alter(c, kind, name, {key: value})[0] == 0
    until(is_set, f'{key}={value} does not arrive')
    seen = values(c, TOPIC, 't')
    assert alter(c, kind, name, {key: None})[0] == 0
    until(lambda: not is_set(), f'{key} stays')
    return seen


def compare_changes(kafka, chronik, at_start):
    found = Differences('accepted', 'refused', 'described')
    for c in kafka, chronik:
        assert c.create_topic('t') == 0
        until(lambda c=c: rows(c, TOPIC, 't'))
    of_topics = rows(kafka, TOPIC, 't')
    defaults = {row['Synonyms'][0]['Name'].decode(): key for key, row in of_topics.items() if row['Synonyms']}
    assert set(of_topics) <= set(rows(chronik, TOPIC, 't')) and set(defaults) <= set(at_start)
    assert {key for key, row in rows(chronik, TOPIC, 't').items() if not row['ReadOnly']} == set(of_topics)

    compared = 0
    for kind, name in (TOPIC, 't'), (BROKER, '1'), (BROKER, ''), (GROUP, 'g'):
        known = rows(chronik, kind, name or '1')
        for key, row in rows(kafka, kind, name or '1').items():
            shown_as = {'t': key, '1': defaults.get(key)}.get(name)
            for value in VALUES.get(row['ConfigType'], ()) if key in known and not row['ReadOnly'] else ():
                theirs, ours = (alter(c, kind, name, {key: value}, validate_only=True) for c in (kafka, chronik))
                compared += 1
                if theirs[0] != ours[0]:
                    found.add(
                        'refused' if ours[0] else 'accepted', f'{key}={value}', f'{name}: {ours}, in Kafka {theirs}'
                    )
                elif ours[0] == 0 and shown_as:
                    theirs, ours = (in_force_on_topic(c, kind, name, key, value)[shown_as] for c in (kafka, chronik))
                    if theirs != ours:
                        found.add('described', f'{key}={value}', f'{ours!r}, in Kafka {theirs!r}')
    assert compared > 2000
    found.check()


def test_at_run_time(d):
    with Daemon.apache_kafka(f'{d}/kafka') as kafka, Daemon(f'{d}/data') as chronik:
        compare_changes(raw.Connection(kafka.kafka), raw.Connection(chronik.kafka), printed(run('config', '-d', d)))
