"""Partitions move to another node of four, as Kafka's clients ask for it; that node is down at first, and others are later. Every record stays."""

import contextlib
import struct

from lib import Cluster, Failed, raw, until
from lib.leaders import at_leader, create, partitions, read_all
from lib.waiting import check_code

NODES = (1, 2, 3, 4)
TOPIC, PARTITIONS, BATCH = 'moving', 2, 100
ALTER_REASSIGNMENTS, LIST_REASSIGNMENTS = 45, 46
UNKNOWN, REFUSED, NOTHING_MOVES = 3, 39, 85


class Answer:
    """Of a flexible version, read from its start; behind the header's tags."""

    def __init__(self, data):
        self.data, self.at = data, 0
        self.tags()

    def number(self, kind):
        (found,) = struct.unpack_from('>' + kind, self.data, self.at)
        self.at += struct.calcsize(kind)
        return found

    def length(self):
        found = shift = 0
        while True:
            byte = self.number('B')
            found |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                return found

    def text(self):
        length = max(0, self.length() - 1)
        self.at += length
        return self.data[self.at - length : self.at].decode()

    def tags(self):
        if self.length():
            raise Failed('TAGS in an answer')

    def array(self, element):
        return [element() for _ in range(self.length() - 1)]

    def row(self, *fields):
        found = [f() for f in fields]
        self.tags()
        return found


def array(items):
    """None: null"""
    return raw.uvarint(0) if items is None else raw.uvarint(len(items) + 1) + b''.join(items)


def attempt(cluster, node, key, body):
    c = raw.Connection(f'127.0.0.1:{cluster.ports[node][0]}')
    a = Answer(c.request(key, 0, b'\0' + struct.pack('>i', 30000) + body + b'\0'))
    c.close()
    a.number('i')
    check_code(a.number('h'), f'API {key}')
    a.text()
    return a


def ask(cluster, node, key, body):
    """The answer, from its topics on; once the metadata has a leader."""
    return until(lambda: attempt(cluster, node, key, body), f'API {key} is not answered')


def reassign(cluster, node, topic, wanted):
    """partition → error; wanted: partition → its nodes, or None, which ends a move"""
    rows = [struct.pack('>i', p) + array(to and [struct.pack('>i', n) for n in to]) + b'\0' for p, to in wanted.items()]
    a = ask(
        cluster, node, ALTER_REASSIGNMENTS, array([raw.uvarint(len(topic) + 1) + topic.encode() + array(rows) + b'\0'])
    )
    ((_, found),) = a.array(
        lambda: a.row(a.text, lambda: a.array(lambda: a.row(lambda: a.number('i'), lambda: a.number('h'), a.text)))
    )
    return {p: error for p, error, _ in found}


def moves(cluster, node):
    """partition → its replicas, those that come, and those that go"""
    a = ask(cluster, node, LIST_REASSIGNMENTS, array(None))

    def its_nodes():
        return a.array(lambda: a.number('i'))

    found = a.array(
        lambda: a.row(a.text, lambda: a.array(lambda: a.row(lambda: a.number('i'), its_nodes, its_nodes, its_nodes)))
    )
    return {p: its for topic, rows in found if topic == TOPIC for p, *its in rows}


def expect(found, wanted, what):
    if found != wanted:
        raise Failed(f'{what}: {found}, not {wanted}')


class Records:
    def __init__(self, cluster):
        self.cluster, self.count = cluster, 0
        self.acked = {p: [] for p in range(PARTITIONS)}  # where each batch is

    def append(self, batches):
        for p in self.acked:
            for _ in range(batches):
                values = [b'%d ' % (self.count + n) + bytes(1000) for n in range(BATCH)]
                self.count += BATCH
                data = raw.batch(values)

                def produce(c, p=p, data=data):
                    error, offset = c.produce(TOPIC, data, p)
                    check_code(error, 'Produce')  # it may be there all the same, besides
                    return offset

                self.acked[p].append((at_leader(self.cluster, TOPIC, p, produce), values))

    def check(self, when):
        for p, batches in self.acked.items():
            found = at_leader(self.cluster, TOPIC, p, lambda c, p=p: read_all(c, TOPIC, p))
            for offset, values in batches:
                if found[offset : offset + BATCH] != values:
                    raise Failed(f'LOST records of partition {p} from {offset} on, {when}')


def settled(cluster, wanted):
    """No node knows of a move any more, and the partitions are where they are to be."""

    def done():
        for n in cluster.processes:
            found = partitions(cluster, n, TOPIC)
            if moves(cluster, n) or any(
                found[p][1:] != (its, [n for n in its if n in cluster.processes]) for p, its in wanted.items()
            ):
                return False
        return True

    until(done, f'the partitions do not come to {wanted}')


def trial(cluster):
    cluster.start_all()
    create(cluster, TOPIC, PARTITIONS, -1)
    began = {
        p: replicas for p, (_, replicas, _) in until(lambda: partitions(cluster, 1, TOPIC), 'there is no topic').items()
    }
    expect([len(replicas) for replicas in began.values()], [3] * PARTITIONS, 'replicas of four nodes')
    records = Records(cluster)
    records.append(20)

    # What cannot be
    expect(
        reassign(cluster, 2, TOPIC, {0: [1, 9], 1: None, 7: [1]}),
        {0: REFUSED, 1: NOTHING_MOVES, 7: UNKNOWN},
        'wrong requests',
    )

    # The node that is to come is down: the partition is on its way, and goes back
    (new,) = set(NODES) - set(began[0])
    others = began[0][1:]
    asked = others[0]
    cluster.kill(new)
    expect(reassign(cluster, asked, TOPIC, {0: [new, *others]}), {0: 0}, 'a move')
    way = {0: [[new, *others, began[0][0]], [new], [began[0][0]]]}
    expect(moves(cluster, asked), way, 'moves')
    _, replicas, in_sync = partitions(cluster, asked, TOPIC)[0]
    expect((replicas, new in in_sync), (way[0][0], False), 'replicas on the way')
    expect(reassign(cluster, asked, TOPIC, {0: None}), {0: 0}, 'the end of a move')
    expect(reassign(cluster, asked, TOPIC, {0: None}), {0: NOTHING_MOVES}, 'the end of a move, once more')
    settled(cluster, began)

    # It comes back while the partition is on its way again, and another one restarts
    wanted = {**began, 0: [new, *others]}
    expect(reassign(cluster, asked, TOPIC, {0: wanted[0]}), {0: 0}, 'a move')
    records.append(5)
    cluster.start(new)
    records.append(5)
    cluster.kill(others[1])
    cluster.start(others[1])
    records.append(5)
    settled(cluster, wanted)
    records.check('after the move')

    # The new replica counts: without it there is no majority
    for n in others:
        cluster.kill(n)
        records.check(f'without node {n}')
        records.append(1)
        cluster.start_all()
        settled(cluster, wanted)
    records.check('at the end')


def test_partitions_move(d):
    with contextlib.closing(Cluster(d, relayed=False, founders=NODES)) as cluster:
        trial(cluster)
