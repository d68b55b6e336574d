"""A node that is started with a forgotten option, or on the wrong volume, stops before it serves a client."""

import contextlib
import os
import signal
from pathlib import Path

import pytest
from machines import Machines, machines
from pods import ISOLATED

from lib import NODES, PATIENCE_S, until

pytestmark = ISOLATED
USERS, OPEN = '--sasl-users=alice:change-me', '--kafka-protocol=PLAINTEXT'
NO_LOGIN = 'would serve other machines without a login'


@pytest.fixture
def c(d):
    with contextlib.closing(Machines(d)) as cluster:
        yield cluster


def start(c, nodes, *options):
    for node in nodes:
        c.own[node] = options
        c.start(node)


def stop(c, *nodes):
    for node in nodes:
        c.end(node, signal.SIGTERM)


def check_refused(c, node, text):
    assert c.processes.pop(node).wait(PATIENCE_S) != 0
    assert text in c.log(node), c.log(node)
    assert not Path(c.path(node, 'ready')).read_text()


def test_a_founder_without_the_users(c):
    start(c, [1, 2], USERS)
    start(c, [3])
    check_refused(c, 3, NO_LOGIN)

    start(c, [3], USERS)
    c.settled(*NODES)


def test_a_new_node_without_the_users(c):
    start(c, NODES, USERS)
    c.settled(*NODES)

    start(c, [4])
    c.change(1, 'add-node', '4')
    check_refused(c, 4, NO_LOGIN)

    start(c, [4], USERS)
    c.settled(*NODES, 4)


def test_all_nodes_without_the_users_until_that_is_chosen(c):
    start(c, NODES, USERS)
    c.settled(*NODES)
    stop(c, *NODES)

    for _ in range(2):
        start(c, NODES)
        until(lambda: sum(p.poll() is not None for p in c.processes.values()) >= 2, 'the nodes do not stop')
        for node in NODES:
            process = c.processes.pop(node)
            process.kill()
            assert process.wait() == -signal.SIGKILL or NO_LOGIN in c.log(node)
        assert not any(map(c.ready, NODES))

    start(c, NODES, OPEN)
    c.settled(*NODES)
    c.restart(1)


def test_a_single_node_with_stored_users(c):
    alone = '--cluster-peers=', '--bind-addr=0.0.0.0'
    start(c, [1], *alone, USERS)
    until(lambda: c.ready(1))
    assert c.http(1, '/admin/users', 'POST', body={'user': 'bob', 'password': 'secret'})[0] == 201
    stop(c, 1)

    start(c, [1], *alone)
    check_refused(c, 1, NO_LOGIN)

    for options in [*alone, OPEN], alone[:1]:
        start(c, [1], *options)
        until(lambda: c.ready(1))
        stop(c, 1)


def test_swapped_directories(d):
    def swap():
        for old, new in (2, 4), (3, 2), (4, 3):
            os.rename(c.path(old, 'data'), c.path(new, 'data'))

    with machines(d) as c:
        c.begin()
        stop(c, 2, 3)
        swap()

        start(c, [2, 3])
        check_refused(c, 2, 'belongs to node 3, but cluster.peers has node 2 on this machine')
        check_refused(c, 3, 'belongs to node 2, but cluster.peers has node 3 on this machine')

        swap()
        start(c, [2, 3])
        c.settled(*NODES)
