"""chronik/admin.h through its Python binding, alone and in a cluster; examples/secured.c; a connection's setting `listener`."""

import asyncio
import contextlib
import json
import os
import shutil
import socket
import struct
import subprocess

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
from lib import BUILD, PATIENCE_S, Cluster, clean_env, raw, security, until
from lib.embedded import Admin, chronik
from lib.runner import PYTEST

ACLS = {'authorizer_class_name': security.AUTHORIZER}
METADATA, TOPIC_AUTHORIZATION_FAILED = 3, 29


@contextlib.contextmanager
def fails(name, word=''):
    try:
        yield
    except chronik.Error as e:
        assert name in (None, e.name) and word in str(e), (e.name, e)
    else:
        raise AssertionError(f'no error: {name} {word}')


def test_the_routes_tests_pass_without_a_socket(d):
    """The other tests of check_http_rights are about passwords and TLS, which a host checks itself."""
    for script, *tests in (
        ['admin/check_admin.py'],
        [
            'security/check_http_rights.py',
            'test_a_user_sees_only_what_acls_allow',
            'test_every_route_needs_its_right',
            'test_erasing_needs_alter_on_the_cluster',
        ],
    ):
        r = subprocess.run(
            [*PYTEST, f'{HERE}/../{script}', '--embedded', '-k', ' or '.join(tests)],
            capture_output=True,
            text=True,
            check=False,
        )
        assert r.returncode == 0, r.stdout + r.stderr


def searches(node):
    """Hits equal the records that a consumer reads."""
    admin, values = Admin(node), [bytes(range(256)), None, b'', b'{"n":7}']
    for topic in 'a', 'b':
        node.create_topic(topic, 3)
        for p in range(3):
            node.produce(
                topic, *(chronik.Record(v, b'pin', [('h', v), ('h', b'\xff')]) for v in values), b'hay', partition=p
            )
    with node.consumer('a', 'b') as consumer:
        wanted = [r for r in consumer.records(chronik.UNTIL_END) if r.key]
    wanted.sort(key=lambda r: (-r.time_ms, r.topic, r.partition, -r.offset))
    assert admin.search('pin')[:3] == (wanted[:10], 24, True)
    assert (
        admin.search({'query': {'plain': 'pin'}, 'from': 3, 'size': 99, '_source': False}, 'a', 'b*').hits == wanted[3:]
    )
    found = admin.search({'size': 0, 'aggs': {'n': {'sum': {'field': 'n'}}}}, 'b')
    assert (found.hits, found.total, found.answer['aggregations']['n']['value']) == ([], 15, 21), found


def acls(admin):
    def status(topic):
        return admin.request('GET', f'/{topic}/_count', principal='User:bob').status

    assert status('a') == 403
    admin.add_acl('bob', 'consume', topic='*')
    admin.add_acl('User:bob', 'READ', topic='b*', deny=True)
    assert (status('a'), status('b')) == (200, 403)
    until(
        lambda: admin.request('GET', '/_count', principal='User:bob').json()['count'] == 15,
        'bob does not count his records',
    )
    until(
        lambda: admin.request('GET', '/admin/topics/a', principal='User:bob').status == 200,
        'bob cannot describe his topic',
    )
    for _ in range(2):
        admin.remove_acl('bob', 'read', topic='b*', deny=True)
        assert status('b') == 200
    admin.add_acl('bob', 'describe-configs', cluster=True)
    assert admin.request('GET', '/admin/options', principal='User:bob').status == 200


def users(admin):
    for name in 'a/b?c d+%41"', 'ë' * 127, '/' * 255:
        admin.set_user(name, 'x')
        assert admin.request('GET', '/admin/users').json() == {'users': [name]}
        admin.delete_user(name)


def test_one_node_without_ports(d):
    with chronik.Node(f'{d}/data', shards=3, audit_log=f'{d}/audit', **ACLS) as node:
        admin = Admin(node)
        searches(node), acls(admin), users(admin)
        assert (node.address(), node.address('http'), admin.nodes()) == (None, None, {1: 'up'})
        assert admin.request('GET', '/a/_doc/0-0/value') == (200, bytes(range(256))) and admin.request(
            'HEAD', '/ready'
        ) == (200, b'')
        with fails('EUNSUPPORTED', 'single node'):
            admin.add_node(2)
    with open(f'{d}/audit') as f:
        changes = {
            (e['principal'], e['action'], e['name'], e.get('detail'))
            for e in map(json.loads, f)
            if e['event'] == 'changed'
        }
    assert {
        ('Host:program', 'DeleteAcls', 'b', 'DENY READ to User:bob from *, prefixed'),
        ('Host:program', 'POST', '/admin/users', None),
        ('Host:program', 'CreateTopics', 'a', None),
    } <= changes, changes
    with chronik.Node(f'{d}/data') as node, fails('EUNSUPPORTED', 'authorizer.class.name'):
        Admin(node).add_acl('bob', 'all', topic='a', deny=True)


def test_more_calls_than_the_port_has_connections(d):
    async def ask(admin):
        return await asyncio.gather(
            *(admin.search_async('pin') for _ in range(200)), admin.request_async('GET', '/ready')
        )

    with chronik.Node(f'{d}/data') as node:
        node.produce('t', b'pin')
        *found, ready = asyncio.run(ask(Admin(node)))
        assert [f.hits[0].value for f in found] == [b'pin'] * 200 and ready.status == 200


def test_large_values(d):
    """A page ends where its JSON does, and a search that runs out of time names its partition."""
    value = b'pin ' * 200_000
    with chronik.Node(f'{d}/data') as node:
        admin = Admin(node)
        node.create_topic('t', 1)
        for _ in range(30):
            node.produce('t', value)
        found = admin.search({'size': 30, 'timeout': '1m'})
        assert found.answer['_chronik']['page_cut'] and [r.value for r in found.hits] == [value] * len(
            found.answer['hits']['hits']
        )
        hurried = {'size': 30, 'timeout': '1ms', 'query': {'plain': 'pin'}}
        until(lambda: admin.search(hurried, partial=True).missing == [('t', 0)], 'no partition is missing')


def test_example(d):
    """After a kill, too."""
    for run in 1, 2:
        with subprocess.Popen(
            [f'{BUILD}/examples/secured', f'{d}/data'],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env=clean_env(PASSWORD=security.PASSWORD),
        ) as p:
            said = ''.join(p.stdout.readline() for _ in range(2 * run + 3))
            assert (
                said.count('finds in salaries') == run and '200 for /orders' in said and '403 for /salaries' in said
            ), said
            with contextlib.closing(security.connect(said.split()[-1], 'clerk')) as c:
                assert c.end_offset('orders') == (0, run) and c.end_offset('salaries')[0] == TOPIC_AUTHORIZATION_FAILED
            p.kill()


@contextlib.contextmanager
def in_a_cluster(d, founders, more=(), **settings):
    """Node 1 runs in this process, and never leads. With four founders it has no replicas."""
    settings.update(debug_follower=1)
    options = [f'--{name.replace("_", "-")}={value}' for name, value in settings.items()]
    with contextlib.closing(Cluster(d, relayed=False, options=options, founders=founders, more=more)) as cluster:
        for n in founders[1:]:
            cluster.start(n)
        with chronik.Node(
            cluster.path(1, 'data'), node_id=1, cluster_peers=cluster.peers(1), bind_addr='127.0.0.1', **settings
        ) as node:
            until(lambda: all(map(cluster.ready, founders[1:])), 'the other nodes do not get ready')
            yield cluster, node


def test_a_node_without_replicas(d):
    async def flood(admin):
        """Each request waits 2 s for a leader."""
        with fails('EAGAIN', 'too many'):
            await asyncio.gather(*(admin.request_async('GET', '/admin/topics/a') for _ in range(3000)))

    with in_a_cluster(d, (1, 2, 3, 4), shutdown_timeout_ms=100, **ACLS) as (cluster, node):
        admin = Admin(node)
        searches(node), acls(admin), users(admin)
        cluster.kill(2, 3, 4)
        until(lambda: admin.nodes() == {1: 'up', 2: 'down', 3: 'down', 4: 'down'}, 'the nodes are not down')
        found = admin.search({'timeout': '200ms'}, 'a', partial=True)
        assert (found.hits, found.exact, found.missing) == ([], False, [('a', 0), ('a', 1), ('a', 2)]), found
        with fails(None, 'a/0 is missing'):
            admin.search({'timeout': '200ms'}, 'a')
        asyncio.run(flood(admin))


def test_nodes_change(d):
    def change(call, state):
        until(lambda: call(4) is None, f'{call.__name__} is refused', transient=(chronik.Error,))
        until(lambda: admin.nodes().get(4) == state and (not state or cluster.ready(4)), f'node 4 is not {state}')

    with in_a_cluster(d, (1, 2, 3), more=(4,)) as (cluster, node):
        admin = Admin(node)
        for call in admin.add_node, admin.replace_node:
            cluster.start(4)
            until(lambda: admin.nodes().get(4) == 'waiting', 'node 4 does not wait')
            change(call, 'up')
            cluster.kill(4)
            shutil.rmtree(cluster.path(4, 'data'))
        with fails(None, 'not being removed'):
            admin.cancel_removal(3)
        with fails(None, 'is up'):
            admin.replace_node(3, accept_loss=True)
        change(admin.remove_node, None)
        with fails(None, 'needs 3 nodes'):
            admin.remove_node(3)
        until(
            lambda: admin.remove_node(3, force=True) is None, 'a forced removal is refused', transient=(chronik.Error,)
        )


def test_recovery_without_a_majority(d):
    with in_a_cluster(d, (1, 2, 3)) as (cluster, node):
        node.produce('t', b'pin')
        assert Admin(node).search('pin').total == 1  # this node's replica has it
        node.close()
        cluster.kill(2, 3)
        with chronik.Node(
            cluster.path(1, 'data'), wait_ready=False, node_id=1, cluster_peers=cluster.peers(1), bind_addr='127.0.0.1'
        ) as alone:
            admin, path = Admin(alone), '/admin/recover?lost=2,3&yes=true'
            assert until(lambda: admin.request('GET', '/ready'), 'no answer', transient=(chronik.Error,)).status == 503
            assert admin.request('POST', path, principal='User:bob').status == 401
            until(lambda: admin.request('POST', path).status == 200, 'the recovery is refused')
            until(lambda: admin.search('pin').total == 1, 'the record is not found', transient=(chronik.Error,))


def test_the_call_for_a_recovery(d):
    with in_a_cluster(d, (1, 2, 3)) as (cluster, node):
        node.produce('t', b'pin')
        assert Admin(node).search('pin').total == 1
        node.close()
        cluster.kill(2, 3)
        with chronik.Node(
            cluster.path(1, 'data'), wait_ready=False, node_id=1, cluster_peers=cluster.peers(1), bind_addr='127.0.0.1'
        ) as alone:
            recover = Admin(alone).recover
            plan = until(lambda: recover([2, 3]), 'there is no plan', transient=(chronik.Error,))
            assert not plan['changed'] and [p['end_offset'] for p in plan['partitions'] if p.get('topic') == 't'] == [
                1
            ], plan
            assert Admin(alone).request('GET', '/ready').status == 503
            with fails('EINVAL', ''):
                recover([1, 2], carry_out=True)
            with fails('EINVAL', ''):
                recover([], accept_loss=True)
            assert until(
                lambda: recover([2, 3], carry_out=True), 'the recovery is refused', transient=(chronik.Error,)
            )['changed']
            until(lambda: Admin(alone).search('pin').total == 1, 'the record is not found', transient=(chronik.Error,))


def served(node, **settings):
    """A client at a socket that the host has given to the node."""

    def greet(c):
        c.socket.close()
        c.socket, theirs = socket.socketpair()
        c.socket.settimeout(PATIENCE_S)
        chronik._lib.declare(['node_serve(pipp)i'])
        node._node.checked(chronik.lib.chronik_node_serve, theirs.detach(), chronik._lib.pairs(settings))

    return contextlib.closing(raw.Connection(node.address(), PATIENCE_S, greet=greet))


def is_told(c, *addresses):
    brokers = c.request(METADATA, 1, struct.pack('>i', 0))
    return all(
        raw.string(host) + struct.pack('>i', int(port)) in brokers for host, port in (a.split(':') for a in addresses)
    )


def test_a_connection_uses_a_listeners_logins(d):
    if not shutil.which('openssl'):
        pytest.skip('openssl is missing')
    _, cert, _, key = security.certificate(d)[0]
    listeners = ','.join(f'{name}://127.0.0.1:0' for name in ('PLAINTEXT', 'SASL_SSL', 'SSL'))
    with chronik.Node(f'{d}/data', kafka_enable=True, listeners=listeners, tls_cert=cert, tls_key=key, **ACLS) as node:
        admin = Admin(node)
        admin.set_user('bob', security.PASSWORD)
        admin.add_acl('bob', 'produce', topic='t')
        node.create_topic('t', 1)
        with served(node, listener='sasl_ssl') as c:
            assert (
                security.log_in(c, 'bob') == 0
                and c.produce('t', raw.batch([b'x']))[0] == 0
                and is_told(c, node.address('SASL_SSL'))
            )
        with served(node, listener='SASL_SSL') as c:
            assert security.log_in(c, 'carol') != 0
        with served(node, listener='SASL_SSL') as c, contextlib.suppress(OSError):
            raise AssertionError(f'an answer without a login: {is_told(c)}')
        with served(node, listener='SSL', principal='User:bob', advertised_addr='localhost:7') as c:
            assert c.end_offset('t') == (0, 1) and is_told(c, 'localhost:7')
        with fails('EINVAL', 'no listener OTHER'):
            served(node, listener='OTHER')
        with fails('EINVAL', 'needs a principal'):
            served(node, listener='SSL')
        with fails('EINVAL', 'give no principal'):
            served(node, listener='SASL_SSL', principal='User:bob')


def test_a_connection_gets_a_listeners_cluster_addresses(d):
    def told():
        with served(node, listener='OUTER') as c:
            return is_told(c, *addresses)

    with in_a_cluster(
        d,
        (1, 2, 3),
        kafka_enable='true',
        listeners='MAIN://127.0.0.1:0,OUTER://127.0.0.1:0',
        listener_security_protocol_map='MAIN:PLAINTEXT,OUTER:PLAINTEXT',
    ) as (cluster, node):
        addresses = [node.address('OUTER')]
        for n in 2, 3:
            with open(cluster.path(n, 'ready')) as f:
                addresses.append(f.read().split('OUTER=')[1].split()[0])
        until(told, 'the client is not told the addresses of its listener')
        with served(node) as c:
            assert not is_told(c, addresses[1])
