"""Forwarded transactions, and batches with their own producer id. Node 4 runs in this process and has no replicas.

Each call takes effect at its leader or coordinator, and the answer gets lost. Then a fault hits that node, and the call must still succeed, once."""

import asyncio
import contextlib
import os
import signal
import sys
from concurrent.futures import ThreadPoolExecutor

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(HERE, '../../bindings/python/src'))
from lib import BUILD, NODES, PATIENCE_S, Cluster, Failed, messages, raw, until
from lib.leaders import at_leader, partitions
from lib.waiting import check_code

os.environ['LIBCHRONIK'] = os.path.realpath(f'{BUILD}/libchronik.so')
import chronik
from chronik_producer import NO_POSITION, Producer, produce_at

EMBEDDED, TXNS, GROUPS = 4, '__transaction_state', '__consumer_offsets'
LINKS = [(EMBEDDED, n) for n in NODES]
SETTINGS = {'debug_follower': EMBEDDED, 'offsets_topic_num_partitions': 1, 'transaction_state_log_num_partitions': 1}


class Losing(Cluster):
    def end_of(self, topic):
        def ask(c):
            error, end = c.end_offset(topic)
            check_code(error)
            return end

        return at_leader(self, topic, 0, ask)

    def leader(self, topic):
        return until(lambda: max(partitions(self, min(self.processes), topic)[0][0], 0), f'{topic} has no leader')

    def values(self, topic, **settings):
        with self.node.consumer(topic, **settings) as consumer:
            return [r.value for r in consumer.records(chronik.UNTIL_END)]

    def unanswered(self, topic, call):
        """Starts the call, and returns its future once the topic has grown. No answer reaches the embedded node."""

        def stored():
            self.relay.set(LINKS, cut=bool(futures))  # a leader has changed before the call came, and its link is stuck
            self.node.offset(topic, 0)  # opens the link
            self.relay.set(LINKS, unanswered=True)
            futures[:] = futures or [self.threads.submit(call)]
            with contextlib.suppress(Failed):
                return until(lambda: self.end_of(topic) > before, patience_s=5)

        before, futures = self.end_of(topic), []
        until(stored, 'the call takes no effect')
        return futures[0]

    def loses(self, fault, topic, call):
        future = self.unanswered(topic, call)
        fault(self.leader(topic))
        self.relay.set(LINKS, cut=True)
        result = future.result(PATIENCE_S)
        self.recover()
        return result

    def recover(self):
        for n in set(NODES) - set(self.processes):
            self.start(n)
        until(lambda: all(map(self.ready, NODES)), 'the other nodes do not get ready')


@contextlib.contextmanager
def embedded(d, **settings):
    settings |= SETTINGS
    options = ['--debug-lossy-disk', *(f'--{name.replace("_", "-")}={value}' for name, value in settings.items())]
    with (
        contextlib.closing(Losing(d, True, options, founders=(*NODES, EMBEDDED))) as c,
        ThreadPoolExecutor(2) as c.threads,
    ):
        for n in NODES:
            c.start(n)
        c.relay.alive(EMBEDDED, True)
        with chronik.Node(
            c.path(EMBEDDED, 'data'),
            node_id=EMBEDDED,
            cluster_peers=c.peers(EMBEDDED),
            bind_addr='127.0.0.1',
            **settings,
        ) as c.node:
            c.recover()
            for topic in 'in', 'out':
                until(lambda: error_of(c.node.create_topic, topic, 1) in (None, 'ETOPICEXISTS'), f'{topic} is not made')
            with (
                c.node.consumer(group='g') as c.consumer,
                Producer(c.node, 'id', c.consumer, transaction_timeout_ms=900000) as p,
            ):
                c.consumer.subscribe('in', 0)
                assert p.start() == NO_POSITION
                yield c, p
        c.look()


def error_of(function, *arguments):
    try:
        function(*arguments)
    except chronik.Error as e:
        return e.name
    return None


async def produce_idempotent(node, value, sequence):
    batch = raw.batch([value], producer=(1 << 40, 0, sequence))
    with await node._run(chronik.lib.chronik_produce_batch, 'in', 0, batch, len(batch)) as event:
        return chronik.lib.chronik_event_offset(event.pointer)


def each_answer_is_lost(c, p, fault):
    assert c.loses(fault, 'in', lambda: asyncio.run(produce_idempotent(c.node, b'own id', 0))) == 0
    assert error_of(asyncio.run, produce_idempotent(c.node, b'behind a gap', 2)) == 'EOUTOFORDER'
    assert c.loses(fault, 'in', lambda: produce_at(c.node, 'in', 0, 1, b'at 1')) == 2
    assert c.loses(fault, 'out', lambda: p.send('out', b'first')) == 0
    assert c.loses(fault, 'out', lambda: p.send('out', b'second')) == 1
    c.loses(fault, TXNS, p.commit)
    assert [r.value for r in c.consumer.records(chronik.UNTIL_END)] == [b'own id', b'at 1'], 'LOST or DOUBLED'
    fault(c.leader(TXNS))  # the partition's leader cannot ask its coordinator
    p.send('out', b'third')
    c.recover()
    c.loses(fault, GROUPS, lambda: p.commit(7))
    p.send('out', b'aborted')
    c.loses(fault, TXNS, p.abort)
    p.send('out', b'fenced')
    assert c.loses(fault, TXNS, p.start) == 7 and c.node.group('g')[0].offset == 2
    with p.transaction():
        p.send('out', b'last')
    assert c.values('out') == [b'first', b'second', b'third', b'last'], 'LOST or DOUBLED'
    assert c.values('out', isolation_level='read_uncommitted') == [
        b'first',
        b'second',
        b'third',
        b'aborted',
        b'fenced',
        b'last',
    ], 'DOUBLED'


def test_links_break(d):
    with embedded(d) as (c, p):
        each_answer_is_lost(c, p, lambda node: None)


def test_leaders_die(d):
    with embedded(d) as (c, p):
        each_answer_is_lost(c, p, c.kill)


def test_leaders_hand_over(d):
    with embedded(d) as (c, p):
        each_answer_is_lost(c, p, lambda node: c.end(node, signal.SIGTERM))


def test_leaders_stand_still(d):
    """A node that wakes up still has the old try, which must not begin a transaction."""
    with embedded(d) as (c, p):
        for position, topic in enumerate(('out', TXNS, GROUPS)):
            node = c.leader(topic)
            c.pause(node)
            with p.transaction(position):
                p.send('out', b'%d' % position)
            c.resume(node)
        assert c.values('out') == [b'0', b'1', b'2'] and c.node.offset('out', 0) == c.end_of('out'), 'LOST or DOUBLED'
        assert (
            at_leader(c, TXNS, 0, lambda k: messages.call(k, 'ListTransactions', 0)['TransactionStates'][0])[
                'TransactionState'
            ]
            == b'CompleteCommit'
        )


def test_with_an_authorizer_and_a_store(d):
    """No ACL allows anything, and the host needs none."""
    os.mkdir(f'{d}/store')
    with embedded(
        d,
        authorizer_class_name='org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        object_store_url=f'file://{d}/store',
        cluster_secret='s' * 32,
    ) as (c, p):
        c.node.produce('in', b'a')
        with p.transaction(1):
            p.send('out', *c.consumer.records(chronik.UNTIL_END))
        assert (c.values('out'), p.start(), c.node.group('g')[0].offset) == ([b'a'], 1, 1)


def test_a_commit_with_an_open_outcome(d):
    with embedded(d) as (c, p), Producer(c.node, 'other') as other:
        other.start()
        p.send('out', b'once')
        commit = c.unanswered(TXNS, p.commit)
        assert error_of(p.send, 'out', b'refused') == error_of(p.abort) == 'EBUSY'
        assert error_of(other.send, 'out', b'timed out') in ('ETIMEDOUT', 'ELEADERUNAVAILABLE')
        assert error_of(commit.result) == 'ETIMEDOUT' and error_of(other.commit) == 'ETXNABORTABLE'
        assert error_of(p.send, 'out', b'refused') == error_of(p.abort) == 'ETXNSTATE'
        c.relay.set(LINKS, cut=True)
        other.abort()
        p.commit()
        with p.transaction():
            p.send('out', b'next')
        assert c.values('out') == [b'once', b'next'], 'LOST or DOUBLED'
