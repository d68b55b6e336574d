"""b3a3dea3 skips the records of a topic's past, both beside this release and after a rollback."""

import contextlib
import signal

import pytest
from mixed import Mixed

from lib import NODES, consumer_groups, until, web
from lib.consumer_groups import Reader
from lib.ctl import ctl
from lib.members import KEY, http_port, whole
from lib.queues import OPTIONS, Queue
from lib.waiting import check_status


@pytest.fixture
def cluster(d):
    with contextlib.closing(Mixed(d, *OPTIONS[2:], '--undo-ms=86400000', release='b3a3dea3')) as c:
        yield c
        assert not [line for n in NODES for line in c.log(n).splitlines() if 'be read' in line or 'damage' in line]


def run_with(cluster, earlier):
    """All nodes stop, and so write snapshots. The given ones then run the earlier release."""
    for node in list(cluster.processes):
        cluster.end(node, signal.SIGTERM)
    cluster.earlier = set(earlier)
    cluster.start_all()
    until(lambda: all(whole(cluster, node, list(NODES)) for node in NODES), 'the nodes do not catch up')


def ask(cluster, node, request, body=None, **headers):
    def once():
        where = f'127.0.0.1:{http_port(cluster, node)}'
        status, response = web.ask(where, request, {'X-API-Key': KEY[1], **headers}, body)
        check_status(200 if status < 300 else status, 200, response)
        return [response]

    return until(once)[0]


def test_groups_and_restores(cluster):
    def listed():
        topics = consumer_groups.ask(address, 'g', 'OffsetFetch', 5, GroupId='g', Topics=None)['Topics']
        return [(t['Name'], p['CommittedOffset']) for t in topics for p in t['Partitions']]

    address = cluster.address_of(1)
    early, late = Reader(address, 'early'), Reader(address, 'late')
    run_with(cluster, [])

    q = Queue(address, share_auto_offset_reset='latest')
    q.epoch = 0
    until(q.heartbeat)
    ask(cluster, 1, 'DELETE /admin/topics/jobs?purge=true')
    until(lambda: q.heartbeat() == 0)

    ask(cluster, 1, 'POST /admin/topics', {'topic': 't'})
    assert early.commits(3)
    ask(cluster, 1, 'DELETE /admin/topics/t')
    until(lambda: late.fetch() == -1)
    ask(cluster, 1, 'POST /admin/topics', {'topic': 't'})
    ask(cluster, 1, 'POST /admin/deleted-topics/t/restore', {'replace': True})

    for offset, earlier in enumerate([[1, 2], NODES, []], 3):
        run_with(cluster, earlier)
        assert listed() == [(b't', offset)] and early.commits(offset + 1)
        assert [t['topic'] for t in ask(cluster, 1, 'GET /admin/deleted-topics')['topics']] == ['t']

    assert not late.commits(99)
    q.connect(address)
    q.epoch = 0
    ask(cluster, 1, 'POST /admin/topics', {'topic': 'jobs'})
    until(q.heartbeat)
    assert q.progress() == (0, 0)


@pytest.mark.parametrize('earlier', [[1], [1, 2]])
def test_growth_and_compaction(cluster, earlier):
    def post():
        return ask(cluster, 3, 'POST /_topics/t/records?key=7', 'x', **{'Idempotency-Key': 'once'})

    def erase(node):
        ask(cluster, node, 'POST /admin/erase')
        return until(lambda: (report := ask(cluster, node, 'GET /admin/erase'))['state'] == 'done' and report)

    def compacts():
        ask(cluster, 3, 'POST /admin/compaction?nodes=all')
        until(lambda: ask(cluster, 3, 'GET /admin/compaction?nodes=all')['running'] is False)
        return erase(3)['complete']

    run_with(cluster, earlier)
    ask(cluster, 3, 'POST /admin/topics', {'topic': 't', 'partitions': 8})
    post()
    ask(cluster, 3, 'PATCH /admin/topics/t', {'partitions': 11})
    assert post()['duplicate']

    ask(cluster, 3, 'POST /admin/topics', {'topic': 'own', 'partitions': 3, 'config': {'cleanup.policy': 'compact'}})
    ctl(cluster.address, 'produce', 'own', '-p', '2', '-K', ':', *(f'{n}:v' for n in range(40)))
    until(compacts)
    (warning,) = ask(cluster, 3, 'GET /admin/erase')['warnings']
    assert 'The keys of own cannot be verified' in warning['detail']
    assert ask(cluster, 1, 'GET /admin/erase')['complete']

    for nodes in NODES, []:
        run_with(cluster, nodes)
        assert erase(3)['complete'] and len(ask(cluster, 3, 'GET /admin/topics/t')['partitions']) == 11
