"""Each client reads all of lib/shapes.py with its defaults, and stream processors restore their state from them.

A reader takes `ADDRESS ISOLATION-LEVEL TOPIC…`, and joins the group that is named as the level. For each record it
prints the topic, the offset, the key in hex and the value's size.

A restorer takes `ADDRESS NAME…`, and has an input topic and a store for each name. An input's value is a key of that
store. The restorer prints the name, that key and the stored value."""

import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time
import urllib.request

import pytest

from lib import PATIENCE_S, ROOT, Daemon, bare, clean_env, clock, links, options, raw, shapes, until, web
from lib.modelled_topic import Topic
from lib.totals import SKIPPED

HERE = os.path.dirname(os.path.abspath(__file__))
IDLE_S = 3
IDLE_FETCHES_PER_S = 6  # most clients wait 500 ms; kafka-go waits 9 s, but with one request for each partition


def set_up(client):
    done = subprocess.run([f'{HERE}/run', '--set-up', '--install', client], capture_output=True, text=True, check=False)
    if done.returncode == SKIPPED:
        pytest.skip(done.stdout)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()[-1]


def java(class_path, *words):
    return ['java', '-Xmx512m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', class_path, *words]


def python(environment, client):
    return [f'{set_up(environment)}/bin/python', f'{HERE}/shapes/reader.py', client]


def with_package(packages, script, *words):
    return ['env', f'PYTHONPATH={bare.pypi(*packages.split())}', sys.executable, f'{HERE}/shapes/{script}', *words]


def go(d, module, *words):
    set_up('franz-go')
    compiler = shutil.which('go', path=os.environ['PATH'] + ':/usr/local/go/bin')
    bare.run(compiler, 'build', '-o', f'{d}/reader', './shapes', cwd=f'{HERE}/{module}')
    return [f'{d}/reader', *words]


READERS = {
    'java': lambda _: java(f'{set_up("java")}/*', f'{HERE}/shapes/Reader.java', 'classic'),
    'java-share': lambda _: java(f'{set_up("java")}/*', f'{HERE}/shapes/Reader.java', 'share'),
    'librdkafka': lambda _: python('confluent-python', 'librdkafka'),
    'kafka-python': lambda _: python('kafka-python', 'kafka-python'),
    'kafka-python-2': lambda _: python('kafka-python-2', 'kafka-python'),
    'aiokafka': lambda _: python('aiokafka', 'aiokafka'),
    'aiokafka-0.12': lambda _: with_package('aiokafka==0.12.0', 'reader.py', 'aiokafka'),
    'kafkajs': lambda _: ['env', f'NODE_PATH={set_up("kafkajs")}/node_modules', 'node', f'{HERE}/shapes/reader.js'],
    'franz-go': lambda d: go(d, 'franz-go'),
    'sarama': lambda d: go(d, 'go', 'sarama'),
    'sarama-fetch-10': lambda d: go(d, 'go', 'sarama-fetch-10'),
    'kafka-go': lambda d: go(d, 'go', 'kafka-go'),
}
# These deliver stored markers and aborted records, also from Apache Kafka.
IGNORE_TRANSACTIONS = 'kafka-go', 'kafka-python-2'
LEVELS = dict.fromkeys(READERS, ('read_uncommitted', 'read_committed')) | {'kafka-python-2': ('read_uncommitted',)}

# The name of a store's changelog, and the command.
RESTORERS = {
    'kafka-streams': ('app-{}-changelog', lambda: java(f'{set_up("streams")}/*', f'{HERE}/shapes/Restorer.java')),
    'quix-streams': ('changelog__app--{}--default', lambda: with_package('quixstreams==3.28.0', 'restorer.py')),
    'faust': (
        'app-{}-changelog',
        lambda: with_package('faust-streaming==0.15.3 aiokafka==0.12.0', 'faust_restorer.py'),
    ),
}


class Program(contextlib.AbstractContextManager):
    """A client that runs until the end of the `with` block."""

    def __init__(self, d, *argv):
        self.output, self.errors = pathlib.Path(d, 'output'), pathlib.Path(d, 'errors')
        with self.output.open('w') as output, self.errors.open('w') as errors:
            self.process = subprocess.Popen(argv, cwd=d, stdin=subprocess.DEVNULL, stdout=output, stderr=errors)

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        print(self.errors.read_text()[-5000:])

    def await_lines(self, expected):
        """expected: a topic → the rest of each line that begins with it. A wrong line fails at once."""

        def missing():
            assert self.process.poll() is None, 'the client has ended'
            got = {name: [] for name in expected}
            for line in self.output.read_text().split('\n')[:-1]:
                name, _, rest = line.partition(' ')
                assert name in got, line
                got[name].append(rest)

            wrong = {name: lines[:12] for name, lines in got.items() if lines != expected[name][: len(lines)]}
            assert not wrong, f'{wrong}, instead of {[expected[name] for name in wrong]}'[:5000]
            return {name: expected[name][len(lines)][:80] for name, lines in got.items() if lines != expected[name]}

        until(lambda: not missing(), lambda: f'before {missing()}', transient=())


def lines_of(topics, client, level):
    def records(t, read_committed):
        if client not in IGNORE_TRANSACTIONS:
            return t.visible(read_committed)
        return [r for batch in t.stored() for r in batch.records if t.start <= r.offset < t.limit(read_committed)]

    return {
        t.name: [f'{r.offset} {r.key.hex()} {len(r.value)}' for r in records(t, level == 'read_committed')]
        for t in topics
    }


def fetches(broker):
    with urllib.request.urlopen(web.url(broker, '/metrics'), timeout=PATIENCE_S) as response:
        counts = re.findall(rb'(?m)^chronik_requests_total\{api="(?:Share)?Fetch".* (\d+)$', response.read())
    assert counts
    return sum(map(int, counts))


def await_idling(broker):
    """After its last record, a client may still fetch markers, so one quiet period is enough."""
    rates = []
    while not rates or rates[-1] > IDLE_FETCHES_PER_S:
        assert len(rates) < 3, f'the client spins: {rates} requests a second'
        began, before = time.monotonic(), fetches(broker)
        time.sleep(IDLE_S)
        rates.append((fetches(broker) - before) / (time.monotonic() - began))
    print('requests a second:', rates)


@pytest.mark.parametrize('client, level', [(client, level) for client in READERS for level in LEVELS[client]])
def test_a_reader_gets_each_record_once_and_idles(d, client, level):
    command = READERS[client](d)
    with shapes.built(d) as aged:
        topics = aged.topics.values()
        if client == 'java-share':
            settings = {'share.auto.offset.reset': 'earliest', 'share.isolation.level': level}
            assert options.alter(raw.Connection(aged.broker.kafka), options.GROUP, level, settings)[0] == 0

        with Program(d, *command, aged.broker.kafka, level, *aged.topics) as reader:
            reader.await_lines(lines_of(topics, client, level))
            await_idling(aged.broker)
            reader.await_lines(lines_of(topics, client, level))

            for topic in topics:
                topic.write_later()
            reader.await_lines(lines_of(topics, client, level))


def test_the_same_clients_ignore_transactions_on_apache_kafka(d):
    with Daemon.apache_kafka(f'{d}/kafka', 'offsets.topic.num.partitions=1') as kafka:
        topic = Topic(kafka, 't')
        topic.create({})
        shapes.transact(topic, True, False)
        topic.check('data commit data abort')

        for client in IGNORE_TRANSACTIONS:
            level = LEVELS[client][-1]
            with Program(d, *READERS[client](d), kafka.kafka, level, 't') as reader:
                reader.await_lines(lines_of([topic], client, level))


@pytest.mark.parametrize('client', RESTORERS)
def test_state_is_restored(d, client):
    pattern, command = RESTORERS[client]
    with shapes.built(d, pattern=pattern, headers=[(b'__column_family__', b'default')]) as aged:
        c, expected = raw.Connection(aged.broker.kafka), {}
        keys = sorted({r.key for topic in aged.topics.values() for r in topic.records})
        for name, changelog in aged.topics.items():
            if changelog.open_from is not None:  # a restore waits for the last owner's transaction
                changelog.finish(commit=False)

            read_committed = client != 'faust'  # the defaults
            if client == 'faust' and changelog.end - 1 not in [r.offset for r in changelog.visible(read_committed)]:
                changelog.write('-unused')  # chronik-recovery(7); after a transaction, Faust needs it on Kafka too

            state = {r.key: r.value for r in changelog.visible(read_committed)}
            expected[name] = [(key + b' ' + state.get(key, b'null')).decode() for key in keys]
            assert c.create_topic(name) == 0 and c.produce(name, raw.batch(keys, key=b'')) == (0, 0)

        with Program(d, *command(), aged.broker.kafka, *aged.topics) as restorer:
            restorer.await_lines(expected)


def test_faust_loads_a_table_whose_last_change_was_a_deletion(d):
    """The topic keeps the default of delete.retention.ms, as Faust's own do."""
    past = clock.faketime(FAKETIME='-3d', FAKETIME_DONT_FAKE_MONOTONIC='1')
    timers = '--log-cleaner-backoff-ms=100', '--expiry-grace-ms=0', '--log-message-timestamp-after-max-ms=7d'
    with links.other_side(f'{d}/data', '--admin-api-key', links.KEY, *timers, env=past) as broker:
        changelog = Topic(broker, 'app-carts-changelog')
        changelog.create({'cleanup.policy': 'compact'})
        kept = changelog.write('b c a')
        changelog.write('-b -c')
        shapes.compact_once(broker)
        assert broker.stop() == 0

        os.remove(f'{d}/data/clock')  # or expiry would wait for an hour after this jump
        broker.env = clean_env()
        broker.start()
        until(lambda: [r.key for batch in changelog.stored() for r in batch.records] == [b'a', b'c'], broker.logged)

        c = raw.Connection(broker.kafka)
        assert c.create_topic('carts') == 0 and c.produce('carts', raw.batch([b'a', b'c'], key=b'')) == (0, 0)
        with Program(d, *RESTORERS['faust'][1](), broker.kafka, 'carts') as restorer:
            restorer.await_lines({'carts': [f'a {kept.value.decode()}', 'c null']})


MIRROR_MAKER = """
clusters=old,new
old.bootstrap.servers={old}
new.bootstrap.servers={new}
old->new.enabled=true
old.consumer.isolation.level=read_committed
emit.heartbeats.enabled=false
emit.checkpoints.enabled=false
sync.topic.acls.enabled=false
old->new.config.properties.exclude=.*
old->new.offset-syncs.topic.location=target
"""
REPLICATED = '', 'offset-syncs.topic.', 'config.storage.', 'offset.storage.', 'status.storage.'


def await_copies(aged, target):
    c = raw.Connection(target.kafka)
    for topic in aged.topics.values():
        copy, values = f'old.{topic.name}', [r.value for r in topic.visible(read_committed=True)]
        until(lambda t=copy, v=values: c.end_offset(t)[1] >= len(v), f'{copy} stays short', 2 * PATIENCE_S)
        assert c.read_all(copy) == values


def test_mirror_maker_copies_each_record_once(d):
    command = java(bare.jars(f'{ROOT}/tests/tools/mirror.xml'), 'org.apache.kafka.connect.mirror.MirrorMaker')
    with shapes.built(d) as aged, links.other_side(f'{d}/target') as target:
        config = MIRROR_MAKER.format(old=aged.broker.kafka, new=target.kafka)
        config += ''.join(f'{prefix}replication.factor=1\n' for prefix in REPLICATED)
        pathlib.Path(d, 'mirror.properties').write_text(config)

        with Program(d, *command, 'mirror.properties', '--clusters', 'new'):
            await_copies(aged, target)
            await_idling(aged.broker)

            for topic in aged.topics.values():
                topic.write_later()
            await_copies(aged, target)
