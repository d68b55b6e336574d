"""Helpers for tests of a shared directory. Its name is `data`, in the working directory."""

import contextlib
import fcntl
import os
import select
import signal
import struct
import subprocess
import sys
from pathlib import Path

import pytest

from lib import PATIENCE_S, ROOT, until
from lib.embedded import chronik

FLOCK = 'hhqqi4x'
SMALL = {'offsets_topic_num_partitions': 1, 'transaction_state_log_num_partitions': 1}


def shared(directory='data', **options):
    return chronik.Node(directory, shared=True, **options)


def attached():
    """It cannot start a server, so a stop waits for its jobs."""
    return chronik.Node('data', shared='attach')


def refusal(call, *arguments, **keywords):
    with pytest.raises(chronik.Error) as caught:
        call(*arguments, **keywords)
    return caught.value


def holder(directory='data'):
    """The pid of the process that has the lock, or None."""
    with open(f'{directory}/lock') as lock:
        found = fcntl.fcntl(lock, fcntl.F_OFD_GETLK, struct.pack(FLOCK, fcntl.F_WRLCK, 0, 0, 1, 0))
    kind, _, _, length, _ = struct.unpack(FLOCK, found)
    return None if kind == fcntl.F_UNLCK else length


def server():
    """The server's pid. A starter has the lock for a moment too."""

    def look():
        pid = holder()
        return pid and b'shared-server' in Path(f'/proc/{pid}/cmdline').read_bytes() and pid

    return until(look, 'no server runs', transient=ProcessLookupError)


def end_server(how=signal.SIGKILL):
    """Waits for the process, since its lock is free before its sockets are closed. A write in between would be in doubt."""
    with open(os.pidfd_open(server())) as process:
        signal.pidfd_send_signal(process.fileno(), how)
        assert select.select([process], [], [], PATIENCE_S)[0], 'the server goes on'


def restart(node, how=signal.SIGKILL):
    end_server(how)
    node.partitions()


def freeze(process):
    process.send_signal(signal.SIGSTOP)
    until(lambda: all('T (stopped)' in p.read_text() for p in Path(f'/proc/{process.pid}/task').glob('*/status')))


def values(node, topic):
    with node.consumer(topic) as consumer:
        return [r.value for r in consumer.records(chronik.UNTIL_END)]


@contextlib.contextmanager
def program(text, before='', prefix=(), package=f'{ROOT}/bindings/python/src', **keywords):
    """Runs the text in a process that has `node`, until its input ends. It is killed at the end of the block."""
    source = (
        f'import os, sys; sys.path.insert(0, "{package}"); import chronik\n{before}\n'
        f'node = chronik.Node("data", shared=True)\n{text}\nsys.stdin.read(); node.close()'
    )
    pipes = {'stdin': subprocess.PIPE, 'stdout': subprocess.PIPE}
    with subprocess.Popen([*prefix, sys.executable, '-Buc', source], text=True, **(pipes | keywords)) as process:
        try:
            yield process
        finally:
            process.kill()
