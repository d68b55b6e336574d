"""Edges forward to a Chronik. CNK_TEST_SETUP chooses the kind of the edge; the target is always one node."""

import contextlib
import os
import random
import re
import shutil
import subprocess
import time

from lib import (
    BUILD,
    CHRONIKD,
    PATIENCE_S,
    ROOT,
    SEED,
    Cluster,
    clean_env,
    client_python,
    links,
    raw,
    reserve,
    security,
    setups,
    until,
)

client_python.need()
import edges
from confluent_kafka import Producer
from edges import RECEIPTS, Edge, Target, check, leave_in_doubt, origin, read, read_stable

from lib.cutter import WAYS, Cutter

LOSSY = ['--debug-lossy-disk']
STORAGE_ERROR = 56


def test_committed_records_arrive_as_they_are(d):
    """librdkafka places the keys here as Java does, so both sides have them in the same partitions."""
    with Target(d) as hq:
        hq.create('all.t', 5)
        with Edge(d, hq.address, partitions=5, to='all.{topic}') as edge:
            now = int(time.time() * 1000)
            for codec in ('none', 'gzip', 'zstd'):
                p = Producer(
                    {
                        **client_python.common(edge.kafka),
                        'transactional.id': 'p',
                        'partitioner': 'murmur2',
                        'compression.type': codec,
                    }
                )
                p.list_topics('t', PATIENCE_S)
                p.init_transactions(PATIENCE_S)
                for end in (p.commit_transaction, p.abort_transaction):
                    p.begin_transaction()
                    for i in range(300):
                        p.produce(
                            't',
                            [None, b'', b'v' * i][i % 3],
                            b'k' * (i % 40),
                            timestamp=now - i * 977 % 5000,
                            headers=[('h', None), ('h', b'%d' % i)][: i % 3],
                        )
                    p.flush(PATIENCE_S)
                    edge.reaches('forwarding', 'a transaction that is open here')
                    end(PATIENCE_S)
            here = until(lambda: len(found := read(edge.kafka, 't')) == 900 and found, 'the transactions stay open')
            edge.written = {(m.partition(), m.offset()): (m.key(), m.value()) for m in here}
            assert {
                (m.partition(), origin(m)[2]): (m.timestamp(), m.headers()[:-1]) for m in check(hq, edge, topic='all.t')
            } == {(m.partition(), m.offset()): (m.timestamp(), m.headers() or []) for m in here}


def test_a_backlog_outlasts_retention_and_a_kill(d):
    options = [*LOSSY, '--wal-rotation-ms', '1000']
    with Target(d) as hq, Cutter(hq.address) as line:
        hq.create('t', 4)
        line.down()
        with Edge(
            d, line.address, partitions=2, partitioner='edge', options=options, configs=[('retention.ms', '1')]
        ) as edge:
            edge.write(700, 1000)
            edge.reaches('waiting', line.address)
            if setups.NAME == 'store':
                until(
                    lambda: (
                        sum(
                            os.path.getsize(f'{at}/{name}')
                            for at, _, names in os.walk(edge.setup.folder)
                            for name in names
                        )
                        > 5e6
                    ),
                    'no upload',
                )
            edge.crash()
            line.up = True
            places = {(origin(m)[1], m.partition()) for m in check(hq, edge)}
            assert len(places) == len({there for _, there in places}) == 2 and line.largest < 1000000


def test_a_cut_at_each_request(d):
    with Target(d) as hq:
        edges.cut_each_request(d, hq)
        assert sum(map(bool, {m.key(): m.value() for m in read_stable(hq.address, RECEIPTS)}.values())) == 1, (
            'old receipts are not deleted'
        )


def test_at_least_once(d):
    with Target(d) as hq:
        edges.cut_at_least_once(d, hq)


def test_a_range_in_doubt_outlasts_kills_and_changes(d):
    with Target(d, *LOSSY) as hq, Cutter(hq.address) as line, Edge(d, line.address, options=LOSSY) as edge:
        for committed in (True, False):
            leave_in_doubt(edge, line, committed)
            edge.link.set(delivery='at-least-once')
            edge.crash()
            hq.kill()
            hq.start()
            line.up = True
            check(hq, edge, doubles=0 if committed else None)  # an aborted range is sent at least once
            epochs = line.seen['FindCoordinator']
            edge.link.set(delivery='exactly-once')
            until(lambda epochs=epochs: line.seen['FindCoordinator'] > epochs, 'the change does not arrive')


def test_a_stop_ends_its_transaction(d):
    with Target(d) as hq:
        edges.stop_in_a_transaction(d, hq)


def test_refused_records(d):
    with Target(d) as hq:
        edges.refuse_records(d, hq)


def test_a_malformed_batch_stops_the_partition(d):
    with Target(d) as hq, Edge(d, hq.address, options=['--produce-trust-compressed=true']) as edge:
        edge.put([b'before'])
        assert edge.ask(raw.Connection.produce, 't', raw.batch([b'no', b'gzip'], attributes=1)) == (0, 1)
        edge.put([b'behind'])
        edge.reaches('damaged', 'offsets 1 to 2')
        edge.link.command('skip', 't')
        check(hq, edge)
        assert edge.total('lost') == 2


def test_the_target_topic_fits(d):
    with Target(d) as hq:
        edges.fit_the_topic(d, hq)


def test_deleted_receipts(d):
    with Target(d) as hq:
        edges.lose_the_receipts(d, hq)


def test_a_link_to_its_own_node(d):
    with reserve() as own:
        address = f'127.0.0.1:{own.getsockname()[1]}'
        with Target(d, '--listeners', f'PLAINTEXT://{address}', *links.flags('hq', address, forward='*')) as node:
            link = links.Link(node, 'hq')
            links.fill(node, 't', 1)
            for to in ('t', 'x.t'):
                link.set(to=to)
                link.wait(
                    lambda s, to=to: f'topic {to} too, so records would go in a circle' in str(s['partitions']),
                    'the link is not refused',
                )
            link.set(forward='t')
            link.caught_up('t', {0: 1})
            assert len(read(address, 't')) == len(read_stable(address, 'x.t')) == 1


def test_records_that_come_back_stop_their_partition(d):
    with reserve() as own:
        address = f'127.0.0.1:{own.getsockname()[1]}'
        with (
            Target(f'{d}/b', *links.flags('back', address, forward='t')) as b,
            Target(f'{d}/a', '--listeners', f'PLAINTEXT://{address}', *links.flags('hq', b.address, forward='t')) as a,
        ):
            link = links.Link(a, 'hq')
            links.fill(a, 't', 3)
            assert 'have come back in a circle' in link.reaches('refused', 't')['reason']
            link.set(errors='skip')
            link.wait(lambda s: s['partitions'][0]['lost'] == 3, 'the records are not skipped')
            assert [m.value() for m in read_stable(b.address, 't')] == [b'0', b'1', b'2']


def test_reset(d):
    with Target(d) as hq, Edge(d, hq.address) as edge:
        edge.write()
        edge.drain()
        edge.link.command('reset', 't', to='earliest')
        check(hq, edge, doubles=20)
        edge.link.set(paused='true')
        edge.reaches('paused')
        edge.put([b'left out'])
        del edge.written[0, 20]
        until(lambda: len(read(edge.kafka, 't')) == 21, 'the record is not committed')
        edge.link.command('reset', 't', to='latest')
        edge.link.set(paused='false')
        edge.write()
        check(hq, edge, doubles=20)
        assert edge.total('lost') == 1


def test_another_cluster_stops_the_partition(d):
    def replace_cluster():
        hq.kill()
        shutil.rmtree(f'{d}/hq')
        hq.start()

    for delivery in ('exactly-once', 'at-least-once'):
        with Target(d) as hq, Edge(d, hq.address, topic=delivery, delivery=delivery) as edge:
            edge.drain()
            replace_cluster()  # it has got no record, so none is missing
            edge.write()
            edge.drain()
            edge.kill()
            replace_cluster()
            edge.start()
            edge.reaches('gone', 'may lack records before offset 20')
            edge.link.command('reset', edge.topic, to='earliest')
            check(hq, edge, doubles=0 if delivery == 'exactly-once' else None)
            replace_cluster()
            edge.write()
            edge.reaches('gone', 'may lack records before offset 20')
            edge.link.command('skip', edge.topic)
            check(hq, edge, doubles=0 if delivery == 'exactly-once' else None)


def test_a_limit_of_the_rate(d):
    with Target(d) as hq, Edge(d, hq.address, bytes_per_second=50000) as edge:
        began = time.monotonic()
        edge.write(50, 1000)
        edge.drain()
        assert time.monotonic() - began > 2
        check(hq, edge)


def test_the_limit_of_partitions(d):
    """The 1,001st keeps its records, and sends them once there is room."""
    with Target(d) as hq, Edge(d, hq.address, partitions=1000, options=['--shards', '2']) as edge:
        for partition in range(1000):
            edge.put([b'x'], partition=partition)
        check(hq, edge)
        edge.link.set(forward='t,extra')
        links.fill(edge, 'extra', 2)
        assert 'at most 1000 partitions' in edge.link.reaches('unconfigured', 'extra')['reason']
        assert edge.says('at most 1000 partitions')
        edge.link.set(forward='extra')
        edge.link.remove('?topics=t')
        edge.link.caught_up('extra', {0: 2})
        assert [m.value() for m in read_stable(hq.address, 'extra')] == [b'0', b'1']


def test_a_full_backlog(d):
    with Target(d) as hq, Cutter(hq.address) as line, Edge(d, line.address, backlog_bytes=1 << 20) as edge:
        edge.drain()
        line.down()
        assert (
            until(lambda: edge.offer([os.urandom(100000)]), 'no record is refused') == STORAGE_ERROR
            and len(edge.written) < 14
        )
        line.up = True
        check(hq, edge)
        edge.link.set(backlog_full='drop', paused='true')
        edge.reaches('paused')
        first = len(edge.written)
        until(
            lambda: edge.put([os.urandom(100000)]) or time.sleep(0.1) or edge.total('lost'),
            'no record is dropped',
            transient=(),
        )
        edge.link.set(paused='false')
        edge.drain()
        edge.crash()
        edge.drain()
        missing = edge.written.keys() - {origin(m)[1:] for m in read_stable(hq.address, 't')}
        assert len(missing) == edge.total('lost') and min(missing) == (0, first), f'LOST {missing}'
        edge.written = {place: record for place, record in edge.written.items() if place not in missing}
        check(hq, edge)


def test_a_full_disk_still_sends(d):
    subprocess.run(
        ['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', f'{d}/faults.so', f'{ROOT}/tests/lib/disk_faults.c'],
        check=True,
    )
    env = clean_env(LD_PRELOAD=f'{d}/faults.so', DISK_FAULTS=f'{d}/disk')
    with (
        Target(d) as hq,
        Cutter(hq.address) as line,
        Edge(d, line.address, env=env, options=['--wal-rotation-size', '2MB']) as edge,
    ):
        edge.drain()
        line.down()
        disks = [f'{d}/disk', *(edge.setup.cluster.path(node, 'disk') for node in getattr(edge.setup, 'OTHERS', ()))]
        for disk in disks:
            open(f'{disk}.filled', 'w').close()
        until(lambda: edge.offer([os.urandom(200000)]) == STORAGE_ERROR, 'no record is refused')
        line.up = True
        until(lambda: edge.total('position') > max(edge.written)[1], edge.rows)
        for disk in disks:
            os.unlink(f'{disk}.filled')
        until(lambda: not edge.offer([b'after']), 'the disk stays full')
        for m in read(edge.kafka, 't'):  # a cluster may keep a record that it could not acknowledge
            edge.written.setdefault((0, m.offset()), (None, m.value()))
        check(hq, edge)


def test_a_clone(d):
    with Target(d) as hq:
        edges.clone(d, hq)


def test_a_recovered_backlog_counts_as_resent(d):
    """The backup has 20 confirmed records and 20 others. New records do not count, and a restart counts nothing again."""
    with Target(d) as hq, Cutter(hq.address) as line:
        for delivery in ('exactly-once', 'at-least-once'):
            os.mkdir(store := f'{d}/{delivery}')
            with Edge(d, line.address, delivery, options=['--object-store-url', store], delivery=delivery) as lost:
                lost.write()
                lost.drain()
                line.down()
                lost.write()
                assert lost.stop(timeout=PATIENCE_S) == 0
                shutil.copytree(store, older := f'{store}-older')
                line.up = True
                lost.start()
                lost.drain()
            line.down()
            with Edge(
                f'{d}/new',
                line.address,
                delivery,
                options=['--object-store-url', older, '--recover-from', older],
                delivery=delivery,
            ) as edge:
                edge.written = lost.written
                for _ in range(2):
                    edge.write()
                    edge.crash()
                    line.up = True
                    check(hq, edge, doubles=20)
                    assert edge.total('resent') == 20, edge.rows()
                    line.down()
            line.up = True


def test_each_missing_permission_is_named(d):
    with reserve() as own, reserve() as secured:
        plain, sasl = (f'127.0.0.1:{s.getsockname()[1]}' for s in (own, secured))
        with Target(
            d,
            '--listeners',
            f'PLAINTEXT://{plain},SASL_PLAINTEXT://{sasl}',
            '--sasl-users',
            f'link:{security.PASSWORD}',
            '--authorizer-class-name',
            security.AUTHORIZER,
            '--super-users',
            'User:ANONYMOUS',
        ) as hq:
            edges.grant_one_by_one(
                d,
                hq,
                {
                    'bootstrap.servers': sasl,
                    'security.protocol': 'SASL_PLAINTEXT',
                    'sasl.mechanism': 'SCRAM-SHA-256',
                    'sasl.username': 'link',
                    'sasl.password': security.PASSWORD,
                },
            )


def test_many_edges_with_kills_on_both_sides(d):
    rng, (count, kills) = random.Random(SEED), (20, 50) if setups.NAME == 'single' else (2, 4)
    with Target(d, *LOSSY) as hq, Cutter(hq.address) as line, contextlib.ExitStack() as stack:
        hq.create('t', 4)
        fleet = [stack.enter_context(Edge(d, line.address, name=f'e{i}', options=LOSSY)) for i in range(count)]
        for _ in range(kills):
            victim, other = rng.sample(fleet, 2)
            line.plan(rng.choice(('AddPartitionsToTxn', 'Produce', 'EndTxn')), rng.choice(WAYS))
            other.write()
            victim.write()
            time.sleep(rng.random() / 50)
            victim.crash()
            victim.write()
            time.sleep(rng.random() / 20)
            hq.kill()
            hq.start()
        check(hq, *fleet)


def test_the_example(d):
    with Target(d) as hq, Cutter(hq.address) as line:

        def run(lines, wait_ms):
            return subprocess.run(
                [f'{BUILD}/examples/edge', f'{d}/edge', line.address, str(wait_ms)],
                input=lines,
                stdout=subprocess.PIPE,
                check=True,
            ).stdout

        line.down()
        assert run(b'1\n2\n', 100).startswith(b'kept for the next run: readings/0 has unconfirmed records')
        line.up = True
        assert run(b'3', 90000) == b'all is sent\n'
        assert [m.value() for m in read_stable(hq.address, 'readings')] == [b'1', b'2', b'3']


def flush_error(node, link, timeout_ms=0):
    from lib.embedded import chronik

    try:
        node.flush(link, timeout_ms)
    except chronik.Error as e:
        return f'{e.name} {e}'
    return ''


def test_a_flush_fails_for_a_mistyped_pattern_or_a_renamed_link(d):
    from lib.embedded import chronik

    with Target(d) as hq:
        for link, pattern, wanted in (
            ('hq', 'tt', 'EINVAL no topic matches'),
            ('hq', 't', '$'),
            ('new', 't', 'EINVAL topic t belongs to link hq'),
        ):
            with chronik.Node(
                f'{d}/own', **{f'link_{link}_bootstrap_servers': hq.address, f'link_{link}_forward': pattern}
            ) as node:
                node.produce('t', b'x')
                assert re.match(wanted, error := flush_error(node, link, int(PATIENCE_S * 1000))), error


def test_a_pattern_without_a_topic_is_named(d):
    with Target(d) as hq, Edge(d, hq.address) as edge:

        def names(*patterns):
            edge.link.wait(
                lambda status: {note['subject'] for note in status['notes']} == set(patterns),
                f'the notes are not on {patterns}',
            )

        edge.link.set(forward='t*, alrams,late*,!test')
        names('alrams', 'late*')
        if setups.NAME == 'single':  # in a cluster, another node may lead
            assert edge.says('link hq: alrams: no topic matches this pattern')
        assert edge.ask(raw.Connection.create_topic, 'later', 1, -1) == 0
        names('alrams')
        edge.link.set(forward='t,late*')
        names()


def test_options_without_an_effect_are_refused(d):
    with Target(d) as hq, Edge(d, hq.address) as edge:
        for options in ({'forward': 't', 'start': 'latest'}, {'follow': 't', 'backlog_full': 'drop'}):
            command = [
                CHRONIKD,
                'start',
                '--data-dir',
                f'{d}/own',
                '--bind',
                '127.0.0.1',
                '--kafka-port',
                '0',
                '--http-port',
                '0',
            ]
            done = subprocess.run(
                [*command, *links.flags('hq', hq.address, **options)],
                capture_output=True,
                text=True,
                env=clean_env(),
                timeout=PATIENCE_S,
                check=False,
            )
            assert done.returncode and 'has no effect on a link that' in done.stderr, done
        assert 'has no effect' in str(edge.link.set(400, sync='groups'))
        edge.link.set(400, bytes_per_second=0)
        assert edge.ask(links.alter, {'link.hq.start': 'latest'}) == 0
        edge.link.wait(lambda status: 'start has no effect' in str(status['warnings']), 'no warning')
        edge.link.set(start=None)


def test_dropped_records_share_their_lines_in_the_log(d):
    with Target(d) as hq, Edge(d, hq.address, paused='true', backlog_bytes=1 << 20, backlog_full='drop') as edge:

        def ranges():
            return [
                range(int(a), int(b) + 1)
                for a, b in re.findall(r'offsets (\d+) to (\d+) are not forwarded', edge.logged())
            ]

        for _ in range(60):
            edge.put([os.urandom(100000)])
        until(lambda: edge.total('lost'), 'no record is dropped')
        edge.link.command('reset', 't', to='latest')
        if setups.NAME == 'single':  # in a cluster, another node may lead
            until(lambda: [offset for r in ranges() for offset in r] == list(range(60)), ranges)
        assert len(ranges()) < 10, ranges()


def test_a_flush_on_one_of_three_nodes_while_leaders_die(d):
    from lib.embedded import chronik

    with Target(d) as hq, contextlib.closing(Cluster(d, relayed=False)) as three:
        three.options = [*LOSSY, '--link-hq-bootstrap-servers', hq.address, '--link-hq-forward', 't', '--shards', '2']
        three.start(2)
        three.start(3)
        with chronik.Node(
            f'{d}/own',
            node_id=1,
            cluster_peers=three.peers(1),
            bind='127.0.0.1',
            kafka_enable=True,
            shards=3,
            link_hq_bootstrap_servers=hq.address,
            link_hq_forward='t',
        ) as node:
            until(lambda: three.ready(2) and three.ready(3), 'the nodes do not get ready')
            node.create_topic('t', 6)
            for turn, victim in enumerate((2, 3), 1):
                for partition in range(6):
                    node.produce('t', *[b'x'] * 100, partition=partition)
                three.kill(victim)
                node.flush('hq', int(PATIENCE_S * 1000))
                places = sorted(origin(m)[1:] for m in read_stable(hq.address, 't'))
                assert places == [(partition, offset) for partition in range(6) for offset in range(100 * turn)], (
                    'LOST or DOUBLED'
                )
                three.start(victim)
                until(lambda victim=victim: three.ready(victim), 'the node does not come back')
