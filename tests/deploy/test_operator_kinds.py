"""The operator as a pod of operator.yaml: the example, topics, users, TLS, a single node, specs that are refused, and a second installation."""

import contextlib
import json
import pathlib
import re
import ssl
import urllib.request

import kube
import nodes
import operating
import pytest
from fixtures import issue, put_secret, refusal
from kube import wait
from nodes import PODS
from operating import MANIFESTS, Resource, one_out_at_most
from traffic import Traffic, kafka

from lib.messages import call
from lib.security import connect
from lib.tokens import accepted, delegate

CLUSTER, SINGLE = {'name': 'chronik'}, {'name': 'chronik', 'kind': 'ChronikStandalone'}


def login(ns, user):
    return {
        f'sasl.{key}' if key in ('username', 'password') else key: value
        for key, value in ns.secret(f'{user}-credentials').items()
    }


def expect_write(options, topic, result):
    """Waits until a new producer gets this result: a change takes a moment to reach all nodes."""

    def write():
        results.clear()
        producer = kafka().Producer(
            {**options, 'log_level': 0, 'message.timeout.ms': 20000, 'error_cb': lambda e: results.append(e.name())}
        )
        producer.produce(topic, b'x', on_delivery=lambda e, _: results.append(e.name() if e else 'written'))
        while not results:
            producer.poll(1)
        return result in results

    results = []
    wait(write, lambda: f'a write to {topic} gives {results}, not {result}')


def acl(name, *operations, kind='topic', effect='Allow'):
    return {'resource': {'type': kind, 'name': name}, 'operations': operations, 'effect': effect}


def test_the_example_and_its_user(_):
    with k.namespace('example') as ns:
        ns.kubectl('apply', '-f', f'{MANIFESTS}/chronik-cluster-example.yaml')
        ns.kubectl('wait', '--for=condition=Ready', '--timeout=300s', 'ccl/chronik', 'ctopic/orders', 'cuser/shop')
        Resource(ns, 'Topic', 'wages').create(clusterRef=CLUSTER).wait('Ready')
        Resource(ns, 'Topic', 'wages').change(replicationFactor=1).wait('Conflict', 'has 3 replicas')
        user, first = Resource(ns, 'User', 'shop'), login(ns, 'shop')
        expect_write(first, 'orders', 'written')
        expect_write(first, 'wages', 'TOPIC_AUTHORIZATION_FAILED')
        expect_write({**first, 'sasl.password': 'wrong'}, 'orders', '_AUTHENTICATION')

        acls = [
            acl('*', 'Write'),
            acl('orders', 'Write', effect='Deny'),
            acl('', 'Describe', kind='cluster'),
            acl('pay', 'All', kind='transactionalId'),
        ]
        assert user.change(authorization={'acls': acls}).wait('Ready')['aclCount'] == 4
        expect_write(first, 'orders', 'TOPIC_AUTHORIZATION_FAILED')
        expect_write(first, 'wages', 'written')
        user.change(authorization={'acls': [acl('orders', 'Write')]}).wait('Ready')
        expect_write(first, 'wages', 'TOPIC_AUTHORIZATION_FAILED')

        user.change(
            authentication={'type': 'sasl-scram-sha-512', 'passwordSecret': {'name': 'mine', 'key': 'word'}}
        ).wait('Error', 'mine')
        for password in 'the second', 'the third', 'from a file\n':
            put_secret(ns, 'mine', {'word': password})
            expect_write(
                {**first, 'sasl.mechanism': 'SCRAM-SHA-512', 'sasl.password': password.strip()}, 'orders', 'written'
            )
        expect_write(first, 'orders', '_AUTHENTICATION')
        last = login(ns, 'shop')
        user.delete()
        expect_write(last, 'orders', '_AUTHENTICATION')
        wait(lambda: not ns.get('secrets', 'shop-credentials'), 'the Secret of a deleted user stays')

        Resource(ns, 'User', 'chronik-operator').create(clusterRef=CLUSTER).wait('Conflict', 'choose another')
        put_secret(ns, 'bank-credentials', {'password': 'of another program'})
        bank = Resource(ns, 'User', 'bank').create(clusterRef=CLUSTER)
        bank.wait('Conflict', 'exists already')
        Resource(ns, 'Cluster').delete()
        bank.delete()
        assert ns.secret('bank-credentials') == {'password': 'of another program'}


def test_a_new_node_has_a_login_and_a_token_outlives_a_change_of_mechanism(_):
    def token_works():
        with contextlib.closing(connect(address)) as c:
            return accepted(delegate(c, token))

    with k.namespace('token') as ns:
        Resource(ns, 'Standalone').create(config={'delegation.token.secret.key': 'hush-hush'}).wait('Running')
        assert not nodes.admits_anonymous(ns)
        secret, address = ns.secret('chronik'), f'{ns.pod("chronik-0").sandbox.ip}:9092'

        put_secret(ns, 'mine', {'word': 'secret'})
        authentication = {'type': 'sasl-scram-sha-256', 'passwordSecret': {'name': 'mine', 'key': 'word'}}
        user = Resource(ns, 'User', 'shop').create(clusterRef=SINGLE, authentication=authentication)
        user.wait('Ready')
        with contextlib.closing(connect(address, 'shop')) as c:
            token = call(c, 'CreateDelegationToken', 3)
        assert token_works()

        old = login(ns, 'shop')
        user.change(authentication={'type': 'sasl-scram-sha-512'}).wait('Ready')
        expect_write(old, 'orders', '_AUTHENTICATION')
        assert token_works()

        user.delete()
        assert not token_works() and ns.secret('chronik') == secret


def test_a_running_listener_stays_anonymous(_):
    with k.namespace('kept') as ns:
        node = Resource(ns, 'Standalone').create(insecure=True)
        node.wait('Running')
        pod = ns.pod('chronik-0')

        # The operator of 0.1.6 made these objects without `insecure`, and wrote no annotation.
        node.change(paused=True, insecure=None).wait('Paused')
        ns.kubectl('annotate', 'statefulset', 'chronik', 'chronik.io/kept-anonymous-')
        node.change(paused=False).wait('Running')
        Resource(ns, 'Topic', 'orders').create(clusterRef=SINGLE).wait('Ready')
        node.change(serviceType='NodePort').wait('Error', 'has no logins')
        node.change(serviceType=None).wait('Running')
        assert ns.pod('chronik-0') is pod and nodes.admits_anonymous(ns)

        node.change(insecure=True).wait('Running')
        node.change(insecure=None).wait('Running')
        assert not nodes.admits_anonymous(ns)
        Resource(ns, 'Topic', 'orders').change(partitions=9).wait('Ready')

        node.change(insecure=True).wait('Running')
        assert nodes.admits_anonymous(ns)


def test_a_renewed_certificate(d):
    names = 'DNS:*.chronik-nodes.safe.svc,DNS:chronik.safe.svc'
    with k.namespace('safe') as ns:
        issue(ns, d, 'nodes', names)
        cluster = Resource(ns, 'Cluster').create(
            tls={'secret': 'nodes'},
            listeners=[{'name': 'kafka', 'port': 9093, 'tls': True, 'sasl': True}],
            config={'tls.reload.ms': '500'},
            updateStrategy={'restartDelaySecs': 1},
        )
        Resource(ns, 'User', 'shop').create(
            clusterRef=CLUSTER, authorization={'acls': [acl('*', 'All'), acl('*', 'Read', kind='group')]}
        ).wait('Ready')
        cluster.wait('Running')
        with (
            Traffic('chronik.safe.svc:9093', {**login(ns, 'shop'), 'ssl.ca.location': f'{d}/ca.crt'}) as t,
            one_out_at_most(ns, PODS),
        ):
            before, renewed = nodes.starts(ns), issue(ns, d, 'nodes', names)
            wait(
                lambda: all(ssl.get_server_certificate((ns.pod(pod).sandbox.ip, 9093)) == renewed for pod in PODS),
                'the old certificate stays',
            )
            t.flows()
            assert nodes.starts(ns) == before
            cluster.change(unifiedApiPort=7000).wait('Running')
            assert all(ns.http(pod, '/health', port=7000)[0] == 200 for pod in PODS)


def test_topics_on_a_single_node(_):
    def options(name):
        (answer,) = admin.describe_configs([kafka('.admin').ConfigResource('topic', name)]).values()
        return {key: option.value for key, option in answer.result().items() if option.source == 1}

    def topics():
        return {name: len(topic.partitions) for name, topic in admin.list_topics(timeout=60).topics.items()}

    with k.namespace('single') as ns:
        early = Resource(ns, 'Topic', 'early').create(
            clusterRef=SINGLE, topicName='Early_1', partitions=2, replicationFactor=3, deletionPolicy='delete'
        )
        early.wait('Pending', 'there is no ChronikStandalone')
        node = Resource(ns, 'Standalone').create(
            insecure=True, kafkaPort=9000, serviceAnnotations={'team': 'shop'}, walProfile='auto', metricsPort=9100
        )
        node.wait('Running')
        assert ns.get('services', 'chronik')['metadata']['annotations'] == {'team': 'shop'}
        with Traffic('chronik.single.svc:9000', config={'retention.ms': '-1'}) as t:
            admin = kafka('.admin').AdminClient(t.options)
            early.wait('Ready')
            early.change(partitions=3).wait('Ready')
            early.change(partitions=1).wait('Conflict', 'none can be removed')
            assert topics()['Early_1'] == 3
            early.delete()

            topic = Resource(ns, 'Topic', 'traffic').create(
                clusterRef=SINGLE, searchable=True, config={'max.message.bytes': '5000'}
            )
            assert topic.wait('Ready')['currentPartitions'] == 6 and 'finalizers' not in topic.get()['metadata']
            assert options('traffic') == {'retention.ms': '-1', 'searchable': 'true', 'max.message.bytes': '5000'}
            topic.change(config={'max.message.bytes': 'many'}).wait('Error', 'max.message.bytes')
            topic.change(config=None).wait('Ready')
            assert options('traffic') == {'retention.ms': '-1', 'searchable': 'true'}
            by_hand = kafka('.admin').ConfigEntry(
                'searchable', 'false', incremental_operation=kafka('.admin').AlterConfigOpType.SET
            )
            (answer,) = admin.incremental_alter_configs(
                [kafka('.admin').ConfigResource('topic', 'traffic', incremental_configs=[by_hand])]
            ).values()
            answer.result()
            wait(lambda: options('traffic')['searchable'] == 'true', 'a change by hand stays')

            twin = Resource(ns, 'Topic', 'twin').create(clusterRef=SINGLE, topicName='traffic', deletionPolicy='delete')
            twin.wait('Conflict', 'the older ChronikTopic traffic')
            twin.delete()
            topic.delete()
            assert 'traffic' in topics() and 'Early_1' not in topics()
            Resource(ns, 'User', 'shop').create(clusterRef=SINGLE).wait('Conflict', 'has no logins')
            Resource(ns, 'User', 'shop').delete()

            Resource(ns, 'Cluster').create().wait('Error', 'does not belong to this resource')
            listeners = [{'name': 'kafka', 'port': 9000}]
            node.change(insecure=None, listeners=listeners).wait('Error', 'set insecure: true')
            node.change(insecure=True, serviceType='NodePort', image='chronik:2').wait('Running')
            assert (
                ns.pod('chronik-0').wanted['image'] == 'chronik:2'
                and ns.get('services', 'chronik')['spec']['type'] == 'NodePort'
            )
            assert ns.get('statefulsets', 'chronik')['metadata']['generation'] == 2


def test_a_deleted_topic_is_restored(_):
    def apply(**spec):
        return topic.create(clusterRef=CLUSTER, partitions=6, deletionPolicy='delete', **spec)

    def deleted():
        return [entry['id'] for entry in admin('GET', 'deleted-topics')['topics']]

    def admin(method, path):
        address = f'http://{ns.pod("chronik-0").sandbox.ip}:6092/admin/{path}'
        request = urllib.request.Request(
            address, method=method, headers={'X-API-Key': ns.secret('chronik')['admin-key']}
        )
        with urllib.request.urlopen(request, timeout=60) as answer:
            return json.load(answer)

    with k.namespace('undo') as ns:
        Resource(ns, 'Cluster').create(config={'undo.ms': '86400000'}).wait('Running')
        topic = Resource(ns, 'Topic', 'traffic')
        first = apply().wait('Ready')['topicId']
        with Traffic('chronik.undo.svc:9092', nodes.login(ns, 'chronik-operator')) as t:
            pass
        topic.delete()
        (old,) = deleted()
        assert (
            apply().wait('Ready', f'the topic {old} with {len(t.acknowledged)} records was deleted')['topicId'] != first
        )
        expect_write(t.options, 'traffic', 'written')
        topic.change(restoreTopicId=old).wait('Conflict', 'a newer topic traffic has')

        topic.change(restoreTopicId=None, deletionPolicy='purge').wait('Ready')
        topic.delete()
        assert deleted() == [old]
        apply().wait('Ready', old)
        topic.change(restoreTopicId=old).wait('Ready', f'is restored with {len(t.acknowledged)} records')
        wait(
            lambda: (status := topic.wait('Ready'))['topicId'] == first and 'DeletedTopic' not in str(status),
            'the empty topic stays',
        )
        t.read_back()

        topic.change(config={'retention.ms': '1'}).wait(
            'Ready', f'retention.ms=1 deletes about {len(t.acknowledged)} of {len(t.acknowledged)} records'
        )
        admin('DELETE', 'topics/traffic')
        wait(lambda: topic.wait('Ready')['topicId'] != first, 'no empty topic is made')
        assert old in deleted()


def test_the_name_of_another_program(_):
    with k.namespace('taken') as ns:
        put_secret(ns, 'bank', {'token': 'of another program'})
        ns.kubectl('create', 'service', 'clusterip', 'web', '--tcp=80')
        Resource(ns, 'Cluster', 'web').create().wait('Error', 'Service web: it does not belong')
        assert ns.kubectl('get', 'statefulsets,networkpolicies,pdb,secrets', '-oname').split() == ['secret/bank']
        bank = Resource(ns, 'Standalone', 'bank').create()
        bank.wait('Error', 'Secret bank: it does not belong')
        assert ns.secret('bank') == {'token': 'of another program'}
        put_secret(ns, 'bank', {'admin-key': 'a-key-that-comes-from-a-file\n'})
        bank.wait('Running')


def test_refused_specs(_):
    with k.namespace('wrong') as ns:
        Resource(ns, 'AutoScaler').create(clusterRef=CLUSTER, maxReplicas=7).wait('NotSupported')
        Resource(ns, 'Cluster').create(
            paused=True,
            vectorSearch={'enabled': True, 'model': 'any'},
            tolerations=[{'operator': 'Exists'}],
            listeners=[{'name': 'web', 'port': 443, 'type': 'ingress'}],
        ).wait('Paused', 'the ingress listener web, vectorSearch')
        Resource(ns, 'Topic').create(clusterRef=CLUSTER).wait('Pending', 'paused')
        for kind, spec, text in (
            ('ccl', {'replicas': 2}, 'greater than or equal to 3'),
            ('ccl', {'replicationFactor': 4}, 'exceeds replicas'),
            ('ccl', {'storage': {'size': '50G'}}, 'cannot shrink'),
            ('ccl', {'storage': {'storageClass': 'other'}}, 'only the size'),
            ('ccl', {'walPort': 1}, 'cannot change'),
            ('ctopic', {'topicName': 'other'}, 'cannot be renamed'),
            ('ctopic', {'clusterRef': {'name': 'other'}}, 'cannot change'),
        ):
            assert text in refusal(
                ns.kubectl, 'patch', kind, 'chronik', '--type=merge', '-p', json.dumps({'spec': spec})
            )
        assert not ns.get('statefulsets')


def test_a_size_is_taken_back_after_a_failed_growth(_):
    with k.namespace('fixed') as ns:
        k.api.call(
            'POST',
            '/apis/storage.k8s.io/v1/storageclasses',
            {'metadata': {'name': 'fixed'}, 'provisioner': 'test/folders'},
        )
        node = Resource(ns, 'Standalone').create(storage={'size': '5Gi', 'storageClass': 'fixed'})
        node.wait('Running')
        assert node.change(storage={'size': '9Gi'}).wait('Error', 'resize')['volumeSize'] == '5Gi'
        assert 'cannot shrink' in refusal(
            ns.kubectl, 'patch', 'csa', 'chronik', '--type=merge', '-p', '{"spec": {"storage": {"size": "4Gi"}}}'
        )
        node.change(storage={'size': '5Gi'}).wait('Running')


def test_a_second_installation_loses_nothing(_):
    def create_dependents():
        topic.create(clusterRef=SINGLE, partitions=6, deletionPolicy='delete').wait('Ready')
        user.create(clusterRef=SINGLE, authorization={'acls': [acl('*', 'All'), acl('*', 'Read', kind='group')]}).wait(
            'Ready'
        )

    def check():
        assert topic.wait('Ready')['topicId'] == topic_id and login(ns, 'shop') == password
        t.read_back()

    def remove_operator():
        system.kubectl('delete', 'deployment', 'chronik-operator')  # first, or its log would show missing rights
        wait(lambda: not system.get('pods'), 'the operator stays')
        k.kubectl(
            'delete', '-f-', '--ignore-not-found', input=DEPLOYMENT.split('\n---\n', 2)[2]
        )  # all but the namespace, which the script owns

    def wait_gone(*kinds):
        wait(lambda: not any(kind in k.kubectl('get', 'crd', '-oname') for kind in kinds), f'{kinds} stay')

    with k.namespace('again') as ns:
        node, topic, user = Resource(ns, 'Standalone'), Resource(ns, 'Topic', 'traffic'), Resource(ns, 'User', 'shop')
        node.create(listeners=[{'name': 'kafka', 'port': 9092, 'sasl': True}]).wait('Running')
        create_dependents()
        topic_id, password = topic.wait('Ready')['topicId'], login(ns, 'shop')
        with Traffic('chronik.again.svc:9092', password) as t:
            pod = ns.pod('chronik-0')
            remove_operator()
            t.flows()
            assert ns.ready() == ['chronik-0'] and ns.pod('chronik-0') is pod

        # The deletions stay pending, and the next operator finds a new cluster resource. An earlier release has made the Secret.
        owner = {
            'apiVersion': 'chronik.io/v1alpha1',
            'kind': 'ChronikUser',
            'name': 'shop',
            'uid': user.get()['metadata']['uid'],
            'controller': True,
        }
        ns.kubectl(
            'patch',
            'secret',
            'shop-credentials',
            '--type=merge',
            '-p',
            json.dumps({'metadata': {'annotations': None, 'ownerReferences': [owner]}}),
        )
        ns.kubectl('delete', 'csa,ctopic,cuser', '--all', '--wait=false')
        wait(lambda: not ns.get('pods'), 'the node stays')
        node.create(listeners=[{'name': 'kafka', 'port': 9092, 'sasl': True}])
        operating.install(k, DEPLOYMENT)
        node.wait('Running')
        wait(lambda: not ns.kubectl('get', 'ctopic,cuser', '-oname'), 'the old deletions stay')
        create_dependents()
        check()

        # The operator may see these kinds go before those of the clusters.
        k.kubectl('delete', 'crd', 'chroniktopics.chronik.io', 'chronikusers.chronik.io', '--wait=false')
        wait_gone('chroniktopics', 'chronikusers')
        remove_operator()
        operating.install(k, DEPLOYMENT)
        create_dependents()
        check()


DEPLOYMENT = (
    pathlib.Path(MANIFESTS, 'operator.yaml')
    .read_text()
    .replace('--namespace=', '--namespace=\n            - --resync=3s')
)


pytestmark = kube.isolated(operating.image)


@pytest.fixture(scope='module', autouse=True)
def prepared():
    global k, system
    OPERATOR = operating.image()
    IMAGES = {**dict.fromkeys(('chronik', 'chronik:2'), kube.image_root()), 'chronik-operator': OPERATOR}
    with kube.Kubernetes(IMAGES) as k, k.namespace('chronik-system') as system:
        operating.install(k, DEPLOYMENT)
        system.wait_ready(1)
        yield
        for pod in system.history():
            assert not re.search(operating.FAULT, log := (pod.folder / 'log').read_text()), log
