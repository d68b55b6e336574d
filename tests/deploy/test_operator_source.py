"""The operator's unit tests, linters and generated files."""

import kube
import pytest
from operating import download, run


def test_format(_):
    assert not (differences := run('gofmt', '-s', '-d', '.')), differences


def test_generated_files(_):
    run('./generate', '--check')


def test_vet(_):
    run('go', 'vet', './...')


def test_units(_):
    assert '--- SKIP' not in (output := run('go', 'test', '-v', '-vet=off', './...')), output


@pytest.fixture(scope='module', autouse=True)
def prepared():
    download()
    kube.install_programs()
