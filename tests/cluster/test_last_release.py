"""A cluster of the last release is upgraded node by node. While the releases are mixed, every node serves every feature."""

import contextlib
import glob
import os
import shutil

import pytest
from spread import restart

from lib import NODES, kept, raw, until, web
from lib.leaders import TOPIC_EXISTS, at_leader, create, create_on, read_all
from lib.members import KEY, change, http_port, status, whole
from lib.mixed import Mixed
from lib.options import TOPIC, alter
from lib.routing import Routed
from lib.waiting import accepted

GROUPS = ['a', 'b', 'c']  # one in each partition of __consumer_offsets


def ask(cluster, node, request, body=None):
    return web.ask(
        f'127.0.0.1:{http_port(cluster, node)}',
        request,
        {'X-API-Key': KEY[1], 'Content-Type': 'application/json'},
        body,
        60,
    )


def holds(check, *args):
    """Leaders move for a while after a restart."""
    until(lambda: check(*args) is None, check.__name__)


def serves_clients(cluster, number):
    """Each partition gets the record of this number, and has all earlier ones. The groups commit it."""
    values = [b'%d' % n for n in range(number + 1)]

    def append(c, topic, partition):
        assert accepted(c.produce(topic, raw.batch(values[-1:], producer=(7, 0, number)), partition)) == number
        assert c.read_all(topic, partition) == values

    def commit(group):
        with contextlib.closing(raw.Connection(Routed(cluster.address_of(1)))) as c:
            c.commit(group, 'on1', number)
            assert c.committed(group, 'on1') == number

    for place in [*(('shared', p) for p in range(3)), *((f'on{n}', 0) for n in NODES)]:
        at_leader(cluster, *place, lambda c, place=place: append(c, *place))
    for group in GROUPS:
        holds(commit, group)


def test_a_rolling_upgrade(d):
    """Records, offsets, an idempotency key and a deleted topic outlast each step, and a step back."""

    def post_once(node):
        headers = {'X-API-Key': KEY[1], 'Idempotency-Key': 'k'}
        until(
            lambda: web.ask(f'127.0.0.1:{http_port(c, node)}', 'POST /_topics/keyed/records', headers, b'x')[0] == 200
        )
        assert at_leader(c, 'keyed', 0, lambda k: read_all(k, 'keyed', 0)) == [b'x']

    os.makedirs(f'{d}/store')
    store = '--object-store-url', f'file://{d}/store', '--object-store-local-bytes', '1', '--wal-rotation-ms', '1000'
    with contextlib.closing(Mixed(d, *store)) as c:
        c.shards = [1, 2, 3]
        c.start_all()
        for topic in 'shared', 'on1', 'on2', 'on3', 'keyed', 'kept':
            create(c, topic, 1 if topic == 'keyed' else 3, 3)
        kept.append(c, 0, 5)
        serves_clients(c, 0)
        post_once(1)
        until(lambda: glob.glob(f'{d}/store/segments/**/*.segment', recursive=True), 'nothing is uploaded')
        assert ask(c, 1, 'DELETE /admin/topics/kept')[0] == 200

        for n in NODES:
            c.upgrade(n)
            serves_clients(c, n)
            post_once(n)

        c.earlier.add(2)
        restart(c, 2)
        serves_clients(c, 4)
        c.upgrade(2)

        change(c, 1, 'upgrade')
        assert ask(c, 1, 'POST /admin/deleted-topics/kept/restore', {})[0] == 200
        kept.check(c, 5)
        serves_clients(c, 5)


@pytest.mark.parametrize('earlier', [{1}, {1, 2}])
def test_a_cluster_from_both_releases_has_all_features(d, earlier):
    """Each node asks for something that another node carries out."""

    def take(node, group, topic, query=''):
        (job,) = until(lambda: ask(c, node, f'POST /_queues/{group}/take?topic={topic}&wait=1s{query}')[1].get('jobs'))
        return job

    with contextlib.closing(Mixed(d, '--default-searchable', 'true')) as c:
        c.earlier, c.shards = earlier, [2, 1, 3]
        c.start_all()

        until(lambda: all(other['up'] for n in NODES for other in status(c, n)['nodes']))
        for node in NODES:
            until(lambda: ask(c, node, 'POST /admin/erase')[0] < 300)
            report = until(lambda: (report := ask(c, node, 'GET /admin/erase')[1])['state'] == 'done' and report)
            assert report['complete'] and len(report['nodes']) == 3, report

        for node, leader in zip(NODES, (2, 3, 1)):
            topic = f'on{leader}'
            until(lambda: create_on(c, topic, [leader], 10000) in (0, TOPIC_EXISTS))
            until(lambda: alter(raw.Connection(c.address_of(node)), TOPIC, topic, {'retention.group': topic})[0] == 0)
            until(lambda: ask(c, node, f'POST /_topics/{topic}/records?in=1s', 'to mail.example.com')[0] == 200)
            until(lambda: ask(c, node, f'GET /{topic}/_count?q=*.com')[1].get('count') == 1)

            job = take(node, topic, topic, f'&dead.letters=dlq.{topic}')
            assert ask(c, node, f'POST /_queues/{topic}/ack?outcome=reject&reason=why', [job['receipt']])[0] == 200
            letter = take(node, 'readers', f'dlq.{topic}')
            assert letter['value'] == job['value'] and dict(letter['headers'])['__dlq.errors.reason'] == 'why'

        for node in NODES:
            until(lambda: {'on1', 'on2', 'on3'} <= {g['group'] for g in ask(c, node, 'GET /admin/groups')[1]['groups']})
            assert not [p for p in ask(c, node, 'GET /admin/check')[1]['problems'] if p['code'] == 'node-unchecked']
            assert status(c, node)['upgrade_due'] == (node not in earlier)


@pytest.mark.parametrize('earlier', [{1, 2}, {3}])
def test_a_node_is_replaced_by_one_of_the_other_release(d, earlier):
    with contextlib.closing(Mixed(d)) as c:
        c.start_all()
        for node in () if 1 in earlier else NODES:
            c.upgrade(node)
        create(c, 'kept', kept.PARTITIONS, 3)
        kept.append(c, 0, 5)

        c.kill(3)
        shutil.rmtree(c.path(3, 'data'))
        c.earlier, c.shards = earlier, [2]
        c.start(3)
        change(c, 1, 'replace-node', '3')
        until(lambda: c.ready(3) and whole(c, 3, list(NODES)))
        assert c.loops(3) > 1

        c.kill(2)
        kept.append(c, 5, 5)
        kept.check(c, 10)
