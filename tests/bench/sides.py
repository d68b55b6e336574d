"""The sides that benchmarks compare: nodes of any build of Chronik, and NATS JetStream."""

import contextlib
import dataclasses
import json
import os
import pathlib
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from typing import Any

import costs

from lib import BUILD, NODES, ROOT, Cluster, bare, leaders, releases, reserve, until

NATS_VERSION = '2.15.0'


@dataclasses.dataclass(frozen=True)
class Build:
    """A folder with bin/chronikd and libchronik.a, and the options that all its nodes get."""

    folder: str = BUILD
    options: tuple[str, ...] = ()

    def alone(self, data: str) -> list[str]:
        """A node's command line, without Kafka's port."""
        return [
            f'{self.folder}/bin/chronikd',
            'start',
            '--data-dir',
            data,
            '--bind',
            '127.0.0.1',
            '--http-port',
            '0',
            *self.options,
        ]


def released(folder: str | None) -> Build:
    """The last release. Without a folder it is built from the history, once."""
    make = f'mkdir "$0" && git -C "$1" archive {releases.LAST} | tar -x -C "$0" && make -s -C "$0" -j{os.cpu_count()} VARIANT=release WERROR= programs'
    folder = (
        folder
        or bare.installed(f'release-build-{releases.LAST}', lambda to: ('sh', '-c', make, to, ROOT)) + '/build/release'
    )
    return Build(os.path.abspath(folder))


class Nodes(Cluster):
    """One node or three, with their defaults."""

    def __init__(self, folder: str, build: Build, count: int, options: tuple[str, ...]) -> None:
        super().__init__(folder, relayed=False, options=[*build.options, *options], founders=NODES[:count])
        self.build, self.topics = build, 0

    def command(self, node: int, alone: bool, *more: Any) -> tuple[list[str], dict[str, str]]:
        argv, env = super().command(node, len(self.founders) == 1, *more)
        return [f'{self.build.folder}/bin/chronikd', *argv[1:]], env

    @property
    def pids(self) -> list[int]:
        return [p.pid for p in self.processes.values()]

    def new_topic(self, partitions: int) -> str:
        """Each node has all its partitions. Their first replicas lead, so no leader is about to move."""
        self.topics += 1
        topic = f't{self.topics}'

        def settled(node: int) -> bool:
            found = leaders.partitions(self, node, topic).values()
            return len(found) == partitions and all(
                leader == replicas[0] and len(in_sync) == len(replicas) for leader, replicas, in_sync in found
            )

        leaders.create(self, topic, partitions, len(self.founders))
        until(lambda: all(map(settled, self.founders)), f'{topic} has no leaders')
        return topic

    def leader(self, topic: str, partition: int = 0) -> str:
        return self.address_of(leaders.partitions(self, 1, topic)[partition][0])


@contextlib.contextmanager
def started(build: Build, count: int, *options: str, under: str | None = None) -> Iterator[Nodes]:
    with (
        tempfile.TemporaryDirectory(dir=under) as folder,
        contextlib.closing(Nodes(folder, build, count, options)) as nodes,
    ):
        nodes.start_all()
        yield nodes
        nodes.look()


def nats_command(folder: str, port: int = -1, syncs: bool = True) -> list[str]:
    """With `syncs`, the server syncs each write. It is built with Go, once. With port -1 the kernel picks one."""
    installed = bare.installed(
        f'nats-server-{NATS_VERSION}',
        lambda to: ('env', f'GOBIN={to}', 'go', 'install', f'github.com/nats-io/nats-server/v2@v{NATS_VERSION}'),
    )
    pathlib.Path(folder, 'nats.conf').write_text(
        f'listen: "127.0.0.1:{port}"\njetstream {{ store_dir: "{folder}/nats"{", sync_interval: always" * syncs} }}\n'
    )
    return [f'{installed}/nats-server', '-c', f'{folder}/nats.conf']


@contextlib.contextmanager
def nats(folder: str, syncs: bool = True) -> Iterator[tuple[int, int]]:
    """Gives the server's port and pid."""
    with reserve() as held, open(f'{folder}/nats.log', 'w') as log:
        port = held.getsockname()[1]
        with subprocess.Popen(nats_command(folder, port, syncs), stderr=log) as process:
            try:
                until(lambda: 'Server is ready' in costs.text_of(log.name), 'NATS does not start')
                yield port, process.pid
            finally:
                process.kill()


def ask_nats(port: int, subject: str, body: dict) -> dict:
    text = json.dumps(body)
    with socket.create_connection(('127.0.0.1', port), 30) as s, s.makefile('rb') as lines:
        s.sendall(
            f'CONNECT {{"verbose":false}}\r\nSUB answer 1\r\nPUB $JS.API.{subject} answer {len(text)}\r\n{text}\r\n'.encode()
        )
        answer = json.loads(next(line for line in lines if line.startswith(b'{')))
    assert 'error' not in answer, answer
    return answer
