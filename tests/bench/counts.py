"""Counted costs: bytes on the disk, system calls and instructions. `light` prints them, and `ci_costs` guards some."""

import contextlib
import functools
import os
import pathlib
import re
import subprocess
import tempfile
import time
from collections.abc import Callable

import costs
import loads
import search_queries
from sides import Build, Nodes, started

from lib import BENCH, Daemon, logs, raw, until

VALUE = b'x' * 100
REST_S = 2
LONE_RECORDS, LONE_GAP_S = 200, 0.001  # of a round
SEARCHES, SEARCHED_RECORDS = 5, 100_000


def at_rest(count: Callable[[], int], rest_s: float = REST_S) -> int:
    """The count, once it has stood still for so long."""

    def still() -> list[int] | None:
        before = count()
        time.sleep(rest_s)
        return [before] if count() == before else None

    return until(still, 'the count does not come to rest', transient=())[0]


# ---- the disk ----


def disk_bytes(folder: str) -> int:
    """Allocated blocks. A file with two names counts once."""
    blocks = {}
    for parent, _, names in os.walk(folder):
        for name in '.', *names:
            with contextlib.suppress(FileNotFoundError):
                found = os.stat(f'{parent}/{name}')
                blocks[found.st_ino] = found.st_blocks
    return 512 * sum(blocks.values())


def written_bytes(pids: list[int]) -> int:
    """Since their start."""
    return costs.Meter(pids).before['write_bytes']


def store_one(address: str) -> None:
    with contextlib.closing(raw.Connection(address)) as c:
        assert c.create_topic('t') == 0 and c.produce('t', raw.batch([VALUE])) == (0, 0) and c.read_all('t') == [VALUE]


def node_with_one_record(build: Build) -> int:
    with started(build, 1) as node:
        store_one(node.address)
        return at_rest(lambda: disk_bytes(node.path(1, 'data')))


def log_with_one_entry(build: Build) -> int:
    with tempfile.TemporaryDirectory() as d, loads.stepped(loads.compiled('one_entry', build), d) as program:
        size = at_rest(lambda: disk_bytes(d))
        loads.step(program)
    return size


def node_under_light_load(build: Build, seconds: int) -> int:
    """Its disk at the end."""
    with started(build, 1) as node:
        loads.run(loads.light(node, seconds))
        return disk_bytes(node.path(1, 'data'))


def written_by_new_cluster(build: Build, seconds: int) -> int:
    loads.compiled('load')
    with started(build, 3) as nodes:
        loads.run(loads.light(nodes, seconds))
        return written_bytes(nodes.pids)


def written_for_short_batches(build: Build, mb: int, *options: str) -> float:
    """Bytes for one byte of records, in batches of 16 KiB. The node is warm. It rests, is read from the start, and rests again."""
    with started(build, 1, *options) as node:

        def produce(megabytes: int) -> int:
            loads.run(loads.full(node, megabytes, '--set', 'batch.size=16384'))
            return at_rest(lambda: written_bytes(node.pids) >> 20) << 20

        before = produce(mb // 2)
        return (produce(mb) - before) / (mb * 1e6)


# ---- system calls ----


def lone_records(nodes: Nodes, partitions: int = 1) -> Callable[[], costs.Meter]:
    """Returns a function that sends LONE_RECORDS under strace. Each goes to a waiting consumer before the next is sent, so the nodes'
    speed does not decide how many share a call. The partitions take turns, and must have one leader."""
    topic, batch, sent = nodes.new_topic(partitions), raw.batch([VALUE]), 0
    producer, consumer = (raw.Connection(nodes.leader(topic)) for _ in range(2))

    def send(traced: bool) -> costs.Meter:
        nonlocal sent
        meter = costs.Meter(nodes.pids, traced=traced)
        for offset, partition in (divmod(sent + i, partitions) for i in range(LONE_RECORDS)):
            consumer.send(raw.FETCH, 4, raw.fetch_body(topic, offset, partition, wait_ms=25000))
            time.sleep(LONE_GAP_S)
            assert producer.produce(topic, batch, partition) == (0, offset) and consumer.answer().endswith(batch[17:])
        sent += LONE_RECORDS
        return meter.end()

    send(False)
    return functools.partial(send, True)


def events(nodes: Nodes, client: list[object], records: int) -> loads.Figures:
    """For each record while the client runs, by perf, which hardly slows the nodes down."""
    names = {'raw_syscalls:sys_enter': 'system calls', 'context-switches': 'context switches'}
    with tempfile.NamedTemporaryFile('r') as out:
        output = subprocess.check_output(
            [
                'perf',
                'stat',
                '-x,',
                '-o',
                out.name,
                '-e',
                ','.join(names),
                '-p',
                ','.join(map(str, nodes.pids)),
                '--',
                'sh',
                '-c',
                '"$@" && echo verified=1',
                'sh',
                *map(str, client),
            ],
            text=True,
        )
        loads.verified(output)  # perf does not pass the client's exit code on
        return {
            names[event]: int(n) / records for n, event in re.findall(r'^(\d+),,([^,]+),', out.read(), re.MULTILINE)
        }


def single_records(nodes: Nodes, topic: str, records: int) -> list[object]:
    """The command line for 48 producers, each with one record under way."""
    return [BENCH, '-b', nodes.address, '-t', topic, '-s', 256, '-w', '0s', '-n', records, '-c', 48]


def syncs_until_first_record(build: Build) -> int:
    with (
        tempfile.TemporaryDirectory() as d,
        Daemon(
            d,
            command=['strace', '-Dfo', f'{d}/calls', '-e', 'trace=fsync,fdatasync,pwritev2', *build.alone(f'{d}/data')],
        ) as node,
    ):
        store_one(node.kafka)
        return len(re.findall(r'sync\(|RWF_D?SYNC', costs.text_of(f'{d}/calls')))


# ---- instructions ----


def best_ten_instructions(build: Build) -> int:
    """Of all threads for a repeated search, by callgrind. It writes a file whenever a search begins."""
    query = search_queries.Query('best', 'message', logs.WORDS[9])
    with tempfile.TemporaryDirectory() as d:
        command = [*build.alone(f'{d}/data'), '--default-searchable', 'true']
        with Daemon(d, command=command) as node:
            search_queries.load(node, SEARCHED_RECORDS, 1, generator=loads.compiled('bench_logs', Build()))
            search_queries.wait_for_index(node)
            assert node.stop() == 0
        counter = [
            'valgrind',
            '--quiet',
            '--tool=callgrind',
            '--dump-before=cnk_query_search_new',
            f'--callgrind-out-file={d}/out',
        ]
        with Daemon(d, command=counter + command, wait=120) as node:
            assert all(search_queries.measure(node, query)[2] == 10 for _ in range(SEARCHES + 1))
        # The first two files hold the start and the first search.
        return min(
            int(
                re.findall(r'^totals: (\d+)', pathlib.Path(f'{d}/out.{n}').read_text(errors='replace'), re.MULTILINE)[0]
            )
            for n in range(3, SEARCHES + 2)
        )
