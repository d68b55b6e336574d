"""The schema registry's API and its topic, in any set-up."""

import contextlib
import json
import pathlib

from lib import Daemon, raw, until
from lib.ctl import ctl, listed
from lib.registry import KEY, WITH_KEY, Registry, body, record
from lib.secured import ask, metric

V1, V2, BROKEN = (
    record(('id', 'int')),
    record(('id', 'int'), ('city', 'string', '')),
    record(('id', 'int'), ('total', 'long')),
)
MONEY = 'syntax = "proto3"; package shop; message Money { int64 cents = 1; string currency = 2; }'
BILL = 'syntax = "proto3"; import "money.proto"; import "google/protobuf/timestamp.proto"; message Bill { shop.Money m = 1; google.protobuf.Timestamp at = 2; }'


@contextlib.contextmanager
def serving(d, *options):
    with Daemon(f'{d}/data', *WITH_KEY, *options) as b:
        yield b, Registry(b.addresses['http'])
        assert b.stop() == 0


def crash(b):
    b.kill()
    b.start()
    return Registry(b.addresses['http'])


def stored(b):
    return [json.loads(line) for line in ctl(b.kafka, 'consume', '_schemas', '--json').splitlines()]


def write(b, *pairs):
    """Keys and values, as another registry writes them."""

    def text(part):
        return json.dumps(part) if isinstance(part, dict) else part

    ctl(
        b.kafka,
        'produce',
        '_schemas',
        '--json',
        given=''.join(json.dumps({'key': text(k), 'value': text(v)}) + '\n' for k, v in pairs).encode(),
    )


def foreign(subject, version, number, schema, **more):
    place = {'subject': subject, 'version': version}
    return {'keytype': 'SCHEMA', **place, 'magic': 1}, {**place, 'id': number, **body(schema, **more)}


def test_register_and_read(d):
    with serving(d) as (b, r):
        assert (
            r('GET /subjects') == []
            and r('GET /config') == {'compatibilityLevel': 'BACKWARD'}
            and r('GET /mode') == {'mode': 'READWRITE'}
        )
        r.refuses(42201, 'POST /subjects/a/versions', body('{'))
        assert '_schemas' not in raw.Connection(b.kafka).metadata()[1]
        assert [r.add('a', V1), r.add('a', V2), r.add('a', json.dumps(V1, indent=2)), r.add('b%2F%C3%BC+', V1)] == [
            1,
            2,
            1,
            1,
        ]
        assert (
            r.add('c', {'type': 'string'}) == r.add('c', '"string"') == 3
            and r('GET /schemas/ids/3/schema') == '"string"'
        )
        assert metric(b, 'chronik_registry_changes_total', KEY) == metric(b, 'chronik_registry_versions', KEY) == 4
        r = crash(b)
        assert r('GET /subjects') == ['a', 'b/ü+', 'c'] and r('GET /subjects?offset=1&limit=1') == r(
            'GET /subjects?subjectPrefix=b%2F'
        ) == ['b/ü+']
        assert r('GET /subjects/a/versions') == [1, 2] and r.schema(2) == V2
        latest = r('GET /subjects/a/versions/latest')
        assert (
            latest
            == r('GET /subjects/a/versions/-1')
            == r('GET /subjects/a/versions/2')
            == r('POST /subjects/a', body(V2))
        )
        assert r(f'GET /schemas/guids/{latest["guid"]}') == r('GET /schemas/ids/2')
        assert r(f'GET /schemas/guids/{latest["guid"]}/ids') == [{'context': '.', 'id': 2}]
        assert r('GET /schemas/ids/1/subjects') == ['a', 'b/ü+'] and r('GET /schemas/ids/2/versions') == [
            {'subject': 'a', 'version': 2}
        ]
        assert [s['id'] for s in r('GET /schemas')] == [1, 2, 1, 3] and r('GET /schemas?latestOnly=true&limit=1') == [
            latest
        ]
        assert stored(b)[0]['key'] == '{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}'
        owner = {'properties': {'owner': 'billing'}}
        assert (
            r.add('d', V1, metadata=owner, ruleSet=None) == r.add('d', V1) == 4
            and r('GET /schemas/ids/4')['metadata'] == owner
        )
        for code, request, content in (
            (40401, 'GET /subjects/x/versions', None),
            (40401, 'POST /subjects/x', body(V1)),
            (40402, 'GET /subjects/a/versions/3', None),
            (40403, 'GET /schemas/ids/9', None),
            (40403, 'POST /subjects/a', body(BROKEN)),
            (42202, 'GET /subjects/a/versions/0', None),
            (42201, 'POST /subjects/a/versions', {}),
            (42201, 'POST /subjects/a/versions', body(V1, schemaType='XML')),
            (42205, 'POST /subjects/a/versions', body(V1, ruleSet={'domainRules': [{'type': 'ENCRYPT'}]})),
            (42208, 'POST /subjects/a%00b/versions', body(V1)),
            (42208, 'POST /subjects/%FF/versions', body(V1)),
            (42208, f'GET /subjects/{"x" * 513}/versions', None),
            (42208, 'POST /subjects/:.x:/versions', body(V1)),
            (400, 'POST /subjects/a/versions', '['),
            (404, 'GET /associations/resources/-/t', None),
            (405, 'PUT /subjects', None),
        ):
            r.refuses(code, request, content)
        for index in 'config', 'registry':
            assert (
                ask(b, f'PUT /{index}', KEY).status == 200
                and ask(b, f'PUT /{index}/_doc/1', KEY, {'a': 1}).status == 201
            )
            assert ask(b, f'GET /{index}/_search', KEY).body['hits']['total']['value'] == 1


def test_levels_and_modes(d):
    with serving(d) as (_, r):
        a, b = ('a', 'int'), ('b', 'int')
        candidates = {
            'backward': record(b),
            'all backward': record(),
            'forward': record(('c', 'int')),
            'all forward': record(a, ('c', 'int')),
        }
        r('PUT /config', {'compatibility': 'none'})
        r.add('s', record(a))
        r.add('s', record((*b, 0)))
        for level, wanted in {
            'NONE': list(candidates),
            'BACKWARD': ['backward', 'all backward'],
            'BACKWARD_TRANSITIVE': ['all backward'],
            'FORWARD': list(candidates),
            'FORWARD_TRANSITIVE': ['all forward'],
            'FULL': ['backward', 'all backward'],
            'FULL_TRANSITIVE': [],
        }.items():
            assert r('PUT /config/s', {'compatibility': level}) == {'compatibility': level}
            assert [
                name
                for name, s in candidates.items()
                if r('POST /compatibility/subjects/s/versions', body(s))['is_compatible']
            ] == wanted, level
        assert r('DELETE /config/s') == {'compatibilityLevel': 'FULL_TRANSITIVE'} and r(
            'GET /config/s?defaultToGlobal=true'
        ) == r('DELETE /config')
        r.refuses(40408, 'GET /config/s')
        r.refuses(42203, 'PUT /config', {'compatibility': 'SIDEWAYS'}, 'Invalid compatibility level')
        r.refuses(42202, 'GET /subjects/s/versions/a', words="The specified version 'a' is not a valid version id")
        r.refuses(42205, 'PUT /config', {'defaultRuleSet': {}}, 'defaultRuleSet')
        assert r('POST /compatibility/subjects/o/versions/latest', body(V1))['is_compatible'] and r.add('o', V1) == 3
        r.refuses(409, 'POST /subjects/o/versions', body(BROKEN), 'total')
        r.refuses(409, 'POST /subjects/o/versions', body(MONEY, schemaType='PROTOBUF'))
        assert 'total' in r('POST /compatibility/subjects/o/versions/1?verbose=true', body(BROKEN))['messages'][0]

        r.refuses(40409, 'GET /mode/o')
        r.refuses(42204, 'PUT /mode', {'mode': 'x'})
        r.refuses(42205, 'POST /subjects/i/versions', body(V2, id=50), 'IMPORT')
        r('PUT /mode', {'mode': 'READONLY'})
        assert r.add('o', V1) == 3
        r.refuses(42205, 'POST /subjects/o/versions', body(V2), 'READONLY')
        r.refuses(42205, 'DELETE /subjects/o')
        r.refuses(42205, 'PUT /mode', {'mode': 'IMPORT'}, 'force')
        r('PUT /mode/i', {'mode': 'IMPORT'})
        assert [r.add('i', V2, id=50, version=7), r.add('i', BROKEN, id=40), r.add('i', V2, id=50, version=7)] == [
            50,
            40,
            50,
        ]
        r.refuses(42205, 'POST /subjects/i/versions', body(V1, id=50), 'another schema')
        r.refuses(42207, 'POST /subjects/i/versions', body(V1, id=3, version=7))
        r('DELETE /mode')
        assert r('GET /subjects/i/versions') == [7, 8] and r.add('n', '"long"') == 51


def test_references_and_both_forms_of_protobuf(d):
    with serving(d) as (_, r):
        how = {'schemaType': 'PROTOBUF', 'references': [{'name': 'money.proto', 'subject': 'money', 'version': -1}]}
        r.refuses(42201, 'POST /subjects/bill/versions', body(BILL, **how), 'money')
        assert [r.add('money', MONEY, schemaType='PROTOBUF'), r.add('bill', BILL, **how)] == [1, 2]
        descriptor = r('GET /schemas/ids/2?format=serialized')
        assert (
            descriptor['references'][0]['version'] == 1
            and ';' not in descriptor['schema']
            and r.add('copy', descriptor['schema'], **how) == 2
        )
        turned = 'syntax = "proto3"; package shop; message Money { string currency = 2; int64 cents = 1; }'
        assert r.add('money', turned, '?normalize=true', schemaType='PROTOBUF') == 1
        assert r('GET /subjects/money/versions/1/referencedby') == [2]
        for query in '', '?permanent=true':
            r.refuses(42206, f'DELETE /subjects/money{query}')
            r.refuses(42206, f'DELETE /subjects/money/versions/1{query}')
            assert [r(f'DELETE /subjects/{s}{query}') for s in ('bill', 'copy', 'money')] == [[1]] * 3


def test_a_deleted_id_is_not_given_again(d):
    with serving(d) as (b, r):
        assert [r.add('a', V1), r.add('a', V2)] == [1, 2]
        r.refuses(40407, 'DELETE /subjects/a/versions/2?permanent=true')
        r.refuses(40405, 'DELETE /subjects/a?permanent=true')
        assert (
            r('DELETE /subjects/a/versions/latest') == 2
            and r.schema(2) == V2
            and r('GET /subjects/a/versions/latest')['id'] == 1
        )
        r.refuses(40406, 'DELETE /subjects/a/versions/2')
        assert (
            r.add('a', V2) == 2
            and r('GET /subjects/a/versions') == [1, 3]
            and r('GET /subjects/a/versions?deleted=true') == [1, 2, 3]
        )
        r('PUT /config/a', {'compatibility': 'NONE'})
        assert (
            r('DELETE /subjects/a') == [1, 3]
            and r('GET /subjects') == []
            and r('GET /subjects?deletedOnly=true') == ['a']
        )
        r.refuses(40404, 'DELETE /subjects/a')
        r.refuses(40408, 'GET /config/a')
        assert r('DELETE /subjects/a/versions/1?permanent=true') == 1 and r('DELETE /subjects/a?permanent=true') == [
            2,
            3,
        ]
        until(
            lambda: ask(b, 'POST /admin/compaction?nodes=all', KEY) and '"id"' not in str(stored(b)),
            'the topic is not compacted',
        )
        r = crash(b)
        r.refuses(40403, 'GET /schemas/ids/2')
        assert r.add('a', BROKEN) == 3 and r('GET /subjects/a/versions') == [1]


def test_a_parameter_does_not_narrow_a_change(d):
    with serving(d) as (_, r):
        assert [r.add('a', V1), r.add('a', V2)] == [1, 2]
        r('PUT /config', {'compatibility': 'FULL'})
        for request in (
            'DELETE /subjects/a?version=2',
            'DELETE /subjects/a?permanent=false&id=2',
            'DELETE /config?subject=a',
        ):
            r.refuses(400, request)
        r.refuses(400, 'PUT /config?subject=a', {'compatibility': 'NONE'})
        assert r('GET /subjects/a/versions') == [1, 2] and r('GET /config') == {'compatibilityLevel': 'FULL'}
        assert r('DELETE /subjects/a/versions/2?version=2') == 2 and r('DELETE /subjects/a?subject=a&_=1') == [1]


def test_moving_in_from_another_registry(d):
    with serving(d) as (b, r):
        assert raw.Connection(b.kafka).create_topic('_schemas', replication=-1) == 0
        r.refuses(42205, 'POST /subjects/a/versions', body(V1), 'cleanup.policy=compact')
        write(
            b,
            (None, 'no key'),
            ('{', '{}'),
            ({'keytype': 'OTHER'}, {}),
            ({'keytype': 'NOOP', 'magic': 0}, None),
            foreign('a', 1, 7, json.dumps(V1, indent=1)),
            foreign('odd', 1, 8, '<xml/>', schemaType='XML'),
            foreign('gone', 1, 20, V2),
            foreign('loop', 1, 9, '"x"', references=[{'name': 'x', 'subject': 'loop', 'version': 1}]),
            foreign('0', 1, 7, '"int"'),
            ({'keytype': 'DELETE_SUBJECT', 'subject': 'gone'}, {'version': 1}),
            ({'keytype': 'CLEAR_SUBJECT', 'subject': 'gone'}, {}),
            ({'keytype': 'CONFIG', 'subject': None}, {'compatibilityLevel': 'FULL'}),
        )
        assert (
            r('GET /subjects?deleted=true') == ['0', 'a', 'loop', 'odd']
            and r('GET /config')['compatibilityLevel'] == 'FULL'
        )
        assert r.add('a', V1) == 7 and r.schema(7) == V1 and r('GET /schemas/ids/8/schema') == '<xml/>'
        assert metric(b, 'chronik_registry_skipped_records', KEY) == 3
        r.refuses(42205, 'POST /subjects/a/versions', body(V2), 'schema.registry=on')
        r.refuses(409, 'POST /subjects/loop/versions', body(V2), 'cycle')
        ctl(b.kafka, 'config', 'set', '_schemas', 'cleanup.policy=compact', '--yes')
    with serving(d, '--schema-registry', 'on') as (b, r):
        assert r.add('a', V2) == 21 and r.add('b', '"int"') == 22
        assert ask(b, 'DELETE /admin/topics/_schemas', KEY).status == 200
        assert r('GET /subjects') == []


def test_a_large_topic(d):
    with serving(d, '--schema-registry', 'on') as (b, r):
        large = record(doc='x' * 1_040_000)
        assert r.schema(r.add('large', large)) == large
        write(b, *(foreign(f's{n * 7919 % 10000}', 1, n + 2, record(doc=str(n))) for n in range(10000)))
        assert r.add('new', V1) == 10002 and r.schema(5002)['doc'] == '5000'
        assert len({row['subject'] for row in listed(b.kafka, 'schema', 'list', *to(b))}) == 10002


def to(b):
    return [*WITH_KEY, '--http-port', b.addresses['http'].split(':')[1]]


def test_chronik_ctl(d):
    with serving(d) as (b, r):

        def schema(*argv, **more):
            return ctl(b.kafka, 'schema', *argv, *to(b), **more)

        for name, text in ('1.AVSC', json.dumps(V1)), ('2.json', json.dumps(BROKEN)), ('bill.proto', BILL):
            pathlib.Path(d, name).write_text(text)
        assert (
            schema('add', 'a/b', f'{d}/1.AVSC') == 'a/b: version 1, id 1\n'
            and schema('check', 'a/b', f'{d}/1.AVSC') == 'compatible\n'
        )
        schema('add', 'a/b', f'{d}/2.json', code=2, words=['--type'])
        for command in 'check', 'add':
            schema(command, 'a/b', f'{d}/2.json', '--type', 'avro', code=1, words=['total'])
        assert schema('compatibility', '--global', 'full') == schema('compatibility', 'a/b') == 'FULL\n'
        assert (
            schema('compatibility', 'a/b', 'none') == 'NONE\n' and schema('compatibility', 'a/b', 'default') == 'FULL\n'
        )
        schema('mode', 'readonly', code=1, words=["Subject 'readonly' not found"])
        assert schema('mode') == 'READWRITE\n'
        schema('add', 'money', '-', '--type', 'protobuf', given=MONEY.encode())
        schema('add', 'bill', f'{d}/bill.proto', '--reference', 'money.proto=money:1')
        assert json.loads(schema('get', 'a/b')) == json.loads(schema('get', '--id', '1')) == V1
        assert json.loads(schema('list', '--json'))[1] == {'subject': 'bill', 'version': 1, 'id': 3, 'type': 'PROTOBUF'}
        schema('delete', 'bill', code=2)
        schema('delete', 'bill', '--permanent', '--yes')
        schema('delete', 'money', '--version', '1', '--yes')
        assert r('GET /subjects?deleted=true') == ['a/b', 'money'] and r('GET /subjects') == ['a/b']
