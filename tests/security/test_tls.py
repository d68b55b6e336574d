"""Nodes that speak TLS to each other: from their founding on, and after they have spoken without. Whose certificate is another host's, or by
another authority, is not spoken to."""

import contextlib
import os
import pathlib
import shutil
import signal
import socket
import subprocess

import pytest

from lib import NODES, Cluster, Daemon, Failed, until, web
from lib.clock import Clock
from lib.ctl import ctl
from lib.kept import PARTITIONS, append, check
from lib.leaders import create
from lib.members import KEY, change, http_port, whole
from lib.relay import reserve
from lib.unpacked import SMALL

TLS = ['--security-inter-broker-protocol', 'SSL']
folder = provider = ''


def certificate(name, host):
    path = f'{folder}/{name}.pem'
    subprocess.run(
        [
            'openssl',
            'req',
            '-x509',
            '-newkey',
            'rsa:2048',
            '-nodes',
            '-days',
            '2',
            '-subj',
            f'/CN={host}',
            '-addext',
            f'subjectAltName=DNS:{host}',
            '-keyout',
            f'{folder}/key',
            '-out',
            f'{folder}/cert',
        ],
        check=True,
        capture_output=True,
    )
    with open(path, 'w') as out:
        for part in ('cert', 'key'):
            with open(f'{folder}/{part}') as f:
                out.write(f.read())
    return path


def with_certificate(own, trusted, *more):
    return [
        *SMALL,
        '--kafka-protocol',
        'PLAINTEXT',
        '--tls-provider',
        provider,
        '--ssl-keystore-location',
        own,
        '--ssl-truststore-location',
        trusted,
        *more,
    ]


def begin(cluster):
    cluster.start_all()
    create(cluster, 'kept', PARTITIONS, -1)
    append(cluster, 0, 10)


def restart(cluster, node, options):
    cluster.end(node, signal.SIGTERM)
    cluster.options = options
    cluster.start(node)
    until(lambda: cluster.ready(node) and whole(cluster, node, list(NODES)), f'node {node} does not come back')


def founded(cluster, good, _):
    """The first bytes of each connection are TLS's; then the node is there, and the cluster begins, and lets in a fourth."""
    cluster.options = with_certificate(good, good, *TLS)
    with socket.create_server(('127.0.0.1', cluster.ports[3][2]), reuse_port=True) as listener:
        cluster.start(1)
        other, _ = listener.accept()
        with other:
            if other.recv(3)[:2] != b'\x16\x03':
                raise Failed('a node asks without TLS')
    begin(cluster)
    cluster.start(4)
    change(cluster, 1, 'add-node', '4')
    until(lambda: cluster.ready(4), 'node 4 does not get ready')
    cluster.kill(1)
    cluster.start_all()
    check(cluster, 10)


def changed(cluster, good, bad):
    """First the certificates, then the protocol, one node after the other. Then one has another host's certificate."""
    cluster.options = SMALL
    begin(cluster)
    for more in ((), TLS):
        for n in NODES:
            restart(cluster, n, with_certificate(good, good, *more))
    check(cluster, 10)
    cluster.kill(3)
    with open(f'{folder}/both.pem', 'w') as both:
        for path in (good, bad):
            with open(path) as f:
                both.write(f.read())
    cluster.options = with_certificate(bad, f'{folder}/both.pem', *TLS)
    cluster.start(3)
    for n in (1, 3):
        cluster.said(n, 'the TLS handshake with')
    cluster.kill(3)
    cluster.options = with_certificate(good, good, *TLS)
    cluster.start(3)
    until(lambda: cluster.ready(3), 'node 3 does not come back')
    check(cluster, 10)


def with_provider(trial, name, more=()):
    def test(d):
        global folder, provider
        folder, provider = d, name
        with contextlib.closing(Cluster(d, relayed=False, more=more, host='localhost')) as cluster:
            try:
                trial(cluster, certificate('good', 'localhost'), certificate('bad', 'elsewhere'))
            except Failed:
                os.system(f'tail -n 20 {d}/*.log')
                raise

    return test


test_founded = with_provider(founded, 'auto', more=(4,))
test_changed = with_provider(changed, 'auto')
test_founded_with_mbedtls = with_provider(founded, 'mbedtls', more=(4,))
test_changed_with_mbedtls = with_provider(changed, 'mbedtls')


@pytest.fixture(scope='module', autouse=True)
def prepared():
    if not shutil.which('openssl'):
        pytest.skip('openssl is missing')


def issue(d, host='localhost', usage='serverAuth,clientAuth', ca='ca', days_ahead=0):
    """Replaces node.pem by a new key and certificate."""
    clock = Clock(d)
    clock.set(days=days_ahead)
    words = 'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90'
    if not os.path.exists(f'{d}/{ca}.pem'):
        authority = f'{words} -subj /CN={ca} -keyout {ca}.key -out {ca}.pem'
        subprocess.run(authority.split(), cwd=d, check=True, capture_output=True)

    words += f' -subj /CN={host} -CA {ca}.pem -CAkey {ca}.key -keyout - -addext subjectAltName=DNS:{host}'
    words += f' -addext basicConstraints=CA:FALSE -addext extendedKeyUsage={usage}'
    pem = subprocess.run(words.split(), cwd=d, env=clock.env, check=True, capture_output=True).stdout
    pathlib.Path(d, 'new.pem').write_bytes(pem)
    os.rename(f'{d}/new.pem', f'{d}/node.pem')


@pytest.mark.parametrize('name', ['auto', 'mbedtls'])
def test_a_renewal_that_other_nodes_would_refuse_is_reported(d, name):
    global provider
    provider = name
    issue(d)
    options = with_certificate(f'{d}/node.pem', f'{d}/ca.pem', *TLS, '--tls-reload-ms=100', *KEY)
    flaws = {'usage': 'serverAuth'}, {'usage': 'clientAuth'}, {'host': 'elsewhere'}, {'ca': 'other'}, {'days_ahead': 1}

    def causes():
        _, report = web.ask(f'127.0.0.1:{http_port(cluster, 1)}', 'GET /admin/check', {'X-API-Key': KEY[1]})
        return [p['cause'] for p in report['problems'] if p['code'] == 'certificate-unusable']

    with contextlib.closing(Cluster(d, False, options, host='localhost')) as cluster:
        cluster.start_all()
        for flaw in flaws:
            issue(d, **flaw)
            assert 'restart no node' in until(causes, f'{flaw} is not reported')[0]
            issue(d)
            until(lambda: not causes(), 'the problem stays')


def test_check_prints_the_error_of_the_handshake(d):
    issue(d, days_ahead=1)
    with Daemon(f'{d}/data', '--ssl-keystore-location', f'{d}/node.pem') as b, reserve() as closed:
        address = b.kafka.replace('127.0.0.1', 'localhost')
        words = 'check', '-X', f'ssl.ca.location={d}/ca.pem', '--http-port', str(closed.getsockname()[1])
        ctl(address, *words, code=1, words=['not yet valid'])
