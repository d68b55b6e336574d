"""Logins with JWTs, on Kafka's port and over HTTP, with a provider that rotates its keys, hangs, and answers garbage; and chronik-ctl token."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import shutil
import ssl
import struct
import subprocess
import time
import types

import pytest

from lib import BUILD, PATIENCE_S, Daemon, clean_env, raw, run, security
from lib.messages import call
from lib.properties import Configured
from lib.secured import RIGHTS, ask, basic, connect, metric, until
from lib.tokens import Provider, accepted, bearer, is_closed, jwk, show

OAUTH = '--sasl-oauthbearer-'
EAGER = [OAUTH + 'jwks-endpoint-retry-backoff-max-ms', '0']
DISCOVERY = '/.well-known/openid-configuration'


def test_a_token_is_a_user_with_rights(d):
    with (
        Provider(d) as p,
        Daemon(
            f'{d}/data',
            *p.options,
            *RIGHTS,
            OAUTH + 'principal-prefix',
            'sso/',
            OAUTH + 'sub-claim-name',
            'name',
            '--shards',
            '3',
            '--audit-log',
            f'{d}/audit',
        ) as b,
    ):
        token, admin, c = p.token('x', name='alice', groups='g' * 15000), connect(b, 'alice'), raw.Connection(b.kafka)
        assert 20000 < len(token) <= 22000 and admin.create_topic('t') == 0 and 500000 < show(c, token) <= 600000
        assert c.produce('t', raw.batch([b'x']))[0] == 29 and ask(b, 'GET /admin/topics/t', bearer(token)).status == 403
        security.allow(admin, 'sso/alice', 'ALL', 'topic', 't')
        assert c.produce('t', raw.batch([b'x'])) == (0, 0)
        for headers in bearer(token), {'X-API-Key': token}, {'X-API-Key': '', **bearer(token)}, basic('alice'):
            assert ask(b, 'GET /admin/topics/t', headers).status == 200
        refused = ask(b, 'GET /admin/topics/t', bearer(p.token(name='eve', aud='other')))
        assert refused.status == 401 and [h.split()[0] for h in refused.headers.get_all('WWW-Authenticate')] == [
            'Basic',
            'Bearer',
        ]
        assert ask(b, 'GET /admin/topics/t', {'X-API-Key': 'wrong', **bearer(token)}).status == 401
        assert 'expired' in show(b.kafka, p.token(name='eve', seconds=-31)) and b.stop() == 0
        audit = pathlib.Path(f'{d}/audit').read_text()
        assert (
            audit.count('OAUTHBEARER: the token has expired') == 1
            and "Bearer: the token's aud" in audit
            and 'User:sso/alice' in audit
        ), audit
        assert 'eyJ' not in audit + b.logged()


def test_forged_tokens_are_refused(d):
    with Provider(d) as p, Daemon(f'{d}/data', *p.options) as b:
        good = p.token().split('.')
        for token, why in (
            (p.token(header={'alg': 'none'}).rsplit('.', 1)[0] + '.', 'RSA or ECDSA'),
            (p.token(header={'alg': 'HS256'}), 'RSA or ECDSA'),
            (p.token(header={'alg': 'ES256'}), 'no key fits'),
            (p.token(header={'alg': 'PS256'}), 'signature'),
            (p.token(key='two', header={'kid': 'one', 'jwk': jwk('two'), 'jku': f'{p.url}/theirs'}), 'signature'),
            (f'{good[0]}.{p.token("root").split(".")[1]}.{good[2]}', 'signature'),
            (f'{good[0]}.{good[1]}.', 'signature'),
            (p.token('ANONYMOUS'), 'reserved'),
        ):
            assert why in str(show(b.kafka, token)), f'a forged token is not refused for: {why}'
            answer = ask(b, 'GET /admin/topics', bearer(token))
            assert answer.status == 401 and why in answer.body['error'], answer
        assert '/theirs' not in p.asked and metric(b, 'chronik_oauth_tokens_refused_total') == 16
        assert accepted(show(b.kafka, p.token(pad='x' * 48000))) and all(
            '64 KiB' in show(b.kafka, p.token(pad='x' * n)) for n in (50000, 60000)
        )


def test_keys_close_the_http_port(d):
    with (
        Provider(d) as p,
        Daemon(f'{d}/data', *p.options[:-1], '--kafka-protocol', 'PLAINTEXT', '--admin-api-key', 'a.b.c') as b,
    ):
        for path in '/admin/topics', '/metrics', '/_search':
            answer = ask(b, f'GET {path}')
            assert answer.status == 401, 'the port is open without a token'
            assert answer.headers.get_all('WWW-Authenticate') == ['Bearer realm="Chronik"']
            assert [ask(b, f'GET {path}', bearer(token)).status for token in (p.token(), 'a.b.c')] == [200, 200]


def test_a_session_ends_with_its_token(d):
    with Provider(d) as p, Daemon(f'{d}/data', *p.options, OAUTH + 'clock-skew-seconds', '600') as b:
        late, renewed = raw.Connection(b.kafka), raw.Connection(b.kafka)
        assert show(renewed, p.token(seconds=-1)) == show(late, p.token(seconds=-1)) == 1, (
            'an expired token has a session without an end'
        )
        assert accepted(show(renewed, p.token()))
        until(lambda: is_closed(late))
        assert not is_closed(renewed) and 'keeps the user' in show(renewed, p.token('bob'))
    with (
        Provider(d) as p,
        Daemon(f'{d}/data', *p.options, OAUTH + 'clock-skew-seconds', '0', '--connections-max-reauth-ms', '5000') as b,
    ):
        assert show(b.kafka, p.token()) == 5000
        token = until(lambda: ask(b, 'GET /admin/topics', bearer(t := p.token(seconds=2))).status == 200 and t)
        until(lambda: ask(b, 'GET /admin/topics', bearer(token)).status == 401)


def test_a_token_without_a_header(d):
    with Provider(d) as p, Daemon(f'{d}/data', *p.options) as b:
        c, message = raw.Connection(b.kafka), f'n,,\1auth=Bearer {p.token(pad="x" * 9000)}\1\1'.encode()
        assert call(c, 'SaslHandshake', 0, Mechanism=b'OAUTHBEARER')['ErrorCode'] == 0
        c.socket.sendall(struct.pack('>i', len(message)) + message)
        assert c.receive(4) == bytes(4) and not is_closed(c)


def test_a_rotation_costs_one_fetch_and_no_login(d):
    with (
        Provider(d) as p,
        Daemon(f'{d}/data', *p.options, OAUTH + 'jwks-endpoint-retry-backoff-max-ms', '10m', '--shards', '2') as b,
    ):
        until(lambda: metric(b, 'chronik_oauth_keys') == 1)
        old, new = p.token(), p.token(key='two')
        assert [ask(b, 'GET /admin/topics', bearer(old)).status for _ in range(3)] == [200] * 3 and metric(
            b, 'chronik_oauth_tokens_accepted_total'
        ) == 1
        p.keys = [jwk('two')]
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            assert all(pool.map(lambda _: accepted(show(b.kafka, new)), range(24)))
        assert (
            all('no key fits' in show(b.kafka, old) for _ in range(10))
            and ask(b, 'GET /admin/topics', bearer(old)).status == 401
        )
        assert p.asked == [DISCOVERY, '/keys'] * 2


def test_a_key_is_replaced_under_its_id_or_withdrawn(d):
    with Provider(d) as p:
        with Daemon(f'{d}/data', *p.options, *EAGER) as b:
            assert accepted(show(b.kafka, p.token()))
            p.keys, token = [{**jwk('two'), 'kid': 'one'}], p.token(key='two', header={'kid': 'one'})
            assert ask(b, 'GET /admin/topics', bearer(token)).status == 200
        with Daemon(f'{d}/data', *p.options, OAUTH + 'jwks-endpoint-refresh-ms', '100') as b:
            assert accepted(show(b.kafka, token))
            p.keys = []
            until(lambda: not accepted(show(b.kafka, token)))


def test_garbage_leaves_the_last_keys(d):
    with Provider(d) as p, Daemon(f'{d}/data', *p.options, *EAGER) as b:
        old, new, two = p.token(), p.token(key='two'), {'keys': [jwk('two')]}
        assert accepted(show(b.kafka, old))
        for path, *answer in (
            ('/keys', 200, b'<html>'),
            ('/keys', 200, b''),
            ('/keys', 200, {'keys': 1}),
            ('/keys', 500, two),
            ('/keys', 302, two),
            ('/keys', 200, {'keys': [jwk('two')] * 101}),
            ('/keys', 200, {**two, 'pad': 'x' * 2**20}),
            (DISCOVERY, 200, {'issuer': 'other', 'jwks_uri': f'{p.url}/moved'}),
            (DISCOVERY, 200, []),
            (DISCOVERY, 200, {'issuer': p.url, 'jwks_uri': p.url.replace('//', '//localhost:1@') + '/moved'}),
        ):
            p.instead = {'/keys': (500, b''), path: answer}
            assert show(b.kafka, new) == 'closed' and accepted(show(b.kafka, old)), str(answer)[:100]
        assert (
            '/moved' not in p.asked
            and metric(b, 'chronik_oauth_key_fetches_failed_total') >= 10
            and b.says('no new ones come')
        )
        p.keys, p.instead = [jwk('one'), jwk('two')], {}
        until(lambda: metric(b, 'chronik_oauth_keys') == 2)


def test_a_provider_that_hangs(d):
    with Provider(d) as p, Daemon(f'{d}/data', *p.options) as b, concurrent.futures.ThreadPoolExecutor(8) as pool:
        old, new, copy = p.token(), p.token(key='two'), pathlib.Path(f'{d}/data/jwks-0.cache')
        assert accepted(show(b.kafka, old))
        b.kill()
        p.awake.clear()
        b.start()
        waiting, http = (
            [pool.submit(show, b.kafka, new) for _ in range(6)],
            pool.submit(ask, b, 'GET /admin/topics', bearer(new)),
        )
        assert all(accepted(show(b.kafka, old)) for _ in range(5)) and not any(w.done() for w in waiting)
        assert {w.result() for w in waiting} == {'closed'} and http.result().status == 503
        pool.submit(show, b.kafka, new)
        assert b.stop() == 0
        p.instead = {DISCOVERY: (503, b'')}
        p.awake.set()
        kept = copy.read_text().split(' ', 1)[1]
        for hours, text, serves in (23, kept, True), (25, kept, False), (0, kept[:-9], False), (0, 'x' + kept, False):
            copy.write_text(f'{int(time.time() - hours * 3600) * 1000} {text}')
            b.start()
            assert (accepted(show(b.kafka, old)) if serves else show(b.kafka, old) == 'closed') and b.stop() == 0, hours


def test_keys_over_tls_that_cannot_be_kept(d):
    _, cert, _, key = security.certificate(d)[0]
    tls, env = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), clean_env(no_proxy='127.0.0.1')
    tls.load_cert_chain(cert, key)
    with Provider(d, tls) as p:
        with Daemon(f'{d}/data', *p.options, env=env) as b:
            assert show(b.kafka, p.token()) == 'closed' and b.says('certificate')
        os.mkdir(f'{d}/data/jwks-0.cache.new')
        with Daemon(f'{d}/data', *p.options, OAUTH + 'jwks-endpoint-ca-location', cert, env=env) as b:
            assert accepted(show(b.kafka, p.token())) and b.says('cannot be kept')
        with Daemon(f'{d}/other', *p.options, env={**env, 'SSL_CERT_FILE': cert}) as b:
            assert accepted(show(b.kafka, p.token()))


def test_a_provider_that_asks_for_a_token(d):
    """As Kubernetes does, which also replaces the file."""
    path = pathlib.Path(d, 'token')
    with Provider(d) as p:
        p.authorization = 'Bearer first-secret'
        with Daemon(f'{d}/data', *p.options) as b:
            assert show(b.kafka, p.token()) == 'closed' and b.says('token.file must name a valid one')
        path.write_text('first-secret\nX-Other: header\n')
        with Daemon(f'{d}/data', *p.options, *EAGER, OAUTH + 'jwks-endpoint-token-file', str(path)) as b:
            assert show(b.kafka, p.token()) == 'closed' and b.says('must hold a token')
            path.write_text('first-secret\n')
            until(lambda: accepted(show(b.kafka, p.token())))
            p.authorization, p.keys = 'Bearer second-secret', [jwk('two')]
            path.write_text('second-secret')
            until(lambda: accepted(show(b.kafka, p.token(key='two'))))
            assert '-secret' not in b.logged()


def test_each_listener_has_its_audience(d):
    module = 'org.apache.kafka.common.security.oauthbearer.OAuthBearer'
    own = 'listener.name.b.oauthbearer.sasl'
    with Provider(d) as p, contextlib.closing(Configured(d, founders=(1,))) as node:
        node.listen(
            1,
            'sasl.enabled.mechanisms=OAUTHBEARER',
            f'sasl.oauthbearer.jwks.endpoint.url={p.url}/keys',
            'sasl.oauthbearer.allow.unverified.issuer=true',
            'listener.name.a.sasl.oauthbearer.expected.audience=a',
            f'{own}.oauthbearer.expected.audience=c, b',
            f'{own}.jaas.config={module}LoginModule required;',
            f'{own}.server.callback.handler.class={module}ValidatorCallbackHandler',
            A='SASL_PLAINTEXT',
            B='SASL_PLAINTEXT',
        )
        node.start_all()
        assert [accepted(show(node.at(1, name), p.token(aud=aud))) for name in 'AB' for aud in 'ab'] == [
            True,
            False,
            False,
            True,
        ]
        web = types.SimpleNamespace(addresses={'http': node.at(1, 'http')})
        assert [ask(web, 'GET /admin/topics', bearer(p.token(aud=aud))).status for aud in 'ab'] == [200, 401]
        assert 'would not hold' in refusal(d, '--config', node.path(1, 'properties'), '--kafka-port', '0')
        with open(node.path(1, 'properties'), 'a') as f:
            f.write(f'\n{own}.oauthbearer.jwt.validator.class=my.Validator')
        assert 'Java classes' in refusal(d, '--config', node.path(1, 'properties'))


def refusal(d, *options):
    r = run('start', '--data-dir', f'{d}/data', '--bind', '127.0.0.1', '--http-port', '0', *options)
    assert r.returncode > 0, r
    return r.stderr


def test_unsafe_options_stop_the_start(d):
    url = OAUTH + 'jwks-endpoint-url'
    with Provider(d) as p:
        for options, why in (
            (p.options[:2], 'expected.audience'),
            ([url, f'{p.url}/keys'], 'expected.issuer'),
            ([*p.options, url, f'file:{d}/none'], f'{d}/none'),
            ([*p.options, url, p.url.replace('//', '//localhost:1@')], 'https://'),
            (['--kafka-protocol', 'SASL_PLAINTEXT', '--sasl-enabled-mechanisms', 'OAUTHBEARER'], 'no unsigned tokens'),
        ):
            assert why in refusal(d, '--kafka-port', '0', *options), why
        assert not p.asked


def test_chronik_ctl_is_provider_and_client(d):
    def ctl(line, code=0, data=''):
        r = subprocess.run(
            [f'{BUILD}/bin/chronik-ctl', *line.split()],
            cwd=d,
            input=data,
            capture_output=True,
            text=True,
            env=clean_env(),
            timeout=PATIENCE_S,
            check=False,
        )
        assert r.returncode == code, r
        return r.stderr if code else r.stdout

    if not os.path.exists(f'{BUILD}/bin/chronik-ctl'):
        pytest.skip('chronik-ctl is not built')
    assert 'token key' in ctl('token sign alice', 2)
    options = [
        f'--{name.replace(".", "-")}={value}' for name, value in (line.split('=') for line in ctl('token key').split())
    ]
    assert os.stat(f'{d}/token-key.pem').st_mode & 0o77 == 0 and 'exists' in ctl('token key', 1)
    for wrong in '5', '0s', '1x', '-1h', '3651d', '':
        assert '--for' in ctl(f'token sign alice --for={wrong}', 2)
    with Daemon(f'{d}/broker', *options) as b:
        token, at = ctl('token sign al"ice --for 1h30m'), f'-b {b.kafka} --token-file'
        assert 5300000 < show(b.kafka, token.strip()) <= 5400000
        pathlib.Path(f'{d}/token').write_text(token)
        ctl(f'{at} token topic create t')
        ctl(f'{at} token produce t', data='hello\n')
        assert ctl(f'{at} /dev/stdin consume t --from earliest --count 1', data=token) == 'hello\n' and 'hello' in ctl(
            f'{at} token search hello'
        )
        assert "token's aud" in ctl(f'{at} /dev/stdin topic list', 1, ctl('token sign alice --audience other'))
        assert 'no token' in ctl(f'{at} token-key.pem topic list', 2)
        ctl('token key --key-file second.pem')
        assert accepted(
            show(b.kafka, json.loads(ctl('token sign bob --key-file second.pem --json'))['token'])
        ) and accepted(show(b.kafka, token.strip()))


@pytest.fixture(scope='module', autouse=True)
def prepared():
    if not shutil.which('openssl'):
        pytest.skip('openssl is missing')
