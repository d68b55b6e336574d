"""The users that the last release has stored stay administrators. Those added since stay restricted, also through a rollback."""

import contextlib
import signal
import types

from test_added_users import ALICE, CAROL, GROUP_DENIED, User, add, administers, check_others_are_safe, errors, fill

from lib import NODES, until
from lib.members import http_port
from lib.mixed import Mixed
from lib.secured import USERS, ask


class WithUsers(Mixed):
    def restart_in_sync(self, n):
        self.end(n, signal.SIGTERM)
        self.start_all()
        until(lambda: ask(node(self, n), 'GET /ready/caught-up').status == 200, f'node {n} does not catch up')


def node(cluster, n):
    return types.SimpleNamespace(kafka=cluster.address_of(n), addresses={'http': f'127.0.0.1:{http_port(cluster, n)}'})


def old_administrators(b):
    problems = ask(b, 'GET /admin/check', ALICE).body['problems']
    return {p['subject'] for p in problems if p['code'] == 'old-administrator'}


def test_an_upgrade_and_a_rollback(d):
    with contextlib.closing(WithUsers(d, *USERS, '--shards', '2')) as cluster:
        cluster.start_all()
        add(node(cluster, 1), 'old', 'application')
        for n in NODES:
            cluster.upgrade(n)

        first = node(cluster, 1)
        assert old_administrators(first) == {'User:old', 'User:application'}
        assert ask(first, 'DELETE /admin/users/application', ALICE).status == 200
        add(first, 'old', 'application')
        assert old_administrators(first) == {'User:old'} and not administers(first, 'application')

        fill(first)
        for n in NODES:
            until(lambda n=n: ask(node(cluster, n), 'GET /admin/topics/dave', CAROL).status == 200)
            assert administers(node(cluster, n), 'old')
            check_others_are_safe(node(cluster, n))

        for n in NODES:
            cluster.roll_back(n)
        add(node(cluster, 1), 'carol')
        assert User(node(cluster, 1), 'carol').c.committed('carol.group', 'orders') == 1
        assert not any('passed over' in cluster.log(n) for n in NODES)

        for n in NODES:
            cluster.upgrade(n)
        carol = User(node(cluster, 2), 'carol')
        assert administers(node(cluster, 2), 'old') and not administers(node(cluster, 2), 'carol')
        assert errors(carol.at_group('alice.group', 'DeleteGroups', 3, GroupsNames=['alice.group'])) == {GROUP_DENIED}
        assert not carol.commit('carol.group', 2) and not errors(carol.changes_of_topic('carol'))
