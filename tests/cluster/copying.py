"""Exactly once: workers copy `src` to `dst` in transactions, and commit their offsets with these.
Two use librdkafka. Each node has another one inside, in C: copying_worker.h."""

import collections
import os
import pathlib
import subprocess
import sys
import time

from clients import Client, common, read_all
from confluent_kafka import Consumer, IsolationLevel, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, OffsetSpec

from lib import until
from lib.waiting import NotYet, check_settled

PARTITIONS = 5  # one for each worker
GATE = 'copying'  # the nodes' workers run while this file exists; its size counts their commits
WORKER = os.path.join(os.path.dirname(os.path.abspath(__file__)), 'worker.py')


class Feeding(Client):
    """Produces the inputs."""

    def work(self):
        self.count = 0
        p = Producer(
            {**common(self.address), 'enable.idempotence': True, 'linger.ms': 1, 'delivery.timeout.ms': 2000000000}
        )
        while self.going:
            p.produce('src', b'%d' % self.count, partition=self.count % PARTITIONS)
            self.count += 1
            p.poll(0)
            time.sleep(0.005)
            while len(p) > 100 and self.going:
                p.poll(0.1)
        until(lambda: p.flush(1) == 0, 'inputs are not acknowledged')


class Copying:
    def __init__(self, address, folder):
        self.address, self.folder, self.starts, self.ended = address, folder, collections.Counter(), 0
        self.workers = {name: self.start(name) for name in 'ab'}
        self.gate = pathlib.Path(folder, GATE)
        self.gate.touch()
        self.feeding = Feeding(address, None)

    def start(self, name):
        self.starts[name] += 1
        with open(f'{self.folder}/worker-{name}{self.starts[name]}.log', 'wb') as log:
            return subprocess.Popen(
                [sys.executable, WORKER, self.address, name], stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def look(self):
        """A worker ends after errors that cost it more than a transaction."""
        for name, worker in self.workers.items():
            if worker.poll() is not None:
                self.ended += 1
                self.workers[name] = self.start(name)

    def kill(self, name):
        self.workers[name].kill()
        self.workers[name].wait()
        self.workers[name] = self.start(name)

    def stop(self):
        """Waits until all that was read is committed."""
        self.c_commits = until(lambda: self.look() or self.gate.stat().st_size, 'no worker in C has committed')
        self.feeding.stop()
        c = Consumer({**common(self.address), 'group.id': 'workers'})
        ends = [len(range(p, self.feeding.count, PARTITIONS)) for p in range(PARTITIONS)]
        seen = []

        def committed():
            self.look()
            seen[:] = [tp.offset for tp in c.committed([TopicPartition('src', p) for p in range(PARTITIONS)], 5)]
            check_settled(seen == ends, f'{seen} of {ends}')
            return True

        until(committed, "the workers' offsets do not come to the end of src")
        c.close()
        until(self.whole, 'a transaction stays open')
        self.close()

    def whole(self):
        admin = AdminClient(common(self.address))

        def ends(level):
            found = admin.list_offsets(
                {TopicPartition('dst', p): OffsetSpec.latest() for p in range(PARTITIONS)},
                isolation_level=level,
                request_timeout=5,
            )
            return [found[tp].result().offset for tp in sorted(found)]

        stable, high = ends(IsolationLevel.READ_COMMITTED), ends(IsolationLevel.READ_UNCOMMITTED)
        if stable != high:
            raise NotYet(f'{stable} of {high} are stable')
        return True

    def judge(self):
        found = collections.Counter()
        for messages in read_all(self.address, 'dst', PARTITIONS, 'read_committed').values():
            found.update((m.key(), m.value()) for m in messages)
        wanted = collections.Counter((b'%d' % n, b'%d' % (2 * n)) for n in range(self.feeding.count))
        return [f'LOST output {value.decode()} of input {key.decode()}' for key, value in wanted - found] + [
            f'DOUBLED output {value.decode()} of input {key.decode()}' for key, value in found - wanted
        ]

    def close(self):
        self.gate.unlink(missing_ok=True)
        for worker in self.workers.values():
            worker.kill()
            worker.wait()
