"""Applications move from one Chronik to another: commits, ACLs, and the planned promotion. Both sides have the set-up."""

import contextlib
import itertools
import time

from lib import NODES, Cluster, Daemon, client_python, links, orders, queues, security, until, views
from lib.ctl import ctl
from lib.members import http_port
from lib.messages import call

client_python.need()
from migrating import POLICY_VIOLATION, SMALL, Side, begin, finish_four_jobs, group_is, move_all, promote


@contextlib.contextmanager
def linked(d, **options):
    """The source has three records in `t`, and none in `u`."""
    with Daemon(f'{d}/old', *SMALL) as source:
        old = Side(source.kafka)
        old.create('t')
        old.create('u')
        assert old.produce('t', b'a', b'b', b'c') == (0, 0)
        with Daemon(f'{d}/new', *SMALL, *links.flags('old', source.kafka, follow='*', **options)) as broker:
            link = links.Link(broker, 'old')
            link.caught_up('t', {0: 3})
            link.reaches('following', 'u')
            yield old, Side(broker.kafka), link


def test_a_group_a_share_group_and_a_job_move(d):
    with Daemon(f'{d}/old', *SMALL) as source:
        move_all(d, source.kafka)


def test_a_commit_waits_for_the_output_and_yields_to_a_local_one(d):
    with linked(d, sync='groups') as (old, new, link):
        producer = old.transactional('job')
        begin(producer, 'u', b'output')
        old.commit('g', 't', 2)
        until(
            lambda: 'partition 0 of u: it has an open transaction' in group_is(link, 'g', 'waiting'),
            'the cause is not named',
        )
        until(lambda: new.committed('g', 't')[0] == 0, "the group is not at the copy's start")
        producer.commit_transaction()
        group_is(link, 'g', 'ready')
        assert new.committed('g', 't') == (2, -1, 'note')
        old.commit('g', 't', 3)
        until(lambda: new.committed('g', 't')[0] == 3)
        new.commit('g', 't', 1)
        until(lambda: 'at 1 here, and at 3 at the source' in group_is(link, 'g', 'moved'), 'the difference is not told')
        assert new.committed('g', 't')[0] == 1
        link.notes('moved groups', 'Group g')
        promote(link, 't', 'behind those at the source', 'waiting')
        ctl(link.where.kafka, 'group', 'delete', 'g', '--yes')
        until(lambda: new.committed('g', 't')[0] == 3, 'a group that has moved back gets no commits')


def test_a_rewind_is_copied_until_a_member_fetches_here(d):
    def rewind(offset):
        topics = [{'TopicName': 'jobs', 'Partitions': [{'PartitionIndex': 0, 'StartOffset': offset}]}]
        until(
            lambda: (
                there.at_coordinator('AlterShareGroupOffsets', 0, GroupId='jobs', Topics=topics)
                and there.progress()[0] == offset
            )
        )

    with linked(d, sync='groups') as (old, new, link):
        there = finish_four_jobs(old)
        link.caught_up('jobs', {0: 6})
        group_is(link, 'jobs', 'ready')
        here = queues.Queue(new.address, exists=True)
        until(lambda: here.progress()[0] == 4, 'the start is not copied')
        rewind(2)
        until(lambda: here.progress()[0] == 2, 'LOST: the rewind is not copied')
        producer = old.transactional('job')
        begin(producer, 'u', b'holds the commits back')
        rewind(1)
        until(lambda: here.progress()[0] == 1, 'LOST: the rewind waits for the records')
        member = queues.Member(here)
        assert member.take(2) == {1: 1, 2: 1} and member.ack((1, 2, queues.ACCEPT)) == 0
        producer.commit_transaction()
        until(
            lambda: 'at 3 here, and at 1 at the source' in group_is(link, 'jobs', 'moved'), 'the difference is not told'
        )
        assert here.progress()[0] == 3


def test_new_topics_do_not_hold_the_commits_back(d):
    def arrives():
        old.create(f'new{next(numbers)}')
        time.sleep(0.2)
        return new.committed('g', 't')[0] == 2

    numbers = itertools.count()
    with linked(d, sync='groups') as (old, new, _):
        old.commit('g', 't', 2)
        until(arrives, 'the commit waits for ever newer topics')


def test_a_local_transaction_leaves_no_marker_in_a_copy(d):
    with linked(d) as (_old, new, _link):
        producer = new.transactional('early')
        new.create('own')
        begin(producer, 't', b'refused')
        producer.abort_transaction()
        begin(producer, 'own', b'next')  # only after the abort has ended
        producer.commit_transaction()
        with new.wire() as c:
            assert c.end_offset('t') == (0, 3)
            grown = call(
                c, 'CreatePartitions', 1, Topics=[{'Name': 't', 'Count': 2, 'Assignments': None}], TimeoutMs=60000
            )
            assert grown['Results'][0]['ErrorCode'] == POLICY_VIOLATION


def test_promote_waits_or_refuses(d):
    with linked(d, start='latest', topic_undo_ms=3600000) as (old, new, link):
        promote(link, 'none', 'No topic', 'error')
        promote(link, 't,typo', 'no topic typo', 'error')
        link.set(paused='true')
        link.reaches('paused', 't')
        promote(link, 't', 'is paused', 'error')
        link.set(paused='false')
        link.reaches('following', 't')
        with new.wire() as c:
            until(lambda: c.end_offset('t', at=-2) == (0, 3))
        old.commit('slow', 't', 1)
        promote(link, 't', 'group slow is at offset 1', 'error')
        old.commit('slow', 't', 3)
        promote(link, 't', 'must get no records', 'waiting')
        producer = old.transactional('job')
        begin(producer, 't', b'd')
        promote(link, 't', 'open transaction', 'waiting')
        last_write = time.monotonic()
        producer.commit_transaction()
        old.create('_app')
        assert 'does not follow: 1, such as _app' in promote(link, 't', 'commits are copied: 1')
        assert time.monotonic() - last_write >= 10
        promote(link, 't', 'Topic t is promoted')
        assert new.committed('slow', 't')[0] == 3 and new.produce('t', b'e') == (0, 5)
        assert new.produce('u', b'x')[0] == POLICY_VIOLATION
        with old.wire() as c:
            call(c, 'CreatePartitions', 1, Topics=[{'Name': 't', 'Count': 2, 'Assignments': None}], TimeoutMs=60000)
        link.notes('t', 'has partitions that this promoted topic lacks')
        with new.wire() as c:
            call(c, 'DeleteTopics', 1, TopicNames=['t'], TimeoutMs=60000)
        link.notes('t', 'can be restored')
        assert not link.rows('t')
        promote(link, '*', 'topic t has no copy', 'waiting')


def test_the_schemas_follow_until_the_last_wave(d):
    with (
        links.other_side(f'{d}/old', *views.WITH_KEY) as source,
        Daemon(f'{d}/new', *SMALL, *links.flags('old', source.kafka, follow='first')) as broker,
    ):
        link = links.Link(broker, 'old')
        orders.register(source, 'first-value', orders.avro_schema())
        for topic in ('first', 'second'):
            links.fill(source, topic, 1)
        link.reaches('following', '_schemas')
        link.reaches('following', 'first')
        promote(link, 'first', '_schemas still follows')
        promote(link, '_schemas', 'Topic _schemas is promoted')
        link.set(follow='second')
        link.notes('schemas', 'another schema')


def test_promote_refuses_when_a_partition_stops_during_its_wait(d):
    with linked(d) as (old, _, link):
        producer = old.transactional('job')
        begin(producer, 't', b'open')
        old.commit('g', 't', 1)
        started = time.monotonic()
        promote(link, 't', 'The commits wait', 'waiting')
        link.set(paused='true')
        paused = time.monotonic()
        promote(link, 't', 'is paused', 'error')
        assert time.monotonic() - started < 20 or paused - started > 3, 'the refusal comes only after the wait of 20 s'


def test_a_promotion_outlives_the_leader_of_the_metadata(d):
    with Daemon(f'{d}/old', *SMALL) as source:
        old = Side(source.kafka)
        old.create('t', 3)
        for p in range(3):
            assert old.produce('t', b'old', partition=p, producer=(0, 0, 0)) == (0, 0)
        old.commit('g', 't', 1)
        options = ['--debug-lossy-disk', '--shards', '2', *SMALL, *links.flags('old', source.kafka, follow='t')]
        with contextlib.closing(Cluster(d, False, options)) as cluster:
            cluster.start_all()
            at = {node: links.Link(f'127.0.0.1:{http_port(cluster, node)}', 'old') for node in NODES}
            at[1].caught_up('t', dict.fromkeys(range(3), 1))
            promote(at[1], 't', 'must get no records', 'waiting')
            with Side(cluster.address_of(1)).wire() as c:
                leader = until(lambda: max(0, call(c, 'Metadata', 1, Topics=[])['ControllerId']))
            cluster.kill(leader)
            promote(at[leader % 3 + 1], 't', 'Topic t is promoted')
            cluster.kill(*cluster.processes)
            cluster.start_all()
            new = Side(cluster.address_of(leader))
            for p in range(3):
                until(
                    lambda: new.produce('t', b'new', partition=p, producer=(0, 0, 0)) == (0, 1),
                    'the batch passes for a duplicate',
                )
            until(lambda: new.committed('g', 't')[0] == 1, 'the commit is lost')
            with contextlib.closing(security.connect(cluster.address_of(leader))) as c:
                until(
                    lambda: call(c, 'InitProducerId', 0, TransactionalId=None)['ProducerId'] >= 1 << 20,
                    'producer ids do not leap',
                )


def test_acls_are_copied_until_the_promotion(d):
    secured = [
        *SMALL,
        '--sasl-users',
        f'admin:{security.PASSWORD},link:{security.PASSWORD}',
        '--super-users',
        'User:admin',
        '--authorizer-class-name',
        security.AUTHORIZER,
    ]
    login = {
        'security_protocol': 'SASL_PLAINTEXT',
        'sasl_mechanism': 'PLAIN',
        'sasl_username': 'link',
        'sasl_password': security.PASSWORD,
    }
    every = {
        'ResourceTypeFilter': 1,
        'ResourceNameFilter': None,
        'PatternTypeFilter': 1,
        'HostFilter': None,
        'Operation': 1,
        'PermissionType': 1,
    }

    def users():
        with contextlib.closing(security.connect(broker.kafka, 'admin')) as c:
            return {
                a['Principal'][5:].decode()
                for r in call(c, 'DescribeAcls', 1, PrincipalFilter=None, **every)['Resources']
                for a in r['Acls']
            }

    with (
        Daemon(f'{d}/old', *secured) as source,
        Daemon(
            f'{d}/new', *secured, *links.flags('old', source.kafka, follow='t', sync='groups,acls', **login)
        ) as broker,
    ):
        old, link = security.connect(source.kafka, 'admin'), links.Link(broker, 'old')
        assert old.create_topic('t') == 0
        old.commit('g', 't', 0)
        security.allow(security.connect(broker.kafka, 'admin'), 'local', 'READ', 'topic', 't')
        for user, operation in (('link', 'READ'), ('link', 'DESCRIBE_CONFIGS'), ('revoked', 'READ'), ('local', 'READ')):
            security.allow(old, user, operation, 'topic', 't')
        link.notes('acls', "needs Describe on the source's cluster")
        assert not link.rows('t'), 'the copy comes before its ACLs'
        link.notes('new topics', 'no copy until their ACLs are here')
        link.set(sync='groups')
        link.notes('groups', "needs Describe on the source's cluster")
        link.set(sync='groups,acls')
        link.notes('_schemas', 'needs Read and DescribeConfigs')
        link.set(follow='t,!_schemas')
        link.wait(lambda s: '_schemas' not in str(s['notes']), 'the note stays')
        security.allow(old, 'link', 'DESCRIBE', 'cluster')
        until(lambda: users() == {'link', 'revoked', 'local'}, users)
        broker.kill()
        call(
            old,
            'DeleteAcls',
            1,
            Filters=[{**every, 'PrincipalFilter': f'User:{user}'} for user in ('revoked', 'local')],
        )
        broker.start()
        until(lambda: users() == {'link', 'local'}, users)
        promote(link, 't', 'needs Describe on this group', 'waiting')
        broker.kill()
        security.allow(old, 'later', 'WRITE', 'topic', 't')
        broker.start()
        link.notes('acls', 'a promotion was ordered')
        assert 'later' not in users()
        link.set(promoting=None)
        until(lambda: 'later' in users(), users)
        link.set(follow='t,new*,!_schemas')
        for topic in ('new1', 'new2'):
            security.allow(old, topic, 'READ', 'topic', topic)
            security.allow(old, 'link', 'ALL', 'topic', topic)
            assert old.create_topic(topic) == 0
            until(lambda: link.rows(topic), f'{topic} gets no copy')
            assert topic in users(), 'the copy comes before its ACLs'
