"""chronikd store check, the store as the broker uses it (prog_store), and a broker with a bucket, against a real S3 server: versitygw, which checks signatures,
clocks and checksums, and keeps its objects in a directory. It is built from source on the first run, and kept in the tests' cache.

Skipped where Go is missing or too old. Ends with `N passed, M failed`."""

import glob
import os
import re
import shutil
import subprocess
import time

import pytest

from lib import BUILD, Daemon, raw, run
from lib.store_faults import proxy
from lib.stores import FITS, until
from lib.stores import s3 as server
from lib.web import metric

NOT_LEADER = 6  # Fetch 4 has no KAFKA_STORAGE_ERROR


def objects(directory):
    return [f for d, _, files in os.walk(f'{directory}/s3/events') for f in files]


def test_a_bucket_will_do(directory):
    with server(directory) as env:
        for words, more in (
            (['s3://events/a/b'], {}),
            (['s3://events'], {}),
            ([], {'OBJECT_STORE_BACKEND': 's3', 'S3_BUCKET': 'events', 'S3_PREFIX': 'x'}),
        ):
            r = run('store', 'check', *words, env={**env, **more}, timeout=60)
            assert r.returncode == 0 and r.stdout.endswith(FITS) and r.stdout.count('\n') == 9, (r.stdout, r.stderr)
        assert objects(directory) == [], objects(directory)


def test_what_is_wrong_is_said(directory):
    with server(directory) as env:
        for url, more, said in (
            ('s3://other', {}, 'there is no such bucket'),
            ('s3://events', {'S3_ACCESS_KEY': 'AKIAOTHER'}, 'does not know the access key'),
            ('s3://events', {'S3_SECRET_KEY': 'other'}, 'the secret key is not that of the access key'),
            ('s3://events', {'S3_REGION': 'us-east-1'}, 'set S3_REGION=eu-west-3'),
            ('s3://events', {'S3_ACCESS_KEY': ''}, 'set S3_ACCESS_KEY and S3_SECRET_KEY'),
        ):
            r = run('store', 'check', url, env={**env, **more}, timeout=60)
            assert r.returncode == 1 and said in r.stderr and r.stderr.count('\n') == 1, (url, more, r.stdout, r.stderr)
        r = run('store', 'check', 'ftp://events', env=env)
        assert r.returncode == 2, r.stderr


def test_as_the_broker_will_use_it(directory):
    with server(directory) as env:
        r = subprocess.run(
            [f'{BUILD}/storage/prog_store', 's3://events/some/prefix'],
            env=env,
            capture_output=True,
            text=True,
            timeout=300,
            check=False,
        )
        assert r.returncode == 0, r.stderr
        assert objects(directory) == [], objects(directory)


def value(n):
    return (b'record %d ' % n) * 5000


def append(broker, first, count, left_out=0):
    c = raw.Connection(broker.kafka)
    for n in range(first, first + count):
        assert c.produce('kept', raw.batch([value(n)])) == (0, n + left_out)
    c.close()


def check(broker, count):
    c = raw.Connection(broker.kafka)
    assert c.read_all('kept') == [value(n) for n in range(count)]
    c.close()


def test_old_records_live_in_the_bucket(directory):
    """They leave the disk, and are read from the bucket, whenever the broker is killed; while there is no bucket it goes on without it."""
    options = ('--wal-rotation-size', '400000', '--object-store-local-bytes', '1')
    data, names = f'{directory}/data', {'OBJECT_STORE_BACKEND': 's3', 'S3_BUCKET': 'events', 'S3_PREFIX': 'some'}
    with server(directory) as env:
        for turn in range(4):
            with Daemon(data, *options, env={**env, **names}) as broker:
                if turn == 0:
                    c = raw.Connection(broker.kafka)
                    c.create_topic('kept')
                    c.close()
                check(broker, 30 * turn)
                before = metric(broker, 'chronik_store_segments')
                append(broker, 30 * turn, 30)
                until(
                    lambda: (
                        metric(broker, 'chronik_store_segments') > before
                        and metric(broker, 'chronik_store_evicted_bytes_total') > 0
                        and metric(broker, 'chronik_packs_live_bytes') < 600000
                    ),
                    broker.logged(),
                )
                check(broker, 30 * (turn + 1))
        assert len(objects(directory)) > 4, objects(directory)
    with Daemon(data, *options, env={**env, **names}) as broker:  # the server has gone
        append(broker, 120, 30)
        c = raw.Connection(broker.kafka)
        assert c.end_offset('kept') == (0, 150)
        began = time.monotonic()
        error, _, found = c.fetch('kept', 0)  # clients wait for 30 s
        assert error != 0 and not found and time.monotonic() - began < 25, (error, time.monotonic() - began)
        c.close()
        began = time.monotonic()
        assert broker.stop() == 0 and time.monotonic() - began < 20, broker.logged()  # it gives up on the last copy
    with server(directory) as env, Daemon(data, *options, env={**env, **names}) as broker:
        check(broker, 150)


def test_a_lost_node_comes_back_from_the_bucket(directory):
    options = ('--wal-rotation-size', '400000', '--object-store-local-bytes', '1', '--object-store-upload-rate', '5MB')
    data, url = f'{directory}/data', 's3://events/prod'
    with server(directory) as env:
        with Daemon(data, *options, '--object-store-url', url, env=env) as broker:
            c = raw.Connection(broker.kafka)
            c.create_topic('kept')
            c.close()
            append(broker, 0, 40)
            r = run(
                'backup',
                'now',
                '--data-dir',
                data,
                '--http-port',
                broker.addresses['http'].split(':')[1],
                env=env,
                timeout=60,
            )
            assert r.returncode == 0, r.stderr
        shutil.rmtree(data)
        r = run('backup', 'verify', url, env=env, timeout=60)
        assert r.returncode == 0 and 'all of them intact' in r.stdout, (r.stdout, r.stderr)
        with Daemon(data, *options, '--recover-from', url, env=env) as broker:
            check(broker, 40)
            append(broker, 40, 5, left_out=1 << 30)
            check(broker, 45)


def test_a_bucket_that_ignores_the_condition_is_called_unprotected(directory):
    def drop_condition(request):
        """The condition is signed, so this removes the object instead."""
        path = f'{directory}/s3{request.path}'
        if request.command == 'PUT' and os.path.exists(path):
            os.remove(path)

    with server(directory) as direct, proxy(direct, 'S3_ENDPOINT', drop_condition) as careless:
        for env in careless, direct:
            r = run('store', 'check', 's3://events', env=env, timeout=60)
            assert r.returncode == 0 and ('unprotected' in r.stdout) == (env is careless), (r.stdout, r.stderr)
            with Daemon(f'{directory}/data', '--object-store-url', 's3://events', env=env) as broker:
                assert ('unprotected' in broker.logged()) == (env is careless), broker.logged()
            r = run(
                'start',
                '--data-dir',
                f'{directory}/second',
                '--bind',
                '127.0.0.1',
                '--kafka-port',
                '0',
                '--http-port',
                '0',
                '--object-store-url',
                's3://events',
                env=env,
            )
            assert r.returncode == 1 and 'belongs to another cluster' in r.stderr, r.stderr


def test_a_second_node_that_starts_while_the_bucket_is_down_stores_nothing(directory):
    faults = [None]
    with server(directory) as direct, proxy(direct, 'S3_ENDPOINT', lambda _: faults[-1]) as env:
        with Daemon(
            f'{directory}/first', '--object-store-url', 's3://events', '--object-store-backup-ms', '0', env=env
        ):
            faults.append('503')
        with Daemon(
            f'{directory}/second', '--object-store-url', 's3://events', '--object-store-backup-ms', '100', env=env
        ) as second:
            assert second.says('cannot be used now'), second.logged()
            faults.append(None)
            until(lambda: 'belongs to another cluster' in second.logged(), second.logged)
        assert set(objects(directory)) == {
            'chronik.json',
            *map(os.path.basename, glob.glob(f'{directory}/s3/events/id/*')),
        }  # the first may have made an id


def test_a_late_request_does_not_damage_the_copy(directory):
    """A part of the log is held up on its way. It arrives when a later copy has stored a longer part under the same key."""
    held, armed = [], []

    def hold(request):
        if held or not armed or request.command != 'PUT' or '.wal' not in request.path:
            return None
        held.append((request, request.rfile.read(int(request.headers['content-length']))))
        request.wfile.write(b'HTTP/1.1 400 Bad Request\r\ncontent-length: 0\r\nconnection: close\r\n\r\n')
        return 'refuse'

    data = f'{directory}/data'
    with server(directory) as direct, proxy(direct, 'S3_ENDPOINT', hold) as env:
        with Daemon(data, '--object-store-url', 's3://events', env=env) as broker:
            until(lambda: metric(broker, 'chronik_backup_timestamp_seconds'), broker.logged)
            armed.append(True)
            c = raw.Connection(broker.kafka)
            c.create_topic('kept')
            c.close()
            for turn in 0, 1:
                append(broker, turn, 1)
                r = run(
                    'backup',
                    'now',
                    '--data-dir',
                    data,
                    '--http-port',
                    broker.addresses['http'].split(':')[1],
                    timeout=60,
                )
                assert r.returncode == 1 - turn, r.stderr
        request, body = held[0]
        request.forward(body)
        r = run('backup', 'verify', 's3://events', env=direct, timeout=60)
        assert r.returncode == 0, r.stderr


def test_a_missing_object_is_an_error_and_no_gap(directory):
    """CORRUPT_MESSAGE, unless the broker still has the record in memory."""
    options = ('--wal-rotation-size', '400000', '--object-store-local-bytes', '1', '--object-store-url', 's3://events')
    with server(directory) as env:
        for opened in True, False:
            with Daemon(f'{directory}/data', *options, env=env) as broker:
                c = raw.Connection(broker.kafka)
                if opened:
                    c.create_topic('kept')
                    append(broker, 0, 40)
                    until(
                        lambda b=broker: (
                            metric(b, 'chronik_store_evicted_bytes_total') > 1000000
                            and metric(b, 'chronik_packs_live_bytes') < 600000
                        ),
                        broker.logged,
                    )
                    os.rename(f'{directory}/s3/events/segments', f'{directory}/away')
                error, _, found = c.fetch('kept', 0)
                assert (error == 2 and not found) or value(0) in found, (opened, error, found[:100], broker.logged())
                c.close()


def test_a_refused_read_does_not_blame_the_disk(directory):
    def choose(request):
        refused = code and request.command == 'GET' and '/segments/' in request.path
        return (400, [], f'<Error><Code>{code}</Code></Error>'.encode()) if refused else None

    options, code = (
        ('--wal-rotation-size', '400000', '--object-store-local-bytes', '1', '--object-store-url', 's3://events'),
        None,
    )
    with server(directory) as direct, proxy(direct, 'S3_ENDPOINT', choose) as env:
        with Daemon(f'{directory}/data', *options, env=env) as broker:
            raw.Connection(broker.kafka).create_topic('kept')
            append(broker, 0, 40)
            until(
                lambda: (
                    metric(broker, 'chronik_store_evicted_bytes_total') > 1000000
                    and metric(broker, 'chronik_packs_live_bytes') < 600000
                ),
                broker.logged,
            )
            assert broker.stop() == 0
        for refusal, remedy in (
            ('KMS.DisabledException', 'check its state in KMS'),
            ('NobodyKnowsThis', 'tests the object store. [read-failing]'),
        ):
            with Daemon(f'{directory}/data', *options, env=env) as broker:
                code, c = refusal, raw.Connection(broker.kafka)
                errors = {
                    c.fetch('kept', offset)[0] for offset in range(0, 40, 4)
                }  # some records may still be on the disk
                assert errors - {0} == {NOT_LEADER} and broker.says(remedy) and 'disk may be' not in broker.logged(), (
                    errors,
                    broker.logged(),
                )
                code = None
                until(lambda c=c: value(0) in c.fetch('kept', 0)[2], broker.logged)


def test_libraries_are_loaded_only_for_a_bucket(directory):
    with server(directory) as env:
        for options in (), ('--object-store-url', 's3://events'):
            with (
                Daemon(f'{directory}/data', *options, env=env) as broker,
                open(f'/proc/{broker.process.pid}/maps') as maps,
            ):
                assert set(re.findall('libcurl|libxml2', maps.read())) == ({'libcurl', 'libxml2'} if options else set())


def test_a_certificate_is_checked(directory):
    cert, key = f'{directory}/cert.pem', f'{directory}/key.pem'
    try:
        subprocess.run(
            [
                'openssl',
                'req',
                '-x509',
                '-newkey',
                'rsa:2048',
                '-nodes',
                '-days',
                '2',
                '-subj',
                '/CN=test',
                '-addext',
                'subjectAltName=IP:127.0.0.1',
                '-keyout',
                key,
                '-out',
                cert,
            ],
            check=True,
            capture_output=True,
        )
    except FileNotFoundError:
        pytest.skip('openssl is missing')
    with server(directory, '--cert', cert, '--key', key) as env:
        r = run('store', 'check', 's3://events', env={**env, 'SSL_CERT_FILE': cert}, timeout=60)
        assert r.returncode == 0 and r.stdout.endswith(FITS), (r.stdout, r.stderr)
        r = run('store', 'check', 's3://events', env=env, timeout=60)
        assert r.returncode == 1 and 'certificate' in r.stderr, (r.stdout, r.stderr)


def test_the_clock_may_be_wrong(directory):
    """faketime sets chronikd's back by two hours: the store's counts, and that is told."""
    with server(directory) as env:
        try:
            r = subprocess.run(
                ['faketime', '-f', '-2h', f'{BUILD}/bin/chronikd', 'store', 'check', 's3://events'],
                env=env,
                capture_output=True,
                text=True,
                timeout=120,
                check=False,
            )
        except FileNotFoundError:
            pytest.skip('faketime is missing')
        assert r.returncode == 0 and re.search(
            "this machine's clock is 7[12].. s behind(.|\n)* are 7[12].. s apart", r.stdout
        ), (r.stdout, r.stderr)
