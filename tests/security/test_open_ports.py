"""A user must not seem to secure a node that other machines still use without a login. The nodes run in a network of their own."""

import contextlib
import subprocess
import types
from pathlib import Path

import pytest

from lib import NODES, Cluster, Daemon, clean_env, raw, run, until
from lib.ctl import OtherOutcome, ctl
from lib.embedded import chronik
from lib.members import http_port
from lib.secured import ask
from lib.security import AUTHORIZER, allow, certificate, set_password

pytestmark = pytest.mark.isolated(flags=['--map-root-user', '--net'])
CLUSTER_AUTHORIZATION_FAILED, POLICY_VIOLATION = 31, 44
OPEN = '--listeners=PLAINTEXT://0.0.0.0:9092'
NAMED = 'port 9092 admits anonymous clients'
USERS = '--sasl-users=alice:change-me'
REMOTE = '192.0.2.1'  # this network has it on its loopback interface


@pytest.fixture(scope='module', autouse=True)
def loopback():
    subprocess.run(['ip', 'link', 'set', 'lo', 'up'], check=True)
    subprocess.run(['ip', 'address', 'add', REMOTE, 'dev', 'lo'], check=True)


class Differing(Cluster):
    """`listeners`: of some nodes, with {} for the node's Kafka port. The others listen on loopback."""

    def __init__(self, folder, listeners, *options):
        super().__init__(folder, relayed=False, options=options)
        self.listeners = listeners

    def command(self, node, *more):
        argv, env = super().command(node, *more)
        own = self.listeners.get(node, '')
        return [*argv, *own.format(self.ports[node][0]).split()], env

    def member(self, node):
        """What users_route needs of a broker, and its directory."""
        return types.SimpleNamespace(addresses={'http': f'127.0.0.1:{http_port(self, node)}'}), self.path(node, 'data')

    def post_user(self, node, user):
        return post_user(*self.member(node), user)

    def start_all(self, *more):
        """Also waits until all nodes hear each other."""
        super().start_all(*more)
        until(lambda: all(users_route(*self.member(n), 'GET /admin/connections').status == 200 for n in NODES))


def anonymous(address, client_id):
    c = raw.Connection(address, client_id=client_id)
    c.metadata()
    return c


def users_route(b, d, request, body=None):
    return ask(b, request, {'X-API-Key': Path(d, 'admin.key').read_text().strip()}, body)


def post_user(b, d, user):
    return users_route(b, d, 'POST /admin/users', {'user': user, 'password': 'secret'})


def test_no_interface_adds_a_user_beside_an_open_port(d):
    with Daemon(d, OPEN) as b, contextlib.closing(raw.Connection(b.kafka)) as c:
        ctl(b.kafka, 'user', 'add', 'bob', given=b'secret\n', code=1, words=[NAMED, 'sasl.users'])
        assert set_password(c, 'bob', 'secret') == POLICY_VIOLATION
        assert post_user(b, d, 'bob').status == 409

        assert 'bob' not in ctl(b.kafka, 'user', 'list')


def test_the_library_adds_none_either(d):
    with (
        chronik.Node(d, kafka_enable=True, bind_addr='0.0.0.0') as node,
        contextlib.closing(anonymous(f'{REMOTE}:9092', 'billing')),
        pytest.raises(chronik.Error, match=f"{NAMED}.*sasl.users.*'billing' at {REMOTE}"),
    ):
        chronik.Admin(node).set_user('bob', 'secret')


def test_the_refusal_names_the_anonymous_clients(d):
    with Daemon(d, OPEN, '--shards=3') as b:
        ctl(b.kafka, 'user', 'add', 'bob', given=b'secret\n', code=1, words=['No other anonymous client'])

        clients = [anonymous(f'{REMOTE}:9092', name) for name in ('billing', 'billing', "\x1b[2J'\n", 'x' * 200)]
        names = [f"'billing' at {REMOTE}", "'\\x1b[2J\\x27\\x0a' at", f"'{'x' * 40}...' at"]
        ctl(b.kafka, 'user', 'add', 'bob', given=b'secret\n', code=1, words=names)
        error = post_user(b, d, 'bob').body['error']
        assert [error.count(name) for name in names] == [1, 1, 1] and 'more' not in error, error

        for client in clients:
            client.close()
        clients = [anonymous(b.kafka, f'app-{n}') for n in range(8)]
        until(lambda: "and 3 more; see 'chronik-ctl connections" in post_user(b, d, 'bob').body['error'])


def test_with_acls_only_those_who_may_describe_the_cluster_learn_the_names(d):
    acls = [f'--authorizer-class-name={AUTHORIZER}', '--allow-everyone-if-no-acl-found=true']
    with Daemon(d, OPEN, *acls) as b, contextlib.closing(anonymous(f'{REMOTE}:9092', 'billing')) as c:
        allow(c, 'ANONYMOUS', 'ALTER', 'cluster', host='127.0.0.1')
        assert set_password(c, 'bob', 'secret') == CLUSTER_AUTHORIZATION_FAILED
        ctl(b.kafka, 'user', 'add', 'bob', given=b'secret\n', code=1, words=[NAMED, 'billing'])
        assert post_user(b, d, 'bob').status == 409

        ctl(b.kafka, 'acl', 'add', 'ANONYMOUS', 'describe', '--cluster', '--deny')
        with pytest.raises(OtherOutcome, match=f"(?s)'billing' is not in.*{NAMED}"):
            ctl(b.kafka, 'user', 'add', 'bob', given=b'secret\n', code=1, words=['billing'])


@pytest.mark.parametrize('acls', [[], [f'--authorizer-class-name={AUTHORIZER}', '--super-users=User:ANONYMOUS']])
def test_every_node_refuses_while_one_is_open(d, acls):
    own = {3: '--listeners=PLAINTEXT://0.0.0.0:{0} --advertised-listeners=PLAINTEXT://127.0.0.1:{0}'}
    with contextlib.closing(Differing(d, own, '--shards=2', *acls)) as c:
        c.start_all()
        client = anonymous(f'{REMOTE}:{c.ports[3][0]}', 'billing')
        words = [f'port {c.ports[3][0]} of node 3 admits anonymous clients', f"'billing' at {REMOTE}"]

        for node in NODES:
            assert set_password(raw.Connection(c.address_of(node)), 'bob', 'secret') == POLICY_VIOLATION
            status, body, _ = c.post_user(node, 'bob')
            assert status == 409 and all(w in body['error'] for w in words), body
        ctl(c.address, 'user', 'add', 'bob', given=b'secret\n', code=1, words=words)
        client.close()


def test_a_node_that_is_down_counts_by_its_advertised_listener(d):
    with contextlib.closing(
        Differing(d, {3: f'--listeners=PLAINTEXT://:{{0}} --advertised-listeners=PLAINTEXT://{REMOTE}:{{0}}'})
    ) as c:
        c.start_all()
        until(lambda: REMOTE in str(raw.Connection(c.address_of(1)).metadata()))
        c.kill(3)

        status, body, _ = c.post_user(1, 'bob')
        assert (
            status == 409 and 'of node 3 admits' in body['error'] and 'clients of node 3 are unknown' in body['error']
        )


def test_one_node_with_a_login_lets_every_node_add_users(d):
    own = {
        1: '--listeners=PLAINTEXT://127.0.0.1:{},SASL_PLAINTEXT://0.0.0.0:9093',
        3: '--listeners=PLAINTEXT://0.0.0.0:{}',
    }
    with contextlib.closing(Differing(d, own)) as c:
        c.start_all()
        for node in NODES:
            until(lambda: c.post_user(node, f'user-{node}').status == 201)
        ctl(
            c.address,
            'user',
            'add',
            'bob',
            given=b'secret\n',
            words=['is stored', 'of node 3 admits anonymous clients'],
        )


def test_an_older_user_gets_a_new_password_and_can_be_deleted(d):
    with Daemon(d) as b:
        ctl(b.kafka, 'user', 'add', 'bob', given=b'first\n')

    with Daemon(d, OPEN) as b:
        ctl(b.kafka, 'user', 'add', 'bob', given=b'second\n', words=['is stored', NAMED])
        assert post_user(b, d, 'bob').status == 201
        assert post_user(b, d, 'carol').status == 409
        assert users_route(b, d, 'DELETE /admin/users/bob').status == 200


def test_beside_a_sasl_listener_the_user_is_added_and_the_open_port_is_named(d):
    with Daemon(d, f'{OPEN},SASL_PLAINTEXT://0.0.0.0:9093', USERS) as b:
        ctl(b.kafka, 'user', 'add', 'bob', given=b'secret\n', words=['is stored', NAMED])
        assert 'bob' in ctl(b.kafka, 'user', 'list')


@pytest.mark.parametrize(('clients', 'status'), [('required', 201), ('requested', 409), ('none', 409)])
def test_only_required_certificates_close_a_port_with_tls(d, clients, status):
    tls = [*certificate(d)[0], f'--ssl-truststore-location={d}/cert.pem', f'--ssl-client-auth={clients}']
    with Daemon(f'{d}/data', '--listeners=SSL://0.0.0.0:9092', *tls) as b:
        assert post_user(b, f'{d}/data', 'bob').status == status


@pytest.mark.parametrize('listener', [OPEN, '--listeners=PLAINTEXT://127.0.0.1:9092', '--kafka-protocol=PLAINTEXT'])
def test_users_that_no_listener_asks_for_stop_the_start(d, listener):
    result = run('start', '-d', d, listener, USERS)
    assert result.returncode != 0 and 'no listener asks for the users of sasl.users' in result.stderr
    assert 'change-me' not in result.stderr


def test_the_users_of_kafkas_variables_do_not_stop_it(d):
    variables = {
        'CHRONIK_KAFKA_ENVIRONMENT': 'true',
        'KAFKA_CFG_LISTENERS': 'PLAINTEXT://:9092',
        'KAFKA_CLIENT_USERS': 'alice',
        'KAFKA_CLIENT_PASSWORDS': 'change-me',
    }
    with Daemon(d, env=clean_env(**variables)) as b:
        ctl(b.kafka, 'produce', 'orders', 'paid')
