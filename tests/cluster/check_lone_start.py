"""A node that starts while the others are down cannot get ready. Probes and commands get an answer all the same."""

import contextlib
import json
import signal
import subprocess
import urllib.error
import urllib.request

from lib import CHRONIKD, PATIENCE_S, Cluster, clean_env, reserve, until
from lib.kept import PARTITIONS, append, check
from lib.leaders import create


def get(port, path):
    try:
        answer = urllib.request.urlopen(f'http://127.0.0.1:{port}{path}', timeout=PATIENCE_S)
    except urllib.error.HTTPError as refusal:
        answer = refusal
    with answer:
        return answer.status, answer.read().decode()


def start_alone(cluster, port):
    cluster.start(1, http_port=port)
    until(lambda: get(port, '/health') == (200, '{"status":"ok"}\n'), 'it does not answer /health')


def test_it_says_why_it_waits(folder):
    with contextlib.closing(Cluster(folder, relayed=False)) as cluster, reserve() as held:
        port = held.getsockname()[1]
        cluster.start_all()
        create(cluster, 'kept', PARTITIONS, -1)
        append(cluster, 0, 5)
        cluster.kill(1, 2, 3)
        start_alone(cluster, port)
        assert get(port, '/ready') == (503, '{"status":"without a majority"}\n')
        status, metrics = get(port, '/metrics')
        assert status == 200 and '\nchronik_ready 0\n' in metrics and '"kept"' not in metrics, metrics
        for path in '/', '/admin/status', '/kept/_search':
            status, text = get(port, path)
            assert status == 503 and 'needs a majority' in text, (path, status, text)
        done = subprocess.run(
            [CHRONIKD, 'cluster', 'status', '--data-dir', cluster.path(1, 'data'), '--http-port', str(port)],
            capture_output=True,
            text=True,
            env=clean_env(),
            check=False,
        )
        assert done.returncode != 0 and 'needs a majority' in done.stderr, done
        assert done.stderr.startswith('chronikd: ') and '{' not in done.stderr, done
        as_json = subprocess.run([*done.args, '--json'], capture_output=True, text=True, env=clean_env(), check=False)
        assert as_json.returncode == 1 and 'needs a majority' in json.loads(as_json.stderr)['error'], as_json
        cluster.said(1, 'it waits for a majority to elect a leader; nodes that are down: 2, 3')

        cluster.end(1, signal.SIGTERM)
        start_alone(cluster, port)
        cluster.start_all()
        check(cluster, 5)
        until(lambda: get(port, '/ready')[0] == 200, 'it is not ready')
        assert '"kept"' in get(port, '/metrics')[1]
