"""Remedies for backups that need a bucket or the last release. tests/world/test_backup_repair.py has the others."""

import email.utils
import os
import pathlib
import re
import time
import urllib.parse
import urllib.request

import pytest

from lib import CHRONIKD, Daemon, clean_env, raw, releases, run, stores
from lib.clock import FastClock
from lib.registry import WITH_KEY
from lib.store_faults import proxy
from lib.unpacked import unpack


def back_up(b):
    return run('backup', 'now', *WITH_KEY, '--http-port', b.addresses['http'].split(':')[1])


@pytest.mark.parametrize('rate', ['0', '50MB'])
def test_backup_now_asks_the_store_again(d, rate):
    """The proxy gives each response itself."""
    code = b'NoSuchBucket'
    keys = clean_env(S3_ENDPOINT='http://127.0.0.1:0', S3_ACCESS_KEY='key', S3_SECRET_KEY='secret')
    options = '--object-store-url=s3://events', f'--object-store-upload-rate={rate}', '--s3-metadata-disabled=true'
    with (
        proxy(
            keys,
            'S3_ENDPOINT',
            lambda _: (403, [], b'<Error><Code>%s</Code><Message>%s</Message></Error>' % (code, code)),
        ) as env,
        Daemon(f'{d}/data', *WITH_KEY, *options, env=env) as b,
    ):
        assert b.says('[backup-failing]') and 'NoSuchBucket' in back_up(b).stderr
        code = b'AccessDenied'
        assert 'AccessDenied' in back_up(b).stderr


def fill(b):
    """Returns once a backup has a large part."""
    c = raw.Connection(b.kafka)
    assert c.create_topic('t') == 0 and c.produce('t', raw.batch([os.urandom(200000)]))[0] == 0
    assert back_up(b).returncode == 0


def check_replaced(b, url, env):
    assert 'is archived' in run('backup', 'verify', url, env=env).stderr
    assert back_up(b).returncode == 0 and b.says('[backup-repaired]')
    assert run('backup', 'verify', url, env=env).returncode == 0


def test_a_part_in_glacier_is_put_again(d):
    archived, large = set(), set()

    def choose(request):
        key = urllib.parse.unquote(request.path).removeprefix('/events/')
        if request.command == 'PUT':
            archived.discard(key)
            large.update([key] * (int(request.headers['content-length']) > 128 << 10))
        if request.command == 'GET' and key in archived:
            return 403, [], b'<Error><Code>InvalidObjectState</Code></Error>'
        if 'list-type' not in key:
            return None

        status, headers, listing = request.forward(b'')
        for name in archived:
            listing = re.sub(b'(%s</Key>.*?)STANDARD' % re.escape(name.encode()), rb'\1GLACIER', listing)
        return status, headers, listing

    with (
        stores.s3(d) as direct,
        proxy(direct, 'S3_ENDPOINT', choose) as env,
        Daemon(f'{d}/data', *WITH_KEY, '--object-store-url=s3://events', env=env) as b,
    ):
        fill(b)
        archived |= large
        check_replaced(b, 's3://events', env)


def archive_blob(endpoint, key):
    path = f'/{stores.AZURE_ACCOUNT}/events/{urllib.parse.quote(key)}'
    date = email.utils.formatdate(usegmt=True)
    headers = {'x-ms-access-tier': 'Archive', 'x-ms-date': date, 'x-ms-version': '2021-08-06'}
    lines = ''.join(f'{name}:{text}\n' for name, text in headers.items())
    signature = stores.azure_signature('PUT' + '\n' * 12 + f'{lines}/{stores.AZURE_ACCOUNT}{path}\ncomp:tier')

    headers['authorization'] = f'SharedKey {stores.AZURE_ACCOUNT}:{signature}'
    url = f'http://{urllib.parse.urlsplit(endpoint).netloc}{path}?comp=tier'
    urllib.request.urlopen(urllib.request.Request(url, headers=headers, method='PUT')).close()


def test_an_archived_blob_gets_a_new_key(d):
    """Azure refuses to replace it."""
    large = []

    def choose(request):
        if int(request.headers.get('content-length', 0)) > 128 << 10:
            large.append(urllib.parse.unquote(request.path).partition('/events/')[2])

    with (
        stores.azure(d) as direct,
        proxy(direct, 'AZURE_ENDPOINT', choose) as env,
        Daemon(f'{d}/data', *WITH_KEY, '--object-store-url=az://events', env=env) as b,
    ):
        fill(b)
        archive_blob(direct['AZURE_ENDPOINT'], large[0])
        check_replaced(b, 'az://events', env)
        assert large[-1] != large[0]


def test_a_slow_listing_stops_no_backup(d):
    """The node's time runs ten times as fast. At first the store lists the parts after 20 s, and then never."""
    delay_s, gets = 0, []

    def choose(request):
        gets.extend([request.path] * (request.command == 'GET'))
        if 'list-type' not in request.path or 'parts' not in request.path:
            return None
        return '503' if delay_s is None else time.sleep(delay_s)

    options = *WITH_KEY, '--object-store-url=s3://events', '--object-store-backup-ms=1d'
    with (
        stores.s3(d) as direct,
        proxy({**FastClock(10).env, **direct}, 'S3_ENDPOINT', choose) as env,
        Daemon(f'{d}/data', *options, env=env) as b,
    ):
        fill(b)
        delay_s = 2
        assert back_up(b).returncode == 0 and b.says('remove expired delete markers')
        assert not any('.suspect' in path for path in gets)

        (part,) = pathlib.Path(d, 's3').rglob('identity@*')
        part.write_bytes(part.read_bytes().upper())
        assert run('backup', 'verify', 's3://events', env=direct).returncode != 0
        delay_s = None
        assert back_up(b).returncode == 0
        assert run('backup', 'verify', 's3://events', env=direct).returncode == 0
        delay_s = 0


def test_both_releases_restore_a_backup_that_was_marked_and_repaired(d):
    """0.1.4 has written the first backup, of a topic with one record."""

    def start(program, name, option='--object-store-url'):
        command = [program, 'start', '--data-dir', f'{d}/{name}', '--bind', '127.0.0.1', '--http-port', '0']
        return Daemon(f'{d}/{name}', *WITH_KEY, option, f'file://{d}/store', command=command)

    unpack('backup-0.1.4.txt', d)
    with start(CHRONIKD, 'second', '--recover-from') as b:
        assert b.stop() == 0
    for part in pathlib.Path(d, 'store').rglob('identity@*'):
        part.write_bytes(part.read_bytes().upper())
    assert run('backup', 'verify', f'{d}/store').returncode != 0
    assert len(list(pathlib.Path(d, 'store').rglob('*.suspect'))) == 1

    with start(CHRONIKD, 'second') as b:
        assert back_up(b).returncode == 0 and b.stop() == 0
    assert not list(pathlib.Path(d, 'store').rglob('*.suspect'))

    with start(releases.built(releases.LAST), 'third', '--recover-from') as b:
        assert raw.Connection(b.kafka).read_all('t') == [b'the value']
