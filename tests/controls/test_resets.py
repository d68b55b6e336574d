"""An application on each of three clients lives through 200 resets, and no record is lost or left over.

The applications of resets/ take the broker's address. As the group `app`, they copy the topic `in` to the compacted topic `out`,
and commit. Their consumers begin at the end, so one that loses its position loses records."""

import json
import os
import statistics
import subprocess
import sys
import time

import pytest

from lib import ROOT, client_python, web
from lib.faults import KEY, controlled
from lib.totals import SKIPPED

HERE = os.path.dirname(os.path.abspath(__file__))
RESETS = 200
HEADERS = {'X-API-Key': KEY, 'Content-Type': 'application/x-ndjson'}


def set_up(client):
    command = [f'{ROOT}/tests/clients/run', '--set-up', '--install', client]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode == SKIPPED:
        pytest.skip(done.stdout)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()[-1]


def java(protocol):
    lean = '-Xmx256m', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'
    return ['java', *lean, '-cp', f'{set_up("java")}/*', f'{HERE}/resets/Copier.java', protocol]


def librdkafka(mode):
    client_python.need()
    return [sys.executable, f'{HERE}/resets/copier.py', mode]


APPLICATIONS = {
    'java': lambda: java('classic'),
    'java-consumer': lambda: java('consumer'),
    'librdkafka': lambda: librdkafka('idempotent'),
    'librdkafka-transactional': lambda: librdkafka('transactional'),
    'kafkajs': lambda: ['env', f'NODE_PATH={set_up("kafkajs")}/node_modules', 'node', f'{HERE}/resets/copier.js'],
}


def one_test(kit, turn):
    """Returns the seconds of its reset."""
    node = 1 + turn % len(kit.kafka)

    def ask(request, body=None):
        status, response = web.ask(kit.http[node], request, HEADERS, body)
        assert status == 200, response
        return response

    def values(topic, query=''):
        return sorted(record['value'] for record in ask(f'GET /_topics/{topic}/records?{query}')['records'])

    assert values('in') == values('out') == []
    sent = [f'record {i} of test {turn}' for i in range(3)]
    lines = (json.dumps({'key': value, 'value': value, 'partition': i}) for i, value in enumerate(sent))
    ask('POST /_topics/in/records?envelope=true', '\n'.join(lines).encode())
    assert values('out', 'min=3&wait=30s') == sent

    kit.control('wait', node, group='app', until='drained')
    assert values('out') == sent

    began = time.monotonic()
    assert kit.control('reset', node) == {'lagging': []}
    return time.monotonic() - began


@pytest.mark.parametrize('nodes', [1, 3])
@pytest.mark.parametrize('client', APPLICATIONS)
def test_a_client_lives_through_resets(d, client, nodes):
    command = APPLICATIONS[client]()
    with controlled(d, nodes) as kit:
        kit.create('in', 3)
        assert kit.connect().create_topic('out', 3, -1, [('cleanup.policy', 'compact')]) == 0

        with subprocess.Popen([*command, kit.kafka[1]]) as app:
            try:
                before = kit.control('wait', group='app', until='ready', timeout_ms=60000)
                seconds = [one_test(kit, turn) for turn in range(RESETS)]
                assert kit.control('wait', group='app', until='stable') == before
            finally:
                app.kill()

    print(f'{client}, {nodes} node(s): a reset takes {statistics.median(seconds) * 1000:.1f} ms at the median')
