"""An edge tells what its target has lost, and what it could not send. Its verdicts outlast restarts."""

import contextlib
import os
import pathlib
import shutil
import subprocess

import pytest

from lib import (
    CHRONIKD,
    PATIENCE_S,
    Cluster,
    clean_env,
    client_python,
    links,
    raw,
    registry,
    releases,
    security,
    setups,
    until,
)
from lib.clock import FastClock
from lib.ctl import ctl
from lib.unpacked import unpack
from lib.web import ask

client_python.need()
from edges import RECEIPTS, Edge, Target, check, leave_in_doubt, origin, read_stable
from habits import EVENT_HUBS, REDPANDA, Habits

from lib.cutter import Cutter

DELIVERIES = ('exactly-once', 'at-least-once')
KEY = {'X-API-Key': links.KEY}
single = pytest.mark.skipif(setups.NAME != 'single', reason="it needs a single node's directory")


def has_problem(edge, code):
    return any(p['code'] == code for p in ask(edge, 'GET /admin/status', KEY)[1]['problems'])


def put_five(edge):
    edge.put([os.urandom(9) for _ in range(5)])
    edge.drain()


def go_back(d, hq, line, edge, write=put_five, recovers=False):
    """The target keeps the first write, and loses the second. The network stays down."""
    write(edge)
    read_stable(hq.address, 't')
    hq.stop()
    shutil.copytree(f'{d}/store' if recovers else f'{d}/hq', older := f'{d}/older')
    hq.start()

    write(edge)
    line.down()
    hq.kill()
    shutil.rmtree(f'{d}/hq')
    if recovers:
        hq.options = ('--object-store-url', older, '--recover-from', older, *hq.options[2:])
    else:
        os.rename(older, f'{d}/hq')
    hq.start()


@pytest.mark.parametrize('delivery', DELIVERIES)
@pytest.mark.parametrize('recovers', [True, False])
def test_a_target_that_has_gone_back_stops_an_idle_link(d, delivery, recovers):
    os.mkdir(store := f'{d}/store')
    with Target(d, *['--object-store-url', store] * recovers) as hq, Cutter(hq.address) as line:
        hq.create('t', 3)
        with Edge(d, line.address, delivery=delivery) as edge:
            go_back(d, hq, line, edge, recovers=recovers)
            line.up = True
            edge.reaches('diverged', "link reset hq t -p 0 --to 5' sends them")
            assert edge.total('lag') == 5
            if setups.NAME == 'single':  # in a cluster, another node may lead
                until(lambda: has_problem(edge, 'link-stopped'))

            edge.put([b'later'])
            edge.link.set(errors='skip')
            line.down()
            edge.crash()
            edge.reaches('diverged', '--to 5')

            line.up = True
            edge.link.command('reset', 't', offset=5)
            check(hq, edge)
            assert edge.total('lost') == 0


@pytest.mark.parametrize('habits', [(), REDPANDA, EVENT_HUBS], ids='+'.join)
@pytest.mark.parametrize('receipts', [0, 50])
def test_other_producers_do_not_hide_the_loss(d, habits, receipts):
    with Target(d) as hq, Habits(hq.address, *habits) as line, Edge(d, line.address) as edge:
        go_back(d, hq, line, edge)
        edge.crash()
        with contextlib.closing(raw.Connection(hq.address, PATIENCE_S)) as c:
            for topic, count in [('t', 50)] * 6 + [(RECEIPTS, receipts)] * bool(receipts):
                assert c.produce(topic, raw.batch([b'other'] * count, key=b'k'))[0] == 0
        line.up = True
        edge.reaches('diverged', '--to 5')

        edge.link.command('skip', 't')
        put_five(edge)
        assert [origin(m)[2] for m in read_stable(hq.address, 't') if m.headers()] == [*range(5), *range(10, 15)]
        assert edge.total('lost') == 5
        assert ('no topic ids' in edge.rows()[0]['reason']) == bool(habits)


@pytest.mark.parametrize('refill', [5, 9])
def test_a_refilled_target_does_not_hide_its_loss(d, refill):
    with Target(d) as hq, Cutter(hq.address) as line, Edge(d, line.address, delivery='at-least-once') as edge:
        go_back(d, hq, line, edge)
        edge.crash()
        links.fill(hq, 't', refill)

        line.up = True
        edge.put([b'later'])
        (row,) = until(lambda: [r for r in edge.rows() if r['state'] == 'diverged' or r['position'] == 11])
        assert row['state'] == 'diverged'
        edge.reaches('diverged', '--to 5')


@pytest.mark.parametrize('reason', ['is deleted', 'cannot be fetched'])
def test_a_last_record_that_cannot_be_compared_is_named(d, reason):
    with Target(d) as hq, Cutter(hq.address) as line, Edge(d, line.address, delivery='at-least-once') as edge:
        put_five(edge)
        line.down()
        if reason == 'is deleted':
            ctl(hq.address, 'topic', 'trim', 't', '--to', 'end', '-y')
        else:
            for _ in range(30):
                line.plan('Fetch', 'response')

        line.up = True
        put_five(edge)
        edge.reaches('forwarding', f'the last record {reason}')


@pytest.mark.parametrize('delivery', DELIVERIES)
def test_an_idle_link_notices_a_deleted_target(d, delivery):
    with (
        Target(d) as hq,
        Cutter(hq.address) as line,
        Edge(d, line.address, partitions=20, delivery=delivery, env=FastClock(10).env) as edge,
    ):
        for partition in range(edge.partitions):
            edge.put([b'lost'], partition=partition)
        edge.drain()

        asked = line.seen['Metadata']
        until(lambda: line.seen['Metadata'] > asked + 1)
        if setups.NAME == 'single':  # elections cause requests too
            assert line.seen['Metadata'] < asked + edge.partitions / 2

        ctl(hq.address, 'topic', 'delete', 't', '-y')
        until(lambda: [row['state'] for row in edge.rows()] == ['diverged'] * edge.partitions)


@single
@pytest.mark.parametrize('delivery', DELIVERIES)
@pytest.mark.parametrize('client_id', ['chronik-link', 'own'])
def test_the_last_releases_link_sees_the_gap_that_consumers_do_not(d, delivery, client_id):
    os.mkdir(store := f'{d}/store')
    with (
        Target(d, '--object-store-url', store) as hq,
        Cutter(hq.address) as line,
        Edge(d, line.address, delivery=delivery, client_id=client_id) as edge,
    ):
        edge.command[0] = releases.built(releases.LAST)
        edge.crash()
        go_back(d, hq, line, edge, recovers=True)
        line.up = True
        edge.reaches('diverged', '--to 5')


def test_a_recovery_without_a_loss_stops_nothing(d):
    os.mkdir(store := f'{d}/store')
    with Target(d, '--object-store-url', store) as hq, Cutter(hq.address) as line, Edge(d, line.address) as edge:
        put_five(edge)
        go_back(d, hq, line, edge, Edge.drain, recovers=True)
        line.up = True
        put_five(edge)
        check(hq, edge)
        assert 'gone back' not in edge.logged()


@single
def test_steady_rounds_ask_nothing_more(d):
    with Target(d) as hq, Cutter(hq.address) as line, Edge(d, line.address) as edge:
        put_five(edge)
        line.seen.clear()
        for _ in range(5):
            put_five(edge)
        assert set(line.seen) == {'AddPartitionsToTxn', 'Produce', 'EndTxn'}


@pytest.mark.parametrize(('delivery', 'state'), [('exactly-once', 'diverged'), ('at-least-once', 'forwarding')])
def test_a_check_without_its_permission_is_named(d, delivery, state):
    os.mkdir(store := f'{d}/store')
    options = '--authorizer-class-name', security.AUTHORIZER, '--allow-everyone-if-no-acl-found=true'
    with (
        Target(d, '--object-store-url', store, *options) as hq,
        Cutter(hq.address) as line,
        Edge(d, line.address, delivery=delivery) as edge,
    ):
        go_back(d, hq, line, edge, recovers=True)
        hq.allow('ANONYMOUS', 'WRITE', 'topic', 't')
        line.up = True
        edge.reaches(state, 'READ on')

        edge.link.command('skip', 't')
        put_five(edge)
        assert edge.total('lost') == (10 if state == 'diverged' else 0)


@single
@pytest.mark.parametrize('committed', [True, False])
def test_the_last_release_goes_on_from_this_state(d, committed):
    with Target(d) as hq, Cutter(hq.address) as line, Edge(d, line.address) as edge:
        for program in releases.built(releases.LAST), CHRONIKD:
            put_five(edge)
            leave_in_doubt(edge, line, committed)
            edge.command[0] = program
            edge.crash()
            line.up = True
            check(hq, edge)
        assert edge.total('lost') == edge.total('resent') == 0


@single
@pytest.mark.parametrize('end', ['committed', 'open'])
def test_a_stored_range_in_doubt_without_an_annex_is_settled(d, end):
    """0.1.3 has written both sides. It forwarded the records 0 to 4, and left 5 to 9 in doubt as leave_in_doubt does."""
    unpack('link-in-doubt-0.1.3.txt', d)
    with Target(f'{d}/{end}') as hq, Edge(f'{d}/{end}', hq.address) as edge:
        edge.written = {(0, n): (None, b'%d' % n) for n in range(10)}
        check(hq, edge)

        put_five(edge)
        check(hq, edge)
        assert edge.total('lost') == edge.total('resent') == 0


@single
def test_the_last_release_reads_a_state_with_a_lost_tail(d):
    with Target(d) as hq, Edge(d, hq.address) as edge:
        put_five(edge)
        ctl(hq.address, 'topic', 'delete', 't', '-y')
        edge.put([b'later'])
        edge.reaches('diverged', 'no record from here')

        edge.stop()
        edge.command[0] = releases.built(releases.LAST)
        edge.start()
        edge.reaches('diverged', 'no record from here')
        edge.link.command('reset', 't', offset=0)
        check(hq, edge)


def test_the_offset_suits_all_partitions_of_the_target(d):
    with Target(d) as hq, Cutter(hq.address) as line:
        hq.create('t', 3)
        with Edge(d, line.address) as edge:
            go_back(d, hq, line, edge, lambda edge: (edge.write(), edge.drain()))
            line.up = True
            edge.reaches('diverged', 'sends them again')

            offset = edge.total('position')
            assert 0 < offset < 20
            edge.link.command('reset', 't', offset=offset)
            check(hq, edge, doubles=20 - offset)


@pytest.mark.parametrize('habits', [(), ('no-topic-ids',)], ids='+'.join)
def test_a_deleted_topic_stops_the_link(d, habits):
    with Target(d) as hq, Habits(hq.address, *habits) as line, Edge(d, line.address, delivery='at-least-once') as edge:
        put_five(edge)
        hq.call('DeleteTopics', 1, TopicNames=['t'], TimeoutMs=60000)
        edge.put([b'later'])
        edge.reaches('diverged', "no record from here. 'chronik-ctl link reset hq t -p 0 --to 0'")

        edge.link.command('reset', 't', offset=0)
        check(hq, edge)


def test_a_schema_id_of_the_edge_stops_its_partition(d):
    with Target(d) as hq, Edge(d, hq.address, errors='skip') as edge:
        registry.Registry(edge.addresses['http'], headers=KEY).add('t-value', registry.record())
        edge.put([b'plain'], key=bytes(7) + b'\1')
        edge.put([b'\0\0\0\0\1'])

        for _ in range(2):
            edge.reaches('refused', 'offset 1 has a schema id')
            assert len(read_stable(hq.address, 't')) == 1
            if setups.NAME == 'single':  # in a cluster, another node may lead
                until(lambda: has_problem(edge, 'link-stopped'))
            edge.crash()

        edge.link.set(accept='schemas:ids')
        check(hq, edge)


def repair(edge, damaged, damage):
    for batch in range(3):
        edge.put([b'the batch %d' % batch] * 4)
    edge.stop()
    for file in pathlib.Path(edge.directory, 'wal').glob('*.wal'):
        with file.open('r+b') as f:
            if (at := f.read().find(b'the batch %d' % damaged)) >= 0:
                damage(f.fileno(), at)
    subprocess.run([CHRONIKD, 'fsck', 'cut', '--data-dir', edge.directory], env=clean_env(), check=False)

    edge.start()
    edge.link.set(paused='false')


@single
def test_an_unknown_end_of_the_backlog_counts_as_lost(d):
    with Target(d) as hq, Edge(d, hq.address, paused='true') as edge:
        repair(edge, 2, lambda fd, at: os.ftruncate(fd, at // 4096 * 4096))
        edge.drain()
        assert edge.total('lost') == 1 and edge.says('an unknown number of records')


@single
@pytest.mark.parametrize('damaged', [1, 2])
def test_records_that_a_repair_has_discarded_count_as_lost(d, damaged):
    with Target(d) as hq, Edge(d, hq.address, paused='true') as edge:
        repair(edge, damaged, lambda fd, at: os.pwrite(fd, b'X', at))
        edge.written = {place: record for place, record in edge.written.items() if place[1] // 4 != damaged}
        check(hq, edge)
        assert edge.total('lost') == 4 and edge.says(f'offsets {4 * damaged} to {4 * damaged + 3} are not forwarded')


@single
@pytest.mark.parametrize('delivery', DELIVERIES)
def test_the_backlog_of_a_copied_directory_counts_as_resent(d, delivery):
    if subprocess.check_output(['stat', '-c', '%W', d]).strip() == b'0':
        pytest.skip('the file system has no times of creation')

    with Target(d) as hq, Cutter(hq.address) as line:
        with Edge(d, line.address, delivery=delivery) as first:
            put_five(first)
            line.down()
            first.write()
            first.stop()
            shutil.copytree(first.directory, f'{d}/copy/t-edge')
            line.up = True
            first.start()
            first.drain()
            assert first.total('resent') == 0

        line.down()
        with Edge(f'{d}/copy', line.address, delivery=delivery) as copy:
            copy.written = first.written
            copy.write()
            copy.crash()
            line.up = True
            check(hq, copy, doubles=20)
            assert copy.total('resent') == 20


@single
def test_a_full_backlog_at_another_leader_is_a_refusal(d):
    from lib.embedded import chronik

    with Target(d) as hq, contextlib.closing(Cluster(d, relayed=False)) as three:
        link = {'bootstrap_servers': hq.address, 'forward': 't', 'paused': 'true', 'backlog_bytes': 100}
        three.options = links.flags('hq', hq.address, **link)
        three.start(2)
        three.start(3)
        own = {'node_id': 1, 'cluster_peers': three.peers(1), 'bind': '127.0.0.1', 'kafka_enable': True}
        with chronik.Node(f'{d}/own', **own, **{f'link_hq_{name}': value for name, value in link.items()}) as node:
            until(lambda: three.ready(2) and three.ready(3), 'the nodes do not get ready')
            node.create_topic('t', 3)
            with contextlib.closing(raw.Connection(node.address())) as c:
                partition = until(lambda: [p for p, (leader, *_) in c.metadata('t')[1]['t'].items() if leader > 1])[0]
            with pytest.raises(chronik.Error, match='backlog is full') as refusal:
                for _ in range(1000):
                    node.produce('t', bytes(100), partition=partition)
            assert not chronik.may_have_happened(refusal.value)
