"""Some chronikd as a cluster, three mostly, on ports that the kernel picks and that stay theirs while they are down."""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess

from .programs import CHRONIKD, RUN_KAFKA, clean_env
from .relay import Relay, reserve
from .waiting import PATIENCE_S, Failed, until

HERE = os.path.dirname(os.path.abspath(__file__))
NODES = (1, 2, 3)
SHARDS = os.environ.get('CNK_TEST_SHARDS', '').replace(',', ' ').split()
# kill -9 takes what was not synced; files of the write-ahead log are many, and a node that was away gets its entries from them.
OPTIONS = [
    '--debug-lossy-disk',
    '--wal-rotation-size',
    '2MB',
    '--wal-cache-bytes',
    '1MiB',
    '--wal-unsynced-bytes',
    '4MiB',
    '--group-initial-rebalance-delay-ms',
    '100',
    '--group-min-session-timeout-ms',
    '1000',
]


def shard_options(node, given, counts=SHARDS):
    """The nodes take the counts in turn, unless the test has given one."""
    return (
        ['--shards', str(counts[(node - 1) % len(counts)])]
        if counts and not any(str(o).startswith('--shards') for o in given)
        else []
    )


class Cluster:
    def __init__(self, folder, relayed, options=OPTIONS, more=(), host='127.0.0.1', disk_faults=False, founders=NODES):
        """`more`: nodes that come later, and know all others."""
        self.folder, self.options, self.host, self.founders, self.env = folder, options, host, founders, None
        self.shards = SHARDS
        self.held = {n: [reserve() for _ in range(3)] for n in (*founders, *more)}
        self.ports = {n: [s.getsockname()[1] for s in held] for n, held in self.held.items()}  # Kafka, WAL, Raft
        self.relay = Relay({n: ports[1:] for n, ports in self.ports.items()}) if relayed else None
        self.address = ','.join(map(self.address_of, founders))
        self.processes, self.binds = {}, {}  # binds: node → another loopback address than 127.0.0.1
        self.preload = {'LD_PRELOAD': f'{folder}/disk_faults.so'} if disk_faults else {}
        if disk_faults:
            subprocess.run(
                ['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', self.preload['LD_PRELOAD'], f'{HERE}/disk_faults.c'],
                check=True,
            )

    def peers(self, node):
        def ports(n):
            kafka, *its = self.ports[n]
            return [kafka, *(self.relay.ports(node, n) if self.relay and n != node else its)]

        return ','.join(
            ':'.join(map(str, [self.binds.get(n, self.host), *ports(n)]))
            for n in (self.founders if node in self.founders else self.ports)
        )

    def address_of(self, node):
        return f'127.0.0.1:{self.ports[node][0]}'

    def path(self, node, what):
        return f'{self.folder}/node{node}.{what}'

    def log(self, node):
        with open(self.path(node, 'log')) as f:
            return f.read()

    def said(self, node, text):
        until(lambda: text in self.log(node), f'node {node} does not say: {text}')

    def loops(self, node):
        """The number of the node's threads that run a shard."""
        names = pathlib.Path(f'/proc/{self.processes[node].pid}/task').glob('*/comm')
        return len({name for path in names if re.fullmatch(r'chronik-\d+\n', name := path.read_text())})

    def command(self, node, alone, without, http_port):
        """The node's command line and environment."""
        place = (
            [f'--{name}-port={port}' for name, port in zip(('kafka', 'wal', 'raft'), self.ports[node])]
            if alone
            else ['--cluster-peers', self.peers(node)]
        )
        return (
            [
                CHRONIKD,
                '--data-dir',
                self.path(node, 'data'),
                '--node-id',
                str(node),
                '--bind-addr',
                self.binds.get(node, '127.0.0.1'),
                *place,
                '--http-port',
                str(http_port),
                *(o for o in self.options if o not in without),
                *shard_options(node, self.options, self.shards),
            ],
            {**(self.env or clean_env()), **self.preload, 'DISK_FAULTS': self.path(node, 'disk')},
        )

    def kafka_command(self, node):
        """The same for a node of Apache Kafka. A subclass returns it from command()."""
        kafka, controller, _ = self.ports[node]
        config = [
            f'node.id={node}',
            'controller.quorum.voters=' + ','.join(f'{n}@127.0.0.1:{self.ports[n][1]}' for n in self.founders),
            f'listeners=PLAINTEXT://127.0.0.1:{kafka},CONTROLLER://127.0.0.1:{controller}',
            'min.insync.replicas=2',
            'offsets.topic.replication.factor=3',
            'transaction.state.log.replication.factor=3',
            'transaction.state.log.min.isr=2',
        ]
        return (
            [RUN_KAFKA, '--data-dir', self.path(node, 'data'), '--kafka-port', str(kafka)],
            clean_env(KAFKA_CLUSTER_ID='chronikBenchClusterAAA', KAFKA_CONFIG='\n'.join(config)),
        )

    def start(self, node, alone=False, without=(), http_port=0):
        argv, env = self.command(node, alone, without, http_port)
        with open(self.path(node, 'ready'), 'wb') as out, open(self.path(node, 'log'), 'ab') as log:
            self.processes[node] = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=out, stderr=log, env=env)
        if self.relay:
            self.relay.alive(node, True)

    def ready(self, node):
        self.look()
        with open(self.path(node, 'ready')) as f:
            return f.read().startswith('ready ')

    def start_all(self, patience_s=PATIENCE_S):
        for n in self.founders:
            if n not in self.processes:
                self.start(n)
        for n in self.founders:
            until(lambda: self.ready(n), f'node {n} does not get ready', patience_s)

    def look(self):
        """No node ends by itself."""
        for n, process in self.processes.items():
            if process.poll() is not None:
                raise Failed(f'ENDED node {n} by itself: exit code {process.returncode}')

    def end(self, node, sig):
        process = self.processes[node]
        was_ready = self.ready(node)
        process.send_signal(sig)
        try:
            code = process.wait(PATIENCE_S)
        except subprocess.TimeoutExpired:
            raise Failed(f'STUCK node {node} does not end after signal {sig}') from None
        del self.processes[node]
        if self.relay:
            self.relay.alive(node, False)
        if code != 0 if was_ready else code < 0 and code != -sig:  # at its very start the signal just ends it
            raise Failed(f'ENDED node {node} after SIGTERM with exit code {code}')

    def kill(self, *nodes):
        self.look()
        for n in nodes:  # at one moment
            self.processes[n].send_signal(signal.SIGKILL)
        for n in nodes:
            self.processes.pop(n).wait()
            if self.relay:
                self.relay.alive(n, False)

    def pause(self, node):
        """Returns when it stands still: its other threads go on until the one that gets the signal has had a processor."""
        self.look()
        self.processes[node].send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.processes[node].pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self, node):
        self.processes[node].send_signal(signal.SIGCONT)

    @contextlib.contextmanager
    def disk(self, node, fault, seconds=0):
        """The node's disk is `slow`, `hung`, `full` or `filled` meanwhile: disk_faults.c."""
        with open(self.path(node, f'disk.{fault}'), 'w') as f:
            f.truncate(seconds)
        try:
            yield
        finally:
            os.unlink(self.path(node, f'disk.{fault}'))

    def stacks(self):
        """What each node is doing, into the logs, where gdb is there."""
        for n, process in self.processes.items():
            if shutil.which('gdb') and process.poll() is None:
                with open(self.path(n, 'stacks.log'), 'wb') as f:
                    subprocess.run(
                        ['gdb', '-p', str(process.pid), '-batch', '-ex', 'thread apply all backtrace 20'],
                        stdin=subprocess.DEVNULL,
                        stdout=f,
                        stderr=f,
                        check=False,
                    )

    def close(self):
        for process in self.processes.values():
            process.kill()
            process.wait()
        if self.relay:
            self.relay.close()
        for held in self.held.values():
            for s in held:
                s.close()
