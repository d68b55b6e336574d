"""The records and queries of tests/bench/search, and Chronik's side of it."""

import contextlib
import json
import socket
import subprocess
import time
from typing import Any, NamedTuple

from lib import BUILD, Daemon, logs, raw, until
from lib.web import metric

GENERATOR = f'{BUILD}/bench/bench_logs'


class Query(NamedTuple):
    kind: str
    field: str  # *: any
    words: str

    def body(self) -> dict[str, Any]:
        field, words = '_all' if self.field == '*' else self.field, self.words
        count, match = {'size': 0, 'track_total_hits': True}, {'match': {field: {'query': words, 'operator': 'and'}}}
        bodies: dict[str, dict[str, Any]] = {
            'newest': {'query': match, 'sort': {'timestamp': 'desc'}},
            'count': {'query': match, **count},
            'both': {'query': match, **count},
            'phrase': {'query': {'match_phrase': {field: words}}, **count},
            'best': {'query': match, 'sort': '_score'},
            'range': {'query': {'range': {field: {'gte': words}}}, **count},
            'histogram': {
                'size': 0,
                'aggs': {'a': {'date_histogram': {'field': field, 'fixed_interval': f'{words}ms'}}},
            },
            'mean': {'size': 0, 'aggs': {'a': {'terms': {'field': field}, 'aggs': {'m': {'avg': {'field': words}}}}}},
            'top': {'sort': {field: 'desc'}},
        }
        return {'_source': False, 'timeout': '60s', **bodies[self.kind]}

    def checksum(self, answer: Any) -> int:
        """All engines must give the same. Their scores differ, so the best hits are only counted."""
        assert not answer['timed_out'] and not answer['_shards']['failed'], answer
        hits, buckets = answer['hits'], answer.get('aggregations', {}).get('a', {}).get('buckets')
        if self.kind in ('newest', 'top'):
            return sum(int(hit['sort'][0]) for hit in hits['hits'])
        if self.kind == 'histogram':
            return sum(bucket['doc_count'] ** 2 for bucket in buckets)
        if self.kind == 'mean':
            return sum(int(bucket['m']['value'] * 1e6) for bucket in buckets)
        return len(hits['hits']) if self.kind == 'best' else int(hits['total']['value'])


def id_query(number: int) -> Query:
    return Query('newest', '*', json.loads(subprocess.check_output([GENERATOR, str(number), str(number + 1)]))['trace'])


def queries(count: int) -> dict[str, Query]:
    common, second, middle = (logs.WORDS[n] for n in (9, 10, 299))
    return {
        'an id': id_query(count // 3),
        'count of a word': Query('count', '*', common),
        'count of field:word': Query('count', 'message', common),
        'count of two words': Query('both', 'message', f'{middle} {common}'),
        'count of a phrase': Query('phrase', 'message', f'{common} {second}'),
        'an address that is nowhere': Query('phrase', 'host', '10 0 9 3'),
        'newest ten': Query('newest', 'message', common),
        'best ten': Query('best', 'message', common),
        'count in a range': Query('range', 'duration_ms', '900'),
        'histogram over time': Query('histogram', 'timestamp', str(count // 100)),
        'mean for each level': Query('mean', 'level', 'duration_ms'),
        'top ten by a number': Query('top', 'user', '-'),
    }


def cpu_seconds(broker: Daemon) -> float:
    return time.clock_gettime(~broker.process.pid << 3 | 2)  # clock_getcpuclockid on Linux


def measure(broker: Daemon, query: Query, topic: str = 'logs') -> tuple[float, float, int]:
    """Seconds of the broker's processor time, seconds by the clock, and the checksum."""
    cpu, clock = cpu_seconds(broker), time.perf_counter()
    answer = logs.search(broker.addresses['http'], topic, query.body())
    return cpu_seconds(broker) - cpu, time.perf_counter() - clock, query.checksum(answer)


def load(broker: Daemon, count: int, partitions: int, blanks: int = 0, generator: str = GENERATOR) -> None:
    """Fills the topic "logs" up to so many records, and makes the topic "empty"."""
    host, port = broker.kafka.rsplit(':', 1)
    with contextlib.closing(raw.Connection(broker.kafka)) as c:
        for topic in 'logs', 'empty':
            assert c.create_topic(topic, partitions, configs=[('retention.ms', '-1')]) in (0, 36)

    def stored() -> int:
        with contextlib.closing(raw.Connection(broker.kafka)) as c:
            return sum(c.end_offset('logs', p)[1] for p in range(partitions))

    with socket.create_connection((host, int(port))) as s:
        subprocess.run([generator, *map(str, (stored(), count, partitions, blanks))], stdout=s.fileno(), check=True)
        until(lambda: stored() == count, 'records are missing')


def wait_for_index(broker: Daemon) -> None:
    """Until all is indexed, and the broker is idle."""

    def busy() -> bool:
        before = cpu_seconds(broker)
        time.sleep(3)
        return cpu_seconds(broker) - before > 0.05

    while (
        busy()
        or metric(broker, 'chronik_search_unindexed_records')
        or busy()
        or 'unindexed_records' in logs.search(broker.addresses['http'], 'logs', {'size': 1})['_chronik']
    ):
        assert (
            metric(broker, 'chronik_search_index_bytes') <= metric(broker, 'chronik_search_index_budget_bytes') * 0.89
        ), 'the disk is too small'
