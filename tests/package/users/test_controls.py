"""The controls and a container's options, as a user of the wheel tests with them. test_python_fixtures.py runs them."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import threading
import urllib.request

import pytest
from confluent_kafka import Consumer, Producer

from chronik import testing
from chronik.testing import Broker, ControlError, StartError


@contextlib.contextmanager
def consuming(broker):
    """A member of the group billing on a thread. Gives the values that it has got."""
    values, stop = [], threading.Event()
    consumer = Consumer(
        {
            'bootstrap.servers': broker.bootstrap_servers,
            'group.id': 'billing',
            'heartbeat.interval.ms': 100,
            'auto.commit.interval.ms': 100,
        }
    )

    def run():
        consumer.subscribe(['orders'])
        while not stop.is_set():
            values.extend(message.value() for message in consumer.consume(1, 0.05) if not message.error())
        consumer.close()

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield values
    finally:
        stop.set()
        thread.join()


@pytest.fixture
def kafka_options():
    return {'create.topics': 'orders:1:-1'}


def test_records_come_back_as_they_were_sent(kafka_broker):
    assert kafka_broker.records('orders') == []
    assert kafka_broker.send('orders', {'id': 1}, key='k', headers={'a': 'b', 'c': b'\xff'}) == (0, 0)
    for value in 'text', b'\xff\0', None:
        kafka_broker.send('orders', value, partition=0)

    first, *others = kafka_broker.records('orders')
    assert (first.key, first.json(), first.headers) == ('k', {'id': 1}, [('a', 'b'), ('c', b'\xff')])
    assert [(r.offset, r.key, r.value) for r in others] == [(1, None, 'text'), (2, None, b'\xff\0'), (3, None, None)]


def test_records_waits_and_reads_all_pages(kafka_broker):
    producer = Producer({'bootstrap.servers': kafka_broker.bootstrap_servers, 'linger.ms': 300})
    for number in range(2500):
        producer.produce('later', str(number))

    assert [r.json() for r in kafka_broker.records('later', 2500, timeout_ms=60000)] == list(range(2500))
    assert len(kafka_broker.records('later')) == len(kafka_broker.records('later', 2501, timeout_ms=100)) == 2500


def test_the_registry_needs_no_credentials_and_its_schemas_apply(kafka_broker):
    schema = {'type': 'record', 'name': 'Order', 'fields': [{'name': 'id', 'type': 'int'}]}
    urllib.request.urlopen(
        urllib.request.Request(
            f'{kafka_broker.schema_registry_url}/subjects/orders-value/versions',
            json.dumps({'schema': json.dumps(schema)}).encode(),
            {'Content-Type': 'application/json'},
        )
    )

    kafka_broker.send('orders', {'id': 100})
    assert kafka_broker.records('orders')[0].json() == {'id': 100}
    assert kafka_broker.records('orders', raw=True)[0].value == b'\0\0\0\0\1\xc8\1'


def test_faults_are_verified_after_chaos_and_after_a_kill():
    with pytest.raises(ControlError, match='chaos has injected no fault'), Broker() as broker:
        broker.chaos()

    with pytest.raises(ControlError, match='misspelt'), Broker() as broker:
        broker.fault('Produce', topic='misspelt')
        broker.kill()

    with pytest.raises(ControlError, match='misspelt'), Broker() as broker:
        broker.fault('Produce', topic='misspelt')
        broker.close()


def test_a_test_may_close_its_broker(kafka_broker):
    kafka_broker.fault('Produce', topic='misspelt').clear()
    kafka_broker.close()


def test_a_containers_options():
    options = {'broker.id': 0, 'listeners': 'PLAINTEXT://127.0.0.1:0', 'ssl.protocol': 'TLS', 'sql.port': 0}
    with Broker(1, options) as broker:
        assert broker.listeners == {'PLAINTEXT': broker.bootstrap_servers} and 'sql' in broker.addresses[0]
        broker.restart(0)
        assert list(Producer({'bootstrap.servers': broker.bootstrap_servers}).list_topics(timeout=60).brokers) == [0]
        assert 'left out: ssl.protocol' in broker.log()
    broker.kill()
    broker.close()

    with pytest.raises(StartError, match='did you mean --num-partitions'):
        Broker(1, {'num.partitons': 3})


def test_an_option_turns_the_controls_off():
    with Broker(1, {'shards': 2}) as broker:
        broker.send('orders', 'x')
        assert [r.value for r in broker.records('orders')] == ['x']
        with pytest.raises(ControlError, match='shards'):
            broker.reset()


@pytest.mark.parametrize(('idempotent', 'stored'), [(True, 1), (False, 2)])
def test_a_lost_response(kafka_broker, idempotent, stored):
    fault = kafka_broker.fault(api='Produce', topic='orders', drop=True, when='after')
    producer = Producer({'bootstrap.servers': kafka_broker.bootstrap_servers, 'enable.idempotence': idempotent})
    producer.produce('orders', b'x')
    fault.wait(60000)

    assert producer.flush(60) == 0 and fault.fired() == 1
    assert len(kafka_broker.records('orders')) == stored
    assert len(kafka_broker.report(topic='orders').duplicates) == stored - 1


def test_a_fault_must_fire():
    with pytest.raises(ControlError, match='Produce'), Broker() as broker, pytest.raises(ControlError) as late:
        broker.fault('Produce', error='NOT_ENOUGH_REPLICAS').wait(10)
    assert late.value.status == 408

    with Broker() as broker, pytest.raises(ControlError, match='never fired'):
        broker.fault('Produce', delay_ms=1).clear()


def test_a_group_lives_through_the_controls(kafka_broker):
    with consuming(kafka_broker) as values:
        for number, control in enumerate(
            (kafka_broker.reset, lambda: kafka_broker.rebalance('billing'), lambda: kafka_broker.evict('billing'))
        ):
            kafka_broker.wait(group='billing', until='ready', members=1, timeout_ms=60000)
            kafka_broker.send('orders', str(number))
            kafka_broker.wait(group='billing', until='drained', timeout_ms=60000)
            control()

    assert values == [b'0', b'1', b'2']
    assert [r.value for r in kafka_broker.records('orders')] == ['1', '2']


def test_a_cluster_is_controlled_without_its_first_node(kafka_cluster):
    assert [kafka_cluster.move('orders', 0, node=node) for node in (2, 3)] == [2, 3]
    kafka_cluster.stop(1)
    kafka_cluster.send('orders', 'x')
    assert kafka_cluster.reset() == [] and kafka_cluster.records('orders') == []


def test_an_interrupted_call_leaves_no_reply_behind(kafka_broker, monkeypatch):
    def interrupt():
        raise KeyboardInterrupt

    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(kafka_broker, '_reply', interrupt)
        kafka_broker.stop()
    assert kafka_broker.log().startswith('node 1:\n')


def test_close_does_not_wait_for_a_forked_child():
    broker = Broker()
    if not (child := os.fork()):
        signal.pause()
        os._exit(0)

    try:
        broker.close()
    finally:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)


def test_a_program_that_prints_no_line_is_named(monkeypatch):
    monkeypatch.setattr(testing, 'CHRONIKD', sys.executable)
    with pytest.raises(StartError, match=r"(?s)as new as this package.*can't open file"):
        Broker()


SUITE = """
import pytest

@pytest.fixture(scope='session')
def kafka_session_options():
    return {'num.partitions': 2}

def test_first(kafka_shared_broker):
    kafka_shared_broker.send('orders', 'x', partition=1)
    kafka_shared_broker.kill()

def test_unfired(kafka_shared_broker):
    kafka_shared_broker.fault('Produce', drop=True)

def test_failing(kafka_shared_broker):
    kafka_shared_broker.chaos(seed=7)
    assert False

def test_last(kafka_shared_broker):
    assert kafka_shared_broker.records('orders') == []
    assert kafka_shared_broker.send('orders', 'y', partition=1) == (1, 1)
    assert kafka_shared_broker.control('faults') == {'faults': []}
"""


def test_one_broker_for_a_whole_run(tmp_path):
    (tmp_path / 'test_suite.py').write_text(SUITE)
    said = subprocess.run(
        [sys.executable, '-m', 'pytest', '-q'], cwd=tmp_path, stdout=subprocess.PIPE, text=True, check=False
    ).stdout

    assert '1 failed, 3 passed, 2 errors' in said and 'chaos has injected no fault' in said, said
    assert 'ERROR at teardown of test_unfired' in said and 'chronik: chaos(seed=7)' in said
