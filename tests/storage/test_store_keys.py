"""Services that give keys late, and the authorities that a bucket and its service for keys may have. Every address is a mock on loopback."""

import contextlib
import http.server
import json
import os
import pathlib
import shutil
import ssl
import subprocess
import threading
import time

import pytest

from lib import CHRONIKD, PATIENCE_S, Daemon, clean_env

NO_CLOUD = {
    'AWS_EC2_METADATA_DISABLED': 'true',
    'CHRONIK_GCS_METADATA_DISABLED': 'true',
    'CHRONIK_AZURE_METADATA_DISABLED': 'true',
}
KEYS = 200, json.dumps({'AccessKeyId': 'dummy', 'SecretAccessKey': 'dummy'})
STS_KEYS = (
    200,
    '<R><Credentials><AccessKeyId>dummy</AccessKeyId><SecretAccessKey>dummy</SecretAccessKey></Credentials></R>',
)


def environment(**more):
    """Without the caller's keys, proxies and authorities."""
    return {
        **{
            k: v for k, v in clean_env().items() if k == 'PATH' or k.startswith('CHRONIK_') or k.endswith('SAN_OPTIONS')
        },
        **NO_CLOUD,
        **more,
    }


@contextlib.contextmanager
def mock(answer, tls=None):
    """answer(request) returns status and body. The server has `url`, and counts in `asked`."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            server.asked += 1
            self.rfile.read(int(self.headers.get('Content-Length', 0)))
            status, body = answer(self)
            self.wfile.write(
                f'HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n{body}'.encode()
            )

        do_PUT = do_POST = do_DELETE = do_GET

    with http.server.ThreadingHTTPServer(('127.0.0.1', 0), Handler) as server:
        server.asked, server.url, server.handle_error = (
            0,
            f'http{"s" * bool(tls)}://127.0.0.1:{server.server_port}',
            lambda *_: None,
        )
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


def empty_bucket(request):
    if 'list-type' in request.path:
        return 200, '<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>'
    return (200, '') if request.command == 'PUT' else (404, '<Error><Code>NoSuchKey</Code></Error>')


def test_a_recovery_waits_for_its_keys(d):
    """The agent fails five times, and then takes longer than two seconds."""

    def late(_):
        if agent.asked <= 5:
            return 503, ''
        time.sleep(2.5 if agent.asked == 6 else 0)
        return KEYS if agent.asked == 6 or bucket.asked else (403, '')

    with mock(empty_bucket) as bucket, mock(late) as agent:
        env = environment(S3_ENDPOINT=bucket.url, AWS_CONTAINER_CREDENTIALS_FULL_URI=agent.url)
        with Daemon(d, '--recover-from', 's3://events', '--recover-optional=true', env=env, wait=60):
            assert bucket.asked > 0


def test_a_web_identity_goes_to_the_endpoint_of_all_services(d):
    """The proxy would take a request for Amazon, so none leaves the machine."""

    def asked_for_keys(**env):
        asked.clear()
        subprocess.run(
            [CHRONIKD, 'store', 'check', 's3://events'],
            capture_output=True,
            timeout=PATIENCE_S + 30,
            env=environment(AWS_ROLE_ARN='dummy', AWS_WEB_IDENTITY_TOKEN_FILE=f'{d}/token', https_proxy=own.url, **env),
            check=False,
        )
        return set(asked)

    def service(name):
        return lambda request: (
            (asked.append(name), STS_KEYS)[1]
            if (request.command, request.path) == ('POST', '/')
            else empty_bucket(request)
        )

    asked = []
    pathlib.Path(f'{d}/token').write_text('dummy')
    with mock(service('shared')) as shared, mock(service('own')) as own:
        assert asked_for_keys(AWS_ENDPOINT_URL=shared.url) == {'shared'} and shared.asked > 1
        assert asked_for_keys(AWS_ENDPOINT_URL=shared.url, AWS_ENDPOINT_URL_S3=own.url) == {'shared'} and own.asked > 0
        assert asked_for_keys(AWS_ENDPOINT_URL=shared.url, AWS_ENDPOINT_URL_STS=own.url) == {'own'}


def test_a_named_authority_replaces_the_systems(d):
    """chronikd runs in a mount namespace of its own, where the system's only authority is `public`."""

    def serves(name):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(f'{d}/{name}/cert.pem', f'{d}/{name}/key.pem')
        return context

    def check(bucket, *options, **env):
        subprocess.run(
            [*isolated, CHRONIKD, 'store', 'check', 's3://events', *options],
            env=environment(S3_ENDPOINT=bucket.url, **env),
            capture_output=True,
            timeout=PATIENCE_S + 30,
            check=False,
        )

    if not shutil.which('openssl'):
        pytest.skip('openssl is missing')
    for name in 'own', 'public':
        os.mkdir(f'{d}/{name}')
        subprocess.run(
            [
                'openssl',
                'req',
                '-x509',
                '-newkey',
                'ec',
                '-pkeyopt',
                'ec_paramgen_curve:P-256',
                '-nodes',
                '-subj',
                f'/CN={name}',
                '-addext',
                'subjectAltName=IP:127.0.0.1',
                '-keyout',
                'key.pem',
                '-out',
                'cert.pem',
            ],
            cwd=f'{d}/{name}',
            check=True,
            capture_output=True,
        )
    hashed = subprocess.check_output(
        ['openssl', 'x509', '-hash', '-noout', '-in', f'{d}/public/cert.pem'], text=True
    ).strip()
    for name in 'ca-certificates.crt', f'{hashed}.0':
        shutil.copy(f'{d}/public/cert.pem', f'{d}/public/{name}')
    isolated = ['unshare', '-m', 'sh', '-c', 'mount --bind "$0" /etc/ssl/certs && exec "$@"', f'{d}/public']
    if (
        not os.path.exists('/etc/debian_version')
        or not shutil.which('unshare')
        or subprocess.run([*isolated, 'true'], capture_output=True, check=False).returncode
    ):
        pytest.skip('it needs Debian, and the right to make a mount namespace')
    pathlib.Path(f'{d}/token').write_text('dummy')
    own = '--s3-ca-file', f'{d}/own/cert.pem'
    with mock(empty_bucket, serves('public')) as bucket:
        with Daemon(
            f'{d}/data',
            '--object-store-url',
            's3://events',
            *own,
            env=environment(S3_ENDPOINT=bucket.url, S3_ACCESS_KEY='a', S3_SECRET_KEY='b'),
            command=[
                *isolated,
                CHRONIKD,
                'start',
                '--data-dir',
                f'{d}/data',
                '--bind',
                '127.0.0.1',
                '--http-port',
                '0',
            ],
        ) as b:
            assert bucket.asked == 0 and b.says('certificate'), "the system's authority counts beside the named one"
        check(bucket, S3_ACCESS_KEY='a', S3_SECRET_KEY='b')
        assert bucket.asked > 0
    for name in 'own', 'public':
        with mock(empty_bucket, serves('own')) as bucket, mock(lambda _: STS_KEYS, serves(name)) as sts:
            check(
                bucket,
                *own,
                AWS_ENDPOINT_URL_STS=sts.url,
                AWS_ROLE_ARN='dummy',
                AWS_WEB_IDENTITY_TOKEN_FILE=f'{d}/token',
            )
            assert sts.asked > 0 and bucket.asked > 0, name
