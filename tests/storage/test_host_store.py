"""A store of the host's, through the Python binding: under a node, a cluster and a log. The binding's WAL and log."""

import asyncio
import concurrent.futures
import contextlib
import glob
import json
import os
import subprocess
import sys
import threading
import time
import urllib.request

from lib import BUILD, PATIENCE_S, ROOT, reserve, until

os.environ['LIBCHRONIK'] = os.path.realpath(f'{BUILD}/libchronik.so')
sys.path.insert(0, f'{ROOT}/bindings/python/src')
import chronik.store
from chronik import START, UNTIL_END, Error, Node, Record, since
from chronik_log import Log
from chronik_store import Store
from chronik_wal import Wal

SOON = {
    'object_store_local_bytes': 1,
    'wal_rotation_ms': 1000,
    'wal_rotation_size': '2MB',
    'object_store_backup_ms': 1000,
    'bind_addr': '127.0.0.1',
}
VALUES = [b'{"word": "w%d", "rest": "%s"}' % (n, b'x ' * 100) for n in range(2000)]


class Memory:
    """With `lossy`, each fourth put of a segment loses its answer, from the first on."""

    def __init__(self, lossy=False):
        self.objects, self.reads, self.lossy, self.segments = {}, [], lossy, 0

    def put(self, key, data, only_new):
        new = data, int(time.time() * 1000)
        if only_new and self.objects.setdefault(key, new) is not new:
            raise FileExistsError(key)
        self.objects[key] = new
        if self.lossy and key.endswith('.segment'):
            self.segments += 1
            if self.segments % 4 == 1:
                raise TimeoutError('no answer')

    def get(self, key, position, length):
        if not (found := self.objects.get(key)):
            raise FileNotFoundError(key)
        self.reads.append(key)
        return found[0][position : position + length], len(found[0])

    def list(self, prefix, after):
        return [
            (k, len(data), ms)
            for k, (data, ms) in sorted(self.objects.copy().items())
            if k.startswith(prefix) and k > after
        ]

    def remove(self, key):
        self.objects.pop(key, None)


@contextlib.contextmanager
def refused(name, text=''):
    try:
        yield
    except Error as error:
        assert error.name == name and text in str(error), (error.name, error)
    else:
        raise AssertionError(f'no {name}')


def has(keys, ending):
    return any(key.startswith('segments/t/') and key.endswith(ending) for key in list(keys))


def fill(node):
    until(lambda: node.create_topic('t', partitions=1) is None)
    for at in range(0, len(VALUES), 200):
        node.produce('t', *VALUES[at : at + 200], partition=0)


def is_whole(node):
    with node.consumer('t') as consumer:
        assert [r.value for r in consumer.records(UNTIL_END)] == VALUES, 'LOST'
    return True


def reads_from(memory, node):
    memory.reads.clear()
    return is_whole(node) and has(memory.reads, '.segment')


def hits(node):
    with urllib.request.urlopen(f'http://{node.address("http")}/t/_search?q=w77', timeout=PATIENCE_S) as answer:
        return len(json.load(answer)['hits']['hits'])


def test_node(d):
    memory, options = Memory(lossy=True), {**SOON, 'shards': 2}
    with Node(f'{d}/first', store=Store(memory), **options) as node:
        fill(node)
        until(lambda: reads_from(memory, node), 'no read goes to the store', transient=())
        assert any('backend="host"' in name for name in node.stats())
        with refused('EINVAL', 'has been started'):
            Store(d)._give_to(node)
    assert memory not in chronik.store._backends.values()
    with refused('EINVAL', 'chronik_node_store_set'):
        Node(f'{d}/second', recover_from='host:')
    with Node(f'{d}/second', store=Store(memory), recover_from='host:', **options) as node:
        assert is_whole(node)
    with refused('EACCES'):
        Node(f'{d}/stranger', store=Store(memory), **SOON)


def test_search_index(d):
    memory, options = Memory(), {**SOON, 'wal_rotation_size': '20MB', 'http_enable': True, 'http_port': 0}
    with Node(f'{d}/first', store=Store(memory), **options) as node:
        node.create_topic('t', partitions=1, searchable=True)
        for value in VALUES[:160]:  # 80 MB: only large splits are uploaded
            node.produce('t', value, *[b'uncharacteristically ' * 240] * 100, partition=0)
        until(lambda: has(memory.objects, '.index'), 'the search index is not uploaded')
    with Node(f'{d}/second', store=Store(memory), recover_from='host:', **options) as node:
        until(lambda: hits(node) == 1 and has(memory.reads, '.index'), 'the search index is not read')


def test_opened_store(d):
    os.mkdir(f'{d}/store')
    with Node(f'{d}/first', store=Store(f'file://{d}/store', object_store_upload_rate='50MB'), **SOON) as node:
        fill(node)
        until(lambda: glob.glob(f'{d}/store/segments/t/0/*.segment'), 'nothing is uploaded')
    with Node(f'{d}/second', recover_from=f'file://{d}/store', **SOON) as node:
        assert is_whole(node)


def test_cluster(d):
    memory, held = Memory(lossy=True), [[reserve() for _ in range(3)] for _ in range(3)]
    peers = ','.join(':'.join(['127.0.0.1', *(str(s.getsockname()[1]) for s in ports)]) for ports in held)
    with Store(memory) as store, concurrent.futures.ThreadPoolExecutor(3) as pool:
        nodes = list(
            pool.map(lambda n: Node(f'{d}/{n}', store=store, node_id=n, cluster_peers=peers, **SOON), (1, 2, 3))
        )
        try:
            fill(nodes[0])
            for node in nodes:
                until(lambda node=node: reads_from(memory, node), 'no read goes to the store', transient=Error)
        finally:
            list(pool.map(Node.close, nodes))
        with Node(f'{d}/new', store=store, recover_from='host:', **SOON) as node:
            assert is_whole(node)


def test_a_stop_waits_for_the_store(d):
    memory, entered, go = Memory(), threading.Event(), threading.Event()
    node = Node(f'{d}/data', store=Store(memory), shutdown_timeout_ms=100, **SOON)
    memory.put = lambda *arguments: (entered.set(), go.wait(), Memory.put(memory, *arguments))
    closing = threading.Thread(target=node.close)
    try:
        fill(node)
        assert entered.wait(PATIENCE_S)
        closing.start()
        closing.join(1)
        assert closing.is_alive() and memory in chronik.store._backends.values()
    finally:
        go.set()
    closing.join()
    assert memory not in chronik.store._backends.values()


def test_a_program_ends_without_closing(d):
    program = f"""from chronik_log import *; from chronik import Node
import logging; logging.disable()  # the node warns of its store, which cannot work
node = Node('{d}/data', store=Store(object()), wal_rotation_size='2MB')
log = Log(Wal('{d}/log', file_bytes=10**6), 1, Store(object()))"""
    r = subprocess.run(
        [sys.executable, '-Bc', program], cwd=sys.path[0], capture_output=True, timeout=PATIENCE_S, check=False
    )
    assert r.returncode == 0 and not r.stderr, r


def test_wal(d):
    with Wal(f'{d}/wal', file_bytes=10**6) as wal:
        for stream in 9, 2**63, 4:
            wal.create_stream(stream)
        assert [wal.append(4, entry) for entry in (b'a', b'', b'\0b' * 9000)] == [1, 2, 3]
        asyncio.run(wal.flush())
        wal.trim(4, 2)
        wal.delete_stream(9)
    with Wal(f'{d}/wal', file_bytes=10**6, budget_bytes=4 * 10**6, no_wait=True) as wal:
        assert list(wal.streams()) == [4, 2**63] and [wal.read(4, i) for i in wal.indexes(4)] == [b'', b'\0b' * 9000]
        with refused('EAGAIN'):
            for _ in range(1000):
                wal.append(4, bytes(10**4))
    with refused('ESHUTDOWN'):
        wal.sync()


def test_log_in_asyncio(d):
    async def run():
        with Wal(f'{d}/wal', file_bytes=10**6) as wal:
            log = Log(wal, 1)
            first, never = asyncio.create_task(log.wait(0)), asyncio.create_task(log.wait(9))
            with refused('ETIMEDOUT'):
                await log.wait(timeout_ms=10)
            record = Record(b'v', b'k', [('h', b'1')], 5, offset=0)
            assert log.append(record, source=(3, 0)) == 0 and log.append(record, source=(3, 0)) == 1
            await wal.flush()
            assert await first == 1 and log.read() == [record]
        with refused('ECANCELED'):
            await never

    asyncio.run(run())


def test_large_archive(d):
    """Two segments, with several blocks of rows. Times do not ascend."""
    memory, times = Memory(lossy=True), [n + 1000 * (n % 500 == 7) for n in range(3500)]
    with Wal(f'{d}/wal', file_bytes=10**7) as wal, Log(wal, 1, Store(memory), 'p') as log:
        for n, time_ms in enumerate(times):
            log.append(Record(b'%20000d' % n, time_ms=time_ms))
        wal.sync()
        with refused('EAGAIN', 'no answer'):
            log.archive()
        log.archive()
        assert [round(length / 2**20) for _, length, _ in memory.list('p/1/', '')] == [64, 3]
        assert [int(r.value) for r in log.records()] == list(range(3500)), 'LOST'
        for start in 0, 1200, 3100:
            log.trim(start)
            assert log.find(START) == start
            for time_ms in range(0, 4200, 150):
                assert log.find(since(time_ms)) == next((n for n in range(start, 3500) if times[n] >= time_ms), 3500)
