"""Known bugs in which a change rests on an outdated check. Each test asserts the right behaviour; see chronik-known-issues(7)."""

import contextlib
import importlib
import os
import threading
from concurrent.futures import ThreadPoolExecutor

from lib import BUILD, NODES, ROOT, Cluster, deleted, until, web
from lib.consumer_groups import Member
from lib.copies import connection, reassign
from lib.known import known, soon
from lib.leaders import TOPIC_EXISTS, create_on, partitions
from lib.marked import append, holders
from lib.members import http_port, status


@known('the coordinators are asked before the restore is proposed')
def test_no_consumer_joins_during_a_restore(d):
    """The metadata's leader has the topic and the group, so the others' disks delay only the restore."""
    options = [*deleted.UNDO, '--default-replication-factor=1', '--offsets-topic-num-partitions=1']
    with contextlib.closing(Cluster(d, False, options, disk_faults=True)) as cluster, ThreadPoolExecutor() as pool:
        cluster.start_all()
        (node,) = until(lambda: [n for n in NODES if status(cluster, n)['is_leader']])
        second, third = (n for n in NODES if n != node)
        http = f'127.0.0.1:{http_port(cluster, node)}'

        until(lambda: create_on(cluster, 't', [node], 30000) in (0, TOPIC_EXISTS))
        append(cluster, [b'old'])
        deleted.hide(http, 't')
        until(lambda: create_on(cluster, 't', [node], 30000) == 0)
        append(cluster, [b'new'])

        with connection(cluster, node) as c:
            Member(cluster.address_of(node), 'other', 'm', 'other').heartbeat()
            reassign(c, node, '__consumer_offsets')
            until(lambda: partitions(cluster, node, '__consumer_offsets')[0][:2] == (node, [node]))
            Member(cluster.address_of(node), 'other', 'm', 'other').heartbeat()

            with cluster.disk(second, 'hung'), cluster.disk(third, 'hung'):
                body = {'replace': True, 'config': {'retention.ms': '987654321'}}
                restore = pool.submit(web.ask, http, 'POST /admin/deleted-topics/t/restore', deleted.KEY, body)
                until(lambda: holders(cluster.path(node, 'data'), 'wal/*.wal', b'987654321'))
                member = Member(cluster.address_of(node), 'late', 'm', 't')
                has_position = soon(member.partitions, 5) and b'new' in c.fetch('t', 0)[2]

        code, response = restore.result()
        assert not has_position or code == 409 or 'late' in str(response)


@known('a worker reads the stored options, and stores its defaults later')
def test_the_defaults_of_a_queue_replace_no_concurrent_option(d, monkeypatch):
    def run_a_job(queue):
        stop = threading.Event()
        queue.enqueue(b'job')
        queue.work(lambda _: stop.set(), stop=stop)

    def read_and_be_overtaken(self, topic):
        monkeypatch.setattr(chronik.Node, 'settings', settings)
        found = settings(self, topic)
        run_a_job(configured)
        return found

    monkeypatch.setenv('LIBCHRONIK', os.path.realpath(f'{BUILD}/libchronik.so'))
    monkeypatch.syspath_prepend(f'{ROOT}/bindings/python/src')
    chronik = importlib.import_module('chronik')
    settings = chronik.Node.settings

    with chronik.Node(d, offsets_topic_num_partitions=1, share_coordinator_state_topic_num_partitions=1) as node:
        plain, configured = node.queue('q'), node.queue('q', share_delivery_count_limit=3)
        plain.enqueue(b'first')  # The first job reads the options too.
        monkeypatch.setattr(chronik.Node, 'settings', read_and_be_overtaken)
        run_a_job(plain)
        assert node.settings('q')['retention.group.share.delivery.count.limit'] == '3'
