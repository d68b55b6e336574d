"""examples/archive.c and examples/log_loop.c are killed on the lossy disk. Each start reads and compares every record."""

import itertools
import os
import random
import re
import signal
import subprocess
import sys

from lib import BUILD, PATIENCE_S, ROOT, clean_env

LOCAL, KEPT = 20, 160  # records on the disk, and in the log
STEPS = {'after-get', *(f'{side}-{call}' for side in ('before', 'after') for call in ('sync', 'put', 'remove'))}
ON_A_FULL_DISK = """import os
from chronik_log import *
class Memory(dict):
    def put(self, key, data, only_new): self[key] = data
    def get(self, key, at, length): return self[key][at:at + length], len(self[key])
store = Store(Memory())
with Wal('wal', 10**6) as wal, Log(wal, 1, store) as log:
    try:
        for count in range(10**4):
            log.append(b'%9000d' % count)
            if count == 300: open('disk.filled', 'w').close()
    except Error as error:
        assert error.name == 'ENOSPC', error
    wal.sync()
    log.archive()
    assert len(wal.indexes(1)) == 1
os.remove('disk.filled')
with Wal('wal', 10**6) as wal:
    assert [int(r.value) for r in Log(wal, 1, store).records()] == list(range(count)), 'LOST'
"""


def check_life(output, synced, kept):
    """Its first line has the log's range. Returns the end that is synced afterwards."""
    found = re.match(r'\w+ (\d+) to (-?\d+)\n', output)
    assert found, f'LOST: {output}'
    start, end = int(found[1]), int(found[2]) + 1
    assert end >= synced and start <= max(0, end - kept), f'LOST: {found[0]} after {synced} were synced'
    return max([end, *map(int, re.findall(r'synced (\d+)\n', output))])


def archive(d, count, kill_at=0, losses=0):
    r = subprocess.run(
        [f'{BUILD}/crash/prog_archive', f'{d}/log', str(count), str(LOCAL)],
        capture_output=True,
        text=True,
        env=clean_env(CNK_TEST_KILL_AT=str(kill_at), CNK_TEST_LOSSES=str(losses)),
        timeout=PATIENCE_S,
        check=False,
    )
    assert r.returncode == (-signal.SIGKILL if kill_at else 0) and not r.stderr, f'LOST? {r}'
    return r.stdout


def check_objects(d, end):
    """The store has each archived record once, and nothing else."""
    ranges = [
        [int(n) for n in name.split('.')[0].split('-')] for name in sorted(os.listdir(f'{d}/log.store/journal/1'))
    ]
    assert ranges[0][0] <= end - KEPT <= ranges[0][1] and ranges[-1][1] == end - LOCAL - 1, f'LOST or DOUBLED: {ranges}'
    assert all(a[1] + 1 == b[0] for a, b in itertools.pairwise(ranges)), f'LOST or DOUBLED: {ranges}'


def test_archive_is_killed_at_each_step(d):
    synced, told = check_life(archive(d, 200), 0, KEPT), ''
    for lossy_store in False, True:
        for step in range(1, 61):
            output = archive(d, 10**6, step, step * lossy_store)
            synced, told = check_life(output, synced, KEPT), told + output
            if step % 10 == 0:
                synced = check_life(archive(d, 1), synced, KEPT)
                check_objects(d, synced)
    assert set(re.findall(r'killed (\S+)', told)) == STEPS and 'later: ' in told, told


def test_archiving_on_a_full_disk(d):
    subprocess.run(
        ['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', f'{d}/faults.so', f'{ROOT}/tests/lib/disk_faults.c'],
        check=True,
    )
    subprocess.run(
        [sys.executable, '-Bc', ON_A_FULL_DISK],
        cwd=d,
        check=True,
        timeout=PATIENCE_S,
        env=clean_env(
            LD_PRELOAD=f'{d}/faults.so',
            DISK_FAULTS=f'{d}/disk',
            PYTHONPATH=f'{ROOT}/bindings/python/src',
            LIBCHRONIK=os.path.realpath(f'{BUILD}/libchronik.so'),
        ),
    )


def test_log_loop_is_killed(d):
    rng, synced = random.Random(5), 0
    command = [f'{BUILD}/crash/prog_log_loop', f'{d}/log']
    for _ in range(25):
        with subprocess.Popen(
            [*command, str(10**9)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=clean_env()
        ) as p:
            try:
                output = ''.join(p.stdout.readline() for _ in range(rng.randrange(2, 40)))
            finally:
                p.kill()
            output += p.stdout.read()
        assert p.returncode == -signal.SIGKILL, f'LOST? {output}'
        synced = check_life(output, synced, 5000)
    output = subprocess.check_output([*command, '5'], text=True, env=clean_env(), timeout=PATIENCE_S)
    assert check_life(output, synced, 5000) > 500 and output.endswith('done\n'), output
