#!/usr/bin/env python3
"""The interface only grows: it is compared with each description in this folder, and the last release's examples run with this library.

test_abi.py --write      describes the present version. Raise the version first if it has been released."""

import glob
import os
import re
import shutil
import subprocess
import sys

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.dirname(HERE))
from description import breaks, describe, functions, output

from lib import BUILD, ROOT, clean_env, main
from lib.runner import PYTEST

VERSION = re.search(r'AC_INIT\(\[chronik\], \[(.*?)\]', open(f'{ROOT}/configure.ac').read())[1]
LIBRARY = f'{BUILD}/libchronik.so.0.1'
RELEASE = '5351545a'
UNBROKEN = 'not test_records or test_records_are_bytes'  # NEWS: a record that is past its retention is refused


def test_no_release_is_broken(d):
    describe(f'{ROOT}/include', f'{d}/now')
    releases = [path[: -len('.abi')] for path in glob.glob(f'{HERE}/*.abi')]
    assert releases
    for release in releases:
        report = breaks(release, f'{d}/now')
        assert not report, f'programs built for {os.path.basename(release)} break:\n{report}'
    differing = functions(f'{d}/now') ^ set(re.findall(r' T (\w+)', output('nm', '-D', '--defined-only', LIBRARY)))
    assert not differing, f'only declared, or only exported: {differing}'


def test_additions_raise_the_version(d):
    describe(f'{ROOT}/include', f'{d}/now')
    added = (
        breaks(f'{d}/now', f'{HERE}/{VERSION}') if os.path.exists(f'{HERE}/{VERSION}.abi') else 'it has no description'
    )
    assert not added, f'the headers have more than version {VERSION}. {__doc__.splitlines()[-1].strip()}\n{added}'
    assert f'\nVersion {VERSION}\n' in '\n' + open(f'{ROOT}/NEWS').read(), 'NEWS lacks this version'


def test_the_version_is_the_same_everywhere(d):
    source = """#include <stdio.h>\n#include <chronik/node.h>
        int main(void) { printf("%s %d %d", chronik_version(), chronik_version_number(), CHRONIK_VERSION_NUMBER); }"""
    output(
        'gcc',
        f'-I{ROOT}/include',
        '-x',
        'c',
        '-',
        '-x',
        'none',
        LIBRARY,
        f'-Wl,-rpath,{BUILD}',
        '-o',
        f'{d}/version',
        text=source,
    )
    major, minor, patch = map(int, VERSION.split('.'))
    assert output(f'{d}/version').split() == [VERSION, *[str(major * 10000 + minor * 100 + patch)] * 2]


HEADER = """#include <stddef.h>
#define CHRONIK_API __attribute__((visibility("default")))
#define CHRONIK_LIMIT 8
enum { CHRONIK_FIRST, CHRONIK_SECOND };
typedef enum chronik_role { CHRONIK_LEADER } chronik_role;
typedef struct chronik_sized { size_t size; int (*hook)(int); int last; } chronik_sized;
typedef struct chronik_plain { long a, b; } chronik_plain;
CHRONIK_API int chronik_call(const chronik_sized *sized, int count);
"""
HARMLESS = [
    ('int last;', 'int last; long more;'),
    ('count);', 'count); CHRONIK_API void chronik_new(void);'),
    ('_SECOND', '_SECOND, CHRONIK_THIRD'),
    ('_LEADER', '_LEADER, CHRONIK_LEARNER'),
    ('int count', 'int number'),
]
HARMFUL = [
    ('int last;', 'int last; int in_padding;'),
    ('int last;', 'long before; int last;'),
    ('int last;', 'float last; long more;'),
    ('int last;', 'int renamed;'),
    ('a, b;', 'a, b, c;'),
    ('a, b;', 'b, a;'),
    ('(int);', '(int, int);'),
    ('int count', 'long count'),
    ('chronik_call', 'chronik_other'),
    ('LIMIT 8', 'LIMIT 9'),
    ('_FIRST,', '_FIRST, CHRONIK_BETWEEN,'),
    ('#define CHRONIK_LIMIT 8', ''),
]


def test_each_kind_of_break_is_found(d):
    def described(name, text):
        with open(f'{d}/chronik/all.h', 'w') as f:
            f.write(text)
        describe(d, f'{d}/{name}')
        return f'{d}/{name}'

    os.mkdir(f'{d}/chronik')
    old = described('old', HEADER)
    for change in HARMLESS + HARMFUL:
        report = breaks(old, described('new', HEADER.replace(*change)))
        assert bool(report) == (change in HARMFUL), f'{change}: {report}'


def test_programs_of_the_last_release(d):
    """Builds the release's examples with its own headers, and runs its own tests of them."""
    paths = 'include', 'examples', 'tests', 'bindings/python', 'man', 'lib', 'README.md'
    archive = subprocess.run(['git', 'archive', RELEASE, *paths], cwd=ROOT, capture_output=True, check=False)
    if archive.returncode:
        pytest.skip(f'the history lacks {RELEASE}')
    subprocess.run(['tar', '-x'], input=archive.stdout, cwd=d, check=True)
    os.makedirs(f'{d}/built/examples')
    os.symlink(shutil.copy(LIBRARY, f'{d}/built'), f'{d}/built/libchronik.so')
    os.symlink(f'{BUILD}/bin', f'{d}/built/bin')
    for source in glob.glob('examples/*.c', root_dir=d):
        output(
            'gcc',
            '-D_GNU_SOURCE',
            '-Iinclude',
            source,
            '-Lbuilt',
            '-lchronik',
            '-lpthread',
            f'-Wl,-rpath,{d}/built',
            '-o',
            f'built/{source[:-2]}',
            cwd=d,
        )
    for script in 'check_examples', 'check_python.py':
        r = subprocess.run(
            [*(*PYTEST, '-k', UNBROKEN) * script.endswith('.py'), f'tests/library/{script}'],
            cwd=d,
            env=clean_env(CNK_BUILD=f'{d}/built'),
            capture_output=True,
            text=True,
            check=False,
        )
        assert r.returncode == 0 and re.search(r'^[1-9]\d* passed, 0 failed', r.stdout, re.MULTILINE), (
            f'{script} of {RELEASE}:\n{r.stdout}{r.stderr}'
        )


if __name__ == '__main__':
    sys.exit(describe(f'{ROOT}/include', f'{HERE}/{VERSION}') if sys.argv[1:] == ['--write'] else main(globals()))
