"""What the values of decoded JSON do not show is still found, queried, and sent again."""

import base64
import json
import uuid

import pytest

from lib import Daemon, raw
from lib.asking import need_sql
from lib.orders import framed, register, string
from lib.secured import ask, until
from lib.views import KEY, WITH_KEY, create, expect, sql
from lib.waiting import check_status

PROTO = """syntax = "proto3"; package a; import "google/protobuf/any.proto";
message Event { google.protobuf.Any data = 1; string note = 2; } message City { string name = 1; }"""


def record(name, **fields):
    return {'type': 'record', 'name': name, 'fields': [{'name': n, 'type': t} for n, t in fields.items()]}


def field(number, data):
    assert len(data) < 128
    return bytes([number << 3 | 2, len(data)]) + data


def fill(b, topic, values, *configs, **more):
    c = raw.Connection(b.kafka)
    c.create_topic(topic, 1, -1, [('max.message.bytes', '9000000'), *configs])
    assert c.produce(topic, raw.batch(values, **more))[0] == 0
    c.close()


def search(b, topic, words, **more):
    answer = ask(
        b,
        f'POST /{topic}/_search',
        KEY,
        {'query': {'query_string': {'query': words}}, 'track_total_hits': True, 'timeout': '60s', **more},
    )
    check_status(answer.status, 200, answer.body)
    assert answer.body['_shards']['failed'] == 0, answer.body
    return answer.body


def count(b, topic, words):
    return search(b, topic, words)['hits']['total']['value']


def shown(b, topic, offset, part='value'):
    return ask(b, f'GET /{topic}/_doc/0-{offset}', KEY).body['_decoded'][part]['text']


def encoded(b, topic, text, status=200, **more):
    answer = ask(b, f'POST /admin/topics/{topic}/encode', KEY, {'json': text, **more})
    assert answer.status == status, answer.body
    return base64.b64decode(answer.body['base64']) if status == 200 else str(answer.body)


def test_a_union_keeps_its_branch(d):
    with Daemon(d, *WITH_KEY) as b:
        decision = register(
            b,
            't-value',
            json.dumps(
                record(
                    'Decision',
                    event=[record('Approved', by='string'), record('Rejected', by='string')],
                    n=['int', 'long'],
                )
            ),
        )
        key = framed(register(b, 't-key', json.dumps([record('Old', id='int'), record('New', id='int')])), b'\2\x5a')
        values = [framed(decision, b'\0\x08risk\0\2'), framed(decision, b'\2\x08risk\2\2')]
        fill(b, 't', values, key=key)
        assert shown(b, 't', 1) == '{"event":{"by":"risk","@type":"Rejected"},"n":1,"n@type":"long"}'
        assert [encoded(b, 't', shown(b, 't', i)) for i in (0, 1)] == values and encoded(
            b, 't', shown(b, 't', 0, 'key'), part='key'
        ) == key
        assert encoded(b, 't', shown(b, 't', 1).replace('risk', 'desk'), id=decision) == values[1].replace(
            b'risk', b'desk'
        )
        assert encoded(b, 't', '{"Old":{"id":0}}', subject='t-key') == key[:5] + b'\0\0'
        assert 'fits the branches Old and New' in encoded(b, 't', '{"id":45}', 400, part='key')
        assert "no subject 'none'" in encoded(b, 't', '1', 404, subject='none') and 'key or value' in encoded(
            b, 't', '1', 400, part='header'
        )
        assert [
            count(b, 't', q)
            for q in ('event.by:risk', 'rejected', 'event.@type:Approved', 'n@type:long', 'key.@type:New')
        ] == [2, 1, 1, 1, 2]
        select = 'SELECT "event.@type" AS event, "n@type" AS n FROM t'
        assert sql(b, select) == [{'event': 'Approved', 'n': None}, {'event': 'Rejected', 'n': 'long'}]
        assert sql(b, """SELECT _offset AS o FROM t WHERE "n@type" = 'long' """) == [{'o': 1}]
        create(b, 'v', select)
        expect(b, 'v', sql(b, select))


def test_a_schema_makes_search_find_no_less(d):
    """Each word is in one record. Keys have bytes too. The last record is large enough for an index."""
    avro = [string('{"city":"Lisbon"}') + b'\0', b'\x16\x08\1\x12\x05Porto\x18\1\0', b'\0' + string('long ' * 150000)]
    proto = [
        field(1, field(1, b'x/a.City') + field(2, field(1, b'Lisbon'))),
        field(1, field(1, b'x/b.Town') + field(2, field(1, b'Porto'))),
        field(9, b'Braga'),
        field(2, b'Faro') + field(2, b'later'),
        b'\x12\xb0\xe3\x2d' + b'long ' * 150000,
    ]
    wanted = {
        'avro': {
            'Lisbon': 1,
            'value:Lisbon': 1,
            '"city Lisbon"': 1,
            'porto': 1,
            'Evora': 3,
            'key:Evora': 3,
            'value:Evora': 0,
            'NOT porto': 2,
        },
        'proto': {'Lisbon': 1, 'Porto': 1, 'value:Braga': 1, 'Faro': 1, 'later': 1, 'Lisbon OR Braga': 2},
    }

    def check():
        for topic, counts in wanted.items():
            for name in topic, f'{topic}-indexed':
                assert {q: count(b, name, q) for q in counts} == counts, name

    with Daemon(d, *WITH_KEY) as b:
        for suffix, configs in ('', []), ('-indexed', [('searchable', 'true')]):
            fill(b, f'avro{suffix}', [framed(1, v) for v in avro], *configs, key=framed(3, b'Evora'))
            fill(b, f'proto{suffix}', [framed(2, b'\0' + v) for v in proto], *configs)
        check()
        assert (
            register(b, 'outbox', json.dumps(record('Outbox', payload='bytes', note='string'))) == 1
            and register(b, 'event', PROTO, 'PROTOBUF') == 2
        )
        assert register(b, 'avro-key', '"bytes"') == register(b, 'avro-indexed-key', '"bytes"') == 3
        wanted['proto'] |= {'data.@value.name:Lisbon': 1, '0x4a054272616761': 1, '_exists_:@unknown': 1}
        wanted['avro'] |= {'_exists_:payload': 3, '_exists_:headers': 0}
        check()
        for topic in wanted:
            until(
                lambda: search(b, f'{topic}-indexed', 'long', size=0)['_chronik'].get('counted_by_index'),
                f'{topic} gets no index',
            )
            scores = [
                [hit['_score'] for hit in search(b, name, 'Lisbon', sort=['_score'])['hits']['hits']]
                for name in (topic, f'{topic}-indexed')
            ]
            assert scores[0] == scores[1] != []
        check()
        assert search(b, 'avro', '*', aggs={'k': {'terms': {'field': 'key'}}})['aggregations']['k']['buckets'] == [
            {'key': 'RXZvcmE=', 'doc_count': 3}
        ]
        assert [encoded(b, 'proto', shown(b, 'proto', i), id=2) for i in range(3)] == [
            framed(2, b'\0' + v) for v in proto[:3]
        ]


def test_the_keys_of_maps_are_text(d):
    labels = 'syntax = "proto3"; import "google/protobuf/struct.proto"; message M { map<string, string> m = 1; google.protobuf.Struct s = 2; string t = 3; }'
    wanted = {'acme': 1, 'value:acme': 1, 'key:acme': 0, '"key two"': 1, 'ten*': 1, 'NOT acme': 2}
    with Daemon(d, *WITH_KEY) as b:
        avro, proto = (
            register(b, 'a', json.dumps(record('R', m={'type': 'map', 'values': 'string'}, t='string'))),
            register(b, 'p', labels, 'PROTOBUF'),
        )
        values = {
            'avro': [
                framed(avro, b'\2' + string(k) + string('v') + b'\0' + string(t))
                for k, t in (('tenant.acme', ''), ('key two', ''), ('x', 'long ' * 150000))
            ],
            'proto': [
                framed(proto, b'\0' + v)
                for v in (
                    field(1, field(1, b'tenant.acme')),
                    field(2, field(1, field(1, b'key two'))),
                    b'\x1a\xb0\xe3\x2d' + b'long ' * 150000,
                )
            ],
        }
        for topic, records in values.items():
            fill(b, topic, records)
            fill(b, f'{topic}-indexed', records, ('searchable', 'true'))
        for topic in values:
            until(
                lambda: search(b, f'{topic}-indexed', 'long', size=0)['_chronik'].get('counted_by_index'),
                f'{topic} gets no index',
            )
            for name in topic, f'{topic}-indexed':
                assert {q: count(b, name, q) for q in wanted} == wanted and count(b, name, 't:long') == 1, name


def test_debeziums_types_and_uuids_are_converted(d):
    number = uuid.UUID('123e4567-e89b-12d3-a456-426614174000')
    schema = record(
        'Row',
        born={'type': 'int', 'connect.name': 'io.debezium.time.Date'},
        seen=['null', {'type': 'long', 'connect.name': 'io.debezium.time.MicroTimestamp'}],
        total=record('io.debezium.data.VariableScaleDecimal', scale='int', value='bytes'),
        id={'type': 'fixed', 'name': 'Id', 'size': 16, 'logicalType': 'uuid'},
    )
    converted = {'born': '2024-10-04', 'seen': '1970-01-01T00:00:01.000002', 'total': 12.34, 'id': str(number)}
    with Daemon(d, *WITH_KEY) as b:
        value = framed(
            register(b, 'row', json.dumps(schema)),
            raw.varint(20000) + b'\2' + raw.varint(1000002) + b'\4\4\4\xd2' + number.bytes,
        )
        fill(b, 'standard', [value], ('schema.logical.types', 'standard'))
        fill(b, 'all', [value])
        assert json.loads(shown(b, 'standard', 0)) == {
            'born': 20000,
            'seen': 1000002,
            'total': {'scale': 2, 'value': 'BNI='},
            'id': base64.b64encode(number.bytes).decode(),
        }
        assert [json.loads(shown(b, 'all', 0))] == sql(b, 'SELECT born, seen, total, id FROM "all"') == [converted]
        assert json.loads(ask(b, 'GET /_topics/all/records?from=start', KEY).body['records'][0]['value']) == converted
        for words in f'"{number}"', 'total:>12', 'born:"2024-10-04"':
            assert (count(b, 'all', words), count(b, 'standard', words)) == (1, 0), words
        assert [encoded(b, topic, shown(b, topic, 0), subject='row') for topic in ('standard', 'all')] == [value] * 2


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
