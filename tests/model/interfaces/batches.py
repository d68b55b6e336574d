"""Record batches as a producer writes them, and as a consumer with read_committed takes them apart."""

import struct
import time
from typing import NamedTuple

from lib import queues, raw, record_batches

TRANSACTIONAL, CONTROL = 0x10, 0x20


class Copy(NamedTuple):
    partition: int
    offset: int
    key: str | None
    value: str | None
    headers: list
    timestamp: int


def encode(key, values, producer, attributes=0, timestamp=None, headers=()):
    """producer: its id, epoch and first sequence."""

    def sized(data):
        return raw.varint(-1) if data is None else raw.varint(len(data)) + data

    trailer = raw.varint(len(headers)) + b''.join(sized(text.encode()) for pair in headers for text in pair)
    ms = timestamp or int(time.time() * 1000)
    tail = struct.pack('>hiqqqhii', attributes, len(values) - 1, ms, ms, *producer, len(values))
    for i, value in enumerate(values):
        tail += sized(b'\0\0' + raw.varint(i) + sized(key and key.encode()) + sized(value and value.encode()) + trailer)
    return struct.pack('>qiibI', 0, len(tail) + 9, -1, 2, raw.crc32c(tail)) + tail


def check_shape(fetched, position):
    """A consumer gets no empty batch, something from its position on, and a record or marker at the last offset."""
    if found := record_batches.decode(fetched['Records']):
        assert all(batch.records for batch in found), f'an empty batch: {found}'

        last, end = found[-1].records[-1].offset, fetched['LastStableOffset']
        assert last >= position and (found[-1].last < end - 1 or last == end - 1), f'{position} to {end}: {found}'


def decode(fetched, position):
    """The committed rows in a partition's part of a Fetch response, and the next position."""
    data, rows = fetched['Records'] or b'', []
    aborted = {(t['ProducerId'], t['FirstOffset']) for t in fetched['AbortedTransactions']}

    while data:
        base, length, attributes, last, producer = struct.unpack_from('>qi9xhi16xq', data)
        batch, data = data[: 12 + length], data[12 + length :]
        records = queues.records(batch)
        begun = {(who, first) for who, first in aborted if who == producer and first <= base + last}

        if attributes & CONTROL:
            if records and records[base][0] == b'\0\0\0\0':  # ABORT
                aborted -= begun
        elif not (attributes & TRANSACTIONAL and begun):
            rows += [
                (fetched['PartitionIndex'], offset, key and key.decode(), value and value.decode(errors='replace'))
                for offset, (key, value, _) in records.items()
                if offset >= position
            ]
        position = base + last + 1
    return rows, position


def decode_copies(fetched, position):
    """As `decode`, with headers and timestamps, for a topic that the broker writes without transactions."""

    def text():
        data = queues.field(r)
        return data if data is None else data.decode()

    r, found, reached = raw.Reader(data := fetched['Records'] or b''), [], position
    while r.at < len(data):
        base, attributes, last, first_ms, count = r.numbers('q13xhiq22xi')
        for _ in range(count):
            _, _, later_ms, delta = (queues.varint(r) for _ in range(4))
            if attributes & CONTROL:
                queues.field(r), queues.field(r), queues.varint(r)
                continue

            content = text(), text(), [(text(), text()) for _ in range(queues.varint(r))]
            found.append(Copy(fetched['PartitionIndex'], base + delta, *content, first_ms + later_ms))
        reached = base + last + 1
    return [copy for copy in found if copy.offset >= position], reached
