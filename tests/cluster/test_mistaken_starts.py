"""A node that is started with a forgotten option, or on the wrong volume, opens no more than it was told to."""

import contextlib
import os
import signal
import subprocess
from pathlib import Path

import pytest
from machines import Machines, machines
from pods import ISOLATED

from lib import BUILD, NODES, PATIENCE_S, clean_env, until
from lib.security import AUTHORIZER, certificate

pytestmark = ISOLATED
USERS, OPEN = '--sasl-users=alice:change-me', '--kafka-protocol=PLAINTEXT'
NO_LOGIN = "has run with a login, but this node's port 9092 would serve other machines without it"
LOCAL = ['--cluster-peers=']
ALONE = [*LOCAL, '--bind-addr=0.0.0.0']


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
    assert text in c.log(node).rsplit('cannot start', 1)[-1], c.log(node)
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


def run_alone(c, *options):
    start(c, [1], *options)
    until(lambda: c.ready(1))
    stop(c, 1)


def test_a_single_node_keeps_its_login_and_tls(c, d):
    tls, _ = certificate(d)
    run_alone(c, *ALONE, USERS, *tls)
    run_alone(c, *LOCAL)

    start(c, [1], *ALONE, *tls)
    check_refused(c, 1, NO_LOGIN)
    start(c, [1], *ALONE, USERS)
    check_refused(c, 1, 'has run with TLS')

    run_alone(c, *ALONE, OPEN)
    run_alone(c, *ALONE)


def test_a_single_node_keeps_its_client_certificates(c, d):
    tls, _ = certificate(d)
    run_alone(c, *ALONE, *tls, f'--ssl-truststore-location={d}/cert.pem', '--ssl-client-auth=required')

    for options in [], tls, [*tls, '--kafka-protocol=SSL']:
        start(c, [1], *ALONE, *options)
        check_refused(c, 1, 'has required client certificates')

    run_alone(c, *ALONE, *tls, '--ssl-client-auth=none')
    run_alone(c, *ALONE, *tls)


def test_stored_users_need_a_login(c):
    start(c, [1], *LOCAL)
    until(lambda: c.ready(1))
    add = [*c.enter(1), f'{BUILD}/bin/chronik-ctl', 'user', 'add', 'bob']
    subprocess.run(add, input=b'secret\n', env=clean_env(), check=True)
    stop(c, 1)

    start(c, [1], *ALONE)
    check_refused(c, 1, 'stored users need a login')
    run_alone(c, *ALONE, OPEN)


def test_a_single_node_keeps_its_authorizer(c):
    run_alone(c, *ALONE, USERS, f'--authorizer-class-name={AUTHORIZER}')

    start(c, [1], *ALONE, USERS)
    check_refused(c, 1, 'has run with an authorizer')

    run_alone(c, *ALONE, USERS, '--authorizer-class-name=')
    run_alone(c, *ALONE, USERS)

    run_alone(c, *ALONE, USERS, f'--authorizer-class-name={AUTHORIZER}')
    run_alone(c, *ALONE, OPEN)


@pytest.mark.parametrize('option', ['--ssl-client-auth=required', '--tls-key=key.pem'])
def test_an_option_of_tls_without_a_certificate(c, option):
    start(c, [1], *ALONE, '--ssl-truststore-location=ca.pem', option)
    check_refused(c, 1, 'needs TLS, but the node has no certificate')


@pytest.mark.parametrize(
    ('listener', 'hosts'),
    [('PLAINTEXT://192.0.2.1:9092', {'192.0.2.1'}), ('SASL_PLAINTEXT://127.0.0.1:9092', set())],
    ids=['one address', 'loopback'],
)
def test_no_port_has_more_addresses_than_the_listeners(c, listener, hosts):
    ports = (
        '--sql-port=5432',
        '--schema-registry-port=8081',
        '--metrics-port=9100',
        '--advertised-http=https://proxy.example',
    )
    start(c, [1], *LOCAL, f'--listeners={listener}', *ports, *[USERS] * listener.startswith('SASL'))
    until(lambda: c.ready(1))

    sockets = subprocess.run([*c.enter(1), 'ss', '-Hltn'], capture_output=True, text=True, check=True).stdout
    bound = [line.split()[3].rsplit(':', 1) for line in sockets.splitlines()]
    for port in '6092', '5432', '8081', '9100':
        assert {host for host, at in bound if at == port} - {'[::1]'} == {*hosts, '127.0.0.1'}, sockets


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
