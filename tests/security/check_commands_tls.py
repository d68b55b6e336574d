"""The commands of chronikd and chronik-ctl that ask the HTTP port do so over TLS. A relay on loopback stands for the network, and sees what passes."""

import contextlib
import os
import select
import shutil
import socket
import ssl
import subprocess
import threading

import pytest

from lib import BUILD, Daemon, clean_env, raw
from lib.ctl import ctl
from lib.secured import PATIENCE_S, RIGHTS, connect
from lib.security import certificate

KEY = ['--admin-api-key', 'the-key']
ENV = {
    'chronikd': clean_env(),
    'chronik-ctl': clean_env(ASAN_OPTIONS='detect_leaks=0'),
}  # which leaves its memory to its end


@contextlib.contextmanager
def relay(b, host, listener_name='http'):
    """Its port, and what clients have sent."""
    seen = bytearray()

    def serve():
        with contextlib.suppress(OSError):
            while True:
                with (  # noqa: SIM117
                    listener.accept()[0] as one,
                    socket.create_connection(('127.0.0.1', int(b.addresses[listener_name].split(':')[1]))) as other,
                ):
                    with contextlib.suppress(ConnectionError):
                        while data := (s := select.select([one, other], [], [])[0][0]).recv(65536):
                            if s is one:
                                seen.extend(data)
                            (other if s is one else one).sendall(data)

    with socket.create_server((host, 0)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        yield str(listener.getsockname()[1]), seen


def status(b, program, host, *options):
    """What it says, and what it has sent. To 127.0.0.2 a connection comes from another address, as if to another machine."""
    with relay(b, host) as (port, seen), socket.socket() as closed:
        closed.bind((host, 0))
        where = ['--bind', host] if program == 'chronikd' else ['-b', f'{host}:{closed.getsockname()[1]}']
        r = subprocess.run(
            [f'{BUILD}/bin/{program}', 'cluster', 'status', *where, '--http-port', port, *options],
            capture_output=True,
            text=True,
            env=ENV[program],
            cwd='/',
            timeout=PATIENCE_S,
            check=False,
        )
    return 'ok' if r.returncode == 0 else r.stderr, bytes(seen)


def secret(b, *words):
    said, sent = status(b, *words)
    assert b'HTTP' not in sent and b'the-key' not in sent, sent
    return said


def certificates(d):
    os.mkdir(f'{d}/other')
    return certificate(d)[0], f'{d}/cert.pem', certificate(f'{d}/other')[0], f'{d}/other/cert.pem'


def test_chronikd(d):
    if not shutil.which('openssl'):
        pytest.skip('openssl is missing')
    own, ca, other, other_ca = certificates(d)
    with Daemon(f'{d}/data', *own, *KEY) as b:
        assert secret(b, 'chronikd', '127.0.0.1', '--tls-ca-cert', ca, *KEY) == 'ok'
        assert 'not trusted' in secret(b, 'chronikd', '127.0.0.1', '--tls-ca-cert', other_ca, *KEY)
        said = secret(b, 'chronikd', '127.0.0.2', '--tls-ca-cert', ca, *KEY)
        assert 'not for this host; connect to a host that it names: 127.0.0.1' in said
        assert secret(b, 'chronikd', '127.0.0.2', *own, *KEY) == 'ok'
        assert secret(b, 'chronikd', '127.0.0.2', '--tls-cert', ca, *KEY) == 'ok'  # as the chart's shrink Job asks
        assert 'not trusted' in secret(b, 'chronikd', '127.0.0.2', *other, *KEY)
        assert 'ssl.truststore.location' in secret(b, 'chronikd', '127.0.0.1', '--tls-ca-cert', f'{d}/none', *KEY)
    with Daemon(f'{d}/data', *own, '--tls-ca-cert', ca, '--tls-require-client-cert', *KEY) as b:
        assert secret(b, 'chronikd', '127.0.0.2', *own, *KEY) == 'ok'
        assert secret(b, 'chronikd', '127.0.0.1', '--tls-ca-cert', ca, *KEY) != 'ok'
        assert status(b, 'chronikd', '127.0.0.1', *other, *KEY)[0] == 'ok'  # on the node, whatever the certificates are
    with Daemon(f'{d}/data', *KEY) as b:
        assert 'the TLS handshake failed' in secret(b, 'chronikd', '127.0.0.1', '--tls-ca-cert', ca, *KEY)
        assert status(b, 'chronikd', '127.0.0.2', *own, '--kafka-protocol', 'PLAINTEXT', *KEY)[0] == 'ok'


def test_ctl(d):
    if not shutil.which('openssl') or not os.path.exists(f'{BUILD}/bin/chronik-ctl'):
        pytest.skip('openssl or chronik-ctl is missing')
    own, ca, _, other_ca = certificates(d)
    trust, alice, bob = (
        ['-X', f'ssl.ca.location={ca}'],
        *(['-X', f'sasl.username={u}', '-X', 'sasl.password=secret'] for u in ('alice', 'bob')),
    )
    with Daemon(f'{d}/data', *own, *KEY, *RIGHTS) as b:
        assert (
            secret(b, 'chronik-ctl', '127.0.0.1', *trust, *KEY)
            == secret(b, 'chronik-ctl', '127.0.0.1', *trust, *alice)
            == 'ok'
        )
        assert 'User:bob needs the permission DESCRIBE' in secret(b, 'chronik-ctl', '127.0.0.1', *trust, *bob)
        assert 'not trusted' in secret(b, 'chronik-ctl', '127.0.0.1', '-X', f'ssl.ca.location={other_ca}', *alice)
        hosts = 'not for this host; connect to a host that it names: 127.0.0.1'
        assert hosts in secret(b, 'chronik-ctl', '127.0.0.2', *trust, *alice)
        with relay(b, '127.0.0.2', 'kafka') as (port, _):
            ctl(
                f'127.0.0.2:{port}',
                'topic',
                'list',
                *trust,
                *alice,
                code=1,
                words=[hosts],
                ASAN_OPTIONS='detect_leaks=0',
            )
        assert secret(b, 'chronik-ctl', '127.0.0.1', '--tls-ca-cert', ca, *alice, *KEY) == 'ok'
        assert 'the password is not sent' in secret(b, 'chronik-ctl', '127.0.0.2', *alice)
        assert status(b, 'chronik-ctl', '127.0.0.1', *alice)[0] == 'ok'
        c, value = (
            connect(b, 'alice', ssl.create_default_context(cafile=ca)),
            b'hello ' + b'x' * 100000,
        )  # several records of TLS
        assert c.create_topic('t') == 0 and c.produce('t', raw.batch([value]))[0] == 0
        for program, how in (
            ('chronik-ctl', ['-b', b.kafka, *trust, *alice]),
            ('chronikd', ['--bind', '127.0.0.1', '--tls-ca-cert', ca, *KEY]),
        ):
            assert value in subprocess.check_output(
                [
                    f'{BUILD}/bin/{program}',
                    'search',
                    'hello',
                    '--json',
                    '--http-port',
                    b.addresses['http'].split(':')[1],
                    *how,
                ],
                env=ENV[program],
                cwd='/',
                timeout=PATIENCE_S,
            ), program
