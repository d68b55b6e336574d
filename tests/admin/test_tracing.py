"""chronikd's spans as the OpenTelemetry Collector's receiver reads them (collector/, built with Go), and collectors that fail."""

import http.server
import shutil
import socket
import ssl
import struct
import subprocess
import threading
import time

import pytest

from lib import Daemon, clean_env, raw
from lib.collecting import build_collector, collector
from lib.secured import PATIENCE_S, ask, connect, metric, until
from lib.security import certificate

PARENT = 'b7ad6b7169203331'


def traced(d, url, *options, **settings):
    settings = {'EXPORTER_OTLP_ENDPOINT': url, 'BSP_SCHEDULE_DELAY': '10', **settings}
    return Daemon(
        f'{d}/data', *options, env=clean_env(no_proxy='127.0.0.1', **{f'OTEL_{k}': v for k, v in settings.items()})
    )


def test_spans_join_the_traces_of_records(d):
    if MISSING or not shutil.which('kcat'):
        pytest.skip(MISSING or 'kcat is missing')
    codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd']
    with (
        collector(d) as (url, spans),
        traced(d, url, '--shards', '2', TRACES_SAMPLER_ARG='0', RESOURCE_ATTRIBUTES='site=a%20b') as b,
    ):
        c = connect(b)
        assert c.create_topic('orders') == 0
        for n, codec in enumerate([*codecs, 'none']):  # the last one is not sampled
            subprocess.run(
                [
                    'kcat',
                    '-b',
                    b.kafka,
                    '-P',
                    '-t',
                    'orders',
                    '-z',
                    codec,
                    '-H',
                    f'traceparent=00-{n + 1:032x}-{PARENT}-0{int(n < 5)}',
                ],
                input=b'private' * 100,
                check=True,
                timeout=PATIENCE_S,
            )
        assert c.fetch('orders', 1)[:2] == (0, 6)
        assert ask(b, 'GET /admin/topics/orders', {'traceparent': f'00-{9:032x}-{PARENT}-01'}).status == 200
        until(lambda: metric(b, 'chronik_spans_sent_total') >= 10)
        assert b.stop() == 0
        found = [
            (s['name'], int(s['traceId'], 16), s.get('messaging.kafka.offset') or s['http.response.status_code'])
            for s in spans()
        ]
        assert sorted(found) == sorted(
            [('Produce orders', n + 1, str(n)) for n in range(5)]
            + [('Fetch orders', n + 1, str(n)) for n in range(1, 5)]
            + [('GET /admin/topics/{topic}', 9, '200')]
        ), found
        for s in spans():
            assert (s['parentSpanId'], s['kind'], s['service.name'], s['site'], s['client.address']) == (
                PARENT,
                2,
                'chronik',
                'a b',
                '127.0.0.1',
            ), s
            assert 10**18 < int(s['startTimeUnixNano']) <= int(s['endTimeUnixNano']) and 'private' not in str(s), s
        assert len({s['spanId'] for s in spans()}) == 10


def test_requests_begin_traces(d):
    if MISSING:
        pytest.skip(MISSING)
    with collector(d) as (url, spans), traced(d, url + '/', TRACES_SAMPLER='always_on', SERVICE_NAME='mine') as b:
        c = connect(b)
        assert c.create_topic('t') == 0 and c.fetch('t', 0) == (0, 0, b'')
        assert [c.produce(topic, raw.batch([b'x']))[0] for topic in ('t', 'missing')] == [0, 3]
        assert c.fetch('t', 0)[1] == 1
        request = struct.pack('>hhih', raw.METADATA, 0, 1, 1001) + b'\xff' + 'é'.encode() * 500 + struct.pack('>i', 0)
        c.socket.sendall(struct.pack('>i', len(request)) + request)
        c.answer()
        until(lambda: len(spans()) >= 5)
        assert [(s['name'], s['status'].get('code')) for s in spans()] == [
            ('CreateTopics', None),
            ('Produce t', None),
            ('Produce', 2),
            ('Fetch t', None),
            ('Metadata', None),
        ], spans()
        assert spans()[-1]['messaging.client.id'] == '?' + 'é' * 127 + '?'
        assert len({s['traceId'] for s in spans()}) == 5 and all(
            s['service.name'] == 'mine' and not s.get('parentSpanId') for s in spans()
        )
        assert b.stop() == 0


class Moody(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.seen.append(
            (self.path, self.headers['Authorization'], self.rfile.read(int(self.headers['Content-Length'])))
        )
        self.send_response(self.server.statuses.pop(0))
        self.send_header('Content-Length', '0')
        self.end_headers()

    def log_message(self, *_):
        pass


def test_a_collector_with_tls_that_refuses(d):
    if not shutil.which('openssl'):
        pytest.skip('openssl is missing')
    _, cert, _, key = certificate(d)[0]
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(cert, key)
    server = http.server.HTTPServer(('127.0.0.1', 0), Moody)
    server.socket, server.seen = tls.wrap_socket(server.socket, server_side=True), []
    threading.Thread(target=server.serve_forever, daemon=True).start()
    with traced(
        d,
        '',
        EXPORTER_OTLP_TRACES_ENDPOINT=f'https://127.0.0.1:{server.server_port}/in',
        EXPORTER_OTLP_CERTIFICATE=cert,
        EXPORTER_OTLP_HEADERS='a=b,Authorization=Bearer%20hush',
        TRACES_SAMPLER='always_on',
    ) as b:
        for statuses, counts in ([503, 429, 200], [1, 0]), ([400], [1, 1]), ([503] * 5, [1, 2]):
            server.statuses, server.seen = statuses, []
            assert 'hush' not in str(ask(b, 'GET /admin/options').body)
            until(lambda: [metric(b, f'chronik_spans_{what}_total') for what in ('sent', 'dropped')] == counts)
            assert not statuses and len(set(server.seen)) == 1 and server.seen[0][:2] == ('/in', 'Bearer hush'), (
                server.seen
            )
        assert b.stop() == 0
        assert b.logged().count('refuses traces') == 2 and b.says('takes traces again') and 'hush' not in b.logged(), (
            b.logged()
        )
    server.shutdown()


class Choosy(http.server.BaseHTTPRequestHandler):
    """Asks for a second's pause, and then rejects one span."""

    def do_POST(self):
        self.rfile.read(int(self.headers['content-length']))
        self.server.times.append(time.monotonic())
        self.send_response(429 if len(self.server.times) == 1 else 200)
        self.send_header('Retry-After', '1')
        self.send_header('Content-Length', '4')
        self.end_headers()
        self.wfile.write(b'\x0a\x02\x08\x01')

    def log_message(self, *_):
        pass


def test_a_collector_sets_the_pause_and_rejects_spans(d):
    server = http.server.HTTPServer(('127.0.0.1', 0), Choosy)
    server.times = []
    threading.Thread(target=server.serve_forever, daemon=True).start()
    with traced(d, f'http://127.0.0.1:{server.server_port}', TRACES_SAMPLER='always_on') as b:
        ask(b, 'GET /admin/options')
        until(lambda: metric(b, 'chronik_spans_dropped_total') == 1)
        assert metric(b, 'chronik_spans_sent_total') == 0 and server.times[1] - server.times[0] > 0.9, server.times
    server.shutdown()


def test_a_stop_sends_the_rest_and_does_not_wait_for_a_silent_collector(d):
    with (
        socket.create_server(('127.0.0.1', 0)) as silent,
        traced(
            d,
            'http://127.0.0.1:%d' % silent.getsockname()[1],
            TRACES_SAMPLER='always_on',
            EXPORTER_OTLP_TIMEOUT='0',
            BSP_SCHEDULE_DELAY='600000',
        ) as b,
    ):
        assert connect(b).create_topic('t') == 0
        assert b.stop(timeout=PATIENCE_S) == 0
        assert b.says('traces do not reach the collector')


def test_settings_that_cannot_work(d):
    with socket.create_server(('127.0.0.1', 0)) as unused:
        url = 'http://127.0.0.1:%d' % unused.getsockname()[1]
        for name, value, word in (
            ('EXPORTER_OTLP_PROTOCOL', 'grpc', 'http/protobuf'),
            ('EXPORTER_OTLP_ENDPOINT', url[7:], 'must begin with'),
            ('EXPORTER_OTLP_HEADERS', 'a=b%0Ac', 'otlp.headers'),
            ('TRACES_SAMPLER', 'xray', 'always_on'),
            ('TRACES_SAMPLER_ARG', '2', 'from 0 to 1'),
            ('RESOURCE_ATTRIBUTES', 'a', 'resource.attributes'),
            ('SERVICE_NAME', 'inline', 'jobs=threads'),
            ('SDK_DISABLED', 'true', ''),
            ('TRACES_EXPORTER', 'none', ''),
        ):
            with traced(d, url, '--jobs', 'inline' if value == 'inline' else 'threads', **{name: value}) as b:
                assert b.stop() == 0
                assert (
                    'tracing is on' not in b.logged()
                    and ('tracing is off' in b.logged()) == bool(word)
                    and word in b.logged()
                ), b.logged()


@pytest.fixture(scope='module', autouse=True)
def prepared():
    global MISSING
    MISSING = build_collector()
