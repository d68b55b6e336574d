"""A start on a disk that hangs says so."""

import os
import pathlib
import subprocess

from lib import CHRONIKD, until
from lib.programs import faulty_disk


def test_the_log_names_the_disk(d):
    argv = [CHRONIKD, 'start', '--data-dir', f'{d}/data', '--bind', '127.0.0.1', '--kafka-port=0', '--http-port=0']
    with (
        open(f'{d}/disk.hung', 'w'),
        open(f'{d}/log', 'w') as log,
        subprocess.Popen(argv, env=faulty_disk(d), stdout=log, stderr=log) as process,
    ):
        try:
            until(lambda: f'the disk of {d}/data' in pathlib.Path(log.name).read_text(), 'the start is silent')
            os.unlink(f'{d}/disk.hung')
            until(lambda: 'ready kafka=' in pathlib.Path(log.name).read_text())
        finally:
            process.kill()
