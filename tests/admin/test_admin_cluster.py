"""Every node describes the whole cluster, or says what is missing: /admin, the page's data, chronik-ctl and the library."""

import concurrent.futures
import contextlib
import json
import os
import re
import sys
import urllib.error
import urllib.request

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, '../../bindings/python/src'))
from lib import BUILD, NODES, ROOT, Cluster, run, until
from lib.ctl import CTL, OtherOutcome, ctl, listed
from lib.waiting import check_status

KEY = 'the-key'
GROUPS = ['billing', 'mail', 'stock']
# Each GET is in one of these tables. Data of the cluster, with the members that depend on the node or the moment:
CHECK = '?principal=User:bob&operation=READ&resource=topic&name=orders'
SHARED = {
    '/admin/topics/{topic}/partitions': [],
    '/admin/topics/{topic}/options': [],
    '/admin/acls': [],
    '/admin/acls/check': [],
    '/admin/quotas': [],
    '/admin/topics/{topic}/deletion': [],
    '/admin/topics/{topic}/expiry': [],
    '/admin/deleted-topics': [],
    '/admin/links': [],
    '/admin/status': ['node_id', 'is_leader', 'problems'],
    '/admin/topics': [],
    '/admin/topics/{topic}': [],
    '/admin/groups': [],
    '/admin/groups/{group}': [],
    '/admin/users': [],
    '/admin/connections': ['count', 'connections'],
    '/_page/rights': [],
    '/_page/topics': ['now'],
    '/_page/groups': ['now'],
    '/_page/groups/{group}': ['now'],
    '/_page/group': ['now'],
    '/_page/identity/{topic}': [],
    '/_page/schedules/{topic}': [],
}
# Data of one node, with the member that names it; None: a header does.
OWN = {
    '/admin/health': 'node_id',
    '/admin/check': 'node_id',
    '/admin/backup': 'node_id',
    '/admin/compaction': 'node_id',
    '/admin/erase': 'node_id',
    '/_page/node': 'node',
    '/_page/history': 'node',
    '/admin/may-stop': 'node_id',
    '/admin/clients': 'node_id',
    '/admin/options': None,
    '/metrics': None,
}


def new_cluster(d):
    return contextlib.closing(
        Cluster(d, relayed=False, options=['--admin-api-key', KEY, '--offsets-topic-num-partitions', '6'])
    )


def http_port(cluster, node):
    with open(cluster.path(node, 'ready')) as f:
        return re.search(r'http=\S+:(\d+)', f.read())[1]


def ask(cluster, node, path):
    """Status, body and headers."""
    url = (
        f'http://127.0.0.1:{http_port(cluster, node)}'
        + path.format(topic='single', group='billing')
        + CHECK * path.endswith('/acls/check')
        + '?group=billing' * (path == '/_page/group')
    )
    try:
        answer = urllib.request.urlopen(urllib.request.Request(url, headers={'X-API-Key': KEY}), timeout=60)
    except urllib.error.HTTPError as e:
        answer = e
    with answer:
        return answer.status, answer.read() if path == '/metrics' else json.load(answer), answer.headers


def holds(check, *args):
    """Leaders move after a start or a kill, and an answer may lack more meanwhile."""
    until(lambda: check(*args) is None, check.__name__)


def fill(cluster):
    """30 records in each topic, and groups that have read none. Returns the partition of `single` that node 3 has."""
    until(lambda: all(n['up'] and n['version'] for n in ask(cluster, 2, '/admin/status')[1]['nodes']))
    for topic, replicas in ('orders', '3'), ('single', '1'):
        ctl(cluster.address, 'topic', 'create', topic, '-p', '3', '-r', replicas)
        for partition in '012':
            ctl(cluster.address, 'produce', topic, '-p', partition, given=b'x\n' * 10)
    for group in GROUPS:
        until(
            lambda group=group: ctl(
                cluster.address,
                'group',
                'reset',
                group,
                '--topic',
                'orders',
                '--topic',
                'single',
                '--to',
                'start',
                '-y',
            ),
            transient=OtherOutcome,
        )
    (lost,) = (p['partition'] for p in ask(cluster, 2, '/admin/status')[1]['partitions'] if p['replicas'] == [3])
    return lost


def knows_every_route(cluster):
    routes = {
        path
        for path, methods in ask(cluster, 1, '/openapi.json')[1]['paths'].items()
        if 'get' in methods and path.startswith('/admin/')
    }
    with open(f'{ROOT}/lib/http/console/routes.c') as f:
        routes |= {'/_page/' + path.replace('*', '') for path in re.findall(r'(?:DATA\("|"/_page/)(\w[^"]*)', f.read())}
    routes -= {'/admin/links/{link}'}  # It needs a link; links/test_operation.py asks each node.
    routes -= {'/admin/topics/{topic}/schedule'}  # It needs a scheduling topic; tests/schedule asks each node.
    routes -= {'/admin/groups/{group}/keys'}  # It needs an ordered queue; test_keys.py asks a cluster.
    routes -= {'/_page/lock/{group}/'}  # It has no GET.
    unknown = (routes | {'/metrics'}) ^ {*SHARED, *OWN}
    assert not unknown, f'SHARED and OWN must list exactly the routes: {unknown}'


def all_agree(cluster):
    told = {}
    for node in NODES:
        for path, differ in SHARED.items():
            status, body, _ = ask(cluster, node, path)
            body = {name: value for name, value in body.items() if name not in differ}
            for member in body['nodes'] if path == '/admin/status' else ():
                assert member.pop('free_bytes') > 0  # it changes between two requests
            check_status(status, 200, ((node, path, body, told.get(path))))
            assert body == told.setdefault(path, body), (node, path, body, told.get(path))
        for path, member in OWN.items():
            _, body, headers = ask(cluster, node, path)
            assert (body[member] if member else int(headers['Chronik-Node-Id'])) == node, path
    assert told['/admin/topics'] == {
        'topics': [{'topic': t, 'partitions': 3, 'messages': 30} for t in ('orders', 'single')]
    }, told
    assert sorted(g['group'] for g in told['/admin/groups']['groups']) == GROUPS, told
    assert told['/admin/groups/{group}']['lag'] == told['/_page/groups/{group}']['lag'] == 60, told


def incomplete(cluster, path):
    """The answer with ?partial=true, and its missing partitions. Without that parameter it is an error."""
    member = 'missing' if path.startswith('/admin') else 'gaps'
    with concurrent.futures.ThreadPoolExecutor() as pool:
        strict, partial = pool.map(lambda query: ask(cluster, 1, path + query), ('', '?partial=true'))
    assert strict[0] == 503 and strict[1][member][0]['reason'] in strict[1]['error'], strict
    assert partial[0] == 200 and 'error' not in partial[1], partial
    return partial[1], partial[1][member]


def http_lacks(cluster, lost):
    figures = {
        '/admin/topics': lambda a: [t['messages'] for t in a['topics']] == [30, None],
        '/admin/topics/single': lambda a: (
            [p['end'] for p in a['partitions']] == [None if p == lost else 10 for p in range(3)]
        ),
        '/admin/topics/single/partitions': lambda a: (
            [p['bytes'] is None for p in a['partitions']] == [p == lost for p in range(3)]
        ),
        '/admin/groups/billing': lambda a: a['lag'] is None and [p['lag'] for p in a['partitions']].count(10) == 5,
        '/_page/topics': lambda a: [t['end'] for t in a['topics']] == [30, None],
        '/_page/groups': lambda a: [g['lag'] for g in a['groups']] == [None] * 3,
        '/_page/groups/billing': lambda a: a['lag'] is None and a['says'] == 'Its lag is not known.',
    }
    with concurrent.futures.ThreadPoolExecutor(len(figures)) as pool:
        for path, (body, missing) in zip(figures, pool.map(lambda path: incomplete(cluster, path), figures)):
            assert figures[path](body) and {(m['topic'], m['partition'], m['node']) for m in missing} == {
                ('single', lost, 3)
            }, (path, body)
    assert [ask(cluster, 1, path)[0] for path in ('/admin/topics/orders', '/admin/groups')] == [200, 200]
    assert {row['index']: row['health'] for row in ask(cluster, 1, '/_cat/indices?format=json')[1]} == {
        'orders': 'green',
        'single': 'red',
    }


def ctl_lacks(address, lost):
    fails = {'code': 1, 'words': [f'single/{lost} is missing']}
    assert listed(address, 'topic', 'describe', 'single', **fails)[0]['partitions'][lost]['end'] is None
    assert listed(address, 'group', 'describe', 'billing', **fails)[0]['partitions'][3 + lost]['lag'] is None
    assert [g['lag'] for g in listed(address, 'group', 'list', **fails)] == [None] * 3
    ctl(address, 'topic', 'describe', 'orders')


def ctl_passes_a_hung_node(cluster, lost):
    """Node 3 takes connections, and answers nothing."""
    fails = {'code': 1, 'words': [f'single/{lost} is missing']}
    for address in cluster.address_of(1), f'{cluster.address_of(3)},{cluster.address_of(1)}':
        (topic,) = listed(address, 'topic', 'describe', 'single', '--timeout', '2', **fails)
        assert [p['end'] for p in topic['partitions']] == [None if p == lost else 10 for p in range(3)], topic


def coordinators_lack(cluster):
    for path in '/admin/groups', '/_page/groups':
        assert '__consumer_offsets' in {m['topic'] for m in incomplete(cluster, path)[1]}
    status, body, _ = ask(cluster, 1, '/admin/groups/billing?partial=true')
    assert status == 503 and 'coordinator of group billing' in body['error'], body
    ctl(cluster.address_of(1), 'group', 'list', '--timeout', '2', code=1, words=['groups may be missing'])


def test_http_and_commands(d):
    with new_cluster(d) as cluster:
        cluster.start_all()
        lost = fill(cluster)
        knows_every_route(cluster)
        holds(all_agree, cluster)
        compact = 'compact', 'now', '--bind', '127.0.0.1', '--http-port', http_port(cluster, 1), '--admin-api-key', KEY
        until(lambda: 'replicas of node 1' in run(*compact, timeout=60).stdout)
        cluster.pause(3)
        holds(ctl_passes_a_hung_node, cluster, lost)
        cluster.kill(3)
        holds(http_lacks, cluster, lost)
        holds(ctl_lacks, cluster.address_of(1), lost)
        until(lambda: (r := run(*compact)).returncode == 1 and 'node 3 did not answer' in r.stderr)
        cluster.kill(2)
        holds(coordinators_lack, cluster)


def test_the_library(d):
    os.environ['LIBCHRONIK'] = os.path.realpath(f'{BUILD}/libchronik.so')
    import chronik

    with new_cluster(d) as cluster:
        cluster.start(2)
        cluster.start(3)
        with chronik.Node(
            cluster.path(1, 'data'), node_id=1, cluster_peers=cluster.peers(1), bind_addr='127.0.0.1', kafka_enable=True
        ) as node:
            until(lambda: cluster.ready(2) and cluster.ready(3))
            lost = fill(cluster)
            assert [p.end for p in node.partitions()] == [10] * 6
            assert sorted(node.groups()) == GROUPS
            assert all([p.end - p.offset for p in node.group(group)] == [10] * 6 for group in GROUPS)
            cluster.kill(2, 3)
            with concurrent.futures.ThreadPoolExecutor() as pool:  # each waits 30 s
                topic, groups = (
                    pool.submit(node.partitions, 'single'),
                    pool.submit(until, lambda: not node.groups(), transient=()),
                )
                assert node.partitions('single', partial=True)[lost].end == -1
            assert re.match(r'single/\d is missing: ', str(topic.exception())), topic.exception()
            assert re.match(r'__consumer_offsets/\d+ is missing: ', str(groups.exception())), groups.exception()
            try:
                node.produce('new', b'x')
            except chronik.Error as e:
                assert e.name == 'ELEADERUNAVAILABLE' and 'cannot be made' in str(e), e
            else:
                raise AssertionError('a topic was made without a majority')


@pytest.fixture(scope='module', autouse=True)
def prepared():
    if not os.path.exists(CTL):
        pytest.skip('chronik-ctl is not built')
