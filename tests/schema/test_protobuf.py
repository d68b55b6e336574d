"""Written and random .proto files: their descriptors against protoc, and their records against Python's protobuf."""

import base64
import json
import re
from pathlib import Path

from formats import HERE, MODULES, NORMALIZED, SERIALIZED, Refused, Schema
from google.protobuf import json_format
from google.protobuf.descriptor_pb2 import FieldDescriptorProto
from google.protobuf.message_factory import GetMessageClass
from protoc import compiled, pool_of
from values import integer, is_real, real, rng, text

from lib import ROOT

KEYS = [
    'int32',
    'int64',
    'uint32',
    'uint64',
    'sint32',
    'sint64',
    'fixed32',
    'fixed64',
    'sfixed32',
    'sfixed64',
    'bool',
    'string',
]
BUILT_IN = [
    'google/protobuf/descriptor.proto',
    *re.findall(r'\{"(google/.*?)"', Path(ROOT, 'lib/schemas/schema/proto_built_in.c').read_text()),
]


def make_message(name, known, proto2, depth):
    """Few names in many scopes hide each other."""
    known.append(name)
    numbers, parts = rng.sample([*range(1, 25), 2047, 2048, 20000], 20), []

    def field(form):
        n = numbers.pop()
        return (
            form.format(rng.choice([*KEYS, 'float', 'double', 'bytes', *rng.choices(known, k=6)]))
            + f' f_{n} = {n}{rng.choice(["", "", " [deprecated=true]"])};'
        )

    for inner in rng.sample('ABC', rng.randint(0, depth)):
        parts.append(make_message(f'{name}.{inner}', known, proto2, depth - 1))
    if rng.random() < 0.4:
        parts.append('enum E { ZERO = 0; BIG = 70000; MINUS = -1; }')
        known.append(f'{name}.E')
    for _ in range(rng.randrange(9)):
        parts.append(
            field(
                rng.choice(['optional {}', 'repeated {}', f'map<{rng.choice(KEYS)}, {{}}>'] + ['{}'] * 2 * (not proto2))
            )
        )
    for i in range(rng.randrange(3)):
        parts.append(f'oneof o{i} {{ {field("{}")} {field("{}")} }}')
    if proto2 and rng.random() < 0.4:
        parts.append(f'{rng.choice(["optional", "repeated"])} group G = 99 {{ {field("optional {}")} }}')
    rng.shuffle(parts)
    return f'message {name.split(".")[-1]} {{ {" ".join(parts)} }}'


def files():
    made = {path.name: path.read_text('utf-8') for path in sorted(Path(HERE, 'proto').iterdir())}
    for i in range(40):
        known = []
        made[f'r{i}.proto'] = f'syntax = "proto{3 - i % 2}"; package p{i}.A;' + ''.join(
            make_message(f'.p{i}.A.{n}', known, i % 2, 2) for n in 'AB'
        )
    return made


def parse_all(descriptors, source):
    schemas = {}
    for name, file in descriptors.items():
        if name not in BUILT_IN:
            schemas[name] = Schema(
                'PROTOBUF', source(name), {path: schemas[path] for path in file.dependency if path in schemas}
            )
    return schemas


def messages(scope, prefix):
    for message in scope.nested_type if hasattr(scope, 'nested_type') else scope.message_type:
        yield (name := f'{prefix}.{message.name}'.lstrip('.')), message
        yield from messages(message, name)


def comparable(pool, data):
    """Reads a descriptor with its extensions, and without the parts that mean nothing."""
    file = GetMessageClass(pool.FindMessageTypeByName('google.protobuf.FileDescriptorProto')).FromString(data)
    file.name = ''
    for field in (*file.extension, *(f for _, m in messages(file, '') for f in (*m.field, *m.extension))):
        if field.json_name == re.sub('_+(.?)', lambda m: m[1].upper(), field.name):
            field.ClearField('json_name')
    for method in (m for service in file.service for m in service.method if not m.options.ByteSize()):
        method.ClearField('options')
    return file


def test_descriptors_are_those_of_protoc(d):
    theirs = compiled(
        d,
        files()
        | {
            'apis.proto': ''.join(
                f'import public "{p.relative_to(MODULES)}";'
                for p in sorted(Path(MODULES).glob('google/[ac]*/**/*.proto'))
            )
        },
    )
    pool = pool_of(theirs)
    ours = parse_all(theirs, lambda name: Path(MODULES if '/' in name else d, name).read_bytes())
    described = parse_all(theirs, lambda name: base64.b64encode(theirs[name].SerializeToString()))
    own = {name: schema for name, schema in ours.items() if '/' not in name}
    printed, normalized = (
        compiled(d, {name: schema.text(form) for name, schema in own.items()}) for form in (0, NORMALIZED)
    )
    assert len(ours) > 70
    for name, schema in ours.items():
        expected = comparable(pool, theirs[name].SerializeToString())
        assert comparable(pool, base64.b64decode(schema.text(SERIALIZED))) == expected, schema.text()
        assert comparable(pool, printed[name].SerializeToString()) == expected, schema.text()
        assert described[name].text() == schema.text() and not schema.reasons(described[name]), (
            described[name].text(),
            schema.text(),
        )
        indexes = [[m.options.map_entry or n for n, m in messages(file, '')] for file in (expected, normalized[name])]
        assert indexes[0] == indexes[1], schema.text(NORMALIZED)


def test_mistakes_are_those_of_protoc(d):
    for body in (
        'int32 a = 0;',
        'int32 a = 19000;',
        'int32 a = 536870912;',
        'int32 a = 1; int32 b = 1;',
        'int32 a = 1; int32 a = 2;',
        'N a = 1;',
        'int32 a = 1',
        'required int32 a = 1;',
        'int32 a = 1 [default = 1];',
        'map<float, M> a = 1;',
        'repeated map<int32, M> a = 1;',
        'oneof o {}',
        'enum E {}',
        'oneof o { repeated M a = 1; }',
        'enum E { A = 1; }',
        'enum E { A = 0; B = 0; }',
        'enum E { A = 0; } enum F { A = 0; }',
        'extensions 5;',
        'reserved 1 to 3; M a = 3;',
        'reserved "a"; M a = 3;',
        'reserved 5 to 2;',
        'repeated string a = 1 [packed = true];',
        'option deprecated = "x";',
        'option deprecated = true; option deprecated = true;',
        'extend M { int32 a = 1; }',
        'message M {} message N {} M.N a = 1;',
        '/*',
        'reserved "\\q";',
    ):
        source = f'syntax = "proto3"; message M {{ {body} }}'
        assert not compiled(d, {'bad.proto': source}), body
        try:
            Schema('PROTOBUF', source)
        except Refused:
            continue
        raise AssertionError(body)


def type_of(field):
    return FieldDescriptorProto.Type.Name(field.type)[5:].lower()


def entry_of(field):
    return field.message_type.fields if field.message_type and field.message_type.GetOptions().map_entry else None


def scalar(field):
    t = type_of(field)
    if t == 'enum':
        return rng.choice([v.number for v in field.enum_type.values] + [77] * (not field.enum_type.is_closed))
    if t[-1].isdigit():
        return integer(int(t[-2:]), t[0] in 'is')
    return (
        text()
        if t == 'string'
        else rng.randbytes(rng.randrange(5))
        if t == 'bytes'
        else rng.random() < 0.5
        if t == 'bool'
        else real(t == 'float')
    )


def fill(message, depth, share=0.7):
    message.SetInParent()
    if sample := {
        'Timestamp': f'{rng.randint(1, 9999):04}-02-28T23:59:01.{rng.randrange(10 ** rng.randrange(10))}Z',
        'Value': rng.choice([1.5, 'x', [None]]),
        'Struct': {'a': {'b': [True, None, {}]}},
        'ListValue': [[], ''],
    }.get(message.DESCRIPTOR.name):
        return json_format.ParseDict(sample, message)
    for f in message.DESCRIPTOR.fields:
        if not f.is_required and (rng.random() > share or f.message_type and not depth):
            continue
        at, entry = getattr(message, f.name), entry_of(f)
        for _ in range(rng.randint(1, 2)):
            if entry and entry[1].message_type:
                fill(at[scalar(entry[0])], depth - 1)
            elif entry:
                at[scalar(entry[0])] = scalar(entry[1])
            elif f.message_type:
                fill(at.add() if f.is_repeated else at, depth - 1)
            elif f.is_repeated:
                at.append(scalar(f))
            else:
                setattr(message, f.name, scalar(f))
    return message


def same_value(got, field, value):
    t = type_of(field)
    if field.message_type:
        return same(got, value)
    if t in ('float', 'double'):
        return is_real(got, value, t == 'float')
    if t == 'enum':
        return got == next((v.name for v in field.enum_type.values if v.number == value), value)
    return repr(got) == repr(base64.b64encode(value).decode() if t == 'bytes' else value)


def same_field(got, field, value):
    if entry := entry_of(field):
        return len(got) == len(value) and all(
            same_value(got[k if isinstance(k, str) else json.dumps(k)], entry[1], value[k]) for k in value
        )
    return (
        all(same_value(g, field, v) for g, v in zip(got, value, strict=True))
        if field.is_repeated
        else same_value(got, field, value)
    )


def same(got, message):
    t = message.DESCRIPTOR
    if t.file.name.endswith('wrappers.proto'):
        return same_value(got, t.fields[0], message.value)
    if t.file.name.endswith(('timestamp.proto', 'struct.proto')):
        return got == json_format.MessageToDict(message)
    shown = [f for f in t.fields if not f.has_presence or message.HasField(f.name)]
    return len(got) == len(shown) and all(same_field(got[f.name], f, getattr(message, f.name)) for f in shown)


def compare(schema, name, message, data):
    decoded = schema.decode(data, name)
    assert same(json.loads(decoded), message), (name, message, decoded)
    encoded = schema.encode(json.dumps(json.loads(decoded)), name)
    assert len(encoded) == message.ByteSize() and same(json.loads(decoded), type(message).FromString(encoded)), (
        name,
        decoded,
    )


def test_records_are_those_of_python(d):
    theirs = compiled(d, sources := files())
    pool = pool_of(theirs)
    for path, schema in parse_all(theirs, sources.get).items():
        for name, declared in messages(theirs[path], theirs[path].package):
            kind = GetMessageClass(pool.FindMessageTypeByName(name))
            for parts in () if declared.options.map_entry else (1, 1, 3):  # messages in a row merge
                data = b''.join(fill(kind(), 2).SerializeToString() for _ in range(parts))
                compare(schema, name, kind.FromString(data), data)
                fault = schema.fault(data, name)
                assert not fault or (
                    'required' in fault and (parts > 1 or not kind.FromString(data).IsInitialized())
                ), (name, fault)
                assert schema.fault(data + b'\x0a\5', name), name


def test_built_in_imports_are_those_of_google(d):
    head = 'syntax = "proto2";' + ''.join(f'import public "{path}";' for path in BUILT_IN)
    files = compiled(d, {'all.proto': head}).values()
    types = [name for f in files for name, m in messages(f, f.package) if not m.options.map_entry]
    types += [f'{f.package}.{e.name}' for f in files for e in f.enum_type if e.name != 'NullValue']
    source = head + 'message All {' + ''.join(f'repeated {t} f{i} = {i};' for i, t in enumerate(types, 1)) + '}'
    kind = GetMessageClass(pool_of(compiled(d, {'all.proto': source})).FindMessageTypeByName('All'))
    assert len(BUILT_IN) == 28
    for _ in range(10):
        compare(Schema('PROTOBUF', source), 'All', message := fill(kind(), 2, 1), message.SerializeToString())
