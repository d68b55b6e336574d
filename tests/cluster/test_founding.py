"""Nodes that wait for their cluster: their answers over HTTP, cluster.peers.pattern and cluster.expect.id."""

import http.client
import os
import shutil
import signal
import subprocess

import pytest
from pods import AUTO, ISOLATED, PATTERN, name_hosts, pods

from lib import CHRONIKD, PATIENCE_S, clean_env, security

LIST = ['--cluster-peers', 'pod-0,pod-1,pod-2']
OTHER_ID = 'anotherClusterAAAAAAAA'


def refuses_to_start(c, node, text):
    c.start(node)
    assert c.processes[node].wait(PATIENCE_S) != 0 and text in c.log(node)
    del c.processes[node]


def test_wrong_options(folder):
    for options, text in (
        (AUTO, 'set cluster.secret'),
        (['--cluster-expect-id', 'x'], '22 characters'),
        (PATTERN + LIST, 'only one'),
        ([PATTERN[0], 'pod'], 'with {n}'),
        ([PATTERN[0], 'pod-{n'], '{30092+n}'),
        ([PATTERN[0], 'pod-{n}:{65530+n}'], 'no port'),
    ):
        done = subprocess.run(
            [CHRONIKD, '--data-dir', folder, '--node-id', '1', *options],
            capture_output=True,
            text=True,
            env=clean_env(),
            timeout=PATIENCE_S,
            check=False,
        )
        assert done.returncode != 0 and text in done.stderr, done
    with pods(folder) as c:
        refuses_to_start(c, 129, "'pod-128' does not end in a number from 0 to 127")


def test_the_last_numbers_of_a_pattern(folder):
    """Neither has the other in its list."""
    with pods(folder, *AUTO) as c:
        c.begin()
        c.start(16)
        c.start(128)
        c.settled(1, 2, 3, 16, 128)


def test_a_waiting_node_answers(folder):
    certificate, context = security.certificate(folder)
    context.check_hostname = False
    with pods(folder, *certificate) as c:
        c.start(1)
        c.waits(1, 'waiting for pod-1:5001')
        assert c.probe(1) == 'waiting'
        code, body = c.http(1, '/_page/node')
        assert code == 503 and 'waiting for pod-1' in body['error']
        for web in (
            http.client.HTTPConnection(c.ip(1), 6092),
            http.client.HTTPSConnection(c.ip(1), 6092, context=context),
        ):
            for path, text in ('/health', b'"ok"'), ('/', b'app.js'):
                web.request('GET', path, headers={'Accept': 'text/html'})
                answer = web.getresponse()
                assert answer.status == 200 and text in answer.read() and not answer.getheader('Chronik-Cluster-Id')
        web.connect()  # open while the wait ends
        c.start_all()
        web.close()


def test_a_list_becomes_a_pattern(folder):
    with pods(folder, *AUTO, place=LIST) as c:
        c.begin()
        c.start(4)
        c.waits(4, 'add it to its own list')
        assert 'node 0' not in c.log(4)
        c.kill(4)
        c.place = [*PATTERN, '--advertised-addr', '127.0.0.{11+n}']
        for n in 3, 2, 1:
            c.kill(n)
            c.start(n)
            c.settled(1, 2, 3)
            c.write()
        c.start(4)
        c.settled(1, 2, 3, 4)
        assert [n['address'] for n in c.status()['nodes']] == [f'{c.ip(n)}:9092' for n in (1, 2, 3, 4)]

        # The fourth node keeps three empty ones from founding a second cluster, even before it answers.
        c.pause(4)
        c.unmount(1, 2, 3)
        for n in 1, 2, 3:
            c.waits(n, 'waiting for pod-3')
        c.resume(4)
        for n in 1, 2, 3:
            c.waits(n, 'has begun without')
        c.mount(1, 2, 3)


def test_an_expected_cluster_is_never_founded(folder):
    with pods(folder, *AUTO) as c:
        c.begin()
        cluster_id = c.status()['cluster_id']
        assert f'Cluster id: {cluster_id}' in c.run(1, 'status').stdout
        c.options += ['--cluster-expect-id', OTHER_ID]
        c.start(4)
        c.waits(4, f'no node of cluster {OTHER_ID}')
        assert c.status()['waiting'] == [] and len(c.status()['nodes']) == 3
        c.kill(3, 4)
        refuses_to_start(c, 3, f'belongs to cluster {cluster_id}')
        c.options[-1] = cluster_id
        c.start(3)
        c.settled(1, 2, 3)
        c.unmount(1, 2, 3)
        for n in 1, 2, 3:
            c.waits(n, '--recover-from')
        c.mount(1, 2)
        c.settled(1, 2, 3)


def test_a_single_node_is_restored_after_its_refusal(folder):
    os.mkdir(f'{folder}/store')
    with pods(folder, '--object-store-url', f'{folder}/store', place=[]) as c:
        c.begin(1)
        status = c.status()
        assert status['nodes'][0]['free_bytes'] > 0
        assert c.run(1, 'may-stop').returncode == 0 and c.run(1, 'shrink', '3').returncode == 0
        c.end(1, signal.SIGTERM)
        shutil.rmtree(c.path(1, 'data'))
        c.options += ['--cluster-expect-id', status['cluster_id']]
        refuses_to_start(c, 1, '--recover-from')
        c.options += ['--recover-from', f'{folder}/store']
        c.start(1)
        c.settled(1)


pytestmark = ISOLATED


@pytest.fixture(scope='module', autouse=True)
def prepared():
    name_hosts()
