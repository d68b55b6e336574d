"""A yes/no parameter starts a change only if it clearly says yes."""

import contextlib

from lib import Cluster, Daemon, leaders, links, raw, until, web
from lib.deleted import KEY, UNDO, answer, deleted
from lib.members import http_port


def unclear(name):
    return [
        f'{name}=false&{name}=true',
        f'{name}=true&{name}=false',
        f'{name}=0&{name}',
        f'{name}=no',
        f'{name}=true%00',
    ]


def refuses(where, start, queries):
    for query in queries:
        status, said = web.ask(where, start + query, KEY)
        assert status == 400, (start + query, status, said)


def test_changes_of_nodes(d):
    with contextlib.closing(Cluster(d, False, UNDO)) as cluster:
        cluster.start_all()
        node = f'127.0.0.1:{http_port(cluster, 1)}'
        topics = [f't{i}' for i in range(6)]

        def replicas():
            return [list(leaders.partitions(cluster, 1, topic)[0][1]) for topic in topics]

        def starts(query):
            status, said = web.ask(node, f'POST /admin/nodes?{query}', KEY)
            assert status != 400, (query, said)
            return status == 202

        for topic in topics:
            until(
                lambda topic=topic: leaders.create_on(cluster, topic, [1], 30000) in (0, leaders.TOPIC_EXISTS),
                f'{topic} is not created',
            )

        for name in 'rebalance', 'upgrade':
            refuses(
                node, 'POST /admin/nodes?', [f'{name}=false', f'{name}=0', f'{name}X', f'{name}X=true', *unclear(name)]
            )
        for name in 'force', 'accept-loss':
            refuses(node, 'POST /admin/nodes?remove=3&', [f'{name}X', *unclear(name)])
        for name in 'yes', 'empty':
            refuses(node, 'POST /admin/recover?lost=2,3&', [f'{name}X', *unclear(name)])
        refuses(node, 'POST /admin/recover?', ['accept-loss&yes=false', 'accept-loss&yes=', *unclear('accept-loss')])

        assert [n.get('removal') for n in answer(node, 'GET /admin/status?partial=true')['nodes']] == [None] * 3
        assert replicas() == [[1]] * 6

        for query in (
            'upgrade',
            'upgrade=true',
            'upgrade=1',
            'upgrade=',
            'upgrade=yes',
            'rebalance',
            'rebalance=true',
            'rebalance=1',
        ):
            until(lambda query=query: starts(query), f'{query} is refused')
        until(lambda: replicas() != [[1]] * 6, 'no partition moves')


def test_the_purge_of_a_topic(d):
    with Daemon(d, *UNDO) as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic('t', replication=-1) == 0 and c.produce('t', raw.batch([b'x'])) == (0, 0)

        refuses(broker, 'DELETE /admin/topics/t?', ['purgeX', *unclear('purge')])
        assert c.read_all('t') == [b'x'] and deleted(broker) == []

        for i, (value, is_final) in enumerate(
            [('', True), ('=true', True), ('=1', True), ('=false', False), ('=0', False), ('=', False)]
        ):
            assert c.create_topic(f't{i}', replication=-1) == 0
            assert ('final' in answer(broker, f'DELETE /admin/topics/t{i}?purge{value}')) == is_final, value


def test_the_registry(d):
    with Daemon(d, *UNDO) as broker:
        headers = {**KEY, 'Content-Type': 'application/json'}
        assert web.ask(broker, 'POST /registry/subjects/s/versions', headers, {'schema': '"int"'})[0] == 200
        for query in unclear('force'):
            assert web.ask(broker, f'PUT /registry/mode?{query}', headers, {'mode': 'IMPORT'})[0] == 400, query
        assert answer(broker, 'GET /registry/mode') == {'mode': 'READWRITE'}

        assert answer(broker, 'DELETE /registry/subjects/s?permanent=false') == [1]
        refuses(broker, 'DELETE /registry/subjects/s?', unclear('permanent'))
        assert answer(broker, 'GET /registry/subjects?deleted=true') == ['s']

        assert answer(broker, 'DELETE /registry/subjects/s?permanent=True') == [1]
        assert answer(broker, 'GET /registry/subjects?deleted=true') == []


def test_the_removal_of_a_link(d):
    with links.other_side(f'{d}/source') as source, Daemon(f'{d}/copy', *links.flags('old', source.kafka)) as broker:
        link = links.Link(broker, 'old')
        links.fill(source, 't', 1)
        link.set(follow='t')
        link.reaches('following', 't')

        for query in 'forceX=true', *unclear('force'):
            link.remove(f'?{query}', 400)
        link.reaches('following', 't')

        link.remove('?force=true')
