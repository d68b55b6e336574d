"""examples/kubernetes does what its README says, under a producer."""

import contextlib
import os
import pathlib
import re
import socket
import subprocess
import time

import kube
import nodes
import pytest
from api import Refused
from kube import wait
from nodes import PODS
from traffic import Traffic, kafka

from lib import ROOT, raw
from lib.security import connect

README = 'examples/kubernetes/README.md'
KEY = 'the-key-of-the-administrators'


def make_secret(ns, secret='the-secret-of-the-cluster'):
    ns.kubectl(
        'create',
        'secret',
        'generic',
        'chronik',
        f'--from-literal=admin-key={KEY}',
        f'--from-literal=cluster-secret={secret}',
        '--from-literal=password-admin=secret',
    )


def manifest(name, folder='examples/kubernetes'):
    return pathlib.Path(ROOT, folder, f'{name}.yaml').read_text()


def without_login(name):
    """The output of the README's command for an installation that has no login."""
    command = re.search('tools/deploy/render-example [^|]*', pathlib.Path(ROOT, README).read_text())[0]
    env = {**os.environ, 'KUBECONFIG': os.devnull}
    return subprocess.check_output(['sh', '-c', command.replace('three', name)], cwd=ROOT, env=env, text=True)


def apply(ns, text, image='chronik', size='20Gi'):
    """Without the pause between restarts, so only the probe guards an update."""
    text = text.replace('minReadySeconds: 30', 'minReadySeconds: 0')
    ns.kubectl(
        'apply',
        '--validate=false',
        '-f-',
        input=text.replace('image: chronik', f'image: {image}').replace('20Gi', size),
    )


@contextlib.contextmanager
def three(name):
    with k.namespace(name) as ns:
        make_secret(ns)
        apply(ns, manifest('three'))
        ns.wait_ready(3)
        yield ns


def traffic(ns):
    return Traffic(f'chronik.{ns.name}.svc:9092', nodes.login(ns))


def may_evict(ns, pod):
    try:
        return k.api.call(
            'POST', f'/api/v1/namespaces/{ns.name}/pods/{pod}/eviction?dryRun=All', {'metadata': {'name': pod}}
        )
    except Refused as e:
        assert e.status == 429, e
        return False


def throttle(t, rate):
    admin = kafka('.admin')
    client = admin.AdminClient(t.options)
    entry = admin.ConfigEntry(
        'leader.replication.throttled.rate', str(rate), incremental_operation=admin.AlterConfigOpType.SET
    )
    for node in '123':
        resource = admin.ConfigResource('broker', node, incremental_configs=[entry])
        client.incremental_alter_configs([resource])[resource].result()


def test_nodes_follow_a_pod_while_dns_is_stale(_):
    name = 'chronik-1.chronik-nodes.stale.svc'
    with three('stale') as ns, traffic(ns):
        k.start_dns(3600)
        try:
            old = socket.gethostbyname(name)
            ns.delete('chronik-1')
            began = time.monotonic()
            nodes.wait_whole(ns, 3)
            print(f'whole again after {time.monotonic() - began:.1f} s')
            assert socket.gethostbyname(name) == old != ns.pod('chronik-1').sandbox.ip
        finally:
            k.start_dns(k.dns_ttl_s)


def test_the_first_start_outlasts_a_cached_no_such_name(_):
    with k.namespace('first') as ns:
        k.start_dns(3600)
        try:
            for pod in PODS:
                with contextlib.suppress(socket.gaierror):
                    socket.gethostbyname(f'{pod}.chronik-nodes.first.svc')
            make_secret(ns)
            apply(ns, manifest('three'))
            wait(lambda: all(ns.http(pod, '/health')[0] == 200 for pod in PODS), 'waiting nodes are not healthy')
            assert ns.http('chronik-0', '/ready')[0] == 503 and not ns.ready()
        finally:
            k.start_dns(k.dns_ttl_s)
        ns.wait_ready(3)
        with traffic(ns):
            for host in 'chronik', *PODS:
                assert ns.http(host, '/admin/status', KEY)[0] == 200 and ns.http(host, '/admin/status')[0] == 401
            assert not nodes.admits_anonymous(ns)
            assert not any(pod.restarts for pod in ns.history())


def test_a_pod_with_a_new_volume_is_ready_when_it_has_its_records(_):
    with three('copy') as ns, traffic(ns) as t:
        for _ in range(600):
            t.send(50_000)
        t.flows()
        throttle(t, 50_000)
        ns.lose_volume('chronik-2')
        wait(lambda: ns.http('chronik-2', '/ready')[0] == 200, 'the node is not let in')
        t.flows()
        assert ns.http('chronik-2', '/ready/caught-up')[0] == 503 and not may_evict(ns, 'chronik-1')

        # A deletion ignores the budget. Then the node itself waits.
        second = ns.pod('chronik-1')
        ns.kubectl('delete', 'pod', 'chronik-1', '--wait=false')
        time.sleep(7)  # longer than it would wait with the default shutdown.timeout.ms
        t.flows()
        assert second.container.process.poll() is None and 'chronik-2' not in ns.ready()
        throttle(t, 1 << 30)
        wait(lambda: ns.pod('chronik-1') is not second, 'the second pod does not stop')
        assert second.container.process.returncode == 0
        nodes.wait_whole(ns, 3)
        wait(lambda: may_evict(ns, 'chronik-0'), 'the budget allows no eviction')


def test_kubectl_scales_and_all_pods_are_killed(_):
    with three('scale') as ns, traffic(ns) as t:
        ns.kubectl('scale', 'statefulset/chronik', '--replicas=4')
        nodes.wait_whole(ns, 4)
        ns.exec('chronik-0', 'chronikd', 'cluster', 'shrink', '3', '--wait')
        ns.kubectl('scale', 'statefulset/chronik', '--replicas=3')
        nodes.wait_whole(ns, 3)
        t.flows()
        ns.delete(*PODS, kill=True)
        nodes.wait_whole(ns, 3)


def test_empty_volumes_begin_no_second_cluster(_):
    with three('empty') as ns:
        ns.kubectl('create', 'configmap', 'chronik-id', f'--from-literal=id={nodes.identity(ns, "cluster.id")}')
        with traffic(ns):
            ns.lose_volume('chronik-0')
            nodes.wait_whole(ns, 3)
        ns.lose_volume(*PODS)
        wait(lambda: all('recover-from' in ns.log(pod) for pod in PODS), 'the logs name no remedy')
        time.sleep(3 * k.dns_ttl_s)  # the nodes find each other
        for pod in PODS:
            assert ns.http(pod, '/health')[0] == 200 and ns.http(pod, '/ready')[0] == 503
        ns.kubectl('delete', 'configmap', 'chronik-id')
        ns.delete(*PODS)
        ns.wait_ready(3)


def test_one_node_with_a_full_disk_stays_reachable(_):
    with k.namespace('full') as ns:
        make_secret(ns)
        apply(ns, manifest('one'), size='200Mi')
        ns.wait_ready(1)
        with traffic(ns) as t, contextlib.closing(connect('chronik.full.svc:9092', 'admin')) as c:
            assert c.create_topic('large') == 0
            batch = raw.batch([bytes(500_000)])
            wait(
                lambda: (
                    any(c.produce('large', batch, timeout_ms=1000)[0] for _ in range(100))
                    and ns.http('chronik', '/ready')[0] == 503
                ),
                'the disk has room',
            )
            assert ns.http('chronik', '/ready/caught-up')[0] == ns.http('chronik', '/health')[0] == 200
            t.read_back()
            admin = kafka('.admin').AdminClient(t.options)
            admin.delete_topics(['large'])['large'].result()
            t.flows()


def release(ns, name, count):
    """Starts a released manifest, which lacks a seccomp profile."""
    ns.kubectl('label', 'namespace', ns.name, 'pod-security.kubernetes.io/enforce-')
    apply(ns, manifest(name, 'tests/deploy/released'), 'released')
    ns.wait_ready(count)


def test_an_update_from_the_released_three(_):
    with k.namespace('three') as ns:
        release(ns, 'three', 3)
        with Traffic('chronik.three.svc:9092') as t:
            make_secret(ns, 'a-secret-that-the-cluster-lacks')
            apply(ns, without_login('three'))
            wait(
                lambda: ns.pod('chronik-2').wanted['image'] == 'chronik' and 'secret' in ns.log('chronik-2'),
                'the log does not name the secret',
            )
            t.flows()
            assert ns.ready() == ['chronik-0', 'chronik-1']
            ns.kubectl('delete', 'secret', 'chronik')
            make_secret(ns, nodes.identity(ns, 'cluster.secret'))
            ns.delete('chronik-2')
            nodes.wait_updated(ns, 'chronik')
            ns.lose_volume('chronik-1')
            nodes.wait_whole(ns, 3)


def test_an_update_from_the_released_one(_):
    with k.namespace('one') as ns:
        release(ns, 'one', 1)
        with Traffic('chronik.one.svc:9092'):
            make_secret(ns)
            apply(ns, without_login('one'))
            nodes.wait_updated(ns, 'chronik', 1)


pytestmark = kube.isolated()


@pytest.fixture(scope='module', autouse=True)
def prepared():
    global k
    with kube.Kubernetes({'chronik': kube.image_root(), 'released': kube.released_image()}) as k:
        yield
