"""Hits as records and as documents: _source, fields, highlight and ids, by hand and with opensearch-py."""

import json
import os
import random
import subprocess
import sys
import time

import pytest
from hits import KEY, WITH_KEY, get, in_other_setups, produce

from lib import CACHE, Daemon, raw
from lib.ctl import ctl
from lib.secured import RIGHTS, ask, basic, connect, until
from lib.security import allow

CLIENT = 'opensearch-py==2.8.0'
NOW = int(time.time()) * 1000
MEMBERS = ['topic', 'partition', 'offset', 'timestamp', 'key', 'value', 'headers']


def opensearch():
    venv = f'{CACHE}/{CLIENT}-{sys.implementation.cache_tag}'
    if not os.path.exists(f'{venv}/.complete'):
        for argv in (
            [sys.executable, '-m', 'venv', venv],
            [f'{venv}/bin/pip', '-q', '--disable-pip-version-check', 'install', CLIENT, 'six'],
        ):
            if subprocess.run(argv, check=False).returncode:
                return None
        with open(f'{venv}/.complete', 'w'):
            pass
    sys.path.insert(0, f'{venv}/lib/python3.{sys.version_info.minor}/site-packages')
    import opensearchpy

    return opensearchpy


def with_values(b, *values):
    c = raw.Connection(b.kafka)
    assert c.create_topic('t', 1, -1) == 0
    for value in values:
        produce(c, 't', [(NOW, b'the-key', value)])


def hits(b, prefix='', **body):
    return get(b, f'{prefix}/t/_search', {'sort': 'offset', **body})['hits']['hits']


def test_opensearch_py(d):
    py = opensearch()
    if not py:
        pytest.skip(f'{CLIENT} cannot be installed')
    with Daemon(d, *WITH_KEY) as b:
        plain, c = (
            py.OpenSearch(f'http://{b.addresses["http"]}{prefix}', headers=KEY, timeout=60)
            for prefix in ('', '/_documents')
        )
        assert (
            plain.ping()
            and c.ping()
            and c.info()['version']['distribution'] == 'chronik'
            and not c.indices.exists(index='books')
        )
        dune = {'title': 'Dune Messiah', 'value': 9.5, 'topic': ['sand'], 'by': {'name': 'Herbert'}}
        for name, body in (1, {'title': 'Dune'}), (1, dune), ('ä/b c', {'title': 'Emma'}):
            assert c.index(index='books', id=name, body=body, refresh=True)['_id'] == str(name)
            assert c.get(index='books', id=name) == {
                '_index': 'books',
                '_type': '_doc',
                '_id': str(name),
                'found': True,
                '_source': body,
            }
        c.delete(index='books', id='ä/b c')
        assert (
            c.exists(index='books', id=1)
            and not c.exists(index='books', id='ä/b c')
            and c.count(index='books')['count'] == 1
        )
        (hit,) = py.Search(using=c, index='books').query('match', title='dune').highlight('title')
        assert (hit.meta.id, hit.title, hit.value, hit.meta.highlight.title) == (
            '1',
            'Dune Messiah',
            9.5,
            ['<em>Dune</em> Messiah'],
        )
        assert c.get(index='books', id=1, _source_includes='by.*')['_source'] == {'by': dune['by']}
        assert list(c.field_caps(index='books', fields='tit*')['fields']) == ['title', 'title.keyword']
        (found,) = c.msearch(body=[{'index': 'books'}, {'query': {'ids': {'values': ['1', 'ä/b c']}}}])['responses']
        assert [h['_source'] for h in found['hits']['hits']] == [dune]
        record = py.Search(using=plain, index='books').query('ids', values=['1']).execute()[0]
        assert (record.title, record.topic, json.loads(record.value), record.meta.id) == (
            dune['title'],
            'books',
            dune,
            f'{record.partition}-1',
        )
        assert c.get(index='more', id=c.index(index='more', body=dune)['_id'])['_source'] == dune
        assert b.stop() == 0


def churn(b, rounds, padding=0):
    """Returns the live documents."""
    c, rng, live = raw.Connection(b.kafka), random.Random(1), {}
    assert (
        c.create_topic(
            't', 2, -1, [('cleanup.policy', 'compact'), ('searchable', 'true'), ('min.compaction.lag.ms', '3600000')]
        )
        == 0
    )
    for n in range(rounds):
        changes = [
            (
                f'k{rng.randrange(rounds * 10) * 2 + n % 2}',
                rng.choice([None, *({'n': n, 'colour': colour + ' ' * padding} for colour in ('red', 'blue'))]),
            )
            for _ in range(50)
        ]
        produce(c, 't', [(NOW + n, key.encode(), value) for key, value in changes], n % 2)
        live.update(changes)
    return {key: value for key, value in live.items() if value}


def only_live_ones_count(b, live):
    for query, wanted in (
        ({'match_all': {}}, lambda v: True),
        ({'match': {'colour': 'red'}}, lambda v: 'red' in v['colour']),
        ({'range': {'timestamp': {'gte': NOW + 2, 'lt': NOW + 5}}}, lambda v: 2 <= v['n'] < 5),
    ):
        expected = {key: value['n'] for key, value in live.items() if wanted(value)}
        for sort in '_score', 'n', {'timestamp': 'desc'}:
            found = hits(b, '/_documents', query=query, size=10000, sort=sort, _source='n')
            assert sorted((h['_id'], h['_source']['n']) for h in found) == sorted(expected.items())
        assert get(b, '/_documents/t/_count', {'query': query})['count'] == len(expected)
        assert get(b, '/_documents/t/_search', {'query': query, 'size': 0, 'aggs': {'n': {'sum': {'field': 'n'}}}})[
            'aggregations'
        ]['n']['value'] == sum(expected.values())
    first = get(b, '/_documents/_count', {'_chronik': {'only': [{'topic': 't', 'partition': 0, 'to': 50}]}})
    assert first['count'] == sum(value['n'] == 0 for value in live.values())


def test_replaced_and_deleted_documents(d):
    with Daemon(d, *WITH_KEY) as b:
        only_live_ones_count(b, churn(b, 8))
        assert get(b, '/t/_count')['count'] == 400
        assert b.stop() == 0


def test_many_documents_after_a_kill(d):
    with Daemon(d, *WITH_KEY) as b:
        live = churn(b, 80, 5000)
        b.kill(), b.start()
        until(lambda: get(b, '/t/_count?q=nowhere')['_chronik']['bytes'] < 10_000_000, 'there is no index')
        only_live_ones_count(b, live)
        late = get(b, '/_documents/t/_search?timeout=1ms&size=100')
        assert all(live[h['_id']] == h['_source'] for h in late['hits']['hits']) and (
            late['timed_out'] or len(late['hits']['hits']) == 100
        )


def test_a_partition_with_too_many_keys_is_named(d):
    """Only repeated keys are kept whole."""
    with Daemon(d, *WITH_KEY) as b:
        assert (
            raw.Connection(b.kafka).create_topic(
                't', 2, -1, [('cleanup.policy', 'compact'), ('min.compaction.lag.ms', '3600000')]
            )
            == 0
        )
        for partition, count in ('0', 280), ('0', 280), ('1', 3):
            ctl(
                b.kafka,
                'produce',
                't',
                '-p',
                partition,
                '--json',
                given=b''.join(b'{"key":"%500000d","value":"v"}\n' % n for n in range(count)),
            )
        found = get(b, '/_documents/t/_count?timeout=5m')
        assert found['count'] == 3 and '128 MiB' in found['_shards']['failures'][0]['reason']['reason'], found


def test_other_setups(d):
    in_other_setups(
        __file__,
        'test_opensearch_py',
        'test_replaced_and_deleted_documents',
        'test_mappings_are_honoured',
        'test_ids_outlast_new_partitions',
    )


def put(b, index, /, **documents):
    for name, document in documents.items():
        assert ask(b, f'PUT /_documents/{index}/_doc/{name}', KEY, document).status == 201


def ids(b, path, body=None):
    return [hit['_id'] for hit in get(b, f'/_documents/{path}', body)['hits']['hits']]


def is_refused(b, request, word, body=None):
    status, answer, _ = ask(b, request, KEY, body)
    assert status == 400 and word in answer['error']['reason'], (request, status, answer)


def test_a_typed_path_never_writes(d):
    with Daemon(d, *WITH_KEY) as b:
        put(b, 't', a={'v': 1})
        put(b, 't', a={'v': 2})
        for prefix, records in ('', 2), ('/_documents', 1):
            assert len(get(b, f'{prefix}/t/_doc/_search', {'query': {'match_all': {}}})['hits']['hits']) == records
            assert (
                get(b, f'{prefix}/t/_doc/_count', {})['count'] == get(b, f'{prefix}/t/_doc/_count')['count'] == records
            )
            for method, rest in (
                ('POST', '_mget'),
                ('POST', 'a/_update'),
                ('PUT', 'a/_create'),
                ('PUT', '_mapping'),
                ('POST', '_delete_by_query'),
                ('PUT', '_search'),
                ('POST', '_validate/query'),
                ('POST', '_search/template'),
                ('GET', 'a/_source'),
                ('DELETE', '_search'),
            ):
                is_refused(b, f'{method} {prefix}/t/_doc/{rest}', rest, {})
            for name, value in ('from', 1), ('size', 0), ('sort', 'v'):
                is_refused(b, f'GET {prefix}/t/_doc/a?{name}={value}', f"'{name}'")
                is_refused(b, f'GET {prefix}/t/_doc/a', f"'{name}'", {name: value})
        is_refused(b, 'PUT /_documents/t/_doc/a/b', '%2F', {})
        assert (
            get(b, '/t/_count')['count'] == 2
            and get(b, '/_documents/t/_doc/a/')['_source'] == {'v': 2}
            and ids(b, 't/_search/') == ['a']
        )
        assert [ask(b, f'PUT /t/_doc/{name}', KEY, {}).body['_id'] for name in ('a/b', '%5Fsearch', '_other')] == [
            'a/b',
            '_search',
            '_other',
        ]


def test_a_plus_in_a_path_stays(d):
    with Daemon(d, *WITH_KEY) as b:
        put(b, 't', **{'c%20d': {'n': 1}, 'c+d': {'n': 2}, '+%43%2B+': {'n': 3}})
        assert ids(b, 't/_search?sort=n') == ['c d', 'c+d', '+C++'] and get(b, '/_documents/t/_doc/c+d')['_source'] == {
            'n': 2
        }
        assert ask(b, 'DELETE /_documents/t/_doc/+C++', KEY).status == 200 and ids(b, 't/_search?sort=n') == [
            'c d',
            'c+d',
        ]


def test_the_url_wins_over_the_body(d):
    with Daemon(d, *WITH_KEY) as b:
        put(b, 't', a={'n': 1, 'm': 1}, b={'n': 2, 'm': 0}, c={'n': 3, 'm': 1})
        for address, body, wanted in (
            ('size=1', {'size': 2}, 'a'),
            ('from=2', {'from': 0}, 'c'),
            ('sort=n:desc', {'sort': 'm'}, 'bca'),
            ('q=n:2', {'query': {'term': {'n': 1}}}, 'b'),
        ):
            assert ids(b, f't/_search?{address}', {'sort': 'n', **body}) == list(wanted), address
        found = get(
            b,
            '/_documents/t/_search?_source=m&track_total_hits=true&sort=n',
            {'_source': {'excludes': 'm'}, 'track_total_hits': False},
        )['hits']
        assert (found['hits'][0]['_source'], found['total']['value']) == ({'m': 1}, 3)
        is_refused(b, 'POST /_documents/t/_count?q=a', 'two queries', {'query': {'match_all': {}}})
        assert len(get(b, '/t/_search?size=1', {'size': 2})['hits']['hits']) == 2


def test_a_plain_topic_only_appends(d):
    with Daemon(d, *WITH_KEY) as b:
        assert raw.Connection(b.kafka).create_topic('t', 1, -1) == 0
        assert ask(b, 'PUT /_documents/t/_doc/a', KEY, {'v': 1}).body['_id'] == '0-0'
        assert get(b, '/_documents/t/_bulk', '{"index":{"_id":"a"}}\n{"v":2}\n')['items'][0]['index']['_id'] == '0-1'
        is_refused(b, 'DELETE /_documents/t/_doc/a', 'cleanup.policy')
        is_refused(b, 'DELETE /_documents/t', 'topic delete')
        assert get(b, '/_documents/t/_doc/a')['_source'] == {'v': 2} and ask(b, 'DELETE /t/_doc/a', KEY).status == 200
        assert ids(b, 't/_search') == ['0-1', '0-0'] and [
            get(b, f'{prefix}/t/_count')['count'] for prefix in ('', '/_documents')
        ] == [3, 2]
        assert ask(b, 'GET /_documents/t/_doc/0-2', KEY).status == 404


def test_ids_outlast_new_partitions(d):
    names = [f'k{n}' for n in range(8)]

    def bulk(index, v):
        assert not get(
            b, f'/_documents/{index}/_bulk', ''.join(f'{{"index":{{"_id":"{name}"}}}}\n{{"v":{v}}}\n' for name in names)
        )['errors']

    with Daemon(d, *WITH_KEY) as b:
        assert ask(b, 'PUT /_documents/made', KEY, {'settings': {'number_of_shards': 2}}).status == 200
        for index, shards in ('made', '2'), ('bulked', '1'):
            bulk(index, 1)
            ctl(b.kafka, 'topic', 'alter', index, '-p', '5')
            until(
                lambda index=index: get(b, f'/{index}/_count')['_shards']['successful'] == 5, 'the topic does not grow'
            )
            put(b, index, **{name: {'v': 2} for name in names})
            bulk(index, 3)
            assert sorted(ids(b, f'{index}/_search')) == sorted(ids(b, f'{index}/_search?q=v:3')) == names
            assert (
                all(ask(b, f'DELETE /_documents/{index}/_doc/{name}', KEY).status == 200 for name in names)
                and ids(b, f'{index}/_search') == []
            )
            assert [ask(b, f'GET {prefix}/{index}/_doc/0-0', KEY).status for prefix in ('', '/_documents')] == [
                200,
                404,
            ]
            assert get(b, f'/_documents/{index}/_settings')[index]['settings']['index']['number_of_shards'] == shards
            assert get(b, f'/_documents/{index}')[index]['mappings']['_meta'] == {'made_with': {}}


def test_the_doc_values_of_a_keyword_are_a_set_of_texts(d):
    with Daemon(d, *WITH_KEY) as b:
        assert ask(b, 'PUT /_documents/m', KEY, {'mappings': {'properties': {'k': {'type': 'keyword'}}}}).status == 200
        put(
            b,
            'm',
            a={
                'k': ['b', 4688, 'a', 'b', '4688', True, None, '2024-03-05T10:00:00Z'],
                't': ['y', 'x', 'y'],
                'n': [2, 2],
            },
        )

        def fields(path='', **body):
            return get(b, f'/_documents/m/_search{path}', body)['hits']['hits'][0]['fields']

        wanted = {'k': ['2024-03-05T10:00:00Z', '4688', 'a', 'b', 'true'], 't.keyword': ['x', 'y'], 'n': [2, 2]}
        assert fields(docvalue_fields=list(wanted)) == fields('?docvalue_fields=k,t.keyword,n') == wanted
        assert fields(fields=['k']) == {'k': ['b', '4688', 'a', 'b', '4688', 'true', '2024-03-05T10:00:00Z']}
        counts = get(b, '/_documents/m/_search', {'aggs': {name: {'value_count': {'field': name}} for name in wanted}})[
            'aggregations'
        ]
        assert counts == {name: {'value': len(values)} for name, values in wanted.items()}


def test_mappings_are_honoured(d):
    keyword = {'type': 'keyword'}
    mappings = {
        'properties': {
            'st': {**keyword, 'fields': {'words': {'type': 'text'}}},
            'by': {'properties': {'a.b': keyword}},
            't': {'type': 'text', 'fields': {'raw': keyword, 'keyword': {**keyword, 'ignore_above': 256}}},
        }
    }
    with Daemon(d, *WITH_KEY) as b:
        for index in 'm', 'same':
            assert (
                ask(
                    b,
                    f'PUT /_documents/{index}',
                    KEY,
                    {'mappings': mappings, 'settings': {'number_of_shards': 1 + 2 * (index == 'm')}},
                ).status
                == 200
            )
        put(
            b,
            'm',
            a={'st': 'Open', 't': 'Red fox', 'by': {'a': {'b': 'api-gw'}}},
            b={'st': 'Not open', 't': 'Fox', 'by': {'a': {'b': 'api'}}},
            c={'st': '404', 't': 'st:Open'},
        )
        for query, wanted in (
            ({'match': {'st': 'Open'}}, 'a'),
            ({'term': {'st': 'open'}}, ''),
            ({'bool': {'must_not': [{'match': {'st': 'Open'}}]}}, 'bc'),
            ({'terms': {'t.raw': ['Fox'], 'boost': 2}}, 'b'),
            ({'match': {'st.words': 'open'}}, 'ab'),
            ({'exists': {'field': 't.raw'}}, 'abc'),
            ({'multi_match': {'query': 'api', 'fields': ['by.a.b^2', 'st']}}, 'b'),
            ({'match': {'t': 'fox'}}, 'ab'),
            ({'term': {'t.keyword': 'Fox'}}, 'b'),
        ):
            assert sorted(ids(b, 'm,same/_search', {'query': query})) == list(wanted), query
        for q, wanted in (
            ('st:Open', 'a'),
            ('t:fox%20AND%20-st:(Open)', 'b'),
            ('t.raw:%22st:Open%22', 'c'),
            ('_exists_:t.raw', 'abc'),
            ('api&df=by.a.b', 'b'),
        ):
            assert sorted(ids(b, f'm/_search?q={q}')) == list(wanted) and get(b, f'/_documents/m/_count?q={q}')[
                'count'
            ] == len(wanted), q
        assert ids(b, 'm/_search?sort=t.raw') == ids(b, 'm/_search', {'sort': [{'t.raw': 'asc'}]}) == list('bac')
        aggs = {
            'f': {
                'filter': {'term': {'st': '404'}},
                'aggs': {name: {'terms': {'field': name}} for name in ('st', 't.raw')},
            }
        }
        found = get(b, '/_documents/m/_search', {'aggs': aggs})['aggregations']['f']
        assert [found[name]['buckets'][0]['key'] for name in ('st', 't.raw')] == ['404', 'st:Open']
        assert get(b, '/m/_count?q=st:Open')['count'] == 2
        put(b, 'other', d={'st': 'Open', 't': 'fox'})
        is_refused(b, 'GET /_documents/m,other/_search?q=st:Open', 'mapped differently')
        assert sorted(ids(b, 'm,other/_search?q=st.keyword:Open%20AND%20t:fox')) == ['a', 'd']
        is_refused(b, 'POST /_documents/m/_search', "name 't'", {'fields': ['t.raw']})
        is_refused(
            b,
            'PUT /_documents/short',
            'ignore_above',
            {'mappings': {'properties': {'a': {**keyword, 'ignore_above': 5}}}},
        )
        is_refused(b, 'PUT /_documents/m/_mapping', 'change of mappings', {'properties': {'new': keyword}})
        assert ask(b, 'PUT /_documents/m/_mapping', KEY, mappings)[:2] == (200, {'acknowledged': True})
        assert get(b, '/_documents/m/_mapping')['m']['mappings']['_meta']['made_with'] == mappings


def test_source(d):
    deep = b'{"a":' * 300 + b'1' + b'}' * 300
    nested = {'a': {'b': 1, 'c': [{'d': None, 'e': True}, {'e': []}, 3]}, 'f': {}}
    with Daemon(d, *WITH_KEY) as b:
        with_values(
            b,
            nested,
            b'{"\\u006bey":1,"value_size":2,"n":1e999,"s":"\xff\x01\\n"}',
            b'\0\0\0\0\x07{"a":1}',
            b'{"a":1} x',
            b'[1]',
            None,
            b'\xff',
            deep,
        )
        odd = {'n': '1e999', 's': '\ufffd\x01\n'}
        assert [dict(list(h['_source'].items())[7:]) for h in hits(b)] == [nested, odd, {'a': 1}, {}, {}, {}, {}, {}]
        assert {h['_source']['key'] for h in hits(b)} == {'the-key'}
        assert [h['_source'] for h in hits(b, '/_documents')] == [
            nested,
            {'key': 1, 'value_size': 2, **odd},
            {'a': 1},
            {'value': '{"a":1} x'},
            {'value': '[1]'},
            {'value_base64': '/w=='},
            {'value': deep.decode()},
        ]
        for source, wanted in (
            ('a.b', {'a': {'b': 1}}),
            (['offset', 'value.f'], {'offset': 0, 'f': {}}),
            ('*.d', {'a': {'c': [{'d': None}]}}),
            ('x', {}),
            ([], None),
            ({'excludes': MEMBERS}, nested),
            ({'includes': 'a', 'excludes': ['a.c']}, {'a': {'b': 1}}),
        ):
            assert hits(b, _source=source)[0].get('_source') == wanted, source
        assert list(hits(b, _source=MEMBERS)[0]['_source']) == MEMBERS
        assert [len(hits(b, query={'ids': {'values': ids}})) for ids in (['the-key'], ['key'], ['0-1', 'key'], [])] == [
            8,
            0,
            1,
            0,
        ]


def test_fields_never_push_a_hit_off_the_page(d):
    with Daemon(d, *WITH_KEY) as b:
        c, batch = raw.Connection(b.kafka), raw.batch([json.dumps({'a': 'x ' * 400_000}).encode()])
        assert c.create_topic('t', 1, -1) == 0 and all(c.produce('t', batch)[0] == 0 for _ in range(10))
        found = get(b, '/t/_search')
        assert [list(h['_source']) for h in found['hits']['hits']] == [MEMBERS] * 10 and found['_chronik'][
            'source_fields_left_out'
        ]
        found = get(
            b, '/t/_search?q=x', {'highlight': {'fields': {'a': {}}, 'number_of_fragments': 0, 'pre_tags': ['<' * 200]}}
        )
        assert found['_chronik']['page_cut'] and 'value_left_out' in found['hits']['hits'][0]['_source']


def test_fields(d):
    times = ['2024-03-05T11:00:00.123456+01:00', 1709632800123456, 1709632800.123456, '1969-12-31T23:59:59.5Z', 'never']
    with Daemon(d, *WITH_KEY) as b:
        with_values(b, {'a': [{'b': 1, 'c': None}, {'b': '2'}], 'topic': False, 'at': times}, b'a text')
        found, text = (h['fields'] for h in hits(b, fields=['*', {'field': '*timestamp', 'format': 'epoch_millis'}]))
        assert found == {
            'a.b': [1, '2'],
            'value.topic': [False],
            'at': times,
            'topic': ['t'],
            'partition': [0],
            'offset': [0],
            'key': ['the-key'],
            'headers.from': ['a test'],
            'timestamp': [str(NOW)],
            '@timestamp': [str(NOW)],
        } and text['value'] == ['a text']
        assert [h.get('fields') for h in hits(b, docvalue_fields=['value.a.b.keyword'])] == [
            {'value.a.b.keyword': [1, '2']},
            None,
        ]
        assert hits(b, fields=[{'field': 'at', 'format': 'strict_date_optional_time_nanos'}])[0]['fields']['at'] == [
            '2024-03-05T10:00:00.123456Z'
        ] * 3 + ['1969-12-31T23:59:59.500Z', 'never']
        assert set(found) <= set(get(b, '/t/_field_caps', {'fields': ['*']})['fields'])


def test_highlight(d):
    with Daemon(d, *WITH_KEY) as b:
        with_values(
            b,
            {
                'a': 'Größe <b> of the card, card declined',
                'b': ['card', 'none'],
                'long': ('hay ' * 50 + 'pin ') * 7,
                'han': '草' * 90 + '针' + '草' * 90,
            },
        )
        for text, options, wanted in (
            ('"card declined"', {}, {'a': ['Größe <b> of the card, [card declined]']}),
            ('grö* OR (NOT card)', {'encoder': 'html'}, {'a': ['[Größe] &lt;b&gt; of the card, card declined']}),
            ('b:card', {}, {'b': ['[card]']}),
            (
                'b:card',
                {'require_field_match': False},
                {'a': ['Größe <b> of the [card], [card] declined'], 'b': ['[card]']},
            ),
            ('key:key AND headers.from:test', {}, {'key': ['the-[key]'], 'headers.from': ['a [test]']}),
            ('pin', {'fragment_size': 15, 'number_of_fragments': 2}, {'long': ['hay [pin] hay hay'] * 2}),
            ('针', {'fragment_size': 13}, {'han': ['草[针]草草草']}),
            ('_exists_:a', {}, None),
        ):
            (hit,) = hits(
                b,
                query={'query_string': {'query': text}},
                highlight={'fields': {'*': options}, 'pre_tags': ['['], 'post_tags': [']']},
            )
            assert hit.get('highlight') == wanted, (text, hit.get('highlight'))


def test_refusals_name_their_cause(d):
    with Daemon(d, *WITH_KEY, '--auto-create-topics-enable=false') as b:
        for body, word in (
            ({'highlight': {'fields': {'a': {'type': 'fvh'}}}}, "'type'"),
            ({'highlight': []}, 'object'),
            ({'fields': [1]}, 'names'),
            ({'highlight': {'fields': {}, 'pre_tags': []}}, 'pre_tags'),
            ({'highlight': {'fields': {}, 'fragment_size': -1}}, 'fragment_size'),
            ({'fields': [{'field': 'a', 'format': 'roman'}]}, "'roman'"),
            ({'fields': ['a'] * 1001}, '1000'),
            ({'_source': {'x': 1}}, "'x'"),
            ({'script_fields': {'a': {}}}, "'script_fields'"),
            ({'sort': {}}, 'field'),
            ({'fields': ['a'], '_chronik': {'value_bytes': 9}}, 'value_bytes'),
        ):
            status, answer, _ = ask(b, 'POST /_search', KEY, body)
            assert status == 400 and word in answer['error']['reason'], answer
        assert [
            ask(b, f'GET {path}', KEY).status
            for path in ('/_field_caps', '/_cluster/health?level=shards', '/_cluster/health?wait_for_status=blue')
        ] == [400] * 3
        assert ask(b, 'PUT /_documents/t/_doc/1', KEY, {}).status == 404


def test_a_first_document_needs_the_right_to_create(d):
    with Daemon(d, *RIGHTS) as b:
        for right in 'WRITE', 'CREATE':
            status, answer, _ = ask(b, 'PUT /_documents/t/_doc/1', basic('bob'), {})
            assert status == 403 and right in answer['error']['reason'], answer
            allow(connect(b, 'alice'), 'bob', right, 'topic', 't')
        assert ask(b, 'PUT /_documents/t/_doc/1', basic('bob'), {}).status == 201
        for path in 't', 't/_settings':
            assert [
                ask(b, f'GET /_documents/{path}', login).status for login in (None, basic('bob'), basic('alice'))
            ] == [401, 403, 200]
