"""A query fails where its records allow no right answer, and the error's remedy works."""

import json

import pytest
from port import PORT, Session

from lib import Daemon, raw, releases, setups, until, views
from lib.asking import batch, fill, need_sql, sql
from lib.secured import ask
from lib.views import KEY, WITH_KEY

NOW = views.now_ms()
CUT = b'{"amount": 100, "note": "cut of'
COMPACTED = {'cleanup.policy': 'compact'}


def keyed(*pairs):
    return [(key, value, NOW) for key, value in pairs]


@pytest.fixture(scope='module')
def b(tmp_path_factory):
    need_sql()
    with Daemon(f'{tmp_path_factory.mktemp("flaws")}/data', *WITH_KEY, *PORT) as broker:
        c = raw.Connection(broker.kafka)
        fill(c, 'orders', [{'amount': 5, 'gift': {'note': 'x'}}] + [{'amount': 1, 'paid_at': '2026-01-01'}] * 1500)
        fill(c, 'declared', [{'amount': 5}], **{'sql.columns': 'refund bigint, extra jsonb'})
        fill(c, 'empty', [])
        fill(c, 'cut.off', [{'amount': 1}, CUT, {'amount': 2}])
        fill(c, 'spelled', [{'at': '2026-01-01T10:00:00Z'}, {'at': '01/01/2026 10:30'}, {}])
        fill(c, 'seconds', [{'at': 1767261600 + n * 1800} for n in range(4)])

        changes = [(f'k{n % 3}', {'balance': n}) for n in range(9)] + [('k0', None), ('k3', {'balance': 100})]
        fill(c, 'accounts', keyed(('k1', CUT), *changes), **COMPACTED)
        fill(c, 'spoiled', keyed(('a', {'n': 1}), ('b', {'n': 2}), ('a', CUT)), **COMPACTED)
        yield broker


def rows(b, query):
    body = sql(b, query, KEY).body
    assert 'rows' in body and not body['warnings'], body
    return [tuple(row.values()) for row in body['rows']]


RIGHT = {
    'SELECT count(gift.note), count(paid_at) FROM orders': (1, 1500),
    'SELECT max(gift) FROM orders WHERE _offset > 1400': (None,),
    'SELECT count(refund), count(extra.size) FROM declared': (0, 0),
    'SELECT count(anything) FROM empty': (0,),
    'SELECT count(*), count(_value) FROM "cut.off"': (3, 3),
    "SELECT count(*), sum(amount) FROM readable('cut.off')": (2, 3),
    'SELECT sum(amount) FROM "cut.off" WHERE _offset > 1': (2,),
    "SELECT count(DISTINCT window_start) FROM tumble(seconds, to_timestamp(at), '1h')": (2,),
    "SELECT count(DISTINCT window_start) FROM tumble(seconds, millis(at), '1h')": (1,),
    'SELECT count(*), sum(balance) FROM accounts': (3, 115),
    "SELECT count(*), sum(a.balance) FROM topic('accounts') a JOIN accounts b USING (_key)": (3, 115),
    'SELECT count(*) FROM history(accounts)': (12,),
    "SELECT sum(balance) FROM tumble(readable(history(accounts)), _timestamp, '1d')": (136,),
    'SELECT sum(n) FROM readable(spoiled)': (2,),
}
REFUSED = {
    'SELECT count(*) FROM orders WHERE payed_at IS NULL': 'Did you mean "paid_at"',
    'SELECT amout FROM orders': 'amout',
    'SELECT amount FROM orders WHERE _offset > 9999 ORDER BY gift.size': 'gift.size',
    'SELECT count(missing) FROM declared': 'sql.columns',
    'SELECT sum(amount) FROM "cut.off"': "offset 1: the value is not JSON, and has no known schema. To skip such records, write readable('cut.off')",
    'SELECT 1 FROM "cut.off" WHERE amount = 7': 'offset 1',
    'SELECT * FROM "cut.off"': 'offset 1',
    'SELECT sum(n) FROM spoiled': 'offset 2',
    "SELECT count(*) FROM tumble(spelled, at, '1h')": 'offset 1: "at" is not a time',
    "SELECT count(*) FROM session(seconds, at, '1h')": 'to_timestamp(x) for seconds',
    'SELECT iso(at) FROM seconds': 'to_timestamp(x) for seconds',
    'SELECT date(at) FROM spelled': 'is not a time',
    "SELECT count(*) FROM seconds WHERE at > ago('1h')": 'to_timestamp(x) for seconds',
    "SELECT count(*) FROM tumble(accounts, _timestamp, '1d')": "history('accounts')",
}


@pytest.mark.parametrize('query', RIGHT)
def test_the_right_answer(b, query):
    assert rows(b, query) == [RIGHT[query]]


@pytest.mark.parametrize('query', REFUSED)
def test_each_interface_refuses(b, query):
    session = Session(b, password=KEY['X-API-Key'])
    assert REFUSED[query] in sql(b, query, KEY).body['error']
    assert REFUSED[query] in sql(b, query, KEY, format='csv').body['error']
    assert REFUSED[query] in session.ask(query).error[1]
    session.close()


def test_compaction_changes_no_answer(b):
    def is_compacted():
        ask(b, 'POST /admin/compaction', KEY)
        return rows(b, 'SELECT count(*) FROM history(cleaned)') == [(1,)]

    fill(raw.Connection(b.kafka), 'cleaned', keyed(('a', {'n': 1}), ('a', {'n': 2})), **COMPACTED)
    assert rows(b, 'SELECT sum(n) FROM cleaned') == [(2,)]
    until(is_compacted)
    assert rows(b, 'SELECT sum(n) FROM cleaned') == [(2,)]


def test_a_view_is_refused_for_what_its_query_means(b):
    def refusal(select):
        return sql(b, f'CREATE MATERIALIZED VIEW v AS {select}', KEY).body['error']

    assert 'Did you mean "amount"' in refusal('SELECT amout FROM orders')

    views.create(b, 'gifts', 'SELECT gift.note AS note FROM orders WHERE gift IS NOT NULL')
    views.expect(b, 'gifts', [{'note': 'x'}])
    views.create(b, 'amounts', "SELECT amount FROM readable('cut.off')")
    views.expect(b, 'amounts', [{'amount': 1}, {'amount': 2}])


WINDOWS = "tumble(t, ms, '1s')"
STORED = {
    'totals': f'SELECT k, sum(n) AS total FROM {WINDOWS} GROUP BY k',
    'top': f'SELECT n FROM {WINDOWS} ORDER BY n DESC LIMIT 1',
    'changes': f'SELECT window_end, count(*) AS n FROM {WINDOWS} w JOIN users u ON u._key = w.k GROUP BY 1',
    'misspelled': 'SELECT amout, iso(ms) AS at, date(k) AS day FROM t',
}


@pytest.mark.skipif(setups.NAME != 'single', reason='it starts the last release on its directory')
def test_a_stored_view_writes_what_it_wrote(d):
    def written(broker, first_ms):
        records = [{'ms': first_ms + n * 500, 'k': 'a', 'n': n} for n in range(4)]
        values = [*records[:3], CUT, records[3]]
        assert raw.Connection(broker.kafka).produce('t', batch(keyed(*((None, v) for v in values))))[0] == 0

        turns = first_ms // 2000 + 1
        until(lambda: len(views.rows(broker, 'misspelled')) == 5 * turns)
        until(lambda: all(len(views.rows(broker, v)) == 2 * turns for v in ('totals', 'top', 'changes')))
        return json.dumps([views.sql(broker, f'SELECT _value FROM {name} ORDER BY _offset') for name in STORED])

    def history(directory, upgrades):
        last = [
            releases.built(releases.LAST),
            'start',
            '--data-dir',
            directory,
            '--bind',
            '127.0.0.1',
            '--http-port',
            '0',
        ]
        with Daemon(directory, *WITH_KEY, command=last) as old:
            fill(raw.Connection(old.kafka), 't', [])
            fill(raw.Connection(old.kafka), 'users', keyed(('a', {'v': 1}), ('a', {'v': 2})), **COMPACTED)
            for name, select in STORED.items():
                views.create(old, name, select)
            written(old, 0)
        with Daemon(directory, *WITH_KEY, command=None if upgrades else last) as then:
            return written(then, 2000)

    assert history(f'{d}/upgraded', True) == history(f'{d}/kept', False)
