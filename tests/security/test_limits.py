"""Limits on connections, logins that expire, and 10,000 handshakes that nobody finishes. All addresses are those of loopback."""

import collections
import contextlib
import os
import shutil
import socket
import ssl
import time

import pytest

from lib import BUILD, Daemon, raw, run
from lib.secured import PATIENCE_S, USERS, ask, basic, connect, cpu_s, metric, until
from lib.security import certificate, log_in

ALICE = basic('alice')


def dial(b, source='127.0.0.1'):
    return socket.create_connection(('127.0.0.1', int(b.kafka.split(':')[1])), PATIENCE_S, (source, 0))


def served(b, source):
    """The socket, or None."""
    with contextlib.suppress(ConnectionError):
        s = dial(b, source)
        s.sendall(raw.frame(raw.API_VERSIONS, 0, b''))
        if s.recv(1):
            return s


def logged_in(b, user):
    with contextlib.suppress(ConnectionError):
        return connect(b, user)


def test_a_ban_by_name_stops_the_start(d):
    r = run(
        '--data-dir',
        d,
        '--bind-addr',
        '127.0.0.1',
        '--kafka-port',
        '0',
        '--http-port',
        '0',
        '--max-connections-per-ip-overrides',
        '127.0.0.3:1, localhost:0',
    )
    assert r.returncode > 0 and "'localhost:0' is not an IP address" in r.stderr, r.stderr


def test_addresses(d):
    with Daemon(
        d,
        *USERS,
        '--shards',
        '2',
        '--max-connections-per-ip',
        '2',
        '--max-connections-per-ip-overrides',
        'some.host:9, [::ffff:127.0.0.2]:3,127.0.0.3:0',
    ) as b:
        held = [[served(b, f'127.0.0.{n}') for _ in range(4)] for n in (1, 2, 3, 4)]
        assert [sum(map(bool, row)) for row in held] == [2, 3, 0, 2]
        held[0][0].close()
        held.append(until(lambda: served(b, '127.0.0.1')))
        assert not served(b, '127.0.0.1')
        assert (
            ask(
                b, 'POST /admin/options?max.connections.per.ip=3&max.connections.per.ip.overrides=127.0.0.3:1', ALICE
            ).status
            == 200
        )
        for source in '127.0.0.1', '127.0.0.3':
            held.append(until(lambda: served(b, source)))
            assert not served(b, source)
        for wrong in 'some.host:1', '127.0.0.1', '127.0.0.1:-1', 'cafe:1':
            assert (
                'is not an IP address with a count'
                in ask(b, f'POST /admin/options?max.connections.per.ip.overrides={wrong}', ALICE).body['error']
            )
        assert b.stop() == 0
        assert (
            '127.0.0.1 has reached the limit of connections that max.connections.per.ip sets' in b.logged()
            and "'some.host:9' is not" in b.logged()
        )


def test_users(d):
    with Daemon(
        d, *USERS, '--shards', '2', '--max-connections-per-principal', '2', '--connections-max-reauth-ms', '1h'
    ) as b:
        held = [logged_in(b, user) for user in ('bob', 'bob', 'bob', 'alice')]
        assert list(map(bool, held)) == [True, True, False, True]
        assert log_in(held[0], 'bob') == 0  # a renewal does not count twice
        held[0].close()
        held.append(until(lambda: logged_in(b, 'bob')))
        assert not logged_in(b, 'bob')
        assert b.stop() == 0
        assert 'User:bob has reached the limit of connections that max.connections.per.principal sets' in b.logged()


def test_new_connections_wait_for_their_second(d):
    with Daemon(d, '--max-connection-creation-rate', '3') as b:
        began = time.monotonic()
        assert all(served(b, '127.0.0.1') for _ in range(7))
        assert time.monotonic() - began > 1  # it is two seconds, and a slow machine only makes it longer
        assert b.stop() == 0


def test_a_deleted_user_loses_its_connections(d):
    def is_closed(c):
        with contextlib.suppress(ConnectionError):
            return not c.request(raw.API_VERSIONS, 0, b'')
        return True

    with Daemon(d, *USERS, '--connections-max-reauth-ms', '100') as b:
        assert ask(b, 'POST /admin/users', ALICE, {'user': 'carol', 'password': 'secret'}).status == 201
        renews, goes_on = connect(b, 'carol'), connect(b, 'carol')
        assert log_in(renews, 'carol') == 0 and ask(b, 'DELETE /admin/users/carol', ALICE).status == 200
        assert log_in(renews, 'carol') == 58 and is_closed(renews)
        until(lambda: is_closed(goes_on))


def test_half_open_handshakes(d):
    """Strangers send nothing, a piece of a ClientHello, or all of it. Each holds on until the broker has dropped it for newer ones."""
    if not shutil.which('openssl'):
        pytest.skip('openssl is missing')
    options, tls = certificate(d)
    out = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        tls.wrap_bio(ssl.MemoryBIO(), out, server_hostname='127.0.0.1').do_handshake()
    hello = out.read()

    def megabytes():
        return metric(b, 'process_resident_memory_bytes', ALICE) / 1e6

    def rests():
        before = cpu_s(b)
        time.sleep(0.5)
        return cpu_s(b) - before < 0.0025

    with Daemon(f'{d}/data', *USERS, *options) as b:
        old, held = connect(b, 'alice', tls), collections.deque()
        before = megabytes()
        for n in range(10000):
            held.append(dial(b))
            held[-1].sendall((b'', hello[:50], hello)[n % 3])
            if len(held) < 600:
                continue
            with held.popleft() as s, contextlib.suppress(ConnectionError):
                while s.recv(65536):
                    pass
        until(rests)
        connect(b, 'bob', tls).close()
        most = megabytes()
        for s in held:
            s.close()
        until(lambda: metric(b, 'chronik_active_connections', ALICE) == 1)
        if os.path.basename(BUILD) == 'release':
            until(lambda: megabytes() < before + 16)  # other builds keep freed memory
        until(rests)
        print(
            f'resident: {before:.1f} MB before, {most:.1f} meanwhile, {megabytes():.1f} afterwards; {cpu_s(b):.1f} s of CPU'
        )
        assert old.request(raw.API_VERSIONS, 0, b'') and len(os.listdir(f'/proc/{b.process.pid}/fd')) < 100
        assert b.stop() == 0
