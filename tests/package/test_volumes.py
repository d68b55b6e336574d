"""The image keeps its records in the volume of the image that it replaces: "The volume" in chronik-compose(7)."""

import contextlib
import os
import pathlib
import re
import subprocess

import pytest
from contained import Container, image_root

from lib import RUN_KAFKA, manual, raw, until
from lib.bare import run

LOGS, FOLDER = '/var/lib/kafka/data', '__cluster_metadata-9092/chronik'


def write(address, value):
    with contextlib.closing(raw.Connection(address)) as c:
        assert c.create_topic('kept') == 0
        until(lambda: c.produce('kept', raw.batch([value])) == (0, 0), 'the record is not taken')


def expect(address, value):
    with contextlib.closing(raw.Connection(address)) as c:
        until(lambda: c.read_all('kept') == [value], 'the record is LOST')


def test_records_outlive_the_container(d):
    for number, (path, logs, variables) in enumerate(
        (
            (LOGS, LOGS, {}),
            ('/var/lib/kafka', LOGS, {}),
            ('/bitnami', '/bitnami/kafka/data', {}),
            ('/bitnami/kafka', '/bitnami/kafka/data', {}),
            ('/tmp/kafka-logs', '/tmp/kafka-logs', {}),
            ('/tmp/kraft-combined-logs', '/tmp/kraft-combined-logs', {}),
            ('/kafka/data', '/kafka/data', {}),
            ('/kafka', '/kafka/data', {}),
            (LOGS, LOGS, {'KAFKA_LOG_DIRS': '/tmp/kraft-combined-logs'}),
            (LOGS, f'{LOGS}/one', {'KAFKA_LOG_DIRS': f'/nowhere, {LOGS}/one/,{LOGS}/two'}),
            ('/my logs', '/my logs', {'KAFKA_CFG_LOG_DIRS': '/my logs'}),
        )
    ):
        volumes = {path: f'{d}/{number}'}
        run('install', '-d', '-o', '0' if os.path.isdir(IMAGE + path) else '1000', volumes[path])
        with Container(d, volumes, **variables) as c:
            write(c.address, b'one')
            assert (
                c.data_dir() == f'{logs}/{FOLDER}' and not os.listdir(c.volumes['/data']) and 'volume' not in c.log()
            ), c.log()
        with Container(d, volumes, **variables) as c:
            expect(c.address, b'one')


def test_a_mount_for_another_purpose_is_left_alone(d):
    with Container(d, {'/tmp': f'{d}/tmp', '/kafka': f'{d}/certificates'}, KAFKA_LOG_DIRS=LOGS) as c:
        assert c.data_dir() == '/data' and 'KAFKA_LOG_DIRS is not applied' in c.log(), c.log()
    with Container(d, {'/kafka': f'{d}/certificates'}, read_only=True) as c:
        assert c.data_dir() == '/data' and 'an anonymous volume that a new container does not get' in c.log(), c.log()


def test_any_user_starts_without_a_volume(d):
    with Container(d, {}, user='501:20') as c:
        write(c.address, b'one')


def test_the_users_choice_holds(d):
    volumes = {LOGS: f'{d}/kafka'}
    for more, command, variables in (
        ({'/data': f'{d}/mine'}, (), {}),
        ({}, ('chronikd', '-d', '/data'), {}),
        ({}, (), {'CHRONIK_DATA_DIR': '/data/mine'}),
    ):
        with Container(d, {**volumes, **more}, *command, **variables) as c:
            assert os.listdir(c.volumes['/data']) and f'the volume at {LOGS} is not used' in c.log(), c.log()
    with Container(d, volumes, CHRONIK_KAFKA_ENVIRONMENT='false') as c:
        assert c.data_dir() == '/data'
    assert not os.listdir(f'{d}/kafka')


def test_no_node_is_left_behind(d):
    with Container(d, {}) as first:
        write(first.address, b'one')
    volumes = {LOGS: f'{d}/kafka'}
    both = {**first.volumes, **volumes}
    with Container(d, both) as c:
        expect(c.address, b'one')
        assert f'the volume at {LOGS} is not used' in c.log(), c.log()
    move = re.search(r"(?s)-ec '(.*?)'", ''.join(manual.examples('chronik-compose.7')))[1]
    Container(d, both, 'sh', '-ec', move).ended(0)
    assert 'each hold a node' in Container(d, both).ended(2)
    assert 'the volume at /data has none' in Container(d, {**volumes, '/data': f'{d}/empty'}).ended(2)
    assert 'each hold a node' in Container(d, {**volumes, '/kafka/data': first.volumes['/data']}).ended(2)
    for mounts, variables in (
        (volumes, {}),
        (volumes, {'CHRONIK_KAFKA_ENVIRONMENT': 'false'}),
        ({LOGS: first.volumes['/data']}, {}),
        ({'/data': volumes[LOGS]}, {}),
        ({'/data': volumes[LOGS]}, {'KAFKA_LOG_DIRS': '/mistyped'}),
        ({**volumes, '/tmp/kafka-logs': f'{d}/new'}, {'KAFKA_LOG_DIRS': '/tmp/kafka-logs'}),
    ):
        with Container(d, mounts, **variables) as c:
            expect(c.address, b'one')


def test_a_volume_that_cannot_be_used_stops_the_start(d):
    assert f'the volume at {LOGS} is not writable' in Container(d, {LOGS: f'{d}/kafka'}, read_only=True).ended(2)
    volumes = {'/bitnami/kafka': f'{d}/bitnami'}
    run('install', '-d', '-o', '1001', f'{d}/bitnami', f'{d}/bitnami/data')
    assert 'user: "1001"' in Container(d, volumes).ended(2)
    with Container(d, volumes, user='1001:0') as c:
        write(c.address, b'one')


def test_the_way_back_to_kafka(d):
    def files():
        return {
            path: path.read_bytes()
            for path in pathlib.Path(d, 'kafka/logs').rglob('*')
            if path.is_file() and FOLDER not in str(path)
        }

    @contextlib.contextmanager
    def kafka():
        with subprocess.Popen(
            [RUN_KAFKA, '--data-dir', f'{d}/kafka', '--kafka-port', '0'], stdout=subprocess.PIPE, text=True
        ) as process:
            try:
                line = process.stdout.readline()
                assert line, pathlib.Path(d, 'kafka/server.log').read_text()
                yield line.split('=')[1].strip()
            finally:
                process.terminate()

    if subprocess.run([RUN_KAFKA, '--fetch-only'], check=False).returncode:
        pytest.skip('Kafka cannot be fetched')
    with kafka() as address:
        write(address, b'of Kafka')
    run('chown', '-R', '1000', f'{d}/kafka/logs')
    before, volumes = files(), {LOGS: f'{d}/kafka/logs'}
    with Container(d, volumes) as c:
        write(c.address, b'of Chronik')
        assert 'their records are not served' in c.log(), c.log()
    assert files() == before
    with kafka() as address:
        expect(address, b'of Kafka')
    for mounts, variables in (volumes, {}), ({'/data': volumes[LOGS]}, {'KAFKA_LOG_DIRS': '/data'}):
        with Container(d, mounts, **variables) as c:
            expect(c.address, b'of Chronik')


@pytest.fixture(scope='module', autouse=True)
def prepared():
    global IMAGE
    IMAGE = Container.image = image_root()
    Container.defaults = {
        'CHRONIK_BIND_ADDR': '127.0.0.1',
        'CHRONIK_KAFKA_PORT': '0',
        'CHRONIK_HTTP_PORT': '0',
        'CHRONIK_SHARDS': '1',
    }
