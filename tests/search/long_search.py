"""Three nodes with one object store: a searchable topic's index goes to the store, and a new leader searches there instead of indexing again."""

import contextlib
import glob
import os
import shutil

import pytest

from lib import (
    NODES,
    Cluster,
    Failed,
    logs,
    raw,
    until,
)
from lib.leaders import partitions
from lib.members import http_port, metric

RECORDS = 260000  # 75 MB: enough for one merged split


def objects(cluster):
    return glob.glob(f'{cluster.folder}/store/segments/logs/0/index/*.index')


def finds(cluster, node, traces, offset):
    """Bytes of records that were read for it."""
    answer = logs.search(
        f'127.0.0.1:{http_port(cluster, node)}', 'logs', {'query': {'plain': traces[offset]}, 'track_total_hits': True}
    )
    if [hit['_id'] for hit in answer['hits']['hits']] != [f'0-{offset}'] or answer['hits']['total']['relation'] != 'eq':
        raise Failed(f'node {node} answers {answer}')
    return answer['_chronik']['bytes']


def trial(cluster):
    traces = logs.write(f'{cluster.folder}/records', RECORDS)
    cluster.start_all()
    c = raw.Connection(f'127.0.0.1:{cluster.ports[1][0]}')
    until(lambda: c.create_topic('logs', 1, -1, [('searchable', 'true')]) in (0, 36), 'no topic can be made')
    c.close()
    logs.produce(cluster.address, 'logs', f'{cluster.folder}/records')
    until(lambda: objects(cluster), 'no split goes to the store')
    first, end = (int(n, 16) for n in os.path.basename(objects(cluster)[0]).split('.')[0].split('-'))
    old = partitions(cluster, 1, 'logs')[0][0]
    cluster.kill(old)
    other = next(n for n in NODES if n != old)
    new = until(lambda: (n := partitions(cluster, other, 'logs')[0][0]) not in (old, -1) and n, 'nobody else leads')
    until(
        lambda: metric(cluster, new, 'chronik_search_index_stored_bytes') > 0, 'the new leader does not find the split'
    )
    rest = (RECORDS - (end - first)) * 330
    for offset in first, (first + end) // 2, end - 1, 0, RECORDS - 1:
        if (read := finds(cluster, new, traces, offset)) > rest + 1e6:
            raise Failed(f'{read} bytes were read')
    reads = 5 * 3  # of each search: the directory, the terms, the columns
    if (
        metric(cluster, new, 'chronik_search_index_store_reads_total') != reads
        or metric(cluster, new, 'chronik_search_indexed_bytes_total') > rest
    ):
        raise Failed('the new leader does not use the split')

    for path in objects(cluster):  # the records are scanned then, and the object goes
        with open(path, 'r+b') as f:
            f.write(bytes(os.path.getsize(path)))
    finds(cluster, new, traces, first + 7)
    until(lambda: not os.path.exists(path), 'a damaged split stays')


def test_a_new_leader_searches_in_the_store(d):
    os.mkdir(f'{d}/store')
    options = [
        '--wal-rotation-size',
        '8MB',
        '--wal-rotation-ms',
        '1000',
        '--object-store-url',
        f'file://{d}/store',
        '--object-store-local-bytes',
        '1',
    ]
    with contextlib.closing(Cluster(d, relayed=False, options=options)) as cluster:
        trial(cluster)


@pytest.fixture(scope='module', autouse=True)
def prepared():
    if not shutil.which('kcat'):
        pytest.skip('kcat is missing')
