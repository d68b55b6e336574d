#!/usr/bin/env python3
"""Materialized views write each window once, while they are altered and nodes die under load on the lossy disk. KILLS sets the number of deaths.

tests/sql/test_views_cluster.py make DIR   fills the data directory of views-19.txt; tests/unit/dump_directory DIR writes it as text
tests/sql/test_views_cluster.py make-altered DIR   likewise for views-28.txt"""

import base64
import concurrent.futures
import contextlib
import itertools
import json
import os
import random
import shutil
import sys
import threading
import time
import types

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(f'{HERE}/..')
from lib import NODES, OPTIONS, SEED, Cluster, Daemon, leaders, main, raw, until
from lib.asking import need_sql
from lib.members import command, http_port, whole
from lib.mixed import Mixed
from lib.orders import framed, register
from lib.secured import ask
from lib.unpacked import SMALL, unpack
from lib.views import KEY, WITH_KEY, canonical, create, expect, rows, send, shown, sql

KILLS, PARTITIONS, LAST_MS = int(os.environ.get('KILLS', '6')), 3, 10**11
BY_RECORDS = "grace='0s', idle='never'"  # each partition's times ascend, so no record is late
COUNT = "SELECT window_end AS e, count(*) AS n FROM tumble(t, millis(ms), '1s') GROUP BY window_end"
SELECTS = {
    'tumbling': f"SELECT window_end, k, count(*) AS n, sum(ms) AS s FROM tumble(t, millis(ms), '1s') WHERE ms < {LAST_MS} GROUP BY 1, 2",
    'hopping': f"SELECT window_end, count(*) AS n FROM hop(t, millis(ms), '1s', '4s') WHERE ms < {LAST_MS} GROUP BY 1 HAVING n % 3 > 0",
    'sessions': f"SELECT window_start, window_end, k, count(*) AS n FROM session(t, millis(ms), '150ms', k) WHERE ms < {LAST_MS} GROUP BY 1, 2, 3",
    'plain': 'SELECT _partition AS p, _offset AS o FROM t WHERE k = 1',
}


def node(cluster, n):
    return types.SimpleNamespace(addresses={'http': f'127.0.0.1:{http_port(cluster, n)}'})


def produce(cluster, stop):
    """A batch may be stored twice. All its records have one time, so the times still ascend."""
    rng = random.Random(SEED)
    for ms in itertools.count(10000, 100):
        last = stop.wait(0.01)
        for p in range(PARTITIONS):
            records = [{'ms': LAST_MS if last else ms, 'k': rng.randrange(20)} for _ in range(rng.randrange(1, 12))]
            leaders.at_leader(cluster, 't', p, lambda c, p=p, records=records: send(c, 't', *records, partition=p))
        if last:
            return


def consumed(cluster, view):
    """With read_uncommitted."""
    return canonical(map(json.loads, leaders.at_leader(cluster, view, 0, lambda c: leaders.read_all(c, view, 0))))


def goes_on(cluster, view):
    def end():
        return until(lambda: leaders.at_leader(cluster, view, 0, lambda c: c.end_offset(view)[1] + 1))

    before = end()
    until(lambda: end() > before, f'{view} stands still')


@contextlib.contextmanager
def under_load(d, founders, **more):
    options = [*OPTIONS, *WITH_KEY, '--offsets-topic-num-partitions', '1']
    with (
        contextlib.closing(Cluster(d, False, options, founders=founders, **more)) as cluster,
        concurrent.futures.ThreadPoolExecutor() as pool,
    ):
        if len(founders) == 1:
            cluster.start(1, alone=True)
        cluster.start_all()
        leaders.create(cluster, 't', PARTITIONS, -1)
        for name, select in SELECTS.items():
            until(lambda name=name, select=select: create(node(cluster, 1), name, select, BY_RECORDS))
        stop = threading.Event()
        producer = pool.submit(produce, cluster, stop)
        try:
            yield cluster
        finally:
            stop.set()
            producer.result()
        for name, select in SELECTS.items():
            wanted = canonical(until(lambda select=select: sql(node(cluster, 1), select)))
            until(lambda name=name, wanted=wanted: len(consumed(cluster, name)) >= len(wanted), f'LOST rows of {name}')
            assert consumed(cluster, name) == wanted, f'LOST or DOUBLED rows of {name}'
            print(f'{name}: {len(wanted)} rows')


def kill_often(cluster):
    rng = random.Random(SEED)
    for view in itertools.islice(itertools.cycle(SELECTS), KILLS):
        goes_on(cluster, view)
        leader = until(lambda view=view: shown(node(cluster, 1), view)['node'])
        alter = rng.choice(
            (
                f"ALTER MATERIALIZED VIEW {view} SET (grace='0s')",
                f'CREATE OR REPLACE MATERIALIZED VIEW {view} AS {SELECTS[view]}',
            )
        )
        until(lambda alter=alter: sql(node(cluster, rng.choice(cluster.founders)), alter))
        time.sleep(rng.random() * 0.2)
        cluster.kill(*(cluster.founders if rng.random() < 0.15 else [leader]))
        if cluster.processes:
            goes_on(cluster, view)
        elif len(cluster.founders) == 1:
            cluster.start(1, alone=True)
        cluster.start_all()


def test_a_single_node_dies_and_its_disk_fills(d):
    with under_load(d, (1,), disk_faults=True) as cluster:
        kill_often(cluster)
        with cluster.disk(1, 'filled'):
            filler = raw.batch([bytes(200000)])
            c = raw.Connection(cluster.address_of(1))
            assert c.create_topic('filler') == 0
            until(lambda: c.produce('filler', filler, timeout_ms=500)[0] != 0, 'the disk does not fill')
        goes_on(cluster, 'tumbling')


def test_leaders_die_and_stand_still(d):
    with under_load(d, NODES) as cluster:
        kill_often(cluster)
        leader = until(lambda: shown(node(cluster, 1), 'tumbling')['node'])
        cluster.pause(leader)
        until(lambda: shown(node(cluster, leader % 3 + 1), 'tumbling')['node'] not in (leader, None))
        cluster.resume(leader)
        goes_on(cluster, 'tumbling')


def test_a_stored_cluster_of_a_low_level_has_them(d):
    unpack('directory-15.txt', d)
    with contextlib.closing(Cluster(d, False, SMALL)) as cluster:
        cluster.start_all()
        until(lambda: create(node(cluster, 1), 'v', 'SELECT _offset AS o FROM kept'))
        wanted = canonical(until(lambda: sql(node(cluster, 1), 'SELECT _offset AS o FROM kept')))
        until(lambda: consumed(cluster, 'v') == wanted)


@contextlib.contextmanager
def at_level_6(folder):
    """There the last release creates views as 0.1.2 did."""
    unpack('directory-20.txt', folder)
    with contextlib.closing(Mixed(folder)) as cluster:
        cluster.options = SMALL
        cluster.start_all()
        yield cluster


def test_a_stored_view_keeps_the_first_format_until_it_is_altered(d):
    def versions():
        headers = sql(node(cluster, 1), 'SELECT _headers ->> \'$."chronik.view"\' AS h FROM v ORDER BY _offset')
        return [base64.urlsafe_b64decode(r['h'][:4])[0] for r in headers if r['h']]

    def append(*times):
        leaders.at_leader(cluster, 't', 0, lambda c: send(c, 't', *({'ms': ms} for ms in times)))

    with at_level_6(d) as cluster:
        leaders.create(cluster, 't', 1, -1)
        until(lambda: create(node(cluster, 1), 'v', COUNT.replace('millis(ms)', 'ms'), BY_RECORDS))
        append(1, 1001)
        assert until(versions) == [1]
        alter = "ALTER MATERIALIZED VIEW v SET (idle='never')"
        for n in NODES:
            cluster.upgrade(n)
        until(lambda: sql(node(cluster, 1), alter))
        until(lambda: all(shown(node(cluster, n), 'v')['late'] == 0 for n in NODES), 'a node lacks the counts')
        append(2001)
        until(lambda: versions() == [1, 2])


def test_a_view_of_an_earlier_release_gets_no_annotations(d):
    select = 'SELECT _decoded_value AS v FROM t'
    with at_level_6(d) as cluster:
        leaders.create(cluster, 't', 1, -1)
        until(lambda: create(node(cluster, 1), 'earlier', select))
        for n in NODES:
            cluster.upgrade(n)
        until(
            lambda: (
                create(node(cluster, 1), 'later', select)
                and sql(node(cluster, 1), "ALTER MATERIALIZED VIEW later SET (dialect='postgres')")
            )
        )
        number = register(
            node(cluster, 1), 't-value', '{"type":"record","name":"R","fields":[{"name":"n","type":["int","long"]}]}'
        )
        assert (
            leaders.at_leader(cluster, 't', 0, lambda c: c.produce('t', raw.batch([framed(number, b'\2\2')])))[0] == 0
        )
        assert until(lambda: rows(node(cluster, 1), 'earlier')) == [{'v': '{"n":1}'}]
        assert 'n@type' in str(until(lambda: rows(node(cluster, 1), 'later')))


def test_views_go_on_behind_the_offsets_that_a_recovery_leaves_out(d):
    def append(*times):
        leaders.at_leader(cluster, 't', 0, lambda c: send(c, 't', *({'ms': ms, 'k': 1} for ms in times)))

    with contextlib.closing(Cluster(d, False, SMALL)) as cluster:
        cluster.start_all()
        leaders.create(cluster, 't', 1, -1)
        append(10000, 11500, 12500)
        for name, select in SELECTS.items():
            until(
                lambda name=name, select=select: (
                    create(node(cluster, 1), name, select, BY_RECORDS) and consumed(cluster, name)
                )
            )
        until(lambda: whole(cluster, 1, [1, 2, 3]))
        cluster.kill(2, 3)
        until(
            lambda: command(cluster, 1, 'recover', '--lost', '2,3', '--yes').returncode == 0, 'the recovery is refused'
        )
        append(12600, LAST_MS)
        for name, select in SELECTS.items():
            until(
                lambda name=name, select=select: consumed(cluster, name) == canonical(sql(node(cluster, 1), select)),
                f'LOST or DOUBLED rows of {name}',
            )


def test_a_view_warns_of_rows_whose_records_a_recovery_has_lost(d):
    """Both sources are only on node 2, which goes back to a snapshot. `kept` loses nothing."""
    selects = {name: SELECTS[name] for name in ('plain', 'tumbling')} | {'whole': 'SELECT k FROM kept'}

    def append(topic, *times):
        leaders.at_leader(cluster, topic, 0, lambda c: send(c, topic, *({'ms': ms, 'k': 1} for ms in times)))

    with contextlib.closing(Cluster(d, False, SMALL)) as cluster:
        cluster.start_all()
        for topic in 't', 'kept':
            assert leaders.create_on(cluster, topic, [2], 30000) == 0
            append(topic, 10000)

        cluster.kill(2)
        shutil.copytree(cluster.path(2, 'data'), f'{d}/snapshot')
        cluster.start_all()
        append('t', 11500, 12500)
        for name, select in selects.items():
            until(lambda name=name, select=select: create(node(cluster, 1), name, select, BY_RECORDS))
            until(lambda name=name: consumed(cluster, name))

        cluster.kill(2)
        shutil.rmtree(cluster.path(2, 'data'))
        shutil.move(f'{d}/snapshot', cluster.path(2, 'data'))
        cluster.start_all()
        until(lambda: command(cluster, 2, 'recover', '--accept-loss', '--yes').returncode == 0)

        def warned():
            warnings = ask(node(cluster, 1), 'POST /_sql', KEY, {'query': 'SHOW VIEWS'}).body['warnings']
            return {w.split()[2] for w in warnings if 'lost records, from offset 1 of partition 0' in w}

        until(lambda: warned() == {'plain', 'tumbling'})
        append('kept', 11000)
        until(lambda: len(consumed(cluster, 'whole')) == 2)
        assert not any('view whole warns' in cluster.log(n) for n in NODES)


def make(d):
    """Each view has closed windows and open ones."""
    with Daemon(d, *SMALL) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', configs=[('retention.ms', '-1')]) == 0
        send(c, 't', *({'ms': ms, 'k': 1} for ms in (10000, 10100, 11500, 12500)))
        for name, select in SELECTS.items():
            create(b, name, select, BY_RECORDS)
            until(lambda name=name: c.end_offset(name)[1] > 0)


def test_stored_views_go_on(d):
    unpack('views-19.txt', d)
    with Daemon(d, *SMALL) as b:
        send(raw.Connection(b.kafka), 't', {'ms': 12600, 'k': 1}, {'ms': LAST_MS})
        for name, select in SELECTS.items():
            expect(b, name, sql(b, select))


def test_a_stored_view_can_be_replaced(d):
    unpack('views-19.txt', d)
    with Daemon(d, *SMALL) as b:
        before = rows(b, 'tumbling')
        sql(b, f'CREATE OR REPLACE MATERIALIZED VIEW tumbling AS {COUNT}')
        send(raw.Connection(b.kafka), 't', {'ms': 12600}, {'ms': 20000})
        expect(b, 'tumbling', [*before, {'e': 13000, 'n': 2}])


def test_a_stored_view_gets_types_only_when_it_is_asked_to(d):
    def warnings():
        return [w for w in ask(b, 'POST /_sql', KEY, {'query': 'SHOW VIEWS'}).body['warnings'] if 'view plain' in w]

    unpack('views-19.txt', d)
    with Daemon(d, *SMALL) as b:
        c = raw.Connection(b.kafka)
        sql(b, "ALTER MATERIALIZED VIEW plain SET (grace='1s')")
        send(c, 't', {'ms': 12600, 'k': '1'}, {'ms': 12600, 'k': 1})
        expect(b, 'plain', [{'p': 0, 'o': o} for o in (0, 1, 2, 3, 5)])
        assert 'CREATE OR REPLACE' in warnings()[0]
        sql(b, f'CREATE OR REPLACE MATERIALIZED VIEW plain AS {shown(b, "plain")["query"]}')
        send(c, 't', {'ms': 12600, 'k': '1'})
        expect(b, 'plain', [{'p': 0, 'o': o} for o in (0, 1, 2, 3, 5, 6)])
        assert not warnings()


def make_altered(d):
    """The view has counts, and has changed its windows once."""
    with Daemon(d, *SMALL) as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', configs=[('retention.ms', '-1')]) == 0
        send(c, 't', {'ms': 1}, {'ms': 1001})
        create(b, 'v', COUNT, BY_RECORDS)
        until(lambda: rows(b, 'v'))
        sql(
            b, "CREATE OR REPLACE MATERIALIZED VIEW v WITH (start='earliest') AS " + COUNT.replace("'1s'", "'2s', '1s'")
        )
        send(c, 't', {}, {'ms': 3001})
        until(lambda: len(rows(b, 'v')) == 2)


def test_a_stored_view_goes_on_with_its_counts(d):
    unpack('views-28.txt', d)
    with Daemon(d, *SMALL) as b:
        send(raw.Connection(b.kafka), 't', {'ms': 3002}, {'ms': 5001})
        expect(b, 'v', [{'e': 1000, 'n': 1}, {'e': 3000, 'n': 1}, {'e': 5000, 'n': 2}])
        assert shown(b, 'v')['untimed'] == 1


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()


if __name__ == '__main__':
    MAKERS = {'make': make, 'make-altered': make_altered}
    sys.exit(MAKERS[sys.argv[1]](sys.argv[2]) if len(sys.argv) == 3 and sys.argv[1] in MAKERS else main(globals()))
