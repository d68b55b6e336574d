"""A user must not seem to secure a node that other machines still use without a login. The nodes run in a network of their own."""

import contextlib
import subprocess
from pathlib import Path

import pytest

from lib import Daemon, clean_env, raw, run
from lib.ctl import ctl
from lib.embedded import chronik
from lib.secured import ask
from lib.security import certificate, set_password

pytestmark = pytest.mark.isolated(flags=['--map-root-user', '--net'])
POLICY_VIOLATION = 44
OPEN = '--listeners=PLAINTEXT://0.0.0.0:9092'
NAMED = 'port 9092 admits anonymous clients'
USERS = '--sasl-users=alice:change-me'


@pytest.fixture(scope='module', autouse=True)
def loopback():
    subprocess.run(['ip', 'link', 'set', 'lo', 'up'], check=True)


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
    with chronik.Node(d, kafka_enable=True, bind_addr='0.0.0.0') as node, pytest.raises(chronik.Error, match=NAMED):
        chronik.Admin(node).set_user('bob', 'secret')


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
