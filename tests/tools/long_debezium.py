"""Debezium copies the changes of a PostgreSQL table to three nodes, exactly once. Each node is killed in turn while the table changes."""

import contextlib
import glob
import json
import os
import shutil
import signal
import subprocess
import time

import common
import pytest
from connect import Connect, free_port

from lib import client_python

client_python.need()
from consuming import read

from lib import NODES, PATIENCE_S, ROOT, Cluster, Failed, until

JARS = common.jars('debezium')
TOPIC, SNAPSHOT_ROWS = 'shop.public.orders', 500
JSON = 'org.apache.kafka.connect.json.JsonConverter'
WORKER = {
    'group.id': 'connect',
    'exactly.once.source.support': 'enabled',
    'plugin.discovery': 'service_load',
    'scheduled.rebalance.max.delay.ms': 0,
    'config.storage.topic': 'connect-configs',
    'offset.storage.topic': 'connect-offsets',
    'status.storage.topic': 'connect-status',
    'key.converter': JSON,
    'key.converter.schemas.enable': 'false',
    'value.converter': JSON,
    'value.converter.schemas.enable': 'false',
}
CONNECTOR = {
    'connector.class': 'io.debezium.connector.postgresql.PostgresConnector',
    'plugin.name': 'pgoutput',
    'exactly.once.support': 'required',
    'database.hostname': '127.0.0.1',
    'database.user': 'shop',
    'database.dbname': 'postgres',
    'topic.prefix': 'shop',
    'poll.interval.ms': 50,
    'topic.creation.default.partitions': 3,
    'topic.creation.default.replication.factor': -1,
}


class Table:
    """The table `orders`. history: for each id, the changes that Debezium must report, as (operation, version)."""

    def __init__(self, programs, port):
        self.port, self.psql = (
            port,
            [f'{programs}/psql', '-XAtq', '-h', '127.0.0.1', '-p', str(port), '-U', 'shop', 'postgres'],
        )
        until(lambda: self.sql('select 1'), 'PostgreSQL does not start')
        self.sql(
            f'create table orders (id int primary key, version int); insert into orders select generate_series(0, {SNAPSHOT_ROWS - 1}), 0'
        )
        self.history = {n: [('r', 0)] for n in range(SNAPSHOT_ROWS)}

    def sql(self, text):
        """The rows, as numbers."""
        done = subprocess.run([*self.psql, '-c', text], capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        return [tuple(map(int, line.split('|'))) for line in done.stdout.splitlines()]

    def change(self):
        """Inserts, updates and deletes rows. Returns a new row's id."""
        new = len(self.history)
        for operation, statement in [
            ('c', f'insert into orders select generate_series({new}, {new + 49}), 0'),
            ('u', f'update orders set version = version + 1 where id >= {new - 50}'),
            ('d', f'delete from orders where id between {new - 10} and {new - 1}'),
        ]:
            for row, version in self.sql(f'{statement} returning id, version'):
                self.history.setdefault(row, []).extend(
                    [('d', None), 'tombstone'] if operation == 'd' else [(operation, version)]
                )
        return new


@contextlib.contextmanager
def postgres(folder):
    programs, data, port = (
        os.path.dirname(max(glob.glob('/usr/lib/postgresql/*/bin/initdb'))),
        f'{folder}/postgres',
        free_port(),
    )
    user = 'nobody' if os.geteuid() == 0 else None  # PostgreSQL refuses to run as root
    os.mkdir(data)
    if user:
        os.chmod(folder, 0o711)
        shutil.chown(data, user)
    subprocess.run(
        [f'{programs}/initdb', '--no-sync', '-A', 'trust', '-U', 'shop', '-E', 'UTF8', data],
        stdout=subprocess.DEVNULL,
        check=True,
        user=user,
        cwd=data,
    )
    argv = [
        f'{programs}/postgres',
        '-D',
        data,
        '-h',
        '127.0.0.1',
        '-p',
        str(port),
        '-k',
        '',
        '--wal-level=logical',
        '--fsync=off',
    ]
    with common.logged(argv, user=user, cwd=data) as server:
        try:
            yield Table(programs, port)
        finally:
            server.send_signal(signal.SIGQUIT)  # ends its children, too
            server.wait()


@contextlib.contextmanager
def debezium(folder, cluster, table):
    port = free_port()
    with open(f'{folder}/worker.properties', 'w') as f:
        for name, value in {
            **WORKER,
            'bootstrap.servers': cluster.address,
            'listeners': f'http://127.0.0.1:{port}',
        }.items():
            print(f'{name}={value}', file=f)
    with common.logged([*common.java(JARS), 'org.apache.kafka.connect.cli.ConnectDistributed', f.name]):
        connect = Connect(port)
        until(
            lambda: connect.ask('/shop/config', 'PUT', {**CONNECTOR, 'database.port': table.port}) or time.sleep(1),
            'the worker does not take the connector',
            3 * PATIENCE_S,
        )
        yield connect


def reported(cluster, connect):
    """The topic, in the form of Table.history."""
    for task in (connect.ask('/shop/status') or {}).get('tasks', []):
        if task['state'] == 'FAILED':
            raise Failed(f'the task has failed: {task["trace"]}')
    history = {}
    for messages in read(cluster.address, TOPIC):
        for message in messages:
            event = json.loads(message.value() or 'null')
            change = (event['op'], (event['after'] or {}).get('version')) if event else 'tombstone'
            history.setdefault(json.loads(message.key())['id'], []).append(change)
    return history


def size(history):
    return sum(map(len, history.values()))


def test_each_change_arrives_once(d):
    if subprocess.run([f'{ROOT}/tools/deps', 'install', 'postgresql'], check=False).returncode:
        pytest.skip('PostgreSQL is missing')

    def change_until_copied():
        """Leaves later changes on their way."""
        first = table.change()
        until(lambda: table.change() and first in reported(cluster, connect), 'the changes do not arrive')
        table.change()

    with postgres(d) as table, contextlib.closing(Cluster(d, relayed=False)) as cluster:
        cluster.start_all()
        with debezium(d, cluster, table) as connect:
            until(
                lambda: size(reported(cluster, connect)) >= SNAPSHOT_ROWS or time.sleep(1),
                'the snapshot does not arrive',
            )
            for node in NODES:
                change_until_copied()
                cluster.kill(node)
                change_until_copied()
                cluster.start_all()
            until(
                lambda: size(reported(cluster, connect)) >= size(table.history),
                'LOST changes, or the last ones do not arrive',
            )
            found = reported(cluster, connect)
        wrong = [(row, changes, found.get(row)) for row, changes in table.history.items() if found.get(row) != changes]
        assert found == table.history, f'LOST or DOUBLED changes of {len(wrong)} rows: {wrong[:3]}'
        cluster.look()
    print(f'{size(found)} changes of {len(found)} rows')
