"""Readers of a backlog share the reads of a WAL file."""

import contextlib
import os
import pathlib
import re
import struct

from lib import Daemon, messages, raw, until, web

PARTITIONS = 50
MARK = b'only this batch has it'


def io(broker, field):
    return int(
        re.search(rf'^{field}: (\d+)', pathlib.Path(f'/proc/{broker.process.pid}/io').read_text(), re.MULTILINE)[1]
    )


def mixed(c, rounds, marked=None):
    """Each request has a batch of 4 KB for each partition. Returns the batches of each partition."""
    assert c.create_topic('t', PARTITIONS) == 0
    kinds = [raw.batch([os.urandom(4000 + i)]) for i in range(PARTITIONS + 3)]
    logs = [[kinds[(p + i) % len(kinds)] for i in range(rounds)] for p in range(PARTITIONS)]
    if marked:
        logs[marked[0]][marked[1]] = raw.batch([MARK * 200])

    for i in range(rounds):
        data = [{'Name': 't', 'PartitionData': [{'Index': p, 'Records': log[i]} for p, log in enumerate(logs)]}]
        response = messages.call(c, 'Produce', 7, Acks=-1, TimeoutMs=30000, TopicData=data)
        assert {p['BaseOffset'] for p in response['Responses'][0]['PartitionResponses']} == {i}
    return logs


def drain(c, logs):
    """Checks every byte. Returns partition → the offset at which it has failed."""
    offsets, failed = dict.fromkeys(range(PARTITIONS), 0), {}
    while left := [p for p, offset in offsets.items() if offset < len(logs[p]) and p not in failed]:
        asked = [{'Partition': p, 'FetchOffset': offsets[p], 'PartitionMaxBytes': 1 << 20} for p in left]
        response = messages.call(
            c, 'Fetch', 11, MaxWaitMs=1000, MinBytes=1, Topics=[{'Topic': 't', 'Partitions': asked}]
        )
        for part in response['Responses'][0]['Partitions']:
            p, records = part['PartitionIndex'], part['Records']
            if part['ErrorCode']:
                failed[p] = offsets[p]
            while records:
                batch = logs[p][offsets[p]]
                assert records[:8] == struct.pack('>q', offsets[p]) and records[16 : len(batch)] == batch[16:]
                records = records[len(batch) :]
                offsets[p] += 1
    return failed


def with_large_file(d):
    """With an object store, the WAL's files grow at any speed of producing. The fourth begins before 16 MB, and has 48 MiB."""
    os.mkdir(f'{d}/store')
    return Daemon(f'{d}/data', '--wal-cache-bytes', '1MiB', '--object-store-url', f'file://{d}/store')


def test_partitions_share_the_reads_of_a_wal_file(d):
    with with_large_file(d) as broker:
        c = raw.Connection(broker.kafka)
        logs = mixed(c, 200)
        until(lambda: web.metric(broker, 'chronik_packs_waiting_files') == 0)

        before = io(broker, 'syscr')
        assert drain(c, logs) == {}
        reads = io(broker, 'syscr') - before

        cold, packs = (web.metric(broker, f'chronik_{name}_bytes_total') for name in ('fetched_cold', 'packs_read'))
        batches = (cold - packs) / 4000
        assert batches > 4000 and reads < batches / 2


def test_damage_in_a_shared_read_fails_only_its_batch(d):
    with with_large_file(d) as broker:
        c = raw.Connection(broker.kafka)
        logs = mixed(c, 140, marked=(30, 100))
        until(lambda: web.metric(broker, 'chronik_packs_waiting_files') == 0)

        for path in pathlib.Path(d).glob('data/wal/*.wal'):
            with contextlib.suppress(FileNotFoundError), open(path, 'r+b') as f:
                if (at := f.read(16 << 20).find(MARK)) >= 0:
                    os.pwrite(f.fileno(), b'X', at)
                    os.fsync(f.fileno())
        assert drain(c, logs) == {30: 100}


def test_partitions_take_turns_while_the_client_rotates_them(d):
    """librdkafka does that. A partition that missed its turn would fall behind the shared reads."""
    with Daemon(d) as broker:
        c, served = raw.Connection(broker.kafka), []
        mixed(c, 1)

        for turn in range(PARTITIONS // 10):
            order = [(turn + n) % PARTITIONS for n in range(PARTITIONS)]
            asked = [{'Partition': p, 'FetchOffset': 0, 'PartitionMaxBytes': 1 << 20} for p in order]
            response = messages.call(c, 'Fetch', 11, MaxBytes=43000, Topics=[{'Topic': 't', 'Partitions': asked}])
            served += [p['PartitionIndex'] for p in response['Responses'][0]['Partitions'] if p['Records']]
        assert sorted(served) == list(range(PARTITIONS))
