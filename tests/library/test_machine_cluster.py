"""examples/kv.c is linearizable under faults, says Porcupine. Four nodes take requests; three of them have a replica.

Each round has every fault once, in an order that CNK_TEST_SEED decides. ROUNDS=N in the environment runs more than one."""

import contextlib
import itertools
import os
import random
import re
import subprocess
import threading
import time

from lib import ROOT, until
from lib.kv import KV, KvCluster, porcupine
from lib.runner import SEED

NODES, CLIENTS, KEYS = (1, 2, 3, 4), 3, 12
PROGRESS = 150  # puts during a fault: more than lie between two snapshots
STALE_KV = 'build/test/library/prog_stale_kv'


class Run:
    def __init__(self, cluster):
        self.cluster, self.random, self.values = cluster, random.Random(SEED), itertools.count()
        self.puts, self.over = 0, False

    def client(self, node, seed):
        """Does not wait long for an answer, so that a node that was away has new requests at once."""
        draw = random.Random(seed)
        while not self.over:
            key, puts = f'k{draw.randrange(KEYS)}', draw.random() < 0.5
            request = self.cluster.hosts[node].send(*(('put', key, f'v{next(self.values)}') if puts else ('get', key)))
            if request.over.wait(0.5) and puts and request.outcome == 'OK':
                self.puts += 1
            time.sleep(draw.random() / 100)

    def progress(self):
        goal = self.puts + PROGRESS
        until(lambda: self.cluster.look() or self.puts >= goal, 'the other nodes take no puts')

    def leader(self):
        return int(re.findall(r'kv: leader (\d)', self.cluster.log(1))[-1])

    def follower(self):
        return self.random.choice(sorted(set(NODES) - {self.leader()}))

    def links_of(self, node):
        return [pair for pair in self.cluster.relay.links if node in pair]

    def kill(self, node):
        self.cluster.kill(node)
        self.progress()

    def kill_all(self, _):
        self.cluster.kill(*NODES)

    def pause(self, node):
        self.cluster.pause(node)
        self.progress()
        self.cluster.resume(node)

    def cut_off(self, node):
        self.cluster.relay.set(self.links_of(node), shut=True)
        self.progress()
        for key in range(KEYS):
            self.cluster.hosts[node].send('get', f'k{key}')
        self.progress()
        self.cluster.relay.heal()

    def fill_disk(self, node):
        with self.cluster.disk(node, 'full'):
            self.progress()
        self.cluster.kill(node)  # a failed write has fenced it until its next start

    def break_links(self, node):
        self.cluster.relay.set(self.links_of(node), cut=True)

    def move_from(self, node):
        self.cluster.insist(node, 'members', *self.random.sample(sorted(set(NODES) - {node}), 3))

    def kill_in_a_move(self, node):
        self.cluster.hosts[self.follower()].send('members', *(set(NODES) - {node}))
        time.sleep(self.random.random() / 10)
        self.cluster.kill(node)


def verdict(d, program, faults):
    with contextlib.closing(KvCluster(d, program, relayed=True, disk_faults=True, founders=NODES)) as cluster:
        run = Run(cluster)
        clients = [
            threading.Thread(target=run.client, args=(node, run.random.random()), daemon=True)
            for node in NODES * CLIENTS
        ]
        try:
            for node in NODES:
                cluster.start(node)
            for client in clients:
                client.start()
            for fault, victim in run.random.sample(faults, len(faults)):
                cluster.start_all()
                run.progress()
                print(fault.__name__, victim.__name__, node := victim(run), flush=True)
                fault(run, node)
            cluster.start_all()
            run.over = True
            for client in clients:
                client.join()
            for node, key in itertools.product(NODES, range(KEYS)):
                cluster.insist(node, 'get', f'k{key}')
        except Exception:
            for node in NODES:
                print(f'---- node {node}\n{cluster.log(node)[-3000:]}')
            raise
        finally:
            run.over = True
        history, restores = list(cluster.history()), sum(cluster.log(n).count('kv: restored') for n in NODES)
    print(f'{len(history)} operations, {run.puts} puts, {restores} restores', flush=True)
    return porcupine(history), restores


def test_linearizable(d):
    faults = [
        *itertools.product((Run.kill, Run.pause, Run.cut_off, Run.move_from), (Run.leader, Run.follower)),
        *itertools.product((Run.kill_all, Run.break_links, Run.fill_disk, Run.kill_in_a_move), (Run.leader,)),
    ]
    said, restores = verdict(d, KV, faults * int(os.environ.get('ROUNDS', '1')))
    assert said == 'Ok', f'LOST, DOUBLED or stale: Porcupine says {said}'
    assert restores >= len(NODES)


def test_a_stale_read_is_found(d):
    if not os.path.exists(f'{ROOT}/{STALE_KV}'):
        subprocess.run(['make', '-C', ROOT, 'VARIANT=test', STALE_KV], check=True)
    assert verdict(d, f'{ROOT}/{STALE_KV}', [(Run.cut_off, Run.leader)])[0] == 'Illegal'
