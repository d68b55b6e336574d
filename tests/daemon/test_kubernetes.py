"""examples/kubernetes is what Kubernetes takes: each object fits its published schema, labels and ports meet, chronikd accepts its options, and
answers where the probes ask. The schemas come with kubernetes-validate, from PyPI, in a directory of its own."""

import glob
import os
import re
import subprocess
import sys
import urllib.request

from lib import ROOT, Daemon, clean_env, run
from lib.bare import pypi

MODULES = pypi('kubernetes-validate==1.37.0')
sys.path.append(MODULES)
import yaml

FILES = sorted(glob.glob(f'{ROOT}/examples/kubernetes/*.yaml'))


def objects(path, kind):
    with open(path) as f:
        return [o for o in yaml.safe_load_all(f) if o['kind'] == kind]


def node(path):
    (found,) = objects(path, 'StatefulSet')
    return found, found['spec']['template'], found['spec']['template']['spec']['containers'][0]


def options(path):
    """The container's variables and arguments, as a pod gets them."""
    values = {}
    given = {'fieldRef': 'default', 'secretKeyRef': 'a-secret-that-is-long-enough'}
    for e in node(path)[2]['env']:
        if 'configMapKeyRef' in e.get('valueFrom', {}):
            continue  # the cluster's id, which a first start lacks
        values[e['name']] = re.sub(r'\$\((\w+)\)', lambda m: values[m[1]], e.get('value') or given[min(e['valueFrom'])])
    return values, node(path)[2]['args']


def test_schemas(_):
    assert len(FILES) == 2
    r = subprocess.run(
        [f'{MODULES}/bin/kubernetes-validate', '--strict', '--no-warn', *FILES],
        env=clean_env(PYTHONPATH=MODULES),
        capture_output=True,
        text=True,
        check=False,
    )
    assert r.returncode == 0, r.stdout + r.stderr


def test_what_belongs_together(_):
    for path in FILES:
        state, pod, container = node(path)
        labels, ports = pod['metadata']['labels'], {p['containerPort'] for p in container['ports']}
        assert state['spec']['serviceName'] in [s['metadata']['name'] for s in objects(path, 'Service')]
        for o in objects(path, 'Service'):
            assert (
                o['spec']['selector'].items() <= labels.items() and {p['port'] for p in o['spec']['ports']} <= ports
            ), o
        for o in objects(path, 'PodDisruptionBudget'):
            assert o['spec']['selector']['matchLabels'].items() <= labels.items()
        for o in objects(path, 'NetworkPolicy'):
            assert {p['port'] for rule in o['spec']['ingress'] for p in rule['ports']} == ports
        assert {m['name'] for m in container['volumeMounts']} == {
            c['metadata']['name'] for c in state['spec']['volumeClaimTemplates']
        }


def test_the_nodes_of_the_cluster(_):
    """Their names are those that Kubernetes gives to the pods."""
    state, _, _ = node(f'{ROOT}/examples/kubernetes/three.yaml')
    pattern = options(f'{ROOT}/examples/kubernetes/three.yaml')[0]['CHRONIK_CLUSTER_PEERS_PATTERN']
    assert (
        pattern == f'{state["metadata"]["name"]}-{{n}}.{state["spec"]["serviceName"]}.default.svc:9092:9291:5001'
        and state['spec']['replicas'] == 3
    )


def test_options_and_probes(d):
    for path in FILES:
        values, _ = options(path)
        r = run('config', '--node-id', '1', env=clean_env(**values))  # a pod has its number in its host name
        assert r.returncode == 0, r.stderr
    values, args = options(f'{ROOT}/examples/kubernetes/one.yaml')
    assert args == ['start']
    os.makedirs(f'{d}/data/lost+found')  # as on a volume
    with Daemon(f'{d}/data', env=clean_env(**values)) as b:
        for probe in ('startupProbe', 'livenessProbe', 'readinessProbe'):
            where = node(f'{ROOT}/examples/kubernetes/one.yaml')[2][probe]['httpGet']['path']
            with urllib.request.urlopen(f'http://{b.addresses["http"]}{where}', timeout=20) as answer:
                assert answer.status == 200
