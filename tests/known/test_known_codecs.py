"""The bugs of compressed batches in chronik-known-issues(7). Each test asserts the right behaviour."""

import gzip
import struct
import subprocess
import zlib

from lib import CHRONIKD, Daemon, raw, releases
from lib.known import known

GZIP, LZ4, HEADER_BYTES, INDEPENDENT_BLOCKS = 1, 3, 61, 0x20
PLAIN = raw.batch([bytes(100_000)])


def store(broker, codec, compressed):
    covered = struct.pack('>h', codec) + PLAIN[23:HEADER_BYTES] + compressed
    batch = struct.pack('>qiibI', 0, len(covered) + 9, -1, 2, raw.crc32c(covered)) + covered

    c = raw.Connection(broker.kafka)
    assert c.create_topic('t') == 0 and c.produce('t', batch) == (0, 0)


def served(broker):
    error, _, batch = raw.Connection(broker.kafka, client_id='consumer').fetch('t', 0)
    assert error == 0
    return batch[HEADER_BYTES:]


@known('only a produce compresses a batch again')
def test_an_earlier_releases_lz4_suits_java(d):
    linked = subprocess.run(['lz4', '-cq', '-B4', '-BD'], input=PLAIN[HEADER_BYTES:], capture_output=True, check=True)
    command = [releases.built('b3a3dea3'), 'start', '--data-dir', d, '--bind', '127.0.0.1', '--http-port', '0']

    with Daemon(d, command=command) as b:
        store(b, LZ4, linked.stdout)
        b.stop()
        b.command[0] = CHRONIKD
        b.start()

        flags = served(b)[4]
        assert flags & INDEPENDENT_BLOCKS


@known('only decompressing shows a second member')
def test_trusted_gzip_has_one_member(d):
    with Daemon(d, '--produce-trust-compressed=true') as b:
        store(b, GZIP, gzip.compress(PLAIN[HEADER_BYTES:100]) + gzip.compress(PLAIN[100:]))

        first_member = zlib.decompressobj(31).decompress(served(b))
        assert len(first_member) == len(PLAIN) - HEADER_BYTES
