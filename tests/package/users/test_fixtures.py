"""Tests as a user of the wheel writes them. ci_wheel and test_python_fixtures.py run them."""

import json
import os
import socket
import subprocess
import sys
import time
import urllib.request

import confluent_kafka
import pytest

from chronik_broker import Broker, StartError


def produce(broker, value):
    errors = []
    producer = confluent_kafka.Producer({'bootstrap.servers': broker.bootstrap_servers, 'enable.idempotence': True})
    producer.produce('t', value, partition=0, on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(60) == 0 and errors == [None]


def consume(broker, count):
    consumer = confluent_kafka.Consumer(
        {'bootstrap.servers': broker.bootstrap_servers, 'group.id': 'g', 'auto.offset.reset': 'earliest'}
    )
    consumer.subscribe(['t'])
    values = [message.value() for message in consumer.consume(count, 60)]
    consumer.close()
    return values


def listens(address):
    with socket.socket() as s:
        return s.connect_ex(('127.0.0.1', int(address.split(':')[1]))) == 0


def test_records_and_the_address_outlive_a_kill(kafka_broker):
    produce(kafka_broker, b'one')
    kafka_broker.kill()
    assert not listens(kafka_broker.bootstrap_servers)
    kafka_broker.restart()
    produce(kafka_broker, b'two')
    kafka_broker.restart()
    assert consume(kafka_broker, 2) == [b'one', b'two']


@pytest.mark.parametrize('kafka_options', [{'num.partitions': 4, 'auto.create.topics.enable': True}])
def test_options_with_another_client(kafka_broker):
    import kafka

    producer = kafka.KafkaProducer(bootstrap_servers=kafka_broker.bootstrap_servers)
    assert producer.send('t', b'x', partition=3).get(60).offset == 0
    producer.close()
    consumer = kafka.KafkaConsumer(
        't',
        bootstrap_servers=kafka_broker.bootstrap_servers,
        group_id='g',
        auto_offset_reset='earliest',
        consumer_timeout_ms=60000,
    )
    assert next(consumer).value == b'x'
    consumer.close()


def test_a_cluster_loses_a_node_and_then_all(kafka_cluster):
    produce(kafka_cluster, b'one')
    kafka_cluster.kill(2)
    assert [listens(address) for address in kafka_cluster.bootstrap_servers.split(',')] == [True, False, True]
    produce(kafka_cluster, b'two')
    kafka_cluster.kill()
    for node in 1, 2, 3:
        kafka_cluster.start(node)
    kafka_cluster.restart()
    assert consume(kafka_cluster, 2) == [b'one', b'two']
    request = urllib.request.Request(
        f'{kafka_cluster.http_url}/admin/status', headers={'x-api-key': kafka_cluster.admin_key}
    )
    assert len(json.load(urllib.request.urlopen(request))['nodes']) == 3


def test_mistakes_are_named(kafka_broker):
    with pytest.raises(StartError, match='num.partitions'):
        Broker(3, {'num.partitions': 'many'})
    with pytest.raises(ValueError, match='at least three'):
        Broker(2)
    with pytest.raises(ValueError, match='no node 0'):
        kafka_broker.kill(0)


def test_no_variable_is_inherited(monkeypatch):
    monkeypatch.setenv('CHRONIK_NUM_PARTITIONS', 'many')
    with Broker() as broker:
        assert listens(broker.bootstrap_servers)


def test_nothing_outlives_a_killed_test(tmp_path):
    program = 'import chronik_broker, os; b = chronik_broker.Broker(); print(b.bootstrap_servers, flush=True); os.kill(os.getpid(), 9)'
    address = subprocess.run(
        [sys.executable, '-c', program], env={**os.environ, 'TMPDIR': tmp_path}, stdout=subprocess.PIPE, check=False
    ).stdout.decode()
    deadline = time.monotonic() + 60
    while os.listdir(tmp_path) and time.monotonic() < deadline:
        time.sleep(0.05)
    assert not os.listdir(tmp_path)
    assert not listens(address)


def test_the_binding_uses_the_library_of_the_wheel():
    maps = subprocess.check_output(
        [sys.executable, '-c', 'import chronik_log; print(open("/proc/self/maps").read())'], text=True
    )
    assert 'chronik/_native/libchronik.so' in maps
    for name in 'libevent', 'libmbed', 'liblz4', 'libsnappy', 'libstdc++':
        assert name not in maps
