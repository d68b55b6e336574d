"""Random Avro schemas: their records against fastavro, their texts and their compatibility against Avro's Java library."""

import base64
import copy
import datetime as dt
import decimal
import io
import json
import subprocess

from formats import HERE, Refused, Schema
from values import integer, is_real, real, rng, text

# formats.py has installed it.
# isort: split
import fastavro

from lib.bare import jars

PRIMITIVES = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string']
TIMES = [
    ('int', 'date'),
    ('int', 'time-millis'),
    ('long', 'time-micros'),
    ('long', 'timestamp-millis'),
    ('long', 'timestamp-micros'),
    ('long', 'local-timestamp-micros'),
]


def make_type(named, depth, kind=None):
    kind = kind or rng.choice(
        [*PRIMITIVES, 'time', 'decimal', 'enum', 'fixed', 'known']
        + ['record', 'record', 'array', 'map', 'union', 'union'] * depth
    )
    if kind == 'time':
        return dict(zip(('type', 'logicalType'), rng.choice(TIMES)))
    if kind == 'known':
        return ['null', rng.choice(list(named))] if named else 'int'
    if kind == 'array':
        return {'items': make_type(named, depth - 1), 'type': kind}
    if kind == 'map':
        return {'values': make_type(named, depth - 1), 'type': kind}
    if kind == 'union':  # JSON tells these branches apart
        groups = [['null'], ['boolean'], ['int', 'long'], ['double'], ['string', 'enum'], ['array'], ['map', 'record']]
        return [
            make_type(named, max(depth - 1, 1), rng.choice(group)) for group in rng.sample(groups, rng.randint(1, 3))
        ]
    if kind == 'decimal':
        base = rng.choice([{'type': 'bytes'}, {'type': 'fixed', 'name': f'a.D{rng.getrandbits(40)}', 'size': 17}])
        return {**base, 'logicalType': kind, 'precision': 38, 'scale': rng.randint(0, 38)}
    if kind in PRIMITIVES:
        return rng.choice([kind, kind, {'type': kind}, {'note': [1], 'type': kind}])
    name = f'{rng.choice(["a", "a.b"])}.T{len(named)}'
    t = named[name] = {'name': name, 'type': kind, **rng.choice([{}, {'doc': 'A "doc"', 'z': 1}, {'aliases': ['Old']}])}
    if kind == 'enum':
        t['symbols'] = rng.sample('ABCD', rng.randint(1, 4))
    if kind == 'fixed':
        t['size'] = rng.randint(1, 5)
    if kind == 'record':
        t['fields'] = [{'type': make_type(named, depth - 1), 'name': f'f{i}'} for i in range(rng.randint(0, 5))]
    return t


def make_time(name):
    t = dt.datetime(1900, 1, 1) + dt.timedelta(microseconds=rng.randrange(10**16))
    if name == 'date':
        return t.date(), t.date().isoformat()
    if 'millis' in name:
        t = t.replace(microsecond=t.microsecond // 1000 * 1000)
    iso = t.isoformat(timespec='milliseconds' if 'millis' in name else 'microseconds')
    return (
        (t.time(), iso[11:])
        if name.startswith('time-')
        else (t, iso)
        if 'local' in name
        else (t.replace(tzinfo=dt.UTC), iso + 'Z')
    )


class Real:
    def __init__(self, single):
        self.x, self.single = real(single), single

    def __eq__(self, got):
        return is_real(got, self.x, self.single)


def make_value(t, named, depth=0):
    """Returns a value for fastavro, and the JSON that is expected for it."""
    if isinstance(t, list):
        branch = 'null' if depth > 5 and 'null' in t else rng.choice(t)
        value, expected = make_value(branch, named, depth)
        if isinstance(value, float):
            value = expected = 0.5  # "NaN" would also be a string
        return (branch if isinstance(branch, str) else branch.get('name', branch['type']), value), expected
    t = named.get(t, {'type': t}) if isinstance(t, str) else t
    kind = t['type']
    if 'scale' in t:
        return (decimal.Decimal(f'{integer(120)}e-{t["scale"]}'),) * 2
    if 'logicalType' in t:
        return make_time(t['logicalType'])
    if kind in ('float', 'double'):
        return (r := Real(kind == 'float')).x, r
    if kind in ('bytes', 'fixed'):
        return (b := rng.randbytes(t.get('size', rng.randrange(80)))), base64.b64encode(b).decode()
    if kind in ('record', 'map', 'array'):
        types = (
            {f['name']: f['type'] for f in t['fields']}
            if kind == 'record'
            else {text(): t.get('items', t.get('values')) for _ in range(rng.randrange(4))}
        )
        pairs = {name: make_value(item, named, depth + 1) for name, item in types.items()}
        return [
            [p[i] for p in pairs.values()] if kind == 'array' else {name: p[i] for name, p in pairs.items()}
            for i in (0, 1)
        ]
    return (
        {
            'null': None,
            'boolean': rng.random() < 0.5,
            'int': integer(32),
            'long': integer(64),
            'string': text(),
            'enum': rng.choice(t.get('symbols', 'A')),
        }[kind],
    ) * 2


def test_records_are_those_of_fastavro(_):
    for _ in range(400):
        t = make_type(named := {}, 3)
        ours, theirs = Schema('AVRO', Schema('AVRO', json.dumps(t)).text()), fastavro.parse_schema(t)
        for _ in range(5):
            value, expected = make_value(t, named)
            fastavro.schemaless_writer(data := io.BytesIO(), theirs, value)
            decoded = ours.decode(data.getvalue())
            assert not ours.fault(data.getvalue()) and ours.fault(data.getvalue() + b'\0'), (t, value)
            assert not data.getvalue() or ours.fault(data.getvalue()[:-1]), (t, value)
            assert expected == json.loads(decoded, parse_float=decimal.Decimal), (t, value, decoded)
            both = ours.encode(decoded), data.getvalue()
            if '"bytes", "logicalType"' in json.dumps(t):  # fastavro pads some negative decimals
                both = [repr(fastavro.schemaless_reader(io.BytesIO(b), theirs)) for b in both]
            assert both[0] == both[1], (t, decoded)


def test_doubles_have_the_digits_of_python(_):
    t = {'type': 'array', 'items': 'double'}
    numbers = [x for _ in range(20000) if 1e-4 <= abs(x := real(False)) < 2**53]
    fastavro.schemaless_writer(data := io.BytesIO(), t, numbers)
    assert Schema('AVRO', json.dumps(t)).decode(data.getvalue())[1:-1].split(',') == list(map(repr, numbers))


def containers(t):
    if isinstance(t, dict | list):
        yield t
        for child in t.values() if isinstance(t, dict) else t:
            yield from containers(child)


def mutate(root):
    t = rng.choice(list(containers(root)))
    if isinstance(t, list):
        if len(t) > 1:
            t.pop(rng.randrange(len(t)))
    elif 'name' in t and rng.random() < 0.3:
        t.update(name=t['name'] + 'x', aliases=[rng.choice([t['name'], 'other'])])
    elif 'fields' in t:
        t['fields'].append({'name': 'new', 'type': 'int', **rng.choice([{}, {'default': 1}])})
    elif 'symbols' in t:
        t.update(symbols=t['symbols'][:1], default=t['symbols'][0])
    elif 'size' in t:
        t['size'] += 1
    elif key := 'items' if 'items' in t else 'values' if 'values' in t else 'name' in t and 'type':
        t[key] = rng.choice([rng.choice(PRIMITIVES), [rng.choice(PRIMITIVES), t[key]]])


def test_verdicts_and_texts_are_those_of_java(_):
    pairs = [
        (a, b) for a in (*PRIMITIVES, ['null', 'float'], ['int', 'bytes']) for b in (*PRIMITIVES, ['int', 'long'], [])
    ]
    while len(pairs) < 1500:
        new = copy.deepcopy(old := make_type({}, 2, 'record'))
        for _ in range(rng.randint(1, 3)):
            mutate(new)
        try:
            Schema('AVRO', json.dumps(new))
            pairs += (old, new), (new, old)
        except Refused as e:
            assert any(word in e.args[0] for word in (b'twice', b'unknown', b'contain a union')), e
    pairs = [tuple(map(json.dumps, pair)) for pair in pairs]
    java = subprocess.run(
        [
            'java',
            '-XX:TieredStopAtLevel=1',
            '-XX:+UseSerialGC',
            '-cp',
            jars(f'{HERE}/avro.xml'),
            f'{HERE}/Verdicts.java',
        ],
        input='\n'.join(map('\t'.join, pairs)),
        capture_output=True,
        text=True,
        check=False,
    )
    assert java.returncode == 0 and 300 < java.stdout.count('INCOMPATIBLE') < 1200, java.stderr
    for (reader, writer), line in zip(pairs, java.stdout.splitlines(), strict=True):
        reasons = (ours := Schema('AVRO', reader)).reasons(Schema('AVRO', writer))
        assert line.split('\t') == ['INCOMPATIBLE' if reasons else 'COMPATIBLE', ours.text()], (
            line,
            ours.text(),
            writer,
            reasons,
        )
