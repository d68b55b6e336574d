"""The HTTP server under crowds, at its limits, and with the bodies of real clients. Its deadlines are in unit/test_http_server.c."""

import gzip
import json
import select
import shutil
import signal
import subprocess
import time

import pytest
from curl import curl
from plain import Client, allow_descriptors, request

from lib import Daemon, raw, until
from lib.secured import USERS, basic, metric
from lib.security import certificate

OPTIONS = ('--admin-api-key', 'secret', '--shards', '3', '--schema-registry-port', '0')
KEY = {'X_API_Key': 'secret'}
NODE_CLIENT = """
const http = require('http'), agent = new http.Agent({keepAlive: true});
const post = n => new Promise((done, fail) => {
  const req = http.request(`${process.argv[1]}/subjects/s${n}/versions`, {method: 'POST', agent}, res => res.resume().on('end', () => done(res.statusCode)));
  req.on('error', fail).write('{"schema":');
  req.end('"\\\\"long\\\\""}');
});
Promise.all(Array.from({length: 200}, (_, n) => post(n))).then(all => { console.log(JSON.stringify(all)); agent.destroy(); });
"""


def schema(n):
    return {'schema': json.dumps({'type': 'record', 'name': f'R{n}', 'fields': []})}


def fill(b, count, size):
    c = raw.Connection(b.kafka)
    assert c.create_topic('t') == 0
    batch = raw.batch([b'x' * size])
    assert all(c.produce('t', batch)[0] == 0 for _ in range(count))


def close(clients):
    for c in clients:
        c.close()


def test_clients_that_start_together_get_their_answers(d):
    with Daemon(d, *OPTIONS) as b:
        clients = [Client(b.addresses['registry']) for _ in range(300)]
        for n, c in enumerate(clients):
            c.send(request(f'POST /subjects/s{n}/versions', schema(n)))
        ids = [json.loads(c.answer().text)['id'] for c in clients]
        for n, c in enumerate(clients):
            assert json.loads(json.loads(c.ask(f'GET /schemas/ids/{ids[n]}').text)['schema'])['name'] == f'R{n}'
        assert metric(b, 'chronik_http_requests_total{route="/subjects/{subject}/versions",status="200"}') == 300
        assert metric(b, 'chronik_http_refusals_total') == 0 and metric(b, 'chronik_http_connections') >= 301
        assert b.stop() == 0 and clients[0].answer() is None
        close(clients)


def test_node_writes_its_bodies_in_chunks(d):
    if not shutil.which('node'):
        pytest.skip('node is missing')
    with Daemon(d, *OPTIONS) as b:
        told = subprocess.run(
            ['node', '-e', NODE_CLIENT, f'http://{b.addresses["registry"]}'],
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
        )
        assert told.returncode == 0 and json.loads(told.stdout) == [200] * 200, told
        assert len(curl(b.addresses['registry'], '/subjects').body) == 200


def test_bodies_and_reasons(d):
    with Daemon(d, *OPTIONS) as b:
        at, text = b.addresses['registry'], json.dumps(schema(1)).encode()
        chunked, zipped = ('-H', 'Transfer-Encoding: chunked'), ('-H', 'Content-Encoding: gzip')
        for options, data in (
            (chunked, text),
            (zipped, gzip.compress(text)),
            (chunked + zipped, gzip.compress(text)),
            (('-H', 'Expect: 100-continue'), text),
        ):
            assert curl(at, '/subjects/s/versions', *options, data=data).body['id'] == 1
        large = text + b' ' * (1 << 20)
        for status, reason, options, data in (
            (413, '1 MiB', (), large),
            (413, '1 MiB', ('-H', 'Expect:'), large),
            (413, '1 MiB', chunked, large),
            (413, '1 MiB', zipped, gzip.compress(large)),
            (400, 'gzip', zipped, text),
            (415, 'gzip', ('-H', 'Content-Encoding: br'), text),
            (431, '24 KiB', ('-H', 'Cookie: ' + 'c' * 30000), text),
        ):
            answer = curl(at, '/subjects/s/versions', *options, data=data)
            assert answer.status == status and reason in answer.body['message'], (options, answer)
        with Client(at) as c:  # it reads only after it has sent all
            assert c.ask('POST /subjects/s/versions', large * 8).status == 413
        assert 'other methods' in curl(b, '/health', data='').body['error']
        assert metric(b, 'chronik_http_refusals_total{reason="too_large"}') == 6


def test_searches_wait_and_end_nothing(d):
    """A statement that was there first gets its answer, and so does each probe."""
    if not allow_descriptors(4000):
        pytest.skip('too few files may be open')
    with Daemon(d, *OPTIONS) as b:
        at = b.addresses['http']
        fill(b, 8, 500000)
        clients = [Client(at) for _ in range(1300)]
        with Client(at) as first:
            until(lambda: metric(b, 'chronik_http_connections') > 1301)
            first.send(request('POST /_sql', {'query': 'SELECT count(*) AS n FROM t'}, **KEY))
            b.process.send_signal(signal.SIGSTOP)
            for c in clients:
                c.send(request('GET /t/_count?q=absent', **KEY))
            b.process.send_signal(signal.SIGCONT)
            assert [curl(b, '/health').status for _ in range(10)] == [200] * 10
            assert first.answer().status == 200
        until(lambda: metric(b, 'chronik_http_requests_total{route="elasticsearch",status="429"}') > 0)
        poll = select.poll()
        for c in clients:
            poll.register(c.socket, select.POLLIN)
        answered = {fd for fd, _ in poll.poll(0)}
        answers = [c.answer() for c in clients if c.socket.fileno() in answered]
        assert {a.status for a in answers} <= {200, 429} and all(
            a.headers['retry-after'] == '1' for a in answers if a.status == 429
        )
        assert 0 < sum(a.status == 429 for a in answers) <= 1300 - 1024
        assert b.stop() == 0
        assert {c.answer().status for c in clients if c.socket.fileno() not in answered} <= {200, 429, 503}
        close(clients)


def test_probes_pass_slow_readers(d):
    """The readers spend the memory, so they are ended."""
    with Daemon(d, *OPTIONS, '--http-memory-bytes', '16MiB') as b:
        at = b.addresses['http']
        fill(b, 20, 500000)
        readers = [Client(at, 4096).send(request('GET /t/_search?size=20', **KEY)) for _ in range(8)]
        until(
            lambda: (
                metric(b, 'chronik_http_memory_bytes') >= 16 << 20
                or metric(b, 'chronik_http_refusals_total{reason="slow_client"}')
            )
        )
        assert [curl(b, path).status for path in ('/health', '/ready', '/ready/caught-up', '/metrics')] == [200] * 4
        until(lambda: metric(b, 'chronik_http_refusals_total{reason="slow_client"}') > 0)
        close(readers)
        until(lambda: metric(b, 'chronik_http_memory_bytes') == 0)
        with Client(at, 4096) as c:
            assert len(json.loads(c.ask('GET /t/_search?size=20', **KEY).text)['hits']['hits']) == 20


def test_a_full_port(d):
    with Daemon(d, *OPTIONS, '--http-max-connections', '20') as b:
        at = b.addresses['http']
        busy = [Client(at).send(request('POST /_count', b'{}', Expect='100-continue', **KEY)[:-2]) for _ in range(20)]
        assert all(c.answer().status == 100 for c in busy)
        refused = curl(b, '/_count')
        assert (
            refused.status == 503
            and 'http.max.connections' in refused.body['error']['reason']
            and refused.headers['retry-after'] == '1'
        )
        silent = [Client(at) for _ in range(100)]
        until(lambda: curl(b, '/health').status == 200)  # on an overloaded machine, curl may be silent for a second too
        assert all(c.answer().status == 503 for c in silent) and b.says('too many connections')
        assert all(c.send(b'{}').answer().status == 200 and c.ask('GET /health').status == 200 for c in busy)
        until(lambda: curl(b, '/_count').status == 401)
        assert busy[0].answer() is None and busy[-1].ask('GET /health').status == 200
        close(busy + silent)


def test_clients_leave_descriptors_to_the_log(d):
    with Daemon(d, *OPTIONS, descriptors=(600, 600)) as b:
        c = raw.Connection(b.kafka)
        clients = [Client(b.addresses['http']).send(b'GET /') for _ in range(700)] if allow_descriptors(2000) else []
        assert c.create_topic('t') == 0 and c.produce('t', raw.batch([b'x'])) == (0, 0)
        until(lambda: curl(b, '/health').status == 200)
        assert raw.Connection(b.kafka).read_all('t') == [b'x'] and 'no descriptor' not in b.logged()
        close(clients)


def test_a_login_belongs_to_its_request(d):
    """With TLS, a connection moves between shards: /health runs on any, and the other paths on the first."""
    options, tls = certificate(d) if shutil.which('openssl') else ([], None)
    bob, wrong = basic('bob'), basic('bob', 'wrong')
    for provider in 'auto', 'mbedtls':
        with Daemon(
            f'{d}/{provider}',
            *OPTIONS,
            *USERS,
            *options,
            '--tls-provider',
            provider,
            '--audit-log',
            f'{d}/{provider}.audit',
        ) as b:
            clients = [Client(b.addresses['http'], tls=tls) for _ in range(40)]
            asked = [
                ('/_count', bob),
                ('/health', {}),
                ('/_count', {}),
                ('/health', wrong),
                ('/_count', wrong),
                ('/health', {}),
                ('/_count', bob),
            ]
            for c in clients:
                c.send(b''.join(request(f'GET {path}', **headers) for path, headers in asked))
            for c in clients:
                assert [c.answer().status for _ in asked] == [200, 200, 401, 200, 401, 200, 200]
            for c, headers, status in (clients[0], bob, 100), (clients[1], wrong, 401):
                assert (
                    c.send(request('POST /_count', b'{}', Expect='100-continue', **headers)[:-2]).answer().status
                    == status
                )
            assert b.stop() == 0 and clients[0].answer().status == 503
            close(clients)
        with open(f'{d}/{provider}.audit') as f:
            assert sum(json.loads(line)['event'] == 'login' for line in f) == 1


def test_clients_that_read_until_the_end(d):
    def reads_all(b, head):
        with Client(b.addresses['http']) as c:
            return c.send(head).file.read().endswith(b'{"status":"ok"}\n')

    with Daemon(f'{d}/a') as b:
        assert reads_all(b, b'GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n') and reads_all(
            b, b'GET /health HTTP/1.0\r\n\r\n'
        )
    with Daemon(f'{d}/b', '--http-keep-alive', 'false') as b:
        assert reads_all(b, request('GET /health'))
    with Daemon(f'{d}/c', '--connections-max-idle-ms', '500') as b:
        began = time.monotonic()
        assert reads_all(b, request('GET /health')) and time.monotonic() - began >= 0.5
