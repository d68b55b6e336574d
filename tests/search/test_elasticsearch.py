"""Elasticsearch 7.17 and a broker get the same documents and requests. Below /_documents the answers are the same, on a topic with an index and
on one without. Any other result needs a warning that explains it: see differences.py.

CNK_TEST_SEED chooses the drawn searches, and CNK_TEST_SEARCHES says how many there are for each set of documents."""

import json
import os
import random
import subprocess
import sys

import beside
import corpus
import differences
import drawn
import elastic
import everyday
from hits import KEY, WITH_KEY

from lib import Daemon, bare, manual
from lib.runner import SEED

SEARCHES = int(os.environ.get('CNK_TEST_SEARCHES', '400'))
PAGE = 'sort=n&size=9&filter_path='
ADDRESSES = [
    PAGE + paths
    for paths in (
        'hits.hits._source.n,timed_out',
        '**.n',
        'nothing',
        'hits.hits._source.sizes',
        'hits.hits.*.tags,-**._id',
        'hits.h*._s*e.user,-**.age',
        'hits.**.user.*',
        '-hits.hits._*,-hits.hits.sort,-took,-_*',
        'hits.total,hits.hits._source.sizes&pretty',
        'hits&size=0&pretty=true',
        'hits.total&rest_total_hits_as_int=true',
        'hits.total&rest_total_hits_as_int=true&track_total_hits=false',
        'hits.total&track_total_hits=1500',
        'hits.total&track_total_hits=1499',
        'hits.total&q=declined+refund&df=title&default_operator=AND&lenient=true&analyze_wildcard',
        'hits.total&q=info&df=level.keyword',
        'hits.total&explain=false&version=false&request_cache=true&preference=a&expand_wildcards=open,hidden&allow_partial_search_results=true&terminate_after=0',
    )
]
BODIES = [
    {'sort': 'n', '_source': []},
    {'sort': 'n', 'search_after': [700]},
    {'sort': [{'count': 'desc'}, 'n'], 'search_after': [50, 700]},
    {'sort': [{'at': {'format': 'yyyy/MM/dd HH:mm:ss.SSS'}}, 'n'], 'search_after': ['2024/03/31 01:00:00.000', 5]},
    {
        'sort': 'n',
        'docvalue_fields': [{'field': 'at', 'format': 'dd.MM.yyyy HH:mm'}, {'field': 'day', 'format': 'epoch_second'}],
    },
    {'sort': ['key.keyword', 'n'], 'search_after': ['1984', 700], 'fields': ['@timestamp', 'value', 'key']},
    {'sort': ['@timestamp', 'value', 'n']},
    {'query': {'exists': {'field': 'ok'}}, 'sort': ['ok', 'n'], 'search_after': [1, 100]},
    *(
        {'sort': 'n', 'query': {'query_string': options}}
        for options in (
            {'query': 'dark blue', 'default_field': 'tags.keyword'},
            {'query': 'tags.keyword:(dark blue OR eu)'},
            {'query': 'key.keyword:[1 TO 2]'},
            {'query': 'user.name:[K TO M]'},
            {'query': 'dark blue', 'fields': ['title', 'tags'], 'default_operator': 'AND'},
            {'query': 'declined green', 'fields': ['title', 'tags'], 'default_operator': 'AND'},
        )
    ),
]


def test_the_manual_has_each_difference(_):
    section = manual.text('chronik-search-reference.7', 'Differences from Elasticsearch')
    listed = [line.split('|')[1].strip() for line in section.splitlines() if line.startswith('|')][2:]
    assert listed == list(differences.EXAMPLES) and set(differences.REWRITES) <= set(differences.EXAMPLES)


def compare_drawn(judge, port, sets, suffix):
    for name, documents in sets.items():
        searches = drawn.Searches(random.Random(SEED), documents, corpus.TYPES[name])
        for _ in range(SEARCHES):
            judge.compare(port, name + suffix, name, searches.search())


def compare_everyday(judge, port, suffix):
    right = []
    for name, bodies in everyday.SEARCHES.items():
        for body in bodies:
            answer = port.ask(f'POST /{name}{suffix}/_search?timeout=2m', body)[1]
            if not beside.difference(judge.theirs(name, body), beside.essence(body, answer)):
                right.append((body, answer['_chronik'].get('warnings') or answer['_chronik'].get('notes')))
            elif not differences.warned_rows(answer):
                judge.wrong.append(f'{name}{suffix} {body} differs without a warning')

    warned = [(body, warnings) for body, warnings in right if warnings]
    print(f'{len(warned)} of {len(right)} right everyday results warn')
    if len(right) < 40 or len(warned) > len(right) / 20:
        judge.wrong.append(f'of {len(right)} right everyday results, these warn: {warned}')


def compare_envelopes(es, port):
    """The addresses get the same bytes, but for the last line break."""
    for address in ADDRESSES:
        theirs, ours = (p.text(f'GET /typed/_search?{address}') for p in (es, port))
        assert theirs[0] == ours[0] == 200 and (
            theirs[1].strip() == ours[1].strip()
            or 'pretty' not in address
            and json.loads(theirs[1]) == json.loads(ours[1])
        ), (address, theirs, ours)
    for body in BODIES:
        theirs, ours = (
            [
                (hit['_source'], hit.get('fields'), hit['sort'][:keys])
                for hit in p.ask('POST /typed/_search', body)[1]['hits']['hits']
            ]
            for p, keys in ((es, None), (port, -1))
        )
        assert theirs == ours, (body, theirs[:1], ours[:1])


def compare_examples(es, port):
    for row, seen in differences.EXAMPLES.items():
        (theirs, _), (ours, warned) = seen(es), seen(port)
        assert beside.difference(theirs, ours) and (row in warned or row in differences.NO_RESULTS), row


def compare_clients(argv, es, port, **more):
    """A client prints the server's number, a call and its result."""
    done = subprocess.run(
        [*argv, KEY['X-API-Key'], es.url, port.url], capture_output=True, text=True, timeout=900, check=False, **more
    )
    assert done.returncode == 0, done.stderr[-3000:]
    theirs, ours = results = {}, {}
    for server, call, result in (line.split('\t') for line in done.stdout.splitlines() if line[:2] in ('0\t', '1\t')):
        results[int(server)][call] = json.loads(result)
    assert theirs and 'failure' not in str(theirs), [call for call in theirs.items() if 'failure' in str(call)]
    wrong = [f'{call} {place}' for call in theirs if (place := beside.difference(theirs[call], ours[call]))]
    assert not wrong, '\n'.join(wrong)


def test_the_answers_are_the_same(d):
    sets = {'logs': corpus.logs(), 'typed': corpus.typed()}
    python = {**os.environ, 'PYTHONPATH': bare.pypi('elasticsearch==7.17.12')}
    with elastic.server(d) as started, Daemon(f'{d}/data', *WITH_KEY) as b:
        for name, documents in sets.items():
            beside.fill_topic(
                b, f'{name}-indexed', documents, [('searchable', 'true')]
            )  # so few records wait a minute for their index
            beside.fill_topic(b, name, documents)
        es, port = started(), elastic.Port(b.addresses['http'], '/_documents', KEY)
        for name, documents in sets.items():
            beside.fill_index(es, name, documents, corpus.TYPES[name])
        judge = beside.Judge(es)
        compare_drawn(judge, port, sets, '')
        assert not judge.wrong, '\n'.join(sorted(judge.wrong, key=len)[:10])
        compare_envelopes(es, port)
        compare_examples(es, port)
        compare_clients(
            [*elastic.JAVA, '-cp', elastic.class_path(), f'{elastic.HERE}/elasticsearch/Client.java'], es, port
        )
        compare_clients([sys.executable, f'{elastic.HERE}/elasticsearch/client.py'], es, port, env=python)
        for name in sets:
            beside.wait_for_index(port, f'{name}-indexed')
        compare_drawn(judge, port, sets, '-indexed')
        print(dict(judge.outcomes))
        compare_everyday(judge, port, '')
        compare_everyday(judge, port, '-indexed')
        assert not judge.wrong, '\n'.join(sorted(judge.wrong, key=len)[:10])
        same, needless = judge.outcomes['same'], judge.outcomes['same, with a needless warning']
        assert same + needless > 0.8 * 2 * len(sets) * SEARCHES and needless < same / 2
