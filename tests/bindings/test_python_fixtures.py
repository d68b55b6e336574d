"""chronik.testing with this build's chronikd: the tests of the wheel's users, and the examples of chronik-testing(7)."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from lib import BUILD, CHRONIKD, PATIENCE_S, ROOT, clean_env, client_python, manual, versions
from lib.bare import installed, pypi

PAGE = 'chronik-testing.7'


def python():
    """Returns the program, and the folders with pytest and the client."""
    if not versions.CHOSEN:
        client_python.need()
        return sys.executable, [pypi('pytest==8.4.2'), os.environ['PYTHONPATH']]

    program = shutil.which('python3', path=versions.path_with('python3', 'python'))
    client = Path(ROOT, 'tests/clients/confluent-python/requirements.txt').read_text().split()
    packages = f'pytest=={versions.CHOSEN["pytest"]}', *client
    name = '-'.join((*packages, versions.CHOSEN['python']))
    return program, [
        installed(name, lambda to: (program, '-m', 'pip', 'install', '--only-binary=:all:', '--target', to, *packages))
    ]


def environment(d):
    """Lays the package out as the wheel does."""
    shutil.copytree(f'{ROOT}/bindings/python/src', f'{d}/site')
    os.makedirs(f'{d}/site/chronik/_native')
    os.symlink(CHRONIKD, f'{d}/site/chronik/_native/chronikd')

    return clean_env(
        PYTHONPATH=os.pathsep.join((f'{d}/site', *python()[1])),
        PYTEST_PLUGINS='chronik.testing.fixtures',
        PYTEST_DISABLE_PLUGIN_AUTOLOAD='1',
        LIBCHRONIK=os.path.realpath(f'{BUILD}/libchronik.so'),
        PATH=os.pathsep.join((os.path.dirname(CHRONIKD), os.environ['PATH'])),
        TMPDIR=d,
    )


def run_pytest(d, source, *words):
    Path(d, 'test_it.py').write_text(source, 'utf-8')
    said = subprocess.run(
        [python()[0], '-m', 'pytest', '-q', 'test_it.py', *words],
        cwd=d,
        env=environment(d),
        stdout=subprocess.PIPE,
        text=True,
        timeout=4 * PATIENCE_S,
        check=False,
    ).stdout

    assert not list(Path(d).glob('chronik-*'))
    return said


def passes(said):
    return re.search(r'(?m)^\d+ passed(, \d+ deselected)? in ', said)


@pytest.mark.parametrize('name', ['test_fixtures.py', 'test_controls.py'])
def test_users(d, name):
    """ci_wheel also runs the two tests that need the wheel or kafka-python."""
    source = Path(ROOT, 'tests/package/users', name).read_text('utf-8')
    said = run_pytest(d, source, '-k', 'not the_wheel and not another_client')
    assert passes(said), said


def test_the_examples_pass(d):
    sections = 'pytest', 'Options', 'One broker for a whole run', 'Faults and waits'
    blocks = [block for name in sections for block in re.findall(r'(?s)```python\n(.*?)```', manual.text(PAGE, name))]
    said = run_pytest(d, '\n'.join(blocks))
    assert len(blocks) == 4 and passes(said), said


def test_chaos_finds_the_duplicate(d):
    source, shown = manual.examples(PAGE, 'Find duplicates')
    said = run_pytest(d, source)
    for line in shown.splitlines()[1:]:
        assert line.removesuffix('…') in said, said
    assert re.search(r"one more item: .*'offset': 0.*'offset': 1", said), said


def test_any_language(d):
    (line,) = manual.examples(PAGE, 'Any language')
    command = line.replace('npm test', """sh -c 'echo "$KAFKA_BOOTSTRAP_SERVERS $SCHEMA_REGISTRY_URL"'""")
    said = subprocess.check_output(command, shell=True, env=environment(d), text=True)
    assert re.fullmatch(r'127\.0\.0\.1:\d+ http://127\.0\.0\.1:\d+\n', said)
