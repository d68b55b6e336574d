"""The applications that move from one cluster to another, and the commands of chronik-moving(7)."""

import contextlib
import os
import re
import shlex
import signal
import subprocess
import time

from confluent_kafka import Consumer, KafkaException, Producer

from lib import PATIENCE_S, Daemon, client_python, ctl, links, manual, queues, raw, until
from lib.messages import call
from lib.routing import GROUP, Routed
from lib.web import ask, metric

SMALL = [*queues.OPTIONS, '--transaction-state-log-num-partitions', '2', '--group-initial-rebalance-delay-ms', '0']
KEY = ['--admin-api-key', links.KEY]
POLICY_VIOLATION = 44


class Side:
    """The clients of one cluster."""

    def __init__(self, address):
        self.address, self.config = Routed(address), client_python.common(str(address))

    def wire(self):
        return contextlib.closing(raw.Connection(self.address, PATIENCE_S))

    def create(self, topic, partitions=1):
        with self.wire() as c:
            assert c.create_topic(topic, partitions, -1) == 0
            until(lambda: all(c.end_offset(topic, p)[0] == 0 for p in range(partitions)), f'{topic} has no leader')

    def produce(self, topic, *values, partition=0, **more):
        """The error, and the offset."""
        with self.wire() as c:
            return c.produce(topic, raw.batch(values, **more), partition)

    def coordinator(self, group, api, version, **request):
        with self.wire() as c:
            return call(c.aside(self.address.coordinator(c, GROUP, group)), api, version, GroupId=group, **request)[
                'Topics'
            ][0]['Partitions'][0]

    def commit(self, group, topic, offset):
        topics = [
            {
                'Name': topic,
                'Partitions': [{'CommittedOffset': offset, 'CommittedLeaderEpoch': 77, 'CommittedMetadata': 'note'}],
            }
        ]
        until(
            lambda: (
                self.coordinator(group, 'OffsetCommit', 7, GenerationIdOrMemberEpoch=-1, Topics=topics)['ErrorCode']
                == 0
            ),
            'no commit',
        )

    def committed(self, group, topic):
        """The offset, the leader epoch and the metadata."""
        p = self.coordinator(group, 'OffsetFetch', 5, Topics=[{'Name': topic, 'PartitionIndexes': [0]}])
        return p['CommittedOffset'], p['CommittedLeaderEpoch'], p['Metadata'].decode()

    def member(self, group, topic, **more):
        consumer = Consumer(
            {**self.config, 'group.id': group, 'auto.offset.reset': 'earliest', 'enable.auto.commit': False, **more}
        )
        consumer.subscribe([topic])
        return contextlib.closing(consumer)

    def transactional(self, name):
        producer = Producer({**self.config, 'transactional.id': name, 'transaction.timeout.ms': 900000})
        producer.init_transactions(PATIENCE_S)
        return producer

    def values(self, topic):
        """The committed ones."""
        return ctl.ctl(self.address, 'consume', topic, patience_s=PATIENCE_S).split()


def take(consumer, count):
    values = []

    def has_all():
        values.extend(m.value() for m in consumer.consume(count - len(values), 0.2) if not m.error())
        return len(values) == count

    until(has_all, lambda: f'only {values} of {count} records come', transient=())
    return values


def begin(producer, topic, *values):
    producer.begin_transaction()
    for value in values:
        producer.produce(topic, value, partition=0)
    assert producer.flush(PATIENCE_S) == 0


def run_job(side, count):
    """Copies so many records from `orders` to `bills`, exactly once. Each transaction is aborted at its first try."""
    producer = side.transactional('job')
    with side.member('job', 'orders') as consumer:
        for _ in range(count // 5):
            values = take(consumer, 5)
            for end in (producer.abort_transaction, producer.commit_transaction):
                begin(producer, 'bills', *values)
                producer.send_offsets_to_transaction(
                    consumer.position(consumer.assignment()), consumer.consumer_group_metadata(), PATIENCE_S
                )
                end(PATIENCE_S)


def group_is(link, group, state):
    return link.wait(
        lambda s: [g['reason'] for g in s['groups'] if (g['group'], g['state']) == (group, state)],
        f'{group} is never {state}',
    )[0]


def promote(link, topics, words, member='report', **more):
    """Repeats the command until that member of its answer has the words. Returns its text."""
    answers = [None]

    def has_words():
        status, answers[0] = ask(
            link.where, f'POST /admin/links/{link.name}/promote', link.headers, {'topics': topics, **more}
        )
        if words in (text := str(answers[0].get(member, ''))):
            return text
        assert status == 503 or status == 200 and not answers[0]['done'], answers
        time.sleep(0.3)

    return until(has_words, lambda: f'promote never says {words!r}: {answers}', transient=())


def printed(heading, **brokers):
    """A section's examples, with the brokers' addresses for their names."""
    return [
        re.sub(r'(\w+):9092', lambda m: brokers.get(m[1], m[0]), block)
        for block in manual.examples('chronik-moving.7', heading)
    ]


def started(d, command):
    words = shlex.split(command)
    assert words[:2] == ['chronikd', 'start']
    return Daemon(d, *words[2:], *KEY, *SMALL)


def shell(broker, commands):
    env = ctl.environment(
        broker.kafka, CHRONIK_ADMIN_API_KEY=links.KEY, CHRONIK_HTTP_PORT=broker.addresses['http'].split(':')[1]
    )
    with subprocess.Popen(
        ['sh', '-ec', commands],
        env=env,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
    ) as process:
        try:
            out, err = process.communicate(timeout=PATIENCE_S)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            out, err = process.communicate()
    assert process.returncode == 0, (commands, out, err[-2000:])
    return out


def finish_four_jobs(old):
    queue = queues.Queue(old.address)
    queue.add(*[1] * 6)
    member = queues.Member(queue)
    member.take(6)
    assert member.ack((0, 3, queues.ACCEPT)) == 0
    until(lambda: queue.progress()[0] == 4, 'the share group does not advance')
    return queue


def move_all(d, address, modern=True):
    """Moves a group and a transactional job in one cutover. modern: the source has share groups, and the groups of KIP-848."""
    old, orders = Side(address), [b'%d' % n for n in range(30)]
    protocol = {'group.protocol': 'consumer' if modern else 'classic'}
    old.create('orders', 2)
    old.create('bills')
    for n in range(20):
        assert old.produce('orders', orders[n], partition=n % 2)[0] == 0
    run_job(old, 10)
    if modern:
        finish_four_jobs(old)
    with started(f'{d}/new', f'chronikd start --link-old-bootstrap-servers {address}') as broker:
        new, link = Side(broker.kafka), links.Link(broker, 'old')
        shell(broker, "chronik-ctl link set old follow='*' sync=groups,retention; chronik-ctl link status")
        with old.member('readers', 'orders', **protocol) as reader:
            read = take(reader, 5)
            until(lambda: reader.commit(asynchronous=False), transient=KafkaException)
            group_is(link, 'readers', 'active')
            group_is(link, 'job', 'ready')
            assert new.produce('orders', b'early')[0] == POLICY_VIOLATION
            promote(link, '*', 'Group readers has members at the source', 'waiting')
            run_job(old, 5)
            read += take(reader, 7)
            until(lambda: reader.commit(asynchronous=False), transient=KafkaException)
        assert 'Topic orders is promoted' in shell(broker, "chronik-ctl link promote old '*'")
        assert new.produce('orders', *orders[20:]) == (0, 10)
        with new.member('readers', 'orders', **protocol) as reader:
            assert sorted(read + take(reader, 18), key=int) == orders
        run_job(new, 15)
        until(
            lambda: sorted(map(int, new.values('bills'))) == list(range(30)),
            lambda: f'the job has written {new.values("bills")}',
        )
        if modern:
            assert queues.Member(queues.Queue(new.address, exists=True)).take(2) == {4: 1, 5: 1}
        assert metric(broker, 'chronik_link_late_records{link="old"}') == 0
        assert old.produce('orders', b'late', b'later')[0] == 0
        link.notes('orders', 'has 2 offsets')
        shell(broker, 'chronik-ctl link remove old --yes')
        assert new.produce('orders', b'on') == (0, 20)
