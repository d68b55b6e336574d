"""A deleted topic is gone for every client, and whole for every node: on one node and on three, with logins, and after a recovery."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import time
from collections.abc import Iterator
from typing import Any

from lib import Cluster, Daemon, raw, secured, security, setups, until, web
from lib.leaders import at_leader, create, read_all
from lib.members import KEY, http_port
from lib.messages import call
from lib.registry import Registry, body, record
from lib.tokens import configure
from lib.unpacked import unpack
from lib.waiting import check_code, check_status

ADMIN = {'X-API-Key': KEY[1]}
TOPIC, BROKER = 2, 4
UNKNOWN_TOPIC, UNKNOWN_TOPIC_ID = 3, 100
DAY_MS = 86400000
NO_AUTO = ['--auto-create-topics-enable=false', *KEY]


def ask(where: Any, request: str, body: Any = None, status: int = 200) -> Any:
    got, answer = web.ask(where, request, ADMIN, body)
    check_status(got, status, ((request, got, answer)))
    return answer


def restore(where: Any, topic: str = 't', status: int = 200, **body: Any) -> Any:
    return ask(where, f'POST /admin/deleted-topics/{topic}/restore', body, status)


def delete(c: raw.Connection, name: str | None = None, topic_id: bytes = bytes(16)) -> int:
    return call(c, 'DeleteTopics', 6, Topics=[{'Name': name, 'TopicId': topic_id}], TimeoutMs=30000)['Responses'][0][
        'ErrorCode'
    ]


def described(c: raw.Connection, name: str | None = 't', topic_id: bytes = bytes(16)) -> Any:
    return call(c, 'Metadata', 12, Topics=[{'Name': name, 'TopicId': topic_id}], AllowAutoTopicCreation=False)[
        'Topics'
    ][0]


def undo_ms(c: raw.Connection, kind: int, name: str) -> tuple[int, int]:
    """Returns the value and its source."""
    resource = {'ResourceType': kind, 'ResourceName': name, 'ConfigurationKeys': ['undo.ms']}
    (config,) = call(c, 'DescribeConfigs', 4, Resources=[resource])['Results'][0]['Configs']
    return int(config['Value']), config['ConfigSource']


def fill(c: raw.Connection, *values: bytes, configs: Any = ()) -> None:
    assert c.create_topic('t', 1, -1, configs) == 0 and c.produce('t', raw.batch(values)) == (0, 0)


def test_a_new_directory_keeps_deleted_topics_for_a_day(d: str) -> None:
    with Daemon(d, *NO_AUTO) as broker:
        c = raw.Connection(broker.kafka)
        fill(c, b'x')
        assert (
            undo_ms(c, TOPIC, 't') == undo_ms(c, BROKER, '1') == (DAY_MS, 5)
        )  # a default, which Kafka's tools do not list
        assert ask(broker, 'GET /admin/topics/t/deletion')['restorable_for_ms'] == DAY_MS
        broker.stop()
        broker.options += ('--undo-ms', '0')
        broker.start()
        assert 'undo.ms' in ask(broker, 'DELETE /admin/topics/t')['final']


def test_an_older_directory_needs_the_option(d: str) -> None:
    unpack('keys-27.txt', d)
    with Daemon(d, *NO_AUTO) as broker:
        c = raw.Connection(broker.kafka)
        assert undo_ms(c, TOPIC, 't') == (0, 5) and 'undo.ms' in ask(broker, 'GET /admin/topics/t/deletion')['final']
        before = c.read_all('t')
        assert configure(c, BROKER, '', undo_ms=DAY_MS) == 0 and delete(c, 't') == 0
        restore(broker)
        assert c.read_all('t') == before


def test_no_client_sees_a_deleted_topic(d: str) -> None:
    def seen() -> dict[str, Any]:
        configs = call(c, 'DescribeConfigs', 4, Resources=[{'ResourceType': TOPIC, 'ResourceName': 't'}])['Results'][0]
        dirs = call(c, 'DescribeLogDirs', 4, Topics=None)['Results'][0]['Topics']
        fetched = call(
            c, 'Fetch', 13, MaxBytes=1000, Topics=[{'TopicId': topic_id, 'Partitions': [{'PartitionMaxBytes': 1000}]}]
        )
        return {
            'all': 't' in c.metadata()[1],
            'name': described(c)['ErrorCode'],
            'id': described(c, None, topic_id)['ErrorCode'],
            'configs': configs['ErrorCode'],
            'dirs': b't' in [t['Name'] for t in dirs],
            'end': c.end_offset('t')[0],
            'fetch': fetched['Responses'][0]['Partitions'][0]['ErrorCode'],
            'http': web.ask(broker, 'GET /admin/topics/t', ADMIN)[0],
            'search': web.ask(broker, 'POST /t/_search', ADMIN, {})[0],
            'sql': web.ask(broker, 'POST /_sql', ADMIN, {'query': 'SELECT count(*) FROM t'})[0],
        }

    with Daemon(d, *NO_AUTO, '--shards', '2') as broker, concurrent.futures.ThreadPoolExecutor() as pool:
        c = raw.Connection(broker.kafka)
        fill(c, b'{"word": "one"}', configs=[('searchable', 'true')])
        topic_id = described(c)['TopicId']
        visible = seen()
        waiting = pool.submit(raw.Connection(broker.kafka).fetch, 't', 1, wait_ms=600000)
        assert delete(c, None, topic_id) == 0 and waiting.result()[0] == UNKNOWN_TOPIC
        hidden = seen()
        assert (
            c.produce('t', raw.batch([b'late']))[0] == delete(c, 't') == UNKNOWN_TOPIC
            and delete(c, None, topic_id) == UNKNOWN_TOPIC_ID
        )
        broker.kill()
        broker.start()
        c = raw.Connection(broker.kafka)
        assert seen() == hidden
        restore(broker)
        assert seen() == visible and described(c)['TopicId'] == topic_id
        until(
            lambda: len(ask(broker, 'POST /t/_search', {'query': {'match': {'word': 'one'}}})['hits']['hits']) == 1,
            'search misses the record',
        )
        assert 'final' in ask(broker, 'DELETE /admin/topics/t?purge=true')
        assert seen() == hidden and all(hidden[what] != visible[what] for what in visible), (hidden, visible)


def test_the_registry_follows_its_topic(d: str) -> None:
    with Daemon(d, *NO_AUTO) as broker:
        ask(broker, 'POST /registry/subjects/s/versions', {'schema': '"string"'})
        assert delete(raw.Connection(broker.kafka), '_schemas') == 0
        until(lambda: ask(broker, 'GET /registry/subjects') == [], 'the subject stays')
        if not setups.IS_CLUSTER:  # Only the controller logs it.
            assert (
                broker.says("restore _schemas' brings all schemas back")
                and 'all schemas are lost' not in broker.logged()
            ), broker.logged()
        restore(broker, '_schemas', replace=True)
        until(lambda: ask(broker, 'GET /registry/subjects') == ['s'], 'the subject does not come back')


@contextlib.contextmanager
def three(d: str, *options: str) -> Iterator[Cluster]:
    with contextlib.closing(
        Cluster(d, relayed=False, options=[*NO_AUTO, '--shards', '2', '--debug-lossy-disk', *options])
    ) as cluster:
        cluster.start_all()
        yield cluster


def http(cluster: Cluster, node: int) -> str:
    return f'127.0.0.1:{http_port(cluster, node)}'


def put(cluster: Cluster, value: bytes) -> None:
    def produce(c: raw.Connection) -> None:
        check_code(c.produce('t', raw.batch([value]))[0])

    at_leader(cluster, 't', 0, produce)


def values(cluster: Cluster) -> set[bytes]:
    """A produce that was repeated after a change of the leader may be there twice."""
    return set(at_leader(cluster, 't', 0, lambda c: read_all(c, 't', 0)))


def epoch(cluster: Cluster, node: int) -> int:
    with contextlib.closing(raw.Connection(cluster.address_of(node))) as c:
        return described(c)['Partitions'][0]['LeaderEpoch']


def test_schema_ids_wait_for_a_deleted_registry(d: str) -> None:
    old, new = record(('a', 'int')), record(('b', 'int'))

    def refuse_all() -> None:
        for r in registries:
            r.refuses(42205, 'POST /subjects/u-value/versions', body(new), 'topic restore _schemas')

    def hide() -> None:
        assert 'restorable_until_ms' in ask(nodes[0], 'DELETE /admin/topics/_schemas')
        for node in nodes:
            until(
                lambda node=node: ask(node, 'GET /admin/deleted-topics?partial=true')['topics'],
                'a node misses the deletion',
            )

    def decoded(node: str) -> Any:
        return web.ask(node, 'POST /_sql', ADMIN, {'query': 'SELECT DISTINCT a FROM t'})[1].get('rows')

    with three(d) as cluster:
        nodes = [http(cluster, n) for n in (1, 2, 3)]
        registries = [Registry(node, headers=ADMIN) for node in nodes]
        assert registries[0].add('t-value', old) == 1
        create(cluster, 't', 1, 3)
        put(cluster, b'\0\0\0\0\1\2')
        until(lambda: all(decoded(node) == [{'a': 1}] for node in nodes), 'the record is not decoded')
        hide()
        refuse_all()
        restore(nodes[1], '_schemas')  # its name is still free
        until(lambda: all(decoded(node) == [{'a': 1}] for node in nodes), 'a node lacks the restored schema')
        assert [r.schema(1) for r in registries] == [old] * 3 and registries[2].add('u-value', new) == 2
        hide()
        create(cluster, '_schemas', 1, 3, [('cleanup.policy', 'compact')])
        refuse_all()
        ask(nodes[0], 'DELETE /admin/deleted-topics/_schemas')
        assert (
            until(
                lambda: registries[0].send('POST /subjects/u-value/versions', body(new))[1].get('id'),
                'the purge changes nothing',
            )
            == 1
        )


def test_any_node_deletes_and_restores(d: str) -> None:
    with three(d) as cluster:
        create(cluster, 't', 1, 3)
        for node in 1, 2, 3:
            put(cluster, b'%d' % node)
            answer = ask(http(cluster, node), 'DELETE /admin/topics/t')
            (listed,) = until(
                lambda node=node: ask(http(cluster, node % 3 + 1), 'GET /admin/deleted-topics')['topics'],
                'another node lists nothing',
            )
            assert answer['restorable_until_ms'] == listed['until_ms'] == listed['deleted_ms'] + DAY_MS
            assert restore(http(cluster, node))['id'] == answer['id']
        assert values(cluster) == {b'1', b'2', b'3'}
        for node in 1, 2, 3:
            create(cluster, 'u', 1, 3)
            assert 'purge' in ask(http(cluster, node), 'DELETE /admin/topics/u?purge=true')['final']
            create(cluster, 'u', 1, 3)
            deleted = ask(http(cluster, node), 'DELETE /admin/topics/u')['id']
            assert ask(http(cluster, node), 'DELETE /admin/deleted-topics/u') == {'purged': [deleted]}


def test_epochs_only_rise_under_a_name(d: str) -> None:
    """Node 3 misses the founding of both topics, and later has to make the majority."""
    with three(d) as cluster:
        cluster.kill(3)
        for value in b'old', b'new':
            create(cluster, 't', 1, 3)
            put(cluster, value)
            seen = epoch(cluster, 1)
            if value == b'old':
                ask(http(cluster, 1), 'DELETE /admin/topics/t')
        restore(http(cluster, 2), status=409)
        restore(http(cluster, 2), replace=True)
        until(lambda: min(epoch(cluster, 1), epoch(cluster, 2)) > seen, 'the restored topic keeps its old epoch')
        cluster.start(3)
        until(lambda: cluster.ready(3), 'node 3 does not get ready')
        cluster.kill(1)
        put(cluster, b'more')
        assert values(cluster) == {b'old', b'more'}
        restore(http(cluster, 3), replace=True)
        assert values(cluster) == {b'new'}


def test_a_rebuilt_cluster_keeps_the_deletion(d: str) -> None:
    os.mkdir(f'{d}/store')
    with three(d, '--object-store-url', f'file://{d}/store', '--object-store-backup-ms', '500') as cluster:
        create(cluster, 't', 1, 3)
        put(cluster, b'kept')
        until_ms, now = ask(http(cluster, 1), 'DELETE /admin/topics/t')['restorable_until_ms'], time.time()
        until(
            lambda: all(web.metric(http(cluster, n), 'chronik_backup_timestamp_seconds') > now for n in (1, 2, 3)),
            'no backup is made',
        )
    with Daemon(f'{d}/new', *NO_AUTO, '--recover-from', f'file://{d}/store') as broker:
        c = raw.Connection(broker.kafka)
        assert 't' not in c.metadata()[1]
        assert [t['until_ms'] for t in ask(broker, 'GET /admin/deleted-topics')['topics']] == [until_ms]
        restore(broker)
        assert set(c.read_all('t')) == {b'kept'}


def test_only_the_deleter_or_an_administrator_restores(d: str) -> None:
    """On each node of three, so that two of them forward."""
    users = [
        '--sasl-users',
        'admin:secret,alice:secret,bob:secret',
        '--super-users',
        'User:admin',
        '--authorizer-class-name',
        security.AUTHORIZER,
    ]
    with contextlib.closing(Cluster(d, relayed=False)) as cluster:
        for node in 1, 2, 3:
            cluster.options = [*NO_AUTO, *users, '--audit-log', cluster.path(node, 'audit')]
            cluster.start(node)
        until(lambda: all(map(cluster.ready, (1, 2, 3))), 'the nodes do not get ready')

        def status(user: str, request: str, body: Any = None) -> int:
            return web.ask(http(cluster, node), request, secured.basic(user), body)[0]

        admin = security.connect(cluster.address_of(1), 'admin')
        for user, right in ('alice', 'CREATE'), ('alice', 'DELETE'), ('bob', 'CREATE'):
            security.allow(admin, user, right, 'topic', 't')
        assert admin.create_topic('t', 1, 3) == 0
        again = 'POST /admin/deleted-topics/t/restore'
        for node in 1, 2, 3:
            assert delete(security.connect(cluster.address_of(node), 'alice'), 't') == 0
            assert status('bob', again, {}) == status('bob', 'DELETE /admin/deleted-topics/t') == 403
            assert status('alice', again, {'config': {'retention.ms': '1'}}) == 403
            assert status('alice', again, {}) == 200
        assert delete(admin, 't') == 0 and status('alice', again, {}) == 403
        security.allow(admin, 'bob', 'ALTER', 'cluster')
        assert status('bob', again, {'replace': True}) == 403 and status('bob', again, {}) == 200
        assert delete(admin, 't') == 0 and status('alice', 'DELETE /admin/deleted-topics/t') == 200

        def changes() -> set[tuple[str, str]]:
            lines = [
                line for n in (1, 2, 3) for line in pathlib.Path(cluster.path(n, 'audit')).read_text().splitlines()
            ]
            return {(e['principal'], e['action']) for e in map(json.loads, lines) if e['event'] == 'changed'}

        wanted = {
            ('User:alice', 'DeleteTopics'),
            ('User:alice', 'RestoreTopic'),
            ('User:bob', 'RestoreTopic'),
            ('User:alice', 'PurgeTopic'),
        }
        until(lambda: wanted <= changes(), lambda: f'the audit log has only {changes()}')


def test_undo_works_in_a_stored_cluster_of_a_low_level(d: str) -> None:
    unpack('directory-15.txt', d)
    with contextlib.closing(Cluster(d, False, [*KEY, '--undo-ms', '1d'])) as cluster:
        cluster.start_all()
        node = f'127.0.0.1:{http_port(cluster, 1)}'
        assert until(lambda: ask(node, 'DELETE /admin/topics/kept'))['restorable_until_ms'] > 0
