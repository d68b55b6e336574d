"""PostgreSQL's protocol by hand, and the topics that the tests of sql.port share."""

import base64
import collections
import hashlib
import hmac
import socket
import struct

from lib import PATIENCE_S
from lib.asking import fill

PORT = '--sql-port', '0'
FIRST_MS = 1767225600000  # 2026-01-01
ORDERS = [
    {
        'id': 1,
        'at': '2026-01-01T10:00:00Z',
        'total': 19.5,
        'paid': True,
        'note': "it's",
        'geo': {'city': 'Köln', 'zip': 50667},
        'tags': ['a', 'b'],
    },
    {
        'id': 2,
        'at': '2026-01-02T12:30:00.25+02:00',
        'total': 7,
        'paid': False,
        'note': None,
        'geo': {'city': 'Bonn', 'zip': 53111},
        'tags': [],
    },
    {'id': 3, 'at': '2026-01-03T00:00:00Z', 'total': 0.1, 'paid': True, 'note': 'a\\b'},
]
COLUMNS = {
    '_partition': 'bigint',
    '_offset': 'bigint',
    '_timestamp': 'timestamp with time zone',
    '_key': 'text',
    'id': 'bigint',
    'at': 'timestamp with time zone',
    'total': 'numeric',
    'paid': 'boolean',
    'note': 'text',
    'geo': 'json',
    'tags': 'json',
}
TYPES = {
    16: 'boolean',
    17: 'bytea',
    18: 'char',
    20: 'bigint',
    23: 'integer',
    25: 'text',
    114: 'json',
    701: 'double precision',
    1082: 'date',
    1083: 'time',
    1114: 'timestamp',
    1184: 'timestamp with time zone',
    1186: 'interval',
    1700: 'numeric',
    2950: 'uuid',
}
Answer = collections.namedtuple('Answer', 'kinds names types rows tags warnings error')


def fill_shop(c):
    fill(c, 'orders', [(f'k{o["id"]}', o, FIRST_MS + o['id']) for o in ORDERS], **{'retention.ms': '-1'})
    fill(c, 'page-views', [{'n': n, 'pad': 'x' * 100} for n in range(3000)], size=1000, packed=True)


def string(text):
    return text.encode() + b'\0'


def message(kind, body=b''):
    return kind.encode() + struct.pack('>i', len(body) + 4) + body


def numbers(form, values):
    return struct.pack(f'>h{len(values)}{form}', len(values), *values)


def parse(text, name='', types=()):
    return message('P', string(name) + string(text) + numbers('I', types))


def bind(*values, portal='', statement='', formats=(), results=()):
    sized = (b'\xff' * 4 if v is None else struct.pack('>i', len(v)) + v for v in values)
    return message(
        'B',
        string(portal)
        + string(statement)
        + numbers('h', formats)
        + struct.pack('>h', len(values))
        + b''.join(sized)
        + numbers('h', results),
    )


def describe(target='P', name=''):
    return message('D', target.encode() + string(name))


def execute(portal='', rows=0):
    return message('E', string(portal) + struct.pack('>i', rows))


SYNC = message('S')


class Refused(Exception):
    """args: the SQLSTATE and the message."""


def dial(address, source=None):
    host, port = address.rsplit(':', 1)
    return socket.create_connection((host, int(port)), PATIENCE_S, source and (source, 0))


class Session:
    """It logs in as the server asks, and raises Refused. `asked` has the server's codes: 3 for a password, 10 for SCRAM."""

    def __init__(self, broker, user='anybody', password='secret', tls=None, source=None, version=3 << 16, **parameters):
        self.address, self.asked, self.settings, self.password = broker.addresses['sql'], [], {}, password
        self.socket = dial(self.address, source)
        if tls:
            self.send(message('', struct.pack('>i', 80877103)))
            assert self.socket.recv(1) == b'S'
            self.socket = tls.wrap_socket(self.socket, server_hostname='127.0.0.1')
        self.file = self.socket.makefile('rb')
        self.send(
            message(
                '',
                struct.pack('>i', version)
                + b''.join(string(k) + string(v) for k, v in {'user': user, **parameters}.items())
                + b'\0',
            )
        )
        self.greeting = self.read()
        if self.greeting.error:
            self.close()
            raise Refused(*self.greeting.error)

    def close(self):
        self.file.close()
        self.socket.close()

    def send(self, *messages):
        self.socket.sendall(b''.join(messages))

    def authenticate(self, code, data):
        self.asked += [code] * (code in (3, 10))
        if code == 3:
            self.send(message('p', string(self.password)))
        if code == 10:
            self.send(message('p', string('SCRAM-SHA-256') + struct.pack('>i', 11) + b'n,,n=,r=abc'))
        if code == 11:
            self.challenge = dict(part.split('=', 1) for part in data.decode().split(','))
            salted = hashlib.pbkdf2_hmac(
                'sha256', self.password.encode(), base64.b64decode(self.challenge['s']), int(self.challenge['i'])
            )
            final = f'c=biws,r={self.challenge["r"]}'.encode()
            key, said = hmac.digest(salted, b'Client Key', 'sha256'), b'n=,r=abc,' + data + b',' + final
            proof = bytes(a ^ b for a, b in zip(key, hmac.digest(hashlib.sha256(key).digest(), said, 'sha256')))
            self.signature = b'v=' + base64.b64encode(
                hmac.digest(hmac.digest(salted, b'Server Key', 'sha256'), said, 'sha256')
            )
            self.send(message('p', final + b',p=' + base64.b64encode(proof)))
        if code == 12:
            assert data == self.signature

    def read(self, until='Z'):
        """Reads up to a message of these kinds, or to the connection's end. `kinds` has a letter for each message but rows and warnings."""
        kinds, names, types, rows, tags, warnings, error = '', [], [], [], [], [], None
        while not kinds.endswith(tuple(until)) and (head := self.file.read(5)):
            kind, body = chr(head[0]), self.file.read(int.from_bytes(head[1:], 'big') - 4)
            kinds += kind * (kind not in 'DNd')
            fields = {f[:1]: f[1:].decode() for f in body.split(b'\0')} if kind in 'EN' else None
            if kind == 'R':
                self.authenticate(int.from_bytes(body[:4], 'big'), body[4:])
            if kind == 'S':
                self.settings.update([body.decode().split('\0')[:2]])
            if kind == 'K':
                self.key = body
            if kind == 't':
                self.parameter_oids = list(struct.unpack_from(f'>{len(body) // 4}I', body, 2))
            if kind == 'Z':
                self.status = body.decode()
            if kind == 'T':
                names, types = map(list, zip(*columns_in(body)))
            if kind == 'D':
                rows.append(tuple(values_in(body)))
            if kind == 'd':
                rows.append(body)
            if kind == 'C':
                tags.append(body[:-1].decode())
            if kind == 'N':
                warnings.append(fields[b'M'])
            if kind == 'E':
                error = fields[b'C'], fields[b'M']
        return Answer(kinds, names, types, rows, tags, warnings, error)

    def exchange(self, *messages):
        self.send(*messages, SYNC)
        return self.read()

    def ask(self, text):
        self.send(message('Q', string(text)))
        return self.read()

    def rows(self, text):
        answer = self.ask(text)
        assert not answer.error, (text, answer.error)
        return answer.rows

    def cancel(self, key=None):
        with dial(self.address) as s:
            s.sendall(message('', struct.pack('>i', 80877102) + (key or self.key)))
            assert s.recv(1) == b''


def columns_in(body):
    at = 2
    while at < len(body):
        end = body.index(0, at)
        yield body[at:end].decode(), TYPES[int.from_bytes(body[end + 7 : end + 11], 'big')]
        at = end + 19


def values_in(body):
    """Bytes that are not UTF-8 come back from encode('utf-8', 'surrogateescape')."""
    at = 2
    while at < len(body):
        (size,) = struct.unpack_from('>i', body, at)
        yield None if size < 0 else body[at + 4 : at + 4 + size].decode('utf-8', 'surrogateescape')
        at += 4 + max(size, 0)


def refusal(broker, *arguments, **more):
    """Returns the SQLSTATE and the message of a login that must fail."""
    try:
        Session(broker, *arguments, **more).close()
    except Refused as e:
        return e.args
    raise AssertionError(f'the login {arguments} has succeeded')
