"""What the tests and benchmarks of a secured chronikd share: users, and requests over HTTP. lib/security.py has logins and ACLs."""

import base64
import collections
import ctypes
import functools
import http.client
import json
import time

import lib

from . import PATIENCE_S, security

USERS = ['--sasl-users', 'alice:secret,bob:secret', '--connection-failed-authentication-delay-ms', '1']
RIGHTS = [*USERS, '--super-users', 'User:alice', '--authorizer-class-name', security.AUTHORIZER]
Answer = collections.namedtuple('Answer', 'status body headers')
until = functools.partial(lib.until, transient=())


def connect(broker, user=None, tls=None):
    return security.connect(broker.kafka, user, tls)


def basic(user, password='secret'):
    return {'Authorization': 'Basic ' + base64.b64encode(f'{user}:{password}'.encode()).decode()}


def ask(broker, request, headers=None, body=None, tls=None, source=None, patience_s=PATIENCE_S, loads=json.loads):
    """request: 'GET /path'. JSON is encoded and decoded."""
    if hasattr(broker, 'ask'):  # embedded.py
        return Answer(*broker.ask(*request.split(), headers, body), {})
    how = {'timeout': patience_s, 'source_address': source and (source, 0)}
    c = (
        http.client.HTTPSConnection(broker.addresses['http'], context=tls, **how)
        if tls
        else http.client.HTTPConnection(broker.addresses['http'], **how)
    )
    try:
        c.request(*request.split(), json.dumps(body) if isinstance(body, dict) else body, headers or {})
        r = c.getresponse()
        data = r.read()
        return Answer(r.status, loads(data) if r.headers['Content-Type'] == 'application/json' else data, r.headers)
    finally:
        c.close()


def change_acl(broker, change, user, operation, name, resource='topic', **more):
    """As alice. change: 'add' or 'remove'."""
    acl = {'principal': f'User:{user}', 'operation': operation, 'resource': resource, 'name': name, **more}
    assert ask(broker, 'PATCH /admin/acls', basic('alice'), {change: [acl]})[:2] == (200, {})


def metric(broker, name, headers=None):
    lines = ask(broker, 'GET /metrics', headers).body.decode().splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith(name))


def cpu_s(broker):
    """Of all its threads."""
    clock = ctypes.c_int()
    assert ctypes.CDLL(None).clock_getcpuclockid(broker.process.pid, ctypes.byref(clock)) == 0
    return time.clock_gettime(clock.value)
