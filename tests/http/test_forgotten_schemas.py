"""Retries with an Idempotency-Key, where the registry keeps no trace of a deleted key schema."""

import contextlib
import types

from lib import Cluster, Daemon, run, until
from lib.leaders import create, partitions
from lib.members import http_port
from lib.registry import KEY, WITH_KEY, Registry
from lib.secured import ask

FORGETS = *WITH_KEY, '--log-cleaner-delete-retention-ms=0'


def post(node, key='once'):
    return ask(node, 'POST /_topics/t/records?key=7', {**KEY, 'Idempotency-Key': key}, 'x')


def check_retry(b, home):
    """`home` has the registry. The restart makes `b` forget the schema."""
    registry = Registry(home.addresses['http'])
    assert ask(b, 'POST /admin/topics', KEY, {'topic': 't', 'partitions': 8}).status == 201
    registry.add('t-key', '"int"')
    assert post(b).status == 200

    registry('DELETE /subjects/t-key')
    registry('DELETE /subjects/t-key?permanent=true')
    for _ in range(2):
        run('compact', 'now', *WITH_KEY, '--http-port', home.addresses['http'].split(':')[1]).check_returncode()
    assert b.stop() == 0
    b.start()

    assert post(b).status == 200
    assert sum(p['end'] for p in ask(b, 'GET /admin/topics/t', KEY).body['partitions']) == 1


def test_a_retry_outlasts_the_tombstone_of_its_key_schema(d):
    with Daemon(d, *FORGETS) as b:
        check_retry(b, b)


def test_a_retry_outlasts_its_key_schema_in_an_external_registry(d):
    with Daemon(f'{d}/home', *WITH_KEY) as home:
        url = f'http://user:{KEY["X-API-Key"]}@{home.addresses["http"]}/registry'
        with Daemon(f'{d}/data', *WITH_KEY, '--schema-registry-url', url) as b:
            check_retry(b, home)


def test_another_partition_without_a_leader_holds_a_write_back(d):
    with contextlib.closing(Cluster(d, False, list(FORGETS))) as cluster:
        cluster.start_all()
        create(cluster, 't', 6, 1)
        nodes = {n: types.SimpleNamespace(addresses={'http': f'127.0.0.1:{http_port(cluster, n)}'}) for n in (1, 2, 3)}
        until(lambda: Registry(nodes[1].addresses['http']).add('other', '"int"'))
        until(lambda: post(nodes[1]).status == 200)

        ends = [p['end'] for p in ask(nodes[1], 'GET /admin/topics/t', KEY).body['partitions']]
        leader = partitions(cluster, 1, 't')[ends.index(1)][0]
        cluster.kill(leader % 3 + 1)
        assert post(nodes[leader], 'new').status == 503

        cluster.start(leader % 3 + 1)
        response = until(lambda: (r := post(nodes[leader])).status == 200 and r)
        assert response.body['partitions'][0]['duplicate']
