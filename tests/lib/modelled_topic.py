"""A topic of one partition that knows which records its consumers must get."""

import contextlib
import struct

from . import messages, options, raw, record_batches
from .losses import LEAP
from .record_batches import COMMIT_KEY, TRANSACTIONAL, Record
from .waiting import accepted, check_code, until

EARLIEST, LATEST, EARLIEST_LOCAL = -2, -1, -4


class Topic:
    """records: all that are stored. start, stable, end: the log start offset, last stable offset and high watermark.

    These follow from the calls alone, and `check` compares them with the broker's. Values are JSON strings."""

    def __init__(self, broker, name, headers=()):
        self.broker, self.name, self.headers = broker, name, headers
        self.configs = None
        self.records, self.aborted = [], set()
        self.start = self.end = 0
        self.producer = self.open_from = None

    @property
    def stable(self):
        return self.end if self.open_from is None else max(self.open_from, self.start)

    def limit(self, read_committed):
        return self.stable if read_committed else self.end

    def visible(self, read_committed):
        hidden = self.aborted if read_committed else ()
        return [r for r in self.records if r.offset < self.limit(read_committed) and r.offset not in hidden]

    def connect(self, **more):
        return contextlib.closing(raw.Connection(self.broker.kafka, **more))

    def call(self, api, version, **request):
        with self.connect() as c:
            return messages.call(c, api, version, **request)

    # ---- changes

    def create(self, configs):
        self.configs = configs
        with self.connect() as c:
            check_code(c.create_topic(self.name, configs=list(configs.items())))
            until(lambda: c.end_offset(self.name) == (0, 0))

    def alter(self, configs):
        with self.connect() as c:
            result = options.alter(c, options.TOPIC, self.name, configs)
        assert result[0] == 0, result

    def write(self, keys, attributes=0, padding=0):
        """Appends one batch, and returns its last record. In 'a b -a', the third record is a tombstone."""
        records = [
            Record(offset, key[1:].encode(), None)
            if key.startswith('-')
            else Record(offset, key.encode(), f'"{self.name}@{offset}{"." * padding}"'.encode())
            for offset, key in enumerate(keys.split(), self.end)
        ]
        transaction = self.name if attributes & TRANSACTIONAL else None
        producer = (*self.producer.values(), 0) if transaction else (-1, -1, -1)
        batch = record_batches.encode(records, attributes, producer, self.headers)

        with self.connect() as c:
            response = c.request(raw.PRODUCE, 4, raw.produce_body(self.name, batch, transaction=transaction))
        assert accepted(struct.unpack_from('>hq', response, 14 + len(self.name))) == self.end, self.name

        self.records += records
        self.end += len(records)
        return records[-1]

    def begin(self, keys):
        """Opens a transaction with one batch."""

        def init():
            self.call('FindCoordinator', 1, Key=self.name, KeyType=1)
            r = self.call('InitProducerId', 1, TransactionalId=self.name, TransactionTimeoutMs=900_000)
            return not r['ErrorCode'] and {name: r[name] for name in ('ProducerId', 'ProducerEpoch')}

        self.producer = until(init, 'no coordinator responds')
        fields = {'TransactionalId': self.name, 'Topics': [{'Name': self.name, 'Partitions': [0]}], **self.producer}
        added = self.call('AddPartitionsToTxn', 1, **{f'V3AndBelow{name}': value for name, value in fields.items()})
        check_code(added['ResultsByTopicV3AndBelow'][0]['ResultsByPartition'][0]['PartitionErrorCode'])

        self.open_from = self.end
        self.write(keys, TRANSACTIONAL)

    def finish(self, commit):
        check_code(self.call('EndTxn', 1, TransactionalId=self.name, Committed=commit, **self.producer)['ErrorCode'])
        self.expect_marker(commit)
        self.await_offset(LATEST, self.end)

    def trim(self, offset):
        topics = [{'Name': self.name, 'Partitions': [{'PartitionIndex': 0, 'Offset': offset}]}]
        response = self.call('DeleteRecords', 1, Topics=topics, TimeoutMs=30000)
        check_code(response['Topics'][0]['Partitions'][0]['ErrorCode'])
        self.expect_start(offset)

    def write_later(self):
        """Commits the open transaction, if there is one, and appends two records."""
        if self.open_from is not None:
            self.finish(commit=True)
        self.write('later latest')

    # ---- changes that the broker makes

    def expect_marker(self, commit):
        self.aborted |= {r.offset for r in self.records if r.offset >= self.open_from and not commit}
        self.open_from = None
        self.end += 1

    def expect_gap(self, count=1):
        self.end += count * LEAP
        self.await_offset(LATEST, self.end)

    def expect_start(self, offset):
        self.start, self.records = offset, [r for r in self.records if r.offset >= offset]
        self.await_offset(EARLIEST, offset)

    def expect_compaction(self):
        newest = {r.key: r for r in self.visible(read_committed=True)}
        self.records = [r for r in self.records if r.offset >= self.stable or r.value and newest.get(r.key) == r]

    # ---- the broker's view

    def offset(self, which, read_committed=False):
        topics = [{'Name': self.name, 'Partitions': [{'PartitionIndex': 0, 'Timestamp': which}]}]
        response = self.call('ListOffsets', 8, ReplicaId=-1, IsolationLevel=read_committed, Topics=topics)
        (partition,) = response['Topics'][0]['Partitions']
        check_code(partition['ErrorCode'])
        return partition['Offset']

    def await_offset(self, which, offset):
        until(lambda: self.offset(which) == offset, lambda: f'{self.name} is at {self.offset(which)}, not {offset}')

    def stored(self):
        """The batches as a link gets them."""
        batches, offset = [], self.start
        with self.connect(client_id='chronik-link') as c:
            while offset < self.end:
                error, _, data = c.fetch(self.name, offset)
                assert not error and data, f'{self.name} has nothing at {offset}: error {error}'
                batches += record_batches.decode(data)
                offset = batches[-1].last + 1
        return batches

    def check(self, layout):
        """layout: the `kind` of each stored batch, and 'hole' for offsets that are in none."""
        words, offset = [], self.start
        for batch in self.stored():
            words += ['hole'] * (batch.base > offset) + [kind(batch)]
            offset = batch.last + 1
        assert ' '.join(words) == layout, f'{self.name} is stored as {words}'
        self.check_records()

    def check_records(self):
        found = [r for batch in self.stored() if not batch.is_marker for r in batch.records if r.offset >= self.start]
        assert found == self.records, self.name
        offsets = self.offset(EARLIEST), self.offset(LATEST, read_committed=True), self.offset(LATEST)
        assert offsets == (self.start, self.stable, self.end), self.name


def kind(batch):
    if not batch.records:
        return 'gap' if batch.last - batch.base + 1 == LEAP else 'empty'
    if batch.is_marker:
        return 'commit' if batch.records[0].key == COMMIT_KEY else 'abort'
    return 'data' if batch.records[-1].offset == batch.last else 'thinned'
