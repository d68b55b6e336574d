"""A broker's HTTP port, asked as curl asks it. secured.py has requests with TLS, from another address, and to an embedded node."""

import json
import re
import urllib.error
import urllib.request

from .waiting import PATIENCE_S, check_settled


def url(where, path):
    """where: a Daemon, or 'host:port'."""
    return f'http://{where if isinstance(where, str) else where.addresses["http"]}{path}'


def ask(where, request, headers=None, body=None, patience_s=PATIENCE_S):
    """request: 'GET /path'. Returns the status, and what the answer's JSON says. A body is sent as JSON unless it is bytes."""
    method, path = request.split(' ', 1)
    data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
    try:
        answer = urllib.request.urlopen(
            urllib.request.Request(url(where, path), data, headers or {}, method=method), timeout=patience_s
        )
    except urllib.error.HTTPError as e:
        answer = e
    with answer:
        return answer.status, json.load(answer)


def metric(where, name, patience_s=PATIENCE_S):
    """name: with all its labels. It is an error if there is no such sample."""
    with urllib.request.urlopen(url(where, '/metrics'), timeout=patience_s) as answer:
        sample = re.search(rf'^{re.escape(name)} (\S+)$', answer.read().decode(), re.MULTILINE)
    check_settled(sample, f'there is no sample {name}')
    return float(sample[1])
