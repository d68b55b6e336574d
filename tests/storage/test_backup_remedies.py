"""Remedies for backups that need a bucket or the last release. tests/world/test_backup_repair.py has the others."""

import os
import pathlib

import pytest

from lib import CHRONIKD, Daemon, clean_env, raw, releases, run
from lib.registry import WITH_KEY
from lib.store_faults import proxy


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


def test_both_releases_restore_a_backup_that_was_marked_and_repaired(d):
    def start(program, name, option='--object-store-url'):
        command = [program, 'start', '--data-dir', f'{d}/{name}', '--bind', '127.0.0.1', '--http-port', '0']
        return Daemon(f'{d}/{name}', *WITH_KEY, option, f'file://{d}/store', command=command)

    released = releases.built('b3a3dea3')
    os.mkdir(f'{d}/store')
    with start(released, 'first') as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t') == 0 and c.produce('t', raw.batch([b'the value']))[0] == 0 and b.stop() == 0

    with start(CHRONIKD, 'second', '--recover-from') as b:
        assert b.stop() == 0
    for part in pathlib.Path(d, 'store').rglob('identity@*'):
        part.write_bytes(part.read_bytes().upper())
    assert run('backup', 'verify', f'{d}/store').returncode != 0

    for program, marks in (released, 1), (CHRONIKD, 0):
        with start(program, 'second') as b:
            assert back_up(b).returncode == 0 and b.stop() == 0
        assert len(list(pathlib.Path(d, 'store').rglob('*.suspect'))) == marks

    with start(released, 'third', '--recover-from') as b:
        assert raw.Connection(b.kafka).read_all('t') == [b'the value']
