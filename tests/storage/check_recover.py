"""A data directory is lost, and made anew from its copy in the object store: with what was acknowledged before the copy, and with groups' offsets. Ends with
`N passed, M failed`."""

import contextlib
import glob
import os
import re
import shutil
import subprocess
import time

from lib import CHRONIKD, Daemon, clean_env, raw, run, waiting
from lib.web import ask, metric

LEAP = 1 << 30  # offsets that a recovery leaves out
SMALL = ('--wal-rotation-size', '400000', '--object-store-local-bytes', '1', '--object-store-backup-ms', '100')


def until(condition, what):
    waiting.until(condition, what, 60, transient=())


def copied(broker):
    """When the copy was made that there is; 0: there is none."""
    return metric(broker, 'chronik_backup_timestamp_seconds')


def wait_copied(broker):
    now = time.time()
    until(lambda: copied(broker) > now, f'no copy is made: {broker.logged()}')


def value(n):
    return (b'record %d ' % n) * 3000


def append(broker, first, count, leaps=0):
    c = raw.Connection(broker.kafka)
    if first == 0:
        c.create_topic('kept')
    for n in range(first, first + count):
        assert c.produce('kept', raw.batch([value(n)])) == (0, n + leaps * LEAP)
    c.close()


def check(broker, count):
    c = raw.Connection(broker.kafka)
    assert c.read_all('kept') == [value(n) for n in range(count)]
    c.close()


def refusal(data, *options):
    r = run('start', '--data-dir', data, '--bind', '127.0.0.1', '--kafka-port', '0', '--http-port', '0', *options)
    assert r.returncode == 1, r.stderr
    return r.stderr


def test_a_list_may_not_name_files_outside_the_directory(directory):
    os.mkdir(f'{directory}/store')
    with Daemon(f'{directory}/data', *SMALL, '--object-store-url', f'file://{directory}/store') as broker:
        wait_copied(broker)
    lines = b'chronik-backup=1\n../outside@0000000000000001 0 1 00000000\n'
    for path in glob.glob(f'{directory}/store/backup/*/lists/*'):
        with open(path, 'wb') as f:
            f.write(lines + b'end %08x\n' % raw.crc32c(lines))
    r = run(
        'start',
        '--data-dir',
        f'{directory}/new',
        '--bind',
        '127.0.0.1',
        '--kafka-port',
        '0',
        '--http-port',
        '0',
        '--recover-from',
        f'file://{directory}/store',
    )
    assert r.returncode == 1 and 'the list is damaged' in r.stderr and not os.path.exists(f'{directory}/outside'), (
        r.stderr
    )


def test_a_lost_directory_comes_back(directory):
    data, store = f'{directory}/data', f'file://{directory}/store'
    os.mkdir(f'{directory}/store')
    with Daemon(data, *SMALL, '--object-store-url', store) as broker:
        append(broker, 0, 60)
        wait_copied(broker)
        append(broker, 60, 1)  # whether this one is in a copy nobody knows
    shutil.move(data, f'{directory}/old')

    for verb in 'list', 'verify':
        r = run('backup', verb, store)
        assert r.returncode == 0 and re.search(r'newest backup .*\n.* \d+ files', r.stdout), (r.stdout, r.stderr)
    with Daemon(data, *SMALL, '--recover-from', store) as broker:
        assert broker.says('has been recovered'), broker.logged()
        c = raw.Connection(broker.kafka)
        end = c.end_offset('kept')[1] - LEAP
        c.close()
        assert end in (60, 61), end
        check(broker, end)
        append(broker, end, 10, leaps=1)
        wait_copied(broker)
    with Daemon(data, *SMALL, '--recover-from', store) as broker:  # the same words do no harm
        assert broker.says('nothing is recovered'), broker.logged()
        check(broker, end + 10)
        assert 'goes on elsewhere' in refusal(
            f'{directory}/old', '--object-store-url', store
        )  # the lost machine is found again
        wait_copied(broker)
    shutil.rmtree(data)
    with Daemon(data, *SMALL, '--recover-from', store) as broker:
        check(broker, end + 10)
        append(broker, end + 10, 1, leaps=2)


def test_samples_reach_across_the_gap(directory):
    """SQL's columns and search's scores come from the newest records, which lie before the offsets that are left out."""

    def answers(broker):
        hits = ask(broker, 'GET /t/_search?q=city:oslo&sort=_score')[1]['hits']['hits']
        return ask(broker, 'GET /_sql/describe/t'), [hit['_score'] for hit in hits]

    data, store = f'{directory}/data', f'file://{directory}/store'
    os.mkdir(f'{directory}/store')
    with (
        Daemon(data, *SMALL, '--object-store-url', store) as broker,
        contextlib.closing(raw.Connection(broker.kafka)) as c,
    ):
        c.create_topic('t')
        assert c.produce(
            't', raw.batch([b'{"city":"Oslo"}', *[b'{"city":"Rome","degrees":21}'] * 300, b'{"city":"Bern"}'])
        ) == (0, 0)
        before = answers(broker)
        assert 'degrees' in str(before[0]) and before[1][0] > 0, before
        wait_copied(broker)
    for _ in range(2):
        shutil.rmtree(data)
        with Daemon(data, *SMALL, '--recover-from', store) as broker:
            assert answers(broker) == before
            wait_copied(broker)


def test_a_copy_of_an_earlier_release_is_recovered_and_replaced(directory):
    """Its keys have no tags, and its lists are numbered."""
    data, store = f'{directory}/data', f'{directory}/store'
    os.mkdir(store)
    with Daemon(data, *SMALL, '--object-store-url', f'file://{store}') as broker:
        append(broker, 0, 5)
        wait_copied(broker)
    shutil.rmtree(data)
    [folder] = glob.glob(f'{store}/backup/*')
    with open(max(glob.glob(f'{folder}/lists/*'))) as f:
        parts = [line.split() for line in f.readlines()[1:-1]]
    for name, position, _, _, tag in parts:
        os.rename(f'{folder}/parts/{name}-{position}-{tag}', f'{folder}/parts/{name}-{position}')
    for path in glob.glob(f'{folder}/lists/*'):
        os.remove(path)
    lines = ''.join(['chronik-backup=1\n', *(' '.join(part[:4]) + '\n' for part in parts)]).encode()
    with open(f'{folder}/lists/00000000-0000000007', 'wb') as f:
        f.write(lines + b'end %08x\n' % raw.crc32c(lines))
    with Daemon(data, *SMALL, '--recover-from', f'file://{store}') as broker:
        check(broker, 5)
        wait_copied(broker)
    assert not os.path.exists(f'{folder}/lists/00000000-0000000007')
    assert not any(os.path.exists(f'{folder}/parts/{part[0]}-{part[1]}') for part in parts)
    assert run('backup', 'verify', store).returncode == 0


def test_a_file_that_grows_slowly_has_few_parts(directory):
    store = f'{directory}/store'
    os.mkdir(store)
    with Daemon(
        f'{directory}/data', '--object-store-backup-ms', '1', '--object-store-url', f'file://{store}'
    ) as broker:
        for n in range(40):
            append(broker, n, 1)
            wait_copied(broker)
    assert len(glob.glob(f'{store}/backup/*/parts/wal/*')) < 20
    for _ in range(2):  # the copy before the newest one is whole, too
        assert run('backup', 'verify', store).returncode == 0
        os.remove(max(glob.glob(f'{store}/backup/*/lists/*')))


def test_uploads_keep_to_their_rate(directory):
    """A slow machine only makes it slower. A stop does not wait for the upload."""
    data, store = f'{directory}/data', f'file://{directory}/store'
    os.mkdir(f'{directory}/store')
    with Daemon(
        data, '--object-store-backup-ms', '1', '--object-store-url', store, '--object-store-upload-rate', '1MB'
    ) as broker:
        began = time.monotonic()
        append(broker, 0, 30)
        wait_copied(broker)
        assert time.monotonic() - began > 0.9 * sum(len(value(n)) for n in range(30)) / 1e6
    with Daemon(
        data, '--object-store-backup-ms', '1', '--object-store-url', store, '--object-store-upload-rate', '1'
    ) as broker:
        append(broker, 30, 200)
        assert broker.stop(timeout=30) == 0
    assert run('backup', 'verify', store).returncode == 0


def test_a_damaged_list_does_not_stop_copies(directory):
    data, store = f'{directory}/data', f'{directory}/store'
    os.mkdir(store)
    for _ in range(2):
        with Daemon(data, *SMALL, '--object-store-url', f'file://{store}') as broker:
            wait_copied(broker)
        assert run('backup', 'verify', store).returncode == 0
        for path in glob.glob(f'{store}/backup/*/lists/*'):
            os.truncate(path, 40)


def test_a_recovery_that_was_cut_off_begins_anew(directory):
    data, store = f'{directory}/data', f'file://{directory}/store'
    os.mkdir(f'{directory}/store')
    with Daemon(data, *SMALL, '--object-store-url', store) as broker:
        append(broker, 0, 5)
        wait_copied(broker)
    shutil.rmtree(data)
    os.makedirs(f'{data}/wal')
    for name in 'recovering', 'wal/00000000000000000001.wal':
        with open(f'{data}/{name}', 'w') as f:
            f.write('half of it')
    r = run('start', '--data-dir', data, '--kafka-port', '0', '--http-port', '0')
    assert r.returncode != 0 and 'start again with the same recover.from' in r.stderr, r.stderr
    with Daemon(data, *SMALL, '--recover-from', store) as broker:
        check(broker, 5)


def test_a_recovered_directory_survives_a_power_cut(directory):
    store = f'file://{directory}/store'
    os.mkdir(f'{directory}/store')
    with Daemon(f'{directory}/data', *SMALL, '--object-store-url', store) as broker:
        append(broker, 0, 2)
        wait_copied(broker)
    with Daemon(f'{directory}/new', '--debug-lossy-disk', '--recover-from', store) as broker:
        append(broker, 2, 1, leaps=1)
        assert broker.says('recovered topic kept: 1 partitions, 2 offsets'), broker.logged()
    with Daemon(f'{directory}/new', '--object-store-url', store) as broker:
        check(broker, 3)


def test_a_recovered_node_goes_on_in_a_new_store(directory):
    old, new, third = (f'file://{directory}/{name}' for name in ('old', 'new', 'third'))
    for url in old, new, third:
        os.mkdir(url.removeprefix('file://'))
    with Daemon(f'{directory}/first', '--object-store-url', old, '--object-store-backup-ms', '100') as broker:
        append(broker, 0, 2)
        wait_copied(broker)
    with Daemon(
        f'{directory}/second', '--recover-from', old, '--object-store-url', new, '--object-store-backup-ms', '100'
    ) as broker:
        append(broker, 2, 1, leaps=1)
        wait_copied(broker)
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
        '--recover-from',
        old,
        '--object-store-url',
        third,
    )
    assert r.returncode != 0 and "it is not the store with this cluster's records" in r.stderr, r.stderr
    with Daemon(f'{directory}/last', '--recover-from', new, '--object-store-url', new) as broker:
        check(broker, 3)


def test_a_copy_of_this_moment(directory):
    data, store = f'{directory}/data', f'{directory}/store'
    os.mkdir(store)
    with Daemon(data, '--object-store-url', f'file://{store}') as broker:
        append(broker, 0, 5)
        words = '--data-dir', data, '--http-port', broker.addresses['http'].split(':')[1]
        r = run('backup', 'now', *words)
        assert r.returncode == 0, r.stderr
        shutil.rmtree(store)
        r = run('backup', 'now', *words)
        assert r.returncode == 1 and 'could not be copied' in r.stderr, r.stderr
        assert metric(broker, 'chronik_store_upload_failures_total') > 0
    with Daemon(f'{directory}/other') as broker:
        r = run(
            'backup', 'now', '--data-dir', f'{directory}/other', '--http-port', broker.addresses['http'].split(':')[1]
        )
        assert r.returncode == 1 and 'backups are off' in r.stderr, r.stderr


def test_what_is_not_there_cannot_be_recovered(directory):
    os.mkdir(f'{directory}/store')
    r = run(
        'start',
        '--data-dir',
        f'{directory}/data',
        '--kafka-port',
        '0',
        '--http-port',
        '0',
        '--recover-from',
        f'{directory}/store',
    )
    assert r.returncode != 0 and 'no copy of a data directory' in r.stderr, r.stderr
    r = run('backup', 'verify', f'{directory}/store')
    assert r.returncode == 1 and 'no copy of a data directory' in r.stderr, r.stderr


def test_an_empty_node_cannot_hide_the_copy(directory):
    """Somebody forgets recover.from. The second turn has a store as earlier releases left it."""
    store = f'{directory}/store'
    os.mkdir(store)
    for said in 'belongs to another cluster', 'has the copy of another node':
        with Daemon(f'{directory}/data', *SMALL, '--object-store-url', f'file://{store}') as broker:
            wait_copied(broker)
        if 'copy' in said:
            os.remove(f'{store}/chronik.json')
        r = run(
            'start',
            '--data-dir',
            f'{directory}/empty',
            '--bind',
            '127.0.0.1',
            '--kafka-port',
            '0',
            '--http-port',
            '0',
            '--object-store-url',
            f'file://{store}',
        )
        assert (
            r.returncode == 1
            and said in r.stderr
            and all(words in r.stderr for words in ('cluster.peers', 'recover.from', 'loses newer records'))
        ), r.stderr
    with Daemon(f'{directory}/data', '--object-store-url', f'file://{store}'):
        assert os.path.exists(f'{store}/chronik.json') and len(os.listdir(f'{store}/backup')) == 1


def test_one_command_starts_a_node_and_replaces_it(directory):
    """The first copy comes at once, and a stop makes the last one."""
    store = f'{directory}/store'
    os.mkdir(store)
    options = '--recover-from', f'file://{store}', '--recover-optional', '--object-store-backup-ms', '1h'
    with Daemon(f'{directory}/data', *options, before=lambda: os.umask(0)) as broker:
        until(lambda: copied(broker), 'a new node makes no copy')
        append(broker, 0, 2)
        assert broker.stop() == 0
    assert {os.stat(path).st_mode & 0o777 for path in glob.glob(f'{store}/**/*', recursive=True)} == {0o640, 0o750}
    newest = max(glob.glob(f'{store}/backup/*/lists/*'))
    moment = time.strftime('as of %Y-%m-%d %H:%M:%S UTC', time.gmtime(int(newest.rsplit('-t', 1)[1]) // 1000))
    os.utime(newest, (time.time() + 3600,) * 2)  # a slow upload
    with Daemon(f'{directory}/new', *options) as broker:
        assert broker.says(moment), broker.logged()
        c = raw.Connection(broker.kafka)
        assert c.read_all('kept') == [value(0), value(1)], 'LOST what was acknowledged before the stop'
        c.close()


def test_a_running_node_ends_when_it_has_a_successor(directory):
    store = f'file://{directory}/store'
    os.mkdir(f'{directory}/store')
    with Daemon(f'{directory}/data', *SMALL, '--object-store-url', store) as old:
        wait_copied(old)
        run('backup', 'restore', '--yes', store, '--data-dir', f'{directory}/new')
        until(lambda: old.process.poll() is not None, 'the old node goes on')
        assert old.process.returncode > 0 and 'goes on elsewhere' in old.logged(), old.logged()


def test_missing_segments_are_noticed(directory):
    data, store, empty = f'{directory}/data', f'{directory}/store', f'{directory}/empty'
    os.mkdir(store)
    os.mkdir(empty)
    with Daemon(data, *SMALL, '--object-store-url', f'file://{store}') as broker:
        append(broker, 0, 40)
        until(lambda: metric(broker, 'chronik_store_evicted_bytes_total'), 'nothing leaves the disk')
    assert 'mount the directory' in refusal(data, '--object-store-url', f'file://{empty}') and not os.listdir(empty)
    with Daemon(data, '--object-store-url', f'file://{store}') as broker:
        check(broker, 40)
        assert broker.stop() == 0
    assert run('backup', 'verify', store).returncode == 0
    os.remove(min(glob.glob(f'{store}/segments/kept/0/*')))
    r = run('backup', 'verify', store)
    assert r.returncode == 1 and re.search(r'segments/kept/0/ lacks 1 of .* from offset 0 to', r.stdout), (
        r.stdout,
        r.stderr,
    )


def test_the_verbs_of_chronik_backup(directory):
    def backup(*words):
        r = subprocess.run(
            ['chronik-backup', *words],
            executable=CHRONIKD,
            env=clean_env(),
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
        return r.returncode, r.stdout + r.stderr

    data, new, store = f'{directory}/data', f'{directory}/new', f'file://{directory}/store'
    os.mkdir(f'{directory}/store')
    with Daemon(data, '--object-store-url', store) as broker:
        append(broker, 0, 3)
        assert backup('now', '--data-dir', data, '--http-port', broker.addresses['http'].split(':')[1]) == (0, '')
    for words, code, said in (
        ((), 2, 'restore [URL]'),
        (('list', store), 0, 'newest backup'),
        (('verify', store), 0, 'intact'),
        (('restore', '--yes', store, '--data-dir', data), 1, 'has data'),
        (('restore', '--yes', store, '--data-dir', new), 0, 'has been recovered'),
    ):
        result = backup(*words)
        assert result[0] == code and said in result[1], (words, result)
    with Daemon(new, '--object-store-url', store) as broker:
        check(broker, 3)


def test_damage_is_found(directory):
    data, store = f'{directory}/data', f'{directory}/store'
    os.mkdir(store)
    with Daemon(data, *SMALL, '--object-store-url', f'file://{store}') as broker:
        append(broker, 0, 5)
        wait_copied(broker)
    parts = [os.path.join(d, f) for d, _, files in os.walk(f'{store}/backup') for f in files if '/parts/' in d]
    with open(max(parts, key=os.path.getsize), 'r+b') as f:
        f.seek(100)
        f.write(b'\xff\xff')
    r = run('backup', 'verify', store)
    assert r.returncode == 1 and 'is damaged' in r.stderr, (r.stdout, r.stderr)
    r = run('backup', 'restore', '--yes', store, '--data-dir', f'{directory}/new')
    assert r.returncode == 1 and 'is damaged' in r.stderr and not glob.glob(f'{store}/backup/*/recovered-1'), (
        r.stdout,
        r.stderr,
    )
    assert 'is damaged' in refusal(f'{directory}/new', '--recover-from', f'file://{store}')
    assert not glob.glob(f'{store}/backup/*/recovered-1')
