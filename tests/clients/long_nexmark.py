"""Views and Flink SQL give the same rows for a tumbling count and six queries of Nexmark. Prints their CPU times.

BIDS sets the number of bids, TURNS how often each query runs, DELAY_S how long the delay is measured."""

import contextlib
import datetime
import json
import os
import random
import re
import statistics
import subprocess
import sys

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(f'{HERE}/../tools')
import common

from lib import CACHE, Daemon, raw, until
from lib.asking import need_sql
from lib.secured import cpu_s
from lib.views import WITH_KEY, canonical, create, now_ms, send, sql

BIDS, TURNS, DELAY_S = (
    int(os.environ.get(name, default)) for name, default in (('BIDS', 300000), ('TURNS', 2), ('DELAY_S', 20))
)
FIRST_MS, PARTITIONS = 1700000000000, 2
TABLES = {
    'bid': 'auction BIGINT, bidder BIGINT, price BIGINT',
    'auction': 'id BIGINT, seller BIGINT',
    'person': 'id BIGINT, name STRING',
}
WINDOW = 'window_start, window_end'
SAME_WINDOW = 'a.window_start = b.window_start AND a.window_end = b.window_end'
QUERIES = {  # the columns, and the SELECT
    'count': ('w n', f'SELECT window_start AS w, count(*) AS n FROM tumble(bid) GROUP BY {WINDOW}'),
    'q1': ('auction bidder euros ms', 'SELECT auction, bidder, price * 908 / 1000 AS euros, ms FROM bid'),
    'q2': ('auction price', 'SELECT auction, price FROM bid WHERE auction % 123 = 0'),
    'q5': (
        'w auction n',
        f"""SELECT window_start AS w, auction, n FROM (
        SELECT *, row_number() OVER (PARTITION BY {WINDOW} ORDER BY n DESC, auction) AS place FROM (
        SELECT {WINDOW}, auction, count(*) AS n FROM hop(bid) GROUP BY {WINDOW}, auction)) WHERE place <= 1""",
    ),
    'q7': (
        'w auction bidder price',
        f"""SELECT a.window_start AS w, a.auction AS auction, a.bidder AS bidder, a.price AS price
        FROM (SELECT {WINDOW}, auction, bidder, price FROM tumble(bid)) a
        JOIN (SELECT {WINDOW}, max(price) AS price FROM tumble(bid) GROUP BY {WINDOW}) b ON {SAME_WINDOW} AND a.price = b.price""",
    ),
    'q8': (
        'w id name',
        f"""SELECT a.window_start AS w, id, name FROM (SELECT {WINDOW}, id, name FROM tumble(person) GROUP BY {WINDOW}, id, name) a
        JOIN (SELECT {WINDOW}, seller FROM tumble(auction) GROUP BY {WINDOW}, seller) b ON {SAME_WINDOW} AND id = seller""",
    ),
    'q11': (
        'w e bidder n',
        f'SELECT window_start AS w, window_end AS e, bidder, count(*) AS n FROM session(bid) GROUP BY {WINDOW}, bidder',
    ),
}
TYPES = {'w': 'TIMESTAMP(3)', 'e': 'TIMESTAMP(3)', 'name': 'STRING'}
OURS = {
    'tumble': "tumble({}, ms, '10s')",
    'hop': "hop({}, ms, '2s', '10s')",
    'session': "session({}, ms, '10s', bidder)",
}
FLINKS = {
    'tumble': "TABLE(TUMBLE(TABLE {}, DESCRIPTOR(ts), INTERVAL '10' SECOND))",
    'hop': "TABLE(HOP(TABLE {}, DESCRIPTOR(ts), INTERVAL '2' SECOND, INTERVAL '10' SECOND))",
    'session': "TABLE(SESSION(TABLE {} PARTITION BY bidder, DESCRIPTOR(ts), INTERVAL '10' SECOND))",
}


def dialect(select, windows):
    return re.sub(r'(tumble|hop|session)\((\w+)\)', lambda m: windows[m[1]].format(m[2]), ' '.join(select.split()))


def generate(c):
    """One person and three auctions for 46 bids, up to a second out of order.

    No two times are exactly one gap apart: Flink would join their sessions, and a view would not."""
    rng = random.Random(1)

    def event(i, **fields):
        return {**fields, 'ms': FIRST_MS + 3 * (i // 10 + rng.randrange(333)), 'extra': rng.randbytes(30).hex()}

    for name in TABLES:
        assert c.create_topic(name, PARTITIONS) == 0
    for n, first in enumerate(range(0, BIDS, 460)):
        some, p = range(first, first + 460), n % PARTITIONS
        send(c, 'person', *(event(i, id=i // 46, name=f'person {i}') for i in some[::46]), partition=p)
        send(
            c, 'auction', *(event(i, id=i // 15, seller=i // 46 - rng.randrange(1000)) for i in some[::15]), partition=p
        )
        send(
            c,
            'bid',
            *(
                event(
                    i,
                    auction=i // 15 + rng.randrange(100),
                    bidder=i // 46 + int(rng.expovariate(0.005)),
                    price=rng.randrange(10**7),
                )
                for i in some
            ),
            partition=p,
        )


@contextlib.contextmanager
def flink():
    jars = f'{CACHE}/nexmark'
    common.fetch(f'{HERE}/nexmark/pom.xml', jars, f'{jars}/.complete')
    command = [
        'java',
        '-Xmx2g',
        '-XX:+UseSerialGC',
        '-Dorg.slf4j.simpleLogger.defaultLogLevel=error',
        '-cp',
        f'{jars}/*',
        f'{HERE}/nexmark/Statements.java',
    ]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as java:

        def run(statement):
            print(statement, file=java.stdin, flush=True)
            return float(java.stdout.readline())

        try:
            yield run
        finally:
            java.kill()


def flinks_row(value):
    row = json.loads(value)
    for column in row.keys() & {'w', 'e'}:
        row[column] = round(datetime.datetime.fromisoformat(row[column] + '+00:00').timestamp() * 1000)
    return row


def view_cpu_s(b, c, name, select, wanted):
    before = cpu_s(b)
    create(b, name, dialect(select, OURS))
    until(
        lambda: c.fetch(name, c.end_offset(name)[1], wait_ms=100, max_bytes=1)[1] >= len(wanted),
        f'{name} lacks rows',
        600,
    )
    spent = cpu_s(b) - before
    assert wanted and canonical(map(json.loads, c.read_all(name))) == wanted, f'{name} differs from Flink'
    sql(b, f'DROP MATERIALIZED VIEW {name}')
    return spent


def test_the_same_rows_as_flink(d):
    raw.use_crc32c(raw.build_crc32c(d))
    with Daemon(f'{d}/data', *WITH_KEY) as b, flink() as run:
        c = raw.Connection(b.kafka)
        kafka = f"'connector'='kafka', 'format'='json', 'properties.bootstrap.servers'='{b.kafka}'"
        generate(c)
        for name, columns in TABLES.items():
            run(
                f"CREATE TABLE {name} ({columns}, ms BIGINT, ts AS TO_TIMESTAMP_LTZ(ms, 3), WATERMARK FOR ts AS ts - INTERVAL '2' SECOND) "
                f"WITH ({kafka}, 'topic'='{name}', 'scan.startup.mode'='earliest-offset', 'scan.bounded.mode'='latest-offset')"
            )
        for turn in range(TURNS):
            print(f'turn {turn + 1}, {BIDS} bids\n| query | rows | Flink, CPU s | view, CPU s | ratio |')
            for name, (columns, select) in QUERIES.items():
                sink, typed = (
                    f'flink_{name}_{turn}',
                    ', '.join(f'{column} {TYPES.get(column, "BIGINT")}' for column in columns.split()),
                )
                assert c.create_topic(sink, configs=[('retention.ms', '-1')]) == 0
                run(f"CREATE TABLE {sink} ({typed}) WITH ({kafka}, 'topic'='{sink}')")
                theirs = run(f'INSERT INTO {sink} {dialect(select, FLINKS)}')
                wanted = canonical(map(flinks_row, c.read_all(sink)))
                ours = view_cpu_s(b, c, f'view_{name}_{turn}', select, wanted)
                print(f'| {name} | {len(wanted)} | {theirs:.2f} | {ours:.3f} | {ours / theirs:.3f} |', flush=True)


def test_the_delay_of_a_window(d):
    """Ten views of one second each. Their graces differ, so a window is due every 100 ms."""
    with Daemon(f'{d}/data', *WITH_KEY) as b:
        c, graces, delays = raw.Connection(b.kafka), range(100, 1100, 100), []
        assert c.create_topic('t') == 0
        for grace in graces:
            create(b, f'v{grace}', "SELECT count(*) AS n FROM tumble(t, _timestamp, '1s')", f"grace='{grace}ms'")
        seen, end_ms = {grace: [] for grace in graces}, now_ms() + DELAY_S * 1000
        while now_ms() < end_ms:
            send(c, 't', {})
            for grace, times in seen.items():
                times += (c.end_offset(f'v{grace}')[1] - len(times)) * [now_ms()]
        for grace, times in seen.items():
            delays += [
                ms - row['e'] - grace for ms, row in zip(times, sql(b, f'SELECT _timestamp + 1 AS e FROM v{grace}'))
            ]
        assert len(delays) > DELAY_S and min(delays) >= 0, delays
        cuts = statistics.quantiles(delays, n=100, method='inclusive')
        print(
            f'from end plus grace to the record, {len(delays)} windows: median {cuts[49]:.0f} ms, p99 {cuts[98]:.0f} ms'
        )


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
