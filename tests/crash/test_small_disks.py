"""Small disks fill up, with the log's default options. Groups go on, and deleting the topic gives the room back.

Each disk is a tmpfs in a mount namespace of the script's own. Without the right to make one, the tests are skipped."""

import contextlib
import os
import shutil
import struct
import subprocess

import pytest

from lib import NODES, Cluster, Daemon, raw, until
from lib.routing import Routed
from lib.waiting import check_code

DISK_BYTES = 100 << 20
OPTIONS = ['--offsets-topic-num-partitions', '1', '--group-initial-rebalance-delay-ms', '0']
JOIN_GROUP, LEAVE_GROUP, SYNC_GROUP = 11, 13, 14
STORAGE_ERROR = 56
pytestmark = pytest.mark.isolated(flags=['--map-root-user'])


@contextlib.contextmanager
def small_disk(path):
    os.mkdir(path)
    subprocess.run(['mount', '-t', 'tmpfs', '-o', f'size={DISK_BYTES}', 'none', path], check=True)
    try:
        yield path
    finally:
        subprocess.run(['umount', '-l', path], check=True)


def rebalances(c):
    """A member joins, gets its assignment, and leaves."""
    group = raw.string('members')
    r = raw.Reader(
        c.request(
            JOIN_GROUP,
            0,
            group
            + struct.pack('>i', 10000)
            + raw.string('')
            + raw.string('test')
            + struct.pack('>i', 1)
            + raw.string('range')
            + struct.pack('>i', 0),
        )
    )
    (error, generation), _, _, member = r.numbers('hi'), r.string(), r.string(), raw.string(r.string())
    check_code(error)
    answer = c.request(
        SYNC_GROUP, 0, group + struct.pack('>i', generation) + member + struct.pack('>i', 1) + member + b'\0\0\0\4mine'
    )
    return answer == b'\0\0\0\0\0\4mine' and c.request(LEAVE_GROUP, 0, group + member) == b'\0\0'


def commits(c, offset):
    try:
        c.commit('g', 'kept', offset)
    except OSError:
        return False
    return True


def fill(c, topic, disks):
    """Until not even one byte is accepted. Returns the bytes that were."""
    accepted = 0
    for size in (200000, 1):
        batch = raw.batch([b'x' * size])

        def is_refused():
            nonlocal accepted
            while (error := c.produce(topic, batch, timeout_ms=1000)[0]) == 0:
                accepted += size
            return error == STORAGE_ERROR

        until(is_refused, lambda: f'the disks do not fill: {used(disks)}')
    return accepted


def used(disks):
    return [shutil.disk_usage(disk).used for disk in disks]


def deletes(c, topic):
    c.request(raw.DELETE_TOPICS, 1, struct.pack('>i', 1) + raw.string(topic) + struct.pack('>i', 5000))
    return topic not in c.metadata(create=False)[1]


def goes_on(address, disks, restart):
    c = raw.Connection(address)
    assert c.create_topic('big', replication=-1) == 0 and c.create_topic('kept', replication=-1) == 0
    until(lambda: commits(c, 0) and rebalances(c), 'groups do not work')
    accepted = fill(c, 'big', disks)
    assert accepted > DISK_BYTES // 2, accepted

    until(lambda: commits(c, 1), 'no commit on full disks')
    last = 1
    while commits(c, last + 1):
        last += 1
        assert last < DISK_BYTES // 4096, 'the disks are not full'
    until(lambda: rebalances(c), 'commits have left no room for a rebalance')

    c = raw.Connection(restart())
    assert until(lambda: c.committed('g', 'kept'), 'no coordinator') >= last, 'LOST a commit'
    until(lambda: rebalances(c), 'no rebalance after a start on full disks')

    until(lambda: deletes(c, 'big'), 'the topic cannot be deleted')
    until(lambda: max(used(disks)) < DISK_BYTES // 3, lambda: f'the room does not come back: {used(disks)}')
    until(lambda: c.produce('kept', raw.batch([b'x']))[0] == 0 and commits(c, 1), 'writes do not go on')
    print(f'full after {accepted} bytes, then {last} commits; used after the deletion: {used(disks)}')


def test_one_node(d):
    def restart():
        broker.kill()
        broker.start()
        return broker.kafka

    with small_disk(f'{d}/data') as disk, Daemon(disk, *OPTIONS) as broker:
        goes_on(broker.kafka, [disk], restart)


def take_all_space(disk: str) -> bool:
    with open(f'{disk}/foreign', 'ab', buffering=0) as f, contextlib.suppress(OSError):
        while True:
            f.write(bytes(1 << 20))
    return shutil.disk_usage(disk).free == 0


def frees_a_disk_that_another_filled(d: str, records: int) -> None:
    """Every file and pack has a record that stays. So nothing can be deleted before something is written."""
    with small_disk(f'{d}/data') as disk, Daemon(f'{disk}/node', *OPTIONS) as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic('big') == 0 and c.create_topic('kept') == 0
        small, large = raw.batch([b'x']), raw.batch([b'x' * 50000])
        for _ in range(records):
            assert c.produce('big', large)[0] == 0 and c.produce('kept', small)[0] == 0
        kept = records

        def is_stuck() -> bool:
            nonlocal kept
            take_all_space(disk)
            while (error := c.produce('kept', small, timeout_ms=1000)[0]) == 0:
                kept += 1
                if c.produce('big', large, timeout_ms=1000)[0] == 0:
                    take_all_space(disk)
            return error == STORAGE_ERROR and take_all_space(disk)

        until(is_stuck, 'the disk does not fill')

        until(lambda: deletes(c, 'big'), 'the topic cannot be deleted')
        until(lambda: c.produce('kept', large)[0] == 0, lambda: f'writes do not go on: {broker.logged()}')
        broker.kill()
        broker.start()
        assert len(raw.Connection(broker.kafka).read_all('kept')) > kept, 'LOST records'


def test_deletion_frees_sealed_files(d: str) -> None:
    frees_a_disk_that_another_filled(d, 120)


def test_deletion_frees_the_open_file(d: str) -> None:
    frees_a_disk_that_another_filled(d, 20)


def frees_shared_files(d: str, topics: list[str], size: int) -> None:
    """The topics have equal parts of every file and pack. The first one is deleted."""
    with small_disk(f'{d}/data') as disk, Daemon(f'{disk}/node', *OPTIONS) as broker:
        c = raw.Connection(broker.kafka)
        assert all(c.create_topic(topic) == 0 for topic in topics)
        batch, counts = raw.batch([b'x' * size]), dict.fromkeys(topics, 0)

        def is_refused() -> bool:
            while (error := c.produce(topic := min(counts, key=counts.__getitem__), batch, timeout_ms=1000)[0]) == 0:
                counts[topic] += 1
            return error == STORAGE_ERROR

        until(lambda: is_refused() and take_all_space(disk), lambda: f'the disk does not fill: {broker.logged()}')
        until(lambda: deletes(c, topics[0]), 'the topic cannot be deleted')
        wanted = counts.pop(topics[0]) // 3 + sum(counts.values())
        until(
            lambda: is_refused() and sum(counts.values()) >= wanted, lambda: f'{counts} of {wanted}: {broker.logged()}'
        )
        for topic, count in counts.items():
            assert len(c.read_all(topic)) >= count, 'LOST records'


def test_deleting_one_of_two_topics_frees_its_part(d: str) -> None:
    frees_shared_files(d, ['gone', 'kept'], 50000)


def test_deleting_one_of_three_topics_frees_its_part(d: str) -> None:
    frees_shared_files(d, ['gone', 'kept', 'other'], 300000)


def test_three_nodes(d):
    def restart():
        cluster.kill(*cluster.processes)
        cluster.start_all()
        address = Routed(cluster.address_of(1))
        address.wait_for_leaders(nodes=3)
        return address

    with contextlib.ExitStack() as stack, contextlib.closing(Cluster(d, relayed=False, options=OPTIONS)) as cluster:
        disks = [stack.enter_context(small_disk(cluster.path(node, 'data'))) for node in NODES]
        goes_on(restart(), disks, restart)
