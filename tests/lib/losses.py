"""For the tests of recoveries: records of which some may be lost, and a transaction that stays open."""

import contextlib
import itertools
import struct

from . import Failed, raw, until
from .leaders import at_leader, read_all
from .waiting import check_code

LEAP = 1 << 30
TOPICS = {
    'kept': (2, -1, ()),
    'single': (3, 1, ()),
    'here': (1, -1, [('remote.storage.enable', 'false')]),
    'open': (1, -1, ()),
}
INIT_PRODUCER_ID, ADD_PARTITIONS_TO_TXN = 22, 24
END_TXN, INVALID_PRODUCER_EPOCH, ASK_AGAIN = 26, 47, (14, 15, 16, 51)


def expect(condition, what):
    if not condition:
        raise Failed(what)


def at_some_node(cluster, what):
    """Until the coordinator is the one who is asked."""

    def attempt():
        for n in cluster.processes:
            c = raw.Connection(f'127.0.0.1:{cluster.ports[n][0]}')
            try:
                return [what(c)]
            except OSError:
                continue
            finally:
                c.close()
        return None

    return until(attempt, 'no coordinator answers')[0]


def produced(c, topic, partition, value, producer, transaction=None):
    body = raw.produce_body(
        topic, raw.batch([value], 16 if transaction else 0, producer), partition, transaction=transaction
    )
    error, offset = struct.unpack_from('>hq', c.request(raw.PRODUCE, 3, body), 4 + 2 + len(topic) + 8)
    check_code(error, 'Produce')
    return offset


class Model:
    def __init__(self, cluster):
        self.cluster = cluster
        self.values = {(t, p): [] for t, (count, _, _) in TOPICS.items() if t != 'open' for p in range(count)}
        self.last = dict.fromkeys(self.values, -1)
        self.producers = itertools.count(
            1 << 20
        )  # one for each record: it may be sent again, and those before it may be lost

    def append(self, count, topics=('kept', 'single', 'here'), kept=True):
        for (t, p), values in self.values.items():
            for _ in range(count if t in topics else 0):
                value = b'%s %d after %d ' % (t.encode(), p, self.last[t, p]) * 100
                producer = next(self.producers), 0, 0
                offset = at_leader(
                    self.cluster,
                    t,
                    p,
                    lambda c, t=t, p=p, value=value, producer=producer: produced(c, t, p, value, producer),
                )
                expect(offset > self.last[t, p], f'{t} {p}: offset {offset} is given out again')
                self.last[t, p] = offset
                values += [value] * kept

    def check(self):
        for (t, p), values in self.values.items():
            found = at_leader(self.cluster, t, p, lambda c, t=t, p=p: read_all(c, t, p))
            expect(found == values, f'{t} {p}: {len(found)} records are there, not {len(values)}, or others')


def open_transaction(cluster):
    def begin(c):
        c.request(raw.FIND_COORDINATOR, 1, raw.string('left-open') + b'\1')
        error, producer, epoch = struct.unpack_from(
            '>hqh', c.request(INIT_PRODUCER_ID, 0, raw.string('left-open') + struct.pack('>i', 900000)), 4
        )
        if error:
            raise OSError('not the coordinator')
        return producer, epoch, 0

    def add(c):
        """Tried again alone: a new epoch would abort what a failed try has begun, and the marker would take an offset."""
        body = (
            raw.string('left-open')
            + struct.pack('>qhi', *producer[:2], 1)
            + raw.string('open')
            + struct.pack('>ii', 1, 0)
        )
        if c.request(ADD_PARTITIONS_TO_TXN, 0, body)[-2:] != b'\0\0':
            raise OSError('not the coordinator')

    producer = at_some_node(cluster, begin)
    at_some_node(cluster, add)
    at_leader(cluster, 'open', 0, lambda c: produced(c, 'open', 0, b'undecided', producer, 'left-open'))
    return producer


def commit_error(cluster, producer):
    """What the coordinator says to the commit of the transaction that open_transaction has begun."""

    def ask():
        for n in cluster.processes:
            with contextlib.closing(raw.Connection(f'127.0.0.1:{cluster.ports[n][0]}')) as c:
                (error,) = struct.unpack(
                    '>h', c.request(END_TXN, 0, raw.string('left-open') + struct.pack('>qh?', *producer[:2], True))[-2:]
                )
            if error not in ASK_AGAIN:
                return [error]
        return None

    return until(ask, 'no coordinator answers')[0]


def is_fenced(cluster, producer):
    error = commit_error(cluster, producer)
    expect(error == INVALID_PRODUCER_EPOCH, f'a producer from before the recovery gets error {error} for its commit')


def commits_anew(cluster, fenced):
    producer = open_transaction(cluster)
    expect(producer[0] > fenced[0] and commit_error(cluster, producer) == 0, f'{producer} cannot follow {fenced}')


def stable_and_end(c):
    body = raw.fetch_body('open', 0)
    _, end, stable = struct.unpack_from('>hqq', c.request(raw.FETCH, 4, body), 8 + 2 + len('open') + 8)
    return stable, end
