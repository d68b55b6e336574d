"""A move with MirrorMaker 2. Its configuration and the commands come from chronik-moving(7)."""

import contextlib
import os
import struct
import subprocess
import time

import common

from lib import client_python

client_python.need()
from confluent_kafka import Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic
from consuming import consumer, read

from lib import BUILD, PATIENCE_S, RUN_KAFKA, Cluster, Daemon, clean_env, manual, raw, until

JARS = common.jars('mirror')
DAY_MS = 86400000
MONTH_AGO_MS = int(time.time() * 1000) - 30 * DAY_MS
PARTITIONS, RECORDS = 2, 1000
LOOK_OFTEN = 'log.retention.check.interval.ms=500'
KEPT_OPTIONS = [
    'retention.ms',
    'retention.bytes',
    'cleanup.policy',
    'delete.retention.ms',
    'min.compaction.lag.ms',
    'max.message.bytes',
]
COMPACTED = {
    'cleanup.policy': 'compact',
    'min.compaction.lag.ms': str(60 * DAY_MS),
}  # with this lag, both sides keep equal records


# ---- the manual page


def examples(step):
    """The examples in a step of the page, as a reader sees them."""
    return [block.rstrip('\n') for block in manual.examples('chronik-moving.7', rf'\d\. {step}.*')]


(TARGET_OPTION,) = examples('Prepare')
RECIPE, FOR_ONE_NODE = examples('Configure')
(START,) = examples('Copy')
SUMS, LIST_GROUPS = examples('Compare')
(CLEAN_UP,) = examples('Switch')


# ---- the brokers


class Side:
    """The clients of one cluster."""

    def __init__(self, address):
        self.address, self.config = address, {'bootstrap.servers': address, 'log_level': 0}
        self.admin = AdminClient(self.config)

    def topics(self):
        return {
            name: topic
            for name, topic in self.admin.list_topics(timeout=PATIENCE_S).topics.items()
            if not name.startswith('__')
        }

    def create(self, topic, options):
        """With records that are a month old."""
        self.admin.create_topics([NewTopic(topic, PARTITIONS, config=options)])[topic].result()
        self.write(topic, [None if n % 99 == 0 else f'{topic} {n}' for n in range(RECORDS)])

    def write(self, topic, values, abort=False):
        errors = []
        more = {'transactional.id': 'aborts'} if abort else {}
        producer = Producer({**self.config, **more, 'enable.idempotence': True, 'message.max.bytes': 4000000})
        if abort:
            producer.init_transactions(PATIENCE_S)
            producer.begin_transaction()
        for n, value in enumerate(values):
            producer.produce(
                topic,
                value,
                f'key {n % 100}',
                n % PARTITIONS,
                timestamp=MONTH_AGO_MS + n,
                headers={'n': str(n)},
                on_delivery=lambda error, _: errors.append(error),
            )
        assert producer.flush(PATIENCE_S) == 0 and not any(errors), errors[:3]
        if abort:
            producer.abort_transaction(PATIENCE_S)

    def records(self, topic):
        return [
            [(m.key(), m.value(), m.headers(), m.timestamp()[1]) for m in messages]
            for messages in read(self.address, topic)
        ]

    def options(self, topic):
        resource = ConfigResource('topic', topic)
        found = self.admin.describe_configs([resource])[resource].result()
        return {name: found[name].value for name in KEPT_OPTIONS}

    def set(self, topic, name, value):
        resource = ConfigResource(
            'topic', topic, incremental_configs=[ConfigEntry(name, value, incremental_operation=AlterConfigOpType.SET)]
        )
        self.admin.incremental_alter_configs([resource])[resource].result()

    def commit(self, group, unread):
        """Leaves the group so many records in each partition of `orders`."""
        offsets = [
            TopicPartition('orders', p, messages[-1 - unread].offset() + 1)
            for p, messages in enumerate(read(self.address, 'orders'))
        ]
        with consumer(self.address, group) as c:
            until(lambda: c.commit(offsets=offsets, asynchronous=False), f'group {group} cannot commit')

    def offsets(self, group):
        with consumer(self.address, group) as c:
            return [p.offset for p in c.committed([TopicPartition('orders', p) for p in range(PARTITIONS)], PATIENCE_S)]

    def unread(self, group):
        """Partition of `orders` → the records that the group has yet to read. A partition without an offset is left out."""
        messages = read(self.address, 'orders')
        return {
            p: sum(m.offset() >= offset for m in messages[p])
            for p, offset in enumerate(self.offsets(group))
            if offset >= 0
        }

    def wait_for_retention(self):
        """Returns when the cluster has deleted month-old records from a topic that keeps a week."""
        self.create('expires', {'retention.ms': str(7 * DAY_MS)})
        with consumer(self.address) as c:
            until(
                lambda: c.get_watermark_offsets(TopicPartition('expires', 0), PATIENCE_S)[0] > 0,
                'old records do not expire',
            )
        self.admin.delete_topics(['expires'])['expires'].result()


@contextlib.contextmanager
def kafka(folder, version, *properties):
    config = [
        *properties,
        LOOK_OFTEN,
        'log.initial.task.delay.ms=0',
        'offsets.topic.num.partitions=3',
        'transaction.state.log.num.partitions=3',
    ]
    env = clean_env(
        KAFKA_VERSION=version, KAFKA_CONFIG='\n'.join(config), _JAVA_OPTIONS='-XX:TieredStopAtLevel=1 -Xms128m'
    )
    with Daemon(folder, command=[RUN_KAFKA, '--data-dir', f'{folder}/kafka-{version}'], env=env, wait=300) as broker:
        yield Side(broker.kafka)


@contextlib.contextmanager
def chronik(folder, *properties):
    """Three nodes with an object store."""
    os.mkdir(f'{folder}/store')
    options = common.flags([*properties, LOOK_OFTEN, f'object.store.url=file://{folder}/store'])
    with contextlib.closing(Cluster(folder, relayed=False, options=options)) as cluster:
        cluster.start_all()
        yield Side(cluster.address)
        cluster.look()


# ---- a move


class Move:
    def __init__(self, folder, old, new, *properties):
        self.folder, self.old, self.new, self.topics = folder, old, new, set(old.topics())
        with open(f'{folder}/mirror.properties', 'w') as f:
            f.write(self.addressed('\n'.join(properties)))

    def addressed(self, text):
        return text.replace('old:9092', self.old.address).replace('new:9092', self.new.address)

    def typed(self, commands):
        return subprocess.run(
            ['bash', '-eo', 'pipefail', '-c', self.addressed(commands)],
            stdout=subprocess.PIPE,
            text=True,
            check=True,
            env=clean_env(PATH=f'{BUILD}/bin:{os.environ["PATH"]}'),
            timeout=PATIENCE_S,
        ).stdout

    def mirror_maker(self):
        """Maven has no scripts of Kafka, so this starts the script's class. It ends with SIGKILL."""
        script, *arguments = START.split()
        assert script == 'connect-mirror-maker.sh'
        return common.logged(
            [*common.java(JARS), 'org.apache.kafka.connect.mirror.MirrorMaker', *arguments], cwd=self.folder
        )

    def wait_for_records(self):
        for topic in self.topics:
            count = sum(map(len, self.old.records(topic)))
            until(
                lambda: sum(map(len, self.new.records(topic))) >= count or time.sleep(1),
                f'{topic} is not copied',
                3 * PATIENCE_S,
            )

    def compare(self):
        self.new.wait_for_retention()
        for topic in self.topics:
            assert self.new.options(topic) == self.old.options(topic), (
                f'{topic}: {self.old.options(topic)} became {self.new.options(topic)}'
            )
            assert self.new.records(topic) == self.old.records(topic), f'LOST, DOUBLED or changed records in {topic}'

    def translatable(self, group):
        """MirrorMaker notes pairs of offsets, and skips some when it is busy. It translates no offset before a partition's first pair."""
        (pairs,) = read(self.new.address, 'mm2-offset-syncs.old.internal')
        return {
            p
            for p, offset in enumerate(self.old.offsets(group))
            for pair in pairs
            if pair.key() == raw.string('orders') + struct.pack('>i', p)
            and struct.unpack('>qq', pair.value())[0] <= offset
        }

    def compare_groups(self):
        until(
            lambda: self.new.unread('done') == self.old.unread('done') or time.sleep(1),
            lambda: f'group done lags by {self.new.unread("done")}',
        )
        assert 'done' in self.typed(LIST_GROUPS).split()
        for group in 'lags', 'idle':
            partitions = self.translatable(group)
            until(
                lambda: partitions <= set(self.new.unread(group)) or time.sleep(1),
                f'group {group} does not arrive in {partitions}',
            )
            old, new = self.old.unread(group), self.new.unread(group)
            print(f'group {group}: a lag of {old} became {new}', flush=True)
            assert all(new[p] >= old[p] for p in new), f'LOST: group {group} skips records'

    def take_steps(self):
        """Steps 3 to 6. Records keep coming, and MirrorMaker dies once."""
        for group in 'done', 'lags', 'idle':
            self.old.commit(group, unread=300)
        with self.mirror_maker():
            self.wait_for_records()
            self.old.write('orders', [f'at the kill {n}' for n in range(100)])
        with self.mirror_maker():
            self.old.write('orders', [f'after the kill {n}' for n in range(100)])
            self.old.commit('done', unread=0)
            self.old.commit('lags', unread=20)
            self.wait_for_records()
            old_sum, new_sum = self.typed(SUMS).splitlines()
            assert old_sum == new_sum and int(old_sum.split()[1]) > RECORDS, (old_sum, new_sum)
            self.compare_groups()
        self.typed(CLEAN_UP)
        self.compare()
        for side in self.old, self.new:
            until(
                lambda: set(side.topics()) == self.topics,
                lambda: f'topics are left: {set(side.topics()) - self.topics}',
            )
