"""Fetch shows consumers no empty batch, and a record or marker at the last offset: over all of lib/shapes.py.

Where the last offset has neither, Fetch 11 and later get a commit marker there. Earlier versions wait as at the end.
ENDINGS has the readers that get another form."""

import contextlib
import functools
import gzip
import itertools
import struct
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib import client_python

client_python.need()
from confluent_kafka import Consumer, TopicPartition

from lib import PATIENCE_S, messages, raw, record_batches, shapes, until, web
from lib.modelled_topic import kind
from lib.record_batches import ABORT_KEY, COMMIT_KEY, CONTROL, GZIP, TRANSACTIONAL, Record

FIRST_WITH_MARKER = 11
VERSIONS = 4, 10, 11, 12, 18
AMPLE_BYTES = 1 << 20
IDLE_MS, ENDLESS_MS = 200, int(2000 * PATIENCE_S)
both_levels = pytest.mark.parametrize('read_committed', [False, True], ids=['uncommitted', 'committed'])


@pytest.fixture(scope='module')
def aged():
    with tempfile.TemporaryDirectory(prefix='chronik-test-') as directory, shapes.built(directory) as built:
        yield built


@functools.cache
def stored(topic, _end):
    return topic.stored()


@functools.cache
def id_of(topic):
    return topic.call('Metadata', 12, Topics=[{'Name': topic.name}])['Topics'][0]['TopicId']


def borders(topic):
    """The offsets around each end of a batch and each record, and one inside each batch."""
    found = {topic.start, topic.stable, topic.end}
    for b in stored(topic, topic.end):
        found |= {b.base, (b.base + b.last) // 2, b.last, *(r.offset for r in b.records)}
    return sorted({n + step for n in found for step in (-1, 0, 1) if topic.start <= n + step <= topic.end})


class Fetcher:
    """A consumer on the wire, which checks each response. positions: Topic → offset."""

    def __init__(self, aged, version, read_committed, has_session=False):
        self.connection = raw.Connection(aged.broker.kafka, PATIENCE_S)
        self.version, self.read_committed = version, read_committed
        self.session, self.epoch, self.in_session = 0, 0 if has_session else -1, {}
        self.positions = {}
        if version >= FIRST_WITH_MARKER:
            messages.call(self.connection, 'ApiVersions', 3, ClientSoftwareName='a', ClientSoftwareVersion='1')

    def due(self, topic):
        """The records and markers from the position on. A made-up marker has no value here."""
        end = topic.limit(self.read_committed)
        found = [r for batch in stored(topic, topic.end) for r in batch.records if r.offset < end]
        if self.version >= FIRST_WITH_MARKER and all(r.offset != end - 1 for r in found):
            found.append(Record(end - 1, COMMIT_KEY, None))
        return [r for r in found if r.offset >= self.positions[topic]]

    def request(self, wait_ms, partition_bytes=AMPLE_BYTES, **fields):
        """Returns pairs of a Topic and its part of the response."""
        topics = [
            {
                'Topic': topic.name,
                'TopicId': id_of(topic),
                'Partitions': [{'FetchOffset': offset, 'PartitionMaxBytes': partition_bytes}],
            }
            for topic, offset in self.positions.items()
            if self.in_session.get(topic) != offset
        ]
        fields = {'MinBytes': 1, 'SessionId': self.session, 'SessionEpoch': self.epoch, 'Topics': topics, **fields}
        response = messages.call(
            self.connection, 'Fetch', self.version, MaxWaitMs=wait_ms, IsolationLevel=self.read_committed, **fields
        )
        assert not response.get('ErrorCode')

        if self.epoch >= 0:
            self.session, self.epoch, self.in_session = response['SessionId'], self.epoch + 1, dict(self.positions)
            assert self.session
        named = {name: topic for topic in self.positions for name in (topic.name.encode(), id_of(topic))}
        return [(named[r.get('Topic') or r['TopicId']], r['Partitions'][0]) for r in response['Responses']]

    def take(self, topic, part):
        """Checks a partition's data, and moves its position as a client does."""
        position, due = self.positions[topic], self.due(topic)
        where = f'{topic.name} from {position}'
        assert part['ErrorCode'] == 0, where
        if not (batches := record_batches.decode(part['Records'])):
            return

        assert all(b.records for b in batches), f'{where}: an empty batch'
        assert all(a.last < b.base for a, b in itertools.pairwise(batches)), f'{where}: batches overlap'
        got = [r for b in batches for r in b.records if r.offset >= position]
        assert got, f'{where}: only earlier records'

        if batches[-1].is_marker and due and got[-1].offset == due[-1].offset and due[-1].value is None:
            assert batches[-1].attributes == CONTROL | TRANSACTIONAL, where
            assert batches[-1].producer not in {b.producer for b in stored(topic, topic.end)}, where
            got[-1] = got[-1]._replace(value=None)

        self.positions[topic] = end = batches[-1].last + 1
        assert end <= topic.limit(self.read_committed) and got == [r for r in due if r.offset < end], where
        delivered = [r for r in without_aborted(batches, part['AbortedTransactions']) if r.offset >= position]
        assert delivered == [r for r in topic.visible(self.read_committed) if position <= r.offset < end], where

    def read(self, positions, wait_ms=ENDLESS_MS, **limits):
        """Reads to the end. Each response must come at once, and move a position."""
        self.positions = positions
        while behind := {t.name: offset for t, offset in positions.items() if self.due(t)}:
            before = dict(positions)
            for topic, part in self.request(wait_ms, **limits):
                assert (part['HighWatermark'], part['LastStableOffset']) == (topic.end, topic.stable), topic.name
                self.take(topic, part)
            assert positions != before, f'no progress at {behind}'

    def idle(self, wait_ms):
        began = time.monotonic()
        parts = self.request(wait_ms)
        assert not [(t.name, self.positions[t], part) for t, part in parts if part['Records'] or part['ErrorCode']]
        assert time.monotonic() - began >= 0.9 * wait_ms / 1000, 'an empty response comes early, so a client would spin'


def without_aborted(batches, transactions):
    pending = {(t['FirstOffset'], t['ProducerId']) for t in transactions}
    for batch in batches:
        begun = {(first, producer) for first, producer in pending if producer == batch.producer and first <= batch.last}
        if batch.is_marker and batch.records[0].key == ABORT_KEY:
            pending -= begun
        elif not batch.is_marker and not begun:
            yield from batch.records


def starts(aged):
    return {topic: topic.start for topic in aged.topics.values()}


@pytest.mark.parametrize('name', shapes.SHAPES)
def test_one_partition_from_each_offset(aged, name):
    topic = aged.topics[name]
    for version, read_committed in itertools.product(VERSIONS, [False, True]):
        print(f'{version=} {read_committed=}')
        fetcher = Fetcher(aged, version, read_committed)
        for offset, size in itertools.product(borders(topic), [1, AMPLE_BYTES]):
            fetcher.read({topic: offset}, wait_ms=1, partition_bytes=size)
            if fetcher.positions[topic] != topic.end:
                fetcher.idle(1)


@both_levels
@pytest.mark.parametrize('version, has_session', [(4, False), (10, False), (11, False), (12, True), (18, True)])
def test_all_partitions_in_one_request(aged, version, has_session, read_committed):
    """An empty batch has 61 bytes, and a marker has 78."""
    limits = [{'partition_bytes': n} for n in (1, 61, 78, 200)] + [{'MaxBytes': n} for n in (1, 140, 1000)]
    for limit in *limits, {'MinBytes': 100 * AMPLE_BYTES, 'wait_ms': 10}, {}:
        print(limit)
        fetcher = Fetcher(aged, version, read_committed, has_session)
        fetcher.read(starts(aged), **limit)
    fetcher.idle(IDLE_MS)


# Fetch's version, that of an earlier ApiVersions, further fields, and the batch that a reader in the last gap gets.
ENDINGS = {
    'kafka-python 2.0': (4, None, {}, None),
    'a script that polls': (4, None, {'wait_ms': 0}, 'gap'),
    'a script that waits': (7, None, {}, 'empty'),
    'a script with a session': (10, None, {'SessionEpoch': 0}, 'empty'),
    'kafka-go': (10, 0, {}, None),
    'kafka-go without a wait': (10, 0, {'wait_ms': 0}, None),
    'chronik-ctl': (11, 0, {'client_id': 'chronik-ctl', 'RackId': 'chronik:stored'}, 'gap'),
    'its librdkafka': (11, 3, {'client_id': 'chronik-ctl'}, 'commit'),
    'a link behind a proxy': (10, 3, {'client_id': 'chronik-link'}, 'gap'),
    'aiokafka 0.12': (4, 0, {}, 'empty'),
    'Java 2.1': (10, 2, {'SessionEpoch': 0}, 'empty'),
    'KafkaJS': (11, 2, {}, 'commit'),
    'Java 2.8': (12, 3, {}, 'commit'),
    'a link': (13, 3, {'RackId': 'chronik:stored'}, 'gap'),
    'a client that names no software': (13, 0, {}, 'commit'),
}


@pytest.mark.parametrize('reader', ENDINGS)
def test_the_last_gap_for_each_kind_of_reader(aged, reader):
    version, api_versions, fields, ending = ENDINGS[reader]
    fetcher, topic = Fetcher(aged, version, read_committed=False), aged.topics['gap-at-the-end']
    fields = {'wait_ms': 1, **fields}
    fetcher.connection = raw.Connection(aged.broker.kafka, PATIENCE_S)
    fetcher.connection.client_id = fields.pop('client_id', 'own')
    if api_versions is not None:
        messages.call(
            fetcher.connection, 'ApiVersions', api_versions, ClientSoftwareName='a', ClientSoftwareVersion='1'
        )

    fetcher.positions = {topic: topic.records[-1].offset + 1}
    batches = record_batches.decode(fetcher.request(**fields)[0][1]['Records'])
    assert [(kind(b), b.last) for b in batches] == ([(ending, topic.end - 1)] if ending else [])


@pytest.mark.parametrize('name', ['empty-last', 'empty-last-compressed', 'thinned-last'])
def test_without_a_marker_the_last_batch_reaches_the_end(aged, name):
    fetcher, topic = Fetcher(aged, 4, read_committed=False), aged.topics[name]
    fetcher.read({topic: topic.start})
    assert fetcher.positions[topic] == topic.end


def message_offsets(data):
    """A compressed message has the offset of the last one in it. Its value follows a null key."""
    while data:
        offset, size, _, magic, attributes = struct.unpack_from('>qiIbb', data)
        message, data = data[: 12 + size], data[12 + size :]
        inner = list(message_offsets(gzip.decompress(message[26 + 8 * magic :]))) if attributes & GZIP else [0]
        yield from (offset - inner[-1] + n for n in inner)


@pytest.mark.parametrize('version', [0, 3])
def test_messages_of_the_old_formats(aged, version):
    fetcher = Fetcher(aged, version, read_committed=False)
    for topic in aged.topics.values():
        fetcher.positions, offsets = {topic: topic.start}, []
        while data := fetcher.request(1)[0][1]['Records']:
            new = [offset for offset in message_offsets(data) if offset >= fetcher.positions[topic]]
            assert new, f'{topic.name}: only earlier records'
            offsets += new
            fetcher.positions[topic] = new[-1] + 1
        assert offsets == [r.offset for r in topic.records], topic.name


@both_levels
def test_librdkafka_reaches_and_commits_the_end(aged, read_committed):
    level = 'read_committed' if read_committed else 'read_uncommitted'
    config = {'group.id': level, 'isolation.level': level, 'auto.offset.reset': 'earliest', 'check.crcs': True}
    topics = [t for t in aged.topics.values() if t.start < t.limit(read_committed)]
    ends, got = {t.name: t.limit(read_committed) for t in topics}, {t.name: [] for t in topics}
    partitions = [TopicPartition(name, 0) for name in ends]

    def short(found):
        return {p.topic: p.offset for p in found if p.offset != ends[p.topic]}

    def is_at_the_end():
        for m in consumer.consume(1000, 0.05):
            assert not m.error()
            got[m.topic()].append(Record(m.offset(), m.key(), m.value()))
        return not short(consumer.position(partitions))

    with contextlib.closing(Consumer(client_python.common(aged.broker.kafka) | config)) as consumer:
        consumer.assign(partitions)
        until(is_at_the_end, lambda: f'before the end: {short(consumer.position(partitions))}')
    assert got == {t.name: t.visible(read_committed) for t in topics}

    with topics[0].connect() as c:
        assert {name: c.committed(level, name) for name in ends} == ends


def test_later_records_wake_a_waiting_fetch(aged):
    """It comes last, since it changes the shapes."""
    fetchers = []
    for topic, version, read_committed in itertools.product(aged.topics.values(), [10, 12], [False, True]):
        fetchers.append(Fetcher(aged, version, read_committed, has_session=read_committed and version > 10))
        fetchers[-1].read({topic: topic.start})

    with ThreadPoolExecutor(len(fetchers)) as pool:
        responses = [pool.submit(fetcher.request, ENDLESS_MS) for fetcher in fetchers]
        until(lambda: web.metric(aged.broker, 'chronik_waiting_fetches') >= len(fetchers), 'not all fetches wait')
        for topic in aged.topics.values():
            topic.write_later()

    for fetcher, response in zip(fetchers, responses):
        ((topic, part),) = response.result()
        assert part['Records'], topic.name
        fetcher.take(topic, part)
        fetcher.read(fetcher.positions)
