"""chronik-ctl finds the HTTP port of the broker that -b names, and sends no key to another cluster's."""

import contextlib
import http.server
import os
import shutil
import threading
import urllib.request

import pytest

from lib import NODES, Cluster, Daemon, messages, raw, reserve, run, until
from lib.ctl import CTL, OtherOutcome, ctl
from lib.security import certificate

KEY = ('--admin-api-key', 'the-key')
TAG = raw.uvarint(1000)


def http_port(broker):
    return broker.addresses['http'].split(':')[1]


def describe(address, version, tags):
    """The response to DescribeCluster. The first byte ends the request's header."""
    with contextlib.closing(raw.Connection(address)) as c:
        return c.request(60, version, b'\0' + b'\0\1\0'[: version + 1] + tags)


def tagged(url):
    return b'\1' + TAG + bytes([len(url) + 1] * 2) + url.encode()


@contextlib.contextmanager
def stranger(headers, body=''):
    """Another HTTP server: its port, and the requests that it has got."""
    seen = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            seen.append((self.path, list(self.headers)))
            self.wfile.write(f'HTTP/1.1 200 OK\r\n{headers}\r\n{body}'.encode())

        do_POST = do_GET

    with http.server.HTTPServer(('127.0.0.1', 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        yield str(server.server_port), seen
        server.shutdown()


def test_only_a_request_with_the_tag_gets_it(d):
    with Daemon(d) as b:
        url = f'http://{b.addresses["http"]}'
        for version in range(3):
            plain = describe(b.kafka, version, b'\0')
            assert plain.endswith(b'\x80\0\0\0\0') and describe(b.kafka, version, b'\1\7\2' + TAG) == plain
            assert describe(b.kafka, version, b'\2\7\1x' + TAG + b'\0') == plain[:-1] + tagged(url)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f'{url}/health') as health:
            assert (
                health.headers['Chronik-Cluster-Id'].encode()
                == messages.call(raw.Connection(b.kafka), 'DescribeCluster', 0)['ClusterId']
            )


def test_two_brokers_on_one_machine(d):
    with Daemon(f'{d}/a') as a, Daemon(f'{d}/b') as b:
        for broker in a, b:
            ctl(broker.kafka, 'produce', 't', f'card {broker.kafka}')
            ctl(broker.kafka, 'cluster', 'status', words=[broker.kafka])
            assert ctl(broker.kafka, 'search', 'card', '--value') == f'card {broker.kafka}\n'
        ctl(
            a.kafka,
            'cluster',
            'status',
            code=1,
            words=['(CHRONIK_HTTP_PORT) belongs to another cluster'],
            CHRONIK_HTTP_PORT=http_port(b),
        )
        with reserve() as held:
            nobody = f'127.0.0.1:{held.getsockname()[1]}'
            ctl(nobody, 'cluster', 'status', code=1, words=['no broker answers', '--http-port'])
            ctl(f'{nobody},{b.kafka}', 'cluster', 'status', words=[b.kafka])


def test_no_key_goes_to_a_stranger(d):
    for headers, why in ('Chronik-Cluster-Id: other\r\n', 'belongs to another cluster'), ('', 'shows no cluster id'):
        with stranger(headers) as (port, seen), Daemon(d, '--advertised-http', f'http://127.0.0.1:{port}') as b:
            ctl(b.kafka, 'cluster', 'rebalance', *KEY, code=1, words=[why, 'advertised.http'])
            ctl(b.kafka, 'backup', 'now', '--http-port', port, *KEY, code=1, words=[why])
            assert seen == [('/health', ['Host'])] * 2, seen


def test_a_node_of_an_earlier_release_is_not_asked_to_upgrade(d):
    for version, code in (',"version":"0.1.2"', 1), (',"version":"99.0.0"', 0):
        with stranger('', '{"node_id":2,"nodes":[{"node_id":1,"version":"99.0.0"},{"node_id":2%s}]}' % version) as (
            port,
            seen,
        ):
            upgrade, status = (
                run('cluster', word, '--data-dir', d, '--http-port', port, *KEY) for word in ('upgrade', 'status')
            )
            assert (upgrade.returncode, status.returncode) == (code, 0), (upgrade, status)
            assert ('node 2 runs' in upgrade.stderr) == ('node 2 runs' in status.stderr) == bool(code), (
                upgrade,
                status,
            )
            assert any('upgrade' in path for path, _ in seen) != bool(code), seen


def test_the_advertised_host(d):
    with Daemon(d, '--advertised-addr', '127.0.0.2') as b:
        assert describe(b.kafka, 0, b'\1' + TAG + b'\0').endswith(tagged(f'http://127.0.0.2:{http_port(b)}'))
        ctl(b.kafka, 'cluster', 'status')  # on the node's own machine, the host of -b comes first
    for url in 'host:1', 'ftp://host', 'http://', 'http://host:0', 'http://host/path', 'http://me:secret@host':
        r = run('config', '--advertised-http', url)
        assert r.returncode == 2 and '--advertised-http' in r.stderr and 'me:secret' not in r.stderr + r.stdout, (
            url,
            r.stderr,
        )


def test_each_listener_has_its_own_address(d):
    with reserve() as inside, reserve() as outside:
        a, b = (f'127.0.0.1:{s.getsockname()[1]}' for s in (inside, outside))
        with Daemon(
            d,
            f'--listeners=IN://{a},OUT://{b}',
            '--listener-security-protocol-map=IN:PLAINTEXT,OUT:PLAINTEXT',
            '--listener-name-out-advertised-http=https://[::1]:7',
        ) as broker:
            assert describe(a, 0, b'\1' + TAG + b'\0').endswith(tagged(f'http://{broker.addresses["http"]}'))
            assert describe(b, 0, b'\1' + TAG + b'\0').endswith(tagged('https://[::1]:7'))
    assert 'give http://' in run('config', '--listener-name-plaintext-advertised-http=host').stderr


def test_a_broker_without_http(d):
    with Daemon(d, '--http-enable', 'false') as b:
        ctl(b.kafka, 'cluster', 'status', code=1, words=['has no HTTP port'])


def test_logins_and_tls(d):
    if not shutil.which('openssl'):
        pytest.skip('openssl is missing')
    trust = ('-X', f'ssl.ca.location={d}/cert.pem')
    with Daemon(f'{d}/data', *certificate(d)[0], '--sasl-users', 'alice:secret', *KEY) as b:
        ctl(
            b.kafka,
            'cluster',
            'status',
            *trust,
            '-X',
            'sasl.username=alice',
            '-X',
            'sasl.password=secret',
            words=[b.kafka],
        )
        ctl(b.kafka, 'cluster', 'status', *trust, *KEY, '--http-port', http_port(b), words=[b.kafka])  # the key alone


def test_each_node_of_three(d):
    with contextlib.closing(Cluster(d, False, KEY)) as cluster, reserve() as held:
        cluster.start_all()
        for n in NODES:
            ctl(cluster.address_of(n), 'cluster', 'status', *KEY, words=[cluster.address_of(n)])
        cluster.kill(*NODES)
        port = str(held.getsockname()[1])
        cluster.start(1, http_port=port)  # without a majority, its Kafka port is silent
        until(
            lambda: (
                ctl(
                    cluster.address_of(1),
                    'cluster',
                    'status',
                    '--timeout',
                    '1',
                    '--http-port',
                    port,
                    *KEY,
                    code=1,
                    words=['cluster recover'],
                )
                == ''
            ),
            transient=OtherOutcome,
        )


@pytest.fixture(scope='module', autouse=True)
def prepared():
    if not os.path.exists(CTL):
        pytest.skip('chronik-ctl is not built')
