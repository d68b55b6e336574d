import faulthandler
import os
import subprocess
import sys

import pytest

import chronik

PATIENCE_S = 60 * float(os.environ.get('CNK_TEST_SLOWNESS', '1'))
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


@pytest.fixture
def node():
    with chronik.Node('data', **SMALL) as opened:
        yield opened


def raises(name):
    return pytest.raises(chronik.Error, check=lambda error: error.name == name)


def run(program, **variables):
    """The output of a program that must end well."""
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
