"""Each node of a cluster searches all partitions, through their leaders where it has no replica, and names those that nobody answers for. Groups are known to every node."""

import contextlib
import json
import shutil
import signal
import struct
import subprocess
import urllib.error
import urllib.request

import pytest

from lib import NODES, Cluster, Failed, raw, until
from lib.leaders import TOPIC_EXISTS, create_on
from lib.waiting import check_settled

RECORDS, PARTITIONS = 300, 6
TOPICS = 'orders', 'single', 'indexed'


def get(cluster, node, path, body=None):
    with open(cluster.path(node, 'ready')) as f:
        http = dict(word.split('=', 1) for word in f.read().split()[1:])['http']
    with urllib.request.urlopen(f'http://{http}/{path}', body and json.dumps(body).encode(), timeout=60) as answer:
        return json.load(answer)


def search(cluster, node, topic):
    return get(cluster, node, f'{topic}/_search?q=word&size=1000&track_total_hits=true')


def get_whole(cluster, node, path, body=None):
    """An answer says so if a node was too slow for it. Then it is asked for again."""

    def attempt():
        try:
            answer = get(cluster, node, path, body)
        except urllib.error.HTTPError as e:
            raise e if e.code == 504 else Failed(f'{path}: {e}') from None
        check_settled(not answer.get('timed_out') and (not answer.get('_shards', {}).get('failed')), answer)
        return answer

    return until(attempt, f'node {node} has no whole answer to {path}')


def counts(cluster, node):
    """From its own replicas where it has some. A follower hears of a commit after its leader."""
    return [(row['index'], row['docs.count']) for row in get(cluster, node, '_cat/indices?format=json')]


def everywhere(cluster):
    """Each node finds all that has been committed."""
    answers = [search(cluster, n, topic) for n in NODES for topic in TOPICS]
    return all(
        a['_shards']['failed'] == 0 and len({hit['_id'] for hit in a['hits']['hits']}) == RECORDS for a in answers
    )


def expect(what, got, wanted):
    if got != wanted:
        raise Failed(f'{what}: {got}, not {wanted}')


def numbers(answer):
    return [json.loads(hit['_source']['value'])['n'] for hit in answer['hits']['hits']]


def joins_answers(cluster, node, topic):
    """Hits, pages, counts and aggregations of several nodes make one answer."""

    def ask(body):
        return get_whole(cluster, node, f'{topic}/_search', body)

    aggs = {
        'kind': {'terms': {'field': 'kind'}, 'aggs': {'n': {'stats': {'field': 'n'}}}},
        'hundreds': {'histogram': {'field': 'n', 'interval': 100}},
        'keys': {'cardinality': {'field': 'key'}},
    }
    answer = ask({'sort': {'n': 'desc'}, 'size': 7, 'aggs': aggs, '_chronik': {'bars': True, 'ends': True}})
    got = answer['aggregations']
    expect('the first page', numbers(answer), [*range(RECORDS - 1, RECORDS - 8, -1)])
    expect('the total', answer['hits']['total'], {'value': RECORDS, 'relation': 'eq'})
    expect('the bars', sum(answer['_chronik']['bars']['hits']), RECORDS)
    expect('the ends', sum(end['from'] for end in answer['_chronik']['ends']), RECORDS)
    expect(
        'terms',
        [(b['key'], b['doc_count'], b['n']['min'], b['n']['max'], b['n']['sum']) for b in got['kind']['buckets']],
        [(f'k{k}', RECORDS // 3, k, RECORDS - 3 + k, sum(range(k, RECORDS, 3))) for k in range(3)],
    )
    expect('the histogram', [b['doc_count'] for b in got['hundreds']['buckets']], [100] * 3)
    expect('cardinality', got['keys']['value'], RECORDS)
    after = ask({'sort': {'n': 'desc'}, 'size': 3, 'from': 1, 'search_after': answer['hits']['hits'][-1]['sort']})
    expect('the next page', numbers(after), [*range(RECORDS - 9, RECORDS - 12, -1)])
    expect('the best', numbers(ask({'query': {'match': {'_all': 'word 77'}}, 'sort': '_score', 'size': 1})), [77])
    expect('a count', get_whole(cluster, node, f'{topic}/_count?q=kind:k1')['count'], RECORDS // 3)
    until(
        lambda: counts(cluster, node)[sorted(TOPICS).index(topic)] == (topic, str(RECORDS)),
        f'node {node} does not count all records of {topic}',
    )
    for key in range(PARTITIONS):
        hit = get_whole(cluster, node, f'{topic}/_doc/key{key}')
        expect('a value by its place', get_whole(cluster, node, f'{topic}/_doc/{hit["_id"]}/value')['n'], key)


def without_a_node(cluster):
    """Its partitions are searched in other replicas. Those without one are named."""
    cluster.pause(3)
    answer = search(cluster, 1, 'single')
    expect(
        'failures',
        [f['reason']['type'] for f in answer['_shards']['failures']],
        ['led_by_another_node'] * (PARTITIONS // 3),
    )
    expect('the total', answer['hits']['total']['relation'], 'gte')
    until(
        lambda: search(cluster, 1, 'indexed')['hits']['total'] == {'value': RECORDS, 'relation': 'eq'},
        'no other replica is searched',
    )
    cluster.resume(3)


def commit(cluster, node):
    """OffsetCommit, version 2, from outside of the group: the fifth message of each partition is the next. False: another node coordinates it."""
    broker = raw.Connection(f'127.0.0.1:{cluster.ports[node][0]}')
    broker.request(
        10, 0, raw.string('billing')
    )  # FindCoordinator: the first question makes the topic that groups live in
    offsets = b''.join(struct.pack('>iq', p, 4) + raw.string('') for p in range(PARTITIONS))
    a = broker.request(
        8,
        2,
        raw.string('billing')
        + struct.pack('>i', -1)
        + raw.string('')
        + struct.pack('>qi', -1, 1)
        + raw.string('orders')
        + struct.pack('>i', PARTITIONS)
        + offsets,
    )
    broker.close()
    return struct.unpack_from('>h', a, len(a) - 2)[0] == 0


def groups(cluster):
    """What each node tells the page about the group, which one of them coordinates."""
    told = [get(cluster, n, '_page/groups/billing') for n in NODES]
    listed = [get(cluster, n, '_page/groups?topic=orders') for n in NODES]
    return (
        all(
            g['lag'] == RECORDS - 4 * PARTITIONS
            and len(g['rows']) == PARTITIONS
            and g['says'] == 'Nobody is in the group.'
            for g in told
        )
        and all(0 <= g['now'] - r['at'] < 600000 and r['next'] == 4 for g in told for r in g['rows'])
        and all(a['missing'] == 0 and [g['group'] for g in a['groups']] == ['billing'] for a in listed)
    )


def refusal(cluster, node, path, body):
    try:
        get(cluster, node, path, body)
    except urllib.error.HTTPError as e:
        return e.read().decode()
    return ''


def passes_on_skips(cluster):
    """Only one node has the record, so the other two must hear from it."""
    body = {'size': 0, 'query': {'term': {'n': 7}}, 'aggs': {'total': {'sum': {'field': 'kind'}}}}
    for node in NODES:
        until(
            lambda node=node: "'kind' has values that sum cannot read" in refusal(cluster, node, 'single/_search', body)
        )


def test_each_node_searches_all_partitions(d):
    options = ['--num-partitions', str(PARTITIONS), '--group-initial-rebalance-delay-ms', '100']
    with contextlib.closing(Cluster(d, relayed=False, options=options)) as cluster:
        cluster.start_all()
        broker = raw.Connection(cluster.address.split(',')[0])
        until(lambda: broker.create_topic('single', PARTITIONS, 1) in (0, 36), 'no topic can be made')
        until(
            lambda: broker.create_topic('indexed', PARTITIONS, 3, [('searchable', 'true')]) in (0, 36),
            'no topic can be made',
        )
        broker.close()
        lines = ''.join(
            f'key{i}|' + json.dumps({'n': i, 'kind': f'k{i % 3}', 'text': 'word'}) + '\n' for i in range(RECORDS)
        )
        for topic in TOPICS:
            subprocess.run(
                [
                    'kcat',
                    '-b',
                    cluster.address,
                    '-P',
                    '-t',
                    topic,
                    '-X',
                    'acks=all',
                    '-X',
                    'enable.idempotence=true',
                    '-K',
                    '|',
                ],
                input=lines,
                text=True,
                check=True,
                timeout=100,
            )
        until(lambda: everywhere(cluster), 'a node does not find all records')
        for n, topic in (1, 'single'), (2, 'single'), (3, 'indexed'):
            joins_answers(cluster, n, topic)
        passes_on_skips(cluster)
        until(lambda: any(commit(cluster, n) for n in NODES), 'nobody takes offsets')
        until(lambda: groups(cluster), 'a node does not know the group')
        without_a_node(cluster)
        for n in NODES:
            cluster.end(n, signal.SIGTERM)


@pytest.fixture(scope='module', autouse=True)
def prepared():
    if not shutil.which('kcat'):
        pytest.skip('kcat is missing')


def test_a_partition_that_was_placed_by_hand_is_not_relocating(d):
    with contextlib.closing(Cluster(d, relayed=False)) as cluster:
        cluster.start_all()
        until(lambda: create_on(cluster, 'by-hand', [1, 2], 30000) in (0, TOPIC_EXISTS))

        health = until(
            lambda: (health := get(cluster, 1, '_documents/_cluster/health'))['active_shards'] == 2 and health
        )
        assert health['relocating_shards'] == 0, health
