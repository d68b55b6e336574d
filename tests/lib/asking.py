"""For tests and benchmarks of SQL in a broker: statements over HTTP, records with keys and times, and DuckDB."""

import gzip
import importlib
import json
import os
import struct
import subprocess
import sys
import tempfile
import time

from . import BUILD, CACHE, Daemon, clean_env, raw
from .runner import skip
from .secured import ask
from .waiting import check_status

DUCKDB = 'duckdb==2.0.1'
ENDLESS = 'WITH RECURSIVE c(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM c) '


def sql(broker, query, headers=None, loads=json.loads, **more):
    return ask(
        broker, 'POST /_sql', headers, {'query': query, 'timeout_secs': 600, **more}, patience_s=660, loads=loads
    )


def rows(broker, query, headers=None, **more):
    status, body, _ = sql(broker, query, headers, limit=10**9, **more)
    check_status(status, 200, ((query, status, str(body)[:300])))
    assert not body['truncated'], (query, status, str(body)[:300])
    return [tuple(row.values()) for row in body['rows']]


def need_sql():
    with tempfile.TemporaryDirectory() as d, Daemon(f'{d}/data') as b:
        if 'has no SQL' not in sql(b, 'SELECT 1').body.get('error', ''):
            return
    skip('this build has no SQL')


def command(broker, *words, program='chronikd', stdin=''):
    where = (
        ['--bind-addr', '127.0.0.1', '--http-port', broker.addresses['http'].split(':')[1]]
        if program == 'chronikd'
        else ['-b', broker.kafka]
    )
    return subprocess.run(
        [f'{BUILD}/bin/{program}', 'sql', *words, *where],
        input=stdin,
        capture_output=True,
        text=True,
        env=clean_env(),
        timeout=120,
        check=False,
    )


def batch(records, packed=False):
    """records: (key, value, ms). A value is None, bytes, or becomes JSON."""

    def sized(data):
        return raw.varint(-1) if data is None else raw.varint(len(data)) + data

    first, data = records[0][2], bytearray()
    for i, (key, value, ms) in enumerate(records):
        value = value if value is None or isinstance(value, bytes) else json.dumps(value).encode()
        data += sized(
            b'\0' + raw.varint(ms - first) + raw.varint(i) + sized(key and key.encode()) + sized(value) + b'\0'
        )
    tail = struct.pack(
        '>hiqqqhii', packed, len(records) - 1, first, max(r[2] for r in records), -1, -1, -1, len(records)
    )
    tail += gzip.compress(data, 1) if packed else data
    return struct.pack('>qiibI', 0, len(tail) + 9, -1, 2, raw.crc32c(tail)) + tail


def fill(c, topic, records, partitions=1, size=100, packed=False, **configs):
    """Makes the topic. Batches of `size` records go to its partitions in turns. A record may be its value alone."""
    now = int(time.time() * 1000)
    records = [r if isinstance(r, tuple) else (None, r, now) for r in records]
    assert c.create_topic(topic, partitions, configs=list(configs.items())) == 0
    for at in range(0, len(records), size):
        assert c.produce(topic, batch(records[at : at + size], packed), at // size % partitions)[0] == 0


def duckdb():
    """A connection with one thread. None: it cannot be installed."""
    venv = f'{CACHE}/{DUCKDB}-{sys.implementation.cache_tag}'
    if not os.path.exists(f'{venv}/.complete'):
        for argv in (
            [sys.executable, '-m', 'venv', venv],
            [f'{venv}/bin/pip', '-q', '--disable-pip-version-check', 'install', DUCKDB],
        ):
            if subprocess.run(argv, check=False).returncode:
                return None
        with open(f'{venv}/.complete', 'w'):
            pass
    sys.path.insert(0, f'{venv}/lib/python3.{sys.version_info.minor}/site-packages')
    return importlib.import_module('duckdb').connect(config={'threads': 1, 'autoinstall_known_extensions': False})
