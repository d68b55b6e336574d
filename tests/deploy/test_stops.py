"""A pod of the chart, or of examples/kubernetes, serves on while the cluster needs it. It does not wait in vain."""

import json
import pathlib
import time

import kube
import nodes
import pytest
from fixtures import issue, put_secret, refusal
from kube import wait
from traffic import Traffic, kafka

from lib import ROOT

GIVING_UP_S = 20  # longer than a pod waits without a reason, and than DNS caches


def hold_down(ns, name):
    """A pod on a lost machine stays in the API, and gets no successor. A finalizer does the same."""
    pod = ns.pod(name)
    ns.kubectl('patch', 'pod', name, '-p', json.dumps({'metadata': {'finalizers': ['example.com/lost']}}))
    ns.kubectl('delete', 'pod', name, '--wait=false')
    wait(lambda: pod.container.process.poll() is not None, f'{name} does not stop')
    wait(
        lambda: '"up":false' in ns.exec('chronik-2', 'chronikd', 'cluster', 'status', '--json'), f'{name} is not missed'
    )


def release(ns, name):
    ns.kubectl('patch', 'pod', name, '--type=merge', '-p', json.dumps({'metadata': {'finalizers': None}}))


def test_an_update_waits_for_a_pod_that_is_down(_):
    def apply(image):
        text = (
            pathlib.Path(ROOT, 'examples/kubernetes/three.yaml')
            .read_text()
            .replace('minReadySeconds: 30', 'minReadySeconds: 0')
        )
        ns.kubectl('apply', '-f-', input=text.replace('image: chronik', f'image: {image}'))

    with k.namespace('down') as ns:
        keys = {'admin-key': 'the-key-of-the-administrators', 'cluster-secret': 'the-secret-of-the-cluster'}
        put_secret(ns, 'chronik', {**keys, 'password-admin': 'secret'})
        apply('chronik')
        ns.wait_ready(3)
        with Traffic('chronik.down.svc:9092', nodes.login(ns)) as t:
            hold_down(ns, 'chronik-0')
            others = ns.pod('chronik-1'), ns.pod('chronik-2')
            apply('chronik:2')
            wait(
                lambda: 'waits before it stops: without node 3' in ns.log('chronik-2'),
                'the log does not say why the pod waits',
            )
            time.sleep(GIVING_UP_S)
            assert [pod.container.process.poll() for pod in others] == [None, None]
            t.flows()
            release(ns, 'chronik-0')
            wait(
                lambda: [ns.pod(name).wanted['image'] for name in ns.ready()] == ['chronik:2'] * 3,
                'the update does not go on',
            )
            assert [pod.container.process.returncode for pod in others] == [0, 0]


def test_no_pod_waits_in_vain(_):
    with k.namespace('vain') as ns:
        ns.helm('install', 'chronik', kube.CHART)
        ns.wait_ready(3)
        with Traffic('chronik.vain.svc:9092', nodes.login(ns)) as t:
            admin = kafka('.admin').AdminClient(t.options)
            admin.create_topics([kafka('.admin').NewTopic('pairs', 3, 2)])['pairs'].result()
            wait(
                lambda: 'third replica' in refusal(ns.exec, 'chronik-1', 'chronikd', 'cluster', 'may-stop'),
                'two replicas do not block a stop',
            )
            ns.delete('chronik-1')
            ns.wait_ready(3)
        hold_down(ns, 'chronik-0')
        ns.kubectl('delete', 'pods', '--all', '--wait=false')
        last = ns.pod('chronik-1'), ns.pod('chronik-2')
        wait(lambda: [pod.container.process.poll() for pod in last] == [0, 0], 'the last pods wait for each other')
        release(ns, 'chronik-0')


def test_a_pod_with_tls_waits_until_a_person_stops_it(d):
    with k.namespace('safe') as ns:
        issue(ns, d, 'inner', 'DNS:chronik.safe.svc,DNS:*.chronik-nodes.safe.svc')
        ns.helm(
            'install',
            'chronik',
            kube.CHART,
            '--set',
            'tls.secret=inner,users={admin},superUsers={admin},ports.http=7000',
        )
        ns.wait_ready(3)
        hold_down(ns, 'chronik-0')
        pod = ns.pod('chronik-2')
        ns.helm('upgrade', 'chronik', kube.CHART, '--reuse-values', '--set', 'image=chronik:mistyped')
        wait(
            lambda: 'waits before it stops: without node 3' in ns.log('chronik-2'),
            'the log does not say why the pod waits',
        )
        time.sleep(GIVING_UP_S)
        assert pod.container.process.poll() is None
        pod.container.exec('kill', '1')
        wait(lambda: pod.container.process.poll() == 0, 'the pod does not stop')
        release(ns, 'chronik-0')


def test_helm_guards_pods_that_do_not_ask(_):
    with k.namespace('earlier') as ns:
        ns.helm('install', 'chronik', kube.CHART, '--set', 'stopWithoutAsking=true')
        ns.wait_ready(3)
        upgrade = 'upgrade', 'chronik', kube.CHART, '--dry-run=server', '--set', 'stopWithoutAsking=false'
        wait(lambda: 'preStop' in ns.helm(*upgrade), 'a whole cluster cannot be upgraded')
        hold_down(ns, 'chronik-0')
        wait(lambda: ns.get('statefulsets', 'chronik')['status']['readyReplicas'] == 2, 'the pod still counts')
        assert 'chronik-2 would stop without asking' in refusal(ns.helm, *upgrade)
        release(ns, 'chronik-0')


pytestmark = kube.isolated()


@pytest.fixture(scope='module', autouse=True)
def prepared():
    global k
    with kube.Kubernetes(dict.fromkeys(('chronik', 'chronik:2'), kube.image_root())) as k:
        yield
