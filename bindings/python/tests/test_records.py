"""Records cross in batches, byte for byte, and commits stay behind the last one that the program has got."""

import itertools
import random

import pytest
from conftest import raises

import chronik
from chronik import UNTIL_END, Log, Producer, Record, Wal


def committed(node):
    return node.group('g')[0].offset


def member(node):
    consumer = node.consumer(group='g')
    consumer.subscribe('t', 0)
    return consumer


@pytest.mark.parametrize('compression', ['uncompressed', 'zstd'])
def test_every_shape_of_record(node, compression):
    rng, written = random.Random(1), []
    node.create_topic('t', compression_type=compression)
    parts = [None], [b''], [b'\xff' * 9], [None, b'', b'\0', b'\xff' * 300]
    with Wal('wal', file_bytes=10**6) as wal, Log(wal, 1) as log:
        for values, keys, header_max in itertools.product(parts, parts, (0, 3)):
            batch = [
                Record(
                    rng.choice(values),
                    rng.choice(keys),
                    [(rng.choice(('', 'ä\0')), rng.choice(keys)) for _ in range(rng.randint(0, header_max))],
                    1700000000000 + rng.randrange(1000),
                )
                for _ in range(300)
            ]
            first = node.produce('t', *batch)
            written = [r._replace(offset=first + n) for n, r in enumerate(batch)]
            assert log.append(*batch) == first
            wal.sync()
            assert log.read(first) == written
            assert list(node.consumer('t', offset=first).records(UNTIL_END)) == [
                r._replace(topic='t', partition=0) for r in written
            ]
            assert [
                Record(value, key, list(headers), time_ms, offset=offset)
                for b in node.consumer('t', offset=first).batches(UNTIL_END)
                for offset, value, key, headers, time_ms in zip(*b[2:], strict=True)
            ] == written


def test_subclasses_of_bytes_cannot_lie_about_their_length(node):
    class Long(bytes):
        def __len__(self):
            return 2**30

    node.produce('t', Long(b'a'), Record(Long(b'b'), Long(b'c')), b'd')
    assert [r[:2] for r in node.consumer('t').records(UNTIL_END)] == [(b'a', None), (b'b', b'c'), (b'd', None)]


def test_a_commit_covers_exactly_the_records_that_were_taken(node):
    node.produce('t', *[b'x'] * 1000)
    with member(node) as consumer:
        for record in consumer.records(UNTIL_END):
            if record.offset in (0, 1, 2, 255, 256, 257, 600, 999):
                consumer.commit()
                assert committed(node) == record.offset + 1


def test_a_loop_that_is_left_skips_and_repeats_nothing(node):
    node.produce('t', *[b'x'] * 1000)
    with member(node) as consumer:
        got = []
        for count in 1, 2, 257, 300, 439, 1:
            got += [r.offset for r in itertools.islice(consumer.records(UNTIL_END), count)]
            consumer.commit()
            assert got == list(range(committed(node)))
        assert len(got) == 1000


def test_batches_and_records_take_turns(node):
    node.produce('t', *(b'%d' % n for n in range(5000)))
    with member(node) as consumer:
        got, records = [], consumer.records(UNTIL_END)
        for turn, batch in enumerate(consumer.batches(UNTIL_END)):
            assert (batch.topic, batch.partition) == ('t', 0) and 0 < len(batch.values) <= 1000
            got += zip(batch.offsets, batch.values, strict=True)
            got += [(r.offset, r.value) for r in itertools.islice(records, turn % 3)]
            consumer.commit()
            assert got == [(n, b'%d' % n) for n in range(committed(node))]
        assert len(got) == 5000


def test_a_seek_within_a_batch(node):
    node.produce('t', *[b'x'] * 100)
    consumer, got = node.consumer('t'), []
    for record in consumer.records(UNTIL_END):
        got.append(record.offset)
        if record.offset == 5:
            consumer.seek(98)
    assert got == [0, 1, 2, 3, 4, 5, 98, 99]


def test_aborted_records_do_not_cross(node):
    with Producer(node, 'p') as producer:
        producer.start()
        for value, end in (
            (b'a', producer.commit),
            (b'no', producer.abort),
            (b'b', producer.commit),
            (b'no', producer.abort),
        ):
            producer.send('t', *[value] * 20)
            end()
    assert [r.value for r in node.consumer('t').records(UNTIL_END)] == [b'a'] * 20 + [b'b'] * 20


def test_a_transaction_that_begins_within_a_batch(node):
    node.produce('t', *[b'x'] * 100)
    consumer = member(node)
    records = consumer.records(UNTIL_END)
    assert [r.offset for r in itertools.islice(records, 10)] == list(range(10))
    consumer.commit()
    with Producer(node, 'p', consumer) as producer:
        producer.start()
        with producer.transaction():
            producer.send('out', *itertools.islice(records, 20))
    assert committed(node) == 30


def test_an_unreadable_record_comes_after_those_before_it(node):
    node.produce('t', *[b'x'] * 20, Record(b'', headers=[('h', b'')] * 2000))
    got = []
    with raises('ETOOLARGE'):
        got.extend(node.consumer('t').records(UNTIL_END))
    assert len(got) == 20


def test_a_batch_that_is_too_large_to_copy(node, monkeypatch):
    monkeypatch.setattr(chronik._records, '_PEEK_BYTES_MAX', 1000)
    node.produce('t', *[b'x' * 100] * 50)
    assert [r.offset for r in node.consumer('t').records(UNTIL_END)] == list(range(50))
