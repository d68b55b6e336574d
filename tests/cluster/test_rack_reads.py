"""Consumers read from the replica in their rack (KIP-392), and go on when its node is cut off or dies."""

import contextlib
import os
import shutil
import subprocess
import time

HERE = os.path.dirname(os.path.abspath(__file__))
from lib import OPTIONS, Cluster, messages, raw, until
from lib.leaders import TOPIC_EXISTS, at_leader, create_on, partitions
from lib.members import metric
from lib.waiting import check_code

CLIENTS = os.path.join(HERE, '../clients')
RACKS = {1: 'east', 2: 'north', 3: 'west'}
OUT_OF_RANGE, NOT_LEADER, FENCED_EPOCH, UNKNOWN_EPOCH = 1, 6, 74, 75
WITH_NODE_3 = [(1, 3), (3, 1), (2, 3), (3, 2)]
BATCH = raw.batch([b'x' * 1000] * 10)


@contextlib.contextmanager
def in_racks(folder, selector):
    """Node 1 leads the topic t."""
    with contextlib.closing(Cluster(folder, relayed=True)) as cluster:
        for n, rack in RACKS.items():
            cluster.options = [*OPTIONS, '--broker-rack', rack, '--replica-selector-class', selector]
            cluster.start(n)
        cluster.start_all()
        until(lambda: create_on(cluster, 't', [1, 2, 3], 30000) in (0, TOPIC_EXISTS), 'the topic is not made')
        until(lambda: all(partitions(cluster, n, 't')[0][0] == 1 for n in RACKS), 'node 1 does not lead')
        try:
            yield cluster
        finally:
            cluster.relay.heal()


def produce(cluster):
    """Returns the log's end."""

    def attempt(c):
        error, offset = c.produce('t', BATCH)
        check_code(error)
        return offset + 10

    return at_leader(cluster, 't', 0, attempt)


class Session:
    def __init__(self, cluster, node, rack):
        self.connection, self.rack, self.id, self.epoch = raw.Connection(cluster.address_of(node)), rack, 0, 0

    def fetch(self, offset=None, wait_ms=0, leader_epoch=-1):
        """(error, the node that is named, whether there are records); None if there is no news."""
        asked = {'FetchOffset': offset, 'PartitionMaxBytes': 1 << 20, 'CurrentLeaderEpoch': leader_epoch}
        answer = messages.call(
            self.connection,
            'Fetch',
            12,
            MaxWaitMs=wait_ms,
            MinBytes=1,
            RackId=self.rack,
            SessionId=self.id,
            SessionEpoch=self.epoch,
            Topics=[] if offset is None else [{'Topic': 't', 'Partitions': [asked]}],
        )
        check_code(answer['ErrorCode'])
        self.id, self.epoch = answer['SessionId'], self.epoch + 1
        return next(
            (
                (p['ErrorCode'], p['PreferredReadReplica'], bool(p['Records']))
                for t in answer['Responses']
                for p in t['Partitions']
            ),
            None,
        )


def test_the_protocol(folder):
    with in_racks(folder, 'rack') as cluster:
        end = produce(cluster)
        leader, follower = Session(cluster, 1, 'west'), Session(cluster, 3, 'west')
        until(lambda: leader.fetch(end) == (0, 3, False), 'the leader names no follower')
        assert leader.fetch(wait_ms=600000) == (0, 3, False), 'in a session that is news each time, and is told at once'
        for rack in '', 'east', 'nowhere', 'w' * 100:
            assert Session(cluster, 1, rack).fetch(0) == (0, -1, True)
            assert Session(cluster, 3, rack).fetch(0)[0] == NOT_LEADER
        until(lambda: follower.fetch(0) == (0, -1, True), 'the follower does not serve')
        assert (
            follower.fetch(0, leader_epoch=0)[0] == FENCED_EPOCH
            and follower.fetch(0, leader_epoch=1000)[0] == UNKNOWN_EPOCH
        )
        assert follower.fetch(end + 100)[0] == NOT_LEADER and leader.fetch(end + 100, wait_ms=20000)[0] == OUT_OF_RANGE
        assert follower.fetch(end) == (0, -1, False)
        cluster.relay.set(WITH_NODE_3, shut=True)
        assert (
            until(lambda: follower.fetch(wait_ms=1000), 'a quiet session is not told that its node is cut off')[0]
            == NOT_LEADER
        )
        until(
            lambda: any(Session(cluster, n, 'west').fetch(0) == (0, -1, True) for n in (1, 2)),
            'the leader goes on naming that node',
        )


def test_without_the_option_the_leader_serves(folder):
    with in_racks(folder, 'none') as cluster:
        produce(cluster)
        assert Session(cluster, 1, 'west').fetch(0) == (0, -1, True)


def commands(folder):
    def set_up(client):
        return subprocess.check_output([f'{CLIENTS}/run', '--set-up', '--install', client], text=True).split('\n')[-2]

    set_up('franz-go')
    go = shutil.which('go', path=os.environ['PATH'] + ':/usr/local/go/bin')
    subprocess.run([go, 'build', '-o', f'{folder}/in_rack', './in_rack'], cwd=f'{CLIENTS}/franz-go', check=True)
    return {
        'java': [
            'java',
            '-Xmx256m',
            '-XX:TieredStopAtLevel=1',
            '-XX:+UseSerialGC',
            '-cp',
            set_up('java') + '/*',
            f'{CLIENTS}/in_rack/InRack.java',
        ],
        'librdkafka': [set_up('confluent-python') + '/bin/python', f'{CLIENTS}/in_rack/confluent.py'],
        'franz-go': [f'{folder}/in_rack'],
    }


def wait_for_readers(folder, names, end):
    """Returns the seconds that each has taken."""
    began, took = time.monotonic(), {}

    def have_all():
        for name in set(names) - set(took):
            with open(f'{folder}/{name}.out') as f:
                lines = f.read().split('\n')[:-1]
            assert lines == [f'0 {n}' for n in range(len(lines))], f'{name} has LOST or DOUBLED records'
            if len(lines) >= end:
                took[name] = round(time.monotonic() - began, 1)
        return len(took) == len(names)

    until(have_all, lambda: f'only these readers get all records: {took}', transient=())
    return took


def read_and_lose_the_node(folder, fault):
    clients = commands(folder)
    with (
        in_racks(folder, 'org.apache.kafka.common.replica.RackAwareReplicaSelector') as cluster,
        contextlib.ExitStack() as stack,
    ):
        end = produce(cluster)
        until(lambda: Session(cluster, 1, 'west').fetch(end)[1] == 3, 'the leader names no follower')
        for name, command in clients.items():
            with open(f'{folder}/{name}.out', 'w') as out, open(f'{folder}/{name}.log', 'w') as log:
                process = stack.enter_context(
                    subprocess.Popen([*command, cluster.address_of(1), 't', 'west'], stdout=out, stderr=log)
                )
            stack.callback(process.kill)
        wait_for_readers(folder, clients, end)
        wait_for_readers(folder, clients, max(produce(cluster) for _ in range(200)))
        share = metric(cluster, 3, 'chronik_fetched_follower_bytes_total') / sum(
            metric(cluster, n, 'chronik_fetched_bytes_total') for n in RACKS
        )
        assert share >= 0.99, share

        fault(cluster)
        took = wait_for_readers(folder, clients, produce(cluster))
        print(f'{share:.1%} of the bytes stay in the rack; seconds until they go on without it: {took}')


def test_clients_of_a_node_that_is_cut_off(folder):
    read_and_lose_the_node(folder, lambda cluster: cluster.relay.set(WITH_NODE_3, shut=True))


def test_clients_of_a_node_that_dies(folder):
    read_and_lose_the_node(folder, lambda cluster: cluster.kill(3))
