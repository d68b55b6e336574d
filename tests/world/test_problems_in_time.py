"""Problems that take minutes or days to show, or to end."""

import errno
import time

from disks import WRITE
from membership import order, settle, start_empty, status
from sequence import scene

from lib import leaders, raw, security, until
from lib.messages import call

MINUTE, HOUR, DAY = 60, 3600, 86400
CALM = {f'{name}.check.interval.ms': 20000 for name in ('log.retention', 'offsets.retention', 'producer.id.expiration')}


def codes(s, node, what='problems'):
    return [p['code'] for p in status(s, node)[what]]


def checked(s, node):
    return {(p['code'], p['node_id']) for p in s.client('http', node).ask('GET /admin/check')['problems']}


def connect(s, node=1):
    return raw.Connection(s.brokers.address_of(node))


def start_of(s, topic, node=1):
    return connect(s, node).end_offset(topic, at=-2)[1]


def restart(s, **options):
    s.brokers.stop('stop')
    s.brokers.changed = {name.replace('_', '.'): value for name, value in options.items()}
    s.brokers.start_all()


@scene(nodes=3, options=CALM)
def test_a_node_that_is_ahead_goes_by_the_majoritys_time(s):
    b = s.brokers
    s.replace_node(which=2, ahead_hours=720)
    for topic in 'kept', 'short':
        assert leaders.create_on(b, topic, [2], 10000) == 0
        assert connect(s, 2).produce(topic, raw.batch([b'x'])) == (0, 0)
    s.admin('kafka').configure('kept', {'retention.ms': '86400000'})
    s.admin('kafka').configure('short', {'retention.ms': '60000'})

    time.sleep(45)
    assert start_of(s, 'short', 2) == 0
    until(lambda: start_of(s, 'short', 2) == 1, 'nothing expires')
    assert [codes(s, node) for node in b.founders] == [[], ['clock-differs'], []]

    b.stop('kill')
    b.start(2)  # it hears no other clock
    time.sleep(MINUTE)
    b.start_all()
    settle(s)
    assert start_of(s, 'kept', 2) == 0 and codes(s, 2) == ['clock-differs']

    b.set_clock_error(2, -HOUR)
    time.sleep(15)
    assert [codes(s, node) for node in b.founders] == [[], ['clock-differs'], []]
    assert 'behind' in status(s, 2)['problems'][0]['cause']

    b.set_clock_error(2, 0)
    assert codes(s, 2) == []


@scene(options=CALM)
def test_a_grown_clusters_first_node_is_replaced(s):
    b = s.brokers
    s.create()
    s.produce()
    s.grow_to_cluster()
    assert {node for code, node in checked(s, 2) if code == 'peers-unset'} == {1}

    for how in 'kill', 'stop':
        b.stop(how, 1)
        b.start_all()
    assert b.log(1).count('list all nodes in cluster.peers') == 2 and 'replication.factor' not in b.log(1)

    b.kill(1)
    time.sleep(25)
    assert 'foreign-cluster' not in codes(s, 2)
    b.files.remove(b.path(1, 'data'))
    b.start(1)
    until(lambda: codes(s, 2)[0] == 'foreign-cluster')

    b.kill(1)
    start_empty(s, 1, address='same')
    until(lambda: 'foreign-cluster' not in codes(s, 2), 'a node that waits counts as a cluster')
    order(s, 'replace', 1)
    settle(s)
    s.produce()
    assert codes(s, 2) == [] and ('peers-unset', 1) not in checked(s, 2)


@scene(options=CALM)
def test_unread_records_are_reported_unasked(s):
    c = connect(s)
    assert c.create_topic('t', configs=[('retention.ms', '60000')]) == 0
    assert c.produce('t', raw.batch([b'x'] * 10)) == (0, 0)
    for group, offset in ('dead', 3), ('done', 10):
        until(lambda g=group, o=offset: c.commit(g, 't', o) is None)

    time.sleep(6 * MINUTE)
    assert '7 offsets were deleted before group dead' in s.brokers.log(1) and 'group done' not in s.brokers.log(1)

    connect(s).commit('dead', 't', 10)
    time.sleep(2 * MINUTE)
    assert '[unread-expired ended' in s.brokers.log(1)


@scene(options=CALM | {'expiry.grace.ms': '2h'})
def test_a_deletion_is_listed_for_its_whole_grace_period(s):
    s.create()
    s.produce()
    s.commit()
    restart(s, log_retention_ms=1000, offsets_retention_minutes=1)

    for seconds in 2 * MINUTE, 115 * MINUTE:
        time.sleep(seconds)
        subjects = {p['subject'] for p in status(s, 1)['problems'] if p['code'] == 'deletion-pending'}
        assert subjects == {'retention.ms of topic t1', 'offsets.retention.minutes'} and start_of(s, 't1') == 0
    assert s.brokers.log(1).count('[deletion-pending') == 2

    time.sleep(5 * MINUTE)
    assert codes(s, 1) == codes(s, 1, 'notes') == [] and start_of(s, 't1') == 1


@scene(options=CALM)
def test_a_manual_compaction_settles_a_new_policy(s):
    s.create()
    s.produce(count=3)
    restart(s, log_cleanup_policy='compact')
    until(lambda: codes(s, 1) == ['deletion-pending'])

    s.admin('http').ask('POST /admin/compaction')
    until(lambda: codes(s, 1) == [])


@scene(options=CALM | {'debug.lossy.disk': 'false'})
def test_a_restart_loop_ends_after_ten_minutes(s):
    def crash():
        s.brokers.kill(1, loss='none')
        s.brokers.start_all()
        return codes(s, 1)

    assert [crash() for _ in range(3)] == [[], [], ['restart-loop']]
    time.sleep(11 * MINUTE)
    assert codes(s, 1) == crash() == []


@scene(
    users=True, options=CALM | {'delegation.token.secret.key': 'k', 'delegation.token.expiry.check.interval.ms': 1000}
)
def test_a_jump_of_the_clock_deletes_no_token(s):
    def ask(api, **request):
        return call(security.connect(s.brokers.address_of(1), 'admin'), api, 3, **request)

    assert ask('CreateDelegationToken')['ErrorCode'] == 0
    s.brokers.set_clock_error(1, 30 * DAY)
    time.sleep(MINUTE)
    s.brokers.set_clock_error(1, 0)
    assert len(ask('DescribeDelegationToken', Owners=None)['Tokens']) == 1


@scene(nodes=3, options=CALM)
def test_a_leader_that_cannot_finish_its_restart_leads_nothing(s):
    b = s.brokers
    assert leaders.create_on(b, 't', [1, 2, 3], 10000) == 0
    until(lambda: connect(s).produce('t', raw.batch([b'kept'])) == (0, 0))

    for node in 1, 2:
        b.disk(node).fail(WRITE, error=errno.ENOSPC)
    b.kill(1)
    b.start(1)
    time.sleep(MINUTE)
    assert 'node 1 is up' in b.log(3).rpartition('node 1 is down')[2]
    assert 'partition-leaderless' in codes(s, 3)
    assert 'disk-hung' not in b.log(1)  # a disk that refuses each write does not hang

    for node in 1, 2:
        b.disk(node).heal()
    until(lambda: codes(s, 3) == [])
