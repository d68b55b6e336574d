"""Seeded statements over the topics of records.py. Each is a tree that has our spelling and PostgreSQL's, and that can be shrunk.

The records determine each answer: wherever the order of rows counts, it is total."""

import collections
import itertools
import re

import forms
from forms import LITERALS, SORTABLE, WORDS
from records import TOPICS

PART = re.compile(r'\$([a-zA-Z]+)|\{([^{}]*)\}')
KINDS = (
    ['int'] * 4
    + ['dec'] * 4
    + ['text'] * 4
    + ['bool'] * 3
    + ['tsz'] * 2
    + ['date', 'ts', 'iv', 'time', 'ms', 'day', 'quot', 'quot', 'real', 'json', 'big', 'fine', 'texts', 'ints']
)
EXACT = [kind for kind in KINDS if kind not in ('quot', 'real', 'json')]
KEYS = [kind for kind in EXACT if kind in SORTABLE]
FRAMES = [
    '',
    'ROWS 2 PRECEDING',
    'ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING',
    'ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING',
    'ROWS BETWEEN 3 PRECEDING AND 1 PRECEDING',
    'ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING EXCLUDE CURRENT ROW',
]
LONG_FRAMES = [
    'ROWS 600 PRECEDING',
    'ROWS 2000 PRECEDING',
    'ROWS BETWEEN 1000 PRECEDING AND 1000 FOLLOWING',
    'ROWS BETWEEN 1500 PRECEDING AND 300 PRECEDING',
    'ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING',
    'RANGE BETWEEN 1200 PRECEDING AND 100 FOLLOWING',
]
TIME_WINDOWS = [
    (
        ours,
        f'(SELECT r.*, w AS window_start, {end} AS window_end FROM {{topic}} r, {start} w WHERE {{time}} IS NOT NULL)',
    )
    for ours, start, end in [
        ("tumble({topic}, {time}, '15m')", "date_bin('15 minutes', {time}, '1970-01-01')", "w + '15 minutes'"),
        ("tumble({topic}, {time}, '1w', '4d')", "date_trunc('week', {time})", "w + '7 days'"),
        (
            "tumble({topic}, {time}, '1d', 'Europe/Berlin')",
            "date_trunc('day', {time}, 'Europe/Berlin')",
            "date_trunc('day', w + '30 hours', 'Europe/Berlin')",
        ),
        (
            "hop({topic}, {time}, '1h', '2h')",
            "generate_series(date_trunc('hour', {time}) - '1 hour'::interval, {time}, '1 hour')",
            "w + '2 hours'",
        ),
    ]
]
TIME_WINDOWS.append(
    (
        "session({topic}, {time}, '2h', cust)",
        """(
    SELECT *, min(t) OVER w AS window_start, max(t) OVER w + '2 hours' AS window_end FROM (
        SELECT *, count(*) FILTER (WHERE t - before >= '2 hours') OVER (PARTITION BY cust ORDER BY t) AS session FROM (
            SELECT *, lag(t) OVER (PARTITION BY cust ORDER BY t) AS before FROM {topic}, date_trunc('milliseconds', {time}) t WHERE t IS NOT NULL) a) b
    WINDOW w AS (PARTITION BY cust, session))""",
    )
)


class Node:
    """$1 in a spelling is the first part. A node of the kind "optional" can be left out."""

    def __init__(self, kind, ours, theirs=None, *parts):
        self.kind, self.spellings, self.parts = kind, (ours, ours if theirs is None else theirs), parts

    def text(self, side):
        if not self.parts:
            return self.spellings[side]
        texts = [part.text(side) for part in self.parts]
        return re.sub(r'\$(\d+)', lambda m: texts[int(m[1]) - 1], self.spellings[side])

    def walk(self):
        yield self
        for part in self.parts:
            yield from part.walk()


class Column(Node):
    """bare: its name in lower case, if no table stands before it."""

    def __init__(self, kind, ours, theirs=None, bare=None):
        super().__init__(kind, ours, theirs)
        self.bare = bare


def join(spelling, *parts, kind=None):
    return Node(kind, spelling, None, *parts)


def listed(parts, between=', '):
    return join(between.join(f'${i + 1}' for i in range(len(parts))), *parts)


def optional(spelling, *parts):
    return join(spelling, *parts, kind='optional')


def word(kind, choice):
    return Node(kind, *choice) if isinstance(choice, tuple) else Node(kind, choice)


NOTHING = Node(None, '')


def parse(table):
    """Returns for each type its forms: both spellings, and what each part is."""
    made = {}
    for line, t in itertools.product(filter(None, table.splitlines()), SORTABLE):
        if t != SORTABLE[0] and not re.search(r'^T:|\$T\b', line):
            continue
        kind, _, rest = re.sub(r'^T(?=:)|(?<=\$)T\b', t, line).partition(': ')
        ours, _, theirs = rest.partition(' => ')
        numbers = itertools.count(1)
        made.setdefault(kind, []).append(
            (
                PART.sub(lambda _, numbers=numbers: f'${next(numbers)}', ours),
                theirs or None,
                [name or words.split(',') for name, words in PART.findall(ours)],
            )
        )
    return made


SCALARS, AGGREGATES, GROUPS, WINDOWS = map(parse, (forms.SCALARS, forms.AGGREGATES, forms.GROUPS, forms.WINDOWS))


class Scope:
    """columns: the nodes that an expression can name. ids: those that tell rows apart, if any do.
    rows: the scope of the arguments, where aggregates or windows may stand. calls: their tables."""

    def __init__(self, columns, ids=(), rows=None, calls=(), subqueries=True):
        self.columns, self.ids, self.rows, self.calls, self.subqueries = columns, ids, rows, calls, subqueries

    def plain(self):
        return Scope(self.columns, self.ids, subqueries=False)


class Generator:
    def __init__(self, rng):
        self.rng, self.names, self.nesting = rng, itertools.count(1), 0

    def chance(self, share):
        return self.rng.random() < share

    def maybe(self, share, spelling, make):
        return optional(spelling, make()) if self.chance(share) else NOTHING

    # Expressions.

    def expression(self, kind, scope, depth=2):
        tables = [table for table in scope.calls if kind in table and (table is AGGREGATES or scope.rows.ids)]
        if tables and self.chance(0.6 if depth > 0 else 0.9):
            return self.form(kind, self.rng.choice(tables), scope.rows, 1, windowed=WINDOWS in scope.calls)
        if (
            depth > 0
            and scope.subqueries
            and self.nesting < 2
            and kind in SORTABLE
            and self.chance(0.1 if kind == 'bool' else 0.02)
        ):
            return self.subquery(kind, scope)
        columns = [column for column in scope.columns if column.kind == kind]
        if kind in SCALARS and self.chance(0.75 if depth > 0 else 0.5 if depth == 0 and not columns else 0):
            return self.form(kind, SCALARS, scope, depth - 1)
        if columns and self.chance(0.8):
            return join('$1', self.rng.choice(columns), kind=kind)
        return word(kind, self.rng.choice(LITERALS[kind]))

    def form(self, kind, table, scope, depth, windowed=False):
        ours, theirs, parts = self.rng.choice(table[kind])
        return Node(kind, ours, theirs, *(self.part(name, scope, depth, windowed) for name in parts))

    def part(self, name, scope, depth, windowed):
        if isinstance(name, list):
            return Node(None, self.rng.choice(name))
        if name in WORDS:
            return Node(None, self.rng.choice(WORDS[name]))
        if name in LITERALS:
            return self.expression(name, scope, depth)
        if name == 'dir':
            return self.direction()
        if name == 'id':
            return listed([join('$1 $2', column, self.direction()) for column in scope.ids])
        if name != 'filter':
            return self.window(name, scope)
        over = (
            self.window(self.rng.choice(['peers', 'range', 'frame' if scope.ids else 'peers']), scope)
            if windowed
            else NOTHING
        )
        return join(
            '$1$2',
            self.maybe(
                0.15 if all(isinstance(column, Column) for column in scope.columns) else 0,
                'FILTER (WHERE $1) ',
                lambda: self.expression('bool', scope, 1),
            ),
            over,
        )

    def direction(self):
        return word(
            None,
            self.rng.choice(
                [
                    ('', ''),
                    ('ASC', ''),
                    ('DESC', 'DESC'),
                    ('DESC', 'DESC'),
                    'NULLS FIRST',
                    'DESC NULLS FIRST',
                    'NULLS LAST',
                ]
            ),
        )

    def key(self, scope, kinds=EXACT):
        """Returns an expression to sort or group by. It is no literal, which could mean a column's number."""
        columns = [column for column in scope.columns if column.kind in kinds]
        if columns and self.chance(0.6):
            return self.rng.choice(columns)
        node = self.form(self.rng.choice([kind for kind in kinds if kind in SCALARS]), SCALARS, scope.plain(), 0)
        return self.key(scope) if is_constant(node) and len(kinds) > 1 else node

    def window(self, name, scope):
        partition = self.maybe(0.6, 'PARTITION BY $1 ', lambda: self.key(scope))
        if name == 'range':
            kind, reach = self.rng.choice([('int', '2'), ('dec', '0.2'), ('dec', '1'), ('tsz', "INTERVAL '1 day'")])
            end = self.rng.choice(['CURRENT ROW', f'{reach} FOLLOWING', f'{reach} PRECEDING'])
            return join(
                f'OVER ($1ORDER BY $2 $3 RANGE BETWEEN {reach} PRECEDING AND {end})',
                partition,
                self.key(scope, [kind]),
                self.direction(),
            )
        order = join('$1 $2', self.key(scope), self.direction())
        if name == 'peers':
            return join('OVER ($1$2)', partition, self.maybe(0.8, 'ORDER BY $1', lambda: order))
        frame = optional(self.rng.choice(FRAMES)) if name == 'frame' else NOTHING
        return join(
            'OVER ($1ORDER BY $2$3 $4)',
            partition,
            self.maybe(0.7, '$1, ', lambda: order),
            self.part('id', scope, 0, False),
            frame,
        )

    def subquery(self, kind, outer):
        self.nesting += 1
        topic, alias = self.rng.choice(list(TOPICS)), f't{next(self.names)}'
        inner = self.topic_scope(topic, alias, bare=TOPICS[topic])
        # A bare name of the outer query is visible if the inner topic has no such field, in any case.
        visible = [column for column in outer.columns if column.bare not in {name.lower() for name in TOPICS[topic]}]
        both = Scope(inner.columns + visible)
        link = self.equality(inner, Scope(visible))
        source = join(
            f'FROM {topic} {alias} WHERE $1 $2',
            link if self.chance(0.5) else Node(None, 'TRUE'),
            self.maybe(0.6, 'AND $1', lambda: self.expression('bool', both, 1)),
        )
        if kind == 'bool' and self.chance(0.3):
            node = join('($1 EXISTS (SELECT 1 $2))', self.part('not', None, 0, False), source)
        elif kind == 'bool':
            of = self.rng.choice(KEYS)
            test = self.rng.choice(['IN', 'IN', 'IN', 'NOT IN', 'NOT IN', '= ANY', '<> ALL'])
            node = join(
                f'($1 {test} (SELECT $2 $3))', self.expression(of, outer, 0), self.expression(of, inner, 0), source
            )
        elif self.chance(0.6):
            node = join('(SELECT $1 $2)', self.form(kind, AGGREGATES, inner.plain(), 0), source)
        else:
            node = join(
                f'(SELECT $1 $2 ORDER BY $3 $4, {alias}.id LIMIT 1)',
                self.expression(kind, inner, 1),
                source,
                self.key(inner),
                self.direction(),
            )
        self.nesting -= 1
        node.kind = kind
        return node

    def equality(self, left, right):
        pairs = [
            (a, b)
            for a in left.columns
            for b in right.columns
            if a.kind in EXACT and (a.kind == b.kind or {a.kind, b.kind} in ({'int', 'dec'}, {'tsz', 'ms'}))
        ]
        codes = [(a, b) for a in left.columns for b in right.columns if a.kind == 'code' and b.kind in ('code', 'int')]
        if codes and self.chance(0.1):
            return Node(None, '$1 = $2', None, *self.rng.choice(codes))
        if pairs and self.chance(0.7):
            return join('$1 = $2', *self.rng.choice(pairs))
        kind = self.rng.choice(KEYS)
        return join('$1 = $2', self.expression(kind, left.plain(), 1), self.expression(kind, right.plain(), 1))

    # Sources.

    def topic_scope(self, topic, alias, bare, more=()):
        """bare: the fields that need no table's name."""
        columns = []
        for name, kind in [*TOPICS[topic].items(), *more]:
            prefix = '' if name in bare and self.chance(0.7) else f'{alias}.'
            needs_quotes = name.lower() == 'userid' or ('.' in name and self.chance(0.5))
            columns.append(
                Column(
                    kind,
                    prefix + (f'"{name}"' if needs_quotes else name),
                    f'{prefix}"{name}"',
                    None if prefix else name.lower(),
                )
            )
        return Scope(columns, [Node(None, f'{alias}.{name}') for name in ['id', *dict(more)]])

    def table(self, topic, bare):
        """Returns a topic, or a table that has its fields, and the scope."""
        alias, more, pick = f't{next(self.names)}', [], self.rng.random()
        if pick < 0.1:
            node = join(
                f'(SELECT * FROM {topic} {alias} $1)',
                self.maybe(
                    0.7, 'WHERE $1', lambda: self.expression('bool', self.topic_scope(topic, alias, TOPICS[topic]), 1)
                ),
            )
        elif pick < 0.4 and topic == 'users':
            node = Node(
                None,
                'latest(users)',
                '(SELECT DISTINCT ON (_key) * FROM users WHERE _key IS NOT NULL ORDER BY _key, id DESC)',
            )
        elif pick < 0.22:
            ours, theirs = (
                text.format(topic=topic, time=time)
                for time in [self.rng.choice(['at', '_timestamp'])]
                for text in self.rng.choice(TIME_WINDOWS)
            )
            node, more = Node(None, ours, theirs), [('window_start', 'ms'), ('window_end', 'ms')]
        else:
            node = Node(None, topic)
        return join(f'$1 {alias}', node), self.topic_scope(topic, alias, bare, more)

    def derived(self):
        alias, kinds = f't{next(self.names)}', self.rng.choices(EXACT, k=self.rng.randint(2, 3))
        self.nesting += 1
        query = self.query(kinds, [f'{alias}c{i}' for i in range(len(kinds))])
        self.nesting -= 1
        columns = [Column(kind, f'{alias}c{i}') for i, kind in enumerate(kinds)]
        return join(
            self.rng.choice([f'($1) {alias}', f'(WITH w{alias} AS ($1) SELECT * FROM w{alias}) {alias}']), query
        ), Scope(columns)

    def unnested(self):
        alias = f't{next(self.names)}'
        ours, item = self.rng.choice([('json_each', f'{alias}e.value'), ('unnest', f'{alias}e')])
        scope = self.topic_scope('orders', alias, TOPICS['orders'])
        source = Node(
            None,
            *(f'orders {alias}, {function}({alias}.tags) {alias}e' for function in (ours, 'jsonb_array_elements_text')),
        )
        return source, Scope(scope.columns + [Column('text', item, f'{alias}e.value')] * 4)

    def tossed(self):
        """Each row draws a coin. The columns that use it twice do not depend on it."""
        alias = f't{next(self.names)}'
        scope, coin = self.topic_scope('orders', alias, TOPICS['orders']), f'{alias}.coin'
        rows = 'SELECT *, random() < 0.5 AS coin FROM orders'
        source = self.rng.choice(
            [rows, f'WITH w AS ({rows}) SELECT * FROM w WHERE coin UNION ALL SELECT * FROM w WHERE NOT coin']
        )
        steady = [
            Column('bool', f'({coin} = {coin})'),
            Column('int', f'CASE WHEN {coin} THEN {alias}.id WHEN NOT {coin} THEN {alias}.id END'),
        ]
        return Node(None, f'({source}) {alias}'), Scope(scope.columns + steady * 4, scope.ids)

    def values(self):
        alias, kinds = f't{next(self.names)}', self.rng.choices(KEYS, k=2)
        rows = [
            join('($1)', listed([self.expression(kind, Scope([], subqueries=False), 0) for kind in kinds]))
            for _ in range(3)
        ]
        return join(f'(VALUES $1) {alias}({alias}c0, {alias}c1)', listed(rows)), Scope(
            [Column(kind, f'{alias}c{i}') for i, kind in enumerate(kinds)]
        )

    def series(self):
        alias = f't{next(self.names)}'
        kind, first, step = self.rng.choice(
            [('int', '1', '2'), ('dec', '0.1', '0.1'), ('tsz', "TIMESTAMPTZ '2020-01-01'", "INTERVAL '1 month'")]
        )
        return Node(
            None,
            f'(WITH RECURSIVE r(n, {alias}c) AS (SELECT 1, {first} UNION ALL SELECT n + 1, {alias}c + {step} FROM r WHERE n < 4) '
            f'SELECT {alias}c FROM r) {alias}',
        ), Scope([Column(kind, f'{alias}c')])

    def source(self):
        topics = [self.rng.choice(['orders', 'orders', 'orders', 'events', 'users'])]
        pick = self.rng.random()
        if pick < 0.12 and self.nesting < 2:
            return self.derived()
        if pick < 0.16:
            return self.unnested()
        if pick < 0.19:
            return self.tossed()
        if pick > 0.75:
            topics += self.rng.sample(list(TOPICS), 1 if pick < 0.97 else 2)
        own = [
            name
            for name, count in collections.Counter(name for topic in topics for name in TOPICS[topic]).items()
            if count == 1
        ]
        node, scope = self.table(topics[0], own)
        for topic in topics[1:]:
            other = (
                self.rng.choice([self.derived, self.derived, self.values, self.series])
                if self.nesting < 2 and self.chance(0.2)
                else None
            )
            right, b = other() if other else self.table(topic, own)
            kind, a = self.rng.choice(['', '', '', 'LEFT', 'LEFT', 'LEFT', 'RIGHT', 'FULL']), scope
            scope = Scope(a.columns + b.columns, [*a.ids, *b.ids] if a.ids and b.ids else ())
            if len(topics) == 2 and not other and self.chance(0.15):
                node = join(f'$1 {kind} JOIN $2 USING (cust)', node, right)
                scope.columns += [Column('int', 'cust', bare='cust')] * 4
            else:
                more = self.maybe(0.3, 'AND $1', lambda both=scope: self.expression('bool', both.plain(), 1))
                node = join(f'$1 {kind} JOIN $2 ON $3 $4', node, right, self.equality(a, b), more)
        return node, scope

    # Queries.

    def results(self, kinds, names, scope):
        return listed(
            [
                join(f'$1 AS {name}', self.expression(kind, scope, self.rng.choice([0, 1, 1, 2, 2, 3])))
                for kind, name in zip(kinds, names)
            ]
        )

    def grouped(self, kinds, names, rows):
        """Returns the results, and the clauses behind WHERE."""
        keys = [self.key(rows) for _ in range(self.rng.choice([0, 1, 1, 1, 2]))]
        scope = Scope(keys, rows=rows.plain(), calls=[AGGREGATES, AGGREGATES, GROUPS], subqueries=False)
        if not keys:
            return self.results(kinds, names, scope), NOTHING
        having = self.maybe(0.25, 'HAVING $1', lambda: self.expression('bool', scope, 1))
        if kinds[0] in KEYS and len(kinds) > 1 and self.chance(0.3):
            key = self.key(rows, kinds[:1])
            term = Node(None, self.rng.choice(['1', '1' if names[0] in TOPICS['orders'] else names[0]]))
            return join(f'$1 AS {names[0]}, $2', key, self.results(kinds[1:], names[1:], scope)), join(
                'GROUP BY $1, $2 $3', term, listed(keys), having
            )
        if self.chance(0.15):  # Windows take the groups.
            totals = [self.form(kind, AGGREGATES, rows.plain(), 0) for kind in ('int', 'dec', self.rng.choice(KEYS))]
            scope = Scope(
                keys + totals,
                rows=Scope(keys + totals, keys, subqueries=False),
                calls=[AGGREGATES, WINDOWS],
                subqueries=False,
            )
        return self.results(kinds, names, scope), join('GROUP BY $1 $2', listed(keys), having)

    def firsts(self, names, results, tail, rows):
        """Returns a SELECT that keeps the first rows of each part, or of all."""
        part, order = (
            self.key(rows),
            join('$1 $2, $3', self.key(rows), self.direction(), self.part('id', rows, 0, False)),
        )
        pick = (
            self.rng.random() if not set(names) & set(TOPICS['orders']) else 0
        )  # In ORDER BY, an alias would hide its field.
        if pick > 0.7:
            return join('SELECT * FROM (SELECT $1 $2 ORDER BY $3 LIMIT 3) s', results, tail, order)
        if pick > 0.4:
            return join('SELECT * FROM (SELECT DISTINCT ON ($1) $2 $3 ORDER BY $1, $4) s', part, results, tail, order)
        rank = join('row_number() OVER (PARTITION BY $1 ORDER BY $2) <= 2', part, order)
        return Node(
            None,
            'SELECT $1 $2 QUALIFY $3',
            f'SELECT {", ".join(names)} FROM (SELECT $1, $3 AS stays $2) s WHERE stays',
            results,
            tail,
            rank,
        )

    def select(self, kinds, names):
        source, rows = self.source()
        tail, pick = (
            join('FROM $1 $2', source, self.maybe(0.5, 'WHERE $1', lambda: self.expression('bool', rows))),
            self.rng.random(),
        )
        if pick < 0.07 and rows.ids:
            return self.firsts(names, self.results(kinds, names, rows), tail, rows)
        windows = Scope(rows.columns, rows=rows.plain(), calls=[AGGREGATES, WINDOWS], subqueries=False)
        results, rest = (
            self.grouped(kinds, names, rows)
            if pick < 0.4
            else (self.results(kinds, names, windows if pick < 0.55 else rows), NOTHING)
        )
        distinct = optional('DISTINCT') if set(kinds) <= set(EXACT) and self.chance(0.15) else NOTHING
        return join('SELECT $1 $2 $3 $4', distinct, results, tail, rest)

    def query(self, kinds, names, ordered=None):
        node = self.select(kinds, names)
        if set(kinds) <= set(EXACT) and self.chance(0.1):
            node = join(
                '$1 $2',
                node,
                optional(
                    self.rng.choice(['UNION', 'UNION ALL', 'EXCEPT', 'INTERSECT']) + ' $1', self.select(kinds, names)
                ),
            )
        if not (self.chance(0.2) if ordered is None else ordered):
            return node
        terms = [join(self.rng.choice([name, str(i + 1)]) + ' $1', self.direction()) for i, name in enumerate(names)]
        limit = optional(self.rng.choice(['', '', 'LIMIT 3', 'LIMIT 5 OFFSET 2', 'FETCH FIRST 4 ROWS ONLY']))
        return join('$1 ORDER BY $2 $3', node, listed(self.rng.sample(terms, len(terms))), limit)

    def statement(self):
        """Returns the tree, the types of its columns, and whether its rows have an order."""
        ordered = self.chance(0.3)
        kinds = self.rng.choices(EXACT if ordered else KINDS, k=self.rng.randint(1, 3))
        # Some aliases are also fields.
        return (
            self.query(kinds, self.rng.sample(['a', 'b', 'c', 'd', 'e', 'f', 'qty', 'kind'], len(kinds)), ordered),
            kinds,
            ordered,
        )


class LongFrames(Generator):
    """Aggregates over frames that move through thousands of orders."""

    def window(self, name, scope):
        return join(
            f'OVER ($1ORDER BY id $2 {self.rng.choice(LONG_FRAMES)})',
            self.maybe(0.3, 'PARTITION BY $1 ', lambda: self.key(scope, ['bool'])),
            self.direction(),
        )

    def statement(self):
        kind = self.rng.choice([kind for kind in KINDS if kind in AGGREGATES])
        rows = self.topic_scope('orders', 'o', TOPICS['orders']).plain()
        call = self.form(kind, AGGREGATES, rows, 1, windowed=True)
        return join('SELECT $1 AS a FROM orders o ORDER BY id', call), [kind], True


def is_constant(node):
    return not any(isinstance(part, Column) for part in node.walk())


def texts(tree):
    """Returns our spelling and PostgreSQL's."""
    return tree.text(0), tree.text(1)


def shrink(tree, still_fails):
    """Replaces nodes by smaller ones of their type, as long as the statement fails."""

    def smaller(node):
        if node.kind == 'optional':
            return [NOTHING] if node.spellings[0] else []
        if node.kind not in LITERALS or not node.parts:
            return []
        inner = [part for part in node.walk() if part.kind == node.kind and len(part.text(0)) < len(node.text(0))]
        return [word(node.kind, LITERALS[node.kind][1]), *sorted(inner, key=lambda part: len(part.text(0)))[:8]]

    def visit(node):
        before = node.spellings, node.parts
        for other in smaller(node):
            node.spellings, node.parts = other.spellings, other.parts
            if still_fails():
                break
            node.spellings, node.parts = before
        for part in node.parts:
            visit(part)

    visit(tree)
    visit(tree)
