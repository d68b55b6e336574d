"""A group commits 10 of 100 records, and the first 60 are deleted. Every tool says that it lags by 90."""

import contextlib
import subprocess

import pytest
from console import KEY, OPTIONS, Console
from test_lag_metrics import LAG, await_series

from lib import Cluster, Daemon, raw, until
from lib.browser import Browser, need_chromium
from lib.cluster import NODES
from lib.ctl import CTL, ctl, environment
from lib.members import http_port
from lib.routing import Routed
from lib.typed import conforms
from lib.web import ask

# A group → its commit, its lag, and the deleted part of that.
GROUPS = {'behind': (10, 90, 50), 'at-the-start': (60, 40, 0), 'beyond-the-end': (120, 0, 0)}


def prepare(kafka):
    with contextlib.closing(raw.Connection(Routed(kafka))) as c:
        assert c.create_topic('t', 1, -1) == 0
        assert c.produce('t', raw.batch([b'x'] * 100)) == (0, 0)
        for group, (offset, _, _) in GROUPS.items():
            until(lambda g=group, o=offset: c.commit(g, 't', o) is None)
    ctl(kafka, 'topic', 'trim', 't', '--to', '60', '-y')


@pytest.fixture(scope='module', params=['one node', 'three nodes'])
def site(request, tmp_path_factory):
    """An address for Kafka's protocol, and the HTTP address of each node."""
    d = str(tmp_path_factory.mktemp('lag'))
    if request.param == 'one node':
        with Daemon(d, *OPTIONS) as broker:
            prepare(broker.kafka)
            yield broker.kafka, [broker.addresses['http']]
    else:
        with contextlib.closing(Cluster(d, relayed=False, options=OPTIONS)) as cluster:
            cluster.start_all()
            prepare(cluster.address_of(1))
            yield cluster.address_of(1), [f'127.0.0.1:{http_port(cluster, n)}' for n in NODES]


def get(node, path):
    """A node of a cluster responds with 503 while it waits for another."""
    return until(lambda: (response := ask(node, f'GET {path}', KEY))[0] == 200 and response[1])


def test_the_metrics(site):
    _, nodes = site
    await_series(nodes, LAG, {(group, 't'): lag for group, (_, lag, _) in GROUPS.items()})
    until(lambda: any('50 offsets were deleted before group behind' in str(get(n, '/admin/status')) for n in nodes))


@pytest.mark.parametrize('command', ['list', 'describe'])
def test_chronik_ctl(site, command):
    for group, (_, lag, deleted) in GROUPS.items():
        argv = [CTL, 'group', command, group]
        done = subprocess.run(argv, env=environment(site[0]), capture_output=True, text=True, check=True)

        head, row = (line.split() for line in done.stdout.splitlines()[-2:])
        assert row[head.index('LAG')] == str(lag)
        assert (f'{deleted} of its lag is deleted' in done.stderr) == (deleted > 0)


def test_the_admin_route(site):
    for node in site[1]:
        conforms(get(node, '/openapi.json'), {'$ref': 'Group'}, get(node, '/admin/groups/behind'))
        for group, (_, lag, deleted) in GROUPS.items():
            body = get(node, f'/admin/groups/{group}')
            assert [(f['lag'], f.get('deleted', 0)) for f in (body, *body['partitions'])] == [(lag, deleted)] * 2


def test_the_consoles_figures(site):
    for node in site[1]:
        listed = {g['group']: g for g in get(node, '/_page/groups')['groups']}
        for group, (_, lag, deleted) in GROUPS.items():
            page = get(node, f'/_page/groups/{group}')
            figures = [(f['lag'], f.get('deleted', 0)) for f in (page, *page['rows'], listed[group])]
            assert figures == [(lag, deleted)] * 3

        page = get(node, '/_page/groups/behind')
        assert page['because'] == '40 messages wait. The lag includes 50 deleted offsets.'
        assert page['look'] == 't/0/60'
        until(lambda n=node: 90 in get(n, '/_page/history?group=behind').get('lag', []))


def test_the_console_in_chromium(d):
    need_chromium()
    with Daemon(d, *OPTIONS) as broker, Browser() as browser:
        prepare(broker.kafka)
        with Console(browser, broker) as c:
            c.go('#group/behind', '40 messages wait', '90 (50 of it is deleted)')
            c.go('#groups', 'at-the-start', '90 (50 of it is deleted)')
