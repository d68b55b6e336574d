"""A node comes back after records that it lacks were deleted, and another one is gone for good. It gets a copy, at the rate that the throttle allows,
and the partition is served again. A node that is to stop meanwhile waits for the copy."""

import contextlib
import signal
import struct
import time

from lib import OPTIONS, Cluster, Failed, copies, raw, until
from lib.leaders import at_leader, partitions
from lib.waiting import check_code

TOPIC, RECORDS, DELETED, RECORD_BYTES = 'orders', 200, 100, 50000
RATE = 1500000  # bytes a second
AHEAD_BYTES = (1 << 20) + RATE // 4  # a copy's last answer is not waited for, and a quarter of a second is lent
COPY_S = ((RECORDS - DELETED) * RECORD_BYTES - AHEAD_BYTES) / RATE  # at least, so a slow machine cannot fail by it


def value(n):
    return (b'%9d ' % n) * (RECORD_BYTES // 10)


def sure(answer):
    check_code(answer[0])
    return answer[1:]


def append(cluster, numbers):
    for n in numbers:
        batch = raw.batch([value(n)], producer=(7, 0, n))
        (offset,) = at_leader(cluster, TOPIC, 0, lambda c, batch=batch: sure(c.produce(TOPIC, batch)))
        if offset != n:
            raise Failed(f'record {n} is at offset {offset}')


def delete_records(c):
    a = c.request(21, 0, struct.pack('>i', 1) + raw.string(TOPIC) + struct.pack('>iiqi', 1, 0, DELETED, 30000))
    return sure(struct.unpack('>h', a[-2:]))


def check(cluster, end):
    for n in range(DELETED, end):
        _, records = at_leader(cluster, TOPIC, 0, lambda c, n=n: sure(c.fetch(TOPIC, n, max_bytes=1)))
        if value(n) not in records:
            raise Failed(f'offset {n} has another record')


def fall_behind(cluster):
    """Node 3 is down, and needs a copy. Returns the leader."""
    cluster.start_all()
    until(
        lambda: raw.Connection(f'127.0.0.1:{cluster.ports[1][0]}').create_topic(TOPIC, 1, 3) in (0, 36),
        'the topic is not made',
    )
    append(cluster, range(10))
    with copies.connection(cluster, 1) as c:
        copies.throttle(c, RATE)
    until(lambda: len(partitions(cluster, 1, TOPIC)[0][2]) == 3, 'not all have the partition')
    cluster.kill(3)
    append(cluster, range(10, RECORDS))
    at_leader(cluster, TOPIC, 0, delete_records)
    return until(lambda: max(0, partitions(cluster, 1, TOPIC)[0][0]), 'nobody leads')


def test_it_gets_a_copy(folder):
    with contextlib.closing(Cluster(folder, relayed=False)) as cluster:
        cluster.kill(3 - fall_behind(cluster))  # the follower, so that the one that is left knows all to be committed
        began = time.monotonic()
        cluster.start(3)
        append(cluster, [RECORDS])
        assert time.monotonic() - began >= COPY_S, 'the copy was faster than the throttle allows'
        check(cluster, RECORDS + 1)
        cluster.kill(*cluster.processes)
        cluster.start_all()
        until(lambda: len(partitions(cluster, 3, TOPIC)[0][2]) == 3, 'not all are in sync')
        check(cluster, RECORDS + 1)


def test_a_stop_waits_for_the_copy(folder):
    with contextlib.closing(
        Cluster(folder, relayed=False, options=[*OPTIONS, '--shutdown-timeout-ms', '60000'])
    ) as cluster:
        leader = fall_behind(cluster)
        ups, began = cluster.log(leader).count('node 3 is up'), time.monotonic()
        cluster.start(3)
        until(lambda: cluster.log(leader).count('node 3 is up') > ups, 'node 3 does not come')
        cluster.end(leader, signal.SIGTERM)
        assert time.monotonic() - began >= COPY_S, 'it has not waited'
        append(cluster, [RECORDS])
        check(cluster, RECORDS + 1)
