"""Known bugs of SQL and search. Each test asserts the right behaviour; see chronik-known-issues(7)."""

import json

from lib import Daemon, asking, raw
from lib.known import known
from lib.orders import framed, register
from lib.registry import record
from lib.secured import ask
from lib.views import KEY, WITH_KEY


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


# The bug stays because these buckets need a second pass over the whole topic, and a refusal would break the dashboards
# of Grafana that send this option.
@known('terms sees only the records that match')
def test_a_search_gives_empty_buckets(d):
    body = {'query': {'term': {'n': 1}}, 'aggs': {'a': {'terms': {'field': 'state', 'min_doc_count': 0}}}}
    with Daemon(d) as b:
        asking.fill(raw.Connection(b.kafka), 't', [{'n': 1, 'state': 'open'}, {'n': 2, 'state': 'paid'}])
        buckets = ask(b, 'POST /_documents/t/_search', None, body).body['aggregations']['a']['buckets']
        assert [(it['key'], it['doc_count']) for it in buckets] == [('open', 1), ('paid', 0)]
