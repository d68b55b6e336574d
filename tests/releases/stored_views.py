"""Materialized views of each kind. Each turn closes some windows, and leaves one open for the next turn."""

import json

from stored_client import http, plain
from stored_records import FOREVER, send
from stored_site import CENTURY_MS, MINUTE_MS, WRITTEN_MS

from lib import until
from lib.scheduled import Job

SINCE = '0.1.2'
FIRST_MS, TURN_MS = WRITTEN_MS - 20 * MINUTE_MS, 2 * MINUTE_MS
TEN_SECONDS = "tumble(payments, _timestamp, '10s')"
SUMS = 'count(*) AS n, sum(amount) AS total, avg(cents) AS mean, min(note) AS note'
EXPRESSIONS = """cents / 7 AS part, cents % 7 AS rest, amount * 3 AS triple, round(amount, 1) AS rounded,
    CAST(amount AS integer) AS whole, upper(note) AS loud, note LIKE 'k%' AS is_k, shop || '-' || note AS label,
    coalesce(note, 'none') AS known, length(note) AS letters, CASE WHEN cents > 100 THEN 'high' END AS size,
    cents > 100 AS is_high"""
# From 0.2.0 on, a new view must name the window in OVER, and takes no LIMIT.
TOP_BY_WINDOW = f"""SELECT shop, cents, rank() OVER (PARTITION BY window_start ORDER BY cents) AS place FROM {TEN_SECONDS}
    QUALIFY row_number() OVER (PARTITION BY window_start ORDER BY cents DESC) <= 1"""

# A view → (its query, the rows that the first turn gives).
VIEWS = {
    'filter': ("SELECT * FROM payments WHERE shop <> 'south'", 4),
    'projection': (f'SELECT shop AS _key, _timestamp, {EXPRESSIONS} FROM payments WHERE cents > 0', 5),
    'tumble': (f'SELECT window_start, window_end, shop, {SUMS} FROM {TEN_SECONDS} GROUP BY 1, 2, 3', 4),
    'hop': (f"SELECT window_start, {SUMS} FROM hop(payments, _timestamp, '10s', '20s') GROUP BY window_start", 4),
    'session': (
        f"SELECT window_start, window_end, shop, {SUMS} FROM session(payments, at, '15s', shop) GROUP BY 1, 2, 3",
        3,
    ),
    'top': (
        f'SELECT shop, cents, rank() OVER (ORDER BY cents) AS place FROM {TEN_SECONDS} ORDER BY cents DESC LIMIT 1',
        3,
    ),
    'distinct': (f'SELECT DISTINCT window_start, shop FROM {TEN_SECONDS}', 4),
    'window_join': (
        f"""SELECT p.window_start, p.shop, p.cents, s.state FROM {TEN_SECONDS} p
            LEFT JOIN tumble(states, _timestamp, '10s') s ON s.window_start = p.window_start AND s.shop = p.shop""",
        5,
    ),
    'latest_join': ('SELECT p.shop, p.cents, s.city FROM payments p JOIN latest(shops) s ON s._key = p.shop', None),
    'compacted': ("SELECT * FROM states WHERE state = 'open'", None),
    'avro': ('SELECT * FROM avro', 3),
    'avro_fields': ('SELECT id, state, at, weight / 2 AS half, cents / 100 AS euros, tags FROM avro', 3),
    'protobuf': ('SELECT id, state, cents FROM protobuf', 3),
}
COMPACTED = (
    f", 'cleanup.policy'='compact', 'min.compaction.lag.ms'='{CENTURY_MS}', 'delete.retention.ms'='{CENTURY_MS}'"
)

# A suffix → (the first release with it, its options). These views repeat the kinds whose values depend on the dialect.
STYLES = {
    'postgres': ('0.1.3', ", dialect='postgres'"),
    'strict': ('0.1.4', ", strict='true'"),
    'strict_postgres': ('0.1.4', ", dialect='postgres', strict='true'"),
}
STYLED = 'projection', 'tumble', 'avro_fields'


def sql(site, query):
    return http(site, 'POST /_sql', {'query': query}, {'Content-Type': 'application/json'})['rows']


def views(site):
    """A name → (its kind, its further options)"""
    found = {f'view_{kind}': (kind, COMPACTED if kind == 'compacted' else '') for kind in VIEWS}
    for suffix, (since, options) in STYLES.items():
        found |= {f'view_{kind}_{suffix}': (kind, options) for kind in STYLED if site.has(since)}
    return found


def create(site):
    """The shop `north` has moved to another partition."""
    for topic, partitions in ('payments', 1), ('states', 1), ('shops', 2):
        site.client.create(topic, partitions, FOREVER)
    for n, (shop, city, partition) in enumerate([('north', 'Kiel', 0), ('south', 'Ulm', 0), ('north', 'Oslo', 1)]):
        send(site, 'shops', [Job(FIRST_MS + n, json.dumps({'city': city}).encode(), shop.encode())], partition)


def payment(at, shop, amount, cents, note):
    return Job(at, json.dumps({'at': at, 'shop': shop, 'amount': amount, 'cents': cents, 'note': note}).encode())


def state(at, key, shop, name):
    return Job(at, name and json.dumps({'shop': shop, 'state': name}).encode(), key.encode())


def add(site, turn):
    at, next_at = FIRST_MS + turn * TURN_MS, FIRST_MS + (turn + 1) * TURN_MS
    states = [
        state(at + 1000, f'a{turn}', 'north', 'open'),
        state(at + 12000, f'b{turn}', 'south', 'open'),
        state(at + 31000, f'a{turn}', 'west', 'closed'),
        state(at + 32000, f'b{turn}', None, None),
        state(next_at, f'c{turn}', 'west', 'open'),
    ]
    payments = [
        payment(at + 1000, 'north', 0.1, 250 + turn, 'Köln'),
        payment(at + 4000, 'north', 0.2, 99, 'kiosk'),
        payment(at + 3000, 'south', 19.95, -15, None),
        payment(at + 12000, 'south', 2.5 + turn, 1000, '10'),
        payment(at + 29000, 'north', 7.25, 8, ''),
        payment(next_at, 'west', 1.5, 50, 'open window'),
    ]
    send(site, 'states', states)
    send(site, 'payments', payments)

    if turn == 0:
        create_views(site)
    if turn == 1:
        sql(site, 'ALTER MATERIALIZED VIEW view_paused PAUSE')


def create_views(site):
    for name, (kind, options) in {**views(site), 'view_paused': ('filter', '')}.items():
        query = TOP_BY_WINDOW if kind == 'top' and site.has('0.2.0') else VIEWS[kind][0]
        sql(site, f"CREATE MATERIALIZED VIEW {name} WITH (grace='0s', idle='never'{options}) AS {query}")


def check_packed(site):
    for name, (kind, _) in views(site).items():
        if count := VIEWS[kind][1]:
            until(lambda name=name, count=count: len(site.client.read(name)) == count, f'{name} has not {count} rows')


def rows_after(site, ends):
    """A view → its rows from the offset in `ends` on, sorted. The timestamp is left out where it is the time of writing."""
    return {
        name: sorted(
            (
                plain([r.timestamp if r.timestamp < WRITTEN_MS else None, r.key, r.value])
                for r in site.client.read(name)
                if r.offset >= ends[f'{name}/0'][-1]
            ),
            key=str,
        )
        for name in (*views(site), 'view_paused')
    }


def observe(site):
    fields = 'state', 'grace', 'idle', 'query'
    return {'views': {row['name']: {field: row[field] for field in fields} for row in sql(site, 'SHOW VIEWS')}}
