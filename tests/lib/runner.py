"""What tests need from pytest without importing it: benchmarks and the clients' workers use this package, too."""

import importlib.util
import os
import pathlib
import sys

from .totals import SKIPPED

SEED = int(os.environ.get('CNK_TEST_SEED', '1'))  # of all that a script draws
PYTEST = [sys.executable, '-m', 'pytest', '-q'] if importlib.util.find_spec('pytest') else ['pytest', '-q']


def skip(reason):
    """Skips the test under pytest, and otherwise the whole program."""
    if pytest := sys.modules.get('pytest'):
        pytest.skip(reason, allow_module_level=True)
    print(reason)
    sys.exit(SKIPPED)


def has_functions(path):
    """Whether pytest finds test functions in the script. Other scripts are programs that count for themselves."""
    return str(path).endswith('.py') or 'main(globals())' in pathlib.Path(path).read_text()


def main(scope):
    """Runs an executable script's tests, or those that its command line names. scope: its globals()."""
    import pytest

    named = [f'{scope["__file__"]}::{word}' for word in sys.argv[1:] if word.startswith('test_')]
    return pytest.main(['-q', '-Wignore::pytest.PytestAssertRewriteWarning', *(named or [scope['__file__']])])
