"""The Python package: its own tests, and its stress test with and without ASan.

tests/package/ci_wheel tests the installs, and tests/lint/check_linters runs ruff and mypy. CNK_ASAN_LIBRARY names a built library."""

import os
import sys

import pytest
from asan import asan_library

from lib import BUILD, ROOT, SEED, clean_env
from lib.bare import pypi, run

PACKAGE = f'{ROOT}/bindings/python'
both_ways = pytest.mark.parametrize('shared', ['', '1'], ids=['plain', 'shared'])


def env(d, *more_paths, **variables):
    return clean_env(
        **{
            'PYTHONPATH': os.pathsep.join((f'{PACKAGE}/src', *more_paths)),
            'LIBCHRONIK': os.path.realpath(f'{BUILD}/libchronik.so'),
            'PYTHONDONTWRITEBYTECODE': '1',
            'TMPDIR': d,
            **variables,
        }
    )


@both_ways
def test_package(d, shared):
    run('cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', f'{d}/faults.so', f'{ROOT}/tests/lib/disk_faults.c')
    said = run(
        sys.executable,
        '-m',
        'pytest',
        '-q',
        '-rfEs',
        '-p',
        'no:cacheprovider',
        '-W',
        'error::pytest.PytestUnraisableExceptionWarning',
        '-W',
        'error::pytest.PytestUnhandledThreadExceptionWarning',
        f'{PACKAGE}/tests',
        cwd=d,
        env=env(
            d,
            pypi('pytest==8.4.2'),
            pypi('gevent==26.9.0', 'eventlet==0.41.3'),
            DISK_FAULTS_LIBRARY=f'{d}/faults.so',
            CNK_TEST_SHARED=shared,
        ),
    )
    assert said.count('SKIPPED') == (said.count('plain only: ') if shared else 0), said


@both_ways
def test_stress(d, shared):
    run(sys.executable, f'{PACKAGE}/tests/stress.py', str(SEED), '12', env=env(d, CNK_TEST_SHARED=shared))


@both_ways
def test_stress_under_asan(d, shared):
    """It does not fork, since a child may inherit a taken lock of ASan's allocator."""
    library = asan_library('libchronik.so')
    runtime = run('gcc', '-print-file-name=libasan.so').strip()
    run(
        sys.executable,
        f'{PACKAGE}/tests/stress.py',
        '--no-fork',
        str(SEED),
        '6',
        env=env(
            d,
            LIBCHRONIK=os.path.realpath(library),
            LD_PRELOAD=runtime,
            ASAN_OPTIONS='detect_leaks=0',
            PYTHONMALLOC='malloc',
            CNK_TEST_SHARED=shared,
            PATH=os.pathsep.join([os.path.realpath(f'{BUILD}/bin'), os.environ['PATH']]),
        ),
    )
