"""Log records in JSON to search in, the same for a seed, and a way to ask a broker for them."""

import itertools
import json
import random
import subprocess
import urllib.request
from collections.abc import Iterator
from typing import Any

WORDS = [
    f'{a}{b}{c}{d}{e}'
    for a in 'bdfgklmnprst'
    for b in 'aeiou'
    for c in 'lmnrstvz'
    for d in 'aeiou'
    for e in ('', 'n', 'r', 'ch', 'st')
]
WEIGHTS = list(itertools.accumulate(1 / (n + 1) for n in range(len(WORDS))))  # Zipf's law


def records(count: int, seed: int = 1) -> Iterator[dict[str, Any]]:
    rng = random.Random(seed)
    for i in range(count):
        n = rng.getrandbits(40)
        yield {
            'time': f'2026-12-24T{i // 3600000 % 24:02}:{i // 60000 % 60:02}:{i // 1000 % 60:02}.{i % 1000:03}Z',
            'level': ('info', 'info', 'info', 'warning', 'error')[n % 5],
            'host': f'10.0.{n % 4}.{n % 251}',
            'trace': f'{rng.getrandbits(128):032x}',
            'user': n % 1000003,
            'message': ' '.join(rng.choices(WORDS, cum_weights=WEIGHTS, k=4 + n % 23)),
            'path': f'/api/v1/carts/{n % 100003}',
            'status': 200 + n % 7 // 5 * 300,
            'duration_ms': n % 907,
        }


def write(path: str, count: int) -> list[str]:
    """One record a line. Returns their trace ids."""
    traces = []
    with open(path, 'w', encoding='utf-8') as f:
        for record in records(count):
            f.write(json.dumps(record, separators=(',', ':')) + '\n')
            traces.append(record['trace'])
    return traces


def produce(kafka: str, topic: str, path: str) -> None:
    """In batches of 16 KiB, as Java's producer makes them."""
    subprocess.run(
        [
            'kcat',
            '-b',
            kafka,
            '-P',
            '-t',
            topic,
            '-X',
            'acks=all',
            '-X',
            'batch.size=16384',
            '-X',
            'enable.idempotence=true',
            '-l',
            path,
        ],
        check=True,
        timeout=300,
    )


def search(http: str, topic: str, body: dict[str, Any]) -> Any:
    with urllib.request.urlopen(f'http://{http}/{topic}/_search', json.dumps(body).encode(), timeout=60) as answer:
        return json.load(answer)
