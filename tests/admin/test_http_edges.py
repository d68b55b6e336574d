"""The HTTP port at its limits: a request is served whole, or refused with the limit. Also the other spellings of POST /admin/nodes."""

import base64
import re

from lib import Cluster, Daemon, raw, reserve, until, web

KEY = {'X-API-Key': 'secret'}


def ask(address, request, body=None, headers=KEY):
    return web.ask(address, request, headers, body)


def test_limits(d):
    with Daemon(f'{d}/data', '--admin-api-key', 'secret') as b:
        at, c = b.addresses['http'], raw.Connection(b.kafka)
        c.create_topic('t')
        assert c.produce('t', raw.batch([b'{"n":0}', b'{"n":65535}', b'{"n":65536}'])) == (0, 0)
        c.close()
        status, found = ask(at, 'GET ' + '/t/_count?q='.ljust(2047 - 7, '+') + 'n:65535')
        assert status == 200 and found['count'] == 1, found
        for length in 2048, 5000:
            status, found = ask(at, 'GET ' + '/t/_count?q='.ljust(length, 'a'))
            assert status == 414 and '2047 bytes' in found['error']['reason'], found
        assert ask(at, 'POST /admin/options?' + '&' * 1500 + 'log.retention.ms=86400000')[0] == 200
        assert ask(at, 'GET /admin/options?prefix=log.retention.ms')[1] == {'log.retention.ms': '86400000'}

        deep = b'{"a":' * 513 + b'1' + b'}' * 513
        for request in 'POST /t/_search', 'POST /admin/topics', 'PUT /t/_doc/1':
            status, found = ask(at, request, deep)
            assert status == 400 and 'the limit is 512' in str(found), found

        def histogram(most, **more):
            return ask(
                at,
                'POST /t/_search',
                {
                    'size': 0,
                    'query': {'range': {'n': {'lte': most}}},
                    'aggs': {'h': {'histogram': {'field': 'n', 'interval': 1, **more}}},
                },
            )

        assert len(histogram(65535)[1]['aggregations']['h']['buckets']) == 65536
        status, found = histogram(65536)
        assert status == 400 and '65536 buckets' in found['error']['reason'], status
        assert len(histogram(65536, min_doc_count=1)[1]['aggregations']['h']['buckets']) == 3


def test_a_dry_run_changes_nothing(d):
    with Daemon(f'{d}/data', '--admin-api-key', 'secret') as b:
        at, c = b.addresses['http'], raw.Connection(b.kafka)
        assert c.create_topic('t') == 0 and c.produce('t', raw.batch([b'kept'])) == (0, 0)
        trim = {'offsets': [{'partition': 0, 'offset': 1}]}
        for request, body in (
            ('DELETE /admin/topics/t?dry_run=true', None),
            ('DELETE /admin/topics/t?dry_run=false', None),
            ('DELETE /t?pretty&dryRun=All', None),
            ('POST /admin/topics/t/trim?dry-run', trim),
            ('DELETE /registry/subjects/s?permanent=true&validate_only=1', None),
        ):
            status, found = ask(at, request, body)
            assert status == 400 and 'nothing was changed' in str(found), (request, found)
        assert c.read_all('t') == [b'kept'], 'LOST in a dry run'


def test_a_deletion_ignores_no_argument(d):
    with Daemon(f'{d}/data', '--admin-api-key', 'secret', '--undo-ms', '1d') as b:
        at, ids = b.addresses['http'], []
        for _ in range(2):
            assert ask(at, 'POST /admin/topics', {'topic': 't'})[0] == 201
            ids.append(ask(at, 'DELETE /admin/topics/t', b'{ }\n')[1]['id'])
        assert ask(at, 'PUT /_documents/t/_doc/a', {'n': 1})[0] == 201
        asked = [
            ('DELETE /_documents/t', {'query': {'term': {'n': 2}}}),
            ('DELETE /_documents/t/_doc/a', {'version': 7}),
        ]
        for path, methods in ask(at, 'GET /openapi.json')[1]['paths'].items():
            for method in (
                methods.keys() & {'post' if re.search('(trim|restore|erase|skip|reset|promote)$', path) else 'delete'}
                if path.startswith('/admin/')
                else ()
            ):
                request = f'{method.upper()} {re.sub("{.*}", "t", path)}'
                if 'requestBody' not in methods[method]:
                    asked.append((request, {'id': ids[0]}))
                asked.append((request + '?topic=other', None))
        assert len(asked) > 15
        for request, body in asked:
            status, found = ask(at, request, body)
            assert status == 400 and 'nothing was changed' in str(found), (request, found)
        assert ask(at, 'GET /_documents/t/_doc/a')[0] == 200
        for one in ids:
            assert ask(at, f'DELETE /admin/deleted-topics/t?id={one}', b'null') == (200, {'purged': [one]})


def test_a_member_has_one_value(d):
    with Daemon(f'{d}/data', '--admin-api-key', 'secret') as b:
        assert ask(b, 'PUT /_documents/t/_doc/a', b'{"n":1,"n":2}')[0] == 201
        both = b'{"query":{"bool":{"must":{"match_all":{}},"boost":1,"filter":[],"should":[],"must":{"match_%s":{}}}}}'
        assert ask(b, 'POST /t/_count', both % b'all')[1]['count'] == 1
        for request, body in (
            ('POST /t/_count', both % b'none'),
            ('POST /_sql', b'{"query":"select 1","query":"select 2"}'),
            ('POST /admin/topics', b'{"topic":"u","config":{"retention.ms":"-1"},"config":{}}'),
            ('POST /admin/deleted-topics/u/restore', b'{"config":{"retention.ms":"-1","retention.ms":"1"}}'),
            ('PUT /u', b'{"settings":{"number_of_shards":1,"number_of_shards":2}}'),
            ('PUT /registry/config', b'{"compatibility":"FULL","compatibility":"NONE"}'),
            ('POST /_msearch', b'{"index":"u","index":"t"}\n{}\n'),
            ('POST /_bulk', b'{"index":{"_index":"t","_index":"u"}}\n{}\n'),
        ):
            assert 'only once' in str(found := ask(b, request, body)), (request, found)
        assert ask(b, 'GET /admin/topics/u')[0] == 404


def test_a_number_is_no_bound_for_text(d):
    with Daemon(f'{d}/data', '--admin-api-key', 'secret') as b:
        assert ask(b, 'PUT /_documents/t/_doc/a', {'n': 5})[0] == 201
        for low, high, count in ('', 1000, None), ([7], 1000, None), (None, 1000, 1), ('2', 1000, 1), ('', 'z', 1):
            status, found = ask(
                b, 'POST /_documents/t/_count', {'query': {'range': {'n': {'gte': low, 'lte': high, 'boost': 1}}}}
            )
            assert (status, found.get('count')) == (200 if count else 400, count), (low, found)


def test_a_misplaced_argument_is_refused(d):
    with Daemon(f'{d}/data', '--admin-api-key', 'secret') as b:
        assert ask(b, 'POST /admin/topics', {'topic': 't'})[0] == 201
        assert ask(b, 'POST /registry/subjects/s/versions', {'schema': '"int"'})[0] == 200
        for request, body in (
            ('POST /admin/topics?retention.ms=-1', {'topic': 'u'}),
            ('PATCH /admin/topics/t?partitions=4', {}),
            ('POST /admin/topics/t/records?key=k', {'records': [{'value': 'v'}]}),
            ('PATCH /admin/acls?deny=true', {}),
            ('GET /_sql?query=select+1&offset=5', None),
            ('DELETE /registry/subjects/s', {'version': 7}),
            ('DELETE /registry/subjects/s', b'version=7'),
            ('DELETE /registry/config', {'subject': 's'}),
        ):
            status, found = ask(b, request, body)
            assert status == 400 and 'no parameter' in str(found), (request, found)
        assert ask(b, 'DELETE /registry/subjects/s', {'subject': 's'}) == (200, [1])


def test_all_routes_agree_on_a_documents_partition(d):
    with Daemon(f'{d}/data', '--admin-api-key', 'secret') as b:
        assert ask(b, 'PUT /_documents/t', {'settings': {'number_of_shards': 3}})[0] == 200
        assert ask(b, 'PATCH /admin/topics/t', {'partitions': 8})[0] == 200
        for request, body in (
            ('POST /_topics/t/records?key=a', {'n': 1}),
            ('POST /admin/topics/t/records', {'records': [{'key': 'a', 'value': '{}'}]}),
        ):
            assert ask(b, request, body)[0] == ask(b, 'DELETE /_documents/t/_doc/a')[0] == 200
            assert ask(b, 'GET /_documents/t/_count')[1]['count'] == 0, request


def test_a_route_that_cannot_honour_an_idempotency_key_refuses_it(d):
    with Daemon(f'{d}/data', '--admin-api-key', 'secret') as b:
        at, keyed = b.addresses['http'], {**KEY, 'Idempotency-Key': '1'}
        assert ask(at, 'POST /admin/topics', {'topic': 't'})[0] == 201
        status, found = ask(at, 'POST /admin/topics', {'topic': 'u'}, keyed)
        assert status == 400 and 'Idempotency-Key' in found['error'], found
        assert ask(at, 'POST /t/_doc', {'a': 1}, keyed)[0] == 400
        assert ask(at, 'GET /_topics/t/records?from=start')[1]['records'] == []


def test_a_topic_named_admin_is_searched(d):
    with Daemon(f'{d}/data', '--admin-api-key', 'secret') as b:
        at = b.addresses['http']
        assert ask(at, 'POST /admin/topics', {'topic': 'admin'})[0] == 201
        assert ask(at, 'POST /admin/_doc', {'a': 1})[0] == 201
        assert len(ask(at, 'GET /admin/_search')[1]['hits']['hits']) == 1
        assert ask(at, 'POST /admin/_doc', {'a': 1}, {'X-API-Key': 'wrong'})[0] == 401


def test_records_that_arrive_expired(d):
    with Daemon(f'{d}/data', '--admin-api-key', 'secret') as b:
        at = b.addresses['http']

        def send(topic, **more):
            record = {'key': 'k', 'value': 'v', **more}
            return ask(at, f'POST /_topics/{topic}/records?envelope=true', record), ask(
                at, f'POST /admin/topics/{topic}/records', {'records': [record]}
            )

        for topic, config in (
            ('week', {}),
            ('endless', {'retention.ms': '-1'}),
            ('compact', {'cleanup.policy': 'compact'}),
            ('stamped', {'message.timestamp.type': 'LogAppendTime'}),
        ):
            assert ask(at, 'POST /admin/topics', {'topic': topic, 'config': config})[0] == 201
            assert [status for status, _ in send(topic)] == [200] * 2

            wanted = (400, True) if topic == 'week' else (200, False)
            for status, found in send(topic, timestamp=1700000000000):
                assert (status, 'retention.ms' in found.get('error', '')) == wanted

        refused, of_admin = send('week', timestamp=1700000000)
        assert refused[0] == of_admin[0] == 400 and 'looks like seconds' in refused[1]['error']
        assert send('endless', timestamp=1700000000, offset=3)[0][0] == 200, 'a copy is refused'


def test_errors_name_the_cause(d):
    with Daemon(f'{d}/data') as b:
        at, path = b.addresses['http'], '/_topics/t/records'
        assert '%2B' in ask(at, f'GET {path}?from=2026-12-24T18:30:00+02:00', None, {})[1]['error']
        assert (
            'byte order mark'
            in ask(at, f'POST {path}', b'\xef\xbb\xbf{}\n', {'Content-Type': 'application/x-ndjson'})[1]['error']
        )
        assert 'Host header' in ask(at, f'POST {path}', {}, {'Origin': 'http://shop.example'})[1]['error']


def test_openapi_declares_headers_free_parameters_and_tokens(d):
    with Daemon(d, '--admin-api-key', 'secret') as b:
        api = ask(b.addresses['http'], 'GET /openapi.json')[1]

    records = api['paths']['/_topics/{topic}/records']
    headers = {method: [p['name'] for p in r['parameters'] if p['in'] == 'header'] for method, r in records.items()}
    assert headers == {'post': ['Idempotency-Key'], 'get': ['Last-Event-ID']}
    assert 'application/x-ndjson' in records['post']['requestBody']['content']

    (options,) = api['paths']['/admin/options']['post']['parameters']
    assert options['explode'] and options['schema']['type'] == 'object'
    assert {'token': []} in api['security'] and api['components']['securitySchemes']['token']['scheme'] == 'bearer'


def test_paths_of_a_single_node(d):
    with Daemon(f'{d}/data', '--admin-api-key', 'secret') as b:
        at = b.addresses['http']
        assert ask(at, 'GET /admin/health') == (
            200,
            {'status': 'ok', 'node_id': 1, 'is_leader': True, 'cluster_nodes': 1},
        )
        route = ask(at, 'GET /openapi.json')[1]['paths']['/admin/topics']['post']
        assert re.match(
            route['requestBody']['content']['application/json']['schema']['properties']['topic']['pattern'], 'a.b'
        )
        assert ask(at, 'POST /admin/topics', {'topic': 'a.b'})[0] == 201
        assert ask(at, 'POST /admin/users', {'user': 'bob', 'password': 'bobs'})[0] == 201
        for path in 'add-node', 'remove-node', 'rebalance':
            assert ask(at, f'POST /admin/{path}', None if path == 'rebalance' else {'node_id': 2})[0] == 409
            assert ask(at, f'POST /admin/{path}', {'node_id': 2}, {})[0] == 401
            assert (
                ask(
                    at,
                    f'POST /admin/{path}',
                    {'node_id': 2},
                    {'Authorization': 'Basic ' + base64.b64encode(b'bob:bobs').decode()},
                )[0]
                == 403
            )
        for body in (
            None,
            [],
            {},
            {'node_id': '2'},
            {'node_id': 2.5},
            {'node_id': 2**32 + 2},
            {'node_id': 2, 'force': 1},
            {'node_id': 2, 'dry_run': True},
        ):
            assert ask(at, 'POST /admin/remove-node', body)[0] == 400, body


def test_a_node_comes_and_goes(d):
    cluster = Cluster(d, relayed=False, options=['--admin-api-key', 'secret'], more=(4,))
    with reserve() as held:
        at = '127.0.0.1:%d' % held.getsockname()[1]

        def change(path, body=None):
            until(lambda: ask(at, f'POST /admin/{path}', body)[0] == 202, f'{path} is refused')

        def has_nodes(count):
            until(lambda: ask(at, 'GET /admin/health')[1].get('cluster_nodes') == count, f'there are not {count} nodes')

        try:
            cluster.start(1, http_port=held.getsockname()[1])
            cluster.start_all()
            has_nodes(3)
            cluster.start(4)
            until(lambda: ask(at, 'GET /admin/status')[1]['waiting'], 'node 4 does not wait')
            change('add-node', {'node_id': 4, 'kafka_addr': cluster.address_of(4)})
            has_nodes(4)
            change('rebalance')
            change('remove-node', {'node_id': 4, 'force': False})
            has_nodes(3)
        finally:
            cluster.close()
