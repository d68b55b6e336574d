"""Edges forward to Apache Kafka 3.9 and 4.4: to one broker with ACLs and short expiry times, and to three that fail over."""

import pytest

from lib import client_python, until

client_python.need()
import edges
import kafkas
from edges import RECEIPTS, Edge, check, leave_in_doubt

from lib.cutter import Cutter

FORGETFUL = {
    'transactional.id.expiration.ms': 3000,
    'transaction.remove.expired.transaction.cleanup.interval.ms': 500,
    'producer.id.expiration.ms': 3000,
    'producer.id.expiration.check.interval.ms': 500,
    'transaction.abort.timed.out.transaction.cleanup.interval.ms': 500,
    'transaction.max.timeout.ms': 10000,
}


def stay_away_until_forgotten(d, kafka):
    """Meanwhile Kafka aborts the open transaction, forgets all three ids, and compacts the receipts."""
    kafka.create('away', 2)
    eager = [
        {'Name': name, 'Value': value} for name, value in (('segment.ms', '100'), ('min.cleanable.dirty.ratio', '0'))
    ]
    assert not kafka.call(
        'IncrementalAlterConfigs', 0, Resources=[{'ResourceType': 2, 'ResourceName': RECEIPTS, 'Configs': eager}]
    )['Responses'][0]['ErrorCode']
    with (
        Cutter(kafka.address) as one,
        Edge(d, one.address, 'away', name='committed') as committed,
        Cutter(kafka.address) as two,
        Edge(d, two.address, 'away', name='aborted') as aborted,
        Edge(d, kafka.address, 'away', name='idle') as idle,
    ):
        leave_in_doubt(committed, one, True)
        leave_in_doubt(aborted, two, False)
        last = edges.read(kafka.address, RECEIPTS, 'read_uncommitted')[-1].offset()
        until(lambda: not kafka.call('ListTransactions', 0)['TransactionStates'], 'Kafka keeps the ids')
        with edges.writing(idle):
            until(
                lambda: last not in [m.offset() for m in edges.read(kafka.address, RECEIPTS, 'read_uncommitted')],
                'the cleaner does not run',
            )
        one.up = two.up = True
        check(kafka, committed, aborted, idle)


def one_broker(d, version):
    with kafkas.Kafka(d, version, secure=True, properties=FORGETFUL) as kafka:
        edges.grant_one_by_one(d, kafka, kafka.login('SCRAM-SHA-512'))
        for scenario in (
            edges.cut_each_request,
            edges.cut_at_least_once,
            edges.refuse_records,
            edges.lose_the_receipts,
            edges.clone,
            edges.stop_in_a_transaction,
            edges.fit_the_topic,
            stay_away_until_forgotten,
        ):
            scenario(d, kafka)


def victims(kafka):
    """The leader of the receipts, and a coordinator of transactions. Each also leads partitions of the records."""

    def coordinators():
        return until(
            lambda: [node for node in kafka.nodes if kafka.call('ListTransactions', 0, node)['TransactionStates']],
            'no broker has the ids',
        )

    first = kafka.leader(RECEIPTS)
    is_both = first in coordinators()
    yield first
    if not is_both:
        kafka.start(first)
        kafka.wait_in_sync()
        yield coordinators()[0]


def three_brokers(d, version):
    with kafkas.Kafka(d, version, nodes=3) as kafka:
        kafka.create('once', 6)
        kafka.create('least', 6)
        with (
            Edge(d, kafka.address, 'once', 3) as once,
            Edge(d, kafka.address, 'least', delivery='at-least-once') as least,
        ):

            def go_on():
                for edge in (once, least):
                    end = edge.total('end')
                    until(lambda edge=edge, end=end: edge.total('position') > end, edge.rows)

            once.drain()
            for node in victims(kafka):
                with edges.writing(once, least):
                    go_on()
                    kafka.kill(node)
                    go_on()
            kafka.address = kafka.address_of(kafka.running()[0])
            check(kafka, once)
            check(kafka, least, doubles=None)


def test_one_broker_of_3_9(d):
    one_broker(d, '3.9')


def test_one_broker_of_4_4(d):
    one_broker(d, '4.4')


def test_three_brokers_of_3_9(d):
    three_brokers(d, '3.9')


def test_three_brokers_of_4_4(d):
    three_brokers(d, '4.4')


@pytest.fixture(scope='module', autouse=True)
def prepared():
    kafkas.need()
