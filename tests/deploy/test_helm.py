"""The chart does what its README says, under a producer."""

import json
import os
import re
import ssl
import subprocess

import kube
import network
import nodes
import pytest
from fixtures import bucket, issue, put_secret, refusal, released_chart, s3_server
from kube import wait
from nodes import PODS
from traffic import Traffic, kafka

from lib.bare import need

KAFKA = {'name': 'kafka', 'port': 9092}


def helm(ns, action, **values):
    more = ['--reuse-values'] if action == 'upgrade' else []
    return ns.helm(action, 'chronik', kube.CHART, *more, '-f-', input=json.dumps({'minReadySeconds': 0, **values}))


def uninstall(ns):
    ns.helm('uninstall', 'chronik')  # its own --wait sometimes fails at once: "still exists"
    ns.kubectl('wait', '--for=delete', 'pod', '-l', 'app=chronik', '--timeout=5m')
    wait(lambda: not ns.get('pods'), 'the pods do not stop')


def restart_with(ns, **values):
    """Upgrades a single node, and waits for its next pod."""
    before = ns.pod('chronik-0')
    helm(ns, 'upgrade', **values)
    wait(lambda: ns.pod('chronik-0') is not before, 'the pod does not restart')
    ns.wait_ready(1)


def test_a_new_installation_has_a_login(d):
    with k.namespace('new') as ns:
        notes = helm(ns, 'install', replicas=1)
        ns.wait_ready(1)
        secret = ns.secret('chronik')
        assert not nodes.admits_anonymous(ns)

        commands = re.findall(r'(?m)^    (?:password=|kcat |    -X ).*', notes)
        env = {'PATH': os.environ['PATH'], 'KUBECONFIG': k.kubeconfig, 'HOME': d}
        assert '1 brokers' in subprocess.check_output(['sh', '-ec', '\n'.join(commands)], env=env, text=True)

        assert ns.http('chronik-0', '/metrics')[0] == 401
        assert ns.http('chronik-0', '/metrics', secret['admin-key'])[0] == 200
        restart_with(ns, config={'metrics_open': True})
        assert ns.http('chronik-0', '/metrics')[0] == 200 and ns.secret('chronik') == secret


def test_an_upgrade_keeps_an_anonymous_listener(d):
    with k.namespace('old') as ns:
        ns.helm('install', 'chronik', released_chart(d), '--set', 'replicas=1')
        ns.wait_ready(1)
        with Traffic('chronik.old.svc:9092') as t:
            template = ns.get('statefulsets', 'chronik')['spec']['template']
            for more in ('--reuse-values',), ('--set', 'replicas=1'):
                assert 'admits anonymous clients' in ns.helm('upgrade', 'chronik', kube.CHART, *more)
                assert ns.get('statefulsets', 'chronik')['spec']['template'] == template
            assert nodes.admits_anonymous(ns)

            # Neither another listener nor this one as an external listener is kept.
            outside = {**KAFKA, 'type': 'nodeport', 'nodePortBase': 30040, 'sasl': False}
            for listeners in [KAFKA, {'name': 'more', 'port': 9093, 'sasl': False}], [outside]:
                assert 'insecure: true' in refusal(helm, ns, 'upgrade', listeners=listeners)

        helm(ns, 'upgrade', listeners=[{**KAFKA, 'insecure': True}])
        restart_with(ns, listeners=[KAFKA])
        assert not nodes.admits_anonymous(ns)
        t.options.update(nodes.login(ns))
        t.read_back()


def test_it_grows_and_shrinks(_):
    with k.namespace('size') as ns:
        helm(ns, 'install')
        ns.wait_ready(3)
        with Traffic('chronik.size.svc:9092', nodes.login(ns)) as t:
            before = nodes.starts(ns)
            helm(ns, 'upgrade', replicas=5)
            nodes.wait_whole(ns, 5)

            admin = kafka('.admin').AdminClient(t.options)
            admin.create_topics([kafka('.admin').NewTopic('wide', 1, 5)])['wide'].result()
            assert 'chronik-shrink' in refusal(helm, ns, 'upgrade', replicas=3)
            assert len(ns.ready()) == 5 and 'wide' in ns.log(ns.history()[-1].name)
            admin.delete_topics(['wide'])['wide'].result()

            notes = helm(ns, 'upgrade', replicas=3)
            nodes.wait_whole(ns, 3)
            ns.kubectl(*re.search('delete pvc .*', notes)[0].split(), '--timeout=100s')
            t.flows()
            helm(ns, 'upgrade', replicas=4)
            nodes.wait_whole(ns, 4)
            ns.helm('rollback', 'chronik', '1')
            nodes.wait_whole(ns, 3)
            assert 'between one node and a cluster' in refusal(helm, ns, 'upgrade', replicas=1)
            assert nodes.starts(ns) == before


def test_records_outlive_images_pods_and_the_release(_):
    with k.namespace('life') as ns:
        helm(ns, 'install')
        ns.wait_ready(3)
        with Traffic('chronik.life.svc:9092', nodes.login(ns)) as t:
            secret = ns.secret('chronik')
            helm(ns, 'upgrade', image='chronik:2')
            nodes.wait_updated(ns, 'chronik:2')
            t.flows()
            ns.delete(*PODS)
            nodes.wait_whole(ns, 3)
            t.flows()
            uninstall(ns)
            assert {pod.container.process.returncode for pod in ns.history()} == {0}
            helm(ns, 'install')
            nodes.wait_whole(ns, 3)
            assert ns.secret('chronik') == secret


def test_logins_listeners_and_a_renewed_certificate(d):
    def login(user):
        return {**nodes.login(ns, user), 'security.protocol': 'SASL_SSL', 'ssl.ca.location': f'{d}/ca.crt'}

    names, machine = 'DNS:chronik.safe.svc,DNS:*.chronik-nodes.safe.svc', network.MACHINES['machine-0']
    with k.namespace('safe') as ns:
        issue(ns, d, 'inner', names)
        issue(ns, d, 'outer', ','.join(f'IP:{ip}' for ip in network.MACHINES.values()))
        ns.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        ns.tls.check_hostname = False  # pods are asked by their addresses
        ns.tls.load_verify_locations(f'{d}/ca.crt')
        helm(
            ns,
            'install',
            replicas=4,
            users=['admin', 'shop'],
            superUsers=['admin'],
            tls={'secret': 'inner'},
            config={'tls.reload.ms': 500},
            ports={'wal': 7001, 'raft': 7002},
            listeners=[
                {'name': 'kafka', 'port': 9093},
                {'name': 'outside', 'port': 9094, 'type': 'nodeport', 'nodePortBase': 30010, 'tlsSecret': 'outer'},
                {'name': 'far', 'port': 9095, 'type': 'loadbalancer', 'tls': False, 'host': 'chronik-far-{n}.safe.svc'},
            ],
        )
        ns.wait_ready(4)
        with (
            Traffic('chronik.safe.svc:9093', login('admin')) as t,
            Traffic(f'{machine}:30010', login('admin'), 'outside') as outside,
            Traffic('chronik-far-0.safe.svc:9095', {**login('admin'), 'security.protocol': 'SASL_PLAINTEXT'}, 'far'),
        ):
            told = {
                node.id: (node.host, node.port) for node in outside.producer.list_topics(timeout=60).brokers.values()
            }
            assert told == {n + 1: (ns.pod(f'chronik-{n}').addresses['hostIP'], 30010 + n) for n in range(4)}, told

            shop = kafka('.admin').AdminClient({**t.options, **login('shop')})
            assert 'AUTHORIZATION_FAILED' in refusal(shop.delete_topics(['traffic'])['traffic'].result)
            errors = []
            stranger = kafka().Producer({**outside.options, 'sasl.password': 'wrong', 'error_cb': errors.append})
            wait(lambda: stranger.poll(0) and '_AUTHENTICATION' in str(errors), 'a wrong password is not refused')

            before, renewed = nodes.starts(ns), issue(ns, d, 'inner', names)
            wait(
                lambda: all(ssl.get_server_certificate((ns.pod(pod).sandbox.ip, 9093)) == renewed for pod in PODS),
                'the old certificate stays',
            )
            helm(ns, 'upgrade', replicas=3)
            nodes.wait_whole(ns, 3)
            assert nodes.starts(ns) == before
            ns.lose_volume('chronik-1')
            nodes.wait_whole(ns, 3)
            assert 'chronik-1' in ns.exec('chronik-0', 'chronikd', 'cluster', 'status')


def test_one_node_behind_a_node_port(_):
    with k.namespace('single') as ns:
        put_secret(ns, 'mine', {'admin-key': 'the-key-of-the-administrators', 'password-shop': r'a\,b\:c'})
        helm(
            ns,
            'install',
            replicas=1,
            existingSecret='mine',
            users=['shop'],
            listeners=[{'name': 'out', 'port': 9094, 'type': 'nodeport', 'nodePortBase': 30030}],
        )
        ns.wait_ready(1)
        login = {
            'security.protocol': 'SASL_PLAINTEXT',
            'sasl.mechanism': 'PLAIN',
            'sasl.username': 'shop',
            'sasl.password': 'a,b:c',
        }
        with Traffic(f'{network.MACHINES["machine-0"]}:30030', login):
            ns.delete('chronik-0')


def test_an_installation_gives_each_kept_volume_a_pod(_):
    with k.namespace('kept') as ns:
        for name in 'data-chronik-0', 'data-chronik-4', 'data-chronik-other-9':
            k.api.call(
                'POST',
                '/api/v1/namespaces/kept/persistentvolumeclaims',
                {
                    'metadata': {'name': name},
                    'spec': {'accessModes': ['ReadWriteOnce'], 'resources': {'requests': {'storage': '1Gi'}}},
                },
            )
        install = 'install', 'chronik', kube.CHART, '--dry-run=server', '--set'
        for replicas in 1, 3, 4:
            assert 'Install with replicas=5' in refusal(ns.helm, *install, f'replicas={replicas}')
        assert 'replicas: 5' in ns.helm(*install, 'replicas=5')


def test_a_secret_without_a_usable_password_is_refused(_):
    with k.namespace('newline') as ns:
        put_secret(ns, 'mine', {'password-shop': 'from a file\n'})
        assert 'ends with a newline' in refusal(
            ns.helm, 'install', 'chronik', kube.CHART, '--set', 'existingSecret=mine,users={shop}'
        )
        assert 'no password-admin' in refusal(ns.helm, 'install', 'chronik', kube.CHART, '--set', 'existingSecret=mine')


def test_a_bucket_outlives_all_volumes(d):
    with k.namespace('store') as ns:
        put_secret(ns, 'bucket', {'AWS_ACCESS_KEY_ID': 'AKIATEST', 'AWS_SECRET_ACCESS_KEY': 'secret'})
        store = {
            'objectStore': {'url': 's3://events/chronik', 'credentialsSecret': 'bucket'},
            'env': [{'name': 'AWS_EC2_METADATA_DISABLED', 'value': 'true'}],
        }
        config = {
            's3.endpoint': bucket(ns, d),
            'object.store.local.bytes': 1,
            'metrics.open': True,
            'wal.rotation.ms': 2000,
            'wal.rotation.size': 8_000_000,
        }
        helm(ns, 'install', **store, config=config)
        ns.wait_ready(3)
        ns.kubectl('create', 'configmap', 'chronik-id', f'--from-literal=id={nodes.identity(ns, "cluster.id")}')
        with Traffic('chronik.store.svc:9092', nodes.login(ns)) as t:
            wait(
                lambda: all(
                    re.search('(?m)^chronik_store_evicted_bytes_total [1-9]', ns.http(pod, '/metrics')[1])
                    for pod in PODS
                ),
                'no records leave the disks',
            )
            ns.lose_volume('chronik-1')
            nodes.wait_whole(ns, 3)
        for pod in PODS:
            ns.exec(pod, 'chronikd', 'backup', 'now')
        ns.lose_volume(*PODS)
        uninstall(ns)
        ns.kubectl('delete', 'pvc', '-l', 'app=chronik')
        helm(ns, 'install', **store, replicas=1, config={**config, 'recover.from': 's3://events/chronik'})
        ns.wait_ready(1)
        uninstall(ns)
        helm(ns, 'install', **store, config=config)
        nodes.wait_whole(ns, 3)
        t.read_back()


pytestmark = kube.isolated(s3_server, lambda: need(kcat='kcat'))


@pytest.fixture(scope='module', autouse=True)
def prepared():
    global k
    with kube.Kubernetes(dict.fromkeys(('chronik', 'chronik:2'), kube.image_root())) as k:
        yield
