"""Builds without parts (lib/assembly/stubs/README.md): each links, refuses by name, and keeps what a full build has stored."""

import contextlib
import glob
import hashlib
import itertools
import os
import re
import subprocess

import pytest
import small_tree
from small_tree import PARTS

from lib import ROOT, Cluster, Daemon, messages, raw, views
from lib.leaders import create, partitions
from lib.orders import framed
from lib.programs import clean_env
from lib.registry import Registry
from lib.relay import reserve
from lib.runner import PYTEST
from lib.secured import ask, metric, until
from lib.totals import PYTEST_RAN_NOTHING
from lib.views import KEY, WITH_KEY
from lib.waiting import check_settled

EUNSUPPORTED = -15
UNSUPPORTED_VERSION, NOT_ENOUGH_REPLICAS, INVALID_RECORD = 35, 19, 87
VALIDATION = 'confluent.value.schema.validation'
BROKER_BYTES, LOG_BYTES = 4_150_000, 460_000  # with the usual flags; long_smallest has those for size
CTL_BYTES = 4_000_000
NEEDS = {
    'search': 'search',
    'sql': 'sql',
    'sql_sync': 'sql',
    'cursor': 'sql',
    'request': 'http',
    'check_move': 'registry',
    'searchable': 'search',
    'value.payload.validation': 'registry',
    'value.schema': 'registry',
    'metrics.port': 'http',
    'sql.port': 'sql',
    'default.searchable': 'search',
    'schema.registry': 'registry',
    'link.hq.bootstrap.servers': 'links',
}
ROUTES = {
    'GET /t/_search': 'search',
    'POST /t/_bulk': 'search',
    'GET /_sql?query=SELECT+1': 'sql',
    'GET /registry/subjects': 'registry',
    'GET /_topics/t/records': 'registry',
    'GET /_page/topics': 'console',
    'GET /admin/topics': None,
    'GET /metrics': None,
    'GET /openapi.json': None,
    'GET /admin/links': 'links',
    'POST /_test/reset': 'testkit',
}
USES_PARTS = re.compile(r'(?i)http|search|sql|schema|metric|chronik_request|\bask\(|ctl|controls')


def smallest():
    if tree.left_out() != set(PARTS):
        tree.configure(PARTS)
    return tree.make('test', 'bin/chronikd')[0]


def started(program, directory, *options):
    return Daemon(None, *options, command=[program, '--data-dir', directory, '--bind', '127.0.0.1'])


def check_calls(d, left_out):
    (program,) = tree.make('test', 'library/prog_parts')
    found = {
        name: (int(code), text)
        for name, code, text in (line.split(' ', 2) for line in tree.must(program, d).splitlines())
    }
    assert set(NEEDS) < set(found), found
    for name in ('change', 'recover'):  # their routes answer that a single node has no cluster
        assert re.search('cluster|single node', found.pop(name)[1]), name
    for name, (code, text) in found.items():
        lacks = NEEDS.get(name) in left_out
        assert code == (EUNSUPPORTED if lacks else 0) and (not lacks or f'--without-{NEEDS[name]}' in text), (
            left_out,
            name,
            code,
            text,
        )


def check_routes(d, left_out):
    with started(tree.make('test', 'bin/chronikd')[0], d, '--http-port', '0', *WITH_KEY) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t') == 0 and c.produce('t', raw.batch([b'{"a":"red"}', b'{"a":"blue"}'])) == (0, 0)
        for request, part in ROUTES.items():
            answer = ask(b, request, KEY, '{"index":{}}\n{}\n' if request.startswith('POST') else None)
            lacks = part in left_out
            usual = 404 if part == 'testkit' else 200  # this broker has no test.controls
            assert answer.status == (501 if lacks else usual) and (
                not lacks or f'--without-{part}' in str(answer.body)
            ), (left_out, request, answer)
        assert ask(b, 'GET /', {'Accept': 'text/html'}).status == (501 if 'console' in left_out else 200)
        assert 'sql' in left_out or views.sql(b, "SELECT _offset FROM t WHERE a = 'blue'") == [{'_offset': 1}]
        assert b.stop() == 0, b.logged()


def test_each_flag(d):
    implied = {'registry': {'search', 'sql'}, 'http': {'console'}}
    for parts in (*([part] for part in PARTS), PARTS):
        left_out = tree.configure(parts)
        assert left_out == {*parts, *implied.get(parts[0], ())}, left_out
        check_calls(f'{d}/calls-{len(parts)}{parts[0]}', left_out)
        if 'http' not in left_out:
            check_routes(f'{d}/{parts[0]}', left_out)


def test_all_combinations_link_and_export_the_same(_):
    def exported(library):
        return tree.must('nm', '-D', '--defined-only', '--format=just-symbols', library)

    tree.configure(())
    full = exported(f'{ROOT}/build/test/libchronik.so')
    for data, doors in itertools.product(
        ('', 'sql', 'search', 'search sql', 'registry search sql'),
        ('', 'console', 'console http', 'console http links'),
    ):
        tree.must('sed', '-i', f's/^WITHOUT .*/WITHOUT := {data} {doors}/', 'build/config.mk')
        assert exported(*tree.make('test', 'libchronik.so')) == full, (data, doors)


def test_configure(_):
    done = tree.run('./configure', '--config-cache', '--with-sql', '--without-registry')
    assert done.returncode != 0 and '--with-sql cannot go with --without-registry' in done.stderr, done.stderr
    tree.configure(PARTS, '--prefix=/opt/some where')
    tree.must('touch', '-d', '1 hour ago', 'build/config.mk')
    tree.must('make', '-s', 'VARIANT=debug', 'build/config.mk')  # other flags would outdate the copied objects
    assert tree.left_out() == set(PARTS) and '/opt/some where' in tree.must('grep', '^prefix', 'build/config.mk'), (
        'make forgets the arguments'
    )
    tree.configure(PARTS)


def test_size(_):
    smallest()
    broker, log = tree.link('embed'), tree.link('log')
    print(f'a broker: {broker[0]} bytes; a log: {log[0]} bytes')
    assert broker[0] <= BROKER_BYTES and log[0] <= LOG_BYTES
    assert not any('mbed' in name for name in log[1]) and tree.link('wal')[1] == {'event_core', 'c'}, log[1]


def test_size_of_chronik_ctl(d):
    """One call into lib/assembly/wiring would link the whole broker."""
    subprocess.run(['strip', '-o', f'{d}/ctl', f'{ROOT}/build/release/bin/chronik-ctl'], check=True)
    assert os.path.getsize(f'{d}/ctl') < CTL_BYTES


def test_commands(d):
    def refused(part, *words):
        done = subprocess.run(
            [program, *words, '--data-dir', d, '--bind', '127.0.0.1'],
            capture_output=True,
            text=True,
            env=clean_env(),
            timeout=60,
            check=False,
        )
        assert done.returncode != 0 and f'--without-{part}' in done.stderr, (words, done.stderr)

    program = smallest()
    with reserve() as closed:
        port = closed.getsockname()[1]
        for option, part in (
            ('--http-port=0', 'http'),
            ('--http-enable=true', 'http'),
            ('--rest-proxy-port=0', 'http'),
            ('--node-role=query', 'search'),
            ('--sql-port=0', 'sql'),
            (f'--schema-registry-url=http://127.0.0.1:{port}', 'registry'),
        ):
            refused(part, '--kafka-port=0', option)
        for command in (('cluster', 'status'), ('search', 'word'), ('sql', 'SELECT 1')):
            refused('http', *command, f'--http-port={port}')
    with started(program, d, '--sql-memory-bytes', '32MiB', '--sql-enable', 'true') as b:
        assert list(b.addresses) == ['kafka'] and 'this build' not in b.logged(), b.logged()


def alter(c, api, kind, name, **configs):
    resource = {
        'ResourceType': kind,
        'ResourceName': name,
        'Configs': [{'Name': k, 'Value': v} for k, v in configs.items()],
    }
    answer = messages.call(c, api, 0, Resources=[resource])['Responses'][0]
    return answer['ErrorCode'], (answer['ErrorMessage'] or b'').decode()


def produce(c, topic, value):
    data = [{'Name': topic, 'PartitionData': [{'Records': raw.batch([value])}]}]
    part = messages.call(c, 'Produce', 8, TransactionalId=None, Acks=-1, TimeoutMs=30000, TopicData=data)['Responses'][
        0
    ]['PartitionResponses'][0]
    return part['ErrorCode'], (part['ErrorMessage'] or b'').decode()


def hits(broker, topic, word):
    found = ask(broker, f'GET /{topic}/_count?q={word}', KEY).body
    check_settled(found['_shards']['failed'] == 0, found)
    return found['count']


def digests(folder):
    def digest(path):
        with open(path, 'rb') as f:
            return hashlib.sha256(f.read()).digest()

    return {path: digest(path) for path in glob.glob(f'{folder}/**', recursive=True) if os.path.isfile(path)}


def test_a_full_directory_stays_whole(d):
    program, store = smallest(), ('--object-store-url', f'{d}/store')
    os.mkdir(f'{d}/store')
    page = raw.batch([b'{"text":"red %d %s"}' % (n, b'x' * 900) for n in range(1000)])
    with Daemon(f'{d}/data', *WITH_KEY, *store) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('words', configs=[('searchable', 'true')]) == c.create_topic('source') == 0
        assert c.create_topic('checked', configs=[(VALIDATION, 'true')]) == 0
        good = framed(Registry(b.addresses['http'], headers=KEY).add('checked-value', '"long"'), b'\2')
        assert produce(c, 'checked', good)[0] == 0 and all(c.produce('words', page)[0] == 0 for _ in range(6))
        views.create(b, 'copy', 'SELECT n FROM source', "start='earliest'")
        views.send(c, 'source', {'n': 1})
        views.expect(b, 'copy', [{'n': 1}])
        until(lambda: metric(b, 'chronik_search_index_splits', KEY) > 0, 'nothing is indexed')
        assert b.stop() == 0
    splits = digests(f'{d}/data/index')
    with started(program, f'{d}/data', *store) as b:
        for use in ('words is searchable', 'copy is a view', 'checked validates its records', '_schemas holds schemas'):
            assert b.says(f'the topic {use}, but this build'), b.logged()
        c = raw.Connection(b.kafka)
        for value in (good, b'no schema'):
            code, text = produce(c, 'checked', value)
            assert code == UNSUPPORTED_VERSION and '--without-registry' in text, (code, text)
        assert produce(c, 'copy', b'{}')[0] != 0 and produce(c, 'words', b'{"text":"red blue"}')[0] == 0
        views.send(c, 'source', {'n': 2})
        for kind, name, option in (
            (2, 'source', 'searchable'),
            (2, 'source', VALIDATION),
            (4, '', 'default.searchable'),
        ):
            code, text = alter(c, 'IncrementalAlterConfigs', kind, name, **{option: 'TRUE'})
            assert code == UNSUPPORTED_VERSION and '--without-' in text, (code, text)
        assert alter(c, 'AlterConfigs', 2, 'checked', **{VALIDATION: 'true', 'retention.ms': '-1'})[0] == 0
        assert c.read_all('checked') == [good] and b.stop() == 0
    assert splits and digests(f'{d}/data/index') == splits
    with Daemon(f'{d}/data', *WITH_KEY, *store) as b:
        c = raw.Connection(b.kafka)
        assert (hits(b, 'words', 'red'), hits(b, 'words', 'blue')) == (6001, 1)
        views.expect(b, 'copy', [{'n': 1}, {'n': 2}])
        assert (produce(c, 'checked', good)[0], produce(c, 'checked', b'no schema')[0]) == (0, INVALID_RECORD)


class Mixed(Cluster):
    """Node 3 is the small one."""

    def command(self, node, *more):
        argv, env = super().command(node, *more)
        return ([smallest(), *argv[1:], '--http-enable=false'] if node == 3 else argv), env

    @property
    def addresses(self):
        with open(self.path(1, 'ready')) as f:
            return dict(word.split('=', 1) for word in f.read().split() if '=' in word)


def test_a_small_node_in_a_full_cluster(d):
    def led_by(node, topic):
        return until(
            lambda: [p for p, (leader, *_) in partitions(cluster, 1, topic).items() if leader == node],
            f'node {node} leads nothing',
        )[0]

    def send(node, topic, value):
        with contextlib.closing(raw.Connection(cluster.address_of(node))) as c:
            return c.produce(topic, raw.batch([value]), led_by(node, topic))[0]

    with contextlib.closing(Mixed(d, False, WITH_KEY)) as cluster:
        cluster.start_all()
        create(cluster, 'words', 3, 3, [('searchable', 'true')])
        create(cluster, 'checked', 3, 3, [(VALIDATION, 'true')])
        create(cluster, 'lonely', 3, 1)
        good = framed(Registry(cluster.addresses['http'], headers=KEY).add('checked-value', '"long"'), b'\2')
        cluster.said(3, 'the topic checked validates its records')
        assert (
            raw.Connection(cluster.address_of(3)).create_topic('more', 1, 3, [('searchable', 'true')])
            == UNSUPPORTED_VERSION
        )
        until(lambda: send(3, 'checked', b'no schema') == NOT_ENOUGH_REPLICAS, 'the small node does not refuse')
        until(lambda: send(1, 'checked', good) == 0, 'a full node takes no record')
        for topic in ('words', 'lonely'):
            until(lambda: send(3, topic, b'red') == 0, 'the small node takes no record')
        until(lambda: hits(cluster, 'words', 'red') >= 1, 'a full node does not search its own replica')
        found = ask(cluster, 'GET /lonely/_count?q=red', KEY).body
        assert found['count'] >= 1 or found['_shards']['failed'] == 1, found
        assert until(lambda: views.sql(cluster, 'SELECT _value FROM lonely'), 'SQL finds nothing')[0] == {
            '_value': 'red'
        }
        cluster.look()


def test_the_tests_that_apply(d):
    """The quick tests of a node, in C and as scripts, that name no missing part. Those of lower modules would link the same objects."""
    with open(f'{ROOT}/tests/lib/seconds.txt') as f:
        slow = f.read().split()

    def applying(pattern, needed):
        for path in sorted(glob.glob(f'{ROOT}/tests/{pattern}')):
            name = os.path.relpath(path, f'{ROOT}/tests').removesuffix('.c')
            with open(path) as source:
                text = source.read()
            if needed in text and not USES_PARTS.search(text) and name.removeprefix('unit/') not in slow:
                yield name

    with open(f'{d}/chronikd', 'w') as f:  # the scripts name a port for HTTP
        f.write(f'#!/bin/sh\nCHRONIK_HTTP_ENABLE=false exec {smallest()} "$@"\n')
    os.chmod(f'{d}/chronikd', 0o755)
    units, scripts = list(applying('unit/test_node*.c', 'chronik_node')), list(applying('*/check_*', 'Daemon('))
    print(*units, *scripts)
    assert len(units) >= 5 and scripts
    for program in tree.make('test', *units):
        tree.must(program)
    for script in scripts:
        done = tree.run(*PYTEST, f'tests/{script}', CHRONIKD=f'{d}/chronikd', CNK_BUILD=f'{tree.folder}/build/test')
        assert done.returncode in (0, PYTEST_RAN_NOTHING), f'{script}: {done.stdout}{done.stderr}'


@pytest.fixture(scope='module', autouse=True)
def prepared():
    global tree
    with small_tree.copy('test', 'release') as tree:
        tree.configure(PARTS)
        yield
