"""Where the programs under test are, and an environment that sets none of their options."""

import os
import subprocess

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BUILD = os.path.abspath(os.environ.get('CNK_BUILD', os.path.join(ROOT, 'build/release')))
CHRONIKD = os.path.abspath(os.environ.get('CHRONIKD', os.path.join(BUILD, 'bin/chronikd')))
BENCH = os.path.join(BUILD, 'bin/chronik-bench')
RUN_KAFKA = os.path.join(ROOT, 'tests/bench/kafka/run-kafka')
CACHE = os.environ.get('CNK_TEST_CACHE') or os.path.join(
    os.environ.get('XDG_CACHE_HOME') or os.path.expanduser('~/.cache'), 'chronik-tests'
)


def clean_env(**more):
    """On a large machine, shards=auto would change what the tests see."""
    one_shard = {'CHRONIK_SHARDS': '1'} if os.cpu_count() >= 8 else {}
    return {
        **{k: v for k, v in os.environ.items() if not k.startswith(('CHRONIK_', 'RUST_LOG', 'OTEL_'))},
        **one_shard,
        **more,
    }


def run(*argv, env=None, timeout=20, cwd=None):
    """A command of chronikd that ends by itself."""
    return subprocess.run(
        [CHRONIKD, *argv],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=timeout,
        env=env or clean_env(),
        cwd=cwd,
        check=False,
    )


def faulty_disk(folder):
    """An environment in which the files FOLDER/disk.* cause the faults of disk_faults.c."""
    subprocess.run(
        ['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', f'{folder}/faults.so', f'{ROOT}/tests/lib/disk_faults.c'],
        check=True,
    )
    return clean_env(LD_PRELOAD=f'{folder}/faults.so', DISK_FAULTS=f'{folder}/disk')
