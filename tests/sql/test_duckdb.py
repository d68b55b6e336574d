"""A broker and DuckDB give the same answers over the same records."""

import contextlib
import json
import math
import random

import pytest
from port import PORT, Session
from questions import check_few_warn

from lib import Daemon, raw
from lib.asking import duckdb, fill, need_sql, rows, sql
from lib.logs import records

FIRST_MS, PARTITIONS, BATCH = 1700000000000, 3, 100
LATEST = '(SELECT * FROM (SELECT * FROM users QUALIFY _offset = max(_offset) OVER (PARTITION BY _key)) WHERE country IS NOT NULL)'
# A pair has our spelling and DuckDB's.
QUERIES = [
    'SELECT count(*), count(price), sum(duration_ms), avg(price), min(path), max(path) FROM logs',
    'SELECT level, count(*) FROM logs GROUP BY level ORDER BY level DESC',
    'SELECT host, level, avg(duration_ms) FROM logs GROUP BY host, level',
    'SELECT price, count(*) FROM logs GROUP BY price',
    'SELECT _key, count(*) AS n FROM logs GROUP BY _key HAVING n > 60',
    'SELECT level, count(DISTINCT host), count(*) FILTER (WHERE status = 500) FROM logs GROUP BY level',
    'SELECT DISTINCT level, status FROM logs',
    'SELECT trace FROM logs ORDER BY duration_ms DESC, trace LIMIT 20 OFFSET 5',
    "SELECT trace FROM logs WHERE level = 'error' AND duration_ms BETWEEN 100 AND 130",
    "SELECT trace FROM logs WHERE _key = 'u7'",
    "SELECT trace FROM logs WHERE host = '10.0.1.138' OR price IS NULL AND level NOT IN ('info', 'error')",
    "SELECT upper(substr(message, 1, 9)), length(message), replace(path, '/', '|'), instr(message, 'ur') FROM logs WHERE message LIKE '%bam_r%'",
    'SELECT _partition, _offset, trace FROM logs WHERE _partition IN (0, 2) AND _offset > 149 AND _offset <= 310',
    f'SELECT trace FROM logs WHERE _timestamp >= {FIRST_MS + 300000} AND _timestamp < {FIRST_MS + 330000}',
    "SELECT CASE WHEN price > 20 THEN 'dear' WHEN price IS NULL THEN 'free' ELSE 'cheap' END AS kind, sum(coalesce(price, -1)) FROM logs GROUP BY kind",
    'SELECT trace FROM logs WHERE price > (SELECT 1.9 * avg(price) FROM logs)',
    'SELECT u._key FROM users u WHERE NOT EXISTS (SELECT 1 FROM logs l WHERE l._key = u._key AND l.duration_ms > 900)',
    'SELECT a.trace, b.trace FROM logs a JOIN logs b ON a.path = b.path AND a.trace < b.trace',
    'SELECT u.country, count(l.trace), count(*) FROM users u LEFT JOIN logs l ON l._key = u._key GROUP BY u.country',
    'SELECT _key FROM users EXCEPT SELECT _key FROM logs UNION SELECT level FROM logs',
    'WITH r AS (SELECT level, trace, row_number() OVER (PARTITION BY level ORDER BY duration_ms, trace) AS n FROM logs) SELECT * FROM r WHERE n <= 3',
    'SELECT trace, sum(duration_ms) OVER w, lag(status) OVER w FROM logs WHERE _partition = 1 WINDOW w AS (ORDER BY _offset ROWS 5 PRECEDING)',
    ('SELECT "geo.city", sum(cached) FROM logs GROUP BY 1', 'SELECT geo.city, sum(cached::INT) FROM logs GROUP BY 1'),
    (
        'SELECT t.value, count(*) FROM logs, json_each(logs.tags) t GROUP BY 1',
        'SELECT t, count(*) FROM (SELECT unnest(tags) AS t FROM logs) GROUP BY 1',
    ),
    (
        'SELECT level, percentile(price, 95) FROM logs GROUP BY level',
        'SELECT level, quantile_cont(price, 0.95) FROM logs GROUP BY level',
    ),
    (
        "SELECT trace FROM logs WHERE _value MATCH 'bamur'",
        "SELECT trace FROM logs WHERE list_contains(string_split(message, ' '), 'bamur')",
    ),
    tuple(
        f'SELECT u.country, sum(l.price) FROM logs l JOIN {users} u ON u._key = l._key GROUP BY u.country'
        for users in ('latest(users)', LATEST)
    ),
    (
        "SELECT window_start, level, count(*) FROM tumble(logs, time, '1s') GROUP BY window_start, level",
        'SELECT epoch_ms(time::TIMESTAMP) // 1000 * 1000, level, count(*) FROM logs GROUP BY 1, 2',
    ),
    (
        "SELECT window_end, max(price), count(*) FROM hop(logs, _timestamp, '20s', '1m') GROUP BY window_end",
        'SELECT (_timestamp // 20000 + n) * 20000, max(price), count(*) FROM logs, range(1, 4) r(n) GROUP BY 1',
    ),
    (
        "SELECT _key, window_start, window_end, count(*) FROM session(logs, _timestamp, '15s', _key) GROUP BY 1, 2, 3",
        """WITH a AS (SELECT _key, _timestamp AS t, coalesce(_timestamp - lag(_timestamp) OVER (PARTITION BY _key ORDER BY _timestamp) >= 15000, true) AS begins FROM logs),
             b AS (SELECT _key, t, sum(begins::INT) OVER (PARTITION BY _key ORDER BY t) AS s FROM a)
        SELECT _key, min(t), max(t) + 15000, count(*) FROM b GROUP BY _key, s""",
    ),
]


def topics():
    """Timestamps are out of order, fields are missing, and keys are deleted."""
    rng, logs = random.Random(1), []
    for i, r in enumerate(records(6000)):
        r |= {
            'geo': {'city': rng.choice(['Köln', '東京', 'St "X"'])},
            'tags': rng.sample('abcde', i % 4),
            'cached': i % 3 == 0,
        }
        r['trace'] = 't' + r['trace']  # else DuckDB reads a UUID
        logs.append(
            (
                f'u{rng.randrange(100)}',
                r | ({'price': rng.randrange(160) / 4} if i % 7 else {}),
                FIRST_MS + i * 100 + rng.randrange(40000),
            )
        )
    users = [
        (f'u{rng.randrange(120)}', {'country': rng.choice(['de', 'fr', 'jp'])} if i % 5 else None, FIRST_MS)
        for i in range(300)
    ]
    return ('logs', logs, PARTITIONS), ('users', users, 1)


def same(a, b):
    return len(a) == len(b) and all(
        x == y or isinstance(x, float) and math.isclose(x, y, rel_tol=1e-12) for x, y in zip(a, b)
    )


def test_thirty_queries(d):
    db = duckdb()
    if not db:
        pytest.skip('DuckDB cannot be installed')
    with Daemon(f'{d}/data', *PORT) as b:
        for name, content, partitions in topics():
            fill(raw.Connection(b.kafka), name, content, partitions, BATCH, **{'retention.ms': '-1'})
            with open(f'{d}/{name}.json', 'w') as f:
                for i, (key, value, ms) in enumerate(content):
                    place = {
                        '_partition': i // BATCH % partitions,
                        '_offset': i // BATCH // partitions * BATCH + i % BATCH,
                    }
                    print(json.dumps({**place, '_key': key, '_timestamp': ms, **(value or {})}), file=f)
            db.sql(f"CREATE TABLE {name} AS SELECT * FROM read_json('{d}/{name}.json')")
        assert len(QUERIES) == 30
        for ours, theirs in (q if isinstance(q, tuple) else (q, q) for q in QUERIES):
            got, wanted = rows(b, ours), db.sql(theirs).fetchall()
            if 'ORDER BY' not in ours.split(')')[-1]:
                got, wanted = (sorted(x, key=lambda row: [(v is None, v) for v in row]) for x in (got, wanted))
            assert len(got) == len(wanted) > 0, (ours, len(got), len(wanted))
            for x, y in zip(got, wanted):
                assert same(x, y), (ours, x, y)

        asked = [q[0] if isinstance(q, tuple) else q for q in QUERIES]
        check_few_warn({q: sql(b, q, limit=10**9).body['warnings'] for q in asked})
        with contextlib.closing(Session(b)) as session:
            answers = {q: session.ask(q) for q in asked}
        check_few_warn({q: answer.error or answer.warnings for q, answer in answers.items()})


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
