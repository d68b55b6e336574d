"""A real Kafka-compatible broker for tests: one node, or a cluster on this machine.

    with Broker() as broker:
        producer = Producer({'bootstrap.servers': broker.bootstrap_servers})

With pytest, use the fixtures kafka_broker and kafka_cluster."""

from __future__ import annotations

import contextlib
import os
import secrets
import selectors
import socket
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path

__all__ = ['CHRONIKD', 'Broker', 'StartError']

_HERE = Path(__file__).parent
CHRONIKD = _HERE.parent / '_native/chronikd'
_DEFAULTS = {
    'PATH': os.defpath,
    'CHRONIK_BIND_ADDR': '127.0.0.1',
    'CHRONIK_GROUP_INITIAL_REBALANCE_DELAY_MS': '0',
    'CHRONIK_SHUTDOWN_TIMEOUT_MS': '4000',  # a node that the majority needs waits for half of it
    'CHRONIK_UNDO_FOUNDING_MS': '0',  # deletions are final, unless the test sets undo.ms
    'CHRONIK_WAL_ROTATION_SIZE': '8388608',  # each new log file is filled with zeros
}


class StartError(RuntimeError):
    """A node has not started. The message has its log."""


class _Node:
    def __init__(self, number: int, folder: Path, resources: contextlib.ExitStack):
        self.number, self.folder, self.log = number, folder, folder / f'node{number}.log'
        self.ports = {name: _reserve_port(resources) for name in ('kafka', 'wal', 'raft', 'http')}
        self.process: subprocess.Popen[bytes] | None = None
        self.ready = False
        resources.callback(self.end, 'KILL')

    def launch(self, flags: list[str], env: Mapping[str, str]) -> None:
        if self.process:
            return
        own = [
            f'--node-id={self.number}',
            f'--data-dir={self.folder}/node{self.number}',
            *(f'--{name}-port={port}' for name, port in self.ports.items()),
        ]
        with open(self.log, 'ab') as log:
            self.process = subprocess.Popen(
                ['/bin/sh', _HERE / 'supervise', self.folder, CHRONIKD, 'start', *own, *flags],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                env=env,
            )

    def await_ready(self, timeout_s: float) -> None:
        if self.ready:
            return
        assert self.process and self.process.stdout
        with selectors.DefaultSelector() as selector:
            selector.register(self.process.stdout, selectors.EVENT_READ)
            in_time = bool(selector.select(timeout_s))
        self.ready = in_time and self.process.stdout.readline().startswith(b'ready ')
        if not self.ready:
            self.end('KILL')
            why = 'has ended' if in_time else f'is not ready after {timeout_s} s'
            raise StartError(f'node {self.number} {why}:\n{self.log.read_text("utf-8")}')

    def end(self, signal: str) -> None:
        process, self.process, self.ready = self.process, None, False
        if process:
            process.communicate(f'{signal}\n'.encode())


def _reserve_port(resources: contextlib.ExitStack) -> int:
    holder = resources.enter_context(socket.socket())
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(('127.0.0.1', 0))
    return int(holder.getsockname()[1])


class Broker:
    """Starts at once, with no data. `options` are chronikd's, such as {'num.partitions': 3}. Nodes have the ids 1, 2, 3 and so on.

    A method with the argument `node` acts on that node, or on all. Data and addresses last until close()."""

    def __init__(self, nodes: int = 1, options: Mapping[str, object] | None = None, timeout_s: float = 60):
        if nodes != 1 and nodes < 3:
            raise ValueError('a broker has one node, or at least three')
        self._timeout_s = timeout_s
        self._flags = [
            f'--{name.replace(".", "-")}={str(value).lower() if isinstance(value, bool) else value}'
            for name, value in (options or {}).items()
        ]
        self.admin_key = secrets.token_hex(16)
        self._env = {**_DEFAULTS, 'CHRONIK_ADMIN_API_KEY': self.admin_key}
        with contextlib.ExitStack() as resources:
            folder = Path(resources.enter_context(tempfile.TemporaryDirectory(prefix='chronik-')))
            self._nodes = [_Node(number, folder, resources) for number in range(1, nodes + 1)]
            if nodes > 1:
                self._env['CHRONIK_CLUSTER_PEERS'] = ','.join(
                    '127.0.0.1:{kafka}:{wal}:{raft}'.format_map(n.ports) for n in self._nodes
                )
            self.start()
            self._resources = resources.pop_all()
        self.bootstrap_servers = ','.join(f'127.0.0.1:{n.ports["kafka"]}' for n in self._nodes)
        self.http_url = f'http://127.0.0.1:{self._nodes[0].ports["http"]}'

    def start(self, node: int | None = None) -> None:
        """Returns when the running nodes serve. A minority cannot serve, so then it returns at once."""
        for n in self._chosen(node):
            n.launch(self._flags, self._env)
        running = [n for n in self._nodes if n.process]
        if 2 * len(running) > len(self._nodes):
            for n in running:
                n.await_ready(self._timeout_s)

    def stop(self, node: int | None = None) -> None:
        """Stops in order, with SIGTERM."""
        for n in self._chosen(node):
            n.end('TERM')

    def kill(self, node: int | None = None) -> None:
        """Ends as in a crash, with SIGKILL."""
        for n in self._chosen(node):
            n.end('KILL')

    def restart(self, node: int | None = None) -> None:
        """Stops in order, and starts again."""
        self.stop(node)
        self.start(node)

    def log(self, node: int | None = None) -> str:
        """The lines that the nodes have logged so far."""
        return ''.join(f'node {n.number}:\n{n.log.read_text("utf-8")}' for n in self._chosen(node))

    def close(self) -> None:
        """Ends all nodes, and deletes their data."""
        self._resources.close()

    def __enter__(self) -> Broker:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _chosen(self, node: int | None) -> list[_Node]:
        chosen = [n for n in self._nodes if node in (None, n.number)]
        if not chosen:
            raise ValueError(f'there is no node {node}: the ids are 1 to {len(self._nodes)}')
        return chosen


def _chronikd() -> None:
    """A command that the wheel installs."""
    os.execv(CHRONIKD, (CHRONIKD, *sys.argv[1:]))


def _chronik_ctl() -> None:
    """A command that the wheel installs."""
    program = CHRONIKD.with_name('chronik-ctl')
    if not program.exists():
        sys.exit(
            'This package was built without chronik-ctl, which needs librdkafka and OpenSSL. '
            'Install them (Debian: librdkafka-dev libssl-dev), and build the package again.'
        )
    os.execv(program, (program, *sys.argv[1:]))
