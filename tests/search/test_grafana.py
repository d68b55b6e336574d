"""The requests of Grafana's data source for Elasticsearch, from "Save & test" to the logs view.

Grafana does not run here. The requests have the shapes that its source builds (pkg/tsdb/elasticsearch, and the plugin's datasource.ts), and each
check looks at the members that it reads."""

import collections
import contextlib
import datetime
import json
import random
import re
import time
import types

from hits import KEY, WITH_KEY, get, in_other_setups, produce

from lib import Cluster, Daemon, raw
from lib.secured import RIGHTS, ask, basic, connect, until
from lib.security import allow

BEGIN = (int(time.time()) // 60 - 30) * 60000
END = BEGIN + 20 * 60000
ESCAPED = r'api\/v1\-a'  # Grafana escapes a variable's value


def iso(ms):
    return (
        datetime.datetime.fromtimestamp(ms // 1000, datetime.timezone.utc).strftime('%Y-%m-%dT%H:%M:%S')
        + f'.{ms % 1000:03}Z'
    )


def fill(b, count, partitions=3, padding=0, configs=()):
    """Many lines have the same time, in one partition and in several."""
    c, rng, lines = raw.Connection(b.kafka), random.Random(1), []
    assert c.create_topic('logs', partitions, -1, configs) == 0
    for n in range(count):
        ms = BEGIN + 60000 + n * 20 // count * 30007
        lines.append(
            {
                'n': n,
                'ms': ms,
                'time': iso(ms),
                '@timestamp': iso(ms),
                'message': rng.choice(['Card declined', 'card accepted', 'timeout']) + ' ' * padding,
                'http': {'path': rng.choice(['api/v1-a', 'home']), 'took': rng.randrange(100)},
                **rng.choice([{'level': 'info'}, {'level': 'error'}, {}]),
            }
        )
    for i in range(0, count, 500):
        for p in range(partitions):
            produce(c, 'logs', [(line['ms'], None, line) for line in lines[i + p : i + 500 : partitions]], p)
    return lines


class Source:
    def __init__(self, broker, prefix, field):
        self.broker, self.prefix, self.field = broker, prefix, field

    def search(self, text, body, begin=BEGIN, end=END, index='logs,logs-of-another-day'):
        filters = [{'range': {self.field: {'gte': begin, 'lte': end, 'format': 'epoch_millis'}}}]
        if text:
            filters.append({'query_string': {'analyze_wildcard': True, 'query': text}})
        lines = (
            {'index': index, 'ignore_unavailable': True, 'search_type': 'query_then_fetch'},
            {'size': 0, 'query': {'bool': {'filter': filters if text else filters[0]}}, **body},
        )
        content = ''.join(
            json.dumps(line, sort_keys=True) + '\n' for line in lines
        )  # as Go writes a map: _doc may be the first key
        (answer,) = get(self.broker, f'{self.prefix}/_msearch?max_concurrent_shard_requests=5', content)['responses']
        assert 'error' not in answer and answer['_shards']['failed'] == 0, answer
        return answer

    def histogram(self, **more):
        return {
            'date_histogram': {
                'field': self.field,
                'fixed_interval': '60000ms',
                'min_doc_count': 0,
                'format': 'epoch_millis',
                'extended_bounds': {'min': BEGIN, 'max': END},
                **more,
            }
        }

    def logs(self, text='', order='desc', **more):
        return self.search(
            text,
            {
                'size': 500,
                'sort': {self.field: {'order': order, 'unmapped_type': 'boolean'}, '_doc': {'order': order}},
                'script_fields': {},
                'docvalue_fields': [self.field],
                'fields': [{'field': self.field, 'format': 'strict_date_optional_time_nanos'}],
                'aggs': {'1': self.histogram()},
                'highlight': {
                    'fields': {'*': {}},
                    'fragment_size': 2**31 - 1,
                    'pre_tags': ['@HIGHLIGHT@'],
                    'post_tags': ['@/HIGHLIGHT@'],
                },
                **more,
            },
        )['hits']['hits']


def save_and_test(s):
    assert tuple(map(int, get(s.broker, s.prefix + '/')['version']['number'].split('.'))) >= (7, 16, 0)
    until(
        lambda: ask(s.broker, f'GET {s.prefix}/_cluster/health?wait_for_status=yellow', KEY).body['status'] == 'green'
    )
    for index in '/logs', '':
        found = get(s.broker, f'{s.prefix}{index}/_field_caps?fields={s.field}')['fields']
        assert {name: list(kinds) for name, kinds in found.items()} == {
            s.field: ['long' if s.field == 'ms' else 'date']
        }, found


def logs_view(s, lines):
    for text, wanted, words in (
        ('', lambda line: True, set()),
        ('*', lambda line: True, set()),
        ('card', lambda line: 'ard' in line['message'], {'Card', 'card'}),
        (
            'decl* AND level:"error"',
            lambda line: 'decl' in line['message'] and line.get('level') == 'error',
            {'declined', 'error'},
        ),
        (
            '* AND -level:"info" AND http.took:>50',
            lambda line: line.get('level') != 'info' and line['http']['took'] > 50,
            set(),
        ),
        (f'http.path:("{ESCAPED}" OR "none")', lambda line: line['http']['path'] != 'home', {'api/v1-a'}),
        (f'http.path.keyword:{ESCAPED}', lambda line: line['http']['path'] != 'home', {'api/v1-a'}),
    ):
        hits = s.logs(text)
        shown = [lines[h['_source']['n']] for h in hits]
        assert sorted(line['n'] for line in shown) == [line['n'] for line in lines if wanted(line)], text
        assert all(
            line.items() <= h['_source'].items() and h['fields'] == {s.field: [line['time']]}
            for h, line in zip(hits, shown)
        )
        assert [line['ms'] for line in shown] == sorted((line['ms'] for line in shown), reverse=True)
        assert set(re.findall('@HIGHLIGHT@(.*?)@/HIGHLIGHT@', str([h.get('highlight') for h in hits]))) == words, text


def context(s, step):
    """The lines before and after one are its neighbours in the view."""
    hits = s.logs(size=10000, _source=False)
    for i in range(0, len(hits), step):
        assert s.logs(size=10, _source=False, search_after=hits[i]['sort']) == hits[i + 1 : i + 11], (s.field, i)
        assert s.logs(size=10, _source=False, search_after=hits[i]['sort'], order='asc') == hits[:i][::-1][:10], (
            s.field,
            i,
        )


def volume(s, lines):
    by_level = {
        'terms': {'field': 'level', 'size': 500, 'order': {'_count': 'desc'}, 'min_doc_count': 0, 'missing': 'unknown'},
        'aggs': {'3': s.histogram()},
    }
    levels = s.search('', {'aggs': {'2': by_level}})['aggregations']['2']['buckets']
    wanted = collections.Counter((line.get('level', 'unknown'), line['ms'] // 60000 * 60000) for line in lines)
    assert {(level['key'], bar['key']): bar['doc_count'] for level in levels for bar in level['3']['buckets']} == {
        (level, ms): wanted[level, ms] for level in ('info', 'error', 'unknown') for ms in range(BEGIN, END + 1, 60000)
    }


def variables_and_panels(s, lines):
    values = s.search(
        '*',
        {'aggs': {'1': {'terms': {'field': 'http.path.keyword', 'size': 500, 'order': {'_key': 'asc'}}}}},
        str(BEGIN),
        str(END),
        ['logs'],
    )
    assert [bucket['key'] for bucket in values['aggregations']['1']['buckets']] == ['api/v1-a', 'home']
    fields = get(s.broker, f'{s.prefix}/logs/_mapping')['logs']['mappings']['properties']
    fields = fields if s.prefix else fields['value']['properties']
    assert (fields['http']['properties']['took']['type'], fields['time']['type']) == (
        'long',
        'date' if s.prefix else 'text',
    )
    over_time = {
        **s.histogram(time_zone='Europe/Berlin'),
        'aggs': {'4': {'percentiles': {'field': 'n', 'percents': ['100']}}},
    }
    panel = {
        'terms': {'field': 'http.path', 'size': 1, 'order': {'1': 'desc'}, 'min_doc_count': 1},
        'aggs': {'1': {'max': {'field': 'n'}}, '3': over_time},
    }
    (top,) = s.search('', {'aggs': {'2': panel}})['aggregations']['2']['buckets']
    assert (
        top['key'] == lines[-1]['http']['path']
        and max(bar['4']['values']['100.0'] or 0 for bar in top['3']['buckets']) == lines[-1]['n']
    )


def test_from_the_settings_to_the_logs(d):
    with Daemon(d, *WITH_KEY) as b:
        lines = fill(b, 140)
        for prefix, field in (
            ('', '@timestamp'),
            ('/_documents', '@timestamp'),
            ('/_documents', 'time'),
            ('/_documents', 'value.@timestamp'),
            ('', 'ms'),
        ):
            s = Source(b, prefix, field)
            save_and_test(s), logs_view(s, lines), context(s, 17), volume(s, lines), variables_and_panels(s, lines)


def test_other_setups(d):
    in_other_setups(__file__, 'test_from_the_settings_to_the_logs')


def test_with_an_index(d):
    with Daemon(d, *WITH_KEY) as b:
        lines = fill(b, 9000, 2, 1200, [('searchable', 'true')])
        until(lambda: get(b, '/logs/_count?q=card')['_chronik'].get('counted_by_index', 0) > 1000)
        for field in '@timestamp', 'ms':
            context(Source(b, '/_documents', field), 1700), volume(Source(b, '/_documents', field), lines)


def test_a_user_sees_only_readable_topics(d):
    with Daemon(d, *RIGHTS) as b:
        c, bob = connect(b, 'alice'), basic('bob')
        for topic in 'open', 'secret':
            assert c.create_topic(topic) == 0
            produce(c, topic, [(BEGIN, None, {f'in_{topic}': 1})])
        allow(c, 'bob', 'READ', 'topic', 'open')
        for prefix in '', '/_documents':
            assert {
                ask(b, f'GET {prefix}{path}').status
                for path in ('/', '/_cluster/health', '/_field_caps?fields=*', '/open/_search')
            } == {401}
            assert ask(b, f'GET {prefix}/_cluster/health', bob).body['active_primary_shards'] == 1
            found = ask(b, f'GET {prefix}/_field_caps?fields=in_*', bob).body
            assert (found['indices'], list(found['fields'])) == (['open'], ['in_open'])
            assert ask(b, f'GET {prefix}/secret/_field_caps?fields=*', bob).status == 403
        assert ask(b, 'GET /_documents/admin/topics', basic('alice')).status == 404


def test_health_follows_the_nodes(d):
    with contextlib.closing(Cluster(d, relayed=False, options=WITH_KEY)) as cluster:
        cluster.start_all()
        with open(cluster.path(1, 'ready')) as f:
            b = types.SimpleNamespace(addresses={'http': re.search(r'http=(\S+)', f.read())[1]})
        until(lambda: ask(b, 'PUT /t', KEY, {'settings': {'number_of_replicas': 2}}).status == 200)
        for node, wanted in (None, (200, 'green')), (3, (200, 'yellow')), (2, (408, 'red')):
            if node:
                cluster.kill(node)
            until(
                lambda: (
                    ((a := ask(b, 'GET /_cluster/health?wait_for_status=yellow', KEY)).status, a.body['status'])
                    == wanted
                ),
                f'not {wanted}',
            )
