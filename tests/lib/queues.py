"""A share group and its members over the wire. They use partition 0, unless a member names another."""

import struct
import uuid

from . import raw
from .messages import call
from .routing import GROUP, Routed
from .waiting import accepted, check_code, until

GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
OPTIONS = [
    '--offsets-topic-num-partitions',
    '2',
    '--share-coordinator-state-topic-num-partitions',
    '2',
    '--group-share-min-record-lock-duration-ms',
    '100',
]


def varint(r):
    n, r.at = raw._varint(r.data, r.at)
    return n


def field(r):
    length = varint(r)
    return None if length < 0 else r.numbers(f'{length}s')[0]


def records(data):
    """offset → (key, value, headers). Compressed batches are left out."""
    r, found = raw.Reader(data), {}
    while r.at < len(data):
        base, length, attributes, count = r.numbers('qi9xh34xi')
        if attributes & 7:
            r.at += length - 49
            continue
        for _ in range(count):
            delta = [varint(r) for _ in range(4)][3]
            found[base + delta] = field(r), field(r), {field(r).decode(): field(r) for _ in range(varint(r))}
    return found


def batch_of(key, value, header, compress=None):
    """One record with one header. compress: gzip's function."""

    def sized(*texts):
        return b''.join(raw.varint(len(text)) + text for text in texts)

    record = sized(b'\0\0\0' + sized(key, value) + raw.varint(1) + sized(*header))
    tail = raw.batch([b''], attributes=bool(compress))[21:61] + (compress or bytes)(record)
    return struct.pack('>qiibI', 0, len(tail) + 9, -1, 2, raw.crc32c(tail)) + tail


class Queue:
    """Makes a topic and a share group, both of this name. exists: the topic does. options: the group's, with _ for the dots."""

    def __init__(self, address, name='jobs', partitions=1, exists=False, **options):
        self.name = name
        self.connect(address)
        assert exists or self.c.create_topic(name, partitions, replication=-1) == 0
        self.leader()
        self.id = call(self.c, 'Metadata', 12, Topics=[{'Name': name}])['Topics'][0]['TopicId']
        self.configure(**{'share_auto_offset_reset': 'earliest', **options})
        self.epoch = 0
        until(lambda: self.heartbeat() == partitions, 'the group gets no partition')
        self.epoch = -1
        self.heartbeat()

    def connect(self, address):
        self.address = Routed(address)
        self.c = raw.Connection(self.address)

    def leader(self):
        return str(self.address.leader(self.c, self.name, 0))

    def at_coordinator(self, api, version, **request):
        return call(self.c.aside(self.address.coordinator(self.c, GROUP, self.name)), api, version, **request)

    def heartbeat(self):
        a = self.at_coordinator(
            'ShareGroupHeartbeat',
            1,
            GroupId=self.name,
            MemberId='m',
            MemberEpoch=self.epoch,
            SubscribedTopicNames=[self.name],
        )
        check_code(a['ErrorCode'], a)
        self.epoch = a['MemberEpoch']
        return a['Assignment'] and sum(len(topic['Partitions']) for topic in a['Assignment']['TopicPartitions'])

    def configure(self, **options):
        """At the leader, which then goes by them."""
        configs = [{'Name': name.replace('_', '.'), 'Value': str(value)} for name, value in options.items()]
        a = call(
            self.c.aside(self.leader()),
            'IncrementalAlterConfigs',
            1,
            Resources=[{'ResourceType': 32, 'ResourceName': self.name, 'Configs': configs}],
        )
        assert a['Responses'][0]['ErrorCode'] == 0, a

    def add(self, *sizes):
        """Produces batches of so many records. A record's value is its offset."""
        end = self.c.end_offset(self.name)[1]
        for size in sizes:
            assert self.c.produce(self.name, raw.batch([b'%d' % (end + i) for i in range(size)])) == (0, end)
            end += size

    def progress(self):
        """(start, lag)"""

        def answer():
            a = self.at_coordinator('DescribeShareGroupOffsets', 1, Groups=[{'GroupId': self.name, 'Topics': None}])
            partition = a['Groups'][0]['Topics'][0]['Partitions'][0]
            return partition['ErrorCode'] == 0 and (partition['StartOffset'], partition['Lag'])

        return until(answer, 'the group has no offsets')

    def letters(self, count):
        """Waits for so many records in dlq.NAME."""
        found = {}

        def complete():
            found.update(records(self.c.fetch(f'dlq.{self.name}', len(found))[2]))
            return len(found) >= count

        until(complete, lambda: f'LOST: {len(found)} of {count} dead letters')
        return list(found.values())


class Member:
    """A share session at the queue's leader. An acknowledgement is (first, last, type…)."""

    def __init__(self, queue, name=None, connection=None, partition=0):
        self.queue, self.name, self.epoch, self.values, self.partition = (
            queue,
            name or str(uuid.uuid4()),
            0,
            {},
            partition,
        )
        self.c = connection or raw.Connection(queue.leader())

    def request(self, api, acks=(), version=2, **more):
        batches = [
            {'FirstOffset': first, 'LastOffset': last, 'AcknowledgeTypes': types} for first, last, *types in acks
        ]
        topics = [
            {
                'TopicId': self.queue.id,
                'Partitions': [{'PartitionIndex': self.partition, 'AcknowledgementBatches': batches}],
            }
        ]
        a = call(
            self.c,
            api,
            version,
            **{
                'GroupId': self.queue.name,
                'MemberId': self.name,
                'ShareSessionEpoch': self.epoch,
                'Topics': topics,
                **more,
            },
        )
        self.epoch += a['ErrorCode'] == 0
        return a

    def fetch(self, count=500, acks=(), **more):
        """offset → delivery count"""
        a = self.request('ShareFetch', acks, **{'MaxRecords': count, 'BatchSize': count, 'ShareAcquireMode': 1, **more})
        check_code(a['ErrorCode'], a)
        got = {}
        for p in (p for topic in a['Responses'] for p in topic['Partitions']):
            check_code(p['ErrorCode'] or p['AcknowledgeErrorCode'], p)
            got |= {
                offset: r['DeliveryCount']
                for r in p['AcquiredRecords']
                for offset in range(r['FirstOffset'], r['LastOffset'] + 1)
            }
            self.values |= {offset: value for offset, (_, value, _) in records(p['Records']).items()}
        return got

    def take(self, count):
        """Fetches until it has so many records."""
        got = {}

        def complete():
            got.update(self.fetch(count - len(got), MaxWaitMs=500))
            return len(got) == count

        until(complete, lambda: f'LOST: {len(got)} of {count} records come', transient=())
        return got

    def ack(self, *acks, **more):
        """The error code."""
        a = self.request('ShareAcknowledge', acks, **more)
        return a['ErrorCode'] or a['Responses'][0]['Partitions'][0]['ErrorCode']


def log_start(c, topic='jobs'):
    return until(lambda: [accepted(c.end_offset(topic, at=-2))], 'the topic has no leader')[0]


def let_retention_run(c, limit='retention.ms'):
    """Returns after retention has emptied another topic twice."""
    witness = f'witness-{uuid.uuid4()}'
    assert (
        c.create_topic(witness, replication=-1, configs=[(limit, {'retention.ms': '1', 'retention.bytes': '0'}[limit])])
        == 0
    )
    for end in 1, 2:
        assert c.produce(witness, raw.batch([b'expires']))[0] == 0
        until(lambda end=end: log_start(c, witness) == end, 'retention does not run')


def expires_up_to(c, offset, limit='retention.ms'):
    """Checks that retention deletes the jobs before the offset, and no others."""
    until(lambda: log_start(c) >= offset, 'finished jobs stay')
    let_retention_run(c, limit)
    assert log_start(c) == offset, 'LOST: unfinished jobs'
