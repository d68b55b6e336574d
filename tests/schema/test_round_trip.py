"""Decoding a random record and encoding its JSON again gives the same bytes, or is refused. Annotations only add members."""

import collections
import json
import struct

from formats import ALL_TYPES, ANNOTATED, PLAIN, Refused, Schema
from values import integer, rng

from lib import raw

TEXTS = [b'', b'A', b'B', b'NaN', b'QUJD', b'2026-12-24', b'a.R1', b'@type', b'f0', 'Köln "x"\n'.encode()]
REALS = [0.0, -0.0, 1.0, 0.5, 0.1, 1e30, 1e-40, float('inf'), float('nan')]
DEBEZIUM = [('int', 'Date'), ('int', 'Time'), ('long', 'MicroTime'), ('long', 'Timestamp'), ('long', 'NanoTimestamp')]
VARIABLE = {
    'type': 'record',
    'name': 'io.debezium.data.VariableScaleDecimal',
    'fields': [{'name': 'scale', 'type': 'int'}, {'name': 'value', 'type': 'bytes'}],
}


class Members(list):
    """An object's members in their order, with repeated names."""


def parsed(text):
    return json.loads(text, object_pairs_hook=Members, parse_float=lambda n: (n,), parse_int=lambda n: (n,))


def only_adds(annotated, plain):
    if isinstance(plain, Members):
        left = list(plain)
        for name, value in annotated:
            if left and left[0][0] == name:
                assert only_adds(value, left.pop(0)[1])
            else:
                assert name.endswith(('@type', '@unknown', '@value', '@lost')), name
        return not left
    return (
        all(only_adds(*pair) for pair in zip(annotated, plain, strict=True))
        if isinstance(plain, list)
        else annotated == plain
    )


def round_trip(schema, data, style, seen, may_be_refused):
    text = schema.decode(data, style=style)
    assert style != ANNOTATED or only_adds(parsed(text), parsed(schema.decode(data, style=PLAIN))), text
    seen.update(name for name in ('"@type":', '0@type":', '"@unknown":', '"@value":', '"@lost":') if name in text)
    try:
        again = schema.encode(text)
    except Refused as e:
        assert may_be_refused and any(why in e.args[0] for why in (b'fits the branches', b'remove "@lost"')), (
            schema.text(),
            text,
            e.args[0],
        )
        seen['refused'] += 1
    else:
        assert again == data, (schema.text(), text, data, again)
        seen['same'] += 1


def number(bits):
    return rng.choice([0, 1, -1, 20000, 2 ** (bits - 1) - 1, -(2 ** (bits - 1)), integer(bits)])


def unscaled(n):
    return n.to_bytes((n + (n < 0)).bit_length() // 8 + 1, 'big', signed=True)


# ---- Avro ----


def avro_type(names, depth, kind=None):
    kinds = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string', 'enum', 'fixed'] + [
        'array',
        'map',
        'record',
    ] * (depth > 0)
    kind = kind or rng.choice(kinds + ['union'] * 10 * (depth > 0))
    if kind == 'union':
        return [
            avro_type(names, depth - 1, k) for k in rng.sample(kinds + ['record', 'record', 'enum'], rng.randint(1, 6))
        ]
    if kind == 'record' and rng.random() < 0.1 and VARIABLE['name'] not in names:
        names.append(VARIABLE['name'])
        return VARIABLE
    t = {'type': kind}
    if kind in ('record', 'enum', 'fixed'):
        t['name'] = f'a.R{len(names)}'
        names.append(t['name'])
    if kind == 'record':
        t['fields'] = [
            {'name': f'f{i}', 'type': avro_type(names, depth - 1, rng.choice([None, None, 'string']))}
            for i in range(rng.randint(0, 2))
        ]
    if kind in ('array', 'map'):
        t['items' if kind == 'array' else 'values'] = avro_type(names, depth - 1, rng.choice([None, None, 'string']))
    return t | rng.choice(
        {
            'enum': [{'symbols': ['A', 'NaN']}, {'symbols': ['B', 'A']}],
            'fixed': [{'size': 3}, {'size': 16, 'logicalType': 'uuid'}],
            'bytes': [{}, {'logicalType': 'decimal', 'precision': 40, 'scale': rng.choice([0, 1, 18])}],
            'int': [{}, {}, {'logicalType': 'date'}],
            'long': [{}, {}, {'logicalType': 'timestamp-micros'}],
        }.get(kind, [{}])
        + [{'connect.name': f'io.debezium.time.{name}'} for base, name in DEBEZIUM if base == kind]
    )


def avro_value(t, doubts, place='root', in_record=False):
    """`doubts` gets a reason if the JSON has no place for an annotation, or cannot hold the value."""

    def sized(b):
        return raw.varint(len(b)) + b

    def text():
        if in_record and rng.random() < 0.02:
            doubts.append('not UTF-8')
            return sized(b'K\xf6ln')
        return sized(rng.choice(TEXTS))

    if isinstance(t, list):
        doubts += ['a union that is no field'] * (place != 'field')
        return raw.varint(i := rng.randrange(len(t))) + avro_value(t[i], doubts, 'branch', in_record)
    if t is VARIABLE:
        return raw.varint(rng.choice([0, 1, 3, -2, 2000])) + sized(unscaled(number(64)))
    match t['type']:
        case 'record':
            return b''.join(avro_value(f['type'], doubts, 'field', True) for f in t['fields'])
        case 'array' | 'map':
            items = [
                (text() if 'values' in t else b'')
                + avro_value(t.get('items', t.get('values')), doubts, 'item', in_record)
                for _ in range(rng.randrange(3))
            ]
            return (raw.varint(len(items)) if items else b'') + b''.join(items) + b'\0'
        case 'int' | 'long':
            return raw.varint(number(32 if t['type'] == 'int' else 64))
        case 'float' | 'double':
            return struct.pack('<' + t['type'][0], rng.choice(REALS))
        case 'bytes':
            return sized(
                unscaled(number(rng.choice([32, 128]))) if 'scale' in t else rng.choice([b'', b'ABC', b'\xff'])
            )
        case 'fixed':
            return rng.choice([b'ABC' * 6, rng.randbytes(16)])[: t['size']]
        case 'string':
            return text()
    return {'null': b'', 'boolean': rng.choice([b'\0', b'\1']), 'enum': raw.varint(rng.randrange(2))}[t['type']]


def test_avro(_):
    seen = collections.Counter()
    for _ in range(1500):
        t = avro_type([], 4, rng.choice(['record', 'record', 'union', None]))  # a key often is no record
        schema = Schema('AVRO', json.dumps(t))
        for _ in range(4):
            data = avro_value(t, doubts := [])
            for style in ANNOTATED, ALL_TYPES:
                round_trip(schema, data, style, seen, doubts)
    assert seen['same'] > 5 * seen['refused'] > 0 and all(
        seen[name] for name in ('"@type":', '0@type":', '"@lost":')
    ), seen


# ---- Protobuf ----

PROTO = """syntax = "proto3"; package p;
import "google/protobuf/any.proto"; import "google/protobuf/struct.proto"; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
message M {
  enum E { ZERO = 0; ONE = 1; }
  uint64 big = 1; optional sint64 signed = 2; optional double real = 3; optional string text = 4; optional E e = 5; repeated fixed64 list = 6;
  oneof choice { string left = 7; int32 right = 8; M inner = 9; }
  map<int64, M> by_number = 10; map<string, bytes> by_name = 11;
  google.protobuf.Any any = 12; google.protobuf.Timestamp time = 13; google.protobuf.Value value = 14; google.protobuf.FloatValue wrapped = 15;
}"""


def unsigned(n):
    n %= 2**64
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + unsigned(n >> 7)


def item(field, value, wire=None):
    wire = wire or (0 if isinstance(value, int) else 2)
    return unsigned(field << 3 | wire) + (
        unsigned(value) if wire == 0 else unsigned(len(value)) + value if wire == 2 else value
    )


def proto_items(depth, doubts):
    """A message's items, as a serializer writes them. `doubts` gets a reason if the JSON cannot hold one."""

    def rarely(reason, odd, usual):
        if rng.random() > 0.03:
            return usual
        doubts.append(reason)
        return odd

    def inner():
        return b''.join(proto_items(depth - 1, doubts)) if depth else b''

    def packed():
        url, value = rng.choice(
            [
                (b'x/p.M', inner()),
                (b'x/p.M', b'\xff'),
                (b'x/p.Other', b'\x08\1'),
                (b'/google.protobuf.Timestamp', b'\x08\1'),
            ]
        )
        return item(1, url) + (item(2, value) if value else b'')

    makers = [
        lambda: item(1, rng.choice([1, 2**53 + 1, 2**64 - 1])),
        lambda: unsigned(2 << 3) + raw.varint(number(64)),
        lambda: item(3, struct.pack('<d', rng.choice(REALS)), 1),
        lambda: item(4, rarely('not UTF-8', b'K\xf6ln', rng.choice(TEXTS))),
        lambda: item(5, rng.choice([0, 1, 7, -1])),
        lambda: item(6, rng.randbytes(16)),
        lambda: rng.choice([lambda: item(7, b''), lambda: item(8, 0), lambda: item(9, inner())])(),
        lambda: item(10, item(1, number(64)) + item(2, inner())),
        lambda: b''.join(
            item(11, item(1, rng.choice(TEXTS)) + item(2, b'\0') + rarely('unknown', item(3, 1), b'')) for _ in range(2)
        ),
        lambda: item(12, packed()),
        lambda: item(
            13,
            item(1, rng.choice([1, -1, 2**60]))
            + rng.choice([b'', item(2, 5), item(2, -1)])
            + rarely('unknown', item(3, 1), b''),
        ),
        lambda: item(
            14,
            rarely(
                'no such Value',
                rng.choice([b'', item(1, 1), item(2, struct.pack('<d', float('nan')), 1)]),
                rng.choice(
                    [item(1, 0), item(2, struct.pack('<d', 2.0), 1), item(3, b'NaN'), item(5, b''), item(6, b'')]
                ),
            ),
        ),
        lambda: item(15, item(1, struct.pack('<f', rng.choice(REALS[1:])), 5)),
        lambda: rng.choice([item(99, b'new'), item(98, 7), item(97, b'\x08\1' + unsigned(97 << 3 | 4), 3), item(4, 5)]),
    ]
    return [make() for make in makers if rng.random() < 0.3]


def test_protobuf(_):
    schema, seen = Schema('PROTOBUF', PROTO), collections.Counter()
    for _ in range(3000):
        items = proto_items(3, doubts := [])
        round_trip(schema, b''.join(items), ANNOTATED, seen, doubts)
        if not doubts:  # in another order, and with repeated fields, the bytes change and the message stays
            text = schema.decode(b''.join(rng.choices(items, k=len(items))))
            assert schema.decode(schema.encode(text)) == text
    assert seen['same'] > 5 * seen['refused'] > 0 and all(
        seen[name] for name in ('"@unknown":', '"@value":', '"@lost":')
    ), seen


def test_annotations_make_no_record_too_large(_):
    schema, data = Schema('PROTOBUF', PROTO), b''
    for _ in range(60):
        data = item(12, item(1, b'/p.M') + item(2, data))
    assert schema.decode(data) == schema.decode(data, style=PLAIN)[:-1] + ',"@lost":true}'
