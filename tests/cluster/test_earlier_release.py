"""A cluster of the last release without forwarding is upgraded node by node. While node 3 still runs that release, clients are served, the other
two forward to each other, and each answer that needs node 3 names it and the remedy (E4). The search index is made again, and
replaces the objects of that release only after `cluster upgrade`.

Further tests begin with d4f61e93, 6cf6dbc2, b3a3dea3 and 19a98ec1."""

import contextlib
import glob
import os
import shutil
import signal
import subprocess
import types

import pytest
from mixed import EARLIER, RELEASED, SAME_LEVEL, Mixed
from spread import Spread, restart

from lib import NODES, Daemon, kept, links, messages, raw, releases, secured, until, web
from lib.consumer_groups import Member
from lib.ctl import ctl
from lib.leaders import TOPIC_EXISTS, at_leader, create, create_on, partitions, read_all
from lib.members import KEY, change, command, http_port, metric, status, voters, whole
from lib.options import INVALID_CONFIG, TOPIC, alter
from lib.routing import Routed
from lib.waiting import accepted, check_settled, check_status

GROUPS = ['a', 'b', 'c']  # one in each partition of __consumer_offsets
UNSUPPORTED_VERSION = 35
DOCUMENTS = range(12)  # some in each partition of the index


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


def names_the_upgrade(text):
    return 'node 3' in text and 'earlier release' in text and 'Upgrade it' in text


def lacks_only_node_3(cluster, node):
    assert [ask(cluster, node, f'GET /admin/topics/on{n}')[1]['partitions'][0]['end'] for n in (1, 2)] == [3, 3]
    code, body = ask(cluster, node, 'GET /admin/topics/on3')
    assert code == 503 and names_the_upgrade(body['error']), body
    code, body = ask(cluster, node, 'GET /admin/topics?partial=true')
    check_status(code, 200, body)
    assert {m['node'] for m in body['missing']} == {3}, body


def searches_by_its_own_rules(cluster, node):
    """Node 3 would take -1 for "without 1", and count two records."""
    body = ask(cluster, node, 'POST /on3/_count', {'query': {'plain': '-1'}})[1]
    assert body['count'] == 0 and body['_shards']['failed'] == 1, body
    assert ask(cluster, node, 'GET /on3/_count')[1]['count'] == 3


def knows_all_groups(cluster, node):
    check_settled(3 in [leader for leader, _, _ in partitions(cluster, node, '__consumer_offsets').values()])
    code, body = ask(cluster, node, 'GET /admin/groups')
    check_status(code, 200, body)
    assert sorted(g['group'] for g in body['groups']) == GROUPS, body


def refused_documents(cluster):
    answers = [ask(cluster, 1, f'PUT /books/_doc/{n}', {'number': n}) for n in DOCUMENTS]
    return [body['error']['reason'] for code, body in answers if code != 201]


def lacks_nothing(cluster, node):
    code, body = ask(cluster, node, 'GET /admin/topics')
    check_status(code, 200, body)
    assert [t['messages'] for t in body['topics'] if t['topic'] != 'books'] == [4, 4, 4, 12], body


def split_versions(pattern):
    versions = set()
    for path in glob.glob(pattern, recursive=True):
        with contextlib.suppress(FileNotFoundError), open(path, 'rb') as f:
            versions.update(f.read()[-24:-23])
    return versions


def append_batch(c, values, number):
    first = number * len(values)
    assert accepted(c.produce('logs', raw.batch(values, producer=(7, 0, first)))) == first


def counts_by_the_new_meaning(cluster, node, records):
    """Splits of version 3 have the word 5 for each record, and lack "warning"."""
    assert [ask(cluster, node, f'GET /logs/_count{q}')[1]['count'] for q in ('', '?q=warning', '?q=n:5')] == [
        records,
        records,
        0,
    ]


def test_observers_and_roles_wait_for_the_upgrade(d):
    seven = list(range(1, 8))
    with contextlib.closing(Mixed(d, founders=seven, more=(8,))) as c:
        c.start_all()
        create(c, 'kept', 7, 3)
        c.kill(*seven)
        c.earlier.clear()
        for n in *seven[:6], 8:  # they have not heard which release node 7 runs
            c.start(n)
        until(
            lambda: (
                c.ready(1) and 'node 7 is down, or runs an earlier release' in command(c, 1, 'add-node', '8').stderr
            ),
            'an eighth node is not refused',
        )
        c.options.append('--node-role=controller')
        c.start(7)
        c.said(7, "the role controller has no effect until 'chronikd cluster upgrade'")
        assert voters(c, 1) == seven and {n['role'] for n in status(c, 1)['nodes']} == {'all'}
        change(c, 1, 'upgrade')
        until(
            lambda: (
                len(voters(c, 1)) == 5
                and 7 in voters(c, 1)
                and 'Role controller: 7\n' in command(c, 1, 'status').stdout
            ),
            'the upgrade has no effect',
        )


def test_splits_of_version_3_are_replaced(folder):
    batch = ['{"n":5.5,"m":"⚠️Warning"}'.encode() + b' ' * 9000] * 100
    batches = 100  # only large splits are uploaded
    files, objects = f'{folder}/**/index/*.split', f'{folder}/store/segments/logs/0/index/*.index'
    os.makedirs(f'{folder}/store')
    with contextlib.closing(
        Mixed(
            folder,
            '--object-store-url',
            f'file://{folder}/store',
            '--default-searchable',
            'true',
            '--wal-rotation-ms',
            '1000',
        )
    ) as cluster:
        cluster.start_all()
        until(lambda: create_on(cluster, 'logs', [1], 30000) in (0, TOPIC_EXISTS), 'the topic is not made')
        for n in range(batches):
            at_leader(cluster, 'logs', 0, lambda c, n=n: append_batch(c, batch, n))
        until(lambda: split_versions(objects) == {3}, 'the earlier release uploads no split', 300)
        for n in NODES:
            cluster.upgrade(n)
            holds(counts_by_the_new_meaning, cluster, 1, batches * len(batch))
        until(
            lambda: split_versions(files) == {4} and metric(cluster, 1, 'chronik_search_index_merges_total') > 0,
            'files of version 3 stay',
            300,
        )
        holds(counts_by_the_new_meaning, cluster, 2, batches * len(batch))
        assert split_versions(objects) == {3}, 'a node may still go back to the earlier release'
        change(cluster, 1, 'upgrade')
        until(lambda: split_versions(objects) == {4}, 'objects of version 3 stay', 300)
        holds(counts_by_the_new_meaning, cluster, 3, batches * len(batch))


def has_offsets(cluster):
    with contextlib.closing(raw.Connection(Routed(cluster.address_of(1)))) as c:
        assert [c.committed(group, 't') for group in GROUPS] == [7] * len(GROUPS)


def test_offsets_outlive_the_consumer_protocol(folder):
    """The earlier release would drop them with the classic group's tombstone."""
    with contextlib.closing(Mixed(folder)) as cluster:
        cluster.start_all()
        create(cluster, 't', 2, 3)
        for group in GROUPS:
            holds(lambda g: raw.Connection(Routed(cluster.address_of(1))).commit(g, 't', 7), group)
        for n in NODES:
            cluster.upgrade(n)
            refusal = messages.call(
                raw.Connection(cluster.address_of(n)), 'ConsumerGroupHeartbeat', 1, **Member('', 'a', 'm', 't').fields
            )
            assert (
                refusal['ErrorCode'] == UNSUPPORTED_VERSION and b'chronikd cluster upgrade' in refusal['ErrorMessage']
            ), refusal
            holds(has_offsets, cluster)
        change(cluster, 1, 'upgrade')
        for group in GROUPS:
            assert until(Member(cluster.address_of(1), group, 'm', 't').partitions) == [0, 1]
        cluster.kill(*NODES)
        cluster.start_all()
        holds(has_offsets, cluster)


def test_a_single_node_keeps_its_offsets(folder):
    earlier = [
        releases.built(EARLIER),
        'start',
        '--data-dir',
        f'{folder}/data',
        '--bind',
        '127.0.0.1',
        '--http-port',
        '0',
    ]
    with Daemon(f'{folder}/data', command=earlier) as broker:
        assert raw.Connection(broker.kafka).create_topic('t') == 0
        holds(raw.Connection(broker.kafka).commit, 'g', 't', 7)
    with Daemon(f'{folder}/data') as broker:
        assert Member(broker.kafka, 'g', 'm', 't').partitions() == [0]
        broker.kill()
        refusal = subprocess.run(
            [*earlier, '--kafka-port', '0'], capture_output=True, text=True, timeout=60, check=False
        )
        assert refusal.returncode and 'consumer-groups' in refusal.stderr, refusal
        broker.start()
        assert until(lambda: raw.Connection(broker.kafka).committed('g', 't')) == 7


def test_a_rolling_upgrade(folder):
    with contextlib.closing(Mixed(folder)) as cluster:
        cluster.start_all()
        until(lambda: all(other['up'] for n in NODES for other in status(cluster, n)['nodes']), 'the nodes do not meet')
        create(cluster, 'shared', 3, 3)
        for n in NODES:
            until(lambda n=n: create_on(cluster, f'on{n}', [n], 30000) in (0, TOPIC_EXISTS), f'topic on{n} is not made')
        serves_clients(cluster, 0)
        for n in 1, 2:
            cluster.upgrade(n)
            serves_clients(cluster, n)

        for n in 1, 2:
            holds(lacks_only_node_3, cluster, n)
            holds(knows_all_groups, cluster, n)
            holds(searches_by_its_own_rules, cluster, n)
        assert ask(cluster, 1, 'PUT /books', {'settings': {'number_of_shards': 3, 'number_of_replicas': 0}})[0] == 200
        refused = refused_documents(cluster)
        assert 0 < len(refused) < len(DOCUMENTS) and all(map(names_the_upgrade, refused)), refused
        assert metric(cluster, 1, 'chronik_cluster_upgrade_due') == 1
        early = command(cluster, 1, 'upgrade')
        assert early.returncode and 'node 3' in early.stderr, early

        cluster.upgrade(3)  # forwarding does not wait for `cluster upgrade`
        serves_clients(cluster, 3)
        for n in NODES:
            holds(lacks_nothing, cluster, n)
        assert refused_documents(cluster) == []
        until(
            lambda: 'chronikd cluster upgrade' in command(cluster, 1, 'status').stdout,
            'the status does not name the command',
        )
        change(cluster, 1, 'upgrade')
        until(lambda: not any(status(cluster, n)['upgrade_due'] for n in NODES), 'the upgrade stays due')
        serves_clients(cluster, 4)


def test_shards_wait_for_the_upgrade(folder):
    with contextlib.closing(Mixed(folder)) as cluster:
        cluster.shards = [1, 1, 1]
        cluster.start_all()
        topic = Spread(cluster)
        for n in NODES:
            cluster.shards[n - 1] = 4
            cluster.upgrade(n)
            assert cluster.loops(n) == 1
            topic.append()

        cluster.earlier.add(2)  # the way back is open
        cluster.shards[1] = 1
        restart(cluster, 2)
        topic.append()
        cluster.shards[1] = 4
        cluster.upgrade(2)

        change(cluster, 1, 'upgrade')
        for n in NODES:
            cluster.said(n, 'restart this node to use them')
            restart(cluster, n)
            assert cluster.loops(n) == 5
            topic.append()


def test_searches_never_mix_the_rules_of_two_releases(d):
    def count(node, topic, query):
        body = ask(c, node, f'POST /{topic}/_count', {'query': query})[1]
        return body.get('count'), body.get('_shards', {}).get('failed')

    with contextlib.closing(Mixed(d, '--default-searchable', 'true', release=RELEASED)) as c:
        c.start_all()
        until(lambda: create_on(c, 'far', [3], 30000) in (0, TOPIC_EXISTS), 'the topic is not made')
        until(lambda: ask(c, 3, 'PUT /far/_doc/k', {'ip': '10.0.0.5', 'n': 2})[0] == 201, 'no record is taken')
        c.upgrade(1)
        word, network = {'match': {'ip': '10.0.0.5'}}, {'term': {'ip': '10.0.0.0/8'}}
        until(lambda: count(1, 'far', word) == count(1, 'far', network) == (1, 0), 'a record is not found')
        assert ask(c, 1, 'POST /far/_search', {'aggs': {'n': {'sum': {'field': 'n'}}}})[1]['aggregations'] == {
            'n': {'value': 2}
        }
        c.upgrade(3)
        until(lambda: count(1, 'far', network) == count(2, 'far', word) == (1, 0), 'a record is not found')
        assert count(2, 'far', network) == (0, 0), 'the earlier release knows no networks'


def test_idempotency_keys_wait_for_the_upgrade(d):
    def post(where):
        return web.ask(where, 'POST /_topics/t/records', {'X-API-Key': KEY[1], 'Idempotency-Key': 'k'}, b'x')

    with contextlib.closing(Mixed(d, release=RELEASED)) as c:
        c.start_all()
        create(c, 't', 1, 3)
        for n in NODES:
            c.upgrade(n)
            status_code, answer = post(f'127.0.0.1:{http_port(c, n)}')
            assert status_code != 200 and 'chronikd cluster upgrade' in answer['error'], answer
        change(c, 1, 'upgrade')
        for n in NODES:
            until(lambda n=n: post(f'127.0.0.1:{http_port(c, n)}')[0] == 200, f'node {n} takes no key')
        assert at_leader(c, 't', 0, lambda k: read_all(k, 't', 0)) == [b'x']
    with Daemon(f'{d}/single', *KEY) as broker:
        assert post(broker)[0] == 200
    refusal = subprocess.run(
        [releases.built(RELEASED), *broker.command[1:], '--kafka-port', '0'],
        env=broker.env,
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert refusal.returncode and 'idempotency-keys' in refusal.stderr and 'damaged' not in refusal.stderr, refusal


def test_links_wait_for_the_upgrade(d):
    with links.other_side(f'{d}/source') as source, contextlib.closing(Mixed(d, release=RELEASED)) as c:
        links.fill(source, 't', 2)
        c.start_all()
        c.options = [*c.options, '--link-old-bootstrap-servers', source.kafka, '--link-old-follow', 't']
        for n in NODES:
            c.upgrade(n)
            link = links.Link(f'127.0.0.1:{http_port(c, n)}', 'old', {'X-API-Key': KEY[1]})
            link.assert_blocked('chronikd cluster upgrade')
        change(c, 1, 'upgrade')
        link.caught_up('t', {0: 2})


def test_documents_are_counted_beside_d4f61e93(d):
    """Its leaders stop counting with the page, so the new node reads their records itself."""

    def total(c, n, query):
        answer = ask(c, n, f'GET /_documents/t/_search?{query}')[1]
        return answer['hits']['total'] == {'value': 9000, 'relation': 'eq'}

    with contextlib.closing(Mixed(d, release=RELEASED)) as c:
        c.start_all()
        create(c, 't', 3, 1)
        batch = raw.batch([b'word'] * 100)
        for p in list(range(3)) * 30:
            assert at_leader(c, 't', p, lambda k, p=p: k.produce('t', batch, p))[0] == 0
        for n in NODES:
            c.upgrade(n)
            for query in '', 'q=word', 'q=word&sort=_score&typed_keys=true':
                until(lambda n=n, query=query: total(c, n, query), f'node {n} miscounts {query}')
            until(
                lambda: (
                    ask(c, 3, 'GET /_documents/t/_search?track_total_hits=true')[1]['hits']['total']['value'] == 9000
                ),
                'node 3 miscounts',
            )


def test_dotted_words_are_found_beside_6cf6dbc2(d):
    """Its leaders would miss them, so the new node reads their records itself."""
    with contextlib.closing(Mixed(d, release='6cf6dbc2')) as c:
        c.start_all()
        create(c, 't', 3, 1)
        for p in range(3):
            assert (
                at_leader(c, 't', p, lambda k, p=p: k.produce('t', raw.batch([b'to mail.example.com now']), p))[0] == 0
            )

        c.upgrade(1)
        for node, path in (1, 't/_count?q=*.com'), (1, '_documents/t/_count?q=*.com'), (2, '_documents/t/_count?q=now'):
            until(lambda: ask(c, node, f'GET /{path}')[1]['count'] == 3, f'node {node} miscounts {path}')


def test_d4f61e93_is_upgraded_with_its_store(folder):
    """It opens its directories until `cluster upgrade`, and refuses them from then on."""
    os.makedirs(f'{folder}/store')
    with contextlib.closing(
        Mixed(
            folder,
            '--object-store-url',
            f'file://{folder}/store',
            '--object-store-local-bytes',
            '1',
            '--wal-rotation-ms',
            '1000',
            release=RELEASED,
        )
    ) as cluster:

        def append():
            before = len(glob.glob(f'{folder}/store/segments/**/*.segment', recursive=True))
            topic.append()
            until(
                lambda: len(glob.glob(f'{folder}/store/segments/**/*.segment', recursive=True)) > before,
                'nothing is uploaded',
            )

        cluster.shards = [1, 2, 3]
        cluster.start_all()
        topic = Spread(cluster)
        append()
        for n in NODES:
            cluster.upgrade(n)
            append()
        cluster.earlier.add(2)
        restart(cluster, 2)
        append()
        assert 'node 2' in command(cluster, 1, 'upgrade').stderr
        cluster.upgrade(2)
        change(cluster, 1, 'upgrade')
        until(lambda: not any(status(cluster, n)['upgrade_due'] for n in NODES), 'the upgrade stays due')
        append()
        until(lambda: glob.glob(f'{folder}/store/id/*'), 'the store gets no id')

        for n in NODES:
            restart(cluster, n)
            cluster.end(n, signal.SIGTERM)
            argv, env = cluster.command(n, False, (), 0)
            refusal = subprocess.run(
                [releases.built(RELEASED), *argv[1:]], env=env, capture_output=True, text=True, timeout=60, check=False
            )
            assert (
                refusal.returncode and 'made by a later version' in refusal.stderr and 'damaged' not in refusal.stderr
            ), refusal
            cluster.start_all()
        append()
        assert all(metric(cluster, n, 'chronik_store_lacking') == 0 for n in NODES)


def test_the_consoles_login_beside_d4f61e93(folder):
    """That release ignores the cookie, and a logout is recorded only after `cluster upgrade`."""

    def post(node, path, headers):
        return secured.ask(
            types.SimpleNamespace(addresses={'http': f'127.0.0.1:{http_port(cluster, node)}'}),
            f'POST /_page/{path}',
            headers,
        )

    def log_in():
        answer = post(1, 'login', {'X-Chronik-Page': '/', 'X-API-Key': KEY[1]})
        return {'X-Chronik-Page': '/', 'Cookie': answer.headers['Set-Cookie'].split(';')[0]}

    def statuses(session):
        return [web.ask(f'127.0.0.1:{http_port(cluster, n)}', 'GET /_page/node', session)[0] for n in NODES]

    with contextlib.closing(Mixed(folder, release=RELEASED)) as cluster:
        cluster.start_all()
        cluster.upgrade(1)
        cluster.upgrade(2)
        session = log_in()
        assert statuses(session) == [200, 200, 401]
        answer = post(2, 'logout', session)
        assert (
            answer.status == 409
            and 'cluster upgrade' in answer.body['error']
            and 'Max-Age=0' in answer.headers['Set-Cookie']
        ), answer
        cluster.upgrade(3)
        assert statuses(session) == [200] * 3
        change(cluster, 1, 'upgrade')
        until(lambda: post(2, 'logout', session).status == 200, 'the logout is not recorded')
        until(lambda: statuses(session) == [401] * 3, 'the cookie goes on')


def test_the_tools_are_not_fooled_by_d4f61e93(folder):
    with contextlib.closing(Mixed(folder, release=RELEASED)) as cluster:
        cluster.start_all()
        create(cluster, 't', 1, -1)
        until(
            lambda: all(whole(cluster, n, list(NODES)) and partitions(cluster, n, 't') for n in NODES),
            'a node lacks the topic',
        )
        for words in ('topic', 'create', 'u', '--config'), ('config', 'set', 't'):
            ctl(
                cluster.address_of(1),
                *words,
                'confluent.value.schema.validation=true',
                code=1,
                words=['cluster upgrade'],
            )
        assert 'node 2 runs 0.1.2' in command(cluster, 2, 'upgrade').stderr
        cluster.upgrade(1)
        until(
            lambda: command(cluster, 1, 'status').stdout.count('which runs 0.1.2') == 2,
            'the status hides an earlier release',
        )
        until(lambda: 'no topic has schema validation' in cluster.log(1), 'the new node does not warn')


def test_d4f61e93_is_kept_out_if_its_directory_has_missed_the_upgrade(folder):
    with contextlib.closing(Mixed(folder, release=RELEASED)) as cluster:
        cluster.shards = [1, 2, 3]
        cluster.start_all()
        topic = Spread(cluster)
        for n in NODES:
            cluster.upgrade(n)
        data = cluster.path(3, 'data')
        cluster.end(3, signal.SIGTERM)
        subprocess.run(['cp', '-a', data, f'{folder}/snapshot'], check=True)
        cluster.start_all()
        change(cluster, 1, 'upgrade')
        until(lambda: not any(status(cluster, n)['upgrade_due'] for n in NODES), 'the upgrade stays due')
        cluster.end(3, signal.SIGTERM)
        shutil.rmtree(data)
        os.rename(f'{folder}/snapshot', data)
        cluster.earlier.add(3)
        cluster.start(3)
        for n in 1, 2:
            cluster.said(n, 'node 3 runs an earlier release than the cluster needs')
            until(
                lambda n=n: 'Node 3 runs an earlier release' in command(cluster, n, 'status').stdout,
                'the status does not say why',
            )
            assert not status(cluster, n)['nodes'][2]['up']
        until(lambda: status(cluster, 1)['leaderless_count'] == 0, 'the others do not lead all partitions')
        cluster.upgrade(3)
        topic.append()


@pytest.mark.parametrize('release', SAME_LEVEL)
def test_the_same_level_is_upgraded_node_by_node(d, release):
    """Records, offsets, an idempotency key and a deleted topic outlast each step, and a step back."""

    def post_once(node):
        headers = {'X-API-Key': KEY[1], 'Idempotency-Key': 'k'}
        until(
            lambda: web.ask(f'127.0.0.1:{http_port(c, node)}', 'POST /_topics/keyed/records', headers, b'x')[0] == 200
        )
        assert at_leader(c, 'keyed', 0, lambda k: read_all(k, 'keyed', 0)) == [b'x']

    os.makedirs(f'{d}/store')
    store = '--object-store-url', f'file://{d}/store', '--object-store-local-bytes', '1', '--wal-rotation-ms', '1000'
    with contextlib.closing(Mixed(d, *store, release=release)) as c:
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


@pytest.mark.parametrize('release', [EARLIER, RELEASED, *SAME_LEVEL])
def test_a_killed_single_node_is_upgraded(d, release):
    earlier = [releases.built(release), 'start', '--data-dir', d, '--bind', '127.0.0.1', '--http-port', '0']
    values = [b'%d' % n for n in range(100)]
    with Daemon(d, command=earlier) as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic('t') == 0 and c.produce('t', raw.batch(values)) == (0, 0)
        holds(c.commit, 'g', 't', 7)

    with Daemon(d) as broker:
        c = raw.Connection(broker.kafka)
        assert c.read_all('t') == values and until(lambda: c.committed('g', 't')) == 7


def test_only_a_new_leader_keeps_a_dead_letters_reason(d):
    """Node 1 forwards both rejections. It schedules no record before the cluster's upgrade."""

    def take(group, topic, query=''):
        (job,) = until(lambda: ask(c, 1, f'POST /_queues/{group}/take?topic={topic}&wait=1s{query}')[1].get('jobs'))
        return job

    with contextlib.closing(Mixed(d, release='19a98ec1')) as c:
        c.start_all()
        for node in 1, 2:
            c.upgrade(node)

        for node, reason in (2, 'why'), (3, None):
            topic = f'on{node}'
            until(lambda topic=topic, node=node: create_on(c, topic, [node], 10000) in (0, TOPIC_EXISTS))
            until(lambda topic=topic: ask(c, 1, f'POST /_topics/{topic}/records', 7)[0] == 200)

            job = take(topic, topic, f'&dead.letters=dlq.{topic}')
            assert ask(c, 1, f'POST /_queues/{topic}/ack?outcome=reject&reason=why', [job['receipt']])[0] == 200
            letter = take('readers', f'dlq.{topic}')
            assert letter['value'] == job['value'] and dict(letter['headers']).get('__dlq.errors.reason') == reason

        status, answer = ask(c, 1, 'POST /_topics/on2/records?in=1h', 7)
        assert status >= 400 and 'schedule.target' in answer['error'], answer
        assert 'on2.scheduled' not in ctl(c.address_of(1), 'topic', 'list')


def test_retention_group_waits_for_all_nodes(d):
    """6cf6dbc2 has the same cluster level. While node 3 is down, a newer node leads the metadata."""

    def attempt():
        return alter(raw.Connection(c.address_of(1)), TOPIC, 'jobs', {'retention.group': 'jobs'})

    with contextlib.closing(Mixed(d, release='6cf6dbc2')) as c:
        c.earlier = {3}
        c.start_all()
        create(c, 'jobs', 1, 3)
        c.end(3, signal.SIGTERM)
        until(lambda: 'upgrade node 3' in attempt()[1], 'the earlier node is not named')

        c.start_all()
        until(lambda: whole(c, 3, list(NODES)), 'node 3 does not catch up')
        assert attempt()[0] == INVALID_CONFIG

        c.upgrade(3)
        until(lambda: attempt()[0] == 0, 'the option stays refused')
