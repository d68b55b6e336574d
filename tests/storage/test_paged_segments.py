#!/usr/bin/env python3
"""Three nodes whose lists of segments have pages, of two segments each.

    tests/storage/test_paged_segments.py make DIR   fills directories and a store; tests/unit/dump_directory DIR writes them as paged-directory.txt

That one has pages in the log and in checkpoints, an unfolded page, and dropped ones."""

import contextlib
import glob
import json
import os
import re
import shutil
import signal
import struct
import sys
import urllib.request

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, '..'))
from lib import NODES, Cluster, main, raw, run, until
from lib.leaders import at_leader, create, read_all
from lib.members import KEY, change, http_port, metric, whole
from lib.unpacked import SMALL, unpack
from lib.waiting import accepted, check_code, check_settled

DELETE_RECORDS, UNKNOWN_TOPIC = 21, 3
KEPT_START, KEPT_END = 4, 10  # offsets in paged-directory.txt


def paged(folder, *more):
    os.makedirs(f'{folder}/store', exist_ok=True)
    return contextlib.closing(
        Cluster(
            folder,
            relayed=False,
            options=[
                '--wal-rotation-ms',
                '1000',
                '--object-store-url',
                f'file://{folder}/store',
                '--object-store-local-bytes',
                '1',
                '--debug-store-page-segments',
                '2',
                *more,
            ],
        )
    )


def objects(cluster, kind):
    return sorted(glob.glob(f'{cluster.folder}/store/segments/paged/0/*.{kind}'))


def value(n, padding):
    return b'word%d ' % n + b' ' * padding


def append(cluster, first, end, padding):
    def produce(c, n):
        assert accepted(c.produce('paged', raw.batch([value(n, padding)], producer=(n + 7, 0, 0)))) == n

    for n in range(first, end):
        at_leader(cluster, 'paged', 0, lambda c, n=n: produce(c, n))


def check(cluster, first, end, padding):
    def fetch(c, n):
        error, high, records = c.fetch('paged', n, max_bytes=1)
        check_code(error, 'Fetch')
        check_settled(high > n, f'a new leader has committed only {high} records')
        assert value(n, padding) in records

    for n in range(first, end):
        at_leader(cluster, 'paged', 0, lambda c, n=n: fetch(c, n))


def delete_records(cluster, offset):
    def delete(c):
        answer = c.request(
            DELETE_RECORDS, 0, struct.pack('>i', 1) + raw.string('paged') + struct.pack('>iiqi', 1, 0, offset, 30000)
        )
        start, error = struct.unpack('>qh', answer[-10:])
        check_code(error, 'DeleteRecords')
        assert start == offset

    at_leader(cluster, 'paged', 0, delete)


def is_deleted(cluster, topic):
    with contextlib.closing(raw.Connection(cluster.address_of(1))) as c:
        answer = c.request(raw.DELETE_TOPICS, 1, struct.pack('>i', 1) + raw.string(topic) + struct.pack('>i', 30000))
    return struct.unpack('>h', answer[-2:])[0] in (0, UNKNOWN_TOPIC)


def all_have(cluster, segments, pages):
    def counts():
        return {
            (metric(cluster, n, 'chronik_store_segments'), metric(cluster, n, 'chronik_store_pages'))
            for n in cluster.processes
        }

    until(lambda: counts() == {(segments, pages)}, f'the nodes do not come to {segments} segments and {pages} pages')


def stop(cluster):
    for n in list(cluster.processes):
        cluster.end(n, signal.SIGTERM)


def hits(cluster, word):
    url = f'http://127.0.0.1:{http_port(cluster, 1)}/paged/_search?q={word}'
    with urllib.request.urlopen(urllib.request.Request(url, headers={'X-API-Key': KEY[1]})) as answer:
        return json.load(answer)['hits']['total']['value']


def make(folder):
    with paged(folder, *SMALL, '--object-store-backup-ms', '0') as cluster:
        cluster.start_all()
        create(cluster, 'paged', 1, -1)
        for n in range(KEPT_END):
            append(cluster, n, n + 1, 0)
            all_have(cluster, n + 1, max(0, n - 1) // 2)
        delete_records(cluster, KEPT_START)
        all_have(cluster, KEPT_END - KEPT_START, 2)
        cluster.kill(1, 2)
        stop(cluster)
    for path in glob.glob(f'{folder}/node?.ready') + glob.glob(f'{folder}/node?.log'):
        os.unlink(path)


def test_a_kept_directory_goes_on(folder):
    unpack('paged-directory.txt', folder)
    with paged(folder, *SMALL) as cluster:
        cluster.start_all()
        all_have(cluster, KEPT_END - KEPT_START, 2)
        check(cluster, KEPT_START, KEPT_END, 0)
        delete_records(cluster, KEPT_START + 2)
        all_have(cluster, KEPT_END - KEPT_START - 2, 1)
        check(cluster, KEPT_START + 2, KEPT_END, 0)


def test_pages_from_the_upgrade_to_a_rebuild(folder):
    long = 530000  # a segment has one such record
    unpack('directory-10.txt', folder)
    with paged(folder, *KEY, '--debug-store-orphan-ms', '200', '--wal-rotation-size', '2MB') as cluster:
        cluster.start_all()
        until(lambda: is_deleted(cluster, 'kept'), 'the old topic stays')
        create(cluster, 'paged', 1, -1)
        append(cluster, 0, 8, long)
        all_have(cluster, 8, 3)

        # The sweep takes an old orphan of an earlier term. It leaves one of a later term, a young one, and a stranger's file.
        listed = objects(cluster, 'segment')[3]
        orphan, later, young, other = (
            re.sub(r'-\d+-\w+\.segment', end, listed)
            for end in (
                f'-0-{2:016}.segment',
                f'-999999-{1:016}.segment',
                f'-0-{1:016}.segment',
                f'-0-{1:016}.segment.saved',
            )
        )
        for path in later, young, other, orphan:
            shutil.copy(listed, f'{folder}/object')
            os.utime(f'{folder}/object', (0, 1 << 32 if path == young else 0))
            os.rename(f'{folder}/object', path)

        cluster.kill(2)
        shutil.rmtree(cluster.path(2, 'data'))
        cluster.start(2)
        change(cluster, 1, 'replace-node', '2')
        until(lambda: cluster.ready(2) and whole(cluster, 1, [1, 2, 3]), 'node 2 does not get what it had')
        all_have(cluster, 8, 3)
        until(lambda: not os.path.exists(orphan), 'the orphan stays')
        for path in later, young, other:
            os.unlink(path)
        until(lambda: len(objects(cluster, 'page')) == 3, 'a page stays that no list has')
        check(cluster, 0, 8, long)
        stop(cluster)

        assert run('backup', 'verify', f'{folder}/store').returncode == 0
        lost = objects(cluster, 'page')[1]
        os.unlink(lost)
        said = run('backup', 'verify', f'{folder}/store')
        assert said.returncode == 1 and 'lacks 1 of 3 pages' in said.stdout, said

        for n in NODES:
            shutil.rmtree(cluster.path(n, 'data'))
        cluster.options += ['--recover-from', f'file://{folder}/store']
        cluster.start(1, alone=True)
        until(lambda: cluster.ready(1), 'the rebuilt node does not get ready')
        assert at_leader(cluster, 'paged', 0, lambda c: read_all(c, 'paged', 0)) == [value(n, long) for n in range(8)]
        assert os.path.exists(lost)
        until(lambda: hits(cluster, 'word3') == 1, 'a search does not find a record in a page')


if __name__ == '__main__':
    sys.exit(make(sys.argv[2]) if sys.argv[1:2] == ['make'] else main(globals()))
