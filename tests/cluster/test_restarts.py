"""Rolling restarts: a node with a new IP, /ready/caught-up, may-stop, and the status."""

import os
import shutil
import signal
import subprocess

import pytest
from pods import AUTO, ISOLATED, name_hosts, pods

from lib import CHRONIKD, PATIENCE_S, until


def move(c, node, ip):
    """The hosts file keeps the old IP. All new connections come from the new one."""
    subprocess.run(
        ['ip', 'route', 'replace', 'local', '127.0.0.0/8', 'dev', 'lo', 'src', ip, 'table', 'local'], check=True
    )
    c.binds[node] = ip
    c.start(node)
    c.settled(1, 2, 3)
    c.write()


def test_a_node_is_followed_to_its_new_ip(folder):
    """The certificate has only the names."""
    subprocess.run(
        [
            'openssl',
            'req',
            '-x509',
            '-newkey',
            'rsa:2048',
            '-nodes',
            '-subj',
            '/CN=pods',
            '-addext',
            'subjectAltName=DNS:pod-0,DNS:pod-1,DNS:pod-2',
            '-keyout',
            f'{folder}/key',
            '-out',
            f'{folder}/cert',
        ],
        check=True,
        capture_output=True,
    )
    with pods(
        folder,
        '--tls-cert',
        f'{folder}/cert',
        '--tls-key',
        f'{folder}/key',
        '--ssl-truststore-location',
        f'{folder}/cert',
        '--kafka-protocol',
        'PLAINTEXT',
        '--security-inter-broker-protocol',
        'SSL',
    ) as c:
        c.begin()
        c.end(3, signal.SIGTERM)
        move(c, 3, '127.0.0.103')

        c.pause(3)  # like a machine that vanishes: its connections stay open
        c.processes['vanished'] = c.processes.pop(3)
        os.rename(c.path(3, 'log'), c.path('vanished', 'log'))
        os.rename(c.path(3, 'data'), f'{folder}/locked')
        shutil.copytree(f'{folder}/locked', c.path(3, 'data'))
        move(c, 3, '127.0.0.203')
        until(lambda: any(p['leader'] == 3 for p in c.status()['partitions']), 'node 3 leads nothing')
        until(lambda: c.http(1, '/admin/topics/kept')[0] == 200, 'calls do not reach node 3')


def test_may_stop_and_the_status(folder):
    with pods(folder) as c:
        c.begin()
        c.create('alone', 1, 3)
        version = subprocess.run([CHRONIKD, '--version'], capture_output=True, text=True, check=False).stdout.split()[1]
        until(
            lambda: all(n['version'] == version and n['free_bytes'] > 0 for n in c.status()['nodes']),
            'a version is missing',
        )
        assert c.run(1, 'may-stop', '--wait').returncode == 0
        c.kill(3)
        until(lambda: c.status()['leaderless_count'] == 1 and c.status()['unwell_count'] == 5, 'node 3 is not missed')
        status = c.http(1, '/admin/status?partitions=unwell')[1]
        assert (len(status['partitions']), status['partition_count'], status['nodes'][2]['free_bytes']) == (
            5,
            7,
            None,
        ), status
        answer = c.http(1, '/admin/may-stop')[1]
        assert (
            not answer['may_stop']
            and answer['metadata_blocks']
            and answer['blocking'] == [{'topic': 'kept', 'partition': p} for p in range(4)]
        ), answer
        refused = c.run(2, 'may-stop')
        assert refused.returncode == 1 and 'the metadata, kept-0' in refused.stdout, refused
        c.kill(2)
        until(lambda: c.http(1, '/ready')[0] == 503, 'node 1 keeps its majority')
        assert c.probe(1) == 'ready'
        c.start(2)
        c.start(3)
        assert c.run(1, 'may-stop', '--wait').returncode == 0
        c.settled(1, 2, 3)


def test_a_full_node_stays_caught_up(folder):
    with pods(folder, disk_faults=True) as c:
        c.options.remove('--debug-lossy-disk')  # its own files need room
        c.begin()
        with c.disk(3, 'full'):
            until(lambda: c.write(50000) or c.http(3, '/ready')[1]['status'] == 'full', 'the disk does not fill')
            assert c.probe(3) == 'ready'
            until(lambda: c.http(1, '/admin/may-stop')[1]['blocking_count'] == 4, 'node 1 counts on a full node')


def throttle(c, rate):
    until(
        lambda: c.http(1, f'/admin/options?leader.replication.throttled.rate={rate}', 'POST')[0] == 200,
        'the rate is not set',
    )


def test_a_replaced_node_is_waited_for(folder):
    with pods(folder, *AUTO, '--shutdown-timeout-ms', '600000') as c:
        c.begin()
        for _ in range(12):  # the throttle lets a copy's first MiB pass
            c.write(100000)
        throttle(c, 100000)
        c.unmount(3)
        until(
            lambda: c.http(3, '/ready')[0] == 200 and not c.http(2, '/admin/may-stop')[1]['metadata_blocks'],
            'node 3 is not replaced',
        )
        assert c.probe(3) == 'catching up' and not c.http(2, '/admin/may-stop')[1]['may_stop']
        c.processes[2].send_signal(signal.SIGTERM)
        c.said(2, 'for 300000 ms at most')
        assert c.probe(2) == 'not ready'
        throttle(c, 1 << 30)
        assert c.processes[2].wait(PATIENCE_S) == 0
        del c.processes[2]
        until(lambda: c.probe(3) == 'ready', 'node 3 does not catch up')


pytestmark = ISOLATED


@pytest.fixture(scope='module', autouse=True)
def prepared():
    name_hosts()
