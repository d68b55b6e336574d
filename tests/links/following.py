"""Shared by the tests of following: a follower, a real client, and the comparison of a copy with its source."""

import contextlib
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewPartitions

from lib import PATIENCE_S, Daemon, client_python, until
from lib.links import Link
from lib.secured import ask
from lib.views import KEY, WITH_KEY
from lib.waiting import check_settled, check_status


def flags(options, link='old'):
    return [
        word
        for name, value in options.items()
        for word in (f'--link-{link}-' + name.replace('.', '-').replace('_', '-'), str(value))
    ]


class Follower(Daemon):
    """A broker with the link `old`. An underscore in an option's name stands for a dot."""

    def __init__(self, folder, source, *more, env=None, **options):
        super().__init__(
            f'{folder}/copy', *WITH_KEY, *more, *flags({'bootstrap.servers': source, **options}), env=env, wait=90
        )

    def request(self, request, body=None):
        answer = ask(self, request, KEY, body)
        check_status(answer.status, 200, ((request, answer.body)))
        return answer.body

    def link(self, name='old'):
        return Link(self, name, KEY)

    def status(self, link='old'):
        return self.link(link).status()

    def rows(self, topic, link='old'):
        return self.link(link).rows(topic)

    def reaches(self, topic, state, words='', link='old'):
        """Waits until all partitions have the state, and the words in their reason. Returns the first one."""

        def reached():
            rows = self.rows(topic, link)
            return rows and all(row['state'] == state and words in (row['reason'] or '') for row in rows) and rows[0]

        return until(reached, lambda: f'{topic} is not {state} with "{words}": {str(self.status(link))[:2000]}')

    def notes(self, words, link='old'):
        self.link(link).wait(lambda status: words in str(status['notes']), f'no note has "{words}"')

    def set(self, **options):
        until(lambda: self.link().set(**options) is not None, 'the link takes no options')

    @contextlib.contextmanager
    def paused(self, topic):
        self.set(paused='true')
        self.reaches(topic, 'paused')
        yield
        self.set(paused='false')

    def skip(self, topic):
        return str(ask(self, 'POST /admin/links/old/skip', KEY, {'topics': topic}).body)


def client(address, **more):
    return {**client_python.common(str(address)), **{name.replace('_', '.'): value for name, value in more.items()}}


def producer(address, **more):
    made = Producer(client(address, enable_idempotence=True, **more))
    if 'transactional_id' in more:
        made.init_transactions(PATIENCE_S)
    return made


def send(to, topic, values, partitions=1, keys=None, **more):
    """Gives the values to the partitions in turns, and waits for them. to: a producer or an address."""
    to, errors = producer(to) if isinstance(to, str) else to, []
    to.list_topics(topic, PATIENCE_S)
    for i, value in enumerate(values):
        to.produce(
            topic,
            value,
            keys[i] if keys else f'k{i}',
            i % partitions,
            on_delivery=lambda error, _: errors.append(error),
            headers={'n': str(i)},
            **more,
        )
    assert to.flush(PATIENCE_S) == 0 and not any(errors), errors


def transact(p, topic, values, commit=True, **more):
    p.begin_transaction()
    send(p, topic, values, **more)
    (p.commit_transaction if commit else p.abort_transaction)(PATIENCE_S)


def numbered(count, prefix='v'):
    return [f'{prefix}{i}'.encode() for i in range(count)]


def read(address, topic, isolation='read_committed'):
    """Returns the ends of the partitions, and their records as (partition, offset, key, value, time, headers)."""
    time.sleep(0.1)  # callers poll, and each consumer starts threads
    options = client(
        address,
        group_id='reader',
        enable_auto_commit=False,
        enable_partition_eof=True,
        check_crcs=True,
        isolation_level=isolation,
        fetch_wait_max_ms=20,
        auto_offset_reset='earliest',
    )
    with contextlib.closing(Consumer(options)) as c:
        partitions, ends, records = c.list_topics(topic, PATIENCE_S).topics[topic].partitions, {}, []
        check_settled(partitions, f'{address} has no topic {topic}')
        c.assign([TopicPartition(topic, p, OFFSET_BEGINNING) for p in partitions])
        while len(ends) < len(partitions):
            m = c.poll(PATIENCE_S / 3)
            assert m is not None and (not m.error() or m.error().code() == KafkaError._PARTITION_EOF), (
                m is not None and m.error()
            )
            if m.error():
                ends[m.partition()] = m.offset()
            else:
                records.append((m.partition(), m.offset(), m.key(), m.value(), m.timestamp(), m.headers()))
        return ends, sorted(records)


def values(address, topic, isolation='read_committed'):
    return [record[3] for record in read(address, topic, isolation)[1]]


def has(copy, topic, wanted):
    until(
        lambda: values(copy.kafka, topic) == wanted,
        lambda: f'{topic} has {str(values(copy.kafka, topic))[:500]}: {copy.rows(topic)[:3]}',
    )


def alike(source, copy, topic):
    """Waits until a consumer gets the same from both, in both isolation levels."""

    def same():
        for isolation in ('read_uncommitted', 'read_committed'):
            (there, wanted), (here, found) = read(source, topic, isolation), read(copy.kafka, topic, isolation)
            check_settled(here == there, f'the ends are {str(here)[:200]}, not {str(there)[:200]}')
            assert found == wanted, f'LOST or DOUBLED with {isolation}: {len(found)} records for {len(wanted)}'
        return True

    until(same, lambda: f'{topic} differs: {str(copy.request(f"GET /admin/links?topics={topic}"))[:2000]}')


class Admin:
    def __init__(self, address):
        self.client = AdminClient(client(address))

    def topics(self):
        return set(self.client.list_topics(timeout=PATIENCE_S).topics)

    def options(self, topic):
        (future,) = self.client.describe_configs([ConfigResource('topic', topic)]).values()
        return {name: entry.value for name, entry in future.result().items()}

    def set(self, topic, options):
        entries = [
            ConfigEntry(name, str(value), incremental_operation=AlterConfigOpType.SET)
            for name, value in options.items()
        ]
        (future,) = self.client.incremental_alter_configs(
            [ConfigResource('topic', topic, incremental_configs=entries)]
        ).values()
        future.result()

    def grow(self, topic, count):
        self.client.create_partitions([NewPartitions(topic, count)])[topic].result()

    def trim(self, topic, offset):
        (future,) = self.client.delete_records([TopicPartition(topic, 0, offset)]).values()
        future.result()

    def delete(self, topic):
        self.client.delete_topics([topic])[topic].result()
