"""A standby that sets only `follow` loses, repeats and exposes nothing in silence."""

import random
import re
import time

import pytest
from interfaces.kafka import ALLOW, DENY
from operations.backups import put_back, save
from operations.linking import restart_with
from positions import DELETE, commit_position
from sequence import scene
from test_link_status import commit, line, linked, problems, promote
from verdicts import Refused

from lib import raw, security, until

SAFE = 'A failover would lose, repeat and expose nothing.'
GROUP = 32
ROUNDS_S = 30  # the link has compared both sides by then


def standby_of(s, options=(), **setup):
    for topic in 't1', 't2':
        s.admin('kafka').create(topic, 1, {})
        until(lambda topic=topic: s.admin('kafka').produce(topic, 'k1', ['x'] * 10) == 0)
    until(lambda: commit(s, 4) or True)

    link = linked(s, s.open_other(**setup), s, {'follow': '*', **dict(options)})
    time.sleep(ROUNDS_S)
    return link


def fail_over(s, link):
    s.brokers.stop('kill')
    until(lambda: link.ask('POST', '/promote', body={'topics': '*', 'force': True})['done'])
    time.sleep(1)


def commit_at(side):
    return side.admin('kafka').commits('g').get(('t1', 0))


def ways_to_read(side, topic, user='bob'):
    """Returns the interfaces through which the user sees a record."""
    kafka, web = side.client('kafka', 1, user), side.client('http', 1, user)
    ways = {
        'kafka': lambda: kafka.read(topic),
        'http': lambda: web.read(topic),
        'sql': lambda: web.sql(f'SELECT _value FROM {topic}')[0],
        'search': lambda: web.ask('GET /{}/_search', topic, q='x')['hits']['hits'],
        'search of all': lambda: [
            h for h in web.ask('GET /_search', q='x', size=99)['hits']['hits'] if h['_index'] == topic
        ],
    }

    def reads(call):
        try:
            return call()
        except Refused:
            return False

    return {name for name, call in ways.items() if reads(call)}


@scene()
def test_commits_follow_by_default(s):
    link = standby_of(s)
    assert link.status()['failover'] == SAFE and link.status()['failover_is_safe']

    fail_over(s, link)
    assert commit_at(link.owner) == 4


@scene()
def test_the_status_tells_of_commits_that_are_not_copied(s):
    link = standby_of(s, {'sync': ''})
    assert commit_at(link.owner) is None
    assert 'lose the commits of all groups' in link.status()['failover'] and not link.status()['failover_is_safe']


@scene()
def test_the_status_tells_of_a_missing_topic_and_of_an_outage(s):
    link = standby_of(s)
    link.owner.admin('kafka').create('taken', 1, {})
    s.admin('kafka').create('taken', 1, {})
    time.sleep(ROUNDS_S)
    assert link.status()['failover'] == 'A failover would lose 1 topic.'
    assert 'A failover would lose 1 topic' in str(link.owner.admin('http').ask('GET /admin/status')['problems'])

    link.set({'accept': 'topic:taken'})
    time.sleep(ROUNDS_S)
    assert link.status()['failover'] == SAFE

    link.proxy.down()
    time.sleep(ROUNDS_S)
    assert 'since the last contact' in link.status()['failover'] and not link.status()['failover_is_safe']


@scene(users=True)
def test_a_mirror_is_closed_until_its_acls_are_here(s):
    s.admin('kafka').set_denial('READ', 't1', True)
    link = standby_of(s)
    everything = ways_to_read(link.owner, 't1', 'admin')
    assert len(everything) == 5 and not ways_to_read(link.owner, 't1') | ways_to_read(link.owner, 't2')
    assert 'keep users out of' in link.status()['failover'] and 'link-waiting' in problems(link)

    with pytest.raises(Refused):
        link.owner.client('http', 1, 'bob').configure('t1', {'link.closed': None})

    link.set({'sync': 'groups,acls'})
    time.sleep(ROUNDS_S)
    assert (ways_to_read(link.owner, 't1'), ways_to_read(link.owner, 't2')) == (set(), everything)
    assert link.status()['failover'] == SAFE


@scene(users=True)
def test_a_mirror_stays_closed_on_a_node_without_logins(s):
    def reads(topic):
        return raw.Connection(link.owner.brokers.address_of(1)).fetch(topic, 0)[0] == 0

    link = standby_of(s, users=False)
    assert not reads('t1') and link.owner.admin('http').read('t1')
    with pytest.raises(Refused):
        deletion = {'Name': 'link.closed', 'ConfigOperation': 1, 'Value': None}
        resource = {'ResourceType': 2, 'ResourceName': 't1', 'Configs': [deletion]}
        link.owner.admin('kafka').call('IncrementalAlterConfigs', 1, Resources=[resource])

    link.set({'accept': 'open:t1'})
    time.sleep(ROUNDS_S)
    fail_over(s, link)
    assert reads('t1') and not reads('t2')

    link.owner.admin('http').configure('t2', {'link.closed': None})
    assert reads('t2')


@scene(users='added')
def test_a_mirror_is_closed_if_only_its_source_needs_a_login(s):
    def reads(topic):
        return raw.Connection(link.owner.brokers.address_of(1)).fetch(topic, 0)[0] == 0

    link = standby_of(s, users=False)
    assert not reads('t1') and 'clients here need none' in str(link.status()['differences'])

    link.set({'accept': 'open:t1'})
    time.sleep(ROUNDS_S)
    assert reads('t1') and not reads('t2')

    link.set({'accept': ''})
    time.sleep(ROUNDS_S)
    assert link.status()['failover'] == 'A failover would open 1 topic, keep users out of 1 topic.'


@scene(users=True)
def test_the_status_tells_of_a_grant_that_was_made_here(s):
    link = standby_of(s, {'sync': 'groups,acls'})
    link.owner.admin('kafka').set_grant('t1', True)
    time.sleep(ROUNDS_S)
    assert link.status()['failover'] == 'A failover would open 1 topic.'


@scene(users=True)
def test_a_topic_that_is_open_only_here_blocks_a_planned_move(s):
    link = standby_of(s, {'sync': 'groups,acls'})
    link.owner.brokers.stop('stop')
    link.owner.brokers.options['allow.everyone.if.no.acl.found'] = 'true'
    link.owner.start_nodes()
    for side in s, link.owner:
        side.admin('kafka').set_acl('bob', ALLOW, 'ALL', '*', False)
    time.sleep(ROUNDS_S)

    assert link.status()['failover'] == 'A failover would open 2 topics.'
    with pytest.raises(Refused, match='The source refuses them'):
        until(lambda: promote(link, 't2')[0])


@scene()
def test_a_throttled_link_calls_no_failover_safe(s):
    link = standby_of(s, {'bytes.per.second': '1000'})
    s.admin('kafka').produce('t1', 'k1', [random.Random(0).randbytes(100_000).hex()])
    time.sleep(3)
    s.admin('kafka').produce('t1', 'k1', ['behind'])
    time.sleep(10)
    assert link.status()['lag'] != 0 and not link.status()['failover_is_safe']


@scene(users=True)
def test_the_status_tells_of_topics_that_the_link_may_not_see(s):
    link = standby_of(s, {'sync': 'groups,acls', 'accept': 'acls:*,open:*'})
    for right in 'READ', 'DESCRIBE_CONFIGS':
        s.admin('kafka').set_acl('bob', ALLOW, right, 't1', True)
    s.admin('kafka').set_acl('bob', ALLOW, 'ALL', '*', False)
    options = link.owner.brokers.options
    restart_with(
        link.owner, {name: options[name] for name in options if 'link.' in name} | {'link.l.sasl.username': 'bob'}
    )
    time.sleep(ROUNDS_S)
    assert "any topics that the link's user may not see" in link.status()['failover']

    link.set({'follow': 't1'})
    time.sleep(ROUNDS_S)
    assert 'hidden:' not in str(link.status()['differences'])


@scene()
def test_a_mirror_closes_when_its_source_gets_an_authorizer(s):
    def reads():
        return raw.Connection(link.owner.brokers.address_of(1)).fetch('t1', 0)[0] == 0

    link = standby_of(s, {'sync': ''})
    assert reads()

    s.brokers.stop('stop')
    s.brokers.options |= {'authorizer.class.name': security.AUTHORIZER, 'super.users': 'User:ANONYMOUS'}
    s.start_nodes()
    time.sleep(ROUNDS_S)
    assert not reads()


@scene(users=True, fast=True)
def test_a_promoted_scheduling_topic_keeps_its_owner(s):
    """carol has only a grant by name, so she writes with bob's rights."""
    link = standby_of(s, {'sync': 'groups,acls'})
    s.client('kafka', 1, 'bob').create('later', 1, {'schedule.target': 't1'})
    s.admin('kafka').set_acl('carol', ALLOW, 'WRITE', 'later', True)
    s.admin('kafka').set_denial('WRITE', 't1', True)
    time.sleep(ROUNDS_S)

    fail_over(s, link)
    for user in 'bob', 'carol':
        with pytest.raises(Refused, match=r'^\(29,'):
            link.owner.client('kafka', 1, user).produce('later', 'k1', ['refused'])

    link.owner.admin('kafka').set_denial('WRITE', 't1', False)
    link.owner.client('kafka', 1, 'carol').produce('later', 'k1', ['due'])
    time.sleep(ROUNDS_S)
    assert len(link.owner.admin('kafka').read('t1')) == 11


@scene(users=True)
def test_a_later_topics_grant_opens_no_old_mirror(s):
    source = s.admin('kafka')
    for topic in 't1', 't2':
        source.set_grant(topic, True)
    link = standby_of(s, {'sync': 'acls'})

    source.delete('t1')
    for topic in 't1', 't2':
        source.set_acl('bob', ALLOW, 'READ', topic, True)
    source.create('t1', 1, {})
    time.sleep(ROUNDS_S)
    assert not ways_to_read(link.owner, 't1') and ways_to_read(link.owner, 't2')


@scene(users=True)
def test_a_mirror_of_dead_letters_has_no_more_readers_than_its_source(s):
    def reject(topic):
        web = s.admin('http')
        job = until(lambda: web.ask('POST /_queues/q/take', topic=topic, limit=1, wait='1s')['jobs'])[0]
        web.ask('POST /_queues/q/ack', body=job['receipt'], outcome='reject')
        time.sleep(2 * ROUNDS_S)

    s.admin('kafka').set_denial('READ', 't2', True)
    link = standby_of(s, {'sync': 'groups,acls'})
    reject('t1')
    assert link.owner.client('kafka', 1, 'bob').read('dlq.q')

    reject('t2')
    with pytest.raises(Refused):
        link.owner.client('kafka', 1, 'bob').read('dlq.q')
    assert 'deadletterqueue' not in str(link.status()['differences'])


@scene(users=True)
def test_a_promoted_queue_keeps_the_owner_of_its_dead_letters(s):
    def take(side):
        return until(lambda: side.admin('http').ask('POST /_queues/q/take', topic='t2', limit=1, wait='1s')['jobs'])[0]

    s.admin('kafka').create('dlq.failed', 1, {'errors.deadletterqueue.group.enable': 'true'})
    s.client('kafka', 1, 'bob').configure('q', {'errors.deadletterqueue.topic.name': 'dlq.failed'}, GROUP)
    s.admin('kafka').set_denial('WRITE', 'dlq.failed', True)
    link = standby_of(s, {'sync': 'groups,acls'})
    assert 'deadletterqueue' not in str(link.status()['differences'])

    fail_over(s, link)
    link.owner.admin('http').ask('POST /_queues/q/ack', body=take(link.owner)['receipt'], outcome='reject')
    time.sleep(ROUNDS_S)
    assert 'User:bob lacks the permission WRITE' in str(link.owner.admin('http').ask('GET /admin/groups/q'))


@scene(users=True)
def test_a_mirror_closes_if_its_denial_goes_before_its_source(s):
    s.admin('kafka').set_denial('READ', 't1', True)
    link = standby_of(s, {'sync': 'acls'})

    s.admin('kafka').set_denial('READ', 't1', False)
    time.sleep(ROUNDS_S)
    assert ways_to_read(link.owner, 't1')

    link.owner.brokers.stop('kill')
    link.owner.start_nodes()
    for topic in 't1', 't2':
        s.admin('kafka').delete(topic)
    time.sleep(ROUNDS_S)
    assert not ways_to_read(link.owner, 't1') and ways_to_read(link.owner, 't2')


@scene(users=True)
def test_an_emptied_source_changes_no_acl(s):
    s.brokers.stop('stop')
    save(s, 'empty', s.brokers.path(1, 'data'))
    s.start_nodes()
    s.admin('kafka').set_grant('t1', True)
    link = standby_of(s, {'sync': 'acls'})

    s.brokers.stop('kill')
    put_back(s, 'empty', s.brokers.path(1, 'data'))
    s.start_nodes()
    s.admin('kafka').create('events', 1, {})
    time.sleep(3 * ROUNDS_S)
    assert link.owner.admin('kafka').grants() == {'t1'} and 'acls:source' in str(link.status()['notes'])

    link.set({'accept': 'acls:source'})
    time.sleep(ROUNDS_S)
    assert link.owner.admin('kafka').grants() == set()


@scene()
def test_no_client_takes_the_name_of_a_mirror(s):
    link = standby_of(s)
    raw.Connection(link.owner.brokers.address_of(1)).metadata('later')
    with pytest.raises(Refused, match=r'The link l will copy it.*topic create'):
        link.owner.admin('http').produce('later', 'k1', ['x'])

    s.admin('http').produce('later', 'k1', ['theirs'])
    time.sleep(ROUNDS_S)
    assert [value for *_, value in link.owner.admin('http').read('later')] == ['theirs']

    fail_over(s, link)
    link.owner.admin('http').produce('own', 'k1', ['x'])


@scene()
def test_a_failover_rewinds_a_job_whose_output_has_no_mirror(s):
    link = standby_of(s)
    s.admin('kafka').delete('t2')
    s.admin('kafka').create('t2', 1, {})
    until(lambda: s.admin('kafka').produce('t2', 'k1', ['invoice']) == 0)
    commit(s, 9)
    time.sleep(2 * ROUNDS_S)

    fail_over(s, link)
    assert commit_at(link.owner) == 4


@scene()
def test_a_trial_on_the_standby_does_not_end_the_copying(s):
    link = standby_of(s)
    until(lambda: commit(link.owner, 7) or True)
    commit(s, 6)
    time.sleep(ROUNDS_S)
    assert commit_at(link.owner) == 7 and line(link).startswith('moved')

    commit(s, 9)
    time.sleep(ROUNDS_S)
    fail_over(s, link)
    assert commit_at(link.owner) == 9


@scene()
def test_a_planned_promotion_waits_for_an_open_job_before_finished_ones(s):
    def work(outcomes):
        web = s.admin('http')
        jobs = until(lambda: web.ask('POST /_queues/q/take', topic='t2', limit=10, wait='1s')['jobs'])
        for job, outcome in zip(jobs, outcomes, strict=True):
            web.ask('POST /_queues/q/ack', body=job['receipt'], outcome=outcome)
        s.brokers.stop('stop')  # the worker leaves its group
        s.start_nodes()
        time.sleep(3 * ROUNDS_S)

    link = standby_of(s)
    work(['release'] + 9 * ['accept'])
    assert 'repeat work of 1 group' in link.status()['failover']
    with pytest.raises(Refused, match='finished jobs behind its open job at offset 0'):
        until(lambda: promote(link, 't2')[0])

    work(['accept'])
    until(lambda: promote(link, 't2')[0])
    assert link.owner.admin('http').commits('q') == {('t2', 0): 10}


@scene()
def test_a_group_keeps_its_options(s):
    def here():
        resource = {'ResourceType': GROUP, 'ResourceName': 'q', 'ConfigurationKeys': list(options)}
        (found,) = link.owner.admin('kafka').call('DescribeConfigs', 1, Resources=[resource])['Results']
        return {c['Name'].decode(): c['Value'].decode() for c in found['Configs']}

    options = {'share.isolation.level': 'read_committed', 'share.delivery.count.limit': '3'}
    link = standby_of(s)
    s.admin('kafka').configure('q', options, GROUP)
    time.sleep(ROUNDS_S)
    assert here() == options  # before its first worker

    until(lambda: s.admin('http').ask('POST /_queues/q/take', topic='t2', limit=1, wait='1s')['jobs'])
    link.set({'accept': 'share.delivery.count.limit:q'})
    s.admin('kafka').configure(
        'q', {'share.isolation.level': 'read_uncommitted', 'share.delivery.count.limit': '4'}, GROUP
    )
    time.sleep(ROUNDS_S)
    assert here() == options | {'share.isolation.level': 'read_uncommitted'}

    link.set({'accept': ''})
    deletion = {'Name': 'share.delivery.count.limit', 'ConfigOperation': 1, 'Value': None}
    resource = {'ResourceType': GROUP, 'ResourceName': 'q', 'Configs': [deletion]}
    s.admin('kafka').call('IncrementalAlterConfigs', 1, Resources=[resource])
    time.sleep(ROUNDS_S)
    assert here()['share.delivery.count.limit'] == '5'


@scene()
def test_the_status_tells_of_a_topic_that_the_star_leaves_out(s):
    s.admin('kafka').create('_orders', 1, {})
    link = standby_of(s)
    assert link.status()['failover'] == 'A failover would lose 1 topic.' and '_orders' in str(
        link.status()['differences']
    )

    link.set({'follow': '*,!_orders'})
    time.sleep(ROUNDS_S)
    assert link.status()['failover'] == SAFE


@scene()
def test_the_status_tells_of_a_running_group_that_a_trial_has_put_ahead(s):
    link = standby_of(s)
    until(lambda: commit(link.owner, 10) or True)
    for offset in 5, 6, 7:
        commit(s, offset)
        time.sleep(4)
    assert link.status()['failover'] == 'A failover would skip records for 1 group.'


@scene()
def test_a_retry_is_stored_once_if_the_source_has_grown_before_the_link(s):
    def write_all(side):
        for once in range(1, 9):
            side.admin('http').produce('grown', None, [f'v{once}'], once=once)

    s.admin('kafka').create('grown', 1, {})
    write_all(s)
    s.admin('kafka').grow('grown', 4)
    link = standby_of(s)

    fail_over(s, link)
    write_all(link.owner)
    assert len(link.owner.admin('http').read('grown')) == 8


@scene()
def test_a_retry_after_a_failover_is_stored_once(s):
    link = standby_of(s)
    s.admin('http').produce('t1', 'k1', ['mirrored'], once=1)
    time.sleep(1)
    link.proxy.down()
    s.admin('http').produce('t1', 'k1', ['lost'], once=2)

    fail_over(s, link)
    link.owner.brokers.stop('kill')
    link.owner.start_nodes()
    for once, value in (1, 'mirrored'), (2, 'lost'):
        link.owner.admin('http').produce('t1', 'k1', [value], once=once)
    assert [value for *_, value in link.owner.admin('http').read('t1')[10:]] == ['mirrored', 'lost']


@scene()
def test_a_promoted_standby_is_a_safe_source(s):
    """It has stored a covered commit, in a group that looks like a producer's."""
    link = standby_of(s)
    s.admin('kafka').delete('t2')
    s.admin('kafka').create('t2', 1, {})
    commit(s, 9)
    time.sleep(2 * ROUNDS_S)
    fail_over(s, link)

    back = linked(s, s.open_other(), link.owner, {'follow': '*'})
    time.sleep(ROUNDS_S)
    assert back.status()['failover'] == SAFE


@scene()
def test_a_deleted_position_is_no_risk(s):
    s.link = link = standby_of(s)
    commit_position(s, 7)
    time.sleep(ROUNDS_S)
    assert link.status()['failover'] == 'A failover would repeat records of 1 producer.'

    commit_position(s, DELETE)
    time.sleep(ROUNDS_S)
    assert link.status()['failover'] == SAFE


@scene()
def test_a_gone_topic_does_not_hide_the_lag_of_the_others(s):
    link = standby_of(s, {'bytes.per.second': '1000'})
    s.admin('kafka').delete('t2')
    time.sleep(ROUNDS_S)
    assert link.status()['failover'] == 'A failover would lose any later records of 1 stopped partition.'

    for seed in range(3):
        s.admin('kafka').produce('t1', 'k1', [random.Random(seed).randbytes(10_000).hex()])
    until(lambda: re.search(r'would lose \d offsets?, lose any later records of 1', link.status()['failover']))

    link.proxy.down()
    time.sleep(ROUNDS_S)
    assert re.search('at least|since the last contact', link.status()['failover'])


@scene()
def test_a_link_without_mirrors_has_a_verdict(s):
    link = linked(s, s.open_other(), s, {'follow': 'oders'})
    time.sleep(ROUNDS_S)
    assert link.status()['failover'] == 'A failover would lose any topics of the source, since none has a copy.'

    link.owner.admin('kafka').create('orders', 1, {})
    s.admin('kafka').create('orders', 1, {})
    link.set({'follow': 'orders'})
    time.sleep(ROUNDS_S)
    assert link.status()['failover'] == 'A failover would lose 1 topic.' and not link.status()['failover_is_safe']


@scene()
def test_a_paused_link_has_no_note_of_an_earlier_outage(s):
    link = standby_of(s)
    link.proxy.down()
    time.sleep(ROUNDS_S)
    assert link.status()['notes']

    link.set({'paused': 'true'})
    time.sleep(ROUNDS_S)
    assert link.status()['notes'] == []


@scene()
def test_the_status_tells_of_an_idle_group_that_is_ahead(s):
    link = standby_of(s)
    until(lambda: commit(link.owner, 10) or True)
    time.sleep(ROUNDS_S)
    assert link.status()['failover'] == 'A failover would skip records for 1 idle group that may not have moved here.'

    join = {'GroupId': 'g', 'MemberId': 'm', 'RebalanceTimeoutMs': 60000, 'TopicPartitions': []}
    join |= {'MemberEpoch': 0, 'SubscribedTopicNames': ['t1']}
    link.owner.wait(lambda: link.owner.admin('kafka').call('ConsumerGroupHeartbeat', 1, **join), 'no member joins')
    time.sleep(ROUNDS_S)
    assert link.status()['failover'] == SAFE


@scene()
def test_the_status_lists_a_share_group_that_the_source_has_deleted(s):
    link, web = standby_of(s), s.admin('http')
    for job in until(lambda: web.ask('POST /_queues/q/take', topic='t2', limit=10, wait='1s')['jobs']):
        web.ask('POST /_queues/q/ack', body=job['receipt'], outcome='accept')
    s.brokers.stop('stop')  # the worker leaves its group
    s.start_nodes()
    time.sleep(3 * ROUNDS_S)
    assert 'commits:q' not in str(link.status()['differences'])

    s.admin('kafka').delete_group('q')
    time.sleep(ROUNDS_S)
    assert 'commits:q' in str(link.status()['differences'])


@scene()
def test_an_old_source_takes_no_name_after_a_failover(s):
    link = standby_of(s)
    fail_over(s, link)
    assert 'failover' not in link.status()

    s.start_nodes()
    for topic in 'orders', 'late':
        s.admin('http').produce(topic, 'k1', ['old'])
    time.sleep(ROUNDS_S)
    link.owner.admin('http').produce('orders', 'k1', ['new'])
    assert link.status()['partitions'] == [] and 'promoting=' in str(link.status()['notes'])

    link.set({'promoting': None})
    time.sleep(ROUNDS_S)
    assert [value for *_, value in link.owner.admin('http').read('late')] == ['old']


@scene(users=True)
def test_a_promotion_tells_that_users_are_not_copied(s):
    link = standby_of(s, {'sync': 'groups,acls'})
    assert 'users and quotas are not copied' in until(lambda: (last := promote(link, '*'))[0] and last[1])


@scene(seeds=3)
def test_a_promotion_can_be_repeated_after_its_node_has_died(s):
    link, order = standby_of(s), {'topics': '*', 'force': True}
    standby = link.owner

    for delay_s in 0, 0.001, 0.01, 0.1, 0.3:
        link.ask('POST', '/promote', body=order)
        time.sleep(delay_s)
        standby.brokers.stop('kill')
        standby.start_nodes()
        assert len(link.status()['partitions']) in (0, 2)

    until(lambda: link.ask('POST', '/promote', body=order)['done'])
    assert all(standby.admin('kafka').produce(topic, 'k1', ['x']) > 10 for topic in ('t1', 't2'))
    assert commit_at(standby) == 4


@scene()
def test_a_large_batch_crosses_a_slow_network_or_the_status_tells_why_not(s):
    def slowly(response):
        time.sleep(len(response) / 1000)
        return response

    link = standby_of(s, {'sync': ''})
    link.proxy.translate = lambda request: (request, slowly)
    time.sleep(2)  # the fetch under way is not slowed
    s.admin('kafka').produce('t1', 'k1', [random.Random(0).randbytes(150_000).hex()])
    time.sleep(200)
    assert 'too slow for the next batch' in str(link.status()['partitions']) and link.status()['lag'] is None

    time.sleep(700)
    assert len(link.owner.admin('kafka').read('t1')) == 11


@scene(users=True)
def test_the_status_tells_of_a_topic_that_a_denial_hides_from_the_link(s):
    security.allow(security.connect(s.brokers.address_of(1), 'admin'), 'bob', 'ALL', 'cluster')
    s.admin('kafka').set_denial('ALL', 'secret', True)
    s.admin('kafka').set_acl('carol', DENY, 'ALL', 'other', True)
    s.admin('kafka').create('secret', 1, {})
    link = standby_of(s, {'sasl.username': 'bob', 'sync': 'groups,acls'})
    verdict = link.status()['failover']
    assert verdict == "A failover would lose any topics that the link's user may not see.", verdict

    link.set({'follow': '*,!secret'})
    time.sleep(ROUNDS_S)
    assert link.status()['failover'] == SAFE
