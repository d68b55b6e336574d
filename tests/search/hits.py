"""For the tests of Elasticsearch's clients: records with keys and times, and a test that runs in each set-up."""

import json
import os
import struct
import subprocess

from lib import raw
from lib.runner import PYTEST
from lib.secured import ask
from lib.waiting import check_status

KEY, WITH_KEY = {'X-API-Key': 'the key'}, ['--admin-api-key', 'the key']


def sized(data):
    return raw.varint(-1) if data is None else raw.varint(len(data)) + data


def produce(connection, topic, records, partition=0):
    """Each record is (ms, key, value), and has the header `from`. A dictionary becomes JSON."""
    first, data = records[0][0], b''
    for i, (ms, key, value) in enumerate(records):
        value = json.dumps(value).encode() if isinstance(value, dict) else value
        data += sized(
            b'\0'
            + raw.varint(ms - first)
            + raw.varint(i)
            + sized(key)
            + sized(value)
            + raw.varint(1)
            + sized(b'from')
            + sized(b'a test')
        )
    tail = (
        struct.pack('>hiqqqhii', 0, len(records) - 1, first, max(r[0] for r in records), -1, -1, -1, len(records))
        + data
    )
    assert (
        connection.produce(topic, struct.pack('>qiibI', 0, len(tail) + 9, -1, 2, raw.crc32c(tail)) + tail, partition)[0]
        == 0
    )


def get(broker, path, body=None):
    answer = ask(broker, f'{"GET" if body is None else "POST"} {path}', KEY, body)
    check_status(answer.status, 200, answer)
    return answer.body


def in_other_setups(file, *tests):
    for setup in () if 'CNK_TEST_SETUP' in os.environ else ('bystander', 'secure', 'store', 'shards'):
        r = subprocess.run(
            [*PYTEST, *(f'{file}::{test}' for test in tests)],
            env={**os.environ, 'CNK_TEST_SETUP': setup},
            capture_output=True,
            text=True,
            check=False,
        )
        assert r.returncode == 0, setup + r.stdout + r.stderr
