"""Runs the README's program again and again on one directory."""

import os
import pathlib
import re
import resource
import subprocess
import time

from lib import BUILD, PATIENCE_S, ROOT, clean_env


def build_hello(d):
    source = re.search('```c\n(.*?)```', pathlib.Path(ROOT, 'README.md').read_text(), re.DOTALL)[1]
    pathlib.Path(d, 'hello.c').write_text(source.replace('/tmp/chronik-readme', f'{d}/data'))
    subprocess.run(['cc', 'hello.c', f'-I{ROOT}/include', f'-L{BUILD}', '-lchronik', '-o', 'hello'], cwd=d, check=True)


def run_hello(d, offset, descriptors=63):
    """Returns its seconds."""
    began = time.monotonic()
    done = subprocess.run(
        [f'{d}/hello'],
        env=clean_env(LD_LIBRARY_PATH=BUILD),
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors, descriptors)),
        capture_output=True,
        text=True,
        timeout=PATIENCE_S,
        check=False,
    )
    assert (done.returncode, done.stdout) == (0, f'synced at offset {offset}\n'), done.stderr
    return time.monotonic() - began


def check_files(d):
    log, packs = os.listdir(f'{d}/data/wal'), os.listdir(f'{d}/data/packs')
    assert len(log) <= 25 and len(packs) <= 40, (log, packs)
