"""Secrets, certificates and a bucket for tests on Kubernetes."""

import json
import os
import pathlib

import network
from traffic import kafka

from lib import ROOT, releases, stores
from lib.waiting import NotYet


def refusal(function, *arguments, **more):
    try:
        function(*arguments, **more)
    except (RuntimeError, kafka().KafkaException) as e:
        return str(e)
    raise NotYet('it is not refused')


def put_secret(ns, name, data):
    ns.kubectl(
        'apply',
        '--server-side',
        '-f-',
        input=json.dumps({'apiVersion': 'v1', 'kind': 'Secret', 'metadata': {'name': name}, 'stringData': data}),
    )


def issue(ns, d, secret, names):
    """Writes a Secret as cert-manager does. Returns the certificate."""
    new = 'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90'
    network.sh(f"""cd {d}; exec 2>openssl.log; [ -e ca.crt ] || {new} -subj /CN=authority -keyout ca.key -out ca.crt
        {new} -subj /CN=chronik -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE -addext 'subjectAltName={names}' -keyout tls.key -out tls.crt""")
    files = {name: pathlib.Path(d, name).read_text() for name in ('ca.crt', 'tls.crt', 'tls.key')}
    put_secret(ns, secret, files)
    return files['tls.crt']


def released_chart(d):
    """Unpacks the chart of the last release."""
    network.sh(f'git -C {ROOT} archive {releases.LAST} tools/deploy/chart | tar -x -C {d}')
    return f'{d}/tools/deploy/chart'


def s3_server():
    """Installs the server of bucket(). Give it to kube.isolated()."""
    return stores.go_program('github.com/versity/versitygw/cmd/versitygw', '1.8.0')


def bucket(ns, d):
    """Returns the endpoint of the bucket `events`. Tests reach stores on loopback alone, so each pod gets its own server for the same folder."""
    os.makedirs(f'{d}/s3/events')
    server = (
        s3_server(),
        '--access',
        'AKIATEST',
        '--secret',
        'secret',
        '--port',
        '127.0.0.1:7070',
        '--quiet',
        'posix',
        f'{d}/s3',
    )
    ns.kubernetes.kubelet.sidecars[ns.name] = lambda sandbox: stores.serving(
        ns.kubernetes.directory, *sandbox.enter, *server
    )
    return 'http://127.0.0.1:7070'
