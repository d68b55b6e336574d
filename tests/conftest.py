"""Gives each test a directory, applies lib/exceptions.txt, and ends the output with the totals that tests/run reads."""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import tempfile

import pytest

TESTS = pathlib.Path(__file__).parent

# Assertions in helpers show their values, too. This must come before the helpers are imported.
pytest.register_assert_rewrite(
    'lib', *(path.stem for path in TESTS.glob('*/*.py') if path.parent.name not in ('lib', 'coverage'))
)

from lib import exceptions, fuse, known, scripts, setups, totals

SANITIZED = re.compile(r'(?s)(\w+Sanitizer:|runtime error:).{,8000}')
counted = totals.Totals()


@pytest.fixture
def d():
    """An empty directory, with a path that is short enough for a socket. It is deleted after the test."""
    path = tempfile.mkdtemp(prefix='chronik-test-')
    with contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, path, ignore_errors=True)
        if os.environ.get('CNK_TEST_FUSE'):
            stack.enter_context(fuse.mergerfs(f'{path}/below', f'{path}/on'))
            path += '/on'

        yield path
        setups.close()


@pytest.fixture
def directory(d):
    return d


@pytest.fixture
def folder(d):
    return d


@pytest.fixture
def _(d):
    return d


def pytest_addoption(parser):
    parser.addoption('--embedded', action='store_true', help='tests of routes call chronik_request instead of HTTP')
    parser.addoption('--shots', metavar='FOLDER', help="the console's tests save screenshots there")


def pytest_configure(config):
    config.pluginmanager.register(scripts)
    config.pluginmanager.register(known)


def pytest_sessionstart(session):
    def stop(*_):
        """The test stops its brokers on the way out, and still reports a crash among them."""
        session.shouldstop = 'stopped by a signal'
        pytest.fail('STUCK here when the run was stopped')

    # Brokers would inherit an ignored signal, as under nohup. They do not inherit a handler.
    for number in signal.SIGINT, signal.SIGHUP, signal.SIGTERM:
        if signal.getsignal(number) == signal.SIG_IGN:
            signal.signal(number, lambda *_: None)
        elif number != signal.SIGINT:
            signal.signal(number, stop)


def pytest_collection_modifyitems(items):
    for item in items:
        if reason := exceptions.reason(f'{item.path.parent.name}/{item.path.name}', item.name, setups.NAME):
            item.add_marker(pytest.mark.skip(reason=reason))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    """A failed test shows the sanitizers' reports in its nodes' logs, which are about to be deleted."""
    report = (yield).get_result()
    folder = getattr(item, 'funcargs', {}).get('d')
    if not (report.failed and folder):
        return

    for path in sorted(pathlib.Path(folder).glob('node*.log')):
        if found := SANITIZED.search(path.read_text(errors='replace')):
            report.sections.append((path.name, found[0]))


def assertion_of(report):
    """One line, with the test's name, the place and the values."""
    crash = getattr(report.longrepr, 'reprcrash', None)
    text = f'{os.path.basename(crash.path)}:{crash.lineno}: {crash.message}' if crash else report.longreprtext[-300:]
    return f'{report.nodeid.split("::")[-1]}: {" ".join(text.split())}'


def count(report):
    if report.when == 'call' and (own := dict(report.user_properties).get('output')):
        counted.add(totals.read(*own))
    elif report.failed:
        counted.failed += 1
        counted.assertions.append(assertion_of(report))
    elif report.skipped:
        reason = getattr(report, 'wasxfail', None) or report.longrepr[2].removeprefix('Skipped: ')
        counted.skips.append(f'{report.nodeid.split("::")[-1]}: {reason.splitlines()[-1]}')
    elif report.when == 'call':
        counted.passed += 1


pytest_collectreport = pytest_runtest_logreport = count


def pytest_unconfigure():
    if counted != totals.Totals():
        failures = [f'FAIL {line[: totals.ASSERTION_CHARS_MAX]}' for line in counted.assertions]
        print(*failures, *(f'skip {line}' for line in counted.skips), counted, sep='\n')
