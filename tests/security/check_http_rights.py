#!/usr/bin/env python3
"""The HTTP port has the users, the ACLs and the certificate of Kafka's clients."""

import json
import os
import shutil
import socket
import subprocess
import sys
import time
from pathlib import Path

import pytest

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), '..'))
from lib import CHRONIKD, Daemon, main, raw, run
from lib.secured import PATIENCE_S, RIGHTS, USERS, ask, basic, connect, until
from lib.security import allow, certificate

OVER_HTTP = '--embedded' not in sys.argv  # else through chronik_request, which has no headers and no address
if not OVER_HTTP:
    from lib.embedded import Embedded as Daemon

KEY, WITH_KEY = {'X-API-Key': 'the:key'}, ['--admin-api-key', 'the:key']
ALICE, BOB = basic('alice'), basic('bob')
GUARDED = [
    'GET /metrics',
    'GET /openapi.json',
    'GET /admin/status',
    'GET /admin/topics',
    'GET /_search',
    'GET /_page/topics',
    'GET /_page/node',
]


def dial(b):
    return raw.Connection(b.addresses['http'], PATIENCE_S).socket


def test_the_first_user_closes_the_port(d):
    with Daemon(f'{d}/data', '--http-open', *USERS[2:]) as b:
        with open(f'{d}/data/admin.key') as f:
            key = {'X-API-Key': f.read().strip()}
        for request in GUARDED:
            assert ask(b, request, basic('of-a-proxy')).status == 200, request
        assert ask(b, 'POST /admin/users', key, {'user': 'zoë', 'password': 'a:€'}).status == 201
        right = basic('zoë', 'a:€')
        for request in GUARDED:
            for headers in (
                right,
                key,
                {**key, **basic('of-a-proxy')},
                {'X-API-Key': 'zoë:a:€'.encode(), **basic('of-a-proxy')},
            ):
                assert ask(b, request, headers).status == 200, (request, headers)
            answer = ask(b, request)
            assert answer.status == 401 and answer.headers['WWW-Authenticate'].startswith('Basic '), request
            assert ask(b, request, {**right, 'Origin': 'http://elsewhere.example'}).status == 403
        assert 'WWW-Authenticate' not in ask(b, 'GET /_search', {'X-API-Key': ''}).headers
        for request in 'GET /health', 'GET /ready', 'GET /_page/app.js':
            assert ask(b, request).status == 200
        for wrong in (
            basic('zoë', 'a'),
            basic('zoë', ''),
            basic('zoe', 'a:€'),
            basic('', ''),
            basic('z' * 2000),
            {'Authorization': 'Basic ===='},
        ):
            assert ask(b, 'GET /metrics', wrong)[:2] == (401, {'error': 'the name or the password is wrong'}), wrong
        assert ask(b, 'POST /admin/nodes?rebalance', right).status == 403
        # A remembered login ends with its password, and with its user.
        for user in 'other', 'zoë':
            assert ask(b, 'POST /admin/users', key, {'user': user, 'password': 'secret'}).status == 201
        assert [ask(b, 'GET /metrics', h).status for h in (right, basic('zoë'))] == [401, 200]
        assert ask(b, 'DELETE /admin/users/zo%C3%AB', key).status == 200
        assert ask(b, 'GET /metrics', basic('zoë')).status == 401
        assert b.stop() == 0
    with Daemon(f'{d}/data', '--metrics-open') as b:
        assert [ask(b, request).status for request in GUARDED] == [200] + [401] * 6
    with Daemon(f'{d}/without-users', *RIGHTS[len(USERS) :]) as b:
        assert [ask(b, request).status for request in GUARDED] == [401] * 7


def test_a_user_sees_only_what_acls_allow(d):
    with Daemon(f'{d}/data', *RIGHTS, *WITH_KEY, '--offsets-topic-num-partitions', '1') as b:
        c = connect(b, 'alice')

        def commit(group, topic):
            try:
                return not c.commit(group, topic, 0)
            except OSError:  # the coordinator is still loading
                return False

        for topic, value in ('hidden', b'{"hidden":1}'), ('listed', b'{"hidden":2}'), ('mine', b'{"mine":3}'):
            assert c.create_topic(topic) == 0 and c.produce(topic, raw.batch([value]))[0] == 0
            for group in 'hidden', 'mine':
                until(lambda: commit(group, topic))
        allow(c, 'bob', 'READ', 'topic', 'mine', host='127.0.0.1' if OVER_HTTP else '*')
        allow(c, 'bob', 'READ', 'topic', 'hidden', host='127.0.0.9')
        allow(c, 'bob', 'DESCRIBE', 'topic', 'listed')
        allow(c, 'bob', 'DESCRIBE', 'group', 'mine')
        for path in (
            '_search',
            '*e*/_search',
            '*/_mapping',
            '_cat/indices',
            '_msearch',
            '_page/topics',
            '_page/groups',
            '_page/groups/mine',
            'admin/topics',
            'admin/groups',
            'admin/groups/mine',
        ):
            for headers in BOB, ALICE, KEY:
                status, body, _ = ask(b, f'GET /{path}', headers, '{}\n{}\n' * 2 if path == '_msearch' else None)
                assert status == 200 and 'mine' in str(body) and ('hidden' in str(body)) == (headers != BOB), (
                    path,
                    headers,
                    body,
                )
        assert ask(b, 'GET /_count', BOB).body['count'] == 1
        node = ask(b, 'GET /_page/node', BOB).body
        assert (node['disk'], node['damaged'], node['nodes']) == (None, None, []) and node['port'], node
        assert all(ask(b, 'GET /_page/node', headers).body['disk']['total'] for headers in (ALICE, KEY))
        for name in 'hidden', 'listed', 'missing':
            for path in (
                '%s/_search',
                'mine,%s/_count',
                '%s/_doc/0-0',
                '%s/_doc/0-0/value',
                '_page/groups/%s',
                'admin/groups/%s',
            ):
                assert ask(b, f'GET /{path % name}', BOB).status == 403, path % name
        ranges = {'_chronik': {'only': [{'topic': t, 'partition': 0} for t in ('hidden', 'listed', 'mine')]}}
        assert [len(ask(b, 'POST /_search', h, ranges).body['hits']['hits']) for h in (ALICE, BOB)] == [3, 1]
        assert ask(b, 'GET /admin/topics/mine', BOB).body['config'] == {}
        allow(c, 'bob', 'DESCRIBE_CONFIGS', 'topic', 'mine')
        assert 'retention.ms' in ask(b, 'GET /admin/topics/mine', BOB).body['config']
        assert b.stop() == 0


def test_every_route_needs_its_right(d):
    with Daemon(f'{d}/data', *RIGHTS, '--audit-log', f'{d}/audit') as b:
        for path, methods in ask(b, 'GET /openapi.json', BOB).body['paths'].items():
            if not path.startswith('/admin/'):  # tests/http has these
                continue
            for method, route in methods.items():
                body = (
                    route['requestBody']['content']['application/json']['schema']['example']
                    if 'requestBody' in route
                    else None
                )
                is_list = method == 'get' and path in ('/admin/topics', '/admin/deleted-topics', '/admin/groups')
                assert ask(b, f'{method.upper()} {path}', BOB, body).status == (200 if is_list else 403), (method, path)
        c = connect(b, 'alice')
        for right, request, body in (
            ('CREATE topic t', 'POST /admin/topics', {'topic': 't'}),
            ('DESCRIBE topic t', 'GET /admin/topics/t', None),
            ('ALTER topic t', 'PATCH /admin/topics/t', {'partitions': 2}),
            ('ALTER_CONFIGS topic t', 'PATCH /admin/topics/t', {'partitions': 3, 'config': {'retention.ms': '1'}}),
            ('DELETE topic t', 'DELETE /admin/topics/t', None),
            ('CREATE cluster', 'POST /admin/topics', {'topic': 'u'}),
            ('DESCRIBE cluster', 'GET /metrics', None),
            ('DESCRIBE_CONFIGS cluster', 'GET /admin/options', None),
            ('ALTER_CONFIGS cluster', 'POST /admin/options?log.retention.ms=5', None),
            ('ALTER cluster', 'POST /admin/users', {'user': 'carol', 'password': 'secret'}),
        ):
            status, why, _ = ask(b, request, BOB, body)
            assert status == 403 and f'User:bob needs the permission {right.split()[0]} on' in why['error'], (
                right,
                why,
            )
            allow(c, 'bob', *right.split())
            assert ask(b, request, BOB, body).status in (200, 201), right
        if OVER_HTTP:
            assert ask(b, 'GET /metrics', basic('bob', 'Secret')).status == 401
        assert b.stop() == 0
    with open(f'{d}/audit') as f:
        lines = [json.loads(line) for line in f]
    told = {(e['event'], e['principal'], e['name']) for e in lines if e.get('client') == 'HTTP'}
    if OVER_HTTP:
        assert {('login', 'User:bob', 'bob'), ('login refused', 'User:ANONYMOUS', 'bob')} <= told, told
    assert {('refused', 'User:bob', 't'), ('changed', 'User:bob', '/admin/topics/t')} <= told, told
    assert ('changed', 'User:bob', '/admin/nodes') not in told and 'ecret' not in str(lines)


def test_erasing_needs_alter_on_the_cluster(d):
    with Daemon(f'{d}/data', *RIGHTS, '--audit-log', f'{d}/audit') as b:
        c = connect(b, 'alice')
        for right in 'DESCRIBE', 'ALTER_CONFIGS':
            allow(c, 'bob', right, 'cluster')
        for method in 'POST', 'GET':
            status, why, _ = ask(b, f'{method} /admin/erase', BOB)
            assert status == 403 and 'User:bob needs the permission ALTER on' in why['error'], (method, why)
        assert ask(b, 'GET /admin/erase', ALICE).body['state'] == 'idle'
        allow(c, 'bob', 'ALTER', 'cluster')
        assert ask(b, 'POST /admin/erase', BOB).status == 202
        until(lambda: ask(b, 'GET /admin/erase', BOB).body['state'] == 'done')
        assert b.stop() == 0
    with open(f'{d}/audit') as f:
        lines = [e for e in map(json.loads, f) if e.get('principal') == 'User:bob']
    assert [(e['action'], e['name']) for e in lines if e['event'] == 'changed'] == [('POST', '/admin/erase')], lines
    assert any(e['event'] == 'refused' for e in lines), lines


def test_logins_under_way_are_limited(d):
    """Their clients go, and the broker stops, while they wait."""

    def guess():
        for n in range(40):
            with dial(b) as s:
                s.sendall(b'GET /metrics HTTP/1.1\r\nX-API-Key: bob:%d\r\n\r\n' % n)

    with Daemon(f'{d}/data', *USERS[:3], '300', *WITH_KEY) as b:
        began = time.monotonic()
        guess()
        assert ask(b, 'GET /metrics', BOB).status == 200 and time.monotonic() - began >= 0.3
        guess()
        assert ask(b, 'GET /metrics', KEY).status == ask(b, 'GET /health').status == 200
        assert b.stop() == 0


def test_tls(d):
    if not shutil.which('openssl'):
        pytest.skip('openssl is missing')
    options, tls = certificate(d)
    value = os.urandom(150000).hex().encode()
    batch = raw.batch([value])
    for provider in 'auto', 'mbedtls':
        with Daemon(f'{d}/{provider}', *USERS, *options, '--tls-provider', provider) as b:
            c = connect(b, 'alice', tls)
            assert c.create_topic('t') == 0 and all(c.produce('t', batch)[0] == 0 for _ in range(20))
            assert [ask(b, 'GET /metrics', h, tls=t).status for h in (BOB, None) for t in (tls, None)] == [
                200,
                200,
                401,
                401,
            ]
            assert ask(b, 'POST /_count', BOB, ' ' * 500000 + '{}', tls).body['count'] == 20
            with socket.socket() as plain:  # takes little at a time, so the answer's end waits in the broker
                plain.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
                plain.settimeout(PATIENCE_S)
                plain.connect(('127.0.0.1', int(b.addresses['http'].split(':')[1])))
                with tls.wrap_socket(plain, server_hostname='127.0.0.1') as s:
                    s.sendall(b'GET /_search?size=20 HTTP/1.1\r\nX-API-Key: bob:secret\r\n\r\n')
                    hits = json.loads(s.makefile('rb').read().split(b'\r\n\r\n', 1)[1])['hits']['hits']
            assert [hit['_source']['value'].encode() for hit in hits] == [value] * 20
            with dial(b) as broken, dial(b) as half:
                half.sendall(b'\x16\x03\x01')
                broken.sendall(b'\x16\x03\x01\0\4\7\0\0\0')
                until(lambda: 'the TLS handshake with 127.0.0.1 has failed' in b.logged())
                assert b.stop() == 0
    with Daemon(f'{d}/plain') as b, dial(b) as s:
        s.sendall(b'\x16\x03\x01')
        assert s.recv(12) == b'HTTP/1.1 400'
        until(lambda: 'no listener has TLS' in b.logged())


ELSEWHERE = '192.0.2.1'  # only in a network namespace of the test's own
PAGE = {'X-Chronik-Page': '/'}


def forms_of_the_key(b):
    cookie = ask(b, 'POST /_page/login', {**PAGE, **KEY}).headers['Set-Cookie'].split(';')[0]
    pair = basic('nobody', 'the:key')['Authorization'].split()[1]
    values = 'Bearer the:key', f'Basic {pair}', 'ApiKey the:key', f'ApiKey {pair}'
    return [KEY, {**PAGE, 'Cookie': cookie}, *({'Authorization': value} for value in values)]


def from_another_address(d):
    options, tls = certificate(d)
    for users, passwords in (USERS, [BOB]), ([], []):
        with Daemon(f'{d}/data', *users, *options, *WITH_KEY) as b:
            requests = [('GET /admin/topics', headers) for headers in (*forms_of_the_key(b), *passwords)]
            requests += [('POST /_page/login', {**PAGE, **KEY}), ('GET /registry/subjects', KEY)]
            for request in requests:
                refused = ask(b, *request, source=ELSEWHERE)
                assert refused.status == 401 and 'https://' in str(refused.body), (request, refused)
                assert ask(b, *request, tls=tls, source=ELSEWHERE).status == ask(b, *request).status == 200, request

            right, wrong = (ask(b, 'GET /_search', h, source=ELSEWHERE)[:2] for h in (KEY, {'X-API-Key': 'wrong'}))
            assert right == wrong

    for lenient in [*options, '--http-plaintext-auth=true'], []:
        with Daemon(f'{d}/data', *USERS, *WITH_KEY, *lenient) as b:
            for headers in *forms_of_the_key(b), BOB:
                assert ask(b, 'GET /admin/topics', headers, source=ELSEWHERE).status == 200, (lenient, headers)

    # A command on the node's machine uses no TLS, whichever address the node has. The node is alone, since a set-up's peers are on loopback.
    alone = [CHRONIKD, 'start', '--data-dir', f'{d}/alone', f'--bind={ELSEWHERE}', '--http-port=0']
    with Daemon(f'{d}/alone', *USERS, *options, command=alone) as b:
        port = b.addresses['http'].split(':')[1]
        result = run('cluster', 'status', '-d', f'{d}/alone', f'--bind={ELSEWHERE}', f'--http-port={port}', *options)
        assert result.returncode == 0, result

        key = {'X-API-Key': Path(d, 'alone/admin.key').read_text().strip()}
        for request in 'GET /admin/topics', 'GET /_topics/t/records':
            assert ask(b, request, key, source='192.0.2.2').status == 401


def test_other_machines_log_in_over_tls(d):
    """In a network namespace, whose loopback device has more addresses."""
    inside = [
        'unshare',
        '-n',
        'sh',
        '-c',
        f'ip link set lo up && ip address add {ELSEWHERE}/24 dev lo && exec "$@"',
        '-',
    ]
    if (
        not shutil.which('unshare')
        or subprocess.run([*inside, 'openssl', 'version'], capture_output=True, check=False).returncode
    ):
        pytest.skip('a network namespace is not allowed, or ip or openssl is missing')
    assert subprocess.run([*inside, sys.executable, __file__, '--inside', d], check=False).returncode == 0


if __name__ == '__main__':
    sys.exit(from_another_address(sys.argv[2]) if '--inside' in sys.argv else main(globals()))
