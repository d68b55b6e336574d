"""The total, the order and the shape of answers below /_documents, in each set-up. The other routes keep theirs.
test_elasticsearch.py has a real Elasticsearch as the judge of the same things."""

import json

from elastic import Port
from hits import KEY, WITH_KEY, get, in_other_setups, produce

from lib import Daemon, raw, until
from lib.ctl import ctl
from lib.secured import ask
from lib.waiting import check_settled

FIRST_MS = 1_700_000_000_000
TITLES = [
    'rings rings rings',
    'the lord of the rings',
    'one of many long titles with rings in it, and with more words than the others have',
]


def fill(b, topic, documents, *options, partitions=3):
    c = raw.Connection(b.kafka)
    assert c.create_topic(topic, partitions, -1, [('retention.ms', '-1'), *options]) == 0
    step = min(500, len(documents) // 3)
    for at in range(0, len(documents), step):
        produce(
            c, topic, [(FIRST_MS + n, None, {'n': n, **documents[n]}) for n in range(at, at + step)], at // step % 3
        )


def whole(b, path, body=None):
    """An answer says so if a node was too slow for it. Then it is asked for again."""

    def attempt():
        answer = get(b, path, body)
        check_settled(not answer['timed_out'] and (not answer['_shards']['failed']), answer)
        return answer

    return until(attempt, f'{path} has no whole answer')


def numbers(answer):
    return [hit['_source']['n'] for hit in answer['hits']['hits']]


def test_the_total_is_counted(d):
    documents = [
        {'text': 'all ' + 'half ' * (n % 2) + 'most ' * (n < 10_000) + 'more ' * (n <= 10_000) + 'x' * 900}
        for n in range(15_000)
    ]
    with Daemon(d, *WITH_KEY) as b:
        fill(b, 'plain', documents)
        fill(b, 'indexed', documents, ('searchable', 'true'))
        until(lambda: get(b, '/indexed/_count?q=half')['_chronik'].get('counted_by_index'), 'there is no index', 300)
        for topic in 'plain', 'indexed':
            for query, value, relation in (
                ('q=half', 7500, 'eq'),
                ('q=most', 10_000, 'eq'),
                ('q=more', 10_000, 'gte'),
                ('', 10_000, 'gte'),
                ('q=none', 0, 'eq'),
                ('size=0', 10_000, 'gte'),
                ('q=half&sort=_score', 7500, 'eq'),
                ('q=more&sort=_score', 10_000, 'gte'),
                ('q=half&sort=n:desc', 7500, 'eq'),
                ('q=half&sort=timestamp', 7500, 'eq'),
                ('q=half&track_total_hits=7500', 7500, 'eq'),
                ('q=half&track_total_hits=7499', 7499, 'gte'),
                ('track_total_hits=0', 0, 'gte'),
                ('track_total_hits=true', 15_000, 'eq'),
            ):
                assert whole(b, f'/_documents/{topic}/_search?{query}')['hits']['total'] == {
                    'value': value,
                    'relation': relation,
                }, (topic, query)
            first = whole(b, f'/_documents/{topic}/_search?q=half&size=2')
            second = whole(
                b, f'/_documents/{topic}/_search?q=half&size=2', {'search_after': first['hits']['hits'][1]['sort']}
            )
            assert (
                numbers(first) + numbers(second) == [14_999, 14_997, 14_995, 14_993]
                and second['hits']['total'] == first['hits']['total']
            )
            assert whole(b, f'/_documents/{topic}/_search?rest_total_hits_as_int=true')['hits']['total'] == 15_000
            assert 'total' not in whole(b, f'/_documents/{topic}/_search?track_total_hits=false')['hits']
            assert whole(b, f'/{topic}/_search?size=0&track_total_hits=5', {'aggs': {'n': {'max': {'field': 'n'}}}})[
                'hits'
            ]['total'] == {'value': 15_000, 'relation': 'eq'}
        assert whole(b, '/plain/_search?q=half')['hits']['total']['value'] < 7500  # there counting ends with the page


def test_the_order_is_an_option(d):
    newest, best = [2, 1, 0], [0, 1, 2]
    with Daemon(d, *WITH_KEY) as b:
        for topic, *options in ['plain'], ['best', ('search.order', 'score')], ['new', ('search.order', 'newest')]:
            fill(b, topic, [{'title': title} for title in TITLES], *options)
        assert raw.Connection(b.kafka).create_topic('other', 1, -1, [('search.order', 'oldest')]) == 40
        for path, wanted in (
            ('/_documents/plain/_search?', newest),
            ('/_documents/best/_search?', best),
            ('/best/_search?', newest),
            ('/_documents/best/_search?sort=n:desc&', newest),
            ('/_documents/best/_search?sort=_doc&', newest),
            ('/_documents/best,new/_search?', [2, 2, 1, 1, 0, 0]),
        ):
            assert numbers(whole(b, path + 'q=rings')) == wanted, path
        first = whole(b, '/_documents/best/_search?q=rings&size=1', {'sort': []})['hits']
        assert first['max_score'] == first['hits'][0]['_score'] > 0
        assert (
            numbers(whole(b, '/_documents/best/_search?q=rings', {'search_after': first['hits'][0]['sort']}))
            == best[1:]
        )
        ctl(b.kafka, 'config', 'set', 'plain', 'search.order=score')
        until(lambda: numbers(whole(b, '/_documents/plain/_search?q=rings')) == best, 'the option has no effect')


def test_the_order_has_a_default_on_the_node(d):
    with Daemon(d, *WITH_KEY, '--default-search-order', 'score') as b:
        for topic, *options in ['plain'], ['new', ('search.order', 'newest')]:
            fill(b, topic, [{'title': title} for title in TITLES], *options)
        assert [numbers(whole(b, f'/_documents/{topic}/_search?q=rings')) for topic in ('plain', 'new')] == [
            [0, 1, 2],
            [2, 1, 0],
        ]


OWN = [
    {
        '@timestamp': '2024-03-14T12:00:00+01:00',
        'value': 3,
        'key': 'k1',
        'ok': True,
        'zip': '9000',
        'day': '2024/03/20',
        'title': 'Brown bears',
    },
    {
        '@timestamp': '2024-03-12T12:00:00Z',
        'value': 4,
        'key': 'k2',
        'ok': False,
        'zip': '10115',
        'day': '2024/03/21 10:00:00',
        'title': 'Red fox',
    },
    {'ok': True, 'zip': '01067', 'title': 'Old phone'},
]


def test_fields_have_their_meaning_in_documents(d):
    def found(query, prefix='/_documents'):
        return sorted(numbers(whole(b, f'{prefix}/t/_search', {'query': query})))

    def result(kind, field, **more):
        return whole(b, '/_documents/t/_search', {'aggs': {'a': {kind: {'field': field, **more}}}})['aggregations']['a']

    def keys(kind, field, **more):
        return [bucket['key'] for bucket in result(kind, field, min_doc_count=1, **more)['buckets']]

    def values(*sort, **more):
        return [hit['sort'][0] for hit in whole(b, '/_documents/t/_search', {'sort': sort, **more})['hits']['hits']]

    with Daemon(d, *WITH_KEY) as b:
        fill(b, 't', OWN)
        times, days = [FIRST_MS + 2, 1710244800000, 1710414000000], [1710892800000, 1710979200000]
        assert (
            values('@timestamp')
            == keys('terms', '@timestamp')
            == keys('date_histogram', '@timestamp', fixed_interval='1ms')
            == times
        )
        assert values('_timestamp') == [FIRST_MS + n for n in range(3)] and values('value.@timestamp') == [
            *times[1:],
            None,
        ]
        assert [
            h['fields']
            for h in whole(b, '/_documents/t/_search?sort=n', {'fields': ['@timestamp', 'key']})['hits']['hits'][::2]
        ] == [{'@timestamp': ['2024-03-14T11:00:00.000Z'], 'key': ['k1']}, {'@timestamp': ['2023-11-14T22:13:20.002Z']}]
        early = {'range': {'@timestamp': {'lt': '2024-01-01'}}}
        assert (found(early), found(early, '')) == ([2], [0, 1, 2])
        assert (result('sum', 'value'), result('sum', 'value.value'), keys('terms', 'key.keyword')) == (
            {'value': 7},
            {'value': 7},
            ['k1', 'k2'],
        )
        assert (result('sum', 'ok'), keys('histogram', 'ok', interval=1), values('ok', 'n', search_after=[1, 0])) == (
            {'value': 2},
            [0, 1],
            [1],
        )
        assert (
            keys('date_histogram', 'day', calendar_interval='day')
            == keys('histogram', 'day', interval=86400000)
            == days
        )
        assert (result('min', 'day')['value'], values('day')[0], result('value_count', '_id')) == (
            days[0],
            days[0],
            {'value': 3},
        )
        assert values({'zip.keyword': 'DESC'}) == ['9000', '10115', '01067']
        for query, wanted in (
            ({'term': {'value': 4}}, [1]),
            ({'match': {'value': 'phone'}}, [2]),
            ({'term': {'key': 'k1'}}, [0]),
            ({'exists': {'field': '_id'}}, [0, 1, 2]),
            ({'term': {'@timestamp': '2024-03-14'}}, [0]),
            ({'range': {'zip.keyword': {'gte': '10000', 'lte': '99999'}}}, [0, 1]),
            ({'range': {'day': {'gt': days[0], 'format': 'epoch_millis'}}}, [1]),
            ({'range': {'day': {'lte': '2024/03/21'}}}, [0, 1]),
            ({'simple_query_string': {'query': ' * '}}, [0, 1, 2]),
            ({'query_string': {'query': 'title:[a TO c]'}}, [0]),
            ({'query_string': {'query': 'Red fox', 'default_field': 'title.keyword'}}, [1]),
            ({'match': {'title': 'fox,phone'}}, [1, 2]),
        ):
            assert found(query) == wanted, query
        for body, word in (
            ({'sort': '_id'}, "'_id'"),
            ({'aggs': {'a': {'terms': {'field': '_id'}}}}, "'_id'"),
            ({'fields': ['_id']}, "'_id'"),
            ({'query': {'prefix': {'_id': 'a'}}}, "'_id'"),
            ({'query': {'term': {'_type': '_doc'}}}, "'_type'"),
            ({'query': {'exists': {'field': 'a.*'}}}, 'patterns'),
            ({'sort': '_doc', 'search_after': [FIRST_MS]}, 'search_after'),
        ):
            status, answer, _ = ask(b, 'POST /_documents/t/_search', KEY, body)
            assert status == 400 and word in answer['error']['reason'], answer
        assert (
            'min_doc_count'
            in whole(b, '/_documents/t/_search', {'aggs': {'a': {'terms': {'field': 'ok', 'min_doc_count': 0}}}})[
                '_chronik'
            ]['notes'][0]
        )


def test_the_index_lets_the_record_stand_in(d):
    """All documents of a topic have their own fields, or none, or some."""
    with Daemon(d, *WITH_KEY) as b:
        for topic, has in ('all', lambda n: True), ('none', lambda n: False), ('some', lambda n: n % 3):
            documents = [
                {'zip': str(n * 7 % 1100), 'text': 'x', **({'timestamp': FIRST_MS - n, 'offset': -n} if has(n) else {})}
                for n in range(9000)
            ]
            (
                fill(b, f'{topic}-plain', documents),
                fill(b, topic, documents, ('searchable', 'true'), partitions=256),
            )  # with so many, an index is due after 64 KiB
            until(lambda: get(b, f'/{topic}/_count?q=x')['_chronik'].get('counted_by_index'), 'there is no index', 300)
            for sort in 'timestamp', {'timestamp': 'desc'}, 'offset', {'zip.keyword': 'desc'}:
                body = {
                    'query': {'range': {'timestamp': {'gt': FIRST_MS - 8000, 'lt': FIRST_MS + 8000}}},
                    'sort': [sort, 'n'],
                    'aggs': {
                        'a': {
                            'date_histogram': {'field': 'timestamp', 'fixed_interval': '1s'},
                            'aggs': {'b': {'stats': {'field': 'timestamp'}}, 'c': {'sum': {'field': 'offset'}}},
                        }
                    },
                }
                indexed, plain = (whole(b, f'/_documents/{name}/_search', body) for name in (topic, f'{topic}-plain'))
                assert (numbers(indexed), indexed['aggregations']) == (numbers(plain), plain['aggregations']), (
                    topic,
                    sort,
                )
                assert indexed['hits']['total']['value'] == 8000 and (
                    topic == 'some' or indexed['_chronik']['counted_by_index'] > 0
                )


def test_other_setups(d):
    in_other_setups(
        __file__,
        'test_the_total_is_counted',
        'test_the_order_is_an_option',
        'test_fields_have_their_meaning_in_documents',
    )


def test_every_answer_is_shaped(d):
    with Daemon(d, *WITH_KEY) as b:
        port = Port(b.addresses['http'], headers=KEY)
        assert port.text('PUT /t?pretty&filter_path=index') == (200, b'{\n  "index" : "t"\n}\n')
        assert port.text('PUT /t/_doc/a?filter_path=result', {'a.b': 1, 'c"': [[], {}]}) == (
            201,
            b'{"result":"created"}\n',
        )
        assert port.text('GET /_documents/t/_doc/a?filter_path=_source.a%5C.b') == (200, b'{"_source":{"a.b":1}}\n')
        assert port.ask('GET /t/_doc/a?filter_path=**.c%22') == (200, {'_source': {'c"': [[], {}]}})
        assert port.text('GET /t/_doc/0-0/value?pretty&filter_path=x')[1] == b'{"a.b": 1, "c\\"": [[], {}]}'
        assert port.text('GET /_cat/indices?pretty')[1] == b'green open t 1 1\n'
        assert port.ask('GET /_cat/indices?format=json&filter_path=index')[1] == [{'index': 't'}]
        assert port.text('GET /_cluster/health?pretty=false&filter_path=status')[1] == b'{"status":"green"}\n'
        assert port.ask('GET /none/_search?filter_path=took')[1]['status'] == 404
        assert (
            port.ask(
                'POST /t/_msearch?filter_path=responses.hits.total,**.reason&rest_total_hits_as_int',
                b'{}\n{}\n{}\n{"x":1}\n{}\n{}\n',
            )[1]['responses'][::2]
            == [{'hits': {'total': 1}}] * 2
        )
        deep = b'{"a":' * 90 + json.dumps([0] * 300_000).encode() + b'}' * 90
        assert [port.ask(f'PUT /t/_doc/{name}', deep)[0] for name in 'bc'] == [201, 201]
        status, answer = port.ask('GET /_documents/t/_search?pretty')
        assert status == 500 and 'too large' in answer['error']['reason']


def test_refusals_name_the_option(d):
    with Daemon(d, *WITH_KEY) as b:
        fill(b, 't', [{}] * 3)
        for pair in (
            'explain=true',
            'version=true',
            'terminate_after=1',
            'scroll=1m',
            'routing=a',
            'preference=_shards:0',
            'expand_wildcards=none',
            'search_type=scan',
            'allow_partial_search_results=false',
            'stored_fields=a',
            'typed_keys=yes',
            'analyzer=english',
            'rest_total_hits_as_int&track_total_hits=5',
        ):
            status, answer, _ = ask(b, f'GET /_documents/t/_search?q=a&{pair}', KEY)
            assert status == 400 and pair.split('=')[0].split('&')[0] in answer['error']['reason'], answer
        for name, value in (
            ('explain', True),
            ('profile', True),
            ('terminate_after', 1),
            ('post_filter', {}),
            ('runtime_mappings', {'a': {}}),
            ('pretty', True),
        ):
            status, answer, _ = ask(b, 'POST /_documents/t/_search', KEY, {name: value})
            assert status == 400 and f"'{name}'" in answer['error']['reason'], answer
        port = Port(b.addresses['http'], headers=KEY)
        assert [port.ask(f'POST {prefix}/t/_msearch?size=1', b'{}\n{}\n')[0] for prefix in ('', '/_documents')] == [
            200,
            400,
        ]
        assert (
            "'routing'"
            in port.ask('POST /_documents/t/_msearch', b'{"routing":"a"}\n{}\n')[1]['responses'][0]['error']['reason']
        )
        assert [port.ask(f'PUT /t/_doc/a?op_type={kind}', {})[0] for kind in ('index', 'create')] == [201, 400]
