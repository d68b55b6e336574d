"""The model's brokers and session, in the world."""

import collections
import ctypes
import datetime
import os
import random
import signal
import subprocess
import time

import consensus  # noqa: F401 (fills the table)
import drills  # noqa: F401 (fills the table)
import files
import kernel
import mixups  # noqa: F401 (fills the table)
import positions  # noqa: F401 (fills the table)
import space  # noqa: F401 (fills the table)
import standard
import storms  # noqa: F401 (fills the table)
from aging import Ages
from brokers import OPTIONS, Brokers, flags
from disks import CHANGES, ROOMY, Disk
from ledger import Ledger
from session import Session
from steps import OPERATIONS
from verdicts import PATIENCE_S, Inapplicable, given

from lib import reserve, until

# chronikd's defaults, where they differ from the library's
SERVER_OPTIONS = {'shards': 'auto', 'sizing': 'machine', 'node.embedded': 'false', 'undo.founding.ms': '1d'}
# With `defaults`. The 150 internal partitions would triple the CPU time of an idle day.
KEPT_OPTIONS = 'bind.addr', 'http.port', 'admin.api.key', '.num.partitions'


class Process:
    """As subprocess.Popen."""

    def __init__(self, host, words, output, log):
        self.argv = (ctypes.c_char_p * (len(words) + 2))(b'program', *map(str.encode, words))
        fds = [
            os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND | how)
            for path, how in ((output, os.O_TRUNC), (log, 0))
        ]
        self.handle, self.returncode = kernel.spawn(host, self.argv, *fds), None

    def poll(self):
        if kernel.exit_code(self.handle) != kernel.STILL_RUNS:
            self.kill()
        return self.returncode

    def kill(self):
        if self.returncode is None:
            kernel.kill(self.handle)
            self.returncode = kernel.exit_code(self.handle)

    def send_signal(self, number):
        if number == signal.SIGKILL:
            self.kill()
        elif number == signal.SIGTERM:
            kernel.terminate(self.handle)
        else:
            kernel.pause(self.handle, {signal.SIGSTOP: True, signal.SIGCONT: False}[number])

    def wait(self, timeout=PATIENCE_S):
        end = time.monotonic() + timeout
        while self.poll() is None:
            if time.monotonic() > end:
                raise subprocess.TimeoutExpired('program', timeout)
            time.sleep(0.01)
        return self.returncode


class Clock:
    """That of all hosts. Each adds its own error."""

    def __init__(self, brokers):
        self.brokers = brokers

    def set(self, **ahead):
        self.brokers.ahead_s = datetime.timedelta(**ahead).total_seconds()
        for node, seconds in self.brokers.clock_errors_s.items():
            self.brokers.set_clock_error(node, seconds)


class NodeDisk(Disk):
    """It tells the brokers of its faults."""

    def __init__(self, brokers, path):
        super().__init__(path)
        self.brokers, self.path = brokers, path

    def set_fault(self, calls, *how, **more):
        self.brokers.set_fault(('calls', self.path), calls != 0)
        super().set_fault(calls, *how, **more)

    def resize(self, capacity=ROOMY):
        self.brokers.set_fault(('space', self.path), capacity < ROOMY)
        super().resize(capacity)


class WorldBrokers(Brokers):
    """With program='library', node 1 has the library's defaults. defaults: the model's options are left out."""

    tool, files, shares_machine = 'http', files, False
    losses = ('all',)  # of unsynced changes. A kill draws one of these

    def __init__(self, folder, clock=False, defaults=False, disk=False, **setup):
        super().__init__(folder, **setup)
        self.can_fill_disk, self.speed, self.lead_s = disk, 1, 0  # virtual time needs no fast clock
        del self.options['debug.lossy.disk']
        if defaults:
            self.options = {k: v for k, v in self.options.items() if k not in OPTIONS or k.endswith(KEPT_OPTIONS)}
            self.changed = {'shards': 'auto'}

        self.hosts = {node: kernel.host() for node in self.ports}
        self.clock, self.ahead_s, self.clock_errors_s = clock and Clock(self), 0, dict.fromkeys(self.hosts, 0)
        self.has_racks = not self.single
        self.lists = {} if self.single else dict.fromkeys(self.founders, self.list_of(self.founders))

        files.make_directory(folder)
        self.started, self.kills = {}, collections.Counter()  # by node
        self.disks, self.store_disk = {}, self.store and NodeDisk(self, self.store)

    def list_of(self, nodes):
        return ','.join(f'{n}@127.0.0.1:' + ':'.join(map(str, self.ports[n])) for n in sorted(nodes))

    def place_of(self, node):
        """A node keeps the list of peers that it was first started with."""
        if node in self.lists:
            return super().place_of(node) | {'cluster.peers': self.lists[node]}
        return dict(zip(('kafka.port', 'wal.port', 'raft.port'), self.ports[node]))

    def new_ports(self):
        return [reserve().getsockname()[1] for _ in range(3)]

    def new_machine(self, node, clock_error_s=0, address_of=None):
        """It has an empty disk, and a new address unless it takes that of a node."""
        assert node not in self.processes
        files.remove(self.path(node, 'data'))
        self.hosts[node] = kernel.host()
        self.set_clock_error(node, clock_error_s)

        self.ports[node] = self.ports[address_of] if address_of else self.new_ports()
        self.lists[node] = self.list_of({*self.founders, node} if len(self.founders) >= 3 else self.ports)

    def clocks_differ(self):
        return any(self.clock_errors_s[node] for node in self.founders)

    def set_clock_error(self, node, seconds):
        self.clock_errors_s[node] = seconds
        self.note_clock(self.ahead_s + seconds)
        kernel.set_clock(self.hosts[node], int(self.ahead_s + seconds) * kernel.SECOND)

    def disk(self, node):
        if node not in self.disks:
            self.disks[node] = NodeDisk(self, self.path(node, 'disk'))
        return self.disks[node]

    def leave_free(self, free_bytes):
        self.disk(1).resize(ROOMY if free_bytes is None else self.disk(1).used + free_bytes)

    def path(self, node, what):
        """Only 'log' and 'ready' are real files."""
        return super().path(node, f'disk/{what}' if what.startswith('data') else what)

    def kill(self, *nodes, loss=None):
        super().kill(*nodes)
        self.kills.update(nodes)
        for node in nodes:
            self.disk(node).crash(loss or random.choice(self.losses))

    def cut_power(self, *nodes):
        self.kill(*nodes, loss='some')

    def options_of(self, node):
        """With racks, a storm can read each replica."""
        racks = {'broker.rack': f'rack{node}', 'replica.selector.class': 'rack'} if self.has_racks else {}
        return super().options_of(node) | racks

    def spawn(self, node, *words):
        self.disk(node)
        return Process(self.hosts[node], words, self.path(node, 'ready'), self.path(node, 'log'))

    def start(self, node):
        defaults = {} if (node, self.program) == (1, 'library') else SERVER_OPTIONS
        self.note_fault()
        self.started[node] = time.monotonic()
        self.processes[node] = self.spawn(node, 'start', *flags(defaults | self.options_of(node)))

    def pause(self, node):
        self.set_fault(('process', node), True)
        self.processes[node].send_signal(signal.SIGSTOP)

    def delay(self, sender, receiver, ns):
        """Of the network in one direction. 0 heals it."""
        self.set_fault(('delay', sender, receiver), ns > 0)
        kernel.delay(self.hosts[sender], self.hosts[receiver], ns)

    def note(self, node, text):
        with open(self.path(node, 'log'), 'a') as log:
            print(f'{kernel.now() / kernel.SECOND:.6f} {text}', file=log)

    def run(self, node, *words):
        """A command of program.c, on the node's host. Returns its exit code and its messages."""
        logged = len(self.log(node))
        code = Process(self.hosts[node], words, os.devnull, self.path(node, 'log')).wait()
        return code, self.log(node)[logged:]

    def interrupt(self, node, after, *words):
        """Runs a command, and cuts the power after so many changes of the disk."""
        disk = self.disk(node)
        disk.hang(CHANGES, after)
        process = self.spawn(node, *words)
        until(lambda: disk.strikes or process.poll() is not None, 'a command hangs')

        process.kill()
        disk.crash('some')
        disk.heal()

    def fsck(self, node, *words):
        return self.run(node, 'fsck', *words, '--data-dir', self.path(node, 'data'))

    def restore_backup(self, url):
        return self.run(1, 'restore', url, '--data-dir', self.path(1, 'data'))


class WorldSession(Session):
    """aging: things expire, as aging.py says. options: those of all nodes. ledger: the replicas of ledger.py's topic."""

    backend = WorldBrokers

    def __init__(self, folder, excused=(), aging=False, options=(), ledger=0, **setup):
        super().__init__(folder, excused, **setup)
        self.setup['aging'], self.ages = aging, aging and Ages(self)
        self.ledger = ledger and Ledger(self, ledger)
        self.brokers.options |= dict(options)

    def begin(self):
        super().begin()
        if self.ledger:
            self.ledger.create()

    def renew_clients(self):
        self.client.cache_clear()
        standard.close_abandoned()

    def cut(self, node, others, ns=kernel.NEVER):
        """Delays the network between them in both directions. 0 heals it."""
        for other in others:
            self.brokers.delay(node, other, ns)
            self.brokers.delay(other, node, ns)

    def play_step(self, seed, name, arguments):
        """Each step has its own schedule, so it runs much the same when the shrinker has dropped others.

        A step that has asked a broker before it was left out stays in the list, since a replay needs it."""
        standard.close_abandoned()
        kernel.schedule(seed << 16 ^ arguments.get('seed', 0))
        random.seed(arguments.get('seed', 0))

        began = kernel.now()
        try:
            self.step(name, {k: v for k, v in arguments.items() if k != 'optional'})
        except Inapplicable:
            self.steps.pop()
            if kernel.now() > began:
                self.steps.append((name, arguments | {'optional': True}))

    def step(self, name, arguments):
        try:
            super().step(name, arguments)
        finally:
            self.api = None  # or a step that is left out would free this client

    def choose_client(self, seed=0, **others):
        # These steps can make records expire at once, so the model must know their outcome.
        given(not (self.ages and others.get('kill_ms') and self.steps[-1][0] in ('configure', 'restore')))
        given(not (self.ages and self.steps[-1][0] == 'snapshot'))  # the store would outlive that directory's records

        if self.brokers.clocks_differ():
            given(OPERATIONS[self.steps[-1][0]].feature not in ('transactions', 'storms'))

            # A node stamps the records that it gets over HTTP, and a leader refuses those from its future.
            others['node'] = min(self.brokers.processes, key=self.brokers.clock_errors_s.get)
        return super().choose_client(**others)

    def compare(self):
        if self.ages:
            self.ages.note_step(self.steps[-1][0])
            if self.alternative or not all(t.id for t in self.model.topics.values()):
                super().compare()  # it finds out the outcome, and a new topic's id
                self.alternative = None
            self.ages.pass_time()
        super().compare()
