"""A soak of three nodes with an object store, retention, compaction, transactions, a queue and a view.

    MINUTES=60 pytest -s tests/cluster/long_levels.py

Each node's memory, descriptors, files and disk space must level off: the last quarter is compared with the second.
The store's objects are only printed, since it keeps those of deleted records for an hour."""

import contextlib
import json
import os
import pathlib
import re
import statistics
import time
import types

from lib import client_python

client_python.need()
from applications import Applications
from clients import Client
from confluent_kafka import Producer

from lib import NODES, PATIENCE_S, Cluster, queues, until, views
from lib.leaders import create
from lib.members import KEY, http_port
from lib.waiting import NotYet

SECONDS, SAMPLES = 60 * int(os.environ.get('MINUTES', '60')), 120
KEYS = 5000
WAITING = 2 * 7  # packs are merged in eights, so seven of each size may wait; an hour gives two sizes
NOISE = {'memory_mb': 4, 'descriptors': WAITING, 'files': WAITING, 'disk_mb': 20}  # beside a tenth
OPTIONS = [
    *KEY,
    f'--log-retention-ms={max(60, SECONDS // 12)}s',
    f'--log-roll-ms={SECONDS * 1000 // 60}',
    '--log-retention-check-interval-ms=5s',
    '--wal-rotation-size=16MiB',
    '--wal-cache-bytes=8MiB',
    '--memory-bytes=512MiB',  # without a budget, each thread's freed memory comes and goes in steps that would hide a leak
]


class Feeding(Client):
    """Sends numbered records to the compacted topic, the queue, and the source of the view."""

    count = 0

    def told(self, error, _):
        if error:
            self.error = f'REFUSED a record: {error}'

    def work(self):
        p = Producer({'bootstrap.servers': self.address, 'log_level': 0, 'enable.idempotence': True})
        while self.going:
            for n in range(self.count, self.count + 25):
                for topic in 'compacted', 'jobs', 'events':
                    p.produce(topic, json.dumps({'n': n, 'text': 'x' * 200}), str(n % KEYS), on_delivery=self.told)
            assert p.flush(PATIENCE_S) == 0
            self.count += 25
            time.sleep(0.25)


class Working(Client):
    """A new leader ends its session, and then jobs may come again."""

    def __init__(self, queue):
        self.queue, self.done = queue, set()
        super().__init__(None, None)

    def work(self):
        while self.going:
            member = queues.Member(self.queue)
            with contextlib.closing(member.c), contextlib.suppress(NotYet):
                while self.going:
                    taken = member.fetch(MaxWaitMs=500)
                    self.done.update(json.loads(member.values.pop(offset))['n'] for offset in taken)
                    if taken and member.ack(*((offset, offset, queues.ACCEPT) for offset in sorted(taken))):
                        break


def sizes(folder):
    found = []
    for top, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                found.append(os.stat(f'{top}/{name}').st_blocks * 512)
    return found


def levels(cluster, node):
    process, files = pathlib.Path(f'/proc/{cluster.processes[node].pid}'), sizes(cluster.path(node, 'data'))
    return {
        'memory_mb': int(re.search(r'RssAnon:\s*(\d+)', (process / 'status').read_text())[1]) // 1024,
        'descriptors': len(os.listdir(process / 'fd')),
        'files': len(files),
        'disk_mb': sum(files) >> 20,
    }


def growth(samples):
    for node in NODES:
        for name, noise in NOISE.items():
            values = [sample[node][name] for sample in samples]
            early = statistics.median(values[SAMPLES // 4 : SAMPLES // 2])
            late = statistics.median(values[-SAMPLES // 4 :])
            print(f'node {node}, {name}: {early} → {late}')
            if late > 1.1 * early + noise:
                yield node, name, early, late


def test_resources_level_off(d):
    os.mkdir(f'{d}/store')
    with contextlib.closing(Cluster(d, relayed=False, options=[*OPTIONS, f'--object-store-url={d}/store'])) as cluster:
        cluster.start_all()
        http = types.SimpleNamespace(addresses={'http': f'127.0.0.1:{http_port(cluster, 1)}'})
        create(cluster, 'compacted', 3, 3, [('cleanup.policy', 'compact')])
        create(cluster, 'events', 3, 3)
        select = "SELECT window_start, count(*) AS n FROM tumble(events, _timestamp, '5s') GROUP BY window_start"
        until(lambda: views.create(http, 'counts', select, "grace='30s', idle='30s'"))

        worker = Working(queues.Queue(cluster.address_of(1)))
        feeder, applications = Feeding(cluster.address, None), Applications(cluster, pause_s=0.05)
        windows, samples, began = {}, [], time.monotonic()

        def counted():
            windows.update((row['window_start'], row['n']) for row in views.rows(http, 'counts'))
            return [sum(windows.values())]

        for n in range(1, SAMPLES + 1):
            time.sleep(max(0, began + n * SECONDS / SAMPLES - time.monotonic()))
            applications.await_new_records()
            assert not (feeder.error or worker.error)
            until(counted)
            samples.append({node: levels(cluster, node) for node in NODES})
            print(n, *(list(level.values()) for level in samples[-1].values()), len(sizes(f'{d}/store')), flush=True)

        grown = list(growth(samples))
        feeder.stop()
        print(applications.finish() + 3 * feeder.count, 'records')
        until(lambda: len(worker.done) == feeder.count, 'LOST jobs')
        worker.stop()
        until(lambda: counted() == [feeder.count], lambda: f'the view counts {counted()} of {feeder.count}', 120)

        newest = views.sql(http, 'SELECT n FROM latest(compacted) ORDER BY n')
        assert [row['n'] for row in newest] == list(range(feeder.count))[-KEYS:]
        assert not grown
