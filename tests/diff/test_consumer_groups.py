"""Consumer groups with Apache Kafka's own classes: Assignors.java, and Migration.java on three nodes."""

import contextlib
import os
import subprocess

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
from lib import CACHE, NODES, ROOT, Cluster, Daemon
from lib.routing import Routed

VERSION = '4.4.0'
JARS = f'{CACHE}/kafka/{VERSION}/*'
QUICK = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC']


def java(d, program, *others):
    subprocess.run(
        [
            'javac',
            *(f'-J{x}' for x in QUICK),
            '-nowarn',
            '-cp',
            JARS,
            '-d',
            d,
            *(f'{HERE}/{x}.java' for x in (program, *others)),
        ],
        check=True,
    )
    return ['java', *QUICK, '-cp', f'{JARS}:{d}', program]


def test_assignors_match_kafkas(d):
    with Daemon(d, '--offsets-topic-num-partitions=1') as broker:
        subprocess.run(
            [*java(d, 'Assignors', 'Consumers', 'Groups', 'Security', 'Diff', 'Wire'), broker.kafka, '48'],
            check=True,
            timeout=600,
        )


def test_migration_under_load(d):
    options = [
        '--offsets-topic-num-partitions=1',
        '--group-consumer-heartbeat-interval-ms=200',
        '--group-initial-rebalance-delay-ms=0',
    ]
    with contextlib.closing(Cluster(d, relayed=False, options=options)) as cluster:
        cluster.start_all()
        argv = [*java(d, 'Migration'), ','.join(map(cluster.address_of, NODES))]
        with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as clients:
            try:
                said = clients.stdout.readline()
                assert said == 'consumer\n', said
                for node in NODES:
                    cluster.kill(node)
                    cluster.start_all()
                    Routed(cluster.address_of(node)).wait_for_leaders(len(NODES))
                said = clients.communicate('\n', timeout=600)[0]
                assert clients.returncode == 0, said
                print(said, end='')
            finally:
                clients.kill()


@pytest.fixture(scope='module', autouse=True)
def prepared():
    if subprocess.run(
        [f'{ROOT}/tests/bench/kafka/run-kafka', '--fetch-only'],
        stdout=subprocess.DEVNULL,
        env={**os.environ, 'KAFKA_VERSION': VERSION},
        check=False,
    ).returncode:
        pytest.skip(f'Java, Maven or the jars of Apache Kafka {VERSION} are missing')
