"""The schema registry under faults: no id means two schemas, and no answered registration is lost. KILLS sets the number of deaths."""

import collections
import concurrent.futures
import contextlib
import http.client
import json
import os
import random
import signal
import threading

from lib import NODES, OPTIONS, SEED, Cluster, leaders, reserve, until
from lib.registry import WITH_KEY, Registry, body, record

KILLS, CLIENTS = int(os.environ.get('KILLS', '6')), 8
PASSING = (
    503,
    504,
    50001,
    50002,
    50004,
)  # the node starts or stops; the topic cannot be written, in time, or has no leader


class Nodes(Cluster):
    """Each keeps its registry's port while it is down."""

    def __init__(self, d, **more):
        super().__init__(d, False, [*OPTIONS, *WITH_KEY, '--default-replication-factor', '1'], **more)
        self.registry_sockets = {n: reserve() for n in NODES}
        self.at = {n: Registry(f'127.0.0.1:{s.getsockname()[1]}', '', {}) for n, s in self.registry_sockets.items()}

    def command(self, node, alone, without, http_port):
        argv, env = super().command(node, len(self.founders) == 1, without, http_port)
        return [*argv, '--schema-registry-port', self.at[node].address.split(':')[1]], env

    def leader(self):
        return until(lambda: max(0, leaders.partitions(self, min(self.processes), '_schemas')[0][0]))


def attempt(r, request, content=None):
    """None: the node is down, or has no leader."""
    try:
        code, answer = r.send(request, content)
    except (ConnectionError, http.client.IncompleteRead):
        return None
    assert code == 0 or code in PASSING, f'LOST: {request}: {answer}'
    return None if code else answer


def client(cluster, n, answers, stop):
    """Clients compete for subjects and schemas. Each answer must hold on any node at once."""
    rng, home = random.Random(SEED * CLIENTS + n), NODES[n % len(NODES)]
    while not stop.wait(0.01):
        schema, passing = record(doc=f'{len(answers) // 4}.{rng.randrange(6)}'), rng.random() < 0.1
        subject = f'passing-{n}-{rng.random()}' if passing else f's{rng.randrange(20)}'
        if not (answer := attempt(cluster.at[home], f'POST /subjects/{subject}/versions', body(schema))):
            continue
        assert json.loads(answer['schema']) == schema
        answers.append((home, answer))
        other = cluster.at[rng.choice(NODES)]
        versions = attempt(other, f'GET /subjects/{subject}/versions')
        assert versions is None or answer['version'] in versions, f'LOST: {answer}'
        if passing and attempt(other, f'DELETE /subjects/{subject}'):
            attempt(other, f'DELETE /subjects/{subject}?permanent=true')


def test_eight_clients_while_leaders_die(d):
    answers, stop = [], threading.Event()
    with contextlib.closing(Nodes(d)) as cluster, concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        cluster.start_all()
        clients = [pool.submit(client, cluster, n, answers, stop) for n in range(CLIENTS)]

        def every_node_writes():
            before = len(answers)
            until(
                lambda: (
                    any(c.done() for c in clients)
                    or all([home for home, _ in answers[before:]].count(n) >= 8 for n in cluster.processes)
                )
            )

        try:
            for kill in range(KILLS):
                every_node_writes()
                cluster.kill(*(NODES if kill % 6 == 5 else [cluster.leader()]))
                every_node_writes()
                cluster.start_all()
            every_node_writes()
            cluster.end(cluster.leader(), signal.SIGTERM)
            cluster.start_all()
        finally:
            stop.set()
        for c in clients:
            c.result()
        until(lambda: cluster.at[1].add('last', '"int"'))  # no unanswered change can follow it
        final = [until(lambda n=n: cluster.at[n]('GET /schemas')) for n in NODES]
    assert final[0] == final[1] == final[2], 'LOST: the nodes differ'
    meaning, kept = {}, {(v['subject'], v['version']): v for v in final[0]}
    for v in [*(answer for _, answer in answers), *final[0]]:
        assert meaning.setdefault(v['id'], v['schema']) == v['schema'], f'DOUBLED id: {v}'
        assert v['subject'].startswith('passing') or kept.get((v['subject'], v['version'])) == v, f'LOST: {v}'
    assert len({(v['subject'], v['schema']) for v in final[0]}) == len(kept), 'DOUBLED version'
    print(f'{len(meaning)} ids; answers by node: {dict(collections.Counter(home for home, _ in answers))}')


def test_without_a_majority_known_ids_are_served(d):
    with contextlib.closing(Nodes(d)) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        cluster.start_all()
        r = cluster.at[1]
        assert r.add('a', '"int"') == 1
        last = cluster.leader()  # its replica has the schema, and its image does not
        r = cluster.at[last]
        cluster.kill(*(n for n in NODES if n != last))
        unknown = [
            pool.submit(r.send, *request)
            for request in (
                ['GET /schemas/ids/2'],
                ['GET /subjects/a/versions/latest'],
                ['POST /subjects/b/versions', body('"long"')],
            )
        ]
        assert r.schema(1) == 'int'
        for code, answer in (future.result() for future in unknown):
            assert code > 50000 and 'majority' in answer['message'], answer


def full_disk(d, founders):
    with contextlib.closing(Nodes(d, disk_faults=True, founders=founders)) as cluster:
        cluster.options.remove('--debug-lossy-disk')  # it writes when it syncs, and a failed sync is another fault
        cluster.start_all()
        r = cluster.at[1]
        assert r.add('a', '"int"') == 1
        with contextlib.ExitStack() as faults:
            for n in founders:
                faults.enter_context(cluster.disk(n, 'full'))
            code, answer = r.send('POST /subjects/b/versions', body('"long"'))
            assert code > 50000 and 'room on their disks' in answer['message'] and r.schema(1) == 'int', answer
        ids = {name: until(lambda name=name: r.add(name, f'"{name}"')) for name in ('bytes', 'long', 'int')}
        cluster.kill(*founders)
        cluster.start_all()
        assert [until(lambda number=number: r.schema(number)) for number in ids.values()] == list(ids), 'DOUBLED id'


def test_full_disks_of_one_node_and_of_three(d):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for name in 'one', 'three':
            os.mkdir(f'{d}/{name}')
        list(pool.map(full_disk, (f'{d}/one', f'{d}/three'), ((1,), NODES)))
