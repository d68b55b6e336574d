"""A plugin for pytest. It collects the executable scripts, and gives each isolated file a process of its own."""

import contextlib
import functools
import importlib.util
import itertools
import re
import subprocess
import sys
import tempfile

import pytest

from . import namespaces, totals
from .programs import ROOT
from .runner import PYTEST, has_functions


class Process(pytest.Item):
    """A program that counts its own tests. within: a context that gives a command's first words and its environment."""

    def __init__(self, argv, within=lambda: contextlib.nullcontext(([], None)), **node):
        super().__init__(**node)
        self.argv, self.within = argv, within

    def runtest(self):
        with self.within() as (prefix, env), tempfile.TemporaryFile('w+', errors='replace') as log:
            child = subprocess.Popen([*prefix, *self.argv], env=env, cwd=ROOT, stdout=log, stderr=log)
            try:
                code = child.wait()
            finally:
                child.terminate()
                log.seek(0)
                print(text := log.read())

        self.user_properties.append(('output', (code, text)))
        found = totals.read(code, text)
        if found.failed:
            pytest.fail(f'{found} {found.note}', pytrace=False)
        if not found.passed:
            pytest.skip(found.skips[0])

    def reportinfo(self):
        return self.path, 0, self.name


class Program(pytest.File):
    def collect(self):
        yield Process.from_parent(self, name=self.path.name, argv=[self.path])


class Script(pytest.Module):
    """Test functions in a file without .py. They return a text to be skipped."""

    def _getobj(self):
        loader = self.config.pluginmanager.rewrite_hook
        spec = importlib.util.spec_from_file_location(self.path.name, self.path, loader=loader)
        module = importlib.util.module_from_spec(spec)
        sys.path.insert(0, str(self.path.parent))

        try:
            loader.exec_module(module)
        except SystemExit as e:
            assert e.code == totals.SKIPPED
            pytest.skip('a program that it tests was not built', allow_module_level=True)

        vars(module).update({name: skipping(test) for name, test in vars(module).items() if name.startswith('test_')})
        return module


def skipping(test):
    @functools.wraps(test)
    def run(**fixtures):
        if reason := test(**fixtures):
            pytest.skip(reason)

    return run


def pytest_collect_file(file_path, parent):
    kinds = 'check|ci|long' if parent.session.isinitpath(file_path) else 'check|ci'
    if not re.fullmatch(rf'({kinds})_\w+', file_path.name):
        return None
    return (Script if has_functions(file_path) else Program).from_parent(parent, path=file_path)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(items):
    """It comes after -k, so the process runs only the chosen tests."""
    files = [(file, list(tests)) for file, tests in itertools.groupby(items, lambda item: item.parent)]
    items.clear()

    for file, tests in files:
        if (mark := file.get_closest_marker('isolated')) and not namespaces.INSIDE:
            argv = [*PYTEST, *(f'{file.path}::{test.name}' for test in tests)]
            within = functools.partial(namespaces.entered, **mark.kwargs)
            tests = [Process.from_parent(file, name='isolated', argv=argv, within=within)]
        items += tests
