"""The nodes on one release's stored directories, run by that release or by today's build.

Their wall clock is set to the hour in which the data was written. So no producer, transaction or key has expired, in whatever year
the test runs."""

import contextlib
import json
import pathlib
import shutil
import tarfile
import time

from stored_client import Client

from lib import CHRONIKD, NODES, Cluster, Daemon, clock, members, secured, until
from lib.kv import KV
from lib.unpacked import FORMATS

STORED = pathlib.Path(FORMATS, 'releases')
COMMITS = {
    '0.1.0-first': '6202126',
    '0.1.0': 'b7b3d20',
    '0.1.2': 'd4f61e93',
    '0.1.3': '6cf6dbc2',
    '0.1.4': 'b3a3dea3',
    '0.1.5': '19a98ec1',
    '0.1.6': '5351545a',
    '0.2.0': '98ab19d9',
}
RELEASES = list(COMMITS)
CLUSTERS = RELEASES[1:]

MINUTE_MS = 60_000
WRITTEN_MS = 1640995200_000  # 2022-01-01, 00:00 UTC
OPENED_MS = WRITTEN_MS + 40 * MINUTE_MS
LONG_MS = 180 * MINUTE_MS  # for transactions and sessions, which must outlast the test
CENTURY_MS = 100 * 365 * 1440 * MINUTE_MS

# The first release that gets them → options. An upgrade keeps a node's options.
OPTIONS = {
    '0.1.0-first': [
        '--wal-rotation-size=400000',
        '--offsets-topic-num-partitions=2',
        '--group-initial-rebalance-delay-ms=0',
        f'--group-max-session-timeout-ms={LONG_MS}',
    ],
    '0.1.0': [
        *secured.RIGHTS,
        *members.KEY,
        '--transaction-state-log-num-partitions=2',
        f'--transaction-max-timeout-ms={LONG_MS}',
        '--log-retention-check-interval-ms=500',
    ],
    '0.1.2': [
        '--delegation-token-secret-key=hush-hush',
        '--share-coordinator-state-topic-num-partitions=2',
        '--group-streams-initial-rebalance-delay-ms=0',
        *(
            f'--group-{kind}-{limit}session-timeout-ms={LONG_MS}'
            for kind in ('consumer', 'share', 'streams')
            for limit in ('', 'max-')
        ),
    ],
}
CLUSTER_OPTIONS = [
    '--cluster-secret=known-to-the-three-nodes',
    '--object-store-local-bytes=1',
]  # packs go to the store at once


def expectation(release, kind):
    return json.loads((STORED / f'{release}-{kind}.json').read_text())


def unpack(release, kind, folder):
    with tarfile.open(STORED / f'{release}-{kind}.tar.xz') as archive:
        archive.extraction_filter = getattr(tarfile, 'tar_filter', None)
        for member in archive:
            member.mtime = time.time()
        archive.extractall(folder)

    # With this mark, a single node takes its unpacked directory for a copy, and goes on after a gap.
    for mark in pathlib.Path(folder).glob('*/running'):
        mark.unlink()


class Nodes(Cluster):
    """programs: a node → its chronikd, for its next start."""

    def __init__(self, folder, options, env, program):
        super().__init__(folder, False, options)
        self.env, self.programs = env, dict.fromkeys(NODES, program)

    def command(self, node, alone, without, http_port):
        argv, env = super().command(node, alone, without, http_port)
        return [self.programs[node], *argv[1:]], env


class Site:
    """Use it with `with`, and call start() or start_cluster().

    The folder has `data`, or `node1.data` to `node3.data` and `store`. From 0.1.3 on, `other` is the other side of the links.
    notes: the ids and secrets that the writer was given, such as a producer's id."""

    def __init__(self, folder, release, notes, program=CHRONIKD, kv=KV, clock_ms=OPENED_MS):
        assert shutil.which('faketime'), 'these tests need faketime'
        self.folder, self.release, self.notes, self.program, self.kv = folder, release, notes, program, kv
        ahead_s = round(clock_ms / 1000 - time.time())
        self.env = clock.faketime(FAKETIME=f'{ahead_s:+}', FAKETIME_DONT_FAKE_MONOTONIC='1')
        self.store = f'file://{folder}/store'
        self.single = self.cluster = self.other = None
        self.stack = contextlib.ExitStack()
        self.client = self.connect()

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        with self.stack:
            if failure:
                print(self.logs())

    def has(self, release):
        """Whether the data is of that release, or of a later one."""
        return RELEASES.index(self.release) >= RELEASES.index(release)

    def start(self, *more):
        self.single = self.daemon('data', *self.prepare(), *more)

    def start_cluster(self, nodes=NODES):
        options = [*self.prepare(), *CLUSTER_OPTIONS, '--object-store-url', self.store]
        pathlib.Path(self.folder, 'store').mkdir(exist_ok=True)
        self.cluster = Nodes(self.folder, options, self.env, self.program)
        self.stack.callback(self.cluster.close)
        self.start_nodes(nodes)

    def start_nodes(self, nodes):
        for node in nodes:
            self.cluster.start(node)
        until(lambda: all(map(self.cluster.ready, nodes)), 'the nodes do not get ready')

    def prepare(self):
        """Starts the other side of the links, and returns the nodes' options."""
        options = [option for since, some in OPTIONS.items() if self.has(since) for option in some]
        if self.has('0.1.3'):
            self.other = self.daemon('other', *OPTIONS['0.1.0-first'], '--transaction-state-log-num-partitions=1')
            options += [f'--link-{name}-bootstrap-servers={self.other.kafka}' for name in ('old', 'hq')]
        return options

    def daemon(self, name, *options):
        command = [self.program, 'start', '--data-dir', f'{self.folder}/{name}', '--bind-addr=127.0.0.1']
        return self.stack.enter_context(Daemon(None, '--http-port=0', *options, command=command, env=self.env, wait=90))

    def kill(self):
        """Spares the other side of the links."""
        self.client.close()
        if self.cluster:
            self.cluster.kill(*self.cluster.processes)
        else:
            self.single.kill()

    def restart(self):
        nodes = self.cluster and list(self.cluster.processes)
        self.kill()
        if nodes:
            self.start_nodes(nodes)
        else:
            self.single.start()

    def logs(self):
        found = {name: d.logged() for name, d in (('node', self.single), ('other side', self.other)) if d}
        found |= {path.stem: path.read_text() for path in sorted(pathlib.Path(self.folder).glob('node*.log'))}
        return '\n'.join(f'---- {name}\n{text[-5000:]}' for name, text in found.items())

    def kafka(self):
        return self.cluster.address_of(min(self.cluster.processes)) if self.cluster else self.single.kafka

    def http_addresses(self):
        if not self.cluster:
            return [self.single.addresses['http']]
        return [f'127.0.0.1:{members.http_port(self.cluster, node)}' for node in sorted(self.cluster.processes)]

    def connect(self, client_id='raw'):
        client = Client(self.kafka, 'alice' if self.has('0.1.0') else None, client_id)
        self.stack.callback(client.close)
        return client
