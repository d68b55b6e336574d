"""Orders in Avro, Protobuf and JSON, for the tests and the benchmark of decoding."""

import datetime
import json
import random
import struct

from . import raw
from .secured import ask
from .views import KEY

STATES = ['NEW', 'PAID', 'SHIPPED', 'DECLINED']
CITIES = ['München', 'Köln', 'Москва', 'Lyon', 'New York']
START_MS = 1700000000000
USER = {
    'type': 'record',
    'name': 'User',
    'fields': [{'name': 'number', 'type': 'int'}, {'name': 'city', 'type': 'string'}],
}
PROTO = """syntax = "proto3"; package shop;
message Other { string text = 1; }
message Order { string id = 1; State state = 2; int64 cents = 3; enum State { NEW = 0; PAID = 1; SHIPPED = 2; DECLINED = 3; } }"""


def avro_schema(user=USER):
    types = {
        'id': 'string',
        'state': {'type': 'enum', 'name': 'State', 'symbols': STATES},
        'cents': 'long',
        'weight': 'double',
        'gift': 'boolean',
        'at': {'type': 'long', 'logicalType': 'timestamp-millis'},
        'user': user,
        'tags': {'type': 'array', 'items': 'string'},
        'note': ['null', 'string'],
    }
    return json.dumps(
        {'type': 'record', 'name': 'Order', 'fields': [{'name': name, 'type': t} for name, t in types.items()]}
    )


def orders(count):
    rng = random.Random(1)
    for i in range(count):
        at = datetime.datetime.fromtimestamp(START_MS // 1000 + i, datetime.timezone.utc)
        yield {
            'id': f'order-{i}',
            'state': STATES[3 if i % 50 == 7 else i % 3],
            'cents': rng.randrange(90000),
            'weight': rng.randrange(4000) / 100,
            'gift': i % 9 == 0,
            'at': at.strftime('%Y-%m-%dT%H:%M:%S.250Z'),
            'user': {'number': rng.randrange(5000), 'city': rng.choice(CITIES)},
            'tags': ['web', 'sale'][: i % 3],
            'note': f'leave the parcel at the {"kiosk" if i % 100 == 1 else "door"}, code {rng.getrandbits(64):x}'
            if i % 5
            else None,
        }


def as_json(order):
    return json.dumps(order, ensure_ascii=False, separators=(',', ':')).encode()


def string(text):
    return raw.varint(len(text.encode())) + text.encode()


def as_avro(o):
    tags = raw.varint(len(o['tags'])) + b''.join(map(string, o['tags'])) if o['tags'] else b''
    return b''.join(
        [
            string(o['id']),
            raw.varint(STATES.index(o['state'])),
            raw.varint(o['cents']),
            struct.pack('<d?', o['weight'], o['gift']),
            raw.varint(START_MS + int(o['id'][6:]) * 1000 + 250),
            raw.varint(o['user']['number']),
            string(o['user']['city']),
            tags,
            b'\0',
            b'\2' + string(o['note']) if o['note'] else b'\0',
        ]
    )


def as_protobuf(o):
    state = STATES.index(o['state'])
    return (
        bytes([10, len(o['id'])])
        + o['id'].encode()
        + (bytes([16, state]) if state else b'')
        + b'\x18'
        + raw.uvarint(o['cents'])
    )


def framed(schema_id, data):
    return struct.pack('>bi', 0, schema_id) + data


def register(broker, subject, schema, kind='AVRO'):
    answer = ask(
        broker,
        f'POST /registry/subjects/{subject}/versions',
        {**KEY, 'Content-Type': 'application/json'},
        {'schema': schema, 'schemaType': kind},
    )
    assert answer.status == 200, answer.body
    return (json.loads(answer.body) if isinstance(answer.body, bytes) else answer.body)['id']
