"""What waits for a copy that lags, and what does not: commits, trims, ACLs and views."""

import itertools
import time

from lib import asking, client_python, security, setups, until, views
from lib.ctl import ctl

client_python.need()
from migrating import begin, group_is, promote, take
from sources import sites, start, trim


def arrives(s, group, topic, offset):
    until(lambda: s.new.committed(group, topic)[0] == offset, lambda: f'{group} is not at {offset}: {s.link.status()}')


def test_a_partition_that_lags_holds_back_only_its_groups(d):
    with sites(d, sync='groups') as s:
        for topic in ('t', 'app-changelog', 'open'):
            s.fill(topic, 3)
        producer = s.old.transactional('slow')
        begin(producer, 'open', b'x')
        s.proxy.withhold('app-changelog')
        s.old.produce('app-changelog', b'3')
        for group, topic in (('reader', 'app-changelog'), ('app', 't'), ('other', 't')):
            s.old.commit(group, topic, 2)

        arrives(s, 'other', 't', 2)
        group_is(s.link, 'other', 'ready')
        s.link.notes('commits', 'ahead of copies that lag')
        for group, topic in (('reader', 'app-changelog'), ('app', 't')):
            assert 'app-changelog' in group_is(s.link, group, 'waiting') and s.new.committed(group, topic)[0] == 0

        s.proxy.change.clear()
        arrives(s, 'reader', 'app-changelog', 2)
        arrives(s, 'app', 't', 2)


def test_a_named_output_holds_back_all_groups(d):
    with sites(d, sync='groups', accept='*,!lag:out*') as s:
        for topic in 't', 'output', 'other':
            s.fill(topic, 3)
        for topic in 'output', 'other':
            s.proxy.withhold(topic)
            s.old.produce(topic, b'3')
        s.old.commit('job', 't', 2)

        s.link.notes('sync', 'partition 0 of output')
        assert s.new.committed('job', 't')[0] == 0
        del s.proxy.change['output']
        arrives(s, 'job', 't', 2)


def test_a_copy_that_always_lags_gets_commits(d):
    def goes_on():
        s.old.produce('t', b'x')
        written.append(time.monotonic())
        s.old.commit('g', 't', len(written))
        time.sleep(0.3)
        committed = s.new.committed('g', 't')[0]
        assert committed <= s.link.rows('t')[0]['position']
        return committed > 0

    def six_seconds_late(found):
        end = sum(at < time.monotonic() - 6 for at in written)
        return [b.data for b in itertools.takewhile(lambda b: b.offset < end, found)]

    written = []
    with sites(d, sync='groups') as s:
        s.fill('t', 0)
        s.proxy.change['t'] = six_seconds_late
        until(goes_on, 'no commit arrives')


def test_no_trim_passes_a_commit_that_waits_for_transactional_output(d):
    with sites(d, sync='groups,retention') as s:
        for topic, count in (('t', 10), ('unread', 3), ('output', 0)):
            s.fill(topic, count)
        s.old.commit('job', 't', 1)
        arrives(s, 'job', 't', 1)
        producer = s.old.transactional('job')
        begin(producer, 'output', b'x')
        s.link.caught_up('output', {0: 1})
        s.proxy.withhold('output')
        producer.commit_transaction()

        s.old.commit('job', 't', 8)
        trim(s.old, 't', 7)
        s.link.notes('sync', 'partition 0 of output')
        trim(s.old, 'unread', 2)
        until(lambda: start(s.new, 'unread') == 2, 'the deletion is not copied')
        assert start(s.new, 't') == s.new.committed('job', 't')[0] == 1

        s.source.kill()
        promote(s.link, '*', 'promoted by force', force=True)
        with s.new.member('job', 't', **{'auto.offset.reset': 'latest'}) as consumer:
            assert take(consumer, 9) == [b'%d' % n for n in range(1, 10)]


def test_acls_are_copied_while_groups_cannot_be(d):
    guarded = ('--authorizer-class-name', security.AUTHORIZER, '--super-users', 'User:ANONYMOUS')
    with sites(d, newest={'ListGroups': -1}, both=guarded, sync='groups,acls') as s:
        s.fill('t', 1)
        s.link.notes('sync', 'does not list its groups')
        with s.old.wire() as c:
            security.allow(c, 'later', 'READ', 'topic', 't')
        until(lambda: 'later' in ctl(s.copy.kafka, 'acl', 'list'), 'the ACL is not copied')


def test_a_view_waits_for_a_table_that_lags(d):
    def order(name):
        s.old.produce('customers', b'{"name":"%s"}' % name, key=name)
        s.old.produce('orders', b'{"customer":"%s"}' % name)

    def ask(query):
        return views.sql(s.copy, query, s.link.headers)

    def warns():
        return "waits for 'customers'" in str(asking.sql(s.copy, 'SHOW VIEWS', s.link.headers).body)

    query = 'SELECT c.name FROM orders o JOIN latest(customers) c ON o.customer = c._key'
    with sites(d) as s:
        for topic in ('customers', 'orders'):
            s.fill(topic, 0)
        order(b'first')
        for topic in ('customers', 'orders'):
            s.link.caught_up(topic, {0: 1})
        views.create(s.copy, 'named', query, "start='earliest'", s.link.headers)
        until(lambda: ask('SELECT _value FROM named'), 'the view has no row')

        s.proxy.withhold('customers')
        order(b'second')
        s.link.reaches('waiting', 'customers')
        if not setups.IS_CLUSTER:  # only the view's own node knows of the wait
            until(warns, 'the view does not tell why it waits')
            s.has_problem('view-waiting')

        s.proxy.change.clear()
        until(lambda: len(ask('SELECT name FROM named')) == 2, 'LOST: the view lacks a row')
        assert not warns()
