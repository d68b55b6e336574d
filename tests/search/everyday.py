"""The searches that dashboards and people send every day, for each set of corpus.py. Few of their right results may warn."""

WEEK = {'range': {'@timestamp': {'gte': '2024-03-28', 'lt': '2024-04-04'}}}


def text(query):
    return {'query_string': {'query': query}}


def hits(time, *queries):
    return [{'query': query, 'sort': [{time: 'desc'}, 'n']} for query in queries]


def buckets(query, *aggregations):
    return [{'size': 0, 'query': query, 'aggs': {'a': aggregation}} for aggregation in aggregations]


SEARCHES = {
    'logs': hits(
        'at',
        {'match_all': {}},
        *(
            {'match': {'message': words}}
            for words in ('failed', 'error', 'denied', 'invalid password', 'root', '192.0.2.1')
        ),
        {'match': {'message': {'query': 'authentication failed', 'operator': 'and'}}},
        {'match_phrase': {'message': 'connection closed'}},
        {'match_phrase': {'message': 'failed password'}},
        {'term': {'service.keyword': 'sshd'}},
        {'terms': {'service.keyword': ['postfix', 'exim']}},
        {'prefix': {'service.keyword': 'apache'}},
        {'wildcard': {'service.keyword': '*ftp*'}},
        {'term': {'ip': '192.0.2.1'}},
        {'term': {'ip': '192.0.2.0/24'}},
        {'range': {'bytes': {'gt': 200}}},
        {'exists': {'field': 'ip'}},
        *map(text, ('refused', 'service:sshd AND NOT message:invalid', 'message:disconn*', 'ok:false')),
    )
    + buckets(
        {'match': {'message': 'failure'}},
        {'terms': {'field': 'service.keyword'}},
        {'terms': {'field': 'ip'}},
        {'cardinality': {'field': 'ip'}},
        {'date_histogram': {'field': 'at', 'calendar_interval': 'year'}},
    ),
    'typed': hits(
        '@timestamp',
        WEEK,
        {'bool': {'filter': [WEEK, {'term': {'level.keyword': 'error'}}]}},
        {'bool': {'filter': WEEK, 'must_not': {'match': {'level': 'info'}}}},
        {'match': {'title': 'payment timeout'}},
        {'multi_match': {'query': 'refund', 'fields': ['title', 'tags']}},
        {'term': {'key.keyword': 'k1'}},
        {'term': {'count': 7}},
        {'range': {'value': {'gte': 150}}},
        *map(text, ('*', 'declined', 'level:(warn OR error)', 'price:>500 AND tags:eu', 'user.name:"Ann Lee"')),
    )
    + buckets(
        WEEK,
        {'date_histogram': {'field': '@timestamp', 'fixed_interval': '6h'}, 'aggs': {'b': {'avg': {'field': 'value'}}}},
        {'terms': {'field': 'level.keyword'}, 'aggs': {'b': {'max': {'field': '@timestamp'}}}},
        {'histogram': {'field': 'price', 'interval': 100}},
        {'stats': {'field': 'price'}},
        {'range': {'field': 'user.age', 'ranges': [{'to': 30}, {'from': 30}]}},
        {'filters': {'filters': {'bad': text('level:error'), 'good': text('ok:true')}}},
    ),
}
