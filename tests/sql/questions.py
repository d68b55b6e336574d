"""An analyst's questions with their right answers, and refusals with the statements that they recommend. The answers were worked out by hand."""

HEARTBEATS = [{'type': 'heartbeat'}] * 250
NOON_MS = 1370088000000  # 2013-06-01T12:00:00Z, the timestamp of all records
TOPICS = {
    'orders': [{'order_id': i, 'user': {'id': i % 10}, 'customer': i % 4} for i in range(100)],
    'events': [{'type': 'refund', 'order_id': i, 'user': {'id': i}} for i in range(3)] + HEARTBEATS,
    'customers': [(f'{{"id": {i}}}', {'name': f'n{i}'}) for i in range(3)],
    'trips': [
        {'at': f'2013-07-0{day}T{hour}:00:00Z', 'origin': origin, 'miles': miles, 'hours': 2}
        for day, hour, origin, miles in [(3, 10, 'EWR', 7), (4, '02', 'JFK', 7), (4, 10, 'LGA', 1400000)]
    ],
    'logs': [{'at': f'2013-06-01T{hour:02}:00:00Z', 'seconds': 1370044800 + hour * 3600} for hour in range(24)],
    'clicks': [{'userId': 1}] * 300 + [{'userid': 2}] * 300,
    'prices': [{'price': 0.1}] * 1000 + [{'price': 19.99}] * 1000,
    'ids': [{'id': 2**63 + 1}, {'id': 2**63 + 2}],
    'quakes': [{'obj': {'mag': mag}, 'place': place} for mag, place in [(1.5, 'Köln'), (4.5, 'KÖLN'), (10, None)]],
    'bills': [{'due': '2020-01-04', 'sent': '2020-01-01', 'fee': 0}],
    'changes': [{'after': {'name': 'a'}}],
    'mixed': [
        {'kind': 'reading', 'v': 7, 'l': [1, 2]},
        {'kind': 'reading', 'v': '8', 'l': [3]},
        {'kind': 'note', 'v': 'n/a', 'l': 'none'},
    ],
}

ANSWERS = [
    # Names.
    ("SELECT count(*) FROM orders WHERE order_id IN (SELECT order_id FROM events WHERE type = 'refund')", [(3,)]),
    ("SELECT count(*) FROM orders WHERE order_id NOT IN (SELECT order_id FROM events WHERE type = 'refund')", [(97,)]),
    ('SELECT count(*) FROM orders o WHERE o."user.id" IN (SELECT "user.id" FROM events)', [(30,)]),
    ('SELECT "userId", userid, count(*) FROM clicks GROUP BY 1, 2 ORDER BY 1', [(1, None, 300), (None, 2, 300)]),
    ('WITH p AS (SELECT * FROM changes) SELECT "after.name", after.name FROM p', [('a', 'a')]),
    ("SELECT count(c.name) FROM orders o LEFT JOIN latest(customers) c ON c._key ->> 'id' = o.customer", [(75,)]),
    # Casts.
    ('SELECT CAST(at AS DATE), count(*) FROM trips GROUP BY 1 ORDER BY 1', [('2013-07-03', 1), ('2013-07-04', 2)]),
    ("SELECT count(*) FROM trips WHERE CAST(at AS TIMESTAMP) >= CAST('2013-07-04' AS TIMESTAMP)", [(2,)]),
    ('SELECT min(CAST(origin AS STRING)) FROM trips', [('EWR',)]),
    ('SELECT min(CAST(miles AS DECIMAL(10,2)) / hours), min(miles::text) FROM trips', [(3.5, '1400000')]),
    # Times.
    ("SELECT count(*) FROM logs WHERE at > ago('1h')", [(24,)]),  # The engine's clock stands in 1970.
    ("SELECT count(*) FROM logs WHERE at < ago('1h') OR at < now() - INTERVAL '1 hour' OR _timestamp < now()", [(0,)]),
    ("SELECT count(*) FROM logs WHERE at > millis('2020-01-01')", [(0,)]),
    ("SELECT count(*) FROM logs WHERE at BETWEEN '2013-06-01 10:00:00' AND '2013-06-01 18:00:00'", [(9,)]),
    ("SELECT count(*) FROM logs WHERE at > TIMESTAMP '2013-06-01 21:00:00'", [(2,)]),
    ("SELECT count(*) FROM logs WHERE at = '2013-06-01T12:00:00.000+02:00'", [(1,)]),
    ('SELECT count(*) FROM logs WHERE at < _timestamp', [(12,)]),
    ('SELECT DISTINCT date(_timestamp), extract(hour FROM _timestamp) FROM logs', [('2013-06-01', 12)]),
    (
        "SELECT (at AT TIME ZONE 'America/New_York')::date, count(*) FROM trips GROUP BY 1 ORDER BY 1",
        [('2013-07-03', 2), ('2013-07-04', 1)],
    ),
    ("SELECT DISTINCT date_trunc('week', at) FROM trips", [('2013-07-01T00:00:00Z',)]),
    ('SELECT count(*) FROM logs WHERE to_timestamp(seconds) = at', [(24,)]),
    ('SELECT extract(epoch FROM max(at) - min(at)) / 3600 FROM logs', [(23,)]),
    # Numbers.
    ('SELECT sum(price) FROM prices', [(20090,)]),
    (
        'SELECT round(max(miles), -6), median(miles), percentile_cont(0.75) WITHIN GROUP (ORDER BY miles) FROM trips',
        [(1000000, 7, 700003.5)],
    ),
    (f'SELECT count(*) FROM ids WHERE id = {2**63 + 1}', [(1,)]),
    ("SELECT count(*) FROM quakes WHERE obj -> 'mag' > 4", [(2,)]),
    ("SELECT sum(v) FROM mixed WHERE v > 0 AND kind = 'reading'", [(15,)]),
    ('SELECT 100 * sum(CASE WHEN miles = 7 THEN 1 ELSE 0 END) / count(*), sum(hours) / 4 FROM trips', [(66, 1.5)]),
    ('SELECT count(*) OVER (ORDER BY x RANGE 0.2 PRECEDING) FROM (VALUES (0.9), (1.1)) v(x) ORDER BY x', [(1,), (2,)]),
    (
        "SELECT sum(due - DATE '2020-01-01') / 2, sum(due - sent) / 2, sum(due - sent + fee) / 2 FROM bills",
        [(1, 1, 1.5)],
    ),
    # Flaws of some releases of SQLite.
    ('SELECT count(*) FROM trips a JOIN trips b ON a.at = b.at AND FALSE RIGHT JOIN logs ON logs.at = b.at', [(24,)]),
    (
        "SELECT origin, count(*) FROM trips GROUP BY origin, 'a' IS NULL, miles > 0 AND FALSE ORDER BY 'a' IS NOT NULL DESC, 1 LIMIT 1",
        [('EWR', 1)],
    ),
    ('SELECT max(miles) FILTER (WHERE miles < 9) OVER (ORDER BY at ROWS 1 PRECEDING) FROM trips', [(7,), (7,), (7,)]),
    # Texts and order.
    (
        "SELECT lower(place), place LIKE 'Kö%', place ILIKE 'kö%' FROM quakes ORDER BY place",
        [('köln', 0, 1), ('köln', 1, 1), (None, None, None)],
    ),
    ("SELECT concat(place, '!') FROM quakes ORDER BY place DESC", [('!',), ('Köln!',), ('KÖLN!',)]),
    # Clauses of other dialects.
    ('SELECT DISTINCT ON (miles) origin FROM trips ORDER BY miles, at DESC', [('JFK',), ('LGA',)]),
    ('SELECT origin FROM trips QUALIFY row_number() OVER (ORDER BY at DESC) = 1', [('LGA',)]),
    ('SELECT hours, count(*) FROM trips GROUP BY ALL', [(2, 3)]),
    ('SHOW TABLES', [(name,) for name in sorted(TOPICS)]),
]

# A statement, words of its refusal, the statement that follows the advice, and its answer.
REFUSALS = [
    (
        'SELECT sum(v) FROM mixed',
        ['offset 2', 'TRY_CAST(x AS decimal)'],
        'SELECT sum(TRY_CAST(v AS decimal)) FROM mixed',
        [(15,)],
    ),
    (
        'SELECT sum(json_array_length(l)) FROM mixed',
        ['is no list', "jsonb_typeof(x) = 'array'"],
        "SELECT sum(CASE WHEN jsonb_typeof(l) = 'array' THEN json_array_length(l) END) FROM mixed",
        [(3,)],
    ),
    (
        'SELECT min(CAST(seconds AS timestamp)) FROM logs',
        ['to_timestamp('],
        'SELECT min(to_timestamp(seconds)) FROM logs',
        [('2013-06-01T00:00:00Z',)],
    ),
    (
        'SELECT origin FROM trips GROUP BY hours',
        ['origin', 'GROUP BY'],
        'SELECT origin FROM trips GROUP BY hours, origin ORDER BY 1',
        [('EWR',), ('JFK',), ('LGA',)],
    ),
    (
        'SELECT (SELECT origin FROM trips)',
        ['LIMIT 1'],
        'SELECT (SELECT origin FROM trips ORDER BY at LIMIT 1)',
        [('EWR',)],
    ),
    (
        'SELECT order_id FROM orders o JOIN events e ON o.customer = e.user.id',
        ['ambiguous'],
        'SELECT count(o.order_id) FROM orders o JOIN events e ON o.customer = e.user.id',
        [(75,)],
    ),
    (
        'SELECT count(*) FROM logs WINDOW TUMBLING (SIZE 1 HOUR) EMIT CHANGES',
        ['tumble('],
        "SELECT count(*) FROM tumble(logs, at, '12h') GROUP BY window_start",
        [(12,), (12,)],
    ),
    (
        'SELECT CAST(origin AS CHAR(5)) FROM trips',
        ['rpad(x, n)'],
        'SELECT min(rpad(origin, 5)) FROM trips',
        [('EWR  ',)],
    ),
    (
        'SELECT CAST(hours::int AS interval) FROM trips',
        ["x * INTERVAL '1 second'"],
        "SELECT DISTINCT hours::int * INTERVAL '1 second' FROM trips",
        [('00:00:02',)],
    ),
    (
        'SELECT CAST(at::date AS integer) FROM trips',
        ['extract(epoch FROM x)'],
        'SELECT min(extract(epoch FROM at::date)) FROM trips',
        [(1372809600,)],
    ),
    (
        'SELECT CAST(at::date AS json) FROM trips',
        ['to_json(x)'],
        'SELECT to_json(at::date)::text FROM trips LIMIT 1',
        [('"2013-07-03"',)],
    ),
    (
        'DESCRIBE clicks',
        ['SELECT * FROM topic LIMIT 1'],
        'SELECT * FROM changes LIMIT 1',
        [(0, 0, NOON_MS, None, {'name': 'a'})],
    ),
    (
        'SELECT miles FROM trips ORDER BY 1 FETCH FIRST 1 ROWS WITH TIES',
        ['QUALIFY rank() OVER (ORDER BY x) <= n'],
        'SELECT miles FROM trips QUALIFY rank() OVER (ORDER BY miles) <= 1',
        [(7,), (7,)],
    ),
    (
        'SELECT * FROM range(1, 3)',
        ['WITH RECURSIVE'],
        'WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 2) SELECT i FROM s',
        [(1,), (2,)],
    ),
    (
        'SELECT origin FROM trips WHERE row_number() OVER (ORDER BY at) = 1',
        ['QUALIFY'],
        'SELECT origin FROM trips QUALIFY row_number() OVER (ORDER BY at) = 1',
        [('EWR',)],
    ),
    (
        'SELECT miles FROM trips WHERE count(*) > 1 GROUP BY 1',
        ['HAVING'],
        'SELECT miles FROM trips GROUP BY 1 HAVING count(*) > 1',
        [(7,)],
    ),
    (
        'SELECT percentile_cont(0.25) WITHIN GROUP (ORDER BY miles DESC) FROM trips',
        ['1 - p'],
        'SELECT percentile_cont(1 - 0.25) WITHIN GROUP (ORDER BY miles) FROM trips',
        [(700003.5,)],
    ),
]

# A function of another dialect, the expression that its refusal recommends, a record, and the expression's value there.
AT = {'x': '2020-02-29T12:34:56Z'}
FOREIGN = [
    ('printf', 'concat(a, b)', {'a': 'n', 'b': 7}, 'n7'),
    ('printf', "lpad(x, 5, '0')", {'x': 7}, '00007'),
    ('printf', "to_char(x, 'FM990.00')", {'x': 0.5}, '0.50'),
    ('datediff', 'extract(epoch FROM a - b)', {'a': '2020-01-02T00:00:00Z', 'b': '2020-01-01T00:00:00Z'}, 86400),
    ('timediff', 'a - b', {'a': '2020-01-02T00:00:00Z', 'b': '2020-01-01T00:00:00Z'}, '1 day'),
    ('dateadd', "x + INTERVAL '1 day'", AT, '2020-03-01T12:34:56Z'),
    ('year', 'extract(year FROM x)', AT, 2020),
    ('datetrunc', "date_trunc('hour', x)", AT, '2020-02-29T12:00:00Z'),
    ('time_bucket', "date_bin('5 minutes', x, '1970-01-01')", AT, '2020-02-29T12:30:00Z'),
    ('date_format', "to_char(x, 'YYYY-MM-DD HH24:MI:SS')", AT, '2020-02-29 12:34:56'),
    ('strptime', "to_timestamp(x, 'DD.MM.YYYY HH24:MI')", {'x': '29.02.2020 12:34'}, '2020-02-29T12:34:00Z'),
    ('from_unixtime', 'to_timestamp(seconds)', {'seconds': NOON_MS // 1000}, '2013-06-01T12:00:00Z'),
    ('epoch_ms', 'CAST(x AS timestamptz)', {'x': NOON_MS}, '2013-06-01T12:00:00Z'),
    ('epoch_ms', 'millis(x)', {'x': '2013-06-01T12:00:00Z'}, NOON_MS),
    ('unix_timestamp', 'extract(epoch FROM x)', {'x': '2013-06-01T12:00:00Z'}, NOON_MS // 1000),
    ('convert_tz', "x AT TIME ZONE 'Europe/Berlin'", AT, '2020-02-29T13:34:56'),
    ('getdate', 'now()', {}, '1970-01-01T01:00:00Z'),
    ('today', 'current_date', {}, '1970-01-01'),
    ('nvl', 'coalesce(a, b)', {'a': None, 'b': 7}, 7),
    ('if', 'CASE WHEN c THEN a ELSE b END', {'c': False, 'a': 1, 'b': 2}, 2),
    ('len', 'length(x)', {'x': 'Köln'}, 4),
    ('lcase', 'lower(x)', {'x': 'Ö'}, 'ö'),
    ('locate', 'strpos(text, part)', {'text': 'abc', 'part': 'c'}, 3),
    ('split', "string_to_array(x, ',')", {'x': 'a,b'}, ['a', 'b']),
    ('split', "split_part(x, ',', 1)", {'x': 'a,b'}, 'a'),
    ('regexp_extract', "substring(x FROM '(pattern)')", {'x': 'a pattern'}, 'pattern'),
    ('regexp_extract', "x ~ 'pattern'", {'x': 'a pattern'}, 1),
    ('count_if', 'count(*) FILTER (WHERE c)', {'c': True}, 1),
    ('uniq', 'count(DISTINCT x)', {'x': 7}, 1),
    ('quantile', 'percentile_cont(0.95) WITHIN GROUP (ORDER BY x)', {'x': 7}, 7),
    ('listagg', "string_agg(x, ',')", {'x': 7}, '7'),
    ('collect_list', 'array_agg(x)', {'x': 7}, [7]),
    ('json_value', "x ->> 'name'", {'x': {'name': 'a'}}, 'a'),
    ('json_value', "json_extract(x, '$.a.b')", {'x': {'a': {'b': 7}}}, 7),
    ('json_set', "json_remove(x, '$.a')", {'x': {'a': 1}}, {}),
    ('size', 'cardinality(x)', {'x': [7, 8]}, 2),
]


def check_few_warn(warnings):
    """At most one right result in twenty may warn. Takes the warnings of each query."""
    warned = [f'{query}: {found}' for query, found in warnings.items() if found]
    assert 20 * len(warned) <= len(warnings), f'{len(warned)} of {len(warnings)} warn:\n' + '\n'.join(warned)
