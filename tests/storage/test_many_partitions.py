"""A backlog of small batches in many partitions is read from the disk about once."""

import pathlib
import random
import re

import pytest

from lib import Daemon, messages, raw, until
from lib.web import metric

PARTITIONS, ROUNDS, WIDTH = 4000, 60, 500
BATCH = raw.batch([b'v' * 100])
BACKLOG_BYTES = ROUNDS * WIDTH * len(BATCH)
MERGE_PACKS = 8  # with fewer, no merge reads beside the consumer


def read_bytes(broker):
    return int(re.search(r'rchar: (\d+)', pathlib.Path(f'/proc/{broker.process.pid}/io').read_text())[1])


def fill(c):
    """In mixed order, as keys put them. Returns the end offsets."""
    rng, ends = random.Random(1), dict.fromkeys(range(PARTITIONS), 0)
    for _ in range(ROUNDS):
        chosen = rng.sample(range(PARTITIONS), WIDTH)
        data = [{'Name': 't', 'PartitionData': [{'Index': p, 'Records': BATCH} for p in chosen]}]
        response = messages.call(c, 'Produce', 7, Acks=-1, TimeoutMs=60000, TopicData=data)
        assert not any(p['ErrorCode'] for p in response['Responses'][0]['PartitionResponses'])
        for p in chosen:
            ends[p] += 1
    return ends


def drain(c, ends):
    """Fetches all partitions at once, until each is at its end."""
    offsets = dict.fromkeys(ends, 0)
    while offsets != ends:
        wanted = [{'Partition': p, 'FetchOffset': at, 'PartitionMaxBytes': 1 << 20} for p, at in offsets.items()]
        topics = [{'Topic': 't', 'Partitions': wanted}]
        response = messages.call(c, 'Fetch', 4, MaxWaitMs=1000, MinBytes=1, MaxBytes=50 << 20, Topics=topics)

        for part in response['Responses'][0]['Partitions']:
            assert part['ErrorCode'] == 0
            p, records = part['PartitionIndex'], part['Records'] or b''
            for at in range(0, len(records), len(BATCH)):
                assert int.from_bytes(records[at : at + 8], 'big') == offsets[p]
                assert records[at + 16 : at + len(BATCH)] == BATCH[16:]
                offsets[p] += 1


@pytest.mark.parametrize('file_size', ['1MB', '64MB'], ids=['packs', 'wal'])
def test_a_backlog_is_read_at_most_five_times(d, file_size):
    with Daemon(d, '--wal-rotation-size', file_size) as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic('t', PARTITIONS) == 0
        ends = fill(c)

        broker.stop()
        broker.start()
        until(lambda: metric(broker, 'chronik_packs_waiting_files') == 0, 'files are not converted')
        until(lambda: metric(broker, 'chronik_packs') < MERGE_PACKS, 'small packs are not merged')
        before = read_bytes(broker)
        assert before < 12 * BACKLOG_BYTES, 'the start, the conversion and the merge'

        drain(raw.Connection(broker.kafka), ends)
        assert read_bytes(broker) - before < 5 * BACKLOG_BYTES
