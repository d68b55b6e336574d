"""Builds and runs tools/operator, and reads and writes its resources."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import threading

import kube

from lib import ROOT, Failed

SOURCE, MANIFESTS = f'{ROOT}/tools/operator', f'{ROOT}/tools/deploy/k8s'
FAULT = 'panic|forbidden: User'  # in the operator's log
# One set of flags for all commands, so that Kubernetes' libraries are compiled once, and without optimization.
GO_ENV = {
    'CGO_ENABLED': '0',
    'GOGC': '400',
    'GOFLAGS': "-buildvcs=false '-gcflags=all=-N -l -dwarf=false' '-ldflags=-s -w'",
}


def run(*argv):
    r = subprocess.run(argv, cwd=SOURCE, env={**os.environ, **GO_ENV}, capture_output=True, text=True, check=False)
    assert r.returncode == 0, r.stdout + r.stderr
    return r.stdout


def download():
    if not shutil.which('go') or subprocess.run(['go', 'mod', 'download'], cwd=SOURCE, check=False).returncode:
        kube.skip("Go 1.26 or the operator's modules are missing")


def image_root():
    """Each file of tests has its own, since they run side by side."""
    return f'{ROOT}/build/roots/{pathlib.Path(os.environ["PYTEST_CURRENT_TEST"].split("::")[0]).stem}'


def image():
    """Has the files and the entry point of the Dockerfile's last stage."""
    stage = pathlib.Path(SOURCE, 'Dockerfile').read_text().split('FROM scratch')[1]
    if not kube.ISOLATED:
        download()
        for built, source, target in re.findall(r'(?m)^COPY (--from=build )?(\S+) (\S+)$', stage):
            if built:
                run('go', 'build', '-o', image_root() + target, '.')
            else:
                shutil.rmtree(image_root() + target, ignore_errors=True)
                shutil.copytree(f'{ROOT}/{source}', image_root() + target)
    return kube.Image(image_root(), json.loads(re.search('ENTRYPOINT (.*)', stage)[1]), (), {})


def install(k, manifests):
    k.kubectl('apply', '-f', f'{MANIFESTS}/crds.yaml', '-f-', input=manifests)
    kube.wait(lambda: k.kubectl('wait', 'crd', '--all', '--for=condition=Established'), 'the kinds are not served')
    kube.wait(
        lambda: k.kubectl('api-resources', '--api-group=chronik.io', '-oname').count('.chronik.io') == 5,
        'the kinds are not listed',
    )


class Operator:
    """A process with the rights that `for-namespace` gives it. It is killed after each step, and `steps` lists these."""

    def __init__(self, ns):
        self.ns, self.chart, self.steps, self.log, self.stopped = ns, kube.CHART, [], [], False

    def __enter__(self):
        documents = run(f'{MANIFESTS}/for-namespace', self.ns.name).split('\n---\n')
        install(self.ns.kubernetes, '\n---\n'.join(text for text in documents if 'kind: Deployment' not in text))
        self.argv = [
            f'{image_root()}/usr/bin/chronik-operator',
            re.search(r'--namespace=\w+', documents[-1])[0],
            '--resync=3s',
            '--kubeconfig',
            self.ns.kubernetes.kubeconfig_of(self.ns.name, 'chronik-operator'),
        ]
        self.thread = threading.Thread(target=self.supervise, daemon=True)
        self.thread.start()
        return self

    def __exit__(self, failure, *_):
        self.stopped = True
        while self.thread.is_alive():
            self.process.kill()
            self.thread.join(0.2)
        if failure:
            print(self.steps, *[line for line in self.log if '"Starting ' not in line][-10:], sep='\n')
        assert not (bad := [line for line in self.log if re.search(FAULT, line)]), bad[0]

    def supervise(self):
        while not self.stopped:
            with subprocess.Popen(
                [*self.argv, '--chart', self.chart], env={}, stderr=subprocess.PIPE, text=True
            ) as self.process:
                for line in self.process.stderr:
                    self.log.append(line.rstrip())
                    if step := re.search(r'"step":"(\w+)","n":(\d+)', line):
                        if new := self.steps[-1:] != [name := ' '.join(step.groups())]:
                            self.steps.append(name)
                    elif '"refusal":null' in line or (
                        '"refusal"' in line and new
                    ):  # it survives a repeated refusal, and reports it
                        self.process.kill()
            self.stopped |= self.process.returncode > 0

    def take_steps(self):
        steps, self.steps = self.steps, []
        return steps


class Resource:
    def __init__(self, ns, kind, name='chronik'):
        self.api, self.kind, self.name = ns.api, f'Chronik{kind}', name
        self.path = f'/apis/chronik.io/v1alpha1/namespaces/{ns.name}/{self.kind.lower()}s'

    def create(self, **spec):
        self.api.call(
            'POST',
            f'{self.path}?fieldValidation=Strict',
            {'apiVersion': 'chronik.io/v1alpha1', 'kind': self.kind, 'metadata': {'name': self.name}, 'spec': spec},
        )
        return self

    def change(self, **spec):
        self.api.call('PATCH', f'{self.path}/{self.name}?fieldValidation=Strict', {'spec': spec})
        return self

    def get(self):
        return self.api.call('GET', f'{self.path}/{self.name}')

    def delete(self):
        self.api.call('DELETE', f'{self.path}/{self.name}')
        kube.wait(
            lambda: all(item['metadata']['name'] != self.name for item in self.api.call('GET', self.path)['items']),
            lambda: f'{self.get()} stays',
        )

    def wait(self, phase, text=''):
        """Returns the status for the newest spec, once it has this phase, and this text in a condition."""

        def reached():
            item = self.get()
            status = item['status']
            return (
                (status['observedGeneration'], status['phase']) == (item['metadata']['generation'], phase)
                and text in str(status['conditions'])
                and status
            )

        return kube.wait(reached, lambda: f'{self.name} is not {phase} with "{text}": {self.get().get("status")}')


@contextlib.contextmanager
def one_out_at_most(ns, pods):
    def watch():
        while not ended.wait(0.05):
            if len(out := set(pods) - set(ns.ready())) > 1:
                seen.append(out)

    ended, seen = threading.Event(), []
    threading.Thread(target=watch, daemon=True).start()
    try:
        yield
    finally:
        ended.set()
    if seen:
        raise Failed(f'a majority was LOST: {seen[0]} were out at once')
