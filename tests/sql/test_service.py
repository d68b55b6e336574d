"""SQL in a broker: commands, rights, limits, the index, the object store, a cluster, and failures in mid-query."""

import asyncio
import contextlib
import glob
import json
import os
import re
import shutil
import signal
import socket
import time
import types
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib import NODES, Cluster, Daemon, raw, until
from lib.asking import ENDLESS, batch, command, fill, need_sql, rows, sql
from lib.messages import call
from lib.secured import RIGHTS, ask, basic, connect, metric
from lib.security import allow

SPINS = ENDLESS + 'SELECT count(*) FROM c'
ALICE, BOB = basic('alice'), basic('bob')


def refused(answer, status, *words):
    assert answer.status == status and all(word in answer.body['error'] for word in words), str(answer[:2])[:400]


def begin(b, query, headers=None):
    """The socket of a statement under way."""
    s, body = (
        socket.create_connection(b.addresses['http'].split(':')),
        json.dumps({'query': query, 'timeout_secs': 600}),
    )
    lines = ''.join(f'{name}: {value}\r\n' for name, value in (headers or {}).items())
    s.sendall(f'POST /_sql HTTP/1.1\r\nHost: localhost\r\n{lines}Content-Length: {len(body)}\r\n\r\n{body}'.encode())
    return s


def reaches(b, headers=None, **gauges):
    until(
        lambda: all(metric(b, f'chronik_sql_{name}', headers) == value for name, value in gauges.items()),
        f'never {gauges}',
    )


def text_of(path):
    with open(path) as f:
        return f.read()


def test_commands(d):
    with Daemon(f'{d}/data') as b:
        fill(raw.Connection(b.kafka), 't', [{'name': 'zoë', 'n': 1000}, {'name': '\x1b[2J', 'n': 2.5}, {}])
        fill(raw.Connection(b.kafka), 'wide', [{f'text{i}': text for i in range(50)} for text in ('x', 1)])
        for program in 'chronikd', 'chronik-ctl':

            def run(*words, **more):
                done = command(b, *words, program=program, **more)
                return done.returncode, done.stdout, done.stderr

            assert run('SELECT name, n FROM t') == (
                0,
                'name        n\nzoë      1000\n\\x1b[2J   2.5\nNULL     NULL\n',
                '',
            ), run('SELECT name, n FROM t')
            code, _, warnings = run('--csv', f'SELECT {", ".join(f"text{i} = 1" for i in range(50))} FROM wide')
            assert code == 0 and '"text1"' in warnings and warnings.endswith('see all warnings.\n'), warnings
            assert run('--csv', stdin='-- all\nSELECT sum(n) AS n FROM t;\n') == (0, 'n\n1002.5\n', '')
            code, out, err = run('--json', '--limit', '1', 'SELECT n FROM t')
            assert code == 0 and json.loads(out)['rows'] == [{'n': 1000}] and 'more rows' in err
            assert 'pushed down' in run('--explain', "SELECT n FROM t WHERE _key = 'k'")[1]
            for words, code, word in (
                (['SELECT nam FROM t'], 1, 'Did you mean'),
                (['SELECT name = 1 FROM t'], 0, 'warning'),
                (['SELECT * FROM missing'], 1, 'missing'),
                (['SELECT', '1'], 2, 'quotes'),
                (['--limit=x', 'SELECT 1'], 2, 'rows'),
                (['--timeout', '1', SPINS], 1, 'more than 1 s'),
                (['--json', ENDLESS + 'SELECT zeroblob(4000000) FROM c'], 1, '15 MiB'),
            ):
                got = run(*words)
                assert got[0] == code and word in got[2], (words, got[0], got[2])


def test_python_sees_only_committed_records(d):
    from lib.embedded import chronik

    from chronik_producer import Producer
    from chronik_sql import sql as run
    from chronik_sql import sql_async

    with chronik.Node(f'{d}/data') as node:
        values = (-(2**63), 0.5, 'ä\0', b'\xff', None)
        assert run(node, 'SELECT ?, ?, ?, ?, ?', *values).rows == [values]
        node.produce('t', b'{"n":0}')
        with Producer(node, 'id') as producer:
            producer.start()
            for n, end in enumerate([producer.commit, producer.abort, producer.commit, lambda: None], 1):
                producer.send('t', json.dumps({'n': n}).encode())
                end()
            until(lambda: asyncio.run(sql_async(node, 'SELECT n FROM t'))[:3] == (['n'], [(0,), (1,), (3,)], False))


def test_rights_and_turns(d):
    with Daemon(f'{d}/data', *RIGHTS) as b:
        c = connect(b, 'alice')
        for topic in 'hidden', 'listed', 'mine':
            fill(c, topic, [{f'of_{topic}': 1}])
        allow(c, 'bob', 'READ', 'topic', 'mine')
        allow(c, 'bob', 'DESCRIBE', 'topic', 'listed')
        assert sql(b, 'SELECT 1').status == 401 and rows(b, 'SELECT of_mine FROM mine', BOB) == [(1,)]
        assert [t['name'] for t in ask(b, 'GET /_sql/tables', BOB).body['tables']] == ['listed', 'mine']
        for request, body in (
            ('POST /_sql', 'SELECT 1 FROM mine, latest(listed)'),
            ('POST /_sql/explain', 'SELECT * FROM listed'),
            ('POST /_sql', 'SELECT _offset FROM listed LIMIT 0'),
            ('GET /_sql/describe/listed', None),
        ):
            refused(ask(b, request, BOB, body), 403, 'READ', 'listed')
        for query in 'SELECT * FROM hidden', "SELECT * FROM topic('hidden')":
            assert str(sql(b, query, BOB)[:2]) == str(sql(b, query.replace('hidden', 'hidder'), BOB)[:2]).replace(
                'hidder', 'hidden'
            )
        assert ['hidden' in sql(b, 'SELECT * FROM hiden', user).body['error'] for user in (ALICE, BOB)] == [True, False]

        clients = []

        def crowd(user, waiting):
            while metric(b, 'chronik_sql_waiting', ALICE) < waiting:
                clients.append(begin(b, SPINS, user))
                until(lambda: metric(b, ('chronik_sql_running', 'chronik_sql_waiting'), ALICE) == len(clients))

        crowd(BOB, 4)
        refused(sql(b, 'SELECT 1', BOB), 429, 'this user')
        assert rows(b, 'SELECT 1', ALICE) == [(1,)]
        crowd(ALICE, 5)
        refused(sql(b, 'SELECT 1', ALICE, timeout_secs=0.1), 408, 'waited')
        crowd(ALICE, 16)
        refused(sql(b, 'SELECT 1', ALICE), 429, '16')
        for s in clients:
            s.close()
        reaches(b, ALICE, running=0, waiting=0, memory_bytes=0)
        assert metric(b, 'chronik_sql_queries_total{outcome="abandoned"}', ALICE) == len(clients)

        call(
            c,
            'AlterClientQuotas',
            0,
            Entries=[
                {
                    'Entity': [{'EntityType': 'user', 'EntityName': 'bob'}],
                    'Ops': [{'Key': 'consumer_byte_rate', 'Value': 10}],
                }
            ],
        )
        assert sql(b, 'SELECT zeroblob(9000)', BOB).status == 200
        refused(sql(b, 'SELECT 1', BOB), 429, 'consumer_byte_rate')


def test_memory_and_scratch_files(d):
    sorts = (
        ENDLESS
        + 'SELECT i, length(z) FROM (SELECT i, z FROM (SELECT i, hex(zeroblob(5000)) || i AS z FROM c LIMIT %d) ORDER BY i DESC LIMIT -1 OFFSET 0)'
    )
    holds = ENDLESS + 'SELECT count(DISTINCT iif(i < 3000, i || hex(zeroblob(5000)), 0)) FROM c'
    with Daemon(f'{d}/data', '--sql-memory-bytes', '16MiB', '--sql-scratch-bytes', '64MiB') as b:
        refused(sql(b, 'SELECT length(hex(zeroblob(8000000)))'), 507, 'memory')
        fill(raw.Connection(b.kafka), 'huge', [bytes(17 << 20)], packed=True)
        refused(sql(b, 'SELECT count(*) FROM huge'), 507, "partition 0 of 'huge'", 'sql.memory.bytes')
        disk = shutil.disk_usage(d)
        if disk.free < disk.total / 9:
            pytest.skip('the disk is too full for scratch files')
        assert [row[0] for row in rows(b, sorts % 3000)] == list(range(2999, -1, -1)) and metric(
            b, 'chronik_sql_scratch_written'
        ) > 16 << 20
        refused(sql(b, sorts % 30000), 507, 'sql.scratch.bytes')
        reaches(b, scratch_bytes=0, memory_bytes=0)
        for end in signal.SIGTERM, signal.SIGKILL:
            assert os.listdir(f'{d}/data/sql') == []
            with begin(b, holds):
                until(lambda: os.listdir(f'{d}/data/sql'))
                assert b.stop(end) in (0, -signal.SIGKILL) and bool(os.listdir(f'{d}/data/sql')) == (
                    end == signal.SIGKILL
                )
            b.start()
        assert os.listdir(f'{d}/data/sql') == []


SLOW = (
    ENDLESS
    + 'SELECT (SELECT count(*) FROM {0}), (SELECT count(*) FROM (SELECT i FROM c LIMIT ?)), (SELECT count(*) FROM latest({0})) AS n'
)


def test_records_that_go_in_mid_query(d):
    """The statement fixes its offsets, works for a while, and then reads. The work grows until the change comes first."""
    key, records = {'X-API-Key': 'the-key'}, [('k', {}, int(time.time() * 1000))]

    def cut(topic):
        call(c, 'DeleteRecords', 0, Topics=[{'Name': topic, 'Partitions': [{'Offset': 1}]}], TimeoutMs=30000)

    def renew(topic):
        call(c, 'DeleteTopics', 1, TopicNames=[topic], TimeoutMs=30000)
        fill(c, topic, [None])

    def compact(topic):
        assert c.produce(topic, batch(records))[0] == 0 and ask(b, 'POST /admin/compaction', key).status == 202

    with Daemon(f'{d}/data', '--admin-api-key', 'the-key') as b, ThreadPoolExecutor() as threads:
        c = raw.Connection(b.kafka)
        for change, status, words in (
            (cut, 200, 'expired or were deleted'),
            (renew, 400, 'topic was deleted'),
            (compact, 503, 'compacted'),
        ):
            for work in range(17, 29):
                topic = f'{change.__name__}{work}'
                fill(c, topic, records, **{'cleanup.policy': 'compact,delete'})
                before, answer = (
                    metric(b, 'chronik_sql_records_total', key),
                    threads.submit(sql, b, SLOW.format(topic), key, params=[1 << work]),
                )
                until(lambda: metric(b, 'chronik_sql_records_total', key) > before)
                change(topic)
                if answer.result().status != 200 or answer.result().body['warnings']:
                    break
                assert answer.result().body['rows'][0]['n'] == 1, topic
            body = answer.result().body
            if status == 200:
                assert body['rows'][0]['n'] == 0 and f"of '{topic}' {words}" in body['warnings'][0], body
            else:
                refused(answer.result(), status, f"of '{topic}'", words)
        assert rows(b, f'SELECT count(*) FROM latest({topic})', key) == [(1,)]


def test_the_index_skips_records(d):
    records = [
        (
            f'k{n % 9973}',
            {'id': f'id{n % 7001}', 'kind': 'ab'[n % 2], 'more': 'lorem ipsum ' * 30},
            int(time.time() * 1000),
        )
        for n in range(36000)
    ]
    conditions = {
        "_key = 'k5'": range(5, 36000, 9973),
        "id = 'id994'": range(994, 36000, 7001),
        "_value MATCH 'ID0'": range(0, 36000, 7001),
        "id = 'id994' AND _offset > 994 AND _offset < 20000": [7995, 14996],
        "id = 'none'": [],
    }

    def read(condition):
        before = metric(b, 'chronik_sql_records_total')
        assert rows(b, f'SELECT _offset FROM t WHERE {condition}') == [(n,) for n in conditions[condition]], condition
        return metric(b, 'chronik_sql_records_total') - before

    with Daemon(f'{d}/data') as b:
        fill(raw.Connection(b.kafka), 't', records, size=500, packed=True, searchable='true')
        until(lambda: metric(b, 'chronik_search_indexed_bytes_total') > 7e6, 'the topic gets no index', 300)
        until(lambda: max(map(read, conditions)) < 24000, 'the index skips nothing', transient=())
        assert rows(b, "SELECT count(*) FROM t WHERE kind = 'a'") == [(18000,)]
        for path in filter(os.path.isfile, glob.glob(f'{d}/data/index/*')):
            with contextlib.suppress(FileNotFoundError), open(path, 'r+b') as f:
                f.write(bytes(os.path.getsize(path)))
        for condition in conditions:
            read(condition)


def test_an_object_store(d):
    os.mkdir(f'{d}/store')
    with Daemon(
        f'{d}/data',
        '--object-store-url',
        f'file://{d}/store',
        '--object-store-local-bytes',
        '1',
        '--wal-rotation-ms',
        '1000',
    ) as b:
        fill(raw.Connection(b.kafka), 't', [{'n': n, 'mark': 'intact'} for n in range(3000)], partitions=2)
        until(lambda: metric(b, 'chronik_store_evicted_bytes_total') > 100000)
        until(
            lambda: metric(b, 'chronik_packs_bytes') < 50000,
            'a pack keeps the records, so a start would not need the store',
        )
        assert rows(b, "SELECT count(*), sum(n) FROM t WHERE _timestamp > ago('1h')") == [(3000, sum(range(3000)))]
        assert b.stop() == 0
        for path in filter(os.path.isfile, glob.glob(f'{d}/store/segments/t/*/*')):
            with open(path, 'r+b') as f:
                f.seek(os.path.getsize(path) // 2)
                f.write(b'damage')
        b.start()
        refused(sql(b, 'SELECT count(*) FROM t'), 503, "of 't'", 'damaged')


def nodes_of(cluster):
    return {
        n: types.SimpleNamespace(addresses=dict(re.findall(r'(\w+)=(\S+)', text_of(cluster.path(n, 'ready')))))
        for n in NODES
    }


def test_compaction_at_another_node_in_mid_query(d):
    key, record = {'X-API-Key': 'the-key'}, batch([('k', {}, int(time.time() * 1000))])
    with (
        contextlib.closing(Cluster(d, relayed=False, options=['--admin-api-key', 'the-key'])) as cluster,
        ThreadPoolExecutor() as threads,
    ):
        cluster.start_all()
        nodes, c = nodes_of(cluster), {n: raw.Connection(cluster.address_of(n)) for n in NODES}
        assert c[1].create_topic('t', 1, 1, configs=[('cleanup.policy', 'compact')]) == 0
        (leader,) = c[1].metadata('t')[1]['t'][0][1]
        asked = nodes[leader % 3 + 1]
        until(lambda: c[leader].produce('t', record)[0] == 0)
        until(lambda: rows(asked, 'SELECT count(*) FROM t', key))
        for work in range(20, 29):
            before, answer = (
                metric(asked, 'chronik_sql_records_total', key),
                threads.submit(sql, asked, SLOW.format('t'), key, params=[1 << work]),
            )
            until(lambda: metric(asked, 'chronik_sql_records_total', key) > before)
            assert (
                c[leader].produce('t', record)[0] == 0
                and ask(nodes[leader], 'POST /admin/compaction', key).status == 202
            )
            if answer.result().status != 200:
                break
            assert answer.result().body['rows'][0]['n'] == 1
        refused(answer.result(), 503, "of 't'", 'compacted')


def test_a_cluster(d):
    with contextlib.closing(Cluster(d, relayed=False, options=[])) as cluster:
        cluster.start_all()
        nodes = nodes_of(cluster)
        c = {n: raw.Connection(cluster.address_of(n)) for n in NODES}
        until(lambda: len(c[1].metadata()[0]) == 3)
        for topic, replicas in ('single', 1), ('triple', 3):
            assert c[1].create_topic(topic, 3, replicas) == 0
            for node in nodes.values():
                until(lambda: rows(node, f'SELECT count(*) FROM {topic}'))
            for p in range(3):
                until(
                    lambda: (
                        c[c[1].metadata(topic)[1][topic][p][0]].produce(
                            topic, batch([(None, {'n': p}, int(time.time() * 1000))] * 10), p
                        )[0]
                        == 0
                    )
                )
                for node in nodes.values():
                    assert rows(node, f"SELECT count(n) FROM {topic} WHERE _timestamp > ago('1h')") == [(10 * p + 10,)]
        (lost,) = (p for p in range(3) if 3 in c[1].metadata('single')[1]['single'][p][1])
        cluster.pause(3)
        refused(sql(nodes[1], 'SELECT count(*) FROM single', timeout_secs=0.2), 408)
        cluster.kill(3)
        assert until(lambda: rows(nodes[1], 'SELECT count(*) FROM triple')) == [(30,)]
        refused(sql(nodes[1], 'SELECT count(*) FROM single'), 503, f"partition {lost} of 'single'", 'leader')
        assert rows(nodes[1], f'SELECT count(*) FROM single WHERE _partition = {(lost + 1) % 3}') == [(10,)]
        cluster.kill(2)
        refused(sql(nodes[1], 'SELECT count(*) FROM triple'), 503, 'leader')


def test_unused_it_costs_nothing(d):
    def threads(b):
        return {text_of(f'{t}/comm').strip(): t for t in glob.glob(f'/proc/{b.process.pid}/task/*')}

    def wakeups(b):
        return sum(
            int(re.search(r'\nvoluntary_ctxt_switches:\s+(\d+)', text_of(f'{t}/status'))[1])
            for t in threads(b).values()
        )

    def sleeps(b):
        before = wakeups(b)
        time.sleep(1.2)
        return wakeups(b) == before

    def memory_kb(b):
        return int(re.search(r'Anonymous:\s+(\d+)', text_of(f'/proc/{b.process.pid}/smaps_rollup'))[1])

    with Daemon(f'{d}/on') as on, Daemon(f'{d}/off', '--sql-enable=false') as off:
        until(lambda: sleeps(on), 'a timer runs')
        until(lambda: memory_kb(on) - memory_kb(off) <= 500, 'SQL takes memory')
        assert 'chronik-query' not in threads(on) and not os.path.exists(f'{d}/on/sql')
        assert rows(on, 'SELECT 1') == [(1,)] and 'chronik-query' in threads(on)
        until(lambda: sleeps(on), 'a timer outlives its statement')
        refused(sql(off, 'SELECT 1'), 501, 'sql.enable')
    with Daemon(f'{d}/off', '--jobs', 'inline') as b:
        refused(sql(b, 'SELECT 1'), 501, 'jobs=threads')


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
