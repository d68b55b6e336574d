"""No limit and no failover makes a node forget a producer that may still retry."""

import itertools
import time

from sequence import scene

from lib import raw
from lib.leaders import create_on

LIMIT, RETRY_S, DAY = 20_000, 300, 86400


def new_producer(s):
    return s.wait(s.admin('kafka').new_producer, 'a producer cannot start')


def first_batch(producer, age_s=0):
    return raw.batch([b'x'], producer=(*producer, 0), ms=int((time.time() - age_s) * 1000))


@scene()
def test_a_crowd_ends_no_idempotence(s):
    c, strangers = raw.Connection(s.brokers.address_of(1)), itertools.count(1 << 20)
    assert c.create_topic('t') == 0
    batch = first_batch(new_producer(s))
    assert c.produce('t', batch) == (0, 0)

    began = time.monotonic()
    for _ in range(LIMIT // 100 + 1):
        for _ in range(100):
            c.send(0, 3, raw.produce_body('t', raw.batch([b'x'], producer=(next(strangers), 0, 0))))
        for _ in range(100):
            c.answer()

    assert time.monotonic() - began < RETRY_S and c.end_offset('t')[1] > LIMIT
    assert c.produce('t', batch) == (0, 0)


@scene(nodes=3)
def test_old_timestamps_end_no_idempotence_at_a_failover(s):
    def send(node):
        return raw.Connection(s.brokers.address_of(node)).produce('t', batch)

    s.restart(options={'producer.id.expiration.check.interval.ms': 30_000})
    assert create_on(s.brokers, 't', [1, 2, 3], 10000) == 0
    time.sleep(100)
    batch = first_batch(new_producer(s), age_s=2 * DAY)
    leader = next(node for node in (1, 2, 3) if send(node) == (0, 0))

    s.brokers.kill(leader)
    time.sleep(25)
    assert (0, 0) in [send(node) for node in {1, 2, 3} - {leader}]
