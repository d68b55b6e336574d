"""Debezium copies the changes of a PostgreSQL table to three nodes, exactly once. Each node is killed in turn while the table changes."""

import contextlib
import json
import time

import capture
import common

from lib import client_python

client_python.need()
from consuming import read

from lib import NODES, Cluster, until

JARS = common.jars('debezium')
TOPIC, SNAPSHOT_ROWS = 'shop.public.orders', 500
WORKER = {
    'exactly.once.source.support': 'enabled',
    'scheduled.rebalance.max.delay.ms': 0,
    'key.converter.schemas.enable': 'false',
    'value.converter.schemas.enable': 'false',
}
CONNECTOR = {
    'exactly.once.support': 'required',
    'poll.interval.ms': 50,
    'topic.creation.default.partitions': 3,
    'topic.creation.default.replication.factor': -1,
}


class Table:
    """The table `orders`. history: for each id, the changes that Debezium must report, as (operation, version)."""

    def __init__(self, port):
        self.port = port
        self.sql(
            f'create table orders (id int primary key, version int); insert into orders select generate_series(0, {SNAPSHOT_ROWS - 1}), 0'
        )
        self.history = {n: [('r', 0)] for n in range(SNAPSHOT_ROWS)}

    def sql(self, text):
        """The rows, as numbers."""
        return [tuple(map(int, row)) for row in capture.psql(self.port, text)]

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


def debezium(folder, cluster, table):
    connectors = {'shop': {**CONNECTOR, 'database.port': table.port}}
    return capture.worker(folder, JARS, {**WORKER, 'bootstrap.servers': cluster.address}, connectors)


def reported(cluster, connect):
    """The topic, in the form of Table.history."""
    capture.check_tasks(connect, 'shop')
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
    def change_until_copied():
        """Leaves later changes on their way."""
        first = table.change()
        until(lambda: table.change() and first in reported(cluster, connect), 'the changes do not arrive')
        table.change()

    with capture.postgres(d) as port, contextlib.closing(Cluster(d, relayed=False)) as cluster:
        table = Table(port)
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
