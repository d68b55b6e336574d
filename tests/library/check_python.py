"""The library from Python, through bindings/python: it has every function of chronik/node.h; topics, records, groups, asyncio;
what was produced is there after a kill; frees in any order."""

import asyncio
import gc
import glob
import importlib
import os
import re
import shutil
import signal
import subprocess
import sys

import pytest

from lib import BUILD, ROOT, clean_env, reserve, until

os.environ['LIBCHRONIK'] = os.path.realpath(f'{BUILD}/libchronik.so')
sys.path.insert(0, f'{ROOT}/bindings/python/src')
import chronik
from chronik import START, UNTIL_END, Node, Record, since

DECLARATION = re.compile(
    r'^CHRONIK_API\s+([^;{]*?)\bchronik_(\w+)\(([^;]*)\)(?:\s+CHRONIK_\w+\([^)]*\))?;', re.MULTILINE
)
NUMBERS = {
    'double': 'd',
    'void': '-',
    'int': 'i',
    'int32_t': 'i',
    'unsigned': 'u',
    'uint32_t': 'u',
    'int64_t': 'q',
    'uint64_t': 'Q',
    'size_t': 'n',
}


def letter(declared):
    """As the package writes the type."""
    if '*' in declared:
        return 's' if re.fullmatch(r'const char \*\w*', declared) else 'p'
    return NUMBERS[declared.removeprefix('const ').split()[0]]


def functions_of(*headers):
    declared = []
    for header in headers:
        with open(f'{ROOT}/include/chronik/{header}.h') as f:
            text = ' '.join(re.sub(r'/\*.*?\*/', '', f.read(), flags=re.DOTALL).split()).replace(
                'CHRONIK_API', '\nCHRONIK_API'
            )
        for result, name, parameters in DECLARATION.findall(text):
            parameters = re.sub(r'\([^()]*\)\([^()]*\)', '*', parameters)  # a function's address
            letters = '' if parameters == 'void' else ''.join(letter(p.strip()) for p in parameters.split(','))
            declared.append(f'{name}({letters}){letter(result.strip())}')
    return declared


def test_every_function(d):
    """With the parameters and the result that the headers declare."""
    declared = functions_of('error', 'node', 'link')
    assert len(declared) > 70 and sorted(declared) == sorted(chronik.FUNCTIONS), set(declared) ^ set(chronik.FUNCTIONS)
    assert functions_of('jobqueue') == importlib.import_module('chronik.queue').FUNCTIONS
    for path in glob.glob(f'{ROOT}/bindings/python/src/chronik_*.py'):
        part = os.path.basename(path).removesuffix('.py')
        declared, bound = functions_of(part.removeprefix('chronik_')), importlib.import_module(part).FUNCTIONS
        assert sorted(declared) == sorted(bound), (part, set(declared) ^ set(bound))


def test_records(d):
    with Node(f'{d}/data') as node:
        node.create_topic('t', partitions=3, retention_ms=1000000000000)
        whole = Record(b'a\0b', b'k\0', [('header', b'1\0'), ('null', None), ('', b'')], 1700000000000)
        offset = node.produce('t', whole, Record(None), b'', partition=2)
        assert offset == 0 and node.produce('t', b'later', partition=2) == 3
        found = list(node.consumer('t').records(UNTIL_END))
        assert found[0] == whole._replace(topic='t', partition=2, offset=0), found[0]
        assert [r.value for r in found] == [b'a\0b', None, b'', b'later'] and [r.offset for r in found] == [0, 1, 2, 3]
        assert (node.offset('t', 2, START), node.offset('t', 2), node.offset('t', 2, since(1700000000001))) == (0, 4, 1)
        assert [(p.partition, p.start, p.end) for p in node.partitions('t')] == [(0, 0, 0), (1, 0, 0), (2, 0, 4)]
        assert node.settings('t')['retention.ms'] == '1000000000000'
        node.alter_topic('t', partitions=4, retention_ms='default')
        assert len(node.partitions()) == 4 and node.settings('t')['retention.ms'] != '1000000000000'
        assert node.stats()['chronik_partitions'] == '4' and node.address() is None
        node.delete_topic('t')
        for call, name, word in (
            (lambda: node.delete_topic('t'), 'EUNKNOWNTOPIC', 't'),
            (lambda: node.create_topic('a b'), 'EINVALIDTOPIC', 'a b'),
            (lambda: node.produce('t', b'', partition=9), 'EUNKNOWNTOPIC', 'partition 9 of topic t'),
        ):
            try:
                call()
                raise AssertionError(f'no {name}')
            except chronik.Error as e:
                assert e.name == name and word in str(e), e


def test_group(d):
    options = {'group.initial.rebalance.delay.ms': 0}
    with Node(f'{d}/data', **options) as node:
        node.produce('jobs', *(b'%d' % i for i in range(10)))
        with node.consumer('jobs', group='workers') as consumer:
            for record in consumer:
                if record.value == b'3':
                    consumer.commit()
                    break
        assert [p.offset for p in node.group('workers')] == [4] and 'workers' in node.groups()
    with Node(f'{d}/data', **options) as node:
        consumer = node.consumer('jobs', group='workers')
        assert [r.value for r in consumer.records(UNTIL_END)] == [b'%d' % i for i in range(4, 10)]
        consumer.seek(2)
        assert next(consumer.records()).value == b'2'


def test_asyncio(d):
    async def work(node):
        offsets = await asyncio.gather(*(node.produce_async('t', b'%d' % i) for i in range(1000)))
        assert sorted(offsets) == list(range(1000))
        consumer, found = node.consumer('t'), set()
        async for record in consumer:
            found.add(record.value)
            if len(found) == 1000:
                break
        waiting = asyncio.ensure_future(anext(aiter(consumer)))
        await asyncio.sleep(0.01)
        waiting.cancel()  # its poll goes on, and the next one has the record
        node.produce('t', b'last')
        assert (await anext(aiter(consumer))).value == b'last'
        waiting = asyncio.ensure_future(anext(aiter(consumer), None))
        await asyncio.sleep(0.01)
        node.close()
        assert await waiting is None

    node = Node(f'{d}/data')
    asyncio.run(work(node))
    for _ in range(2):  # a loop of its own each time
        with Node(f'{d}/data') as node:
            for _ in range(2):
                asyncio.run(node.produce_async('t', b'more'))


def test_a_loop_that_is_left_skips_nothing(d):
    async def work():
        for _ in range(3):
            async for record in consumer:
                got.append(record.offset)
                break
        kept = aiter(consumer)
        got.append((await anext(kept)).offset)
        got.append(next(consumer.records(UNTIL_END)).offset)
        got.append((await anext(kept)).offset)

    with (
        Node(f'{d}/data', offsets_topic_num_partitions=1) as node,
        node.consumer(group='g', max_poll_records=3) as consumer,
    ):
        node.produce('t', *[b''] * 20)
        consumer.subscribe('t', 0)
        got = []
        asyncio.run(work())
        consumer.commit()
        assert got == list(range(6)) and node.group('g')[0].offset == 6, got
        for record in consumer:
            consumer.seek(19)
            if record.offset != 6:
                break
        assert record.offset == 19


def test_close_keeps_the_result_of_a_finished_call(d):
    async def work(node):
        produced = asyncio.ensure_future(node.produce_async('t', b'x', partition=0))
        await asyncio.sleep(0)  # the call begins
        node.produce('t', b'behind it', partition=0)
        node.close()
        return await produced

    with Node(f'{d}/data') as node:
        node.create_topic('t')
        assert asyncio.run(work(node)) == 0


def test_any_order(d):
    """A node that ends before what was made of it; handles that nobody closes."""
    node = Node(f'{d}/data')
    node.produce('t', b'1', b'2', b'3')
    consumer = node.consumer('t')
    records = iter(consumer)
    assert next(records).value == b'1'
    node.close()
    assert list(records) == []
    for call in consumer.commit, node.stats, node.close:
        try:
            assert call() is None
        except chronik.Error as e:
            assert e.name == 'ESHUTDOWN', e
    node = Node(f'{d}/data')
    records = iter(node.consumer('t'))
    assert next(records).value == b'1'
    node.itself = node
    del node, records
    gc.collect()
    code = 'import chronik, sys\nnode = chronik.Node(sys.argv[1])\nrecords = iter(node.consumer("t"))\nprint(next(records).value)'
    r = subprocess.run(
        [sys.executable, '-c', code, f'{d}/data'],
        capture_output=True,
        text=True,
        timeout=60,
        env=clean_env(
            PYTHONPATH=f'{ROOT}/bindings/python/src', LIBCHRONIK=os.environ['LIBCHRONIK'], PYTHONDONTWRITEBYTECODE='1'
        ),
        check=False,
    )
    assert (r.returncode, r.stdout, r.stderr) == (0, "b'1'\n", ''), r


def test_killed(d):
    """Each record that a program had called produced is there at the next start."""
    code = """import chronik, sys
node = chronik.Node(sys.argv[1])
for i in range(int(sys.argv[2]), 1 << 30):
    node.produce('t', b'%d' % i)
    print(i, flush=True)"""
    produced = -1
    for _ in range(5):
        p = subprocess.Popen(
            [sys.executable, '-c', code, f'{d}/data', str(produced + 1)],
            stdout=subprocess.PIPE,
            text=True,
            env=clean_env(
                PYTHONPATH=f'{ROOT}/bindings/python/src',
                LIBCHRONIK=os.environ['LIBCHRONIK'],
                PYTHONDONTWRITEBYTECODE='1',
            ),
        )
        with p:
            for _ in range(50):
                produced = int(p.stdout.readline())
            p.kill()
            for line in p.stdout:
                produced = int(line) if line.endswith('\n') else produced
        with Node(f'{d}/data') as node:
            found = {int(r.value) for r in node.consumer('t').records(UNTIL_END)}
        assert found >= set(range(produced + 1)), f'{produced}: {set(range(produced + 1)) - found} is missing'


def test_records_are_bytes(d):
    with Node(f'{d}/data') as node:
        for record in (
            'text',
            [b'a'],
            None,
            Record('text'),
            Record(0),
            Record(b'a', key=7),
            Record(b'a', headers=[('h', 'text')]),
        ):
            try:
                node.produce('t', record)
            except TypeError as e:
                assert 'bytes' in str(e), e
            else:
                raise AssertionError(f'{record!r} was produced')


def test_pkg_config_finds_the_library(d):
    env = clean_env(PYTHONPATH=f'{ROOT}/bindings/python/src', PYTHONDONTWRITEBYTECODE='1', PKG_CONFIG_PATH=d)
    env.pop('LIBCHRONIK', None)

    def load():
        return subprocess.run(
            [sys.executable, '-c', 'import chronik'], env=env, capture_output=True, text=True, check=False
        )

    missing = load()
    if missing.returncode == 0:
        pytest.skip('the library is installed on this machine')
    assert 'Set LIBCHRONIK' in missing.stderr, missing.stderr
    if not shutil.which('pkg-config'):
        pytest.skip('pkg-config is missing')
    os.symlink(os.environ['LIBCHRONIK'], f'{d}/{chronik._lib.SONAME}')
    with open(f'{d}/chronik.pc', 'w') as f:
        f.write(f'libdir={d}\nName: chronik\nDescription: test\nVersion: 1\n')
    found = load()
    assert found.returncode == 0, found.stderr


def test_ctrl_c_ends_the_wait_for_peers(d):
    held = [reserve() for _ in range(9)]
    peers = ','.join('127.0.0.1:' + ':'.join(str(s.getsockname()[1]) for s in held[i : i + 3]) for i in (0, 3, 6))
    code = """import signal, sys, chronik
signal.signal(signal.SIGINT, signal.default_int_handler)
chronik.Node(sys.argv[1], node_id=1, cluster_peers=sys.argv[2], bind_addr='127.0.0.1', kafka_enable=True)"""
    env = clean_env(
        PYTHONPATH=f'{ROOT}/bindings/python/src', LIBCHRONIK=os.environ['LIBCHRONIK'], PYTHONDONTWRITEBYTECODE='1'
    )
    with subprocess.Popen(
        [sys.executable, '-c', code, f'{d}/data', peers], stderr=subprocess.PIPE, text=True, env=env
    ) as p:
        try:
            until(lambda: p.poll() is not None or os.path.exists(f'{d}/data/identity'), 'the node does not start')
            p.send_signal(signal.SIGINT)
            said = p.communicate(timeout=30)[1]
        finally:
            p.kill()
            for s in held:
                s.close()
    assert said.endswith('KeyboardInterrupt\n'), said
