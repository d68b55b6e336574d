"""JSON's values, the elements of lists and the digits of decimals, as PostgreSQL 15 gives them for columns of jsonb and numeric."""

import pytest
from port import PORT, Session

from lib import Daemon, raw, views
from lib.asking import fill, need_sql
from lib.views import KEY, WITH_KEY


@pytest.fixture(scope='module')
def b(tmp_path_factory):
    need_sql()
    with Daemon(f'{tmp_path_factory.mktemp("values")}/data', *WITH_KEY, *PORT) as broker:
        c = raw.Connection(broker.kafka)
        fill(c, 'money', [{'id': 1, 'a': 10.5}, {'id': 2}])
        fill(c, 'codes', [{'code': 200, 's': '1'}, {'code': '200', 's': 'true'}, {'code': 'n/a', 's': '{"a": 1}'}])
        fill(c, 'declared', [{'j': 200}, {'j': '200'}, {'j': 'a'}], **{'sql.columns': 'j jsonb'})
        fill(c, 'lists', [{'l': [1, '2', None, 'true', '{"a":1}', {'a': 2}, 'a']}, {'l': []}])
        fill(c, 'typed', [{'id': 7, 'type': 'x', 'o': {'a': 1}}])
        fill(c, 'tagged', [{'id': 1, 'n': 10, 'tags': ['a', 'b']}, {'id': 2, 'n': 5, 'tags': ['a']}, {'id': 3, 'n': 1}])
        fill(c, 'names', [{'name': 'Bob'}, {'name': 'ann'}])
        fill(c, 'times', [{'at': '2024-06-01T00:00:00Z'}, {'at': 1704100000000}, {'at': '2023-01-01T00:00:00Z'}])
        fill(c, 'drifted', [{'id': 1, 'v': '9.50'}, {'id': 2, 'v': '120.00'}, {'id': 3, 'v': 50}, {'id': 4, 'v': 9.5}])
        fill(c, 'aged', [{'id': 1, 'v': '9.50'}, {'id': 2, 'v': '120.00'}] + [{'id': 3, 'v': 50}] * 300)
        fill(c, 'dues', [{'due': '2024-03-01'}])
        fill(c, 'local', [{'t': '2024-01-01T10:00:00+02:00'}], **{'sql.columns': 't timestamp'})
        yield broker


def answer(b, query):
    session = Session(b, password=KEY['X-API-Key'])
    reply = session.ask(query)
    session.close()
    return reply.error[1] if reply.error else '; '.join(','.join(map(str, row)) for row in reply.rows)


ELEMENTS = 'FROM lists, jsonb_array_elements(l) e'
RIGHT = {
    "SELECT coalesce(round(a, 2), 0) || ' EUR' FROM money": '10.50 EUR; 0 EUR',
    'SELECT coalesce(a::numeric(10, 2), 0.0)::text FROM money': '10.50; 0.0',
    "SELECT CASE WHEN a > 5 THEN round(a, 2) ELSE 0 END || '%' FROM money": '10.50%; 0%',
    "SELECT concat(lag(round(a, 3)) OVER (ORDER BY id), 'x') FROM money": 'x; 10.500x',
    "SELECT array_to_string(ARRAY[round(a, 2), 1], 'x') FROM money WHERE id = 1": '10.50x1',
    "SELECT jsonb_build_object('a', round(a, 2)) ->> 'a' FROM money WHERE id = 1": '10.50',
    "SELECT r || '' FROM (SELECT round(a, 2) r FROM money WHERE id = 1 UNION ALL SELECT 1.500) u": '10.50; 1.500',
    'SELECT coalesce(round(a, 2), 0) FROM money': '10.50; 0',
    'SELECT jsonb_typeof(code), jsonb_typeof(s) FROM codes': 'number,string; string,string; string,string',
    "SELECT s::jsonb ->> 'a', jsonb_typeof(s::jsonb) FROM codes": 'None,number; None,boolean; 1,object',
    "SELECT s ->> 'a' FROM codes": 'None; None; 1',
    'SELECT jsonb_typeof(j), count(*) OVER (PARTITION BY j) FROM declared ORDER BY _offset': 'number,1; string,1; string,1',
    f"SELECT count(e), count(*) FILTER (WHERE e = '\"a\"'), count(*) FILTER (WHERE e ? 'a') {ELEMENTS}": '7,1,2',
    f"SELECT string_agg(jsonb_typeof(e), ' ') {ELEMENTS}": 'number string null string string object string',
    f"SELECT string_agg(e ->> 'a', ' '), count(*) FILTER (WHERE e = '2') {ELEMENTS}": '2,0',
    f'SELECT e {ELEMENTS} LIMIT 3': '1; "2"; null',
    'SELECT count(*), count(e) FROM lists LEFT JOIN jsonb_array_elements(l) e ON TRUE': '8,7',
    "SELECT id FROM typed WHERE EXISTS (SELECT 1 FROM json_each(o) e WHERE key = 'a' AND type = 'x' AND id = 7)": '7',
    'SELECT id, e.* FROM typed, json_each(o) e': '7,a,1',
    'SELECT unnest(tags) tag, sum(n), sum(sum(n)) OVER () FROM tagged GROUP BY 1 ORDER BY 1': 'a,15,25; b,10,25',
    'SELECT unnest(tags), total FROM (SELECT tags, sum(n) OVER () total FROM tagged) s': 'a,16; b,16; a,16',
    'SELECT lower(name) AS name FROM names ORDER BY name COLLATE "C"': 'bob; ann',
    'SELECT lower(name) AS small FROM names ORDER BY small COLLATE "C"': 'ann; bob',
    'SELECT min(TRY_CAST(at AS timestamptz)) FROM times': '2023-01-01 00:00:00+00',
    "SELECT id FROM drifted WHERE v > '100'": '2',
    "SELECT id FROM aged WHERE v NOT BETWEEN '20' AND '100'": '1; 2',
    'SELECT count(DISTINCT v::numeric) FROM drifted': '3',
    'SELECT round(100.01 / 12 * 6, 2)': '50.01',
    'SELECT jsonb_object_agg(n > 1, id ORDER BY id) FROM tagged': '{"true":2,"false":3}',
    "SELECT jsonb_build_object('a', 1, 'b', ARRAY[2], 'a', 3) ->> 'a'": '3',
    'SELECT t FROM local': '2024-01-01 10:00:00',
}
REFUSED = {
    'SELECT jsonb_array_elements_text(tags), sum(n) OVER () FROM tagged': 'in a subquery',
    'SELECT unnest(tags) FROM tagged ORDER BY row_number() OVER (ORDER BY id) % 2': 'in a subquery',
    "SELECT id, sum(n), unnest(ARRAY['x', 'x']) FROM tagged GROUP BY id": 'in a subquery',
    'SELECT min(at) FROM times': 'TRY_CAST(x AS timestamptz)',
    'SELECT max(v) FROM drifted WHERE id < 3': 'TRY_CAST(x AS decimal)',
    'SELECT max(v)::text FROM aged WHERE id < 3': 'TRY_CAST(x AS decimal)',
    'SELECT id FROM aged WHERE id < 3 ORDER BY v DESC LIMIT 1': 'TRY_CAST(x AS decimal)',
    'SELECT count(DISTINCT v) FROM drifted': 'x::numeric for numbers',
    'SELECT 1 FROM dues WHERE due >= 2024-03-01': 'a date in quotes',
    'SELECT make_interval(days => 3)': 'make_interval(0, 0, 0, 3)',
}


@pytest.mark.parametrize('query', RIGHT)
def test_the_right_answer(b, query):
    assert answer(b, query) == RIGHT[query]


@pytest.mark.parametrize('query', REFUSED)
def test_a_refusal_names_the_remedy(b, query):
    assert REFUSED[query] in answer(b, query)


def test_a_view_keeps_digits_and_strings(b):
    views.create(b, 'rounded', 'SELECT round(a, 2) AS r FROM money WHERE id = 1')
    views.expect(b, 'rounded', [{'r': 10.5}])
    assert answer(b, "SELECT r || ' EUR' FROM rounded") == '10.50 EUR'

    views.create(b, 'members', "SELECT _decoded_value::jsonb -> 'code' AS v FROM codes")
    views.expect(b, 'members', [{'v': 200}, {'v': '200'}, {'v': 'n/a'}])
    assert answer(b, 'SELECT jsonb_typeof(v), v = \'"200"\' FROM members') == 'number,f; string,t; string,f'
