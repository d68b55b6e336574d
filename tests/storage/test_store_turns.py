"""Every partition gets its turn to upload, also beside partitions whose records cannot go to the object store yet."""

import glob
import os
import struct

from lib import Daemon, raw, until

INIT_PRODUCER_ID, ADD_PARTITIONS_TO_TXN, END_TXN, TRANSACTIONAL = 22, 24, 26, 16
PARTITIONS = range(40)


def open_transaction(c, topic):
    """Returns the head of its requests."""

    def init():
        c.request(raw.FIND_COORDINATOR, 1, raw.string('open') + b'\1')
        error, *producer = struct.unpack_from(
            '>hqh', c.request(INIT_PRODUCER_ID, 0, raw.string('open') + struct.pack('>i', 900000)), 4
        )
        return not error and producer

    producer = until(init, 'no coordinator answers')
    head = raw.string('open') + struct.pack('>qh', *producer)
    for p in PARTITIONS:
        assert (
            c.request(
                ADD_PARTITIONS_TO_TXN, 0, head + struct.pack('>i', 1) + raw.string(topic) + struct.pack('>ii', 1, p)
            )[-2:]
            == b'\0\0'
        )
        c.request(
            raw.PRODUCE,
            3,
            raw.produce_body(topic, raw.batch([b'undecided'], TRANSACTIONAL, (*producer, 0)), p, transaction='open'),
        )
        assert c.end_offset(topic, p) == (0, 1)
    return head


def test_an_open_transaction_holds_up_only_its_partitions(d):
    def uploaded(topic):
        return len({os.path.dirname(path) for path in glob.glob(f'{d}/store/segments/{topic}/*/*.segment')})

    os.mkdir(f'{d}/store')
    with Daemon(
        f'{d}/data',
        '--object-store-url',
        f'file://{d}/store',
        '--object-store-local-bytes',
        '1',
        '--wal-rotation-ms',
        '1000',
    ) as broker:
        c = raw.Connection(broker.kafka)
        assert c.create_topic('held', len(PARTITIONS)) == 0 and c.create_topic('free', len(PARTITIONS)) == 0
        head = open_transaction(c, 'held')
        for p in PARTITIONS:
            assert c.produce('free', raw.batch([b'%d' % p]), p)[0] == 0
        until(lambda: uploaded('free') == len(PARTITIONS), 'partitions are not uploaded')
        assert uploaded('held') == 0
        assert c.request(END_TXN, 0, head + b'\1')[-2:] == b'\0\0'
        until(lambda: uploaded('held') == len(PARTITIONS), 'committed records are not uploaded')
        assert all(c.read_all('free', p) == [b'%d' % p] for p in PARTITIONS)
