"""Real clients on three nodes. Java, Spring, librdkafka and franz-go get JWTs from a provider, and produce through three expiries and a node's
restart; Java and franz-go also log in with a delegation token. Their metrics reach OpenTelemetry's receiver. Kafka's tools make the token
and the subscription."""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time

import pytest

HERE = os.path.dirname(os.path.abspath(__file__))
import common

from lib import NODES, ROOT, Cluster, Failed, clean_env, security, until
from lib.collecting import build_collector, collected, collector, flat
from lib.secured import USERS
from lib.tokens import Provider
from lib.waiting import SLOWNESS

LIFETIME_S, PATIENCE_S = int(10 * SLOWNESS), 240
GO = shutil.which('go') or shutil.which('/usr/local/go/bin/go')
ENV = clean_env(no_proxy='127.0.0.1')


def output(*argv, **more):
    return subprocess.run(argv, stdout=subprocess.PIPE, text=True, check=True, **more).stdout


def tool(cluster, name, line):
    config = pathlib.Path(f'{cluster.folder}/alice.properties')
    config.write_text(
        'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config='
        'org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="secret";\n'
    )
    return output(
        *common.java(common.jars()),
        f'org.apache.kafka.tools.{name}Command',
        '--bootstrap-server',
        cluster.address,
        '--command-config',
        config,
        *line.split(),
    )


def records(cluster, topic):
    nodes, topics = security.connect(cluster.address_of(1), 'alice').metadata(topic)
    return security.connect(nodes[topics[topic][0][0]], 'alice').read_all(topic)


def pushers(d):
    """The principal of each client whose metrics have arrived."""
    return {
        flat(r['resource'])['client_id'].removesuffix('-1'): flat(r['resource'])['principal']
        for line in collected(d)
        for r in line.get('resourceMetrics', ())
        if any(
            m['name'].startswith('org.apache.kafka.')
            for scope in r.get('scopeMetrics', ())
            for m in scope.get('metrics', ())
        )
    }


def goes_on(cluster, clients):
    def count(name):
        if clients[name].poll() is not None:
            raise Failed(f'{name} has ended')
        time.sleep(0.2)
        return len(records(cluster, name))

    for name in clients:
        before = until(lambda name=name: count(name), f'{name} does not begin', PATIENCE_S)
        until(lambda name=name, before=before: count(name) > before, f'{name} stands still', PATIENCE_S)


def produce(cluster, commands):
    with contextlib.ExitStack() as stack:
        clients = {}
        for name, (program, login) in commands.items():
            assert security.connect(cluster.address_of(1), 'alice').create_topic(name, replication=3) == 0
            clients[name] = stack.enter_context(
                common.running(
                    [*program, name, cluster.address, *login], stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=ENV
                )
            )
        goes_on(cluster, clients)
        time.sleep(3 * LIFETIME_S)
        goes_on(cluster, clients)
        until(lambda: pushers(cluster.folder).keys() == clients.keys(), 'some metrics do not arrive')
        assert pushers(cluster.folder) == {
            name: 'User:alice' if 'delegated' in name else f'User:{name}' for name in clients
        }
        cluster.end(2, signal.SIGTERM)
        cluster.start(2)
        until(lambda: cluster.ready(2))
        goes_on(cluster, clients)
        for name, client in clients.items():
            count = client.communicate(b'\n', PATIENCE_S)[0]
            assert client.returncode == 0, f'{name} has failed'
            assert until(lambda name=name: records(cluster, name)) == [b'%d' % n for n in range(int(count))], (
                f'LOST or DOUBLED records of {name}'
            )


def test_clients_and_tools(d):
    venv = subprocess.run(
        [f'{HERE}/../clients/run', '--set-up', 'confluent-python'], capture_output=True, text=True, check=False
    )
    if (
        missing := build_collector()
        or venv.returncode
        and venv.stdout
        or not (GO and shutil.which('openssl'))
        and 'go or openssl is missing'
    ):
        pytest.skip(missing)
    path = f'{common.jars()}:{common.jars("spring")}:{d}'
    output('javac', '-J-XX:TieredStopAtLevel=1', '-proc:none', '-nowarn', '-cp', path, '-d', d, f'{HERE}/Bearer.java')
    output(GO, 'build', '-buildvcs=false', '-o', f'{d}/franz', './tokens', cwd=f'{HERE}/secure-go')
    java, franz, python = (
        [*common.java(path), 'Bearer'],
        [f'{d}/franz'],
        [f'{venv.stdout.split()[-1]}/bin/python', f'{HERE}/bearer.py'],
    )
    assert output(*java).splitlines() == re.findall(
        r'^\w+ \d+-\d+', pathlib.Path(f'{ROOT}/tests/lint/kafka-apis.txt').read_text(), re.MULTILINE
    )
    with (
        Provider(d, lifetime_s=LIFETIME_S) as p,
        collector(d) as (url, _),
        contextlib.closing(
            Cluster(
                d,
                False,
                [
                    *p.options,
                    *USERS,
                    '--delegation-token-secret-key',
                    'hush',
                    '--otel-exporter-otlp-endpoint',
                    url,
                    '--otel-traces-exporter',
                    'none',
                ],
            )
        ) as cluster,
    ):
        cluster.env = ENV
        cluster.start_all()
        tool(cluster, 'ClientMetrics', '--alter --name all --metrics org.apache.kafka.producer. --interval 2000')
        token = re.search(
            r'^(\S{22}) +(\S{88}) +User:alice',
            tool(cluster, 'DelegationToken', '--create --max-life-time-period -1'),
            re.MULTILINE,
        ).groups()
        grant = [f'{p.url}/token']
        produce(
            cluster,
            {
                'java': (java, grant),
                'spring': (java, grant),
                'librdkafka': (python, grant),
                'franz': (franz, grant),
                'java-delegated': (java, token),
                'franz-delegated': (franz, token),
            },
        )
        assert not any('could not log in' in cluster.log(n) or 'collector refuses' in cluster.log(n) for n in NODES)
        assert 'interval.ms=2000' in tool(cluster, 'ClientMetrics', '--describe')
        assert 'Deleted' in tool(cluster, 'ClientMetrics', '--delete --name all')
        assert token[1] in tool(cluster, 'DelegationToken', '--describe --owner-principal User:alice')
        for verb, period in ('renew', 'renew'), ('expire', 'expiry'):
            assert 'Completed' in tool(
                cluster, 'DelegationToken', f'--{verb} --{period}-time-period -1 --hmac {token[1]}'
            )
        assert tool(cluster, 'ClientMetrics', '--list').split() == []
