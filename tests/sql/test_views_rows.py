"""The rows of materialized views: whole records, types and deletions, and the queries that a view cannot compute. It runs in every set-up."""

import contextlib
import json
import random
import re

import pytest

from lib import Daemon, raw
from lib.asking import batch, need_sql
from lib.secured import ask, until
from lib.views import AT_ONCE, KEY, WITH_KEY, create, expect, now_ms, reason, rows, send, shown, sql

SECONDS = 1700000040
COMPACT = "'cleanup.policy'='compact'"


@contextlib.contextmanager
def broker(d, partitions=1):
    with Daemon(f'{d}/data', *WITH_KEY, '--offsets-topic-num-partitions', '1') as b:
        c = raw.Connection(b.kafka)
        assert c.create_topic('t', partitions, -1) == 0 == c.create_topic('u', 1, -1)
        yield b, c
        assert b.stop() == 0, b.logged()


def put(c, topic, *records, partition=0):
    assert c.produce(topic, batch([(key, value, now_ms()) for key, value in records]), partition)[0] == 0


def answer(b, query):
    return ask(b, 'POST /_sql', KEY, {'query': query}).body


def stored(b, view, count):
    def found():
        return [tuple(r.values()) for r in sql(b, f'SELECT _key, _value FROM history({view}) ORDER BY _offset')]

    until(lambda: len(found()) >= count, f'{view} lacks records')
    return found()


def test_a_star_passes_each_record_as_it_is(d):
    """The topics are empty when the views are made."""
    members = '"level":"error","user":{"id": 7},"tags":[ "a" ],"retry":true,"none":null,"price":1.50,"big":123456789012345678901234567890,"\\u00e9":"\\n"'
    with broker(d) as (b, c):
        create(b, 'v', "SELECT * FROM t WHERE level IS NOT 'info'", f"{AT_ONCE}, unreadable='null'")
        create(
            b,
            'nested',
            'WITH e AS (SELECT * FROM t) SELECT *, upper(level) AS level FROM (SELECT * FROM e) WHERE "user.id" = 7',
        )
        create(b, 'joined', 'SELECT * FROM t JOIN latest(u) USING (level)')
        put(c, 'u', ('k', {'level': 'error', 'retry': 3}))
        put(
            c,
            't',
            ('a', f'{{ {members} }}\n'.encode()),
            ('b', {'level': 'info'}),
            (None, {'_offset': 'own'}),
            ('c', b'plain'),
            ('d', {}),
        )
        assert stored(b, 'v', 4) == [
            ('a', f'{{"_partition":0,"_offset":0,{members}}}'),
            (None, '{"_partition":0,"_offset":2,"_offset:1":"own"}'),
            ('c', '{"_partition":0,"_offset":3,"_value":"plain"}'),
            ('d', '{"_partition":0,"_offset":4}'),
        ]
        assert stored(b, 'nested', 1) == [('a', f'{{"_partition":0,"_offset":0,{members},"level:1":"ERROR"}}')]
        assert sql(b, 'SELECT "user.id" AS id FROM v LIMIT 1') == [{'id': 7}]
        joined = json.loads(stored(b, 'joined', 1)[0][1])
        assert (joined['retry'], joined['retry:1'], joined['_key:1'], 'level:1' in joined) == (True, 3, 'k', False), (
            joined
        )


def test_columns_keep_their_types(d):
    record = {'user': {'id': 7}, 'tags': ['a'], 'retry': True, 'big': 10**25, 'at': '2020-01-01T12:30:00+01:00'}
    with broker(d) as (b, c):
        send(c, 't', record)
        create(
            b, 'v', "SELECT user, tags, retry, big, at, date_trunc('hour', at) AS _timestamp FROM tumble(t, at, '1d')"
        )
        expect(b, 'v', [record])
        assert sql(b, 'SELECT _timestamp FROM v') == [{'_timestamp': 1577876400000}]


def test_a_division_is_the_same_in_all_runs(d):
    with broker(d) as (b, c):
        send(c, 't', {'price': {'net': 0.5}, 'n': 7})
        create(b, 'v', 'SELECT price.net / 2 AS p, n / 2 AS n FROM t')
        expect(b, 'v', wanted := [{'p': 0.25, 'n': 3.5}])

        b.kill()
        b.start()
        send(raw.Connection(b.kafka), 't', {'price': {'net': 7}, 'n': 9}, {'n': 0.5})
        expect(b, 'v', [*wanted, {'p': 3.5, 'n': 4.5}, {'p': None, 'n': 0.25}])


def test_dates_are_the_same_in_all_runs(d):
    """The sample of CREATE decides that due + 1 is the next day, as it does for a query."""
    with broker(d) as (b, c):
        send(c, 't', {'due': '2026-12-31', 'n': 7})
        create(b, 'v', 'SELECT due + 1 AS due, n + 1 AS n FROM t')
        sql(b, "ALTER MATERIALIZED VIEW v SET (unreadable='null')")
        send(c, 't', {'due': 5, 'n': '2026-01-01'})
        expect(b, 'v', wanted := [{'due': '2027-01-01', 'n': 8}, {'due': None, 'n': None}])
        send(c, 't', {'due': '2026-01-31', 'n': 1})
        expect(b, 'v', wanted := wanted + [{'due': '2026-02-01', 'n': 2}])
        b.kill()
        b.start()
        send(raw.Connection(b.kafka), 't', {'due': '2026-02-28', 'n': 2})
        expect(b, 'v', wanted + [{'due': '2026-03-01', 'n': 3}])


def test_an_unreadable_value_pauses_or_is_counted(d):
    with broker(d) as (b, c):
        send(c, 't', *({'ms': ms, 'x': x} for ms, x in ((1, 1), (1001, 'n/a'), (2, 1), (1002, 'none'), (1003, '2'))))
        create(
            b,
            'v',
            "SELECT CAST(x AS integer) AS x, count(*) AS n FROM tumble(t, millis(ms), '1s') GROUP BY 1, window_end",
        )
        said = reason(b, 'v')
        assert 'offset 1' in said and 'TRY_CAST' in said and rows(b, 'v') == [{'x': 1, 'n': 2}], said
        sql(b, "ALTER MATERIALIZED VIEW v SET (unreadable='null')")
        sql(b, 'ALTER MATERIALIZED VIEW v RESUME')
        expect(b, 'v', [{'x': 1, 'n': 2}, {'x': None, 'n': 2}, {'x': 2, 'n': 1}])
        create(b, 'computed', 'SELECT CAST(upper(x) AS integer) AS x FROM t', "unreadable='null'")
        expect(b, 'computed', [{'x': x} for x in (1, None, 1, None, 2)])
        for name in 'v', 'computed':
            sql(b, f'ALTER MATERIALIZED VIEW {name} PAUSE')
            until(lambda name=name: shown(b, name)['unreadable'] == 2)


def test_reasons_and_warnings_quote_no_value(d):
    """They are stored where no erasure reaches them. A query still quotes the value."""
    with broker(d) as (b, c):
        send(c, 't', {'x': 'qz(secret', 'n': 47114711, 'j': '{}'})
        for n, value in enumerate(
            (
                'CAST(x AS integer)',
                'CAST(lower(x) AS date)',
                'chr(n)',
                "'a' ~ x",
                "decode(x, 'hex')",
                'json_extract(j, x)',
            )
        ):
            create(b, f'v{n}', f'SELECT {value} AS y FROM t')
            said = reason(b, f'v{n}')
            assert said.startswith('offset 0 of partition 0 of t: ') and not re.search('secret|4711', said), said
        assert '"x" of t, partition 0, offset 0: <text> is not' in reason(b, 'v0')
        assert "'qz(secret' is not" in answer(b, 'SELECT CAST(x AS integer) FROM t')['error']
        create(b, 'warns', 'SELECT coalesce(x, n) = 5 AS y FROM t')
        said = until(
            lambda: 'comparison is false' in (all_said := str(answer(b, 'SHOW VIEWS'))) and all_said,
            'the view does not warn',
        )
        assert 'secret' not in said, said


def test_tombstones_pass_whatever_the_where(d):
    with broker(d) as (b, c):
        put(
            c,
            't',
            ('a', {'n': 1}),
            ('b', {'n': 2}),
            ('a', None),
            (None, None),
            ('a', {'n': 3}),
            ('b', {'n': -1}),
            ('c', None),
        )
        create(b, 'v', 'SELECT _key, n FROM t WHERE n > 0')
        create(b, 'compacted', 'SELECT * FROM (SELECT _decoded_key AS _key, n FROM t) WHERE n > 0', COMPACT)
        create(b, 'keyless', 'SELECT n FROM t')
        passed = [('a', '{"n":1}'), ('b', '{"n":2}'), ('a', None), ('a', '{"n":3}')]
        assert stored(b, 'v', 5) == [*passed, ('c', None)]
        assert stored(b, 'compacted', 6) == [*passed, ('b', None), ('c', None)]
        assert [value for _, value in stored(b, 'keyless', 7)].count('{"n":null}') == 3
        said = answer(
            b,
            f'CREATE MATERIALIZED VIEW w WITH ({COMPACT}) AS SELECT upper(_key) AS _key FROM t WHERE _key IS NOT NULL',
        )
        assert 'passes no deletions' in said['warnings'][0], said


def test_the_latest_of_a_compacted_view_is_its_query_over_the_latest(d):
    rng = random.Random(1)
    select = 'SELECT t._key, t.n, u.name FROM latest(u) u JOIN {} t ON u._key = t.kind WHERE t.n % 3 > 0'
    with broker(d, 2) as (b, c):
        put(c, 'u', ('x', {'name': 'X'}), ('y', {'name': 'Y'}))
        create(b, 'v', select.format('t'), COMPACT)
        for turn in range(1, 4):
            for p in range(2):
                put(
                    c,
                    't',
                    *(
                        (
                            f'{p}-{rng.randrange(20)}',
                            {'n': n, 'kind': rng.choice('xyz')} if rng.random() < 0.8 else None,
                        )
                        for n in range(100)
                    ),
                    partition=p,
                )
            assert len(stored(b, 'v', turn * 200)) == turn * 200
            assert sql(b, 'SELECT _key, n, name FROM latest(v) ORDER BY 1') == sql(
                b, select.format('latest(t)') + ' ORDER BY 1'
            )


def test_compaction_spares_the_checkpoint(d):
    """An ordinary topic with the same records shows when their tombstones are due."""

    def compacted():
        assert ask(b, 'POST /admin/compaction?nodes=all', KEY).status == 202
        return not stored(b, 'ordinary', 0)

    with broker(d) as (b, c):
        assert c.create_topic('ordinary', 1, -1, [('cleanup.policy', 'compact'), ('delete.retention.ms', '0')]) == 0
        records = ('a', {'n': 1}), ('b', {'n': 2}), ('a', None), ('b', None)
        put(c, 't', *records)
        create(b, 'v', 'SELECT _key, n FROM t', f"{COMPACT}, 'delete.retention.ms'='0'")
        until(lambda: c.end_offset('v')[1] == 4)
        for _ in range(2):
            put(c, 'ordinary', *records)
            until(compacted)
        assert stored(b, 'v', 1)[-1] == ('b', None)
        b.kill()
        b.start()
        put(raw.Connection(b.kafka), 't', ('c', {'n': 3}))
        until(lambda: stored(b, 'v', 1)[-1] == ('c', '{"n":3}'))
        assert raw.Connection(b.kafka).end_offset('v')[1] == 5


def test_a_view_means_its_query_or_is_refused(d):
    windows = "FROM tumble(t, millis(ms), '1s') GROUP BY window_start"
    with broker(d) as (b, c):
        for select, words in {
            f'SELECT sum(count(*)) OVER (ORDER BY window_start) {windows}': 'across windows at line 1, column 8',
            f'SELECT lag(n) OVER w FROM (SELECT iso(window_start) AS s, count(*) AS n {windows}) WINDOW w AS (ORDER BY s)': 'across windows',
            'SELECT name FROM t, latest(u)': 'which field name means',
            "SELECT x FROM latest(u) WHERE EXISTS (SELECT 1 FROM tumble(t, millis(ms), '1s') WHERE y = 1)": 'which field y means',
            'SELECT * FROM t UNION ALL SELECT * FROM t': 'Name the columns',
            'SELECT 1 FROM t NATURAL JOIN latest(u)': 'USING',
        }.items():
            said = answer(b, f'CREATE MATERIALIZED VIEW v AS {select}')
            assert words in said.get('error', ''), (select, said)
        assert (
            'one dialect' in answer(b, "CREATE MATERIALIZED VIEW v WITH (dialect='mine') AS SELECT x FROM t")['error']
        )
        said = answer(
            b, "CREATE MATERIALIZED VIEW starred AS SELECT * FROM (SELECT * FROM tumble(t, millis(ms), '1s'))"
        )
        assert 'only the fields that the newest records have' in said['warnings'][0], said
        create(b, 'paid', 'SELECT ms FROM t WHERE AMOUNT > 0')
        ranked = "SELECT ms, rank() OVER (PARTITION BY window_end ORDER BY window_start, ms) AS r FROM tumble(t, millis(ms), '1s')"
        create(b, 'ranked', ranked, AT_ONCE)
        send(c, 't', {'ms': 1, 'amount': 7}, {'ms': 2, 'amount': 0}, {'ms': 1001})
        expect(b, 'paid', [{'ms': 1}])
        expect(b, 'ranked', sql(b, ranked))
        assert len(rows(b, 'ranked')) == 3


def lasting(b, view):
    return [w for w in answer(b, 'SHOW VIEWS')['warnings'] if w.startswith(f'The view {view} warns since')]


def test_each_row_comes_from_a_record_or_the_view_is_refused(d):
    with broker(d) as (b, c):
        put(c, 'u', ('a', {'name': 'Ann'}), ('b', {'name': 'Bob'}))
        send(c, 't', {'c': 'a', 'n': 1})
        on, names = 'ON u._key = t.c', 'SELECT u.name FROM'
        for select in (
            f'{names} latest(u) u LEFT JOIN t {on}',
            f'{names} t RIGHT JOIN latest(u) u {on}',
            f'{names} t FULL JOIN latest(u) u {on}',
            f'{names} latest(u) u LEFT JOIN t {on} WHERE t.n IS NULL',
            f'{names} latest(u) u WHERE u._key IN (SELECT t.c FROM t)',
            f'{names} latest(u) u WHERE NOT EXISTS (SELECT 1 FROM t WHERE u._key = t.c)',
            'SELECT (SELECT t.n FROM t)',
            'WITH w AS (SELECT n FROM t UNION ALL SELECT -1) SELECT n FROM w',
        ):
            assert 'Begin each FROM with that topic' in answer(b, f'CREATE MATERIALIZED VIEW v AS {select}').get(
                'error', ''
            ), select
        right = (
            f'{names} t LEFT JOIN latest(u) u {on}',
            f'{names} latest(u) u RIGHT JOIN (SELECT c FROM t) t {on}',
            f'{names} latest(u) u LEFT JOIN t {on} WHERE t.n > 0',
            'SELECT n FROM t UNION ALL SELECT -n FROM t',
            'SELECT n FROM t WHERE t.c IN (SELECT _key FROM latest(u))',
        )
        for i, select in enumerate(right):
            create(b, f'v{i}', select)
            expect(b, f'v{i}', sql(b, select))
        send(c, 't', {'c': 'z', 'n': 2}, {'c': 'b', 'n': 3})
        for i, select in enumerate(right):
            expect(b, f'v{i}', sql(b, select))
            assert not lasting(b, f'v{i}')


def test_a_view_that_looks_across_its_runs_is_refused(d):
    w = "tumble(t, millis(ms), '1s')"
    counts = f'WITH c AS (SELECT window_start s, window_end e, count(*) n FROM {w} GROUP BY 1, 2) SELECT a.n, b.n AS m FROM c a LEFT JOIN c b'
    highest = f'SELECT a.k FROM {w} a WHERE a.ms = (SELECT max(b.ms) FROM {w} b'
    cases = {
        f'{counts} ON b.e = a.s': 'other windows',
        f'{counts} USING (s)': None,
        f'{highest})': 'other windows',
        f'{highest} WHERE b.window_end = a.window_end)': None,
        f'SELECT sum(count(*)) OVER (ORDER BY min(ms)) AS n FROM {w} GROUP BY window_start': 'PARTITION BY',
        f'SELECT rank() OVER (PARTITION BY window_end ORDER BY ms) AS n FROM {w}': None,
        f'SELECT k, count(*) AS n FROM {w} GROUP BY k': 'GROUP BY',
        f'SELECT count(*) AS n FROM {w}': 'GROUP BY',
        f'SELECT iso(window_start) AS s, count(*) AS n FROM {w} GROUP BY ALL': None,
        f'SELECT DISTINCT k FROM {w}': 'DISTINCT',
        f'SELECT k FROM {w} ORDER BY ms LIMIT 1': 'QUALIFY',
        f'SELECT k FROM {w} UNION ALL SELECT 0': 'written again',
        'SELECT a.ms FROM t a JOIN t b ON a.k = b.k': 'arrive together',
        'WITH RECURSIVE r(k) AS (SELECT k FROM t UNION ALL SELECT t.k + 1 FROM r JOIN t ON r.k = t.k) SELECT k FROM r': 'arrive together',
    }
    with broker(d) as (b, c):
        send(c, 't', *({'ms': SECONDS * 1000 + ms, 'k': 1} for ms in (0, 1, 1000)))
        for i, (select, words) in enumerate(cases.items()):
            said = answer(b, f'CREATE MATERIALIZED VIEW v{i} WITH ({AT_ONCE}) AS {select}')
            if words:
                assert words in said['error'], select
            else:
                assert not said['warnings'], select
                expect(b, f'v{i}', sql(b, select))
                assert not lasting(b, f'v{i}'), select


def test_the_warnings_of_runs_last_as_long_as_the_query(d):
    select = "SELECT window_end, percentile(x, {}) AS m FROM tumble(t, ms, '1s') GROUP BY 1"
    with broker(d) as (b, c):
        create(b, 'v', select.format(0.5))
        create(b, 'plain', 'SELECT x FROM t WHERE k = 1')
        send(c, 't', *({'ms': SECONDS * 1000 + ms, 'x': x, 'k': 'one'} for ms in (0, 1000) for x in ('10', '9')))
        until(lambda: len(rows(b, 'v')) == 2 and lasting(b, 'v'))
        assert 'other values too' in until(lambda: lasting(b, 'plain'))[0]
        (said,) = lasting(b, 'v')
        assert f'ends at {SECONDS + 1}000: ' in said and '0 to 100' in said, said
        until(lambda: said in b.logged())
        b.kill()
        b.start()
        sql(b, "ALTER MATERIALIZED VIEW v SET (grace='1ms')")
        assert until(lambda: lasting(b, 'v')) == [said]
        sql(b, 'CREATE OR REPLACE MATERIALIZED VIEW v AS ' + select.format(50))
        send(raw.Connection(b.kafka), 't', {'ms': SECONDS * 1000 + 2000, 'x': '10'})
        until(lambda: not lasting(b, 'v'))


def test_a_join_of_duckdb_is_warned_of(d):
    with broker(d) as (b, c):
        send(c, 't', {'x': 1})
        assert 'read as an alias' in answer(b, 'SELECT count(*) FROM t ANTI JOIN t AS u ON true')['warnings'][0]
        assert not answer(b, 'SELECT count(*) FROM t AS anti JOIN t AS u ON true').get('warnings')


def test_times_in_seconds(d):
    select = "SELECT window_start AS s, count(*) AS n FROM tumble(t, {}, '1m') GROUP BY 1"
    with broker(d) as (b, c):
        send(
            c,
            't',
            *({'at': SECONDS + s, 'micros': SECONDS * 10**6} for s in (0, 59.9995, 100)),
            {'at': str(SECONDS + 60)},
        )
        for table in "tumble(t, at, '1m')", "hop(t, at, '1m', '2m')", "session(t, at, '1m')", "tumble(t, micros, '1m')":
            assert 'write to_timestamp(x)' in answer(b, f'SELECT count(*) FROM {table}')['error'], table
        assert (
            'The step comes first' in answer(b, "SELECT count(*) FROM hop(t, _timestamp, '1m', '10s')")['warnings'][0]
        )
        assert 'a time already' in answer(b, select.format('to_timestamp(_timestamp)'))['error']
        create(b, 'early', select.format('at'))
        create(b, 'v', right := select.format('to_timestamp(at)'))
        expect(b, 'v', wanted := [{'s': SECONDS * 1000, 'n': 2}, {'s': SECONDS * 1000 + 60000, 'n': 2}])
        assert (answer(b, right)['rows'], answer(b, right)['warnings'], lasting(b, 'v')) == (wanted, [], [])
        assert 'before 1973' in reason(b, 'early')
        assert 'start' in answer(b, f'CREATE OR REPLACE MATERIALIZED VIEW early AS {right}')['error']


def test_a_timestamp_is_read_as_a_time_or_warned_of(d):
    ms = SECONDS * 1000
    with broker(d) as (b, c):
        send(c, 't', {'at': str(ms)}, {'at': ms + 1.5})
        create(b, 'v', 'SELECT at AS _timestamp FROM t')
        expect(b, 'v', [{}, {}])
        assert sql(b, 'SELECT _timestamp AS ms FROM v') == [{'ms': ms}, {'ms': ms + 1}] and not lasting(b, 'v')
        for at, words in ('14/11/2023', 'is no time'), (SECONDS, 'to_timestamp'):
            send(c, 't', {'at': at})
            until(lambda words=words: words in ''.join(lasting(b, 'v')))


def test_a_compacted_view_needs_keys(d):
    with broker(d) as (b, c):
        assert 'AS _key' in answer(b, f'CREATE MATERIALIZED VIEW v WITH ({COMPACT}) AS SELECT n FROM t')['error']
        send(c, 't', {'k': 'a'}, {}, {'k': 'b'})
        create(b, 'v', 'SELECT k AS _key FROM t', COMPACT)
        said = reason(b, 'v')
        assert 'offset 1 of partition 0' in said and 'IS NOT NULL' in said, said
        sql(b, 'ALTER MATERIALIZED VIEW v SKIP WINDOW')
        assert stored(b, 'v', 2) == [('a', '{}'), ('b', '{}')]


@pytest.fixture(scope='module', autouse=True)
def prepared():
    need_sql()
