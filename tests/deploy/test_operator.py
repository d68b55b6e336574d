"""The operator keeps clusters whole under a producer, although it is killed after each step."""

import pathlib
import shutil

import kube
import nodes
import operating
import pytest
from fixtures import put_secret
from kube import wait
from nodes import PODS
from operating import Operator, Resource, one_out_at_most
from traffic import Traffic

from lib import ROOT

QUICK = {'updateStrategy': {'restartDelaySecs': 0}}


def claims(ns):
    return {claim['metadata']['name']: claim['metadata']['uid'] for claim in ns.get('persistentvolumeclaims')}


def removal(n):
    return [f'{step} {n}' for step in ('MarkLeaving', 'Shrink', 'Scale', 'DeleteClaim')]


def test_it_grows_and_shrinks(_):
    with k.namespace('size') as ns, Operator(ns) as operator:
        listeners = [
            {'name': 'kafka', 'port': 9092},
            {'name': 'out', 'port': 9094, 'type': 'nodeport', 'nodePortBase': 30010},
        ]
        cluster = Resource(ns, 'Cluster').create(listeners=listeners, insecure=True)
        status = cluster.wait('Running')
        assert (
            status['clusterId']
            == wait(lambda: ns.get('configmaps', 'chronik-id'), 'no id is stored')['data']['id']
            == nodes.status(ns)['cluster_id']
        )
        with Traffic(status['listeners'][0]['bootstrapServers']) as t, one_out_at_most(ns, PODS):
            before = nodes.starts(ns), claims(ns)
            ns.kubectl('scale', 'ccl/chronik', '--replicas=5')
            nodes.wait_whole(ns, 5)
            assert ns.get('services', 'chronik-out-4') and operator.take_steps() == ['Scale 5']

            wide = Resource(ns, 'Topic', 'wide').create(
                clusterRef={'name': 'chronik'}, replicationFactor=5, deletionPolicy='delete'
            )
            wide.wait('Ready')
            cluster.change(replicas=3).wait('Error', 'wide')
            cluster.change(replicas=5).wait('Running')
            wide.delete()
            assert operator.take_steps() == removal(4)[:2]

            cluster.change(replicas=3).wait('Running')
            assert (steps := operator.take_steps()) == removal(4) + removal(3), steps
            nodes.wait_whole(ns, 3)
            wait(lambda: len(claims(ns)) == 3 and not ns.get('services', 'chronik-out-3'), 'claims or Services stay')
            assert (nodes.starts(ns), claims(ns)) == before
            t.flows()

            cluster.change(replicas=4)
            nodes.wait_whole(ns, 4)
            cluster.change(replicas=3)
            wait(lambda: 'Scale 3' in operator.steps, 'the removal does not begin')
            cluster.change(replicas=4).wait('Running')
            assert (steps := operator.take_steps()) == ['Scale 4', *removal(3), 'Scale 4'], steps
            nodes.wait_whole(ns, 4)

        secret = ns.secret('chronik')
        cluster.delete()
        wait(lambda: not ns.get('pods'), 'the pods stay')
        assert cluster.create(listeners=listeners, insecure=True).wait('Running')['clusterId'] == status['clusterId']
        assert (steps := operator.take_steps()) == removal(3) and ns.secret('chronik') == secret, steps
        t.read_back()


def test_images_volumes_and_pods(d):
    with k.namespace('life') as ns, Operator(ns) as operator:
        cluster = Resource(ns, 'Cluster').create(**QUICK)
        cluster.wait('Running')
        with Traffic('chronik.life.svc:9092', nodes.login(ns, 'chronik-operator')) as t:
            with one_out_at_most(ns, PODS):
                update(ns, operator, cluster)
                t.flows()
                mend_a_bad_image(ns, operator, cluster)
                t.flows()
                replace_the_operator(ns, operator, cluster, d)
                lose_volumes(ns, operator, cluster)
                t.flows()
            ns.delete(*PODS)
            nodes.wait_whole(ns, 3)
            t.flows()
            assert cluster.wait('Running')['readyNodes'] == 3 and not operator.steps, operator.steps


def update(ns, operator, cluster):
    """The new pods have another admin key, too."""
    before = nodes.starts(ns)
    put_secret(ns, 'mine', {'key': 'the-key-of-the-administrators'})
    cluster.change(paused=True, image='chronik:2', adminApiKeySecret={'name': 'mine', 'key': 'key'}).wait('Paused')
    assert nodes.starts(ns) == before and 'chronik:2' not in str(ns.get('statefulsets'))
    cluster.change(paused=False).wait('Running')
    assert (
        sorted(set(steps := operator.take_steps())) == ['Restart 0', 'Restart 1', 'Restart 2']
        and len(ns.history()) == 6
    ), steps
    assert all(
        ns.pod(pod).wanted['image'] == 'chronik:2' and ns.http(pod, '/admin/status', ns.secret('mine')['key'])[0] == 200
        for pod in PODS
    )


def mend_a_bad_image(ns, operator, cluster):
    """Claims grow while the update is stuck."""
    cluster.change(image='missing')
    (stuck,) = wait(
        lambda: [n for n, pod in enumerate(PODS) if ns.pod(pod).wanted['image'] == 'missing'],
        'the update does not begin',
    )
    cluster.change(storage={'size': '60Gi'}).wait('Degraded', f'waits for pod {stuck}')
    wait(
        lambda: [c['status']['capacity']['storage'] for c in ns.get('persistentvolumeclaims')] == ['60Gi'] * 3,
        'the claims do not grow',
    )
    cluster.change(image='chronik:2', adminApiKeySecret=None).wait('Running')
    assert f'DeletePod {stuck}' in operator.take_steps()


def replace_the_operator(ns, operator, cluster, d):
    """Its chart makes other pods, and none restarts."""
    before, chart = nodes.starts(ns), shutil.copytree(kube.CHART, f'{d}/chart')
    values = pathlib.Path(chart, 'values.yaml')
    values.write_text(values.read_text().replace('podAnnotations: {}', 'podAnnotations: {release: the-next}'))
    operator.chart = chart
    operator.process.kill()
    wait(lambda: 'the-next' in str(ns.get('statefulsets')), 'the new template is not applied')
    cluster.change(columnarEnabled=True).wait('Running', 'without effect: columnarEnabled')
    assert nodes.starts(ns) == before and not operator.steps


def lose_volumes(ns, operator, cluster):
    """The second one is bound to a machine that is gone."""
    ns.lose_volume('chronik-0')
    nodes.wait_whole(ns, 3)
    volume = claims(ns)['data-chronik-1']
    machine = {'matchExpressions': [{'key': 'kubernetes.io/hostname', 'operator': 'In', 'values': ['gone']}]}
    ns.api.call(
        'PATCH',
        f'/api/v1/persistentvolumes/{volume}',
        {'spec': {'nodeAffinity': {'required': {'nodeSelectorTerms': [machine]}}}},
    )
    ns.kubectl('delete', 'pod', 'chronik-1')
    wait(lambda: 'Unschedulable' in str(ns.get('pods', 'chronik-1')), 'the pod finds a machine')
    cluster.wait('Degraded', 'chronik-1 is not ready')
    assert claims(ns)['data-chronik-1'] == volume
    ns.kubectl('annotate', 'pvc', 'data-chronik-1', 'chronik.io/replace=true')
    nodes.wait_whole(ns, 3)
    assert 'DeleteClaim 1' in operator.take_steps() and claims(ns)['data-chronik-1'] != volume


def test_a_restart_waits_for_the_nodes_consent(_):
    """Both replicas of the topic are needed for its majority."""
    with k.namespace('consent') as ns, Operator(ns):
        cluster = Resource(ns, 'Cluster').create(**QUICK)
        pair = Resource(ns, 'Topic', 'pair').create(
            clusterRef={'name': 'chronik'}, partitions=3, replicationFactor=2, deletionPolicy='delete'
        )
        pair.wait('Ready')
        cluster.wait('Running')
        before = nodes.starts(ns)
        cluster.change(logLevel='warn').wait('Updating', 'pair')
        assert nodes.starts(ns) == before
        pair.delete()
        cluster.wait('Running')


def test_a_backup_outlives_all_volumes(_):
    with k.namespace('store') as ns, Operator(ns):
        ns.api.call(
            'POST',
            '/api/v1/namespaces/store/persistentvolumeclaims',
            {
                'metadata': {'name': 'shared'},
                'spec': {'accessModes': ['ReadWriteMany'], 'resources': {'requests': {'storage': '500Mi'}}},
            },
        )
        spec = {
            'objectStore': {'backend': 'local', 'bucket': '/store'},
            'podTemplate': {
                'spec': {
                    'volumes': [{'name': 'shared', 'persistentVolumeClaim': {'claimName': 'shared'}}],
                    'containers': [{'name': 'chronik', 'volumeMounts': [{'name': 'shared', 'mountPath': '/store'}]}],
                }
            },
        }
        cluster = Resource(ns, 'Cluster').create(**spec)
        cluster.wait('Running')
        with Traffic('chronik.store.svc:9092', nodes.login(ns, 'chronik-operator')) as t:
            t.flows()
        for pod in PODS:
            ns.exec(pod, 'chronikd', 'backup', 'now')
        ns.lose_volume(*PODS)
        wait(
            lambda: all('--recover-from' in ns.log(pod) for pod in PODS),
            'the empty nodes do not wait for their cluster',
        )
        cluster.wait('Degraded', 'no leader')
        ns.kubectl('delete', 'ccl/chronik', '--cascade=foreground', '--timeout=200s')
        ns.kubectl('delete', 'pvc', '-l', 'app=chronik', '--timeout=200s')
        cluster.create(**spec, recoverFrom='file:///store').wait('Running')
        nodes.wait_whole(ns, 3)
        t.read_back()


def test_it_takes_over_a_cluster_of_the_last_release(_):
    with k.namespace('format') as ns, Operator(ns) as operator:
        manifest = (
            pathlib.Path(ROOT, 'tests/deploy/released/three.yaml')
            .read_text()
            .replace('image: chronik', 'image: released')
        )
        ns.kubectl('label', 'namespace', ns.name, 'pod-security.kubernetes.io/enforce-')
        ns.kubectl('apply', '-f-', input=manifest)
        ns.wait_ready(3)
        with Traffic('chronik.format.svc:9092'):
            put_secret(ns, 'chronik', {'cluster-secret': nodes.identity(ns, 'cluster.secret')})
            ns.kubectl('delete', '-f-', '--cascade=foreground', input=manifest)
            cluster = Resource(ns, 'Cluster').create(insecure=True)
            cluster.wait('Running')
            assert not operator.steps

            was_due = nodes.status(ns)['upgrade_due']
            cluster.change(finalizeUpgrade='chronik').wait('Running')
            wait(lambda: not nodes.status(ns)['upgrade_due'], 'the cluster keeps its data format')
            assert operator.steps == (['Upgrade 0'] if was_due else [])


pytestmark = kube.isolated(operating.image)


@pytest.fixture(scope='module', autouse=True)
def prepared():
    global k
    IMAGES = dict.fromkeys(('chronik', 'chronik:2'), kube.image_root())
    IMAGES['released'] = kube.released_image()
    with kube.Kubernetes(IMAGES) as k:
        yield
