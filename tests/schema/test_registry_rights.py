"""The schema registry's ports, rights and limits; chronik_request; the manual's import."""

import json
import re
import shutil
import subprocess

import pytest

from lib import Daemon, manual, raw
from lib.ctl import ctl, environment
from lib.embedded import Embedded
from lib.registry import KEY, WITH_KEY, Registry, body, record
from lib.secured import RIGHTS, ask, basic, connect, until
from lib.security import allow, certificate

PORT, ADD = ['--schema-registry-port', '0'], ('POST /subjects/t-value/versions', body('"int"'))
LOGIN = [
    word
    for p in ('security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=PLAIN', 'sasl.username=alice', 'sasl.password=secret')
    for word in ('-X', p)
]


def own(b, headers=None):
    return Registry(b.addresses['registry'], '', headers or {})


def test_the_own_port_is_as_open_as_kafkas(d):
    with Daemon(f'{d}/open', *PORT) as b:
        far = {'Host': 'registry.example'}
        Registry(b.addresses['http'], headers={}).refuses(401, *ADD, 'schema.registry.port')
        Registry(b.addresses['http'], headers=far).refuses(403, 'GET /subjects')
        own(b, {**far, 'Origin': 'http://registry.example'}).refuses(403, *ADD)
        assert own(b, far)(*ADD)['id'] == 1 and own(b)('GET /') == {}
        assert Registry(b.addresses['http'], headers={})('POST /subjects/t-value', ADD[1])['id'] == 1
        for path in '/metrics', '/admin/topics', '/_search':
            own(b).refuses(404, f'GET {path}')
    tls = certificate(d)[0]
    with Daemon(
        f'{d}/certificates',
        *PORT,
        *WITH_KEY,
        *tls,
        '--ssl-client-auth',
        'required',
        '--ssl-truststore-location',
        tls[1],
    ) as b:
        own(b).refuses(401, *ADD)
        assert own(b, KEY)(*ADD)['id'] == 1
    with Daemon(f'{d}/off', *PORT, '--schema-registry', 'off') as b:
        own(b).refuses(404, *ADD, 'schema.registry=off')
        with Daemon(f'{d}/outside', *PORT, '--schema-registry-url', f'http://{b.addresses["registry"]}') as other:
            own(other).refuses(42205, *ADD, 'schema.registry.url')


def test_a_subject_has_its_topics_acls(d):
    with Daemon(d, *PORT, *RIGHTS) as b:
        alice, bob, c = own(b, basic('alice')), own(b, basic('bob')), connect(b, 'alice')
        for stranger in own(b), own(b, basic('bob', 'wrong')):
            stranger.refuses(401, 'GET /schemas/ids/1')
        assert alice.add('secret', '"int"') == 1 and bob.schema(1) == 'int'
        bob.refuses(40301, *ADD, "WRITE on the topic 't'")
        allow(c, 'bob', 'WRITE', 'topic', 't')
        assert bob(*ADD)['id'] == 1 and bob.add('t-key', '"long"') == 2
        assert bob('GET /subjects') == [s['subject'] for s in bob('GET /schemas')] == ['t-key', 't-value']
        assert (
            bob('GET /schemas/ids/1/subjects')
            == [s['subject'] for s in bob('GET /schemas/ids/1/versions')]
            == ['t-value']
        )
        for request in (
            'GET /subjects/secret/versions/1',
            'POST /subjects/secret',
            'DELETE /subjects/t-key',
            'PUT /config/t-key',
        ):
            bob.refuses(40301, request)
        allow(c, 'bob', 'ALTER', 'topic', 't')
        assert bob('DELETE /subjects/t-key') == [1]
        bob.refuses(40301, 'PUT /config', {'compatibility': 'NONE'})
        bob.refuses(40301, 'PUT /mode/t-key', {'mode': 'IMPORT'})


def test_references_and_aliases(d):
    with Daemon(d, *PORT, *RIGHTS, '--schema-registry', 'on') as b:
        alice, bob, c = own(b, basic('alice')), own(b, basic('bob')), connect(b, 'alice')
        first, second = ({'type': 'fixed', 'name': 'f', 'size': 1, 'doc': doc} for doc in 'ab')
        assert [alice.add('common', first), alice.add('common', second)] == [1, 2]
        bob.refuses(40301, 'GET /subjects/common/versions/1')
        alice.add('t-value', ['f'], references=[{'name': 'f', 'subject': 'common', 'version': 1}])
        assert (
            bob('GET /subjects/common/versions/1')['id']
            == bob('POST /subjects/common', body(first))['id']
            == bob.add('common', first)
            == 1
        )
        for version in '2', '3', 'latest', '2/schema':
            bob.refuses(40301, f'GET /subjects/common/versions/{version}', words="DESCRIBE on the topic 'common'")
        for schema in second, {**first, 'doc': 'c'}:
            bob.refuses(40301, 'POST /subjects/common/versions', body(schema), 'WRITE')
        assert bob('GET /subjects') == [] and alice('GET /subjects/common/versions') == [1, 2]

        alias = {
            'key': json.dumps({'keytype': 'CONFIG', 'subject': 'eu-value'}),
            'value': json.dumps({'alias': 'common'}),
        }
        ctl(b.kafka, 'produce', '_schemas', '--json', *LOGIN, given=json.dumps(alias).encode())
        allow(c, 'bob', 'WRITE', 'topic', 'eu')
        assert bob.add('eu-value', second) == 2 and bob.add(':.staging:eu-value', '"int"') == 4
        bob.refuses(40301, 'POST /subjects/eu-value/versions', body({**first, 'doc': 'c'}), 'alias')
        allow(c, 'bob', 'WRITE', 'topic', 'common')
        assert bob.add('eu-value', {**first, 'doc': 'c'}) == 5
        assert ctl(b.kafka, 'schema', 'check-move', *LOGIN) == ''


def test_the_index_tells_a_tenant_no_foreign_field(d):
    def search(user):
        answer = ask(b, 'GET /t/_search?q=salary:7&size=0', basic(user)).body
        assert answer['_shards']['failed'] == 0
        return answer['hits']['total']['value'], answer['_chronik'].get('counted_by_index', 0) > 0

    with Daemon(d, *PORT, *RIGHTS, '--multi-tenant', 'true') as b:
        c = connect(b, 'alice')
        assert own(b, basic('alice')).add('secret', record(('salary', 'int'), ('note', 'string'))) == 1
        assert c.create_topic('t', replication=-1, configs=[('searchable', 'true')]) == 0
        for _ in range(10):
            assert c.produce('t', raw.batch([b'\0\0\0\0\1\x0e' + raw.varint(2000) + b'x ' * 1000] * 100))[0] == 0
        allow(c, 'bob', 'READ', 'topic', 't')

        until(lambda: search('alice') == (1000, True))
        assert search('bob') == (0, False) and search('alice') == (1000, True)


def test_references_hide_other_tenants(d):
    with Daemon(d, *PORT, *RIGHTS, '--multi-tenant', 'true') as b:
        alice, bob = own(b, basic('alice')), own(b, basic('bob'))
        allow(connect(b, 'alice'), 'bob', 'ALL', 'topic', 't')
        alice.add('t-value', record(('id', 'int')))
        references = [{'name': 'Order', 'subject': 't-value', 'version': 1}]
        secret = alice.add('secret', ['Order'], references=references)
        bob.refuses(42206, 'DELETE /subjects/t-value', words='may not describe')
        alice.refuses(42206, 'DELETE /subjects/t-value', words=f'id {secret}')

        visible = bob.add('t-key', ['null', 'Order'], references=references)
        request = 'GET /subjects/t-value/versions/1/referencedby'
        assert (alice(request), bob(request)) == ([secret, visible], [visible])


@pytest.mark.parametrize(
    ('strategy', 'subject'), [('RecordName', 'Secret'), ('TopicRecordName', 't-Secret'), ('TopicName', 't-value')]
)
def test_validation_hides_other_tenants_fields(d, strategy, subject):
    config = {
        'value.payload.validation': 'true',
        'confluent.value.subject.name.strategy': f'io.confluent.kafka.serializers.subject.{strategy}Strategy',
    }
    with Daemon(d, *PORT, *RIGHTS, '--multi-tenant', 'true') as b:
        allow(connect(b, 'alice'), 'bob', 'ALL', 'topic', 't')
        schema_id = own(b, basic('alice')).add(subject, record(('salary', 'int'), name='Secret'))
        assert ask(b, 'POST /admin/topics', basic('bob'), {'topic': 't', 'config': config}).status == 201

        error = ask(b, 'POST /_topics/t/records?raw=true', basic('bob'), schema_id.to_bytes(5, 'big')).body['error']
        assert 'does not match' in error and ('salary' in error) == (subject == 't-value')


def test_chronik_request(d):
    with Embedded(d, *RIGHTS) as node:
        request = 'POST /registry/subjects/t-value/versions'
        assert ask(node, request, basic('bob'), ADD[1]).status == 403
        assert ask(node, request, KEY, ADD[1]).body['id'] == 1
        assert [ask(node, 'GET /registry/subjects', user).body for user in (basic('alice'), basic('bob'))] == [
            ['t-value'],
            [],
        ]


def test_the_manuals_import(d):
    if not shutil.which('jq'):
        pytest.skip('jq is missing')
    script = re.search(
        r'^chronik\S+ schema mode.*?readwrite$', ''.join(manual.examples('chronik-schemas.7')), re.MULTILINE | re.DOTALL
    )[0]
    with Daemon(f'{d}/old', *PORT) as old, Daemon(f'{d}/new', *PORT, *WITH_KEY) as new:
        own(old).add('z%2Fz', {'type': 'fixed', 'name': 'f', 'size': 1})
        own(old).add('a', ['f'], references=[{'name': 'f', 'subject': 'z/z', 'version': 1}])
        subprocess.run(
            ['sh', '-ec', script.replace('localhost:8081', new.addresses['registry'])],
            check=True,
            capture_output=True,
            env=environment(new.kafka, OLD=old.addresses['registry'], CHRONIK_ADMIN_API_KEY=WITH_KEY[1]),
        )
        assert own(new)('GET /schemas') == own(old)('GET /schemas') and own(new)(*ADD)['id'] == 3


def test_a_full_registry(d):
    with Daemon(d, *PORT, '--schema-registry', 'on') as b:
        r = own(b)
        r(*ADD)
        lines = (
            {
                'key': json.dumps({'keytype': 'SCHEMA', 'subject': 'z', 'version': n}),
                'value': json.dumps(body('"long"', id=2)),
            }
            for n in range(1, 100000)
        )
        ctl(b.kafka, 'produce', '_schemas', '--json', given='\n'.join(map(json.dumps, lines)).encode())
        r.refuses(42205, 'POST /subjects/more/versions', body('"bytes"'), '100000 versions')
        assert r(*ADD)['id'] == 1 and r('DELETE /subjects/t-value') == r('DELETE /subjects/t-value?permanent=true')
        assert r.add('more', '"bytes"') == 3
