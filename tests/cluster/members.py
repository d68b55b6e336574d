"""The commands that change which nodes a cluster has, and what it says of itself meanwhile."""
import json
import re
import subprocess
import urllib.request

from nodes import CHRONIKD, clean_env, until

KEY = ['--admin-api-key', 'let-me-in']


def http_port(cluster, node):
    with open(cluster.path(node, 'ready')) as f:
        return re.search(r'http=\S+:(\d+)', f.read())[1]


def status(cluster, node):
    with urllib.request.urlopen(f'http://127.0.0.1:{http_port(cluster, node)}/admin/status') as answer:
        return json.load(answer)


def command(cluster, node, *words):
    return subprocess.run([CHRONIKD, 'cluster', *words, '--data-dir', cluster.path(node, 'data'), '--http-port', http_port(cluster, node), *KEY],
                          capture_output=True, text=True, env=clean_env())


def change(cluster, node, *words):
    """Says what the command has said, once it is taken."""
    def attempt():
        done = command(cluster, node, *words)
        if done.returncode:
            raise AssertionError(done.stderr)
        return done.stdout
    return until(attempt, f'{words} is refused')


def whole(cluster, node, nodes):
    """Just these nodes are there, and none of them misses anything."""
    s = status(cluster, node)
    return sorted(n['node_id'] for n in s['nodes']) == nodes and all(sorted(p['isr']) == sorted(p['replicas']) for p in s['partitions'])
