"""A broker's options changed while it runs, as kafka-configs.sh does it, over the wire and over a kill."""

import socket
import struct

from lib import Daemon

BROKER = 4
SET, DELETE = 0, 1


def text(s):
    return struct.pack('>h', -1) if s is None else struct.pack('>h', len(s.encode())) + s.encode()


class Answer:
    def __init__(self, data):
        self.data, self.at = data, 0

    def number(self, kind):
        (value,) = struct.unpack_from('>' + kind, self.data, self.at)
        self.at += struct.calcsize(kind)
        return value

    def text(self):
        n = self.number('h')
        if n < 0:
            return None
        self.at += n
        return self.data[self.at - n : self.at].decode()

    def array(self, item):
        return [item() for _ in range(self.number('i'))]


class Client:
    def __init__(self, address):
        host, port = address.rsplit(':', 1)
        self.socket = socket.create_connection((host, int(port)), timeout=20)

    def receive(self, n):
        data = b''
        while len(data) < n:
            more = self.socket.recv(n - len(data))
            assert more, 'closed'
            data += more
        return data

    def ask(self, api, version, body):
        frame = struct.pack('>hhi', api, version, 7) + text('check') + body
        self.socket.sendall(struct.pack('>i', len(frame)) + frame)
        answer = Answer(self.receive(struct.unpack('>i', self.receive(4))[0]))
        assert answer.number('i') == 7 and answer.number('i') == 0  # correlation, throttle
        return answer

    def alter(self, who, *changes):
        """(name, operation, value), …: the error and its text."""
        configs = b''.join(text(name) + struct.pack('b', what) + text(value) for name, what, value in changes)
        a = self.ask(
            44, 0, struct.pack('>ib', 1, BROKER) + text(who) + struct.pack('>i', len(changes)) + configs + b'\0'
        )
        assert a.number('i') == 1
        return a.number('h'), a.text()

    def describe(self, who):
        """name: (value, read only, source, [(name, value, source), …])"""
        a = self.ask(32, 1, struct.pack('>ib', 1, BROKER) + text(who) + struct.pack('>i', -1) + b'\1')
        assert a.number('i') == 1 and a.number('h') == 0
        a.text(), a.number('b'), a.text()
        rows = {}

        def row():
            name, value, read_only, source, _ = a.text(), a.text(), a.number('?'), a.number('b'), a.number('b')
            assert name not in rows, f'{name} is there twice'
            rows[name] = value, read_only, source, a.array(lambda: (a.text(), a.text(), a.number('b')))

        a.array(row)
        return rows


def test_changed_and_kept(d):
    with Daemon(d) as b:
        c = Client(b.kafka)
        assert c.alter('', ('log.retention.ms', SET, '5000'), ('log.cleaner.threads', SET, '2')) == (0, None)
        assert c.alter('1', ('log.retention.ms', SET, '6000')) == (0, None)
        code, why = c.alter('1', ('log.dirs', SET, '/tmp'))
        assert code == 42 and why == 'Cannot update these configs dynamically: [log.dirs]', why
        assert c.alter('1', ('log.dirs', DELETE, None)) == (0, None)
        assert c.alter('1', ('message.max.bytes', SET, 'x'))[0] == 42
        assert c.alter('2', ('message.max.bytes', SET, '5'))[0] == 42
        b.kill()
    with Daemon(d) as b:
        c = Client(b.kafka)
        assert c.describe('1')['log.retention.ms'] == (
            '6000',
            False,
            2,
            [('log.retention.ms', '6000', 2), ('log.retention.ms', '5000', 3), ('log.retention.hours', '168', 5)],
        )
        assert {name: row[0] for name, row in c.describe('').items()} == {
            'log.cleaner.threads': '2',
            'log.retention.ms': '5000',
            'min.insync.replicas': '1',
        }
        assert c.alter('1', ('log.retention.ms', DELETE, None)) == (0, None)
        assert c.describe('1')['log.retention.ms'][0] == '5000'


def test_fewer_connections(d):
    with Daemon(d) as b:
        c = Client(b.kafka)
        assert c.alter('', ('max.connections', SET, '1')) == (0, None)
        try:
            Client(b.kafka).describe('1')
            raise RuntimeError('a connection too many')
        except (AssertionError, OSError):
            pass
        assert c.alter('', ('max.connections', DELETE, None)) == (0, None)
        Client(b.kafka).describe('1')


def test_kafkas_names(d):
    """What tools look a broker up by."""
    with Daemon(d, '--node-id', '5') as b:
        rows = Client(b.kafka).describe('5')
        assert rows['broker.id'][0] == rows['node.id'][0] == '5'
        assert rows['log.dirs'][0].endswith(d) and rows['process.roles'][0] == 'broker,controller'
        assert rows['advertised.listeners'][0] == f'PLAINTEXT://{b.kafka}', rows['advertised.listeners']
        assert rows['listeners'][0] == f'PLAINTEXT://{b.kafka}' and rows['broker.rack'][0] is None
        assert list(rows) == sorted(rows)
        assert {name for name, row in rows.items() if not row[1]} >= {
            'message.max.bytes',
            'max.connections',
            'num.io.threads',
        }
        assert all(rows[name][1] for name in ('broker.id', 'num.partitions', 'log.retention.hours', 'listeners'))
