"""A client of Kubernetes' API server. Watches keep a copy of the objects, so waiting for a condition costs no request."""

import contextlib
import http.client
import json
import ssl
import threading
import time

CORE = ['pods', 'services', 'secrets', 'configmaps', 'persistentvolumeclaims', 'persistentvolumes']
WATCHED = {
    **dict.fromkeys(CORE, '/api/v1'),
    'statefulsets': '/apis/apps/v1',
    'endpointslices': '/apis/discovery.k8s.io/v1',
}


class Refused(Exception):
    def __init__(self, status, text):
        super().__init__(f'{status} {text}')
        self.status = status


def path_of(kind, item):
    meta = item['metadata']
    return (
        WATCHED[kind] + (f'/namespaces/{meta["namespace"]}' if 'namespace' in meta else '') + f'/{kind}/{meta["name"]}'
    )


class Api:
    def __init__(self, address, authority, token):
        self.address, self.authority, self.token = address, authority, token
        self.tls = ssl.create_default_context(cafile=authority)
        self.objects = {kind: {} for kind in WATCHED}
        self.changed, self.closed = threading.Event(), False

    @contextlib.contextmanager
    def request(self, method, path, body=None, timeout=120):
        kind = 'application/merge-patch+json' if method == 'PATCH' else 'application/json'
        with contextlib.closing(http.client.HTTPSConnection(self.address, context=self.tls, timeout=timeout)) as c:
            c.request(
                method, path, body and json.dumps(body), {'Authorization': f'Bearer {self.token}', 'Content-Type': kind}
            )
            answer = c.getresponse()
            if answer.status >= 300:
                raise Refused(answer.status, answer.read().decode())
            yield answer

    def call(self, method, path, body=None):
        with self.request(method, path, body) as answer:
            return json.load(answer) if answer.getheader('Content-Type') == 'application/json' else answer.read()

    def write(self, method, path, body=None):
        """For a controller, whose copy may be behind: the object may be gone, replaced, or there already."""
        try:
            self.call(method, path, body)
        except Refused as e:
            if e.status not in (404, 409) and 'metadata.uid' not in str(e):
                raise

    def get(self, kind, namespace, name):
        return self.objects[kind].get((namespace, name))

    def all(self, kind):
        return list(self.objects[kind].values())

    def watch(self):
        for kind in WATCHED:
            threading.Thread(target=self.follow, args=(kind,), daemon=True).start()

    def follow(self, kind):
        def key(item):
            return item['metadata'].get('namespace'), item['metadata']['name']

        path = f'{WATCHED[kind]}/{kind}'
        while not self.closed:
            with contextlib.suppress(OSError, ValueError, http.client.HTTPException, Refused):
                listed = self.call('GET', path)
                self.objects[kind] = {key(item): item for item in listed['items']}
                self.changed.set()
                with self.request(
                    'GET', f'{path}?watch=1&resourceVersion={listed["metadata"]["resourceVersion"]}', timeout=None
                ) as events:
                    for event in map(json.loads, events):
                        if event['type'] == 'DELETED':
                            self.objects[kind].pop(key(event['object']), None)
                        elif event['type'] != 'ERROR':
                            self.objects[kind][key(event['object'])] = event['object']
                        self.changed.set()
            time.sleep(1)
