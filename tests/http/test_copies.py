"""A record that is read or taken, and posted again, keeps its bytes or is refused (N21)."""

import base64
import json
import random
import struct
import uuid

from curl import curl
from jobs import Worker
from reading import KEY, SHOW_KEY, WITH_KEY, drain, put
from stored import stored

from lib import Daemon, raw, until
from lib.orders import framed, string
from lib.queues import OPTIONS, batch_of
from lib.raw import varint
from lib.registry import Registry, record
from lib.runner import SEED

PROTO = 'syntax = "proto3"; package p; message Created { int64 id = 1; string name = 2; } message Deleted { int64 id = 1; string name = 2; }'
WORDS = '', 'q', '"q"', '5', 'null', 'true', '{"id":1}', 'test', 'a\\"\n\0\u00e9', '"'


def b64(data):
    return base64.b64encode(data).decode()


def post(b, topic, lines, query=''):
    return curl(b, f'/_topics/{topic}/records?envelope=true{query}', *SHOW_KEY, data='\n'.join(map(json.dumps, lines)))


def contents(c, topic):
    return [r[1:] for r in stored(c, topic)]


def refused(answer, status, words):
    assert answer.status == status and words in answer.body['error'], answer


def kinds(draw):
    """Returns (format, schema, a function that draws the indexes of a Protobuf type and a payload) for each schema."""

    def word():
        return string(draw.choice(WORDS))

    def number():
        return varint(draw.choice((0, 5, -1, 123, 2**31 - 1)))

    def union(*branches):
        return lambda: (b'', varint(i := draw.randrange(len(branches))) + branches[i]())

    def blocks():
        return b'', b''.join(varint(1) + number() for _ in range(draw.randrange(3))) + b'\0'

    def message():
        fields = b'\x08\7', b'\x08\0', b'\x12\1q', b'\x78\1'  # the last one is unknown
        return draw.choice((b'\0', b'\2\2')), b''.join(draw.sample(fields, draw.randrange(4)))

    def document():
        return b'', json.dumps(
            draw.choice((*WORDS, 5, None, {'id': [1, 2.50]})), indent=draw.choice((None, 1))
        ).encode()

    return [
        ('AVRO', '"string"', lambda: (b'', word())),
        ('AVRO', '"bytes"', lambda: (b'', word())),
        ('AVRO', '"double"', lambda: (b'', draw.choice((draw.randbytes(8), b'\xff' * 8, struct.pack('<d', -0.0))))),
        ('AVRO', ['null', 'string', 'long', 'int', 'bytes'], union(bytes, word, number, number, word)),
        (
            'AVRO',
            [record(('id', 'long'), name='Created'), record(('id', 'long'), name='Deleted')],
            union(number, number),
        ),
        ('AVRO', {'type': 'array', 'items': 'long'}, blocks),
        ('PROTOBUF', PROTO, message),
        ('JSON', {}, document),
    ]


def test_copies_have_the_same_bytes(d):
    draw = random.Random(SEED)
    with Daemon(d, *OPTIONS, *WITH_KEY) as b:
        c, registry, schemas = raw.Connection(b.kafka), Registry(b.addresses['http'], headers=KEY), []
        for n, (kind, schema, make) in enumerate(kinds(draw)):
            number = registry.add(f's{n}', schema, schemaType=kind)
            schemas.append((number, uuid.UUID(registry(f'GET /subjects/s{n}/versions/1')['guid']).bytes, make))
        for subject in 't-key', 't-value', 'same-key', 'same-value':
            registry.add(subject, '"string"')

        def line():
            made = {'headers': [['h', None]]}
            for part in 'key', 'value':
                number, guid, make = draw.choice(schemas)
                indexes, data = make()
                name = draw.choice((None, None, b'\1' + guid, framed(number, b'')))
                made['headers'] += [[f'__{part}_schema_id', {'base64': b64(name + indexes)}]] if name else []
                made[f'{part}_base64'] = b64(data if name else framed(number, indexes + data))
            return made

        assert post(b, 't', [line() for _ in range(400)]).status == 200
        read, wanted = drain(b, 't')[0], contents(c, 't')
        assert len(read) == 400 and all('key' in r and 'value' in r and 'format' in r['value_schema'] for r in read)
        assert 50 < sum('stored' not in r['value_schema'] for r in read) < 350
        taken = sorted(Worker(b, topic='t', options=SHOW_KEY).gather(400), key=lambda job: job['offset'])
        for topic, lines, query in (
            ('same', read, ''),
            ('plain', read, ''),
            ('raw', read, '&raw=true'),
            ('taken', taken, ''),
        ):
            answer = post(b, topic, lines, query)
            assert answer.status == 200 and 'value_schema_id' not in answer.body, answer
            assert contents(c, topic) == wanted, f'CHANGED in {topic}, with the seed {SEED}'


def test_a_line_names_a_schema_while_the_registry_is_empty(d):
    with Daemon(d, *WITH_KEY) as b:
        answer = post(b, 't', [{'partition': 0, 'offset': 0, 'value': '"x"', 'value_schema': {'id': 7}}])
        assert answer.status == 422 and 'the registry has none' in answer.body['error'], answer


def test_edits_and_refusals(d):
    with Daemon(d, *WITH_KEY) as b:
        c, registry = raw.Connection(b.kafka), Registry(b.addresses['http'], headers=KEY)
        proto, text = registry.add('t-value', PROTO, schemaType='PROTOBUF'), registry.add('u-value', '"string"')
        header = ['__value_schema_id', {'base64': b64(framed(proto, b'\2\2'))}]
        assert (
            post(
                b,
                't',
                [
                    {'value_base64': b64(framed(proto, b'\2\2\x78\1\x08\2'))},
                    {'value_base64': 'CAc=', 'headers': [header]},
                    {'value_base64': b64(b'"plain"')},
                ],
            ).status
            == 200
        )
        reordered, by_header, plain = drain(b, 't')[0]
        assert '"@unknown":"0x7801"' in reordered['value']
        refused(post(b, 'u', [by_header, {**reordered, 'value': {'id': 1}}]), 422, 'line 2: the value does not fit')
        refused(post(b, 'u', [{**by_header, 'value_schema': {'id': text}}]), 400, 'Remove the header')
        refused(
            post(b, 'u', [{**by_header, 'value_schema': {'id': proto, 'message': 'p.Created'}}]),
            400,
            'Remove the header',
        )
        refused(post(b, 'u', [{'value': '"x"', 'headers': [header]}]), 422, '__value_schema_id')
        refused(
            post(b, 'u', [{'value': '"x"'}, {'value': '1', 'value_schema': {'id': 99}}]),
            422,
            'line 2: the value names the schema 99',
        )
        refused(post(b, 'u', [{'value': '1', 'value_schema': {'id': text, 'format': 'JSON'}}]), 422, 'AVRO')
        refused(post(b, 'u', [{'value': '1', 'value_schema': {}}]), 400, 'id or a guid')
        refused(post(b, 'u', [plain]), 422, 'raw=true')
        assert (
            post(b, 'u', [plain, {**by_header, 'value': {'id': 8}}, {**by_header, 'headers': []}], '&raw=true').status
            == 200
        )
        assert [r.value for r in stored(c, 'u')] == [b'"plain"', b'\x08\x08', framed(proto, b'\2\2\x08\7')]


def test_header_names_keep_their_bytes(d):
    with Daemon(d, *WITH_KEY) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', replication=-1) == 0 and c.produce('t', batch_of(b'', b'', (b'\xff', b'')))[0] == 0
        assert post(b, 'u', drain(b, 't')[0]).status == 200
        assert [r['headers'] for r in drain(b, 'u')[0]] == [[[{'base64': '/w=='}, '']]]


def test_values_without_an_id(d):
    """The topic's value.schema decodes them. A binary number only looks as if it had an id."""
    with Daemon(d, *WITH_KEY) as b:
        c, registry = raw.Connection(b.kafka), Registry(b.addresses['http'], headers=KEY)
        number = framed(registry.add('other-value', record(('f', 'long'))), varint(8192))
        registry.add('events', PROTO, schemaType='PROTOBUF')
        for topic, value, configs in (
            ('bare', b'\x08\7', [('value.schema', 'events:Deleted')]),
            ('numbers', number, []),
            ('other', number, []),
        ):
            assert c.create_topic(topic, 1, -1, configs) == 0
            put(c, topic, value)
            (read,) = until(lambda topic=topic: drain(b, topic)[0])
            assert ('value_schema' in read) == (topic != 'numbers') and len(number) == 8, read
            assert post(b, f'{topic}-copy', [read]).status == 200 and contents(c, f'{topic}-copy') == contents(c, topic)
