"""Stands in for the kubelets of all machines. Each pod has one container, and a thread that starts, probes, restarts and stops it."""

import base64
import contextlib
import functools
import http.client
import os
import pathlib
import re
import signal
import tempfile
import threading
import time
import traceback

import network
from api import path_of
from container import Container
from volumes import Volumes

TURN_S, RESTART_S = 0.2, 2
CRASHES = (-signal.SIGSEGV, -signal.SIGABRT, -signal.SIGBUS, -signal.SIGILL, -signal.SIGFPE, -signal.SIGTRAP)


class Waiting(Exception):
    """The container cannot start yet. Its arguments are Kubernetes' reason, and a message."""


def now():
    return time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime())


def expand(text, env):
    return re.sub(r'\$\$|\$\((\w+)\)', lambda m: env.get(m[1], m[0]) if m[1] else '$', text)


class Probe:
    """`result` is None until the probe has succeeded once, or has failed often enough. An absent probe has succeeded."""

    def __init__(self, container, name, ip):
        self.spec, self.ip, self.ports = (
            container.get(name),
            ip,
            {p.get('name'): p['containerPort'] for p in container.get('ports', [])},
        )
        self.result, self.failures = None if self.spec else True, 0
        self.due = time.monotonic() + (self.spec or {}).get('initialDelaySeconds', 0)

    def poll(self):
        if self.spec and time.monotonic() >= self.due:
            self.due = time.monotonic() + self.spec['periodSeconds']
            self.failures = 0 if self.succeeds() else self.failures + 1
            if self.failures in (0, self.spec['failureThreshold']):
                self.result = not self.failures
        return self.result

    def succeeds(self):
        get = self.spec['httpGet']
        c = http.client.HTTPConnection(
            self.ip, self.ports.get(get['port'], get['port']), timeout=self.spec['timeoutSeconds']
        )
        with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(c):
            c.request('GET', get['path'])
            return c.getresponse().status < 400


class Pod:
    def __init__(self, kubelet, pod):
        self.kubelet, self.api, self.pod, self.spec = kubelet, kubelet.api, pod, pod['spec']
        self.namespace, self.name, self.uid = (pod['metadata'][k] for k in ('namespace', 'name', 'uid'))
        (self.wanted,) = self.spec['containers']
        self.security = {**self.spec['securityContext'], **self.wanted.get('securityContext', {})}
        self.folder = pathlib.Path(kubelet.directory, 'pods', self.uid)
        (self.folder / 'etc').mkdir(parents=True)
        (self.folder / 'log').touch()
        (self.folder / 'log').chmod(0o666)  # a hook may write to the container's output
        self.sandbox, self.container, self.reported, self.projected, self.restarts = None, None, None, {}, 0

    def grace_s(self):
        """None until the pod is deleted."""
        pod = self.api.get('pods', self.namespace, self.name)
        return (
            pod['metadata'].get('deletionGracePeriodSeconds')
            if pod and pod['metadata']['uid'] == self.uid and not self.api.closed
            else 0
        )

    def run(self):
        hostname = self.spec.get('hostname', self.name)
        sidecar = self.kubelet.sidecars.get(self.namespace, contextlib.nullcontext)
        with contextlib.closing(network.Sandbox(hostname)) as self.sandbox, sidecar(self.sandbox):
            self.addresses = {'podIP': self.sandbox.ip, 'hostIP': network.MACHINES[self.spec['nodeName']]}
            full = (
                f'{hostname}.{self.spec["subdomain"]}.{self.namespace}.svc.cluster.local'
                if 'subdomain' in self.spec
                else ''
            )
            (self.folder / 'etc/hosts').write_text(f'127.0.0.1 localhost\n{self.sandbox.ip} {full} {hostname}\n')
            (self.folder / 'etc/resolv.conf').write_text(network.resolv_conf(self.namespace))
            while self.grace_s() is None and not self.attempt():
                time.sleep(RESTART_S)
        while self.grace_s() is None:
            time.sleep(TURN_S)
        self.api.write(
            'DELETE', path_of('pods', self.pod), {'gracePeriodSeconds': 0, 'preconditions': {'uid': self.uid}}
        )

    def attempt(self):
        """Runs the container once. True: the pod has ended."""
        try:
            self.start()
        except Waiting as e:
            self.report('Pending', {'waiting': dict(zip(('reason', 'message'), e.args))})
            return False
        code = self.supervise()
        if code in CRASHES:
            self.kubelet.faults.append(f'{self.name} has CRASHED with signal {-code}')
        ended = (
            self.grace_s() is not None
            or self.spec['restartPolicy'] == 'Never'
            or (self.spec['restartPolicy'] == 'OnFailure' and not code)
        )
        self.report(
            'Running' if not ended else 'Failed' if code else 'Succeeded',
            {'terminated': {'exitCode': code, 'finishedAt': now()}},
        )
        self.restarts += not ended
        return ended

    def start(self):
        image = self.kubelet.images.get(self.wanted['image'])
        if not image:
            raise Waiting('ImagePullBackOff', f'there is no image {self.wanted["image"]}')
        env, volumes = self.environment(), self.volumes()
        argv = [
            *self.wanted.get('command', image.entrypoint),
            *self.wanted.get('args', () if 'command' in self.wanted else image.cmd),
        ]
        host, port = self.api.address.split(':')
        given = {
            'PATH': '/usr/sbin:/usr/bin:/sbin:/bin',
            'HOSTNAME': self.name,
            'KUBERNETES_SERVICE_HOST': host,
            'KUBERNETES_SERVICE_PORT': port,
        }
        mounts = [
            (volumes[m['name']], m['mountPath'], m.get('readOnly', False)) for m in self.wanted.get('volumeMounts', [])
        ]
        self.container = Container(
            self.folder,
            self.sandbox,
            image,
            [expand(word, env) for word in argv],
            {**given, **image.env, **env},
            self.security,
            mounts,
        )

    def supervise(self):
        """Returns the container's exit code."""
        startup, liveness, readiness = (
            Probe(self.wanted, f'{name}Probe', self.sandbox.ip) for name in ('startup', 'liveness', 'readiness')
        )
        state, stopped_at, hook, signalled = {'running': {'startedAt': now()}}, None, None, False
        while self.container.process.poll() is None:
            self.report('Running', state, bool((startup.result or startup.poll()) and readiness.poll()))
            grace_s = self.grace_s()
            if grace_s is None and (stopped_at or (startup.result and liveness.poll()) is False):
                grace_s = liveness.spec.get('terminationGracePeriodSeconds', self.spec['terminationGracePeriodSeconds'])
            if grace_s is not None:
                hook = hook or self.kubelet.spawn(self.before_stop)
                if not hook.is_alive() and not (
                    signalled and startup.result
                ):  # process 1 loses a signal that comes before its handler
                    self.container.signal(signal.SIGTERM)
                    signalled = True
                stopped_at = stopped_at or time.monotonic()
                if time.monotonic() >= stopped_at + grace_s:
                    self.container.signal(signal.SIGKILL)
            with contextlib.suppress(Waiting):
                self.volumes()
            time.sleep(TURN_S)
        return self.container.process.returncode

    def before_stop(self):
        if 'lifecycle' in self.wanted and self.grace_s() != 0:
            with contextlib.suppress(OSError, ValueError):  # the container has ended, or has not begun
                self.container.exec(*self.wanted['lifecycle']['preStop']['exec']['command'])

    def report(self, phase, state, ready=False):
        if self.reported == (phase, state, ready):
            return
        self.reported = phase, state, ready
        conditions = {'PodScheduled': True, 'Initialized': True, 'ContainersReady': ready, 'Ready': ready}
        self.api.write(
            'PATCH',
            path_of('pods', self.pod) + '/status',
            {
                'metadata': {'uid': self.uid},
                'status': {
                    'phase': phase,
                    **self.addresses,
                    'conditions': [
                        {'type': name, 'status': str(holds), 'lastTransitionTime': now()}
                        for name, holds in conditions.items()
                    ],
                    'containerStatuses': [
                        {
                            'name': self.wanted['name'],
                            'image': self.wanted['image'],
                            'ready': ready,
                            'restartCount': self.restarts,
                            'state': state,
                        }
                    ],
                },
            },
        )

    def data(self, kind, reference):
        """The keys of a Secret or a ConfigMap."""
        name = reference.get('secretName') or reference['name']
        item = self.api.get(f'{kind.lower()}s', self.namespace, name)
        data = (item or {}).get('data', {})
        if not reference.get('optional') and (not item or ('key' in reference and reference['key'] not in data)):
            raise Waiting('CreateContainerConfigError', f'{kind} {name} or its key is missing')
        return {key: base64.b64decode(value).decode() if kind == 'secret' else value for key, value in data.items()}

    def environment(self):
        env = {}
        for source in self.wanted.get('envFrom', []):
            ((kind, reference),) = source.items()
            env.update(self.data(kind.removesuffix('Ref'), reference))
        for variable in self.wanted.get('env', []):
            ((kind, reference),) = variable.get('valueFrom', {None: None}).items()
            if kind == 'fieldRef':
                value = functools.reduce(
                    dict.get, reference['fieldPath'].split('.'), {**self.pod, 'status': self.addresses}
                )
            else:
                value = (
                    self.data(kind.removesuffix('KeyRef'), reference).get(reference['key'])
                    if kind
                    else expand(variable.get('value', ''), env)
                )
            if value is not None:
                env[variable['name']] = value
        return env

    @functools.cached_property
    def account(self):
        path = f'/api/v1/namespaces/{self.namespace}/serviceaccounts/{self.spec["serviceAccountName"]}/token'
        return {
            'token': self.api.call('POST', path, {'spec': {}})['status']['token'],
            'namespace': self.namespace,
            'ca.crt': pathlib.Path(self.api.authority).read_text(),
        }

    def volumes(self):
        """Brings the volumes up to date, and returns their folders by name."""
        folders = {}
        for volume in self.spec.get('volumes', []):
            (kind,) = volume.keys() - {'name'}
            folder = self.folder / 'volumes' / volume['name']
            if kind == 'persistentVolumeClaim':
                folder = self.claim(volume[kind]['claimName'])
            elif kind == 'emptyDir':
                folder.mkdir(parents=True, exist_ok=True)
                folder.chmod(0o777)
            else:
                self.project(
                    folder,
                    self.account if kind == 'projected' else self.data(kind, volume[kind]),
                    volume[kind]['defaultMode'],
                )
            folders[volume['name']] = folder
        return folders

    def claim(self, name):
        claim = self.api.get('persistentvolumeclaims', self.namespace, name)
        if not claim:
            raise Waiting('ContainerCreating', f'there is no claim {name}')
        folder = self.kubelet.volumes.folder(claim)
        if not self.container and 'fsGroup' in self.security:
            os.chown(folder, -1, self.security['fsGroup'])
            os.chmod(folder, 0o2775)
        return folder

    def project(self, folder, files, mode):
        """All files change at once, behind the link ..data."""
        if self.projected.get(folder) == files:
            return
        self.projected[folder] = files
        folder.mkdir(parents=True, exist_ok=True)
        version = pathlib.Path(tempfile.mkdtemp(prefix='..', dir=folder))
        version.chmod(0o755)
        for name, text in files.items():
            (version / name).write_text(text)
            (version / name).chmod(mode)
            os.chown(version / name, 0, self.security.get('fsGroup', 0))
            if not (folder / name).is_symlink():
                (folder / name).symlink_to(f'..data/{name}')
        (folder / '..next').symlink_to(version.name)
        (folder / '..next').replace(folder / '..data')


class Kubelet:
    """`pods` has each pod that ever ran, by uid. `faults` has crashes of containers, and the kubelet's own errors."""

    def __init__(self, api, directory, images):
        self.api, self.directory, self.images = api, directory, images
        self.pods, self.threads, self.faults = {}, [], []
        self.sidecars = {}  # namespace → a context that gets each pod's sandbox, and lasts as long as the pod
        self.volumes, self.proxy = Volumes(api, f'{directory}/volumes'), network.Proxy(api)
        for name, ip in network.MACHINES.items():
            api.call(
                'POST',
                '/api/v1/nodes',
                {
                    'metadata': {'name': name, 'labels': {'kubernetes.io/hostname': name}},
                    'status': {
                        'capacity': {'cpu': '64', 'memory': '256Gi', 'pods': '110'},
                        'addresses': [{'type': 'InternalIP', 'address': ip}],
                        'conditions': [{'type': 'Ready', 'status': 'True'}],
                    },
                },
            )
            api.call('PATCH', f'/api/v1/nodes/{name}', {'spec': {'taints': None}})
        self.spawn(self.run)

    def spawn(self, function):
        def guarded():
            try:
                function()
            except Exception as e:
                traceback.print_exc()
                self.faults.append(repr(e))

        thread = threading.Thread(target=guarded, daemon=True)
        thread.start()
        self.threads.append(thread)
        return thread

    def run(self):
        while not self.api.closed:
            if self.api.changed.wait(TURN_S):
                self.api.changed.clear()
                self.volumes.sync()
                self.proxy.sync()
                for pod in self.api.all('pods'):
                    if 'nodeName' in pod['spec'] and pod['metadata']['uid'] not in self.pods:
                        self.pods[pod['metadata']['uid']] = new = Pod(self, pod)
                        self.spawn(new.run)

    def close(self):
        self.api.closed = True
        for thread in self.threads:
            thread.join()
        for uid in list(self.volumes.sizes):
            self.volumes.delete(uid)
