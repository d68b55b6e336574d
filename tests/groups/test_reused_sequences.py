"""librdkafka gives up a batch that is stored, but whose response is lost. What it reports as written afterwards is in the log."""

import contextlib

import pytest

from lib import NODES, PATIENCE_S, Cluster, client_python, leaders, until
from lib.cutter import Cutter

client_python.need()
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition

OPTIONS = ['--transaction-state-log-num-partitions', '1']
BACKOFF_MS = 2000  # the producer gives the batch up before its retry


@pytest.fixture
def cluster(d):
    with contextlib.closing(Cluster(d, relayed=False, options=OPTIONS)) as c:
        c.start_all()
        leaders.create(c, 't', 1, len(NODES))
        yield c


def producer_at(line, **settings):
    backoff = {'retry.backoff.ms': BACKOFF_MS, 'retry.backoff.max.ms': BACKOFF_MS}
    return Producer({**client_python.common(line.address), **backoff, 'linger.ms': 100, **settings})


def send(producer, values, **arguments):
    for value in values:
        producer.produce('t', value, partition=0, **arguments)


def lose_response(line, producer, values):
    """Returns when the batch is stored, and the producer has noticed the loss of its connection."""
    line.plan('Produce', 'response')
    send(producer, values)
    line.wait_for_cuts()
    producer.poll(0.2)


def commit(producer, values):
    producer.begin_transaction()
    send(producer, values)
    producer.commit_transaction(PATIENCE_S)


def committed(cluster, count):
    """All values, once there are `count`."""
    settings = {'group.id': 'reader', 'enable.auto.commit': False, 'enable.partition.eof': True}
    with contextlib.closing(Consumer({**client_python.common(cluster.address), **settings})) as consumer:
        consumer.assign([TopicPartition('t', 0, OFFSET_BEGINNING)])
        values = []

        def ended():
            message = consumer.poll(0.1)
            if message is not None and not message.error():
                values.append(message.value())
            at_end = message is not None and message.error() and message.error().code() == KafkaError._PARTITION_EOF
            return at_end and len(values) >= count

        until(ended, lambda: f'a reader gets only {values}')
    return values


def restart_all(cluster):
    cluster.kill(*NODES)
    cluster.start_all()


def kill_leader(cluster):
    cluster.kill(leaders.partitions(cluster, 1, 't')[0][0])


@pytest.mark.parametrize(
    ('aborted', 'later', 'fault'), [(1, 1, None), (3, 1, None), (1, 3, None), (2, 2, restart_all), (2, 2, kill_leader)]
)
def test_a_commit_after_an_abort_has_all_its_records(cluster, aborted, later, fault):
    with Cutter(cluster.address) as line:
        producer, values = producer_at(line, **{'transactional.id': 'shop'}), [b'%d' % i for i in range(later)]
        producer.init_transactions(PATIENCE_S)
        commit(producer, [b'first'])

        producer.begin_transaction()
        lose_response(line, producer, [b'aborted'] * aborted)
        producer.abort_transaction(PATIENCE_S)
        if fault:
            fault(cluster)

        try:
            commit(producer, values)
        except KafkaException as refusal:
            assert refusal.args[0].txn_requires_abort(), refusal
            producer.abort_transaction(PATIENCE_S)
            commit(producer, values)

    assert committed(cluster, 1 + later) == [b'first', *values]


def test_a_retry_within_its_transaction_is_stored_once(cluster):
    with Cutter(cluster.address) as line:
        producer = producer_at(line, **{'transactional.id': 'shop'})
        producer.init_transactions(PATIENCE_S)
        commit(producer, [b'first'])

        producer.begin_transaction()
        lose_response(line, producer, [b'second'])
        producer.commit_transaction(PATIENCE_S)

    assert committed(cluster, 2) == [b'first', b'second']


def test_a_record_after_a_purge_is_stored(cluster):
    with Cutter(cluster.address) as line:
        producer, reports = producer_at(line, **{'enable.idempotence': True}), []
        send(producer, [b'first'])
        assert producer.flush(PATIENCE_S) == 0

        lose_response(line, producer, [b'purged'])
        producer.purge()
        assert producer.flush(PATIENCE_S) == 0

        send(producer, [b'second'], on_delivery=lambda error, message: reports.append((error, message.offset())))
        assert producer.flush(PATIENCE_S) == 0

    assert reports == [(None, 2)]
    assert committed(cluster, 3) == [b'first', b'purged', b'second']
