"""Topics are promoted one after the other, while the source's ACLs, topics and schemas change."""

import contextlib
import time

from operations.linking import Link, connect
from sequence import scene
from verdicts import Refused

from lib import security, until
from lib.messages import call
from lib.registry import record

SETTLED_S = 30  # several rounds, and a comparison
FENCE = 'deny shop WRITE topic first'
OPEN = {'allow.everyone.if.no.acl.found': 'true'}


def fields(text):
    """Takes 'deny eve READ topic pay*', and perhaps a host behind it."""
    permission, user, operation, resource, name, *host = text.split()
    is_prefix = name != '*' and name.endswith('*')
    named = {
        'ResourceType': security.RESOURCES[resource],
        'ResourceName': name[:-1] if is_prefix else name,
        'Principal': f'User:{user}',
        'Host': host[0] if host else '*',
    }
    right = {'Operation': security.OPERATIONS[operation], 'PermissionType': 2 if permission == 'deny' else 3}
    as_filter = {f'{key}Filter': value for key, value in named.items()} | {'PatternTypeFilter': 3 + is_prefix}
    return named | right | {'ResourcePatternType': 3 + is_prefix}, as_filter | right


class Side:
    def __init__(self, session):
        self.session = session

    @property
    def kafka(self):
        return self.session.admin('kafka')

    def call(self, api, **request):
        with contextlib.closing(security.connect(self.session.brokers.address_of(1), 'admin')) as c:
            return call(c, api, 1, **request)

    def add(self, *acls):
        results = self.call('CreateAcls', Creations=[fields(acl)[0] for acl in acls])['Results']
        assert not any(result['ErrorCode'] for result in results)

    def remove(self, *acls):
        results = self.call('DeleteAcls', Filters=[fields(acl)[1] for acl in acls])['FilterResults']
        assert all(result['MatchingAcls'] for result in results)

    def has(self, *acls):
        return [acl for acl in acls if self.call('DescribeAcls', **fields(acl)[1])['Resources']]

    def create(self, *topics):
        with contextlib.closing(security.connect(self.session.brokers.address_of(1), 'admin')) as c:
            for topic in topics:
                assert c.create_topic(topic) == 0

    def commit(self, group, topic, offset):
        self.session.wait(lambda: self.kafka.commit(group, topic, 0, offset), 'no commit')


class Waves(Link):
    def __init__(self, s, *acls, topics=('first', 'second'), options=(), nodes=1):
        proxy, connection = connect(s, s)
        other = s.open_other(connection | dict(options), nodes=nodes)
        super().__init__(s, other, other, proxy)
        self.old, self.new = Side(s), Side(other)
        self.old.create(*topics)
        self.old.add(*acls)
        self.set({'follow': '*', 'sync': 'groups,retention,acls'})
        time.sleep(SETTLED_S)

    def order(self, topics, **more):
        time.sleep(1)
        return self.ask('POST', '/promote', body={'topics': topics, **more})

    def begin(self, topics):
        until(lambda: self.order(topics)['waiting'], 'the promotion does not wait')

    def promote(self, topics, **more):
        """Returns the report, or the refusal."""
        try:
            return str(until(lambda: self.order(topics, **more).get('report'), self.status))
        except Refused as refusal:
            return str(refusal)

    def settled(self, *acls):
        time.sleep(SETTLED_S)
        return self.new.has(*acls)

    def differences(self):
        time.sleep(SETTLED_S)
        return {one['name']: one for one in self.status()['differences']}

    def blockers(self):
        return {name for name, one in self.differences().items() if one['blocks']}


@scene(users=True)
def test_only_the_acls_of_mirrors_follow(s):
    kept = ['allow shop WRITE topic first', 'allow shop READ topic fi*', 'allow shop READ group g']
    revoked, granted = 'allow eve READ topic second', ['deny eve WRITE topic second', 'allow ann READ topic sec*']
    fences = [FENCE, 'deny shop WRITE topic *', 'deny shop READ group g', 'deny shop WRITE transactional-id x']
    shared = ['allow ann READ group h', 'allow ann ALTER cluster kafka-cluster']
    w = Waves(s, *kept, revoked, nodes=3)
    assert 'first is promoted' in w.promote('first')

    w.old.remove(*kept, revoked)
    w.old.add(*granted, *fences, *shared)
    assert w.settled(*kept, revoked, *granted, *fences, *shared) == kept + granted
    assert not w.status()['notes'] and not w.blockers()
    assert (
        "At the source: 'DENY WRITE to User:shop from *' on topic first" in w.differences()['acls:promoted']['reason']
    )

    w.set({'promoting': None})
    assert w.settled(*kept, *fences, *shared) == kept[:2] + shared


@scene(users=True)
def test_a_promoted_topic_stays_for_good(s):
    grant = 'allow shop WRITE topic first'
    w = Waves(s, grant)
    w.promote('first')
    w.set({'promoting': None})
    before = w.new.kafka.topics()['first']

    w.old.kafka.grow('first', 2)
    w.old.commit('g', 'first', 0)
    w.old.call(
        'IncrementalAlterConfigs',
        Resources=[
            {'ResourceType': 2, 'ResourceName': 'first', 'Configs': [{'Name': 'retention.ms', 'Value': '987654321'}]}
        ],
    )
    time.sleep(SETTLED_S)
    w.old.kafka.delete('first')
    w.old.remove(grant)
    assert w.settled(grant) and w.new.kafka.topics()['first'] == before
    assert not w.other.wait(lambda: w.new.kafka.commits('g'), 'no commits')
    assert '987654321' not in str(
        w.new.call(
            'DescribeConfigs', Resources=[{'ResourceType': 2, 'ResourceName': 'first', 'ConfigurationKeys': None}]
        )
    )

    w.new.kafka.delete('first')
    assert w.settled(grant), 'a restore would lack it'


@scene(users=True)
def test_an_interrupted_promotion_keeps_its_fence_out(s):
    later = ['allow ann READ topic third', 'allow ann READ topic second2']
    w = Waves(s, topics=('first', 'second', 'third'))
    w.begin('*,!second,!third')
    w.old.add(FENCE)
    time.sleep(SETTLED_S)

    w.begin('sec*')
    w.old.add(later[0])
    until(lambda: w.order('sec*')['done'] or w.new.has(later[0]))
    assert w.new.has(later[0]), 'a promotion that waits holds up the ACLs of other topics'
    w.promote('sec*')

    w.old.create('second2')
    w.other.step('restart', {})
    time.sleep(SETTLED_S)
    w.old.add(later[1])
    assert w.settled(FENCE, *later) == later
    assert 'The ACLs of first are not copied' in str(w.status()['notes'])


@scene(users=True)
def test_a_wave_with_more_names_than_an_option_holds(s):
    names = [f'w{n:0240}' for n in range(70)]
    fence, grant = f'deny shop WRITE topic {names[-1]}', 'allow ann READ topic second'
    w = Waves(s, topics=(*names, 'second'))
    w.begin('w*')
    w.old.add(fence, grant)
    assert w.settled(fence, grant) == [grant]


@scene(users=True)
def test_a_standby_follows_all_acls_after_a_drill_and_a_rescue(s):
    acls = ['deny eve READ topic *', 'deny eve READ group g']
    w = Waves(s, topics=('drill', 'gone', 'second'))
    w.old.kafka.delete('gone')
    w.promote('drill,gone', force=True)
    w.set({'promoting': None})
    w.old.add(*acls)
    assert not w.settled(*acls)

    for side in w.old, w.new:
        side.kafka.delete('drill')
    assert w.settled(*acls) == acls


@scene(users=True)
def test_a_revocation_that_is_not_copied_blocks(s):
    revoked = 'allow eve READ topic *', 'allow eve ALTER cluster kafka-cluster'
    narrowed, denial = 'allow ann READ topic *', 'deny eve READ topic secret'
    w = Waves(s, *revoked, narrowed, denial, topics=('first', 'second', 'secret'))
    w.promote('first')
    w.new.add('allow own READ topic second')
    w.old.add('allow ann READ topic se*')
    w.old.remove(narrowed)
    assert not w.blockers() and 'User:own' in w.differences()['acls:local']['reason']

    w.old.remove(*revoked, denial)
    assert w.blockers() == {'access:second', 'acls:cluster'} and w.new.has(denial)
    assert "has deleted the ACL 'ALLOW READ to User:eve" in w.promote('second').replace('\\', '')

    w.new.remove(*revoked)
    assert not w.settled(denial)
    assert 'second is promoted' in w.promote('second')


@scene(users=True)
def test_the_last_acl_is_revoked(s):
    w = Waves(s, 'allow eve READ topic first', 'allow shop WRITE topic second')
    w.begin('*')
    w.old.remove(
        'allow eve READ topic first', 'allow shop WRITE topic second', 'allow bob ALL topic *', 'allow bob ALL group *'
    )
    assert w.blockers() == {'access:first'}
    assert 'User:shop' in w.differences()['acls:different']['reason']


@scene(users=True)
def test_a_denial_of_all_hosts_meets_a_grant_for_one(s):
    w = Waves(s, 'allow eve READ topic second 127.0.0.1')
    w.promote('first')
    w.old.add('deny eve READ topic *')
    assert w.blockers() == {'access:second'}


@scene(users=True)
def test_a_topic_that_is_open_by_default_is_named(s):
    w = Waves(s, 'allow eve READ topic second', options=OPEN)
    for side in w.old, w.new:
        side.remove('allow bob ALL topic *')
    report = w.promote('*')
    assert 'open:first' in report and 'open:second' not in report


@scene(users=True)
def test_a_mirror_keeps_its_acls_when_its_topic_is_retired(s):
    named, retired = 'allow ann READ topic named', 'allow ann READ topic pre*'
    shared, revoked = 'allow eve READ topic s*', 'allow eve READ topic second'
    topics = 'named', 'prefixed', 'shared', 'sealed', 'second'
    w = Waves(s, named, retired, shared, revoked, 'allow ann READ topic sealed', topics=topics, options=OPEN)
    for topic in topics[:-1]:
        w.old.kafka.delete(topic)
    w.old.remove('allow bob ALL topic *')
    w.new.remove('allow bob ALL topic *')
    w.old.remove(named, retired, shared, revoked)

    kept = [named, 'allow ann READ topic prefixed', 'allow eve READ topic shared']
    assert w.settled(*kept, retired, shared, revoked, 'allow eve READ topic sealed') == kept
    assert 'acls:kept' in w.differences() and w.blockers() == {'open:second'}  # only the source refuses all

    w.new.kafka.delete('named')
    assert not w.settled(named), 'a later topic of that name would inherit the grant'


@scene(users=True)
def test_a_revocation_reaches_a_retired_topics_mirror_that_stays_closed(s):
    revoked = 'allow ann READ topic first', 'allow ann READ topic sec*'
    w = Waves(s, *revoked, topics=('first', 'second', 'stays'))
    for topic in 'first', 'second':
        w.old.kafka.delete(topic)
    w.old.remove(*revoked, 'allow bob ALL topic *')
    assert not w.settled(*revoked, 'allow ann READ topic second', 'allow bob ALL topic first')


@scene(users=True)
def test_a_promotion_names_a_fence_that_came_too_early(s):
    grants = [f'allow shop WRITE topic {topic}' for topic in ('first', 'second', 'third')]
    w = Waves(s, *grants, topics=('first', 'second', 'third'))
    assert 'first is promoted, and takes records.' in w.promote('first')

    w.old.add('deny * WRITE topic second', 'deny shop WRITE topic third')
    time.sleep(SETTLED_S)
    report = w.promote('second')
    assert 'only super users may write' in report and 'DENY WRITE to User:*' in report
    assert 'takes records' not in report

    report = w.promote('third')
    assert 'takes records' in report and 'DENY WRITE to User:shop' in report


@scene(users=True)
def test_a_topic_without_a_mirror_holds_only_its_groups(s):
    def commits():
        time.sleep(2 * SETTLED_S)
        return {group: w.new.kafka.commits(group)['t1', 0] for group in groups}

    groups = 'other', 'reader', 'first'
    s.create()
    s.produce(count=3)
    w = Waves(s)
    w.promote('first')
    w.old.add('deny eve READ topic first*', 'deny eve READ topic coupons')
    w.old.create('first-log', 'coupons')
    w.old.commit('reader', 'first-log', 0)
    for group in groups:
        w.old.commit(group, 't1', 2)

    assert commits() == {'other': 2, 'reader': 0, 'first': 0}
    assert w.new.kafka.topics().keys() & {'first-log', 'coupons'} == {'coupons'}
    assert 'DENY READ to User:eve' in str(w.status()['notes'])

    w.set({'accept': '!lag:first-log'})
    w.old.commit('other', 't1', 3)
    assert commits()['other'] == 2
    w.new.add('deny eve READ topic first-log')
    assert commits() == {'other': 3, 'reader': 2, 'first': 2}


@scene(users=True)
def test_promotions_beside_a_topic_without_a_mirror(s):
    for topic in 't1', 't2':
        s.create(topic=topic)
        s.produce(topic=topic, count=3)
    w = Waves(s)
    w.old.commit('job', 't2', 1)
    w.promote('first')
    w.old.add('deny eve READ topic first*')
    w.old.create('first-output')
    w.old.commit('reader', 't1', 2)
    w.old.commit('job', 't2', 3)

    assert 't1 is promoted' in w.promote('t1')
    assert (w.new.kafka.commits('reader'), w.new.kafka.commits('job')) == ({('t1', 0): 2}, {('t2', 0): 3})
    w.promote('t2', force=True)
    assert w.new.kafka.commits('job') == {('t2', 0): 1}


@scene(users=True)
def test_a_promoted_topic_keeps_the_schemas_of_its_records(s):
    old = s.admin('http')
    s.wait(lambda: old.register('first-value', record(('cents', 'int', 0))), 'no schema is registered')
    w = Waves(s)
    w.promote('first')
    time.sleep(SETTLED_S)

    for query in '', '?permanent=true':
        old.ask(f'DELETE /registry/subjects/first-value{query}')
    time.sleep(SETTLED_S)
    assert 'cents' in w.other.admin('http').ask('GET /registry/schemas/ids/1')['schema']


@scene(users=True)
def test_a_promoted_topic_keeps_its_subject(s):
    def register(subject, field):
        return s.wait(lambda: old.register(subject, record((field, 'int', 0))), 'no schema is registered')

    def delete(subject, *queries):
        for query in queries:
            old.ask(f'DELETE /registry/subjects/{subject}{query}')

    def live():
        time.sleep(SETTLED_S)
        return {(v['subject'], v['id']) for v in w.other.admin('http').ask('GET /registry/schemas')}

    old = s.admin('http')
    for subject in 'first-key', 'first-value', 'first-value', 'first-eu-value', 'second-value':
        register(subject, f'field{next(s.numbers)}')
    delete('first-key', '')
    w = Waves(s)
    w.promote('first')

    delete('first-value', '/versions/2', '', '?permanent=true')
    for subject in 'first-eu-value', 'second-value':
        delete(subject, '')
    assert live() == {('first-value', 2), ('first-value', 3)}
    w.other.step('restart', {})
    assert live() == {('first-value', 2), ('first-value', 3)}

    anew = register('first-value', 'euros')
    assert live() == {('first-value', anew)} and w.other.admin('http').ask('GET /registry/schemas/ids/2')

    delete('first-value', '')
    w.promote('*')
    assert live() == {('first-value', anew)}
    w.other.admin('http').ask('DELETE /registry/subjects/first-value')
    assert not live()


@scene(users=True)
def test_the_registry_takes_schemas_after_the_last_wave(s):
    s.wait(lambda: s.admin('http').register('first-value', record(('cents', 'int', 0))), 'no schema is registered')
    w = Waves(s)
    for topics in 'first', '*':
        w.promote(topics)
        time.sleep(SETTLED_S)

    assert w.other.admin('http').register('second-value', record(('euros', 'int', 0))) == 2
