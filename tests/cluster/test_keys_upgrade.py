"""A cluster of 0.1.6 on three machines comes to TLS node by node, while a producer writes."""

import contextlib
import http.client
import os
import signal

import pytest
from machines import clear_pairs, machines
from pods import SECRET

from lib import NODES, releases, until
from lib.members import KEY


@contextlib.contextmanager
def with_last_release():
    releases.built(releases.LAST)
    yield os.environ


pytestmark = pytest.mark.isolated(flags=['--map-root-user', '--net'], outside=with_last_release)
PLAINTEXT = '--security-inter-broker-protocol=PLAINTEXT'


def upgrade(c, *nodes):
    with c.writing():
        for node in nodes:
            c.earlier.remove(node)
            c.restart(node)


def console(c, node, method, path, headers):
    with contextlib.closing(http.client.HTTPConnection(c.ip(node), 6092, timeout=30)) as connection:
        page = {'X-Chronik-Page': '1', 'Origin': f'http://{c.ip(node)}:6092'}
        connection.request(method, path, None, page | headers)
        return connection.getresponse()


@pytest.mark.parametrize('options', [[], [*SECRET, '--shards=2']], ids=['default', 'secret and shards'])
def test_clear_text_ends_node_by_node(d, options):
    with machines(d, *options, earlier=NODES) as c:
        c.begin()
        assert len(clear_pairs(c)) >= 2

        upgrade(c, 1, 2)
        assert clear_pairs(c) <= {frozenset((1, 3)), frozenset((2, 3))}
        until(lambda: c.problems(1).count('clear-text') == 1)
        assert 'node 3 runs an earlier release' in c.run(1, 'upgrade').stderr

        with c.writing():
            c.earlier.add(1)
            c.restart(1)
        upgrade(c, 1, 3)
        assert not clear_pairs(c) and c.status()['upgrade_due'] and not any(c.recorded().values())
        until(lambda: 'clear-text' not in c.problems(1))

        login = console(c, 1, 'POST', '/_page/login', {'X-API-Key': KEY[1]})
        cookie = {'Cookie': login.getheader('Set-Cookie').split(';')[0]}
        assert console(c, 2, 'GET', '/admin/users', cookie).status == 200

        with c.writing():
            c.change(2, 'upgrade')
        until(lambda: all(c.recorded(n) == {m: c.fingerprint(m) for m in NODES} for n in NODES))
        assert console(c, 2, 'GET', '/admin/users', cookie).status == 401
        assert not clear_pairs(c) and not c.status()['upgrade_due']

        c.earlier.add(4)
        c.start(4)
        c.said(1, 'a node of 0.1.6 or earlier was refused')
        assert not c.waiting()
        c.kill(4)

        c.end(3, signal.SIGTERM)
        c.earlier.add(3)
        c.start(3)
        assert c.processes.pop(3).wait() != 0 and 'made by a later version' in c.log(3)
        c.earlier.remove(3)
        c.start(3)
        c.settled(*NODES)


def test_an_upgrade_under_a_leader_of_the_last_release_is_refused(d):
    with machines(d, earlier=NODES) as c:
        c.begin()
        node = min(set(NODES) - {c.status()['leader_id']})
        upgrade(c, node)

        done = c.run(node, 'upgrade')
        assert done.returncode == 1 and 'runs an earlier release' in done.stderr, done


def test_an_empty_node_of_this_release_replaces_one_of_the_last(d):
    with machines(d, earlier=NODES) as c:
        c.begin()
        c.earlier.remove(3)
        c.unmount(3)
        c.change(1, 'replace-node', '3')
        c.settled(*NODES)

        upgrade(c, 1, 2)
        c.change(1, 'upgrade')
        until(lambda: c.recorded() == {node: c.fingerprint(node) for node in NODES})
        assert not clear_pairs(c)


def test_a_founder_of_the_last_release_keeps_the_level_low(d):
    with machines(d, earlier=[3]) as c:
        c.begin()
        assert c.status()['upgrade_due'] and frozenset((1, 2)) not in clear_pairs(c)


def test_clear_text_that_was_chosen_stays(d):
    with machines(d, PLAINTEXT, earlier=NODES) as c:
        c.begin()
        upgrade(c, *NODES)
        c.change(1, 'upgrade')
        c.restart(2)
        assert len(clear_pairs(c)) >= 2 and 'clear-text' not in c.problems(1)
