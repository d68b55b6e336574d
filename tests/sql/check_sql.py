"""SQL in every set-up: the manual's ten questions, the routes, and the offsets that a statement reads. tests/sql/test_service.py has limits and failures."""

import csv
import io
import json
import time
import urllib.parse

import pytest

from lib import ROOT, Daemon, manual, raw
from lib.asking import fill, rows, sql
from lib.secured import ask, metric

T = (int(time.time()) // 60 - 5) * 60000


def iso(ms):
    return time.strftime('%Y-%m-%dT%H:%M:%S.000Z', time.gmtime(ms // 1000))


def test_the_manuals_ten_questions(d):
    statements = manual.examples('chronik-sql.7', 'Ten questions')[0].split('\n\n')
    orders = [
        ('order-4711', 'new', 30, ['tea']),
        ('order-4712', 'new', 12.5, ['tea']),
        ('order-4711', 'paid', 30, ['tea', 'cup']),
        ('order-4713', 'new', 1, []),
    ]
    logs = [
        (-7200000, 'info', '/', 5, 1, 'ok'),
        (0, 'info', '/', 5, 1, 'no timeouts'),
        (1000, 'error', '/pay', 900, 7, 'Timeout!'),
        (61000, 'error', '/pay', 900, 7, 'a timeout'),
        (62000, 'error', '/pay', 100, 8, 'refused'),
    ]
    answers = [
        [
            (0, 0, T, 'order-4711', 'new', 30, ['tea']),
            (0, 1, T, 'order-4712', 'new', 12.5, ['tea']),
            (0, 2, T, 'order-4711', 'paid', 30, ['tea', 'cup']),
        ],
        [('error', 3), ('info', 1)],
        [(iso(T), 'new'), (iso(T), 'paid')],
        [('new', 1), ('paid', 1)],
        [(iso(T), 1), (iso(T + 60000), 2)],
        [('/pay', 900), ('/', 5)],
        [(7,)],
        [('order-4712', 12.5)],
        [('order-4711', 2)],
        [('tea', 2), ('cup', 1)],
    ]
    with Daemon(f'{d}/data') as b:
        if sql(b, 'SELECT 1').status == 501:
            pytest.skip('SQL is not built in')
        c = raw.Connection(b.kafka)
        fill(
            c,
            'orders',
            [(key, dict(zip(('state', 'total', 'items'), o)), T) for key, *o in orders] + [('order-4713', None, T)],
        )
        fill(
            c,
            'logs',
            [
                (
                    None,
                    {'level': level, 'path': path, 'duration_ms': took, 'user': {'id': user}, 'message': text},
                    T + ms,
                )
                for ms, level, path, took, user, text in logs
            ],
            partitions=3,
            size=1,
        )
        fill(c, 'payments', [{'order_id': f'order-{n}'} for n in (4711, 4711, 4700)], packed=True)
        assert len(statements) == len(answers) == 10
        for statement, answer in zip(statements, answers):
            assert rows(b, statement) == answer, (statement, rows(b, statement))
            assert sql(b, statement).body['warnings'] == [], statement
        with open(f'{ROOT}/examples/monitoring/sql-panel.json') as f:
            body = (
                json.load(f)['targets'][0]['url_options']['data']
                .replace('${__timeFrom}', str(T))
                .replace('${__timeTo}', str(T + 1000))
            )
        assert ask(b, 'POST /_sql', body=body).body['rows'] == [{'window_start': T, 'records': 2}]


def test_routes(d):
    with Daemon(f'{d}/data') as b:
        if sql(b, 'SELECT 1').status == 501:
            pytest.skip('SQL is not built in')
        c = raw.Connection(b.kafka)
        fill(c, 'app-logs', [(None, {'n': n}, T + n) for n in range(1200)], partitions=2, size=200)
        assert ask(b, 'GET /_sql/tables').body == {'tables': [{'name': 'app-logs', 'table_type': 'BASE TABLE'}]}
        for name in 'app-logs', 'app_logs':
            assert {'name': 'n', 'data_type': 'integer', 'nullable': True} in ask(b, f'GET /_sql/describe/{name}').body[
                'columns'
            ]
        for name in 'missing', 'a%22b':
            assert ask(b, f'GET /_sql/describe/{name}').body['error_type'] == 'TableNotFound'
        assert (
            '_offset'
            in ask(b, 'POST /_sql/explain', body={'query': 'SELECT n FROM app_logs WHERE _offset > 5'}).body[
                'logical_plan'
            ]
        )
        for limit, count, truncated in (None, 1000, True), (0, 0, True), (1200, 1200, False):
            a = sql(b, 'SELECT n FROM app_logs', limit=limit).body
            assert (a['columns'], a['row_count'], len(a['rows']), a['truncated'], a['warnings']) == (
                ['n'],
                count,
                count,
                truncated,
                [],
            )
        for own in '{} LIMIT 1100', '{} OFFSET 5 FETCH FIRST 1100 ROWS ONLY', '({} LIMIT 1100) ORDER BY 1':
            a = sql(b, own.format('SELECT n FROM app_logs')).body
            assert (a['row_count'], a['truncated']) == (1100, False)
        assert sql(b, 'SELECT n FROM app_logs LIMIT 1100', limit=5).body['row_count'] == 5
        assert sql(b, 'SELECT * FROM (SELECT n FROM app_logs LIMIT 1100)').body['truncated']
        assert '15 MiB' in sql(b, 'SELECT zeroblob(1000000) FROM app_logs LIMIT 20').body['error']
        assert 'absent' in ask(b, 'POST /_sql', body='SELECT max(absent) FROM app_logs').body['error']
        assert rows(b, 'SELECT ?, ?, ?, ?, ?', params=[2**63 - 1, 0.1, "'é", True, None]) == [
            (2**63 - 1, 0.1, "'é", 1, None)
        ]
        assert rows(b, "SELECT n, x'ff' FROM app_logs WHERE n = :n", params={'n': 7}) == [(7, '/w==')]
        for wrong in (
            '',
            '{',
            '{"query":7}',
            'DELETE FROM app_logs',
            'SELECT 1; SELECT 2',
            *(
                {'query': 'SELECT 1', **m}
                for m in (
                    {'limit': -1},
                    {'timeout_secs': 601},
                    {'timeout_secs': 0},
                    {'params': [[]]},
                    {'params': 1},
                    {'limt': 1},
                )
            ),
        ):
            status, body, _ = ask(b, 'POST /_sql', body=wrong)
            assert (status, body['error_type']) == (400, 'QueryError'), (wrong, body)
        assert ask(b, 'GET /_sql').status == 405
        a = sql(
            b,
            """SELECT '=1+1' AS "@a", -2 AS b, 'x,"y"' || char(10) AS c, NULL AS d FROM app_logs""",
            {'Accept': 'text/csv'},
            limit=1,
        )
        assert (
            list(csv.reader(io.StringIO(a.body.decode()))) == [["'@a", 'b', 'c', 'd'], ["'=1+1", '-2', 'x,"y"\n', '']]
            and a.headers['Chronik-Truncated']
            and 'Chronik-Warning' not in a.headers
        )
        a = sql(b, "SELECT '-5' AS n", {'Accept': 'text/csv'})
        assert a.body == b"n\r\n'-5\r\n" and 'format=csv' in a.headers['Chronik-Warning']
        a = sql(b, "SELECT '-5' AS n", format='csv')
        assert a.body == b'n\r\n-5\r\n' and 'Chronik-Warning' not in a.headers
        for condition, count in (
            ('_partition = 1', 600),
            ('_offset BETWEEN 195 AND 204', 20),
            (f'_timestamp >= {T + 1100}', 100),
            ('_partition = 9', 0),
        ):
            before = metric(b, 'chronik_sql_records_total')
            assert rows(b, f'SELECT count(*) FROM app_logs WHERE {condition}') == [(count,)]
            assert metric(b, 'chronik_sql_records_total') - before == count, condition


def test_streams(d):
    def get(query, **more):
        return ask(b, 'GET /_sql?' + urllib.parse.urlencode({'query': query, **more}))

    with Daemon(f'{d}/data') as b:
        if sql(b, 'SELECT 1').status == 501:
            pytest.skip('SQL is not built in')
        fill(raw.Connection(b.kafka), 't', [{'n': n} for n in range(1200)], partitions=2, size=600, packed=True)
        query, pad = 'SELECT n, ? AS pad FROM t', 'x' * 400
        assert get(query, format='csv', params=json.dumps([pad])).body.decode() == 'n,pad\r\n' + ''.join(
            f'{n},{pad}\r\n' for n in range(1200)
        )
        lines = sql(b, query, format='ndjson', params=[pad], limit=1100).body.splitlines()
        assert [json.loads(line) for line in lines] == [{'n': n, 'pad': pad} for n in range(1100)]
        fill(
            raw.Connection(b.kafka),
            'rare',
            [{'pad': pad, **({'late': 1} if n == 2900 else {})} for n in range(3200)],
            size=800,
            packed=True,
        )
        got = csv.DictReader(io.StringIO(get('SELECT * FROM rare', format='csv').body.decode()))
        assert [row['late'] for row in got] == [''] * 2900 + ['1'] + [''] * 299
        texts = ['-12.50', '+49 (30) 1', '=1+1', '-1+A1', '', None]
        for exact, line in (
            ('false', '-12.50,+49 (30) 1,\'=1+1,\'-1+A1,"",'),
            ('true', '-12.50,+49 (30) 1,=1+1,-1+A1,"",'),
        ):
            assert (
                get('SELECT ?, ?, ?, ?, ?, ?', format='csv', exact=exact, params=json.dumps(texts))
                .body.decode()
                .splitlines()[1]
                == line
            )
        a = get('SELECT n FROM t WHERE n < 0', format='csv')
        assert a.body == b'n\r\n' and get('SELECT 1 + 1 AS n').body['rows'] == [{'n': 2}]
        for query, more, word in (
            ('DROP MATERIALIZED VIEW t', {}, 'POST'),
            ('SELECT 1', {'format': 'cvs'}, 'ndjson'),
            ('SELECT 1', {'limit': 'x'}, 'limit'),
            ('SELECT 1', {'exact': 'yes'}, 'true'),
            ('SELECT * FROM missing', {'format': 'csv'}, 'missing'),
        ):
            a = get(query, **more)
            assert a.status == 400 and word in a.body['error'], (query, a.body)


def test_ndjson_has_the_fields_of_each_record(d):
    def lines(query):
        a = sql(b, query, format='ndjson')
        assert a.status == 200, (query, a.body)
        return [
            {name: v for name, v in json.loads(line).items() if name[0] != '_' and not name.startswith('window_')}
            for line in a.body.splitlines()
        ]

    with Daemon(f'{d}/data') as b:
        if sql(b, 'SELECT 1').status == 501:
            pytest.skip('SQL is not built in')
        records = [
            {'id': 0, 'a': None, 'o': {'k': None}},
            {'id': 1, 'a': 1.5},
            {'id': 2, **{f'f{n}': n % 2 or None for n in range(70)}},
            {'id': 3},
        ]
        fill(raw.Connection(b.kafka), 't', [(f'k{r["id"]}', r, 1000) for r in records], **{'retention.ms': '-1'})
        fill(raw.Connection(b.kafka), 'u', [{'id': 1, 'a': None}, {'id': 3, 'a': 7}])
        for source in (
            't',
            'latest(t)',
            "session(t, _timestamp, '1m', id)",
            '(SELECT * FROM (SELECT * FROM t LIMIT 9) ORDER BY a)',
            't QUALIFY row_number() OVER (PARTITION BY id) = 1',
        ):
            assert lines(f'SELECT * FROM {source} ORDER BY id') == records, source
        assert lines('SELECT DISTINCT ON (id) * FROM t ORDER BY id') == records
        assert lines('SELECT *, a AS named FROM t WHERE id = 3') == [{'id': 3, 'named': None}] and lines(
            'SELECT * FROM (SELECT o FROM t WHERE id = 3)'
        ) == [{'o': None}]
        for on in 'u.id = t.id', 'u.id + 1 = t.id + 1':
            joined = [{}, {'id:1': 1, 'a:1': None}, {}, {'id:1': 3, 'a:1': 7}]
            assert lines(f'SELECT * FROM t LEFT JOIN u ON {on} ORDER BY t.id') == [
                r | more for r, more in zip(records, joined)
            ], on
        for query in (
            'SELECT DISTINCT * FROM t WHERE id = 3',
            'SELECT * FROM t WHERE id = 3 GROUP BY id',
            'SELECT * FROM t WHERE id = 3 UNION ALL SELECT * FROM t WHERE id = 9',
        ):
            assert lines(query) == [{name: None for r in records for name in r} | {'id': 3}], query


def test_one_dialect(d):
    """The members show LIKE, NULL's place, and types in JSON. A removed option takes only what is now the rule."""
    query = "SELECT (SELECT count(*) FROM t WHERE s LIKE 'a') AS likes, s, b, o FROM t ORDER BY s LIMIT 1"
    wanted = json.dumps([{'likes': 0, 's': 'A', 'b': False, 'o': {'k': 2}}])
    with Daemon(f'{d}/data', '--sql-dialect', 'postgres', '--sql-strict', 'true') as b:
        if sql(b, 'SELECT 1').status == 501:
            pytest.skip('SQL is not built in')
        fill(raw.Connection(b.kafka), 't', [{'s': 'A', 'b': False, 'o': {'k': 2}}, {'b': True, 'o': [1]}])

        for more in {}, {'dialect': 'postgres', 'strict': True, 'typed': True}:
            assert json.dumps(sql(b, query, **more).body['rows']) == wanted, more
        for more in {'dialect': 'released'}, {'dialect': 'mysql'}, {'strict': False}, {'typed': False}:
            assert 'one dialect' in sql(b, query, **more).body['error'], more

    for option in '--sql-dialect=released', '--sql-strict=false':
        with pytest.raises(RuntimeError, match='one dialect'), Daemon(f'{d}/other', option):
            pass


def test_mistakes_are_named(d):
    with Daemon(f'{d}/data') as b:
        if sql(b, 'SELECT 1').status == 501:
            pytest.skip('SQL is not built in')
        fill(raw.Connection(b.kafka), 't', [{'n': 7, 's': '7', 'order': 1}])
        for condition in "_timestamp > '2020-01-01'", "window_end > datetime('now', '-1 day')", "n = '7'", 's < 500':
            a = sql(b, f"SELECT n FROM tumble(t, _timestamp, '1m') WHERE {condition}").body
            assert a['rows'] and not a['warnings'], (condition, a)
        assert 'to_timestamp' in sql(b, "SELECT n FROM t WHERE n > '2020-01-01'").body['error']
        assert 'equal nothing' in sql(b, "SELECT n FROM t WHERE NOT n = 'seven'").body['warnings'][0]
        a = sql(b, "SELECT n FROM t WHERE _timestamp > '5' AND n = 7.0 AND s = '7' AND CAST(s AS INTEGER) < 500").body
        assert a['rows'] and not a['warnings'], a
        assert 'double quotes' in sql(b, 'SELECT order FROM t').body['error']
        fill(raw.Connection(b.kafka), 'odd', [{'a\r\nb: c': 'x'}])
        a = sql(b, 'SELECT "a\r\nb: c" = 1 FROM odd', {'Accept': 'text/csv'})
        assert 'a\r\nb: c' in json.loads(a.headers['Chronik-Warning'])
