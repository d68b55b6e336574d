"""Record batches as a producer writes them, and as a consumer with read_committed takes them apart."""

import struct
import time

from lib import queues, raw, record_batches

TRANSACTIONAL, CONTROL = 0x10, 0x20


def encode(key, values, producer, attributes=0, timestamp=None):
    """producer: its id, epoch and first sequence."""

    def sized(data):
        return raw.varint(-1) if data is None else raw.varint(len(data)) + data

    ms = timestamp or int(time.time() * 1000)
    tail = struct.pack('>hiqqqhii', attributes, len(values) - 1, ms, ms, *producer, len(values))
    for i, value in enumerate(values):
        tail += sized(b'\0\0' + raw.varint(i) + sized(key.encode()) + sized(value and value.encode()) + b'\0')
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
                (fetched['PartitionIndex'], offset, key and key.decode(), value and value.decode())
                for offset, (key, value, _) in records.items()
                if offset >= position
            ]
        position = base + last + 1
    return rows, position
