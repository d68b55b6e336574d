"""Emulators of object stores, on loopback. Each is installed on first use, and kept in the tests' cache.

    s3      versitygw (Go): checks signatures, clocks and checksums
    gcs     fake-gcs-server (Go): checks conditions and checksums, but no tokens
    azure   Azurite (npm): checks signatures, conditions and checksums

Each is a context that has a bucket named `events`, and gives the environment for its clients. That environment switches the clouds' metadata
services off. A missing or old Go or npm ends the script as skipped."""

import base64
import contextlib
import email.utils
import fcntl
import hmac
import http.client
import os
import re
import subprocess
import sys

import lib

from . import CACHE, clean_env
from .runner import skip

FITS = 'Chronik can use this store.\n'
# Azurite's documented defaults
AZURE_ACCOUNT, AZURE_KEY = (
    'devstoreaccount1',
    'Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw==',
)


def install(folder, *command):
    os.makedirs(folder, exist_ok=True)
    with open(f'{folder}/installed', 'a') as mark:
        fcntl.flock(mark, fcntl.LOCK_EX)  # scripts run side by side
        if os.fstat(mark.fileno()).st_size:
            return
        try:
            r = subprocess.run(
                command,
                env={**os.environ, 'GOBIN': folder, 'PATH': f'{os.environ["PATH"]}:/usr/local/go/bin'},
                capture_output=True,
                text=True,
                check=False,
            )
        except FileNotFoundError:
            skip(f'{command[0]} is missing')
        if r.returncode and re.search('requires go|toolchain', r.stderr):
            skip(f'go is too old: {r.stderr.splitlines()[-1]}')
        if r.returncode:
            sys.exit(r.stderr)
        mark.write('yes\n')


def go_program(package, version):
    name = os.path.basename(package)
    install(f'{CACHE}/{name}-{version}', 'go', 'install', f'{package}@v{version}')
    return f'{CACHE}/{name}-{version}/{name}'


def until(condition, what, seconds=120):
    return lib.until(condition, what, seconds, transient=())


def port_of(process):
    """The port on which it listens, or None."""
    assert process.poll() is None, f'{process.args} has ended'
    sockets = set()
    for fd in os.listdir(f'/proc/{process.pid}/fd'):
        with contextlib.suppress(FileNotFoundError):
            sockets.add(os.readlink(f'/proc/{process.pid}/fd/{fd}'))
    with open(f'/proc/{process.pid}/net/tcp') as table:
        for words in map(str.split, table.readlines()[1:]):
            if words[3] == '0A' and f'socket:[{words[9]}]' in sockets:
                return int(words[1].split(':')[1], 16)
    return None


def environment(**more):
    """Without any variable that leads to another machine."""
    env = {
        k: v
        for k, v in clean_env().items()
        if not re.match(
            '(?i)(AWS|S3|GCS|GCE|GOOGLE|AZURE|AZURITE|OBJECT_STORE|FAKE_GCS)_|STORAGE_EMULATOR|SSL_CERT|.*_PROXY$', k
        )
    }
    return {
        **env,
        'AWS_EC2_METADATA_DISABLED': 'true',
        'CHRONIK_GCS_METADATA_DISABLED': 'true',
        'CHRONIK_AZURE_METADATA_DISABLED': 'true',
        **more,
    }


@contextlib.contextmanager
def serving(directory, *command):
    with subprocess.Popen(
        command,
        cwd=directory,
        env=environment(TZ='UTC'),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    ) as process:
        try:
            yield f'127.0.0.1:{until(lambda: port_of(process), "the emulator does not listen")}'
        finally:
            process.kill()


def make_bucket(address, *request):
    with contextlib.closing(http.client.HTTPConnection(address, timeout=60)) as c:
        c.request(*request)
        answer = c.getresponse()
        assert answer.status in (200, 201), (answer.status, answer.read())


@contextlib.contextmanager
def s3(directory, *options):
    """Its objects are files in DIRECTORY/s3/events."""
    os.makedirs(f'{directory}/s3/events', exist_ok=True)
    with serving(
        directory,
        go_program('github.com/versity/versitygw/cmd/versitygw', '1.8.0'),
        '--access',
        'AKIATEST',
        '--secret',
        'secret',
        '--port',
        '127.0.0.1:0',
        '--region',
        'eu-west-3',
        '--quiet',
        *options,
        'posix',
        f'{directory}/s3',
    ) as address:
        yield environment(
            S3_ENDPOINT=f'{"https" if "--cert" in options else "http"}://{address}',
            S3_REGION='eu-west-3',
            S3_ACCESS_KEY='AKIATEST',
            S3_SECRET_KEY='secret',
        )


@contextlib.contextmanager
def gcs(directory):
    with serving(
        directory,
        go_program('github.com/fsouza/fake-gcs-server', '1.56.1'),
        '-scheme',
        'http',
        '-host',
        '127.0.0.1',
        '-port',
        '0',
        '-backend',
        'memory',
        '-log-level',
        'error',
    ) as address:
        make_bucket(address, 'POST', '/storage/v1/b', '{"name": "events"}', {'content-type': 'application/json'})
        yield environment(GCS_ENDPOINT=f'http://{address}')


def azure_signature(text):
    return base64.b64encode(hmac.digest(base64.b64decode(AZURE_KEY), text.encode(), 'sha256')).decode()


@contextlib.contextmanager
def azure(directory):
    folder = f'{CACHE}/azurite-3.35.0'
    install(
        folder, 'npm', 'install', '--prefix', folder, '--ignore-scripts', '--no-audit', '--no-fund', 'azurite@3.35.0'
    )
    with serving(
        directory,
        f'{folder}/node_modules/.bin/azurite-blob',
        '--blobHost',
        '127.0.0.1',
        '--blobPort',
        '0',
        '--inMemoryPersistence',
        '--silent',
        '--disableTelemetry',
    ) as address:
        headers = {'x-ms-date': email.utils.formatdate(usegmt=True), 'x-ms-version': '2021-08-06'}
        signed = (
            'PUT'
            + '\n' * 12
            + ''.join(f'{k}:{v}\n' for k, v in headers.items())
            + f'/{AZURE_ACCOUNT}/{AZURE_ACCOUNT}/events\nrestype:container'
        )
        make_bucket(
            address,
            'PUT',
            f'/{AZURE_ACCOUNT}/events?restype=container',
            None,
            {**headers, 'authorization': f'SharedKey {AZURE_ACCOUNT}:{azure_signature(signed)}'},
        )
        yield environment(
            AZURE_ENDPOINT=f'http://{address}/{AZURE_ACCOUNT}',
            AZURE_STORAGE_ACCOUNT=AZURE_ACCOUNT,
            AZURE_STORAGE_KEY=AZURE_KEY,
        )


# By backend: the emulator, the bucket's URL, the variable with the endpoint.
BACKENDS = {
    's3': (s3, 's3://events', 'S3_ENDPOINT'),
    'gcs': (gcs, 'gs://events', 'GCS_ENDPOINT'),
    'azure': (azure, 'az://events', 'AZURE_ENDPOINT'),
}
