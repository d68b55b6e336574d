"""A client that repeats each request until the node in charge serves it, and that reads records in every codec."""

import ctypes
import ctypes.util
import functools
import gzip
import struct

from lib import raw, scheduled, secured, security, until, web
from lib.messages import call
from lib.record_batches import ABORT_KEY, CONTROL, HEADER, LENGTH_END, PREFIX, read_sized
from lib.routing import GROUP, Routed
from lib.waiting import NotYet, check_code, check_settled, check_status

CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd']
RECORDS_AT = PREFIX.size + HEADER.size
DECOMPRESSED_MAX = 1 << 16
UNCOMMITTED, COMMITTED = 0, 1
LATEST, EARLIEST, EARLIEST_LOCAL = -1, -2, -4
CONCURRENT_TRANSACTIONS = 51
ALICE = secured.basic('alice')


def http(site, request, body=None, headers=()):
    """The response's JSON, once the status is 200."""

    def attempt():
        status, response = web.ask(site.http_addresses()[0], request, {**ALICE, **dict(headers)}, body)
        check_status(status, 200, (request, response))
        return [response]

    return until(attempt, f'{request} fails')[0]


def plain(value):
    """A response in the types of JSON, without its error codes."""
    if isinstance(value, dict):
        return {k: plain(v) for k, v in value.items() if k not in ('ErrorCode', 'ErrorMessage', 'ThrottleTimeMs')}
    if isinstance(value, list | tuple):
        return [plain(v) for v in value]
    return value.decode(errors='backslashreplace') if isinstance(value, bytes) else value


def error_of(response):
    """The first error code at any depth, or 0."""
    if isinstance(response, dict):
        own = response.get('ErrorCode') or response.get('PartitionErrorCode')
        return own or error_of(list(response.values()))
    return next(filter(None, map(error_of, response)), 0) if isinstance(response, list) else 0


class Client:
    """address: a function that gives a running node's address. A request fails at any error code but the `allowed` one."""

    def __init__(self, address, user=None, client_id='raw'):
        self.address, self.user, self.client_id, self.connection = address, user, client_id, None

    def close(self):
        if self.connection:
            self.connection.close()
        self.connection = None

    def request(self, route, api, version, allowed=0, **fields):
        def attempt():
            try:
                self.connection = self.connection or security.connect(self.address(), self.user)
                node = self.connection.aside(route(Routed(self.connection.address), self.connection))
                node.client_id = raw.LISTS_ALL if api == 'Metadata' else self.client_id
                response = call(node, api, version, **fields)
            except OSError:
                self.close()
                raise

            error = error_of(response)
            check_settled(error != CONCURRENT_TRANSACTIONS, response)
            check_code(error != allowed and error, f'{api} {response}')
            return response

        return until(attempt, f'{api} is not served')

    def anywhere(self, api, version, **fields):
        return self.request(lambda address, _: address, api, version, **fields)

    def at_leader(self, topic, partition, api, version, **fields):
        return self.request(lambda address, c: address.leader(c, topic, partition), api, version, **fields)

    def at_coordinator(self, name, api, version, kind=GROUP, **fields):
        return self.request(lambda address, c: address.coordinator(c, kind, name), api, version, **fields)

    def create(self, topic, partitions=1, options=()):
        configs = [{'Name': name, 'Value': str(value)} for name, value in dict(options).items()]
        new = {'Name': topic, 'NumPartitions': partitions, 'ReplicationFactor': -1, 'Configs': configs}
        self.anywhere('CreateTopics', 4, Topics=[new], timeoutMs=30000)

    def topics(self):
        """A name → its entry in Metadata, without the broker's own topics."""
        listed = self.anywhere('Metadata', 12, Topics=None, AllowAutoTopicCreation=False)['Topics']
        return dict(sorted((t['Name'].decode(), t) for t in listed if not t['Name'].startswith(b'_')))

    def new_producer(self):
        """Its id and epoch."""
        response = self.anywhere('InitProducerId', 1, TransactionalId=None)
        return [response['ProducerId'], response['ProducerEpoch']]

    def produce(self, topic, batch, partition=0, transaction=None, allowed=0):
        data = [{'Name': topic, 'PartitionData': [{'Index': partition, 'Records': batch}]}]
        fields = {'TransactionalId': transaction, 'Acks': -1, 'TimeoutMs': 30000, 'TopicData': data}
        response = self.at_leader(topic, partition, 'Produce', 8, allowed=allowed, **fields)
        return response['Responses'][0]['PartitionResponses'][0]

    def append(self, topic, records, partition=0):
        """As a new idempotent producer, so that a repeated request stores nothing twice. Returns the first offset."""
        return self.produce(topic, scheduled.batch(records, producer=(*self.new_producer(), 0)), partition)[
            'BaseOffset'
        ]

    def offset(self, topic, partition=0, at=LATEST, isolation=UNCOMMITTED):
        topics = [{'Name': topic, 'Partitions': [{'PartitionIndex': partition, 'Timestamp': at}]}]
        fields = {'ReplicaId': -1, 'IsolationLevel': isolation, 'Topics': topics}
        response = self.at_leader(topic, partition, 'ListOffsets', 8 if at == EARLIEST_LOCAL else 5, **fields)
        return response['Topics'][0]['Partitions'][0]['Offset']

    def fetch(self, topic, partition, offset, isolation=UNCOMMITTED):
        """Waits for at least one batch. Returns the whole ones, and the aborted transactions."""
        wanted = {'Partition': partition, 'FetchOffset': offset, 'PartitionMaxBytes': 8 << 20}
        fields = {'MinBytes': 1, 'IsolationLevel': isolation, 'Topics': [{'Topic': topic, 'Partitions': [wanted]}]}

        def attempt():
            response = self.at_leader(topic, partition, 'Fetch', 11, **fields)['Responses'][0]['Partitions'][0]
            data, batches = response['Records'] or b'', []
            while len(data) >= (size := LENGTH_END + int.from_bytes(data[8:LENGTH_END], 'big')):
                batches.append(data[:size])
                data = data[size:]
            if not batches:
                raise NotYet(response)
            return batches, response['AbortedTransactions']

        return until(attempt, f'{topic}/{partition} has nothing at {offset}')

    def read(self, topic, partition=0, isolation=UNCOMMITTED):
        """All records that a consumer gets, as scheduled.Stored."""
        offset, end = self.offset(topic, partition, EARLIEST), self.offset(topic, partition, LATEST, isolation)
        records = []
        while offset < end:
            batches, aborted = self.fetch(topic, partition, offset, isolation)
            for batch in batches:
                attributes, _, _, _, producer, _, _, count = HEADER.unpack_from(batch, PREFIX.size)
                found, behind = scheduled.records_of(decompressed(batch), partition)
                begun = [t for t in aborted if t['ProducerId'] == producer and t['FirstOffset'] < behind]
                if attributes & CONTROL and count and ABORT_KEY == marker_key(batch):
                    aborted = [t for t in aborted if t not in begun]
                records += [r for r in found if r.offset >= offset and not begun]
                offset = behind
        return records

    def values(self, topic, partition=0, isolation=UNCOMMITTED):
        return [r.value for r in self.read(topic, partition, isolation)]


def marker_key(batch):
    return read_sized(read_sized(batch, RECORDS_AT)[0], 3)[0]  # behind the attributes and two deltas of 0


def codec_of(batch):
    return CODECS[HEADER.unpack_from(batch, PREFIX.size)[0] & 7]


def decompressed(batch):
    """The batch without its codec. Its length and checksum are stale."""
    decompress = {'none': bytes, 'gzip': gzip.decompress, 'snappy': unsnappy, 'lz4': unlz4, 'zstd': unzstd}
    head = bytearray(batch[:RECORDS_AT])
    head[PREFIX.size + 1] &= ~7
    return bytes(head) + decompress[codec_of(batch)](batch[RECORDS_AT:])


@functools.cache
def library(name):
    return ctypes.CDLL(ctypes.util.find_library(name))


def output():
    return ctypes.create_string_buffer(DECOMPRESSED_MAX), ctypes.c_size_t(DECOMPRESSED_MAX)


def unsnappy(data):
    """One block, bare or in Java's frame."""
    if data.startswith(b'\x82SNAPPY'):
        assert struct.unpack_from('>i', data, 16)[0] == len(data) - 20
        data = data[20:]

    out, size = output()
    assert library('snappy').snappy_uncompress(data, ctypes.c_size_t(len(data)), out, ctypes.byref(size)) == 0
    return out.raw[: size.value]


def unlz4(data):
    lz4, context, taken = library('lz4'), ctypes.c_void_p(), ctypes.c_size_t(len(data))
    out, size = output()
    assert lz4.LZ4F_createDecompressionContext(ctypes.byref(context), 100) == 0
    left = lz4.LZ4F_decompress(context, out, ctypes.byref(size), data, ctypes.byref(taken), None)
    lz4.LZ4F_freeDecompressionContext(context)

    assert left == 0
    return out.raw[: size.value]


def unzstd(data):
    out, size = output()
    length = library('zstd').ZSTD_decompress(out, size, data, ctypes.c_size_t(len(data)))
    assert length >= 0
    return out.raw[:length]
