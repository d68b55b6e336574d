"""A node that stops refuses new clients before it ends connections. franz-go gives up if one ends before its first answer."""

import contextlib
import signal
import socket

from lib import PATIENCE_S, Cluster, Failed, raw, until


def refuses(port):
    try:
        socket.create_connection(('127.0.0.1', port)).close()
    except ConnectionError:
        return True
    return False


def is_answered(cluster):
    """A slow machine may miss the moment, so this is tried again."""
    cluster.start_all()
    port = cluster.ports[3][0]
    with contextlib.closing(raw.Connection(f'127.0.0.1:{port}')) as late:
        late.request(raw.API_VERSIONS, 0, b'')
        cluster.processes[3].send_signal(signal.SIGTERM)
        try:
            until(lambda: refuses(port), 'the port stays open')
            return late.request(raw.API_VERSIONS, 0, b'')
        finally:
            if code := cluster.processes[3].wait(PATIENCE_S):
                raise Failed(f'ENDED node 3 after SIGTERM with exit code {code}')
            del cluster.processes[3]


def test_the_last_client_is_answered(folder):
    with contextlib.closing(Cluster(folder, relayed=False)) as cluster:
        until(lambda: is_answered(cluster), 'a client that came just before the stop is never answered')
