"""Nodes are added, removed and replaced: "Change the nodes" in chronik-cluster(7). `founders` has the present members.

Each new node is a new machine, whose clock may be wrong. `which` counts among the members, from 1; 0 is the last."""

import random
import time

from operations.transactions import new_producer
from steps import operation
from verdicts import Refused, given

from lib.waiting import NotYet, check_settled

MEMBERS_MIN, MEMBERS_MAX = 3, 6
CRASHES = 0, 0, 1, 3
AHEAD_HOURS = 0, 0, 0, -0.3, 2, 30 * 24  # a leader that is an hour behind refuses all records, as in Kafka


def status(s, node):
    check_settled(s.brokers.ready(node), f'node {node} is not ready')
    return s.client('http', node).ask('GET /admin/status')


def member(s, which):
    return s.brokers.founders[(which - 1) % len(s.brokers.founders)]


def is_whole(s):
    return not s.brokers.single and len(s.brokers.processes) == len(s.brokers.founders)


def start_empty(s, node, ahead_hours=0, address='new'):
    """address: 'new', 'same', or the node whose former address it takes."""
    if ahead_hours > 1 and s.brokers.clocks_differ():  # two wrong clocks could be the majority
        ahead_hours = 0
    if ahead_hours and s.model.transaction:  # as in Kafka, it times out by the clock of its coordinator
        new_producer(s)

    s.brokers.new_machine(node, ahead_hours * 3600, {'new': None, 'same': node}.get(address, address))
    s.brokers.start(node)


def order(s, change, node, **words):
    """Until the others see a new node, they refuse. An earlier try may have had its effect."""
    asked = next(n for n in s.brokers.founders if n != node)

    def has_effect():
        if change != 'remove':
            return s.brokers.ready(node)
        return all(n.get('removal') for n in status(s, asked)['nodes'] if n['node_id'] == node)

    def ask():
        time.sleep(0.5)
        check_settled(s.brokers.ready(asked), f'node {asked} is not ready')
        try:
            s.client('http', asked).ask('POST /admin/nodes', **{change: node}, **words)
        except Refused as e:
            if not has_effect() and s.tolerates('order_comes_too_early'):
                raise NotYet(e) from None

    s.wait(ask, f'the cluster does not {change} a node')


def settle(s):
    """A change is complete when the status has shown no missing replica and no move for some seconds."""

    def is_complete():
        for node in s.brokers.founders:
            time.sleep(1)
            shown = status(s, node)
            nodes = {n['node_id']: n['up'] for n in shown['nodes']}
            lagging = [p for p in shown['partitions'] if sorted(p['isr']) != sorted(p['replicas'])]
            check_settled(nodes == dict.fromkeys(s.brokers.founders, True) and not lagging, (node, nodes, lagging))

            moving = s.client('kafka', node).call('ListPartitionReassignments', 0, Topics=None)['Topics']
            check_settled(not moving, moving)

    s.wait(is_complete, 'a change of the nodes does not end')
    s.model.doubt_locks()


def crash_meanwhile(s, crashes):
    """So many members are killed while partitions move, and start again."""
    if crashes:
        time.sleep(random.random() * random.choice((0.02, 0.2, 2)))
        s.brokers.kill(*random.sample(s.brokers.founders, crashes))
        s.start_nodes()


def admit(s, node):
    order(s, 'add', node)
    s.brokers.founders = tuple(sorted((*s.brokers.founders, node)))


def dismiss(s, node, **words):
    order(s, 'remove', node, **words)
    s.brokers.founders = tuple(n for n in s.brokers.founders if n != node)


@operation('members', blames=8, ahead_hours=AHEAD_HOURS, reuses=(None, None, 'id', 'address', 'both'), crashes=CRASHES)
def add_node(s, ahead_hours, reuses, crashes):
    """reuses: the property that it takes over from a removed node."""
    b = s.brokers
    gone = [n for n in b.ports if all(b.ports[n] != b.ports[other] for other in b.founders)]
    given(is_whole(s) and len(b.founders) < MEMBERS_MAX and (gone or not reuses))

    node = gone[-1] if reuses in ('id', 'both') else max(b.ports) + 1
    start_empty(s, node, ahead_hours, gone[-1] if reuses in ('address', 'both') else 'new')
    admit(s, node)
    crash_meanwhile(s, crashes)
    settle(s)


@operation('members', blames=8, which=(1, 2, 3, 0), dead=(False, False, True), crashes=CRASHES)
def remove_node(s, which, dead, crashes):
    given(is_whole(s) and len(s.brokers.founders) > MEMBERS_MIN)
    node = member(s, which)
    settle(s)

    if dead:
        s.brokers.stop('kill', node)
    dismiss(s, node)
    crash_meanwhile(s, crashes)
    settle(s)
    if not dead:
        s.brokers.stop('stop', node)


@operation('members', blames=8, which=(1, 2, 3, 0), ahead_hours=AHEAD_HOURS, address=('same', 'new'), crashes=CRASHES)
def replace_node(s, which, ahead_hours, address, crashes):
    given(is_whole(s))
    node = member(s, which)
    settle(s)

    s.brokers.stop('kill', node)
    start_empty(s, node, ahead_hours, address)
    order(s, 'replace', node)
    crash_meanwhile(s, crashes)
    settle(s)


@operation('members', blames=8, restarts=(False, True), ahead_hours=AHEAD_HOURS)
def grow_to_cluster(s, restarts, ahead_hours):
    """Without a restart, the first node never gets `cluster.peers`."""
    b = s.brokers
    given(b.single and not s.ages)
    b.single = False
    b.ports |= {2: b.new_ports(), 3: b.new_ports()}

    if restarts:
        b.stop('stop')
        b.lists[1] = b.list_of(b.ports)
        s.start_nodes()
    else:
        s.admin('http').ask('POST /admin/nodes', begin=b.list_of(b.ports))

    for node, hours in (2, 0), (3, ahead_hours):
        start_empty(s, node, hours, 'same')
        admit(s, node)

    def is_replicated():
        time.sleep(1)
        check_settled(all(len(p['isr']) == MEMBERS_MIN for p in status(s, 1)['partitions']))

    s.wait(is_replicated, 'the topics of a grown node get no replicas')
    settle(s)


@operation('members', weight=1, blames=8)
def rebalance(s):
    given(is_whole(s))
    s.attempt(lambda: s.admin('http').ask('POST /admin/nodes', rebalance='true'), repeatable=True)
    settle(s)


@operation('members', weight=3, blames=8)
def correct_clocks(s):
    given(s.brokers.clocks_differ())
    for node in s.brokers.hosts:
        s.brokers.set_clock_error(node, 0)
    s.model.doubt_locks()
