"""Controllers and ingest nodes: what clients and operators see of them, a change of role, and the loss of all controllers."""

import contextlib
import json
import subprocess
import urllib.request

from lib import CHRONIKD, Daemon, clean_env, raw, until
from lib.kept import append, check
from lib.leaders import create, create_on, new_producer
from lib.members import command, http_port, metric, status, voters
from lib.roles import Roles
from lib.unpacked import SMALL, unpack

INVALID_REPLICATION_FACTOR, INVALID_REPLICA_ASSIGNMENT = 38, 39


def probe(cluster, node):
    with urllib.request.urlopen(f'http://127.0.0.1:{http_port(cluster, node)}/ready') as answer:
        return json.load(answer)['status']


def test_the_names_of_the_option(d):
    def role(*flags, **variables):
        done = subprocess.run(
            [CHRONIKD, 'config', '-d', d, '--cluster-peers=a,b,c', *flags],
            env=clean_env(**variables),
            capture_output=True,
            text=True,
            check=True,
        )
        return dict(line.split('\t')[:2] for line in done.stdout.splitlines())['node.role']

    assert [role(CHRONIK_ROLE=value) for value in ('query', '', 'janitor')] == ['query', 'all', 'all']
    assert (
        role(CHRONIK_ROLE='query', CHRONIK_NODE_ROLE='ingest')
        == role('--node-role=ingest', CHRONIK_ROLE='query')
        == 'ingest'
    )
    for kafkas, ours in (
        ('broker', 'ingest'),
        ('controller', 'controller'),
        ('controller, broker', 'all'),
        ('janitor', 'all'),
    ):
        with open(f'{d}/server.properties', 'w') as f:
            f.write(f'process.roles={kafkas}\n')
        assert role('-c', f.name) == role('--kafka-environment', KAFKA_PROCESS_ROLES=kafkas) == ours


def test_a_single_node_does_all_jobs(d):
    with Daemon(f'{d}/data', '--node-role=controller') as b, contextlib.closing(raw.Connection(b.kafka)) as c:
        assert (
            'a single node does all jobs' in b.logged()
            and c.create_topic('t', 1, 1) == 0
            and list(c.metadata()[0]) == [1]
        )


def test_stored_roles(d):
    """roles-directory.txt has five nodes after begin(), at level 7, as tests/unit/dump_directory writes them."""
    unpack('roles-directory.txt', d)
    with contextlib.closing(Roles(d, 'all', 'ingest', 'ingest', 'controller', 'query')) as c:
        c.options, c.records = SMALL, 5
        for n in 1, 2, 3:
            c.start(n)
        until(lambda: c.ready(1), 'three of four voters do not get ready')
        assert (
            'metadata: 1 2 3 4; the other nodes observe it\nRole controller: 4\nRole ingest: 2 3\nRole query: 5\n'
            in command(c, 1, 'status').stdout
        )
        c.start_all()
        c.settled()


def test_controllers_help_until_three_nodes_store(d):
    with contextlib.closing(Roles(d, *['controller'] * 3)) as c:
        c.options += ['--cluster-voter-timeout-ms', '3s']
        c.begin()
        c.becomes([1, 2, 3], [1, 2, 3])
        assert 'takes partitions until three nodes' in command(c, 1, 'status').stdout
        c.roles.update(dict.fromkeys((4, 5, 6), 'ingest'))
        c.add(4, 5, 6)
        c.becomes([1, 2, 3], [4, 5, 6])
        c.kill(3)
        until(lambda: voters(c, 1)[2] > 3, 'no observer stands in')
        create(c, 'with-a-stand-in', 1, 3)
        c.kill(2)
        create(c, 'with-one-controller', 1, 3)
        c.start(2)
        c.start(3)
        c.becomes([1, 2, 3], [4, 5, 6])
        c.settled()


def test_roles_change_and_controllers_are_lost(d):
    with contextlib.closing(Roles(d, *['ingest'] * 4, *['controller'] * 3)) as c:
        c.begin()
        c.becomes([5, 6, 7], [1, 2, 3, 4])
        assert c.quorum(1) == c.quorum(5) == ([5, 6, 7], [1, 2, 3, 4])
        assert (
            'Voters of the metadata: 5 6 7; the other nodes observe it\nRole controller: 5 6 7\nRole ingest: 1 2 3 4\n'
            in command(c, 1, 'status').stdout
        )
        assert create_on(c, 'on-a-controller', [1, 5], 30000) == INVALID_REPLICA_ASSIGNMENT
        with c.connect(1) as connection:
            assert connection.create_topic('five', 1, 5) == INVALID_REPLICATION_FACTOR
        c.roles.update({2: 'controller', 5: 'ingest'})
        c.restart(2, 5)
        c.becomes([2, 6, 7], [1, 3, 4, 5])
        until(lambda: any(5 in p['isr'] for p in status(c, 1)['partitions']), 'the new ingest node gets nothing')
        c.settled()
        c.kill(7)
        until(
            lambda: [metric(c, 1, f'chronik_metadata_voters{end}') for end in ('', '_up')] == [3, 2],
            'the metrics miss no voter',
        )
        until(
            lambda: [command(c, n, 'may-stop').returncode for n in (1, 6)] == [0, 1],
            'may-stop does not tell voters from observers',
        )
        c.kill(2, 6)
        until(lambda: 'this node reaches no majority' in command(c, 1, 'status').stdout, 'the status gives no advice')
        append(c, c.records, 1)  # partitions need no controller
        ids = [new_producer(c, n) for n in (1, 3, 4, 5) for _ in range(500)]
        assert len(set(ids)) == len(ids), 'a producer id was given out twice'
        assert [probe(c, n) for n in (1, 3, 4, 5)] == ['ready'] * 4
        done = command(c, 1, 'recover', '--lost=2,6,7', '--yes')
        assert done.returncode == 0, done.stderr
        c.becomes([1, 3, 4, 5], [1, 3, 4, 5])
        create(c, 'afterwards', 1, 3)
        check(c, c.records + 1)
