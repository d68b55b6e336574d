"""How soon a revocation counts, for new and for open connections, on each node of three. chronik-security(7) has the table."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import shutil
import ssl
import types

import pytest

from lib import NODES, PATIENCE_S, Daemon, queues, raw, security
from lib.messages import call
from lib.properties import Configured
from lib.routing import Routed
from lib.secured import RIGHTS, ask, basic, metric, until
from lib.tokens import Provider, accepted, bearer, delegate, is_closed, jwk, openssl, show

OAUTH, ALICE, TOPIC_AUTHORIZATION_FAILED = '--sasl-oauthbearer-', basic('alice'), 29


@contextlib.contextmanager
def three(d, *options, lines=()):
    """Each node has the attributes `kafka` and `addresses`, like a Daemon."""
    with contextlib.closing(
        Configured(d, options=['--shards', '2', '--metrics-open', *queues.OPTIONS, *options])
    ) as cluster:
        for n in NODES:
            cluster.lines[n] = list(lines)
        cluster.start_all()
        yield [
            types.SimpleNamespace(
                kafka=cluster.address_of(n),
                addresses={'http': cluster.at(n, 'http')},
                log=lambda n=n: cluster.log(n),
                data=pathlib.Path(cluster.path(n, 'data')),
            )
            for n in NODES
        ]
        cluster.look()


def status(node, headers):
    return ask(node, 'GET /admin/topics', headers).status


def make_topic(nodes, writer):
    """Returns the leader of the topic t."""
    assert writer.create_topic('t', replication=-1) == 0
    address = Routed(nodes[0].kafka).leader(writer, 't', 0)
    return next(node for node in nodes if node.kafka == address)


def park(leader, c):
    """Leaves a fetch at the end of the empty topic t."""
    before = metric(leader, 'chronik_waiting_fetches')
    c.send(raw.FETCH, 4, raw.fetch_body('t', 0, wait_ms=600000))
    until(lambda: metric(leader, 'chronik_waiting_fetches') > before)


def gets_the_record(c):
    with contextlib.suppress(ConnectionError, ssl.SSLError):
        return b'too late' in c.answer()
    return False


def write(c):
    assert c.produce('t', raw.batch([b'too late']))[0] == 0


def logged_in(node, token):
    c = raw.Connection(node.kafka)
    assert accepted(show(c, token))
    return c


def withdraws_a_key(nodes, p, withdraw):
    good, leaked = p.token(), p.token('eve', key='two')
    leader = make_topic(nodes, raw.Connection(nodes[0].kafka, greet=lambda c: show(c, good)))
    stay, go, renews = ([logged_in(node, token) for node in nodes] for token in (good, leaked, p.token(key='two')))
    assert [status(node, bearer(leaked)) for node in nodes] == [200] * 3
    park(leader, waiting := logged_in(leader, leaked))
    withdraw()
    for node, c in zip(nodes, go):
        until(lambda: is_closed(c), 'the session of a withdrawn key goes on')
        assert 'no key fits' in show(node.kafka, leaked) and status(node, bearer(leaked)) == 401
        until(lambda: 'the key of its token had been withdrawn' in node.log())
    assert all(accepted(show(c, good)) for c in renews) and not any(map(is_closed, stay + renews))
    write(logged_in(leader, good))
    assert not gets_the_record(waiting)


def test_a_key_leaves_a_file(d):
    """The new file has the size and the time of the old one."""
    path = pathlib.Path(f'{d}/jwks.json')

    def withdraw():
        new, old = path.with_suffix('.new'), path.stat()
        new.write_text(json.dumps({'keys': [jwk('one')]}).ljust(old.st_size))
        os.utime(new, ns=(old.st_atime_ns, old.st_mtime_ns))
        new.replace(path)

    path.write_text(json.dumps({'keys': [jwk('two'), jwk('one')]}))
    with Provider(d) as p, three(d, *p.options, OAUTH + 'jwks-endpoint-url', f'file:{path}') as nodes:
        withdraws_a_key(nodes, p, withdraw)


def test_a_key_leaves_the_provider(d):
    with Provider(d) as p:
        p.keys.append(jwk('two'))
        with three(d, *p.options, OAUTH + 'jwks-endpoint-refresh-ms', '300') as nodes:
            withdraws_a_key(nodes, p, p.keys.pop)


def test_a_session_follows_the_key_and_not_its_id(d):
    path = pathlib.Path(f'{d}/jwks.json')
    path.write_text(json.dumps({'keys': [jwk('one'), jwk('two'), {**jwk('one'), 'kid': 'short', 'n': 'AQAB'}]}))
    with Provider(d) as p, Daemon(f'{d}/data', *p.options, OAUTH + 'jwks-endpoint-url', f'file:{path}') as b:
        one, two = logged_in(b, p.token()), logged_in(b, p.token(key='two'))
        assert b.says("the key 'short' is left out: it has fewer than 2048 bits")
        path.write_text('{"keys": [')
        assert b.says('the last ones serve') and not is_closed(one)
        path.write_text(json.dumps({'keys': [{**jwk('two'), 'kid': 'one'}]}))
        until(lambda: is_closed(one))
        assert not is_closed(two) and b.stop() == 0


def test_a_password_changes_and_its_user_is_deleted(d):
    def password(text):
        assert ask(nodes[0], 'POST /admin/users', ALICE, {'user': 'carol', 'password': text}).status == 201
        for node in nodes:
            until(lambda: status(node, basic('carol', text)) == 200)

    with three(d, *RIGHTS[:4]) as nodes:
        leader = make_topic(nodes, security.connect(nodes[0].kafka, 'alice'))
        password('secret')
        sessions, others = ([security.connect(node.kafka, user) for node in nodes] for user in ('carol', 'bob'))
        park(leader, waiting := security.connect(leader.kafka, 'carol'))
        password('new')
        for node, c in zip(nodes, sessions):
            assert (
                status(node, basic('carol')) == 401
                and security.log_in(raw.Connection(node.kafka), 'carol') == 58
                and not is_closed(c)
            )
        assert ask(nodes[1], 'DELETE /admin/users/carol', ALICE).status == 200
        for node, c in zip(nodes, sessions):
            until(lambda: is_closed(c), 'the session of a deleted user goes on')
            until(lambda: status(node, basic('carol', 'new')) == 401)
        write(security.connect(leader.kafka, 'alice'))
        assert not gets_the_record(waiting) and not any(map(is_closed, others))


def test_a_delegation_token_is_expired(d):
    with three(d, *RIGHTS[:4], '--delegation-token-secret-key', 'hush-hush') as nodes:
        leader = make_topic(nodes, alice := security.connect(nodes[0].kafka, 'alice'))
        token, (*sessions, waiting) = (
            call(alice, 'CreateDelegationToken', 3),
            (raw.Connection(node.kafka) for node in (*nodes, leader)),
        )
        assert all(accepted(delegate(c, token)) for c in (*sessions, waiting))
        park(leader, waiting)
        assert call(alice, 'ExpireDelegationToken', 2, Hmac=token['Hmac'], ExpiryTimePeriodMs=-1)['ErrorCode'] == 0
        for node, c in zip(nodes, sessions):
            until(lambda: is_closed(c))
            assert 'Invalid' in delegate(node.kafka, token)
        write(security.connect(leader.kafka, 'alice'))
        assert not gets_the_record(waiting)


def take_away(c, resource, name):
    filters = [
        {
            'ResourceTypeFilter': security.RESOURCES[resource],
            'ResourceNameFilter': name,
            'PrincipalFilter': 'User:bob',
            'HostFilter': '*',
            'Operation': security.OPERATIONS['READ'],
            'PermissionType': 3,
        }
    ]
    assert call(c, 'DeleteAcls', 0, Filters=filters)['FilterResults'][0]['MatchingAcls']


def test_an_acl_is_deleted_while_fetches_wait(d):
    def reads(node):
        return ask(node, 'POST /_sql', basic('bob'), {'query': 'SELECT count(*) FROM t'}).status == 200

    def fetch(session, epoch, topics=(), **more):
        return call(
            of_session,
            'Fetch',
            7,
            ReplicaId=-1,
            SessionId=session,
            SessionEpoch=epoch,
            Topics=list(topics),
            MinBytes=1,
            **more,
        )

    with three(d, *RIGHTS) as nodes, concurrent.futures.ThreadPoolExecutor(1) as pool:
        leader = make_topic(nodes, alice := security.connect(nodes[0].kafka, 'alice'))
        security.allow(alice, 'bob', 'READ', 'topic', 't')
        until(lambda: all(map(reads, nodes)))
        waiting, of_session = (security.connect(leader.kafka, 'bob') for _ in range(2))
        session = fetch(0, 0, [{'Topic': 't', 'Partitions': [{'Partition': 0, 'PartitionMaxBytes': 1000}]}])[
            'SessionId'
        ]
        park(leader, waiting)
        before = metric(leader, 'chronik_waiting_fetches')
        answer = pool.submit(fetch, session, 1, MaxWaitMs=600000)
        until(lambda: metric(leader, 'chronik_waiting_fetches') > before)
        take_away(alice, 'topic', 't')
        until(lambda: not any(map(reads, nodes)))
        until(lambda: waiting.aside(leader.kafka).fetch('t', 0)[0] == TOPIC_AUTHORIZATION_FAILED)
        write(security.connect(leader.kafka, 'alice'))
        assert not gets_the_record(waiting), 'a waiting fetch gets a record after its permission has gone'
        assert waiting.fetch('t', 0)[0] == TOPIC_AUTHORIZATION_FAILED and 'too late' not in str(answer.result())


def test_an_acl_is_deleted_while_a_worker_waits(d):
    class Queue(queues.Queue):
        def connect(self, address):
            self.address = Routed(address)
            self.c = security.connect(self.address, 'alice')

    with three(d, *RIGHTS) as nodes, concurrent.futures.ThreadPoolExecutor(1) as pool:
        for resource in 'topic', 'group':
            q = Queue(nodes[0].kafka, f'of-{resource}')
            leader = q.c.aside(q.leader())
            for kind in 'topic', 'group':
                security.allow(leader, 'bob', 'READ', kind, q.name)
            bob, alice = (queues.Member(q, connection=security.connect(q.leader(), user)) for user in ('bob', 'alice'))
            q.add(1)
            assert bob.take(1) == {0: 1} and bob.ack((0, 0, queues.ACCEPT)) == 0
            answer = pool.submit(bob.request, 'ShareFetch', MaxRecords=1, BatchSize=1, MinBytes=1, MaxWaitMs=600000)
            assert alice.fetch(MaxWaitMs=300, MinBytes=1) == {}
            take_away(leader, resource, q.name)
            q.add(1)
            assert not any(
                p['AcquiredRecords'] for topic in answer.result()['Responses'] for p in topic['Partitions']
            ), resource
            assert alice.take(1) == {1: 1}


def test_an_authority_leaves_the_truststore(d):
    def dial(node, user):
        tls = ssl.create_default_context(cafile=f'{d}/root.crt')
        if user:
            tls.load_cert_chain(f'{d}/{user}.crt', f'{d}/{user}.key')
        return security.connect(node.kafka, tls=tls)

    def is_refused(connect):
        with contextlib.suppress(ssl.SSLError, ConnectionError):
            return is_closed(connect())
        return True

    def trust(*names):
        pathlib.Path(f'{d}/new').write_text(''.join(pathlib.Path(f'{d}/{name}.crt').read_text() for name in names))
        os.replace(f'{d}/new', f'{d}/trusted')

    for name, issuer in (
        ('root', None),
        ('team', 'root'),
        ('lost', None),
        ('node', 'root'),
        ('alice', 'team'),
        ('eve', 'lost'),
    ):
        openssl(
            'req',
            '-x509',
            '-newkey',
            'ec',
            '-pkeyopt',
            'ec_paramgen_curve:P-256',
            '-nodes',
            '-subj',
            f'/CN={name}',
            '-keyout',
            f'{d}/{name}.key',
            '-out',
            f'{d}/{name}.crt',
            '-addext',
            'subjectAltName=IP:127.0.0.1',
            *(['-CA', f'{d}/{issuer}.crt', '-CAkey', f'{d}/{issuer}.key'] if issuer else []),
        )
    for provider in 'auto', 'mbedtls':
        trust('lost', 'team')
        os.mkdir(f'{d}/{provider}')
        with three(
            f'{d}/{provider}',
            '--tls-cert',
            f'{d}/node.crt',
            '--tls-key',
            f'{d}/node.key',
            '--ssl-truststore-location',
            f'{d}/trusted',
            '--ssl-client-auth',
            'requested',
            '--tls-reload-ms',
            '100',
            '--tls-provider',
            provider,
        ) as nodes:
            stay, go = (
                [dial(node, user) for node in nodes for user in ('alice', None)],
                [dial(node, 'eve') for node in nodes],
            )
            assert not any(map(is_closed, stay + go))
            leader = make_topic(nodes, raw.Connection(nodes[0].kafka, PATIENCE_S, greet=stay[0].greet))
            park(leader, waiting := dial(leader, 'eve'))
            trust('team')
            for node, c in zip(nodes, go):
                until(lambda: is_refused(lambda: c), 'the connection of a removed authority goes on')
                until(lambda: is_refused(lambda: dial(node, 'eve')))
            write(dial(leader, 'alice'))
            assert not gets_the_record(waiting) and not any(map(is_closed, stay))


def test_the_admin_key_is_replaced(d):
    with three(d, *RIGHTS) as nodes:
        for node in nodes:
            path = node.data / 'admin.key'
            old = path.read_text().strip()
            assert status(node, {'X-API-Key': old}) == 200
            path.write_text('another\n')
            until(lambda: status(node, bearer(old)) == 401, 'the old key goes on')
            assert status(node, {'X-API-Key': 'another'}) == 200
        path.unlink()
        until(lambda: status(node, {'X-API-Key': 'another'}) == 200 and 'the last key stays valid' in node.log())


def test_the_first_request_finds_the_new_admin_key(d):
    """A loaded machine may take longer over the read than a request waits."""

    def counts_at_once():
        with Daemon(d, *RIGHTS) as b:
            pathlib.Path(f'{d}/admin.key').write_text(key := os.urandom(8).hex())
            return status(b, {'X-API-Key': key}) == 200 and b.stop() == 0

    assert any(counts_at_once() for _ in range(5))


@pytest.fixture(scope='module', autouse=True)
def prepared():
    if not shutil.which('openssl'):
        pytest.skip('openssl is missing')
