"""Talks to a worker of Kafka Connect."""

import json
import socket
import urllib.request


def free_port():
    with socket.socket() as s:
        s.bind(('127.0.0.1', 0))
        return s.getsockname()[1]


class Connect:
    """The worker's REST interface."""

    def __init__(self, port):
        self.url = f'http://127.0.0.1:{port}/connectors'

    def ask(self, path='', method='GET', body=None):
        """None where the worker is not there, or not ready."""
        request = urllib.request.Request(
            self.url + path,
            json.dumps(body).encode() if body else None,
            {'Content-Type': 'application/json'},
            method=method,
        )
        try:
            with urllib.request.urlopen(request, timeout=30) as answer:
                return json.loads(answer.read() or 'null')
        except OSError:
            return None

    def offset(self, name, key):
        """How far the connector has come, as committed."""
        return max((o['offset'][key] for o in (self.ask(f'/{name}/offsets') or {}).get('offsets', [])), default=-1)
