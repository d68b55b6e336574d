"""Edges that forward a topic, a reader of their target, and the scenarios that hold for any target.

A target has `address`, `call` and `create`, as kafkas.Kafka has them."""

import collections
import contextlib
import os
import shutil
import threading

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition

from lib import CHRONIKD, PATIENCE_S, Daemon, client_python, links, raw, security, until
from lib.cutter import WAYS, Cutter
from lib.messages import call

RECEIPTS = '_chronik_receipts'
NOT_APPENDED = (3, 5, 6)  # the partition has no leader yet


class Target(Daemon):
    def __init__(self, d, *options):
        super().__init__(
            d,
            *options,
            port='kept',
            wait=90,
            command=[CHRONIKD, 'start', '--data-dir', f'{d}/hq', '--bind', '127.0.0.1', '--http-port', '0'],
        )
        self.address = self.kafka

    def call(self, api, version, **request):
        with contextlib.closing(raw.Connection(self.address, PATIENCE_S)) as c:
            return call(c, api, version, **request)

    def create(self, topic, partitions=1, configs=None):
        with contextlib.closing(raw.Connection(self.address, PATIENCE_S)) as c:
            assert (
                c.create_topic(topic, partitions, 1, [(name, str(value)) for name, value in (configs or {}).items()])
                == 0
            )

    def allow(self, user, operation, resource, name, prefixed=False):
        acl = {
            'ResourceType': security.RESOURCES[resource],
            'ResourceName': name,
            'ResourcePatternType': 3 + prefixed,
            'Principal': f'User:{user}',
            'Host': '*',
            'Operation': security.OPERATIONS[operation],
            'PermissionType': 3,
        }
        assert self.call('CreateAcls', 1, Creations=[acl])['Results'][0]['ErrorCode'] == 0


class Edge(Daemon):
    """chronikd with the link `hq`. written: partition and offset → key and value, of each record that the target is to get."""

    def __init__(self, d, servers, topic='t', partitions=1, name='edge', options=(), env=None, configs=(), **link):
        flags = links.flags('hq', servers, forward=topic, edge=name, **link)
        self.link = links.Link(self, 'hq')
        self.directory, self.topic, self.partitions, self.name, self.written = (
            f'{d}/{topic}-{name}',
            topic,
            partitions,
            name,
            {},
        )
        super().__init__(self.directory, *flags, *options, env=env, wait=90)
        with contextlib.ExitStack() as failing:
            failing.push(self)
            until(
                lambda: self.ask(raw.Connection.create_topic, topic, partitions, -1, configs) in (0, 36),
                'the topic is not created',
            )
            failing.pop_all()

    def ask(self, function, *arguments, **named):
        with contextlib.closing(raw.Connection(self.kafka, PATIENCE_S)) as c:
            return function(c, *arguments, **named)

    def offer(self, values, key=None, partition=0):
        """Returns the error of one produce."""
        code, base = self.ask(raw.Connection.produce, self.topic, raw.batch(values, key=key), partition)
        self.written.update({(partition, base + i): (key, value) for i, value in enumerate(values) if not code})
        return code

    def put(self, values, key=None, partition=0):
        (code,) = until(
            lambda: (code := self.offer(values, key, partition)) not in NOT_APPENDED and [code],
            'no leader',
            transient=(),
        )
        assert code == 0, f'error {code}'

    def write(self, count=5, size=20):
        """Gives each partition so many records for each of three keys, and without a key."""
        for partition in range(self.partitions):
            for key in (b'a', b'b', b'c', None):
                self.put([os.urandom(size) for _ in range(count)], key, partition)

    def rows(self):
        return self.link.rows()

    def total(self, count):
        return sum(row[count] for row in self.rows())

    def drain(self):
        until(
            lambda: [(row['state'], row['lag']) for row in self.rows()] == [('forwarding', 0)] * self.partitions,
            lambda: f'{self.rows()}\n{self.logged()[-2000:]}',
        )

    def reaches(self, state, reason=''):
        until(
            lambda: any(row['state'] == state and reason in (row['reason'] or '') for row in self.rows()),
            lambda: f'not {state}, {reason}: {self.rows()}',
        )

    def crash(self):
        self.kill()
        self.start()


@contextlib.contextmanager
def writing(*edges):
    """Writes in the background."""
    done, failures = threading.Event(), []

    def write():
        try:
            while not done.wait(0.1):
                for edge in edges:
                    edge.write()
        except Exception as e:
            failures.append(e)

    (thread := threading.Thread(target=write)).start()
    try:
        yield
    finally:
        done.set()
        thread.join()
    assert not failures, failures


def read(address, topic, isolation='read_committed'):
    """All messages, by librdkafka."""
    settings = {
        'group.id': 'reader',
        'enable.auto.commit': False,
        'enable.partition.eof': True,
        'fetch.wait.max.ms': 10,
        'check.crcs': True,
    }
    with contextlib.closing(Consumer({**client_python.common(address), **settings, 'isolation.level': isolation})) as c:
        left, found = set(until(lambda: c.list_topics(topic, 10).topics[topic].partitions, f'{topic} is missing')), []
        c.assign([TopicPartition(topic, p, OFFSET_BEGINNING) for p in left])

        def ended():
            for m in c.consume(100000, 0.01):
                if not m.error():
                    found.append(m)
                elif m.error().code() == KafkaError._PARTITION_EOF:
                    left.discard(m.partition())
            return not left

        until(ended, f'{topic} has no end', transient=())
    return found


def is_stable(address, topic):
    """Whether no transaction is open in the topic."""
    with contextlib.closing(raw.Connection(address.split(',')[0])) as c:
        nodes, topics = c.metadata(topic, create=False)
    for partition, (leader, *_) in topics[topic].items():
        with contextlib.closing(raw.Connection(nodes[leader])) as c:
            asked = [{'Name': topic, 'Partitions': [{'PartitionIndex': partition, 'Timestamp': -1}]}]
            stable = call(c, 'ListOffsets', 2, ReplicaId=-1, IsolationLevel=1, Topics=asked)['Topics'][0]['Partitions'][
                0
            ]['Offset']
            if c.end_offset(topic, partition) != (0, stable):
                return False
    return True


def read_stable(address, topic):
    until(lambda: is_stable(address, topic), f'a transaction stays open in {topic}')
    return read(address, topic)


def origin(message):
    name, value = message.headers()[-1]
    edge, topic_id, partition, offset, _ = value.decode().split('/')
    assert name == 'chronik.origin' and len(topic_id) == 22
    return edge, int(partition), int(offset)


def check(hq, *edges, topic=None, doubles=0):
    """The target has each written record, in order, and so many twice; None allows any number. Returns its messages."""
    for edge in edges:
        edge.drain()
    messages, found, last = read_stable(hq.address, topic or edges[0].topic), {}, collections.defaultdict(lambda: -1)
    for m in messages:
        if (place := origin(m)) not in found:
            lane = (*place[:2], m.partition())
            assert place[2] > last[lane], f'LOST order at {place}'
            found[place], last[lane] = (m.key(), m.value()), place[2]
    assert len({m.headers()[-1] for m in messages}) == len(found), 'DOUBLED: a record has two origins'
    wanted = {(edge.name, *place): record for edge in edges for place, record in edge.written.items()}
    assert found == wanted, (
        f'LOST {sorted(wanted.keys() - found.keys())[:9]}, or has too many: {sorted(found.keys() - wanted.keys())[:9]}'
    )
    assert doubles in (None, len(messages) - len(found)), f'DOUBLED {len(messages) - len(found)} records'
    return messages


def leave_in_doubt(edge, line, committed):
    """The line goes down at the EndTxn for five new records."""
    edge.drain()
    line.plan('EndTxn', 'response' if committed else 'request', then_down=True)
    edge.put([os.urandom(9) for _ in range(5)])
    line.wait_for_cuts()


def cut_each_request(d, hq):
    hq.create('cuts', 3)
    with Cutter(hq.address) as line, Edge(d, line.address, 'cuts') as edge:
        for way in WAYS:
            for api in (
                'AddPartitionsToTxn',
                'Produce',
                'EndTxn',
                'Metadata',
                'FindCoordinator',
                'InitProducerId',
                'Fetch',
            ):
                edge.drain()
                if api in ('Metadata', 'FindCoordinator', 'InitProducerId', 'Fetch'):  # these settle a range in doubt
                    line.plan('EndTxn', way)
                line.plan(api, way)
                edge.write()
                line.wait_for_cuts()
        edge.write()
        assert len(check(hq, edge)) < len(read(hq.address, 'cuts', 'read_uncommitted')), 'nothing was aborted'
        assert edge.total('resent') == edge.total('lost') == 0


def cut_at_least_once(d, hq):
    hq.create('least', 3)
    with Cutter(hq.address) as line, Edge(d, line.address, 'least', delivery='at-least-once') as edge:
        for way in WAYS:
            line.plan('Produce', way)
            line.plan('InitProducerId', way)
            edge.write()
            line.wait_for_cuts()
            edge.drain()
        assert len(check(hq, edge, doubles=None)) > len(edge.written)

        del line.seen['Fetch']  # each reconnection has compared the last record
        edge.write()
        edge.drain()
        assert not line.seen['FindCoordinator'] and not line.seen['Fetch']


def stop_in_a_transaction(d, hq):
    """The second stop gets no response to its abort. sim_link checks how soon the transaction ends."""
    hq.create('stops', 2)
    with Cutter(hq.address) as line, Edge(d, line.address, 'stops') as edge:
        for answers in (True, False):
            edge.drain()
            epochs = line.seen['InitProducerId']
            line.plan('Produce', 'silence')
            edge.write()
            line.wait_for_cuts()
            if not answers:
                line.plan('InitProducerId', 'silence')
            assert edge.stop(timeout=PATIENCE_S) == 0
            until(lambda epochs=epochs: line.seen['InitProducerId'] > epochs, 'the stop does not abort the transaction')
            read_stable(hq.address, 'stops')
            edge.start()
        check(hq, edge)


def refuse_records(d, hq):
    """One record is too large, and some lack the key that a compacted topic needs. The others fit only in smaller batches."""
    hq.create('picky', 2, {'max.message.bytes': 20000, 'cleanup.policy': 'compact', 'min.compaction.lag.ms': 86400000})
    with Edge(d, hq.address, 'picky', paused='true', topic_cleanup_policy='compact') as edge:
        for bad, key in (([os.urandom(30000)], b'k'), ([b'x'] * 5000, None), ([os.urandom(30000)], b'k')):
            edge.put([os.urandom(1000) for _ in range(100)], b'k')
            good = dict(edge.written)
            edge.put(bad, key)
            edge.written = good
        edge.put([b'last'], b'k')
        edge.link.set(paused='false')
        edge.reaches('refused', 'offset 100 with MESSAGE_TOO_LARGE')
        assert len(read_stable(hq.address, 'picky')) == 100
        edge.link.command('skip', 'picky')
        edge.reaches('refused', 'offset 201 with INVALID_RECORD')
        edge.link.set(errors='skip')
        check(hq, edge)
        assert edge.total('lost') == 5002


def fit_the_topic(d, hq):
    """A new topic at the target suits the local one. Where it would delete a record from 1970, the link stops."""
    table = {'cleanup.policy': 'compact', 'max.message.bytes': '5000000'}
    for topic, local, link, wanted, stops in (
        ('shared', table, {}, {'retention.ms': '-1', 'max.message.bytes': '5001024'}, False),
        ('own', table, {'to': 'edge.{topic}'}, {'cleanup.policy': 'compact', 'max.message.bytes': '5001024'}, False),
        ('kept', {'retention.ms': '-1'}, {}, {'retention.ms': '-1'}, False),
        ('chosen', {'retention.ms': '-1'}, {'topic_retention_ms': 86400000}, {'retention.ms': '86400000'}, True),
        ('brief', {'retention.ms': '1000'}, {}, {}, True),
    ):
        with Edge(d, hq.address, topic, configs=list(local.items()), **link) as edge:
            edge.drain()
            p = Producer(client_python.common(edge.kafka))
            p.produce(topic, b'old', b'k', timestamp=1)
            p.flush(PATIENCE_S)

            if stops:
                edge.reaches('refused', f"the target's retention.ms of {wanted.get('retention.ms', 604800000)}")
            else:
                edge.link.caught_up(topic, {0: 1})

            name = link.get('to', topic).format(topic=topic)
            asked = [{'ResourceType': 2, 'ResourceName': name, 'ConfigurationKeys': None}]
            configs = hq.call('DescribeConfigs', 1, Resources=asked)['Results'][0]['Configs']
            assert {c['Name'].decode(): c['Value'].decode() for c in configs if c['ConfigSource'] == 1} == wanted, topic
            assert len(read_stable(hq.address, name)) == (0 if stops else 1)


def delete_receipts(hq):
    until(lambda: is_stable(hq.address, RECEIPTS), 'the receipt is not committed')
    with contextlib.closing(raw.Connection(hq.address, PATIENCE_S)) as c:
        assert call(c, 'DeleteTopics', 1, TopicNames=[RECEIPTS], TimeoutMs=60000)['Responses'][0]['ErrorCode'] == 0
        until(lambda: RECEIPTS not in c.metadata(create=False)[1], 'the receipts stay')


def lose_the_receipts(d, hq):
    with Cutter(hq.address) as line, Edge(d, line.address, 'receiptless') as edge:
        for _ in range(2):  # the second receipt is at offset 0 or near it, as in the next new log
            leave_in_doubt(edge, line, committed=True)
            delete_receipts(hq)
            line.up = True
            check(hq, edge)
            assert edge.total('resent') == 0


def clone(d, hq):
    """Both have the same transactional id and the same range in doubt, and then other records at the same offsets."""
    with Cutter(hq.address) as line, Edge(d, line.address, 'clones') as first:
        leave_in_doubt(first, line, committed=True)
        first.kill()
        shutil.copytree(first.directory, f'{d}/copy/clones-edge')
        line.up = True
        first.start()
        with Edge(f'{d}/copy', line.address, 'clones') as second:

            def take_turns():
                for edge in (first, second) * 2:
                    edge.write()
                    edge.drain()
                return 'perhaps a copy of this node' in first.logged() + second.logged()

            until(take_turns, 'no clone draws a new id', transient=())
            messages = read_stable(hq.address, 'clones')
            values = [m.value() for m in messages]
            assert len({m.headers()[-1] for m in messages}) == len(values), 'LOST: different records have one origin'
            assert sorted(values) == sorted(value for edge in (first, second) for _, value in edge.written.values()), (
                'LOST or DOUBLED'
            )


def grant_one_by_one(d, hq, login):
    """The target also has `allow`."""
    login = {name.replace('.', '_'): value for name, value in login.items()}
    with Edge(d, login['bootstrap_servers'], 'guarded', delivery='at-least-once', **login) as edge:
        edge.write()
        edge.reaches('denied', "WRITE on the target's topic guarded")
        hq.allow('link', 'WRITE', 'topic', 'guarded')
        edge.reaches('denied', "CREATE on the target's topic guarded")
        hq.create('guarded', 2)
        edge.drain()
        edge.link.set(delivery='exactly-once')
        for reason, *acl in (
            (f"WRITE on the target's topic {RECEIPTS}", 'WRITE', 'topic', RECEIPTS),
            (f"CREATE on the target's topic {RECEIPTS}", 'CREATE', 'topic', RECEIPTS),
            (
                'WRITE on the transactional ids with the prefix chronik.edge.',
                'WRITE',
                'transactional-id',
                'chronik.edge.',
                True,
            ),
            (f"READ and WRITE on the target's topic {RECEIPTS}", 'READ', 'topic', RECEIPTS),
        ):
            edge.reaches('denied', reason)
            edge.write()
            hq.allow('link', *acl)
        check(hq, edge)
