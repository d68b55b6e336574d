"""A topic is deleted or changed under a transaction, a queue or the object store. Nothing is lost or stands still in silence."""

import os

import pytest

from lib import Daemon, messages, queues, raw, security, setups, until
from lib.ctl import ctl, listed, typed
from lib.ctl_repairs import open_transaction, rows, values
from lib.routing import TRANSACTION, Routed

OUT_OF_ORDER, TRANSACTIONAL, EARLIEST_LOCAL = 45, 16, -4
OPTIONS = [*queues.OPTIONS, '--transaction-state-log-num-partitions', '2']


def make_again(b, topic):
    ctl(b.kafka, 'topic', 'delete', topic, '-y')
    ctl(b.kafka, 'topic', 'create', topic, '-p', '1')


def delete(b, topic, *words):
    ctl(b.kafka, 'topic', 'delete', topic, '-y')
    for text in () if setups.IS_CLUSTER else (f'topic {topic} is being deleted', *words):  # only the controller logs it
        assert b.says(text), b.logged()


def test_a_transaction_notices_that_its_topic_was_made_again(d):
    with Daemon(f'{d}/data', *OPTIONS) as b:
        c, routes = raw.Connection(b.kafka), Routed(b.kafka)

        def ask(api, version, **fields):
            return messages.call(
                c.aside(routes.coordinator(c, TRANSACTION, 'id')), api, version, TransactionalId='id', **fields
            )

        def send(producer, sequence, attributes=TRANSACTIONAL, version=12):
            def decided():
                data = [
                    {'Name': 't', 'PartitionData': [{'Records': raw.batch([b'x'], attributes, (*producer, sequence))}]}
                ]
                answer = messages.call(
                    c.aside(routes.leader(c, 't', 0)),
                    'Produce',
                    version,
                    Acks=-1,
                    TimeoutMs=30000,
                    TopicData=data,
                    TransactionalId='id' if attributes else None,
                )
                code = answer['Responses'][0]['PartitionResponses'][0]['ErrorCode']
                return code in (0, OUT_OF_ORDER) and [code]

            return until(decided)[0]

        def producer_of(api, version, **fields):
            def given():
                answer = ask(api, version, **fields)
                return not answer['ErrorCode'] and (answer['ProducerId'], answer['ProducerEpoch'])

            return until(given)

        def end(producer, commit):
            return producer_of('EndTxn', 5, ProducerId=producer[0], ProducerEpoch=producer[1], Committed=commit)

        ctl(b.kafka, 'topic', 'create', 't', '-p', '1')
        own, idempotent = (
            producer_of('InitProducerId', 5, TransactionTimeoutMs=600000, ProducerId=-1, ProducerEpoch=-1),
            (1 << 40, 0),
        )
        assert send(own, 0) == send(idempotent, 0, 0) == 0
        make_again(b, 't')
        assert send(own, 1) == OUT_OF_ORDER, 'LOST: the transaction goes on without its first record'
        assert send(idempotent, 1, 0) == 0
        own = end(own, False)
        assert send(own, 0) == 0
        trimmed = messages.call(
            c.aside(routes.leader(c, 't', 0)),
            'DeleteRecords',
            1,
            TimeoutMs=30000,
            Topics=[{'Name': 't', 'Partitions': [{'Offset': -1}]}],
        )
        assert trimmed['Topics'][0]['Partitions'][0]['LowWatermark'] == 3, trimmed
        assert send(own, 1) == 0, 'deleted records do not fail a transaction'
        own = end(own, True)
        until(lambda: values(b.kafka, 't') == 'x')
        make_again(b, 't')  # an older client's sequences go on from one transaction to the next
        until(
            lambda: (
                ask(
                    'AddPartitionsToTxn',
                    1,
                    V3AndBelowTransactionalId='id',
                    V3AndBelowProducerId=own[0],
                    V3AndBelowProducerEpoch=own[1],
                    V3AndBelowTopics=[{'Name': 't', 'Partitions': [0]}],
                )
                and rows(b.kafka, 'txn list', 'state') == [('Ongoing',)]
            )
        )
        assert send(own, 2, version=11) == 0


def test_transactions_without_a_coordinator_are_found_and_aborted(d):
    with Daemon(f'{d}/data', *OPTIONS) as b:
        for topic in 'lost', 'live':
            ctl(b.kafka, 'topic', 'create', topic, '-p', '1')
        open_transaction(b.kafka, 'old', 'lost')
        ctl(b.kafka, 'produce', 'lost', 'behind')
        name = f'producer:{listed(b.kafka, "txn", "list")[0]["producer"]}'
        ctl(b.kafka, 'txn', 'abort', name, '-y', code=1, words=['no ongoing transaction'])  # it has its coordinator
        delete(b, '__transaction_state', 'chronik-ctl txn list')
        until(
            lambda: (
                rows(b.kafka, 'txn list', 'transactional_id', 'state', 'partitions') == [(name, 'Hanging', 'lost/0')]
            )
        )
        b.stop()
        b.start()
        commit = open_transaction(b.kafka, 'new', 'live')
        until(lambda: rows(b.kafka, 'txn list', 'transactional_id', 'state') == [('new', 'Ongoing'), (name, 'Hanging')])
        ctl(b.kafka, 'txn', 'abort', name, code=2)
        assert values(b.kafka, 'lost') == ''
        ctl(b.kafka, 'txn', 'abort', name, '-y', words=['is aborted'])
        assert values(b.kafka, 'lost') == 'behind' and commit() == 0
        until(lambda: values(b.kafka, 'live') == 'open' and listed(b.kafka, 'txn', 'list') == [])


def test_a_hidden_transaction_does_not_look_hanging(d):
    if setups.NAME == 'secure':
        pytest.skip('it has its own authorizer, for clients without a login')
    with Daemon(
        f'{d}/data',
        *OPTIONS,
        '--authorizer-class-name',
        security.AUTHORIZER,
        '--allow-everyone-if-no-acl-found',
        'true',
    ) as b:
        ctl(b.kafka, 'topic', 'create', 't', '-p', '1')
        open_transaction(b.kafka, 'hidden', 't')
        ctl(b.kafka, 'acl', 'add', 'bob', 'describe', '--transactional-id', '*')
        until(lambda: listed(b.kafka, 'txn', 'list') == [])


def test_the_log_names_the_loss_of_other_state(d):
    with Daemon(f'{d}/data', *OPTIONS) as b:
        queue = queues.Queue(b.kafka)
        queue.add(3)
        member = queues.Member(queue)
        assert len(member.take(1)) == 1 and member.ack((0, 0, queues.ACCEPT)) == 0
        delete(b, '__share_group_state', 'group reset GROUP --share --topic TOPIC --to start')
        ctl(b.kafka, 'group', 'reset', 'jobs', '--share', '--topic', 'jobs', '--to', 'start', '-y')
        assert sorted(queues.Member(queue).take(3)) == [0, 1, 2]
        delete(b, '__consumer_offsets', 'lose their offsets')
        ctl(b.kafka, 'topic', 'create', '_schemas', '-p', '1')
        delete(b, '_schemas', 'brings all schemas back')
        ctl(b.kafka, 'topic', 'create', '_schemas', '-p', '1', '-c', 'undo.ms=0')
        delete(b, '_schemas', 'all schemas are lost')


def test_compaction_says_that_it_leaves_the_object_store_alone(d):
    if setups.NAME == 'bystander':
        pytest.skip('this node compacts nothing')
    os.mkdir(f'{d}/store')
    with Daemon(
        f'{d}/data',
        f'--object-store-url=file://{d}/store',
        '--object-store-local-bytes=1',
        '--wal-rotation-ms=1000',
        '--log-cleaner-backoff-ms=100',
        '--log-retention-check-interval-ms=100',
    ) as b:
        c = raw.Connection(b.kafka)
        assert (
            c.create_topic('kv', replication=-1)
            == c.create_topic('local', replication=-1, configs=[('cleanup.policy', 'compact')])
            == 0
        )
        for topic in 'kv', 'local':
            assert c.produce(topic, raw.batch([os.urandom(1000)] * 100, key=b'k'))[0] == 0

        def uploaded():
            answer = messages.call(
                c.aside(Routed(b.kafka).leader(c, 'kv', 0)),
                'ListOffsets',
                8,
                ReplicaId=-1,
                Topics=[{'Name': 'kv', 'Partitions': [{'CurrentLeaderEpoch': -1, 'Timestamp': EARLIEST_LOCAL}]}],
            )
            return answer['Topics'][0]['Partitions'][0]['Offset'] > 0

        until(uploaded, 'no record leaves the disk')
        assert 'stay uncompacted' not in b.logged()
        seen, code = typed(b.kafka, 'chronik-ctl config set kv cleanup.policy=compact', 'y\n')
        assert code == 0 and 'in the object store already stay uncompacted' in seen, seen
        assert b.says('topic kv is compacted, but 1 of its partitions') and b.logged().count('stay uncompacted') == 1, (
            b.logged()
        )

        assert c.create_topic('empty', 6, replication=1) == 0
        for change in 'empty cleanup.policy=compact', '--broker all log.cleanup.policy=compact':
            seen, code = typed(b.kafka, f'chronik-ctl config set {change} --yes')
            assert code == 0, seen
