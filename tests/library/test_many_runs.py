"""The README's program runs 10,000 times, and takes over the files that an earlier release has piled up."""

import lzma
import os
import pathlib
import resource
import statistics
import subprocess

from short_runs import build_hello, check_files, run_hello

from lib import CHRONIKD, Daemon, raw
from lib.unpacked import FORMATS, unpack

RUNS = 10_000
PILED = 'piled-files-0.1.3.txt.xz'


def state_bytes(d):
    return max(path.stat().st_size for path in pathlib.Path(d).glob('data/wal/*.checkpoint'))


def test_the_last_run_is_as_fast_as_the_hundredth(d):
    """The two take turns, so that they meet the same load."""
    old, young = f'{d}/old', f'{d}/young'
    for folder in old, young:
        os.mkdir(folder)
        build_hello(folder)

    for n in range(RUNS):
        run_hello(old, n)
        check_files(old)
        if n == RUNS // 5:
            early_bytes = state_bytes(old)
    assert state_bytes(old) < 1.1 * early_bytes

    for n in range(100):
        run_hello(young, n)
    last, hundredth = zip(*((run_hello(old, RUNS + n), run_hello(young, 100 + n)) for n in range(50)))
    print(f'{statistics.mean(hundredth):.4f} s at the 100th run, {statistics.mean(last):.4f} s at the last')
    assert statistics.mean(last) < 2 * statistics.mean(hundredth)


def test_more_files_than_descriptors_are_taken_over(d):
    """0.1.3 has written the records to 1,100 WAL files, and could write no pack."""
    records = 4402
    pathlib.Path(d, 'piled.txt').write_bytes(lzma.decompress(pathlib.Path(FORMATS, PILED).read_bytes()))
    os.mkdir(f'{d}/data')
    unpack(f'{d}/piled.txt', f'{d}/data')
    assert len(os.listdir(f'{d}/data/wal')) > 1100
    build_hello(d)

    subprocess.run(
        [CHRONIKD, 'fsck', '-d', f'{d}/data'],
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (1024, 1024)),
        stdout=subprocess.DEVNULL,
        check=True,
    )
    print(f'{run_hello(d, records, descriptors=1024):.1f} s for the first run')
    for n in range(1, 10):  # an open waits for ten seconds at most
        run_hello(d, records + n)
    check_files(d)

    with Daemon(f'{d}/data') as b:
        assert len(raw.Connection(b.kafka).read_all('greetings')) == records + 10
