"""A Kubernetes for tests: the real API server, etcd, controllers, scheduler and CoreDNS, and a stand-in kubelet. README.md shows its use."""

import base64
import contextlib
import fcntl
import http.client
import json
import os
import pathlib
import re
import secrets
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

import network
import pytest
from api import Api, Refused, path_of
from container import Image
from kubelet import Kubelet

from lib import CACHE, CHRONIKD, PATIENCE_S, ROOT, Failed, namespaces, releases, until
from lib.bare import need
from lib.image import root as dockerfile_root
from lib.runner import skip

CHART = f'{ROOT}/tools/deploy/chart'
PACKAGES = ['kubernetes-server=1.34', 'kubernetes-client=1.34', 'etcd', 'coredns', 'kubernetes-helm=4']
PREFIX = f'{CACHE}/kubernetes-1.34'
CLIENT = 'confluent-kafka==2.16.1'
CLIENT_FOLDER = f'{CACHE}/{CLIENT}-{sys.implementation.cache_tag}'
CONTROLLERS = (
    'statefulset,deployment,replicaset,job,disruption,endpointslice,garbagecollector,namespace,serviceaccount,'
    'persistentvolume-binder,pvc-protection,pv-protection'
)
UNSHARE = ['unshare', '--net', '--pid', '--mount', '--fork', '--kill-child', '--mount-proc']
ISOLATED = namespaces.INSIDE
SERVER = f'{network.GATEWAY}:6443'  # ports are fixed, since the network namespace is the test's own


def install(folder, *command):
    os.makedirs(CACHE, exist_ok=True)
    with open(f'{folder}.lock', 'w') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(f'{folder}/.complete'):
            shutil.rmtree(folder, ignore_errors=True)
            if (
                not shutil.which(command[0])
                or subprocess.run(command, stdout=subprocess.DEVNULL, check=False).returncode
            ):
                skip(f'{os.path.basename(folder)} cannot be installed with {command[0]}')
            pathlib.Path(folder, '.complete').touch()


def install_programs():
    install(
        PREFIX, 'micromamba', 'create', '-q', '-y', '-p', PREFIX, '--override-channels', '-c', 'conda-forge', *PACKAGES
    )
    os.environ['PATH'] = f'{PREFIX}/bin:' + os.environ['PATH']


def need_namespaces():
    if missing := [
        name for name in ('ip', 'nft', 'nsenter', 'unshare', 'openssl', 'hostname') if not shutil.which(name)
    ]:
        skip(f'{missing[0]} is missing')
    trial = (
        'ip link add one type bridge; ip link add two type veth; nft add table ip trial; grep overlay /proc/filesystems'
    )
    if subprocess.run([*UNSHARE, 'sh', '-ec', trial], capture_output=True, check=False).returncode:
        skip('this takes root, and a kernel with namespaces, bridges, nftables and overlayfs')


def isolated(*steps):
    """The mark for a file whose tests run without a network. All their processes end with them.

    steps: functions that need the network, and run before."""
    return pytest.mark.isolated(flags=UNSHARE[1:], outside=lambda: installed(steps))


@contextlib.contextmanager
def installed(steps):
    for step in steps:
        step()
    need_namespaces()
    need(
        busybox='busybox-static', bash_static='bash-static', update_ca_certificates='ca-certificates'
    )  # for image_root()
    install_programs()
    install(
        CLIENT_FOLDER,
        sys.executable,
        '-m',
        'pip',
        '-q',
        '--disable-pip-version-check',
        'install',
        '--target',
        CLIENT_FOLDER,
        CLIENT,
    )
    yield {name: value for name, value in os.environ.items() if not re.match('(?i)KUBE|HELM_|.*_PROXY$', name)}


def wait(condition, what, patience_s=2 * PATIENCE_S):
    """`until`, at a pace that suits Kubernetes. Its API, its network and a command in a pod may fail meanwhile."""

    def paced():
        time.sleep(0.2)
        return condition()

    return until(paced, what, patience_s, transient=(Refused, RuntimeError, OSError))


def image_root():
    """The root folder of the image with buckets. It needs the mark isolated(). If CHRONIKD is set, it is that program's quick_root()."""
    return quick_root() if 'CHRONIKD' in os.environ else dockerfile_root()


def quick_root(chronikd=CHRONIKD):
    """For a quick turn without the image: a root folder with this chronikd, its libraries and busybox."""
    root = f'{ROOT}/build/roots/{chronikd.replace("/", "_")}'
    network.sh(f"""rm -rf {root}; mkdir -p {root}/usr/bin {root}/bin; cp {chronikd} {root}/usr/bin/chronikd; cp /bin/busybox {root}/bin
        opened=$(ldconfig -p | grep -oE '/.*/lib(ssl.so.3|curl.so.4|xml2.so.2)$')
        cp -L --parents $(ldd {chronikd} $opened | grep -o '/[^ ]*[.]so[.0-9]*' | sort -u) {root}
        for name in sh sed cat grep kill sleep timeout wget; do ln -s busybox {root}/bin/$name; done""")
    return root


def released_image():
    """The last release's chronikd, with the variables of that release's Dockerfile."""
    root = quick_root(releases.built(releases.LAST))
    return Image(root, env={'CHRONIK_DATA_DIR': '/data', 'CHRONIK_KAFKA_ENVIRONMENT': 'true'})


class Kubernetes(contextlib.ExitStack):
    """images: an Image, or the root folder of Chronik's, for each name."""

    def __init__(self, images, dns_ttl_s=2):
        assert ISOLATED, 'the file needs the mark isolated()'
        super().__init__()
        self.images = {name: image if isinstance(image, Image) else Image(image) for name, image in images.items()}
        self.dns_ttl_s, self.programs = dns_ttl_s, {}

    def __enter__(self):
        self.directory = self.enter_context(tempfile.TemporaryDirectory(prefix='chronik-kube-'))
        try:
            network.create(self.directory)
            self.callback(network.destroy)
            self.start_api_server()
            common = ('--kubeconfig', self.kubeconfig, '--leader-elect=false', '--secure-port=0')
            self.start(
                'kube-controller-manager', *common, f'--controllers={CONTROLLERS}', '--pvclaimbinder-sync-period=2s'
            )
            self.start(
                'kube-scheduler', *common, '--pod-max-in-unschedulable-pods-duration=1s'
            )  # it may miss a claim's event
            self.api.watch()
            self.kubelet = self.enter_context(contextlib.closing(Kubelet(self.api, self.directory, self.images)))
            self.start_dns(self.dns_ttl_s)
        except BaseException:
            network.sh(f'tail -n 10 {self.directory}/*.log || true')
            self.close()
            raise
        return self

    def start(self, name, *argv):
        with open(f'{self.directory}/{name}.log', 'a') as log:
            self.programs[name] = subprocess.Popen(
                [f'{PREFIX}/bin/{name}', *argv],
                cwd=self.directory,
                env={'GOGC': '400'},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        self.callback(self.stop, name)

    def stop(self, name):
        if process := self.programs.pop(name, None):
            process.kill()
            process.wait()

    def start_api_server(self):
        token = secrets.token_hex(16)
        network.sh(f"""cd {self.directory}; echo {token},admin,admin,system:masters >tokens.csv
            openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=api -addext subjectAltName=IP:{network.GATEWAY} \
                -keyout api.key -out api.crt 2>openssl.log
            mkdir etcd; mount -t tmpfs -o mode=700 etcd etcd""")
        self.callback(network.sh, f'umount {self.directory}/etcd')
        self.start('etcd', '--data-dir=etcd')
        self.start(
            'kube-apiserver',
            '--etcd-servers=http://127.0.0.1:2379',
            f'--bind-address={network.GATEWAY}',
            f'--advertise-address={network.GATEWAY}',
            '--tls-cert-file=api.crt',
            '--tls-private-key-file=api.key',
            '--token-auth-file=tokens.csv',
            '--authorization-mode=RBAC',
            f'--service-cluster-ip-range={network.SERVICES}',
            '--service-account-key-file=api.crt',
            '--service-account-signing-key-file=api.key',
            f'--service-account-issuer=https://{SERVER}',
            '--enable-priority-and-fairness=false',
        )
        self.api = Api(SERVER, f'{self.directory}/api.crt', token)
        self.kubeconfig = self.write_kubeconfig('admin', token)
        wait(lambda: self.api.call('GET', '/readyz'), 'the API server does not start')

    def start_dns(self, ttl_s):
        """Starts CoreDNS anew. Its cache keeps answers for ttl_s, "no such name" too. kubeadm's clusters have 30."""
        self.stop('coredns')
        pathlib.Path(self.directory, 'Corefile').write_text(f""". {{
            bind {network.GATEWAY}
            kubernetes cluster.local {{
                kubeconfig {self.kubeconfig} test
                ttl {ttl_s}
            }}
            cache {ttl_s}
        }}\n""")
        self.start('coredns')
        wait(lambda: socket.gethostbyname('kubernetes.default.svc.cluster.local.'), 'CoreDNS does not answer')

    def write_kubeconfig(self, name, token):
        path = pathlib.Path(self.directory, f'{name}.kubeconfig')
        path.touch(0o600)
        path.write_text(
            json.dumps(
                {
                    'apiVersion': 'v1',
                    'kind': 'Config',
                    'current-context': 'test',
                    'users': [{'name': 'test', 'user': {'token': token}}],
                    'clusters': [
                        {
                            'name': 'test',
                            'cluster': {'server': f'https://{SERVER}', 'certificate-authority': self.api.authority},
                        }
                    ],
                    'contexts': [{'name': 'test', 'context': {'cluster': 'test', 'user': 'test'}}],
                }
            )
        )
        return str(path)

    def kubeconfig_of(self, namespace, account):
        answer = self.api.call('POST', f'/api/v1/namespaces/{namespace}/serviceaccounts/{account}/token', {'spec': {}})
        return self.write_kubeconfig(f'{namespace}-{account}', answer['status']['token'])

    def run(self, program, *argv, input=''):
        """The output of kubectl or helm. Raises RuntimeError with its message if it fails."""
        r = subprocess.run(
            [f'{PREFIX}/bin/{program}', *argv],
            input=input,
            capture_output=True,
            text=True,
            env={'KUBECONFIG': self.kubeconfig, 'HOME': self.directory, 'GOGC': '400'},
            check=False,
        )
        if r.returncode:
            raise RuntimeError(f'{program} {" ".join(argv)}: {r.stderr}')
        return r.stdout

    def kubectl(self, *argv, input=''):
        return self.run('kubectl', *argv, input=input)

    @contextlib.contextmanager
    def namespace(self, name):
        """It enforces the Pod Security level `restricted`. A failure prints the logs of its pods."""
        self.api.call(
            'POST',
            '/api/v1/namespaces',
            {'metadata': {'name': name, 'labels': {'pod-security.kubernetes.io/enforce': 'restricted'}}},
        )
        wait(
            lambda: self.api.call('GET', f'/api/v1/namespaces/{name}/serviceaccounts/default'),
            'the controllers do not start',
        )
        namespace, began = Namespace(self, name), time.monotonic()
        try:
            yield namespace
            if self.kubelet.faults:
                raise Failed('; '.join(self.kubelet.faults))
        except BaseException:
            for pod in namespace.history()[-8:]:
                print(f'--- {pod.name} {pod.reported}', *(pod.folder / 'log').read_text().splitlines()[-15:], sep='\n')
            print(namespace.kubectl('get', 'events', '--field-selector=type=Warning'), *self.kubelet.faults)
            raise
        finally:
            print(f'namespace {name}: {time.monotonic() - began:.0f} s')
            self.kubelet.faults.clear()
            self.api.write('DELETE', f'/api/v1/namespaces/{name}')
            self.api.write('DELETE', f'/api/v1/namespaces/{name}/pods', {'gracePeriodSeconds': 0})


class Namespace:
    def __init__(self, kubernetes, name):
        self.kubernetes, self.api, self.name = kubernetes, kubernetes.api, name
        self.tls = None  # the client's context for http(), if the nodes have TLS

    def kubectl(self, *argv, input=''):
        return self.kubernetes.run('kubectl', '-n', self.name, *argv, input=input)

    def helm(self, *argv, input=''):
        return self.kubernetes.run('helm', '-n', self.name, *argv, input=input)

    def get(self, kind, name=None):
        """One object or None; without a name, all. The kinds are those of api.WATCHED."""
        return (
            self.api.get(kind, self.name, name)
            if name
            else [item for item in self.api.all(kind) if item['metadata']['namespace'] == self.name]
        )

    def secret(self, name):
        return {
            key: base64.b64decode(value).decode()
            for key, value in self.api.call('GET', f'/api/v1/namespaces/{self.name}/secrets/{name}')['data'].items()
        }

    def ready(self):
        """The names of the pods that are ready, and not being deleted."""
        return sorted(
            pod['metadata']['name']
            for pod in self.get('pods')
            if 'deletionTimestamp' not in pod['metadata']
            and any(c['ready'] for c in pod['status'].get('containerStatuses', []))
        )

    def wait_ready(self, count):
        wait(lambda: len(self.ready()) == count, lambda: f'{count} pods should be ready, and these are: {self.ready()}')

    def history(self):
        """The kubelet's pods, the deleted ones too, oldest first."""
        return [pod for pod in list(self.kubernetes.kubelet.pods.values()) if pod.namespace == self.name]

    def pod(self, name):
        pod = [pod for pod in self.history() if pod.name == name][-1]
        until(lambda: pod.sandbox, f'{name} gets no network')
        return pod

    def log(self, name):
        return (self.pod(name).folder / 'log').read_text()

    def exec(self, name, *argv):
        r = self.pod(name).container.exec(*argv)
        if r.returncode:
            raise RuntimeError(f'{" ".join(argv)}: {r.stdout}{r.stderr}')
        return r.stdout

    def kill(self, name):
        """The container starts again in the same pod."""
        self.pod(name).container.signal(signal.SIGKILL)

    def delete(self, *names, kill=False):
        """Deletes pods, and waits for their successors."""
        pods = [self.pod(name) for name in names]
        for pod in pods if kill else ():
            pod.container.signal(signal.SIGSTOP)
        for pod in pods:
            self.api.call('DELETE', path_of('pods', pod.pod), {'gracePeriodSeconds': 1} if kill else None)
        wait(lambda: all(self.pod(pod.name) is not pod for pod in pods), f'{names} are not replaced')

    def lose_volume(self, *names):
        """The pods die, and their successors get empty volumes."""
        for name in names:
            self.api.call('DELETE', f'/api/v1/namespaces/{self.name}/persistentvolumeclaims/data-{name}')
        self.delete(*names, kill=True)

    def http(self, host, path, key=None, method='GET', body=None, port=6092):
        """(status, text). host: a pod or a Service of this namespace, or a full name."""
        address = (
            self.pod(host).sandbox.ip if self.get('pods', host) else host if '.' in host else f'{host}.{self.name}.svc'
        )
        c = (
            http.client.HTTPSConnection(address, port, timeout=30, context=self.tls)
            if self.tls
            else http.client.HTTPConnection(address, port, timeout=30)
        )
        with contextlib.closing(c):
            c.request(
                method,
                path,
                body and json.dumps(body),
                {'Content-Type': 'application/json', **({'X-API-Key': key} if key else {})},
            )
            answer = c.getresponse()
            return answer.status, answer.read().decode()
