"""A statement that sees a transaction in only some of its partitions warns."""

import collections
from concurrent.futures import ThreadPoolExecutor

from lib import Daemon, raw, until
from lib.asking import fill, sql
from lib.messages import call
from lib.secured import metric

WARNING = 'only some of its partitions'


class Producer:
    def __init__(self, b, name):
        self.c, self.name, self.sequences = raw.Connection(b.kafka), name, collections.Counter()
        until(lambda: call(self.c, 'FindCoordinator', 1, Key=name, KeyType=1)['ErrorCode'] == 0)
        given = self.ask('InitProducerId', TransactionalId=name, TransactionTimeoutMs=600000)
        self.ids = given['ProducerId'], given['ProducerEpoch']
        self.who = {'TransactionalId': name, 'ProducerId': self.ids[0], 'ProducerEpoch': self.ids[1]}

    def ask(self, api, **request):
        return until(lambda: [a for a in [call(self.c, api, 0, **request)] if a['ErrorCode'] == 0])[0]

    def joins(self, topic):
        request = {**self.who, 'Topics': [{'Name': topic, 'Partitions': [0]}]}
        response = call(self.c, 'AddPartitionsToTxn', 0, **{f'V3AndBelow{k}': v for k, v in request.items()})
        return response['ResultsByTopicV3AndBelow'][0]['ResultsByPartition'][0]['PartitionErrorCode'] == 0

    def write(self, *topics):
        for topic in topics:
            until(lambda: self.joins(topic))
            batch = raw.batch([b'{}'], 16, (*self.ids, self.sequences[topic]))
            self.c.request(raw.PRODUCE, 3, raw.produce_body(topic, batch, transaction=self.name))
            self.sequences[topic] += 1

    def commit(self):
        self.ask('EndTxn', **self.who, Committed=True)


def counts(b, between=''):
    body = sql(
        b, f"SELECT (SELECT count(*) FROM topic('debits')) d, {between} (SELECT count(*) FROM topic('credits')) c"
    ).body
    return body['rows'][0]['d'], body['rows'][0]['c'], ' '.join(body['warnings'])


def create(b):
    c = raw.Connection(b.kafka)
    assert c.create_topic('debits') == c.create_topic('credits') == 0
    return c


def test_an_open_transaction_hides_half_of_another(d):
    with Daemon(d) as b:
        create(b)
        slow, quick = Producer(b, 'slow'), Producer(b, 'quick')
        slow.write('debits')
        quick.write('debits', 'credits')
        quick.commit()
        until(lambda: counts(b)[:2] == (0, 1))
        assert WARNING in counts(b)[2]

        slow.commit()
        until(lambda: counts(b) == (2, 1, ''))


def test_writes_between_the_ends_of_two_topics(d):
    """The samples of many tables lie between them. Records outside transactions cause no warning."""
    between = ''.join(f"(SELECT 1 FROM tumble(wide, _timestamp, '{n}s') WHERE 0)," for n in range(1, 40))

    def counts_during(write):
        running = pool.submit(counts, b, between)
        while not running.done() and metric(b, 'chronik_sql_running') == 0:
            pass
        write()
        return running.result()

    def transfer():
        producer.write('debits', 'credits')
        producer.commit()

    def write_plainly():
        assert all(c.produce(topic, raw.batch([b'{}']))[0] == 0 for topic in ('debits', 'credits'))

    def splits(write):
        until(lambda: counts(b)[2] == '')
        debits, credited, warnings = counts_during(write)
        return debits < credited and [warnings]

    with Daemon(d) as b, ThreadPoolExecutor() as pool:
        c, producer = create(b), Producer(b, 'x')
        fill(c, 'wide', [{'list': [0] * 5000}] * 200, size=20, packed=True)
        transfer()
        assert WARNING in until(lambda: splits(transfer))[0]
        assert until(lambda: splits(write_plainly)) == ['']
