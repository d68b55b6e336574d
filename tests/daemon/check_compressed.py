"""A compressed batch that consumers cannot read is refused, by the shard or by a job. tests/unit/test_record_scan.c has all codecs."""

import gzip
import struct
import zlib

from lib import Daemon, raw

GZIP, HEADER_BYTES, CRC_FROM = 1, 61, 21
CORRUPT_MESSAGE, INVALID_RECORD = 2, 87


def records(*values):
    return raw.batch(values)[HEADER_BYTES:]


def batch(count, data):
    tail = raw.batch([b''] * count, GZIP)[CRC_FROM:HEADER_BYTES] + data
    return struct.pack('>qiibI', 0, len(tail) + 9, -1, 2, raw.crc32c(tail)) + tail


def faulty(value):
    two = gzip.compress(records(value, b'b'))
    return batch(2, two[:-12]), batch(1, two), batch(3, two), batch(2, gzip.compress(records(value) + records(b'b')))


def test_faulty_batches_are_refused(d):
    with Daemon(d) as b:
        c = raw.Connection(b.kafka)
        for topic, configs in ('t', []), ('recompressed', [('compression.type', 'lz4')]):
            assert c.create_topic(topic, replication=-1, configs=configs) == 0
            for value in b'a', bytes(200000):
                assert [c.produce(topic, data)[0] for data in faulty(value)] == [INVALID_RECORD] * 4
                good = batch(2, gzip.compress(records(value, b'b')))
                assert c.produce(topic, good[:-1] + b'\xff')[0] == CORRUPT_MESSAGE
                assert c.produce(topic, good)[0] == 0
            assert c.end_offset(topic) == (0, 4)


def test_a_huge_record_takes_little_memory(d):
    mebibytes = 260  # more than the broker ever holds of a batch
    head = b'\0\0\0' + raw.varint(-1) + raw.varint(mebibytes << 20)
    data = (
        gzip.compress(raw.varint(len(head) + (mebibytes << 20) + 1) + head)
        + gzip.compress(bytes(1 << 20)) * mebibytes
        + gzip.compress(b'\0')
    )

    def peak_kib():
        with open(f'/proc/{b.process.pid}/status') as f:
            return int(f.read().split('VmHWM:')[1].split()[0])

    with Daemon(d) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', replication=-1) == 0
        before = peak_kib()
        assert c.produce('t', batch(1, data)) == (0, 0)
        assert peak_kib() < before + 100000


def test_an_option_trusts_producers(d):
    with Daemon(d, '--produce-trust-compressed=true') as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', replication=-1) == 0
        assert [c.produce('t', data)[0] for data in faulty(b'a')] == [0] * 4


def test_trusted_gzip_has_one_member(d):
    """librdkafka reads only the first. Bytes that merely look like a second member are stored as they are."""
    with Daemon(d, '--produce-trust-compressed=true') as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', replication=-1) == 0

        def served(data):
            error, offset = c.produce('t', batch(1, data))
            assert error == 0
            return c.fetch('t', offset)[2][HEADER_BYTES:]

        for plain in records(b'a' * 20), records(bytes(300000)):
            members = gzip.compress(plain[:10]) + gzip.compress(plain[10:])
            assert zlib.decompressobj(31).decompress(served(members)) == plain

            for data in gzip.compress(records(members + plain), 0), members[:-9]:
                assert served(data) == data
