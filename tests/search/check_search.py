"""Searches of a real chronikd, with curl and on the command line, of what kcat has produced."""

import json
import random
import re
import shutil
import signal
import subprocess
import time
import urllib.request

import pytest

from lib import CHRONIKD, Daemon, clean_env

WORDS = [
    'card',
    'order',
    'payment',
    'declined',
    'accepted',
    'refund',
    'issuer',
    'timeout',
    'retry',
    'checkout',
    'basket',
    'café',
    'Ω',
    'naïve',
    '10.0.3.17',
    'api/v1/carts',
]


def kcat(b, topic, lines, *options):
    subprocess.run(
        ['kcat', '-b', b.kafka, '-P', '-t', topic, *options], input='\n'.join(lines), text=True, check=True, timeout=100
    )


def curl(b, path, body=None, *options):
    """What curl says: JSON."""
    data = ['--data-binary', '@-'] if body is not None else []
    r = subprocess.run(
        ['curl', '-sS', '-m', '60', *data, *options, f'http://{b.addresses["http"]}{path}'],
        input=json.dumps(body),
        capture_output=True,
        text=True,
        timeout=90,
        check=False,
    )
    assert r.returncode == 0, r.stderr
    return json.loads(r.stdout)


def command(d, b, *words):
    port = b.addresses['http'].rsplit(':', 1)[1]
    return ['search', '-d', f'{d}/data', '--bind', '127.0.0.1', '--http-port', port, *words]


def search(d, b, *words):
    r = subprocess.run(
        [CHRONIKD, *command(d, b, *words)],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        timeout=60,
        env=clean_env(),
        check=False,
    )
    return r.returncode, r.stdout.decode('utf-8', 'surrogateescape').splitlines(), r.stderr.decode()


def searches(b):
    with urllib.request.urlopen(f'http://{b.addresses["http"]}/metrics', timeout=20) as answer:
        return int(
            re.search(r'^chronik_searches_total{outcome="whole"} (\d+)', answer.read().decode(), re.MULTILINE)[1]
        )


def words_of(text):
    """In lower case, with blanks around each, so that a phrase is a part of the text."""
    return ' ' + ' '.join(re.findall(r'\w+', text.lower())) + ' '


def test_records_are_found_wherever_they_are(d):
    """In memory, in files of the log, in packs; plain and compressed. What is found is what a plain loop finds."""
    if not shutil.which('kcat') or not shutil.which('curl'):
        pytest.skip('kcat or curl is missing')
    dice = random.Random(1)
    records = {}
    with Daemon(f'{d}/data', '--wal-rotation-size', '1MB', '--wal-budget-bytes', '4MB', '--num-partitions', '2') as b:
        for topic, codec in (('plain', 'none'), ('packed', 'zstd')):
            records[topic] = [
                {'message': ' '.join(dice.choices(WORDS, k=6)), 'number': i, 'pad': 'x' * dice.randrange(200)}
                for i in range(30000)
            ]
            kcat(b, topic, (json.dumps(r, ensure_ascii=i % 2 == 0) for i, r in enumerate(records[topic])), '-z', codec)
        for topic, all_of in records.items():
            texts = [words_of(r['message']) for r in all_of]
            for _ in range(12):
                wanted, without = dice.choices(WORDS, k=2), dice.choice(WORDS)
                low = dice.randrange(len(all_of))
                query = {
                    'bool': {
                        'must': [{'match_phrase': {'message': w}} for w in wanted],
                        'must_not': {'match_phrase': {'message': without}},
                        'filter': {'range': {'number': {'gte': low}}},
                    }
                }
                expected = {
                    i
                    for i, text in enumerate(texts)
                    if i >= low and all(words_of(w) in text for w in wanted) and words_of(without) not in text
                }
                got = curl(b, f'/{topic}/_search', {'query': query, 'size': 10000, 'track_total_hits': True})
                assert got['hits']['total'] == {'value': len(expected), 'relation': 'eq'}, (
                    query,
                    len(expected),
                    got['hits']['total'],
                )
                assert {json.loads(h['_source']['value'])['number'] for h in got['hits']['hits']} == expected, query
                times = [h['_source']['timestamp'] for h in got['hits']['hits']]
                assert times == sorted(times, reverse=True)
        assert curl(b, '/p*/_count')['count'] == 60000
        assert b.stop() == 0


def test_curl_asks_as_it_would_elsewhere(d):
    if not shutil.which('kcat') or not shutil.which('curl'):
        pytest.skip('kcat or curl is missing')
    with Daemon(f'{d}/data') as b:
        kcat(
            b,
            'payments',
            ['k1|{"message":"Card declined","amount":12.5}', 'k2|{"message":"Card accepted"}'],
            '-K',
            '|',
            '-H',
            'trace=abc',
        )
        found = curl(b, '/payments/_search?q=message:declined')
        assert found['hits']['total']['value'] == 1 and not found['timed_out'], found
        hit = found['hits']['hits'][0]
        assert hit['_id'] == '0-0' and hit['_index'] == 'payments', hit
        source = hit['_source']
        assert (
            source['key'] == 'k1'
            and source['headers'] == {'trace': 'abc'}
            and json.loads(source['value'])['amount'] == 12.5
        ), source
        assert curl(b, f'/payments/_doc/{hit["_id"]}')['_source'] == source
        assert curl(b, '/payments/_doc/k2')['_id'] == '0-1'
        long = {'query': {'terms': {'key': [f'k{i}' for i in range(1, 20000)]}}}
        assert curl(b, '/_count', long, '-H', 'Expect: 100-continue')['count'] == 2
        assert curl(b, '/_cat/indices?format=json')[0]['docs.count'] == '2'
        error = curl(b, '/_search', {'query': {'fuzzy': {'a': 'b'}}})
        assert error['status'] == 400 and 'fuzzy' in error['error']['reason'], error
        assert b.stop() == 0


def test_the_command_line(d):
    if not shutil.which('kcat'):
        pytest.skip('kcat is missing')
    with Daemon(f'{d}/data') as b:
        kcat(
            b,
            'payments',
            [f'k{i}|Card {"declined" if i % 10 == 0 else "accepted"} {i}' for i in range(1000)],
            '-K',
            '|',
        )
        kcat(b, 'evil', ['\x1b[31mred \x9b \u202e declined'])
        code, lines, _ = search(d, b, 'declined', 'card', '--topic', 'payments', '--since', '2h')
        assert code == 0 and len(lines) == 100, (code, len(lines))
        assert re.fullmatch(r'20[\d-]+T[\d:.]+Z payments/0/990 k990 Card declined 990', lines[0]), lines[0]
        assert search(d, b, 'declined', '--count') == (0, ['101'], '')
        assert search(d, b, 'declined -card', '--value', '-n', '1')[1] == ['\x1b[31mred \x9b \u202e declined']
        assert search(d, b, 'evil/0/0')[1][0].endswith(r'evil/0/0 - \x1b[31mred \xc2\x9b \xe2\x80\xae declined')
        assert json.loads(search(d, b, 'card', '--json', '-n', '1')[1][0])['_id'] == '0-999'
        assert search(d, b, 'nothing') == (1, [], '')
        assert search(d, b, 'card', '--until', '2020-01-01')[0] == 1
        code, _, why = search(d, b, 'card', '--topic', 'none')
        assert code == 2 and "'none'" in why, why
        before = searches(b)
        follower = subprocess.Popen(
            [CHRONIKD, *command(d, b, '--follow', 'fresh')], stdout=subprocess.PIPE, text=True, env=clean_env()
        )
        try:
            while searches(b) == before:  # it knows where the ends are after the first one
                assert follower.poll() is None
                time.sleep(0.02)
            kcat(b, 'payments', ['old', 'fresh 1', 'fresh 2'])
            assert [follower.stdout.readline().split(' ', 3)[3] for _ in range(2)] == ['fresh 1\n', 'fresh 2\n']
        finally:
            follower.send_signal(signal.SIGTERM)
            follower.wait(20)
            follower.stdout.close()
        assert b.stop() == 0
    assert search(d, b, 'card')[0] == 2  # nobody answers


def test_a_sort_by_an_unknown_field_gets_a_note(d):
    def notes(path, body=None):
        return curl(b, path, body)['_chronik'].get('notes')

    with Daemon(d) as b:
        kcat(b, 't', ['{"amount":1}', '{}'])
        note = ["no hit has the field 'amuont', so the sort by it has no effect"]
        assert (
            notes('/t/_search?sort=amuont:desc')
            == notes('/_documents/t/_search', {'sort': ['amount', 'amuont']})
            == note
        )
        assert notes('/t/_search?sort=amount,_score,offset') is None and notes('/t/_search?sort=amount&from=1') is None


def test_an_aggregation_that_cannot_count_a_value_fails(d):
    def refusal(aggs, **more):
        answer = curl(b, '/t/_search', {'size': 0, 'aggs': {'a': aggs}, **more})
        return answer['error']['reason'] if 'error' in answer else ''

    with Daemon(d) as b:
        kcat(b, 't', ['{"total":"BNI=","n":1,"at":"2026-01-01T00:00:00Z"}', '{"total":2,"n":"3"}', '{"n":null}'])
        kcat(b, 't', [json.dumps({'huge': 'x' * 40000})])
        numeric = {
            'sum': {},
            'max': {},
            'percentiles': {},
            'histogram': {'interval': 1},
            'range': {'ranges': [{'to': 5}]},
        }
        for kind, more in numeric.items():
            assert f"'total' has values that {kind} cannot read" in refusal({kind: {'field': 'total', **more}})
            assert not refusal({kind: {'field': 'total', **more}}, query={'range': {'total': {'lt': 1e9}}})
            assert not refusal({kind: {'field': 'n', **more}})

        assert not any(refusal({kind: {'field': 'total'}}) for kind in ('terms', 'value_count', 'cardinality'))
        assert "'total'" in refusal({'terms': {'field': 'n'}, 'aggs': {'inner': {'avg': {'field': 'total'}}}})
        assert "'total'" in refusal({'date_histogram': {'field': 'total', 'fixed_interval': '3650d'}})
        assert not refusal({'date_histogram': {'field': 'at', 'fixed_interval': '3650d'}})
        assert "'huge' has values of more than" in refusal({'terms': {'field': 'huge'}})


def test_terms_keeps_strings_apart_and_joins_numbers(d):
    values = ['"1.1"', '"1.10"', '"1e3"', '"1000"', '5', '5.0', '0.5e1', json.dumps('x' * 300)]
    aggs = {'terms': {'terms': {'field': 'v'}}, 'kinds': {'cardinality': {'field': 'v'}}}

    with Daemon(d) as b:
        kcat(b, 't', [f'{{"v":{v}}}' for v in values])
        got = curl(b, '/t/_search', {'size': 0, 'aggs': aggs})['aggregations']
        counts = {bucket['key']: bucket['doc_count'] for bucket in got['terms']['buckets']}
        assert counts == {'1.1': 1, '1.10': 1, '1e3': 1, '1000': 1, '5': 3, 'x' * 300: 1}
        assert got['kinds']['value'] == len(counts)


def test_a_version_does_not_find_another(d):
    def found(query):
        return sorted(hit['_source']['offset'] for hit in curl(b, '/t/_search', {'query': query})['hits']['hits'])

    with Daemon(d) as b:
        kcat(b, 't', [f'{{"v":{v}}}' for v in ['"1.1"', '"1.10"', '1.10', '"1e3"', '"1000.0"']])
        for kind in 'term', 'match':
            assert [found({kind: {'v': v}}) for v in ('1.1', '1.10', '1e3')] == [[0, 2], [1, 2], [3]]
        assert found({'query_string': {'query': 'v:1.1'}}) == [0, 2]
        assert found({'term': {'v': 1.1}}) == found({'terms': {'v': [1.1]}}) == [0, 1, 2]
        assert found({'terms': {'v': ['1.10', 1000]}}) == [1, 2, 3, 4]
        assert found({'range': {'v': {'gte': 1.1, 'lte': 1.1}}}) == [0, 1, 2]


def test_an_aggregation_over_undecodable_records_reports_a_failed_shard(d):
    def shards(field):
        return curl(b, '/t/_search', {'size': 0, 'aggs': {'a': {'max': {'field': field}}}})['_shards']

    with Daemon(d) as b:
        kcat(b, 't', ['{"amount":1}', 'a line of text'])
        assert shards('amount')['failed'] == 0

        kcat(b, 't', ['\0\0\0\0\x63\x64'])
        assert 'cannot be decoded' in str(shards('amount')['failures'])
        assert shards('offset')['failed'] == 0
