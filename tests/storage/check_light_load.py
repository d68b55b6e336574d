"""A small load takes little disk and writes little. Small files still take large records, and leave room on a full disk."""

import contextlib
import os
import pathlib
import re
import struct
import time

import pytest

from lib import NODES, Cluster, Daemon, raw, until
from lib.leaders import create_on, partitions
from lib.programs import faulty_disk

RECORD = raw.batch([b'x' * 256])
STORAGE_ERROR = 56


def log_bytes(directory: str) -> int:
    total = 0
    for path in pathlib.Path(directory).glob('**/wal/*'):
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_size
    return total


def bytes_written(pid: int) -> int:
    return int(re.findall(r'wchar: (\d+)', pathlib.Path(f'/proc/{pid}/io').read_text())[0])


def test_one_record_takes_little_disk(d: str) -> None:
    with Daemon(f'{d}/data') as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic('t') == 0 and c.produce('t', RECORD) == (0, 0)
        assert 0 < log_bytes(d) < 900_000, log_bytes(d)


def test_a_new_node_takes_a_large_record(d: str) -> None:
    value = os.urandom(8_000_000)
    with Daemon(f'{d}/data') as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic('t', 1, -1, [('max.message.bytes', '9000000')]) == 0
        assert c.produce('t', raw.batch([value])) == (0, 0)
        broker.kill()
        broker.start()
        assert raw.Connection(broker.kafka).read_all('t') == [value]


def test_a_new_cluster_writes_little_more_than_its_commits(d: str) -> None:
    records = 1500  # Their commits fill the first two files.
    if not os.path.exists('/proc/self/io'):
        pytest.skip('the kernel does not count written bytes')
    with contextlib.closing(Cluster(d, relayed=False, options=[])) as cluster:
        cluster.start_all()
        assert create_on(cluster, 't', NODES, 30000) == 0

        def produces() -> bool:
            leader = partitions(cluster, 1, 't')[0][0]
            if leader not in NODES:
                return False
            c = raw.Connection(cluster.address_of(leader))
            while True:
                time.sleep(0.001)
                error, offset = c.produce('t', RECORD)
                if error or offset >= records:
                    return error == 0

        until(produces, 'the records are not taken')
        for node in NODES:
            written, taken = bytes_written(cluster.processes[node].pid), log_bytes(cluster.path(node, 'data'))
            assert written < records * 4096 * 2 + 4_000_000, written
            assert 0 < taken < 128_000_000, taken


def test_small_files_leave_room_on_a_full_disk(d: str) -> None:
    def commits(offset: int) -> bool:
        with contextlib.suppress(OSError):
            c.commit('g', 'kept', offset)
            return True
        return False

    with Daemon(f'{d}/data', '--offsets-topic-num-partitions=1', env=faulty_disk(d)) as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic('gone') == 0 and c.create_topic('kept') == 0
        until(lambda: commits(0), 'groups do not work')
        pathlib.Path(f'{d}/disk.filled').touch()
        filler = raw.batch([b'x' * 20000])
        until(lambda: c.produce('gone', filler, timeout_ms=1000)[0] == STORAGE_ERROR, 'the disk takes everything')
        last = 0
        while commits(last + 1):
            last += 1
        assert last >= 5, last
        assert (
            c.request(raw.DELETE_TOPICS, 1, struct.pack('>i', 1) + raw.string('gone') + struct.pack('>i', 30000))[-2:]
            == b'\0\0'
        )
        broker.kill()
        os.unlink(f'{d}/disk.filled')
        broker.start()
        c = raw.Connection(broker.kafka)
        assert until(lambda: c.committed('g', 'kept'), 'no coordinator') >= last, 'LOST a commit'
        assert 'gone' not in c.metadata(create=False)[1]
        print(f'{last} commits on the full disk')
