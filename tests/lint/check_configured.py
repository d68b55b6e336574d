"""The build looks again for what the machine has once a header that it looks for has come or gone, and not otherwise."""

import os
import re
import shutil
import subprocess

import pytest

from lib import ROOT

if not shutil.which('autoconf'):
    pytest.skip('autoconf is missing', allow_module_level=True)


def test_configure_runs_when_a_header_comes_or_goes(d):
    # Only the headers of the test's own: it is about the Makefile, and configure is quick so.
    os.makedirs(f'{d}/tree/lib')
    for name in ('Makefile', 'config.mk.in', 'lib/layers'):
        shutil.copy(f'{ROOT}/{name}', f'{d}/tree/{name}')
    text = open(f'{ROOT}/configure.ac').read()
    text = re.sub(r'(?m)^(CNK_NEED|CNK_OPTIONAL)\(.*\n', '', text).replace(
        'AC_SUBST([LIBS_NEEDED])',
        """AC_SUBST([LIBS_NEEDED])
AC_DEFUN([CNK_TRY], [AC_CHECK_HEADER([$1], [HAVE_CHECK=yes], [HAVE_CHECK=no])])
CNK_TRY([chronik-comes-and-goes.h])
AC_SUBST([HAVE_CHECK])""",
    )
    with open(f'{d}/tree/configure.ac', 'w') as f:
        f.write(text)
    header = f'{d}/include/chronik-comes-and-goes.h'
    os.mkdir(f'{d}/include')

    def found():
        """What build/config.mk says of the header after a call of make, and whether configure ran for that."""
        path = f'{d}/tree/build/config.mk'
        before = os.stat(path).st_mtime_ns if os.path.exists(path) else 0
        env = {k: v for k, v in os.environ.items() if not k.startswith('MAKE')}
        r = subprocess.run(
            ['make', '-s', 'build/config.mk'],
            cwd=f'{d}/tree',
            capture_output=True,
            text=True,
            timeout=120,
            env={**env, 'CPATH': f'{d}/include'},
            check=False,
        )
        if r.returncode:
            return r.stdout + r.stderr
        return re.search(r'HAVE_CHECK +:= (\w*)', open(path).read())[1], os.stat(path).st_mtime_ns != before

    first = found()
    assert first == ('no', True), f'without the header: {first}'
    assert found() == ('no', False), 'configure runs again, and nothing has changed'
    open(header, 'w').close()
    assert found() == ('yes', True), 'a header that has come is not noticed'
    os.remove(header)
    assert found() == ('no', True), 'a header that has gone is not noticed'
