#!/usr/bin/env python3
"""Puts a load on examples/ingest.c: clients send batches of JSON, each of its own connection. Then everything that was answered is read back with kcat, and
counted: nothing may be missing, and nothing may be there twice.

    ingest_load.py HTTP-HOST:PORT KAFKA-HOST:PORT [CLIENTS] [BATCHES] [RECORDS]
"""

from __future__ import annotations

import http.client
import json
import subprocess
import sys
import threading
import time


def send(
    address: str, topic: str, client: int, batches: int, records: int, stored: set[str], slow: list[float]
) -> None:
    connection = http.client.HTTPConnection(address)
    for batch in range(batches):
        ids = [f'{client}-{batch}-{n}' for n in range(records)]
        body = json.dumps([{'id': i, 'page': '/cart', 'text': 'x' * 100} for i in ids])
        began = time.monotonic()
        connection.request('POST', f'/{topic}', body)
        answer = connection.getresponse()
        if json.load(answer) == {'stored': records}:
            stored.update(ids)
        slow.append(time.monotonic() - began)


def main(http_address: str, kafka_address: str, clients: int = 16, batches: int = 100, records: int = 100) -> int:
    topic, stored, slow = f'clicks-{time.time_ns()}', set[str](), list[float]()
    threads = [
        threading.Thread(target=send, args=(http_address, topic, c, batches, records, stored, slow))
        for c in range(clients)
    ]
    began = time.monotonic()
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    seconds = time.monotonic() - began
    print(
        f'{len(stored)} records in {seconds:.2f} s: {len(stored) / seconds:.0f}/s, 99 % of the answers within {sorted(slow)[len(slow) * 99 // 100] * 1000:.1f} ms'
    )
    lines = subprocess.run(
        ['kcat', '-b', kafka_address, '-C', '-t', topic, '-e', '-q'], capture_output=True, check=True
    ).stdout.splitlines()
    found = [json.loads(line)['id'] for line in lines]
    print(f'{len(found)} read back, {len(stored - set(found))} missing, {len(found) - len(set(found))} twice')
    return int(not stored or stored != set(found) or len(found) != len(set(found)))


if __name__ == '__main__':
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    sys.exit(main(sys.argv[1], sys.argv[2], *map(int, sys.argv[3:6])))
