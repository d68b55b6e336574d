"""The faults of a storm. They last until `heal`, so they overlap. At most one disk is lost, so no record may be."""

import contextlib
import itertools
import random
import re
import time

import kernel
import membership
from verdicts import Unknown
from workload import PARTITIONS, StormClient

from lib.waiting import NotYet

OF_NODES = 'kill', 'restart', 'stop', 'pause'
OF_CLUSTERS = 'cut', 'cut_one_way', 'isolate', 'slow', 'reset', 'move', 'move', 'lose_disk', 'lose_in_move'
JOINT = re.compile(b'\1[\2\3][\2\3]\0[\1-\77]\0\0\0')  # a joint configuration in replica/config.c


class Faults:
    """Each fault takes a node that runs, and the other nodes. others: further topics that move, with their partitions."""

    def __init__(self, s, topic, others=()):
        self.s, self.brokers, self.moving = s, s.brokers, {topic: PARTITIONS} | dict(others)
        self.paused, self.delays, self.lost, self.has_pair = set(), {}, None, False

    def strike(self, name):
        if self.running() and (name in OF_NODES or not self.brokers.single):
            node = random.choice(self.running())
            others = [n for n in self.brokers.founders if n != node]
            random.shuffle(others)

            self.brokers.note(node, f'FAULT {name}, with the others in the order {others}')
            getattr(self, name)(node, *others)

    def running(self):
        return sorted(set(self.brokers.processes) - self.paused)

    def connected(self):
        """The running nodes that have a sound network to another."""
        pairs = itertools.combinations(self.running(), 2)
        return sorted({n for a, b in pairs if not self.delays.keys() & {(a, b), (b, a)} for n in (a, b)})

    def heal(self):
        for pair in self.delays:
            self.delay(*pair, 0)
        for node in self.paused:
            self.brokers.resume(node)
        for node in self.brokers.founders:
            self.brokers.note(node, 'HEALED')
            if node not in self.brokers.processes:
                self.brokers.start(node)

        if self.lost:
            needs_consent = self.has_pair and self.s.tolerates('pair_needs_accept_loss')
            words = {'accept-loss': 'true'} if needs_consent else {}  # the metadata cannot rule a loss out
            membership.order(self.s, 'replace', self.lost, **words)
        self.s.start_nodes()

    def delay(self, sender, receiver, ns):
        self.delays[sender, receiver] = ns
        self.brokers.delay(sender, receiver, ns)

    # The faults

    def kill(self, node, *_):
        self.brokers.stop('kill', node)

    def restart(self, node, *_):
        self.kill(node)
        self.brokers.start(node)

    def stop(self, node, *_):
        self.brokers.stop('stop', node)

    def pause(self, node, *_):
        self.brokers.pause(node)
        self.paused.add(node)

    def cut_one_way(self, node, other, *_):
        self.delay(node, other, kernel.NEVER)

    def cut(self, node, other, *_):
        self.cut_one_way(node, other)
        self.cut_one_way(other, node)

    def isolate(self, node, *others):
        for other in others:
            self.cut(node, other)

    def slow(self, node, *others):
        for other in others:
            self.delay(node, other, random.randrange(kernel.SECOND))

    def reset(self, node, other, *_):
        self.brokers.note_fault()
        kernel.reset(self.brokers.hosts[node], self.brokers.hosts[other])

    def move(self, node, *others):
        """To two replicas or three."""
        replicas = [node, *others[: random.choice((1, 1, 2))]]
        topics = [
            {'Name': topic, 'Partitions': [{'PartitionIndex': p, 'Replicas': replicas} for p in range(count)]}
            for topic, count in self.moving.items()
        ]

        self.has_pair |= len(replicas) == 2
        with contextlib.suppress(NotYet, Unknown):
            StormClient(self.s, node).call('AlterPartitionReassignments', 0, TimeoutMs=1000, Topics=topics)

    def lose_disk(self, node, *_):
        if not self.lost:
            self.kill(node)
            self.brokers.files.remove(self.brokers.path(node, 'data'))
            self.lost = node

    def lose_in_move(self, node, *others):
        """The disk is lost while old and new voters both count, or just after that."""

        def joint_entries():
            paths = [path for n in others for path in files.walk(self.brokers.path(n, 'data/wal'))]
            return sum(len(JOINT.findall(files.read(path))) for path in paths if path.endswith('.wal'))

        time.sleep(3)  # an earlier move may end
        files = self.brokers.files
        before, end = joint_entries(), time.monotonic() + 5
        for other in others:
            self.delay(node, other, kernel.SECOND // 5)

        self.move(*random.sample([node, *others], 3))
        while joint_entries() <= before and time.monotonic() < end:
            time.sleep(0.15)
        self.lose_disk(node)
