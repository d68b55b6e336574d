"""Record batches in which each record has its own key, and the batches of a Fetch response taken apart."""

import functools
import gzip
import struct
import time
import typing

from . import raw

GZIP, TRANSACTIONAL, CONTROL = 1, 16, 32
PREFIX, HEADER = struct.Struct('>qiibI'), struct.Struct('>hiqqqhii')  # the CRC ends the first, and covers the rest
LENGTH_END = 12
ABORT_KEY, COMMIT_KEY = b'\0\0\0\0', b'\0\0\0\1'


class Record(typing.NamedTuple):
    offset: int
    key: bytes | None
    value: bytes | None

    def __repr__(self):
        return f'{self.offset}:{self.key}={self.value and self.value[:40]}'


class Batch(typing.NamedTuple):
    base: int
    last: int
    leader_epoch: int
    attributes: int
    producer: int
    records: list[Record]

    @property
    def is_marker(self):
        return bool(self.attributes & CONTROL)


def sized(data):
    return raw.varint(-1) if data is None else raw.varint(len(data)) + data


def encode(records, attributes=0, producer=(-1, -1, -1), headers=()):
    """producer: its id, epoch and first sequence. headers: pairs, for each record."""
    trailer = raw.varint(len(headers)) + b''.join(sized(text) for pair in headers for text in pair)
    body = b''.join(
        sized(b'\0\0' + raw.varint(n) + sized(r.key) + sized(r.value) + trailer) for n, r in enumerate(records)
    )

    now_ms = int(time.time() * 1000)
    covered = HEADER.pack(attributes, len(records) - 1, now_ms, now_ms, *producer, len(records))
    covered += gzip.compress(body) if attributes & GZIP else body
    return PREFIX.pack(0, PREFIX.size - LENGTH_END + len(covered), -1, 2, raw.crc32c(covered)) + covered


def decode(data):
    """Returns the whole batches. A byte limit may have cut the last one."""
    batches = []
    while data and len(data) >= (size := LENGTH_END + int.from_bytes(data[8:LENGTH_END], 'big')):
        batches.append(decode_batch(data[:size]))
        data = data[size:]
    return batches


@functools.cache
def decode_batch(data):
    base, _, leader_epoch, magic, crc = PREFIX.unpack_from(data)
    attributes, last_delta, _, _, producer, _, _, count = HEADER.unpack_from(data, PREFIX.size)
    assert (magic, crc) == (2, raw.crc32c(data[PREFIX.size :])), f'the batch at {base} is damaged'

    body = data[PREFIX.size + HEADER.size :]
    body = gzip.decompress(body) if attributes & GZIP else body
    records, at = [], 0
    while at < len(body):
        record, at = read_sized(body, at)
        _, inside = raw._varint(record, 1)  # the timestamp
        delta, inside = raw._varint(record, inside)
        key, inside = read_sized(record, inside)
        records.append(Record(base + delta, key, read_sized(record, inside)[0]))

    assert len(records) == count and all(r.offset <= base + last_delta for r in records)
    return Batch(base, base + last_delta, leader_epoch, attributes, producer, records)


def read_sized(data, at):
    size, at = raw._varint(data, at)
    return (None, at) if size < 0 else (data[at : at + size], at + size)
