"""The wire client: Kafka's protocol by hand, as far as the tests need it. They send what no client library would."""
import ctypes
import glob
import os
import socket
import struct
import subprocess
import time

from .waiting import RETRIABLE_CODES, check_code

PRODUCE, FETCH, LIST_OFFSETS, METADATA, API_VERSIONS, CREATE_TOPICS, DELETE_TOPICS, INIT_PRODUCER_ID = \
    0, 1, 2, 3, 18, 19, 20, 22
OFFSET_COMMIT, OFFSET_FETCH, FIND_COORDINATOR = 8, 9, 10
DESCRIBE_CONFIGS, DESCRIBE_CLUSTER = 32, 60
LISTS_ALL = 'chronik-ctl'  # with this client id, the list of all topics has the scheduling topics too

_TABLE = []
for _n in range(256):
    for _ in range(8):
        _n = _n >> 1 ^ (0x82F63B78 if _n & 1 else 0)
    _TABLE.append(_n)


def crc32c(data):
    crc = 0xFFFFFFFF
    for b in data:
        crc = crc >> 8 ^ _TABLE[(crc ^ b) & 255]
    return crc ^ 0xFFFFFFFF


def build_crc32c(directory):
    """The broker's own CRC-32C as a shared library, for tests that send a lot; its path."""
    root = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
    path = os.path.join(directory, 'crc32c.so')
    subprocess.run(['cc', '-std=c11', '-D_GNU_SOURCE', '-O2', '-shared', '-fPIC', f'-I{root}/lib', f'-I{root}/include', '-o', path,
                    f'{root}/lib/platform/base/assert.c', *glob.glob(f'{root}/lib/platform/base/crc32c*.c')], check=True)
    return path


def use_crc32c(path):
    global crc32c
    function = ctypes.CDLL(path).cnk_crc32c
    function.restype = ctypes.c_uint32
    crc32c = lambda data: function(ctypes.c_uint32(0), bytes(data), ctypes.c_size_t(len(data)))  # noqa: E731


def uvarint(n):
    out = bytearray()
    while n & ~0x7F:
        out.append(n & 0x7F | 0x80)
        n >>= 7
    out.append(n)
    return bytes(out)


def varint(n):
    return uvarint(n << 1 ^ n >> 63)


def batch(values, attributes=0, producer=(-1, -1, -1), key=None, headers=(), ms=None):
    """producer: its id, epoch and first sequence. All records get the key, and the dictionary of headers."""
    before = varint(-1) if key is None else varint(len(key)) + key
    behind = varint(len(headers)) + b''.join(varint(len(text)) + text for name in headers for text in (name, headers[name]))
    records = bytearray()
    for i, value in enumerate(values):
        body = b'\0' + varint(0) + varint(i) + before + varint(len(value)) + value + behind
        records += varint(len(body)) + body
    ms = ms or int(time.time() * 1000)
    tail = struct.pack('>hiqqqhii', attributes, len(values) - 1, ms, ms, *producer, len(values)) + records
    return struct.pack('>qiibI', 0, len(tail) + 9, -1, 2, crc32c(tail)) + tail


def string(s):
    return struct.pack('>h', len(s.encode())) + s.encode()


def frame(key, version, body, correlation=1, client_id='raw'):
    f = struct.pack('>hhi', key, version, correlation) + string(client_id) + body
    return struct.pack('>i', len(f)) + f


def create_topic_body(name, partitions=1, replication=1, configs=()):
    """configs: pairs of texts"""
    return struct.pack('>i', 1) + string(name) + struct.pack('>ihii', partitions, replication, 0, len(configs)) + \
        b''.join(string(text) for pair in configs for text in pair) + struct.pack('>ib', 30000, 0)


def produce_body(topic, data, partition=0, acks=-1, timeout_ms=30000, transaction=None):
    return (string(transaction) if transaction else struct.pack('>h', -1)) + struct.pack('>hii', acks, timeout_ms, 1) + string(topic) + struct.pack('>iii', 1, partition, len(data)) + data


def fetch_body(topic, offset, partition=0, wait_ms=0, max_bytes=8 << 20, min_bytes=1):
    return struct.pack('>iiiibi', -1, wait_ms, min_bytes, max_bytes, 0, 1) + string(topic) + \
        struct.pack('>iiqi', 1, partition, offset, max_bytes)


def list_offsets_body(topic, at, partition=0):
    return struct.pack('>ii', -1, 1) + string(topic) + struct.pack('>iiq', 1, partition, at)


class Reader:
    """Takes a message apart, field by field."""

    def __init__(self, data):
        self.data, self.at = data, 0

    def numbers(self, kinds):
        """kinds: as for struct."""
        values = struct.unpack_from('>' + kinds, self.data, self.at)
        self.at += struct.calcsize('>' + kinds)
        return values

    def string(self):
        length, = self.numbers('h')
        return None if length < 0 else self.numbers(f'{length}s')[0].decode()

    def array(self, item):
        return [item() for _ in range(self.numbers('i')[0])]


class Connection:
    """greet: gets each new connection first, for TLS or a login. source: the address that it comes from.

    With a Routed address (routing.py) each request goes to the node that serves it, and `socket` is that of the last request."""

    def __init__(self, address, timeout=30, greet=None, client_id='raw', source=None):
        host, port = address.rsplit(':', 1)
        self.address, self.timeout, self.greet, self.client_id = address, timeout, greet, client_id
        self.socket = socket.create_connection((host, int(port)), timeout, source and (source, 0))
        self.sockets, self.asides, self.route = {}, {}, None
        if greet:
            greet(self)
        self.route = getattr(address, 'route', None)

    def close(self):
        for other in (self.socket, *self.sockets.values(), *self.asides.values()):
            other.close()

    def aside(self, address):
        """A second connection to that node alone, for the questions of routing."""
        if address not in self.asides:
            self.asides[address] = Connection(str(address), self.timeout, self.greet)
        return self.asides[address]

    def send(self, key, version, body):
        """The answer is left to answer()."""
        if self.route:
            self.sockets[self.address] = self.socket
            self.address = self.route(self, key, version, body)
            self.socket = self.sockets.get(self.address) or Connection(str(self.address), self.timeout, self.greet).socket
        self.socket.sendall(frame(key, version, body, client_id=self.client_id))

    def receive(self, n):
        data = b''
        while len(data) < n:
            piece = self.socket.recv(n - len(data))
            if not piece:
                raise ConnectionError('the broker closed the connection')
            data += piece
        return data

    def answer(self):
        """The next answer, behind its correlation id."""
        return self.receive(struct.unpack('>i', self.receive(4))[0])[4:]

    def request(self, key, version, body):
        self.send(key, version, body)
        return self.answer()

    def metadata(self, *names, create=True):
        """(node → address, topic → partition → (leader or -1, replicas, those in sync)). Without names: of all topics."""
        def ids():
            return [node for node, in r.array(lambda: r.numbers('i'))]

        def node():
            number, address = r.numbers('i')[0], f'{r.string()}:{r.numbers("i")[0]}'
            if not create:
                r.string()  # rack
            return number, address

        def partition():
            _, number, leader = r.numbers('hii')
            return number, (leader, ids(), ids())

        def topic():
            _, name, _ = r.numbers('h'), r.string(), r.numbers('' if create else '?')
            return name, dict(r.array(partition))
        body = struct.pack('>i', len(names) or (0 if create else -1)) + b''.join(map(string, names))
        r = Reader(self.request(METADATA, 0, body) if create else self.request(METADATA, 4, body + b'\0')[4:])
        nodes = dict(r.array(node))
        if not create:
            r.string(), r.numbers('i')  # the cluster's id, the controller
        return nodes, dict(r.array(topic))

    def create_topic(self, name, partitions=1, replication=1, configs=()):
        a = self.request(CREATE_TOPICS, 2, create_topic_body(name, partitions, replication, configs))
        return struct.unpack_from('>h', a, 8 + 2 + len(name))[0]

    def produce(self, topic, data, partition=0, acks=-1, timeout_ms=30000):
        """(error, base offset)"""
        # version 4: the first whose clients know KAFKA_STORAGE_ERROR (KIP-112)
        a = self.request(PRODUCE, 4, produce_body(topic, data, partition, acks, timeout_ms))
        return struct.unpack_from('>hq', a, 4 + 2 + len(topic) + 8)

    def end_offset(self, topic, partition=0, at=-1):
        """(error, offset); at -2: of the first record"""
        a = self.request(LIST_OFFSETS, 1, list_offsets_body(topic, at, partition))
        error, _, offset = struct.unpack_from('>hqq', a, 4 + 2 + len(topic) + 8)
        return error, offset

    def fetch(self, topic, offset, partition=0, **more):
        """(error, high watermark, records)"""
        a = self.request(FETCH, 4, fetch_body(topic, offset, partition, **more))
        at = 8 + 2 + len(topic) + 8
        error, high, _, aborted = struct.unpack_from('>hqqi', a, at)
        at += 22 + max(aborted, 0) * 16
        return error, high, a[at + 4:]

    def committed(self, group, topic, partition=0):
        """What the group has committed; -1: nothing."""
        a = self.request(OFFSET_FETCH, 2, string(group) + struct.pack('>i', 1) + string(topic) + struct.pack('>ii', 1, partition))
        topics, error = struct.unpack_from('>ih', a)  # no topics beside an error of the group's
        if topics:
            at = 4 + 2 + len(topic) + 8
            offset, metadata = struct.unpack_from('>qh', a, at)
            error, = struct.unpack_from('>h', a, at + 10 + max(metadata, 0))
        if error:
            raise (ConnectionError if error in RETRIABLE_CODES else OSError)(f'OffsetFetch: error {error}')
        return offset

    def commit(self, group, topic, offset, partition=0):
        """As a client does that is no member of the group. The first question for a coordinator makes the topic that groups live in."""
        while struct.unpack_from('>h', self.request(FIND_COORDINATOR, 0, string(group)))[0]:
            time.sleep(0.02)
        body = string(group) + struct.pack('>i', -1) + string('') + struct.pack('>qi', -1, 1) + string(topic) + struct.pack('>iiq', 1, partition, offset) + string('')
        error, = struct.unpack_from('>h', self.request(OFFSET_COMMIT, 2, body), 4 + 2 + len(topic) + 4 + 4)
        if error:
            raise (ConnectionError if error in RETRIABLE_CODES else OSError)(f'OffsetCommit: error {error}')

    def read_all(self, topic, partition=0):
        """Values of all records from 0 to the end; raises where anything is amiss. A compressed record gives None."""
        values, offset = [], 0
        while True:
            error, high, records = self.fetch(topic, offset, partition)
            check_code(error, f'Fetch at {offset}')
            at = 0
            while at + 61 <= len(records):
                base, length = struct.unpack_from('>qi', records, at)
                if at + 12 + length > len(records):
                    break
                b = records[at:at + 12 + length]
                if base != offset:
                    raise AssertionError(f'offset {base}, {offset} was due')
                p, count, codec = 61, struct.unpack_from('>i', b, 57)[0], b[22] & 7
                if codec:
                    values += [None] * count
                for i in range(0 if codec else count):
                    size, p = _varint(b, p)
                    end = p + size
                    q = p + 1
                    for _ in range(3):
                        key_length, q = _varint(b, q)
                    n, q = _varint(b, q + max(0, key_length))
                    values.append(b[q:q + n])
                    p = end
                    offset += 1
                if p == 61:  # a batch without records stands for offsets that are left out
                    offset += struct.unpack_from('>i', b, 23)[0] + 1
                at += 12 + length
            if offset >= high:
                return values


def _varint(b, p):
    n = shift = 0
    while True:
        n |= (b[p] & 0x7F) << shift
        shift += 7
        p += 1
        if not b[p - 1] & 0x80:
            return n >> 1 ^ -(n & 1), p
