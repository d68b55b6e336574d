"""The scripts of `in_turn`. Each takes a Trial, and faults strike only within its `failing` block."""

import contextlib
import json
import time

import brokers
import files
from agenda import PARTITIONS, Agenda, now_ms
from interfaces.kafka import one
from operations.schedule import KEPT, compare
from verdicts import Unknown

from lib import raw
from lib.registry import record
from lib.waiting import check_settled
from lib.web import metric

SCRIPTS = {}
OPTIONS = {'wal.rotation.size': '400000', 'log.retention.ms': -1}
BACKUPS = {'object.store.tiering': 'false', 'object.store.backup.ms': '1h'}
SELDOM_CHECKS = {name: 30000 for name in brokers.OPTIONS if name.endswith('check.interval.ms')}
UNKNOWN_TOPIC, UNKNOWN_MEMBER, UNKNOWN_GROUP = 3, 25, 69


def script(options=None, **setup):
    def declare(function):
        SCRIPTS[function.__name__] = function, setup | {'options': OPTIONS | (options or {})}
        return function

    return declare


def fill(t, config=None):
    """Some records are in a pack, and some in the WAL."""
    t.create(config=config)
    t.write(keys='abcab', padding=90000)
    time.sleep(2)
    t.write()


def back_up(t):
    def is_made():
        t.http.ask('POST /admin/backup')
        time.sleep(0.5)
        check_settled((state := t.http.ask('GET /admin/backup'))['made_ms'] >= since, state)

    time.sleep(0.01)
    since = time.time() * 1000
    t.do(is_made)


def lose_disk(t):
    t.stop()
    files.remove(t.b.path(1, 'data'))


def restore_backup(t):
    t.command('restore', t.b.options['object.store.url'], unless=lambda: files.exists(t.b.path(1, 'data/identity')))


# Records


@script()
def produce(t):
    t.create()
    with t.failing():
        t.write()
        t.compare_rows()


@script()
def http(t):
    t.create()
    with t.failing():
        t.rows['t'] = [(0, t.do(t.http.produce, 't', 'a', ['x'], once='first'), 'a', 'x')]
        t.expect(lambda: t.http.read('t'), t.rows['t'])
        t.ask('GET /admin/status')


@script()
def packs(t):
    with t.failing():
        fill(t)
        t.compare_rows()


@script()
def transactions(t):
    c, added, offsets = t.kafka, [{'Name': 't', 'Partitions': [0]}], one('t', 0, CommittedOffset=1)
    t.create()
    with t.failing():
        t.producer = t.do(c.new_producer, c.transactional_id)
        for commits in True, False:
            t.do(c.transact, 'AddPartitionsToTxn', 3, t.producer, prefix='V3AndBelow', Topics=added)
            t.write(keys='a', transactional_id=c.transactional_id)
            t.do(c.transact, 'AddOffsetsToTxn', 3, t.producer, GroupId='g')
            t.do(lambda: c.transact('TxnOffsetCommit', 3, t.producer, c.coordinator('g'), GroupId='g', Topics=offsets))
            t.do(c.transact, 'EndTxn', 4, t.producer, Committed=commits)
            offsets = one('t', 0, CommittedOffset=2)

        t.rows['t'].pop()
        t.expect(c.transaction_state, 'CompleteAbort', lags=True)
        t.expect(lambda: c.commits('g'), {('t', 0): 1})


@script()
def groups(t):
    def classic():
        protocols = [{'Name': 'range', 'Metadata': b''}]
        joined = call('JoinGroup', 0, GroupId='old', SessionTimeoutMs=6000, ProtocolType='x', Protocols=protocols)
        member = {'GroupId': 'old', 'MemberId': joined['MemberId'].decode()}
        shares = [{'MemberId': member['MemberId'], 'Assignment': b'all'}]
        synced = call('SyncGroup', 0, GenerationId=joined['GenerationId'], Assignments=shares, **member)
        call('LeaveGroup', 0, **member)
        return synced['Assignment']

    call, member = t.kafka.call, {'GroupId': 'g', 'MemberId': 'm'}
    joining = {'RebalanceTimeoutMs': 6000, 'SubscribedTopicNames': ['t'], 'TopicPartitions': []}
    t.create()
    with t.failing():
        t.do(t.kafka.commit, 'g', 't', 0, 1)
        t.do(call, 'ConsumerGroupHeartbeat', 1, **member, **joining)
        t.do(call, 'ConsumerGroupHeartbeat', 1, MemberEpoch=-1, done=UNKNOWN_MEMBER, **member)
        t.compare(classic, b'all')
        t.do(t.kafka.delete_group, 'old', done=UNKNOWN_GROUP)
        t.expect(lambda: t.kafka.commits('g'), {('t', 0): 1})


@script({'group.share.record.lock.duration.ms': 15000})
def queues(t):
    def work():
        for job in t.http.ask('POST /_queues/q/take', topic='t', limit=2)['jobs']:
            assert job['value'] not in finished, 'a finished job returns'
            taken.add(job['value'])
            t.http.ask('POST /_queues/q/ack', body=job['receipt'])
            finished.add(job['value'])
        return t.http.commits('q')

    taken, finished = set(), set()
    t.create()
    t.write()
    with t.failing():
        t.expect(work, {('t', 0): 2}, lags=True)
    assert len(taken) == 2, 'a job is skipped'


# Removal


@script()
def compaction(t):
    def compacted():
        t.http.ask('POST /admin/compaction')
        time.sleep(1)
        return t.kafka.read('t')

    fill(t, {'cleanup.policy': 'compact'})
    t.rows['t'] = sorted({row[2]: row for row in t.rows['t']}.values())
    with t.failing():
        t.compare(compacted, t.rows['t'], lags=True)


@script()
def trim(t):
    fill(t)
    with t.failing():
        t.do(t.kafka.trim, 't', 0, 2)
        t.do(t.http.trim, 't', 0, 6)
        del t.rows['t'][:6]
        time.sleep(2)


@script()
def undelete(t):
    fill(t)
    t.do(t.kafka.commit, 'g', 't', 0, 1)
    with t.failing():
        t.do(t.kafka.delete, 't', done=UNKNOWN_TOPIC)
        if t.forks.fault == 'space' and not t.do(t.http.deleted):  # a full disk purges it, as chronik-undo(7) says
            assert 'is purged: the disk' in t.b.log(1) or 'deleted for good. A disk' in t.b.log(1)
            del t.rows['t']
            return

        t.compare(lambda: len(t.http.deleted()), 1)
        t.ask('POST /admin/deleted-topics/t/restore', body={}, done=404)
    t.expect(lambda: t.kafka.commits('g'), {('t', 0): 1})


@script()
def purge(t):
    fill(t, {'undo.ms': '0'})
    del t.rows['t']
    with t.failing():
        t.do(t.kafka.delete, 't', done=UNKNOWN_TOPIC)
        time.sleep(2)
    t.expect(lambda: metric(t.b.http(1), 'chronik_packs_live_bytes') < 90000, True, lags=True)


@script()
def erase(t):
    def erased():
        report = t.http.ask('GET /admin/erase')
        if any('Restart the node' in remain['detail'] for remain in report.get('remains', ())):
            t.stop()
        elif report['state'] != 'running' and not report.get('complete'):
            t.http.ask('POST /admin/erase')
        check_settled(report.get('complete'), report)

    t.create('secret')
    t.write('secret')
    fill(t)
    t.do(t.kafka.delete, 'secret')
    del t.rows['secret']
    with t.failing():
        t.do(t.http.purge, 'secret', done=404)
        t.ask('POST /admin/erase')
        t.do(erased)
    t.expect(lambda: [path for path in files.walk(t.b.path(1, 'data')) if b'record0x' in files.read(path)], [])


# Stores


@script({'object.store.local.bytes': 1, 'wal.rotation.ms': 1000}, store=True)
def tiering(t):
    t.create()
    with t.failing():
        t.write()
        t.expect(lambda: bool(files.walk(f'{t.b.store}/segments')), True, lags=True)
        time.sleep(5)
        t.compare_rows()


@script(BACKUPS, store=True)
def backup(t):
    fill(t)
    with t.failing():
        back_up(t)

    # A stop would make another backup.
    t.start()
    t.b.kill(1)
    t.b.store_disk.crash('all')
    lose_disk(t)
    restore_backup(t)


@script(BACKUPS, store=True)
def restore(t):
    fill(t)
    back_up(t)
    lose_disk(t)
    with t.failing():
        restore_backup(t)
        t.start()


# A node's life


@script()
def first_start(t):
    lose_disk(t)
    with t.failing():
        t.start()
    t.create()
    t.write()


@script()
def start(t):
    fill(t)
    t.do(t.kafka.commit, 'g', 't', 0, 1)
    t.do(t.kafka.new_producer, t.kafka.transactional_id)
    t.b.cut_power(1)
    with t.failing():
        t.expect(lambda: t.kafka.commits('g'), {('t', 0): 1})
        t.compare_rows()
    t.write()


@script()
def stop(t):
    fill(t)
    with t.failing():
        t.stop()


# Derived data


@script()
def sql(t):
    t.create()
    t.write(keys='aba')
    query = 'SELECT _key AS k, sum(n) AS total FROM t GROUP BY 1 ORDER BY 1'
    with t.failing():
        t.compare(lambda: t.http.sql(query)[0], [{'k': 'a', 'total': 2}, {'k': 'b', 'total': 1}])


@script()
def view(t):
    t.create()
    t.write()
    with t.failing():
        t.do(t.http.sql, 'CREATE MATERIALIZED VIEW IF NOT EXISTS v AS SELECT n FROM t')
        t.write()
        t.expect(lambda: [json.loads(row[3])['n'] for row in t.kafka.read('v')], [0, 1, 2, 3], lags=True)


@script(SELDOM_CHECKS)
def search(t):
    with t.failing():
        t.create(config={'searchable': 'true'})
        t.write()
        t.expect(lambda: any(path.endswith('.split') for path in files.walk(t.b.path(1, 'data'))), True, lags=True)
        t.write()
        t.expect(lambda: t.s.client('search', 1).read('t', q='record1x'), t.rows['t'][1:2])


@script()
def registry(t):
    schemas = record(('a', 'int')), record(('a', 'int'), ('b', 'int', 0))
    with t.failing():
        ids = [t.do(t.http.register, 's', schema) for schema in schemas]
        t.expect(
            lambda: [(v['id'], json.loads(v['schema'])) for v in t.http.ask('GET /registry/schemas')],
            list(zip(ids, schemas)),
        )


# Scheduled records

DAYS_OFF_S = 2 * 86400


def plan(t, *records):
    """records: (key, value, delay in seconds)"""
    agenda = Agenda('due')
    t.do(t.kafka.create, agenda.target, PARTITIONS, KEPT)
    t.do(t.kafka.create, agenda.topic, 1, {'schedule.target': agenda.target})
    for planned in records:
        e = agenda.add(*planned)
        agenda.acknowledge(e, t.do(t.http.schedule, 'due', e.key, e.value, e.due_ms, e.headers, next(t.numbers)))
    return agenda


def expect_copies(t, agenda):
    def is_right():
        compare(t.s, agenda, 0)
        return True

    time.sleep(max(0, max(e.due_ms for e in agenda.entries if e.value != 'far') - now_ms()) / 1000 + 0.2)
    t.expect(is_right, True)


@script(SELDOM_CHECKS)
def claim(t):
    agenda = plan(t, ('k1', 'a', 1), ('k2', 'b', 1), (None, 'c', 1), ('k3', 'd', 1), ('k3', None), ('k4', 'far', 1e7))
    with t.failing():
        expect_copies(t, agenda)


@script(SELDOM_CHECKS)
def claim_before_days_off(t):
    t.outage_s = DAYS_OFF_S
    claim(t)


@script(SELDOM_CHECKS)
def schedule_pass(t):
    agenda = plan(t, ('k1', 'a'), ('k2', 'b', 2), ('k2', 'c', 2), ('k3', 'd', 2), ('k3', None), ('k4', 'far', 1e7))
    time.sleep(0.5)
    with t.failing():
        t.ask('POST /admin/topics/due.scheduled/schedule/trim')
    expect_copies(t, agenda)


@script(SELDOM_CHECKS)
def schedule_pass_before_days_off(t):
    t.outage_s = DAYS_OFF_S
    schedule_pass(t)


# Several nodes


@script()
def link(t):
    t.create()
    t.write()
    t.do(t.kafka.commit, 'g', 't', 0, 1)
    other = t.s.open_other(OPTIONS)
    t.sites.append(other.brokers)

    copy, options = other.client('kafka', 1), {'bootstrap.servers': t.b.address, 'security.protocol': 'PLAINTEXT'}
    other.brokers.stop('stop')
    other.brokers.options |= {
        f'link.l.{name}': value for name, value in (options | {'follow': '*', 'sync': 'groups'}).items()
    }
    with t.failing():
        t.write()
        t.expect(lambda: copy.read('t'), t.rows['t'], lags=True)
        t.expect(lambda: copy.commits('g'), {('t', 0): 1}, lags=True)


@script(nodes=3)
def cluster(t):
    with t.failing():
        t.create()
        t.write()
        leader = t.do(t.kafka.leaders, 't')[0]
        t.start()
        t.b.cut_power(leader if leader > 0 else 1)
        t.write()


@script(nodes=3)
def connections(t):
    def listed():
        try:
            with contextlib.closing(raw.Connection(t.b.address_of(2), client_id='idle')) as c:
                c.metadata()
                return {row['node_id'] for row in t.http.ask('GET /admin/connections', text='idle')['connections']}
        except OSError as e:
            raise Unknown(e) from None

    t.start()
    with t.failing():
        t.expect(listed, {2}, lags=True)
        t.ask('POST /admin/users', body={'user': 'bob', 'password': 'secret'})
