"""What clients and operators see of the memory budget. test_peak_memory.py measures the memory itself."""

import http.client
import json
import socket
import struct
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib import ROOT, Daemon, asking, clean_env, links, raw, run, until, views
from lib.messages import call
from lib.views import KEY, WITH_KEY
from lib.waiting import accepted
from lib.web import ask, metric

ITEM = b'{"index":{}}\n{}\n'


def pool(b, what, name='requests'):
    return metric(b, f'chronik_memory_{what}{{budget="{name}"}}')


def send_bulk(b, items):
    """Returns the socket, which takes little of the response until it is read. The index's name is invalid."""
    host, port = b.addresses['http'].split(':')
    s = socket.socket()
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    s.settimeout(60)
    s.connect((host, int(port)))
    head = f'POST /{"!" * 200}/_bulk HTTP/1.1\r\nHost: localhost\r\n'
    head += f'X-API-Key: {KEY["X-API-Key"]}\r\nContent-Length: {items * len(ITEM)}\r\n\r\n'
    s.sendall(head.encode() + ITEM * items)
    return s


def test_the_cgroup_gives_the_budget_and_an_option_wins(d):
    source = f'{ROOT}/tests/daemon/cgroup_limit.c'
    subprocess.run(['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', f'{d}/limit.so', source], check=True)
    env = clean_env(LD_PRELOAD=f'{d}/limit.so', MEMORY_HIGH=str(256 << 20))

    with Daemon(f'{d}/data', '--sql-memory-bytes', '200MiB', env=env) as b:
        assert metric(b, 'chronik_memory_budget_bytes') == 256 << 20
        names = 'receive_produce receive_other fetch_sessions fetch_memory fetch_files wal_unsynced requests'
        assert sum(pool(b, 'limit_bytes', name) for name in names.split()) < 150 << 20
        assert pool(b, 'limit_bytes', 'sql') == 200 << 20
        assert b.says('options are set above their shares (sql.memory.bytes)')
        until(lambda: f'\nmemory.bytes\t{256 << 20}\t' in run('config', '--data-dir', f'{d}/data').stdout)


def test_a_request_that_can_never_fit_gets_a_final_error(d):
    with Daemon(d, *WITH_KEY, '--memory-bytes', '64MB') as b:
        status, body = ask(b, 'POST /logs/_bulk', KEY, ITEM * 100000)
        assert status == 413 and 'memory.bytes' in body['error']['reason']

        c = raw.Connection(b.kafka)
        asking.fill(c, 't', [{'n': n, 'text': 'x' * 20000} for n in range(600)], size=20, packed=True)
        status, body = ask(b, 'POST /t/_search', KEY, {'size': 600})
        assert status == 400 and 'memory.bytes' in body['error']['reason']

        searches = b'{}\n{"size":20}\n' * 15
        statuses = [r['status'] for r in ask(b, 'POST /t/_msearch', KEY, searches)[1]['responses']]
        assert statuses[:3] == [200] * 3 and statuses[-1] == 400

        status, body, _ = asking.sql(b, 'SELECT length(group_concat(text)) FROM t', KEY)
        assert status == 507 and 'sql.memory.bytes' in body['error']

        for size, key in (50 << 20, raw.FETCH), (5 << 20, raw.FETCH):
            c = raw.Connection(b.kafka, timeout=20)
            c.socket.sendall(struct.pack('>ihh', size, key, 4))
            with pytest.raises(ConnectionError):
                c.answer()
        assert b.says("lower the client's max.request.size, or raise memory.bytes")
        until(lambda: pool(b, 'used_bytes') == pool(b, 'used_bytes', 'sql') == 0)


def test_a_produce_that_can_never_fit_gets_a_final_error_for_each_partition(d):
    with Daemon(d, '--memory-bytes', '64MB') as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', 3, -1) == 0
        direct = raw.Connection(str(b.kafka))
        records = raw.batch([b'x']), bytes(14 << 20), None
        parts = [{'Index': i, 'Records': data} for i, data in enumerate(records)]
        topics = [{'Name': name, 'TopicId': name.encode() * 16, 'PartitionData': parts} for name in 'tu']

        for version in 2, 8, 9, 13:
            a = call(direct, 'Produce', version, Acks=-1, TimeoutMs=1000, TopicData=topics)
            errors = [(p['Index'], p['ErrorCode']) for t in a['Responses'] for p in t['PartitionResponses']]
            assert errors == [(0, 18), (1, 18), (2, 18)] * 2  # RECORD_LIST_TOO_LARGE
        assert b'memory.bytes' in a['Responses'][0]['PartitionResponses'][0]['ErrorMessage']
        assert c.produce('t', records[0]) == (0, 0)
        assert metric(b, 'chronik_problems{code="memory-short",severity="warning"}') == 1

        with pytest.raises(ConnectionError):
            call(direct, 'Produce', 9, Acks=0, TopicData=topics)


def test_a_large_produce_waits_for_borrowed_memory(d):
    def produce():
        topics = [{'Name': 't', 'PartitionData': [{'Index': i, 'Records': batch} for i in range(20)]}]
        response = call(raw.Connection(b.kafka, 60), 'Produce', 9, Acks=-1, TimeoutMs=30000, TopicData=topics)
        return {p['ErrorCode'] for p in response['Responses'][0]['PartitionResponses']}

    def begin_produce():
        started = raw.Connection(b.kafka)
        started.socket.sendall(struct.pack('>ihh', 20 * len(batch), raw.PRODUCE, 3))
        return started

    batch = raw.batch([bytes(900000)])
    with links.other_side(d, '--memory-bytes', '64MB') as b, ThreadPoolExecutor(3) as threads:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', 20) == 0
        stalled = begin_produce()
        until(lambda: pool(b, 'used_bytes') > 0)
        begin_produce().close()

        assert [done.result() for done in [threads.submit(produce) for _ in range(3)]] == [{0}] * 3
        assert c.end_offset('t', 19) == (0, 3) and pool(b, 'refused_total') > 0
        with pytest.raises(ConnectionError):
            stalled.answer()
        until(lambda: pool(b, 'used_bytes') == 0)

        waits, _ = pool(b, 'refused_total'), [begin_produce(), begin_produce()]
        until(lambda: pool(b, 'refused_total') > waits)
        assert b.stop() == 0


def test_a_statement_borrows_idle_memory(d):
    query = 'SELECT length(mode() WITHIN GROUP (ORDER BY text)) FROM t'
    with Daemon(d, *WITH_KEY, '--memory-bytes', '256MiB') as b:
        asking.fill(raw.Connection(b.kafka), 't', [{'text': f'{n:20000}'} for n in range(1500)], size=20, packed=True)
        assert asking.sql(b, query, KEY).status == 200
        until(lambda: pool(b, 'used_bytes') == pool(b, 'used_bytes', 'sql') == 0)


def test_a_request_waits_for_an_unread_response_while_small_ones_pass(d):
    with Daemon(d, *WITH_KEY, '--memory-bytes', '192MB', '--http-memory-bytes', '64MiB') as b:
        items = int(pool(b, 'limit_bytes')) // 1000
        with send_bulk(b, items) as unread:
            assert unread.recv(12) == b'HTTP/1.1 200'

            with send_bulk(b, items) as waiting:
                until(lambda: pool(b, 'refused_total') == 1)
                assert ask(b, 'POST /logs/_bulk', KEY, ITEM)[1]['errors'] is False

                unread.close()
                assert waiting.recv(12) == b'HTTP/1.1 200'

        until(lambda: pool(b, 'used_bytes') == 0)


def test_a_statement_waits_for_the_memory_of_another(d):
    with Daemon(d, '--memory-bytes', '64MB') as b:
        asking.fill(raw.Connection(b.kafka), 't', [{'text': 'x' * 100000}] * 60, size=60, packed=True)
        endless = (
            'SELECT (WITH RECURSIVE c(i) AS (SELECT text UNION ALL SELECT 1 FROM c) SELECT count(*) FROM c) FROM t'
        )
        holder = http.client.HTTPConnection(b.addresses['http'])
        holder.request('POST', '/_sql', json.dumps({'query': endless, 'timeout_secs': 600}))
        until(lambda: metric(b, 'chronik_sql_records_total') and pool(b, 'used_bytes', 'sql') > 6000000)

        status, body, _ = asking.sql(b, 'SELECT 1', timeout_secs=1)
        assert status == 429 and 'memory.bytes' in body['error']

        holder.close()
        assert asking.rows(b, 'SELECT 1') == [(1,)]


def test_a_view_does_not_need_the_memory_of_requests(d):
    with Daemon(d, *WITH_KEY, '--memory-bytes', '64MB', '--message-max-bytes', '7000000') as b:
        c = raw.Connection(b.kafka)
        asking.fill(c, 't', [{'text': 'x'}])
        views.create(b, 'v', 'SELECT length(text) AS bytes FROM t')

        with send_bulk(b, int(pool(b, 'limit_bytes')) // 1000) as unread:
            assert unread.recv(12) == b'HTTP/1.1 200'
            assert c.produce('t', raw.batch([json.dumps({'text': 'x' * 6500000}).encode()]))[0] == 0
            until(lambda: any(b'6500000' in value for value in c.read_all('v')))
            assert pool(b, 'refused_total') == 0


def test_stored_data_stays_readable_under_any_budget(d):
    """The batches are larger than the shares through which they pass."""
    options = *WITH_KEY, '--message-max-bytes', '5000000'
    value = json.dumps({'n': 1, 'text': 'x' * 4500000}).encode()
    batch = raw.batch([value])
    with Daemon(d, *options) as b:
        c = raw.Connection(b.kafka)
        asking.fill(c, 'packed', [{'text': 'x' * 100000}] * 120, size=120, packed=True)
        assert c.create_topic('t', replication=-1) == 0 and c.produce('t', batch) == (0, 0)
        views.create(b, 'v', 'SELECT length(text) AS bytes FROM t')

    with Daemon(d, *options, '--memory-bytes', '1') as b:
        assert b.says('a node needs 64 MB')
        c = raw.Connection(b.kafka)
        assert until(lambda: accepted(c.produce('t', batch))) == 1
        assert c.read_all('t') == [value] * 2
        assert ask(b, 'GET /t/_doc/0-0/value', KEY) == (200, json.loads(value))

        until(lambda: c.end_offset('v')[1] >= 2)
        rows = until(lambda: asking.sql(b, 'SELECT bytes FROM v', KEY).body['rows'])
        assert rows[0] == {'bytes': 4500000}
        assert until(lambda: asking.sql(b, 'SELECT count(*) AS n FROM packed', KEY).body['rows']) == [{'n': 120}]
