"""A link's status and problems tell when to act, and only then."""

import time

import pytest
from operations.linking import Link, connect, restart_with
from operations.topics import id_text
from reference import KEYS, Topic
from sequence import Sequence, scene
from verdicts import Refused

from lib import until


def linked(s, owner, remote, options):
    proxy, address = connect(owner, remote)
    restart_with(owner, address | {f'link.l.{name}': value for name, value in options.items()})
    return Link(s, remote, owner, proxy)


def followed(s, follow='*', sync='groups'):
    """The group g has read one record of each topic."""
    for topic in 't1', 't2':
        s.create(topic=topic)
    for topic in 't1', 't2':
        s.admin('kafka').produce(topic, 'k1', ['x'] * 100)
        until(lambda topic=topic: commit(s, 1, topic) or True)
    return linked(s, s.open_other(), s, {'follow': follow, 'sync': sync})


def commit(s, offset, topic='t1'):
    s.admin('kafka').commit('g', topic, 0, offset)


def line(link):
    return ''.join(f'{group["state"]}. {group["reason"]}' for group in link.status().get('groups', []))


def problems(link):
    return [problem['code'] for problem in link.owner.admin('http').ask('GET /admin/status')['problems']]


def promote(link, topics='t1'):
    time.sleep(1)
    response = link.ask('POST', '/promote', body={'topics': topics})
    return response['done'], str(response)


@scene()
def test_a_group_without_members_is_active_while_it_commits(s):
    link = followed(s)
    for second in range(40):
        commit(s, 1 + second // 5)
        time.sleep(1)
        assert not line(link).startswith('ready')
        if second == 20:
            link.owner.restart()
    assert line(link) == 'active. It still commits at the source.'

    for second in range(30):
        commit(s, 10 + second // 5)
        is_done, said = promote(link)
        assert not is_done
    assert 'Group g still commits' in said

    # Its commits in another topic do not hold this one back.
    until(lambda: commit(s, next(s.numbers), 't2') or promote(link)[0])
    assert link.owner.admin('kafka').commits('g')['t1', 0] == 15
    until(lambda: line(link).startswith('ready'))


@scene()
def test_ready_rests_on_a_look_after_the_question(s):
    link = followed(s)
    for offset in 2, 3, 4:
        until(lambda: line(link).startswith('ready'))
        commit(s, offset)
        assert not line(link).startswith('ready')

    until(lambda: line(link).startswith('ready'))
    s.brokers.pause(1)
    assert line(link).startswith('waiting. The source has not confirmed')


def check_late_commit(s, link):
    time.sleep(15)
    assert problems(link) == []

    commit(s, 40)
    for _ in 'before', 'after a restart':
        time.sleep(20)
        (note,) = link.status()['notes']
        assert note['subject'] == 'group g' and 'offset 40 in partition 0 of the promoted topic t1' in note['reason']
        assert problems(link) == ['link-waiting'] and not line(link).startswith('ready')
        link.owner.restart()

    for offset in 40, 0:  # the remedy, and a replay on purpose
        until(lambda offset=offset: commit(link.owner, offset) or True)
        time.sleep(15)
        assert problems(link) == []


@scene()
def test_a_late_commit_is_reported_between_waves(s):
    link = followed(s)
    until(lambda: line(link) and promote(link)[0])
    check_late_commit(s, link)


@scene()
def test_a_late_commit_is_reported_after_the_last_wave(s):
    link = followed(s, sync='retention')
    until(lambda: len(link.status()['partitions']) == 2)
    until(lambda: promote(link, '*')[0])
    check_late_commit(s, link)


@scene()
def test_a_group_names_its_topics_without_a_copy(s):
    link = followed(s, 't1')
    until(lambda: line(link).startswith('ready'))
    assert 'has not copied its commits in t2.' in line(link)

    link.owner.create(topic='t2')
    link.set({'follow': 't1,t2'})
    until(lambda: line(link).startswith('waiting'))
    assert 'commits in t2.' in line(link)
    until(lambda: 'Group g also reads other topics' in promote(link)[1])


@scene()
def test_a_silent_source_ends_each_good_verdict(s):
    link = followed(s)
    until(lambda: line(link).startswith('ready'))

    s.brokers.pause(1)
    time.sleep(15)
    assert line(link) == ''
    time.sleep(30)
    assert link.status()['state'] == 'waiting'


@scene(nodes=3)
def test_housekeeping_and_a_clusters_defaults_are_no_problem(s):
    link = followed(s)
    until(lambda: line(link).startswith('ready'))
    s.admin('kafka').delete_group('g')
    time.sleep(30)

    causes = {d['name']: d.get('cause_id') for d in link.status()['differences'] if not d['accepted']}
    assert problems(link) == []
    assert causes['min.insync.replicas:t1'] == causes['min.insync.replicas:t2'] != causes['commits:g']


@scene()
def test_broker_options_that_keep_less_are_differences(s):
    keeps_more = {'offsets.retention.minutes': 525600, 'log.retention.hours': -1, 'delete.topic.enable': 'false'}
    s.restart(options=keeps_more | {'producer.id.expiration.ms': 60000})
    link = followed(s)
    time.sleep(30)

    assert {d['name']: d['blocks'] for d in link.status()['differences'] if not d['accepted']} == {
        'broker:offsets.retention.minutes': True,
        'broker:log.retention.ms': False,
        'broker:delete.topic.enable': False,
    }
    with pytest.raises(Refused, match='525600 at the source, and 10080 here'):
        until(lambda: promote(link)[0])

    link.set({'accept': 'broker:offsets.retention.minutes'})
    time.sleep(30)
    assert problems(link) == []
    until(lambda: 'Difference broker:delete.topic.enable' in promote(link)[1])


@scene()
def test_an_edge_resumes_once_its_targets_topic_is_restored(s):
    def row():
        return link.status()['partitions'][0]

    def produce(*keys):
        for key in keys:
            s.admin('kafka').produce('t1', key, ['x'])
        until(lambda: row()['lag'] == 0)

    s.create()
    centre = s.open_other()
    centre.admin('kafka').create('t1', 3, {'compression.type': 'uncompressed'})
    link = linked(s, s, centre, {'forward': 't1'})
    produce(*KEYS, *KEYS)

    for restarts in False, True:
        topic_id = centre.admin('kafka').topics()['t1'][0]
        centre.admin('kafka').delete('t1')
        time.sleep(130)
        assert row()['state'] == 'diverged'
        if restarts:
            s.brokers.stop('kill')

        centre.admin('http').restore('t1', id_text(Topic('t1', [], {}, topic_id)), True, False)
        if restarts:
            s.start_nodes()
        time.sleep(130)
        assert (row()['state'], row()['lost'], row()['resent']) == ('forwarding', 0, 0)
        produce('k1')

    assert len(centre.admin('kafka').read('t1')) == 2 * len(KEYS) + 2


def fill_backlog(s, full):
    def produce(size):
        s.admin('kafka').produce('t1', 'k1', ['x' * size])
        time.sleep(45)
        return set(problems(link)) - {'link-waiting'}, ' '.join(link.status()['warnings'])

    s.create()
    link = linked(s, s, s.open_other(), {'forward': 't1', 'backlog.bytes': 100000, 'backlog.full': full})
    link.proxy.down()
    assert produce(5000) == produce(65000) == (set(), '')

    codes, warnings = produce(10000)
    assert codes == {'backlog-high'} and 'above 75 %' in warnings

    for size in (21000,) if full == 'refuse' else (21000, 10):
        codes, warnings = produce(size)
        assert codes == {'backlog-full'} and 'has reached backlog.bytes' in warnings

    link.proxy.up = True
    time.sleep(60)
    assert link.status()['warnings'] == []
    return link


@scene()
def test_a_backlog_warns_before_it_is_full(s):
    assert problems(fill_backlog(s, 'refuse')) == []


@scene()
def test_dropped_records_stay_a_problem_after_the_outage(s):
    assert problems(fill_backlog(s, 'drop')) == ['link-dropped']


def test_acls_change_between_the_waves_of_a_cluster():
    with Sequence(seeds=1, fast=True, users=True) as s:
        s.create()
        s.create(topic='t2')
        s.grant(topic='t2')
        s.follow_with_cluster()
        s.wave(fence=True)
        s.standby_node()
        s.revoke()
        s.wave(topic='t2', thaw=True, fence=True)


def test_the_queue_of_a_standby_cluster_is_compared():
    with Sequence(fast=True, seed=7000001) as s:
        s.create()
        s.produce()
        s.take()
        s.follow_with_cluster(sync='groups')
        s.standby_status()


def test_a_standby_keeps_its_acls_while_its_source_is_empty():
    with Sequence(seeds=1, fast=True, users=True) as s:
        s.create()
        s.grant()
        s.follow()
        s.come_back_empty()
        s.revoke()
        s.standby_status()
