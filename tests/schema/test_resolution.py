"""Random compatible changes of schemas. SQL gives the records of fastavro and of Protobuf's own library, or warns."""

import base64
import datetime as dt
import decimal
import io
import itertools
import json
import re

import pytest
from protoc import compiled, pool_of
from values import integer, rng, text

# formats.py has installed them.
# isort: split
import fastavro
from google.protobuf import message_factory

from lib import Daemon, asking, raw
from lib.orders import framed, register
from lib.views import KEY, WITH_KEY

CHANGES, RECORDS = 100, 6
names = (f'n{i}' for i in itertools.count())


@pytest.fixture(scope='module')
def b(tmp_path_factory):
    asking.need_sql()
    with Daemon(f'{tmp_path_factory.mktemp("resolution")}/data', *WITH_KEY) as broker:
        yield broker


def chance(p):
    return rng.random() < p


def shuffled(items):
    return rng.sample(items, len(items)) if chance(0.3) else items


def comparable(v):
    """In SQL, a null equals an absent field."""
    if isinstance(v, dict):
        return {name: comparable(x) for name, x in v.items() if x is not None and '@' not in name}
    if isinstance(v, list):
        return list(map(comparable, v))
    if isinstance(v, bytes):
        return base64.b64encode(v).decode()
    if isinstance(v, dt.date):
        return v.isoformat()
    return float(v) if isinstance(v, decimal.Decimal) else v


def select(b, column, topic):
    status, body, _ = asking.sql(b, f'SELECT {column} AS x FROM {topic} ORDER BY _offset', KEY)
    if 'no record of' in body.get('error', ''):
        return None, 'no such field'

    assert status == 200, body
    return comparable([row['x'] for row in body['rows']]), ' '.join(body.get('warnings', []))


def compare(b, kind, versions, payloads, expected, fields):
    """The registry's check shows that the change is compatible."""
    t, c, indexes = next(names), raw.Connection(b.kafka), b'\0' * (kind == 'PROTOBUF')
    old, _ = (register(b, t, version, kind) for version in versions)
    values = [framed(old, indexes + p) for p in payloads]
    asking.fill(c, t, values, **{'sql.reader.schema': 'writer'})
    asking.fill(c, f'{t}_latest', values)
    asking.fill(c, f'{t}_bare', payloads, **{'value.schema': t})
    c.close()

    expected = comparable(expected)
    for column, wanted in {
        '_decoded_value::json': expected,
        **{f: [r.get(f) for r in expected] for f in fields},
    }.items():
        if kind == 'PROTOBUF' and any(isinstance(x, str) for x in wanted):  # An unknown enum is a text too.
            wanted = [str(x) if isinstance(x, int) else x for x in wanted]
        found, warning = select(b, column, f'{t}_latest')
        is_dropped = found is None and not re.search(rf'"name": "{column}"|\b{column} =', versions[1])
        assert is_dropped or (found == wanted and 'schema' not in warning), (column, versions)

        found, warning = select(b, column, t)
        assert found in (wanted, None) or 'sql.reader.schema=latest' in warning, (column, versions)
        assert column != 'kept' or not warning, versions

    found, warning = select(b, 'TRY_CAST(_decoded_value AS json)', f'{t}_bare')
    assert found == expected or 'differ in their encoding' in warning, versions


SCALARS = {
    'boolean': (['boolean'], lambda: chance(0.5)),
    'int': (['long', 'float', 'double'], lambda: integer(32)),
    'long': (['float', 'double'], lambda: integer(48)),
    'float': (['double'], lambda: integer(12) / 4),
    'string': (['bytes'], text),
    'bytes': (['string'], lambda: text().encode()),
}
DEFAULTS = [
    ('string', 'a "ü"'),
    ('long', -7),
    ('double', 0.5),
    ('boolean', True),
    (['null', 'int'], None),
    (['int', 'null'], 3),
    ({'type': 'array', 'items': 'string'}, ['x']),
    ({'type': 'map', 'values': 'int'}, {'k': 1}),
]


def renamed(item):
    return {**item, 'name': next(names), 'aliases': [item['name']]} if chance(0.2) else item


def avro_record(depth):
    fields = {next(names): avro_type(depth - 1) for _ in range(rng.randint(1, 4))}
    kept = {'name': 'kept', 'type': 'int'}
    old = {
        'type': 'record',
        'name': next(names),
        'fields': [kept, *({'name': n, 'type': f[0]} for n, f in fields.items())],
    }
    new = [kept, *(renamed({'name': n, 'type': f[1]}) for n, f in fields.items() if chance(0.85))]
    new += [{'name': next(names), 'type': t, 'default': v} for t, v in DEFAULTS if chance(0.08)]
    return old, renamed({**old, 'fields': shuffled(new)}), lambda: {'kept': 1, **{n: f[2]() for n, f in fields.items()}}


def avro_type(depth, kind=None):
    """Returns the old type, the new one, and a maker of old values."""
    kind = kind or rng.choice(
        [*SCALARS, 'enum', 'decimal', 'date'] + ['record', 'array', 'map', 'union', 'optional'] * depth
    )
    if kind in SCALARS:
        return kind, rng.choice([kind, *SCALARS[kind][0]]), SCALARS[kind][1]
    if kind == 'enum':
        old, symbols = (
            {'type': kind, 'name': next(names), 'symbols': list('ABC')},
            shuffled(list('ABCD'))[: rng.randint(2, 4)],
        )
        return old, {**old, 'symbols': symbols, 'default': symbols[0]}, lambda: rng.choice('ABC')
    if kind == 'decimal':
        old = {'type': 'bytes', 'logicalType': kind, 'precision': 9, 'scale': 2}
        return old, {**old, 'scale': rng.randint(1, 3)}, lambda: decimal.Decimal(integer(20)) / 100
    if kind == 'date':
        old = {'type': 'int', 'logicalType': kind}
        return old, rng.choice([old, 'long']), lambda: rng.randrange(30000)
    if kind == 'record':
        return avro_record(depth)
    if kind == 'optional':
        old, new, make = avro_type(depth, rng.choice([*SCALARS, 'record']))
        return old, ['null', new], make
    if kind == 'union':
        old, new, makers = zip(*(avro_type(depth, k) for k in rng.sample(['int', 'string', 'record', 'array'], 2)))
        return ['null', *old], shuffled(['null', *new]), lambda: rng.choice(makers)() if chance(0.8) else None

    (old, new, make), member = avro_type(depth - 1), 'items' if kind == 'array' else 'values'
    return (
        {'type': kind, member: old},
        {'type': kind, member: new},
        lambda: [make(), make()] if kind == 'array' else {'k': make()},
    )


def compare_avro(b, old, new, make):
    payloads = []
    for _ in range(RECORDS):
        fastavro.schemaless_writer(data := io.BytesIO(), old, make())
        payloads.append(data.getvalue())
    expected = [fastavro.schemaless_reader(io.BytesIO(p), old, new) for p in payloads]
    fields = sorted({f['name'] for f in old['fields'] + new['fields']})
    compare(b, 'AVRO', [json.dumps(old), json.dumps(new)], payloads, expected, fields)


def test_avro_resolves_as_in_fastavro(b):
    for _ in range(CHANGES):
        compare_avro(b, *avro_record(rng.randint(1, 3)))


def test_a_record_that_contains_itself(b):
    old = {'type': 'record', 'name': 'List', 'fields': [{'name': 'rest', 'type': ['null', 'List']}]}
    new = {**old, 'fields': [{'name': 'n', 'type': 'int', 'default': 1}, *old['fields']]}
    compare_avro(b, old, new, lambda: {'rest': {'rest': {'rest': None}}})


PROTO_TYPES = {
    'int32': ('int64', lambda: integer(32)),
    'uint32': ('uint64', lambda: integer(32, signed=False)),
    'sint32': ('sint64', lambda: integer(32)),
    'string': ('bytes', text),
    'bool': ('bool', lambda: chance(0.5)),
    'E': ('E', lambda: rng.randrange(3)),
}
LABELS = '', 'optional', 'repeated'


def proto_message(name, types):
    old, new, makers = ['int32 kept = 9;'], ['int32 kept = 9;'], {}
    for number in range(1, rng.randint(3, 8)):
        field, kind, label = next(names), rng.choice(list(types)), rng.choice(LABELS)
        wider, make = types[kind]
        if chance(0.8):
            old.append(f'{label} {kind} {field} = {number};')
            makers[field] = (lambda make=make: [make(), make()]) if label == 'repeated' else make
        if chance(0.8):
            label = rng.choice(LABELS[:2]) if label != 'repeated' and chance(0.2) else label
            new.append(f'{label} {rng.choice([kind, wider])} {next(names) if chance(0.2) else field} = {number};')

    texts = (f'message {name} {{ {" ".join(fields)} }}' for fields in (old, shuffled(new)))
    return *texts, lambda: {'kept': 1, **{field: make() for field, make in makers.items() if chance(0.8)}}


def fields_of(message):
    def value(field, v):
        if field.enum_type and v in field.enum_type.values_by_number:
            return field.enum_type.values_by_number[v].name
        return fields_of(v) if field.message_type else v

    present = [
        (f, getattr(message, f.name))
        for f in message.DESCRIPTOR.fields
        if not f.has_presence or message.HasField(f.name)
    ]
    return {f.name: [value(f, x) for x in v] if f.is_repeated else value(f, v) for f, v in present}


def test_protobuf_resolves_as_in_its_library(b, d):
    for _ in range(CHANGES):
        inner = proto_message('Inner', PROTO_TYPES)
        outer = proto_message('M', {**PROTO_TYPES, 'Inner': ('Inner', inner[2])})
        head = f'syntax = "proto3"; package {next(names)}; enum E {{ A = 0; B = 1;'
        versions = [
            f'{head} C = 2; }} {outer[0]} {inner[0]}',
            f'{head} {rng.choice(["C = 2; D = 3;", "Z = 2;", ""])} }} {" ".join(shuffled([outer[1], inner[1]]))}',
        ]
        files = [pool_of(compiled(d, {'m.proto': v})).FindFileByName('m.proto') for v in versions]
        old, new = (f.message_types_by_name['M'] for f in files)

        payloads = [message_factory.GetMessageClass(old)(**outer[2]()).SerializeToString() for _ in range(RECORDS)]
        expected = [fields_of(message_factory.GetMessageClass(new).FromString(p)) for p in payloads]
        compare(b, 'PROTOBUF', versions, payloads, expected, sorted({*old.fields_by_name, *new.fields_by_name}))
