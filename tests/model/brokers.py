"""The processes of one example: their programs, options, object store and clock."""

import json
import math
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import time

import real_files

from lib import BUILD, CHRONIKD, PATIENCE_S, Cluster, Failed, clean_env, namespaces, releases, security
from lib.clock import Clock, FastClock

KEY = 'the-key-of-the-model'
CHECK_INTERVAL_MS = 100
TRANSACTION_MS = 900000
SPEED = 10  # of the clocks of linked brokers: a link compares every few seconds, and a promotion takes ten
FAST_LEAD_S = 3 * 3600  # no example lasts until these clocks are so far ahead
DISK_BYTES = 16 << 30
RECOVERY_S = 5  # after a fault: nodes connect again, and elect leaders
TIMEOUTS = 7, 504, 'ETIMEDOUT'  # of Kafka's protocol, HTTP and the C API
OPTIONS = {
    'bind.addr': '127.0.0.1',
    'http.port': 0,
    'admin.api.key': KEY,
    'debug.lossy.disk': 'true',
    'undo.ms': 86400000,  # chronikd's default, for the library too
    'wal.rotation.size': '2MB',
    'offsets.topic.num.partitions': 2,
    'transaction.state.log.num.partitions': 1,
    'share.coordinator.state.topic.num.partitions': 1,
    'group.initial.rebalance.delay.ms': 0,
    'group.share.record.lock.duration.ms': 3600000,
    'group.share.max.record.lock.duration.ms': 3600000,
    'log.retention.check.interval.ms': CHECK_INTERVAL_MS,
    'offsets.retention.check.interval.ms': CHECK_INTERVAL_MS,
    'producer.id.expiration.check.interval.ms': CHECK_INTERVAL_MS,
}
FAST_OPTIONS = {
    **{name: CHECK_INTERVAL_MS * SPEED for name in OPTIONS if name.endswith('check.interval.ms')},
    'transaction.max.timeout.ms': TRANSACTION_MS * SPEED,
    'connections.max.idle.ms': 0,
}
ADMIN = {'sasl.users': f'admin:{security.PASSWORD}'}
USERS = {
    'sasl.users': f'admin:{security.PASSWORD},bob:{security.PASSWORD}',
    'super.users': 'User:admin',
    'authorizer.class.name': security.AUTHORIZER,
}


def may_follow_an_election(unknown):
    """A timeout, or the registry's 500 for a write that has failed. An isolated node also closes its connections."""
    what, *details = unknown.args
    if what == 500:
        return bool(re.search(r'"error_code": ?5000\d', details[0]))
    return what in TIMEOUTS or any(isinstance(a, (OSError, subprocess.TimeoutExpired)) for a in unknown.args)


def flags(options):
    return [f'--{name.replace(".", "-")}={value}' for name, value in options.items()]


def with_library(env):
    """The library comes from the daemon's build. Python has to load its ASan first, and has leaks of its own."""
    library = pathlib.Path(CHRONIKD).parents[1] / 'libchronik.so'
    linked = subprocess.run(['ldd', library], capture_output=True, text=True, check=True).stdout
    return env | {
        'LIBCHRONIK': str(library.resolve()),
        'LD_PRELOAD': ' '.join([*re.findall(r'/\S*libasan\S*', linked), env.get('LD_PRELOAD', '')]),
        'ASAN_OPTIONS': env.get('ASAN_OPTIONS', '') + ':detect_leaks=0',
    }


class Brokers(Cluster):
    """program: that of node 1: chronikd, library or release. users, store, clock: whether the nodes have them.

    users='added': there is no authorizer, and bob is added at run time.
    disk: the data directory gets a file system of its own, which needs a mount namespace.
    fast: time runs faster. True, or the FastClock of other brokers.
    shared: the C API is called in other processes, which attach to node 1 and outlive it.
    large_files: WAL files are large enough to stay beside their packs.
    keys: the nodes speak TLS with their own keys, although they are on loopback."""

    tool = 'ctl'  # the interface through which the operator orders a backup
    files = real_files
    shares_machine = True  # with other work, which can cause an election at any time

    def __init__(
        self,
        folder,
        nodes=1,
        program='chronikd',
        users=False,
        store=False,
        clock=False,
        disk=False,
        fast=False,
        shared=False,
        large_files=False,
        keys=False,
    ):
        super().__init__(folder, relayed=False, options=dict(OPTIONS), founders=tuple(range(1, nodes + 1)))
        self.own_disk = self.can_fill_disk = disk
        if disk:
            assert namespaces.INSIDE
            os.mkdir(f'{folder}/disk')
            subprocess.run(['mount', '-t', 'tmpfs', '-o', f'size={DISK_BYTES}', 'tmpfs', f'{folder}/disk'], check=True)

        self.program, self.users, self.single = program, users, nodes == 1
        self.acls = bool(users) and users != 'added'
        self.clock = clock and Clock(folder)
        self.fast = FastClock(SPEED) if fast is True else fast
        self.store = store and f'{folder}/store'
        self.changed = {}  # options of the last restart
        self.shared, self.clients = shared, {}  # name → process
        self.faults, self.last_fault = set(), -math.inf  # those that last; the time at which one has last ended
        self.lead_s = self.lag_s = 0  # so far has a node's clock been ahead or behind, at most

        if shared:
            self.options['shared'] = 'serve'
        self.large_files = large_files
        if large_files:
            self.options['wal.rotation.size'] = '10MB'
        if keys:
            self.options['debug.cluster.keys'] = 'true'
        self.speed = SPEED if fast else 1
        if fast:
            self.options |= FAST_OPTIONS
            self.lead_s = FAST_LEAD_S
        if users:
            self.options |= USERS if self.acls else ADMIN
        if self.acls and fast:
            self.options['sasl.users'] += f',carol:{security.PASSWORD},dave:{security.PASSWORD}'
        if store:
            self.files.make_directory(self.store)
            self.options['object.store.url'] = f'file://{self.store}'

    def client(self, name):
        """Returns the socket of a shared client, which starts at its first use."""
        path = self.path(1, name)
        if name not in self.clients:
            argv = [sys.executable, pathlib.Path(__file__).with_name('shared_program.py'), path, self.path(1, 'data')]
            self.clients[name] = subprocess.Popen(argv, env=with_library(clean_env()), stdout=subprocess.PIPE)
            self.clients[name].stdout.readline()

        if self.clients[name].poll() is not None:
            raise Failed(f'ENDED the client {name} by itself: exit code {self.clients[name].returncode}')
        return path

    def kill_client(self, name):
        with self.clients.pop(name) as process:
            process.kill()

    def close(self):
        for name in list(self.clients):
            self.kill_client(name)
        super().close()
        if self.own_disk:
            subprocess.run(['umount', f'{self.folder}/disk'], check=True)

    def path(self, node, what):
        return f'{self.folder}/disk/data' if self.own_disk and what == 'data' else super().path(node, what)

    def leave_free(self, free_bytes):
        """On the disk of node 1. None gives it all its space back."""
        size = DISK_BYTES if free_bytes is None else shutil.disk_usage(self.path(1, 'data')).used + free_bytes
        subprocess.run(['mount', '-o', f'remount,size={size}', f'{self.folder}/disk'], check=True)

    def place_of(self, node):
        if self.single:
            return {'kafka.port': self.ports[node][0]}
        return {'node.id': node, 'cluster.peers': self.peers(node), 'shards': node % 3 + 1}

    def options_of(self, node):
        return self.options | {'data.dir': self.path(node, 'data')} | self.place_of(node) | self.changed

    def command(self, node, *_):
        options, clock = self.options_of(node), self.clock or self.fast
        env = clock.env if clock else clean_env()
        program = self.program if node == 1 else 'chronikd'
        if program == 'library':
            host = pathlib.Path(__file__).with_name('host_program.py')
            return [sys.executable, host, self.path(node, 'socket'), json.dumps(options)], with_library(env)

        return [releases.built(releases.LAST) if program == 'release' else CHRONIKD, 'start', *flags(options)], env

    def restore_backup(self, url):
        """Into node 1's empty directory. Returns the exit code and the messages."""
        argv = f'{BUILD}/bin/chronik-backup', 'restore', url, '--data-dir', self.path(1, 'data'), '--yes'
        r = subprocess.run(argv, env=clean_env(), capture_output=True, timeout=PATIENCE_S, check=False)
        return r.returncode, r.stderr

    def http(self, node):
        return pathlib.Path(self.path(node, 'ready')).read_text().split('http=')[1].split()[0]

    def stop(self, how, *nodes):
        """how: kill or stop. Without nodes, it ends all. Only the first of a cluster can hand its partitions over."""
        first, *others = nodes or sorted(self.processes)
        if how == 'kill':
            self.kill(first, *others)
        else:
            self.end(first, signal.SIGTERM)
            self.kill(*others)

    # The faults that the model knows of

    def note_fault(self):
        self.last_fault = time.monotonic()

    def note_clock(self, error_s):
        self.lead_s, self.lag_s = max(self.lead_s, error_s), max(self.lag_s, -error_s)

    def set_fault(self, name, lasts):
        """For one that has a beginning and an end."""
        if lasts:
            self.faults.add(name)
        elif name in self.faults:
            self.faults.remove(name)
            self.note_fault()

    def serves(self, node):
        return node in self.processes and pathlib.Path(self.path(node, 'ready')).read_text().startswith('ready ')

    def explains(self, unknown, since):
        """Returns the tolerance by which a call that began then may end with this unknown outcome, or None."""
        since = min(since, getattr(unknown, 'since', since))
        if self.faults or not all(map(self.serves, self.founders)) or self.last_fault > since - RECOVERY_S:
            return 'unknown_after_a_fault'
        if self.shares_machine and not self.single and may_follow_an_election(unknown):
            return 'election_under_load'
        return None

    def start(self, node):
        self.note_fault()
        super().start(node)

    def end(self, node, sig):
        self.set_fault(('process', node), True)
        super().end(node, sig)
        self.set_fault(('process', node), False)

    def kill(self, *nodes):
        super().kill(*nodes)
        self.faults -= {('process', node) for node in nodes}
        self.note_fault()

    def pause(self, node):
        self.set_fault(('process', node), True)
        super().pause(node)

    def resume(self, node):
        self.set_fault(('process', node), False)
        super().resume(node)
