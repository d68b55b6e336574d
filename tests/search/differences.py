"""The rows of DIFFERENCES FROM ELASTICSEARCH in chronik-search(7). A result that differs must have its row's warning.

A warning alone is not enough. Its rewrite changes the search so that Elasticsearch does what the row says of Chronik, and the results
must then be the same. Each row also has an example, which fails when the difference or its warning has gone."""

import datetime
import re

LONERS = '\u3040-\u30ff\u3400-\u9fff\uac00-\ud7ff'  # characters that are words of their own
MARKS = '\u0300-\u036f\u0900-\u0963'
SPLIT = 'split_'  # Elasticsearch has each text a second time in such a field, with blanks between Chronik's words
SUFFIX = r'([\w.]+):(\*\S+)'  # a query_string such as message:*.example.com


def split(text):
    return ' '.join(re.findall(rf'[{LONERS}]|(?:(?![{LONERS}])[\w{MARKS}])+', text))


def each_clause(value, change):
    """change(kind, options) returns the new clause, or None."""
    if isinstance(value, list):
        return [each_clause(v, change) for v in value]
    if not isinstance(value, dict):
        return value
    kind, options = next(iter(value.items()), (None, None))
    changed = len(value) == 1 and isinstance(options, dict) and change(kind, options)
    return changed or {name: each_clause(v, change) for name, v in value.items()}


def pieces(field, text, options):
    """Words that punctuation joins are a phrase."""
    phrases = [
        {'match_phrase': {SPLIT + field: split(piece)}}
        for piece in re.split(r'\s|(?<![0-9])[,;]|[,;](?![0-9])', text)
        if split(piece)
    ]
    if not phrases:
        return {'match_none': {}}
    if options.get('operator') == 'and':
        return {'bool': {'must': phrases}}
    return {
        'bool': {
            'should': phrases,
            'minimum_should_match': options.get('minimum_should_match', 1) if len(phrases) > 1 else 1,
        }
    }


def words(body, texts):
    def quoted(text):
        return re.sub(rf'(?<![\w"])([{LONERS}]+)\*?(?![\w"*])', lambda m: f'"{m[1]}"', text)

    def phrases(text):
        return re.sub(rf'"[^"]*[{LONERS}][^"]*"', lambda m: f'"{split(m[0])}"', text)

    def change(kind, options):
        field, given = next(iter(options.items()), (None, None))
        if kind == 'query_string' and not re.fullmatch(SUFFIX, options['query']):
            text = re.sub(rf'\b({"|".join(texts)}):', SPLIT + r'\1:', options['query'])
            return {kind: {**options, 'query': phrases(quoted(text))}}
        if kind == 'simple_query_string':
            return {
                kind: {
                    **options,
                    'query': phrases(quoted(options['query'])),
                    'fields': [SPLIT + f for f in options['fields']],
                }
            }
        if kind == 'multi_match':
            return {
                'bool': {
                    'should': [
                        {'match_phrase': {SPLIT + f: split(options['query'])}}
                        if options.get('type') == 'phrase'
                        else pieces(f, options['query'], options)
                        for f in options['fields']
                    ]
                }
            }
        if field not in texts:
            return None
        if kind == 'match':
            return pieces(field, given['query'], given)
        if kind == 'match_phrase_prefix':
            return {kind: {SPLIT + field: {**given, 'query': split(given['query'])}}}
        if kind in ('term', 'terms', 'prefix', 'wildcard'):
            return {'bool': {'should': [{kind: options}, {kind: {SPLIT + field: given}}]}}
        return {kind: {SPLIT + field: split(given) if kind == 'match_phrase' else given}}

    return each_clause(body, change)


def operator(body, _):
    def change(kind, options):
        field, given = next(iter(options.items()), (None, None))
        is_and = kind == 'match' and isinstance(given, dict) and given.get('operator') == 'and'
        return is_and and {kind: {field: {**given, 'minimum_should_match': 0}}}

    return each_clause(body, change)


def prefixes(body, _):
    def change(kind, options):
        return kind == 'match_phrase_prefix' and {
            kind: {field: {'query': text, 'max_expansions': 1000} for field, text in options.items()}
        }

    return each_clause(body, change)


def case(body, _):
    def change(kind, options):
        field, given = next(iter(options.items()), (None, None))
        if not isinstance(given, dict) or not given.get('case_insensitive') or given['value'].isascii():
            return None
        return {
            'bool': {
                'should': [
                    {kind: {field: {**given, 'value': text}}}
                    for text in (given['value'], given['value'].lower(), given['value'].title())
                ]
            }
        }

    return each_clause(body, change)


def whole_values(body, texts):
    def change(kind, options):
        field, given = next(iter(options.items()), (None, None))
        if kind == 'query_string' and (m := re.fullmatch(SUFFIX, options['query'])):
            whole = {'wildcard': {m[1] + '.keyword': {'value': m[2].replace('\\', ''), 'case_insensitive': True}}}
            return {'bool': {'should': [{kind: options}, whole]}}
        if kind == 'query_string':
            return {
                kind: {
                    **options,
                    'query': re.sub(rf'\b({"|".join(texts)}):(\w+\*)', r'(\1:\2 OR \1.keyword:\2)', options['query']),
                }
            }
        if kind == 'simple_query_string' and options['query'].endswith('*'):
            return {
                'bool': {
                    'should': [{kind: options}, {'prefix': {options['fields'][0] + '.keyword': options['query'][:-1]}}]
                }
            }
        return (
            kind in ('term', 'terms', 'prefix', 'wildcard')
            and field in texts
            and {'bool': {'should': [{kind: options}, {kind: {field + '.keyword': given}}]}}
        )

    return each_clause(body, change)


def milliseconds(body, _):
    def as_time(bound):
        return (
            f'{datetime.datetime.fromtimestamp(bound // 1000, datetime.timezone.utc):%Y-%m-%dT%H:%M:%S}.{bound % 1000:03}Z'
            if type(bound) is int
            else bound
        )

    def change(kind, options):
        field, given = next(iter(options.items()), (None, None))
        return (
            kind == 'range'
            and 'time_zone' in given
            and {kind: {field: {name: as_time(bound) for name, bound in given.items()}}}
        )

    return each_clause(body, change)


def exact_terms(value, _):
    if not isinstance(value, dict):
        return value
    return {
        name: {**v, 'shard_size': 10_000} if name == 'terms' and 'field' in v else exact_terms(v, _)
        for name, v in value.items()
    }


def as_chronik_writes(value):
    """For the row on empty results."""
    if isinstance(value, list):
        return [as_chronik_writes(v) for v in value]
    if isinstance(value, dict):
        return {name: as_chronik_writes(v) for name, v in value.items()}
    return None if value == 'NaN' else value


def warned_rows(answer):
    types = [warning['type'] for warning in answer.get('_chronik', {}).get('warnings', [])]
    return [row for row in EXAMPLES if re.sub('[ -]', '_', row.lower()) in types]


def search(index, body, path):
    def seen(port):
        answer = port.ask(f'POST /{index}/_search', body)[1]
        rows = warned_rows(answer)
        for step in path.split('.'):
            answer = answer[int(step)] if step.isdigit() else answer.get(step)
        return answer, rows

    return seen


def count(index, query):
    return search(index, {'query': query}, 'hits.total.value')


def written_twice(port):
    return [port.ask('PUT /twice/_doc/a', {'n': n})[1]['result'] for n in (1, 2)], []


REWRITES = {
    'Whole values': whole_values,
    'Prefixes': prefixes,
    'Words': words,
    'Operator': operator,
    'Case': case,
    'Milliseconds': milliseconds,
    'Terms': exact_terms,
}
NO_RESULTS = 'Sort values', 'Writes', 'Topics that are not compacted'  # these change no hit, total or bucket
EXAMPLES = {
    'Order': search('typed', {'size': 1}, 'hits.hits.0._source.n'),
    'Scores': search('typed', {'query': {'match': {'title': 'card'}}, 'sort': '_score'}, 'hits.max_score'),
    'Sort values': search('typed', {'sort': 'n'}, 'hits.hits.0.sort'),
    'Words': count('logs', {'match': {'message': 'example'}}),
    'Whole values': count('typed', {'term': {'level': 'not set'}}),
    'Operator': count(
        'typed', {'match': {'title': {'query': 'card card', 'operator': 'and', 'minimum_should_match': 2}}}
    ),
    'Prefixes': count('logs', {'match_phrase_prefix': {'message': 'a'}}),
    'Case': count('typed', {'term': {'user.name.keyword': {'value': 'ZOË', 'case_insensitive': True}}}),
    'Milliseconds': count('typed', {'range': {'at': {'lte': 1711800000000, 'time_zone': '-05:00'}}}),
    'Types': search('typed', {'aggs': {'a': {'terms': {'field': 'level'}}}}, 'status'),
    'Several fields': count('typed', {'query_string': {'query': 'card green', 'default_operator': 'AND'}}),
    'Names of fields': count('typed', {'exists': {'field': 'offset'}}),
    'All fields': search('typed', {'fields': ['*']}, 'hits.hits.0.fields.offset'),
    'Sub-fields': count('typed', {'term': {'n.keyword': 1}}),
    'Terms': search(
        'typed', {'aggs': {'a': {'terms': {'field': 'n', 'min_doc_count': 2}}}}, 'aggregations.a.sum_other_doc_count'
    ),
    'Empty buckets': search(
        'typed',
        {'query': {'term': {'n': 1}}, 'aggs': {'a': {'terms': {'field': 'key.keyword', 'min_doc_count': 0}}}},
        'aggregations.a',
    ),
    'Estimates': search('typed', {'aggs': {'a': {'percentiles': {'field': 'price'}}}}, 'aggregations.a'),
    'Empty results': search(
        'typed', {'query': {'term': {'n': 1}}, 'aggs': {'a': {'extended_stats': {'field': 'n'}}}}, 'aggregations.a'
    ),
    'Writes': written_twice,
    'Topics that are not compacted': lambda port: (port.ask('DELETE /typed/_doc/none')[0], []),
}
