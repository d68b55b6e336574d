"""A node whose Kafka listeners all identify their clients admits no anonymous client at its other ports."""

import shutil
import socket
import struct
from pathlib import Path
from types import SimpleNamespace

import pytest

from lib import PATIENCE_S, Daemon, run
from lib.ctl import ctl
from lib.secured import ask
from lib.security import certificate

if not shutil.which('openssl'):
    pytest.skip('openssl is missing', allow_module_level=True)

PORTS = ['--metrics-port=0', '--schema-registry-port=0', '--rest-proxy-port=0', '--sql-port=0']
READS = {'records', 'search', 'sql', 'page', 'schemas', 'proxy', 'postgres'}
METRICS = {'metrics', 'metrics port'}
EVERYTHING = {*READS, *METRICS, 'openapi', 'admin', 'produce', 'registry port'}
REQUESTS = {
    'records': ('http', 'GET /_topics/t/records?from=start', None),
    'search': ('http', 'GET /t/_search?q=x', None),
    'sql': ('http', 'POST /_sql', {'query': 'SELECT 1'}),
    'page': ('http', 'GET /_page/topics', None),
    'schemas': ('http', 'GET /registry/subjects', None),
    'proxy': ('rest-proxy', 'GET /topics', None),
    'metrics': ('http', 'GET /metrics', None),
    'metrics port': ('metrics', 'GET /metrics', None),
    'openapi': ('http', 'GET /openapi.json', None),
    'admin': ('http', 'GET /admin/topics', None),
    'produce': ('http', 'POST /_topics/t/records', {'value': 'x'}),
    'registry port': ('registry', 'GET /subjects', None),
}


def mutual_tls(d, clients='required'):
    return [*certificate(d)[0], f'--ssl-truststore-location={d}/cert.pem', f'--ssl-client-auth={clients}']


def served(b, headers=None):
    """The names of the requests that get 200. All others must get 401."""
    statuses = {
        name: ask(SimpleNamespace(addresses={'http': b.addresses[port]}), request, headers, body).status
        for name, (port, request, body) in REQUESTS.items()
    }
    assert set(statuses.values()) <= {200, 401}, statuses
    return {name for name, status in statuses.items() if status == 200}


def postgres_admits(b):
    """Whether a session begins without a question for a password."""
    with socket.create_connection(('127.0.0.1', int(b.addresses['sql'].split(':')[1])), PATIENCE_S) as s:
        s.sendall(struct.pack('>ii', 18, 3 << 16) + b'user\0key\0\0')
        kind, _, question = struct.unpack('>cii', s.recv(9, socket.MSG_WAITALL))
    assert kind == b'R'
    return question == 0


def anonymous(d, *options):
    """What an anonymous client on this machine may do. The key may do everything, and the probes and the console's files are open."""
    with Daemon(f'{d}/data', *PORTS, *options) as b:
        key = {'X-API-Key': Path(d, 'data/admin.key').read_text().strip()}
        assert ask(b, REQUESTS['produce'][1], key, {'value': 'x'}).status == 200
        assert served(b, key) == set(REQUESTS)

        for path in '/health', '/ready', '/ready/caught-up', '/':
            assert ask(b, f'GET {path}', {'Accept': 'text/html'}).status == 200, path
        return served(b) | ({'postgres'} if postgres_admits(b) else set())


@pytest.mark.parametrize(
    ('options', 'expected'),
    [
        ([], set()),
        (['--metrics-open=true'], METRICS),
        (['--http-open=true'], READS),
        (['--http-open-write=true'], {'produce'}),
    ],
)
def test_mutual_tls_leaves_only_what_an_option_opens(d, options, expected):
    assert anonymous(d, *mutual_tls(d), *options) == expected


def test_a_login_without_users_closes_the_ports(d):
    assert anonymous(d, '--kafka-protocol=SASL_PLAINTEXT') == set()


def test_optional_certificates_close_only_the_registrys_port(d):
    assert anonymous(d, *certificate(d)[0]) == EVERYTHING
    assert anonymous(d, *mutual_tls(d, 'requested')) == EVERYTHING - {'registry port'}


def test_the_commands_on_the_nodes_machine_find_the_key(d):
    options = mutual_tls(d)
    files = {'ca': 'cert.pem', 'certificate': 'cert.pem', 'key': 'key.pem'}
    client = [word for name, file in files.items() for word in ('-X', f'ssl.{name}.location={d}/{file}')]
    with Daemon(f'{d}/data', *options) as b:
        node = ['-d', f'{d}/data', '--bind=127.0.0.1', f'--http-port={b.addresses["http"].split(":")[1]}']
        for more in [], options:
            result = run('cluster', 'status', *node, *more)
            assert result.returncode == 0, result

        assert '42' in ctl(b.kafka, 'sql', 'SELECT 42', *client, CHRONIK_DATA_DIR=f'{d}/data')
        ctl(b.kafka, 'sql', 'SELECT 42', *client, code=1, words=['CHRONIK_ADMIN_API_KEY'])
