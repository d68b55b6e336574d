"""The client of links on real sockets: TLS with both libraries, each login, renewals, and the reason for each mistake."""

import base64
import contextlib
import pathlib
import shutil
import socket
import ssl
import subprocess
import threading
import time

import kafkas
import pytest

from lib import BUILD, Daemon, clean_env, security, tokens, until
from lib.messages import call

JAAS = 'org.apache.kafka.common.security.'


def command(d, properties, more):
    """In `more`, an underscore stands for a dot."""
    given = {'acks': 'all', **properties, **{name.replace('_', '.'): value for name, value in more.items()}}
    pathlib.Path(f'{d}/client.properties').write_text(''.join(f'{name}={value}\n' for name, value in given.items()))
    return [f'{BUILD}/links/prog_client', f'{d}/client.properties']


def says(words, d, properties, env=None, **more):
    said = subprocess.run(
        command(d, properties, more), input='0\n', stdout=subprocess.PIPE, text=True, check=True, env=env
    ).stdout
    assert words in said, (said, properties, more)


@contextlib.contextmanager
def client(d, properties, **more):
    """Gives a function that sends a request on a lane."""
    with subprocess.Popen(command(d, properties, more), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as p:

        def ask(lane=0):
            print(lane, file=p.stdin, flush=True)
            return p.stdout.readline().strip()

        yield ask
    assert p.returncode == 0


def certificate(d, name, kind='DNS'):
    """A certificate for this host, with its key, in one file."""
    pem = tokens.openssl(
        'req',
        '-x509',
        '-newkey',
        'ec',
        '-pkeyopt',
        'ec_paramgen_curve:P-256',
        '-nodes',
        '-days',
        '90',
        '-subj',
        f'/CN={name}',
        '-addext',
        f'subjectAltName={kind}:{name}',
        '-keyout',
        '-',
    )
    pathlib.Path(f'{d}/{name}.pem').write_bytes(pem)
    return f'{d}/{name}.pem'


def test_the_certificate_of_the_broker_is_checked(d):
    own, other = certificate(d, 'localhost'), certificate(d, 'other')
    with Daemon(f'{d}/data', '--tls-cert', own) as b:
        says('security.protocol', d, {'bootstrap.servers': b.kafka})
        for library in 'openssl', 'mbedtls':
            tls = {'bootstrap.servers': b.kafka.replace('127.0.0.1', 'localhost'), 'ssl.provider': library}
            says('ok 1', d, tls, ssl_ca_location=own)
            says('ok 1', d, tls, ssl_truststore_certificates=pathlib.Path(own).read_text().replace('\n', ' '))
            says('ok 1', d, tls, clean_env(SSL_CERT_FILE=own))
            says('ok 1', d, tls, clean_env(SSL_CERT_FILE=own), ssl_ca_location='probe')
            says('not trusted', d, tls, clean_env(SSL_CERT_FILE=other), ssl_ca_location='probe')

            (folder := pathlib.Path(d, library)).mkdir()
            shutil.copy(own, folder)
            says('openssl rehash', d, tls, ssl_ca_location=folder)
            shutil.copy(other, folder / '0123abcd.0')
            says('not trusted', d, tls, ssl_ca_location=folder)
            tokens.openssl('rehash', folder)
            says('ok 1', d, tls, ssl_ca_location=folder)

            says('not trusted', d, tls, clean_env(SSL_CERT_FILE=other))
            says('not trusted', d, tls, clean_env(SSL_CERT_FILE=own), ssl_ca_location=other)
            says('not trusted', d, tls, ssl_ca_location=own, bootstrap_servers=b.kafka)
            says(
                'ok 1', d, tls, ssl_ca_location=own, bootstrap_servers=b.kafka, ssl_endpoint_identification_algorithm=''
            )
            says('not trusted', d, tls, ssl_ca_location=other, ssl_endpoint_identification_algorithm='')
            says('ok 1', d, tls, ssl_ca_location=other, enable_ssl_certificate_verification='false')
        says('client.properties:4: the client property ssl.crl.location', d, tls, ssl_crl_location=own)
        says('not expanded', d, tls, ssl_key_password='${file:a:b}')


@pytest.mark.parametrize(('named', 'words'), [('127.0.0.1', 'ok 1'), ('127.0.0.2', 'not trusted')])
def test_a_certificate_may_name_an_address(d, named, words):
    own = certificate(d, named, 'IP')
    with Daemon(f'{d}/data', '--tls-cert', own) as b:
        for library in 'openssl', 'mbedtls':
            says(words, d, {'bootstrap.servers': b.kafka}, ssl_provider=library, ssl_ca_location=own)


@pytest.mark.parametrize(('host', 'sent'), [('localhost', 'localhost'), ('127.0.0.1', None)])
def test_the_host_is_sent_and_must_be_in_the_certificate(d, host, sent):
    other, context, names = certificate(d, 'other'), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), []
    context.load_cert_chain(other)
    context.sni_callback = lambda _socket, name, _context: names.append(name)

    def serve():
        with contextlib.suppress(OSError):
            context.wrap_socket(server.accept()[0], server_side=True).close()

    with socket.create_server(('127.0.0.1', 0)) as server:
        for library in 'openssl', 'mbedtls':
            threading.Thread(target=serve, daemon=True).start()
            says(
                'not trusted',
                d,
                {'bootstrap.servers': f'{host}:{server.getsockname()[1]}'},
                ssl_provider=library,
                ssl_ca_location=other,
            )
    assert names == [sent] * 2, names


def test_the_chain_of_a_key_is_not_trusted(d):
    own, other = certificate(d, '127.0.0.1', 'IP'), certificate(d, 'other')
    export = 'pkcs12', '-export', '-passout', 'pass:pw'
    tokens.openssl(*export, '-in', other, '-certfile', own, '-out', f'{d}/chain.p12')
    tokens.openssl(*export, '-in', own, '-nokeys', '-out', f'{d}/list.p12')
    pathlib.Path(d, 'chain.pem').write_bytes(pathlib.Path(other).read_bytes() + tokens.openssl('x509', '-in', own))

    with Daemon(f'{d}/data', '--tls-cert', own) as b:
        for library in 'openssl', 'mbedtls':
            tls = {'bootstrap.servers': b.kafka, 'ssl.provider': library, 'ssl.truststore.password': 'pw'}
            for store, words in ('list.p12', 'ok 1'), ('chain.p12', 'not trusted'), ('chain.pem', 'without a key'):
                says(words, d, tls, ssl_truststore_location=f'{d}/{store}')


def test_a_renewed_certificate_of_the_client_counts(d):
    own, good, bad = (certificate(d, name) for name in ('localhost', 'good', 'bad'))
    tokens.openssl('pkcs12', '-export', '-in', good, '-out', f'{d}/good.p12', '-passout', 'pass:pw')
    with Daemon(
        f'{d}/data', '--tls-cert', own, '--ssl-truststore-location', good, '--ssl-client-auth', 'required'
    ) as b:
        for library in 'openssl', 'mbedtls':
            tls = {
                'bootstrap.servers': b.kafka.replace('127.0.0.1', 'localhost'),
                'ssl.provider': library,
                'ssl.ca.location': own,
            }
            says('certificate', d, tls)
            with client(
                d, tls, ssl_keystore_location=shutil.copy(bad, f'{d}/store'), ssl_keystore_password='pw'
            ) as ask:
                assert 'certificate' in ask()
                shutil.copy(f'{d}/good.p12', f'{d}/store')
                assert ask() == 'ok 1'


class Counting(tokens.Handler):
    def do_POST(self):
        p = self.server
        p.posts.append(
            (
                base64.b64decode(self.headers['Authorization'].split()[1]),
                self.rfile.read(int(self.headers['Content-Length'])),
            )
        )
        self.answer(*p.instead.get(self.path) or (200, {'access_token': p.token(), 'expires_in': 3600}))


def test_tokens_of_a_provider_are_shared_until_one_is_refused(d):
    with tokens.Provider(d) as p, Daemon(f'{d}/data', *p.options) as b:
        p.RequestHandlerClass, p.posts = Counting, []
        oauth = {
            'bootstrap.servers': b.kafka,
            'security.protocol': 'SASL_PLAINTEXT',
            'sasl.oauthbearer.token.endpoint.url': f'{p.url}/token',
            'sasl.jaas.config': JAAS
            + 'oauthbearer.OAuthBearerLoginModule required clientId="id" clientSecret="a+b" scope="x y" extension_z="1";',
        }
        with client(d, oauth) as ask:
            assert [ask(0), ask(1)] == ['ok 1', 'ok 2'] and p.posts == [
                (b'id:a+b', b'grant_type=client_credentials&scope=x%20y')
            ], p.posts
        for p.instead['/token'], words in (
            ((401, {'error': 'invalid_client'}), '401 invalid_client'),
            ((200, b'<html>'), 'no access_token'),
            ((200, b''), 'no access_token'),
            ((200, {'access_token': 'a\1b'}), 'no access_token'),
        ):
            says(words, d, oauth)
        p.instead['/token'] = 200, {'access_token': p.token(seconds=-100), 'expires_in': 3600}
        with client(d, oauth) as ask:
            assert 'expired' in ask()
            p.instead.clear()
            until(lambda: ask() == 'ok 1', 'the refused token stays')


def test_each_login_with_kafka_and_its_renewal(d):
    session_s = 6
    options = {
        'listener.name.sasl_plaintext.scram-sha-256.connections.max.reauth.ms': session_s * 1000,
        'delegation.token.secret.key': 'key',
    }
    with kafkas.Kafka(d, secure=True, properties=options) as kafka:
        for kind in kafkas.LOGINS:
            with client(d, kafka.login(kind)) as ask:
                until(lambda: ask() == 'ok 1', ask)
        says('login was refused', d, kafka.login('SCRAM-SHA-512'), sasl_password='wrong')
        says('security.protocol', d, {'bootstrap.servers': kafka.bootstrap('SSL')})
        says('wants no login', d, kafka.login(tls=False), bootstrap_servers=kafka.address)
        says('check security.protocol', d, kafka.login(), security_protocol='SSL')
        says('check security.protocol', d, kafka.login(), bootstrap_servers=kafka.address)
        token = call(
            security.connect(kafka.bootstrap('SASL_PLAINTEXT'), 'link'),
            'CreateDelegationToken',
            1,
            Renewers=[],
            MaxLifetimeMs=-1,
        )
        with client(
            d,
            kafka.login('SCRAM-SHA-512', token['TokenId'].decode()),
            sasl_password=base64.b64encode(token['Hmac']).decode(),
            sasl_jaas_config=JAAS + 'scram.ScramLoginModule required tokenauth=true;',
        ) as ask:
            until(lambda: ask() == 'ok 1', ask)
        with client(d, kafka.login('SCRAM-SHA-256', tls=False)) as ask:

            def outlives_its_session():
                first = ask()
                time.sleep(session_s + 0.5)
                return first.startswith('ok ') and ask() == first

            until(outlives_its_session, ask)


@pytest.fixture(scope='module', autouse=True)
def prepared():
    kafkas.need('4.4')
