"""Seeded records of three topics, as typed rows for PostgreSQL and as JSON for the engine.

A row maps each column to PostgreSQL's text of its value. The types are those of forms.py."""

import datetime
import json

from forms import BIG, DAYS, DECIMALS, FINE, INTEGERS, MIXED, SPANS, TEXTS, TIMES

COMMON = {'id': 'int', '_key': 'text', '_timestamp': 'ms'}
TOPICS = {
    'orders': COMMON
    | {
        'cust': 'int',
        'qty': 'int',
        'price': 'dec',
        'name': 'text',
        'kind': 'text',
        'at': 'tsz',
        'paid': 'tsz',
        'due': 'day',
        'ok': 'bool',
        'status': 'code',
        'doc': 'doc',
        'tags': 'list',
        'geo.zip': 'int',
        'geo.city': 'text',
        'ref': 'big',
        'wei': 'fine',
        'extra': 'mixed',
        'labels': 'texts',
        'sizes': 'ints',
        'took': 'lapse',
    },
    'events': COMMON
    | {
        'cust': 'int',
        'amount': 'dec',
        'kind': 'text',
        'note': 'text',
        'at': 'tsz',
        'seen': 'bool',
        'status': 'code',
        'wei': 'fine',
        'geo.cells': 'ints',
        'ref': 'big',
        'geo.zip': 'int',
    },
    'users': COMMON | {'cust': 'int', 'name': 'text', 'score': 'dec', 'born': 'day', 'userId': 'int', 'userid': 'int'},
}
COLUMN_TYPES = {
    'int': 'bigint',
    'code': 'bigint',
    'fine': 'numeric',
    'dec': 'numeric',
    'text': 'text',
    'tsz': 'timestamptz',
    'ms': 'timestamptz',
    'day': 'date',
    'bool': 'boolean',
    'doc': 'jsonb',
    'list': 'jsonb',
    'big': 'numeric',
    'mixed': 'text',
    'texts': 'text[]',
    'ints': 'integer[]',
    'lapse': 'interval',
}
HEARTBEATS = 250  # more than a sample holds
UTC = datetime.timezone.utc


def value(rng, name, kind):
    if name == 'cust':
        return str(rng.randrange(6))
    if name in ('kind', '_key'):
        return rng.choice(TEXTS[:6])
    if kind == 'dec' and rng.random() < 0.25:
        return str(rng.randrange(-(10**5), 10**6) / 10 ** rng.randint(1, 4))
    if kind in ('tsz', 'ms', 'day') and rng.random() < 0.25:
        time = datetime.datetime(1975, 1, 1) + datetime.timedelta(
            microseconds=rng.randrange(15 * 10**14)
        )  # A broker refuses the future.
        return time.isoformat(' ', 'microseconds')[: {'tsz': 26, 'ms': 23, 'day': 10}[kind]]
    if kind == 'list':
        return json.dumps(rng.sample(TEXTS, rng.randrange(4)))
    if kind in ('texts', 'ints'):
        elements = ['a', 'a', 'b', 'ab', 'a b', '7', None] if kind == 'texts' else [1, 1, 2, 7, 10, None]
        return '{' + json.dumps(rng.choices(elements, k=rng.randrange(3)))[1:-1] + '}'
    if kind == 'doc':
        members = {
            'n': rng.choice([7, 7, 10, 9, -1]),
            's': rng.choice(TEXTS),
            'l': rng.sample(range(4), rng.randrange(3)),
            'o': {'k': rng.choice([True, 1.5, None])},
        }
        return json.dumps({key: member for key, member in members.items() if rng.random() < 0.8})
    return str(
        rng.choice(
            {
                'int': INTEGERS,
                'code': [7, 10, 200, 404],
                'dec': DECIMALS,
                'text': TEXTS,
                'tsz': TIMES,
                'day': DAYS,
                'bool': ['true', 'false'],
                'big': BIG,
                'fine': FINE,
                'mixed': MIXED,
                'lapse': SPANS,
                'ms': [t for t in TIMES if len(t) < 24],
            }[kind]
        )
    )


def rows_of(rng, topic, count):
    return [
        {name: value(rng, name, kind) for name, kind in TOPICS[topic].items() if kind == 'ms' or rng.random() < 0.85}
        | {'id': str(i)}
        for i in range(count)
    ]


def long_tables(rng):
    """Returns tables with thousands of orders. Their quantities rarely repeat, so the extremes of a moving frame change."""
    orders = rows_of(rng, 'orders', 3000)
    return tables(rng) | {'orders': [row | {'qty': str(rng.randrange(-5000, 5000))} for row in orders]}


def tables(rng):
    made = {topic: rows_of(rng, topic, rng.randrange(6, 20)) for topic in TOPICS}
    if rng.random() < 0.2:
        made['events'] += [{'id': str(100 + i), 'kind': 'heartbeat', '_timestamp': TIMES[0]} for i in range(HEARTBEATS)]
    return made if is_typed(made) else tables(rng)


def is_typed(made, text=None):
    """Returns whether the records show the types of their columns: each field occurs, and a decimal one has a fraction.
    With a statement's text, only the fields that it names count."""
    return all(
        any(name in row and (kind != 'dec' or float(row[name]) % 1) for row in made[topic])
        for topic, columns in TOPICS.items()
        if text is None or topic in text
        for name, kind in columns.items()
        if text is None or name.split('.')[-1] in text
    )


def instant(text):
    return datetime.datetime.fromisoformat(text).replace(tzinfo=UTC)


def spelled(rng, kind, text):
    """Returns the JSON of a value, in one of the spellings that mean the same. Without `rng` it is the plainest."""
    if kind == 'dec' and rng and text.endswith('.0'):
        return rng.choice([text, text[:-2]])
    if kind == 'mixed' and text in ('n/a', 'abc', ''):
        return f'"{text}"'
    if kind in ('code', 'mixed') and rng and text != 'true':
        return rng.choice([text, f'"{text}"'])
    if kind == 'tsz' and rng and rng.random() < 0.7:
        zone = datetime.timezone(datetime.timedelta(minutes=rng.choice([0, 60, -300, 330])))
        return f'"{instant(text).astimezone(zone).isoformat(rng.choice("TT "))}"'
    if kind == 'tsz':
        return f'"{text.replace(" ", "T")}Z"'
    if kind in ('texts', 'ints'):
        return f'[{text[1:-1]}]'
    if kind == 'doc' and rng:
        return json.dumps(
            dict(rng.sample(list(json.loads(text).items()), len(json.loads(text)))), separators=(',', ':')
        )
    return json.dumps(text, ensure_ascii=bool(rng)) if kind in ('text', 'day', 'lapse') else text


def record(rng, topic, row):
    """Returns the key, the value and the timestamp."""
    members, nested = [], []
    for name, kind in TOPICS[topic].items():
        if name[0] == '_' or (name not in row and not (rng and 'heartbeat' not in row.values() and rng.random() < 0.5)):
            continue
        (nested if '.' in name else members).append(
            f'"{name.split(".")[-1]}":{spelled(rng, kind, row[name]) if name in row else "null"}'
        )
    if nested:
        members.append('"geo":{' + ','.join(nested) + '}')
    if rng:
        rng.shuffle(members)
    return row.get('_key'), '{' + ','.join(members) + '}', round(instant(row['_timestamp']).timestamp() * 1000)


def records(rng, topic, rows):
    """Returns the topic's records. `rng` varies their order and spelling. latest() reads `users`, so its order stays."""
    return [record(rng, topic, row) for row in (rng.sample(rows, len(rows)) if rng and topic != 'users' else rows)]


def definitions(made, types=COLUMN_TYPES):
    """Yields the statements that make the tables."""
    for topic, columns in TOPICS.items():
        yield (
            f'CREATE TABLE IF NOT EXISTS {topic} ('
            + ', '.join(f'"{name}" {types[kind]}' for name, kind in columns.items())
            + ')'
        )
        yield f'DELETE FROM {topic}'
        rows = [
            ', '.join("'" + row[name].replace("'", "''") + "'" if name in row else 'NULL' for name in columns)
            for row in made[topic]
        ]
        if rows:
            yield f'INSERT INTO {topic} VALUES (' + '), ('.join(rows) + ')'
