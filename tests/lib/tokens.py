"""For the tests of tokens: keys that openssl signs with, an OIDC provider on loopback, logins by hand, and subscriptions."""

import base64
import contextlib
import functools
import hashlib
import hmac
import http.server
import json
import subprocess
import threading
import time

from . import raw
from .messages import call

AUDIENCE, AUTHENTICATION_FAILED, LOGGER, SUBSCRIPTION = 'kafka', 58, 8, 16


def b64(data):
    return base64.urlsafe_b64encode(data if isinstance(data, bytes) else json.dumps(data).encode()).decode().rstrip('=')


def openssl(*argv, data=None):
    return subprocess.run(['openssl', *argv], input=data, capture_output=True, check=True).stdout


@functools.cache
def rsa(_name):
    pem = openssl('genrsa', '2048')
    return pem, bytes.fromhex(openssl('rsa', '-noout', '-modulus', data=pem).decode().split('=')[1])


def jwk(name):
    return {'kty': 'RSA', 'kid': name, 'e': 'AQAB', 'n': b64(rsa(name)[1])}


class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self, status, body):
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        with contextlib.suppress(OSError):
            self.send_response(status)
            self.send_header('Content-Length', str(len(body)))
            self.send_header('Content-Type', 'application/json')
            self.send_header('Location', '/moved')
            self.end_headers()
            self.wfile.write(body)

    def do_GET(self):
        p = self.server
        p.asked.append(self.path)
        p.awake.wait()
        usual = {'keys': p.keys} if self.path == '/keys' else {'issuer': p.url, 'jwks_uri': f'{p.url}/keys'}
        if self.headers['Authorization'] != p.authorization:
            return self.answer(403, {})
        return self.answer(*p.instead.get(self.path, (200, usual)))

    def do_POST(self):
        """The grant client_credentials: the client's id becomes the subject."""
        self.rfile.read(int(self.headers['Content-Length']))
        user = base64.b64decode(self.headers['Authorization'].split()[1]).decode().split(':')[0]
        self.answer(
            200, {'access_token': self.server.token(user), 'token_type': 'Bearer', 'expires_in': self.server.lifetime_s}
        )

    def log_message(self, *_):
        pass


class Provider(http.server.ThreadingHTTPServer):
    """keys: those that it publishes. instead: path → (status, body). It hangs while `awake` is clear. A GET must have the header `authorization`."""

    request_queue_size, authorization = 64, None

    def __init__(self, folder, tls=None, lifetime_s=600):
        super().__init__(('127.0.0.1', 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.folder, self.lifetime_s, self.url = (
            folder,
            lifetime_s,
            f'http{"s" * bool(tls)}://127.0.0.1:{self.server_port}',
        )
        self.keys, self.asked, self.instead, self.awake, self.lock = (
            [jwk('one')],
            [],
            {},
            threading.Event(),
            threading.Lock(),
        )
        self.options = [
            '--sasl-oauthbearer-expected-issuer',
            self.url,
            '--sasl-oauthbearer-expected-audience',
            AUDIENCE,
            '--connection-failed-authentication-delay-ms',
            '1',
            '--metrics-open',
        ]
        self.awake.set()
        threading.Thread(target=self.serve_forever, args=(0.1,), daemon=True).start()

    def __exit__(self, *_):
        self.awake.set()
        self.shutdown()
        self.server_close()

    def token(self, user='alice', key='one', header=(), seconds=None, **claims):
        now, seconds = int(time.time()), self.lifetime_s if seconds is None else seconds
        data = (
            b64({'alg': 'RS256', 'kid': key, **dict(header)})
            + '.'
            + b64(
                {
                    'iss': self.url,
                    'aud': AUDIENCE,
                    'sub': user,
                    'iat': now + min(seconds, 0),
                    'exp': now + seconds,
                    **claims,
                }
            )
        )
        with self.lock, open(f'{self.folder}/signer.pem', 'wb', buffering=0) as f:
            f.write(rsa(key)[0])
            return data + '.' + b64(openssl('dgst', '-sha256', '-sign', f.name, data=data.encode()))


def bearer(token):
    return {'Authorization': f'Bearer {token}'}


def authenticate(c, message):
    return call(c, 'SaslAuthenticate', 1, AuthBytes=message.encode())


def outcome(exchange):
    """A login returns its session's milliseconds, the reason for its refusal, or 'closed'. It takes a connection or an address."""

    def login(c, *arguments):
        try:
            answer = exchange(raw.Connection(c) if isinstance(c, str) else c, *arguments)
        except (EOFError, ConnectionError):
            return 'closed'
        assert answer['ErrorCode'] in (0, AUTHENTICATION_FAILED), answer
        return answer['ErrorMessage'].decode() if answer['ErrorCode'] else answer['SessionLifetimeMs']

    return login


@outcome
def show(c, token):
    assert call(c, 'SaslHandshake', 1, Mechanism=b'OAUTHBEARER')['ErrorCode'] == 0
    answer = authenticate(c, f'n,,\1auth=Bearer {token}\1\1')
    return authenticate(c, '\1') if answer['AuthBytes'] else answer


@outcome
def delegate(c, token, bits=256):
    """token: the response to CreateDelegationToken."""
    assert call(c, 'SaslHandshake', 1, Mechanism=b'SCRAM-SHA-%d' % bits)['ErrorCode'] == 0
    sha, first = f'sha{bits}', f'n={token["TokenId"].decode()},r=nonce,tokenauth=true'
    said = authenticate(c, 'n,,' + first)['AuthBytes'].decode()
    nonce, salt, rounds = (part[2:] for part in said.split(','))
    key = hmac.digest(
        hashlib.pbkdf2_hmac(sha, base64.b64encode(token['Hmac']), base64.b64decode(salt), int(rounds)),
        b'Client Key',
        sha,
    )
    mask = hmac.digest(hashlib.new(sha, key).digest(), f'{first},{said},c=biws,r={nonce}'.encode(), sha)
    return authenticate(c, f'c=biws,r={nonce},p={base64.b64encode(bytes(a ^ b for a, b in zip(key, mask))).decode()}')


def accepted(result):
    return isinstance(result, int)


def is_closed(c):
    try:
        c.metadata()
    except (EOFError, ConnectionError):
        return True
    return False


def configure(c, kind, name, **options):
    """Kafka's error code. An underscore stands for a dot; None deletes."""
    configs = [
        {'Name': k.replace('_', '.').encode(), 'ConfigOperation': int(v is None), 'Value': str(v).encode()}
        for k, v in options.items()
    ]
    resource = {'ResourceType': kind, 'ResourceName': name.encode(), 'Configs': configs}
    return call(c, 'IncrementalAlterConfigs', 1, Resources=[resource])['Responses'][0]['ErrorCode']
