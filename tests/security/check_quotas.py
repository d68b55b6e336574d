"""Quotas: whoever has had more than his is told for how long he has to wait, and his connection is not served before; others are. They outlive the
broker's death, and go when they are taken back."""

import socket
import struct
import time

from lib import Daemon, raw, setups
from lib.secured import USERS, ask, basic

DESCRIBE, ALTER = 48, 49
RATE, WINDOW_S = 10000, 10  # so much may come at once: a window's


def client(name, address):
    """Its requests carry the client id."""
    c = raw.Connection(address, client_id=name)

    def request(key, version, body):
        c.sent = time.monotonic()
        return raw.Connection.request(c, key, version, body)

    c.request = request
    return c


def alter(c, entity, **values):
    """A value of 0 goes. Returns the error."""
    ops = [raw.string(k) + struct.pack('>db', v, v == 0) for k, v in values.items()]
    body = struct.pack('>ii', 1, len(entity)) + b''.join(raw.string(kind) + raw.string(name) for kind, name in entity)
    return struct.unpack_from('>h', c.request(ALTER, 0, body + struct.pack('>i', len(ops)) + b''.join(ops) + b'\0'), 8)[
        0
    ]


def produce(c, size):
    """The time that the client is told to wait, in ms."""
    a = c.request(raw.PRODUCE, 4, raw.produce_body('t', raw.batch([b'x' * size])))
    assert struct.unpack_from('>h', a, 4 + 3 + 8) == (0,)
    return struct.unpack('>i', a[-4:])[0]


def waits(c, told_ms):
    """The next answer comes no sooner, counted from the request for which it was told to wait."""
    began = c.sent
    c.request(raw.API_VERSIONS, 0, b'')
    assert time.monotonic() - began >= told_ms / 1000 - 0.002, f'told {told_ms} ms'


def test_produce(directory):
    with Daemon(directory) as broker:
        one, other = client('one', broker.kafka), client('other', broker.kafka)
        assert one.create_topic('t') == 0
        assert produce(one, 2 * RATE * WINDOW_S) == 0
        assert alter(other, [('client-id', 'one')], producer_byte_rate=RATE) == 0
        told = produce(one, int(RATE * (WINDOW_S + 0.5)))
        assert 100 < told < 3600, told
        assert produce(other, 2 * RATE * WINDOW_S) == 0  # meanwhile
        waits(one, told)
        broker.kill()
    with Daemon(directory) as broker:
        one = client('one', broker.kafka)
        told = produce(one, int(RATE * (WINDOW_S + 0.3)))
        assert 50 < told < 3600, told
        waits(one, told)
        assert alter(one, [('client-id', 'one')], producer_byte_rate=0) == 0
        assert produce(one, 2 * RATE * WINDOW_S) == 0


def test_fetch(directory):
    with Daemon(directory) as broker:
        one = client('one', broker.kafka)
        assert one.create_topic('t') == 0
        assert produce(one, int(RATE * (WINDOW_S + 0.5))) == 0
        assert alter(one, [('user', setups.USER)], consumer_byte_rate=RATE) == 0
        a = one.request(raw.FETCH, 4, raw.fetch_body('t', 0))
        (told,) = struct.unpack_from('>i', a)
        assert len(a) > RATE * WINDOW_S and 100 < told < 3600, told
        waits(one, told)


def test_a_quota_bounds_each_fetch(directory):
    with Daemon(directory) as broker:
        one, other = client('one', broker.kafka), client('other', broker.kafka)
        assert other.create_topic('t') == 0
        batch = raw.batch([b'x' * (RATE * WINDOW_S * 2 // 5)])
        for _ in range(8):
            assert other.produce('t', batch)[0] == 0
        assert alter(other, [('client-id', 'one')], consumer_byte_rate=RATE) == 0
        assert len(one.fetch('t', 0)[2]) // len(batch) == 2
        assert len(other.fetch('t', 0)[2]) // len(batch) == 8


def test_request_time(directory):
    """A share of a thread that is so small that soon nothing of it is left."""
    with Daemon(directory) as broker:
        one, other = client('one', broker.kafka), client('other', broker.kafka)
        assert alter(other, [('client-id', 'one'), ('user', setups.USER)], request_percentage=0.0001) == 0
        told = 0
        while told == 0:  # version 1: the last field
            (told,) = struct.unpack('>i', one.request(raw.API_VERSIONS, 1, b'')[-4:])
            if told == 0:
                (told,) = struct.unpack_from('>i', one.request(raw.METADATA, 3, struct.pack('>i', 0)))
        assert told <= 1000, told
        waits(one, told)


def test_closing_saves_nothing(directory):
    """A produce that fails with acks=0 ends its connection without an answer."""
    with Daemon(directory) as broker:
        one = client('one', broker.kafka)
        assert alter(one, [('user', setups.USER)], producer_byte_rate=10) == 0
        one.send(raw.PRODUCE, 4, raw.produce_body('none', raw.batch([b'x' * 10000]), acks=0))
        assert one.socket.recv(1) == b''
        one = client('one', broker.kafka)
        assert one.create_topic('t') == 0 and produce(one, 1) > 500000


def test_mutations(directory):
    """tests/diff/Quotas.java compares the answers with Kafka's."""

    def create(c, name, partitions):
        """(the time to wait, the error), by version 4, which is not refused."""
        a = c.request(raw.CREATE_TOPICS, 4, raw.create_topic_body(name, partitions))
        return struct.unpack_from('>i', a)[0], struct.unpack_from('>h', a, 10 + len(name))[0]

    with Daemon(directory) as broker:
        assert alter(client('one', broker.kafka), [('client-id', 'one')], controller_mutation_rate=2) == 0
        broker.kill()
    with Daemon(directory) as broker:
        one = client('one', broker.kafka)
        told, error = create(one, 'a', 23)
        assert error == 0 and told == 500, told
        assert create(client('other', broker.kafka), 'b', 30) == (0, 0)
        waits(one, told)


def test_addresses(directory):
    def served(source):
        with socket.create_connection(('127.0.0.1', int(broker.kafka.split(':')[1])), 30, (source, 0)) as s:
            s.sendall(raw.frame(raw.API_VERSIONS, 0, b''))
            try:
                return bool(s.recv(1))
            except ConnectionError:
                return False

    with Daemon(directory) as broker:
        c = client('one', broker.kafka)
        assert alter(c, [('ip', '::ffff:127.0.0.2')], connection_creation_rate=1) == 0
        assert alter(c, [('ip', 'localhost')], connection_creation_rate=1) == 42
        assert next(n for n in range(1000) if not served('127.0.0.2')) >= WINDOW_S
        assert all(served('127.0.0.3') for _ in range(3 * WINDOW_S))
        assert broker.says('127.0.0.2 has reached the limit of connections that its connection_creation_rate sets')
        assert any(served('127.0.0.2') for _ in range(2))  # the refused ones were not counted
        held = [
            socket.create_connection(('127.0.0.1', int(broker.kafka.split(':')[1])), 30, ('127.0.0.2', 0))
            for _ in range(40)
        ]
        assert served('127.0.0.3') and broker.stop() == 0 and held


def test_describe(directory):
    with Daemon(directory) as broker:
        c = client('one', broker.kafka)
        assert alter(c, [('user', 'alice')], producer_byte_rate=5) == 0
        assert alter(c, [('user', 'alice')], speed=5) == 42
        a = c.request(DESCRIBE, 0, struct.pack('>i', 1) + raw.string('user') + b'\2' + struct.pack('>h', -1) + b'\0')
        assert b'alice' in a and b'producer_byte_rate' + struct.pack('>d', 5) in a, a


def test_documents_and_searches(d):
    key, bob = {'X-API-Key': 'the-key'}, basic('bob')
    with Daemon(f'{d}/data', '--admin-api-key', 'the-key', *USERS[2:]) as b:
        assert alter(client('admin', b.kafka), [('user', 'bob')], producer_byte_rate=10, consumer_byte_rate=10) == 0
        assert ask(b, 'PUT /t', key).status == 200
        for user in 'alice', 'bob':
            assert ask(b, 'POST /admin/users', key, {'user': user, 'password': 'secret'}).status == 201
        for request, body, status, quota in (
            ('POST /t/_doc', {'text': 'x' * 9000}, 201, 'producer'),
            ('GET /t/_search', None, 200, 'consumer'),
        ):
            assert ask(b, request, bob, body).status == status
            refused = ask(b, request, bob, body)
            assert refused.status == 429 and int(refused.headers['Retry-After']) > 600, refused
            assert f'{quota}_byte_rate' in refused[1]['error']['reason'], refused
            assert [ask(b, request, other, body).status for other in (key, basic('alice'))] == [status] * 2
        assert ask(b, 'GET /t/_count', key)[1]['count'] == 3
