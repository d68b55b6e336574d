"""Searches over HTTP find the records that people mean, and their answers say how a query was read. tests/unit/test_search_meaning.c has the details."""

import base64
import json
import os
import struct
import subprocess

from lib import CHRONIKD, Daemon, clean_env, until, web

WHOLE = '{"order_id":"A-17","status":"declined","amount":50,"at":"2024-03-05T10:00:00Z","timestamp":1234567890}'


def ctl(b, *words, text=''):
    return subprocess.run(
        [os.path.join(os.path.dirname(CHRONIKD), 'chronik-ctl'), *words, '-b', b.kafka],
        input=text,
        text=True,
        capture_output=True,
        env=clean_env(CHRONIK_HTTP_PORT=b.addresses['http'].rpartition(':')[2]),
        timeout=60,
        check=False,
    )


def put(b, topic, *records):
    lines = ''.join(json.dumps(r if isinstance(r, dict) else {'value': r}) + '\n' for r in records)
    for done in ctl(b, 'topic', 'create', topic, '-p', '1'), ctl(b, 'produce', topic, '--json', text=lines):
        assert done.returncode == 0, done.stderr


def ask(b, path, *lines):
    body = ''.join(json.dumps(line) + '\n' for line in lines).encode()
    return web.ask(b, f'{"POST" if lines else "GET"} {path}', body=body or None, patience_s=60)[1]


def search(b, query):
    return ask(b, '/t/_search', {'query': {'plain': query} if isinstance(query, str) else query})


def found(answer, member):
    return answer['status'] if 'error' in answer else sorted(hit['_source'][member] for hit in answer['hits']['hits'])


def test_queries(d):
    with Daemon(d) as b:
        put(
            b,
            't',
            WHOLE,
            '{"order_id":"A-18","status":"paid","amount":100,"at":1709632800000}',
            '{"amount":500,"at":"2023-03-05T10:00:00Z"}',
            '\u26a0\ufe0fWarning disk full',
            '\x1b[31mERROR\x1b[0m boom',
            json.dumps('one\nsecond über'),
            *(
                {'key_base64': base64.b64encode(key).decode(), 'value': '\0\0\0\0\1\2'}
                for key in (struct.pack('>q', 902994), struct.pack('>i', 4711))
            ),
        )
        for query, offsets in [
            ('"status":"declined"', [0]),
            ('"status": "declined"', [0]),
            ('status: "declined"', [0]),
            ('"amount":50', [0]),
            (WHOLE, [0]),
            ('order_id', [0, 1]),
            ('amount:>100', [2]),
            ('amount:<100', [0]),
            ('warning OR ERROR', [3, 4]),
            ('second', [5]),
            ('key:902994', [6]),
            ('key:4711', [7]),
            ('timestamp:1234567890', [0]),
            ('partition:0 offset:6.. since:1h', [6, 7]),
            ('arnin', []),
            ('*arnin*', [3]),
            ({'term': {'value.timestamp': 1234567890}}, [0]),
            ({'range': {'at': {'gte': '2024-03-01', 'lt': '2024-04-01'}}}, [0, 1]),
            ({'range': {'at': {'gte': 1709251200000, 'lt': 1711929600000, 'format': 'epoch_millis'}}}, [0, 1]),
            ({'query_string': {'query': 'status:/pa.*/'}}, 400),
            ({'term': {'_index': 't'}}, list(range(8))),
            ({'term': {'_id': '0-1'}}, [1]),
            ({'is_null': {'field': 'status'}}, []),
            ({'is_null': {}}, 400),
        ]:
            assert found(search(b, query), 'offset') == offsets, query
        own = search(b, 'status:declined amount>100')['_chronik']
        assert own['read_as'] == 'status matches declined, amount above 100' and own['unreadable_records'] == 2, own
        assert 'unreadable_records' not in search(b, 'declined')['_chronik']
        assert "'value.timestamp'" in search(b, {'term': {'timestamp': 1234567890}})['_chronik']['notes'][0]
        assert 'Binary records: 2.' in ctl(b, 'search', 'absent').stderr


def test_topics(d):
    with Daemon(d) as b:
        put(b, 't', 'x')
        put(b, 't2', 'x')
        for path, topics in [
            ('/t*,-t2*/_search', ['t']),
            ('/*,-t/_search', ['t2']),
            ('/*,-t*,t2/_search', ['t2']),
            ('/t,-t2/_search', 404),
            ('/t,none/_search', 404),
            ('/t,none/_search?ignore_unavailable=true', ['t']),
            ('/t/_search?ignore_unavailable=x', 400),
            ('/none*/_search', []),
            ('/none*/_search?allow_no_indices=false', 404),
        ]:
            assert found(ask(b, path), 'topic') == topics, path
        answers = ask(b, '/_msearch', {'index': 't,none', 'ignore_unavailable': True}, {}, {'index': 't,none'}, {})[
            'responses'
        ]
        assert [found(answer, 'topic') for answer in answers] == [['t'], 404]


def test_the_last_record_of_a_key(d):
    def record(key, value, second):
        return {'key': key, 'value': value, 'timestamp': 1700000000000 + 1000 * second}

    records = [
        record('far', 'old', 9),
        record('gone', 'old', 9),
        record('twice', 'old', 9),
        *(record(str(n), 'filler ' * 100, 3) for n in range(3000)),
        record('near', 'old', 9),
        record('near', 'new', 1),
        record('far', 'new', 1),
        record('gone', None, 1),
        record('twice', 'old', 1),
        record('\0\0\0\7', 'new', 1),
        *(record(str(n), 'filler ' * 100, 3) for n in range(3000)),
    ]
    with Daemon(d) as b:
        for topic, option in ('t', 'cleanup.policy=compact'), ('indexed', 'searchable=true'):
            for done in (
                ctl(b, 'topic', 'create', topic, '-p', '16'),
                ctl(b, 'config', 'set', topic, option, 'retention.ms=-1', '-y'),
                ctl(b, 'produce', topic, '--partition', '1', '--json', text=json.dumps(record('twice', 'new', 5))),
                ctl(b, 'produce', topic, '--partition', '0', '--json', text='\n'.join(map(json.dumps, records))),
            ):
                assert done.returncode == 0, done.stderr
        until(lambda: ask(b, '/indexed/_count?q=filler')['_chronik'].get('counted_by_index'), 'an index')
        for topic in 't', 'indexed':
            for key in 'near', 'far', 'twice':
                assert ask(b, f'/{topic}/_doc/{key}')['_source']['value'] == 'new', (topic, key)
            assert ask(b, f'/{topic}/_doc/gone') == {'found': False}
        ids = [hit['_id'] for hit in ask(b, '/_documents/t/_search?q=new')['hits']['hits']]
        assert found(ask(b, '/_documents/t/_search', {'query': {'ids': {'values': ids}}}), 'value') == ['new'] * 4 + [
            'old'
        ]


def test_pieces_of_logs(d):
    with Daemon(d) as b:
        put(
            b,
            't',
            WHOLE,
            '{"at":"2024-03-06T01:00:00+01:00"}',
            'nova [-] Lifecycle event',
            json.dumps({'text': 'loading … 5 %\n'}),
        )
        for query, offsets in [
            ('[-] Lifecycle', [2]),
            ('-] event', [2]),
            ('-, nova', [2]),
            (r'loading \u2026', [3]),
            (r'loading %\n', [3]),
            ('2024-03-05', [0]),
            ('at:2024-03-06', [1]),
            ('at:2024-03-07', []),
            ('timestamp:2024-03-05', []),
            ('*01:00*', [1]),
        ]:
            assert found(search(b, query), 'offset') == offsets, query
        answer = ask(b, '/t/_search', {'aggs': {name: {name: {'field': 'at'}} for name in ('min', 'max')}})
        assert answer['aggregations'] == {'min': {'value': 1709632800000}, 'max': {'value': 1709683200000}}, answer
