"""Scheduling topics: records with their own due times, their copies in the target, and the scheduler's routes."""

import gzip
import struct
import time
import typing

from . import raw
from .record_batches import CONTROL, GZIP, HEADER, LENGTH_END, PREFIX, read_sized, sized
from .waiting import check_code, check_status, until
from .web import ask

HOUR_MS = 3600_000
AT_ONCE = -1  # a record without a timestamp
MARK = 0x5343  # the producer epoch of the scheduler's batches
CLAIM, DONE, CANCEL, MOVED, PASSED, LOST = range(1, 7)


class Job(typing.NamedTuple):
    due_ms: int
    value: bytes | None
    key: bytes | None = None
    headers: tuple = ()


class Stored(typing.NamedTuple):
    partition: int
    offset: int
    timestamp: int
    key: bytes | None
    value: bytes | None
    headers: list
    kind: int  # of the scheduler's record; 0: another one

    @property
    def due_ms(self):
        return int(dict(self.headers)[b'chronik.schedule.due'])


def now_ms():
    return int(time.time() * 1000)


def batch(jobs, attributes=0, producer=(-1, -1, -1)):
    first = jobs[0].due_ms
    body = b''.join(
        sized(
            b'\0'
            + raw.varint(job.due_ms - first)
            + raw.varint(n)
            + sized(job.key)
            + sized(job.value)
            + raw.varint(len(job.headers))
            + b''.join(sized(text) for pair in job.headers for text in pair)
        )
        for n, job in enumerate(jobs)
    )

    covered = HEADER.pack(attributes, len(jobs) - 1, first, max(job.due_ms for job in jobs), *producer, len(jobs))
    covered += gzip.compress(body, 1) if attributes & 7 == GZIP else body
    return PREFIX.pack(0, PREFIX.size - LENGTH_END + len(covered), -1, 2, raw.crc32c(covered)) + covered


def create(c, target='orders', partitions=1, name=None, options=()):
    """Makes the target, and its scheduling topic."""
    assert c.create_topic(target, partitions, -1, options) == 0
    assert c.create_topic(name or f'{target}.scheduled', -1, -1, [('schedule.target', target)]) == 0


def send(c, *jobs, topic='orders.scheduled', **more):
    """Returns the first offset."""
    error, offset = c.produce(topic, batch(jobs, **more))
    check_code(error, 'Produce')
    return offset


def records_of(data, partition):
    """Returns the records of one batch, and the offset behind it."""
    base = PREFIX.unpack_from(data)[0]
    attributes, last_delta, first_ms, _, _, epoch, sequence, _ = HEADER.unpack_from(data, PREFIX.size)
    body = b'' if attributes & CONTROL else data[PREFIX.size + HEADER.size :]
    body = gzip.decompress(body) if attributes & 7 == GZIP else body

    records, at = [], 0
    while at < len(body):
        record, at = read_sized(body, at)
        ms, inside = raw._varint(record, 1)
        delta, inside = raw._varint(record, inside)
        key, inside = read_sized(record, inside)
        value, inside = read_sized(record, inside)
        count, inside = raw._varint(record, inside)
        headers = []
        for _ in range(count):
            name, inside = read_sized(record, inside)
            text, inside = read_sized(record, inside)
            headers.append((name, text))
        records.append(
            Stored(partition, base + delta, first_ms + ms, key, value, headers, sequence if epoch == MARK else 0)
        )
    return records, base + last_delta + 1


def read(c, topic='orders', partition=0):
    """Returns all records of a partition."""
    (error, offset), (other, end) = c.end_offset(topic, partition, at=-2), c.end_offset(topic, partition)
    check_code(error or other, 'ListOffsets')

    records = []
    while offset < end:
        error, _, data = c.fetch(topic, offset, partition)
        check_code(error, 'Fetch')
        if not data:  # a gap at the end
            break
        at = 0
        while len(data) - at >= (size := LENGTH_END + int.from_bytes(data[at + 8 : at + LENGTH_END], 'big')):
            more, behind = records_of(data[at : at + size], partition)
            records += [r for r in more if r.offset >= offset]
            at, offset = at + size, behind
    return records


def values(c, topic='orders'):
    return [r.value for r in read(c, topic)]


def status(where, topic='orders.scheduled', limit=20, headers=None):
    code, answer = ask(where, f'GET /admin/topics/{topic}/schedule?limit={limit}', headers)
    check_status(code, 200, answer)
    return answer


def drained(where, left=0, topic='orders.scheduled', headers=None):
    """Waits until only so many records wait."""
    until(lambda: status(where, topic, 0, headers)['waiting'] == left, lambda: str(status(where, topic, 3, headers)))


def command(target, value=0, places=(), jobs=()):
    """The value of one of the scheduler's records."""
    lists = (
        struct.pack('>I', len(pairs)) + b''.join(struct.pack('>Iq', *pair) for pair in pairs)
        for pairs in (places, jobs)
    )
    return target + struct.pack('>q', value) + b''.join(lists)
