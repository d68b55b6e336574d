"""Which servers the commands of chronikd and chronik-ctl trust over HTTPS, and which certificate they show. The server is a mock, since a node refuses to
serve some of these certificates."""

import contextlib
import os
import shutil
import socket
import ssl
import subprocess
import threading
from types import SimpleNamespace

import pytest

from lib import BUILD, clean_env
from lib.clock import Clock
from lib.secured import PATIENCE_S

if not shutil.which('openssl') or not os.path.exists(f'{BUILD}/bin/chronik-ctl'):
    pytest.skip('openssl or chronik-ctl is missing', allow_module_level=True)

HERE, AFAR = '127.0.0.1', '127.0.0.2'  # a connection to the second comes from another address
RESPONSE = b'HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\nhello\n'
BOTH = pytest.mark.parametrize('program', ['chronikd', 'chronik-ctl'])
ANY_NAME, ANY_CERTIFICATE = (
    '--property=ssl.endpoint.identification.algorithm=',
    '--property=enable.ssl.certificate.verification=false',
)


@pytest.fixture(scope='module')
def keys(tmp_path_factory):
    """NAME.crt and NAME.key, and NAME.pem with both."""
    d = tmp_path_factory.mktemp('keys')
    clock = Clock(str(d))

    def openssl(line, env=None):
        subprocess.run(['openssl', *line.split()], cwd=d, env=env, check=True, capture_output=True)

    def issue(name, ca=None, hosts=f'IP:{HERE}', days_ahead=0, signs=False, subject=None):
        clock.set(days=days_ahead)
        openssl(
            f'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 9 -subj /CN={subject or name} '
            f'-keyout {name}.key -out {name}.crt -addext basicConstraints=CA:{str(signs).upper()} '
            f'-addext subjectAltName={hosts} ' + (f'-CA {ca}.crt -CAkey {ca}.key' if ca else ''),
            clock.env if days_ahead else None,
        )
        parts = [f'{name}.key', f'{name}.crt'] + ['team.crt'] * (ca == 'team')
        (d / f'{name}.pem').write_text(''.join((d / part).read_text() for part in parts))

    issue('ca', signs=True)
    issue('other', signs=True)
    issue('team', 'ca', signs=True)
    issue('node', 'ca')
    issue('afar', 'ca', hosts=f'IP:{AFAR}')
    issue('member', 'team')
    issue('named', 'ca', hosts='DNS:localhost')
    issue('elsewhere', 'ca', hosts='DNS:elsewhere.invalid,IP:127.0.0.9')
    issue('subject', 'ca', hosts='IP:127.0.0.9', subject='localhost')
    issue('expired', 'ca', days_ahead=-30)
    issue('early', 'ca', days_ahead=2)
    issue('client', 'ca')

    for name in 'ca', 'client':
        openssl(f'x509 -in {name}.crt -outform DER -out {name}.der')
    openssl('pkey -in client.key -outform DER -out client.key.der')
    openssl('pkcs8 -topk8 -v2 des3 -in client.key -passout pass:secret -out locked.key')
    openssl('pkcs12 -export -in client.pem -passout pass:secret -out client.p12')
    openssl('pkcs12 -export -nokeys -in ca.crt -passout pass:secret -out ca.p12')
    (d / 'chainless.pem').write_text((d / 'member.key').read_text() + (d / 'member.crt').read_text())
    (d / 'both.crt').write_text((d / 'ca.crt').read_text() + (d / 'team.crt').read_text())
    (d / 'hashed').mkdir()
    shutil.copy(d / 'ca.crt', d / 'hashed')
    openssl('rehash hashed')
    return d


@contextlib.contextmanager
def server(keys, name, host, wants_client, version):
    """Yields its port, and a list with the subject of the client's certificate, or None, for each request."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(keys / f'{name}.pem')
    context.maximum_version = version
    if wants_client:
        context.verify_mode = ssl.CERT_REQUIRED
        context.load_verify_locations(keys / 'ca.crt')
    requests = []

    def respond(plain):
        with contextlib.suppress(OSError), context.wrap_socket(plain, server_side=True) as secure:
            if secure.recv(65536):
                shown = secure.getpeercert()
                requests.append(shown['subject'][0][0][1] if shown else None)
                secure.sendall(RESPONSE)

    def serve():
        with contextlib.suppress(OSError):
            while True:
                respond(listener.accept()[0])

    with socket.create_server((HERE if host == 'localhost' else host, 0)) as listener:
        thread = threading.Thread(target=serve, daemon=True)
        thread.start()
        yield listener.getsockname()[1], requests

        listener.shutdown(socket.SHUT_RDWR)
        thread.join()


def ask(keys, program, name, *options, host=HERE, wants_client=False, version=ssl.TLSVersion.TLSv1_3, **variables):
    """Runs a command against a server with the certificate `name`."""
    with server(keys, name, host, wants_client, version) as (port, requests):
        where = ['--bind', host, '--http-port', str(port), '--admin-api-key', 'the-key']
        r = subprocess.run(
            [f'{BUILD}/bin/{program}', 'cluster', 'status', *where, *options],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            env=clean_env(**variables, **({'ASAN_OPTIONS': 'detect_leaks=0'} if program == 'chronik-ctl' else {})),
            cwd=keys,
            timeout=PATIENCE_S,
            check=False,
        )
    return SimpleNamespace(code=r.returncode, out=r.stdout, err=r.stderr, requests=requests)


def accepted(result, client=None):
    assert result.code == 0 and 'hello' in result.out and set(result.requests) == {client}, result


def refused(result, *words, code=1):
    assert result.code == code and not result.requests and all(w in result.err for w in words), result


def trust(program, file):
    return f'--tls-ca-cert={file}' if program == 'chronikd' else f'--property=ssl.ca.location={file}'


def show(program, **files):
    """The options for a client's certificate."""
    if program == 'chronikd':
        names = {'certificate': 'tls-cert', 'key': 'tls-key', 'store': 'ssl-keystore-location'}
        return [f'--{names.get(name, name.replace("_", "-"))}={value}' for name, value in files.items()]

    names = {'certificate': 'ssl.certificate.location', 'key': 'ssl.key.location', 'store': 'ssl.keystore.location'}
    return [f'--property={names.get(name, name.replace("_", "."))}={value}' for name, value in files.items()]


@BOTH
@pytest.mark.parametrize('version', [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_the_ca_and_the_host_must_fit(keys, program, version):
    def run(name, ca='ca.crt', host=HERE):
        return ask(keys, program, name, trust(program, ca), host=host, version=version)

    accepted(run('node'))
    accepted(run('named', host='localhost'))
    accepted(run('member'))
    accepted(run('member', 'team.crt'))
    accepted(run('node', 'node.crt'))

    refused(run('node', 'other.crt'), 'not trusted', 'names the CA certificates to trust')
    refused(run('node', 'team.crt'), 'not trusted')
    refused(run('elsewhere', 'other.crt'), 'not trusted', 'names the CA certificates to trust')
    for host in HERE, 'localhost':
        refused(run('elsewhere', host=host), 'a host that it names', 'elsewhere.invalid', '127.0.0.9')
    refused(run('elsewhere', 'elsewhere.crt'), 'a host that it names')
    for name in 'expired', 'early':
        refused(run(name), 'not trusted')
        refused(run(name, f'{name}.crt'), 'not trusted')


@BOTH
def test_a_client_certificate(keys, program):
    def run(**files):  # chronikd shows its own certificate only to another machine
        options = trust(program, 'ca.crt'), *show(program, **files)
        return ask(keys, program, 'afar', *options, host=AFAR, wants_client=True)

    accepted(run(certificate='client.crt', key='client.key'), 'client')
    accepted(run(store='client.pem'), 'client')
    accepted(run(store='member.pem'), 'member')
    accepted(run(store='client.p12', ssl_keystore_password='secret'), 'client')
    accepted(run(certificate='client.crt', key='locked.key', ssl_key_password='secret'), 'client')

    refused(run())
    refused(run(store='other.pem'))
    code = 1 if program == 'chronikd' else 2
    refused(run(store='client.p12', ssl_keystore_password='wrong'), 'ssl.keystore.password', code=code)
    cause = 'handshake failed' if program == 'chronikd' else 'certificate and key cannot be used'
    refused(run(certificate='client.crt', key='locked.key', ssl_key_password='wrong'), cause, code=code)
    refused(run(certificate='client.crt', key='node.key'), cause, code=code)


@BOTH
def test_a_truststore(keys, program):
    code = 1 if program == 'chronikd' else 2
    for password in 'secret', 'wrong':
        options = trust(program, 'ca.p12'), *show(program, ssl_truststore_password=password)
        result = ask(keys, program, 'node', *options)
        if password == 'secret':
            accepted(result)
        else:
            refused(result, 'ssl.truststore.password', code=code)

    refused(ask(keys, program, 'node', trust(program, 'ca.key')), 'ssl.truststore.location', code=code)


def test_chronikd_trusts_this_machines_certificate(keys):
    def run(name, *options, **more):
        return ask(keys, 'chronikd', name, *options, host=AFAR, **more)

    for name in 'node', 'expired', 'other':
        accepted(run(name, f'--tls-cert={name}.pem'))
        accepted(run(name, f'--tls-cert={name}.crt', '--tls-ca-cert=team.crt'))
    accepted(run('node', '--tls-cert=node.pem', wants_client=True), 'node')
    accepted(run('node', '--tls-cert=node.crt', '--tls-key=locked.key'))  # the server asks for no certificate

    refused(run('afar', '--tls-cert=node.pem'), 'not trusted')
    refused(run('afar', '--tls-cert=ca.pem'), 'not trusted')  # its own certificate is no CA
    refused(run('afar', '--tls-cert=member.pem'), 'not trusted')
    refused(run('team', '--tls-cert=member.pem'), 'not trusted')  # nor does its chain count
    refused(run('afar', '--tls-cert=node.pem', SSL_CERT_FILE='ca.crt'), 'not trusted')
    refused(run('node', '--tls-cert=client.pem', '--tls-ca-cert=ca.crt'), 'a host that it names', HERE)


def test_chronikd_reads_der(keys):
    options = '--tls-ca-cert=ca.der', '--tls-cert=client.der', '--tls-key=client.key.der'
    accepted(ask(keys, 'chronikd', 'afar', *options, host=AFAR, wants_client=True), 'client')


def test_chronikd_ignores_the_subject_beside_other_names(keys):
    refused(ask(keys, 'chronikd', 'subject', '--tls-ca-cert=ca.crt', host='localhost'), 'a host that it names')


def test_ctl_skips_only_the_check_that_is_turned_off(keys):
    def run(name, ca, *options, host=HERE):
        return ask(keys, 'chronik-ctl', name, f'--property=ssl.ca.location={ca}', *options, host=host)

    for host in HERE, 'localhost':
        accepted(run('elsewhere', 'ca.crt', ANY_NAME, host=host))
    refused(run('elsewhere', 'ca.crt', f'{ANY_NAME}https'), 'a host that it names')
    refused(run('node', 'other.crt', ANY_NAME), 'not trusted')
    refused(run('expired', 'ca.crt', ANY_NAME), 'expired')
    for name in 'elsewhere', 'expired':
        accepted(run(name, 'other.crt', ANY_CERTIFICATE))
    accepted(ask(keys, 'chronik-ctl', 'node', '--property=security.protocol=SSL', ANY_CERTIFICATE))

    refused(
        run('node', 'other.crt', '--property=ssl.keystore.location=node.pem'), 'not trusted'
    )  # its own counts for nothing


def test_ctl_trusts_the_systems_roots_unless_a_ca_is_named(keys):
    def run(name, *options, file='missing', folder='missing'):
        where = {'SSL_CERT_FILE': file, 'SSL_CERT_DIR': folder}
        return ask(keys, 'chronik-ctl', name, '--property=security.protocol=SSL', *options, **where)

    accepted(run('node', file='ca.crt'))
    accepted(run('member', file='ca.crt'))
    accepted(run('chainless', file='both.crt'))
    accepted(run('node', folder='missing:hashed'))

    refused(run('node'), 'not trusted', 'ssl.ca.location')
    refused(run('node', file='other.crt'), 'not trusted', 'ssl.ca.location')
    refused(run('node', folder='.'), 'not trusted')
    refused(run('member', file='team.crt'), 'not trusted')
    refused(run('node', file='node.crt'), 'not trusted')
    refused(run('elsewhere', file='ca.crt'), 'a host that it names')
    refused(run('node', '--property=ssl.ca.location=other.crt', file='ca.crt'), 'not trusted')
