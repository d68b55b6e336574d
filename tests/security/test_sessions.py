"""The cookie of the console's login, by requests made by hand: who may use it, and what ends it. admin/test_page_login.py has the page."""

import base64
import contextlib
import hmac
import http.cookies
import json
import pathlib
import signal
import struct
import time
import types

from lib import NODES, Daemon, security
from lib.properties import Configured
from lib.secured import RIGHTS, USERS, ask, basic, until
from lib.tokens import Provider, jwk

PAGE, ALICE, WITH_KEY = {'X-Chronik-Page': '/', 'X-API-Key': ''}, basic('alice'), ['--admin-api-key', 'the:key']
LOGOUTS_OF_OWNER_MAX = 500


def try_login(node, shown, headers=(), **how):
    return ask(node, 'POST /_page/login', {**PAGE, 'X-API-Key': shown, **dict(headers)}, **how)


def cookie_of(answer):
    return next(iter(http.cookies.SimpleCookie(answer.headers['Set-Cookie']).values()))


def log_in(node, shown):
    """Returns the headers that the page sends from then on."""
    answer = try_login(node, shown)
    assert answer.status == 200, answer
    return {**PAGE, 'Cookie': answer.headers['Set-Cookie'].split(';')[0]}


def log_out(node, session):
    return ask(node, 'POST /_page/logout', session)


def who(node, session):
    """The user, 'key', or the status of the refusal."""
    answer = ask(node, 'GET /_page/node', session)
    return answer.body['user'] or answer.body['login'] if answer.status == 200 else answer.status


def content(session):
    return base64.urlsafe_b64decode(session['Cookie'].split('=')[1] + '==')


def with_content(session, data):
    return {
        **session,
        'Cookie': session['Cookie'].split('=')[0] + '=' + base64.urlsafe_b64encode(data).decode().rstrip('='),
    }


def test_the_cookie_and_its_attributes(d):
    options, tls = security.certificate(d)
    with Daemon(f'{d}/data', *USERS, *WITH_KEY, *options, '--shards', '3', '--audit-log', f'{d}/audit') as b:
        answer = try_login(b, 'bob:secret')
        cookie = cookie_of(answer)
        assert cookie.key == 'chronik-' + ask(b, 'GET /health').headers['Chronik-Cluster-Id']
        assert (cookie['httponly'], cookie['samesite'], cookie['secure'], cookie['path']) == (True, 'Strict', '', '/')
        assert (
            12 * 3600 - 120 < int(cookie['max-age']) <= 12 * 3600
            and abs(answer.body['expires'] / 1000 - time.time() - 12 * 3600) < 120
        )
        assert cookie_of(try_login(b, 'bob:secret', tls=tls))['secure']
        assert cookie_of(try_login(b, 'bob:secret', {'Origin': f'https://{b.addresses["http"]}'}))['secure']
        assert cookie_of(try_login(b, 'bob:secret', {'X-Forwarded-Proto': 'https'}))['secure']
        for sent, path in (
            ('/deep/kafka/', '/deep/kafka/'),
            ('/a;Domain=example.com', '/'),
            ('1', '/'),
            ('/' + 'x' * 256, '/'),
        ):
            cookie = cookie_of(try_login(b, 'bob:secret', {'X-Chronik-Page': sent}))
            assert (cookie['path'], cookie['domain']) == (path, ''), sent
        for shown, headers in (
            ('bob:wrong', {}),
            ('nobody:secret', {}),
            ('wrong', {}),
            ('wrong', ALICE),
            ('a.b.c', ALICE),
            ('bob:wrong', ALICE),
        ):
            answer = try_login(b, shown, headers)
            assert (
                answer.status == 401 and 'Set-Cookie' not in answer.headers and 'WWW-Authenticate' not in answer.headers
            ), shown
        bob, key = log_in(b, 'bob:secret'), log_in(b, 'the:key')
        assert (who(b, bob), who(b, key)) == ('bob', 'key')
        assert [ask(b, 'POST /_topics/t/records', s, 'x').status for s in (bob, key)] == [
            401,
            401,
        ]  # records take no cookie
        assert try_login(b, '', bob).status == 400  # a cookie cannot renew itself
        assert (
            who(b, {**bob, **basic('of-a-proxy')}) == 'bob' and who(b, {**key, 'X-API-Key': 'alice:secret'}) == 'alice'
        )
        assert who(b, {**bob, 'Cookie': f'a="b c"; {bob["Cookie"].split("=")[0]}=stale; {bob["Cookie"]}; z'}) == 'bob'
        assert ask(b, 'GET /_page/logout', bob).status == 405 and log_out(b, bob).status == 200
        until(
            lambda: any(
                '"logout"' in line and 'User:bob' in line
                for line in pathlib.Path(f'{d}/audit').read_text().splitlines()
            )
        )
        assert b.stop() == 0


def test_another_port_cannot_use_it(d):
    with Daemon(d, *RIGHTS, *WITH_KEY) as b:
        own = {'Origin': f'http://{b.addresses["http"]}', 'Sec-Fetch-Site': 'same-origin'}
        for shown, name in ('alice:secret', 'alice'), ('the:key', 'key'):
            session = log_in(b, shown)
            for headers in (
                {'Cookie': session['Cookie']},
                {**session, 'Origin': 'http://127.0.0.1:1'},
                {**session, 'Origin': 'null'},
                {**session, 'Sec-Fetch-Site': 'same-site'},
            ):
                assert who(b, headers) in (401, 403) and ask(
                    b, 'POST /admin/topics', headers, {'topic': name}
                ).status in (401, 403), headers
                assert (
                    log_out(b, headers).status
                    == ask(b, 'POST /_page/login', {**headers, 'X-API-Key': shown}).status
                    == 403
                )
            preflight = ask(
                b,
                'OPTIONS /_page/login',
                {'Origin': 'http://127.0.0.1:1', 'Access-Control-Request-Headers': 'x-chronik-page'},
            )
            assert 'Access-Control-Allow-Origin' not in preflight.headers
            assert ask(b, 'POST /admin/topics', {**session, **own}, {'topic': name}).status == 201
        assert b.stop() == 0


def test_a_proxy_may_drop_the_port_from_host(d):
    page = {
        'X-Chronik-Page': '/',
        'X-API-Key': 'alice:secret',
        'Host': 'chronik.example',
        'Origin': 'https://chronik.example:8443',
    }
    same = {'Sec-Fetch-Site': 'same-origin'}
    with Daemon(d, *RIGHTS, *WITH_KEY) as b:
        assert ask(b, 'POST /_page/login', {**page, **same}).status == 200
        for other in (
            {'Sec-Fetch-Site': 'same-site'},
            {**same, 'Host': 'chronik.example:1'},
            {**same, 'Origin': 'https://chronik.example.org:8443'},
        ):
            assert ask(b, 'POST /_page/login', {**page, **other}).status == 403, other
        refused = ask(b, 'POST /_page/login', page)
        assert refused.status == 403 and all(
            part in refused.body['error']
            for part in ('(https://chronik.example:8443)', '(chronik.example)', '$http_host')
        )


def test_it_cannot_be_changed_and_expires(d):
    def signed(expiry_s):
        claims = content(key)[:17] + struct.pack('<qQ', int(expiry_s * 1000), 0)
        mac = b'the:key'
        for part in (
            b'chronik console login 1',
            base64.urlsafe_b64decode(key['Cookie'][8:30] + '=='),
            b'the:key',
            claims,
        ):
            mac = hmac.digest(mac, part, 'sha256')
        return with_content(key, claims + mac)

    with Daemon(d, *USERS, *WITH_KEY) as b:
        bob, key = log_in(b, 'bob:secret'), log_in(b, 'the:key')
        data = content(bob)
        changed = [data[:i] + bytes([data[i] ^ 1]) + data[i + 1 :] for i in range(len(data))]
        for other in (
            *changed,
            data.replace(b'bob', b'alice'),
            b'\2' + data[1:],
            b'\3' + data[1:33] + data[-32:],
            data[:-1],
            b'',
        ):
            assert who(b, with_content(bob, other)) == 401, other
        assert who(b, with_content(bob, data)) == 'bob'
        assert (who(b, signed(time.time() + 600)), who(b, signed(time.time() - 1))) == ('key', 401)
        assert b.stop() == 0


def test_a_restart_and_new_options(d):
    with Daemon(d, *USERS) as b:
        path = pathlib.Path(f'{d}/admin.key')
        alice, bob, gone, key = (
            log_in(b, shown) for shown in ('alice:secret', 'bob:secret', 'bob:secret', path.read_text().strip())
        )
        answer = log_out(b, gone)
        assert answer.status == 200 and (cookie_of(answer).value, cookie_of(answer)['max-age']) == ('', '0')
        assert log_out(b, gone).status == 200
        for end in b.kill, b.stop:
            end()
            b.start()
            assert [who(b, s) for s in (alice, bob, gone, key)] == ['alice', 'bob', 401, 'key']
        assert b.stop() == 0
    with Daemon(d, *USERS, '--sasl-enabled-mechanisms', 'SCRAM-SHA-512') as b:
        assert [who(b, s) for s in (alice, key)] == [401, 'key'] and b.stop() == 0
    with Daemon(d, '--sasl-users', 'alice:secret,bob:another') as b:
        assert [who(b, s) for s in (alice, bob, key)] == ['alice', 401, 'key']
        path.write_text('another\n')
        until(lambda: who(b, key) == 401, 'the cookie of the old key goes on')
        assert who(b, alice) == 401 and b.stop() == 0


def test_a_token(d):
    path = pathlib.Path(f'{d}/jwks.json')
    path.write_text(json.dumps({'keys': [jwk('one'), jwk('two')]}))
    with Provider(d) as p, Daemon(f'{d}/data', *p.options, '--sasl-oauthbearer-jwks-endpoint-url', f'file:{path}') as b:
        assert 0 < int(cookie_of(try_login(b, p.token()))['max-age']) <= 600
        assert try_login(b, p.token(seconds=-5)).status == 401  # it is within the allowed skew of clocks
        good, leaked = log_in(b, p.token('u' * 255)), log_in(b, p.token('eve', key='two'))
        assert (who(b, good), who(b, leaked)) == ('u' * 255, 'eve')
        path.write_text(json.dumps({'keys': [jwk('one')]}))
        until(lambda: who(b, leaked) == 401, 'the cookie of a withdrawn key goes on')
        brief = until(lambda: try_login(b, p.token(seconds=2)).headers['Set-Cookie'])
        until(lambda: who(b, {**PAGE, 'Cookie': brief.split(';')[0]}) == 401, 'the cookie outlives its token')
        assert who(b, good) == 'u' * 255 and b.stop() == 0


def test_one_user_cannot_fill_the_list_of_logouts(d):
    with Daemon(d, *USERS, *WITH_KEY) as b:
        ended = [log_in(b, 'the:key') for _ in range(LOGOUTS_OF_OWNER_MAX)]
        assert all(log_out(b, session).status == 200 for session in ended) and all(
            who(b, session) == 401 for session in ended
        )
        answer = log_out(b, log_in(b, 'the:key'))
        assert answer.status == 409 and 'too many logouts' in answer.body['error'] and cookie_of(answer).value == ''
        assert log_out(b, log_in(b, 'bob:secret')).status == 200 and b.stop() == 0


def test_three_nodes(d):
    def everywhere(session, expected):
        for node in nodes:
            until(lambda: who(node, session) == expected, f'the cookie does not count as {expected}')

    def set_password(text):
        assert ask(nodes[0], 'POST /admin/users', ALICE, {'user': 'carol', 'password': text}).status == 201
        return log_in(nodes[0], f'carol:{text}')

    with contextlib.closing(Configured(d, options=['--shards', '2', *RIGHTS])) as cluster:
        cluster.start_all()
        nodes = [types.SimpleNamespace(addresses={'http': cluster.at(n, 'http')}) for n in NODES]
        first = set_password('first')
        everywhere(first, 'carol')
        assert ask(nodes[1], 'POST /admin/topics', first, {'topic': 't'}).status == 403
        second = set_password('second')
        everywhere(first, 401)
        everywhere(second, 'carol')
        assert ask(nodes[0], 'DELETE /admin/users/carol', ALICE).status == 200
        everywhere(second, 401)
        everywhere(set_password('second'), 'carol')
        everywhere(second, 401)

        key = log_in(nodes[0], pathlib.Path(cluster.path(1, 'data'), 'admin.key').read_text().strip())
        assert [who(node, key) for node in nodes] == ['key', 401, 401]  # each node has its own key
        assert log_out(nodes[1], key).status == 409 and who(nodes[0], key) == 'key'

        stays, *ended = (log_in(nodes[0], 'bob:secret') for _ in range(4))
        everywhere(stays, 'bob')
        for node, session in zip(nodes, ended):  # on the metadata's leader, and through the others
            assert log_out(node, session).status == 200 and who(node, session) == 401
            everywhere(session, 401)
        cluster.end(3, signal.SIGTERM)
        missed = log_in(nodes[0], 'bob:secret')
        until(lambda: log_out(nodes[0], missed).status == 200)
        cluster.kill(1, 2)
        cluster.start_all()
        everywhere(stays, 'bob')
        assert {who(node, session) for node in nodes for session in (*ended, missed)} == {401}

        cluster.kill(2, 3)
        answer = log_out(nodes[0], stays)
        assert (
            answer.status == 503
            and 'a copy of the cookie stays valid' in answer.body['error']
            and cookie_of(answer).value == ''
        )
