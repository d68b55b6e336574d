"""Connections that are closed for a request that is not offered: the log names the first, and at most one a minute."""

import time

from lib import Daemon, raw


def closed_for(address, key, version):
    """The address of the client whose connection was closed."""
    c = raw.Connection(address)
    client = c.socket.getsockname()
    try:
        c.request(key, version, b'')
    except ConnectionError:
        return client
    finally:
        c.close()
    raise AssertionError(f'API {key}, version {version} was answered')


def test_a_refused_request_is_named_once(d):
    with Daemon(f'{d}/data') as b:
        host, port = closed_for(b.kafka, 4, 0)
        for _ in range(20):
            closed_for(b.kafka, 1, 99)
        deadline = time.monotonic() + 20
        while 'a connection is closed' not in b.logged():
            assert time.monotonic() < deadline, b.logged()
            time.sleep(0.01)
        assert b.stop() == 0
        lines = [line for line in b.logged().splitlines() if 'a connection is closed' in line]
        assert len(lines) == 1, lines
        for word in ('LeaderAndIsr', f'{host} port {port}', 'not offered'):
            assert word in lines[0], (word, lines[0])
