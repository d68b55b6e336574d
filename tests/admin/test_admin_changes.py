"""The routes behind the page's actions and charts: records, offsets, ACLs, quotas, history; and the guards against browsers."""

import json
import time

import groups

from lib import Daemon, queues, raw, until
from lib.secured import RIGHTS, ask, basic
from lib.typed import client

KEY, WITH_KEY = {'X-API-Key': 'key'}, ['--admin-api-key', 'key', '--offsets-topic-num-partitions', '2']


def filled(b):
    """Partition 0 of `t` has five records."""
    call = client(b, KEY)
    call('POST topics', {'topic': 't', 'partitions': 2, 'config': {'retention.ms': '86400000'}}, 201)
    call('POST topics/t/records', {'records': [{'value': 'x'}] * 5, 'partition': 0})
    return call


def offsets(offset, topic='t', partition=0):
    return {'offsets': [{'topic': topic, 'partition': partition, 'offset': offset}]}


def test_records(d):
    with Daemon(d, *WITH_KEY, '--log-retention-hours', '48') as b:
        call, now = filled(b), int(time.time() * 1000)
        records = [
            {
                'key_base64': 'AP8=',
                'value': None,
                'timestamp': now - 9000,
                'headers': [['a', ''], ['a', None], ['b', {'base64': '/w=='}]],
            },
            {'key': '', 'value': 'ü\0', 'timestamp': now, 'headers': []},
        ]
        assert call('POST topics/t/records', {'records': records, 'partition': 1}) == {
            'partitions': [{'partition': 1, 'offset': 0}]
        }
        for record, said in (
            ({}, 'needs a value'),
            ({'value': 1}, 'a string'),
            ({'valeu': ''}, 'valeu'),
            ({'value_base64': '?'}, 'not base64'),
            ({'value': '', 'headers': [[1, 2]]}, 'a header is'),
            ({'value': '', 'timestamp': -2}, 'whole number'),
        ):
            assert said in call('POST topics/t/records', {'records': [{'value': 'good'}, record]}, 400)['error']
        call('POST topics/t/records', {'records': records, 'partition': 2}, 400)
        call('POST topics/none/records', {'records': records}, 404)
        call('POST topics/t/trim', {'offsets': [{'partition': 0, 'offset': -1}]}, 400)
        half = call(
            'POST topics/t/trim', {'offsets': [{'partition': 0, 'offset': 3}, {'partition': 1, 'offset': 9}]}, 400
        )
        assert [p['offset'] for p in half['partitions']] == [3, None] and 'behind' in half['error'], half
        b.kill()
        b.start()
        until(
            lambda: [(p['start'], p['end']) for p in call('GET topics/t/partitions')['partitions']] == [(3, 5), (0, 2)]
        )
        for at, offset in (0, 0), (now, 1), (now + 1, 2):
            p = until(lambda at=at: call(f'GET topics/t/partitions?at={at}'))['partitions'][1]
            assert p['offset_at'] == offset and p['newest_ms'] == now, p
        hits = ask(
            b, 'POST /t/_search', KEY, {'query': {'plain': 'partition:1'}, '_chronik': {'header_list': True}}
        ).body['hits']['hits']
        assert [h['_source'] for h in hits[::-1]] == [
            {'topic': 't', 'partition': 1, 'offset': i, **r} for i, r in enumerate(records)
        ], hits
        assert [(o['name'], o['default']) for o in call('GET topics/t/options')['options'] if o['own']] == [
            ('retention.ms', '172800000')
        ]
        assert b.stop() == 0


def test_encoding(d):
    with Daemon(d, *WITH_KEY) as b:
        call = filled(b)
        call('POST topics/t/encode', {'id': 1, 'json': '7'}, 404)
        assert ask(b, 'POST /registry/subjects/t-value/versions', KEY, {'schema': '"long"'}).status == 200
        assert call('POST topics/t/encode', {'id': 1, 'json': '7'}) == {'base64': 'AAAAAAEO', 'id': 1}
        call('POST topics/t/encode', {'id': 1, 'json': '[]'}, 400)
        assert b.stop() == 0


def test_groups(d):
    with Daemon(d, *WITH_KEY, *queues.OPTIONS) as b:
        call, c = filled(b), raw.Connection(b.kafka)
        call('DELETE groups/a%2Fb', status=404)
        c.commit('a/b', 't', 1)
        call('POST groups/a%2Fb/offsets', offsets(4))
        assert 'from 0 to 5' in call('POST groups/a%2Fb/offsets', offsets(6), 400)['error']
        call('POST groups/a%2Fb/offsets', offsets(0, partition=2), 404)
        call('POST groups/other/offsets', offsets(0), 404)
        assert call('GET groups/a%2Fb')['lag'] == 1
        call('DELETE groups/a%2Fb')
        assert call('GET groups') == {'groups': []}
        queue, _member = groups.busy_queue(b.kafka)
        groups.rebalancing(b.kafka)
        queue.epoch = 0
        queue.heartbeat()
        for busy in 'jobs', 'billing':
            assert call(f'GET groups/{busy}')['members'] > 0
            call(f'POST groups/{busy}/offsets', offsets(0), 409)
            call(f'DELETE groups/{busy}', status=409)
        queue.epoch = -1
        queue.heartbeat()
        call('POST groups/jobs/offsets', offsets(2))
        until(
            lambda: (
                [p['offset'] for p in call('GET groups/jobs')['partitions'] if (p['topic'], p['partition']) == ('t', 0)]
                == [2]
            )
        )
        assert b.stop() == 0


def test_rights_and_quotas(d):
    with Daemon(
        f'{d}/data', *WITH_KEY, *RIGHTS, '--audit-log', f'{d}/audit', '--console-history-interval-ms', '100'
    ) as b:
        call, alice, bob = filled(b), client(b, basic('alice')), client(b, basic('bob'))
        until(lambda: 5 in ask(b, 'GET /_page/history?topic=t', KEY).body['end'])
        assert set(ask(b, 'GET /_page/history?topic=t', basic('bob')).body['end']) == {None}
        for right, request, body, status in (
            ('DESCRIBE topic t', 'GET topics/t/partitions', None, 200),
            ('DESCRIBE_CONFIGS topic t', 'GET topics/t/options', None, 200),
            ('WRITE topic t', 'POST topics/t/records', {'records': [{'value': 'y'}]}, 200),
            ('DELETE topic t', 'POST topics/t/trim', {'offsets': [{'partition': 0, 'offset': 1}]}, 200),
            ('READ group g', 'POST groups/g/offsets', offsets(2), 403),
            ('READ topic t', 'POST groups/g/offsets', offsets(2), 404),
            ('DELETE group g', 'DELETE groups/g', None, 404),
        ):
            acl = {'principal': 'User:bob', **dict(zip(('operation', 'resource', 'name'), right.split()))}
            check = 'GET acls/check?' + '&'.join(map('='.join, acl.items()))
            assert acl['operation'] in bob(request, body, 403)['error'] and not call(check)['allowed']
            alice('PATCH acls', {'add': [acl]})
            assert call(check)['allowed']
            bob(request, body, status)
        for wrong in {'operation': 'ANY'}, {'resource': 'cluster'}, {'name': ''}, {'principal': 'bob'}, {'host': '1/x'}:
            call('PATCH acls', {'add': [acl | wrong]}, 400)
        call('PATCH quotas', {'user': 'bob', 'producer_byte_rate': 1, 'consumer_byte_rate': 7})
        bob('POST topics/t/records', {'records': [{'value': 'y' * 999}]})
        bob('POST topics/t/records', {'records': [{'value': 'y'}]}, 429)
        call('PATCH quotas', {'user': 'bob', 'producer_byte_rate': None})
        assert call('GET quotas') == {'quotas': [{'user': 'bob', 'consumer_byte_rate': 7}]}
        missed = call(
            'PATCH acls',
            {
                'remove': [
                    acl | other
                    for other in ({'prefixed': True}, {'operation': 'ALL'}, {'deny': True}, {'name': '*'}, {})
                ]
            },
        )
        assert missed['not_found'] == 4 and 'not found' in missed['warning'], missed
        assert 'prefixed' in alice('PATCH acls', {'add': [acl | {'name': 'g*'}]})['warning']
        assert call('PATCH acls', {'remove': call('GET acls')['acls']}) == {}
        assert call('GET acls') == {'enforced': True, 'acls': []}
        assert b.stop() == 0
    with open(f'{d}/audit') as f:
        assert {(x['action'], x['principal']) for x in map(json.loads, f) if 'Acls' in x.get('action', '')} == {
            ('CreateAcls', 'User:alice'),
            ('DeleteAcls', 'Key:admin'),
        }


def test_history_keeps_the_last_points(d):
    with Daemon(d, *WITH_KEY, '--console-history-interval-ms', '100') as b:

        def history(query):
            time.sleep(0.1)
            return ask(b, f'GET /_page/history?{query}', KEY).body

        call = filled(b)
        raw.Connection(b.kafka).commit('g', 't', 2)
        until(lambda: history('group=g')['lag'][-1:] == [3] and history('group=g')['next'][-1] == 2)
        call('DELETE groups/g')
        until(lambda: history('group=g')['lag'] == [None] * 120)
        h = history('topic=t')
        assert h['end'][-1] == 5 and h['times'] == sorted(h['times']), h
        assert b.stop() == 0


def test_browsers_change_only_from_a_writable_page(d):
    for read_only in 'false', 'true':
        with Daemon(f'{d}/{read_only}', *WITH_KEY, f'--console-read-only={read_only}') as b:
            filled(b)
            own = {'Origin': f'http://{b.addresses["http"]}', 'Sec-Fetch-Site': 'same-origin'}
            refused = (
                [own]
                if read_only == 'true'
                else [
                    {'Origin': 'http://other.example'},
                    {'Origin': 'null'},
                    {'Sec-Fetch-Site': 'cross-site'},
                    {'Sec-Fetch-Site': 'same-site'},
                ]
            )
            changes = [
                f'{m.upper()} {path}'
                for path, methods in ask(b, 'GET /openapi.json', KEY).body['paths'].items()
                for m in methods
                if m != 'get'
            ]
            for request in *changes, 'POST /t/_doc', 'DELETE /t', 'POST /registry/subjects/s/versions':
                assert [ask(b, request, KEY | headers, {}).status for headers in refused] == [403] * len(refused), (
                    request
                )
            assert ask(b, 'POST /t/_count', KEY | own, {}).body['count'] == 5
            assert ask(b, 'DELETE /admin/topics/t', KEY | own).status == (403 if read_only == 'true' else 200)
