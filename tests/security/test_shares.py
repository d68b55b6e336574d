"""Bob fills each pool. The super user alice is served beside him, and with multi.tenant so is carol."""

import contextlib
import json
import socket
import struct
import typing

import pytest

from lib import PATIENCE_S, Daemon, raw, until
from lib.ctl import ctl
from lib.messages import call
from lib.secured import ask, basic, connect, metric
from lib.security import AUTHORIZER
from lib.waiting import check_code

KEY = {'X-API-Key': 'secret-key'}
USERS = ['--sasl-users', 'alice:secret,bob:secret,carol:secret']
RIGHTS = ['--super-users', 'User:alice', '--authorizer-class-name', AUTHORIZER]
OPTIONS = [*USERS, *RIGHTS, '--admin-api-key', 'secret-key', '--sql-port', '0']
LONG_ID = (32 << 10) - 1024  # such an id counts as 32 KiB
POLICY_VIOLATION, GROUP_FULL = 44, 81


class Node:
    """Each user has all permissions on the names that begin with its own, and a topic USER.t."""

    def __init__(self, broker, stack):
        self.broker, self.stack, self.connections = broker, stack, {}
        acls = [
            {'principal': f'User:{user}', 'operation': 'ALL', 'resource': kind, 'name': user, 'prefixed': True}
            for user in ('bob', 'carol')
            for kind in ('topic', 'group', 'transactional id')
        ]
        assert self.ask('key', 'PATCH /admin/acls', {'add': acls}) is None
        for user in 'alice', 'bob', 'carol':
            assert self.ask(user, 'POST /admin/topics', {'topic': f'{user}.t', 'partitions': 1}) is None

    def ask(self, user, request, body=None, kind='application/json'):
        """Returns None, or the refusal."""
        a = ask(self.broker, request, {**(KEY if user == 'key' else basic(user)), 'Content-Type': kind}, body)
        return None if a.status < 300 else f'{a.status} {a.body}'

    def kafka(self, user):
        if user not in self.connections:
            self.connections[user] = self.stack.enter_context(contextlib.closing(connect(self.broker, user)))
        return self.connections[user]

    def dial(self, port):
        s = socket.create_connection(tuple(self.broker.addresses[port].rsplit(':', 1)), PATIENCE_S)
        return self.stack.enter_context(s)

    def hold(self, user, request, rest):
        """Begins a request, and leaves it under way. Returns None, or the refusal."""
        s = self.dial('http')
        s.sendall(f'{request} HTTP/1.1\r\nHost: here\r\nX-API-Key: {user}:secret\r\n{rest}'.encode())
        response = s.recv(4096).decode()
        return None if int(response[9:12]) < 300 else response[9:13] + response.split('\r\n\r\n')[1]


@contextlib.contextmanager
def node_with(d, *options, shards='1'):
    with Daemon(d, *OPTIONS, '--shards', shards, *options) as broker:
        with contextlib.ExitStack() as stack:
            yield Node(broker, stack)
        assert broker.stop() == 0


# Each of these takes the user's item number n of a pool, and keeps it. It returns None, or the refusal.


def stream(node, user, n):
    return node.hold(user, f'GET /_topics/{user}.t/records', 'Accept: text/event-stream\r\n\r\n')


def body(node, user, n):
    return node.hold(user, f'POST /_topics/{user}.t/records', 'Expect: 100-continue\r\nContent-Length: 65536\r\n\r\n1')


def search(node, user, n):
    return node.hold(user, f'POST /{user}.t/_search', 'Expect: 100-continue\r\nContent-Length: 2\r\n\r\n')


def kafka_connection(node, user, n):
    try:
        node.stack.enter_context(contextlib.closing(connect(node.broker, user))).request(raw.API_VERSIONS, 0, b'')
    except ConnectionError:
        return 'closed'


def postgres(s, kind, text):
    """Sends a message. Returns None once the server is ready or asks for a password, or else its error."""
    s.sendall(kind + struct.pack('>i', len(text) + 4) + text)
    with s.makefile('rb') as file:
        while head := file.read(5):
            message = file.read(int.from_bytes(head[1:], 'big') - 4)
            if head[:1] == b'E':
                return message.decode()
            if head[:1] == b'Z' or head[:1] + message == b'R\0\0\0\3':
                return None
    return 'closed'


def sql_session(node, user, n):
    s = node.session = node.dial('sql')
    startup = f'\0\3\0\0user\0{user}\0options\0-c login=password\0\0'.encode()
    return postgres(s, b'', startup) or postgres(s, b'p', b'secret\0')


def fetch_session(node, user, n):
    topics = [{'Topic': f'{user}.t', 'Partitions': [{'Partition': 0}]}]
    a = call(node.kafka(user), 'Fetch', 7, ReplicaId=-1, SessionEpoch=0, Topics=topics)
    return None if a['SessionId'] else 'no session'


def share_session(node, user, n):
    a = call(node.kafka(user), 'ShareFetch', 1, GroupId=f'{user}.g', MemberId=f'm{n}', MaxRecords=1, BatchSize=1)
    return f'code {a["ErrorCode"]}' if a['ErrorCode'] else None


def queue_member(node, user, n):
    return node.ask(user, f'POST /_queues/{user}.g{n}/take?topic={user}.t')


def at_coordinator(node, user, key_type, request):
    def code():
        check_code(call(node.kafka(user), 'FindCoordinator', 1, Key=user, KeyType=key_type)['ErrorCode'], user)
        error = request()
        if error not in (GROUP_FULL, POLICY_VIOLATION):
            check_code(error, user)
        return f'code {error}'

    said = until(code)
    return None if said == 'code 0' else said


def long_id(user, n):
    return f'{user}.{n}'.ljust(LONG_ID, 'x')


def group(node, user, n):
    def commit():
        topics = [{'Name': f'{user}.t', 'Partitions': [{'PartitionIndex': 0}]}]
        a = call(node.kafka(user), 'OffsetCommit', 5, GroupId=long_id(user, n), Topics=topics)
        return a['Topics'][0]['Partitions'][0]['ErrorCode']

    return at_coordinator(node, user, 0, commit)


def transactional_id(node, user, n):
    request = {'TransactionalId': long_id(user, n), 'TransactionTimeoutMs': 1000}
    return at_coordinator(node, user, 1, lambda: call(node.kafka(user), 'InitProducerId', 1, **request)['ErrorCode'])


def group_options(node, user, n):
    configs = [{'Name': 'share.auto.offset.reset', 'Value': 'earliest'}]
    resources = [{'ResourceType': 32, 'ResourceName': long_id(user, n), 'Configs': configs}]
    a = call(node.kafka(user), 'IncrementalAlterConfigs', 1, Resources=resources)['Responses'][0]
    return a['ErrorMessage'].decode() if a['ErrorCode'] else None


def view(node, user, n):
    select = f'SELECT window_start, count(*) AS n FROM tumble("{user}.t", _timestamp, \'1m\') GROUP BY window_start'
    return node.ask(user, 'POST /_sql', {'query': f'CREATE MATERIALIZED VIEW {user}_{n} AS {select}'})


def schema(node, user, n):
    """After a refusal it tries the REST Proxy, which registers schemas too."""
    text = json.dumps({'type': 'record', 'name': f'R{n}', 'doc': 'x' * 1000000, 'fields': []})
    produce = {'value_schema': text, 'records': [{'value': {}}]}
    refusal = node.ask(user, f'POST /registry/subjects/{user}.s{n}/versions', {'schema': text})
    return refusal and node.ask(user, f'POST /_rest/topics/{user}.t', produce, 'application/vnd.kafka.avro.v2+json')


class Pool(typing.NamedTuple):
    take: typing.Callable
    options: str
    count: int  # that bob gets
    words: list  # of the refusal
    is_returned: bool = False  # when the sockets close

    def fill(self, node):
        for n in range(self.count):
            assert self.take(node, 'bob', n) is None, n
        refusal = self.take(node, 'bob', self.count)
        assert refusal and all(word in refusal for word in self.words), refusal


def name_of(pool):
    return pool.take.__name__


SHARES = [
    Pool(stream, '--http-max-connections 20', 10, ['429', 'share of http.max.connections'], True),
    Pool(body, '--http-memory-bytes 1MiB', 8, ['429', 'share of http.memory.bytes'], True),
    Pool(search, '', 512, ['429', 'share of the requests under way'], True),
    Pool(kafka_connection, '--max-connections 12', 6, ['closed'], True),
    Pool(kafka_connection, '--max-connections 12 --max-connections-per-principal 9', 9, ['closed']),
    Pool(sql_session, '--sql-max-connections 8', 4, ['53300', 'share of sql.max.connections'], True),
    Pool(sql_session, '--max-connections 8', 4, ['53300', 'share of max.connections']),
    Pool(fetch_session, '--max-incremental-fetch-session-cache-slots 10', 5, ['no session']),
    Pool(share_session, '--group-share-max-share-sessions 20 --group-share-max-size 10', 10, ['code 133'], True),
    Pool(
        queue_member,
        '--group-share-max-record-lock-duration-ms 10m --group-share-record-lock-duration-ms 10m',
        512,
        ['429', 'share of the queue members'],
    ),
    Pool(group, '', 512, [f'code {GROUP_FULL}']),
    Pool(transactional_id, '', 512, [f'code {POLICY_VIOLATION}']),
    Pool(group_options, '', 132, ["share of the groups' options"]),
    Pool(view, '', 50, ['share of the views']),
    Pool(schema, '', 33, ['share of the registry']),
]

RESERVES = [
    Pool(stream, '--http-max-connections 10', 10, ['503', 'http.max.connections']),
    Pool(kafka_connection, '--max-connections 6', 6, ['closed']),
    Pool(sql_session, '--sql-max-connections 4', 4, ['53300', 'sql.max.connections']),
    Pool(sql_session, '--max-connections 4', 4, ['53300', 'max.connections']),
]


@pytest.mark.parametrize('pool', SHARES, ids=name_of)
def test_a_tenant_leaves_room_for_others(d, pool):
    with node_with(d, '--multi-tenant', *pool.options.split()) as node:
        pool.fill(node)
        assert [pool.take(node, user, 0) for user in ('carol', 'alice')] == [None, None]
        if not pool.is_returned:
            return

        node.stack.close()
        node.connections.clear()
        for n in range(pool.count):
            until(lambda n=n: pool.take(node, 'bob', n) is None, 'the share is not returned')


def test_slow_readers_leave_room_for_small_writes(d):
    with node_with(d, '--multi-tenant', '--http-memory-bytes', '4MiB') as node:
        for _ in range(20):
            assert node.ask('key', 'POST /_topics/bob.t/records', 'x' * 500_000, 'text/plain') is None

        for _ in range(3):
            assert 'share of http.memory.bytes' in until(lambda: stream(node, 'bob', 0))
            assert node.ask('bob', 'POST /_topics/bob.t/records', 'x' * 10_000, 'text/plain') is None


@pytest.mark.parametrize('pool', RESERVES, ids=name_of)
def test_an_administrator_gets_into_a_full_pool(d, pool):
    with node_with(d, *pool.options.split()) as node:
        for user in 'dave', 'erin':
            assert node.ask('key', 'POST /admin/users', {'user': user, 'password': 'secret'}) is None
        pool.fill(node)
        assert pool.take(node, 'carol', 0) and pool.take(node, 'alice', 0) is None

        login = 'security.protocol=SASL_PLAINTEXT sasl.mechanism=PLAIN sasl.username=alice sasl.password=secret'
        ctl(node.broker.kafka, 'user', 'delete', 'dave', '--yes', *[word for p in login.split() for word in ('-X', p)])
        assert node.ask('key', 'DELETE /admin/users/erin') is None
        assert node.ask('dave', 'GET /_topics/bob.t/records')[:3] in ('401', '503')


def test_silent_clients_give_up_the_spares(d):
    with node_with(d, '--max-connections', '1', shards='2') as node:
        assert kafka_connection(node, 'bob', 0) is None
        for _ in range(20):
            node.dial('kafka')
        until(lambda: kafka_connection(node, 'alice', 0) is None)
        assert kafka_connection(node, 'bob', 1) == 'closed'


def test_refused_uploads_give_way(d):
    def is_served():
        for s in uploads:
            with contextlib.suppress(OSError):
                s.send(b'x')
        return node.ask('carol', 'GET /admin/topics') is None

    with node_with(d, '--multi-tenant', 'true', '--http-max-connections', '8') as node:
        uploads = [node.dial('http') for _ in range(8)]
        for s in uploads:
            s.sendall(
                b'POST /_topics/bob.t/records HTTP/1.1\r\nHost: here\r\nX-API-Key: bob:secret\r\nContent-Length: 50000\r\n\r\n'
            )
        until(is_served)
        assert metric(node.broker, 'chronik_http_displaced_connections_total', KEY) > 0


def test_a_tenant_pushes_out_its_own_deleted_topics(d):
    def deleted():
        return [t['topic'] for t in ask(node.broker, 'GET /admin/deleted-topics?partial', KEY).body['topics']]

    with node_with(d, '--multi-tenant', 'true', '--undo-ms', '86400000') as node:
        for user, partitions in ('alice', 1), ('carol', 1), *[('bob', 130)] * 4:
            assert node.ask(user, 'POST /admin/topics', {'topic': user, 'partitions': partitions}) is None
            assert node.ask(user, f'POST /_topics/{user}/records', {}) is None
            assert node.ask(user, f'DELETE /admin/topics/{user}') is None

        until(lambda: deleted().count('bob') < 4)
        assert sorted(deleted()) == ['alice', 'bob', 'bob', 'bob', 'carol']


def test_the_owners_of_views_take_turns(d):
    def has_rows(name):
        return bool(ask(node.broker, f'GET /_topics/{name}/records', KEY).body['records'])

    slow = 'SELECT a.n FROM "bob.t" a, "bob.t" b, "bob.t" c WHERE a.n + b.n + c.n = 0'
    queries = [('bob', f'bob{n}', slow) for n in range(12)] + [('carol', 'carol0', 'SELECT * FROM "carol.t"')]
    with node_with(d, '--multi-tenant', 'true') as node:
        for user, name, query in queries:
            assert node.ask(user, 'POST /_sql', {'query': f'CREATE MATERIALIZED VIEW {name} AS {query}'}) is None

        assert node.kafka('bob').produce('bob.t', raw.batch([b'{"n":%d}' % n for n in range(150)]))[0] == 0
        until(lambda: any(has_rows(name) for _, name, _ in queries))
        assert node.ask('carol', 'POST /_topics/carol.t/records', {'n': 1}) is None
        until(lambda: has_rows('carol0'))
        assert not all(has_rows(name) for _, name, _ in queries)


def test_a_super_user_passes_the_queue_of_logins(d):
    with Daemon(d, *OPTIONS, '--connection-failed-authentication-delay-ms', '10000') as b, contextlib.ExitStack() as s:
        node = Node(b, s)
        for n in range(40):
            node.dial('http').sendall(b'GET /metrics HTTP/1.1\r\nX-API-Key: bob:%d\r\n\r\n' % n)
        assert [node.ask(user, 'GET /metrics') for user in ('key', 'alice')] == [None, None]
        b.kill()


def test_cursors_leave_scratch_space_and_a_thread(d):
    """Unread rows get half of sql.scratch.bytes, in steps of 1 MiB. A cursor without a file waits on its thread."""

    def open_cursor(user, running, scratch_mib):
        rows = b"SELECT repeat('x', 1000) FROM generate_series(1, 900)"
        assert sql_session(node, user, 0) is None
        assert postgres(node.session, b'Q', b'BEGIN; DECLARE c CURSOR FOR %s; FETCH 1 FROM c\0' % rows) is None
        names = 'chronik_sql_running', 'chronik_sql_scratch_bytes'
        until(lambda: [metric(node.broker, name, KEY) for name in names] == [running, scratch_mib << 20])

    with node_with(d, '--multi-tenant', '--sql-scratch-bytes', '16MiB') as node:
        for n in range(3):
            open_cursor('bob', 0, n + 1)
        open_cursor('bob', 1, 4)
        open_cursor('carol', 1, 5)


@pytest.mark.parametrize(
    'options, words',
    [
        (USERS, 'needs an authorizer'),
        ([*USERS, *RIGHTS, '--allow-everyone-if-no-acl-found'], 'allow.everyone.if.no.acl.found'),
        (RIGHTS, 'admits anonymous clients'),
    ],
)
def test_options_that_defeat_it_stop_the_start(d, options, words):
    with pytest.raises(RuntimeError, match=f'multi.tenant .*{words}'):
        Daemon(d, '--multi-tenant', *options).kill()
