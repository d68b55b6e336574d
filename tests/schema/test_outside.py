"""A registry at schema.registry.url that is away, busy, or refuses an id; its contexts, addresses and logins."""

import base64
import contextlib
import http.server
import json
import ssl
import threading
import time
import urllib.parse

import pytest

from lib import Daemon, raw, run
from lib.asking import need_sql
from lib.orders import framed
from lib.secured import ask, metric, until
from lib.security import certificate
from lib.views import KEY, WITH_KEY, create, expect, rows, sql

NOT_ENOUGH_REPLICAS, INVALID_RECORD = 19, 87
MISSING = 404, {'error_code': 40403}


def schema(*names, **more):
    return 200, {
        'schema': json.dumps({'type': 'record', 'name': 'R', 'fields': [{'name': n, 'type': 'int'} for n in names]}),
        **more,
    }


@contextlib.contextmanager
def registry(answer, tls=None, health=lambda: (404, {})):
    """`answer` gets the path, the subject and the headers. It returns a status, a body, and perhaps Retry-After."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            url = urllib.parse.urlsplit(self.path)
            subject = dict(urllib.parse.parse_qsl(url.query)).get('subject')
            status, body, *retry = health() if url.path == '/_health' else answer(url.path, subject, self.headers)
            self.send_response(status)
            if retry:
                self.send_header('Retry-After', retry[0])
            self.end_headers()
            self.wfile.write(body if isinstance(body, bytes) else json.dumps(body).encode())

        def log_message(self, *_):
            pass

    with http.server.HTTPServer(('127.0.0.1', 0), Handler) as server:
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield f'{"https" if tls else "http"}://127.0.0.1:{server.server_port}'
        server.shutdown()


def broker(d, url, *options, **more):
    return Daemon(f'{d}/data', *WITH_KEY, '--schema-registry-url', url, *options, **more)


def send(b, topic, *values, **more):
    c = raw.Connection(b.kafka)
    c.create_topic(topic, 1, -1)
    assert c.produce(topic, raw.batch(list(values), **more))[0] == 0
    c.close()


def test_a_view_waits_while_a_proxy_answers(d):
    outage = None
    with registry(lambda *_: outage or schema('cents')) as url, broker(d, url) as b:
        send(b, 't', framed(1, b'\2'))
        create(b, 'v', 'SELECT cents FROM t')
        for number, answer in enumerate(
            [(404, b'404 page not found'), (403, b'<html>'), (404, {'error_code': 404})], 2
        ):
            expect(b, 'v', [{'cents': n} for n in range(1, number)])
            outage, failures = answer, metric(b, 'chronik_schema_download_failures_total', KEY)
            send(b, 't', framed(number, raw.varint(number)))
            until(
                lambda: metric(b, 'chronik_schema_download_failures_total', KEY) > failures,
                'the answer passes for a verdict',
            )
            assert len(rows(b, 'v')) == number - 1
            outage = None
        expect(b, 'v', [{'cents': n} for n in range(1, 5)])


def test_other_versions_of_a_subject(d):
    """The proxy refuses all other routes. That fails only a statement that needs the latest version."""
    known = {
        '/schemas/ids/1': schema('a', 'b'),
        '/schemas/ids/3': schema('a', 'b', 'c'),
        '/subjects/s/versions/1': schema('a', 'b', id=1, version=1),
    }
    known |= {
        f'/subjects/{s}/versions/latest': schema('b', id=2, version=2) for s in ('s', 'plain-value', 'resolved-value')
    }

    writer = 'sql.reader.schema', 'writer'

    def select(topic, *configs):
        assert raw.Connection(b.kafka).create_topic(topic, 1, -1, configs) == 0
        send(b, topic, framed(1, b'\2\4'), framed(3, b'\2\4\6'))
        return ask(b, 'POST /_sql', KEY, {'query': f'SELECT a FROM {topic}'}).body

    with registry(lambda path, *_: known.get(path, (403, b'<html>'))) as url, broker(d, url) as b:
        assert select('proxied', writer)['rows'] == [{'a': 1}] * 2
        assert 'older schema 1' in select('plain', writer)['warnings'][0]
        assert 'differ in their encoding' in select('bare', writer, ('value.schema', 's'))['warnings'][0]
        # The second record is newer than the latest version that the node knows.
        assert select('resolved')['rows'] == [{'a': None}, {'a': 1}]
        assert 'unavailable' in select('needy')['error']


def test_a_registry_that_still_loads_gives_no_verdict(d):
    """It answers as Karapace does. At last it becomes ready between a miss and the question for its health."""
    loaded, is_ending = set(), False
    known = {
        '/schemas/ids/1': schema('cents'),
        '/schemas/ids/1/versions': (200, [{'subject': 'checked-value', 'version': 1}]),
    }

    def answer(path, *_):
        return known[path] if path in loaded else (200, []) if path.endswith('/versions') else MISSING

    def health():
        if is_ending:
            loaded.update(known)
        return 200, {'status': {'schema_registry_ready': bool(loaded)}}

    def produce(number):
        return c.produce('checked', raw.batch([framed(number, b'\2')]))[0]

    with registry(answer, health=health) as url, broker(d, url) as b:
        c = raw.Connection(b.kafka)
        c.create_topic('checked', 1, -1, [('value.payload.validation', 'true')])
        send(b, 't', b'{"cents":0}')
        create(b, 'v', 'SELECT cents FROM t')
        assert produce(1) == NOT_ENOUGH_REPLICAS
        failures = metric(b, 'chronik_schema_download_failures_total', KEY)
        send(b, 't', framed(1, b'\2'))
        until(
            lambda: metric(b, 'chronik_schema_download_failures_total', KEY) > failures,
            'the view takes the miss for a verdict',
        )
        assert 'still loading' in ask(b, 'POST /_sql', KEY, {'query': 'SELECT cents FROM t'}).body['error']
        is_ending = True
        expect(b, 'v', [{'cents': 0}, {'cents': 1}])
        assert (produce(1), produce(2)) == (0, INVALID_RECORD)


def test_a_refused_id_stops_nothing_else(d):
    """More ids are refused than a query asks for. A view still gets the schema behind them."""

    def answer(path, *_):
        return (
            schema('cents')
            if path in ('/schemas/ids/1', '/schemas/ids/2', '/schemas/ids/3')
            else (403, {'error_code': 403})
        )

    with registry(answer) as url, broker(d, url) as b:
        send(b, 't', framed(1, b'\2'), framed(99, b' stray'), framed(1, b'\4'))
        send(b, 'other', framed(2, b'\6'))
        result = ask(b, 'POST /_sql', KEY, {'query': 'SELECT sum(cents) AS s FROM readable(t)'}).body
        assert (
            result['rows'] == [{'s': 3}] and 'schema 99 are not decoded: the registry refuses' in result['warnings'][0]
        ), result
        assert sql(b, 'SELECT cents FROM other') == [{'cents': 3}]
        create(b, 'v', 'SELECT cents FROM readable(t) WHERE cents > 0')
        send(b, 't', *(framed(1000 + i, b' stray') for i in range(270)), framed(3, b'\x08'))
        expect(b, 'v', [{'cents': n} for n in (1, 2, 4)])
        assert metric(b, 'chronik_schema_download_failures_total', KEY) == 0


def test_a_busy_registry_is_asked_again(d):
    answers, times = [(429, {}, '1'), (503, b''), schema('cents'), (429, {}, '3600')], []

    def answer(path, *_):
        if path == '/subjects/t-value/versions/latest':
            return schema('cents', id=1)
        times.append(time.monotonic())
        return answers.pop(0)

    with registry(answer) as url, broker(d, url) as b:
        send(b, 't', framed(1, b'\2'))
        assert sql(b, 'SELECT cents FROM t') == [{'cents': 1}] and times[1] - times[0] >= 0.99
        send(b, 't', framed(2, b'\2'))
        for _ in range(2):
            assert 'status 429' in ask(b, 'POST /_sql', KEY, {'query': 'SELECT cents FROM t'}).body['error']
        assert len(times) == 4


def test_ids_are_those_of_the_subjects_context(d):
    known = {
        ('/schemas/ids/1', 'orders-value'): schema('cents'),
        ('/schemas/ids/1', 'orders-key'): schema('order'),
        ('/schemas/ids/1', None): schema('age'),
        ('/subjects/orders-key/versions/latest', None): schema('order', id=1),
        ('/subjects/orders-value/versions/latest', None): schema('cents', id=77),
    }
    with registry(lambda path, subject, _: known.get((path, subject), MISSING)) as url, broker(d, url) as b:
        send(b, 'users', framed(1, b'\2'))
        send(b, 'orders', framed(1, b'\4'), key=framed(1, b'\6'))
        assert sql(b, 'SELECT age FROM users') == [{'age': 1}]
        assert sql(b, 'SELECT cents, _decoded_key AS k FROM orders') == [{'cents': 2, 'k': '{"order":3}'}]
        for asked, number in ({}, 77), ({'id': 1}, 1):
            answer = ask(b, 'POST /admin/topics/orders/encode', KEY, {'json': '{"cents":2}', **asked}).body
            assert answer == {'base64': base64.b64encode(framed(number, b'\4')).decode(), 'id': number}
        assert ask(b, 'POST /_topics/orders/records', KEY, {'cents': 2}).body['value_schema_id'] == 77


def test_addresses_tokens_and_certificates(d):
    _, cert, _, key = certificate(d)[0]
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=cert)
    tls.load_cert_chain(cert, key)
    tls.verify_mode = ssl.CERT_REQUIRED
    away = []
    for url in 'http://user:12/34@127.0.0.1:1', 'http://127.0.0.1:1,', 'http://user:12,34@127.0.0.1:1':
        said = run(
            'start',
            '--data-dir',
            f'{d}/none',
            '--kafka-port',
            '0',
            '--http-port',
            '0',
            '--bind',
            '127.0.0.1',
            '--schema-registry-url',
            url,
        ).stderr
        assert 'Percent-encode' in said and 'user:12' not in said, said
    with (
        registry(lambda *_: away.append(1) or (502, b'')) as first,
        registry(
            lambda path, subject, headers: schema('cents') if headers['Authorization'] == 'Bearer hush' else (401, {}),
            tls,
        ) as second,
        broker(
            d,
            f'{first}, {second}/',
            '--schema-registry-bearer-auth-token=hush',
            '--schema-registry-ssl-certificate-location',
            cert,
            '--schema-registry-ssl-key-location',
            key,
            env={'SSL_CERT_FILE': cert},
        ) as b,
    ):
        send(b, 't', framed(1, b'\2'), framed(2, b'\4'))
        assert sql(b, 'SELECT sum(cents) AS s FROM t') == [{'s': 3}] and len(away) == 1 and 'hush' not in b.logged()


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
