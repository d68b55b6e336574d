"""The sources of the jars for JUnit and Spring pass javac's linters. package/ci_junit and ci_spring test the packed jars."""

import shutil
import subprocess
from pathlib import Path

import pytest

from lib import ROOT, clean_env


def test_lint(d):
    """Their poms set -Xlint:all and -Xdoclint, and fail on a warning."""
    if not shutil.which('mvn'):
        pytest.skip('Maven is not installed')

    shutil.copytree(f'{ROOT}/tools/testing', copy := f'{d}/testing')
    env = clean_env(MAVEN_OPTS='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC')
    subprocess.run(['mvn', '-B', '-q', 'compile'], cwd=copy, env=env, check=True)
    assert Path(copy, 'spring/target/classes/org/chronik/spring/Chronik.class').exists(), 'Spring needs Java 17'
