"""Results that stream: the commands and their prompt, clients that stall or go, failures in mid-stream, rights, and a cluster."""

import contextlib
import csv
import http.client
import io
import json
import os
import pty
import re
import select
import shutil
import signal
import socket
import subprocess
import time
import types
import urllib.parse

import pytest

from lib import BUILD, NODES, Cluster, Daemon, clean_env, raw, until
from lib.asking import ENDLESS, batch, command, fill, need_sql, rows, sql
from lib.messages import call
from lib.secured import RIGHTS, ask, basic, connect, metric
from lib.security import allow

PAD = 'x' * 1000
WIDE = ENDLESS + f"SELECT i, '{PAD}' AS pad FROM c"
FAILS = ENDLESS + f"SELECT i, '{PAD}' AS pad, abs(-9223372036854775807 - (i = 20000)) AS a FROM c"
PROGRAMS = 'chronikd', 'chronik-ctl'


@contextlib.contextmanager
def streaming(b, query, headers=None, te='trailers', **more):
    """A response of which only the head has been read. With trailers, its rows do not wait for the warnings."""
    with contextlib.closing(http.client.HTTPConnection(b.addresses['http'], timeout=120)) as c:
        c.request(
            'GET',
            '/_sql?' + urllib.parse.urlencode({'query': query, 'format': 'csv', **more}),
            headers={'TE': te, **(headers or {})},
        )
        with c.getresponse() as response:
            yield response


def wide(count):
    return ('i,pad\r\n' + ''.join(f'{i},{PAD}\r\n' for i in range(count))).encode()


def reaches(b, **gauges):
    until(lambda: all(metric(b, f'chronik_sql_{name}') == value for name, value in gauges.items()), f'never {gauges}')


def broken(response):
    """What has come of a stream that must lack its last chunk."""
    try:
        response.read()
    except http.client.IncompleteRead as e:
        return e.partial
    raise AssertionError('the stream looks whole')


def has_room(d):
    disk = shutil.disk_usage(d)
    return disk.free > disk.total / 9


def test_commands(d):
    with Daemon(f'{d}/data') as b:
        fill(raw.Connection(b.kafka), 't', [{'phone': '+49 30 1', 'total': '-12.50', 'note': '=A1'}] * 2)
        for program in PROGRAMS:

            def run(*words):
                done = command(b, *words, program=program)
                return done.returncode, done.stdout, done.stderr

            assert run('--csv', WIDE + ' LIMIT 17000') == (0, wide(17000).decode().replace('\r', ''), '')
            assert (
                run('--csv', 'SELECT phone, total, note FROM t LIMIT 1')[1]
                == "phone,total,note\n+49 30 1,-12.50,'=A1\n"
            )
            assert run('--csv', '--exact', 'SELECT note FROM t LIMIT 1')[1] == 'note\n=A1\n'
            code, out, err = run(
                '--ndjson',
                '--limit',
                '300',
                ENDLESS + f"SELECT i, '{PAD}' AS pad, (SELECT percentile(1, 0.5)) AS a FROM c",
            )
            assert [json.loads(line)['i'] for line in out.splitlines()] == list(range(300))
            assert code == 0 and 'more rows' in err and '0 to 100' in err, err
            code, out, err = run('--csv', FAILS)
            assert code == 1 and 'incomplete' in err and 'broke off' not in err and 'error' not in out, err
            assert run('--csv', '--dialect', 'postgres', "SELECT 'A' LIKE 'a' AS n")[1] == 'n\nfalse\n'
            assert 'one dialect' in run('--csv', '--dialect', 'released', 'SELECT 1')[2]
            assert run('--csv', 'SELECT * FROM missing')[:2] == (1, '') and run('--csv', '--ndjson', 'SELECT 1')[0] == 2


def test_the_prompt(d):
    def answer(keys, word):
        os.write(terminal, keys.encode())
        seen = ''
        while not re.search(word, seen, re.DOTALL):
            assert select.select([terminal], [], [], 60)[0], seen
            seen += os.read(terminal, 65536).decode()
        return seen

    with Daemon(f'{d}/data') as b:
        terminal, other = pty.openpty()
        with subprocess.Popen(
            [f'{BUILD}/bin/chronik-ctl', 'sql', '-b', b.kafka],
            stdin=other,
            stdout=other,
            stderr=other,
            env=clean_env(),
            start_new_session=True,
        ) as p:
            try:
                answer('', 'sql> ')
                answer("SELECT 'a;\n", r'\.\.\.> ')
                answer("' AS t, -- ;\n", r'\.\.\.> ')
                answer('6 * 7 AS n;\n', '42.*sql> ')
                answer('SELECT * FROM missing;\n', 'chronik-ctl: .*missing.*sql> ')
                os.write(terminal, f'{ENDLESS} SELECT count(*) FROM c;\n'.encode())
                reaches(b, running=1)
                os.killpg(p.pid, signal.SIGINT)
                answer('', 'stopped.*sql> ')
                reaches(b, running=0)
                answer('SELECT 12 * 12;\n', '144.*sql> ')
                os.write(terminal, b'\x04')
                assert p.wait(60) == 0
            finally:
                p.kill()
                for fd in terminal, other:
                    os.close(fd)


def test_a_stalled_client_holds_no_turn(d):
    if not has_room(d):
        pytest.skip('the disk is too full for scratch files')
    with Daemon(f'{d}/data') as b:
        with streaming(b, WIDE + ' LIMIT 30000') as response:
            reaches(b, running=0, streams=1, memory_bytes=0)
            assert metric(b, 'chronik_sql_scratch_bytes') > 0 and response.read() == wide(30000)
        with streaming(b, WIDE + ' LIMIT 30000'):
            reaches(b, running=0, streams=1)
        reaches(b, streams=0, scratch_bytes=0)
        with streaming(b, WIDE + ' LIMIT 30000') as response:
            reaches(b, running=0, streams=1)
            assert b.stop() == 0 and os.listdir(f'{d}/data/sql') == [] and wide(30000).startswith(broken(response))


def test_without_room_the_statement_waits(d):
    """The file is small, is not allowed, or cannot be made."""
    for name, scratch in ('small', '16MiB'), ('none', '0'), ('blocked', '4GiB'):
        with Daemon(f'{d}/{name}', '--sql-scratch-bytes', scratch) as b:
            if name == 'blocked':
                with open(f'{d}/{name}/sql', 'w'):
                    pass
            with streaming(b, WIDE + ' LIMIT 30000') as response:
                time.sleep(0.5)
                assert metric(b, 'chronik_sql_running') == 1 and metric(b, 'chronik_sql_scratch_bytes') <= 3 << 20
                assert response.read() == wide(30000)
            with streaming(b, WIDE):
                reaches(b, running=1)
            reaches(b, running=0, streams=0, scratch_bytes=0, memory_bytes=0)
            if name != 'small':
                continue
            with streaming(b, WIDE, timeout_secs=3) as response:
                reaches(b, running=0, streams=0)
                assert 'has taken no rows for 3 s' in json.loads(broken(response).splitlines()[-1])['error']


def test_the_timeout_is_for_silence(d):
    with Daemon(f'{d}/data', '--sql-scratch-bytes', '0') as b, streaming(b, WIDE, timeout_secs=3) as response:
        end = time.monotonic() + 4
        while time.monotonic() < end:
            assert len(response.read(1 << 20)) == 1 << 20
            time.sleep(0.05)
        assert metric(b, 'chronik_sql_running') == 1


def test_rows_wait_for_the_warnings_within_limits(d):
    if not has_room(d):
        pytest.skip('the disk is too full for scratch files')

    with Daemon(f'{d}/data') as b:
        with streaming(b, FAILS.replace('20000', '500'), te='') as response:
            assert response.status == 400

        for query in WIDE, WIDE + ' WHERE i < 500':
            with streaming(b, query, te='') as response:
                assert 'summary=true' in response.headers['Chronik-Warning']
                assert response.read(len(wide(300))) == wide(300)
            reaches(b, running=0, streams=0, scratch_bytes=0)


def test_a_failed_stream_lacks_its_last_chunk(d):
    with Daemon(f'{d}/data') as b:
        for form in 'csv', 'ndjson':
            with streaming(b, FAILS, format=form) as response:
                assert (
                    response.status == 200
                    and json.loads(broken(response).splitlines()[-1])['error_type'] == 'QueryError'
                )
        for count, status in (2000, b'200'), (17000, b'507'):
            with socket.create_connection(b.addresses['http'].split(':')) as s, s.makefile('rb') as answer:
                s.sendall(
                    f'GET /_sql?format=csv&query={urllib.parse.quote(f"{WIDE} LIMIT {count}")} HTTP/1.0\r\nHost: localhost\r\n\r\n'.encode()
                )
                head, body = answer.read().split(b'\r\n\r\n')
            assert (
                head.split()[1] == status and b'Content-Length' in head and (body == wide(count) or b'HTTP/1.1' in body)
            ), (head, body[:300])
        with subprocess.Popen(
            [f'{BUILD}/bin/chronik-ctl', 'sql', '--csv', WIDE, '-b', b.kafka],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            env=clean_env(),
        ) as p:
            p.stdout.read(1)
            b.kill()
            assert b'broke off' in p.communicate(timeout=60)[1] and p.returncode == 1


def test_rights_and_quotas(d):
    with Daemon(f'{d}/data', *RIGHTS) as b:
        c, bob = connect(b, 'alice'), basic('bob')
        for topic in 'listed', 'mine':
            fill(c, topic, [{'pad': PAD}] * 700, packed=True)
        allow(c, 'bob', 'READ', 'topic', 'mine')
        allow(c, 'bob', 'DESCRIBE', 'topic', 'listed')
        for topic, user, status in ('mine', None, 401), ('listed', bob, 403), ('mine', bob, 200):
            with streaming(b, f'SELECT pad FROM {topic}', user) as response:
                assert response.status == status and (response.read().count(PAD.encode()) == 700) == (status == 200)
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
        with streaming(b, 'SELECT pad FROM mine', bob) as response:
            assert len(response.read(128 << 10)) == 128 << 10
            time.sleep(0.5)
            assert metric(b, 'chronik_sql_streams', basic('alice')) == 1 and sql(b, 'SELECT 1', bob).status == 429


def test_any_node_of_three(d):
    with contextlib.closing(Cluster(d, relayed=False, options=[])) as cluster:
        cluster.start_all()
        c = {n: raw.Connection(cluster.address_of(n)) for n in NODES}
        until(lambda: len(c[1].metadata()[0]) == 3)
        assert c[1].create_topic('t', 3, 1) == 0
        for p in range(3):
            records = batch(
                [(None, {'n': 500 * p + n, 'pad': PAD}, int(time.time() * 1000)) for n in range(500)], packed=True
            )
            until(lambda: c[c[1].metadata('t')[1]['t'][p][0]].produce('t', records, p)[0] == 0)
        for n in NODES:
            with open(cluster.path(n, 'ready')) as f:
                node = types.SimpleNamespace(addresses=dict(re.findall(r'(\w+)=(\S+)', f.read())))
            until(lambda: rows(node, 'SELECT count(*) FROM t'))
            got = csv.DictReader(io.StringIO(ask(node, 'POST /_sql?format=csv', body='SELECT * FROM t').body.decode()))
            assert [int(row['n']) for row in got] == list(range(1500))


def test_python_streams(d):
    from lib.embedded import chronik

    from chronik_sql import sql_parts

    with chronik.Node(f'{d}/data', sql_dialect='postgres') as node:
        assert next(sql_parts(node, "SELECT 'A' LIKE 'a'")).rows == [(0,)]
        assert [row for part in sql_parts(node, WIDE + ' LIMIT ?', 17000) for row in part.rows] == [
            (i, PAD) for i in range(17000)
        ]
        with contextlib.closing(sql_parts(node, WIDE)) as parts:
            assert next(parts).columns == next(parts).columns == ['i', 'pad']
        until(lambda: float(node.stats()['chronik_sql_streams']) == 0)


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
