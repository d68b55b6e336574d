"""The commands that change which nodes a cluster has, and what it says of itself meanwhile."""

import json
import re
import subprocess
import urllib.request

from . import CHRONIKD, clean_env, until, web
from .waiting import NotYet

KEY = ['--admin-api-key', 'let-me-in']


def http_port(cluster, node):
    with open(cluster.path(node, 'ready')) as f:
        return re.search(r'http=\S+:(\d+)', f.read())[1]


def metric(cluster, node, name, port=None):
    """`port`: of a node that is not ready, and so has not named it."""
    return web.metric(f'127.0.0.1:{port or http_port(cluster, node)}', name)


def status(cluster, node):
    with urllib.request.urlopen(f'http://127.0.0.1:{http_port(cluster, node)}/admin/status') as answer:
        return json.load(answer)


def command(cluster, node, *words, port=None):
    return subprocess.run(
        [
            CHRONIKD,
            'cluster',
            *words,
            '--data-dir',
            cluster.path(node, 'data'),
            '--http-port',
            str(port or http_port(cluster, node)),
            *KEY,
        ],
        capture_output=True,
        text=True,
        env=clean_env(),
        check=False,
    )


def change(cluster, node, what, *whom):
    """Until the command is taken. One that has failed may have let in some of its nodes, so each is named alone then."""
    options, whom = [w for w in whom if w.startswith('--')], [w for w in whom if not w.startswith('--')]

    def attempt(words):
        done = command(cluster, node, what, *words, *options)
        if done.returncode and 'has a node with this id already' not in done.stderr:
            raise NotYet(done.stderr)
        return True

    if command(cluster, node, what, *whom, *options).returncode:
        for words in [[one] for one in whom] or [[]]:
            until(lambda words=words: attempt(words), f'{what} {words} is refused')


def whole(cluster, node, nodes):
    """Just these nodes are there, and none of them misses anything."""
    s = status(cluster, node)
    return sorted(n['node_id'] for n in s['nodes']) == nodes and all(
        sorted(p['isr']) == sorted(p['replicas']) for p in s['partitions']
    )


def voters(cluster, node):
    """Of the metadata."""
    return [n['node_id'] for n in status(cluster, node)['nodes'] if n['voter']]
