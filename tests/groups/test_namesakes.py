"""Groups keep their places while a name passes from one topic to another."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib import NODES, Cluster, Daemon, consumer_groups, deleted, messages, raw, until, web
from lib.consumer_groups import Reader
from lib.copies import connection, reassign
from lib.known import soon
from lib.leaders import TOPIC_EXISTS, create_on, partitions
from lib.marked import append, holders
from lib.members import KEY, http_port, status
from lib.messages import call
from lib.queues import OPTIONS, Member, Queue, records
from lib.waiting import check_code


@pytest.mark.parametrize('restarts', [False, True])
def test_a_recreated_topic_skips_no_job(d, restarts):
    with Daemon(d, *OPTIONS, *KEY, '--undo-ms=0') as b:
        q = Queue(b.kafka, share_auto_offset_reset='latest')
        q.epoch = 0
        until(q.heartbeat)
        deleted.delete(b, 'jobs')
        until(lambda: q.heartbeat() == 0)

        if restarts:
            b.stop()
            b.start()
            q.connect(b.kafka)

        q.c.create_topic('jobs')
        q.id = call(q.c, 'Metadata', 12, Topics=[{'Name': 'jobs'}])['Topics'][0]['TopicId']
        q.add(1)
        until(q.heartbeat)

        worker = Member(q)
        assert min(until(lambda: q.add(1) or worker.fetch(MaxWaitMs=500))) == 0


def test_a_restart_lets_no_late_reader_overwrite_a_restored_offset(d):
    def call(client, api, **topic):
        c = raw.Connection(b.kafka, client_id=client)
        c.request(raw.FIND_COORDINATOR, 0, raw.string('g'))
        response = messages.call(c, api, 5, GroupId='g', Topics=[{'Name': 't', **topic}])
        check_code(response.get('ErrorCode', 0))
        return response['Topics'][0]['Partitions'][0]

    def fetch(client):
        return until(lambda: call(client, 'OffsetFetch', PartitionIndexes=[0]))['CommittedOffset']

    def commits(client, offset):
        return call(client, 'OffsetCommit', Partitions=[{'CommittedOffset': offset}])['ErrorCode'] == 0

    with Daemon(d, *deleted.UNDO) as b:
        assert raw.Connection(b.kafka).create_topic('t') == 0
        until(lambda: commits('early', 3))
        deleted.hide(b, 't')
        until(lambda: fetch('late') == -1)
        deleted.restore(b, 't')
        until(lambda: fetch('monitor') == 3)
        assert not commits('late', 99)

        assert b.stop() == 0
        b.start()
        until(lambda: fetch('monitor') == 3)
        commits('late', 99)
        assert fetch('monitor') == 3


@pytest.mark.parametrize('end', ['fetch', 'purge', 'OffsetDelete', 'DeleteGroups'])
def test_a_late_readers_note_ends(d, end):
    def notes():
        log = records(raw.Connection(b.kafka).fetch('__consumer_offsets', 0)[2]).values()
        return [value is not None for key, value, _ in log if b'late reader' in key]

    interval = ['--offsets-retention-check-interval-ms=100'] * (end == 'purge')
    with Daemon(d, *deleted.UNDO, '--offsets-topic-num-partitions=1', *interval) as b:
        late = Reader(b.kafka, 'late')
        assert raw.Connection(b.kafka).create_topic('t') == 0 and late.commits(3)
        deleted.hide(b, 't')
        assert late.fetch() == late.fetch() == -1 and notes() == [True]

        if end == 'purge':
            deleted.answer(b, 'DELETE /admin/deleted-topics/t')
            assert raw.Connection(b.kafka).create_topic('t') == 0
        else:
            deleted.restore(b, 't')
            assert not late.commits(9)

        if end == 'fetch':
            assert late.fetch() == 3
        elif end == 'OffsetDelete':
            consumer_groups.ask(b.kafka, 'g', end, 0, GroupId='g', Topics=[{'Name': 't', 'Partitions': [{}]}])
        elif end == 'DeleteGroups':
            consumer_groups.ask(b.kafka, 'g', end, 0, GroupsNames=['g'])

        assert late.commits(4) and late.commits(5)
        until(lambda: notes() == [True, False], lambda: f'the records of the note are {notes()}')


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
            consumer_groups.Member(cluster.address_of(node), 'other', 'm', 'other').heartbeat()
            reassign(c, node, '__consumer_offsets')
            until(lambda: partitions(cluster, node, '__consumer_offsets')[0][:2] == (node, [node]))
            consumer_groups.Member(cluster.address_of(node), 'other', 'm', 'other').heartbeat()

            with cluster.disk(second, 'hung'), cluster.disk(third, 'hung'):
                body = {'replace': True, 'config': {'retention.ms': '987654321'}}
                restore = pool.submit(web.ask, http, 'POST /admin/deleted-topics/t/restore', deleted.KEY, body)
                until(lambda: holders(cluster.path(node, 'data'), 'wal/*.wal', b'987654321'))
                member = consumer_groups.Member(cluster.address_of(node), 'late', 'm', 't')
                has_position = soon(member.partitions, 5) and b'new' in c.fetch('t', 0)[2]

        code, response = restore.result()
        assert not has_position or code == 409 or 'late' in str(response)
