"""A real Kafka-compatible broker for tests: one node, or a cluster on this machine.

    with Broker() as broker:
        producer = Producer({'bootstrap.servers': broker.bootstrap_servers})

With pytest, use the fixtures kafka_broker, kafka_cluster and kafka_shared_broker."""

from __future__ import annotations

import contextlib
import http.client
import json
import math
import os
import subprocess
import sys
import threading
from collections.abc import Mapping
from pathlib import Path

from ._controls import ControlError, Controls, Fault, Json, Record, Report

__all__ = ['CHRONIKD', 'Broker', 'ControlError', 'Fault', 'Record', 'Report', 'StartError']

CHRONIKD = Path(__file__).parent.parent / '_native/chronikd'


class StartError(RuntimeError):
    """A node has not started. The message has its log."""


class Broker(Controls):
    """Starts at once, with no data. `options` are chronikd's or Kafka's, such as {'num.partitions': 3}.

    Nodes have the ids 1, 2, 3 and so on, unless node.id names another first one. A method with the argument `node` acts on
    that node, or on all. Data and addresses last until close(). The process behind it is `chronikd test`: see chronikd(1)."""

    bootstrap_servers: str
    listeners: dict[str, str]  # the bootstrap servers of each name in the option `listeners`
    schema_registry_url: str
    http_url: str
    addresses: dict[int, dict[str, str]]  # of each node: kafka, http, and other ports such as sql

    def __init__(self, nodes: int = 1, options: Mapping[str, object] | None = None, timeout_s: float = 60):
        timeout_ms = sys.maxsize if timeout_s is None else max(1, math.ceil(timeout_s * 1000))
        flags = [
            f'--{name}={str(value).lower() if isinstance(value, bool) else value}'
            for name, value in (options or {}).items()
        ]
        self._lock = threading.Lock()
        self._failure_at_close: Exception | None = None
        self._unread = 1  # replies; an interrupted call leaves one
        self._process = subprocess.Popen(
            [CHRONIKD, 'test', f'--nodes={nodes}', f'--start-timeout-ms={timeout_ms}', *flags],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )

        try:
            line = self._reply()
        except BaseException:
            self._end()
            raise

        self.bootstrap_servers = line['bootstrap_servers'] or ''
        self.listeners = line['listeners']
        self.schema_registry_url = line['schema_registry_url'] or ''
        self.http_url = line['http_url'] or ''
        self.admin_key = line['admin_key']
        self.addresses = {node['id']: node['addresses'] for node in line['nodes']}

    def start(self, node: int | None = None) -> None:
        """Returns when the running nodes serve. A minority cannot serve, so then it returns at once."""
        self._command('start', node)

    def stop(self, node: int | None = None) -> None:
        """Stops in order, with SIGTERM."""
        if self._process.returncode is None:
            self._command('stop', node)

    def kill(self, node: int | None = None) -> None:
        """Ends as in a crash, with SIGKILL."""
        if self._process.returncode is None:
            self._command('kill', node)

    def restart(self, node: int | None = None) -> None:
        """Stops in order, and starts again."""
        self.stop(node)
        self.start(node)

    def log(self, node: int | None = None) -> str:
        """The lines that the nodes have logged so far."""
        return str(self._command('log', node)['log'])

    def verify(self) -> None:
        """Fails if a rule of fault() has never fired, or if chaos has injected nothing. If no node runs, it starts them."""
        if self._failure_at_close:
            raise self._failure_at_close
        if self._process.returncode is not None:
            return

        if self._has_faults and not self._control_url:
            self.start()
        super().verify()

    def close(self) -> None:
        """Ends all nodes, and deletes their data. A later verify() gives the result of this moment."""
        try:
            self.verify()
        except (ControlError, StartError, OSError, http.client.HTTPException) as failure:
            self._failure_at_close = failure
        finally:
            self._end()

    def __enter__(self) -> Broker:
        return self

    def __exit__(self, *failure: object) -> None:
        try:
            if not any(failure):
                self.verify()
        finally:
            self._has_faults = False
            self.close()

    def _end(self) -> None:
        self._control_url = None
        self._process.terminate()  # a forked child may hold the input open
        with contextlib.suppress(BrokenPipeError), self._process:
            pass

    def _command(self, verb: str, node: int | None) -> Json:
        assert self._process.stdin
        with self._lock:
            if self._process.stdin.closed:
                raise StartError('the broker is closed')

            self._process.stdin.write(f'{verb} {"" if node is None else node}\n'.encode())
            self._unread += 1
            self._process.stdin.flush()
            return self._reply()

    def _reply(self) -> Json:
        assert self._process.stdout and self._process.stderr
        while self._unread:
            line = self._process.stdout.readline()
            self._unread -= 1

        if not line:
            said = self._process.stderr.read().decode(errors='replace')
            raise StartError(f'{CHRONIKD} test has ended. It must be as new as this package.\n{said}')

        reply: Json = json.loads(line)
        if 'error' in reply:
            raise (ValueError if reply['code'] == 'nodes' else StartError)(reply['error'])

        self._control_url = reply['control_url']
        return reply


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
