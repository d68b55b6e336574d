"""An hour of writing into topics whose records live for two minutes.

    SOAK_SECONDS=3600 MB_PER_SECOND=14 pytest -s tests/storage/long_retention.py

Records of all sizes go into 12 partitions of `events` (retention.ms=120000), and newer and newer values of some thousand keys
into the compacted topic `state`. Once a minute all of `events` is read again:
 - Every record within its retention is there, byte for byte.
 - Nothing is served that has been older for longer than the broker takes to notice.
 - The disk holds no more than it did after the first minutes.
At the end `state` has the newest value of each key."""

import os
import struct
import threading
import time

from lib import Daemon, raw

SECONDS = int(os.environ.get('SOAK_SECONDS', '3600'))
MB_PER_SECOND = float(os.environ.get('MB_PER_SECOND', '14'))
PARTITIONS, KEYS = 12, 5000
RETENTION_MS = min(120, max(10, SECONDS // 12)) * 1000
NOTICED_MS = RETENTION_MS // 4 + 5000  # two rounds of a sixteenth each, twice over
ROUND_S = RETENTION_MS / 2000
SIZES = [100, 1000, 1000, 10000, 50000]
BATCH_BYTES = 100000
POOL = os.urandom(1 << 20)
PATIENCE_S = 60


def value(partition, offset):
    n = (offset * 2654435761 + partition * 40503) & 0xFFFFFFFF
    at = n >> 13
    return POOL[at : at + SIZES[n % len(SIZES)]]


def values_of(records):
    """(offset, key, value) of each record in whole batches."""
    at = 0
    while at + 61 <= len(records):
        base, length = struct.unpack_from('>qi', records, at)
        end, p = at + 12 + length, at + 61
        if end > len(records):
            return
        while p < end:
            size, p = raw._varint(records, p)
            following, p = p + size, p + 1
            _, p = raw._varint(records, p)
            delta, p = raw._varint(records, p)
            n, p = raw._varint(records, p)
            key, p = (records[p : p + n], p + n) if n >= 0 else (None, p)
            n, p = raw._varint(records, p)
            yield base + delta, key, records[p : p + n]
            p = following
        at = end


def behind(records, offset):
    """The offset behind the last whole batch, of which compaction may have left nothing but its place."""
    at = 0
    while at + 61 <= len(records) and at + 12 + struct.unpack_from('>i', records, at + 8)[0] <= len(records):
        offset = struct.unpack_from('>q', records, at)[0] + struct.unpack_from('>i', records, at + 23)[0] + 1
        at += 12 + struct.unpack_from('>i', records, at + 8)[0]
    return offset


class Writer(threading.Thread):
    """Produces to one partition, each batch once the one before is acknowledged; knows when each was sent."""

    def __init__(self, address, partition):
        super().__init__(daemon=True)
        self.client, self.partition = raw.Connection(address, PATIENCE_S), partition
        self.batches, self.end, self.bytes, self.over, self.error = [], 0, 0, False, None  # batches: (first offset, ms)

    def run(self):
        began = time.monotonic()
        try:
            while not self.over:
                values, size = [], 0
                while size < BATCH_BYTES:
                    values.append(value(self.partition, self.end + len(values)))
                    size += len(values[-1])
                data = raw.batch(values)
                ms = struct.unpack_from('>q', data, 35)[0]
                answer = self.client.produce('events', data, self.partition)
                assert answer == (0, self.end), f'partition {self.partition}: {answer}, {self.end} was due'
                self.batches.append((self.end, ms))
                self.end, self.bytes = self.end + len(values), self.bytes + size
                ahead = self.bytes / (MB_PER_SECOND * 1e6 / PARTITIONS) - (time.monotonic() - began)
                time.sleep(max(0.0, ahead))
        except Exception as e:
            self.error = e

    def ms_of(self, offset):
        """When the record was sent."""
        low, high, batches = 0, len(self.batches) - 1, self.batches
        while low < high:
            middle = (low + high + 1) // 2
            low, high = (middle, high) if batches[middle][0] <= offset else (low, middle - 1)
        return batches[low][1]


def keyed(key, n):
    """A batch of one record, value n of the key."""
    text = b'%d %d ' % (key, n) + POOL[:400]
    name = b'%d' % key
    body = b'\0' + raw.varint(0) * 2 + raw.varint(len(name)) + name + raw.varint(len(text)) + text + raw.varint(0)
    data = bytearray(raw.batch([b'']))
    data[61:] = raw.varint(len(body)) + body
    struct.pack_into('>i', data, 8, len(data) - 12)
    struct.pack_into('>I', data, 17, raw.crc32c(data[21:]))
    return bytes(data)


def read_again(client, writer):
    """All of a partition; how many records, and their bytes."""
    partition, count, size = writer.partition, 0, 0
    before_ms, end = time.time() * 1000, writer.end
    error, at = client.end_offset('events', partition, at=-2)
    after_ms = time.time() * 1000
    assert error == 0, error

    def started_rightly(start):
        if start > 0:
            age = after_ms - writer.ms_of(start - 1)
            assert age > RETENTION_MS, (
                f'partition {partition} begins at {start}; the record before it is {age:.0f} ms old'
            )

    started_rightly(at)
    age = before_ms - writer.ms_of(at)
    assert age < RETENTION_MS + NOTICED_MS, f'partition {partition} still has a record of {age:.0f} ms at {at}'
    while at < end:
        error, _, records = client.fetch('events', at, partition)
        if error == 1:  # it has expired while this read the ones before
            error, start = client.end_offset('events', partition, at=-2)
            after_ms = time.time() * 1000
            assert error == 0 and start > at, (error, start, at)
            started_rightly(start)
            at = start
            continue
        assert error == 0, f'partition {partition}: error {error} at {at}'
        for offset, _, got in values_of(records):
            if offset < at:
                continue
            assert offset == at, f'partition {partition}: {offset} comes where {at} was due'
            assert got == value(partition, offset), f'partition {partition}: record {offset} is another'
            at, count, size = at + 1, count + 1, size + len(got)
    return count, size


def disk_bytes(directory):
    blocks = {}
    for folder, _, names in os.walk(directory):
        for name in names:
            try:
                s = os.stat(os.path.join(folder, name))
                blocks[s.st_ino] = s.st_blocks * 512
            except FileNotFoundError:
                pass
    return sum(blocks.values())


def test_the_disk_stays_flat(d):
    raw.use_crc32c(raw.build_crc32c(d))
    with Daemon(f'{d}/data', '--wal-budget-bytes', '1GB') as b:
        client = raw.Connection(b.kafka, PATIENCE_S)
        assert client.create_topic('events', PARTITIONS, configs=[('retention.ms', str(RETENTION_MS))]) == 0
        assert (
            client.create_topic('state', configs=[('cleanup.policy', 'compact'), ('min.cleanable.dirty.ratio', '0.2')])
            == 0
        )
        writers = [Writer(b.kafka, p) for p in range(PARTITIONS)]
        for w in writers:
            w.start()
        began, disk, newest, n = time.monotonic(), [], {}, 0
        while (now := time.monotonic() - began) < SECONDS:
            while time.monotonic() - began < now + ROUND_S:
                n += 1
                assert client.produce('state', keyed(n * 7919 % KEYS, n))[0] == 0
                newest[b'%d' % (n * 7919 % KEYS)] = n
                time.sleep(0.002)
            count = size = 0
            for w in writers:
                assert w.error is None, w.error
                records, more = read_again(client, w)
                count, size = count + records, size + more
            disk.append(disk_bytes(f'{d}/data'))
            end = writers[0].end
            client.commit('reader', 'events', end)
            assert client.committed('reader', 'events') == end
            print(
                f'{now:5.0f} s: {sum(w.bytes for w in writers) / 1e9:.2f} GB written; {count} records, {size / 1e9:.2f} GB, read '
                f'again; {disk[-1] / 1e9:.2f} GB on disk',
                flush=True,
            )
        for w in writers:
            w.over = True
        for w in writers:
            w.join()
            assert w.error is None, w.error
        warm = len(disk) // 4
        assert max(disk[2 * warm :]) <= 1.15 * max(disk[warm : 2 * warm]), f'the disk is not flat: {disk}'
        error, at = client.end_offset('state', at=-2)
        _, end = client.end_offset('state')
        found = {}
        while at < end:
            error, _, records = client.fetch('state', at)
            assert error == 0, error
            found.update(
                (key, int(got.split(maxsplit=2)[1])) for offset, key, got in values_of(records) if offset >= at
            )
            at = behind(records, at)
        assert found == newest, f'{len(found)} keys, {len(newest)} were written'
        assert b.stop() == 0
