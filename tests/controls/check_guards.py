"""A broker with real data cannot get the controls. check_guards_network.py has the guards on addresses."""

import contextlib
import os
import pathlib
import shutil

import pytest

from lib import Daemon, clean_env, raw, secured, until, web
from lib.cluster import Cluster
from lib.faults import KEY, OPTIONS, Controlled, controlled
from lib.members import http_port
from lib.options import BROKER, alter, values
from lib.programs import CHRONIKD

ON, AUTO, WITH_KEY = '--test-controls=true', '--test-controls=auto', f'--admin-api-key={KEY}'


def reset(broker, headers=None):
    return web.ask(broker, 'POST /_test/reset', {'X-API-Key': KEY} if headers is None else headers, {})


def options_of(broker):
    with contextlib.closing(raw.Connection(broker.kafka)) as c:
        return values(c, BROKER, '1')


def check_excluded(d, word, *options):
    """true fails the start, and auto only turns the controls off. Both name the cause."""
    with pytest.raises(RuntimeError, match=f'controls for tests .*{word}'):
        Daemon(d, ON, WITH_KEY, *options)

    with Daemon(d, AUTO, WITH_KEY, *options) as broker:
        status, response = reset(broker)
        assert status == 409 and word in response['error'], response


def test_without_the_option_there_are_no_routes(d):
    with Daemon(d, WITH_KEY, env=clean_env(CHRONIK_TEST_CONTROLS='true')) as broker:
        for headers in {}, {'X-API-Key': KEY}:
            status, response = reset(broker, headers)
            assert status == 404 and 'test.controls' in response['error']

        c = raw.Connection(broker.kafka)
        assert alter(c, BROKER, '1', {'test.controls': 'true'})[0] != 0
        assert reset(broker)[0] == 404 and options_of(broker)['offsets.topic.num.partitions'] == '50'

        assert c.create_topic('_test') == 0
        assert web.ask(broker, 'POST /_test/_search', {'X-API-Key': KEY}, {})[0] == 200


@pytest.mark.parametrize('name', ['chronik.toml', 'server.properties'])
def test_a_file_cannot_turn_them_on(d, name):
    file = pathlib.Path(d, name)
    file.write_text('"test.controls" = "auto"\n' if name.endswith('toml') else 'test.controls=auto\n')

    with Daemon(f'{d}/data', WITH_KEY, f'--config={file}') as broker:
        status, response = reset(broker)
        assert status == 409 and name in response['error'], response
        assert options_of(broker)['offsets.topic.num.partitions'] == '50'


def test_the_variables_of_kafkas_image_cannot(d):
    with pytest.raises(RuntimeError, match='KAFKA_TEST_CONTROLS'):
        Daemon(d, '--kafka-environment', env=clean_env(KAFKA_TEST_CONTROLS='true'))


def test_shards(d):
    check_excluded(d, 'shards', '--shards=2')


def test_an_object_store(d):
    os.mkdir(f'{d}/store')
    check_excluded(f'{d}/data', 'object.store.url', f'--object-store-url=file://{d}/store')


def test_a_shared_directory(d):
    check_excluded(d, 'shared', '--shared=serve')


def test_a_directory_with_data(d):
    with Daemon(f'{d}/real') as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic('t') == 0 and c.produce('t', raw.batch([b'x'])) == (0, 0)
    check_excluded(f'{d}/real', 'data.dir')

    with Daemon(f'{d}/test', ON, WITH_KEY) as broker:
        broker.kill()
        broker.start()
        assert reset(broker)[0] == 200

    shutil.copy(f'{d}/test/test-controls', f'{d}/real')  # as after a restore into a test's directory
    check_excluded(f'{d}/real', 'data.dir')
    with Daemon(f'{d}/real') as broker:
        assert raw.Connection(broker.kafka).read_all('t') == [b'x']

    with Daemon(f'{d}/test'):
        pass  # real data may have come
    check_excluded(f'{d}/test', 'data.dir')


def test_the_key_and_the_origin(d):
    with Daemon(d, ON, WITH_KEY, *secured.USERS) as broker:
        key = {'X-API-Key': KEY}
        assert reset(broker, {})[0] == reset(broker, {'X-API-Key': 'another'})[0] == 401

        status, response = reset(broker, secured.basic('alice'))
        assert status == 403 and 'a login may not' in response['error']

        for foreign in {'X-Forwarded-For': '192.0.2.1'}, {'Host': 'example.org'}, {'Origin': 'http://example.org'}:
            assert reset(broker, key | foreign)[0] == 403, foreign
        assert reset(broker) == (200, {'lagging': []})


def test_a_node_that_joins_a_real_cluster(d):
    with contextlib.closing(Cluster(d, False, [WITH_KEY, '--shards=1'])) as cluster:
        cluster.start(2)
        cluster.start(3)
        cluster.options = OPTIONS
        cluster.start_all()
        kit = Controlled({1: cluster.address_of(1)}, {1: f'127.0.0.1:{http_port(cluster, 1)}'})

        for verb, body in ('reset', {}), ('evict', {'group': 'g'}):
            status, response = kit.ask(verb, **body)
            assert status == 409 and 'without test.controls' in response['error'], response

        cluster.kill(2, 3)
        until(lambda: 'majority' in kit.ask('reset')[1]['error'], transient=())


def test_the_defaults_yield_to_options(d):
    command = [CHRONIKD, '--data-dir', d, '--http-port=0']
    given = '--transaction-state-log-num-partitions=7', '--group-share-min-heartbeat-interval-ms=500'
    with Daemon(d, ON, *given, command=command) as broker:
        found = options_of(broker)

    assert found['offsets.topic.num.partitions'] == '3' and found['transaction.state.log.num.partitions'] == '7'
    assert found['group.initial.rebalance.delay.ms'] == '0' and found['group.consumer.heartbeat.interval.ms'] == '100'
    assert found['group.share.heartbeat.interval.ms'] == '1000'


def test_bad_requests(d):
    with controlled(d) as kit:
        for verb, body, status, word in (
            ('reset', {'topic': 't'}, 400, 'topic'),
            ('reset?topic=t', {}, 400, 'topic'),
            ('rest', {}, 404, 'no such control'),
            ('wait', b'', 400, 'group'),
            ('wait', {'group': 'g', 'until': 'done'}, 400, 'drained'),
            ('wait', {'group': 'g', 'until': 'stable', 'timeout_ms': 2**31 - 1}, 400, 'timeout_ms'),
            ('wait', {'group': '', 'until': 'drained', 'timeout_ms': 0}, 408, 'no such group'),
            ('move', b'', 400, 'either'),
            ('move', {'topic': 't'}, 400, 'either'),
            ('move', {'topic': 't', 'partition': 0}, 404, 'no such topic'),
            ('move', {'group': 'g'}, 404, 'no coordinators'),
            ('evict', b'', 400, 'group'),
            ('rebalance', {'group': 'g'}, 404, 'no members'),
        ):
            found = web.ask(kit.http[1], f'POST /_test/{verb}', {'X-API-Key': KEY}, body)
            assert found[0] == status and word in found[1]['error'], (verb, body, found)
