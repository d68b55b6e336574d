"""A search gives the same answer on every node, and a replica that is behind never calls its answer complete (E16)."""

import contextlib
import json
import urllib.request

from lib import NODES, PATIENCE_S, Cluster, raw, until


@contextlib.contextmanager
def cluster(d, partitions=1, replicas=3):
    with contextlib.closing(Cluster(d, relayed=True, options=[])) as c:
        c.start_all()
        with contextlib.closing(raw.Connection(c.address_of(1))) as broker:
            until(lambda: broker.create_topic('t', partitions, replicas) in (0, 36), 'no topic is made')
        yield c
        c.look()


def write(c, batch, partition=0, nodes=NODES):
    """Returns the leader, and the batch's offset."""

    def taken():
        for n in nodes:
            with contextlib.closing(raw.Connection(c.address_of(n))) as broker:
                error, offset = broker.produce('t', batch, partition)
            if error == 0:
                return n, offset
        return None

    return until(taken, 'no node takes records')


def search(c, node, **body):
    with open(c.path(node, 'ready')) as f:
        http = dict(word.split('=', 1) for word in f.read().split()[1:])['http']
    request = json.dumps({'track_total_hits': True, 'timeout': '60s', 'size': 0, **body}).encode()
    with urllib.request.urlopen(f'http://{http}/t/_search', request, timeout=PATIENCE_S) as answer:
        return json.load(answer)


def complete(c, node, **body):
    """The hits of the first answer that calls itself complete."""

    def attempt():
        answer = search(c, node, **body)
        return not answer['_shards']['failed'] and not answer['timed_out'] and answer['hits']

    return until(attempt, f'node {node} has no complete answer')


def test_an_acknowledged_record_is_found_at_once(d):
    with cluster(d) as c:
        for i in range(30):
            _, offset = write(c, raw.batch([b'word']))
            query = {'range': {'timestamp': {'gte': 1000}}} if i % 2 else {'match_all': {}}
            assert complete(c, NODES[i % 3], query=query)['total'] == {'value': offset + 1, 'relation': 'eq'}


def test_unreadable_records_of_all_nodes_are_counted(d):
    with cluster(d, partitions=3, replicas=1) as c:
        for partition in range(3):
            write(c, raw.batch([b'\0\0\0\0\1\2', b'text']), partition)
        for node in NODES:
            until(
                lambda: search(c, node, query={'plain': 'absent'})['_chronik'].get('unreadable_records') == 3,
                f'node {node} does not count 3',
            )


def test_a_replica_that_is_behind(d):
    with cluster(d) as c:
        leader, offset = write(c, raw.batch([b'word']))
        for behind in leader % 3 + 1, leader:  # a follower, then a leader that others replace
            others = [n for n in NODES if n != behind]
            complete(c, behind)
            c.relay.set([pair for pair in c.relay.links if behind in pair], shut=True)
            known, batch = offset + 1, raw.batch([b'x' * 100000])
            for _ in range(50):
                _, offset = write(c, batch, nodes=others)
            answer = search(c, behind)
            assert (
                answer['_shards']['failed'] == 1
                and 'leader does not answer' in answer['_shards']['failures'][0]['reason']['reason']
            ), answer
            assert answer['hits']['total']['relation'] == 'gte' and answer['hits']['total']['value'] <= known, answer
            c.relay.heal()
            assert complete(c, behind)['total'] == {'value': offset + 1, 'relation': 'eq'}


def test_scores_do_not_depend_on_the_node(d):
    with cluster(d, partitions=3, replicas=2) as c:
        for p in range(3):
            write(c, raw.batch([b'word' + b' more' * (i + p) for i in range(3)] + [b'other'] * 10 * p), p)

        def alike():  # leaders may move in between
            first, *rest = (complete(c, n, query={'match': {'_all': 'word'}}, sort='_score', size=9) for n in NODES)
            return len(first['hits']) == 9 and rest == [first, first]

        until(alike, 'the nodes give different scores')
