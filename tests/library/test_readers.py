"""A program that embeds one node of a cluster reads all partitions (E14, E15). The other nodes are processes."""

import contextlib
import ctypes
import itertools
import os
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from lib import client_python

client_python.need()
from confluent_kafka import Producer

from lib import BUILD, NODES, PATIENCE_S, ROOT, Cluster, messages, raw, until

os.environ['LIBCHRONIK'] = os.path.realpath(f'{BUILD}/libchronik.so')
sys.path.insert(0, f'{ROOT}/bindings/python/src')
import chronik
from chronik import END, START, UNTIL_END, lib, since

HERE = 4  # the embedded node
ELSEWHERE = [[1, 2, 3], [2, 3, 1], [3, 1, 2]]  # the replicas of three partitions
MIXED = [*ELSEWHERE, [HERE, 1, 2], [1, HERE, 3], [2, HERE, 1], [3, HERE, 2]]
PATIENCE_MS = int(PATIENCE_S * 1000)


class FetchOptions(ctypes.Structure):
    _fields_ = [
        ('size', ctypes.c_size_t),
        ('max_wait_ms', ctypes.c_int32),
        ('min_bytes', ctypes.c_uint32),
        ('max_bytes', ctypes.c_uint32),
    ]


class Embedded(Cluster):
    """Four nodes, and the topic t. Records are written through Kafka's protocol."""

    def open(self, replicas):
        for n in NODES:
            self.start(n)
        self.node = chronik.Node(
            self.path(HERE, 'data'),
            node_id=HERE,
            bind_addr='127.0.0.1',
            kafka_enable=True,
            cluster_peers=self.peers(HERE),
            group_initial_rebalance_delay_ms=0,
            offsets_topic_num_partitions=3,
        )
        self.written = [[] for _ in replicas]
        topic = {
            'Name': 't',
            'NumPartitions': -1,
            'ReplicationFactor': -1,
            'Assignments': [{'PartitionIndex': p, 'BrokerIds': ids} for p, ids in enumerate(replicas)],
        }
        until(
            lambda: self.call(HERE, 'CreateTopics', 2, Topics=[topic])['Topics'][0]['ErrorCode'] in (0, 36),
            'no topic is made',
        )

    def connect(self, node):
        return contextlib.closing(raw.Connection(self.address_of(node), timeout=5))

    def call(self, node, api, version, **request):
        with self.connect(node) as c:
            return messages.call(c, api, version, **request)

    def leader(self, partition):
        with self.connect(HERE) as c:
            return c.metadata('t', create=False)[1]['t'][partition][0]

    def write(self, partition, count=1):
        """One idempotent batch."""
        first = len(self.written[partition])
        values = [b'%d/%d' % (partition, first + i) for i in range(count)]

        def taken():
            with self.connect(self.leader(partition)) as c:
                return c.produce('t', raw.batch(values, producer=(1 << 40, 0, first)), partition)[0] == 0

        until(taken, f'partition {partition} takes no records')
        self.written[partition] += values

    def write_all(self, count):
        for partition in range(len(self.written)):
            self.write(partition, count)
        return count * len(self.written)

    def fetch_event(self, partition, offset, wait_ms=0, min_bytes=1, topic=b't'):
        options = FetchOptions(ctypes.sizeof(FetchOptions), wait_ms, min_bytes, 1 << 20)
        return chronik._calls.ask(
            self.node._node, lib.chronik_fetch_sync, topic, partition, offset, ctypes.byref(options)
        )

    def fetch(self, *arguments, **more):
        with self.fetch_event(*arguments, **more) as event:
            return [r.value for r in event.records()]

    def sorted(self, records):
        records = list(records)
        return [[r.value for r in records if r.partition == p] for p in range(len(self.written))]


@contextlib.contextmanager
def embedded(d, replicas):
    options = ['--group-initial-rebalance-delay-ms=0', '--offsets-topic-num-partitions=3']
    with (
        contextlib.closing(Embedded(d, False, options, founders=(*NODES, HERE))) as c,
        ThreadPoolExecutor(200) as c.threads,
    ):
        c.open(replicas)
        with c.node:
            yield c
        c.look()


def take(consumer, count):
    records = list(itertools.islice(consumer.records(PATIENCE_MS), count))
    assert len(records) == count, f'the consumer ended after {len(records)} of {count} records'
    return records


def failure(function, *arguments, **more):
    try:
        result = function(*arguments, **more)
    except chronik.Error as e:
        return e
    raise AssertionError(f'no error, but {result}')


def test_fetches_and_offsets(d):
    with embedded(d, MIXED) as c:
        c.write_all(3)
        for p, values in enumerate(c.written):
            assert [c.node.offset('t', p, o) for o in (START, END, since(1), since(2**50))] == [0, 3, 0, 3]
            assert (c.fetch(p, START), c.fetch(p, 2), c.fetch(p, END, 20)) == (values, values[2:], [])
            assert c.fetch(p, 0, 50, min_bytes=10000) == values
            assert '9 is not within 0 to 3' in str(failure(c.fetch, p, 9, PATIENCE_MS))
        assert failure(c.fetch, 0, 0, topic=b'none').name == failure(c.fetch, len(MIXED), 0).name == 'EUNKNOWNTOPIC'
        waiting = c.threads.submit(c.fetch, 0, 3, 10 * PATIENCE_MS, min_bytes=500)
        c.write(0)
        c.write(0, 100)
        assert waiting.result(PATIENCE_S) == c.written[0][3:]
        kept = c.fetch_event(1, 0)
    with kept as event:  # it outlives the node
        assert [r.value for r in event.records()] == c.written[1]


def test_a_fetch_goes_from_files_to_memory_without_a_wait(d):
    with embedded(d, [[1]]) as c:
        c.write(0)
        c.kill(1)
        c.start(1)
        c.write(0)

        began = time.monotonic()
        assert c.fetch(0, 0, 2 * PATIENCE_MS, min_bytes=10000) == c.written[0]
        assert time.monotonic() < began + PATIENCE_S


def test_idle_long_polls_leave_memory_for_others(d):
    with embedded(d, ELSEWHERE) as c:
        c.write_all(1)
        polls = [
            c.threads.submit(c.fetch, i % 2, 1, 10 * PATIENCE_MS) for i in range(160)
        ]  # twice the budget of cold reads
        assert c.fetch(2, 0, PATIENCE_MS) == c.written[2]
        c.write(0)
        assert all(poll.result(PATIENCE_S) == c.written[0][1:] for poll in polls[::2])
        lib.chronik_node_stop(c.node._handle(), -1)
        assert all(failure(poll.result, PATIENCE_S).name == 'ESHUTDOWN' for poll in polls[1::2])


def test_idle_consumers_give_their_answers_back(d):
    with embedded(d, ELSEWHERE * 2) as c:
        batch = raw.batch([bytes(900000)])
        c.write_all(1)
        for p in range(6):

            def taken(p=p):
                with c.connect(c.leader(p)) as leader:
                    return leader.produce('t', batch, p)[0] == 0

            until(taken)
        consumers = [c.node.consumer('t', offset=1) for _ in range(25)]
        for consumer in consumers:
            take(consumer, 1)
        assert len({r.partition for r in consumers[0].records(UNTIL_END)}) >= 5


def test_seeks_pauses_and_turns(d):
    with embedded(d, MIXED) as c:
        count = sum(c.write_all(5) for _ in range(4))
        for settings in {}, {'max_poll_records': 3}, {'fetch_max_bytes': 1}:
            consumer = c.node.consumer('t', **settings)
            assert c.sorted(consumer.records(UNTIL_END)) == c.written
            consumer.seek(START)
            assert c.sorted(take(consumer, 1)[0] for _ in range(count)) == c.written  # untaken records come again
            consumer.seek(0)
            take(consumer, 1)
            consumer.seek(17)  # the answers that it holds are void
            consumer.pause('t', 1)
            records = list(consumer.records(UNTIL_END))
            assert not c.sorted(records)[1]
            consumer.resume()
            assert c.sorted(records + take(consumer, 3)) == [values[17:] for values in c.written]
            consumer.seek(1000, 't', 0)
            assert not list(consumer.records(100))
        consumer, records = c.node.consumer('t'), []
        until(
            lambda: records.extend(consumer.records(0)) or len(records) >= count,
            'polls that do not wait get nothing',
            transient=(),
        )
        assert c.sorted(records) == c.written


def test_only_committed_transactions(d):
    with embedded(d, ELSEWHERE) as c:
        producer = Producer({'bootstrap.servers': c.address, 'transactional.id': 'x', 'log_level': 0})
        producer.init_transactions(PATIENCE_S)
        for value in b'aborted', b'first', b'aborted', b'second', b'open':
            producer.begin_transaction()
            producer.produce('t', value, partition=0)
            assert producer.flush(PATIENCE_S) == 0
            if value != b'open':
                (producer.abort_transaction if value == b'aborted' else producer.commit_transaction)(PATIENCE_S)
        consumer = c.node.consumer('t', max_poll_records=1)
        assert [r.value for r in consumer.records(UNTIL_END)] == c.fetch(0, 0) == [b'first', b'second']
        producer.commit_transaction(PATIENCE_S)
        assert take(consumer, 1)[0].value == b'open'


def test_commits_keep_their_order(d):
    with embedded(d, ELSEWHERE) as c:
        c.write(0, 60)
        for group in 'abc':  # of different coordinators
            consumer, queue, event = c.node.consumer('t', group=group), ctypes.c_void_p(), ctypes.c_void_p()
            assert lib.chronik_queue_new(None, ctypes.byref(queue)) == 0
            for number, _ in zip(range(1, 31), consumer.records(PATIENCE_MS)):
                consumer._settle()
                assert consumer._consumer.call(lib.chronik_consumer_commit, queue, number) == 0
            consumer.close()  # it leaves after them
            for number in range(1, 31):
                assert lib.chronik_queue_poll(queue, PATIENCE_MS, ctypes.byref(event)) == 1
                assert (lib.chronik_event_opaque(event), lib.chronik_event_error(event)) == (number, 0)
                lib.chronik_event_free(event)
            lib.chronik_queue_free(queue)
            assigned = c.node.consumer(group=group)
            assigned.subscribe('t', 0)
            assert take(assigned, 1)[0].offset == 30


def test_leaders_die_stop_and_stand_still(d):
    """The binding ends its iterator at ESHUTDOWN and raises other errors, so no consumer may hear of a leader's end."""
    with embedded(d, MIXED) as c:
        consumers = {c.node.consumer('t', group=group): [] for group in (None, 'a', 'b', 'c')}

        def read(consumer, commits):
            records = take(consumer, 2 * len(MIXED))
            if commits:
                consumer.commit()
            return records

        def across(trouble):
            reads = [c.threads.submit(read, consumer, i > 0) for i, consumer in enumerate(consumers)]
            c.write_all(1)
            polls = [c.threads.submit(c.fetch, p, len(values), 10 * PATIENCE_MS) for p, values in enumerate(c.written)]
            trouble()
            c.write_all(1)
            assert [poll.result(PATIENCE_S) for poll in polls] == [values[-1:] for values in c.written]
            for records, more in zip(consumers.values(), reads):
                records += more.result()
                assert c.sorted(records) == c.written

        across(lambda: None)
        for node, end in (1, lambda: c.kill(1)), (2, lambda: c.end(2, signal.SIGTERM)):
            across(end)
            c.start(node)
            until(lambda node=node: c.ready(node), f'node {node} does not come back')
        across(lambda: c.pause(3))
        c.resume(3)


def test_a_long_outage_is_reported(d):
    with embedded(d, [[1]] * 5 + [[2], [HERE]]) as c:
        count, consumer, member = c.write_all(1), c.node.consumer('t'), c.node.consumer('t', group='g')
        take(consumer, count)
        take(member, count)
        member.pause()
        began = time.monotonic()
        c.kill(1)
        fetch = c.threads.submit(c.fetch, 0, 0)
        c.write(5)
        assert take(consumer, 1)[0].partition == 5  # the partitions without a leader do not hold it up
        fresh = c.node.consumer('t')
        assert {r.partition for r in take(fresh, 3)} == {5, 6}
        c.kill(2, 3)
        others = [c.threads.submit(take, other, 1) for other in (fresh, member)]
        error = failure(take, consumer, 1)
        assert error.name == 'ELEADERUNAVAILABLE' and 'of topic t' in str(error) and time.monotonic() - began >= 29, (
            error
        )
        assert {failure(f.result).name for f in (fetch, others[0])} <= {'ELEADERUNAVAILABLE', 'ETIMEDOUT'}
        assert failure(others[1].result).name == 'ECOORDINATORUNAVAILABLE'
        for n in NODES:
            c.start(n)
        c.write(0)
        assert until(lambda: take(consumer, 1), transient=chronik.Error)[0].value == c.written[0][1]
