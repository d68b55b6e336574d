"""Steps for three nodes, each with a topic of its own. No slice draws them, since the model would not know their losses."""

import contextlib
import itertools
import time

from faults import Faults
from steps import operation
from storms import replica_rows, replicas
from verdicts import given, require, same

from lib import raw
from lib.waiting import check_code, check_settled

TOPIC = '_consensus'


def describe(s, node):
    response = s.client('kafka', node).call('Metadata', 12, Topics=[{'Name': TOPIC}])
    return response['Topics'][0]['Partitions'][0] | {'Listed': [b['NodeId'] for b in response['Brokers']]}


def await_leader(s, node, *leaders):
    s.wait(lambda: check_settled(describe(s, node)['LeaderId'] in leaders, node), 'a node does not name the leader')


def write(s, node):
    """Returns the value and the leader's epoch."""
    values = s.new_values(1)
    s.wait(lambda: s.client('kafka', node).produce(TOPIC, 'k1', values), 'a majority takes no records')
    return values[0], s.wait(lambda: describe(s, node), 'a partition has no leader')['LeaderEpoch']


def begin(s):
    placed = [{'PartitionIndex': 0, 'BrokerIds': [1, 2, 3]}]
    topic = {'Name': TOPIC, 'NumPartitions': -1, 'ReplicationFactor': -1, 'Assignments': placed}
    s.client('kafka', 1).call('CreateTopics', 4, Topics=[topic], timeoutMs=3000)
    await_leader(s, 2, 1)
    write(s, 1)
    time.sleep(2)
    return Faults(s, TOPIC)


def restart_with(s, *nodes):
    s.brokers.kill(*s.brokers.processes)
    for node in nodes:
        s.brokers.start(node)
    s.wait(lambda: check_settled(all(map(s.brokers.ready, nodes)), nodes), 'a majority does not get ready')


def elect(s, leader):
    partitions = [{'PartitionIndex': 0, 'Replicas': [leader, *({1, 2, 3} - {leader})]}]
    request = {'TimeoutMs': 1000, 'Topics': [{'Name': TOPIC, 'Partitions': partitions}]}
    s.wait(lambda: s.client('kafka', 3).call('AlterPartitionReassignments', 0, **request), 'a move is refused')
    await_leader(s, 3, leader)


@operation('consensus', elections=(0, 40))
def diverge(s, elections):
    """Node 3 acknowledges a record with node 1, goes back to a snapshot, and acknowledges another with node 2."""
    b = s.brokers
    data, snapshot = b.path(3, 'data'), b.path(3, 'snapshot')
    faults = begin(s)
    b.kill(1, 2, 3)
    b.files.copy(data, snapshot)

    restart_with(s, 1, 3)
    _, lost_term = write(s, 1)
    b.kill(1, 3)
    b.files.remove(data)
    b.files.rename(snapshot, data)

    restart_with(s, 2, 3)
    kept, kept_term = write(s, 2)
    for leader in itertools.islice(itertools.cycle((2, 3)), elections):
        elect(s, leader)

    b.start(1)
    time.sleep(10)
    told = any(f'{TOPIC} {words}' in b.log(1) for words in ('has diverged', 'gives up'))
    require(told, 1, 'a node keeps or discards a lost record silently')

    if "metadata differs from the majority's" in b.log(1):
        b.processes.pop(1).kill()
        b.files.remove(b.path(1, 'data'))
        faults.lost = 1
    faults.heal()

    replicas(s)
    same(replica_rows(s, TOPIC, 0, 1, 2)[-1][3], kept, 5, 'a replica serves another record')
    given(lost_term == kept_term)  # a split vote gives them different terms


@operation('consensus')
def cut_two(s):
    """Node 2 hears nothing from node 1, not even of its election."""
    faults = begin(s)
    elect(s, 3)
    faults.cut(1, 2)
    time.sleep(15)
    elect(s, 1)

    await_leader(s, 2, 1)
    for _ in range(50):
        seen = describe(s, 2)
        same((seen['LeaderId'], sorted(seen['IsrNodes']), len(seen['Listed'])), (1, [1, 3], 3), 3, 'Metadata differs')
        time.sleep(0.2)
    require('without a leader' not in s.brokers.log(2), 14, 'a partition with a leader counts as leaderless')

    faults.kill(1)
    await_leader(s, 2, 2, 3)
    s.wait(lambda: check_settled(1 not in describe(s, 2)['Listed'], 1), 'a dead node stays listed')
    faults.heal()


@operation('consensus', fault=('kill', 'pause', 'isolate'), within_s=(2,))
def fail_over(s, fault, within_s):
    faults = begin(s)
    getattr(faults, fault)(1, 2, 3)

    began = time.monotonic()
    for node in 2, 3:
        await_leader(s, node, 2, 3)
    write(s, 2)
    require(time.monotonic() - began < within_s, 11, 'a failover is slow', time.monotonic() - began)
    faults.heal()


@operation('consensus', megabytes=(100, 4))
def replace_disk(s, megabytes):
    """The replicas take 5 MB."""
    faults = begin(s)
    for _ in range(10):
        s.client('kafka', 1).produce(TOPIC, 'k1', ['x' * 500_000])

    faults.lose_disk(3)
    s.brokers.disk(3).resize(megabytes * 1_000_000)
    s.brokers.start(3)
    time.sleep(5)
    status = s.client('http', 1).ask('POST /admin/nodes', replace=3)['status']
    require(('Enlarge the disk' in status) == (megabytes < 5), 14, 'the warning of a small disk is wrong', status)

    s.brokers.disk(3).resize()
    s.start_nodes()
    replicas(s)


@operation('consensus', fault=('kill', 'lose_disk'), within_s=(10,))
def catch_up(s, fault, within_s):
    """Node 3 lacks 18 MB in 12 partitions."""
    faults, api = Faults(s, TOPIC), s.client('kafka', 1)
    api.create(TOPIC, 12, {})
    getattr(faults, fault)(3)
    time.sleep(3)

    with contextlib.ExitStack() as stack:
        nodes = {n: stack.enter_context(contextlib.closing(raw.Connection(s.brokers.address_of(n)))) for n in (1, 2)}
        batch = raw.batch([b'x' * 300_000])
        for partition, leader in [*enumerate(api.leaders(TOPIC))] * 5:
            check_code(nodes[leader].produce(TOPIC, batch, partition)[0])
    time.sleep(5)

    s.brokers.changed = {'wal.budget.bytes': '128MB', 'wal.rotation.size': '32MB'}  # a full WAL would make node 3 wait
    began = time.monotonic()
    faults.heal()
    replicas(s)
    require(time.monotonic() - began < within_s, 11, 'catching up is slow', time.monotonic() - began)
