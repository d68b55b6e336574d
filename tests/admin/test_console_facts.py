"""The page says what is so, and sends what the user meant: whole lag, missing rights, encoded keys, edits that change nothing else,
the table of topics, ranges and references. In Chromium. With --shots FOLDER it leaves pictures."""

import base64
import contextlib
import json
import os
import re
import subprocess
import time
import types

import pytest
from console import KEY, MARKUP, OPTIONS, Console

from lib import Cluster, Daemon, raw, security, until
from lib.browser import Browser, need_chromium
from lib.ctl import OtherOutcome, ctl
from lib.secured import ask, basic

need_chromium()


def b64(data):
    return base64.b64encode(data).decode()


def fill_topic(c, topic, counts, **more):
    config = {'retention.ms': '-1'} if 'timestamp' in more else {}
    c.call('POST topics', {'topic': topic, 'partitions': len(counts), 'config': config}, 201)
    for partition, count in enumerate(counts):
        records = [{'value': f'{topic} {partition} {n}', **more} for n in range(count)]
        if records:
            until(lambda: c.call(f'POST topics/{topic}/records', {'records': records, 'partition': partition}))


def commit(c, group, topic, offsets):
    for partition, offset in offsets.items():
        until(
            lambda p=partition, o=offset: ctl(
                c.broker.kafka, 'group', 'reset', group, '-t', topic, '-p', str(p), '--to', str(o), '-y'
            ),
            transient=OtherOutcome,
        )


def stored(c, topic):
    """The partition, key and value of each message, as bytes, in the order of their times."""

    def part(source, name):
        if name + '_base64' in source:
            return base64.b64decode(source[name + '_base64'])
        return source[name] and source[name].encode()

    hits = ask(c.broker, f'POST /{topic}/_search', KEY, {'size': 999, 'sort': [{'timestamp': 'asc'}]}).body['hits'][
        'hits'
    ]
    return [(h['_source']['partition'], part(h['_source'], 'key'), part(h['_source'], 'value')) for h in hits]


def text(c):
    return c.page.run('document.body.innerText')


def field(c, name):
    c.page.until(f'document.querySelector("dialog [name={name}]")')
    return c.page.run(f'document.querySelector("dialog [name={name}]").value')


def buttons(c):
    return c.page.run(
        '[...document.querySelectorAll("button.act")].filter(e => e.checkVisibility()).map(e => e.innerText)'
    )


def register(c, subject, schema, kind='AVRO', **more):
    body = {'schema': schema if isinstance(schema, str) else json.dumps(schema), 'schemaType': kind, **more}
    answer = ask(c.broker, f'POST /registry/subjects/{subject}/versions', KEY, body)
    assert answer.status == 200, answer
    return b'\0' + json.loads(answer.body)['id'].to_bytes(4, 'big')


def record(name, /, **fields):
    return {'type': 'record', 'name': name, 'fields': [{'name': k, 'type': t} for k, t in fields.items()]}


@contextlib.contextmanager
def member(kafka, group, topic):
    """It commits nothing."""
    command = ['kcat', '-qb', kafka, '-G', group, '-X', 'enable.auto.offset.store=false', topic]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.terminate()


def lag_is_whole(c):
    kafka = c.broker.kafka
    fill_topic(c, 'orders', [10, 10, 10, 12, 8, 0])
    commit(c, 'billing', 'orders', {0: 10, 1: 4, 2: 10})
    c.go(
        '#group/billing',
        '6 messages wait behind its commits',
        'does not count 20 messages in 2 partitions without a commit',
        'orders/1/4 is the next',
        *(f'orders/{p}\t' for p in range(6)),
        'up to 12',
    )
    c.looks_right('group-lag')
    c.go(
        '#topic/orders',
        'is behind. It has 6 messages to read here behind its commits. It has no commit in 2 partitions with 20 messages.',
    )
    commit(c, 'billing', 'orders', {1: 10})
    c.go('#topic/orders', 'The group billing may be behind.')
    assert 'All is well' not in text(c)
    c.looks_right('topic-lag')
    c.press('Empty topic', 'up to 20 by billing')
    c.go('#/orders/3/0', 'has no commit in this partition')
    commit(c, 'mail', 'orders', dict(enumerate([10, 10, 10, 12, 7, 0])))
    with member(kafka, 'mail', 'orders'), member(kafka, 'mail', 'orders'):
        c.go('#groups', 'billing\t0 and up to 20 without a commit\t0\tclassic\tmay be behind', 'mail\t1\t2\tclassic')
        c.looks_right('groups')
    commit(c, 'billing', 'orders', {3: 12, 4: 8})
    commit(c, 'mail', 'orders', {4: 8})
    c.go('#topic/orders', 'All is well.')


def test_lag_is_whole(d):
    with Daemon(d, *OPTIONS, '--group-initial-rebalance-delay-ms', '0') as b, Console(BROWSER, b) as c:
        lag_is_whole(c)


def test_missing_rights(d):
    def grant(operation, resource, name, **more):
        c.call(
            'PATCH acls',
            {'add': [{'principal': 'User:bob', 'operation': operation, 'resource': resource, 'name': name, **more}]},
        )

    def limits():
        return {name for name, holds in ask(b, 'GET /_page/node', basic('bob')).body['limits'].items() if holds}

    with (
        Daemon(d, *OPTIONS, '--authorizer-class-name', security.AUTHORIZER, '--super-users', 'User:ANONYMOUS') as b,
        Console(BROWSER, b, None) as c,
    ):
        c.call('POST users', {'user': 'bob', 'password': 'secret'}, 201)
        c.log_in('bob:secret')
        for topic in 'orders', 'wages':
            fill_topic(c, topic, [5])
            commit(c, 'billing', topic, {0: 1})
            register(c, f'{topic}-value', record('R', a='int'))
        c.go('#', 'There is no topic that you may see.')
        grant('READ', 'topic', 'orders')
        c.go(
            '#topic/orders',
            'ACLs may hide groups that are behind.',
            'you lack these permissions here: WRITE, ALTER, ALTER_CONFIGS, DELETE',
        )
        assert buttons(c) == [] and not re.search('(?i)all (is )?well|No group has|none yet|wages', text(c)), text(c)
        c.looks_right('rights-topic')
        c.go('#groups', 'There is no group that you may see.', 'Groups\nnot shown')
        c.looks_right('rights-groups')
        c.go('#node', 'This node answers.', 'Groups that you may see')
        c.looks_right('rights-node')
        c.go('#?q=wages', 'Only the topics that you may read were searched.')
        c.go('#/orders/0/1', 'Only the groups on which', 'These are all')
        assert buttons(c) == [] and 'No group has' not in text(c)
        c.go('#schema/orders-value', 'you lack these permissions here: WRITE, ALTER')
        assert buttons(c) == [] and 'No schema refers' not in text(c)
        c.go('#overview', '1 topic that you may see')
        c.go('#users', 'needs the permission DESCRIBE')

        grant('DESCRIBE', 'group', '*')
        grant('WRITE', 'topic', 'orders')
        c.go(
            '#group/billing',
            '4 messages wait. Only the topics that you may describe are counted.',
            'here: READ, DELETE',
        )
        assert buttons(c) == []
        grant('READ', 'group', 'billing')
        c.go(
            '#/orders/0/1?in=orders',
            'Edit and send again',
            'Skip this message',
            'Send a message',
            'Send these to a topic',
        )
        c.go('#topic/orders', 'The group billing is behind.')
        assert buttons(c) == ['Send a message']

        assert limits() == {'any', 'topics', 'messages', 'cluster', 'create'}
        grant('DESCRIBE', 'topic', '*')
        grant('CREATE', 'topic', 'bob-', prefixed=True)
        assert limits() == {'any', 'messages', 'cluster'}
        grant('DESCRIBE', 'group', 'none-has-this-name', deny=True, prefixed=True)
        assert limits() == {'any', 'messages', 'cluster', 'groups'}
        assert not any(ask(b, 'GET /_page/node', KEY).body['limits'].values())


def keys_are_encoded(c):
    c.call('POST topics', {'topic': 'users', 'partitions': 7}, 201)
    key = register(c, 'users-key', record('Key', id='int')) + b'\x5a'
    value = register(c, 'users-value', record('User', name='string'))
    until(
        lambda: c.call(
            'POST topics/users/records', {'records': [{'key_base64': b64(key), 'value_base64': b64(value + b'\6Ann')}]}
        )
    )
    register(c, 'users-key', {**record('Key', id='long'), 'doc': 'Its id differs from that of the stored keys.'})
    [(partition, _, _)] = stored(c, 'users')
    c.go('#?in=users', '{"id":45}')
    c.press('Send a message', 'The key is')
    c.fill(key='{"id":"x"}', value='{"name":"Bea"}')
    c.sees('The key does not fit')
    c.fill(key='{"id":45}', key_format='text')
    c.sees('The key goes as text, but users has a schema for its keys')
    c.looks_right('send-warning')
    c.fill(key_format='schema')
    c.page.until('document.querySelector(".foot .warn").hidden')
    c.looks_right('send')
    c.confirm('Send')
    c.sees(f'users / {partition} / 1')
    c.press('Send a message')
    c.fill(key='{"id": 45}', value_format='none')
    c.confirm('Send', 'A tombstone')
    c.sees(f'users / {partition} / 2')
    assert stored(c, 'users')[1:] == [(partition, key, value + b'\6Bea'), (partition, key, None)]
    c.press('Edit and send again')
    c.fill(key=field(c, 'key').replace('45', '46'))
    c.confirm('Send')
    assert stored(c, 'users')[3][1:] == (key[:5] + b'\x5c', None)


def test_keys_are_encoded(d):
    with Daemon(d, *OPTIONS) as b, Console(BROWSER, b) as c:
        keys_are_encoded(c)
        c.call('POST topics', {'topic': 'names', 'partitions': 1}, 201)
        frame = register(c, 'names-key', '"string"')
        c.go('#topic/names')
        for n, typed in enumerate(['ann', '45']):  # The list shows a string without its quotes.
            c.press('Send a message')
            c.fill(key=typed, value_format='none')
            c.confirm('Send')
            c.sees(f'names / 0 / {n}')
        c.press('Edit and send again')
        assert field(c, 'key') == '"45"'
        assert [key for _, key, _ in stored(c, 'names')] == [frame + b'\6ann', frame + b'\00445']


def test_an_edit_changes_nothing_else(d):
    def edit(topic, value, old, new, **more):
        """Returns the value that the page has sent."""
        c.send(topic, value, key_base64=b64(b'k\r\n\xff'))
        offset = len(stored(c, topic)) - 1
        c.go(f'#/{topic}/0/{offset}', f'{topic} / 0 / {offset}')
        c.press('Edit and send again', 'The original stays')
        shown = field(c, 'value')
        assert old in shown, shown
        c.fill(value=shown.replace(old, new))
        if more:
            c.sees('Encoding would change more of the value than your edit')
            assert not c.ready()
            c.fill(**more)
        if topic == 'avro' and not more:
            c.looks_right('edit')
        c.confirm('Send')
        _, key, sent = stored(c, topic)[offset + 1]
        assert key == b'k\r\n\xff'
        return sent

    with Daemon(d, *OPTIONS) as b, Console(BROWSER, b) as c:
        odd = (
            '{"n":12345678901234567890.10,"n":1E+2, "s" : "\\u00e9, [\\n]","m":%s,"to":"Bonn","l":[1, 2,{}]}\n'
            % json.dumps(MARKUP)
        )
        for value in odd, '{"a": 1, "to": "Bonn"}', '{\n\t"to": "Bonn"\n}', '\ufeffDear\r\nBonn \r\n':
            assert edit('text', value.encode(), 'Bonn', 'Köln') == value.replace('Bonn', 'Köln').encode()
        assert (
            edit('text', b'{"a": 1, "z" :2.0}', '"a": 1,\n', '"a": 1,\n  "b": [3,4],\n')
            == b'{"a": 1, "b": [3, 4], "z" :2.0}'
        )
        assert edit('text', b'a\rb\n', b64(b'a\rb\n'), b64(b'c\rb\n')) == b'c\rb\n'

        frame = register(
            c, 'avro-value', record('Order', to='string', id='long', tags={'type': 'array', 'items': 'int'})
        )
        rest = b'\x82\x80\x80\x80\x80\x80\x80\x20'
        assert (
            edit('avro', frame + b'\x08Bonn' + rest + b'\4\2\4\0', 'Bonn', 'Lyon')
            == frame + b'\x08Lyon' + rest + b'\4\2\4\0'
        )
        two_blocks = frame + b'\x08Bonn\2' + b'\2\2\2\4\0'
        assert edit('avro', two_blocks, 'Bonn', 'Lyon', value_format='anew') == frame + b'\x08Lyon\2\4\2\4\0'
        frame = register(
            c,
            'union-value',
            record(
                'Decision',
                to='string',
                event=[record('Approved', by='string'), record('Rejected', by='string')],
                n=['int', 'long'],
            ),
        )
        rejected = b'\2\x08risk' + b'\2\x0a'
        assert edit('union', frame + b'\x08Bonn' + rejected, 'Bonn', 'Lyon') == frame + b'\x08Lyon' + rejected
        frame = register(c, 'proto-value', 'syntax = "proto3"; message M { string to = 1; }', 'PROTOBUF')
        unknown = b'\x48\7'
        assert edit('proto', frame + b'\0\n\4Bonn' + unknown, 'Bonn', 'Lyon') == frame + b'\0\n\4Lyon' + unknown
        frame = register(c, 'json-value', {'type': 'object'}, 'JSON')
        assert (
            edit('json', frame + b'{"to": "Bonn", "n": 1.50}', 'Bonn', 'Lyon') == frame + b'{"to": "Lyon", "n": 1.50}'
        )

        c.go('#topic/text')
        c.press('Send a message')
        c.fill(value='{"n":9007199254740993,"o":{"p":1.10}}')
        c.press('Format the value')
        assert field(c, 'value') == '{\n  "n": 9007199254740993,\n  "o": {"p": 1.10}\n}'


def test_the_table_of_topics_and_the_side_bar(d):
    def table_is(*names):
        c.page.until(
            f'[...document.querySelector(".topic-table").querySelectorAll("td a")].map(a => a.innerText).join() === "{",".join(names)}"'
        )

    def side_bar():
        return c.page.run('[...document.querySelectorAll("#topics a, #topics h3")].map(e => e.title || e.textContent)')

    with Daemon(d, *OPTIONS) as b, Console(BROWSER, b) as c:
        fill_topic(c, 'clicks', [3])
        fill_topic(c, 'audit', [20, 20])
        fill_topic(c, 'photos', [2], key=os.urandom(30000).hex())
        register(c, 'audit-value', '"string"')
        commit(c, 'g', 'audit', {0: 1})
        c.press('Topics', '3 topics', 'Internal topics', '__consumer_offsets')
        table_is('photos', 'audit', 'clicks')
        expected = ['All topics', 'audit', 'clicks', 'photos', 'Internal', '_schemas']
        until(lambda: side_bar() == expected)
        c.press('Sort by messages')
        table_is('audit', 'clicks', 'photos')
        c.press('Sort by messages')
        table_is('photos', 'clicks', 'audit')
        c.press('Sort by rate')
        producer = raw.Connection(b.kafka)
        until(
            lambda: (
                producer.produce('clicks', raw.batch([b'x'] * 50))
                and c.page.run('document.querySelector(".topic-table td").innerText') == 'clicks'
            )
        )
        c.looks_right('topics')
        c.page.call('Page.reload')
        until(lambda: side_bar() == expected, transient=(RuntimeError,))


def test_a_range(d):
    with Daemon(d, *OPTIONS) as b, Console(BROWSER, b) as c:
        c.page.call('Emulation.setTimezoneOverride', timezoneId='Asia/Kolkata')
        fill_topic(c, 'logs', [10, 10], timestamp=1700000000000)  # 15 Nov 2023, 03:43:20 there
        c.call(
            'POST topics/logs/records',
            {'records': [{'value': 'fresh', 'timestamp': int(time.time() - 1800) * 1000}], 'partition': 1},
        )
        c.go('#?in=logs', '21 messages')
        c.press('Range', 'logs has the partitions 0 to 1')
        c.fill(partition=1, first=7, last=3)
        c.press('Show', 'Partition 1 has the offsets 0 to 10', 'The last offset lies before the first')
        c.fill(last='')
        c.press('Show', '\n4 messages\n')
        c.press('Range')
        assert (field(c, 'partition'), field(c, 'first')) == ('1', '7')
        c.press('Last hour')
        c.looks_right('range')
        c.press('Show', '\n1 message\n', 'fresh')
        assert '1970' not in text(c)
        c.go('#?in=logs&q=fresh OR 3', '\n3 messages\n')
        for partition, hits in (1, '2 messages'), (0, '1 message'):
            c.press('Range')
            c.fill(partition=partition)
            c.press('Show', f'\n{hits}\n')
            assert c.page.run('document.querySelector("#q").value') == f'(fresh OR 3) partition:{partition}'
        c.go('#?in=logs', '21 messages')
        c.press('Range')
        c.fill(**{'from': '2023-11-15T03:43:20', 'to': '2023-11-15T03:43:21'})
        c.press('Show', '\n20 messages\n')


def test_references(d):
    with Daemon(d, *OPTIONS) as b:
        for by_command in False, True:
            with Console(BROWSER, b, by_command=by_command) as c:
                address, parcels = f'common:address-{by_command}', f'parcels-{by_command}-value'
                register(c, address, record(f'Address{by_command}', city='string'))
                c.go(f'#schema/{address}', 'No schema refers to this version.')
                c.go('#schemas')
                c.press('Add a schema')
                c.fill(
                    subject=parcels,
                    schema=json.dumps(record('Parcel', to=f'Address{by_command}', grams='long')),
                    references=f'{MARKUP}=nothing:1',
                )
                c.sees('names no version that exists', '<img')
                c.fill(references=f'Address{by_command}={address}')
                c.press('Format the schema', 'It becomes the first version')
                c.looks_right('add-schema')
                c.confirm('Register')
                c.go(f'#schema/{parcels}', 'It refers to')
                c.looks_right('references')
                c.press('New version')
                assert field(c, 'references') == f'Address{by_command}={address}:1'
                c.press('Cancel')
                c.press(f'{address}, version 1', f'Referred to by\n{parcels}, version 1')


def test_on_three_nodes(d):
    with contextlib.closing(
        Cluster(d, relayed=False, options=[*OPTIONS, '--group-initial-rebalance-delay-ms', '0'])
    ) as cluster:
        cluster.start_all()
        nodes = []
        for n in 1, 2, 3:
            with open(cluster.path(n, 'ready')) as f:
                nodes.append(
                    types.SimpleNamespace(
                        kafka=cluster.address, addresses={'http': re.search(r'http=(\S+)', f.read())[1]}
                    )
                )
        with Console(BROWSER, nodes[1]) as c:
            until(lambda: all(n['up'] for n in c.call('GET status')['nodes']))
            lag_is_whole(c)
            keys_are_encoded(c)
            c.go('#overview', '2 topics', '\t50\t6\t')
            commit(c, 'audit', 'orders', {0: 1})
            with member(cluster.address, 'mail', 'orders'):
                for node in nodes:  # Two of them do not coordinate the groups.
                    until(
                        lambda node=node: (
                            {
                                g['group']: (g['members'], g['lag'], g['uncommitted_messages'])
                                for g in ask(node, 'GET /_page/groups?members=true', KEY).body['groups']
                            }
                            == {'audit': (0, 9, 40), 'billing': (0, 0, 0), 'mail': (1, 0, 0)}
                        )
                    )


@pytest.fixture(scope='module', autouse=True)
def prepared():
    global BROWSER
    with Browser() as BROWSER:
        yield
