"""100,000 generated statements give PostgreSQL's answer, or are refused. The same holds with the oldest and the newest SQLite,
and for a tenth of them at each door of a broker and as a view.

CNK_TEST_SEED chooses other statements, and CNK_STATEMENTS their number."""

import glob
import os
import re
import subprocess
from pathlib import Path

import doors
import pytest
import truth
from engine import need_sql
from postgres import install, postgres

from lib import BUILD, ROOT
from lib.bare import installed
from lib.runner import SEED

STATEMENTS = int(os.environ.get('CNK_STATEMENTS', '100000'))


def compare(folder, statements, program=None, lacked=None):
    if not install():
        pytest.skip('PostgreSQL is missing')
    with truth.judging(folder, program) as judge:
        truth.meets_the_goals(
            truth.run(judge, range(SEED * 1000, SEED * 1000 + statements // truth.STATEMENTS_PER_SEED), lacked)
        )


def linked_with(folder, package):
    """Returns a prog_sql with this build's objects, and conda-forge's shared library in the place of the system's SQLite."""
    prefix = installed(
        package,
        lambda to: ('micromamba', 'create', '-y', '-p', to, '--override-channels', '-c', 'conda-forge', package),
    )
    callers = [
        f'{BUILD}/obj/lib/sql/engine/{Path(c).stem}.o'
        for c in glob.glob(f'{ROOT}/lib/sql/engine/*.c')
        if 'include <sqlite3.h>' in Path(c).read_text('utf-8')
    ]
    libraries = re.search(r'^LIBS_NEEDED *:=(.*)', Path(f'{ROOT}/build/config.mk').read_text('utf-8'), re.MULTILINE)[
        1
    ].split()
    subprocess.run(
        [
            'cc',
            '-o',
            f'{folder}/prog_sql',
            f'{BUILD}/obj/tests/sql/prog_sql.o',
            *callers,
            f'{BUILD}/libchronik.a',
            f'{prefix}/lib/libsqlite3.so',
            f'-Wl,-rpath,{prefix}/lib',
            *libraries,
            '-lstdc++',
        ],
        check=True,
    )
    print(*(Path(name).stem for name in glob.glob(f'{prefix}/conda-meta/*sqlite*')))
    return f'{folder}/prog_sql'


def test_sqlite_of_this_build(d):
    compare(d, STATEMENTS)


def test_frames_of_thousands_of_rows(d):
    if not install():
        pytest.skip('PostgreSQL is missing')
    with truth.judging(d) as judge:
        seeds = range(SEED * 1000, SEED * 1000 + STATEMENTS // 200 // truth.LONG_FRAMES_PER_SEED)
        truth.meets_the_goals(truth.run(judge, seeds, cases_of=truth.long_frames))


def test_each_door_and_a_view(d):
    if not install():
        pytest.skip('PostgreSQL is missing')
    with postgres(d) as server:
        doors.run(server, d, range(SEED * 1000, SEED * 1000 + STATEMENTS // 10 // truth.STATEMENTS_PER_SEED))


def test_oldest_sqlite(d):
    compare(d, STATEMENTS // 5, linked_with(d, 'sqlite=3.38.2'), lacked='RIGHT and FULL')


def test_newest_sqlite(d):
    compare(d, STATEMENTS // 5, linked_with(d, 'libsqlite'))


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
