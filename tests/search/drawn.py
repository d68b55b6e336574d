"""Draws searches whose values come from the documents, so that most of them find some."""

import datetime
import ipaddress
import re

from corpus import values

ZONES = ['+01:00', '-05:00', 'Europe/Berlin', 'Asia/Kolkata', 'UTC']


def instant(text):
    at = datetime.datetime.fromisoformat(text.replace('Z', '+00:00'))
    return at if at.tzinfo else at.replace(tzinfo=datetime.timezone.utc)


class Searches:
    def __init__(self, rng, documents, types):
        self.rng, self.types = rng, types
        self.values = {field: [v for d in documents for v in values(d, field)] for field in types}
        self.dotted_words = [
            (field, word)
            for field, kind in types.items()
            if kind == 'text'
            for word in sorted(set(re.findall(r"\w+(?:[.:,']\w+)+", ' '.join(self.values[field]))))
        ]

    def one(self, *choices):
        return self.rng.choice(choices)

    def some(self, **options):
        """Each option with a chance of a third, and with one of its values."""
        return {name: self.one(*choices) for name, choices in options.items() if self.rng.random() < 1 / 3}

    def field(self, *types):
        return self.one(*(field for field, kind in self.types.items() if kind in types))

    def whole(self, *types):
        """A field whose values count as a whole."""
        field = self.field(*types)
        return field + '.keyword' * (self.types[field] == 'text')

    def value(self, field):
        return self.rng.choice(self.values[field.removesuffix('.keyword')])

    def words(self, field, most):
        words = re.findall(r'\w+', self.value(field)) or ['none']
        at = self.rng.randrange(len(words))
        return words[at : at + self.rng.randint(1, most)]

    def piece(self, field):
        """As somebody would copy it, with its punctuation."""
        words = self.value(field).split()
        at = self.rng.randrange(len(words))
        return ' '.join(words[at : at + self.rng.randint(1, 3)])

    def time(self, field):
        at = instant(self.value(field))
        utc = at.astimezone(datetime.timezone.utc)
        return self.one(
            at.isoformat(),
            utc.isoformat().replace('+00:00', 'Z'),
            int(at.timestamp() * 1000),
            f'{utc:%Y-%m-%d}',
            f'{utc:%Y-%m-%dT%H:%M}',
            f'{utc:%Y-%m-%d}||{self.one("+1d", "-1M", "/M", "+36h/d", "/w")}',
        )

    def bound(self, field):
        return self.time(field) if self.types.get(field) == 'date' else self.value(field)

    # ---- queries

    def match(self):
        field = self.field('text')
        text = self.one(
            self.piece(field), self.one(' ', ' ', ',', '; ').join(self.words(field, 2) + self.words(field, 2))
        )
        return {
            'match': {
                field: {
                    'query': self.one(text, text, text.lower(), text.upper()),
                    **self.some(operator=['and', 'OR'], minimum_should_match=[2, '75%', -1]),
                }
            }
        }

    def phrase(self):
        field = self.field('text')
        text = self.one(self.piece(field), ' '.join(self.words(field, 3)))
        return self.one(
            {'match_phrase': {field: text}},
            {'match_phrase': {field: text}},
            {'match_phrase_prefix': {field: text[: max(4, len(text) - 2)]}},
        )

    def multi_match(self):
        fields = [self.field('text'), self.field('text')]
        return {
            'multi_match': {
                'query': ' '.join(self.words(fields[0], 2)),
                'fields': fields,
                **self.some(type=['best_fields', 'most_fields', 'phrase'], operator=['and']),
            }
        }

    def term(self):
        field = self.whole('text', 'long', 'double', 'boolean', 'date', 'ip')
        value = self.bound(field)
        return self.one(
            {'term': {field: value}}, {'match': {field: value}}, {'terms': {field: [value, self.bound(field)]}}
        )

    def word(self):
        field = self.field('text')
        word = self.words(field, 1)[0].lower()
        return self.one(
            {'term': {field: word}}, {'prefix': {field: word[:3]}}, {'wildcard': {field: word[:2] + '*' + word[-1]}}
        )

    def dotted(self):
        """An address, a host or the like, or the end of one."""
        field, word = self.rng.choice(self.dotted_words)
        word = self.one(word, word, word, word.partition('.')[2] or word).lower()
        head, tail = word.rpartition('.')[0] or word, word.partition('.')[2] or word
        return self.one(
            {'term': {field: word}},
            {'terms': {field: [word, self.words(field, 1)[0].lower()]}},
            {'match': {field: {'query': word}}},
            {'prefix': {field: head + '.'}},
            {'wildcard': {field: self.one(f'*.{tail}', f'{head}.*', word.replace('.', '?'))}},
            {'query_string': {'query': f'{field}:*.' + tail.replace(':', r'\:')}},
        )

    def pattern(self):
        field = self.whole('text')
        text = re.sub(r'[*?\\]', '?', self.value(field))
        kind, value = self.one(
            ('prefix', text[: self.rng.randint(1, 12)]),
            ('wildcard', f'*{text[2:7]}*'),
            ('wildcard', '?' + text[1:]),
            ('term', text.upper()),
        )
        return {kind: {field: {'value': value, **self.some(case_insensitive=[True, False])}}}

    def network(self):
        field = self.field('ip')
        address = ipaddress.ip_address(self.value(field))
        return {
            'term': {
                field: str(
                    ipaddress.ip_network((address, address.max_prefixlen - self.one(0, 3, 8, 20, 24)), strict=False)
                )
            }
        }

    def range(self):
        field = self.whole('text', 'long', 'double', 'date', 'ip')
        bounds = {
            name: self.bound(field)
            for name in self.one(['gte'], ['gt'], ['lt'], ['lte'], ['gte', 'lt'], ['gt', 'lte'], ['from', 'to'])
        }
        if 'from' in bounds:
            bounds |= self.some(include_lower=[True, False], include_upper=[True, False])
        if self.types.get(field) == 'date':
            bounds |= self.some(time_zone=ZONES)
        return {'range': {field: bounds}}

    def formatted_range(self):
        field = self.field('date')
        at = instant(self.value(field))
        form, bound = self.one(
            ('yyyy-MM-dd', f'{at:%Y-%m-%d}'),
            ('epoch_second', int(at.timestamp())),
            ('epoch_millis', int(at.timestamp()) * 1000),
            ('dd/MM/yyyy HH:mm', f'{at:%d/%m/%Y %H:%M}'),
            ('strict_date_optional_time', f'{at:%Y-%m}'),
        )
        return {'range': {field: {self.one('gt', 'gte', 'lt', 'lte'): bound, 'format': form}}}

    def exists(self):
        return {'exists': {'field': self.one(*self.types, 'user', 'absent', '_id')}}

    def lucene_part(self):
        text, number, address, time = self.field('text'), self.field('long'), self.field('ip'), self.field('date')
        a, b, phrase = self.words(text, 1)[0].lower(), self.words(text, 1)[0].lower(), ' '.join(self.words(text, 3))
        low, high = sorted(self.value(number) for _ in 'ab')
        return self.one(
            f'{text}:{a}',
            f'{text}: {a}',
            f'{text}:"{phrase}"',
            f'{text}:({a} OR {b})',
            f'{text}:{a[:3]}*',
            f'{number}:[{low} TO {high}}}',
            f'{number}:>={abs(low)}',
            f'_exists_:{time}',
            f'{address}:"{self.value(address)}"',
            f'{address}:[10.0.0.0 TO 192.0.2.20]',
            f'{time}:[{self.value(time)[:10]} TO *]',
            'ok:true',
        )

    def query_string(self):
        a, b, c = (self.lucene_part() for _ in 'abc')
        text = self.one(
            a,
            a,
            f'{a} AND {b}',
            f'{a} OR {b}',
            f'{a} {b}',
            f'{a} AND NOT {b}',
            f'+{a} -{b}',
            f'({a} OR {b}) AND {c}',
            f'NOT {a}',
        )
        return {'query_string': {'query': text, **self.some(default_operator=['AND', 'or'])}}

    def simple_query_string(self):
        field = self.field('text')
        a, b = (self.words(field, 1)[0] for _ in 'ab')
        text = self.one(
            f'{a} {b}', f'{a} + {b}', f'{a} | {b}', f'{a} -{b}', f'"{" ".join(self.words(field, 2))}"', f'{a[:3]}*', '*'
        )
        return {'simple_query_string': {'query': text, 'fields': [field], **self.some(default_operator=['and'])}}

    def leaf(self):
        return self.one(
            self.match,
            self.match,
            self.phrase,
            self.multi_match,
            self.term,
            self.term,
            self.word,
            self.dotted,
            self.dotted,
            self.pattern,
            self.network,
            self.range,
            self.range,
            self.formatted_range,
            self.exists,
            self.query_string,
            self.simple_query_string,
        )()

    def query(self, depth=2):
        if depth == 0 or self.rng.random() < 0.75:
            return self.leaf()
        clauses = {
            name: [self.query(depth - 1) for _ in range(self.rng.randint(1, 3 if name == 'should' else 1))]
            for name in self.rng.sample(['must', 'filter', 'should', 'must_not'], self.rng.randint(1, 2))
        }
        if 'should' in clauses:
            clauses |= self.some(minimum_should_match=[0, 1, 2, '50%'])
        return self.one({'bool': clauses}, {'bool': clauses}, {'constant_score': {'filter': {'bool': clauses}}})

    # ---- aggregations

    def metric(self):
        return self.one(
            {
                self.one('min', 'max', 'sum', 'avg', 'stats', 'extended_stats', 'value_count'): {
                    'field': self.field('long', 'double'),
                    **self.some(missing=[7]),
                }
            },
            {self.one('min', 'max', 'value_count'): {'field': self.field('date')}},
            {
                self.one('cardinality', 'value_count'): {
                    'field': self.whole('boolean', 'ip') if self.rng.random() < 0.3 else self.small()
                }
            },
        )

    def small(self):
        """A field of texts with few values."""
        return self.one(
            *(f'{f}.keyword' for f, kind in self.types.items() if kind == 'text' and len(set(self.values[f])) < 200)
        )

    def terms(self):
        field = self.one(self.small(), self.whole('long', 'double', 'boolean', 'ip', 'date'))
        return {
            'terms': {
                'field': field,
                **self.some(
                    size=[1, 3, 50],
                    order=[{'_key': 'asc'}, {'_key': 'desc'}, {'_count': 'asc'}],
                    min_doc_count=[2],
                    missing=[self.value(field)],
                ),
            }
        }

    def date_histogram(self):
        field = self.field('date')
        years = len({text[:4] for text in self.values[field]})
        widths = [('calendar_interval', w) for w in ('month', '1q', 'year', 'week')] + [('fixed_interval', '30d')]
        if years == 1:
            widths += [('calendar_interval', 'day'), ('calendar_interval', '1h'), ('fixed_interval', '12h')]
        return {
            'date_histogram': {
                'field': field,
                **dict([self.one(*widths)]),
                **self.some(
                    time_zone=ZONES,
                    format=['yyyy-MM-dd', 'epoch_millis', "yyyy-MM-dd'T'HH:mm"],
                    min_doc_count=[0, 1, 5],
                    offset=['+6h'],
                ),
            }
        }

    def histogram(self):
        return {
            'histogram': {
                'field': self.field('long', 'double'),
                'interval': self.one(25, 100, 62.5),
                **self.some(min_doc_count=[0, 1], extended_bounds=[{'min': -100, 'max': 300}]),
            }
        }

    def ranges(self):
        field = self.field('long', 'double')
        low, high = sorted(self.value(field) for _ in 'ab')
        return {
            'range': {
                'field': field,
                'ranges': [{'to': low}, {'from': low, 'to': high, **self.some(key=['middle'])}, {'from': high}],
                **self.some(keyed=[True]),
            }
        }

    def filters(self):
        return self.one({'filter': self.leaf()}, {'filters': {'filters': {'a': self.leaf(), 'b': self.leaf()}}})

    def aggregation(self, depth=2):
        if depth == 0 or self.rng.random() < 0.3:
            return self.metric()
        buckets = self.one(self.terms, self.terms, self.date_histogram, self.histogram, self.ranges, self.filters)()
        return (
            {**buckets, 'aggs': {'inner': self.aggregation(depth - 1 if 'terms' in buckets else 0)}}
            if self.rng.random() < 0.3
            else buckets
        )

    def search(self):
        """The order of the hits is total, or all of them are asked for."""
        kind, body = self.rng.random(), {'_source': ['n']}
        if kind < 0.3:
            return {'size': 0, 'aggs': {'a': self.aggregation()}, **self.some(query=[self.query()])}
        if kind < 0.45:
            return {**body, 'query': self.query(), 'size': 2000}
        keys = (
            [{self.one(self.small(), self.field('long', 'double', 'date', 'ip', 'boolean')): self.one('asc', 'desc')}]
            if kind < 0.6
            else []
        )
        return {
            **body,
            'query': self.query(),
            'sort': [*(k for k in keys if 'n' not in k), {'n': self.one('asc', 'desc', 'DESC')}],
            **self.some(size=[1, 30], track_total_hits=[True, False, 20], **{'from': [3]}),
        }
