"""Chaos catches a naive consumer and a producer without idempotence, and never accuses a transactional processor.

CNK_CHAOS_SEEDS is the number of seeds of each test with a real client."""

import contextlib
import os
import threading

import pytest

from lib import PATIENCE_S, client_python, consumer_groups, messages, raw, until
from lib.faults import controlled

SEEDS = range(int(os.environ.get('CNK_CHAOS_SEEDS', '2')))
HITS_A_LATER_TRANSACTION = 4  # a seed with which a closed connection would hang librdkafka
ORDERS = [b'order %d' % i for i in range(3)]
WAIT_MS = min(int(PATIENCE_S * 900), 300_000)
UNKNOWN_MEMBER = 25


@pytest.fixture(scope='module', params=[1, 3], ids=['one', 'three'])
def broker(request, tmp_path_factory):
    client_python.need()
    with controlled(str(tmp_path_factory.mktemp('chaos')), request.param) as b:
        yield b


def settings(broker):
    quick = {'reconnect.backoff.ms': 10, 'retry.backoff.ms': 10, 'reconnect.backoff.max.ms': 50}
    return client_python.common(','.join(map(str, broker.kafka.values()))) | quick


def producer_of(broker, **more):
    from confluent_kafka import Producer

    return Producer(settings(broker) | {'linger.ms': 0} | {k.replace('_', '.'): v for k, v in more.items()})


def consumer_of(broker, group, protocol):
    from confluent_kafka import Consumer

    timing = {'heartbeat.interval.ms': 100} if protocol == 'classic' else {}
    return Consumer(
        settings(broker)
        | timing
        | {'group.id': group, 'group.protocol': protocol, 'auto.offset.reset': 'earliest', 'enable.auto.commit': False}
        | {'fetch.wait.max.ms': 50, 'fetch.error.backoff.ms': 10}
    )


def begin(broker, name, seed, values=ORDERS):
    """Returns the names of an input with the orders, and of an output."""
    broker.control('reset', between_tests=True)
    orders, charges = f'{name}-{seed}-orders', f'{name}-{seed}-charges'
    broker.create(charges)
    with contextlib.closing(broker.connect(broker.create(orders)[0])) as c:
        assert c.produce(orders, raw.batch(values)) == (0, 0)

    assert broker.control('chaos', seed=seed) == {'seed': seed}
    return orders, charges


def process(broker, orders, seed, step):
    """Runs step(consumer, record) for each record until the group has drained."""
    consumer, done, failures = consumer_of(broker, orders, ('classic', 'consumer')[seed % 2]), threading.Event(), []

    def run():
        try:
            consumer.subscribe([orders])
            while not done.is_set():
                record = consumer.poll(0.02)
                if record is not None and not record.error():
                    step(consumer, record)
        except Exception as e:
            failures.append(e)

    thread = threading.Thread(target=run)
    thread.start()
    try:
        outcome = broker.ask('wait', group=orders, until='drained', timeout_ms=WAIT_MS)
    finally:
        done.set()
        thread.join()
        consumer.close()
    assert not failures and outcome[0] == 200, (failures, outcome)


def values_of(report):
    return [d['value'].encode() for d in report['duplicates']]


@pytest.mark.parametrize('seed', SEEDS)
@pytest.mark.parametrize('idempotent', [False, True], ids=['plain', 'idempotent'])
def test_only_a_producer_without_idempotence_is_caught(broker, seed, idempotent):
    _, charges = begin(broker, f'producer-{idempotent}', seed)
    producer = producer_of(broker, enable_idempotence=idempotent)
    for order in ORDERS:
        producer.produce(charges, order)
        assert producer.flush(PATIENCE_S) == 0

    report = broker.control('report', topic=charges)
    assert report['seed'] == seed and all(fault['chaos'] for fault in report['faults'])
    assert values_of(report)[:1] == ([] if idempotent else ORDERS[:1])

    status, response = broker.ask('report', topic=charges, header='misspelt')
    assert status == 409 and "no record has the header 'misspelt'" in response['error']


@pytest.mark.parametrize(
    'effect', [{}, {'delay_ms': 1}, {'delay_ms': 1, 'when': 'after'}], ids=['counts', 'delays', 'delays_after']
)
def test_a_harmless_rule_does_not_replace_the_lost_response(broker, effect):
    _, charges = begin(broker, f'harmless-{len(effect)}', 7)
    rule = broker.control('fault', api='Produce', topic=charges, count=1000, **effect)
    producer = producer_of(broker, enable_idempotence=False)
    producer.produce(charges, ORDERS[0])
    assert producer.flush(PATIENCE_S) == 0

    assert values_of(broker.control('report', topic=charges)) == ORDERS[:1]
    assert broker.control('faults', **rule)['faults'][0]['fired'] >= 2


@pytest.mark.parametrize('seed', SEEDS)
def test_a_naive_consumer_is_caught(broker, seed):
    from confluent_kafka import KafkaException

    orders, charges = begin(broker, 'naive', seed)
    producer = producer_of(broker, enable_idempotence=True)

    def step(consumer, record):
        producer.produce(charges, record.value())
        assert producer.flush(PATIENCE_S) == 0
        with contextlib.suppress(KafkaException):
            consumer.commit(record, asynchronous=False)

    process(broker, orders, seed, step)
    report = broker.control('report', topic=charges)
    assert sorted(values_of(report)) == ORDERS
    assert report['redelivered'] == [
        {'group': orders, 'topic': orders, 'partition': 0, 'first_offset': 0, 'last_offset': 2}
    ]


def process_in_transactions(broker, orders, charges, seed):
    from confluent_kafka import KafkaException, TopicPartition

    producer = producer_of(broker, transactional_id=orders)
    producer.init_transactions(PATIENCE_S)

    def step(consumer, record):
        producer.begin_transaction()
        try:
            producer.produce(charges, record.value())
            assert producer.flush(PATIENCE_S) == 0
            position = [TopicPartition(orders, 0, record.offset() + 1)]
            producer.send_offsets_to_transaction(position, consumer.consumer_group_metadata(), PATIENCE_S)
            producer.commit_transaction(PATIENCE_S)
        except KafkaException as e:
            assert e.args[0].txn_requires_abort(), e
            producer.abort_transaction(PATIENCE_S)
            with contextlib.suppress(KafkaException):  # it may have lost the partition already
                consumer.seek(TopicPartition(orders, 0, record.offset()))

    process(broker, orders, seed, step)


def test_each_of_many_transactions_comes_again(broker):
    orders, charges = begin(broker, 'many', 1, [b'%d' % number for number in range(40)])
    process_in_transactions(broker, orders, charges, 1)

    report = broker.control('report', topic=charges)
    assert report['duplicates'] == []
    assert [(each['first_offset'], each['last_offset']) for each in report['redelivered']] == [(0, 39)]

    # A consumer that goes back after a refusal must not wait for its idle fetch.
    def idle_fetch():
        with contextlib.closing(broker.connect()) as c:
            leader = c.metadata(orders)[1][orders][0][0]
        with contextlib.closing(broker.connect(leader)) as c:
            return c.request(raw.FETCH, 4, raw.fetch_body(orders, 40, wait_ms=3_600_000))

    for _ in range(3):  # chaos may fail one by chance
        until(idle_fetch, transient=ConnectionError)


def test_no_batch_fails_in_a_transaction_that_chaos_may_refuse(broker):
    """librdkafka would hang in its abort, if the batch was still in flight."""
    orders, charges = begin(broker, 'aborting', 1)
    with contextlib.closing(broker.connect()) as c:
        messages.call(c, 'TxnOffsetCommit', 3, TransactionalId=orders, GroupId=orders, Topics=[])

    producer = producer_of(broker, transactional_id=orders)
    producer.init_transactions(PATIENCE_S)
    producer.begin_transaction()
    for _ in range(20):
        producer.produce(charges, b'x')
        assert producer.flush(PATIENCE_S) == 0
    producer.commit_transaction(PATIENCE_S)

    assert [fault for fault in broker.control('faults')['faults'] if fault['api'] == 'Produce'] == []


@pytest.mark.parametrize('seed', sorted({*SEEDS, HITS_A_LATER_TRANSACTION}))
def test_a_transactional_processor_is_not_accused(broker, seed):
    from confluent_kafka import TopicPartition

    orders, charges = begin(broker, 'exact', seed)
    process_in_transactions(broker, orders, charges, seed)

    report = broker.control('report', topic=charges)
    assert report['duplicates'] == []
    assert [(each['first_offset'], each['last_offset']) for each in report['redelivered']] == [(0, 2)]

    broker.control('clear')
    reader, values = consumer_of(broker, charges, 'classic'), []
    with contextlib.closing(reader):
        reader.assign([TopicPartition(charges, 0, 0)])
        until(lambda: values.extend(r.value() for r in reader.consume(9, 0.02)) or len(values) >= len(ORDERS))
    assert values == ORDERS


def test_only_a_commit_that_advances_is_refused_and_drained_waits_for_the_next(broker):
    orders, charges = begin(broker, 'commit', 0)
    address = broker.kafka[1]

    def commit(member, topic, offset):
        topics = [{'Name': topic, 'Partitions': [{'CommittedOffset': offset}]}]
        who = {'MemberId': member.fields['MemberId'], 'GenerationIdOrMemberEpoch': member.fields['MemberEpoch']}
        response = consumer_groups.ask(address, orders, 'OffsetCommit', 9, GroupId=orders, Topics=topics, **who)
        return response['Topics'][0]['Partitions'][0]['ErrorCode']

    first, second = (consumer_groups.Member(address, orders, name, orders, charges) for name in ('first', 'second'))
    until(first.partitions)
    assert commit(first, charges, 0) == 0 and commit(first, orders, 3) == UNKNOWN_MEMBER
    status, response = broker.ask('wait', group=orders, until='drained', timeout_ms=50)
    assert status == 408 and f'no offset for {orders}-0' in response['error']

    until(second.partitions)
    assert commit(second, orders, 3) == 0
    broker.control('wait', group=orders, until='drained')


def test_commits_lose_their_connection_only_once(d):
    with controlled(d) as broker:
        broker.create('t')
        request = {'GroupId': 'g', 'Topics': [{'Name': 't', 'Partitions': [{'CommittedOffset': 0}]}]}
        consumer_groups.ask(broker.kafka[1], 'g', 'OffsetCommit', 9, **request)
        broker.control('chaos', seed=7)

        lost, c = 0, broker.connect()
        for _ in range(150):
            try:
                messages.call(c, 'OffsetCommit', 9, **request)
            except ConnectionError:
                lost, c = lost + 1, broker.connect()
        assert lost == 1


def test_a_request_for_each_record_meets_few_faults(d):
    with controlled(d) as broker:
        broker.create('t')
        broker.control('chaos', seed=7)

        found, c = [], broker.connect()
        for _ in range(1000):
            try:
                found.append(c.produce('t', raw.batch([b'x']))[0])
            except ConnectionError:
                found.append('lost')
                c = broker.connect()

        assert found.count('lost') == 2  # the first response, and one by chance
        assert 3 < sum(fault['fired'] for fault in broker.control('faults')['faults']) < 25


def test_a_seed_repeats_its_decisions_and_spares_the_next_request(d):
    with controlled(d) as broker:
        broker.create('t')

        def outcomes(seed, acks=-1):
            broker.control('chaos', seed=seed)
            found, c = [], broker.connect()
            for _ in range(100):
                try:
                    found.append(c.produce('t', raw.batch([b'x']), acks=acks)[0])
                except ConnectionError:
                    found.append('lost')
                    c = broker.connect()
            return found

        first = outcomes(7)
        assert first == outcomes(7) != outcomes(8) and 'lost' in first[:2] and 2 < 100 - first.count(0) < 30
        assert all(0 in first[i : i + 3] for i in range(98))

        broker.control('chaos', seed=7)
        c = broker.connect()
        end = c.end_offset('t')[1]
        for _ in range(100):
            c.send(raw.PRODUCE, 4, raw.produce_body('t', raw.batch([b'x']), acks=0))
        assert messages.call(c, 'ApiVersions', 0)['ErrorCode'] == 0
        until(lambda: c.end_offset('t')[1] == end + 100)
