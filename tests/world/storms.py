"""Clients run side by side while faults strike. Then all heals, and their history is checked against the logs."""

import random
import time

from faults import OF_CLUSTERS, OF_NODES, Faults
from host_clients import Applications
from planner import Planner
from refusals import CODES
from steps import operation
from turns import Thread
from verdicts import PATIENCE_S, Refused, given, require, same
from workload import PARTITIONS, Client, Workload

from lib.waiting import NotYet, check_settled

FAULTS = None, *OF_NODES, *OF_CLUSTERS
GAPS_S = 0.002, 0.02, 0.2, 1, 5  # after a fault, at most
JOINING_S = 8  # by then all members have their partitions


def replicas(s):
    """(topic, partition) → its nodes, once all are in sync and none moves."""

    def ask():
        api = s.admin('kafka')
        moving = api.call('ListPartitionReassignments', 0, Topics=None)['Topics']  # first: a move may end meanwhile
        topics = api.call('Metadata', 12, Topics=None)['Topics']
        found = {(t['Name'].decode(), p['PartitionIndex']): p for t in topics for p in t['Partitions']}
        lagging = {key: p for key, p in found.items() if set(p['IsrNodes']) != set(p['ReplicaNodes'])}

        check_settled(not lagging and not moving, (lagging, moving))
        return {key: p['ReplicaNodes'] for key, p in found.items()}

    return s.wait(ask, 'replicas stay out of sync')


def check_service(s, work, faults):
    """Two nodes that reach each other take records, and tell clients where."""
    nodes, before = faults.connected(), len(work.acknowledged)
    if not nodes or (faults.has_pair and s.tolerates('pair_needs_both')):
        return

    def takes_records():
        time.sleep(0.2)
        check_settled(len({row[0] for row in work.acknowledged[before:]}) == PARTITIONS, faults.delays)

    s.wait(takes_records, 'a connected majority takes no records')
    for node in nodes:
        if any(node in pair for pair in faults.delays) and not s.brokers.ready(node):
            s.tolerates('start_behind_a_cut')
            continue
        s.wait(lambda: Client(s.brokers, node).read(work.input), 'a node of a connected majority names no leader')


def replica_rows(s, topic, partition, node, count):
    """Waits for so many: a follower learns of a commit later."""
    c, rows, position = Client(s.brokers), [], 0

    def read_on():
        nonlocal position
        while True:
            more, reached = c.fetch(topic, partition, position, node)
            if reached == position:
                return check_settled(len(rows) >= count, f'node {node} has {len(rows)} of {count} in {topic}')
            rows.extend(more)
            position = reached

    s.wait(read_on, 'a replica lacks acknowledged records')
    return rows


def check_history(s, work):
    placed = replicas(s)
    written = [sorted(row for row in work.acknowledged if row[0] == p) for p in range(PARTITIONS)]
    copied = [value for _, offset, _, value in written[0] if offset < work.copied_to]

    for p, rows in enumerate(written):
        for node in placed[work.input, p]:
            same(replica_rows(s, work.input, p, node, len(rows)), rows, 1, 'a log differs from its acknowledgements')
        for node in placed[work.output, p]:
            values = [row[3] for row in replica_rows(s, work.output, p, node, len(copied))]
            same(values, copied, 4, 'the output of transactions differs from their input')

    same(work.read, written[1][: len(work.read)], 5, 'a consumer has read other records than the log has')


def ensure(s, topic, exists):
    def change():
        api = s.admin('kafka')
        if (topic in s.agreed('kafka', lambda api: api.topics())) != exists:
            try:
                api.create(topic, PARTITIONS, {'undo.ms': '0'}) if exists else api.delete(topic)
            except Refused as e:
                if e.args[0] not in CODES['taken' if exists else 'missing']:  # an earlier try may have had its effect
                    raise
            raise NotYet(topic)

    s.wait(change, 'the topics of a storm cannot be changed')


@operation(
    'storms',
    weight=40,
    blames=8,
    first=FAULTS,
    second=FAULTS,
    third=FAULTS,
    lasts=(False, False, True),
    hosted=(False, True),
    scheduled=(False, True),
)
def storm(s, first, second, third, lasts, hosted, scheduled):
    """lasts: the faults stay until the cluster serves in spite of them. hosted: each node runs an application too.

    scheduled: further clients schedule records."""
    given(len(s.brokers.processes) == len(s.brokers.founders))
    work = Workload(s)
    planner = scheduled and Planner(s)
    faults = Faults(s, work.input, planner.partitions if scheduled else ())
    applications = hosted and Applications(s)
    topics = work.input, work.output, *(applications.topics if hosted else ())
    for topic in topics:
        ensure(s, topic, True)
    replicas(s)

    threads = [Thread(work.consume), Thread(work.copy), *(Thread(work.produce, [p]) for p in (0, 0, 1))]
    threads += planner.threads if scheduled else []
    for thread in threads:
        thread.start()
    if hosted:
        applications.thread.start()
        time.sleep(random.random() * JOINING_S)

    time.sleep(random.random())
    for name in filter(None, (first, second, third)):
        faults.strike(name)
        time.sleep(random.random() * random.choice(GAPS_S))
    if lasts:
        check_service(s, work, faults)

    faults.heal()
    work.stops = True
    if scheduled:
        planner.stops = True
    for thread in threads:
        thread.join(3 * PATIENCE_S)
        require(thread.ended, 11, 'a client hangs after a storm', thread.call)

    check_history(s, work)
    if hosted:
        applications.finish()
    if scheduled:
        planner.finish()
        topics += tuple(planner.partitions)
    for topic in topics:
        ensure(s, topic, False)
