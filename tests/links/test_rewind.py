"""After a forced promotion, a job is not ahead of its output."""

import contextlib

from lib import CHRONIKD, Cluster, client_python, copies, links, queues, releases, security, until
from lib.ctl import ctl
from lib.members import http_port
from lib.messages import call

client_python.need()
from migrating import SMALL, Side, finish_four_jobs, group_is, promote
from sources import sites, start, trim

OFFSETS = '__consumer_offsets'


def commit(s, offset, *groups):
    """Commits at the source, and waits for the copies."""
    for group in groups:
        s.old.commit(group, 'input', offset)
    until(lambda: all(s.new.committed(g, 'input')[0] == offset for g in groups), lambda: str(s.link.status()))


def lag(s):
    """The job is at 2, and its later output is not copied."""
    s.fill('input', 9)
    s.fill('output', 2)
    commit(s, 2, 'job')
    s.proxy.withhold('output')
    s.old.produce('output', b'2')


def fail_over(s, topics='*'):
    s.source.kill()
    return promote(s.link, topics, 'promoted by force', force=True)


def test_unmoved_groups_go_back_after_a_kill(d):
    with sites(d, sync='groups') as s:
        lag(s)
        finish_four_jobs(s.old)
        commit(s, 5, 'job', 'new', 'moved')
        until(lambda: queues.Queue(s.new.address, exists=True).progress()[0] == 4, 'the start is not copied')
        s.new.commit('moved', 'input', 7)
        assert '__' not in ctl(s.copy.kafka, 'group', 'list')

        s.source.kill()
        s.copy.kill()
        s.copy.start()
        assert 'Group job ' not in fail_over(s, 'output') and s.new.committed('job', 'input')[0] == 5

        report = fail_over(s)
        assert s.new.committed('job', 'input') == (2, -1, 'note')
        assert [s.new.committed(group, 'input')[0] for group in ('new', 'moved')] == [0, 7]
        assert queues.Queue(s.new.address, exists=True).progress()[0] == 0
        assert 'Group job resumes at offset 2 in partition 0 of input' in report and 'Group moved is ahead' in report


def test_no_group_goes_back_once_the_copy_has_caught_up(d):
    with sites(d, sync='groups') as s:
        lag(s)
        commit(s, 5, 'job')
        s.link.notes('commits', 'rewinds')

        s.proxy.change.clear()
        s.link.wait(lambda status: 'rewinds' not in str(status['notes']), 'the commit stays ahead')
        assert 'Group job' not in fail_over(s) and s.new.committed('job', 'input')[0] == 5


def test_the_covered_commit_follows_a_copy_that_always_lags(d):
    with sites(d, sync='groups') as s:
        lag(s)
        commit(s, 3, 'job')

        s.old.produce('output', b'3')
        s.proxy.change['output'] = lambda found: [b.data for b in found if b.offset < 3]
        s.link.caught_up('output', {0: 3})
        commit(s, 4, 'job')

        fail_over(s)
        assert s.new.committed('job', 'input')[0] == len(s.new.values('output')) == 3


def test_a_rewind_stops_at_deleted_records(d):
    with sites(d, sync='groups,retention') as s:
        lag(s)
        commit(s, 5, 'job')
        trim(s.old, 'input', 4)
        until(lambda: start(s.new, 'input') == 4, 'the deletion is not copied')
        assert 'rewound only to offset 4' in fail_over(s) and s.new.committed('job', 'input')[0] == 4


def test_a_rollback_hides_and_keeps_the_covered_commits(d):
    released = releases.built(releases.LAST)
    with sites(d, sync='groups') as s:
        lag(s)
        commit(s, 5, 'job')

        with s.outage():
            s.copy.command[0] = released
        commit(s, 6, 'job')
        assert '__' not in ctl(s.copy.kafka, 'group', 'list') + str(s.link.status()['differences'])

        with s.outage():
            s.copy.command[0] = CHRONIKD
        fail_over(s)
        assert s.new.committed('job', 'input')[0] == 2


def first_replicas(c):
    return call(c, 'Metadata', 1, Topics=[{'Name': OFFSETS}])['Topics'][0]['Partitions'][0]['ReplicaNodes']


def test_a_lost_coordinator_only_delays_the_failover(d):
    with links.other_side(f'{d}/old', *SMALL) as source:
        links.fill(source, 'input', 1)
        Side(source.kafka).commit('job', 'input', 1)
        options = [*SMALL, *links.flags('old', source.kafka, follow='*', sync='groups')]

        with contextlib.closing(Cluster(d, False, options)) as cluster:
            cluster.start_all()
            link = links.Link(f'127.0.0.1:{http_port(cluster, 1)}', 'old')
            group_is(link, 'job', 'ready')
            with contextlib.closing(security.connect(cluster.address_of(1))) as c:
                copies.reassign(c, 3, OFFSETS)
                until(lambda: first_replicas(c) == [3], 'the coordinator does not move')
            source.kill()
            cluster.kill(3)

            promote(link, '*', 'cannot be rewound', 'waiting', force=True)
            assert 'may not be rewound' in promote(link, '*', 'promoted by force', force=True)
