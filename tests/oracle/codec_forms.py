"""The forms in which a producer may compress a batch's records. They come from the codecs' own programs, or are written by hand."""

import functools
import gzip
import random
import struct
import subprocess
import time
import zlib

from lib import raw
from lib.messages import call
from lib.routing import Routed

CODECS = {'gzip': 1, 'snappy': 2, 'lz4': 3, 'zstd': 4}
HEADER_BYTES = 61
FIRST_MS = int(time.time() * 1000) - 10000  # each record is a millisecond later than the last
SKIPPABLE = b'\x50\x2a\x4d\x18\3\0\0\0abc'
VALUE_BYTES, FAR_RECORDS = 1024, 100
TRAILING = {'zeros behind': bytes(8), 'a byte behind': b'\x1f', 'text behind': b'the rest of a buffer'}


@functools.cache
def value(offset):
    return random.Random(offset % FAR_RECORDS).randbytes(VALUE_BYTES // 4) * 4


def record(offset, data):
    body = b'\0' + raw.varint(offset) * 2 + b'\2k' + raw.varint(len(data)) + data + b'\0'
    return raw.varint(len(body)) + body


def records(count):
    return b''.join(record(i, value(i)) for i in range(count))


def batch_of(codec, count, data, producer=(-1, -1, -1)):
    tail = struct.pack('>hiqqqhii', CODECS[codec], count - 1, FIRST_MS, FIRST_MS + count - 1, *producer, count) + data
    return struct.pack('>qiibI', 0, len(tail) + 9, -1, 2, raw.crc32c(tail)) + tail


@functools.cache
def batch(form, count):
    return batch_of(form.split()[0], count, FORMS[form](records(count)))


def produce(c, topic, data):
    """Returns the error and the base offset. The request's version allows zstd."""
    answer = c.request(raw.PRODUCE, 7, raw.produce_body(topic, data))
    return struct.unpack_from('>hq', answer, 4 + 2 + len(topic) + 8)


def stored(address, topic):
    """Returns the topic's first batch."""
    routed = Routed(address)
    c = raw.Connection(routed)
    topics = [{'Topic': topic, 'Partitions': [{'PartitionMaxBytes': 1}]}]
    answer = call(c.aside(routed.leader(c, topic, 0)), 'Fetch', 10, ReplicaId=-1, MaxBytes=1, Topics=topics)
    c.close()

    data = answer['Responses'][0]['Partitions'][0]['Records']
    return data[: 12 + struct.unpack_from('>i', data, 8)[0]]


def program(name, data, *flags):
    return subprocess.run([name, '-cq', *flags], input=data, stdout=subprocess.PIPE, check=True).stdout


def in_halves(compress, between=b''):
    return lambda data: compress(data[: len(data) // 2]) + between + compress(data[len(data) // 2 :])


def between(before, compress, behind):
    return lambda data: before + compress(data) + behind


def pieces(data, size):
    return [data[at : at + size] for at in range(0, len(data), size)]


def gzip_with_all_fields(data):
    header = b'\x1f\x8b\x08\x1e' + bytes(6) + b'\4\0ab\0\0' + b'name\0comment\0'
    return header + struct.pack('<H', zlib.crc32(header) & 0xFFFF) + gzip.compress(data)[10:]


def snappy_literal(data):
    return bytes([62 << 2]) + (len(data) - 1).to_bytes(3, 'little') + data if data else b''


def snappy(data, distance_max=65535):
    """Copies every 64 bytes from their first place within the distance."""
    elements = [raw.uvarint(len(data))]
    for number, piece in enumerate(pieces(data, 64)):
        at = number * 64
        found = data.find(piece, max(at - distance_max, 0), at)
        copy = struct.pack('<BI', len(piece) - 1 << 2 | 3, at - found)
        elements.append(snappy_literal(piece) if found < 0 else copy)
    return b''.join(elements)


def xerial_of(blocks, versions=(1, 1)):
    return b'\x82SNAPPY\0' + struct.pack('>ii', *versions) + b''.join(struct.pack('>i', len(b)) + b for b in blocks)


def xerial(data, versions=(1, 1)):
    return xerial_of([snappy(piece, 1024) for piece in pieces(data, 32768)], versions)


def lz4(data, *flags):
    return program('lz4', data, '-B4', '--no-frame-crc', *flags)


def lz4_header(flags, fields=b''):
    """The header's checksum is a byte of an XXH32, which is also the checksum of a frame's content."""
    descriptor = bytes([flags, 0x40]) + fields
    return b'\x04\x22\x4d\x18' + descriptor + program('lz4', descriptor)[-3:-2]


def lz4_linked(data):
    """The program would mark a single block as independent."""
    return lz4_header(0x40) + lz4(data, '-BD')[7:]


def lz4_around(block):
    return between(lz4_header(0x60), in_halves(lambda half: lz4(half)[7:-4], block), bytes(4))


def zstd(data, *flags):
    return program('zstd', data, '--no-check', *flags)


def zstd_sized(data, *flags):
    return zstd(data, f'--stream-size={len(data)}', *flags)


def zstd_with_header(data, flags, window_log, fields):
    return b'\x28\xb5\x2f\xfd' + bytes([flags, window_log - 10 << 3]) + fields + zstd(data)[6:]


# A form's name begins with its codec. These are stored as they were sent.
PORTABLE = {
    'gzip': gzip.compress,
    'gzip with all header fields': gzip_with_all_fields,
    'snappy raw': lambda data: snappy(data, 1024),
    'snappy raw with far copies': lambda data: snappy(data, 110000),
    'snappy framed': xerial,
    'snappy framed with far copies': lambda data: xerial_of([snappy(data[:9]), snappy(data[9:], 110000)]),
    'snappy framed with an empty block': lambda data: xerial_of([snappy(data[:9]), b'\0', snappy(data[9:], 1024)]),
    'lz4': lz4,
    'lz4 with blocks of 4 MiB': lambda data: lz4(data, '-B7'),
    'lz4 with block checksums': lambda data: lz4(data, '-BX'),
    'lz4 with a content checksum': lambda data: program('lz4', data),
    'lz4 with a content size': lambda data: lz4_header(0x68, struct.pack('<Q', len(data))) + lz4(data)[7:],
    'zstd': zstd,
    'zstd with a content size': zstd_sized,
    'zstd with a checksum': lambda data: zstd(data, '--check'),
    'zstd with a window of 1 KiB': lambda data: zstd_sized(data, '--zstd=wlog=10'),
    'zstd with a window of 128 MiB': lambda data: zstd_with_header(data, 0, 27, b''),
    'zstd with the dictionary id 0': lambda data: zstd_with_header(data, 3, 21, bytes(4)),
}

REWRITTEN = {
    'gzip in two members': in_halves(gzip.compress),
    'gzip after an empty member': between(gzip.compress(b''), gzip.compress, b''),
    **{f'gzip with {name}': between(b'', gzip.compress, tail) for name, tail in TRAILING.items()},
    'snappy framed twice': in_halves(xerial),
    'snappy framed with version 0': lambda data: xerial(data, (0, 0)),
    'snappy framed with version 2': lambda data: xerial(data, (2, 2)),
    'lz4 with linked blocks': lz4_linked,
    'lz4 with a dictionary id': lambda data: lz4_header(0x61, b'\7\0\0\0') + lz4(data)[7:],
    'lz4 with an empty stored block': lambda data: lz4_around(b'\0\0\0\x80')(data),
    'lz4 with an empty compressed block': lambda data: lz4_around(b'\1\0\0\0\0')(data),
    'lz4 in two frames': in_halves(lz4),
    'lz4 after a skippable frame': between(SKIPPABLE, lz4, b''),
    'lz4 before a skippable frame': between(b'', lz4, SKIPPABLE),
    **{f'lz4 with {name}': between(b'', lz4, tail) for name, tail in TRAILING.items()},
    'zstd in two frames': in_halves(zstd),
    'zstd in two frames with sizes': in_halves(zstd_sized),
    'zstd after a skippable frame': between(SKIPPABLE, zstd, b''),
    'zstd before a skippable frame': between(b'', zstd_sized, SKIPPABLE),
}

# The broker needs no window for up to 1 MiB of a stated size. It refuses more.
REWRITTEN_IF_SMALL = {
    'zstd with a size and a window of 1 GiB': lambda data: zstd_with_header(
        data, 0x80, 30, struct.pack('<I', len(data))
    ),
}

REFUSED = {
    "gzip in zlib's format": zlib.compress,
    'gzip with zeros between members': in_halves(gzip.compress, bytes(16)),
    'snappy raw with zeros behind': lambda data: snappy(data, 1024) + bytes(8),
    'snappy framed with zeros behind': between(b'', xerial, bytes(8)),
    'lz4 in the legacy format': lambda data: program('lz4', data, '-l'),
    'lz4 with linked blocks and no end': lambda data: lz4_linked(data)[:-4],
    'lz4 with linked blocks and a record too many': lambda data: lz4_linked(data + record(0, b'')),
    'zstd with a window of 256 MiB': lambda data: zstd_with_header(data, 0, 28, b''),
    'zstd with a dictionary id': lambda data: zstd_with_header(data, 1, 21, b'\7'),
    'zstd with zeros behind': between(b'', zstd, bytes(8)),
}

FORMS = PORTABLE | REWRITTEN | REWRITTEN_IF_SMALL | REFUSED
