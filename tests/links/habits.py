"""A proxy that makes a single Chronik behave as Redpanda or Event Hubs are reported to. The real services were not tried.

    with Habits(broker.kafka, 'no-topic-ids', 'no-markers') as other:  # or *REDPANDA, *EVENT_HUBS
        links.flags('old', other.address, follow='orders')

It is a Cutter, so it also breaks connections. A test writes and reads at the broker's own address."""

import collections
import contextlib
import struct
import time

from lib import PATIENCE_S, raw
from lib.cutter import Cutter
from lib.messages import decode, encode, schemas

REDPANDA = (
    'begin-batch',  # a transaction begins with a batch of its own, and an abort is listed by that offset
    'retention-by-arrival',  # a topic that is created with KEEPS_OLD_RECORDS reports a retention of 7 days
    'no-topic-ids',  # Metadata 8, Fetch 11
    'roles',  # each topic with an ACL also denies READ to ROLE
    'no-markers',  # a fetch ends at the stable offset, and lacks markers and aborted batches
    'timestamp-bounds',  # a batch is refused if its time is a day off, or -1
)
EVENT_HUBS = (
    'no-compression',  # a compressed batch gets UNSUPPORTED_FOR_MESSAGE_FORMAT
    'old-metadata',  # Metadata 5, Fetch 6
)
NEWEST = {
    'no-topic-ids': {'Produce': 7, 'Fetch': 11, 'ListOffsets': 4, 'Metadata': 8},
    'old-metadata': {'Produce': 7, 'Fetch': 6, 'Metadata': 5, 'DescribeConfigs': 2},
}
KEEPS_OLD_RECORDS = ('retention.ms', '999999999999')
ROLE = 'RedpandaRole:interns'

RECEIPTS = b'_chronik_receipts'
DAY_MS = 86400000
CODEC, TRANSACTIONAL, CONTROL = 7, 16, 32
INVALID_TIMESTAMP, UNSUPPORTED_FOR_MESSAGE_FORMAT = 32, 43
TOPIC, READ, DENY = 2, 3, 2
NAMES = {key: name.removesuffix('Request') for name, (key, *_) in schemas().items() if name.endswith('Request')}

Batch = collections.namedtuple('Batch', 'offset attributes time producer data')


def batches(data):
    while len(data) >= 12 and (size := 12 + int.from_bytes(data[8:12], 'big')) <= len(data):
        yield Batch(*struct.unpack_from('>q13xh4xq8xq', data), data[:size])
        data = data[size:]


def committed(partition):
    """The batches of a fetched partition that a consumer with read_committed delivers."""
    aborts = [(a['ProducerId'], a['FirstOffset']) for a in partition['AbortedTransactions']]
    for batch in batches(partition['Records'] or b''):
        begun = [a for a in aborts if a[0] == batch.producer and a[1] <= batch.offset]
        if batch.attributes & CONTROL:
            aborts = [a for a in aborts if a not in begun]
        elif not (begun and batch.attributes & TRANSACTIONAL):
            yield batch


def edit(frame, header_end, name, version, change):
    """Returns the frame after change(message)."""
    _, flexibles, root = schemas()[name]
    flexible = version in flexibles
    at = header_end + (flexible and name != 'ApiVersionsResponse')
    message = decode(root, raw.Reader(frame[at:]), version, flexible)
    before = repr(message)

    change(message)
    if repr(message) == before:  # it keeps its tagged fields
        return frame

    body = frame[4:at] + encode(root, message, version, flexible)
    return struct.pack('>i', len(body)) + body


class Habits(Cutter):
    """shown: how often each habit has changed a message."""

    def __init__(self, broker, *habits):
        assert set(habits) <= {*REDPANDA, *EVENT_HUBS}, habits
        self.broker, self.habits, self.shown = broker, set(habits), collections.Counter()
        super().__init__(broker)

    def shows(self, habit):
        self.shown[habit] += habit in self.habits
        return habit in self.habits

    def translate(self, frame):
        key, version, client_len = struct.unpack_from('>hh4xh', frame, 4)
        api, refused = NAMES[key], []
        on_request, on_response = {
            'ApiVersions': (None, self._limit_versions),
            'AddPartitionsToTxn': (self._begin, None),
            'Produce': (lambda request: self._refuse(request, refused), lambda r: r['Responses'].extend(refused)),
            'Fetch': (self._widen_fetch, self._filter_fetch),
            'DescribeConfigs': (None, self._report_retention),
            'DescribeAcls': (None, self._deny_role),
        }.get(api, (None, None))

        if on_request:
            frame = edit(frame, 14 + max(client_len, 0), f'{api}Request', version, on_request)
        return frame, lambda r: edit(r, 8, f'{api}Response', version, on_response) if on_response else r

    def _limit_versions(self, response):
        for habit in filter(self.shows, NEWEST):
            for api in response['ApiKeys']:
                api['MaxVersion'] = min(api['MaxVersion'], NEWEST[habit].get(NAMES.get(api['ApiKey']), 1 << 14))

    def _begin(self, request):
        """Only the receipts get the batch, since the readers of other topics would see it."""
        for topic in request.get('V3AndBelowTopics', ()):
            if topic['Name'] == RECEIPTS and 'begin-batch' in self.habits:
                with contextlib.closing(raw.Connection(self.broker, PATIENCE_S)) as c:
                    c.produce(RECEIPTS.decode(), raw.batch([b''], key=b'begin'), topic['Partitions'][0])

    def _error_of(self, topic):
        for batch in (b for partition in topic['PartitionData'] for b in batches(partition['Records'])):
            if batch.attributes & CODEC and self.shows('no-compression'):
                return UNSUPPORTED_FOR_MESSAGE_FORMAT
            if abs(batch.time - time.time() * 1000) > DAY_MS and self.shows('timestamp-bounds'):
                return INVALID_TIMESTAMP
        return 0

    def _refuse(self, request, refused):
        for topic in list(request['TopicData']):
            if code := self._error_of(topic):
                parts = [{'Index': p['Index'], 'ErrorCode': code, 'BaseOffset': -1} for p in topic['PartitionData']]
                refused.append({**topic, 'PartitionResponses': parts})
                request['TopicData'].remove(topic)

    def _widen_fetch(self, request):
        """The response is to list the aborts, and to reach behind the batches that are left out."""
        if 'no-markers' in self.habits:
            request['IsolationLevel'] = 1
            for partition in (p for topic in request['Topics'] for p in topic['Partitions']):
                partition['PartitionMaxBytes'] = max(partition['PartitionMaxBytes'], 1 << 20)

    def _filter_fetch(self, response):
        for partition in (p for topic in response['Responses'] for p in topic['Partitions']):
            if partition['Records'] and self.shows('no-markers'):
                partition.update(Records=b''.join(b.data for b in committed(partition)), AbortedTransactions=[])
            for abort in partition['AbortedTransactions']:
                abort['FirstOffset'] -= self.shows('begin-batch')

    def _report_retention(self, response):
        for config in (c for result in response['Results'] for c in result['Configs']):
            option = config['Name'].decode(), (config['Value'] or b'').decode()
            if option == KEEPS_OLD_RECORDS and self.shows('retention-by-arrival'):
                config['Value'] = str(7 * DAY_MS)

    def _deny_role(self, response):
        for resource in response['Resources']:
            if resource['ResourceType'] == TOPIC and self.shows('roles'):
                resource['Acls'].append({'Principal': ROLE, 'Host': '*', 'Operation': READ, 'PermissionType': DENY})
