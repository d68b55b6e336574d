"""Compaction of a real chronikd, with kcat, and over HTTP as administrators ask for it."""

import os
import shutil
import stat
import subprocess

import pytest

from lib import Daemon, run, setups, web

KEYS = 500


def kcat(b, *words, text=None):
    return subprocess.run(
        ['kcat', '-b', b.kafka, *words],
        input=text,
        capture_output=True,
        text=True,
        check=True,
        timeout=60,
        **({} if text else {'stdin': subprocess.DEVNULL}),
    ).stdout


def consume(b, topic):
    """(offset, key, length of the value) of each record; a tombstone's is -1."""
    lines = kcat(b, '-C', '-t', topic, '-e', '-q', '-o', 'beginning', '-f', '%o %k %S\n').splitlines()
    return [(int(o), k, int(n)) for o, k, n in (line.split() for line in lines)]


def compact(d, b, *words):
    return run(
        'compact',
        *words,
        '-d',
        f'{d}/data',
        '--bind',
        '127.0.0.1',
        '--http-port',
        b.addresses['http'].rsplit(':', 1)[1],
        timeout=60,
    )


def ask(b, path, method='GET', **headers):
    return web.ask(b, f'{method} {path}', {k.replace('_', '-'): v for k, v in headers.items()}, patience_s=20)


def test_the_newest_record_of_each_key_stays(d):
    if not shutil.which('kcat'):
        pytest.skip('kcat is missing')
    with Daemon(
        f'{d}/data',
        '--log-cleanup-policy',
        'compact',
        '--log-cleaner-delete-retention-ms',
        '0',
        '--log-cleaner-backoff-ms',
        '60000',
    ) as b:
        kcat(b, '-P', '-t', 't', '-K', ':', text=''.join(f'k{i % KEYS}:value {i}\n' for i in range(20000)))
        kcat(b, '-P', '-t', 't', '-K', ':', '-Z', text='k0:\nk1:\n')
        out = compact(d, b, 'now')
        assert (
            out.returncode == 0
            and out.stdout.startswith('idle')
            and ('t ' in out.stdout) == (setups.NAME != 'bystander')
        ), out
        got = consume(b, 't')
        assert [k for _, k, _ in got] == [f'k{i}' for i in range(2, KEYS)] + ['k0', 'k1'], got
        assert got[0][0] == 20000 - KEYS + 2 and got[-1] == (20001, 'k1', -1), got
        kcat(b, '-P', '-t', 't', '-K', ':', text='k2:new\n')
        assert compact(d, b, 'now').returncode == 0
        want = [f'k{i}' for i in range(3, KEYS)] + ['k2']  # the tombstones' time was over
        assert [k for _, k, _ in consume(b, 't')] == want
        assert b.kill() is not None
    with Daemon(f'{d}/data') as b:
        assert [k for _, k, _ in consume(b, 't')] == want
        assert b.stop() == 0


def test_a_disabled_cleaner_says_so(d):
    with Daemon(f'{d}/data', '--log-cleaner-enable', 'false') as b:
        out = compact(d, b, 'now')
        assert out.returncode == 1 and 'log.cleaner.enable=false' in out.stderr, out
        assert compact(d, b, 'status').stdout.startswith('idle')


def test_who_may_change_options(d):
    with Daemon(f'{d}/data') as b:
        path = f'{d}/data/admin.key'
        assert stat.S_IMODE(os.stat(path).st_mode) == 0o600
        key = open(path).read().strip()
        assert ask(b, '/admin/options?prefix=log.cleaner.hours') == (200, {'log.cleaner.hours': ''})
        assert ask(b, '/admin/options', Via='1.1 proxy')[0] == 401
        assert ask(b, '/admin/options', Host='example.com')[0] == 401
        assert ask(b, '/admin/options', Origin='http://example.com', X_API_Key=key)[0] == 403
        assert ask(b, '/admin/options?log.cleaner.hours=1-2', 'POST')[0] == 401
        assert ask(b, '/admin/options?log.cleaner.hours=1-2', 'POST', X_API_Key=key[:-1] + 'x')[0] == 401
        assert ask(b, '/admin/options?log.cleaner.hours=1-2', 'POST', Authorization=f'Bearer {key}') == (200, {})
        status, why = ask(b, '/admin/options?log.cleaner.hours=25-2', 'POST', X_API_Key=key)
        assert status == 400 and '25-2' in why['error'], why
        assert '1-2' in compact(d, b, 'schedule').stdout
        assert compact(d, b, 'schedule', '22-6').returncode == 0 and '22-6' in compact(d, b, 'schedule').stdout
        assert compact(d, b, 'schedule', 'always').returncode == 0 and '22-6' not in compact(d, b, 'schedule').stdout
        assert ask(b, '/admin/nothing')[0] == 404
        assert b.stop() == 0
    assert compact(d, b, 'now').returncode == 1  # nobody answers
    assert run('compact', 'later').returncode == 2
