"""The administrative paths, as curl and programs use them; every example of /openapi.json is tried. Ends with `N passed, M failed`."""

import json
import os
import sys
import time

from lib import Daemon, messages, raw, until, web
from lib.typed import conforms

OVER_HTTP = '--embedded' not in sys.argv  # else through chronik_request, which has no headers and no address
if not OVER_HTTP:
    from lib.embedded import Embedded as Daemon

KEY = {'X-API-Key': 'secret'}


def ask(broker, method, path, body=None, **headers):
    """The status, and what the JSON says."""
    return (
        web.ask(broker, f'{method} {path}', {**KEY, **headers}, body)
        if OVER_HTTP
        else broker.ask(method, path, KEY, body)
    )


def start(directory):
    return Daemon(f'{directory}/data', '--admin-api-key', 'secret')


def test_the_life_of_a_topic(directory):
    with start(directory) as b:
        assert ask(b, 'GET', '/admin/topics') == (200, {'topics': []})
        new = {'topic': 'orders', 'partitions': 2, 'config': {'retention.ms': '1000000', 'max.message.bytes': 5000}}
        assert ask(b, 'POST', '/admin/topics', new) == (201, {'partitions': 2})
        status, why = ask(b, 'POST', '/admin/topics', new)
        assert status == 409 and 'exists' in why['error'], why
        c = raw.Connection(b.kafka)
        for _ in range(3):
            c.produce('orders', raw.batch([b'x']))
        c.close()
        assert ask(b, 'GET', '/admin/topics') == (
            200,
            {'topics': [{'topic': 'orders', 'partitions': 2, 'messages': 3}]},
        )
        status, topic = ask(b, 'GET', '/admin/topics/orders')
        assert status == 200 and topic['partitions'] == [
            {'partition': 0, 'start': 0, 'end': 3},
            {'partition': 1, 'start': 0, 'end': 0},
        ], topic
        assert topic['config']['retention.ms'] == '1000000' and topic['config']['max.message.bytes'] == '5000', topic
        assert ask(b, 'PATCH', '/admin/topics/orders', {'partitions': 4, 'config': {'retention.ms': None}}) == (
            200,
            {'partitions': 4},
        )
        config = ask(b, 'GET', '/admin/topics/orders')[1]['config']
        assert config['retention.ms'] != '1000000' and config['max.message.bytes'] == '5000', config
        status, told = ask(b, 'DELETE', '/admin/topics/orders')
        assert status == 200 and set(told) == {'id', 'restorable_until_ms' if OVER_HTTP else 'final'}, told
        assert OVER_HTTP or 'undo.ms' in told['final'], 'an embedded node has no undo by default'
        assert ask(b, 'GET', '/admin/topics/orders')[0] == 404
        assert ask(b, 'DELETE', '/admin/topics/orders')[0] == 404


def test_metadata_confirms_a_deletion(directory):
    """As in Kafka, the request still creates the topic. Other connections see a new topic at once."""

    def shown(c):
        (topic,) = messages.call(c, 'Metadata', 12, Topics=[{'Name': 't'}], AllowAutoTopicCreation=True)['Topics']
        return topic['ErrorCode'], len(topic['Partitions'])

    with Daemon(directory) as broker:
        admin, producer = raw.Connection(broker.kafka), raw.Connection(broker.kafka)
        assert shown(admin) == (0, 1)
        for c, first in (admin, (3, 0)), (producer, (0, 1)):
            assert (
                messages.call(admin, 'DeleteTopics', 4, TopicNames=['t'], TimeoutMs=30000)['Responses'][0]['ErrorCode']
                == 0
            )
            began = time.monotonic()
            assert shown(c) == first and 't' in producer.metadata()[1]
            assert shown(c) == first or time.monotonic() - began > 0.1, 'librdkafka asks twice'
            until(lambda c=c: shown(c) == (0, 1))


def test_what_is_wrong_is_said(directory):
    with start(directory) as b:
        for body, said in (
            ({}, 'name is missing'),
            ([1], 'JSON object'),
            ({'topic': 'a', 'partitions': 0}, 'from 1 to'),
            ({'topic': 'a', 'size': 3}, 'not size'),
            ({'topic': 'a b'}, ''),
            ({'topic': 'a', 'config': {'no.such': '1'}}, 'no.such'),
            ({'topic': 'a', 'config': {'x': [1]}}, 'needs a string'),
            ({'topic': 'a', 'config': 3}, 'an object'),
            ({'topic': 'a', 'replication_factor': 9}, ''),
        ):
            status, why = ask(b, 'POST', '/admin/topics', body)
            assert status == 400 and said in why['error'], (body, status, why)
        assert ask(b, 'PATCH', '/admin/topics/none', {'partitions': 3})[0] == 404
        assert ask(b, 'GET', '/admin/groups/none')[0] == 404
        assert ask(b, 'PUT', '/admin/topics')[0] == 405
        assert ask(b, 'GET', '/admin/nothing')[0] == 404
        if not OVER_HTTP:
            return
        assert ask(b, 'POST', '/admin/topics', {'topic': 'a'}, **{'X-API-Key': 'other'})[0] == 401
        assert ask(b, 'POST', '/admin/topics', {'topic': 'a'}, Origin='http://elsewhere')[0] == 403


def test_groups(directory):
    with start(directory) as b:
        c = raw.Connection(b.kafka)
        c.create_topic('orders')
        for _ in range(5):
            c.produce('orders', raw.batch([b'x']))
        c.commit('billing', 'orders', 3)
        c.close()
        assert ask(b, 'GET', '/admin/groups') == (
            200,
            {'groups': [{'group': 'billing', 'state': 'Empty', 'type': 'classic'}]},
        )
        row = {'topic': 'orders', 'partition': 0, 'offset': 3, 'end': 5, 'lag': 2}
        assert ask(b, 'GET', '/admin/groups/billing') == (
            200,
            {'group': 'billing', 'state': 'Empty', 'type': 'classic', 'partitions': [row], 'lag': 2},
        )


def test_users(directory):
    with Daemon(f'{directory}/data', '--admin-api-key', 'secret', '--audit-log', f'{directory}/audit') as b:
        assert ask(b, 'GET', '/admin/users') == (200, {'users': []})
        for name, password in ('bob', 'x'), ('alice', 'y'), ('alice', 'wonderland'):
            assert ask(b, 'POST', '/admin/users', {'user': name, 'password': password}) == (201, {})
        assert ask(b, 'GET', '/admin/users') == (200, {'users': ['alice', 'bob']})
        assert ask(b, 'DELETE', '/admin/users/bob') == (200, {})
        assert ask(b, 'DELETE', '/admin/users/bob')[0] == 404
        assert ask(b, 'GET', '/admin/users') == (200, {'users': ['alice']})
        for body in (
            {},
            {'user': 'a'},
            {'user': '', 'password': 'x'},
            {'user': 'a', 'password': 'x', 'more': 1},
            {'user': 'a' * 300, 'password': 'x'},
        ):
            assert ask(b, 'POST', '/admin/users', body)[0] == 400, body
        if OVER_HTTP:
            assert ask(b, 'DELETE', '/admin/users/alice', **{'X-API-Key': 'other'})[0] == 401
        b.stop()  # it writes down all of it
    with open(f'{directory}/audit') as f:
        lines = [json.loads(line) for line in f]
    assert [x['event'] for x in lines if x.get('name') == '/admin/users/alice'] == ['refused'] * OVER_HTTP, lines
    assert any(x['event'] == 'changed' and x['name'] == '/admin/users/bob' for x in lines) and 'wonderland' not in str(
        lines
    ), lines


def test_the_description_is_true(directory):
    """What has an example is sent, and what is answered has the example's members."""
    os.mkdir(f'{directory}/store')
    with Daemon(
        f'{directory}/data', '--admin-api-key', 'secret', '--object-store-url', f'{directory}/store', '--undo-ms', '1d'
    ) as b:
        for _ in 'to restore', 'to purge':
            assert (
                ask(b, 'POST', '/admin/topics', {'topic': 'old'})[0] == 201
                and ask(b, 'DELETE', '/admin/topics/old')[0] == 200
            )
        status, api = ask(b, 'GET', '/openapi.json')
        assert status == 200 and api['openapi'].startswith('3.') and len(api['paths']) >= 8, sorted(api['paths'])
        tried = 0
        for path, methods in sorted(
            api['paths'].items(), key=lambda p: p[0].replace('}/', '/')
        ):  # a topic is deleted last
            for method in sorted(methods, key=['post', 'get', 'patch', 'delete'].index):
                route = methods[method]
                body = (
                    route.get('requestBody', {})
                    .get('content', {})
                    .get('application/json', {})
                    .get('schema', {})
                    .get('example')
                )
                expected, answer = next(
                    (int(s), a['content']['application/json']['example'])
                    for s, a in route['responses'].items()
                    if s != 'default'
                )
                if path in (
                    '/admin/nodes',
                    '/admin/add-node',
                    '/admin/remove-node',
                    '/admin/rebalance',
                    '/admin/recover',
                    '/admin/groups/{group}',
                ):  # of a cluster; of a group that is not there
                    continue
                if not path.startswith('/admin/') or '{link}' in path or '/schedule' in path:  # tests/http has these
                    continue
                if '/keys' in path:  # It needs an ordered queue; test_keys.py checks the types.
                    continue
                if path.endswith(('/offsets', '/check', '/encode')) or (method, path) == (
                    'patch',
                    '/admin/acls',
                ):  # test_admin_changes.py has their set-up
                    continue
                target = (
                    path.replace('deleted-topics/{topic}', 'deleted-topics/old')
                    .replace('{topic}', 'orders')
                    .replace('{user}', 'alice')
                )
                if path == '/admin/shrink':  # Its caller repeats it while the status is 202.
                    status, got = until(
                        lambda: (said := ask(b, 'POST', '/admin/shrink?nodes=4'))[0] != 202 and said,
                        'the shrink does not end',
                    )
                else:
                    status, got = ask(b, method.upper(), target, body)
                assert status == expected, (method, path, status, got)
                assert set(answer) <= set(got), (method, path, got)
                conforms(api, route['responses'][str(status)]['content']['application/json']['schema'], got)
                tried += 1
        assert tried >= 10, tried
