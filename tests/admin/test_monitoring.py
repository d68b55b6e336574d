"""Prometheus takes examples/monitoring: promtool checks the configuration and plays alerts-test.yml to the alerts; then a Prometheus scrapes a
chronikd, and every query of the dashboard has an answer. Both programs come from Debian's package, which is unpacked and not installed."""

import glob
import json
import os
import re
import shutil
import subprocess
import time
import urllib.parse
import urllib.request

import pytest

from lib import ROOT, Daemon, reserve

CACHE = os.environ.get('CNK_TEST_CACHE') or os.path.join(
    os.environ.get('XDG_CACHE_HOME') or os.path.expanduser('~/.cache'), 'chronik-tests'
)
FOLDER = f'{ROOT}/examples/monitoring'
PATIENCE_S = 60 * float(os.environ.get('CNK_TEST_SLOWNESS', '1'))


def program(name):
    """Its path; ends the test where it cannot be had."""
    path = shutil.which(name) or f'{CACHE}/prometheus/usr/bin/{name}'
    if not os.path.exists(path) and shutil.which('apt-get'):
        new = f'{CACHE}/prometheus.{os.getpid()}'
        os.makedirs(new)
        subprocess.run(['apt-get', 'download', '-q', 'prometheus'], cwd=new, capture_output=True, check=False)
        for package in glob.glob(f'{new}/*.deb'):
            subprocess.run(['dpkg-deb', '-x', package, f'{new}/files'], check=True)
        if os.path.exists(f'{new}/files') and not os.path.exists(f'{CACHE}/prometheus'):
            os.rename(f'{new}/files', f'{CACHE}/prometheus')
        shutil.rmtree(new)
    if not os.path.exists(path):
        pytest.skip(f'{name} is missing, and cannot be had from Debian', allow_module_level=True)
    return path


def promtool(*argv, cwd=FOLDER):
    r = subprocess.run([program('promtool'), *argv], cwd=cwd, capture_output=True, text=True, timeout=60, check=False)
    assert r.returncode == 0, r.stdout + r.stderr


def test_alerts(d):
    promtool('check', 'config', 'prometheus.yml')
    for path in (f'{FOLDER}/alerts.yml', f'{ROOT}/tests/admin/alerts-test.yml'):
        shutil.copy(path, d)
    promtool('test', 'rules', 'alerts-test.yml', cwd=d)


def test_the_dashboard(d):
    with open(f'{FOLDER}/dashboard.json') as f:
        panels = json.load(f)['panels']
    with open(f'{FOLDER}/prometheus.yml') as f:
        config = f.read()
    shutil.copy(f'{FOLDER}/alerts.yml', d)
    with reserve() as held, Daemon(f'{d}/data') as b:
        address = '127.0.0.1:%d' % held.getsockname()[1]
        with open(f'{d}/prometheus.yml', 'w') as f:
            f.write(config.replace('localhost:6092', b.addresses['http']).replace('15s', '1s'))
        argv = [
            program('prometheus'),
            f'--config.file={d}/prometheus.yml',
            f'--storage.tsdb.path={d}/tsdb',
            f'--web.listen-address={address}',
        ]
        with subprocess.Popen(argv, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as prometheus:
            try:
                ask_all([t['expr'] for p in panels for t in p.get('targets', [])], address, b)
            finally:
                prometheus.kill()


def ask_all(queries, address, b):
    """While there is traffic, each of them gets a value in the end."""
    end = time.monotonic() + PATIENCE_S
    while queries:
        assert time.monotonic() < end, f'without an answer: {queries}'
        subprocess.run(['kcat', '-b', b.kafka, '-P', '-t', 't'], input=b'hello\n', check=True)
        subprocess.run(
            ['kcat', '-b', b.kafka, '-q', '-X', 'auto.offset.reset=earliest', '-e', '-G', 'g', 't'],
            capture_output=True,
            timeout=60,
            check=False,
        )
        queries = [q for q in queries if not answer(q, address)]


def answer(query, address):
    query = re.sub(r'\$(job|instance)', '.*', query.replace('$__rate_interval', '30s'))
    try:
        with urllib.request.urlopen(
            f'http://{address}/api/v1/query?' + urllib.parse.urlencode({'query': query}), timeout=20
        ) as found:
            return json.load(found)['data']['result']
    except urllib.error.HTTPError as e:
        if e.code == 503:
            return None  # it listens before its database is open
        raise AssertionError(f'{query}: {e.read().decode()}') from None
    except OSError:  # it is still starting
        return None
