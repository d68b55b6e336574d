"""Strangers and other users do not keep a user out, nor get at what is his. All addresses are those of loopback."""

import base64
import contextlib
import ctypes
import hashlib
import hmac
import json
import select
import shutil
import socket
import ssl
import struct

import pytest

from lib import Daemon, raw
from lib.secured import PATIENCE_S, RIGHTS, USERS, ask, basic, connect, metric, until
from lib.security import certificate, log_in

ALICE, BOB = basic('alice'), basic('bob')
HANDSHAKE, AUTHENTICATE = 17, 36


def dial(address, source):
    return raw.Connection(address, PATIENCE_S, source=source)


def token(text):
    return struct.pack('>i', len(text)) + text


def test_strangers_make_room_at_the_limit(d):
    def gets_in():
        with contextlib.suppress(ConnectionError):
            return connect(b, 'bob')

    with Daemon(d, *USERS, '--shards', '2', '--max-connections', '6') as b:
        alice, strangers = connect(b, 'alice'), [connect(b) for _ in range(5)]
        users = [until(gets_in) for _ in strangers]
        assert all(s.socket.recv(1) == b'' for s in strangers) and not gets_in()
        assert all(c.request(raw.API_VERSIONS, 0, b'') for c in [alice, *users]) and b.stop() == 0


def test_addresses_take_turns_at_logins(d):
    """The flood's logins are counted when they are hashed. Those whose connections close are not hashed at all."""

    def events():
        with open(f'{d}/audit') as f:
            return [json.loads(line) for line in f]

    with Daemon(f'{d}/data', *USERS, '--shards', '1', '--audit-log', f'{d}/audit', '--metrics-open') as b:
        flood, user = [connect(b) for _ in range(400)], dial(b.kafka, '127.0.0.2')
        for c in flood:
            c.request(HANDSHAKE, 1, raw.string('PLAIN'))
        for n, c in enumerate(flood):
            c.socket.sendall(raw.frame(AUTHENTICATE, 1, token(b'\0guess%d\0x' % n)))
        assert log_in(user, 'alice') == 0
        for c in flood:
            c.close()
        until(lambda: metric(b, 'chronik_active_connections') == 1)
        assert b.stop() == 0
    assert len(events()) < 300, len(events())


def test_a_login_does_not_outlast_its_password(d):
    def scram(change):
        """Kafka's error code."""
        c, first = connect(b), b'n=carol,r=mine'
        c.request(HANDSHAKE, 1, raw.string('SCRAM-SHA-256'))
        a = c.request(AUTHENTICATE, 0, token(b'n,,' + first))
        said = a[a.index(b'r=mine') :]
        nonce, salt, rounds = (part[2:] for part in said.split(b','))
        key = hmac.digest(
            hashlib.pbkdf2_hmac('sha256', b'old', base64.b64decode(salt), int(rounds)), b'Client Key', 'sha256'
        )
        final = b'c=biws,r=' + nonce
        sign = hmac.digest(hashlib.sha256(key).digest(), b','.join([first, said, final]), 'sha256')
        change()
        return struct.unpack_from(
            '>h',
            c.request(
                AUTHENTICATE, 0, token(final + b',p=' + base64.b64encode(bytes(x ^ y for x, y in zip(key, sign))))
            ),
        )[0]

    def password(text):
        assert ask(b, 'POST /admin/users', ALICE, {'user': 'carol', 'password': text}).status == 201

    with Daemon(d, *USERS) as b:
        for change, code in (
            (lambda: None, 0),
            (lambda: password('new'), 58),
            (lambda: ask(b, 'DELETE /admin/users/carol', ALICE), 58),
        ):
            password('old')
            assert scram(change) == code


def test_a_fetch_session_is_its_users(d):
    def fetch(c, session, epoch, topics=b'\0\0\0\0'):
        """(error, session)"""
        return struct.unpack_from(
            '>hi',
            c.request(
                raw.FETCH, 7, struct.pack('>iiiibii', -1, 0, 0, 1000, 0, session, epoch) + topics + struct.pack('>i', 0)
            ),
            4,
        )

    with Daemon(d, *USERS, '--shards', '1') as b:
        alice, bob = connect(b, 'alice'), connect(b, 'bob')
        assert alice.create_topic('t') == 0
        _, session = fetch(
            alice, 0, 0, struct.pack('>i', 1) + raw.string('t') + struct.pack('>iiqqi', 1, 0, 0, -1, 1000)
        )
        assert session and fetch(bob, session, 1) == (70, 0)
        fetch(bob, session, -1)  # would end it
        assert fetch(connect(b, 'alice'), session, 1) == (0, session)


def test_strangers_do_not_end_requests_over_http(d):
    """A login that fails waits for three seconds, which stands for any request that takes its time."""
    with Daemon(d, *USERS[:3], '3000', '--http-max-connections', '1') as b:
        waits = dial(b.addresses['http'], '127.0.0.1').socket
        waits.sendall(b'GET /metrics HTTP/1.1\r\nX-API-Key: bob:wrong\r\n\r\n')
        assert ask(b, 'GET /health').status == 200
        silent = [dial(b.addresses['http'], '127.0.0.1').socket for _ in range(100)]
        assert silent[0].recv(12) == b'HTTP/1.1 503' and waits.recv(12) == b'HTTP/1.1 401'


def test_one_address_does_not_take_all_logins_over_http(d):
    """Even the right password waits behind its address's guesses, or else guessing would take no time."""
    with Daemon(d, *USERS[:3], '10000') as b:
        assert ask(b, 'GET /metrics', BOB).status == 200
        for n in range(40):
            with dial(b.addresses['http'], '127.0.0.2').socket as s:
                s.sendall(b'GET /metrics HTTP/1.1\r\nX-API-Key: bob:%d\r\n\r\n' % n)
        assert ask(b, 'GET /metrics', BOB).status == 200
        with dial(b.addresses['http'], '127.0.0.2').socket as waits:
            waits.sendall(b'GET /metrics HTTP/1.1\r\nX-API-Key: bob:secret\r\n\r\n')
            assert ask(b, 'GET /metrics', BOB).status == 200 and not select.select([waits], [], [], 0.5)[0]


def test_refusals_hide_no_change(d):
    with Daemon(f'{d}/data', *RIGHTS, '--audit-log', f'{d}/audit') as b:
        alice, bob = connect(b, 'alice'), connect(b, 'bob')
        for n in range(5):
            bob.request(
                raw.METADATA, 1, struct.pack('>i', 3000) + b''.join(raw.string(f'x{n}.{i}') for i in range(3000))
            )
            assert alice.create_topic(f't{n}') == 0
        assert ask(b, 'POST /admin/users', ALICE, {}).status == 400
        assert b.stop() == 0
    with open(f'{d}/audit') as f:
        assert [e['name'] for e in map(json.loads, f) if e['event'] == 'changed'] == [f't{n}' for n in range(5)]


def sealer(key, salt):
    """Makes TLS 1.2's records of AES-128-GCM (RFC 5288)."""
    crypto = ctypes.CDLL('libcrypto.so.3')
    crypto.EVP_CIPHER_CTX_new.restype = crypto.EVP_aes_128_gcm.restype = ctypes.c_void_p
    context, cipher = ctypes.c_void_p(crypto.EVP_CIPHER_CTX_new()), ctypes.c_void_p(crypto.EVP_aes_128_gcm())
    out, tag, n = ctypes.create_string_buffer(256), ctypes.create_string_buffer(16), ctypes.byref(ctypes.c_int())
    crypto.EVP_EncryptInit_ex(context, cipher, None, key, None)

    def seal(number, kind, text):
        sequence, head = struct.pack('>Q', number), bytes([kind, 3, 3])
        crypto.EVP_EncryptInit_ex(context, None, None, None, salt + sequence)
        crypto.EVP_EncryptUpdate(context, None, n, sequence + head + struct.pack('>H', len(text)), 13)
        crypto.EVP_EncryptUpdate(context, out, n, text, len(text))
        crypto.EVP_EncryptFinal_ex(context, tag, n)
        crypto.EVP_CIPHER_CTX_ctrl(context, 0x10, 16, tag)
        return head + struct.pack('>H', len(text) + 24) + sequence + out.raw[: len(text)] + tag.raw

    return seal


def shaken(b, tls, log):
    """A socket after the handshake of TLS 1.2, and what seals the client's records."""
    tls.maximum_version, tls.keylog_filename = ssl.TLSVersion.TLSv1_2, log
    tls.set_ciphers('ECDHE-ECDSA-AES128-GCM-SHA256')
    s, into, out, heard = connect(b).socket, ssl.MemoryBIO(), ssl.MemoryBIO(), b''
    session = tls.wrap_bio(into, out, server_hostname='127.0.0.1')
    while True:
        with contextlib.suppress(ssl.SSLWantReadError):
            session.do_handshake()
            break
        s.sendall(out.read())
        heard += (more := s.recv(65536))
        assert into.write(more)
    with open(log) as f:
        mine, master = map(bytes.fromhex, f.read().split()[-2:])
    a = seed = b'key expansion' + heard[11:43] + mine
    keys = b''.join(hmac.digest(master, (a := hmac.digest(master, a, 'sha256')) + seed, 'sha256') for _ in range(2))
    return s, sealer(keys[:16], keys[32:36])


def test_alerts_that_nobody_reads_do_not_pile_up(d):
    """Each wish for a new handshake is refused with an alert, and the connection goes on."""
    if not shutil.which('openssl') or not ssl.OPENSSL_VERSION.startswith('OpenSSL 3'):
        pytest.skip('OpenSSL 3 is missing')
    options, tls = certificate(d)
    hello = b'\3\3' + bytes(32) + b'\0\0\2\xc0\x2b\1\0'
    hello = b'\1\0\0' + bytes([len(hello)]) + hello
    for provider in 'openssl', 'mbedtls':
        with Daemon(f'{d}/{provider}', *options, '--tls-provider', provider) as b:
            s, seal = shaken(b, tls, f'{d}/{provider}.keys')
            s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            s.sendall(seal(1, 22, hello) + seal(2, 23, raw.frame(raw.API_VERSIONS, 0, b'')))
            until(lambda: metric(b, 'chronik_requests_total{api="ApiVersions"') == 1)  # so the records are good
            try:
                for first in range(3, 1000000, 1000):
                    s.sendall(b''.join(seal(n, 22, hello) for n in range(first, first + 1000)))
            except ConnectionError:
                assert connect(b, tls=tls).request(raw.API_VERSIONS, 0, b'') and b.stop() == 0
            else:
                raise AssertionError(f'{provider} has kept a million alerts')
