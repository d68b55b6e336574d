"""Damage, and what is left of a data directory afterwards: with kcat against a real chronikd. What a repair keeps, a consumer
must get; only the batches that were hit may be missing, and nobody waits for them."""

import glob
import json
import os
import pathlib
import re
import shutil
import subprocess
import time
import urllib.request

import pytest

from lib import Daemon, run, setups

TOPICS = ('a', 'b', 'c', 'd')
RECORDS = 15000  # in each
RECORD = re.compile(rb'([a-d]) (\d+) x{64}')


def kcat(b, *words, text=None):
    return subprocess.run(
        ['kcat', '-b', b.kafka, *words],
        input=text,
        capture_output=True,
        text=True,
        check=True,
        timeout=100,
        **({} if text else {'stdin': subprocess.DEVNULL}),
    ).stdout


def consume(b, topic):
    return kcat(b, '-C', '-t', topic, '-e', '-q', '-o', 'beginning').splitlines()


def fill(d, width, *options, rotation='2MB'):
    """Four topics with packs; what was put into each."""
    lines = {t: [f'{t} {i} {"x" * width}' for i in range(RECORDS)] for t in TOPICS}
    with Daemon(f'{d}/data', '--wal-rotation-size', rotation, '--wal-budget-bytes', '64MB') as b:
        for t in TOPICS:
            kcat(b, '-P', '-t', t, '-X', 'acks=all', *options, text='\n'.join(lines[t]) + '\n')
        until = time.monotonic() + 30
        while len(glob.glob(f'{d}/data/packs/*.pack')) < 2:
            assert time.monotonic() < until, 'no packs are made'
            time.sleep(0.02)
        assert b.stop() == 0
    return lines


def spoil(d, pattern):
    """Damages one record in a file that matches. It is an old one, since the log may still have the newest.

    A stop can leave a pack beside the one that has replaced it, so all copies of the record are hit."""
    files = {path: path.read_bytes() for path in pathlib.Path(d, 'data/packs').iterdir()}
    found = (RECORD.search(content, len(content) * 2 // 5) for path, content in files.items() if path.match(pattern))
    record = min(filter(None, found), key=lambda m: (m[1], int(m[2])))[0]
    for path, content in files.items():
        if record in content:
            path.write_bytes(content.replace(record, record.upper()))
    return record


def is_uploaded(d, record):
    files = pathlib.Path(setups.of(f'{d}/data').folder).rglob('*.segment') if setups.NAME == 'store' else ()
    return any(record in path.read_bytes() for path in files)


def expect(result, code, *texts):
    out = result.stdout + result.stderr
    assert result.returncode == code, f'exit code {result.returncode}, expected {code}:\n{out}'
    for t in texts:
        assert t in out, f'{t!r} is not in:\n{out}'
    return out


def repair(d, width, path_of, per_batch, *options, **more):
    if not shutil.which('kcat'):
        pytest.skip('kcat is missing')
    lines = fill(d, width, *options, **more)
    least = 0 if is_uploaded(d, spoil(d, path_of)) else 1
    expect(run('fsck', '-d', f'{d}/data'), 1, 'fails its checksum', 'quarantine')
    out = expect(run('fsck', 'quarantine', '-d', f'{d}/data'), 0, 'put aside')
    assert 'cannot' not in out, out
    expect(run('fsck', '-d', f'{d}/data'), 0, 'are empty; they were lost')
    missing = 0
    with Daemon(f'{d}/data') as b:
        for t in TOPICS:
            lines[t].append(f'{t} {RECORDS} end')  # what was hit may have been the last: a consumer must get beyond it
            kcat(b, '-P', '-t', t, '-X', 'acks=all', text=lines[t][-1] + '\n')
            got = consume(b, t)
            gone = sorted(set(range(RECORDS + 1)) - {int(line.split()[1]) for line in got})
            assert got == [line for i, line in enumerate(lines[t]) if i not in set(gone)], (
                f'{t}: other records than there were'
            )
            if gone:
                assert gone[-1] - gone[0] + 1 == len(gone), f'{t}: more than one place'
            missing += len(gone)
        assert b.stop() == 0
    assert least <= missing <= 2 * per_batch, f'{missing} records are missing'


def test_only_the_batch_that_was_hit_is_lost(d):
    repair(d, 200, '*', 50, '-X', 'batch.num.messages=50')


def test_also_where_a_file_of_the_log_stays_with_its_pack(d):
    repair(
        d,
        600,
        '*.wal',
        2000,
        '-X',
        'batch.num.messages=2000',
        '-X',
        'batch.size=4000000',
        '-X',
        'linger.ms=1000',
        rotation='8MB',
    )  # several batches a file, so that it is worth keeping


def get(b, path):
    with urllib.request.urlopen(f'http://{b.addresses["http"]}{path}', timeout=20) as answer:
        return answer.read().decode()


def test_a_pack_that_cannot_be_opened_is_told_of_and_repaired(d):
    """Its last bytes are damaged. The log names topic and partition, /health and /metrics count, and a repair loses nothing.

    All packs are hit, since sorting and merging change their order."""
    if not shutil.which('kcat'):
        pytest.skip('kcat is missing')
    lines = fill(d, 200)
    with Daemon(f'{d}/data') as b:
        assert json.loads(get(b, '/health')) == {'status': 'ok'}
        assert '\nchronik_damaged_places_total 0\n' in get(b, '/metrics')
        b.stop()
    if os.path.exists(f'{d}/data/packs/catalog'):
        os.unlink(f'{d}/data/packs/catalog')  # else the pack is opened by its first reader
    for pack in glob.glob(f'{d}/data/packs/*.pack'):
        with open(pack, 'r+b') as f:
            f.seek(-64, os.SEEK_END)
            f.write(b'x' * 64)
    with Daemon(f'{d}/data') as b:
        health = json.loads(get(b, '/health'))
        assert health['status'] == 'ok' and health['damaged'] > 0, health
        assert f'\nchronik_damaged_places_total {health["damaged"]}\n' in get(b, '/metrics')
        assert b.says('the trailer is damaged'), b.logged()
        if setups.NAME != 'store':  # a store may have all of the pack's records by now, so that no partition lacks any
            assert b.says('partition 0 of topic a is damaged'), b.logged()
        b.stop()
    said = expect(run('fsck', 'quarantine', '-d', f'{d}/data'), 0, 'put aside')
    assert 'lost: 0 entries' in said or 'other packs have all of it' in said, said  # a merge may have replaced it
    expect(run('fsck', '-d', f'{d}/data'), 0)
    with Daemon(f'{d}/data') as b:
        assert json.loads(get(b, '/health')) == {'status': 'ok'}
        for t in TOPICS:
            assert consume(b, t) == lines[t]
        assert b.stop() == 0


def test_a_log_that_is_missing_is_missed(d):
    """Its volume is not mounted, say: an empty directory, or none."""
    if not shutil.which('kcat'):
        pytest.skip('kcat is missing')
    lines = [f'record {i}' for i in range(796)]
    with Daemon(f'{d}/data') as b:
        kcat(b, '-P', '-t', 'a', '-X', 'acks=all', text='\n'.join(lines) + '\n')
        b.kill()
    shutil.rmtree(f'{d}/data/packs')
    os.rename(f'{d}/data/wal', f'{d}/wal')
    for there in (False, True):
        if there:
            os.mkdir(f'{d}/data/wal')
        expect(run('-d', f'{d}/data', '--kafka-port', '0', '--http-port', '0'), 1, f'{d}/data/wal', 'missing', 'mount')
        expect(run('fsck', '-d', f'{d}/data'), 1, f'{d}/data/wal', 'missing', 'mount')
    assert os.listdir(f'{d}/data/wal') == []
    os.rmdir(f'{d}/data/wal')
    os.rename(f'{d}/wal', f'{d}/data/wal')
    with Daemon(f'{d}/data') as b:
        assert consume(b, 'a') == lines
        assert b.stop() == 0
