"""A cluster whose nodes produce through the C API and never retry: prog_producing_chronikd.c."""

import os
import pathlib
import subprocess
import time
from collections.abc import Iterator
from typing import Any

import clients
import copying
from history import History, judge, name

from lib import Cluster, until
from lib.programs import BUILD, ROOT

TOPIC, PARTITIONS = 'embedded', 3
PROGRAM = f'{BUILD}/cluster/prog_producing_chronikd'
WAYS = 'plain', 'batch', 'keyed'
# chronik/node.h: the errors after which a record may be in the log, and those that faults may cause besides.
OPEN = {way: {'ESTORAGE', 'ESHUTDOWN'} | (set() if way == 'keyed' else {'ETIMEDOUT'}) for way in WAYS}
REFUSALS = {'EBUSY', 'ETIMEDOUT', 'ELEADERUNAVAILABLE', 'ENOTENOUGHREPLICAS'}


def record_of(start: int, number: int) -> tuple[str, int]:
    return f'{start} ({WAYS[number % len(WAYS)]})', number


class ProducingCluster(Cluster):
    """Each start of a node is a new producer."""

    def __init__(self, folder: str, **options: Any) -> None:
        if not os.path.exists(PROGRAM):
            subprocess.run(
                ['make', '-C', ROOT, f'VARIANT={os.path.basename(BUILD)}', os.path.relpath(PROGRAM, ROOT)], check=True
            )
        super().__init__(folder, **options)
        self.gate = pathlib.Path(folder, 'producing')
        self.starts = 0
        self.last_start: dict[int, int] = {}
        self.history = History()

    def command(self, node: int, *args: Any) -> tuple[list[str], dict[str, str]]:
        argv, env = super().command(node, *args)
        self.last_start[node] = self.starts = self.starts + 1
        self.notes(self.starts).touch()
        return [PROGRAM, *argv[1:]], {
            **env,
            'CNK_TEST_PRODUCER': str(self.starts),
            'CNK_TEST_PRODUCE_WHILE': str(self.gate),
            'CNK_TEST_PRODUCE_LOG': str(self.notes(self.starts)),
            'CNK_TEST_WORKER': f'node{node}',
            'CNK_TEST_COPY_WHILE': f'{self.folder}/{copying.GATE}',
        }

    def notes(self, start: int) -> pathlib.Path:
        return pathlib.Path(self.folder, f'produced.{start}')

    def outcomes(self, start: int) -> dict[int, list[str]]:
        """Each record's error, partition and offset; nothing while it has no answer."""
        time.sleep(0.1)  # callers poll, and the relay's and the clients' threads need the interpreter
        return {int(number): rest for number, *rest in map(str.split, self.notes(start).read_text().split('\n')[:-1])}

    def begin_producing(self) -> None:
        self.gate.touch()

    def end_producing(self) -> None:
        """First, every node gets a new record into every partition."""
        old = {start: len(self.outcomes(start)) for start in self.last_start.values()}
        for node, start in self.last_start.items():
            until(
                lambda: (
                    len({o[1] for n, o in self.outcomes(start).items() if n >= old[start] and o[:1] == ['OK']})
                    == PARTITIONS
                ),
                f'node {node} cannot produce to all partitions, though all nodes are there',
            )
        self.gate.unlink()
        for node, start in self.last_start.items():
            until(
                lambda: all(self.outcomes(start).values()), f"node {node} does not answer all of its producer's calls"
            )

    def judge_produced(self) -> Iterator[str]:
        h = self.history
        outcomes = {start: self.outcomes(start) for start in range(1, self.starts + 1)}
        for p, messages in clients.read_all(self.address, TOPIC, PARTITIONS).items():
            h.logs.append(
                ('its leader', p, [(m.offset(), record_of(*map(int, m.value().split(b':')))) for m in messages])
            )
        stored = {record for _, _, log in h.logs for _, record in log}
        for start, its in outcomes.items():
            for number, outcome in its.items():
                record = record_of(start, number)
                h.sent.add(record)
                if not outcome or outcome[0] in OPEN[WAYS[number % len(WAYS)]]:
                    continue
                if outcome[0] == 'OK':
                    h.acked.append((int(outcome[1]), int(outcome[2]), record, 0))
                elif record in stored:
                    yield f'STORED {name(record)}, though it was refused with {outcome[0]}'
                elif outcome[0] not in REFUSALS:
                    yield f'REFUSED {name(record)}: {outcome[0]}'
        yield from judge(h)
