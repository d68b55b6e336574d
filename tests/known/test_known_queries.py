"""Known bugs of SQL and search. Each test asserts the right behaviour; see chronik-known-issues(7)."""

import json
import sys
from concurrent.futures import ThreadPoolExecutor

from lib import ROOT, Daemon, asking, raw, until, views
from lib.known import known, soon
from lib.messages import call
from lib.orders import framed, register
from lib.registry import record
from lib.secured import ask, metric
from lib.views import KEY, WITH_KEY

sys.path.append(f'{ROOT}/tests/sql')
from test_split_transactions import Producer, create


# The bug stays because PostgreSQL's quotients have up to 20 digits. The C API would have to return each as text, and
# products of two would exceed 38 digits.
@known('a quotient has 15 sure digits, and not those of PostgreSQL')
def test_sql_rounds_a_quotient_as_postgresql_does(d):
    with Daemon(d) as b:
        assert asking.rows(b, 'SELECT floor(10 / 3.0 * 3)') == [(9,)]


# The bug stays because types belong to the paths of fields, and an element has no path.
@known('only scalars take their type from a schema')
def test_sql_divides_an_integer_of_a_list(d):
    with Daemon(d, *WITH_KEY) as b:
        schema = register(b, 't-value', json.dumps(record(('xs', {'type': 'array', 'items': 'int'}))))
        asking.fill(raw.Connection(b.kafka), 't', [framed(schema, raw.varint(1) + raw.varint(7) + b'\0')])
        assert asking.rows(b, 'SELECT xs[1] / 2 FROM t', KEY) == [(3,)]


# The bug stays because partitions share no order of commits, so there is no consistent set of ends to go back to. An
# error would fail most statements on topics that transactions keep writing.
@known('each partition has its own end')
def test_sql_sees_a_transaction_whole(d):
    with Daemon(d) as b:
        create(b)
        slow, quick = Producer(b, 'slow'), Producer(b, 'quick')
        slow.write('debits')
        quick.write('debits', 'credits')
        quick.commit()
        until(lambda: asking.rows(b, 'SELECT count(*) FROM credits') == [(1,)])

        response = asking.sql(b, 'SELECT (SELECT count(*) FROM debits) - (SELECT count(*) FROM credits) AS n')
        assert response.status != 200 or response.body['rows'] == [{'n': 0}]


# The bug stays because a statement does not hold back retention. An error would fail each long scan of a topic whose
# oldest records keep expiring.
@known('a scan skips records that are deleted after the statement began')
def test_sql_keeps_the_records_of_its_start(d):
    work = (
        'WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c) SELECT count(*) FROM (SELECT i FROM c LIMIT ?)'
    )
    with Daemon(d, *WITH_KEY) as b, ThreadPoolExecutor() as threads:
        c = raw.Connection(b.kafka)
        for power in range(17, 29):  # until the trim comes between the two scans
            t = f't{power}'
            asking.fill(c, t, [('k', {}, views.now_ms())])
            query = f'SELECT (SELECT count(*) FROM {t}) AS a, ({work}) AS w, (SELECT count(*) FROM latest({t})) AS b'
            before = metric(b, 'chronik_sql_records_total', KEY)
            running = threads.submit(asking.sql, b, query, KEY, params=[1 << power])

            until(lambda before=before: metric(b, 'chronik_sql_records_total', KEY) > before)
            call(c, 'DeleteRecords', 0, Topics=[{'Name': t, 'Partitions': [{'Offset': 1}]}], TimeoutMs=30000)
            response = running.result()
            if response.status != 200 or response.body['warnings']:
                break

        assert response.status != 200 or response.body['rows'][0]['b'] == 1


# The bug stays because a view's columns are fixed, while a whole record has only the names of its newest schema.
@known('a view that reads whole records does not follow an alias')
def test_a_view_of_all_columns_follows_a_renamed_field(d):
    renamed = record(('total', 'int'))
    renamed['fields'][0]['aliases'] = ['amount']
    with Daemon(d, *WITH_KEY) as b:
        c = raw.Connection(b.kafka)
        asking.fill(c, 't', [framed(register(b, 't-value', json.dumps(record(('amount', 'int')))), raw.varint(7))])
        views.create(b, 'v', 'SELECT * FROM t WHERE amount > 0')
        until(lambda: views.rows(b, 'v'))

        assert c.produce('t', raw.batch([framed(register(b, 't-value', json.dumps(renamed)), raw.varint(7))]))[0] == 0
        assert soon(lambda: len(views.rows(b, 'v')) == 2 or views.shown(b, 'v')['state'] == 'paused', 3)


# The bug stays because the terms and columns of stored indexes have milliseconds. Elasticsearch's type `date` gives the
# same result.
@known('a search cuts times to milliseconds')
def test_a_search_compares_microseconds(d):
    body = {'query': {'range': {'at': {'gt': '2026-01-01T00:00:00.000500Z'}}}}
    with Daemon(d) as b:
        asking.fill(raw.Connection(b.kafka), 't', [{'at': f'2026-01-01T00:00:00.000{n}00Z'} for n in (1, 9)])
        assert ask(b, 'POST /_documents/t/_search', None, body).body['hits']['total']['value'] == 1


# The bug stays because these buckets need a second pass over the whole topic, and a refusal would break the dashboards
# of Grafana that send this option.
@known('terms sees only the records that match')
def test_a_search_gives_empty_buckets(d):
    body = {'query': {'term': {'n': 1}}, 'aggs': {'a': {'terms': {'field': 'state', 'min_doc_count': 0}}}}
    with Daemon(d) as b:
        asking.fill(raw.Connection(b.kafka), 't', [{'n': 1, 'state': 'open'}, {'n': 2, 'state': 'paid'}])
        buckets = ask(b, 'POST /_documents/t/_search', None, body).body['aggregations']['a']['buckets']
        assert [(it['key'], it['doc_count']) for it in buckets] == [('open', 1), ('paid', 0)]
