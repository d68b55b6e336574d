"""Java, Spring, confluent-kafka and franz-go share one consumer group (KIP-848) and one share group. Kafka's tools watch and manage both.
They run on one node, and on three that restart. `--broker kafka test_one_node` runs them against Apache Kafka.

A client's program takes the brokers' addresses, and reads the topic `events` in the groups `readers` and `workers` until its input ends.
It prints "CLIENT VERB VALUE" for each record. A worker rejects the values bad-…, releases retry-… once, and accepts all others."""

import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import time

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
import common

from lib import NODES, OPTIONS, PATIENCE_S, Cluster, Failed, queues, raw, until
from lib.routing import Routed

CLIENTS, VERBS, PARTITIONS = ('confluent', 'franz', 'java', 'spring'), ('read', 'accepted', 'released', 'rejected'), 8
GO = shutil.which('go') or shutil.which('/usr/local/go/bin/go')
SMALL = ['offsets.topic.num.partitions=3', 'share.coordinator.state.topic.num.partitions=3']
TOOLS = {
    'readers': 'org.apache.kafka.tools.consumer.group.ConsumerGroupCommand',
    'workers': 'org.apache.kafka.tools.consumer.group.ShareGroupCommand',
    'groups': 'org.apache.kafka.tools.GroupsCommand',
    'configs': 'org.apache.kafka.tools.ConfigCommand',
}


def programs(d):
    """The command lines of the tools and of the clients. The test is skipped if one cannot be had."""
    venv = subprocess.run(
        [f'{HERE}/../clients/run', '--set-up', 'confluent-python'], capture_output=True, text=True, check=False
    )
    if venv.returncode or not GO:
        pytest.skip(venv.stdout if GO else 'go is missing', allow_module_level=True)
    path = f'{common.jars()}:{common.jars("spring")}:{d}'
    subprocess.run(
        [
            'javac',
            '-J-XX:TieredStopAtLevel=1',
            '-proc:none',
            '-nowarn',
            '-cp',
            path,
            '-d',
            d,
            f'{HERE}/Members.java',
            f'{HERE}/Tools.java',
        ],
        check=True,
    )
    subprocess.run(
        [GO, 'build', '-buildvcs=false', '-o', f'{d}/franz', './groups'], cwd=f'{HERE}/secure-go', check=True
    )
    return (
        [
            *common.java(path),
            '-Djava.security.manager=allow',
            '--add-opens',
            'java.base/java.lang=ALL-UNNAMED',
            'Tools',
        ],
        [
            [*common.java(path), 'Members'],
            [f'{d}/franz'],
            [f'{venv.stdout.split()[-1]}/bin/python', f'{HERE}/members.py'],
        ],
    )


class Groups:
    def __init__(self, d, address, stack):
        tools, clients = programs(d)
        self.address, self.output, self.sent, self.printed = address, pathlib.Path(d, 'output'), [], ''
        self.jvm = stack.enter_context(common.running(tools, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        with self.connect() as c:
            assert c.create_topic('events', PARTITIONS, replication=-1) == 0
            assert (
                c.create_topic('dlq.events', replication=-1, configs=[('errors.deadletterqueue.group.enable', 'true')])
                == 0
            )
        until(
            lambda: (
                'Completed'
                in self.tool(
                    'configs',
                    '--alter --group workers --add-config share.auto.offset.reset=earliest,share.delivery.count.limit=10,'
                    'errors.deadletterqueue.topic.name=dlq.events,errors.deadletterqueue.copy.record.enable=true',
                )
            ),
            lambda: self.printed,
        )
        with self.output.open('ab') as out:
            self.clients = [
                stack.enter_context(common.running([*argv, address], stdin=subprocess.PIPE, stdout=out))
                for argv in clients
            ]
        self.wait(
            lambda: self.column('readers', '--describe --members', '#PARTITIONS') == ['2'] * 4,
            'the readers do not divide the partitions',
        )
        self.wait(
            lambda: self.column('workers', '--describe --members', '#PARTITIONS') == ['2'] * 4,
            'the workers do not divide the partitions',
        )

    def connect(self):
        return contextlib.closing(raw.Connection(Routed(self.address.split(',')[0])))

    def tool(self, name, line):
        print(
            json.dumps(
                {'class': TOOLS[name], 'args': ['--bootstrap-server', self.address, *line.split()], 'input': ''}
            ),
            file=self.jvm.stdin,
            flush=True,
        )
        self.printed = json.loads(self.jvm.stdout.readline())['out']
        return self.printed

    def column(self, group, line, name):
        head, *rows = [
            row.split()
            for row in self.tool(group, f'--group {group} {line}').splitlines()
            if row.startswith(('GROUP', group))
        ]
        return [row[head.index(name)] for row in rows]

    def wait(self, condition, what):
        def holds():
            if ended := [client.args[-2] for client in self.clients if client.poll() is not None]:
                raise Failed(f'ENDED {ended}')
            time.sleep(0.5)
            return condition()

        until(holds, lambda: f'{what}\n{self.printed}')

    def lines(self):
        return [line.split() for line in self.output.read_text().split('\n')[:-1] if line.startswith(CLIENTS)]

    def values(self, *verbs):
        return [value for _, verb, value in self.lines() if verb in verbs]

    def produce(self):
        def acknowledged(partition):
            values = [
                f'{kind}-{time.monotonic_ns()}-{n}' for n, kind in enumerate(['good', 'retry', 'bad', 'good'])
            ]  # new ones for each try
            with self.connect() as c:
                return (
                    c.produce('events', raw.batch([value.encode() for value in values]), partition)[0] == 0 and values
                )

        for partition in range(PARTITIONS):
            self.sent += until(lambda partition=partition: acknowledged(partition))

    def all_take_part(self):
        before = len(self.lines())

        def complete():
            self.produce()
            missing = {(client, verb) for client in CLIENTS for verb in VERBS} - {
                (client, verb) for client, verb, _ in self.lines()[before:]
            }
            self.printed = sorted(missing)
            return not missing

        self.wait(complete, 'a client stands still')

    def drain(self):
        for group in 'readers', 'workers':
            self.wait(
                lambda group=group: self.column(group, '--describe', 'LAG') == ['0'] * PARTITIONS,
                f'the {group} keep a lag',
            )
        assert set(self.sent) <= set(self.values('read')), 'LOST by the readers'
        assert set(self.sent) <= set(self.values('accepted', 'rejected')), 'LOST by the workers'
        assert len(self.values('read')) == len(set(self.values('read'))), 'DOUBLED by the readers'

    def dead_letters(self):
        found = {}
        with self.connect() as c:
            while more := queues.records(c.fetch('dlq.events', len(found))[2]):
                found |= more
        return {value.decode() for _, value, _ in found.values()}

    def end(self):
        self.wait(
            lambda: self.dead_letters() == set(self.values('rejected')), 'the dead letters are not the rejected records'
        )
        assert {('readers', 'Consumer', 'consumer'), ('workers', 'Share', 'share')} <= {
            tuple(row.split()) for row in self.tool('groups', '--list').splitlines()
        }, self.printed
        for group in 'readers', 'workers':
            assert 'GroupNotEmptyException' in self.tool(group, f'--delete --group {group}'), self.printed
        while self.clients:
            client = self.clients.pop()
            client.communicate(b'\n', PATIENCE_S)
            assert client.returncode == 0, client.args
        for group in 'readers', 'workers':
            self.wait(
                lambda group=group: 'Empty' in self.tool(group, f'--describe --state --group {group}'),
                f'the {group} do not leave',
            )
            assert (
                self.column(group, '--reset-offsets --topic events --to-earliest --execute', 'NEW-OFFSET')
                == ['0'] * PARTITIONS
            ), self.printed
            self.wait(
                lambda group=group: sum(map(int, self.column(group, '--describe', 'LAG'))) == len(self.values('read')),
                'a reset gives a wrong lag',
            )
            assert 'Successful' in self.tool(group, f'--delete-offsets --topic events --group {group}'), self.printed
            assert 'successful' in self.tool(group, f'--delete --group {group}'), self.printed


def test_one_node(d):
    with common.broker(common.kind(), SMALL) as broker, contextlib.ExitStack() as stack:
        groups = Groups(d, str(broker.kafka), stack)
        groups.all_take_part()
        groups.drain()
        assert sorted(groups.values('accepted', 'rejected')) == sorted(groups.sent), 'DOUBLED by the workers'
        groups.end()


def test_three_nodes_that_restart(d):
    with (
        contextlib.closing(Cluster(d, False, [*OPTIONS, *common.flags(SMALL)])) as cluster,
        contextlib.ExitStack() as stack,
    ):
        cluster.start_all()
        groups = Groups(d, cluster.address, stack)
        groups.all_take_part()
        groups.drain()
        finished = set(groups.sent)
        before = len(groups.lines())
        for node in NODES:
            groups.produce()
            if node == 2:
                cluster.end(node, signal.SIGTERM)
            else:
                cluster.kill(node)
            cluster.start_all()
            groups.all_take_part()
        groups.drain()
        assert not finished & {value for _, _, value in groups.lines()[before:]}, (
            'DOUBLED: a finished record has come again'
        )
        groups.end()
