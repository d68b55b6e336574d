"""A node's first use of a directory, and of a feature."""

import subprocess
import sys
from pathlib import Path

from lib import BUILD, PATIENCE_S, ROOT, clean_env
from lib.embedded import chronik


def test_a_new_node_overwrites_no_file(d, caplog):
    names = 'clock', 'in-force', 'view-run', 'older', 'halted'
    for name in names:
        Path(d, name).write_text('mine')
    for _ in range(2):
        chronik.Node(d).close()

    for name in names:
        (saved,) = Path(d).glob(f'{name}.saved-*')
        assert saved.read_text() == 'mine'
        assert saved.name in caplog.text


def test_a_worker_needs_no_new_file_and_is_told_of_a_disk_that_takes_no_write(d):
    program = """import chronik, os
with chronik.Node('data') as node:
    node.produce('t', b'x')
    open('faults.filled', 'w').close()
    assert next(node.worker('served', 't').jobs(chronik.UNTIL_END)).record.value == b'x'
    os.rename('faults.filled', 'faults.full')
    worker = node.worker('w', 't')
    try:
        next(worker.jobs(chronik.UNTIL_END))
    except chronik.Error as error:
        print(error)
    os.remove('faults.full')
"""
    subprocess.run(
        ['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', f'{d}/faults.so', f'{ROOT}/tests/lib/disk_faults.c'],
        check=True,
    )
    env = clean_env(
        LD_PRELOAD=f'{d}/faults.so',
        DISK_FAULTS='faults',
        LIBCHRONIK=f'{BUILD}/libchronik.so',
        PYTHONPATH=f'{ROOT}/bindings/python/src',
    )
    done = subprocess.run(
        [sys.executable, '-Bc', program],
        cwd=d,
        env=env,
        capture_output=True,
        text=True,
        timeout=30 + PATIENCE_S,
        check=True,
    )
    assert 'disk is full' in done.stdout
