"""The part `billion` of tests/bench/search: it loads the records of bench_events.c in steps, and then times four queries.

The directory has the store, the image of the node's own disk, and figures.json. A node indexes nothing while less than a tenth of
its disk is free, so the store must not fill that disk."""

import contextlib
import fcntl
import json
import math
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from search_queries import cpu_seconds

from lib import BUILD, Daemon, logs, loop_disk, raw, until
from lib.web import metric

GENERATOR = f'{BUILD}/bench/bench_events'
FIRST_MS, BATCH_RECORDS, RARE_EVERY, RARE_WORDS = 1700000000000, 1000, 1009, 1000  # as in the generator
HOUR_RECORDS = 3_600_000
TOPIC, PARTITIONS = 'events', 4
MEMORY_BYTES, NODE_DISK_BYTES = 1 << 30, 3 << 30
OPTIONS = {
    'memory-bytes': MEMORY_BYTES,
    'search-index-bytes': 1 << 30,
    'object-store-local-bytes': 128 << 20,
    'object-store-backup-ms': 0,
    'default-searchable': 'true',
}
STEP_S, GO_ON = 3300, 75  # no round begins later in a step; the exit code then
ROUND_RECORDS, TAIL_RECORDS = 10_000_000, 500_000  # produced at a time; unindexed when the next round begins
FREE_BYTES_MIN, ROUND_BYTES = 8e9, 1e9
PATIENCE_S = 1800  # the load may have the lowest priority on a busy machine
QUERIES_A_TURN = 6

Figures = dict[str, Any]


@contextlib.contextmanager
def node(directory: str) -> Iterator[Daemon]:
    image = pathlib.Path(directory, 'disk.image')
    is_new = not image.exists()
    with image.open('a') as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit(f'Another run uses {directory}. Stop it, or wait for its end.')
        file.truncate(NODE_DISK_BYTES)
        os.makedirs(f'{directory}/store', exist_ok=True)

        options = [word for name, value in OPTIONS.items() for word in (f'--{name}', str(value))]
        store = ('--object-store-url', f'file://{os.path.abspath(directory)}/store')
        with (
            loop_disk.attached(str(image), f'{directory}/disk', 'ext4' if is_new else None) as top,
            Daemon(f'{top}/data', *options, *store, wait=PATIENCE_S) as broker,
        ):
            try:
                yield broker
            finally:
                code = broker.stop(timeout=PATIENCE_S)
                with open(f'{directory}/chronikd.log', 'a', encoding='utf-8') as log:
                    log.write(broker.logged())
            assert code == 0, broker.logged()


def gauge(broker: Daemon, name: str) -> int:
    return int(metric(broker, f'chronik_{name}', PATIENCE_S))


def peak_memory(broker: Daemon) -> int:
    status = pathlib.Path(f'/proc/{broker.process.pid}/status').read_text()
    return int(re.findall(r'VmHWM:\s*(\d+)', status)[0]) * 1024


# ---- loading ----


def end_offsets(broker: Daemon) -> list[int]:
    with contextlib.closing(raw.Connection(broker.kafka, PATIENCE_S)) as c:
        answers = [c.end_offset(TOPIC, p) for p in range(PARTITIONS)]
    assert not any(error for error, _ in answers), answers
    return [offset for _, offset in answers]


def produce(broker: Daemon, count: int) -> None:
    host, port = broker.kafka.rsplit(':', 1)
    with socket.create_connection((host, int(port))) as s:
        command = [GENERATOR, 'requests', *map(str, (count, *end_offsets(broker)))]
        subprocess.run(command, stdout=s.fileno(), check=True)
        until(lambda: sum(end_offsets(broker)) == count, 'records are missing', PATIENCE_S)


def wait_for_index(broker: Daemon, unindexed_max: int, quiet_s: int) -> None:
    """The metric follows new records late, so it must hold for some seconds in which nothing is indexed, merged or uploaded."""
    names = 'search_unindexed_records', 'search_index_bytes', 'search_index_stored_bytes'
    before, since = [], time.monotonic()
    while True:
        now = [gauge(broker, name) for name in names]
        if now != before:
            before, since = now, time.monotonic()
        if now[0] <= unindexed_max and time.monotonic() - since >= quiet_s:
            return

        assert time.monotonic() - since < PATIENCE_S, f'indexing stalls:\n{broker.logged()}'
        time.sleep(0.25)


def load(directory: str, count: int, figures: Figures, save: Callable[[], object]) -> None:
    """One step. The end offsets tell where it goes on."""
    begun = time.monotonic()
    clock_before, cpu_before = figures.get('load_s', 0), figures.get('load_cpu_s', 0)

    with node(directory) as broker:
        with contextlib.closing(raw.Connection(broker.kafka, PATIENCE_S)) as c:
            assert c.create_topic(TOPIC, PARTITIONS, configs=[('retention.ms', '-1')]) in (0, 36)
        stored = sum(end_offsets(broker))

        while not figures.get('loaded'):
            if shutil.disk_usage(directory).free < FREE_BYTES_MIN + ROUND_BYTES:
                sys.exit(
                    f'Stopped at {stored:,} records, to keep {FREE_BYTES_MIN / 1e9:.0f} GB of the disk free. '
                    'Free some space, and run it again.'
                )
            if time.monotonic() - begun > STEP_S:
                print(f'This step has ended at {stored:,} records. Run it again to go on.')
                sys.exit(GO_ON)

            stored = min((stored // ROUND_RECORDS + 1) * ROUND_RECORDS, count)
            try:
                produce(broker, stored)
                wait_for_index(broker, *((TAIL_RECORDS, 0) if stored < count else (0, 15)))
                figures['loaded'] = stored == count
            finally:
                figures['load_s'] = clock_before + time.monotonic() - begun
                figures['load_cpu_s'] = cpu_before + cpu_seconds(broker)
                figures['load_memory'] = max(figures.get('load_memory', 0), peak_memory(broker))
                save()

            print(
                f'{stored:,} records after {figures["load_s"]:.0f} s, with {figures["load_cpu_s"]:.0f} s of CPU: '
                f'{gauge(broker, "search_index_splits")} splits, {figures["load_memory"] / 1e6:.0f} MB of memory',
                flush=True,
            )


# ---- queries, with the results that the generator gives ----


class Query(NamedTuple):
    body: dict[str, Any]
    total: int | None  # None: it is not counted
    hits: list[Any]


def records(first: int, end: int) -> list[Any]:
    lines = subprocess.check_output([GENERATOR, 'lines', str(first), str(end)])
    return [json.loads(line) for line in lines.splitlines()]


def newest(field: str, word: str, **more: Any) -> dict[str, Any]:
    return {'query': {'match': {field: word}}, 'sort': {'timestamp': 'desc'}, **more}


def an_id(rng: random.Random, count: int) -> Query:
    number = rng.randrange(count)
    hits = records(number, number + 1)
    return Query(newest('id', hits[0]['id'], track_total_hits=True), 1, hits)


def a_rare_word(rng: random.Random, count: int) -> Query:
    code = rng.randrange(RARE_WORDS)
    numbers = range(code * RARE_EVERY, count, RARE_WORDS * RARE_EVERY)
    hits = [records(number, number + 1)[0] for number in numbers[::-1][:10]]
    return Query(newest('text', f'code{code:03}', track_total_hits=True), len(numbers), hits)


def a_common_word(rng: random.Random, count: int) -> Query:
    word = rng.choice(logs.WORDS[:50])
    hits = [record for record in records(max(count - 20_000, 0), count) if word in record['text'].split()]
    return Query(newest('text', word), None, hits[::-1][:10])


def an_hour(rng: random.Random, count: int) -> Query:
    """Counts a common word. A batch's timestamp is FIRST_MS and the number of its first record."""
    word, first = rng.choice(logs.WORDS[:50]), rng.randrange(0, max(count - HOUR_RECORDS, 1), BATCH_RECORDS)
    command = [GENERATOR, 'lines', str(first), str(min(first + HOUR_RECORDS, count))]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as lines:
        total = int(subprocess.check_output(['grep', '-cwF', word], stdin=lines.stdout, env={'LC_ALL': 'C'}))

    hour = {'range': {'timestamp': {'gte': FIRST_MS + first, 'lt': FIRST_MS + first + HOUR_RECORDS}}}
    query = {'bool': {'filter': [{'match': {'text': word}}, hour]}}
    return Query({'query': query, 'size': 0, 'track_total_hits': True}, total, [])


QUERIES = {
    'an id': an_id,
    'a rare word: the count, and the newest ten': a_rare_word,
    'the newest ten of a common word': a_common_word,
    'the count of a common word in one hour': an_hour,
}


def ask(broker: Daemon, query: Query) -> tuple[float, float, int]:
    """Returns ms by the clock and of the processors, and the reads of splits in the store."""
    reads = gauge(broker, 'search_index_store_reads_total')
    cpu, clock = cpu_seconds(broker), time.perf_counter()
    answer = logs.search(broker.addresses['http'], TOPIC, query.body)
    clock, cpu = time.perf_counter() - clock, cpu_seconds(broker) - cpu

    assert not answer['timed_out'] and not answer['_shards']['failed'], answer
    assert [json.loads(hit['_source']['value']) for hit in answer['hits']['hits']] == query.hits, (query, answer)
    assert query.total is None or answer['hits']['total'] == {'value': query.total, 'relation': 'eq'}, (query, answer)
    return clock * 1000, cpu * 1000, gauge(broker, 'search_index_store_reads_total') - reads


# ---- measuring ----


def leave_page_cache(folder: str) -> int:
    """Returns the bytes of its files. A merge may delete some meanwhile."""
    size = 0
    for parent, _, names in os.walk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError), open(f'{parent}/{name}', 'rb') as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                size += os.fstat(file.fileno()).st_size
    return size


def is_covered(broker: Daemon) -> bool:
    answer = logs.search(broker.addresses['http'], TOPIC, {'size': 1, 'track_total_hits': False})
    return 'unindexed_records' not in answer['_chronik']


def percentile(values: tuple[float, ...], share: float) -> float:
    return sorted(values)[math.ceil(len(values) * share) - 1]


def measure(directory: str, count: int, turns: int) -> dict[str, float]:
    """Each query has other words, and begins with none of the store in the page cache. The first ones after the start count too."""
    rng = random.Random(1)
    asked = [{name: make(rng, count) for name, make in QUERIES.items()} for _ in range(turns * QUERIES_A_TURN)]

    with node(directory) as broker:  # merges may have become due since the load
        until(lambda: is_covered(broker), 'the index is not found', PATIENCE_S)
        wait_for_index(broker, 0, 10)
    store_bytes = leave_page_cache(f'{directory}/store')

    with node(directory) as broker:
        ready = time.monotonic()
        until(lambda: is_covered(broker), 'the index is not found', PATIENCE_S)
        covered_s = broker.start_seconds + time.monotonic() - ready

        results: dict[str, list[tuple[float, float, int]]] = {name: [] for name in QUERIES}
        for queries in asked:
            for name, query in queries.items():
                leave_page_cache(f'{directory}/store')
                results[name].append(ask(broker, query))

        rows = {}
        for name, result in results.items():
            clock, cpu, reads = zip(*result, strict=True)
            rows[f'{name}: p95, ms'] = percentile(clock, 0.95)
            rows[f'{name}: the slowest, ms'] = max(clock)
            rows[f'{name}: median CPU, ms'] = percentile(cpu, 0.5)
            rows[f'{name}: median reads of stored splits'] = percentile(reads, 0.5)

        index_bytes = gauge(broker, 'search_index_stored_bytes')
        return rows | {
            'a start until the node serves, s': broker.start_seconds,
            'a start until searches have the whole index, s': covered_s,
            'peak memory while searching, MB': peak_memory(broker) / 1e6,
            'splits': gauge(broker, 'search_index_splits'),
            'index in the store, GB': index_bytes / 1e9,
            'records in the store, GB': (store_bytes - index_bytes) / 1e9,
            "the node's own disk, GB": shutil.disk_usage(f'{directory}/disk').used / 1e9,
        }


def report(count: int, rows: dict[str, float], tenth: dict[str, float]) -> None:
    """tenth: the rows of a tenth of the records, if that has been measured."""
    print(f'| records | {count:,} | {count // 10:,} | growth |\n|---|---|---|---|')
    for name, value in rows.items():
        other = f'{tenth[name]:,.2f} | {value / tenth[name]:.1f} ×' if tenth.get(name) else '|'
        print(f'| {name} | {value:,.2f} | {other} |')


def figures_in(directory: str) -> Figures:
    path = pathlib.Path(directory, 'figures.json')
    return dict(json.loads(path.read_text())) if path.exists() else {}


def billion(directory: str, count: int, turns: int) -> None:
    if count % BATCH_RECORDS:
        sys.exit(f'--records must be a multiple of {BATCH_RECORDS}.')
    signal.signal(signal.SIGTERM, lambda *_: sys.exit('Stopped. Run it again to go on.'))
    figures = figures_in(directory) if os.path.exists(f'{directory}/disk.image') else {}

    def save() -> None:
        pathlib.Path(directory, 'figures.new').write_text(json.dumps(figures, indent=1))
        os.replace(f'{directory}/figures.new', f'{directory}/figures.json')

    if not figures.get('loaded'):
        load(directory, count, figures, save)
    if turns == 0:
        return

    figures['rows'] = measure(directory, count, turns) | {
        'peak memory while loading, MB': figures['load_memory'] / 1e6,
        'loading and indexing, 1,000 records/s': count / figures['load_s'] / 1000,
        "the node's CPU for a record, µs": figures['load_cpu_s'] / count * 1e6,
    }
    save()
    report(count, figures['rows'], figures_in(f'{directory.removesuffix(str(count))}{count // 10}').get('rows', {}))
    assert max(figures['load_memory'], figures['rows']['peak memory while searching, MB'] * 1e6) <= MEMORY_BYTES
