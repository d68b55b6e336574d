"""chronik_node_backup under load, on a target that fails, and beside a stop or a kill."""

import itertools
import os
import shutil
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from lib import BUILD, PATIENCE_S, ROOT, clean_env, until
from lib.embedded import chronik
from lib.losses import LEAP

SMALL = {'wal_rotation_size': '1MB', 'offsets_topic_num_partitions': 1, 'transaction_state_log_num_partitions': 1}
EAGER = {'log_retention_check_interval_ms': 20, 'log_cleaner_backoff_ms': 20, 'expiry_grace_ms': 0}
KEYS = 7


@pytest.fixture(autouse=True)
def in_own_folder(d, monkeypatch):
    monkeypatch.chdir(d)


def refusal(call, *arguments):
    with pytest.raises(chronik.Error) as caught:
        call(*arguments)
    return caught.value.name


def numbers(node, topic):
    with node.consumer(topic, isolation_level='read_committed') as consumer:
        return [int(r.value[:9]) for r in consumer.records(chronik.UNTIL_END)]


def value(n, size):
    return (b'%09d' % n).ljust(size)


class Load:
    """Each writer counts up. `acknowledged` has their last numbers."""

    def __init__(self, node):
        self.node, self.acknowledged, self.over = node, {}, threading.Event()
        node.create_topic('expiring', retention_bytes=1_000_000)
        node.create_topic('compacted', cleanup_policy='compact', min_cleanable_dirty_ratio=0.01, segment_ms=100)
        self.producer = node.producer('p')
        self.producer.start()

    def run(self, write):
        for n in itertools.takewhile(lambda _: not self.over.wait(0.002), itertools.count()):
            write(n)
            self.acknowledged[write.__name__] = n

    def kept(self, n):
        self.node.produce('kept', value(n, 2000))

    def expiring(self, n):
        """Long entries stay in their WAL file, beside the pack."""
        self.node.produce('expiring', value(n, 300_000 if n % 100 < 10 else 20_000))

    def compacted(self, n):
        self.node.produce('compacted', chronik.Record(value(n, 5000), key=b'%d' % (n % KEYS)))

    def transfers(self, n):
        self.producer.send('debits', value(-1, 9))
        self.producer.abort()
        with self.producer.transaction(position=n):
            self.producer.send('debits', value(n, 9))
            self.producer.send('credits', value(n, 9))


def check_copy(path, acknowledged):
    """Returns whether retention and compaction had deleted records."""
    subprocess.run([f'{BUILD}/bin/chronikd', 'fsck', '--data-dir', path], env=clean_env(), check=True)
    with chronik.Node(path, log_cleaner_enable=False, **SMALL) as node:
        kept, expiring, compacted = (numbers(node, topic) for topic in ('kept', 'expiring', 'compacted'))
        position = node.producer('p').start()
        assert numbers(node, 'debits') == numbers(node, 'credits') == list(range(position + 1))
        assert node.produce('kept', b'more') == len(kept) + LEAP

    found = {'kept': kept[-1], 'expiring': expiring[-1], 'compacted': compacted[-1], 'transfers': position}
    assert all(found[name] >= n for name, n in acknowledged.items()), (found, acknowledged)
    assert kept == list(range(len(kept)))
    assert expiring == list(range(expiring[0], expiring[-1] + 1))
    assert compacted[-KEYS:] == list(range(compacted[-1] + 1))[-KEYS:]
    return expiring[0] > 0 and len(compacted) <= compacted[-1]


@pytest.mark.parametrize('options', [{'shards': 4}, {'jobs': 'inline'}], ids=['shards', 'inline'])
def test_copies_under_load(options):
    with chronik.Node('data', **SMALL, **EAGER, **options) as node, ThreadPoolExecutor(4) as pool:
        load, thinned = Load(node), []
        writers = [pool.submit(load.run, w) for w in (load.kept, load.expiring, load.compacted, load.transfers)]
        try:
            until(lambda: len(load.acknowledged) == len(writers), 'a writer does not begin')
            while sum(thinned) < 10:
                assert len(thinned) < 200, 'retention or compaction does not run'
                acknowledged = dict(load.acknowledged)
                node.backup('copy')
                thinned.append(check_copy('copy', acknowledged))
                shutil.rmtree('copy')
        finally:
            load.over.set()
            for writer in writers:
                writer.result()


def test_paths():
    os.mkdir('empty')
    os.symlink('nowhere', 'link')
    Path('file').write_text('mine')
    with chronik.Node('data', **SMALL) as node:
        for path in 'empty', 'empty/', 'link', 'file', 'data', '.', 'empty/..':
            assert refusal(node.backup, path) == 'EEXIST', path
        for path in '', 'x' * 5000, 'data/wal/copy', 'data/packs/copy':
            assert refusal(node.backup, path) == 'EINVAL', path
        assert refusal(node.backup, 'missing/copy') == 'ENOTFOUND'
        assert sorted(os.listdir()) == ['data', 'empty', 'file', 'link']

        node.backup('empty/a@b//')
    assert sorted(os.listdir('empty/a@b')) == ['backup.files', 'clock', 'identity', 'packs', 'wal']
    with chronik.Node('empty/a@b', **SMALL) as copy:
        assert copy.produce('t', b'x') == 0


def test_a_backup_that_an_earlier_release_has_opened_is_no_mix():
    """Such a release leaves the manifest, and writes no identity.copy."""
    with chronik.Node('data', **SMALL) as node:
        node.backup('copy')
    os.link('copy/backup.files', 'manifest')
    with chronik.Node('copy', **SMALL) as node:
        node.produce('t', value(1, 9))

    os.link('manifest', 'copy/backup.files')
    os.remove('copy/identity.copy')
    with chronik.Node('copy', **SMALL) as node:
        assert numbers(node, 't') == [1]


def test_damage_is_reported():
    with chronik.Node('data', **SMALL) as node:
        for n in range(80):
            node.produce('t', value(n, 20_000))
        pack = until(lambda: next(Path('data/packs').glob('*.pack'), None), 'no pack is written')
        with pack.open('r+b') as file:
            file.seek(pack.read_bytes().index(value(5, 100)))
            file.write(b'damage')

        assert refusal(node.backup, 'copy') == 'ECORRUPT'
    assert pack.name in Path('copy/packs/backup.damaged').read_text()


def run_with_faults(body):
    """Runs a program with an open `node`, and returns its output. lib/mount_faults.c and disk_faults.c explain the files."""
    for name in 'mount_faults', 'disk_faults':
        subprocess.run(
            ['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', name, f'{ROOT}/tests/lib/{name}.c'], check=True
        )
    os.mkdir('target')

    program = f"""import chronik, glob, os, threading, time
from pathlib import Path
node = chronik.Node('data')
for _ in range(10): node.produce('t', bytes(500_000))
def back_up():
    try: print(node.backup('target/copy'), flush=True)
    except chronik.Error as error: print(error.name, flush=True)
def begin_and_block():
    Path('faults.blocked').write_text('.partial-')
    (thread := threading.Thread(target=back_up)).start()
    while not glob.glob('target/*/wal/*.wal'): time.sleep(0.01)
    return thread
{body}"""
    env = clean_env(
        LD_PRELOAD='./mount_faults ./disk_faults',
        DISK_FAULTS='faults',
        LIBCHRONIK=f'{BUILD}/libchronik.so',
        PYTHONPATH=f'{ROOT}/bindings/python/src',
    )
    argv = sys.executable, '-Bc', program
    return subprocess.run(
        argv, env=env, stdout=subprocess.PIPE, text=True, timeout=PATIENCE_S, check=False
    ).stdout.split()


@pytest.mark.parametrize(
    ('fault', 'text', 'error'),
    [('used', 'x' * 100, 'ENOSPC'), ('filled', '', 'ENOSPC'), ('failing', '/identity', 'EIO')],
    ids=['full before', 'full meanwhile', 'the last file fails'],
)
def test_a_failure_leaves_nothing(fault, text, error):
    said = run_with_faults(f"""
Path('faults.{fault}').write_text('{text}')
back_up()
os.remove('faults.{fault}')
print(os.listdir('target'), node.produce('t', b'x'))
back_up()""")
    assert said == [error, '[]', '10', 'None']


def test_a_stop_in_the_middle():
    said = run_with_faults("""
thread = begin_and_block()
back_up()
print(node.produce('t', b'x'))
chronik.lib.chronik_node_stop(node._handle(), -1)
assert chronik.lib.chronik_node_wait_stopped(node._handle(), 1000) != 0
os.remove('faults.blocked')
node.close()
thread.join()""")
    assert said == ['EBUSY', '10', 'ESHUTDOWN']
    assert not os.listdir('target')


def test_a_path_that_appears_meanwhile_stays():
    said = run_with_faults(
        "thread = begin_and_block(); os.mkdir('target/copy'); os.remove('faults.blocked'); thread.join()"
    )
    assert said == ['EEXIST']
    assert list(Path('target').rglob('*')) == [Path('target/copy')]


def test_no_node_opens_the_files_of_a_killed_backup():
    run_with_faults('begin_and_block(); os.kill(os.getpid(), 9)')
    (left,) = Path('target').iterdir()
    assert left.name.startswith('copy.partial-')
    assert refusal(chronik.Node, left) == 'ECORRUPT'
