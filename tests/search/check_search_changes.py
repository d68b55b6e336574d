"""Indices and documents are made and deleted over HTTP, as clients of Elasticsearch do it."""

import json

from lib import Daemon, raw
from lib.secured import RIGHTS, ask, basic, connect
from lib.security import allow

KEY, WITH_KEY = {'X-API-Key': 'the key'}, ['--admin-api-key', 'the key']
MAPPINGS = {
    'properties': {
        'title': {'type': 'text', 'fields': {'keyword': {'type': 'keyword'}}},
        'by "whom"': {'properties': {'id': {'type': 'long'}}},
    }
}


def config(b, topic):
    return ask(b, f'GET /admin/topics/{topic}', KEY).body['config']


def reason(answer):
    return answer.status, answer.body['error']['reason']


def test_the_life_of_an_index(d):
    with Daemon(f'{d}/data', *WITH_KEY) as b:
        assert ask(b, 'GET /books', KEY).status == 404
        made = ask(
            b,
            'PUT /books',
            KEY,
            {'settings': {'index': {'number_of_shards': '3'}, 'number_of_replicas': 0}, 'mappings': MAPPINGS},
        )
        assert made[:2] == (200, {'acknowledged': True, 'shards_acknowledged': True, 'index': 'books'}), made
        assert ask(b, 'PUT /books', KEY).body['error']['type'] == 'resource_already_exists_exception'
        assert len(ask(b, 'GET /admin/topics/books', KEY).body['partitions']) == 3
        assert (config(b, 'books')['searchable'], config(b, 'books')['cleanup.policy']) == ('true', 'compact')
        for title in 'first', 'second':
            status, body, _ = ask(b, 'PUT /books/_doc/a%20b?refresh=true', KEY, {'title': title})
            assert (status, body['_id'], body['result']) == (201, 'a b', 'created'), body
        other = ask(b, 'POST /books/_doc', KEY, {'title': 'other'}).body['_id']
        assert ask(b, 'POST /books/_refresh', KEY).status == 200
        b.kill()
    with Daemon(f'{d}/data', *WITH_KEY) as b:
        assert ask(b, 'GET /books', KEY).body['books']['mappings']['_meta']['made_with'] == MAPPINGS
        for name, title in ('a%20b', 'second'), (other, 'other'):
            assert json.loads(ask(b, f'GET /books/_doc/{name}', KEY).body['_source']['value']) == {'title': title}
        assert ask(b, 'DELETE /books/_doc/a%20b', KEY).body['result'] == 'deleted'
        assert ask(b, 'GET /books/_doc/a%20b', KEY)[:2] == (404, {'found': False})
        assert ask(b, 'PATCH /admin/topics/books', KEY, {'config': {'segment.ms': '5'}}).status == 200  # the mark stays
        assert ask(b, 'DELETE /books', KEY).body['acknowledged']
        assert [
            ask(b, request, KEY).status for request in ('GET /admin/topics/books', 'DELETE /books', 'GET /books')
        ] == [404] * 3
        assert b.stop() == 0


def test_a_topic_of_kafka_clients_keeps_its_records(d):
    with Daemon(f'{d}/data', *WITH_KEY, '--default-searchable') as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('marked', configs=[('search.mappings', '{}')]) != 0
        assert ask(b, 'POST /admin/topics', KEY, {'topic': 'marked', 'config': {'search.mappings': '{}'}}).status == 400
        assert c.create_topic('orders', configs=[('searchable.enabled', 'true')]) == 0
        assert ask(b, 'PATCH /admin/topics/orders', KEY, {'config': {'search.mappings': '{}'}}).status == 400
        assert c.produce('orders', raw.batch([b'{"n":1}']))[0] == 0
        assert ask(b, 'POST /orders/_doc', KEY, {'n': 2}).body['_id'] == '0-1'
        assert ask(b, 'DELETE /orders', KEY).body['_chronik'] == {'topic_kept': True}
        assert (config(b, 'orders')['searchable'], config(b, 'orders')['searchable.enabled']) == ('false', 'false')
        assert ask(b, 'GET /orders/_count', KEY).body['count'] == 2
        assert b.stop() == 0


def test_what_is_wrong_is_named(d):
    with Daemon(f'{d}/data', *WITH_KEY) as b:
        assert ask(b, 'PUT /t', KEY).status == 200
        deep = {}
        for _ in range(30):
            deep = {'properties': {'a': deep}}
        for request, body, status, word in (
            ('PUT /u', {'mappings': {'properties': {'a': {'type': 'text', 'analyzer': 'english'}}}}, 400, "'analyzer'"),
            ('PUT /u', {'mappings': {'properties': {'a': {'type': 'geo_point'}}}}, 400, "'geo_point'"),
            (
                'PUT /u',
                {'mappings': {'properties': {f'field{n}': {'type': 'long'} for n in range(2000)}}},
                400,
                '32767 bytes',
            ),
            ('PUT /u', {'mappings': deep}, 400, '20 deep'),
            ('PUT /u', {'mappings': {'properties': []}}, 400, 'object'),
            ('PUT /u', {'settings': {'analysis': {}}}, 400, "'analysis'"),
            ('PUT /u', {'settings': {'number_of_shards': 0}}, 400, 'number_of_shards'),
            ('PUT /u', {'settings': {'number_of_replicas': 1}}, 400, 'eplication'),
            ('PUT /u', {'aliases': {'v': {}}}, 400, "'aliases'"),
            ('PUT /u', '[', 400, ''),
            ('PUT /u%22', None, 400, ''),
            ('PUT /u/_doc/1', {}, 404, "no topic 'u'"),
            ('DELETE /*', None, 400, 'one index'),
            ('DELETE /t,u', None, 400, 'one index'),
            ('DELETE /t%00', None, 400, 'NUL byte'),
            ('DELETE /_all', None, 400, "'DELETE _all'"),
            ('PUT /t/_doc/0-1', {}, 400, 'offset'),
            ('PUT /t/_doc/' + 'x' * 513, {}, 400, '512 bytes'),
            ('PUT /t/_doc/1?op_type=create', {}, 400, "'op_type'"),
            ('PUT /t/_doc/1', '[1]', 400, 'JSON object'),
            ('PUT /t/_doc/1', '{"a":', 400, 'JSON object'),
            ('PUT /t/_doc/1', None, 400, 'JSON object'),
            ('POST /t/_update/1', {}, 400, "'POST _update/1'"),
            ('PUT /t/_mapping', {}, 400, "'PUT _mapping'"),
        ):
            got = reason(ask(b, request, KEY, body))
            assert got[0] == status and word in got[1], (request, got)
        assert [t['topic'] for t in ask(b, 'GET /admin/topics', KEY).body['topics']] == ['t']
        assert ask(b, 'GET /t/_count', KEY).body['count'] == 0
        assert b.stop() == 0


def test_changes_always_need_the_key(d):
    with Daemon(f'{d}/data', '--http-open') as b:
        assert raw.Connection(b.kafka).create_topic('t') == 0
        for request in 'PUT /u', 'DELETE /t', 'POST /t/_doc', 'PUT /t/_doc/1', 'DELETE /t/_doc/1':
            status, why = reason(ask(b, request, None, {}))
            assert status == 401 and 'admin.key' in why, (request, why)
        assert ask(b, 'GET /t/_count').body['count'] == 0
        assert b.stop() == 0


def test_users_need_the_rights_of_kafka(d):
    bob = basic('bob')
    with Daemon(f'{d}/data', *RIGHTS, '--audit-log', f'{d}/audit') as b:
        c = connect(b, 'alice')
        assert c.create_topic('kept') == 0
        allow(c, 'bob', 'DELETE', 'topic', 'kept')
        assert ask(b, 'GET /kept', bob).status == 404
        for right, request in (
            ('CREATE topic t', 'PUT /t'),
            ('WRITE topic t', 'PUT /t/_doc/1'),
            ('DELETE topic t', 'DELETE /t'),
            ('ALTER_CONFIGS topic kept', 'DELETE /kept'),
        ):
            status, why = reason(ask(b, request, bob, {}))
            assert status == 403 and f'User:bob needs the permission {right.split()[0]} on' in why, (right, why)
            allow(c, 'bob', *right.split())
            assert ask(b, request, bob, {}).status in (200, 201), right
        assert b.stop() == 0
    with open(f'{d}/audit') as f:
        told = [(e['event'], e.get('action'), e['name']) for e in map(json.loads, f)]
    assert ('changed', 'PUT', '/t') in told and ('changed', 'DELETE', '/t') in told, told
