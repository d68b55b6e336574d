"""Questions about the StatefulSet `chronik` and its nodes."""

import contextlib
import json

from kube import wait

from lib import Failed, raw
from lib.tokens import is_closed
from lib.waiting import check_status

PODS = 'chronik-0', 'chronik-1', 'chronik-2'


def status(ns, host='chronik-0'):
    code, text = ns.http(host, '/admin/status', ns.secret('chronik')['admin-key'])
    check_status(code, 200, text)
    return json.loads(text)


def login(ns, user='admin'):
    """librdkafka's options for a user of the cluster's Secret."""
    return {
        'security.protocol': 'SASL_PLAINTEXT',
        'sasl.mechanism': 'SCRAM-SHA-512',
        'sasl.username': user,
        'sasl.password': ns.secret('chronik')[f'password-{user}'],
    }


def admits_anonymous(ns):
    """Whether a client without a login gets the metadata. A listener with SASL closes its connection."""
    with contextlib.closing(raw.Connection(f'{ns.pod("chronik-0").sandbox.ip}:9092')) as c:
        return not is_closed(c)


def identity(ns, name):
    """A line of the first node's identity, read as the documentation does."""
    return ns.exec('chronik-0', 'sed', '-n', f's/^{name}=//p', '/data/identity').strip()


def starts(ns):
    """Changes when one of the first three nodes restarts."""
    return [(ns.pod(name).uid, ns.pod(name).restarts) for name in PODS]


def wait_whole(ns, count):
    """Until the cluster has exactly these nodes, each has replicas, and all replicas are in sync."""

    def whole():
        now, ids = status(ns), set(range(1, count + 1))
        return {node['node_id'] for node in now['nodes']} == ids == {
            n for p in now['partitions'] for n in p['replicas']
        } and all(len(p['isr']) == len(p['replicas']) == 3 for p in now['partitions'])

    ns.wait_ready(count)
    wait(whole, lambda: f'the cluster is not whole: {status(ns)}')


def wait_updated(ns, image, count=3):
    """Until all pods run the image. Two of them must never be out at once."""

    def updated():
        ready = ns.ready()
        if len(ready) < count - 1:
            raise Failed(f'during the update only {ready} are ready')
        return [ns.pod(name).wanted['image'] for name in ready] == [image] * count

    wait(updated, f'the update to {image} does not end')
