"""A link follows another Chronik. CNK_TEST_SETUP chooses the kind of the follower; the source is one node."""

import contextlib
import json
import os
import select
import shutil
import signal
import socket
import socketserver
import struct
import subprocess
import threading
import time
from pathlib import Path

from lib import CHRONIKD, PATIENCE_S, Daemon, asking, client_python, deleted, orders, raw, setups, until, views
from lib.ctl import ctl
from lib.programs import faulty_disk
from lib.registry import Registry, body, record

client_python.need()
from following import Admin, Follower, alike, has, numbered, producer, read, send, transact, values

POLICY_VIOLATION, OFFSET_FOR_LEADER_EPOCH = 44, 23
DAY_MS = 86400000


class Source(Daemon):
    def __init__(self, d, *options):
        self.folder = f'{d}/source'
        command = [CHRONIKD, 'start', '--data-dir', self.folder, '--bind', '127.0.0.1', '--http-port', '0']
        super().__init__(self.folder, *views.WITH_KEY, *options, command=command, port='kept', wait=90)
        self.direct = f'127.0.0.1:{self.port}'

    def connect(self):
        return contextlib.closing(raw.Connection(self.direct, PATIENCE_S))

    def create(self, topic, partitions=1, **configs):
        with self.connect() as c:
            assert (
                c.create_topic(topic, partitions, configs=[(k.replace('_', '.'), str(v)) for k, v in configs.items()])
                == 0
            )

    def append(self, topic, *batches, partition=0):
        with self.connect() as c:
            for batch in batches:
                assert c.produce(topic, batch if isinstance(batch, bytes) else raw.batch(batch), partition)[0] == 0


class Line(socketserver.ThreadingTCPServer):
    """Stands before a source. It notes the requests' keys, and changes the bytes `spoiled` in so many responses."""

    daemon_threads, request_queue_size = True, 64

    def __init__(self):
        super().__init__(('127.0.0.1', 0), None)
        self.address, self.target, self.keys, self.spoiled, self.times = (
            f'127.0.0.1:{self.server_address[1]}',
            None,
            set(),
            b'',
            0,
        )
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def finish_request(self, near, _):
        with (
            contextlib.suppress(OSError, struct.error),
            socket.create_connection(('127.0.0.1', self.target.port)) as far,
        ):
            while True:
                side = select.select([near, far], [], [])[0][0]
                head = side.recv(4, socket.MSG_WAITALL)
                frame = side.recv(struct.unpack('>i', head)[0], socket.MSG_WAITALL)
                if side is near:
                    self.keys.add(struct.unpack_from('>h', frame)[0])
                elif self.times > 0 and self.spoiled in frame:
                    self.times -= 1
                    frame = frame.replace(self.spoiled, self.spoiled.upper())
                (far if side is near else near).sendall(head + frame)


@contextlib.contextmanager
def source_behind_a_line(d):
    with Line() as line, Source(d, '--advertised-addr', line.address) as line.target:
        try:
            yield line.target, line
        finally:
            line.shutdown()


def test_records_options_and_partitions_follow(d):
    with Source(d) as source:
        there = Admin(source.kafka)
        source.create('orders', 3, max_message_bytes=5000000, retention_ms=30 * DAY_MS)
        source.create('other')
        p = producer(source.kafka, transactional_id='x', compression_type='zstd', transaction_timeout_ms=600000)
        for commit in (True, False, True):
            transact(p, 'orders', numbered(30), commit, partitions=3)
        send(producer(source.kafka, message_max_bytes=5000000), 'orders', [os.urandom(3000000)])
        with Follower(d, source.kafka, follow='orders*', sync='retention') as copy:
            here = Admin(copy.kafka)
            p.begin_transaction()
            send(p, 'orders', numbered(3), partitions=3)
            alike(source.kafka, copy, 'orders')
            assert len(values(copy.kafka, 'orders')) == 61
            p.commit_transaction(PATIENCE_S)
            there.grow('orders', 5)
            there.set('orders', {'retention.ms': 9 * DAY_MS})
            there.trim('orders', 5)
            source.append('orders', numbered(2), partition=4)
            source.create('orders2')
            source.append('orders2', numbered(2))
            alike(source.kafka, copy, 'orders')
            alike(source.kafka, copy, 'orders2')
            until(lambda: here.options('orders')['retention.ms'] == str(9 * DAY_MS), 'the option does not follow')
            assert here.options('orders')['max.message.bytes'] == '5000000' and 'other' not in here.topics()
            until(lambda: [row['lag'] for row in copy.rows('orders')] == [0] * 5, 'a lag stays')
            until(
                lambda: raw.Connection(copy.kafka).produce('orders', raw.batch([b'x']))[0] == POLICY_VIOLATION,
                'a produce is not refused',
            )
            assert b'x' not in values(copy.kafka, 'orders')
            copy.set(follow='orders')
            copy.reaches('orders2', 'unconfigured', 'does not match')
            assert copy.stop(timeout=PATIENCE_S) == 0


def test_the_source_is_only_read_and_no_topic_is_taken_over(d):
    with source_behind_a_line(d) as (source, line), Follower(d, line.address) as copy:
        for topic in ('mine', 't'):
            source.create(topic)
            source.append(topic, [b'theirs'])
        assert raw.Connection(copy.kafka).create_topic('mine', replication=-1) == 0
        copy.set(follow='mine,t,absent')
        has(copy, 't', [b'theirs'])
        copy.notes('add !mine')
        copy.notes('no such topic')
        send(copy.kafka, 'mine', [b'ours'])
        has(copy, 'mine', [b'ours'])
        assert line.keys <= {
            raw.API_VERSIONS,
            raw.METADATA,
            raw.DESCRIBE_CONFIGS,
            16,  # ListGroups
            29,  # DescribeAcls
            74,  # ListConfigResources, for the options of groups
            raw.LIST_OFFSETS,
            raw.FETCH,
            OFFSET_FOR_LEADER_EPOCH,
        }, line.keys
        assert Admin(line.address).topics() == {'mine', 't'}


def test_start_holds_only_for_what_was_there(d):
    def fill(topic, partition=0):
        now = views.now_ms()
        source.append(
            topic,
            asking.batch([('a', b'older', now - 4 * DAY_MS)]),
            asking.batch([('b', b'old', now - 3 * DAY_MS), ('c', b'new', now - DAY_MS)]),
            partition=partition,
        )

    whole = [b'older', b'old', b'new']
    with Source(d) as source:
        for topic, policy in (('t', 'delete'), ('table', 'compact'), ('u', 'delete')):
            source.create(topic, cleanup_policy=policy)
            fill(topic)
        with Follower(d, source.kafka, follow='t*', start='2d') as copy:
            has(copy, 't', [b'new'])
            has(copy, 'table', whole)
            source.create('t1')
            fill('t1')
            has(copy, 't1', whole)
            copy.kill()
            source.create('t2')
            fill('t2')
            Admin(source.kafka).grow('t', 2)
            fill('t', 1)
            copy.start()
            has(copy, 't2', whole)
            has(copy, 't', [b'new', *whole])
            copy.set(start='latest', follow='t*,u')
            until(lambda: read(copy.kafka, 'u') == ({0: 3}, []), 'the copy does not begin at the end')
            source.append('u', [b'next'])
            has(copy, 'u', [b'next'])


def test_by_default_a_copy_keeps_what_the_source_deletes(d):
    with Source(d) as source:
        there = Admin(source.kafka)
        source.create('t', retention_bytes=1 << 30)
        send(source.kafka, 't', numbered(10))
        with Follower(d, source.kafka, follow='t') as copy:
            has(copy, 't', numbered(10))
            copy.set(sync='retention')
            copy.notes('the copy is an archive')
            copy.kill()
            there.trim('t', 10)
            there.set('t', {'cleanup.policy': 'compact', 'retention.ms': DAY_MS, 'max.message.bytes': 77777})
            copy.start()
            here = Admin(copy.kafka)
            until(lambda: here.options('t')['max.message.bytes'] == '77777', 'the option does not follow')
            assert {'cleanup.policy': 'delete', 'retention.ms': '-1', 'retention.bytes': '-1'}.items() <= here.options(
                't'
            ).items()
            for count in (1, 2):
                send(source.kafka, 't', [b'more'])
                has(copy, 't', numbered(10) + [b'more'] * count)
            copy.set(sync=None, topic_retention_ms=365 * DAY_MS)
            until(lambda: here.options('t')['retention.ms'] == str(365 * DAY_MS), "the link's own option does not hold")


def test_overtaken_stops_until_a_skip_aborts_the_open_transaction(d):
    with Source(d) as source, Follower(d, source.kafka, follow='t') as copy:
        source.create('t')
        source.append('t', [b'first'])
        p = producer(source.kafka, transactional_id='x', transaction_timeout_ms=600000)
        p.begin_transaction()
        send(p, 't', [b'open'])
        alike(source.kafka, copy, 't')
        with copy.paused('t'):
            p.commit_transaction(PATIENCE_S)
            until(lambda: len(values(source.kafka, 't')) == 2)
            source.append('t', numbered(5), [b'last'])
            Admin(source.kafka).trim('t', 8)
        assert copy.reaches('t', 'overtaken', 'offsets 2 to 7')['lag'] is None
        assert values(copy.kafka, 't', 'read_uncommitted') == [b'first', b'open']
        until(lambda: 'offsets 2 to 7. Open transactions to abort: 1' in copy.skip('t'), 'the skip is not taken')
        has(copy, 't', [b'first', b'last'])
        assert read(copy.kafka, 't')[1][-1][1] == 8


def test_a_damaged_batch_is_fetched_again_and_then_stops(d):
    with source_behind_a_line(d) as (source, line), Follower(d, line.address, follow='t,u') as copy:
        source.create('t')
        source.create('u')
        line.spoiled, line.times = b'fragile', 2
        source.append('t', [b'fragile'])
        has(copy, 't', [b'fragile'])
        assert line.times == 0
        line.times = 1000
        source.append('t', [b'sound'], [b'fragile', b'beside'], [b'after'])
        copy.reaches('t', 'damaged', 'offsets 2 to 3')
        source.append('u', [b'unharmed'])
        has(copy, 'u', [b'unharmed'])
        until(lambda: 'Leaves out the offsets 2 to 3' in copy.skip('t'), 'the skip is not taken')
        has(copy, 't', [b'fragile', b'sound', b'after'])


def test_a_source_that_loses_its_tail_has_diverged(d):
    with Source(d) as source:
        source.create('t')
        source.append('t', [b'a'])
        source.send(signal.SIGSTOP)
        os.waitpid(source.process.pid, os.WUNTRACED)
        subprocess.run(['cp', '-R', source.folder, f'{d}/earlier'], check=True)
        source.send(signal.SIGCONT)
        source.append('t', [b'b'])
        with source.connect() as c:
            c.commit('g', 't', 1)
        with Follower(d, source.kafka, follow='t', sync='groups') as copy:
            has(copy, 't', [b'a', b'b'])
            copy.link().wait(lambda s: 'may move' in str(s['groups']), 'the group is not ready')
            with copy.paused('t'):
                source.kill()
                shutil.rmtree(source.folder)
                os.rename(f'{d}/earlier', source.folder)
                source.start()
                source.append('t', [b'B'], [b'C'])
                with source.connect() as c:
                    c.commit('g', 't', 1)
            copy.reaches('t', 'diverged', 'offset 1')
            copy.link().wait(
                lambda s: 'partition 0 is diverged' in str(s['groups']), 'the group may move to a stopped copy'
            )
            until(lambda: 'does not continue' in copy.skip('t'), 'the skip is not refused')
            has(copy, 't', [b'a', b'b'])
            Admin(copy.kafka).delete('t')
            has(copy, 't', [b'a', b'B', b'C'])


def test_the_copy_stays_when_its_source_is_gone(d):
    with Source(d) as source, Follower(d, source.kafka, follow='t') as copy:
        source.create('t')
        source.append('t', [b'a'])
        has(copy, 't', [b'a'])
        Admin(source.kafka).delete('t')
        copy.reaches('t', 'gone', 'has deleted the topic')
        source.create('t', 2)
        source.append('t', [b'x'], [b'y'])
        copy.reaches('t', 'gone', 'made another')
        source.kill()
        shutil.rmtree(source.folder)
        source.start()
        copy.reaches('t', 'gone', 'Another cluster')
        assert read(copy.kafka, 't')[0] == {0: 1} and values(copy.kafka, 't') == [b'a']


def test_kills_of_both_sides_while_the_throttle_holds(d):
    def copied():
        return sum(max(row['position'] or 0, 0) for row in copy.rows('t'))

    with Source(d) as source:
        source.create('t', 4)
        p = producer(source.kafka, transactional_id='x', batch_size=8000)
        for turn in range(12):
            transact(p, 't', [os.urandom(1000) for _ in range(400)], turn % 3 != 1, partitions=4)
        began = time.monotonic()
        with Follower(d, source.kafka, follow='t', bytes_per_second=100000) as copy:
            until(lambda: copied() >= 200, 'nothing is copied')
            assert copied() < (time.monotonic() - began + 3) * 100 * (3 if setups.IS_CLUSTER else 1)
            for victim in (copy, source, copy, copy):
                before = until(copied)
                until(lambda: copied() > min(before, 4800), 'the copy stands still')
                victim.kill()
                victim.start()
            copy.set(bytes_per_second=-1)
            alike(source.kafka, copy, 't')


def test_a_full_disk_only_delays(d):
    with (
        Source(d) as source,
        Follower(d, source.kafka, '--wal-rotation-size', '1MB', env=faulty_disk(d), follow='t') as copy,
    ):
        source.create('t')
        source.append('t', [b'first'])
        has(copy, 't', [b'first'])
        cluster = getattr(copy.setup, 'cluster', None)
        flags = [Path(d, 'disk.filled'), *(Path(cluster.path(node, 'disk.filled')) for node in (2, 3) if cluster)]
        for flag in flags:
            flag.touch()
        send(producer(source.kafka, batch_size=200000), 't', [os.urandom(50000) for _ in range(600)])
        copy.reaches('t', 'waiting', 'full')
        for flag in flags:
            flag.unlink()
        alike(source.kafka, copy, 't')


def test_many_partitions_share_a_few_connections(d):
    def found():
        time.sleep(0.3)
        return {(r['topic'], r['partition'], r['state'], r['position']) for r in copy.status()['partitions']}

    topics, partitions = (150, 20) if setups.NAME in ('single', 'shards') else (10, 10)
    with source_behind_a_line(d) as (source, line):
        for t in range(topics):
            source.create(f't{t}', partitions)
        with Follower(d, line.address, follow='t*') as copy:
            for turn in (1, 2):
                for t in range(topics):
                    source.append(f't{t}', [b'x'], partition=t % partitions)
                wanted = {
                    (f't{t}', p, 'following', turn * (p == t % partitions))
                    for t in range(topics)
                    for p in range(partitions)
                }
                until(
                    lambda: found() == wanted,
                    lambda: (
                        f'{len(wanted - found())} partitions lag: {list(found() - wanted)[:5]} {copy.logged()[-600:]}'
                    ),
                )
            until(lambda: threading.active_count() <= 16, 'the connections are many')


def test_search_sql_and_a_view_wait_for_schemas_and_for_the_link(d):
    def append(schema, some):
        source.append('orders', [orders.framed(schema, orders.as_avro(o)) for o in some])

    sold, total = list(orders.orders(200)), 'SELECT sum(cents) FROM orders'
    with source_behind_a_line(d) as (source, line):
        source.create('orders')
        append(orders.register(source, 'orders-value', orders.avro_schema()), sold[:100])
        with Follower(d, line.address, follow='orders', topic_searchable='true') as copy:
            registry = Registry(copy.addresses['http'], headers=views.KEY)
            until(
                lambda: asking.rows(copy, total, views.KEY) == [(sum(o['cents'] for o in sold[:100]),)],
                'SQL does not see the fields',
            )
            until(
                lambda: (
                    copy.request('POST /orders/_search', {'query': {'match': {'state': 'DECLINED'}}})['hits']['total'][
                        'value'
                    ]
                    == 2
                ),
                'no hits',
            )
            views.create(copy, 'declined', "SELECT id FROM orders WHERE state = 'DECLINED'", "start='earliest'")
            until(
                lambda: 'A link copies' in str(registry.send('POST /subjects/mine/versions', body('"int"'))),
                'the registry takes a schema',
            )
            until(lambda: registry.send('GET /schemas/ids/99')[0] == 40403, 'a missing schema is not told')

            line.spoiled, line.times = b'fragile', 1000
            later = orders.register(
                source, 'orders-value', json.dumps({**json.loads(orders.avro_schema()), 'doc': 'fragile'})
            )
            append(later, sold[100:])
            copy.reaches('_schemas', 'damaged')
            until(
                lambda: 'lags behind its source' in str(asking.sql(copy, total, views.KEY).body),
                'the schema passes for missing',
            )
            assert registry.send(f'GET /schemas/ids/{later}')[0] // 100 == 500
            with copy.paused('_schemas'):
                line.times = 0
            views.expect(copy, 'declined', [{'id': o['id']} for o in sold if o['state'] == 'DECLINED'])
            until(
                lambda: asking.rows(copy, total, views.KEY) == [(sum(o['cents'] for o in sold),)],
                'SQL does not see the later fields',
            )
            assert 'decoded wrongly' not in str(asking.sql(copy, total, views.KEY).body)


def test_sql_and_search_warn_of_schemas_that_are_not_the_sources(d):
    def warn():
        answers = asking.sql(copy, 'SELECT sum(cents) FROM orders', views.KEY).body, copy.request('GET /orders/_search')
        return all('orders may be decoded wrongly' in str(answer) for answer in answers)

    with Source(d) as source, Follower(d, source.kafka, follow='orders,!_schemas') as copy:
        own = Registry(copy.addresses['http'], headers=views.KEY).add('refunds-value', orders.avro_schema())
        source.create('orders')
        source.append('orders', records := [orders.framed(own, orders.as_avro(o)) for o in orders.orders(3)])
        has(copy, 'orders', records)
        until(warn, 'the schema passes for that of the source')
        views.create(copy, 'sold', 'SELECT cents FROM orders', "start='earliest'")
        until(
            lambda: 'decoded wrongly' in str(asking.sql(copy, 'SHOW VIEWS', views.KEY).body), 'the view does not warn'
        )


def test_sql_and_search_warn_while_the_source_has_new_schemas(d):
    def warnings():
        answers = asking.sql(copy, 'SELECT cents FROM orders', views.KEY).body, copy.request('GET /orders/_search')
        return sum('orders may be decoded wrongly' in str(answer) for answer in answers)

    with Source(d) as source, Follower(d, source.kafka, follow='orders') as copy:
        number = orders.register(source, 'orders-value', json.dumps(record(('cents', 'int'))))
        source.create('orders')
        source.append('orders', records := [orders.framed(number, b'\2')])
        has(copy, 'orders', records)
        until(lambda: asking.rows(copy, 'SELECT cents FROM orders', views.KEY) == [(1,)])
        assert warnings() == 0

        deleted.hide(source, '_schemas')
        source.create('_schemas', cleanup_policy='compact', undo_ms=0)
        until(lambda: warnings() == 2, 'the old ids pass for those of the source')

        deleted.delete(source, '_schemas')
        deleted.restore(source, '_schemas')
        until(lambda: warnings() == 0, 'the warning outlasts its cause')


def test_sql_and_search_warn_of_a_copy_that_lags(d):
    def warns():
        answers = (
            asking.sql(copy, 'SELECT count(*) FROM t', views.KEY).body,
            copy.request('GET /t/_search'),
            copy.request('GET /t/_count'),
        )
        return {str(answer).count("'t' is a copy that may lack records") for answer in answers}

    with Source(d) as source, Follower(d, source.kafka, follow='t') as copy:
        source.create('t', 3)
        source.append('t', [b'{}'])
        has(copy, 't', [b'{}'])
        with copy.paused('t'):
            until(lambda: warns() == {1}, 'the answer passes for complete')
            ctl(
                copy.kafka,
                'search',
                '-t',
                't',
                '--count',
                words=["'t' is a copy"],
                CHRONIK_ADMIN_API_KEY=views.WITH_KEY[1],
                CHRONIK_HTTP_PORT=copy.addresses['http'].split(':')[1],
            )
        until(lambda: warns() == {0}, 'the warning stays')
        assert asking.rows(copy, 'SELECT count(*) FROM t', views.KEY) == [(1,)]


def test_a_window_stays_open_while_the_link_lags(d):
    select = "SELECT count(*) AS n FROM tumble({}, _timestamp, '1s') GROUP BY window_start"
    record = asking.batch([(None, {}, views.now_ms() - 60000)])
    with Source(d) as source, Follower(d, source.kafka, follow='t') as copy:
        source.create('t')
        source.append('t', record)
        has(copy, 't', [b'{}'])
        with copy.paused('t'):
            source.append('t', record)
            views.create(copy, 'copied', select.format('t'), "grace='0s', idle='1s', start='earliest'")
            assert raw.Connection(copy.kafka).create_topic('local', replication=-1) == 0
            send(copy.kafka, 'local', [b'{}'])
            views.create(copy, 'witness', select.format('local'), "grace='0s', idle='3s', start='earliest'")
            views.expect(copy, 'witness', [{'n': 1}])
        views.expect(copy, 'copied', [{'n': 2}])
