import faulthandler
import functools
import os
import re
import subprocess
import sys

import pytest

import chronik

PATIENCE_S = 60 * float(os.environ.get('CNK_TEST_SLOWNESS', '1'))
SHARED = bool(os.environ.get('CNK_TEST_SHARED'))  # every node is shared, unless it names that option itself
SMALL = {
    'wal_rotation_size': '2MB',
    'group_initial_rebalance_delay_ms': 0,
    'offsets_topic_num_partitions': 1,
    'transaction_state_log_num_partitions': 1,
}


@pytest.fixture(autouse=True)
def own_folder(tmp_path, monkeypatch):
    """A test that hangs ends the run, with the stacks of all threads."""
    monkeypatch.chdir(tmp_path)
    faulthandler.dump_traceback_later(3 * PATIENCE_S, exit=True, file=sys.__stderr__)
    yield
    faulthandler.cancel_dump_traceback_later()


@pytest.fixture(autouse=SHARED)
def shared_by_default(monkeypatch):
    monkeypatch.setattr(chronik.Node, '__init__', functools.partialmethod(chronik.Node.__init__, shared=True))


@pytest.fixture
def node():
    with chronik.Node('data', **SMALL) as opened:
        yield opened


@pytest.fixture
def host(node):
    """A node for the machines of a test that has other subjects too. A shared node refuses them."""
    with chronik.Node('host', shared=False, **SMALL) if SHARED else node as opened:
        yield opened


def plain_only(reason):
    return pytest.mark.skipif(SHARED, reason=f'plain only: {reason}')


def raises(name):
    return pytest.raises(chronik.Error, check=lambda error: error.name == name)


def run(program, **variables):
    """The output of a program that must end well."""
    if SHARED:
        program = re.sub(r"\bNode\('\w+'(?!, shared=)", r'\g<0>, shared=True', program)
    done = subprocess.run(
        [sys.executable, '-c', program],
        env={**os.environ, **variables},
        capture_output=True,
        text=True,
        timeout=PATIENCE_S,
        check=False,
    )
    assert done.returncode == 0, done.stderr + done.stdout
    return done.stdout
