"""Without a libsqlite3.a, as on Fedora, configure says how to get SQL, and that way works."""

import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from lib import ROOT

WITHOUT_ARCHIVE = (
    '#!/bin/sh\ncase "$*" in *-print-file-name=libsqlite3.a*) echo libsqlite3.a;; *) exec cc "$@";; esac\n'
)
# A stand-in for the amalgamation, which takes a minute to compile. The engine's only file calls it.
FILES = {
    'sqlite/sqlite3.h': 'int sqlite3_vtab_distinct(void);\n#define BESIDE_THE_SOURCE 40\n',
    'sqlite/sqlite3.c': 'int sqlite3_vtab_distinct(void) { return 1 + SQLITE_ENABLE_MATH_FUNCTIONS; }\n',
    'lib/sql/engine/caller.c': '#include <sqlite3.h>\nint main(void) { return BESIDE_THE_SOURCE + sqlite3_vtab_distinct(); }\n',
    'old/sqlite3.c': 'int sqlite3_vtab_collation(void) { return 0; }\n',
    'cc': WITHOUT_ARCHIVE,
}


@pytest.fixture(scope='module')
def tree():
    if os.uname().sysname != 'Linux':
        pytest.skip('this does not apply where SQLite is linked like other libraries')

    with tempfile.TemporaryDirectory() as folder:
        for name, text in FILES.items():
            Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, name).write_text(text, 'utf-8')
        for name in 'configure.ac', 'configure', 'config.mk.in', 'Makefile', 'lib/layers':
            shutil.copy(f'{ROOT}/{name}', f'{folder}/{name}')
        Path(folder, 'cc').chmod(0o755)
        yield folder


def run(tree, *argv):
    """Returns the exit code and all output."""
    env = {name: value for name, value in os.environ.items() if not name.startswith(('MAKE', 'LIBRARY_PATH'))}
    done = subprocess.run(argv, cwd=tree, env=env, capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


def configure(tree, *words):
    return run(tree, './configure', '--quiet', '--config-cache', f'CC={tree}/cc', *words)


def linked_result(tree, *words):
    """Returns the exit code of the engine's file, which is linked with the named SQLite."""
    for code, said in (
        configure(tree, *words),
        run(tree, 'make', 'VARIANT=release', 'build/release/obj/sqlite.o'),
        run(tree, 'cc', '-o', 'caller', 'build/release/obj/sqlite.o'),
    ):
        assert code == 0, said
    return run(tree, './caller')[0]


def test_the_advice_builds_the_amalgamation(tree):
    code, said = configure(tree)
    assert code != 0 and 'make deps' not in said, said

    option = re.search(r'--with-sqlite=\S+', said)[0]
    assert linked_result(tree, option.replace('FOLDER', 'sqlite')) == 42


def test_a_named_archive_is_linked(tree):
    assert run(tree, 'cc', '-DSQLITE_ENABLE_MATH_FUNCTIONS=2', '-c', 'sqlite/sqlite3.c')[0] == 0
    assert run(tree, 'ar', 'rcs', 'sqlite/libsqlite3.a', 'sqlite3.o')[0] == 0
    assert linked_result(tree, '--with-sqlite=sqlite/libsqlite3.a') == 43


@pytest.mark.parametrize('path', ['old/sqlite3.c', 'absent/sqlite3.c', 'sqlite/sqlite3.h'])
def test_another_file_is_refused(tree, path):
    code, said = configure(tree, f'--with-sqlite={path}')
    assert code != 0 and f'{path} is no sqlite3.c or libsqlite3.a of SQLite 3.38 or later' in said, said
