"""Listeners with TLS and logins as users start them: one port that asks for what there is, several with a protocol each, strangers who
open connections and say nothing, and options that cannot work."""

import contextlib
import itertools
import json
import os
import re
import shutil
import socket
import ssl
import struct
import subprocess
import tempfile
import time

import pytest

from lib import Daemon, clean_env, manual, raw, run
from lib.programs import CHRONIKD
from lib.secured import ask as ask_http
from lib.secured import basic

if not shutil.which('openssl'):
    pytest.skip('openssl is missing', allow_module_level=True)
FRESH_MAX = 512  # TRANSPORT_FRESH_MAX in lib/node/transport/transport.h
keys = tempfile.TemporaryDirectory(prefix='chronik-keys-')
KEY, CERTIFICATE = f'{keys.name}/key.pem', f'{keys.name}/cert.pem'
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
        '/CN=localhost',
        '-addext',
        'subjectAltName=IP:127.0.0.1',
        '-keyout',
        KEY,
        '-out',
        CERTIFICATE,
    ],
    check=True,
    capture_output=True,
)
SANE = ssl.create_default_context(cafile=CERTIFICATE)


def dial(address, context=None):
    host, port = address.split(':')
    s = socket.create_connection((host, int(port)), timeout=20)
    return context.wrap_socket(s, server_hostname=host) if context else s


def ask(s, key, version, body):
    """The answer's body."""
    s.sendall(raw.frame(key, version, body))
    return receive(s)[4:]


def receive(s):
    def exactly(n):
        got = b''
        while len(got) < n:
            more = s.recv(n - len(got))
            if not more:
                raise ConnectionError('closed')
            got += more
        return got

    return exactly(struct.unpack('>i', exactly(4))[0])


def log_in(s, password='secret'):
    assert ask(s, 17, 1, raw.string('PLAIN'))[:2] == b'\0\0'
    token = f'\0alice\0{password}'.encode()
    return struct.unpack('>h', ask(s, 36, 0, struct.pack('>i', len(token)) + token)[:2])[0]


def is_closed(s):
    try:
        return s.recv(1) == b''
    except ConnectionError:
        return True


def test_one_port_asks_for_what_there_is(d):
    with Daemon(f'{d}/data', env=clean_env(CHRONIK_SASL_USERS='alice:secret')) as b:
        s = dial(b.kafka)
        assert log_in(s) == 0
        assert ask(s, raw.METADATA, 0, struct.pack('>i', 0))
        assert log_in(dial(b.kafka), 'Secret') == 58
        s = dial(b.kafka)
        s.sendall(raw.frame(raw.METADATA, 0, struct.pack('>i', 0)))
        assert is_closed(s)
    env = clean_env(CHRONIK_SASL_USERS='alice:secret', CHRONIK_TLS_CERT=CERTIFICATE, CHRONIK_TLS_KEY=KEY)
    with Daemon(f'{d}/data', env=env) as b:
        s = dial(b.kafka, SANE)
        assert s.version() in ('TLSv1.2', 'TLSv1.3')
        assert log_in(s) == 0
        assert b.stop() == 0
        for secret in ('secret', 'Secret'):
            assert secret not in b.logged()


def test_the_manual_page(d):
    """Its commands work as they are printed, but for the ports."""
    commands = [line for block in manual.examples('chronik-security.7') for line in block.splitlines()]
    openssl, start, kcat = (
        next(c for c in commands if word in c) for word in ('openssl req', 'CHRONIK_SASL_USERS', '| kcat')
    )
    subprocess.run(openssl, shell=True, cwd=d, check=True, capture_output=True)
    name, value, *words = re.match(r'(\w+)=(\S+) chronikd start (.*)', start).groups()
    options = [f'{d}/{w}' if w.endswith('.pem') else w for w in words[0].split()]
    with Daemon(f'{d}/data', *options, env=clean_env(**{name: value})) as b:
        if not shutil.which('kcat'):
            pytest.skip('kcat is missing')
        # Java gives no name in the handshake, and checks the one that it is told against the certificate.
        nameless = ssl.create_default_context(cafile=f'{d}/cert.pem')
        nameless.check_hostname = False
        s = dial(b.kafka, nameless)
        assert log_in(s, 'change-me') == 0 and b'localhost' in ask(s, raw.METADATA, 1, struct.pack('>i', 0))
        kcat = kcat.replace('localhost:9092', b.kafka.replace('127.0.0.1', 'localhost'))
        kcat += ' -E'  # `localhost` may also mean ::1, where a test's broker does not listen. So kcat must try again
        subprocess.run(kcat, shell=True, cwd=d, check=True, timeout=60)
        read = kcat.replace('echo hello | ', '').replace(' -P ', ' -C -e -q ')
        assert subprocess.run(read, shell=True, cwd=d, check=True, timeout=60, capture_output=True).stdout == b'hello\n'


def test_each_listener_tells_its_own_address(d):
    listeners = 'IN://127.0.0.1:0,OUT://127.0.0.1:0,SSL://127.0.0.1:0'
    with Daemon(
        f'{d}/data',
        '--listeners',
        listeners,
        '--listener-security-protocol-map',
        'IN:PLAINTEXT,OUT:PLAINTEXT',
        '--advertised-listeners',
        'OUT://broker.example:1234',
        '--tls-cert',
        CERTIFICATE,
        '--tls-key',
        KEY,
    ) as b:
        told = {}
        for name, context in (('kafka', None), ('OUT', None), ('SSL', SANE)):
            answer = ask(dial(b.addresses[name], context), raw.METADATA, 0, struct.pack('>i', 0))
            length = struct.unpack('>h', answer[8:10])[0]
            told[name] = (answer[10 : 10 + length].decode(), struct.unpack('>i', answer[10 + length : 14 + length])[0])
        assert told['OUT'] == ('broker.example', 1234), told
        for name in ('kafka', 'SSL'):
            assert '%s:%d' % told[name] == b.addresses[name], (told, b.addresses)


def test_large_answers_and_requests(d):
    """Through records of TLS, a byte at a time at first."""
    with Daemon(f'{d}/data', '--kafka-protocol', 'SSL', '--tls-cert', CERTIFICATE, '--tls-key', KEY) as b:
        s = dial(b.kafka, SANE)
        for byte in raw.frame(raw.CREATE_TOPICS, 1, raw.create_topic_body('t')):
            s.sendall(bytes([byte]))
        receive(s)
        batch = raw.batch([bytes([i]) * 100000 for i in range(9)])
        body = struct.pack('>hhii', -1, 1, 30000, 1) + raw.string('t') + struct.pack('>iii', 1, 0, len(batch)) + batch
        for _ in range(5):
            s.sendall(raw.frame(raw.PRODUCE, 3, body))
        for _ in range(5):
            assert b'\0\1t\0\0\0\1\0\0\0\0\0\0' in receive(s)[4:30]
        fetch = (
            struct.pack('>iiiibi', -1, 1000, 1, 1 << 30, 0, 1)
            + raw.string('t')
            + struct.pack('>iiqi', 1, 0, 0, 1 << 30)
        )
        answer = ask(s, raw.FETCH, 4, fetch)
        assert answer.count(bytes([7]) * 100000) == 5, len(answer)


def test_strangers_do_not_keep_others_out(d):
    with Daemon(
        f'{d}/data',
        '--kafka-protocol',
        'SASL_SSL',
        '--sasl-users',
        'alice:secret',
        '--tls-cert',
        CERTIFICATE,
        '--tls-key',
        KEY,
    ) as b:
        silent = []
        for i in range(FRESH_MAX + 50):
            s = dial(b.kafka)
            if i % 2:
                s.sendall(b'\x16\x03\x01\x02\0\x01')  # the beginning of a ClientHello
            silent.append(s)
        assert log_in(dial(b.kafka, SANE)) == 0
        for s in silent[:50]:
            assert is_closed(s)  # the oldest made room
        for s in silent:
            s.close()
        s = dial(b.kafka)
        s.sendall(raw.frame(raw.API_VERSIONS, 0, b''))
        while not is_closed(s):
            pass  # an alert comes first
        deadline = time.monotonic() + 20
        while 'the TLS handshake with 127.0.0.1 has failed' not in b.logged():
            assert time.monotonic() < deadline, b.logged()
            time.sleep(0.01)
        assert b.stop() == 0


def test_certificates_of_clients(d):
    with Daemon(
        f'{d}/data',
        '--tls-cert',
        CERTIFICATE,
        '--tls-key',
        KEY,
        '--tls-ca-cert',
        CERTIFICATE,
        '--tls-require-client-cert',
    ) as b:
        known = ssl.create_default_context(cafile=CERTIFICATE)
        known.load_cert_chain(CERTIFICATE, KEY)
        assert ask(dial(b.kafka, known), raw.API_VERSIONS, 0, b'')
        try:
            ask(dial(b.kafka, SANE), raw.API_VERSIONS, 0, b'')
        except OSError:
            return
        raise AssertionError('somebody without a certificate is served')


def test_users_by_their_certificates(d):
    """alice may do everything; bob, and whoever has no certificate, may not."""

    def client(name):
        key, certificate = f'{d}/{name}.key', f'{d}/{name}.pem'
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
                f'/O=Example/OU=a, b/CN={name}',
                '-keyout',
                key,
                '-out',
                certificate,
            ],
            check=True,
            capture_output=True,
        )
        context = ssl.create_default_context(cafile=CERTIFICATE)
        context.load_cert_chain(certificate, key)
        return context, open(certificate).read()

    def may(b, context):
        return ask(dial(b.kafka, context), raw.CREATE_TOPICS, 1, raw.create_topic_body('t'))[7:9] in (
            b'\0\0',
            b'\0\x24',
        )

    (alice, hers), (bob, his) = client('Alice'), client('bob')
    with open(f'{d}/authorities', 'w') as f:
        f.write(hers + his)
    common = [
        '--tls-cert',
        CERTIFICATE,
        '--tls-key',
        KEY,
        '--tls-ca-cert',
        f'{d}/authorities',
        '--ssl-client-auth',
        'requested',
        '--authorizer-class-name',
        'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    ]
    for provider in ('auto', 'mbedtls'):
        more = ['--tls-provider', provider, '--super-users', r'User:CN=Alice,OU=a\, b,O=Example']
        with Daemon(f'{d}/{provider}', *common, *more) as b:
            assert may(b, alice) and not may(b, bob) and not may(b, SANE)
    more = ['--super-users', 'User:alice', '--ssl-principal-mapping-rules', 'RULE:CN=([Aa].*?),.*/$1/L']
    with Daemon(f'{d}/rules', *common, *more) as b:
        assert may(b, alice) and not may(b, SANE)
        try:
            may(b, bob)
        except OSError:
            pass
        else:
            raise AssertionError('no rule is for him')
        assert b.says('no rule of ssl.principal.mapping.rules')


def test_renewed_certificates(d):
    for provider in ('auto', 'mbedtls'):
        mine, made = f'{d}/{provider}.pem', []
        for n in range(2):
            made.append((f'{d}/{provider}{n}.key', f'{d}/{provider}{n}.pem'))
            subprocess.run(
                [
                    'openssl',
                    'req',
                    '-x509',
                    '-newkey',
                    'rsa:2048',
                    '-nodes',
                    '-days',
                    '1',
                    '-subj',
                    '/CN=localhost',
                    '-addext',
                    'subjectAltName=IP:127.0.0.1',
                    '-keyout',
                    made[n][0],
                    '-out',
                    made[n][1],
                ],
                check=True,
                capture_output=True,
            )

        def show(key, certificate):
            with open(f'{mine}.new', 'w') as f:
                f.write(open(key).read() + open(certificate).read())
            os.rename(f'{mine}.new', mine)

        def until(condition):
            deadline = time.monotonic() + 60
            while not condition():
                assert time.monotonic() < deadline, b.logged()
                time.sleep(0.02)

        def shown():
            with dial(b.kafka, lax) as s:
                return s.getpeercert(binary_form=True)

        lax = ssl.create_default_context()
        lax.check_hostname, lax.verify_mode = False, ssl.CERT_NONE
        ders = [ssl.PEM_cert_to_DER_cert(open(certificate).read()) for _, certificate in made]
        show(*made[0])
        with Daemon(f'{d}/{provider}', '--tls-cert', mine, '--tls-provider', provider, '--tls-reload-ms', '20') as b:
            with dial(b.kafka, lax) as s:
                assert s.getpeercert(binary_form=True) == ders[0]
                show(made[0][0], made[1][1])  # the key of another
                until(lambda: 'the old ones stay' in b.logged())
                assert shown() == ders[0]
                show(*made[1])
                until(lambda: shown() == ders[1])
                assert ask(s, 18, 0, b'')[:2] == b'\0\0'  # who came before goes on
            assert b.says('new connections get the new ones'), b.logged()
            assert 'has expired' not in b.logged(), b.logged()  # it has a day
            assert (
                b.logged().count('the old ones stay') == 1 and b.logged().count('new connections get the new ones') == 1
            ), b.logged()
            assert b.stop() == 0


def alone(d, *options):
    """A single node in every set-up."""
    return Daemon(
        d, *options, command=[CHRONIKD, 'start', '--data-dir', f'{d}/data', '--bind', '127.0.0.1', '--http-port', '0']
    )


def versions_of(address):
    spoken = []
    for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
        context = ssl.create_default_context(cafile=CERTIFICATE)
        context.minimum_version = context.maximum_version = version
        with contextlib.suppress(OSError), dial(address, context) as s:
            spoken.append(s.version())
    return spoken


def test_versions_of_tls(d):
    for provider, version in itertools.product(('auto', 'mbedtls'), ('TLSv1.2', 'TLSv1.3')):
        try:
            b = alone(
                d,
                '--tls-cert',
                CERTIFICATE,
                '--tls-key',
                KEY,
                '--tls-provider',
                provider,
                '--ssl-enabled-protocols',
                version,
            )
        except RuntimeError as e:
            assert (
                version == 'TLSv1.3'
                and 'requires TLS 1.3, which mbedtls' in str(e)
                and 'leave tls.provider out' in str(e)
            ), e
            continue
        with b:
            assert versions_of(b.kafka) == versions_of(b.addresses['http']) == [version], provider


def test_mechanisms(d):
    with alone(
        d,
        '--sasl-users',
        'alice:secret',
        '--sasl-enabled-mechanisms',
        'OAUTHBEARER,SCRAM-SHA-512',
        '--admin-api-key',
        'key',
    ) as b:
        offered = struct.pack('>i', 1) + raw.string('SCRAM-SHA-512')
        assert ask(dial(b.kafka), 17, 1, raw.string('SCRAM-SHA-512')) == b'\0\0' + offered
        for version, mechanism in (1, 'PLAIN'), (0, 'PLAIN'), (1, 'SCRAM-SHA-256'):
            s = dial(b.kafka)
            assert ask(s, 17, version, raw.string(mechanism)) == struct.pack('>h', 33) + offered and is_closed(s)
        assert b.says('a login with PLAIN, which sasl.enabled.mechanisms does not name'), b.logged()
        assert b.says('Clients may log in with SCRAM-SHA-512'), b.logged()
        status, why, _ = ask_http(b, 'GET /metrics', basic('alice'))
        assert status == 401 and 'sasl.enabled.mechanisms' in why['error'], why
        assert ask_http(b, 'GET /metrics', {'X-API-Key': 'key'}).status == 200


def test_what_cannot_work_is_told(d):
    locked = f'{keys.name}/locked.pem'
    subprocess.run(
        ['openssl', 'rsa', '-in', KEY, '-aes256', '-traditional', '-passout', 'pass:open', '-out', locked],
        check=True,
        capture_output=True,
    )
    common = ['start', '--data-dir', f'{d}/data', '--bind', '127.0.0.1', '--kafka-port', '0', '--http-port', '0']
    for options, word in (
        (['--kafka-protocol', 'SSL'], 'ssl.keystore.location'),
        (['--tls-cert', f'{d}/none.pem'], 'none.pem'),
        (['--tls-cert', KEY], 'openssl pkcs12'),
        (['--tls-cert', CERTIFICATE], 'private key'),
        (['--tls-cert', CERTIFICATE, '--tls-key', locked], 'ssl.key.password'),
        (['--tls-cert', CERTIFICATE, '--tls-key', locked, '--ssl-key-password', 'shut'], 'ssl.key.password'),
        (['--tls-cert', CERTIFICATE, '--tls-key', KEY, '--ssl-client-auth', 'required'], 'ssl.truststore.location'),
        (['--tls-cert', CERTIFICATE, '--tls-key', 'shut ' + open(KEY).read()], 'tls.key holds a key'),
        (['--tls-cert', CERTIFICATE, '--ssl-principal-mapping-rules', 'RULE:' + 'a' * 3000 + '(/b/'], 'at character'),
        (['--sasl-users', 'alice'], 'name:password'),
        (['--listeners', 'OUT://:1'], 'listener.security.protocol.map'),
    ):
        r = run(*common, *options)
        assert r.returncode != 0 and word in r.stderr, (options, r.returncode, r.stderr)
        assert 'shut' not in r.stderr
    with Daemon(f'{d}/data', '--tls-cert', CERTIFICATE, '--tls-key', locked, '--ssl-key-password', 'open') as b:
        assert ask(dial(b.kafka, SANE), raw.API_VERSIONS, 0, b'')


AUTHORIZER = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'


def as_user(address, user):
    s = dial(address)
    assert ask(s, 17, 1, raw.string('PLAIN'))[:2] == b'\0\0'
    token = f'\0{user}\0secret'.encode()
    assert ask(s, 36, 0, struct.pack('>i', len(token)) + token)[:2] == b'\0\0'
    return s


def errors_of(s, topic):
    """Of a topic that is to be made, and of its metadata."""
    made = ask(s, raw.CREATE_TOPICS, 1, raw.create_topic_body(topic))
    seen = ask(s, raw.METADATA, 4, struct.pack('>i', 1) + raw.string(topic) + b'\0')
    at = seen.index(raw.string(topic)) - 2
    return struct.unpack('>h', made[6 + len(topic) : 8 + len(topic)])[0], struct.unpack('>h', seen[at : at + 2])[0]


def test_rights_and_the_audit_log(d):
    options = [
        '--kafka-protocol',
        'SASL_PLAINTEXT',
        '--sasl-users',
        'alice:secret,bob:secret',
        '--authorizer-class-name',
        AUTHORIZER,
        '--super-users',
        'User:alice',
        '--audit-log',
        f'{d}/audit.json',
    ]
    with Daemon(f'{d}/data', *options) as b:
        assert errors_of(as_user(b.kafka, 'alice'), 'hers') == (0, 0)
        bob = as_user(b.kafka, 'bob')
        for _ in range(50):
            assert errors_of(bob, 'hers') == (29, 29)  # which tells nobody that it is there
        assert errors_of(bob, 'nobodys') == (29, 29)
        assert log_in(dial(b.kafka), 'Secret') == 58
        assert b.stop() == 0
        assert 'no user may create the first one' not in b.logged()
    assert os.stat(f'{d}/audit.json').st_mode & 0o77 == 0
    text = open(f'{d}/audit.json').read()
    lines = [json.loads(line) for line in text.splitlines()]
    told = {(e['event'], e.get('principal'), e.get('action'), e.get('name')) for e in lines}
    assert ('changed', 'User:alice', 'CreateTopics', 'hers') in told, told
    assert ('refused', 'User:bob', 'CREATE', 'hers') in told, told
    assert ('refused', 'User:bob', 'DESCRIBE', 'nobodys') in told, told
    assert [e['name'] for e in lines if e['event'] == 'login'] == ['alice', 'bob'], lines
    assert [e['name'] for e in lines if e['event'] == 'login refused'] == ['alice'], lines
    assert 'ecret' not in text
    # Two logins, one that has failed, a topic, and 51 times both refusals: said, or counted.
    assert sum((e['event'] != 'end') + e.get('repeated', 0) + e.get('unsaid', 0) for e in lines) == 4 + 2 * 51, text
    for wrong, word in (
        (['--authorizer-class-name', 'com.example.Mine'], 'StandardAuthorizer'),
        (['--super-users', 'alice'], 'User:alice'),
    ):
        r = run(
            'start', '--data-dir', f'{d}/data', '--bind', '127.0.0.1', '--kafka-port', '0', '--http-port', '0', *wrong
        )
        assert r.returncode != 0 and word in r.stderr, r.stderr
