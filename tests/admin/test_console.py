"""Everyday tasks in the page, in Chromium, by the words on its buttons. Changes are made twice: by the button, and by the command that the page prints.

With --shots FOLDER it leaves pictures: wide and light, and narrow and dark. test_page.py tests searching and reading in depth."""

import base64
import contextlib
import csv
import json
import os
import re
import subprocess
import time
import types
import uuid

import pytest
from console import KEY, MARKUP, OPTIONS, Console

from lib import Cluster, Daemon, raw, security, until, views
from lib.browser import Browser, need_chromium
from lib.ctl import CTL, ctl
from lib.secured import RIGHTS, ask

need_chromium()


def both_ways(*options):
    def wrap(test):
        def run(d):
            for by_command in False, True:
                with (
                    Daemon(f'{d}/{by_command}', *OPTIONS, *options) as b,
                    Console(BROWSER, b, by_command=by_command) as c,
                ):
                    test(c)

        return run

    return wrap


def order(n):
    return {
        'specversion': '1.0',
        'source': '/shop/checkout',
        'id': f'order-{4700 + n}',
        'data': {
            'state': 'declined' if n % 3 == 0 else 'paid',
            'amount': 10 * n,
            'gift': n == 1,
            'tags': ['web', 'eu'],
            'city': ['München', 'Lyon'][n % 2],
        },
    }


def test_finding(d):
    with Daemon(d, *OPTIONS) as b, Console(BROWSER, b) as c:
        for n in range(6):
            c.send('orders', order(n), timestamp=int(time.time() - 3600 * (5.5 - n)) * 1000)
        c.send('mails', 'Thanks for order-4705')
        raw.Connection(b.kafka).commit('billing', 'orders', 2)
        c.find('order-4705', '2 messages in 2 topics', '+ 30 min')
        for text, hits in (
            ('*eclin*', 2),
            ('amount>10', 4),
            ('amount:10 OR declined', 3),
            ('since:2h has:amount', 2),
            ('partition:0 offset:1..', 5),
        ):
            c.find(text, 'Read as', f'\n{hits} messages\n')
        c.page.until('document.querySelectorAll(".bars rect").length === 5')
        c.find('orders/0/1', 'has read it')
        c.press('Compare')
        c.find('orders/0/3', 'not yet')
        c.press('Compare', '4 of 9 fields differ')
        c.press('Live', 'in the last second')
        c.send('mails', 'fresh')
        c.sees('fresh')
        if ask(b, 'GET /_sql/tables', KEY).status == 200:
            c.go('#sql/SELECT count(*) * 111 FROM orders', '666')


def test_rows_and_fields(d):
    with Daemon(d, *OPTIONS) as b, Console(BROWSER, b) as c:
        c.send('orders', *map(order, range(12)), key='shop-1', headers=[['trace', '4bf9']])
        change = {
            'before': {'id': 7, 'city': 'Bonn'},
            'after': {'id': 7, 'city': 'Köln'},
            'source': {'connector': 'postgresql'},
            'op': 'u',
        }
        c.send(
            'cdc',
            {
                'schema': {'type': 'struct', 'fields': [{'type': 'string', 'field': f'column{n}'} for n in range(99)]},
                'payload': change,
            },
        )
        c.go('#/cdc/0/0?in=cdc', 'op: update, city: "Bonn" → "Köln"', 'postgresql')
        assert 'column7' not in c.page.run('document.body.innerText')
        c.press('Fold or unfold', 'column7')
        c.go('#/orders/0/3?in=orders', 'left out', 'Around it')
        assert c.rows()[0] == 'id: "order-4711", state: "paid", amount: 110, gift: false, city: "Lyon"', c.rows()
        c.looks_right('message')
        c.press('Show all', 'Show only')
        assert c.rows()[0].startswith('specversion')
        for name in 'amount', 'city':
            c.go(c.page.run('location.hash'), 'Around it')
            c.press(name)
            c.press('Make a column', f'data.{name} ✕')
        assert c.rows()[:2] == ['110', 'Lyon'] and 'col=data.amount&col=data.city' in c.page.run('location.hash')
        c.press('state', 'paid\t8', 'declined\t4')
        c.looks_right('field')
        c.press('Exclude it', '\n8 messages\n')
        c.send(
            'odd', {'offset': 1, 'a b': 'x "y"', 'no': None, MARKUP: MARKUP}, *[{'offset': 0, 'a b': 'z', 'no': 1}] * 2
        )
        for name in 'offset', '"a b"', 'no', json.dumps(MARKUP):
            for choice, hits in ('Filter by this value', '1 message'), ('Exclude it', '2 messages'):
                c.go('#/odd/0/0?in=odd', 'Around it')
                c.press(name)
                c.press(choice, ' ✕', f'\n{hits}\n')


def test_filters_compare_whole_values_at_one_path(d):
    def lists(*offsets):
        c.page.until(
            f'[...list.querySelectorAll("[data-place]")].map(a => +a.dataset.place.split("/")[2]).sort().join() === "{",".join(map(str, offsets))}"'
        )

    def choose(place, *labels):
        c.go(f'#/{place}', place.replace('/', ' / '), 'Around it')
        for label in labels:
            c.press(label)

    with Daemon(d, *OPTIONS) as b, Console(BROWSER, b) as c:
        c.send(
            'ff',
            {'status': 'PAID'},
            {'status': 'NOT PAID'},
            {'status': 'paid'},
            {'status': 'NEW', 'old': {'status': 'PAID'}},
            {'status': 'NEW', 'note': 'status: PAID'},
        )
        odd = {'no': None, 'key': '', '*^2\n': 'a\\"*', 'keyword': 2**63 + 1, 'n': 5, 'at': '2024-03-05'}
        c.send(
            'odd',
            odd,
            {'no': 'null', 'key': ' ', '*^2\n': 'a\\"b', 'keyword': 2**63, 'n': 5.0, 'at': '2024-03-05T10:00:00Z'},
            {'value': odd},
            key='',
        )
        c.send('other', {'status': 'PAID'}, key='order-1')
        for label, offsets in (
            ('Filter by this value', [0]),
            ('NOT PAID', [1]),
            ('NEW', [3, 4]),
            ('Exclude it', [1, 2, 3, 4]),
        ):
            choose('ff/0/0', 'status', label)
            lists(*offsets)
        c.looks_right('filter')
        c.find('PAID -NOT', 'Read as', 'status is not “PAID”')
        lists(2, 3, 4)
        c.press('Export', '3 messages, the oldest first')
        assert 'chronik-ctl search' not in c.page.run(
            'document.querySelector("dialog").textContent'
        )  # which would find more
        c.press('Cancel')
        c.press('status is not “PAID” ✕')
        lists(0, 2, 3, 4)
        for name in odd:
            for label, offsets in ('Filter by this value', [0]), ('Exclude it', [1, 2]):
                choose('odd/0/0', name if name.isalpha() else json.dumps(name), label)
                lists(*offsets)
        c.go('#?in=ff&filter=["is","value.status","none"]&filter=7', 'No messages in ff with these filters')

        ask(b, 'POST /registry/subjects/keys-key/versions', KEY, {'schema': '"string"'})
        ask(
            b,
            'POST /registry/subjects/ids-key/versions',
            KEY,
            {'schema': json.dumps({'type': 'record', 'name': 'K', 'fields': [{'name': 'id', 'type': 'long'}]})},
        )
        keys = [
            b'order-1',
            b'order-1-refund',
            b'ORDER-1',
            b'order.1',
            b'eu/order-1',
            b'a "b"',
            b'\0\0\0\7',
            b'\0\0\0\1\6a-b',
            b'\0\0\0\1\6A-b',
            b'\0\0\0\2\4',
            b'\0\0\0\2\6',
        ]
        for key in keys:
            c.send('keys', 1, 2, key_base64=base64.b64encode(key).decode())
        for i in 0, 5, 6, 7, 9:
            choose(f'keys/0/{2 * i}', 'same key')
            c.sees('The key is “', '\n2 messages\n')
            lists(2 * i, 2 * i + 1)


def test_edited_headers_are_read_as_they_are_shown(d):
    def headers(offset):
        body = {'query': {'term': {'offset': offset}}, '_chronik': {'header_list': True}}
        return ask(b, 'POST /t/_search', KEY, body).body['hits']['hits'][0]['_source']['headers']

    with Daemon(d, *OPTIONS) as b, Console(BROWSER, b) as c:
        kept = [['m', 'base64:AA=='], ['t', 'text:⏎'], ['"q"', '"v"'], ['', None], ['x\ny', ''], ['u', 'a\u2028b']]
        c.send('t', 1, headers=[['b', {'base64': '/wA='}], ['h', 'a\r\nb'], ['a=b: c', 'x'], *kept])
        c.go('#/t/0/0?in=t', 'Around it')
        c.press('Edit and send again', 'The original stays')
        shown = c.page.run('document.querySelector("[name=headers]").value')
        assert shown.startswith('b=base64:/wA=\nh=text:"a\\r\\nb"\n"a=b: c"=x\n'), shown
        for line, refusal in (
            ('b=base64:!', 'b is not base64'),
            ('h=text:a', 'what follows text: must be'),
            ('"a=b', 'name in quotes must be'),
        ):
            c.fill(headers=line)
            c.sees(refusal)
            assert not c.ready()
        c.fill(headers=shown.replace('/wA=', '/wE=').replace('\\nb"', '\\nc"').replace('"=x', '"=y'))
        c.confirm('Send')
        assert headers(1) == [['b', {'base64': '/wE='}], ['h', 'a\r\nc'], ['a=b: c', 'y'], *kept]


def test_no_warning_of_text_whose_schema_a_header_names(d):
    with Daemon(d, *OPTIONS) as b, Console(BROWSER, b) as c:
        ask(b, 'POST /registry/subjects/t-value/versions', KEY, {'schema': '"string"'})
        guid = uuid.UUID(json.loads(ask(b, 'GET /registry/subjects/t-value/versions/1', KEY).body)['guid'])
        c.send(
            't', b'\nSTUCK', headers=[['__value_schema_id', {'base64': base64.b64encode(b'\1' + guid.bytes).decode()}]]
        )
        c.go('#/t/0/0?in=t', 'Around it')
        c.press('Edit and send again', 'The original stays')
        assert 'goes as text' not in c.page.run('document.querySelector("dialog").innerText')
        c.fill(headers='')
        c.sees('The value goes as text')


def test_a_commit_beyond_the_end(d):
    with Daemon(d, *OPTIONS) as b, Console(BROWSER, b) as c:
        c.send('t', *range(5))
        for group, offset in ('ahead', 100), ('done', 5):
            raw.Connection(b.kafka).commit(group, 't', offset)
        c.go(
            '#group/ahead',
            'A commit is out of range. In partition 0 it has committed 100, but the end is 5.',
            'auto.offset.reset',
        )
        c.go('#group/done', 'No messages are waiting.')
        c.go('#/t/0/1', 'may not have read it: its commit lies beyond', 'has read it')


def test_export(d):
    with Daemon(f'{d}/data', *OPTIONS) as b, Console(BROWSER, b) as c:
        BROWSER.call('Browser.setDownloadBehavior', behavior='allow', downloadPath=d, browserContextId=c.page.context)
        c.send(
            't',
            *({'a': v} for v in ('=1+1', '+x', '-x', '@x', -5, 'a,"b"\nü', 2**63)),
            b'\xff\0',
            key='k',
            headers=[['h', None]],
        )
        c.send('t', {'topic': 'mine', 'Time': 'noon', 'value': 1, 'value.topic': 2}, *range(5099))
        c.go('#?in=t', '5,108 messages')
        for kind in 'jsonl', 'csv':
            c.press('Export')
            c.fill(format=kind)
            c.confirm('Save', '5,108 messages')
            until(lambda kind=kind: os.path.getsize(f'{d}/t.{kind}'))
        with open(f'{d}/t.csv', encoding='utf-8-sig', newline='') as f:
            rows = list(csv.DictReader(f))
        assert [r['a'] for r in rows[:7]] == ["'=1+1", "'+x", "'-x", "'@x", '-5', 'a,"b"\nü', str(2**63)]
        assert [
            rows[8][name] for name in ('topic', 'value.topic', 'value.Time', 'value.value', 'value.value.topic')
        ] == ['t', 'mine', 'noon', '1', '2']
        assert [int(r['offset']) for r in rows] == list(range(5108))
        with open(f'{d}/t.jsonl', 'rb') as f:
            ctl(b.kafka, 'produce', 'copy', '--json', '-p', '0', given=f.read())
        assert c.records('copy') == c.records('t')


@both_ways()
def test_the_life_of_a_topic(c):
    c.press('New topic')
    c.fill(topic='orders', partitions=3, retention='30d')
    c.confirm('Create', 'with 3 partitions', 'after 30 days')
    c.go('#topic/orders', 'The topic is empty.', 'retention.ms\t2592000000 30 days\t604800000 7 days')
    c.send('orders', *map(order, range(20)), timestamp=int(time.time() - 3 * 86400) * 1000)
    c.send('orders', *map(order, range(40)))
    raw.Connection(c.broker.kafka).commit('billing', 'orders', 50)
    until(lambda: ask(c.broker, 'GET /_page/history?topic=orders', KEY).body['end'].count(60) > 2)
    c.go(
        '#topic/orders',
        'Partition 0 gets 100 % of the messages.',
        'billing\t10',
        'Messages a second',
        '60 messages, 1',
        'kB\t0\t60\t1\t1',
    )
    c.looks_right('topic')
    c.press('Change an option', 'It is 30 days')
    c.fill(value='2d')
    c.sees('This deletes about 20 of 60 messages')
    c.looks_right('retention')
    c.fill(value='default')
    c.confirm('Change', 'No message is deleted')
    c.sees('it uses the broker’s defaults')
    c.press('Add partitions')
    c.confirm('Add', 'from 3 to 4')
    c.press('Empty topic', '60 messages', '10 by billing')
    assert not c.ready()
    c.fill(confirm='orders')
    c.confirm('Empty')
    assert c.call('GET topics')['topics'] == [{'topic': 'orders', 'partitions': 4, 'messages': 0}]
    c.press('Delete topic')
    c.fill(confirm='orders')
    c.confirm('Delete')
    assert c.call('GET topics')['topics'] == []


@both_ways()
def test_sending(c):
    c.send('orders.dlq', order(1), b'\xff\r\n', order(3), key_base64='AP8=', headers=[['why', {'base64': '/w=='}]])
    c.call('POST topics', {'topic': 'orders', 'partitions': 1}, 201)
    c.go('#?in=orders.dlq', '3 messages')
    c.press('Send these to a topic', 'will go to orders')
    c.looks_right('replay')
    c.confirm('Send', '3 messages')
    dead = c.records('orders.dlq')
    assert c.records('orders') == dead
    c.go('#/orders/0/0?in=orders', 'Around it')
    c.press('Edit and send again', 'The original stays')
    c.looks_right('edit')
    c.fill(value='mended')
    c.confirm('Send')
    c.go('#topic/orders', 'Size on disk')
    c.press('Send a message')
    c.fill(key='k', value=MARKUP, headers='a=b=c\nnull', partition=0)
    c.confirm('Send')
    assert c.records('orders')[3:] == [
        dead[0] | {'value': 'mended'},
        {'key': 'k', 'value': MARKUP, 'headers': {'a': 'b=c', 'null': None}},
    ]


@both_ways('--group-initial-rebalance-delay-ms', '0')
def test_moving_a_group(c):
    def offset():
        return c.call('GET groups/billing')['partitions'][0]['offset']

    c.send('orders', *map(order, range(5)), timestamp=int(time.time() - 9000) * 1000)
    c.send('orders', *map(order, range(5, 9)))
    raw.Connection(c.broker.kafka).commit('billing', 'orders', 2)
    until(lambda: ask(c.broker, 'GET /_page/history?group=billing', KEY).body['lag'].count(7) > 2)
    c.go(
        '#group/billing',
        'Nobody is in the group. 7 messages wait.',
        '2\t9\tnobody',
        'Messages to read',
        'Read in a second',
    )
    c.looks_right('group')
    assert c.page.run('[...list.querySelectorAll("a")].map(a => a.hash)').count('#/orders/0/2?in=orders') == 2
    with subprocess.Popen(
        ['kcat', '-qb', c.broker.kafka, '-G', 'billing', '-X', 'enable.auto.offset.store=false', 'orders'],
        stdout=subprocess.DEVNULL,
    ) as member:
        try:
            until(lambda: c.call('GET groups/billing')['state'] == 'Stable')
            c.press('Skip this message', 'Stop the group’s consumers', 'order-4702')
            assert not c.ready()
            c.looks_right('skip')
        finally:
            member.terminate()
    c.confirm('Skip')
    assert offset() == 3
    c.go('#/orders/0/1')
    c.press('Read again from here')
    c.confirm('Read again', 'reads 2 messages again')
    assert offset() == 1
    c.go('#group/billing')
    for to, expected, says in ('2h', 5, 'skips 4'), ('end', 9, 'skips 4'), ('start', 0, 'reads 9'):
        c.press('Reset offsets')
        c.fill(to=to)
        c.confirm('Reset', says)
        assert offset() == expected
    c.press('Delete group')
    c.confirm('Delete')
    assert c.call('GET groups')['groups'] == []


@both_ways('--authorizer-class-name', security.AUTHORIZER, '--super-users', 'User:ANONYMOUS')
def test_users_and_rights(c):
    c.press('Users and ACLs')
    c.press('Add a user')
    c.fill(user='bob', password='hunter2')
    c.confirm('Save', given='hunter2\n')
    c.sees('No ACL names this user')
    c.fill(asker='bob', target='orders-eu')
    c.sees('No: the resource has no ACL')
    c.press('Add a right')
    c.fill(user='bob', pattern='orders-*', group='billing')
    c.confirm('Add', '3 ACLs')
    c.press('Limits')
    c.fill(producer_byte_rate='5 MB')
    c.confirm('Save')
    c.sees('topic orders-*\tread, describe', 'Produces up to 5.0 MB')
    c.fill(asker='bob', target='orders-eu')
    c.sees('Yes: an ACL allows it')
    c.looks_right('users')
    c.press('Remove')
    c.confirm('Remove', '2 ACLs')
    c.press('Delete user')
    c.confirm('Delete')
    assert [a['name'] for a in c.call('GET acls')['acls']] == ['billing'] and c.call('GET users')['users'] == []


def avro(*more):
    return json.dumps(
        {
            'type': 'record',
            'name': 'Trip',
            'fields': [{'name': 'city', 'type': 'string'}, {'name': 'km', 'type': 'long'}, *more],
        }
    )


@both_ways()
def test_schemas(c):
    c.press('Schemas', 'No schemas yet.')
    c.press('Add a schema')
    c.fill(subject='trips-value', schema=avro())
    c.confirm('Register', 'first version')
    c.go('#schemas', 'trips-value\tAvro\t1\t1')
    c.press('trips-value')
    c.press('New version')
    c.fill(schema=avro({'name': 'tip', 'type': 'long'}))
    c.sees('It is not compatible.', 'tip')
    c.looks_right('incompatible')
    assert not c.ready()
    c.fill(schema=avro({'name': 'tip', 'type': 'long', 'default': 0, 'doc': MARKUP}))
    c.confirm('Register', 'It is compatible')
    c.sees('Avro, 2 versions.', 'new since version 1', '<img')
    c.looks_right('schema')
    c.press('Compatibility')
    c.fill(level='FULL')
    c.confirm('Save')
    c.sees('Compatibility: FULL')
    c.press('Delete')
    c.confirm('Delete')
    c.sees('Avro, 1 version.')


def test_avro_and_protobuf(d):
    proto = 'syntax = "proto3"; message Trip { string city = 1; int64 km = 2; }'
    with Daemon(d, *OPTIONS) as b, Console(BROWSER, b) as c:
        for kind, schema, value in (
            ('Avro', avro(), b'\1\x10M\xc3\xbcnchen\x0e'),
            ('Protobuf', proto, b'\2\0\n\x08M\xc3\xbcnchen\x10\7'),
        ):
            assert (
                ask(
                    b,
                    f'POST /registry/subjects/{kind}-value/versions',
                    KEY,
                    {'schema': schema, 'schemaType': kind.upper()},
                ).status
                == 200
            )
            c.send(kind, bytes(4) + value)
            c.go(f'#/{kind}/0/0?in={kind}&q=km:7', 'city: "München", km: 7', f'bytes, {kind}')
            c.press('Edit and send again')
            c.fill(value='{"city":"München","km":[]}')
            c.page.until('document.querySelector(".problem").innerText.match(/km/i)')
            c.fill(value='{"city":"München","km":9007199254740993}')
            c.confirm('Send')
            c.sees(f'{kind} / 0 / 1', 'km: 9007199254740993', '\n2 messages\n', 'These are all')
            c.looks_right(kind)
            c.press('Send a message')
            c.fill(value='{"city":"München","km":7}')
            c.confirm('Send')
            assert c.records(kind)[2] == c.records(kind)[0]
            c.sees(f'{kind} / 0 / 2')
            c.press(f'schema {value[0]}', f'{kind}, 1 version.')


def test_a_protobuf_schema_with_several_types(d):
    proto = 'syntax = "proto3"; package p; message Stop { string city = 1; } message Trip { message Leg { string city = 2; } }'
    with Daemon(f'{d}/data', *OPTIONS) as b, Console(BROWSER, b) as c:
        assert (
            ask(b, 'POST /registry/subjects/t-value/versions', KEY, {'schema': proto, 'schemaType': 'PROTOBUF'}).status
            == 200
        )
        leg, stop = b'\0\0\0\0\1\4\2\0\x12\4Bonn', b'\0\0\0\0\1\0\n\4Bonn'
        c.send('t', leg)
        c.go('#?in=t', 'Bonn')
        c.press('Send a message', 'Protobuf message')
        assert c.page.run('document.querySelector("[name=value]").placeholder').endswith(': city')
        c.fill(value='{"city":"Bonn"}')
        c.confirm('Send')
        c.sees('t / 0 / 1', 'Around it')
        c.press('Edit and send again')
        c.fill(value_type='p.Stop')
        c.confirm('Send')
        c.sees('t / 0 / 2', '\n3 messages\n')
        c.send('expected', leg, leg, stop)
        assert c.records('t') == c.records('expected')

        BROWSER.call('Browser.setDownloadBehavior', behavior='allow', downloadPath=d, browserContextId=c.page.context)
        c.press('Export')
        c.confirm('Save', '3 messages')
        until(lambda: os.path.getsize(f'{d}/t.jsonl'))
        with open(f'{d}/t.jsonl', 'rb') as f:
            lines = f.read()
        assert [json.loads(line)['decoded_value'] for line in lines.splitlines()] == ['{"city":"Bonn"}'] * 3
        ctl(b.kafka, 'produce', 'copy', '--json', '-p', '0', given=lines)
        assert c.records('copy') == c.records('t')


def test_transactions_index_and_store(d):
    os.mkdir(f'{d}/store')
    with (
        Daemon(
            f'{d}/data',
            *OPTIONS,
            '--object-store-url',
            f'{d}/store',
            '--object-store-local-bytes',
            '1',
            '--wal-rotation-ms',
            '1000',
        ) as b,
        Console(BROWSER, b) as c,
    ):
        c.call('POST topics', {'topic': 't', 'partitions': 1, 'config': {'searchable': 'true'}}, 201)
        c.send('t', order(1))
        until(lambda: c.call('GET topics/t/partitions')['partitions'][0]['stored_end'] == 1)
        c.go('#topic/t', 'All is well.', 'In the object store\n100 %', 'Indexed on this node')
        with subprocess.Popen(
            ['kcat', '-qPb', b.kafka, '-t', 't', '-X', 'transactional.id=x'], stdin=subprocess.PIPE, bufsize=0
        ) as producer:
            producer.stdin.write(b'open\n' * 2000)
            c.sees('Partition 0 has an open transaction.', 'open from 1')


def test_binary_values_without_a_schema(d):
    with Daemon(d, *OPTIONS) as b, Console(BROWSER, b) as c:
        c.send('t', b'\0\0\0\0\7\0\n\x08M\xc3\xbcnchen\x12\3\x08\xac\2')
        c.go('#/t/0/0', 'by field numbers', '1: "München"', '1: 300', 'These are all')
        assert c.rows() == ['München']


def test_a_change_needs_a_key_a_right_and_a_writable_page(d):
    with Daemon(d) as b, Console(BROWSER, b, login=None) as c, open(f'{d}/admin.key') as key:
        c.press('New topic')
        c.fill(topic='t')
        c.press('Create', 'the file admin.key')
        c.looks_right('key')
        c.log_in(key.read().strip())
        c.sees('The topic is empty.')
    with Daemon(d, *OPTIONS, *RIGHTS) as b, Console(BROWSER, b, 'bob:secret') as c:
        c.call(
            'PATCH acls', {'add': [{'principal': 'User:bob', 'operation': 'READ', 'resource': 'topic', 'name': 't'}]}
        )
        c.go('#node', 'This node answers')
        deleting = {'principal': 'User:bob', 'operation': 'DELETE', 'resource': 'topic', 'name': 't'}
        c.call('PATCH acls', {'add': [deleting]})
        c.go('#topic/t', 'You need the permission DESCRIBE_CONFIGS')
        c.press('Delete topic')
        c.fill(confirm='t')
        c.call('PATCH acls', {'remove': [deleting]})
        c.press('Delete', 'User:bob needs the permission DELETE')
    with Daemon(d, *OPTIONS, '--console-read-only') as b, Console(BROWSER, b) as c:
        c.go('#topic/t', 'Read-only', 'The topic is empty.', 'Log out')
        assert c.page.run(
            '[...document.querySelectorAll("button")].filter(e => e.checkVisibility()).map(e => e.innerText)'
        ) == ['Range', 'Live', 'Log out']
        assert 'console.read.only' in c.page.run(
            'import("./_page/requests.js").then(m => m.sendOnce("DELETE", "admin/topics/t")).catch(e => e.message)'
        )


def test_a_paused_view(d):
    with Daemon(d, *OPTIONS) as b, Console(BROWSER, b) as c:
        if ask(b, 'GET /_sql/tables', KEY).status == 501:
            pytest.skip('SQL is not built in')
        c.send('logs', {'j': '[1]'}, {'j': '{'}, {'j': '[3]'})
        views.create(b, 'firsts', 'SELECT j ->> 0 AS n FROM logs', who=KEY)
        until(lambda: ask(b, 'GET /_page/node', KEY).body['paused'])
        c.go('#node', 'A view is paused.', 'needs a look', 'Mend the cause')
        assert 'All is well' not in c.page.run('document.body.innerText')
        c.go('#', 'View firsts is paused', 'These are all')
        c.looks_right('paused')
        c.press('Skip')
        c.confirm('Skip', 'SKIP WINDOW')
        c.go('#node', 'All is well.')
        until(lambda: len(c.records('firsts')) == 2)


def test_a_cluster(d):
    with contextlib.closing(Cluster(d, relayed=False, options=OPTIONS)) as cluster:
        cluster.start_all()
        with open(cluster.path(1, 'ready')) as f:
            node = types.SimpleNamespace(addresses={'http': re.search(r'http=(\S+)', f.read())[1]})
        with Console(BROWSER, node) as c:
            until(lambda: all(n['up'] for n in c.call('GET status')['nodes']))
            c.send('orders', order(1), partitions=6)
            c.press(
                'Cluster',
                'All is well. All replicas of 6 partitions are in sync.',
                'Partitions led',
                'Free disk',
                'leads the metadata',
            )
            cluster.kill(3)
            c.sees('Node 3 is down. 6 partitions have a replica missing.', 'needs a look')
            c.looks_right('cluster')
            c.go('#topic/orders', '6 partitions have a replica missing. Out of sync: node 3.')


@pytest.fixture(scope='module', autouse=True)
def prepared():
    global BROWSER
    if not os.path.exists(CTL):
        pytest.skip('chronik-ctl is not built')
    with Browser() as BROWSER:
        yield
