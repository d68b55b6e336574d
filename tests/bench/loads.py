"""Compiles this folder's clients when they are first needed, and runs them. A client that cannot read its records back raises Failed."""

import contextlib
import functools
import glob
import os
import re
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence

import costs
from sides import Build, Nodes

from lib import ROOT, Failed

Figures = dict[str, float]
CRC = glob.glob(f'{ROOT}/lib/platform/base/crc32c*.c')
LINKED = {
    'load': ['-lrdkafka', '-lpthread'],
    'keyed': ['-lpthread'],
    'capped_disk': ['-shared', '-fPIC'],
    'small': CRC,
    'crowd': CRC,
    'firstack': CRC,
    'rawdisk': [],
    'sqlite_jobs': ['-lsqlite3'],
}
LIGHT_RECORDS_S = 1000
JOB_FIGURES = {
    'single_records_s': 'records/s, one at a time',
    'batched_records_s': 'records/s, in batches of 100',
    'single_jobs_s': 'jobs/s, one at a time',
    'batched_jobs_s': 'jobs/s, 100 at a time',
}


@contextlib.contextmanager
def scratch(parent: str) -> Iterator[None]:
    """Puts all temporary folders on the disk to be measured. SIGTERM unwinds, so that no node and no file stays behind."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit('stopped'))
    with tempfile.TemporaryDirectory(prefix='chronik-bench-', dir=parent) as tempfile.tempdir:
        yield


@functools.cache
def compiled(name: str, build: Build | None = None, *more: str) -> str:
    """With a build, the program is linked with its library. `more` goes to the linker."""
    program = f'{tempfile.mkdtemp()}/{name}'
    linked = (
        LINKED[name]
        if build is None
        else [
            f'{build.folder}/libchronik.a',
            '-lpthread',
            *re.findall(r'^LIBS_NEEDED *:=(.*)', costs.text_of(f'{build.folder}/../config.mk'), re.MULTILINE)[
                0
            ].split(),
        ]
    )
    subprocess.run(
        [
            os.environ.get('CC', 'cc'),
            '-std=c11',
            '-D_GNU_SOURCE',
            '-O2',
            *(f'-I{ROOT}/{folder}' for folder in ('lib', 'include', 'tests')),
            '-o',
            program,
            f'{ROOT}/tests/bench/{name}.c',
            *linked,
            *more,
        ],
        check=True,
    )
    return program


def figures(output: str) -> Figures:
    return {name: float(value) for name, value in re.findall(r'(\w+)=(-?[\d.]+)(?!\S)', output)}


def verified(output: str) -> Figures:
    if (found := figures(output)).get('verified') != 1:
        raise Failed(f'the records are not read back: {output[-1000:]}')
    return found


def run(argv: Sequence[object]) -> Figures:
    return verified(
        subprocess.run(
            list(map(str, argv)), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False
        ).stdout
    )


@contextlib.contextmanager
def stepped(*argv: object) -> Iterator['subprocess.Popen[str]']:
    """A client of clock.h that waits at its first phase. `step` lets it go on."""
    with subprocess.Popen(
        list(map(str, argv)),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        env={**os.environ, 'BENCH_PHASES': '1'},
    ) as client:
        try:
            output_of_phase(client)
            yield client
        finally:
            client.kill()


def output_of_phase(client: 'subprocess.Popen[str]') -> str:
    output = ''
    while (line := client.stdout.readline()) and not line.startswith('phase '):
        output += line
    return output


def step(client: 'subprocess.Popen[str]') -> Figures:
    print(file=client.stdin, flush=True)
    return verified(output_of_phase(client))


def load(nodes: Nodes, mode: str, partitions: int, *more: object) -> list[object]:
    """The command line of load.c, for a new topic."""
    return [
        compiled('load'),
        mode,
        '--broker',
        nodes.address,
        '--topic',
        nodes.new_topic(partitions),
        '--no-create',
        '--partitions',
        partitions,
        '--pid',
        ','.join(map(str, nodes.pids)),
        *more,
    ]


def light(nodes: Nodes, seconds: int, mode: str = 'latency', warm_up_s: int = 0) -> list[object]:
    """Records of 256 bytes, each sent when it is due, into one partition for each node."""
    return load(
        nodes,
        mode,
        len(nodes.founders),
        '--rate',
        LIGHT_RECORDS_S,
        '--seconds',
        seconds,
        '--warmup',
        warm_up_s,
        '--linger',
        0,
    )


def full(nodes: Nodes, mb: int, *more: object, mode: str = 'cycle') -> list[object]:
    """Records of 1 KiB into 12 partitions, as fast as possible. In a cluster, retries would change their order without idempotence."""
    return load(
        nodes,
        mode,
        12,
        '--size',
        1024,
        '--mb',
        mb,
        '--set',
        f'enable.idempotence={str(len(nodes.founders) > 1).lower()}',
        *more,
    )
