"""The list of connections: `chronik-ctl connections` and GET /admin/connections. unit/test_connections.c has the rates' arithmetic."""

import contextlib
import http.client
import json
import os
import socket
import struct
import types

import pytest

from lib import NODES, PATIENCE_S, Cluster, Daemon, messages, raw, security, until
from lib.ctl import ctl, listed, typed
from lib.embedded import Admin, chronik
from lib.members import KEY, http_port
from lib.secured import RIGHTS, ask, basic
from lib.typed import client

ADMIN = {'X-API-Key': KEY[1]}
HOSTILE = '\x1b[2J\0\n\u202e"<b>\\'


def rows(broker, query='', headers=ADMIN, **how):
    answer = ask(broker, f'GET /admin/connections?{query}', headers, **how)
    assert answer.status == 200 and 'missing' not in answer.body, answer.body
    return answer.body['connections']


def ids(broker, query):
    return [row['client_id'] for row in rows(broker, query)]


def address(sock):
    return '{}:{}'.format(*sock.getsockname())


def row_of(broker, sock, **how):
    (row,) = (row for row in rows(broker, **how) if row['address'] == address(sock))
    return row


def facts(row):
    return tuple(row[name] for name in ('protocol', 'listener', 'user', 'tls', 'client_id', 'software', 'version'))


def greeted(where, client_id, software='app', **how):
    c = raw.Connection(where, client_id=client_id, **how)
    answer = messages.call(c, 'ApiVersions', 3, ClientSoftwareName=software, ClientSoftwareVersion='1.2')
    assert answer['ErrorCode'] == 0
    return c


def web_client(where, path, headers, tls=None):
    c = http.client.HTTPSConnection(where, context=tls) if tls else http.client.HTTPConnection(where)
    c.request('GET', path, headers=headers)
    c.getresponse().read()
    return c


def plain(where):
    host, port = where.split(':')
    return socket.create_connection((host, int(port)), PATIENCE_S)


def sql_client(where, application, password):
    """It has logged in with the admin key, and run a statement."""
    s = plain(where)

    def exchange(message, end):
        s.sendall(message)
        received = b''
        while not received.endswith(end):
            more = s.recv(4096)
            assert more, received
            received += more

    def framed(body):
        return struct.pack('>i', len(body) + 4) + body

    exchange(framed(b'\0\3\0\0user\0key\0application_name\0' + application + b'\0\0'), b'R\0\0\0\x08\0\0\0\3')
    exchange(b'p' + framed(password.encode() + b'\0'), b'Z\0\0\0\5I')
    exchange(b'Q' + framed(b'SELECT 1\0'), b'Z\0\0\0\5I')
    return s


def node(cluster, number):
    return types.SimpleNamespace(addresses={'http': f'127.0.0.1:{http_port(cluster, number)}'})


def test_every_port_is_listed(d):
    ports = ['--metrics-port=0', '--schema-registry-port=0', '--rest-proxy-port=0', '--sql-port=0']
    with Daemon(d, *KEY, *ports, '--sasl-users=alice:secret', '--shards=3') as b:
        kafka = security.connect(b.kafka, 'alice')
        kafka.client_id = 'billing'
        messages.call(kafka, 'ApiVersions', 3, ClientSoftwareName='librdkafka', ClientSoftwareVersion='2.6.0')
        stranger = greeted(b.kafka, 'early')
        sql, silent = sql_client(b.addresses['sql'], b'report', KEY[1]), plain(b.addresses['sql'])

        assert facts(row_of(b, kafka.socket)) == (
            'kafka',
            'SASL_PLAINTEXT',
            'User:alice',
            False,
            'billing',
            'librdkafka',
            '2.6.0',
        )
        assert facts(row_of(b, stranger.socket)) == ('kafka', 'SASL_PLAINTEXT', None, False, 'early', 'app', '1.2')
        assert facts(row := row_of(b, sql)) == ('postgresql', 'sql', 'Key:admin', False, 'report', None, None)
        assert row['requests_per_s'] > 0 and row['received_bytes_per_s'] > 0 and row['sent_bytes_per_s'] > 0
        assert facts(until(lambda: rows(b, f'text={address(silent)}'))[0])[:3] == ('postgresql', 'sql', None)

        agent = {'User-Agent': 'curl/8.5.0 (Linux)'}
        for listener, path, headers, user in (
            ('http', '/admin/topics', ADMIN, 'Key:admin'),
            ('http', '/_topics/none/records', basic('alice'), 'User:alice'),
            ('http', '/admin/topics', basic('alice', 'wrong'), None),
            ('http', '/health', {}, None),
            ('metrics', '/metrics', basic('alice'), 'User:alice'),
            ('registry', '/subjects', basic('alice'), 'User:alice'),
            ('rest-proxy', '/topics', basic('alice'), 'User:alice'),
        ):
            with contextlib.closing(web_client(b.addresses[listener], path, headers | agent)) as c:
                assert facts(row := row_of(b, c.sock)) == ('http', listener, user, False, None, 'curl', '8.5.0'), path
                assert row['requests_per_s'] > 0 and row['received_bytes_per_s'] > 0 and row['sent_bytes_per_s'] > 0

        assert client(b, ADMIN)('GET connections')['count'] >= 5  # its members have the types of /openapi.json

        kafka.close()
        until(lambda: not rows(b, 'client-id=billing'))


def test_tls_and_the_right_to_describe_the_cluster(d):
    options, tls = security.certificate(d)
    with Daemon(f'{d}/data', *options, *RIGHTS) as b:
        alice = security.connect(b.kafka, 'alice', tls)
        web = web_client(b.addresses['http'], '/admin/topics', basic('alice'), tls)
        assert facts(row_of(b, alice.socket, headers=basic('alice')))[1:4] == ('SASL_SSL', 'User:alice', True)
        assert facts(row_of(b, web.sock, headers=basic('alice')))[1:4] == ('http', 'User:alice', True)

        login = ['-X', 'sasl.username=bob', '-X', 'sasl.password=secret', '-X', f'ssl.ca.location={d}/cert.pem']
        assert ask(b, 'GET /admin/connections').status == 401
        assert ask(b, 'GET /admin/connections', basic('bob')).status == 403
        assert ctl(b.kafka, *login, 'connections', code=1, words=['DESCRIBE']) == ''

        security.allow(alice, 'bob', 'DESCRIBE', 'cluster')
        assert address(alice.socket) in ctl(b.kafka, *login, 'connections', '--user', 'alice')


def test_filters_and_orders(d):
    with Daemon(d, *KEY, '--shards=2') as b:
        writer = greeted(b.kafka, 'writer', 'zeta', source='127.0.0.3')
        assert writer.create_topic('t') == 0 and writer.produce('t', raw.batch([bytes(50000)])) == (0, 0)
        until(lambda: rows(b, 'client-id=writer')[0]['age_ms'] > 20)
        reader = greeted(b.kafka, 'reader', 'alpha', source='127.0.0.4')
        assert len(reader.read_all('t')) == len(reader.read_all('t')) == 1
        until(lambda: rows(b, 'client-id=reader')[0]['age_ms'] > 20)
        poller = greeted(b.kafka, 'poller', 'mu', source='127.0.0.2')
        for _ in range(100):
            poller.metadata('t')

        for sort, first in {
            'bytes': 'reader',
            'received': 'writer',
            'sent': 'reader',
            'requests': 'poller',
            'age': 'writer',
            'address': 'poller',
            'client-id': 'poller',
            'software': 'reader',
        }.items():
            assert ids(b, f'listener=plaintext&sort={sort}&limit=1') == [first], sort
            assert ids(b, f'listener=plaintext&sort={sort}&reverse=true')[2:] == [first], sort

        everyone = ['reader', 'writer', 'poller']
        for query, found in {
            'ip=127.0.0.3': ['writer'],
            'ip=127.0.0': [],
            'client-id=poller': ['poller'],
            'client-id=poll': [],
            'text=ALPH': ['reader'],
            'user=ANONYMOUS': everyone,
            'user=User:ANONYMOUS&node=1': everyone,
            'user=ANONYMOUS&text=zeta': ['writer'],
            'listener=plaintext&user=nobody': [],
            'listener=HTTP&user=nobody': [],
        }.items():
            assert ids(b, query) == found, query

        for wrong in 'sort=size', 'sort=', 'order=age', 'limit=100001', 'node=x', 'user=a&user=b':
            assert ask(b, f'GET /admin/connections?{wrong}').status == 400, wrong
        assert ask(b, 'GET /admin/connections?node=2')[:2] == (404, {'error': 'the cluster has no node 2'})
        for wrong in 'PLAIN', 'kafka', 'sql':
            assert ask(b, f'GET /admin/connections?listener={wrong}').status == 404, wrong

        # The version leaves out chronik-ctl's own connection, which the node may not have seen closed yet.
        argv = ['connections', '--listener', 'PLAINTEXT', '--sort', 'address', '--reverse', '-n', '1', '1.2']
        head, line = ctl(b.kafka, *argv, words=['the first 1 of 3']).splitlines()
        assert head.split()[:5] == ['NODE', 'ADDRESS', 'LISTENER', 'USER', 'TLS']
        assert line.split()[:8] == [
            '1',
            address(reader.socket),
            'PLAINTEXT',
            'ANONYMOUS',
            'no',
            'reader',
            'alpha',
            '1.2',
        ]
        assert listed(b.kafka, 'connections', '--ip', '127.0.0.2', '--node', '1')['count'] == 1

        assert address(reader.socket) in typed(b.kafka, 'chronik-ctl connections', columns=80)[0]

        ctl(b.kafka, 'connections', '--sort', 'size', code=2, words=['bytes, received'])
        ctl(b.kafka, 'connections', '--user', 'a', '--user', 'b', code=2, words=['only once'])
        ctl(b.kafka, 'connections', '--users', 'a', code=2)
        keys = ctl(b.kafka, 'complete', '--', 'chronik-ctl connections --sort ').split()
        (described,) = (
            p['description']
            for p in ask(b, 'GET /openapi.json').body['paths']['/admin/connections']['get']['parameters']
            if p['name'] == 'sort'
        )
        assert sorted(keys) == sorted(described.split(': ')[1].split('.')[0].split())


def test_a_young_connection_has_the_rates_of_its_whole_life(d):
    with Daemon(d, *KEY) as b:
        assert raw.Connection(b.kafka).create_topic('t') == 0
        c, body = raw.Connection(b.kafka, client_id='young'), raw.produce_body('t', raw.batch([bytes(1000)]))
        sent = sum(8 + len(c.request(raw.PRODUCE, 3, body)) for _ in range(20))
        received = 20 * len(raw.frame(raw.PRODUCE, 3, body, client_id='young'))

        for age_ms in 0, 1200:
            (row,) = until(lambda: [r for r in rows(b, 'client-id=young') if r['age_ms'] >= age_ms])
            if row['age_ms'] < 10000:  # on a stalled machine, the traffic is too old by then
                seconds = max(row['age_ms'], 1000) / 1000
                assert row['received_bytes_per_s'] == pytest.approx(received / seconds, abs=1)
                assert row['sent_bytes_per_s'] == pytest.approx(sent / seconds, abs=1)
                assert row['requests_per_s'] == pytest.approx(20 / seconds, abs=0.01)


def test_a_list_may_end_at_any_size(d):
    """One of them fills its buffer just before the last bracket."""
    with Daemon(d, *KEY) as b:
        for size in range(1, 261):
            with contextlib.closing(greeted(b.kafka, 'x' * size)):
                assert ids(b, f'client-id={"x" * size}') == ['x' * size]


def test_clients_texts_stay_text(d):
    with Daemon(d, *KEY) as b:
        kafka, long = greeted(b.kafka, HOSTILE), greeted(b.kafka, 'x' + 'ü' * 9000)
        web = web_client(b.addresses['http'], '/health', {'User-Agent': b'\xc2\x9b2J\xff/"'})
        assert row_of(b, kafka.socket)['client_id'] == HOSTILE
        assert row_of(b, long.socket)['client_id'] == 'x' + 'ü' * 129 + '\ufffd'
        assert facts(row_of(b, web.sock))[5:] == ('\x9b2J\ufffd', '"')

        assert '\\x1b[2J\\x00\\x0a\\xe2\\x80\\xae"<b>\\' in ctl(b.kafka, 'connections')
        assert HOSTILE in [row['client_id'] for row in listed(b.kafka, 'connections')['connections']]
        for command in 'chronik-ctl connections', 'chronik-ctl connections --json':
            shown, code = typed(b.kafka, command, columns=500)
            assert code == 0 and '<b>' in shown and not set(shown) & set('\x1b\0\u202e\x9b'), shown


def test_a_host_lists_the_connections_that_it_has_accepted(d):
    def hand_over(c):
        c.socket.close()
        c.socket, theirs = socket.socketpair()
        settings = chronik._lib.pairs({'principal': 'User:carol', 'client.host': '10.0.0.9'})
        chronik._lib.declare(['node_serve(pipp)i'])
        host._node.checked(chronik.lib.chronik_node_serve, theirs.detach(), settings)

    with (
        chronik.Node(d, kafka_enable=True, kafka_port=0) as host,
        contextlib.closing(greeted(host.address(), 'guest', greet=hand_over)),
    ):
        status, body = Admin(host).request('GET', '/admin/connections?user=carol')
        (row,) = json.loads(body)['connections']
        assert (status, row['address']) == (200, '10.0.0.9')
        assert facts(row) == ('kafka', 'host', 'User:carol', False, 'guest', 'app', '1.2')


def test_a_shared_directory_lists_its_programs_and_tools(d):
    with chronik.Node(d, shared=True) as program:
        assert Admin(program).request('GET', '/admin/topics')[0] == 200
        found = {row['listener']: row for row in listed('', '-d', d, 'connections')['connections']}

        assert facts(found['shared'])[:6] == (
            'library',
            'shared',
            'Host:program',
            False,
            f'pid {os.getpid()}',
            'libchronik',
        )
        assert found['shared']['requests_per_s'] > 0 and found['shared']['received_bytes_per_s'] > 0
        assert facts(found['tool'])[:3] == ('http', 'tool', 'Host:program')


def test_all_nodes_and_shards_are_listed_and_a_silent_node_is_named(d):
    with contextlib.closing(Cluster(d, relayed=False, options=[*KEY, '--shards=3'])) as c:
        c.start_all()
        padding = 'x' * 250  # so that a node's report is large
        clients = [(n, greeted(c.address_of(n), f'app-{i:03}-{n}{padding}')) for n in NODES for i in range(240)]
        expected = sorted((one.client_id, n, address(one.socket)) for n, one in clients)

        def found(asked, query=''):
            answer = ask(node(c, asked), f'GET /admin/connections?text=app-&sort=client-id&partial=true{query}').body
            return [(r['client_id'], r['node_id'], r['address']) for r in answer['connections']], answer

        for n in NODES:
            until(lambda: found(n)[0] == expected)
        first, answer = found(2, '&limit=4')
        assert first == expected[:4] and answer['count'] == len(expected)
        assert found(1, '&node=3')[0] == [row for row in expected if row[1] == 3]

        c.pause(3)
        said = ctl(c.address_of(1), 'connections', 'app-', code=1, words=['the connections of node 3 are not listed'])
        assert len(said.splitlines()) == 1 + 480

        c.kill(3)
        refused = ask(node(c, 1), 'GET /admin/connections')
        assert refused.status == 503 and 'node 3' in refused.body['error']
        assert [gap['node'] for gap in found(2)[1]['missing']] == [3]
        assert len(rows(node(c, 1), 'node=2&text=app-')) == 240
