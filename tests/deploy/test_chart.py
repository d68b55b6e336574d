"""The chart's output, without Kubernetes."""

import json
import os
import pathlib
import re
import subprocess

import kube
import pytest

from lib import ROOT


def helm(action, values, *more):
    return subprocess.run(
        ['helm', action, kube.CHART, '-f-', *more],
        input=values if isinstance(values, str) else json.dumps(values),
        capture_output=True,
        text=True,
        check=False,
    )


def render(template, **values):
    r = helm('template', values, '-s', f'templates/{template}.yaml')
    assert r.returncode == 0, r.stderr
    return r.stdout


def options(**values):
    found = re.findall(r'name: CHRONIK_(\w+)\n +value: "(.*)"', render('statefulset', **values))
    assert len(found) == len(dict(found)), found
    return dict(found)


def recipe(heading):
    return re.search(f'(?s)# {heading}\n.*?```yaml(.*?)```', pathlib.Path(kube.CHART, 'README.md').read_text())[1]


def test_the_defaults_and_the_readme_pass_the_linter(_):
    for values in {}, {'replicas': 1}, recipe('Values'), recipe('AKS'), recipe('OpenShift'):
        for r in helm('lint', values, '--strict'), helm('template', values):
            assert r.returncode == 0, r.stdout + r.stderr


def test_the_examples_come_from_the_chart(_):
    for name in 'one', 'three':
        path = f'examples/kubernetes/{name}.yaml'
        rendered = subprocess.check_output([f'{ROOT}/tools/deploy/render-example', name], text=True)
        assert rendered == pathlib.Path(ROOT, path).read_text(), f'run: tools/deploy/render-example {name} >{path}'


def test_a_listener_has_a_login_unless_it_is_insecure(_):
    inside, outside = {'name': 'a', 'port': 1}, {'name': 'b', 'port': 2, 'type': 'nodeport', 'nodePortBase': 30092}
    insecure = {**inside, 'insecure': True}
    for values, protocols, user in (
        ({}, 'KAFKA:SASL_PLAINTEXT', 'admin'),
        ({'replicas': 1, 'tls': {'secret': 'tls'}}, 'KAFKA:SASL_SSL', 'admin'),
        ({'users': ['shop']}, 'KAFKA:SASL_PLAINTEXT', 'shop'),
        ({'listeners': [insecure]}, 'A:PLAINTEXT', None),
        ({'listeners': [insecure], 'users': ['shop']}, 'A:SASL_PLAINTEXT', 'shop'),
        ({'listeners': [insecure, outside]}, 'A:PLAINTEXT,B:SASL_PLAINTEXT', 'admin'),
        ({'listeners': [{**inside, 'sasl': True}]}, 'A:SASL_PLAINTEXT', None),
    ):
        found = options(**values)
        assert found['LISTENER_SECURITY_PROTOCOL_MAP'] == protocols, values
        assert found.get('SASL_USERS') == (user and f'{user}:$(PASSWORD_0)'), values
        assert re.findall(r'password-(\w+): "[\w+/=]{44}"', render('secret', **values)) == ([user] if user else [])


def test_nodes_share_a_secret_and_never_choose_clear_text(_):
    for tls, expected in ({}, {}), ({'secret': 'tls', 'betweenNodes': False}, {}), ({'secret': 'tls'}, {'SSL'}):
        assert {value for name, value in options(tls=tls).items() if 'INTER_BROKER' in name} == set(expected)
        assert 'CHRONIK_CLUSTER_SECRET' in render('statefulset', tls=tls)


def test_config_takes_any_spelling_and_large_numbers(_):
    found = options(
        config={'shutdown_timeout_ms': 0, 'log.retention.bytes': 10**12, 'auto-create-topics-enable': False}
    )
    assert (
        found.items()
        >= {
            'SHUTDOWN_TIMEOUT_MS': '0',
            'LOG_RETENTION_BYTES': str(10**12),
            'AUTO_CREATE_TOPICS_ENABLE': 'false',
        }.items()
    ), found


def test_a_number_is_never_rounded(_):
    for value in 2**53 - 1, str(2**63 - 1):
        assert options(config={'log.retention.ms': value})['LOG_RETENTION_MS'] == str(value)
    for value in 2**53 + 1, 2**63 - 1:
        assert 'in quotes' in helm('template', {'config': {'log.retention.ms': value}}).stderr


def test_the_name_suits_kubernetes(_):
    assert helm('template', {}, '--name-template', 'a' * 52).returncode == 0
    for name in 'a' * 53, 'a.b', '1a':
        assert 'up to 51' in helm('template', {}, '--name-template', name).stderr


def test_a_service_monitor_may_read_the_metrics(_):
    monitor = {'enabled': True, 'labels': {'release': 'prometheus'}}
    assert '"release":"prometheus"' in render('servicemonitor', serviceMonitor=monitor)
    assert options(serviceMonitor=monitor)['METRICS_OPEN'] == 'true' and 'METRICS_OPEN' not in options()


def test_the_shrink_job_uses_tls_whenever_a_listener_does(_):
    plain = {'name': 'plain', 'port': 9092, 'tls': False, 'insecure': True}
    own = {'name': 'own', 'port': 9093, 'tlsSecret': 'of-listener', 'insecure': True}
    for values, expected in (
        ({'listeners': [plain], 'tls': {'secret': 'of-node'}}, []),
        ({'listeners': [plain, own], 'tls': {'secret': 'of-node'}}, ['CHRONIK_TLS_CA_CERT', 'of-node']),
        ({'listeners': [plain, own]}, ['CHRONIK_TLS_CERT', 'of-listener']),
    ):
        assert re.findall(r'CHRONIK_TLS_\w+|of-node|of-listener', render('shrink', **values)) == expected, values


def test_pods_get_labels_and_their_token(_):
    labels = '      labels:\n        app: "release-name"\n        "azure.workload.identity/use": "true"\n'
    for values in recipe('AKS'), {'podLabels': {'azure.workload.identity/use': True}}:
        text = helm('template', values).stdout
        assert labels in text and text.count('azure.workload') == 1, text
    assert 'Take it out of podLabels' in helm('template', {'podLabels': {'app': 'other'}}).stderr
    assert 'automountServiceAccountToken: true' in render('statefulset', automountServiceAccountToken=True)


def test_openshift_may_choose_the_user(_):
    text = helm('template', recipe('OpenShift')).stdout
    assert text.count('runAsNonRoot: true') == 2, 'the nodes and the Job have it'
    assert not re.search(
        '(runAsUser|runAsGroup|fsGroup):', text + pathlib.Path(ROOT, 'tools/deploy/k8s/operator.yaml').read_text()
    )


def test_mistakes_are_refused(_):
    def listener(**fields):
        return {'listeners': [{'name': 'out', 'port': 9094, **fields}]}

    for values, words in (
        ({'replicas': 2}, 'replicas'),
        ({'replicas': 129}, 'replicas'),
        ({'user': ['shop']}, "'user' not allowed"),
        ({'users': ['a:b']}, 'users'),
        ({'config': {'cluster.secret': 'x'}}, 'existingSecret'),
        (listener(port=6092), 'in use'),
        (listener(name='http'), 'in use'),
        (listener(tls=True), 'no certificate'),
        (listener(sasl=False), 'insecure: true'),
        (listener(type='nodeport', nodePortBase=30092, sasl=False), 'insecure: true'),
        ({**listener(type='nodeport', nodePortBase=30092, sasl=False), 'users': ['shop']}, 'insecure: true'),
        (listener(type='nodeport', insecure=True), 'nodePortBase'),
        (listener(type='loadbalancer', insecure=True, host='one'), 'host for each pod'),
    ):
        r = helm('template', values)
        assert r.returncode and words in r.stderr, (values, r.stderr)
    assert (
        render('services', **listener(type='nodeport', nodePortBase=30092, insecure=True)).count('type: NodePort') == 3
    )


@pytest.fixture(scope='module', autouse=True)
def prepared():
    os.environ['KUBECONFIG'] = os.devnull
    kube.install_programs()
