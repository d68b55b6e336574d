"""Listeners as Kafka's users configure them: each with its own TLS options and users, and keys in Kafka's forms."""

import base64
import contextlib
import os
import shutil
import signal
import socket
import ssl
import struct
import subprocess
import tempfile
import urllib.error
import urllib.request
from pathlib import Path

import pytest

from lib import raw, security, until
from lib.programs import BUILD, CHRONIKD
from lib.properties import Configured, brokers

if not shutil.which('openssl') or not shutil.which('kcat'):
    pytest.skip('openssl or kcat is missing', allow_module_level=True)
keys = tempfile.TemporaryDirectory(prefix='chronik-keys-')
K = Path(keys.name)
CTL = f'{BUILD}/bin/chronik-ctl'
JAAS = 'plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required'
STORES = [f'ssl.keystore.location={K}/broker.pem', f'ssl.truststore.location={K}/root.crt']


def openssl(line):
    subprocess.run(['openssl', *line.split()], cwd=K, check=True, capture_output=True)


def text_of(*names):
    return ''.join((K / name).read_text() for name in names)


def make_keys():
    for name, issuer in ('root', None), ('team', 'root'), ('broker', 'root'), ('other', 'root'), ('member', 'team'):
        openssl(
            f'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN={name} -keyout {name}.key -out {name}.crt '
            f'-addext basicConstraints=critical,CA:{str(name in ("root", "team")).upper()} -addext subjectAltName=IP:127.0.0.1 '
            + (f'-CA {issuer}.crt -CAkey {issuer}.key' if issuer else '')
        )
        (K / f'{name}.pem').write_text(text_of(f'{name}.key', f'{name}.crt'))
    openssl('pkcs12 -export -in member.pem -certfile team.crt -passout pass:sesame -out member.p12')
    openssl('pkcs12 -export -nokeys -in team.crt -passout pass:sesame -out team.p12')
    (K / 'secrets').write_text('# passwords\nword = sesame\n')
    (K / 'store.jks').write_bytes(bytes.fromhex('feedfeed0000000200000000'))


@contextlib.contextmanager
def node(d, *lines, **protocols):
    with contextlib.closing(Configured(d, founders=(1,), options=['--shards', '2', '--tls-reload-ms', '50'])) as n:
        n.listen(1, *lines, **protocols)
        n.start_all()
        yield n


def served(address, shows=None, newest=ssl.TLSVersion.MAXIMUM_SUPPORTED):
    """The name in the broker's certificate; None: the client is refused."""
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.load_verify_locations(K / 'root.crt')
    tls.maximum_version = newest
    if shows:
        tls.load_cert_chain(K / f'{shows}.pem')
    with contextlib.suppress(OSError, EOFError), contextlib.closing(security.connect(address, tls=tls)) as c:
        c.request(raw.API_VERSIONS, 0, b'')
        return c.socket.getpeercert()['subject'][0][0][1]
    return None


def login_ms(address, user, password):
    """How long a login with PLAIN is valid; None: it is refused."""
    with contextlib.closing(raw.Connection(address)) as c:
        for request in security.login_requests(user, password):
            answer = c.request(*request)
            if answer[:2] != b'\0\0':
                return None
        return struct.unpack('>q', answer[-8:])[0]


def kcat_writes(address, *options):
    argv = ['kcat', '-b', address, '-P', '-t', 't', *(f'-X{o}' for o in options)]
    subprocess.run(argv, input=b'x\n', check=True, timeout=60)


def restart_on_an_earlier_directory(n):
    n.end(1, signal.SIGTERM)
    identity = Path(n.path(1, 'data'), 'identity')
    text = identity.read_bytes().split(b'crc32c=')[0].replace(b'defaults=2\n', b'')
    identity.write_bytes(text + b'crc32c=%08x\n' % raw.crc32c(text))
    n.start_all()


def test_each_listener_has_its_own_tls_and_renewal(d):
    shutil.copy(K / 'other.pem', f'{d}/own.pem')
    with node(
        d,
        *STORES,
        f'listener.name.b.ssl.keystore.location={d}/own.pem',
        'listener.name.b.ssl.client.auth=required',
        'listener.name.b.ssl.enabled.protocols=TLSv1.3',
        'listener.name.b.ssl.principal.mapping.rules=RULE:CN=(other)/$1/',
        A='SSL',
        B='SSL',
    ) as n:
        a, b = n.at(1, 'A'), n.at(1, 'B')
        assert (served(a, newest=ssl.TLSVersion.TLSv1_2), served(b, 'other')) == ('broker', 'other')
        assert not served(b) and not served(b, 'other', ssl.TLSVersion.TLSv1_2) and not served(b, 'broker')
        Path(d, 'own.pem').write_text(text_of('member.pem', 'team.crt'))
        until(lambda: served(b, 'other') == 'member', 'the certificate is not renewed')
        assert served(a) == 'broker'


def test_keys_in_kafkas_forms_and_an_intermediate_anchor(d):
    word = f'${{file:{K}/secrets:word}}'
    p12 = [
        'keystore.type=PKCS12',
        f'keystore.location={K}/member.p12',
        f'keystore.password={word}',
        f'truststore.location={K}/team.p12',
        f'truststore.password={word}',
    ]
    pem = [
        'keystore.key=' + text_of('member.key').replace('\n', ' '),
        'truststore.certificates=' + text_of('team.crt').replace('\n', ''),
        'keystore.certificate.chain=' + text_of('member.crt', 'team.crt').replace('\n', '\\n'),
    ]
    for provider, plain, own in ('openssl', p12, pem), ('mbedtls', pem, p12):
        with node(
            d,
            f'tls.provider={provider}',
            'ssl.client.auth=required',
            *(f'ssl.{line}' for line in plain),
            *(f'listener.name.b.ssl.{line}' for line in own),
            A='SSL',
            B='SSL',
        ) as n:
            for name in 'AB':
                assert (served(n.at(1, name), 'member'), served(n.at(1, name), 'other')) == ('member', None), (
                    provider,
                    name,
                )
            kcat_writes(
                n.at(1, 'B'),
                'security.protocol=SSL',
                f'ssl.ca.location={K}/root.crt',
                f'ssl.key.location={K}/member.key',
                f'ssl.certificate.location={K}/member.crt',
            )


def test_users_and_mechanisms_belong_to_their_listener(d):
    with node(
        d,
        'sasl.users=all:word',
        f'listener.name.a.{JAAS} user_shop="a,b:c=d;e" user_bank="${{file:{K}/secrets:word}}";',
        'listener.name.a.plain.connections.max.reauth.ms=60000',
        'listener.name.c.sasl.enabled.mechanisms=SCRAM-SHA-512',
        A='SASL_PLAINTEXT',
        B='SASL_PLAINTEXT',
        C='SASL_PLAINTEXT',
    ) as n:
        logins = ('shop', 'a,b:c=d;e'), ('bank', 'sesame'), ('shop', 'no'), ('all', 'word')
        got = [[login_ms(n.at(1, name), *login) for login in logins] for name in 'ABC']
        assert got == [[60000, 60000, None, None], [None, None, None, 0], [None] * 4], got
        kcat_writes(
            n.at(1, 'C'),
            'security.protocol=SASL_PLAINTEXT',
            'sasl.mechanism=SCRAM-SHA-512',
            'sasl.username=all',
            'sasl.password=word',
        )


def test_jaas_users_close_the_http_port(d):
    with node(d, f'listener.name.a.{JAAS} user_shop="word";', A='SASL_PLAINTEXT') as n:
        try:
            status = urllib.request.urlopen(f'http://{n.at(1, "http")}/metrics').status
        except urllib.error.HTTPError as e:
            status = e.code
        assert status == 401, status


def test_logins_need_no_certificate_beside_an_ssl_listener(d):
    with node(d, *STORES, 'ssl.client.auth=required', B='SASL_SSL') as n:
        assert not served(n.at(1, 'B'))
        n.said(1, 'set listener.name.B.ssl.client.auth to none if a login is enough')
    with node(
        d, *STORES, 'ssl.client.auth=required', 'listener.name.B.ssl.client.auth=required', A='SSL', B='SASL_SSL'
    ) as n:
        assert not served(n.at(1, 'B')) and served(n.at(1, 'B'), 'other')
    with node(d, *STORES, 'ssl.client.auth=required', A='SSL', B='SASL_SSL') as n:
        assert not served(n.at(1, 'A')) and served(n.at(1, 'B'))
        n.said(1, 'set listener.name.B.ssl.client.auth to required')
        restart_on_an_earlier_directory(n)
        assert not served(n.at(1, 'B')) and served(n.at(1, 'B'), 'other')
        n.said(1, 'made this data directory; set listener.name.B.ssl.client.auth')


def http_status(n, scheme, path, shows=None):
    """With the login all:word. None: the handshake fails."""
    tls = ssl.create_default_context(cafile=K / 'root.crt')
    tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
    if shows:
        tls.load_cert_chain(K / f'{shows}.pem')
    request = urllib.request.Request(
        f'{scheme}://{n.at(1, "http")}{path}',
        headers={'Authorization': 'Basic ' + base64.b64encode(b'all:word').decode()},
    )
    try:
        with urllib.request.urlopen(request, context=tls, timeout=60) as answer:
            return answer.status
    except urllib.error.HTTPError as e:
        return e.code
    except OSError:
        return None


def test_other_ports_take_no_login_without_its_certificate(d):
    lines = [
        *STORES,
        'sasl.users=all:word',
        'listener.name.b.ssl.client.auth=required',
        f'listener.name.b.ssl.truststore.location={K}/team.crt',
    ]
    for more, protocols in (
        ([], {}),
        ([f'listener.name.a.{JAAS} user_shop="word";', 'sasl.enabled.mechanisms=PLAIN'], {'A': 'SASL_PLAINTEXT'}),
    ):
        with node(d, *lines, *more, **protocols, B='SASL_SSL') as n:
            assert [http_status(n, 'https', '/metrics', shows) for shows in (None, 'other', 'member')] == [
                None,
                None,
                200,
            ]
            assert (http_status(n, 'http', '/metrics'), http_status(n, 'http', '/health')) == (401, 200)
    with contextlib.closing(Configured(d, founders=(1,))) as n:
        n.listen(1, *lines, f'sql.port={n.port(1, "sql")}', B='SASL_SSL')
        n.start_all()
        with socket.create_connection(('127.0.0.1', n.port(1, 'sql')), timeout=60) as s:
            s.sendall(struct.pack('>ii', 18, 3 << 16) + b'user\0all\0\0')
            assert b'needs a client certificate' in s.recv(1000)
    with node(d, *lines, A='SASL_SSL', B='SASL_SSL') as n:
        assert http_status(n, 'https', '/metrics') == 200


def test_a_jaas_line_without_users_admits_nobody(d):
    line = f'listener.name.a.{JAAS} username="x" password="x";'
    with node(d, line, 'kafka.environment=true', A='SASL_PLAINTEXT', B='SASL_PLAINTEXT', C='PLAINTEXT') as n:
        n.said(1, 'PLAIN admits nobody there')
        n.said(1, "the listener B offers PLAIN and SCRAM, though Kafka's default is GSSAPI alone")
        subprocess.run(
            [
                CTL,
                'kafka-configs',
                '--bootstrap-server',
                n.at(1, 'C'),
                '--alter',
                '--entity-type',
                'users',
                '--entity-name',
                'carol',
                '--add-config',
                'SCRAM-SHA-256=[password=word]',
            ],
            check=True,
            capture_output=True,
            timeout=60,
        )
        until(lambda: login_ms(n.at(1, 'B'), 'carol', 'word') == 0, 'the user is not made')
        assert login_ms(n.at(1, 'A'), 'carol', 'word') is None and login_ms(n.at(1, 'A'), 'x', 'x') is None
    with node(d, line, 'sasl.users=all:word', A='SASL_PLAINTEXT') as n:
        assert login_ms(n.at(1, 'A'), 'all', 'word') == 0


def test_a_new_path_for_a_store_is_refused_with_the_remedy(d):
    with node(d, A='PLAINTEXT') as n:
        r = subprocess.run(
            [
                CTL,
                'kafka-configs',
                '--bootstrap-server',
                n.at(1, 'A'),
                '--alter',
                '--entity-type',
                'brokers',
                '--entity-name',
                '1',
                '--add-config',
                'listener.name.a.ssl.keystore.location=a.jks',
            ],
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
        assert r.returncode > 0 and 'reloads by itself' in r.stdout + r.stderr, r


@contextlib.contextmanager
def nodes_with_controllers(d, protocol, *options):
    os.makedirs(d, exist_ok=True)
    with contextlib.closing(Configured(d, options=['--shards', '1', *options])) as n:
        for i in n.founders:
            n.listen(i, *STORES, 'ssl.client.auth=required', 'controller.listener.names=C', A='PLAINTEXT', C=protocol)
        yield n


def test_a_new_cluster_keeps_the_guards_between_nodes(d):
    secret = '--cluster-secret=0123456789abcdef'
    for case, (protocol, options, words) in enumerate(
        (
            ('SSL', [], 'CHRONIK_CLUSTER_SECRET'),
            ('SASL_PLAINTEXT', [], 'CHRONIK_CLUSTER_SECRET'),
        )
    ):
        with nodes_with_controllers(f'{d}/{case}', protocol, *options) as n, contextlib.ExitStack() as stack:
            started = [
                subprocess.Popen(argv, env=env, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
                for argv, env in map(n.command, n.founders)
            ]
            for p in started:
                stack.enter_context(p)
                stack.callback(p.kill)
            until(lambda started=started: any(p.poll() for p in started), 'no node stops')
            assert words in next(p for p in started if p.poll()).stderr.read().splitlines()[-1]
    for protocol in 'auto', 'SSL':
        with nodes_with_controllers(
            f'{d}/{protocol}', 'SSL', secret, f'--security-inter-broker-protocol={protocol}'
        ) as n:
            n.start_all()
            assert 'does not hold between nodes' not in n.log(1)


def test_a_cluster_that_began_unguarded_goes_on(d):
    with nodes_with_controllers(d, 'PLAINTEXT') as n:
        n.start_all()
        n.kill(*n.founders)
    with nodes_with_controllers(d, 'SSL') as n:
        n.start_all()
        n.said(1, 'does not hold between nodes')
        n.kill(3)
        shutil.rmtree(n.path(3, 'data'))
        n.start(3)
        n.said(3, 'replace-node')
        replace = [CHRONIKD, 'cluster', 'replace-node', '3', *n.command(1)[0][2:]]
        until(
            lambda: subprocess.run(replace, stdout=subprocess.DEVNULL, timeout=60, check=False).returncode == 0,
            'the node is not replaced',
        )
        until(lambda: n.ready(3), 'the new disk is not let in')


def test_an_upgrade_opens_no_way_around_the_login(d):
    with node(d, 'inter.broker.listener.name=IN', IN='PLAINTEXT', OUT='SASL_PLAINTEXT') as n:
        kcat_writes(n.at(1, 'IN'))
        restart_on_an_earlier_directory(n)
        n.said(1, 'the listener IN stays closed')
        with contextlib.suppress(ConnectionRefusedError):
            assert not brokers(n.at(1, 'IN'))
    with node(d, 'inter.broker.listener.name=IN', IN='PLAINTEXT', OUT='PLAINTEXT') as n:
        kcat_writes(n.at(1, 'IN'))


def test_an_advertised_port_without_a_host(d):
    for more in {}, {'B': 'PLAINTEXT'}:
        with node(d, 'advertised.listeners=A://:1234', A='PLAINTEXT', **more) as n:
            assert brokers(n.at(1, 'A')) == {1: '127.0.0.1:1234'}


def test_keys_that_cannot_be_read_stop_the_start(d):
    with contextlib.closing(Configured(d, founders=(1,))) as n:
        for line, words in (
            (f'ssl.keystore.location={K}/store.jks', 'damaged JKS'),
            (f'listener.name.b.ssl.truststore.location={K}/store.jks', 'damaged JKS'),
            (f'ssl.keystore.location={K}/member.p12\nssl.keystore.password=hunter2', 'check ssl.keystore.password'),
            ('ssl.truststore.certificates=hunter2', 'are both set'),
            (f'ssl.key.password=${{file:{K}/secrets:none}}', "no value for 'none'"),
            (f'listener.name.b.{JAAS} user_a="${{vault:a:b}}";', '${file:PATH:KEY}'),
            (f'listener.name.b.{JAAS} user_a="hunter2" user_b="";', 'malformed'),
        ):
            n.listen(1, *STORES, line, A='PLAINTEXT', B='SASL_SSL')
            argv, env = n.command(1)
            r = subprocess.run(argv, env=env, capture_output=True, text=True, timeout=60, check=False)
            assert r.returncode > 0 and words in r.stderr and 'hunter2' not in r.stderr, (line, r.stderr)


@pytest.fixture(scope='module', autouse=True)
def prepared():
    make_keys()
