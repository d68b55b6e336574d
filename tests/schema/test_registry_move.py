"""A team moves its registry in: what the old one found, its contexts, its settings and its keys; check-move.

Karapace's records are real. Those of Confluent's registry are written here in its format."""

import contextlib
import json
import urllib.parse

import karapace

from lib import Daemon, until
from lib.ctl import ctl
from lib.registry import KEY, WITH_KEY, Registry, body, record
from lib.secured import ask

ORDER, REFUND = record(('amount', 'long')), record(('refund', 'long'), name='Refund')
RULES = {'domainRules': [{'name': 'hide', 'kind': 'TRANSFORM', 'type': 'ENCRYPT', 'tags': ['PII'], 'disabled': False}]}


def text(part):
    return json.dumps(part, separators=(',', ':')) if isinstance(part, dict) else part


def write(b, pairs):
    ctl(
        b.kafka,
        'produce',
        '_schemas',
        '--json',
        given=''.join(json.dumps({'key': text(k), 'value': text(v)}) + '\n' for k, v in pairs).encode(),
    )


@contextlib.contextmanager
def moved(d, pairs, *settings):
    with Daemon(f'{d}/data', *WITH_KEY, '--schema-registry', 'on') as b:
        ctl(b.kafka, 'topic', 'create', '_schemas', '-p', '1', *(settings or ('-c', 'cleanup.policy=compact')))
        write(b, pairs)
        yield b, Registry(b.addresses['http'])
        assert b.stop() == 0


def version(subject, number, schema, at=1, **more):
    place = {'subject': subject, 'version': at}
    return {'keytype': 'SCHEMA', **place, 'magic': 1}, {**place, 'id': number, **body(schema, **more)}


def config(subject, **members):
    return {'keytype': 'CONFIG', 'subject': subject, 'magic': 0}, {'subject': subject, **members}


def context(name):
    return {'keytype': 'CONTEXT', 'tenant': 'default', 'context': name, 'magic': 0}, {
        'tenant': 'default',
        'context': name,
    }


def stored(b):
    return [json.loads(line) for line in ctl(b.kafka, 'consume', '_schemas', '--json').splitlines()]


def findings(b, code=1):
    return json.loads(ctl(b.kafka, 'schema', 'check-move', '--json', code=code))


def test_karapaces_schemas_are_found(d):
    with moved(d, karapace.records()) as (b, r):
        assert [(f['subject'], 'id 17' in f['finding']) for f in findings(b)] == [('gone-value', True)]
        live = [
            (number, urllib.parse.quote(s, safe=''), content)
            for number, (s, content) in enumerate(karapace.SENT[:-2], 1)
        ]
        for number, subject, content in live:
            assert (
                r(f'POST /subjects/{subject}', content)['id']
                == r(f'POST /subjects/{subject}/versions', content)['id']
                == number
            ), subject
        assert len(stored(b)) == len(karapace.records())
        assert r('GET /config')['compatibilityLevel'] == 'FULL' and r('GET /subjects?deletedOnly=true') == [
            'retired-value'
        ]

        # A key must keep its bytes in a new topic too. The second round finds what the first has written.
        for number, subject, content in 2 * live:
            assert r(f'POST /subjects/copy-{number}/versions', content)['id'] == number, subject

        assert r.add('people-value', record(('first-name', 'string'), ('last-name', 'string', ''), name='Person')) == 18
        r.refuses(
            409,
            'POST /subjects/people-value/versions',
            body(record(('first-name', 'int'), name='Person')),
            'first-name',
        )
        r.refuses(42201, 'POST /subjects/new/versions', body(record(('a-b', 'int'))), 'only letters')
        r.refuses(
            40403,
            'POST /subjects/limits-value',
            body('{"type":"number","maximum":1001,"description":"a"}', schemaType='JSON'),
        )
        assert r.add('own', {'title': 'a', 'type': 'null'}, schemaType='JSON') != r.add(
            'own', {'type': 'null', 'title': 'a'}, schemaType='JSON'
        )

        ctl(b.kafka, 'topic', 'create', 'read', '-p', '1')
        ctl(
            b.kafka,
            'produce',
            'read',
            '--json',
            given=b'{"value":"\\u0000\\u0000\\u0000\\u0000\\u0006\\u0006Ada"}\n'
            b'{"value":"\\u0000\\u0000\\u0000\\u0000\\u000e\\u0000\\u0012\\u0002\\u0008\\u0007"}\n',
        )
        assert [json.loads(ask(b, f'GET /read/_doc/0-{n}', KEY).body['_decoded']['value']['text']) for n in (0, 1)] == [
            {'first-name': 'Ada'},
            {'sum': {'cents': 7}},
        ]
        resolved = json.loads(r('GET /schemas/ids/8?format=resolved')['schema'])
        assert resolved['fields'][0]['type'] == karapace.ADDRESS


def test_what_karapace_has_rewritten_is_found(d):
    option = 'syntax = "proto3"; message M { string a = 1 [(x) = {a: 1, b: [1, 2]}]; }'
    with moved(
        d,
        [
            *(version(f's{i}', i, kept, schemaType='PROTOBUF') for i, (_, kept) in enumerate(karapace.STRIPPED, 1)),
            version('option', 4, option.replace('1, b: [1, 2]', '"1", b: ["1", "2"]'), schemaType='PROTOBUF'),
            version('large', 5, '{"maximum":1.8446744073709552e19}', schemaType='JSON'),
        ],
    ) as (b, r):

        def descriptor(file):
            number = r.add(f'own{len(r("GET /subjects"))}', file, schemaType='PROTOBUF')
            return r(f'GET /schemas/ids/{number}?format=serialized')['schema']

        assert findings(b, 0) == []
        for i, (file, _) in enumerate(karapace.STRIPPED, 1):
            sent = body(descriptor(file), schemaType='PROTOBUF')
            assert r(f'POST /subjects/s{i}', sent)['id'] == r(f'POST /subjects/s{i}/versions', sent)['id'] == i, file
            r.refuses(40403, f'POST /subjects/s{i}', body(file, schemaType='PROTOBUF'))
        assert (
            r.add('option', option, schemaType='PROTOBUF') == 4
            and r.add('large', {'maximum': 2**64}, schemaType='JSON') == 5
        )

        r('PUT /config', {'compatibility': 'FULL'})
        file = karapace.STRIPPED[0][0]
        r.refuses(
            409,
            'POST /subjects/s1/versions',
            body(descriptor(file.replace('map<string,E>', 'map<string,bytes>')), schemaType='PROTOBUF'),
            'value',
        )
        assert r.add('s1', descriptor(file.replace('reserved 9;', 'int32 more = 8;')), schemaType='PROTOBUF') > 5


def test_what_karapace_derives_from_deletes_is_listed(d):
    def life(subject, number, tombstone=''):
        return (
            config(subject, compatibilityLevel='NONE'),
            version(subject, number, f'"{subject}"'),
            (version(subject, number, '')[0], tombstone),
        )

    with moved(
        d,
        [
            *life('int', 1),
            version('int', 1, '"int"'),
            *life('long', 2),
            config('long', compatibilityLevel='FULL'),
            *life('bytes', 3, None),
            version('float', 4, '"float"', 2),
            *life('float', 4),
        ],
    ) as (b, _):
        found = {f['subject']: f['finding'] for f in findings(b)}
        assert (
            sorted(f['subject'] for f in findings(b)) == ['int', 'long']
            and 'level NONE' in found['int']
            and 'id 2,' in found['long']
        ), found


def test_an_unreadable_schema_is_listed_and_found(d):
    with moved(d, [version('a', 1, '{"$ref":"#/$defs/missing","title":"a"}', schemaType='JSON')]) as (b, r):
        [finding] = findings(b)
        assert (finding['subject'], finding['version']) == ('a', 1) and 'has no target' in finding['finding']
        assert r.add('a', {'title': 'a', '$ref': '#/$defs/missing'}, schemaType='JSON') == 1
        r.refuses(
            42201,
            'POST /subjects/a/versions',
            body({'title': 'b', '$ref': '#/$defs/missing'}, schemaType='JSON'),
            'has no target',
        )


def test_contexts_keep_their_ids(d):
    money, reference = (
        {'type': 'fixed', 'name': 'Money', 'size': 8},
        [{'name': 'Money', 'subject': 'money', 'version': 1}],
    )
    with moved(
        d,
        [
            context('.staging'),
            version(':.staging:refunds-value', 1, REFUND),
            version(':.staging:money', 2, money),
            version(':.staging:sums-value', 3, '["Money"]', references=reference),
            config(':.staging:', compatibilityLevel='NONE'),
            version('orders-value', 1, ORDER),
            version('money', 2, {**money, 'size': 4}),
        ],
    ) as (b, r):

        def schema(path):
            return json.loads(r(f'GET {path}')['schema'])

        for query in '', '?subject=orders-value', '?subject=:.:orders-value', '?subject=other':
            assert schema(f'/schemas/ids/1{query}') == ORDER
        for path in (
            '/schemas/ids/1?subject=refunds-value',
            '/schemas/ids/1?subject=:.staging:',
            '/contexts/.staging/schemas/ids/1',
            '/subjects/refunds-value/versions/latest',
            '/contexts/staging/subjects/refunds-value/versions/1',
        ):
            assert schema(path) == REFUND, path
        for path in '/schemas/ids/3', '/schemas/ids/1?subject=:.other:orders-value', '/schemas/ids/1?subject=:.a:':
            r.refuses(40403, f'GET {path}')
        assert (
            json.loads(
                ctl(
                    b.kafka,
                    'schema',
                    'get',
                    ':.staging:',
                    '--id',
                    '1',
                    *WITH_KEY,
                    '--http-port',
                    b.addresses['http'].split(':')[1],
                )
            )
            == REFUND
        )
        ctl(b.kafka, 'topic', 'create', 'orders', '-p', '1')
        ctl(b.kafka, 'produce', 'orders', '--json', given=b'{"value":"\\u0000\\u0000\\u0000\\u0000\\u0001T"}\n')
        assert json.loads(ask(b, 'GET /orders/_doc/0-0', KEY).body['_decoded']['value']['text']) == {'amount': 42}
        assert r('GET /contexts') == ['.', '.staging'] and r('GET /schemas/ids/1/subjects') == ['orders-value']
        assert r('GET /subjects?subjectPrefix=:.:') == ['money', 'orders-value'] and r(
            'GET /subjects?subjectPrefix=:*:mo'
        ) == [':.staging:money', 'money']
        assert r('GET /contexts/.staging/subjects?subjectPrefix=mo') == [':.staging:money'] and r(
            'GET /subjects/:.:money/versions'
        ) == [1]
        assert schema('/schemas/ids/3?subject=sums-value&format=resolved') == [money]
        assert r('GET /subjects/money/versions/1/referencedby') == [] and r(
            'GET /subjects/:.staging:money/versions/1/referencedby'
        ) == [3]
        r.refuses(42206, 'DELETE /subjects/:.staging:money')
        assert [(f['subject'], 'id 2' in f['finding']) for f in findings(b)] == [(':.staging:money', True)]

        assert r.add(':.staging:refunds-value', ORDER) == 4 and r.add(':.new:a', ORDER) == 5 and r.add('b', ORDER) == 1
        r.refuses(
            409,
            'POST /subjects/:.new:a/versions',
            body(REFUND),
            'Schema being registered is incompatible with an earlier schema',
        )
        guid = r('GET /schemas/ids/5?subject=a')['guid']
        assert r(f'GET /schemas/guids/{guid}/ids') == [{'context': '.new', 'id': 5}, {'context': '.staging', 'id': 4}]
        r('PUT /contexts/.third/mode', {'mode': 'IMPORT'})
        assert (
            r.add(':.third:c', '"int"', id=1) == 1
            and schema('/schemas/ids/1?subject=c') == 'int'
            and r.schema(1) == ORDER
        )
        assert (
            r('GET /v1/metadata/id')['scope']['clusters']['kafka-cluster']
            == ask(b, 'GET /admin/status', KEY).body['cluster_id']
        )


def test_a_registry_without_contexts_has_one_series_of_ids(d):
    with moved(d, [version(':.a:b', 1, ORDER)]) as (_, r):
        assert r.schema(1) == ORDER


def test_settings_hold(d):
    def group(name):
        return {'properties': {'major': name}}

    tags = {'tags': {'amount': ['PII']}, 'properties': {'confluent:version': '1'}}
    with moved(
        d,
        [
            version('orders-value', 1, ORDER),
            config('eu-value', alias='orders-value'),
            config('people-value', defaultRuleSet=RULES, validateFields=False),
            version('ruled', 2, REFUND, ruleSet=RULES),
            version('grouped', 3, '"int"', metadata=group('1')),
            config('grouped', compatibilityGroup='major'),
            version('tagged', 4, ORDER, metadata=tags),
            config(
                'tagged',
                defaultMetadata={'properties': {'owner': 'a'}},
                overrideMetadata={'properties': {'zone': 'eu'}},
            ),
            ({'keytype': 'MODE', 'subject': 'far', 'magic': 0}, {'mode': 'FORWARD'}),
            version('twin', 1, '"long"'),
            ({'keytype': 'ASSOC'}, {}),
        ],
    ) as (b, r):
        found = {f['subject']: f['finding'] for f in findings(b)}
        wanted = {
            None: 'ASSOC',
            'ruled': 'ruleSet',
            'twin': 'orders-value',
            'people-value': 'defaultRuleSet',
            'far': 'READONLY',
        }
        assert found.keys() == wanted.keys() and all(words in found[s] for s, words in wanted.items()), found
        ctl(b.kafka, 'schema', 'check-move', code=1, words=['ruled, version 1: ', '5 findings in 11 records'])

        r.refuses(42205, 'POST /subjects/people-value/versions', body(ORDER), 'defaultRuleSet')
        r('PUT /config/people-value', {'compatibility': 'FULL', 'defaultRuleSet': None})
        assert (
            json.loads(stored(b)[-1]['value'])['defaultRuleSet']
            == RULES
            == r('GET /config/people-value')['defaultRuleSet']
        )
        r('PUT /config/people-value', r('GET /config/people-value'))
        r('PUT /config/people-value', {'defaultRuleSet': ''})
        assert r.add('people-value', ORDER) == 1 and r('GET /config/people-value')['compatibilityLevel'] == 'FULL'
        assert (
            r.add(
                'ruled',
                REFUND,
                ruleSet={'domainRules': [{'tags': ['PII'], 'type': 'ENCRYPT', 'kind': 'TRANSFORM', 'name': 'hide'}]},
            )
            == 2
        )
        r.refuses(42205, 'POST /subjects/far/versions', body(ORDER), 'READONLY')

        assert r.add('eu-value', ORDER) == r('GET /subjects/eu-value/versions/latest')['id'] == 1
        r.refuses(409, 'POST /subjects/eu-value/versions', body(record(('amount', 'string'))), 'orders-value')
        r.add('eu-value', record(('amount', 'double')))
        assert r('GET /subjects/orders-value/versions') == [1, 2] and 'eu-value' not in r('GET /subjects')

        r.refuses(409, 'POST /subjects/grouped/versions', body('"string"'))
        r.add('grouped', '"string"', metadata=group('2'))
        r.refuses(409, 'POST /subjects/grouped/versions', body('"bytes"', metadata=group('1')), 'version 1')
        assert r('POST /subjects/grouped/versions', body('"bytes"'))['metadata'] == group('2')

        assert r.add('tagged', ORDER, metadata={'tags': tags['tags']}) == 4
        assert r('POST /subjects/tagged/versions', body(record(('amount', 'double'))))['metadata'] == {
            **tags,
            'properties': {'confluent:version': '2', 'owner': 'a', 'zone': 'eu'},
        }
        own = body(record(), metadata={'properties': {'owner': 'b', 'zone': 'us'}})
        assert r('POST /subjects/tagged/versions', own)['metadata'] == {'properties': {'owner': 'b', 'zone': 'eu'}}
        assert r('POST /subjects/tagged/versions', own)['version'] == 3

        write(b, [config(None, overrideRuleSet=RULES)])
        r.refuses(42205, 'POST /subjects/any/versions', body('"null"'), 'overrideRuleSet')


def test_deleted_stays_deleted(d):
    def odd(pair):
        return dict(reversed(pair[0].items())), pair[1]

    half, other = version('half', 2, '"int"'), version('other', 9, '"long"')
    with moved(
        d,
        [
            odd(version('old', 1, ORDER)),
            odd(config('old', compatibilityLevel='NONE')),
            odd(version('kept', 3, REFUND)),
            odd(half),
            (half[0], None),
            other,
            (odd(other)[0], None),
        ],
        '-c',
        'cleanup.policy=compact',
        '-c',
        'delete.retention.ms=0',
    ) as (b, r):
        r('DELETE /subjects/old')
        r('DELETE /subjects/old?permanent=true')

        def compacted():
            r('PUT /config', {'compatibility': 'FULL'})
            ask(b, 'POST /admin/compaction?nodes=all', KEY)
            return not any(word in str(stored(b)) for word in ('"old"', '"half"', '"other"'))

        until(compacted, 'the deleted records stay in the topic')
        b.kill()
        b.start()
        r = Registry(b.addresses['http'])
        assert r('GET /subjects?deleted=true') == ['kept'] and r.add('old', '"null"') == 10


def test_check_move_looks_at_the_topic(d):
    with moved(d, [version('a', 1, ORDER)], '-c', 'cleanup.policy=delete') as (b, _):
        assert 'cleanup.policy=compact' in findings(b)[0]['finding']
        ctl(b.kafka, 'topic', 'create', 'theirs', '-p', '2', '-c', 'cleanup.policy=compact')
        ctl(b.kafka, 'schema', 'check-move', 'theirs', code=1, words=['several partitions', '1 finding in 0 records'])
        ctl(b.kafka, 'schema', 'check-move', 'missing', code=1, words=['missing'])
        assert len(stored(b)) == 1 and ctl(b.kafka, 'group', 'list', '--json').strip() == '[]'


def test_old_java_clients_get_only_their_members(d):
    java = {
        **KEY,
        'User-Agent': 'Java/1.8.0_292',
        'Accept': 'text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2',
        'Content-Type': 'application/vnd.schemaregistry.v1+json',
    }
    with moved(d, [version('a', 1, ORDER)]) as (b, r):
        old, new = (
            Registry(b.addresses['http'], headers=h)
            for h in (java, {**java, 'Confluent-Accept-Unknown-Properties': 'true'})
        )
        assert (
            old('POST /subjects/b/versions', body(REFUND))
            == old('POST /subjects/b/versions', body(REFUND))
            == {'id': 2}
        )
        assert list(old('GET /schemas/ids/1')) == ['schema'] and list(old('POST /subjects/a', body(ORDER))) == [
            'subject',
            'version',
            'id',
            'schema',
        ]
        assert new('POST /subjects/b/versions', body(REFUND)) == r('GET /subjects/b/versions/1') and 'guid' in r(
            'GET /schemas/ids/1'
        )


def test_export_in_both_forms(d):
    plain = 'edition = "2024";\n\nmessage M {\n}\n'
    with moved(d, []) as (_, r):
        first = r.add('new', plain.replace('message', 'export message'), schemaType='PROTOBUF')
        descriptor = r(f'GET /schemas/ids/{first}?format=serialized')['schema']
        assert r.add('copy', descriptor, schemaType='PROTOBUF') == first and 'export message' in r(
            f'GET /schemas/ids/{first}/schema'
        )
        assert (
            r.add('released', plain, schemaType='PROTOBUF')
            == r.add('released', descriptor, schemaType='PROTOBUF')
            != first
        )
