"""Wrong arguments are refused whole, and errors name their cause."""

import copy
import os
import pickle
import threading

import pytest
from conftest import PATIENCE_S, SMALL, plain_only, raises, run

import chronik
from chronik import Admin, Log, Machine, Node, Producer, Record, Store, Wal, Worker, produce_at
from chronik.sql import sql


def test_no_text_is_cut_at_a_nul(node, host):
    bad, consumer = 't\0x', node.consumer()
    with Wal('wal', file_bytes=10**6) as wal:
        for call in (
            lambda: node.produce(bad, b''),
            lambda: node.create_topic(bad),
            lambda: node.delete_topic(bad),
            lambda: node.partitions(bad),
            lambda: node.create_topic('t', cleanup_policy='delete\0'),
            lambda: node.create_topic('t', **{bad: 1}),
            lambda: node.group(bad),
            lambda: node.consumer(group=bad),
            lambda: consumer.subscribe(bad),
            lambda: consumer.seek(0, bad),
            lambda: node.address('kafka\0'),
            lambda: Producer(node, bad),
            lambda: Worker(node, bad),
            lambda: Machine(host, bad, len, len),
            lambda: sql(node, 'SELECT 1\0'),
            lambda: Admin(node).search('a', bad),
            lambda: Admin(node).add_acl(bad, 'all', topic='t'),
            lambda: Admin(node).set_user('u', bad),
            lambda: Node(bad),
            lambda: Wal(bad),
            lambda: Store(bad),
            lambda: Log(wal, 1, Store('.'), bad),
        ):
            with pytest.raises(ValueError, match='NUL'):
                call()
    assert node.partitions() == [] and not os.path.exists('t')


def test_no_number_loses_its_high_bits(node, host):
    node.create_topic('t')
    consumer, producer = node.consumer('t'), Producer(node, 'p')
    with Wal('wal', file_bytes=10**6) as wal, Log(wal, 1) as log, Machine(host, 'm', len, len) as machine:
        for call in (
            lambda: node.produce('t', b'', partition=2**32),
            lambda: node.produce('t', Record(b'', time_ms=2**64)),
            lambda: node.offset('t', 0, 2**64),
            lambda: node.create_topic('u', 2**32 + 1),
            lambda: node.create_topic('u', replication=2**16 + 1),
            lambda: consumer.seek(2**63),
            lambda: next(consumer.records(2**64)),
            lambda: chronik.since(-1),
            lambda: chronik.since(2**63),
            lambda: produce_at(node, 't', 0, 2**64, b''),
            lambda: producer.commit(2**64),
            lambda: Admin(node).remove_node(2**32 + 1),
            lambda: machine.propose(b'', 2**64),
            lambda: machine.members([2**32 + 1]),
            lambda: wal.create_stream(-1),
            lambda: wal.append(2**64 + 1, b''),
            lambda: Wal('other', linger_us=2**32),
            lambda: log.read(0, 2**32),
            lambda: log.append(b'', source=(2**64, 0)),
        ):
            with pytest.raises(OverflowError):
                call()
        assert node.offset('t', 0) == log.find() == 0


def test_wrong_types_do_not_reach_c(node, host):
    for call in (
        lambda: node.produce(7, b''),
        lambda: node.produce('t', b'', partition='0'),
        lambda: node.produce('t', Record(b'', headers=[(1, b'')])),
        lambda: node.consumer(group=7),
        lambda: copy.copy(node),
        lambda: pickle.dumps(node.consumer()),
    ):
        with pytest.raises(TypeError):
            call()
    for call in (
        lambda: node.produce(None, b''),
        lambda: node.produce('t'),
        lambda: node.create_topic(None),
        lambda: node.consumer(None),
        lambda: Machine(host, None, len, len),
        lambda: Producer(node, None),
        lambda: sql(node, None),
    ):
        with pytest.raises(chronik.Error):
            call()


def test_errors_are_pickled(node):
    node.produce('t', b'')
    with pytest.raises(chronik.ConflictError) as caught:
        produce_at(node, 't', 0, 0, b'')
    error = pickle.loads(pickle.dumps(caught.value))
    assert (type(error), error.name, error.code, error.end, str(error)) == (
        chronik.ConflictError,
        'ECONFLICT',
        -111,
        1,
        str(caught.value),
    )


def test_a_write_that_fails_in_part_may_have_happened(node):
    node.create_topic('t', 4, max_message_bytes=1000)
    records = *(Record(b'', b'%d' % n) for n in range(20)), Record(bytes(2000), b'large')
    for partition, happens in (0, False), (-1, True):
        with raises('EMESSAGETOOLARGE') as caught:
            node.produce('t', *records, partition=partition)
        assert chronik.may_have_happened(caught.value) == happens == any(p.end for p in node.partitions('t'))


def test_a_topic_has_a_replication(node):
    node.create_topic('one', replication=1)
    with raises('EINVALIDREPLICATION'):
        node.create_topic('three', replication=3)


def test_an_unknown_option_names_the_manual():
    with pytest.raises(chronik.Error, match=r'no such option; chronik\.toml\(5\) lists them'):
        Node('data', colour_of_the_bikeshed=1)


@plain_only('a fenced server ends, and the next one recovers')
def test_the_events_of_a_node():
    events, fenced = [], threading.Event()

    def listen(event):
        events.append(event)
        if event.kind == 'fenced':
            fenced.set()
            raise RuntimeError('later events come all the same')

    with pytest.raises(chronik.Error, match='not everything'), Node('data', on_event=listen, **SMALL) as node:
        node.produce('t', b'')
        assert node.fenced is None
        os.system('rm -r data')
        with pytest.raises(chronik.Error, match='takes no writes'):
            node.produce('t', b'')
        assert fenced.wait(PATIENCE_S) and 'data' in str(node.fenced)
    assert [e.kind for e in events if e.kind not in ('log', 'progress')] == ['ready', 'fenced', 'stopped'] and any(
        e.kind == 'log' for e in events
    )


@pytest.mark.skipif(
    'DISK_FAULTS_LIBRARY' not in os.environ, reason='tests/bindings/test_python.py builds the faulty disk'
)
def test_a_full_disk_is_named():
    said = run(
        """import chronik, contextlib
with contextlib.suppress(chronik.Error), chronik.Node('data', wal_rotation_size='2MB', shutdown_timeout_ms=100) as node:
    node.produce('t', b'')
    open('disk.full', 'w').close()
    try:
        while True: node.produce('t', bytes(500000), partition=0)
    except chronik.Error as error:
        print(error)""",
        LD_PRELOAD=os.environ['DISK_FAULTS_LIBRARY'],
        DISK_FAULTS=os.path.abspath('disk'),
    )
    assert 'full' in said or 'space' in said, said


def test_a_full_log_says_so():
    assert (
        run("""import chronik
with chronik.Wal('wal', file_bytes=100000, budget_bytes=400000) as wal:
    wal.create_stream(1)
    try:
        while True: wal.append(1, bytes(10000))
    except chronik.Error as error:
        print(error.name)""")
        == 'EFULL\n'
    )


@pytest.mark.parametrize('error', ['EINVALIDTIMESTAMP', 'EMESSAGETOOLARGE'])
def test_a_refused_write_creates_no_topic(node, error):
    record = chronik.Record(b'x', time_ms=9 * 10**12) if error == 'EINVALIDTIMESTAMP' else b'x' * 1100000
    with raises(error):
        node.produce('t', b'x', record)

    with node.producer('p') as producer:
        producer.start()
        with raises(error):
            producer.send('t', record)
        with raises('ETXNABORTABLE'):
            producer.commit()
        with raises('EUNKNOWNTOPIC'):
            node.partitions('t')

        producer.abort()
        assert producer.send('t', b'x') == 0
