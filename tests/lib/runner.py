"""Runs a script's tests: the functions named test_…, in their order. Each gets a directory of its own.

A test that returns a text is skipped, for that reason. Names on the command line choose tests, also those that exceptions.txt lists."""
import os
import shutil
import signal
import sys
import tempfile
import traceback

from . import exceptions, setups
from .programs import ROOT

SEED = int(os.environ.get('CNK_TEST_SEED', '1'))  # of all that a script draws


class Stopped(BaseException):
    """A signal ends the script. Its brokers are stopped on the way out, and a crash among them is still reported."""


def stop(number, _):
    stopped.append(number)
    raise Stopped


stopped = []


def outcome(name, test):
    """'passed', 'failed' or 'skipped'."""
    directory = tempfile.mkdtemp(prefix='chronik-test-')
    try:
        reason = test(directory)
    except Stopped:
        traceback.print_exc()
        print(f'FAIL {name}: STUCK here when the script was stopped', flush=True)
        return 'failed'
    except Exception as e:
        traceback.print_exc()
        print(f'FAIL {name}: {e}', flush=True)
        return 'failed'
    finally:
        setups.close()
        shutil.rmtree(directory, ignore_errors=True)
    if isinstance(reason, str):
        print(f'skip {name}: {reason}')
        return 'skipped'
    return 'passed'


def main(scope):
    """scope: the script's globals(). Returns its exit code."""
    tests = {name: test for name, test in scope.items() if name.startswith('test_') and callable(test)}
    named = [word for word in sys.argv[1:] if word.startswith('test_')]
    if unknown := [name for name in named if name not in tests]:
        sys.exit(f'there is no {unknown[0]}; the tests are: {" ".join(tests)}')
    script = os.path.relpath(os.path.abspath(scope['__file__']), f'{ROOT}/tests')
    outcomes = []
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) == signal.SIG_DFL:
            signal.signal(number, stop)
    for name in named or tests:
        if stopped:
            break
        reason = None if named else exceptions.reason(script, name, setups.NAME)
        outcomes.append(outcome(name, (lambda _: reason) if reason else tests[name]))
    passed, failed, skipped = map(outcomes.count, ('passed', 'failed', 'skipped'))
    print(f'{passed} passed, {failed} failed' + (f', {skipped} skipped' if skipped else ''))
    return 1 if failed or stopped else 0
