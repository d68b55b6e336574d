"""The warning `moved_keys`, where each partition is on another node."""

import contextlib
import subprocess

from check_search_cluster import get, get_whole

from lib import NODES, Cluster, raw, until

KEYS = 60


def write(cluster, topic, partitioner):
    argv = ['kcat', '-b', cluster.address, '-P', '-t', topic, '-K', '|', '-X', f'partitioner={partitioner}']
    subprocess.run(argv, input=''.join(f'key{n}|{{}}\n' for n in range(KEYS)), text=True, check=True, timeout=100)


def types(response):
    return [warning['type'] for warning in response.get('_chronik', {}).get('warnings', [])]


def test_keys_that_may_be_in_several_partitions(d):
    with contextlib.closing(Cluster(d, relayed=False, options=[])) as cluster:
        cluster.start_all()
        c = raw.Connection(cluster.address_of(1))
        until(lambda: len(c.metadata()[0]) == 3)

        for name in 'murmur2', 'consistent', 'fnv1a':
            assert c.create_topic(name, 3, 1, [('cleanup.policy', 'compact')]) == 0
            write(cluster, name, name)
            response = get_whole(cluster, 1, f'_documents/{name}/_count')
            assert response['count'] == KEYS and types(response) == [], name

        write(cluster, 'murmur2', 'consistent')
        for node in NODES:
            response = get_whole(cluster, node, '_documents/murmur2/_count')
            assert response['count'] > KEYS and types(response) == ['moved_keys']

        assert types(get_whole(cluster, 1, 'fnv1a/_doc/key1')) == []
        cluster.kill(3)
        key = get(cluster, 1, 'fnv1a/_search')['hits']['hits'][0]['_source']['key']
        assert types(get(cluster, 1, f'fnv1a/_doc/{key}')) == ['moved_keys']
