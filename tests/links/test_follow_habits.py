"""A link follows and promotes through a proxy with the habits of Redpanda and Event Hubs."""

import pytest

from lib import client_python, links, security, until

client_python.need()
from following import Admin
from habits import EVENT_HUBS, KEEPS_OLD_RECORDS, REDPANDA, ROLE
from migrating import begin, group_is, promote, take
from sources import sites, trim

WITHOUT_IDS = ('no-topic-ids', 'old-metadata')


@pytest.mark.parametrize('habit', [*REDPANDA, *EVENT_HUBS])
def test_a_topic_and_a_group_move(d, habit):
    """Without markers, transactions cannot move; they have their own test."""
    with sites(d, habit, sync='groups,retention') as s:
        with s.old.wire() as c:
            assert c.create_topic('t', configs=[KEEPS_OLD_RECORDS]) == 0
        s.fill('t', 3)
        if habit != 'no-markers':
            producer = s.old.transactional('job')
            for end in (producer.abort_transaction, producer.commit_transaction):
                begin(producer, 't', end.__name__)
                end()
        s.old.commit('g', 't', 2)
        trim(s.old, 't', 1)

        with s.outage():
            s.old.produce('t', b'last')
        reason = s.link.reaches('following', 't')['reason']
        assert ('topic ids' in reason, 'leader epochs' in reason) == (habit in WITHOUT_IDS, habit == 'old-metadata')

        report = promote(s.link, '*', 'Topic t is promoted')
        assert ('may list all groups' in report) == (habit == 'old-metadata')
        assert s.new.values('t') == s.old.values('t') and s.new.committed('g', 't')[0] == 2
        assert s.new.produce('t', b'next') == s.old.produce('t', b'next')


def test_groups_are_read_with_older_versions(d):
    with sites(d, *EVENT_HUBS, newest={'ListGroups': 2, 'OffsetFetch': 5}, sync='groups') as s:
        s.fill('t', 3)
        with s.old.member('g', 't') as consumer:
            take(consumer, 3)
            consumer.commit(asynchronous=False)
            group_is(s.link, 'g', 'active')
        group_is(s.link, 'g', 'ready')
        assert s.new.committed('g', 't')[0] == 3


@pytest.mark.parametrize('habit', WITHOUT_IDS)
def test_a_new_topic_without_an_id_does_not_continue_the_copy(d, habit):
    with sites(d, habit) as s:
        for topic in ('compared', 'compacted', 'other'):
            s.fill(topic, 3)
        s.restart()
        for topic in ('compared', 'compacted'):
            s.link.reaches('following', topic)
            Admin(s.source.kafka).delete(topic)

        s.proxy.change['compacted'] = lambda found: [b.data for b in found if b.offset > 2]
        for topic in ('compared', 'compacted'):
            s.link.reaches('gone', topic)
            links.fill(s.source, topic, 5)
        for topic in ('compared', 'compacted'):
            s.link.reaches('diverged', topic)

        s.restart()
        for topic in ('compared', 'compacted'):
            assert s.link.reaches('diverged', topic)['position'] == 3


def test_a_transaction_without_a_marker_is_named(d):
    with sites(d, 'no-markers') as s:
        s.fill('t', 0)
        producer = s.old.transactional('job')
        begin(producer, 't', b'committed')
        producer.commit_transaction()
        s.says('t', 'waiting', 'does not deliver its last offsets')

        s.old.produce('t', b'plain')
        s.says('t', 'damaged', 'transaction at offset 0')
        s.has_problem('link-stopped')
        s.restart()
        s.says('t', 'damaged', 'no marker')

        s.link.command('skip', 't')
        s.old.produce('t', b'more')
        s.link.caught_up('t', {0: 4})
        s.says('t', 'following', 'no marker')


def test_a_denial_for_a_role_is_named(d):
    guarded = ('--authorizer-class-name', security.AUTHORIZER, '--super-users', 'User:ANONYMOUS')
    with sites(d, 'roles', both=guarded, sync='acls') as s:
        with s.old.wire() as c:
            security.allow(c, '*', 'READ', 'topic', 't')
        s.fill('t', 1)
        s.link.notes('principals', f'denies {ROLE}')
        until(lambda: any(x['name'] == 'access:t' and x['blocks'] for x in s.link.status()['differences']))
        s.has_problem('link-waiting')
