"""A follower that was away gets many small entries from the leader's log or from its packs. Then it serves them itself.

The bytes that are read depend on how full the log's blocks are, so tests/unit/test_cluster_backlog.c checks those."""

import contextlib
import struct

from lib import Cluster, Failed, raw, until, web
from lib.lagging import FOLLOWER, LEADER, create, in_sync, reads
from lib.leaders import at_leader, read_all
from lib.members import http_port

TOPIC, RECORDS, UNDER_WAY = 'orders', 48000, 240
ENTRY_BYTES = len(raw.batch([bytes(256)]))
WINDOW_BYTES = 4 << 20  # lib/broker/controller/catch_up.c


def value(n):
    return b'%15d ' % n * 16


def send_round(cluster, count, numbers, acked):
    """Returns True when all of these records are acknowledged."""
    numbers = [n for n in numbers if n not in acked]
    with contextlib.closing(raw.Connection(cluster.address_of(LEADER))) as c:
        c.socket.sendall(
            b''.join(
                raw.frame(raw.PRODUCE, 4, raw.produce_body(TOPIC, raw.batch([value(n)]), n % count)) for n in numbers
            )
        )
        for n in numbers:
            error, offset = struct.unpack_from('>hq', c.answer(), 4 + 2 + len(TOPIC) + 8)
            if error == 0:
                acked[n] = offset
    return all(n in acked for n in numbers)


@contextlib.contextmanager
def started(folder, count, file_size, **how):
    raw.use_crc32c(raw.build_crc32c(folder))
    with contextlib.closing(
        Cluster(folder, options=['--wal-rotation-size', file_size, '--wal-cache-bytes', '1MiB'], **how)
    ) as cluster:
        cluster.start_all()
        create(cluster, TOPIC, count)
        yield cluster


def append(cluster, count, records):
    """Returns the offset of each record."""
    acked = {}
    for first in range(0, records, UNDER_WAY):
        until(
            lambda: send_round(cluster, count, range(first, min(records, first + UNDER_WAY)), acked),
            'records are refused',
        )
    return acked


def wait_for_follower(cluster, count):
    """Without node 2, the leader acknowledges a record only when the follower has all before it."""
    until(lambda: in_sync(cluster, TOPIC) == count, 'the follower does not get in sync')
    cluster.kill(2)
    for p in range(count):
        until(
            lambda: at_leader(cluster, TOPIC, p, lambda c: c.produce(TOPIC, raw.batch([b'last']), p))[0] == 0,
            'the follower does not catch up',
        )


def check_follower(cluster, count, acked):
    cluster.kill(LEADER)
    cluster.start(2)  # its log is shorter, so the follower leads
    found = [at_leader(cluster, TOPIC, p, lambda c, p=p: read_all(c, TOPIC, p)) for p in range(count)]
    for n, offset in acked.items():
        if found[n % count][offset : offset + 1] != [value(n)]:
            raise Failed(f'LOST record {n} is not at offset {offset}')


def metric(cluster, node, name):
    return web.metric(f'127.0.0.1:{http_port(cluster, node)}', name, 30)


def test_few_reads_of_the_log(folder):
    with started(folder, 12, '64MB', relayed=False) as cluster:
        cluster.kill(FOLLOWER)
        acked = append(cluster, 12, RECORDS)
        before = reads(cluster)
        cluster.start(FOLLOWER)
        wait_for_follower(cluster, 12)
        calls, size = (now - then for now, then in zip(reads(cluster), before))
        print(f'{RECORDS} entries: {calls} reads, {size / RECORDS / ENTRY_BYTES:.1f} bytes read for each of theirs')
        assert 0 < calls <= RECORDS / 50, f'{calls} reads for {RECORDS} entries'
        check_follower(cluster, 12, acked)


def test_a_window_from_packs(folder):
    """The follower's disk hangs at first, so it acknowledges no entry."""

    def refilled():
        return metric(cluster, LEADER, 'chronik_replicas_refilled_bytes_total')

    links = [(LEADER, FOLLOWER), (2, FOLLOWER)]
    with started(folder, 1, '2MB', relayed=True, disk_faults=True) as cluster:
        cluster.pause(2)
        append(cluster, 1, 1)  # the follower has synced the term now, so it can answer the leader without its disk
        cluster.resume(2)
        cluster.relay.set(links, shut=True, cut=True)
        acked = append(cluster, 1, RECORDS)
        until(lambda: metric(cluster, LEADER, 'chronik_packs_live_bytes') > 2 * WINDOW_BYTES, 'no packs are written')
        until(lambda: not in_sync(cluster, TOPIC), 'the follower stays in sync')
        with cluster.disk(FOLLOWER, 'hung'):
            cluster.relay.set(links, cut=True)
            until(lambda: refilled() > WINDOW_BYTES * 0.9, lambda: f'only {refilled()} bytes are under way')
            assert refilled() <= WINDOW_BYTES
        wait_for_follower(cluster, 1)
        check_follower(cluster, 1, acked)
